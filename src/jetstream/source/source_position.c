// Tracks a stream's source positions in memory, recovers them from its log, and stores them.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/source/source_position.h"

#include <inttypes.h>
#include <stdlib.h>

#include "jetstream/source/source.h"
#include "jetstream/stream/account.h"
#include "jetstream/stream/stream.h"
#include "lib/base/base62.h"
#include "lib/base/endian.h"
#include "lib/base/point.h"
#include "lib/base/slice_prefix.h"
#include "lib/wire/nats_headers.h"

#define SEEN_PREFIX "*seen " /* no key begins with it */
#define STAMP_SHIFT 31

void jetstream_source_position_identify(const struct jetstream_stream *stream,
                                        char out[JETSTREAM_IDENTITY_SIZE])
{
    if (stream->config->identity) {
        be64_put((uint8_t *)out, stream->config->identity);
        return;
    }
    for (size_t i = 0; i < JETSTREAM_IDENTITY_SIZE; i++) {
        const uint8_t *bytes = stream->topic->id.bytes;
        out[i] = base62_digit(bytes[i] ^ bytes[i + JETSTREAM_IDENTITY_SIZE]);
    }
}

struct jetstream_source_position *jetstream_source_position_get(struct jetstream_stream *stream,
                                                                struct slice key)
{
    list_for_each (node, &stream->sources->positions) {
        struct jetstream_source_position *position = jetstream_source_position_at(node);
        if (slice_equal(slice_make(position->key, position->key_size), key))
            return position;
    }
    struct jetstream_source_position *position = calloc(1, sizeof(*position) + key.size);
    if (!position)
        return NULL;
    position->key_size = key.size;
    memcpy(position->key, key.data, key.size);
    list_push_back(&stream->sources->positions, &position->node);
    return position;
}

static void keep_durable(struct jetstream_source_position *position, uint64_t durable_seq)
{
    size_t count = 0;
    while (count < position->copy_count && position->copies[count].own_seq <= durable_seq)
        position->kept_seq = position->copies[count++].seq;
    if (count == 0)
        return;
    position->copy_count -= count;
    memmove(position->copies, position->copies + count,
            position->copy_count * sizeof(*position->copies));
}

void jetstream_source_position_advance(struct jetstream_stream *stream,
                                       struct jetstream_source_position *position, uint64_t seq,
                                       uint64_t own_seq)
{
    position->seq = seq;
    stream->sources->positions_version++;
    /* The copying waits before the array is full, so that kept_seq covers every durable copy. */
    CHECK(position->copy_count < JETSTREAM_COPIES_MAX);
    position->copies[position->copy_count].own_seq = own_seq;
    position->copies[position->copy_count++].seq = seq;
    keep_durable(position, stream->durable_seq);
}

void jetstream_source_position_durable(struct jetstream_stream *stream)
{
    list_for_each (node, &stream->sources->positions)
        keep_durable(jetstream_source_position_at(node), stream->durable_seq);
}

/* --- recovery from the log -------------------------------------------------------------------- */

struct slice jetstream_source_position_word(struct slice *rest, char blank)
{
    const uint8_t *end = rest->size > 0 ? memchr(rest->data, blank, rest->size) : NULL;
    size_t size = end ? (size_t)(end - rest->data) : rest->size;
    struct slice word = slice_make(rest->data, size);
    size += end != NULL;
    *rest = slice_make(rest->data + size, rest->size - size);
    return word;
}

/* The targets of transforms can have blanks within braces, as in "{{ wildcard(1) }}". */
static struct slice next_targets(struct slice *rest)
{
    size_t size = 0;
    while (size < rest->size && rest->data[size] != ' ') {
        struct slice left = slice_make(rest->data + size, rest->size - size);
        const uint8_t *end =
            slice_has_prefix_text(left, "{{") ? memmem(left.data, left.size, "}}", 2) : NULL;
        size += end ? (size_t)(end - left.data) : 1;
    }
    struct slice targets = slice_make(rest->data, size);
    *rest = slice_make(rest->data + size, rest->size - size);
    (void)jetstream_source_position_word(rest, ' ');
    return targets;
}

