// Checkpoints of large streams: what a start would find in the log, in a file of its own.
// SPDX-License-Identifier: Apache-2.0
//
// A checkpoint says what the stream was when the next message had a certain sequence. It is written
// on a helper thread, now and then and at a stop, and has what changed since the one before. A
// start reads its directory and the log from that sequence on; the last message before shows that
// log and checkpoint belong together. What is removed from before that sequence is told to the next
// start (removals.h) earlier than to the log. Without a checkpoint the log is read from its start.
#pragma once

#include "jetstream/state.h"
#include "jetstream/walk.h"

struct jetstream_checkpoint;

#define JETSTREAM_CHECKPOINT_FIRST 5000 /* messages: fewer are read from the log as fast */

/* An earlier version leaves this topic at a stop. What it has changed no checkpoint knows. */
#define JETSTREAM_CHECKPOINT_EARLIER "__jetstream_images"

/* Removes files of streams that are gone, and all that an earlier version has not kept. Before the
 * reactor runs. */
void jetstream_checkpoint_open(struct jetstream *js);
/* Gives the stream, whose log has start and end as in stream->keeping, its index, and reads the
 * rest of the log; or all of it. False: there is no checkpoint. */
NODISCARD bool jetstream_checkpoint_load(struct jetstream_stream *stream);
/* For load.c: a message that the checkpoint has, too. */
NODISCARD enum err jetstream_checkpoint_prove(struct jetstream_stream *stream,
                                              const struct jetstream_walk *walk,
                                              const struct record *record);
/* The log is read. False: it is not that of the checkpoint, and is being read from its start. */
bool jetstream_checkpoint_is_true(struct jetstream_stream *stream);
/* More of the stream is durable: a checkpoint may be due. */
void jetstream_checkpoint_look(struct jetstream_stream *stream);
static inline void jetstream_checkpoint_news(struct jetstream_stream *stream)
{
    if (stream->next_seq >= stream->checkpoint_at)
        jetstream_checkpoint_look(stream);
}
/* A message that has a time to live, or is special; the heap and the map have it. */
void jetstream_checkpoint_note(struct jetstream_stream *stream, uint64_t seq, int64_t until_ms,
                               unsigned special);
/* Writes what has changed in all streams; the clients are gone. done may be called inside. */
void jetstream_checkpoint_save(struct jetstream *js, void (*done)(struct jetstream *js));
/* Whether a helper thread has the file: no other stream may open it then. */
bool jetstream_checkpoint_writes(const struct jetstream_stream *stream);
/* The stream is closed. */
void jetstream_checkpoint_close(struct jetstream_stream *stream);
