// Iterates over topics and partitions, and adds a row for each that the caller may describe.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/tables.h"

#include <stdlib.h>

#include "broker/binding.h"
#include "broker/query_names.h"
#include "broker/routed.h"
#include "broker/stream_config.h"
#include "broker/tenant.h"
#include "lib/base/shrinkable.h"
#include "lib/json/json.h"
#include "sql/query/catalog.h"
#include "sql/query/steps.h"
#include "sql/query/users.h"

#define STEP_PARTITIONS SHRINKABLE("query: partitions of a step", (size_t)256, 1)
#define STEP_SETTINGS   32 /* topics */

static bool may_describe(const struct core *core, const struct query_rows *rows, struct slice name,
                         enum security_acl_operation operation)
{
    return broker_tenant_has_topic(query_rows_caller(rows)->principal, name) &&
           broker_authorizer_allows(core, query_rows_caller(rows), SECURITY_ACL_TOPIC, operation,
                                    name);
}

/* --- topics and partitions -------------------------------------------------------------------- */

/* Iteration state. Partitions are queried in batches, all of one batch concurrently. */
struct walk {
    struct core *core;
    struct query_rows *rows;
    bool has_partitions;                      /* one row per partition, not per topic */
    uint8_t name[BROKER_TOPIC_NAME_SIZE_MAX]; /* current topic */
    size_t name_size;
    uint32_t partition; /* next partition of that topic; 0: continue with the next topic */
    struct broker_routed_batch looks;
    int64_t records; /* running totals of the current topic */
    int64_t size;
    int64_t written;
    bool has_unsized; /* the size of a partition on another node is unknown */
    bool has_unknown; /* the record count of a partition on another node is unknown */
};

static void add_number(struct query_rows *rows, int64_t number, bool is_unknown)
{
    if (is_unknown)
        query_rows_add_unknown(rows);
    else
        query_rows_add_integer(rows, number);
}

static void add_ids(struct query_rows *rows, const int32_t *ids, size_t count)
{
    struct text text;
    text_init(&text);
    text_add_text(&text, "[");
    for (size_t i = 0; i < count; i++)
        text_add_format(&text, "%s%d", i > 0 ? "," : "", ids[i]);
    text_add_text(&text, "]");
    if (text.failed)
        query_rows_fail(rows);
    else
        query_rows_add_text(rows, text_slice(&text));
    text_deinit(&text);
}

static void add_partition(const struct walk *walk, const struct broker_routed_call *look)
{
    struct query_rows *rows = walk->rows;
    struct broker_routed_nodes nodes = {.leader = -1};
    struct arena arena;
    arena_init(&arena, 0);
    if (!broker_routed_nodes(walk->core, look->topic, look->partition, &arena, &nodes))
        nodes = (struct broker_routed_nodes){.leader = -1};
    query_rows_add_name(rows, look->topic->name);
    query_rows_add_integer(rows, look->partition);
    query_rows_add_integer(rows, look->is_offline ? -1 : nodes.leader);
    query_rows_add_integer(rows, look->err ? -1 : look->log_start);
    query_rows_add_integer(rows, look->err ? -1 : look->end);
    add_number(rows, look->err ? -1 : look->size_bytes, !look->err && look->size_bytes < 0);
    add_ids(rows, nodes.replicas, nodes.replica_count);
    add_ids(rows, nodes.in_sync, nodes.in_sync_count);
    arena_deinit(&arena);
}

/* The stream of an account has no binding: its subjects are in its configuration. */
static void add_stream_subjects(struct query_rows *rows, const struct broker_stream_config *config)
{
    struct json_node *root;
    struct arena arena;
    struct text text;
    arena_init(&arena, 0);
    text_init(&text);
    enum err err =
        json_parse(slice_make(config->text, config->size), JSON_TREE_UNIQUE, &arena, &root);
    const struct json_node *subjects = err ? NULL : json_get(root, "subjects");
    for (const struct json_node *each = subjects ? subjects->first : NULL; each;
         each = each->next) {
        text_add_text(&text, text.size > 0 ? "," : "");
        text_add(&text, each->text);
    }
    if (err == ERR_NO_MEMORY || text.failed)
        query_rows_fail(rows);
    else
        query_rows_add_text(rows, text.size > 0 ? text_slice(&text) : SLICE_NULL);
    text_deinit(&text);
    arena_deinit(&arena);
}

static void add_topic(const struct walk *walk, const struct broker_topic *topic)
{
    char id[UUID_TEXT_SIZE + 1];
    struct query_rows *rows = walk->rows;
    bool is_in_cluster = broker_topic_is_in_cluster(walk->core, topic);
    uuid_to_text(&topic->id, id);
    query_rows_add_name(rows, topic->name);
    query_rows_add_text(rows, slice_text(id));
    query_rows_add_integer(rows, topic->partition_count);
    add_number(rows, walk->records, walk->has_unknown);
    add_number(rows, walk->size, walk->has_unsized);
    query_rows_add_integer(rows, topic->internal ||
                                     (is_in_cluster && broker_query_names_has(topic->name)));
    if (!topic->binding && topic->stream_config)
        add_stream_subjects(rows, topic->stream_config);
    else
        query_rows_add_text(rows, topic->binding ? slice_text(topic->binding->text) : SLICE_NULL);
    add_number(rows, walk->written, walk->has_unknown);
    query_rows_add_integer(rows, is_in_cluster);
}

