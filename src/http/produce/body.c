// Parses the bodies of the REST Proxy's produce requests, without building a tree.
// SPDX-License-Identifier: Apache-2.0
#include "http/produce/body.h"

#include "lib/base/base64.h"
#include "lib/json/json.h"
#include "sql/function/time.h"

#define NOT_JSON "The body is not valid JSON."
#define NO_SCHEMAS                                                                                 \
    "Schemas are not supported: set type to BINARY, JSON or STRING, and send the encoded bytes."

/* A function below returns false after it has set the record's status. */
struct parser {
    struct arena *arena;
    struct produce_record *out;
};

static bool is_space(uint8_t byte)
{
    return byte == ' ' || byte == '\t' || byte == '\r' || byte == '\n';
}

/* Takes one value from the front of the input, and the blanks and the separator after it. */
static bool take_value(struct slice *rest, bool has_commas, struct json_token *out)
{
    struct json_reader reader;
    json_reader_init(&reader, *rest);
    if (!json_next(&reader, out) || json_skip(&reader, out))
        return false;
    size_t at = reader.position;
    while (at < rest->size && (is_space(rest->data[at]) || (has_commas && rest->data[at] == ',')))
        at++;
    *rest = slice_make(rest->data + at, rest->size - at);
    return true;
}

static struct slice elements_of(const struct json_token *array)
{
    struct slice inner = slice_make(array->source.data + 1, array->source.size - 2);
    while (inner.size > 0 && is_space(inner.data[0]))
        inner = slice_make(inner.data + 1, inner.size - 1);
    return inner;
}

/* Returns false unless the object has the member with a value other than null. */
static bool has(struct slice object, const char *key, struct json_token *out)
{
    return json_find(object, key, out) && out->kind != JSON_NULL;
}

/* Whether the token is an object with only the named members. A misspelled name would otherwise
 * turn a value into a tombstone. */
static bool is_object_of(const struct json_token *token, const char *const *names)
{
    struct json_reader reader;
    struct json_token key, value;
    json_reader_init(&reader, token->source);
    if (token->kind != JSON_OBJECT || !json_next(&reader, &value))
        return false;
    for (unsigned seen = 0; json_next_member(&reader, &key, &value);) {
        unsigned i = 0;
        while (names[i] && !slice_equal_text(key.raw, names[i]))
            i++;
        if (!names[i] || (seen & 1u << i))
            return false;
        seen |= 1u << i;
    }
    return true;
}

const char *produce_body_open(struct slice input, enum produce_format format,
                              struct produce_body *out)
{
    struct json_token token;
    *out = (struct produce_body){.objects = input, .format = format};
    if (format != PRODUCE_ABSENT) {
        if (!json_is_object(input))
            return NOT_JSON;
        if (!has(input, "records", &token) || token.kind != JSON_ARRAY)
            return "The body must be an object with the array records.";
        out->objects = elements_of(&token);
    }
    for (struct slice rest = out->objects; rest.size > 0;) {
        if (!take_value(&rest, format != PRODUCE_ABSENT, &token))
            return NOT_JSON;
        if (++out->count > PRODUCE_RECORDS_MAX)
            return "A request can have at most 100,000 records.";
    }
    return out->count > 0 ? NULL : "The request has no records.";
}

/* --- keys, values and headers ----------------------------------------------------------------- */

static bool refuse(const struct parser *parser, const char *error)
{
    parser->out->status = error ? 400 : 503;
    parser->out->error = error ? error : err_text(ERR_NO_MEMORY);
    return false;
}

/* Removes the blanks between tokens, so that equal keys get the same bytes and partition. */
static bool read_json(const struct parser *parser, struct slice source, struct slice *out)
{
    uint8_t *bytes = arena_alloc(parser->arena, source.size);
    size_t size = 0;
    bool is_quoted = false, is_escaped = false;
    if (!bytes)
        return refuse(parser, NULL);
    for (size_t i = 0; i < source.size; i++) {
        uint8_t byte = source.data[i];
        if (is_quoted || !is_space(byte))
            bytes[size++] = byte;
        is_quoted ^= byte == '"' && !is_escaped;
        is_escaped = byte == '\\' && !is_escaped;
    }
    *out = slice_make(bytes, size);
    return true;
}

static bool read_data(const struct parser *parser, const struct json_token *token,
                      enum produce_format format, struct slice *out)
{
    struct slice text;
    if (format == PRODUCE_JSON)
        return read_json(parser, token->source, out);
    const char *error =
        format == PRODUCE_STRING ? "The data is not a string." : "The data is not a base64 string.";
    if (token->kind != JSON_STRING)
        return refuse(parser, error);
    if (json_unescape(token, parser->arena, &text))
        return refuse(parser, NULL);
    if (format == PRODUCE_STRING) {
        *out = slice_or_empty(text);
        return true;
    }
    uint8_t *bytes = arena_alloc(parser->arena, text.size / 4 * 3 + 2);
    if (!bytes)
        return refuse(parser, NULL);
    out->data = bytes;
    return base64_read(text, text.size % 4 ? BASE64_BARE : BASE64_PADDED, bytes, &out->size) ||
           refuse(parser, error);
}

