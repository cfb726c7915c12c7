// Moves through configuration text and cuts strings out of it.
// SPDX-License-Identifier: Apache-2.0
#include "lib/conf/conf_cursor.h"

#include "lib/base/hex.h"
#include "lib/base/slice_prefix.h"
#include "lib/base/text.h"
#include "lib/conf/conf_encoding.h"

void conf_cursor_init(struct conf_cursor *cursor, const char *file, struct slice bytes,
                      struct conf_cursor *outer)
{
    *cursor = (struct conf_cursor){
        .outer = outer,
        .file = file,
        .bytes = bytes,
        .line = 1,
    };
}

int conf_cursor_peek(const struct conf_cursor *cursor)
{
    return cursor->at < cursor->bytes.size ? cursor->bytes.data[cursor->at] : -1;
}

void conf_cursor_advance(struct conf_cursor *cursor, size_t count)
{
    CHECK(count <= cursor->bytes.size - cursor->at);
    for (size_t i = 0; i < count; i++) {
        if (cursor->bytes.data[cursor->at++] != '\n')
            continue;
        cursor->line++;
        cursor->line_at = cursor->at;
    }
}

bool conf_cursor_sees(const struct conf_cursor *cursor, const char *text)
{
    size_t size = strlen(text);
    return cursor->bytes.size - cursor->at >= size &&
           memcmp(cursor->bytes.data + cursor->at, text, size) == 0;
}

struct conf_place conf_cursor_place(const struct conf_cursor *cursor)
{
    return (struct conf_place){
        .file = cursor->file,
        .line = cursor->line,
        .column = (uint32_t)(cursor->at - cursor->line_at + 1),
    };
}

static bool is_space(int byte)
{
    return byte == ' ' || byte == '\t' || byte == '\r';
}

void conf_cursor_skip_spaces(struct conf_cursor *cursor)
{
    while (is_space(conf_cursor_peek(cursor)))
        conf_cursor_advance(cursor, 1);
}

void conf_cursor_skip_lines(struct conf_cursor *cursor)
{
    int byte = conf_cursor_peek(cursor);
    while (is_space(byte) || byte == '\n') {
        conf_cursor_advance(cursor, 1);
        byte = conf_cursor_peek(cursor);
    }
}

void conf_cursor_skip_blank(struct conf_cursor *cursor)
{
    conf_cursor_skip_lines(cursor);
    while (conf_cursor_sees(cursor, "#") || conf_cursor_sees(cursor, "//")) {
        int byte = conf_cursor_peek(cursor);
        while (byte != '\n' && byte != -1) {
            conf_cursor_advance(cursor, 1);
            byte = conf_cursor_peek(cursor);
        }
        conf_cursor_skip_lines(cursor);
    }
}

/* The byte that the escape after a backslash means, or -1; *out_size is how long the escape is. */
static int unescape(struct slice escape, size_t *out_size)
{
    *out_size = 1;
    switch (escape.size > 0 ? escape.data[0] : 0) {
    case 't':
        return '\t';
    case 'n':
        return '\n';
    case 'r':
        return '\r';
    case '"':
        return '"';
    case '\\':
        return '\\';
    case 'x':
        break;
    default:
        return -1;
    }
    *out_size = 3;
    return hex_byte_at(escape, 1, HEX_ANY);
}

/* Copies size raw bytes from here into arena, escapes resolved, and moves past them. */
static enum err copy_escaped(struct conf_cursor *cursor, size_t size, struct arena *arena,
                             struct slice *out, struct diag *diag)
{
    uint8_t *bytes = arena_alloc(arena, size + 1);
    if (!bytes)
        return ERR_NO_MEMORY;
    size_t written = 0;
    size_t end = cursor->at + size;
    while (cursor->at < end) {
        const uint8_t *here = cursor->bytes.data + cursor->at;
        if (*here != '\\') {
            bytes[written++] = *here;
            conf_cursor_advance(cursor, 1);
            continue;
        }
        size_t escape_size;
        int byte = unescape(slice_make(here + 1, end - cursor->at - 1), &escape_size);
        struct conf_place place = conf_cursor_place(cursor);
        if (byte < 0)
            return conf_complain(diag, &place,
                                 "unknown escape; the valid escapes are \\t \\n \\r \\\" "
                                 "\\\\ and \\x with two hexadecimal digits");
        bytes[written++] = (uint8_t)byte;
        conf_cursor_advance(cursor, 1 + escape_size);
    }
    bytes[written] = 0;
    *out = slice_make(bytes, written);
    return ERR_OK;
}

