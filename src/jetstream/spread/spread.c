// Decides on core 0 which orders and visits run, and opens and closes the room.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/spread/spread.h"

#include <stdlib.h>

#include "jetstream/node/node.h"
#include "jetstream/spread/state.h"
#include "lib/base/units.h"

#define RETRY_NS (100 * NS_PER_MS)

static void wake(struct jetstream_spread *spread)
{
    core_task_post(spread->js->core, &spread->task);
}

/* --- orders ----------------------------------------------------------------------------------- */

void jetstream_spread_review(struct jetstream_spread_entry *entry)
{
    list_remove(&entry->due); /* it may be waiting for a retry */
    list_push_back(&entry->spread->due, &entry->due);
    wake(entry->spread);
}

static void review_later(struct jetstream_spread_entry *entry)
{
    struct jetstream_spread *spread = entry->spread;
    if (list_empty(&entry->due))
        list_push_back(&spread->later, &entry->due);
    if (!core_timer_is_set(&spread->retry))
        core_timer_set(spread->js->core, &spread->retry, core_now_ns(spread->js->core) + RETRY_NS);
}

static void retry_run(struct core *core, struct core_timer *timer)
{
    struct jetstream_spread *spread = CONTAINER_OF(timer, struct jetstream_spread, retry);
    list_splice_back(&spread->due, &spread->later);
    wake(spread);
}

static void review_stream(struct jetstream_stream *stream)
{
    struct jetstream_spread *spread = stream->js->spread;
    if (stream->js != spread->js ||
        !(stream->is_placeholder || stream->js->options.spreads_at_once))
        return;
    struct jetstream_spread_part *part =
        jetstream_table_named(spread->cores[0], stream->account->number, stream->name);
    if (part)
        jetstream_spread_review(part->entry);
}

/* The stream of a deleted entry is closed. */
static void bury(struct jetstream_spread_entry *entry)
{
    entry->spread->dying_count--;
    list_remove(&entry->due);
    jetstream_table_release(entry);
}

void jetstream_spread_remove(struct jetstream_stream *stream)
{
    struct jetstream_spread *spread = stream->js->spread;
    struct jetstream_spread_part *part =
        jetstream_table_named(spread->cores[0], stream->account->number, stream->name);
    if (!part || spread->is_drained)
        return;
    struct jetstream_spread_entry *entry = part->entry;
    entry->refs++;
    entry->is_deleted = true;
    spread->dying_count++;
    jetstream_spread_review(entry);
    jetstream_table_remove_all(entry);
}

static void lend_waiting(struct jetstream_spread_entry *entry)
{
    struct jetstream_stream *placeholder = jetstream_table_stream(entry->spread->cores[0], entry);
    struct list *node;
    while (placeholder && (node = list_pop_front(&placeholder->waiting)))
        placeholder->js->upcalls->api_lend(LIST_ENTRY(node, struct jetstream_request, node));
}

void jetstream_spread_order_done(struct jetstream_spread_entry *entry, unsigned core, enum err err)
{
    struct jetstream_spread *spread = entry->spread;
    bool is_closed = err == ERR_CLOSED && entry->is_deleted;
    bool is_resting = spread->js->options.rotates; /* or else it would never serve */
    spread->order_count--;
    spread->move_count += core != entry->core;
    spread->cores[entry->core]->guest_count -= entry->core != 0;
    entry->core = is_closed ? 0 : core;
    spread->cores[entry->core]->guest_count += entry->core != 0;
    spread->away_count -= is_closed;
    entry->has_order = false;
    if (err && err != ERR_BUSY && entry->core != 0)
        lend_waiting(entry);
    list_remove(&entry->due);
    if ((err || is_resting) && !entry->is_deleted && !entry->is_changed)
        review_later(entry);
    else
        jetstream_spread_review(entry);
    wake(spread);
}

