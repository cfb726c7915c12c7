// Moves a member's local streams into the cluster, for leat cluster join.
// SPDX-License-Identifier: Apache-2.0
//
// The local topic is sealed, and its batches are sent to the leader of a new cluster stream, as a
// restore. The local stream then goes offline, gets a durable mark with the id of the new topic,
// and sends all its other state as that stream's first cut. From the mark on, also after a crash,
// only the registry decides: the local stream is deleted if the new one is ready, and serves again
// if the new one is gone.
#pragma once

#include "broker/broker.h"

struct jetstream;
struct jetstream_stream;

struct jetstream_join_progress {
    bool is_over;
    uint64_t bytes;
    struct diag failure; /* empty unless the stream has stayed local */
};

/* Moves what else belongs to the stream, when the cluster has the topic `target` for it and before
 * any client can use that. It is called again for as long as it returns ERR_BUSY. After any other
 * error, for which it sets `failure`, the stream stays local. */
typedef enum err (*jetstream_join_prepare_fn)(void *arg, const struct broker_topic *from,
                                              const struct uuid *target, struct diag *failure);

/* All functions run on core 0. */

/* Returns the reason why the stream of a local topic cannot join, or NULL. js may be NULL. */
const char *jetstream_join_obstacle(struct jetstream *js, const struct broker_topic *topic);
/* Starts to move the stream of a local topic that has no obstacle. Returns false if out of memory.
 */
NODISCARD bool jetstream_join_start(struct jetstream *js, const struct broker_topic *topic,
                                    int64_t replicas, jetstream_join_prepare_fn prepare, void *arg);
/* Returns false if no stream of this topic is moving. A final result is reported only once. js may
 * be NULL. */
bool jetstream_join_progress(struct jetstream *js, struct slice topic,
                             struct jetstream_join_progress *out);
/* Called before a local stream is read. Returns true if it has the mark, and so stays offline. */
bool jetstream_join_hold(struct jetstream_stream *stream);
/* Call after the reactor has stopped. */
void jetstream_join_close(struct jetstream *js);
