// Tracks the window to which the rows of a relation belong.
// SPDX-License-Identifier: Apache-2.0
//
// DISTINCT, LIMIT, OVER and the operators of sets apply to each window, as they do in the operator
// hold. Their stages therefore get the bounds of that window as further keys.
#include "sql/plan/chain_build.h"

#define BOUND_COUNT 3

static const struct chain_frame *frame_new(struct chain_builder *builder,
                                           const struct syntax_from *window,
                                           struct chain_columns columns,
                                           const struct chain_frame *next)
{
    struct chain_frame *frame = plan_chain_alloc(builder, 1, sizeof(*frame));
    if (frame)
        *frame = (struct chain_frame){.next = next, .window = window, .columns = columns};
    return builder->err ? NULL : frame;
}

void plan_chain_frame_begin(struct chain_builder *builder, struct chain_relation *rows,
                            const struct syntax_from *window, struct chain_columns columns)
{
    bool is_whole = builder->plan->tree.emit == SYNTAX_EMIT_CHANGES ||
                    !plan_has(builder->plan, PLAN_WINDOW_FRAMES);
    rows->frames = is_whole ? NULL : frame_new(builder, window, columns, NULL);
}

/* An aggregate that is not grouped by the window ends its frame. */
static bool is_provided(struct chain_builder *builder, const struct chain_relation *rows,
                        const struct chain_frame *frame)
{
    for (size_t i = 0; i < frame->columns.count; i++)
        if (!plan_chain_provides(builder, rows->node, frame->columns.list[i]))
            return false;
    return true;
}

const struct chain_frame *plan_chain_frame(struct chain_builder *builder,
                                           const struct chain_relation *rows)
{
    const struct chain_frame *frame = rows->frames;
    while (frame && !is_provided(builder, rows, frame))
        frame = frame->next;
    return frame;
}

bool plan_chain_frame_keys(struct chain_builder *builder, const struct chain_relation *rows,
                           struct chain_columns *keys)
{
    struct chain_columns known = {0};
    const struct chain_frame *first = plan_chain_frame(builder, rows);
    plan_chain_merge(builder, &known, *keys);
    plan_chain_add_bounds(builder, rows, &known);
    for (const struct chain_frame *frame = first; frame; frame = frame->next) {
        struct chain_columns all = known;
        plan_chain_merge(builder, &all, frame->columns);
        if (all.count == known.count)
            return false;
    }
    if (!first)
        return false;
    bool is_implicit = !plan_chain_has_window(builder, rows, *keys);
    if (is_implicit && !builder->note)
        builder->note = PLAN_CHAIN_EACH_WINDOW;
    plan_chain_merge(builder, keys, first->columns);
    return is_implicit;
}

bool plan_chain_frame_is_alike(const struct chain_frame *a, const struct chain_frame *b)
{
    const struct syntax_from *x = a ? a->window : NULL, *y = b ? b->window : NULL;
    return x && y && x->kind == y->kind && x->kind != SYNTAX_FROM_SESSION &&
           x->size_ms == y->size_ms && x->slide_ms == y->slide_ms && x->offset_ms == y->offset_ms &&
           slice_equal(x->zone, y->zone) &&
           plan_chain_units(a->columns.list[0]->type) == plan_chain_units(b->columns.list[0]->type);
}

/* --- joins ------------------------------------------------------------------------------------ */

/* Returns true if the link has an equality of the same bound of both frames. */
static bool is_tied(const struct chain_link *link, const struct chain_frame *left,
                    const struct chain_frame *right)
{
    for (size_t i = 0; i < MIN(link->originals[0].count, link->originals[1].count); i++)
        for (size_t bound = 0; bound < BOUND_COUNT; bound++)
            if (link->originals[0].list[i] == left->columns.list[bound] &&
                link->originals[1].list[i] == right->columns.list[bound])
                return true;
    return false;
}

static bool is_table(const struct chain_relation *rows)
{
    return !rows->frames && (rows->is_table || plan_chain_is_changing(rows));
}

/* Returns how far a column of one side can be below the watermark when the join writes its row. */
static int64_t lag_after(struct chain_builder *builder, const struct chain_node *join,
                         struct chain_relation *const *sides, size_t side,
                         const struct chain_column *column)
{
    const struct chain_fact *facts = NULL;
    if (join->stage.is_changing || !join->times[side])
        return CHAIN_UNBOUNDED;
    plan_chain_copy_facts(builder, &facts, sides[side]->facts, false);
    plan_chain_fact(builder, &facts, NULL, join->times[side], join->stage.time[side].lag_ms);
    return plan_chain_lag(builder, facts, column);
}

static const struct chain_frame *frame_coalesce(struct chain_builder *builder,
                                                struct chain_relation *rows,
                                                struct chain_relation *const *sides,
                                                const struct chain_frame *left,
                                                const struct chain_frame *right)
{
    struct chain_columns columns = {0};
    const struct chain_node *join = rows->node;
    while (join->stage.kind == PLAN_MAP)
        join = join->inputs[0];
    for (size_t i = 0; i < BOUND_COUNT; i++) {
        struct chain_column *a = left->columns.list[i], *b = right->columns.list[i];
        struct chain_column *either = plan_chain_compute(
            builder, rows, plan_chain_format(builder, "coalesce(%s, %s)", a->ref, b->ref));
        int64_t lags_ms[] = {lag_after(builder, join, sides, 0, a),
                             lag_after(builder, join, sides, 1, b)};
        either->type = a->type;
        either->is_window = true;
        either->to_last_ms = a->to_last_ms;
        if (MAX(lags_ms[0], lags_ms[1]) != CHAIN_UNBOUNDED)
            plan_chain_fact(builder, &rows->facts, NULL, either, MAX(lags_ms[0], lags_ms[1]));
        plan_chain_add(builder, &columns, either);
    }
    return frame_new(builder, left->window, columns, NULL);
}

void plan_chain_frame_join(struct chain_builder *builder, const struct chain_link *link,
                           struct chain_relation *const *sides, enum plan_join join)
{
    struct chain_relation *rows = &link->outer->rows;
    const struct chain_frame *left = NULL, *right = NULL;
    for (const struct chain_frame *a = sides[0]->frames; a && !left; a = a->next)
        for (const struct chain_frame *b = sides[1]->frames; b && !left; b = b->next)
            if (plan_chain_spend(builder, 1) && is_tied(link, a, b)) {
                left = a;
                right = b;
            }
    bool keeps_left = join != PLAN_RIGHT && join != PLAN_FULL && (left || is_table(sides[1]));
    bool keeps_right = (join == PLAN_INNER || join == PLAN_RIGHT) && (left || is_table(sides[0]));
    rows->frames = keeps_right ? sides[1]->frames : NULL;
    for (const struct chain_frame *a = keeps_left ? sides[0]->frames : NULL; a; a = a->next)
        rows->frames = frame_new(builder, a->window, a->columns, rows->frames);
    if (join == PLAN_FULL && plan_chain_frame_is_alike(left, right) && !builder->err)
        rows->frames = frame_coalesce(builder, rows, sides, left, right);
}
