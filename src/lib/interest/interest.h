// Subject interest: one core's subscriptions and the announcements of the other cores.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/budget.h"
#include "lib/base/err.h"
#include "lib/base/slice.h"

/* Core ids must be below this limit. */
#define INTEREST_CORES_MAX 1024

/* The subscriptions of one core; only that core may use them. A publish is matched on the
 * publisher's core, and the result lists the local subscriptions and the other cores that announced
 * interest. Each of those cores receives the message once and matches it against its own
 * subscriptions. */
struct interest;
struct interest_node;

/* A trie entry in the hash table: a node or a leaf. Private to this room. */
struct interest_link {
    struct interest_node *parent;
    struct interest_link *chain; /* next in its bucket */
    uint32_t hash;
    uint8_t kind; /* enum interest_kind */
    uint8_t form; /* enum interest_form */
    /* For a local leaf, the offset of its label in the subject. For a far leaf, the announcing
     * core. See state.h. */
    uint16_t mark;
};

/* Limit on a queue group's name; the parsers of subscriptions allow less. */
#define INTEREST_QUEUE_SIZE_MAX (((uint32_t)1 << 23) - 1)

/* A subscription. Embed it and call interest_set() before interest_add(). It is kept small because
 * there may be a million; a filter with one subscription needs no trie node. */
struct interest_sub {
    const uint8_t *text; /* the subject, followed by the queue name */
    uint32_t subject_size;
    uint16_t queue_size_low; /* low 16 bits of the queue name's size; a size of 0 means no queue */
    uint8_t queue_size_high : 7;
    /* Set it after interest_set(), without a queue: the subscription is not announced.
     * See also interest_options.omits_private. */
    bool is_private : 1;
    uint8_t place; /* enum interest_place; changing it leaves the fields above unchanged */
    union {
        struct interest_link leaf;
        struct {
            struct interest_node *node;
            struct interest_sub *next;
            struct interest_sub **back;
        };
    };
};

_Static_assert(sizeof(struct interest_sub) == 40, "five words: there may be a million");

/* Initialises a subscription. subject is followed in memory by queue_size bytes (0: none) of the
 * queue's name; both must stay unchanged until interest_remove(). */
static inline void interest_set(struct interest_sub *sub, struct slice subject, size_t queue_size)
{
    CHECK(subject.size <= UINT32_MAX && queue_size <= INTEREST_QUEUE_SIZE_MAX);
    *sub = (struct interest_sub){
        .text = subject.data,
        .subject_size = (uint32_t)subject.size,
        .queue_size_low = (uint16_t)queue_size,
        .queue_size_high = (queue_size >> 16) & 0x7f,
    };
}

static inline struct slice interest_subject(const struct interest_sub *sub)
{
    return slice_make(sub->text, sub->subject_size);
}

static inline size_t interest_queue_size(const struct interest_sub *sub)
{
    return (size_t)sub->queue_size_high << 16 | sub->queue_size_low;
}

/* Returns the queue group's name, or a null slice if there is none. */
static inline struct slice interest_queue(const struct interest_sub *sub)
{
    size_t size = interest_queue_size(sub);
    return size > 0 ? slice_make(sub->text + sub->subject_size, size) : SLICE_NULL;
}

static inline bool interest_is_added(const struct interest_sub *sub)
{
    return sub->place != 0;
}

/* The number of a queue group's members on one core. */
struct interest_weight {
    uint32_t core;
    uint32_t count;
};

/* One queue group of a match, with its members from all matching filters. Exactly one member on one
 * core gets the message: see interest_pick(). */
struct interest_group {
    struct slice name;
    struct interest_sub **members; /* on this core; NULL: removed while the match was held */
    uint32_t member_count;
    uint32_t remote_count;           /* entries of remotes */
    struct interest_weight *remotes; /* other cores */
    uint64_t remote_members;         /* sum of their counts */
    uint64_t identity; /* differs between groups of one name whose members have other filters */
};

/* The receivers of a subject. The match belongs to its struct interest, and is valid until the next
 * call on that struct or, after interest_hold(), until interest_release(). */
struct interest_match {
    /* local subscriptions outside queue groups; an entry is NULL if it was removed while the match
     * was held */
    struct interest_sub **plain;
    struct interest_group *groups;
    uint32_t *cores; /* other cores with at least one plain subscription */
    void *tap;       /* the result of options.tap; NULL: none */
    uint32_t plain_count;
    uint32_t group_count;
    uint32_t core_count;
};

struct interest_stats {
    uint64_t subs;    /* current local subscriptions */
    uint64_t remotes; /* current announcements of other cores */
    uint64_t nodes;   /* in the trie, leaves included */
    uint64_t inserts;
    uint64_t removes;
    uint64_t matches;
    uint64_t cache_hits;
    uint64_t cache_entries;
    uint64_t cache_charge_bytes; /* the cache's part of the budget */
    uint64_t size_bytes;         /* memory of the trie and the cache, without subscriptions */
};

