// Declares the handlers of $JS.API. requests and the functions that send responses.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/state.h"

#define JETSTREAM_API_NAMES_MAX 1024 /* streams in one response */
#define JETSTREAM_API_LIST_MAX  256

/* A request handler. rest is the part of the subject after the API name. The handler must finish
 * the request, immediately or later, with jetstream_api_send(), jetstream_api_refuse() or
 * jetstream_api_drop(). */
typedef void (*jetstream_api_fn)(struct jetstream_request *request, struct slice rest);

/* The bus_service.receive callback for $JS.API.>. */
bool jetstream_api_receive(struct bus_service *service, struct bus_message *message);
/* Queues a request for the cluster. With is_unavailable, it only gets error 10008 or status 503.
 * Returns false if there is no room, so that it gets no response. Sets message->is_full. */
bool jetstream_api_enqueue(struct jetstream_account *account, struct bus_message *message,
                           bool is_unavailable);
/* Queues the STREAM.CREATE whose response ends a restore. */
void jetstream_api_restored(struct jetstream_account *account, const struct bus_message *message);
/* Queues the question as a request, whose response answers it. api is a prefix from api.def. The
 * body is a JSON object, which names the stream with the members "account" and "name". */
void jetstream_api_relay(struct jetstream_question *question, const char *api);
/* Task that handles the queued requests. */
void jetstream_api_run(struct core *core, struct core_task *task);

/* Starts the response with {"type":"io.nats.jetstream.api.v1.<type>". Returns the writer for its
 * other members, which the request owns. */
struct json_writer *jetstream_api_begin(struct jetstream_request *request);
/* Writes the members that describe one page of a list. */
void jetstream_api_page(struct json_writer *w, uint64_t total, uint64_t offset, uint64_t limit);
/* Calls confirmed when all that the request has seen of a cluster stream may be reported, and
 * otherwise rejects the request. For any other stream, confirmed is called at once. */
void jetstream_api_confirm_read(struct jetstream_request *request,
                                void (*confirmed)(struct jetstream_request *request));
/* Closes the response's object, sends it, and frees the request. */
void jetstream_api_send(struct jetstream_request *request);
void jetstream_api_refuse(struct jetstream_request *request,
                          const struct jetstream_api_error *api_error);
void jetstream_api_refuse_with(struct jetstream_request *request, enum jetstream_error error);
/* Responds with {"type":...,"success":true}. */
void jetstream_api_succeed(struct jetstream_request *request);
/* Frees the request without sending a response. */
void jetstream_api_drop(struct jetstream_request *request);
/* Responds with status 503 (no responders). */
void jetstream_api_no_responders(struct jetstream_request *request);
/* Ends a pull request with heartbeats, which no leader can serve now, so that its client repeats it
 * soon. Returns false, and keeps the request, if it is of another kind or memory is short. */
NODISCARD bool jetstream_api_postpone(struct jetstream_request *request);
/* Returns the stream named by the first token of *rest, and removes that token. Returns NULL if the
 * stream does not exist or is not open yet; the request has then been rejected or queued. */
struct jetstream_stream *jetstream_api_stream(struct jetstream_request *request,
                                              struct slice *rest);

bool jetstream_api_is_from_system(const struct jetstream_request *request);

/* Creates the topic for a new stream, then requeues the request with is_done set. */
void jetstream_api_stream_create_topic(struct jetstream_request *request, struct slice name,
                                       struct slice config);

/* --- request handlers ------------------------------------------------------------------------- */
/* Rejects a request that needs a JetStream cluster. */
void jetstream_api_cluster_required(struct jetstream_request *request, struct slice rest);
/* Drops a request that only a meta leader answers. */
void jetstream_api_meta_required(struct jetstream_request *request, struct slice rest);
/* Rejects META.RESCUE, on the client's own node. */
void jetstream_api_rescue(struct jetstream_request *request, struct slice rest);
void jetstream_api_account_info(struct jetstream_request *request, struct slice rest);
/* Only users of the system account may send this request. */
void jetstream_api_account_purge(struct jetstream_request *request, struct slice name);
void jetstream_api_stream_create(struct jetstream_request *request, struct slice rest);
void jetstream_api_stream_update(struct jetstream_request *request, struct slice rest);
void jetstream_snapshot_handle(struct jetstream_request *request, struct slice rest);
void jetstream_restore_handle(struct jetstream_request *request, struct slice rest);
void jetstream_api_list_names(struct jetstream_request *request, struct slice rest);
void jetstream_api_list_streams(struct jetstream_request *request, struct slice rest);
void jetstream_api_stream_info(struct jetstream_request *request, struct slice rest);
void jetstream_api_why_stream(struct jetstream_request *request, struct slice rest);
void jetstream_api_stream_delete(struct jetstream_request *request, struct slice rest);
void jetstream_api_stream_purge(struct jetstream_request *request, struct slice rest);
void jetstream_api_confirm(struct jetstream_request *request, struct slice rest);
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
