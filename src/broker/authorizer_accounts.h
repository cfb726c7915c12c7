// Applies ACLs to all accounts, once a directory from before 0.7 has been upgraded.
// SPDX-License-Identifier: Apache-2.0
//
// Before 0.7, the NATS clients of an account without ACLs had every right. The first start on such
// a directory stores these rights as ACLs (broker/registry/registry_grants.c). Until they are
// stored, the earlier rule stays in effect.
#pragma once

#include "broker/account.h"
#include "broker/authorizer.h"

/* Whether the principal is in an account other than $G, and ACLs apply to its NATS clients. */
bool broker_authorizer_accounts_restricts(const struct core *core,
                                          const struct security_principal *principal);

/* --- The upgrade, on core 0 --- */

/* The catalogue has this key unless the upgrade is still to be done. */
#define BROKER_AUTHORIZER_ACCOUNTS_FACT "accounts-closed"

bool broker_authorizer_accounts_is_upgrading(const struct core *core);
/* Names an account that exists at the time of the upgrade. Has no effect afterwards. */
void broker_authorizer_accounts_add(struct core *core, struct slice name);
/* Returns those names, each followed by a zero byte. */
const struct text *broker_authorizer_accounts_added(const struct core *core);
/* Fills in the change that stores the account's rights, in the arena. Returns false if out of
 * memory. */
NODISCARD bool broker_authorizer_accounts_rules(struct core *core,
                                                const struct broker_account *account,
                                                struct arena *arena,
                                                struct broker_authorizer_alter *out);
/* Applies ACLs to every account, now and after each later start. */
void broker_authorizer_accounts_close(struct broker *broker);
