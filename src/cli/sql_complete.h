// Completion candidates for leat sql: SQL keywords, tables and their columns.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/client/http.h"
#include "cli/term/editor.h"

struct cli_sql_complete {
    const struct cli_http *http;
    struct cli_editor *editor;
    struct slice table; /* the table whose columns were fetched last */
};

/* Adds the initial candidates to the editor, and more on each Tab. All three arguments must have
 * the same lifetime. */
void cli_sql_complete_open(struct cli_sql_complete *words, const struct cli_http *http,
                           struct cli_editor *editor);
