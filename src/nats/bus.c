// Lets internal services subscribe and publish like client connections.
// SPDX-License-Identifier: Apache-2.0
#include "nats/bus.h"
#include "nats/leaf/leaf.h"

#include <stdlib.h>

#include "lib/base/subject.h"
#include "nats/client/client.h"
#include "nats/client/creator.h"
#include "nats/delivery/account_interest.h"
#include "nats/delivery/account_state.h"
#include "nats/delivery/answers.h"
#include "nats/delivery/authorizer.h"
#include "nats/delivery/direct_writer.h"
#include "nats/delivery/leaves.h"
#include "nats/delivery/move.h"
#include "nats/delivery/permit.h"
#include "nats/delivery/reply.h"
#include "nats/delivery/share.h"
#include "nats/delivery/streams.h"
#include "nats/delivery/view.h"
#include "nats/nats.h"

static struct nats_bus *bus_of(struct bus *bus)
{
    return CONTAINER_OF(bus, struct nats_bus, bus);
}

static struct interest *interest_of(const struct nats_bus *bus, uint32_t account,
                                    struct slice subject)
{
    const struct nats_account_state *acc = nats_account_state_get(bus->home, account);
    return acc ? nats_view_interest(acc, subject) : NULL;
}

static struct bus *of_core_lazily(struct bus *any, unsigned core)
{
    struct nats_bus *bus = bus_of(any)->home->nats->cores[core].bus;
    bus->is_used = true;
    return &bus->bus;
}

static struct bus *of_core(struct bus *any, unsigned core)
{
    struct bus *bus = of_core_lazily(any, core);
    (void)nats_announce_is_complete(
        bus_of(bus)->home); /* asks the other cores for their interest */
    return bus;
}

static void claim(struct bus *on, const struct bus_claim *claimed)
{
    struct nats_streams *streams = bus_of(on)->home->streams;
    if (streams)
        nats_streams_claim(streams, claimed);
}

static void set_claims_missing(struct bus *on, bool are_missing)
{
    struct nats_streams *streams = bus_of(on)->home->streams;
    if (streams)
        nats_streams_set_claims_missing(streams, are_missing);
}

static enum err subscribe(struct bus *to, struct slice filter, struct bus_service *service)
{
    struct nats_bus *bus = bus_of(to);
    struct nats_account_state *acc = nats_account_state_open(bus->home, service->account);
    struct nats_sub *sub = acc ? malloc(nats_conn_sub_size(filter.size)) : NULL;
    if (!sub)
        return ERR_NO_MEMORY;
    *sub = (struct nats_sub){.service = service};
    memcpy(sub->text, filter.data, filter.size);
    interest_set(&sub->interest, slice_make(sub->text, filter.size), 0);
    sub->interest.is_private = service->is_on_every_core;
    enum err err = interest_add_always(nats_view_interest(acc, filter), &sub->interest);
    if (err) {
        free(sub);
        return err;
    }
    service->sub = sub;
    list_push_back(&bus->services, &service->node);
    if (service->is_stream && !service->is_on_every_core)
        atomic_fetch_add(&bus->home->nats->front_stream_count, 1);
    nats_announce_service(bus->home, sub, 1);
    if (service->is_on_every_core)
        nats_bus_interest_changed(bus->home, service->account, filter);
    return ERR_OK;
}

static void unsubscribe(struct bus *from, struct bus_service *service)
{
    struct nats_bus *bus = bus_of(from);
    struct nats_sub *sub = service->sub;
    if (!sub)
        return;
    interest_remove(interest_of(bus, service->account, interest_subject(&sub->interest)),
                    &sub->interest);
    if (service->is_stream && !service->is_on_every_core)
        atomic_fetch_sub(&bus->home->nats->front_stream_count, 1);
    nats_announce_service(bus->home, sub, -1);
    if (service->is_on_every_core)
        nats_bus_interest_changed(bus->home, service->account, interest_subject(&sub->interest));
    list_remove(&service->node);
    service->sub = NULL;
    free(sub);
}

static bool publish(struct bus *on, const struct bus_outbound_message *outbound)
{
    struct nats_bus *bus = bus_of(on);
    core_task_post_end(bus->home->core, &bus->flush_task, 1);
    return nats_reply_publish(bus->sender, outbound);
}

