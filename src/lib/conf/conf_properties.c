// Parses Java's Properties syntax: comments, continued lines, three separators, escapes.
// SPDX-License-Identifier: Apache-2.0
#include "lib/conf/conf_properties.h"

#include <strings.h>

#include "lib/base/hex.h"
#include "lib/base/text_utf8.h"
#include "lib/conf/conf_encoding.h"

#define SEED        UINT64_C(0x6c65617463666731)
#define SUFFIX      ".properties"
#define ESCAPE_SIZE 4 /* digits after \u */
#define KEY_SHOWN   ((size_t)64)

/* A logical line: physical lines joined, without the continuation '\' and leading blanks. */
struct line {
    uint8_t *bytes; /* large enough for the rest of the input */
    size_t size;
    struct conf_place place;
};

struct reader {
    struct slice text;
    size_t at;
    uint32_t line;
    const char *file;
};

void conf_properties_init(struct conf_properties *properties, struct arena *arena)
{
    *properties = (struct conf_properties){.arena = arena};
    map_init(&properties->index, SEED);
}

void conf_properties_deinit(struct conf_properties *properties)
{
    map_deinit(&properties->index);
}

enum err conf_properties_set(struct conf_properties *properties, struct slice key,
                             struct slice value, const struct conf_place *place)
{
    struct conf_pair *pair = map_get(&properties->index, key);
    if (!pair) {
        pair = arena_alloc_array(properties->arena, 1, sizeof(*pair));
        if (!pair)
            return ERR_NO_MEMORY;
        pair->key = key;
        if (!map_put(&properties->index, key, pair, NULL))
            return ERR_NO_MEMORY;
        if (properties->last)
            properties->last->next = pair;
        else
            properties->first = pair;
        properties->last = pair;
    }
    pair->place = *place;
    pair->value = (struct conf_value){.type = CONF_STRING, .place = *place, .text = value};
    return ERR_OK;
}

struct slice conf_properties_get(const struct conf_properties *properties, const char *key)
{
    const struct conf_pair *pair = map_get(&properties->index, slice_text(key));
    return pair ? pair->value.text : SLICE_NULL;
}

struct conf_value conf_properties_map(const struct conf_properties *properties, const char *file)
{
    return (struct conf_value){
        .type = CONF_MAP,
        .place = {.file = file, .line = 1, .column = 1},
        .pairs = properties->first,
    };
}

/* --- lines ------------------------------------------------------------------------------------ */

static bool is_blank(int byte)
{
    return byte == ' ' || byte == '\t' || byte == '\f';
}

static bool is_line_end(int byte)
{
    return byte == '\n' || byte == '\r';
}

static int peek(const struct reader *reader)
{
    return reader->at < reader->text.size ? reader->text.data[reader->at] : -1;
}

/* Skips a line terminator; "\r\n" counts as one. */
static void skip_line_end(struct reader *reader)
{
    int byte = peek(reader);
    if (byte == -1)
        return;
    reader->at++;
    reader->line++;
    if (byte == '\r' && peek(reader) == '\n')
        reader->at++;
}

static void skip_blanks(struct reader *reader)
{
    while (is_blank(peek(reader)))
        reader->at++;
}

/* Advances to the start of the next logical line. Returns false at the end of the input. */
static bool find_line(struct reader *reader)
{
    for (;;) {
        skip_blanks(reader);
        int byte = peek(reader);
        if (byte == -1)
            return false;
        if (byte == '#' || byte == '!')
            while (!is_line_end(peek(reader)) && peek(reader) != -1)
                reader->at++;
        else if (!is_line_end(byte))
            return true;
        skip_line_end(reader);
    }
}

/* Reads a logical line. Escapes are kept, except for line continuations. */
static void read_line(struct reader *reader, struct line *line)
{
    line->size = 0;
    line->place = (struct conf_place){reader->file, reader->line, 1};
    for (int byte = peek(reader); byte != -1 && !is_line_end(byte); byte = peek(reader)) {
        reader->at++;
        if (byte != '\\') {
            line->bytes[line->size++] = (uint8_t)byte;
            continue;
        }
        int next = peek(reader);
        if (is_line_end(next)) {
            skip_line_end(reader);
            skip_blanks(reader);
        } else if (next != -1) {
            line->bytes[line->size++] = '\\';
            line->bytes[line->size++] = (uint8_t)next;
            reader->at++;
        }
    }
    skip_line_end(reader);
}

/* --- keys and values -------------------------------------------------------------------------- */

/* Returns the position of the first unescaped separator. */
static size_t key_end(struct slice line)
{
    size_t at = 0;
    while (at < line.size && !is_blank(line.data[at]) && line.data[at] != '=' &&
           line.data[at] != ':')
        at += line.data[at] == '\\' ? 2 : 1;
    return MIN(at, line.size);
}

static struct slice value_of(struct slice line, size_t at)
{
    while (at < line.size && is_blank(line.data[at]))
        at++;
    if (at < line.size && (line.data[at] == '=' || line.data[at] == ':'))
        at++;
    while (at < line.size && is_blank(line.data[at]))
        at++;
    return slice_make(line.data + at, line.size - at);
}

/* Returns the value of the four digits after "\u", or -1. */
static int32_t unit_at(struct slice text, size_t at)
{
    uint64_t unit;
    if (text.size < at + ESCAPE_SIZE ||
        !hex_read_number(slice_make(text.data + at, ESCAPE_SIZE), HEX_ANY, &unit))
        return -1;
    return (int32_t)unit;
}

