// The table of modules, in the order in which they open and close.
// SPDX-License-Identifier: Apache-2.0
#include "server/modules.h"

#include "broker/derived_links.h"
#include "broker/forecast.h"
#include "broker/registry/registry.h"
#include "nats/client/creator.h"
#include "schema/mask/mask.h"
#include "server/certs/keystore.h"
#include "state/audit/audit.h"
#include "state/group/group.h"
#include "state/quota/quota.h"
#include "state/share/share.h"
#include "state/telemetry/telemetry.h"
#include "state/transaction/transaction.h"
#include "state/users/password.h"
#include "state/users/token.h"

const struct broker_module *const server_modules[] = {
    &broker_registry_module,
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
    &mask_module,
    &broker_forecast_module,
    &users_password_module,
    &broker_derived_links_module,
    NULL,
};
