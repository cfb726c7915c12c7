// Parses acknowledgement subjects, in both the old and the new format of nats-server.
// SPDX-License-Identifier: Apache-2.0
//
//   $JS.ACK.<stream>.<consumer>.<deliveries>.<stream seq>.<consumer seq>.<ns>.<pending>
//   $JS.ACK.<domain or _>.<account hash>.<stream>.<consumer>.<the same five>[.<more>]
#include "jetstream/acks.h"

#include "base/subject.h"
#include "jetstream/outlet.h"
#include "jetstream/stream.h"
#include "wire/nats_headers.h"

#define TOKENS_MAX 12
#define TOKENS_OLD 9  /* exact token count */
#define TOKENS_NEW 11 /* minimum token count */

static size_t split(struct slice subject, struct slice tokens[TOKENS_MAX])
{
    size_t count = 0;
    while (count < TOKENS_MAX && subject_token_next(&subject, &tokens[count]))
        count++;
    return count;
}

static bool is_it(const struct jetstream_outlet *outlet, const struct jetstream_account *account,
                  const struct slice *names)
{
    return outlet && slice_equal(outlet->name, names[1]) && outlet->stream->account == account &&
           slice_equal(outlet->stream->name, names[0]);
}

static struct jetstream_outlet *outlet_of(const struct jetstream_account *account,
                                          const struct slice *names)
{
    struct jetstream *js = account->js;
    if (!is_it(js->ack_outlet, account, names)) {
        struct jetstream_stream *stream = jetstream_stream_find(account, names[0]);
        js->ack_outlet = stream ? jetstream_outlet_find(stream, names[1]) : NULL;
    }
    struct jetstream_outlet *outlet = js->ack_outlet;
    return outlet && outlet->stream->stage == JETSTREAM_STAGE_OPEN ? outlet : NULL;
}

static bool read_numbers(const struct slice *tokens, struct jetstream_delivery *out)
{
    return text_parse_u64(tokens[0], &out->count) && text_parse_u64(tokens[1], &out->stream_seq) &&
           text_parse_u64(tokens[2], &out->consumer_seq);
}

/* Consumes text and a dot from the start of *rest. */
static INLINE bool take_name(struct slice *rest, struct slice text)
{
    if (rest->size <= text.size || rest->data[text.size] != '.' ||
        !slice_equal_short(slice_make(rest->data, text.size), text))
        return false;
    *rest = slice_make(rest->data + text.size + 1, rest->size - text.size - 1);
    return true;
}

/* Consumes "<number>.". Also returns false for some numbers that text_parse_u64() accepts. */
static INLINE bool take_number(struct slice *rest, uint64_t *out)
{
    uint64_t number = 0;
    size_t size = 0;
    for (unsigned digit; size < rest->size && (digit = (unsigned)rest->data[size] - '0') <= 9;
         size++)
        number = number * 10 + digit;
    if (size == 0 || size >= DIGITS_MAX || size == rest->size || rest->data[size] != '.')
        return false;
    *rest = slice_make(rest->data + size + 1, rest->size - size - 1);
    *out = number;
    return true;
}

/* Whether text has the form "<ns>.<pending>". Only clients use these two tokens. */
static bool is_rest(struct slice text)
{
    const uint8_t *end = text.data + text.size;
    const uint8_t *dot = text.size > 0 ? memchr(text.data, '.', text.size) : NULL;
    return dot && dot != text.data && dot + 1 != end &&
           !memchr(dot + 1, '.', (size_t)(end - dot - 1));
}

/* Fast path: parses the old format for the same consumer as the previous acknowledgement. */
static struct jetstream_outlet *read_next(const struct jetstream_account *account,
                                          struct slice subject, struct jetstream_delivery *out)
{
    struct jetstream_outlet *outlet = account->js->ack_outlet;
    if (!outlet || outlet->stream->account != account ||
        outlet->stream->stage != JETSTREAM_STAGE_OPEN ||
        !take_name(&subject, SLICE_LITERAL("$JS.ACK")) ||
        !take_name(&subject, outlet->stream->name) || !take_name(&subject, outlet->name) ||
        !take_number(&subject, &out->count) || !take_number(&subject, &out->stream_seq) ||
        !take_number(&subject, &out->consumer_seq) || !is_rest(subject))
        return NULL;
    return outlet;
}

static struct jetstream_outlet *read_any(const struct jetstream_account *account,
                                         struct slice subject, struct jetstream_delivery *out)
{
    struct slice tokens[TOKENS_MAX];
    size_t count = split(subject, tokens);
    size_t at = count >= TOKENS_NEW ? 4 : 2;
    if (count != TOKENS_OLD && count < TOKENS_NEW)
        return NULL;
    struct jetstream_outlet *outlet = outlet_of(account, &tokens[at]);
    return outlet && read_numbers(&tokens[at + 2], out) ? outlet : NULL;
}

bool jetstream_acks_receive(struct exchange_service *service, struct exchange_message *message)
{
    const struct jetstream_account *account = CONTAINER_OF(service, struct jetstream_account, acks);
    struct jetstream_delivery delivery = {0};
    struct jetstream_outlet *outlet = read_next(account, message->subject, &delivery);
    if (!outlet)
        outlet = read_any(account, message->subject, &delivery);
    if (!outlet || jetstream_consumer_config_of(outlet->consumer)->ack == JETSTREAM_ACK_NONE)
        return false;
    struct slice payload = buf_range_slice(message->payload);
    struct slice body =
        slice_make(payload.data + message->header_size, payload.size - message->header_size);
    jetstream_consumer_ack(outlet->consumer, &delivery, body, message->reply,
                           jetstream_state_now_ns(account->js));
    jetstream_outlet_wake(outlet);
    return true;
}

static uint64_t read_header(struct slice header, const char *name)
{
    struct slice value;
    uint64_t number = 0;
    return header.size > 0 && wire_nats_headers_find(header, name, &value) &&
                   text_parse_u64(value, &number)
               ? number
               : 0;
}

/* $JS.FC.<stream>.<consumer>.<random>, or with domain and account hash before the stream. */
bool jetstream_acks_receive_flow(struct exchange_service *service, struct exchange_message *message)
{
    const struct jetstream_account *account = CONTAINER_OF(service, struct jetstream_account, flow);
    struct slice tokens[TOKENS_MAX];
    size_t count = split(message->subject, tokens);
    if (count != 5 && count != 7)
        return false;
    struct jetstream_outlet *outlet = outlet_of(account, &tokens[count - 3]);
    if (!outlet)
        return false;
    struct slice header = slice_make(buf_range_slice(message->payload).data, message->header_size);
    struct jetstream_position done = {.consumer_seq = read_header(header, "Nats-Last-Consumer"),
                                      .stream_seq = read_header(header, "Nats-Last-Stream")};
    jetstream_consumer_flow(outlet->consumer, message->subject, &done);
    jetstream_outlet_wake(outlet);
    return true;
}
