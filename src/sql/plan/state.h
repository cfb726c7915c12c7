// The state of the binder, and the functions that its files share.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <setjmp.h>

#include "sql/plan/plan.h"
#include "sql/plan/scope.h"

enum binder_limit {
    BINDER_COLUMNS_MAX = 2000, /* of a result, as in SQLite */
    BINDER_PARAMETERS_MAX = 32766,
    BINDER_USING_MAX = 200,    /* SQLite nests expressions no deeper */
    BINDER_WORK_MAX = 1 << 27, /* comparisons of names, and bytes of copied expressions times 32 */
    BINDER_GROUP_WORK_MAX = 1 << 18, /* bytes of compared expressions; beyond it, SQLite sorts */
};

#define BINDER_TYPE(name) ((struct syntax_data_type){.kind = SYNTAX_##name})
#define BINDER_CONDITION  ((struct syntax_data_type){.kind = SYNTAX_BOOLEAN, .is_numeric = true})
#define BINDER_TIMESTAMP(digits)                                                                   \
    ((struct syntax_data_type){.kind = SYNTAX_TIMESTAMP, .precision = (uint8_t)(digits)})
#define BINDER_MILLIS                                                                              \
    ((struct syntax_data_type){.kind = SYNTAX_TIMESTAMP, .precision = 3, .is_numeric = true})

/* The effect of USING on a column. */
struct binder_merge {
    bool is_skipped;           /* by * and by names without a table */
    struct syntax_expr *value; /* stands for the column there, or NULL */
    size_t turn;               /* the scope's count of merges when USING last merged it */
};

/* A column in the order of a * without a table. */
struct binder_place {
    struct binder_place *next;
    struct binder_item *item;
    size_t column;
};

/* The first columns of json_each. */
enum binder_each_column { BINDER_EACH_KEY, BINDER_EACH_VALUE };

/* An item of FROM as names see it. */
struct binder_item {
    struct binder_item *next;
    struct syntax_from *from;
    struct slice name;
    struct slice join_name;      /* the alias of a join in parentheses around it, or null */
    struct binder_merge *merges; /* one for each column */
    /* If set, the item has these columns in place of those of from, such as x of UNNEST(a) t(x). */
    struct syntax_results renamed;
    const struct binder_entries *entries; /* of a function such as jsonb_each; otherwise NULL */
    bool is_object;                       /* UNNEST with names for a key and a value */
    bool is_packed; /* a lateral subquery, whose rows are JSON arrays in SQLite */
};

/* A field that a join compares with a field of another stream and an INTERVAL. */
struct binder_span {
    struct binder_span *next;
    const struct syntax_from *from;
    struct slice name;
};

struct binder_scope {
    struct binder_scope *outer;
    struct syntax_core *core;
    struct binder_item *items;
    size_t item_count;
    struct binder_place *places, **place_end; /* only in the dialect postgres */
    size_t turn;
    /* The values of the select list, once it is bound, before a compound has converted them. */
    struct syntax_expr **results;
    size_t use_count;     /* of its columns */
    bool joins_documents; /* by USING or NATURAL, which must become ON to convert them */
    bool must_qualify;    /* SQLite sees columns in it that the query does not */
    bool has_window;      /* GROUP BY has Flink's TUMBLE, HOP or SESSION */
    bool is_condition;    /* WHERE or ON is being bound */
    bool is_of_match;     /* MEASURES or DEFINE is being bound */
    struct binder_span *spans;
};

/* A WITH query that is being bound. */
struct binder_recursion {
    struct binder_recursion *outer;
    struct syntax_from *from;
    bool is_used;
};

/* These two lists outlive a pass. */
struct binder_use {
    struct binder_use *next;
    const struct plan_topic *topic;
};
struct binder_field {
    struct binder_field *next;
    struct slice topic, name;
};

/* An item of FROM, or else a SELECT, whose SQL is written when the whole query is bound. */
struct binder_deferred {
    struct binder_deferred *next;
    struct syntax_from *from;
    struct syntax_core *core;
    const struct syntax_order *order; /* of that SELECT */
    struct syntax_query *joins_of;    /* if set, the core's outer joins are due, not its groups */
    bool has_only_keys;               /* its joins stay, and only its calls of PLAN_NUMERIC move */
};

