// Collects messages of an origin stream and appends them to the log of the destination stream.
// SPDX-License-Identifier: Apache-2.0
//
// Mirrored messages keep their sequences and timestamps, so the end of a mirror's log is its
// position. Sourced messages get new ones, and a header that names their origin.
#include "jetstream/haul.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/subject.h"
#include "jetstream/batch.h"
#include "jetstream/bookmark.h"
#include "jetstream/counters.h"
#include "jetstream/drain.h"
#include "jetstream/publish.h"
#include "jetstream/stream.h"
#include "record/build.h"
#include "wire/nats_headers.h"

#define SIZE_MAX_BYTES ((size_t)1 << 20) /* limit for a batch of several messages */

struct jetstream_haul {
    struct broker_append append;
    struct jetstream_stream *stream; /* a reference */
    struct jetstream_inlet *inlet;   /* valid until the batch is sent */
    struct build build;
    struct jetstream_batch *batch; /* for a source; a mirror uses build */
    bool is_complete;              /* no further message may be added */
    uint64_t first_seq;            /* in the origin stream */
    uint64_t last_seq;
};

/* --- collecting messages ---------------------------------------------------------------------- */

static void haul_free(struct jetstream_haul *haul)
{
    struct jetstream_stream *stream = haul->stream;
    build_deinit(&haul->build);
    free(haul);
    jetstream_stream_unref(stream);
}

static struct jetstream_haul *haul_make(struct jetstream_stream *stream)
{
    struct jetstream_haul *haul = calloc(1, sizeof(*haul));
    if (!haul)
        return NULL;
    haul->stream = jetstream_stream_ref(stream);
    build_init(&haul->build, (size_t)stream->topic->config->max_message_bytes);
    haul->build.header.attributes |= BATCH_DELIVERED;
    return haul;
}

struct jetstream_haul *jetstream_haul_new(struct jetstream_inlet *inlet)
{
    struct jetstream_haul *haul = haul_make(inlet->stream);
    if (!haul)
        return NULL;
    haul->inlet = inlet;
    size_t size_max = (size_t)haul->stream->topic->config->max_message_bytes;
    if (jetstream_inlet_is_mirror(inlet))
        return haul;
    haul->batch = jetstream_batch_new(haul->stream, size_max, 0);
    if (haul->batch)
        return haul;
    haul_free(haul);
    return NULL;
}

/* Returns the destination subject: applies the source's transforms, then the stream's own. */
static struct slice rename_subject(const struct jetstream_inlet *inlet, struct slice subject,
                                   struct text out[2])
{
    const struct jetstream_stream *stream = inlet->stream;
    uint64_t random = core_random(stream->js->core);
    for (size_t i = 0; i < inlet->config->mapping_count; i++) {
        const struct subject_transform *transform = &inlet->transforms[i];
        if (!transform->parts || !subject_matches(subject, transform->source))
            continue;
        subject_transform_apply(transform, subject, random, &out[0]);
        subject = text_slice(&out[0]);
        break;
    }
    if (!stream->has_transform || !subject_matches(subject, stream->transform.source))
        return subject;
    subject_transform_apply(&stream->transform, subject, random, &out[1]);
    return text_slice(&out[1]);
}

/* Removes the headers that applied only to the origin stream. memory must be as large as header. */
static struct slice strip(struct slice header, bool is_mirror, uint8_t *memory)
{
    static const char *const prefixes[] = {"Nats-Expected-", "Nats-Batch-", "Nats-Stream-Source",
                                           WIRE_NATS_MANDATE};
    for (size_t i = 0; i < (is_mirror ? 2 : COUNT_OF(prefixes)) && header.size > 0; i++)
        header = slice_make(
            memory, wire_nats_headers_strip(header, slice_text(prefixes[i]), i < 2, memory));
    return header;
}

static enum err add_mirrored(struct jetstream_haul *haul, uint64_t seq,
                             const struct jetstream_parts *parts, int64_t time_ms)
{
    struct build_record record;
    struct arena arena;
    bool is_first = haul->build.header.record_count == 0;
    arena_init(&arena, 0);
    enum err err = jetstream_record_make(parts, haul->stream->place.key_prefix, &arena, &record);
    if (!err) {
        record.timestamp_ms = time_ms;
        haul->build.skipped = is_first ? 0 : (uint32_t)(seq - haul->last_seq - 1);
        err = build_add(&haul->build, &record);
    }
    arena_deinit(&arena);
    if (!err && is_first)
        haul->first_seq = seq;
    return err;
}

