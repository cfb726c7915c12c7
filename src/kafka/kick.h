// Disconnects a single Kafka client.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "kafka/kafka.h"

/* Called later on core 0. is_found is false if the connection does not exist or memory is short. */
typedef void (*kafka_kick_fn)(void *arg, bool is_found);

/* Closes the connection that has this id in kafka_usage_report(). Call on core 0. */
void kafka_kick_client(struct kafka *kafka, uint64_t id, kafka_kick_fn fn, void *arg);
