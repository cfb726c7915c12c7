// The ordered state of each stage of a chain, as the file and the cache have it together.
// SPDX-License-Identifier: Apache-2.0
//
// A key is read into the cache before it is changed, and the cache overrides the file. The file is
// written only at a commit (chain_cache.c), so its cursors are stable. It is not read for a space
// or a prefix whose keys are known to be all in the cache.
#include "sql/operator/chain_cache.h"

#define VISIT_SIZE      16 /* the charge to a step for each entry that a cursor passes */
#define RANGE_COUNT_MAX 32 /* a longer range is not copied to the cache */
#define SMALL_SHARE     8  /* the spaces of a file of 1/n of the cache's size are read whole */

/* The columns of the statements that read entries. */
enum column { COLUMN_KEY, COLUMN_DATA, COLUMN_WIDE };

static bool has_prefix(struct slice key, struct slice prefix)
{
    return key.size >= prefix.size && memcmp(key.data, prefix.data, prefix.size) == 0;
}

static sqlite3_stmt *query(struct operator_node *node, enum operator_sql sql, struct slice key)
{
    struct operator_task *task = node->task;
    return operator_file_query(
        task,
        &(struct operator_query){sql, .numbers = {node - task->chain->nodes}, .blobs = {key}});
}

/* --- reading into the cache ------------------------------------------------------------------- */

/* Sets the gap of the cache to the one after the key. */
static struct operator_entry *find(struct operator_cache *cache, struct slice key)
{
    cache->gap_version = cache->tree.version;
    return operator_chain_tree_find(&cache->tree, key, &cache->gap);
}

/* Like find(), but skips the search if the previous one has found this key. */
static struct operator_entry *find_again(struct operator_cache *cache, struct slice key)
{
    struct operator_entry *last = cache->gap.before;
    return cache->gap_version == cache->tree.version && last &&
                   slice_equal(operator_chain_entry_key(last), key)
               ? last
               : find(cache, key);
}

/* Adds the current row of the file in the gap of the cache. */
static struct operator_entry *row_load(struct operator_node *node, struct slice key,
                                       sqlite3_stmt *rows)
{
    struct operator_entry *entry = operator_chain_cache_add(
        node, &node->cache->gap, key, operator_file_data(node->task, rows, COLUMN_DATA), 0);
    if (entry)
        entry->wide_id = sqlite3_column_int64(rows, COLUMN_WIDE);
    return entry;
}

/* Copies the keys with a prefix to the cache, until it has read too many or too much. */
static enum operator_range range_load(struct operator_node *node, struct slice prefix,
                                      size_t count_max, size_t size_max)
{
    struct operator_task *task = node->task;
    sqlite3_stmt *rows = query(node, OPERATOR_SQL_STATE_FROM, prefix);
    enum operator_range range = OPERATOR_RANGE_CACHED;
    size_t start = task->produced_size;
    for (size_t count = 0; rows; rows = operator_file_next(task, rows), count++) {
        struct slice key = operator_file_blob(task, rows, COLUMN_KEY);
        if (!has_prefix(key, prefix))
            break;
        if (count == count_max || task->produced_size - start > size_max) {
            range = OPERATOR_RANGE_LONG;
            break;
        }
        if (!find(node->cache, key))
            (void)row_load(node, key, rows);
    }
    (void)sqlite3_reset(rows);
    return task->err ? OPERATOR_RANGE_UNKNOWN : range;
}

/* Returns true if the file may have keys of this key's space that the cache lacks. */
static bool is_space_stored(struct operator_node *node, struct slice key)
{
    struct operator_task *task = node->task;
    CHECK(key.size > 0);
    uint8_t *range = &node->cache->spaces[key.data[0]];
    if (*range == OPERATOR_RANGE_UNKNOWN) {
        size_t size = task->produced_size;
        bool is_small = task->state_size <= task->options.cache_size / SMALL_SHARE &&
                        !budget_is_full(task->options.meter->memory->budget);
        *range = (uint8_t)range_load(node, slice_make(key.data, 1), is_small ? SIZE_MAX : 0,
                                     task->options.cache_size / 2);
        task->produced_size = size;
    }
    return *range != OPERATOR_RANGE_CACHED;
}

