// Writes consecutive messages directly into the output buffers of the receiving clients.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "interest/exchange.h"
#include "wire/nats_line.h"

/* Sends the written messages. Does nothing if the writer is closed; a zeroed writer is closed. */
static inline void jetstream_lane_close(struct exchange *exchange, struct exchange_lane *lane)
{
    if (lane->at)
        exchange->ops->lane_close(exchange, lane);
}

/* Whether the writer that was found for the subject `before` also serves this subject. */
static inline bool jetstream_lane_serves(const struct exchange_lane *found, struct slice before,
                                         struct slice subject)
{
    size_t size = found->start_size;
    if (size == 0 || subject.size <= size ||
        !slice_equal_short(slice_make(subject.data, size), slice_make(before.data, size)))
        return false;
    while (size < subject.size && subject.data[size] != '.')
        size++;
    return size == subject.size;
}

/* Opens *writer for the client that lane_find returned, with room for a message whose subject,
 * reply subject, headers and payload total size bytes. If this returns false, the writer is closed
 * and the caller must use publish. */
static inline bool jetstream_lane_reserve(struct exchange *exchange, struct exchange_lane *lane,
                                          const struct exchange_lane *found, size_t size)
{
    size += WIRE_NATS_LINE_SIZE + found->sid.size;
    if (lane->at && lane->sub == found->sub && size <= (size_t)(lane->end - lane->at))
        return true;
    jetstream_lane_close(exchange, lane);
    *lane = *found;
    return exchange->ops->lane_open(exchange, lane, size);
}

/* Completes a message whose protocol line has been written up to at. */
static inline void jetstream_lane_end(struct exchange_lane *lane, uint8_t *at, struct slice header,
                                      struct slice payload)
{
    lane->at = wire_nats_line_end(at, header, payload);
    lane->messages++;
    lane->bytes += header.size + payload.size;
}
