// Recognises count-only queries by inspecting SQLite's bytecode.
// SPDX-License-Identifier: Apache-2.0
//
// SQLite passes every row to count(*), which takes most of the time of a count. If the bytecode
// does nothing with a row but count it, one row can represent many records. With a SQLite version
// that generates different bytecode, the query falls back to counting row by row.
#include "sql/query/count.h"

#include <string.h>

#include "lib/base/text.h"

struct count_loop {
    /* names of the opcodes executed per row; consecutive aggregate steps are listed once */
    struct text row;
    struct query_count *wanted;
    int begin; /* address of the loop body; 0 if not seen yet */
    bool has_ended;
    int table_count;
    int sum_count; /* aggregate opcodes in the whole program */
    int row_sums;  /* aggregate opcodes in the loop body */
    bool is_other; /* the query does more than count */
};

/* --- bytecode --------------------------------------------------------------------------------- */

/* Columns of EXPLAIN. */
enum { STEP_ADDRESS, STEP_NAME, STEP_P1, STEP_P2, STEP_P3, STEP_P4 };

static bool is_any(const char *name, const char *const *names)
{
    while (*names && strcmp(name, *names) != 0)
        names++;
    return *names != NULL;
}

static bool drop_last(struct text *row, const char *name)
{
    size_t size = strlen(name);
    if (row->size < size || memcmp(row->data + row->size - size, name, size) != 0)
        return false;
    row->size -= size;
    row->data[row->size] = 0;
    return true;
}

static void row_step_take(struct count_loop *loop, const char *name, int column)
{
    struct text *row = &loop->row;
    bool is_column = strcmp(name, "VColumn") == 0;
    if (strcmp(name, "AggStep") == 0) {
        loop->row_sums++;
        (void)drop_last(row, "CollSeq ");
        if (drop_last(row, "Time "))
            loop->wanted->has_times = true;
        else
            (void)drop_last(row, "Integer ");
        (void)drop_last(row, "AggStep ");
    } else if (is_column && column == loop->wanted->time_column) {
        name = "Time";
    } else if (is_column) {
        loop->is_other |= column != loop->wanted->column;
    }
    text_add_text(row, name);
    text_add_text(row, " ");
}

static void step_take(struct count_loop *loop, sqlite3_stmt *program)
{
    static const char *const others[] = {"AggInverse", "AggValue", "OpenRead", NULL};
    static const char *const counts[] = {"count(0)", "count(1)", "min(1)", "max(1)", NULL};
    const char *name = (const char *)sqlite3_column_text(program, STEP_NAME);
    const char *text = (const char *)sqlite3_column_text(program, STEP_P4);
    int p2 = sqlite3_column_int(program, STEP_P2);
    if (!name) {
        loop->is_other = true;
        return;
    }
    bool is_sum = strcmp(name, "AggStep") == 0;
    loop->sum_count += is_sum;
    loop->table_count += strcmp(name, "VOpen") == 0;
    loop->is_other |= is_any(name, others) || (is_sum && (!text || !is_any(text, counts)));
    if (strcmp(name, "VFilter") == 0) {
        loop->begin = sqlite3_column_int(program, STEP_ADDRESS) + 1;
        loop->is_other |= text && strstr(text, "SELECT"); /* a plan of sql/query/recent.h */
    } else if (strcmp(name, "VNext") == 0) {
        loop->has_ended = true;
        loop->is_other |= p2 != loop->begin;
    } else if (loop->begin && !loop->has_ended) {
        row_step_take(loop, name, p2);
    }
}

/* Returns true if the loop body has one of the two known forms. In the second form, for GROUP BY,
 * each further row of a group only finds the group's state and changes the count. */
static bool is_counting(const struct count_loop *loop)
{
    static const char *const rows[] = {
        "AggStep ",
        "VColumn Compare Jump Move Gosub IfPos Gosub AggStep If VColumn Integer ",
        NULL,
    };
    return !loop->is_other && loop->has_ended && loop->table_count == 1 && loop->row_sums > 0 &&
           loop->sum_count == loop->row_sums && !loop->row.failed && is_any(loop->row.data, rows);
}

bool query_count_detect(sqlite3 *db, const char *sql, struct query_count *count)
{
    struct count_loop loop = {.wanted = count};
    sqlite3_stmt *program = NULL;
    char *text = sqlite3_mprintf("EXPLAIN %s", sql);
    int result = text ? sqlite3_prepare_v2(db, text, -1, &program, NULL) : SQLITE_NOMEM;
    text_init(&loop.row);
    while (!result && sqlite3_step(program) == SQLITE_ROW)
        step_take(&loop, program);
    sqlite3_finalize(program);
    sqlite3_free(text);
    bool is_all = !result && loop.row.data && is_counting(&loop);
    text_deinit(&loop.row);
    return is_all;
}

/* --- weighted count --------------------------------------------------------------------------- */

static void sum_step(sqlite3_context *context, int count, sqlite3_value **values)
{
    int64_t *sum = sqlite3_aggregate_context(context, sizeof(*sum));
    const int64_t *weight = sqlite3_user_data(context);
    if (sum && (count == 0 || sqlite3_value_type(values[0]) != SQLITE_NULL))
        *sum += *weight;
}

static void sum_final(sqlite3_context *context)
{
    const int64_t *sum = sqlite3_aggregate_context(context, 0);
    sqlite3_result_int64(context, sum ? *sum : 0);
}

int query_count_set_weight(sqlite3 *db, int64_t *weight)
{
    int result = SQLITE_OK;
    for (int i = 0; i <= 1 && !result; i++)
        result = sqlite3_create_function_v2(db, "count", i, SQLITE_UTF8, weight, NULL, sum_step,
                                            sum_final, NULL);
    return result;
}