/* Writes the header block with an added Nats-Stream-Source header. */
static void add_source(const struct jetstream_inlet *inlet, uint64_t seq, struct slice subject,
                       struct slice header, struct text *out)
{
    struct slice key = text_slice(&inlet->key);
    size_t name_size = inlet->config->name.size;
    if (header.size > 2)
        text_add(out, slice_make(header.data, header.size - 2));
    else
        text_add_text(out, "NATS/1.0\r\n");
    text_add_text(out, "Nats-Stream-Source: ");
    text_add(out, inlet->config->name);
    text_add_format(out, " %" PRIu64, seq);
    text_add(out, slice_make(key.data + name_size, key.size - name_size));
    text_add_text(out, " ");
    text_add(out, subject);
    text_add_text(out, " ");
    text_add(out, slice_make(inlet->bookmark->identity, JETSTREAM_IDENTITY_SIZE));
    text_add_text(out, "\r\n\r\n");
}

/* A counter stream merges the message into its own totals. */
static enum err add_item(struct jetstream_haul *haul, struct jetstream_item *item,
                         struct slice subject)
{
    struct jetstream_stream *stream = haul->stream;
    if (!stream->config->allow_counter)
        return jetstream_batch_add(haul->batch, item);
    enum err err = jetstream_counters_merge(stream, item, haul->inlet->config->name, subject);
    if (!err)
        err = jetstream_batch_add(haul->batch, item);
    if (!err)
        haul->is_complete =
            jetstream_counters_note(stream, item, stream->next_seq + haul->batch->stored - 1);
    jetstream_batch_release(item);
    return err;
}

/* subject is the message's subject in the origin stream. */
static enum err add_sourced(struct jetstream_haul *haul, uint64_t seq,
                            const struct jetstream_parts *parts, struct slice subject)
{
    struct jetstream_stream *stream = haul->stream;
    struct text text;
    text_init(&text);
    text_add(&text, parts->subject);
    add_source(haul->inlet, seq, subject, parts->header, &text);
    size_t header_size = text.size - parts->subject.size;
    text_add(&text, parts->payload);
    struct buf *buf = text.failed ? NULL : buf_new(text.size);
    enum err err = buf ? ERR_OK : ERR_NO_MEMORY;
    if (buf) {
        memcpy(buf->data, text.data, text.size);
        struct slice content = slice_make(buf->data + parts->subject.size, text.size);
        content.size -= parts->subject.size;
        struct jetstream_item item = {
            .subject = slice_make(buf->data, parts->subject.size),
            .header_size = (uint32_t)header_size,
            .payload_size = (uint32_t)parts->payload.size,
            .buf = buf,
            .content = content.data,
        };
        jetstream_asked_read(slice_make(content.data, header_size), &item.asked);
        bool is_repeat = stream->config->duplicate_window_ns > 0 && item.asked.id.size > 0 &&
                         jetstream_repeats_find(&stream->repeats, item.asked.id) > 0;
        if (!is_repeat)
            err = add_item(haul, &item, subject);
        buf_unref(buf);
    }
    text_deinit(&text);
    return err;
}

static bool has_space(const struct jetstream_haul *haul, uint64_t seq,
                      const struct jetstream_parts *parts)
{
    size_t size = haul->batch ? haul->batch->build.records.size : haul->build.records.size;
    return haul->last_seq == 0 ||
           (!haul->is_complete &&
            size + parts->header.size + parts->payload.size <= SIZE_MAX_BYTES &&
            seq - haul->last_seq <= INT32_MAX);
}

enum err jetstream_haul_add(struct jetstream_haul *haul, uint64_t seq,
                            const struct jetstream_found *found)
{
    struct jetstream_parts parts = found->parts;
    struct text names[2];
    if (!has_space(haul, seq, &parts))
        return ERR_TOO_LARGE;
    uint8_t *memory = malloc(parts.header.size + 1);
    if (!memory)
        return ERR_NO_MEMORY;
    text_init(&names[0]);
    text_init(&names[1]);
    parts.header = strip(parts.header, !haul->batch, memory);
    parts.subject = rename_subject(haul->inlet, parts.subject, names);
    bool is_known = !haul->stream->config->allow_counter ||
                    jetstream_counters_fetch(haul->stream, parts.subject);
    enum err err = names[0].failed || names[1].failed ? ERR_NO_MEMORY
                   : !is_known                        ? ERR_BUSY
                   : haul->batch ? add_sourced(haul, seq, &parts, found->parts.subject)
                                 : add_mirrored(haul, seq, &parts, found->time_ms);
    text_deinit(&names[0]);
    text_deinit(&names[1]);
    free(memory);
    if (!err)
        haul->last_seq = seq;
    return err;
}

