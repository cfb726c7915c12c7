// Measures the output that waits for a connection's peer.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/reactor/conn.h"

/* Returns the part of a buffer's memory that one of its references accounts for. */
static inline size_t conn_backlog_part(const struct buf *buf)
{
    return buf ? buf->capacity / atomic_load_explicit(&buf->refs, memory_order_relaxed) : 0;
}

/* Returns the memory that the queued output takes, with its part of the buffers that it shares. The
 * cost is proportional to the number of queued ranges. */
size_t conn_backlog_memory(const struct conn *conn);
/* Returns the number of bytes that the kernel has accepted since the connection was opened. */
uint64_t conn_backlog_sent(const struct conn *conn);
/* Returns whether the kernel accepts no more output, because the peer has not read enough. */
bool conn_backlog_is_blocked(const struct conn *conn);
