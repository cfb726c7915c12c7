// Calls of Kafka Streams applications and administrators to streams groups. KIP-1071.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/call.h"
#include "lib/base/arena.h"

struct broker_caller;

/* The role in which a member runs a task. */
enum streams_role { STREAMS_ACTIVE, STREAMS_STANDBY, STREAMS_WARMUP, STREAMS_ROLES };

struct streams_pair {
    struct slice key;
    struct slice value;
};

/* An internal topic, which the server creates for the application. */
struct streams_topic {
    struct slice name;
    int32_t partition_count;    /* 0: derived from the existing topics */
    int16_t replication_factor; /* 0, -1: the default */
    struct streams_pair *settings;
    size_t setting_count;
};

/* Topics of a subtopology that need equal partition counts, as indexes into its arrays. */
struct streams_copartition {
    int16_t *sources;
    size_t source_count;
    int16_t *repartitions;
    size_t repartition_count;
};

/* A part of the application. Its task N reads partition N of each of its topics. */
struct streams_subtopology {
    struct slice id;
    struct slice *sources; /* external source topics */
    size_t source_count;
    struct slice *sinks; /* repartition topics that it writes */
    size_t sink_count;
    struct streams_topic *repartitions; /* repartition topics that it reads */
    size_t repartition_count;
    struct streams_topic *changelogs; /* one per state store; none if it is stateless */
    size_t changelog_count;
    struct streams_copartition *copartitions;
    size_t copartition_count;
};

struct streams_topology {
    int32_t epoch;
    struct streams_subtopology *items;
    size_t count;
};

/* Partitions of a topic, or tasks of a subtopology. */
struct streams_parts {
    struct slice name;
    int32_t *partitions;
    size_t partition_count;
};

struct streams_parts_list {
    struct streams_parts *items; /* NULL: not given */
    size_t count;
};

/* How far a member has restored the state of a task, and where the task's changelogs end. */
enum streams_offset_kind { STREAMS_REACHED, STREAMS_END, STREAMS_OFFSET_KINDS };

struct streams_offset {
    struct slice subtopology;
    int32_t partition;
    int64_t offset; /* the sum over the task's changelogs */
};

struct streams_offsets {
    struct streams_offset *items; /* NULL: unchanged */
    size_t count;
};

/* A member's endpoint for interactive queries; host is null if it has none. */
struct streams_endpoint {
    struct slice host;
    uint16_t port;
};

enum streams_status_code {
    STREAMS_STATUS_STALE_TOPOLOGY = 0,
    STREAMS_STATUS_MISSING_SOURCES = 1,
    STREAMS_STATUS_PARTITIONS = 2, /* topics have wrong partition counts */
    STREAMS_STATUS_MISSING_INTERNALS = 3,
    STREAMS_STATUS_SHUTDOWN = 4,
    STREAMS_STATUS_DELAYED = 5,
    STREAMS_STATUS_MISSING_TAGS = 6,
    STREAMS_STATUS_NONE = -1,
};
#define STREAMS_STATUSES_MAX 5

struct streams_status {
    enum streams_status_code code;
    struct slice message;
};

/* The partitions assigned to the members at an endpoint. */
struct streams_endpoint_view {
    struct streams_endpoint endpoint;
    struct streams_parts_list active;
    struct streams_parts_list standby;
};

struct streams_heartbeat {
    struct broker_call call; /* err: INVALID, TOPOLOGY, NOT_FOUND, MEMBER_UNKNOWN, EPOCH_FENCED,
                                GROUP_FULL (all with diag), GROUP_ID, LOADING */
    struct slice group_id;
    struct slice member_id;
    struct slice instance_id; /* null: not a static member */
    struct slice rack_id;     /* this and the next fields: null means unchanged */
    struct slice process_id;
    struct slice client_id;
    struct slice client_host;
    int32_t member_epoch;         /* 0: join; -1: leave; -2: a static member will return */
    int32_t endpoint_epoch;       /* endpoint epoch that the member last saw */
    int32_t rebalance_timeout_ms; /* -1: unchanged */
    const struct streams_topology *topology;
    bool has_regex;             /* regex sources, which are refused */
    bool knows_tag_status;      /* the client understands STREAMS_STATUS_MISSING_TAGS */
    struct slice required_tags; /* from the coordinator: keys with commas between them */
    struct streams_offsets offsets[STREAMS_OFFSET_KINDS];
    struct streams_parts_list owned[STREAMS_ROLES];
    struct streams_endpoint endpoint;
    struct streams_pair *tags; /* NULL: unchanged */
    size_t tag_count;
    bool shuts_down;                    /* requests a shutdown of the whole application */
    const struct broker_caller *caller; /* the identity used to create topics */
    struct arena arena;                 /* for the result; owned by the caller */
    /* out */
    int32_t member_epoch_out;
    int32_t heartbeat_ms;
    int32_t offset_interval_ms;
    int64_t recovery_lag;
    struct streams_status statuses[STREAMS_STATUSES_MAX];
    size_t status_count;
    bool has_tasks;
    struct streams_parts_list tasks[STREAMS_ROLES];
    int32_t endpoint_epoch_out;
    bool has_endpoints;
    struct streams_endpoint_view *endpoints;
    size_t endpoint_count;
};

/* The part of a member's description that only streams groups have. */
struct streams_member_view {
    struct slice process_id;
    struct streams_endpoint endpoint;
    struct streams_pair *tags;
    size_t tag_count;
    int32_t topology_epoch;
    struct streams_offsets offsets[STREAMS_OFFSET_KINDS];
    struct streams_parts_list assigned[STREAMS_ROLES];
    struct streams_parts_list target[STREAMS_ROLES];
};
