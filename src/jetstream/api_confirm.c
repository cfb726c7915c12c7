// Serves STREAM.CONFIRM, with which an operator resumes a stream or its retention after damage.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/api.h"
#include "jetstream/replica/replica.h"
#include "jetstream/restore_mark.h"
#include "jetstream/retention/retention_scan.h"
#include "jetstream/stream/damage.h"
#include "jetstream/stream/stream.h"

static void confirmed(void *arg, enum err err)
{
    struct jetstream_request *request = arg;
    struct jetstream_api_error api_error;
    if (err) {
        jetstream_api_error_format(&api_error, JETSTREAM_ERROR_STREAM_GENERAL_ERROR, "%s",
                                   err_text(err));
        jetstream_api_refuse(request, &api_error);
        return;
    }
    request->is_done = true;
    jetstream_stream_request_retry(request);
}

void jetstream_api_confirm(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_stream *stream = jetstream_stream_find(request->account, rest);
    if (stream && jetstream_restore_mark_is_doubtful(stream)) {
        jetstream_restore_mark_confirm(stream); /* its consumers need their own confirmation */
        jetstream_api_succeed(request);
        return;
    }
    if (stream && stream->replica)
        jetstream_replica_confirm(stream);
    stream = jetstream_api_stream(request, &rest);
    if (!stream)
        return;
    if (stream->is_suspended && !request->is_done) {
        jetstream_damage_store(stream, confirmed, request);
        return;
    }
    if (stream->is_suspended) {
        log_info(core_logger(request->js->core), "jetstream",
                 "consumers are confirmed, retention resumes account=%.*s stream=%.*s",
                 (int)stream->account->name.size, (const char *)stream->account->name.data,
                 (int)stream->name.size, (const char *)stream->name.data);
        stream->is_suspended = false;
        jetstream_retention_scan_start(stream);
    }
    jetstream_api_succeed(request);
}
