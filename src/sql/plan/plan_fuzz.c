// Fuzzes the binder: errors lie within the text, and every result column has a name and a value.
// SPDX-License-Identifier: Apache-2.0
#include "sql/plan/plan_fixture.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void bind_text(struct arena *arena, struct slice text, bool is_ad_hoc,
                      enum syntax_dialect dialect)
{
    struct syntax_error error = {.offset = SIZE_MAX};
    struct plan_request request = plan_fixture_request(text, arena, &error);
    struct plan plan;
    request.is_ad_hoc = is_ad_hoc;
    request.dialect = dialect;
    request.time_zone = text.size % 2 ? SLICE_LITERAL("+01:00") : SLICE_NULL;
    if (plan_bind(&request, &plan)) {
        CHECK(error.diag.text[0] && (error.offset == SIZE_MAX || error.offset <= text.size));
        return;
    }
    const struct syntax_results *columns = &plan.tree.query->columns;
    CHECK(plan.sql.size > 0);
    for (size_t i = 0; i < columns->count; i++) {
        const struct syntax_result *column = &columns->list[i];
        CHECK(column->name.data && column->name.data[column->name.size] == 0 && column->expr);
        CHECK(column->type.kind != SYNTAX_DECIMAL ||
              (column->type.scale <= column->type.precision && column->type.precision <= 38));
        CHECK(column->type.kind != SYNTAX_TIMESTAMP || column->type.precision == 3 ||
              column->type.precision == 6);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena;
    arena_init(&arena, (size_t)64 << 20);
    for (enum syntax_dialect dialect = SYNTAX_SQLITE; dialect <= SYNTAX_POSTGRES; dialect++) {
        bind_text(&arena, slice_make(data, size), false, dialect);
        arena_reset(&arena);
        bind_text(&arena, slice_make(data, size), true, dialect);
        arena_reset(&arena);
    }
    arena_deinit(&arena);
    return 0;
}
