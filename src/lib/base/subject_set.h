// An intrusive ordered set of NATS subjects that finds the members overlapping a filter.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/slice.h"
#include "lib/base/tree.h"

/* The owner sets scope and subject. Both stay unchanged while the entry is in a set. */
struct subject_set_entry {
    struct tree_node node;
    uint32_t scope;       /* subjects of different scopes never overlap */
    struct slice subject; /* may have wildcards, and may occur more than once */
};

struct subject_set {
    struct tree entries;
};

struct subject_set_search {
    const struct subject_set *set;
    uint32_t scope;
    struct slice filter;
    size_t steps_left; /* entries that may still be examined */
};

/* A number of steps that takes a few milliseconds. */
#define SUBJECT_SET_STEPS_SHORT 32768

void subject_set_init(struct subject_set *set);
void subject_set_add(struct subject_set *set, struct subject_set_entry *entry);
/* Does not read the entry's subject. */
void subject_set_remove(struct subject_set *set, struct subject_set_entry *entry);
/* Returns the next entry after `after` (NULL: the first) that overlaps the filter, in the sense of
 * subject_collide(). Returns NULL if there is none, or if steps_left has become 0. Apart from its
 * results, a search takes a few steps for each distinct token that a "*" of the filter meets. */
struct subject_set_entry *subject_set_next(struct subject_set_search *search,
                                           const struct subject_set_entry *after);
/* Finds the lowest scope above *scope that has an entry. Returns false if there is none. */
bool subject_set_next_scope(const struct subject_set *set, uint32_t *scope);
