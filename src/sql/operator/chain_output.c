// Writes the result of a chain: new rows at once, and changes when their epoch ends.
// SPDX-License-Identifier: Apache-2.0
//
// The changes of an epoch are in the state: 'o', the record key (chain_key.c), a byte and the row
// (query/values.c) have the net weight of that row. At the end of the epoch a key has its old row
// with a negative weight, its new one with a positive weight, or both. The result itself is not
// stored. A wide row follows its weight instead (chain_reference.c). Most epochs end in the step in
// which they begin, so changes are first listed in memory, and stored only if the step ends before
// that.
//
// A number and the text that spells it have the same record key. If a single key has no type and
// spells a number, 'k' and the record key therefore have a byte for the number and one for the
// text: 0 if it has no row, and otherwise its enum form.
#include <stdlib.h>

#include "sql/operator/chain_core.h"
#include "sql/operator/chain_group.h"

enum form { PLAIN = 1, IN_ARRAY };

/* A change that is not in the state. */
struct listed {
    uint64_t start;     /* of the record key, which decides most comparisons */
    const uint8_t *key; /* as in the state, but always with the row */
    uint32_t name_size;
    uint32_t size;
    int64_t weight;
};

struct output {
    struct text list;
    struct arena arena;   /* for its keys */
    size_t reserved_size; /* of the step, for its records */
    struct text rows[2];  /* the old and the new row of a key */
};

static const struct query_value *row_take(struct operator_node *node, struct slice row)
{
    operator_file_take(node->task, &row, node->results, node->stage->column_count);
    return node->results;
}

static int key_column(const struct operator_plan *plan)
{
    for (size_t i = 0; i < plan->column_count; i++)
        if (plan->columns[i].role == OPERATOR_KEY)
            return (int)i;
    return -1;
}

static struct query_value *keys_of(struct operator_task *task, const struct query_value *values)
{
    struct query_value *keys = task->values[OPERATOR_SCANNED];
    for (size_t i = 0; i < task->plan->chain.key_count; i++)
        keys[i] = values[task->plan->chain.key[i]];
    /* NULL has this key. */
    if (task->plan->chain.key_count == 1 && task->plan->summary.is_changing &&
        key_column(task->plan) < 0 && keys->type == SQLITE_TEXT &&
        slice_equal_text(keys->bytes, "[null]"))
        keys->bytes = SLICE_LITERAL("[\"[null]\"]");
    return keys;
}

/* Returns the record that was appended, or NULL after a dead letter. */
static struct build_record *record_add(struct operator_task *task, const struct query_value *values,
                                       const struct operator_origin *origin, bool is_tombstone)
{
    const struct plan_chain *chain = &task->plan->chain;
    const struct query_value *keys = keys_of(task, values);
    struct operator_row row = {.input = origin->input,
                               .partition = origin->partition,
                               .offset = origin->offset,
                               .timestamp_ms = origin->timestamp_ms};
    struct operator_defaults defaults = {.keys = keys,
                                         .key_count = chain->key_count,
                                         .timestamp_ms = origin->timestamp_ms,
                                         .is_tombstone = is_tombstone};
    if (chain->timestamp_column >= 0 && values[chain->timestamp_column].type == SQLITE_INTEGER)
        defaults.timestamp_ms = values[chain->timestamp_column].integer;
    bool has_record_key = chain->has_record_key && chain->key_count == 1;
    if (!task->plan->summary.is_changing &&
        (chain->key_count == 0 || (has_record_key && keys[0].type == SQLITE_NULL))) {
        defaults.keys = NULL;
        defaults.row = origin->offset >= 0 ? &row : NULL;
    } else if (has_record_key && (keys[0].type == SQLITE_TEXT || keys[0].type == SQLITE_BLOB)) {
        row.raw_key = keys[0].bytes;
        defaults.row = &row;
    }
    if (!operator_output_add(task, values, &defaults) || task->err)
        return NULL;
    struct operator_output *output =
        (struct operator_output *)(task->outputs.data + task->outputs.size) - 1;
    /* The rows of one key stay in order, whichever records they come from. */
    output->partition = output->record.key.data ? -1 : output->partition;
    return &output->record;
}

