// Encodes a leader's configuration, removals, message ids and consumers.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/replica/cut_capture.h"

#include <stdlib.h>

#include "jetstream/delivery/dispatcher.h"
#include "jetstream/delivery/dispatcher_record.h"
#include "jetstream/publish/state.h"
#include "jetstream/retention/flush.h"
#include "jetstream/retention/limits.h"
#include "jetstream/retention/retention_scan.h"
#include "jetstream/source/source.h"
#include "jetstream/source/source_position.h"
#include "jetstream/stream/state_store.h"

/* The ids of a batch that the log has not accepted yet are already among the stream's. */
static struct slice last_id_of(const struct jetstream_stream *stream, uint64_t last_seq)
{
    struct jetstream_dedup_entry entry;
    if (!stream->publishing->queued)
        return stream->dedup.last;
    struct jetstream_dedup_iter at = jetstream_dedup_from(&stream->dedup, last_seq);
    return jetstream_dedup_next(&stream->dedup, &at, &entry) && entry.seq == last_seq ? entry.id
                                                                                      : SLICE_NULL;
}

static void add_config(const struct jetstream_stream *stream, struct text *out)
{
    struct text json;
    text_init(&json);
    jetstream_stream_config_write(stream->config, JETSTREAM_METADATA_OWN, &json);
    jetstream_cut_write_config(out, &(struct jetstream_cut_config){
                                        .version = stream->replica->version,
                                        .created_ns = stream->created_ns,
                                        .json = text_slice(&json),
                                    });
    out->failed |= json.failed;
    text_deinit(&json);
}

static void add_new_holes(struct jetstream_stream *stream, uint64_t first_seq,
                          struct jetstream_cut_list *list)
{
    struct jetstream_pending_deletes *deletes = &stream->limits->deletes;
    size_t captured = stream->replica->holes_captured;
    struct jetstream_cut_range range = {first_seq, first_seq};
    if (deletes->count > captured)
        jetstream_flush_sort(deletes->holes + captured, deletes->count - captured);
    for (size_t i = captured; i < deletes->count; i++) {
        uint64_t seq = (uint64_t)deletes->holes[i] + 1;
        if (seq > range.next && range.next > range.first)
            jetstream_cut_list_add_range(list, range);
        if (seq > range.next)
            range.first = seq;
        range.next = MAX(range.next, seq + 1);
    }
    if (range.next > range.first)
        jetstream_cut_list_add_range(list, range);
}

static void add_gap(void *arg, uint64_t first, uint64_t next)
{
    jetstream_cut_list_add_range(arg, (struct jetstream_cut_range){first, next});
}

/* A follower takes its ids from the cuts, because it may never see a message that is removed. */
static void add_ids(const struct jetstream_stream *stream, struct text *out)
{
    struct jetstream_cut_list list = {.out = out};
    struct jetstream_dedup_iter at = jetstream_dedup_from(&stream->dedup, 0);
    struct jetstream_dedup_entry entry;
    while (jetstream_dedup_next(&stream->dedup, &at, &entry) && entry.seq < stream->next_seq)
        jetstream_cut_list_add_id(&list,
                                  &(struct jetstream_cut_id){entry.seq, entry.time_ms, entry.id});
    jetstream_cut_list_end(&list);
}

static void add_record(struct text *out, struct slice name, struct slice value)
{
    jetstream_cut_write_state(out, &(struct jetstream_cut_state){name, value});
}

static void add_changes(struct text *out, struct slice consumer, struct slice value)
{
    struct text name = {0};
    jetstream_state_store_changes_name(consumer, &name);
    add_record(out, text_slice(&name), value);
    out->failed |= name.failed;
    text_deinit(&name);
}

static void add_consumer(struct jetstream_dispatcher *dispatcher, bool is_full, struct text *value,
                         struct text *out)
{
    bool is_handing_over = dispatcher->stream->replica->writer.is_handing_over;
    bool is_lazy = jetstream_dispatcher_record_is_lazy(dispatcher);
    bool persists = jetstream_dispatcher_record_persists(dispatcher);
    bool is_wanted = is_handing_over || is_lazy || persists;
    enum jetstream_capture capture =
        dispatcher->has_changes ? JETSTREAM_CAPTURE_MERGED : JETSTREAM_CAPTURE_WHOLE;
    list_remove(&dispatcher->changed);
    text_clear(value);
    (void)jetstream_dispatcher_now_ns(dispatcher); /* its times must match that of the cut */
    if (persists) {
        capture = jetstream_dispatcher_record_capture(dispatcher, is_full, value);
    } else {
        jetstream_consumer_untrack(dispatcher->consumer);
        dispatcher->has_changes = false;
        if (is_wanted)
            jetstream_dispatcher_record_encode(dispatcher, is_lazy && !is_handing_over, value);
    }
    if (capture == JETSTREAM_CAPTURE_CHANGES)
        add_changes(out, dispatcher->name, text_slice(value));
    else if (is_wanted || dispatcher->has_record)
        add_record(out, dispatcher->name, text_slice(value));
    if (capture == JETSTREAM_CAPTURE_MERGED)
        add_changes(out, dispatcher->name, SLICE_NULL);
    out->failed |= value->failed;
    dispatcher->has_record = is_wanted;
    dispatcher->version_stored = jetstream_consumer_version(dispatcher->consumer);
}

