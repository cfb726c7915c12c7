// Per-account statistics: connections, subscriptions and messages, summed over all cores.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "nats/conn.h"

struct nats_tally_account {
    uint64_t conns; /* currently open */
    uint64_t slow_consumers;
    struct nats_traffic traffic;
    struct interest_stats interest;
};

struct nats_tally {
    uint32_t count;
    struct nats_tally_account accounts[]; /* indexed by account number; $G is 0 */
};

/* Called on core 0. The statistics are valid during the call, and NULL if out of memory. */
typedef void (*nats_tally_fn)(void *arg, const struct nats_tally *tally);

/* Core 0. Collects the statistics from each core in turn. */
void nats_tally_take(struct nats *nats, nats_tally_fn fn, void *arg);
/* Returns NULL if the account was added after the collection started. */
static inline const struct nats_tally_account *nats_tally_get(const struct nats_tally *tally,
                                                              uint32_t account)
{
    return account < tally->count ? &tally->accounts[account] : NULL;
}
/* Adds the members of nats-server's AccountStat, without braces. */
void nats_tally_write(const struct nats_tally_account *account, struct slice name,
                      struct text *out);
