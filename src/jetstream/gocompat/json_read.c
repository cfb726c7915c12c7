// Table-driven parsing of JSON objects, with the rules and errors of Go's encoding/json.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/gocompat/json_read.h"

#include <stdio.h>
#include <stdlib.h>

#include "jetstream/gocompat/json.h"
#include "jetstream/gocompat/time.h"
#include "lib/base/text_utf8.h"
#include "lib/json/json.h"

#define LEVELS_MAX 4 /* maximum nesting of the tables */

struct reader {
    struct json_reader json;
    const struct jetstream_json_object *root;
    struct arena *arena;
    struct diag *diag;
    bool has_error;  /* the first error is in diag */
    bool is_refused; /* a custom unmarshaler failed; its error takes precedence */
    struct {
        const struct jetstream_json_object *object;
        const struct jetstream_json_field *field;
    } path[LEVELS_MAX];
    size_t path_size;
};

static enum err read_object(struct reader *reader, const struct jetstream_json_object *object,
                            void *out);

static void set_error(struct reader *reader, const struct text *words)
{
    if (!reader->has_error)
        diag_set(reader->diag, "%s", words->failed ? "not valid" : words->data);
    reader->has_error = true;
}

/* Reports the error of a type that has a custom unmarshaler in Go. */
static void refuse(struct reader *reader, const char *words, struct slice raw)
{
    struct text text;
    if (reader->is_refused)
        return;
    text_init(&text);
    text_add_text(&text, words);
    if (raw.data)
        jetstream_json_quote(&text, raw);
    reader->has_error = false;
    set_error(reader, &text);
    reader->is_refused = true;
    text_deinit(&text);
}

static const char *kind_name(enum json_kind kind)
{
    switch (kind) {
    case JSON_OBJECT:
        return "object";
    case JSON_ARRAY:
        return "array";
    case JSON_STRING:
        return "string";
    case JSON_NUMBER:
        return "number";
    default:
        return "bool";
    }
}

/* Reports a value that does not fit go_type. `number` is the out-of-range number, or null. */
static void mismatch(struct reader *reader, const struct json_token *token, struct slice number,
                     const char *go_type)
{
    struct text text;
    if (token->kind == JSON_NULL)
        return;
    text_init(&text);
    text_add_format(&text, "json: cannot unmarshal %s", kind_name(token->kind));
    if (number.data)
        text_add_format(&text, " %.*s", (int)MIN(number.size, 100), (const char *)number.data);
    text_add_text(&text, reader->path_size > 0 ? " into Go struct field " : " into Go value");
    if (reader->path_size > 0)
        text_add_text(&text, reader->path[reader->path_size - 1].object->go_name);
    for (size_t i = 0; i < reader->path_size; i++) {
        const struct jetstream_json_object *object = reader->path[i].object;
        size_t index = (size_t)(reader->path[i].field - object->fields);
        if (object->embedded && index < object->count - object->own)
            text_add_format(&text, ".%s", object->embedded);
        text_add_format(&text, ".%s", reader->path[i].field->name);
    }
    text_add_format(&text, " of type %s", go_type);
    set_error(reader, &text);
    text_deinit(&text);
}

/* Reads a string, bool or number. */
static enum err read_scalar(struct reader *reader, enum jetstream_json_kind kind,
                            const char *go_type, struct json_token *token, void *out)
{
    bool is_number = token->kind == JSON_NUMBER;
    int64_t number = 0;
    switch (kind) {
    case JETSTREAM_JSON_TEXT:
        if (token->kind == JSON_STRING)
            return json_unescape(token, reader->arena, out);
        is_number = false;
        break;
    case JETSTREAM_JSON_BOOL:
        if (token->kind == JSON_TRUE || token->kind == JSON_FALSE) {
            *(bool *)out = token->kind == JSON_TRUE;
            return ERR_OK;
        }
        is_number = false;
        break;
    case JETSTREAM_JSON_UINT:
        if (is_number && text_parse_u64(token->raw, out))
            return ERR_OK;
        break;
    default:
        if (is_number && text_parse_i64(token->raw, &number) &&
            (kind == JETSTREAM_JSON_INT || (number >= INT32_MIN && number <= INT32_MAX))) {
            *(int64_t *)out = number;
            return ERR_OK;
        }
        break;
    }
    mismatch(reader, token, is_number ? token->raw : SLICE_NULL, go_type);
    return json_skip(&reader->json, token);
}

