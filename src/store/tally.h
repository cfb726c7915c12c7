// How far each core's journal came: what a start must find in the journal's folder.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/err.h"
#include "os/os.h"

#define TALLY_SLOT_SIZE 64

/* Of a core: the newest piece of its run, and how much of it was durable. */
struct tally {
    uint64_t run;
    uint64_t sequence; /* of the last group */
    uint64_t piece;
    uint64_t used;   /* bytes of the piece, that group included */
    bool is_guarded; /* written or taken over by a server that has the sentinel (format.c) */
};

enum tally_stop {
    TALLY_UNKNOWN, /* a new folder, or one of a version that did not say */
    TALLY_CLEAN,   /* nothing in the journal is needed */
    TALLY_KILLED,
};

struct tallies {
    struct os *os;
    int fd; /* -1: none */
    enum tally_stop stop;
    struct tally *items; /* of the run before; those without a run are left out */
    size_t count;
};

/* Reads what the run before left in the folder dir, and begins anew. Durable once the folder is
 * synced, which is to come before anything is written or removed. */
NODISCARD enum err tally_open(struct tallies *tallies, struct os *os, const char *dir);
/* An earlier release has run since the guarded tallies were written, and may have deleted their
 * pieces. Drops these tallies from memory; false: there were none. */
bool tally_drop_guarded(struct tallies *tallies);
/* Whether an earlier release has written one of the tallies. */
bool tally_has_unguarded(const struct tallies *tallies);
/* Marks the tallies in the file as guarded, so that an unguarded one at a later start shows that an
 * earlier release has run since this start. Call before the journals start. */
void tally_guard(struct tallies *tallies);
/* Once what is missing has been accepted: it is not asked for again. */
NODISCARD enum err tally_reset(struct tallies *tallies);
/* is_clean: nothing in the journal is needed any more. */
void tally_close(struct tallies *tallies, const char *dir, bool is_clean);
/* On a helper, after the group is durable. Not synced: a kill keeps it, and a power cut leaves an
 * older one, which is true as well. */
void tally_put(struct os *os, int fd, unsigned core, const struct tally *tally);
