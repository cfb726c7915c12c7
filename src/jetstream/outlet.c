// Executes the steps of consumers: sends messages and statuses, and removes finished messages.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/outlet.h"

#include <stdlib.h>

#include "base/subject.h"
#include "broker/guard.h"
#include "jetstream/advisory.h"
#include "jetstream/concern.h"
#include "jetstream/inlet.h"
#include "jetstream/limits.h"
#include "jetstream/maker.h"
#include "jetstream/memo.h"
#include "jetstream/release.h"
#include "jetstream/stream.h"
#include "jetstream/stretch.h"

/* Estimated bytes for a consumer's filter entries, its lines in /metrics and malloc overhead. */
#define SMALL_PARTS_SIZE 1536

#define LOOK_EVERY 32                  /* steps between clock checks */
#define RETRY_NS   INT64_C(1000000000) /* interval for rechecking denied deliveries */

static struct jetstream_outlet *outlet_at(struct tree_node *node)
{
    return node ? CONTAINER_OF(node, struct jetstream_outlet, node) : NULL;
}

int jetstream_outlet_compare(const struct tree_node *a, const struct tree_node *b)
{
    return slice_compare(CONTAINER_OF(a, struct jetstream_outlet, node)->name,
                         CONTAINER_OF(b, struct jetstream_outlet, node)->name);
}

struct jetstream_outlet *jetstream_outlet_find(const struct jetstream_stream *stream,
                                               struct slice name)
{
    struct jetstream_outlet key = {.name = name};
    return outlet_at(tree_find(&stream->outlets, &key.node));
}

struct jetstream_outlet *jetstream_outlet_after(const struct jetstream_stream *stream,
                                                struct slice name)
{
    struct jetstream_outlet key = {.name = name};
    struct tree_node *node =
        name.data ? tree_at_least(&stream->outlets, &key.node) : tree_first(&stream->outlets);
    if (node && name.data && slice_equal(outlet_at(node)->name, name))
        node = tree_next(node);
    return outlet_at(node);
}

struct jetstream_outlet *jetstream_outlet_next(const struct jetstream_outlet *outlet)
{
    return outlet_at(tree_next(&outlet->node));
}

size_t jetstream_outlet_count(const struct jetstream_stream *stream)
{
    return stream->outlets.count;
}

static bool filters_match(const struct jetstream_consumer_config *config, struct slice subject)
{
    for (size_t i = 0; i < config->filter_count; i++)
        if (subject_matches(subject, config->filters[i]))
            return true;
    return config->filter_count == 0;
}

bool jetstream_outlet_is_needed(struct jetstream_stream *stream, uint64_t seq)
{
    struct jetstream_message message;
    const struct interest_match *match = NULL;
    if (stream->is_suspended)
        return true; /* a lost consumer may need it */
    bool is_known = stream->concerns && jetstream_index_get(stream->index, seq, &message) &&
                    jetstream_concern_find(stream, message.subject, &match);
    for (uint32_t i = 0; is_known && i < match->plain_count; i++)
        if (jetstream_consumer_needs(jetstream_concern_outlet(match->plain[i])->consumer, seq))
            return true;
    struct tree_node *node = is_known ? NULL : tree_first(&stream->outlets);
    for (; node; node = tree_next(node))
        if (jetstream_consumer_needs(outlet_at(node)->consumer, seq))
            return true;
    return jetstream_inlet_needs(stream, seq);
}

bool jetstream_outlet_is_wanted(const struct jetstream_stream *stream, struct slice subject)
{
    const struct interest_match *match = NULL;
    bool is_known = jetstream_concern_find(stream, subject, &match);
    if (is_known && match->plain_count > 0)
        return true;
    struct tree_node *node = is_known ? NULL : tree_first(&stream->outlets);
    for (; node; node = tree_next(node))
        if (filters_match(jetstream_consumer_config_of(outlet_at(node)->consumer), subject))
            return true;
    return jetstream_inlet_wants(stream, subject);
}

/* --- steps ------------------------------------------------------------------------------------ */

