// Keeps the repeaters in a hash table, and removes the deleted ones whenever it has doubled.
// SPDX-License-Identifier: Apache-2.0
#include "schema/mask/repeaters.h"

#include <stdlib.h>

#define SWEEP_INTERVAL_MIN ((size_t)64)

_Static_assert(sizeof(struct mask_repeater) == sizeof(uint64_t) + sizeof(struct uuid),
               "a key must have no padding");

static struct slice key_of(const struct mask_repeater *repeater)
{
    return slice_make(repeater, sizeof(*repeater));
}

void mask_repeaters_init(struct mask_repeaters *repeaters, uint64_t seed,
                         mask_repeaters_exists_fn exists, void *arg)
{
    *repeaters =
        (struct mask_repeaters){.until_sweep = SWEEP_INTERVAL_MIN, .exists = exists, .arg = arg};
    map_init(&repeaters->members, seed);
}

void mask_repeaters_deinit(struct mask_repeaters *repeaters)
{
    struct mask_repeater *member;
    for (size_t at = 0; (member = map_next(&repeaters->members, &at));)
        free(member);
    map_deinit(&repeaters->members);
}

bool mask_repeaters_have(const struct mask_repeaters *repeaters, struct mask_repeater repeater)
{
    return repeaters->has_lost_some || map_get(&repeaters->members, key_of(&repeater));
}

/* A removal can move other members, so the deleted ones are collected first. */
static void sweep(struct mask_repeaters *repeaters)
{
    struct mask_repeater *member, **gone = calloc(repeaters->members.count + 1, sizeof(*gone));
    size_t count = 0;
    for (size_t at = 0; gone && (member = map_next(&repeaters->members, &at));)
        if (!repeaters->exists(repeaters->arg, member))
            gone[count++] = member;
    for (size_t i = 0; i < count; i++)
        free(map_remove(&repeaters->members, key_of(gone[i])));
    free((void *)gone);
    size_t room = MASK_REPEATERS_MAX - repeaters->members.count;
    repeaters->until_sweep = MAX(MIN(repeaters->members.count, room), SWEEP_INTERVAL_MIN);
}

void mask_repeaters_set(struct mask_repeaters *repeaters, struct mask_repeater repeater,
                        bool repeats)
{
    if (!repeats)
        free(map_remove(&repeaters->members, key_of(&repeater)));
    if (!repeats || mask_repeaters_have(repeaters, repeater))
        return;
    if (--repeaters->until_sweep == 0)
        sweep(repeaters);
    struct mask_repeater *member =
        repeaters->members.count < MASK_REPEATERS_MAX ? malloc(sizeof(*member)) : NULL;
    if (member)
        *member = repeater;
    if (member && map_put(&repeaters->members, key_of(member), member, NULL))
        return;
    free(member);
    repeaters->has_lost_some = true;
}
