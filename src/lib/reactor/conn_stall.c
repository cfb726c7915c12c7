// Finds the clients that have stopped inside a large frame, and whose memory others need.
// SPDX-License-Identifier: Apache-2.0
//
// The deadline of a frame grows with the bytes received, and some protocols have none. That is
// harmless until memory is short, so only then must a sender show recent progress.
#include "lib/reactor/conn_stall.h"

#include "lib/reactor/conn_tls.h"

#define CHECK_NS NS_PER_S
/* A shortage lasts until every connection has been checked, so that all stalled ones are closed. */
#define SHORTAGE_NS (2 * CHECK_NS)

/* Includes an incomplete TLS record, which takes a slow sender many seconds. */
static uint32_t received_size(const struct conn *conn)
{
    uint32_t size = conn->in_end - conn->in_start;
    return conn->tls ? size + (conn->tls->in_end - conn->tls->in_start) : size;
}

static bool is_inside_large_frame(const struct conn *conn)
{
    return conn->listener && conn->in && conn->in->capacity > CONN_STASH_BUFFER_SIZE &&
           conn->wanted > conn->in_end - conn->in_start;
}

uint64_t conn_stall_check_ns(const struct conn *conn)
{
    return is_inside_large_frame(conn) ? conn->core->now_ns + CHECK_NS : UINT64_MAX;
}

void conn_stall_note_shortage(struct core *core)
{
    atomic_store_explicit(&core->reactor->conns.shortage_until_ns, core->now_ns + SHORTAGE_NS,
                          memory_order_relaxed);
}

bool conn_stall_check(struct conn *conn)
{
    struct core *core = conn->core;
    if (!is_inside_large_frame(conn) || !conn_input_is_running(conn) || conn->is_starved) {
        conn->progress_ns = 0;
        return false;
    }
    /* frame_ns moves with each frame, and after each wait for which the server is responsible. */
    if (conn->progress_ns <= conn->frame_ns ||
        received_size(conn) >= conn->progress_size + CONN_STALL_SIZE) {
        conn->progress_ns = core->now_ns;
        conn->progress_size = received_size(conn);
    }
    if (core->now_ns < conn->progress_ns + CONN_STALL_NS)
        return false;
    if (budget_is_full(core->reactor->options.budget))
        conn_stall_note_shortage(core);
    return core->now_ns <
           atomic_load_explicit(&core->reactor->conns.shortage_until_ns, memory_order_relaxed);
}
