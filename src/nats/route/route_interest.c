// Records the subscriptions that a peer announces, and enters them in the interest of every core.
// SPDX-License-Identifier: Apache-2.0
//
// A shortage of memory must not close the route, because the peer would only announce the same
// again. The subscriptions that do not fit are counted, and one wildcard in their account stands
// for them; the peer drops the messages that none of them matches. Queue groups cannot be
// summarized, so they get the last of the memory, and Leat peers stop accepting new ones.
#include <stdlib.h>

#include "lib/base/shrinkable.h"
#include "lib/base/subject.h"
#include "nats/delivery/account_state.h"
#include "nats/delivery/bound.h"
#include "nats/delivery/bus.h"
#include "nats/delivery/leaves.h"
#include "nats/delivery/peers.h"
#include "nats/delivery/share.h"
#include "nats/route/route.h"
#include "nats/view/view_live.h"

/* The subscriptions that are dropped between two looks at the clock. */
#define DROPPED_PER_CHECK SHRINKABLE("nats: interest dropped in a step", 256u, 1)
#define SHARED_WEIGHT_MAX 65536 /* members of one group that are announced to leaf nodes */
#define SHORT_CHECK_NS    UINT64_C(1000000000)
/* Beyond a full budget, this fraction of the spare part is left for the inboxes of requests. */
#define MARGIN_SHARE 8
/* The leaf cluster whose part of ">" counts the summarized subscriptions. No real one has a blank.
 */
#define SUMMARY " summary"

/* The interest of a peer in one filter, or the part of it that belongs to one leaf cluster. */
struct remote {
    uint32_t own;    /* the weight of the latest RS+ or LS+ */
    uint64_t leaves; /* the sum of the parts */
    uint32_t shared; /* the part of `own` that was announced to the leaf nodes */
    uint32_t account;
    bool is_applied; /* the cores know it; account is set */
    bool has_far;    /* the cores know members of its far group */
    bool is_part;
    uint32_t account_size;
    uint32_t subject_size;
    uint32_t queue_size;
    uint32_t key_size;
    uint8_t key[] COUNTED_BY(
        key_size); /* account, subject, queue and leaf cluster, each followed by a blank */
};

_Static_assert(NATS_LEAVES_FAR == ' ', "the key contains the name of the far group");

static struct slice subject_of(const struct remote *remote)
{
    return slice_make(remote->key + remote->account_size + 1, remote->subject_size);
}

/* The members of a queue group that are behind the peer's leaves or a gateway form the far group.
 */
static struct nats_announced describe(const struct nats_route *route, const struct remote *remote,
                                      bool is_far)
{
    struct slice subject = subject_of(remote);
    uint64_t all = remote->own + remote->leaves;
    uint64_t far = nats_route_is_gateway(route) ? all : remote->leaves;
    uint64_t weight = remote->queue_size == 0 ? all : is_far ? far : all - far;
    weight = MIN(weight, (uint64_t)INT32_MAX);
    return (struct nats_announced){
        .place = route->place,
        .account = remote->account,
        .subject = subject,
        .queue = remote->queue_size > 0
                     ? slice_make(subject.data + subject.size + 1, remote->queue_size + is_far)
                     : SLICE_NULL,
        .count = remote->queue_size > 0 ? (uint32_t)weight : weight > 0};
}

static struct budget *budget_of(const struct nats_route *route)
{
    return reactor_budget(core_reactor(route->routes->home->core));
}

static void count_overhead(struct nats_route *route)
{
    budget_overhead_round(&route->interest_overhead,
                          map_size(&route->interest) + route->interest.count * BUDGET_MALLOC_SIZE);
}

static struct slice key_of(const struct remote *remote)
{
    return slice_make(remote->key, remote->key_size);
}

/* Returns an entry that is in no map, or NULL if out of memory. */
static struct remote *remote_new(const struct wire_nats_route_frame *frame, struct slice leaf)
{
    const struct slice parts[] = {frame->account, frame->subject, frame->groups, leaf};
    size_t size = parts[0].size + parts[1].size + parts[2].size + leaf.size + COUNT_OF(parts);
    struct remote *remote = malloc(sizeof(*remote) + size);
    if (!remote)
        return NULL;
    *remote = (struct remote){.is_part = leaf.data != NULL,
                              .account_size = (uint32_t)frame->account.size,
                              .subject_size = (uint32_t)frame->subject.size,
                              .queue_size = (uint32_t)frame->groups.size,
                              .key_size = (uint32_t)size};
    uint8_t *at = remote->key;
    for (size_t i = 0; i < COUNT_OF(parts); i++)
        at = slice_put(slice_put(at, parts[i]), SLICE_LITERAL(" "));
    return remote;
}

