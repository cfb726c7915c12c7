// The embedded protocol of classic consumers: subscriptions and assignments.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/slice.h"

/* Called for each partition of an assignment. For a subscription, it is called for each topic, with
 * partition -1. */
typedef void (*wire_kafka_consumer_fn)(void *arg, struct slice topic, int32_t partition);

/* Return false if the bytes are malformed; fn has then been called for the entries before the
 * error. */
bool wire_kafka_consumer_assignment(struct slice bytes, wire_kafka_consumer_fn fn, void *arg);
bool wire_kafka_consumer_subscription(struct slice bytes, wire_kafka_consumer_fn fn, void *arg);
