// AlterConfigs and IncrementalAlterConfigs in one form, for the handler and for a member's checks.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "kafka/request.h"

/* One resource, whichever of the two requests names it. */
struct kafka_settings_resource {
    struct broker_settings_alter alter;
    struct kafka_request *request;
    int8_t type;
    struct slice name;
    bool is_of_listeners; /* kafka_options.listeners has the settings */
    int16_t code;         /* 0 unless the resource is refused */
    struct slice words;
};

struct kafka_settings {
    struct kafka_request *request;
    struct kafka_settings_resource *ones;
    size_t count;
    bool incremental;
};

/* Converts a decoded request of either API, and refuses each resource with a malformed change.
 * Returns NULL if the request was rejected. */
struct kafka_settings *kafka_settings_read(struct kafka_request *request, const void *asked);
/* Refuses a group's dead-letter settings that are invalid, or need rights that the caller lacks. */
void kafka_settings_check_dead_letters(struct kafka_settings_resource *one);
/* words must live as long as the request. */
void kafka_settings_refuse(struct kafka_settings_resource *one, int16_t code, const char *words);
/* Responds with the result of every resource. */
void kafka_settings_answer(const struct kafka_settings *settings);
/* Adds the refused resources to a controller's response. Does nothing if settings is NULL. Returns
 * false if the request was rejected. */
bool kafka_settings_add_refused(const struct kafka_settings *settings, void *response);
