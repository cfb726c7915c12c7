// Detects the encoding of a text file and converts it to UTF-8.
// SPDX-License-Identifier: Apache-2.0
#include "cli/term/file.h"

#include <errno.h>
#include <iconv.h>

/* Western European text does not have this many non-ASCII characters in a row. */
#define FOREIGN_RUN_SIZE 4

/* The characters of Windows-1252 from 0x80 on. The others are those of Latin-1. */
static const uint16_t WINDOWS_1252[32] = {
    0x20ac, 0x81,   0x201a, 0x192,  0x201e, 0x2026, 0x2020, 0x2021, 0x2c6,  0x2030, 0x160,
    0x2039, 0x152,  0x8d,   0x17d,  0x8f,   0x90,   0x2018, 0x2019, 0x201c, 0x201d, 0x2022,
    0x2013, 0x2014, 0x2dc,  0x2122, 0x161,  0x203a, 0x153,  0x9d,   0x17e,  0x178};

size_t cli_file_line_count(struct slice text)
{
    size_t count = 0;
    for (size_t i = 0; i < text.size; i++)
        count +=
            text.data[i] == '\r' || (text.data[i] == '\n' && (i == 0 || text.data[i - 1] != '\r'));
    return count;
}

static void add_character(struct text *out, uint32_t code)
{
    static const uint8_t leads[] = {0, 0, 0xc0, 0xe0, 0xf0};
    uint8_t bytes[4];
    size_t size = code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;
    for (size_t i = size - 1; i > 0; i--, code >>= 6)
        bytes[i] = 0x80 | (code & 0x3f);
    bytes[0] = (uint8_t)(leads[size] | code);
    text_add(out, slice_make(bytes, size));
}

static bool convert_utf16(struct slice in, bool is_big, struct text *out, struct diag *diag)
{
    uint32_t high = 0;
    size_t at = 0;
    for (; at + 1 < in.size; at += 2) {
        uint32_t unit = (uint32_t)in.data[at + !is_big] << 8 | in.data[at + is_big];
        if (((unit & 0xfc00) == 0xdc00) != (high != 0))
            break;
        if ((unit & 0xfc00) != 0xd800)
            add_character(out, high ? 0x10000 + ((high & 0x3ff) << 10 | (unit & 0x3ff)) : unit);
        high = (unit & 0xfc00) == 0xd800 ? unit : 0;
    }
    diag_set(diag, "line %zu is not valid UTF-16", cli_file_line_count(text_slice(out)) + 1);
    return at == in.size && !high;
}

/* Text that also has valid multibyte characters is damaged UTF-8, not Windows-1252. */
static bool convert_windows(struct slice in, struct text *out, struct diag *diag)
{
    size_t valid_count = 0;
    size_t invalid_count = 0;
    size_t first = 0;
    for (size_t at = 0; at < in.size;) {
        int32_t code = text_utf8_next(in, &at);
        valid_count += code >= 0x80;
        if (code < 0 && invalid_count++ == 0)
            first = at;
    }
    for (size_t i = 0, run = 0; valid_count == 0 && i < in.size; i++) {
        run = in.data[i] >= 0x80 ? run + 1 : 0;
        if (run == FOREIGN_RUN_SIZE) {
            diag_set(diag, "line %zu is neither UTF-8 nor Western European text",
                     cli_file_line_count(slice_make(in.data, i)) + 1);
            return false;
        }
        add_character(out,
                      (in.data[i] & 0xe0) == 0x80 ? WINDOWS_1252[in.data[i] - 0x80] : in.data[i]);
    }
    diag_set(diag, "line %zu is not UTF-8, but other lines are",
             cli_file_line_count(slice_make(in.data, first)) + 1);
    return valid_count == 0;
}

