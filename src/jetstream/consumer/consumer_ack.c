// Handles acknowledgements, ack timeouts, the delivery limit and removed messages.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "jetstream/config/request.h"
#include "jetstream/consumer/consumer_state.h"

#define REASON_DELETED "Unacknowledged message was deleted"

/* --- messages that have reached max_deliver --- */

static struct jetstream_exhausted *exhausted_of(const struct tree_node *node)
{
    return node ? CONTAINER_OF(node, struct jetstream_exhausted, node) : NULL;
}

static void exhausted_free(struct jetstream_consumer *consumer,
                           struct jetstream_exhausted *exhausted)
{
    jetstream_changes_note(&consumer->unacked.changes, exhausted->seq);
    tree_remove(&consumer->exhausted, &exhausted->node);
    if (consumer->budget)
        budget_release(consumer->budget, sizeof(*exhausted));
    free(exhausted);
}

struct jetstream_exhausted *
jetstream_consumer_exhausted_find(const struct jetstream_consumer *consumer, uint64_t seq)
{
    const struct jetstream_exhausted key = {.seq = seq};
    return consumer->exhausted.count > 0 ? exhausted_of(tree_find(&consumer->exhausted, &key.node))
                                         : NULL;
}

bool jetstream_consumer_exhausted_add(struct jetstream_consumer *consumer, uint64_t seq,
                                      uint32_t count)
{
    if (consumer->budget && !budget_charge(consumer->budget, sizeof(struct jetstream_exhausted)))
        return false;
    struct jetstream_exhausted *exhausted = malloc(sizeof(*exhausted));
    if (!exhausted) {
        if (consumer->budget)
            budget_release(consumer->budget, sizeof(*exhausted));
        return false;
    }
    *exhausted = (struct jetstream_exhausted){.seq = seq, .count = count};
    CHECK(!tree_insert(&consumer->exhausted, &exhausted->node));
    return true;
}

static void exhausted_trim(struct jetstream_consumer *consumer, uint64_t seq)
{
    struct jetstream_exhausted *exhausted = NULL;
    while ((exhausted = exhausted_of(tree_first(&consumer->exhausted))) && exhausted->seq < seq)
        exhausted_free(consumer, exhausted);
}

void jetstream_consumer_ack_clear(struct jetstream_consumer *consumer)
{
    jetstream_unacked_clear(&consumer->unacked);
    exhausted_trim(consumer, UINT64_MAX);
    jetstream_undo_clear(consumer);
}

/* --- completing a delivery --- */

/* Removes the message from the unacknowledged set and advances the ack floor. */
static void settle(struct jetstream_consumer *consumer, struct jetstream_unacked_message *message)
{
    bool was_first = message == jetstream_unacked_first(&consumer->unacked);
    jetstream_unacked_remove(&consumer->unacked, message);
    consumer->version++;
    const struct jetstream_unacked_message *first = jetstream_unacked_first(&consumer->unacked);
    if (!first) {
        consumer->ack_floor.consumer_seq = consumer->delivered.consumer_seq;
        consumer->ack_floor.stream_seq = consumer->delivered.stream_seq;
    } else if (was_first) {
        consumer->ack_floor.consumer_seq = first->consumer_seq - 1;
        consumer->ack_floor.stream_seq = first->seq - 1;
    }
}

bool jetstream_consumer_ack_give_up(struct jetstream_consumer *consumer,
                                    struct jetstream_unacked_message *message)
{
    if (!jetstream_consumer_exhausted_add(consumer, message->seq, message->count))
        return false;
    struct jetstream_advisory_draft draft;
    struct json_writer *w = jetstream_consumer_event_begin(
        consumer, &draft, "ADVISORY.CONSUMER.MAX_DELIVERIES", "advisory.v1.max_deliver");
    json_uint(w, "stream_seq", message->seq);
    json_uint(w, "deliveries", message->count);
    jetstream_consumer_event_advisory(consumer, &draft);
    jetstream_unacked_remove(&consumer->unacked, message); /* the ack floor stays below it */
    consumer->version++;
    return true;
}

