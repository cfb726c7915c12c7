// Carries requests and events between the fronts of a node and the node that runs the shard.
// SPDX-License-Identifier: Apache-2.0
//
// A message goes to the endpoint "mqtt", or through a call if both ends are on this node. Its
// envelope has the type (1 byte), the link's generation (8), the number of earlier REQUESTS or
// EVENTS of that generation (8) and the front's core (4), in little-endian order. Its payload has
// items, or nothing in a heartbeat. A gap, a closed route or silence ends the generation.
#include <stdlib.h>

#include "broker/query_names.h"
#include "lib/base/units.h"
#include "mqtt/session/state.h"

#define ENDPOINT      "mqtt"
#define ENVELOPE_SIZE 21
#define BEAT_MS       1000
#define SILENCE_MS    5000
#define WARN_MS       10000
#define CORES_MAX     65536

enum type {
    TYPE_HELLO = 1, /* to the shard */
    TYPE_REQUESTS,
    TYPE_WELCOME, /* from the shard */
    TYPE_EVENTS,
    TYPE_RESET,
};

struct frame {
    enum type type;
    uint64_t generation;
    uint64_t count;
    uint32_t core;
    struct slice bytes;
};

static void frame_send(struct mqtt_service *service, int32_t node_id, const struct frame *frame)
{
    const struct bus_peer *peer = service->peers->ops->find(service->peers, node_id);
    uint8_t envelope[ENVELOPE_SIZE] = {(uint8_t)frame->type};
    struct buf *buf = peer && frame->bytes.size > 0 ? buf_new(frame->bytes.size + 2) : NULL;
    if (!peer || (frame->bytes.size > 0 && !buf))
        return; /* the receiver finds the gap */
    le64_put(envelope + 1, frame->generation);
    le64_put(envelope + 9, frame->count);
    le32_put(envelope + 17, frame->core);
    if (buf)
        slice_put(slice_put(buf->data, frame->bytes), SLICE_LITERAL("\r\n"));
    service->peers->ops->send(
        service->peers, peer,
        &(struct bus_addressed){
            .endpoint = SLICE_LITERAL(ENDPOINT),
            .envelope = slice_make(envelope, sizeof(envelope)),
            .message.payload = {.buf = buf, .size = (uint32_t)frame->bytes.size}});
    buf_unref(buf);
}

static void link_send(struct mqtt_service *service, struct mqtt_link *link, enum type type,
                      uint32_t core, struct slice bytes)
{
    frame_send(service, link->node_id,
               &(struct frame){type, link->generation, link->sent_count++, core, bytes});
}

/* --- the side of the fronts ------------------------------------------------------------------- */

static bool parcel_send(struct mqtt_service *service, unsigned core, uint64_t generation,
                        struct text *take_bytes)
{
    struct mqtt_parcel *parcel = take_bytes->failed ? NULL : malloc(sizeof(*parcel));
    if (!parcel) {
        text_deinit(take_bytes);
        return false;
    }
    *parcel = (struct mqtt_parcel){.message.run = mqtt_session_arrive,
                                   .service = service,
                                   .generation = generation,
                                   .bytes = *take_bytes};
    core_send(service->core, core, &parcel->message);
    return true;
}

/* Returns false if a front could not be notified. */
static bool fronts_tell(struct mqtt_service *service, uint64_t generation)
{
    bool has_told = true;
    for (unsigned i = 0; i < service->front_count; i++)
        has_told &= parcel_send(service, i, generation, &(struct text){0});
    return has_told;
}

static void link_reset(struct mqtt_service *service)
{
    if (service->is_closed)
        return;
    if (service->is_linked) {
        service->down_ns = core_now_ns(service->core);
        fronts_tell(service, 0);
        mqtt_service_wake(service);
    }
    service->is_linked = false;
    service->link = (struct mqtt_link){.node_id = service->link.node_id,
                                       .generation = core_random(service->core) | 1};
}

static void link_welcome(struct mqtt_service *service)
{
    if (service->is_linked)
        return;
    if (service->has_warned)
        log_info(core_logger(service->core), "mqtt", "the sessions are available again");
    service->is_linked = service->has_linked = true;
    service->has_warned = false;
    service->link.heard_ns = core_now_ns(service->core);
    if (!fronts_tell(service, service->link.generation))
        link_reset(service);
}

static void events_take(struct mqtt_service *service, uint32_t core, struct text *take_events)
{
    if (!parcel_send(service, core, service->link.generation, take_events))
        link_reset(service);
}

