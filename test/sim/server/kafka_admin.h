// An operator's requests for topics and settings, and the time at which a change is in effect.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sim/server/kafka_caller.h"

#define RESOURCE_GROUP 32

/* A caller that repeats one request until it succeeds. Settings are lines name=value. */
struct admin {
    struct caller caller;
    struct call call;
    struct arena arena; /* of the request */
    bool is_busy;
    int64_t metadata_end; /* of the controller, after the latest change */
    unsigned tick_count;  /* for which all nodes have run with that metadata */
};

void admin_start(struct admin *admin, struct sim *sim, const char *name);

/* Each of these begins a request. The operator must not be busy. */
void admin_topic_create(struct admin *admin, const char *topic, int32_t partition_count,
                        const char *settings);
void admin_topic_grow(struct admin *admin, const char *topic, int32_t partition_count);
void admin_topic_delete(struct admin *admin, const char *topic);
void admin_alter(struct admin *admin, int8_t type, const char *resource, const char *settings);
void admin_acl_set(struct admin *admin, const struct kafka_delete_acls_request_filter *acl,
                   bool is_present);

/* Whether every core of every node must have applied the latest change. */
bool admin_is_settled(const struct admin *admin);
/* Notes a change by a request that had timed out, and has reached the controller late. */
void admin_unsettle(struct admin *admin);
/* Runs the world until the request has succeeded, or until it is also settled. */
void admin_await(struct admin *admin);
void admin_await_settled(struct admin *admin);
