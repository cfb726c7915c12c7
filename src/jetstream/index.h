// Which messages of a stream still count, by sequence and by subject; kept in memory.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/budget.h"
#include "base/err.h"
#include "base/slice.h"

struct jetstream_index;

#define JETSTREAM_INDEX_SUBJECT_SIZE_MAX UINT16_MAX /* as in nats-server's file store */

struct jetstream_index_options {
    struct budget *budget;   /* charged for all memory; NULL: none */
    uint64_t first_seq;      /* of the first message to come */
    uint32_t block_messages; /* 0: the default; a few for tests */
};
/* NULL: out of memory. */
struct jetstream_index *jetstream_index_new(const struct jetstream_index_options *options);
/* Filters must be freed before. NULL is allowed. */
void jetstream_index_free(struct jetstream_index *index);

struct jetstream_message {
    uint64_t seq;
    int64_t time_ms;
    uint32_t size;        /* jetstream_index_size() */
    struct slice subject; /* out: valid until the index changes */
};
/* A message's share of max_bytes, as nats-server's file store counts it. header_size 0: no headers.
 */
uint32_t jetstream_index_size(size_t subject_size, size_t header_size, size_t payload_size);
/* The same for a stream in memory. */
uint32_t jetstream_index_size_memory(size_t subject_size, size_t header_size, size_t payload_size);

/* Adds the newest message; sequences between the last one and this one count as removed.
 * ERR_NO_MEMORY, also beyond UINT32_MAX messages, ERR_TOO_LARGE: unchanged. */
NODISCARD enum err jetstream_index_add(struct jetstream_index *index,
                                       const struct jetstream_message *message);
/* The same, but the budget is charged even beyond its limit: for a message that is stored already.
 */
NODISCARD enum err jetstream_index_add_always(struct jetstream_index *index,
                                              const struct jetstream_message *message);
/* The same for the next sequence, with the subject and the time of the message before. False:
 * unchanged, and jetstream_index_add() has to do it. */
NODISCARD bool jetstream_index_add_again(struct jetstream_index *index, uint64_t seq,
                                         uint32_t size);
/* Passes over sequences: the next message has at least this one. */
void jetstream_index_skip_to(struct jetstream_index *index, uint64_t seq);
/* False: removed, or never there. */
bool jetstream_index_get(const struct jetstream_index *index, uint64_t seq,
                         struct jetstream_message *out);
/* The first message at or after seq / the last one at or before seq; 0: none. */
uint64_t jetstream_index_next(const struct jetstream_index *index, uint64_t seq);
uint64_t jetstream_index_last(const struct jetstream_index *index, uint64_t seq);
/* False: it was not there. Needs no memory. */
bool jetstream_index_remove(struct jetstream_index *index, uint64_t seq);
/* A sequence with some blocks of messages before it, so that they can be removed in parts. */
uint64_t jetstream_index_part(const struct jetstream_index *index, size_t blocks);
/* Removes all messages below seq, which becomes the first sequence; returns their number. */
uint64_t jetstream_index_trim(struct jetstream_index *index, uint64_t seq);

/* An empty stream has first_seq == last_seq + 1. */
struct jetstream_index_state {
    uint64_t messages;
    uint64_t bytes;
    uint64_t first_seq;
    uint64_t last_seq;
    int64_t first_ms; /* 0: no message */
    int64_t last_ms;  /* of the last message that was added, also when it was removed; 0: none */
    uint64_t subject_count;
    uint64_t deleted; /* removed sequences between first_seq and last_seq */
};
void jetstream_index_state(const struct jetstream_index *index, struct jetstream_index_state *out);
/* The first removed sequence at or after from and up to last_seq; 0: none. */
uint64_t jetstream_index_deleted(const struct jetstream_index *index, uint64_t from);
/* The first message at or after a time; 0: none. */
uint64_t jetstream_index_at_time(const struct jetstream_index *index, int64_t time_ms);

struct jetstream_subject {
    struct slice name; /* valid until the index changes */
    uint64_t count;    /* messages */
    uint64_t first_seq;
    uint64_t last_seq;
};
/* False: no message has the subject. */
bool jetstream_index_subject(const struct jetstream_index *index, struct slice name,
                             struct jetstream_subject *out);
/* The next subject, in order of bytes, that matches the filter (null: all) and lies behind `after`
 * (null: the first). False: none. Visits only the branches that can match. */
bool jetstream_index_subject_after(const struct jetstream_index *index, struct slice filter,
                                   struct slice after, struct jetstream_subject *out);
