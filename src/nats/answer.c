// Sends the server's own messages to reply subjects.
// SPDX-License-Identifier: Apache-2.0
#include "nats/answer.h"

#include "base/digits.h"
#include "nats/crossing.h"

#define BUFFER_SIZE 16384

/* Reserves size bytes. If out of memory, counts the message as dropped and returns NULL. */
static uint8_t *answer_room(struct nats_answers *answers, size_t size)
{
    if (answers->buf && answers->used > 0 && buf_is_exclusive(answers->buf))
        answers->used = 0;
    if (!answers->buf || answers->buf->capacity - answers->used < size) {
        buf_unref(answers->buf);
        answers->used = 0;
        answers->buf =
            buf_pool_get(core_buffers(answers->home->core), MAX(size, (size_t)BUFFER_SIZE));
    }
    if (answers->buf)
        return answers->buf->data + answers->used;
    metric_add(&answers->home->counters.dropped, 1);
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

/* Fast path for a single receiver on this core, which copies the payload in place. */
static bool answer_alone(struct nats_core *home, const struct exchange_letter *letter,
                         const struct interest_match *taker)
{
    char digits[DIGITS_MAX];
    char *end = digits + sizeof(digits);
    const char *start = digits_before(end, letter->payload.size);
    struct buf payload = {.refs = 1,
                          .capacity = (uint32_t)letter->payload.size,
                          .data = (uint8_t *)(uintptr_t)letter->payload.data};
    struct nats_message message = {.to = letter->subject.data ? letter->to : SLICE_NULL,
                                   .subject = letter->subject.data ? letter->subject : letter->to,
                                   .reply = letter->reply,
                                   .size_text = slice_make(start, (size_t)(end - start)),
                                   .payload = {&payload, 0, payload.capacity}};
    bool is_taken = nats_deliver_plain(home, &message, taker) > 0;
    if (home->finished)
        nats_subs_remove_finished(home);
    return is_taken;
}

bool nats_answer_is_barred(struct slice to)
{
    return to.size > 8 && to.data[0] == '$' &&
           (memcmp(to.data, "$JS.API.", 8) == 0 || memcmp(to.data, "$JS.ACK.", 8) == 0);
}

bool nats_answer_letter(struct nats_answers *answers, const struct exchange_letter *letter)
{
    if (!letter->is_request && nats_answer_is_barred(letter->to))
        return false;
    size_t size = letter->header.size + letter->payload.size;
    bool is_plain = letter->account == 0 && letter->header.size == 0 && letter->payload.data &&
                    size <= NATS_COPY_MAX;
    const struct interest_match *taker =
        is_plain ? nats_publish_taker(answers->home, letter->to) : NULL;
    if (taker)
        return answer_alone(answers->home, letter, taker);
    size_t room = letter->to.size + letter->subject.size + letter->reply.size + size + 48;
    uint8_t *start = answer_room(answers, room);
    if (!start)
        return true; /* unknown whether there is a subscriber */
    uint8_t *at = start;
    struct nats_message message = {.account = letter->account,
                                   .header_size = (uint32_t)letter->header.size,
                                   .is_last = letter->is_last,
                                   .is_unchecked = !letter->is_request};
    struct slice to = put(&at, letter->to);
    message.to = letter->subject.data ? to : SLICE_NULL;
    message.subject = letter->subject.data ? put(&at, letter->subject) : to;
    message.reply = put(&at, letter->reply);
    if (letter->header.size > 0)
        message.header_text = put_number(&at, letter->header.size);
    message.size_text = put_number(&at, size);
    message.payload =
        (struct buf_range){answers->buf, (uint32_t)(at - answers->buf->data), (uint32_t)size};
    put(&at, letter->header);
    put(&at, letter->payload);
    put(&at, SLICE_LITERAL("\r\n"));
    answers->used += (uint32_t)(at - start);
    return message.account != 0 ? nats_crossing_publish(answers->home, &message)
                                : nats_publish_spread(answers->home, &message);
}

void nats_answer_add(struct nats_answers *answers, struct slice reply, const struct text *json)
{
    struct exchange_letter letter = {
        .account = answers->account, .to = reply, .payload = text_slice(json)};
    if (json->failed)
        metric_add(&answers->home->counters.dropped, 1);
    else
        (void)nats_answer_letter(answers, &letter);
}

void nats_answer_end(struct nats_answers *answers)
{
    buf_unref(answers->buf);
    if (answers->home->parcels_open > 0) {
        nats_announce_flush(answers->home);
        nats_parcel_flush(answers->home);
    }
}
