// Settings of Kafka and nats-server that Leat does not have: without effect here, or refused.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/report.h"

/* A line of kafka_absent.def or nats_absent.def. */
struct server_absent {
    const char *name; /* ends in ".*": all that begin so */
    const char *words;
    bool is_refused;
};

/* NULL: no line fits the name. */
const struct server_absent *server_settings_absent_kafka(struct slice name);
const struct server_absent *server_settings_absent_member(struct slice name); /* of a cluster */
const struct server_absent *server_settings_absent_nats(struct slice name);
/* Notes one without effect, or fills diag and is ERR_INVALID. owner: "Kafka" or "nats-server". */
NODISCARD enum err server_settings_absent_apply(const struct server_absent *absent,
                                                const struct server_conf_pair *pair,
                                                const char *owner, struct server_report *report,
                                                struct diag *diag);
