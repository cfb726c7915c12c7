// Collects messages of an origin stream and appends them to the log of the destination stream.
// SPDX-License-Identifier: Apache-2.0
//
// Mirrored messages keep their sequences and timestamps, so the end of a mirror's log is its
// position. Messages from a source get new sequences and timestamps, and a header that names their
// origin.
#include "jetstream/copy/source_batch.h"

#include <inttypes.h>
#include <stdlib.h>

#include "jetstream/publish/batch.h"
#include "jetstream/publish/counters.h"
#include "jetstream/publish/publish.h"
#include "jetstream/source/source_position.h"
#include "jetstream/source/source_replaced.h"
#include "jetstream/stream/drain.h"
#include "jetstream/stream/stream.h"
#include "lib/base/digits.h"
#include "lib/base/shrinkable.h"
#include "lib/base/subject.h"
#include "lib/record/build.h"
#include "lib/wire/nats_headers.h"

/* The limit for a batch of several messages. */
#define SIZE_MAX_BYTES SHRINKABLE("jetstream/copy: batch", (size_t)1 << 20, 1)

struct jetstream_source_batch {
    struct broker_append append;
    struct jetstream_stream *stream; /* a reference */
    struct jetstream_source *source; /* valid until the batch is sent */
    struct build build;
    struct jetstream_batch *batch; /* for a source; a mirror uses build */
    bool is_complete;              /* no further message may be added */
    uint64_t first_seq;            /* in the origin stream */
    uint64_t last_seq;
};

/* --- collecting messages ---------------------------------------------------------------------- */

static void batch_free(struct jetstream_source_batch *self)
{
    struct jetstream_stream *stream = self->stream;
    build_deinit(&self->build);
    free(self);
    jetstream_stream_unref(stream);
}

static struct jetstream_source_batch *batch_create(struct jetstream_stream *stream)
{
    struct jetstream_source_batch *self = calloc(1, sizeof(*self));
    if (!self)
        return NULL;
    self->stream = jetstream_stream_ref(stream);
    build_init(&self->build, (size_t)stream->topic->config->max_message_bytes);
    self->build.header.attributes |= BATCH_DELIVERED;
    return self;
}

struct jetstream_source_batch *jetstream_source_batch_new(struct jetstream_source *source)
{
    struct jetstream_source_batch *self = batch_create(source->stream);
    if (!self)
        return NULL;
    self->source = source;
    size_t size_max = (size_t)self->stream->topic->config->max_message_bytes;
    if (source->is_mirror)
        return self;
    self->batch = jetstream_batch_new(self->stream, size_max, 0);
    if (self->batch)
        return self;
    batch_free(self);
    return NULL;
}

/* Returns the destination subject: applies the source's transforms, then the stream's own. */
static struct slice rename_subject(const struct jetstream_source *source, struct slice subject,
                                   struct text out[2])
{
    const struct jetstream_stream *stream = source->stream;
    uint64_t random = core_random(stream->js->core);
    for (size_t i = 0; i < source->config->mapping_count; i++) {
        const struct subject_transform *transform = &source->transforms[i];
        if (!transform->parts || !subject_matches(subject, transform->source))
            continue;
        subject_transform_apply(transform, subject, random, &out[0]);
        subject = text_slice(&out[0]);
        break;
    }
    if (!jetstream_stream_transforms(stream, subject))
        return subject;
    subject_transform_apply(&stream->transform, subject, random, &out[1]);
    return text_slice(&out[1]);
}

/* Removes the headers that applied only to the origin stream. memory must be as large as header. */
static struct slice strip(struct slice header, bool is_mirror, uint8_t *memory)
{
    static const char *const prefixes[] = {"Nats-Expected-", "Nats-Batch-", "Nats-Stream-Source",
                                           WIRE_NATS_RUN_AS};
    for (size_t i = 0; i < (is_mirror ? 2 : COUNT_OF(prefixes)) && header.size > 0; i++)
        header = slice_make(
            memory, wire_nats_headers_strip(header, slice_text(prefixes[i]), i < 2, memory));
    return header;
}

static enum err add_mirrored(struct jetstream_source_batch *self, uint64_t seq,
                             const struct jetstream_parts *parts, int64_t time_ms)
{
    struct build_record record;
    struct arena arena;
    bool is_first = self->build.header.record_count == 0;
    arena_init(&arena, 0);
    enum err err = jetstream_record_build(parts, self->stream->place.key_prefix, &arena, &record);
    if (!err) {
        record.timestamp_ms = time_ms;
        self->build.skipped = is_first ? 0 : (uint32_t)(seq - self->last_seq - 1);
        err = build_add(&self->build, &record);
    }
    arena_deinit(&arena);
    if (!err && is_first)
        self->first_seq = seq;
    return err;
}

