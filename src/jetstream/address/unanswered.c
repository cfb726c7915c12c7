// Remembers the requests that went to another node, and responds if that node cannot.
// SPDX-License-Identifier: Apache-2.0
//
// A request is forgotten when its response passes through this core, which has the route. It is
// lost if the route closes, or if its node is silent and does not answer a ping. A node that stops
// leading gets a moment to respond by itself.
#include <stdlib.h>

#include "jetstream/address/hop.h"
#include "jetstream/address/state.h"
#include "jetstream/config/request.h"
#include "jetstream/stream/decline.h"
#include "lib/base/shrinkable.h"
#include "lib/base/slice_prefix.h"
#include "lib/base/subject.h"
#include "lib/base/units.h"
#include "lib/bus/receipt.h"
#include "lib/bus/refusal.h"

#define MS              NS_PER_MS
#define COUNT_MAX       SHRINKABLE("jetstream/address: tracked requests", 131072U, 1)
#define SWEEP_NS        (250 * MS)
#define GRACE_NS        (1000 * MS)  /* for a former leader to respond */
#define SILENCE_NS      (1000 * MS)  /* before a ping */
#define FORGET_NS       (10000 * MS) /* some requests have no response, or their client has left */
#define PING_TIMEOUT_MS 3000
#define PULL_PREFIX     JETSTREAM_FRAME_API_ROOT "CONSUMER.MSG.NEXT."
#define BACKUP_PREFIX   JETSTREAM_FRAME_API_ROOT "STREAM.SNAPSHOT."
#define STATUS_AT       (sizeof("NATS/1.0 ") - 1)

/* The requests with one reply subject. Clients use one subject for several pull requests. */
struct request {
    struct list node;
    struct uuid topic_id;
    int32_t leader; /* the node that got it */
    uint32_t account;
    uint64_t asker;
    enum jetstream_frame_kind kind;
    bool is_pull;
    bool is_backup; /* reply is the deliver subject of a backup, which ends with a status */
    bool is_lost;
    uint32_t count;         /* requests */
    uint64_t messages_left; /* that the pull requests ask for */
    uint64_t forget_ns;
    uint64_t ping_ns;  /* when its node is pinged */
    uint64_t moved_ns; /* when its node was first seen not to lead; 0 if it leads */
    struct slice subject;
    struct slice reply;
    uint8_t text[];
};

static struct jetstream_address *address_of(struct jetstream_unanswered *unanswered)
{
    return CONTAINER_OF(unanswered, struct jetstream_address, unanswered);
}

static size_t size_of(struct slice subject, struct slice reply)
{
    return sizeof(struct request) + subject.size + reply.size;
}

/* Frees a request that is in no map. */
static void request_drop(struct jetstream_address *address, struct request *request)
{
    list_remove(&request->node);
    budget_release(address->js->budget, size_of(request->subject, request->reply));
    free(request);
}

static void request_free(struct jetstream_address *address, struct request *request)
{
    (void)map_remove(&address->unanswered.by_reply, request->reply);
    request_drop(address, request);
}

static struct request *request_new(struct jetstream_address *address,
                                   const struct bus_message *message)
{
    struct jetstream_unanswered *unanswered = &address->unanswered;
    size_t size = size_of(message->subject, message->reply);
    if (unanswered->by_reply.count >= COUNT_MAX ||
        !budget_charge_passing(address->js->budget, size))
        return NULL;
    struct request *request = malloc(size);
    if (request) {
        *request = (struct request){
            .account = message->account,
            .asker = message->asker,
            .subject = slice_make(request->text, message->subject.size),
            .reply = slice_make(request->text + message->subject.size, message->reply.size)};
        (void)slice_put(slice_put(request->text, message->subject), message->reply);
    }
    if (!request || !map_put(&unanswered->by_reply, request->reply, request, NULL)) {
        budget_release(address->js->budget, size);
        free(request);
        return NULL;
    }
    list_push_back(&unanswered->all, &request->node);
    return request;
}