/* Replaces the value of the last record with a change event in the form of Debezium. */
static void envelop(struct operator_task *task, struct build_record *record, struct slice before,
                    struct slice after)
{
    struct text *json = &task->json;
    text_clear(json);
    text_add_text(json, "{\"before\":");
    text_add(json, before.data ? before : SLICE_LITERAL("null"));
    text_add_text(json, ",\"after\":");
    text_add(json, after.data ? after : SLICE_LITERAL("null"));
    text_add_format(json, ",\"op\":\"%s\",\"ts_ms\":%lld}",
                    !before.data ? "c"
                    : after.data ? "u"
                                 : "d",
                    (long long)record->timestamp_ms);
    record->value = operator_file_copy(task, &task->arena, operator_file_bytes(task, json));
}

static bool has_envelope(const struct operator_task *task)
{
    return task->plan->statement.options.envelope == SYNTAX_ENVELOPE_DEBEZIUM;
}

static bool append(struct operator_node *node, const struct operator_delta *row)
{
    struct slice resume = text_slice(&node->resume);
    if (row->weight <= 0) /* only a damaged queue has this */
        operator_file_fail(node->task, ERR_CORRUPT, NULL);
    for (int64_t i = query_values_take_integer(&resume); i < row->weight; i++) {
        struct build_record *record = record_add(node->task, row->values, &row->origin, false);
        if (record && has_envelope(node->task))
            envelop(node->task, record, SLICE_NULL, record->value);
        if (i + 1 < row->weight && operator_chain_must_yield(node)) {
            text_clear(&node->resume);
            query_values_put_integer(&node->resume, i + 1);
            return false;
        }
    }
    return true;
}

/* --- changes ---------------------------------------------------------------------------------- */

static bool is_written(const struct operator_plan *plan, size_t column)
{
    for (size_t i = 0; i < plan->chain.key_count; i++)
        if (plan->chain.key[i] == (int)column)
            return true;
    return column < plan->column_count && plan->columns[column].role != OPERATOR_OMITTED;
}

static bool may_have_twins(const struct operator_plan *plan)
{
    return plan->chain.key_count == 1 && !plan->chain.has_record_key && key_column(plan) < 0 &&
           plan->key_types[0].kind == SYNTAX_ANY;
}

/* Lists the key in node->key, of which the first name_size bytes precede the row. */
static void list_add(struct operator_node *node, size_t name_size, int64_t weight)
{
    struct operator_task *task = node->task;
    struct output *output = node->own;
    struct slice key =
        operator_file_copy(task, &output->arena, operator_file_bytes(task, &node->key));
    uint8_t start[8] = {0};
    if (task->err)
        return;
    memcpy(start, key.data + 2, MIN(key.size - 2, sizeof(start)));
    const struct listed listed = {be64_get(start), key.data, (uint32_t)name_size,
                                  (uint32_t)key.size, weight};
    size_t reserved_size = weight > 0 ? key.size + sizeof(struct operator_output) : 0;
    text_add(&output->list, slice_make(&listed, sizeof(listed)));
    (void)operator_file_bytes(task, &output->list);
    output->reserved_size += reserved_size;
    task->produced_size += reserved_size + sizeof(listed);
}

static struct slice listed_name(const struct listed *listed)
{
    return slice_make(listed->key, listed->name_size);
}

static struct slice listed_row(const struct listed *listed)
{
    return slice_make(listed->key + listed->name_size, listed->size - listed->name_size);
}

/* Moves the list from an index on to the state, and empties it. */
static void list_store(struct operator_node *node, size_t index)
{
    struct output *output = node->own;
    const struct listed *list = (const struct listed *)output->list.data;
    size_t produced_size = node->task->produced_size;
    for (; index < output->list.size / sizeof(*list) && !node->task->err; index++) {
        text_clear(&node->key);
        text_add(&node->key, listed_name(&list[index]));
        struct slice rest = operator_chain_put_row(node, &node->key, listed_row(&list[index]));
        operator_chain_add_weight(node, operator_file_bytes(node->task, &node->key),
                                  list[index].weight, rest);
    }
    node->task->produced_size = produced_size; /* they were counted when they were listed */
    text_deinit(&output->list);
    arena_deinit(&output->arena);
    output->reserved_size = 0;
}

