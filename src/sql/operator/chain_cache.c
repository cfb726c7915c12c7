// Keeps the state of a chain in memory from step to step, and writes it to the file in batches.
// SPDX-License-Identifier: Apache-2.0
//
// Each step gives its changes to the changelog. The file gets them only at some commits, together
// with that commit's positions and mark, so it always has the state of one commit and a restore can
// continue from there. A step keeps the earlier value of each entry that it changes, for a
// rollback.
//
// The changelog key of an entry is 'g', the index of its stage as 8 big-endian bytes, and its key.
#include "sql/operator/chain_cache.h"

#include <stdlib.h>

#define WRITE_DELAY_MS 30000
/* A larger value has its own row, so that the pages which order the keys stay few. */
#define NARROW_SIZE_MAX 256
/* Cursors pass deleted entries until these are written. That may cost about as much as the write.
 */
#define PASSED_SHARE 8
#define PASSED_FREE  1024

struct touch {
    struct operator_entry *entry;
    struct slice old;
};

struct dirty {
    struct operator_entry *entry;
    int64_t wide_id; /* in the open transaction */
};

static struct touch *touch_at(const struct operator_cache *cache, size_t index)
{
    return index < cache->touched.size / sizeof(struct touch)
               ? (struct touch *)cache->touched.data + index
               : NULL;
}

static size_t dirty_count(const struct operator_cache *cache)
{
    return cache->dirty.size / sizeof(struct dirty);
}

static struct dirty *dirty_at(const struct operator_cache *cache, size_t index)
{
    return (struct dirty *)cache->dirty.data + index;
}

/* --- entries ---------------------------------------------------------------------------------- */

static size_t entry_size(size_t key_size, size_t capacity)
{
    return sizeof(struct operator_entry) + OPERATOR_ENTRY_HEAD_SIZE + key_size + capacity +
           BUDGET_MALLOC_SIZE;
}

/* Appends an item. After a failure the list still has its earlier items and can grow again. */
static bool list_add(struct operator_task *task, struct text *list, struct slice item)
{
    text_add(list, item);
    if (list->failed)
        operator_file_fail(task, ERR_NO_MEMORY, NULL);
    list->failed = false;
    return !task->err;
}

static bool entry_touch(struct operator_node *node, struct operator_entry *entry)
{
    struct operator_task *task = node->task;
    if (task->err || entry->is_touched)
        return !task->err;
    const struct touch touch = {entry, operator_file_copy(task, &task->chain->store.earlier,
                                                          operator_chain_entry_value(entry))};
    if (task->err || !list_add(task, &node->cache->touched, slice_make(&touch, sizeof(touch))))
        return false;
    task->produced_size += sizeof(touch) + (entry->is_present ? entry->key_size : 0);
    entry->is_touched = true;
    entry->was_present = entry->is_present;
    return true;
}

struct operator_entry *operator_chain_cache_add(struct operator_node *node,
                                                const struct operator_gap *gap, struct slice key,
                                                struct slice value, size_t capacity)
{
    struct operator_task *task = node->task;
    capacity = MAX(capacity, value.size);
    size_t size = entry_size(key.size, capacity);
    struct operator_entry *entry = task->err ? NULL : malloc(size - BUDGET_MALLOC_SIZE);
    if (entry) {
        *entry = (struct operator_entry){.key_size = (uint32_t)key.size,
                                         .value_size = (uint32_t)value.size,
                                         .capacity = (uint32_t)capacity,
                                         .is_present = value.data != NULL,
                                         .is_stored = value.data != NULL};
        entry->bytes[0] = 'g';
        be64_put(entry->bytes + 1, (uint64_t)(node - task->chain->nodes));
        entry->value = slice_put(entry->bytes + OPERATOR_ENTRY_HEAD_SIZE, key);
        (void)slice_put(entry->value, value);
    }
    if (!entry || !operator_chain_tree_insert(&node->cache->tree, gap, entry)) {
        free(entry);
        operator_file_fail(task, ERR_NO_MEMORY, NULL);
        return NULL;
    }
    node->cache->size += size;
    task->produced_size += size - capacity + value.size;
    /* The step's end frees it if it stays absent. */
    return value.data || entry_touch(node, entry) ? entry : NULL;
}

static void entry_release(struct operator_entry *entry)
{
    if (entry->is_grown)
        free(entry->value);
    free(entry);
}

