// A sorted array of names in an arena.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/names.h"

#include <stdlib.h>

bool schemas_names_init(struct schemas_names *names, struct arena *arena, size_t capacity)
{
    *names =
        (struct schemas_names){.list = arena_alloc_array(arena, capacity, sizeof(*names->list))};
    return names->list != NULL;
}

void schemas_names_add(struct schemas_names *names, struct slice name, void *value)
{
    names->list[names->count] =
        (struct schemas_name){.name = name, .value = value, .place = names->count};
    names->count++;
}

static int compare(const void *a, const void *b)
{
    const struct schemas_name *one = a;
    const struct schemas_name *two = b;
    int order = slice_compare(one->name, two->name);
    return order != 0 ? order : (one->place > two->place) - (one->place < two->place);
}

void schemas_names_sort(struct schemas_names *names)
{
    if (names->count > 1)
        qsort(names->list, names->count, sizeof(*names->list), compare);
}

/* Returns the index of the first name >= `name`. */
static size_t place_of(const struct schemas_names *names, struct slice name)
{
    size_t low = 0;
    size_t high = names->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (slice_compare(names->list[middle].name, name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

void *schemas_names_find(const struct schemas_names *names, struct slice name)
{
    size_t place = place_of(names, name);
    bool is_there = place < names->count && slice_equal(names->list[place].name, name);
    return is_there ? names->list[place].value : NULL;
}

struct slice schemas_names_duplicate(const struct schemas_names *names)
{
    for (size_t i = 1; i < names->count; i++)
        if (slice_equal(names->list[i].name, names->list[i - 1].name))
            return names->list[i].name;
    return SLICE_NULL;
}
