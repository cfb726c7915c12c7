// What index.c and filter.c know of an index.
// SPDX-License-Identifier: Apache-2.0
//
// Messages lie in blocks, in order; the last block is open, the others are packed. The messages of
// a subject are found by its chain: the first block that has it, and in each block the next one. So
// a removal costs what lies in its block, whatever lies between two messages of a subject.
//
// While there are filters, the last removals are kept in a log: a filter that knows a count changes
// it by what was removed and added since. A subject whose last message was removed stays until the
// log forgets this message, because filters ask for its name.
#pragma once

#include "base/text.h"
#include "jetstream/block.h"
#include "jetstream/index.h"
#include "jetstream/subjects.h"

struct jetstream_index_block {
    uint64_t first_seq;            /* no message of the block is before it */
    struct jetstream_block *block; /* to read; jetstream_index_own() to write */
    uint32_t edition;
    struct jetstream_copy copy;
};

struct jetstream_removal {
    uint64_t seq;
    uint32_t subject;
};

struct jetstream_index {
    struct budget *budget;
    struct jetstream_subjects subjects;
    struct jetstream_index_block *blocks; /* from block_start on; all but the last have messages */
    size_t block_start;
    size_t block_end;
    size_t block_capacity;
    uint32_t block_messages;
    uint64_t messages;
    uint64_t bytes;
    uint64_t added; /* bytes of the messages since the last cut (index_image.h) */
    uint64_t next_seq;
    int64_t last_ms;
    uint64_t subject_count;
    uint64_t versions;      /* of blocks */
    bool is_timely;         /* no message is older than one before it */
    uint32_t known_subject; /* one with more than one message, the first of which is known */
    uint64_t known_first;
    size_t filter_count;
    struct jetstream_removal *log; /* removal n is at n % capacity, a power of two; 0: no filters */
    size_t log_capacity;
    uint64_t log_start;
    uint64_t log_end;
    struct text steps; /* has_steps: what has changed since the last cut (index_steps.h) */
    struct budget_overhead steps_overhead;
    bool has_steps;
};

/* Frees the index, but not the memory that is its file's. */
void jetstream_index_release(struct jetstream_index *index);
/* The place in blocks of the last block that begins at or before seq; block_start: also none. */
size_t jetstream_index_place(const struct jetstream_index *index, uint64_t seq);
/* The place of the block with this number; SIZE_MAX: it is no more. */
size_t jetstream_index_numbered(const struct jetstream_index *index, uint32_t number);
/* The block there, to write to. What was read of it before may be old. */
struct jetstream_block *jetstream_index_own(struct jetstream_index *index, size_t place);
/* The entry of a subject; block->entries: none. */
size_t jetstream_index_entry(const struct jetstream_index *index,
                             const struct jetstream_block *block, uint32_t subject);
/* The sequence of the first message of a subject that has one. */
uint64_t jetstream_index_first(const struct jetstream_index *index, uint32_t subject);
/* Filters come and go. False: out of memory. */
NODISCARD bool jetstream_index_join(struct jetstream_index *index);
void jetstream_index_leave(struct jetstream_index *index);
/* A message was removed; its subject's chain is up to date. */
void jetstream_index_note(struct jetstream_index *index, uint64_t seq, uint32_t subject);
/* Empties the log: every filter has to count anew. */
void jetstream_index_forget(struct jetstream_index *index);
