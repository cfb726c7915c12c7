// The ordered state of each stage of a chain, with a write-back cache for the step.
// SPDX-License-Identifier: Apache-2.0
//
// A key of the state is an entry (entry.c) whose time is the index of the stage. The cache is a
// skip list in the step's arena, so the changelog records can point into it. The file is written
// only when the step ends, so its cursors are stable, and it is written in the order of its keys.
#include "service/operator/chain_core.h"

#define LEVELS     10
#define HEAD_SIZE  9  /* of a changelog key */
#define VISIT_SIZE 16 /* the charge to a step for each entry that a cursor passes */

#define RANGE_COUNT_MAX 32 /* a longer range is not copied to the cache */

/* Whether the cache has all keys of the file that begin with an entry's key. */
enum range { RANGE_UNKNOWN, RANGE_CACHED, RANGE_LONG };

/* Whether the file has a key, or any key of a space. */
enum presence { UNKNOWN, ABSENT, PRESENT };

/* The changelog key follows next. */
struct operator_entry {
    unsigned __int128 start; /* the first bytes of the key, which decide most comparisons */
    struct slice key;
    uint8_t *value; /* NULL: the key is absent */
    uint32_t value_size;
    uint32_t capacity;
    uint8_t presence;
    uint8_t range;
    bool is_dirty;
    struct operator_entry *next[];
};

/* On each level, the last entry before a key. */
struct path {
    struct operator_entry *before[LEVELS];
};

static int64_t index_of(const struct operator_node *node)
{
    return node - node->task->chain->nodes;
}

static bool has_prefix(struct slice key, struct slice prefix)
{
    return key.size >= prefix.size && memcmp(key.data, prefix.data, prefix.size) == 0;
}

/* --- the cache -------------------------------------------------------------------------------- */

static unsigned __int128 start_of(struct slice key)
{
    uint8_t bytes[16] = {0};
    const uint8_t *data = key.size >= sizeof(bytes) ? key.data : memcpy(bytes, key.data, key.size);
    return (unsigned __int128)be64_get(data) << 64 | be64_get(data + 8);
}

static void *allocate(struct operator_task *task, size_t size)
{
    void *memory = arena_alloc(&task->arena, size);
    if (!memory)
        operator_file_fail(task, ERR_NO_MEMORY, NULL);
    task->produced_size += size;
    return memory;
}

static bool has_cache(struct operator_node *node)
{
    size_t size = sizeof(*node->cache) + LEVELS * sizeof(void *);
    if (!node->cache && !node->task->err) {
        node->cache = operator_file_allocate(node->task, &node->task->arena, size);
        node->task->produced_size -= size;
    }
    return !node->task->err;
}

/* Returns the first entry that is not below the key, or NULL. */
static struct operator_entry *search(const struct operator_node *node, struct slice key,
                                     struct path *path)
{
    struct operator_entry *at = node->cache, *limit = NULL;
    unsigned __int128 start = start_of(key);
    for (int level = LEVELS - 1; level >= 0; level--) {
        struct operator_entry *next = at->next[level];
        while (next != limit &&
               (next->start != start ? next->start < start : slice_compare(next->key, key) < 0)) {
            at = next;
            next = at->next[level];
        }
        limit = next;
        path->before[level] = at;
    }
    return limit;
}

static struct operator_entry *insert(struct operator_node *node, struct slice key,
                                     const struct path *path, enum presence presence)
{
    uint64_t *random = &node->task->chain->random;
    *random = *random * 6364136223846793005u + 1442695040888963407u;
    size_t height = MIN((size_t)__builtin_clzll(*random | 1) / 2 + 1, (size_t)LEVELS);
    struct operator_entry *entry =
        allocate(node->task, sizeof(*entry) + height * sizeof(void *) + HEAD_SIZE + key.size);
    if (!entry)
        return NULL;
    uint8_t *head = (uint8_t *)(entry->next + height);
    head[0] = 'g';
    be64_put(head + 1, (uint64_t)index_of(node));
    memcpy(head + HEAD_SIZE, key.data, key.size);
    *entry = (struct operator_entry){.start = start_of(key),
                                     .key = slice_make(head + HEAD_SIZE, key.size),
                                     .presence = (uint8_t)presence};
    for (size_t level = 0; level < height; level++) {
        entry->next[level] = path->before[level]->next[level];
        path->before[level]->next[level] = entry;
    }
    return entry;
}

static void assign(struct operator_task *task, struct operator_entry *entry, struct slice value)
{
    if (!value.data) {
        entry->value = NULL;
        return;
    }
    if (!entry->value || value.size > entry->capacity) {
        entry->value = allocate(task, value.size);
        entry->capacity = (uint32_t)value.size;
    }
    if (entry->value)
        memmove(entry->value, value.data, value.size);
    entry->value_size = (uint32_t)value.size;
}

static struct slice value_of(const struct operator_entry *entry)
{
    return entry && entry->value ? slice_make(entry->value, entry->value_size) : SLICE_NULL;
}

