// Keeps the live messages of a connection that must wait for SUBACK or for retained messages.
// SPDX-License-Identifier: Apache-2.0
//
// The bytes are in buffers of the pool, and a large payload is shared with its other subscribers.
// Memory from malloc() would stay resident after the budget had been given it back.
#include <stdlib.h>

#include "lib/reactor/conn_backlog.h"
#include "lib/reactor/conn_reserve.h"
#include "mqtt/state.h"

/* All subscribers of a message may need a new buffer at once, before any is measured again. */
#define FILL_SIZE_MAX ((size_t)16 << 10)

struct part {
    struct list node;
    struct buf_range range; /* holds a reference */
};

static bool add_range(struct mqtt_conn *conn, struct buf_range range)
{
    struct mqtt_held *held = &conn->held;
    struct part *last =
        list_empty(&held->parts) ? NULL : LIST_ENTRY(held->parts.prev, struct part, node);
    if (last && last->range.buf == range.buf &&
        last->range.offset + last->range.size == range.offset) {
        last->range.size += range.size;
    } else {
        if (!conn_reserve_is_intact(conn->client.conn.conn) ||
            !mqtt_conn_charge(conn, sizeof(*last)) || !(last = malloc(sizeof(*last))))
            return false;
        last->range = (struct buf_range){buf_ref(range.buf), range.offset, range.size};
        list_push_back(&held->parts, &last->node);
    }
    conn->client.conn.held_size += range.size;
    return true;
}

static bool add_copy(struct mqtt_conn *conn, struct slice bytes)
{
    struct mqtt_held *held = &conn->held;
    if (bytes.size == 0)
        return true;
    if (!held->fill || held->fill->capacity - held->fill_used < bytes.size) {
        size_t size = held->fill ? MIN(2 * (size_t)held->fill->capacity, FILL_SIZE_MAX) : 0;
        buf_unref(held->fill);
        held->fill_used = 0;
        held->fill =
            buf_pool_get(core_buffers(conn->client.conn.home->core), MAX(size, bytes.size));
        if (!held->fill)
            return false;
    }
    struct buf_range range = {held->fill, held->fill_used, (uint32_t)bytes.size};
    slice_put(held->fill->data + held->fill_used, bytes);
    held->fill_used += range.size;
    return add_range(conn, range);
}

void mqtt_held_add(struct mqtt_conn *conn, struct slice head, struct buf_range payload)
{
    struct nats_conn *client = &conn->client.conn;
    if (client->held_size + head.size + payload.size > client->config->pending_size_max)
        nats_conn_cut(client, NATS_REASON_SLOW_CONSUMER_PENDING);
    else if (!add_copy(conn, head) ||
             !(payload.size > NATS_COPY_MAX ? add_range(conn, payload)
                                            : add_copy(conn, buf_range_slice(payload))))
        nats_conn_cut(client, NATS_REASON_OUT_OF_MEMORY);
}

void mqtt_held_release(struct mqtt_conn *conn, bool is_sent)
{
    struct mqtt_held *held = &conn->held;
    struct list *node;
    DCHECK(!is_sent || conn->subscribe_count == 0); /* invariant 4 */
    while ((node = list_pop_front(&held->parts))) {
        struct part *part = LIST_ENTRY(node, struct part, node);
        if (is_sent)
            (void)conn_write_shared(conn->client.conn.conn, part->range);
        buf_unref(part->range.buf);
        free(part);
        mqtt_conn_release(conn, sizeof(*part));
    }
    buf_unref(held->fill);
    held->fill = NULL;
    conn->client.conn.held_size = 0;
}

size_t mqtt_held_memory(struct nats_conn *client)
{
    const struct mqtt_held *held = &mqtt_state_conn(client)->held;
    size_t size = conn_backlog_part(held->fill);
    list_for_each (node, &held->parts)
        size +=
            sizeof(struct part) + conn_backlog_part(LIST_ENTRY(node, struct part, node)->range.buf);
    return size;
}
