// Reads parts of batches, for a caller that has its own checksums of them.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/log/store_log.h"

struct store_part {
    int64_t offset;    /* of a record in the batch */
    uint32_t distance; /* from the part's first byte to the batch's end; at least its size */
    uint32_t size;
    uint8_t *data; /* out; the caller's memory */
    /* the store's */
    struct segment_file *file;
    uint32_t position;
    int64_t thinned_base; /* of the segment, if its index is thinned; otherwise -1 */
};

struct store_parts {
    struct store_part *items;
    size_t count;
    void (*done)(struct store_parts *parts);
    /* the store's */
    struct core_work work;
    struct store_log *log;
};

/* The bytes are not verified. A part that cannot be read cheaply is filled with zeros, and
 * store_log_read() then opens its segment or reports the cause. The log must stay on this core
 * until done is called. */
void store_parts_read(struct store_log *log, struct store_parts *parts);