/* Queues the advisory of a terminated or rejected delivery. An empty reason is omitted. */
static void report_delivery(struct jetstream_consumer *consumer, const char *subject,
                            const char *type, const struct jetstream_delivery *delivery,
                            struct slice reason)
{
    struct jetstream_advisory_draft draft;
    struct json_writer *w = jetstream_consumer_event_begin(consumer, &draft, subject, type);
    json_uint(w, "consumer_seq", delivery->consumer_seq);
    json_uint(w, "stream_seq", delivery->stream_seq);
    json_uint(w, "deliveries", delivery->count);
    json_string_nonempty(w, "reason", reason);
    jetstream_consumer_event_advisory(consumer, &draft);
}

static void terminated(struct jetstream_consumer *consumer,
                       const struct jetstream_delivery *delivery, struct slice reason)
{
    report_delivery(consumer, "ADVISORY.CONSUMER.MSG_TERMINATED", "advisory.v1.terminated",
                    delivery, reason);
}

void jetstream_consumer_ack_drop(struct jetstream_consumer *consumer,
                                 struct jetstream_unacked_message *message, bool has_advisory)
{
    if (has_advisory) {
        struct jetstream_delivery delivery = {.stream_seq = message->seq,
                                              .consumer_seq = message->consumer_seq,
                                              .count = message->count};
        terminated(consumer, &delivery, SLICE_LITERAL(REASON_DELETED));
        jetstream_undo_dropping(consumer, message);
    }
    consumer->ack_floor.last_active_ns =
        MAX(consumer->active_ns, consumer->delivered.last_active_ns);
    settle(consumer, message);
}

bool jetstream_consumer_ack_expire(struct jetstream_consumer *consumer, int64_t now_ns)
{
    int64_t deliver_max = consumer->config->max_deliver;
    struct jetstream_unacked_message *message = NULL;
    size_t count = 0;
    bool has_memory = true;
    while (has_memory && (message = jetstream_unacked_due(&consumer->unacked, now_ns))) {
        /* As in nats-server, a redelivered message is given up only when its next delivery is
         * due. */
        int64_t known = MAX((int64_t)message->count - 1, 1);
        if (deliver_max > 0 && known >= deliver_max) {
            has_memory = jetstream_consumer_ack_give_up(consumer, message);
        } else {
            has_memory = jetstream_unacked_enqueue(&consumer->unacked, message) == ERR_OK;
            count += has_memory;
        }
    }
    if (count > 1)
        jetstream_unacked_sort(&consumer->unacked, count);
    return has_memory;
}

/* --- acknowledgements --- */

static void sample(struct jetstream_consumer *consumer, const struct jetstream_delivery *delivery,
                   const struct jetstream_unacked_message *message, int64_t now_ns)
{
    unsigned percent = consumer->config->sample_percent;
    if (percent == 0 || (percent < 100 && jetstream_consumer_random(consumer) % 100 > percent))
        return;
    struct jetstream_advisory_draft draft;
    struct json_writer *w = jetstream_consumer_event_begin(consumer, &draft, "METRIC.CONSUMER.ACK",
                                                           "metric.v1.consumer_ack");
    json_uint(w, "consumer_seq", delivery->consumer_seq);
    json_uint(w, "stream_seq", delivery->stream_seq);
    json_int(w, "ack_time", now_ns - message->sent_ns);
    json_uint(w, "deliveries", delivery->count);
    jetstream_consumer_event_advisory(consumer, &draft);
}

/* Reports only the matching messages after the ack floor and up to seq. Those between them belong
 * to other consumers, of which there may be thousands. */
static void finish_matches(struct jetstream_consumer *consumer, uint64_t seq)
{
    for (uint64_t at = consumer->ack_floor.stream_seq; at < seq;) {
        at = jetstream_filter_next(consumer->filter, at + 1);
        if (at == 0 || at > seq)
            return;
        jetstream_consumer_event_finished(consumer, at, at);
        if (!jetstream_consumer_event_reserve(consumer)) {
            jetstream_consumer_event_finished(consumer, at, seq); /* extends the last range */
            return;
        }
    }
}

/* Forgets the unacknowledged messages up to seq. Between them, a work queue has messages that were
 * never delivered, so it learns of each one. Returns the sequence that was reached, which is lower
 * than seq if memory runs out. */