static bool is_needed(const struct jetstream_spread_entry *entry,
                      const struct jetstream_stream *placeholder)
{
    return entry->is_pinned || !list_empty(&placeholder->waiting) ||
           !jetstream_transit_is_possible(placeholder);
}

/* Returns ERR_OK if an order has started, ERR_NOT_FOUND if none is needed, and otherwise why the
 * entry must be reviewed again. */
static enum err order_for(struct jetstream_spread_entry *entry)
{
    const struct jetstream_spread *spread = entry->spread;
    if (entry->is_deleted)
        return jetstream_order_change(entry, NULL) ? ERR_OK : ERR_NO_MEMORY;
    struct jetstream_stream *stream = jetstream_table_stream(spread->cores[0], entry);
    unsigned to = entry->wish;
    entry->wish = JETSTREAM_SPREAD_NOWHERE;
    if (!stream || spread->is_draining)
        return ERR_NOT_FOUND;
    if (entry->is_changed) {
        entry->is_changed = !jetstream_order_change(entry, stream->topic);
        return entry->is_changed ? ERR_NO_MEMORY : ERR_OK;
    }
    if (entry->core != 0 && is_needed(entry, stream))
        return jetstream_order_move(entry, 0, true) ? ERR_OK : ERR_NO_MEMORY;
    if (spread->js->options.rotates)
        to = (entry->core + 1) % spread->core_count;
    else if (spread->js->options.spreads_at_once)
        to = 1 + (unsigned)(entry->id % (spread->core_count - 1));
    if (to == JETSTREAM_SPREAD_NOWHERE || to == entry->core || entry->is_pinned ||
        !jetstream_transit_is_possible(stream))
        return ERR_NOT_FOUND;
    if (spread->dying_count > 0) /* invariant 4 */
        return ERR_BUSY;
    return jetstream_order_move(entry, to, false) ? ERR_OK : ERR_NO_MEMORY;
}

static void orders_start(struct jetstream_spread *spread)
{
    for (struct list *node; (node = list_pop_front(&spread->due));) {
        struct jetstream_spread_entry *entry = LIST_ENTRY(node, struct jetstream_spread_entry, due);
        if (entry->has_order)
            continue; /* its end causes a review */
        if (entry->is_deleted && entry->core == 0) {
            bury(entry);
            continue;
        }
        enum err err = order_for(entry);
        entry->has_order = !err;
        spread->order_count += !err;
        if (err && err != ERR_NOT_FOUND)
            review_later(entry);
    }
}

/* --- visits ----------------------------------------------------------------------------------- */

static void visit_arrives(struct core *core, struct core_message *message);

static void visit_next(struct core *core, struct jetstream_spread_visit *visit)
{
    const struct jetstream_spread *spread = visit->spread;
    unsigned to = core_id(core) + 1;
    while (to < spread->core_count && spread->cores[to]->guest_count == 0)
        to++;
    visit->message.run = visit_arrives;
    core_send(core, to % spread->core_count, &visit->message);
}

static void visit_arrives(struct core *core, struct core_message *message)
{
    struct jetstream_spread_visit *visit =
        CONTAINER_OF(message, struct jetstream_spread_visit, message);
    struct jetstream_spread *spread = visit->spread;
    if (core_id(core) != 0) {
        visit->run(visit, spread->cores[core_id(core)]->js);
        if (!visit->is_paused)
            visit_next(core, visit);
        return;
    }
    visit->done(visit);
    spread->visit_count--;
    wake(spread);
}

void jetstream_spread_visit(struct jetstream *js, struct jetstream_spread_visit *visit)
{
    visit->spread = js->spread;
    visit->is_paused = false;
    list_push_back(&js->spread->visits, &visit->node);
    wake(js->spread);
}

void jetstream_spread_resume(struct core *core, struct jetstream_spread_visit *visit)
{
    CHECK(visit->is_paused);
    visit->is_paused = false;
    visit_next(core, visit);
}

