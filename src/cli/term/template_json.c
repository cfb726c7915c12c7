// Reads a record from a line of JSON, and names the field that is wrong.
// SPDX-License-Identifier: Apache-2.0
#include "cli/term/base64.h"
#include "cli/term/template.h"
#include "lib/base/nearest.h"
#include "lib/json/json.h"

struct reading {
    struct arena *arena;
    struct cli_record *record;
    struct diag *diag;
    struct slice field;
};

static enum err refuse(const struct reading *r, const char *reason)
{
    diag_set(r->diag, "field %.*s: %s", (int)MIN(r->field.size, 100), (const char *)r->field.data,
             reason);
    return ERR_INVALID;
}

/* A string yields its content, and null a null slice. Any other value is taken as written. */
static enum err bytes_take(const struct reading *r, const struct json_token *value, bool is_base64,
                           struct slice *out)
{
    struct slice text = value->source;
    enum err err = value->kind == JSON_STRING ? json_unescape(value, r->arena, &text) : ERR_OK;
    *out = value->kind == JSON_NULL ? SLICE_NULL : slice_or_empty(text);
    if (err || !is_base64 || !out->data)
        return err;
    return value->kind == JSON_STRING && cli_base64_decode(*out, r->arena, out)
               ? ERR_OK
               : refuse(r, "expected a string in Base64");
}

static enum err header_take(const struct reading *r, const struct json_token *object,
                            struct cli_record_header *out)
{
    struct json_reader json;
    struct json_token key, value;
    *out = (struct cli_record_header){slice_text(""), SLICE_NULL};
    json_reader_init(&json, object->source);
    enum err err = object->kind == JSON_OBJECT ? json_read(&json, &key) : ERR_INVALID;
    while (!err && json_next_member(&json, &key, &value)) {
        bool is_name = slice_equal_text(key.raw, "key") || slice_equal_text(key.raw, "key_base64");
        if (is_name || slice_equal_text(key.raw, "value") ||
            slice_equal_text(key.raw, "value_base64"))
            err = bytes_take(r, &value, key.raw.size > strlen("value"),
                             is_name ? &out->name : &out->value);
        else
            err = ERR_INVALID;
    }
    out->name = slice_or_empty(out->name);
    return err == ERR_INVALID
               ? refuse(r, "a header has the form {\"key\": \"NAME\", \"value\": \"TEXT\"}")
               : err;
}

/* Accepts an array of headers, or an object with a member for each. */
static enum err headers_take(const struct reading *r, const struct json_token *list)
{
    struct json_reader json;
    struct json_token token;
    size_t count = 0;
    if (list->kind != JSON_ARRAY && list->kind != JSON_OBJECT)
        return list->kind == JSON_NULL ? ERR_OK : refuse(r, "expected an array or an object");
    struct cli_record_header *headers = arena_alloc_array(
        r->arena, MIN(list->source.size, CLI_TEMPLATE_HEADER_MAX), sizeof(*headers));
    json_reader_init(&json, list->source);
    enum err err = headers ? json_read(&json, &token) : ERR_NO_MEMORY;
    while (!err && json_next(&json, &token) && token.kind != JSON_END) {
        if (count == CLI_TEMPLATE_HEADER_MAX)
            return refuse(r, "a record may have at most 1000 headers");
        struct cli_record_header *header = &headers[count];
        if (token.is_key) {
            err = bytes_take(r, &token, false, &header->name);
            continue;
        }
        err = json_skip(&json, &token);
        if (!err)
            err = list->kind == JSON_ARRAY ? header_take(r, &token, header)
                                           : bytes_take(r, &token, false, &header->value);
        count++;
    }
    r->record->headers = headers;
    r->record->header_count = count;
    return err;
}

static enum err unknown(const struct reading *r)
{
    static const char *const names[] = {"key",     "key_base64", "value",    "value_base64",
                                        "headers", "timestamp",  "partition"};
    struct nearest nearest;
    struct diag reason;
    nearest_init(&nearest, r->field);
    for (size_t i = 0; i < COUNT_OF(names); i++)
        nearest_offer(&nearest, slice_text(names[i]));
    if (!nearest.best.data)
        return refuse(r, "-f json takes only key, value, headers, timestamp and partition; omit "
                         "-f json to write each line as a value");
    diag_set(&reason, "-f json has no such field; did you mean %s?",
             (const char *)nearest.best.data);
    return refuse(r, reason.text);
}

static enum err member_take(const struct reading *r, const struct json_token *value)
{
    int64_t number = -1;
    bool is_integer = value->kind == JSON_NUMBER && text_parse_i64(value->raw, &number);
    if (slice_equal_text(r->field, "key") || slice_equal_text(r->field, "key_base64"))
        return bytes_take(r, value, r->field.size > strlen("key"), &r->record->key);
    if (slice_equal_text(r->field, "value") || slice_equal_text(r->field, "value_base64"))
        return bytes_take(r, value, r->field.size > strlen("value"), &r->record->value);
    if (slice_equal_text(r->field, "headers"))
        return headers_take(r, value);
    if (slice_equal_text(r->field, "topic") || slice_equal_text(r->field, "offset"))
        return ERR_OK;
    if (slice_equal_text(r->field, "timestamp")) {
        r->record->timestamp_ms = number;
        return is_integer ? ERR_OK : refuse(r, "expected milliseconds since 1970, as an integer");
    }
    if (!slice_equal_text(r->field, "partition"))
        return unknown(r);
    if (!is_integer || number < -1 || number > INT32_MAX)
        return refuse(r, "expected the number of a partition");
    r->record->partition = (int32_t)number;
    return ERR_OK;
}

enum err cli_template_read_json(struct slice line, struct arena *arena, struct cli_record *record,
                                struct diag *diag)
{
    struct reading r = {.arena = arena, .record = record, .diag = diag};
    struct json_reader json;
    struct json_token key, value;
    json_reader_init(&json, line);
    enum err err = json_read(&json, &value);
    if (!err && value.kind != JSON_OBJECT) {
        diag_set(diag, "-f json needs one object on each line, such as {\"key\": \"k\", \"value\": "
                       "\"v\"}; jq -c '.[]' splits an array");
        return ERR_INVALID;
    }
    while (!err && json_next_member(&json, &key, &value)) {
        r.field = key.raw;
        err = member_take(&r, &value);
    }
    if (!err)
        err = json_read(&json, &value);
    if (json.error)
        diag_set(diag, "invalid JSON at byte %zu of the line; each record must be a whole line",
                 json.position + 1);
    return err;
}
