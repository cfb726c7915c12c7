// Internals of interest: the trie's nodes and leaves in one hash table, and the match cache.
// SPDX-License-Identifier: Apache-2.0
//
// A filter that shares no further tokens with other filters is a leaf: it hangs below the last
// shared node, and its remaining tokens are its label. A leaf is either the filter's only
// subscription itself, or a far leaf, which records the one core that announced the filter. Most
// subscriptions therefore need no memory besides their own and a bucket. When a second filter
// shares tokens with a leaf, or the same filter is subscribed again, nodes of one token each
// replace the leaf (split); when the others are removed, the leaf returns (prune). The shape
// depends only on the current filters, not on their history, except that nodes remain if there is
// no memory for a far leaf.
#pragma once

#include "lib/base/list.h"
#include "lib/base/map.h"
#include "lib/base/shrinkable.h"
#include "lib/interest/interest.h"

/* Defaults and fixed sizes; powers of two where used as masks. */
#define INTEREST_CACHE_ENTRIES SHRINKABLE("interest: cached matches", 16384, 1)
#define INTEREST_CACHE_SIZE_BYTES                                                                  \
    SHRINKABLE("interest: bytes of cached matches", (size_t)8 << 20, 2048)
#define INTEREST_CACHE_WAYS  4
#define INTEREST_BUCKETS_MIN 64

enum interest_kind {
    INTEREST_LITERAL,
    INTEREST_STAR,  /* "*" */
    INTEREST_TAIL,  /* ">" */
    INTEREST_QUEUE, /* a queue group of its parent; the token is the address of its name */
};

/* A queue group's name, shared by all nodes of that group. serial identifies the last match that
 * visited the group, and slot is the group's index in that match. */
struct interest_name {
    uint32_t refs;
    uint32_t slot;
    uint64_t serial;
    size_t size;
    uint8_t bytes[] COUNTED_BY(size);
};

#define INTEREST_CORE_NONE UINT32_MAX

/* A node's entry other than a local subscription. Announcements of other cores come first, then
 * queue groups (core is INTEREST_CORE_NONE and count is the number of local members). */
struct interest_other {
    struct interest_other *next;
    struct interest_other **back;
    uint32_t core;
    uint32_t count;
};

enum interest_form {
    INTEREST_NODE,
    INTEREST_OWN, /* a leaf that is embedded in a local subscription */
    INTEREST_FAR, /* a leaf for another core's announcement: struct interest_far */
};

/* The place of a subscription in the trie. */
enum interest_place {
    INTEREST_NOWHERE,
    INTEREST_LEAF,
    INTEREST_LISTED, /* in its node's subs */
};

/* Longer filters are not stored as leaves, because interest_link.mark has only 16 bits, and because
 * the label of a far leaf is copied whenever it gains or loses a token. */
#define INTEREST_LEAF_SIZE_MAX 1024

/* One token below its parent. Children are found by hash. Freed when it has no entries left. */
struct interest_node {
    struct interest_link link;
    struct interest_sub *subs; /* local plain subscriptions, or a group's members */
    struct interest_other *others;
    uintptr_t
        only; /* XOR of its children's addresses (without groups): the address of an only child */
    uint32_t literals; /* children whose first token is literal */
    uint32_t token_size;
    bool has_star;
    bool has_tail;
    uint8_t token[];
};

/* A plain subscription announced by another core. */
struct interest_far {
    struct interest_link link;
    uint32_t size;
    uint8_t label[] COUNTED_BY(size);
};

struct interest_queue {
    struct interest_other other;
    struct interest_name *name;
    struct interest_node node; /* must be last: its token follows */
};

/* A match, followed by the memory of its arrays. */
struct interest_box {
    struct interest_match match; /* must be first */
    struct list held;            /* on interest.held while holds > 0 */
    uint32_t holds;
    bool orphan; /* dropped while held; the last release frees it */
    size_t capacity;
    _Alignas(16) uint8_t memory[] COUNTED_BY(capacity);
};

struct interest_slot {
    uint64_t hash; /* 0: empty */
    uint64_t generation;
    uint32_t first;
    uint32_t second;
    uint32_t subject_size;
    uint32_t subject_capacity;
    uint8_t *subject;
    struct interest_box *box;
    bool referenced;
};

/* Caches recent matches by subject, in sets of INTEREST_CACHE_WAYS. A subject is cached on its
 * second recent miss (the doorkeeper `door` records the first), so a stream of unique subjects
 * costs no memory. A change to a literal filter drops only its entry. A change to a wildcard filter
 * increments the generation of all subjects, of a first token, or of the first two tokens,
 * depending on the position of its first wildcard. An entry is valid while the sum of its three
 * generations is unchanged. */