/* Returns NULL if out of memory. */
static struct jetstream_source_position *set(struct jetstream_stream *stream, struct slice key,
                                             uint64_t seq, struct slice identity)
{
    struct jetstream_source_position *position = jetstream_source_position_get(stream, key);
    if (!position) {
        log_error(core_logger(stream->js->core), "jetstream",
                  "out of memory for a source position stream=%.*s", (int)stream->name.size,
                  (const char *)stream->name.data);
        return NULL;
    }
    position->seq = position->kept_seq = seq;
    if (!slice_equal(identity, slice_make(position->identity, sizeof(position->identity))))
        position->seen = (struct jetstream_source_seen){0};
    memset(position->identity, 0, sizeof(position->identity));
    if (identity.size == sizeof(position->identity))
        memcpy(position->identity, identity.data, identity.size);
    return position;
}

void jetstream_source_position_stamp(const struct jetstream_source_position *position,
                                     struct batch_header *batch)
{
    if (position->seen.seq == 0)
        return;
    batch->producer_epoch = (int16_t)(position->seen.time_ms >> STAMP_SHIFT);
    batch->base_sequence = (int32_t)(position->seen.time_ms & INT32_MAX);
}

void jetstream_source_position_recover(struct jetstream_stream *stream, uint64_t own_seq,
                                       struct slice header, const struct batch_header *batch)
{
    struct slice words[6];
    struct slice rest;
    struct text key;
    uint64_t seq;
    if (own_seq <= stream->sources->positions_seq ||
        !wire_nats_headers_find(header, "Nats-Stream-Source", &rest))
        return;
    for (size_t i = 0; i < COUNT_OF(words); i++)
        words[i] = i == 3 ? next_targets(&rest) : jetstream_source_position_word(&rest, ' ');
    if (words[3].size == 0 || !text_parse_u64(words[1], &seq))
        return;
    text_init(&key);
    text_add_format(&key, "%.*s %.*s %.*s", (int)words[0].size, (const char *)words[0].data,
                    (int)words[2].size, (const char *)words[2].data, (int)words[3].size,
                    (const char *)words[3].data);
    struct jetstream_source_position *position =
        key.failed ? NULL : set(stream, text_slice(&key), seq, words[5]);
    if (position && batch->producer_id == -1 && batch->producer_epoch >= 0)
        position->seen = (struct jetstream_source_seen){
            seq, (int64_t)batch->producer_epoch << STAMP_SHIFT | batch->base_sequence};
    stream->sources->positions_version++;
    text_deinit(&key);
}

/* --- the stored record ------------------------------------------------------------------------ */

bool jetstream_source_position_parse_seen(struct slice text, struct jetstream_source_seen *out)
{
    return text_parse_u64(jetstream_source_position_word(&text, ' '), &out->seq) &&
           text_parse_i64(jetstream_source_position_word(&text, ' '), &out->time_ms) &&
           out->time_ms < INT64_MAX;
}

/* Release 0.4 keeps such a line without its time, which is then ignored here. */
static void seen_set(struct jetstream_stream *stream, struct slice key, struct slice line)
{
    struct jetstream_source_seen seen;
    size_t size = strlen(SEEN_PREFIX);
    struct jetstream_source_position *position =
        jetstream_source_position_parse_seen(line, &seen)
            ? jetstream_source_position_get(stream, slice_make(key.data + size, key.size - size))
            : NULL;
    if (position)
        position->seen = seen;
}

void jetstream_source_position_read(struct jetstream_stream *stream, struct slice state)
{
    uint64_t own_seq;
    if (!state.data || !text_parse_u64(jetstream_source_position_word(&state, '\n'), &own_seq) ||
        own_seq < stream->sources->positions_seq)
        return;
    stream->sources->positions_seq = own_seq;
    while (state.size > 0) {
        struct slice line = jetstream_source_position_word(&state, '\n'), key = line;
        uint64_t seq;
        bool is_good = text_parse_u64(jetstream_source_position_word(&key, ' '), &seq);
        struct slice identity = jetstream_source_position_word(&key, ' ');
        if (slice_has_prefix_text(key, SEEN_PREFIX))
            seen_set(stream, key, line);
        else if (is_good && key.size > 0)
            (void)set(stream, key, seq, identity);
    }
}

