// Tests which stages the builder chooses, and what it refuses.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <inttypes.h>

#include "sql/plan/chain.h"

/* Every topic has these columns. The topic named c is changing. */
static enum err describe(void *arg, const struct syntax_from *from, struct slice time_column,
                         const struct plan_topic **out, struct diag *diag)
{
    static const char *const names[] = {"_partition", "_offset", "_timestamp", "_key",
                                        "k",          "v",       "ts"};
    struct plan_topic *topic = arena_alloc_array(arg, 1, sizeof(*topic));
    struct syntax_result *list = arena_alloc_array(arg, COUNT_OF(names), sizeof(*list));
    for (size_t i = 0; i < COUNT_OF(names); i++)
        list[i] = (struct syntax_result){.name = slice_text(names[i]),
                                         .type.kind = i == 3 ? SYNTAX_ANY : SYNTAX_INTEGER,
                                         .time.is_set = i + 1 == COUNT_OF(names)};
    *topic = (struct plan_topic){.name = from->name,
                                 .columns = {list, COUNT_OF(names), false},
                                 .is_changing = slice_equal_text(from->name, "c")};
    *out = topic;
    return ERR_OK;
}

/* Describes each stage but the maps: a scan by its columns, and another by its kind, its number of
 * keys, the lags of its times, and a "~" if it is changing. */
static void summarize(const struct plan_chain *chain, struct text *out)
{
    static const char *const kinds[] = {"",          "", "union", "group",  "top",
                                        "partition", "", "over",  "session"};
    static const char *const joins[] = {"inner", "left", "right", "full", "as_of", "semi", "anti"};
    for (const struct plan_stage *stage = chain->stages; stage < chain->stages + chain->stage_count;
         stage++) {
        if (stage->kind == PLAN_MAP)
            continue;
        for (size_t i = 0; stage->kind == PLAN_SCAN && i < stage->column_count; i++)
            text_add_format(out, "%s%s", i ? "," : "", (const char *)stage->names[i].data);
        if (stage->kind != PLAN_SCAN)
            text_add_format(out, "%s%zu",
                            stage->kind == PLAN_JOIN ? joins[stage->join] : kinds[stage->kind],
                            stage->key_count);
        for (size_t side = 0; side < 2 && stage->time[side].column >= 0; side++)
            text_add_format(out, "@%" PRId64, stage->time[side].lag_ms);
        text_add_format(out, "%s%s ", stage->is_changing ? "~" : "", stage->is_lookup ? "?" : "");
    }
    text_add_format(out, "key%zu", chain->key_count);
}

/* The summary, or the message of an error, must contain the second string of each case. */
static void check(const char *const (*cases)[2], size_t count)
{
    size_t failure_count = 0;
    for (size_t i = 0; i < count; i++) {
        struct arena arena;
        struct syntax_error error;
        struct plan plan;
        struct plan_chain chain;
        struct text out = {0};
        arena_init(&arena, 0);
        struct plan_request request = {.text = slice_text(cases[i][0]),
                                       .arena = &arena,
                                       .error = &error,
                                       .describe = describe,
                                       .arg = &arena};
        if (plan_bind(&request, &plan) || plan_chain_build(&plan, &chain))
            text_add_text(&out, error.diag.text);
        else
            summarize(&chain, &out);
        if (!strstr(out.data, cases[i][1])) {
            print_error("%s\n gives %s\n   not %s\n", cases[i][0], out.data, cases[i][1]);
            failure_count++;
        }
        text_deinit(&out);
        arena_deinit(&arena);
    }
    assert_int_equal(failure_count, 0);
}

#define SUMS(size)                                                                                 \
    "(SELECT k, sum(v) s, window_start a, window_end z FROM TUMBLE(t, ts, " size                   \
    ") GROUP BY 1, 3, 4)"

static void groups_wait_only_for_windows(void **state)
{
    static const char *const cases[][2] = {
        {"SELECT k, sum(v) FROM c GROUP BY k", "k,v~ group1~ key1"},
        {"SELECT max(n) FROM (SELECT count(*) n, sum(v) FROM t GROUP BY k)",
         "k group1~ group0~ key0"},
        {"SELECT k, median(v) FROM t GROUP BY k", "k,v partition1~ key1"},
        {"SELECT count(*) FROM HOP(t, ts, 2, 10) GROUP BY window_start", "ts group3@-1 key1"},
        {"SELECT count(*) FROM TUMBLE(t, ts, 10) GROUP BY window_end EMIT CHANGES", "group3@-1~"},
        {"SELECT count(*) FROM CUMULATE(t, ts, 2, 10) GROUP BY window_start", "group1@9 "},
        {"SELECT count(*) FROM SESSION(t PARTITION BY k, ts, 5) GROUP BY k, window_start",
         "session1@0 group4@0 key2"},
        {"SELECT count(*) FROM SESSION(t PARTITION BY k, ts, 5) GROUP BY window_start", "group1~"},
        {"SELECT max(s) FROM " SUMS("10") " GROUP BY a", "group4@-1 group3@-1 key1"},
        {"SELECT count(*) FROM t GROUP BY date_trunc('second', ts) EMIT FINAL", "group1@999 "},
        {"SELECT 1 FROM (SELECT min(ts) a FROM TUMBLE(t, ts, 10) GROUP BY window_end) ORDER BY a",
         "group3@-1 over0@9 "},
        {"SELECT DISTINCT k FROM t", "k group1 key1"},
        {"SELECT k FROM t EXCEPT SELECT v FROM t", "k v union0 group1~ key1"},
        {"SELECT k FROM t UNION ALL SELECT v FROM c", "_partition,_offset,k _key,v~ union0~ key3"},
    };
    check(cases, COUNT_OF(cases));
}

