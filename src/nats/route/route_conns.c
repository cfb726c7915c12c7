// Exchanges with the peers how many connections each account with a limit has.
// SPDX-License-Identifier: Apache-2.0
//
// Each node admits clients by the counts that it knows, so simultaneous connections to different
// nodes can exceed the limit. The nodes with smaller server ids then keep theirs, and the others
// close their newest. A nats-server reports its counts as events of its system account, and
// resolves such a conflict by itself.
//
// The servers of other regions also report by events. Their counts are kept with the outbound
// gateway, and are dropped when it closes. The clients of a lost region can then move here at once.
#include <stdlib.h>

#include "lib/base/subject.h"
#include "lib/base/units.h"
#include "nats/delivery/account_state.h"
#include "nats/delivery/bus.h"
#include "nats/delivery/peers.h"
#include "nats/route/route.h"

#define ENDPOINT "connections"
/* This matches $SYS.SERVER.ACCOUNT.*.CONNS. That filter itself would be withdrawn when a client's
 * subscription to it ends. */
#define EVENTS "$SYS.*.ACCOUNT.*.CONNS"

#define REGION_EVENTS "$SYS.SERVER.ACCOUNT.*.CONNS"
#define SILENCE_NS    (150 * NS_PER_S) /* five of a server's periodic events, as in nats-server */

/* The name is an account's. A gateway also has an entry "ID ACCOUNT" for each server's part. */
struct conn_count {
    uint64_t count;
    uint64_t preceding; /* the part on servers that keep their connections in a conflict */
    uint64_t heard_ns;  /* 0 unless the entry is a server's part */
    size_t name_size;
    uint8_t name[] COUNTED_BY(name_size);
};

static struct slice name_of(const struct nats_account_shared *shared)
{
    return slice_make(shared->name, shared->name_size);
}

static int64_t limit_of(const struct nats_core *home, const struct nats_account_shared *shared)
{
    const struct nats_account *account = nats_config_account(home->config, name_of(shared));
    return account ? account->connections_max : INT64_MAX;
}

/* --- this node's counts ----------------------------------------------------------------------- */

static void tell(struct nats_route *route, const struct nats_account_shared *shared)
{
    struct nats_peers *peers = route->routes->home->peers;
    struct text json = {0};
    if (!route->is_peer || !route->info.peer.is_leat || nats_route_is_gateway(route))
        return;
    struct json_writer *w = JSON_WRITER(&json, JSON_PLAIN);
    json_object(w, NULL);
    json_string(w, "acc", name_of(shared));
    json_uint(w, "conns", shared->told_count);
    json_end(w);
    struct bus_addressed addressed = {.endpoint = SLICE_LITERAL(ENDPOINT),
                                      .envelope = text_slice(&json)};
    /* A peer that missed a count would refuse clients until the next one. */
    if (json.size <= BUS_ENVELOPE_SIZE_MAX &&
        (json.failed || nats_peers_send_addressed(&peers->bus, &peers->places[route->place]->peer,
                                                  &addressed) == BUS_NOT_SENT))
        nats_route_starve(route);
    text_deinit(&json);
}

static void tell_all(struct nats_routes *routes, struct nats_account_shared *shared)
{
    uint32_t count = limit_of(routes->home, shared) < INT64_MAX ? shared->conn_count : 0;
    if (count == shared->told_count)
        return;
    shared->told_count = count;
    list_for_each (node, &routes->all)
        tell(LIST_ENTRY(node, struct nats_route, node), shared);
}

static void notice_arrives(struct core *core, struct core_message *message)
{
    struct nats_account_shared *shared = CONTAINER_OF(message, struct nats_account_shared, notice);
    atomic_store(&shared->is_notice_sent, false);
    tell_all(nats_state_of(core)->nats->routes, shared);
}

void nats_route_conns_changed(struct nats_core *home, struct nats_account_shared *shared)
{
    if (!shared || !home->peers || limit_of(home, shared) == INT64_MAX ||
        atomic_exchange(&shared->is_notice_sent, true))
        return;
    shared->notice = (struct core_message){.run = notice_arrives};
    core_send(home->core, 0, &shared->notice);
}