/* A use of a plain view in an ad-hoc query. */
struct binder_view {
    struct binder_view *next;
    const struct syntax_from *from;
};

struct binder {
    const struct plan_request *request;
    struct plan *plan;
    enum syntax_dialect dialect; /* a plain view has its own */
    struct binder_scope *scope;
    struct binder_recursion *recursion;
    struct binder_view *views;
    size_t view_count;
    bool is_in_view;
    struct binder_use *uses, **use_next;
    struct binder_field *fields;
    struct binder_deferred *deferred, **deferred_end;
    struct slice time_column; /* that a window names in the item that is being bound */
    size_t work;
    size_t group_work;
    size_t random_count; /* of the calls such as random() that have been bound */
    size_t call_depth;   /* of the deepest expansion of a function in the current argument */
    bool has_collation;  /* the statement has the word COLLATE */
    bool needs_pass;     /* a field or the type of a parameter became known too late */
    struct text scratch;
    enum err err;
    enum syntax_fault fault; /* of the refusal that follows */
    jmp_buf exit;
};

/* --- node.c: errors, memory and changes of the tree. Errors leave through binder->exit. --- */

_Noreturn void plan_node_exit(struct binder *binder, enum err err);
_Noreturn void plan_node_refuse(struct binder *binder, struct syntax_range range,
                                const char *format, ...) PRINTF_LIKE(3, 4);
void *plan_node_array(struct binder *binder, size_t count, size_t size);
void plan_node_charge(struct binder *binder, size_t work);
/* Returns a copy of binder->scratch, and clears it. */
struct slice plan_node_take_text(struct binder *binder);
struct slice plan_node_format(struct binder *binder, const char *format, ...) PRINTF_LIKE(2, 3);
struct slice plan_node_source(const struct binder *binder, struct syntax_range range);
/* Returns true if the name is in the list, which is separated by spaces. */
bool plan_node_is(struct slice name, const char *words);
size_t plan_node_count(const struct syntax_expr *list);
/* If items of the list have no nodes, asks for a pass in which they have, so that they can change.
 */
void plan_node_unpack(struct binder *binder, const struct syntax_expr *list);
/* Returns true if the bound expression names a column or has a subquery. */
bool plan_node_has_columns(const struct syntax_expr *expr);
bool plan_node_is_null(const struct syntax_expr *expr);
/* These return the text of a literal, with its sign or without its quotes, or null. */
struct slice plan_node_number(struct binder *binder, const struct syntax_expr *expr);
struct slice plan_node_string(struct binder *binder, const struct syntax_expr *expr);
struct syntax_expr *plan_node_literal(struct binder *binder, struct slice text);
struct syntax_expr *plan_node_quoted(struct binder *binder, struct slice text);
struct syntax_expr *plan_node_name(struct binder *binder, struct slice table, struct slice name);
/* The copy shares its operands with the original, so only its root may be changed. */
struct syntax_expr *plan_node_copy(struct binder *binder, const struct syntax_expr *expr);
/* The functions below change a node in place. It keeps its successor, its alias and its range. */
void plan_node_replace(struct syntax_expr *expr, const struct syntax_expr *by);
/* Makes the old node the only operand of a new one without a type. */
void plan_node_enclose(struct binder *binder, struct syntax_expr *expr, enum syntax_expr_kind kind,
                       const char *text);
void plan_node_call(struct binder *binder, struct syntax_expr *expr, const char *function);
void plan_node_operate(struct binder *binder, struct syntax_expr *expr, const char *sign,
                       const char *literal);
void plan_node_append(struct syntax_expr *expr, struct syntax_expr *operand);
void plan_node_append_integer(struct binder *binder, struct syntax_expr *expr, int64_t integer);
void plan_node_append_zone(struct binder *binder, struct syntax_expr *expr);

/* --- type.c --- */

/* Returns true if SQLite would misread a value of the type. */
bool plan_type_is_encoded(struct syntax_data_type type);
const char *plan_type_name(struct syntax_data_type type);
struct syntax_data_type plan_type_decimal(int digits, int scale);
/* Returns the DECIMAL that holds an integer, a DECIMAL or a numeric literal, and otherwise ANY. */
struct syntax_data_type plan_type_exact(struct binder *binder, const struct syntax_expr *expr);
bool plan_type_has_micros(struct binder *binder, const struct syntax_expr *expr);
/* Gives a parameter without a type this one. Returns false for any other expression. */
bool plan_type_infer(struct binder *binder, struct syntax_expr *expr, struct syntax_data_type type);
/* Converts values that are alternatives, and returns their type. */
struct syntax_data_type plan_type_unify(struct binder *binder, struct syntax_expr **list,
                                        size_t count);