static uint64_t finish_until(struct jetstream_consumer *consumer, uint64_t seq)
{
    bool is_queue = consumer->stream->retention == JETSTREAM_RETENTION_WORKQUEUE;
    bool has_only_matches = consumer->stream->retention == JETSTREAM_RETENTION_INTEREST &&
                            consumer->config->filter_count > 0 && consumer->exhausted.count == 0;
    struct jetstream_unacked_message *message = NULL;
    while ((message = jetstream_unacked_first(&consumer->unacked)) && message->seq <= seq) {
        if (is_queue && !jetstream_consumer_event_reserve(consumer))
            return message->seq - 1;
        if (is_queue)
            jetstream_consumer_event_finished(consumer, message->seq, message->seq);
        has_only_matches =
            has_only_matches && jetstream_filter_matches(consumer->filter, message->seq);
        jetstream_unacked_remove(&consumer->unacked, message);
    }
    if (has_only_matches)
        finish_matches(consumer, seq);
    else if (!is_queue)
        jetstream_consumer_event_finished(consumer, consumer->ack_floor.stream_seq + 1, seq);
    return seq;
}

void jetstream_consumer_ack_until(struct jetstream_consumer *consumer,
                                  const struct jetstream_position *done)
{
    uint64_t seq = MIN(done->stream_seq, consumer->next_seq - 1);
    struct jetstream_position *floor = &consumer->ack_floor;
    if (seq <= floor->stream_seq || !jetstream_consumer_event_reserve(consumer))
        return;
    consumer->version++;
    /* The floor counts first deliveries, because a redelivery is newer than other pending ones. */
    const struct jetstream_unacked_message *message =
        jetstream_unacked_find(&consumer->unacked, seq);
    uint64_t consumer_seq = message ? message->consumer_seq : done->consumer_seq;
    floor->stream_seq = finish_until(consumer, seq);
    exhausted_trim(consumer, floor->stream_seq + 1);
    message = jetstream_unacked_first(&consumer->unacked);
    floor->consumer_seq =
        MAX(floor->consumer_seq, message ? MIN(consumer_seq, message->consumer_seq - 1)
                                         : consumer->delivered.consumer_seq);
}

/* Returns false if the acknowledgement cannot belong to this consumer, or if out of memory. */
static bool acknowledge(struct jetstream_consumer *consumer,
                        const struct jetstream_delivery *delivery, int64_t now_ns, bool may_sample)
{
    uint64_t seq = delivery->stream_seq;
    if (seq == 0 || seq >= consumer->next_seq || !jetstream_consumer_event_reserve(consumer))
        return false;
    consumer->version++;
    consumer->ack_floor.last_active_ns = now_ns;
    if (consumer->config->ack != JETSTREAM_ACK_EXPLICIT) {
        struct jetstream_position done = {.consumer_seq = delivery->consumer_seq,
                                          .stream_seq = seq};
        jetstream_consumer_ack_until(consumer, &done);
        return true;
    }
    struct jetstream_unacked_message *message = jetstream_unacked_find(&consumer->unacked, seq);
    struct jetstream_exhausted *exhausted = NULL;
    if (message) {
        if (may_sample)
            sample(consumer, delivery, message, now_ns);
        settle(consumer, message);
    } else if ((exhausted = jetstream_consumer_exhausted_find(consumer, seq))) {
        exhausted_free(consumer, exhausted);
    } else if (consumer->stream->retention == JETSTREAM_RETENTION_WORKQUEUE &&
               !jetstream_filter_matches(consumer->filter, seq)) {
        return true; /* the message is gone, or is not this consumer's */
    }                /* otherwise a reset skipped the message, or it was already acknowledged */
    jetstream_consumer_event_finished(consumer, seq, seq);
    return true;
}

static void handle_nak(struct jetstream_consumer *consumer,
                       const struct jetstream_delivery *delivery, struct slice options,
                       int64_t now_ns)
{
    struct jetstream_unacked_message *message =
        jetstream_unacked_find(&consumer->unacked, delivery->stream_seq);
    int64_t delay_ns = 0;
    if (!message || delivery->consumer_seq <= consumer->ack_floor.consumer_seq ||
        delivery->consumer_seq > consumer->delivered.consumer_seq)
        return;
    report_delivery(consumer, "ADVISORY.CONSUMER.MSG_NAKED", "advisory.v1.nak", delivery,
                    SLICE_NULL);
    consumer->version++;
    /* If out of memory, the message is redelivered at its ack deadline. */
    if (jetstream_request_nak_delay(options, &delay_ns)) {
        int64_t sent_ns =
            jetstream_consumer_after(now_ns - consumer->config->ack_wait_ns, delay_ns);
        (void)!jetstream_unacked_touch(&consumer->unacked, message, sent_ns);
        consumer->active_ns = MAX(now_ns, sent_ns);
    } else {
        (void)!jetstream_unacked_enqueue(&consumer->unacked, message);
    }
}

