// Collects per-account statistics from each core in turn.
// SPDX-License-Identifier: Apache-2.0
#include "nats/report/account_stats.h"

#include <stdlib.h>

#include "nats/delivery/account_state.h"

struct walk {
    struct core_message message;
    struct nats *nats;
    unsigned next; /* next core to visit */
    nats_account_stats_fn fn;
    void *arg;
    struct nats_account_stats counts;
};

static void add_account(struct nats_account_stat *account, const struct nats_account_state *acc)
{
    struct interest_stats stats;
    interest_stats(acc->interest, &stats);
    account->slow_consumers += acc->slow_consumers;
    nats_account_state_sum_traffic(&account->traffic, &acc->past);
    account->interest.subs += stats.subs;
    account->interest.inserts += stats.inserts;
    account->interest.removes += stats.removes;
    account->interest.matches += stats.matches;
    account->interest.cache_hits += stats.cache_hits;
    account->interest.cache_entries += stats.cache_entries;
}

static void walk_step(struct core *core, struct core_message *message)
{
    struct walk *walk = CONTAINER_OF(message, struct walk, message);
    struct nats_core *home = nats_state_of(core);
    if (walk->next > walk->nats->core_count) {
        walk->fn(walk->arg, &walk->counts);
        free(walk);
        return;
    }
    for (uint32_t i = 0; i < walk->counts.count; i++) {
        const struct nats_account_state *acc = nats_account_state_get(home, i);
        if (acc)
            add_account(&walk->counts.accounts[i], acc);
    }
    list_for_each (node, &home->conns) {
        const struct nats_conn *conn = LIST_ENTRY(node, struct nats_conn, node);
        if (conn->account >= walk->counts.count || !nats_conn_is_open(conn))
            continue;
        walk->counts.accounts[conn->account].conns += !nats_config_is_leaf(conn->kind);
        walk->counts.accounts[conn->account].leaves +=
            nats_config_is_leaf(conn->kind) && conn->leaf;
        nats_account_state_count_conn(&walk->counts.accounts[conn->account].traffic, conn);
    }
    unsigned to = walk->next++;
    core_send(core, to < walk->nats->core_count ? to : 0, message);
}

void nats_account_stats_collect(struct nats *nats, nats_account_stats_fn fn, void *arg)
{
    uint32_t count = nats->shared_count + 1;
    struct walk *walk = calloc(1, sizeof(*walk) + count * sizeof(struct nats_account_stat));
    if (!walk) {
        fn(arg, NULL);
        return;
    }
    walk->message.run = walk_step;
    walk->nats = nats;
    walk->next = 1;
    walk->fn = fn;
    walk->arg = arg;
    walk->counts.count = count;
    core_send(nats->cores[0].core, 0, &walk->message);
}

static void add_traffic(struct json_writer *w, const char *key, uint64_t messages, uint64_t bytes)
{
    struct slice none = SLICE_LITERAL("{\"msgs\":0,\"bytes\":0}");
    json_object(w, key);
    json_uint(w, "msgs", messages);
    json_uint(w, "bytes", bytes);
    json_raw(w, "gateways", none);
    json_raw(w, "routes", none);
    json_raw(w, "leafs", none);
    json_end(w);
}

void nats_account_stats_write(const struct nats_account_stat *account, struct slice name,
                              struct json_writer *w)
{
    const struct nats_traffic *traffic = &account->traffic;
    json_string(w, "acc", name);
    json_string(w, "name", name);
    json_uint(w, "conns", account->conns);
    json_uint(w, "leafnodes", account->leaves);
    json_uint(w, "total_conns", account->conns + account->leaves);
    json_uint(w, "num_subscriptions", account->interest.subs);
    add_traffic(w, "sent", traffic->out_messages, traffic->out_bytes);
    add_traffic(w, "received", traffic->in_messages, traffic->in_bytes);
    json_uint(w, "slow_consumers", account->slow_consumers);
}

void nats_account_stats_write_sublist(const struct interest_stats *stats, struct json_writer *w)
{
    json_uint(w, "num_subscriptions", stats->subs);
    json_uint(w, "num_cache", stats->cache_entries);
    json_uint(w, "num_inserts", stats->inserts);
    json_uint(w, "num_removes", stats->removes);
    json_uint(w, "num_matches", stats->matches);
    JSON_FORMAT(w, "cache_hit_rate", "%g",
                stats->matches > 0 ? (double)stats->cache_hits / (double)stats->matches : 0.0);
}
