// Chooses among the members of a queue group on this core, on other cores and on other servers.
// SPDX-License-Identifier: Apache-2.0
//
// A candidate is a member on this core, or a place: another core or a peer, with all its members.
// The candidate of the lowest rank gets the message, and equal ranks are drawn by their number of
// members. Without least_loaded all ranks are equal. A place chooses again among its own members,
// and reports each answer to the core that chose it, under a ticket: the hash of the reply subject.
#include "nats/delivery/queue.h"

#include "lib/base/hash.h"
#include "lib/base/shrinkable.h"
#include "lib/base/units.h"
#include "nats/delivery/bus.h"
#include "nats/delivery/leaves.h"
#include "nats/delivery/peers.h"
#include "nats/delivery/queue_load.h"
#include "nats/delivery/queue_sweep.h"
#include "nats/delivery/share.h"
#include "nats/delivery/trace.h"

/* A group with more members on this core is sampled. */
#define MEMBERS_MAX   SHRINKABLE("nats: compared members", 32, 1)
#define BACKLOG_SHIFT 16 /* backlogs are compared in steps of 64 KiB */
#define BACKLOG_MAX   UINT64_C(0xffffff)
#define CONGESTED_MIN 4 /* steps of backlog from which a message is passed on */
#define MIX           UINT64_C(0x9e3779b97f4a7c15)

/* A rank consists of the class, the unanswered requests and the backlog, in this order. */
#define RANK_REQUEST  (BACKLOG_MAX + 1)
#define RANK_PROBE    UINT64_C(0) /* silent, and due for a request */
#define RANK_NORMAL   (UINT64_C(1) << 56)
#define RANK_SILENT   (UINT64_C(2) << 56)
#define RANK_GATEWAY  (UINT64_C(3) << 56) /* plus its round trip */
#define RANK_DOUBTFUL (UINT64_C(4) << 56)
#define RANK_NONE     UINT64_MAX

struct choice {
    struct nats_core *home;
    struct nats_message *message;
    const struct interest_group *group;
    uint64_t usual_ns; /* the longest usual time for an answer among the candidates */
    uint64_t rank;     /* of the best candidate so far */
    uint64_t weight;   /* of all candidates with this rank */
    bool is_local;
    uint32_t index; /* of a member, or a place */
};

static struct nats_sub *member_at(const struct interest_group *group, uint32_t index)
{
    return CONTAINER_OF(group->members[index], struct nats_sub, interest);
}

/* --- loads ------------------------------------------------------------------------------------ */

static uint64_t ticket_of(struct slice reply)
{
    static const uint64_t key[2] = {0, 0}; /* the same on all servers */
    return hash_siphash(key, reply);
}

static uint64_t member_key(const struct nats_sub *sub)
{
    return (uintptr_t)sub + sub->conn->id * MIX;
}

static uint64_t place_key(const struct interest_group *group, uint32_t place)
{
    return group->identity * MIX + place;
}

static uint64_t client_answer(uint64_t ticket, const struct nats_conn *conn)
{
    return ticket + (conn->id + INTEREST_CORES_MAX) * MIX;
}

static uint64_t place_answer(uint64_t ticket, uint32_t place)
{
    return ticket + place * MIX;
}

static void complete(struct nats_core *home, uint64_t ticket, uint64_t answer)
{
    struct nats_load_sender sender =
        nats_queue_load_answer(home->loads, answer, core_now_ns(home->core));
    if (sender.is_set && sender.place < home->nats->core_count)
        nats_queue_report(home, sender.place, core_id(home->core), ticket);
    else if (sender.is_set)
        nats_peers_send_answer(home, sender.place, sender.core, ticket);
}

void nats_queue_report(struct nats_core *home, uint32_t core, uint32_t place, uint64_t ticket)
{
    if (core != core_id(home->core))
        nats_parcel_add_answer(home, core, place, ticket);
    else if (home->loads)
        complete(home, ticket, place_answer(ticket, place));
}

