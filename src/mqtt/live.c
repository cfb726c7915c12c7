// Passes a client's messages to NATS subscriptions in order, a retained one after the sessions.
// SPDX-License-Identifier: Apache-2.0
//
// A SUBSCRIBE makes its NATS subscription before it asks the sessions for the retained messages. A
// retained message takes the two paths in the opposite order, so it cannot miss both.
#include <stdlib.h>

#include "mqtt/state.h"
#include "nats/view/view.h"

struct delayed {
    struct list node;
    struct wire_nats_request request;
    struct buf *buf; /* a reference */
    enum nats_store where;
    bool awaits_session;
};

static size_t size_of(const struct wire_nats_request *request)
{
    return sizeof(struct delayed) + request->subject.size + request->payload.size;
}

void mqtt_live_spread(struct nats_conn *client, enum nats_store where,
                      const struct wire_nats_request *request, struct buf *buf)
{
    if (where == NATS_STORE_NONE)
        nats_publish_admitted(client, request, buf);
    else
        nats_store_spread(client, where, request, buf);
}

void mqtt_live_publish(struct mqtt_conn *conn, enum nats_store where,
                       const struct wire_nats_request *request, struct buf *buf,
                       bool awaits_session)
{
    if (!awaits_session && list_empty(&conn->delayed)) {
        mqtt_live_spread(&conn->client.conn, where, request, buf);
        return;
    }
    if (!mqtt_conn_charge(conn, sizeof(struct delayed)))
        return;
    struct delayed *delayed = malloc(sizeof(*delayed));
    if (!delayed) {
        nats_conn_end(&conn->client.conn, NATS_REASON_OUT_OF_MEMORY);
        return;
    }
    *delayed = (struct delayed){
        .request = *request, .buf = buf_ref(buf), .where = where, .awaits_session = awaits_session};
    list_push_back(&conn->delayed, &delayed->node);
    conn->delayed_size += size_of(request);
}

/* Removes the first message, and passes it on if is_sent. */
static void take_first(struct mqtt_conn *conn, bool is_sent)
{
    struct delayed *delayed = LIST_ENTRY(list_pop_front(&conn->delayed), struct delayed, node);
    conn->delayed_size -= size_of(&delayed->request);
    if (is_sent)
        mqtt_live_spread(&conn->client.conn, delayed->where, &delayed->request, delayed->buf);
    buf_unref(delayed->buf);
    free(delayed);
    mqtt_conn_release(conn, sizeof(*delayed));
}

void mqtt_live_release(struct mqtt_conn *conn)
{
    struct list *node = list_first(&conn->delayed);
    CHECK(node && LIST_ENTRY(node, struct delayed, node)->awaits_session);
    nats_conn_input_begins(&conn->client.conn);
    do
        take_first(conn, true);
    while ((node = list_first(&conn->delayed)) &&
           !LIST_ENTRY(node, struct delayed, node)->awaits_session);
    nats_view_publish_flush(&conn->client.conn);
    nats_conn_input_ends(&conn->client.conn);
}

void mqtt_live_close(struct mqtt_conn *conn, bool is_sent)
{
    while (!list_empty(&conn->delayed))
        if (is_sent)
            mqtt_live_release(conn);
        else
            take_first(conn, false);
}
