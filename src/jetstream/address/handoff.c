// Passes messages to the core of their stream or route, in one batch for each core and turn.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "jetstream/address/state.h"
#include "jetstream/delivery/acks.h"
#include "jetstream/lifecycle/accounts.h"
#include "jetstream/replica/replica.h"
#include "jetstream/stream/decline.h"
#include "lib/base/shrinkable.h"

#define BATCH_COUNT 128
/* publishers pause while a core has more batches */
#define OUT_COUNT_FULL SHRINKABLE("jetstream/address: batches for a core", 64U, 1)

struct entry {
    enum jetstream_handoff_action action;
    bool has_ref; /* holds a reference to its buffer; otherwise the previous entry has the same */
    bool is_led;  /* the result of a probe */
    bool is_returned;  /* its route has closed */
    bool holds_sender; /* otherwise there is none, or an earlier entry holds it */
    struct bus_sender *sender;
    struct bus_origin origin;
    struct jetstream_address_item item; /* without its sender, which belongs to the first core */
};

struct jetstream_handoff_batch {
    struct core_message message;
    struct list node;                  /* in jetstream_address.batches */
    struct jetstream_address *address; /* that sends it */
    struct jetstream_address *to;
    const struct bus_sender *sender_last;
    bool met_full;
    unsigned count;
    struct entry entries[BATCH_COUNT];
};

/* --- on the receiving core -------------------------------------------------------------------- */

/* Returns false if the message is declined. */
static bool deliver(struct jetstream *home, struct jetstream_stream *stream,
                    struct jetstream_address_item *item)
{
    if (item->frame.trace)
        return jetstream_trace_publish(jetstream_address_of(home), stream, item);
    if (item->frame.kind == JETSTREAM_FRAME_PUBLISH)
        return stream && jetstream_replica_publish(stream, &item->message);
    struct jetstream_account *account =
        stream ? stream->account : jetstream_accounts_numbered(home, item->message.account);
    if (!account || account->number != item->message.account)
        return false;
    if (item->frame.kind == JETSTREAM_FRAME_API)
        return home->upcalls->api_enqueue(account, &item->message, !stream);
    struct bus_service *service =
        item->frame.kind == JETSTREAM_FRAME_ACK ? &account->acks : &account->flow;
    return service->receive(service, &item->message);
}

/* Core 0 learns of each change first, so a stream for which it has no target has been deleted. */
static void address_again(struct jetstream_address *front, struct jetstream_address_item *item)
{
    struct jetstream_target *target = jetstream_target_find(front, &item->frame.topic_id);
    if (!target && item->frame.kind != JETSTREAM_FRAME_PUBLISH)
        target = &front->meta;
    jetstream_target_send(front, target, item);
}

static void serve_locally(struct jetstream_address *front, struct bus_message *message)
{
    struct jetstream_account *account = jetstream_subscribe_account(front, message->account);
    if (!account || !account->api.receive(&account->api, message))
        jetstream_decline(front->js->bus, message);
}

static void batch_run(struct jetstream_handoff_batch *batch)
{
    struct jetstream_address *address = batch->to;
    struct jetstream *home = jetstream_node_home_at(address->js, core_id(address->core));
    struct jetstream_stream *stream = NULL;
    const struct uuid *stream_id = NULL;
    (void)jetstream_accounts_numbered(home, 0); /* applies a pending change of the accounts */
    for (unsigned i = 0; i < batch->count; i++) {
        struct entry *entry = &batch->entries[i];
        struct jetstream_address_item *item = &entry->item;
        if (entry->action < JETSTREAM_HANDOFF_FRONT &&
            (!stream_id || !uuid_equal(stream_id, &item->frame.topic_id))) {
            stream_id = &item->frame.topic_id;
            stream = jetstream_replica_stream(home, stream_id);
        }
        if (entry->action == JETSTREAM_HANDOFF_PROBE)
            entry->is_led = stream != NULL;
        else if (entry->action == JETSTREAM_HANDOFF_NOTICE)
            jetstream_acks_receive_refusal(stream, &item->message);
        else if (entry->action == JETSTREAM_HANDOFF_FRONT)
            address_again(address, item);
        else if (entry->action == JETSTREAM_HANDOFF_LOCAL)
            serve_locally(address, &item->message);
        else if (entry->action == JETSTREAM_HANDOFF_SEND)
            entry->is_returned = !jetstream_target_forward(address, item);
        else if (entry->action == JETSTREAM_HANDOFF_OUTCOME)
            jetstream_trace_finish(address, item);
        else if (entry->action == JETSTREAM_HANDOFF_REFUSE || !deliver(home, stream, item))
            jetstream_decline(home->bus, &item->message);
        batch->met_full |= item->message.is_full;
    }
}

/* --- on the sending core ---------------------------------------------------------------------- */

static void batch_clear(struct jetstream_handoff_batch *batch)
{
    /* This comes first, because the entries share their buffers and holds. */
    for (unsigned i = 0; i < batch->count; i++) {
        struct entry *entry = &batch->entries[i];
        entry->item.message.sender = entry->sender;
        if (entry->action == JETSTREAM_HANDOFF_SEND)
            jetstream_target_forwarded(&entry->item, entry->is_returned);
    }
    for (unsigned i = 0; i < batch->count; i++) {
        const struct entry *entry = &batch->entries[i];
        struct jetstream_target *target =
            entry->action == JETSTREAM_HANDOFF_PROBE
                ? jetstream_target_find(batch->address, &entry->item.frame.topic_id)
                : NULL;
        if (entry->has_ref)
            buf_unref(entry->item.message.payload.buf);
        if (entry->holds_sender)
            batch->address->js->bus->ops->sender_release(entry->sender, BUS_HOLD_PASSING);
        if (!target || !target->is_probed)
            continue;
        target->is_probed = false;
        target->is_here = entry->is_led;
        if (target->is_here)
            jetstream_target_retry(batch->address, target);
    }
    batch->count = 0;
}

