// A shadow-paged file of pieces and a directory; a crash leaves the old or the new directory.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/err.h"
#include "jetstream/edition.h"
#include "os/map.h"

#define JETSTREAM_SHELF_UNIT 4096 /* bytes; the alignment of pieces */

/* All functions block. Call them on a worker thread, one at a time. */
struct jetstream_shelf {
    struct os *os;
    int fd; /* -1: the file is not open */
    uint64_t generation;
    uint8_t *used; /* bitmap of the units in use */
    uint8_t *kept; /* bitmap of mapped units, which must not be overwritten; may be NULL */
    size_t kept_size;
    size_t unit_count;
    size_t next; /* where the search for free units resumes */
    struct jetstream_copy directory;
};

/* Opens the file or creates an empty one. *out_directory is malloc'ed, or null if the directory is
 * missing, corrupt or of another version. Can fail with ERR_IO or ERR_NO_MEMORY. */
NODISCARD enum err jetstream_shelf_open(struct jetstream_shelf *shelf, struct os *os,
                                        const char *path, struct slice *out_directory);
void jetstream_shelf_close(struct jetstream_shelf *shelf);
/* Marks a piece as in use. Call it for every piece in the directory before the first write. */
NODISCARD enum err jetstream_shelf_mark(struct jetstream_shelf *shelf,
                                        const struct jetstream_copy *copy);
/* Maps the file. The marked pieces are not overwritten until the file is closed or mapped again.
 * Returns NULL on failure, in which case the previous mapping stays protected. */
void *jetstream_shelf_map(struct jetstream_shelf *shelf, size_t *out_size);
/* Returns true if the piece, written by this or an earlier process, matches its checksum. */
bool jetstream_shelf_check(const struct jetstream_shelf *shelf, const struct jetstream_copy *copy);

struct jetstream_shelf_part {
    const void *memory;
    struct jetstream_copy *copy; /* in: size; out: location and checksum */
};
/* Writes pieces to space that the current directory does not use. Can fail with ERR_DISK_FULL,
 * ERR_IO or ERR_NO_MEMORY. */
NODISCARD enum err jetstream_shelf_write(struct jetstream_shelf *shelf,
                                         const struct jetstream_shelf_part *parts, size_t count);
/* Durably replaces the directory, and syncs all written pieces. The caller must then mark every
 * piece in the new directory; the space of all others is free. */
NODISCARD enum err jetstream_shelf_publish(struct jetstream_shelf *shelf, struct slice directory);
/* The same, but all pieces stay in use. The previous directory's space is kept only if `stays`. */
NODISCARD enum err jetstream_shelf_add(struct jetstream_shelf *shelf, struct slice directory,
                                       bool stays);
/* Returns a malloc'ed copy of the piece, or a null slice if it is corrupt. */
struct slice jetstream_shelf_read(const struct jetstream_shelf *shelf,
                                  const struct jetstream_copy *copy);
