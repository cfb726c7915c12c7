// Fold: aggregates that are added up for each step in a hash table, and then merged into the state.
// SPDX-License-Identifier: Apache-2.0
//
// A group is an entry whose time is the start of its slide, and whose key is its encoded keys. Its
// value has its flags, the keys and extra values of its first row, and its
// accumulators. Each value of a count(DISTINCT) is an empty entry whose key is that of its group,
// the number of the aggregate and the value, so it is sorted directly after its group.
#include "sql/operator/state.h"

#define VISIBLE   1 /* the flags of a stored group */
#define RENAMED   2
#define TIME_SIZE 8 /* the key in the hash table begins with the entry's time */

struct accumulator {
    int64_t count;
    /* The integers are added in 128 bits, so that an overflow does not depend on the steps. */
    uint64_t low;
    int64_t high;
    struct query_value value; /* the least or greatest value, or the sum of the reals */
};

struct group {
    struct slice key;
    struct group *owner; /* for a distinct value: its group */
    size_t function;     /* likewise */
    struct slice first;  /* the encoded keys and extra values */
    int64_t time_ms;     /* the greatest of the step */
    int64_t timestamp_ms;
    bool is_visible;
    bool is_renamed; /* its output key is a JSON array, because its twin has the plain key */
    struct accumulator accumulators[];
};

static struct group *group_new(struct operator_task *task, size_t count)
{
    struct group *group = operator_file_allocate(
        task, &task->group_arena, sizeof(*group) + count * sizeof(group->accumulators[0]));
    for (size_t i = 0; group && i < count; i++)
        group->accumulators[i].value = QUERY_VALUE_NULL;
    return group;
}

static void accumulate(struct operator_task *task, enum operator_function function,
                       struct accumulator *to, const struct accumulator *from)
{
    to->count += from->count;
    to->high += from->high + __builtin_add_overflow(to->low, from->low, &to->low);
    if (from->value.type == SQLITE_NULL)
        return;
    if (function != OPERATOR_MIN && function != OPERATOR_MAX) {
        to->value.real = from->value.real + (to->value.type == SQLITE_FLOAT ? to->value.real : 0);
        to->value.type = SQLITE_FLOAT;
        return;
    }
    int order = query_values_compare(&from->value, &to->value);
    if (to->value.type != SQLITE_NULL && (function == OPERATOR_MIN ? order >= 0 : order <= 0))
        return;
    to->value = from->value;
    if (to->value.type == SQLITE_TEXT || to->value.type == SQLITE_BLOB)
        to->value.bytes = operator_file_copy(task, &task->group_arena, to->value.bytes);
}

/* --- the rows of a step ----------------------------------------------------------------------- */

/* Finds or adds the group whose key is in task->key. */
static struct group *group_get(struct operator_task *task, size_t count)
{
    struct slice key = operator_file_bytes(task, &task->key);
    struct group *group = map_get(&task->groups, key);
    if (group || !(group = group_new(task, count)))
        return group;
    group->key = operator_file_copy(task, &task->group_arena, key);
    group->time_ms = group->timestamp_ms = INT64_MIN;
    if (task->err || !map_put(&task->groups, group->key, group, NULL))
        operator_file_fail(task, ERR_NO_MEMORY, NULL);
    return task->err ? NULL : group;
}

static void add_argument(struct operator_task *task, struct group *group, size_t index,
                         const struct query_value *value)
{
    enum operator_function function = task->plan->functions[index];
    struct accumulator one = {.count = 1, .value = QUERY_VALUE_NULL};
    if (function == OPERATOR_DISTINCT) {
        task->key.size = group->key.size;
        query_values_put_integer(&task->key, (int64_t)index);
        query_values_put_key(&task->key, value, 1);
        struct group *distinct = group_get(task, 0);
        if (distinct) {
            distinct->owner = group;
            distinct->function = index;
        }
        return;
    }
    if (function >= OPERATOR_MIN || (function != OPERATOR_COUNT && value->type == SQLITE_FLOAT)) {
        one.value = *value;
    } else if (function != OPERATOR_COUNT) {
        one.low = (uint64_t)value->integer;
        one.high = value->integer < 0 ? -1 : 0;
    }
    accumulate(task, function, &group->accumulators[index], &one);
}

