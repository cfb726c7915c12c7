// Collects the changes of a cluster stream at its leader, and commits them as cuts.
// SPDX-License-Identifier: Apache-2.0
//
// A cut is captured in one turn, as of the last message in the index, and is appended once all
// messages up to that one are committed. Holes, the log start and checkpoints follow only when the
// cut itself is committed.
#pragma once

#include "jetstream/replica/replica_state.h"

/* --- Changes. Each schedules the next cut, and has no effect on a follower. --- */

void jetstream_cut_writer_removed(struct jetstream_stream *stream);
/* A client has requested the removals so far. Publishes that depend on them wait for their cut. */
void jetstream_cut_writer_requested(struct jetstream_stream *stream);
void jetstream_cut_writer_appended(struct jetstream_stream *stream, size_t size);
void jetstream_cut_writer_consumer(struct jetstream_dispatcher *dispatcher);
/* A consumer with a lazy record is new or has changed. No response waits for its cut. */
void jetstream_cut_writer_lazy(struct jetstream_dispatcher *dispatcher);
/* A record of the state store without a dispatcher; a null value erases it. */
void jetstream_cut_writer_state(struct jetstream_stream *stream, struct slice name,
                                struct slice value);
/* The configuration has changed. All publishes wait for its cut. */
void jetstream_cut_writer_configured(struct jetstream_stream *stream);

/* Return the number of the cut that will hold all changes so far, and schedule it or hurry it.
 * The first returns 0 on a follower, whose state is always committed. */
uint64_t jetstream_cut_writer_cover(struct jetstream_stream *stream);
uint64_t jetstream_cut_writer_hurry(struct jetstream_stream *stream);

/* Whether the leader may append messages now. */
static inline bool jetstream_cut_writer_admits(const struct jetstream_stream *stream)
{
    const struct jetstream_replica *replica = stream->replica;
    return replica->writer.config_cut <= replica->number && !replica->writer.is_handing_over;
}
/* Whether it may append a message whose acceptance depends on the stream's contents. If not, new
 * requests wait too, so that further removals do not delay the message forever. */
bool jetstream_cut_writer_admits_conditional(struct jetstream_stream *stream);

/* Holds back publishes and deliveries, and adds the consumers that are not stored to the next cut.
 */
void jetstream_cut_writer_hand_over(struct jetstream_stream *stream);
/* Ends the hand-over after a while, unless the stream is closed first. */
void jetstream_cut_writer_hand_over_end(struct jetstream_stream *stream);

/* Appends a full cut from a joining node, as the first of a stream that waits for a restore.
 * Its messages must be committed. The stream restarts afterwards. Returns false if out of memory.
 */
NODISCARD bool jetstream_cut_writer_import(struct jetstream_stream *stream, struct slice cut);

/* Call when messages are committed, and when the stream is no longer stalled. */
void jetstream_cut_writer_poll(struct jetstream_stream *stream);
void jetstream_cut_writer_init(struct jetstream_stream *stream);
void jetstream_cut_writer_stop(struct jetstream_stream *stream);
