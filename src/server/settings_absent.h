// Kafka and nats-server settings that Leat does not implement: each is ignored or rejected.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/report.h"

/* An entry of kafka_absent.def or nats_absent.def. */
struct server_absent {
    const char *name; /* a trailing ".*" matches by prefix */
    const char *words;
    bool is_refused;
};

/* These return NULL if no entry matches the name. */
const struct server_absent *server_settings_absent_kafka(struct slice name);
const struct server_absent *server_settings_absent_member(struct slice name); /* cluster member */
const struct server_absent *server_settings_absent_nats(struct slice name);
/* Records an ignored setting, or returns ERR_INVALID with a message in diag for a rejected setting.
 * owner is "Kafka" or "nats-server". */
NODISCARD enum err server_settings_absent_apply(const struct server_absent *absent,
                                                const struct server_conf_pair *pair,
                                                const char *owner, struct server_report *report,
                                                struct diag *diag);