/* The same for a prefix. A short range is copied to the cache, because a join reads the partners of
 * a key for every change of that key. */
static bool is_range_stored(struct operator_node *node, struct slice prefix)
{
    struct operator_entry *entry = find(node->cache, prefix);
    if (entry && entry->range != OPERATOR_RANGE_UNKNOWN)
        return entry->range != OPERATOR_RANGE_CACHED;
    enum operator_range range =
        range_load(node, prefix, RANGE_COUNT_MAX, node->task->options.step_size / 64);
    /* The prefix would have been the first key, so it is absent unless it is in the cache now. */
    if (!(entry = find(node->cache, prefix)))
        entry = operator_chain_cache_add(node, &node->cache->gap, prefix, SLICE_NULL, 0);
    if (entry)
        entry->range = (uint8_t)range;
    return range != OPERATOR_RANGE_CACHED;
}

/* Reads a key that the cache lacks, at its gap. Returns NULL if the key is absent. */
static struct operator_entry *load(struct operator_node *node, struct slice key)
{
    sqlite3_stmt *rows = query(node, OPERATOR_SQL_STATE_GET, key);
    struct operator_entry *entry = rows ? row_load(node, key, rows) : NULL;
    (void)sqlite3_reset(rows);
    return entry;
}

/* --- keys ------------------------------------------------------------------------------------- */

struct slice operator_chain_get(struct operator_node *node, struct slice key)
{
    if (node->task->err)
        return SLICE_NULL;
    bool is_stored = is_space_stored(node, key);
    struct operator_entry *entry = find(node->cache, key);
    if (!entry && is_stored && !(entry = load(node, key)))
        (void)operator_chain_cache_add(node, &node->cache->gap, key, SLICE_NULL, 0);
    return node->task->err ? SLICE_NULL : operator_chain_entry_value(entry);
}

static void set(struct operator_node *node, struct slice key, struct slice value, bool is_new)
{
    if (node->task->err)
        return;
    bool is_stored = is_space_stored(node, key);
    struct operator_entry *entry = find_again(node->cache, key);
    if (!entry && is_stored && !is_new)
        entry = load(node, key);
    if (!entry && value.data)
        entry = operator_chain_cache_add(node, &node->cache->gap, key, SLICE_NULL, value.size);
    if (entry)
        operator_chain_cache_change(node, entry, value);
}

void operator_chain_set(struct operator_node *node, struct slice key, struct slice value)
{
    set(node, key, value, false);
}

void operator_chain_add(struct operator_node *node, struct slice key, struct slice value)
{
    set(node, key, value, true);
}

void operator_chain_add_weight(struct operator_node *node, struct slice key, int64_t weight,
                               struct slice rest)
{
    struct text *value = &node->task->chain->value;
    struct slice old = operator_chain_get(node, key);
    uint64_t sum =
        (uint64_t)weight + (uint64_t)(old.data ? operator_chain_number_at(node, old, 0) : 0);
    text_clear(value);
    operator_chain_put_number(value, (int64_t)sum);
    text_add(value, sum ? rest : SLICE_NULL);
    operator_chain_set(node, key, sum ? operator_file_bytes(node->task, value) : SLICE_NULL);
}

/* --- cursors ---------------------------------------------------------------------------------- */

/* Returns the least key above the range of a reverse cursor. */
static struct slice end_of(const struct operator_cursor *cursor)
{
    struct operator_task *task = cursor->node->task;
    bool has_from = cursor->from.data && has_prefix(cursor->from, cursor->prefix);
    struct slice key = has_from ? cursor->from : cursor->prefix;
    if (cursor->from.data && slice_compare(cursor->from, cursor->prefix) < 0)
        return cursor->prefix;
    uint8_t *end = operator_file_allocate(task, &task->arena, key.size + 1);
    if (!end)
        return cursor->prefix;
    (void)slice_put(end, key);
    if (has_from)
        return slice_make(end, key.size + 1);
    while (key.size > 1 && end[key.size - 1] == 0xff)
        key.size--;
    end[key.size - 1]++;
    return slice_make(end, key.size);
}

