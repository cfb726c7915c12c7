// Names the groups of a stage, and walks through their state with interruptions.
// SPDX-License-Identifier: Apache-2.0
#include "sql/operator/chain_group.h"

#include <math.h>

#define VISIT_SIZE 64 /* a visit counts as this many bytes of the step, even if it writes none */

int64_t operator_chain_time_ms(const struct operator_node *node, int64_t time)
{
    int64_t unit = MAX(node->stage->time[0].units_per_ms, (int64_t)1);
    return time / unit - (time % unit < 0);
}

bool operator_chain_may_retract(const struct operator_node *node)
{
    return node->task->plan->chain.stages[node->stage->inputs[0]].is_changing;
}

struct slice operator_chain_group_of(struct operator_node *node, const struct operator_delta *row,
                                     struct text *out)
{
    int64_t time_ms = 0;
    text_clear(out);
    if (operator_chain_has_time(node)) {
        if (!operator_chain_admit(node, row, &node->stage->time[0], &time_ms))
            return SLICE_NULL;
        operator_chain_put_number(out, time_ms);
    }
    operator_chain_put_key(out, row->values, node->stage->key_count);
    return operator_file_bytes(node->task, out);
}

/* --- keys and values -------------------------------------------------------------------------- */

struct slice operator_chain_name(struct operator_node *node, struct text *out, char space,
                                 struct slice rest)
{
    text_clear(out);
    text_add(out, slice_make(&space, 1));
    text_add(out, rest);
    return operator_file_bytes(node->task, out);
}

struct slice operator_chain_load(struct operator_node *node, char space, struct slice rest)
{
    struct slice key = operator_chain_name(node, &node->key, space, rest);
    return node->task->err ? SLICE_NULL : operator_chain_get(node, key);
}

void operator_chain_store(struct operator_node *node, char space, struct slice rest,
                          struct slice value)
{
    struct slice key = operator_chain_name(node, &node->key, space, rest);
    if (!node->task->err)
        operator_chain_set(node, key, value);
}

void operator_chain_check(struct operator_node *node, struct slice bytes)
{
    if (!bytes.data)
        operator_file_fail(node->task, ERR_CORRUPT, NULL);
}

struct slice operator_chain_skip(struct operator_node *node, struct slice bytes, size_t count)
{
    if (bytes.size >= count)
        return slice_make(bytes.data + count, bytes.size - count);
    operator_file_fail(node->task, ERR_CORRUPT, NULL);
    return SLICE_LITERAL("");
}

void operator_chain_put_form(struct text *out, const struct query_value *value)
{
    /* The marks are capital letters, which differ in their low five bits. */
    uint8_t form = (uint8_t)(value->mark << 2);
    if (value->type == SQLITE_FLOAT)
        form |= signbit(value->real) ? 2 : 1;
    text_add(out, slice_make(&form, 1));
}

int64_t operator_chain_count(struct operator_node *node, struct slice key, int64_t weight,
                             struct slice rest)
{
    struct slice stored = node->task->err ? SLICE_NULL : operator_chain_get(node, key);
    int64_t count = weight;
    if (stored.data) {
        if (__builtin_add_overflow(query_values_take_integer(&stored), weight, &count))
            count = -1;
        operator_chain_check(node, stored);
        rest = stored;
    }
    if (count < 0)
        operator_file_fail(node->task, ERR_CORRUPT, NULL);
    text_clear(&node->value);
    query_values_put_integer(&node->value, count);
    text_add(&node->value, rest);
    struct slice value = operator_file_bytes(node->task, &node->value);
    if (!node->task->err)
        operator_chain_set(node, key, count > 0 ? value : SLICE_NULL);
    return count;
}

void operator_chain_mark(struct operator_node *node, struct slice group, int64_t timestamp_ms)
{
    struct slice stored = operator_chain_load(node, 'd', group);
    if (stored.data && query_values_take_integer(&stored) >= timestamp_ms)
        return;
    text_clear(&node->value);
    query_values_put_integer(&node->value, timestamp_ms);
    operator_chain_store(node, 'd', group, operator_file_bytes(node->task, &node->value));
}

