// The syntax tree of a SELECT, with its parser and its printer.
// SPDX-License-Identifier: Apache-2.0
//
// The parser fills in the syntax. sql/plan then fills in the members marked "bound", and
// replaces each expression that SQLite cannot evaluate by one that it can. Lists are linked by
// next.
#pragma once

#include "sql/syntax/select.h"

/* Bound. A value is a time attribute if no later row has a value below the watermark minus lag_ms.
 * An event time has the lag 0, window_end has -1, and window_start has the size minus 1. */
struct syntax_time {
    bool is_set;
    int64_t lag_ms;
};

/* Bound. The facts that are known about a value beyond its type. */
enum syntax_shape_kind {
    SYNTAX_SHAPE_NONE,
    SYNTAX_SHAPE_DECLARED, /* text: a declared type of JSON, such as ARRAY<ROW<sku STRING>> */
    SYNTAX_SHAPE_SAMPLED,  /* text: a value of an undeclared field, which may be truncated */
    /* An undeclared field whose sample has only numbers, or only booleans. */
    SYNTAX_SHAPE_UNQUOTED,
    SYNTAX_SHAPE_TRUTH,
    /* An undeclared number in the unit of a schema. */
    SYNTAX_SHAPE_DAYS,
    SYNTAX_SHAPE_MICROS,
    SYNTAX_SHAPE_NANOS,
    /* A member or an element that is declared as a TIMESTAMP or a DATE. Its value stays as the
     * record has it, until it is compared or computed with. */
    SYNTAX_SHAPE_INNER_TIME,
    SYNTAX_SHAPE_INNER_DATE,
    /* A computed number that may be an integer or a real. As a result column of a continuous
     * query, it has the type ANY with is_numeric. */
    SYNTAX_SHAPE_NUMBER,
    /* A REAL that is an interval in milliseconds, such as a difference of microseconds. */
    SYNTAX_SHAPE_DURATION,
};

struct syntax_shape {
    enum syntax_shape_kind kind;
    struct slice text; /* null except for the kinds that name it */
};
#define SYNTAX_SHAPE(name) ((struct syntax_shape){.kind = SYNTAX_SHAPE_##name})

static inline bool syntax_tree_shape_equal(struct syntax_shape a, struct syntax_shape b)
{
    return a.kind == b.kind && slice_equal(a.text, b.text);
}

static inline bool syntax_tree_shape_is_inner(struct syntax_shape shape)
{
    return shape.kind == SYNTAX_SHAPE_INNER_TIME || shape.kind == SYNTAX_SHAPE_INNER_DATE;
}

/* Bound. A column of an item of FROM, or of a result. */
struct syntax_result {
    struct slice name; /* unquoted, NUL-terminated */
    struct syntax_data_type type;
    struct syntax_time time;
    struct syntax_shape shape;
    bool is_processing;         /* of a topic: it is computed as PROCTIME(), and has no WATERMARK */
    bool is_encoded_field;      /* of an item of FROM; see plan_document_is_field() */
    bool is_json_text;          /* of a topic: a computed column that is encoded in every dialect */
    bool is_numeric_beside_key; /* of a topic: an undeclared field that may hold numbers */
    bool is_hidden;             /* * leaves it out */
    bool is_used;               /* of an item of FROM: the query refers to it, also through * */
    /* Of the result of a core: its value, also where it comes from *. Of a matcher: its origin. */
    struct syntax_expr *expr;
};

struct syntax_results {
    struct syntax_result *list;
    size_t count;
    bool is_open; /* a topic without declared columns, or a * over one: it may have other fields */
};

