// Handles the requests for single messages: STREAM.MSG.GET and STREAM.MSG.DELETE.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>

#include "jetstream/api.h"
#include "jetstream/config/request.h"
#include "jetstream/gocompat/json.h"
#include "jetstream/gocompat/time.h"
#include "jetstream/retention/limits.h"
#include "jetstream/stream/find.h"
#include "jetstream/stream/loss.h"
#include "jetstream/stream/mask.h"
#include "jetstream/stream/read.h"

/* --- STREAM.MSG.GET --------------------------------------------------------------------------- */

static void send_message(struct jetstream_request *request, uint64_t seq,
                         const struct jetstream_read_result *found, bool no_headers)
{
    struct json_writer *w = jetstream_api_begin(request);
    json_object(w, "message");
    json_string(w, "subject", found->parts.subject);
    json_uint(w, "seq", seq);
    if (!no_headers && found->parts.header.size > 0)
        json_base64(w, "hdrs", found->parts.header);
    if (found->parts.payload.size > 0)
        json_base64(w, "data", found->parts.payload);
    jetstream_json_time(w, "time", jetstream_time_reported_ns(found->time_ms));
    json_end(w);
    jetstream_api_send(request);
}

void jetstream_api_message_get(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_request_get params;
    struct jetstream_api_error api_error;
    struct jetstream_read_result found;
    if (!jetstream_request_get(request->body, &request->arena, &params, &api_error)) {
        jetstream_api_refuse(request, &api_error);
        return;
    }
    struct jetstream_stream *stream = jetstream_api_stream(request, &rest);
    if (!stream)
        return;
    uint64_t seq = 0;
    enum err err = jetstream_mask_may_get(request, stream)
                       ? jetstream_find_read(request, stream, &params, &seq, &found)
                       : ERR_ACCESS;
    if (err == ERR_AGAIN)
        return;
    if (err == ERR_ACCESS || err == ERR_RECORD_INVALID) {
        jetstream_api_error_format(&api_error, JETSTREAM_ERROR_STREAM_GENERAL_ERROR, "%s",
                                   err == ERR_ACCESS ? "the user may not read the stream"
                                                     : JETSTREAM_MASK_STOPS);
        jetstream_api_refuse(request, &api_error);
    } else if (err == ERR_CORRUPT) {
        struct diag why;
        jetstream_loss_explain(stream, seq, &why);
        jetstream_api_error_format(&api_error, JETSTREAM_ERROR_STREAM_GENERAL_ERROR, "%s",
                                   why.text);
        jetstream_api_refuse(request, &api_error);
    } else if (err) {
        jetstream_api_refuse_with(request, err == ERR_NOT_FOUND
                                               ? JETSTREAM_ERROR_NO_MESSAGE_FOUND
                                               : JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
    } else {
        send_message(request, seq, &found, params.no_headers);
    }
}

/* --- STREAM.MSG.DELETE ------------------------------------------------------------------------ */

static void delete_durable(void *arg, enum err err)
{
    struct jetstream_request *request = arg;
    struct jetstream_api_error api_error;
    if (!err) {
        jetstream_api_succeed(request);
        return;
    }
    jetstream_api_error_format(&api_error, JETSTREAM_ERROR_STREAM_MSG_DELETE_FAILED, "%s",
                               err_text(err));
    jetstream_api_refuse(request, &api_error);
}

/* Sets the error for a missing message, as nats-server's file store or memory store words it. */
static void explain_missing(const struct jetstream_stream *stream, uint64_t seq,
                            struct jetstream_api_error *api_error)
{
    struct jetstream_index_state state;
    jetstream_index_state(stream->index, &state);
    if (stream->config->storage == JETSTREAM_STORAGE_MEMORY ||
        (seq >= state.first_seq && seq <= state.last_seq))
        jetstream_api_error_format(api_error, JETSTREAM_ERROR_SEQUENCE_NOT_FOUND, "%" PRIu64, seq);
    else
        jetstream_api_error_format(api_error, JETSTREAM_ERROR_STREAM_MSG_DELETE_FAILED,
                                   seq > state.last_seq ? "stream store EOF" : "no message found");
}

static bool remove_if_stored(struct jetstream_stream *stream, uint64_t seq)
{
    struct jetstream_message message;
    if (!jetstream_index_get(stream->index, seq, &message))
        return false;
    jetstream_limits_request(stream);
    return jetstream_limits_remove_undoable(stream, seq) > 0;
}

void jetstream_api_message_delete(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_api_error api_error;
    uint64_t seq;
    if (!jetstream_request_delete(request->body, &request->arena, &seq, &api_error)) {
        jetstream_api_refuse(request, &api_error);
        return;
    }
    struct jetstream_stream *stream = jetstream_api_stream(request, &rest);
    if (!stream)
        return;
    bool is_ok = false;
    if (stream->config->sealed)
        jetstream_api_error_set(&api_error, JETSTREAM_ERROR_STREAM_SEALED);
    else if (stream->config->deny_delete)
        jetstream_api_error_format(&api_error, JETSTREAM_ERROR_STREAM_MSG_DELETE_FAILED,
                                   "message delete not permitted");
    else if (!request->is_settled && remove_if_stored(stream, seq))
        is_ok = true;
    else if (jetstream_limits_settle(stream, request, JETSTREAM_ERROR_STREAM_MSG_DELETE_FAILED))
        explain_missing(stream, seq, &api_error); /* earlier removals are durable by now */
    else
        return;
    if (is_ok)
        jetstream_limits_flush(stream, delete_durable, request);
    else
        jetstream_api_refuse(request, &api_error);
}