static void flush(struct bus *on)
{
    struct nats_reply_sender *sender = bus_of(on)->sender;
    if (on->peers) /* a message to another core must not overtake a new subscription */
        nats_announce_flush(sender->home);
    nats_reply_end(sender);
    sender->buf = NULL;
    sender->used = 0;
}

static void flush_run(struct core *core, struct core_task *task)
{
    flush(&CONTAINER_OF(task, struct nats_bus, flush_task)->bus);
}

static void sender_hold(struct bus_sender *sender, enum bus_hold hold)
{
    ((struct nats_conn *)sender)->holds[hold]++;
}

static void sender_release(struct bus_sender *sender, enum bus_hold hold)
{
    struct nats_conn *conn = (struct nats_conn *)sender;
    CHECK(conn->holds[hold] > 0);
    conn->holds[hold]--;
    if (!conn->conn) {
        nats_conn_unref(conn);
        return;
    }
    nats_fence_released(conn);
    if (!nats_conn_is_held(conn))
        nats_move_try(conn);
}

static bool writer_find(struct bus *on, uint32_t account, struct slice to,
                        struct bus_direct_writer *out)
{
    return account == 0 && nats_direct_writer_find(bus_of(on)->home, to, out);
}

static bool writer_open(struct bus *on, struct bus_direct_writer *writer, size_t size)
{
    return nats_direct_writer_open(bus_of(on)->home, writer, size);
}

static void writer_close(struct bus *on, struct bus_direct_writer *writer)
{
    nats_direct_writer_close(bus_of(on)->home, writer);
}

static bool may_publish(struct bus *on, struct slice account, struct slice run_as,
                        struct slice subject)
{
    return nats_authorizer_may_publish_as(bus_of(on)->home, account, run_as, subject);
}

static bool answers_alone(struct bus *on, uint32_t account, struct slice subject)
{
    return nats_answers_are_exclusive(bus_of(on)->home, account, subject);
}

static bool may_adopt(struct bus *on, struct slice account, struct slice run_as, struct slice topic)
{
    return nats_creator_may_adopt(bus_of(on)->home, account, run_as, topic);
}

static int64_t authorized_until(struct bus *on, struct slice account, struct slice run_as)
{
    return nats_creator_authorized_until(bus_of(on)->home, account, run_as);
}

static uint32_t exporter_of(struct bus *on, uint32_t account, const struct bus_import *import)
{
    return nats_account_interest_exporter(bus_of(on)->home, account, import);
}

static bool has_interest(struct bus *on, uint32_t account, struct slice subject)
{
    struct nats_core *home = bus_of(on)->home;
    return nats_account_interest_exists(
        home, account, home->nats->gateways ? nats_leaves_unrouted(subject) : subject);
}

static bool has_local(struct interest_sub *const *subs, uint32_t count,
                      const struct nats_account_reach *reach)
{
    for (uint32_t i = 0; i < count; i++)
        if (subs[i] && (reach->is_named || slice_equal(interest_subject(subs[i]), reach->subject)))
            return true;
    return false;
}

static bool has_remote(uint32_t place, struct slice queue, const struct nats_account_reach *reach)
{
    return reach->is_named ||
           interest_remote_get(reach->interest, place, reach->subject, queue) > 0;
}

static bool has_member(const struct interest_group *group, const struct nats_account_reach *reach)
{
    for (uint32_t i = 0; i < group->remote_count; i++)
        if (has_remote(group->remotes[i].core, group->name, reach))
            return true;
    return has_local(group->members, group->member_count, reach);
}

static bool has_literal(const void *arg, const struct nats_account_reach *reach)
{
    const struct slice *queue = arg;
    const struct interest_match *match;
    if (interest_match(reach->interest, reach->subject, &match) != ERR_OK)
        /* Matching failed, so assume interest: a false negative would never be corrected. */
        return interest_wants(reach->interest, reach->subject);
    if (queue->size == 0) {
        for (uint32_t i = 0; i < match->core_count; i++)
            if (has_remote(match->cores[i], SLICE_NULL, reach))
                return true;
        return has_local(match->plain, match->plain_count, reach);
    }
    for (uint32_t i = 0; i < match->group_count; i++) {
        const struct interest_group *group = &match->groups[i];
        if (slice_equal(nats_leaves_group_name(nats_share_group_name(group->name)), *queue) &&
            has_member(group, reach))
            return true;
    }
    return false;
}

