// Kafka's settings for a broker with separate controllers; they apply to cluster members only.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/settings.h"

/* Determines whether the node is a cluster member. Call before applying the map, since the meaning
 * of its settings depends on that. On ERR_INVALID, diag has file, line and message. */
enum err server_settings_cluster_detect(struct server_settings *settings,
                                        const struct conf_value *map, struct diag *diag);
/* Returns true if the directory holds the data of a standalone server. */
bool server_settings_cluster_has_own_data(const struct conf_source *source, const char *dir);
/* Applies one setting. Returns ERR_NOT_FOUND if it means the same as without a cluster. On
 * ERR_INVALID, diag has file, line and message. */
enum err server_settings_cluster_apply(struct server_settings *settings,
                                       const struct conf_pair *pair, struct diag *diag);
/* Call once the listeners are known. Invalid settings go to the report; may return
 * ERR_NO_MEMORY. */
enum err server_settings_cluster_finish(struct server_settings *settings, struct diag *diag);
/* Returns the advertised host or, as in Kafka, the address that the listener is bound to. Returns
 * NULL for a wildcard address. */
const char *server_settings_cluster_host(struct server_settings *settings,
                                         const struct server_kafka_listener *listener);
/* Fills in an endpoint for each Kafka listener and for the routes. Errors as above. */
enum err server_settings_cluster_endpoints(struct server_settings *settings, struct diag *diag);
