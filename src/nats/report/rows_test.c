// Tests that a page has the right rows, and costs little more than these.
// SPDX-License-Identifier: Apache-2.0
#include "nats/report/rows.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define ROW_COUNT 10007u /* a prime, so that each stride visits all weights */
#define OFFSET    7
#define LIMIT     13

/* Returns the number of rows that needed a text. */
static size_t check_page(uint64_t stride)
{
    struct nats_rows rows;
    size_t written_count = 0;
    nats_rows_init(&rows, OFFSET, LIMIT);
    for (uint64_t i = 1; i <= ROW_COUNT; i++) {
        struct text *text = nats_rows_offer(&rows, i * stride % ROW_COUNT, 1);
        if (text)
            text_add_text(text, "row");
        written_count += text != NULL;
        assert_in_range(rows.count, 1, 2 * (OFFSET + LIMIT));
    }
    nats_rows_cut(&rows);
    assert_int_equal(rows.total, ROW_COUNT);
    assert_int_equal(rows.count, OFFSET + LIMIT);
    for (size_t i = 0; i < rows.count; i++)
        assert_int_equal(stride ? ROW_COUNT - 1 - rows.list[i].weight : rows.list[i].number, i);
    nats_rows_deinit(&rows);
    return written_count;
}

static void any_order_gives_the_same_page(void **state)
{
    check_page(1);
    assert_in_range(check_page(ROW_COUNT - 1), 1, 2 * (OFFSET + LIMIT));
    assert_in_range(check_page(6181), 1, ROW_COUNT / 20);
}

static void equal_rows_keep_their_order(void **state)
{
    assert_in_range(check_page(0), 1, 2 * (OFFSET + LIMIT));
}

static void extreme_limits_are_valid(void **state)
{
    struct nats_rows rows;
    nats_rows_init(&rows, 0, 0);
    assert_null(nats_rows_offer(&rows, 0, 0));
    nats_rows_init(&rows, 1, UINT64_MAX);
    assert_non_null(nats_rows_offer(&rows, 0, 0));
    nats_rows_deinit(&rows);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_order_gives_the_same_page),
        cmocka_unit_test(equal_rows_keep_their_order),
        cmocka_unit_test(extreme_limits_are_valid),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
