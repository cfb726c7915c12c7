// A file of pieces and their directory; a crash leaves the old directory or the new one.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/err.h"
#include "jetstream/edition.h"
#include "os/map.h"

#define JETSTREAM_SHELF_UNIT 4096 /* bytes: pieces begin at multiples */

/* All functions block: they run on a helper thread, one at a time. */
struct jetstream_shelf {
    struct os *os;
    int fd; /* -1: the file is not open */
    uint64_t generation;
    uint8_t *used; /* a bit a unit */
    uint8_t *kept; /* of units that were mapped, which stay as they are; NULL: none */
    size_t kept_size;
    size_t unit_count;
    size_t next; /* where the search for room goes on */
    struct jetstream_copy directory;
};

/* Opens the file, or makes an empty one. *out_directory is malloc'ed; null: there is none, or it is
 * damaged, or of another version. ERR_IO, ERR_NO_MEMORY. */
NODISCARD enum err jetstream_shelf_open(struct jetstream_shelf *shelf, struct os *os,
                                        const char *path, struct slice *out_directory);
void jetstream_shelf_close(struct jetstream_shelf *shelf);
/* The piece is in use: call it for all of the directory before the first write. */
NODISCARD enum err jetstream_shelf_mark(struct jetstream_shelf *shelf,
                                        const struct jetstream_copy *copy);
/* The memory that the marked pieces lie in: the file leaves their room alone until it is closed or
 * mapped again. NULL: it cannot be had, and the mapping before still counts. */
void *jetstream_shelf_map(struct jetstream_shelf *shelf, size_t *out_size);
/* Whether the piece is as it was written, here or by an earlier run. */
bool jetstream_shelf_check(const struct jetstream_shelf *shelf, const struct jetstream_copy *copy);

struct jetstream_shelf_part {
    const void *memory;
    struct jetstream_copy *copy; /* in: size; out: where it is */
};
/* Writes pieces where the last directory has none. ERR_DISK_FULL, ERR_IO, ERR_NO_MEMORY. */
NODISCARD enum err jetstream_shelf_write(struct jetstream_shelf *shelf,
                                         const struct jetstream_shelf_part *parts, size_t count);
/* The directory replaces the one before, durably, with all that was written. Then every piece that
 * it has must be marked: the room of others is free. */
NODISCARD enum err jetstream_shelf_publish(struct jetstream_shelf *shelf, struct slice directory);
/* The same, but all pieces stay in use; of the directory before, only if stays is true. */
NODISCARD enum err jetstream_shelf_add(struct jetstream_shelf *shelf, struct slice directory,
                                       bool stays);
/* The piece, malloc'ed; null: it is damaged. */
struct slice jetstream_shelf_read(const struct jetstream_shelf *shelf,
                                  const struct jetstream_copy *copy);
