// Evaluates the operators -> and ->> as SQLite 3.40 does.
// SPDX-License-Identifier: Apache-2.0
//
// Later versions take 'a.b' for one name instead of a path, and '1' for a name instead of an index.
// They also accept JSON5, count a negative index from the end, and decode the escapes of names.
#include <ctype.h>
#include <stdlib.h>

#include "lib/base/text_utf8.h"
#include "lib/json/json.h"
#include "sql/function/call.h"
#include "sql/function/fixed.h"

#define DEPTH_MAX 2000

static bool is_container(const struct json_token *token)
{
    return token->kind == JSON_OBJECT || token->kind == JSON_ARRAY;
}

/* Reads the value at the start of json, which is inside that many others, with its whole source.
 * Each reader takes JSON_DEPTH_MAX levels, so a new one continues at the last level. */
static bool value_read(struct slice json, unsigned depth, struct json_token *out)
{
    struct json_reader reader;
    struct json_token token;
    json_reader_init(&reader, json);
    if (!json_next(&reader, out))
        return false;
    while (reader.depth > 0) {
        if (depth + reader.depth > DEPTH_MAX || !json_next(&reader, &token))
            return false;
        if (!is_container(&token) || reader.depth < JSON_DEPTH_MAX)
            continue;
        size_t start = reader.position - 1;
        if (!value_read(slice_make(json.data + start, json.size - start), depth + token.depth,
                        &token))
            return false;
        reader.position = start + token.source.size - 1; /* its closing bracket */
    }
    out->source.size = (size_t)(json.data + reader.position - out->source.data);
    return true;
}

/* --- paths ------------------------------------------------------------------------------------ */

/* A position in valid JSON. Null is the position of something that does not exist. */
struct place {
    const uint8_t *at;
    const uint8_t *end;
};

static bool is_blank(uint8_t byte)
{
    return byte == ' ' || byte == '\t' || byte == '\n' || byte == '\r';
}

/* Moves to the next value or name, and returns false at the end of the object or array. */
static bool place_enter(struct place *place)
{
    while (is_blank(*place->at) || *place->at == ',' || *place->at == ':')
        place->at++;
    return *place->at != '}' && *place->at != ']';
}

static struct json_token place_take(struct place *place)
{
    struct json_token token;
    CHECK(value_read(slice_make(place->at, (size_t)(place->end - place->at)), 0, &token));
    place->at += token.source.size;
    return token;
}

/* Names are compared as they are written, and the first of equal ones counts. */
static void member_find(struct place *place, struct slice name)
{
    for (place->at++; place_enter(place); (void)place_take(place)) {
        bool is_found = slice_equal(place_take(place).raw, name);
        if (place_enter(place) && is_found)
            return;
    }
    place->at = NULL;
}

/* Returns the number of elements that it has passed. */
static uint32_t element_find(struct place *place, uint32_t index)
{
    uint32_t count = 0;
    for (place->at++; place_enter(place); (void)place_take(place), count++)
        if (count == index)
            return count;
    place->at = NULL;
    return count;
}

/* The two steps return the rest of the path, or NULL if the step is not valid. The rest is
 * not checked after a step has found nothing. */
static const char *member_step(struct place *place, const char *step)
{
    if (*place->at != '{') {
        place->at = NULL;
        return step;
    }
    bool is_quoted = step[1] == '"';
    const char *name = step + 1 + is_quoted;
    size_t size = strcspn(name, is_quoted ? "\"" : ".[");
    if (is_quoted ? !name[size] : size == 0)
        return NULL;
    member_find(place, slice_make(name, size));
    return name + size + is_quoted;
}

/* A number that exceeds 32 bits wraps around. */
static const char *number_take(const char *text, uint32_t *out)
{
    for (*out = 0; isdigit((uint8_t)*text); text++)
        *out = *out * 10 + (uint32_t)(*text - '0');
    return text;
}

static const char *element_step(struct place *place, const char *step)
{
    uint32_t index, back = 0;
    const char *rest = number_take(step + 1, &index);
    bool is_from_end = step[1] == '#', is_array = *place->at == '[';
    if (!is_from_end && (rest == step + 1 || *rest != ']'))
        return NULL;
    if (is_from_end && is_array) {
        struct place whole = *place;
        index = element_find(&whole, UINT32_MAX);
        rest =
            step[2] == '-' && isdigit((uint8_t)step[3]) ? number_take(step + 3, &back) : step + 2;
    }
    if (!is_array || back > index) {
        place->at = NULL;
        return step;
    }
    if (*rest != ']')
        return NULL;
    (void)element_find(place, index - back);
    return rest + 1;
}

/* Follows the path after its $. Returns the step that is not valid, or NULL. */
static const char *path_follow(struct place *place, const char *step)
{
    while (*step && place->at) {
        const char *rest = *step == '.'   ? member_step(place, step)
                           : *step == '[' ? element_step(place, step)
                                          : NULL;
        if (!rest)
            return step + (*step == '.');
        step = rest;
    }
    return NULL;
}

