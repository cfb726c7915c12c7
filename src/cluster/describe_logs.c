// Serves DescribeLogDirs: the size and lag of the cluster replicas on this node.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/describe.h"
#include "cluster/leaving.h"
#include "cluster/metadata/image.h"
#include "cluster/names.h"
#include "cluster/replication/positions.h"
#include "cluster/state.h"
#include "cluster/verdict.h"
#include "cluster/voters.h"
#include "lib/wire/kafka_describe_log_dirs.h"

/* The response, while the replicas of all cores are added to it. */
struct logs {
    struct cluster_survey survey;
    struct cluster_call *call;
    const struct cluster_home *home; /* of the current core */
    struct kafka_describe_log_dirs_response_result log_dir;
    size_t capacity; /* of log_dir.topics */
    bool has_failed; /* out of memory */
};

static void *logs_alloc(struct logs *logs, size_t count, size_t size)
{
    void *memory = arena_alloc_array(logs->call->arena, count, size);
    logs->has_failed |= !memory;
    return memory;
}

/* Returns the number of offsets by which this replica trails the leader. */
static int64_t lag_of(const struct cluster_replica *replica)
{
    return replica->isr ? 0 : MAX(replica->leader_end - store_log_durable(replica->log), 0);
}

/* Returns the time since the replica was last caught up, or -1 if it has not been since startup. */
static int64_t behind_ms(const struct cluster_replica *replica, const struct core *core)
{
    if (lag_of(replica) == 0)
        return 0;
    return replica->caught_up_ns ? (int64_t)((core_now_ns(core) - replica->caught_up_ns) / 1000000)
                                 : -1;
}

/* Returns the next entry of the response, or NULL if out of memory. */
static struct kafka_describe_log_dirs_response_topic *topic_next(struct logs *logs)
{
    struct kafka_describe_log_dirs_response_result *log_dir = &logs->log_dir;
    if (log_dir->topics_count == logs->capacity) {
        size_t capacity = MAX(2 * logs->capacity, 16);
        struct kafka_describe_log_dirs_response_topic *grown =
            logs_alloc(logs, capacity, sizeof(*grown));
        if (!grown)
            return NULL;
        for (size_t i = 0; i < log_dir->topics_count; i++)
            grown[i] = log_dir->topics[i];
        log_dir->topics = grown;
        logs->capacity = capacity;
    }
    return &log_dir->topics[log_dir->topics_count++];
}

static void replica_add(struct logs *logs, const struct cluster_replica *replica)
{
    struct slice name;
    if (!replica->log || cluster_replicas_is_side(replica) ||
        !cluster_image_topic_name(logs->home->image, &replica->key.topic, &name))
        return;
    struct kafka_describe_log_dirs_response_partition *partition =
        logs_alloc(logs, 1, sizeof(*partition));
    struct kafka_describe_log_dirs_response_topic *topic = partition ? topic_next(logs) : NULL;
    if (!topic)
        return;
    kafka_describe_log_dirs_response_partition_init(partition);
    partition->partition_index = (int32_t)replica->key.partition;
    uint64_t size = store_log_size(replica->log);
    if (replica->partner && replica->partner->log)
        size += store_log_size(replica->partner->log);
    partition->partition_size = (int64_t)MIN(size, (uint64_t)INT64_MAX);
    partition->offset_lag = lag_of(replica);
    partition->behind_ms = behind_ms(replica, logs->home->core);
    partition->write_rate = (int64_t)replica->load.rate;
    partition->fetch_error = replica->refusal;
    struct cluster_span damage = cluster_marks_damage(replica);
    partition->damage_first = damage.first;
    partition->damage_next = damage.next;
    const struct kafka_describe_log_dirs_request *asked = logs->call->asked;
    if (asked->wants_logs && !cluster_positions_describe(replica, logs->call->arena, partition))
        logs->has_failed = true;
    kafka_describe_log_dirs_response_topic_init(topic);
    topic->name = arena_copy(logs->call->arena, name);
    logs->has_failed |= !topic->name.data;
    topic->partitions = partition;
    topic->partitions_count = 1;
}

/* Looks up only the requested partitions, since other nodes poll for a few out of many. */
static void requested_add(struct logs *logs,
                          const struct kafka_describe_log_dirs_request_topic *topic)
{
    struct store_log_key key;
    if (!cluster_image_topic(logs->home->image, topic->topic, &key.topic))
        return;
    for (size_t i = 0; i < topic->partitions_count; i++) {
        key.partition = (uint32_t)topic->partitions[i];
        const struct cluster_replica *replica = cluster_replicas_find(logs->home->replicas, &key);
        if (replica)
            replica_add(logs, replica);
    }
}

static void home_add(struct cluster_survey *survey, const struct cluster_home *home)
{
    struct logs *logs = CONTAINER_OF(survey, struct logs, survey);
    const struct kafka_describe_log_dirs_request *asked = logs->call->asked;
    const struct cluster_replica *replica;
    size_t position = 0;
    if (!home->image)
        return;
    logs->home = home;
    for (size_t i = 0; i < asked->topics_count; i++)
        requested_add(logs, &asked->topics[i]);
    while (!asked->topics && (replica = cluster_replicas_next(home->replicas, &position)))
        replica_add(logs, replica);
}

static void homes_added(struct cluster_survey *survey)
{
    struct logs *logs = CONTAINER_OF(survey, struct logs, survey);
    struct kafka_describe_log_dirs_response *out = logs->call->answer;
    out->results = &logs->log_dir;
    out->results_count = 1;
    cluster_call_finish(logs->call, logs->has_failed ? ERR_NO_MEMORY : ERR_OK);
}

/* The verdict visits every replica, so a request for a few partitions gets none. */
static void verdict_add(const struct cluster_call *call,
                        struct kafka_describe_log_dirs_response_result *out)
{
    const struct kafka_describe_log_dirs_request *asked = call->asked;
    const struct cluster_voters *voters = call->cluster->voters;
    struct cluster_safe_stop stop;
    if (!asked->topics)
        out->stop_verdict = (int8_t)cluster_verdict_stop(call->cluster, &stop);
    if (voters) {
        out->voter_count = (int16_t)voters->count;
        out->current_voter_count = (int16_t)cluster_voters_current_count(voters);
        int32_t leader = call->cluster->quorum.leader_id;
        bool is_active =
            leader >= CLUSTER_VOTERS_ID_BASE && out->current_voter_count > out->voter_count / 2;
        out->controller_node = is_active ? leader - CLUSTER_VOTERS_ID_BASE : -1;
    }
}

void cluster_describe_log_dirs(struct cluster_call *call)
{
    const struct cluster_options *options = &call->cluster->options;
    struct logs *logs = arena_alloc(call->arena, sizeof(*logs));
    if (!logs) {
        cluster_call_finish(call, ERR_NO_MEMORY);
        return;
    }
    *logs = (struct logs){.survey = {.visit = home_add, .done = homes_added}, .call = call};
    kafka_describe_log_dirs_response_result_init(&logs->log_dir);
    logs->log_dir.stray_bytes = (int64_t)cluster_strays_size(call->cluster->strays);
    logs->log_dir.is_cordoned = options->is_cordoned;
    logs->log_dir.leaving_nodes =
        cluster_leaving_list(call->cluster, call->arena, &logs->log_dir.leaving_nodes_count);
    const struct kafka_describe_log_dirs_request *asked = call->asked;
    logs->has_failed =
        asked->wants_names && !cluster_names_describe(call->cluster, call->arena, &logs->log_dir);
    verdict_add(call, &logs->log_dir);
    cluster_homes_survey(options->homes, &logs->survey);
}
