// Follows exports and imports to find the subscribers that a subject of an account reaches.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "nats/delivery/conn.h"

#define NATS_ACCOUNT_INTEREST_DEPTH_MAX 8 /* accounts that one request may pass through */

#define NATS_ACCOUNT_INTEREST_GROUP_SIZE 32

/* An account that a message reaches, and the subject that the message has there. */
struct nats_account_reach {
    uint32_t account;
    struct interest *interest;
    struct slice subject;
    bool is_named; /* the first import on the way names the subject without a wildcard */
};

/* Returns whether the account has the kind of subscriber that the caller looks for. */
typedef bool (*nats_account_interest_fn)(const void *arg, const struct nats_account_reach *reach);

/* Returns whether a message on the subject takes the route now. */
bool nats_account_interest_matches(const struct nats_core *home,
                                   const struct nats_import_route *route, struct slice subject);
/* Appends the subject as the receiving account sees it. subject must match from_filter. */
void nats_account_interest_map(struct nats_core *home, const struct nats_import_route *route,
                               struct slice subject, struct text *out);
/* Returns whether `has` is true in any account that receives messages on the literal subject. */
bool nats_account_interest_any(struct nats_core *home, uint32_t account, struct slice subject,
                               nats_account_interest_fn has, const void *arg);
/* Whether a message on the literal subject has a subscriber in any account, on any core. */
bool nats_account_interest_exists(struct nats_core *home, uint32_t account, struct slice subject);
/* Returns the queue group in which the exporting account announces the JetStream streams that a
 * stream import feeds. Each import has its own, because one message may be due in the streams of
 * several accounts, which may be in different regions. */
struct slice nats_account_interest_group(const struct nats_import_route *route,
                                         char memory[NATS_ACCOUNT_INTEREST_GROUP_SIZE]);
/* Implements bus_ops.exporter_of. */
uint32_t nats_account_interest_exporter(struct nats_core *home, uint32_t account,
                                        const struct bus_import *import);
/* Appends the filter for the subjects of the exporting account that a stream import brings to a
 * subscription. The subscription's filter must overlap route->to_filter. */
void nats_account_interest_unmap(const struct nats_import_route *route, struct slice filter,
                                 struct text *out);
