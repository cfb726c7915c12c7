// Replicates the metadata log from the active controller and keeps an image of committed records.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/control/channel.h"
#include "cluster/metadata/image.h"

struct cluster_observer; /* belongs to one core */

struct cluster_observer_options {
    struct core *core;
    struct cluster_quorum *quorum; /* shared with the other controller clients */
    const char *client_id;
    int32_t node_id;
    struct uuid directory_id; /* id of this node's data directory */
    /* The callbacks run from the event loop and must not free the observer. */
    void (*on_change)(void *arg); /* the image has changed; only at batch boundaries */
    void (*on_fresh)(void *arg);  /* it has not, but is known to be current; may be NULL */
    /* The log has a record or a level that this node cannot apply, and reading stops for good. The
     * message includes the remedy. */
    void (*on_stop)(void *arg, const char *why);
    void *arg;
};

/* Returns NULL if out of memory. */
struct cluster_observer *cluster_observer_new(const struct cluster_observer_options *options);
void cluster_observer_free(struct cluster_observer *observer); /* accepts NULL */
/* Starts fetching. Controllers of another cluster reject cluster_id, which must outlive the
 * observer. */
void cluster_observer_start(struct cluster_observer *observer, struct slice cluster_id);

/* Returns the image, valid until the next turn, or NULL if the metadata is not loaded yet. */
const struct cluster_image *cluster_observer_image(const struct cluster_observer *observer);
/* Returns the offset after the last record in the image. */
int64_t cluster_observer_offset(const struct cluster_observer *observer);
/* Returns the last time at which the image had all committed records, or 0 if it never has. */
uint64_t cluster_observer_fresh_ns(const struct cluster_observer *observer);
struct cluster_traffic cluster_observer_traffic(const struct cluster_observer *observer);
