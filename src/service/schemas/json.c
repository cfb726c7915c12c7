// Builds a tree from wire's JSON tokenizer, and writes it in the registry's canonical format.
// SPDX-License-Identifier: Apache-2.0
#include "service/schemas/json.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/wire/nats_json.h"
#include "service/schemas/names.h"

/* --- parsing ---------------------------------------------------------------------------------- */

static enum schemas_json_kind kind_of(enum wire_nats_json_kind kind)
{
    switch (kind) {
    case WIRE_NATS_JSON_OBJECT:
        return SCHEMAS_JSON_OBJECT;
    case WIRE_NATS_JSON_ARRAY:
        return SCHEMAS_JSON_ARRAY;
    case WIRE_NATS_JSON_STRING:
        return SCHEMAS_JSON_STRING;
    case WIRE_NATS_JSON_NUMBER:
        return SCHEMAS_JSON_NUMBER;
    case WIRE_NATS_JSON_TRUE:
        return SCHEMAS_JSON_TRUE;
    case WIRE_NATS_JSON_FALSE:
        return SCHEMAS_JSON_FALSE;
    default:
        return SCHEMAS_JSON_NULL;
    }
}

struct reader {
    struct wire_nats_json json;
    struct arena *arena;
    struct schemas_json *open[WIRE_NATS_JSON_DEPTH_MAX + 1]; /* the enclosing values */
    struct schemas_json **end[WIRE_NATS_JSON_DEPTH_MAX + 1]; /* where their next child goes */
    size_t depth;
};

/* Removes duplicate members, keeping the last. */
static bool drop_doubled(struct schemas_json *object, struct arena *arena)
{
    struct schemas_names names;
    bool is_doubled = false;
    if (!schemas_names_init(&names, arena, object->count))
        return false;
    for (struct schemas_json *member = object->first; member; member = member->next)
        schemas_names_add(&names, member->key, member);
    schemas_names_sort(&names);
    for (size_t i = 1; i < names.count; i++)
        is_doubled |= slice_equal(names.list[i].name, names.list[i - 1].name);
    if (!is_doubled)
        return true;
    for (struct schemas_json **at = &object->first; *at;) {
        if (schemas_names_find_last(&names, (*at)->key) == *at) {
            at = &(*at)->next;
            continue;
        }
        *at = (*at)->next;
        object->count--;
    }
    return true;
}

static enum err value_add(struct reader *reader, const struct wire_nats_json_token *token,
                          struct slice key)
{
    struct schemas_json *value = arena_alloc_array(reader->arena, 1, sizeof(*value));
    if (!value)
        return ERR_NO_MEMORY;
    value->kind = kind_of(token->kind);
    value->key = key;
    if (value->kind == SCHEMAS_JSON_NUMBER)
        value->text = token->raw;
    enum err err = ERR_OK;
    if (value->kind == SCHEMAS_JSON_STRING)
        err = wire_nats_json_unescape(token, reader->arena, &value->text);
    *reader->end[reader->depth] = value;
    reader->end[reader->depth] = &value->next;
    if (reader->depth > 0)
        reader->open[reader->depth]->count++;
    if (value->kind == SCHEMAS_JSON_OBJECT || value->kind == SCHEMAS_JSON_ARRAY) {
        reader->depth++;
        reader->open[reader->depth] = value;
        reader->end[reader->depth] = &value->first;
    }
    return err;
}

enum err schemas_json_parse(struct slice input, struct arena *arena, struct schemas_json **out)
{
    struct reader reader = {.arena = arena};
    struct schemas_json *root = NULL;
    struct slice key = SLICE_NULL;
    reader.end[0] = &root;
    wire_nats_json_init(&reader.json, input);
    for (;;) {
        struct wire_nats_json_token token;
        enum err err = wire_nats_json_next(&reader.json, &token);
        if (!err && token.kind == WIRE_NATS_JSON_DONE)
            break;
        if (!err && token.kind == WIRE_NATS_JSON_END) {
            const struct schemas_json *closed = reader.open[reader.depth];
            if (closed->kind == SCHEMAS_JSON_OBJECT && closed->count > 1 &&
                !drop_doubled(reader.open[reader.depth], arena))
                err = ERR_NO_MEMORY;
            reader.depth--;
        } else if (!err && token.is_key) {
            err = wire_nats_json_unescape(&token, arena, &key);
        } else if (!err) {
            err = value_add(&reader, &token, key);
            key = SLICE_NULL;
        }
        if (err)
            return err;
    }
    *out = root;
    return root ? ERR_OK : ERR_INVALID;
}

