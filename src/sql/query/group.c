// Adds up the rows of groups in the order of the scan, with the results of SQLite's aggregates.
// SPDX-License-Identifier: Apache-2.0
//
// A *handle* names a table in its upper half, and one of its groups, or QUERY_SET_NONE, in the
// lower. A group is in the table from its first row on, or never.
#include "sql/query/group.h"

#include <stdlib.h>

#include "sql/function/fixed.h"
#include "sql/query/set.h"
#include "sql/query/values.h"

union total {
    struct function_fixed_sum sum; /* its count is also that of count() */
    struct {
        struct query_value value; /* the pointer of its bytes is not used; the type is 0 at first */
        uint32_t start, capacity; /* of those bytes in strings */
    } best;
};

/* It belongs to one call in the statement, and ends with the statement's run. */
struct query_group_table {
    struct query_group_table *next;
    struct query_engine *engine;
    uint32_t number;
    struct query_set groups;
    struct query_set distinct; /* the number of a group, that of an aggregate, and a value */
    struct query_block totals;
    struct query_block strings;
    size_t strings_size;
    struct text key;
    size_t call_count;
    char kinds[] COUNTED_BY(call_count); /* enum plan_group_kind */
};

/* --- tables ----------------------------------------------------------------------------------- */

static void table_free(void *arg)
{
    struct query_group_table *table = arg, **link = &table->engine->groups;
    while (*link != table)
        link = &(*link)->next;
    *link = table->next;
    query_meter_release(table->groups.memory, &table->totals);
    query_meter_release(table->groups.memory, &table->strings);
    query_set_deinit(&table->groups);
    query_set_deinit(&table->distinct);
    text_deinit(&table->key);
    free(table);
}

/* Returns NULL if out of memory. */
static struct query_group_table *table_of(sqlite3_context *context, sqlite3_value *kinds)
{
    struct query_group_table *table = sqlite3_get_auxdata(context, 0);
    if (table)
        return table;
    struct query_engine *engine = sqlite3_user_data(context);
    struct os *os = engine->meter->os;
    const unsigned char *letters = sqlite3_value_text(kinds);
    size_t count = (size_t)sqlite3_value_bytes(kinds);
    if (!letters || !(table = calloc(1, sizeof(*table) + count)))
        return NULL;
    *table = (struct query_group_table){.next = engine->groups,
                                        .engine = engine,
                                        .number = engine->groups ? engine->groups->number + 1 : 0,
                                        .groups.memory = engine->meter->memory,
                                        .call_count = count};
    memcpy(table->kinds, letters, count);
    os->ops->random(os, table->groups.seed, sizeof(table->groups.seed));
    table->distinct = table->groups;
    engine->groups = table;
    sqlite3_set_auxdata(context, 0, table, table_free);
    return sqlite3_get_auxdata(context, 0);
}

static union total *total_at(const struct query_group_table *table, uint32_t group, size_t call)
{
    return (union total *)table->totals.data + group * table->call_count + call;
}

/* --- adding ----------------------------------------------------------------------------------- */

static struct query_value best_of(const struct query_group_table *table, const union total *total)
{
    struct query_value value = total->best.value;
    if (query_values_has_bytes(&value))
        value.bytes.data = value.bytes.size
                               ? (const uint8_t *)table->strings.data + total->best.start
                               : (const uint8_t *)"";
    return value;
}

static bool is_better(const struct query_group_table *table, const union total *total, char kind,
                      const struct query_value *value)
{
    const struct query_value best = best_of(table, total);
    if (value->type == SQLITE_NULL || !best.type)
        return value->type != SQLITE_NULL;
    int order = query_values_compare(value, &best);
    return kind == PLAN_GROUP_MIN ? order < 0 : order > 0;
}

/* Returns false if there is no room for the value. */
static bool best_set(struct query_group_table *table, union total *total,
                     const struct query_value *value)
{
    size_t size = query_values_has_bytes(value) ? value->bytes.size : 0;
    if (size > total->best.capacity) {
        size_t capacity = MAX(size, 2 * (size_t)total->best.capacity);
        if (table->strings_size + capacity > INT32_MAX ||
            !query_meter_reserve(table->groups.memory, &table->strings,
                                 table->strings_size + capacity))
            return false;
        total->best.start = (uint32_t)table->strings_size;
        total->best.capacity = (uint32_t)capacity;
        table->strings_size += capacity;
    }
    if (size > 0)
        memcpy((uint8_t *)table->strings.data + total->best.start, value->bytes.data, size);
    total->best.value = *value;
    total->best.value.mark = 0;
    return true;
}

