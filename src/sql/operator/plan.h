// The state of the planner, shared by its files.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/operator/state.h"
#include "sql/query/topic.h"

#define OPERATOR_PLAN_ONLY_TOPICS                                                                  \
    "A continuous query reads only topics, json_each and json_tree. "                              \
    "Put a topic name that contains a dot in double quotes."
#define OPERATOR_PLAN_UNKNOWN_FIELDS 1 /* the tag of a struct plan_topic without any field */
#define OPERATOR_PLAN_ONE_TIME                                                                     \
    "The time of this topic is %s. A topic has one time, which its source declares with "          \
    "WATERMARK."
#define OPERATOR_PLAN_NO_FIELD                                                                     \
    "The newest records have no field %s. It is NULL in records that lack it."

/* The caller sets request or loaded, and deinitializes the arena after operator_plan_bind(). */
struct operator_binding {
    const struct operator_plan_request *request;
    struct operator_plan *loaded; /* a plan of version 1, whose inputs describe the topics */
    struct arena arena;
    struct plan bound;
    enum plan_meaning meaning;
    /* An event time may be ISO 8601. It is converted only if the query needs it as a time. */
    bool has_iso_time;
    bool has_window;
    bool converts_times;
    bool is_rewritten; /* bound.sql differs from the statement's SELECT */
    bool is_extended;  /* version 1 cannot express the plan */
    /* A topic has one event time in a chain, which its first window or span names. */
    struct operator_time {
        struct operator_time *next;
        struct slice topic;
        struct slice column;
    } * times;
    bool is_out_of_memory; /* a time could not be noted */
    bool is_chain;         /* the statement is bound for a chain */
    struct plan_chain chain;
};

/* The planner records its first error in err, and does nothing useful after it. */
struct operator_planner {
    struct operator_plan *plan;
    const struct operator_plan_request *request; /* NULL when a saved plan is loaded */
    struct slice saved;                          /* its unread part */
    struct operator_binding *binding;            /* may be NULL */
    int64_t version;                             /* of the saved form */
    struct slice layout; /* of the groups of an earlier plan, or null; see plan_keep.c */
    struct slice stages; /* of a chain, or the operator of version 5, as they are saved */
    const struct operator_plan *views[OPERATOR_INPUTS_MAX]; /* that write the inputs, or NULL */
    struct query_meter *meter;
    struct syntax_select select; /* its tokens also take the errors */
    /* These are for sql/frozen. */
    operator_frozen_fn frozen;
    const struct syntax_token *list;
    const struct syntax_block *top;
    struct frozen_edit *edits;   /* one for each token */
    struct syntax_table *stream; /* the first table that is a stream */
    struct text signature;
    struct operator_connection connection;
    enum err err;
};

/* plan.c */
/* Makes or loads a plan. The caller sets the first members of the planner, and its version. */
enum err operator_plan_make(struct operator_planner *planner, struct slice text,
                            struct operator_plan **out, struct syntax_error *error);
/* Appends an input, and gives it no fields yet. */
void operator_plan_input_add(struct operator_planner *planner, struct slice name);
void operator_plan_source_describe(struct operator_planner *planner, struct operator_source *source,
                                   const struct operator_topic *topic);
/* Makes the name a field unless it is a column. A refusal has the position of the token. */
void operator_plan_field_add(struct operator_planner *planner, struct operator_source *source,
                             uint32_t at, const char *name);
/* Sets the time column of an input, and takes the watermark of its view if that applies. */
void operator_plan_source_time(struct operator_planner *planner, size_t index);
/* Returns how far a column of a view may be below the view's watermark, or -1 without a bound. */
int64_t operator_plan_view_lag(const struct operator_plan *view, const char *name);
/* Returns the column for which a view, or NULL, gives its watermark. Null stands for _timestamp. */
struct slice operator_plan_view_time(const struct operator_plan *view);
/* Completes pass, fold, hold or rank from its SQL. stream is the input that a copy copies. */
void operator_plan_complete(struct operator_planner *planner, size_t stream);
/* Notes that queries can look the rows of a changing view up by this field. */
void operator_plan_mark_field(struct operator_plan *plan, const char *name);
/* Adds the numbers of such an operator to the signature, and sets it. */
void operator_plan_sign_operator(struct operator_planner *planner);
/* Sets the plan's signature from the planner's. */
void operator_plan_sign(struct operator_planner *planner);