static void batch_returns(struct core *core, struct core_message *message)
{
    struct jetstream_handoff_batch *batch =
        CONTAINER_OF(message, struct jetstream_handoff_batch, message);
    struct jetstream_address *address = batch->address;
    struct jetstream_handoff *handoff = &address->handoffs[core_id(batch->to->core)];
    CHECK(handoff->out_count > 0); /* invariant 1: a batch leaves and returns once */
    handoff->out_count--;
    handoff->is_full = batch->met_full;
    batch_clear(batch);
    free(handoff->spare);
    handoff->spare = batch;
    if (--address->batch_count > 0 || !address->drained)
        return;
    address->drained(address->drained_arg);
    address->drained = NULL;
}

static void batch_arrives(struct core *core, struct core_message *message)
{
    struct jetstream_handoff_batch *batch =
        CONTAINER_OF(message, struct jetstream_handoff_batch, message);
    batch_run(batch);
    message->run = batch_returns;
    core_send(core, core_id(batch->address->core), message);
}

static void batch_send(struct jetstream_handoff_batch *batch)
{
    struct core *core = batch->address->core;
    if (batch->to->core == core) { /* saves a turn */
        batch_run(batch);
        batch_returns(core, &batch->message);
    } else {
        batch->message.run = batch_arrives;
        core_send(core, core_id(batch->to->core), &batch->message);
    }
}

void jetstream_handoff_flush(struct jetstream_address *address)
{
    struct bus *bus = address->js->bus;
    bus->ops->flush(bus); /* a home must know the subscription of a reply before the request */
    struct list batches, *node;
    list_init(&batches);
    list_splice_back(&batches, &address->batches);
    for (unsigned core = 0; core < jetstream_node_home_count(address->js); core++)
        address->handoffs[core].open = NULL;
    while ((node = list_pop_front(&batches)))
        batch_send(LIST_ENTRY(node, struct jetstream_handoff_batch, node));
}

static void flush_run(struct core *core, struct core_task *task)
{
    jetstream_handoff_flush(CONTAINER_OF(task, struct jetstream_address, handoff_task));
}

static unsigned core_for(const struct jetstream_address *address,
                         enum jetstream_handoff_action action,
                         const struct jetstream_address_item *item)
{
    if (action < JETSTREAM_HANDOFF_FRONT)
        return core_id(jetstream_node_home(address->js, &item->frame.topic_id)->core);
    if (action == JETSTREAM_HANDOFF_SEND || action == JETSTREAM_HANDOFF_OUTCOME)
        return item->core;
    return action == JETSTREAM_HANDOFF_REFUSE ? core_id(address->core) : 0;
}

bool jetstream_handoff_add(struct jetstream_address *address, enum jetstream_handoff_action action,
                           struct jetstream_address_item *item)
{
    unsigned core = core_for(address, action, item);
    struct jetstream_handoff *handoff = &address->handoffs[core];
    struct jetstream_handoff_batch *batch = handoff->open;
    if (!batch ||
        batch->count == SHRINKABLE("jetstream/address: batch", (unsigned)BATCH_COUNT, 1)) {
        batch = handoff->spare ? handoff->spare : malloc(sizeof(*batch));
        if (!batch)
            return false;
        batch->address = address;
        batch->to = address->cores[core];
        batch->sender_last = NULL;
        batch->met_full = false;
        batch->count = 0;
        list_push_back(&address->batches, &batch->node);
        address->batch_count++;
        handoff->out_count++;
        handoff->spare = NULL;
        handoff->open = batch;
        core_task_post(address->core, &address->handoff_task);
    }
    struct entry *entry = &batch->entries[batch->count++];
    entry->action = action;
    entry->is_led = false;
    entry->is_returned = false;
    entry->item = *item;
    entry->item.message.is_full = false;
    entry->item.message.sender = NULL;
    /* Invariant 1: on another core, the client's next message could overtake this one. */
    entry->sender = item->message.sender;
    entry->holds_sender = entry->sender && entry->sender != batch->sender_last;
    batch->sender_last = item->message.sender;
    if (entry->holds_sender)
        address->js->bus->ops->sender_hold(entry->sender, BUS_HOLD_PASSING);
    entry->has_ref =
        batch->count == 1 || entry[-1].item.message.payload.buf != item->message.payload.buf;
    if (entry->has_ref)
        buf_ref(item->message.payload.buf);
    if (item->message.origin) {
        entry->origin = *item->message.origin;
        entry->item.message.origin = &entry->origin;
    }
    if (action == JETSTREAM_HANDOFF_DELIVER || action == JETSTREAM_HANDOFF_FRONT ||
        action == JETSTREAM_HANDOFF_SEND)
        item->message.is_full |= handoff->is_full || handoff->out_count > OUT_COUNT_FULL;
    return true;
}

void jetstream_handoff_open(struct jetstream_address *address)
{
    list_init(&address->batches);
    core_task_init(&address->handoff_task, flush_run);
}

void jetstream_handoff_close(struct jetstream_address *address)
{
    core_task_cancel(&address->handoff_task);
    address->drained = NULL;
    for (struct list *node; (node = list_pop_front(&address->batches));)
        batch_returns(address->core,
                      &LIST_ENTRY(node, struct jetstream_handoff_batch, node)->message);
    for (unsigned core = 0; core < jetstream_node_home_count(address->js); core++)
        free(address->handoffs[core].spare);
}
