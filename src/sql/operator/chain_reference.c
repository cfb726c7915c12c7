// Keeps wide rows out of the keys of the state, and the rows of tables out of joins.
// SPDX-License-Identifier: Apache-2.0
//
// A join need not store a row that a scan has. It keeps the name of the row, which the scan appends
// to the rows in its queue, and reads the row from the scan when it visits it as a partner. That
// requires that the join has taken all rows of the scan by then. The scheduler ensures it if the
// other side does not read the same input: it empties all queues before it reads another input, and
// before each flush.
//
// These rules decide the layout of the state, so they cannot change within a version of plans.
#include <openssl/sha.h>
#include <stdlib.h>

#include "sql/operator/chain_core.h"
#include "sql/operator/chain_group.h"

#define KEY_ROW_SIZE_MAX 256
#define DIGEST_TAG       0xff /* no value begins with it */

/* --- wide rows -------------------------------------------------------------------------------- */

struct slice operator_chain_put_row(const struct operator_node *node, struct text *key,
                                    struct slice row)
{
    uint8_t digest[1 + SHA256_DIGEST_LENGTH] = {DIGEST_TAG};
    if (row.size <= KEY_ROW_SIZE_MAX || node->task->plan->version < OPERATOR_PLAN_FUSED) {
        text_add(key, row);
        return SLICE_NULL;
    }
    if (!SHA256(row.data, row.size, digest + 1))
        operator_file_fail(node->task, ERR_NO_MEMORY, NULL);
    text_add(key, slice_make(digest, sizeof(digest)));
    return row;
}

/* --- the rows of tables ----------------------------------------------------------------------- */

static struct operator_node *input_of(const struct operator_node *node, size_t side)
{
    return &node->task->chain->nodes[node->stage->inputs[side]];
}

/* Returns the input column that a MAP copies, or -1. The result must have no other column after the
 * last one, and no FROM, which could give several rows. plan/chain_stage.c writes the SQL. */
static int copy_take(const char **sql, size_t index, size_t count)
{
    const char *head = index == 0 ? "SELECT " PLAN_CHAIN_COLUMN "(" : ", " PLAN_CHAIN_COLUMN "(";
    char *end;
    if (strncmp(*sql, head, strlen(head)) != 0)
        return -1;
    long column = strtol(*sql + strlen(head), &end, 10);
    if (*end != ')' || column >= OPERATOR_COLUMNS_MAX)
        return -1;
    *sql = end + 1;
    return index + 1 < count || **sql == 0 || strncmp(*sql, " WHERE (", 8) == 0 ? (int)column : -1;
}

/* Replaces columns of a MAP by those of its input. Returns false unless it only copies and filters.
 */
static bool map_trace(const struct operator_node *map, int *columns, size_t count)
{
    const struct plan_stage *stage = map->stage;
    const char *sql = stage->sql;
    int copies[OPERATOR_COLUMNS_MAX];
    for (size_t i = 0; i < stage->column_count; i++) {
        copies[i] = stage->copies ? stage->copies[i] : copy_take(&sql, i, stage->column_count);
        if (copies[i] < 0 || (size_t)copies[i] >= map->input_counts[0])
            return false;
    }
    for (size_t i = 0; i < count; i++) {
        CHECK((size_t)columns[i] < stage->column_count);
        columns[i] = copies[columns[i]];
    }
    return true;
}

/* Returns a bit for each input from which a stage's rows come. */
static uint32_t inputs_of(const struct operator_node *node)
{
    const struct operator_node *nodes = node->task->chain->nodes;
    uint32_t *masks = calloc((size_t)(node - nodes) + 1, sizeof(*masks)), mask = 0;
    if (!masks)
        operator_file_fail(node->task, ERR_NO_MEMORY, NULL);
    for (size_t i = 0; masks && nodes + i <= node; i++) {
        const struct plan_stage *stage = nodes[i].stage;
        mask = stage->kind == PLAN_SCAN ? UINT32_C(1) << stage->topic->tag : 0;
        for (size_t side = 0; side < operator_chain_input_count(stage); side++)
            mask |= masks[stage->inputs[side]];
        masks[i] = mask;
    }
    free(masks);
    return mask;
}

void operator_chain_reference_open(struct operator_node *join, size_t side,
                                   struct operator_reference *out)
{
    const struct operator_plan *plan = join->task->plan;
    struct operator_node *scan = input_of(join, side);
    size_t count = join->input_counts[side];
    if (plan->version < OPERATOR_PLAN_FUSED || join->task->err)
        return;
    int *columns = calloc(count + 1, sizeof(*columns));
    if (!columns) {
        operator_file_fail(join->task, ERR_NO_MEMORY, NULL);
        return;
    }
    for (size_t i = 0; i < count; i++)
        columns[i] = (int)i;
    while (scan->stage->kind == PLAN_MAP && map_trace(scan, columns, count))
        scan = input_of(scan, 0);
    if (scan->stage->kind != PLAN_SCAN || !scan->stage->is_changing ||
        (plan->statement.options.parallelism > 1 && !scan->stage->is_lookup) ||
        inputs_of(input_of(join, !side)) & inputs_of(scan)) {
        free(columns);
        return;
    }
    for (struct operator_node *at = input_of(join, side); at != scan; at = input_of(at, 0))
        at->has_names = true;
    scan->has_names = true;
    *out = (struct operator_reference){.scan = scan, .columns = columns, .column_count = count};
}

void operator_chain_reference_close(struct operator_reference *reference)
{
    free(reference->columns);
    text_deinit(&reference->row);
}

struct slice operator_chain_reference_row(struct operator_reference *reference, struct slice name)
{
    struct operator_node *scan = reference->scan;
    struct slice row = operator_chain_scan_row(scan, name);
    operator_file_take(scan->task, &row, scan->results, scan->stage->column_count);
    text_clear(&reference->row);
    for (size_t i = 0; i < reference->column_count; i++)
        query_values_put(&reference->row, &scan->results[reference->columns[i]], 1);
    return operator_file_bytes(scan->task, &reference->row);
}
