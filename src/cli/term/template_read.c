// Reads records by a format: fields between literal texts, or of a size that was read before.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "cli/term/base64.h"
#include "cli/term/template.h"
#include "lib/base/endian.h"
#include "lib/base/text_utf8.h"

#define READ_SIZE ((size_t)64 << 10)

/* --- the input --- */

void cli_template_input_init(struct cli_template_input *input, FILE *file)
{
    *input = (struct cli_template_input){.file = file};
}

void cli_template_input_deinit(struct cli_template_input *input)
{
    free(input->data);
}

static enum err make_room(struct cli_template_input *input)
{
    size_t held = input->end - input->start;
    if (input->start > 0 && held > 0)
        memmove(input->data, input->data + input->start, held);
    input->start = 0;
    input->end = held;
    if (input->capacity - held >= READ_SIZE)
        return ERR_OK;
    if (held > CLI_TEMPLATE_RECORD_SIZE_MAX)
        return ERR_TOO_LARGE;
    size_t capacity = MAX(input->capacity * 2, READ_SIZE * 2);
    uint8_t *data = realloc(input->data, capacity);
    if (!data)
        return ERR_NO_MEMORY;
    input->data = data;
    input->capacity = capacity;
    return ERR_OK;
}

/* Reads a line or a full buffer more, so that what is typed is taken line by line. */
static enum err read_more(struct cli_template_input *input)
{
    enum err err = make_room(input);
    if (err)
        return err;
    uint8_t *at = input->data + input->end;
    size_t room = input->capacity - input->end, got = 0;
    int c = 0;
    while (got < room && c != '\n' && (c = getc_unlocked(input->file)) != EOF)
        at[got++] = (uint8_t)c;
    if (c == EOF) {
        if (ferror(input->file))
            return ERR_IO;
        input->is_over = true;
    }
    input->end += got;
    return ERR_OK;
}

static struct slice held(const struct cli_template_input *input, size_t used)
{
    const uint8_t *at = input->data ? input->data + input->start + used : NULL;
    return slice_make(at, input->end - input->start - used);
}

enum mark_place {
    MARK_ANYWHERE,
    MARK_IN_LINE, /* ERR_NOT_FOUND: the line ends before it */
    MARK_OR_END,  /* the end of the input stands for it */
};

/* The bytes from used on up to end_mark. */
static enum err find_mark(struct cli_template_input *input, size_t used, struct slice end_mark,
                          enum mark_place place, size_t *out_size)
{
    size_t looked = 0;
    for (;;) {
        struct slice bytes = held(input, used);
        size_t from = looked > end_mark.size ? looked - end_mark.size : 0;
        const uint8_t *mark = bytes.size > from ? memmem(bytes.data + from, bytes.size - from,
                                                         end_mark.data, end_mark.size)
                                                : NULL;
        size_t size = mark ? (size_t)(mark - bytes.data) : bytes.size;
        if (place == MARK_IN_LINE && size > from && memchr(bytes.data + from, '\n', size - from))
            return ERR_NOT_FOUND;
        if (mark) {
            *out_size = size;
            return ERR_OK;
        }
        if (input->is_over) {
            *out_size = bytes.size;
            return place == MARK_OR_END ? ERR_OK : ERR_TRUNCATED;
        }
        looked = bytes.size;
        enum err err = read_more(input);
        if (err)
            return err;
    }
}

static enum err need(struct cli_template_input *input, size_t used, size_t size)
{
    if (size > CLI_TEMPLATE_RECORD_SIZE_MAX)
        return ERR_TOO_LARGE;
    while (held(input, used).size < size) {
        if (input->is_over)
            return ERR_TRUNCATED;
        enum err err = read_more(input);
        if (err)
            return err;
    }
    return ERR_OK;
}

/* --- reading by a format --- */

struct reading {
    const struct cli_template *format;
    struct cli_template_input *input;
    struct arena *arena;
    struct cli_record *record;
    struct diag *diag;
    size_t used;   /* bytes of the input that belong to the record so far */
    int64_t key;   /* size of the key; -1: not told */
    int64_t value; /* of the value */
    int64_t topic;
};

static bool is_field(enum cli_template_kind kind)
{
    return kind == CLI_TEMPLATE_KEY || kind == CLI_TEMPLATE_VALUE || kind == CLI_TEMPLATE_TOPIC ||
           kind == CLI_TEMPLATE_PARTITION || kind == CLI_TEMPLATE_TIME;
}

