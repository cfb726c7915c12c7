// The stage JOIN: inner, outer, semi and anti joins, with and without a span, and lookups.
// SPDX-License-Identifier: Apache-2.0
//
// A row is joined with the stored rows of the other side, and is then stored itself. The state:
//   'l' or 'r', the keys, and the row    for a side whose rows are identified by their values
//   'l' or 'r', the keys, and a name     for a side whose rows a scan has (chain_reference.c)
//   'l' or 'r', the keys, time, number   for an append-only side; the time is there if it has one
//   'L' or 'R', time, number             keys of rows that expire when the time is complete
// The value of a row is its count and the number of its matches, and for an append-only side also
// its timestamp and the row. A wide row is also in the value, and only its digest in the key.
// Numbers in keys are those of chain_key.c, and the rest are values.
#include <stdlib.h>

#include "sql/operator/chain_core.h"
#include "sql/operator/chain_group.h"

/* Rows expire together, unless they are written then. A short list keeps few beyond their time. */
#define EXPIRY_LIST_SIZE 2048

struct expiry {
    struct text keys;
    int64_t time_ms;
};

struct join {
    struct text prefix;
    struct text nulls[2];       /* a row of NULL for each side */
    struct query_value *values; /* of a pair */
    struct expiry expiries[2];
    struct operator_reference references[2];
    struct operator_condition condition;
    bool is_numbered[2];
};

struct stored {
    int64_t count;
    int64_t match_count;
    int64_t timestamp_ms;
    struct slice row; /* empty if the key has it or its name */
};

/* A row while it is joined. */
struct probe {
    struct operator_node *node;
    const struct operator_delta *row;
    struct operator_origin origin; /* of the pairs */
    int64_t weight;
    int64_t time_ms;
    int64_t match_count;
};

/* --- the kind of join ------------------------------------------------------------------------- */

static bool is_filter(const struct plan_stage *stage)
{
    return stage->join == PLAN_SEMI || stage->join == PLAN_ANTI;
}

/* Returns true if the rows of a side are also written alone, depending on their matches. */
static bool is_tracked(const struct plan_stage *stage, size_t side)
{
    return stage->join == PLAN_FULL ||
           (stage->join != PLAN_INNER && (stage->join == PLAN_RIGHT) == (side == 1));
}

static bool has_time(const struct plan_stage *stage, size_t side)
{
    return stage->time[side].column >= 0;
}

static bool has_span(const struct plan_stage *stage)
{
    return has_time(stage, 0) && has_time(stage, 1);
}

/* Returns true if the rows of a side that have no match are written when they are complete. */
static bool is_deferred(const struct plan_stage *stage, size_t side)
{
    return has_span(stage) && is_tracked(stage, side) && stage->join != PLAN_SEMI;
}

/* On the right of a semi or anti join, it only matters whether a row exists. */
static bool is_set(const struct plan_stage *stage, size_t side)
{
    return is_filter(stage) && side == 1 && !has_time(stage, side);
}

static bool is_numbered(const struct operator_node *node, size_t side)
{
    return ((const struct join *)node->own)->is_numbered[side];
}

/* --- rows ------------------------------------------------------------------------------------- */

static bool has_memory(struct operator_node *node)
{
    struct join *join = node->own;
    const struct query_value null = QUERY_VALUE_NULL;
    if (join->values)
        return true;
    for (size_t side = 0; side < 2; side++) {
        text_deinit(&join->nulls[side]);
        for (size_t i = 0; i < node->input_counts[side]; i++)
            query_values_put(&join->nulls[side], &null, 1);
    }
    if (!join->nulls[0].failed && !join->nulls[1].failed)
        join->values =
            calloc(node->input_counts[0] + node->input_counts[1] + 1, sizeof(*join->values));
    if (!join->values)
        operator_file_fail(node->task, ERR_NO_MEMORY, NULL);
    return join->values != NULL;
}