void nats_queue_answer(struct nats_conn *conn, struct slice subject)
{
    uint64_t ticket = ticket_of(subject);
    complete(conn->home, ticket, client_answer(ticket, conn));
}

void nats_queue_observe(struct nats_core *home, const struct nats_message *message)
{
    const struct nats_link *link = home->peers->places[message->peer];
    if (link && !link->reports_answers)
        nats_queue_report(home, core_id(home->core), message->peer,
                          ticket_of(nats_conn_address(message)));
}

static struct nats_load_sender sender_of(const struct nats_core *home, enum nats_queue_scope scope)
{
    if (scope == NATS_QUEUE_CORE)
        return (struct nats_load_sender){.is_set = home->parcel_now != NULL,
                                         .place = (uint16_t)nats_parcel_from(home)};
    const struct wire_nats_route_frame *frame =
        scope == NATS_QUEUE_NODE ? home->peers->frame : NULL;
    if (!frame || frame->op != WIRE_NATS_ROUTE_EXTENDED ||
        !(frame->extension.flags & WIRE_NATS_ROUTE_TRACKED))
        return (struct nats_load_sender){0};
    return (struct nats_load_sender){.is_set = true, .core = (uint16_t)frame->extension.core};
}

static bool is_tracked(const struct choice *choice)
{
    const struct nats_message *message = choice->message;
    return choice->home->loads && message->reply.data &&
           !(message->trace && nats_trace_is_only(message->trace));
}

/* Records the request that the chosen candidate has been given. */
static void track(const struct choice *choice, enum nats_queue_scope scope)
{
    struct nats_core *home = choice->home;
    uint64_t ticket = ticket_of(choice->message->reply);
    struct nats_load_request request = {.sender = sender_of(home, scope),
                                        .is_probe = choice->rank == RANK_PROBE ||
                                                    choice->rank >= RANK_SILENT};
    if (scope == NATS_QUEUE_NODE)
        request.sender.place = choice->message->peer;
    if (choice->is_local) {
        const struct nats_sub *sub = member_at(choice->group, choice->index);
        sub->conn->has_requests = true;
        request.member = member_key(sub);
        request.answer = client_answer(ticket, sub->conn);
    } else {
        request.member = place_key(choice->group, choice->index);
        request.answer = place_answer(ticket, choice->index);
    }
    nats_queue_load_add(home->loads, &request, core_now_ns(home->core));
}

/* --- candidates ------------------------------------------------------------------------------- */

static uint64_t rank_of(const struct choice *choice, uint64_t key, uint32_t members,
                        uint64_t backlog)
{
    const struct nats_load *load = nats_queue_load_find(choice->home->loads, key);
    uint64_t now_ns = core_now_ns(choice->home->core);
    if (!load)
        return RANK_NORMAL + backlog;
    /* The least loaded member of a place has at most the average. */
    uint64_t rank = load->unanswered / members * RANK_REQUEST + backlog;
    if (!nats_queue_load_is_silent(load, choice->usual_ns, now_ns))
        return RANK_NORMAL + rank;
    bool is_due =
        choice->message->reply.data && now_ns - load->sent_ns >= NATS_LOAD_PROBE_MS * NS_PER_MS;
    return is_due ? RANK_PROBE : RANK_SILENT + rank;
}

static void offer(struct choice *choice, uint64_t rank, uint32_t weight, bool is_local,
                  uint32_t index)
{
    if (rank > choice->rank)
        return;
    choice->weight = rank < choice->rank ? weight : choice->weight + weight;
    choice->rank = rank;
    if (choice->weight > weight && core_random(choice->home->core) % choice->weight >= weight)
        return;
    choice->is_local = is_local;
    choice->index = index;
}

static void note_usual(struct choice *choice, uint64_t key)
{
    const struct nats_load *load = nats_queue_load_find(choice->home->loads, key);
    if (load)
        choice->usual_ns = MAX(choice->usual_ns, load->usual_ns);
}

