// Keeps the dead letters of a masked source recognizable after their query has been dropped.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"

#define BROKER_MASK_LETTERS_SUFFIX ".dead"
/* Once their query is dropped, only these settings distinguish dead letters from other topics. */
#define BROKER_MASK_LETTERS_SETTINGS                                                               \
    "max.message.bytes=2147483647 and message.timestamp.after.max.ms=9223372036854775807"

struct broker_settings_alter;

/* Whether dead letters could have this stored name. */
bool broker_mask_letters_have_name(struct slice stored);
/* Whether the topic has the name and the settings of dead letters. */
bool broker_mask_letters_are_in(const struct broker_topic *topic);
/* Returns ERR_INVALID and a message in the call if the change would take these settings from dead
 * letters that a mask protects. Any core. */
enum err broker_mask_letters_check_change(const struct core *core, const struct broker_topic *topic,
                                          struct broker_settings_alter *alter);
/* Whether a mask protects the dead letters now, but would not without their query. */
bool broker_mask_letters_needs_query(const struct core *core, const struct broker_topic *topic);
