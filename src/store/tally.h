// The journal manifest: how far each core's journal got, which the next start must find.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/err.h"
#include "os/os.h"

#define TALLY_SLOT_SIZE 64

/* One core's entry: the newest journal file of its run, and how much of it was durable. */
struct tally {
    uint64_t run;
    uint64_t sequence; /* of the last group */
    uint64_t piece;
    uint64_t used;   /* bytes of that file, including that group */
    bool is_guarded; /* written or adopted by a server that has the sentinel (format.c) */
};

enum tally_stop {
    TALLY_UNKNOWN, /* a new directory, or one from a version without a manifest */
    TALLY_CLEAN,   /* nothing in the journal is needed */
    TALLY_KILLED,
};

struct tallies {
    struct os *os;
    int fd; /* -1 if not open */
    enum tally_stop stop;
    struct tally *items; /* entries of the previous run; empty slots are omitted */
    size_t count;
};

/* Reads the previous run's manifest in dir, and starts a new one. It is durable once the directory
 * is synced, which must happen before anything is written or removed. */
NODISCARD enum err tally_open(struct tallies *tallies, struct os *os, const char *dir);
/* Drops the guarded entries from memory, because an earlier release has run since they were written
 * and may have deleted their journal files. Returns false if there were none. */
bool tally_drop_guarded(struct tallies *tallies);
/* Whether an earlier release has written one of the entries. */
bool tally_has_unguarded(const struct tallies *tallies);
/* Marks the entries in the file as guarded, so that an unguarded one at a later start shows that an
 * earlier release has run since this start. Call it before the journals start. */
void tally_guard(struct tallies *tallies);
/* Empties the manifest after a loss was accepted, so that the missing files are not required
 * again. */
NODISCARD enum err tally_reset(struct tallies *tallies);
/* is_clean means that nothing in the journal is needed any more. */
void tally_close(struct tallies *tallies, const char *dir, bool is_clean);
/* Runs on a worker thread after the group is durable. The write is not synced: it survives a kill,
 * and a power cut leaves an older entry, which is also true. */
void tally_put(struct os *os, int fd, unsigned core, const struct tally *tally);