static void offer_members(struct choice *choice)
{
    const struct interest_group *group = choice->group;
    uint32_t count = MIN(group->member_count, (uint32_t)MEMBERS_MAX);
    if (count == 0)
        return;
    uint32_t first = interest_pick_local(group, core_random(choice->home->core));
    if (!choice->home->loads) {
        offer(choice, RANK_NORMAL, group->member_count, true, first);
        return;
    }
    for (uint32_t i = 0; i < count; i++)
        note_usual(choice, member_key(member_at(group, (first + i) % group->member_count)));
    for (uint32_t i = 0; i < count; i++) {
        uint32_t index = (first + i) % group->member_count;
        const struct nats_sub *sub = member_at(group, index);
        size_t size = nats_conn_is_open(sub->conn) ? conn_output_size(sub->conn->conn) : 0;
        uint64_t backlog = MIN(size >> BACKLOG_SHIFT, BACKLOG_MAX);
        offer(choice, rank_of(choice, member_key(sub), 1, backlog), group->member_count / count,
              true, index);
    }
}

static bool is_gateway(const struct nats_core *home, uint32_t place)
{
    const struct nats_link *link = home->peers ? home->peers->places[place] : NULL;
    return link && link->is_gateway;
}

/* Another place's far members may belong to the leaf cluster that sent the message, and would
 * refuse it. It could not then be passed to a gateway, whose plain subscribers already have it. */
static bool doubts_places(const struct choice *choice)
{
    struct nats_core *home = choice->home;
    struct slice name = choice->group->name;
    return choice->message->leaf != 0 && home->nats->gateways && nats_leaves_is_far(name) &&
           home->nats->ops->leaf_has_members(home, choice->message, nats_leaves_group_name(name));
}

static void offer_places(struct choice *choice, bool with_peers)
{
    struct nats_core *home = choice->home;
    const struct interest_group *group = choice->group;
    bool is_doubtful = doubts_places(choice);
    for (uint32_t i = 0; i < group->remote_count; i++) {
        const struct interest_weight *place = &group->remotes[i];
        bool is_peer = place->core >= home->nats->core_count;
        if (is_peer && !(with_peers && nats_peers_admits(home, place->core, choice->message,
                                                         nats_leaves_group_name(group->name))))
            continue;
        uint64_t rank = RANK_NORMAL;
        if (is_peer && is_gateway(home, place->core)) {
            rank = RANK_GATEWAY + atomic_load_explicit(&home->peers->output->rtts_ns[place->core],
                                                       memory_order_relaxed);
        } else if (is_doubtful) {
            rank = RANK_DOUBTFUL;
        } else if (home->loads) {
            bool is_full = is_peer && metric_get(&home->peers->output->full[place->core]);
            rank = rank_of(choice, place_key(group, place->core), place->count,
                           is_full ? BACKLOG_MAX : 0);
        }
        offer(choice, rank, place->count, false, place->core);
    }
}

/* --- sending ---------------------------------------------------------------------------------- */

static bool send_to_place(const struct choice *choice, enum nats_queue_scope scope)
{
    struct nats_core *home = choice->home;
    if (choice->index >= home->nats->core_count)
        nats_peers_add(home->peers, choice->index, nats_leaves_group_name(choice->group->name));
    else if (!nats_parcel_add(home, choice->index, choice->message, choice->group->name))
        return false;
    if (is_tracked(choice) && !is_gateway(home, choice->index))
        track(choice, scope);
    return true;
}

static bool send_to_member(const struct choice *choice, enum nats_queue_scope scope)
{
    const struct interest_group *group = choice->group;
    if (!is_tracked(choice))
        return nats_deliver_group(choice->home, choice->message, group, choice->index);
    struct choice taker = *choice;
    for (uint32_t i = 0; i < group->member_count; i++) {
        taker.index = (choice->index + i) % group->member_count;
        struct interest_group one = {.members = &group->members[taker.index], .member_count = 1};
        if (nats_deliver_group(choice->home, choice->message, &one, 0)) {
            track(&taker, scope);
            return true;
        }
    }
    return false;
}