struct jetstream_spread_counts jetstream_spread_counts(const struct jetstream *js)
{
    const struct jetstream_spread *spread = js->spread;
    return (struct jetstream_spread_counts){spread ? spread->away_count : 0,
                                            spread ? spread->move_count : 0};
}

bool jetstream_spread_has_guests(const struct jetstream *js)
{
    const struct jetstream_spread *spread = js->spread;
    return spread && spread->js == js && spread->away_count > 0 && !spread->is_draining;
}

/* Orders and visits exclude each other (invariant 3), and take turns so that neither starves. */
static void task_run(struct core *core, struct core_task *task)
{
    struct jetstream_spread *spread = CONTAINER_OF(task, struct jetstream_spread, task);
    if (spread->visit_count > 0 || spread->is_drained)
        return;
    if (spread->has_visited || list_empty(&spread->visits))
        orders_start(spread);
    spread->has_visited = false;
    if (spread->order_count > 0)
        return;
    for (struct list *node; (node = list_pop_front(&spread->visits));) {
        spread->has_visited = true;
        spread->visit_count++;
        visit_next(core, LIST_ENTRY(node, struct jetstream_spread_visit, node));
    }
    spread->is_drained = spread->is_draining && spread->visit_count + spread->dying_count == 0;
    if (spread->is_drained)
        spread->drained(spread->js);
}

/* --- lifecycle -------------------------------------------------------------------------------- */

static const struct jetstream_spread_ops ops = {
    .receive_api = jetstream_steer_api,
    .receive_ack = jetstream_steer_ack,
    .receive_flow = jetstream_steer_flow,
    .bind = jetstream_table_bind,
    .review = review_stream,
};

enum err jetstream_spread_open(struct jetstream *js)
{
    unsigned count = jetstream_node_home_count(js);
    struct jetstream_spread *spread =
        calloc(1, sizeof(*spread) + count * sizeof(struct jetstream_spread_core *));
    if (!spread)
        return ERR_NO_MEMORY;
    js->spread = spread;
    spread->js = js;
    list_init(&spread->due);
    list_init(&spread->later);
    list_init(&spread->visits);
    core_task_init(&spread->task, task_run);
    core_timer_init(&spread->retry, retry_run);
    while (spread->core_count < count) {
        struct jetstream_spread_core *here = calloc(1, sizeof(*here));
        if (!here)
            return ERR_NO_MEMORY;
        here->js = jetstream_node_home_at(js, spread->core_count);
        here->js->spread = spread;
        here->js->spread_ops = &ops;
        here->receiver =
            (struct bus_service){.receive = jetstream_steer_passed, .handles_trace = true};
        here->js->bus->receiver = &here->receiver;
        list_init(&here->active);
        core_timer_init(&here->tick, jetstream_traffic_tick);
        jetstream_table_init_core(here);
        spread->cores[spread->core_count++] = here;
    }
    return ERR_OK;
}

void jetstream_spread_start(struct jetstream *js)
{
    js->spread->is_started = true;
}

void jetstream_spread_drain(struct jetstream *js, void (*done)(struct jetstream *js))
{
    js->spread->is_draining = true;
    js->spread->drained = done;
    wake(js->spread);
}

void jetstream_spread_close(struct jetstream *js)
{
    struct jetstream_spread *spread = js->spread;
    core_task_cancel(&spread->task);
    core_timer_cancel(js->core, &spread->retry);
    for (unsigned i = 0; i < spread->core_count; i++) {
        struct jetstream_spread_core *here = spread->cores[i];
        here->js->bus->receiver = NULL;
        here->js->spread = NULL;
        here->js->spread_ops = NULL;
        core_timer_cancel(here->js->core, &here->tick);
        jetstream_table_deinit_core(here);
    }
    for (unsigned i = 0; i < spread->core_count; i++)
        free(spread->cores[i]);
    free(spread);
}
