// Encodes the records of the state store, and keeps them in memory until their stream opens.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/stream/state_store.h"

#include <malloc.h>
#include <stdlib.h>
#include <string.h>

#define RECORD_VERSION 1
#define VALUE_SIZE_MIN (1 + 4 + 8 + 4)
#define CHANGES_PREFIX "*changes " /* no consumer's name begins with it */
#define TRIM_SIZE      ((size_t)4 << 20)

/* The records of one stream. */
struct jetstream_state_records {
    uint8_t topic[16];
    struct map records; /* struct jetstream_state_entry, by name */
    struct budget_overhead overhead;
};

bool jetstream_state_store_persists(const struct jetstream_stream *stream,
                                    const struct jetstream_consumer_config *config)
{
    const struct jetstream_stream_config *of = stream->config;
    /* As in nats-server, a consumer that removes messages has the replicas of its stream. */
    int64_t count = of->retention == JETSTREAM_RETENTION_LIMITS ? config->replicas : of->replicas;
    bool keeps_memory = stream->store->keeps_memory_storage;
    bool has_file = keeps_memory || of->storage == JETSTREAM_STORAGE_FILE;
    bool is_kept = config->mem_storage ? keeps_memory && count > 1 : has_file;
    return config->is_durable || (is_kept && !config->is_direct);
}

void jetstream_state_store_encode_head(int64_t created_ns, struct slice config, struct text *out)
{
    uint8_t head[VALUE_SIZE_MIN] = {RECORD_VERSION};
    be64_put(head + 5, (uint64_t)created_ns);
    be32_put(head + 13, (uint32_t)config.size);
    text_add(out, slice_make(head, sizeof(head)));
    text_add(out, config);
}

void jetstream_state_store_set_tag(struct text *value, uint32_t tag)
{
    if (!value->failed)
        be32_put((uint8_t *)value->data + 1, tag);
}

void jetstream_state_store_changes_name(struct slice consumer, struct text *out)
{
    text_add_text(out, CHANGES_PREFIX);
    text_add(out, consumer);
}

struct slice jetstream_state_store_changes_owner(struct slice name)
{
    size_t size = strlen(CHANGES_PREFIX);
    return name.size > size && memcmp(name.data, CHANGES_PREFIX, size) == 0
               ? slice_make(name.data + size, name.size - size)
               : SLICE_NULL;
}

bool jetstream_state_store_decode(struct slice value, struct jetstream_state_value *out)
{
    if (value.size < VALUE_SIZE_MIN || value.data[0] != RECORD_VERSION)
        return false;
    size_t size = be32_get(value.data + 13);
    struct slice rest = slice_make(value.data + VALUE_SIZE_MIN, value.size - VALUE_SIZE_MIN);
    if (size > rest.size)
        return false;
    out->tag = be32_get(value.data + 1);
    out->created_ns = (int64_t)be64_get(value.data + 5);
    out->config = slice_make(rest.data, size);
    out->state = slice_make(rest.data + size, rest.size - size);
    return true;
}

/* --- records in memory ------------------------------------------------------------------------ */

static struct slice topic_key(const struct jetstream_stream *stream)
{
    return slice_make(stream->topic->id.bytes, sizeof(stream->topic->id.bytes));
}

static struct jetstream_state_records *loaded_stream_of(struct jetstream *js, const uint8_t *topic)
{
    struct jetstream_state_records *stream =
        map_get(&js->loaded, slice_make(topic, sizeof(stream->topic)));
    if (stream)
        return stream;
    stream = calloc(1, sizeof(*stream));
    if (!stream)
        return NULL;
    memcpy(stream->topic, topic, sizeof(stream->topic));
    stream->overhead.budget = js->budget;
    map_init(&stream->records, core_random(js->core));
    if (map_put(&js->loaded, slice_make(stream->topic, sizeof(stream->topic)), stream, NULL))
        return stream;
    free(stream);
    return NULL;
}

static void loaded_stream_free(struct jetstream_state_records *stream)
{
    struct jetstream_state_entry *loaded;
    size_t position = 0;
    while ((loaded = map_next(&stream->records, &position)) != NULL)
        free(loaded);
    map_deinit(&stream->records);
    budget_overhead_set(&stream->overhead, 0);
    free(stream);
}

static size_t entry_size(const struct jetstream_state_entry *entry)
{
    return sizeof(*entry) + entry->name.size + entry->value.size + BUDGET_MALLOC_SIZE;
}

static void entry_remove(struct jetstream_state_records *records, struct slice name)
{
    struct jetstream_state_entry *entry = map_remove(&records->records, name);
    if (entry)
        budget_overhead_set(&records->overhead, records->overhead.size - entry_size(entry));
    free(entry);
}

