// The in-memory index of a stream's live messages, by sequence and by subject.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/budget.h"
#include "lib/base/err.h"
#include "lib/base/slice.h"

struct jetstream_index;

#define JETSTREAM_INDEX_SUBJECT_SIZE_MAX UINT16_MAX /* as in nats-server's file store */

struct jetstream_index_options {
    struct budget *budget;   /* charged for all memory; may be NULL */
    uint64_t first_seq;      /* sequence of the first message to be added */
    uint32_t block_messages; /* 0: the default; tests use small values */
};
/* Returns NULL if out of memory. */
struct jetstream_index *jetstream_index_new(const struct jetstream_index_options *options);
/* All filters must be freed first. Accepts NULL. */
void jetstream_index_free(struct jetstream_index *index);

struct jetstream_message {
    uint64_t seq;
    int64_t time_ms;
    uint32_t size;        /* jetstream_index_size() */
    struct slice subject; /* on output, valid until the index changes */
};
/* Returns the size that counts toward max_bytes, as in nats-server's file store. header_size is 0
 * for a message without headers. */
uint32_t jetstream_index_size(size_t subject_size, size_t header_size, size_t payload_size);
/* The same for a stream with memory storage. */
uint32_t jetstream_index_size_memory(size_t subject_size, size_t header_size, size_t payload_size);

/* Adds the newest message; skipped sequences count as removed. Fails without a change with
 * ERR_TOO_LARGE or ERR_NO_MEMORY, the latter also beyond UINT32_MAX messages. */
enum err jetstream_index_add(struct jetstream_index *index,
                             const struct jetstream_message *message);
/* Like jetstream_index_add(), for a message that is already stored: charges the budget even beyond
 * its limit. */
enum err jetstream_index_add_always(struct jetstream_index *index,
                                    const struct jetstream_message *message);
/* Skips sequences, so that the next message has at least `seq`. */
void jetstream_index_skip_to(struct jetstream_index *index, uint64_t seq);
/* Advances the time of the last message if the index is empty. The deltas do not record this. */
void jetstream_index_skip_time(struct jetstream_index *index, int64_t time_ms);
/* Returns false if the message was removed or never existed. */
bool jetstream_index_get(const struct jetstream_index *index, uint64_t seq,
                         struct jetstream_message *out);
/* Return the first message at or after `seq`, or the last at or before it; 0 if there is none. */
uint64_t jetstream_index_next(const struct jetstream_index *index, uint64_t seq);
uint64_t jetstream_index_last(const struct jetstream_index *index, uint64_t seq);
/* Returns false if the message does not exist. Never fails for lack of memory. */
bool jetstream_index_remove(struct jetstream_index *index, uint64_t seq);
/* Returns the sequence after the first `blocks` blocks, for trimming in increments. */
uint64_t jetstream_index_part(const struct jetstream_index *index, size_t blocks);
/* Removes all messages below `seq`, which becomes the first sequence, and returns their number. */
uint64_t jetstream_index_trim(struct jetstream_index *index, uint64_t seq);

/* An empty stream has first_seq == last_seq + 1. */
struct jetstream_index_state {
    uint64_t messages;
    uint64_t bytes;
    uint64_t first_seq;
    uint64_t last_seq;
    int64_t first_ms; /* 0 if the stream is empty */
    int64_t last_ms;  /* time of the last message added, even if removed; 0: none */
    uint64_t subject_count;
    uint64_t deleted; /* removed sequences between first_seq and last_seq */
};
void jetstream_index_state(const struct jetstream_index *index, struct jetstream_index_state *out);
/* Returns the first removed sequence from `from` to last_seq, or 0 if there is none. */
uint64_t jetstream_index_deleted(const struct jetstream_index *index, uint64_t from);
/* Visits the ranges of removed sequences from first_seq to last_seq, in order; next is exclusive.
 */
void jetstream_index_each_gap(const struct jetstream_index *index,
                              void (*visit)(void *arg, uint64_t first, uint64_t next), void *arg);
/* Returns the first message at or after a time, or 0 if there is none. */
uint64_t jetstream_index_at_time(const struct jetstream_index *index, int64_t time_ms);

struct jetstream_subject {
    struct slice name; /* valid until the index changes */
    uint64_t count;    /* messages */
    uint64_t first_seq;
    uint64_t last_seq;
};
/* Returns false if no message has the subject. */
bool jetstream_index_subject(const struct jetstream_index *index, struct slice name,
                             struct jetstream_subject *out);
/* Finds the next subject in byte order after `after` (null: from the start) that matches `filter`
 * (null: all). Returns false if there is none. Visits only branches that can match. */
bool jetstream_index_subject_after(const struct jetstream_index *index, struct slice filter,
                                   struct slice after, struct jetstream_subject *out);
