// Moves a stream to another core, and passes the changes of its topic to a stream that is away.
// SPDX-License-Identifier: Apache-2.0
//
// An order goes from core 0 to the cores concerned, and back. The steps of a move are:
// 1. The new core prepares the stream's account.
// 2. The old core parks the stream's messages, and waits until nothing of the stream is in flight.
// 3. The broker detaches the partition. If a Kafka producer has caused new work meanwhile, the
//    partition is attached again, and step 2 is repeated. Up to here the move can be given up.
// 4. The old core takes the stream off, and names the new core as its home, which parks too.
// 5. A mark travels from the old core to each core, to the new core, and the same way back. When
//    all are back, the old core has every message that was sent to it, each client's core has the
//    old core's responses, and the new core knows the subscriptions of the parked requests.
// 6. The new core attaches the partition, resumes the stream, and serves the messages that the old
//    core has parked before its own.
#include <stdlib.h>

#include "jetstream/address/frame.h"
#include "jetstream/lifecycle/accounts.h"
#include "jetstream/lifecycle/lifecycle.h"
#include "jetstream/local/local_store.h"
#include "jetstream/spread/state.h"
#include "lib/base/units.h"

#define POLL_NS            (1 * NS_PER_MS)
#define PATIENCE_NS        (100 * NS_PER_MS) /* for a stream to become quiet */
#define PATIENCE_NEEDED_NS (1000 * NS_PER_MS)

struct mark {
    struct core_message message;
    struct order *order;
    unsigned hop;
};

struct order {
    struct core_message message;
    struct jetstream_spread_entry *entry; /* a reference */
    unsigned from, to;
    enum err err;
    const struct broker_topic *topic; /* of a change: a reference, or NULL for a deletion */

    bool is_needed;
    uint64_t damage;                   /* of the state topic */
    struct jetstream_account *account; /* on the new core */
    struct jetstream_stream *stream;   /* a reference */
    struct core_timer timer;
    uint64_t deadline_ns;
    struct broker_hook_move move;
    bool has_left;
    struct jetstream_transit transit;
    struct list parked; /* on the old core */
    unsigned marks_left;
    struct mark marks[]; /* by core */
};

static struct jetstream_spread_core *core_at(const struct order *order, unsigned core)
{
    return order->entry->spread->cores[core];
}

static void order_returns(struct core *core, struct core_message *message)
{
    struct order *order = CONTAINER_OF(message, struct order, message);
    jetstream_spread_order_done(order->entry, order->has_left ? order->to : order->from,
                                order->err);
    jetstream_table_release(order->entry);
    if (order->topic)
        broker_topic_unref(order->topic);
    free(order);
}

static void order_end(struct core *core, struct order *order, enum err err)
{
    order->err = err;
    order->message.run = order_returns;
    core_send(core, 0, &order->message);
}

static struct order *order_new(struct jetstream_spread_entry *entry, unsigned to, size_t mark_count)
{
    DCHECK(!entry->has_order && entry->spread->visit_count == 0); /* invariant 3 */
    struct order *order = calloc(1, sizeof(*order) + mark_count * sizeof(order->marks[0]));
    if (!order)
        return NULL;
    entry->refs++;
    order->entry = entry;
    order->from = entry->core;
    order->to = to;
    return order;
}

/* --- changes ---------------------------------------------------------------------------------- */

static void close_deleted(struct jetstream_stream *stream)
{
    stream->is_deleted = true;
    jetstream_lifecycle_close(stream);
}

static void change_arrives(struct core *core, struct core_message *message)
{
    struct order *order = CONTAINER_OF(message, struct order, message);
    struct jetstream_stream *stream =
        jetstream_table_stream(core_at(order, order->to), order->entry);
    if (stream && order->topic)
        jetstream_local_store_changed(stream, order->topic);
    else if (stream)
        close_deleted(stream);
    order_end(core, order, order->topic ? ERR_OK : ERR_CLOSED);
}

bool jetstream_order_change(struct jetstream_spread_entry *entry, const struct broker_topic *topic)
{
    struct order *order = order_new(entry, entry->core, 0);
    if (!order)
        return false;
    order->topic = topic ? broker_topic_ref(topic) : NULL;
    order->message.run = change_arrives;
    core_send(entry->spread->js->core, entry->core, &order->message);
    return true;
}