/* Returns the header block with lines appended. */
static struct slice header_with(struct slice header, const struct text *lines, struct text *out)
{
    if (header.size > 2)
        text_add(out, slice_make(header.data, header.size - 2));
    else
        text_add_text(out, "NATS/1.0\r\n");
    text_add(out, text_slice(lines));
    text_add_text(out, "\r\n");
    return text_slice(out);
}

/* Returns the message's headers plus those added by the consumer, stored in *out. Null if out of
 * memory. */
static struct slice header_for(const struct jetstream_outlet *outlet,
                               const struct jetstream_parts *parts, struct text *out)
{
    const struct jetstream_step *step = &outlet->step;
    struct text lines;
    text_init(&lines);
    if (jetstream_consumer_config_of(outlet->consumer)->headers_only)
        text_add_format(&lines, "Nats-Msg-Size: %zu\r\n", parts->payload.size);
    if (step->pin_id.data)
        text_add_format(&lines, "Nats-Pin-Id: %.*s\r\n", (int)step->pin_id.size,
                        (const char *)step->pin_id.data);
    struct slice header = header_with(parts->header, &lines, out);
    bool has_failed = lines.failed || out->failed;
    text_deinit(&lines);
    return has_failed ? SLICE_NULL : header;
}

static void send_message(struct jetstream_outlet *outlet, const struct jetstream_found *found)
{
    const struct jetstream_step *step = &outlet->step;
    struct jetstream *js = outlet->stream->js;
    bool headers_only = jetstream_consumer_config_of(outlet->consumer)->headers_only;
    bool has_more = headers_only || step->pin_id.data;
    struct text header;
    struct exchange_letter letter = {
        .account = outlet->stream->account->number,
        .to = step->to,
        .subject = found->parts.subject,
        .reply = jetstream_ack_text_make(&js->ack_text, outlet->stream->config->name, outlet->name,
                                         &step->delivery, found->time_ms),
        .header = found->parts.header,
        .payload = headers_only ? SLICE_LITERAL("") : found->parts.payload,
        .is_last = step->is_last,
    };
    if (has_more) {
        text_init(&header);
        letter.header = header_for(outlet, &found->parts, &header);
    }
    if (letter.reply.data && letter.header.data &&
        (outlet->is_denied || !js->exchange->ops->publish(js->exchange, &letter))) {
        jetstream_consumer_undelivered(outlet->consumer, &step->delivery, step->to);
        outlet->is_refused =
            jetstream_consumer_config_of(outlet->consumer)->deliver_subject.size > 0;
    }
    if (has_more)
        text_deinit(&header);
}

static void finish(struct jetstream_outlet *outlet)
{
    struct jetstream_stream *stream = outlet->stream;
    const struct jetstream_consumer_config *config = jetstream_consumer_config_of(outlet->consumer);
    struct jetstream_message message;
    if (stream->config->retention == JETSTREAM_RETENTION_LIMITS)
        return;
    uint64_t last = outlet->step.delivery.stream_seq;
    uint64_t seq = jetstream_index_next(stream->index, outlet->step.finished_first);
    for (; seq > 0 && seq <= last; seq = jetstream_index_next(stream->index, seq + 1)) {
        bool is_due = stream->config->retention == JETSTREAM_RETENTION_INTEREST ||
                      (jetstream_index_get(stream->index, seq, &message) &&
                       filters_match(config, message.subject));
        if (is_due && (seq <= stream->release.held_seq ? jetstream_release_is_due(stream, seq)
                                                       : !jetstream_outlet_is_needed(stream, seq)))
            (void)jetstream_limits_remove(stream, seq);
    }
}

static enum err read_message(void *arg, uint64_t seq)
{
    struct jetstream_outlet *outlet = arg;
    list_remove(&outlet->wait.node);
    enum err err = jetstream_read_get(outlet->stream, seq, true, &outlet->wait, &outlet->found);
    if (err == ERR_AGAIN)
        outlet->read_ns = jetstream_state_now_ns(outlet->stream->js);
    else if (err == ERR_NOT_FOUND)
        outlet->lost_seq = seq;
    return err;
}

