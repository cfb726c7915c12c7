// Sends requests of any type to other brokers, one at a time per broker.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/list.h"
#include "cluster/brokers.h"

struct cluster_inquiries; /* on core 0 */

/* The caller owns the memory until done. */
struct cluster_inquiry {
    int32_t broker;
    const struct kafka_codec *request;
    const void *message; /* unchanged until done */
    const struct kafka_codec *response;
    int16_t version_min; /* the oldest version that can express the request */
    /* Called once, possibly synchronously. response is valid during the call; if it is NULL, why is
     * the error message. */
    void (*done)(struct cluster_inquiry *inquiry, const void *response, const char *why);
    struct list node; /* private */
};

/* client_id must outlive the client. Returns NULL if out of memory. */
struct cluster_inquiries *cluster_inquiries_new(struct core *core, const char *client_id,
                                                const struct cluster_between *between);
/* Fails all pending requests. Accepts NULL. */
void cluster_inquiries_free(struct cluster_inquiries *inquiries);
void cluster_inquiries_add(struct cluster_inquiries *inquiries, struct cluster_inquiry *inquiry);
/* Call after a metadata change: fails the requests in flight to brokers that have restarted. */
void cluster_inquiries_renew(struct cluster_inquiries *inquiries);
