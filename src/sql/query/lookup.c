// Decides when a probed topic is copied into a hash table, and fills and searches that table.
// SPDX-License-Identifier: Apache-2.0
//
// The table leaves out the records that fail a condition whose value has been the same in all
// probes. If a later probe has another value, the table is built again without that condition.
#include "sql/query/lookup.h"

#include <stdlib.h>

#include "lib/base/shrinkable.h"
#include "sql/query/buckets.h"
#include "sql/query/values.h"

/* Starting a scan costs about as much as reading so many records. */
#define SCAN_START_COST 1000

/* The conditions on ranges. Each of them restricts the table only until its value changes. */
enum bound { PARTITION_LOW, PARTITION_HIGH, OFFSET_LOW, OFFSET_HIGH, TIME_LOW, BOUND_COUNT };
static const struct {
    const char *sql;
    int64_t none;
} bounds[] = {
    [PARTITION_LOW] = {"_partition >=", INT64_MIN}, [PARTITION_HIGH] = {"_partition <", INT64_MAX},
    [OFFSET_LOW] = {"_offset >=", INT64_MIN},       [OFFSET_HIGH] = {"_offset <", INT64_MAX},
    [TIME_LOW] = {"_timestamp >=", INT64_MIN},
};

struct query_lookup {
    struct query_lookup *next;
    struct query_topic *topic;
    uint32_t serial;
    uint64_t seed;
    /* The records that the table has, or will have. */
    int64_t bounds[BOUND_COUNT];
    uint64_t fixed_hashes[QUERY_PUSHDOWN_EQUALS_MAX];
    bool is_fixed[QUERY_PUSHDOWN_EQUALS_MAX];
    bool has_moving_bound;
    /* The work so far, in records. */
    uint64_t scan_count;
    uint64_t scan_cost;
    uint64_t search_count;
    uint64_t skipped_count; /* rows that a search has found outside its ranges */
    bool is_built;
    bool is_useless;
    struct query_buckets buckets;
    /* A row has the topic's columns that have a position, and nothing else. */
    int *positions;
    size_t value_count;
    struct query_value values[];
};

/* --- the list --------------------------------------------------------------------------------- */

static bool is_stored(const struct query_pushdown *plan, size_t column)
{
    bool is_needed = column == QUERY_COLUMN_PARTITION || column == QUERY_COLUMN_OFFSET ||
                     (column == QUERY_COLUMN_TIMESTAMP && plan->has_time_bound) ||
                     (column == QUERY_COLUMN_KEY && plan->is_key_exact);
    return is_needed || (plan->columns >> MIN(column, 63) & 1) != 0;
}

static struct query_lookup *lookup_new(struct query_topic *topic, const struct query_pushdown *plan)
{
    struct query_meter *meter = topic->engine->meter;
    size_t column_count = query_topic_column_count(topic);
    struct query_lookup *lookup =
        calloc(1, sizeof(*lookup) + column_count * sizeof(*lookup->values));
    int *positions = calloc(column_count, sizeof(*positions));
    if (!lookup || !positions) {
        free(lookup);
        free(positions);
        return NULL;
    }
    *lookup = (struct query_lookup){.next = topic->lookups,
                                    .topic = topic,
                                    .serial = plan->serial,
                                    .buckets.memory = meter->memory,
                                    .positions = positions};
    meter->os->ops->random(meter->os, &lookup->seed, sizeof(lookup->seed));
    for (size_t i = 0; i < column_count; i++)
        positions[i] = is_stored(plan, i) ? (int)lookup->value_count++ : -1;
    topic->lookups = lookup;
    return lookup;
}

struct query_lookup *query_lookup_get(struct query_topic *topic, const struct query_pushdown *plan)
{
    struct query_lookup *lookup = topic->lookups;
    while (lookup && lookup->serial != plan->serial)
        lookup = lookup->next;
    return lookup ? lookup : lookup_new(topic, plan);
}

void query_lookup_drop(struct query_topic *topic)
{
    while (topic->lookups) {
        struct query_lookup *lookup = topic->lookups;
        topic->lookups = lookup->next;
        query_buckets_deinit(&lookup->buckets);
        free(lookup->positions);
        free(lookup);
    }
}

/* --- building --------------------------------------------------------------------------------- */

