// Creates and looks up the per-account state.
// SPDX-License-Identifier: Apache-2.0
#include "nats/delivery/account_state.h"

#include <stdlib.h>

static struct nats_account_shared *shared_add(struct nats *nats, struct slice name)
{
    struct nats_account_shared *shared = malloc(sizeof(*shared) + name.size);
    if (!shared)
        return NULL;
    *shared =
        (struct nats_account_shared){.number = nats->shared_count + 1, .name_size = name.size};
    list_init(&shared->changed);
    memcpy(shared->name, name.data, name.size);
    if (!map_put(&nats->shared_accounts, slice_make(shared->name, name.size), shared, NULL)) {
        free(shared);
        return NULL;
    }
    nats->shared_count++;
    return shared;
}

enum err nats_account_state_attach(struct nats *nats, struct nats_config *config)
{
    struct nats_account *account;
    size_t position = 0;
    while ((account = map_next(&config->accounts, &position)) != NULL) {
        account->shared = map_get(&nats->shared_accounts, account->name);
        if (!account->shared)
            account->shared = shared_add(nats, account->name);
        if (!account->shared)
            return ERR_NO_MEMORY;
    }
    uint32_t count = nats->shared_count + 1;
    const struct nats_account **numbered =
        arena_alloc_array(&config->arena, count, sizeof(struct nats_account *));
    if (!numbered)
        return ERR_NO_MEMORY;
    memset(numbered, 0, count * sizeof(struct nats_account *));
    for (position = 0; (account = map_next(&config->accounts, &position)) != NULL;)
        numbered[account->shared->number] = account;
    config->numbered = numbered;
    config->numbered_count = count;
    return ERR_OK;
}

void nats_account_state_free(struct nats *nats)
{
    struct nats_account_shared *shared;
    size_t position = 0;
    while ((shared = map_next(&nats->shared_accounts, &position)) != NULL)
        free(shared);
    map_deinit(&nats->shared_accounts);
}

static bool has_room(struct nats_core *home, uint32_t account)
{
    if (account < home->account_state_count)
        return true;
    uint32_t count = MAX(account + 1, home->account_state_count * 2);
    struct nats_account_state **account_states =
        reallocarray(home->account_states, count, sizeof(struct nats_account_state *));
    if (!account_states)
        return false;
    memset(account_states + home->account_state_count, 0,
           (count - home->account_state_count) * sizeof(struct nats_account_state *));
    home->account_states = account_states;
    home->account_state_count = count;
    return true;
}

struct nats_account_state *nats_account_state_open(struct nats_core *home, uint32_t account)
{
    struct nats_account_state *acc = nats_account_state_get(home, account);
    if (acc || !has_room(home, account))
        return acc;
    acc = malloc(sizeof(*acc));
    if (!acc)
        return NULL;
    *acc = (struct nats_account_state){.home = home, .account = account};
    acc->interest = interest_new(&(struct interest_options){
        .seed = {core_random(home->core), core_random(home->core)},
        .budget = reactor_budget(core_reactor(home->core)),
        .announce = home->announce,
        .arg = acc,
        .omits_private = core_id(home->core) != 0,
    });
    if (!acc->interest) {
        free(acc);
        return NULL;
    }
    home->account_states[account] = acc;
    return acc;
}

void nats_account_state_sum_traffic(struct nats_traffic *sum, const struct nats_traffic *more)
{
    sum->in_messages += more->in_messages;
    sum->in_bytes += more->in_bytes;
    sum->out_messages += more->out_messages;
    sum->out_bytes += more->out_bytes;
}

void nats_account_state_count_conn(struct nats_traffic *traffic, const struct nats_conn *conn)
{
    traffic->in_messages += conn->in_messages;
    traffic->in_bytes += conn->in_bytes;
    traffic->out_messages += conn->out_messages;
    traffic->out_bytes += conn->out_bytes;
}

void nats_account_state_deinit(struct nats_core *home)
{
    for (uint32_t i = 0; i < home->account_state_count; i++) {
        if (home->account_states[i])
            interest_free(home->account_states[i]->interest);
        free(home->account_states[i]);
    }
    free(home->account_states);
}