/* Counts the values of the array or object just opened, using a copy of the tokenizer. */
static enum err count_values(struct json_reader json, size_t *out)
{
    size_t count = 0;
    while (true) {
        struct json_token token;
        enum err err = json_read(&json, &token);
        if (err || token.kind == JSON_END) {
            *out = count;
            return err;
        }
        count += !token.is_key;
        if (json_skip(&json, &token))
            return ERR_INVALID;
    }
}

static enum err read_array(struct reader *reader, const struct jetstream_json_field *field,
                           uint8_t *out)
{
    bool is_texts = field->kind == JETSTREAM_JSON_TEXTS;
    size_t size = is_texts ? sizeof(struct slice) : sizeof(int64_t);
    size_t count = 0;
    struct json_token token;
    enum err err = count_values(reader->json, &count);
    uint8_t *items = err ? NULL : arena_alloc_array(reader->arena, count, size);
    if (!err && !items)
        err = ERR_NO_MEMORY;
    for (size_t i = 0; i < count && !err; i++) {
        err = json_read(&reader->json, &token);
        if (!err && is_texts)
            *(struct slice *)(items + i * size) = slice_text("");
        if (!err)
            err = read_scalar(reader, is_texts ? JETSTREAM_JSON_TEXT : JETSTREAM_JSON_INT,
                              field->go_type + strlen("[]"), &token, items + i * size);
    }
    if (err)
        return err;
    *(void **)(out + field->offset) = items;
    *(size_t *)(out + field->more) = count;
    return json_read(&reader->json, &token); /* the closing bracket */
}

static int compare_pairs(const void *a, const void *b)
{
    const struct jetstream_pair *left = *(struct jetstream_pair *const *)a;
    const struct jetstream_pair *right = *(struct jetstream_pair *const *)b;
    int order = slice_compare(left->name, right->name);
    return order ? order : left < right ? -1 : left > right;
}

/* Sorts the pairs by name, keeping the last of any duplicates. */
static enum err sort_pairs(struct jetstream_pair *pairs, size_t *count)
{
    struct jetstream_pair **order = calloc(*count + 1, sizeof(struct jetstream_pair *));
    struct jetstream_pair *sorted = calloc(*count + 1, sizeof(*sorted));
    size_t left = 0;
    if (order && sorted) {
        for (size_t i = 0; i < *count; i++)
            order[i] = &pairs[i];
        qsort(order, *count, sizeof(struct jetstream_pair *), compare_pairs);
        for (size_t i = 0; i < *count; i++) {
            left -= i > 0 && slice_equal(order[i]->name, order[i - 1]->name);
            sorted[left++] = *order[i];
        }
        memcpy(pairs, sorted, left * sizeof(*pairs));
        *count = left;
    }
    enum err err = order && sorted ? ERR_OK : ERR_NO_MEMORY;
    free(order);
    free(sorted);
    return err;
}

static enum err read_pairs(struct reader *reader, const struct jetstream_json_field *field,
                           uint8_t *out)
{
    size_t count = 0;
    struct json_token token;
    enum err err = count_values(reader->json, &count);
    struct jetstream_pair *pairs =
        err ? NULL : arena_alloc_array(reader->arena, count, sizeof(*pairs));
    if (!err && !pairs)
        err = ERR_NO_MEMORY;
    for (size_t i = 0; i < count && !err; i++) {
        pairs[i].value = slice_text("");
        err = json_read(&reader->json, &token);
        if (!err)
            err = json_unescape(&token, reader->arena, &pairs[i].name);
        if (!err)
            err = json_read(&reader->json, &token);
        if (!err)
            err = read_scalar(reader, JETSTREAM_JSON_TEXT, "string", &token, &pairs[i].value);
    }
    if (!err)
        err = sort_pairs(pairs, &count);
    if (err)
        return err;
    *(struct jetstream_pair **)(out + field->offset) = pairs;
    *(size_t *)(out + field->more) = count;
    return json_read(&reader->json, &token); /* the closing brace */
}