static void from_shard(struct mqtt_service *service, int32_t node_id, const struct frame *frame)
{
    struct mqtt_link *link = &service->link;
    struct text events = {0};
    if (node_id != link->node_id || frame->generation != link->generation)
        return;
    link->heard_ns = core_now_ns(service->core);
    if (frame->type == TYPE_WELCOME) {
        link_welcome(service);
    } else if (frame->type != TYPE_EVENTS || !service->is_linked ||
               frame->count != link->received_count++ || frame->core >= service->front_count) {
        link_reset(service);
    } else if (frame->bytes.size > 0) {
        text_add(&events, frame->bytes);
        events_take(service, frame->core, &events);
    }
}

/* --- the side of the shard -------------------------------------------------------------------- */

static uint64_t front_id(const struct mqtt_link *link, uint32_t core)
{
    return (uint64_t)link->serial << 32 | core;
}

static struct mqtt_link *link_of(struct mqtt_service *service, int32_t node_id)
{
    list_for_each (node, &service->links)
        if (LIST_ENTRY(node, struct mqtt_link, node)->node_id == node_id)
            return LIST_ENTRY(node, struct mqtt_link, node);
    return NULL;
}

static void refuse(struct mqtt_service *service, int32_t node_id, uint64_t generation)
{
    if (node_id != BUS_NODE_NONE)
        frame_send(service, node_id, &(struct frame){.type = TYPE_RESET, .generation = generation});
    else if (generation == service->link.generation)
        link_reset(service);
}

static void link_drop(struct mqtt_service *service, struct mqtt_link *take_link)
{
    for (uint32_t i = 0; service->host.is_serving && i < take_link->core_count; i++)
        mqtt_shard_detach(service->host.shard, front_id(take_link, i), core_wall_ms(service->core));
    mqtt_host_wake(service);
    if (!service->is_closed)
        refuse(service, take_link->node_id, take_link->generation);
    list_remove(&take_link->node);
    free(take_link);
}

void mqtt_link_drop_all(struct mqtt_service *service)
{
    list_for_each_safe (node, following, &service->links)
        link_drop(service, LIST_ENTRY(node, struct mqtt_link, node));
}

/* Returns whether the node has a link of this generation now. */
static bool hello_take(struct mqtt_service *service, int32_t node_id, uint64_t generation)
{
    struct mqtt_link *link = link_of(service, node_id);
    if (link && link->generation == generation)
        return true;
    if (link)
        link_drop(service, link);
    if (!service->host.is_serving || !(link = malloc(sizeof(*link))))
        return false;
    *link = (struct mqtt_link){.node_id = node_id,
                               .serial = ++service->serial,
                               .generation = generation,
                               .heard_ns = core_now_ns(service->core)};
    list_push_back(&service->links, &link->node);
    mqtt_service_wake(service);
    return true;
}

static void to_shard(struct mqtt_service *service, int32_t node_id, const struct frame *frame)
{
    struct mqtt_link *link = link_of(service, node_id);
    if (!link || link->generation != frame->generation) {
        refuse(service, node_id, frame->generation);
    } else if (frame->count != link->received_count++ || frame->core >= CORES_MAX) {
        link_drop(service, link);
    } else {
        link->heard_ns = core_now_ns(service->core);
        if (frame->bytes.size == 0)
            return;
        link->core_count = MAX(link->core_count, frame->core + 1);
        mqtt_request_input(service->host.shard, front_id(link, frame->core), frame->bytes,
                           core_wall_ms(service->core));
        mqtt_host_wake(service);
    }
}

void mqtt_link_send_events(struct mqtt_service *service, uint64_t front, struct text *take_events)
{
    list_for_each (node, &service->links) {
        struct mqtt_link *link = LIST_ENTRY(node, struct mqtt_link, node);
        if (link->serial != front >> 32)
            continue;
        if (link->node_id != BUS_NODE_NONE) {
            link_send(service, link, TYPE_EVENTS, (uint32_t)front, text_slice(take_events));
        } else if (link->generation == service->link.generation) {
            events_take(service, (uint32_t)front, take_events);
            return;
        }
    }
    text_deinit(take_events);
}

/* --- input ------------------------------------------------------------------------------------ */

void mqtt_link_arrive(struct core *core, struct core_message *message)
{
    struct mqtt_parcel *parcel = CONTAINER_OF(message, struct mqtt_parcel, message);
    struct mqtt_service *service = parcel->service;
    struct mqtt_link *link = &service->link;
    struct slice bytes = text_slice(&parcel->bytes);
    bool is_current = !service->is_closed && parcel->generation == link->generation;
    if (!service->is_used && !service->is_closed) {
        service->is_used = true;
        service->down_ns = core_now_ns(core);
        mqtt_service_wake(service);
    }
    if (is_current && link->node_id != BUS_NODE_NONE)
        link_send(service, link, TYPE_REQUESTS, parcel->core, bytes);
    else if (is_current)
        to_shard(service, BUS_NODE_NONE,
                 &(struct frame){TYPE_REQUESTS, link->generation, link->sent_count++, parcel->core,
                                 bytes});
    text_deinit(&parcel->bytes);
    free(parcel);
}

