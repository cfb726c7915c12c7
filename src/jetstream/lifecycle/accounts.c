// Applies the configured accounts, and subscribes to the API of each.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/lifecycle/accounts.h"

#include <stdlib.h>

#include "jetstream/copy/copy.h"
#include "jetstream/delivery/acks.h"
#include "jetstream/distant/distant.h"
#include "jetstream/lifecycle/early_acks.h"
#include "jetstream/lifecycle/lifecycle.h"
#include "jetstream/stream/account.h"
#include "jetstream/stream/stream.h"

#define GLOBAL "$G"

static bool receive_ack(struct bus_service *service, struct bus_message *message)
{
    const struct jetstream_account *account = CONTAINER_OF(service, struct jetstream_account, acks);
    const struct jetstream_spread_ops *spread = account->js->spread_ops;
    return (spread ? spread->receive_ack : jetstream_early_acks_receive)(service, message) ||
           account->js->upcalls->ack_forward(account, false, message);
}

static bool receive_flow(struct bus_service *service, struct bus_message *message)
{
    const struct jetstream_account *account = CONTAINER_OF(service, struct jetstream_account, flow);
    const struct jetstream_spread_ops *spread = account->js->spread_ops;
    return (spread ? spread->receive_flow : jetstream_acks_receive_flow)(service, message) ||
           account->js->upcalls->ack_forward(account, true, message);
}

/* Lets a single server's account exchange requests and acknowledgements with other regions. */
static void init_gateways(struct jetstream_account *account)
{
    if (!account->js->distant || !account->js->distant->exposes_services)
        return;
    account->acks.receive = receive_ack;
    account->flow.receive = receive_flow;
    if (!account->limits.has_jetstream)
        return;
    jetstream_distant_expose(account->js, &account->api);
    jetstream_distant_expose(account->js, &account->acks);
    jetstream_distant_expose(account->js, &account->flow);
}

/* In a cluster, jetstream/address holds the subscriptions, and calls these services itself. */
static void init_api(struct jetstream_account *account)
{
    account->api.account = account->acks.account = account->flow.account = account->number;
    account->api.receive = account->js->upcalls->api_receive;
    account->acks.receive = jetstream_early_acks_receive;
    account->flow.receive = jetstream_acks_receive_flow;
    const struct jetstream_spread_ops *spread = account->js->spread_ops;
    if (!spread)
        return;
    account->api.receive = spread->receive_api;
    account->acks.receive = spread->receive_ack;
    account->flow.receive = spread->receive_flow;
    account->api.is_on_every_core = account->acks.is_on_every_core = true;
    account->flow.is_on_every_core = true;
}

static enum err subscribe_api(struct jetstream_account *account)
{
    struct bus *bus = account->js->bus;
    enum err err = bus->ops->subscribe(bus, SLICE_LITERAL("$JS.API.>"), &account->api);
    if (!err)
        err = bus->ops->subscribe(bus, SLICE_LITERAL("$JS.ACK.>"), &account->acks);
    return err ? err : bus->ops->subscribe(bus, SLICE_LITERAL("$JS.FC.>"), &account->flow);
}

static void unsubscribe_api(struct jetstream_account *account)
{
    struct bus *bus = account->js->bus;
    bus->ops->unsubscribe(bus, &account->api);
    bus->ops->unsubscribe(bus, &account->acks);
    bus->ops->unsubscribe(bus, &account->flow);
}

/* unseen has the known accounts by name, and loses this one. */
static enum err apply_account(struct jetstream *js, const struct bus_account *now,
                              struct map *unseen)
{
    struct jetstream_account *account = map_remove(unseen, now->name);
    if (!account)
        account = jetstream_account_new(js, now->name);
    if (!account)
        return ERR_NO_MEMORY;
    bool is_new = account->number == UINT32_MAX;
    bool is_enabled = !is_new && now->has_jetstream && !account->limits.has_jetstream;
    bool is_single = jetstream_state_is_single(js);
    account->limits = *now;
    account->limits.name = account->name;
    account->limits.tiers = NULL;
    account->has_tiers = !is_single && now->tiers;
    for (size_t i = 0; account->has_tiers && i < BUS_TIER_COUNT; i++) {
        account->tiers[i] = now->tiers[i];
        account->limits.has_jetstream |= now->tiers[i].has_jetstream;
    }
    if (is_new) {
        account->number = now->number;
        init_api(account);
    }
    if (is_enabled && js->distant && js->distant->exposes_services)
        unsubscribe_api(account); /* it was not announced */
    if (!account->api.sub)
        init_gateways(account);
    enum err err = ERR_OK;
    if (is_single)
        err = account->api.sub ? ERR_OK : subscribe_api(account);
    else if (is_new)
        err = js->upcalls->account_enable(account);
    struct jetstream_stream *stream = is_new ? jetstream_stream_after(account, SLICE_NULL) : NULL;
    for (; stream && !err; stream = jetstream_stream_after(account, stream->name))
        err = stream->store->bind(stream);
    return err;
}

static enum err apply_accounts(struct jetstream *js)
{
    struct bus_account now = bus_account_unlimited();
    now.name = SLICE_LITERAL(GLOBAL);
    now.has_jetstream = true;
    size_t position = 0;
    struct map unseen; /* each pushed JWT leads here, so the list must not be searched each time */
    struct jetstream_account *account = NULL;
    enum err err = ERR_OK;
    map_init(&unseen, 0); /* the names come from the configuration and the operator */
    while (!err && (account = jetstream_account_after(js, account)) != NULL)
        err = map_put(&unseen, account->name, account, NULL) ? ERR_OK : ERR_NO_MEMORY;
    if (!err)
        err = apply_account(js, &now, &unseen);
    while (!err && js->bus->ops->account_next(js->bus, &position, &now))
        err = apply_account(js, &now, &unseen);
    /* The streams of a removed account keep running, so that it finds them if it returns. */
    for (position = 0; !err && (account = map_next(&unseen, &position));)
        if (!jetstream_stream_after(account, SLICE_NULL))
            unsubscribe_api(account);
    map_deinit(&unseen);
    return err;
}

struct jetstream_account *jetstream_accounts_numbered(struct jetstream *js, uint32_t number)
{
    if (!list_empty(&js->account_task.node) && apply_accounts(js) == ERR_OK) {
        core_task_cancel(&js->account_task);
        jetstream_copy_accounts_changed(js);
    }
    struct jetstream_account *account = jetstream_account_after(js, NULL);
    while (account && account->number != number)
        account = jetstream_account_after(js, account);
    return account;
}

static void account_run(struct core *core, struct core_task *task)
{
    struct jetstream *js = CONTAINER_OF(task, struct jetstream, account_task);
    enum err err = apply_accounts(js);
    jetstream_copy_accounts_changed(js);
    if (err)
        log_error(core_logger(core), "jetstream", "cannot enable JetStream for an account error=%s",
                  err_text(err));
}

enum err jetstream_accounts_open(struct jetstream *js)
{
    core_task_init(&js->account_task, account_run);
    js->users_generation = 1;
    enum err err = apply_accounts(js);
    js->global = jetstream_account_after(js, NULL);
    return err;
}

void jetstream_accounts_close(struct jetstream *js)
{
    struct list *node;
    core_task_cancel(&js->account_task);
    while ((node = list_pop_front(&js->accounts))) {
        struct jetstream_account *account = LIST_ENTRY(node, struct jetstream_account, node);
        struct jetstream_stream *stream;
        unsubscribe_api(account);
        while ((stream = jetstream_stream_after(account, SLICE_NULL)))
            jetstream_lifecycle_close(stream);
        free(account);
    }
}