struct interest_cache {
    struct interest_slot *slots;
    struct interest_slot *last; /* the last entry found: often requested again */
    uint32_t *door;             /* doorkeeper: hashes of recent misses, two per set */
    uint64_t *firsts;
    uint64_t *seconds;
    uint64_t all;
    uint64_t changes; /* counts filter changes of any kind */
    uint32_t set_mask;
    uint32_t hand;
    uint32_t entries;
    uint32_t counter_mask; /* index mask for firsts and seconds */
    uint32_t sets_max;
    uint32_t misses; /* since the table last grew */
    size_t size;
    size_t size_max;
    size_t charged; /* bytes charged to the budget for the table and its entries */
};

#define INTEREST_SERIES_COUNT    16
#define INTEREST_SERIES_SIZE_MAX 96

/* The match shared by all subjects with the same prefix and the same number of tokens after it.
 * Matching the first such subject did not examine those tokens. */
struct interest_series {
    struct interest_box *box;
    uint64_t changes;     /* value of cache.changes when the match was stored */
    uint32_t start_size;  /* prefix length, including the last dot */
    uint32_t token_count; /* tokens after the prefix; 0 if the prefix is the whole subject */
    bool is_used;
    uint8_t start[INTEREST_SERIES_SIZE_MAX];
};

struct interest_vector {
    uint8_t *data;
    size_t count;
    size_t capacity; /* in items */
};

struct interest_step {
    struct interest_node *node;
    uint32_t level;
};

struct interest_token {
    struct slice text;
    uint64_t hash;
};

struct interest {
    struct interest_options options;
    bool is_exempt; /* during a change that the budget must not refuse */
    struct interest_node *root;
    struct interest_link **buckets; /* linear hashing: grows by one bucket per link, never stalls */
    size_t bucket_count;
    size_t bucket_capacity;
    size_t link_count;
    struct map names;
    struct interest_cache cache;
    struct interest_box *scratch; /* the last uncached match */
    struct interest_series series[INTEREST_SERIES_COUNT];
    uint32_t series_last; /* the entry found last */
    uint32_t series_hand;
    bool is_depth_wanted;
    size_t depth; /* number of leading subject tokens that the last walk examined */
    struct list held;
    uint64_t serial;
    /* one bit per core that is already in the cores vector */
    uint64_t cores_seen[INTEREST_CORES_MAX / 64];
    /* Scratch arrays for building a match. tokens holds struct interest_token. */
    struct interest_vector tokens;
    struct interest_vector steps;
    struct interest_vector plain;
    struct interest_vector queues;
    struct interest_vector groups;
    struct interest_vector cores;
    struct interest_stats stats;
};

static inline struct interest_node *interest_trie_node(const struct interest_link *link)
{
    return CONTAINER_OF(link, struct interest_node, link);
}

static inline struct interest_queue *interest_trie_queue(struct interest_node *node)
{
    return CONTAINER_OF(node, struct interest_queue, node);
}

/* Returns the leaf's tokens below its parent. */
static inline struct slice interest_leaf_label(const struct interest_link *leaf)
{
    if (leaf->form == INTEREST_FAR) {
        const struct interest_far *far = CONTAINER_OF(leaf, struct interest_far, link);
        return slice_make(far->label, far->size);
    }
    const struct interest_sub *sub = CONTAINER_OF(leaf, struct interest_sub, leaf);
    return slice_make(sub->text + leaf->mark, sub->subject_size - leaf->mark);
}

/* The point at which a filter's path leaves the existing nodes. */
struct interest_spot {
    struct interest_node *node;
    struct interest_link *leaf; /* a conflicting leaf, or NULL */
    struct slice rest; /* the filter's tokens below node; null if the filter ends at node */
    uint32_t hash;     /* hash of an entry for rest; unused if rest is null */
};

/* trie.c */
void *interest_trie_alloc(struct interest *interest, size_t size);
void interest_trie_release(struct interest *interest, void *memory, size_t size);
uint64_t interest_trie_hash(const struct interest *interest, struct slice token);
enum err interest_trie_init(struct interest *interest);
/* Frees every node and announcement. */
void interest_trie_deinit(struct interest *interest);
/* The kind of a filter's token. */
enum interest_kind interest_trie_kind(struct slice token);
/* Returns the child with this first token, or NULL. */
struct interest_link *interest_trie_child(const struct interest *interest,
                                          const struct interest_node *parent,
                                          enum interest_kind kind, struct slice token,
                                          uint64_t token_hash);
/* The hash of an entry below node whose label begins with this token. */
uint32_t interest_trie_hash_below(const struct interest *interest, const struct interest_node *node,
                                  struct slice label);
/* Links an entry below its parent; all fields but chain are set. */
void interest_trie_link(struct interest *interest, struct interest_link *link);
void interest_trie_unlink(struct interest *interest, struct interest_link *link);
/* Creates a node below parent without linking it. Returns NULL if out of memory. */
struct interest_node *interest_trie_new(struct interest *interest, struct interest_node *parent,
                                        struct slice token, uint32_t hash);
/* The node must be unlinked and empty. */
void interest_trie_free(struct interest *interest, struct interest_node *node);
/* Follows the filter through the existing nodes. */
void interest_trie_descend(const struct interest *interest, struct slice filter,
                           struct interest_spot *out);