bool jetstream_unanswered_expects(const struct jetstream_target *target,
                                  const struct jetstream_address_item *item)
{
    struct slice reply = item->message.reply, fast = SLICE_LITERAL(".$FI");
    if (!reply.data || slice_has_prefix(reply, SLICE_LITERAL("$JS.")))
        return false;
    if (item->frame.kind != JETSTREAM_FRAME_PUBLISH)
        return item->frame.kind != JETSTREAM_FRAME_FLOW;
    /* Most messages of a fast batch get no response, and its client detects a loss by itself. */
    return bus_receipt_is_due(reply, target->entry->config->no_ack) &&
           !(reply.size > fast.size &&
             memcmp(reply.data + reply.size - fast.size, fast.data, fast.size) == 0);
}

static bool is_pull(const struct jetstream_address_item *item)
{
    return item->frame.kind == JETSTREAM_FRAME_API &&
           slice_has_prefix(item->message.subject, SLICE_LITERAL(PULL_PREFIX));
}

bool jetstream_unanswered_is_imported_pull(const struct jetstream_address_item *item)
{
    return is_pull(item) && slice_has_prefix(item->message.reply, SLICE_LITERAL("_R_."));
}

static struct slice body_of(const struct bus_message *message)
{
    struct slice payload = buf_range_slice(message->payload);
    return slice_make(payload.data + message->header_size, payload.size - message->header_size);
}

static void add_backup(struct jetstream_address *address, const struct jetstream_address_item *item,
                       uint64_t now_ns)
{
    const struct bus_message *message = &item->message;
    struct jetstream_request_snapshot params;
    struct jetstream_api_error api_error;
    struct arena arena;
    arena_init(&arena, 0);
    struct request *request = NULL;
    if (jetstream_request_snapshot(body_of(message), &arena, &params, &api_error) &&
        subject_is_literal(params.deliver_subject) &&
        !map_get(&address->unanswered.by_reply, params.deliver_subject))
        request = request_new(address, &(struct bus_message){.account = message->account,
                                                             .subject = message->subject,
                                                             .reply = params.deliver_subject,
                                                             .asker = message->asker});
    arena_deinit(&arena);
    if (!request)
        return;
    request->topic_id = item->frame.topic_id;
    request->leader = item->to;
    request->is_backup = true;
    request->count = 1;
    request->ping_ns = now_ns + JETSTREAM_ADDRESS_WAIT_MS * MS; /* the client may subscribe late */
    request->forget_ns = UINT64_MAX;
}

static void add_pull(struct request *request, const struct bus_message *message, uint64_t now_ns)
{
    struct jetstream_request_pull pull;
    struct arena arena;
    struct diag diag;
    arena_init(&arena, 0);
    if (!jetstream_request_pull(body_of(message), &arena, &pull, &diag))
        pull = (struct jetstream_request_pull){.no_wait = true};
    arena_deinit(&arena);
    uint64_t end_ns = pull.no_wait ? now_ns + JETSTREAM_ADDRESS_WAIT_MS * MS : UINT64_MAX;
    if (pull.expires_ns > 0)
        end_ns = now_ns + (uint64_t)pull.expires_ns + GRACE_NS;
    request->messages_left += (uint64_t)MIN(MAX(pull.batch, INT64_C(1)), (int64_t)UINT32_MAX);
    request->forget_ns = MAX(request->forget_ns, end_ns);
}

void jetstream_unanswered_add(struct jetstream_address *address,
                              const struct jetstream_address_item *item)
{
    struct jetstream_unanswered *unanswered = &address->unanswered;
    const struct bus_message *message = &item->message;
    uint64_t now_ns = core_now_ns(address->core);
    struct request *request = map_get(&unanswered->by_reply, message->reply);
    /* The earlier requests with this reply subject need a response too. Pulls are reported as lost
     * at once, and others when their node has had its time to respond. */
    bool is_moved = request && request->leader != item->to;
    bool awaits_former =
        is_moved && !request->is_pull && uuid_equal(&request->topic_id, &item->frame.topic_id);
    if (is_moved)
        request->is_lost |= request->is_pull;
    request = request ? request : request_new(address, message);
    if (!request || request->account != message->account)
        return;
    request->topic_id = item->frame.topic_id;
    request->leader = awaits_former ? request->leader : item->to;
    request->kind = item->frame.kind;
    request->is_pull = is_pull(item);
    request->count++;
    request->ping_ns = request->ping_ns ? request->ping_ns : now_ns + SILENCE_NS;
    if (request->is_pull)
        add_pull(request, message, now_ns);
    else
        request->forget_ns = now_ns + FORGET_NS;
    if (item->frame.kind == JETSTREAM_FRAME_API &&
        slice_has_prefix(message->subject, SLICE_LITERAL(BACKUP_PREFIX)))
        add_backup(address, item, now_ns);
    if (!core_timer_is_set(&unanswered->timer))
        core_timer_set(address->core, &unanswered->timer, now_ns + SWEEP_NS);
}

