// Recent topic changes, for groups that subscribe by regular expression.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/cluster.h"

#define GROUP_CHANGES_KEPT    256
#define GROUP_TOPIC_NAME_SIZE 249

struct group_change {
    uint8_t size;
    uint8_t name[GROUP_TOPIC_NAME_SIZE];
};

/* Zeroed at first. The change with generation g is at index g modulo GROUP_CHANGES_KEPT. */
struct group_changes {
    struct core *core;
    struct broker_topic_listener own; /* listens to this node's local topics */
    struct broker_topic_listener cluster;
    uint64_t generation; /* grows when a topic is created, grown or deleted */
    struct group_change all[GROUP_CHANGES_KEPT];
};

void group_changes_open(struct group_changes *changes, struct core *core);
void group_changes_close(struct group_changes *changes);
/* Returns the name of the topic that changed in this generation, or null if it is no longer kept.
 * Valid for this turn. */
struct slice group_changes_at(const struct group_changes *changes, uint64_t generation);
