// Lets Kafka clients change max_age and max_bytes of a stream, as settings of its topic.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/stream_config.h"
#include "jetstream/api_call.h"

/* Implements the guard of a struct jetstream_main. */
enum err jetstream_topic_limits_check_local(struct broker_stream_config_guard *guard,
                                            const struct broker_topic *topic,
                                            int64_t retention_bytes, struct diag *diag);
/* Call it for the front, after the meta is open. */
void jetstream_topic_limits_open(struct jetstream *js);
/* For a STREAM.UPDATE that has a question: sets call->config to the entry's configuration with the
 * new limits. Returns false after setting call->error. */
NODISCARD bool jetstream_topic_limits_read(struct jetstream_call *call,
                                           const struct jetstream_entry *entry);
