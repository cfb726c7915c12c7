// Parses acknowledgement subjects, in both the old and the new format of nats-server.
// SPDX-License-Identifier: Apache-2.0
//
//   $JS.ACK.<stream>.<consumer>.<deliveries>.<stream seq>.<consumer seq>.<ns>.<pending>
//   $JS.ACK.<domain or _>.<account hash>.<stream>.<consumer>.<the same five>[.<more>]
#include "jetstream/delivery/acks.h"

#include "jetstream/config/request.h"
#include "jetstream/consumer/consumer_busy.h"
#include "jetstream/delivery/dispatcher.h"
#include "jetstream/stream/audit.h"
#include "jetstream/stream/mask.h"
#include "jetstream/stream/sharing.h"
#include "jetstream/stream/stream.h"
#include "lib/base/subject.h"
#include "lib/wire/nats_headers.h"

#define TOKENS_MAX  12
#define TOKENS_OLD  9  /* exact token count */
#define TOKENS_NEW  11 /* minimum token count */
#define TOKENS_PULL 7  /* $JS.API.CONSUMER.MSG.NEXT.<stream>.<consumer> */

static size_t split(struct slice subject, struct slice tokens[TOKENS_MAX])
{
    size_t count = 0;
    while (count < TOKENS_MAX && subject_token_next(&subject, &tokens[count]))
        count++;
    return count;
}

static bool has_names(const struct jetstream_dispatcher *dispatcher,
                      const struct jetstream_account *account, const struct slice *names)
{
    return dispatcher && slice_equal(dispatcher->name, names[1]) &&
           dispatcher->stream->account == account &&
           slice_equal(dispatcher->stream->name, names[0]);
}

static struct jetstream_dispatcher *dispatcher_of(const struct jetstream_account *account,
                                                  const struct slice *names)
{
    struct jetstream *js = account->js;
    if (!has_names(js->ack_dispatcher, account, names)) {
        struct jetstream_stream *stream = jetstream_stream_find(account, names[0]);
        js->ack_dispatcher = stream ? jetstream_dispatcher_find(stream, names[1]) : NULL;
    }
    struct jetstream_dispatcher *dispatcher = js->ack_dispatcher;
    return dispatcher && dispatcher->stream->stage == JETSTREAM_STAGE_OPEN ? dispatcher : NULL;
}

/* Another domain or account may have a consumer of the same names. The subject must have the new
 * format. */
