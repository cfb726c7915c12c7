// Delivery runs: consecutive first deliveries with no other step between them.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/consumer/consumer_state.h"
#include "lib/base/shrinkable.h"

#define MESSAGES_MAX                                                                               \
    SHRINKABLE("jetstream/consumer: run", (uint64_t)JETSTREAM_DELIVERY_RUN_MESSAGES_MAX, 2)

/* Returns true if the consumer's configuration requires work for each delivery, which rules out
 * delivery runs. */
static bool is_special(const struct jetstream_consumer *consumer)
{
    const struct jetstream_consumer_config *config = consumer->config;
    bool reports_finished = config->ack == JETSTREAM_ACK_NONE &&
                            consumer->stream->retention != JETSTREAM_RETENTION_LIMITS;
    return config->deliver_subject.size > 0 || config->headers_only || config->replays_original ||
           config->priority != JETSTREAM_PRIORITY_NONE || reports_finished;
}

static bool holds_trimmed(const struct jetstream_consumer *consumer)
{
    const struct jetstream_unacked_message *first = jetstream_unacked_first(&consumer->unacked);
    return first && first->seq < consumer->trimmed_seq;
}

/* Returns true if jetstream_consumer_next() has other work to do first. */
static bool has_other_steps(struct jetstream_consumer *consumer, int64_t now_ns)
{
    return !list_empty(&consumer->events) || consumer->finished.at < consumer->finished.count ||
           consumer->unacked.queued > 0 || consumer->heads.until > 0 || holds_trimmed(consumer) ||
           consumer->pause_until_ns > 0 || consumer->has_pause_advisory ||
           jetstream_unacked_deadline(&consumer->unacked) <= now_ns;
}

bool jetstream_consumer_run_next(struct jetstream_consumer *consumer, uint64_t durable_seq,
                                 int64_t now_ns, struct jetstream_delivery_run *out)
{
    uint64_t seq = consumer->next_seq;
    uint64_t pending_max = (uint64_t)MAX(consumer->config->max_ack_pending, INT64_C(0));
    if (consumer->request_count == 0 || seq > durable_seq || is_special(consumer) ||
        has_other_steps(consumer, now_ns) ||
        !jetstream_filter_run(consumer->filter, seq, &consumer->run))
        return false;
    uint64_t taken = jetstream_consumer_pull_plan_run(consumer, now_ns, out);
    uint64_t count = MIN(consumer->run.end, durable_seq + 1) - seq;
    if (pending_max > 0)
        count = MIN(count, pending_max - MIN(pending_max, consumer->unacked.count));
    out->count = (size_t)MIN(MIN(count, taken), MESSAGES_MAX);
    out->first = (struct jetstream_delivery){.count = 1,
                                             .stream_seq = seq,
                                             .consumer_seq = consumer->delivered.consumer_seq + 1,
                                             .pending = consumer->run.pending - 1};
    return out->count > 0 && (consumer->config->ack == JETSTREAM_ACK_NONE ||
                              jetstream_unacked_reserve_new(&consumer->unacked, out->count));
}

void jetstream_consumer_run_commit(struct jetstream_consumer *consumer,
                                   const struct jetstream_delivery_run *run, size_t count,
                                   int64_t now_ns)
{
    const struct jetstream_delivery *first = &run->first;
    CHECK(count <= run->count); /* invariant 9: no more are counted than could be read */
    if (count == 0)
        return;
    jetstream_consumer_pull_served(consumer, run, count, now_ns);
    /* For all deliveries but the last, only these updates are needed;
     * jetstream_consumer_delivered() sets the rest for the last. */
    size_t others = count - 1;
    for (size_t i = 0; i < others && consumer->config->ack != JETSTREAM_ACK_NONE; i++)
        jetstream_unacked_add(&consumer->unacked, first->stream_seq + i, first->consumer_seq + i,
                              now_ns + consumer->delay_ns);
    consumer->next_seq += others;
    consumer->run.next += others;
    consumer->run.pending -= others;
    consumer->delivered.consumer_seq += others;
    if (others > 0)
        consumer->delivered.stream_seq = first->stream_seq + others - 1;
    jetstream_consumer_delivered(consumer, first->stream_seq + others, now_ns);
}
