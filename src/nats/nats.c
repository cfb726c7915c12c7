// Opens the NATS room: its parts, and their state on each core.
// SPDX-License-Identifier: Apache-2.0
#include "nats/nats.h"

#include <stdlib.h>

#include "broker/authorizer.h"
#include "lib/os/zones.h"
#include "nats/bus.h"
#include "nats/client/callout.h"
#include "nats/client/client.h"
#include "nats/client/creator.h"
#include "nats/client/websocket.h"
#include "nats/delivery/account_import.h"
#include "nats/delivery/account_state.h"
#include "nats/delivery/authorizer.h"
#include "nats/delivery/bound.h"
#include "nats/delivery/move.h"
#include "nats/delivery/output.h"
#include "nats/delivery/pace.h"
#include "nats/delivery/queue_load.h"
#include "nats/delivery/streams.h"
#include "nats/evict.h"
#include "nats/gateway/gateway.h"
#include "nats/lame.h"
#include "nats/leaf/leaf.h"
#include "nats/reload.h"
#include "nats/report/closed.h"
#include "nats/report/events.h"
#include "nats/resolver/resolver.h"
#include "nats/route/route.h"
#include "nats/view/view_live.h"

static void urls_changed(struct nats_core *home)
{
    nats_info_update_urls(home);
    nats_leaf_update_urls(home);
}

static const struct nats_ops ops = {
    .interest_complete = nats_view_reader_listening,
    .view_unsubscribed = nats_view_live_recheck,
    .topic_rebound = nats_view_live_rebound,
    .interest_changed = nats_route_announce,
    .interest_requested = nats_route_interest_tell,
    .leaf_interest_changed = nats_leaf_interest_change,
    .leaf_has_members = nats_leaf_interest_has_members,
    .urls_changed = urls_changed,
    .limit_exceeded = nats_connect_trim,
    .config_resolved = nats_reload_apply,
};

static bool core_open(struct nats *nats, struct core *core)
{
    struct nats_core *home = &nats->cores[core_id(core)];
    unsigned count = nats->core_count;
    struct interest_options interest = {
        .seed = {core_random(core), core_random(core)},
        .budget = reactor_budget(nats->options.reactor),
        .announce = nats_bus_announce,
        .arg = &home->global,
        .omits_private = core_id(core) != 0, /* a service on every core counts once */
    };
    home->nats = nats;
    home->core = core;
    home->announce = interest.announce;
    home->config = nats_config_ref(nats->options.config);
    nats_authorizer_configure(home);
    broker_authorizer_binding_set_logins(core, nats_creator_check_binding);
    home->view_interest = interest_new(&interest);
    interest.tap = nats_bound_find;
    home->is_guarded = broker_authorizer_is_enabled(core);
    home->shares_replies =
        home->is_guarded && strcmp(broker_settings_now(core)->nats_replies, "shared") == 0;
    home->global.home = home;
    home->global.view_prefix = nats->view_prefix;
    home->global.interest = interest_new(&interest);
    home->listeners = calloc(count, sizeof(*home->listeners));
    home->announcements = calloc(count, sizeof(*home->announcements));
    home->filter_serials = calloc(count, sizeof(*home->filter_serials));
    home->parcels = calloc(count, sizeof(*home->parcels));
    nats_account_import_init(home);
    nats_output_init(home);
    map_init(&home->zones, core_random(core));
    list_init(&home->conns);
    list_init(&home->arrivals);
    list_init(&home->leavings);
    list_init(&home->switched);
    home->view = nats_view_live_core_new();
    core_task_init(&home->announce_task, nats_announce_run);
    core_slot_set(core, CORE_SLOT_NATS, home);
    /* Connections begin on core 0. */
    home->is_listening = core_id(core) == 0;
    if (core_id(core) != 0 && home->listeners) {
        home->listeners[0] = true;
        home->listener_count = 1;
    }
    if (!nats_pace_init(home) || !nats_peers_open(home))
        return false;
    if (home->config->is_least_loaded)
        home->loads = nats_queue_load_new(interest.budget, core_random(core));
    home->has_queue_rules = home->peers || home->loads || nats->leaves;
    home->streams = home->is_guarded ? nats_streams_new(home) : NULL;
    return nats_bound_open(home) == ERR_OK && (home->streams || !home->is_guarded) &&
           home->global.interest && home->view_interest && home->listeners && home->announcements &&
           home->filter_serials && home->parcels && home->view &&
           (home->loads || !home->config->is_least_loaded);
}

