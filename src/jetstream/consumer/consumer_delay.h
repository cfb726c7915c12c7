// Tells a consumer that its deliveries leave later than the time of its steps.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/consumer/consumer.h"

/* After a slow read, the steps have the time at which that read began. The ack wait of their
 * deliveries starts so much later. The delay applies until the next call. */
void jetstream_consumer_delay_set(struct jetstream_consumer *consumer, int64_t delay_ns);