static int64_t product(struct operator_node *node, int64_t a, int64_t b)
{
    int64_t result = 0;
    if (__builtin_mul_overflow(a, b, &result))
        operator_file_fail(node->task, ERR_INVALID, "A join has more than 2^63 equal rows.");
    return result;
}

static void emit_alone(struct operator_node *node, size_t side, struct slice row, int64_t weight,
                       const struct operator_origin *origin)
{
    const struct join *join = node->own;
    if (!has_memory(node))
        return;
    struct slice nulls = is_filter(node->stage) ? SLICE_NULL : text_slice(&join->nulls[!side]);
    operator_chain_emit_bytes(node, side ? nulls : row, side ? row : nulls, weight, origin);
}

/* Returns true if a row of a tracked side with so many matches is in the result alone. */
static bool is_alone(const struct plan_stage *stage, int64_t match_count)
{
    return (match_count > 0) == (stage->join == PLAN_SEMI);
}

static struct stored stored_take(struct operator_node *node, size_t side, struct slice value)
{
    struct stored stored = {.count = query_values_take_integer(&value)};
    stored.match_count = query_values_take_integer(&value);
    if (is_numbered(node, side))
        stored.timestamp_ms = query_values_take_integer(&value);
    stored.row = value;
    operator_chain_check(node, value);
    return stored;
}

static struct slice stored_put(struct operator_node *node, size_t side, const struct stored *stored)
{
    text_clear(&node->value);
    query_values_put_integer(&node->value, stored->count);
    query_values_put_integer(&node->value, stored->match_count);
    if (is_numbered(node, side))
        query_values_put_integer(&node->value, stored->timestamp_ms);
    text_add(&node->value, stored->row);
    return operator_file_bytes(node->task, &node->value);
}

/* --- expiry ----------------------------------------------------------------------------------- */

static void expiry_store(struct operator_node *node, size_t side)
{
    struct expiry *expiry = &((struct join *)node->own)->expiries[side];
    struct slice keys = operator_file_bytes(node->task, &expiry->keys);
    if (keys.size > 0) {
        text_clear(&node->key);
        text_add_text(&node->key, side ? "R" : "L");
        operator_chain_put_number(&node->key, expiry->time_ms);
        operator_chain_put_number(&node->key, node->sequence++);
        operator_chain_add(node, operator_file_bytes(node->task, &node->key), keys);
    }
    text_clear(&expiry->keys);
}

static void expiry_add(struct operator_node *node, size_t side, struct slice key, int64_t time_ms)
{
    struct expiry *expiry = &((struct join *)node->own)->expiries[side];
    const struct query_value value = query_value_blob(key);
    expiry->time_ms = expiry->keys.size > 0 ? MAX(expiry->time_ms, time_ms) : time_ms;
    query_values_put(&expiry->keys, &value, 1);
    if (is_deferred(node->stage, side) || expiry->keys.size >= EXPIRY_LIST_SIZE)
        expiry_store(node, side);
}

static void expiries_store(struct operator_node *node)
{
    expiry_store(node, 0);
    expiry_store(node, 1);
}

static void expire(struct operator_node *node, size_t side, struct slice keys)
{
    while (keys.size > 0 && !node->task->err) {
        struct slice key = query_values_take_bytes(&keys);
        operator_chain_check(node, key.size > 0 ? key : SLICE_NULL);
        if (node->task->err)
            return;
        if (is_deferred(node->stage, side)) {
            struct stored stored = stored_take(node, side, operator_chain_get(node, key));
            const struct operator_origin origin = {.offset = -1,
                                                   .timestamp_ms = stored.timestamp_ms,
                                                   .watermark_ms = OPERATOR_NO_TIME};
            if (stored.match_count == 0)
                emit_alone(node, side, stored.row, stored.count, &origin);
        }
        operator_chain_set(node, key, SLICE_NULL);
    }
}

/* Moves to the next list of a side, and returns the watermark at which it expires. */
static int64_t expiry_next(struct operator_cursor *cursor, size_t side)
{
    const struct plan_stage *stage = cursor->node->stage;
    return has_time(stage, side) && operator_chain_next(cursor)
               ? operator_chain_complete_at(&stage->time[side],
                                            operator_chain_number_at(cursor->node, cursor->key, 1))
               : OPERATOR_NEVER;
}