static void consume(struct operator_task *task, struct slice rows)
{
    const struct operator_plan *plan = task->plan;
    struct query_value *values = task->values[OPERATOR_SCANNED];
    size_t first_count = plan->key_count + plan->extra_count;
    uint8_t time[TIME_SIZE];
    be64_put(time, (uint64_t)(plan->size_ms ? task->window_start_ms : OPERATOR_FOREVER));
    while (rows.size > 0 && !task->err) {
        struct slice first = rows;
        operator_file_take(task, &rows, values, first_count);
        first.size -= rows.size;
        operator_file_take(task, &rows, values + first_count, plan->scan_count - first_count);
        text_clear(&task->key);
        text_add(&task->key, slice_make(time, sizeof(time)));
        query_values_put_key(&task->key, values, plan->key_count);
        struct group *group = group_get(task, plan->function_count);
        if (!group)
            return;
        if (!group->first.data)
            group->first = operator_file_copy(task, &task->group_arena, first);
        group->time_ms = MAX(group->time_ms, task->row.time_ms);
        group->timestamp_ms = MAX(group->timestamp_ms, task->row.timestamp_ms);
        for (size_t i = 0; i < plan->function_count; i++)
            if (values[first_count + i].type != SQLITE_NULL)
                add_argument(task, group, i, &values[first_count + i]);
    }
}

/* --- stored groups ---------------------------------------------------------------------------- */

static bool is_sum(enum operator_function function)
{
    return function >= OPERATOR_SUM && function <= OPERATOR_AVG;
}

static struct slice encode(struct operator_task *task, const struct group *group)
{
    struct text *out = &task->value;
    text_clear(out);
    query_values_put_integer(out,
                             (group->is_visible ? VISIBLE : 0) | (group->is_renamed ? RENAMED : 0));
    text_add(out, group->first);
    for (size_t i = 0; i < task->plan->function_count; i++) {
        const struct accumulator *from = &group->accumulators[i];
        const struct query_value values[] = {query_value_integer(from->count), from->value,
                                             query_value_integer((int64_t)from->low),
                                             query_value_integer(from->high)};
        query_values_put(out, values, is_sum(task->plan->functions[i]) ? 4 : 2);
    }
    return operator_file_bytes(task, out);
}

static void merge(struct operator_task *task, struct group *group, struct slice stored)
{
    const struct operator_plan *plan = task->plan;
    int64_t flags = query_values_take_integer(&stored);
    group->is_visible = flags & VISIBLE;
    group->is_renamed = flags & RENAMED;
    struct slice first = stored;
    operator_file_take(task, &stored, task->values[OPERATOR_LOADED],
                       plan->key_count + plan->extra_count);
    first.size -= stored.size;
    if (!group->first.data || !slice_equal(first, group->first))
        group->first = operator_file_copy(task, &task->group_arena, first);
    for (size_t i = 0; i < plan->function_count; i++) {
        struct query_value values[4] = {{0}};
        operator_file_take(task, &stored, values, is_sum(plan->functions[i]) ? 4 : 2);
        const struct accumulator from = {values[0].integer, (uint64_t)values[2].integer,
                                         values[3].integer, values[1]};
        accumulate(task, plan->functions[i], &group->accumulators[i], &from);
    }
}