enum syntax_expr_kind {
    SYNTAX_EXPR_LITERAL,   /* text: a number, string, blob, NULL, TRUE or FALSE, as SQL */
    SYNTAX_EXPR_INTERVAL,  /* interval_ms and months */
    SYNTAX_EXPR_PARAMETER, /* text: ":name", "?" or "$1" */
    SYNTAX_EXPR_NAME,      /* names: a, t.a, or a path into JSON such as t.a.b */
    SYNTAX_EXPR_STAR,      /* names: none for *, or the table of t.* */
    SYNTAX_EXPR_UNARY,     /* text: "-", "+", "~" or "NOT" */
    /* text: the operator in SQLite's upper-case spelling, such as "=", "<>", "AND", "IS", "IS NOT",
     * "||" or "->>". "LIKE" and "GLOB" have is_negated, and ESCAPE as a third operand. */
    SYNTAX_EXPR_BINARY,
    SYNTAX_EXPR_BETWEEN, /* operands: the value and both bounds */
    SYNTAX_EXPR_IN,      /* operands: the value and then the list, unless there is a query */
    /* operands: the base if has_base, pairs of WHEN and THEN, and ELSE if one remains */
    SYNTAX_EXPR_CASE,
    /* text: the name of the type. Also ::, TRY_CAST (is_try), and literals such as DATE '...'. */
    SYNTAX_EXPR_CAST,
    SYNTAX_EXPR_COLLATE, /* text: the collation */
    /* text: the function in lower case. Special syntax becomes a call: extract('hour', x),
     * timezone(zone, x), strpos, substr, trim, ltrim, rtrim, ilike, regexp_like, regexp_ilike,
     * json_array for ARRAY[...], current_timestamp and current_date. count(*) has no operands. */
    SYNTAX_EXPR_CALL,
    SYNTAX_EXPR_SUBSCRIPT, /* operands: the array or object, and the index */
    SYNTAX_EXPR_ROW,       /* (a, b) */
    SYNTAX_EXPR_SUBQUERY,
    SYNTAX_EXPR_EXISTS,
};

/* The definition that a call of a user's function carries; see function.h. */
struct syntax_copy {
    enum syntax_dialect dialect;
    bool is_strict;
    struct syntax_expr *casts; /* of the name of each parameter, and then of the body */
};

struct syntax_expr {
    struct syntax_expr *next;
    enum syntax_expr_kind kind;
    struct syntax_range range; /* with its parentheses; empty if it was not parsed */
    struct slice text;
    struct syntax_expr *operands;
    struct syntax_query *query;
    struct slice *names; /* unquoted, NUL-terminated */
    size_t name_count;
    int64_t interval_ms;
    int32_t months;
    struct syntax_data_type target; /* of a cast */
    struct syntax_expr *filter;     /* of a call */
    struct syntax_order *order;     /* of a call: array_agg(x ORDER BY y) */
    struct syntax_window *over;     /* of a call; a named window is resolved */
    struct syntax_copy *copy;       /* of a call; NULL for a built-in function */
    bool is_negated;
    bool is_distinct;
    bool is_try;
    bool has_base;
    bool is_within_group; /* of a call: its order follows WITHIN GROUP */
    bool is_final;        /* of a call in MATCH_RECOGNIZE: FINAL precedes it */
    struct slice alias;   /* in a select list; null without one */
    /* In a long list of IN or VALUES: the tokens of the following literals or rows, each with its
     * comma. They have no nodes, and an earlier item of the list has the same types. */
    struct syntax_range packed;
    /* Its tokens are not what SQLite must get, so it is printed from its members. This need not be
     * set in the nodes above it. */
    bool is_changed;
    /* Bound */
    struct slice sql; /* if set, it is printed in place of the node, unless is_canonical */
    struct syntax_data_type type;
    struct syntax_time time;
    struct syntax_shape shape;
    struct syntax_from *from; /* of a name: its table; NULL if several open tables may have it */
    size_t column;            /* in from->columns */
    bool is_aggregate;        /* a call of an aggregate without OVER */
    bool is_volatile;         /* a call such as now() or random() */
    bool is_random;           /* it differs from row to row */
    /* Of an alias or a number: the item of the select list. Of a parameter: its argument. */
    const struct syntax_expr *origin;
    const struct match_reference *reference; /* of a call that reads the rows of a match */
};

struct syntax_order {
    struct syntax_order *next;
    struct syntax_expr *expr;
    bool is_descending;
    bool has_nulls_first; /* also by default: SQLite sorts NULL lowest, and PostgreSQL highest */
    bool is_changed;      /* has_nulls_first is PostgreSQL's default, which the text lacks */
};

enum syntax_frame_unit { SYNTAX_FRAME_RANGE, SYNTAX_FRAME_ROWS, SYNTAX_FRAME_GROUPS };
struct syntax_bound {
    int direction;              /* -1: PRECEDING; 0: CURRENT ROW; 1: FOLLOWING */
    struct syntax_expr *amount; /* NULL: UNBOUNDED */
};

/* Without a frame in the text, it has the default frame. */
struct syntax_window {
    struct syntax_expr *partition;
    struct syntax_order *order;
    enum syntax_frame_unit unit;
    struct syntax_bound start, end;
    struct slice exclude; /* the words after EXCLUDE, or null */
};

