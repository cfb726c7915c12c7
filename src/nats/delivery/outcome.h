// Finds out that no subscriber anywhere has taken a push consumer's delivery.
// SPDX-License-Identifier: Apache-2.0
//
// Under ACLs, only a subscriber's own core knows whether it may have a delivery. The delivery can
// go to several cores and peers, and each of them can pass it on. It must return to the consumer if
// and only if all of them refuse it.
//
// A core's handling of the delivery is a *visit*. A visit counts the parcels and frames that it
// sends, and gives them the *ticket* of that count. If it sends none and no subscriber takes the
// delivery, it reports a refusal with the ticket that it has received. It does the same when all of
// its own parcels and frames have been reported. The first visit reports to the consumer.
//
// Success is never reported, so the counts are in a ring that overwrites the oldest. A receiver
// that does not report, such as a gateway or a nats-server, counts as having taken the delivery.
#pragma once

#include "nats/delivery/conn.h"

struct nats_outcome_visit {
    struct nats_message notice; /* nats_outcome_notice() */
    uint64_t parent;            /* the ticket that came with the delivery; 0 in the first visit */
    uint16_t peer;              /* the place of the peer that has issued parent; 0: this node */
    /* The rest belongs to outcome.c, except that every successful delivery sets is_taken. */
    bool is_taken;
    uint64_t ticket; /* 0 until something is sent */
    struct nats_outcome_visit *outer;
};

/* Returns the notice (lib/bus/refusal.h) about a delivery whose subjects are in buf. */
static inline struct nats_message nats_outcome_notice(uint32_t account, struct slice to,
                                                      struct slice ack, struct buf *buf)
{
    return (struct nats_message){
        .account = account, .subject = ack, .reply = to, .payload = {.buf = buf}};
}

/* The visit is nats_core.visit between these calls. Parcels must be flushed afterwards. A first
 * visit that has sent nothing makes no report, because its caller knows the outcome. */
void nats_outcome_begin(struct nats_core *home, struct nats_outcome_visit *visit);
void nats_outcome_end(struct nats_core *home, struct nats_outcome_visit *visit);
/* Counts a parcel entry or a frame of the current visit. Returns its ticket, or 0 for none. */
uint64_t nats_outcome_add(struct nats_core *home, const struct nats_message *message);
/* Passes a refusal to the core that has issued the ticket. */
void nats_outcome_report(struct nats_core *home, const struct nats_message *notice,
                         uint64_t ticket);
/* Counts a refusal on that core. Returns true if the notice is now due to the consumer. */
bool nats_outcome_count(struct nats_core *home, const struct nats_message *notice, uint64_t ticket);
void nats_outcome_deinit(struct nats_core *home);