/* The statement returns the values of a row, and then the value for each equality. */
static char *select_text(const struct query_lookup *lookup, const struct query_pushdown *plan)
{
    const struct query_topic *topic = lookup->topic;
    sqlite3_str *sql = sqlite3_str_new(NULL);
    for (size_t i = 0; i < query_topic_column_count(topic); i++)
        if (lookup->positions[i] >= 0)
            sqlite3_str_appendf(sql, "%s\"%w\"", lookup->positions[i] == 0 ? "SELECT " : ", ",
                                query_topic_name_of(topic, i));
    for (const struct query_pushdown_equal *equal = plan->equals;
         equal < plan->equals + plan->equal_count; equal++)
        if (equal->is_probe)
            sqlite3_str_appendf(sql, ", %s", topic->engine->plan.probes[equal->index]);
        else
            sqlite3_str_appendf(sql, ", \"%w\"", query_topic_name_of(topic, (size_t)equal->index));
    sqlite3_str_appendf(sql, " FROM main.\"%w\" WHERE 1", topic->table);
    if (plan->is_latest)
        sqlite3_str_appendall(sql, " AND `" SYNTAX_LOOKED_UP "` >= 0");
    for (size_t i = 0; i < BOUND_COUNT; i++)
        if (lookup->bounds[i] != bounds[i].none)
            sqlite3_str_appendf(sql, " AND %s %lld", bounds[i].sql, (long long)lookup->bounds[i]);
    if (plan->order != QUERY_PUSHDOWN_ANY)
        sqlite3_str_appendf(sql, " ORDER BY _offset%s",
                            plan->order & QUERY_PUSHDOWN_BACKWARD ? " DESC" : "");
    return sqlite3_str_finish(sql);
}

static uint32_t hash_combine(const uint64_t *hashes, size_t count)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < count; i++)
        sum += hashes[i];
    return (uint32_t)sum;
}

/* Each equality has its own seed, so that (a, b) and (b, a) differ. */
static uint64_t hash_of(const struct query_lookup *lookup, size_t equal,
                        const struct query_value *value)
{
    return query_values_hash(lookup->seed + equal, value);
}

static int row_add(struct query_lookup *lookup, const struct query_pushdown *plan,
                   sqlite3_stmt *select, struct text *row)
{
    uint64_t hashes[QUERY_PUSHDOWN_EQUALS_MAX];
    struct query_value value;
    for (size_t i = 0; i < plan->equal_count; i++) {
        if (!query_value_read(sqlite3_column_value(select, (int)(lookup->value_count + i)), &value))
            return SQLITE_NOMEM;
        hashes[i] = hash_of(lookup, i, &value);
        if ((value.type == SQLITE_NULL && !plan->equals[i].matches_null) ||
            (lookup->is_fixed[i] && hashes[i] != lookup->fixed_hashes[i]))
            return SQLITE_OK;
    }
    text_clear(row);
    for (size_t i = 0; i < lookup->value_count; i++) {
        if (!query_value_read(sqlite3_column_value(select, (int)i), &value))
            return SQLITE_NOMEM;
        query_values_put(row, &value, 1);
    }
    return row->failed
               ? SQLITE_NOMEM
               : query_buckets_add(&lookup->buckets, hash_combine(hashes, plan->equal_count),
                                   text_slice(row));
}

static enum err build(struct query_lookup *lookup, const struct query_pushdown *plan)
{
    struct query_engine *engine = lookup->topic->engine;
    struct text row = {0};
    sqlite3_stmt *select = NULL;
    char *sql = select_text(lookup, plan);
    engine->is_trusted = true;
    int result = sql ? sqlite3_prepare_v2(engine->db, sql, -1, &select, NULL) : SQLITE_NOMEM;
    engine->is_trusted = false;
    while (!result && (result = sqlite3_step(select)) == SQLITE_ROW)
        result = row_add(lookup, plan, select, &row);
    if (result == SQLITE_DONE)
        result = query_buckets_seal(&lookup->buckets);
    sqlite3_finalize(select);
    sqlite3_free(sql);
    text_deinit(&row);
    lookup->is_built = !result;
    /* An expression may fail for a record that the query itself would never evaluate it for. */
    lookup->is_useless = result == SQLITE_ERROR || result == SQLITE_TOOBIG;
    if (engine->meter->err || (result && !lookup->is_useless))
        return query_engine_fail(engine, result);
    return ERR_OK;
}

/* --- searching -------------------------------------------------------------------------------- */

