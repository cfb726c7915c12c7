// UnregisterController: always fails, because the only node is its own controller. KIP-1312.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/error.h"
#include "kafka/handlers.h"
#include "lib/wire/kafka_unregister_controller.h"

void kafka_unregister_controller_handle(struct kafka_request *request)
{
    struct kafka_unregister_controller_request asked;
    struct kafka_unregister_controller_response response;
    struct diag diag;
    if (!kafka_request_decode(request, &kafka_unregister_controller_request_codec, &asked))
        return;
    kafka_unregister_controller_response_init(&response);
    if (asked.controller_id == broker_node_id(broker_of(request->core))) {
        response.error_code = KAFKA_INVALID_REQUEST;
        diag_set(&diag, "Controller cannot unregister itself while it is active.");
    } else {
        response.error_code = KAFKA_CONTROLLER_ID_NOT_REGISTERED;
        diag_set(&diag, "Controller ID %d is not currently registered.", asked.controller_id);
    }
    response.error_message = kafka_request_words(request, &diag);
    kafka_request_answer(request, &kafka_unregister_controller_response_codec, &response);
}
