// Lets a service write messages directly into the output buffer of the receiving client.
// SPDX-License-Identifier: Apache-2.0
#include "nats/delivery/direct_writer.h"

#include "nats/delivery/account_state.h"
#include "nats/delivery/conn.h"
#include "nats/delivery/output.h"
#include "nats/delivery/publish.h"
#include "nats/delivery/view.h"

/* Returns whether the subscription accepts every message without a per-message check. */
static bool accepts_all(const struct nats_sub *sub)
{
    return nats_conn_is_open(sub->conn) && !sub->conn->replies && !sub->conn->is_filtered &&
           !sub->is_finished && sub->max == 0;
}

bool nats_direct_writer_find(struct nats_core *home, struct slice to, struct bus_direct_writer *out)
{
    const struct interest_match *receiver = home->is_guarded ? NULL : nats_publish_taker(home, to);
    if (!receiver)
        return false;
    struct nats_sub *sub = CONTAINER_OF(receiver->plain[0], struct nats_sub, interest);
    const struct interest *interest = nats_view_interest(nats_account_state_get(home, 0), to);
    *out = (struct bus_direct_writer){.sub = sub,
                                      .sid = nats_conn_sid(sub),
                                      .takes_headers = sub->conn->headers,
                                      .start_size = interest_series_start_size(interest, receiver)};
    return accepts_all(sub);
}

bool nats_direct_writer_open(struct nats_core *home, struct bus_direct_writer *writer, size_t size)
{
    const struct nats_sub *sub = writer->sub;
    struct nats_conn *conn = sub->conn;
    size_t size_max = conn->config->pending_size_max;
    size_t queued = conn_output_size(conn->conn);
    if (queued > size_max || size > size_max - queued || !nats_conn_is_open(conn) ||
        nats_output_admit(conn, size) != NATS_OUTPUT_FREE)
        return false;
    if (home->fill && buf_is_exclusive(home->fill))
        home->fill_used = 0; /* reuse the buffer while it is in the CPU cache */
    writer->at = nats_deliver_room(home, size);
    if (!writer->at)
        return false;
    writer->end = writer->at + MIN(home->fill->capacity - home->fill_used, size_max - queued);
    return true;
}

void nats_direct_writer_close(struct nats_core *home, struct bus_direct_writer *writer)
{
    struct nats_sub *sub = writer->sub;
    struct nats_conn *conn = sub->conn;
    uint32_t size = (uint32_t)(writer->at - home->fill->data) - home->fill_used;
    if (size > 0)
        (void)conn_write_shared(conn->conn, (struct buf_range){home->fill, home->fill_used, size});
    home->fill_used += size;
    if (nats_conn_is_open(conn))
        (void)nats_output_admit(conn, 0); /* a run may be larger than its reservation */
    sub->delivered += writer->messages;
    conn->out_messages += writer->messages;
    conn->out_bytes += writer->bytes;
    metric_add(&home->counters.out_messages, writer->messages);
    metric_add(&home->counters.out_bytes, writer->bytes);
    writer->at = NULL;
    writer->messages = 0;
    writer->bytes = 0;
}
