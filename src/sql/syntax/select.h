// The outline of a SELECT, and its translation into SQLite's dialect.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/syntax/token.h"

#define SYNTAX_HOP_WINDOWS_MAX 100000 /* the size of a hopping window divided by its slide */

/* A hidden column of topics. It is 1 in a row that is known to be the newest of its key. */
#define SYNTAX_LOOKED_UP "_found by key"

/* The tokens [begin, end). */
struct syntax_range {
    uint32_t begin;
    uint32_t end;
};

enum syntax_clause {
    SYNTAX_COLUMNS,
    SYNTAX_FROM,
    SYNTAX_WHERE,
    SYNTAX_GROUP,
    SYNTAX_HAVING,
    SYNTAX_WINDOW,
    SYNTAX_ORDER,
    SYNTAX_LIMIT,
    SYNTAX_CLAUSE_COUNT,
};

/* One SELECT keyword with its clauses: the query, a subquery, or an arm of a UNION. */
struct syntax_block {
    struct syntax_block *next;
    struct syntax_block *arm;    /* the next arm of the same compound, or NULL */
    struct syntax_block *parent; /* the block in which it is nested, or NULL */
    uint32_t at;                 /* the keyword */
    /* Without their keywords. An absent clause is {0, 0}. */
    struct syntax_range clauses[SYNTAX_CLAUSE_COUNT];
    struct syntax_table *first; /* of FROM */
    bool is_distinct;
    bool is_top;        /* not in parentheses */
    uint32_t joiner_at; /* the UNION, INTERSECT or EXCEPT that precedes it, or 0 */
};

enum syntax_table_kind {
    SYNTAX_TABLE_TOPIC,
    SYNTAX_TABLE_LATEST,
    SYNTAX_TABLE_TUMBLE,
    SYNTAX_TABLE_HOP,
    SYNTAX_TABLE_SESSION,
    SYNTAX_TABLE_SUBQUERY, /* also a name that WITH defines */
    SYNTAX_TABLE_OTHER,    /* a function such as json_each, or a table of the schema sys */
};

/* An item of FROM. Members that end in _at are indexes of tokens, or 0. */
struct syntax_table {
    struct syntax_table *next;
    struct syntax_block *block;
    struct syntax_block *body; /* of a subquery: its first block, or NULL */
    enum syntax_table_kind kind;
    struct syntax_range range; /* without the alias */
    struct syntax_range on;
    uint32_t name_at;
    uint32_t alias_at; /* name_at if there is no alias */
    uint32_t time_at;
    struct syntax_range keys; /* of a session; names, separated by commas */
    int64_t size_ms;          /* or the gap of a session */
    int64_t slide_ms;
    const char *row_key; /* of LATEST: an expression that identifies a row; NULL: the record key */
    bool is_reversed;    /* RIGHT JOIN or FULL JOIN */
    size_t tag;          /* for the caller */
};

/* The lists are in the order of the text. */
struct syntax_select {
    struct syntax_tokens tokens; /* without EMIT */
    enum syntax_emit emit;
    struct syntax_block *blocks;
    struct syntax_table *tables;
    bool has_additions; /* SQLite does not accept the text as it is */
    bool has_lookups;   /* the caller may set it: topics have the column SYNTAX_LOOKED_UP */
};

/* The caller sets text, arena and error of select->tokens, and zeroes the rest. Text that is not
 * valid SQL gives some outline. Errors: ERR_INVALID, ERR_NO_MEMORY. */
enum err syntax_select_parse(struct syntax_select *select);
/* Returns the first token outside parentheses that is one of the words, or range.end. */
uint32_t syntax_select_find(const struct syntax_select *select, struct syntax_range range,
                            const char *words);
/* Takes the next item of a list that is separated by commas. Returns false at the end. */
NODISCARD bool syntax_select_item(const struct syntax_select *select, struct syntax_range *rest,
                                  struct syntax_range *out);
/* Appends a token with the blanks and comments before it, or an interval as a number. */
void syntax_select_write(const struct syntax_select *select, uint32_t at, struct text *out);
/* Returns true if the query names the column anywhere. */
bool syntax_select_names(const struct syntax_select *select, const char *name);

/* Appends the query in SQLite's dialect; sets out->failed if out of memory. */
void syntax_select_rewrite(const struct syntax_select *select, struct text *out);
/* Converts an offset in the rewritten query into the offset in the original text. */
size_t syntax_select_origin(const struct syntax_select *select, size_t offset);
