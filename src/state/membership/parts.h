// Sorted sets of topic partitions and of names, each in its own allocation.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/arena.h"
#include "lib/base/budget.h"
#include "lib/base/err.h"
#include "lib/base/slice.h"
#include "lib/base/uuid.h"

struct group_part {
    struct uuid topic;
    int32_t index;
};
_Static_assert(sizeof(struct group_part) == 20, "a key of a map has no gaps");

/* Sorted by topic and index, without duplicates. */
struct group_parts {
    struct group_part *items;
    size_t count;
};

/* Sorted, without duplicates; the bytes follow the array. */
struct group_names {
    struct slice *items;
    size_t count;
    size_t size; /* of the allocation */
};

/* Allocates memory and charges it to budget, which may be NULL. Returns non-NULL for size 0,
 * too. */
void *membership_parts_take(struct budget *budget, size_t size);
void membership_parts_give(struct budget *budget, void *memory, size_t size);

int membership_parts_compare(const struct group_part *a, const struct group_part *b);
bool membership_parts_has(const struct group_parts *parts, const struct group_part *part);
bool membership_parts_equal(const struct group_parts *a, const struct group_parts *b);
/* Index of the part, or count if absent. */
size_t membership_parts_find(const struct group_parts *parts, const struct group_part *part);
/* Index of the first item that is not less than part. */
size_t membership_parts_place(const struct group_parts *parts, const struct group_part *part);
/* Whether the sets intersect. */
bool membership_parts_intersect(const struct group_parts *a, const struct group_parts *b);
/* Whether a is a subset of b. */
bool membership_parts_within(const struct group_parts *a, const struct group_parts *b);
/* Allocates an empty set with capacity for `room` parts; pass the same room to
 * membership_parts_free(). May return ERR_NO_MEMORY. */
enum err membership_parts_room(struct budget *budget, size_t room, struct group_parts *out);
/* Sorts the parts and removes duplicates. The amount charged to the budget does not change. */
void membership_parts_sort(struct group_parts *parts);
/* Replaces *own by a copy of from in an exact allocation. */
enum err membership_parts_set(struct budget *budget, struct group_parts *own,
                              const struct group_parts *from);
void membership_parts_free(struct budget *budget, struct group_parts *own, size_t room);

/* Replaces *own by sorted copies of the given names. */
enum err membership_parts_names(struct budget *budget, struct group_names *own,
                                const struct slice *names, size_t count);
void membership_parts_names_free(struct budget *budget, struct group_names *own);
bool membership_parts_names_equal(const struct group_names *a, const struct group_names *b);
bool membership_parts_names_have(const struct group_names *names, struct slice name);

/* Replaces *own by a separately allocated copy; null stays null. */
enum err membership_parts_text(struct budget *budget, struct slice *own, struct slice bytes);
/* Like membership_parts_text(), but only if bytes are given and differ; then sets *changed. */
enum err membership_parts_text_update(struct budget *budget, struct slice *own, struct slice bytes,
                                      bool *changed);
void membership_parts_text_free(struct budget *budget, struct slice *own);
/* Returns a copy in the arena; null stays null. Sets *err only if out of memory. */
struct slice membership_parts_text_keep(struct arena *arena, struct slice bytes, enum err *err);
