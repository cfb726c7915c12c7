// Writes a message to its subscribers of this core.
// SPDX-License-Identifier: Apache-2.0
//
// A payload is copied once for each connection at most: small ones behind their MSG line into the
// connection's output, large ones not at all. What several subscribers get alike, line and all, is
// written once and shared.
#include <stdlib.h>

#include "lib/wire/nats_line.h"
#include "nats/delivery/account_copy.h"
#include "nats/delivery/answers.h"
#include "nats/delivery/authorizer.h"
#include "nats/delivery/bus.h"
#include "nats/delivery/foreign.h"
#include "nats/delivery/gateways.h"
#include "nats/delivery/move.h"
#include "nats/delivery/output.h"
#include "nats/delivery/pace.h"
#include "nats/delivery/share.h"
#include "nats/delivery/trace.h"

/* One message being delivered, and the text that the last subscriber got. */
struct delivery {
    struct nats_core *home;
    struct nats_message *message;
    const struct nats_sub *sub; /* whose text this is; NULL: nobody's */
    bool has_headers;
    bool is_last;            /* no other member of the group takes it */
    size_t head_size;        /* of the line in home->head; 0: it is in shared */
    struct buf_range shared; /* line and small payload; buf NULL: the payload is large */
};

/* Memory for a line whose payload is not copied behind it. */
static uint8_t *head_room(struct nats_core *home, size_t size)
{
    if (size <= home->head_capacity)
        return home->head;
    uint8_t *head = realloc(home->head, size * 2);
    if (!head)
        return NULL;
    home->head = head;
    home->head_capacity = size * 2;
    return head;
}

uint8_t *nats_deliver_room(struct nats_core *home, size_t size)
{
    if (home->fill && home->fill->capacity - home->fill_used < size && buf_is_exclusive(home->fill))
        home->fill_used = 0;
    if (!home->fill || home->fill->capacity - home->fill_used < size) {
        struct buf *fill = buf_pool_get(core_buffers(home->core), MAX(size, NATS_FILL_SIZE));
        if (!fill)
            return NULL;
        buf_unref(home->fill);
        home->fill = fill;
        home->fill_used = 0;
    }
    return home->fill->data + home->fill_used;
}

/* "MSG subject sid [reply] size\r\n", or HMSG with the headers' size. */
static uint8_t *put_line(uint8_t *at, const struct delivery *delivery, const struct nats_sub *sub)
{
    const struct nats_message *message = delivery->message;
    at = wire_nats_line_begin(at, message->subject, nats_conn_sid(sub), delivery->has_headers);
    if (message->reply.data) {
        at = slice_put(at, message->reply);
        *at++ = ' ';
    }
    if (delivery->has_headers) {
        at = slice_put(at, message->header_text);
        *at++ = ' ';
    }
    if (delivery->has_headers || message->header_size == 0)
        at = slice_put(at, message->size_text);
    else
        at = digits_put(at, message->payload.size - message->header_size);
    *at++ = '\r';
    *at++ = '\n';
    return at;
}

/* What follows the line: payload and line end, without headers for who cannot take them. */
static struct buf_range body_of(const struct delivery *delivery)
{
    const struct nats_message *message = delivery->message;
    struct buf_range body = message->payload;
    body.size += 2;
    if (message->header_size > 0 && !delivery->has_headers) {
        body.offset += message->header_size;
        body.size -= message->header_size;
    }
    return body;
}

static bool make_text(struct delivery *delivery, const struct nats_sub *sub)
{
    const struct nats_message *message = delivery->message;
    struct nats_core *home = delivery->home;
    delivery->has_headers = message->header_size > 0 && sub->conn->headers;
    struct buf_range body = body_of(delivery);
    bool is_small = body.size <= NATS_COPY_MAX + 2;
    size_t size = message->subject.size + nats_conn_sid(sub).size + message->reply.size +
                  message->size_text.size + message->header_text.size + 64;
    uint8_t *start = is_small ? nats_deliver_room(home, size + body.size) : head_room(home, size);
    if (!start)
        return false;
    uint8_t *at = put_line(start, delivery, sub);
    delivery->sub = sub;
    delivery->head_size = (size_t)(at - start);
    delivery->shared = (struct buf_range){NULL, 0, 0};
    if (!is_small)
        return true;
    body.size -= 2; /* a letter may lie where no line end follows */
    at = slice_put(at, buf_range_slice(body));
    *at++ = '\r';
    *at++ = '\n';
    delivery->head_size = 0;
    delivery->shared = (struct buf_range){home->fill, home->fill_used, (uint32_t)(at - start)};
    home->fill_used += delivery->shared.size;
    return true;
}

static void write_message(struct delivery *delivery, struct conn *conn)
{
    if (delivery->shared.buf)
        (void)conn_write_shared(conn, delivery->shared);
    else if (conn_write(conn, slice_make(delivery->home->head, delivery->head_size)))
        (void)conn_write_shared(conn, body_of(delivery));
}