/* --- keys ------------------------------------------------------------------------------------- */

static sqlite3_stmt *query(struct operator_node *node, enum operator_sql sql, struct slice key,
                           struct slice value)
{
    return operator_file_query(
        node->task,
        &(struct operator_query){sql, .numbers = {index_of(node)}, .blobs = {key, value}});
}

static bool is_space_stored(struct operator_node *node, struct slice key)
{
    CHECK(key.size > 0);
    uint8_t *presence = &node->spaces[key.data[0]];
    if (*presence == UNKNOWN) {
        struct slice space = slice_make(key.data, 1);
        sqlite3_stmt *rows = query(node, OPERATOR_SQL_ENTRY_FROM, space, SLICE_NULL);
        *presence =
            rows && has_prefix(operator_file_blob(node->task, rows, 0), space) ? PRESENT : ABSENT;
        (void)sqlite3_reset(rows);
    }
    return *presence == PRESENT;
}

struct slice operator_chain_get(struct operator_node *node, struct slice key)
{
    struct path path;
    if (!has_cache(node))
        return SLICE_NULL;
    struct operator_entry *entry = node->last = search(node, key, &path);
    if (entry && slice_equal(entry->key, key))
        return value_of(entry);
    if (!is_space_stored(node, key))
        return SLICE_NULL;
    sqlite3_stmt *rows = query(node, OPERATOR_SQL_ENTRY_GET, key, SLICE_NULL);
    entry = node->last = insert(node, key, &path, rows ? PRESENT : ABSENT);
    if (entry && rows)
        assign(node->task, entry, operator_file_data(node->task, rows, 0));
    (void)sqlite3_reset(rows);
    return node->task->err ? SLICE_NULL : value_of(entry);
}

static void set(struct operator_node *node, struct slice key, struct slice value, bool is_new)
{
    struct path path;
    if (!has_cache(node))
        return;
    /* Most changes follow a read of their key. Only a removal from the list needs the path. */
    struct operator_entry *entry = node->last;
    if (!entry || !slice_equal(entry->key, key) || (!value.data && entry->presence == ABSENT))
        entry = search(node, key, &path);
    node->last = NULL;
    if (!entry || !slice_equal(entry->key, key)) {
        bool is_absent = is_new || !is_space_stored(node, key);
        entry = is_absent && !value.data ? NULL
                                         : insert(node, key, &path, is_absent ? ABSENT : UNKNOWN);
    } else if (!value.data && entry->presence == ABSENT) {
        /* Cursors would otherwise pass every version of a row that changes often. */
        for (size_t level = 0; level < LEVELS && path.before[level]->next[level] == entry; level++)
            path.before[level]->next[level] = entry->next[level];
        return;
    } else if (value.data && entry->value && value.data != entry->value &&
               slice_equal(value, value_of(entry))) {
        return;
    }
    if (!entry)
        return;
    assign(node->task, entry, value);
    entry->is_dirty = true;
}

void operator_chain_set(struct operator_node *node, struct slice key, struct slice value)
{
    set(node, key, value, false);
}

void operator_chain_add(struct operator_node *node, struct slice key, struct slice value)
{
    set(node, key, value, true);
}

void operator_chain_add_weight(struct operator_node *node, struct slice key, int64_t weight)
{
    uint8_t bytes[8];
    struct slice old = operator_chain_get(node, key);
    uint64_t sum =
        (uint64_t)weight + (uint64_t)(old.data ? operator_chain_number_at(node, old, 0) : 0);
    be64_put(bytes, sum ^ UINT64_C(1) << 63);
    operator_chain_set(node, key, sum ? slice_make(bytes, sizeof(bytes)) : SLICE_NULL);
}

static void write_entry(struct operator_node *node, const struct operator_entry *entry)
{
    struct operator_task *task = node->task;
    const struct operator_change change = {
        slice_make(entry->key.data - HEAD_SIZE, entry->key.size + HEAD_SIZE), value_of(entry)};
    (void)query(node, entry->value ? OPERATOR_SQL_ENTRY_SET : OPERATOR_SQL_ENTRY_DELETE, entry->key,
                change.value);
    if (entry->value || sqlite3_changes(task->connection.db) > 0)
        text_add(&task->changes, slice_make(&change, sizeof(change)));
}

void operator_chain_write_back(struct operator_node *node)
{
    const struct operator_entry *entry = node->cache ? node->cache->next[0] : NULL;
    for (; entry && !node->task->err; entry = entry->next[0])
        if (entry->is_dirty)
            write_entry(node, entry);
    (void)operator_file_bytes(node->task, &node->task->changes);
    node->cache = node->last = NULL;
    memset(node->spaces, UNKNOWN, sizeof(node->spaces));
}

/* --- cursors ---------------------------------------------------------------------------------- */