struct interest_options {
    uint64_t seed[2];        /* random: prevents chosen hash collisions */
    struct budget *budget;   /* charged for nodes; may be NULL */
    uint32_t cache_entries;  /* limit on cached matches; 0: the default */
    size_t cache_size_bytes; /* limit on memory of cached matches; 0: the default */
    /* Called when this core's interest in a filter changes. The callback must pass the count to
     * interest_remote_set() on every other core. The count is 0 or 1 for plain subscriptions, and
     * the number of members for a queue group. It runs inside interest_add() and interest_remove(),
     * and must not use this struct interest. If it is NULL, nothing is announced. */
    void (*announce)(void *arg, struct slice subject, struct slice queue, uint32_t count);
    /* Returns a receiver of the subject's messages that is not a subscription, such as a bound
     * topic. It is called for each new match, and a cached match keeps the result until
     * interest_tap_changed(). It must not use this struct interest. If it is NULL, there are no
     * such receivers. */
    void *(*tap)(void *arg, struct slice subject);
    void *arg;
    bool omits_private; /* interest_stats.subs does not count private subscriptions */
};

/* Returns NULL if out of memory. */
struct interest *interest_new(const struct interest_options *options);
/* All subscriptions must have been removed; drops the announcements of other cores. NULL is
 * allowed. */
void interest_free(struct interest *interest);

/* Returns ERR_INVALID if subject_is_filter() is false, or ERR_NO_MEMORY with nothing changed. */
enum err interest_add(struct interest *interest, struct interest_sub *sub);
/* The same, even beyond the budget. The server's own subscriptions use it: without the subscription
 * of a stream, a message would count as unwanted, and be acknowledged. */
enum err interest_add_always(struct interest *interest, struct interest_sub *sub);
/* Never fails; no effect on a subscription that is not added. */
void interest_remove(struct interest *interest, struct interest_sub *sub);

/* Puts sub in the place of old. sub must have the same subject and queue, and must not have been
 * added; old counts as removed afterwards. Announces nothing. */
void interest_replace(struct interest *interest, struct interest_sub *old,
                      struct interest_sub *sub);

/* Finds the receivers of a message on this subject. *out is never NULL; it is empty if the subject
 * has an empty token or the result is ERR_NO_MEMORY. */
enum err interest_match(struct interest *interest, struct slice subject,
                        const struct interest_match **out);
/* Like interest_match(), but shares one match among subjects that differ only in tokens that no
 * filter examines, such as the replies to one client. The match has no tap. */
enum err interest_match_series(struct interest *interest, struct slice subject,
                               const struct interest_match **out);
/* Call directly after interest_match_series(). Returns a prefix length: any subject made of that
 * prefix and one more token has the same match. Returns 0 if unknown. */
size_t interest_series_start_size(const struct interest *interest,
                                  const struct interest_match *match);
/* Call when results of options.tap have changed. */
void interest_tap_changed(struct interest *interest);
/* Returns whether a subscription on any core may match a subject that matches the filter. False
 * positives are possible if a "*" in the filter stands for several tokens. */
bool interest_wants(const struct interest *interest, struct slice filter);
/* The same, but ignores this core's plain subscriptions for which counts returns false. Such a
 * subscription is a false positive if it is narrower than a wildcard of the filter. */
typedef bool (*interest_counts_fn)(const struct interest_sub *sub);
bool interest_wants_if(const struct interest *interest, struct slice filter,
                       interest_counts_fn counts);
/* Keeps a match valid across interest_add(), interest_remove() and other matches. Subscriptions
 * that are removed meanwhile become NULL in the match. Each hold needs one release. */
void interest_hold(struct interest *interest, const struct interest_match *match);
void interest_release(struct interest *interest, const struct interest_match *match);

/* The receiver of a queue group's message. */
struct interest_choice {
    bool is_local;
    uint32_t core; /* valid if !is_local */
    /* If is_local, the first member to try. If it cannot take the message, try the following
     * members cyclically. */
    uint32_t index;
};
/* Chooses among all members of all cores with equal probability. The group must have a member,
 * unless the local ones were removed while held. */
struct interest_choice interest_pick(const struct interest_group *group, uint64_t random);
/* Returns the first member to try on the chosen core. member_count must not be 0. */
uint32_t interest_pick_local(const struct interest_group *group, uint64_t random);
/* Looks up a queue group on the core chosen to serve it. Returns NULL if there is none. */
const struct interest_group *interest_group(const struct interest_match *match, struct slice name);

/* Records how many subscriptions another core has with exactly this filter and queue (null for
 * plain subscriptions). The count replaces the previous one, so repeated announcements are
 * harmless; 0 removes the entry. Returns ERR_INVALID for an invalid filter or an empty queue name.
 * Lowering a count needs no memory. */
enum err interest_remote_set(struct interest *interest, uint32_t core, struct slice subject,
                             struct slice queue, uint32_t count);
/* The same, even beyond the budget, for a subscription that another core has already accepted. */
enum err interest_remote_set_always(struct interest *interest, uint32_t core, struct slice subject,
                                    struct slice queue, uint32_t count);
/* Returns the count that the core announced, or 0. */
uint32_t interest_remote_get(const struct interest *interest, uint32_t core, struct slice subject,
                             struct slice queue);

void interest_stats(const struct interest *interest, struct interest_stats *out);