/* Returns the first entry of the cache after the bound, in the direction of the cursor. */
static const struct operator_entry *cached_after(struct operator_cursor *cursor, struct slice bound,
                                                 bool may_equal)
{
    const struct operator_tree *tree = &cursor->node->cache->tree;
    const struct operator_entry *entry = cursor->version == tree->version
                                             ? operator_chain_tree_at(cursor->leaf, cursor->index)
                                             : NULL;
    if (!entry) {
        struct operator_gap gap;
        operator_chain_tree_seek(tree, bound, !may_equal && !cursor->is_reverse, &gap);
        entry = cursor->is_reverse ? gap.before : gap.after;
        cursor->leaf = cursor->is_reverse ? NULL : gap.pages[0];
        cursor->index = gap.indexes[0];
        cursor->version = tree->version;
    }
    return entry && has_prefix(operator_chain_entry_key(entry), cursor->prefix) ? entry : NULL;
}

static const struct operator_entry *cursor_start(struct operator_cursor *cursor)
{
    bool has_from = cursor->from.data && slice_compare(cursor->from, cursor->prefix) > 0;
    struct slice bound = cursor->is_reverse ? end_of(cursor)
                         : has_from         ? cursor->from
                                            : cursor->prefix;
    cursor->is_started = true;
    if (is_space_stored(cursor->node, cursor->prefix) &&
        (!cursor->is_repeated || is_range_stored(cursor->node, cursor->prefix)))
        cursor->rows =
            query(cursor->node,
                  cursor->is_reverse ? OPERATOR_SQL_STATE_BEFORE : OPERATOR_SQL_STATE_FROM, bound);
    return cached_after(cursor, bound, true);
}

/* Moves to the next key of the file or the cache, which may be a deleted one. */
static bool cursor_advance(struct operator_cursor *cursor)
{
    struct operator_task *task = cursor->node->task;
    const struct operator_entry *entry =
        cursor->is_started ? cached_after(cursor, cursor->key, false) : cursor_start(cursor);
    if (cursor->is_on_row)
        cursor->rows = operator_file_next(task, cursor->rows);
    struct slice stored =
        cursor->rows ? operator_file_blob(task, cursor->rows, COLUMN_KEY) : SLICE_NULL;
    if (cursor->rows && !has_prefix(stored, cursor->prefix)) {
        (void)sqlite3_reset(cursor->rows);
        cursor->rows = NULL;
    }
    if (!entry && !cursor->rows)
        return false;
    struct slice key = entry ? operator_chain_entry_key(entry) : SLICE_NULL;
    int sign = !entry          ? 1
               : !cursor->rows ? -1
                               : slice_compare(cursor->is_reverse ? stored : key,
                                               cursor->is_reverse ? key : stored);
    cursor->is_on_row = sign >= 0;
    cursor->index += sign <= 0;
    cursor->key = sign > 0 ? stored : key;
    cursor->value = sign > 0 ? operator_file_data(task, cursor->rows, COLUMN_DATA)
                             : operator_chain_entry_value(entry);
    task->chain->store.passed_count += sign <= 0 && !entry->is_present && entry->is_stored;
    return true;
}

bool operator_chain_next(struct operator_cursor *cursor)
{
    struct operator_task *task = cursor->node->task;
    bool is_closed = cursor->is_started && !cursor->key.data;
    while (!is_closed && !task->err && cursor_advance(cursor))
        if (cursor->value.data && !task->err) {
            task->produced_size += VISIT_SIZE;
            return true;
        }
    operator_chain_stop(cursor);
    return false;
}

void operator_chain_stop(struct operator_cursor *cursor)
{
    if (cursor->rows)
        (void)sqlite3_reset(cursor->rows);
    cursor->rows = NULL;
    cursor->key = cursor->value = SLICE_NULL;
    cursor->is_started = true;
    cursor->is_on_row = false;
}
