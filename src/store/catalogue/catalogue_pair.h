// A catalogue file and its copy, read as one sequence of groups and repaired from each other.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/journal/journal_group.h"

enum catalogue_role { CATALOGUE_ORIGINAL, CATALOGUE_COPY, CATALOGUE_ROLE_COUNT };

struct catalogue_pair_name {
    bool is_snapshot;
    uint64_t number;
    /* From this sequence on, groups that only the copy has are ignored, because the next file uses
     * these sequences again. 0 means no limit. */
    uint64_t sequence_limit;
    /* The next file has a copy, so its first group has succeeded. A group with that sequence in
     * this original has then failed, and a release before 0.6 has left it valid. */
    bool is_limit_certain;
};

struct catalogue_side {
    int fd; /* -1 if the file does not exist or belongs to another history */
    struct journal_scan scan;
    struct journal_scan_step step; /* GROUP or END */
    bool is_consumed;              /* the step was returned by the last catalogue_pair_next() */
    bool is_incomplete;            /* the other file has data that this one lacks */
    bool is_damaged;               /* more than its tail is missing */
};

struct catalogue_pair {
    struct os *os;
    const char *dir;
    struct catalogue_pair_name name;
    struct catalogue_side sides[CATALOGUE_ROLE_COUNT];
    const struct journal_head *head; /* file header; NULL if neither file has a valid one */
    uint64_t end;                    /* position after the last group that was returned */
    bool is_superseded;              /* the copy has groups that a later run has replaced */
};

/* Returns the file name prefix, for catalogue_path() and catalogue_number(). */
const char *catalogue_pair_kind(bool is_snapshot, enum catalogue_role role);
/* Returns the number in the name of an original or a copy, or 0 for any other name. */
uint64_t catalogue_pair_number(const char *name, bool is_snapshot);
/* Opens and syncs the files that exist. The caller sets os, dir and name, and zeroes the rest. Call
 * catalogue_pair_close() even after an error. */
enum err catalogue_pair_open(struct catalogue_pair *pair);
/* Returns the next group that is intact in either file, valid until the next call, or ERR_NOT_FOUND
 * at the end. */
enum err catalogue_pair_next(struct catalogue_pair *pair, const struct journal_scan_step **out);
/* Whether the files show that the group with this sequence was written, and so has been lost. Call
 * it after reading the last group. */
bool catalogue_pair_lacks(const struct catalogue_pair *pair, uint64_t sequence);
void catalogue_pair_close(struct catalogue_pair *pair);
/* Writes to each file the groups that only the other one has, and syncs it. Creates a missing file;
 * the caller syncs the directory. Never overwrites an intact group, so a crash loses nothing. May
 * be called on any thread. */
enum err catalogue_pair_repair(struct os *os, const char *dir,
                               const struct catalogue_pair_name *name);