static void core_close(struct nats_core *home)
{
    if (!home->nats)
        return;
    security_throttle_deinit(&home->throttle);
    nats_move_close(home);
    nats_peers_close(home);
    nats_queue_load_free(home->loads);
    nats_account_import_deinit(home);
    nats_output_deinit(home);
    nats_pace_deinit(home);
    nats_deliver_deinit(home);
    nats_parcel_deinit(home);
    nats_announce_deinit(home);
    nats_streams_free(home->streams);
    nats_bound_close(home);
    interest_free(home->global.interest);
    nats_account_state_deinit(home);
    interest_free(home->view_interest);
    os_zones_deinit(&home->zones);
    nats_config_unref(home->config);
    /* Services of the server have unsubscribed after the cores' last turn. */
    core_task_cancel(&home->announce_task);
    nats_view_live_core_free(home->view);
    core_slot_set(home->core, CORE_SLOT_NATS, NULL);
}

enum err nats_open(const struct nats_options *options, struct nats **out)
{
    unsigned count = reactor_core_count(options->reactor);
    struct nats *nats = calloc(1, sizeof(*nats));
    struct nats_core *cores = calloc(count, sizeof(*cores));
    if (!nats || !cores) {
        free(nats);
        free(cores);
        return ERR_NO_MEMORY;
    }
    nats->options = *options;
    (void)nats_config_ref(options->config);
    nats->cores = cores;
    nats->core_count = count;
    nats->ops = &ops;
    map_init(&nats->shared_accounts, core_random(reactor_core(options->reactor, 0)));
    struct slice prefix = options->config->view_prefix;
    CHECK(prefix.size <= sizeof(nats->view_prefix_text));
    if (prefix.data)
        nats->view_prefix =
            slice_make(memcpy(nats->view_prefix_text, prefix.data, prefix.size), prefix.size);
    nats->opened_ms = core_wall_ms(reactor_core(options->reactor, 0));
    nats->configured_ms = nats->opened_ms;
    nats->opened_ns = core_now_ns(reactor_core(options->reactor, 0));
    if (options->config->websocket.is_on)
        nats->ws.config = nats_config_ref(options->config);
    if (nats_info_make_keys(nats, core_os(reactor_core(options->reactor, 0))) != ERR_OK ||
        nats_views_add(nats, options->config) != ERR_OK || nats_bus_open(nats) != ERR_OK ||
        nats_leaf_open(nats) != ERR_OK || nats_route_open(nats) != ERR_OK ||
        nats_gateway_open(nats) != ERR_OK || nats_callout_open(nats) != ERR_OK ||
        nats_events_open(nats) != ERR_OK || nats_closed_init(nats) != ERR_OK) {
        nats_close(nats);
        return ERR_NO_MEMORY;
    }
    for (unsigned i = 0; i < count; i++) {
        if (core_open(nats, reactor_core(options->reactor, i)))
            continue;
        nats_close(nats);
        return ERR_NO_MEMORY;
    }
    if (nats_account_state_attach(nats, options->config) != ERR_OK ||
        nats_view_live_open(nats) != ERR_OK || nats_evict_open(nats) != ERR_OK) {
        nats_close(nats);
        return ERR_NO_MEMORY;
    }
    nats->resolver = nats_resolver_new(nats);
    if (!nats->resolver) {
        nats_close(nats);
        return ERR_NO_MEMORY;
    }
    if (nats->routes)
        nats_route_announce_imports(nats->routes);
    (void)nats_resolver_configure(nats->resolver, options->config);
    *out = nats;
    return ERR_OK;
}

void nats_close(struct nats *nats)
{
    nats_leaf_close(nats);
    nats_evict_close(nats);
    nats_resolver_stop(nats->resolver);
    nats_gateway_close(nats);
    nats_route_close(nats);
    nats_resolver_free(nats->resolver);
    nats_view_live_close(nats);
    nats_callout_close(nats);
    nats_creator_close(nats);
    nats_events_close(nats);
    nats_bus_close(nats);
    for (unsigned i = 0; i < nats->core_count; i++)
        core_close(&nats->cores[i]);
    nats_lame_free(nats);
    nats_closed_deinit(nats);
    security_tls_unref(nats->tls);
    nats_websocket_close(nats);
    nats_config_unref(nats->options.config);
    nats_account_state_free(nats);
    free(nats->cores);
    free(nats);
}

struct bus *nats_bus(struct nats *nats)
{
    return nats_bus_first(nats);
}

struct nats_config *nats_config_now(const struct nats *nats)
{
    return nats_config_ref(nats->cores[0].config);
}

const char *nats_id(const struct nats *nats)
{
    return nats->id;
}