static struct query_value finish(struct operator_task *task, enum operator_function function,
                                 const struct accumulator *from)
{
    if (function == OPERATOR_COUNT || function == OPERATOR_DISTINCT)
        return query_value_integer(from->count);
    if (!is_sum(function) || (from->count == 0 && function != OPERATOR_TOTAL))
        return from->value;
    bool fits = from->high == ((int64_t)from->low < 0 ? -1 : 0);
    if (function == OPERATOR_SUM && from->value.type == SQLITE_NULL) {
        if (!fits)
            operator_file_fail(task, ERR_INVALID, "The query failed: integer overflow in sum().");
        return query_value_integer((int64_t)from->low);
    }
    double real =
        fits ? (double)(int64_t)from->low : (double)from->high * 0x1p64 + (double)from->low;
    real += from->value.type == SQLITE_FLOAT ? from->value.real : 0;
    return (struct query_value){
        .type = SQLITE_FLOAT, .real = function == OPERATOR_AVG ? real / (double)from->count : real};
}

/* Evaluates the select list, and HAVING unless it writes a tombstone. Returns whether HAVING held.
 */
static bool evaluate(struct operator_task *task, const struct operator_defaults *defaults)
{
    (void)sqlite3_bind_int(task->result, 1, defaults->is_tombstone);
    int result = operator_scan_step(task, task->result, task->values[OPERATOR_RESULTS]);
    if (result == SQLITE_ERROR)
        operator_file_fail(task, ERR_INVALID, task->diag.text);
    else if (result == SQLITE_ROW)
        (void)operator_output_add(task, task->values[OPERATOR_RESULTS], defaults);
    (void)sqlite3_reset(task->result);
    return result == SQLITE_ROW;
}

/* A number and the text that spells it are twins: two groups with the same output key. Returns
 * whether the twin of a new group has that key. */
static bool has_twin(struct operator_task *task, struct slice key)
{
    struct query_value value, twin = {.type = SQLITE_INTEGER};
    if (task->plan->size_ms || task->plan->term_count != 1)
        return false;
    operator_file_take(task, &key, &value, 1);
    bool is_text = value.type == SQLITE_TEXT;
    if (is_text && slice_equal_text(value.bytes, "[null]"))
        return true; /* the group of NULL has no other key */
    if (is_text && !text_parse_i64(value.bytes, &twin.integer)) {
        twin.type = SQLITE_FLOAT;
        if (!text_parse_double(value.bytes, &twin.real))
            return false;
    } else if (!is_text && value.type != SQLITE_INTEGER && value.type != SQLITE_FLOAT) {
        return false;
    }
    text_clear(&task->json);
    query_values_add_record_key(&task->json, is_text ? &twin : &value, 1, NULL, false);
    struct slice spelled = operator_file_bytes(task, &task->json);
    if (!is_text)
        twin = (struct query_value){.type = SQLITE_TEXT, .bytes = spelled};
    else if (!slice_equal(spelled, value.bytes))
        return false;
    text_clear(&task->key);
    query_values_put_key(&task->key, &twin, 1);
    struct slice stored =
        operator_entry_get(task, OPERATOR_FOREVER, operator_file_bytes(task, &task->key));
    return stored.data && !(query_values_take_integer(&stored) & RENAMED);
}

/* Changes the key of the last output, unless the column _key has given it another one. */
static void rename_output(struct operator_task *task, const struct query_value *term)
{
    struct operator_output *output =
        (struct operator_output *)(task->outputs.data + task->outputs.size) - 1;
    text_clear(&task->json);
    query_values_add_record_key(&task->json, term, 1, NULL, false);
    if (!slice_equal(operator_file_bytes(task, &task->json), output->record.key))
        return;
    text_clear(&task->json);
    text_add_text(&task->json, term->type == SQLITE_TEXT ? "[\"" : "[");
    text_add(&task->json, output->record.key);
    text_add_text(&task->json, term->type == SQLITE_TEXT ? "\"]" : "]");
    output->record.key =
        operator_file_copy(task, &task->arena, operator_file_bytes(task, &task->json));
}