/* Returns the first word of the source's key. */
static struct slice origin_name(const struct jetstream_source *source)
{
    return slice_make(source->key.data, strcspn(source->key.data, " "));
}

/* Writes the header block with an added Nats-Stream-Source header. */
static void add_source(const struct jetstream_source *source, uint64_t seq, struct slice subject,
                       struct slice header, struct text *out)
{
    struct slice key = text_slice(&source->key);
    struct slice name = origin_name(source);
    if (header.size > 2)
        text_add(out, slice_make(header.data, header.size - 2));
    else
        text_add_text(out, "NATS/1.0\r\n");
    text_add_text(out, "Nats-Stream-Source: ");
    text_add(out, name);
    text_add_format(out, " %" PRIu64, seq);
    text_add(out, slice_make(key.data + name.size, key.size - name.size));
    text_add_text(out, " ");
    text_add(out, subject);
    text_add_text(out, " ");
    text_add(out, slice_make(source->position->identity, JETSTREAM_IDENTITY_SIZE));
    text_add_text(out, "\r\n\r\n");
}

size_t jetstream_source_batch_header_size(const struct jetstream_source *source, uint64_t seq,
                                          const struct jetstream_parts *parts)
{
    size_t size = strlen("Nats-Stream-Source:    \r\n") + source->key.size + digits_count(seq) +
                  parts->subject.size + JETSTREAM_IDENTITY_SIZE;
    return source->is_mirror ? 0 : size + (parts->header.size > 2 ? 0 : strlen("NATS/1.0\r\n\r\n"));
}

/* A counter stream merges the message into its own totals. */
static enum err add_item(struct jetstream_source_batch *self, struct jetstream_batch_item *item,
                         struct slice subject)
{
    struct jetstream_stream *stream = self->stream;
    if (!stream->config->allow_counter)
        return jetstream_batch_add(self->batch, item);
    enum err err = jetstream_counters_merge(stream, item, origin_name(self->source), subject);
    if (!err)
        err = jetstream_batch_add(self->batch, item);
    if (!err)
        self->is_complete =
            jetstream_counters_cache(stream, item, stream->next_seq + self->batch->stored - 1);
    jetstream_batch_release(item);
    return err;
}

/* subject is the message's subject in the origin stream. */
static enum err add_sourced(struct jetstream_source_batch *self, uint64_t seq,
                            const struct jetstream_parts *parts, struct slice subject)
{
    struct jetstream_stream *stream = self->stream;
    struct text text;
    text_init(&text);
    text_add(&text, parts->subject);
    add_source(self->source, seq, subject, parts->header, &text);
    size_t header_size = text.size - parts->subject.size;
    text_add(&text, parts->payload);
    struct buf *buf = text.failed ? NULL : buf_new(text.size);
    enum err err = buf ? ERR_OK : ERR_NO_MEMORY;
    if (buf) {
        memcpy(buf->data, text.data, text.size);
        struct slice content = slice_make(buf->data + parts->subject.size, text.size);
        content.size -= parts->subject.size;
        struct jetstream_batch_item item = {
            .subject = slice_make(buf->data, parts->subject.size),
            .header_size = (uint32_t)header_size,
            .payload_size = (uint32_t)parts->payload.size,
            .buf = buf,
            .content = content.data,
        };
        jetstream_publish_headers_read(slice_make(content.data, header_size), &item.headers);
        bool is_duplicate = stream->config->duplicate_window_ns > 0 && item.headers.id.size > 0 &&
                            jetstream_dedup_find(&stream->dedup, item.headers.id) > 0;
        if (!is_duplicate)
            err = add_item(self, &item, subject);
        buf_unref(buf);
    }
    text_deinit(&text);
    return err;
}

static bool has_space(const struct jetstream_source_batch *self, uint64_t seq,
                      const struct jetstream_parts *parts)
{
    size_t size = self->batch ? self->batch->build.records.size : self->build.records.size;
    return self->last_seq == 0 ||
           (!self->is_complete &&
            size + parts->header.size + parts->payload.size <= SIZE_MAX_BYTES &&
            seq - self->last_seq <= INT32_MAX);
}

enum err jetstream_source_batch_add(struct jetstream_source_batch *self, uint64_t seq,
                                    const struct jetstream_read_result *found)
{
    struct jetstream_parts parts = found->parts;
    struct text names[2];
    if (!has_space(self, seq, &parts))
        return ERR_TOO_LARGE;
    enum err err = self->batch ? jetstream_source_replaced_check(self->source, seq, found) : ERR_OK;
    if (err == ERR_EXISTS)
        self->last_seq = seq;
    if (err)
        return err == ERR_EXISTS ? ERR_OK : err;
    uint8_t *memory = malloc(parts.header.size + 1);
    if (!memory)
        return ERR_NO_MEMORY;
    text_init(&names[0]);
    text_init(&names[1]);
    parts.header = strip(parts.header, !self->batch, memory);
    parts.subject = rename_subject(self->source, parts.subject, names);
    bool is_known = !self->stream->config->allow_counter ||
                    jetstream_counters_fetch(self->stream, parts.subject);
    err = names[0].failed || names[1].failed ? ERR_NO_MEMORY
          : !is_known                        ? ERR_BUSY
          : self->batch                      ? add_sourced(self, seq, &parts, found->parts.subject)
                                             : add_mirrored(self, seq, &parts, found->time_ms);
    text_deinit(&names[0]);
    text_deinit(&names[1]);
    free(memory);
    if (!err)
        self->last_seq = seq;
    return err;
}