static bool close_rows(struct operator_node *node)
{
    bool is_done = true;
    expiries_store(node);
    for (size_t side = 0; side < 2 && is_done; side++) {
        struct operator_cursor cursor = {.node = node, .prefix = slice_text(side ? "R" : "L")};
        while (expiry_next(&cursor, side) <= node->watermark_ms &&
               (is_done = !operator_chain_must_yield(node))) {
            expire(node, side, cursor.value);
            operator_chain_set(node, cursor.key, SLICE_NULL);
        }
        operator_chain_stop(&cursor);
    }
    return is_done;
}

/* Rows that only expire do not make anything wait. */
static int64_t pending(struct operator_node *node)
{
    int64_t pending_ms = OPERATOR_NEVER;
    for (size_t side = 0; side < 2; side++) {
        struct operator_cursor cursor = {.node = node, .prefix = slice_text(side ? "R" : "L")};
        int64_t own_ms = is_deferred(node->stage, side) ? expiry_next(&cursor, side) : pending_ms;
        pending_ms = MIN(pending_ms, own_ms);
        operator_chain_stop(&cursor);
    }
    return pending_ms;
}

/* --- joining ---------------------------------------------------------------------------------- */

/* A pair on which the condition fails is a dead letter and no match. */
static bool matches(const struct probe *probe, const struct stored *partner)
{
    struct operator_node *node = probe->node;
    struct join *join = node->own;
    size_t side = probe->row->side, left_count = node->input_counts[0];
    struct slice bytes = partner->row;
    if (!node->statement)
        return true;
    memcpy(join->values + (side ? left_count : 0), probe->row->values,
           node->input_counts[side] * sizeof(*join->values));
    operator_file_take(node->task, &bytes, join->values + (side ? 0 : left_count),
                       node->input_counts[!side]);
    bool holds;
    if (operator_chain_condition_test(&join->condition, join->values, &holds))
        return holds;
    int result = operator_chain_step(node, join->values, left_count + node->input_counts[1]);
    (void)sqlite3_reset(node->statement);
    if (result != SQLITE_ERROR)
        return result == SQLITE_ROW;
    text_clear(&node->value);
    query_values_put(&node->value, join->values, left_count + node->input_counts[1]);
    const struct operator_delta pair = {.bytes = operator_file_bytes(node->task, &node->value),
                                        .weight = product(node, probe->weight, partner->count),
                                        .origin = probe->origin};
    operator_chain_reject(node, &pair, "sql_error", node->task->diag.text);
    return false;
}

static void visit(struct probe *probe, const struct operator_cursor *cursor)
{
    struct operator_node *node = probe->node;
    const struct plan_stage *stage = node->stage;
    size_t other = !probe->row->side;
    struct stored partner = stored_take(node, other, cursor->value);
    struct operator_reference *reference = &((struct join *)node->own)->references[other];
    const struct slice kept = partner.row;
    if (!is_numbered(node, other) && kept.size == 0)
        partner.row = operator_chain_skip(node, cursor->key, cursor->prefix.size);
    if (reference->scan)
        partner.row = operator_chain_reference_row(reference, partner.row);
    partner.count = is_set(stage, other) ? 1 : partner.count;
    if (node->task->err || !matches(probe, &partner))
        return;
    probe->match_count += partner.count;
    if (!is_filter(stage))
        operator_chain_emit_bytes(node, other ? probe->row->bytes : partner.row,
                                  other ? partner.row : probe->row->bytes,
                                  product(node, probe->weight, partner.count), &probe->origin);
    if (!is_tracked(stage, other) || stage->is_lookup)
        return;
    bool was_alone = is_alone(stage, partner.match_count);
    /* Without retractions, the first match is the only one that matters. */
    if (partner.match_count > 0 && is_numbered(node, !other))
        return;
    partner.match_count += probe->weight;
    if (was_alone != is_alone(stage, partner.match_count) && !is_deferred(stage, other))
        emit_alone(node, other, partner.row, was_alone ? -partner.count : partner.count,
                   &probe->origin);
    partner.row = kept;
    operator_chain_set(node, cursor->key, stored_put(node, other, &partner));
}

