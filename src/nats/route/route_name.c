// Follows each address of a configured route whose name has several.
// SPDX-License-Identifier: Apache-2.0
//
// One name may stand for all servers, as a headless service does. The configured seed reaches only
// the first address that answers, which is usually this server's own. The name is then looked up,
// and each address of that family gets a seed with the same host and port.
#include <arpa/inet.h>

#include "lib/base/backoff.h"
#include "lib/base/units.h"
#include "nats/delivery/describe.h"
#include "nats/route/route.h"

#define PAUSE_MS_MAX (UINT64_C(16) * DNS_CACHE_TTL_MS) /* between lookups */

static bool is_address_of(const struct nats_seed *each, const struct nats_seed *seed)
{
    return each->kind == NATS_SEED_ADDRESS && each->port == seed->port &&
           strcmp(each->host, seed->host) == 0;
}

/* Returns the configured seed to which the seed belongs, which may be itself. */
static struct nats_seed *configured_of(const struct nats_seed *seed)
{
    list_for_each (node, &seed->routes->seeds) {
        struct nats_seed *each = LIST_ENTRY(node, struct nats_seed, node);
        if (each->kind == NATS_SEED_CONFIGURED && (each == seed || is_address_of(seed, each)))
            return each;
    }
    return NULL;
}

bool nats_route_name_is_shared(const struct nats_seed *seed)
{
    const struct nats_seed *configured = configured_of(seed);
    return configured && configured->name.is_shared;
}

bool nats_route_name_is_exclusive(const struct nats_seed *seed)
{
    list_for_each (node, &seed->routes->seeds) {
        const struct nats_seed *each = LIST_ENTRY(node, struct nats_seed, node);
        if (is_address_of(each, seed) && !nats_route_seed_is_connected(each))
            return false;
    }
    return !seed->name.is_pending && !seed->name.is_shared;
}

/* --- lookups ---------------------------------------------------------------------------------- */

struct addresses {
    char texts[DNS_CACHE_ADDRESSES_MAX][INET6_ADDRSTRLEN];
    size_t count;
};

/* Returns whether the address was in the set. */
static bool addresses_remove(struct addresses *set, const char *address)
{
    for (size_t i = 0; i < set->count; i++) {
        if (strcmp(set->texts[i], address) != 0)
            continue;
        memmove(set->texts[i], set->texts[--set->count], sizeof(set->texts[i]));
        return true;
    }
    return false;
}

/* A route stays open when its address leaves the name. */
static void follow(struct nats_seed *seed, struct addresses *found)
{
    list_for_each_safe (node, following, &seed->routes->seeds) {
        struct nats_seed *each = LIST_ENTRY(node, struct nats_seed, node);
        if (is_address_of(each, seed) && !addresses_remove(found, each->address))
            nats_route_seed_remove(each);
    }
    for (size_t i = 0; i < found->count; i++) {
        struct nats_seed *added = nats_route_seed_add(seed->routes, NATS_SEED_ADDRESS,
                                                      slice_text(seed->host), seed->port);
        if (added) /* otherwise the next lookup adds it */
            memcpy(added->address, found->texts[i], sizeof(added->address));
    }
}

static void looked_up(struct dns_cache_wait *wait, const struct sockaddr_storage *addresses,
                      int count)
{
    struct nats_seed *seed = CONTAINER_OF(wait, struct nats_seed, name.wait);
    struct core *core = seed->routes->home->core;
    struct addresses found = {0};
    list_init(&wait->node);
    if (conn_is_shutdown(core_reactor(core)))
        return;
    for (int i = 0; i < count; i++) {
        char text[INET6_ADDRSTRLEN] = "";
        if (addresses[i].ss_family != seed->name.family)
            continue;
        (void)nats_describe_address(&addresses[i], text);
        (void)addresses_remove(&found, text);
        memcpy(found.texts[found.count++], text, sizeof(text));
    }
    bool has_several = found.count > 1 || seed->name.is_shared;
    found.count = has_several ? found.count : 0;
    if (count > 0)
        follow(seed, &found);
    /* A name with only this server's address may gain those of the others when they start. */
    if (has_several || count <= 0 || slice_equal(text_slice(&seed->id), seed->routes->self.id)) {
        uint64_t pause_ms = backoff_delay(DNS_CACHE_TTL_MS, PAUSE_MS_MAX, seed->name.count);
        seed->name.count += seed->routes->peer_count > 0 && pause_ms < PAUSE_MS_MAX;
        core_timer_set(core, &seed->name.timer, core_now_ns(core) + pause_ms * NS_PER_MS);
    }
    if (seed->name.is_pending) {
        seed->name.is_pending = false;
        nats_route_seed_notify(seed);
    }
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct nats_seed *seed = CONTAINER_OF(timer, struct nats_seed, name.timer);
    if (conn_is_shutdown(core_reactor(core)))
        return;
    dns_cache_cancel(&seed->name.wait);
    if (!dns_cache_resolve(core, seed->host, &seed->name.wait))
        looked_up(&seed->name.wait, NULL, 0);
}

static bool has_name(const struct nats_seed *seed)
{
    struct in_addr address;
    return seed->kind == NATS_SEED_CONFIGURED && !strchr(seed->host, ':') &&
           inet_pton(AF_INET, seed->host, &address) != 1;
}

void nats_route_name_init(struct nats_seed *seed)
{
    list_init(&seed->name.wait.node);
    seed->name.wait.done = looked_up;
    seed->name.is_pending = has_name(seed);
    core_timer_init(&seed->name.timer, timer_run);
}

void nats_route_name_deinit(struct nats_seed *seed)
{
    dns_cache_cancel(&seed->name.wait);
    core_timer_cancel(seed->routes->home->core, &seed->name.timer);
}

/* --- servers ---------------------------------------------------------------------------------- */

static bool leads_elsewhere(const struct nats_seed *each, const struct nats_seed *seed)
{
    return nats_route_seed_is_connected(each) &&
           !slice_equal(text_slice(&each->id), text_slice(&seed->id));
}

void nats_route_name_identified(struct nats_seed *seed)
{
    struct nats_routes *routes = seed->routes;
    struct nats_seed *configured = configured_of(seed);
    if (has_name(seed)) {
        seed->name.family = seed->route->peer_address.ss_family;
        core_timer_set(routes->home->core, &seed->name.timer, 0);
    }
    if (!configured || configured->name.is_shared)
        return;
    list_for_each (node, &routes->seeds) {
        const struct nats_seed *each = LIST_ENTRY(node, struct nats_seed, node);
        if (!is_address_of(each, seed) || !leads_elsewhere(each, seed))
            continue;
        configured->name.is_shared = true;
        nats_route_seed_notify(each);
        return;
    }
}

void nats_route_name_refresh(struct nats_routes *routes)
{
    list_for_each (node, &routes->seeds) {
        struct nats_seed *seed = LIST_ENTRY(node, struct nats_seed, node);
        seed->name.count = 0;
        if (core_timer_is_set(&seed->name.timer))
            core_timer_set(routes->home->core, &seed->name.timer, 0);
        if (seed->kind == NATS_SEED_ADDRESS && core_timer_is_set(&seed->timer))
            core_timer_set(routes->home->core, &seed->timer, 0);
    }
}
