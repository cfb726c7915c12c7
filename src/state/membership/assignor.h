// Assignors "uniform" and "range": assign a group's partitions to its members. KIP-848.
// SPDX-License-Identifier: Apache-2.0
//
// Members with equal subscriptions share one struct, so that the work grows with partitions and
// subscriptions rather than members.
#pragma once

#include "state/membership/parts.h"

/* A topic to assign. The array of topics is sorted by id. */
struct assignor_topic {
    struct uuid id;
    uint32_t partition_count;
    size_t base; /* private: index of partition 0 among all partitions */
};

struct assignor_subscription {
    const uint32_t *topics; /* indices of topics, ascending */
    size_t topic_count;
};

struct assignor_member {
    struct slice sort;     /* sort key for "range": the instance id, or else the member id */
    uint32_t subscription; /* index in assignor.subscriptions */
    const struct group_parts
        *before;  /* the previous assignment; "uniform" keeps as much of it as balance allows */
    size_t count; /* private */
};

enum assignor_kind { ASSIGNOR_UNIFORM, ASSIGNOR_RANGE };

struct assignor {
    enum assignor_kind kind;
    struct budget *budget; /* may be NULL */
    struct assignor_topic *topics;
    size_t topic_count;
    struct assignor_subscription *subscriptions;
    size_t subscription_count;
    struct assignor_member *members;
    size_t member_count;
    size_t partition_count; /* out: over all topics */
    int32_t *owners;        /* out: member index for each partition, -1: unassigned */
};

/* Computes the assignment; may return ERR_NO_MEMORY. Call membership_assignor_free() afterwards,
 * also after an error. */
enum err membership_assignor_run(struct assignor *assignor);
/* Each member's assignment: fills parts[member_count], charged to budget. */
enum err membership_assignor_parts(const struct assignor *assignor, struct budget *budget,
                                   struct group_parts *parts);
/* Frees the run's results, but not parts. */
void membership_assignor_free(struct assignor *assignor);
