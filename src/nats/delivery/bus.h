// The internal services of a core, as subscribers and as watchers of the interest.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/bus/bus.h"
#include "nats/delivery/conn.h"

struct nats_bus {
    struct bus bus;
    struct nats_core *home;
    bool is_used;                     /* a service has it; always true on core 0 */
    struct list services;             /* struct bus_service */
    struct subject_set watches;       /* struct bus_watch; the scope is the account */
    struct map permits;               /* struct bus_permit, by the id of its open request */
    struct nats_reply_sender *sender; /* outbound messages not yet flushed */
    struct core_task flush_task;
};

/* Returns the bus of core 0. */
static inline struct bus *nats_bus_first(const struct nats *nats)
{
    return &nats->cores[0].bus->bus;
}

static inline struct bus_sender *nats_bus_sender(struct nats_conn *conn)
{
    return (struct bus_sender *)conn;
}

/* Returns whether a JetStream stream is among the subscribers of this core. */
bool nats_bus_has_stream(const struct interest_match *match);
/* Delivers a message to the service that owns the subscription. */
bool nats_bus_receive(struct nats_core *home, const struct nats_sub *sub,
                      struct nats_message *message);
/* Returns whether that service has the rights for a consumer's delivery, which has no payload. */
bool nats_bus_may_receive(struct nats_core *home, const struct nats_sub *sub,
                          const struct nats_message *message);
/* Delivers a message that a service on the core `from` has passed to this one. */
void nats_bus_receive_passed(struct nats_core *home, struct nats_message *message, uint64_t tag,
                             unsigned from);
/* Fast path for a client's message with no trace, run-as identity or other subscriber. */
bool nats_bus_receive_direct(struct bus_service *service, struct nats_conn *conn,
                             const struct wire_nats_request *request, struct buf_range payload);
/* Shows a peer's message from another core to this core's observer, if it is the reply to an
 * imported request. */
void nats_bus_observe_imported(struct nats_core *home, const struct nats_message *message);
/* Notifies this core's watches that the filter gained or lost subscribers on any core. */
void nats_bus_interest_changed(struct nats_core *home, uint32_t account, struct slice filter);
/* Notifies this core's services that the accounts may have changed. */
void nats_bus_accounts_changed(struct nats_core *home);
/* Core 0. Does the same on the other cores that have services. */
void nats_bus_accounts_changed_elsewhere(struct nats_core *home);
