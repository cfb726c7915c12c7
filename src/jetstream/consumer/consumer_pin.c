// Priority policy pinned_client: one client receives all messages until its pin times out.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/consumer/consumer_state.h"
#include "jetstream/gocompat/json.h"

void jetstream_consumer_pin_extend(struct jetstream_consumer *consumer, int64_t now_ns)
{
    consumer->pin_until_ns =
        jetstream_consumer_after(now_ns, consumer->config->priority_timeout_ns);
}

void jetstream_consumer_pin_assign(struct jetstream_consumer *consumer, struct slice group,
                                   int64_t now_ns)
{
    jetstream_consumer_random_text(consumer, consumer->pin, sizeof(consumer->pin));
    consumer->pinned_ns = now_ns;
    jetstream_consumer_pin_extend(consumer, now_ns);
    struct jetstream_advisory_draft draft;
    struct json_writer *w = jetstream_consumer_event_begin(
        consumer, &draft, "ADVISORY.CONSUMER.PINNED", "advisory.v1.consumer_group_pinned");
    json_string(w, "group", group);
    json_text(w, "pinned_id", consumer->pin);
    jetstream_consumer_event_advisory(consumer, &draft);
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
    struct jetstream_advisory_draft draft;
    struct json_writer *w = jetstream_consumer_event_begin(
        consumer, &draft, "ADVISORY.CONSUMER.UNPINNED", "advisory.v1.consumer_group_unpinned");
    json_string(w, "group", group);
    json_text(w, "reason", reason);
    jetstream_consumer_event_advisory(consumer, &draft);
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

void jetstream_consumer_write_groups(struct json_writer *w, const char *key,
                                     const struct jetstream_consumer *consumer)
{
    if (consumer->config->priority_group_count == 0)
        return;
    json_array(w, key);
    json_object(w, NULL);
    json_string(w, "group", consumer->config->priority_groups[0]);
    json_string_nonempty(w, "pinned_client_id", slice_text(consumer->pin));
    jetstream_json_time(w, "pinned_ts", consumer->pinned_ns);
    json_end(w);
    json_end(w);
}
