// Applies ACLs to every account, unless it is an operator's, or was open before 0.7 and has no ACL.
// SPDX-License-Identifier: Apache-2.0
//
// Before 0.7, the NATS clients of an account without ACLs had every right, and its other clients
// had none. No ACL can express that, because an ACL applies on every port. The first start on such
// a directory therefore lists these accounts as open (broker/registry/registry_grants.c); until
// then, the earlier rule stays in effect. The first change of an account's ACLs takes it off the
// list, and nothing puts it back.
#pragma once

#include "broker/account.h"
#include "broker/authorizer.h"

/* Whether the principal is in an account other than $G, and ACLs apply to its NATS clients. */
bool broker_authorizer_accounts_restricts(const struct core *core,
                                          const struct security_principal *principal);

/* Records on the core whether an operator's JWTs define the accounts. Their users log in only
 * through NATS, and so cannot create ACLs. The permissions in their JWTs decide instead. */
void broker_authorizer_accounts_announce(struct core *core, bool has_operator);

/* --- The list of open accounts --- */

/* An account with a longer name has no room for streams. */
#define BROKER_AUTHORIZER_ACCOUNTS_NAME_SIZE_MAX BROKER_TOPIC_NAME_SIZE_MAX

/* The list is part of the ACL table. This is the entry of one account, in the table's terms. */
struct broker_authorizer_accounts_entry {
    struct slice account;
    struct security_acl acl;
    uint8_t memory[3 * BROKER_AUTHORIZER_ACCOUNTS_NAME_SIZE_MAX];
};
void broker_authorizer_accounts_entry(const struct core *core, struct slice name,
                                      struct broker_authorizer_accounts_entry *out);
bool broker_authorizer_accounts_is_listed(const struct core *core, struct slice name);
/* Iterates over the names of the open accounts. Start with *position 0; returns null at the end.
 * memory must hold SECURITY_ACL_NAME_SIZE_MAX bytes. */
struct slice broker_authorizer_accounts_next_open(const struct core *core, size_t *position,
                                                  uint8_t *memory);

/* --- The upgrade, on core 0 --- */

/* The catalogue has this key unless the upgrade is still to be done. */
#define BROKER_AUTHORIZER_ACCOUNTS_FACT "accounts-closed"

bool broker_authorizer_accounts_is_upgrading(const struct core *core);
/* Names an account that exists at the time of the upgrade. Has no effect afterwards. */
void broker_authorizer_accounts_add(struct core *core, struct slice name);
/* Returns those names, each followed by a zero byte. */
const struct text *broker_authorizer_accounts_added(const struct core *core);
/* Ends the upgrade, if it is pending: from now on, only the listed accounts are open. */
void broker_authorizer_accounts_close(struct broker *broker);
