// Executes the steps of consumers, and passes the changes of their stream to them.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/delivery/dispatcher.h"

#include <stdlib.h>

#include "broker/asker.h"
#include "broker/authorizer.h"
#include "broker/run_as.h"
#include "jetstream/delivery/consumer_match.h"
#include "jetstream/delivery/delivery_run.h"
#include "jetstream/delivery/dispatcher_record.h"
#include "jetstream/stream/advisory.h"
#include "jetstream/stream/creator.h"
#include "jetstream/stream/crowd.h"
#include "jetstream/stream/mask.h"
#include "jetstream/stream/sharing.h"
#include "jetstream/stream/stream.h"
#include "lib/base/shrinkable.h"
#include "lib/bus/peers.h"

/* Estimated bytes for a consumer's filter entries, its lines in /metrics and malloc overhead. */
#define SMALL_PARTS_SIZE 1536

#define CLOCK_CHECK_EVERY SHRINKABLE("jetstream/delivery: steps", 32u, 2)
#define RETRY_NS          INT64_C(1000000000) /* interval for rechecking denied deliveries */
#define JUMP_NS           INT64_C(1000000000) /* a smaller change of the clock is ignored */

#define ASKER_NOBODY UINT64_C(4) /* broker_asker_of() never returns it */

static struct jetstream_dispatcher *dispatcher_at(struct tree_node *node)
{
    return node ? CONTAINER_OF(node, struct jetstream_dispatcher, node) : NULL;
}

static int compare(const struct tree_node *a, const struct tree_node *b)
{
    return slice_compare(CONTAINER_OF(a, struct jetstream_dispatcher, node)->name,
                         CONTAINER_OF(b, struct jetstream_dispatcher, node)->name);
}

struct jetstream_dispatcher *jetstream_dispatcher_find(const struct jetstream_stream *stream,
                                                       struct slice name)
{
    struct jetstream_dispatcher key = {.name = name};
    return dispatcher_at(tree_find(&stream->dispatchers->by_name, &key.node));
}

struct jetstream_dispatcher *jetstream_dispatcher_after(const struct jetstream_stream *stream,
                                                        struct slice name)
{
    struct jetstream_dispatcher key = {.name = name};
    struct tree_node *node = name.data ? tree_at_least(&stream->dispatchers->by_name, &key.node)
                                       : tree_first(&stream->dispatchers->by_name);
    if (node && name.data && slice_equal(dispatcher_at(node)->name, name))
        node = tree_next(node);
    return dispatcher_at(node);
}

struct jetstream_dispatcher *
jetstream_dispatcher_next(const struct jetstream_dispatcher *dispatcher)
{
    return dispatcher_at(tree_next(&dispatcher->node));
}

size_t jetstream_dispatcher_count(const struct jetstream_stream *stream)
{
    return stream->dispatchers->by_name.count;
}

static int64_t clock_of(const struct jetstream *js)
{
    return jetstream_state_now_ns(js) - (int64_t)core_now_ns(js->core);
}

