// Writes consecutive messages directly into the output buffers of the receiving clients.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/bus/bus.h"
#include "lib/wire/nats_line.h"

/* Sends the written messages. Does nothing if the writer is closed; a zeroed writer is closed. */
static inline void jetstream_direct_writer_close(struct bus *bus, struct bus_direct_writer *writer)
{
    if (writer->at)
        bus->ops->writer_close(bus, writer);
}

/* Whether the writer that was found for the subject `before` also serves this subject. */
static inline bool jetstream_direct_writer_serves(const struct bus_direct_writer *found,
                                                  struct slice before, struct slice subject)
{
    size_t size = found->start_size;
    if (size == 0 || subject.size <= size ||
        !slice_equal_short(slice_make(subject.data, size), slice_make(before.data, size)))
        return false;
    while (size < subject.size && subject.data[size] != '.')
        size++;
    return size == subject.size;
}

/* Opens *writer for the client that writer_find returned, with room for a message whose subject,
 * reply subject, headers and payload total size bytes. If this returns false, the writer is closed
 * and the caller must use publish. */
static inline bool jetstream_direct_writer_reserve(struct bus *bus,
                                                   struct bus_direct_writer *writer,
                                                   const struct bus_direct_writer *found,
                                                   size_t size)
{
    size += WIRE_NATS_LINE_SIZE + found->sid.size;
    if (writer->at && writer->sub == found->sub && size <= (size_t)(writer->end - writer->at))
        return true;
    jetstream_direct_writer_close(bus, writer);
    *writer = *found;
    return bus->ops->writer_open(bus, writer, size);
}

/* Completes a message whose protocol line has been written up to at. */
static inline void jetstream_direct_writer_end(struct bus_direct_writer *writer, uint8_t *at,
                                               struct slice header, struct slice payload)
{
    writer->at = wire_nats_line_end(at, header, payload);
    writer->messages++;
    writer->bytes += header.size + payload.size;
}
