// The functions of arrays, which are JSON text.
// SPDX-License-Identifier: Apache-2.0
#include <ctype.h>
#include <math.h>

#include "lib/json/json.h"
#include "sql/function/call.h"
#include "sql/syntax/token.h"

/* Reads the elements or members of the first argument. */
struct walk {
    struct function_call *call;
    struct json_reader reader;
    enum json_kind kind; /* JSON_NULL if it is neither an array nor an object */
    struct json_token key, value;
    struct text scratch;
};

static void walk_enter(struct walk *walk, struct slice json)
{
    struct json_token token;
    walk->kind = JSON_NULL;
    json_reader_init(&walk->reader, json);
    if (json_next(&walk->reader, &token) && (token.kind == JSON_ARRAY || token.kind == JSON_OBJECT))
        walk->kind = token.kind;
}

static void walk_init(struct walk *walk, struct function_call *call)
{
    *walk = (struct walk){.call = call};
    text_init(&walk->scratch);
    walk_enter(walk, function_call_text(call, 0));
}

static bool walk_next(struct walk *walk)
{
    struct json_reader *reader = &walk->reader;
    size_t before = reader->position;
    bool has_next = false;
    if (walk->kind == JSON_OBJECT)
        has_next = json_next_member(reader, &walk->key, &walk->value);
    else if (walk->kind == JSON_ARRAY)
        has_next = json_next(reader, &walk->value) && walk->value.kind != JSON_END &&
                   json_skip(reader, &walk->value) == ERR_OK;
    if (walk->kind != JSON_NULL && reader->error)
        function_call_reject(walk->call, 0, "valid JSON of at most 64 levels");
    return has_next && function_call_spend(walk->call, reader->position - before);
}

/* Returns a string without its escapes, and any other value as written, until the next call. */
static struct slice walk_text(struct walk *walk, const struct json_token *token)
{
    if (token->kind != JSON_STRING || !token->escaped)
        return token->kind == JSON_STRING ? token->raw : token->source;
    text_clear(&walk->scratch);
    if (!json_unescape_add(&walk->scratch, token->raw) || walk->scratch.failed)
        function_call_fail_memory(walk->call);
    return slice_or_empty(text_slice(&walk->scratch));
}

/* Returns false if the element is neither a number nor a boolean. */
static bool walk_number(const struct walk *walk, long double *out, bool *out_is_integer)
{
    int64_t integer = walk->value.kind == JSON_TRUE;
    if (walk->value.kind != JSON_NUMBER && walk->value.kind != JSON_FALSE && !integer)
        return false;
    *out_is_integer = walk->value.kind != JSON_NUMBER || text_parse_i64(walk->value.raw, &integer);
    double real = 0;
    if (!*out_is_integer && !text_parse_double(walk->value.raw, &real))
        function_call_fail(walk->call, "a number in the JSON is too large");
    *out = *out_is_integer ? (long double)integer : real;
    return !walk->call->has_failed;
}

/* Returns the element as the operator ->> does. */
static void give_element(struct walk *walk)
{
    sqlite3_context *context = walk->call->context;
    long double number = 0;
    bool is_integer = false;
    if (walk_number(walk, &number, &is_integer)) {
        if (is_integer)
            sqlite3_result_int64(context, (int64_t)number);
        else
            sqlite3_result_double(context, (double)number);
        if (walk->value.kind != JSON_NUMBER)
            sqlite3_result_subtype(context, FUNCTION_BOOLEAN_SUBTYPE);
    } else if (walk->value.kind != JSON_NULL) {
        function_call_give_text(walk->call, walk_text(walk, &walk->value));
        if (walk->value.kind != JSON_STRING)
            sqlite3_result_subtype(context, FUNCTION_JSON_SUBTYPE);
    }
}

/* Moves to the member or the element that an argument names. */
static bool walk_to_key(struct walk *walk, int index)
{
    struct function_call *call = walk->call;
    bool is_found = false;
    int64_t left = 0;
    if (walk->kind == JSON_OBJECT) {
        struct slice key = function_call_text(call, index);
        while (!is_found && walk_next(walk))
            is_found = slice_equal(walk_text(walk, &walk->key), key);
    } else if (sqlite3_value_numeric_type(call->values[index]) != SQLITE_TEXT &&
               function_call_integer(call, index, &left)) {
        while (left > 0 && walk_next(walk))
            is_found = --left == 0;
    }
    return is_found && !call->has_failed;
}

