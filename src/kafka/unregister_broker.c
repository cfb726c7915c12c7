// UnregisterBroker: always fails, because the only node cannot be unregistered.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/error.h"
#include "kafka/handlers.h"
#include "lib/wire/kafka_unregister_broker.h"

void kafka_unregister_broker_handle(struct kafka_request *request)
{
    struct kafka_unregister_broker_request asked;
    struct kafka_unregister_broker_response response;
    if (!kafka_request_decode(request, &kafka_unregister_broker_request_codec, &asked))
        return;
    kafka_unregister_broker_response_init(&response);
    bool is_this = asked.broker_id == broker_node_id(broker_of(request->core));
    response.error_code = is_this ? KAFKA_INVALID_REQUEST : KAFKA_BROKER_ID_NOT_REGISTERED;
    response.error_message = is_this ? SLICE_LITERAL("The only node cannot be unregistered.")
                                     : SLICE_LITERAL("The given broker ID was not registered.");
    kafka_request_answer(request, &kafka_unregister_broker_response_codec, &response);
}