/* Names what nobody means in the text here; ERR_OK: there is nothing of the kind. */
static enum err complain_oddity(const struct conf_cursor *cursor, size_t size, struct diag *diag)
{
    struct conf_place place = conf_cursor_place(cursor);
    const char *words = conf_encoding_check(slice_make(cursor->bytes.data + cursor->at, size));
    return words ? conf_complain(diag, &place, "the text here has %s", words) : ERR_OK;
}

static enum err quoted_string(struct conf_cursor *cursor, struct arena *arena, struct slice *out,
                              struct diag *diag)
{
    uint8_t quote = cursor->bytes.data[cursor->at];
    struct conf_place place = conf_cursor_place(cursor);
    size_t end = cursor->at + 1;
    while (end < cursor->bytes.size && cursor->bytes.data[end] != quote)
        end += quote == '"' && cursor->bytes.data[end] == '\\' ? 2 : 1;
    if (end >= cursor->bytes.size)
        return conf_complain(diag, &place, "this string has no closing %c", quote);
    conf_cursor_advance(cursor, 1);
    size_t size = end - cursor->at;
    enum err err = ERR_OK;
    if (!text_is_utf8(slice_make(cursor->bytes.data + cursor->at, size)))
        return complain_oddity(cursor, size, diag);
    if (quote == '"') {
        err = copy_escaped(cursor, size, arena, out, diag);
    } else {
        *out = arena_copy(arena, slice_make(cursor->bytes.data + cursor->at, size));
        err = out->data ? ERR_OK : ERR_NO_MEMORY;
        conf_cursor_advance(cursor, size);
    }
    if (err == ERR_OK)
        conf_cursor_advance(cursor, 1);
    return err;
}

enum err conf_cursor_string(struct conf_cursor *cursor, const char *ends, struct arena *arena,
                            struct slice *out, struct diag *diag)
{
    int first = conf_cursor_peek(cursor);
    if (first == '"' || first == '\'')
        return quoted_string(cursor, arena, out, diag);
    size_t end = cursor->at;
    bool is_in_function = false; /* of a subject mapping, such as {{wildcard(1)}} */
    while (end < cursor->bytes.size) {
        uint8_t byte = cursor->bytes.data[end];
        struct slice rest = slice_make(cursor->bytes.data + end, cursor->bytes.size - end);
        if (is_in_function && slice_has_prefix_text(rest, ")}}")) {
            is_in_function = false;
            end += strlen(")}}");
            continue;
        }
        is_in_function |= slice_has_prefix_text(rest, "{{");
        if (is_space(byte) || byte == '\n' || (byte != 0 && strchr(ends, byte)))
            break;
        bool is_escape = byte == '\\' && end + 1 < cursor->bytes.size;
        end += is_escape && strchr("\"\\", cursor->bytes.data[end + 1]) ? 2 : 1;
    }
    size_t size = MIN(end, cursor->bytes.size) - cursor->at;
    enum err err = complain_oddity(cursor, size, diag);
    return err ? err : copy_escaped(cursor, size, arena, out, diag);
}

/* Whether the ')' at this index stands alone on its line. */
static bool is_block_end(struct slice bytes, size_t at)
{
    if (bytes.data[at] != ')' || bytes.data[at - 1] != '\n')
        return false;
    size_t next = at + 1;
    while (next < bytes.size && is_space(bytes.data[next]))
        next++;
    return next == bytes.size || bytes.data[next] == '\n';
}

enum err conf_cursor_block(struct conf_cursor *cursor, struct arena *arena, struct slice *out,
                           struct diag *diag)
{
    struct conf_place place = conf_cursor_place(cursor);
    size_t start = cursor->at + 1;
    size_t end = start;
    while (end < cursor->bytes.size && !is_block_end(cursor->bytes, end))
        end++;
    if (end == cursor->bytes.size)
        return conf_complain(diag, &place, "this block has no closing ) on its own line");
    *out = arena_copy(arena, slice_make(cursor->bytes.data + start, end - start));
    conf_cursor_advance(cursor, end + 1 - cursor->at);
    return out->data ? ERR_OK : ERR_NO_MEMORY;
}
