// Tickets, with which any node can repeat the append of one record without storing it twice.
// SPDX-License-Identifier: Apache-2.0
//
// A ticket is a producer id and an epoch in one number. Its record is a batch of its own with the
// sequence 0, so the partition's leader recognizes a repetition by Kafka's rules for idempotent
// producers. When the record will not be repeated again, the ticket's successor may be issued. That
// has the next epoch, which bounds the producers that a partition remembers, and fences late
// copies.
#pragma once

#include "lib/record/batch.h"

/* No cluster or server assigns producer ids as high as this. */
#define TICKET_PRODUCER_MIN (INT64_C(1) << 62)

enum ticket_limit {
    TICKET_EPOCH_BITS = 15,
    TICKET_LANES = 16, /* a node keeps the order of the appends within each lane */
};

/* Returns the first ticket of a producer, whose lane is its number modulo TICKET_LANES. */
static inline uint64_t ticket_first(uint64_t producer)
{
    return producer << TICKET_EPOCH_BITS;
}

static inline uint64_t ticket_producer(uint64_t ticket)
{
    return ticket >> TICKET_EPOCH_BITS;
}

/* Returns 0 after the last epoch. Kafka reserves INT16_MAX. */
static inline uint64_t ticket_successor(uint64_t ticket)
{
    return (ticket & INT16_MAX) < INT16_MAX - 1 ? ticket + 1 : 0;
}

static inline void ticket_put(struct batch_header *header, uint64_t ticket)
{
    header->producer_id = TICKET_PRODUCER_MIN + (int64_t)ticket_producer(ticket);
    header->producer_epoch = (int16_t)(ticket & INT16_MAX);
    header->base_sequence = 0;
}

/* Returns the lane of a batch, or -1 if it has no ticket. */
static inline int ticket_lane(struct slice batch)
{
    struct batch_header header;
    return batch_header_read(batch, &header) == ERR_OK && header.producer_id >= TICKET_PRODUCER_MIN
               ? (int)(header.producer_id % TICKET_LANES)
               : -1;
}
