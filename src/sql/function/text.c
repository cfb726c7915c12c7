// The functions of text. Positions and lengths count characters.
// SPDX-License-Identifier: Apache-2.0
#include "sql/function/call.h"
#include "sql/function/scan.h"

static int64_t length_of(struct slice text)
{
    int64_t length = 0;
    for (size_t at = 0; at < text.size; at = function_call_next(text, at))
        length++;
    return length;
}

static struct slice prefix_of(struct slice text, int64_t length)
{
    size_t at = 0;
    for (; length > 0 && at < text.size; length--)
        at = function_call_next(text, at);
    return slice_make(text.data, at);
}

static void join(struct function_call *call, int first, struct slice separator)
{
    sqlite3_str *out = function_call_begin(call);
    bool is_first = true;
    for (int i = first; i < call->count; i++) {
        struct slice text = function_call_text(call, i);
        if (text.data && !is_first)
            function_call_add(out, separator);
        function_call_add(out, text);
        is_first &= !text.data;
    }
    function_call_end(call, out);
}

void function_text_concat(struct function_call *call)
{
    join(call, 0, SLICE_NULL);
}

void function_text_concat_ws(struct function_call *call)
{
    if (function_call_type(call, 0) != SQLITE_NULL)
        join(call, 1, function_call_text(call, 0));
}

/* --- splitting -------------------------------------------------------------------------------- */

/* Takes the text up to the next separator, or one character if that is empty. The rest becomes null
 * with the last part. */
static struct slice take_part(struct slice *rest, struct slice separator)
{
    struct slice part = *rest;
    const uint8_t *found;
    if (separator.size > 0)
        found = memmem(rest->data, rest->size, separator.data, separator.size);
    else
        found = prefix_of(part, 1).size < part.size ? part.data + prefix_of(part, 1).size : NULL;
    if (found) {
        part.size = (size_t)(found - part.data);
        function_scan_skip(rest, part.size + separator.size);
    } else {
        *rest = SLICE_NULL;
    }
    return part;
}

/* The index counts from 0. Returns null if there is no such part. */
static struct slice part_at(struct slice text, struct slice separator, int64_t index)
{
    for (; index > 0 && text.data; index--)
        (void)take_part(&text, separator);
    return index == 0 && text.data ? take_part(&text, separator) : SLICE_NULL;
}

void function_text_split_part(struct function_call *call)
{
    struct slice text = function_call_text(call, 0), separator = function_call_text(call, 1);
    int64_t number = 0;
    if (!function_call_integer(call, 2, &number))
        return;
    int64_t index = number > 0 ? number - 1 : number;
    for (struct slice rest = text; number <= 0 && rest.data; index++)
        (void)take_part(&rest, separator);
    function_call_give_text(call, slice_or_empty(part_at(text, separator, index)));
}

/* Here, an empty separator does not split. */
void function_text_split_field(struct function_call *call)
{
    int64_t number = 0;
    if (!function_call_integer(call, 2, &number))
        return;
    if (number == 0)
        function_call_fail(call, "split_part: the position must not be 0");
    else if (function_call_text(call, 1).size > 0)
        function_text_split_part(call);
    else
        function_call_give_text(call, number == 1 || number == -1 ? function_call_text(call, 0)
                                                                  : SLICE_LITERAL(""));
}

/* Unlike SQLite's, it returns NULL for a NULL replacement also if there is nothing to find. */
void function_text_replace(struct function_call *call)
{
    struct slice rest = function_call_text(call, 0), old = function_call_text(call, 1);
    if (old.size == 0) {
        function_call_give_text(call, rest);
        return;
    }
    sqlite3_str *out = function_call_begin(call);
    struct slice new = function_call_text(call, 2);
    while (rest.data && !sqlite3_str_errcode(out) && function_call_spend(call, 1 + new.size)) {
        function_call_add(out, take_part(&rest, old));
        function_call_add(out, rest.data ? new : SLICE_NULL);
    }
    function_call_end(call, out);
}

void function_text_split_index(struct function_call *call)
{
    int64_t index = 0;
    if (function_call_integer(call, 2, &index))
        function_call_give_text(
            call, part_at(function_call_text(call, 0), function_call_text(call, 1), index));
}

