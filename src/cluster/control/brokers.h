// Looks up the inter-broker addresses of other brokers, and detects their restarts.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/control/observer.h"

struct cluster_inter_broker {
    const struct cluster_observer *observer; /* core 0 only */
    const char *listener;                    /* name of the inter-broker listener */
    struct cluster_security secure;
};

/* Returns false if the image, which may be NULL, has no address for the broker with a matching
 * security protocol. */
NODISCARD bool cluster_brokers_find(const struct cluster_inter_broker *between,
                                    const struct cluster_image *image, int32_t id,
                                    struct cluster_address *out);
/* Returns false if the image, which may be NULL, does not have the broker. */
bool cluster_brokers_is_fenced(const struct cluster_image *image, int32_t id);
/* Aborts the channel's pending request if the broker has restarted since it was sent. A broker that
 * lost power neither responds nor closes the connection. Returns true if it aborted. */
bool cluster_brokers_renew(const struct cluster_inter_broker *between,
                           const struct cluster_image *image, int32_t id,
                           struct cluster_channel *channel);