/* Such an entry only records that a key is absent, and cursors would have to pass it. */
static bool is_useless(const struct operator_entry *entry)
{
    return !entry->is_present && !entry->is_stored && entry->range == OPERATOR_RANGE_UNKNOWN;
}

static void entry_remove(struct operator_cache *cache, struct operator_entry *entry)
{
    if (cache->gap_version != cache->tree.version || cache->gap.before != entry)
        operator_chain_tree_seek(&cache->tree, operator_chain_entry_key(entry), true, &cache->gap);
    CHECK(cache->gap.before == entry);
    cache->gap_version = cache->tree.version;
    operator_chain_tree_remove(&cache->tree, &cache->gap);
    entry->is_removed = true;
}

static void entry_free(struct operator_cache *cache, struct operator_entry *entry)
{
    if (!entry->is_removed)
        entry_remove(cache, entry);
    if (entry->dirty_place > 0) {
        struct dirty *dirty = dirty_at(cache, entry->dirty_place - 1);
        *dirty = *dirty_at(cache, dirty_count(cache) - 1);
        dirty->entry->dirty_place = entry->dirty_place;
        cache->dirty.size -= sizeof(*dirty);
    }
    /* The space that a grown value has left counts until the cache is emptied. */
    cache->size -= entry_size(entry->key_size, entry->capacity);
    entry_release(entry);
}

/* The capacity never shrinks, so a rollback needs no memory. */
static bool entry_grow(struct operator_node *node, struct operator_entry *entry, struct slice value)
{
    size_t capacity = value.size + value.size / 8 + 8;
    uint8_t *bytes = malloc(capacity);
    if (!bytes) {
        operator_file_fail(node->task, ERR_NO_MEMORY, NULL);
        return false;
    }
    (void)slice_put(bytes, value);
    if (entry->is_grown)
        free(entry->value);
    node->cache->size += capacity - (entry->is_grown ? entry->capacity : 0);
    entry->value = bytes;
    entry->capacity = (uint32_t)capacity;
    entry->is_grown = true;
    return true;
}

void operator_chain_cache_change(struct operator_node *node, struct operator_entry *entry,
                                 struct slice value)
{
    size_t counted_size = entry->is_touched ? entry->value_size : 0;
    if (value.data ? entry->is_present && slice_equal(value, operator_chain_entry_value(entry))
                   : !entry->is_present)
        return;
    if (!entry_touch(node, entry))
        return;
    if (value.size > entry->capacity) {
        if (!entry_grow(node, entry, value))
            return;
    } else if (value.data) {
        memmove(entry->value, value.data, value.size);
    }
    node->task->produced_size += value.size - MIN(counted_size, value.size);
    entry->is_present = value.data != NULL;
    entry->value_size = value.data ? (uint32_t)value.size : entry->value_size;
    if (is_useless(entry) && !entry->was_present)
        entry_remove(node->cache, entry);
}

/* --- the changelog ---------------------------------------------------------------------------- */

static int64_t size_of(const struct operator_entry *entry, struct slice value)
{
    return value.data ? (int64_t)(OPERATOR_ENTRY_HEAD_SIZE + entry->key_size + value.size) : 0;
}

static void touch_log(struct operator_node *node, const struct touch *touch)
{
    struct operator_task *task = node->task;
    struct operator_store *store = &task->chain->store;
    struct operator_entry *entry = touch->entry;
    const struct dirty dirty = {.entry = entry};
    const struct operator_change change = {
        slice_make(entry->bytes, OPERATOR_ENTRY_HEAD_SIZE + entry->key_size),
        operator_chain_entry_value(entry)};
    if (entry->is_present == entry->was_present && slice_equal(change.value, touch->old))
        return;
    text_add(&task->changes, slice_make(&change, sizeof(change)));
    store->logged_size += change.key.size + change.value.size;
    store->step_growth += size_of(entry, change.value) - size_of(entry, touch->old);
    if (entry->dirty_place == 0 && !is_useless(entry) &&
        list_add(task, &node->cache->dirty, slice_make(&dirty, sizeof(dirty))))
        entry->dirty_place = (uint32_t)dirty_count(node->cache);
}

void operator_chain_log(struct operator_task *task)
{
    for (size_t i = 0; i < task->chain->node_count; i++) {
        struct operator_node *node = &task->chain->nodes[i];
        for (size_t j = 0; !task->err && touch_at(node->cache, j); j++)
            touch_log(node, touch_at(node->cache, j));
    }
    (void)operator_file_bytes(task, &task->changes);
}