/* Gives the message to a place other than this core, if one has a rank below the limit. */
static bool pass_on(const struct choice *before, enum nats_queue_scope scope, uint64_t limit)
{
    struct nats_message message = *before->message;
    struct choice choice = *before;
    bool is_hop = scope != NATS_QUEUE_CLUSTER;
    if (is_hop && message.hops++ >= NATS_HOPS_MAX)
        return false;
    choice.message = &message;
    choice.rank = RANK_NONE;
    offer_places(&choice, true);
    if (choice.rank >= limit || !send_to_place(&choice, scope))
        return false;
    if (is_hop && choice.home->peers)
        nats_peers_send(choice.home, &message);
    return true;
}

/* The rules of a link can refuse a message, so chance may never find the link that takes it. After
 * the usual hops, the message visits in turn the other cores that have members of a far group. */
static bool pass_around(const struct choice *choice)
{
    struct nats_core *home = choice->home;
    const struct interest_group *group = choice->group;
    uint32_t core_count = home->nats->core_count, own = core_id(home->core);
    uint32_t step = core_count, count = 0;
    if (!nats_leaves_is_far(group->name) || choice->message->hops < NATS_HOPS_MAX)
        return false;
    for (uint32_t i = 0; i < group->remote_count; i++) {
        if (group->remotes[i].core >= core_count)
            continue;
        step = MIN(step, (group->remotes[i].core + core_count - own) % core_count);
        count++;
    }
    struct nats_message message = *choice->message;
    return message.hops++ < NATS_HOPS_MAX + count &&
           nats_parcel_add(home, (own + step) % core_count, &message, group->name);
}

/* The core that chose this one cannot see that the members here are silent or do not read. */
static bool is_unfit(const struct choice *choice)
{
    return choice->rank >= RANK_SILENT ||
           (choice->message->hops == 0 && (choice->rank & BACKLOG_MAX) >= CONGESTED_MIN);
}

bool nats_queue_send(struct nats_core *home, struct nats_message *message,
                     const struct interest_group *group, enum nats_queue_scope scope)
{
    struct choice choice = {.home = home, .message = message, .group = group, .rank = RANK_NONE};
    if (message->hops == NATS_QUEUE_SWEEP_HOPS)
        return nats_queue_sweep(home, message, group, scope);
    if (home->loads)
        nats_queue_load_expire(home->loads, core_now_ns(home->core));
    for (uint32_t i = 0; home->loads && i < group->remote_count; i++)
        note_usual(&choice, place_key(group, group->remotes[i].core));
    offer_members(&choice);
    if (scope != NATS_QUEUE_CORE)
        offer_places(&choice, scope == NATS_QUEUE_CLUSTER);
    if (choice.rank != RANK_NONE) {
        if (scope != NATS_QUEUE_CLUSTER && is_unfit(&choice) &&
            pass_on(&choice, scope, RANK_SILENT))
            return true;
        if (choice.is_local ? send_to_member(&choice, scope) : send_to_place(&choice, scope))
            return true;
    }
    return pass_on(&choice, scope, RANK_NONE) || pass_around(&choice) ||
           nats_queue_sweep(home, message, group, scope);
}

/* --- the groups of a match -------------------------------------------------------------------- */

static bool has_foreign_member(const struct nats_core *home, const struct interest_group *group)
{
    for (uint32_t i = 0; i < group->remote_count; i++) {
        const struct nats_link *link = home->peers->places[group->remotes[i].core];
        if (link && !link->peer.is_leat && !link->is_gateway)
            return true;
    }
    return false;
}

