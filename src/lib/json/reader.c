// The JSON tokenizer and the decoding of strings.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/endian.h"
#include "lib/base/hex.h"
#include "lib/json/json.h"

#include "lib/base/text_utf8.h"

enum state {
    STATE_START, /* before the outermost value */
    STATE_FIRST, /* after '[' or '{' */
    STATE_COLON, /* after a key */
    STATE_NEXT,  /* after a value */
};

/* --- scalars ---------------------------------------------------------------------------------- */

static bool fail(struct json_reader *reader, const char *error)
{
    reader->error = error;
    return false;
}

/* Returns -1 at the end of the input. */
static int peek(const struct json_reader *reader)
{
    return reader->position < reader->input.size ? reader->input.data[reader->position] : -1;
}

static bool take(struct json_reader *reader, int byte)
{
    bool is_there = peek(reader) == byte;
    reader->position += is_there;
    return is_there;
}

static int skip_whitespace(struct json_reader *reader)
{
    for (;; reader->position++) {
        int byte = peek(reader);
        if (byte != ' ' && byte != '\t' && byte != '\r' && byte != '\n')
            return byte;
    }
}

static struct slice since(const struct json_reader *reader, size_t start)
{
    return slice_make(reader->input.data + start, reader->position - start);
}

static bool is_digit(int byte)
{
    return byte >= '0' && byte <= '9';
}

/* Reads the escape after a backslash. Returns its UTF-16 code unit, or -1 after an error. */
static int32_t read_escape(struct json_reader *reader)
{
    static const char letters[] = "\"\\/bfnrt";
    static const char bytes[] = "\"\\/\b\f\n\r\t";
    const char *letter = memchr(letters, peek(reader), sizeof(letters) - 1);
    if (letter) {
        reader->position++;
        return bytes[letter - letters];
    }
    if (!take(reader, 'u')) {
        reader->error = "in string escape code";
        return -1;
    }
    int32_t unit = 0;
    for (int i = 0; i < 4; i++, reader->position++) {
        int digit = hex_digit(peek(reader));
        if (digit < 0) {
            reader->error = "in \\u hexadecimal character escape";
            return -1;
        }
        unit = unit << 4 | digit;
    }
    return unit;
}

/* Passes groups of eight ASCII bytes without a control character, a quote or a backslash. */
static void skip_plain(struct json_reader *reader)
{
    const uint64_t ones = UINT64_MAX / 255;
    size_t at = reader->position;
    for (; reader->input.size - at >= sizeof(uint64_t); at += sizeof(uint64_t)) {
        uint64_t word = le64_get(reader->input.data + at);
        /* Among ASCII bytes, a subtraction sets a high bit only if a byte is less than its operand.
         */
        uint64_t special =
            (word - ones * ' ') | ((word ^ ones * '"') - ones) | ((word ^ ones * '\\') - ones);
        if ((word | special) & ones * 0x80)
            break;
    }
    reader->position = at;
}

static bool read_string(struct json_reader *reader, struct json_token *token)
{
    size_t start = ++reader->position;
    int all_bits = 0;
    skip_plain(reader);
    for (int byte; (byte = peek(reader)) != '"'; all_bits |= byte) {
        if (byte < 0x20)
            return fail(reader, "in string literal");
        reader->position++;
        if (byte != '\\')
            continue;
        token->escaped = true;
        if (read_escape(reader) < 0)
            return false;
    }
    token->kind = JSON_STRING;
    token->raw = since(reader, start);
    token->escaped = token->escaped || (all_bits >= 0x80 && !text_is_utf8(token->raw));
    reader->position++;
    return true;
}

static bool read_digits(struct json_reader *reader, const char *error)
{
    if (!is_digit(peek(reader)))
        return fail(reader, error);
    while (is_digit(peek(reader)))
        reader->position++;
    return true;
}

static bool read_number(struct json_reader *reader, struct json_token *token)
{
    size_t start = reader->position;
    take(reader, '-');
    if (!take(reader, '0') && !read_digits(reader, "in numeric literal"))
        return false;
    if (take(reader, '.') && !read_digits(reader, "after decimal point in numeric literal"))
        return false;
    if (take(reader, 'e') || take(reader, 'E')) {
        if (!take(reader, '+'))
            take(reader, '-');
        if (!read_digits(reader, "in exponent of numeric literal"))
            return false;
    }
    token->kind = JSON_NUMBER;
    token->raw = since(reader, start);
    return true;
}