/* These convert values so that SQLite compares them correctly. The first gives times one unit. */
void plan_type_align(struct binder *binder, struct syntax_expr **list, size_t count);
void plan_type_compare(struct binder *binder, struct syntax_expr **list, size_t count);
/* Notes the fields that may be the times of a join, before its conditions are bound. */
void plan_type_find_spans(struct binder *binder, const struct syntax_from *from,
                          const struct syntax_expr *condition);
/* Lets a value without a type be an ISO 8601 string where milliseconds are expected. */
void plan_type_accept_iso(struct binder *binder, struct syntax_expr *expr);

/* --- cast.c --- */

/* Lets a JSON path find the members of the value whose names are written with escapes. */
void plan_cast_plain_names(struct binder *binder, struct syntax_expr *json,
                           const struct syntax_expr *paths);
/* Converts a value. Between types that are not encoded, only BOOLEAN needs a conversion. */
void plan_cast_to(struct binder *binder, struct syntax_expr *expr, struct syntax_data_type type,
                  bool is_try);
/* These leave a value unchanged unless it is encoded. */
void plan_cast_text(struct binder *binder, struct syntax_expr *expr);
void plan_cast_number(struct binder *binder, struct syntax_expr *expr);
void plan_cast_json(struct binder *binder, struct syntax_expr *expr);
void plan_cast_condition(struct binder *binder, struct syntax_expr *expr);
void plan_cast_bind(struct binder *binder, struct syntax_expr *cast);

/* --- expr.c, arithmetic.c and call.c --- */

void plan_expr_bind(struct binder *binder, struct syntax_expr *expr);
void plan_expr_bind_condition(struct binder *binder, struct syntax_expr *expr);
/* The operands of these two are bound. */
void plan_arithmetic_bind(struct binder *binder, struct syntax_expr *expr);
void plan_arithmetic_decimal(struct binder *binder, struct syntax_expr *expr, char sign);
/* Replaces bound arithmetic over literals, such as 0.06 + 0.01, by the literal of its exact value.
 * Returns false for an INTEGER and for any other expression. */
bool plan_arithmetic_fold(struct binder *binder, struct syntax_expr *expr);
void plan_call_bind(struct binder *binder, struct syntax_expr *call);
/* Returns the column that gives a bound value its affinity, through subqueries, or NULL. */
const struct syntax_result *plan_expr_column_behind(const struct syntax_expr *value);
/* The operand is bound. */
void plan_expr_bind_cast(struct binder *binder, struct syntax_expr *cast);

/* --- function.c --- */

/* Replaces a call that has a copy by its bound body. */
void plan_function_bind(struct binder *binder, struct syntax_expr *call);
/* Replaces a parameter in such a body by its origin. */
void plan_function_take_argument(struct binder *binder, struct syntax_expr *expr);

/* --- array.c: each returns false unless the array is written as in PostgreSQL, '{1,2}' --- */

/* Makes x = ANY(array) an IN with a list. x is bound. */
bool plan_array_list(struct binder *binder, struct syntax_expr *in);
/* Makes a cast to a type such as bigint[] a JSON array. */
bool plan_array_cast(struct binder *binder, struct syntax_expr *cast);

/* --- idiom.c: the operands are bound --- */

/* These precede the binding of the operator or the call. */
void plan_idiom_arithmetic(struct binder *binder, struct syntax_expr *expr);
void plan_idiom_comparison(struct binder *binder, const struct syntax_expr *operands);
void plan_idiom_call(struct binder *binder, struct syntax_expr *call);
/* Some drivers write bytes and intervals as plain strings. These convert such a literal where it is
 * compared with bytes, or added to a time. */
void plan_idiom_bytes(struct binder *binder, struct syntax_expr *expr);
void plan_idiom_interval(struct binder *binder, const struct syntax_expr *time,
                         struct syntax_expr *expr);
