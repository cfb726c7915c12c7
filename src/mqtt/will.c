// Checks a will at CONNECT, and publishes it later in the name of a client that is gone.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "lib/base/slice_prefix.h"
#include "mqtt/state.h"
#include "nats/client/creator.h"
#include "nats/client/store.h"
#include "nats/delivery/account_state.h"
#include "nats/delivery/authorizer.h"
#include "nats/view/view.h"

enum wire_mqtt_reason mqtt_will_prepare(struct mqtt_conn *conn, struct wire_mqtt_message *will,
                                        struct text *run_as)
{
    struct nats_conn *client = &conn->client.conn;
    struct mqtt_message message;
    enum wire_mqtt_reason reason =
        mqtt_message_convert(mqtt_state_core(conn), client, will, &message);
    if (reason != WIRE_MQTT_OK)
        return reason;
    /* Requests to the server need their client. */
    if (slice_has_prefix_text(message.subject, "$JS.") ||
        slice_has_prefix_text(message.subject, "$SYS.REQ.") ||
        nats_view_has(client->acc, message.subject))
        return WIRE_MQTT_BAD_TOPIC;
    if (mqtt_message_size(&message, will) > conn->client.limits.payload_max)
        return WIRE_MQTT_TOO_LARGE;
    if (will->qos == 2 && client->config->mqtt.rejects_qos2)
        return WIRE_MQTT_BAD_QOS;
    const struct wire_nats_request request = {
        .subject = message.subject, .reply = message.reply, .payload = message.payload};
    bool is_denied = message.subject.size > 0 && !nats_publish_admit(client, &request);
    if (is_denied && client->home->is_guarded &&
        (nats_authorizer_is_stale(client) || nats_authorizer_is_waiting(client, request.subject)))
        return WIRE_MQTT_UNAVAILABLE;
    if (is_denied && conn->version == WIRE_MQTT_V5)
        return WIRE_MQTT_NOT_AUTHORIZED;
    if (is_denied || message.subject.size == 0)
        will->topic = SLICE_NULL;
    else
        nats_creator_write_portable(client, message.subject, run_as);
    return run_as->failed ? WIRE_MQTT_QUOTA : WIRE_MQTT_OK;
}

bool mqtt_will_is_allowed(void *arg, const struct mqtt_service_will *will)
{
    struct mqtt_core *here = &((struct mqtt *)arg)->cores[0];
    struct wire_mqtt_message original = will->message;
    struct mqtt_message message;
    struct slice run_as = nats_creator_check_portable(here->home, will->account, will->run_as);
    return run_as.data && mqtt_message_convert(here, NULL, &original, &message) == WIRE_MQTT_OK &&
           nats_authorizer_may_publish_as(here->home, will->account, run_as, message.subject);
}

struct nats_conn *mqtt_will_stand_in(struct nats_core *home, struct slice name)
{
    const struct nats_account *account = nats_config_account(home->config, name);
    if (!account && !slice_equal_text(name, SECURITY_ACCOUNT_GLOBAL))
        return NULL;
    uint32_t number = account ? account->shared->number : 0;
    struct nats_account_state *acc = nats_account_state_open(home, number);
    struct nats_conn *conn = acc ? malloc(sizeof(*conn)) : NULL;
    if (!conn)
        return NULL;
    *conn = (struct nats_conn){.home = home,
                               .acc = acc,
                               .account = number,
                               .principal = &security_principal_anonymous,
                               .appends_out = 1};
    nats_conn_input_begins(conn);
    home->publisher = NULL;
    return conn;
}

void mqtt_will_stand_down(struct nats_conn *take_conn)
{
    nats_view_publish_flush(take_conn);
    nats_conn_input_ends(take_conn);
    take_conn->appends_out--;
    nats_conn_unref(take_conn);
}

void mqtt_will_spread(struct mqtt_core *here, struct nats_conn *conn, struct slice account,
                      const struct mqtt_message *message, const struct wire_mqtt_message *original)
{
    struct wire_nats_request request;
    uint8_t memory[MQTT_OWN_LINES_SIZE_MAX];
    struct slice mark = mqtt_message_mark(here->mqtt, account, message->subject, original, memory);
    struct buf *buf = mqtt_message_request(here, message, mark, &request);
    if (buf)
        nats_store_spread(conn, nats_store_find(conn, message->subject), &request, buf);
    buf_unref(buf);
}

void mqtt_will_publish(void *arg, const struct mqtt_service_will *will)
{
    struct mqtt_core *here = &((struct mqtt *)arg)->cores[0];
    struct wire_mqtt_message original = will->message;
    struct mqtt_message message;
    struct wire_nats_request request;
    struct nats_conn *conn = mqtt_message_convert(here, NULL, &original, &message) == WIRE_MQTT_OK
                                 ? mqtt_will_stand_in(here->home, will->account)
                                 : NULL;
    if (!conn || nats_view_has(conn->acc, message.subject)) {
        metric_add(&here->home->counters.dropped, 1);
        if (conn)
            mqtt_will_stand_down(conn);
        return;
    }
    enum nats_store where = nats_store_find(conn, message.subject);
    struct mqtt_message stored = message;
    stored.reply = SLICE_NULL;
    struct buf *buf =
        where != NATS_STORE_NONE ? mqtt_message_request(here, &stored, SLICE_NULL, &request) : NULL;
    if (buf)
        nats_store_append(
            conn, where, &request, buf,
            (struct nats_store_source){.run_as = nats_creator_identity(will->run_as)});
    buf_unref(buf);
    mqtt_will_spread(here, conn, will->account, &message, &original);
    mqtt_will_stand_down(conn);
}
