// One core's subjects bound to topics (nats.subjects).
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/binding.h"
#include "nats/delivery/conn.h"

/* A topic with a binding. */
struct nats_bound {
    struct list node;                 /* of home->bounds */
    const struct broker_topic *topic; /* a reference; always the newest version */
    bool is_in_cluster;
    size_t count;
    struct nats_bound_filter {
        struct interest_sub interest;   /* in home->bound_interest */
        struct subject_set_entry entry; /* in home->bound_filters */
        struct nats_bound *bound;
    } filters[];
};

/* Reads the existing topics and listens for changes; call before the reactor runs. */
enum err nats_bound_open(struct nats_core *home);
void nats_bound_close(struct nats_core *home);
/* The struct nats_bound that takes messages on the subject, or NULL: the tap of the interest of $G.
 */
void *nats_bound_find(void *acc, struct slice subject);
/* Whether messages from bound topics may match a subscription's filter. */
bool nats_bound_collides(struct nats_core *home, struct slice filter);
/* The same for one topic. */
bool nats_bound_topic_collides(const struct broker_topic *topic, struct slice filter);
/* Whether a subscription on any core may match messages of the topic's bound filters. */
bool nats_bound_is_wanted(struct nats_core *home, const struct broker_topic *topic);
