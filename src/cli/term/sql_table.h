// Prints query results as aligned columns.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/term/cli.h"

/* Number of initial rows that determine the column widths. */
#define CLI_SQL_TABLE_ROWS 1000

struct cli_sql_cell {
    struct slice text;
    bool is_number;
    bool is_null;
};

struct cli_sql_table {
    struct cli *cli;
    struct arena arena; /* holds the cell strings */
    size_t width;       /* number of columns */
    struct cli_sql_cell *names;
    struct cli_sql_cell *cells; /* in row-major order */
    size_t count;               /* number of buffered rows */
    size_t *sizes;              /* display width of each column; NULL until measured */
    bool is_wide;               /* do not truncate values */
};

void cli_sql_table_init(struct cli_sql_table *table, struct cli *cli);
void cli_sql_table_deinit(struct cli_sql_table *table);
/* Adds a {"@columns": ...} line or a row. Returns false if line is neither. */
NODISCARD bool cli_sql_table_add(struct cli_sql_table *table, struct slice line);
/* Prints the buffered rows. Returns false if stdout no longer has a reader. */
NODISCARD bool cli_sql_table_print(struct cli_sql_table *table);
