// Fuzzes the restore of changelog records.
// SPDX-License-Identifier: Apache-2.0
#include "sql/operator/operator_fixture.h"
#include "sql/query/values.h"

#define VIEW "CREATE MATERIALIZED VIEW v AS SELECT "

static const char *const statements[] = {
    VIEW "k, sum(v) AS s, count(DISTINCT v) AS n FROM HOP(t, ts, 5, 10) GROUP BY k, window_start",
    VIEW "k, count(*) AS n FROM SESSION(t PARTITION BY k, ts, 5) GROUP BY k, window_start",
    VIEW "a.v, c.ts FROM t a JOIN u b ON a.k = b.k AND b.ts BETWEEN a.ts AND a.ts + INTERVAL '1' "
         "SECOND JOIN LATEST(c) ON c._key = a.k",
    VIEW "k, sum(v) AS s, min(v) AS m, count(DISTINCT v) AS n FROM LATEST(t) GROUP BY k",
    VIEW "a.k, b.v FROM LATEST(t) a FULL JOIN u b ON a.k = b.k ORDER BY b.v LIMIT 2",
};

static enum err describe(void *arg, struct slice name, struct operator_topic *out,
                         struct diag *diag)
{
    return ERR_OK;
}

static struct operator_plan *plan_new(struct fixture *f, size_t number)
{
    struct syntax_statement statement;
    struct syntax_error error;
    struct operator_plan *plan;
    struct arena arena;
    const struct operator_plan_request request = {&statement, describe, .meter = &f->meter};
    arena_init(&arena, 0);
    CHECK(!syntax_parse(&arena, slice_text(statements[number % COUNT_OF(statements)]), &statement,
                        &error));
    CHECK(!operator_plan_new(&request, &plan, &error));
    arena_deinit(&arena);
    return plan;
}

/* A chain decodes its state only when a step needs it. Damage may fail the step. */
static void step_run(struct operator_task *task, const struct operator_summary *summary)
{
    const struct slice key = SLICE_LITERAL("1"), value = SLICE_LITERAL("{\"k\":1,\"v\":2}");
    const struct operator_record record = {
        .raw_key = key, .key = key, .raw_value = value, .value = value};
    struct operator_read reads[2];
    struct operator_result result;
    CHECK(summary->input_count <= COUNT_OF(reads));
    for (size_t i = 0; i < summary->input_count; i++) {
        CHECK(!operator_set_partitions(task, i, 1));
        reads[i] = (struct operator_read){.input = i,
                                          .records = &record,
                                          .count = 1,
                                          .offset_next = 1,
                                          .is_at_end = true,
                                          .watermark_ms = OPERATOR_NO_TIME};
    }
    const struct operator_step step = {.reads = reads, .read_count = summary->input_count};
    if (operator_step(task, &step, &result) == ERR_OK)
        CHECK(!operator_commit(task, (struct operator_mark){0}));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The first byte chooses the query. Keys and values follow, as a list of blobs (query/values.c). */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct operator_task *task;
    struct diag diag;
    struct fixture f;
    if (size == 0)
        return 0;
    fixture_init(&f);
    struct operator_plan *plan = plan_new(&f, data[0]);
    const struct operator_options options = {.plan = plan, .path = ":memory:", .meter = &f.meter};
    CHECK(!operator_open(&options, &task, &diag));
    for (struct slice rest = slice_make(data + 1, size - 1); rest.size > 0;) {
        struct slice key = query_values_take_bytes(&rest);
        /* The rollback decodes the progress again, from the file. */
        if (operator_restore(task, key, query_values_take_bytes(&rest)) == ERR_OK)
            CHECK(!operator_commit(task, (struct operator_mark){0}) && !operator_rollback(task));
    }
    for (int i = 0; i < 2 && strcmp(operator_plan_summary(plan)->kind, "chain") == 0; i++)
        step_run(task, operator_plan_summary(plan));
    operator_close(task);
    operator_plan_free(plan);
    return 0;
}
