// Kafka's authorizer settings, which enable ACLs.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/settings.h"

/* Stores authorizer.class.name, super.users and allow.everyone.if.no.acl.found. Returns
 * ERR_NOT_FOUND for other settings and for an authorizer other than Kafka's standard one, and
 * ERR_INVALID for a bad value. */
enum err server_settings_authorizer_apply(struct server_settings *settings,
                                          const struct conf_pair *pair, struct diag *diag);
/* Sets settings->authorizer after all settings are read. Without an authorizer, super.users and
 * allow.everyone.if.no.acl.found are reported as ignored. */
enum err server_settings_authorizer_finish(struct server_settings *settings, struct diag *diag);
