// Reads a text file as UTF-8, or converts it from the encoding that the user has named.
// SPDX-License-Identifier: Apache-2.0
#include "cli/term/file.h"

#include <errno.h>
#include <iconv.h>

#include "lib/base/text_utf8.h"

size_t cli_file_line_count(struct slice text)
{
    size_t count = 0;
    for (size_t i = 0; i < text.size; i++)
        count +=
            text.data[i] == '\r' || (text.data[i] == '\n' && (i == 0 || text.data[i - 1] != '\r'));
    return count;
}

bool cli_file_check(struct slice text, struct diag *diag)
{
    size_t at = 0;
    if (text.size > 0 && memchr(text.data, 0, text.size)) {
        diag_set(diag, "it has NUL bytes, like UTF-16 or a binary file such as a workbook");
        return false;
    }
    if (text_is_utf8(text))
        return true;
    while (text_utf8_next(text, &at) >= 0)
        continue;
    diag_set(diag, "line %zu is not UTF-8", cli_file_line_count(slice_make(text.data, at)) + 1);
    return false;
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
    size_t size;
    while (out->size <= CLI_FILE_SIZE_MAX && (size = fread(part, 1, sizeof(part), file)) > 0)
        text_add(out, slice_make(part, size));
    if (ferror(file))
        return cli_fail(cli, CLI_NOT_FOUND, NULL, "cannot read %s: %s", name, strerror(errno));
    if (out->size > CLI_FILE_SIZE_MAX)
        return cli_fail(cli, CLI_USAGE, "split it into smaller files", "%s is larger than 1 GiB",
                        name);
    bool is_named = encoding && *encoding && !out->failed;
    bool has_mark = text_utf8_skip_mark(text_slice(out)).size < out->size;
    enum cli_exit result = is_named ? convert_named(cli, encoding, out) : CLI_OK;
    if (result)
        return result;
    if (out->failed)
        cli_out_of_memory();
    struct slice text = text_utf8_skip_mark(text_slice(out));
    if (has_mark && text.size == out->size)
        return cli_fail(cli, CLI_FAILED, "omit --encoding",
                        "%s begins with the byte-order mark of UTF-8", name);
    if (!cli_file_check(text, &diag))
        return cli_fail(cli, CLI_FAILED,
                        encoding ? "save it as text in UTF-8, or name its encoding, as in "
                                   "--encoding windows-1252 or --encoding utf-16"
                                 : "save it as text in UTF-8",
                        "cannot read %s: %s", name, diag.text);
    if (text.size < out->size) {
        memmove(out->data, text.data, text.size + 1);
        out->size = text.size;
    }
    return CLI_OK;
}

enum cli_exit cli_file_load(struct cli *cli, const char *path, const char *encoding,
                            struct slice *out)
{
    struct text text = {0};
    bool is_stdin = strcmp(path, "-") == 0;
    FILE *file = is_stdin ? stdin : fopen(path, "rbe");
    if (!file)
        return cli_fail(cli, CLI_NOT_FOUND, NULL, "cannot read %s: %s", path, strerror(errno));
    enum cli_exit result = cli_file_read(cli, file, is_stdin ? "stdin" : path, encoding, &text);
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