static void emit(struct operator_task *task, struct group *group, int64_t start_ms)
{
    const struct operator_plan *plan = task->plan;
    struct query_value *row = task->values[OPERATOR_LOADED], *keys = task->values[OPERATOR_SCANNED];
    struct slice first = group->first;
    size_t count = plan->key_count + plan->extra_count;
    /* The columns of leat_row are the window, the aggregates, the keys and the extra values. */
    row[0] = query_value_integer(start_ms);
    row[1] = query_value_integer(start_ms + plan->size_ms);
    for (size_t i = 0; i < plan->function_count; i++)
        row[2 + i] = finish(task, plan->functions[i], &group->accumulators[i]);
    operator_file_take(task, &first, row + 2 + plan->function_count, count);
    for (size_t i = 0; i < plan->term_count; i++)
        keys[i] = row[plan->terms[i]];
    struct operator_defaults defaults = {.keys = keys,
                                         .key_count = plan->term_count,
                                         .timestamp_ms = plan->size_ms ? row[1].integer - 1
                                                                       : group->timestamp_ms};
    /* Topics refuse timestamps that are far in the future, as the end of an open window can be. */
    if (plan->size_ms && !plan->is_final)
        defaults.timestamp_ms = MIN(defaults.timestamp_ms, task->step->wall_ms);
    task->result_row = row;
    size_t outputs_size = task->outputs.size;
    bool is_visible = evaluate(task, &defaults);
    defaults.is_tombstone = true;
    if (group->is_visible && !is_visible)
        (void)evaluate(task, &defaults);
    group->is_visible = is_visible;
    if (group->is_renamed && task->outputs.size > outputs_size && !task->err)
        rename_output(task, keys);
}

static void flush_group(struct operator_task *task, struct group *group, int64_t last_ms)
{
    int64_t time_ms = (int64_t)be64_get(group->key.data);
    struct slice key = slice_make(group->key.data + TIME_SIZE, group->key.size - TIME_SIZE);
    struct slice stored = time_ms <= last_ms ? operator_entry_get(task, time_ms, key) : SLICE_NULL;
    if (group->owner) {
        if (!stored.data)
            operator_entry_set(task, time_ms, key, SLICE_LITERAL(""));
        group->owner->accumulators[group->function].count += !stored.data;
        return;
    }
    if (stored.data)
        merge(task, group, stored);
    else
        group->is_renamed = has_twin(task, key);
    if (!task->plan->is_final)
        emit(task, group, time_ms);
    operator_entry_set(task, time_ms, key, encode(task, group));
    operator_entry_touch(task, key, group->time_ms);
}

static void flush(struct operator_task *task)
{
    void **groups = operator_entry_sort_groups(task);
    /* The groups of a slide that began in this step need no lookup. */
    int64_t last_ms =
        task->groups.count > 0
            ? operator_file_number(task, &(struct operator_query){.sql = OPERATOR_SQL_ENTRY_LAST})
            : OPERATOR_NEVER;
    /* Distinct values come first, because they add to the counts of their groups. */
    for (int is_group = 0; is_group < 2; is_group++)
        for (size_t i = 0; i < task->groups.count && !task->err; i++)
            if (is_group == !((struct group *)groups[i])->owner)
                flush_group(task, groups[i], last_ms);
}

/* --- closing windows -------------------------------------------------------------------------- */

/* Merges the entries of one group from all slides of a window, and returns the rows after them. */
static sqlite3_stmt *collect(struct operator_task *task, sqlite3_stmt *rows, struct group *group)
{
    const struct operator_plan *plan = task->plan;
    int64_t distinct[OPERATOR_TERMS_MAX];
    memset(distinct, 0, plan->function_count * sizeof(distinct[0]));
    group->key = operator_file_copy(task, &task->group_arena, operator_file_blob(task, rows, 0));
    text_clear(&task->key);
    for (; rows; rows = operator_file_next(task, rows)) {
        struct slice key = operator_file_blob(task, rows, 0);
        if (!slice_equal(slice_make(key.data, MIN(key.size, group->key.size)), group->key))
            break;
        if (key.size == group->key.size) {
            merge(task, group, operator_file_data(task, rows, 1));
        } else if (!slice_equal(key, operator_file_bytes(task, &task->key))) {
            struct slice rest = slice_make(key.data + group->key.size, key.size - group->key.size);
            uint64_t index = (uint64_t)query_values_take_integer(&rest);
            if (index < plan->function_count)
                distinct[index]++;
            text_clear(&task->key);
            text_add(&task->key, key);
        }
    }
    for (size_t i = 0; i < plan->function_count; i++)
        if (plan->functions[i] == OPERATOR_DISTINCT)
            group->accumulators[i].count = distinct[i];
    return rows;
}