/* Reads an object into a separate struct. */
static enum err read_item(struct reader *reader, const struct jetstream_json_object *object,
                          struct json_token *token, void *out)
{
    char go_type[64];
    if (token->kind == JSON_OBJECT)
        return read_object(reader, object, out);
    (void)snprintf(go_type, sizeof(go_type), "server.%s", object->go_name);
    mismatch(reader, token, SLICE_NULL, go_type);
    return json_skip(&reader->json, token);
}

static enum err read_list(struct reader *reader, const struct jetstream_json_field *field,
                          const struct json_token *first, uint8_t *out)
{
    bool is_one = field->kind == JETSTREAM_JSON_ONE;
    size_t size = field->object->size;
    size_t count = 1;
    struct json_token token = *first;
    enum err err = is_one ? ERR_OK : count_values(reader->json, &count);
    uint8_t *items = err ? NULL : arena_alloc_array(reader->arena, count, size);
    if (!err && !items)
        err = ERR_NO_MEMORY;
    for (size_t i = 0; i < count && !err; i++) {
        if (!is_one)
            err = json_read(&reader->json, &token);
        if (!err)
            err = read_item(reader, field->object, &token, items + i * size);
    }
    if (err)
        return err;
    *(void **)(out + field->offset) = items;
    *(size_t *)(out + field->more) = count;
    return is_one ? ERR_OK : json_read(&reader->json, &token); /* the closing bracket */
}

static enum err read_choice(struct reader *reader, const struct jetstream_json_field *field,
                            struct json_token *token, void *out)
{
    if (json_skip(&reader->json, token))
        return ERR_INVALID;
    struct slice raw = token->source;
    const struct jetstream_json_choice *choice = field->choices;
    while (choice->raw && !slice_equal_text(raw, choice->raw))
        choice++;
    if (choice->raw) {
        *(int *)out = choice->value;
        return ERR_OK;
    }
    struct text words;
    switch ((enum jetstream_json_refusal)choice->value) {
    case JETSTREAM_JSON_REFUSAL_QUOTED:
        refuse(reader, "can not unmarshal ", raw);
        return ERR_OK;
    case JETSTREAM_JSON_REFUSAL_COMPRESSION:
        if (token->kind == JSON_STRING || token->kind == JSON_NULL)
            refuse(reader, "unknown compression algorithm", SLICE_NULL);
        else
            mismatch(reader, token, SLICE_NULL, "string");
        return ERR_OK;
    case JETSTREAM_JSON_REFUSAL_ACTION:
    case JETSTREAM_JSON_REFUSAL_PRIORITY:
        text_init(&words);
        text_add_format(&words, "unknown %s: %.*s",
                        choice->value == JETSTREAM_JSON_REFUSAL_ACTION ? "consumer action"
                                                                       : "priority policy",
                        (int)MIN(raw.size, 100), (const char *)raw.data);
        refuse(reader, words.failed ? "unknown value" : words.data, SLICE_NULL);
        text_deinit(&words);
        return ERR_OK;
    }
    return ERR_OK;
}

static enum err read_time(struct reader *reader, const struct jetstream_json_field *field,
                          struct json_token *token, uint8_t *out)
{
    struct diag diag;
    *(bool *)(out + field->more) = token->kind != JSON_NULL;
    if (token->kind == JSON_NULL)
        return ERR_OK;
    if (token->kind != JSON_STRING)
        refuse(reader, "Time.UnmarshalJSON: input is not a JSON string", SLICE_NULL);
    else if (!jetstream_time_read(token->raw, (int64_t *)(out + field->offset), &diag))
        refuse(reader, diag.text, SLICE_NULL);
    return json_skip(&reader->json, token);
}