/* --- appending -------------------------------------------------------------------------------- */

/* Ignores errors: append() has already returned a rejection, and a failed write reopens the
 * stream. */
static void appended(struct broker_call *call)
{
    struct jetstream_source_batch *self =
        CONTAINER_OF(call, struct jetstream_source_batch, append.call);
    struct jetstream_stream *stream = self->stream;
    struct jetstream *js = stream->js;
    stream->appends_in_flight--;
    stream->in_flight_size -= self->append.batch.size;
    jetstream_publish_resume(stream);
    batch_free(self);
    jetstream_drain_release(js);
}

/* Appends bytes, which hold one record batch. The log accepts it synchronously or not at all. */
static enum err append(struct jetstream_source_batch *take_batch, struct slice bytes)
{
    struct jetstream_source_batch *self = take_batch;
    struct jetstream_stream *stream = self->stream;
    struct core *core = stream->js->core;
    struct buf *buf = buf_pool_get(core_buffers(core), bytes.size);
    if (!buf) {
        batch_free(self);
        return ERR_NO_MEMORY;
    }
    memcpy(buf->data, bytes.data, bytes.size);
    batch_stamp(buf->data, (int64_t)self->first_seq - 1, 0);
    self->append = (struct broker_append){
        .call.done = appended,
        .batch = {buf, 0, (uint32_t)bytes.size},
        .origin = BROKER_ORIGIN_COPY,
        .wait_ns = JETSTREAM_COMMIT_WAIT_NS,
    };
    stream->appends_in_flight++;
    stream->in_flight_size += bytes.size;
    jetstream_drain_hold(stream->js);
    broker_append(core, stream->topic, 0, &self->append);
    buf_unref(buf);
    if (stream->next_seq > self->last_seq)
        return ERR_OK;
    return self->append.call.err ? self->append.call.err : ERR_BUSY;
}

static enum err send_sourced(struct jetstream_source_batch *take_batch)
{
    struct jetstream_stream *stream = take_batch->stream;
    struct jetstream_batch *batch = take_batch->batch;
    struct jetstream_source_position *position = take_batch->source->position;
    uint64_t next_seq = stream->next_seq + batch->stored;
    enum err err = ERR_OK;
    if (batch->stored == 0) {
        jetstream_source_position_advance(stream, position, take_batch->last_seq,
                                          stream->next_seq - 1);
        jetstream_batch_drop(batch);
    } else {
        batch->position = position;
        batch->position_seq = take_batch->last_seq;
        jetstream_source_position_stamp(position, &batch->build.header);
        jetstream_batch_send(batch);
        if (stream->next_seq != next_seq)
            err = batch->append.call.err ? batch->append.call.err : ERR_BUSY;
    }
    batch_free(take_batch);
    jetstream_publish_expire(stream);
    return err;
}

enum err jetstream_source_batch_send(struct jetstream_source_batch *take_batch)
{
    if (take_batch->last_seq == 0) { /* the batch is empty */
        if (take_batch->batch)
            jetstream_batch_drop(take_batch->batch);
        batch_free(take_batch);
        return ERR_OK;
    }
    if (take_batch->batch)
        return send_sourced(take_batch);
    struct codec_output bytes;
    codec_output_init(&bytes, UINT32_MAX / 2);
    enum err err = build_finish(&take_batch->build, &bytes);
    if (err)
        batch_free(take_batch);
    else
        err = append(take_batch, slice_make(bytes.data, bytes.size));
    codec_output_deinit(&bytes);
    return err;
}

enum err jetstream_source_batch_skip_to(struct jetstream_stream *stream, uint64_t seq)
{
    if (seq <= stream->next_seq)
        return ERR_OK;
    struct jetstream_source_batch *self = batch_create(stream);
    struct batch_header one = {.last_offset_delta = 0};
    struct codec_output bytes;
    if (!self)
        return ERR_NO_MEMORY;
    self->first_seq = self->last_seq = seq - 1;
    codec_output_init(&bytes, BATCH_HEADER_SIZE);
    enum err err = build_empty(&one, &bytes);
    if (err)
        batch_free(self);
    else
        err = append(self, slice_make(bytes.data, bytes.size));
    codec_output_deinit(&bytes);
    return err;
}
