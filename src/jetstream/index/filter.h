// A reader's subject filters over a stream's index: next match, last match and count.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/index/index.h"

struct jetstream_filter;

/* A range of consecutive live messages, cached by a reader that has no filters. */
struct jetstream_filter_range {
    uint64_t next;     /* sequence */
    uint64_t end;      /* all messages in [next, end) exist */
    uint64_t pending;  /* messages from next to the end of the stream */
    uint64_t messages; /* the stream's message count when pending was computed */
    uint64_t removals; /* the index's removal count at that time */
};

/* Creates a filter from literal or wildcard subjects, which are copied. With no subjects, every
 * message matches; a message that matches several counts once. The entries of lost.h always match.
 * Returns NULL if out of memory. */
struct jetstream_filter *jetstream_filter_new(struct jetstream_index *index,
                                              const struct slice *filters, size_t count);
/* The same for a removal, which must not take a damaged message for one of its subjects. */
struct jetstream_filter *jetstream_filter_new_exact(struct jetstream_index *index,
                                                    const struct slice *filters, size_t count);
void jetstream_filter_free(struct jetstream_filter *filter);
bool jetstream_filter_matches(struct jetstream_filter *filter, uint64_t seq);
/* Return the first match at or after `seq`, or the last at or before it; 0 if there is none. */
uint64_t jetstream_filter_next(struct jetstream_filter *filter, uint64_t seq);
uint64_t jetstream_filter_last(struct jetstream_filter *filter, uint64_t seq);
/* Returns the last message at or before `seq` of a subject that the index has just reported, or 0.
 * If the subject has later messages, the cost grows with the number of its earlier blocks. */
uint64_t jetstream_filter_subject_up_to(const struct jetstream_index *index,
                                        const struct jetstream_subject *subject, uint64_t seq);
/* Replaces *seq with the result of jetstream_filter_next(). Returns false if that needs a long
 * scan; *seq is then the sequence from which another call continues. */
bool jetstream_filter_next_some(struct jetstream_filter *filter, uint64_t *seq);
/* Returns the next subject after `after` that matches the pattern, or null at the end. A long
 * search returns the subject that it has reached instead. Either may have no messages. Null
 * arguments are as for jetstream_index_subject_after(). */
struct slice jetstream_filter_candidate_after(const struct jetstream_index *index,
                                              struct slice pattern, struct slice after);
/* Returns the number of matching messages from `seq` on. For repeated calls with the same or a
 * higher `seq`, the cost depends on the changes since, not on the length of the stream. */
uint64_t jetstream_filter_count(struct jetstream_filter *filter, uint64_t seq);
/* Counts part of a long stream from `seq` on, resuming at the next call. Returns true once
 * jetstream_filter_count() is cheap. */
bool jetstream_filter_count_some(struct jetstream_filter *filter, uint64_t seq);
/* Returns the number of entries that scans of whole blocks have examined so far. */
uint64_t jetstream_filter_scanned(const struct jetstream_filter *filter);
/* Returns true if the reader has no filters and message `seq` exists; *run, which the caller keeps,
 * then starts at it. Almost free while a reader advances one message at a time. */
bool jetstream_filter_run(struct jetstream_filter *filter, uint64_t seq,
                          struct jetstream_filter_range *run);
/* Advances the run past a message that the reader has consumed. The run ends if that message was
 * not its next one. */
static inline void jetstream_filter_run_advance(struct jetstream_filter_range *run, uint64_t seq)
{
    run->end = run->next == seq ? run->end : 0;
    run->pending--;
    run->next = seq + 1;
}
