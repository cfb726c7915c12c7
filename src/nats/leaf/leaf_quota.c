// Applies the quotas producer_byte_rate and connection_creation_rate to links.
// SPDX-License-Identifier: Apache-2.0
#include "broker/account.h"
#include "lib/base/units.h"
#include "nats/delivery/describe.h"
#include "nats/leaf/state.h"

static void throttle_ends(struct core *core, struct core_timer *timer)
{
    struct nats_conn *conn = &CONTAINER_OF(timer, struct nats_leaf, timer)->client.conn;
    if (nats_conn_is_open(conn))
        nats_conn_resume(conn, NATS_WAIT_PROTOCOL);
}

void nats_leaf_quota_add(struct nats_leaf *leaf, uint64_t size_bytes)
{
    struct nats_conn *conn = &leaf->client.conn;
    struct core *core = conn->home->core;
    uint8_t memory[BROKER_ACCOUNT_PREFIX_SIZE_MAX];
    if (!quota_is_set(core, QUOTA_PRODUCE) || !nats_conn_is_open(conn))
        return;
    const struct quota_who who = {.account = broker_account_prefix(conn->principal, memory),
                                  .user = conn->principal->name,
                                  .id = slice_or_empty(leaf->name)};
    quota_client_set(core, &leaf->quota, &who);
    uint64_t delay_ms = quota_client_add(core, &leaf->quota, QUOTA_PRODUCE, size_bytes);
    if (delay_ms == 0)
        return;
    core_timer_cancel(core, &leaf->timer);
    core_timer_init(&leaf->timer, throttle_ends);
    core_timer_set(core, &leaf->timer, core_now_ns(core) + delay_ms * NS_PER_MS);
    nats_conn_wait(conn, NATS_WAIT_PROTOCOL);
}

bool nats_leaf_quota_may_connect(const struct nats_leaf *leaf)
{
    struct core *core = leaf->client.conn.home->core;
    char ip[INET6_ADDRSTRLEN];
    if (!quota_is_set(core, QUOTA_CONNECT))
        return true;
    nats_describe_client_ip(&leaf->client.conn, ip);
    return quota_connect(core, slice_text(ip)) == 0;
}
