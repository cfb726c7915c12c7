// Converts this node's local topics into topics of the cluster that it belongs to.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/cluster.h"
#include "http/admin/admin.h"

struct migrate;
struct broker;
struct jetstream;

struct migrate_options {
    struct reactor *reactor;
    struct broker *broker;
    /* must be able to lead partitions; the cluster and the broker outlive the join */
    struct cluster *cluster;
    struct jetstream *jetstream; /* NULL if it is off */
    bool shares_sessions;        /* MQTT uses the cluster's topic, and no longer the local one */
};

/* Call before the reactor runs and clients connect. */
enum err migrate_open(const struct migrate_options *options, struct migrate **out);
/* Returns the HTTP endpoints with which an administrator moves topics into the cluster. */
struct admin_pages *migrate_pages(struct migrate *migrate);
/* Call at shutdown. Work in progress is aborted soon and can be repeated. Accepts NULL. */
void migrate_stop(struct migrate *migrate);
/* Call after the reactor has stopped. Accepts NULL. */
void migrate_close(struct migrate *migrate);