/* Returns the least key above the range of a reverse cursor. */
static struct slice end_of(const struct operator_cursor *cursor)
{
    bool has_from = cursor->from.data && has_prefix(cursor->from, cursor->prefix);
    struct slice key = has_from ? cursor->from : cursor->prefix;
    if (cursor->from.data && slice_compare(cursor->from, cursor->prefix) < 0)
        return cursor->prefix;
    uint8_t *end = allocate(cursor->node->task, key.size + 1);
    if (!end)
        return cursor->prefix;
    *slice_put(end, key) = 0;
    if (has_from)
        return slice_make(end, key.size + 1);
    while (key.size > 1 && end[key.size - 1] == 0xff)
        key.size--;
    end[key.size - 1]++;
    return slice_make(end, key.size);
}

/* Returns the first entry of the cache after the bound, in the direction of the cursor. */
static const struct operator_entry *cached_after(const struct operator_cursor *cursor,
                                                 struct slice bound, bool may_equal)
{
    struct path path;
    const struct operator_entry *entry = search(cursor->node, bound, &path);
    if (cursor->is_reverse)
        entry = path.before[0] == cursor->node->cache ? NULL : path.before[0];
    else if (entry && !may_equal && slice_equal(entry->key, bound))
        entry = entry->next[0];
    return entry && has_prefix(entry->key, cursor->prefix) ? entry : NULL;
}

/* Copies a short range to the cache, because a join reads the partners of a key for every change of
 * that key. Returns false if the file may have further keys with the prefix. */
static bool range_cache(struct operator_node *node, struct slice prefix)
{
    struct operator_task *task = node->task;
    struct path path;
    struct operator_entry *entry = search(node, prefix, &path);
    if (entry && slice_equal(entry->key, prefix) && entry->range != RANGE_UNKNOWN)
        return entry->range == RANGE_CACHED;
    sqlite3_stmt *rows = query(node, OPERATOR_SQL_ENTRY_FROM, prefix, SLICE_NULL);
    enum range range = RANGE_CACHED;
    size_t size_max = task->produced_size + task->options.step_size / 64;
    for (size_t count = 0; rows; rows = operator_file_next(task, rows), count++) {
        struct slice key = operator_file_blob(task, rows, 0);
        if (!has_prefix(key, prefix))
            break;
        if (count == RANGE_COUNT_MAX || task->produced_size > size_max) {
            range = RANGE_LONG;
            break;
        }
        entry = search(node, key, &path);
        if ((!entry || !slice_equal(entry->key, key)) &&
            (entry = insert(node, key, &path, PRESENT)))
            assign(task, entry, operator_file_data(task, rows, 1));
    }
    (void)sqlite3_reset(rows);
    /* The prefix would have been the first key, so it is absent unless it is in the cache now. */
    entry = search(node, prefix, &path);
    if (!entry || !slice_equal(entry->key, prefix))
        entry = insert(node, prefix, &path, ABSENT);
    if (entry)
        entry->range = (uint8_t)range;
    return range == RANGE_CACHED;
}

static const struct operator_entry *cursor_start(struct operator_cursor *cursor)
{
    bool has_from = cursor->from.data && slice_compare(cursor->from, cursor->prefix) > 0;
    struct slice bound = cursor->is_reverse ? end_of(cursor)
                         : has_from         ? cursor->from
                                            : cursor->prefix;
    cursor->is_started = true;
    if (is_space_stored(cursor->node, cursor->prefix) &&
        !(cursor->is_repeated && range_cache(cursor->node, cursor->prefix)))
        cursor->rows = query(
            cursor->node, cursor->is_reverse ? OPERATOR_SQL_ENTRY_BEFORE : OPERATOR_SQL_ENTRY_FROM,
            bound, SLICE_NULL);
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
    struct slice stored = cursor->rows ? operator_file_blob(task, cursor->rows, 0) : SLICE_NULL;
    if (cursor->rows && !has_prefix(stored, cursor->prefix)) {
        (void)sqlite3_reset(cursor->rows);
        cursor->rows = NULL;
    }
    if (!entry && !cursor->rows)
        return false;
    int sign = !entry          ? 1
               : !cursor->rows ? -1
                               : slice_compare(cursor->is_reverse ? stored : entry->key,
                                               cursor->is_reverse ? entry->key : stored);
    cursor->is_on_row = sign >= 0;
    cursor->key = sign > 0 ? stored : entry->key;
    cursor->value = sign > 0 ? operator_file_data(task, cursor->rows, 1) : value_of(entry);
    return true;
}

bool operator_chain_next(struct operator_cursor *cursor)
{
    bool is_closed = cursor->is_started && !cursor->key.data;
    while (!is_closed && has_cache(cursor->node) && cursor_advance(cursor))
        if (cursor->value.data && !cursor->node->task->err) {
            cursor->node->task->produced_size += VISIT_SIZE;
            return true;
        }
    operator_chain_stop(cursor);
    return false;
}

void operator_chain_stop(struct operator_cursor *cursor)
{
    (void)sqlite3_reset(cursor->rows);
    cursor->rows = NULL;
    cursor->key = cursor->value = SLICE_NULL;
    cursor->is_started = true;
    cursor->is_on_row = false;
}
