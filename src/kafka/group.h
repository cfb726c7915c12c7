// The parts of the describe and heartbeat APIs that all kinds of groups have in common.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "kafka/fanout.h"
#include "state/group/group.h"

/* Whether the caller has DESCRIBE on all these topics. */
bool kafka_group_topics_are_visible(const struct kafka_request *request, const struct slice *names,
                                    size_t count);
/* The error message of a failed call, valid as long as the call. */
struct slice kafka_group_error_message(const struct broker_call *call);

/* The partitions of one topic in an assignment. */
struct kafka_group_topic {
    struct uuid id;
    struct slice name; /* only in descriptions */
    int32_t *partitions;
    size_t partition_count;
};

/* --- heartbeats --- */

/* Groups sorted partitions by topic, in the request's memory. Returns NULL if the request was
 * rejected. */
struct kafka_group_topic *kafka_group_assignment(struct kafka_request *request,
                                                 const struct group_part *parts, size_t count,
                                                 size_t *out_count);

/* --- descriptions --- */

/* One group of a describe request. */
struct kafka_group_part {
    struct kafka_fanout_part base;
    struct group_describe describe;
    void *response; /* the API's response struct */
    size_t index;   /* of the group in the response */
};

struct kafka_group_describe_ops {
    enum group_kind kind;
    const struct kafka_codec *response_codec;
    /* Adds the members to the response, using the arena of part->describe. */
    enum err (*fill)(struct kafka_group_part *part);
    /* Sets the group's other fields, or removes what fill added if code is an error. message is
     * null if the caller lacks DESCRIBE on the group. */
    void (*finish)(struct kafka_group_part *part, int16_t code, struct slice message);
};

/* Describes the groups and answers the request. asked is the decoded request, and group_ids its
 * array of groups. */
void kafka_group_describe(struct kafka_request *request, const struct kafka_group_describe_ops *ops,
                          const void *asked, const struct slice *group_ids, bool with_operations);
/* Sets *operations to the group's authorized operations, if the request asks for them. */
void kafka_group_describe_operations(const struct kafka_group_part *part, int32_t *operations);
/* Groups partitions by topic, in the part's arena, and omits deleted topics. ERR_ACCESS: the caller
 * lacks DESCRIBE on a topic. ERR_NO_MEMORY. */
enum err kafka_group_describe_assignment(struct kafka_group_part *part,
                                         const struct group_parts *parts,
                                         struct kafka_group_topic **out, size_t *out_count);
