// A hash table of encoded rows that is filled once and then searched. It spills to disk.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <sqlite3.h>

#include "sql/query/meter.h"

struct query_buckets_entry {
    uint32_t hash;
    uint32_t next; /* the index + 1 of the next entry of its bucket, or 0 */
    uint32_t end;  /* of its row in bytes */
};

/* Zeroed apart from memory, it is empty. */
struct query_buckets {
    struct query_memory *memory;
    struct query_block bytes;
    struct query_block entries;
    struct query_block heads; /* for each bucket, the index + 1 of its first entry, or 0 */
    uint32_t count;
    uint32_t mask;
    /* Once the rows do not fit in memory, they are all in this temporary database. */
    sqlite3 *db;
    sqlite3_stmt *statement; /* inserts until the table is sealed, and then searches */
    /* The current search. */
    uint32_t hash;
    uint32_t next;
};

void query_buckets_deinit(struct query_buckets *buckets);
/* These return SQLite's result code. No row can be added after the table is sealed. */
NODISCARD int query_buckets_add(struct query_buckets *buckets, uint32_t hash, struct slice row);
NODISCARD int query_buckets_seal(struct query_buckets *buckets);
/* Begins a search, which ends the previous one. */
void query_buckets_find(struct query_buckets *buckets, uint32_t hash);
/* Returns SQLITE_ROW with the next row that has the hash, in the order of their addition, and then
 * SQLITE_DONE. The row is valid until the next call. */
NODISCARD int query_buckets_next(struct query_buckets *buckets, struct slice *out_row);