bool cli_file_convert(struct text *text, bool *out_is_guess, struct diag *diag)
{
    struct slice in = slice_or_empty(text_slice(text));
    uint16_t start = in.size >= 2 ? be16_get(in.data) : 0x2020;
    bool is_big = start == 0xfeff || start >> 8 == 0;
    bool is_utf16 = is_big || start == 0xfffe || (start & 0xff) == 0;
    bool is_converted = true;
    *out_is_guess = !is_utf16 && !text_is_utf8(in);
    if (!is_utf16 && memchr(in.data, 0, in.size)) {
        diag_set(diag, "it is a binary file, such as a workbook or an archive");
        return false;
    }
    if (is_utf16 || *out_is_guess) {
        struct text out = {0};
        is_converted =
            is_utf16 ? convert_utf16(in, is_big, &out, diag) : convert_windows(in, &out, diag);
        text_deinit(text);
        *text = out;
    }
    if (is_converted && text->size > 0 && memchr(text->data, 0, text->size)) {
        diag_set(diag, "it is a binary file, or UTF-32");
        return false;
    }
    if (text->size >= 3 && memcmp(text->data, "\xef\xbb\xbf", 3) == 0) {
        text->size -= 3;
        memmove(text->data, text->data + 3, text->size + 1);
    }
    return is_converted;
}

/* Converts the text in place from the encoding that the user has named. */
static enum cli_exit convert_named(struct cli *cli, const char *encoding, struct text *text)
{
    iconv_t converter = iconv_open("UTF-8", encoding);
    if ((intptr_t)converter == -1)
        return cli_fail(cli, CLI_USAGE, "iconv --list shows the encodings of this system",
                        "unknown encoding '%s'", encoding);
    struct text out = {0};
    char *in = text->data;
    size_t left = text->size;
    bool is_valid = true;
    /* The last call, without input, writes a character that waits for a combining mark. */
    for (bool is_over = false; is_valid && !is_over;) {
        char part[16384];
        char *end = part;
        size_t room = sizeof(part);
        is_over = left == 0;
        is_valid = iconv(converter, is_over ? NULL : &in, &left, &end, &room) != (size_t)-1 ||
                   errno == E2BIG;
        text_add(&out, slice_make(part, sizeof(part) - room));
    }
    (void)iconv_close(converter);
    text_deinit(text);
    *text = out;
    return is_valid ? CLI_OK
                    : cli_fail(cli, CLI_FAILED, "check --encoding", "line %zu is not valid %s",
                               cli_file_line_count(text_slice(text)) + 1, encoding);
}

enum cli_exit cli_file_read(struct cli *cli, FILE *file, const char *name, const char *encoding,
                            struct text *out)
{
    char part[16384];
    struct diag diag = {""};
    bool is_guess;
    size_t size;
    while (out->size <= CLI_FILE_SIZE_MAX && (size = fread(part, 1, sizeof(part), file)) > 0)
        text_add(out, slice_make(part, size));
    if (ferror(file))
        return cli_fail(cli, CLI_NOT_FOUND, NULL, "cannot read %s: %s", name, strerror(errno));
    if (out->size > CLI_FILE_SIZE_MAX)
        return cli_fail(cli, CLI_USAGE, "split it into smaller files", "%s is larger than 1 GiB",
                        name);
    bool is_named = encoding && *encoding && !out->failed;
    enum cli_exit result = is_named ? convert_named(cli, encoding, out) : CLI_OK;
    if (result)
        return result;
    const char *fix = encoding ? "save it as text in UTF-8, or name its encoding with --encoding"
                               : "save it as text in UTF-8";
    if (!out->failed && !cli_file_convert(out, &is_guess, &diag))
        return cli_fail(cli, CLI_FAILED, fix, "cannot read %s: %s", name, diag.text);
    if (out->failed)
        cli_out_of_memory();
    if (is_guess)
        cli_note(cli, "Reading %s as Windows-1252, because it is not UTF-8.\nIf that is wrong, %s.",
                 name, fix);
    return CLI_OK;
}

enum cli_exit cli_file_load(struct cli *cli, const char *path, struct slice *out)
{
    struct text text = {0};
    bool is_stdin = strcmp(path, "-") == 0;
    FILE *file = is_stdin ? stdin : fopen(path, "rbe");
    if (!file)
        return cli_fail(cli, CLI_NOT_FOUND, NULL, "cannot read %s: %s", path, strerror(errno));
    enum cli_exit result = cli_file_read(cli, file, is_stdin ? "stdin" : path, NULL, &text);
    if (!is_stdin)
        (void)fclose(file);
    /* CR alone would not end a comment. */
    if (!result && text.size > 0 && !memchr(text.data, '\n', text.size))
        for (char *at = text.data; (at = strchr(at, '\r')) != NULL;)
            *at = '\n';
    if (!result)
        *out = slice_text(cli_string(cli, text_slice(&text)));
    text_deinit(&text);
    return result;
}
