// Lets a service write messages directly into the output buffer of the receiving client.
// SPDX-License-Identifier: Apache-2.0
#include "nats/lane.h"

#include "nats/conn.h"
#include "nats/space.h"
#include "nats/view.h"

/* Returns whether the subscription accepts every message without a per-message check. */
static bool takes_all(const struct nats_sub *sub)
{
    return nats_conn_is_open(sub->conn) && !sub->conn->replies && !sub->is_filtered &&
           !sub->is_finished && sub->max == 0;
}

bool nats_lane_find(struct nats_core *home, struct slice to, struct exchange_lane *out)
{
    const struct interest_match *taker = home->is_guarded ? NULL : nats_publish_taker(home, to);
    if (!taker)
        return false;
    struct nats_sub *sub = CONTAINER_OF(taker->plain[0], struct nats_sub, interest);
    const struct interest *interest = nats_view_interest(nats_space_get(home, 0), to);
    *out = (struct exchange_lane){.sub = sub,
                                  .sid = nats_conn_sid(sub),
                                  .takes_headers = sub->conn->headers,
                                  .start_size = interest_series_start_size(interest, taker)};
    return takes_all(sub);
}

bool nats_lane_open(struct nats_core *home, struct exchange_lane *lane, size_t size)
{
    const struct nats_sub *sub = lane->sub;
    const struct nats_conn *conn = sub->conn;
    size_t size_max = conn->config->pending_size_max;
    size_t queued = conn_output_size(conn->conn);
    if (queued > size_max || size > size_max - queued ||
        (conn->config->no_stall && conn_output_full(conn->conn)))
        return false;
    if (home->fill && buf_is_exclusive(home->fill))
        home->fill_used = 0; /* reuse the buffer while it is in the CPU cache */
    lane->at = nats_deliver_room(home, size);
    if (!lane->at)
        return false;
    lane->end = lane->at + MIN(home->fill->capacity - home->fill_used, size_max - queued);
    return true;
}

void nats_lane_close(struct nats_core *home, struct exchange_lane *lane)
{
    struct nats_sub *sub = lane->sub;
    struct nats_conn *conn = sub->conn;
    uint32_t size = (uint32_t)(lane->at - home->fill->data) - home->fill_used;
    if (size > 0)
        (void)conn_write_shared(conn->conn, (struct buf_range){home->fill, home->fill_used, size});
    home->fill_used += size;
    sub->delivered += lane->messages;
    conn->out_messages += lane->messages;
    conn->out_bytes += lane->bytes;
    metric_add(&home->counters.out_messages, lane->messages);
    metric_add(&home->counters.out_bytes, lane->bytes);
    lane->at = NULL;
    lane->messages = 0;
    lane->bytes = 0;
}
