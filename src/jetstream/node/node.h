// A node of a JetStream cluster: one struct jetstream for the cluster's streams on each core.
// SPDX-License-Identifier: Apache-2.0
//
// The struct jetstream that jetstream_open() returns is the *main* one. It runs on core 0 and has
// the directory, the meta leader's requests, and the local streams from before the node joined. A
// *home* has the replicas (stream/replica.h) whose partitions live on its core, that core's bus,
// and its own accounts. It has no state store and subscribes to nothing. Core 0 has a home too.
#pragma once

#include "jetstream/stream/state.h"

/* The following functions need a clustered JetStream, where js->node is not NULL. They accept the
 * main struct or any home, and may be called on any core, because their results never change. Only
 * the core of a struct jetstream may use its contents; reach it with core_send() or ask.h. */
struct jetstream *jetstream_node_main(const struct jetstream *js);
unsigned jetstream_node_home_count(const struct jetstream *js);
struct jetstream *jetstream_node_home_at(const struct jetstream *js, unsigned core);
/* Returns the home of the stream with this topic id. */
struct jetstream *jetstream_node_home(const struct jetstream *js, const struct uuid *topic_id);
/* Returns this node's KRaft id. */
int32_t jetstream_node_id(const struct jetstream *js);
