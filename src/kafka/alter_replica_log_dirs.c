// AlterReplicaLogDirs: accepts only the single data directory, so no replica ever moves.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/authorizer.h"
#include "kafka/error.h"
#include "kafka/handlers.h"
#include "kafka/state.h"
#include "kafka/topic.h"
#include "lib/wire/kafka_alter_replica_log_dirs.h"

static int16_t dir_validate(const struct kafka_request *request, struct slice path,
                            struct slice topic, int32_t index)
{
    const struct kafka *kafka = kafka_core(request->core)->kafka;
    if (!kafka->options.data_dir || !slice_equal_text(path, kafka->options.data_dir))
        return KAFKA_LOG_DIR_NOT_FOUND;
    const struct broker_topic *found = kafka_topic_find(request, topic);
    return found && index >= 0 && (uint32_t)index < found->partition_count
               ? KAFKA_NONE
               : kafka_topic_absence(request, found, index, KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
}

static bool dir_fill(struct kafka_request *request, struct slice path,
                     const struct kafka_alter_replica_log_dirs_request_topic *asked,
                     struct kafka_alter_replica_log_dirs_response_topic *out)
{
    out->topic_name = asked->name;
    out->partitions =
        kafka_request_alloc(request, asked->partitions_count, sizeof(*out->partitions));
    if (!out->partitions)
        return false;
    out->partitions_count = asked->partitions_count;
    for (size_t i = 0; i < asked->partitions_count; i++) {
        out->partitions[i].partition_index = asked->partitions[i];
        out->partitions[i].error_code =
            dir_validate(request, path, asked->name, asked->partitions[i]);
    }
    return true;
}

void kafka_alter_replica_log_dirs_handle(struct kafka_request *request)
{
    struct kafka_alter_replica_log_dirs_request asked;
    struct kafka_alter_replica_log_dirs_response response;
    size_t count = 0;
    if (!kafka_request_decode(request, &kafka_alter_replica_log_dirs_request_codec, &asked))
        return;
    if (!kafka_authorizer_allows_cluster(request, SECURITY_ACL_ALTER))
        request->refusal = KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    for (size_t i = 0; i < asked.dirs_count; i++)
        count += asked.dirs[i].topics_count;
    kafka_alter_replica_log_dirs_response_init(&response);
    response.results = kafka_request_alloc(request, count, sizeof(*response.results));
    if (!response.results)
        return;
    for (size_t i = 0; i < asked.dirs_count; i++)
        for (size_t j = 0; j < asked.dirs[i].topics_count; j++)
            if (!dir_fill(request, asked.dirs[i].path, &asked.dirs[i].topics[j],
                          &response.results[response.results_count++]))
                return;
    kafka_request_answer(request, &kafka_alter_replica_log_dirs_response_codec, &response);
}
