// The limits that the block jetstream.limits sets for all streams and consumers.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stdint.h>

/* 0 means that a limit is not set. */
struct jetstream_server_limits {
    int64_t ack_pending_max;   /* unacknowledged messages of a consumer */
    int64_t request_batch_max; /* messages of a pull request */
    int64_t consumers_max;     /* of a stream, unless the stream or its account has a limit */
    int64_t duplicate_window_ms_max;
    /* Of atomic and fast batches, which have defaults of their own. */
    int64_t stream_batches_max; /* open batches of a stream */
    int64_t batches_max;        /* open batches of the server */
    int64_t batch_messages_max; /* of an atomic batch */
    int64_t batch_timeout_ms;
};

static inline uint64_t jetstream_server_limits_or(int64_t limit, uint64_t otherwise)
{
    return limit > 0 ? (uint64_t)limit : otherwise;
}
