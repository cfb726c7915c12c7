// Checkpoints of large streams: a file with the state that startup would rebuild from the log.
// SPDX-License-Identifier: Apache-2.0
//
// A checkpoint is the state of a stream just before a given sequence. A worker thread writes it
// incrementally, from time to time and at shutdown. Startup reads the checkpoint's directory, and
// then the log from that sequence on; the last earlier message verifies that log and checkpoint
// match. The removal of an earlier message is recorded for the next start (removals.h) before it is
// applied to the log. Without a checkpoint, the whole log is read.
#pragma once

#include "jetstream/stream/record_iter.h"
#include "jetstream/stream/stream.h"
#include "lib/base/point.h"
#include "lib/base/shrinkable.h"

struct jetstream_checkpoint;

/* a checkpoint needs this many new messages; fewer are read as fast from the log */
#define JETSTREAM_CHECKPOINT_FIRST SHRINKABLE("jetstream/checkpoint: fewest messages", 5000U, 2)

/* An earlier release writes this topic at shutdown. If it exists, the checkpoints are out of
 * date. */
#define JETSTREAM_CHECKPOINT_LEGACY_TOPIC "__jetstream_images"

/* Deletes the checkpoints of deleted streams, or all of them if an earlier release has run since.
 * Call it before the reactor runs. */
void jetstream_checkpoint_open(struct jetstream *js);
/* Loads the stream's index from its checkpoint. done gets the offset from which the log must be
 * read, or -1 if the checkpoint is unusable or is_ignored; the stream then has no index. It is not
 * called if the stream is closed first. stream->hook_set must hold the log's start and end. Returns
 * false if there is no checkpoint. */
typedef void (*jetstream_checkpoint_loaded_fn)(struct jetstream_stream *stream, int64_t from);
NODISCARD bool jetstream_checkpoint_load(struct jetstream_stream *stream, bool is_ignored,
                                         jetstream_checkpoint_loaded_fn done);
/* Called by load.c for a message that the checkpoint covers, to verify the checkpoint. */
enum err jetstream_checkpoint_verify_record(struct jetstream_stream *stream,
                                            const struct jetstream_record_iter *iter,
                                            const struct record *record);
/* Call after the log is read. Returns false if the log does not match the checkpoint; the stream
 * then has no index. */
bool jetstream_checkpoint_matches_log(struct jetstream_stream *stream);
/* Repeats the removal of a discarded file, if that has failed. Returns false while a later start
 * could still find the file. */
NODISCARD bool jetstream_checkpoint_finish_discard(struct jetstream_stream *stream);
/* Whether the changes of the index hold so much memory that a checkpoint is due even without new
 * messages, which a full server refuses. */
bool jetstream_checkpoint_frees_memory(const struct jetstream_stream *stream);
/* Whether publishes should wait, because the memory is full and a checkpoint will soon free some.
 * If so, the inbox is resumed later. */
bool jetstream_checkpoint_delays_publishes(struct jetstream_stream *stream);
/* The same for the next step of a purge, whose request must then join stream->waiting. */
bool jetstream_checkpoint_delays_purge(struct jetstream_stream *stream);
/* Starts a checkpoint if one is due. Called when the stream's durable sequence advances. */
void jetstream_checkpoint_start_if_due(struct jetstream_stream *stream);
static inline void jetstream_checkpoint_poll(struct jetstream_stream *stream)
{
    if (stream->next_seq >= stream->checkpoint_at || jetstream_checkpoint_frees_memory(stream) ||
        FAULT_POINT("jetstream: a checkpoint is written early"))
        jetstream_checkpoint_start_if_due(stream);
}
/* Writes the final checkpoints of all streams, after the clients have disconnected. done may be
 * called from within this call. */
void jetstream_checkpoint_save(struct jetstream *js, void (*done)(struct jetstream *js));
/* Whether a worker thread is using the file. No other stream may open it meanwhile. */
bool jetstream_checkpoint_is_writing(const struct jetstream_stream *stream);
/* These two are for a stream that moves to another core. No checkpoint may be in progress. */
void jetstream_checkpoint_timers(struct jetstream_stream *stream, jetstream_timer_fn each,
                                 void *arg);
void jetstream_checkpoint_moved(struct jetstream_stream *stream);
/* Called when the stream is closed. */
void jetstream_checkpoint_close(struct jetstream_stream *stream);
