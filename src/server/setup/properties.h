// The contents of the files that configure Kafka's controller.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/settings.h"
#include "server/setup/node.h"
#include "server/setup/subjects.h"

/* Paths in the properties are relative to the controller's directory. */
#define SERVER_PROPERTIES_KEYS    "keystore.pem"
#define SERVER_PROPERTIES_TRUSTED "truststore.pem"

/* Appends server.properties, which may contain a password. */
void server_properties_controller(const struct server_settings *settings,
                                  const struct server_node *node,
                                  const struct server_subjects *subjects, struct text *out);
/* Appends the JAAS configuration of the controller's listener, which has the password: the
 * configured one, or else the secret. */
void server_properties_login(const struct server_settings *settings, const struct uuid *secret,
                             struct text *out);
/* Appends Log4j's configuration. */
void server_properties_logging(struct text *out);
/* Appends the node's voters as the value of kafka-storage.sh's --initial-controllers. */
void server_properties_founders(const struct server_node *node, struct text *out);
/* Appends meta.properties for a voter. */
void server_properties_identity(const struct server_node *node, const struct cluster_voter *voter,
                                struct text *out);
