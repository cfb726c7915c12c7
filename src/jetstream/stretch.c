// Sends a delivery run by writing each message in its wire format.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/stretch.h"

#include "jetstream/lane.h"
#include "record/plain.h"

/* Fewest messages that justify a separate write to a client. */
#define SHARE_MIN 64

struct sender {
    struct jetstream_outlet *outlet;
    struct exchange *exchange;
    struct exchange_lane found[JETSTREAM_STRETCH_REQUESTS_MAX]; /* one per pull request */
    struct exchange_lane lane;                                  /* the open writer */
    struct slice middle; /* in the output: the last line between its subject and sizes */
    bool has_one_taker;  /* all requests belong to one subscription */
};

/* Returns the number of messages before the first one that must be routed through the bus. */
static size_t find_lanes(struct sender *sender, const struct jetstream_stretch *stretch)
{
    uint32_t account = sender->outlet->stream->account->number;
    sender->has_one_taker = true;
    for (size_t i = 0; i < MIN(stretch->to_count, stretch->count); i++) {
        if (i > 0 && slice_equal(stretch->to[i], stretch->to[i - 1]))
            sender->found[i] = sender->found[i - 1];
        else if (!sender->exchange->ops->lane_find(sender->exchange, account, stretch->to[i],
                                                   &sender->found[i]))
            return i;
        sender->has_one_taker &= sender->found[i].sub == sender->found[0].sub;
    }
    return stretch->count;
}

/* A client with two pull requests gets the messages of one per turn, so that it processes them and
 * pulls again while the next ones are written. Larger requests span several turns anyway. */
static bool asks_ahead(const struct sender *sender, const struct jetstream_stretch *stretch)
{
    return stretch->to_count > 1 && sender->found[0].sub == sender->found[1].sub &&
           stretch->batch >= SHARE_MIN && stretch->batch <= JETSTREAM_STRETCH_MESSAGES_MAX;
}

/* Returns false if the message must be sent with publish instead. */
static bool write_message(struct sender *sender, const struct exchange_lane *to,
                          const struct jetstream_found *found,
                          const struct jetstream_delivery *delivery)
{
    const struct jetstream_parts *parts = &found->parts;
    struct jetstream_stream *stream = sender->outlet->stream;
    struct exchange_lane *lane = &sender->lane;
    bool has_header = parts->header.size > 0;
    struct slice ack = jetstream_ack_text_make(&stream->js->ack_text, stream->config->name,
                                               sender->outlet->name, delivery, found->time_ms);
    size_t size = parts->subject.size + ack.size + parts->header.size + parts->payload.size;
    if (!ack.data || (has_header && !to->takes_headers) ||
        !jetstream_lane_reserve(sender->exchange, lane, to, size))
        return false;
    uint8_t *at =
        slice_put(wire_nats_line_begin(lane->at, parts->subject, lane->sid, has_header), ack);
    *at++ = ' ';
    size_t middle_size = lane->sid.size + ack.size + 3;
    sender->middle = slice_make(at - middle_size, middle_size);
    jetstream_lane_end(lane, at, parts->header, parts->payload);
    return true;
}

/* Fast path for the plain messages that follow the one just written: builds them from their records
 * and its protocol line. Returns their number, at most count. */
static NOINLINE size_t write_row(struct sender *sender, int64_t time_ms, size_t count)
{
    struct jetstream *js = sender->outlet->stream->js;
    struct jetstream_row row;
    if (!jetstream_read_row(js, time_ms, &row))
        return 0;
    /* Local copies, so that the compiler knows that the output does not alias them. */
    const struct jetstream_ack_series acks = jetstream_ack_text_series(&js->ack_text);
    const struct slice middle = sender->middle;
    struct slice records = row.records;
    uint8_t *at = sender->lane.at;
    size_t sent = 0;
    for (count = MIN(count, acks.count); sent < count;) {
        struct slice rest = records;
        struct record record;
        jetstream_walk_prefetch(rest);
        if (!record_plain_next(&rest, &record) || !record.key.data ||
            record.offset_delta != row.offset_delta + (int64_t)sent ||
            record.timestamp_delta_ms != row.timestamp_delta_ms ||
            WIRE_NATS_LINE_SIZE + middle.size + record.whole.size > (size_t)(sender->lane.end - at))
            break;
        records = rest;
        sender->lane.bytes += record.value.size;
        at = slice_put(wire_nats_line_subject(at, record.key, false), middle);
        jetstream_ack_text_patch(&acks, ++sent, at - 1);
        at = wire_nats_line_end(at, SLICE_NULL, record.value);
    }
    sender->lane.at = at;
    sender->lane.messages += sent;
    jetstream_read_row_pass(js, records, sent);
    return sent;
}

/* Returns the number of messages written, at most count. */
static size_t write_all(struct sender *sender, const struct jetstream_stretch *stretch,
                        size_t count)
{
    struct jetstream_outlet *outlet = sender->outlet;
    struct jetstream_delivery delivery = stretch->first;
    struct jetstream_found found;
    size_t sent = 0;
    for (size_t turn = 0; sent < count;) {
        if (!(sent > 0 && jetstream_read_next(outlet->stream->js, &found)) &&
            jetstream_read_get(outlet->stream, delivery.stream_seq, true, &outlet->wait, &found))
            break;
        if (!write_message(sender, &sender->found[turn], &found, &delivery))
            break;
        size_t written = 1;
        if (!sender->has_one_taker)
            turn = turn + 1 == stretch->to_count ? 0 : turn + 1;
        else if (found.parts.header.size == 0)
            written += write_row(sender, found.time_ms, count - sent - 1);
        sent += written;
        delivery.stream_seq += written;
        delivery.consumer_seq += written;
        delivery.pending -= written;
    }
    list_remove(&outlet->wait.node); /* the following single step registers its own wait */
    jetstream_lane_close(sender->exchange, &sender->lane);
    return sent;
}

size_t jetstream_stretch_send(struct jetstream_outlet *outlet, int64_t now_ns, size_t *left)
{
    struct jetstream_stream *stream = outlet->stream;
    struct jetstream_stretch stretch;
    if (!jetstream_consumer_stretch(outlet->consumer, stream->durable_seq, now_ns, &stretch) ||
        stretch.count < 2)
        return 0;
    struct sender sender = {.outlet = outlet, .exchange = stream->js->exchange};
    size_t count = find_lanes(&sender, &stretch);
    if (*left == JETSTREAM_STRETCH_ANY && count > 1 && asks_ahead(&sender, &stretch))
        *left = (size_t)stretch.batch;
    size_t sent = write_all(&sender, &stretch, MIN(count, *left));
    if (*left != JETSTREAM_STRETCH_ANY)
        *left -= sent;
    jetstream_consumer_stretch_pass(outlet->consumer, &stretch, sent, now_ns);
    return sent;
}
