// Checks a Kafka producer's batch against the stream limits that apply to NATS clients.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/state.h"

/* Returns ERR_BUSY if the stream is not ready yet. Any other error rejects the whole batch, with a
 * message in append->call.diag. */
enum err jetstream_produce_check(struct jetstream_stream *stream, struct broker_append *append);
