// Creates and looks up the per-account state.
// SPDX-License-Identifier: Apache-2.0
#include "nats/space.h"

#include "nats/exchange.h"

#include <stdlib.h>

static struct nats_tenant *tenant_add(struct nats *nats, struct slice name)
{
    struct nats_tenant *tenant = malloc(sizeof(*tenant) + name.size);
    if (!tenant)
        return NULL;
    *tenant = (struct nats_tenant){.number = nats->tenant_count + 1, .name_size = name.size};
    list_init(&tenant->changed);
    memcpy(tenant->name, name.data, name.size);
    if (!map_put(&nats->tenants, slice_make(tenant->name, name.size), tenant, NULL)) {
        free(tenant);
        return NULL;
    }
    nats->tenant_count++;
    return tenant;
}

enum err nats_space_enroll(struct nats *nats, struct nats_config *config)
{
    struct nats_account *account;
    size_t position = 0;
    while ((account = map_next(&config->accounts, &position)) != NULL) {
        account->tenant = map_get(&nats->tenants, account->name);
        if (!account->tenant)
            account->tenant = tenant_add(nats, account->name);
        if (!account->tenant)
            return ERR_NO_MEMORY;
    }
    uint32_t count = nats->tenant_count + 1;
    const struct nats_account **numbered =
        arena_alloc_array(&config->arena, count, sizeof(struct nats_account *));
    if (!numbered)
        return ERR_NO_MEMORY;
    memset(numbered, 0, count * sizeof(struct nats_account *));
    for (position = 0; (account = map_next(&config->accounts, &position)) != NULL;)
        numbered[account->tenant->number] = account;
    config->numbered = numbered;
    config->numbered_count = count;
    return ERR_OK;
}

void nats_space_free(struct nats *nats)
{
    struct nats_tenant *tenant;
    size_t position = 0;
    while ((tenant = map_next(&nats->tenants, &position)) != NULL)
        free(tenant);
    map_deinit(&nats->tenants);
}

static bool has_room(struct nats_core *home, uint32_t account)
{
    if (account < home->space_count)
        return true;
    uint32_t count = MAX(account + 1, home->space_count * 2);
    struct nats_space **spaces = reallocarray(home->spaces, count, sizeof(struct nats_space *));
    if (!spaces)
        return false;
    memset(spaces + home->space_count, 0,
           (count - home->space_count) * sizeof(struct nats_space *));
    home->spaces = spaces;
    home->space_count = count;
    return true;
}

struct nats_space *nats_space_open(struct nats_core *home, uint32_t account)
{
    struct nats_space *space = nats_space_get(home, account);
    if (space || !has_room(home, account))
        return space;
    space = malloc(sizeof(*space));
    if (!space)
        return NULL;
    *space = (struct nats_space){.home = home, .account = account};
    space->interest = interest_new(&(struct interest_options){
        .seed = {core_random(home->core), core_random(home->core)},
        .budget = reactor_budget(core_reactor(home->core)),
        .announce = nats_exchange_announcer(home->nats, home->core),
        .arg = space,
    });
    if (!space->interest) {
        free(space);
        return NULL;
    }
    home->spaces[account] = space;
    return space;
}

void nats_space_add(struct nats_traffic *sum, const struct nats_traffic *more)
{
    sum->in_messages += more->in_messages;
    sum->in_bytes += more->in_bytes;
    sum->out_messages += more->out_messages;
    sum->out_bytes += more->out_bytes;
}

void nats_space_count(struct nats_traffic *traffic, const struct nats_conn *conn)
{
    traffic->in_messages += conn->in_messages;
    traffic->in_bytes += conn->in_bytes;
    traffic->out_messages += conn->out_messages;
    traffic->out_bytes += conn->out_bytes;
}

void nats_space_deinit(struct nats_core *home)
{
    for (uint32_t i = 0; i < home->space_count; i++) {
        if (home->spaces[i])
            interest_free(home->spaces[i]->interest);
        free(home->spaces[i]);
    }
    free(home->spaces);
}
