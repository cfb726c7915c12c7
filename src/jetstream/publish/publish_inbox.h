// The two steps with which a publish leaves the inbox.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/config/api_error.h"
#include "jetstream/publish/publish.h"

static inline void jetstream_publish_inbox_release(struct jetstream_publish *publish)
{
    if (publish->has_ref)
        buf_unref(publish->payload.buf);
    publish->has_ref = false;
}

/* Reports the outcome to the message's trace, if any. A NULL api_error means that it was stored. */
static inline void jetstream_publish_inbox_report(const struct jetstream_stream *stream,
                                                  struct jetstream_publish *publish,
                                                  const struct jetstream_api_error *api_error)
{
    struct bus_trace *trace = publish->trace;
    publish->trace = NULL;
    if (trace)
        trace->done(trace,
                    &(struct bus_store_result){
                        .stream = stream->name,
                        .subject = publish->subject,
                        .reason = api_error ? slice_text(jetstream_api_error_description(api_error))
                                            : SLICE_NULL,
                        .lacks_interest = !jetstream_limits_keeps(stream, publish->subject),
                    });
}

/* Reports what the stream would now do with a traced message, which it does not store. */
void jetstream_publish_rehearse(struct jetstream_stream *stream, struct jetstream_publish *publish);
/* Whether a message of the server should wait until the log has taken those in the inbox. */
bool jetstream_publish_inbox_is_busy(struct jetstream_stream *stream);
/* Frees the empty inbox if a burst has enlarged it and the memory is full. */
void jetstream_publish_inbox_trim(struct jetstream_stream *stream);