/* Returns how far the time of a partner can be after that of a row of the side. One millisecond
 * allows for the rounding of finer times. */
static int64_t reach_ms(const struct plan_stage *stage, size_t side)
{
    return stage->time[side].lag_ms - stage->late_lag_ms[!side] + 1;
}

/* Joins the row with the other side. Returns false if the stage must yield. */
static bool probe_run(struct probe *probe, struct slice prefix)
{
    struct operator_node *node = probe->node;
    const struct plan_stage *stage = node->stage;
    size_t side = probe->row->side;
    struct operator_cursor cursor = {
        .node = node, .prefix = prefix, .is_repeated = !is_numbered(node, side)};
    /* Later changes of the other side cannot take a match away from such a row. */
    bool needs_one = is_filter(stage) && side == 0 && (stage->is_lookup || is_numbered(node, 1));
    if (node->resume.size > 0) {
        cursor.from = text_slice(&node->resume);
        probe->match_count = query_values_take_integer(&cursor.from);
    } else if (has_span(stage)) {
        text_clear(&node->key);
        text_add(&node->key, prefix);
        operator_chain_put_number(&node->key, probe->time_ms - reach_ms(stage, !side));
        cursor.from = operator_file_bytes(node->task, &node->key);
    }
    bool is_done = true;
    for (size_t count = 0; !(needs_one && probe->match_count > 0) && operator_chain_next(&cursor);
         count++) {
        if (has_span(stage) && operator_chain_number_at(node, cursor.key, prefix.size) >
                                   probe->time_ms + reach_ms(stage, side))
            break;
        if (count > 0 && operator_chain_must_yield(node)) {
            text_clear(&node->resume);
            query_values_put_integer(&node->resume, probe->match_count);
            text_add(&node->resume, cursor.key);
            (void)operator_file_bytes(node->task, &node->resume);
            is_done = false;
            break;
        }
        visit(probe, &cursor);
    }
    operator_chain_stop(&cursor);
    return is_done;
}

/* Begins the key of a row in node->key, given the prefix of either side. The key is complete unless
 * the row is numbered. Returns the part of the row that the value must have. */
static struct slice key_begin(struct operator_node *node, const struct operator_delta *row,
                              struct slice prefix)
{
    const struct join *join = node->own;
    (void)operator_chain_name(node, &node->key, row->side ? 'r' : 'l',
                              operator_chain_skip(node, prefix, 1));
    if (is_numbered(node, row->side))
        return row->bytes;
    if (!join->references[row->side].scan)
        return operator_chain_put_row(node, &node->key, row->bytes);
    text_add(&node->key, row->name);
    return SLICE_NULL;
}

static int64_t count_of(struct operator_node *node, size_t side, struct slice key)
{
    struct slice value = operator_chain_get(node, key);
    return value.data ? stored_take(node, side, value).count : 0;
}

static void store(const struct probe *probe, struct slice prefix)
{
    struct operator_node *node = probe->node;
    const struct operator_delta *row = probe->row;
    struct stored stored = {row->weight,
                            is_tracked(node->stage, row->side) ? probe->match_count : 0,
                            row->origin.timestamp_ms, key_begin(node, row, prefix)};
    struct slice key = operator_file_bytes(node->task, &node->key);
    if (is_numbered(node, row->side)) {
        if (has_time(node->stage, row->side))
            operator_chain_put_number(&node->key, probe->time_ms);
        const struct query_value number = query_value_integer(node->sequence++);
        operator_chain_put_ordered(&node->key, &number, NULL);
        key = operator_file_bytes(node->task, &node->key);
        operator_chain_add(node, key, stored_put(node, row->side, &stored));
    } else if (row->weight > 0 && ((struct join *)node->own)->references[row->side].scan) {
        /* A name has one row, and the scan has retracted the earlier one. */
        operator_chain_add(node, key, stored_put(node, row->side, &stored));
    } else {
        stored.count += count_of(node, row->side, key);
        if (stored.count < 0)
            operator_file_fail(node->task, ERR_INVALID,
                               "A join received the retraction of an unknown row. Create the "
                               "query again.");
        operator_chain_set(node, key,
                           stored.count > 0 ? stored_put(node, row->side, &stored) : SLICE_NULL);
    }
    if (has_time(node->stage, row->side))
        expiry_add(node, row->side, key, probe->time_ms);
}

