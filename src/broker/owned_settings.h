// The settings of a topic that AlterConfigs keeps, although the request omits them.
// SPDX-License-Identifier: Apache-2.0
//
// Kafka's AlterConfigs resets every setting that it does not name. A tool that uses it knows
// neither Leat's own settings, nor that a stream or a view depends on those of its topic.
#pragma once

#include "broker/broker.h"

struct settings_version;

/* Replaces the stored names of the topics of keyed sources on all cores. Core 0 only. Errors:
 * ERR_NO_MEMORY. */
enum err broker_owned_settings_announce(struct core *core, const struct slice *names, size_t count);
/* States that the announced names include every keyed source that existed at this time. Core 0
 * only. */
void broker_owned_settings_confirm(struct core *core, uint64_t known_ns);
/* Whether the topic keeps all its settings: it belongs to a stream, a continuous query or a keyed
 * source, or has the server's state. */
bool broker_owned_settings_are_all(const struct core *core, const struct broker_topic *topic);
/* Returns the settings that remain after a reset, or NULL if out of memory. */
struct topic_settings *broker_owned_settings_copy(const struct core *core,
                                                  const struct broker_topic *topic,
                                                  const struct settings_version *base);

#define BROKER_OWNED_SETTINGS_LIMITS 2
/* Names the retention limits that the topic inherits from the server, and returns their number. A
 * limit counts even if it is -1, or if the topic is only compacted. retention.ms comes first. */
size_t broker_owned_settings_inherited(const struct broker_topic *topic,
                                       const char *out[static BROKER_OWNED_SETTINGS_LIMITS]);
/* Returns ERR_INVALID and a message if the topic of a query or a keyed source would delete
 * records by such a limit with the settings after. Any core. */
enum err broker_owned_settings_check(const struct core *core, const struct broker_topic *topic,
                                     const struct topic_settings *before,
                                     const struct topic_settings *after, struct diag *diag);
/* Whether the partition inherits a limit that must not be applied now. Its home core only. */
bool broker_owned_settings_hold_retention(struct core *core, struct broker_partition *partition);
/* Call on the partition's home core when it has new settings. */
void broker_owned_settings_notice(struct broker_partition *partition,
                                  const struct topic_settings *old);
/* Returns ERR_INVALID and a message if more partitions would revive rows of a keyed source. */
enum err broker_owned_settings_check_growth(const struct core *core,
                                            const struct broker_topic *topic, struct diag *diag);
