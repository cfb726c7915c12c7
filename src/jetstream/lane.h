// Writes messages in a row straight into the output of the clients that get them.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "interest/exchange.h"
#include "wire/nats_line.h"

/* Sends what was written. No effect on a closed lane; a zeroed one is closed. */
static inline void jetstream_lane_close(struct exchange *exchange, struct exchange_lane *lane)
{
    if (lane->at)
        exchange->ops->lane_close(exchange, lane);
}

/* Whether the lane that was found for the subject `before` serves this subject, too. */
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

/* Makes *lane the open lane of the client that lane_find has found, with room for a message whose
 * subject, reply subject, headers and payload have size bytes. False: the lane is closed, and the
 * message needs publish. */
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

/* Ends the message whose line is written up to at. */
static inline void jetstream_lane_end(struct exchange_lane *lane, uint8_t *at, struct slice header,
                                      struct slice payload)
{
    lane->at = wire_nats_line_end(at, header, payload);
    lane->messages++;
    lane->bytes += header.size + payload.size;
}