/* --- the peers' counts ------------------------------------------------------------------------ */

static void trim_arrives(struct core *core, struct core_message *message)
{
    struct nats_core *home = nats_state_of(core);
    home->nats->ops->limit_exceeded(home);
    free(message);
}

static void trim(struct nats_core *home)
{
    for (unsigned to = 0; to < home->nats->core_count; to++) {
        struct core_message *message = calloc(1, sizeof(*message));
        if (!message)
            return; /* the next count tries again */
        message->run = trim_arrives;
        core_send(home->core, to, message);
    }
}

static void add_up(const struct nats_routes *routes, struct slice name, struct conn_count *total)
{
    list_for_each (node, &routes->all) {
        const struct nats_route *route = LIST_ENTRY(node, struct nats_route, node);
        const struct conn_count *entry = route->is_peer ? map_get(&route->conn_counts, name) : NULL;
        total->count += entry ? entry->count : 0;
        total->preceding += entry ? entry->preceding : 0;
    }
}

/* Sums the other servers' counts. Returns whether this node must close connections. */
static bool sum(struct nats_routes *routes, struct slice name)
{
    const struct nats *nats = routes->home->nats;
    struct nats_account_shared *shared = map_get(&nats->shared_accounts, name);
    struct conn_count total = {0};
    if (!shared)
        return false;
    add_up(nats->routes, name, &total);
    if (nats->gateways)
        add_up(nats->gateways, name, &total);
    shared->remote_count = (uint32_t)MIN(total.count, (uint64_t)INT32_MAX);
    shared->preceding_count = (uint32_t)MIN(total.preceding, (uint64_t)INT32_MAX);
    uint32_t own = shared->conn_count;
    return own > 0 && (int64_t)(own + total.preceding) > limit_of(routes->home, shared);
}

static struct budget *budget_of(const struct nats_route *route)
{
    return reactor_budget(route->routes->home->nats->options.reactor);
}

static void entry_free(struct nats_route *route, struct conn_count *entry)
{
    (void)map_remove(&route->conn_counts, slice_make(entry->name, entry->name_size));
    budget_release(budget_of(route), sizeof(*entry) + entry->name_size);
    free(entry);
}

/* Returns NULL if out of memory. The account may be one that this node does not know yet. */
static struct conn_count *entry_open(struct nats_route *route, struct slice name)
{
    struct conn_count *entry = map_get(&route->conn_counts, name);
    if (entry || !budget_charge(budget_of(route), sizeof(*entry) + name.size))
        return entry;
    entry = malloc(sizeof(*entry) + name.size);
    if (entry) {
        *entry = (struct conn_count){.name_size = name.size};
        slice_put(entry->name, name);
        if (map_put(&route->conn_counts, slice_make(entry->name, name.size), entry, NULL))
            return entry;
    }
    budget_release(budget_of(route), sizeof(*entry) + name.size);
    free(entry);
    return NULL;
}

static void note(struct nats_route *route, const struct json_node *report)
{
    struct slice name = json_get_string(report, "acc");
    int64_t count = json_get_int(report, "conns");
    bool is_valid = name.size > 0 && count >= 0 && count <= INT32_MAX;
    struct conn_count *entry = is_valid ? entry_open(route, name) : NULL;
    if (!entry)
        return;
    const struct bus_peer *peer = &route->info.peer;
    entry->count = (uint64_t)count;
    entry->preceding =
        peer->is_leat && slice_compare(peer->id, route->routes->self.id) < 0 ? entry->count : 0;
    if (count == 0)
        entry_free(route, entry);
    if (sum(route->routes, name))
        trim(route->routes->home);
}

/* An event of a nats-server must name that server, because its clients can publish one too. */
static void read_report(struct nats_route *route, struct slice json)
{
    struct arena arena;
    struct json_node *root = NULL;
    arena_init(&arena, 0);
    if (json.size <= BUS_ENVELOPE_SIZE_MAX &&
        json_parse(json, JSON_TREE_UNIQUE, &arena, &root) == ERR_OK &&
        (route->info.peer.is_leat ||
         slice_equal(json_get_string(json_get(root, "server"), "id"), route->info.peer.id)))
        note(route, root);
    arena_deinit(&arena);
}