static struct slice distinct_key(struct query_group_table *table, uint32_t group, size_t call,
                                 const struct query_value *value)
{
    text_clear(&table->key);
    query_values_put_integer(&table->key, (int64_t)(group * table->call_count + call));
    query_values_put_key(&table->key, value, 1);
    return text_slice(&table->key);
}

/* Returns SQLITE_ROW if SQLite's aggregate must get the value too. */
static int total_add(struct query_group_table *table, uint32_t group, size_t call,
                     sqlite3_value *argument)
{
    union total *total = total_at(table, group, call);
    char kind = table->kinds[call];
    struct query_value value;
    if (sqlite3_value_type(argument) == SQLITE_NULL)
        return SQLITE_OK;
    if (kind == PLAN_GROUP_COUNT) {
        total->sum.count++;
        return SQLITE_OK;
    }
    if (kind != PLAN_GROUP_DISTINCT && kind != PLAN_GROUP_MIN && kind != PLAN_GROUP_MAX) {
        function_fixed_sum_add(&total->sum, argument);
        return SQLITE_OK;
    }
    if (!query_value_read(argument, &value))
        return SQLITE_NOMEM;
    if (kind != PLAN_GROUP_DISTINCT)
        return !is_better(table, total, kind, &value) || best_set(table, total, &value)
                   ? SQLITE_OK
                   : SQLITE_ROW;
    struct slice key = distinct_key(table, group, call, &value);
    if (table->key.failed)
        return SQLITE_NOMEM;
    uint32_t count = table->distinct.count, number = query_set_add(&table->distinct, key);
    total->sum.count += number == count;
    return number == QUERY_SET_NONE ? SQLITE_ROW : SQLITE_OK;
}

/* Asked for its text, SQLite would copy each string in order to terminate it. */
static bool key_read(sqlite3_value *key, struct query_value *out)
{
    if (sqlite3_value_type(key) != SQLITE_TEXT)
        return query_value_read(key, out);
    const void *data = sqlite3_value_blob(key);
    *out = (struct query_value){.type = SQLITE_TEXT,
                                .bytes =
                                    slice_make(data ? data : "", (size_t)sqlite3_value_bytes(key))};
    return true;
}

/* Returns SQLITE_ROW for a group that SQLite has not seen, or that is not in the table. */
static int group_find(struct query_group_table *table, sqlite3_value **keys, size_t count,
                      uint32_t *out)
{
    struct query_set *groups = &table->groups;
    size_t size = table->call_count * sizeof(union total);
    uint32_t known_count = groups->count;
    text_clear(&table->key);
    text_add_text(&table->key, count ? "" : "-");
    for (size_t i = 0; i < count; i++) {
        struct query_value value;
        if (!key_read(keys[i], &value))
            return SQLITE_NOMEM;
        query_values_put_key(&table->key, &value, 1);
    }
    if (table->key.failed)
        return SQLITE_NOMEM;
    groups->is_closed = groups->is_closed || !query_meter_reserve(groups->memory, &table->totals,
                                                                  (known_count + 1) * size);
    *out = query_set_add(groups, text_slice(&table->key));
    if (*out == known_count && size > 0)
        memset(total_at(table, *out, 0), 0, size);
    return *out >= known_count ? SQLITE_ROW : SQLITE_OK;
}

/* leat_group_add(kinds, keys..., arguments...) */
static void on_add(sqlite3_context *context, int count, sqlite3_value **values)
{
    struct query_group_table *table = count > 0 ? table_of(context, values[0]) : NULL;
    uint32_t group = QUERY_SET_NONE;
    if (!table || table->call_count >= (size_t)count) {
        sqlite3_result_error_nomem(context);
        return;
    }
    size_t key_count = (size_t)count - 1 - table->call_count;
    int result = group_find(table, values + 1, key_count, &group);
    for (size_t i = 0; i < table->call_count && group != QUERY_SET_NONE; i++) {
        int own = total_add(table, group, i, values[1 + key_count + i]);
        result = own == SQLITE_OK || result == SQLITE_NOMEM ? result : own;
    }
    if (result == SQLITE_NOMEM)
        sqlite3_result_error_nomem(context);
    else if (result == SQLITE_ROW)
        sqlite3_result_int64(context, (int64_t)table->number << 32 | group);
}