/* Returns true for a value that can be a number in one record, and a string in the next. */
bool plan_idiom_is_open(const struct syntax_expr *expr);
/* Lets a string that has no type of its own be a number beside a value without a type, if that
 * value is one. list has the value that is compared with the others, and then these. For IN, the
 * second function adds the numbers to the list, so that an index still applies. The third makes an
 * equality such an IN. */
void plan_idiom_adapt(struct binder *binder, struct syntax_expr **list, size_t count, bool is_list);
void plan_idiom_extend_list(struct binder *binder, struct syntax_expr *in);
void plan_idiom_make_list(struct binder *binder, struct syntax_expr *expr);
/* The same for a string before IN, and a column of its subquery. */
void plan_idiom_adapt_column(struct binder *binder, struct syntax_expr *column,
                             const struct syntax_expr *string);
/* Follows the binding of round() over a number that is not a DECIMAL. */
void plan_idiom_round(struct binder *binder, struct syntax_expr *call);
/* Makes timezone(zone, time) read the fields of the time in the zone. */
void plan_idiom_localize(struct binder *binder, struct syntax_expr *call);
bool plan_idiom_is_interval(const struct binder *binder, const struct syntax_expr *expr);
/* Returns true if it has replaced the cast by a literal. */
bool plan_idiom_bytea(struct binder *binder, struct syntax_expr *cast);

/* Returns the expression that defines a subquery's column, or the expression itself. */
const struct syntax_expr *plan_idiom_origin(const struct syntax_expr *expr);

/* --- dialect.c: these do nothing in the dialect sqlite --- */

bool plan_dialect_is_on(const struct binder *binder);
/* These convert string literals, and refuse other text, beside numbers and booleans, in a
 * condition, and in arithmetic. */
void plan_dialect_align(struct binder *binder, struct syntax_expr **list, size_t count);
void plan_dialect_condition(struct binder *binder, struct syntax_expr *expr);
void plan_dialect_operands(struct binder *binder, struct syntax_expr *expr);
/* Returns true if SQLite's CAST is not right for the types. The next two then convert the value. */
bool plan_dialect_converts(const struct binder *binder, struct syntax_data_type from,
                           enum syntax_type to);
void plan_dialect_text(struct binder *binder, struct syntax_expr *expr);
void plan_dialect_number(struct binder *binder, struct syntax_expr *expr, enum syntax_type kind,
                         bool is_try);
/* Applies the limit of a type such as VARCHAR(3) or int2 to the result of a cast. */
void plan_dialect_limit(struct binder *binder, struct syntax_expr *expr, struct slice type_name,
                        bool is_try);
/* Makes a bound operator over numbers fail on an overflow or a division by zero. */
void plan_dialect_arithmetic(struct binder *binder, struct syntax_expr *expr);
/* Makes a bound AND or OR skip a right operand that may fail, if the left one decides. */
void plan_dialect_logic(struct binder *binder, struct syntax_expr *expr);
/* Makes a bound scalar subquery fail if it has several rows. */
void plan_dialect_subquery(struct binder *binder, struct syntax_expr *expr);
/* These precede the binding of the operator or the call, and return true if they have bound it. */
bool plan_dialect_binary(struct binder *binder, struct syntax_expr *expr);
bool plan_dialect_call(struct binder *binder, struct syntax_expr *call);
void plan_dialect_result(struct binder *binder, struct syntax_expr *call);
/* Gives an item of the select list, which is not bound yet, the alias that names its column. */
void plan_dialect_name(struct binder *binder, struct syntax_expr *item);
/* Restores SQLite's place of NULL for a bound key that is never NULL. */
void plan_dialect_order(const struct binder *binder, struct syntax_order *order);
void plan_dialect_compound(struct binder *binder, const struct syntax_query *query);

/* --- nested.c --- */

/* Returns true for an undeclared field that its schema calls a date or a time. */
bool plan_nested_is_time(const struct syntax_expr *expr);
/* Gives such a value that type. */
void plan_nested_reveal(struct binder *binder, struct syntax_expr *expr);
/* Returns the shape that all values of the list have, apart from NULL, if any. */
struct syntax_shape plan_nested_common(struct syntax_expr *const *list, size_t count);
/* Makes the bound argument of UNNEST(x) AS t(key, value) fail if it is an array. */
void plan_nested_need_object(struct binder *binder, struct syntax_expr *expr);