static enum cli_template_kind size_kind(enum cli_template_kind kind)
{
    return kind == CLI_TEMPLATE_KEY     ? CLI_TEMPLATE_KEY_SIZE
           : kind == CLI_TEMPLATE_VALUE ? CLI_TEMPLATE_VALUE_SIZE
                                        : CLI_TEMPLATE_TOPIC_SIZE;
}

static bool is_size(enum cli_template_kind kind)
{
    return kind == CLI_TEMPLATE_KEY_SIZE || kind == CLI_TEMPLATE_VALUE_SIZE ||
           kind == CLI_TEMPLATE_TOPIC_SIZE;
}

static bool is_binary(const struct cli_template_piece *piece)
{
    return piece->as == CLI_TEMPLATE_BIG || piece->as == CLI_TEMPLATE_LITTLE;
}

/* Each record is a line: nothing but its end has a line's end in it. */
static bool is_lines(const struct cli_template *format)
{
    const struct cli_template_piece *last = &format->pieces[format->count - 1];
    for (size_t i = 0; i < format->count; i++)
        if (is_size(format->pieces[i].kind) ||
            (format->pieces[i].kind == CLI_TEMPLATE_LITERAL && &format->pieces[i] != last &&
             memchr(format->pieces[i].text.data, '\n', format->pieces[i].text.size)))
            return false;
    return last->kind == CLI_TEMPLATE_LITERAL && slice_equal_text(last->text, "\n");
}

static bool is_delimited(const struct cli_template *format, size_t at)
{
    return at + 1 < format->count && format->pieces[at + 1].kind == CLI_TEMPLATE_LITERAL;
}

enum err cli_template_check_read(const struct cli_template *format, struct diag *diag)
{
    for (size_t i = 0; i < format->count; i++) {
        const struct cli_template_piece *piece = &format->pieces[i];
        if (piece->kind == CLI_TEMPLATE_LITERAL || (is_size(piece->kind) && is_binary(piece)))
            continue;
        bool sized = false;
        for (size_t k = 0; k < i; k++)
            sized |= !is_size(piece->kind) && format->pieces[k].kind == size_kind(piece->kind);
        bool readable = (is_field(piece->kind) || is_size(piece->kind)) &&
                        piece->as != CLI_TEMPLATE_JSON && piece->as != CLI_TEMPLATE_STRFTIME &&
                        piece->as != CLI_TEMPLATE_ISO;
        if (!readable) {
            diag_set(diag, "records can be read as %%k %%v %%t %%p %%d, as {hex} or {base64}, "
                           "with sizes %%K %%V before them, or as json");
            return ERR_INVALID;
        }
        if (!sized && !is_delimited(format, i) && i + 1 < format->count) {
            diag_set(
                diag,
                "the end of a field is ambiguous: put a delimiter after it, or its size before it");
            return ERR_INVALID;
        }
    }
    if (!format->json && format->count == 0) {
        diag_set(diag, "the format is empty");
        return ERR_INVALID;
    }
    return ERR_OK;
}

static int64_t *size_of(struct reading *r, enum cli_template_kind kind)
{
    return kind == CLI_TEMPLATE_KEY_SIZE     ? &r->key
           : kind == CLI_TEMPLATE_VALUE_SIZE ? &r->value
                                             : &r->topic;
}

/* The raw bytes of a field; they move when more is read. */
static enum err take_bytes(struct reading *r, size_t at, struct slice *out)
{
    const struct cli_template_piece *piece = &r->format->pieces[at];
    size_t size = 0;
    bool sized = false;
    enum err err = ERR_OK;
    if (is_size(piece->kind) && is_binary(piece)) {
        size = piece->width;
        sized = true;
    } else if (piece->kind == CLI_TEMPLATE_KEY || piece->kind == CLI_TEMPLATE_VALUE ||
               piece->kind == CLI_TEMPLATE_TOPIC) {
        int64_t told = *size_of(r, size_kind(piece->kind));
        sized = told >= 0;
        size = sized ? (size_t)told : 0;
    }
    if (sized) {
        err = need(r->input, r->used, size);
    } else if (is_delimited(r->format, at)) {
        bool last = at + 2 == r->format->count, lines = is_lines(r->format);
        struct slice mark = r->format->pieces[at + 1].text;
        enum mark_place place = last ? MARK_OR_END : lines ? MARK_IN_LINE : MARK_ANYWHERE;
        err = find_mark(r->input, r->used, mark, place, &size);
        if (err == ERR_NOT_FOUND || (err == ERR_TRUNCATED && lines)) {
            diag_set(r->diag, "the line has no '%.*s', which -f requires", (int)mark.size,
                     (const char *)mark.data);
            return ERR_INVALID;
        }
        if (!err && last && lines && size > 0 && held(r->input, r->used).data[size - 1] == '\r') {
            *out = slice_make(held(r->input, r->used).data, size - 1);
            r->used += size;
            return ERR_OK;
        }
    } else {
        /* The last piece: everything that is left. */
        while (!err && !r->input->is_over)
            err = read_more(r->input);
        size = held(r->input, r->used).size;
    }
    *out = slice_make(held(r->input, r->used).data, size);
    r->used += size;
    return err;
}

