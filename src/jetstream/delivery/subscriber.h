// Decides whether a push consumer has a subscriber.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/config/consumer_config.h"
#include "jetstream/stream/stream.h"
#include "lib/base/slice_prefix.h"

#define JETSTREAM_SUBSCRIBER_INBOX     "_INBOX."
#define JETSTREAM_SUBSCRIBER_DEPTH_MAX 16 /* each lookup costs as much as the subject is long */

/* Whether a subscription names the inbox's own token, and ends with a wildcard. The wildcard
 * replaces the last token, or follows one of the first tokens. */
static inline bool jetstream_subscriber_has_inbox(struct bus *bus, uint32_t account,
                                                  struct slice subject)
{
    struct text filter = {0};
    const uint8_t *last_dot = memrchr(subject.data, '.', subject.size);
    unsigned depth = 0;
    bool is_found = false;
    for (size_t i = strlen(JETSTREAM_SUBSCRIBER_INBOX); !is_found && i < subject.size; i++) {
        if (subject.data[i] != '.' ||
            (++depth > JETSTREAM_SUBSCRIBER_DEPTH_MAX && subject.data + i != last_dot))
            continue;
        for (const char *last = "*>"; !is_found && *last; last++) {
            text_clear(&filter);
            text_add(&filter, slice_make(subject.data, i + 1));
            text_add(&filter, slice_make(last, 1));
            is_found = filter.failed || /* a false negative would never be corrected */
                       bus->ops->has_literal_interest(bus, account, text_slice(&filter));
        }
    }
    text_deinit(&filter);
    return is_found;
}

static inline bool jetstream_subscriber_is_copy(const struct jetstream_consumer_config *config)
{
    return config->is_sourcing || config->ack == JETSTREAM_ACK_FLOW_CONTROL;
}

/* Mirrors, sources and some clients subscribe only after the response to their request. Someone who
 * listens to everything must not take their first messages meanwhile. */
static inline bool jetstream_subscriber_exists(struct bus *bus, uint32_t account,
                                               struct slice subject,
                                               const struct jetstream_consumer_config *config)
{
    bool is_of_copy = jetstream_subscriber_is_copy(config);
    bool is_inbox = slice_has_prefix_text(subject, JETSTREAM_SUBSCRIBER_INBOX);
    if (!bus->ops->has_queue_interest(bus, account, subject, config->deliver_group))
        return false;
    return config->deliver_group.size > 0 || !(is_of_copy || is_inbox) ||
           bus->ops->has_literal_interest(bus, account, subject) ||
           (!is_of_copy && jetstream_subscriber_has_inbox(bus, account, subject));
}

/* Returns the start of the deliver subject that a filter must name under the same rule. */
static inline struct slice
jetstream_subscriber_prefix(const struct jetstream_consumer_config *config)
{
    struct slice subject = config->deliver_subject;
    if (config->deliver_group.size > 0)
        return SLICE_NULL;
    if (jetstream_subscriber_is_copy(config))
        return subject;
    if (!slice_has_prefix_text(subject, JETSTREAM_SUBSCRIBER_INBOX))
        return SLICE_NULL;
    size_t size = strlen(JETSTREAM_SUBSCRIBER_INBOX);
    while (size < subject.size && subject.data[size] != '.')
        size++;
    return slice_make(subject.data, size);
}
