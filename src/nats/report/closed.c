// Remembers closed connections, bounded in number and bytes.
// SPDX-License-Identifier: Apache-2.0
#include "nats/report/closed.h"
#include "nats/delivery/share.h"

#include <stdlib.h>

#include "lib/base/shrinkable.h"

#define CLOSED_SIZE_MAX SHRINKABLE("nats: bytes of closed connections", (size_t)8 << 20, 4096)
/* Longer lists would displace many other connections, and take long to copy. */
#define CLOSED_SUBS_MAX     256
#define CLOSED_BUDGET_SHARE 32 /* of the budget at most */

struct nats_sub_facts nats_closed_sub_facts(const struct nats_sub *sub)
{
    return (struct nats_sub_facts){
        interest_subject(&sub->interest), nats_share_group_name(interest_queue(&sub->interest)),
        nats_conn_sid(sub), sub->delivered, sub->conn->delivery ? 0 : sub->max};
}

/* --- core 0 ----------------------------------------------------------------------------------- */

static void closed_free(struct nats *nats, struct nats_closed *closed)
{
    budget_release(reactor_budget(nats->options.reactor), closed->size_bytes);
    free(closed);
}

static void forget_oldest(struct nats *nats)
{
    struct nats_closed_ring *ring = nats->closed;
    struct nats_closed *oldest =
        LIST_ENTRY(list_pop_front(&ring->entries), struct nats_closed, node);
    ring->count--;
    ring->size_bytes -= oldest->size_bytes;
    closed_free(nats, oldest);
}

static void closed_arrive(struct core *core, struct core_message *message)
{
    struct nats_closed *closed = CONTAINER_OF(message, struct nats_closed, message);
    struct nats_core *home = nats_state_of(core);
    struct nats_closed_ring *ring = home->nats->closed;
    size_t share = reactor_budget(home->nats->options.reactor)->size_max / CLOSED_BUDGET_SHARE;
    list_push_back(&ring->entries, &closed->node);
    ring->count++;
    ring->size_bytes += closed->size_bytes;
    while (ring->count > home->config->closed_clients_max ||
           ring->size_bytes > MIN(CLOSED_SIZE_MAX, share))
        forget_oldest(home->nats);
}

enum err nats_closed_init(struct nats *nats)
{
    nats->closed = calloc(1, sizeof(*nats->closed));
    if (!nats->closed)
        return ERR_NO_MEMORY;
    list_init(&nats->closed->entries);
    return ERR_OK;
}

void nats_closed_deinit(struct nats *nats)
{
    while (nats->closed && nats->closed->count > 0)
        forget_oldest(nats);
    free(nats->closed);
}

/* --- the connection's core -------------------------------------------------------------------- */

static void keep_text(struct slice *text, uint8_t **at)
{
    *at = slice_put(*at, *text);
    text->data = *at - text->size;
}

void nats_closed_add(const struct nats_conn *conn, enum nats_reason reason)
{
    struct nats *nats = conn->home->nats;
    struct nats_conn_facts facts;
    nats_describe_conn(conn, &facts);
    facts.reason = reason;
    struct slice *const texts[] = {&facts.name, &facts.lang, &facts.version, &facts.user,
                                   &facts.account};
    size_t size = sizeof(struct nats_closed);
    for (size_t i = 0; i < COUNT_OF(texts); i++)
        size += texts[i]->size;
    size_t sub_count = conn->subs.count <= CLOSED_SUBS_MAX ? conn->subs.count : 0;
    struct nats_sids_walk walk = {0};
    for (size_t i = 0; i < sub_count; i++)
        size += sizeof(struct nats_sub_facts) +
                nats_conn_sub_text_size(nats_sids_next(&conn->subs, &walk));
    struct budget *budget = reactor_budget(nats->options.reactor);
    if (!budget_charge(budget, size))
        return;
    struct nats_closed *closed = malloc(size);
    if (!closed) {
        budget_release(budget, size);
        return;
    }
    uint8_t *at = (uint8_t *)(closed->subs + sub_count);
    for (size_t i = 0; i < COUNT_OF(texts); i++)
        keep_text(texts[i], &at);
    walk = (struct nats_sids_walk){0};
    for (struct nats_sub_facts *sub = closed->subs; sub < closed->subs + sub_count; sub++) {
        *sub = nats_closed_sub_facts(nats_sids_next(&conn->subs, &walk));
        keep_text(&sub->subject, &at);
        keep_text(&sub->queue, &at);
        keep_text(&sub->sid, &at);
    }
    facts.subs = sub_count > 0 ? closed->subs : NULL;
    closed->facts = facts;
    closed->size_bytes = size;
    closed->message.run = closed_arrive;
    list_init(&closed->node);
    core_send(conn->home->core, 0, &closed->message);
}
