// The JetStream requests of the workload "streams", and what each response adds to its history.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/crc32c.h"
#include "lib/wire/nats_headers.h"
#include "sim/server/streams_client.h"

#define CONSUMER_NAME       "C"
#define NO_CONSUMER         10014
#define NO_MESSAGE          10037
#define NO_SEQUENCE         10043
#define NO_STREAM           10059
#define WRONG_LAST_SEQUENCE 10071
#define NO_RESPONSE         (-1)

/* A payload ends with the id of its message. */
static inline uint32_t id_of(const struct nats_received *response)
{
    return (uint32_t)number_in(token_from_end(response->data, ' ', 0));
}

static inline uint64_t header_number(const struct nats_received *response, const char *name)
{
    struct slice value;
    return wire_nats_headers_find(response->headers, name, &value) ? number_in(value) : 0;
}

/* Returns the API error of a JSON response, 0, or NO_RESPONSE for a status. */
static inline int error_of(const struct nats_received *response)
{
    if (response->status)
        return NO_RESPONSE;
    return (int)number_in(json_member(json_member(response->data, "error"), "err_code"));
}

/* The same for a request to one of the streams or consumers that are never deleted. */
static inline int checked_error_of(struct client *client, const struct request *request,
                                   const struct nats_received *response)
{
    int error = error_of(response);
    PROMISE(&client->all->history, request->stream, 0, error != NO_STREAM && error != NO_CONSUMER,
            "the stream or its consumer is not found");
    return error;
}

static inline struct request *api_send(struct client *client, struct request request,
                                       const char *verb, const char *data)
{
    const char *subject = FORMAT("$JS.API.%s.%s", verb, stream_names[request.stream]);
    return client_send(client, request, (struct outgoing){.subject = subject, .data = data});
}

static inline bool success_take(struct client *client, struct request *request,
                                const struct nats_received *response)
{
    request->is_ok = error_of(response) == 0;
    return true;
}

/* --- writes ----------------------------------------------------------------------------------- */

/* number is the message, and seq the last known revision of its key. */
static inline bool puback_take(struct client *client, struct request *request,
                               const struct nats_received *response)
{
    struct history *h = &client->all->history;
    struct message *message = &h->messages[request->number];
    int error = checked_error_of(client, request, response);
    uint64_t seq = number_in(json_member(response->data, "seq"));
    if (error == WRONG_LAST_SEQUENCE) {
        seq = number_in(token_from_end(
            json_member(json_member(response->data, "error"), "description"), ' ', 0));
        PROMISE(h, STREAM_KV, seq, seq != message->expected, "a correct expectation is refused");
        PROMISE(h, STREAM_KV, message->seq, !message->seq, "a refused message is stored");
        latest_seen(h, message->subject, seq, request->seq, !h->has_dirty_reads);
        message->is_refused = true;
    } else if (error == 0) {
        message_seen(h, request->stream, seq, (uint32_t)request->number);
    } else {
        return true;
    }
    if (request->stream == STREAM_KV)
        client->revisions[message->subject] = seq;
    request->is_ok = true;
    return true;
}

static inline struct request *message_send(struct client *client, uint32_t id, const char *headers)
{
    const struct history *h = &client->all->history;
    const struct message *message = &h->messages[id];
    struct request request = {.take = puback_take,
                              .stream = message->stream,
                              .seq = h->streams[message->stream].subject_last[message->subject],
                              .number = id};
    return client_send(
        client, request,
        (struct outgoing){.subject =
                              FORMAT("%s.%d", stream_prefixes[message->stream], message->subject),
                          .headers = headers,
                          .data = FORMAT("%*u", id % 7 ? 0 : (int)(id % 400), id)});
}

/* --- reads ------------------------------------------------------------------------------------ */

static inline bool get_take(struct client *client, struct request *request,
                            const struct nats_received *response)
{
    struct history *h = &client->all->history;
    int error = checked_error_of(client, request, response);
    if (error == 0)
        present_seen(h, request->stream, request->seq, request->sent_at);
    else if (error == NO_MESSAGE)
        absent_seen(h, request->stream, request->seq, request->sent_at);
    request->is_ok = error == 0 || error == NO_MESSAGE;
    return true;
}

/* seq is the last known revision of the key. The request may be direct or not. */
static inline bool key_take(struct client *client, struct request *request,
                            const struct nats_received *response)
{
    struct history *h = &client->all->history;
    uint64_t seq = header_number(response, "Nats-Sequence");
    int error = seq ? 0 : checked_error_of(client, request, response);
    if (error != 0 && error != NO_MESSAGE && response->status != 404)
        return true;
    if (seq)
        message_seen(h, STREAM_KV, seq, id_of(response));
    else
        seq = number_in(json_member(json_member(response->data, "message"), "seq"));
    latest_seen(h, request->subject, seq, request->seq, true);
    client->revisions[request->subject] = seq;
    request->is_ok = true;
    return true;
}