/* Returns false if the step became full first; done_key is then the next group. */
static bool emit_window(struct operator_task *task, int64_t end_ms)
{
    const struct operator_plan *plan = task->plan;
    struct text *done_key = &task->progress.done_key;
    sqlite3_stmt *rows = operator_file_query(
        task, &(struct operator_query){plan->size_ms == plan->slide_ms ? OPERATOR_SQL_ENTRY_FROM
                                                                       : OPERATOR_SQL_ENTRY_SLIDES,
                                       .numbers = {end_ms - plan->size_ms, end_ms},
                                       .blobs = {text_slice(done_key)}});
    if (task->options.meter->is_overdue) /* the slides took long to sort */
        query_meter_begin_slice(task->options.meter);
    while (rows && !operator_state_is_full(task)) {
        struct group *group = group_new(task, plan->function_count);
        if (!group)
            break;
        rows = collect(task, rows, group);
        emit(task, group, end_ms - plan->size_ms);
    }
    text_clear(done_key);
    if (rows)
        text_add(done_key, operator_file_blob(task, rows, 0));
    (void)operator_file_bytes(task, done_key);
    (void)sqlite3_reset(rows);
    return !rows;
}

static int64_t pending(struct operator_task *task)
{
    if (!task->plan->size_ms)
        return operator_entry_next_expiry(task);
    const struct operator_query first = {OPERATOR_SQL_ENTRY_FIRST,
                                         .numbers = {operator_progress_open_from(task)}};
    return operator_progress_window_end(task, operator_file_number(task, &first));
}

static void close_windows(struct operator_task *task)
{
    if (!task->plan->size_ms) {
        operator_entry_expire(task);
        return;
    }
    for (;;) {
        operator_entry_purge(task, operator_progress_open_from(task));
        int64_t end_ms = pending(task);
        if (operator_state_is_full(task) || end_ms > task->progress.watermark_ms ||
            (task->plan->is_final && !emit_window(task, end_ms)))
            return;
        task->progress.done_ms = end_ms;
    }
}

static bool restate(struct operator_task *task, struct text *position)
{
    sqlite3_stmt *rows = operator_file_query(
        task, &(struct operator_query){OPERATOR_SQL_ENTRY_FROM, .numbers = {OPERATOR_FOREVER},
                                       .blobs = {text_slice(position)}});
    while (rows) {
        struct group *group = group_new(task, task->plan->function_count);
        struct slice key = operator_file_blob(task, rows, 0), rest = key;
        operator_file_take(task, &rest, task->values[OPERATOR_LOADED], task->plan->key_count);
        if (group && rest.size == 0) { /* the entry is not a distinct value */
            merge(task, group, operator_file_data(task, rows, 1));
            bool was_visible = group->is_visible;
            group->timestamp_ms = task->step->wall_ms;
            emit(task, group, OPERATOR_FOREVER);
            if (group->is_visible != was_visible)
                operator_entry_set(task, OPERATOR_FOREVER, key, encode(task, group));
        }
        text_clear(position);
        text_add(position, key);
        text_add(position, slice_make("", 1));
        if (operator_state_is_full(task))
            break;
        rows = operator_file_next(task, rows);
    }
    (void)sqlite3_reset(rows);
    arena_reset(&task->group_arena);
    return !rows;
}

const struct operator_kind_ops operator_fold_ops = {consume, flush, close_windows, pending,
                                                    restate};
