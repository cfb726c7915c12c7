// The front of a core: encodes the requests of its sessions, and keeps them until they are done.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "lib/base/shrinkable.h"
#include "lib/base/units.h"
#include "mqtt/session/state.h"

#define CHECK_MS      100
#define YIELD_MS      1
#define STALL_MS      30000
#define PROBE_MS      5000
#define CREDIT_SIZE   ((size_t)64 << 10)
#define CONSUMED_SIZE ((size_t)1 << 20)
/* Input pauses from these two sizes of unanswered requests on. */
#define SESSION_SIZE SHRINKABLE("mqtt: requests of a session", (size_t)256 << 10, 64)
#define FRONT_SIZE   SHRINKABLE("mqtt: requests of a front", (size_t)8 << 20, 64)
#define KEEP_SIZE    SHRINKABLE("mqtt: buffer that a front keeps", (size_t)64 << 10, 64)
#define PARCEL_SIZE  SHRINKABLE("mqtt: size of a parcel", (size_t)1 << 20, 64)

struct mqtt_session {
    struct mqtt_session_front *front;
    const struct mqtt_session_ops *ops;
    void *owner;
    uint64_t token;
    uint64_t deadline_ns;
    struct list waiting; /* in front.connecting or front.yielding, until deadline_ns */
    struct text held;    /* its CONNECT, while that waits in the shard; charged to the budget */
    uint32_t pending_size;
    uint32_t taken_size; /* delivered, and not yet credited */
    uint32_t wait_ms;
    uint32_t subscribe_count; /* unanswered */
    uint32_t account_size;
    uint16_t window;
    bool is_anonymous;
    bool is_connected;
    bool is_refused;  /* its messages with QoS 1 or 2 no longer go to the shard */
    bool has_left;    /* its DISCONNECT is among the requests */
    bool is_yielding; /* the shard has announced a takeover */
    bool is_ended;
    bool is_congested;
    bool has_copies;
    bool keeps_copies;      /* the shard does, until the client has acknowledged them */
    bool wants_copies_once; /* an unanswered SUBSCRIBE may have Retain Handling 1 */
    uint8_t account[] COUNTED_BY(account_size);
};

/* --- requests --------------------------------------------------------------------------------- */

/* Returns the size of the request. */
static size_t request_add(struct mqtt_session_front *front, const struct mqtt_item *request)
{
    size_t size = front->requests.size;
    if (front->service->is_closed)
        return 0;
    if (size == front->done_size)
        front->progress_ns = core_now_ns(front->core);
    mqtt_item_write(&front->requests, request);
    if (front->requests.failed) /* the flush ends the sessions */
        front->requests.size = size;
    core_task_post(front->core, &front->flush);
    return front->requests.size - size;
}

static void notify(struct mqtt_session *session, struct mqtt_item *request)
{
    request->token = session->token;
    if (!session->is_ended)
        request_add(session->front, request);
}

static void ask(struct mqtt_session *session, struct mqtt_item *request)
{
    request->token = session->token;
    request->account = slice_make(session->account, session->account_size);
    if (!session->is_ended)
        session->pending_size += (uint32_t)request_add(session->front, request);
}

void mqtt_session_subscribe(struct mqtt_session *session, const struct mqtt_session_filter *filter,
                            uint64_t tag)
{
    session->subscribe_count++;
    session->wants_copies_once |= (filter->options & WIRE_MQTT_OPTION_RETAINED_NEW) != 0;
    ask(session, &(struct mqtt_item){.kind = MQTT_ITEM_SUBSCRIBE,
                                     .tag = tag,
                                     .flags = filter->options,
                                     .subscription_id = filter->id,
                                     .topic = filter->filter});
}

void mqtt_session_unsubscribe(struct mqtt_session *session, struct slice filter, uint64_t tag)
{
    ask(session, &(struct mqtt_item){.kind = MQTT_ITEM_UNSUBSCRIBE, .tag = tag, .topic = filter});
}