/* Returns false if the result is NULL, or is an error that has been set. */
static bool value_find(sqlite3_context *context, sqlite3_value **values, struct json_token *out)
{
    const char *json = (const char *)sqlite3_value_text(values[0]);
    const char *path = (const char *)sqlite3_value_text(values[1]);
    if (!json)
        return false;
    struct place place = {.end = (const uint8_t *)json + strlen(json)};
    bool is_valid = value_read(slice_text(json), 0, out);
    for (const uint8_t *at = is_valid ? out->source.data + out->source.size : place.end;
         at < place.end; at++)
        is_valid &= is_blank(*at);
    if (!is_valid)
        sqlite3_result_error(context, "malformed JSON", -1);
    if (!is_valid || !path)
        return false;
    place.at = out->source.data;
    bool is_index = isdigit((uint8_t)*path), is_name = !is_index && *path != '$' && *path != '[';
    char *steps = sqlite3_mprintf("%s%s%s",
                                  is_index  ? "["
                                  : is_name ? "."
                                            : "",
                                  path + (*path == '$'), is_index ? "]" : "");
    const char *wrong = steps ? path_follow(&place, steps) : "";
    char *message = wrong ? sqlite3_mprintf("JSON path error near '%q'", wrong) : NULL;
    if (steps && message)
        sqlite3_result_error(context, message, -1);
    else if (wrong)
        sqlite3_result_error_nomem(context);
    else if (place.at)
        *out = place_take(&place);
    sqlite3_free(message);
    sqlite3_free(steps);
    return !wrong && place.at;
}

/* --- results ---------------------------------------------------------------------------------- */

/* Takes text that is at most as long as its source. */
static void text_give(sqlite3_context *context, struct slice source,
                      size_t (*convert)(struct slice source, uint8_t *out))
{
    uint8_t *text = sqlite3_malloc64(source.size + 1);
    if (text)
        sqlite3_result_text64(context, (char *)text, convert(source, text), sqlite3_free,
                              SQLITE_UTF8);
    else
        sqlite3_result_error_nomem(context);
}

static size_t blanks_remove(struct slice json, uint8_t *out)
{
    size_t size = 0;
    bool is_in_string = false, is_escaped = false;
    for (const uint8_t *at = json.data; at < json.data + json.size; at++) {
        if (is_in_string || !is_blank(*at))
            out[size++] = *at;
        is_in_string ^= *at == '"' && !is_escaped;
        is_escaped = *at == '\\' && !is_escaped;
    }
    return size;
}

static uint32_t unit_read(const uint8_t *escape)
{
    uint32_t unit = 0;
    for (const uint8_t *at = escape + 2; at < escape + 6; at++)
        unit = unit * 16 + (uint32_t)(isdigit(*at) ? *at - '0' : tolower(*at) - 'a' + 10);
    return unit;
}

/* Unlike in json_unescape(), \u0000 ends the text, and an unpaired surrogate is encoded. */
static size_t escapes_decode(struct slice raw, uint8_t *out)
{
    static const char letters[] = "bfnrt", controls[] = "\b\f\n\r\t";
    const uint8_t *end = raw.data + raw.size;
    size_t size = 0;
    for (const uint8_t *at = raw.data; at < end;) {
        if (*at != '\\' || at[1] != 'u') {
            const char *letter = *at == '\\' ? strchr(letters, *++at) : NULL;
            out[size++] = letter ? (uint8_t)controls[letter - letters] : *at;
            at++;
            continue;
        }
        uint32_t code = unit_read(at);
        if (code == 0)
            break;
        at += 6;
        if ((code & 0xfc00) == 0xd800 && end - at >= 6 && at[0] == '\\' && at[1] == 'u' &&
            (unit_read(at) & 0xfc00) == 0xdc00) {
            code = 0x10000 + ((code & 0x3ff) << 10) + (unit_read(at) & 0x3ff);
            at += 6;
        }
        size += text_utf8_put(out + size, code);
    }
    return size;
}

void function_fixed_json_element(sqlite3_context *context, int count, sqlite3_value **values)
{
    struct json_token value;
    if (!value_find(context, values, &value))
        return;
    text_give(context, value.source, blanks_remove);
    sqlite3_result_subtype(context, FUNCTION_JSON_SUBTYPE);
}

void function_fixed_json_value(sqlite3_context *context, int count, sqlite3_value **values)
{
    struct json_token value;
    int64_t integer;
    if (!value_find(context, values, &value) || value.kind == JSON_NULL)
        return;
    if (is_container(&value))
        text_give(context, value.source, blanks_remove);
    else if (value.kind == JSON_STRING)
        text_give(context, value.raw, escapes_decode);
    else if (value.kind != JSON_NUMBER)
        sqlite3_result_int(context, value.kind == JSON_TRUE);
    else if (text_parse_i64(value.raw, &integer))
        sqlite3_result_int64(context, integer);
    else
        sqlite3_result_double(context, strtod((const char *)value.raw.data, NULL));
}