static void receive(struct bus_endpoint *endpoint, const struct bus_peer *from,
                    struct bus_addressed *addressed)
{
    struct nats_routes *routes = CONTAINER_OF(endpoint, struct nats_routes, conns_endpoint);
    struct nats_route *route = nats_route_find(routes, from->id);
    if (route)
        read_report(route, addressed->envelope);
}

bool nats_route_conns_is_report(const struct nats_core *home,
                                const struct wire_nats_route_frame *frame)
{
    return slice_equal(frame->account, home->config->system_account) &&
           subject_collide(frame->subject, SLICE_LITERAL(EVENTS));
}

void nats_route_conns_observe(struct nats_route *route, const struct wire_nats_route_frame *frame)
{
    if (nats_route_is_gateway(route)) /* every node needs these, so they arrive through the bus */
        return;
    read_report(route, slice_make(frame->payload.data + frame->header_size,
                                  frame->payload.size - frame->header_size));
}

/* --- other regions ---------------------------------------------------------------------------- */

/* Changes a server's part, and the region's count with it. An event does not show whether its
 * server is a nats-server, so both may close connections in a conflict. */
static void set_part(struct nats_route *gateway, struct conn_count *part, uint64_t count)
{
    const uint8_t *blank = memchr(part->name, ' ', part->name_size);
    struct slice id = slice_make(part->name, (size_t)(blank - part->name));
    struct slice name = slice_make(blank + 1, part->name_size - id.size - 1);
    struct conn_count *entry = entry_open(gateway, name);
    if (entry) {
        entry->count += count - part->count;
        if (slice_compare(id, gateway->routes->self.id) < 0)
            entry->preceding += count - part->count;
        part->count = count;
        if (sum(gateway->routes, name))
            trim(gateway->routes->home);
    }
    part->heard_ns = MAX(core_now_ns(gateway->routes->home->core), (uint64_t)1);
    if (part->count == 0)
        entry_free(gateway, part);
}

static void note_region(struct nats_routes *gateways, const struct json_node *event)
{
    const struct json_node *server = json_get(event, "server");
    struct slice id = json_get_string(server, "id"), name = json_get_string(event, "acc");
    int64_t count = json_get_int(event, "conns");
    if (!wire_nats_route_is_word(id) || !wire_nats_route_is_word(name) || count < 0 ||
        count > INT32_MAX)
        return;
    struct text key = {0};
    text_add(&key, id);
    text_add_text(&key, " ");
    text_add(&key, name);
    list_for_each (node, &gateways->all) {
        struct nats_route *gateway = LIST_ENTRY(node, struct nats_route, node);
        bool is_its = !key.failed && gateway->is_peer && gateway->is_solicited &&
                      slice_equal(gateway->info.cluster, json_get_string(server, "cluster"));
        struct conn_count *part = is_its ? entry_open(gateway, text_slice(&key)) : NULL;
        if (part)
            set_part(gateway, part, (uint64_t)count);
    }
    text_deinit(&key);
}

static bool event_arrives(struct bus_service *service, struct bus_message *message)
{
    struct nats *nats = CONTAINER_OF(service, struct nats_routes, conns_events)->home->nats;
    struct slice payload = buf_range_slice(message->payload);
    struct slice json =
        slice_make(payload.data + message->header_size, payload.size - message->header_size);
    struct arena arena;
    struct json_node *root = NULL;
    arena_init(&arena, 0);
    if (nats->gateways && json.size <= BUS_ENVELOPE_SIZE_MAX &&
        json_parse(json, JSON_TREE_UNIQUE, &arena, &root) == ERR_OK)
        note_region(nats->gateways, root);
    arena_deinit(&arena);
    return true;
}