static void do_status(struct jetstream_outlet *outlet)
{
    struct exchange *exchange = outlet->stream->js->exchange;
    struct exchange_letter letter = {.account = outlet->stream->account->number,
                                     .to = outlet->step.to,
                                     .reply = outlet->step.reply,
                                     .header = outlet->step.text};
    /* Every status but 100, which is a heartbeat or flow control, ends a pull request. */
    letter.is_last = letter.header.data[sizeof("NATS/1.0")] != '1';
    (void)exchange->ops->publish(exchange, &letter);
}

/* Returns false if the dispatcher was deleted. */
static bool do_step(struct jetstream_outlet *outlet)
{
    const struct jetstream_step *step = &outlet->step;
    switch (step->kind) {
    case JETSTREAM_STEP_MESSAGE:
        send_message(outlet, &outlet->found);
        return true;
    case JETSTREAM_STEP_STATUS:
        do_status(outlet);
        return true;
    case JETSTREAM_STEP_ACKED:
        jetstream_memo_acked(outlet, step->to);
        return true;
    case JETSTREAM_STEP_ADVISORY:
        jetstream_advisory_send(outlet->stream->js, outlet->stream->account->number, step->to,
                                step->type, step->text);
        return true;
    case JETSTREAM_STEP_FINISHED:
        finish(outlet);
        return true;
    case JETSTREAM_STEP_EXPIRED:
        jetstream_outlet_delete(outlet);
        return false;
    }
    return true;
}

static void set_timer(struct jetstream_outlet *outlet)
{
    struct core *core = outlet->stream->js->core;
    int64_t deadline_ns = jetstream_consumer_deadline(outlet->consumer);
    if (outlet->is_denied || outlet->is_refused)
        deadline_ns = MIN(deadline_ns, jetstream_state_now_ns(outlet->stream->js) + RETRY_NS);
    if (deadline_ns == INT64_MAX) {
        core_timer_cancel(core, &outlet->timer);
        return;
    }
    int64_t wait_ns = MAX(deadline_ns - jetstream_state_now_ns(outlet->stream->js), INT64_C(0));
    core_timer_set(core, &outlet->timer, core_now_ns(core) + (uint64_t)wait_ns);
}

/* Updates whether a push consumer has a subscriber that it may deliver to. */
static void set_interest(struct jetstream_outlet *outlet)
{
    struct jetstream *js = outlet->stream->js;
    struct exchange *exchange = js->exchange;
    struct slice group = jetstream_consumer_config_of(outlet->consumer)->deliver_group;
    bool is_there =
        !outlet->is_denied && exchange->ops->wants_as(exchange, outlet->stream->account->number,
                                                      outlet->watch.subject, group);
    outlet->is_refused = false;
    jetstream_consumer_interest(outlet->consumer, is_there, jetstream_state_now_ns(js));
}

/* Keeps the dispatcher in the stream's waiting list while its consumer waits for messages. */
static void set_hungry(struct jetstream_outlet *outlet)
{
    bool is_hungry = jetstream_consumer_is_hungry(outlet->consumer);
    if (is_hungry && list_empty(&outlet->hungry))
        list_push_back(&outlet->stream->hungry, &outlet->hungry);
    else if (!is_hungry)
        list_remove(&outlet->hungry);
}

void jetstream_outlet_judge(struct jetstream_outlet *outlet)
{
    const struct jetstream_stream *stream = outlet->stream;
    struct core *core = stream->js->core;
    const struct jetstream_consumer_config *config = jetstream_consumer_config_of(outlet->consumer);
    uint64_t generation = broker_guard_generation(core);
    bool was_denied = outlet->is_denied;
    bool has_maker = config->deliver_subject.data && config->mandate.size > 0;
    if (outlet->guard_generation == generation &&
        !(has_maker && jetstream_maker_is_old(stream->js, &outlet->maker)))
        return;
    if (outlet->guard_generation != generation && !config->deliver_subject.data)
        jetstream_consumer_time_out(outlet->consumer);
    outlet->guard_generation = generation;
    outlet->is_denied = has_maker && !jetstream_maker_reads(stream, config->mandate,
                                                            stream->topic->name, &outlet->maker);
    if (outlet->is_denied != was_denied)
        set_interest(outlet);
    struct slice maker = jetstream_maker_name(config->mandate);
    if (outlet->is_denied && !was_denied)
        log_warn(core_logger(core), "jetstream",
                 "push consumer delivers nothing: its creator may not read the stream stream=%.*s "
                 "consumer=%.*s maker=%.*s",
                 (int)stream->name.size, (const char *)stream->name.data, (int)outlet->name.size,
                 (const char *)outlet->name.data, (int)maker.size, (const char *)maker.data);
}

