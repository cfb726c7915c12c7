// DescribeCluster: describes this node as a cluster of one broker.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/authorizer.h"
#include "kafka/endpoint.h"
#include "kafka/error.h"
#include "kafka/handlers.h"
#include "lib/wire/kafka_describe_cluster.h"

enum endpoint_type { ENDPOINT_BROKERS = 1, ENDPOINT_CONTROLLERS = 2 };

void kafka_describe_cluster_handle(struct kafka_request *request)
{
    struct kafka_describe_cluster_request asked;
    struct kafka_describe_cluster_response response;
    struct kafka_endpoint endpoint;
    if (!kafka_request_decode(request, &kafka_describe_cluster_request_codec, &asked) ||
        !kafka_endpoint_of(request, &endpoint))
        return;
    kafka_describe_cluster_response_init(&response);
    struct kafka_describe_cluster_response_broker node = {
        .broker_id = endpoint.node_id, .host = endpoint.host, .port = endpoint.port};
    if (asked.endpoint_type == ENDPOINT_BROKERS) {
        response.cluster_id = slice_text(broker_cluster_id(broker_of(request->core)));
        response.controller_id = endpoint.node_id;
        response.brokers = &node;
        response.brokers_count = 1;
        if (asked.include_cluster_authorized_operations)
            response.cluster_authorized_operations = kafka_authorizer_cluster_operations(request);
    } else if (asked.endpoint_type == ENDPOINT_CONTROLLERS) {
        response.error_code = KAFKA_MISMATCHED_ENDPOINT_TYPE;
        response.error_message =
            SLICE_LITERAL("The request was sent to an endpoint of type BROKER, "
                          "but we wanted an endpoint of type CONTROLLER");
    } else {
        response.error_code = KAFKA_UNSUPPORTED_ENDPOINT_TYPE;
        response.error_message = SLICE_LITERAL("Unsupported endpoint type");
    }
    kafka_request_answer(request, &kafka_describe_cluster_response_codec, &response);
}