void mqtt_session_publish(struct mqtt_session *session, const struct wire_mqtt_message *message,
                          uint16_t id, uint64_t tag)
{
    struct mqtt_item request = {.kind = MQTT_ITEM_PUBLISH,
                                .tag = tag,
                                .id = id,
                                .flags = session->is_anonymous ? MQTT_ITEM_IS_ANONYMOUS : 0};
    mqtt_item_set_message(&request, message);
    if (!session->is_refused || message->qos == 0)
        ask(session, &request);
}

/* The requests outlive their session, so a CREDIT of no bytes marks the refusal among them. */
void mqtt_session_refuse_rest(struct mqtt_session *session)
{
    if (!session->is_refused)
        notify(session, &(struct mqtt_item){.kind = MQTT_ITEM_CREDIT});
    session->is_refused = true;
}

void mqtt_session_release(struct mqtt_session *session, uint16_t id, uint64_t tag)
{
    ask(session, &(struct mqtt_item){.kind = MQTT_ITEM_RELEASE, .tag = tag, .id = id});
}

void mqtt_session_list(struct mqtt_session *session, struct slice after, uint64_t tag)
{
    ask(session, &(struct mqtt_item){.kind = MQTT_ITEM_LIST, .tag = tag, .name = after});
}

void mqtt_session_delete(struct mqtt_session *session, struct slice client_id, uint64_t tag)
{
    ask(session, &(struct mqtt_item){.kind = MQTT_ITEM_DELETE, .tag = tag, .name = client_id});
}

void mqtt_session_forwarded(struct mqtt_session *session, uint16_t id)
{
    notify(session, &(struct mqtt_item){.kind = MQTT_ITEM_FORWARDED, .id = id});
}

void mqtt_session_acknowledge(struct mqtt_session *session, enum wire_mqtt_type type, uint16_t id)
{
    notify(session, &(struct mqtt_item){.kind = MQTT_ITEM_ACKNOWLEDGE, .flags = type, .id = id});
}

static void credit_send(struct mqtt_session *session)
{
    if (session->is_congested || session->taken_size < CREDIT_SIZE)
        return;
    notify(session, &(struct mqtt_item){.kind = MQTT_ITEM_CREDIT, .number = session->taken_size});
    session->taken_size = 0;
}

void mqtt_session_drained(struct mqtt_session *session)
{
    session->is_congested = false;
    credit_send(session);
}

bool mqtt_session_is_full(const struct mqtt_session *session)
{
    const struct mqtt_session_front *front = session->front;
    return session->pending_size >= SESSION_SIZE ||
           (session->pending_size > 0 && front->requests.size - front->done_size >= FRONT_SIZE);
}

bool mqtt_session_is_catching_up(const struct mqtt_session *session)
{
    return session->subscribe_count > 0 || session->has_copies;
}

/* --- opening and closing ---------------------------------------------------------------------- */

static void connect_send(struct mqtt_session *session, const struct mqtt_session_options *options)
{
    const struct wire_mqtt_connect *connect = options->connect;
    struct mqtt_item will = {
        .kind = MQTT_ITEM_WILL, .delay_s = connect->will_delay_s, .user = options->run_as};
    struct text bytes = {0};
    mqtt_item_set_message(&will, &connect->will);
    if (connect->will.topic.data)
        mqtt_item_write(&bytes, &will);
    session->window = connect->receive_max;
    session->wait_ms = options->ack_wait_ms;
    session->front->requests.failed |= bytes.failed;
    notify(session, &(struct mqtt_item){
                        .kind = MQTT_ITEM_CONNECT,
                        .flags = (connect->is_clean ? MQTT_ITEM_IS_CLEAN : 0u) |
                                 (connect->version == WIRE_MQTT_V3 ? MQTT_ITEM_IS_V3 : 0u),
                        .expiry_s = connect->session_expiry_s,
                        .window = session->window,
                        .wait_ms = session->wait_ms,
                        .queued_max = options->queued_max,
                        .account = options->account,
                        .name = connect->client_id,
                        .user = options->user,
                        .payload = text_slice(&bytes),
                    });
    text_deinit(&bytes);
}

