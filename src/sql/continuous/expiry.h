// Keeps the server's default retention from deleting the rows of tables.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/owned_settings.h"
#include "broker/topic_name.h"
#include "cluster/alter.h"

struct continuous;

struct continuous_expiry {
    struct core_timer timer; /* starts a round of lifts */
    struct core_timer announcement;
    uint64_t known_ns;
    bool is_loaded;    /* the definitions have been read to their end */
    bool is_announced; /* the broker knows the topics of all keyed sources */
    bool is_altering;
    bool is_wanted;     /* another round must follow this one */
    bool has_failed;    /* in this round */
    struct text names;  /* of this round's topics, each followed by a zero */
    size_t position;    /* of the next name */
    struct slice topic; /* that is being altered */
    uint8_t topic_bytes[BROKER_TOPIC_NAME_SIZE_MAX];
    struct broker_setting_change changes[BROKER_OWNED_SETTINGS_LIMITS];
    struct broker_settings_alter local;
    struct cluster_alter_setting settings[BROKER_OWNED_SETTINGS_LIMITS];
    struct cluster_alter shared;
};

void continuous_expiry_init(struct continuous *continuous);
void continuous_expiry_cancel(struct continuous *continuous);
/* Call when a definition changes. */
void continuous_expiry_define(struct continuous *continuous);
/* Call when the definitions have been read to their end, as it was at that time. A single server
 * passes UINT64_MAX, because it makes every change itself. */
void continuous_expiry_confirm(struct continuous *continuous, uint64_t known_ns);
/* Call when the topic with this stored name is created or changed. */
void continuous_expiry_notice(struct continuous *continuous, struct slice stored);
