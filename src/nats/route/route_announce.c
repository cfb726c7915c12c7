// Counts this node's subscriptions over all cores, and announces them to the peers.
// SPDX-License-Identifier: Apache-2.0
//
// Cores report each subscription when it is created and removed, so a connection that moves between
// cores changes nothing here. A Leat node follows stream imports where a message is published, and
// nats-server where it is received. For a nats-server, a subscription is therefore also announced
// in each account from which it imports.
//
// The subscriptions of each leaf cluster have their own entries, which are announced with its name.
//
// An inbound gateway receives the same subscriptions as a nats-server, and also the peers' own.
#include <stdlib.h>

#include "lib/base/subject.h"
#include "nats/delivery/account_interest.h"
#include "nats/delivery/account_reply.h"
#include "nats/delivery/account_state.h"
#include "nats/delivery/gateways.h"
#include "nats/delivery/peers.h"
#include "nats/delivery/share.h"
#include "nats/route/route.h"

enum peer_kind {
    LEAT,
    EARLIER, /* a Leat node without shares */
    FOREIGN,
    OLD, /* its LS- names no cluster, so it gets RS+ */
    KIND_COUNT
};

struct announced {
    struct list node;
    struct slice account_name;
    uint32_t counts[OLD]; /* all nats-servers have that of FOREIGN */
    uint32_t told[KIND_COUNT];
    uint32_t leaves;    /* the sum of the entries of leaf clusters */
    uint32_t importers; /* those of the counts and the leaves that imports reach */
    uint32_t imported;  /* subscriptions of other accounts, for nats-servers */
    /* Only a server with gateways counts the subscriptions of its peers. */
    uint32_t peers;
    uint32_t leat_peers;     /* among them */
    uint32_t peers_imported; /* subscriptions of Leat peers in importing accounts */
    bool is_told_to_gateways;
    bool is_for_replies;
    uint32_t subject_size;
    uint32_t queue_size;
    uint32_t leaf_size; /* 0: it is for the subscriptions on this node */
    uint8_t key[]; /* the account's number, the subject, a blank, the queue, a blank and the leaf */
};

struct import {
    struct import *next;
    const struct nats_import_route *route;
};

static struct slice subject_of(const struct announced *entry)
{
    return slice_make(entry->key + sizeof(uint32_t), entry->subject_size);
}

static struct slice queue_of(const struct announced *entry)
{
    const uint8_t *queue = entry->key + sizeof(uint32_t) + entry->subject_size + 1;
    return entry->queue_size > 0 ? slice_make(queue, entry->queue_size) : SLICE_NULL;
}

static struct slice key_of(const struct announced *entry)
{
    return slice_make(entry->key, sizeof(uint32_t) + entry->subject_size + entry->queue_size + 2 +
                                      entry->leaf_size);
}

static struct slice leaf_of(const struct announced *entry)
{
    return slice_make(entry->key + key_of(entry).size - entry->leaf_size, entry->leaf_size);
}

static enum peer_kind kind_of(const struct nats_route *route)
{
    if (route->info.peer.is_leat)
        return route->info.has_shares ? LEAT : EARLIER;
    return route->info.names_leaf ? FOREIGN : OLD;
}

static struct budget *budget_of(const struct nats_routes *routes)
{
    return reactor_budget(routes->home->nats->options.reactor);
}

static void count_overhead(struct nats_routes *routes)
{
    budget_overhead_round(&routes->announced_overhead,
                          map_size(&routes->announced) +
                              routes->announced.count * BUDGET_MALLOC_SIZE);
}

/* Returns a name that outlives the configuration. A reload frees that, and may even remove the
 * account while its clients still have subscriptions. */
static struct slice account_name(const struct nats_core *home, uint32_t account)
{
    struct slice name = nats_account_state_name(home, account);
    if (account == 0)
        return name;
    const struct map *all = &home->nats->shared_accounts;
    const struct nats_account_shared *shared = name.data ? map_get(all, name) : NULL;
    size_t position = 0;
    for (const struct nats_account_shared *each; !shared && (each = map_next(all, &position));)
        shared = each->number == account ? each : NULL;
    return shared ? slice_make(shared->name, shared->name_size) : SLICE_NULL;
}