void function_array_subscript(struct function_call *call)
{
    struct walk walk;
    walk_init(&walk, call);
    if (walk_to_key(&walk, 1))
        give_element(&walk);
    text_deinit(&walk.scratch);
}

/* As for the fields of a record, a name in another case matches only if none is equal. */
static bool walk_to_name(struct walk *walk, struct slice name)
{
    struct json_token similar = {0};
    while (walk->kind == JSON_OBJECT && walk_next(walk)) {
        struct slice key = walk_text(walk, &walk->key);
        if (slice_equal(key, name))
            return true;
        if (!similar.source.data && syntax_token_alike(key, name))
            similar = walk->value;
    }
    walk->value = similar;
    return similar.source.data && !walk->call->has_failed;
}

/* Equal objects must have equal text, so the blanks between their tokens are left out. */
static void give_compact(struct function_call *call, struct slice json)
{
    sqlite3_str *out = function_call_begin(call);
    size_t start = 0;
    bool is_in_string = false;
    for (size_t i = 0; i < json.size; i++)
        if (json.data[i] == '"') {
            is_in_string = !is_in_string;
        } else if (json.data[i] == '\\') {
            i++;
        } else if (!is_in_string && json.data[i] <= ' ') {
            function_call_add(out, slice_make(json.data + start, i - start));
            start = i + 1;
        }
    function_call_add(out, slice_make(json.data + start, json.size - start));
    function_call_end(call, out);
}

/* Converts the member as a field of that type is converted, where that loses nothing. */
static void give_member(struct walk *walk, uint8_t form)
{
    sqlite3_context *context = walk->call->context;
    struct slice text = walk_text(walk, &walk->value);
    int64_t integer;
    double real;
    if (walk->value.kind == JSON_NULL || walk->call->has_failed)
        return;
    bool is_number = (form == 'i' || form == 'r') && text_parse_double(text, &real);
    bool is_text = form == 't' || form == 's';
    if (walk->value.kind == JSON_OBJECT || walk->value.kind == JSON_ARRAY) {
        give_compact(walk->call, text);
        if (!is_text && !walk->call->has_failed)
            sqlite3_result_subtype(context, FUNCTION_JSON_SUBTYPE);
    } else if (is_text) {
        function_call_give_text(walk->call, text);
    } else if (is_number && form == 'r') {
        sqlite3_result_double(context, real);
    } else if (is_number && text_parse_i64(text, &integer)) {
        sqlite3_result_int64(context, integer);
    } else if (is_number && fabs(real) < 0x1p53 && real == floor(real)) {
        sqlite3_result_int64(context, (int64_t)real);
    } else {
        give_element(walk);
    }
}

void function_array_member(struct function_call *call)
{
    struct walk walk;
    struct slice form = function_call_text(call, 1);
    bool is_found = form.size == 1;
    walk_init(&walk, call);
    if (walk.reader.error)
        function_call_reject(call, 0, "valid JSON");
    for (int i = 2; i < call->count && is_found; i++) {
        if (i > 2)
            walk_enter(&walk, walk.value.source);
        is_found = form.data[0] == 's' ? walk_to_key(&walk, i)
                                       : walk_to_name(&walk, function_call_text(call, i));
    }
    if (is_found)
        give_member(&walk, form.data[0]);
    text_deinit(&walk.scratch);
}

void function_array_scalar(struct function_call *call)
{
    struct walk walk = {.call = call};
    json_reader_init(&walk.reader, function_call_text(call, 0));
    if (function_call_type(call, 0) == SQLITE_TEXT && json_next(&walk.reader, &walk.value) &&
        walk.value.kind != JSON_OBJECT && walk.value.kind != JSON_ARRAY)
        give_member(&walk, 'a');
    else
        sqlite3_result_value(call->context, call->values[0]);
    text_deinit(&walk.scratch);
}

