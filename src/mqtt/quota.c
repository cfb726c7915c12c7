// Applies the quotas producer_byte_rate and connection_creation_rate to MQTT clients.
// SPDX-License-Identifier: Apache-2.0
#include "state/quota/quota.h"

#include <stdlib.h>

#include "broker/account.h"
#include "lib/base/units.h"
#include "mqtt/state.h"
#include "nats/delivery/describe.h"

struct mqtt_quota {
    struct mqtt_conn *conn;
    struct quota_client client;
    struct core_timer timer; /* set while the client is throttled */
};

static void throttle_ends(struct core *core, struct core_timer *timer)
{
    mqtt_conn_throttle(CONTAINER_OF(timer, struct mqtt_quota, timer)->conn);
}

/* Returns NULL if the connection has ended. */
static struct mqtt_quota *quota_of(struct mqtt_conn *conn)
{
    if (conn->quota ||
        !mqtt_conn_charge(conn, sizeof(*conn->quota) + conn->client.conn.connect.name.size))
        return conn->quota;
    conn->quota = calloc(1, sizeof(*conn->quota));
    if (!conn->quota) {
        nats_conn_end(&conn->client.conn, NATS_REASON_OUT_OF_MEMORY);
        return NULL;
    }
    conn->quota->conn = conn;
    core_timer_init(&conn->quota->timer, throttle_ends);
    return conn->quota;
}

void mqtt_quota_add(struct mqtt_conn *conn, size_t size)
{
    const struct nats_conn *client = &conn->client.conn;
    struct core *core = client->home->core;
    uint8_t memory[BROKER_ACCOUNT_PREFIX_SIZE_MAX];
    struct mqtt_quota *quota =
        quota_is_set(core, QUOTA_PRODUCE) && nats_conn_is_open(client) ? quota_of(conn) : NULL;
    if (!quota)
        return;
    const struct quota_who who = {.account = broker_account_prefix(client->principal, memory),
                                  .user = client->principal->name,
                                  .id = client->connect.name};
    quota_client_set(core, &quota->client, &who);
    uint64_t delay_ms = quota_client_add(core, &quota->client, QUOTA_PRODUCE, size);
    if (delay_ms == 0)
        return;
    core_timer_set(core, &quota->timer, core_now_ns(core) + delay_ms * NS_PER_MS);
    mqtt_conn_throttle(conn);
}

bool mqtt_quota_is_exceeded(const struct mqtt_conn *conn)
{
    return conn->quota && core_timer_is_set(&conn->quota->timer);
}

bool mqtt_quota_may_connect(const struct mqtt_conn *conn)
{
    struct core *core = conn->client.conn.home->core;
    char ip[INET6_ADDRSTRLEN];
    if (!quota_is_set(core, QUOTA_CONNECT))
        return true;
    nats_describe_client_ip(&conn->client.conn, ip);
    return quota_connect(core, slice_text(ip)) == 0;
}

void mqtt_quota_forget(struct mqtt_conn *conn)
{
    struct core *core = conn->client.conn.home->core;
    if (!conn->quota)
        return;
    core_timer_cancel(core, &conn->quota->timer);
    quota_client_deinit(core, &conn->quota->client);
    free(conn->quota);
    conn->quota = NULL;
}