static bool read_literal(struct json_reader *reader, enum json_kind kind, struct json_token *token)
{
    static const struct {
        const char *word;
        const char *errors[4]; /* for each letter after the first */
    } literals[] = {
        [JSON_TRUE] = {"true",
                       {"in literal true (expecting 'r')", "in literal true (expecting 'u')",
                        "in literal true (expecting 'e')"}},
        [JSON_FALSE] = {"false",
                        {"in literal false (expecting 'a')", "in literal false (expecting 'l')",
                         "in literal false (expecting 's')", "in literal false (expecting 'e')"}},
        [JSON_NULL] = {"null",
                       {"in literal null (expecting 'u')", "in literal null (expecting 'l')",
                        "in literal null (expecting 'l')"}},
    };
    size_t start = reader->position++;
    for (size_t i = 1; literals[kind].word[i]; i++)
        if (!take(reader, literals[kind].word[i]))
            return fail(reader, literals[kind].errors[i - 1]);
    token->kind = kind;
    token->raw = since(reader, start);
    return true;
}

/* --- structure -------------------------------------------------------------------------------- */

static bool read_open(struct json_reader *reader, enum json_kind kind, struct json_token *token)
{
    if (reader->depth == JSON_DEPTH_MAX)
        return fail(reader, "exceeded max depth");
    uint64_t bit = (uint64_t)1 << reader->depth++;
    reader->objects = kind == JSON_OBJECT ? reader->objects | bit : reader->objects & ~bit;
    reader->position++;
    reader->state = STATE_FIRST;
    token->kind = kind;
    return true;
}

static bool read_value(struct json_reader *reader, struct json_token *token)
{
    int byte = peek(reader);
    switch (byte) {
    case '{':
        return read_open(reader, JSON_OBJECT, token);
    case '[':
        return read_open(reader, JSON_ARRAY, token);
    case '"':
        return read_string(reader, token);
    case 't':
        return read_literal(reader, JSON_TRUE, token);
    case 'f':
        return read_literal(reader, JSON_FALSE, token);
    case 'n':
        return read_literal(reader, JSON_NULL, token);
    default:
        return byte == '-' || is_digit(byte) ? read_number(reader, token)
                                             : fail(reader, "looking for beginning of value");
    }
}

static bool read_token(struct json_reader *reader, struct json_token *token)
{
    enum state state = reader->state;
    bool in_object = reader->depth > 0 && (reader->objects >> (reader->depth - 1) & 1);
    int byte = skip_whitespace(reader);
    reader->state = STATE_NEXT;
    if (state == STATE_NEXT && reader->depth == 0) {
        token->kind = JSON_DONE;
        return byte < 0 || fail(reader, "after top-level value");
    }
    if ((state == STATE_FIRST || state == STATE_NEXT) && take(reader, in_object ? '}' : ']')) {
        token->kind = JSON_END;
        token->depth = --reader->depth;
        token->source = since(reader, reader->position - 1);
        return true;
    }
    if (state == STATE_NEXT && !take(reader, ','))
        return fail(reader, in_object ? "after object key:value pair" : "after array element");
    if (state == STATE_COLON && !take(reader, ':'))
        return fail(reader, "after object key");
    byte = skip_whitespace(reader);
    if (in_object && state != STATE_COLON) {
        if (byte != '"')
            return fail(reader, "looking for beginning of object key string");
        token->is_key = true;
        reader->state = STATE_COLON;
    }
    size_t start = reader->position;
    if (!read_value(reader, token))
        return false;
    token->source = since(reader, start);
    return true;
}

void json_reader_init(struct json_reader *reader, struct slice input)
{
    *reader = (struct json_reader){.input = input, .state = STATE_START};
}

enum err json_read(struct json_reader *reader, struct json_token *out)
{
    struct json_token token = {.depth = reader->depth};
    if (reader->error || !read_token(reader, &token))
        return ERR_INVALID;
    *out = token;
    return ERR_OK;
}

bool json_next(struct json_reader *reader, struct json_token *out)
{
    return json_read(reader, out) == ERR_OK && out->kind != JSON_DONE;
}