int64_t jetstream_dispatcher_now_ns(struct jetstream_dispatcher *dispatcher)
{
    int64_t jump_ns = clock_of(dispatcher->stream->js) - dispatcher->clock_ns;
    if (jump_ns > JUMP_NS || jump_ns < -JUMP_NS) {
        dispatcher->clock_ns += jump_ns;
        dispatcher->read_ns = 0;
        jetstream_consumer_shift(dispatcher->consumer, jump_ns);
    }
    return jetstream_state_now_ns(dispatcher->stream->js);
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
static struct slice header_for(const struct jetstream_dispatcher *dispatcher,
                               const struct jetstream_parts *parts, struct text *out)
{
    const struct jetstream_step *step = &dispatcher->step;
    struct text lines;
    text_init(&lines);
    if (jetstream_consumer_config_of(dispatcher->consumer)->headers_only)
        text_add_format(&lines, "Nats-Msg-Size: %zu\r\n", parts->payload.size);
    if (step->pin_id.data)
        text_add_format(&lines, "Nats-Pin-Id: %.*s\r\n", (int)step->pin_id.size,
                        (const char *)step->pin_id.data);
    struct slice header = header_with(parts->header, &lines, out);
    bool has_failed = lines.failed || out->failed;
    text_deinit(&lines);
    return has_failed ? SLICE_NULL : header;
}

static void send_message(struct jetstream_dispatcher *dispatcher,
                         const struct jetstream_read_result *found)
{
    const struct jetstream_step *step = &dispatcher->step;
    struct jetstream *js = dispatcher->stream->js;
    bool headers_only = jetstream_consumer_config_of(dispatcher->consumer)->headers_only;
    bool has_more = headers_only || step->pin_id.data;
    struct text header;
    CHECK(step->delivery.stream_seq <= dispatcher->stream->durable_seq); /* invariant 1 */
    struct bus_outbound_message outbound = {
        .account = dispatcher->stream->account->number,
        .to = step->to,
        .subject = found->parts.subject,
        .reply = jetstream_ack_subject_format(&js->ack_subject, dispatcher->stream->config->name,
                                              dispatcher->name, &step->delivery, found->time_ms),
        .header = found->parts.header,
        .payload = headers_only ? SLICE_LITERAL("") : found->parts.payload,
        .is_last = step->is_last,
        .asker = step->asker,
        .reader = dispatcher->reader,
        .origin = jetstream_mask_origin(dispatcher->stream, dispatcher->mask),
    };
    if (has_more) {
        text_init(&header);
        outbound.header = header_for(dispatcher, &found->parts, &header);
    }
    jetstream_permit_use(&dispatcher->permit);
    if (outbound.reply.data && outbound.header.data &&
        (dispatcher->is_denied || !jetstream_held_publish(dispatcher, &outbound))) {
        jetstream_consumer_undelivered(dispatcher->consumer, &step->delivery, step->to);
        dispatcher->is_refused =
            jetstream_consumer_config_of(dispatcher->consumer)->deliver_subject.size > 0;
    }
    if (has_more)
        text_deinit(&header);
}

/* Replaces a bucket's entry that the mask omits with a delete marker, since a get does not find it
 * either. A watcher would otherwise keep the key's earlier value, or wait forever for the last
 * pending entry. Returns false if the message is not such an entry. */
static bool marker_substitute(struct jetstream_dispatcher *dispatcher, uint64_t seq)
{
    const struct jetstream_stream *stream = dispatcher->stream;
    struct jetstream_message message;
    if (!stream->place.key_prefix.data || !jetstream_index_get(stream->index, seq, &message))
        return false;
    dispatcher->found = (struct jetstream_read_result){
        .parts = {.subject = message.subject,
                  .header = SLICE_LITERAL("NATS/1.0\r\nKV-Operation: DEL\r\n\r\n"),
                  .payload = SLICE_LITERAL("")},
        .time_ms = message.time_ms};
    return true;
}

static bool may_deliver(const struct jetstream_stream *stream)
{
    return !stream->store->may_deliver || stream->store->may_deliver(stream);
}

static enum err read_message(void *arg, uint64_t seq)
{
    struct jetstream_dispatcher *dispatcher = arg;
    list_remove(&dispatcher->wait.node);
    if (!may_deliver(dispatcher->stream)) {
        enum err err =
            dispatcher->stream->store->await_delivery(dispatcher->stream, &dispatcher->wait);
        dispatcher->read_ns = err == ERR_AGAIN ? jetstream_state_now_ns(dispatcher->stream->js) : 0;
        return err;
    }
    const struct jetstream_read_options options = {
        .seq = seq, .is_ahead = true, .mask = dispatcher->mask};
    enum err err =
        jetstream_read_masked(dispatcher->stream, &options, &dispatcher->wait, &dispatcher->found);
    /* A work queue would remove a skipped message that no client has processed. */
    if (err == ERR_ACCESS && dispatcher->stream->config->retention == JETSTREAM_RETENTION_WORKQUEUE)
        err = ERR_RECORD_INVALID;
    else if (err == ERR_ACCESS && marker_substitute(dispatcher, seq))
        err = ERR_OK;
    dispatcher->is_stopped = err == ERR_RECORD_INVALID || err == ERR_CORRUPT;
    dispatcher->damaged_seq = err == ERR_CORRUPT ? seq : 0;
    if (err == ERR_AGAIN)
        dispatcher->read_ns = jetstream_state_now_ns(dispatcher->stream->js);
    else if (err == ERR_NOT_FOUND)
        dispatcher->lost_seq = seq;
    else if (err == ERR_ACCESS)
        dispatcher->omitted_seq = seq;
    else if (!err && dispatcher->permit.is_needed && !jetstream_permit_admit(dispatcher))
        return ERR_AGAIN;
    return err;
}

/* Removes the obstacle that read_message() met. Returns false if there is none to remove. */
static bool pass_unreadable(struct jetstream_dispatcher *dispatcher)
{
    uint64_t lost_seq = dispatcher->lost_seq, omitted_seq = dispatcher->omitted_seq;
    dispatcher->lost_seq = dispatcher->omitted_seq = 0;
    if (lost_seq > 0)
        dispatcher->stream->store->unreadable(dispatcher->stream, lost_seq);
    if (omitted_seq > 0)
        jetstream_consumer_skip(dispatcher->consumer, omitted_seq);
    return lost_seq > 0 || omitted_seq > 0;
}

static void do_status(struct jetstream_dispatcher *dispatcher)
{
    struct bus_outbound_message outbound = {.account = dispatcher->stream->account->number,
                                            .to = dispatcher->step.to,
                                            .reply = dispatcher->step.reply,
                                            .header = dispatcher->step.text,
                                            .asker = dispatcher->step.asker};
    /* Every status but 100, which is a heartbeat or flow control, ends a pull request. */
    outbound.is_last = outbound.header.data[sizeof("NATS/1.0")] != '1';
    if (outbound.asker == 0 && !outbound.is_last) {
        outbound.origin = jetstream_mask_status(dispatcher->stream, dispatcher->mask);
        outbound.reader = dispatcher->reader;
    }
    (void)jetstream_held_publish(dispatcher, &outbound);
}

/* Returns false if the dispatcher was deleted. */
static bool do_step(struct jetstream_dispatcher *dispatcher)
{
    const struct jetstream_step *step = &dispatcher->step;
    switch (step->kind) {
    case JETSTREAM_STEP_MESSAGE:
        send_message(dispatcher, &dispatcher->found);
        return true;
    case JETSTREAM_STEP_STATUS:
        do_status(dispatcher);
        return true;
    case JETSTREAM_STEP_ACKED:
        jetstream_dispatcher_record_acked(dispatcher, (struct bus_reply){step->to, step->asker});
        return true;
    case JETSTREAM_STEP_ADVISORY:
        jetstream_advisory_send(dispatcher->stream->js, dispatcher->stream->account->number,
                                step->to, step->type, step->text);
        return true;
    case JETSTREAM_STEP_FINISHED:
        if (dispatcher->stream->config->retention != JETSTREAM_RETENTION_LIMITS)
            dispatcher->stream->events->finished(dispatcher);
        return true;
    case JETSTREAM_STEP_EXPIRED:
        dispatcher->stream->events->inactive(dispatcher);
        return false;
    }
    return true;
}

static void set_timer(struct jetstream_dispatcher *dispatcher)
{
    struct core *core = dispatcher->stream->js->core;
    int64_t deadline_ns = jetstream_consumer_deadline(dispatcher->consumer);
    if (dispatcher->is_denied || dispatcher->is_refused || dispatcher->is_stopped)
        deadline_ns = MIN(deadline_ns, jetstream_state_now_ns(dispatcher->stream->js) + RETRY_NS);
    if (dispatcher->permit.asked_ns != 0)
        deadline_ns =
            MIN(deadline_ns, jetstream_state_now_ns(dispatcher->stream->js) +
                                 (int64_t)(dispatcher->permit.retry_ns - core_now_ns(core)));
    if (deadline_ns == INT64_MAX) {
        core_timer_cancel(core, &dispatcher->timer);
        return;
    }
    int64_t wait_ns = MAX(deadline_ns - jetstream_state_now_ns(dispatcher->stream->js), INT64_C(0));
    core_timer_set(core, &dispatcher->timer, core_now_ns(core) + (uint64_t)wait_ns);
}

/* Updates whether a push consumer has a subscriber that it may deliver to. */
static void set_interest(struct jetstream_dispatcher *dispatcher)
{
    struct jetstream *js = dispatcher->stream->js;
    struct slice queue = jetstream_consumer_config_of(dispatcher->consumer)->deliver_group;
    bool is_there = !dispatcher->is_denied &&
                    js->bus->ops->has_literal_interest(js->bus, dispatcher->stream->account->number,
                                                       dispatcher->watch.subject, queue);
    dispatcher->is_refused = false;
    jetstream_consumer_interest(dispatcher->consumer, is_there,
                                jetstream_dispatcher_now_ns(dispatcher));
}

/* Keeps the dispatcher in the stream's waiting list while its consumer waits for messages. */
static void update_waiters(struct jetstream_dispatcher *dispatcher)
{
    bool is_waiting = jetstream_consumer_is_waiting(dispatcher->consumer);
    if (is_waiting && list_empty(&dispatcher->waiters))
        list_push_back(&dispatcher->stream->dispatchers->waiters, &dispatcher->waiters);
    else if (!is_waiting)
        list_remove(&dispatcher->waiters);
}

/* Returns the asker of a push consumer's deliveries. Every other subscriber needs the right on the
 * stream's group, which its own core checks. */
static uint64_t reader_of(const struct jetstream_stream *stream, struct slice run_as)
{
    const struct bus_peers *peers = stream->js->bus->peers;
    bool is_guarded = broker_authorizer_is_enabled(stream->js->core);
    if (!is_guarded && !(peers && peers->shares_users))
        return 0;
    if (run_as.size > 0 && jetstream_sharing_may_consume(stream, run_as, run_as))
        return broker_asker_of(stream->account->name, jetstream_creator_name(run_as));
    return is_guarded ? ASKER_NOBODY : 0;
}

void jetstream_dispatcher_authorize(struct jetstream_dispatcher *dispatcher)
{
    const struct jetstream_stream *stream = dispatcher->stream;
    struct core *core = stream->js->core;
    const struct jetstream_consumer_config *config =
        jetstream_consumer_config_of(dispatcher->consumer);
    uint64_t generation = broker_authorizer_generation(core);
    bool was_denied = dispatcher->is_denied;
    bool has_creator = config->deliver_subject.data && config->run_as.size > 0;
    if (dispatcher->acl_generation == generation &&
        !(has_creator && jetstream_creator_is_stale(stream->js, &dispatcher->creator)))
        return;
    if (dispatcher->acl_generation != generation && !config->deliver_subject.data)
        jetstream_consumer_time_out(dispatcher->consumer);
    dispatcher->acl_generation = generation;
    dispatcher->mask =
        broker_run_as_mask(core, config->run_as, stream->account->name, stream->topic->name);
    dispatcher->is_denied =
        has_creator &&
        !(dispatcher->mask
              ? jetstream_creator_is_authorized(stream, config->run_as, &dispatcher->creator)
              : jetstream_creator_may_read(stream, config->run_as, stream->topic->name,
                                           &dispatcher->creator));
    if (dispatcher->is_denied != was_denied)
        set_interest(dispatcher);
    struct slice creator = jetstream_creator_name(config->run_as);
    dispatcher->reader = config->deliver_subject.data ? reader_of(stream, config->run_as) : 0;
    dispatcher->permit.is_needed =
        config->deliver_subject.data && broker_authorizer_is_enabled(core);
    if (dispatcher->is_denied && !was_denied)
        log_warn(core_logger(core), "jetstream",
                 "push consumer delivers nothing: its creator may not read the stream stream=%.*s "
                 "consumer=%.*s maker=%.*s",
                 (int)stream->name.size, (const char *)stream->name.data,
                 (int)dispatcher->name.size, (const char *)dispatcher->name.data, (int)creator.size,
                 (const char *)creator.data);
}

void jetstream_dispatcher_review(struct jetstream_dispatcher *dispatcher)
{
    bool was_denied = dispatcher->is_denied;
    if (jetstream_consumer_config_of(dispatcher->consumer)->deliver_subject.data)
        jetstream_dispatcher_authorize(dispatcher);
    if (dispatcher->is_denied != was_denied)
        jetstream_dispatcher_wake(dispatcher);
}

bool jetstream_dispatcher_is_counted(struct jetstream_dispatcher *dispatcher)
{
    int64_t now_ns = jetstream_dispatcher_now_ns(dispatcher);
    jetstream_holders_touch(dispatcher);
    while (!jetstream_consumer_count_some(dispatcher->consumer, now_ns))
        if (core_time_is_up(dispatcher->stream->js->core))
            return false;
    return true;
}

/* Ends a run that has found no further step. */
static void rest(struct jetstream_dispatcher *dispatcher, int64_t now_ns)
{
    jetstream_held_end(dispatcher);
    if (dispatcher->permit.is_needed && jetstream_permit_rest(dispatcher)) {
        dispatcher->is_refused = true;
        jetstream_consumer_interest(dispatcher->consumer, false, now_ns);
    }
    update_waiters(dispatcher);
    set_timer(dispatcher);
    dispatcher->stream->store->consumer_schedule(dispatcher);
}

static void dispatcher_run(struct core *core, struct core_task *task)
{
    struct jetstream_dispatcher *dispatcher = CONTAINER_OF(task, struct jetstream_dispatcher, task);
    struct jetstream *js = dispatcher->stream->js;
    if (jetstream_crowd_yield(js, task, &dispatcher->has_yielded))
        return;
    jetstream_holders_run(dispatcher);
    int64_t now_ns = jetstream_dispatcher_now_ns(dispatcher);
    /* A pull request gets the message that was being read for it, even if it has since expired. */
    bool has_read = dispatcher->read_ns > 0;
    jetstream_consumer_delay_set(dispatcher->consumer, has_read ? now_ns - dispatcher->read_ns : 0);
    now_ns = has_read ? dispatcher->read_ns : now_ns;
    dispatcher->read_ns = 0;
    if (!jetstream_stream_is_available(dispatcher->stream) || dispatcher->stream->is_leaving) {
        jetstream_permit_drop(dispatcher);
        return; /* The dispatcher is woken when the stream becomes available. */
    }
    if (!jetstream_dispatcher_is_counted(dispatcher)) {
        jetstream_held_removed(dispatcher, UINT64_MAX); /* the search skips newer messages */
        core_task_post_long(core, task);
        return;
    }
    if (!jetstream_held_begin(dispatcher)) {
        jetstream_permit_drop(dispatcher);
        return;
    }
    jetstream_dispatcher_authorize(dispatcher);
    if (jetstream_consumer_config_of(dispatcher->consumer)->ack == JETSTREAM_ACK_FLOW_CONTROL)
        dispatcher->stream->events->copying(dispatcher);
    jetstream_ack_subject_reset(&js->ack_subject, dispatcher->stream->account->ack_scope);
    dispatcher->is_stopped = dispatcher->permit.is_blocking = false;
    dispatcher->damaged_seq = 0;
    size_t left = JETSTREAM_DELIVERY_RUN_ANY;
    for (unsigned i = 1;; i++) {
        /* A pending, failed or masked read is handled by a single step, not by a delivery run. */
        bool is_single = (has_read && i == 1) || !list_empty(&dispatcher->wait.node) ||
                         dispatcher->mask || dispatcher->held.is_collecting ||
                         !may_deliver(dispatcher->stream);
        bool has_run = !is_single && jetstream_delivery_run_send(dispatcher, now_ns, &left) > 0;
        if (left == 0 || jetstream_held_is_full(dispatcher) ||
            ((has_run || i % CLOCK_CHECK_EVERY == 0) && core_time_is_up(core))) {
            core_task_post(core, task);
            jetstream_held_end(dispatcher);
            /* The write is scheduled here too, because a client that prefetches never lets the
             * dispatcher go idle. */
            dispatcher->stream->store->consumer_schedule(dispatcher);
            return;
        }
        dispatcher->omitted_seq = 0;
        if (!jetstream_consumer_next(dispatcher->consumer, dispatcher->stream->durable_seq, now_ns,
                                     &dispatcher->step)) {
            if (!pass_unreadable(dispatcher))
                break;
            continue;
        }
        if (!do_step(dispatcher))
            return;
    }
    rest(dispatcher, now_ns);
}

void jetstream_dispatcher_wake(struct jetstream_dispatcher *dispatcher)
{
    jetstream_holders_touch(dispatcher);
    /* A dispatcher that waits for a read resumes when the read completes. */
    if (list_empty(&dispatcher->wait.node))
        core_task_post(dispatcher->stream->js->core, &dispatcher->task);
}

void jetstream_dispatcher_wake_soon(struct jetstream_dispatcher *dispatcher)
{
    jetstream_holders_touch(dispatcher);
    if (list_empty(&dispatcher->wait.node))
        core_task_post_end(dispatcher->stream->js->core, &dispatcher->task, 1);
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct jetstream_dispatcher *dispatcher =
        CONTAINER_OF(timer, struct jetstream_dispatcher, timer);
    /* The watch does not report a second subscriber, which may have a permission the first
     * lacks. */
    if (dispatcher->is_refused)
        set_interest(dispatcher);
    jetstream_dispatcher_wake(dispatcher);
}

static void message_ready(struct jetstream_wait *wait)
{
    struct jetstream_dispatcher *dispatcher = CONTAINER_OF(wait, struct jetstream_dispatcher, wait);
    core_task_post(dispatcher->stream->js->core, &dispatcher->task);
}

static void interest_changed(struct bus_watch *watch)
{
    struct jetstream_dispatcher *dispatcher =
        CONTAINER_OF(watch, struct jetstream_dispatcher, watch);
    core_task_post(dispatcher->stream->js->core, &dispatcher->interest_task);
}

static void refresh_interest(struct jetstream_dispatcher *dispatcher)
{
    dispatcher->permit.retry_ns = 0;
    set_interest(dispatcher);
    jetstream_dispatcher_wake(dispatcher);
}

static void interest_run(struct core *core, struct core_task *task)
{
    refresh_interest(CONTAINER_OF(task, struct jetstream_dispatcher, interest_task));
}

/* --- lifecycle -------------------------------------------------------------------------------- */

void jetstream_dispatcher_init_all(struct jetstream_dispatchers *dispatchers)
{
    tree_init(&dispatchers->by_name, compare);
    list_init(&dispatchers->waiters);
    subject_set_init(&dispatchers->filters);
    list_init(&dispatchers->unmatched);
    jetstream_holders_init(&dispatchers->holders);
}

static void watch_start(struct jetstream_dispatcher *dispatcher)
{
    struct bus *bus = dispatcher->stream->js->bus;
    struct slice subject = jetstream_consumer_config_of(dispatcher->consumer)->deliver_subject;
    bus->ops->unwatch(bus, &dispatcher->watch);
    jetstream_permit_drop(dispatcher);
    if (!subject.data)
        return;
    dispatcher->watch.account = dispatcher->stream->account->number;
    dispatcher->watch.subject = subject;
    dispatcher->watch.changed = interest_changed;
    bus->ops->watch(bus, &dispatcher->watch);
    refresh_interest(dispatcher);
}

void jetstream_dispatcher_configured(struct jetstream_dispatcher *dispatcher)
{
    dispatcher->name = jetstream_consumer_config_of(dispatcher->consumer)->name;
    dispatcher->acl_generation = 0;
    dispatcher->creator = (struct jetstream_creator_cache){.until_ms = 0};
    if (dispatcher->has_record)
        jetstream_dispatcher_record_review(dispatcher);
    jetstream_consumer_match_add(dispatcher);
    watch_start(dispatcher);
    jetstream_dispatcher_wake(dispatcher);
}

void jetstream_dispatcher_moved(struct jetstream_dispatcher *dispatcher)
{
    dispatcher->creator = (struct jetstream_creator_cache){.until_ms = 0};
    watch_start(dispatcher);
}

bool jetstream_dispatcher_has_interest(void *arg, struct slice reply)
{
    const struct jetstream_stream *stream = arg;
    struct bus *bus = stream->js->bus;
    return bus->ops->has_interest(bus, stream->account->number, reply);
}

struct jetstream_dispatcher *jetstream_dispatcher_new(struct jetstream_stream *stream,
                                                      struct jetstream_consumer *take_consumer,
                                                      int64_t created_ns)
{
    struct jetstream_dispatcher *dispatcher = calloc(1, sizeof(*dispatcher));
    if (!dispatcher) {
        jetstream_consumer_free(take_consumer);
        return NULL;
    }
    dispatcher->stream = jetstream_stream_ref(stream);
    dispatcher->consumer = take_consumer;
    dispatcher->name = jetstream_consumer_config_of(take_consumer)->name;
    dispatcher->created_ns = created_ns;
    dispatcher->clock_ns = clock_of(stream->js);
    dispatcher->overhead.budget = stream->js->budget;
    budget_overhead_set(&dispatcher->overhead, sizeof(*dispatcher) + SMALL_PARTS_SIZE);
    dispatcher->wait.ready = message_ready;
    jetstream_consumer_set_reader(take_consumer, read_message, dispatcher);
    list_init(&dispatcher->wait.node);
    list_init(&dispatcher->unmatched);
    list_init(&dispatcher->waiters);
    core_task_init(&dispatcher->task, dispatcher_run);
    core_task_init(&dispatcher->interest_task, interest_run);
    core_timer_init(&dispatcher->timer, timer_run);
    stream->store->consumer_init(dispatcher);
    jetstream_held_init(dispatcher);
    jetstream_holders_add(dispatcher);
    CHECK(!tree_insert(&stream->dispatchers->by_name, &dispatcher->node));
    stream->dispatchers->feeding_count +=
        jetstream_dispatcher_feeds_copy(jetstream_consumer_config_of(take_consumer));
    jetstream_consumer_match_add(dispatcher);
    watch_start(dispatcher);
    jetstream_dispatcher_wake(dispatcher);
    return dispatcher;
}

void jetstream_dispatcher_close(struct jetstream_dispatcher *dispatcher, const char *status)
{
    struct jetstream_stream *stream = dispatcher->stream;
    struct bus *bus = stream->js->bus;
    jetstream_held_deinit(dispatcher);
    if (status) {
        jetstream_consumer_set_reader(dispatcher->consumer, NULL, NULL);
        jetstream_consumer_end(dispatcher->consumer, status);
        while (jetstream_consumer_next(dispatcher->consumer, 0, jetstream_state_now_ns(stream->js),
                                       &dispatcher->step))
            if (dispatcher->step.kind == JETSTREAM_STEP_STATUS)
                do_status(dispatcher);
    }
    bus->ops->unwatch(bus, &dispatcher->watch);
    jetstream_permit_drop(dispatcher);
    list_remove(&dispatcher->wait.node);
    list_remove(&dispatcher->waiters);
    core_task_cancel(&dispatcher->task);
    core_task_cancel(&dispatcher->interest_task);
    core_timer_cancel(stream->js->core, &dispatcher->timer);
    stream->store->consumer_deinit(dispatcher);
    jetstream_consumer_match_remove(dispatcher);
    jetstream_holders_remove(dispatcher);
    if (stream->dispatchers->slowest == dispatcher)
        stream->dispatchers->slowest = NULL;
    if (stream->js->ack_dispatcher == dispatcher)
        stream->js->ack_dispatcher = NULL;
    tree_remove(&stream->dispatchers->by_name, &dispatcher->node);
    stream->dispatchers->feeding_count -=
        jetstream_dispatcher_feeds_copy(jetstream_consumer_config_of(dispatcher->consumer));
    jetstream_consumer_free(dispatcher->consumer);
    budget_overhead_set(&dispatcher->overhead, 0);
    free(dispatcher);
    jetstream_stream_unref(stream);
}

/* --- notifications from the stream ------------------------------------------------------------ */

static void send_last_status(void *arg, struct bus_reply reply, struct slice header)
{
    const struct jetstream_stream *stream = arg;
    struct bus *bus = stream->js->bus;
    struct bus_outbound_message outbound = {.account = stream->account->number,
                                            .to = reply.subject,
                                            .header = header,
                                            .is_last = true,
                                            .asker = reply.asker};
    (void)bus->ops->publish(bus, &outbound);
}

void jetstream_dispatcher_dismiss(struct jetstream_stream *stream, const char *status)
{
    for (struct tree_node *node = tree_first(&stream->dispatchers->by_name); node;
         node = tree_next(node))
        jetstream_consumer_dismiss(dispatcher_at(node)->consumer, status, send_last_status, stream);
}

void jetstream_dispatcher_resume(struct jetstream_stream *stream)
{
    for (struct tree_node *node = tree_first(&stream->dispatchers->by_name); node;
         node = tree_next(node))
        jetstream_dispatcher_wake(dispatcher_at(node));
    jetstream_stream_requeue(stream);
}

void jetstream_dispatcher_reconfigured(struct jetstream_stream *stream)
{
    for (struct tree_node *node = tree_first(&stream->dispatchers->by_name); node;
         node = tree_next(node)) {
        jetstream_consumer_set_stream(dispatcher_at(node)->consumer, stream->config);
        jetstream_holders_touch(dispatcher_at(node));
        jetstream_dispatcher_record_review(dispatcher_at(node)); /* its replicas may have changed */
    }
}
