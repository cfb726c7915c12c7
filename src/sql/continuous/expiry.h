// Keeps the server's default retention from deleting the rows of tables.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/owned_settings.h"
#include "broker/topic_name.h"
#include "cluster/alter.h"

struct continuous;
struct continuous_query;

struct continuous_expiry {
    struct core_timer timer;
    bool is_loaded;    /* the definitions have been read to their end */
    bool is_announced; /* the broker knows the topics of all keyed sources */
    bool is_altering;
    bool is_wanted;     /* another round must follow this one */
    bool has_failed;    /* in this round */
    struct slice topic; /* that is being altered; later topics are checked after it */
    uint8_t topic_bytes[BROKER_TOPIC_NAME_SIZE_MAX];
    struct broker_setting_change changes[BROKER_OWNED_SETTINGS_LIMITS];
    struct broker_settings_alter local;
    struct cluster_alter_setting settings[BROKER_OWNED_SETTINGS_LIMITS];
    struct cluster_alter shared;
};

void continuous_expiry_init(struct continuous *continuous);
/* Call when a definition changes. */
void continuous_expiry_define(struct continuous *continuous);
/* Call when the definitions have been read to their end. */
void continuous_expiry_confirm(struct continuous *continuous);
/* Whether the topic of a keyed source still inherits a limit. CREATE waits meanwhile, because other
 * nodes do not know the source yet, and would accept a change that makes the limit apply. */
bool continuous_expiry_is_pending(const struct continuous_query *query);
/* Call when the topic with this stored name is created or changed. */
void continuous_expiry_notice(struct continuous *continuous, struct slice stored);
