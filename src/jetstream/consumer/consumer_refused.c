// Takes back the deliveries that another core or node has reported as refused.
// SPDX-License-Identifier: Apache-2.0
//
// A consumer can only go back from its newest delivery, so it collects the reports of consecutive
// deliveries until they reach that one.
#include "jetstream/consumer/consumer_state.h"

/* Takes back the refused deliveries, unless any was settled in another way. A last_per_subject
 * consumer keeps its position, because it may no longer know the last message of each subject. */
static void take_back(struct jetstream_consumer *consumer)
{
    const struct jetstream_refused *refused = &consumer->refused;
    struct jetstream_unacked *unacked = &consumer->unacked;
    struct jetstream_unacked_message *first = jetstream_unacked_find(unacked, refused->first_seq);
    bool has_acks = consumer->config->ack != JETSTREAM_ACK_NONE;
    uint64_t count = 0;
    for (const struct jetstream_unacked_message *at = first; at;
         at = jetstream_unacked_next(unacked, at))
        count++;
    if ((has_acks && count != refused->count) ||
        consumer->config->deliver == JETSTREAM_DELIVER_LAST_PER_SUBJECT)
        return;
    while (first) {
        struct jetstream_unacked_message *next = jetstream_unacked_next(unacked, first);
        jetstream_unacked_remove(unacked, first);
        first = next;
    }
    consumer->next_seq = refused->first_seq;
    consumer->run = (struct jetstream_filter_range){.next = 0};
    consumer->delivered.consumer_seq -= refused->count;
    consumer->delivered.stream_seq = refused->first_seq - 1;
    struct jetstream_position *floor = &consumer->ack_floor;
    floor->consumer_seq = MIN(floor->consumer_seq, consumer->delivered.consumer_seq);
    floor->stream_seq = MIN(floor->stream_seq, consumer->delivered.stream_seq);
    consumer->version++;
}

void jetstream_consumer_refused(struct jetstream_consumer *consumer,
                                const struct jetstream_delivery *delivery, struct slice to)
{
    struct jetstream_refused *refused = &consumer->refused;
    struct jetstream_unacked_message *message =
        jetstream_unacked_find(&consumer->unacked, delivery->stream_seq);
    if (consumer->config->deliver_subject.size > 0)
        consumer->push.has_subscriber = false;
    else
        jetstream_consumer_pull_cancel(consumer, to);
    if (delivery->count > 1 && message && message->count == delivery->count) {
        jetstream_unacked_unsend(&consumer->unacked, message);
        consumer->version++;
    }
    if (delivery->count != 1 || delivery->stream_seq == 0 || delivery->consumer_seq == 0)
        return;
    if (refused->count == 0 || delivery->consumer_seq != refused->consumer_seq + 1)
        *refused = (struct jetstream_refused){.first_seq = delivery->stream_seq};
    refused->count++;
    refused->consumer_seq = delivery->consumer_seq;
    if (delivery->consumer_seq != consumer->delivered.consumer_seq ||
        delivery->stream_seq != consumer->delivered.stream_seq)
        return;
    take_back(consumer);
    refused->count = 0;
}
