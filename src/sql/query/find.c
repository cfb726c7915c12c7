// Queries the time index on a partition's home core, or on its leader.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/find.h"

#include <stdlib.h>

struct find {
    struct query_core_call core_call;
    const struct query_source *source;
    int32_t partition;
    int64_t time_ms;
    int64_t from;
    struct broker_routed_call look;
};

static void find_done(struct broker_routed_call *look)
{
    query_core_call_reply(&CONTAINER_OF(look, struct find, look)->core_call);
}

static void find_run(struct core *core, struct query_core_call *core_call)
{
    struct find *find = CONTAINER_OF(core_call, struct find, core_call);
    query_source_read_init(find->source, find->partition, &find->look);
    find->look.done = find_done;
    broker_routed_time(core, &find->look, find->time_ms, find->from);
}

enum err query_find_time(const struct query_source *source, int32_t partition, int64_t time_ms,
                         int64_t from, int64_t *out_offset)
{
    struct find *find = calloc(1, sizeof(*find));
    if (!find)
        return ERR_NO_MEMORY;
    *find = (struct find){.core_call.run = find_run,
                          .source = source,
                          .partition = partition,
                          .time_ms = time_ms,
                          .from = from};
    query_core_call_send(source->replies, &find->core_call);
    if (!query_core_call_wait(&find->core_call))
        return ERR_CLOSED;
    enum err err = find->look.err;
    *out_offset = find->look.offset;
    free(find);
    return err;
}
