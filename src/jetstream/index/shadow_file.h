// A shadow-paged file of pieces and a directory; a crash leaves the old or the new directory.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/index/cow.h"
#include "lib/base/err.h"
#include "lib/os/map.h"

#define JETSTREAM_SHADOW_FILE_UNIT 4096 /* bytes; the alignment of pieces */

/* All functions block. Call them on a worker thread, one at a time. */
struct jetstream_shadow_file {
    struct os *os;
    int fd; /* -1: the file is not open */
    uint64_t generation;
    uint8_t *used; /* bitmap of the units in use */
    uint8_t *kept; /* bitmap of mapped units, which must not be overwritten; may be NULL */
    size_t kept_size;
    size_t unit_count;
    size_t next; /* where the search for free units resumes */
    struct jetstream_extent directory;
};

/* Opens the file or creates an empty one. *out_directory is malloc'ed, or null if the directory is
 * missing, corrupt or of another version. Can fail with ERR_IO or ERR_NO_MEMORY. */
enum err jetstream_shadow_file_open(struct jetstream_shadow_file *shadow, struct os *os,
                                    const char *path, struct slice *out_directory);
void jetstream_shadow_file_close(struct jetstream_shadow_file *shadow);
/* Marks a piece as in use. Call it for every piece in the directory before the first write. */
enum err jetstream_shadow_file_mark(struct jetstream_shadow_file *shadow,
                                    const struct jetstream_extent *extent);
/* Maps the marked pieces. They are not overwritten until the file is closed or mapped again.
 * Returns NULL on failure, in which case the previous mapping stays protected. */
void *jetstream_shadow_file_map(struct jetstream_shadow_file *shadow, size_t *out_size);
/* Returns true if the piece, written by this or an earlier process, matches its checksum. */
bool jetstream_shadow_file_check(const struct jetstream_shadow_file *shadow,
                                 const struct jetstream_extent *extent);

struct jetstream_shadow_file_part {
    const void *memory;
    struct jetstream_extent *extent; /* in: size; out: location and checksum */
};
/* Writes pieces to space that the current directory does not use. Can fail with ERR_DISK_FULL,
 * ERR_IO or ERR_NO_MEMORY. */
enum err jetstream_shadow_file_write(struct jetstream_shadow_file *shadow,
                                     const struct jetstream_shadow_file_part *parts, size_t count);
/* Syncs the written pieces. After a failure they may be lost, so the file must be discarded. */
enum err jetstream_shadow_file_sync(const struct jetstream_shadow_file *shadow);
/* Durably replaces the directory, and syncs all written pieces. The caller must then mark every
 * piece in the new directory; the space of all others is free. */
enum err jetstream_shadow_file_publish(struct jetstream_shadow_file *shadow,
                                       struct slice directory);
/* Like jetstream_shadow_file_publish(), but all pieces stay in use. The previous directory's space
 * is kept only if `stays`. */
enum err jetstream_shadow_file_add(struct jetstream_shadow_file *shadow, struct slice directory,
                                   bool stays);
/* Returns a malloc'ed copy of the piece, or a null slice if it is corrupt. */
struct slice jetstream_shadow_file_read(const struct jetstream_shadow_file *shadow,
                                        const struct jetstream_extent *extent);
/* Reads size bytes from `position` within the piece, without verifying them. */
NODISCARD bool jetstream_shadow_file_read_part(const struct jetstream_shadow_file *shadow,
                                               const struct jetstream_extent *extent,
                                               size_t position, void *out, size_t size);