struct mqtt_session *mqtt_session_open(struct mqtt_service *service, struct core *core,
                                       const struct mqtt_session_options *options)
{
    struct mqtt_session_front *front = &service->fronts[core_id(core)];
    struct mqtt_session *session = calloc(1, sizeof(*session) + options->account.size);
    if (!session)
        return NULL;
    session->front = front;
    session->ops = options->ops;
    session->owner = options->owner;
    session->token = core_random(core) | 1;
    session->account_size = (uint32_t)options->account.size;
    session->is_anonymous = !options->connect;
    slice_put(session->account, options->account);
    list_init(&session->waiting);
    if (!map_put_u64(&front->sessions, session->token, session, NULL)) {
        free(session);
        return NULL;
    }
    if (options->connect) {
        session->deadline_ns = core_now_ns(core) + options->timeout_ms * NS_PER_MS;
        list_push_back(&front->connecting, &session->waiting);
        connect_send(session, options);
    }
    return session;
}

void mqtt_session_disconnect(struct mqtt_session *session, const struct wire_mqtt_ack *disconnect)
{
    struct mqtt_item request = {.kind = MQTT_ITEM_DISCONNECT, .token = session->token};
    if (disconnect && disconnect->reason == WIRE_MQTT_OK)
        request.flags |= MQTT_ITEM_DROPS_WILL;
    if (disconnect && disconnect->has_session_expiry) {
        request.flags |= MQTT_ITEM_SETS_EXPIRY;
        request.expiry_s = disconnect->session_expiry_s;
    }
    if (!session->is_connected)
        request.flags |= MQTT_ITEM_IS_UNCONFIRMED;
    if (!session->is_anonymous && !session->has_left)
        request_add(session->front, &request);
    session->has_left = true;
}

static void held_drop(struct mqtt_session *session)
{
    if (session->held.capacity > 0)
        budget_release(session->front->overhead.budget, session->held.capacity);
    text_deinit(&session->held);
    text_init(&session->held);
}

/* The shard counts a held CONNECT as done, and returns it so that a new link can repeat it. */
static void held_keep(struct mqtt_session *session, const struct mqtt_item *connect)
{
    held_drop(session);
    mqtt_item_write(&session->held, connect);
    budget_charge_always(session->front->overhead.budget, session->held.capacity);
}

void mqtt_session_close(struct mqtt_session *take_session)
{
    struct mqtt_session *session = take_session;
    mqtt_session_disconnect(session, NULL);
    map_remove_u64(&session->front->sessions, session->token);
    list_remove(&session->waiting);
    held_drop(session);
    free(session);
}

static void session_end(struct mqtt_session *session, enum wire_mqtt_reason reason)
{
    session->is_ended = true;
    list_remove(&session->waiting);
    session->ops->ended(session->owner, reason);
}

static void probe_schedule(struct mqtt_session_front *front)
{
    if (front->service->peers && !core_timer_is_set(&front->probe_timer))
        core_timer_set(front->core, &front->probe_timer,
                       core_now_ns(front->core) + PROBE_MS * NS_PER_MS);
}

/* A client that only listens makes no request, and so would not notice that its node is cut off.
 * A shard that may have been deposed answers even an empty request only after a committed write. */
static void probe_run(struct core *core, struct core_timer *timer)
{
    struct mqtt_session_front *front = CONTAINER_OF(timer, struct mqtt_session_front, probe_timer);
    if (front->sessions.count == 0)
        return;
    if (front->requests.size == front->done_size)
        request_add(front, &(struct mqtt_item){.kind = MQTT_ITEM_CONSUMED});
    probe_schedule(front);
}

/* --- events ----------------------------------------------------------------------------------- */

/* A callback may close its session, so the session is looked up again after each. */
static struct mqtt_session *session_of(const struct mqtt_session_front *front, uint64_t token)
{
    struct mqtt_session *session = map_get_u64(&front->sessions, token);
    return session && !session->is_ended ? session : NULL;
}

static void caught_up_tell(struct mqtt_session *session)
{
    if (session && !mqtt_session_is_catching_up(session) && session->ops->caught_up)
        session->ops->caught_up(session->owner);
}

