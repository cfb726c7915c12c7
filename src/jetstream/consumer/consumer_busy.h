// Holds back the deliveries to addresses whose client or link is busy (lib/bus/pause.h).
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/consumer/consumer.h"

/* Begins or prolongs the pause with this token. */
void jetstream_consumer_busy_wait(struct jetstream_consumer *consumer, uint64_t token,
                                  struct slice to, int64_t now_ns);
/* Returns false if the body of an acknowledgement is not the notice of a pause. */
bool jetstream_consumer_busy_notice(struct jetstream_consumer *consumer, struct slice body,
                                    int64_t now_ns);
