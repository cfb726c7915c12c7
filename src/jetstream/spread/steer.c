// Takes publishes, requests and acknowledgements from the client's core to that of their stream.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/run_as.h"
#include "jetstream/address/frame.h"
#include "jetstream/address/state.h"
#include "jetstream/delivery/acks.h"
#include "jetstream/lifecycle/accounts.h"
#include "jetstream/lifecycle/early_acks.h"
#include "jetstream/publish/publish.h"
#include "jetstream/spread/state.h"
#include "jetstream/stream/account.h"
#include "jetstream/stream/creator.h"
#include "jetstream/stream/decline.h"
#include "lib/base/slice_prefix.h"
#include "lib/bus/refusal.h"

/* A tag has the id of the entry above the kind of the message. */
#define KIND_BITS 2
#define ID_NONE   (UINT64_MAX >> KIND_BITS) /* a request that core 0 serves */

#define PARKED_SIZE_FULL ((size_t)1 << 20) /* publishers pause above it */

struct parked {
    struct list node;
    enum jetstream_frame_kind kind;
    struct bus_origin origin;
    struct bus_message message; /* holds a reference to its buffer */
};

/* --- at the stream ---------------------------------------------------------------------------- */

static bool deliver_to_account(struct jetstream_account *account, enum jetstream_frame_kind kind,
                               struct bus_message *message)
{
    if (kind == JETSTREAM_FRAME_API)
        return account->js->upcalls->api_receive(&account->api, message);
    return kind == JETSTREAM_FRAME_ACK ? jetstream_early_acks_receive(&account->acks, message)
                                       : jetstream_acks_receive_flow(&account->flow, message);
}

/* The stream is looked up again after it has restarted. */
static bool deliver(struct jetstream_spread_core *here, struct jetstream_spread_part *part,
                    enum jetstream_frame_kind kind, struct bus_message *message)
{
    if (!part->stream && part->subjects &&
        (part->stream = jetstream_table_stream(here, part->entry)))
        part->stream->cached = &part->stream;
    if (!part->stream)
        return false;
    if (message->pass_tag == BUS_REFUSAL_TAG) {
        jetstream_acks_receive_refusal(part->stream, message);
        return true;
    }
    return kind == JETSTREAM_FRAME_PUBLISH
               ? jetstream_publish_take(part->stream, message)
               : deliver_to_account(part->stream->account, kind, message);
}

/* A trace cannot follow its message to another core from here, so it reports a stored message. */
static bool park(struct jetstream_spread_core *here, struct jetstream_spread_part *part,
                 enum jetstream_frame_kind kind, struct bus_message *message)
{
    struct bus_trace *trace = message->trace;
    bool is_traced_only = trace && trace->is_only;
    struct parked *parked =
        part->parked_size < JETSTREAM_PUBLISH_SIZE_MAX ? malloc(sizeof(*parked)) : NULL;
    message->is_full = part->parked_size > PARKED_SIZE_FULL;
    if (!parked) {
        metric_add(&here->js->dropped, 1);
        return false;
    }
    message->trace = NULL;
    if (trace)
        trace->done(trace, &(struct bus_store_result){.stream = part->entry->name,
                                                      .subject = message->subject});
    if (is_traced_only) {
        free(parked);
        return true;
    }
    *parked = (struct parked){.kind = kind, .message = *message};
    if (message->origin) {
        parked->origin = *message->origin;
        parked->message.origin = &parked->origin;
    }
    parked->message.sender = NULL;
    buf_ref(message->payload.buf);
    part->parked_size += sizeof(*parked) + message->payload.size;
    list_push_back(&part->parked, &parked->node);
    return true;
}

static bool arrive(struct jetstream_spread_core *here, struct jetstream_spread_part *part,
                   enum jetstream_frame_kind kind, struct bus_message *message, unsigned from)
{
    if (!part->is_serving)
        return park(here, part, kind, message);
    if (from != 0 && list_empty(&part->active))
        jetstream_traffic_watch(here, part);
    if (!list_empty(&part->active))
        part->entry->counts[from]++;
    return deliver(here, part, kind, message);
}