/* The protocol does not name the subscriber, but the subjects of servers have reserved prefixes. */
static bool is_of_clients(const struct remote *remote)
{
    struct slice rest = subject_of(remote), first;
    return !remote->is_part && subject_token_next(&rest, &first) &&
           !slice_equal_text(first, "$SYS") && !slice_equal_text(first, "_R_");
}

/* Finds or creates the entry. Returns NULL if out of memory. */
static struct remote *remote_open(struct nats_route *route,
                                  const struct wire_nats_route_frame *frame, struct slice leaf)
{
    struct remote *remote = remote_new(frame, leaf);
    if (!remote)
        return NULL;
    struct remote *known = map_get(&route->interest, key_of(remote));
    /* An account has one summary, without which the peer's clients would get no replies. */
    bool is_summary = slice_equal_text(frame->leaf, SUMMARY);
    if (!known && (is_summary ? budget_charge_passing : budget_charge)(
                      budget_of(route), sizeof(*remote) + remote->key_size)) {
        if (map_put(&route->interest, key_of(remote), remote, NULL)) {
            route->client_sub_count += is_of_clients(remote);
            return remote;
        }
        budget_release(budget_of(route), sizeof(*remote) + remote->key_size);
    }
    free(remote);
    return known;
}

static void remote_free(struct nats_route *route, struct remote *remote)
{
    (void)map_remove(&route->interest, key_of(remote));
    route->client_sub_count -= is_of_clients(remote);
    budget_release(budget_of(route), sizeof(*remote) + remote->key_size);
    free(remote);
}

/* Returns the weight that is recorded for the frame's subscription. */
static uint32_t weight_of(const struct nats_route *route, const struct wire_nats_route_frame *frame)
{
    struct remote *sought = remote_new(frame, frame->leaf);
    const struct remote *known = sought ? map_get(&route->interest, key_of(sought)) : NULL;
    free(sought);
    return known ? known->own : 0;
}

/* Starts or ends the readers of partitions whose records the subscription may match. */
static void update_readers(struct nats_core *home, const struct nats_announced *announced,
                           bool is_new)
{
    if (announced->account != 0 || slice_equal_text(announced->queue, NATS_PEERS_BOUND_GROUP) ||
        !(nats_view_has(&home->global, announced->subject) ||
          nats_bound_collides(home, announced->subject)))
        return;
    if (announced->count == 0)
        nats_view_live_recheck(home);
    else if (is_new)
        nats_view_live_want(home, announced->subject);
}

/* Tells the leaf nodes and gateways of this node how the entry's own weight has changed. */
static void share(const struct nats_route *route, struct remote *remote)
{
    struct nats_core *home = route->routes->home;
    struct nats_announced announced = describe(route, remote, false);
    uint32_t weight = MIN(remote->own, announced.queue.data ? (uint32_t)SHARED_WEIGHT_MAX : 1);
    if (!(home->nats->leaves || home->nats->gateways) || weight == remote->shared ||
        (remote->shared == 0 &&
         !nats_route_receive_account(home, slice_make(remote->key, remote->account_size),
                                     &remote->account)) ||
        (remote->account == 0 && nats_view_has(&home->global, announced.subject)))
        return;
    size_t start = remote->account_size + remote->subject_size + remote->queue_size + 3;
    struct slice leaf = slice_make(remote->key + start, remote->key_size - start - 1);
    bool is_leaf = remote->is_part && !slice_equal_text(leaf, SUMMARY);
    const struct nats_leaves_change change = {
        .account = remote->account,
        .subject = announced.subject,
        .queue = nats_peers_is_own_group(announced.queue) ? SLICE_NULL
                                                          : nats_share_group_name(announced.queue),
        .source = is_leaf ? NATS_LEAVES_PEER_LEAF : NATS_LEAVES_PEER,
        .origin = is_leaf ? nats_leaves_origin(leaf, remote->account, false) : 0,
        .delta = (int32_t)weight - (int32_t)remote->shared};
    const struct nats_route_change for_gateways = {
        .account = remote->account,
        .subject = announced.subject,
        .queue = nats_share_group_name(announced.queue),
        .delta = (int8_t)((weight > 0) - (remote->shared > 0))};
    remote->shared = weight;
    nats_announce_for_leaves(home, &change);
    if (home->nats->gateways && !nats_route_is_gateway(route) && for_gateways.delta != 0)
        nats_route_announce_peer(route->routes, &for_gateways, route->info.peer.is_leat);
}

