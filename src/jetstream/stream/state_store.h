// The records of a stream's consumers, and of its other stored state.
// SPDX-License-Identifier: Apache-2.0
//
// A record has a name within its stream. Value (null for a deletion): version u8 (1), tag u32,
// created i64 (ns), size u32 and JSON of the configuration, state (consumer.h). The stream's store
// (store.h) makes the records durable.
//
// A consumer with a large state has a second record, named "*changes " and its own name, with the
// changes since the first. It applies only if both have the same tag. Other records have the tag 0.
#pragma once

#include "jetstream/stream/state.h"

/* Whether a consumer with this configuration has a record, and so survives a restart. */
bool jetstream_state_store_persists(const struct jetstream_stream *stream,
                                    const struct jetstream_consumer_config *config);

/* A record without a dispatcher: a consumer to restore when its stream opens, or other per-stream
 * state. */
struct jetstream_state_record {
    struct slice name;
    struct slice config; /* JSON; null erases the record */
    struct slice state;  /* in the format of jetstream_consumer_encode() */
    bool is_for_opening;
    bool is_transient;  /* used when the stream opens, but not stored */
    bool is_in_capture; /* for the cut that is being captured; done does not wait for it */
};

/* Stores the record. done is called when it is durable, possibly synchronously. */
static inline void jetstream_state_store_put(struct jetstream_stream *stream,
                                             const struct jetstream_state_record *record,
                                             jetstream_state_done_fn done, void *arg)
{
    stream->store->put(stream, record, done, arg);
}

/* Appends the part of a value that precedes the state. */
void jetstream_state_store_encode_head(int64_t created_ns, struct slice config, struct text *out);

/* Sets the tag of the value with which the text begins. */
void jetstream_state_store_set_tag(struct text *value, uint32_t tag);
/* Appends the name of the record with a consumer's changes. */
void jetstream_state_store_changes_name(struct slice consumer, struct text *out);
/* Returns the consumer whose changes have this name, or null for another record. */
struct slice jetstream_state_store_changes_owner(struct slice name);

struct jetstream_state_value {
    uint32_t tag;
    int64_t created_ns;
    struct slice config;
    struct slice state;
};

/* Returns false if the value is damaged. */
NODISCARD bool jetstream_state_store_decode(struct slice value, struct jetstream_state_value *out);

/* A record in memory: from the previous run or from a cut, and kept until its stream opens. */
struct jetstream_state_entry {
    struct slice name;
    struct slice value;
    int64_t written_ms; /* by the writer's clock; 0 if this run has made the record */
    uint8_t bytes[];
};

/* Returns the record in memory with this name, or NULL. */
const struct jetstream_state_entry *
jetstream_state_store_find(const struct jetstream_stream *stream, struct slice name);
/* Whether a record with this name was loaded from the previous run. */
bool jetstream_state_store_has(const struct jetstream_stream *stream, struct slice name);
/* Returns the state of the loaded record with this name, or null. Records are kept until the stream
 * opens; a damage confirmation is kept permanently. */
struct slice jetstream_state_store_get(const struct jetstream_stream *stream, struct slice name);
/* Keeps a record in memory, or drops it if value is null. written_ms is the time of its cut, or 0.
 * May fail with ERR_NO_MEMORY. */
enum err jetstream_state_store_remember(const struct jetstream_stream *stream, struct slice name,
                                        struct slice value, int64_t written_ms);
/* The same for a stream that may not exist. topic is the id of its topic. */
enum err jetstream_state_store_remember_for(struct jetstream *js, const uint8_t *topic,
                                            struct slice name, struct slice value,
                                            int64_t written_ms);
/* Iterates over the records in memory, starting with *position 0. Returns NULL at the end. */
const struct jetstream_state_entry *
jetstream_state_store_next(const struct jetstream_stream *stream, size_t *position);
/* Drops from memory the records that the stream no longer needs. */
void jetstream_state_store_drop(struct jetstream_stream *stream,
                                bool (*is_spent)(struct jetstream_stream *stream,
                                                 struct slice name));
/* Drops one record from memory, if it is there. Must not be called during an iteration. */
void jetstream_state_store_drop_one(const struct jetstream_stream *stream, struct slice name);
/* Drops all the stream's records from memory. */
void jetstream_state_store_forget(const struct jetstream_stream *stream);
/* Takes the records of a stream that leaves its core out of memory. Returns NULL if it has none. */
struct jetstream_state_records *jetstream_state_store_take(const struct jetstream_stream *stream);
/* Keeps them on the stream's new core. Returns false if they were dropped for lack of memory. */
NODISCARD bool jetstream_state_store_give(const struct jetstream_stream *stream,
                                          struct jetstream_state_records *take_records);
void jetstream_state_store_init(struct jetstream *js);
void jetstream_state_store_deinit(struct jetstream *js);
