// A NATS message as a server-sent event.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

struct console_nats_message {
    struct slice subject;
    struct slice reply;
    struct slice header;
    struct slice data; /* may be only the beginning */
    uint64_t size;     /* of the whole data */
};

void console_nats_event_add(struct text *out, const struct console_nats_message *message);
