// Much that goes from a stream at once: some of it in each turn.
// SPDX-License-Identifier: Apache-2.0
//
// While a stream removes what a message or its new limits no longer allow, its publishes, requests
// and consumers wait: nobody sees what should be gone. Other streams go on.
#pragma once

#include "jetstream/state.h"

/* Messages that go by their subjects, which get their turns in order. Begins with zeros. */
struct jetstream_prune {
    uint64_t before; /* those below this sequence go, */
    uint64_t keep;   /* but not the last so many of a subject */
    uint64_t count;  /* that are gone */
    bool has_name;
    size_t size;
    uint8_t name[JETSTREAM_INDEX_SUBJECT_SIZE_MAX]; /* of the subject that has its turn */
};

/* Removes some of the messages whose subjects match. False: there are more. */
NODISCARD bool jetstream_prune_some(struct jetstream_stream *stream, struct slice filter,
                                    struct jetstream_prune *prune);
/* Removes some of the messages below seq, and adds their number to *count. False: there are more.
 */
NODISCARD bool jetstream_prune_below(struct jetstream_stream *stream, uint64_t seq,
                                     uint64_t *count);
/* The same for messages that are too old: consumers send advisories for unacknowledged ones. */
NODISCARD bool jetstream_prune_aged(struct jetstream_stream *stream, uint64_t seq);

/* Removes what lies below seq on subjects that match (null: all): a message asks for it. */
void jetstream_prune_roll_up(struct jetstream_stream *stream, struct slice filter, uint64_t seq);
/* Removes what the stream's limits do not allow. */
void jetstream_prune_limits(struct jetstream_stream *stream);
static inline bool jetstream_prune_is_busy(const struct jetstream_stream *stream)
{
    return !list_empty(&stream->prunes);
}
/* Does the rest at once: nobody waits any more. */
void jetstream_prune_finish(struct jetstream_stream *stream);
void jetstream_prune_init(struct jetstream_stream *stream);
/* Forgets the rest: the stream is closed, or its log is read again. */
void jetstream_prune_stop(struct jetstream_stream *stream);
