// A sorted list of names, for fast lookup and duplicate detection.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/arena.h"

struct schemas_name {
    struct slice name;
    void *value;
    size_t place; /* insertion order, which keeps the sort stable */
};

struct schemas_names {
    struct schemas_name *list;
    size_t count;
};

/* Allocates space for `capacity` names. Returns false if out of memory. */
NODISCARD bool schemas_names_init(struct schemas_names *names, struct arena *arena,
                                  size_t capacity);
void schemas_names_add(struct schemas_names *names, struct slice name, void *value);
/* Call it after the last addition and before the first lookup. */
void schemas_names_sort(struct schemas_names *names);
/* Returns the first value added under the name, or NULL. */
void *schemas_names_find(const struct schemas_names *names, struct slice name);
/* Returns a name that occurs more than once, or a null slice. */
struct slice schemas_names_duplicate(const struct schemas_names *names);