static bool take(struct operator_node *node, const struct operator_delta *row)
{
    struct operator_task *task = node->task;
    const struct operator_plan *plan = task->plan;
    if (!node->stage->is_changing)
        return append(node, row);
    /* The key is taken as it is written, because values that differ can have the same text. */
    int column = key_column(plan);
    const struct query_value *keys =
        column >= 0 ? &row->values[column] : keys_of(task, row->values);
    size_t count = column >= 0 ? 1 : plan->chain.key_count;
    text_clear(&node->value);
    if (count == 1 && (column >= 0 || plan->chain.has_record_key) &&
        (keys->type == SQLITE_TEXT || keys->type == SQLITE_BLOB))
        text_add(&node->value, keys->bytes);
    else
        query_values_add_record_key(&node->value, keys, count, column >= 0 ? NULL : plan->key_types,
                                    false);
    const struct query_value key = query_value_blob(operator_file_bytes(task, &node->value));
    (void)operator_chain_name(node, &node->key, 'o', SLICE_NULL);
    operator_chain_put_ordered(&node->key, &key, NULL);
    text_add_text(&node->key, !may_have_twins(plan) ? "-" : keys->type == SQLITE_TEXT ? "t" : "n");
    for (size_t i = 0; i < node->stage->column_count; i++)
        node->results[i] = is_written(plan, i) ? row->values[i] : QUERY_VALUE_NULL;
    size_t name_size = node->key.size;
    query_values_put(&node->key, node->results, node->stage->column_count);
    list_add(node, name_size, row->weight);
    return true;
}

/* Returns the record of an old row without writing it, or any dead letter that it had before. */
static bool old_render(struct operator_node *node, struct slice row,
                       const struct operator_origin *origin, struct operator_output *out)
{
    struct operator_task *task = node->task;
    size_t letters_size = task->dead_letters.size;
    bool is_valid = record_add(task, row_take(node, row), origin, !has_envelope(task)) != NULL;
    task->dead_letters.size = letters_size;
    if (is_valid) {
        task->outputs.size -= sizeof(*out);
        memcpy(out, task->outputs.data + task->outputs.size, sizeof(*out));
    }
    return is_valid;
}

/* Gives the last output its key in a JSON array, if its twin had the plain key first. */
static void twin_rename(struct operator_node *node, bool has_row)
{
    struct operator_task *task = node->task;
    struct build_record *record =
        &((struct operator_output *)(task->outputs.data + task->outputs.size) - 1)->record;
    bool is_text = node->results[task->plan->chain.key[0]].type == SQLITE_TEXT;
    uint8_t forms[2] = {0};
    double number;
    if (!query_json_real(record->key, &number))
        return;
    struct slice stored = operator_chain_load(node, 'k', record->key);
    if (stored.size == sizeof(forms))
        memcpy(forms, stored.data, sizeof(forms));
    uint8_t form = forms[is_text] ? forms[is_text] : forms[!is_text] == PLAIN ? IN_ARRAY : PLAIN;
    forms[is_text] = has_row ? form : 0;
    operator_chain_store(node, 'k', record->key,
                         forms[0] || forms[1] ? slice_make(forms, sizeof(forms)) : SLICE_NULL);
    if (form == PLAIN)
        return;
    text_clear(&task->json);
    text_add_format(&task->json, is_text ? "[\"%.*s\"]" : "[%.*s]", (int)record->key.size,
                    (const char *)record->key.data);
    record->key = operator_file_copy(task, &task->arena, operator_file_bytes(task, &task->json));
}

/* Returns true if there is a row now. A new row that cannot be written deletes the old one. */
static bool change_write(struct operator_node *node, struct slice old, struct slice new)
{
    struct operator_task *task = node->task;
    const struct operator_origin origin = {.offset = -1,
                                           .timestamp_ms = task->chain->epoch.timestamp_ms};
    struct operator_output before = {0};
    bool has_before = old.data && has_envelope(task) && old_render(node, old, &origin, &before);
    struct build_record *record =
        new.data ? record_add(task, row_take(node, new), &origin, false) : NULL;
    if (record && has_envelope(task))
        envelop(task, record, before.record.value, record->value);
    if (record || !old.data)
        return record != NULL;
    if (has_before)
        envelop(task, &before.record, before.record.value, SLICE_NULL);
    if (has_before || (!has_envelope(task) && old_render(node, old, &origin, &before)))
        operator_output_append(task, &before);
    return false;
}

