// Tracks a stream's source positions in memory, recovers them from its log, and stores them.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/bookmark.h"

#include <inttypes.h>
#include <stdlib.h>

#include "jetstream/account.h"
#include "jetstream/stream.h"
#include "wire/nats_headers.h"

#define NAME "*sources" /* not a valid consumer name */

static struct jetstream_bookmark *bookmark_at(struct list *node)
{
    return LIST_ENTRY(node, struct jetstream_bookmark, node);
}

void jetstream_bookmark_identify(const struct jetstream_stream *stream,
                                 char out[JETSTREAM_IDENTITY_SIZE])
{
    static const char digits[] = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
    for (size_t i = 0; i < JETSTREAM_IDENTITY_SIZE; i++) {
        const uint8_t *bytes = stream->topic->id.bytes;
        out[i] = digits[(bytes[i] ^ bytes[i + JETSTREAM_IDENTITY_SIZE]) % (sizeof(digits) - 1)];
    }
}

struct jetstream_bookmark *jetstream_bookmark_get(struct jetstream_stream *stream, struct slice key)
{
    list_for_each (node, &stream->bookmarks) {
        struct jetstream_bookmark *bookmark = bookmark_at(node);
        if (slice_equal(slice_make(bookmark->key, bookmark->key_size), key))
            return bookmark;
    }
    struct jetstream_bookmark *bookmark = calloc(1, sizeof(*bookmark) + key.size);
    if (!bookmark)
        return NULL;
    memcpy(bookmark->key, key.data, key.size);
    bookmark->key_size = key.size;
    list_push_back(&stream->bookmarks, &bookmark->node);
    return bookmark;
}

void jetstream_bookmark_move(struct jetstream_stream *stream, struct jetstream_bookmark *bookmark,
                             uint64_t seq, uint64_t own_seq)
{
    bookmark->seq = seq;
    stream->bookmarks_version++;
    /* If the array is full, the last entry is overwritten and the origin is notified a little
     * later. */
    bookmark->copy_count = MIN(bookmark->copy_count + 1, (size_t)JETSTREAM_COPIES_MAX);
    bookmark->copies[bookmark->copy_count - 1].own_seq = own_seq;
    bookmark->copies[bookmark->copy_count - 1].seq = seq;
    jetstream_bookmark_durable(stream);
}

void jetstream_bookmark_durable(struct jetstream_stream *stream)
{
    list_for_each (node, &stream->bookmarks) {
        struct jetstream_bookmark *bookmark = bookmark_at(node);
        size_t count = 0;
        while (count < bookmark->copy_count &&
               bookmark->copies[count].own_seq <= stream->durable_seq)
            bookmark->kept_seq = bookmark->copies[count++].seq;
        bookmark->copy_count -= count;
        memmove(bookmark->copies, bookmark->copies + count,
                bookmark->copy_count * sizeof(*bookmark->copies));
    }
}

/* --- recovery from the log -------------------------------------------------------------------- */

/* Returns the text before the separator, and removes both from *rest. */
static struct slice next_word(struct slice *rest, char blank)
{
    const uint8_t *end = rest->size > 0 ? memchr(rest->data, blank, rest->size) : NULL;
    size_t size = end ? (size_t)(end - rest->data) : rest->size;
    struct slice word = slice_make(rest->data, size);
    size += end != NULL;
    *rest = slice_make(rest->data + size, rest->size - size);
    return word;
}

static void set(struct jetstream_stream *stream, struct slice key, uint64_t seq,
                struct slice identity)
{
    struct jetstream_bookmark *bookmark = jetstream_bookmark_get(stream, key);
    if (!bookmark) {
        log_error(core_logger(stream->js->core), "jetstream",
                  "out of memory for a source position stream=%.*s", (int)stream->name.size,
                  (const char *)stream->name.data);
        return;
    }
    bookmark->seq = bookmark->kept_seq = seq;
    memset(bookmark->identity, 0, sizeof(bookmark->identity));
    if (identity.size == sizeof(bookmark->identity))
        memcpy(bookmark->identity, identity.data, identity.size);
}

void jetstream_bookmark_seen(struct jetstream_stream *stream, uint64_t own_seq, struct slice header)
{
    struct slice words[6];
    struct slice rest;
    struct text key;
    uint64_t seq;
    if (own_seq <= stream->bookmarks_seq ||
        !wire_nats_headers_find(header, "Nats-Stream-Source", &rest))
        return;
    for (size_t i = 0; i < COUNT_OF(words); i++)
        words[i] = next_word(&rest, ' ');
    if (words[3].size == 0 || !text_parse_u64(words[1], &seq))
        return;
    text_init(&key);
    text_add_format(&key, "%.*s %.*s %.*s", (int)words[0].size, (const char *)words[0].data,
                    (int)words[2].size, (const char *)words[2].data, (int)words[3].size,
                    (const char *)words[3].data);
    if (!key.failed)
        set(stream, text_slice(&key), seq, words[5]);
    stream->bookmarks_version++;
    text_deinit(&key);
}