/* Finds or creates the entry. Returns NULL if out of memory. */
static struct announced *entry_open(struct nats_routes *routes, uint32_t account,
                                    struct slice subject, struct slice queue, struct slice leaf)
{
    struct announced *entry =
        calloc(1, sizeof(*entry) + sizeof(account) + subject.size + queue.size + 2 + leaf.size);
    if (entry) {
        entry->subject_size = (uint32_t)subject.size;
        entry->queue_size = (uint32_t)queue.size;
        entry->leaf_size = (uint32_t)leaf.size;
        uint8_t *at = slice_put(entry->key, slice_make(&account, sizeof(account)));
        at = slice_put(slice_put(slice_put(at, subject), SLICE_LITERAL(" ")), queue);
        slice_put(slice_put(at, SLICE_LITERAL(" ")), leaf);
    }
    struct announced *known = entry ? map_get(&routes->announced, key_of(entry)) : NULL;
    if (known || !entry || !map_put(&routes->announced, key_of(entry), entry, NULL)) {
        if (!known)
            log_error(routes->home->nats->options.logger, "nats",
                      "cannot announce a subscription to the cluster: %s", err_text(ERR_NO_MEMORY));
        free(entry);
        return known;
    }
    routes->announced_overhead.budget = budget_of(routes);
    entry->account_name = account_name(routes->home, account);
    budget_charge_always(budget_of(routes), sizeof(*entry) + key_of(entry).size);
    list_push_back(&routes->announced_order, &entry->node);
    count_overhead(routes);
    return entry;
}

static void entry_free(struct nats_routes *routes, struct announced *entry)
{
    (void)map_remove(&routes->announced, key_of(entry));
    list_remove(&entry->node);
    budget_release(budget_of(routes), sizeof(*entry) + key_of(entry).size);
    free(entry);
    map_shrink(&routes->announced);
    count_overhead(routes);
}

/* The name outlives the route; see account_name(). */
static void open_account(struct nats_route *route, struct slice name)
{
    struct slice *told = arena_alloc(&route->info.arena, sizeof(*told));
    if (told)
        *told = name;
    if (told && map_put(&route->told_accounts, name, told, NULL))
        route->routes->gateway_ops->open_account(route, name);
    else
        nats_route_starve(route);
}

static void tell(struct nats_route *route, const struct announced *entry, uint32_t weight)
{
    const struct security_permissions *permissions = route->routes->settings->permissions;
    struct slice queue = queue_of(entry);
    struct text line = {0};
    if (!security_permissions_publish(permissions, subject_of(entry)) ||
        !wire_nats_route_is_word(entry->account_name))
        return;
    if (nats_route_is_gateway(route) && !map_get(&route->told_accounts, entry->account_name))
        open_account(route, entry->account_name);
    text_add_text(&line, entry->leaf_size > 0 ? "LS" : "RS");
    text_add_text(&line, weight > 0 ? "+ " : "- ");
    text_add(&line, leaf_of(entry));
    text_add_text(&line, entry->leaf_size > 0 ? " " : "");
    text_add(&line, entry->account_name);
    text_add_text(&line, " ");
    text_add(&line, subject_of(entry));
    text_add_text(&line, queue.data ? " " : "");
    text_add(&line, queue);
    if (queue.data && weight > 0)
        text_add_format(&line, " %u", weight);
    text_add_text(&line, "\r\n");
    nats_route_send(route, &line);
}

static void sync_gateways(struct nats_routes *gateways, struct announced *entry)
{
    bool is_wanted = entry->counts[FOREIGN] > 0 || entry->leaves > 0 || entry->imported > 0 ||
                     entry->is_for_replies || entry->peers > 0 || entry->peers_imported > 0;
    if (is_wanted == entry->is_told_to_gateways)
        return;
    entry->is_told_to_gateways = is_wanted;
    if (is_wanted)
        nats_gateways_note_subscription(gateways->home);
    list_for_each (node, &gateways->all) {
        struct nats_route *route = LIST_ENTRY(node, struct nats_route, node);
        if (route->is_peer && !route->is_solicited)
            tell(route, entry, is_wanted);
    }
}