bool jetstream_outlet_is_counted(struct jetstream_outlet *outlet)
{
    int64_t now_ns = jetstream_state_now_ns(outlet->stream->js);
    while (!jetstream_consumer_count_some(outlet->consumer, now_ns))
        if (core_time_is_up(outlet->stream->js->core))
            return false;
    return true;
}

static void outlet_run(struct core *core, struct core_task *task)
{
    struct jetstream_outlet *outlet = CONTAINER_OF(task, struct jetstream_outlet, task);
    struct jetstream *js = outlet->stream->js;
    struct exchange *exchange = js->exchange;
    /* A pull request gets the message that was being read for it, even if it has since expired. */
    bool has_read = outlet->read_ns > 0;
    int64_t now_ns = has_read ? outlet->read_ns : jetstream_state_now_ns(js);
    outlet->read_ns = 0;
    if (!jetstream_stream_is_free(outlet->stream))
        return; /* it is woken when the stream is available */
    if (!jetstream_outlet_is_counted(outlet)) {
        core_task_post_long(core, task);
        return;
    }
    jetstream_outlet_judge(outlet);
    jetstream_ack_text_reset(&js->ack_text);
    size_t left = JETSTREAM_STRETCH_ANY;
    for (unsigned i = 1;; i++) {
        /* A pending or failed read is handled by a single step, not by a delivery run. */
        bool is_single = (has_read && i == 1) || !list_empty(&outlet->wait.node);
        bool has_stretch = !is_single && jetstream_stretch_send(outlet, now_ns, &left) > 0;
        if (left == 0 || ((has_stretch || i % LOOK_EVERY == 0) && core_time_is_up(core))) {
            core_task_post(core, task);
            exchange->ops->flush(exchange);
            jetstream_memo_soon(outlet); /* a client that prefetches never lets it go idle */
            return;
        }
        if (!jetstream_consumer_next(outlet->consumer, outlet->stream->durable_seq, now_ns,
                                     &outlet->step)) {
            if (outlet->lost_seq == 0)
                break;
            jetstream_limits_lose(outlet->stream, outlet->lost_seq);
            outlet->lost_seq = 0;
            continue;
        }
        if (!do_step(outlet)) {
            exchange->ops->flush(exchange);
            return;
        }
    }
    exchange->ops->flush(exchange);
    set_hungry(outlet);
    set_timer(outlet);
    jetstream_memo_soon(outlet);
}

void jetstream_outlet_wake(struct jetstream_outlet *outlet)
{
    /* A dispatcher that waits for a read resumes when the read completes. */
    if (list_empty(&outlet->wait.node))
        core_task_post(outlet->stream->js->core, &outlet->task);
}

void jetstream_outlet_wake_soon(struct jetstream_outlet *outlet)
{
    if (list_empty(&outlet->wait.node))
        core_task_post_end(outlet->stream->js->core, &outlet->task, 1);
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct jetstream_outlet *outlet = CONTAINER_OF(timer, struct jetstream_outlet, timer);
    /* The watch does not report a second subscriber, which may have a permission the first
     * lacks. */
    if (outlet->is_refused)
        set_interest(outlet);
    jetstream_outlet_wake(outlet);
}

static void message_ready(struct jetstream_wait *wait)
{
    struct jetstream_outlet *outlet = CONTAINER_OF(wait, struct jetstream_outlet, wait);
    core_task_post(outlet->stream->js->core, &outlet->task);
}

