// The kinds of groups that a cluster's features or a node's settings can disable.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"

struct cluster_image;

enum broker_feature {
    BROKER_FEATURE_CONSUMER_GROUPS,
    BROKER_FEATURE_SHARE_GROUPS,
    BROKER_FEATURE_STREAMS_GROUPS,
    BROKER_FEATURE_DEAD_LETTERS,       /* of share groups */
    BROKER_FEATURE_CONTROLLER_REMOVAL, /* UnregisterController */
};

/* Any core may ask. */
bool broker_features_has(const struct core *core, enum broker_feature feature);
/* Takes the value of group.coordinator.rebalance.protocols, or NULL, before the reactor runs. */
void broker_features_limit(struct broker *broker, const char *protocols);
/* Takes the cluster's finalized features, on core 0. */
void broker_features_update(struct broker *broker, const struct cluster_image *image);