/* Returns true if the joins of the current scope may lose their USING. */
bool plan_outer_must_qualify(const struct binder *binder);
/* Notes a bound SELECT of the query, whose outer joins plan_outer_write() rewrites later. */
void plan_outer_note(struct binder *binder, const struct binder_scope *scope,
                     struct syntax_query *query);
void plan_outer_write(struct binder *binder, const struct binder_deferred *noted);
/* Returns true for JSON and booleans, whose marks a temporary table of SQLite loses. */
bool plan_probe_is_marked(const struct syntax_result *column);

/* Returns true for a value that is json or jsonb in PostgreSQL, and not an array. */
bool plan_document_is(const struct syntax_expr *expr);
/* These decode a value for which plan_document_is_field() holds. The second does so if another
 * value of the list is not JSON. In a comparison, a string literal and ANY count as JSON. */
void plan_document_decode(struct binder *binder, struct syntax_expr *expr);
void plan_document_decode_mixed(struct binder *binder, struct syntax_expr **list, size_t count,
                                bool compares);
/* Returns true for JSON that another expression has computed, and whose mark may be lost. */
bool plan_document_is_passed(const struct binder *binder, const struct syntax_expr *expr);
/* In the dialect postgres, a literal is JSON if one of its alternatives is. */
void plan_document_align(struct binder *binder, struct syntax_expr **list, size_t count);
/* Gives equal documents the same text, in which a string has its quotes. */
void plan_document_normalize(struct binder *binder, struct syntax_expr *expr);
/* These apply that where it matters: in a bound key, in the operands of = or IN, and in the
 * groups, the DISTINCT and the set operations of a bound query. */
void plan_document_key(struct binder *binder, struct syntax_expr *expr);
void plan_document_compare(struct binder *binder, struct syntax_expr *comparison);
void plan_document_select(struct binder *binder, struct syntax_query *query);
/* Marks the results that are such JSON, which a view would otherwise store as strings. */
void plan_document_mark(struct binder *binder, struct syntax_query *query);

/* Returns NULL unless the name is that of a table function of PostgreSQL over JSON. */
const struct binder_entries *plan_entries_find(struct slice name);
/* Gives such an item its columns, and turns it into json_each. */
void plan_entries_bind(struct binder *binder, struct binder_item *item);
/* Converts its bound argument for json_each. */
void plan_entries_convert(struct binder *binder, const struct binder_entries *entries,
                          struct syntax_expr *argument);

/* Applies the names of a path to a bound value that holds JSON. */
void plan_nested_follow(struct binder *binder, struct syntax_expr *expr, const struct slice *names,
                        size_t count);
void plan_nested_subscript(struct binder *binder, struct syntax_expr *expr);
/* Gives an element of an array or a map of this shape its type. */
void plan_nested_element(struct binder *binder, struct syntax_expr *expr,
                         struct syntax_shape shape);
/* Returns the shape of a member, or with a null name that of the elements. */
struct syntax_shape plan_nested_shape(struct binder *binder, struct syntax_shape shape,
                                      struct slice name);
/* Returns true for the shape of an undeclared object or array. */
bool plan_nested_is_sampled(struct syntax_shape shape);
bool plan_nested_is_array(struct syntax_shape shape);
/* Returns the number of a row's members, or 0, and stores the first names. */
size_t plan_nested_members(struct binder *binder, struct syntax_shape shape, struct slice *out,
                           size_t count_max);

/* --- order.c: the values are bound --- */

bool plan_order_is_inner_time(const struct syntax_expr *expr);
/* These precede any comparison; <, > and BETWEEN; and + and -. */
void plan_order_compare(struct binder *binder, struct syntax_expr **list, size_t count);
void plan_order_rank(struct binder *binder, struct syntax_expr *operands);
void plan_order_compute(struct binder *binder, struct syntax_expr *a, struct syntax_expr *b);
/* Returns true if the second function changes a key of ORDER BY. */
bool plan_order_needs_key(const struct binder *binder, const struct syntax_expr *expr);
void plan_order_key(struct binder *binder, struct syntax_expr *expr);
/* Makes min() or max() of such a value choose by its key. */
void plan_order_extreme(struct binder *binder, struct syntax_expr *call);
/* Makes a bound greatest() or least() of JSON compare by value. */
void plan_order_choose(struct binder *binder, struct syntax_expr *call);

