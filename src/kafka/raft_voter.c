// AddRaftVoter and RemoveRaftVoter, as Kafka answers with a fixed set of voters (kraft.version 0).
// SPDX-License-Identifier: Apache-2.0
#include "kafka/error.h"
#include "kafka/handlers.h"
#include "lib/wire/kafka_add_raft_voter.h"
#include "lib/wire/kafka_remove_raft_voter.h"

/* A request with another cluster's id gets INCONSISTENT_CLUSTER_ID. */
static int16_t voters_refuse(struct kafka_request *request, struct slice cluster_id,
                             struct slice *out_message)
{
    const char *here = broker_cluster_id(broker_of(request->core));
    struct diag diag = {"The set of voters cannot be changed."};
    bool is_other = cluster_id.data && !slice_equal_text(cluster_id, here);
    if (is_other)
        diag_set(&diag, "The given id \"%.*s\" doesn't match the cluster id \"%s\"",
                 (int)MIN(cluster_id.size, (size_t)64), (const char *)cluster_id.data, here);
    *out_message = kafka_request_words(request, &diag);
    return is_other ? KAFKA_INCONSISTENT_CLUSTER_ID : KAFKA_UNSUPPORTED_VERSION;
}

void kafka_add_raft_voter_handle(struct kafka_request *request)
{
    struct kafka_add_raft_voter_request asked;
    struct kafka_add_raft_voter_response response;
    if (!kafka_request_decode(request, &kafka_add_raft_voter_request_codec, &asked))
        return;
    kafka_add_raft_voter_response_init(&response);
    response.error_code = voters_refuse(request, asked.cluster_id, &response.error_message);
    kafka_request_answer(request, &kafka_add_raft_voter_response_codec, &response);
}

void kafka_remove_raft_voter_handle(struct kafka_request *request)
{
    struct kafka_remove_raft_voter_request asked;
    struct kafka_remove_raft_voter_response response;
    if (!kafka_request_decode(request, &kafka_remove_raft_voter_request_codec, &asked))
        return;
    kafka_remove_raft_voter_response_init(&response);
    response.error_code = voters_refuse(request, asked.cluster_id, &response.error_message);
    kafka_request_answer(request, &kafka_remove_raft_voter_response_codec, &response);
}
