// Queries the time index on a partition's home core, or on its leader.
// SPDX-License-Identifier: Apache-2.0
#include "query/find.h"

#include <stdlib.h>

struct find {
    struct query_errand errand;
    const struct query_source *source;
    int32_t partition;
    int64_t time_ms;
    int64_t from;
    struct broker_look look;
};

static void find_done(struct broker_look *look)
{
    query_errand_end(&CONTAINER_OF(look, struct find, look)->errand);
}

static void find_run(struct core *core, struct query_errand *errand)
{
    struct find *find = CONTAINER_OF(errand, struct find, errand);
    query_source_look(find->source, find->partition, &find->look);
    find->look.done = find_done;
    broker_look_time(core, &find->look, find->time_ms, find->from);
}

enum err query_find_time(const struct query_source *source, int32_t partition, int64_t time_ms,
                         int64_t from, int64_t *out_offset)
{
    struct find *find = calloc(1, sizeof(*find));
    if (!find)
        return ERR_NO_MEMORY;
    *find = (struct find){.errand.run = find_run,
                          .source = source,
                          .partition = partition,
                          .time_ms = time_ms,
                          .from = from};
    query_errand_send(source->desk, &find->errand);
    if (!query_errand_wait(&find->errand))
        return ERR_CLOSED;
    enum err err = find->look.err;
    *out_offset = find->look.offset;
    free(find);
    return err;
}