static void give_parts(struct function_call *call, struct slice rest, struct slice separator)
{
    sqlite3_str *out = function_call_begin(call);
    sqlite3_str_appendall(out, "[");
    for (const char *before = ""; rest.data && function_call_spend(call, 64); before = ",") {
        sqlite3_str_appendall(out, before);
        function_call_add_json(call, out, take_part(&rest, separator));
    }
    sqlite3_str_appendall(out, "]");
    function_call_end(call, out);
}

void function_text_split(struct function_call *call)
{
    struct slice text = function_call_text(call, 0), separator = function_call_text(call, 1);
    give_parts(call, text.size == 0 && separator.size == 0 ? SLICE_NULL : text, separator);
}

/* In PostgreSQL, only a NULL separator splits into characters, and empty text has no parts. */
void function_text_split_fields(struct function_call *call)
{
    struct slice text = function_call_text(call, 0), separator = function_call_text(call, 1);
    if (separator.data && separator.size == 0) /* this byte is invalid in UTF-8 */
        separator = SLICE_LITERAL("\xff");
    if (text.data)
        give_parts(call, text.size == 0 ? SLICE_NULL : text, separator);
}

void function_text_str_to_map(struct function_call *call)
{
    struct slice rest = function_call_text(call, 0);
    struct slice between = call->count > 1 ? function_call_text(call, 1) : SLICE_LITERAL(",");
    struct slice within = call->count > 2 ? function_call_text(call, 2) : SLICE_LITERAL("=");
    sqlite3_str *out = function_call_begin(call);
    sqlite3_str_appendall(out, "{");
    for (const char *before = ""; rest.size > 0 && function_call_spend(call, 64); before = ",") {
        struct slice pair = take_part(&rest, between);
        sqlite3_str_appendall(out, before);
        function_call_add_json(call, out, take_part(&pair, within));
        sqlite3_str_appendall(out, ":");
        function_call_add_json(call, out, pair);
    }
    sqlite3_str_appendall(out, "}");
    function_call_end(call, out);
}

/* --- ends ------------------------------------------------------------------------------------- */

void function_text_left(struct function_call *call)
{
    struct slice text = function_call_text(call, 0);
    int64_t length = 0;
    if (function_call_integer(call, 1, &length))
        function_call_give_text(call,
                                prefix_of(text, length < 0 ? length_of(text) + length : length));
}

void function_text_right(struct function_call *call)
{
    struct slice text = function_call_text(call, 0);
    int64_t length = 0;
    if (!function_call_integer(call, 1, &length))
        return;
    int64_t skipped = length < 0 ? -MAX(length, -INT64_MAX) : length_of(text) - length;
    function_scan_skip(&text, prefix_of(text, skipped).size);
    function_call_give_text(call, text);
}

/* Positions before the first character count towards the length. */
void function_text_substring(struct function_call *call)
{
    struct slice text = function_call_text(call, 0);
    int64_t start = 0, length = 0, end = INT64_MAX;
    if (!function_call_integer(call, 1, &start) ||
        (call->count > 2 && !function_call_integer(call, 2, &length)))
        return;
    if (length < 0)
        function_call_fail(call, "substring: the length must not be negative");
    if (call->count > 2 && __builtin_add_overflow(start, length, &end))
        end = INT64_MAX;
    int64_t skipped = MAX(start, (int64_t)1) - 1, taken = MAX(end, (int64_t)1) - 1;
    bool is_bytes = function_call_type(call, 0) == SQLITE_BLOB;
    text.size = is_bytes ? MIN(text.size, (size_t)taken) : prefix_of(text, taken).size;
    function_scan_skip(&text,
                       is_bytes ? MIN(text.size, (size_t)skipped) : prefix_of(text, skipped).size);
    if (is_bytes && !call->has_failed)
        sqlite3_result_blob64(call->context, text.data, text.size, SQLITE_TRANSIENT);
    else
        function_call_give_text(call, text);
}