static void progress(struct jetstream_consumer *consumer, uint64_t seq, int64_t now_ns)
{
    struct jetstream_unacked_message *message = jetstream_unacked_find(&consumer->unacked, seq);
    if (!message || message->ticket > 0)
        return;
    consumer->version++;
    (void)!jetstream_unacked_touch(&consumer->unacked, message, now_ns);
}

void jetstream_consumer_ack(struct jetstream_consumer *consumer,
                            const struct jetstream_delivery *delivery, struct slice body,
                            struct bus_reply reply, int64_t now_ns)
{
    enum jetstream_ack policy = consumer->config->ack;
    struct slice rest = SLICE_NULL;
    bool needs_reply = true;
    if (policy == JETSTREAM_ACK_NONE || policy == JETSTREAM_ACK_FLOW_CONTROL)
        return;
    consumer->active_ns = now_ns;
    switch (body.size == 0 ? JETSTREAM_REQUEST_ACK : jetstream_request_ack(body, &rest)) {
    case JETSTREAM_REQUEST_ACK:
        needs_reply = acknowledge(consumer, delivery, now_ns, true);
        break;
    case JETSTREAM_REQUEST_NAK:
        handle_nak(consumer, delivery, rest, now_ns);
        break;
    case JETSTREAM_REQUEST_WPI:
        progress(consumer, delivery->stream_seq, now_ns);
        break;
    case JETSTREAM_REQUEST_TERM:
        needs_reply = acknowledge(consumer, delivery, now_ns, false);
        terminated(consumer, delivery, rest);
        break;
    case JETSTREAM_REQUEST_NXT:
        (void)acknowledge(consumer, delivery, now_ns, true);
        jetstream_consumer_pull(consumer, reply, rest, now_ns);
        return;
    case JETSTREAM_REQUEST_NONE:
        break;
    }
    if (needs_reply && reply.subject.size > 0)
        jetstream_consumer_event_acked(consumer, reply);
}

/* --- removed messages --- */

bool jetstream_consumer_removed(struct jetstream_consumer *consumer, uint64_t seq)
{
    struct jetstream_unacked_message *message = jetstream_unacked_find(&consumer->unacked, seq);
    struct jetstream_exhausted *exhausted = jetstream_consumer_exhausted_find(consumer, seq);
    if (consumer->heads.until > 0)
        jetstream_consumer_heads_remove(consumer, seq);
    if (message)
        jetstream_consumer_ack_drop(consumer, message, true);
    if (exhausted) {
        exhausted_free(consumer, exhausted);
        consumer->version++;
    }
    return message != NULL;
}

static bool is_removed(const struct jetstream_consumer *consumer, uint64_t seq)
{
    struct jetstream_message message;
    return !jetstream_index_get(consumer->index, seq, &message);
}

void jetstream_consumer_forget_removed(struct jetstream_consumer *consumer)
{
    struct jetstream_unacked_message *message = jetstream_unacked_first(&consumer->unacked);
    while (message) {
        struct jetstream_unacked_message *next =
            jetstream_unacked_next(&consumer->unacked, message);
        if (is_removed(consumer, message->seq))
            settle(consumer, message);
        message = next;
    }
    for (struct tree_node *node = tree_first(&consumer->exhausted), *next; node; node = next) {
        next = tree_next(node);
        if (is_removed(consumer, exhausted_of(node)->seq))
            exhausted_free(consumer, exhausted_of(node));
    }
}

static uint64_t exhausted_seq(const struct tree_node *node)
{
    return CONTAINER_OF(node, struct jetstream_exhausted, node)->seq;
}

uint64_t jetstream_consumer_last_unmatched(struct jetstream_consumer *consumer)
{
    uint64_t last = consumer->heads.until;
    struct jetstream_unacked_message *message = jetstream_unacked_first(&consumer->unacked);
    for (; message; message = jetstream_unacked_next(&consumer->unacked, message))
        if (!jetstream_filter_matches(consumer->filter, message->seq))
            last = MAX(last, (uint64_t)message->seq);
    for (struct tree_node *node = tree_first(&consumer->exhausted); node; node = tree_next(node))
        if (!jetstream_filter_matches(consumer->filter, exhausted_seq(node)))
            last = MAX(last, exhausted_seq(node));
    return last;
}

