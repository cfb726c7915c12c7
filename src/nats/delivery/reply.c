// Sends the server's own messages to reply subjects.
// SPDX-License-Identifier: Apache-2.0
#include "nats/delivery/reply.h"

#include "lib/base/digits.h"
#include "lib/base/shrinkable.h"
#include "nats/delivery/account_import.h"
#include "nats/delivery/publish.h"
#include "nats/delivery/refusal.h"

#define BUFFER_SIZE SHRINKABLE("nats: buffer for replies", 16384, 1)

/* Reserves size bytes. If out of memory, counts the message as dropped and returns NULL. */
static uint8_t *reserve(struct nats_reply_sender *sender, size_t size)
{
    if (sender->buf && sender->used > 0 && buf_is_exclusive(sender->buf))
        sender->used = 0;
    if (!sender->buf || sender->buf->capacity - sender->used < size) {
        buf_unref(sender->buf);
        sender->used = 0;
        sender->buf =
            buf_pool_get(core_buffers(sender->home->core), MAX(size, (size_t)BUFFER_SIZE));
    }
    if (sender->buf)
        return sender->buf->data + sender->used;
    metric_add(&sender->home->counters.dropped, 1);
    return NULL;
}

static struct slice put(uint8_t **at, struct slice bytes)
{
    if (!bytes.data)
        return SLICE_NULL;
    memcpy(*at, bytes.data, bytes.size);
    *at += bytes.size;
    return slice_make(*at - bytes.size, bytes.size);
}

static struct slice put_number(uint8_t **at, size_t number)
{
    const uint8_t *start = *at;
    *at = digits_put(*at, number);
    return slice_make(start, (size_t)(*at - start));
}

static uint32_t via_of(const struct bus_outbound_message *outbound)
{
    return outbound->asker != 0 && !outbound->is_request ? NATS_VIA_ANSWER : 0;
}

static uint64_t asker_of(const struct bus_outbound_message *outbound)
{
    return outbound->asker ? outbound->asker : outbound->reader;
}

/* Fast path for a single receiver on this core: the payload is copied directly to the receiver's
 * output, without the sender's buffer. */
static bool deliver_single(struct nats_core *home, const struct bus_outbound_message *outbound,
                           const struct interest_match *receiver)
{
    char digits[DIGITS_MAX];
    char *end = digits + sizeof(digits);
    const char *start = digits_before(end, outbound->payload.size);
    struct buf payload = {.refs = 1,
                          .capacity = (uint32_t)outbound->payload.size,
                          .data = (uint8_t *)(uintptr_t)outbound->payload.data};
    struct nats_message message = {.to = outbound->subject.data ? outbound->to : SLICE_NULL,
                                   .subject =
                                       outbound->subject.data ? outbound->subject : outbound->to,
                                   .reply = outbound->reply,
                                   .size_text = slice_make(start, (size_t)(end - start)),
                                   .payload = {&payload, 0, payload.capacity},
                                   .is_last = outbound->is_last,
                                   .via = via_of(outbound),
                                   .asker = asker_of(outbound),
                                   .origin = outbound->origin};
    bool is_taken = nats_deliver_plain(home, &message, receiver) > 0;
    if (home->finished)
        nats_subs_remove_finished(home);
    return is_taken;
}

bool nats_reply_is_forbidden(struct slice to)
{
    return to.size > 8 && to.data[0] == '$' &&
           (memcmp(to.data, "$JS.API.", 8) == 0 || memcmp(to.data, "$JS.ACK.", 8) == 0 ||
            memcmp(to.data, "$JS.FC.", 7) == 0);
}

bool nats_reply_publish(struct nats_reply_sender *sender,
                        const struct bus_outbound_message *outbound)
{
    if (!outbound->is_request && nats_reply_is_forbidden(outbound->to))
        return false;
    size_t size = outbound->header.size + outbound->payload.size;
    bool is_plain = outbound->account == 0 && outbound->header.size == 0 &&
                    outbound->payload.data && size <= NATS_COPY_MAX;
    const struct interest_match *receiver =
        is_plain ? nats_publish_taker(sender->home, outbound->to) : NULL;
    if (receiver)
        return deliver_single(sender->home, outbound, receiver);
    size_t room = outbound->to.size + outbound->subject.size + outbound->reply.size + size + 48;
    uint8_t *start = reserve(sender, room);
    if (!start)
        return true; /* unknown whether there is a subscriber */
    uint8_t *at = start;
    struct nats_message message = {.account = outbound->account,
                                   .header_size = (uint32_t)outbound->header.size,
                                   .is_last = outbound->is_last,
                                   .is_unchecked = !outbound->is_request,
                                   .via = via_of(outbound),
                                   .asker = asker_of(outbound),
                                   .origin = outbound->origin};
    struct slice to = put(&at, outbound->to);
    message.to = outbound->subject.data ? to : SLICE_NULL;
    message.subject = outbound->subject.data ? put(&at, outbound->subject) : to;
    message.reply = put(&at, outbound->reply);
    if (outbound->header.size > 0)
        message.header_text = put_number(&at, outbound->header.size);
    message.size_text = put_number(&at, size);
    message.payload =
        (struct buf_range){sender->buf, (uint32_t)(at - sender->buf->data), (uint32_t)size};
    put(&at, outbound->header);
    put(&at, outbound->payload);
    put(&at, SLICE_LITERAL("\r\n"));
    sender->used += (uint32_t)(at - start);
    uint32_t core;
    if (nats_refusal_find_core(sender->home, &message, &core))
        return nats_parcel_add_sole(sender->home, core, &message);
    return message.account != 0 ? nats_account_import_publish(sender->home, &message)
                                : nats_publish_spread(sender->home, &message);
}

void nats_reply_add(struct nats_reply_sender *sender, struct slice reply, const struct text *json)
{
    struct bus_outbound_message outbound = {.account = sender->account,
                                            .to = reply,
                                            .payload = text_slice(json),
                                            .asker = sender->asker};
    if (json->failed)
        metric_add(&sender->home->counters.dropped, 1);
    else
        (void)nats_reply_publish(sender, &outbound);
}

void nats_reply_end(struct nats_reply_sender *sender)
{
    buf_unref(sender->buf);
    if (sender->home->parcels_open > 0) {
        nats_announce_flush(sender->home);
        nats_parcel_flush(sender->home);
    }
}
