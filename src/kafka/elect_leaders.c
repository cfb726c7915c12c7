// ElectLeaders on a single node: no election is needed, or possible for an offline partition.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/error.h"
#include "kafka/handlers.h"
#include "kafka/topic.h"
#include "lib/wire/kafka_elect_leaders.h"

enum election { ELECTION_PREFERRED, ELECTION_UNCLEAN, ELECTION_COUNT };

static void elect_one(const struct kafka_request *request, int8_t election, struct slice topic,
                      struct kafka_elect_leaders_response_partition *out)
{
    const struct broker_partition *partition =
        kafka_topic_partition(request, topic, out->partition_id);
    if (election < 0 || election >= ELECTION_COUNT) {
        out->error_code = KAFKA_INVALID_REQUEST;
        out->error_message = SLICE_LITERAL("Unknown election type");
    } else if (!partition) {
        out->error_code = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        out->error_message = SLICE_LITERAL("No such topic or partition");
    } else if (!broker_partition_is_offline(partition)) {
        out->error_code = KAFKA_ELECTION_NOT_NEEDED;
        out->error_message = SLICE_LITERAL("Leader election not needed for topic partition.");
    } else {
        out->error_code = election == ELECTION_UNCLEAN ? KAFKA_ELIGIBLE_LEADERS_NOT_AVAILABLE
                                                       : KAFKA_PREFERRED_LEADER_NOT_AVAILABLE;
        out->error_message = SLICE_LITERAL("The only replica is offline.");
    }
}

void kafka_elect_leaders_handle(struct kafka_request *request)
{
    size_t count;
    struct kafka_elect_leaders_request asked;
    struct kafka_elect_leaders_response response;
    /* A request for all partitions gets an empty result: none needs an election. */
    if (!kafka_request_decode(request, &kafka_elect_leaders_request_codec, &asked) ||
        !kafka_request_echo(request, &kafka_elect_leaders_response_codec, &asked, &response,
                            &count))
        return;
    if (asked.election_type < 0 || asked.election_type >= ELECTION_COUNT)
        response.error_code = KAFKA_INVALID_REQUEST;
    for (size_t i = 0; i < response.replica_election_results_count; i++) {
        const struct kafka_elect_leaders_response_topic *out =
            &response.replica_election_results[i];
        for (size_t j = 0; j < out->partition_result_count; j++)
            elect_one(request, asked.election_type, out->topic, &out->partition_result[j]);
    }
    kafka_request_answer(request, &kafka_elect_leaders_response_codec, &response);
}
