// Sends the messages of a stretch: writes each as its client receives it.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/stretch.h"

#include "jetstream/lane.h"

/* Messages that are worth a write of their own to a client. */
#define SHARE_MIN 64

struct sender {
    struct jetstream_outlet *outlet;
    struct exchange *exchange;
    struct exchange_lane found[JETSTREAM_STRETCH_REQUESTS_MAX]; /* of each request */
    struct exchange_lane lane;                                  /* that is open */
    size_t ack_size; /* most bytes of a subject for acknowledgements */
};

/* Returns the number of messages before the first one whose subject needs the exchange's look. */
static size_t find_lanes(struct sender *sender, const struct jetstream_stretch *stretch)
{
    uint32_t account = sender->outlet->stream->account->number;
    for (size_t i = 0; i < MIN(stretch->to_count, stretch->count); i++)
        if (!sender->exchange->ops->lane_find(sender->exchange, account, stretch->to[i],
                                              &sender->found[i]))
            return i;
    return stretch->count;
}

/* A client with two requests gets the messages of one in a turn: it works on them and asks again
 * while the next ones are written. Larger requests overlap anyway, as turns end. */
static bool asks_ahead(const struct sender *sender, const struct jetstream_stretch *stretch)
{
    return stretch->to_count > 1 && sender->found[0].sub == sender->found[1].sub &&
           stretch->batch >= SHARE_MIN && stretch->batch <= JETSTREAM_STRETCH_MESSAGES_MAX;
}

/* False: the message needs publish. */
static bool write_message(struct sender *sender, const struct exchange_lane *to,
                          const struct jetstream_found *found,
                          const struct jetstream_delivery *delivery)
{
    const struct jetstream_parts *parts = &found->parts;
    struct exchange_lane *lane = &sender->lane;
    bool has_header = parts->header.size > 0;
    size_t size = parts->subject.size + sender->ack_size + parts->header.size + parts->payload.size;
    if ((has_header && !to->takes_headers) ||
        !jetstream_lane_reserve(sender->exchange, lane, to, size))
        return false;
    uint8_t *at = wire_nats_line_begin(lane->at, parts->subject, lane->sid, has_header);
    at = jetstream_ack_text_write(&sender->outlet->stream->js->ack_text, delivery, found->time_ms,
                                  at);
    *at++ = ' ';
    jetstream_lane_end(lane, at, parts->header, parts->payload);
    return true;
}

/* Returns the number of messages that were written, count at most. */
static size_t write_all(struct sender *sender, const struct jetstream_stretch *stretch,
                        size_t count)
{
    struct jetstream_outlet *outlet = sender->outlet;
    struct jetstream_delivery delivery = stretch->first;
    struct jetstream_found found;
    size_t sent = 0;
    for (size_t turn = 0; sent < count; sent++) {
        if (!(sent > 0 && jetstream_read_next(outlet->stream->js, &found)) &&
            jetstream_read_get(outlet->stream, delivery.stream_seq, true, &outlet->wait, &found))
            break;
        if (!write_message(sender, &sender->found[turn], &found, &delivery))
            break;
        turn = turn + 1 == stretch->to_count ? 0 : turn + 1;
        delivery.stream_seq++;
        delivery.consumer_seq++;
        delivery.pending--;
    }
    list_remove(&outlet->wait.node); /* the step that comes now waits for itself */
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
    sender.ack_size =
        jetstream_ack_text_start(&stream->js->ack_text, stream->config->name, outlet->name);
    size_t count = sender.ack_size > 0 ? find_lanes(&sender, &stretch) : 0;
    if (*left == JETSTREAM_STRETCH_ANY && count > 1 && asks_ahead(&sender, &stretch))
        *left = (size_t)stretch.batch;
    size_t sent = write_all(&sender, &stretch, MIN(count, *left));
    if (*left != JETSTREAM_STRETCH_ANY)
        *left -= sent;
    jetstream_consumer_stretch_pass(outlet->consumer, &stretch, sent, now_ns);
    return sent;
}