/* The parked messages come first, so that their publishes are checked before their requests run. */
static void resume(struct order *order, unsigned core)
{
    jetstream_steer_serve(core_at(order, core), &order->entry->parts[core], &order->parked);
    jetstream_transit_resume(order->stream);
    jetstream_stream_unref(order->stream);
}

/* --- the new core ----------------------------------------------------------------------------- */

/* On core 0 the stream replaces its placeholder, which has followed the topic meanwhile. */
static void come_back(struct order *order)
{
    struct jetstream_stream *stream = order->stream;
    struct jetstream_stream *placeholder = jetstream_table_stream(core_at(order, 0), order->entry);
    order->entry->spread->away_count--;
    order->entry->is_changed = false;
    if (!placeholder) {
        close_deleted(stream);
        return;
    }
    const struct broker_topic *topic = broker_topic_ref(placeholder->topic);
    CHECK(placeholder->is_placeholder); /* invariant 1 */
    jetstream_lifecycle_close(placeholder);
    CHECK(jetstream_lifecycle_list(stream, stream->topic));
    if (topic != stream->topic)
        jetstream_local_store_changed(stream, topic);
    broker_topic_unref(topic);
}

static void arrive(struct order *order)
{
    struct jetstream_spread_core *here = core_at(order, order->to);
    struct jetstream_spread_part *part = &order->entry->parts[order->to];
    struct jetstream_stream *stream = order->stream;
    jetstream_transit_end(stream, order->account, &order->transit);
    if (order->to == 0)
        come_back(order);
    else
        CHECK(jetstream_lifecycle_list(stream, stream->topic)); /* invariant 4 */
    log_debug(core_logger(here->js->core), "jetstream", "stream moved stream=%.*s from=%u to=%u",
              (int)stream->name.size, (const char *)stream->name.data, order->from, order->to);
    if (order->to != 0 && part->subjects)
        jetstream_traffic_watch(here, part);
    resume(order, order->to);
    order_end(here->js->core, order, ERR_OK);
}

/* --- the old core ----------------------------------------------------------------------------- */

static void give_up(struct order *order, enum err err)
{
    struct jetstream_spread_core *here = core_at(order, order->from);
    resume(order, order->from);
    order_end(here->js->core, order, err);
}

static bool is_quiet(const struct jetstream_stream *stream)
{
    list_for_each (node, &stream->js->unanswered) {
        const struct jetstream_request *request =
            LIST_ENTRY(node, struct jetstream_request, unanswered);
        struct slice name = jetstream_frame_names(JETSTREAM_FRAME_API, request->subject).stream;
        if (request->needs_origins ||
            (request->account == stream->account && slice_equal(name, stream->name)))
            return false;
    }
    return jetstream_transit_is_quiet(stream);
}

/* Returns why the stream cannot move, however long it waits, or ERR_OK. */
static enum err obstacle(const struct jetstream_stream *stream)
{
    if (!stream || stream->stage == JETSTREAM_STAGE_CLOSED)
        return ERR_BUSY;
    /* A guest has a pin only for a backup that it serves because it could not move. */
    if (stream->lifecycle->failures > 0 || stream->stage == JETSTREAM_STAGE_BROKEN ||
        jetstream_stream_is_offline(stream) || stream->pins > 0)
        return ERR_OFFLINE;
    return stream->stage == JETSTREAM_STAGE_OPEN && stream->lifecycle->has_hook &&
                   jetstream_transit_is_possible(stream)
               ? ERR_OK
               : ERR_BUSY;
}

static void poll_quiet(struct core *core, struct core_timer *timer)
{
    struct order *order = CONTAINER_OF(timer, struct order, timer);
    struct jetstream_stream *stream = order->stream;
    enum err err = obstacle(stream);
    if (err || core_now_ns(core) >= order->deadline_ns)
        give_up(order, err ? err : ERR_BUSY);
    else if (!is_quiet(stream) ||
             !broker_move_hook_start(core, jetstream_stream_partition(stream), &order->move))
        core_timer_set(core, timer, core_now_ns(core) + POLL_NS);
}

