// The ledger, which names the objects that belong to this server or cluster.
// SPDX-License-Identifier: Apache-2.0
//
// Each process that writes to the bucket is a *writer* with a random id, and numbers its writes.
// The ledger has the highest number of each writer. It is part of every backup, so it does not name
// the objects that were written after that backup.
#pragma once

#include "lib/base/err.h"
#include "lib/base/text.h"

#define TIER_LEDGER_SLOT_COUNT 64

/* Part of the name of an object. Both fields are 0 in the names of release 0.4. */
struct tier_stamp {
    uint64_t writer;
    uint64_t number;
};

struct tier_writer {
    struct tier_writer *next;
    uint64_t id;
    _Atomic uint64_t number;
    _Atomic bool is_closed; /* its higher numbers belong to a history that was given up */
};

/* A zeroed ledger is empty. One thread changes it, and any may read it. It only grows. */
struct tier_ledger {
    uint64_t change_count;
    struct tier_writer *_Atomic slots[TIER_LEDGER_SLOT_COUNT];
    /* The bucket may have a later history. Any thread sets it, and the owner finds out. */
    _Atomic bool is_doubted;
    bool has_numbers;
    bool has_failed; /* a change was lost for lack of memory */
};

enum tier_standing {
    TIER_NAMED,
    TIER_DISREGARDED,
    TIER_UNKNOWN,
};

void tier_ledger_deinit(struct tier_ledger *ledger);
/* Iterates over the writers. Start with NULL. */
const struct tier_writer *tier_ledger_next(const struct tier_ledger *ledger,
                                           const struct tier_writer *after);
enum tier_standing tier_ledger_standing(const struct tier_ledger *ledger, struct tier_stamp stamp);
/* Adds the writer, raises its number, and closes it if asked to. */
void tier_ledger_add(struct tier_ledger *ledger, struct tier_stamp stamp, bool closes);
/* Adds a writer without numbers for a cluster id, so that all ledgers of that cluster share one. */
void tier_ledger_add_cluster(struct tier_ledger *ledger, const char *cluster_id);
bool tier_ledger_has_cluster(const struct tier_ledger *ledger, const char *cluster_id);
/* Replaces the contents of out. */
void tier_ledger_encode(const struct tier_ledger *ledger, struct text *out);
/* Adds all entries of an encoded ledger. Returns ERR_CORRUPT or ERR_NO_MEMORY. */
enum err tier_ledger_merge(struct tier_ledger *ledger, struct slice bytes);

/* The relation of another ledger to this one. */
struct tier_relation {
    bool is_related;     /* they share a writer */
    bool is_ahead;       /* it has a number that this one lacks */
    bool is_disregarded; /* such a number is that of a closed writer */
};
struct tier_relation tier_ledger_relate(const struct tier_ledger *ledger,
                                        const struct tier_ledger *other);