/* Enters the weight in the interest of every core. Returns false if out of memory. */
static bool enter(struct nats_core *home, struct nats_account_state *acc,
                  const struct nats_announced *announced)
{
    if (interest_remote_set(nats_view_interest(acc, announced->subject), announced->place,
                            announced->subject, announced->queue, announced->count) != ERR_OK)
        return false;
    for (unsigned to = 1; to < home->nats->core_count; to++)
        if (home->listeners[to])
            nats_announce_peer(home, to, announced);
    return true;
}

/* Returns false if out of memory. Interest in an unknown account waits for that account. */
static bool apply(struct nats_route *route, struct remote *remote)
{
    struct nats_core *home = route->routes->home;
    bool is_new = !remote->is_applied;
    if (is_new && (remote->is_part || remote->own + remote->leaves == 0 ||
                   !nats_route_receive_account(home, slice_make(remote->key, remote->account_size),
                                               &remote->account)))
        return true;
    struct nats_announced announced = describe(route, remote, false);
    struct nats_announced far = describe(route, remote, true);
    struct nats_account_state *acc = nats_account_state_open(home, remote->account);
    if (acc && nats_view_has(acc, announced.subject) &&
        !(announced.queue.data && route->info.peer.is_leat))
        return true;
    bool has_far = far.queue.data && far.count > 0;
    if (!acc || !enter(home, acc, &announced) ||
        ((has_far || remote->has_far) && !enter(home, acc, &far)))
        return false;
    remote->is_applied = true;
    remote->has_far = has_far;
    announced.count |= far.count;
    nats_bus_interest_changed(home, remote->account, announced.subject);
    update_readers(home, &announced, is_new);
    return true;
}

static void weigh(struct remote *remote, struct remote *part, uint32_t weight)
{
    if (part != remote)
        remote->leaves = remote->leaves - part->own + weight;
    part->own = weight;
}

/* Returns false, with nothing changed, if out of memory. */
static bool record(struct nats_route *route, const struct wire_nats_route_frame *frame)
{
    struct remote *remote = remote_open(route, frame, SLICE_NULL);
    struct remote *part =
        remote && frame->leaf.data ? remote_open(route, frame, frame->leaf) : remote;
    bool is_recorded = false;
    if (part) {
        uint32_t before = part->own;
        weigh(remote, part, frame->weight);
        is_recorded = apply(route, remote);
        if (!is_recorded)
            weigh(remote, part, before);
        share(route, part);
        if (part != remote && part->own == 0)
            remote_free(route, part);
    }
    if (remote && remote->own + remote->leaves == 0)
        remote_free(route, remote);
    map_shrink(&route->interest);
    count_overhead(route);
    return is_recorded;
}

/* --- shortage of memory ----------------------------------------------------------------------- */

static void short_run(struct core *core, struct core_timer *timer)
{
    struct nats_routes *routes = CONTAINER_OF(timer, struct nats_routes, short_timer);
    if (budget_is_full(reactor_budget(core_reactor(core)))) {
        core_timer_set(core, timer, core_now_ns(core) + SHORT_CHECK_NS);
        return;
    }
    routes->is_short = false;
    nats_route_info_update(routes);
    list_for_each (node, &routes->all) {
        struct nats_route *route = LIST_ENTRY(node, struct nats_route, node);
        if (route->skipped_count > 0)
            nats_route_end(route, "there is memory again, and it must repeat its subscriptions");
    }
}

static void short_begin(struct nats_routes *routes)
{
    struct core *core = routes->home->core;
    if (routes->is_short)
        return;
    routes->is_short = true;
    log_warn(core_logger(core), "nats",
             "memory is short for the subscriptions of other servers, so these get more messages "
             "than they need and refuse most new queue subscriptions: raise 'memory'");
    nats_route_info_update(routes);
    core_timer_set(core, &routes->short_timer, core_now_ns(core) + SHORT_CHECK_NS);
}

static void skip(struct nats_route *route)
{
    short_begin(route->routes);
    if (route->skipped_count++ == 0)
        log_error(core_logger(route->routes->home->core), "nats",
                  "out of memory for the subscriptions of another server; some get no messages "
                  "from this one until memory is free rid=%llu",
                  (unsigned long long)route->id);
}

/* An allow list of exports is checked only for subscriptions, so a wildcard would bypass it. */
static bool may_summarize(const struct nats_route *route, const struct wire_nats_route_frame *frame)
{
    const struct security_permissions *permissions = route->routes->settings->permissions;
    return frame->groups.size == 0 && !(permissions && permissions->subscribe_allow.is_set);
}

