// The file of a stream's checkpoint: its index, notes on messages, and the rest.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/text.h"
#include "base/uuid.h"
#include "jetstream/index_image.h"
#include "jetstream/shelf.h"

#define JETSTREAM_CHECKPOINT_FOLDER "indexes" /* in the data folder */

#define JETSTREAM_LEDGER_NAMES 5

/* Notes that lie in a piece of the file, in order. */
enum jetstream_notes_kind {
    JETSTREAM_NOTES_IDS = 1, /* message ids: seq u64, time i64, size u64, id */
    JETSTREAM_NOTES_LIVES,   /* struct jetstream_life */
    JETSTREAM_NOTES_STEPS,   /* changes of the index since its pieces were cut (index_steps.h) */
    JETSTREAM_NOTES_KINDS,
    JETSTREAM_NOTES_IMAGE = JETSTREAM_NOTES_KINDS, /* a directory that has the pieces */
};
struct jetstream_notes {
    struct jetstream_copy copy;
    uint32_t kind;
    int64_t newest; /* of message ids: time in ms; of steps: the number of the run */
};
struct jetstream_life {
    uint64_t seq;
    int64_t until_ms;
    uint64_t special; /* enum jetstream_special; then until_ms means nothing */
};

/* The file and what goes there or came from there. While a helper thread has it nobody else looks.
 *
 * The index is in the file as pieces, which were cut at one moment, and as its steps since. Notes
 * and steps come often and are small; new pieces replace both now and then. */
struct jetstream_ledger {
    struct os *os;
    struct jetstream_shelf shelf;
    struct slice directory;         /* that was read: the cut, runs and rest of a start lie in it */
    struct jetstream_copy image;    /* the directory that has the pieces; unit 0: none */
    struct jetstream_index_cut cut; /* with news: pieces on their way to the file */
    struct jetstream_notes *runs;
    size_t run_count;
    size_t run_capacity;
    struct text fresh[JETSTREAM_NOTES_KINDS]; /* runs to write, by kind */
    int64_t newest_ms;                        /* of the fresh ids */
    int64_t steps_next;                       /* number of the next run of steps */
    int64_t steps_from;                       /* the first one since the cut */
    size_t steps_size;                        /* bytes of all since the pieces */
    bool is_chained;                          /* steps go on where those of the file end */
    bool has_fresh;                           /* runs and rest shall be written at once */
    bool is_published;                        /* they were */
    bool is_whole;                            /* the fresh lives replace all others */
    int64_t ids_from_ms;                      /* older ones are of no use */
    struct text rest;
    size_t done;                      /* pieces that are written */
    struct jetstream_copy *unchecked; /* pieces of a start, which nobody has looked at whole */
    size_t unchecked_count;
    bool is_over;
    enum err err;
    const void *mapped; /* the file, until the index takes it; NULL: none */
    size_t mapped_size;
    size_t unmapped_size;                      /* bytes of pieces written since the last mapping */
    bool is_map_refused;                       /* the last mapping failed; nobody was told yet */
    bool is_doubtful;                          /* it must be checked before it is used */
    bool is_last;                              /* of this run */
    struct text names[JETSTREAM_LEDGER_NAMES]; /* of the file: ledger.c */
    size_t name;
};

/* --- on a helper thread --- */

/* Opens the file, reads its directory, maps its pieces. mapped NULL: there is no checkpoint. */
void jetstream_ledger_read(struct jetstream_ledger *ledger);
/* Writes what is fresh if has_fresh, else some pieces; is_over: the checkpoint is whole and
 * durable, or err says why not. Then mapped may be set: the index must take it before the next
 * call. */
void jetstream_ledger_write(struct jetstream_ledger *ledger);
/* Looks at some pieces of the start; unchecked_count 0: all are good. ERR_CORRUPT. */
enum err jetstream_ledger_check(struct jetstream_ledger *ledger);
void jetstream_ledger_remove(struct jetstream_ledger *ledger);

/* --- on the core --- */

/* False: out of memory. */
NODISCARD bool jetstream_ledger_init(struct jetstream_ledger *ledger, struct os *os,
                                     const char *data_dir, const struct uuid *topic);
void jetstream_ledger_free(struct jetstream_ledger *ledger);
bool jetstream_ledger_is_there(const struct jetstream_ledger *ledger);
/* What was read is not needed any more. */
void jetstream_ledger_forget(struct jetstream_ledger *ledger);
/* The file is of no use. */
void jetstream_ledger_discard(struct jetstream_ledger *ledger);
/* Whether a file of this name has a checkpoint; of which topic. */
bool jetstream_ledger_is_name(const char *name, uint8_t out_id[sizeof(struct uuid)]);