static void joins_forget_rows_outside_their_span(void **state)
{
    static const char *const cases[][2] = {
        {"SELECT b.v FROM t a, t b WHERE a.k = b.k", "_timestamp,_key,k k,v inner1 key1"},
        {"SELECT 1 FROM t a LEFT JOIN t b ON a.k = b.k", "left1~ key4"},
        {"SELECT 1 FROM t a LEFT JOIN t b ON b.ts BETWEEN a.ts - 3 AND a.ts + 7", "left0@7@3 "},
        {"SELECT 1 FROM t a LEFT JOIN t b ON b.ts - (a.ts + 1) BETWEEN -4 AND 6", "left0@7@3 "},
        {"SELECT 1 FROM t a JOIN t b ON abs(b.ts + 2 - a.ts) <= 5", "inner0@3@7 "},
        {"SELECT 1 FROM t a JOIN t b ON a.k = b.k AND abs(b.ts - a.ts) BETWEEN 9 AND a.v",
         "inner1 "},
        {"SELECT 1 FROM t a JOIN t b ON a.k = b.k AND b.ts > a.ts", "inner1 "},
        {"SELECT 1 FROM " SUMS("10") " x JOIN " SUMS("60") " y ON x.a = y.a", "inner1@59@59 "},
        {"SELECT count(*) FROM TUMBLE((SELECT a.ts FROM t a JOIN t b ON b.ts BETWEEN a.ts AND a.ts "
         "+ 7), ts, 10) GROUP BY window_end",
         "inner0@7@0 group3@6 "},
        {"SELECT 1 FROM t JOIN LATEST(u) ON t.k = u._key", "_key~? inner1? "},
        {"SELECT 1 FROM t JOIN c ON t.k = c._key", "_key~ inner1~ key3"},
        {"SELECT 1 FROM t a WHERE NOT EXISTS (SELECT 1 FROM t b WHERE b.k = a.k AND b.ts BETWEEN "
         "a.ts AND a.ts + 7)",
         "anti1@7@0 "},
        {"SELECT 1 FROM c WHERE k IN (SELECT k FROM t)", "semi1~ key1"},
        {"SELECT (SELECT count(*) FROM t WHERE t.k = c.k) FROM c", "group1~ left1~ key1"},
        {"SELECT x.v FROM c, LATERAL (SELECT v FROM t WHERE t.k = c.k ORDER BY v LIMIT 2) x",
         "top1~ inner1~"},
        {"SELECT (SELECT v FROM t WHERE t.k = c.k AND t.ts <= c.ts ORDER BY t.ts DESC LIMIT 1) "
         "FROM c",
         "left1~ top1~ key1"},
    };
    check(cases, COUNT_OF(cases));
}

#define RANKED(window, from)                                                                       \
    "SELECT k FROM (SELECT k, row_number() OVER (" window ") n FROM " from ") "

static void window_functions_get_the_cheapest_stage(void **state)
{
    static const char *const cases[][2] = {
        {RANKED("PARTITION BY k ORDER BY v", "c") "WHERE n <= 3", "top1~ key2"},
        {RANKED("PARTITION BY k ORDER BY _offset", "t") "WHERE n = 1", "top1 key1"},
        {RANKED("PARTITION BY a ORDER BY s", SUMS("10")) "WHERE n < 3", "top3@-1 key2"},
        {RANKED("ORDER BY ts", "t") "WHERE n = 1 EMIT FINAL", "over0@0 "},
        {"SELECT lag(v) OVER (PARTITION BY k ORDER BY ts) FROM t", "over1@0 "},
        {"SELECT lead(v) OVER (PARTITION BY k ORDER BY ts) FROM t", "partition1~ key2"},
        {"SELECT v FROM t ORDER BY ts", "over0@0 "},
        {"SELECT sum(v) OVER (ORDER BY ts, k DESC) FROM t", "over0@0 "},
        {"SELECT sum(v) OVER (ORDER BY ts, k RANGE CURRENT ROW) FROM t", "partition0~"},
        {RANKED("PARTITION BY window_end ORDER BY _offset", "TUMBLE(t, ts, 10)") "WHERE n = 1",
         "top3@-1 "},
        {"SELECT v FROM c ORDER BY v LIMIT 5", "top0~ key1"},
    };
    check(cases, COUNT_OF(cases));
}

static void wrong_results_are_refused(void **state)
{
    static const char *const cases[][2] = {
        {"SELECT v FROM t GROUP BY k", "neither grouped nor aggregated"},
        {"SELECT 1 FROM t a, t b", "needs an equality"},
        {"SELECT random() FROM c", "not deterministic"},
        {"SELECT v FROM t ORDER BY v", "only by its event time"},
        {"SELECT k AS _key FROM c", "_key must include"},
        {"SELECT k AS _key, count(*) FROM t GROUP BY k, v", "_key must include"},
        {"SELECT k || v AS _key, count(*) FROM t GROUP BY k, v", "group2~ key1"},
        {"SELECT count(*) FROM t EMIT FINAL", "none is final"},
        {"SELECT 1 FROM SESSION(c, ts, 5)", "SESSION needs"},
        {"SELECT (SELECT count(*) FROM t WHERE t.v < c.v) FROM c", "only by equalities"},
        {"SELECT count(*) FROM c GROUP BY k COLLATE nocase", "COLLATE"},
    };
    check(cases, COUNT_OF(cases));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(groups_wait_only_for_windows),
        cmocka_unit_test(joins_forget_rows_outside_their_span),
        cmocka_unit_test(window_functions_get_the_cheapest_stage),
        cmocka_unit_test(wrong_results_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
