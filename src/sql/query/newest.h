// The newest record of every key of a topic, for a query that scans it as LATEST.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/query/key_index.h"
#include "sql/query/meter.h"

/* Belongs to a topic of a query, and begins zeroed. */
struct query_newest {
    bool is_decided; /* the query has tried to fill it */
    bool is_known;
    struct query_block records; /* a hash table of their row ids */
    struct query_block firsts;  /* the lowest of their offsets in each partition */
    size_t capacity;
    uint32_t partition_count;
};

void query_newest_deinit(struct query_newest *newest, struct query_memory *memory);
/* Sets is_known if the index, which is up to date, determines the records of the source's spans. */
void query_newest_fill(struct query_newest *newest, struct query_memory *memory,
                       struct query_key_index *index, const struct query_source *source);
bool query_newest_has(const struct query_newest *newest, int32_t partition, int64_t offset);
int64_t query_newest_first(const struct query_newest *newest, uint32_t partition);