/* Sets *out if the value is not null, false, zero or empty. */
static enum err read_any(struct reader *reader, struct json_token *token, bool *out)
{
    size_t count = 0;
    bool is_open = token->kind == JSON_OBJECT || token->kind == JSON_ARRAY;
    if (is_open && count_values(reader->json, &count))
        return ERR_INVALID;
    *out = count > 0 || token->kind == JSON_TRUE ||
           (token->kind == JSON_STRING && token->raw.size > 0) ||
           (token->kind == JSON_NUMBER && !slice_equal_text(token->raw, "0"));
    return json_skip(&reader->json, token);
}

static bool is_array(const struct jetstream_json_field *field)
{
    return field->kind == JETSTREAM_JSON_TEXTS || field->kind == JETSTREAM_JSON_INTS ||
           field->kind == JETSTREAM_JSON_LIST;
}

/* Reads an array, map or object; null empties it. */
static enum err read_open(struct reader *reader, const struct jetstream_json_field *field,
                          struct json_token *token, uint8_t *out)
{
    if (token->kind == JSON_NULL) {
        if (field->kind == JETSTREAM_JSON_OBJECT)
            *(bool *)(out + field->offset) = false;
        else
            *(size_t *)(out + field->more) = 0;
        return ERR_OK;
    }
    if (token->kind != (is_array(field) ? JSON_ARRAY : JSON_OBJECT)) {
        mismatch(reader, token, SLICE_NULL, field->go_type);
        return json_skip(&reader->json, token);
    }
    if (field->kind == JETSTREAM_JSON_LIST || field->kind == JETSTREAM_JSON_ONE)
        return read_list(reader, field, token, out);
    if (is_array(field))
        return read_array(reader, field, out);
    if (field->kind == JETSTREAM_JSON_PAIRS)
        return read_pairs(reader, field, out);
    struct json_reader ahead = reader->json;
    struct json_token first;
    if (json_read(&ahead, &first))
        return ERR_INVALID;
    *(bool *)(out + field->offset) = first.kind != JSON_END;
    return read_object(reader, field->object, out);
}

static enum err read_member(struct reader *reader, const struct jetstream_json_field *field,
                            uint8_t *out)
{
    struct json_token token;
    if (json_read(&reader->json, &token))
        return ERR_INVALID;
    switch (field->kind) {
    case JETSTREAM_JSON_CHOICE:
        return read_choice(reader, field, &token, out + field->offset);
    case JETSTREAM_JSON_TIME:
        return read_time(reader, field, &token, out);
    case JETSTREAM_JSON_ANY:
        return read_any(reader, &token, (bool *)(out + field->offset));
    case JETSTREAM_JSON_TEXTS:
    case JETSTREAM_JSON_INTS:
    case JETSTREAM_JSON_PAIRS:
    case JETSTREAM_JSON_LIST:
    case JETSTREAM_JSON_ONE:
    case JETSTREAM_JSON_OBJECT:
        return read_open(reader, field, &token, out);
    default:
        return read_scalar(reader, field->kind, field->go_type, &token, out + field->offset);
    }
}

static uint8_t lower(uint8_t byte)
{
    return byte >= 'A' && byte <= 'Z' ? byte | 0x20 : byte;
}

static bool equal_folded(struct slice key, const char *name)
{
    size_t at = 0;
    while (at < key.size && name[at] && lower(key.data[at]) == (uint8_t)name[at])
        at++;
    return at == key.size && !name[at];
}

/* Prefers an exact match, then a case-insensitive one. */
static const struct jetstream_json_field *find_field(const struct jetstream_json_object *object,
                                                     struct slice key)
{
    for (size_t i = 0; i < object->count; i++) {
        if (slice_equal_text(key, object->fields[i].name))
            return &object->fields[i];
    }
    for (size_t i = 0; i < object->count; i++) {
        if (equal_folded(key, object->fields[i].name))
            return &object->fields[i];
    }
    return NULL;
}

/* Skips the value of an unknown member. */
static enum err skip_unknown(struct reader *reader, struct slice key)
{
    struct json_token token;
    if (reader->root->mode == JETSTREAM_JSON_STRICT && !reader->has_error) {
        struct text words;
        text_init(&words);
        text_add_text(&words, "json: unknown field ");
        jetstream_json_quote(&words, key);
        set_error(reader, &words);
        text_deinit(&words);
    }
    if (json_read(&reader->json, &token))
        return ERR_INVALID;
    return json_skip(&reader->json, &token);
}

