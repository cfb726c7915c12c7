// The lifecycle of a stream: creation from its topic, loading from its log, and closing.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/config/publish_headers.h"
#include "jetstream/stream/record_iter.h"
#include "jetstream/stream/state.h"

/* Creates the stream for a topic that has the nats.stream setting. */
void jetstream_stream_start(struct jetstream *js, const struct broker_topic *topic);
/* Returns a stream that is neither listed nor loading, and then owns replica, which may be NULL.
 * Returns NULL if take_config is NULL or memory runs out. */
struct jetstream_stream *jetstream_stream_new(struct jetstream_account *account,
                                              const struct broker_topic *topic,
                                              struct jetstream_stream_config *take_config,
                                              struct jetstream_replica *replica);
/* Adds the stream to its account, with this version of its topic, and creates its sources. Returns
 * false if another stream has the name. */
NODISCARD bool jetstream_stream_list(struct jetstream_stream *stream,
                                     const struct broker_topic *topic);
/* Subscribes to the stream's subjects. */
NODISCARD enum err jetstream_stream_subscribe(struct jetstream_stream *stream);
/* Called when the stream's topic has changed. */
void jetstream_stream_changed(struct jetstream_stream *stream, const struct broker_topic *topic);
void jetstream_stream_reconfigure(struct jetstream_stream *stream, const struct broker_topic *topic,
                                  struct jetstream_stream_config *take_config);
/* Called when the topic is deleted or the server stops. */
void jetstream_stream_close(struct jetstream_stream *stream);
struct jetstream_stream *jetstream_stream_ref(struct jetstream_stream *stream);
void jetstream_stream_unref(struct jetstream_stream *stream);

/* Returns NULL if the account has no stream with this name. */
struct jetstream_stream *jetstream_stream_find(const struct jetstream_account *account,
                                               struct slice name);
/* Returns the next stream in name order. */
struct jetstream_stream *jetstream_stream_after(const struct jetstream_account *account,
                                                struct slice name);
/* Reads the log, or a checkpoint and the rest of the log, then opens the stream. The hook must
 * already be installed on the partition. */
void jetstream_stream_load(struct jetstream_stream *stream);
/* Installs the hook of a stream that is loading, and then calls jetstream_stream_load(). */
void jetstream_stream_install_hook(struct jetstream_stream *stream);
/* Gives the stream an index from its checkpoint, or an empty one, and continues with
 * jetstream_stream_read_from(). stream->hook_set must hold the log's start and end. */
void jetstream_stream_load_index(struct jetstream_stream *stream);
/* Like jetstream_stream_load_index(), but ignores any checkpoint. */
void jetstream_stream_read(struct jetstream_stream *stream);
/* Indexes the rest of the log. A cluster stream begins to follow its cuts instead. */
void jetstream_stream_read_from(struct jetstream_stream *stream, int64_t offset);
/* Returns the partition with the messages, or NULL for a replica between two terms. */
struct broker_partition *jetstream_stream_partition(const struct jetstream_stream *stream);
/* Returns the reason for a publisher. A local stream has ERR_MOVED only while it joins a cluster.
 */
static inline const char *jetstream_stream_error_text(const struct jetstream_stream *stream,
                                                      enum err err)
{
    return err == ERR_MOVED && !stream->replica ? "the stream is moving into the cluster"
                                                : err_text(err);
}
/* Whether the stream is open, or is a follower with an index. */
bool jetstream_stream_is_running(const struct jetstream_stream *stream);
/* Whether the stream's contents are up to date. Until then, requests and consumers wait. */
bool jetstream_stream_is_available(const struct jetstream_stream *stream);
/* Resumes the waiting requests and consumers. Called by retention_scan.c and prune.c. */
void jetstream_stream_resume(struct jetstream_stream *stream);
/* Starts loading the stream, unless that has already started. */
void jetstream_stream_ensure_loading(struct jetstream_stream *stream);
/* Loads the streams that no client has used yet, one at a time. */
void jetstream_stream_load_next(struct jetstream *js);
/* Whether the stream is usable. If not, the request has been queued or rejected. */
bool jetstream_stream_enter(struct jetstream_stream *stream, struct jetstream_request *request);
/* Requeues the request; its handler runs again from the start. */
void jetstream_stream_request_retry(struct jetstream_request *request);

/* load.c calls the first function for each record of the log, and the second when loading ends. */
NODISCARD enum err jetstream_stream_add_record(struct jetstream_stream *stream,
                                               const struct jetstream_record_iter *iter,
                                               const struct record *record);
void jetstream_stream_opened(struct jetstream_stream *stream, enum err err);

/* Whether the stream stores messages on the subject. With interest retention, a consumer must match
 * it. */
bool jetstream_stream_keeps(const struct jetstream_stream *stream, struct slice subject);
/* Whether the stream's subject transform applies. It does not to a subject with wildcards, whose
 * rollup could then remove messages that came from other subjects. */
bool jetstream_stream_transforms(const struct jetstream_stream *stream, struct slice subject);
/* Returns the size that a message counts towards the stream's max_bytes. */
uint32_t jetstream_stream_size(const struct jetstream_stream *stream, size_t subject_size,
                               size_t header_size, size_t payload_size);

/* A message that has been appended to the log. */
struct jetstream_stored_message {
    uint64_t seq;
    int64_t time_ms;
    struct slice subject;
    struct slice header;
    struct slice payload;
    const struct jetstream_publish_headers *headers;
};
/* Indexes the message, and removes the messages that now exceed the stream's limits. After
 * ERR_NO_MEMORY, the message was not added. */
NODISCARD enum err jetstream_stream_add(struct jetstream_stream *stream,
                                        const struct jetstream_stored_message *msg);