void function_text_starts_with(struct function_call *call)
{
    struct slice text = function_call_text(call, 0), part = function_call_text(call, 1);
    text.size = MIN(text.size, part.size);
    if (!call->has_failed)
        sqlite3_result_int(call->context, slice_equal(text, part));
}

void function_text_ends_with(struct function_call *call)
{
    struct slice text = function_call_text(call, 0), part = function_call_text(call, 1);
    function_scan_skip(&text, text.size - MIN(text.size, part.size));
    if (!call->has_failed)
        sqlite3_result_int(call->context, slice_equal(text, part));
}

static void add_repeated(struct function_call *call, sqlite3_str *out, struct slice text,
                         int64_t count)
{
    int limit = sqlite3_limit(sqlite3_context_db_handle(call->context), SQLITE_LIMIT_LENGTH, -1);
    if (text.size > 0 && count > limit / (int64_t)text.size)
        function_call_fail(call, "the result would be longer than %d bytes", limit);
    for (; count > 0 && text.size > 0 && !sqlite3_str_errcode(out) &&
           function_call_spend(call, text.size);
         count--)
        function_call_add(out, text);
}

static void pad(struct function_call *call, bool is_left)
{
    struct slice fill = call->count > 2 ? function_call_text(call, 2) : SLICE_LITERAL(" ");
    int64_t length = 0, fill_length = MAX(length_of(fill), (int64_t)1);
    if (!function_call_integer(call, 1, &length))
        return;
    struct slice text = prefix_of(function_call_text(call, 0), length);
    int64_t missing = length - length_of(text);
    sqlite3_str *out = function_call_begin(call);
    function_call_add(out, is_left ? SLICE_NULL : text);
    add_repeated(call, out, fill, missing / fill_length);
    function_call_add(out, prefix_of(fill, missing % fill_length));
    function_call_add(out, is_left ? text : SLICE_NULL);
    function_call_end(call, out);
}

void function_text_lpad(struct function_call *call)
{
    pad(call, true);
}

void function_text_rpad(struct function_call *call)
{
    pad(call, false);
}

void function_text_repeat(struct function_call *call)
{
    int64_t count = 0;
    if (!function_call_integer(call, 1, &count))
        return;
    sqlite3_str *out = function_call_begin(call);
    add_repeated(call, out, function_call_text(call, 0), count);
    function_call_end(call, out);
}

/* --- characters ------------------------------------------------------------------------------- */

void function_text_octet_length(struct function_call *call)
{
    sqlite3_result_int(call->context, sqlite3_value_bytes(call->values[0]));
}

void function_text_reverse(struct function_call *call)
{
    struct slice text = function_call_text(call, 0);
    sqlite3_str *out = function_call_begin(call);
    function_call_add(out, text);
    char *reversed = sqlite3_str_value(out);
    for (size_t at = 0, end; reversed && !sqlite3_str_errcode(out) && at < text.size; at = end) {
        end = function_call_next(text, at);
        memcpy(reversed + text.size - end, text.data + at, end - at);
    }
    function_call_end(call, out);
}

void function_text_initcap(struct function_call *call)
{
    struct slice text = function_call_text(call, 0);
    sqlite3_str *out = function_call_begin(call);
    for (size_t at = 0; at < text.size && function_call_spend(call, 1); at++) {
        bool is_inside = at > 0 && (isalnum(text.data[at - 1]) || text.data[at - 1] >= 0x80);
        int byte = is_inside ? tolower(text.data[at]) : toupper(text.data[at]);
        sqlite3_str_appendchar(out, 1, (char)byte);
    }
    function_call_end(call, out);
}

/* Characters beyond ASCII are masked too, so that no letter of a name remains. */
void function_text_mask(struct function_call *call)
{
    struct slice text = function_call_text(call, 0);
    sqlite3_str *out = function_call_begin(call);
    for (size_t at = 0; at < text.size && function_call_spend(call, 1);
         at = function_call_next(text, at)) {
        uint8_t byte = text.data[at];
        bool is_letter = islower(byte) || byte >= 0x80;
        sqlite3_str_appendall(out, isupper(byte)   ? "X"
                                   : is_letter     ? "x"
                                   : isdigit(byte) ? "n"
                                                   : "-");
    }
    function_call_end(call, out);
}
