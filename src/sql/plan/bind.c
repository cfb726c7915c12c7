// Runs the passes of the binder.
// SPDX-License-Identifier: Apache-2.0
//
// A name can reveal a field after a * has been expanded without it, and a parameter can get its
// type after an earlier use. The text is then parsed and bound again, so that no list has to grow.
#include "lib/base/slice_prefix.h"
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
            results->list[i].type.is_numeric = results->list[i].shape.kind == SYNTAX_SHAPE_NUMBER;
}

/* SQLite's parser nests only about fifteen subqueries, so the views are defined side by side. */
static void query_write(struct binder *binder, const struct syntax_printer *printer)
{
    static const char with[] = "WITH ";
    struct text *out = printer->out;
    syntax_tree_print(printer, binder->plan->tree.query);
    if (!binder->views)
        return;
    struct slice query = plan_node_take_text(binder);
    for (const struct binder_view *view = binder->views; view; view = view->next) {
        text_add_text(out, view == binder->views ? with : ", ");
        text_add(out, view->from->sql);
        for (const struct syntax_expr *name = view->from->column_names; name; name = name->next) {
            text_add_text(out, name == view->from->column_names ? "(" : ", ");
            syntax_tree_print_quoted(out, name->names[0], '"');
        }
        text_add_text(out, view->from->column_names ? ") AS (" : " AS (");
        syntax_tree_print(printer, view->from->query);
        text_add_text(out, ")");
    }
    size_t skipped = slice_has_prefix_text(query, with) ? strlen(with) : 0;
    text_add_text(out, skipped ? ", " : " ");
    text_add(out, slice_make(query.data + skipped, query.size - skipped));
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
    plan->match_count = 0;
    plan->constants = NULL;
    binder->needs_pass = false;
    binder->use_next = &binder->uses;
    binder->views = NULL;
    plan->key_partners = NULL;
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
    if (!columns && !binder->request->is_ad_hoc)
        plan_document_mark(binder, plan->tree.query);
    plan_window_write(binder);
    if (columns)
        syntax_tree_print_expr(&printer, *out_expr);
    else
        query_write(binder, &printer);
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
    struct binder binder = {.request = request, .plan = out, .dialect = request->dialect};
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
