// Push consumers: subscriber interest, flow control, heartbeats and the rate limit.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>

#include "jetstream/consumer/consumer_state.h"
#include "lib/base/units.h"

#define WINDOW_MAX   (INT64_C(32) * 1024 * 1024)
#define WINDOW_FIRST (WINDOW_MAX / 16)
/* Burst limit if the stream has no max_msg_size: nats-server's max_payload. */
#define BURST_DEFAULT (INT64_C(1) << 20)
#define BURST_MAX     (INT64_C(1) << 30)

void jetstream_consumer_push_start(struct jetstream_consumer *consumer, int64_t now_ns)
{
    const struct jetstream_consumer_config *config = consumer->config;
    struct jetstream_push *push = &consumer->push;
    if (config->flow_control && push->window == 0)
        push->window = WINDOW_FIRST;
    else if (!config->flow_control)
        push->window = push->window_used = push->window_requested = 0;
    push->heartbeat_ns = config->heartbeat_ns > 0 && config->deliver_subject.size > 0
                             ? jetstream_consumer_after(now_ns, config->heartbeat_ns)
                             : JETSTREAM_NEVER_NS;
}

void jetstream_consumer_interest(struct jetstream_consumer *consumer, bool is_there, int64_t now_ns)
{
    if (consumer->push.has_subscriber != is_there)
        consumer->active_ns = now_ns;
    /* A heartbeat that became due without a subscriber must not precede the waiting messages. */
    if (is_there && !consumer->push.has_subscriber && consumer->push.heartbeat_ns <= now_ns)
        consumer->push.heartbeat_ns =
            jetstream_consumer_after(now_ns, consumer->config->heartbeat_ns);
    if (!is_there && consumer->hold == JETSTREAM_HOLD_READ)
        consumer->hold = JETSTREAM_HOLD_SUBSCRIBER;
    consumer->push.has_subscriber = is_there;
}

/* A client that checks the order continues by itself after a gap, from the last message that it
 * has. Consumer sequences are therefore skipped. If they were reused, the expected sequence could
 * belong to a later message, because earlier ones may have been removed. Without acknowledgements,
 * each message takes at most one sequence. */
void jetstream_consumer_resume(struct jetstream_consumer *consumer, uint64_t last_seq)
{
    if (consumer->config->deliver_subject.size == 0)
        return;
    consumer->push.owes_heartbeat = consumer->push.heartbeat_ns != JETSTREAM_NEVER_NS;
    if (consumer->may_lag && consumer->next_seq <= last_seq) {
        uint64_t used_max = last_seq - consumer->next_seq + 1;
        consumer->delivered.consumer_seq += used_max + 1;
        consumer->ack_floor.consumer_seq = consumer->delivered.consumer_seq;
        consumer->version++;
    }
    consumer->may_lag = false;
}

/* --- rate limit --- */

static int64_t rate_cost_ns(const struct jetstream_consumer *consumer, int64_t size)
{
    int64_t bytes_a_second = (int64_t)MIN(consumer->config->rate_limit_bps / 8, INT64_MAX);
    return (int64_t)((double)size * NS_PER_S / (double)MAX(bytes_a_second, 1));
}

bool jetstream_consumer_push_allowed(struct jetstream_consumer *consumer,
                                     struct jetstream_next *next, int64_t now_ns)
{
    struct jetstream_push *push = &consumer->push;
    int64_t until_ns = jetstream_consumer_busy_until(consumer, SLICE_NULL, now_ns);
    if (until_ns > 0) {
        consumer->hold_until_ns = until_ns;
        return false;
    }
    if (consumer->config->rate_limit_bps == 0)
        return true;
    int64_t burst = consumer->stream->max_msg_size > 0
                        ? MIN(consumer->stream->max_msg_size, BURST_MAX)
                        : BURST_DEFAULT;
    int64_t size = MIN(jetstream_consumer_size(consumer, next), burst);
    int64_t until = MAX(push->rate_until_ns, now_ns) + rate_cost_ns(consumer, size);
    if (until - rate_cost_ns(consumer, burst) > now_ns) {
        consumer->hold_until_ns = until - rate_cost_ns(consumer, burst);
        return false;
    }
    push->rate_until_ns = until;
    return true;
}

/* --- flow control --- */

/* Returns true if a consumer with ack policy flow_control has reached max_ack_pending. */
static bool is_full(const struct jetstream_consumer *consumer)
{
    int64_t pending_max = consumer->config->max_ack_pending;
    return consumer->config->ack == JETSTREAM_ACK_FLOW_CONTROL && pending_max > 0 &&
           consumer->unacked.count >= (uint64_t)pending_max;
}

