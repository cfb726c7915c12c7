// Writes the state of streams and consumers, with the fields in nats-server's order.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/lifecycle/info.h"

#include "jetstream/config/request.h"
#include "jetstream/copy/copy.h"
#include "jetstream/gocompat/json.h"
#include "jetstream/gocompat/time.h"
#include "jetstream/lifecycle/last_time.h"
#include "jetstream/stream/state_store.h"
#include "lib/bus/peers.h"

void jetstream_info_state(struct json_writer *w, const char *key,
                          const struct jetstream_stream *stream,
                          const struct jetstream_request_info *params)
{
    struct jetstream_index_state state;
    jetstream_index_state(stream->index, &state);
    bool is_new = state.last_seq == 0;
    json_object(w, key);
    json_uint(w, "messages", state.messages);
    json_uint(w, "bytes", state.bytes);
    json_uint(w, "first_seq", is_new ? 0 : state.first_seq);
    jetstream_json_time(w, "first_ts", jetstream_time_reported_ns(state.first_ms));
    json_uint(w, "last_seq", state.last_seq);
    jetstream_json_time(w, "last_ts",
                        jetstream_time_reported_ns(jetstream_last_time_ms(stream, &state)));
    json_uint_nonzero(w, "num_subjects", state.subject_count);
    if (params && params->subjects.size > 0) {
        json_object(w, "subjects");
        json_raw(w, NULL, params->subjects);
        json_end(w);
    }
    json_uint_nonzero(w, "num_deleted", state.deleted);
    if (params && params->deleted_details && state.deleted > 0) {
        json_array(w, "deleted");
        for (uint64_t seq = 0; (seq = jetstream_index_deleted(stream->index, seq + 1)) > 0;)
            json_uint(w, NULL, seq);
        json_end(w);
    }
    json_uint(w, "consumer_count", jetstream_dispatcher_count(stream));
    json_end(w);
}

void jetstream_info_cluster(struct json_writer *w, const struct jetstream *js)
{
    json_object(w, "cluster");
    if (js->distant)
        json_string(w, "name", js->bus->peers->cluster_name);
    json_string(w, "leader", js->options.server_name);
    json_end(w);
}

static enum jetstream_metadata metadata_of(enum jetstream_info kind)
{
    return kind == JETSTREAM_INFO_LISTED ? JETSTREAM_METADATA_REQUIRED : JETSTREAM_METADATA_FULL;
}

void jetstream_info_stream(struct json_writer *w, const struct jetstream_stream *stream,
                           enum jetstream_info kind, const struct jetstream_request_info *params)
{
    json_key(w, "config");
    jetstream_stream_config_write(stream->config, metadata_of(kind), w->out);
    jetstream_json_time(w, "created", stream->created_ns);
    jetstream_info_state(w, "state", stream, params);
    if (kind == JETSTREAM_INFO_REQUESTED)
        json_string_nonnull(w, "domain", stream->js->options.domain);
    if (stream->js->role == JETSTREAM_ROLE_HOME)
        stream->js->upcalls->cluster_write(w, stream, false);
    else if (kind == JETSTREAM_INFO_REQUESTED || stream->js->distant)
        jetstream_info_cluster(w, stream->js);
    jetstream_copy_info_write(w, stream);
    jetstream_json_time(w, "ts", jetstream_state_now_ns(stream->js));
}

static void add_position(struct json_writer *w, const char *key,
                         const struct jetstream_position *position)
{
    json_object(w, key);
    json_uint(w, "consumer_seq", position->consumer_seq);
    json_uint(w, "stream_seq", position->stream_seq);
    if (position->last_active_ns != 0)
        jetstream_json_time(w, "last_active", position->last_active_ns);
    json_end(w);
}

/* Names the nodes that have the consumer's state: the stream's, or else only its leader. */
static void add_nodes(struct json_writer *w, const struct jetstream_dispatcher *dispatcher)
{
    const struct jetstream_stream *stream = dispatcher->stream;
    if (jetstream_state_store_persists(stream,
                                       jetstream_consumer_config_of(dispatcher->consumer))) {
        stream->js->upcalls->cluster_write(w, stream, true);
        return;
    }
    json_object(w, "cluster");
    json_string(w, "name", stream->js->bus->peers->cluster_name);
    json_string(w, "leader", stream->js->options.server_name);
    json_end(w);
}

void jetstream_info_consumer(struct json_writer *w, struct jetstream_dispatcher *dispatcher,
                             enum jetstream_info kind)
{
    struct jetstream_consumer_state state;
    int64_t now_ns = jetstream_state_now_ns(dispatcher->stream->js);
    jetstream_dispatcher_review(dispatcher);
    jetstream_consumer_state(dispatcher->consumer, now_ns, &state);
    json_string(w, "stream_name", dispatcher->stream->config->name);
    json_string(w, "name", dispatcher->name);
    jetstream_json_time(w, "created", dispatcher->created_ns);
    if (kind != JETSTREAM_INFO_BRIEF) {
        json_key(w, "config");
        jetstream_consumer_config_write(jetstream_consumer_config_of(dispatcher->consumer),
                                        metadata_of(kind), w->out);
    }
    add_position(w, "delivered", &state.delivered);
    add_position(w, "ack_floor", &state.ack_floor);
    json_uint(w, "num_ack_pending", state.ack_pending);
    json_uint(w, "num_redelivered", state.redelivered);
    json_uint(w, "num_waiting", state.waiting);
    json_uint(w, "num_pending", state.pending);
    if (dispatcher->stream->js->role == JETSTREAM_ROLE_HOME)
        add_nodes(w, dispatcher);
    else if (dispatcher->stream->js->distant)
        jetstream_info_cluster(w, dispatcher->stream->js);
    json_flag(w, "push_bound", state.push_bound);
    json_flag(w, "paused", state.paused);
    if (state.paused)
        json_int(w, "pause_remaining", state.pause_remaining_ns);
    jetstream_json_time(w, "ts", now_ns);
    jetstream_consumer_write_groups(w, "priority_groups", dispatcher->consumer);
}
