// Priority policy pinned_client: one client receives all messages until its pin times out.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/consumer/consumer_state.h"
#include "jetstream/gocompat/json.h"

void jetstream_consumer_pin_extend(struct jetstream_consumer *consumer, int64_t now_ns)
{
    consumer->pin_until_ns = now_ns + consumer->config->priority_timeout_ns;
}

void jetstream_consumer_pin_assign(struct jetstream_consumer *consumer, struct slice group,
                                   int64_t now_ns)
{
    jetstream_consumer_random_text(consumer, consumer->pin, sizeof(consumer->pin));
    consumer->pinned_ns = now_ns;
    jetstream_consumer_pin_extend(consumer, now_ns);
    jetstream_consumer_event_advisory(consumer, "ADVISORY.CONSUMER.PINNED",
                                      "advisory.v1.consumer_group_pinned",
                                      ",\"group\":\"%.*s\",\"pinned_id\":\"%s\"", (int)group.size,
                                      (const char *)group.data, consumer->pin);
}

void jetstream_consumer_pin_clear(struct jetstream_consumer *consumer)
{
    consumer->pin[0] = '\0';
    consumer->pinned_ns = 0;
    consumer->pin_until_ns = 0;
}

static void unpinned(struct jetstream_consumer *consumer, struct slice group, const char *reason)
{
    jetstream_consumer_pin_clear(consumer);
    jetstream_consumer_event_advisory(
        consumer, "ADVISORY.CONSUMER.UNPINNED", "advisory.v1.consumer_group_unpinned",
        ",\"group\":\"%.*s\",\"reason\":\"%s\"", (int)group.size, (const char *)group.data, reason);
}

void jetstream_consumer_pin_expire(struct jetstream_consumer *consumer, int64_t now_ns)
{
    if (consumer->pin[0] && now_ns >= consumer->pin_until_ns)
        unpinned(consumer, consumer->config->priority_groups[0], "timeout");
}

bool jetstream_consumer_unpin(struct jetstream_consumer *consumer, struct slice group,
                              struct jetstream_api_error *api_error)
{
    const struct jetstream_consumer_config *config = consumer->config;
    for (size_t i = 0; i < config->priority_group_count; i++) {
        if (slice_equal(config->priority_groups[i], group)) {
            unpinned(consumer, group, "admin");
            return true;
        }
    }
    jetstream_api_error_set(api_error, JETSTREAM_ERROR_CONSUMER_INVALID_PRIORITY_GROUP);
    return false;
}

void jetstream_consumer_write_groups(const struct jetstream_consumer *consumer, struct text *out)
{
    if (consumer->config->priority_group_count == 0)
        return;
    text_add_text(out, "[{\"group\":");
    jetstream_json_text(out, consumer->config->priority_groups[0]);
    if (consumer->pin[0])
        text_add_format(out, ",\"pinned_client_id\":\"%s\"", consumer->pin);
    text_add_text(out, ",\"pinned_ts\":");
    jetstream_json_time(out, consumer->pinned_ns);
    text_add_text(out, "}]");
}
