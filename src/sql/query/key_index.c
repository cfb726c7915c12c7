// Keeps the indexes of keys on core 0, and lends each to one query thread at a time.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/key_index.h"

#include <stdlib.h>

#include "broker/mask.h"
#include "lib/base/shrinkable.h"

#define SECOND_NS    UINT64_C(1000000000)
#define IDLE_NS      (10 * SECOND_NS) /* an index may be evicted after this idle time */
#define KEEP_NS      (3600 * SECOND_NS)
#define RETRY_NS     (60 * SECOND_NS)
#define CAPACITY_MIN 16
#define HEADS_SHARE  16 /* the tables leave 1/n of the memory to the other parts of the indexes */
#define FILE_GROWTH  4  /* of a file since its index was built, after which it is built again */

/* --- memory ----------------------------------------------------------------------------------- */

static void release(struct query_key_cache *cache, size_t size)
{
    atomic_fetch_sub(&cache->size, size);
    budget_release(cache->budget, size);
}

static size_t share_of(const struct query_key_cache *cache)
{
    return cache->budget->size_max / QUERY_KEY_INDEX_SHARE;
}

static bool charge(struct query_key_cache *cache, size_t size)
{
    size_t size_max = share_of(cache);
    if (atomic_fetch_add(&cache->size, size) + size <= size_max && !budget_is_full(cache->budget) &&
        budget_try(cache->budget, size, BUDGET_STAYS))
        return true;
    atomic_fetch_sub(&cache->size, size);
    return false;
}

static void *allocate(struct query_key_cache *cache, size_t count, size_t size)
{
    if (!charge(cache, count * size))
        return NULL;
    void *memory = calloc(count, size);
    if (!memory)
        release(cache, count * size);
    return memory;
}

/* --- the file --------------------------------------------------------------------------------- */

static bool file_open(struct query_key_index *index)
{
    struct query_key_cache *cache = index->cache;
    if (atomic_fetch_add(&cache->file_count, 1) < cache->file_count_max)
        index->file = query_key_file_open(cache->sort, cache->budget);
    if (!index->file)
        atomic_fetch_sub(&cache->file_count, 1);
    return index->file != NULL;
}

static bool has_failed(const struct query_key_index *index)
{
    return index->file && query_key_file_has_failed(index->file);
}

static uint64_t file_size(const struct query_key_index *index)
{
    return index->file ? query_key_file_size(index->file) : 0;
}

bool query_key_index_confirm(struct query_key_index *index)
{
    if (!index->file_size_max)
        index->file_size_max = FILE_GROWTH * MAX(file_size(index), share_of(index->cache));
    return !has_failed(index);
}

/* --- tables ----------------------------------------------------------------------------------- */

static void table_clear(struct query_key_cache *cache, struct query_key_table *table)
{
    if (table->slots)
        release(cache, table->capacity * sizeof(*table->slots));
    free(table->slots);
    *table = (struct query_key_table){0};
}

static struct query_key_entry *slot_at(const struct query_key_table *table, size_t position,
                                       bool is_changed)
{
    return table->slots ? &table->slots[position]
                        : query_key_file_slot(table->file, table->first + position, is_changed);
}

struct query_key_entry query_key_index_at(const struct query_key_table *table, size_t position)
{
    return *slot_at(table, position, false);
}

/* The slots have about the order of their hashes, so that a table grows with sequential writes. */
static size_t slot_after(const struct query_key_table *table, uint64_t hash, size_t position)
{
    if (position == SIZE_MAX)
        return (size_t)((unsigned __int128)hash * table->capacity >> 64);
    return position + 1 == table->capacity ? 0 : position + 1;
}

const struct query_key_entry *query_key_index_next(const struct query_key_table *table,
                                                   uint64_t hash, size_t *position)
{
    while (table->count > 0) {
        *position = slot_after(table, hash, *position);
        const struct query_key_entry *entry = slot_at(table, *position, false);
        if (entry->hash == hash || entry->hash == 0)
            return entry->hash ? entry : NULL;
    }
    return NULL;
}

static void table_place(struct query_key_table *table, struct query_key_entry entry)
{
    size_t position = SIZE_MAX;
    CHECK(entry.hash != 0 && table->count + 1 < table->capacity);
    do
        position = slot_after(table, entry.hash, position);
    while (slot_at(table, position, false)->hash);
    *slot_at(table, position, true) = entry;
    table->count++;
}

/* Creates a larger, empty table. In the file it doubles, because the earlier slots stay unused. */
static bool table_init_after(struct query_key_index *index, const struct query_key_table *table,
                             struct query_key_table *out)
{
    struct query_key_cache *cache = index->cache;
    size_t size_max = SHRINKABLE("query: key tables in memory",
                                 share_of(cache) - share_of(cache) / HEADS_SHARE, 1);
    size_t capacity = MAX(table->capacity + table->capacity / 2, (size_t)CAPACITY_MIN);
    *out = (struct query_key_table){.capacity = capacity};
    if (atomic_load(&cache->size) + capacity * sizeof(*out->slots) <= size_max)
        out->slots = allocate(cache, capacity, sizeof(*out->slots));
    if (out->slots)
        return true;
    if (!index->file && !file_open(index))
        return false;
    out->file = index->file;
    out->capacity = MAX(2 * table->capacity, capacity);
    return query_key_file_extend(out->file, out->capacity, &out->first);
}