static void key_write(struct operator_node *node, struct slice old, struct slice new)
{
    struct operator_task *task = node->task;
    size_t outputs_size = task->outputs.size;
    bool has_row = !task->err && change_write(node, old, new);
    if (!task->err && task->outputs.size > outputs_size && may_have_twins(task->plan) &&
        !task->plan->statement.options.ttl_ms)
        twin_rename(node, has_row);
}

static int listed_compare(const void *left, const void *right)
{
    const struct listed *a = left, *b = right;
    if (a->start != b->start)
        return a->start < b->start ? -1 : 1;
    return slice_compare(slice_make(a->key, a->size), slice_make(b->key, b->size));
}

/* Writes the listed changes in the order of their keys. Returns false if the stage must yield. */
static bool list_release(struct operator_node *node)
{
    struct output *output = node->own;
    struct listed *list = (struct listed *)output->list.data;
    size_t count = output->list.size / sizeof(*list), index = 0;
    if (count > 0)
        qsort(list, count, sizeof(*list), listed_compare);
    node->task->produced_size -= MIN(node->task->produced_size, output->reserved_size);
    while (index < count && !operator_chain_must_yield(node)) {
        struct slice name = listed_name(&list[index]), rows[2] = {{0}};
        while (index < count && slice_equal(listed_name(&list[index]), name)) {
            const struct listed *first = &list[index];
            uint64_t weight = (uint64_t)first->weight;
            while (++index < count && listed_compare(first, &list[index]) == 0)
                weight += (uint64_t)list[index].weight;
            if (weight != 0)
                rows[(int64_t)weight > 0] = listed_row(first);
        }
        key_write(node, rows[0], rows[1]);
    }
    list_store(node, index);
    return index == count;
}

/* Returns the size of the space, the record key and the byte after it. */
static size_t name_size_of(struct operator_node *node, struct slice key)
{
    for (size_t i = 2; i + 2 < key.size; i++)
        if (key.data[i] == 0 && key.data[++i] == 0)
            return i + 2;
    operator_file_fail(node->task, ERR_CORRUPT, NULL);
    return key.size;
}

/* Writes the change of the cursor's record key. Returns false at the end of the changes. */
static bool release(struct operator_node *node, struct operator_cursor *cursor)
{
    struct output *output = node->own;
    struct slice rows[2] = {{0}};
    size_t size = name_size_of(node, cursor->key);
    bool has_more = true;
    text_clear(&node->key);
    text_add(&node->key, slice_make(cursor->key.data, size));
    struct slice name = operator_file_bytes(node->task, &node->key);
    while (has_more &&
           slice_equal(slice_make(cursor->key.data, MIN(size, cursor->key.size)), name)) {
        size_t is_new = operator_chain_number_at(node, cursor->value, 0) > 0;
        text_clear(&output->rows[is_new]);
        struct slice rest = operator_chain_skip(node, cursor->value, OPERATOR_CHAIN_NUMBER_SIZE);
        text_add(&output->rows[is_new],
                 rest.size > 0 ? rest : operator_chain_skip(node, cursor->key, size));
        rows[is_new] = operator_file_bytes(node->task, &output->rows[is_new]);
        operator_chain_set(node, cursor->key, SLICE_NULL);
        has_more = operator_chain_next(cursor);
    }
    key_write(node, rows[0], rows[1]);
    return has_more && !node->task->err;
}

static bool flush(struct operator_node *node)
{
    struct operator_cursor cursor = {.node = node, .prefix = SLICE_LITERAL("o")};
    if (!operator_chain_report_failures(node))
        return false;
    if (!operator_chain_next(&cursor))
        return list_release(node);
    operator_chain_stop(&cursor);
    list_store(node, 0);
    cursor = (struct operator_cursor){.node = node, .prefix = cursor.prefix};
    bool has_more = operator_chain_next(&cursor);
    while (has_more && !operator_chain_must_yield(node))
        has_more = release(node, &cursor);
    operator_chain_stop(&cursor);
    return !has_more;
}

static void end_step(struct operator_node *node)
{
    list_store(node, 0);
}

static void deinit(struct operator_node *node)
{
    struct output *output = node->own;
    text_deinit(&output->list);
    arena_deinit(&output->arena);
    text_deinit(&output->rows[0]);
    text_deinit(&output->rows[1]);
}

const struct operator_stage_ops operator_chain_output_ops = {.own_size = sizeof(struct output),
                                                             .take = take,
                                                             .flush = flush,
                                                             .end_step = end_step,
                                                             .deinit = deinit};