void operator_chain_put_waiting(struct text *out, const struct operator_delta *row)
{
    const struct operator_origin *origin = &row->origin;
    query_values_put_integer(out, row->weight);
    query_values_put_integer(out, (int64_t)origin->input);
    query_values_put_integer(out, origin->partition);
    query_values_put_integer(out, origin->offset);
    query_values_put_integer(out, origin->timestamp_ms);
    text_add(out, row->bytes);
}

void operator_chain_take_waiting(struct operator_node *node, struct slice bytes,
                                 struct operator_delta *out)
{
    *out = (struct operator_delta){.weight = query_values_take_integer(&bytes)};
    out->origin.input = (size_t)query_values_take_integer(&bytes);
    out->origin.partition = (uint32_t)query_values_take_integer(&bytes);
    out->origin.offset = query_values_take_integer(&bytes);
    out->origin.timestamp_ms = query_values_take_integer(&bytes);
    out->origin.watermark_ms = OPERATOR_NO_TIME;
    out->bytes = slice_or_empty(bytes);
    if (!bytes.data || out->weight <= 0 ||
        (out->origin.offset >= 0 && out->origin.input >= node->task->plan->summary.input_count))
        operator_file_fail(node->task, ERR_CORRUPT, NULL);
}

/* --- walks ------------------------------------------------------------------------------------ */

static bool drain(struct operator_node *node, char space, operator_chain_visit_fn visit,
                  bool is_timed)
{
    struct operator_cursor cursor = {.node = node, .prefix = slice_make(&space, 1)};
    int64_t below_ms = is_timed ? operator_chain_complete_below(node, &node->stage->time[0]) : 0;
    if (node->resume.size > 0 && node->resume.data[0] == space)
        cursor.from = text_slice(&node->resume);
    bool is_done = true;
    while (is_done && operator_chain_next(&cursor) &&
           (!is_timed || operator_chain_number_at(node, cursor.key, 1) < below_ms)) {
        is_done = !operator_chain_must_yield(node) &&
                  (!visit || visit(node, operator_chain_skip(node, cursor.key, 1), cursor.value));
        node->task->produced_size += VISIT_SIZE;
        if (is_done) {
            operator_chain_set(node, cursor.key, SLICE_NULL);
        } else {
            text_clear(&node->resume);
            text_add(&node->resume, cursor.key);
            (void)operator_file_bytes(node->task, &node->resume);
        }
    }
    operator_chain_stop(&cursor);
    return is_done && !node->task->err;
}

bool operator_chain_drain(struct operator_node *node, char space, operator_chain_visit_fn visit)
{
    return drain(node, space, visit, false);
}

bool operator_chain_drain_complete(struct operator_node *node, char space,
                                   operator_chain_visit_fn visit)
{
    return !operator_chain_has_time(node) || drain(node, space, visit, true);
}

int64_t operator_chain_next_complete(struct operator_node *node, char space)
{
    bool expires = operator_chain_expires(node);
    struct operator_cursor cursor = {.node = node, .prefix = slice_make(expires ? "x" : &space, 1)};
    if (!(operator_chain_has_time(node) || expires) || !operator_chain_next(&cursor))
        return OPERATOR_NEVER;
    int64_t time_ms = operator_chain_number_at(node, cursor.key, 1);
    operator_chain_stop(&cursor);
    /* The end of a frame or of a session can be beyond every watermark. */
    if (time_ms > 2 * OPERATOR_TIME_MS_MAX)
        return OPERATOR_NEVER;
    return operator_chain_complete_at(&node->stage->time[0], time_ms);
}

bool operator_chain_purge(struct operator_node *node, char space, struct slice rest)
{
    struct operator_cursor cursor = {.node = node,
                                     .prefix = operator_chain_name(node, &node->key, space, rest)};
    bool is_done = !node->task->err;
    while (is_done && operator_chain_next(&cursor)) {
        operator_chain_set(node, cursor.key, SLICE_NULL);
        is_done = !operator_chain_must_yield(node);
    }
    operator_chain_stop(&cursor);
    return is_done && !node->task->err;
}
