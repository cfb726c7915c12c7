// Passes a delivery through the places of its queue group in ascending order.
// SPDX-License-Identifier: Apache-2.0
#include "nats/delivery/queue_sweep.h"

#include "lib/base/slice_prefix.h"
#include "nats/delivery/peers.h"

bool nats_queue_sweep_is_pushed(const struct nats_message *message)
{
    return message->asker != 0 && message->to.data && message->leaf == 0 &&
           !(message->via & (NATS_VIA_ANSWER | NATS_VIA_DISTANT)) &&
           slice_has_prefix_text(message->reply, "$JS.ACK.");
}

/* Passes the message to the first core with members before this one, or after it. */
static bool pass_to_core(struct nats_core *home, const struct nats_message *message,
                         const struct interest_group *group, bool precedes)
{
    uint32_t first = home->nats->core_count, own = core_id(home->core);
    for (uint32_t i = 0; i < group->remote_count; i++)
        if ((group->remotes[i].core < own) == precedes)
            first = MIN(first, (uint32_t)group->remotes[i].core);
    return first < home->nats->core_count && nats_parcel_add(home, first, message, group->name);
}

/* The same for the peers, by their server ids. */
static bool pass_to_node(struct nats_core *home, struct nats_message *message,
                         const struct interest_group *group, bool precedes)
{
    const struct nats_link *first = NULL;
    struct slice own = slice_make(home->nats->id, NATS_ID_SIZE);
    for (uint32_t i = 0; home->peers && i < group->remote_count; i++) {
        const struct nats_link *link = home->peers->places[group->remotes[i].core];
        if (link && (slice_compare(link->peer.id, own) < 0) == precedes &&
            (!first || slice_compare(link->peer.id, first->peer.id) < 0) &&
            nats_peers_admits(home, link->place, message, group->name))
            first = link;
    }
    if (!first)
        return false;
    nats_peers_add(home->peers, first->place, group->name);
    nats_peers_send(home, message);
    return true;
}

bool nats_queue_sweep(struct nats_core *home, struct nats_message *message,
                      const struct interest_group *group, enum nats_queue_scope scope)
{
    /* The first core has already looked for other places, and a far group has its own round. */
    if (scope == NATS_QUEUE_CLUSTER || !home->is_guarded || !nats_queue_sweep_is_pushed(message) ||
        nats_leaves_is_far(group->name))
        return nats_deliver_group_last(home, message, group);
    bool begins = message->hops != NATS_QUEUE_SWEEP_HOPS;
    struct nats_message swept = *message;
    swept.hops = NATS_QUEUE_SWEEP_HOPS;
    return nats_deliver_group_last(home, message, group) ||
           (begins && pass_to_node(home, &swept, group, true)) ||
           ((begins || scope == NATS_QUEUE_NODE) && pass_to_core(home, &swept, group, true)) ||
           pass_to_core(home, &swept, group, false) || pass_to_node(home, &swept, group, false);
}
