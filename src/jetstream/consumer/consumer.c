// Consumer lifecycle and selection of the next step.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/consumer/consumer.h"

#include <stdlib.h>

#include "jetstream/consumer/consumer_state.h"
#include "jetstream/gocompat/json.h"
#include "jetstream/gocompat/time.h"
#include "lib/base/base62.h"
#include "lib/base/digits.h"
#include "lib/base/units.h"

/* Delay before retrying a failed allocation. */
#define RETRY_NS (100 * NS_PER_MS_SIGNED)

/* --- random strings --- */

uint64_t jetstream_consumer_random(struct jetstream_consumer *consumer)
{
    uint64_t value = consumer->random += UINT64_C(0x9e3779b97f4a7c15);
    value = (value ^ (value >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
    value = (value ^ (value >> 27)) * UINT64_C(0x94d049bb133111eb);
    return value ^ (value >> 31);
}

void jetstream_consumer_random_text(struct jetstream_consumer *consumer, char *out, size_t size)
{
    for (size_t i = 0; i + 1 < size; i++)
        out[i] = base62_digit(jetstream_consumer_random(consumer));
    out[size - 1] = '\0';
}

/* --- lifecycle --- */

static int compare_exhausted(const struct tree_node *a, const struct tree_node *b)
{
    uint64_t left = CONTAINER_OF(a, struct jetstream_exhausted, node)->seq;
    uint64_t right = CONTAINER_OF(b, struct jetstream_exhausted, node)->seq;
    return left < right ? -1 : left > right;
}

static void use_waits(struct jetstream_consumer *consumer)
{
    const struct jetstream_consumer_config *config = consumer->config;
    if (config->backoff_count > 0)
        jetstream_unacked_set_waits(&consumer->unacked, config->backoff_ns, config->backoff_count);
    else
        jetstream_unacked_set_waits(&consumer->unacked, &config->ack_wait_ns, 1);
}

/* Charges a configuration to the budget, because the client controls its size. */
static bool charge(struct budget *budget, const struct jetstream_consumer_config *config)
{
    return !budget || budget_charge(budget, config->arena.size_total);
}

static void free_config(struct budget *budget, struct jetstream_consumer_config *config)
{
    if (budget)
        budget_release(budget, config->arena.size_total);
    jetstream_consumer_config_free(config);
}

/* Keeps num_replicas within the rules that apply to a new consumer of the stream. */
static void follow_replicas(struct jetstream_consumer *consumer)
{
    struct jetstream_consumer_config *config = consumer->config;
    int64_t replicas = MAX(consumer->stream->replicas, INT64_C(1));
    if (config->replicas > replicas ||
        (config->replicas > 0 && consumer->stream->retention != JETSTREAM_RETENTION_LIMITS))
        config->replicas = replicas;
}

struct jetstream_consumer *jetstream_consumer_new(const struct jetstream_consumer_options *options)
{
    struct jetstream_consumer_config *config = options->take_config;
    struct jetstream_consumer *consumer = NULL;
    if (!charge(options->budget, config)) {
        jetstream_consumer_config_free(config);
        return NULL;
    }
    if (!options->budget || budget_charge(options->budget, sizeof(*consumer)))
        consumer = malloc(sizeof(*consumer));
    if (!consumer) {
        free_config(options->budget, config);
        return NULL;
    }
    *consumer = (struct jetstream_consumer){.config = config,
                                            .stream = options->stream,
                                            .index = options->index,
                                            .budget = options->budget,
                                            .account = options->account,
                                            .domain = options->domain,
                                            .ack_scope = options->ack_scope,
                                            .has_interest = options->has_interest,
                                            .interest_arg = options->interest_arg,
                                            .random = options->random,
                                            .active_ns = options->now_ns,
                                            .pause_until_ns = config->pause_until_ns,
                                            .requests_ns = JETSTREAM_NEVER_NS,
                                            .deadline_ns = options->now_ns};
    consumer->has_pause_advisory = config->pause_until_ns > options->now_ns;
    list_init(&consumer->requests);
    list_init(&consumer->events);
    tree_init(&consumer->exhausted, compare_exhausted);
    jetstream_unacked_init(&consumer->unacked, options->budget, &config->ack_wait_ns, 1);
    use_waits(consumer);
    follow_replicas(consumer);
    jetstream_consumer_push_start(consumer, options->now_ns);
    consumer->filter = jetstream_filter_new(options->index, config->filters, config->filter_count);
    if (!consumer->filter || jetstream_consumer_start(consumer)) {
        jetstream_consumer_free(consumer);
        return NULL;
    }
    consumer->proven_seq = jetstream_consumer_next_seq(consumer);
    return consumer;
}

void jetstream_consumer_free(struct jetstream_consumer *consumer)
{
    if (!consumer)
        return;
    jetstream_consumer_pull_clear(consumer);
    jetstream_consumer_event_free(consumer);
    jetstream_consumer_ack_clear(consumer);
    jetstream_consumer_heads_free(consumer);
    jetstream_unacked_deinit(&consumer->unacked);
    if (consumer->filter)
        jetstream_filter_free(consumer->filter);
    free_config(consumer->budget, consumer->config);
    if (consumer->budget)
        budget_release(consumer->budget, sizeof(*consumer));
    free(consumer);
}

void jetstream_consumer_set_stream(struct jetstream_consumer *consumer,
                                   const struct jetstream_stream_config *stream)
{
    consumer->stream = stream;
    follow_replicas(consumer);
}

void jetstream_consumer_set_reader(struct jetstream_consumer *consumer,
                                   jetstream_consumer_read_fn read, void *arg)
{
    consumer->read = read;
    consumer->read_arg = arg;
}

const struct jetstream_consumer_config *
jetstream_consumer_config_of(const struct jetstream_consumer *consumer)
{
    return consumer->config;
}

enum err jetstream_consumer_configure(struct jetstream_consumer *consumer,
                                      struct jetstream_consumer_config *take_config, int64_t now_ns)
{
    struct jetstream_consumer_config *before = consumer->config;
    if (!charge(consumer->budget, take_config)) {
        jetstream_consumer_config_free(take_config);
        return ERR_NO_MEMORY;
    }
    if (!jetstream_consumer_config_filters_equal(before, take_config)) {
        struct jetstream_filter *filter =
            jetstream_filter_new(consumer->index, take_config->filters, take_config->filter_count);
        if (!filter) {
            free_config(consumer->budget, take_config);
            return ERR_NO_MEMORY;
        }
        jetstream_filter_free(consumer->filter);
        consumer->filter = filter;
        consumer->run = (struct jetstream_filter_range){.next = 0};
        jetstream_consumer_heads_restart(consumer);
        jetstream_consumer_find_skipped(consumer);
    }
    consumer->config = take_config;
    jetstream_consumer_untrack(consumer);
    use_waits(consumer);
    jetstream_consumer_push_start(consumer, now_ns);
    if (!slice_equal(before->deliver_subject, take_config->deliver_subject)) {
        /* The new subscriber has not seen the unacknowledged messages: redeliver them. */
        consumer->push.has_subscriber = false;
        for (struct jetstream_unacked_message *message =
                 jetstream_unacked_first(&consumer->unacked);
             message; message = jetstream_unacked_next(&consumer->unacked, message))
            (void)!jetstream_unacked_enqueue(&consumer->unacked, message);
    }
    if (before->pause_until_ns != take_config->pause_until_ns)
        jetstream_consumer_pause(consumer, take_config->pause_until_ns);
    consumer->active_ns = now_ns;
    consumer->version++;
    free_config(consumer->budget, before);
    return ERR_OK;
}

void jetstream_consumer_pause(struct jetstream_consumer *consumer, int64_t until_ns)
{
    consumer->has_pause_advisory =
        consumer->has_pause_advisory || consumer->pause_until_ns != until_ns;
    consumer->pause_until_ns = until_ns;
    consumer->config->pause_until_ns = until_ns;
    jetstream_consumer_untrack(consumer);
    consumer->version++;
}

static bool reset_refused(struct jetstream_api_error *api_error, const char *why)
{
    jetstream_api_error_format(api_error, JETSTREAM_ERROR_CONSUMER_INVALID_RESET, "%s", why);
    return false;
}

bool jetstream_consumer_reset(struct jetstream_consumer *consumer, uint64_t seq, uint64_t *out_seq,
                              struct jetstream_api_error *api_error)
{
    const struct jetstream_consumer_config *config = consumer->config;
    if (seq == 0) {
        seq = consumer->ack_floor.stream_seq + 1;
    } else if (config->deliver == JETSTREAM_DELIVER_BY_START_SEQUENCE) {
        if (seq < config->start_seq)
            return reset_refused(api_error, "below start seq");
    } else if (config->deliver == JETSTREAM_DELIVER_BY_START_TIME) {
        if (seq < jetstream_index_at_time(consumer->index,
                                          jetstream_time_start_ms(config->start_time_ns)))
            return reset_refused(api_error, "below start time");
    } else if (config->deliver != JETSTREAM_DELIVER_ALL) {
        return reset_refused(api_error, "not allowed");
    }
    /* The copy would pass over older messages that it never got, and the queue would lose them. */
    if (consumer->push.is_copied && seq <= consumer->ack_floor.stream_seq &&
        consumer->stream->retention == JETSTREAM_RETENTION_WORKQUEUE)
        return reset_refused(api_error, "a mirror or source has passed this sequence");
    seq = MIN(seq, JETSTREAM_HEAD_GONE - 1); /* the largest that is stored */
    if (jetstream_consumer_start_again(consumer, seq) != ERR_OK) {
        jetstream_api_error_set(api_error, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
        return false;
    }
    jetstream_consumer_ack_clear(consumer);
    consumer->refused.count = 0;
    consumer->proven_seq = jetstream_consumer_next_seq(consumer);
    consumer->delivered = (struct jetstream_position){.stream_seq = seq - 1};
    consumer->ack_floor = (struct jetstream_position){.stream_seq = seq - 1};
    consumer->version++;
    *out_seq = seq;
    return true;
}

/* --- the next message --- */

/* Looks up the message in the index if only its sequence is known so far. */
static void complete(const struct jetstream_consumer *consumer, struct jetstream_next *next)
{
    if (!next->message.subject.data &&
        jetstream_index_get(consumer->index, next->message.seq, &next->message))
        next->delivery.time_ns = jetstream_time_reported_ns(next->message.time_ms);
}

int64_t jetstream_consumer_size(const struct jetstream_consumer *consumer,
                                struct jetstream_next *next)
{
    const struct jetstream_delivery *delivery = &next->delivery;
    complete(consumer, next);
    size_t ack = strlen("$JS.ACK.......") + consumer->ack_scope.size + consumer->stream->name.size +
                 consumer->config->name.size + digits_count(delivery->count) +
                 digits_count(delivery->stream_seq) + digits_count(delivery->consumer_seq) +
                 digits_count((uint64_t)delivery->time_ns) + digits_count(delivery->pending);
    size_t content = next->message.size - (consumer->stream->storage == JETSTREAM_STORAGE_MEMORY
                                               ? jetstream_index_size_memory(0, 0, 0)
                                               : jetstream_index_size(0, 0, 0));
    if (consumer->config->headers_only)
        content = next->message.subject.size + strlen("NATS/1.0\r\nNats-Msg-Size: \r\n\r\n") +
                  digits_count(content - next->message.subject.size);
    return (int64_t)(content + ack);
}

/* Returns the reason, if any, that blocks all deliveries. */
static enum jetstream_hold find_hold(const struct jetstream_consumer *consumer, int64_t now_ns)
{
    if (now_ns < consumer->pause_until_ns)
        return JETSTREAM_HOLD_PAUSED;
    if (consumer->config->deliver_subject.size == 0)
        return consumer->request_count > 0 ? JETSTREAM_HOLD_NONE : JETSTREAM_HOLD_REQUEST;
    if (consumer->push.is_copied)
        return JETSTREAM_HOLD_COPY;
    if (!consumer->push.has_subscriber)
        return JETSTREAM_HOLD_SUBSCRIBER;
    return consumer->push.window > 0 && consumer->push.window_used > consumer->push.window
               ? JETSTREAM_HOLD_FLOW
               : JETSTREAM_HOLD_NONE;
}

/* Finds the next message to redeliver. */
static enum jetstream_hold find_redelivery(struct jetstream_consumer *consumer,
                                           struct jetstream_next *out)
{
    int64_t deliver_max = consumer->config->max_deliver;
    struct jetstream_unacked_message *redelivery = NULL;
    while ((redelivery = jetstream_unacked_peek_queue(&consumer->unacked))) {
        if (deliver_max > 0 && (int64_t)redelivery->count >= deliver_max) {
            if (!jetstream_consumer_ack_give_up(consumer, redelivery))
                return JETSTREAM_HOLD_MEMORY;
        } else if (!jetstream_index_get(consumer->index, redelivery->seq, &out->message)) {
            jetstream_consumer_ack_drop(consumer, redelivery, true);
        } else {
            break;
        }
    }
    out->redelivery = redelivery;
    return JETSTREAM_HOLD_NONE;
}

static enum jetstream_hold find_new(struct jetstream_consumer *consumer, uint64_t durable_seq,
                                    struct jetstream_next *out)
{
    int64_t pending_max = consumer->config->max_ack_pending;
    if (pending_max > 0 && consumer->unacked.count >= (uint64_t)pending_max)
        return JETSTREAM_HOLD_UNACKED;
    uint64_t seq = consumer->next_seq;
    if (consumer->heads.until == 0 && !consumer->config->replays_original && seq <= durable_seq &&
        jetstream_filter_run(consumer->filter, seq, &consumer->run)) {
        out->message = (struct jetstream_message){.seq = seq};
        return JETSTREAM_HOLD_NONE;
    }
    while ((seq = jetstream_consumer_first_new(consumer)) > 0) {
        if (seq > durable_seq)
            return JETSTREAM_HOLD_DURABLE;
        if (jetstream_index_get(consumer->index, seq, &out->message))
            return JETSTREAM_HOLD_NONE;
        jetstream_consumer_advance(consumer, seq);
    }
    struct jetstream_index_state state;
    jetstream_index_state(consumer->index, &state);
    jetstream_undo_skipping(consumer, state.last_seq + 1);
    consumer->next_seq = MAX(consumer->next_seq, state.last_seq + 1);
    return JETSTREAM_HOLD_MESSAGE;
}

static enum jetstream_hold find_next(struct jetstream_consumer *consumer, uint64_t durable_seq,
                                     struct jetstream_next *out)
{
    enum jetstream_hold hold = JETSTREAM_HOLD_NONE;
    if (!jetstream_consumer_event_reserve(consumer) ||
        (consumer->config->ack != JETSTREAM_ACK_NONE &&
         !jetstream_unacked_reserve(&consumer->unacked)))
        return JETSTREAM_HOLD_MEMORY;
    out->redelivery = NULL;
    if (consumer->unacked.queued > 0)
        hold = find_redelivery(consumer, out);
    if (!hold && !out->redelivery)
        hold = find_new(consumer, durable_seq, out);
    if (hold)
        return hold;
    uint64_t pending =
        out->message.subject.data ? jetstream_consumer_pending(consumer) : consumer->run.pending;
    out->delivery = (struct jetstream_delivery){
        .count = out->redelivery ? (uint64_t)out->redelivery->count + 1 : 1,
        .stream_seq = out->message.seq,
        .consumer_seq = consumer->delivered.consumer_seq + 1,
        .time_ns = jetstream_time_reported_ns(out->message.time_ms),
        .pending = pending - (out->redelivery ? 0 : 1)};
    return JETSTREAM_HOLD_NONE;
}

/* With replay policy original, messages keep the intervals at which they were published. */
static bool is_replay_due(struct jetstream_consumer *consumer, const struct jetstream_next *next,
                          int64_t now_ns)
{
    if (!next->redelivery && next->message.seq > consumer->replay_until)
        consumer->replay_until = 0;
    int64_t distance = next->delivery.time_ns - consumer->replay_message_ns;
    if (consumer->replay_until == 0 || consumer->replay_message_ns == 0 ||
        distance <= NS_PER_MS_SIGNED || consumer->replay_sent_ns + distance <= now_ns)
        return true;
    consumer->hold_until_ns = consumer->replay_sent_ns + distance;
    return false;
}

void jetstream_consumer_delay_set(struct jetstream_consumer *consumer, int64_t delay_ns)
{
    consumer->delay_ns = MAX(delay_ns, 0);
}

void jetstream_consumer_delivered(struct jetstream_consumer *consumer, uint64_t seq, int64_t now_ns)
{
    struct jetstream_position *delivered = &consumer->delivered;
    consumer->version++;
    delivered->consumer_seq++;
    delivered->last_active_ns = now_ns;
    jetstream_consumer_advance(consumer, seq);
    consumer->delivered_before = delivered->stream_seq;
    delivered->stream_seq = seq;
    if (consumer->config->ack != JETSTREAM_ACK_NONE) {
        jetstream_unacked_add(&consumer->unacked, seq, delivered->consumer_seq,
                              now_ns + consumer->delay_ns);
        return;
    }
    consumer->ack_floor.consumer_seq = delivered->consumer_seq;
    consumer->ack_floor.stream_seq = seq;
    jetstream_consumer_event_finished(consumer, seq, seq);
}

static void deliver(struct jetstream_consumer *consumer, const struct jetstream_next *next,
                    int64_t now_ns, struct jetstream_step *out)
{
    out->kind = JETSTREAM_STEP_MESSAGE;
    out->delivery = next->delivery;
    if (next->redelivery) {
        consumer->version++;
        consumer->delivered.consumer_seq++;
        consumer->delivered.last_active_ns = now_ns;
        jetstream_unacked_resend(&consumer->unacked, next->redelivery, now_ns + consumer->delay_ns);
    } else {
        jetstream_consumer_delivered(consumer, next->message.seq, now_ns);
    }
    if (consumer->replay_until > 0) {
        consumer->replay_message_ns = next->delivery.time_ns;
        consumer->replay_sent_ns = now_ns;
    }
}

void jetstream_consumer_skip(struct jetstream_consumer *consumer, uint64_t seq)
{
    struct jetstream_unacked_message *message = jetstream_unacked_find(&consumer->unacked, seq);
    if (message)
        jetstream_consumer_ack_drop(consumer, message, false);
    else
        jetstream_consumer_advance(consumer, seq);
}

void jetstream_consumer_undelivered(struct jetstream_consumer *consumer,
                                    const struct jetstream_delivery *delivery, struct slice to)
{
    uint64_t seq = delivery->stream_seq;
    struct jetstream_unacked_message *message = jetstream_unacked_find(&consumer->unacked, seq);
    bool is_newest = delivery->consumer_seq == consumer->delivered.consumer_seq;
    if (consumer->config->deliver_subject.size > 0)
        consumer->push.has_subscriber = false;
    else
        jetstream_consumer_pull_cancel(consumer, to);
    consumer->version++;
    if (is_newest)
        consumer->delivered.consumer_seq--;
    if (message && delivery->count > 1)
        jetstream_unacked_unsend(&consumer->unacked, message);
    if (delivery->count > 1 || !is_newest || seq + 1 != consumer->next_seq)
        return;
    if (message)
        jetstream_unacked_remove(&consumer->unacked, message);
    jetstream_consumer_rewind(consumer, seq);
    consumer->delivered.stream_seq = consumer->delivered_before;
    if (consumer->config->ack == JETSTREAM_ACK_NONE) {
        consumer->ack_floor.consumer_seq = consumer->delivered.consumer_seq;
        consumer->ack_floor.stream_seq = consumer->delivered.stream_seq;
        jetstream_consumer_event_withdraw(consumer, seq);
    }
}

static enum jetstream_hold try_deliver(struct jetstream_consumer *consumer, uint64_t durable_seq,
                                       int64_t now_ns, struct jetstream_step *out)
{
    struct jetstream_next next;
    enum jetstream_hold hold = find_hold(consumer, now_ns);
    if (!hold)
        hold = find_next(consumer, durable_seq, &next);
    if (hold)
        return hold;
    CHECK(next.redelivery || next.message.seq <= durable_seq); /* invariant 1 */
    if (consumer->config->replays_original && !is_replay_due(consumer, &next, now_ns))
        return JETSTREAM_HOLD_REPLAY;
    enum err err = consumer->read ? consumer->read(consumer->read_arg, next.message.seq) : ERR_OK;
    if (err)
        return err == ERR_NO_MEMORY ? JETSTREAM_HOLD_MEMORY : JETSTREAM_HOLD_READ;
    *out = (struct jetstream_step){.kind = JETSTREAM_STEP_MESSAGE};
    if (consumer->config->deliver_subject.size == 0) {
        if (!jetstream_consumer_pull_take(consumer, &next, now_ns, out))
            return JETSTREAM_HOLD_FIT;
        deliver(consumer, &next, now_ns, out);
        return JETSTREAM_HOLD_NONE;
    }
    if (!jetstream_consumer_push_allowed(consumer, &next, now_ns))
        return JETSTREAM_HOLD_RATE;
    out->to = consumer->config->deliver_subject;
    deliver(consumer, &next, now_ns, out);
    jetstream_consumer_push_sent(consumer, &next, now_ns);
    return JETSTREAM_HOLD_NONE;
}

/* --- time --- */

/* Returns the time at which the consumer expires through inactivity. */
static int64_t inactive_at(const struct jetstream_consumer *consumer)
{
    const struct jetstream_consumer_config *config = consumer->config;
    bool is_pull = config->deliver_subject.size == 0;
    if (config->inactive_ns <= 0 || consumer->push.is_copied ||
        (!is_pull && consumer->push.has_subscriber))
        return JETSTREAM_NEVER_NS;
    int64_t at = jetstream_consumer_after(consumer->active_ns, config->inactive_ns);
    /* A client may still be processing the messages it has received. */
    if (is_pull && consumer->unacked.count > 0)
        at =
            jetstream_consumer_after(at, consumer->unacked.waits[consumer->unacked.wait_count - 1]);
    return at;
}

static void report_pause(struct jetstream_consumer *consumer, int64_t now_ns)
{
    bool is_paused = now_ns < consumer->pause_until_ns;
    bool is_over = consumer->pause_until_ns > 0 && !is_paused;
    if (consumer->has_pause_advisory || is_over) {
        struct jetstream_advisory_draft draft;
        struct json_writer *w = jetstream_consumer_event_begin(
            consumer, &draft, "ADVISORY.CONSUMER.PAUSE", "advisory.v1.consumer_pause");
        json_bool(w, "paused", is_paused);
        jetstream_json_time(w, "pause_until", consumer->pause_until_ns);
        jetstream_consumer_event_advisory(consumer, &draft);
    }
    consumer->has_pause_advisory = false;
    if (is_over)
        consumer->pause_until_ns = 0;
}

/* Handles trimming and expired timers before a delivery. Returns false if out of memory. */
static bool prepare(struct jetstream_consumer *consumer, int64_t now_ns)
{
    if (consumer->trimmed_seq > 0 && jetstream_consumer_ack_trim(consumer))
        return true;
    if (consumer->pause_until_ns > 0 || consumer->has_pause_advisory)
        report_pause(consumer, now_ns);
    if (consumer->pin[0])
        jetstream_consumer_pin_expire(consumer, now_ns);
    return consumer->unacked.count == 0 || jetstream_consumer_ack_expire(consumer, now_ns);
}

/* Handles the heartbeats and expiries that are due when no message can be delivered. */
static void poll_idle(struct jetstream_consumer *consumer, int64_t now_ns)
{
    enum jetstream_hold hold = consumer->hold;
    /* While max_ack_pending blocks delivery, no_wait requests keep waiting until some request is
     * due for a heartbeat or expires. Clients of nats-server rely on this. */
    bool is_end = hold == JETSTREAM_HOLD_MESSAGE || hold == JETSTREAM_HOLD_PAUSED ||
                  hold == JETSTREAM_HOLD_FIT ||
                  (hold == JETSTREAM_HOLD_UNACKED && now_ns >= consumer->requests_ns);
    if (consumer->request_count > 0)
        jetstream_consumer_pull_poll(consumer, is_end, now_ns);
    jetstream_consumer_push_poll(consumer, now_ns);
    if (now_ns >= inactive_at(consumer)) {
        jetstream_consumer_pull_check(consumer, now_ns);
        if (consumer->request_count == 0)
            jetstream_consumer_event_expired(consumer);
        consumer->active_ns = now_ns;
    }
}

static int64_t find_deadline(struct jetstream_consumer *consumer, int64_t now_ns)
{
    int64_t at = MIN(inactive_at(consumer), jetstream_unacked_deadline(&consumer->unacked));
    if (consumer->pause_until_ns > 0)
        at = MIN(at, consumer->pause_until_ns);
    if (consumer->request_count > 0)
        at = MIN(at, consumer->requests_ns);
    if (consumer->pin[0])
        at = MIN(at, consumer->pin_until_ns);
    if (consumer->push.has_subscriber)
        at = MIN(at, consumer->push.heartbeat_ns);
    if (consumer->hold == JETSTREAM_HOLD_RATE || consumer->hold == JETSTREAM_HOLD_REPLAY)
        at = MIN(at, consumer->hold_until_ns);
    if (consumer->hold == JETSTREAM_HOLD_MEMORY)
        at = now_ns + RETRY_NS;
    return MAX(at, now_ns + 1);
}

bool jetstream_consumer_next(struct jetstream_consumer *consumer, uint64_t durable_seq,
                             int64_t now_ns, struct jetstream_step *out)
{
    if (consumer->served) {
        jetstream_consumer_pull_free(consumer, consumer->served);
        consumer->served = NULL;
    }
    while (!jetstream_consumer_event_next(consumer, out)) {
        bool has_memory = prepare(consumer, now_ns);
        if (!list_empty(&consumer->events))
            continue;
        consumer->hold =
            has_memory ? try_deliver(consumer, durable_seq, now_ns, out) : JETSTREAM_HOLD_MEMORY;
        if (!consumer->hold)
            return true;
        if (list_empty(&consumer->events))
            poll_idle(consumer, now_ns);
        if (list_empty(&consumer->events)) {
            consumer->deadline_ns = find_deadline(consumer, now_ns);
            return false;
        }
    }
    return true;
}

void jetstream_consumer_shift(struct jetstream_consumer *consumer, int64_t delta_ns)
{
    int64_t *times[] = {
        &consumer->active_ns,         &consumer->hold_until_ns,      &consumer->deadline_ns,
        &consumer->replay_sent_ns,    &consumer->checked_ns,         &consumer->requests_ns,
        &consumer->push.heartbeat_ns, &consumer->push.rate_until_ns, &consumer->pin_until_ns};
    for (size_t i = 0; i < COUNT_OF(times); i++)
        jetstream_consumer_shift_time(times[i], delta_ns);
    jetstream_consumer_pull_shift(consumer, delta_ns);
    jetstream_unacked_shift(&consumer->unacked, delta_ns);
    consumer->version += consumer->unacked.count > 0;
}

int64_t jetstream_consumer_deadline(const struct jetstream_consumer *consumer)
{
    return consumer->deadline_ns;
}

bool jetstream_consumer_needs(struct jetstream_consumer *consumer, uint64_t seq)
{
    if (!jetstream_filter_matches(consumer->filter, seq))
        return false;
    if (consumer->heads.until > 0 ? seq > consumer->heads.until : seq >= consumer->next_seq)
        return true;
    return jetstream_consumer_heads_has(consumer, seq) ||
           jetstream_unacked_find(&consumer->unacked, seq) ||
           jetstream_consumer_exhausted_find(consumer, seq);
}

bool jetstream_consumer_has_finished(struct jetstream_consumer *consumer, uint64_t seq)
{
    return seq >= consumer->proven_seq && jetstream_filter_matches(consumer->filter, seq) &&
           !jetstream_consumer_needs(consumer, seq);
}

bool jetstream_consumer_is_waiting(const struct jetstream_consumer *consumer)
{
    int64_t pending_max = consumer->config->max_ack_pending;
    return !find_hold(consumer, 0) &&
           (pending_max <= 0 || consumer->unacked.count < (uint64_t)pending_max);
}
