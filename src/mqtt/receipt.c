// Waits for the PubAck with which a stream or a topic confirms a message.
// SPDX-License-Identifier: Apache-2.0
//
// The reply subject is BUS_RECEIPT_PREFIX <server>.<core>.<token>. The token is random, so that a
// client that sees one PubAck cannot forge the next.
#include <stdlib.h>

#include "lib/base/digits.h"
#include "lib/base/slice_prefix.h"
#include "lib/base/units.h"
#include "lib/bus/receipt.h"
#include "lib/json/json.h"
#include "mqtt/state.h"
#include "nats/delivery/bus.h"

#define SERVER_ID_SIZE 16 /* of the id's characters */

struct inbox {
    struct bus_service service;
    struct mqtt_core *here;
};

void mqtt_receipt_cancel(struct mqtt_pending *pending)
{
    if (pending->token == 0)
        return;
    (void)map_remove_u64(&mqtt_state_core(pending->conn)->receipts, pending->token);
    list_remove(&pending->waiting);
    pending->token = 0;
}

/* is_final: a repetition would be refused too. */
static void finish(struct mqtt_pending *pending, enum wire_mqtt_reason reason, struct slice why,
                   bool is_final)
{
    const struct nats_conn *client = &pending->conn->client.conn;
    struct slice id = client->connect.name;
    if (reason != WIRE_MQTT_OK && !pending->conn->has_logged_refusal)
        log_info(client->home->nats->options.logger, "mqtt",
                 "message not stored: %.*s cid=%llu client=%.*s", (int)MIN(why.size, (size_t)256),
                 (const char *)why.data, (unsigned long long)client->id,
                 (int)MIN(id.size, (size_t)256), (const char *)id.data);
    pending->conn->has_logged_refusal |= reason != WIRE_MQTT_OK;
    mqtt_receipt_cancel(pending);
    pending->is_hopeless = is_final && pending->conn->version == WIRE_MQTT_V3;
    metric_add(&client->home->counters.dropped, pending->is_hopeless);
    mqtt_pending_finish(pending, reason);
}

static void finish_refused(struct mqtt_pending *pending, struct slice answer)
{
    struct arena arena;
    struct json_node *root;
    arena_init(&arena, 0);
    const struct json_node *error = json_parse(answer, JSON_TREE_UNIQUE, &arena, &root) == ERR_OK
                                        ? json_get(root, "error")
                                        : NULL;
    struct slice why = json_get_string(error, "description");
    int64_t code = json_get_int(error, "code"), detail = json_get_int(error, "err_code");
    /* These are nats-server's codes for a full server, account and stream. A topic also uses them
     * if it may have the message, which must then keep its ticket. */
    bool is_full = !pending->has_ticket &&
                   (detail == 10023 || detail == 10002 || detail == 10077 || code == 429);
    finish(pending,
           code == 403                  ? WIRE_MQTT_NOT_AUTHORIZED
           : is_full                    ? WIRE_MQTT_QUOTA
           : code == 400 || code == 404 ? WIRE_MQTT_REFUSED
                                        : WIRE_MQTT_UNSPECIFIED,
           why.size > 0 ? why : SLICE_LITERAL("the stream or topic is not available"),
           code == 400 && !is_full);
    arena_deinit(&arena);
}

static bool receive(struct bus_service *service, struct bus_message *message)
{
    struct mqtt_core *here = CONTAINER_OF(service, struct inbox, service)->here;
    size_t start = here->receipt_prefix.size;
    struct slice answer = buf_range_slice(message->payload);
    uint64_t token;
    if (!text_parse_u64(slice_make(message->subject.data + start, message->subject.size - start),
                        &token))
        return false;
    struct mqtt_pending *pending = map_get_u64(&here->receipts, token);
    if (!pending || pending->conn->client.conn.account != message->account)
        return false;
    pending->is_wanted |= answer.size > 0;
    if (answer.size == 0 || slice_has_prefix_text(answer, "{\"stream\":"))
        finish(pending, WIRE_MQTT_OK, SLICE_NULL, false);
    else
        finish_refused(pending, answer);
    return true;
}

