// Parses JAAS login configuration entries.
// SPDX-License-Identifier: Apache-2.0
#include "lib/security/jaas.h"

#include <strings.h>

#define SHOWN 80

enum token_kind { TOKEN_END, TOKEN_WORD, TOKEN_SIGN, TOKEN_OPEN /* unterminated quote */ };

struct token {
    enum token_kind kind;
    struct slice text; /* the word, without quotes */
    char sign;
};

struct reader {
    struct slice text;
    size_t at;
    struct arena *arena;
};

static bool is_word(uint8_t byte)
{
    return (byte >= 'a' && byte <= 'z') || (byte >= 'A' && byte <= 'Z') ||
           (byte >= '0' && byte <= '9') || byte >= 0x80 || (byte && strchr("_-$.", byte) != NULL);
}

/* Skips white space and both kinds of comments. */
static void skip(struct reader *reader)
{
    struct slice text = reader->text;
    for (;;) {
        while (reader->at < text.size && text.data[reader->at] <= ' ')
            reader->at++;
        struct slice rest = slice_make(text.data + reader->at, text.size - reader->at);
        const uint8_t *end;
        if (rest.size < 2 || rest.data[0] != '/')
            return;
        if (rest.data[1] == '/')
            end = memchr(rest.data, '\n', rest.size);
        else if (rest.data[1] == '*')
            end = memmem(rest.data + 2, rest.size - 2, "*/", 2);
        else
            return;
        if (!end) {
            reader->at = text.size;
            return;
        }
        reader->at = (size_t)(end - text.data) + (rest.data[1] == '/' ? 1 : 2);
    }
}

/* Decodes the byte after a backslash: a named escape (\n), an octal escape (\101) or a literal. */
static uint8_t read_escape(struct reader *reader)
{
    static const char names[] = "abfnrtv", bytes[] = "\a\b\f\n\r\t\v";
    struct slice text = reader->text;
    uint8_t byte = text.data[reader->at++];
    const char *name = byte ? strchr(names, byte) : NULL;
    unsigned value = 0;
    if (name)
        return (uint8_t)bytes[name - names];
    if (byte < '0' || byte > '7')
        return byte;
    size_t digits = byte <= '3' ? 3 : 2;
    reader->at--;
    while (digits-- > 0 && reader->at < text.size && text.data[reader->at] >= '0' &&
           text.data[reader->at] <= '7')
        value = value * 8 + (text.data[reader->at++] - '0');
    return (uint8_t)value;
}

static enum err read_quoted(struct reader *reader, uint8_t quote, struct token *out)
{
    struct slice text = reader->text;
    uint8_t *bytes = arena_alloc(reader->arena, text.size - reader->at + 1);
    size_t size = 0;
    if (!bytes)
        return ERR_NO_MEMORY;
    *out = (struct token){.kind = TOKEN_OPEN};
    while (reader->at < text.size && text.data[reader->at] != '\n') {
        uint8_t byte = text.data[reader->at++];
        if (byte == quote) {
            bytes[size] = 0;
            *out = (struct token){.kind = TOKEN_WORD, .text = slice_make(bytes, size)};
            return ERR_OK;
        }
        if (byte == '\\' && reader->at < text.size)
            byte = read_escape(reader);
        bytes[size++] = byte;
    }
    return ERR_OK;
}

static enum err read_token(struct reader *reader, struct token *out)
{
    skip(reader);
    struct slice text = reader->text;
    size_t start = reader->at;
    *out = (struct token){.kind = TOKEN_END};
    if (start == text.size)
        return ERR_OK;
    uint8_t byte = text.data[reader->at++];
    if (byte == '"' || byte == '\'')
        return read_quoted(reader, byte, out);
    if (!is_word(byte)) {
        *out = (struct token){.kind = TOKEN_SIGN, .sign = (char)byte};
        return ERR_OK;
    }
    while (reader->at < text.size && is_word(text.data[reader->at]))
        reader->at++;
    out->kind = TOKEN_WORD;
    out->text = arena_copy(reader->arena, slice_make(text.data + start, reader->at - start));
    return out->text.data ? ERR_OK : ERR_NO_MEMORY;
}

static enum err invalid(struct diag *diag, const char *reason, struct slice shown)
{
    diag_set(diag, "%s%.*s", reason, (int)MIN(shown.size, (size_t)SHOWN),
             shown.data ? (const char *)shown.data : "");
    return ERR_INVALID;
}

static bool is_flag(struct slice text)
{
    static const char *const flags[] = {"required", "requisite", "sufficient", "optional"};
    for (size_t i = 0; i < COUNT_OF(flags); i++)
        if (text.size == strlen(flags[i]) &&
            strncasecmp((const char *)text.data, flags[i], text.size) == 0)
            return true;
    return false;
}

/* Reads key = value pairs up to the semicolon. */
static enum err read_options(struct reader *reader, struct security_jaas_option *options,
                             size_t *out_count, struct diag *diag)
{
    size_t count = 0;
    for (;;) {
        struct token key, sign, value;
        enum err err = read_token(reader, &key);
        if (err)
            return err;
        if (key.kind == TOKEN_SIGN && key.sign == ';') {
            *out_count = count;
            return ERR_OK;
        }
        if (key.kind != TOKEN_WORD)
            return invalid(diag, "it does not end with a semicolon", SLICE_NULL);
        err = read_token(reader, &sign);
        if (!err)
            err = read_token(reader, &value);
        if (err)
            return err;
        if (sign.kind != TOKEN_SIGN || sign.sign != '=' || value.kind != TOKEN_WORD)
            return invalid(diag, "=\"value\" is missing after the option ", key.text);
        if (count == SECURITY_JAAS_OPTIONS_MAX)
            return invalid(diag, "it has more than 10000 options", SLICE_NULL);
        options[count++] = (struct security_jaas_option){key.text, value.text};
    }
}

enum err security_jaas_parse(struct slice text, struct arena *arena, struct security_jaas *out,
                             struct diag *diag)
{
    struct reader reader = {.text = text, .arena = arena};
    struct token name, flag, end;
    size_t count_max = 0;
    for (size_t i = 0; i < text.size; i++)
        count_max += text.data[i] == '=';
    count_max = MIN(count_max, (size_t)SECURITY_JAAS_OPTIONS_MAX);
    struct security_jaas_option *options =
        arena_alloc_array(arena, count_max + 1, sizeof(*options));
    if (!options)
        return ERR_NO_MEMORY;
    enum err err = read_token(&reader, &name);
    if (!err && name.kind != TOKEN_WORD)
        return invalid(diag, "it does not begin with the name of a login module", SLICE_NULL);
    if (!err)
        err = read_token(&reader, &flag);
    if (!err && (flag.kind != TOKEN_WORD || !is_flag(flag.text)))
        return invalid(diag, "the word 'required' is missing after the login module", SLICE_NULL);
    *out = (struct security_jaas){.class_name = name.text, .options = options};
    if (!err)
        err = read_options(&reader, options, &out->option_count, diag);
    if (!err)
        err = read_token(&reader, &end);
    if (!err && end.kind != TOKEN_END)
        return invalid(diag, "it may contain only one login module", SLICE_NULL);
    return err;
}