/* Adds the frame's subscription to the wildcard of its account, or removes it. */
static bool summarize(struct nats_route *route, const struct wire_nats_route_frame *frame)
{
    struct wire_nats_route_frame all = {
        .account = frame->account, .subject = SLICE_LITERAL(">"), .leaf = SLICE_LITERAL(SUMMARY)};
    uint32_t before = weight_of(route, &all);
    if (!may_summarize(route, frame) || before == (frame->weight > 0 ? UINT32_MAX : 0))
        return false;
    all.weight = frame->weight > 0 ? before + 1 : before - 1;
    if (!record(route, &all))
        return false;
    route->summarized_count = route->summarized_count - before + all.weight;
    return true;
}

static void add(struct nats_route *route, const struct wire_nats_route_frame *frame)
{
    const struct budget *budget = budget_of(route);
    bool has_room = budget_has_write_room(budget, budget->spare_size / MARGIN_SHARE);
    if (!has_room)
        short_begin(route->routes);
    if ((has_room || !may_summarize(route, frame) || weight_of(route, frame) > 0) &&
        record(route, frame))
        return;
    short_begin(route->routes);
    if (!summarize(route, frame))
        skip(route);
}

static void withdraw(struct nats_route *route, const struct wire_nats_route_frame *frame)
{
    if (route->summarized_count + route->skipped_count == 0 || weight_of(route, frame) > 0)
        (void)record(route, frame); /* lowering a count needs no memory */
    else if (!summarize(route, frame) && route->skipped_count > 0)
        route->skipped_count--;
}

/* --- announcements ---------------------------------------------------------------------------- */

void nats_route_interest_init(struct nats_routes *routes)
{
    core_timer_init(&routes->short_timer, short_run);
}

void nats_route_interest_receive(struct nats_route *route,
                                 const struct wire_nats_route_frame *frame)
{
    uint32_t account;
    if (!subject_is_filter(frame->subject) || frame->groups.size > NATS_CONFIG_CONTROL_LINE_MAX) {
        struct text line = {0};
        text_add_text(&line, "-ERR 'Invalid Subscription'\r\n");
        nats_route_send(route, &line);
        return;
    }
    if (!security_permissions_subscribe(route->routes->settings->permissions, frame->subject,
                                        nats_share_group_name(frame->groups)))
        return;
    if (frame->weight == 0) {
        withdraw(route, frame);
        return;
    }
    add(route, frame);
    /* An account of another cluster matters only if this one has a client in it, or its streams. */
    if ((!nats_route_is_gateway(route) || route->routes->first_config->has_jetstream) &&
        !nats_route_receive_account(route->routes->home, frame->account, &account))
        nats_route_resolve(route, frame->account);
}

void nats_route_interest_retry(struct nats_route *route)
{
    struct remote *remote;
    size_t position = 0;
    while ((remote = map_next(&route->interest, &position)) != NULL) {
        if (!remote->is_applied && !apply(route, remote))
            skip(route);
        share(route, remote);
    }
}

static void tell_core(struct nats_routes *routes, unsigned to)
{
    list_for_each (node, &routes->all) {
        const struct nats_route *route = LIST_ENTRY(node, struct nats_route, node);
        const struct remote *remote;
        size_t position = 0;
        while (route->is_peer && (remote = map_next(&route->interest, &position)) != NULL) {
            struct nats_announced announced = describe(route, remote, false);
            struct nats_announced far = describe(route, remote, true);
            if (remote->is_applied)
                nats_announce_peer(routes->home, to, &announced);
            if (remote->has_far)
                nats_announce_peer(routes->home, to, &far);
        }
    }
}

void nats_route_interest_tell(struct nats_routes *routes, unsigned to)
{
    tell_core(routes, to);
    if (routes->home->nats->gateways)
        tell_core(routes->home->nats->gateways, to);
}

bool nats_route_interest_drop(struct nats_route *route)
{
    struct remote *remote;
    for (unsigned i = 1; (remote = map_next(&route->interest, &route->drop_position)); i++) {
        remote->own = 0;
        remote->leaves = 0;
        (void)apply(route, remote); /* lowering a count needs no memory */
        share(route, remote);
        remote_free(route, remote);
        if (i % DROPPED_PER_CHECK == 0 && core_time_is_up(route->routes->home->core))
            return false;
    }
    return true;
}

void nats_route_interest_deinit(struct nats_route *route)
{
    struct remote *remote;
    size_t position = 0;
    while ((remote = map_next(&route->interest, &position)) != NULL)
        remote_free(route, remote);
    map_deinit(&route->interest);
    budget_overhead_set(&route->interest_overhead, 0);
}

void nats_route_interest_visit(const struct nats_route *route, nats_route_interest_fn visit,
                               void *arg)
{
    const struct remote *remote;
    size_t position = 0;
    while ((remote = map_next(&route->interest, &position)) != NULL)
        if (!remote->is_part)
            visit(arg, slice_make(remote->key, remote->account_size), subject_of(remote),
                  remote->queue_size > 0);
}
