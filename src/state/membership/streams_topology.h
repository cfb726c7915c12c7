// The topology of a Kafka Streams application, and the plan derived from the existing topics.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "state/membership/consumer.h"
#include "state/membership/streams_calls.h"

/* Limits on a topology: record size, subtopologies, topics named, and tasks. */
#define STREAMS_TOPOLOGY_SIZE_MAX ((size_t)900 << 10)
#define STREAMS_SUBTOPOLOGIES_MAX 1000
#define STREAMS_TOPICS_MAX        5000
#define STREAMS_TASKS_MAX         ((size_t)1 << 18)

/* Appends the topology's record. ERR_TOPOLOGY (diag) if it exceeds a limit; ERR_NO_MEMORY. */
enum err membership_streams_topology_write(const struct streams_topology *topology,
                                           struct codec_output *out, struct diag *diag);
/* Reads a record; the result is in arena and refers to the bytes. ERR_CORRUPT, ERR_TRUNCATED,
 * ERR_UNSUPPORTED, ERR_NO_MEMORY. */
enum err membership_streams_topology_read(struct slice bytes, struct arena *arena,
                                          struct streams_topology *out);

/* An internal topic and the partition count that it needs. */
struct streams_internal {
    const struct streams_topic *topic;
    uint32_t partition_count; /* 0: not known */
    bool is_missing;
};

struct streams_plan {
    uint32_t *task_counts; /* by subtopology; valid if the status is NONE */
    size_t subtopology_count;
    /* for each subtopology: its repartition topics, then its changelogs */
    struct streams_internal *internals;
    size_t internal_count;
    uint64_t hash;                   /* hash of the existing topics */
    enum streams_status_code status; /* NONE: tasks can be assigned */
    struct diag message;             /* explains the status */
};

/* Computes partition and task counts from the existing topics. ERR_TOPOLOGY (diag) if the topology
 * is invalid whatever topics exist; ERR_NO_MEMORY. */
enum err membership_streams_topology_plan(struct consumer_env *env,
                                          const struct streams_topology *topology,
                                          struct streams_plan *out, struct diag *diag);
void membership_streams_topology_plan_free(struct budget *budget, struct streams_plan *plan);
/* Returns the index of a subtopology, or the number of subtopologies if there is none. */
size_t membership_streams_topology_find(const struct streams_topology *topology, struct slice id);
