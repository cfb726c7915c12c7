// Remembers the topics whose last key has repeated a field that a mask hides.
// SPDX-License-Identifier: Apache-2.0
//
// A tombstone has no value to compare its key with, and can be the first record of a read.
#pragma once

#include "lib/base/map.h"
#include "lib/base/uuid.h"

/* Beyond this number, every topic that is not remembered counts as a repeater. */
#define MASK_REPEATERS_MAX 65536

struct mask_repeater {
    uint64_t mask; /* its id */
    struct uuid topic;
};

/* Returns whether both the mask and the topic still exist. */
typedef bool (*mask_repeaters_exists_fn)(void *arg, const struct mask_repeater *repeater);

struct mask_repeaters {
    struct map members; /* struct mask_repeater, which is also the key */
    size_t until_sweep; /* additions before the deleted ones are removed */
    bool has_lost_some;
    mask_repeaters_exists_fn exists;
    void *arg;
};

void mask_repeaters_init(struct mask_repeaters *repeaters, uint64_t seed,
                         mask_repeaters_exists_fn exists, void *arg);
void mask_repeaters_deinit(struct mask_repeaters *repeaters);
/* These two take constant time on average. */
bool mask_repeaters_have(const struct mask_repeaters *repeaters, struct mask_repeater repeater);
void mask_repeaters_set(struct mask_repeaters *repeaters, struct mask_repeater repeater,
                        bool repeats);
