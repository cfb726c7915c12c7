// Serves DescribeLogDirs: the size and lag of the cluster replicas on this node.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/describe.h"
#include "cluster/state.h"
#include "lib/wire/kafka_describe_log_dirs.h"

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

static void replica_add(struct cluster_describe *answer, const struct cluster_replica *replica,
                        struct kafka_describe_log_dirs_response_result *log_dir)
{
    struct slice name;
    if (!replica->log || cluster_replicas_is_side(replica) ||
        !cluster_image_topic_name(answer->image, &replica->key.topic, &name))
        return;
    struct kafka_describe_log_dirs_response_partition *partition =
        cluster_describe_alloc(answer, 1, sizeof(*partition));
    struct kafka_describe_log_dirs_response_topic *topic = &log_dir->topics[log_dir->topics_count];
    if (!partition)
        return;
    kafka_describe_log_dirs_response_partition_init(partition);
    partition->partition_index = (int32_t)replica->key.partition;
    uint64_t size = store_log_size(replica->log);
    if (replica->partner && replica->partner->log)
        size += store_log_size(replica->partner->log);
    partition->partition_size = (int64_t)MIN(size, (uint64_t)INT64_MAX);
    partition->offset_lag = lag_of(replica);
    partition->behind_ms = behind_ms(replica, answer->call->cluster->core);
    partition->write_rate = (int64_t)replica->load.rate;
    partition->fetch_error = replica->refusal;
    struct cluster_span damage = cluster_marks_damage(replica);
    partition->damage_first = damage.first;
    partition->damage_next = damage.next;
    kafka_describe_log_dirs_response_topic_init(topic);
    topic->name = cluster_describe_copy(answer, name);
    topic->partitions = partition;
    topic->partitions_count = 1;
    log_dir->topics_count++;
}

static void all_add(struct cluster_describe *answer,
                    struct kafka_describe_log_dirs_response_result *log_dir)
{
    const struct cluster_replicas *replicas = answer->call->cluster->options.replicas;
    const struct cluster_replica *replica;
    size_t position = 0, count = 0;
    while (cluster_replicas_next(replicas, &position))
        count++;
    log_dir->topics = cluster_describe_alloc(answer, count, sizeof(*log_dir->topics));
    position = 0;
    while (log_dir->topics && (replica = cluster_replicas_next(replicas, &position)))
        replica_add(answer, replica, log_dir);
}

/* Looks up only the requested partitions, since other nodes poll for a few out of many. */
static void requested_add(struct cluster_describe *answer,
                          struct kafka_describe_log_dirs_response_result *log_dir)
{
    const struct kafka_describe_log_dirs_request *asked = answer->call->asked;
    const struct cluster_replicas *replicas = answer->call->cluster->options.replicas;
    size_t count = 0;
    for (size_t i = 0; i < asked->topics_count; i++)
        count += asked->topics[i].partitions_count;
    log_dir->topics = cluster_describe_alloc(answer, count, sizeof(*log_dir->topics));
    for (size_t i = 0; log_dir->topics && i < asked->topics_count; i++) {
        const struct kafka_describe_log_dirs_request_topic *topic = &asked->topics[i];
        struct store_log_key key;
        if (!cluster_image_topic(answer->image, topic->topic, &key.topic))
            continue;
        for (size_t p = 0; p < topic->partitions_count; p++) {
            key.partition = (uint32_t)topic->partitions[p];
            const struct cluster_replica *replica = cluster_replicas_find(replicas, &key);
            if (replica)
                replica_add(answer, replica, log_dir);
        }
    }
}

void cluster_describe_log_dirs(struct cluster_describe *answer)
{
    const struct cluster_options *options = &answer->call->cluster->options;
    struct kafka_describe_log_dirs_response *out = answer->call->answer;
    struct kafka_describe_log_dirs_response_result *log_dir =
        cluster_describe_alloc(answer, 1, sizeof(*log_dir));
    const struct kafka_describe_log_dirs_request *asked = answer->call->asked;
    if (!log_dir)
        return;
    kafka_describe_log_dirs_response_result_init(log_dir);
    log_dir->log_dir = slice_text(options->data_dir);
    log_dir->stray_bytes = (int64_t)cluster_strays_size(answer->call->cluster->strays);
    log_dir->is_cordoned = options->is_cordoned;
    if (asked->topics)
        requested_add(answer, log_dir);
    else
        all_add(answer, log_dir);
    out->results = log_dir;
    out->results_count = 1;
}