static void expire(struct core *core, struct core_timer *timer)
{
    struct mqtt_core *here = CONTAINER_OF(timer, struct mqtt_core, receipt_timer);
    struct list *node;
    while ((node = list_first(&here->receipt_order)) != NULL) {
        struct mqtt_pending *pending = LIST_ENTRY(node, struct mqtt_pending, waiting);
        if (pending->deadline_ns > core_now_ns(core)) {
            core_timer_set(core, timer, pending->deadline_ns);
            return;
        }
        finish(pending, WIRE_MQTT_UNSPECIFIED, SLICE_LITERAL("the stream or topic did not answer"),
               false);
    }
}

struct slice mqtt_receipt_await(struct mqtt_pending *pending, uint8_t memory[MQTT_RECEIPT_SIZE_MAX])
{
    struct mqtt_core *here = mqtt_state_core(pending->conn);
    struct core *core = here->home->core;
    uint64_t token;
    CHECK(pending->token == 0);
    do
        token = core_random(core);
    while (token == 0 || map_get_u64(&here->receipts, token));
    if (!map_put_u64(&here->receipts, token, pending, NULL))
        return SLICE_NULL;
    pending->token = token;
    pending->waits++;
    pending->deadline_ns = core_now_ns(core) + MQTT_RECEIPT_TIMEOUT_MS * NS_PER_MS;
    list_push_back(&here->receipt_order, &pending->waiting);
    if (!core_timer_is_set(&here->receipt_timer))
        core_timer_set(core, &here->receipt_timer, pending->deadline_ns);
    uint8_t *end = digits_put(slice_put(memory, text_slice(&here->receipt_prefix)), token);
    return slice_make(memory, (size_t)(end - memory));
}

bool mqtt_receipt_listen(struct mqtt_core *here, uint32_t account)
{
    struct bus *bus = &here->home->bus->bus;
    struct text *prefix = &here->receipt_prefix;
    uint8_t filter[MQTT_RECEIPT_SIZE_MAX];
    if (map_get_u64(&here->inboxes, account))
        return true;
    struct inbox *inbox = prefix->failed ? NULL : malloc(sizeof(*inbox));
    if (!inbox)
        return false;
    *inbox =
        (struct inbox){{.account = account, .receive = receive, .reach = BUS_REACH_CLUSTER}, here};
    *slice_put(filter, text_slice(prefix)) = '*';
    if (bus->ops->subscribe(bus, slice_make(filter, prefix->size + 1), &inbox->service) == ERR_OK &&
        map_put_u64(&here->inboxes, account, inbox, NULL)) {
        nats_announce_flush(here->home);
        return true;
    }
    bus->ops->unsubscribe(bus, &inbox->service);
    free(inbox);
    return false;
}

void mqtt_receipt_init(struct mqtt_core *here)
{
    struct core *core = here->home->core;
    map_init(&here->inboxes, core_random(core));
    map_init(&here->receipts, core_random(core));
    list_init(&here->receipt_order);
    core_timer_init(&here->receipt_timer, expire);
    text_add_format(&here->receipt_prefix, BUS_RECEIPT_PREFIX "%.*s.%u.", SERVER_ID_SIZE,
                    here->home->nats->id, core_id(core));
}

void mqtt_receipt_deinit(struct mqtt_core *here)
{
    struct bus *bus = &here->home->bus->bus;
    struct inbox *inbox;
    for (size_t position = 0; (inbox = map_next(&here->inboxes, &position)) != NULL;) {
        bus->ops->unsubscribe(bus, &inbox->service);
        free(inbox);
    }
    CHECK(list_empty(&here->receipt_order));
    core_timer_cancel(here->home->core, &here->receipt_timer);
    map_deinit(&here->inboxes);
    map_deinit(&here->receipts);
    text_deinit(&here->receipt_prefix);
}