/* --- name.c --- */

/* Returns the index of the first column of that name, or SIZE_MAX. */
size_t plan_name_find(struct binder *binder, const struct syntax_results *columns,
                      struct slice name);
/* Returns a bound name for a column of the item, and marks the column as used. */
struct syntax_expr *plan_name_column(struct binder *binder, struct binder_item *item,
                                     size_t column);
/* Notes a field that an open item may have. Returns false if no single topic is its source. */
bool plan_name_add_field(struct binder *binder, const struct syntax_from *from, struct slice name);
/* Makes an alias or a number a copy of the result column that it means. */
void plan_name_refer(struct binder *binder, struct syntax_expr *expr, size_t column);
size_t plan_name_find_alias(struct binder *binder, const struct binder_scope *scope,
                            struct slice name);
/* Returns the shape of a column or a path that is not bound yet. */
struct syntax_shape plan_name_shape(struct binder *binder, const struct syntax_expr *expr);
void plan_name_bind(struct binder *binder, struct syntax_expr *expr);
struct syntax_results *plan_name_columns(struct binder_item *item);
bool plan_name_is_item(const struct binder_item *item, struct slice table);

/* --- distinct.c and rollup.c: the query is bound. order may be NULL. --- */

void plan_distinct_apply(struct binder *binder, struct syntax_query *query);
void plan_rollup_apply(struct binder *binder, struct syntax_core *core,
                       const struct syntax_order *order);

/* --- group.c --- */

/* Returns a text that is the same for bound expressions that differ only in their spelling. */
struct slice plan_group_text(struct binder *binder, const struct syntax_expr *expr);
/* Defers the scope's SELECT, which is bound, if it may use a hash table. order may be NULL. */
void plan_group_note(struct binder *binder, const struct binder_scope *scope,
                     const struct syntax_order *order);
void plan_group_write(struct binder *binder, struct syntax_core *core,
                      const struct syntax_order *order);

/* --- match.c, match_reference.c and match_affinity.c --- */

/* Turns an item with MATCH_RECOGNIZE into a bound subquery. */
void plan_match_bind(struct binder *binder, struct syntax_from *from);
/* Returns false unless the call is FIRST, PREV or the like in that clause. */
bool plan_match_bind_call(struct binder *binder, struct syntax_expr *call);
/* Follows the binding of an operator, and converts the operands of some comparisons. */
void plan_match_compare(struct binder *binder, struct syntax_expr *expr);
void plan_match_write(const struct syntax_printer *printer, const struct syntax_match *clause);

/* --- probe.c --- */

/* Adds the probes and the constants of the scope's conditions, which are bound, to the plan. */
void plan_probe_add(struct binder *binder);

/* --- from.c, window.c and query.c --- */

/* Binds an item that is not a join, and gives it its columns. */
void plan_from_bind_table(struct binder *binder, struct syntax_from *from);
/* Adds the items to the scope. */
void plan_from_bind(struct binder *binder, struct syntax_from *from);
void plan_from_bind_conditions(struct binder *binder, struct syntax_from *from);
/* Gives an item the result columns of its query, with unique names. */
void plan_from_take_columns(struct binder *binder, struct syntax_from *from,
                            const struct syntax_results *results);
void plan_from_use(struct syntax_from *from, size_t column);
void plan_window_bind(struct binder *binder, struct syntax_from *from);
/* Turns Flink's GROUP BY TUMBLE(...) into an item of FROM. Returns false if there is none. */
bool plan_window_from_group(struct binder *binder, struct syntax_core *core);
/* Adds an entry for plan_window_write(). */
void plan_window_defer(struct binder *binder, struct binder_deferred entry);
void plan_window_write(struct binder *binder);
void plan_query_bind(struct binder *binder, struct syntax_query *query);
/* Makes the select list equal to the result columns, so that it has no *. */
void plan_query_expand(struct syntax_core *core);
/* Keeps SQLite from merging a subquery with its user, and from copying conditions into it. */
void plan_query_fence(struct binder *binder, struct syntax_query *query);
/* Returns a bound SELECT of each column of a bound query. */
struct syntax_query *plan_query_enclose(struct binder *binder, struct syntax_query *query);