/* --- the stored record ------------------------------------------------------------------------ */

void jetstream_bookmark_read(struct jetstream_stream *stream, struct slice state)
{
    uint64_t own_seq;
    if (!state.data || !text_parse_u64(next_word(&state, '\n'), &own_seq) ||
        own_seq < stream->bookmarks_seq)
        return;
    stream->bookmarks_seq = own_seq;
    while (state.size > 0) {
        struct slice key = next_word(&state, '\n');
        uint64_t seq;
        bool is_good = text_parse_u64(next_word(&key, ' '), &seq);
        struct slice identity = next_word(&key, ' ');
        if (is_good && key.size > 0)
            set(stream, key, seq, identity);
    }
}

void jetstream_bookmark_load(struct jetstream_stream *stream)
{
    jetstream_bookmark_read(stream, jetstream_memo_state(stream, SLICE_LITERAL(NAME)));
}

/* A pending write of the record. */
struct storing {
    struct jetstream_stream *stream; /* a reference */
    uint64_t version;
    jetstream_memo_done_fn done;
    void *arg;
};

static void stored(void *arg, enum err err)
{
    struct storing *storing = arg;
    struct jetstream_stream *stream = storing->stream;
    if (!err)
        stream->bookmarks_stored = MAX(stream->bookmarks_stored, storing->version);
    storing->done(storing->arg, err);
    free(storing);
    jetstream_stream_unref(stream);
}

static void add_bookmark(const struct jetstream_bookmark *bookmark, struct text *out)
{
    bool is_known = bookmark->identity[0];
    text_add_format(out, "%" PRIu64 " %.*s ", bookmark->kept_seq,
                    is_known ? JETSTREAM_IDENTITY_SIZE : 1, is_known ? bookmark->identity : "-");
    text_add(out, slice_make(bookmark->key, bookmark->key_size));
    text_add_text(out, "\n");
}

void jetstream_bookmark_write(const struct jetstream_stream *stream, struct text *out)
{
    text_add_format(out, "%" PRIu64 "\n", stream->durable_seq);
    list_for_each (node, &stream->bookmarks)
        add_bookmark(bookmark_at(node), out);
}

void jetstream_bookmark_store(struct jetstream_stream *stream, jetstream_memo_done_fn done,
                              void *arg)
{
    struct text state;
    struct storing *storing =
        stream->bookmarks_stored < stream->bookmarks_version ? calloc(1, sizeof(*storing)) : NULL;
    if (!storing) {
        done(arg, stream->bookmarks_stored < stream->bookmarks_version ? ERR_NO_MEMORY : ERR_OK);
        return;
    }
    *storing = (struct storing){jetstream_stream_ref(stream), stream->bookmarks_version, done, arg};
    text_init(&state);
    jetstream_bookmark_write(stream, &state);
    list_for_each (node, &stream->bookmarks)
        if (bookmark_at(node)->copy_count > 0)
            storing->version = 0; /* some copies are not durable yet: store again later */
    struct jetstream_memo_record record = {
        .name = SLICE_LITERAL(NAME), .config = SLICE_LITERAL("{}"), .state = text_slice(&state)};
    if (state.failed)
        stored(storing, ERR_NO_MEMORY);
    else
        jetstream_memo_put(stream, &record, stored, storing);
    text_deinit(&state);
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

void jetstream_bookmark_store_all(struct jetstream *js, void (*done)(struct jetstream *js))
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
            if (stream->stage != JETSTREAM_STAGE_OPEN || stream->config->source_count == 0)
                continue;
            storing->left++;
            stream->bookmarks_version++; /* at least the covered sequence may have changed */
            jetstream_bookmark_store(stream, one_is_stored, storing);
        }
    }
    one_is_stored(storing, ERR_OK);
}

static void erased(void *arg, enum err err)
{
}

void jetstream_bookmark_close(struct jetstream_stream *stream)
{
    struct jetstream_memo_record record = {.name = SLICE_LITERAL(NAME)};
    struct list *node;
    if (stream->is_deleted && !list_empty(&stream->bookmarks))
        jetstream_memo_put(stream, &record, erased, NULL);
    while ((node = list_pop_front(&stream->bookmarks)))
        free(bookmark_at(node));
}
