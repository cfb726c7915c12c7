// Lets internal services subscribe and publish like client connections.
// SPDX-License-Identifier: Apache-2.0
#include "nats/exchange.h"

#include <stdlib.h>

#include "base/subject.h"
#include "nats/answer.h"
#include "nats/crossing.h"
#include "nats/guard.h"
#include "nats/lane.h"
#include "nats/maker.h"
#include "nats/reach.h"
#include "nats/space.h"
#include "nats/trace.h"
#include "nats/view.h"
#include "wire/nats_headers.h"

static struct nats_exchange *exchange_of(struct exchange *exchange)
{
    return CONTAINER_OF(exchange, struct nats_exchange, exchange);
}

static struct interest *interest_of(const struct nats_exchange *exchange, uint32_t account,
                                    struct slice subject)
{
    const struct nats_space *space = nats_space_get(exchange->home, account);
    return space ? nats_view_interest(space, subject) : NULL;
}

static enum err subscribe(struct exchange *to, struct slice filter,
                          struct exchange_service *service)
{
    struct nats_exchange *exchange = exchange_of(to);
    struct nats_space *space = nats_space_open(exchange->home, service->account);
    struct nats_sub *sub = space ? malloc(nats_conn_sub_size(filter.size)) : NULL;
    if (!sub)
        return ERR_NO_MEMORY;
    *sub = (struct nats_sub){.service = service};
    memcpy(sub->text, filter.data, filter.size);
    interest_set(&sub->interest, slice_make(sub->text, filter.size), 0);
    enum err err = interest_add(nats_view_interest(space, filter), &sub->interest);
    if (err) {
        free(sub);
        return err;
    }
    service->sub = sub;
    list_push_back(&exchange->services, &service->node);
    return ERR_OK;
}

static void unsubscribe(struct exchange *from, struct exchange_service *service)
{
    struct nats_exchange *exchange = exchange_of(from);
    struct nats_sub *sub = service->sub;
    if (!sub)
        return;
    interest_remove(interest_of(exchange, service->account, interest_subject(&sub->interest)),
                    &sub->interest);
    list_remove(&service->node);
    service->sub = NULL;
    free(sub);
}

static bool publish(struct exchange *on, const struct exchange_letter *letter)
{
    struct nats_exchange *exchange = exchange_of(on);
    return nats_answer_letter(exchange->letters, letter);
}

static void flush(struct exchange *on)
{
    struct nats_answers *letters = exchange_of(on)->letters;
    nats_answer_end(letters);
    letters->buf = NULL;
    letters->used = 0;
}

static bool lane_find(struct exchange *on, uint32_t account, struct slice to,
                      struct exchange_lane *out)
{
    return account == 0 && nats_lane_find(exchange_of(on)->home, to, out);
}

static bool lane_open(struct exchange *on, struct exchange_lane *lane, size_t size)
{
    return nats_lane_open(exchange_of(on)->home, lane, size);
}

static void lane_close(struct exchange *on, struct exchange_lane *lane)
{
    nats_lane_close(exchange_of(on)->home, lane);
}

static bool admits(struct exchange *on, struct slice account, struct slice mandate,
                   struct slice subject)
{
    return nats_guard_admits(exchange_of(on)->home, account, mandate, subject);
}

static bool may_adopt(struct exchange *on, struct slice account, struct slice mandate,
                      struct slice topic)
{
    return nats_maker_may_adopt(exchange_of(on)->home, account, mandate, topic);
}

static int64_t counts_until(struct exchange *on, struct slice account, struct slice mandate)
{
    return nats_maker_counts_until(exchange_of(on)->home, account, mandate);
}

static bool wants(struct exchange *on, uint32_t account, struct slice subject)
{
    return nats_reach_wants(exchange_of(on)->home, account, subject);
}

static bool has_literal(const void *arg, struct interest *interest, struct slice subject)
{
    const struct nats_core *home = arg;
    const struct interest_match *match;
    if (interest_match(interest, subject, &match) != ERR_OK)
        return false;
    for (uint32_t i = 0; i < match->plain_count; i++)
        if (match->plain[i] && slice_equal(interest_subject(match->plain[i]), subject))
            return true;
    for (uint32_t core = 1; core < home->nats->core_count; core++)
        if (interest_remote_get(interest, core, subject, SLICE_NULL) > 0)
            return true;
    return false;
}

static bool wants_it_alone(struct exchange *on, uint32_t account, struct slice subject)
{
    struct nats_core *home = exchange_of(on)->home;
    return nats_reach_any(home, account, subject, has_literal, home);
}

static bool has_member(const void *arg, struct interest *interest, struct slice subject)
{
    const struct slice *queue = arg;
    const struct interest_match *match;
    if (interest_match(interest, subject, &match) != ERR_OK)
        return interest_wants(interest, subject); /* a false negative would never be corrected */
    if (queue->size == 0)
        return match->plain_count > 0 || match->core_count > 0;
    for (uint32_t i = 0; i < match->group_count; i++)
        if (slice_equal(match->groups[i].name, *queue))
            return true;
    return false;
}

static bool wants_as(struct exchange *on, uint32_t account, struct slice subject,
                     struct slice queue)
{
    return nats_reach_any(exchange_of(on)->home, account, subject, has_member, &queue);
}

static void watch(struct exchange *on, struct exchange_watch *take)
{
    list_push_back(&exchange_of(on)->watches, &take->node);
}

static void unwatch(struct exchange *on, struct exchange_watch *watch)
{
    list_remove(&watch->node);
}

static bool account_next(struct exchange *on, size_t *position, struct exchange_account *out)
{
    const struct nats_config *config = exchange_of(on)->home->config;
    const struct nats_account *account = map_next(&config->accounts, position);
    if (!account)
        return false;
    *out = account->jetstream;
    out->number = account->tenant->number;
    out->name = account->name;
    return true;
}

