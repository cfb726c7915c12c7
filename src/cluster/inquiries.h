// Inquiries: requests of any kind to other brokers, one after another at each.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/list.h"
#include "cluster/brokers.h"

struct cluster_inquiries; /* on core 0 */

/* Its memory is the caller's until done. */
struct cluster_inquiry {
    int32_t broker;
    const struct kafka_codec *request;
    const void *message; /* unchanged until done */
    const struct kafka_codec *response;
    int16_t version_min; /* the oldest that says what is meant */
    /* Once, perhaps inside the call. response: valid during it; NULL: why says what failed. */
    void (*done)(struct cluster_inquiry *inquiry, const void *response, const char *why);
    struct list node; /* private */
};

/* client_id lives as long as they do. NULL: out of memory. */
struct cluster_inquiries *cluster_inquiries_new(struct core *core, const char *client_id,
                                                const struct cluster_between *between);
/* Fails all that waits. NULL is allowed. */
void cluster_inquiries_free(struct cluster_inquiries *inquiries);
void cluster_inquiries_add(struct cluster_inquiries *inquiries, struct cluster_inquiry *inquiry);
/* The metadata has changed: an inquiry fails at once if its broker has restarted since. */
void cluster_inquiries_renew(struct cluster_inquiries *inquiries);
