// The life of a stream: its creation, the loading of its log, and its end.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/stream.h"

struct jetstream_lifecycle {
    struct jetstream_stream *stream;
    struct broker_hook hook;
    bool has_hook; /* the hook is installed on the partition */
    struct core_timer hook_timer;
    struct list unread;          /* in the list of struct jetstream */
    bool is_inherited;           /* it is from an earlier run, and has not been opened yet */
    struct jetstream_load *load; /* while it is loading */
    bool keeps_early_acks;       /* its store calls jetstream_early_acks_release() */
    struct jetstream_early_ack *early_acks; /* the newest one that waits for the load */
    struct core_timer reopen_timer;
    unsigned failures;                          /* consecutive failed attempts to read the log */
    uint64_t stale_ns;                          /* time of the last failed write; 0 if none */
    unsigned stale_count;                       /* writes that failed in close succession */
    struct jetstream_subject_service *subjects; /* the subscriptions that the store has made */
    size_t subject_count;
    struct budget_overhead overhead; /* the stream and its configuration */
};

/* Returns a stream that is neither listed nor loading, or NULL if take_config is NULL or memory
 * runs out. */
struct jetstream_stream *jetstream_lifecycle_new(struct jetstream_account *account,
                                                 const struct broker_topic *topic,
                                                 struct jetstream_stream_config *take_config,
                                                 const struct jetstream_store_ops *store);
/* Adds the stream to its account, with this version of its topic, and creates its sources. Returns
 * false if another stream has the name. */
NODISCARD bool jetstream_lifecycle_list(struct jetstream_stream *stream,
                                        const struct broker_topic *topic);
void jetstream_lifecycle_reconfigure(struct jetstream_stream *stream,
                                     const struct broker_topic *topic,
                                     struct jetstream_stream_config *take_config);
/* Closes the dispatcher and erases its record. Messages that only this consumer needed may be
 * removed. */
void jetstream_lifecycle_delete_consumer(struct jetstream_dispatcher *dispatcher);
/* Called when the topic is deleted or the server stops. */
void jetstream_lifecycle_close(struct jetstream_stream *stream);

/* Whether the stream is usable. If not, the request has been queued or rejected. */
bool jetstream_lifecycle_enter(struct jetstream_stream *stream, struct jetstream_request *request);
/* Starts loading the stream, unless that has already started. */
void jetstream_lifecycle_ensure_loading(struct jetstream_stream *stream);
/* Loads the streams that no client has used yet, one at a time. */
void jetstream_lifecycle_load_next(struct jetstream *js);

/* --- The steps of opening. The stream's store decides on their order. --- */

/* Installs the hook of a stream that is loading, and then calls jetstream_lifecycle_load(). */
void jetstream_lifecycle_install_hook(struct jetstream_stream *stream);
/* Lets a restore fill the stream, or else lets the store load it. The hook must be installed. */
void jetstream_lifecycle_load(struct jetstream_stream *stream);
/* Gives the stream an index from its checkpoint, or an empty one, and continues with the store's
 * read_from. stream->hook_set must hold the log's start and end. */
void jetstream_lifecycle_load_index(struct jetstream_stream *stream, bool ignores_checkpoint);
/* The same with an empty index. */
void jetstream_lifecycle_read(struct jetstream_stream *stream);
/* Restores the consumers and begins to serve. After an error, the stream is reopened later. */
void jetstream_lifecycle_opened(struct jetstream_stream *stream, enum err err);
/* Takes a loading stream offline until the caller restarts it. */
void jetstream_lifecycle_withhold(struct jetstream_stream *stream, enum err err);