/* --- lookup ----------------------------------------------------------------------------------- */

const struct schemas_json *schemas_json_get(const struct schemas_json *object, const char *name)
{
    if (!schemas_json_is(object, SCHEMAS_JSON_OBJECT))
        return NULL;
    for (const struct schemas_json *member = object->first; member; member = member->next)
        if (slice_equal_text(member->key, name))
            return member;
    return NULL;
}

struct slice schemas_json_get_text(const struct schemas_json *object, const char *name)
{
    const struct schemas_json *value = schemas_json_get(object, name);
    return schemas_json_is(value, SCHEMAS_JSON_STRING) ? value->text : SLICE_NULL;
}

bool schemas_json_read_i64(const struct schemas_json *value, int64_t *out)
{
    return schemas_json_is(value, SCHEMAS_JSON_NUMBER) && text_parse_i64(value->text, out);
}

double schemas_json_read_double(const struct schemas_json *value)
{
    double number;
    if (!schemas_json_is(value, SCHEMAS_JSON_NUMBER) || !text_parse_double(value->text, &number))
        return NAN;
    return number;
}

static bool scalars_equal(const struct schemas_json *a, const struct schemas_json *b)
{
    if (slice_equal(a->text, b->text))
        return true;
    return a->kind == SCHEMAS_JSON_NUMBER &&
           schemas_json_read_double(a) == schemas_json_read_double(b);
}

bool schemas_json_equal(const struct schemas_json *a, const struct schemas_json *b)
{
    if (!a || !b || a->kind != b->kind || a->count != b->count)
        return a == b;
    if (a->kind != SCHEMAS_JSON_ARRAY && a->kind != SCHEMAS_JSON_OBJECT)
        return scalars_equal(a, b);
    const struct schemas_json *two = b->first;
    for (const struct schemas_json *one = a->first; one; one = one->next, two = two->next)
        if (!slice_equal(one->key, two->key) || !schemas_json_equal(one, two))
            return false;
    return true;
}

bool schemas_json_sort(struct schemas_json *value, struct arena *arena)
{
    for (struct schemas_json *child = value->first; child; child = child->next)
        if (!schemas_json_sort(child, arena))
            return false;
    if (value->kind != SCHEMAS_JSON_OBJECT || value->count < 2)
        return true;
    struct schemas_names names;
    if (!schemas_names_init(&names, arena, value->count))
        return false;
    for (struct schemas_json *member = value->first; member; member = member->next)
        schemas_names_add(&names, member->key, member);
    schemas_names_sort(&names);
    struct schemas_json **end = &value->first;
    for (size_t i = 0; i < names.count; i++) {
        *end = names.list[i].value;
        end = &(*end)->next;
    }
    *end = NULL;
    return true;
}

/* --- writing ---------------------------------------------------------------------------------- */

static const char *escape_of(uint8_t byte)
{
    switch (byte) {
    case '"':
        return "\\\"";
    case '\\':
        return "\\\\";
    case '\b':
        return "\\b";
    case '\t':
        return "\\t";
    case '\n':
        return "\\n";
    case '\f':
        return "\\f";
    case '\r':
        return "\\r";
    default:
        return NULL;
    }
}

void schemas_json_write_text(struct text *out, struct slice text)
{
    size_t start = 0;
    text_add_text(out, "\"");
    for (size_t i = 0; i < text.size; i++) {
        const char *escape = escape_of(text.data[i]);
        if (!escape && text.data[i] >= ' ')
            continue;
        text_add(out, slice_make(text.data + start, i - start));
        if (escape)
            text_add_text(out, escape);
        else
            text_add_format(out, "\\u%04X", text.data[i]);
        start = i + 1;
    }
    if (start < text.size)
        text_add(out, slice_make(text.data + start, text.size - start));
    text_add_text(out, "\"");
}

