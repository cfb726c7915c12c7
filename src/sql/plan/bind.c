// Runs the passes of the binder.
// SPDX-License-Identifier: Apache-2.0
//
// A name can reveal a field after a * has been expanded without it, and a parameter can get its
// type after an earlier use. The text is then parsed and bound again, so that no list has to grow.
#include "sql/plan/state.h"

#define PASSES_MAX 8

static void parameters_count(struct binder *binder)
{
    const struct plan_request *request = binder->request;
    struct plan *plan = binder->plan;
    const struct syntax_tokens *tokens = &plan->tree.tokens;
    plan->parameter_count = request->parameter_count;
    for (uint32_t i = 0; i < tokens->count; i++) {
        struct slice text = tokens->list[i].text;
        uint64_t number;
        if (text.size < 2 || text.data[0] != '$' ||
            !text_parse_u64(slice_make(text.data + 1, text.size - 1), &number))
            continue;
        if (number == 0 || number > BINDER_PARAMETERS_MAX)
            plan_node_refuse(binder, (struct syntax_range){i, i + 1},
                             "Parameters are numbered from $1 to $%d.", BINDER_PARAMETERS_MAX);
        plan->parameter_count = MAX(plan->parameter_count, (size_t)number);
    }
    plan->parameters = plan_node_array(binder, plan->parameter_count, sizeof(*plan->parameters));
    for (size_t i = 0; i < request->parameter_count; i++)
        plan->parameters[i] = request->parameters[i];
}

static void intervals_check(struct binder *binder)
{
    const struct syntax_tokens *tokens = &binder->plan->tree.tokens;
    for (uint32_t i = 0; i < tokens->count && plan_has(binder->plan, PLAN_MISREAD_INTERVALS); i++)
        if (syntax_token_is_misread(&tokens->list[i]))
            plan_node_refuse(binder, (struct syntax_range){i, i + 1}, SYNTAX_TOKEN_MISREAD);
}

static void bind_expression(struct binder *binder, const struct syntax_results *columns,
                            struct syntax_expr *expr)
{
    struct syntax_from *from = plan_node_array(binder, 1, sizeof(*from));
    struct binder_item item = {.from = from};
    struct binder_scope scope = {.items = &item, .item_count = 1};
    from->columns.count = columns->count;
    from->columns.list = plan_node_array(binder, columns->count, sizeof(*columns->list));
    for (size_t i = 0; i < columns->count; i++)
        from->columns.list[i] = columns->list[i];
    item.merges = plan_node_array(binder, columns->count, sizeof(*item.merges));
    binder->scope = &scope;
    plan_expr_bind(binder, expr);
    binder->scope = NULL;
}

/* A view that is still empty has no sample that could show its numbers to clients. */
static void numbers_mark(const struct syntax_results *results)
{
    for (size_t i = 0; i < results->count; i++)
        if (results->list[i].type.kind == SYNTAX_ANY)
            results->list[i].type.is_numeric =
                slice_equal_text(results->list[i].shape, PLAN_SHAPE_NUMBER);
}

/* columns is NULL for a SELECT. */
static void run_pass(struct binder *binder, const struct syntax_results *columns,
                     struct syntax_expr **out_expr)
{
    struct plan *plan = binder->plan;
    struct syntax_printer printer = {.tree = &plan->tree, .out = &binder->scratch};
    enum err err =
        columns ? syntax_tree_parse_expr(&plan->tree, out_expr) : syntax_tree_parse(&plan->tree);
    if (err)
        plan_node_exit(binder, err);
    plan->is_parsed = plan->is_deterministic = true;
    if (!plan->parameters) { /* the first pass */
        parameters_count(binder);
        intervals_check(binder);
        for (uint32_t i = 0; i < plan->tree.tokens.count; i++)
            binder->has_collation |= syntax_token_is(&plan->tree.tokens.list[i], "COLLATE");
    }
    plan->probe_count = 0;
    plan->constants = NULL;
    binder->needs_pass = false;
    binder->use_next = &binder->uses;
    binder->deferred = NULL;
    binder->deferred_end = &binder->deferred;
    if (columns)
        bind_expression(binder, columns, *out_expr);
    else
        plan_query_bind(binder, plan->tree.query);
    if (binder->needs_pass)
        return;
    if (!columns && !binder->request->is_ad_hoc && plan_has(plan, PLAN_NUMERIC_RESULTS))
        numbers_mark(&plan->tree.query->columns);
    plan_window_write(binder);
    if (columns)
        syntax_tree_print_expr(&printer, *out_expr);
    else
        syntax_tree_print(&printer, plan->tree.query);
    plan->sql = plan_node_take_text(binder);
}

static void run_passes(struct binder *binder, const struct syntax_results *columns,
                       struct syntax_expr **out_expr)
{
    for (unsigned pass = 0; !binder->plan->sql.data; pass++) {
        if (pass == PASSES_MAX)
            plan_node_refuse(binder, (struct syntax_range){0},
                             "The types of the parameters cannot be inferred. Cast each one.");
        run_pass(binder, columns, out_expr);
    }
}

static void run(struct binder *binder, const struct syntax_results *columns,
                struct syntax_expr **out_expr)
{
    if (setjmp(binder->exit) == 0)
        run_passes(binder, columns, out_expr);
}

enum err plan_bind_expr(const struct plan_request *request, const struct syntax_results *columns,
                        struct plan *out, struct syntax_expr **out_expr)
{
    struct binder binder = {.request = request, .plan = out};
    *out = (struct plan){.tree = {.tokens = {.text = request->text,
                                             .arena = request->arena,
                                             .error = request->error},
                                  .dialect = request->dialect,
                                  .packs = request->is_ad_hoc},
                         .meaning = request->meaning};
    text_init(&binder.scratch);
    run(&binder, columns, out_expr);
    text_deinit(&binder.scratch);
    return binder.err;
}

enum err plan_bind(const struct plan_request *request, struct plan *out)
{
    struct syntax_expr *unused = NULL;
    return plan_bind_expr(request, NULL, out, &unused);
}
