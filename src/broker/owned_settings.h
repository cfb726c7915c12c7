// The settings of a topic that AlterConfigs keeps, although the request omits them.
// SPDX-License-Identifier: Apache-2.0
//
// Kafka's AlterConfigs resets every setting that it does not name. A tool that uses it knows
// neither Leat's own settings, nor that a stream or a view depends on those of its topic.
#pragma once

#include "broker/broker.h"

struct settings_version;

/* Whether the server has chosen the topic's settings, and keeps them all: those of a stream, of the
 * topics that a continuous query has created, and of the topics with the server's state. */
bool broker_owned_settings_are_all(const struct broker_topic *topic);
/* Returns the settings that remain after a reset, or NULL if out of memory. */
struct topic_settings *broker_owned_settings_copy(const struct broker_topic *topic,
                                                  const struct settings_version *base);
