// Fetches the schemas that records refer to from the schema registry.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/decode.h"

#include <stdlib.h>

#include "lib/base/hex.h"
#include "lib/base/shrinkable.h"
#include "sql/query/json.h"

#define CACHE_COUNT  SHRINKABLE("query: cached schemas", (size_t)QUERY_DECODE_SCHEMAS_MAX, 1)
#define CACHE_SHARE  16 /* a cache may grow by 1/n of the memory budget */
#define KEY_HEADER   "__key_schema_id"
#define VALUE_HEADER "__value_schema_id"

struct search {
    struct query_core_call core_call;
    const struct query_decode *decode;
    struct schemas_reader_find find;
    struct schemas_reader *reader;
};

static void search_done(struct schemas_reader_find *find, struct schemas_reader *take_reader)
{
    struct search *search = CONTAINER_OF(find, struct search, find);
    search->reader = take_reader;
    query_core_call_reply(&search->core_call);
}

static void search_run(struct core *core, struct query_core_call *core_call)
{
    struct search *search = CONTAINER_OF(core_call, struct search, core_call);
    const struct query_options *options = search->decode->options;
    struct schemas *schemas =
        options->schemas_find(options->schemas_arg, search->decode->principal);
    if (schemas)
        schemas_reader_find(schemas, &search->find);
    else
        query_core_call_reply(core_call);
}

static struct schemas_reader *find(struct query_decode *decode, const struct schemas_decode_id *id,
                                   bool is_key)
{
    struct search *search = calloc(1, sizeof(*search));
    decode->is_registry_unavailable |= !search;
    if (!search)
        return NULL;
    search->decode = decode;
    search->find = (struct schemas_reader_find){
        .id = *id,
        .topic = query_source_name(decode->source),
        .is_key = is_key,
        .done = search_done,
    };
    search->core_call.run = search_run;
    query_core_call_send(decode->replies, &search->core_call);
    if (!query_core_call_wait(&search->core_call))
        return NULL; /* the server has stopped; search must not be freed */
    struct schemas_reader *reader = search->reader;
    decode->is_registry_unavailable |= !reader && search->find.has_failed;
    free(search);
    return reader;
}