uint64_t jetstream_consumer_first_held(const struct jetstream_consumer *consumer)
{
    const struct jetstream_unacked_message *first = jetstream_unacked_first(&consumer->unacked);
    const struct tree_node *exhausted = tree_first(&consumer->exhausted);
    if (consumer->heads.until > 0)
        return 0;
    return MIN(first ? first->seq : UINT64_MAX, exhausted ? exhausted_seq(exhausted) : UINT64_MAX);
}

bool jetstream_consumer_holds_up_to(const struct jetstream_consumer *consumer, uint64_t seq)
{
    return jetstream_consumer_first_held(consumer) <= seq;
}

static void trim(struct jetstream_consumer *consumer, uint64_t seq)
{
    jetstream_consumer_heads_trim(consumer, seq);
    exhausted_trim(consumer, seq);
}

bool jetstream_consumer_trimmed(struct jetstream_consumer *consumer, uint64_t seq)
{
    trim(consumer, seq);
    consumer->trimmed_seq = MAX(consumer->trimmed_seq, seq);
    const struct jetstream_unacked_message *first = jetstream_unacked_first(&consumer->unacked);
    return first && first->seq < seq;
}

bool jetstream_consumer_ack_trim(struct jetstream_consumer *consumer)
{
    struct jetstream_unacked_message *first = jetstream_unacked_first(&consumer->unacked);
    if (!first || first->seq >= consumer->trimmed_seq)
        return false;
    jetstream_consumer_ack_drop(consumer, first, true);
    return true;
}

void jetstream_consumer_purged(struct jetstream_consumer *consumer, uint64_t seq)
{
    struct jetstream_unacked_message *first = NULL;
    trim(consumer, seq);
    while ((first = jetstream_unacked_first(&consumer->unacked)) && first->seq < seq) {
        consumer->ack_floor.last_active_ns =
            MAX(consumer->active_ns, consumer->delivered.last_active_ns);
        jetstream_undo_dropping(consumer, first);
        settle(consumer, first);
    }
    jetstream_undo_skipping(consumer, seq);
    consumer->next_seq = MAX(consumer->next_seq, seq);
    consumer->delivered.stream_seq = MAX(consumer->delivered.stream_seq + 1, seq) - 1;
    /* Messages that had reached max_deliver may have kept the floor down. */
    struct jetstream_position *floor = &consumer->ack_floor;
    floor->stream_seq = MAX(floor->stream_seq + 1, seq) - 1;
    if (!first && consumer->exhausted.count == 0) {
        floor->stream_seq = consumer->delivered.stream_seq;
        floor->consumer_seq = consumer->delivered.consumer_seq;
    }
    consumer->version++;
}

void jetstream_consumer_forget_after(struct jetstream_consumer *consumer, uint64_t kept_seq)
{
    struct jetstream_unacked *unacked = &consumer->unacked;
    while (unacked->count > 0 && unacked->messages[unacked->end - 1].seq > kept_seq)
        jetstream_unacked_remove(unacked, &unacked->messages[unacked->end - 1]);
    struct jetstream_exhausted *exhausted = NULL;
    while ((exhausted = exhausted_of(tree_last(&consumer->exhausted))) && exhausted->seq > kept_seq)
        exhausted_free(consumer, exhausted);
    consumer->next_seq = MIN(consumer->next_seq, kept_seq + 1);
    consumer->proven_seq = MIN(consumer->proven_seq, kept_seq + 1);
    consumer->delivered.stream_seq = MIN(consumer->delivered.stream_seq, kept_seq);
    consumer->ack_floor.stream_seq = MIN(consumer->ack_floor.stream_seq, kept_seq);
}

/* A position beyond last_seq was chosen by the client, and so was a start sequence. */
void jetstream_consumer_truncated(struct jetstream_consumer *consumer, uint64_t kept_seq,
                                  uint64_t last_seq)
{
    if (consumer->config->deliver == JETSTREAM_DELIVER_BY_START_SEQUENCE)
        kept_seq = MAX(kept_seq, consumer->config->start_seq - 1);
    if (kept_seq >= last_seq || consumer->next_seq > last_seq + 1)
        return;
    jetstream_consumer_forget_after(consumer, kept_seq);
    consumer->heads.until = MIN(consumer->heads.until, kept_seq);
}