static void copies_note(struct mqtt_session *session, const struct mqtt_item *event)
{
    session->has_copies = event->flags & MQTT_ITEM_HAS_COPIES;
    session->keeps_copies = event->flags & MQTT_ITEM_KEEPS_COPIES;
}

static void result_take(struct mqtt_session *session, const struct mqtt_item *event)
{
    struct mqtt_session_front *front = session->front;
    bool is_subscribe = event->flags & MQTT_ITEM_OF_SUBSCRIBE;
    session->pending_size -= (uint32_t)MIN(event->position, session->pending_size);
    if (is_subscribe) {
        session->subscribe_count--;
        session->wants_copies_once &= session->subscribe_count > 0;
        copies_note(session, event);
    }
    session->ops->done(session->owner,
                       &(struct mqtt_session_result){
                           .tag = event->tag,
                           .number = event->number,
                           .novelty = event->flags & MQTT_ITEM_IS_FORWARDED ? MQTT_SESSION_FORWARDED
                                      : event->flags & MQTT_ITEM_IS_REPEATED
                                          ? MQTT_SESSION_UNCERTAIN
                                          : MQTT_SESSION_NEW,
                           .reason = (enum wire_mqtt_reason)event->id,
                           .text = event->payload,
                       });
    if (is_subscribe)
        caught_up_tell(session_of(front, event->token));
}

static void delivery_take(struct mqtt_session *session, const struct mqtt_item *event)
{
    struct mqtt_session_front *front = session->front;
    uint32_t subscription_id = (uint32_t)event->subscription_id;
    session->taken_size += (uint32_t)mqtt_item_weight(event);
    bool has_room = session->ops->deliver(
        session->owner,
        &(struct wire_mqtt_publish){.message = mqtt_item_message(event),
                                    .subscription_ids = &subscription_id,
                                    .subscription_id_count = subscription_id != 0,
                                    .id = (uint16_t)event->id,
                                    .is_duplicate = event->flags & MQTT_ITEM_IS_DUPLICATE});
    if (!(session = session_of(front, event->token)))
        return;
    session->is_congested = !has_room;
    credit_send(session);
}

/* The first TAKEN_OVER asks for the connection's end, and a second means that the shard has not
 * waited for it. A shard of release 0.5 never waits, and knows no more of the token. */
static void end_take(struct mqtt_session *session, enum wire_mqtt_reason reason)
{
    struct mqtt_session_front *front = session->front;
    if (reason != WIRE_MQTT_TAKEN_OVER || session->is_yielding || !session->is_connected) {
        bool is_forgotten = session->is_yielding && reason == WIRE_MQTT_UNAVAILABLE;
        session_end(session, is_forgotten ? WIRE_MQTT_TAKEN_OVER : reason);
        return;
    }
    session->is_yielding = true;
    session->deadline_ns = core_now_ns(front->core) + MQTT_TAKEOVER_MS * NS_PER_MS;
    list_push_back(&front->yielding, &session->waiting);
    core_timer_set(front->core, &front->yield_timer, 0);
}

static void yield_run(struct core *core, struct core_timer *timer)
{
    struct mqtt_session_front *front = CONTAINER_OF(timer, struct mqtt_session_front, yield_timer);
    struct list batch, *node;
    list_init(&batch);
    list_splice_back(&batch, &front->yielding);
    while ((node = list_pop_front(&batch))) {
        struct mqtt_session *session = LIST_ENTRY(node, struct mqtt_session, waiting);
        uint64_t token = session->token;
        bool is_read = session->has_left || session->ops->read_rest(session->owner);
        /* After DISCONNECT, the connection ends by itself when it has its results. */
        if (!(session = session_of(front, token)) || session->has_left)
            continue;
        if (!is_read && core_now_ns(core) < session->deadline_ns) {
            list_push_back(&front->yielding, node);
            continue;
        }
        mqtt_session_disconnect(session, NULL); /* the socket may need seconds to close */
        session_end(session, WIRE_MQTT_TAKEN_OVER);
    }
    if (!list_empty(&front->yielding))
        core_timer_set(core, timer, core_now_ns(core) + YIELD_MS * NS_PER_MS);
}