enum err json_skip(struct json_reader *reader, struct json_token *token)
{
    if (token->kind != JSON_OBJECT && token->kind != JSON_ARRAY)
        return ERR_OK;
    for (struct json_token inner; reader->depth > token->depth;)
        if (json_read(reader, &inner))
            return ERR_INVALID;
    token->source = since(reader, (size_t)(token->source.data - reader->input.data));
    return ERR_OK;
}

bool json_next_member(struct json_reader *reader, struct json_token *out_key,
                      struct json_token *out_value)
{
    return json_next(reader, out_key) && out_key->is_key && json_next(reader, out_value) &&
           json_skip(reader, out_value) == ERR_OK;
}

bool json_find(struct slice object, const char *key, struct json_token *out)
{
    struct json_reader reader;
    struct json_token name, value;
    json_reader_init(&reader, object);
    if (!json_next(&reader, &value) || value.kind != JSON_OBJECT)
        return false;
    while (json_next_member(&reader, &name, &value)) {
        if (slice_equal_text(name.raw, key)) {
            *out = value;
            return true;
        }
    }
    return false;
}

bool json_is_valid(struct slice input)
{
    struct json_reader reader;
    struct json_token token;
    json_reader_init(&reader, input);
    return json_next(&reader, &token) && json_skip(&reader, &token) == ERR_OK &&
           json_read(&reader, &token) == ERR_OK;
}

bool json_is_object(struct slice input)
{
    struct json_reader reader;
    struct json_token token;
    json_reader_init(&reader, input);
    return json_next(&reader, &token) && (token.kind == JSON_OBJECT || token.kind == JSON_NULL) &&
           json_skip(&reader, &token) == ERR_OK && json_read(&reader, &token) == ERR_OK;
}

/* --- strings ---------------------------------------------------------------------------------- */

/* Like read_escape(), but combines a surrogate pair into one code point. */
static int32_t read_code_point(struct json_reader *reader)
{
    int32_t high = read_escape(reader);
    struct json_reader ahead = *reader;
    if (high < 0xd800 || high > 0xdbff || !take(&ahead, '\\'))
        return high;
    int32_t low = read_escape(&ahead);
    if (low < 0xdc00 || low > 0xdfff)
        return high;
    *reader = ahead;
    return 0x10000 + ((high - 0xd800) << 10) + (low - 0xdc00);
}

/* Writes 1 to 4 bytes and returns their number. An invalid code point becomes U+FFFD. */
static size_t put_utf8(uint8_t *out, int32_t point)
{
    bool is_valid = point >= 0 && (point < 0xd800 || point > 0xdfff);
    return text_utf8_put(out, is_valid ? (uint32_t)point : 0xfffd);
}

enum err json_unescape(const struct json_token *token, struct arena *arena, struct slice *out)
{
    if (!token->escaped) {
        *out = token->raw;
        return ERR_OK;
    }
    /* An invalid byte grows to the three bytes of U+FFFD. An escape never grows. */
    size_t size_max = 0;
    if (__builtin_mul_overflow(token->raw.size, 3, &size_max))
        return ERR_TOO_LARGE;
    uint8_t *bytes = arena_alloc(arena, size_max);
    if (!bytes)
        return ERR_NO_MEMORY;
    size_t size = 0;
    for (struct json_reader reader = {.input = token->raw}; peek(&reader) >= 0;) {
        int32_t point = take(&reader, '\\') ? read_code_point(&reader)
                                            : text_utf8_next(reader.input, &reader.position);
        size += put_utf8(bytes + size, point);
    }
    *out = slice_make(bytes, size);
    return ERR_OK;
}

bool json_unescape_add(struct text *out, struct slice raw)
{
    for (struct json_reader reader = {.input = raw}; peek(&reader) >= 0;) {
        size_t start = reader.position;
        const uint8_t *backslash = memchr(raw.data + start, '\\', raw.size - start);
        reader.position = backslash ? (size_t)(backslash - raw.data) : raw.size;
        text_add(out, since(&reader, start));
        if (!take(&reader, '\\'))
            break;
        uint8_t bytes[4];
        int32_t point = read_code_point(&reader);
        if (point < 0)
            return false;
        text_add(out, slice_make(bytes, put_utf8(bytes, point)));
    }
    return true;
}
