// Serves DescribeLogDirs: the size and lag of the cluster replicas on this node.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/answer.h"
#include "cluster/state.h"
#include "wire/kafka_describe_log_dirs.h"

/* Returns the number of offsets by which this replica trails the leader. */
static int64_t lag_of(const struct cluster_replica *replica)
{
    return replica->lead ? 0 : MAX(replica->leader_end - store_log_durable(replica->log), 0);
}

/* Returns the time since the replica was last caught up, or -1 if it has not been since startup. */
static int64_t behind_ms(const struct cluster_replica *replica, const struct core *core)
{
    if (lag_of(replica) == 0)
        return 0;
    return replica->whole_ns ? (int64_t)((core_now_ns(core) - replica->whole_ns) / 1000000) : -1;
}

static void replica_tell(struct cluster_answer *answer, const struct cluster_replica *replica,
                         struct kafka_describe_log_dirs_response_result *folder)
{
    struct slice name;
    if (!replica->log || !cluster_image_topic_name(answer->image, &replica->key.topic, &name))
        return;
    struct kafka_describe_log_dirs_response_partition *partition =
        cluster_answer_alloc(answer, 1, sizeof(*partition));
    struct kafka_describe_log_dirs_response_topic *topic = &folder->topics[folder->topics_count];
    if (!partition)
        return;
    kafka_describe_log_dirs_response_partition_init(partition);
    partition->partition_index = (int32_t)replica->key.partition;
    partition->partition_size = (int64_t)MIN(store_log_size(replica->log), (uint64_t)INT64_MAX);
    partition->offset_lag = lag_of(replica);
    partition->behind_ms = behind_ms(replica, answer->call->cluster->core);
    partition->fetch_error = replica->refusal;
    struct cluster_span damage = cluster_marks_damage(replica);
    partition->damage_first = damage.first;
    partition->damage_next = damage.next;
    kafka_describe_log_dirs_response_topic_init(topic);
    topic->name = cluster_answer_text(answer, name);
    topic->partitions = partition;
    topic->partitions_count = 1;
    folder->topics_count++;
}

static void all_tell(struct cluster_answer *answer,
                     struct kafka_describe_log_dirs_response_result *folder)
{
    const struct cluster_replicas *replicas = answer->call->cluster->options.replicas;
    const struct cluster_replica *replica;
    size_t position = 0, count = 0;
    while (cluster_replicas_next(replicas, &position))
        count++;
    folder->topics = cluster_answer_alloc(answer, count, sizeof(*folder->topics));
    position = 0;
    while (folder->topics && (replica = cluster_replicas_next(replicas, &position)))
        replica_tell(answer, replica, folder);
}

/* Looks up only the requested partitions, since other nodes poll for a few out of many. */
static void asked_tell(struct cluster_answer *answer,
                       struct kafka_describe_log_dirs_response_result *folder)
{
    const struct kafka_describe_log_dirs_request *asked = answer->call->asked;
    const struct cluster_replicas *replicas = answer->call->cluster->options.replicas;
    size_t count = 0;
    for (size_t i = 0; i < asked->topics_count; i++)
        count += asked->topics[i].partitions_count;
    folder->topics = cluster_answer_alloc(answer, count, sizeof(*folder->topics));
    for (size_t i = 0; folder->topics && i < asked->topics_count; i++) {
        const struct kafka_describe_log_dirs_request_topic *topic = &asked->topics[i];
        struct store_log_key key;
        if (!cluster_image_topic(answer->image, topic->topic, &key.topic))
            continue;
        for (size_t p = 0; p < topic->partitions_count; p++) {
            key.partition = (uint32_t)topic->partitions[p];
            const struct cluster_replica *replica = cluster_replicas_find(replicas, &key);
            if (replica)
                replica_tell(answer, replica, folder);
        }
    }
}

void cluster_answer_describe_log_dirs(struct cluster_answer *answer)
{
    const struct cluster_options *options = &answer->call->cluster->options;
    struct kafka_describe_log_dirs_response *out = answer->call->answer;
    struct kafka_describe_log_dirs_response_result *folder =
        cluster_answer_alloc(answer, 1, sizeof(*folder));
    const struct kafka_describe_log_dirs_request *asked = answer->call->asked;
    if (!folder)
        return;
    kafka_describe_log_dirs_response_result_init(folder);
    folder->log_dir = slice_text(options->data_dir);
    folder->is_cordoned = options->is_cordoned;
    if (asked->topics)
        asked_tell(answer, folder);
    else
        all_tell(answer, folder);
    out->results = folder;
    out->results_count = 1;
}