/* plan_table.c */
/* Makes the fields that identify the rows of a view the key of its topic, if there are such. */
enum err operator_plan_adopt_key(const struct operator_plan *view, struct arena *arena,
                                 struct plan_topic *topic);

/* plan_explain.c */
/* Writes the first rows, and reserves one for each stage. */
void operator_plan_explain_inputs(struct operator_planner *planner, size_t stage_count);
void operator_plan_explain(struct operator_planner *planner, const char *name, const char *value);
void operator_plan_explain_output(struct operator_planner *planner);
/* Writes all rows for pass, fold, hold and rank. */
void operator_plan_explain_operator(struct operator_planner *planner);

/* plan_sql.c */
#define OPERATOR_REFUSE(planner, at, ...)                                                          \
    ((planner)->err = (planner)->err                                                               \
                          ? (planner)->err                                                         \
                          : syntax_token_fail(&(planner)->select.tokens, at, __VA_ARGS__))
void operator_plan_no_memory(struct operator_planner *planner);
/* Records the error of the meter, or that of a result code of SQLite. */
void operator_plan_fail(struct operator_planner *planner, int result);
void *operator_plan_allocate(struct operator_planner *planner, size_t count, size_t size);
/* These return strings in the plan's arena, or "" after an error. */
const char *operator_plan_keep(struct operator_planner *planner, struct text *take_text);
const char *operator_plan_format(struct operator_planner *planner, const char *format, ...)
    PRINTF_LIKE(2, 3);
/* Returns the index of a column of an input, or -1. */
int operator_plan_column(const struct operator_source *source, const char *name);
void operator_plan_connect(struct operator_planner *planner);
/* Returns NULL after an error. The caller finalizes the statement. */
sqlite3_stmt *operator_plan_prepare(struct operator_planner *planner, const char *sql);
/* Appends the definition of a column that has the type of a result column. */
void operator_plan_add_column(struct operator_planner *planner, const char *name,
                              sqlite3_stmt *statement, int column);
/* Sets the roles and the labels of the result columns from their names. */
void operator_plan_set_roles(struct operator_planner *planner);

/* plan_keep.c: the columns or the aggregates of a group */
#define OPERATOR_SLOT_COLUMN (-1)
struct operator_slots {
    struct operator_slot {
        struct slice sql; /* identifies it */
        const char *scan; /* its expression in the scan, or NULL if that is sql */
        int function;     /* enum operator_function, or OPERATOR_SLOT_COLUMN */
        bool is_usable;   /* it has been kept up to date */
        bool is_used;
    } list[OPERATOR_TERMS_MAX];
    size_t count;
    size_t own_count; /* the inherited slots begin here, and end at kept_count */
    size_t kept_count;
};
/* Adds the slots of an earlier plan's layout, which may be null, that follow the present ones. */
void operator_plan_keep_begin(struct slice layout, bool is_columns, struct operator_slots *out);
/* Finds or adds a slot. Returns OPERATOR_TERMS_MAX if there are too many. */
size_t operator_plan_keep_slot(struct operator_slots *slots, int function, const char *sql);
/* Sets the functions, the layout, the scan and the columns of leat_row. head and tail are the parts
 * of the scan before its SELECT and after its results. */
void operator_plan_keep_end(struct operator_planner *planner, const struct operator_slots *columns,
                            const struct operator_slots *calls, const char *head, const char *tail);
/* Take and put the inherited layout at the start of a saved plan. It is null if there is none. */
struct slice operator_plan_keep_take(struct slice *saved);
void operator_plan_keep_put(struct slice layout, struct text *out);