int64_t operator_chain_schedule(struct operator_task *task)
{
    struct operator_store *store = &task->chain->store;
    int64_t now_ms = task->step->monotonic_ms;
    if (store->write_ms == OPERATOR_NEVER && task->changes.size > 0)
        store->write_ms = now_ms + WRITE_DELAY_MS;
    store->may_defer = now_ms < store->write_ms;
    return store->may_defer ? store->write_ms : OPERATOR_NEVER;
}

/* --- the file --------------------------------------------------------------------------------- */

/* Returns the id of the row that now has the value if that is wide, and otherwise 0. */
static int64_t value_store(struct operator_task *task, int64_t stage, struct slice key,
                           struct slice value, int64_t wide_id)
{
    struct operator_query query = {.numbers = {stage, wide_id}, .blobs = {key, value}};
    bool is_wide = value.size > NARROW_SIZE_MAX;
    if (wide_id != 0 || is_wide) {
        query.sql = !is_wide       ? OPERATOR_SQL_WIDE_DELETE
                    : wide_id != 0 ? OPERATOR_SQL_WIDE_SET
                                   : OPERATOR_SQL_WIDE_ADD;
        (void)operator_file_query(task, &query);
    }
    if (wide_id != 0 && is_wide)
        return wide_id;
    query.numbers[1] = is_wide ? sqlite3_last_insert_rowid(task->connection.db) : 0;
    query.sql = is_wide      ? OPERATOR_SQL_STATE_REFER
                : value.data ? OPERATOR_SQL_STATE_SET
                             : OPERATOR_SQL_STATE_DELETE;
    (void)operator_file_query(task, &query);
    return query.numbers[1];
}

void operator_chain_restore(struct operator_task *task, struct slice key, struct slice value)
{
    if (key.size < OPERATOR_ENTRY_HEAD_SIZE) {
        operator_file_fail(task, ERR_CORRUPT, NULL);
        return;
    }
    int64_t stage = (int64_t)be64_get(key.data + 1);
    key = slice_make(key.data + OPERATOR_ENTRY_HEAD_SIZE, key.size - OPERATOR_ENTRY_HEAD_SIZE);
    int64_t wide_id =
        operator_file_number(task, &(struct operator_query){OPERATOR_SQL_STATE_WIDE,
                                                            .numbers = {stage}, .blobs = {key}});
    (void)value_store(task, stage, key, value, wide_id == OPERATOR_NEVER ? 0 : wide_id);
}

static int dirty_compare(const void *a, const void *b)
{
    return slice_compare(operator_chain_entry_key(((const struct dirty *)a)->entry),
                         operator_chain_entry_key(((const struct dirty *)b)->entry));
}

/* The entries stay as they are until the transaction has been committed. */
static void node_write(struct operator_node *node)
{
    struct operator_cache *cache = node->cache;
    if (cache->dirty.size > 0)
        qsort(cache->dirty.data, dirty_count(cache), sizeof(struct dirty), dirty_compare);
    for (size_t i = 0; i < dirty_count(cache); i++) {
        struct dirty *dirty = dirty_at(cache, i);
        struct operator_entry *entry = dirty->entry;
        entry->dirty_place = (uint32_t)i + 1;
        dirty->wide_id = 0;
        if (entry->is_present || entry->is_stored)
            dirty->wide_id = value_store(node->task, node - node->task->chain->nodes,
                                         operator_chain_entry_key(entry),
                                         operator_chain_entry_value(entry), entry->wide_id);
    }
}

static size_t total_size(const struct operator_task *task)
{
    size_t size = 0;
    for (size_t i = 0; i < task->chain->node_count; i++) {
        const struct operator_cache *cache = task->chain->nodes[i].cache;
        if (cache)
            size +=
                cache->size + cache->tree.size + cache->dirty.capacity + cache->touched.capacity;
    }
    return size;
}

