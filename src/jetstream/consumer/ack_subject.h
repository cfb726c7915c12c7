// Builds the reply subject on which a client acknowledges a message.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/consumer/consumer.h"
#include "lib/base/digits.h"

/* "$JS.ACK.<stream>.<consumer>.<count>.<stream seq>.<consumer seq>.<time>.<pending>". Consecutive
 * messages reuse the parts that do not change. */
struct jetstream_ack_subject {
    struct text text;
    struct slice scope;
    size_t start; /* size of the prefix before the numbers; 0: the prefix must be rebuilt */
    int64_t time_ms;
    char time[DIGITS_MAX];              /* time_ms in nanoseconds, right-aligned */
    size_t time_size;                   /* 0: time_ms is not set */
    struct jetstream_delivery last;     /* the delivery in `numbers`; count 0: none */
    char numbers[5 * (1 + DIGITS_MAX)]; /* ".<number>" for each, right-aligned */
    size_t numbers_size;
    char *stream_digit;   /* last digit of the stream sequence */
    char *consumer_digit; /* last digit of the consumer sequence */
};

void jetstream_ack_subject_init(struct jetstream_ack_subject *ack);
void jetstream_ack_subject_deinit(struct jetstream_ack_subject *ack);
/* Discards the prefix. Call it before building subjects for another consumer. scope is borrowed,
 * and precedes the stream's name: it is empty, or "<domain>.<account hash>.". */
void jetstream_ack_subject_reset(struct jetstream_ack_subject *ack, struct slice scope);
/* The result is valid until the next call. Returns a null slice if out of memory. */
struct slice jetstream_ack_subject_format(struct jetstream_ack_subject *ack, struct slice stream,
                                          struct slice consumer,
                                          const struct jetstream_delivery *delivery,
                                          int64_t time_ms);

/* A series of ack subjects that can be made by patching a base subject. They belong to the first
 * deliveries that follow the base message and share its timestamp, and differ from its subject only
 * in the last two digits of each number. */
struct jetstream_ack_series {
    size_t count;
    size_t stream_back; /* distance in bytes from the two digits to the end of the subject */
    size_t consumer_back;
    size_t stream_low; /* value of the two digits in the base subject */
    size_t consumer_low;
    size_t pending_low;
};

/* Returns the series that follows the subject last returned by jetstream_ack_subject_format(). */
struct jetstream_ack_series jetstream_ack_subject_series(const struct jetstream_ack_subject *ack);

/* Patches a copy of the base subject, which ends at `end`, into subject `number` (1 to count). */
static inline void jetstream_ack_subject_patch(const struct jetstream_ack_series *series,
                                               size_t number, uint8_t *end)
{
    digits_put_two(end - series->stream_back, series->stream_low + number);
    digits_put_two(end - series->consumer_back, series->consumer_low + number);
    digits_put_two(end - 2, series->pending_low - number);
}
