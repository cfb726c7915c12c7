// The index files of a segment: hints, checked when they are read and never synced.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"
#include "store/log/log.h"

/* So that a reader of an old segment need not walk it. They grow with each checkpoint of the log
 * while the segment does, are written once more when it is rewritten, and made anew from what is in
 * memory when they were missing, or wrong. All functions are for helpers; path is that of the
 * segment, with its .log. */
#define INDEX_FILE_SIZE_MAX (64u << 20)

struct index_file_entries {
    struct text offsets; /* index_encode */
    struct text times;
    bool is_unverified; /* some times are from files without a trailer */
};

/* In place of what was there. False: now there are no files. */
bool index_file_replace(struct os *os, const char *path, const struct index_file_entries *entries);
/* Behind what is there of the segment's first below bytes; where there is nothing to follow,
 * nothing is written. False: now there are no files. entries: at least one. */
bool index_file_append(struct os *os, const char *path, const struct index_file_entries *entries,
                       uint32_t below);
void index_file_remove(struct os *os, const char *path);
/* Returns the last entry whose offset_delta is at most delta, unverified and without its timestamp.
 * Its position is 0 if none is found. */
struct index_entry index_file_find(struct os *os, const char *path, int64_t delta);
/* What is there of the segment's first size bytes; out is empty before. ERR_CORRUPT: nothing that
 * could be believed. Unless *out_is_verified, which may be NULL, its times may be too early. */
enum err index_file_load(struct os *os, const char *path, uint32_t size, struct index *out,
                         bool *out_is_verified);