static void arrived(struct bus_observer *observer, uint32_t account, struct slice to,
                    struct slice header)
{
    struct jetstream_unanswered *unanswered =
        CONTAINER_OF(observer, struct jetstream_unanswered, observer);
    struct request *request =
        unanswered->by_reply.count > 0 ? map_get(&unanswered->by_reply, to) : NULL;
    if (!request || request->account != account)
        return;
    bool has_status = header.size > STATUS_AT && header.data[STATUS_AT - 1] == ' ';
    if (request->is_pull && has_status && header.data[STATUS_AT] == '1')
        return; /* a heartbeat */
    if (request->is_backup && !has_status)
        return;
    if (request->is_pull && !has_status ? --request->messages_left == 0 : --request->count == 0)
        request_free(address_of(unanswered), request);
}

/* --- routes that change cores ----------------------------------------------------------------- */

struct transfer {
    struct core_message message;
    struct jetstream_address *to;
    int32_t node;
    uint64_t route_id;
    struct list requests;
};

/* The new core may have sent further requests with the same reply subject already. */
static void adopt(struct jetstream_address *address, struct request *request)
{
    struct jetstream_unanswered *unanswered = &address->unanswered;
    struct request *later = map_get(&unanswered->by_reply, request->reply);
    if (!later && map_put(&unanswered->by_reply, request->reply, request, NULL)) {
        list_push_back(&unanswered->all, &request->node);
        return;
    }
    if (later && later->account == request->account) {
        later->is_lost |= request->is_lost;
        later->count += request->count;
        later->messages_left += request->messages_left;
        later->forget_ns = MAX(later->forget_ns, request->forget_ns);
    }
    request_drop(address, request);
}

static void transfer_arrives(struct core *core, struct core_message *message)
{
    struct transfer *transfer = CONTAINER_OF(message, struct transfer, message);
    struct jetstream_address *address = transfer->to;
    const struct bus_peer *peer = address->peers->ops->find(address->peers, transfer->node);
    for (struct list *node; (node = list_pop_front(&transfer->requests));) {
        struct request *request = LIST_ENTRY(node, struct request, node);
        request->is_lost |= !peer || peer->route_id != transfer->route_id;
        adopt(address, request);
    }
    jetstream_unanswered_changed(address, BUS_NODE_NONE);
    free(transfer);
}

void jetstream_unanswered_move(struct jetstream_address *address, const struct bus_peer *peer)
{
    struct transfer *transfer = malloc(sizeof(*transfer));
    if (transfer) {
        *transfer = (struct transfer){.message.run = transfer_arrives,
                                      .to = address->cores[peer->core],
                                      .node = peer->node_id,
                                      .route_id = peer->route_id};
        list_init(&transfer->requests);
    }
    list_for_each_safe (node, following, &address->unanswered.all) {
        struct request *request = LIST_ENTRY(node, struct request, node);
        if (request->leader != peer->node_id ||
            (request->is_pull && slice_has_prefix(request->reply, SLICE_LITERAL("_R_."))))
            continue; /* the responses to an imported pull request pass core 0 */
        (void)map_remove(&address->unanswered.by_reply, request->reply);
        list_remove(node);
        if (transfer)
            list_push_back(&transfer->requests, node);
        else
            request_drop(address, request); /* this core would not see the response */
    }
    if (transfer)
        core_send(address->core, peer->core, &transfer->message);
}

/* --- responding in place of the leader -------------------------------------------------------- */

