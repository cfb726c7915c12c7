// The encoding of a log's journal entries and checkpoints.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/log/store_log.h"

#define LOG_HEAD_SIZE 64

/* The header that starts the body of each journal entry. */
struct log_head {
    int64_t base_offset;
    int64_t next_offset;
    int64_t segment_base;
    int64_t first_ms;
    int64_t start;
    uint32_t position;
    uint32_t carry_size; /* EXTENT: bytes from position to the next block */
    uint32_t trail_size;
    uint32_t batch_count;
    uint32_t size; /* of the batches */
};

struct text;

void log_head_put(uint8_t out[LOG_HEAD_SIZE], const struct log_head *head);
/* Returns false if the body is damaged. */
NODISCARD bool log_head_get(struct slice body, struct log_head *out);
enum err log_checkpoint_encode(struct store_log *log, struct text *out);
/* Reads the numeric fields; the rest of value stays encoded until log_decode(). May fail with
 * ERR_CORRUPT. */
enum err log_checkpoint_read(struct store_log *log, struct slice value);
/* Returns the range of offsets stored in segments. Returns false if there are none, or if value is
 * not a checkpoint. */
bool log_checkpoint_span(struct slice value, int64_t *out_start, int64_t *out_end);
/* Returns the last leader epoch, or -1, without decoding the whole tail. */
int32_t log_checkpoint_epoch_last(struct slice tail);
bool log_checkpoint_has_holes(struct slice tail);
enum err log_checkpoint_decode_tail(struct store_log *log, struct slice tail, int64_t now_ms);