/* Tells the peers if the entry has changed, and frees it if it is empty. */
static void entry_sync(struct nats_routes *routes, struct announced *entry)
{
    struct nats_routes *gateways = routes->home->nats->gateways;
    for (unsigned to = 0; to < (entry->leaf_size > 0 ? OLD : KIND_COUNT); to++) {
        uint32_t count = entry->counts[to == OLD ? FOREIGN : to] +
                         (to >= FOREIGN ? entry->imported : 0) + (to == OLD ? entry->leaves : 0) +
                         entry->is_for_replies;
        uint32_t weight = entry->queue_size > 0 ? count : count > 0;
        if (weight == entry->told[to])
            continue;
        entry->told[to] = weight;
        list_for_each (node, &routes->all) {
            struct nats_route *route = LIST_ENTRY(node, struct nats_route, node);
            if (route->is_peer && kind_of(route) == to)
                tell(route, entry, weight);
        }
    }
    if (gateways && entry->leaf_size == 0)
        sync_gateways(gateways, entry);
    if (!entry->is_told_to_gateways && entry->told[LEAT] == 0 && entry->told[EARLIER] == 0 &&
        entry->told[FOREIGN] == 0 && entry->told[OLD] == 0)
        entry_free(routes, entry);
}

/* A count may be too low after a shortage of memory. */
static void count_add(uint32_t *count, int64_t delta)
{
    *count = (uint32_t)MAX(*count + delta, (int64_t)0);
}

/* Counts subscriptions in the accounts from which the entry's account imports streams. */
static void count_imported(struct nats_routes *routes, const struct announced *entry, int64_t delta,
                           int64_t peers_delta, bool must_sync)
{
    uint32_t account;
    memcpy(&account, entry->key, sizeof(account));
    for (const struct import *at = map_get_u64(&routes->imports, account); at; at = at->next) {
        if (!subject_collide(subject_of(entry), at->route->to_filter))
            continue;
        struct text subject = {0};
        char memory[NATS_ACCOUNT_INTEREST_GROUP_SIZE];
        struct slice queue = slice_equal_text(queue_of(entry), BUS_JETSTREAM_GROUP)
                                 ? nats_account_interest_group(at->route, memory)
                                 : queue_of(entry);
        nats_account_interest_unmap(at->route, subject_of(entry), &subject);
        struct announced *source = subject.failed
                                       ? NULL
                                       : entry_open(routes, at->route->from->shared->number,
                                                    text_slice(&subject), queue, SLICE_NULL);
        text_deinit(&subject);
        if (!source)
            continue;
        count_add(&source->imported, delta);
        count_add(&source->peers_imported, peers_delta);
        if (must_sync && source != entry)
            entry_sync(routes, source);
    }
}

static void announce_share(struct nats_routes *routes, const struct nats_route_change *change)
{
    struct announced *entry =
        entry_open(routes, change->account, change->subject, change->queue, SLICE_NULL);
    if (!entry)
        return;
    count_add(&entry->counts[LEAT], change->delta);
    entry_sync(routes, entry);
}

void nats_route_announce(struct nats_core *home, const struct nats_route_change *change)
{
    struct nats_routes *routes = home->nats->routes;
    /* For the peers without shares, the members of a share are members of its queue group. */
    bool is_share = !change->leaf.data && nats_share_is(change->queue);
    struct slice queue = is_share ? nats_share_group_name(change->queue) : change->queue;
    if (routes && is_share)
        announce_share(routes, change);
    struct announced *entry =
        routes ? entry_open(routes, change->account, change->subject, queue, SLICE_NULL) : NULL;
    if (!entry)
        return;
    struct announced *part =
        change->leaf.data
            ? entry_open(routes, change->account, change->subject, change->queue, change->leaf)
            : entry;
    if (part && (change->audience & NATS_AUDIENCE_LEAT)) {
        count_add(&part->counts[LEAT], is_share ? 0 : change->delta);
        count_add(&part->counts[EARLIER], change->delta);
    }
    if (part && (change->audience & NATS_AUDIENCE_FOREIGN))
        count_add(&part->counts[FOREIGN], change->delta);
    if (part != entry && (change->audience & NATS_AUDIENCE_FOREIGN))
        count_add(&entry->leaves, change->delta);
    if (part && part != entry)
        entry_sync(routes, part);
    if (change->audience & NATS_AUDIENCE_IMPORTED) {
        count_add(&entry->importers, change->delta);
        count_imported(routes, entry, change->delta, 0, true);
    }
    entry_sync(routes, entry);
}

