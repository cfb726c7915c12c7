// Account state: each account has its own subject space and its own interest on every core.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "nats/delivery/conn.h"

/* The state of an account that all cores share; it exists until the server stops. */
struct nats_account_shared {
    _Atomic uint32_t conn_count;
    /* For an account with a limit on connections; see route_conns.c. */
    _Atomic uint32_t remote_count;    /* its connections on all other servers */
    _Atomic uint32_t preceding_count; /* those on the peers that keep theirs in a conflict */
    _Atomic bool is_notice_sent;
    struct core_message notice; /* notifies core 0 that conn_count has changed */
    uint32_t told_count;        /* core 0: the count last sent to the peers */
    uint32_t number;            /* identifies the account in messages between cores; $G is 0 */
    struct list changed;        /* core 0: list node for events.c */
    size_t name_size;
    uint8_t name[] COUNTED_BY(name_size);
};

/* Attaches the shared state to each account. Core 0, before other cores see the configuration. */
enum err nats_account_state_attach(struct nats *nats, struct nats_config *config);
/* Returns the account's state on this core, or NULL if the core knows no subscription in it. */
static inline struct nats_account_state *nats_account_state_get(struct nats_core *home,
                                                                uint32_t account)
{
    if (account == 0)
        return &home->global;
    return account < home->account_state_count ? home->account_states[account] : NULL;
}
/* The same, but creates the state if it is missing. Returns NULL if out of memory. */
struct nats_account_state *nats_account_state_open(struct nats_core *home, uint32_t account);
/* Returns the import routes through which messages leave the account, or NULL. */
static inline const struct nats_import_route *
nats_account_state_routes(const struct nats_core *home, uint32_t account)
{
    const struct nats_config *config = home->config;
    return account < config->numbered_count && config->numbered[account]
               ? config->numbered[account]->import_routes
               : NULL;
}
/* Returns the account's name, or a null slice if this core's configuration lacks the account. */
static inline struct slice nats_account_state_name(const struct nats_core *home, uint32_t account)
{
    const struct nats_config *config = home->config;
    if (account == 0)
        return SLICE_LITERAL(SECURITY_ACCOUNT_GLOBAL);
    return account < config->numbered_count && config->numbered[account]
               ? config->numbered[account]->name
               : SLICE_NULL;
}
void nats_account_state_sum_traffic(struct nats_traffic *sum, const struct nats_traffic *more);
/* Adds the traffic of a connection. */
void nats_account_state_count_conn(struct nats_traffic *traffic, const struct nats_conn *conn);
/* Call after all subscriptions are removed. */
void nats_account_state_deinit(struct nats_core *home);
void nats_account_state_free(struct nats *nats);