static bool has_literal_interest(struct bus *on, uint32_t account, struct slice subject,
                                 struct slice queue)
{
    return nats_account_interest_any(bus_of(on)->home, account, subject, has_literal, &queue);
}

static bool permit_request(struct bus *on, struct bus_permit *permit,
                           const struct bus_permit_request *request)
{
    return nats_permit_request(bus_of(on)->home, permit, request);
}

static void permit_cancel(struct bus *on, struct bus_permit *permit)
{
    nats_permit_cancel(bus_of(on)->home, permit);
}

static void watch(struct bus *on, struct bus_watch *take)
{
    take->entry = (struct subject_set_entry){.scope = take->account, .subject = take->subject};
    take->is_watching = true;
    subject_set_add(&bus_of(on)->watches, &take->entry);
}

static void unwatch(struct bus *on, struct bus_watch *watch)
{
    if (watch->is_watching)
        subject_set_remove(&bus_of(on)->watches, &watch->entry);
    watch->is_watching = false;
}

static bool account_next(struct bus *on, size_t *position, struct bus_account *out)
{
    const struct nats_config *config = bus_of(on)->home->config;
    const struct nats_account *account = map_next(&config->accounts, position);
    if (!account)
        return false;
    *out = account->jetstream;
    out->number = account->shared->number;
    out->name = account->name;
    for (const struct nats_import_route *at = account->import_routes; at; at = at->next)
        out->imports_api |=
            at->is_service && subject_matches(SLICE_LITERAL("$JS.API.INFO"), at->from_filter);
    out->imports_api &= !slice_equal(account->name, config->system_account);
    return true;
}

static void list_unlinked(struct bus *on, void (*fn)(void *arg, struct slice account), void *arg)
{
    nats_leaf_list_unlinked(bus_of(on)->home->nats, fn, arg);
}

static const struct bus_ops ops = {
    .of_core = of_core,
    .of_core_lazily = of_core_lazily,
    .claim = claim,
    .set_claims_missing = set_claims_missing,
    .subscribe = subscribe,
    .unsubscribe = unsubscribe,
    .publish = publish,
    .flush = flush,
    .sender_hold = sender_hold,
    .sender_release = sender_release,
    .writer_find = writer_find,
    .writer_open = writer_open,
    .writer_close = writer_close,
    .may_publish = may_publish,
    .answers_alone = answers_alone,
    .may_adopt = may_adopt,
    .authorized_until = authorized_until,
    .exporter_of = exporter_of,
    .has_interest = has_interest,
    .has_literal_interest = has_literal_interest,
    .permit_request = permit_request,
    .permit_cancel = permit_cancel,
    .watch = watch,
    .unwatch = unwatch,
    .account_next = account_next,
    .list_unlinked = list_unlinked,
};

void nats_bus_announce(void *arg, struct slice subject, struct slice queue, uint32_t count)
{
    const struct nats_account_state *acc = arg;
    nats_bus_interest_changed(acc->home, acc->account, subject);
    if (acc->home->nats->core_count > 1)
        nats_announce_interest(arg, subject, queue, count);
}

enum err nats_bus_open(struct nats *nats)
{
    for (unsigned i = 0; i < nats->core_count; i++) {
        struct nats_core *home = &nats->cores[i];
        struct nats_bus *bus = calloc(1, sizeof(*bus));
        struct nats_reply_sender *sender = calloc(1, sizeof(*sender));
        if (!bus || !sender) {
            free(bus);
            free(sender);
            return ERR_NO_MEMORY;
        }
        sender->home = home;
        *bus =
            (struct nats_bus){.bus.ops = &ops, .home = home, .is_used = i == 0, .sender = sender};
        list_init(&bus->services);
        core_task_init(&bus->flush_task, flush_run);
        subject_set_init(&bus->watches);
        map_init(&bus->permits, 0); /* the keys are random */
        home->bus = bus;
    }
    return ERR_OK;
}

void nats_bus_close(struct nats *nats)
{
    for (unsigned i = 0; i < nats->core_count && nats->cores[i].bus; i++) {
        struct nats_bus *bus = nats->cores[i].bus;
        list_for_each_safe (node, following, &bus->services)
            unsubscribe(&bus->bus, LIST_ENTRY(node, struct bus_service, node));
        core_task_cancel(&bus->flush_task);
        map_deinit(&bus->permits);
        buf_unref(bus->sender->buf);
        free(bus->sender);
        free(bus);
        nats->cores[i].bus = NULL;
    }
}
