// Matches the columns of a sink with those of its table, and writes the statements for rows.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/arena.h"
#include "lib/database/link.h"

struct database_table_column {
    const char *name;       /* quoted */
    const char *plain_name; /* as errors report it */
    const char *type;       /* without its domain, length and precision */
    /* Of a key whose type can change a value: that type, or else NULL. */
    const char *rounded_type;
    const char *exact_type; /* keeps the value */
    bool is_printed;        /* a cast to exact_type would round again, unless it takes the text */
    bool has_microseconds;  /* the input of exact_type rounds further digits too */
    enum database_table_form {
        DATABASE_TABLE_TEXT,
        DATABASE_TABLE_JSON,
        DATABASE_TABLE_BYTES,
        DATABASE_TABLE_INTERVAL,
        DATABASE_TABLE_INTEGER
    } form;
    bool is_key;
    bool is_required; /* it cannot be NULL */
    bool has_default;
};

/* A zeroed table is empty. */
struct database_table {
    struct arena arena;
    const char *name;      /* quoted, with its schema */
    const char *only_name; /* the same, without the tables that inherit from it */
    const char *progress;  /* the name of the table of the progress */
    bool has_progress;
    bool has_triggers;   /* or rules, also on a partition */
    bool has_deferrable; /* a unique constraint */
    bool shows_any_row;  /* the endpoint's user can find out whether it is empty */
    /* The rest is set by database_table_describe(). */
    struct database_table_column *columns; /* in the order of the target's */
    size_t column_count;
    size_t key_count;
    bool has_rounded_key;
    /* A column that the sink lacks and that is not generated, or NULL. */
    const char *further_column;
    bool has_unfilled; /* such a column has NOT NULL and no default */
    /* Arrays of PostgreSQL with the numbers of the key's columns, and of all but the further ones.
     */
    struct text key_numbers;
    struct text own_numbers;
};

/* A zeroed statement is empty. */
struct database_table_statement {
    struct text sql;
    struct text copied;  /* the input of COPY */
    struct text *arrays; /* the parameter of each column */
    const char **parameters;
    size_t array_count;
    struct text scratch;
};

/* These read the catalog. Errors: ERR_INVALID if the table does not fit; any error of the link. */
enum err database_table_find(struct database_table *table, struct database_link *link,
                             const struct database_target *target, struct diag *diag);
enum err database_table_describe(struct database_table *table, struct database_link *link,
                                 const struct database_target *target, struct diag *diag);
/* Sets out to whether the constraint of this name depends on a further column. */
enum err database_table_checks_further(const struct database_table *table,
                                       struct database_link *link, const char *constraint,
                                       bool *out, struct diag *diag);
/* Sets out to whether DATABASE_TABLE_RELEASE changes something that nothing else acts on. */
enum err database_table_may_release(const struct database_table *table, struct database_link *link,
                                    bool *out, struct diag *diag);
void database_table_deinit(struct database_table *table);

/* A table without keys takes only the first. */
enum database_table_verb {
    DATABASE_TABLE_WRITE,
    DATABASE_TABLE_DELETE,
    DATABASE_TABLE_CLEAR,
    DATABASE_TABLE_RELEASE,
    DATABASE_TABLE_FIND_ROUNDING, /* returns the index of a key column that would change a value */
};

struct database_table_rows {
    enum database_table_verb verb;
    const struct slice *list;
    size_t count;
};
/* Sets out to a request that points into the statement. Errors: ERR_NO_MEMORY, ERR_CORRUPT for a
 * row with other columns, and ERR_RECORD_INVALID for a value with a NUL character. */
enum err database_table_build(const struct database_table *table,
                              const struct database_table_rows *rows,
                              struct database_table_statement *statement,
                              struct database_link_request *out);
void database_table_statement_deinit(struct database_table_statement *statement);