static enum err read_object(struct reader *reader, const struct jetstream_json_object *object,
                            void *out)
{
    CHECK(reader->path_size < LEVELS_MAX);
    size_t level = reader->path_size;
    while (true) {
        struct json_token token;
        struct slice key;
        enum err err = json_read(&reader->json, &token);
        if (err || token.kind == JSON_END)
            return err;
        err = json_unescape(&token, reader->arena, &key);
        if (err)
            return err;
        const struct jetstream_json_field *field = find_field(object, key);
        if (field) {
            reader->path[level].object = object;
            reader->path[level].field = field;
            reader->path_size = level + 1;
            err = read_member(reader, field, out);
            reader->path_size = level;
        } else {
            err = skip_unknown(reader, key);
        }
        if (err)
            return err;
    }
}

static enum err read_root(struct reader *reader, void *out)
{
    struct json_token token;
    if (json_read(&reader->json, &token))
        return ERR_INVALID;
    return read_item(reader, reader->root, &token, out);
}

static size_t skip_blanks(struct slice json, size_t at)
{
    while (at < json.size && json.data[at] && strchr(" \t\r\n", json.data[at]))
        at++;
    return at;
}

/* Appends 'x' as Go quotes a byte, which it treats as a code point. */
static void quote_byte(struct text *out, uint8_t byte)
{
    uint8_t utf8[TEXT_UTF8_SIZE_MAX];
    if (byte == '"' || byte == '\'') {
        text_add_text(out, byte == '"' ? "'\"'" : "'\\''");
        return;
    }
    size_t start = out->size;
    jetstream_json_quote(out, slice_make(utf8, text_utf8_put(utf8, byte)));
    if (!out->failed)
        out->data[start] = out->data[out->size - 1] = '\'';
}

/* Sets `diag` to the syntax error of the value that begins at `start`. */
static void explain(struct slice json, size_t start, bool is_strict, struct diag *diag)
{
    struct json_reader reader;
    struct json_token token;
    json_reader_init(&reader, slice_make(json.data + start, json.size - start));
    while (json_next(&reader, &token))
        continue;
    DCHECK(reader.error);
    size_t at = start + reader.position;
    if (at >= json.size) {
        diag_set(diag, "%s", is_strict ? "unexpected EOF" : "unexpected end of JSON input");
        return;
    }
    struct text words;
    text_init(&words);
    text_add_text(&words, "invalid character ");
    quote_byte(&words, json.data[at]);
    text_add_format(&words, " %s", reader.error);
    if (is_strict)
        text_add_format(&words, " at offset %zu", at + 1);
    diag_set(diag, "%s", words.failed ? "not JSON" : words.data);
    text_deinit(&words);
}

enum err jetstream_json_read(struct slice json, const struct jetstream_json_object *object,
                             struct arena *arena, void *out, struct diag *diag)
{
    bool is_strict = object->mode == JETSTREAM_JSON_STRICT;
    size_t at = skip_blanks(json, 0);
    while (at < json.size || !is_strict) {
        struct reader reader = {.root = object, .arena = arena, .diag = diag};
        json_reader_init(&reader.json, slice_make(json.data + at, json.size - at));
        enum err err = read_root(&reader, out);
        size_t end = skip_blanks(json, at + reader.json.position);
        if (err == ERR_INVALID || (!err && !is_strict && end < json.size)) {
            explain(json, at, is_strict, diag);
            return ERR_INVALID;
        }
        if (err || reader.has_error)
            return err ? err : ERR_INVALID;
        if (!is_strict)
            return ERR_OK;
        at = end;
    }
    return ERR_OK;
}

struct slice jetstream_json_member(struct slice object, const char *name)
{
    struct json_token token;
    return json_find(object, name, &token) && token.kind == JSON_OBJECT ? token.source : SLICE_NULL;
}

uint64_t jetstream_json_number(struct slice object, const char *name)
{
    struct json_token token;
    uint64_t number = 0;
    return json_find(object, name, &token) && text_parse_u64(token.raw, &number) ? number : 0;
}
