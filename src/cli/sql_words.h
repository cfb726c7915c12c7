// Completion candidates for leat sql: SQL keywords, tables and their columns.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/editor.h"
#include "cli/web.h"

struct cli_sql_words {
    const struct cli_web *web;
    struct cli_editor *editor;
    struct slice table; /* the table whose columns were fetched last */
};

/* Adds the initial candidates to the editor, and more on each Tab. All three arguments must have
 * the same lifetime. */
void cli_sql_words_open(struct cli_sql_words *words, const struct cli_web *web,
                        struct cli_editor *editor);