/* Uses the format of Java's Double.toString(). */
void schemas_json_write_double(struct text *out, double number)
{
    if (!isfinite(number)) {
        text_add_text(out, "null");
        return;
    }
    char digits[32];
    int precision = 0;
    do {
        snprintf(digits, sizeof(digits), "%.*e", precision, number);
    } while (strtod(digits, NULL) != number && ++precision < 17);
    int exponent = (int)strtol(strchr(digits, 'e') + 1, NULL, 10);
    const char *sign = digits[0] == '-' ? "-" : "";
    const char *at = digits + strlen(sign);
    char plain[24] = {at[0]};
    memcpy(plain + 1, at + 2, (size_t)precision);
    int count = precision + 1;
    if (number == 0)
        text_add_format(out, "%s0.0", sign);
    else if (exponent < -3 || exponent >= 7)
        text_add_format(out, "%s%c.%sE%d", sign, plain[0], count > 1 ? plain + 1 : "0", exponent);
    else if (exponent < 0)
        text_add_format(out, "%s0.%.*s%s", sign, -exponent - 1, "00", plain);
    else if (count > exponent + 1)
        text_add_format(out, "%s%.*s.%s", sign, exponent + 1, plain, plain + exponent + 1);
    else
        text_add_format(out, "%s%s%.*s.0", sign, plain, exponent + 1 - count, "0000000");
}

/* Keeps the digits, but normalizes the signs of zeros and exponents. */
static void write_decimal(struct text *out, struct slice number)
{
    const uint8_t *exponent = memchr(number.data, 'e', number.size);
    if (!exponent)
        exponent = memchr(number.data, 'E', number.size);
    size_t size = exponent ? (size_t)(exponent - number.data) : number.size;
    bool is_zero = true;
    for (size_t i = 0; i < size; i++)
        is_zero &= !(number.data[i] >= '1' && number.data[i] <= '9');
    size_t sign = is_zero && number.data[0] == '-';
    text_add(out, slice_make(number.data + sign, size - sign));
    if (!exponent)
        return;
    const uint8_t *end = number.data + number.size;
    const uint8_t *digits = exponent + 1;
    text_add_text(out, *digits == '-' ? "E-" : "E+");
    digits += *digits == '-' || *digits == '+';
    text_add(out, slice_make(digits, (size_t)(end - digits)));
}

static void write_number(struct text *out, const struct schemas_json *value,
                         enum schemas_json_numbers numbers)
{
    bool is_whole = true;
    for (size_t i = 0; i < value->text.size; i++)
        is_whole &= !strchr(".eE", value->text.data[i]);
    double number = schemas_json_read_double(value);
    bool is_double = numbers == SCHEMAS_JSON_ALL_DOUBLE || !is_whole;
    if (numbers != SCHEMAS_JSON_AS_DECIMAL && is_double && !isnan(number))
        schemas_json_write_double(out, number);
    else
        write_decimal(out, value->text);
}

void schemas_json_write(struct text *out, const struct schemas_json *value,
                        enum schemas_json_numbers numbers)
{
    static const char *const words[] = {
        [SCHEMAS_JSON_TRUE] = "true", [SCHEMAS_JSON_FALSE] = "false", [SCHEMAS_JSON_NULL] = "null"};
    bool is_object = value->kind == SCHEMAS_JSON_OBJECT;
    switch (value->kind) {
    case SCHEMAS_JSON_STRING:
        schemas_json_write_text(out, value->text);
        return;
    case SCHEMAS_JSON_NUMBER:
        write_number(out, value, numbers);
        return;
    case SCHEMAS_JSON_OBJECT:
    case SCHEMAS_JSON_ARRAY:
        break;
    default:
        text_add_text(out, words[value->kind]);
        return;
    }
    text_add_text(out, is_object ? "{" : "[");
    for (const struct schemas_json *child = value->first; child; child = child->next) {
        if (child != value->first)
            text_add_text(out, ",");
        if (is_object) {
            schemas_json_write_text(out, child->key);
            text_add_text(out, ":");
        }
        schemas_json_write(out, child, numbers);
    }
    text_add_text(out, is_object ? "}" : "]");
}

void schemas_json_write_key(struct text *out, const char *name)
{
    char last = out->size > 0 ? out->data[out->size - 1] : '{';
    text_add_text(out, last == '{' || last == '[' ? "\"" : ",\"");
    text_add_text(out, name);
    text_add_text(out, "\":");
}

void schemas_json_write_member(struct text *out, const char *name, struct slice text)
{
    schemas_json_write_key(out, name);
    schemas_json_write_text(out, text);
}

void schemas_json_write_number(struct text *out, const char *name, int64_t number)
{
    schemas_json_write_key(out, name);
    text_add_format(out, "%lld", (long long)number);
}
