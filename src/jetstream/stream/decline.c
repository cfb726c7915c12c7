// Sends the status with which a NATS server reports that a request has no responders.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/stream/decline.h"

#include "lib/base/text.h"

void jetstream_decline(struct bus *bus, const struct bus_message *message)
{
    struct text header = {0};
    if (!message->reply.data || message->is_forwarded)
        return;
    text_add_text(&header, "NATS/1.0 503\r\nNats-Subject: ");
    text_add(&header, message->subject);
    text_add_text(&header, "\r\n\r\n");
    struct bus_outbound_message outbound = {.account = message->account,
                                            .to = message->reply,
                                            .asker = message->asker,
                                            .header = text_slice(&header),
                                            .is_last = true};
    if (!header.failed)
        (void)bus->ops->publish(bus, &outbound);
    text_deinit(&header);
}