static enum err put_number(struct reading *r, const struct cli_template_piece *piece,
                           struct slice bytes)
{
    int64_t number = 0;
    if (is_binary(piece)) {
        uint64_t sum = 0;
        for (size_t i = 0; i < bytes.size; i++)
            sum = sum << 8 | bytes.data[piece->as == CLI_TEMPLATE_BIG ? i : bytes.size - 1 - i];
        number = sum > CLI_TEMPLATE_RECORD_SIZE_MAX ? -1 : (int64_t)sum;
    } else if (!text_parse_i64(bytes, &number)) {
        return ERR_INVALID;
    }
    if (number < 0 || (is_size(piece->kind) && (size_t)number > CLI_TEMPLATE_RECORD_SIZE_MAX))
        return is_size(piece->kind) ? ERR_TOO_LARGE : ERR_INVALID;
    if (is_size(piece->kind))
        *size_of(r, piece->kind) = number;
    else if (piece->kind == CLI_TEMPLATE_TIME)
        r->record->timestamp_ms = number;
    else if (number <= INT32_MAX)
        r->record->partition = (int32_t)number;
    else
        return ERR_INVALID;
    return ERR_OK;
}

static enum err put_field(struct reading *r, const struct cli_template_piece *piece,
                          struct slice bytes)
{
    bool is_bytes = piece->kind == CLI_TEMPLATE_KEY || piece->kind == CLI_TEMPLATE_VALUE ||
                    piece->kind == CLI_TEMPLATE_TOPIC;
    if (!is_bytes)
        return put_number(r, piece, bytes);
    struct slice copy = SLICE_NULL;
    bool good = true;
    if (piece->as == CLI_TEMPLATE_HEX)
        good = cli_base64_decode_hex(bytes, r->arena, &copy);
    else if (piece->as == CLI_TEMPLATE_PLAIN)
        copy = arena_copy(r->arena,
                          slice_make(bytes.data ? bytes.data : (const uint8_t *)"", bytes.size));
    else
        good = cli_base64_decode(bytes, r->arena, &copy);
    if (!good)
        return ERR_INVALID;
    if (!copy.data)
        return ERR_NO_MEMORY;
    *(piece->kind == CLI_TEMPLATE_KEY     ? &r->record->key
      : piece->kind == CLI_TEMPLATE_VALUE ? &r->record->value
                                          : &r->record->topic) = copy;
    return ERR_OK;
}

static enum err take_literal(struct reading *r, size_t at)
{
    struct slice text = r->format->pieces[at].text;
    bool last = at + 1 == r->format->count;
    enum err err = need(r->input, r->used, text.size);
    struct slice bytes = held(r->input, r->used);
    /* The end of the input stands for what ends the last record. */
    if (err == ERR_TRUNCATED && last && bytes.size == 0)
        return ERR_OK;
    if (err)
        return err;
    r->used += text.size;
    return memcmp(bytes.data, text.data, text.size) == 0 ? ERR_OK : ERR_INVALID;
}

static const char *field_name(enum cli_template_kind kind)
{
    return is_size(kind)                    ? "size"
           : kind == CLI_TEMPLATE_KEY       ? "key"
           : kind == CLI_TEMPLATE_VALUE     ? "value"
           : kind == CLI_TEMPLATE_PARTITION ? "partition"
           : kind == CLI_TEMPLATE_TIME      ? "timestamp"
                                            : "topic";
}