static void respond(struct jetstream_address *address, const struct request *request)
{
    struct jetstream *js = address->js;
    struct bus_message message = {.account = request->account,
                                  .subject = request->subject,
                                  .reply = request->reply,
                                  .asker = request->asker};
    struct bus_outbound_message outbound = {.account = request->account,
                                            .to = request->reply,
                                            .is_last = true,
                                            .asker = request->asker};
    enum jetstream_hop_failure failure = jetstream_hop_failure(request->kind, true);
    if (request->is_pull) {
        outbound.header = SLICE_LITERAL("NATS/1.0 409 Leadership Change\r\n\r\n");
        (void)js->bus->ops->publish(js->bus, &outbound);
    } else if (request->is_backup) {
        outbound.header = SLICE_LITERAL("NATS/1.0 500 the stream has lost its leader\r\n\r\n");
        (void)js->bus->ops->publish(js->bus, &outbound);
    } else if (failure == JETSTREAM_HOP_UNKNOWN) {
        struct jetstream_api_error api_error;
        struct text text = {0};
        struct json_writer *w = JSON_WRITER(&text, JSON_GO);
        const struct jetstream_target *target = jetstream_target_find(address, &request->topic_id);
        jetstream_api_error_set(&api_error, JETSTREAM_ERROR_CLUSTER_NOT_AVAIL);
        json_object(w, NULL);
        jetstream_api_error_write(w, "error", &api_error);
        json_string(w, "stream", target && target->entry ? target->entry->name : SLICE_LITERAL(""));
        json_uint(w, "seq", 0);
        json_end(w);
        outbound.payload = text_slice(&text);
        if (!text.failed)
            (void)js->bus->ops->publish(js->bus, &outbound);
        text_deinit(&text);
    } else if (failure == JETSTREAM_HOP_NO_RESPONDERS) {
        CHECK(request->kind != JETSTREAM_FRAME_PUBLISH); /* invariant 3: it may be stored */
        jetstream_decline(js->bus, &message);
    } else if (jetstream_target_copy(&message)) {
        struct jetstream_account *account = jetstream_subscribe_account(address, request->account);
        if (account)
            js->upcalls->api_enqueue(account, &message, true);
        buf_unref(message.payload.buf);
    }
}

static void mark_lost(struct jetstream_unanswered *unanswered, int32_t leader, uint64_t before_ns)
{
    list_for_each (node, &unanswered->all) {
        struct request *request = LIST_ENTRY(node, struct request, node);
        request->is_lost |= request->leader == leader && request->ping_ns <= before_ns;
    }
}

static void ping_returns(struct core *core, struct core_message *message)
{
    struct jetstream_unanswered *unanswered =
        CONTAINER_OF(message, struct jetstream_unanswered, ping_message);
    const struct jetstream_ask *ask = &unanswered->ping;
    uint64_t now_ns = core_now_ns(core);
    unanswered->is_pinging = false;
    if (unanswered->ping_err == ERR_TIMEOUT) {
        mark_lost(unanswered, ask->node, now_ns);
        jetstream_unanswered_changed(address_of(unanswered), BUS_NODE_NONE);
        return;
    }
    list_for_each (node, &unanswered->all) {
        struct request *request = LIST_ENTRY(node, struct request, node);
        if (request->leader == ask->node)
            request->ping_ns = now_ns + SILENCE_NS;
    }
}

/* Runs on core 0, like ping_arrives(). */
static void pinged(struct jetstream_ask *ask, const struct jetstream_answer *answers, size_t count)
{
    struct jetstream_unanswered *unanswered = CONTAINER_OF(ask, struct jetstream_unanswered, ping);
    const struct jetstream_address *address = address_of(unanswered);
    unanswered->ping_err = answers[0].err;
    unanswered->ping_message.run = ping_returns;
    core_send(address->cores[0]->core, core_id(address->core), &unanswered->ping_message);
}

static void ping_arrives(struct core *core, struct core_message *message)
{
    struct jetstream_unanswered *unanswered =
        CONTAINER_OF(message, struct jetstream_unanswered, ping_message);
    enum err err = jetstream_ask_send(address_of(unanswered)->cores[0]->js, &unanswered->ping);
    if (err)
        pinged(&unanswered->ping, &(struct jetstream_answer){.err = err}, 1);
}

