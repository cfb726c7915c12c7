// Copies the output of a dispatcher's run, and publishes it after a read barrier.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/delivery/held.h"

#include <stdlib.h>

#include "jetstream/consumer/consumer_busy.h"
#include "jetstream/delivery/dispatcher.h"
#include "jetstream/stream/state_store.h"
#include "lib/base/shrinkable.h"
#include "lib/base/units.h"

#define SIZE_FULL   SHRINKABLE("jetstream/delivery: held output", (size_t)512 << 10, 1)
#define RESPONSE_NS (5 * NS_PER_S) /* the usual timeout of clients */

struct message {
    struct list node;
    struct bus_outbound_message outbound;
    uint8_t bytes[];
};

static bool publish(struct jetstream_dispatcher *dispatcher,
                    const struct bus_outbound_message *outbound)
{
    struct jetstream *js = dispatcher->stream->js;
    js->bus->pause_token = 0;
    bool is_taken = js->bus->ops->publish(js->bus, outbound);
    if (js->bus->pause_token != 0)
        jetstream_consumer_busy_wait(dispatcher->consumer, js->bus->pause_token, outbound->to,
                                     jetstream_state_now_ns(js));
    return is_taken;
}

/* After an error the deliveries are dropped. Clients notice the gap in the consumer's sequence, at
 * the latest in a heartbeat. */
static void release(struct jetstream_barrier_wait *wait, enum err err)
{
    struct jetstream_dispatcher *dispatcher =
        CONTAINER_OF(wait, struct jetstream_dispatcher, held.wait);
    struct jetstream_held *held = &dispatcher->held;
    for (struct list *node; (node = list_pop_front(&held->messages));) {
        struct message *message = LIST_ENTRY(node, struct message, node);
        if (!err || !message->outbound.subject.data)
            (void)publish(dispatcher, &message->outbound);
        free(message);
    }
    budget_overhead_set(&held->size, 0);
    held->has_skipped |= err != ERR_OK;
    held->is_waiting = false;
    if (held->wants_run)
        jetstream_dispatcher_wake(dispatcher);
    held->wants_run = false;
}

void jetstream_held_init(struct jetstream_dispatcher *dispatcher)
{
    struct jetstream_held *held = &dispatcher->held;
    const struct jetstream_stream *stream = dispatcher->stream;
    *held = (struct jetstream_held){.size.budget = stream->js->budget, .wait.done = release};
    list_init(&held->messages);
    list_init(&held->wait.node);
    if (stream->store->has_uncommitted && stream->store->has_uncommitted(stream))
        jetstream_held_removed(dispatcher, UINT64_MAX);
}

void jetstream_held_deinit(struct jetstream_dispatcher *dispatcher)
{
    struct jetstream_held *held = &dispatcher->held;
    for (struct list *node; (node = list_pop_front(&held->messages));)
        free(LIST_ENTRY(node, struct message, node));
    budget_overhead_set(&held->size, 0);
    list_remove(&held->wait.node);
    held->is_collecting = false;
}

uint64_t jetstream_held_first_skippable(const struct jetstream_dispatcher *dispatcher)
{
    const struct jetstream_consumer *consumer = dispatcher->consumer;
    if (!dispatcher->stream->store->barrier || dispatcher->held.has_skipped ||
        jetstream_state_store_persists(dispatcher->stream, jetstream_consumer_config_of(consumer)))
        return UINT64_MAX;
    /* While it delivers the last message of each subject, its next sequence is beyond them all. */
    return jetstream_consumer_holds_up_to(consumer, 0) ? 0 : jetstream_consumer_next_seq(consumer);
}

void jetstream_held_removed(struct jetstream_dispatcher *dispatcher, uint64_t seq)
{
    uint64_t first_seq = jetstream_held_first_skippable(dispatcher);
    dispatcher->held.has_skipped |= first_seq != UINT64_MAX && seq >= first_seq;
}

void jetstream_held_await_response(struct jetstream_dispatcher *dispatcher)
{
    dispatcher->held.quiet_until_ns = core_now_ns(dispatcher->stream->js->core) + RESPONSE_NS;
}

void jetstream_held_responded(struct jetstream_dispatcher *dispatcher)
{
    if (dispatcher->held.quiet_until_ns > 0)
        jetstream_dispatcher_wake(dispatcher);
    dispatcher->held.quiet_until_ns = 0;
}

bool jetstream_held_begin(struct jetstream_dispatcher *dispatcher)
{
    struct jetstream_held *held = &dispatcher->held;
    struct core *core = dispatcher->stream->js->core;
    if (held->quiet_until_ns > core_now_ns(core)) {
        core_timer_set(core, &dispatcher->timer, held->quiet_until_ns);
        return false;
    }
    held->wants_run = held->is_waiting;
    held->is_collecting = held->has_skipped && !held->is_waiting;
    return !held->is_waiting;
}

bool jetstream_held_publish(struct jetstream_dispatcher *dispatcher,
                            const struct bus_outbound_message *outbound)
{
    struct jetstream_held *held = &dispatcher->held;
    if (!held->is_collecting)
        return publish(dispatcher, outbound);
    size_t size = sizeof(struct message) + outbound->to.size + outbound->subject.size +
                  outbound->reply.size + outbound->header.size + outbound->payload.size;
    struct message *message = malloc(size);
    if (!message)
        return false;
    struct bus_outbound_message *copy = &message->outbound;
    struct slice *parts[] = {&copy->to, &copy->subject, &copy->reply, &copy->header,
                             &copy->payload};
    uint8_t *at = message->bytes;
    *copy = *outbound;
    for (size_t i = 0; i < COUNT_OF(parts); i++) {
        struct slice part = *parts[i];
        parts[i]->data = part.data ? at : NULL;
        at = slice_put(at, part);
    }
    list_init(&message->node);
    list_push_back(&held->messages, &message->node);
    budget_overhead_set(&held->size, held->size.size + size);
    return true;
}

bool jetstream_held_is_full(const struct jetstream_dispatcher *dispatcher)
{
    return dispatcher->held.size.size >= SIZE_FULL;
}

void jetstream_held_end(struct jetstream_dispatcher *dispatcher)
{
    struct jetstream_held *held = &dispatcher->held;
    held->is_collecting = false;
    if (list_empty(&held->messages))
        return;
    held->has_skipped = false;
    held->is_waiting = true;
    dispatcher->stream->store->barrier(dispatcher->stream, &held->wait, false);
}
