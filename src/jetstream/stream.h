// The life of a stream: made from its topic, loaded from its log, limited, closed.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/asked.h"
#include "jetstream/state.h"
#include "jetstream/walk.h"

/* A topic with a note is there: its stream begins. */
void jetstream_stream_start(struct jetstream *js, const struct broker_topic *topic);
/* Receives what is published on the stream's subjects. */
NODISCARD enum err jetstream_stream_subscribe(struct jetstream_stream *stream);
/* The topic has another version. */
void jetstream_stream_changed(struct jetstream_stream *stream, const struct broker_topic *topic);
/* The topic is gone, or the server stops. */
void jetstream_stream_close(struct jetstream_stream *stream);
struct jetstream_stream *jetstream_stream_ref(struct jetstream_stream *stream);
void jetstream_stream_unref(struct jetstream_stream *stream);

/* NULL: none of that name. */
struct jetstream_stream *jetstream_stream_find(const struct jetstream_account *account,
                                               struct slice name);
/* The next one in order of names. */
struct jetstream_stream *jetstream_stream_after(const struct jetstream_account *account,
                                                struct slice name);
/* The stream's partition has its keeper: reads the log, or its end and a checkpoint, then opens the
 * stream. */
void jetstream_stream_load(struct jetstream_stream *stream);
/* The same with the log alone. */
void jetstream_stream_read(struct jetstream_stream *stream);
/* Whether it shows what it has: else requests and consumers wait. */
bool jetstream_stream_is_free(const struct jetstream_stream *stream);
/* For release.c and prune.c: they need not wait any more. */
void jetstream_stream_released(struct jetstream_stream *stream);
/* Begins to load the stream, unless that has begun. */
void jetstream_stream_want(struct jetstream_stream *stream);
/* Loads streams that nobody has asked for yet, one after the other. */
void jetstream_stream_load_next(struct jetstream *js);
/* Whether the stream can be used. False: the request waits for that, or was answered. */
bool jetstream_stream_enter(struct jetstream_stream *stream, struct jetstream_request *request);

/* For load.c: one record of the log; then the end of the loading. */
NODISCARD enum err jetstream_stream_take(struct jetstream_stream *stream,
                                         const struct jetstream_walk *walk,
                                         const struct record *record);
void jetstream_stream_opened(struct jetstream_stream *stream, enum err err);

/* Whether the stream stores messages of the subject: with retention interest only those that a
 * consumer wants. */
bool jetstream_stream_keeps(const struct jetstream_stream *stream, struct slice subject);
/* A message's share of the stream's max_bytes. */
uint32_t jetstream_stream_size(const struct jetstream_stream *stream, size_t subject_size,
                               size_t header_size, size_t payload_size);

/* A message that the log has now. */
struct jetstream_news {
    uint64_t seq;
    int64_t time_ms;
    struct slice subject;
    struct slice header;
    struct slice payload;
    const struct jetstream_asked *asked;
};
/* Whether jetstream_stream_add() has nothing to do for messages without headers but to add them to
 * the index, and to apply limits on the whole stream. */
bool jetstream_stream_only_counts(const struct jetstream_stream *stream);
/* Adds it to the index, and removes what the limits of the stream no longer allow. ERR_NO_MEMORY:
 * not added. */
NODISCARD enum err jetstream_stream_add(struct jetstream_stream *stream,
                                        const struct jetstream_news *news);
