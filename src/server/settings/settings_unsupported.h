// Kafka and nats-server settings that Leat does not implement: each is ignored or rejected.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/diagnostics.h"

/* An entry of kafka_unsupported.def or nats_unsupported.def. */
struct server_unsupported {
    const char *name; /* a trailing ".*" matches by prefix */
    const char *words;
    bool is_refused;
};

/* These return NULL if no entry matches the name. */
const struct server_unsupported *server_settings_unsupported_kafka(struct slice name);
const struct server_unsupported *
server_settings_unsupported_member(struct slice name); /* cluster member */
const struct server_unsupported *server_settings_unsupported_nats(struct slice name);
/* Records an ignored setting, or returns ERR_INVALID with a message in diag for a rejected setting.
 * owner is "Kafka" or "nats-server". */
enum err server_settings_unsupported_apply(const struct server_unsupported *entry,
                                           const struct conf_pair *pair, const char *owner,
                                           struct server_diagnostics *report, struct diag *diag);
