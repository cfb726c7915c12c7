// What jobs that read segments share on the core.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/log/read_file.h"

/* Returns the position below which a segment is read from its file; the tail has the rest. */
uint32_t read_segment_limit(const struct store_log *log, const struct segment *segment);
/* What may be read of a segment now. False: out of memory. */
NODISCARD bool read_scope_fill(struct store_log *log, const struct segment *segment,
                               struct read_scope *out);
/* On a helper: a file for the path, with one reference. */
enum err read_segment_open(struct os *os, const char *path, struct segment_file **out);
/* --- read_index.c --- */
/* The older part of a segment's index, [0, to), goes in front of what was added since, or replaces
 * an unverified one. window is the one through which it was read. */
void read_index_install(struct store_log *log, struct segment *segment, struct index *older,
                        uint32_t to, const struct read_window *window);
/* --- read_tail.c --- */
/* One more piece of what was read; its reference becomes the read's. False: out of memory. */
NODISCARD bool read_chunk_add(struct store_read *read, const struct store_chunk *take_chunk);
/* Whether the bytes begin with a replica's empty batch that starts before the read's offset. If so,
 * writes an empty batch that starts at that offset to out, which may be the same bytes. */
bool read_gap_shorten(const struct store_log *log, const struct store_read *read,
                      struct slice bytes, uint8_t out[BATCH_HEADER_SIZE]);
/* What of the read's offsets the tail holds. ERR_BUSY: no memory, nothing is read. */
enum err read_from_tail(struct store_log *log, struct store_read *read);
