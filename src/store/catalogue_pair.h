// A catalogue file and its copy, read as one sequence of groups and repaired from each other.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/journal_group.h"

enum catalogue_role { CATALOGUE_ORIGINAL, CATALOGUE_COPY, CATALOGUE_ROLE_COUNT };

struct catalogue_pair_name {
    bool is_snapshot;
    uint64_t number;
    uint64_t sequence_limit; /* groups from here on count only if the original has them; 0: none */
};

struct catalogue_side {
    int fd; /* -1: the file does not exist, or belongs to another history */
    struct journal_scan scan;
    struct journal_scan_step step; /* GROUP or END */
    bool is_consumed;              /* the step was returned by the last catalogue_pair_next() */
    bool is_incomplete;            /* the other side has something that this one lacks */
    bool is_damaged;               /* it lacks more than its end */
};

struct catalogue_pair {
    struct os *os;
    const char *dir;
    struct catalogue_pair_name name;
    struct catalogue_side sides[CATALOGUE_ROLE_COUNT];
    const struct journal_head *head; /* of the file; NULL: neither side has a good one */
    uint64_t end;                    /* position after the last group that was returned */
    bool is_superseded;              /* the copy has groups that a later run has replaced */
};

/* The prefix of a file's name, for catalogue_path() and catalogue_number(). */
const char *catalogue_pair_kind(bool is_snapshot, enum catalogue_role role);
/* The number in the name of an original or a copy; 0 for another name. */
uint64_t catalogue_pair_number(const char *name, bool is_snapshot);
/* Opens and syncs the files that exist. os, dir and name are set, all else is zero. Call
 * catalogue_pair_close() after an error, too. */
NODISCARD enum err catalogue_pair_open(struct catalogue_pair *pair);
/* The next group that is good on either side, valid until the next call. ERR_NOT_FOUND: no more. */
NODISCARD enum err catalogue_pair_next(struct catalogue_pair *pair,
                                       const struct journal_scan_step **out);
/* After the last group: whether the files show that the group with this sequence was written. */
bool catalogue_pair_lacks(const struct catalogue_pair *pair, uint64_t sequence);
void catalogue_pair_close(struct catalogue_pair *pair);
/* Writes to each file what only the other one has, and syncs it. Creates a missing file; the caller
 * syncs the folder. Never overwrites a good group, so a crash loses nothing. Any thread. */
NODISCARD enum err catalogue_pair_repair(struct os *os, const char *dir,
                                         const struct catalogue_pair_name *name);