static void request_flow_control(struct jetstream_consumer *consumer)
{
    struct jetstream_push *push = &consumer->push;
    struct text subject;
    jetstream_consumer_random_text(consumer, push->flow_id, sizeof(push->flow_id));
    push->window_requested = push->window_used;
    text_init(&subject);
    jetstream_consumer_flow_subject(consumer, &subject);
    jetstream_consumer_event_status(
        consumer, (struct bus_reply){.subject = consumer->config->deliver_subject},
        text_slice(&subject), "NATS/1.0 100 FlowControl Request\r\n");
    text_deinit(&subject);
}

void jetstream_consumer_flow_subject(const struct jetstream_consumer *consumer, struct text *out)
{
    char hash[JETSTREAM_NAME_HASH_SIZE];
    text_add_text(out, "$JS.FC.");
    /* Many sites have the same names for their streams, and a copy of each gives its consumer the
     * same name. The domain keeps a response from acknowledging the messages of another site. */
    if (consumer->ack_scope.size > 0) {
        text_add(out, consumer->ack_scope);
    } else if (consumer->config->is_sourcing && consumer->domain.size > 0) {
        out->failed |= !jetstream_source_config_name_hash(consumer->account, hash);
        text_add_format(out, "%.*s.%.*s.", (int)consumer->domain.size,
                        (const char *)consumer->domain.data, (int)sizeof(hash), hash);
    }
    text_add(out, consumer->stream->name);
    text_add_text(out, ".");
    text_add(out, consumer->config->name);
    text_add_text(out, ".");
    text_add_text(out, consumer->push.flow_id);
}

void jetstream_consumer_push_sent(struct jetstream_consumer *consumer, struct jetstream_next *next,
                                  int64_t now_ns)
{
    struct jetstream_push *push = &consumer->push;
    push->owes_heartbeat = false;
    if (consumer->config->heartbeat_ns > 0)
        push->heartbeat_ns = jetstream_consumer_after(now_ns, consumer->config->heartbeat_ns);
    if (push->window == 0)
        return;
    int64_t size = jetstream_consumer_size(consumer, next);
    /* Here nats-server counts the deliver subject instead of the message's subject. */
    size += (int64_t)consumer->config->deliver_subject.size - (int64_t)next->message.subject.size;
    push->window_used += size;
    if (push->flow_id[0] == '\0' && (push->window_used > push->window / 2 || is_full(consumer)))
        request_flow_control(consumer);
    else if (push->flow_id[0] && push->window_used - push->window_requested >= push->window)
        push->window_requested += size;
}

void jetstream_consumer_flow(struct jetstream_consumer *consumer, struct slice subject,
                             const struct jetstream_position *done)
{
    struct jetstream_push *push = &consumer->push;
    size_t size = sizeof(push->flow_id) - 1;
    if (push->flow_id[0] == '\0' || subject.size < size ||
        memcmp(subject.data + subject.size - size, push->flow_id, size) != 0)
        return;
    push->window = MIN(push->window * 2, WINDOW_MAX);
    push->window_used = MAX(push->window_used - push->window_requested, 0);
    push->window_requested = 0;
    push->flow_id[0] = '\0';
    if (consumer->config->ack == JETSTREAM_ACK_FLOW_CONTROL && !push->is_copied)
        jetstream_consumer_ack_until(consumer, done);
}

/* --- heartbeats --- */

void jetstream_consumer_heartbeat(struct jetstream_consumer *consumer, struct bus_reply to)
{
    struct text stalled;
    text_init(&stalled);
    if (consumer->push.flow_id[0]) {
        text_add_text(&stalled, "Nats-Consumer-Stalled: ");
        jetstream_consumer_flow_subject(consumer, &stalled);
        text_add_text(&stalled, "\r\n");
    }
    jetstream_consumer_event_status(consumer, to, SLICE_NULL,
                                    "NATS/1.0 100 Idle Heartbeat\r\nNats-Last-Consumer: %" PRIu64
                                    "\r\nNats-Last-Stream: %" PRIu64 "\r\n%s",
                                    consumer->delivered.consumer_seq, consumer->next_seq - 1,
                                    stalled.size > 0 ? stalled.data : "");
    text_deinit(&stalled);
}

void jetstream_consumer_push_poll(struct jetstream_consumer *consumer, int64_t now_ns)
{
    struct jetstream_push *push = &consumer->push;
    bool is_heard = push->has_subscriber && !push->is_copied;
    if (now_ns < push->heartbeat_ns && !(push->owes_heartbeat && is_heard))
        return;
    if (is_heard) {
        push->owes_heartbeat = false;
        jetstream_consumer_heartbeat(
            consumer, (struct bus_reply){.subject = consumer->config->deliver_subject});
        if (consumer->config->ack == JETSTREAM_ACK_FLOW_CONTROL && consumer->unacked.count > 0 &&
            push->flow_id[0] == '\0')
            request_flow_control(consumer);
    }
    push->heartbeat_ns = jetstream_consumer_after(now_ns, consumer->config->heartbeat_ns);
}
