// The stage PLAN_TOP: the best rows of each key.
// SPDX-License-Identifier: Apache-2.0
//
// The rank of a row is its ordered sort terms, its other columns, and the forms of all columns.
//   'r' group rank   ->  count row; over an append-only input, only the rows with a place
//   'p' group place  ->  the row that had the place at the end of the last epoch
//   'd' group        ->  the greatest timestamp, and after a yield the position of struct walk
// A stage that may neither wait nor retract keeps the first rows that arrive:
//   'c' group        ->  count
#include "sql/operator/chain_group.h"

struct top {
    struct text group;
    struct text prefix;
    struct text rank;
    struct text last; /* the rank of the row in the last place */
};

/* Compares the ordered rows of a group with its places. */
struct walk {
    struct operator_node *node;
    struct slice group;
    struct operator_origin origin;
    int64_t place;      /* the last one that is up to date */
    int64_t copy_count; /* of the current row, that have got their places */
};

static struct slice rank_of(struct operator_node *node, struct slice group,
                            const struct query_value *values, struct text *out)
{
    const struct plan_stage *stage = node->stage;
    (void)operator_chain_name(node, out, 'r', group);
    for (size_t i = 0; i < stage->order_count; i++)
        operator_chain_put_ordered(out, &values[stage->orders[i].column], &stage->orders[i]);
    operator_chain_put_key(out, values + stage->key_count,
                           node->input_counts[0] - stage->key_count);
    for (size_t i = 0; i < node->input_counts[0]; i++)
        operator_chain_put_form(out, &values[i]);
    return operator_file_bytes(node->task, out);
}

static struct slice place_name(struct operator_node *node, struct slice group, int64_t place)
{
    (void)operator_chain_name(node, &node->key, 'p', group);
    operator_chain_put_number(&node->key, place);
    return operator_file_bytes(node->task, &node->key);
}

static void emit(const struct walk *walk, struct slice row, int64_t weight)
{
    struct operator_node *node = walk->node;
    text_clear(&node->value);
    query_values_put_integer(&node->value, walk->place);
    operator_chain_emit_bytes(node, row, operator_file_bytes(node->task, &node->value), weight,
                              &walk->origin);
}

/* --- rows ------------------------------------------------------------------------------------- */

static bool take_first(struct operator_node *node, struct slice group,
                       const struct operator_delta *row)
{
    struct slice stored = operator_chain_load(node, 'c', group);
    struct walk walk = {node, group, row->origin,
                        .place = stored.data ? query_values_take_integer(&stored) : 0};
    int64_t count = MIN(row->weight, node->stage->limit - walk.place);
    if (count <= 0)
        return true;
    (void)operator_chain_count(node, text_slice(&node->key), count, SLICE_NULL);
    operator_chain_touch(node, group, row->origin.time_ms);
    for (; count > 0 && !node->task->err; count--) {
        walk.place++;
        emit(&walk, row->bytes, 1);
    }
    return true;
}

/* Returns false if the group has all its places, and the rank is below the last of them. */
static bool is_contender(struct operator_node *node, struct slice group, struct slice rank)
{
    struct top *own = node->own;
    struct slice last = operator_chain_get(node, place_name(node, group, node->stage->limit));
    if (!last.data)
        return true;
    operator_file_take(node->task, &last, node->results, node->input_counts[0]);
    return slice_compare(rank, rank_of(node, group, node->results, &own->last)) <= 0;
}

static bool take(struct operator_node *node, const struct operator_delta *row)
{
    struct top *own = node->own;
    struct slice group = operator_chain_group_of(node, row, &own->group);
    if (!group.data || node->stage->limit <= 0)
        return true;
    if (!node->stage->is_changing && !operator_chain_has_time(node))
        return take_first(node, group, row);
    operator_chain_touch(node, group, row->origin.time_ms);
    struct slice rank = rank_of(node, group, row->values, &own->rank);
    bool contends = is_contender(node, group, rank);
    if (contends || operator_chain_may_retract(node))
        (void)operator_chain_count(node, rank, row->weight, row->bytes);
    if (contends)
        operator_chain_mark(node, group, row->origin.timestamp_ms);
    return true;
}

/* --- places ----------------------------------------------------------------------------------- */

/* Gives the next place to a row, or to none. Returns false if it was empty and stays so. */
static bool place_set(struct walk *walk, struct slice row)
{
    struct operator_node *node = walk->node;
    struct slice name = place_name(node, walk->group, ++walk->place);
    struct slice old = operator_chain_get(node, name);
    bool is_changing = node->stage->is_changing, was_taken = old.data != NULL;
    node->task->produced_size += name.size;
    if (was_taken ? row.data && slice_equal(old, row) : !row.data)
        return was_taken;
    if (was_taken && is_changing)
        emit(walk, old, -1);
    if (row.data && is_changing)
        emit(walk, row, 1);
    operator_chain_set(node, name, row);
    return true;
}