/* These two are stored. */
enum syntax_rows {
    SYNTAX_ROWS_ONE,
    SYNTAX_ROWS_TIMEOUTS, /* ONE ROW PER MATCH SHOW TIMEOUT MATCHES */
    SYNTAX_ROWS_ALL,
    SYNTAX_ROWS_NOT_EMPTY, /* ALL ROWS PER MATCH OMIT EMPTY MATCHES */
    SYNTAX_ROWS_UNMATCHED, /* ALL ROWS PER MATCH WITH UNMATCHED ROWS */
};
enum syntax_skip { SYNTAX_SKIP_PAST_LAST, SYNTAX_SKIP_NEXT, SYNTAX_SKIP_FIRST, SYNTAX_SKIP_LAST };

/* MATCH_RECOGNIZE. The binder turns its item into a SELECT of the measures, from an item that has
 * the values of their references. */
struct syntax_match {
    struct syntax_from *input;
    struct syntax_range range;
    struct syntax_expr *partition;
    struct syntax_order *order;
    struct syntax_expr *measures;
    enum syntax_rows rows;
    enum syntax_skip skip;
    struct syntax_expr *skip_variable;
    struct syntax_range pattern; /* with its parentheses */
    int64_t within_ms;           /* or 0 */
    /* Names. Their operands are the variables of a subset, or the condition of a variable. */
    struct syntax_expr *subsets, *definitions;
    /* Bound */
    struct syntax_query *query; /* of the columns that the matcher reads */
    const struct match *bound;
    size_t index; /* in plan.matches */
};

enum syntax_from_kind {
    SYNTAX_FROM_TOPIC,    /* schema (or null) and name */
    SYNTAX_FROM_QUERY,    /* query; a name that WITH defines has its name and its own copy */
    SYNTAX_FROM_FUNCTION, /* name and arguments: json_each, json_tree, unnest, generate_series */
    SYNTAX_FROM_LATEST,   /* left; FOR SYSTEM_TIME AS OF has its time in arguments */
    SYNTAX_FROM_TUMBLE,   /* left, time_column, size_ms, offset_ms and zone */
    SYNTAX_FROM_HOP,      /* the same and slide_ms */
    SYNTAX_FROM_CUMULATE, /* the same, with the step in slide_ms */
    SYNTAX_FROM_SESSION,  /* left, time_column, size_ms for the gap, and the keys in arguments */
    SYNTAX_FROM_JOIN,     /* left, right, join and on; a comma is an inner join */
};
enum syntax_join { SYNTAX_JOIN_INNER, SYNTAX_JOIN_LEFT, SYNTAX_JOIN_RIGHT, SYNTAX_JOIN_FULL };

struct syntax_from {
    enum syntax_from_kind kind;
    struct syntax_range range; /* with its alias and its ON */
    struct slice schema;
    struct slice name;
    struct slice alias;               /* null without one */
    struct syntax_expr *column_names; /* t(a, b) */
    struct syntax_query *query;
    struct syntax_match *match; /* if set, there is no query */
    struct syntax_with *with;   /* defines the name */
    struct syntax_expr *arguments;
    struct syntax_from *left, *right;
    enum syntax_join join;
    struct syntax_expr *on;    /* bound: also the conditions of USING and NATURAL */
    struct syntax_expr *using; /* names */
    bool is_natural;
    bool is_cross;
    bool is_lateral;
    bool is_recursive; /* a WITH query's use of itself, which has no query */
    bool has_ordinality;
    bool is_view; /* a plain view, whose query sees no outer names; its name is the default alias */
    enum syntax_dialect dialect; /* of a plain view's query, or of the text that names a topic */
    bool is_implicit; /* bound: a LATEST over a changing topic that the text names without one */
    struct syntax_expr *time_column;
    int64_t size_ms, slide_ms, offset_ms;
    struct slice zone;
    bool is_changed;
    /* Bound. A join has no columns. A window has window_start, window_end and window_time, and then
     * those of left; LATEST has those of left. Names refer to the outermost item. */
    struct syntax_results columns;
    const struct plan_topic *topic;
    struct slice sql; /* if set, it is printed in place of the item, before its alias */
};

enum syntax_compound {
    SYNTAX_COMPOUND_FIRST,
    SYNTAX_COMPOUND_UNION_ALL,
    SYNTAX_COMPOUND_UNION,
    SYNTAX_COMPOUND_INTERSECT,
    SYNTAX_COMPOUND_EXCEPT,
};