/* Subscribes in the current system account, once an account has a limit. */
static void follow_regions(struct nats_routes *routes)
{
    const struct nats_config *config = routes->home->config;
    const struct nats_account *system = nats_config_account(config, config->system_account);
    struct bus *bus = nats_bus_first(routes->home->nats);
    struct bus_service *events = &routes->conns_events;
    if (!routes->home->nats->gateways || !system ||
        (events->sub && events->account == system->shared->number))
        return;
    bus->ops->unsubscribe(bus, events);
    *events = (struct bus_service){
        .account = system->shared->number, .receive = event_arrives, .reach = BUS_REACH_CLUSTER};
    if (bus->ops->subscribe(bus, SLICE_LITERAL(REGION_EVENTS), events) != ERR_OK)
        log_error(core_logger(routes->home->core), "nats",
                  "cannot count the connections of other regions: out of memory");
}

void nats_route_conns_forget(struct nats_route *gateway, bool is_all)
{
    uint64_t now_ns = core_now_ns(gateway->routes->home->core);
    struct conn_count *entry;
    for (size_t position = 0; (entry = map_next(&gateway->conn_counts, &position)) != NULL;)
        if (entry->count == 0)
            entry_free(gateway, entry);
        else if (entry->heard_ns != 0 && (is_all || entry->heard_ns + SILENCE_NS < now_ns))
            set_part(gateway, entry, 0);
}

/* --- peers and configurations ----------------------------------------------------------------- */

static void subscribe(struct nats_route *route)
{
    struct slice system = route->routes->home->config->system_account;
    struct text line = {0};
    if (!route->is_peer || route->info.peer.is_leat || !wire_nats_route_is_word(system))
        return;
    text_add_text(&line, "RS+ ");
    text_add(&line, system);
    text_add_text(&line, " " EVENTS "\r\n");
    nats_route_send(route, &line);
}

void nats_route_conns_init(struct nats_routes *routes)
{
    routes->conns_endpoint =
        (struct bus_endpoint){.name = SLICE_LITERAL(ENDPOINT), .receive = receive};
    list_init(&routes->conns_endpoint.node);
}

void nats_route_conns_deinit(struct nats_routes *routes)
{
    struct bus *bus = routes->conns_events.sub ? nats_bus_first(routes->home->nats) : NULL;
    list_remove(&routes->conns_endpoint.node);
    if (bus)
        bus->ops->unsubscribe(bus, &routes->conns_events);
}

void nats_route_conns_join(struct nats_route *route)
{
    struct nats_core *home = route->routes->home;
    const struct nats_account_shared *shared;
    size_t position = 0;
    bool has_limit = false;
    while ((shared = map_next(&home->nats->shared_accounts, &position)) != NULL) {
        has_limit |= limit_of(home, shared) < INT64_MAX;
        if (shared->told_count > 0)
            tell(route, shared);
    }
    if (has_limit && nats_route_is_gateway(route))
        follow_regions(home->nats->routes);
    else if (has_limit)
        subscribe(route);
}

void nats_route_conns_leave(struct nats_route *route)
{
    struct conn_count *entry;
    size_t position = 0;
    while ((entry = map_next(&route->conn_counts, &position)) != NULL) {
        entry->count = entry->preceding = 0;
        (void)sum(route->routes, slice_make(entry->name, entry->name_size));
        entry_free(route, entry);
    }
    map_deinit(&route->conn_counts);
}

void nats_route_conns_reload(struct nats_routes *routes)
{
    struct nats_account_shared *shared;
    size_t position = 0;
    bool has_limit = false, has_surplus = false;
    while ((shared = map_next(&routes->home->nats->shared_accounts, &position)) != NULL) {
        has_limit |= limit_of(routes->home, shared) < INT64_MAX;
        has_surplus |= sum(routes, name_of(shared));
        tell_all(routes, shared);
    }
    if (has_surplus)
        trim(routes->home);
    if (has_limit)
        follow_regions(routes);
    list_for_each (node, &routes->all)
        if (has_limit)
            subscribe(LIST_ENTRY(node, struct nats_route, node));
}
