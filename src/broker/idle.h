// Ignored settings: validated, stored and displayed because scripts set them, but without effect.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/config.h"

/* An immutable, reference-counted map from names to string values. NULL is the empty map. */
struct broker_idle;

struct broker_idle *broker_idle_ref(struct broker_idle *idle);
void broker_idle_unref(struct broker_idle *idle);
unsigned broker_idle_count(const struct broker_idle *idle);
/* Returns NULL if the setting is not set. */
const char *broker_idle_value(const struct broker_idle *idle, const char *name);
bool broker_idle_equal(const struct broker_idle *a, const struct broker_idle *b);
/* Returns the pair at index, which must be below broker_idle_count(). */
void broker_idle_at(const struct broker_idle *idle, unsigned index, struct slice *name,
                    struct slice *value);

/* The rows of idle.def for topics, or for the broker. */
struct config_rules broker_idle_rules(bool for_topics);
const char *broker_idle_default(const struct config_rule *rule);
/* Applies one change and replaces *idle. ERR_NOT_FOUND: the name is not in idle.def; ERR_INVALID
 * with a message. */
NODISCARD enum err broker_idle_change(struct broker_idle **idle, struct config_rules rules,
                                      const struct broker_setting_change *change,
                                      struct diag *diag);
