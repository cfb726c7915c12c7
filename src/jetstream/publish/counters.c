// Caches the last values of active counters, and reads the others from the log.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/publish/counters.h"

#include <stddef.h>

#include "jetstream/gocompat/decimal.h"
#include "jetstream/gocompat/json_read.h"
#include "jetstream/index/memory.h"
#include "jetstream/publish/publish.h"
#include "jetstream/publish/state.h"
#include "jetstream/stream/loss.h"
#include "jetstream/stream/read.h"
#include "lib/base/shrinkable.h"
#include "lib/json/json.h"
#include "lib/wire/nats_headers.h"

/* A cache may always have this size, and a share of the memory while half of the budget is free. */
#define SIZE_KEPT      SHRINKABLE("jetstream/publish: counters of a stream", (size_t)1 << 20, 1)
#define CACHE_SHARE    8
#define TRIM_COUNT_MAX SHRINKABLE("jetstream/publish: counters evicted in a turn", (size_t)4096, 1)
#define TRIM_WAIT_NS   NS_PER_S
#define AHEAD_COUNT    24 /* the cache of windows must keep them all */
#define SIZE_STEP      16
#define SOURCES        "Nats-Counter-Sources"

struct counter {
    struct list node; /* written values by descending sequence, then values from the log */
    uint64_t seq;     /* sequence of the message with the value */
    bool is_broken;   /* that message has no valid value */
    size_t subject_size;
    size_t value_size;
    size_t sources_size;
    uint8_t bytes[]; /* subject, value, sources */
};

static const struct jetstream_json_field body_fields[] = {
    {.name = "val", .kind = JETSTREAM_JSON_TEXT, .go_type = "string", .offset = 0},
};
static const struct jetstream_json_object body = {
    .mode = JETSTREAM_JSON_LENIENT,
    .go_name = "CounterValue",
    .fields = body_fields,
    .count = 1,
};

static struct slice subject_of(const struct counter *counter)
{
    return slice_make(counter->bytes, counter->subject_size);
}

/* Sizes are rounded up, so that an entry usually has room for the counter's next value. */
static size_t size_for(size_t text_size)
{
    return (sizeof(struct counter) + text_size + SIZE_STEP - 1) / SIZE_STEP * SIZE_STEP;
}

static size_t size_of(const struct counter *counter)
{
    return size_for(counter->subject_size + counter->value_size + counter->sources_size);
}

/* Counts a change of the hash table's size as overhead. */
static void table_recount(const struct jetstream_stream *stream, size_t size_before)
{
    struct budget_overhead overhead = {.budget = stream->js->budget, .size = size_before};
    budget_overhead_set(&overhead, map_size(&stream->publishing->counters.by_subject));
}

/* A stream without publishes must also free its grown cache when others need the memory. */
static void trim_schedule(struct jetstream_stream *stream, uint64_t wait_ns)
{
    struct core_timer *timer = &stream->publishing->ids_timer;
    uint64_t deadline_ns = core_now_ns(stream->js->core) + wait_ns;
    if (stream->publishing->counters.size > SIZE_KEPT &&
        (!core_timer_is_set(timer) || timer->node.key > deadline_ns))
        core_timer_set(stream->js->core, timer, deadline_ns);
}

static void counter_free(struct jetstream_stream *stream, struct counter *counter)
{
    size_t table_size = map_size(&stream->publishing->counters.by_subject);
    (void)map_remove(&stream->publishing->counters.by_subject, subject_of(counter));
    table_recount(stream, table_size);
    list_remove(&counter->node);
    stream->publishing->counters.size -= size_of(counter);
    (void)jetstream_memory_resize(stream->js->budget, counter, size_of(counter), 0);
}

/* Returns an entry of this size for the subject, or NULL if out of memory. */
static struct counter *entry_for(struct jetstream_stream *stream, struct slice subject, size_t size)
{
    struct jetstream_counters *counters = &stream->publishing->counters;
    struct counter *counter = map_get(&counters->by_subject, subject);
    if (counter && size_of(counter) == size)
        return counter;
    if (counter)
        counter_free(stream, counter);
    counter = jetstream_memory_resize(stream->js->budget, NULL, 0, size);
    if (!counter)
        return NULL;
    *counter = (struct counter){.subject_size = subject.size};
    list_init(&counter->node);
    memcpy(counter->bytes, subject.data, subject.size);
    size_t table_size = map_size(&counters->by_subject);
    bool is_added = map_put(&counters->by_subject, subject_of(counter), counter, NULL);
    table_recount(stream, table_size);
    if (!is_added)
        return jetstream_memory_resize(stream->js->budget, counter, size, 0);
    counters->size += size;
    trim_schedule(stream, TRIM_WAIT_NS);
    return counter;
}