/* One SELECT or VALUES of a compound. */
struct syntax_core {
    struct syntax_core *next;
    enum syntax_compound compound; /* how it joins the cores before it */
    struct syntax_range range;
    bool is_distinct;
    struct syntax_expr *distinct_on;
    struct syntax_expr *items;
    struct syntax_expr *values; /* VALUES: a list of rows, and nothing else is set */
    struct syntax_from *from;
    struct syntax_expr *where;
    struct syntax_expr *group;
    /* With grouping sets, the SELECT has a copy for each. Bit n of set stands for term n of group.
     */
    size_t set_count;
    uint64_t set;
    struct syntax_expr *having;
    bool is_changed;
    /* Bound. Aliases and numbers in the other clauses have become copies of their expressions. */
    struct syntax_results columns;
    bool is_aggregate;
    bool has_random_column;
};

struct syntax_with {
    struct syntax_with *next;
    struct slice name;
    struct syntax_expr *column_names;
    /* Each use has its own copy. Here, other names of WITH have no query unless it is recursive. */
    struct syntax_query *query;
    struct slice hint; /* "MATERIALIZED", "NOT MATERIALIZED" or null */
    bool is_recursive;
    /* Bound. If set, this copy is printed as the definition, so that SQLite evaluates it once. */
    const struct syntax_query *shared;
    bool hides_topic; /* public.name is in its scope, so its uses are printed as copies */
};

struct syntax_query {
    struct syntax_range range;
    struct syntax_with *with;
    struct syntax_core *cores;
    struct syntax_order *order;
    struct syntax_expr *limit;
    struct syntax_expr *offset;
    bool is_changed;
    struct syntax_results columns; /* bound */
    struct slice helpers;          /* bound: the SQL of further entries of WITH, or null */
};

struct syntax_tree {
    struct syntax_tokens tokens;
    enum syntax_emit emit;
    struct syntax_query *query;
    enum syntax_dialect dialect; /* set by the caller */
    bool has_match;              /* it has MATCH_RECOGNIZE; also set after an error */
    bool packs;                  /* set by the caller to allow syntax_expr.packed */
    /* Optional. Gets the tokens and the name of each use of a topic, possibly several times. */
    void (*on_topic)(struct syntax_tree *tree, struct syntax_range range, struct slice name);
    /* Optional. The same for each call without a copy, up to its opening parenthesis. */
    void (*on_call)(struct syntax_tree *tree, struct syntax_range range, struct slice name);
};

/* The caller sets text, arena and error of tree->tokens, and zeroes the rest. A second call with
 * the same tree reuses its tokens. Errors: ERR_INVALID, ERR_NO_MEMORY. */
enum err syntax_tree_parse(struct syntax_tree *tree);
/* The same for a single expression. */
enum err syntax_tree_parse_expr(struct syntax_tree *tree, struct syntax_expr **out);
/* Returns true if expr is a binary operator from the given list, whose entries are separated by
 * spaces. */
bool syntax_tree_is_operator(const struct syntax_expr *expr, const char *words);

struct syntax_printer {
    const struct syntax_tree *tree;
    struct text *out; /* failed is set if out of memory */
    /* Prints every node from its members, in parentheses. Equal expressions then have equal text.
     */
    bool is_canonical;
    /* Optional, with is_canonical. Returns true if it has printed the expression itself. */
    bool (*replace)(void *arg, const struct syntax_expr *expr, struct text *out);
    /* Optional. The same for an item of FROM with its alias; it is not called for joins. */
    bool (*replace_from)(void *arg, const struct syntax_from *from, struct text *out);
    void *arg;
};
/* These print the dialect of select.h: SQLite's, with TUMBLE, HOP, SESSION and LATEST over a name.
 * Unchanged parts are printed as they were written, and a changed result column keeps its name. */
void syntax_tree_print(const struct syntax_printer *printer, const struct syntax_query *query);
void syntax_tree_print_expr(const struct syntax_printer *printer, const struct syntax_expr *expr);
/* Prints an item of FROM with its alias. */
void syntax_tree_print_from(const struct syntax_printer *printer, const struct syntax_from *from);
/* Appends text in the given quotes, which is " for a name and ' for a string. */
void syntax_tree_print_quoted(struct text *out, struct slice text, char quote);
