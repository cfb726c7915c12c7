// Sends and checks the notices about deliveries that no subscriber of a node took.
// SPDX-License-Identifier: Apache-2.0
//
// Only a subscriber's own core knows its rights. A consumer on another core or node therefore
// counts every message that it sends there, and takes a message back if it gets a notice.
#include "nats/delivery/refusal.h"

#include "lib/base/slice_prefix.h"
#include "lib/bus/refusal.h"
#include "nats/delivery/account_interest.h"
#include "nats/delivery/account_reply.h"
#include "nats/delivery/account_state.h"
#include "nats/delivery/peers.h"
#include "nats/delivery/view.h"

#define ACK_PREFIX  "$JS.ACK."
#define PULL_PREFIX "$JS.API.CONSUMER.MSG.NEXT."

/* Returns NULL if the account is unknown or memory is short. */
static const struct interest_match *match_of(struct nats_core *home, uint32_t account,
                                             struct slice subject)
{
    const struct nats_account_state *acc = nats_account_state_get(home, account);
    const struct interest_match *match = NULL;
    return acc && interest_match(nats_view_interest(acc, subject), subject, &match) == ERR_OK
               ? match
               : NULL;
}

static bool is_delivery(const struct nats_message *message)
{
    return message->to.data && message->reply.size > strlen(ACK_PREFIX) &&
           memcmp(message->reply.data, ACK_PREFIX, strlen(ACK_PREFIX)) == 0;
}

static bool is_imported(struct nats_core *home, uint32_t account, struct slice subject)
{
    const struct nats_import_route *at = account ? nats_account_state_routes(home, account) : NULL;
    for (; at; at = at->next)
        if (nats_account_interest_matches(home, at, subject))
            return true;
    return false;
}

bool nats_refusal_find_core(struct nats_core *home, const struct nats_message *message,
                            uint32_t *out_core)
{
    if (home->nats->core_count == 1 || !is_delivery(message))
        return false;
    const struct interest_match *match = match_of(home, message->account, message->to);
    if (!match || match->plain_count + match->group_count > 0 || match->core_count != 1 ||
        match->cores[0] >= home->nats->core_count)
        return false;
    uint32_t core = match->cores[0];
    if (message->account != 0 && (nats_account_reply_is_own(home, message->to) ||
                                  is_imported(home, message->account, message->to)))
        return false;
    *out_core = core;
    return true;
}

void nats_refusal_return(struct nats_core *home, const struct nats_message *message, uint32_t to)
{
    const struct nats_message notice = {.account = message->account,
                                        .subject = message->reply,
                                        .reply = message->to,
                                        .payload = {.buf = message->payload.buf}};
    (void)nats_parcel_add_passed(home, to, &notice, BUS_REFUSAL_TAG);
}

void nats_refusal_send(struct nats_core *home, const struct nats_message *message)
{
    if (message->peer == 0 || !is_delivery(message))
        return;
    const struct nats_link *link = home->peers->places[message->peer];
    const struct interest_match *match = match_of(home, message->account, message->to);
    if (!link || !match || match->group_count > 0)
        return;
    for (uint32_t i = 0; i < match->core_count; i++)
        if (match->cores[i] < home->nats->core_count)
            return;
    const struct bus_addressed notice = {
        .endpoint = SLICE_LITERAL(BUS_REFUSAL_ENDPOINT),
        .message = {.account = message->account, .subject = message->reply, .reply = message->to}};
    (void)nats_peers_send_addressed(&home->peers->bus, &link->peer, &notice);
}

bool nats_refusal_is_final(struct nats_core *home, uint32_t place, uint32_t account,
                           struct slice subject)
{
    if (subject.size == 0 || is_imported(home, account, subject))
        return false;
    const struct interest_match *match = match_of(home, account, subject);
    return match && match->plain_count == 0 && match->group_count == 0 &&
           (match->core_count == 0 || (match->core_count == 1 && match->cores[0] == place));
}

bool nats_refusal_is_certain(const struct nats_conn *conn, struct slice subject, struct slice reply)
{
    if (!conn->is_filtered || !reply.data || !slice_has_prefix_text(subject, PULL_PREFIX) ||
        security_permissions_deliver(conn->principal->permissions, reply, SLICE_NULL) ||
        is_imported(conn->home, conn->account, reply))
        return false;
    const struct interest_match *match = match_of(conn->home, conn->account, reply);
    if (!match || match->plain_count == 0 || match->group_count + match->core_count > 0)
        return false;
    for (uint32_t i = 0; i < match->plain_count; i++)
        if (match->plain[i] &&
            CONTAINER_OF(match->plain[i], struct nats_sub, interest)->conn != conn)
            return false;
    return true;
}