/* Replaces the subject's cache entry. A null value marks the counter as broken. */
static enum err remember(struct jetstream_stream *stream, struct slice subject, uint64_t seq,
                         struct slice value, struct slice sources)
{
    struct counter *counter =
        entry_for(stream, subject, size_for(subject.size + value.size + sources.size));
    if (!counter)
        return ERR_NO_MEMORY;
    counter->seq = seq;
    counter->is_broken = !value.data;
    counter->value_size = value.size;
    counter->sources_size = sources.size;
    (void)slice_put(slice_put(counter->bytes + subject.size, value), sources);
    list_remove(&counter->node);
    /* The values that an undo discards stay together, so that it need not walk the whole cache. */
    if (seq >= stream->next_seq)
        list_push_front(&stream->publishing->counters.used, &counter->node);
    else
        list_push_back(&stream->publishing->counters.used, &counter->node);
    return ERR_OK;
}

enum err jetstream_counters_read(struct slice payload, struct arena *arena, struct slice *out)
{
    struct diag diag;
    *out = SLICE_NULL;
    enum err err = jetstream_json_read(payload, &body, arena, out, &diag);
    if (!err && !jetstream_decimal_is_valid(*out))
        *out = SLICE_LITERAL("0");
    return err;
}

void jetstream_counters_write(struct slice value, struct slice increment, struct text *out)
{
    struct json_writer *w = JSON_WRITER(out, JSON_GO);
    json_object(w, NULL);
    json_raw(w, "val", SLICE_LITERAL("\""));
    jetstream_decimal_add(value, increment, out);
    text_add_text(out, "\"");
    json_end(w);
}

/* Caches a message's value, which is null if it has none, with the sources in its header. */
static enum err cache_value(struct jetstream_stream *stream, struct slice subject, uint64_t seq,
                            struct slice header, struct slice value)
{
    struct slice sources = SLICE_NULL;
    if (!wire_nats_headers_find(header, SOURCES, &sources) || slice_equal_text(sources, "{}"))
        sources = SLICE_NULL;
    if (sources.size > 0 && !json_is_object(sources))
        value = SLICE_NULL;
    return remember(stream, subject, seq, value, sources);
}

static void cache_stored(struct jetstream_stream *stream, struct slice subject, uint64_t seq,
                         const struct jetstream_parts *parts)
{
    struct slice value;
    struct arena arena;
    arena_init(&arena, 0);
    enum err err = jetstream_counters_read(parts->payload, &arena, &value);
    if (err != ERR_NO_MEMORY)
        (void)cache_value(stream, subject, seq, parts->header,
                          err == ERR_INVALID ? SLICE_NULL : value);
    arena_deinit(&arena);
}

static uint64_t last_seq(const struct jetstream_stream *stream, struct slice name)
{
    struct jetstream_subject subject;
    uint64_t seq = jetstream_index_subject(stream->index, name, &subject) ? subject.last_seq : 0;
    uint64_t lost_seq = jetstream_loss_last(stream);
    return MAX(seq, lost_seq);
}

/* Returns NULL if the value is not cached or the subject has no message. */
static struct counter *find(const struct jetstream_stream *stream, struct slice subject)
{
    struct counter *counter = map_get(&stream->publishing->counters.by_subject, subject);
    bool is_last =
        counter && (counter->seq >= stream->next_seq || counter->seq == last_seq(stream, subject));
    return is_last ? counter : NULL;
}

bool jetstream_counters_fetch(struct jetstream_stream *stream, struct slice subject)
{
    struct jetstream_counters *counters = &stream->publishing->counters;
    struct jetstream_read_result found;
    if (!list_empty(&counters->wait.node))
        return false;
    if (find(stream, subject))
        return true;
    uint64_t seq = last_seq(stream, subject);
    if (seq == 0)
        return true;
    if (seq > stream->durable_seq)
        return false; /* publishing resumes once the message is durable */
    enum err err = jetstream_read_get(stream, seq, false, &counters->wait, &found);
    if (err == ERR_OK)
        cache_stored(stream, subject, seq, &found.parts);
    else if (err == ERR_NOT_FOUND)
        (void)remember(stream, subject, seq, SLICE_NULL, SLICE_NULL);
    return err != ERR_AGAIN;
}

void jetstream_counters_fetch_ahead(struct jetstream_stream *stream, size_t at)
{
    size_t end = MIN(at + 1 + AHEAD_COUNT, stream->publishing->inbox_count);
    while (++at < end) {
        struct slice subject = stream->publishing->inbox[at].subject;
        uint64_t seq = find(stream, subject) ? 0 : last_seq(stream, subject);
        if (seq > 0 && !jetstream_read_prepare(stream, seq))
            return;
    }
}

enum err jetstream_counters_last(const struct jetstream_stream *stream, struct slice subject,
                                 struct slice *out_value, struct slice *out_sources)
{
    const struct counter *counter = find(stream, subject);
    *out_value = SLICE_LITERAL("0");
    *out_sources = SLICE_NULL;
    if (!counter)
        return last_seq(stream, subject) > 0 ? ERR_NO_MEMORY : ERR_OK;
    if (counter->is_broken)
        return ERR_INVALID;
    *out_value = slice_make(counter->bytes + counter->subject_size, counter->value_size);
    if (counter->sources_size > 0)
        *out_sources = slice_make(out_value->data + counter->value_size, counter->sources_size);
    return ERR_OK;
}