static bool table_add(struct query_key_index *index, struct query_key_table *table,
                      struct query_key_entry entry)
{
    if (table->count >= table->capacity / 8 * 7) {
        struct query_key_table grown;
        index->is_full = !table_init_after(index, table, &grown);
        if (index->is_full)
            return false;
        for (size_t i = 0; i < table->capacity; i++) {
            struct query_key_entry moved = *slot_at(table, i, false);
            if (moved.hash)
                table_place(&grown, moved);
        }
        table_clear(index->cache, table);
        *table = grown;
    }
    table_place(table, entry);
    return true;
}

bool query_key_index_put(struct query_key_index *index, uint32_t partition,
                         struct query_key_entry row, uint64_t columns_hash)
{
    struct query_key_partition *part = &index->partitions[partition];
    const struct query_key_entry *entry = NULL;
    size_t position = SIZE_MAX, count = 0;
    if (columns_hash && columns_hash != row.hash) {
        while ((entry = query_key_index_next(&part->aliases, columns_hash, &position)) &&
               entry->value != row.hash)
            count++;
        if (!entry && count < QUERY_KEY_INDEX_ALIASES &&
            !table_add(index, &part->aliases, (struct query_key_entry){columns_hash, row.hash}))
            return false;
    }
    position = SIZE_MAX;
    entry = query_key_index_next(&part->offsets, row.hash, &position);
    part->has_collision |= entry && (entry->value ^ row.value) >> QUERY_KEY_INDEX_OFFSET_BITS;
    if (entry)
        *slot_at(&part->offsets, position, true) = row;
    return (entry || table_add(index, &part->offsets, row)) && !has_failed(index);
}

void query_key_index_clear(struct query_key_index *index, uint32_t partition)
{
    struct query_key_partition *part = &index->partitions[partition];
    table_clear(index->cache, &part->offsets);
    table_clear(index->cache, &part->aliases);
    *part = (struct query_key_partition){.leader_epoch = part->leader_epoch};
}

/* --- the cache -------------------------------------------------------------------------------- */

/* The core is NULL when its worker threads may have ended. */
static void index_empty(struct query_key_index *index, struct core *core)
{
    for (uint32_t i = 0; i < index->partition_count; i++)
        query_key_index_clear(index, i);
    if (index->file) {
        query_key_file_close(index->file, core);
        atomic_fetch_sub(&index->cache->file_count, 1);
    }
    index->file = NULL;
    index->file_size_max = 0;
}

static void index_free(struct query_key_index *index, struct core *core)
{
    struct query_key_cache *cache = index->cache;
    index_empty(index, core);
    release(cache, index->partition_count * sizeof(*index->partitions) + index->name.capacity +
                       sizeof(*index));
    list_remove(&index->node);
    text_deinit(&index->name);
    text_deinit(&index->schemas);
    free(index->partitions);
    free(index);
}

/* Frees the indexes that have been idle for idle_ns. Returns true if any was freed. */
static bool evict(struct query_key_cache *cache, uint64_t idle_ns)
{
    bool has_freed = false;
    list_for_each_safe (node, following, &cache->indexes) {
        struct query_key_index *index = LIST_ENTRY(node, struct query_key_index, node);
        if (index->is_lent || core_now_ns(cache->core) - index->used_ns < idle_ns)
            continue;
        index_free(index, cache->core);
        has_freed = true;
    }
    return has_freed;
}

static void sweep(struct core *core, struct core_timer *timer)
{
    struct query_key_cache *cache = CONTAINER_OF(timer, struct query_key_cache, timer);
    (void)evict(cache, budget_is_full(cache->budget) ? 0 : KEEP_NS);
    if (!list_empty(&cache->indexes))
        core_timer_set(core, timer, core_now_ns(core) + SECOND_NS);
}

void query_key_index_open(struct query_key_cache *cache, struct core *core, struct budget *budget,
                          struct query_sort *sort, unsigned file_count_max)
{
    *cache = (struct query_key_cache){
        .core = core, .budget = budget, .sort = sort, .file_count_max = file_count_max};
    list_init(&cache->indexes);
    core_timer_init(&cache->timer, sweep);
}

void query_key_index_close(struct query_key_cache *cache)
{
    if (core_timer_is_set(&cache->timer))
        core_timer_cancel(cache->core, &cache->timer);
    list_for_each_safe (node, following, &cache->indexes)
        index_free(LIST_ENTRY(node, struct query_key_index, node), NULL);
}

/* --- lending ---------------------------------------------------------------------------------- */

struct loan {
    struct query_core_call core_call;
    struct list node; /* among the waiters */
    struct query_key_cache *cache;
    const struct query_source *source;
    struct slice description;
    struct query_key_index *index;
};

