// A node of a JetStream cluster: one struct jetstream for the cluster's streams on each core.
// SPDX-License-Identifier: Apache-2.0
//
// The struct jetstream that jetstream_open() returns is the *front*. It runs on core 0 and has the
// directory, the meta leader's requests, and the local streams from before the node joined. A
// *home* has the replicas (jetstream/replica) whose partitions live on its core, that core's bus,
// and its own accounts. It has no state store and subscribes to nothing. Core 0 has a home too.
#pragma once

#include "jetstream/stream/state.h"

/* The parts of a front. Each part is set by its room, and is NULL while that room is closed. */
struct jetstream_front {
    struct jetstream_directory *directory; /* jetstream/meta */
    struct jetstream_meta *meta;
    struct jetstream_address *address; /* jetstream/address */
    struct jetstream_feeds *feeds;     /* jetstream/feed */
};

/* Gives js an empty table. The caller then adds one home for each core, in order. On a single
 * server, js itself is the home of core 0. */
enum err jetstream_node_open(struct jetstream *js);
/* Makes js a front, which can ask questions. */
void jetstream_node_open_front(struct jetstream *js);
void jetstream_node_add_home(struct jetstream *js, struct jetstream *home);
/* Core 0. Calls notify for js and for each other instance, on its core. Call it once. */
void jetstream_node_notify(struct jetstream *js, void (*notify)(struct jetstream *home));
/* Drains a home, and then calls done on the home's core. */
typedef void (*jetstream_node_drain_fn)(struct jetstream *home, void (*done)(void *arg), void *arg);
/* Core 0. Calls drain for each home other than js, of which there must be one, and then done with
 * js. One call at a time. */
void jetstream_node_each(struct jetstream *js, jetstream_node_drain_fn drain,
                         void (*done)(struct jetstream *js));
/* Core 0. Completes the questions that wait for answers and refuses later ones, drains all homes,
 * and then calls done with the front. */
void jetstream_node_drain(struct jetstream *js, jetstream_node_drain_fn drain,
                          void (*done)(struct jetstream *js));
/* Call these two after the homes are closed. */
void jetstream_node_close_front(struct jetstream *js);
void jetstream_node_close(struct jetstream *js);

/* The following functions accept a front or any of its homes, and may be called on any core,
 * because their results never change. Only the core of a struct jetstream may use its contents;
 * reach it with core_send() or ask.h. */
struct jetstream *jetstream_node_main(const struct jetstream *js);
unsigned jetstream_node_home_count(const struct jetstream *js);
struct jetstream *jetstream_node_home_at(const struct jetstream *js, unsigned core);
/* Returns the home of the stream with this topic id. */
struct jetstream *jetstream_node_home(const struct jetstream *js, const struct uuid *topic_id);
/* Returns this node's KRaft id. */
int32_t jetstream_node_id(const struct jetstream *js);