bool jetstream_counters_apply(struct jetstream_stream *stream, struct jetstream_batch_item *item,
                              struct jetstream_api_error *api_error)
{
    struct counter *counter = find(stream, item->subject);
    struct slice header = slice_make(item->content, item->header_size);
    struct slice value = SLICE_LITERAL("0");
    struct slice sources = SLICE_NULL;
    struct text *text = &stream->publishing->rewrites.text; /* headers, payload */
    if (counter && counter->is_broken) {
        jetstream_api_error_set(api_error, JETSTREAM_ERROR_MESSAGE_COUNTER_BROKEN);
        return false;
    }
    jetstream_api_error_set(api_error, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
    uint64_t unread_seq = counter ? 0 : last_seq(stream, item->subject);
    if (unread_seq > 0 && jetstream_loss_is_damaged(stream, unread_seq)) {
        struct diag why;
        jetstream_loss_explain(stream, unread_seq, &why);
        jetstream_api_error_format(api_error, JETSTREAM_ERROR_STREAM_GENERAL_ERROR, "%s", why.text);
    }
    if (unread_seq > 0)
        return false;
    if (counter) {
        value = slice_make(counter->bytes + counter->subject_size, counter->value_size);
        sources = slice_make(value.data + value.size, counter->sources_size);
    }
    text_clear(text);
    text_add(text, header);
    if (sources.size > 0 && !text->failed) {
        size_t size =
            wire_nats_headers_strip(header, SLICE_LITERAL(SOURCES), false, (uint8_t *)text->data);
        text->size = size - 2; /* drops the final CRLF; the increment header remains */
        text_add_text(text, SOURCES ": ");
        text_add(text, sources);
        text_add_text(text, "\r\n\r\n");
    }
    size_t header_size = text->size;
    jetstream_counters_write(value, item->headers.increment, text);
    return !text->failed && jetstream_batch_rewrite(item, text_slice(text), header_size,
                                                    &stream->publishing->rewrites);
}

enum err jetstream_counters_cache(struct jetstream_stream *stream,
                                  const struct jetstream_batch_item *item, uint64_t seq)
{
    const size_t start = strlen("{'val':'");
    return cache_value(stream, item->subject, seq, slice_make(item->content, item->header_size),
                       slice_make(item->content + item->header_size + start,
                                  item->payload_size - start - strlen("'}")));
}

void jetstream_counters_undo(struct jetstream_stream *stream, uint64_t seq)
{
    list_for_each_safe (node, following, &stream->publishing->counters.used) {
        struct counter *counter = CONTAINER_OF(node, struct counter, node);
        if (counter->seq < seq)
            break;
        counter_free(stream, counter);
    }
}

/* A miss stops all publishes of the stream, so the cache grows while memory is plentiful. */
static bool is_overfull(const struct jetstream_stream *stream)
{
    const struct budget *budget = stream->js->budget;
    size_t size = stream->publishing->counters.size;
    size_t size_max =
        SHRINKABLE("jetstream/publish: grown counter cache", budget->size_max / CACHE_SHARE, 1);
    return size > SIZE_KEPT && (size > size_max || budget_total(budget) > budget->size_max / 2);
}

void jetstream_counters_trim(struct jetstream_stream *stream)
{
    struct jetstream_counters *counters = &stream->publishing->counters;
    size_t count = 0;
    if (counters->size <= SIZE_KEPT)
        return;
    for (; count < TRIM_COUNT_MAX && is_overfull(stream); count++) {
        struct counter *counter = CONTAINER_OF(counters->used.prev, struct counter, node);
        if (counter->seq >= stream->next_seq)
            break; /* the log does not have this value yet */
        counter_free(stream, counter);
    }
    size_t table_size = map_size(&counters->by_subject);
    map_shrink(&counters->by_subject);
    table_recount(stream, table_size);
    trim_schedule(stream, count == TRIM_COUNT_MAX ? 0 : TRIM_WAIT_NS);
}

static void fetched(struct jetstream_wait *wait)
{
    jetstream_publish_resume(
        CONTAINER_OF(wait, struct jetstream_publishing, counters.wait)->stream);
}

void jetstream_counters_init(struct jetstream_stream *stream)
{
    struct jetstream_counters *counters = &stream->publishing->counters;
    map_init(&counters->by_subject, core_random(stream->js->core));
    list_init(&counters->used);
    list_init(&counters->wait.node);
    counters->wait.ready = fetched;
}

void jetstream_counters_deinit(struct jetstream_stream *stream)
{
    list_remove(&stream->publishing->counters.wait.node);
    jetstream_counters_undo(stream, 0);
    size_t table_size = map_size(&stream->publishing->counters.by_subject);
    map_deinit(&stream->publishing->counters.by_subject);
    table_recount(stream, table_size);
}