/* Returns whether a message that was published on this node is for the group. */
static bool is_due(const struct nats_core *home, const struct nats_message *message,
                   const struct interest_match *match, const struct interest_group *group)
{
    if ((message->via & NATS_VIA_LEAF) &&
        (nats_peers_is_own_group(group->name) && !(message->via & NATS_VIA_GATEWAY)
             ? message->via & NATS_VIA_GROUPS_ONLY
             : !nats_leaves_is_named(home, nats_share_group_name(group->name))))
        return false;
    if (!home->peers)
        return true;
    /* Only a client's message is stored, and by another node only if this one does not store it. */
    if (slice_equal_text(nats_leaves_group_name(group->name), NATS_PEERS_BOUND_GROUP))
        return message->publisher && !match->tap && !(message->via & NATS_VIA_BOUND_GROUP);
    /* Streams of two regions can have one subject. Only the nearest stores a message. */
    if (slice_equal_text(nats_leaves_group_name(group->name), BUS_JETSTREAM_GROUP) &&
        (message->source || nats_bus_has_stream(match)))
        return false;
    if (message->source && message->source->is_cluster_topic)
        return home->peers->is_first;
    /* A nats-server has announced the group in the exporting account too, and was served there. */
    return !(message->via & NATS_VIA_IMPORT) || !has_foreign_member(home, group);
}

static bool is_on_node(const struct nats_core *home, const struct interest_group *group)
{
    for (uint32_t i = 0; group && i < group->remote_count; i++)
        if (group->remotes[i].core < home->nats->core_count)
            return true;
    return group && group->member_count > 0;
}

/* Serves the group that a peer has named or, if that takes nothing, its shares or its far group. */
static bool send_by_name(struct nats_core *home, struct nats_message *message,
                         const struct interest_match *match, struct slice name)
{
    const struct nats_link *link = home->peers->places[message->peer];
    const struct interest_group *group = interest_group(match, name);
    const struct interest_group *far = nats_leaves_far_group(match, nats_share_group_name(name));
    /* The peer has then chosen this node for its leaves, because the other members refuse it. */
    if (far && group && !is_on_node(home, group) && is_on_node(home, far) &&
        !nats_share_is_matched(match))
        return nats_queue_send(home, message, far, NATS_QUEUE_NODE) ||
               nats_queue_send(home, message, group, NATS_QUEUE_NODE);
    /* A peer without shares does not distinguish MQTT members from the other members. */
    if (link && !link->has_shares && !nats_share_is(name)
            ? nats_share_send(home, message, match, name, NATS_QUEUE_NODE)
            : (group && nats_queue_send(home, message, group, NATS_QUEUE_NODE)) ||
                  nats_share_send_instead(home, message, match, name, NATS_QUEUE_NODE))
        return true;
    return far && nats_queue_send(home, message, far, NATS_QUEUE_NODE);
}

/* A queue group, its shares and its far group are served together, in the turn of the first. */
static bool send_if_due(struct nats_core *home, struct nats_message *message,
                        const struct interest_match *match, const struct interest_group *group,
                        bool has_shares)
{
    bool is_far = nats_leaves_is_far(group->name);
    struct slice name = nats_leaves_group_name(nats_share_group_name(group->name));
    const struct interest_group *first =
        name.size < group->name.size ? nats_share_first(match, name) : group;
    if ((first && first != group) || !is_due(home, message, match, group))
        return false;
    if (has_shares && !is_far ? nats_share_send(home, message, match, name, NATS_QUEUE_CLUSTER)
                              : nats_queue_send(home, message, group, NATS_QUEUE_CLUSTER))
        return true;
    group = is_far ? NULL : nats_leaves_far_group(match, name);
    return group && nats_queue_send(home, message, group, NATS_QUEUE_CLUSTER);
}

bool nats_queue_spread(struct nats_core *home, struct nats_message *message,
                       const struct interest_match *match)
{
    bool is_taken = false;
    if (message->peer == 0) {
        bool has_shares = nats_share_is_matched(match);
        for (uint32_t i = 0; i < match->group_count; i++)
            is_taken |= send_if_due(home, message, match, &match->groups[i], has_shares);
        return is_taken;
    }
    struct slice names = home->peers->frame->groups, name;
    while (wire_nats_route_next_word(&names, &name)) {
        if (slice_equal_text(name, NATS_PEERS_BOUND_GROUP) ||
            slice_equal_text(name, NATS_PEERS_UNEXPORTED))
            continue;
        is_taken |= send_by_name(home, message, match, name);
    }
    return is_taken;
}