static void event_take(struct mqtt_session *session, const struct mqtt_item *event)
{
    const struct mqtt_session_ops *ops = session->ops;
    if (event->kind == MQTT_ITEM_DELIVER) {
        delivery_take(session, event);
    } else if (event->kind == MQTT_ITEM_RESULT) {
        result_take(session, event);
    } else if (event->kind == MQTT_ITEM_RELEASED) {
        ops->release(session->owner, (uint16_t)event->id, (enum wire_mqtt_reason)event->flags);
    } else if (event->kind == MQTT_ITEM_RESTORED) {
        ops->restored(session->owner,
                      &(struct mqtt_session_filter){.filter = event->topic,
                                                    .id = (uint32_t)event->subscription_id,
                                                    .options = (uint8_t)event->flags});
    } else if (event->kind == MQTT_ITEM_CONNECT) {
        held_keep(session, event);
    } else if (event->kind == MQTT_ITEM_CONNECTED) {
        session->is_connected = true;
        held_drop(session);
        copies_note(session, event);
        list_remove(&session->waiting);
        probe_schedule(session->front);
        ops->connected(session->owner, event->flags & MQTT_ITEM_WAS_PRESENT);
    } else if (event->kind == MQTT_ITEM_CAUGHT_UP && session->has_copies) {
        session->has_copies = false;
        caught_up_tell(session);
    } else if (event->kind == MQTT_ITEM_ENDED) {
        end_take(session, (enum wire_mqtt_reason)event->flags);
    }
}

static void progress_take(struct mqtt_session_front *front, size_t size)
{
    struct text *requests = &front->requests;
    if (size == 0)
        return;
    front->done_size = MIN(front->done_size + size, front->sent_size);
    front->progress_ns = core_now_ns(front->core);
    if (front->done_size < requests->size / 2 || requests->failed)
        return;
    requests->size -= front->done_size;
    if (requests->size > 0)
        memmove(requests->data, requests->data + front->done_size, requests->size);
    else if (requests->capacity > KEEP_SIZE)
        text_deinit(requests);
    front->sent_size -= front->done_size;
    front->done_size = 0;
    budget_overhead_round(&front->overhead, requests->capacity);
}

static void events_take(struct mqtt_session_front *front, struct slice events)
{
    struct slice topic = SLICE_NULL, properties = SLICE_NULL, payload = SLICE_NULL;
    struct mqtt_session *session;
    struct mqtt_item event;
    front->consumed_size += events.size;
    while (!mqtt_item_read(&events, &event)) {
        if (event.kind == MQTT_ITEM_DELIVER && event.flags & MQTT_ITEM_IS_SAME) {
            event.topic = topic;
            event.properties = properties;
            event.payload = payload;
        } else if (event.kind == MQTT_ITEM_DELIVER) {
            topic = event.topic;
            properties = event.properties;
            payload = event.payload;
        }
        if (event.kind == MQTT_ITEM_PROGRESS)
            progress_take(front, event.number);
        else if ((session = session_of(front, event.token)))
            event_take(session, &event);
    }
    if (front->consumed_size < CONSUMED_SIZE)
        return;
    request_add(front,
                &(struct mqtt_item){.kind = MQTT_ITEM_CONSUMED, .number = front->consumed_size});
    front->consumed_size = 0;
}

/* --- the link --------------------------------------------------------------------------------- */

/* A connection that ended before CONNACK must not take the session from a later one. If the shard
 * has seen it, it ends there because it is not attached again. */
