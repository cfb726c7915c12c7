// Words for keys of the configuration that are not taken: where they belong, or what was meant.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/conf/conf.h"

/* Whether a key belongs to the top level of the file. */
bool server_settings_hint_is_top(struct slice name);
/* The name in the block kafka that is nearest to one that nobody knows; NULL: none is near. */
const char *server_settings_hint_nearest(struct slice name);

/* Each says with file, line and column why a key is not taken, and is ERR_INVALID. */

/* At the top level: a setting of Kafka's belongs into the block kafka. */
enum err server_settings_hint_top(const struct conf_pair *pair, struct diag *diag);
/* In the block kafka: a key of the top level belongs outside. */
enum err server_settings_hint_kafka(const struct conf_pair *pair, struct diag *diag);
/* In the topic of that name; known: the names that a topic takes. */
enum err server_settings_hint_topic(const struct conf_pair *pair, struct slice topic,
                                    const struct slice *known, size_t count, struct diag *diag);
