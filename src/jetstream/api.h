// Requests below $JS.API.: who serves them, and how they are answered.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/state.h"

/* rest: what follows the API's name in the subject. Ends with _send, _refuse or _drop, at once or
 * later. */
typedef void (*jetstream_api_fn)(struct jetstream_request *request, struct slice rest);

/* The exchange_service.receive of $JS.API.> */
bool jetstream_api_receive(struct exchange_service *service, struct exchange_message *message);
/* Queues the STREAM.CREATE whose response ends a restore. */
void jetstream_api_restored(struct jetstream_account *account,
                            const struct exchange_message *message);
/* Serves the requests that have arrived. */
void jetstream_api_run(struct core *core, struct core_task *task);
/* Serves the request again from its beginning, soon. */
void jetstream_api_again(struct jetstream_request *request);

/* {"type":"io.nats.jetstream.api.v1.<type>" */
void jetstream_api_begin(struct jetstream_request *request);
/* Sends request->out, and frees the request. */
void jetstream_api_send(struct jetstream_request *request);
void jetstream_api_refuse(struct jetstream_request *request, const struct jetstream_fault *fault);
void jetstream_api_refuse_with(struct jetstream_request *request, enum jetstream_error error);
/* {"type":...,"success":true} */
void jetstream_api_succeed(struct jetstream_request *request);
/* Frees the request without an answer. */
void jetstream_api_drop(struct jetstream_request *request);
/* Answers like a subject without subscribers. */
void jetstream_api_unheard(struct jetstream_request *request);
/* The stream that is the first token of *rest, which becomes what follows. NULL: there is none, or
 * it is not open yet; the request is taken care of. */
struct jetstream_stream *jetstream_api_stream(struct jetstream_request *request,
                                              struct slice *rest);

/* Makes the topic of a stream that is not there; then the request is served again with is_done. */
void jetstream_api_stream_make(struct jetstream_request *request, struct slice name,
                               struct slice config);

/* --- Those who serve --- */
/* Asks something of a cluster's servers. */
void jetstream_api_alone(struct jetstream_request *request, struct slice rest);
void jetstream_api_account_info(struct jetstream_request *request, struct slice rest);
/* For users of the system account alone. */
void jetstream_api_account_purge(struct jetstream_request *request, struct slice name);
void jetstream_api_stream_create(struct jetstream_request *request, struct slice rest);
void jetstream_api_stream_update(struct jetstream_request *request, struct slice rest);
void jetstream_snapshot_answer(struct jetstream_request *request, struct slice rest);
void jetstream_restore_answer(struct jetstream_request *request, struct slice rest);
void jetstream_api_stream_names(struct jetstream_request *request, struct slice rest);
void jetstream_api_stream_list(struct jetstream_request *request, struct slice rest);
void jetstream_api_stream_info(struct jetstream_request *request, struct slice rest);
void jetstream_api_stream_delete(struct jetstream_request *request, struct slice rest);
void jetstream_api_stream_purge(struct jetstream_request *request, struct slice rest);
void jetstream_api_message_get(struct jetstream_request *request, struct slice rest);
void jetstream_api_message_delete(struct jetstream_request *request, struct slice rest);
void jetstream_api_direct_get(struct jetstream_request *request, struct slice rest);
void jetstream_api_consumer_create(struct jetstream_request *request, struct slice rest);
void jetstream_api_consumer_create_durable(struct jetstream_request *request, struct slice rest);
void jetstream_api_consumer_names(struct jetstream_request *request, struct slice rest);
void jetstream_api_consumer_list(struct jetstream_request *request, struct slice rest);
void jetstream_api_consumer_info(struct jetstream_request *request, struct slice rest);
void jetstream_api_consumer_why(struct jetstream_request *request, struct slice rest);
void jetstream_api_consumer_delete(struct jetstream_request *request, struct slice rest);
void jetstream_api_consumer_next(struct jetstream_request *request, struct slice rest);
void jetstream_api_consumer_pause(struct jetstream_request *request, struct slice rest);
void jetstream_api_consumer_unpin(struct jetstream_request *request, struct slice rest);
void jetstream_api_consumer_reset(struct jetstream_request *request, struct slice rest);