/* Reads {"type": …, "data": …}. */
static bool read_typed(const struct parser *parser, const struct json_token *object,
                       enum produce_format *out_format, struct slice *out)
{
    static const char *const names[] = {"type", "data", NULL};
    struct json_token token;
    if (object->kind != JSON_OBJECT)
        return refuse(parser, "A key or value must be an object with the members type and data.");
    if (!is_object_of(object, names) || !has(object->source, "type", &token))
        return refuse(parser, NO_SCHEMAS);
    *out_format = slice_equal_text(token.source, "\"BINARY\"")   ? PRODUCE_BINARY
                  : slice_equal_text(token.source, "\"JSON\"")   ? PRODUCE_JSON
                  : slice_equal_text(token.source, "\"STRING\"") ? PRODUCE_STRING
                                                                 : PRODUCE_ABSENT;
    if (*out_format == PRODUCE_ABSENT)
        return refuse(parser, NO_SCHEMAS);
    return !has(object->source, "data", &token) || read_data(parser, &token, *out_format, out);
}

static bool read_headers(const struct parser *parser, const struct json_token *array)
{
    static const char *const names[] = {"name", "value", NULL};
    static const char error[] = "headers must be an array of at most 1,000 objects, each with a "
                                "name and a value in base64.";
    struct json_token object, token;
    size_t count = 0;
    if (array->kind != JSON_ARRAY)
        return refuse(parser, error);
    for (struct slice rest = elements_of(array); take_value(&rest, true, &object);)
        if (++count > PRODUCE_HEADERS_MAX || !is_object_of(&object, names) ||
            !has(object.source, "name", &token))
            return refuse(parser, error);
    if (count == 0)
        return true;
    struct record_header *header = arena_alloc_array(parser->arena, count, sizeof(*header));
    if (!header)
        return refuse(parser, NULL);
    parser->out->record.headers = header;
    parser->out->record.header_count = count;
    for (struct slice rest = elements_of(array); take_value(&rest, true, &object); header++) {
        *header = (struct record_header){0};
        if (!has(object.source, "name", &token) ||
            !read_data(parser, &token, PRODUCE_STRING, &header->key) ||
            (has(object.source, "value", &token) &&
             !read_data(parser, &token, PRODUCE_BINARY, &header->value)))
            return false;
    }
    return true;
}

/* --- records ---------------------------------------------------------------------------------- */

static bool read_partition(const struct parser *parser, const struct json_token *token)
{
    int64_t *partition = &parser->out->partition;
    return (token->raw.data && text_parse_i64(token->raw, partition) && *partition >= 0) ||
           refuse(parser, "The partition must be a non-negative integer.");
}

static bool read_timestamp(const struct parser *parser, const struct json_token *token)
{
    int64_t time_us;
    if (token->kind != JSON_STRING ||
        !function_time_parse(token->raw, (struct function_time_zone){0}, &time_us) || time_us < 0)
        return refuse(parser, "The timestamp must be a time since 1970 in the form of RFC 3339.");
    parser->out->record.timestamp_ms = time_us / 1000;
    return true;
}

static bool read_v2(const struct parser *parser, const struct json_token *object,
                    enum produce_format format)
{
    static const char *const names[] = {"key", "value", "partition", NULL};
    struct build_record *record = &parser->out->record;
    struct json_token token;
    if (!is_object_of(object, names))
        return refuse(parser, "A record must be an object with only key, value and partition.");
    return (!has(object->source, "partition", &token) || read_partition(parser, &token)) &&
           (!has(object->source, "key", &token) ||
            read_data(parser, &token, format, &record->key)) &&
           (!has(object->source, "value", &token) ||
            read_data(parser, &token, format, &record->value));
}

static bool read_v3(const struct parser *parser, const struct json_token *object)
{
    static const char *const names[] = {"partition_id", "headers",   "key",
                                        "value",        "timestamp", NULL};
    struct produce_record *out = parser->out;
    struct json_token token;
    if (!is_object_of(object, names))
        return refuse(parser, "A record must be an object with only partition_id, headers, key, "
                              "value and timestamp.");
    return (!has(object->source, "partition_id", &token) || read_partition(parser, &token)) &&
           (!has(object->source, "timestamp", &token) || read_timestamp(parser, &token)) &&
           (!has(object->source, "headers", &token) || read_headers(parser, &token)) &&
           (!has(object->source, "key", &token) ||
            read_typed(parser, &token, &out->key_format, &out->record.key)) &&
           (!has(object->source, "value", &token) ||
            read_typed(parser, &token, &out->value_format, &out->record.value));
}

void produce_body_next(struct produce_body *body, struct arena *arena, struct produce_record *out)
{
    const struct parser parser = {.arena = arena, .out = out};
    struct json_token object;
    bool is_v2 = body->format != PRODUCE_ABSENT;
    bool is_taken = take_value(&body->objects, is_v2, &object);
    CHECK(is_taken);
    *out = (struct produce_record){.record.timestamp_ms = -1, .partition = -1};
    bool is_valid = is_v2 ? read_v2(&parser, &object, body->format) : read_v3(&parser, &object);
    CHECK(is_valid == (out->status == 0));
}
