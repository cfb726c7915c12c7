// A node's description of its local topics, for leat cluster join.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/term/cli.h"

struct cli_join_setting {
    struct slice name;
    struct slice value;
};

struct cli_join_topic {
    struct slice name;
    int64_t partitions;
    int64_t records;
    int64_t bytes;
    bool is_stream;
    bool exists;              /* the cluster has a topic with this name */
    bool is_taken;            /* the cluster's topic with this name is a different topic */
    struct slice stay_reason; /* reason why the topic cannot join; empty if it can */
    struct cli_join_setting *settings;
    size_t setting_count;
    struct cli_join_setting *left_out; /* settings that the cluster does not support */
    size_t left_out_count;
    /* set by the command, not by the node */
    const char *state;
    const char *why;
    int64_t replicas;
};

/* A group's committed offset, which is transferred with the topic. */
struct cli_join_offset {
    struct slice group;
    struct slice topic;
    struct slice metadata;
    int64_t partition;
    int64_t offset;
};

struct cli_join_group {
    struct slice name;
};

struct cli_join_plan {
    int64_t node;
    int64_t free_bytes;
    /* the node's own MQTT state, which cannot move */
    int64_t mqtt_retained;
    int64_t mqtt_queued;
    int64_t mqtt_subscriptions;
    struct slice mqtt_error;             /* why it was not counted; otherwise empty */
    struct cli_join_group *share_groups; /* their positions cannot move */
    size_t share_group_count;
    bool has_queries; /* it has stored SQL definitions, which cannot move */
    struct cli_join_topic *topics;
    size_t topic_count;
    struct cli_join_offset *offsets; /* sorted by topic, group and partition */
    size_t offset_count;
};

/* Returns false if json is not a valid plan. */
NODISCARD bool cli_join_plan_read(struct cli *cli, struct slice json, struct cli_join_plan *out);