static struct query_key_index *index_get(const struct loan *loan, uint64_t mask)
{
    struct query_key_cache *cache = loan->cache;
    struct query_key_index *index = NULL;
    struct text name = {0};
    text_add(&name, slice_make(&loan->source->topic->id, sizeof(struct uuid)));
    text_add(&name, slice_make(&mask, sizeof(mask)));
    text_add(&name, loan->description);
    list_for_each (node, &cache->indexes) {
        struct query_key_index *each = LIST_ENTRY(node, struct query_key_index, node);
        if (!name.failed && slice_equal(text_slice(&each->name), text_slice(&name)))
            index = each;
    }
    if (index || name.failed || !(index = allocate(cache, 1, sizeof(*index) + name.capacity))) {
        text_deinit(&name);
        return index;
    }
    *index = (struct query_key_index){.cache = cache, .name = name, .mask = mask};
    list_init(&index->waiters);
    list_push_back(&cache->indexes, &index->node);
    if (!cache->seed[0]) {
        cache->seed[0] = core_random(cache->core) | 1;
        cache->seed[1] = core_random(cache->core);
    }
    if (!core_timer_is_set(&cache->timer))
        core_timer_set(cache->core, &cache->timer, core_now_ns(cache->core) + SECOND_NS);
    return index;
}

/* Adds new partitions, and clears each partition whose leader has changed. */
static bool partitions_follow(struct query_key_index *index, const struct broker_topic *topic)
{
    const size_t size = sizeof(*index->partitions);
    bool is_known = true;
    struct arena arena;
    if (index->partition_count < topic->partition_count) {
        struct query_key_partition *grown = allocate(index->cache, topic->partition_count, size);
        if (!grown)
            return false;
        for (uint32_t i = 0; i < index->partition_count; i++)
            grown[i] = index->partitions[i];
        release(index->cache, index->partition_count * size);
        free(index->partitions);
        index->partitions = grown;
        index->partition_count = topic->partition_count;
    }
    arena_init(&arena, 0);
    for (uint32_t i = 0; i < topic->partition_count && is_known; i++) {
        struct broker_routed_nodes nodes;
        is_known = broker_routed_nodes(index->cache->core, topic, (int32_t)i, &arena, &nodes);
        if (!is_known || nodes.leader_epoch == index->partitions[i].leader_epoch)
            continue;
        query_key_index_clear(index, i);
        index->partitions[i].leader_epoch = nodes.leader_epoch;
    }
    arena_deinit(&arena);
    return is_known;
}

static void lend(struct core *core, struct query_core_call *core_call)
{
    struct loan *loan = CONTAINER_OF(core_call, struct loan, core_call);
    const struct query_source *source = loan->source;
    uint64_t id = broker_mask_find(core, source->caller, source->topic->name);
    const struct broker_mask *mask = id ? broker_mask_get(core, id) : NULL;
    bool may = query_source_is_allowed(core, source) && (!mask || !mask->has_key_rule);
    struct query_key_index *index = may ? index_get(loan, id) : NULL;
    if (index && index->is_lent) {
        list_push_back(&index->waiters, &loan->node);
        return;
    }
    if (index)
        index->used_ns = core_now_ns(core);
    if (index && index->used_ns >= index->retry_ns && partitions_follow(index, source->topic)) {
        index->is_lent = true;
        loan->index = index;
    } else if (may) {
        (void)evict(loan->cache, IDLE_NS);
    }
    query_core_call_reply(core_call);
}

/* No reply is needed, because this message arrives before the end message of the query. */
static void take_back(struct core *core, struct core_message *message)
{
    struct query_key_index *index = CONTAINER_OF(message, struct query_key_index, return_message);
    struct list waiters;
    CHECK(index->is_lent);
    bool is_unusable = has_failed(index) || (index->is_full && !evict(index->cache, IDLE_NS));
    /* Only starting again drops cleared tables, and the keys that the topic no longer has. */
    bool is_bloated = index->file_size_max && file_size(index) > index->file_size_max;
    if (is_unusable || is_bloated)
        index_empty(index, core);
    if (is_unusable)
        index->retry_ns = core_now_ns(core) + RETRY_NS;
    index->is_full = index->is_lent = false;
    index->used_ns = core_now_ns(core);
    list_init(&waiters);
    list_splice_back(&waiters, &index->waiters);
    for (struct list *node; (node = list_pop_front(&waiters));)
        lend(core, &LIST_ENTRY(node, struct loan, node)->core_call);
}

struct query_key_index *query_key_index_borrow(struct query_key_cache *cache,
                                               const struct query_source *source,
                                               struct slice description)
{
    struct loan *loan = malloc(sizeof(*loan));
    if (!loan)
        return NULL;
    *loan = (struct loan){
        .core_call.run = lend, .cache = cache, .source = source, .description = description};
    query_core_call_send(source->replies, &loan->core_call);
    if (!query_core_call_wait(&loan->core_call))
        return NULL; /* the server has stopped; loan must not be freed */
    struct query_key_index *index = loan->index;
    free(loan);
    return index;
}

void query_key_index_return(struct query_key_index *take_index, const struct query_source *source)
{
    take_index->return_message = (struct core_message){.run = take_back};
    core_send_from_outside(source->replies->core, &take_index->return_message);
}