void function_array_nested(struct function_call *call)
{
    struct walk walk;
    struct json_token token;
    sqlite3_value *value = call->values[0];
    int forms = sqlite3_value_int(call->values[1]), type = function_call_type(call, 0);
    unsigned mark = sqlite3_value_subtype(value);
    if (type == SQLITE_INTEGER && (uint64_t)sqlite3_value_int64(value) <= 1 &&
        (forms & FUNCTION_ANY_TRUTH ||
         (forms & FUNCTION_MARKED_TRUTH && mark == FUNCTION_BOOLEAN_SUBTYPE))) {
        sqlite3_result_text(call->context, sqlite3_value_int(value) ? "true" : "false", -1,
                            SQLITE_STATIC);
        sqlite3_result_subtype(call->context, FUNCTION_JSON_SUBTYPE);
        return;
    }
    sqlite3_result_value(call->context, value);
    if (type != SQLITE_TEXT || !(forms & FUNCTION_ANY_NESTED || mark == FUNCTION_NESTED_SUBTYPE))
        return;
    walk_init(&walk, call);
    while (walk.kind != JSON_NULL && json_next(&walk.reader, &token)) {
    }
    if (walk.kind != JSON_NULL && !walk.reader.error)
        sqlite3_result_subtype(call->context, FUNCTION_JSON_SUBTYPE);
}

/* Returns the member that has the name, of which the last one counts. Without a name, the index
 * counts elements from 0, or back from the end. */
static struct json_token walk_to_part(struct walk *walk, struct slice json, struct slice name,
                                      int64_t index)
{
    struct json_token found = {0};
    if (index < 0) {
        while (walk_next(walk))
            index++;
        walk_enter(walk, json);
    }
    for (int64_t i = 0; walk->kind == (name.data ? JSON_OBJECT : JSON_ARRAY) && walk_next(walk);
         i++)
        if (name.data ? slice_equal(walk_text(walk, &walk->key), name) : i == index)
            found = walk->value;
    return found;
}

static void give_part(struct walk *walk, const struct json_token *found)
{
    struct function_call *call = walk->call;
    bool is_json = call->function->result == FUNCTION_GIVES_JSON;
    if (found->source.data && (is_json || found->kind != JSON_NULL))
        function_call_give_text(call, is_json ? found->source : walk_text(walk, found));
    if (found->source.data && is_json && !call->has_failed)
        sqlite3_result_subtype(call->context, FUNCTION_JSON_SUBTYPE);
    text_deinit(&walk->scratch);
}

void function_array_element(struct function_call *call)
{
    struct walk walk;
    bool is_index = function_call_type(call, 1) == SQLITE_INTEGER;
    walk_init(&walk, call);
    if (walk.reader.error)
        function_call_reject(call, 0, "valid JSON");
    const struct json_token found = walk_to_part(
        &walk, function_call_text(call, 0), is_index ? SLICE_NULL : function_call_text(call, 1),
        is_index ? sqlite3_value_int64(call->values[1]) : 0);
    give_part(&walk, &found);
}

/* In a path, the text of an integer is an index in an array. */
void function_array_path(struct function_call *call)
{
    struct walk walk;
    walk_init(&walk, call);
    struct json_token found = {.source = function_call_text(call, 0)};
    if (walk.reader.error)
        function_call_reject(call, 0, "valid JSON");
    if (call->count == 1 && walk.kind == JSON_NULL) { /* an empty path unwraps a scalar */
        json_reader_init(&walk.reader, found.source);
        if (!json_next(&walk.reader, &found))
            found.source = SLICE_NULL;
    }
    for (int i = 1; i < call->count && found.source.data; i++) {
        struct slice step = function_call_text(call, i);
        int64_t index = 0;
        walk_enter(&walk, found.source);
        bool is_index = walk.kind == JSON_ARRAY && text_parse_i64(step, &index);
        found = walk_to_part(&walk, found.source, is_index ? SLICE_NULL : step, index);
    }
    give_part(&walk, &found);
}

/* jsonb orders its kinds as null, strings, numbers, booleans, arrays and objects. Arrays and
 * objects are only ordered by their text. */