static void add_look(struct walk *walk, const struct broker_routed_call *look)
{
    if (walk->has_partitions) {
        add_partition(walk, look);
        return;
    }
    if (look->partition == 0) {
        walk->records = walk->size = walk->written = 0;
        walk->has_unsized = walk->has_unknown = false;
    }
    walk->has_unsized |= look->size_bytes < 0;
    walk->has_unknown |= look->err == ERR_MOVED || look->err == ERR_ACCESS;
    if (!look->err) {
        walk->records += look->end - look->log_start;
        walk->size += MAX(look->size_bytes, (int64_t)0);
        walk->written += look->end;
    }
    if ((uint32_t)look->partition + 1 == look->topic->partition_count)
        add_topic(walk, look->topic);
}

static void walk_step(struct walk *walk);

static void step_is_done(struct broker_routed_batch *looks)
{
    struct walk *walk = CONTAINER_OF(looks, struct walk, looks);
    for (size_t i = 0; i < looks->count; i++) {
        add_look(walk, &looks->list[i]);
        broker_topic_unref(looks->list[i].topic);
    }
    looks->count = 0;
    walk_step(walk);
}

/* Returns the topic of the next partition, or NULL at the end. */
static const struct broker_topic *walk_topic(struct walk *walk)
{
    struct slice name = walk->name_size > 0 ? slice_make(walk->name, walk->name_size) : SLICE_NULL;
    const struct broker_topic *topic =
        walk->partition > 0 ? broker_topic_find(walk->core, BROKER_SCOPE_BOTH, name) : NULL;
    if (topic && walk->partition < topic->partition_count)
        return topic;
    walk->partition = 0;
    do {
        topic = broker_topic_after(walk->core, BROKER_SCOPE_BOTH, name);
        name = topic ? topic->name : SLICE_NULL;
    } while (topic && !may_describe(walk->core, walk->rows, name, SECURITY_ACL_DESCRIBE));
    if (topic) {
        memcpy(walk->name, name.data, name.size);
        walk->name_size = name.size;
    }
    return topic;
}

static void walk_step(struct walk *walk)
{
    struct broker_routed_batch *looks = &walk->looks;
    const struct broker_topic *topic;
    while (looks->count < STEP_PARTITIONS && (topic = walk_topic(walk))) {
        looks->list[looks->count++] = (struct broker_routed_call){
            .topic = broker_topic_ref(topic), .partition = (int32_t)walk->partition++};
    }
    if (looks->count > 0) {
        broker_routed_all_ends(walk->core, looks);
        return;
    }
    query_rows_end(walk->rows);
    free(looks->list);
    free(walk);
}

static void walk_start(struct core *core, struct query_rows *rows, bool has_partitions)
{
    struct walk *walk = calloc(1, sizeof(*walk));
    struct broker_routed_call *list = calloc(STEP_PARTITIONS, sizeof(*list));
    if (!walk || !list) {
        free(walk);
        free(list);
        query_rows_fail(rows);
        query_rows_end(rows);
        return;
    }
    *walk = (struct walk){
        .core = core,
        .rows = rows,
        .has_partitions = has_partitions,
        .looks = {.done = step_is_done, .list = list, .has_sizes = !query_rows_is_snapshot(rows)}};
    walk_step(walk);
}

static void fill_topics(void *arg, struct core *core, struct query_rows *rows)
{
    walk_start(core, rows, false);
}

static void fill_partitions(void *arg, struct core *core, struct query_rows *rows)
{
    walk_start(core, rows, true);
}

/* --- settings --------------------------------------------------------------------------------- */

struct setting_rows {
    struct query_rows *rows;
    const struct broker_topic *topic;
};

static void add_setting(void *arg, const struct config_entry *entry)
{
    const struct setting_rows *to = arg;
    query_rows_add_name(to->rows, to->topic->name);
    query_rows_add_text(to->rows, slice_text(entry->name));
    query_rows_add_text(to->rows,
                        entry->sensitive || !entry->value ? SLICE_NULL : slice_text(entry->value));
    query_rows_add_integer(to->rows, entry->source != CONFIG_SOURCE_TOPIC);
}

static bool settings_next(void *state, struct core *core, struct query_rows *rows)
{
    struct setting_rows *to = state;
    if (!query_steps_next_topic(core, &to->topic))
        return false;
    if (may_describe(core, rows, to->topic->name, SECURITY_ACL_DESCRIBE_CONFIGS))
        broker_topic_config_each(core, to->topic, add_setting, to);
    return true;
}

static void fill_settings(void *arg, struct core *core, struct query_rows *rows)
{
    struct setting_rows to = {.rows = rows};
    query_steps_run(core, rows,
                    &(struct query_steps_options){settings_next, &to, sizeof(to), STEP_SETTINGS});
}

const struct query_table query_tables[QUERY_TABLES_COUNT] = {
    {"topics",
     "name TEXT, id TEXT, partitions INTEGER, records INTEGER, size INTEGER, internal INTEGER, "
     "subjects TEXT, written INTEGER, cluster INTEGER",
     fill_topics, NULL},
    {"partitions",
     "topic TEXT, partition INTEGER, leader INTEGER, start_offset INTEGER, end_offset INTEGER, "
     "size INTEGER, replicas TEXT, isr TEXT",
     fill_partitions, NULL},
    {"settings", "topic TEXT, name TEXT, value TEXT, is_default INTEGER", fill_settings, NULL},
    [QUERY_TABLES_TABLES] = {"tables", QUERY_CATALOG_TABLES, query_catalog_fill, NULL},
    [QUERY_TABLES_COLUMNS] = {"columns", QUERY_CATALOG_COLUMNS, NULL,
                              NULL}, /* has its own module */
    {"workload", QUERY_USERS_COLUMNS, query_tables_fill_workload, NULL},
};
