// Repairs and balances a cluster by moving replicas and leaders.
// SPDX-License-Identifier: Apache-2.0
//
// Every broker runs this room and can make a plan. Only the meta leader executes plans. Everything
// runs on core 0.
#pragma once

#include "http/admin/admin.h"
#include "ops/repair/settings.h"

struct repair;
struct cluster;

struct repair_options {
    struct reactor *reactor;
    struct cluster *cluster; /* must be able to lead partitions */
    int32_t node_id;
    struct repair_settings settings; /* from the file; the cluster's defaults override them */
    struct slice unique_tag;         /* jetstream.unique_tag; may be null; must outlive the room */
    bool runs_controllers;           /* Leat has set up the cluster's controllers */
    bool is_read_only;               /* changes over HTTP are refused */
};

/* Call after broker_cluster_join(), before the reactor runs. */
enum err repair_open(const struct repair_options *options, struct repair **out);
struct admin_pages *repair_pages(struct repair *repair);
/* Returns leat.repair.dead.ms, or 0 if the mode replaces nothing or repair is NULL. */
uint64_t repair_dead_ms(const struct repair *repair);
/* Appends the room's Prometheus metrics, which are 0 if repair is NULL. */
void repair_report_metrics(const struct repair *repair, struct text *out);
/* Call at shutdown, before the cluster and HTTP are closed. Another meta leader continues the
 * moves. Accepts NULL. */
void repair_stop(struct repair *repair);
/* Call after cluster_close(). Accepts NULL. */
void repair_close(struct repair *repair);