/* Gives up the restrictions of the table that the probe does not share. */
static void widen(struct query_lookup *lookup, const struct query_pushdown *plan,
                  const uint64_t *hashes)
{
    const int64_t wanted[BOUND_COUNT] = {plan->partitions.low, plan->partitions.high,
                                         plan->offsets.low, plan->offsets.high,
                                         plan->offsets.time_min_ms};
    bool is_first = lookup->scan_count == 0, is_wider = false;
    for (size_t i = 0; i < BOUND_COUNT; i++) {
        bool has_moved =
            !is_first && lookup->bounds[i] != wanted[i] && lookup->bounds[i] != bounds[i].none;
        if (is_first || has_moved)
            lookup->bounds[i] = is_first ? wanted[i] : bounds[i].none;
        lookup->has_moving_bound |= has_moved;
        is_wider |= has_moved;
    }
    for (size_t i = 0; i < plan->equal_count; i++) {
        bool has_moved = lookup->is_fixed[i] && lookup->fixed_hashes[i] != hashes[i];
        if (is_first || has_moved)
            lookup->is_fixed[i] = is_first && plan->equals[i].is_fixed;
        lookup->fixed_hashes[i] = hashes[i];
        is_wider |= has_moved;
    }
    lookup->is_built &= !is_wider;
}

/* Scans of small ranges that move, such as the neighbours of an offset, can be cheaper than the
 * table. It is built only after they have cost as much as that, and is given up if it is slower. */
static bool is_cheaper(struct query_lookup *lookup)
{
    if (lookup->is_useless || lookup->scan_count == 0)
        return false;
    if (!lookup->is_built)
        return !lookup->has_moving_bound ||
               lookup->scan_cost >= SHRINKABLE("query: scans before a hash table",
                                               (uint64_t)lookup->topic->record_count, 0);
    lookup->is_useless =
        lookup->skipped_count > lookup->scan_cost &&
        lookup->skipped_count / lookup->search_count > lookup->scan_cost / lookup->scan_count;
    return !lookup->is_useless;
}

enum err query_lookup_find(struct query_lookup *lookup, const struct query_pushdown *plan)
{
    struct query_engine *engine = lookup->topic->engine;
    uint64_t hashes[QUERY_PUSHDOWN_EQUALS_MAX];
    for (size_t i = 0; i < plan->equal_count; i++) {
        struct query_value value;
        if (!query_value_read(plan->equals[i].value, &value))
            return query_engine_fail(engine, SQLITE_NOMEM);
        hashes[i] = hash_of(lookup, i, &value);
    }
    widen(lookup, plan, hashes);
    if (!lookup->is_built || lookup->is_useless)
        query_buckets_deinit(&lookup->buckets);
    bool may_search = is_cheaper(lookup);
    enum err err = may_search && !lookup->is_built ? build(lookup, plan) : ERR_OK;
    if (err)
        return err;
    if (!may_search || !lookup->is_built) {
        lookup->scan_count++;
        lookup->scan_cost += SCAN_START_COST;
        return ERR_NOT_FOUND;
    }
    lookup->search_count++;
    query_buckets_find(&lookup->buckets, hash_combine(hashes, plan->equal_count));
    return ERR_OK;
}

void query_lookup_count(struct query_lookup *lookup)
{
    lookup->scan_cost++;
}

const struct query_value *query_lookup_value(const struct query_lookup *lookup, int column)
{
    CHECK(lookup->positions[column] >= 0);
    return &lookup->values[lookup->positions[column]];
}

static bool is_in_range(const struct query_lookup *lookup, const struct query_pushdown *plan)
{
    return query_pushdown_admits(
        plan, query_lookup_value(lookup, QUERY_COLUMN_PARTITION)->integer,
        query_lookup_value(lookup, QUERY_COLUMN_OFFSET)->integer,
        plan->has_time_bound ? query_lookup_value(lookup, QUERY_COLUMN_TIMESTAMP)->integer : 0);
}

enum err query_lookup_next(struct query_lookup *lookup, const struct query_pushdown *plan)
{
    struct query_engine *engine = lookup->topic->engine;
    struct slice row;
    int result;
    while ((result = query_buckets_next(&lookup->buckets, &row)) == SQLITE_ROW) {
        if (!query_values_take(&row, lookup->values, lookup->value_count))
            return query_engine_fail(engine, SQLITE_CORRUPT);
        if (is_in_range(lookup, plan))
            return ERR_OK;
        if (++lookup->skipped_count % SCAN_START_COST == 0 && !query_meter_check(engine->meter))
            return engine->meter->err;
    }
    return result == SQLITE_DONE ? ERR_NOT_FOUND : query_engine_fail(engine, result);
}