static void receive(struct bus_endpoint *endpoint, const struct bus_peer *from,
                    struct bus_addressed *addressed)
{
    struct mqtt_service *service = CONTAINER_OF(endpoint, struct mqtt_service, endpoint);
    const uint8_t *envelope = addressed->envelope.data;
    if (addressed->envelope.size < ENVELOPE_SIZE || from->node_id == BUS_NODE_NONE)
        return;
    struct frame frame = {(enum type)envelope[0], le64_get(envelope + 1), le64_get(envelope + 9),
                          le32_get(envelope + 17), buf_range_slice(addressed->message.payload)};
    if (frame.type == TYPE_REQUESTS)
        to_shard(service, from->node_id, &frame);
    else if (frame.type != TYPE_HELLO)
        from_shard(service, from->node_id, &frame);
    else if (hello_take(service, from->node_id, frame.generation))
        frame_send(service, from->node_id,
                   &(struct frame){.type = TYPE_WELCOME, .generation = frame.generation});
}

static void peer_changed(struct bus_peer_listener *listener, const struct bus_peer *peer,
                         enum bus_peer_event event)
{
    struct mqtt_service *service = CONTAINER_OF(listener, struct mqtt_service, routes);
    struct mqtt_link *link = link_of(service, peer->node_id);
    if (event != BUS_PEER_DOWN || peer->node_id == BUS_NODE_NONE)
        return;
    if (link)
        link_drop(service, link);
    if (peer->node_id == service->link.node_id)
        link_reset(service);
}

/* --- upkeep ----------------------------------------------------------------------------------- */

static bool is_silent(const struct mqtt_service *service, const struct mqtt_link *link)
{
    return core_now_ns(service->core) - link->heard_ns > SILENCE_MS * NS_PER_MS;
}

static void beat(struct mqtt_service *service)
{
    service->beat_ns = core_now_ns(service->core) + BEAT_MS * NS_PER_MS;
    list_for_each_safe (node, following, &service->links) {
        struct mqtt_link *link = LIST_ENTRY(node, struct mqtt_link, node);
        if (link->node_id != BUS_NODE_NONE && is_silent(service, link))
            link_drop(service, link);
        else if (link->node_id != BUS_NODE_NONE)
            link_send(service, link, TYPE_EVENTS, 0, SLICE_NULL);
    }
    if (!service->is_linked || service->link.node_id == BUS_NODE_NONE)
        return;
    if (is_silent(service, &service->link))
        link_reset(service);
    else
        link_send(service, &service->link, TYPE_REQUESTS, 0, SLICE_NULL);
}

void mqtt_link_update(struct mqtt_service *service, const struct broker_topic *topic)
{
    struct mqtt_link *link = &service->link;
    int32_t leader = topic && !broker_partition_at(topic, 0)
                         ? broker_routed_leader(service->core, &topic->id, 0)
                         : BUS_NODE_NONE;
    if (leader != link->node_id) {
        link_reset(service);
        link->node_id = leader;
    }
    if (core_now_ns(service->core) >= service->beat_ns)
        beat(service);
    if (!service->is_used || service->is_linked)
        return;
    bool is_ready = mqtt_service_knows_streams(service);
    if (is_ready && leader != BUS_NODE_NONE)
        frame_send(service, leader,
                   &(struct frame){.type = TYPE_HELLO, .generation = link->generation});
    else if (is_ready && hello_take(service, BUS_NODE_NONE, link->generation))
        link_welcome(service);
    if (service->is_linked || service->has_warned || !service->options.is_wanted ||
        core_now_ns(service->core) - service->down_ns < WARN_MS * NS_PER_MS)
        return;
    service->has_warned = true;
    log_warn(core_logger(service->core), "mqtt",
             "the sessions are unavailable, because no leader of the topic " BROKER_QUERY_NAMES_MQTT
             " responds");
}

void mqtt_link_open(struct mqtt_service *service)
{
    list_init(&service->links);
    service->link.node_id = BUS_NODE_NONE;
    link_reset(service);
    if (!service->peers)
        return;
    service->endpoint = (struct bus_endpoint){.name = SLICE_LITERAL(ENDPOINT), .receive = receive};
    service->routes.changed = peer_changed;
    service->peers->ops->endpoint_open(service->peers, &service->endpoint);
    service->peers->ops->listen(service->peers, &service->routes);
}

void mqtt_link_close(struct mqtt_service *service)
{
    if (!service->peers)
        return;
    service->peers->ops->endpoint_close(service->peers, &service->endpoint);
    service->peers->ops->unlisten(service->peers, &service->routes);
}