enum err jetstream_state_store_remember_for(struct jetstream *js, const uint8_t *topic,
                                            struct slice name, struct slice value,
                                            int64_t written_ms)
{
    struct jetstream_state_records *stream = loaded_stream_of(js, topic);
    if (!stream)
        return ERR_NO_MEMORY;
    entry_remove(stream, name);
    if (!value.data)
        return ERR_OK;
    struct jetstream_state_entry *loaded = malloc(sizeof(*loaded) + name.size + value.size);
    if (!loaded)
        return ERR_NO_MEMORY;
    memcpy(loaded->bytes, name.data, name.size);
    memcpy(loaded->bytes + name.size, value.data, value.size);
    loaded->written_ms = written_ms;
    loaded->name = slice_make(loaded->bytes, name.size);
    loaded->value = slice_make(loaded->bytes + name.size, value.size);
    if (!map_put(&stream->records, loaded->name, loaded, NULL)) {
        free(loaded);
        return ERR_NO_MEMORY;
    }
    budget_overhead_set(&stream->overhead, stream->overhead.size + entry_size(loaded));
    return ERR_OK;
}

enum err jetstream_state_store_remember(const struct jetstream_stream *stream, struct slice name,
                                        struct slice value, int64_t written_ms)
{
    return jetstream_state_store_remember_for(stream->js, stream->topic->id.bytes, name, value,
                                              written_ms);
}

void jetstream_state_store_forget(const struct jetstream_stream *stream)
{
    struct jetstream_state_records *records = map_remove(&stream->js->loaded, topic_key(stream));
    if (records)
        loaded_stream_free(records);
}

struct jetstream_state_records *jetstream_state_store_take(const struct jetstream_stream *stream)
{
    return map_remove(&stream->js->loaded, topic_key(stream));
}

bool jetstream_state_store_give(const struct jetstream_stream *stream,
                                struct jetstream_state_records *take_records)
{
    struct jetstream_state_records *records = take_records;
    if (!records || map_put(&stream->js->loaded, slice_make(records->topic, sizeof(records->topic)),
                            records, NULL))
        return true;
    loaded_stream_free(records);
    return false;
}

const struct jetstream_state_entry *
jetstream_state_store_next(const struct jetstream_stream *stream, size_t *position)
{
    const struct jetstream_state_records *records = map_get(&stream->js->loaded, topic_key(stream));
    return records ? map_next(&records->records, position) : NULL;
}

void jetstream_state_store_drop(struct jetstream_stream *stream,
                                bool (*is_spent)(struct jetstream_stream *stream,
                                                 struct slice name))
{
    struct jetstream_state_records *records = map_get(&stream->js->loaded, topic_key(stream));
    const struct jetstream_state_entry *loaded;
    size_t freed_size = 0;
    for (size_t at = 0; records && (loaded = map_next(&records->records, &at));) {
        if (!is_spent(stream, loaded->name))
            continue;
        freed_size += loaded->value.size;
        entry_remove(records, loaded->name);
    }
    if (freed_size >= TRIM_SIZE) /* free() would keep these small blocks resident */
        (void)malloc_trim(0);
    if (records && records->records.count == 0)
        jetstream_state_store_forget(stream);
}

void jetstream_state_store_drop_one(const struct jetstream_stream *stream, struct slice name)
{
    struct jetstream_state_records *records = map_get(&stream->js->loaded, topic_key(stream));
    if (!records)
        return;
    entry_remove(records, name);
    if (records->records.count == 0)
        jetstream_state_store_forget(stream);
}

const struct jetstream_state_entry *
jetstream_state_store_find(const struct jetstream_stream *stream, struct slice name)
{
    const struct jetstream_state_records *records = map_get(&stream->js->loaded, topic_key(stream));
    return records ? map_get(&records->records, name) : NULL;
}

bool jetstream_state_store_has(const struct jetstream_stream *stream, struct slice name)
{
    return jetstream_state_store_find(stream, name) != NULL;
}

struct slice jetstream_state_store_get(const struct jetstream_stream *stream, struct slice name)
{
    const struct jetstream_state_entry *loaded = jetstream_state_store_find(stream, name);
    struct jetstream_state_value value;
    return loaded && jetstream_state_store_decode(loaded->value, &value) ? value.state : SLICE_NULL;
}

void jetstream_state_store_init(struct jetstream *js)
{
    map_init(&js->loaded, core_random(js->core));
}

void jetstream_state_store_deinit(struct jetstream *js)
{
    struct jetstream_state_records *stream;
    size_t position = 0;
    while ((stream = map_next(&js->loaded, &position)) != NULL)
        loaded_stream_free(stream);
    map_deinit(&js->loaded);
}