/* Serves a request on core 0, where the placeholder of its stream brings that back if necessary. */
static bool administer(struct jetstream_account *account, struct bus_message *message)
{
    /* Only core 0 knows whether the client of an imported pull request is still subscribed. */
    if (message->is_imported &&
        slice_has_prefix_text(message->subject, JETSTREAM_FRAME_API_ROOT "CONSUMER.MSG.")) {
        struct slice name = jetstream_frame_names(JETSTREAM_FRAME_API, message->subject).stream;
        struct jetstream_spread_part *part =
            jetstream_table_named(jetstream_state_here(account->js), account->number, name);
        if (part)
            part->entry->is_pinned = true;
    }
    return deliver_to_account(account, JETSTREAM_FRAME_API, message);
}

/* Handles a message that its sender already counts as taken, and for which nothing is here. */
static void decline(struct jetstream_spread_core *here, enum jetstream_frame_kind kind,
                    struct bus_message *message)
{
    if (message->pass_tag == BUS_REFUSAL_TAG)
        return;
    /* The stream has just been deleted, and every core has the error for that. */
    struct jetstream_account *account =
        kind == JETSTREAM_FRAME_API ? jetstream_accounts_numbered(here->js, message->account)
                                    : NULL;
    if (!account || !deliver_to_account(account, kind, message))
        jetstream_decline(here->js->bus, message);
}

/* The marks of a move follow the deliveries, so a notice arrives before the old core gives up its
 * parked messages. */
static void take_refusal(struct jetstream_spread_core *here, struct bus_message *message)
{
    struct slice name = jetstream_frame_names(JETSTREAM_FRAME_ACK, message->subject).stream;
    struct jetstream_spread_part *part =
        name.data ? jetstream_table_named(here, message->account, name) : NULL;
    if (part)
        (void)arrive(here, part, JETSTREAM_FRAME_ACK, message, message->pass_core);
}

bool jetstream_steer_passed(struct bus_service *service, struct bus_message *message)
{
    struct jetstream_spread_core *here =
        CONTAINER_OF(service, struct jetstream_spread_core, receiver);
    uint64_t id = message->pass_tag >> KIND_BITS;
    enum jetstream_frame_kind kind = message->pass_tag & ((1u << KIND_BITS) - 1);
    if (message->pass_tag == BUS_REFUSAL_TAG) {
        take_refusal(here, message);
        return true;
    }
    if (id == ID_NONE) {
        struct jetstream_account *account = jetstream_accounts_numbered(here->js, message->account);
        if (!account || !administer(account, message))
            jetstream_decline(here->js->bus, message);
        return true;
    }
    struct jetstream_spread_part *part = jetstream_table_numbered(here, id);
    if (!part || !arrive(here, part, kind, message, message->pass_core))
        decline(here, kind, message);
    return true;
}

void jetstream_steer_serve(struct jetstream_spread_core *here, struct jetstream_spread_part *part,
                           struct list *earlier)
{
    struct list all, *node;
    list_init(&all);
    list_splice_back(&all, earlier);
    list_splice_back(&all, &part->parked);
    part->parked_size = 0;
    part->is_serving = true;
    while ((node = list_pop_front(&all))) {
        struct parked *parked = LIST_ENTRY(node, struct parked, node);
        if (!deliver(here, part, parked->kind, &parked->message))
            decline(here, parked->kind, &parked->message);
        buf_unref(parked->message.payload.buf);
        free(parked);
    }
}

/* --- at the client ---------------------------------------------------------------------------- */

static bool pass(struct bus_message *message, unsigned to, uint64_t id,
                 enum jetstream_frame_kind kind)
{
    message->pass_core = to;
    message->pass_tag = id << KIND_BITS | kind;
    return true;
}

static unsigned home_of(const struct jetstream_spread_part *part)
{
    return atomic_load_explicit(&part->entry->home, memory_order_acquire);
}

