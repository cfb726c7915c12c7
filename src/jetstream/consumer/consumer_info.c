// Reports a consumer's state and the reason why it is not delivering.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>

#include "jetstream/consumer/consumer_state.h"
#include "jetstream/gocompat/json.h"

void jetstream_consumer_state(struct jetstream_consumer *consumer, int64_t now_ns,
                              struct jetstream_consumer_state *out)
{
    const struct jetstream_consumer_config *config = consumer->config;
    bool is_pull = config->deliver_subject.size == 0;
    bool is_paused = now_ns < consumer->pause_until_ns;
    if (consumer->request_count > 0) {
        jetstream_consumer_pull_poll(consumer, false, now_ns);
        jetstream_consumer_pull_check(consumer, now_ns);
    }
    *out = (struct jetstream_consumer_state){
        .delivered = consumer->delivered,
        .ack_floor = consumer->ack_floor,
        .ack_pending = consumer->unacked.count,
        /* With max_deliver 1, nothing counts as redelivered. */
        .redelivered = config->max_deliver == 1
                           ? 0
                           : consumer->unacked.redelivered + consumer->exhausted.count,
        .waiting = consumer->request_count,
        .pending = jetstream_consumer_pending(consumer),
        .push_bound = !is_pull && (consumer->push.has_subscriber || consumer->push.is_copied),
        .paused = is_paused,
        .pause_remaining_ns = is_paused ? consumer->pause_until_ns - now_ns : 0,
    };
}

static bool awaits_link(const struct jetstream_consumer *consumer, int64_t now_ns)
{
    return (consumer->hold == JETSTREAM_HOLD_FIT || consumer->hold == JETSTREAM_HOLD_RATE) &&
           jetstream_consumer_busy_until(consumer, SLICE_NULL, now_ns) > 0;
}

void jetstream_consumer_explain(struct jetstream_consumer *consumer, int64_t now_ns,
                                struct text *out)
{
    const struct jetstream_consumer_config *config = consumer->config;
    const struct jetstream_push *push = &consumer->push;
    if (awaits_link(consumer, now_ns)) {
        text_add_text(out, "earlier deliveries wait for a slow client, or for the link to it");
        return;
    }
    switch (now_ns < consumer->pause_until_ns ? JETSTREAM_HOLD_PAUSED : consumer->hold) {
    case JETSTREAM_HOLD_NONE:
        text_add_text(out, "messages are being delivered");
        break;
    case JETSTREAM_HOLD_PAUSED:
        text_add_text(out, "the consumer is paused until ");
        jetstream_json_time_add(out, consumer->pause_until_ns / 1000000000 * 1000000000);
        break;
    case JETSTREAM_HOLD_SUBSCRIBER:
        text_add_format(out, "the deliver subject %.*s has no subscriber",
                        (int)config->deliver_subject.size,
                        (const char *)config->deliver_subject.data);
        break;
    case JETSTREAM_HOLD_COPY:
        text_add_text(out, "a mirror or source takes the messages");
        break;
    case JETSTREAM_HOLD_REQUEST:
        text_add_text(out, "no pull request is waiting");
        break;
    case JETSTREAM_HOLD_FIT:
        text_add_format(out, "%zu pull %s waiting, but the priority policy allows none now",
                        consumer->request_count,
                        consumer->request_count == 1 ? "request is" : "requests are");
        break;
    case JETSTREAM_HOLD_FLOW:
        text_add_format(out,
                        "%" PRId64 " bytes were sent and the client has not responded to flow "
                        "control; the window is %" PRId64 " bytes",
                        push->window_used, push->window);
        break;
    case JETSTREAM_HOLD_UNACKED:
        text_add_format(
            out, "%zu %s unacknowledged, max_ack_pending is %" PRId64, consumer->unacked.count,
            consumer->unacked.count == 1 ? "message is" : "messages are", config->max_ack_pending);
        break;
    case JETSTREAM_HOLD_MESSAGE:
        text_add_text(out, "all messages have been delivered");
        break;
    case JETSTREAM_HOLD_READ:
        text_add_text(out, "the next message is being read from disk");
        break;
    case JETSTREAM_HOLD_DURABLE:
        text_add_text(out, "the next message is not on disk yet");
        break;
    case JETSTREAM_HOLD_RATE:
        text_add_format(out, "the rate limit is %" PRIu64 " bits per second",
                        config->rate_limit_bps);
        break;
    case JETSTREAM_HOLD_REPLAY:
        text_add_text(out, "messages are replayed at their original rate");
        break;
    case JETSTREAM_HOLD_MEMORY:
        text_add_text(out, "the memory budget is exhausted, or the disk cannot be read");
        break;
    }
}

const char *jetstream_consumer_remedy(struct jetstream_consumer *consumer, int64_t now_ns)
{
    static const char *const fixes[] = {
        [JETSTREAM_HOLD_PAUSED] = "wait until then, or resume it: nats consumer resume",
        [JETSTREAM_HOLD_SUBSCRIBER] = "start the client that subscribes to this subject",
        [JETSTREAM_HOLD_COPY] = "check the stream that copies them: nats stream info",
        [JETSTREAM_HOLD_REQUEST] = "start a client that pulls from the consumer; if one is "
                                   "running, it is stuck processing its last messages",
        [JETSTREAM_HOLD_FIT] = "check the priority groups and thresholds of the pulling clients",
        [JETSTREAM_HOLD_FLOW] = "check the client: it is slow or has disconnected",
        [JETSTREAM_HOLD_UNACKED] =
            "check the clients: they are stuck processing these messages or do not acknowledge "
            "them; raise max_ack_pending to allow more at a time",
        [JETSTREAM_HOLD_MEMORY] = "check the log for disk errors; otherwise give leatd more memory "
                                  "(--memory), or close connections",
    };
    if (awaits_link(consumer, now_ns))
        return "look for pending bytes in /connz, /routez and /gatewayz, and check the leaf links";
    size_t hold = now_ns < consumer->pause_until_ns ? JETSTREAM_HOLD_PAUSED : consumer->hold;
    return hold < COUNT_OF(fixes) ? fixes[hold] : NULL;
}
