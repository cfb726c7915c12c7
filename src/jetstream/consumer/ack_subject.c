// Builds the reply subjects on which clients acknowledge messages.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/consumer/ack_subject.h"

#include "jetstream/gocompat/time.h"

void jetstream_ack_subject_init(struct jetstream_ack_subject *ack)
{
    *ack = (struct jetstream_ack_subject){.start = 0};
    text_init(&ack->text);
}

void jetstream_ack_subject_deinit(struct jetstream_ack_subject *ack)
{
    text_deinit(&ack->text);
}

void jetstream_ack_subject_reset(struct jetstream_ack_subject *ack, struct slice scope)
{
    ack->scope = scope;
    ack->start = 0;
}

static void begin(struct jetstream_ack_subject *ack, struct slice stream, struct slice consumer)
{
    text_clear(&ack->text);
    text_add(&ack->text, SLICE_LITERAL("$JS.ACK."));
    text_add(&ack->text, ack->scope);
    text_add(&ack->text, stream);
    text_add(&ack->text, SLICE_LITERAL("."));
    text_add(&ack->text, consumer);
    ack->start = ack->text.size;
}

static void set_time(struct jetstream_ack_subject *ack, int64_t time_ms)
{
    char *end = ack->time + sizeof(ack->time);
    ack->time_ms = time_ms;
    ack->time_size =
        (size_t)(end - digits_before(end, (uint64_t)jetstream_time_reported_ns(MAX(time_ms, 0))));
}

static char *prepend_number(char *at, uint64_t number)
{
    at = digits_before(at, number);
    *--at = '.';
    return at;
}

/* Increments a number that follows a dot; `digit` is its last digit. Returns false, leaving the
 * number invalid, if it needs another digit. */
static bool increment(char *digit)
{
    for (; *digit == '9'; digit--)
        *digit = '0';
    if (*digit == '.')
        return false;
    ++*digit;
    return true;
}

/* Decrements a number above 0 in the same way. Returns false if its first digit becomes 0. */
static bool decrement(char *digit)
{
    for (; *digit == '0'; digit--)
        *digit = '9';
    return --*digit != '0' || digit[-1] != '.';
}

/* Advances the numbers in place to the next message, provided that each keeps its length. */
static bool advance(struct jetstream_ack_subject *ack, const struct jetstream_delivery *delivery,
                    int64_t time_ms)
{
    const struct jetstream_delivery *last = &ack->last;
    return last->count > 0 && delivery->count == last->count && time_ms == ack->time_ms &&
           delivery->stream_seq > 0 && delivery->stream_seq - 1 == last->stream_seq &&
           delivery->consumer_seq > 0 && delivery->consumer_seq - 1 == last->consumer_seq &&
           last->pending > 0 && delivery->pending == last->pending - 1 &&
           increment(ack->stream_digit) && increment(ack->consumer_digit) &&
           decrement(ack->numbers + sizeof(ack->numbers) - 1);
}

static void set_numbers(struct jetstream_ack_subject *ack,
                        const struct jetstream_delivery *delivery, int64_t time_ms)
{
    char *end = ack->numbers + sizeof(ack->numbers);
    if (ack->time_size == 0 || ack->time_ms != time_ms)
        set_time(ack, time_ms);
    char *at = prepend_number(end, delivery->pending) - ack->time_size;
    memcpy(at, ack->time + sizeof(ack->time) - ack->time_size, ack->time_size);
    *--at = '.';
    ack->consumer_digit = at - 1;
    at = prepend_number(at, delivery->consumer_seq);
    ack->stream_digit = at - 1;
    at = prepend_number(at, delivery->stream_seq);
    ack->numbers_size = (size_t)(end - prepend_number(at, delivery->count));
}

/* Returns the part of the subject after the consumer name. */
static struct slice write_numbers(struct jetstream_ack_subject *ack,
                                  const struct jetstream_delivery *delivery, int64_t time_ms)
{
    if (!advance(ack, delivery, time_ms))
        set_numbers(ack, delivery, time_ms);
    /* Copied field by field: the caller has just stored them singly, so a wider load would
     * stall. */
    ack->last.count = delivery->count;
    ack->last.stream_seq = delivery->stream_seq;
    ack->last.consumer_seq = delivery->consumer_seq;
    ack->last.pending = delivery->pending;
    return slice_make(ack->numbers + sizeof(ack->numbers) - ack->numbers_size, ack->numbers_size);
}

struct slice jetstream_ack_subject_format(struct jetstream_ack_subject *ack, struct slice stream,
                                          struct slice consumer,
                                          const struct jetstream_delivery *delivery,
                                          int64_t time_ms)
{
    if (ack->start == 0)
        begin(ack, stream, consumer);
    ack->text.size = ack->start;
    text_add(&ack->text, write_numbers(ack, delivery, time_ms));
    if (!ack->text.failed)
        return text_slice(&ack->text);
    ack->start = 0;
    return SLICE_NULL;
}

struct jetstream_ack_series jetstream_ack_subject_series(const struct jetstream_ack_subject *ack)
{
    const struct jetstream_delivery *last = &ack->last;
    const char *end = ack->numbers + sizeof(ack->numbers);
    struct jetstream_ack_series series = {.stream_back = (size_t)(end - ack->stream_digit) + 1,
                                          .consumer_back = (size_t)(end - ack->consumer_digit) + 1,
                                          .stream_low = last->stream_seq % 100,
                                          .consumer_low = last->consumer_seq % 100,
                                          .pending_low = last->pending % 100};
    if (last->stream_seq >= 10 && last->consumer_seq >= 10 && last->pending >= 10)
        series.count = MIN(99 - MAX(series.stream_low, series.consumer_low),
                           series.pending_low - (last->pending < 100 ? 10 : 0));
    return series;
}
