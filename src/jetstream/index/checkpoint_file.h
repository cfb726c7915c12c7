// A stream's checkpoint file: the index, per-message notes and the remaining state.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/index/index_image.h"
#include "jetstream/index/shadow_file.h"
#include "jetstream/index/ttl.h"
#include "lib/base/text.h"
#include "lib/base/uuid.h"

#define JETSTREAM_CHECKPOINT_DIR "indexes" /* in the data directory */

#define JETSTREAM_CHECKPOINT_FILE_NAMES 5

/* A note is a small record that the file stores besides the index. A run is a series of notes of
 * one kind, stored in order in one piece of the file. */
enum jetstream_notes_kind {
    JETSTREAM_NOTES_IDS = 1, /* message ids: seq u64, time i64, size u64, id */
    JETSTREAM_NOTES_TTLS,    /* struct jetstream_ttl_note */
    JETSTREAM_NOTES_DELTAS,  /* index deltas since the last image (index_delta.h) */
    JETSTREAM_NOTES_KINDS,
    JETSTREAM_NOTES_IMAGE = JETSTREAM_NOTES_KINDS, /* the directory that lists the pieces */
};
struct jetstream_notes {
    struct jetstream_extent extent;
    uint32_t kind;
    int64_t newest; /* message ids: time in ms; deltas: the run number */
};
struct jetstream_ttl_note {
    uint64_t seq;
    int64_t until_ms;
    uint64_t special; /* enum jetstream_special; if set, until_ms is unused */
};

/* The file and the data being written to it or read from it. A worker thread has exclusive access
 * while it runs.
 *
 * The file stores the index as the pieces of a point-in-time image plus the deltas since. Notes and
 * deltas are small and written often; a new image replaces both from time to time. */
struct jetstream_checkpoint_file {
    struct os *os;
    struct jetstream_shadow_file shadow;
    struct slice directory;               /* read at startup; backs the image, runs and rest */
    struct jetstream_extent image_dir;    /* the directory that lists the pieces; unit 0: none */
    struct jetstream_index_image capture; /* its dirty pieces are being written */
    struct jetstream_notes *runs;
    size_t run_count;
    size_t run_capacity;
    struct text fresh[JETSTREAM_NOTES_KINDS]; /* pending runs, by kind */
    int64_t newest_ms;                        /* time of the newest pending id */
    int64_t deltas_next;                      /* number of the next run of deltas */
    int64_t deltas_from;                      /* first run since the image */
    size_t deltas_size;                       /* bytes of all deltas since the image */
    bool is_chained;                          /* new deltas continue those in the file */
    bool has_fresh;                           /* write the pending runs and `rest` next */
    bool is_published;                        /* the pending runs and `rest` have been written */
    struct jetstream_ttl_image ttls;          /* the pending TTL notes; the core frees it */
    bool is_whole;                            /* the pending TTL notes replace all earlier ones */
    int64_t ids_from_ms;                      /* older ids have expired */
    struct text rest;
    size_t done;                        /* pieces written so far */
    struct jetstream_extent *unchecked; /* pieces mapped at startup, not yet verified */
    size_t unchecked_count;
    bool is_over;
    enum err err;
    const void *mapped; /* the file mapping until the index takes it, or NULL */
    size_t mapped_size;
    size_t unmapped_size; /* bytes of pieces written since the last mapping */
    bool wants_map;       /* map the file again even after few new pieces */
    bool is_map_refused;  /* the last mapping failed; not yet reported */
    /* An encrypted file is read into memory once, at startup, and is never mapped again. */
    bool is_encrypted;
    struct budget_overhead copy; /* that memory, if the index keeps it */
    bool is_unmapped;            /* the index has copied its pieces instead */
    bool must_verify;            /* the file must be verified before use */
    bool is_last;                /* the last checkpoint before shutdown */
    bool may_return;             /* its removal has failed, or is not durable */
    /* the path with 0 to 4 dashes appended: see checkpoint_file.c */
    struct text names[JETSTREAM_CHECKPOINT_FILE_NAMES];
    size_t name;
};

/* --- on a worker thread --- */

/* Opens the file, reads its directory and maps it. `mapped` stays NULL if there is no
 * checkpoint. */
void jetstream_checkpoint_file_read(struct jetstream_checkpoint_file *file);
/* Fills the empty `ttl` with the stored timers of the index's messages. It is empty again after an
 * error. */
enum err jetstream_checkpoint_file_read_ttls(const struct jetstream_checkpoint_file *file,
                                             const struct jetstream_index *index,
                                             struct jetstream_ttl *ttl);
/* Returns the bytes of the stored TTL notes. The core may call it between jobs. */
size_t jetstream_checkpoint_file_ttls_size(const struct jetstream_checkpoint_file *file);
/* Writes the pending runs if has_fresh, otherwise a batch of pieces. Sets is_over when the
 * checkpoint is complete and durable, or has failed with `err`. If `mapped` is then set, the index
 * must take it before the next call. */
void jetstream_checkpoint_file_write(struct jetstream_checkpoint_file *file);
/* Verifies a batch of the pieces mapped at startup; all are valid once unchecked_count is 0.
 * Returns ERR_CORRUPT for a damaged piece. */
enum err jetstream_checkpoint_file_check(struct jetstream_checkpoint_file *file);
/* Removes the file durably, or sets may_return. */
void jetstream_checkpoint_file_remove(struct jetstream_checkpoint_file *file);

/* --- on the core --- */

/* Returns false if out of memory. */
NODISCARD bool jetstream_checkpoint_file_init(struct jetstream_checkpoint_file *file, struct os *os,
                                              const char *data_dir, const struct uuid *topic);
void jetstream_checkpoint_file_free(struct jetstream_checkpoint_file *file);
bool jetstream_checkpoint_file_exists(const struct jetstream_checkpoint_file *file);
/* Frees the data that was read at startup. */
void jetstream_checkpoint_file_release(struct jetstream_checkpoint_file *file);
/* Closes and deletes a file that cannot be used. */
void jetstream_checkpoint_file_discard(struct jetstream_checkpoint_file *file);
/* Returns true if `name` is the name of a checkpoint file, and extracts its topic id. */
bool jetstream_checkpoint_file_is_name(const char *name, uint8_t out_id[sizeof(struct uuid)]);
