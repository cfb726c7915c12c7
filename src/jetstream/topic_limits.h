// Lets Kafka clients change max_age and max_bytes of a cluster stream, as settings of its topic.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/api_call.h"

/* Call it for the front, after the meta is open. */
void jetstream_topic_limits_open(struct jetstream *js);
/* For a STREAM.UPDATE that has a question: sets call->config to the entry's configuration with the
 * new limits. Returns false after setting call->error. */
NODISCARD bool jetstream_topic_limits_read(struct jetstream_call *call,
                                           const struct jetstream_entry *entry);
