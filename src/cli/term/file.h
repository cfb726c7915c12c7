// Reads text files, which are UTF-8 unless --encoding names another encoding.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stdio.h>

#include "cli/term/cli.h"

#define CLI_FILE_SIZE_MAX ((size_t)1 << 30)

/* Returns false, with the reason in `diag`, unless the text is UTF-8 without a NUL. */
NODISCARD bool cli_file_check(struct slice text, struct diag *diag);
/* Reads the rest of the file as UTF-8 without a byte-order mark. `name` is for messages. `encoding`
 * is the value of --encoding: "" if it is not given, and NULL if it does not apply. The caller
 * frees `out`. */
enum cli_exit cli_file_read(struct cli *cli, FILE *file, const char *name, const char *encoding,
                            struct text *out);
/* Opens and reads a file, or stdin for "-". The text is in the arena. */
enum cli_exit cli_file_load(struct cli *cli, const char *path, const char *encoding,
                            struct slice *out);
/* Counts the line ends, each of which is LF, CR or CR LF. */
size_t cli_file_line_count(struct slice text);
