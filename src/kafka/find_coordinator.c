// FindCoordinator: this node coordinates every group and transaction. KIP-699.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/authorizer.h"
#include "kafka/endpoint.h"
#include "kafka/error.h"
#include "kafka/handlers.h"
#include "lib/wire/kafka_find_coordinator.h"

enum coordinator_type { COORDINATOR_GROUP, COORDINATOR_TRANSACTION, COORDINATOR_SHARE };

/* Share partitions have a coordinator, too, but only brokers ask for it. */
static int16_t coordinator_code(const struct kafka_request *request, int8_t type, struct slice key)
{
    if (type != COORDINATOR_GROUP && type != COORDINATOR_TRANSACTION)
        return KAFKA_INVALID_REQUEST;
    bool is_group = type == COORDINATOR_GROUP;
    if (kafka_authorizer_allows(request,
                                is_group ? SECURITY_ACL_GROUP : SECURITY_ACL_TRANSACTIONAL_ID,
                                SECURITY_ACL_DESCRIBE, key))
        return KAFKA_NONE;
    return is_group ? KAFKA_GROUP_AUTHORIZATION_FAILED
                    : KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
}

static struct slice coordinator_words(int8_t type)
{
    if (type == COORDINATOR_GROUP || type == COORDINATOR_TRANSACTION)
        return SLICE_NULL;
    if (type == COORDINATOR_SHARE)
        return SLICE_LITERAL("Share coordinator lookups are not available to clients.");
    return SLICE_LITERAL("Unknown coordinator type.");
}

static void coordinators_fill(struct kafka_request *request,
                              const struct kafka_find_coordinator_request *asked,
                              const struct kafka_endpoint *endpoint)
{
    struct kafka_find_coordinator_response response;
    kafka_find_coordinator_response_init(&response);
    response.coordinators =
        kafka_request_alloc(request, asked->coordinator_keys_count, sizeof(*response.coordinators));
    if (!response.coordinators)
        return;
    response.coordinators_count = asked->coordinator_keys_count;
    for (size_t i = 0; i < asked->coordinator_keys_count; i++) {
        struct kafka_find_coordinator_response_coordinator *out = &response.coordinators[i];
        out->key = asked->coordinator_keys[i];
        out->error_code = coordinator_code(request, asked->key_type, out->key);
        out->error_message = coordinator_words(asked->key_type);
        out->node_id = out->error_code ? -1 : endpoint->node_id;
        out->host = out->error_code ? slice_text("") : endpoint->host;
        out->port = out->error_code ? -1 : endpoint->port;
    }
    kafka_request_answer(request, &kafka_find_coordinator_response_codec, &response);
}

void kafka_find_coordinator_handle(struct kafka_request *request)
{
    struct kafka_find_coordinator_request asked;
    struct kafka_endpoint endpoint;
    if (!kafka_request_decode(request, &kafka_find_coordinator_request_codec, &asked) ||
        !kafka_endpoint_of(request, &endpoint))
        return;
    if (request->version >= 4) {
        coordinators_fill(request, &asked, &endpoint);
        return;
    }
    struct kafka_find_coordinator_response response;
    kafka_find_coordinator_response_init(&response);
    response.error_code = coordinator_code(request, asked.key_type, asked.key);
    response.error_message = coordinator_words(asked.key_type);
    response.node_id = response.error_code ? -1 : endpoint.node_id;
    response.host = response.error_code ? slice_text("") : endpoint.host;
    response.port = response.error_code ? -1 : endpoint.port;
    kafka_request_answer(request, &kafka_find_coordinator_response_codec, &response);
}