/* Splits the conflicting leaf of another filter, so that the two filters have separate paths below
 * the new spot. Returns false if out of memory; the trie is then unchanged, except that a far leaf
 * may stay split. */
NODISCARD bool interest_trie_part(struct interest *interest, struct interest_spot *spot);
/* Creates the missing nodes below the spot. Returns NULL if out of memory; the trie is then in the
 * same state as after a failure of interest_trie_part(). */
struct interest_node *interest_trie_reach(struct interest *interest,
                                          const struct interest_spot *spot);
/* Finds or creates the queue group below a filter's node. */
struct interest_node *interest_trie_reach_queue(struct interest *interest,
                                                struct interest_node *node, struct slice queue);
struct interest_node *interest_trie_find_queue(const struct interest *interest,
                                               const struct interest_node *node,
                                               struct slice queue);
/* Call after an entry left the node: frees the node and its parents if empty, or turns them back
 * into a leaf. */
void interest_trie_prune(struct interest *interest, struct interest_node *node);
/* Adds the subscription to the node's list. */
void interest_trie_list(struct interest_node *node, struct interest_sub *sub);
enum err interest_trie_add_other(struct interest *interest, struct interest_node *node,
                                 uint32_t core, uint32_t count);
void interest_trie_remove_other(struct interest *interest, struct interest_other *other);

/* leaf.c */
/* Whether the filter can be a leaf: short enough, and no other entry continues from the spot. */
bool interest_leaf_fits(const struct interest_spot *spot, struct slice filter);
/* Links the subscription as a leaf below parent; its label is the subject's last size bytes. */
void interest_leaf_put(struct interest *interest, struct interest_sub *sub,
                       struct interest_node *parent, uint32_t size, uint32_t hash);
/* Like interest_leaf_put(), but creates a far leaf at the spot for an announcement of another
 * core. */
enum err interest_leaf_put_far(struct interest *interest, const struct interest_spot *spot,
                               uint32_t core);
/* The leaf must be unlinked. */
void interest_leaf_free_far(struct interest *interest, struct interest_link *leaf);
/* Replaces the leaf by a node for its first token, with the leaf on or below that node. Returns
 * NULL, with nothing changed, if out of memory. */
struct interest_node *interest_leaf_split(struct interest *interest, struct interest_link *leaf);
/* Replaces the node by a leaf for its only entry. Returns false if it has several entries or memory
 * is short. */
bool interest_leaf_merge(struct interest *interest, struct interest_node *node);

/* series.c */
/* Returns NULL if the subject belongs to no cached series. */
struct interest_box *interest_series_get(struct interest *interest, struct slice subject);
/* Returns a box of size bytes in which to cache the match of the subject's series. Call it directly
 * after the trie walk for subject. Returns NULL if the prefix is too long or memory is short. */
struct interest_box *interest_series_put(struct interest *interest, struct slice subject,
                                         size_t size);
void interest_series_deinit(struct interest *interest);

/* cache.c */
enum err interest_cache_init(struct interest *interest);
void interest_cache_deinit(struct interest *interest);
uint64_t interest_cache_hash(const struct interest *interest, struct slice subject);
/* Returns the subject's valid entry, or NULL. */
struct interest_box *interest_cache_get(struct interest *interest, uint64_t hash,
                                        struct slice subject);
/* Returns the current generation of a slot's subject. The three counters only grow, so an unchanged
 * sum means that none of them has changed. */
static inline uint64_t interest_cache_generation(const struct interest_cache *cache,
                                                 const struct interest_slot *slot)
{
    return cache->all + cache->firsts[slot->first] + cache->seconds[slot->second];
}

/* Like interest_cache_get(), but only for the subject found last. */
static inline struct interest_box *interest_cache_again(const struct interest *interest,
                                                        struct slice subject)
{
    const struct interest_slot *slot = interest->cache.last;
    bool is_it = slot->hash != 0 &&
                 slice_equal_short(slice_make(slot->subject, slot->subject_size), subject) &&
                 slot->generation == interest_cache_generation(&interest->cache, slot);
    return is_it ? slot->box : NULL;
}

/* Returns a cache slot whose box has room for a match of size bytes. Returns NULL if the match is
 * not to be cached or memory is short. Lookups find the slot only after interest_cache_fill(). */
struct interest_slot *interest_cache_admit(struct interest *interest, uint64_t hash,
                                           struct slice subject, size_t size);
/* Marks the slot as valid. Call it after writing the subject's match into the slot's box. */
void interest_cache_fill(struct interest *interest, struct interest_slot *slot, uint64_t hash,
                         struct slice subject);
/* Call when the interest in this filter has changed. */
void interest_cache_change(struct interest *interest, struct slice filter);
/* Returns a box with room for size bytes. The given box is reused if it is large enough and not
 * held; otherwise it is dropped and a new one is allocated. */
struct interest_box *interest_cache_box(struct interest_box *box, size_t size);
void interest_cache_drop_box(struct interest_box *box);
