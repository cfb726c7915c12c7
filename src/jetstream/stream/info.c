// Writes the state of streams and consumers, with the fields in nats-server's order.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/stream/info.h"

#include <inttypes.h>

#include "jetstream/config/request.h"
#include "jetstream/gocompat/json.h"
#include "jetstream/gocompat/time.h"
#include "jetstream/stream/source.h"

static void add_deleted(const struct jetstream_stream *stream, struct text *out)
{
    uint64_t seq = jetstream_index_deleted(stream->index, 1);
    text_add_text(out, ",\"deleted\":[");
    for (bool is_first = true; seq > 0; seq = jetstream_index_deleted(stream->index, seq + 1)) {
        text_add_format(out, "%s%" PRIu64, is_first ? "" : ",", seq);
        is_first = false;
    }
    text_add_text(out, "]");
}

void jetstream_info_domain(const struct jetstream *js, struct text *out)
{
    if (!js->options.domain.data)
        return;
    text_add_text(out, ",\"domain\":");
    jetstream_json_text(out, js->options.domain);
}

void jetstream_info_state(const struct jetstream_stream *stream,
                          const struct jetstream_request_info *params, struct text *out)
{
    struct jetstream_index_state state;
    jetstream_index_state(stream->index, &state);
    bool is_new = state.last_seq == 0;
    text_add_format(out,
                    "\"state\":{\"messages\":%" PRIu64 ",\"bytes\":%" PRIu64
                    ",\"first_seq\":%" PRIu64 ",\"first_ts\":",
                    state.messages, state.bytes, is_new ? 0 : state.first_seq);
    jetstream_json_time(out, jetstream_time_ns(state.first_ms));
    text_add_format(out, ",\"last_seq\":%" PRIu64 ",\"last_ts\":", state.last_seq);
    jetstream_json_time(out, jetstream_time_ns(state.last_ms));
    if (state.subject_count > 0)
        text_add_format(out, ",\"num_subjects\":%" PRIu64, state.subject_count);
    if (params && params->subjects.size > 0) {
        text_add_text(out, ",\"subjects\":{");
        text_add(out, params->subjects);
        text_add_text(out, "}");
    }
    if (state.deleted > 0)
        text_add_format(out, ",\"num_deleted\":%" PRIu64, state.deleted);
    if (params && params->deleted_details && state.deleted > 0)
        add_deleted(stream, out);
    text_add_format(out, ",\"consumer_count\":%zu}", jetstream_dispatcher_count(stream));
}

void jetstream_info_stream(const struct jetstream_stream *stream, enum jetstream_info kind,
                           const struct jetstream_request_info *params, struct text *out)
{
    text_add_text(out, "\"config\":");
    jetstream_stream_config_write(
        stream->config,
        kind == JETSTREAM_INFO_LISTED ? JETSTREAM_METADATA_REQUIRED : JETSTREAM_METADATA_FULL, out);
    text_add_text(out, ",\"created\":");
    jetstream_json_time(out, stream->created_ns);
    text_add_text(out, ",");
    jetstream_info_state(stream, params, out);
    if (kind == JETSTREAM_INFO_REQUESTED) {
        jetstream_info_domain(stream->js, out);
        text_add_text(out, ",\"cluster\":{\"leader\":");
        jetstream_json_text(out, stream->js->options.server_name);
        text_add_text(out, "}");
    }
    jetstream_source_info_write(stream, out);
    text_add_text(out, ",\"ts\":");
    jetstream_json_time(out, jetstream_state_now_ns(stream->js));
}

static void add_position(const char *name, const struct jetstream_position *position,
                         struct text *out)
{
    text_add_format(out, ",\"%s\":{\"consumer_seq\":%" PRIu64 ",\"stream_seq\":%" PRIu64, name,
                    position->consumer_seq, position->stream_seq);
    if (position->last_active_ns != 0) {
        text_add_text(out, ",\"last_active\":");
        jetstream_json_time(out, position->last_active_ns);
    }
    text_add_text(out, "}");
}

void jetstream_info_consumer(const struct jetstream_dispatcher *dispatcher,
                             enum jetstream_info kind, struct text *out)
{
    struct jetstream_consumer_state state;
    struct jetstream *js = dispatcher->stream->js;
    int64_t now_ns = jetstream_state_now_ns(js);
    jetstream_consumer_state(dispatcher->consumer, now_ns, &state);
    text_add_text(out, "\"stream_name\":");
    jetstream_json_text(out, dispatcher->stream->config->name);
    text_add_text(out, ",\"name\":");
    jetstream_json_text(out, dispatcher->name);
    text_add_text(out, ",\"created\":");
    jetstream_json_time(out, dispatcher->created_ns);
    text_add_text(out, ",\"config\":");
    jetstream_consumer_config_write(
        jetstream_consumer_config_of(dispatcher->consumer),
        kind == JETSTREAM_INFO_LISTED ? JETSTREAM_METADATA_REQUIRED : JETSTREAM_METADATA_FULL, out);
    add_position("delivered", &state.delivered, out);
    add_position("ack_floor", &state.ack_floor, out);
    text_add_format(out,
                    ",\"num_ack_pending\":%" PRIu64 ",\"num_redelivered\":%" PRIu64
                    ",\"num_waiting\":%" PRIu64 ",\"num_pending\":%" PRIu64,
                    state.ack_pending, state.redelivered, state.waiting, state.pending);
    if (state.push_bound)
        text_add_text(out, ",\"push_bound\":true");
    if (state.paused)
        text_add_format(out, ",\"paused\":true,\"pause_remaining\":%" PRId64,
                        state.pause_remaining_ns);
    text_add_text(out, ",\"ts\":");
    jetstream_json_time(out, now_ns);
    size_t before = out->size;
    text_add_text(out, ",\"priority_groups\":");
    size_t start = out->size;
    jetstream_consumer_write_groups(dispatcher->consumer, out);
    if (out->size == start && !out->failed) {
        out->size = before;
        out->data[before] = 0;
    }
}