/* plan_bind.c */
/* Fills empty fields with those of a topic. Errors: ERR_NO_MEMORY. */
enum err operator_plan_describe(struct operator_binding *binding,
                                const struct operator_topic *topic, struct slice name,
                                struct query_fields *fields);
enum err operator_plan_bind(struct operator_binding *binding,
                            const struct syntax_statement *statement, struct syntax_error *error);
/* Binds the request's statement again, with the noted times, and builds its stages. */
enum err operator_plan_bind_chain(struct operator_binding *binding, struct syntax_error *error);
/* The first column that is noted for a topic counts. A null column is ignored. */
void operator_plan_note_time(struct operator_binding *binding, struct slice topic,
                             struct slice column);
/* Returns the noted column, or null. */
struct slice operator_plan_time_of(const struct operator_binding *binding, struct slice topic);
/* Marks the fields of a fold or a rank that are its terms. The place is left out, so that a lookup
 * can ask for all rows of a key. */
void operator_plan_mark_terms(struct operator_plan *plan, const struct syntax_core *top);
/* Refuses a column of the plan that comes from a * without known fields. */
void operator_plan_check_star(struct operator_planner *planner, const struct syntax_query *query,
                              size_t column, size_t result);
/* Sets the types and lags of the columns, and the types of the keys. */
void operator_plan_annotate(struct operator_planner *planner,
                            const struct operator_binding *binding);
/* Gives the fields of the output the types of their columns, for the queries that read them. */
void operator_plan_type_fields(struct operator_plan *plan);

/* direct.c */
/* Sets plan->direct if the scan has its form. */
void operator_direct_plan(struct operator_planner *planner);

/* plan_fit.c */
/* Returns true if pass, fold, hold and rank would evaluate the query wrongly. */
bool operator_plan_is_misfit(const struct syntax_tree *tree);

/* plan_trace.c */
/* Returns operator_column.lag_ms for a result column. */
int64_t operator_plan_lag(const struct operator_plan *plan, const struct syntax_query *query,
                          size_t column);
/* Returns true if the column shows that the result has a * over a topic without known fields. */
bool operator_plan_has_empty_star(const struct syntax_query *query, size_t column);
/* Returns operator_column.mark for a result column. */
uint8_t operator_plan_mark(const struct operator_plan *plan, const struct syntax_query *query,
                           size_t column);

/* plan_saved.c */
void operator_plan_save(struct operator_planner *planner);
void operator_plan_load_source(struct operator_planner *planner, size_t input);
void operator_plan_load_types(struct operator_planner *planner);
/* Ends the loading of a plan whose bytes are wrong. */
void operator_plan_damage(struct operator_planner *planner);
/* Allocates plan->key_types with operator_plan_key_count() entries. Returns NULL after an error. */
struct syntax_data_type *operator_plan_key_types(struct operator_planner *planner);
size_t operator_plan_key_count(const struct operator_plan *plan);

/* plan_stages.c */
/* Appends an input with the fields of its topic. */
void operator_plan_input_describe(struct operator_planner *planner, struct slice name);
/* Makes the name a field unless it is a column, with a note for the creator. */
void operator_plan_field_name(struct operator_planner *planner, struct operator_source *source,
                              const char *name);
/* Gives the plan the result columns of the bound tree. */
void operator_plan_columns_describe(struct operator_planner *planner);
/* Makes a plan of version 3 or later from the binding, or loads one. */
void operator_plan_stages(struct operator_planner *planner);

/* plan_fast.c and plan_fast_saved.c. ERR_INVALID has no message if the query needs a chain. */
void operator_plan_fast(struct operator_planner *planner);
void operator_plan_fast_load(struct operator_planner *planner);

/* plan_chain.c */
void operator_plan_chain_save(const struct plan_chain *chain, struct text *out);
/* Loads the stages and completes the plan, which has its statement, inputs, fields, time columns
 * and result columns. Sets planner->saved to null if the bytes are damaged. */
void operator_plan_chain(struct operator_planner *planner, struct slice saved);
