// Closes, pauses and frees a connection, whichever protocol it speaks.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "nats/delivery/conn.h"
#include "nats/delivery/foreign.h"
#include "nats/delivery/move.h"

void nats_conn_end(struct nats_conn *conn, enum nats_reason reason)
{
    if (!nats_conn_is_open(conn))
        return;
    conn->reason = reason;
    if (conn->delivery && conn->delivery->ending)
        conn->delivery->ending(conn, reason);
    conn_close(conn->conn);
}

void nats_conn_cut(struct nats_conn *conn, enum nats_reason reason)
{
    if (!nats_conn_is_open(conn))
        return;
    conn->reason = reason;
    conn_abort(conn->conn, CONN_CLOSED_SLOW);
}

void nats_conn_unref(struct nats_conn *conn)
{
    if (conn->conn || conn->parcels_out > 0 || conn->appends_out > 0 || conn->subs.count > 0 ||
        nats_conn_is_held(conn))
        return;
    free(conn);
}

void nats_conn_send(struct nats_conn *conn, const char *text)
{
    (void)conn_write(conn->conn, slice_text(text));
}

void nats_conn_wait(struct nats_conn *conn, enum nats_wait wait)
{
    if (conn->waits == 0)
        conn_pause(conn->conn);
    conn->waits |= wait;
}

void nats_conn_resume(struct nats_conn *conn, enum nats_wait wait)
{
    if (!(conn->waits & wait))
        return;
    conn->waits &= ~(unsigned)wait;
    if (conn->waits == 0 && conn->conn) {
        conn_resume(conn->conn);
        nats_move_try(conn);
    }
}

uint64_t nats_conn_count(const struct nats *nats)
{
    uint64_t count = 0;
    for (unsigned i = 0; i < nats->core_count; i++)
        count += metric_get(&nats->cores[i].counters.here);
    return count;
}

void nats_conn_set_listener_limits(const struct nats_config *config, struct conn_limits *out)
{
    out->output_timeout_ms = config->write_deadline_ms;
    out->output_size_max = config->pending_size_max / 100 * NATS_FULL_PERCENT;
}