/* Whether the failure of the request has to be reported now. */
static bool has_failed(struct jetstream_address *address, struct request *request, uint64_t now_ns)
{
    const struct jetstream_target *target = jetstream_target_find(address, &request->topic_id);
    if (target && target->leader == request->leader)
        request->moved_ns = 0;
    else if (request->moved_ns == 0)
        request->moved_ns = now_ns;
    if (!request->is_lost && (request->moved_ns == 0 || now_ns - request->moved_ns < GRACE_NS))
        return false;
    /* A client repeats a pull request immediately, so the report waits for a new leader. */
    return !request->is_pull || !target || now_ns >= request->forget_ns ||
           jetstream_target_is_reachable(target);
}

/* The leader cannot see that the client of an imported pull request has left, because the reply
 * subject belongs to this node. Returns true after telling it. */
static bool cancel_if_abandoned(struct jetstream_address *address, const struct request *request)
{
    struct bus *bus = address->js->bus;
    if (!request->is_pull || !slice_has_prefix(request->reply, SLICE_LITERAL("_R_.")) ||
        bus->ops->has_interest(bus, request->account, request->reply))
        return false;
    const struct bus_peer *leader = address->peers->ops->find(address->peers, request->leader);
    const struct bus_addressed notice = {.endpoint = SLICE_LITERAL(BUS_REFUSAL_ENDPOINT),
                                         .message = {.account = request->account,
                                                     .subject = request->subject,
                                                     .reply = request->reply}};
    if (leader)
        (void)address->peers->ops->send(address->peers, leader, &notice);
    return true;
}

static void sweep(struct core *core, struct core_timer *timer)
{
    struct jetstream_unanswered *unanswered =
        CONTAINER_OF(timer, struct jetstream_unanswered, timer);
    struct jetstream_address *address = address_of(unanswered);
    struct bus *bus = address->js->bus;
    uint64_t now_ns = core_now_ns(core);
    /* A response may be captured by a stream, which adds no request because it has no reply. */
    list_for_each_safe (node, following, &unanswered->all) {
        struct request *request = LIST_ENTRY(node, struct request, node);
        bool is_failed = has_failed(address, request, now_ns);
        bool is_due = now_ns >= request->ping_ns;
        for (uint32_t i = 0; is_failed && i < (request->is_pull ? 1 : request->count); i++)
            respond(address, request);
        if (is_failed || now_ns >= request->forget_ns || cancel_if_abandoned(address, request) ||
            (is_due && !bus->ops->has_interest(bus, request->account, request->reply))) {
            request_free(address, request);
        } else if (is_due && request->is_pull) {
            request->ping_ns = now_ns + FORGET_NS; /* only its subscription is checked */
        } else if (is_due && !unanswered->is_pinging) {
            unanswered->ping.node = request->leader;
            unanswered->is_pinging = true;
            unanswered->ping_message.run = ping_arrives;
            core_send(core, 0, &unanswered->ping_message);
        }
    }
    if (list_empty(&unanswered->all))
        map_shrink(&unanswered->by_reply);
    else
        core_timer_set(core, timer, now_ns + SWEEP_NS);
}

void jetstream_unanswered_changed(struct jetstream_address *address, int32_t lost_node)
{
    if (lost_node != BUS_NODE_NONE)
        mark_lost(&address->unanswered, lost_node, UINT64_MAX);
    if (!list_empty(&address->unanswered.all))
        core_timer_set(address->core, &address->unanswered.timer, 0);
}

void jetstream_unanswered_open(struct jetstream_address *address)
{
    struct jetstream_unanswered *unanswered = &address->unanswered;
    map_init(&unanswered->by_reply, core_random(address->core));
    list_init(&unanswered->all);
    core_timer_init(&unanswered->timer, sweep);
    unanswered->ping = (struct jetstream_ask){
        .name = JETSTREAM_ADDRESS_PING, .timeout_ms = PING_TIMEOUT_MS, .done = pinged};
    unanswered->observer.arrived = arrived;
    address->js->bus->observer = &unanswered->observer;
}

void jetstream_unanswered_close(struct jetstream_address *address)
{
    struct jetstream_unanswered *unanswered = &address->unanswered;
    struct list *node;
    address->js->bus->observer = NULL;
    while ((node = list_first(&unanswered->all)))
        request_free(address, LIST_ENTRY(node, struct request, node));
    map_deinit(&unanswered->by_reply);
    core_timer_cancel(address->core, &unanswered->timer);
}
