// The table of modules, in the order in which they open and close.
// SPDX-License-Identifier: Apache-2.0
#include "server/modules.h"

#include "audit/audit.h"
#include "group/group.h"
#include "nats/creator.h"
#include "queue/share.h"
#include "quota/quota.h"
#include "server/keystore.h"
#include "telemetry/telemetry.h"
#include "transaction/transaction.h"
#include "users/scram.h"
#include "users/token.h"

const struct broker_module *const server_modules[] = {
    &quota_module,
    &telemetry_module,
    &audit_module,
    &users_module,
    &users_token_module,
    &group_module,
    &transaction_module,
    &share_module,
    &server_keystore_module,
    &nats_creator_module,
    NULL,
};
