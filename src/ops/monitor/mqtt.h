// The routes that list and delete MQTT sessions, and the metrics of their state.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "http/admin/admin.h"
#include "lib/base/text.h"

struct mqtt_service;

struct monitor_mqtt {
    struct core *core;
    struct mqtt_service *service; /* NULL without MQTT */
    bool is_read_only;
    struct list questions; /* that await the shard */
    struct admin_page page[2];
    struct admin_pages pages;
};

/* The caller has set core, service and is_read_only. */
void monitor_mqtt_init(struct monitor_mqtt *mqtt);
/* Call after the reactor has stopped. No effect on a zeroed struct. */
void monitor_mqtt_deinit(struct monitor_mqtt *mqtt);
