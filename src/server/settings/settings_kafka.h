// The kafka block of the configuration: Kafka's own names for the broker's settings.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/settings.h"

/* Where a map of Kafka's settings comes from. */
struct server_kafka_source {
    const struct conf_value *map;
    bool is_java; /* of server.properties: names that nobody knows are ignored, as by Kafka */
};

/* Applies a map to settings; where several are, they are applied one after the other. What must be
 * refused goes to the report with file, line and words. ERR_INVALID: it is no map; ERR_NO_MEMORY.
 */
enum err server_settings_kafka_apply(struct server_settings *settings,
                                     const struct server_kafka_source *source, struct diag *diag);
/* After file, variables and command line: what can only be said of all settings together. Refusals
 * go to the report; ERR_NO_MEMORY. */
enum err server_settings_kafka_finish(struct server_settings *settings, struct diag *diag);
/* Whether Kafka has a broker's setting of that name. */
bool server_settings_kafka_is_known(struct slice name);
/* A number as number, or as text with the unit that suits the setting's name. ERR_INVALID. */
enum err server_settings_kafka_number(const struct conf_value *value, const char *name,
                                      int64_t *out);
/* Says that value is no such number, and how one looks. ERR_INVALID. */
enum err server_settings_kafka_complain(const struct conf_value *value, const char *name,
                                        struct diag *diag);
