// The stage PLAN_CLOCK: passes the rows on one side of a bound that moves with the clock.
// SPDX-License-Identifier: Apache-2.0
//
//   'r' value 1 row  ->  the number of copies, and the row
//   'c'              ->  the *cut*: a key of that space. The rows before it are below the bound.
//
// The cut is stored only when it passes a row, so a query in which nothing changes writes nothing.
// It moves in both directions, because the clock of a query's next node may be behind.
#include "sql/operator/chain_core.h"
#include "sql/operator/chain_group.h"

/* The byte after a value places a cut before or after the rows that have this value. */
#define BEFORE_ROWS "\0"
#define AT_ROWS     "\1"
#define AFTER_ROWS  "\2"

struct clock {
    struct text cut;
    struct text goal;
};

static bool passes_lower(const struct operator_node *node)
{
    return node->stage->comparison <= PLAN_LESS_OR_EQUAL;
}

/* Returns the cut at which no row passes. */
static struct slice closed_cut(const struct operator_node *node)
{
    return passes_lower(node) ? SLICE_LITERAL("r") : SLICE_LITERAL("r\377");
}

static struct slice cut_of(struct operator_node *node)
{
    struct slice cut = operator_chain_get(node, SLICE_LITERAL("c"));
    return cut.data ? cut : closed_cut(node);
}

static struct slice key_begin(struct operator_node *node, struct text *out,
                              const struct query_value *value, const char *place)
{
    (void)operator_chain_name(node, out, 'r', SLICE_NULL);
    operator_chain_put_ordered(out, value, NULL);
    text_add(out, slice_make(place, 1));
    return operator_file_bytes(node->task, out);
}

static bool take(struct operator_node *node, const struct operator_delta *row)
{
    if (row->values[0].type == SQLITE_NULL)
        return true;
    (void)key_begin(node, &node->key, &row->values[0], AT_ROWS);
    (void)operator_chain_put_row(node, &node->key, row->bytes);
    struct slice key = operator_file_bytes(node->task, &node->key);
    bool is_lower = slice_compare(key, cut_of(node)) < 0;
    (void)operator_chain_count(node, key, row->weight, row->bytes);
    if (is_lower == passes_lower(node))
        operator_chain_emit_bytes(node, row->bytes, SLICE_NULL, row->weight, &row->origin);
    return true;
}

/* Returns the cut for the present bound, or null after an error. */
static struct slice goal_find(struct operator_node *node)
{
    struct clock *own = node->own;
    enum plan_comparison comparison = node->stage->comparison;
    bool is_after = comparison == PLAN_LESS_OR_EQUAL || comparison == PLAN_GREATER;
    struct slice goal = SLICE_NULL;
    if (operator_chain_step(node, NULL, 0) != SQLITE_ROW) {
        const struct diag reason = node->task->diag;
        operator_file_fail(node->task, ERR_INVALID, reason.text);
    } else if (node->results[0].type == SQLITE_NULL) {
        goal = closed_cut(node);
    } else {
        goal = key_begin(node, &own->goal, &node->results[0], is_after ? AFTER_ROWS : BEFORE_ROWS);
    }
    (void)sqlite3_reset(node->statement);
    return node->task->err ? SLICE_NULL : goal;
}

/* The cut is valid after each row, so a call that has yielded needs no other position. */
static bool flush(struct operator_node *node)
{
    struct clock *own = node->own;
    struct slice goal = goal_find(node);
    if (!goal.data)
        return false;
    struct slice cut =
        operator_chain_name(node, &own->cut, 'r', operator_chain_skip(node, cut_of(node), 1));
    bool is_back = slice_compare(goal, cut) < 0, is_done = true, has_moved = false;
    struct operator_cursor cursor = {
        .node = node, .prefix = SLICE_LITERAL("r"), .from = cut, .is_reverse = is_back};
    while (is_done && operator_chain_next(&cursor) &&
           (slice_compare(cursor.key, goal) < 0) != is_back) {
        if (is_back && !has_moved && slice_equal(cursor.key, cut))
            continue; /* a row at the cut is not before it */
        struct slice row = cursor.value;
        int64_t count = query_values_take_integer(&row);
        operator_chain_check(node, row);
        operator_chain_emit_bytes(node, row, SLICE_NULL,
                                  is_back == passes_lower(node) ? -count : count, NULL);
        text_clear(&own->cut);
        text_add(&own->cut, cursor.key);
        text_add(&own->cut, slice_make(BEFORE_ROWS, !is_back));
        has_moved = true;
        is_done = !operator_chain_must_yield(node);
    }
    operator_chain_stop(&cursor);
    if (has_moved)
        operator_chain_set(node, SLICE_LITERAL("c"),
                           is_done ? goal : operator_file_bytes(node->task, &own->cut));
    return is_done && !node->task->err;
}

static void deinit(struct operator_node *node)
{
    struct clock *own = node->own;
    text_deinit(&own->cut);
    text_deinit(&own->goal);
}

const struct operator_stage_ops operator_chain_clock_ops = {
    .own_size = sizeof(struct clock),
    .take = take,
    .flush = flush,
    .deinit = deinit,
};