void function_array_order(struct function_call *call)
{
    struct walk walk = {.call = call};
    struct slice json = function_call_text(call, 0), bytes = json;
    uint8_t number[16];
    char kind = 'f';
    int64_t integer;
    double real = 0;
    json_reader_init(&walk.reader, json);
    if (!json_next(&walk.reader, &walk.value)) {
        function_call_reject(call, 0, "valid JSON");
        return;
    }
    if (walk.value.kind == JSON_NUMBER && text_parse_double(walk.value.source, &real)) {
        /* The second half keeps apart the integers that have the same double. */
        uint64_t bits, sign = UINT64_C(1) << 63;
        bool is_long = fabs(real) >= 0x1p53 && text_parse_i64(walk.value.source, &integer);
        real += 0.0; /* -0 is 0 */
        memcpy(&bits, &real, sizeof(bits));
        be64_put(number, bits & sign ? ~bits : bits | sign);
        be64_put(number + 8,
                 (is_long ? (uint64_t)(int64_t)((__int128)integer - (__int128)real) : 0) ^ sign);
        bytes = slice_make(number, sizeof(number));
        kind = 'c';
    } else if (walk.value.kind != JSON_OBJECT && walk.value.kind != JSON_ARRAY) {
        bytes = walk_text(&walk, &walk.value);
        kind = walk.value.kind == JSON_NULL ? 'a' : walk.value.kind == JSON_STRING ? 'b' : 'd';
    }
    sqlite3_str *out = function_call_begin(call);
    function_call_add(out, slice_make(&kind, 1));
    function_call_add(out, bytes);
    int size = sqlite3_str_length(out);
    char *key = sqlite3_str_finish(out);
    if (!key)
        function_call_fail_memory(call);
    else if (!call->has_failed)
        sqlite3_result_blob(call->context, key, size, SQLITE_TRANSIENT);
    sqlite3_free(key);
    text_deinit(&walk.scratch);
}

void function_array_object(struct function_call *call)
{
    struct walk walk;
    walk_init(&walk, call);
    if (walk.kind == JSON_ARRAY)
        function_call_fail(call,
                           "UNNEST with two names needs an object. For an array, write one "
                           "name, add WITH ORDINALITY, or declare its type as ARRAY<ROW<...>>");
    else if (!call->has_failed)
        sqlite3_result_value(call->context, call->values[0]);
}

void function_array_entries(struct function_call *call)
{
    struct walk walk;
    struct slice form = function_call_text(call, 1);
    bool is_object = form.size == 2 && form.data[0] == 'o';
    uint8_t part = form.size == 2 ? form.data[1] : 'j';
    bool has_keys = is_object && part != 'k';
    walk_init(&walk, call);
    if (walk.kind != (is_object ? JSON_OBJECT : JSON_ARRAY))
        function_call_reject(call, 0, is_object ? "a JSON object" : "a JSON array");
    sqlite3_str *out = function_call_begin(call);
    sqlite3_str_appendall(out, has_keys ? "{" : "[");
    for (const char *comma = ""; !call->has_failed && walk_next(&walk); comma = ",") {
        sqlite3_str_appendall(out, comma);
        if (is_object)
            function_call_add(out, walk.key.source);
        sqlite3_str_appendall(out, has_keys ? ":" : "");
        if (part == 't' && (walk.value.kind == JSON_STRING || walk.value.kind == JSON_NULL))
            function_call_add(out, walk.value.source);
        else if (part != 'k')
            function_call_add_json(call, out, walk.value.source);
    }
    sqlite3_str_appendall(out, has_keys ? "}" : "]");
    function_call_end(call, out);
}

void function_array_cardinality(struct function_call *call)
{
    struct walk walk;
    int64_t count = 0;
    walk_init(&walk, call);
    while (walk_next(&walk))
        count++;
    if (walk.kind != JSON_NULL && !call->has_failed)
        sqlite3_result_int64(call->context, count);
}

/* Returns the position from 1, 0 if the element is missing, and -1 if the result is not a number.
 */
