// Carries the requests for permits (lib/bus/permit.h) to the subscribers, and the grants back.
// SPDX-License-Identifier: Apache-2.0
//
// The consumer's core follows the imports, and asks the other cores and the peers. At a peer, the
// core of the route asks the other cores of its node. A gateway, a nats-server and an earlier
// version cannot be asked, so the consumer's core grants the permit if they would get the message.
//
// Both kinds of frames are addressed, and name the consumer's core and the id of the request in the
// fields core and ticket. A request also has the subjects, the asker and the origin of the
// delivery. Its envelope is the queue group, and its payload is the filter, if any.
#include "nats/delivery/permit.h"

#include <stdlib.h>

#include "nats/delivery/account_interest.h"
#include "nats/delivery/account_state.h"
#include "nats/delivery/bus.h"
#include "nats/delivery/peers.h"
#include "nats/delivery/share.h"
#include "nats/delivery/view.h"

/* A request in one account. */
struct query {
    struct nats_core *home;
    struct nats_message message; /* without a payload; peer is the consumer's node, or 0 */
    struct slice queue;
    struct slice filter; /* that a subscription must have; empty: any */
    uint64_t core;       /* of the consumer */
    uint64_t id;
};

/* A request or a grant on its way to another core of this node. */
struct passage {
    struct core_message message;
    struct query query;
    uint8_t text[];
};

/* --- grants ----------------------------------------------------------------------------------- */

static void complete(struct nats_core *home, uint64_t id)
{
    struct bus_permit *permit = map_get_u64(&home->bus->permits, id);
    if (!permit)
        return;
    nats_permit_cancel(home, permit);
    permit->granted(permit);
}

static void grant_arrives(struct core *core, struct core_message *message)
{
    struct passage *passage = CONTAINER_OF(message, struct passage, message);
    complete(nats_state_of(core), passage->query.id);
    free(passage);
}

void nats_permit_grant(struct nats_core *home, uint64_t core, uint64_t id)
{
    if (core == core_id(home->core)) {
        complete(home, id);
        return;
    }
    struct passage *passage = core < home->nats->core_count ? malloc(sizeof(*passage)) : NULL;
    if (!passage)
        return;
    passage->message.run = grant_arrives;
    passage->query.id = id;
    core_send(home->core, (unsigned)core, &passage->message);
}

static void grant(const struct query *query)
{
    struct nats_core *home = query->home;
    if (query->message.peer == 0) {
        nats_permit_grant(home, query->core, query->id);
        return;
    }
    const struct bus_addressed addressed = {.endpoint = SLICE_LITERAL(NATS_PERMIT_GRANT),
                                            .message.subject = SLICE_LITERAL(NATS_PERMIT_GRANT)};
    struct wire_nats_route_frame frame = nats_peers_frame_of(home, &addressed);
    struct nats_link *link = home->peers->places[query->message.peer];
    frame.extension.core = query->core;
    frame.extension.ticket = query->id;
    if (link && link->grants_permits)
        (void)nats_peers_send_frame(home, link, &frame, NULL);
}

/* --- the subscribers of this core ------------------------------------------------------------- */

static bool is_wanted(const struct query *query, const struct interest_group *group)
{
    return slice_equal(nats_leaves_group_name(nats_share_group_name(group->name)), query->queue);
}

static bool has_permitted(const struct query *query, struct interest_sub *const *subs,
                          uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        if (!subs[i] ||
            (query->filter.size > 0 && !slice_equal(interest_subject(subs[i]), query->filter)))
            continue;
        const struct nats_sub *sub = CONTAINER_OF(subs[i], struct nats_sub, interest);
        if (sub->conn ? nats_deliver_is_allowed(sub, &query->message)
                      : nats_bus_may_receive(query->home, sub, &query->message))
            return true;
    }
    return false;
}

static bool is_permitted_here(const struct query *query, const struct interest_match *match)
{
    if (query->queue.size == 0)
        return has_permitted(query, match->plain, match->plain_count);
    for (uint32_t i = 0; i < match->group_count; i++) {
        const struct interest_group *group = &match->groups[i];
        if (is_wanted(query, group) && has_permitted(query, group->members, group->member_count))
            return true;
    }
    return false;
}

/* Returns NULL if the account is unknown or memory is short. */
static const struct interest_match *match_of(const struct query *query)
{
    const struct nats_account_state *acc =
        nats_account_state_get(query->home, query->message.account);
    const struct interest_match *match;
    struct slice to = query->message.to;
    return acc && interest_match(nats_view_interest(acc, to), to, &match) == ERR_OK ? match : NULL;
}

/* --- other places ----------------------------------------------------------------------------- */

static void request_arrives(struct core *core, struct core_message *message)
{
    struct passage *passage = CONTAINER_OF(message, struct passage, message);
    passage->query.home = nats_state_of(core);
    const struct interest_match *match = match_of(&passage->query);
    if (match && is_permitted_here(&passage->query, match))
        grant(&passage->query);
    free(passage);
}