/* Returns false if the stage must yield before all copies of the row have their places. */
static bool place_copies(struct walk *walk, const struct operator_cursor *cursor)
{
    struct operator_node *node = walk->node;
    struct slice row = cursor->value;
    int64_t count = query_values_take_integer(&row), limit = node->stage->limit;
    operator_chain_check(node, row);
    while (walk->copy_count < count && walk->place < limit) {
        (void)place_set(walk, row);
        walk->copy_count++;
        if (operator_chain_must_yield(node))
            return false;
    }
    /* A single place is compared with each new row, so its row need not be kept twice. */
    if (!operator_chain_may_retract(node) && (walk->copy_count == 0 || limit == 1))
        operator_chain_set(node, cursor->key, SLICE_NULL);
    else
        node->task->produced_size += cursor->key.size;
    return true;
}

/* rank is that of the current row, or null if all rows have been passed. */
static void walk_save(const struct walk *walk, struct slice rank)
{
    struct operator_node *node = walk->node;
    const struct query_value values[] = {
        query_value_integer(walk->origin.timestamp_ms), query_value_integer(walk->place),
        query_value_integer(walk->copy_count), query_value_blob(rank)};
    text_clear(&node->value);
    query_values_put(&node->value, values, COUNT_OF(values));
    operator_chain_store(node, 'd', walk->group, operator_file_bytes(node->task, &node->value));
}

static bool walk_rows(struct walk *walk, struct operator_cursor *cursor)
{
    struct operator_node *node = walk->node;
    bool trims = !operator_chain_may_retract(node), is_done = true;
    for (bool is_first = true; is_done && operator_chain_next(cursor); is_first = false) {
        walk->copy_count = is_first ? walk->copy_count : 0;
        is_done = (is_first || !operator_chain_must_yield(node)) && place_copies(walk, cursor);
        if (!is_done)
            walk_save(walk, cursor->key);
        else if (walk->place == node->stage->limit && !trims)
            break;
    }
    operator_chain_stop(cursor);
    return is_done;
}

static bool update(struct operator_node *node, struct slice group, struct slice mark)
{
    struct top *own = node->own;
    struct operator_cursor cursor = {.node = node,
                                     .prefix = operator_chain_name(node, &own->prefix, 'r', group)};
    struct walk walk = {.node = node,
                        .group = group,
                        .origin = {.offset = -1,
                                   .timestamp_ms = query_values_take_integer(&mark),
                                   .watermark_ms = OPERATOR_NO_TIME}};
    bool is_resumed = mark.size > 0;
    if (is_resumed) {
        walk.place = query_values_take_integer(&mark);
        walk.copy_count = query_values_take_integer(&mark);
        cursor.from = query_values_take_bytes(&mark);
    }
    operator_chain_check(node, mark);
    if (node->task->err || ((!is_resumed || cursor.from.data) && !walk_rows(&walk, &cursor)))
        return false;
    while (walk.place < node->stage->limit && place_set(&walk, SLICE_NULL))
        if (operator_chain_must_yield(node)) {
            walk_save(&walk, SLICE_NULL);
            return false;
        }
    return true;
}

static bool flush(struct operator_node *node)
{
    return operator_chain_drain(node, 'd', update);
}

static bool write_final(struct operator_node *node, struct slice name, struct slice row)
{
    size_t size = operator_chain_skip(node, name, OPERATOR_CHAIN_NUMBER_SIZE).size;
    const struct walk walk = {.node = node,
                              .origin = {.offset = -1,
                                         .timestamp_ms = operator_chain_number_at(node, name, 0),
                                         .watermark_ms = OPERATOR_NO_TIME},
                              .place = operator_chain_number_at(node, name, size)};
    emit(&walk, row, 1);
    return true;
}

static bool close_groups(struct operator_node *node)
{
    return operator_chain_expire(node, "crp") &&
           operator_chain_drain_complete(node, 'p',
                                         node->stage->is_changing ? NULL : write_final) &&
           operator_chain_drain_complete(node, 'r', NULL);
}

static int64_t pending(struct operator_node *node)
{
    return operator_chain_next_complete(node, 'p');
}

static void deinit(struct operator_node *node)
{
    struct top *own = node->own;
    text_deinit(&own->group);
    text_deinit(&own->prefix);
    text_deinit(&own->rank);
    text_deinit(&own->last);
}

const struct operator_stage_ops operator_chain_top_ops = {
    .own_size = sizeof(struct top),
    .take = take,
    .flush = flush,
    .close = close_groups,
    .pending = pending,
    .deinit = deinit,
};