static bool is_in_scope(const struct jetstream_account *account, const struct slice *tokens)
{
    struct slice scope = slice_make(tokens[2].data, (size_t)(tokens[4].data - tokens[2].data));
    return account->ack_scope.size == 0 || slice_equal(scope, account->ack_scope);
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
static bool is_ack_suffix(struct slice text)
{
    const uint8_t *end = text.data + text.size;
    const uint8_t *dot = text.size > 0 ? memchr(text.data, '.', text.size) : NULL;
    return dot && dot != text.data && dot + 1 != end &&
           !memchr(dot + 1, '.', (size_t)(end - dot - 1));
}

/* Fast path: parses the old format for the same consumer as the previous acknowledgement. */
static struct jetstream_dispatcher *read_fast(const struct jetstream_account *account,
                                              struct slice subject, struct jetstream_delivery *out)
{
    struct jetstream_dispatcher *dispatcher = account->js->ack_dispatcher;
    if (!dispatcher || dispatcher->stream->account != account ||
        dispatcher->stream->stage != JETSTREAM_STAGE_OPEN ||
        !take_name(&subject, SLICE_LITERAL("$JS.ACK")) ||
        !take_name(&subject, dispatcher->stream->name) || !take_name(&subject, dispatcher->name) ||
        !take_number(&subject, &out->count) || !take_number(&subject, &out->stream_seq) ||
        !take_number(&subject, &out->consumer_seq) || !is_ack_suffix(subject))
        return NULL;
    return dispatcher;
}

/* Returns the stream's name among the tokens, or NULL if the subject is not for this account. */
static const struct slice *split_ack(const struct jetstream_account *account, struct slice subject,
                                     struct slice tokens[TOKENS_MAX])
{
    size_t count = split(subject, tokens);
    if (count == TOKENS_OLD)
        return &tokens[2];
    return count >= TOKENS_NEW && is_in_scope(account, tokens) ? &tokens[4] : NULL;
}

static struct jetstream_dispatcher *read_any(const struct jetstream_account *account,
                                             struct slice subject, struct jetstream_delivery *out)
{
    struct slice tokens[TOKENS_MAX];
    const struct slice *names = split_ack(account, subject, tokens);
    struct jetstream_dispatcher *dispatcher = names ? dispatcher_of(account, names) : NULL;
    return dispatcher && read_numbers(&names[2], out) ? dispatcher : NULL;
}

struct jetstream_stream *jetstream_acks_stream(const struct jetstream_account *account,
                                               struct slice subject)
{
    struct slice tokens[TOKENS_MAX];
    const struct slice *names = split_ack(account, subject, tokens);
    return names ? jetstream_stream_find(account, names[0]) : NULL;
}

/* Whether the delivery was lost in a crash or with a leader, so that it cannot be confirmed. Other
 * unknown deliveries get no response, as in nats-server. */
static bool is_forgotten(const struct jetstream_dispatcher *dispatcher,
                         const struct jetstream_delivery *delivery, struct slice body)
{
    struct slice rest;
    return dispatcher->is_restored &&
           delivery->stream_seq >= jetstream_consumer_next_seq(dispatcher->consumer) &&
           (body.size == 0 || jetstream_request_ack(body, &rest) != JETSTREAM_REQUEST_NXT);
}

static bool may_acknowledge(const struct jetstream_dispatcher *dispatcher, struct slice run_as)
{
    struct slice creator = jetstream_consumer_config_of(dispatcher->consumer)->run_as;
    if (!jetstream_mask_may_use(dispatcher->stream, dispatcher->consumer, run_as))
        return false;
    if (jetstream_sharing_may_consume(dispatcher->stream, creator, run_as))
        return true;
    jetstream_audit_refuse(dispatcher->stream, dispatcher->name, run_as, SECURITY_ACL_READ);
    return false;
}

bool jetstream_acks_receive(struct bus_service *service, struct bus_message *message)
{
    const struct jetstream_account *account = CONTAINER_OF(service, struct jetstream_account, acks);
    struct jetstream_delivery delivery = {0};
    struct jetstream_dispatcher *dispatcher = read_fast(account, message->subject, &delivery);
    if (!dispatcher)
        dispatcher = read_any(account, message->subject, &delivery);
    if (!dispatcher)
        return false;
    if (message->run_as.data && !may_acknowledge(dispatcher, message->run_as))
        return false;
    struct slice payload = buf_range_slice(message->payload);
    struct slice body =
        slice_make(payload.data + message->header_size, payload.size - message->header_size);
    int64_t now_ns = jetstream_dispatcher_now_ns(dispatcher);
    if (body.size > strlen("+ACK") &&
        jetstream_consumer_busy_notice(dispatcher->consumer, body, now_ns)) {
        jetstream_dispatcher_wake(dispatcher);
        return true;
    }
    if (jetstream_consumer_config_of(dispatcher->consumer)->ack == JETSTREAM_ACK_NONE ||
        (message->reply.data && is_forgotten(dispatcher, &delivery, body)))
        return false;
    jetstream_consumer_ack(dispatcher->consumer, &delivery, body,
                           (struct bus_reply){message->reply, message->asker}, now_ns);
    jetstream_dispatcher_wake(dispatcher);
    return true;
}

void jetstream_acks_receive_refusal(struct jetstream_stream *stream,
                                    const struct bus_message *message)
{
    struct slice tokens[TOKENS_MAX];
    struct jetstream_delivery delivery = {0};
    if (!stream)
        return;
    bool is_pull = split(message->subject, tokens) == TOKENS_PULL;
    struct jetstream_dispatcher *dispatcher =
        is_pull ? dispatcher_of(stream->account, &tokens[TOKENS_PULL - 2])
                : read_any(stream->account, message->subject, &delivery);
    if (!dispatcher)
        return;
    struct slice deliver = jetstream_consumer_config_of(dispatcher->consumer)->deliver_subject;
    if (is_pull) {
        jetstream_consumer_pull_cancel(dispatcher->consumer, message->reply);
    } else if (!deliver.data || slice_equal(deliver, message->reply)) {
        jetstream_consumer_refused(dispatcher->consumer, &delivery, message->reply);
        dispatcher->is_refused = deliver.data != NULL;
    }
    jetstream_dispatcher_wake(dispatcher);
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
bool jetstream_acks_receive_flow(struct bus_service *service, struct bus_message *message)
{
    const struct jetstream_account *account = CONTAINER_OF(service, struct jetstream_account, flow);
    struct slice tokens[TOKENS_MAX];
    size_t count = split(message->subject, tokens);
    struct slice domain = account->js->options.domain;
    if ((count != 5 && (count != 7 || !is_in_scope(account, tokens))) ||
        (count == 7 && domain.size > 0 && !slice_equal(tokens[2], domain)))
        return false;
    struct jetstream_dispatcher *dispatcher = dispatcher_of(account, &tokens[count - 3]);
    if (!dispatcher || !may_acknowledge(dispatcher, message->run_as))
        return false;
    struct slice header = slice_make(buf_range_slice(message->payload).data, message->header_size);
    struct jetstream_position done = {.consumer_seq = read_header(header, "Nats-Last-Consumer"),
                                      .stream_seq = read_header(header, "Nats-Last-Stream")};
    jetstream_consumer_flow(dispatcher->consumer, message->subject, &done);
    jetstream_dispatcher_wake(dispatcher);
    return true;
}