static void interest_changed(struct exchange_watch *watch)
{
    struct jetstream_outlet *outlet = CONTAINER_OF(watch, struct jetstream_outlet, watch);
    core_task_post(outlet->stream->js->core, &outlet->interest_task);
}

static void look_at_interest(struct jetstream_outlet *outlet)
{
    set_interest(outlet);
    jetstream_outlet_wake(outlet);
}

static void interest_run(struct core *core, struct core_task *task)
{
    look_at_interest(CONTAINER_OF(task, struct jetstream_outlet, interest_task));
}

/* --- lifecycle -------------------------------------------------------------------------------- */

static void watch_start(struct jetstream_outlet *outlet)
{
    struct exchange *exchange = outlet->stream->js->exchange;
    struct slice subject = jetstream_consumer_config_of(outlet->consumer)->deliver_subject;
    exchange->ops->unwatch(exchange, &outlet->watch);
    if (!subject.data)
        return;
    outlet->watch.account = outlet->stream->account->number;
    outlet->watch.subject = subject;
    outlet->watch.changed = interest_changed;
    exchange->ops->watch(exchange, &outlet->watch);
    look_at_interest(outlet);
}

void jetstream_outlet_configured(struct jetstream_outlet *outlet)
{
    outlet->name = jetstream_consumer_config_of(outlet->consumer)->name;
    outlet->guard_generation = 0;
    outlet->maker = (struct jetstream_maker){.until_ms = 0};
    jetstream_concern_join(outlet);
    watch_start(outlet);
    jetstream_outlet_wake(outlet);
}

bool jetstream_outlet_wants(void *arg, struct slice reply)
{
    const struct jetstream_stream *stream = arg;
    struct exchange *exchange = stream->js->exchange;
    return exchange->ops->wants(exchange, stream->account->number, reply);
}

struct jetstream_outlet *jetstream_outlet_new(struct jetstream_stream *stream,
                                              struct jetstream_consumer *take_consumer,
                                              int64_t created_ns)
{
    struct jetstream_outlet *outlet = calloc(1, sizeof(*outlet));
    if (!outlet) {
        jetstream_consumer_free(take_consumer);
        return NULL;
    }
    outlet->stream = jetstream_stream_ref(stream);
    outlet->consumer = take_consumer;
    outlet->name = jetstream_consumer_config_of(take_consumer)->name;
    outlet->created_ns = created_ns;
    outlet->overhead.budget = stream->js->budget;
    budget_overhead_set(&outlet->overhead, sizeof(*outlet) + SMALL_PARTS_SIZE);
    outlet->wait.ready = message_ready;
    jetstream_consumer_set_reader(take_consumer, read_message, outlet);
    list_init(&outlet->wait.node);
    list_init(&outlet->watch.node);
    list_init(&outlet->hungry);
    list_init(&outlet->acked);
    core_task_init(&outlet->task, outlet_run);
    core_task_init(&outlet->interest_task, interest_run);
    core_timer_init(&outlet->timer, timer_run);
    jetstream_memo_init(outlet);
    CHECK(!tree_insert(&stream->outlets, &outlet->node));
    jetstream_concern_join(outlet);
    watch_start(outlet);
    jetstream_outlet_wake(outlet);
    return outlet;
}

void jetstream_outlet_close(struct jetstream_outlet *outlet, const char *status)
{
    struct jetstream_stream *stream = outlet->stream;
    struct exchange *exchange = stream->js->exchange;
    if (status) {
        jetstream_consumer_set_reader(outlet->consumer, NULL, NULL);
        jetstream_consumer_end(outlet->consumer, status);
        while (jetstream_consumer_next(outlet->consumer, 0, jetstream_state_now_ns(stream->js),
                                       &outlet->step))
            if (outlet->step.kind == JETSTREAM_STEP_STATUS)
                do_status(outlet);
        exchange->ops->flush(exchange);
    }
    exchange->ops->unwatch(exchange, &outlet->watch);
    list_remove(&outlet->wait.node);
    list_remove(&outlet->hungry);
    core_task_cancel(&outlet->task);
    core_task_cancel(&outlet->interest_task);
    core_timer_cancel(stream->js->core, &outlet->timer);
    jetstream_memo_deinit(outlet);
    jetstream_concern_leave(outlet);
    if (stream->js->ack_outlet == outlet)
        stream->js->ack_outlet = NULL;
    tree_remove(&stream->outlets, &outlet->node);
    jetstream_consumer_free(outlet->consumer);
    budget_overhead_set(&outlet->overhead, 0);
    free(outlet);
    jetstream_stream_unref(stream);
}