/* False: it takes no more. The last message that it may get finishes it. */
static bool count_delivery(struct nats_core *home, struct nats_sub *sub)
{
    if (sub->is_finished)
        return false;
    sub->delivered++;
    if (sub->max == 0 || sub->delivered < sub->max)
        return true;
    sub->is_finished = true;
    sub->next_finished = home->finished;
    home->finished = sub;
    return true;
}

static bool is_same_text(const struct delivery *delivery, const struct nats_sub *sub)
{
    bool has_headers = delivery->message->header_size > 0 && sub->conn->headers;
    return delivery->sub && has_headers == delivery->has_headers &&
           slice_equal(nats_conn_sid(sub), nats_conn_sid(delivery->sub));
}

/* As in nats-server, a connection is filtered from its first subscription that overlaps a denied
 * subject. A consumer's delivery has two subjects: its address, and the one that is shown. */
static bool is_denied(const struct nats_sub *sub, const struct nats_message *message)
{
    struct slice subject = nats_conn_address(message);
    if (sub->conn->home->is_guarded && !nats_authorizer_may_deliver(sub->conn, message))
        return true;
    if ((sub->conn->home->is_guarded || message->asker != 0) &&
        !nats_answers_may_deliver(sub, message))
        return true;
    if (!(sub->conn->is_filtered || message->also_size > 0))
        return false;
    const struct security_permissions *permissions = sub->conn->principal->permissions;
    struct slice also = slice_make(subject.data + subject.size, message->also_size);
    struct slice queue = nats_share_group_name(interest_queue(&sub->interest));
    return !security_permissions_deliver(permissions, subject, queue) ||
           (message->to.data &&
            !security_permissions_deliver(permissions, message->subject, queue)) ||
           (also.size > 0 && !security_permissions_deliver(permissions, also, queue));
}

bool nats_deliver_is_allowed(const struct nats_sub *sub, const struct nats_message *message)
{
    return nats_conn_is_open(sub->conn) && !sub->is_finished && !is_denied(sub, message);
}

static inline void note_delivery(const struct nats_sub *sub, struct nats_message *message,
                                 enum nats_output_level level)
{
    struct nats_conn *taker = sub->conn;
    if (message->reply.data && taker->replies)
        nats_replies_track(taker, message->reply);
    if (message->has_routed_reply && !taker->leaf)
        nats_gateways_remember(taker, message);
    if (taker->awaited)
        nats_answers_note(taker, message);
    if (level == NATS_OUTPUT_FREE)
        return;
    nats_pace_sub(sub, message);
    if (level == NATS_OUTPUT_FULL) {
        message->met_full = true;
        if (message->publisher && message->publisher != taker)
            nats_stall_begin(message->publisher, taker);
    }
}

static NOINLINE bool give_foreign(struct nats_sub *sub, struct nats_message *message,
                                  enum nats_output_level level)
{
    struct nats_conn *taker = sub->conn;
    if (conn_output_size(taker->conn) + message->payload.size > taker->config->pending_size_max) {
        nats_conn_cut(taker, NATS_REASON_SLOW_CONSUMER_PENDING);
        return false;
    }
    if (!taker->delivery->deliver(taker, sub, message))
        return false;
    sub->delivered++;
    if (taker->delivery->deliver_end && !taker->is_ending) {
        taker->is_ending = true;
        taker->next_ending = taker->home->endings;
        taker->home->endings = taker;
    }
    note_delivery(sub, message, level);
    return true;
}

void nats_deliver_end(struct nats_core *home, const struct nats_message *message)
{
    struct nats_conn *taker;
    while ((taker = home->endings) != NULL) {
        home->endings = taker->next_ending;
        taker->is_ending = false;
        taker->delivery->deliver_end(taker, message);
    }
}

static bool give(struct delivery *delivery, struct nats_sub *sub)
{
    struct nats_message *message = delivery->message;
    struct nats_conn *taker = sub->conn;
    if (!nats_conn_is_open(taker) || (taker == message->publisher && !taker->connect.echo) ||
        is_denied(sub, message))
        return false;
    enum nats_output_level level = nats_output_admit(taker, message->payload.size);
    if (level >= NATS_OUTPUT_FULL && (level == NATS_OUTPUT_CLOSED || taker->config->no_stall))
        return false;
    if (taker->delivery)
        return give_foreign(sub, message, level);
    if (!count_delivery(delivery->home, sub))
        return false;
    if (!is_same_text(delivery, sub) && !make_text(delivery, sub)) {
        nats_conn_cut(taker, NATS_REASON_OUT_OF_MEMORY);
        return false;
    }
    size_t size =
        delivery->shared.buf ? delivery->shared.size : delivery->head_size + message->payload.size;
    if (conn_output_size(taker->conn) + size > taker->config->pending_size_max) {
        nats_conn_cut(taker, NATS_REASON_SLOW_CONSUMER_PENDING);
        return false;
    }
    write_message(delivery, taker->conn);
    taker->out_messages++;
    taker->out_bytes += body_of(delivery).size - 2;
    note_delivery(sub, message, level);
    return true;
}