/* The stream checks its creator too, but too late for a consumer that sends the message. */
static bool may_store(struct jetstream_spread_core *here, const struct jetstream_spread_part *part,
                      const struct bus_message *message)
{
    struct slice run_as = part->subjects->run_as;
    if (message->origin &&
        !broker_run_as_may_receive(here->js->core, run_as, part->entry->account->name,
                                   &message->origin->topic))
        return false;
    if (run_as.size == 0 || !(message->is_private || slice_has_prefix_text(message->reply, "$JS.")))
        return true;
    const struct jetstream_account *account =
        jetstream_account_find(here->js, part->entry->account->name);
    return !account || jetstream_creator_may_capture(
                           account, &(struct jetstream_stream_config){.run_as = run_as}, message);
}

bool jetstream_steer_may_receive(const struct bus_service *service,
                                 const struct bus_message *message)
{
    const struct jetstream_spread_subject *own =
        CONTAINER_OF(service, struct jetstream_spread_subject, service);
    return may_store(own->here, own->part, message);
}

bool jetstream_steer_publish(struct bus_service *service, struct bus_message *message)
{
    const struct jetstream_spread_subject *own =
        CONTAINER_OF(service, struct jetstream_spread_subject, service);
    struct jetstream_spread_part *part = own->part;
    unsigned home = home_of(part), from = (unsigned)(part - part->entry->parts);
    if ((home != from || !part->is_serving) && !may_store(own->here, part, message))
        return false;
    return home == from ? arrive(own->here, part, JETSTREAM_FRAME_PUBLISH, message, from)
                        : pass(message, home, part->entry->id, JETSTREAM_FRAME_PUBLISH);
}

static bool is_for_core_0(const struct bus_message *message, struct jetstream_frame_names names)
{
    return names.is_for_meta ||
           slice_has_prefix_text(message->subject, JETSTREAM_FRAME_API_ROOT "STREAM.SNAPSHOT.") ||
           (message->is_imported &&
            slice_has_prefix_text(message->subject, JETSTREAM_FRAME_API_ROOT "CONSUMER.MSG."));
}

static bool steer(struct jetstream_account *account, enum jetstream_frame_kind kind,
                  struct bus_message *message)
{
    struct jetstream *js = account->js;
    struct jetstream_spread_core *here = jetstream_state_here(js);
    unsigned from = core_id(js->core);
    bool is_api = kind == JETSTREAM_FRAME_API;
    /* While all streams are at rest on core 0, the name is not needed. */
    bool is_at_rest = from == 0 && js->spread->away_count + js->spread->order_count == 0 &&
                      list_empty(&here->active);
    struct jetstream_frame_names names = {.stream = SLICE_NULL};
    if (!is_at_rest)
        names = jetstream_frame_names(kind, message->subject);
    struct jetstream_spread_part *part =
        names.stream.data && !(is_api && is_for_core_0(message, names))
            ? jetstream_table_named(here, account->number, names.stream)
            : NULL;
    if (part) {
        unsigned home = home_of(part);
        return home == from ? arrive(here, part, kind, message, from)
                            : pass(message, home, part->entry->id, kind);
    }
    if (from == 0)
        return is_api ? administer(account, message) : deliver_to_account(account, kind, message);
    /* An account without JetStream may use that of another, which then responds. */
    if (!is_api || jetstream_account_declines(account, message))
        return false;
    return pass(message, 0, ID_NONE, kind);
}

bool jetstream_steer_api(struct bus_service *service, struct bus_message *message)
{
    return steer(CONTAINER_OF(service, struct jetstream_account, api), JETSTREAM_FRAME_API,
                 message);
}

bool jetstream_steer_ack(struct bus_service *service, struct bus_message *message)
{
    return steer(CONTAINER_OF(service, struct jetstream_account, acks), JETSTREAM_FRAME_ACK,
                 message);
}

bool jetstream_steer_flow(struct bus_service *service, struct bus_message *message)
{
    return steer(CONTAINER_OF(service, struct jetstream_account, flow), JETSTREAM_FRAME_FLOW,
                 message);
}

bool jetstream_steer_has_stream(const struct jetstream_account *account, struct slice name)
{
    return jetstream_table_named(jetstream_state_here(account->js), account->number, name) != NULL;
}