static const struct exchange_ops ops = {
    .subscribe = subscribe,
    .unsubscribe = unsubscribe,
    .publish = publish,
    .flush = flush,
    .lane_find = lane_find,
    .lane_open = lane_open,
    .lane_close = lane_close,
    .admits = admits,
    .may_adopt = may_adopt,
    .counts_until = counts_until,
    .wants = wants,
    .wants_it_alone = wants_it_alone,
    .wants_as = wants_as,
    .watch = watch,
    .unwatch = unwatch,
    .account_next = account_next,
};

void nats_exchange_notice(struct nats_core *home, uint32_t account, struct slice filter)
{
    list_for_each_safe (node, following, &home->nats->exchange->watches) {
        struct exchange_watch *watch = LIST_ENTRY(node, struct exchange_watch, node);
        if (nats_reach_concerns(home, watch, account, filter))
            watch->changed(watch);
    }
}

void nats_exchange_accounts(struct nats_core *home)
{
    struct exchange *exchange = &home->nats->exchange->exchange;
    if (exchange->accounts_changed)
        exchange->accounts_changed(exchange->arg);
    list_for_each_safe (node, following, &home->nats->exchange->watches) {
        struct exchange_watch *watch = LIST_ENTRY(node, struct exchange_watch, node);
        if (watch->account != 0) /* its exports and imports may have changed */
            watch->changed(watch);
    }
}

static void announce(void *arg, struct slice subject, struct slice queue, uint32_t count)
{
    const struct nats_space *space = arg;
    nats_exchange_notice(space->home, space->account, subject);
    if (space->home->nats->core_count > 1)
        nats_announce_interest(arg, subject, queue, count);
}

nats_exchange_announce_fn nats_exchange_announcer(const struct nats *nats, const struct core *core)
{
    if (core_id(core) == 0)
        return announce;
    return nats->core_count > 1 ? nats_announce_interest : NULL;
}

/* Services that store messages report the outcome themselves. Of the other services, the trace
 * shows only the JetStream API, which nats-server imports from the system account. */
static bool receive_traced(struct exchange_service *service, struct nats_trace *trace,
                           struct exchange_message *message)
{
    if (!service->tells) {
        nats_trace_api(trace, message->subject);
        return nats_trace_is_only(trace) || service->receive(service, message);
    }
    message->trace = nats_trace_service(trace);
    if (!message->trace && nats_trace_is_only(trace))
        return true; /* out of memory */
    bool is_taken = service->receive(service, message);
    nats_trace_untold(message->trace);
    return is_taken;
}

bool nats_exchange_receive(const struct nats_sub *sub, struct nats_message *message)
{
    struct exchange_message received = {
        .account = message->account,
        .subject = message->subject,
        .reply = message->reply,
        .header_size = message->header_size,
        .payload = message->payload,
        .is_forwarded = message->is_forwarded,
    };
    if (message->to.data && message->to.data[0] == '$' && !sub->service->tells)
        return false; /* a consumer's delivery is never a request, whatever its subject */
    if (message->source)
        return false; /* a record read from the log, which services already have */
    struct slice headers = slice_make(buf_range_slice(message->payload).data, message->header_size);
    if (message->names_client)
        (void)wire_nats_headers_find(headers, "Nats-Request-Info", &received.client);
    if (message->mandate_size > 0)
        received.mandate =
            slice_make(headers.data + message->payload.size + 2, message->mandate_size);
    bool is_taken = message->trace ? receive_traced(sub->service, message->trace, &received)
                                   : sub->service->receive(sub->service, &received);
    if (received.is_full) {
        message->met_full = true;
        if (message->publisher)
            nats_stall_begin(message->publisher, NULL);
    }
    return is_taken;
}

bool nats_exchange_take(struct exchange_service *service, struct nats_conn *conn,
                        const struct wire_nats_request *request, struct buf_range payload)
{
    struct exchange_message received; /* setting every field is faster than zeroing first */
    received.account = conn->account;
    received.subject = request->subject;
    received.reply = request->reply;
    received.header_size = request->header_size;
    received.client = SLICE_NULL;
    received.mandate = SLICE_NULL;
    received.payload = payload;
    received.is_forwarded = false;
    received.is_full = false;
    received.trace = NULL;
    bool is_taken = service->receive(service, &received);
    if (received.is_full)
        nats_stall_begin(conn, NULL);
    metric_add(&conn->home->counters.out_messages, is_taken);
    metric_add(&conn->home->counters.out_bytes, is_taken ? payload.size : 0);
    return is_taken;
}

enum err nats_exchange_open(struct nats *nats)
{
    struct nats_exchange *exchange = calloc(1, sizeof(*exchange));
    struct nats_answers *letters = calloc(1, sizeof(*letters));
    if (!exchange || !letters) {
        free(exchange);
        free(letters);
        return ERR_NO_MEMORY;
    }
    letters->home = &nats->cores[0];
    *exchange =
        (struct nats_exchange){.exchange.ops = &ops, .home = &nats->cores[0], .letters = letters};
    list_init(&exchange->services);
    list_init(&exchange->watches);
    nats->exchange = exchange;
    return ERR_OK;
}

void nats_exchange_close(struct nats *nats)
{
    struct nats_exchange *exchange = nats->exchange;
    if (!exchange)
        return;
    list_for_each_safe (node, following, &exchange->services)
        unsubscribe(&exchange->exchange, LIST_ENTRY(node, struct exchange_service, node));
    buf_unref(exchange->letters->buf);
    free(exchange->letters);
    free(exchange);
}