void jetstream_source_position_load(struct jetstream_stream *stream)
{
    jetstream_source_position_read(
        stream, jetstream_state_store_get(stream, SLICE_LITERAL(JETSTREAM_SOURCE_POSITION_RECORD)));
    /* After a failed write, the record comes from the stream's predecessor and is not on disk. */
    stream->sources->positions_version += !list_empty(&stream->sources->positions);
}

/* A pending write of the record. */
struct storing {
    struct jetstream_stream *stream; /* a reference */
    uint64_t version;
    struct text value; /* of the record, for an async stream */
    jetstream_state_done_fn done;
    void *arg;
};

static void stored(void *arg, enum err err)
{
    struct storing *storing = arg;
    struct jetstream_stream *stream = storing->stream;
    /* After a failed write, an async stream returns to this record. */
    if (!err && storing->value.size > 0 && stream->stage != JETSTREAM_STAGE_CLOSED)
        err =
            jetstream_state_store_remember(stream, SLICE_LITERAL(JETSTREAM_SOURCE_POSITION_RECORD),
                                           text_slice(&storing->value), 0);
    text_deinit(&storing->value);
    if (!err)
        stream->sources->positions_stored =
            MAX(stream->sources->positions_stored, storing->version);
    storing->done(storing->arg, err);
    free(storing);
    jetstream_stream_unref(stream);
}

static void add_position(const struct jetstream_source_position *position, uint64_t seq,
                         struct text *out)
{
    bool is_known = position->identity[0];
    text_add_format(out, "%" PRIu64 " %.*s ", seq, is_known ? JETSTREAM_IDENTITY_SIZE : 1,
                    is_known ? position->identity : "-");
    text_add(out, slice_make(position->key, position->key_size));
    if (position->seen.seq > 0) {
        text_add_format(out, "\n%" PRIu64 " %" PRId64 " " SEEN_PREFIX, position->seen.seq,
                        position->seen.time_ms);
        text_add(out, slice_make(position->key, position->key_size));
    }
    text_add_text(out, "\n");
}

void jetstream_source_position_write(const struct jetstream_stream *stream, struct text *out)
{
    text_add_format(out, "%" PRIu64 "\n", stream->durable_seq);
    list_for_each (node, &stream->sources->positions)
        add_position(jetstream_source_position_at(node),
                     jetstream_source_position_at(node)->kept_seq, out);
}

static void note_result(void *arg, enum err err)
{
    *(enum err *)arg = err;
}

bool jetstream_source_position_cut(struct jetstream_stream *stream)
{
    struct text state;
    enum err err = ERR_NO_MEMORY;
    if (stream->sources->positions_stored == stream->sources->positions_version)
        return true;
    text_init(&state);
    text_add_format(&state, "%" PRIu64 "\n", stream->next_seq - 1);
    list_for_each (node, &stream->sources->positions)
        add_position(jetstream_source_position_at(node), jetstream_source_position_at(node)->seq,
                     &state);
    struct jetstream_state_record record = {.name = SLICE_LITERAL(JETSTREAM_SOURCE_POSITION_RECORD),
                                            .config = SLICE_LITERAL("{}"),
                                            .state = text_slice(&state),
                                            .is_in_capture = true};
    if (!state.failed)
        jetstream_state_store_put(stream, &record, note_result, &err);
    text_deinit(&state);
    if (!err)
        stream->sources->positions_stored = stream->sources->positions_version;
    return !err;
}

