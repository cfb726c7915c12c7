// Defines the functions of sql/plan/probe.c.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/probes.h"

#include <stdio.h>

void query_probes_call(sqlite3_context *context, int count, sqlite3_value **values)
{
    sqlite3_result_int(context, 1);
}

int query_probes_register(struct query_engine *engine)
{
    int result = SQLITE_OK;
    for (size_t i = 0; i < engine->plan.probe_count && !result; i++) {
        char name[sizeof(PLAN_PROBE_PREFIX) + 20];
        (void)snprintf(name, sizeof(name), PLAN_PROBE_PREFIX "%zu", i);
        result = sqlite3_create_function(engine->db, name, 2, SQLITE_UTF8 | SQLITE_DETERMINISTIC,
                                         NULL, query_probes_call, NULL, NULL);
    }
    return result;
}

int query_probes_index(const struct query_engine *engine, const char *name)
{
    size_t size = strlen(PLAN_PROBE_PREFIX);
    uint64_t index;
    return strncmp(name, PLAN_PROBE_PREFIX, size) == 0 &&
                   text_parse_u64(slice_text(name + size), &index) &&
                   index < engine->plan.probe_count
               ? (int)index
               : -1;
}
