// Per-account statistics: connections, subscriptions and messages, summed over all cores.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/json/json.h"
#include "nats/delivery/conn.h"

struct nats_account_stat {
    uint64_t conns; /* of clients, currently open */
    uint64_t leaves;
    uint64_t slow_consumers;
    struct nats_traffic traffic;
    struct interest_stats interest;
};

struct nats_account_stats {
    uint32_t count;
    struct nats_account_stat accounts[]; /* indexed by account number; $G is 0 */
};

/* Called on core 0. The statistics are valid during the call, and NULL if out of memory. */
typedef void (*nats_account_stats_fn)(void *arg, const struct nats_account_stats *counts);

/* Core 0. Collects the statistics from each core in turn. */
void nats_account_stats_collect(struct nats *nats, nats_account_stats_fn fn, void *arg);
/* Returns NULL if the account was added after the collection started. */
static inline const struct nats_account_stat *
nats_account_stats_get(const struct nats_account_stats *counts, uint32_t account)
{
    return account < counts->count ? &counts->accounts[account] : NULL;
}
/* Adds the members of nats-server's AccountStat, without braces. */
void nats_account_stats_write(const struct nats_account_stat *account, struct slice name,
                              struct json_writer *w);
/* Adds the members of nats-server's SublistStats, without braces. */
void nats_account_stats_write_sublist(const struct interest_stats *stats, struct json_writer *w);