static enum err read_pieces(struct reading *r)
{
    enum err err = ERR_OK;
    for (size_t i = 0; !err && i < r->format->count; i++) {
        const struct cli_template_piece *piece = &r->format->pieces[i];
        struct slice bytes;
        if (piece->kind == CLI_TEMPLATE_LITERAL) {
            err = take_literal(r, i);
            continue;
        }
        err = take_bytes(r, i, &bytes);
        if (!err && (err = put_field(r, piece, bytes)) == ERR_INVALID)
            diag_set(r->diag, "the %s is not %s, which -f requires", field_name(piece->kind),
                     piece->as == CLI_TEMPLATE_HEX     ? "valid hexadecimal"
                     : piece->as == CLI_TEMPLATE_PLAIN ? "a number of at least 0"
                                                       : "valid Base64");
    }
    return err;
}

static enum err read_json(struct reading *r)
{
    size_t size;
    enum err err = find_mark(r->input, 0, SLICE_LITERAL("\n"), MARK_OR_END, &size);
    if (err)
        return err;
    struct slice line = arena_copy(r->arena, slice_make(held(r->input, 0).data, size));
    r->used = MIN(size + 1, held(r->input, 0).size);
    if (line.data && !text_is_utf8(line)) {
        diag_set(r->diag, "the line is not UTF-8, which JSON requires; use key_base64 and "
                          "value_base64 for binary data");
        return ERR_INVALID;
    }
    return line.data ? cli_template_read_json(line, r->arena, r->record, r->diag) : ERR_NO_MEMORY;
}

/* Editors put a mark before a text: that of UTF-8 is left out, UTF-16 is refused. */
static enum err skip_mark(struct cli_template_input *input, struct diag *diag)
{
    enum err err = need(input, 0, 1);
    struct slice start = held(input, 0);
    input->is_begun = true;
    if (err && err != ERR_TRUNCATED)
        return err;
    input->start += start.size - text_utf8_skip_mark(start).size;
    if (start.size < 2 ||
        (memcmp(start.data, "\xff\xfe", 2) != 0 && memcmp(start.data, "\xfe\xff", 2) != 0))
        return ERR_OK;
    diag_set(diag, "the input is UTF-16: save it as UTF-8, or add --encoding utf-16");
    return ERR_INVALID;
}

static void consume(struct cli_template_input *input, size_t size)
{
    struct slice bytes = held(input, 0);
    for (size_t i = 0; i < size && i < bytes.size; i++)
        input->line_count += bytes.data[i] == '\n';
    input->start += size;
}

/* Skips blank lines. If the input is one line with CRs in it, these are its line ends. */
static enum err skip_blank_lines(const struct cli_template *format,
                                 struct cli_template_input *input)
{
    /* In other formats, a space or a tab may be the separator of two empty fields. */
    const char *blanks = format->json || format->count <= 2 ? " \t\r" : "\r";
    for (;;) {
        size_t size;
        enum err err = find_mark(input, 0, SLICE_LITERAL("\n"), MARK_OR_END, &size);
        struct slice bytes = held(input, 0);
        if (err || bytes.size == 0)
            return err;
        if (input->line_count == 0 && size == bytes.size && memchr(bytes.data, '\r', size)) {
            for (size_t i = input->start; i < input->end; i++)
                input->data[i] = input->data[i] == '\r' ? '\n' : input->data[i];
            continue;
        }
        for (size_t i = 0; i < size; i++)
            if (!memchr(blanks, bytes.data[i], strlen(blanks)))
                return ERR_OK;
        consume(input, MIN(size + 1, bytes.size));
    }
}

enum err cli_template_read(const struct cli_template *format, struct cli_template_input *input,
                           struct arena *arena, struct cli_record *record, struct diag *diag)
{
    enum err err = ERR_OK;
    if (!input->is_begun && (format->json || is_lines(format)))
        err = skip_mark(input, diag);
    if (!err &&
        (format->json || (is_lines(format) && (format->count > 2 || input->skips_blank_lines))))
        err = skip_blank_lines(format, input);
    input->line = input->line_count + 1;
    if (!err)
        err = need(input, 0, 1);
    if (err == ERR_TRUNCATED)
        return ERR_NOT_FOUND;
    struct reading r = {format, input, arena, record, diag, 0, -1, -1, -1};
    if (!err)
        err = format->json ? read_json(&r) : read_pieces(&r);
    consume(input, r.used);
    if (err && diag->text[0])
        return err;
    if (err == ERR_TRUNCATED)
        diag_set(diag, "the input ends in the middle of a record");
    else if (err == ERR_INVALID)
        diag_set(diag, "the input does not match the format");
    else if (err == ERR_TOO_LARGE)
        diag_set(diag, "a record is too long");
    else if (err)
        diag_set(diag, "%s", err_text(err));
    return err;
}
