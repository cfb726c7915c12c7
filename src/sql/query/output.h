// Formats result rows as JSON lines or CSV.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <sqlite3.h>

#include "lib/base/text.h"
#include "sql/query/engine.h"

struct query_output {
    enum query_format format;
    struct text *names;             /* JSON: each column's key, with quotes and colon */
    struct syntax_data_type *types; /* that decide the form of each column */
    bool *is_decoded;               /* for each column; see plan_document_is_field() */
    struct text scratch;
    int count;
    struct text text; /* output that has not been sent yet */
};

/* Errors: ERR_NO_MEMORY. */
enum err query_output_init(struct query_output *output, enum query_format format,
                           const struct query_engine *engine, sqlite3_stmt *statement);
void query_output_deinit(struct query_output *output);
/* Appends the column list, such as {"@columns":[{"name":"total","type":"REAL"}]}. */
void query_output_add_columns(struct query_output *output, sqlite3_stmt *statement);
/* Appends the current row. Sets text.failed if out of memory. */
void query_output_add_row(struct query_output *output, sqlite3_stmt *statement);
/* Appends a CSV cell, with an apostrophe before a string that a spreadsheet would execute as a
 * formula. */
void query_output_add_csv_text(struct text *out, struct slice text);