void jetstream_outlet_delete(struct jetstream_outlet *outlet)
{
    struct jetstream_stream *stream = outlet->stream;
    jetstream_advisory_consumer(outlet, JETSTREAM_ADVISORY_DELETED);
    jetstream_memo_erase(outlet);
    jetstream_outlet_close(outlet, "409 Consumer Deleted");
    if (stream->config->retention == JETSTREAM_RETENTION_INTEREST)
        jetstream_release_start(stream);
}

/* --- notifications from the stream ------------------------------------------------------------ */

static void send_dismissal(void *arg, struct slice reply, struct slice header)
{
    const struct jetstream_stream *stream = arg;
    struct exchange *exchange = stream->js->exchange;
    struct exchange_letter letter = {
        .account = stream->account->number, .to = reply, .header = header, .is_last = true};
    (void)exchange->ops->publish(exchange, &letter);
}

void jetstream_outlet_dismiss(struct jetstream_stream *stream)
{
    for (struct tree_node *node = tree_first(&stream->outlets); node; node = tree_next(node))
        jetstream_consumer_dismiss(outlet_at(node)->consumer, send_dismissal, stream);
}

void jetstream_outlet_reconfigured(struct jetstream_stream *stream)
{
    for (struct tree_node *node = tree_first(&stream->outlets); node; node = tree_next(node))
        jetstream_consumer_set_stream(outlet_at(node)->consumer, stream->config);
}

void jetstream_outlet_removed(struct jetstream_stream *stream, uint64_t seq)
{
    for (struct tree_node *node = tree_first(&stream->outlets); node; node = tree_next(node))
        if (jetstream_consumer_removed(outlet_at(node)->consumer, seq))
            jetstream_outlet_wake(outlet_at(node));
}

void jetstream_outlet_trimmed(struct jetstream_stream *stream, uint64_t seq)
{
    for (struct tree_node *node = tree_first(&stream->outlets); node; node = tree_next(node))
        if (jetstream_consumer_trimmed(outlet_at(node)->consumer, seq))
            jetstream_outlet_wake(outlet_at(node));
}

void jetstream_outlet_purged(struct jetstream_stream *stream, uint64_t seq)
{
    for (struct tree_node *node = tree_first(&stream->outlets); node; node = tree_next(node)) {
        jetstream_consumer_purged(outlet_at(node)->consumer, seq);
        jetstream_outlet_wake(outlet_at(node));
    }
}

/* Wakes the dispatchers whose filters match the message. Returns false if no lookup is possible. */
static bool wake_concerned(struct jetstream_stream *stream, uint64_t seq)
{
    struct jetstream_message message;
    const struct interest_match *match = NULL;
    if (!jetstream_index_get(stream->index, seq, &message))
        return true;
    if (!jetstream_concern_find(stream, message.subject, &match))
        return false;
    for (uint32_t i = 0; i < match->plain_count; i++) {
        struct jetstream_outlet *outlet = jetstream_concern_outlet(match->plain[i]);
        if (list_empty(&outlet->hungry))
            continue;
        list_remove(&outlet->hungry);
        jetstream_outlet_wake(outlet);
    }
    return true;
}

void jetstream_outlet_news(struct jetstream_stream *stream)
{
    struct list *node;
    uint64_t seq = stream->told_seq + 1;
    stream->told_seq = stream->durable_seq;
    while (stream->concerns && seq <= stream->durable_seq && wake_concerned(stream, seq))
        seq++;
    while (seq <= stream->durable_seq && (node = list_pop_front(&stream->hungry)))
        jetstream_outlet_wake(LIST_ENTRY(node, struct jetstream_outlet, hungry));
}