static inline struct request *key_get(struct client *client, int key)
{
    struct request request = {.take = key_take,
                              .stream = STREAM_KV,
                              .subject = key,
                              .seq = client->all->history.streams[STREAM_KV].subject_last[key]};
    return api_send(client, request, client_dice(client, 4) ? "DIRECT.GET" : "STREAM.MSG.GET",
                    FORMAT("{\"last_by_subj\":\"%s.%d\"}", stream_prefixes[STREAM_KV], key));
}

/* A batch of direct gets. seq is the next sequence, subject is 1 after the first message, and
 * number is a digest of the sequences and their times. */
static inline bool scan_take(struct client *client, struct request *request,
                             const struct nats_received *response)
{
    struct history *h = &client->all->history;
    uint64_t seq = header_number(response, "Nats-Sequence");
    uint64_t previous = header_number(response, "Nats-Last-Sequence");
    struct slice time = SLICE_NULL;
    bool is_end = response->status == 204 || response->status == 404;
    /* A route that breaks can lose a part of the batch. */
    if ((!seq && !is_end) || previous != (request->subject ? request->seq - 1 : 0))
        return true;
    if (is_end && header_number(response, "Nats-Num-Pending") == 0)
        seq = h->streams[request->stream].last + 1;
    for (; request->seq < seq; request->seq++)
        absent_seen(h, request->stream, request->seq, request->sent_at);
    if (is_end)
        return request->is_ok = true;
    message_seen(h, request->stream, seq, id_of(response));
    present_seen(h, request->stream, seq, request->sent_at);
    request->seq = seq + 1;
    request->subject = 1;
    (void)wire_nats_headers_find(response->headers, "Nats-Time-Stamp", &time);
    request->number = request->number * 31 + seq + crc32c(0, time.data, time.size);
    return false;
}

static inline struct request *scan_send(struct client *client, enum stream_id stream, uint64_t seq,
                                        unsigned count)
{
    return api_send(
        client, (struct request){.take = scan_take, .stream = stream, .seq = seq}, "DIRECT.GET",
        FORMAT("{\"seq\":%u,\"batch\":%u,\"next_by_subj\":\">\"}", (unsigned)seq, count));
}

/* --- removals --------------------------------------------------------------------------------- */

/* The removal covers the sequences from number up to seq, exclusively, that have the subject. */
static inline bool removal_take(struct client *client, struct request *request,
                                const struct nats_received *response)
{
    struct history *h = &client->all->history;
    int error = checked_error_of(client, request, response);
    struct slice why = json_member(json_member(response->data, "error"), "description");
    request->is_ok =
        error == 0 || error == NO_SEQUENCE || slice_equal(why, SLICE_LITERAL("no message found"));
    for (uint64_t seq = request->number; request->is_ok && seq < request->seq; seq++)
        if (request->subject == SUBJECT_ANY ||
            slot_of(h, STREAM_LOG, seq)->subject == request->subject)
            (error ? absent_seen : removal_seen)(h, STREAM_LOG, seq, request->sent_at);
    return true;
}

static inline void removal_send(struct client *client, struct request request, const char *verb,
                                const char *data)
{
    for (uint64_t seq = request.number; seq < request.seq; seq++) {
        struct slot *slot = slot_of(&client->all->history, STREAM_LOG, seq);
        slot->may_be_gone |=
            request.subject == SUBJECT_ANY || !slot->known_at || slot->subject == request.subject;
    }
    request.take = removal_take;
    request.stream = STREAM_LOG;
    (void)api_send(client, request, verb, data);
}

/* --- consumers -------------------------------------------------------------------------------- */

static inline bool ack_take(struct client *client, struct request *request,
                            const struct nats_received *response)
{
    struct history *h = &client->all->history;
    struct slot *slot = slot_of(h, request->stream, request->seq);
    request->is_ok = !response->status && response->data.size == 0;
    if (request->is_ok && !slot->acked_at)
        slot->acked_at = *h->clock;
    if (request->is_ok && request->stream == STREAM_QUEUE)
        removal_seen(h, STREAM_QUEUE, request->seq, request->sent_at);
    return true;
}

/* Most deliveries get a double acknowledgement, and the others a plain one, a NAK or nothing. */
static inline void ack_send(struct client *client, struct request request, struct slice reply)
{
    uint64_t choice = client->all->is_ending ? 0 : client_dice(client, 16);
    if (choice == 15)
        return;
    request.take = choice < 13 ? ack_take : NULL;
    if (choice != 14 && request.stream == STREAM_QUEUE)
        slot_of(&client->all->history, STREAM_QUEUE, request.seq)->may_be_gone = true;
    (void)client_send(
        client, request,
        (struct outgoing){.subject = FORMAT("%.*s", (int)reply.size, (const char *)reply.data),
                          .data = choice == 14 ? "-NAK" : "+ACK"});
}

/* number is the count of messages that may still come. */
static inline bool pull_take(struct client *client, struct request *request,
                             const struct nats_received *response)
{
    struct history *h = &client->all->history;
    uint64_t seq = number_in(token_from_end(response->reply, '.', 3));
    request->is_ok |= response->status == 0 || response->status == 408;
    if (response->status)
        return true;
    message_seen(h, request->stream, seq, id_of(response));
    delivery_seen(h, request->stream, seq, request->sent_at);
    ack_send(client, (struct request){.stream = request->stream, .seq = seq}, response->reply);
    return --request->number == 0;
}

