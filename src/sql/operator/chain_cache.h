// The cache of a chain's state: its entries, and the tree that keeps them in order.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/operator/chain_core.h"

#define OPERATOR_ENTRY_HEAD_SIZE 9 /* of a changelog key */

/* Whether the cache has all keys of the file that begin with a prefix. */
enum operator_range { OPERATOR_RANGE_UNKNOWN, OPERATOR_RANGE_CACHED, OPERATOR_RANGE_LONG };

struct operator_entry {
    uint8_t *value;  /* follows the key until it outgrows that space */
    int64_t wide_id; /* its row in the file's table of wide values, or 0 */
    uint32_t key_size;
    uint32_t value_size;
    uint32_t capacity;
    uint32_t dirty_place; /* its index in dirty plus 1, or 0 if the file has its value */
    uint8_t range;        /* of the keys that begin with its key */
    bool is_present : 1;
    bool is_stored : 1;   /* the file has the key */
    bool is_touched : 1;  /* the step has changed it */
    bool was_present : 1; /* before that */
    bool is_removed : 1;  /* from the tree; it is freed when the step is settled */
    bool is_grown : 1;    /* the value has its own allocation */
    uint8_t bytes[];      /* the changelog key */
};

static inline struct slice operator_chain_entry_key(const struct operator_entry *entry)
{
    return slice_make(entry->bytes + OPERATOR_ENTRY_HEAD_SIZE, entry->key_size);
}

static inline struct slice operator_chain_entry_value(const struct operator_entry *entry)
{
    return entry && entry->is_present ? slice_make(entry->value, entry->value_size) : SLICE_NULL;
}

/* --- The tree (chain_tree.c) --- */

#define OPERATOR_TREE_HEIGHT_MAX 16

struct operator_tree {
    struct operator_page *root; /* NULL while it is empty */
    size_t height;
    size_t size;      /* in bytes, without the entries */
    uint64_t version; /* changes with each insertion and removal */
};

/* A position between two entries, which are NULL at the ends. It is valid for one version. */
struct operator_gap {
    struct operator_entry *before, *after;
    struct operator_page *pages[OPERATOR_TREE_HEIGHT_MAX]; /* from the leaf up */
    uint8_t indexes[OPERATOR_TREE_HEIGHT_MAX];
};

/* Finds the gap after the key, or the one before it. */
void operator_chain_tree_seek(const struct operator_tree *tree, struct slice key, bool is_after,
                              struct operator_gap *out);
/* Returns the entry of the key, or NULL. out is the gap after the key. */
struct operator_entry *operator_chain_tree_find(const struct operator_tree *tree, struct slice key,
                                                struct operator_gap *out);
/* Returns the entry at an index of a gap's leaf, or NULL beyond its end. */
struct operator_entry *operator_chain_tree_at(const struct operator_page *leaf, size_t index);
/* Returns false, and changes nothing, if out of memory. */
NODISCARD bool operator_chain_tree_insert(struct operator_tree *tree,
                                          const struct operator_gap *gap,
                                          struct operator_entry *entry);
/* Removes gap->before. */
void operator_chain_tree_remove(struct operator_tree *tree, const struct operator_gap *gap);
void operator_chain_tree_clear(struct operator_tree *tree,
                               void (*release)(struct operator_entry *entry));

/* --- The cache of one stage (chain_cache.c) --- */

struct operator_cache {
    struct operator_tree tree;
    size_t size;         /* of the entries */
    struct text dirty;   /* the entries that differ from the file */
    struct text touched; /* the step's changes, with the earlier values */
    uint8_t spaces[256]; /* enum operator_range */
    /* The last search, because most changes follow a read of their key. */
    struct operator_gap gap;
    uint64_t gap_version;
};

/* Adds an entry that agrees with the file, in which a null value is absent. It has room for a value
 * of the capacity. Returns NULL after an error. */
struct operator_entry *operator_chain_cache_add(struct operator_node *node,
                                                const struct operator_gap *gap, struct slice key,
                                                struct slice value, size_t capacity);
void operator_chain_cache_change(struct operator_node *node, struct operator_entry *entry,
                                 struct slice value);