static bool outlasts_link(const struct mqtt_session_front *front, const struct map *refused,
                          const struct mqtt_item *request)
{
    const struct mqtt_session *session = session_of(front, request->token);
    switch (request->kind) {
    case MQTT_ITEM_ATTACH:
    case MQTT_ITEM_CREDIT:
    case MQTT_ITEM_CONSUMED:
        return false;
    case MQTT_ITEM_DISCONNECT:
        return !(request->flags & MQTT_ITEM_IS_UNCONFIRMED);
    case MQTT_ITEM_CONNECT:
    case MQTT_ITEM_LIST:
    case MQTT_ITEM_DELETE:
        return session != NULL;
    case MQTT_ITEM_PUBLISH:
        return !(request->flags & MQTT_ITEM_QOS) || !map_get_u64(refused, request->token);
    default:
        return true;
    }
}

/* Rebuilds the requests for a new link, or to bound them while there is none. */
static void requests_sift(struct mqtt_session_front *front)
{
    struct text old = front->requests;
    struct slice rest = text_slice(&old);
    struct mqtt_session *session;
    struct mqtt_item request;
    struct map refused;
    if (front->done_size > 0)
        rest = slice_make(rest.data + front->done_size, rest.size - front->done_size);
    front->requests = (struct text){.failed = old.failed};
    front->done_size = front->sent_size = front->consumed_size = 0;
    for (size_t at = 0; front->generation && (session = map_next(&front->sessions, &at));) {
        session->taken_size = 0;
        if (session->is_connected && !session->has_left)
            notify(session, &(struct mqtt_item){.kind = MQTT_ITEM_ATTACH,
                                                .window = session->window,
                                                .wait_ms = session->wait_ms});
        struct slice held = text_slice(&session->held);
        if (!mqtt_item_read(&held, &request))
            notify(session, &request);
        held_drop(session);
    }
    map_init(&refused, 0); /* tokens are random */
    for (struct slice marks = rest; !mqtt_item_read(&marks, &request);)
        if (request.kind == MQTT_ITEM_CREDIT && request.number == 0)
            front->requests.failed |= !map_put_u64(&refused, request.token, front, NULL);
    while (!mqtt_item_read(&rest, &request))
        if (outlasts_link(front, &refused, &request))
            mqtt_item_write(&front->requests, &request);
    map_deinit(&refused);
    text_deinit(&old);
    front->sifted_size = front->requests.size;
}

typedef bool (*session_test_fn)(const struct mqtt_session *session);

static bool awaits_shard(const struct mqtt_session *session)
{
    return session->pending_size > 0 ||
           (session->ops->needs_shard && session->ops->needs_shard(session->owner));
}

/* The shard forgets a retained message with QoS 0 when it sends it, and a repeated SUBSCRIBE does
 * not count as new. Only the end of its connection tells the client that it may have missed one. */
static bool may_lose_copies(const struct mqtt_session *session)
{
    return !session->has_left &&
           ((session->has_copies && !session->keeps_copies) || session->wants_copies_once);
}

/* Ends the sessions that pass the test, or all if it is NULL. A callback may change the map, so the
 * tokens are collected first. Returns false if out of memory. */
static bool sessions_end(struct mqtt_session_front *front, session_test_fn test)
{
    uint64_t *tokens = malloc((front->sessions.count + 1) * sizeof(*tokens));
    struct mqtt_session *session;
    size_t count = 0;
    if (!tokens)
        return false;
    for (size_t at = 0; (session = map_next(&front->sessions, &at));)
        if (!test || test(session))
            tokens[count++] = session->token;
    for (size_t i = 0; i < count; i++)
        if ((session = session_of(front, tokens[i])))
            session_end(session, WIRE_MQTT_UNAVAILABLE);
    free(tokens);
    return true;
}

void mqtt_session_arrive(struct core *core, struct core_message *message)
{
    struct mqtt_parcel *parcel = CONTAINER_OF(message, struct mqtt_parcel, message);
    struct mqtt_session_front *front = &parcel->service->fronts[core_id(core)];
    bool is_open = !parcel->service->is_closed;
    if (is_open && parcel->bytes.size == 0) {
        if (front->generation && !sessions_end(front, may_lose_copies))
            front->requests.failed = true;
        front->generation = parcel->generation;
        requests_sift(front);
        core_task_post(core, &front->flush);
    } else if (is_open && parcel->generation == front->generation) {
        events_take(front, text_slice(&parcel->bytes));
    }
    text_deinit(&parcel->bytes);
    free(parcel);
}

