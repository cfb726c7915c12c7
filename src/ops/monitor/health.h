// The state of a cluster's nodes and controllers, as metrics.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "http/admin/topics.h"
#include "lib/base/text.h"

struct monitor_health {
    uint64_t nodes; /* registered brokers */
    uint64_t nodes_fenced;
    uint64_t voters; /* 0 unless Leat runs the controllers */
    uint64_t voters_behind;
    bool lacks_controller;
    bool is_controller; /* the active controller is this node's */
    bool is_first;      /* no unfenced broker has a lower id */
};

/* The state of a standalone server, which is its own controller. */
#define MONITOR_HEALTH_STANDALONE                                                                  \
    ((struct monitor_health){.nodes = 1, .is_controller = true, .is_first = true})

/* Reads the result of cluster_report(), which /clusterz and `leat doctor` also show. Returns false
 * if out of memory. */
NODISCARD bool monitor_health_read(struct slice report, struct monitor_health *out);
void monitor_health_write(const struct monitor_health *health, enum admin_topics_names names,
                          struct text *out);

struct monitor_pages;
/* Core 0. Returns whether the server has operators, but none whose JWT is valid now. */
bool monitor_health_has_lapsed(const struct monitor_pages *pages, struct diag *out_why);
