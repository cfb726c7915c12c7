// Ignored settings: validated, stored and displayed because scripts set them, but without effect.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/config.h"

/* An immutable, reference-counted map from names to string values. NULL is the empty map. */
struct broker_ignored_config;

struct broker_ignored_config *broker_ignored_config_ref(struct broker_ignored_config *ignored);
void broker_ignored_config_unref(struct broker_ignored_config *ignored);
unsigned broker_ignored_config_count(const struct broker_ignored_config *ignored);
/* Returns NULL if the setting is not set. */
const char *broker_ignored_config_value(const struct broker_ignored_config *ignored,
                                        const char *name);
bool broker_ignored_config_equal(const struct broker_ignored_config *a,
                                 const struct broker_ignored_config *b);
/* Returns the pair at index, which must be below broker_ignored_config_count(). */
void broker_ignored_config_at(const struct broker_ignored_config *ignored, unsigned index,
                              struct slice *name, struct slice *value);

/* The rows of ignored_config.def for topics, or for the broker. */
struct config_rules broker_ignored_config_rules(bool for_topics);
const char *broker_ignored_config_default(const struct config_rule *rule);
/* Applies one change and replaces *ignored with the new map. Returns ERR_NOT_FOUND if the name is
 * not in ignored_config.def, or ERR_INVALID with a message in diag. */
enum err broker_ignored_config_change(struct broker_ignored_config **ignored,
                                      struct config_rules rules,
                                      const struct broker_setting_change *change,
                                      struct diag *diag);
