// The catalogue: small durable facts and each log's checkpoint, as snapshot and changes.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/reactor/reactor.h"

/* The path of the catalogue's folder with this suffix is the file that records its last change. */
#define CATALOGUE_END_SUFFIX ".end"

struct catalogue;

/* Reads snapshot and changes from dir (<data>/catalogue); makes it when there is none. What a crash
 * tore at the end is cut. Other damage and a lost tail are ERR_CORRUPT with words, unless the
 * file's copy, or the snapshot before with all changes since, has what is missing. Changes no file.
 * Lives on core 0. */
enum err catalogue_open(struct core *core, const char *dir, struct catalogue **out,
                        struct diag *diag);
/* Repairs the files that catalogue_open() found damaged, and creates missing copies. Call before
 * the reactor runs. A failure is logged; the next snapshot replaces the files then. */
void catalogue_repair(struct catalogue *catalogue);
/* Whether <dir>.end was missing or damaged, so that the load could not detect a lost tail. */
bool catalogue_end_is_lost(const struct catalogue *catalogue);
/* Changes not yet done are forgotten, without a call of done. */
void catalogue_close(struct catalogue *catalogue);

/* One change; memory of the caller until done. Many changes share one fdatasync. Keys are bytes;
 * the store prefixes: 'f' facts of the broker, 'c' + store_log_key checkpoints. value null deletes.
 */
struct catalogue_change {
    struct list node;
    struct slice key;
    struct slice value;
    void (*done)(struct catalogue_change *change, enum err err); /* on core 0, in order */
    /* the catalogue's */
    struct catalogue_item *item;
    enum err result;
};
/* On core 0; done is never called inside. Uses the reserve when the disk is full (P7).
 * ERR_DISK_FULL: nothing happened, a later change may fare better. ERR_OFFLINE: a sync failed. */
void catalogue_put(struct catalogue *catalogue, struct catalogue_change *change);
/* All changes or none, durable when it returns; done has been called for each then. Before the
 * reactor runs, while no other change is queued. */
enum err catalogue_put_all(struct catalogue *catalogue, struct list *changes);
/* The durable value (a change counts when its done is called), valid until the next change of that
 * key is done; SLICE_NULL when absent. On core 0. */
struct slice catalogue_get(const struct catalogue *catalogue, struct slice key);

/* --- For a backup (backup.c), on core 0 --- */
/* No group of changes begins until catalogue_resume. rested is called once none is in flight. */
void catalogue_pause(struct catalogue *catalogue, void (*rested)(void *arg), void *arg);
void catalogue_resume(struct catalogue *catalogue);
/* Which files hold what is durable at a moment. */
struct catalogue_cut {
    uint64_t snapshot;     /* 0: none */
    uint64_t number_next;  /* changes files from here on are later ones */
    uint64_t changes;      /* the changes file that is being written; 0: none */
    uint64_t changes_size; /* of it */
};
/* Of a catalogue at rest. The files stay until catalogue_release. */
void catalogue_cut(struct catalogue *catalogue, struct catalogue_cut *out);
void catalogue_release(struct catalogue *catalogue);
/* Does a file of this name belong to it? UINT64_MAX: all of its bytes do. Any thread. */
bool catalogue_cut_has(const struct catalogue_cut *cut, const char *name, uint64_t *out_size);

typedef void (*catalogue_each_fn)(void *arg, struct slice key, struct slice value);
void catalogue_each(const struct catalogue *catalogue, catalogue_each_fn fn, void *arg);