/* --- appending -------------------------------------------------------------------------------- */

/* Ignores errors: the sender reports a rejection, and a failed write reopens the stream. */
static void appended(struct broker_call *call)
{
    struct jetstream_haul *haul = CONTAINER_OF(call, struct jetstream_haul, append.call);
    struct jetstream_stream *stream = haul->stream;
    struct jetstream *js = stream->js;
    stream->appends_out--;
    stream->out_size -= haul->append.batch.size;
    jetstream_publish_resume(stream);
    haul_free(haul);
    jetstream_drain_release(js);
}

/* Appends bytes, which hold one record batch. The log accepts it synchronously or not at all. */
static enum err append(struct jetstream_haul *take_haul, struct slice bytes)
{
    struct jetstream_haul *haul = take_haul;
    struct jetstream_stream *stream = haul->stream;
    struct core *core = stream->js->core;
    struct buf *buf = buf_pool_get(core_buffers(core), bytes.size);
    if (!buf) {
        haul_free(haul);
        return ERR_NO_MEMORY;
    }
    memcpy(buf->data, bytes.data, bytes.size);
    batch_stamp(buf->data, (int64_t)haul->first_seq - 1, 0);
    haul->append = (struct broker_append){
        .call.done = appended,
        .batch = {buf, 0, (uint32_t)bytes.size},
        .is_kept = true,
        .is_delivered = true,
        .is_placed = true,
    };
    stream->appends_out++;
    stream->out_size += bytes.size;
    jetstream_drain_hold(stream->js);
    broker_append(core, stream->topic, 0, &haul->append);
    buf_unref(buf);
    if (stream->next_seq > haul->last_seq)
        return ERR_OK;
    return haul->append.call.err ? haul->append.call.err : ERR_BUSY;
}

static enum err send_sourced(struct jetstream_haul *take_haul)
{
    struct jetstream_stream *stream = take_haul->stream;
    struct jetstream_batch *batch = take_haul->batch;
    struct jetstream_bookmark *bookmark = take_haul->inlet->bookmark;
    uint64_t next_seq = stream->next_seq + batch->stored;
    enum err err = ERR_OK;
    if (batch->stored == 0) {
        jetstream_bookmark_move(stream, bookmark, take_haul->last_seq, stream->next_seq - 1);
        jetstream_batch_drop(batch);
    } else {
        batch->bookmark = bookmark;
        batch->bookmark_seq = take_haul->last_seq;
        jetstream_batch_send(batch);
        if (stream->next_seq != next_seq)
            err = batch->append.call.err ? batch->append.call.err : ERR_BUSY;
    }
    haul_free(take_haul);
    jetstream_publish_expire(stream);
    return err;
}

enum err jetstream_haul_send(struct jetstream_haul *take_haul)
{
    if (take_haul->last_seq == 0) { /* the batch is empty */
        if (take_haul->batch)
            jetstream_batch_drop(take_haul->batch);
        haul_free(take_haul);
        return ERR_OK;
    }
    if (take_haul->batch)
        return send_sourced(take_haul);
    struct codec_output bytes;
    codec_output_init(&bytes, UINT32_MAX / 2);
    enum err err = build_finish(&take_haul->build, &bytes);
    if (err)
        haul_free(take_haul);
    else
        err = append(take_haul, slice_make(bytes.data, bytes.size));
    codec_output_deinit(&bytes);
    return err;
}

enum err jetstream_haul_skip_to(struct jetstream_stream *stream, uint64_t seq)
{
    struct jetstream_haul *haul = haul_make(stream);
    struct batch_header one = {.last_offset_delta = 0};
    struct codec_output bytes;
    if (!haul)
        return ERR_NO_MEMORY;
    haul->first_seq = haul->last_seq = seq - 1;
    codec_output_init(&bytes, BATCH_HEADER_SIZE);
    enum err err = build_empty(&one, &bytes);
    if (err)
        haul_free(haul);
    else
        err = append(haul, slice_make(bytes.data, bytes.size));
    codec_output_deinit(&bytes);
    return err;
}