/* --- results ---------------------------------------------------------------------------------- */

struct place {
    struct query_group_table *table; /* NULL if the group is in none */
    uint32_t group;
    size_t call;
};

/* The arguments begin with a handle, which is NULL without rows, and the index of an aggregate. */
static struct place place_of(sqlite3_context *context, sqlite3_value **values)
{
    const struct query_engine *engine = sqlite3_user_data(context);
    int64_t handle = sqlite3_value_int64(values[0]);
    struct place place = {engine->groups, (uint32_t)handle, (size_t)sqlite3_value_int(values[1])};
    while (place.table && place.table->number != handle >> 32)
        place.table = place.table->next;
    if (sqlite3_value_type(values[0]) == SQLITE_NULL ||
        (place.table &&
         (place.group >= place.table->groups.count || place.call >= place.table->call_count)))
        place.table = NULL;
    return place;
}

/* leat_group_unseen(handle, index, value) is NULL if the table has counted the value. */
static void on_unseen(sqlite3_context *context, int count, sqlite3_value **values)
{
    struct place place = place_of(context, values);
    struct query_value value;
    bool is_read = query_value_read(values[2], &value);
    struct slice key = place.table && is_read
                           ? distinct_key(place.table, place.group, place.call, &value)
                           : SLICE_NULL;
    if (!is_read || (place.table && place.table->key.failed))
        sqlite3_result_error_nomem(context);
    else if (!place.table || !query_set_has(&place.table->distinct, key))
        sqlite3_result_value(context, values[2]);
}

/* leat_group_result(handle, index, the result of SQLite's aggregate over the rows that it got) */
static void on_result(sqlite3_context *context, int count, sqlite3_value **values)
{
    struct place place = place_of(context, values);
    struct query_value value;
    if (!place.table) {
        sqlite3_result_value(context, values[2]);
        return;
    }
    const union total *total = total_at(place.table, place.group, place.call);
    char kind = place.table->kinds[place.call];
    if (kind == PLAN_GROUP_COUNT || kind == PLAN_GROUP_DISTINCT) {
        int64_t more = kind == PLAN_GROUP_DISTINCT ? sqlite3_value_int64(values[2]) : 0;
        sqlite3_result_int64(context, total->sum.count + more);
    } else if (kind == PLAN_GROUP_SUM) {
        function_fixed_sum_give(&total->sum, context);
    } else if (kind == PLAN_GROUP_TOTAL) {
        sqlite3_result_double(context, total->sum.real);
    } else if (kind == PLAN_GROUP_AVERAGE) {
        if (total->sum.count > 0)
            sqlite3_result_double(context, total->sum.real / (double)total->sum.count);
    } else if (!query_value_read(values[2], &value)) {
        sqlite3_result_error_nomem(context);
    } else {
        if (!is_better(place.table, total, kind, &value))
            value = best_of(place.table, total);
        query_value_result(context, &value);
    }
}

static const struct {
    const char *name;
    int argument_count;
    void (*call)(sqlite3_context *context, int count, sqlite3_value **values);
} functions[] = {{"leat_group_add", -1, on_add},
                 {"leat_group_unseen", 3, on_unseen},
                 {"leat_group_result", 3, on_result}};

int query_group_register(struct query_engine *engine)
{
    int result = SQLITE_OK;
    for (size_t i = 0; i < COUNT_OF(functions) && !result; i++)
        result = sqlite3_create_function(engine->db, functions[i].name, functions[i].argument_count,
                                         SQLITE_UTF8, engine, functions[i].call, NULL, NULL);
    return result;
}

bool query_group_is_function(const char *name)
{
    size_t i = 0;
    while (i < COUNT_OF(functions) && strcmp(functions[i].name, name) != 0)
        i++;
    return i < COUNT_OF(functions);
}