/* The dispatchers come last, because one may have the name of a consumer that was just deleted. */
static void add_states(struct jetstream_stream *stream, bool is_full, struct text *out)
{
    struct jetstream_cut_writer *writer = &stream->replica->writer;
    struct text value;
    struct list *node;
    text_init(&value);
    if (is_full) {
        const struct jetstream_state_entry *entry;
        for (size_t at = 0; (entry = jetstream_state_store_next(stream, &at));)
            add_record(out, entry->name, entry->value);
        struct jetstream_dispatcher *dispatcher = jetstream_dispatcher_after(stream, SLICE_NULL);
        for (; dispatcher; dispatcher = jetstream_dispatcher_next(dispatcher))
            add_consumer(dispatcher, true, &value, out);
    } else {
        text_add(out, text_slice(&writer->states));
        out->failed |= writer->states.failed;
    }
    while ((node = list_first(&writer->dispatchers)))
        add_consumer(LIST_ENTRY(node, struct jetstream_dispatcher, changed), is_full, &value, out);
    text_deinit(&writer->states);
    text_deinit(&value);
}

static struct jetstream_cut_head head_of(const struct jetstream_stream *stream, bool is_full)
{
    struct jetstream_index_state state;
    jetstream_index_state(stream->index, &state);
    return (struct jetstream_cut_head){
        .is_full = is_full,
        .last_seq = state.last_seq,
        .first_seq = state.first_seq,
        .last_ms = state.last_ms,
        .messages = state.messages,
        .bytes = state.bytes,
        .last_id = last_id_of(stream, state.last_seq),
    };
}

bool jetstream_cut_capture(struct jetstream_stream *stream, bool is_full)
{
    struct jetstream_replica *replica = stream->replica;
    struct jetstream_cut_writer *writer = &replica->writer;
    struct text *out = &writer->body;
    struct jetstream_cut_list removed = {.out = out};
    writer->version = replica->version;
    writer->head = head_of(stream, is_full);
    text_clear(out);
    jetstream_cut_write_head(out, &writer->head);
    writer->head.last_id = SLICE_NULL;
    if (is_full || replica->version != replica->committed_version)
        add_config(stream, out);
    if (is_full)
        jetstream_index_each_gap(stream->index, add_gap, &removed);
    else
        add_new_holes(stream, writer->head.first_seq, &removed);
    jetstream_cut_list_end(&removed);
    replica->holes_captured = stream->limits->deletes.count;
    out->failed |= !jetstream_source_position_cut(stream);
    add_states(stream, is_full, out);
    struct jetstream_cut_range seqs = {is_full ? 1 : replica->last_seq + 1, stream->next_seq};
    jetstream_cut_ids_init(&writer->ids, &stream->dedup, seqs, out);
    return !out->failed;
}

/* Adds a record of the state store that has no dispatcher, unless its state is empty. */
static void add_plain(const char *name, struct slice state, struct text *out)
{
    struct text value = {0};
    jetstream_state_store_encode_head(0, SLICE_NULL, &value);
    text_add(&value, state);
    if (state.size > 0)
        add_record(out, slice_text(name), text_slice(&value));
    out->failed |= value.failed;
    text_deinit(&value);
}

void jetstream_cut_capture_local(struct jetstream_stream *stream, struct slice config,
                                 struct text *out)
{
    struct jetstream_cut_head head = head_of(stream, true);
    struct jetstream_cut_list removed = {.out = out};
    struct text value = {0};
    jetstream_cut_write_head(out, &head);
    jetstream_cut_write_config(out, &(struct jetstream_cut_config){1, stream->created_ns, config});
    jetstream_index_each_gap(stream->index, add_gap, &removed);
    jetstream_cut_list_end(&removed);
    add_ids(stream, out);
    if (!list_empty(&stream->sources->positions))
        jetstream_source_position_write(stream, &value);
    add_plain(JETSTREAM_SOURCE_POSITION_RECORD, text_slice(&value), out);
    add_plain(JETSTREAM_RETENTION_SCAN_RECORD,
              jetstream_state_store_get(stream, SLICE_LITERAL(JETSTREAM_RETENTION_SCAN_RECORD)),
              out);
    const struct jetstream_dispatcher *at = jetstream_dispatcher_after(stream, SLICE_NULL);
    for (; at && !value.failed; at = jetstream_dispatcher_next(at)) {
        text_clear(&value);
        jetstream_dispatcher_record_encode(at, false, &value);
        add_record(out, at->name, text_slice(&value));
    }
    out->failed |= value.failed;
    text_deinit(&value);
}