void nats_route_announce_peer(struct nats_routes *routes, const struct nats_route_change *change,
                              bool is_leat)
{
    struct announced *entry =
        entry_open(routes, change->account, change->subject, change->queue, SLICE_NULL);
    if (!entry)
        return;
    count_add(&entry->peers, change->delta);
    if (is_leat) {
        count_add(&entry->leat_peers, change->delta);
        count_imported(routes, entry, 0, change->delta, true);
    }
    entry_sync(routes, entry);
}

void nats_route_announce_all(struct nats_route *route)
{
    list_for_each (node, &route->routes->home->nats->routes->announced_order) {
        const struct announced *entry = LIST_ENTRY(node, struct announced, node);
        uint32_t weight =
            nats_route_is_gateway(route) ? entry->is_told_to_gateways : entry->told[kind_of(route)];
        if (weight > 0)
            tell(route, entry, weight);
    }
}

/* --- exports and imports ---------------------------------------------------------------------- */

/* Announces the subjects on which the account's services reply to requests of other accounts. */
static void add_replies(struct nats_routes *routes, uint32_t account)
{
    for (unsigned core = 0; core < routes->home->nats->core_count; core++) {
        uint8_t memory[NATS_ACCOUNT_REPLY_FILTER_SIZE];
        struct slice filter = nats_account_reply_filter(routes->home->nats, core, memory);
        struct announced *entry = entry_open(routes, account, filter, SLICE_NULL, SLICE_NULL);
        if (entry && entry->is_for_replies)
            return;
        if (entry)
            entry->is_for_replies = true;
    }
}

static void add_import(struct nats_routes *routes, const struct nats_import_route *route)
{
    uint32_t account = route->to->shared->number;
    if (route->is_service || route->allows_trace) /* a peer's trace event returns as a reply */
        add_replies(routes, account);
    if (route->is_service)
        return;
    struct import *import = arena_alloc(&routes->imports_arena, sizeof(*import));
    if (import)
        *import = (struct import){map_get_u64(&routes->imports, account), route};
    if (!import || !map_put_u64(&routes->imports, account, import, NULL))
        log_error(routes->home->nats->options.logger, "nats",
                  "cannot announce an import to the cluster: %s", err_text(ERR_NO_MEMORY));
}

static void imports_init(struct nats_routes *routes)
{
    map_init(&routes->imports, 0);
    arena_init(&routes->imports_arena, NATS_CONFIG_TREE_SIZE_MAX);
}

static void imports_deinit(struct nats_routes *routes)
{
    map_deinit(&routes->imports);
    arena_deinit(&routes->imports_arena);
    nats_config_unref(routes->imports_config);
}

void nats_route_announce_imports(struct nats_routes *routes)
{
    const struct nats_account *account;
    size_t position = 0;
    imports_deinit(routes);
    imports_init(routes);
    routes->imports_config = nats_config_ref(routes->home->config);
    list_for_each (node, &routes->announced_order) {
        struct announced *entry = LIST_ENTRY(node, struct announced, node);
        entry->imported = entry->peers_imported = 0;
        entry->is_for_replies = false;
    }
    while ((account = map_next(&routes->imports_config->accounts, &position)) != NULL)
        for (const struct nats_import_route *at = account->import_routes; at; at = at->next)
            add_import(routes, at);
    list_for_each (node, &routes->announced_order) {
        const struct announced *entry = LIST_ENTRY(node, struct announced, node);
        if (entry->importers > 0 || entry->leat_peers > 0)
            count_imported(routes, entry, entry->importers, entry->leat_peers, false);
    }
    list_for_each_safe (node, following, &routes->announced_order)
        entry_sync(routes, LIST_ENTRY(node, struct announced, node));
}

void nats_route_announce_init(struct nats_routes *routes, uint64_t seed)
{
    map_init(&routes->announced, seed);
    list_init(&routes->announced_order);
    imports_init(routes);
}

void nats_route_announce_deinit(struct nats_routes *routes)
{
    list_for_each_safe (node, following, &routes->announced_order)
        entry_free(routes, LIST_ENTRY(node, struct announced, node));
    map_deinit(&routes->announced);
    budget_overhead_set(&routes->announced_overhead, 0);
    imports_deinit(routes);
}
