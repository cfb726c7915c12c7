// Durable records of consumers: configuration and state, the newest of each in an internal topic.
// SPDX-License-Identifier: Apache-2.0
//
// Key: version u8 (1), topic id of the stream (16), name of the consumer. Value (none: it was
// deleted): version u8 (1), u32 (0), created i64 (ns), size u32 and JSON of the configuration,
// state (consumer.h).
#pragma once

#include "jetstream/outlet.h"

#define JETSTREAM_MEMO_TOPIC "__jetstream"

void jetstream_memo_init(struct jetstream_outlet *outlet);
void jetstream_memo_deinit(struct jetstream_outlet *outlet);
/* Whether a consumer with this configuration has a record, and so survives a restart. */
bool jetstream_memo_stores(const struct jetstream_stream *stream,
                           const struct jetstream_consumer_config *config);
/* Writes the record; done is called when it is durable, or when the consumer's deletion is. For a
 * consumer without a record, done is called inside the call. */
typedef void (*jetstream_memo_done_fn)(void *arg, enum err err);
void jetstream_memo_write(struct jetstream_outlet *outlet, jetstream_memo_done_fn done, void *arg);
/* Writes the record in a moment if the state has changed. */
void jetstream_memo_soon(struct jetstream_outlet *outlet);
/* Answers a double acknowledgement when the state is durable. */
void jetstream_memo_acked(struct jetstream_outlet *outlet, struct slice reply);
/* The consumer is deleted. */
void jetstream_memo_erase(struct jetstream_outlet *outlet);

void jetstream_memo_open(struct jetstream *js);
/* Reads all records; jetstream_memo_loaded() follows. */
void jetstream_memo_load(struct jetstream *js);
/* In jetstream.c. */
void jetstream_memo_loaded(struct jetstream *js, enum err err);
/* The consumer is made again when its stream opens next. False: out of memory. */
NODISCARD bool jetstream_memo_keep(const struct jetstream_outlet *outlet);
/* Makes the consumers of a stream that has opened. */
void jetstream_memo_restore(struct jetstream_stream *stream);
/* A record that is not of an outlet: of a consumer that a stream shall have when it opens, or
 * another mark on the stream. */
struct jetstream_memo_record {
    struct slice name;
    struct slice config; /* JSON; null: erases the record */
    struct slice state;  /* as jetstream_consumer_encode() */
    bool is_for_opening;
    bool is_transient; /* for the opening only: the next start does not find it */
};
void jetstream_memo_put(struct jetstream_stream *stream, const struct jetstream_memo_record *record,
                        jetstream_memo_done_fn done, void *arg);
/* Whether the last run has left such a record. */
bool jetstream_memo_has(const struct jetstream_stream *stream, struct slice name);
/* Its state, until the stream is open (a confirmation: always); null: none. */
struct slice jetstream_memo_state(const struct jetstream_stream *stream, struct slice name);
/* Writes what has changed; then done. */
void jetstream_memo_drain(struct jetstream *js, void (*done)(struct jetstream *js));
/* A drain waits until every hold has its release: calls of the broker hold. */
void jetstream_memo_hold(struct jetstream *js);
void jetstream_memo_release(struct jetstream *js);
/* After the reactor has stopped. */
void jetstream_memo_close(struct jetstream *js);
