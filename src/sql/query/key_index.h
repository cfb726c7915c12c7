// Indexes from keys to offsets, which are cached for the lookups of all queries.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/list.h"
#include "lib/base/text.h"
#include "sql/query/key_file.h"
#include "sql/query/source.h"

enum query_key_index_limit {
    QUERY_KEY_INDEX_SHARE = 8,    /* all indexes together may use 1/n of the memory budget */
    QUERY_KEY_INDEX_ALIASES = 64, /* of one hash in a partition; further ones are not stored */
};

/* Pairs of numbers with linear probing. The slots are in memory, or else in the index's file. */
struct query_key_table {
    struct query_key_entry *slots;
    struct query_key_file *file;
    uint64_t first; /* the number of its first slot there */
    size_t capacity;
    size_t count;
};

struct query_key_partition {
    int64_t end;                    /* the records before this offset are indexed */
    int64_t truncated_end;          /* the offset after the last truncate event of Debezium, or 0 */
    int64_t keyless_end;            /* the offset after the last other record without a key, or 0 */
    bool has_collision;             /* two keys have had the same hash, and different checks */
    int32_t leader_epoch;           /* an unclean election can replace committed records */
    struct query_key_table offsets; /* from the hash of a row's key to its newest record */
    /* From the hash of the indexed columns to the hash of a row's key, if the two differ. */
    struct query_key_table aliases;
};

/* It belongs to core 0, except for the first members while a query thread has borrowed it. */
struct query_key_index {
    struct query_key_partition *partitions;
    uint32_t partition_count;
    struct text schemas;         /* see query_decode_agree() */
    uint64_t mask;               /* its records are read through this mask */
    bool is_full;                /* an entry did not fit */
    struct query_key_file *file; /* NULL while all tables fit in memory */
    uint64_t file_size_max;      /* above which the index is built again; 0 during a build */
    /* private */
    struct query_key_cache *cache;
    struct list node;
    struct text name;
    struct list waiters;
    struct core_message return_message;
    bool is_lent;
    uint64_t used_ns;
    uint64_t retry_ns; /* it did not fit, and is not built again before this time */
};

struct query_key_cache {
    uint64_t seed[2]; /* for the hashes; constant once an index has been borrowed */
    /* private */
    struct core *core;
    struct budget *budget;
    struct query_sort *sort;
    _Atomic size_t size;
    _Atomic unsigned file_count;
    unsigned file_count_max;
    struct list indexes;
    struct core_timer timer;
};

void query_key_index_open(struct query_key_cache *cache, struct core *core, struct budget *budget,
                          struct query_sort *sort, unsigned file_count_max);
/* Call this after the query threads have exited. */
void query_key_index_close(struct query_key_cache *cache);

/* --- On a query thread --- */

/* Returns the index of the topic that has this description, when no other thread has it. Returns
 * NULL if the caller must scan. Give it back before borrowing another one or yielding. */
struct query_key_index *query_key_index_borrow(struct query_key_cache *cache,
                                               const struct query_source *source,
                                               struct slice description);
void query_key_index_return(struct query_key_index *take_index, const struct query_source *source);
void query_key_index_clear(struct query_key_index *index, uint32_t partition);
/* The value of an entry of offsets has 16 further bits of the key's hash above the offset. */
#define QUERY_KEY_INDEX_OFFSET_BITS 48
static inline int64_t query_key_index_offset(const struct query_key_entry *entry)
{
    return (int64_t)(entry->value & ((UINT64_C(1) << QUERY_KEY_INDEX_OFFSET_BITS) - 1));
}
/* Returns the entry in a slot, whose hash is 0 if it is free. */
struct query_key_entry query_key_index_at(const struct query_key_table *table, size_t position);
/* Records the newest record of a row. Returns false if there is no room, or the file has failed. */
NODISCARD bool query_key_index_put(struct query_key_index *index, uint32_t partition,
                                   struct query_key_entry row, uint64_t columns_hash);
/* Returns the next entry with the hash, or NULL. Start with a *position of SIZE_MAX. The entry is
 * valid until the next call for this index. */
const struct query_key_entry *query_key_index_next(const struct query_key_table *table,
                                                   uint64_t hash, size_t *position);
/* Call after searching an index that is up to date. Returns false if its file has failed, so that
 * the search may have missed entries. */
NODISCARD bool query_key_index_confirm(struct query_key_index *index);