/* A row is late as soon as rows of the other side that it could match may have expired. */
static bool admit(struct probe *probe)
{
    const struct plan_stage *stage = probe->node->stage;
    size_t side = probe->row->side;
    struct plan_time time = stage->time[side];
    time.lag_ms = stage->late_lag_ms[side];
    return !has_time(stage, side) ||
           operator_chain_admit(probe->node, probe->row, &time, &probe->time_ms);
}

static bool take(struct operator_node *node, const struct operator_delta *row)
{
    const struct plan_stage *stage = node->stage;
    struct join *join = node->own;
    struct probe probe = {.node = node, .row = row, .origin = row->origin, .weight = row->weight};
    bool has_key = true;
    if (!has_memory(node) || !admit(&probe))
        return true;
    if (!stage->is_lookup)
        probe.origin.watermark_ms = OPERATOR_NO_TIME;
    /* A later row of the epoch may retract a pair, so its failure is not that of the record. */
    if (stage->is_changing)
        probe.origin.offset = -1;
    for (size_t i = 0; i < stage->key_count; i++)
        has_key &= row->values[i].type != SQLITE_NULL;
    (void)operator_chain_name(node, &join->prefix, row->side ? 'l' : 'r', SLICE_NULL);
    operator_chain_put_key(&join->prefix, row->values, stage->key_count);
    struct slice prefix = operator_file_bytes(node->task, &join->prefix);
    if (has_key && is_set(stage, row->side)) {
        (void)key_begin(node, row, prefix);
        int64_t count = count_of(node, row->side, operator_file_bytes(node->task, &node->key));
        probe.weight = (count + row->weight > 0) - (count > 0);
    }
    if (has_key && probe.weight != 0 && !(stage->is_lookup && row->side == 1) &&
        !probe_run(&probe, prefix))
        return false;
    if (has_key && !(stage->is_lookup && row->side == 0))
        store(&probe, prefix);
    if (is_tracked(stage, row->side) && is_alone(stage, probe.match_count) &&
        !(has_key && is_deferred(stage, row->side)))
        emit_alone(node, row->side, row->bytes, row->weight, &probe.origin);
    return true;
}

static void join_open(struct operator_node *node)
{
    struct join *join = node->own;
    operator_chain_condition_parse(node->stage->sql, node->input_counts[0] + node->input_counts[1],
                                   &join->condition);
    for (size_t side = 0; side < 2; side++) {
        join->is_numbered[side] =
            !node->task->plan->chain.stages[node->stage->inputs[side]].is_changing &&
            !is_set(node->stage, side);
        if (!is_set(node->stage, side) && !has_time(node->stage, side))
            operator_chain_reference_open(node, side, &join->references[side]);
    }
}

static void deinit(struct operator_node *node)
{
    struct join *join = node->own;
    for (size_t side = 0; side < 2; side++) {
        text_deinit(&join->nulls[side]);
        text_deinit(&join->expiries[side].keys);
        operator_chain_reference_close(&join->references[side]);
    }
    text_deinit(&join->prefix);
    free(join->values);
}

const struct operator_stage_ops operator_chain_join_ops = {.own_size = sizeof(struct join),
                                                           .open = join_open,
                                                           .take = take,
                                                           .close = close_rows,
                                                           .pending = pending,
                                                           .end_step = expiries_store,
                                                           .deinit = deinit};
