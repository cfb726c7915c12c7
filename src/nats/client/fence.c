// Holds back PONG until the other cores have the subscriptions and messages from before the PING.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "nats/client/client.h"

struct post {
    struct core_message message;
    struct nats_fence *fence;
};

struct nats_fence {
    struct nats_conn *conn; /* NULL: it is gone */
    uint32_t home;
    unsigned missing;
    struct post posts[];
};

static void post_returns(struct core *core, struct core_message *message)
{
    struct nats_fence *fence = CONTAINER_OF(message, struct post, message)->fence;
    struct nats_conn *conn = fence->conn;
    if (--fence->missing > 0)
        return;
    free(fence);
    if (!conn)
        return;
    nats_client_of(conn)->fence = NULL;
    conn_release(conn->conn);
    nats_conn_pong(conn);
    nats_conn_resume(conn, NATS_WAIT_FENCE);
}

static void post_arrives(struct core *core, struct core_message *message)
{
    message->run = post_returns;
    core_send(core, CONTAINER_OF(message, struct post, message)->fence->home, message);
}

bool nats_fence_begin(struct nats_conn *conn)
{
    struct nats_core *home = conn->home;
    if (conn->holds[BUS_HOLD_PASSING] > 0) {
        conn_hold(conn->conn);
        nats_conn_wait(conn, NATS_WAIT_HOLDS);
        return true;
    }
    if (!conn->is_unsynced || home->listener_count == 0)
        return false;
    unsigned count = home->nats->core_count;
    struct nats_fence *fence = malloc(sizeof(*fence) + count * sizeof(fence->posts[0]));
    if (!fence) {
        nats_conn_end(conn, NATS_REASON_OUT_OF_MEMORY);
        return true;
    }
    fence->conn = conn;
    fence->home = core_id(home->core);
    fence->missing = home->listener_count;
    nats_client_of(conn)->fence = fence;
    conn->is_unsynced = false;
    conn_hold(conn->conn);
    nats_conn_wait(conn, NATS_WAIT_FENCE);
    nats_announce_flush(home);
    for (unsigned to = 0; to < count; to++) {
        if (!home->listeners[to])
            continue;
        fence->posts[to] = (struct post){.message.run = post_arrives, .fence = fence};
        core_send(home->core, to, &fence->posts[to].message);
    }
    return true;
}

void nats_fence_released(struct nats_conn *conn)
{
    if (!(conn->waits & NATS_WAIT_HOLDS) || conn->holds[BUS_HOLD_PASSING] > 0)
        return;
    if (!nats_fence_begin(conn))
        nats_conn_pong(conn);
    nats_conn_resume(conn, NATS_WAIT_HOLDS);
    conn_release(conn->conn);
}

void nats_fence_forget(struct nats_conn *conn)
{
    struct nats_client *client = nats_client_of(conn);
    if (client->fence)
        client->fence->conn = NULL;
    client->fence = NULL;
}
