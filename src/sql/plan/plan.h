// Binds a SELECT: resolves its names, infers its types, and translates it for SQLite.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/plan/meaning.h"
#include "sql/syntax/tree.h"

/* The error for the first name of a.b. */
#define PLAN_NO_TABLE "FROM has no table or alias %s, and no table has a column of that name."

/* The columns that a * over any topic begins with. */
#define PLAN_RECORD_COLUMNS                                                                        \
    "_topic _partition _offset _timestamp _key _value _headers _subject _size"

/* The functions that probe.c calls have this name and the index of their probe. */
#define PLAN_PROBE_PREFIX "leat_probe_"
#define PLAN_PROBES_MAX   64 /* further equalities of expressions only filter */

/* The function that converts both sides of a comparison with _key; see converts_keys. */
#define PLAN_NUMERIC "leat_numeric"

/* The table function and the functions that the SQL of match.c calls. A saved plan shows by the
 * first name that it has a pattern. */
#define PLAN_MATCH_TABLE  "leat_match"
#define PLAN_MATCH_ROW    "leat_match_row"
#define PLAN_MATCH_OUTPUT "leat_match_output"
#define PLAN_MATCHES_MAX  64

/* The letters of the aggregates in the first argument of leat_group_add(); see group.c. */
enum plan_group_kind {
    PLAN_GROUP_COUNT = 'c',
    PLAN_GROUP_DISTINCT = 'd',
    PLAN_GROUP_SUM = 's',
    PLAN_GROUP_TOTAL = 't',
    PLAN_GROUP_AVERAGE = 'a',
    PLAN_GROUP_MIN = '<',
    PLAN_GROUP_MAX = '>',
};

/* A topic or a system table, as the caller describes it. Its memory must outlive the plan. */
struct plan_topic {
    struct slice name; /* exact */
    /* Its fields and the columns of every topic. The event time has time.is_set and the lag 0. */
    struct syntax_results columns;
    bool is_changing;  /* a changing view, or a source with a primary key: FROM means LATEST */
    const size_t *key; /* columns that identify a row of LATEST, besides _key */
    size_t key_count;
    bool has_versions; /* each record is a whole row of its key, or a tombstone */
    size_t tag;        /* for the caller */
};

struct plan_request {
    struct slice text; /* a SELECT, which may end with EMIT */
    struct arena *arena;
    struct syntax_error *error;
    /* Describes the table of a SYNTAX_FROM_TOPIC, for each use. time_column is the column that a
     * window over it names, or null. An error, with its message in diag, ends the binding. */
    enum err (*describe)(void *arg, const struct syntax_from *from, struct slice time_column,
                         const struct plan_topic **out, struct diag *diag);
    void *arg;
    enum syntax_dialect dialect;
    struct slice time_zone; /* of times without an offset; null means UTC */
    /* The declared types of $1, $2 and so on. SYNTAX_ANY asks for an inferred type. */
    const struct syntax_data_type *parameters;
    size_t parameter_count;
    bool has_untyped_parameters; /* none is inferred: their values are converted like fields */
    bool is_ad_hoc;              /* unknown names and functions are left for SQLite to report */
    bool hashes_groups;          /* the caller has the functions that group.c calls */
    bool converts_keys;          /* no field has an affinity for its comparisons with _key */
    enum plan_meaning meaning;
};

/* A column of a topic. A *constant* is equated with a parameter or a value without columns. */
struct plan_constant {
    struct plan_constant *next;
    struct slice topic, column;
};

/* Everything is in the request's arena. */
struct plan {
    struct syntax_tree tree; /* bound; tree.query->columns describes the result */
    struct slice sql;        /* in the dialect of sql/syntax/select.h, without EMIT */
    struct syntax_data_type *parameters;
    size_t parameter_count;
    /* Of an ad-hoc query. A probe is an expression over one topic that a join compares, as SQL. */
    const char *probes[PLAN_PROBES_MAX];
    size_t probe_count;
    const struct match *matches[PLAN_MATCHES_MAX]; /* each MATCH_RECOGNIZE */
    size_t match_count;
    size_t table_count; /* uses of topics and system tables */
    struct plan_constant *constants;
    struct plan_constant
        *key_partners;         /* the numeric fields that meet _key, without their topics */
    const char *warning;       /* about a form that PostgreSQL reads differently, or NULL */
    enum plan_meaning meaning; /* as in the request */
    bool has_groups;           /* it calls the functions of group.c */
    bool has_key_list;         /* an IN compares a field with _key, and may convert its left side */
    bool has_random_column;    /* in a subquery, which SQLite would evaluate at each use */
    bool is_deterministic;     /* it calls nothing like now() or random() */
    bool is_parsed;            /* also set after an error, unless the parser reported it */
};

static inline bool plan_has(const struct plan *plan, enum plan_correction correction)
{
    return plan_meaning_has(plan->meaning, correction);
}

/* Returns true if a string in this bound JSON has its quotes. That of a member has lost them. */
bool plan_document_is_encoded(const struct syntax_expr *expr);
/* Returns true if it comes from a topic's column with is_encoded_field. Such JSON is decoded where
 * PostgreSQL would refuse JSON, so that j + 1 and upper(j) work, and by all operators of the
 * dialect sqlite. */
bool plan_document_is_field(const struct syntax_expr *expr);
/* The same for a JSON column of a result. */
bool plan_document_returns_field(struct syntax_query *query, size_t column);

/* Returns true if a user's function cannot have the name, which is in lower case. */
bool plan_function_is_builtin(struct slice name);

/* Errors, all described in request->error: ERR_INVALID, ERR_NO_MEMORY, and those of describe. */
enum err plan_bind(const struct plan_request *request, struct plan *out);
/* The same for request->text as one expression over the given columns, such as a computed column.
 * describe is not called. The names in the expression have from and column set. */
enum err plan_bind_expr(const struct plan_request *request, const struct syntax_results *columns,
                        struct plan *out, struct syntax_expr **out_expr);
