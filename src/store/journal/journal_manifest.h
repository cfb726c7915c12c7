// The journal manifest records each core's durable journal position, to detect lost files.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/err.h"
#include "lib/os/os.h"

#define MANIFEST_SLOT_SIZE 64

/* One core's entry: the newest journal file of its run, and how much of it was durable. */
struct manifest_entry {
    uint64_t run;
    uint64_t sequence; /* of the last group */
    uint64_t piece;
    uint64_t used;   /* bytes of that file, including that group */
    bool is_guarded; /* a release of format 3 or later has written or adopted it */
};

enum manifest_stop {
    MANIFEST_UNKNOWN, /* a new directory, or one from a version without a manifest */
    MANIFEST_CLEAN,   /* nothing in the journal is needed */
    MANIFEST_KILLED,
};

struct manifest {
    struct os *os;
    int fd; /* -1 if not open */
    enum manifest_stop stop;
    struct manifest_entry *items; /* entries of the previous run; empty slots are omitted */
    size_t count;
};

/* Reads the previous run's manifest in dir, and starts a new one. It is durable once the directory
 * is synced, which must happen before anything is written or removed. */
enum err journal_manifest_open(struct manifest *manifest, struct os *os, const char *dir);
/* Drops the guarded entries from memory, because an earlier release has run since they were written
 * and may have deleted their journal files. Returns false if there were none. */
bool journal_manifest_drop_guarded(struct manifest *manifest);
/* Whether an earlier release has written one of the entries. */
bool journal_manifest_has_unguarded(const struct manifest *manifest);
/* Empties the manifest after a loss was accepted, so that the missing files are not required
 * again. */
enum err journal_manifest_reset(struct manifest *manifest);
/* is_clean means that nothing in the journal is needed any more. */
void journal_manifest_close(struct manifest *manifest, const char *dir, bool is_clean);
/* Records a core's last durable group. Runs on a worker thread. The write is not synced: it
 * survives a kill, and a power cut leaves an older entry, which is still a valid lower bound. */
void journal_manifest_put(struct os *os, int fd, unsigned core,
                          const struct manifest_entry *manifest_entry);
