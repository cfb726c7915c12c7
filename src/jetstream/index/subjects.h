// A stream's subjects in byte order, each with its message count and first and last position.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/index/long_subjects.h"
#include "jetstream/index/slab.h"
#include "lib/base/slice.h"

#define JETSTREAM_CHAIN_NAME_SIZE_MAX                                                              \
    232 /* longer names are stored separately: see long_subjects.h */

/* A subject and its messages, which are chained through the blocks of the index. */
struct jetstream_chain {
    uint64_t last_seq;
    uint32_t first_block; /* block number */
    /* Number of messages. If 0, the subject is kept only for the removal log, and first_block is
     * the log position of its last removal. */
    uint32_t count;
    uint16_t open_entry; /* its entry in the open block, if last_seq is in that block */
    uint16_t name_size;
    uint8_t name[]; /* for a long name: a struct jetstream_long_subjects_ref */
};

struct jetstream_subjects {
    /* Holds chains and tree nodes. A page's generation changes when one of its addresses may refer
     * to a different subject. */
    struct jetstream_slab slab;
    uint64_t root;
    uint32_t recent; /* the last subject added, cached for the next lookups; 0: none */
    struct jetstream_long_subjects names; /* long subjects */
};

void jetstream_subjects_init(struct jetstream_subjects *subjects, struct budget *budget);
void jetstream_subjects_deinit(struct jetstream_subjects *subjects);
/* Returns the address of a subject's chain, or 0 if it is not found. */
uint32_t jetstream_subjects_find(const struct jetstream_subjects *subjects, struct slice name);
/* Finds a subject or adds it with count 0. Returns 0 if out of memory. Chains may move. */
uint32_t jetstream_subjects_add(struct jetstream_subjects *subjects, struct slice name);
/* Cannot fail. */
void jetstream_subjects_remove(struct jetstream_subjects *subjects, uint32_t address);
/* Returns the next subject after `after` (null: from the start) that matches `filter` (null: all),
 * or 0 if there is none. */
uint32_t jetstream_subjects_after(const struct jetstream_subjects *subjects, struct slice filter,
                                  struct slice after);
/* The same with at most *lookups lookups, which it subtracts. If none are left afterwards, the
 * result may be a subject that does not match, after which the search can continue. */
uint32_t jetstream_subjects_search(const struct jetstream_subjects *subjects, struct slice filter,
                                   struct slice after, size_t *lookups);

static inline const struct jetstream_chain *
jetstream_subjects_at(const struct jetstream_subjects *subjects, uint32_t address)
{
    return jetstream_slab_at(&subjects->slab, address);
}

/* Returns the chain for writing. May invalidate earlier pointers to any chain. */
static inline struct jetstream_chain *jetstream_subjects_mut(struct jetstream_subjects *subjects,
                                                             uint32_t address)
{
    return jetstream_slab_mut(&subjects->slab, address);
}

/* The result is valid until the subjects change. */
static inline struct slice jetstream_subjects_name(const struct jetstream_subjects *subjects,
                                                   const struct jetstream_chain *chain)
{
    struct jetstream_long_subjects_ref place;
    if (chain->name_size <= JETSTREAM_CHAIN_NAME_SIZE_MAX)
        return slice_make(chain->name, chain->name_size);
    memcpy(&place, chain->name, sizeof(place));
    return slice_make(jetstream_long_subjects_at(&subjects->names, place), chain->name_size);
}