static const char *obstacle(const struct delivery *delivery, const struct nats_sub *sub)
{
    const struct nats_conn *taker = sub->conn;
    if (!nats_conn_is_open(taker))
        return "Not delivered because client is closed";
    if (taker == delivery->message->publisher && !taker->connect.echo)
        return "Not delivered because of no echo";
    if (is_denied(sub, delivery->message))
        return "Not delivered because subscription denies this subject";
    return sub->is_finished ? "Not delivered because auto-unsubscribe exceeded" : NULL;
}

/* As in nats-server, only JetStream learns who has sent a request in its own account. */
static NOINLINE bool deliver_undescribed(const struct delivery *delivery, struct nats_sub *sub)
{
    struct nats_message plain;
    if (!nats_account_copy_undescribed(delivery->home, delivery->message, &plain))
        return false;
    struct delivery own = {.home = delivery->home, .message = &plain};
    bool is_taken = give(&own, sub);
    delivery->message->met_full |= plain.met_full;
    buf_unref(plain.payload.buf);
    return is_taken;
}

static inline bool deliver_here(struct delivery *delivery, struct nats_sub *sub)
{
    uint32_t via = delivery->message->via;
    if (!(via & (NATS_VIA_DESCRIBED | NATS_VIA_PLACED)))
        return give(delivery, sub);
    return !(via & NATS_VIA_PLACED) && deliver_undescribed(delivery, sub);
}

static bool deliver_traced(struct delivery *delivery, struct nats_sub *sub);

static inline bool deliver_to(struct delivery *delivery, struct nats_sub *sub)
{
    if (delivery->message->trace)
        return deliver_traced(delivery, sub);
    if (!sub->conn)
        return nats_bus_receive(delivery->home, sub, delivery->message);
    if (!sub->conn->move)
        return deliver_here(delivery, sub);
    enum nats_move_fate fate =
        nats_move_route(delivery->home, sub, delivery->message, delivery->is_last);
    return fate == NATS_MOVE_DELIVER ? deliver_here(delivery, sub) : fate == NATS_MOVE_PARKED;
}

/* Whoever keeps the message does not keep its trace. Of a connection that changes cores the
 * stand-in has no principal, and its own subscriptions are there as well. */
static bool deliver_traced(struct delivery *delivery, struct nats_sub *sub)
{
    struct nats_message *message = delivery->message;
    struct nats_trace *trace = message->trace;
    if (!sub->conn)
        return nats_bus_receive(delivery->home, sub, message);
    bool is_stand_in = !sub->conn->principal;
    const char *reason = is_stand_in ? NULL : obstacle(delivery, sub);
    bool is_taken = !reason && !is_stand_in;
    if (!nats_trace_is_only(trace)) {
        message->trace = NULL;
        is_taken = deliver_to(delivery, sub);
        message->trace = trace;
    }
    if (is_taken || reason)
        nats_trace_deliver(trace, message, sub, reason);
    return is_taken;
}

static void count_out(struct nats_core *home, const struct nats_message *message, size_t count)
{
    metric_add(&home->counters.out_messages, count);
    metric_add(&home->counters.out_bytes, count * message->payload.size);
}

size_t nats_deliver_plain(struct nats_core *home, struct nats_message *message,
                          const struct interest_match *match)
{
    struct delivery delivery = {.home = home, .message = message};
    size_t count = 0;
    for (uint32_t i = 0; i < match->plain_count; i++)
        count += deliver_to(&delivery, CONTAINER_OF(match->plain[i], struct nats_sub, interest));
    count_out(home, message, count);
    return count;
}

static bool deliver_to_some(struct delivery *delivery, const struct interest_group *group,
                            uint32_t index)
{
    for (uint32_t i = 0; i < group->member_count; i++) {
        struct interest_sub *member = group->members[(index + i) % group->member_count];
        if (!deliver_to(delivery, CONTAINER_OF(member, struct nats_sub, interest)))
            continue;
        count_out(delivery->home, delivery->message, 1);
        return true;
    }
    return false;
}

bool nats_deliver_group(struct nats_core *home, struct nats_message *message,
                        const struct interest_group *group, uint32_t index)
{
    struct delivery delivery = {.home = home, .message = message};
    return deliver_to_some(&delivery, group, index);
}

bool nats_deliver_group_last(struct nats_core *home, struct nats_message *message,
                             const struct interest_group *group)
{
    struct delivery delivery = {.home = home, .message = message, .is_last = true};
    return deliver_to_some(&delivery, group, 0);
}

bool nats_deliver_one(struct nats_core *home, struct nats_message *message, struct nats_sub *sub)
{
    struct delivery delivery = {.home = home, .message = message};
    return deliver_to(&delivery, sub);
}

void nats_deliver_deinit(struct nats_core *home)
{
    buf_unref(home->fill);
    free(home->head);
    home->fill = NULL;
    home->head = NULL;
}