bool operator_chain_write(struct operator_task *task)
{
    struct operator_store *store = &task->chain->store;
    size_t count = 0;
    for (size_t i = 0; i < task->chain->node_count; i++)
        count += dirty_count(task->chain->nodes[i].cache);
    store->must_empty |= total_size(task) > task->options.cache_size ||
                         budget_is_full(task->options.meter->memory->budget);
    /* The size of the changelog after the mark bounds the time of a restore. Other changes of the
     * file must not be ahead of the entries. */
    if (!store->must_empty && store->may_defer && store->logged_size <= task->options.cache_size &&
        store->passed_count <= PASSED_SHARE * count + PASSED_FREE &&
        sqlite3_txn_state(task->connection.db, NULL) != SQLITE_TXN_WRITE)
        return false;
    for (size_t i = 0; i < task->chain->node_count; i++)
        node_write(&task->chain->nodes[i]);
    return true;
}

/* --- the end of a step ------------------------------------------------------------------------ */

static void touches_settle(struct operator_cache *cache, bool is_undone)
{
    const struct touch *touch;
    for (size_t i = 0; (touch = touch_at(cache, i)); i++) {
        struct operator_entry *entry = touch->entry;
        if (is_undone) {
            (void)slice_put(entry->value, touch->old);
            entry->value_size = (uint32_t)touch->old.size;
            entry->is_present = entry->was_present;
        }
        entry->is_touched = false;
        if (entry->is_removed || is_useless(entry))
            entry_free(cache, entry);
    }
    cache->touched.size = 0;
}

static void node_clean(struct operator_cache *cache)
{
    for (size_t i = 0; i < dirty_count(cache); i++) {
        const struct dirty *dirty = dirty_at(cache, i);
        struct operator_entry *entry = dirty->entry;
        entry->dirty_place = 0;
        entry->wide_id = dirty->wide_id;
        entry->is_stored = entry->is_present;
        if (is_useless(entry))
            entry_free(cache, entry);
    }
    text_deinit(&cache->dirty);
    text_deinit(&cache->touched);
    for (size_t i = 0; i < COUNT_OF(cache->spaces); i++)
        if (cache->spaces[i] == OPERATOR_RANGE_LONG)
            cache->spaces[i] = OPERATOR_RANGE_UNKNOWN;
}

static void node_empty(struct operator_cache *cache)
{
    operator_chain_tree_clear(&cache->tree, entry_release);
    text_deinit(&cache->dirty);
    text_deinit(&cache->touched);
    *cache = (struct operator_cache){.tree = cache->tree};
}

static void charge(struct operator_task *task, size_t size)
{
    struct budget *budget = task->options.meter->memory->budget;
    budget_charge_always(budget, size);
    budget_release(budget, task->chain->store.charged_size);
    task->chain->store.charged_size = size;
}

void operator_chain_settle(struct operator_task *task, enum operator_outcome outcome)
{
    struct operator_store *store = &task->chain->store;
    for (size_t i = 0; i < task->chain->node_count; i++) {
        struct operator_node *node = &task->chain->nodes[i];
        if (!node->cache) /* the file could not be opened */
            continue;
        touches_settle(node->cache, outcome == OPERATOR_UNDONE);
        if (outcome == OPERATOR_WRITTEN && store->must_empty)
            node_empty(node->cache);
        else if (outcome == OPERATOR_WRITTEN)
            node_clean(node->cache);
    }
    arena_deinit(&store->earlier);
    store->growth += outcome == OPERATOR_UNDONE ? 0 : store->step_growth;
    store->step_growth = 0;
    store->may_defer = false;
    store->is_ahead = outcome == OPERATOR_UNDONE ? store->is_ahead : outcome == OPERATOR_DEFERRED;
    if (outcome == OPERATOR_WRITTEN) {
        store->write_ms = OPERATOR_NEVER;
        store->logged_size = store->passed_count = 0;
        store->growth = 0;
        store->must_empty = false;
    }
    charge(task, total_size(task));
}

void operator_chain_cache_open(struct operator_node *node)
{
    node->task->chain->store.write_ms = OPERATOR_NEVER;
    node->cache = calloc(1, sizeof(*node->cache));
    if (!node->cache)
        operator_file_fail(node->task, ERR_NO_MEMORY, NULL);
}

void operator_chain_cache_close(struct operator_task *task)
{
    for (size_t i = 0; i < task->chain->node_count; i++) {
        struct operator_node *node = &task->chain->nodes[i];
        if (!node->cache)
            continue;
        touches_settle(node->cache, true);
        node_empty(node->cache);
        free(node->cache);
    }
    arena_deinit(&task->chain->store.earlier);
    text_deinit(&task->chain->store.progress);
    charge(task, 0);
}
