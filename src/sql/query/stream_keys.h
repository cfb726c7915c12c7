// The newest offset of each key of a stream, in a table that continues in a temporary database.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/query/key_file.h"
#include "sql/query/meter.h"

/* Begins zeroed, apart from memory. */
struct query_stream_keys {
    struct query_memory *memory;
    struct query_block slots; /* struct query_key_entry, with linear probing */
    size_t capacity;          /* 0 or a power of two */
    size_t count;
    sqlite3 *db; /* has the keys that arrived after the slots could no longer grow, or is NULL */
    sqlite3_stmt *put;
    sqlite3_stmt *find_record;
    sqlite3_stmt *find_key;
    size_t spilled_count; /* known once the table is sealed */
};

void query_stream_keys_deinit(struct query_stream_keys *keys);

/* The functions below take an entry of query_key_lookup_row(), and return SQLite's result code.
 * After an error, the table must only be deinitialized. */

/* Call it for each record, in the order of offsets, and then seal the table. */
NODISCARD int query_stream_keys_put(struct query_stream_keys *keys, struct query_key_entry row);
NODISCARD int query_stream_keys_seal(struct query_stream_keys *keys);
/* These two return SQLITE_ROW and a number that no other key has, or else SQLITE_DONE. The first
 * finds a key only by its newest record, and is fast on disk for ascending offsets. */
NODISCARD int query_stream_keys_find_record(struct query_stream_keys *keys,
                                            struct query_key_entry row, size_t *out_number);
NODISCARD int query_stream_keys_find_key(struct query_stream_keys *keys, struct query_key_entry row,
                                         size_t *out_number);

/* The numbers of all keys are below this one. */
static inline size_t query_stream_keys_number_end(const struct query_stream_keys *keys)
{
    return keys->capacity + keys->spilled_count;
}
