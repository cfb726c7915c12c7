// Converts consumer state to and from the formats in nats-server's backups.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/consumer/consumer.h"

/* Appends the state as JSON in the backup format. */
void jetstream_consumer_import_write(const struct jetstream_consumer *consumer, struct text *out);
/* Appends the state in the format of jetstream_consumer_encode(). For is_json, see backup.h.
 * Returns false if the input is corrupt or memory runs out. */
NODISCARD bool jetstream_consumer_import_read(struct slice state, bool is_json, struct text *out);