static void mark_arrives(struct core *core, struct core_message *message)
{
    struct mark *mark = CONTAINER_OF(message, struct mark, message);
    struct order *order = mark->order;
    struct jetstream_spread_core *here = core_at(order, core_id(core));
    unsigned source = (unsigned)(mark - order->marks);
    const unsigned hops[] = {source, order->to, source, order->from};
    if (mark->hop < COUNT_OF(hops)) {
        here->js->bus->ops->flush(here->js->bus);
        core_send(core, hops[mark->hop++], message);
    } else if (--order->marks_left == 0) {
        struct jetstream_spread_part *part = &order->entry->parts[order->from];
        list_splice_back(&order->parked, &part->parked);
        part->parked_size = 0;
        broker_move_hook_finish(&order->move, order->to);
    }
}

/* Returns false if out of memory. */
static bool take_off(struct order *order)
{
    struct jetstream_stream *stream = order->stream;
    struct jetstream_stream *placeholder =
        order->from == 0 ? jetstream_local_store_placeholder(stream) : NULL;
    if ((order->from == 0 && !placeholder) || !jetstream_transit_begin(stream, &order->transit)) {
        if (placeholder)
            jetstream_lifecycle_close(placeholder);
        return false;
    }
    if (placeholder) {
        CHECK(jetstream_lifecycle_list(placeholder, stream->topic));
        order->entry->spread->away_count++;
    }
    list_remove(&order->entry->parts[order->from].active);
    return true;
}

static void detached(struct broker_hook_move *move, enum err err)
{
    struct order *order = CONTAINER_OF(move, struct order, move);
    struct core *core = core_at(order, order->from)->js->core;
    if (err) {
        give_up(order, err == ERR_NOT_FOUND ? ERR_BUSY : ERR_OFFLINE);
        return;
    }
    /* Only core 0 knows the pin, and only a stream that leaves that core must respect it. */
    bool is_pinned = order->from == 0 && order->entry->is_pinned;
    if (is_pinned)
        order->deadline_ns = 0;
    order->has_left = !is_pinned && is_quiet(order->stream) && take_off(order);
    if (!order->has_left) {
        broker_move_hook_finish(move, order->from);
        return;
    }
    atomic_store_explicit(&order->entry->home, order->to, memory_order_release);
    order->marks_left = order->entry->spread->core_count;
    for (unsigned i = 0, count = order->marks_left; i < count; i++) {
        order->marks[i] = (struct mark){.message.run = mark_arrives, .order = order};
        mark_arrives(core, &order->marks[i].message);
    }
}

static void attached(struct broker_hook_move *move)
{
    struct order *order = CONTAINER_OF(move, struct order, move);
    if (order->has_left) {
        arrive(order);
        return;
    }
    struct core *core = core_at(order, order->from)->js->core;
    core_timer_set(core, &order->timer, core_now_ns(core) + POLL_NS);
}

static void leave(struct core *core, struct core_message *message)
{
    struct order *order = CONTAINER_OF(message, struct order, message);
    struct jetstream_stream *stream =
        jetstream_table_stream(core_at(order, order->from), order->entry);
    enum err err = obstacle(stream);
    if (err) {
        order_end(core, order, err);
        return;
    }
    CHECK(order->entry->parts[order->from].is_serving && !stream->is_placeholder); /* invariant 1 */
    order->entry->parts[order->from].is_serving = false;
    order->stream = jetstream_stream_ref(stream);
    stream->is_leaving = true;
    order->deadline_ns = core_now_ns(core) + (order->is_needed ? PATIENCE_NEEDED_NS : PATIENCE_NS);
    poll_quiet(core, &order->timer);
}

static void prepare(struct core *core, struct core_message *message)
{
    struct order *order = CONTAINER_OF(message, struct order, message);
    struct jetstream *js = core_at(order, order->to)->js;
    order->account = jetstream_accounts_numbered(js, order->entry->account_number);
    if (!order->account) {
        order_end(core, order, ERR_BUSY);
        return;
    }
    if (order->to != 0) {
        order->account->counted = order->entry->account;
        js->damage = order->damage;
    }
    message->run = leave;
    core_send(core, order->from, message);
}

bool jetstream_order_move(struct jetstream_spread_entry *entry, unsigned to, bool is_needed)
{
    struct order *order = order_new(entry, to, entry->spread->core_count);
    if (!order)
        return false;
    order->is_needed = is_needed;
    order->damage = entry->spread->js->damage;
    order->move = (struct broker_hook_move){.detached = detached, .attached = attached};
    list_init(&order->parked);
    core_timer_init(&order->timer, poll_quiet);
    order->message.run = prepare;
    core_send(entry->spread->js->core, to, &order->message);
    return true;
}