/* Returns the index of the first entry that does not precede the id. */
static size_t place_of(const struct query_decode_cache *cache, const struct schemas_decode_id *id)
{
    size_t low = 0, high = cache->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        const struct schemas_decode_id *other = &cache->known[middle].id;
        bool are_guids = other->number < 0 && id->number < 0;
        if (are_guids ? memcmp(other->guid, id->guid, sizeof(id->guid)) < 0
                      : other->number < id->number)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* A miss waits for core 0 to parse the schema, which costs as much as a hundred records. A topic
 * that mixes many types therefore needs room for all of them. */
static bool cache_grow(const struct query_decode *decode, struct query_decode_cache *cache,
                       const struct schemas_reader *reader)
{
    struct budget *budget = reactor_budget(decode->options->reactor);
    size_t size = schemas_reader_size(reader);
    if (cache->extra_size + size > budget->size_max / CACHE_SHARE ||
        budget_total(budget) > budget->size_max / 2 || !budget_try(budget, size, BUDGET_STAYS))
        return false;
    cache->extra_size += size;
    cache->extra_count++;
    return true;
}

static void cache_evict(struct query_decode_cache *cache)
{
    size_t place = cache->next++ % cache->count;
    schemas_reader_free(cache->known[place].reader);
    cache->count--;
    memmove(&cache->known[place], &cache->known[place + 1],
            (cache->count - place) * sizeof(*cache->known));
}

static const struct schemas_reader *reader_of(struct query_decode *decode,
                                              const struct schemas_decode_id *id, bool is_key)
{
    struct query_decode_cache *cache = is_key ? &decode->keys : &decode->values;
    size_t place = place_of(cache, id);
    if (place < cache->count && schemas_decode_id_equal(&cache->known[place].id, id))
        return cache->known[place].reader;
    if (cache->unknown >= QUERY_DECODE_UNKNOWN_MAX && (is_key || !decode->is_exact))
        return NULL;
    struct query_decode_known *known = reallocarray(cache->known, cache->count + 1, sizeof(*known));
    decode->is_registry_unavailable |= !known;
    if (!known)
        return NULL;
    cache->known = known;
    struct schemas_reader *reader = find(decode, id, is_key);
    bool is_full = cache->count > 0 && cache->count >= CACHE_COUNT + cache->extra_count;
    if (is_full && !(reader && cache_grow(decode, cache, reader)))
        cache_evict(cache);
    place = place_of(cache, id);
    memmove(&known[place + 1], &known[place], (cache->count - place) * sizeof(*known));
    known[place] = (struct query_decode_known){*id, reader};
    cache->count++;
    cache->unknown += !reader;
    return reader;
}

/* Returns the value of the last header with this name, or null. Most records have too few bytes
 * after their value for such a header, and are not parsed again. */
static struct slice header_find(const struct record *record, struct slice name)
{
    struct slice whole = record->whole;
    struct slice found = SLICE_NULL;
    struct record parsed;
    struct record_header header;
    if (record->value.data) {
        const uint8_t *tail = record->value.data + record->value.size;
        size_t size = (size_t)(whole.data + whole.size - tail);
        if (size <= name.size || !memmem(tail, size, name.data, name.size))
            return SLICE_NULL;
    }
    if (record_next(&whole, &parsed) != ERR_OK)
        return SLICE_NULL;
    while (record_headers_next(&parsed.headers, &header) == ERR_OK)
        if (slice_equal(header.key, name))
            found = header.value;
    return found;
}

/* Returns false if no schema decodes the key or value. */
static bool part_decode(struct query_decode *decode, const struct record *record, bool is_key,
                        struct schemas_decode_input input, struct text *out)
{
    struct slice bytes = is_key ? record->key : record->value;
    struct schemas_decode_id id;
    input.payload = bytes;
    if (!bytes.data || !decode->options->schemas_find)
        return false;
    if (!is_key) {
        decode->last = (struct query_decode_schema){0};
        input.message = &decode->last.message;
    }
    input.indexes =
        header_find(record, is_key ? SLICE_LITERAL(KEY_HEADER) : SLICE_LITERAL(VALUE_HEADER));
    bool has_header = input.indexes.data != NULL;
    if (!schemas_decode_id_take(has_header ? &input.indexes : &input.payload, &id))
        return false;
    const struct schemas_reader *reader = reader_of(decode, &id, is_key);
    decode->has_unknown_schema |= !reader;
    /* A 64-bit integer is a common key, and its first five bytes often look like a magic byte and
     * the id of an unrelated schema. */
    bool is_doubtful = is_key && !has_header && bytes.size == sizeof(int64_t);
    if (!reader || (is_doubtful && !schemas_reader_is_of_topic(reader)))
        return false;
    text_clear(out);
    bool is_read = schemas_reader_read(reader, &input, out);
    if (is_read && !is_key)
        decode->last.reader = reader;
    return is_read;
}

struct slice query_decode_marked(struct query_decode *decode, const struct record *record,
                                 struct text *scratch, struct text *marks)
{
    if (marks)
        text_clear(marks);
    if (part_decode(decode, record, false, (struct schemas_decode_input){.marks = marks}, scratch))
        return slice_or_empty(text_slice(scratch));
    if (marks)
        text_clear(marks);
    return record->value;
}

struct slice query_decode_value(struct query_decode *decode, const struct record *record,
                                struct text *scratch)
{
    return query_decode_marked(decode, record, scratch, NULL);
}

struct slice query_decode_time_types(struct query_decode *decode, const struct record *record,
                                     struct text *scratch)
{
    return part_decode(decode, record, false, (struct schemas_decode_input){.names_times = true},
                       scratch)
               ? text_slice(scratch)
               : SLICE_NULL;
}

struct slice query_decode_key(struct query_decode *decode, const struct record *record,
                              struct text *scratch)
{
    if (!part_decode(decode, record, true, (struct schemas_decode_input){0}, scratch))
        return record->key;
    struct slice json = text_slice(scratch);
    if (json.size < 2 || json.data[0] != '"' || json.data[json.size - 1] != '"')
        return slice_or_empty(json);
    struct text plain;
    text_init(&plain);
    struct slice key = query_json_text(json, &plain);
    if (key.data && key.data == (const uint8_t *)plain.data) {
        text_deinit(scratch);
        *scratch = plain;
    } else {
        text_deinit(&plain);
    }
    return key.data ? key : record->key;
}

bool query_decode_header(const struct record_header *header, struct text *out)
{
    struct slice value = header->value;
    struct schemas_decode_id id;
    if ((!slice_equal_text(header->key, KEY_HEADER) &&
         !slice_equal_text(header->key, VALUE_HEADER)) ||
        !schemas_decode_id_take(&value, &id))
        return false;
    text_add_text(out, "\"");
    if (id.number < 0)
        hex_add_uuid(out, id.guid);
    else
        text_add_format(out, "%d", id.number);
    text_add_text(out, "\"");
    return true;
}

struct finding {
    struct schemas_decode_id id;
    bool is_key;
    uint8_t state; /* 0: unknown; 1: of another topic; 2: of this topic */
};

static uint8_t state_of(const struct schemas_reader *reader)
{
    return reader ? (uint8_t)(1 + schemas_reader_is_of_topic(reader)) : 0;
}

static bool cache_list(const struct query_decode_cache *cache, bool is_key, struct text *list)
{
    for (size_t i = 0; i < cache->count; i++) {
        const struct finding *findings = (const void *)list->data;
        struct finding finding = {cache->known[i].id, is_key, state_of(cache->known[i].reader)};
        size_t at = 0, count = list->size / sizeof(finding);
        while (at < count && (findings[at].is_key != is_key ||
                              !schemas_decode_id_equal(&findings[at].id, &finding.id)))
            at++;
        if (at == QUERY_DECODE_SCHEMAS_MAX)
            return false;
        if (at == count)
            text_add(list, slice_make(&finding, sizeof(finding)));
    }
    return !list->failed && cache->next == 0;
}

bool query_decode_agree(struct query_decode *decode, bool has_values, struct text *list)
{
    const struct finding *findings = (const void *)list->data;
    for (size_t i = 0; i < list->size / sizeof(*findings); i++)
        if (state_of(reader_of(decode, &findings[i].id, findings[i].is_key)) != findings[i].state)
            return false;
    return cache_list(&decode->keys, true, list) &&
           (!has_values || cache_list(&decode->values, false, list));
}

static void cache_refresh(struct query_decode_cache *cache)
{
    size_t count = 0;
    for (size_t i = 0; i < cache->count; i++) {
        struct query_decode_known known = cache->known[i];
        cache->known[i].reader = NULL;
        if (known.reader)
            cache->known[count++] = known;
    }
    cache->count = count;
    cache->unknown = 0;
}

void query_decode_refresh(struct query_decode *decode)
{
    cache_refresh(&decode->keys);
    cache_refresh(&decode->values);
}

static void cache_deinit(const struct query_decode *decode, struct query_decode_cache *cache)
{
    for (size_t i = 0; i < cache->count; i++)
        schemas_reader_free(cache->known[i].reader);
    free(cache->known);
    if (cache->extra_size > 0)
        budget_release(reactor_budget(decode->options->reactor), cache->extra_size);
}

void query_decode_deinit(struct query_decode *decode)
{
    cache_deinit(decode, &decode->keys);
    cache_deinit(decode, &decode->values);
}
