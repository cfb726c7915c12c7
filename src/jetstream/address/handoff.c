// Passes messages from core 0 to the home of their stream, in one batch for each core and turn.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "jetstream/address/state.h"
#include "jetstream/delivery/acks.h"
#include "jetstream/lifecycle/accounts.h"
#include "jetstream/replica/replica.h"

#define BATCH_COUNT    128
#define OUT_COUNT_FULL 64 /* publishers pause while a core has more batches */

struct entry {
    enum jetstream_handoff_action action;
    enum jetstream_frame_kind kind;
    struct uuid topic_id;
    bool has_ref; /* holds a reference to its buffer; otherwise the previous entry has the same */
    bool is_led;  /* the result of a probe */
    struct bus_origin origin;
    struct bus_message message;
};

struct jetstream_handoff_batch {
    struct core_message message;
    struct list node; /* in jetstream_address.batches */
    struct jetstream_address *address;
    struct jetstream *home;
    bool met_full;
    unsigned count;
    struct entry entries[BATCH_COUNT];
};

/* --- at the home ------------------------------------------------------------------------------ */

void jetstream_handoff_no_responders(struct bus *bus, const struct bus_message *message)
{
    struct text header = {0};
    if (!message->reply.data || message->is_forwarded)
        return;
    text_add_text(&header, "NATS/1.0 503\r\nNats-Subject: ");
    text_add(&header, message->subject);
    text_add_text(&header, "\r\n\r\n");
    struct bus_outbound_message outbound = {.account = message->account,
                                            .to = message->reply,
                                            .header = text_slice(&header),
                                            .is_last = true};
    if (!header.failed)
        (void)bus->ops->publish(bus, &outbound);
    text_deinit(&header);
}

/* Returns false if the message is declined. */
static bool deliver(struct jetstream *home, struct jetstream_stream *stream, struct entry *entry)
{
    if (entry->kind == JETSTREAM_FRAME_PUBLISH)
        return stream && jetstream_replica_publish(stream, &entry->message);
    struct jetstream_account *account =
        stream ? stream->account : jetstream_accounts_numbered(home, entry->message.account);
    if (!account || account->number != entry->message.account)
        return false;
    if (entry->kind == JETSTREAM_FRAME_API) {
        home->upcalls->api_enqueue(account, &entry->message, !stream);
        return true;
    }
    struct bus_service *service =
        entry->kind == JETSTREAM_FRAME_ACK ? &account->acks : &account->flow;
    return service->receive(service, &entry->message);
}

static void batch_run(struct jetstream_handoff_batch *batch)
{
    struct jetstream *home = batch->home;
    struct jetstream_stream *stream = NULL;
    (void)jetstream_accounts_numbered(home, 0); /* applies a pending change of the accounts */
    for (unsigned i = 0; i < batch->count; i++) {
        struct entry *entry = &batch->entries[i];
        if (i == 0 || !uuid_equal(&entry->topic_id, &entry[-1].topic_id))
            stream = jetstream_replica_stream(home, &entry->topic_id);
        if (entry->action == JETSTREAM_HANDOFF_PROBE)
            entry->is_led = stream != NULL;
        else if (entry->action == JETSTREAM_HANDOFF_NOTICE)
            jetstream_acks_receive_refusal(stream, &entry->message);
        else if (entry->action == JETSTREAM_HANDOFF_REFUSE || !deliver(home, stream, entry))
            jetstream_handoff_no_responders(home->bus, &entry->message);
        batch->met_full |= entry->message.is_full;
    }
}

/* --- on core 0 -------------------------------------------------------------------------------- */

static void batch_clear(struct jetstream_handoff_batch *batch)
{
    for (unsigned i = 0; i < batch->count; i++) {
        const struct entry *entry = &batch->entries[i];
        struct jetstream_target *target =
            entry->action == JETSTREAM_HANDOFF_PROBE
                ? jetstream_target_find(batch->address, &entry->topic_id)
                : NULL;
        if (entry->has_ref)
            buf_unref(entry->message.payload.buf);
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
    struct jetstream_handoff *handoff = &batch->address->handoffs[core_id(batch->home->core)];
    CHECK(handoff->out_count > 0); /* invariant 1: a batch leaves and returns once */
    handoff->out_count--;
    handoff->is_full = batch->met_full;
    batch_clear(batch);
    free(handoff->spare);
    handoff->spare = batch;
}

static void batch_arrives(struct core *core, struct core_message *message)
{
    batch_run(CONTAINER_OF(message, struct jetstream_handoff_batch, message));
    message->run = batch_returns;
    core_send(core, 0, message);
}

static void batch_send(struct jetstream_handoff_batch *batch)
{
    struct core *core = batch->address->core;
    if (batch->home->core == core) { /* saves a turn */
        batch_run(batch);
        batch_returns(core, &batch->message);
    } else {
        batch->message.run = batch_arrives;
        core_send(core, core_id(batch->home->core), &batch->message);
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

bool jetstream_handoff_add(struct jetstream_address *address, enum jetstream_handoff_action action,
                           struct jetstream_address_item *item)
{
    struct jetstream *home = jetstream_node_home(address->js, &item->frame.topic_id);
    unsigned core = core_id(home->core);
    struct jetstream_handoff *handoff = &address->handoffs[core];
    struct jetstream_handoff_batch *batch = handoff->open;
    if (!batch || batch->count == BATCH_COUNT) {
        batch = handoff->spare ? handoff->spare : malloc(sizeof(*batch));
        if (!batch)
            return false;
        batch->address = address;
        batch->home = home;
        batch->met_full = false;
        batch->count = 0;
        list_push_back(&address->batches, &batch->node);
        handoff->out_count++;
        handoff->spare = NULL;
        handoff->open = batch;
        core_task_post(address->core, &address->handoff_task);
    }
    struct entry *entry = &batch->entries[batch->count++];
    entry->action = action;
    entry->kind = item->frame.kind;
    entry->topic_id = item->frame.topic_id;
    entry->is_led = false;
    entry->message = item->message;
    entry->message.is_full = false;
    entry->has_ref =
        batch->count == 1 || entry[-1].message.payload.buf != item->message.payload.buf;
    if (entry->has_ref)
        buf_ref(item->message.payload.buf);
    if (item->message.origin) {
        entry->origin = *item->message.origin;
        entry->message.origin = &entry->origin;
    }
    if (action == JETSTREAM_HANDOFF_DELIVER)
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
    for (struct list *node; (node = list_pop_front(&address->batches));)
        batch_returns(address->core,
                      &LIST_ENTRY(node, struct jetstream_handoff_batch, node)->message);
    for (unsigned core = 0; core < jetstream_node_home_count(address->js); core++)
        free(address->handoffs[core].spare);
}