static void ask_core(const struct query *query, uint32_t core)
{
    const struct nats_message *message = &query->message;
    struct passage *passage = malloc(sizeof(*passage) + message->to.size + message->subject.size +
                                     message->reply.size + query->queue.size + query->filter.size);
    if (!passage)
        return;
    struct query *copy = &passage->query;
    struct slice *parts[] = {&copy->message.to, &copy->message.subject, &copy->message.reply,
                             &copy->queue, &copy->filter};
    uint8_t *at = passage->text;
    *copy = *query;
    copy->message.via |= NATS_VIA_PARCEL;
    for (size_t i = 0; i < COUNT_OF(parts); i++) {
        struct slice part = *parts[i];
        parts[i]->data = at;
        at = slice_put(at, part);
    }
    passage->message.run = request_arrives;
    core_send(query->home->core, core, &passage->message);
}

static void ask_peer(const struct query *query, struct nats_link *link)
{
    const struct nats_message *message = &query->message;
    const struct bus_addressed addressed = {.endpoint = SLICE_LITERAL(NATS_PERMIT_REQUEST),
                                            .envelope = query->queue,
                                            .message = {.account = message->account,
                                                        .subject = message->to,
                                                        .reply = message->reply,
                                                        .asker = message->asker}};
    struct wire_nats_route_frame frame = nats_peers_frame_of(query->home, &addressed);
    frame.payload = query->filter;
    frame.extension.shown = message->subject;
    frame.extension.core = query->core;
    frame.extension.ticket = query->id;
    nats_peers_set_origin(query->home, link, message, &frame.extension);
    if (frame.account.data)
        (void)nats_peers_send_frame(query->home, link, &frame, NULL);
}

/* Returns true if the place would get the message, but cannot be asked. */
static bool ask_place(const struct query *query, uint32_t place)
{
    struct nats_core *home = query->home;
    if (place < home->nats->core_count) {
        ask_core(query, place);
        return false;
    }
    if (query->message.peer != 0 ||
        !nats_peers_admits(home, place, &query->message,
                           query->queue.size > 0 ? query->queue : SLICE_NULL))
        return false;
    struct nats_link *link = home->peers->places[place];
    if (link->grants_permits)
        ask_peer(query, link);
    return !link->grants_permits;
}

/* Returns true if this core grants the permit. Otherwise the other places have been asked. */
static bool ask(const struct query *query)
{
    const struct interest_match *match = match_of(query);
    if (!match)
        return false;
    bool is_granted = is_permitted_here(query, match);
    for (uint32_t i = 0; query->queue.size == 0 && !is_granted && i < match->core_count; i++)
        is_granted = ask_place(query, match->cores[i]);
    for (uint32_t i = 0; i < match->group_count; i++) {
        const struct interest_group *group = &match->groups[i];
        for (uint32_t j = 0; !is_granted && j < group->remote_count && is_wanted(query, group); j++)
            is_granted = ask_place(query, group->remotes[j].core);
    }
    return is_granted;
}

static bool ask_account(const void *arg, const struct nats_account_reach *reach)
{
    struct query query = *(const struct query *)arg;
    if (!slice_equal(reach->subject, query.message.to) || reach->account != query.message.account)
        query.message.asker = 0; /* as in the copy that account_import.c makes */
    query.message.account = reach->account;
    query.message.to = reach->subject;
    query.filter = reach->is_named ? SLICE_NULL : reach->subject;
    return ask(&query);
}

bool nats_permit_request(struct nats_core *home, struct bus_permit *permit,
                         const struct bus_permit_request *request)
{
    const struct bus_outbound_message *outbound = request->message;
    const struct query query = {.home = home,
                                .message = {.account = outbound->account,
                                            .to = outbound->to,
                                            .subject = outbound->subject,
                                            .reply = outbound->reply,
                                            .asker = outbound->reader,
                                            .origin = outbound->origin},
                                .queue = request->queue,
                                .core = core_id(home->core),
                                /* A late grant for an earlier process must match nothing. */
                                .id = permit->id != 0 ? permit->id : core_random(home->core) | 1};
    if (nats_account_interest_any(home, outbound->account, outbound->to, ask_account, &query)) {
        nats_permit_cancel(home, permit);
        return true;
    }
    if (permit->id == 0 && map_put_u64(&home->bus->permits, query.id, permit, NULL))
        permit->id = query.id;
    return false;
}

void nats_permit_cancel(struct nats_core *home, struct bus_permit *permit)
{
    if (permit->id != 0)
        (void)map_remove_u64(&home->bus->permits, permit->id);
    permit->id = 0;
}

void nats_permit_answer(struct nats_core *home, const struct nats_message *message,
                        const struct wire_nats_route_frame *frame)
{
    const struct query query = {.home = home,
                                .message = {.account = message->account,
                                            .to = message->to,
                                            .subject = message->subject,
                                            .reply = message->reply,
                                            .peer = message->peer,
                                            .asker = message->asker,
                                            .origin = message->origin},
                                .queue = frame->extension.envelope,
                                .filter = frame->payload,
                                .core = frame->extension.core,
                                .id = frame->extension.ticket};
    if (ask(&query))
        grant(&query);
}
