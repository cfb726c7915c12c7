// Subscribed topic names: one list for all members of a group with the same subscription.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/map.h"
#include "state/membership/parts.h"

struct topic_list {
    struct group_names names;
    size_t member_count; /* members that use the list */
    uint64_t key;        /* hash of the names */
    uint64_t id;         /* unique among all lists of the group, past ones included */
    uint64_t walk; /* number of the last walk that visited the list: see membership_topics_walk() */
};

/* The lists of one group. */
struct topic_lists {
    struct budget *budget; /* may be NULL */
    struct map by_key;
    uint64_t seed[2];
    uint64_t id_last;
    uint64_t walk;
};

void membership_topics_init(struct topic_lists *lists, struct budget *budget, uint64_t seed);
/* All members must have dropped their lists. */
void membership_topics_deinit(struct topic_lists *lists);
/* Replaces *own, which may be NULL, by the list with these names, and sets *out_changed if the
 * names differ. After ERR_NO_MEMORY, *own is unchanged. */
enum err membership_topics_set(struct topic_lists *lists, struct topic_list **own,
                               struct group_names *take_names, bool *out_changed);
/* The same for unsorted names. */
enum err membership_topics_put(struct topic_lists *lists, struct topic_list **own,
                               const struct slice *names, size_t count, bool *out_changed);
void membership_topics_drop(struct topic_lists *lists, struct topic_list **own);
/* Starts a walk over the members that visits each list once: lists whose walk equals the returned
 * number have been visited. */
uint64_t membership_topics_walk(struct topic_lists *lists);
