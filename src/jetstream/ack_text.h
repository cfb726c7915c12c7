// The subject on which a client acknowledges a message.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/digits.h"
#include "jetstream/consumer.h"

/* "$JS.ACK.<stream>.<consumer>.<count>.<stream seq>.<consumer seq>.<time>.<pending>"; successive
 * messages share what is alike. */
struct jetstream_ack_text {
    struct text text;
    size_t start; /* bytes up to the numbers; 0: another consumer may have been there */
    int64_t time_ms;
    char time[DIGITS_MAX];              /* of time_ms in nanoseconds, at the end */
    size_t time_size;                   /* 0: time_ms is none */
    struct jetstream_delivery last;     /* whose numbers these are; count 0: nobody's */
    char numbers[5 * (1 + DIGITS_MAX)]; /* ".<number>" for each, at the end */
    size_t numbers_size;
    char *stream_digit;   /* the last one of the message's sequence, */
    char *consumer_digit; /* and of the consumer's */
};

void jetstream_ack_text_init(struct jetstream_ack_text *ack);
void jetstream_ack_text_deinit(struct jetstream_ack_text *ack);
/* Messages of another consumer may follow. */
void jetstream_ack_text_reset(struct jetstream_ack_text *ack);
/* Valid until the next call; null: out of memory. */
struct slice jetstream_ack_text_make(struct jetstream_ack_text *ack, struct slice stream,
                                     struct slice consumer,
                                     const struct jetstream_delivery *delivery, int64_t time_ms);

/* The subjects of the first deliveries that follow one and have its time, as far as they differ
 * from its subject in the last two digits of their numbers alone. */
struct jetstream_ack_series {
    size_t count;
    size_t stream_back; /* bytes from the two digits to the subject's end */
    size_t consumer_back;
    size_t stream_low; /* the two digits in the subject that they follow */
    size_t consumer_low;
    size_t pending_low;
};

/* Behind the subject that _make has returned last. */
struct jetstream_ack_series jetstream_ack_text_series(const struct jetstream_ack_text *ack);

/* Turns a copy of that subject, which ends at end, into subject 1 to count of the series. */
static inline void jetstream_ack_text_patch(const struct jetstream_ack_series *series,
                                            size_t number, uint8_t *end)
{
    digits_put_two(end - series->stream_back, series->stream_low + number);
    digits_put_two(end - series->consumer_back, series->consumer_low + number);
    digits_put_two(end - 2, series->pending_low - number);
}