/* Decodes a code point, which may be a surrogate pair. *at points after "\u" and is advanced past
 * the digits. Returns -1 if malformed. */
static int32_t code_at(struct slice text, size_t *at)
{
    int32_t unit = unit_at(text, *at);
    *at += ESCAPE_SIZE;
    if (unit < 0xd800 || unit > 0xdfff)
        return unit;
    bool has_low = text.size > *at + 1 && text.data[*at] == '\\' && text.data[*at + 1] == 'u';
    int32_t low = has_low ? unit_at(text, *at + 2) : -1;
    if (unit > 0xdbff || low < 0xdc00 || low > 0xdfff)
        return -1;
    *at += 2 + ESCAPE_SIZE;
    return 0x10000 + ((unit - 0xd800) << 10) + (low - 0xdc00);
}

/* Resolves escapes into arena and trims trailing blanks. The result is never longer than the
 * input. */
static enum err unescape(struct arena *arena, struct slice text, const struct conf_place *place,
                         struct slice *out, struct diag *diag)
{
    uint8_t *bytes = arena_alloc(arena, text.size + 1);
    size_t size = 0;
    if (!bytes)
        return ERR_NO_MEMORY;
    for (size_t at = 0; at < text.size;) {
        int byte = text.data[at++];
        if (byte != '\\' || at == text.size) {
            bytes[size++] = (uint8_t)byte;
            continue;
        }
        byte = text.data[at++];
        if (byte != 'u') {
            static const char names[] = "tnrf", meant[] = "\t\n\r\f";
            const char *known = byte ? strchr(names, byte) : NULL;
            bytes[size++] = (uint8_t)(known ? meant[known - names] : byte);
            continue;
        }
        int32_t code = code_at(text, &at);
        if (code < 0)
            return conf_complain(diag, place,
                                 "\\u needs the four hexadecimal digits of a character "
                                 "(a '\\' itself is written '\\\\')");
        size += text_utf8_put(bytes + size, (uint32_t)code);
    }
    while (size > 0 && bytes[size - 1] <= ' ')
        size--;
    bytes[size] = 0;
    *out = slice_make(bytes, size);
    return ERR_OK;
}

static bool is_quoted(struct slice text)
{
    return text.size > 1 && (text.data[0] == '"' || text.data[0] == '\'') &&
           text.data[text.size - 1] == text.data[0];
}

const char *conf_properties_check(struct slice value)
{
    const char *problem = conf_encoding_check(value);
    if (!problem && is_quoted(value))
        problem = "quotes, which become part of the value in a properties file: remove them";
    return problem;
}

static enum err add_line(struct conf_properties *properties, const struct line *line,
                         struct diag *diag)
{
    struct slice whole = slice_make(line->bytes, line->size);
    size_t end = key_end(whole);
    struct slice key = SLICE_NULL, value = SLICE_NULL;
    enum err err =
        unescape(properties->arena, slice_make(whole.data, end), &line->place, &key, diag);
    if (!err)
        err = unescape(properties->arena, value_of(whole, end), &line->place, &value, diag);
    if (err)
        return err;
    const char *problem = conf_encoding_check(key);
    if (problem && !properties->is_shared)
        return conf_complain(diag, &line->place, "the key has %s", problem);
    problem = conf_properties_check(value);
    if (problem && !properties->is_shared)
        return conf_complain(diag, &line->place, "%.*s has %s", (int)MIN(key.size, KEY_SHOWN),
                             (const char *)key.data, problem);
    return conf_properties_set(properties, key, value, &line->place);
}

enum err conf_properties_parse(struct conf_properties *properties, const struct conf_text *text,
                               struct diag *diag)
{
    struct reader reader = {.text = text->bytes, .line = 1, .file = text->name};
    struct line line = {.bytes = arena_alloc(properties->arena, text->bytes.size + 1)};
    if (!line.bytes)
        return ERR_NO_MEMORY;
    while (find_line(&reader)) {
        read_line(&reader, &line);
        enum err err = add_line(properties, &line, diag);
        if (err)
            return err;
    }
    return ERR_OK;
}

/* --- syntax detection ------------------------------------------------------------------------- */

static bool has_suffix(const char *name)
{
    size_t size = strlen(name), suffix = sizeof(SUFFIX) - 1;
    return size > suffix && strcasecmp(name + size - suffix, SUFFIX) == 0;
}

bool conf_properties_is(const struct conf_text *text, int (*classify)(struct slice key))
{
    struct reader reader = {.text = text->bytes, .line = 1, .file = text->name};
    bool has_known = false, has_other = false;
    while (find_line(&reader)) {
        size_t start = reader.at;
        while (!is_line_end(peek(&reader)) && peek(&reader) != -1) {
            bool is_dollar = reader.at > start && reader.text.data[reader.at - 1] == '$';
            if (peek(&reader) == '{' && !is_dollar)
                return false;
            reader.at++;
        }
        struct slice line = slice_make(text->bytes.data + start, reader.at - start);
        size_t end = key_end(line), equals = end;
        while (equals < line.size && is_blank(line.data[equals]))
            equals++;
        int verdict = classify(slice_make(line.data, end));
        has_known |= verdict > 0 && equals < line.size && line.data[equals] == '=';
        has_other |= verdict < 0;
    }
    return has_suffix(text->name) || (has_known && !has_other);
}