void jetstream_source_position_store(struct jetstream_stream *stream, jetstream_state_done_fn done,
                                     void *arg)
{
    struct text state;
    bool is_due = stream->sources->positions_stored < stream->sources->positions_version;
    bool is_tried = is_due && !FAULT_POINT("jetstream: positions cannot be stored");
    struct storing *storing = is_tried ? calloc(1, sizeof(*storing)) : NULL;
    if (!storing) {
        done(arg, is_due ? ERR_NO_MEMORY : ERR_OK);
        return;
    }
    *storing = (struct storing){.stream = jetstream_stream_ref(stream),
                                .version = stream->sources->positions_version,
                                .done = done,
                                .arg = arg};
    text_init(&state);
    jetstream_source_position_write(stream, &state);
    list_for_each (node, &stream->sources->positions)
        if (jetstream_source_position_at(node)->copy_count > 0)
            storing->version = 0; /* some copies are not durable yet: store again later */
    struct jetstream_state_record record = {.name = SLICE_LITERAL(JETSTREAM_SOURCE_POSITION_RECORD),
                                            .config = SLICE_LITERAL("{}"),
                                            .state = text_slice(&state)};
    if (stream->config->persist == JETSTREAM_PERSIST_ASYNC) {
        jetstream_state_store_encode_head(0, record.config, &storing->value);
        text_add(&storing->value, record.state);
    }
    if (state.failed || storing->value.failed)
        stored(storing, ERR_NO_MEMORY);
    else
        jetstream_state_store_put(stream, &record, stored, storing);
    text_deinit(&state);
}

static void result_ignore(void *arg, enum err err)
{
}

void jetstream_source_position_save(struct jetstream_stream *stream)
{
    if (stream->store->store_positions && stream->stage == JETSTREAM_STAGE_OPEN)
        stream->store->store_positions(stream, result_ignore, NULL);
}

/* --- all streams ------------------------------------------------------------------------------ */

struct storing_all {
    struct jetstream *js;
    size_t left;
    void (*done)(struct jetstream *js);
};

static void one_is_stored(void *arg, enum err err)
{
    struct storing_all *storing = arg;
    struct jetstream *js = storing->js;
    if (err)
        log_error(
            core_logger(js->core), "jetstream",
            "cannot store source positions; the next start recovers them from the logs error=%s",
            err_text(err));
    if (--storing->left > 0)
        return;
    storing->done(js);
    free(storing);
}

void jetstream_source_position_store_all(struct jetstream *js, void (*done)(struct jetstream *js))
{
    struct storing_all *storing = calloc(1, sizeof(*storing));
    if (!storing) {
        done(js);
        return;
    }
    *storing = (struct storing_all){.js = js, .left = 1, .done = done};
    struct jetstream_account *account = jetstream_account_after(js, NULL);
    for (; account; account = jetstream_account_after(js, account)) {
        struct jetstream_stream *stream = jetstream_stream_after(account, SLICE_NULL);
        for (; stream; stream = jetstream_stream_after(account, stream->name)) {
            if (stream->stage != JETSTREAM_STAGE_OPEN || stream->config->source_count == 0 ||
                !stream->store->store_positions)
                continue;
            storing->left++;
            /* Forces a write: even with the same positions, the last sequence that the record
             * covers may have changed. */
            stream->sources->positions_version++;
            stream->store->store_positions(stream, one_is_stored, storing);
        }
    }
    one_is_stored(storing, ERR_OK);
}

static bool is_record(struct jetstream_stream *stream, struct slice name)
{
    return slice_equal_text(name, JETSTREAM_SOURCE_POSITION_RECORD);
}

void jetstream_source_position_close(struct jetstream_stream *stream)
{
    struct jetstream_state_record record = {.name =
                                                SLICE_LITERAL(JETSTREAM_SOURCE_POSITION_RECORD)};
    struct list *node;
    if (stream->is_deleted && !list_empty(&stream->sources->positions))
        jetstream_state_store_put(stream, &record, result_ignore, NULL);
    if (stream->is_deleted)
        jetstream_state_store_drop(stream, is_record);
    while ((node = list_pop_front(&stream->sources->positions)))
        free(jetstream_source_position_at(node));
}