/* Returns the size of the next whole requests, so that a frame stays within a route's limits. */
static size_t parcel_size(const struct mqtt_session_front *front)
{
    size_t size = front->requests.size - front->sent_size;
    if (size <= PARCEL_SIZE)
        return size;
    struct slice rest = slice_make(front->requests.data + front->sent_size, size);
    struct mqtt_item request;
    while (size - rest.size < PARCEL_SIZE)
        CHECK(!mqtt_item_read(&rest, &request));
    return size - rest.size;
}

static bool parcel_send(struct mqtt_session_front *front, size_t size)
{
    struct mqtt_parcel *parcel = malloc(sizeof(*parcel));
    if (!parcel)
        return false;
    *parcel = (struct mqtt_parcel){.message.run = mqtt_link_arrive,
                                   .service = front->service,
                                   .generation = front->generation,
                                   .core = core_id(front->core)};
    if (size > 0)
        text_add(&parcel->bytes, slice_make(front->requests.data + front->sent_size, size));
    if (parcel->bytes.failed) {
        free(parcel);
        return false;
    }
    front->sent_size += size;
    core_send(front->core, 0, &parcel->message);
    return true;
}

static void flush_run(struct core *core, struct core_task *task)
{
    struct mqtt_session_front *front = CONTAINER_OF(task, struct mqtt_session_front, flush);
    if (front->requests.failed && sessions_end(front, NULL))
        front->requests.failed = false;
    if (!front->generation && !front->has_asked && front->requests.size > 0)
        front->has_asked = parcel_send(front, 0);
    if (!front->generation && front->requests.size > 2 * front->sifted_size + KEEP_SIZE)
        requests_sift(front);
    while (front->generation && front->sent_size < front->requests.size &&
           parcel_send(front, parcel_size(front)))
        continue;
    budget_overhead_round(&front->overhead, front->requests.capacity);
    if ((front->requests.size > front->done_size || front->requests.failed ||
         !list_empty(&front->connecting)) &&
        !core_timer_is_set(&front->timer))
        core_timer_set(core, &front->timer, core_now_ns(core) + CHECK_MS * NS_PER_MS);
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct mqtt_session_front *front = CONTAINER_OF(timer, struct mqtt_session_front, timer);
    struct list *node;
    while ((node = list_first(&front->connecting)) &&
           LIST_ENTRY(node, struct mqtt_session, waiting)->deadline_ns <= core_now_ns(core))
        session_end(LIST_ENTRY(node, struct mqtt_session, waiting), WIRE_MQTT_UNAVAILABLE);
    if (front->requests.size > front->done_size &&
        core_now_ns(core) - front->progress_ns >= STALL_MS * NS_PER_MS &&
        sessions_end(front, awaits_shard))
        front->progress_ns = core_now_ns(core);
    core_task_post(core, &front->flush);
}

void mqtt_session_front_init(struct mqtt_session_front *front, struct mqtt_service *service,
                             struct core *core)
{
    *front = (struct mqtt_session_front){.service = service, .core = core};
    front->overhead.budget = reactor_budget(core_reactor(core));
    map_init(&front->sessions, core_random(core));
    list_init(&front->connecting);
    list_init(&front->yielding);
    core_task_init(&front->flush, flush_run);
    core_timer_init(&front->timer, timer_run);
    core_timer_init(&front->yield_timer, yield_run);
    core_timer_init(&front->probe_timer, probe_run);
}

void mqtt_session_front_stop(struct mqtt_session_front *front)
{
    core_task_cancel(&front->flush);
    core_timer_cancel(front->core, &front->timer);
    core_timer_cancel(front->core, &front->yield_timer);
    core_timer_cancel(front->core, &front->probe_timer);
    budget_overhead_set(&front->overhead, 0);
}

void mqtt_session_front_deinit(struct mqtt_session_front *front)
{
    map_deinit(&front->sessions);
    text_deinit(&front->requests);
}