static int64_t position_of(struct function_call *call)
{
    struct walk walk;
    int64_t position = 0;
    bool is_found = false, is_integer = false;
    long double number = 0;
    sqlite3_value *wanted = call->values[1];
    int type = sqlite3_value_type(wanted);
    long double wanted_number = type == SQLITE_INTEGER ? (long double)sqlite3_value_int64(wanted)
                                                       : sqlite3_value_double(wanted);
    walk_init(&walk, call);
    for (; walk.kind == JSON_ARRAY && !is_found && walk_next(&walk); position++) {
        if (type == SQLITE_INTEGER || type == SQLITE_FLOAT)
            is_found = walk_number(&walk, &number, &is_integer) && number == wanted_number;
        else if (type == SQLITE_NULL)
            is_found = walk.value.kind == JSON_NULL;
        else
            is_found = walk.value.kind != JSON_NULL &&
                       slice_equal(walk_text(&walk, &walk.value), function_call_text(call, 1));
    }
    text_deinit(&walk.scratch);
    if (walk.kind != JSON_ARRAY || call->has_failed)
        return -1;
    return is_found ? position : 0;
}

void function_array_contains(struct function_call *call)
{
    int64_t position = position_of(call);
    if (position >= 0)
        sqlite3_result_int(call->context, position > 0);
}

void function_array_position(struct function_call *call)
{
    int64_t position = position_of(call);
    if (position > 0)
        sqlite3_result_int64(call->context, position);
}

void function_array_join(struct function_call *call)
{
    struct walk walk;
    walk_init(&walk, call);
    if (walk.kind != JSON_ARRAY || function_call_type(call, 1) == SQLITE_NULL)
        return;
    sqlite3_str *out = function_call_begin(call);
    struct slice before = SLICE_NULL;
    while (walk_next(&walk)) {
        struct slice text = walk.value.kind == JSON_NULL ? function_call_text(call, 2)
                                                         : walk_text(&walk, &walk.value);
        if (!text.data)
            continue;
        function_call_add(out, before);
        function_call_add(out, text);
        before = function_call_text(call, 1);
    }
    function_call_end(call, out);
    text_deinit(&walk.scratch);
}

/* --- names with escapes ----------------------------------------------------------------------- */

struct slice function_plain_names(struct slice json, struct text *scratch)
{
    const uint8_t *end = json.data + json.size, *copied = json.data, *open;
    struct text name = {0};
    text_clear(scratch);
    for (const uint8_t *at = json.data; (open = memchr(at, '"', (size_t)(end - at)));) {
        bool has_escape = false;
        for (at = open + 1; at < end && *at != '"'; at += *at == '\\' && at + 1 < end ? 2 : 1)
            has_escape |= *at == '\\';
        if (at++ == end)
            break;
        const uint8_t *next = at;
        while (next < end && isspace(*next))
            next++;
        text_clear(&name);
        if (!has_escape || next == end || *next != ':' ||
            !json_unescape_add(&name, slice_make(open + 1, (size_t)(at - open) - 2)) ||
            !text_is_utf8(text_slice(&name)))
            continue;
        text_add(scratch, slice_make(copied, (size_t)(open - copied)));
        json_quote(scratch, text_slice(&name), JSON_PLAIN);
        scratch->failed |= name.failed;
        copied = at;
    }
    if (copied != json.data)
        text_add(scratch, slice_make(copied, (size_t)(end - copied)));
    text_deinit(&name);
    return copied == json.data || scratch->failed ? json : text_slice(scratch);
}

void function_array_plain_names(struct function_call *call)
{
    struct text scratch = {0};
    struct slice json =
        function_call_type(call, 0) == SQLITE_TEXT ? function_call_text(call, 0) : SLICE_NULL;
    struct slice plain = json.size > 0 && memchr(json.data, '\\', json.size)
                             ? function_plain_names(json, &scratch)
                             : json;
    if (scratch.failed)
        function_call_fail_memory(call);
    else if (plain.data != json.data)
        function_call_give_text(call, plain);
    else if (!call->has_failed)
        sqlite3_result_value(call->context, call->values[0]);
    text_deinit(&scratch);
}
