// Services of the server among the subscribers and publishers of this room.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "interest/exchange.h"
#include "nats/conn.h"

struct nats_exchange {
    struct exchange exchange;
    struct nats_core *home;       /* core 0 */
    struct list services;         /* struct exchange_service */
    struct list watches;          /* struct exchange_watch */
    struct nats_answers *letters; /* that are not flushed yet */
};

NODISCARD enum err nats_exchange_open(struct nats *nats);
/* Removes what services have left. */
void nats_exchange_close(struct nats *nats);
/* Gives a message to the service whose subscription it is. */
bool nats_exchange_receive(const struct nats_sub *sub, struct nats_message *message);
/* The same for a client's message that has no trace, no mandate and no other subscriber. */
bool nats_exchange_take(struct exchange_service *service, struct nats_conn *conn,
                        const struct wire_nats_request *request, struct buf_range payload);
/* Core 0: the filter has got or lost subscribers, here or on another core. */
void nats_exchange_notice(struct nats_core *home, uint32_t account, struct slice filter);
/* Core 0: there may be other accounts. */
void nats_exchange_accounts(struct nats_core *home);
/* The interest_options.announce of the core's accounts. */
typedef void (*nats_exchange_announce_fn)(void *arg, struct slice subject, struct slice queue,
                                          uint32_t count);
nats_exchange_announce_fn nats_exchange_announcer(const struct nats *nats, const struct core *core);