/* --- the rounds of each kind of client -------------------------------------------------------- */

/* Repeats each message with the same id until it is acknowledged, and sometimes an older one. */
static inline void publisher_act(struct client *client)
{
    struct history *h = &client->all->history;
    const struct stream_history *known = &h->streams[client->stream];
    uint32_t old = known->slots[client_dice(client, known->last + 1)].message;
    for (unsigned i = 0; i < UNACKED_MAX; i++) {
        uint32_t *id = &client->unacked[i];
        if (*id && h->messages[*id].seq)
            *id = 0;
        if (!*id && !client->all->is_ending && client_dice(client, 1 + i) == 0)
            *id = message_new(h, client->stream, (int)client_dice(client, SUBJECTS));
        if (*id)
            (void)message_send(client, *id, FORMAT("Nats-Msg-Id: %u\r\n", *id));
    }
    /* A crash may lose the id of a message that was deleted to make room on a full disk. */
    if (old && client_dice(client, 4) == 0 &&
        !(known->slots[h->messages[old].seq].may_be_gone && client->nats.peer.sim->may_lose_ids))
        (void)message_send(client, old, FORMAT("Nats-Msg-Id: %u\r\n", old));
}

static inline void worker_act(struct client *client)
{
    unsigned count = 1 + (unsigned)client_dice(client, client->all->is_ending ? 200 : 8);
    (void)client_send(
        client, (struct request){.take = pull_take, .stream = client->stream, .number = count},
        (struct outgoing){.subject = FORMAT("$JS.API.CONSUMER.MSG.NEXT.%s." CONSUMER_NAME,
                                            stream_names[client->stream]),
                          .data = FORMAT("{\"batch\":%u,\"expires\":%u000000}", count,
                                         1 + (unsigned)client_dice(client, 500)),
                          .is_pull = true});
}

/* Returns one of the last sequences of a stream, or sometimes any. */
static inline uint64_t seq_choose(struct client *client, enum stream_id stream)
{
    uint64_t last = MAX(client->all->history.streams[stream].last, 1);
    return last - client_dice(client, client_dice(client, 4) ? MIN(last, 16) : last);
}

static inline void reader_act(struct client *client)
{
    enum stream_id stream = (enum stream_id)client_dice(client, STREAM_COUNT);
    uint64_t seq = seq_choose(client, stream);
    if (client_dice(client, 2))
        (void)scan_send(client, stream, seq, 1 + (unsigned)client_dice(client, 20));
    else
        (void)api_send(client, (struct request){.take = get_take, .stream = stream, .seq = seq},
                       "STREAM.MSG.GET", FORMAT("{\"seq\":%u}", (unsigned)seq));
}

/* Removes only sequences that are known to exist, so that a late request removes no others. */
static inline void remover_act(struct client *client)
{
    uint64_t seq = seq_choose(client, STREAM_LOG), choice = client_dice(client, 40);
    struct request request = {.subject = SUBJECT_ANY, .seq = seq, .number = 1};
    if (client->all->is_ending || seq < 2) {
        reader_act(client);
    } else if (choice == 0 && seq >= 8) {
        request.seq = seq / 4;
        removal_send(client, request, "STREAM.PURGE",
                     FORMAT("{\"seq\":%u}", (unsigned)request.seq));
    } else if (choice < 3) {
        request.subject = (int)client_dice(client, SUBJECTS);
        removal_send(
            client, request, "STREAM.PURGE",
            FORMAT("{\"seq\":%u,\"filter\":\"of.log.%d\"}", (unsigned)seq, request.subject));
    } else {
        request.number = request.seq++;
        removal_send(client, request, "STREAM.MSG.DELETE",
                     FORMAT("{\"seq\":%u,\"no_erase\":%s}", (unsigned)seq,
                            client_dice(client, 8) ? "true" : "false"));
    }
}

/* Reads, puts, updates, deletes or purges a key. A write is never repeated. */
static inline void kv_act(struct client *client)
{
    static const char *const operations[] = {NULL, "KV-Operation: DEL\r\n",
                                             "KV-Operation: PURGE\r\nNats-Rollup: sub\r\n", NULL};
    struct history *h = &client->all->history;
    int key = (int)client_dice(client, SUBJECTS);
    uint64_t choice = client_dice(client, 16);
    if (client->all->is_ending || choice >= 9) {
        (void)key_get(client, key);
        return;
    }
    uint32_t id = message_new(h, STREAM_KV, key);
    struct message *message = &h->messages[id];
    message->has_expected = choice >= COUNT_OF(operations);
    message->expected =
        choice % 2 ? client->revisions[key] : h->streams[STREAM_KV].subject_last[key];
    const char *expectation =
        FORMAT("Nats-Expected-Last-Subject-Sequence: %u\r\n", (unsigned)message->expected);
    (void)message_send(client, id, message->has_expected ? expectation : operations[choice]);
}
