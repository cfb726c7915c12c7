// KAFKA_... environment variables, as used by Kafka's container images.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/uuid.h"
#include "lib/conf/conf_properties.h"
#include "server/settings/diagnostics.h"

/* Adds the settings from variables ("NAME=value", NULL-terminated). KAFKA_FOO_BAR is foo.bar, "__"
 * is "_" and "___" is "-". Variables not meant for the broker are skipped. Without KAFKA_LISTENERS
 * the server listens on every interface, at the ports of KAFKA_ADVERTISED_LISTENERS. May return
 * ERR_NO_MEMORY. */
enum err server_settings_variables(struct conf_properties *properties,
                                   const char *const *variables);
/* Reads the cluster id from CLUSTER_ID or Bitnami's variables. Returns false if it is unset or not
 * in Kafka's format; the latter is reported as ignored. */
bool server_settings_variables_cluster(const struct conf_source *source,
                                       struct server_diagnostics *report, struct uuid *out);
/* Returns the value of an environment variable, or NULL if it is not set. source may be NULL. */
const char *server_settings_variables_find(const struct conf_source *source, const char *name);
/* The same, but an empty variable counts as not set, as in the images' scripts. */
const char *server_settings_variables_get(const struct conf_source *source, const char *name);
