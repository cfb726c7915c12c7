// Reads text files in the encodings that editors and spreadsheets use.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stdio.h>

#include "cli/term/cli.h"

#define CLI_FILE_SIZE_MAX ((size_t)1 << 30)

/* Converts the text in place to UTF-8 without a byte order mark. It may be UTF-8, UTF-16 or, with
 * *out_is_guess set, Windows-1252. Returns false, with the reason in `diag`, if it is not text. */
NODISCARD bool cli_file_convert(struct text *text, bool *out_is_guess, struct diag *diag);
/* Reads the rest of the file and converts it. `name` is for messages. `encoding` is the value of
 * --encoding: "" if it is not given, and NULL if it does not apply. The caller frees `out`. */
enum cli_exit cli_file_read(struct cli *cli, FILE *file, const char *name, const char *encoding,
                            struct text *out);
/* Opens and reads a file, or stdin for "-". The text is in the arena. */
enum cli_exit cli_file_load(struct cli *cli, const char *path, struct slice *out);
/* Counts the line ends, each of which is LF, CR or CR LF. */
size_t cli_file_line_count(struct slice text);
