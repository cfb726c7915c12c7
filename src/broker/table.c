// Copy-on-write tables: a change builds a new table, stores it and publishes it to all cores.
// SPDX-License-Identifier: Apache-2.0
#include "broker/table.h"

#include <stdlib.h>

#include "broker/authorizer_state.h"
#include "broker/loss.h"
#include "broker/owner.h"
#include "broker/table_delta.h"
#include "lib/base/shrinkable.h"
#include "lib/base/slice_prefix.h"

/* Limit on one change's catalogue writes in flight, so that other calls on core 0 can run. */
#define TABLE_WRITES_MAX SHRINKABLE("broker: writes of a table in flight", 128u, 1)
/* A smaller table is copied for each change. */
#define BASE_COUNT_MIN SHRINKABLE("broker: entries of a copied table", 1024u, 1)
/* A table may grow to this size on a full server, so that an operator can still add a rule. */
#define ADMITTED_COUNT 1024u
/* A table with more additions is merged with its base. */
#define ADDITIONS_MAX SHRINKABLE("broker: additions to a table", 256u, 1)

/* --- tables ----------------------------------------------------------------------------------- */

static struct broker_table *table_ref(struct broker_table *table)
{
    if (table)
        atomic_fetch_add_explicit(&table->refs, 1, memory_order_relaxed);
    return table;
}

static void table_unref(struct broker_table *table)
{
    while (table && atomic_fetch_sub_explicit(&table->refs, 1, memory_order_acq_rel) == 1) {
        struct broker_table *base = table->base;
        size_t position = 0;
        struct table_entry *entry;
        while ((entry = map_next(&table->entries, &position)))
            broker_table_entry_unref(entry);
        map_deinit(&table->entries);
        if (table->compiled)
            table->release(table->compiled);
        free(table);
        table = base;
    }
}

static size_t table_count(const struct broker_table *table)
{
    return table ? table->entries.count + (table->base ? table->base->entries.count : 0) : 0;
}

static const void *table_find(const struct broker_table *table, struct slice key)
{
    const void *entry = NULL;
    for (; table && !entry; table = table->base)
        entry = map_get(&table->entries, key);
    return entry;
}

static enum err table_put(struct broker_table *table, struct table_entry *take_entry)
{
    void *old = NULL;
    bool is_put = map_put(&table->entries, take_entry->key, take_entry, &old);
    broker_table_entry_unref(is_put ? old : take_entry);
    return is_put ? ERR_OK : ERR_NO_MEMORY;
}

/* `except` has keys to omit, and may be NULL. */
static enum err table_put_all(struct broker_table *table, const struct map *entries,
                              const struct map *except)
{
    size_t position = 0;
    struct table_entry *entry;
    while ((entry = map_next(entries, &position))) {
        if (except && map_get(except, entry->key))
            continue;
        if (!map_put(&table->entries, entry->key, entry, NULL))
            return ERR_NO_MEMORY;
        atomic_fetch_add_explicit(&entry->refs, 1, memory_order_relaxed);
    }
    return ERR_OK;
}

/* Copies the entries of the base that were not replaced or removed. */
static enum err table_merge(struct broker_table *table, const struct map *dropped)
{
    struct broker_table *base = table->base;
    enum err err = base ? table_put_all(table, &base->entries, dropped) : ERR_OK;
    table->base = NULL;
    table_unref(base);
    return err;
}

static struct broker_table *table_copy(struct core *core, struct broker_table *old)
{
    struct broker_table *table = calloc(1, sizeof(*table));
    if (!table)
        return NULL;
    atomic_init(&table->refs, 1);
    table->generation = core_random(core) | 1;
    map_init(&table->entries, core_random(core));
    table->base = table_ref(old && old->base ? old->base : old);
    if (old && old->base && table_put_all(table, &old->entries, NULL)) {
        table_unref(table);
        return NULL;
    }
    return table;
}

static bool table_keeps_base(const struct broker_table *table, const struct map *dropped)
{
    return table_count(table->base) >= BASE_COUNT_MIN && table->entries.count <= ADDITIONS_MAX &&
           (!dropped || dropped->count == 0);
}

/* Finalizes a table before it is published. dropped may be NULL. */
static enum err table_complete(struct core *core, const struct broker_table_kind *kind,
                               struct broker_table *table, const struct map *dropped)
{
    size_t position = 0;
    const struct table_entry *entry;
    if (!table_keeps_base(table, dropped) && table_merge(table, dropped))
        return ERR_NO_MEMORY;
    const void *base = table->base ? table->base->compiled : NULL;
    table->flags = table->base ? table->base->flags : 0;
    while ((entry = map_next(&table->entries, &position)))
        table->flags |= entry->flags;
    table->release = kind->release;
    return kind->compile ? kind->compile(core, &table->entries, base, &table->compiled) : ERR_OK;
}

/* Returns a complete table with the local entries of `from` and the cluster's entries, or NULL if
 * out of memory. */
static struct broker_table *table_join(struct core *core, const struct broker_table_kind *kind,
                                       const struct broker_table *from)
{
    struct broker_table *const *adopted = broker_of(core)->adopted[kind->id];
    const struct broker_table *const parts[] = {adopted[BROKER_TABLE_METADATA],
                                                adopted[BROKER_TABLE_REGISTRY], from,
                                                from ? from->base : NULL};
    struct broker_table *table = table_copy(core, NULL);
    enum err err = table ? ERR_OK : ERR_NO_MEMORY;
    for (size_t i = 0; i < COUNT_OF(parts); i++) {
        const struct table_entry *entry;
        size_t position = 0;
        bool is_first = !err && table->entries.count == 0; /* a part has each key once */
        while (!err && parts[i] && (entry = map_next(&parts[i]->entries, &position))) {
            bool is_kept = i < BROKER_TABLE_SOURCES ||
                           (!entry->is_adopted &&
                            (!parts[0] || kind->keeps_local || kind->is_shared(core, entry)));
            if (is_kept && (is_first || !map_get(&table->entries, entry->key)))
                err = table_put(table, broker_table_entry_ref(entry));
        }
    }
    if (!err && !table_complete(core, kind, table, NULL))
        return table;
    table_unref(table);
    return NULL;
}

const struct broker_table *broker_table_now(const struct core *core, enum broker_table_id id)
{
    return broker_core(core)->tables[id];
}

const void *broker_table_find(const struct core *core, enum broker_table_id id, struct slice key)
{
    return table_find(broker_table_now(core, id), key);
}

const void *broker_table_next(const struct core *core, enum broker_table_id id, size_t *position)
{
    const struct broker_table *table = broker_table_now(core, id);
    const void *entry = table ? map_next(&table->entries, position) : NULL;
    if (entry || !table || !table->base)
        return entry;
    /* The positions of the base follow the table's own. */
    size_t in_base = *position - table->entries.capacity;
    entry = map_next(&table->base->entries, &in_base);
    *position = table->entries.capacity + in_base;
    return entry;
}

size_t broker_table_count(const struct core *core, enum broker_table_id id)
{
    return table_count(broker_table_now(core, id));
}

/* --- changes ---------------------------------------------------------------------------------- */

/* A pending catalogue write for one entry. */
struct table_write {
    struct list node; /* in a list of broker_table_change */
    struct broker_table_change *change;
    struct text key;
    struct text value; /* empty to delete the entry */
    bool is_shared;    /* the registry gets it, and the catalogue loses the key */
};

struct broker_table_change {
    const struct broker_table_kind *kind;
    bool validate_only;
    struct core *core;
    struct broker_call *call;
    struct broker_table *table; /* the new table; NULL until something changes */
    struct map dropped;         /* entries of its base that are replaced or removed */
    struct core_work work;      /* completes a large table */
    struct spread *spread;
    struct list writes; /* writes not yet submitted */
    struct list sent;
    size_t left; /* writes in flight */
    size_t shared_count;
    struct broker_call share;
    enum err err;
};

static struct slice value_of(const struct table_write *pending)
{
    return pending->value.size ? text_slice(&pending->value) : SLICE_NULL;
}

static void writes_free(struct list *writes)
{
    list_for_each_safe (node, following, writes) {
        struct table_write *pending = LIST_ENTRY(node, struct table_write, node);
        list_remove(&pending->node);
        text_deinit(&pending->key);
        text_deinit(&pending->value);
        free(pending);
    }
}

static void change_end(struct core *core, struct broker_table_change *change, enum err err)
{
    struct broker_call *call = change->call;
    struct slice lock = slice_text(change->kind->prefix);
    broker_owner_spread_free(change->spread, broker_core(core)->broker->core_count);
    table_unref(change->table);
    map_deinit(&change->dropped);
    writes_free(&change->writes);
    writes_free(&change->sent);
    free(change);
    broker_owner_unlock(core, lock);
    broker_owner_end(core, call, err);
}

static void table_place(struct core *core, enum broker_table_id id, struct broker_table *table)
{
    struct broker_table **here = &broker_core(core)->tables[id];
    table_unref(*here);
    *here = table_count(table) > 0 || table->compiled ? table_ref(table) : NULL;
    const struct broker_table_kind *kind;
    for (size_t i = 0; (kind = broker_table_kind_at(broker_core(core)->broker, i)); i++)
        if (kind->replaced)
            kind->replaced(core, id);
}

static void table_arrives(struct core *core, void *arg)
{
    const struct broker_table_change *change = arg;
    table_place(core, change->kind->id, change->table);
}

static void change_is_spread(struct core *core, void *arg)
{
    change_end(core, arg, ERR_OK);
}

static void writes_send(struct broker_table_change *change);

/* Called when a catalogue write completes, and when writes_send() has submitted its writes. */
static void change_proceed(struct broker_table_change *change)
{
    if (--change->left > 0)
        return;
    if (change->err) {
        change_end(change->core, change, change->err);
        return;
    }
    if (!list_empty(&change->writes)) {
        writes_send(change);
        return;
    }
    /* The cluster's entries may have changed during the writes. */
    struct broker_table *const *adopted = broker_of(change->core)->adopted[change->kind->id];
    if (adopted[BROKER_TABLE_METADATA] || adopted[BROKER_TABLE_REGISTRY]) {
        struct broker_table *joined = table_join(change->core, change->kind, change->table);
        table_unref(change->table);
        change->table = joined;
    }
    if (!change->table) {
        change_end(change->core, change, ERR_NO_MEMORY);
        return;
    }
    struct spread *spread = change->spread;
    change->spread = NULL;
    spread->apply = table_arrives;
    spread->done = change_is_spread;
    spread->arg = change;
    broker_owner_spread(change->core, spread);
}

static void write_done(void *arg, enum err err)
{
    struct broker_table_change *change = ((const struct table_write *)arg)->change;
    change->err = change->err ? change->err : err;
    change_proceed(change);
}

static void writes_send(struct broker_table_change *change)
{
    struct store *store = broker_core(change->core)->broker->store;
    struct list *node;
    /* This function counts as one write, so that a write that fails synchronously cannot end the
     * change inside the loop. */
    change->left = 1;
    while (change->left <= TABLE_WRITES_MAX && (node = list_pop_front(&change->writes))) {
        struct table_write *pending = LIST_ENTRY(node, struct table_write, node);
        list_push_back(&change->sent, node);
        change->left++;
        store_fact_put(store, text_slice(&pending->key),
                       pending->is_shared ? SLICE_NULL : value_of(pending), write_done, pending);
    }
    change_proceed(change);
}

static void share_done(struct broker_call *call)
{
    struct broker_table_change *change = CONTAINER_OF(call, struct broker_table_change, share);
    if (call->err)
        change_end(change->core, change, call->err);
    else
        writes_send(change);
}

static void share_send(struct broker_table_change *change)
{
    struct broker_setting_pair *entries = calloc(change->shared_count, sizeof(*entries));
    size_t count = 0;
    if (!entries) {
        change_end(change->core, change, ERR_NO_MEMORY);
        return;
    }
    list_for_each (node, &change->writes) {
        const struct table_write *pending = LIST_ENTRY(node, struct table_write, node);
        if (pending->is_shared)
            entries[count++] =
                (struct broker_setting_pair){text_slice(&pending->key), value_of(pending)};
    }
    change->share.done = share_done;
    broker_of(change->core)->table_share(change->core, entries, count, &change->share);
    free(entries);
}

struct core *broker_table_change_core(const struct broker_table_change *change)
{
    return change->core;
}

static struct broker_table *change_base(const struct broker_table_change *change)
{
    return change->table ? change->table : broker_core(change->core)->tables[change->kind->id];
}

const void *broker_table_change_find(const struct broker_table_change *change, struct slice key)
{
    if (map_get(&change->dropped, key))
        return map_get(&change->table->entries, key);
    return table_find(change_base(change), key);
}

static bool is_shared(const struct broker_table_change *change, struct slice key,
                      const struct table_entry *entry)
{
    const struct broker *broker = broker_of(change->core);
    if (!entry)
        return table_find(broker->adopted[change->kind->id][BROKER_TABLE_REGISTRY], key) != NULL;
    return broker->cluster && broker->table_share && change->kind->is_shared &&
           change->kind->is_shared(change->core, entry);
}

/* Queues the write for key; a NULL entry deletes it. */
static enum err change_note(struct broker_table_change *change, struct slice key,
                            struct table_entry *entry)
{
    struct table_write *pending = calloc(1, sizeof(*pending));
    if (!change->table)
        change->table = table_copy(change->core, change_base(change));
    struct table_entry *old =
        change->table && change->table->base ? map_get(&change->table->base->entries, key) : NULL;
    if (old && !map_put(&change->dropped, old->key, old, NULL))
        change->err = ERR_NO_MEMORY;
    if (!change->table || !pending || change->err) {
        free(pending);
        return ERR_NO_MEMORY;
    }
    pending->change = change;
    list_push_back(&change->writes, &pending->node);
    text_add_text(&pending->key, change->kind->prefix);
    text_add(&pending->key, key);
    pending->is_shared = is_shared(change, key, entry);
    change->shared_count += pending->is_shared;
    if (entry) {
        entry->is_adopted = pending->is_shared;
        change->kind->encode(entry, &pending->value);
    }
    return pending->key.failed || pending->value.failed ? ERR_NO_MEMORY : ERR_OK;
}

enum err broker_table_change_put(struct broker_table_change *change, struct table_entry *take_entry)
{
    size_t count = table_count(change_base(change)) - change->dropped.count;
    enum err err = ERR_OK;
    bool is_new = !broker_table_change_find(change, take_entry->key);
    if (is_new && count >= change->kind->count_max)
        err = ERR_LIMIT;
    /* The catalogue's copy of an entry is overhead, which fails no charge. */
    else if (is_new && count >= ADMITTED_COUNT && !budget_admits(take_entry->budget))
        err = ERR_NO_MEMORY;
    /* A request may have very many entries, so validation alone does not copy the table. */
    if (!err && !change->validate_only)
        err = change_note(change, take_entry->key, take_entry);
    if (!err && !change->validate_only)
        return table_put(change->table, take_entry);
    broker_table_entry_unref(take_entry);
    return err;
}

enum err broker_table_change_remove(struct broker_table_change *change, struct slice key)
{
    if (change->validate_only)
        return ERR_OK;
    enum err err = change_note(change, key, NULL);
    if (!err)
        broker_table_entry_unref(map_remove(&change->table->entries, key));
    return err;
}

static void change_complete(struct core_work *work)
{
    struct broker_table_change *change = CONTAINER_OF(work, struct broker_table_change, work);
    change->err = table_complete(change->core, change->kind, change->table, &change->dropped);
}

static void change_store(struct core *core, struct core_work *work)
{
    struct broker_table_change *change = CONTAINER_OF(work, struct broker_table_change, work);
    change->spread = change->err ? NULL : broker_owner_spread_new(core, SLICE_NULL);
    if (!change->spread)
        change_end(core, change, ERR_NO_MEMORY);
    else if (change->shared_count > 0)
        share_send(change);
    else
        writes_send(change);
}

/* Only the compilers of these tables are written to run on a worker thread. */
static bool compiles_on_worker(enum broker_table_id id)
{
    return id == BROKER_TABLE_ACL || id == BROKER_TABLE_TOKEN || id == BROKER_TABLE_MAKER;
}

/* Copying and compiling take microseconds for each entry. */
static bool change_is_for_worker(const struct broker_table_change *change)
{
    return table_count(change->table) >= BASE_COUNT_MIN &&
           !table_keeps_base(change->table, &change->dropped) &&
           (!change->kind->compile || compiles_on_worker(change->kind->id));
}

void broker_table_serve(struct core *core, struct broker_call *call,
                        const struct broker_table_request *request)
{
    struct slice lock = slice_text(request->kind->prefix);
    if (!broker_owner_begin(core, call))
        return;
    enum err err = broker_owner_lock(core, lock, call);
    if (err == ERR_AGAIN)
        return;
    struct broker_table_change *change = err ? NULL : calloc(1, sizeof(*change));
    if (!change) {
        if (!err)
            broker_owner_unlock(core, lock);
        broker_owner_end(core, call, ERR_NO_MEMORY);
        return;
    }
    change->kind = request->kind;
    change->validate_only = request->validate_only;
    change->core = core;
    change->call = call;
    change->work = (struct core_work){.run = change_complete, .done = change_store};
    map_init(&change->dropped, core_random(core));
    list_init(&change->writes);
    list_init(&change->sent);
    err = request->prepare(change, call);
    err = err ? err : change->err;
    if (err || !change->table) {
        change_end(core, change, err);
    } else if (change_is_for_worker(change)) {
        core_work_submit(core, CORE_LANE_COMPUTE, &change->work);
    } else {
        change_complete(&change->work);
        change_store(core, &change->work);
    }
}

/* --- entries of a cluster --------------------------------------------------------------------- */

struct adoption {
    const struct broker_table_kind *kind;
    enum broker_table_source source;
    struct broker_table *table;
};

static void adoption_arrives(struct core *core, void *arg)
{
    const struct adoption *adoption = arg;
    table_place(core, adoption->kind->id, adoption->table);
    if (adoption->kind->adopted)
        adoption->kind->adopted(core);
}

static void adoption_end(struct core *core, void *arg)
{
    struct adoption *adoption = arg;
    struct broker *broker = broker_of(core);
    if (adoption->kind->id == BROKER_TABLE_ACL)
        atomic_store_explicit(adoption->source == BROKER_TABLE_METADATA
                                  ? &broker->has_cluster_acls
                                  : &broker->has_shared_tables,
                              true, memory_order_release);
    table_unref(adoption->table);
    free(adoption);
}

/* The table is NULL if memory has run out. */
static enum err adoption_spread(struct core *core, const struct broker_table_kind *kind,
                                enum broker_table_source source, struct broker_table *take_table)
{
    struct adoption *adoption = take_table ? malloc(sizeof(*adoption)) : NULL;
    struct spread *spread = adoption ? broker_owner_spread_new(core, SLICE_NULL) : NULL;
    if (!spread) {
        table_unref(take_table);
        free(adoption);
        return ERR_NO_MEMORY;
    }
    *adoption = (struct adoption){kind, source, take_table};
    spread->apply = adoption_arrives;
    spread->done = adoption_end;
    spread->arg = adoption;
    broker_owner_spread(core, spread);
    return ERR_OK;
}

enum err broker_table_adopt(struct core *core, const struct broker_table_kind *kind,
                            enum broker_table_source source, struct table_entry **take_entries,
                            size_t count)
{
    struct broker_table **adopted = &broker_of(core)->adopted[kind->id][source], *old = *adopted;
    *adopted = table_copy(core, NULL);
    enum err err = *adopted ? ERR_OK : ERR_NO_MEMORY;
    for (size_t i = 0; i < count; i++) {
        if (take_entries[i])
            take_entries[i]->is_adopted = true;
        else
            err = ERR_NO_MEMORY;
        if (err)
            broker_table_entry_unref(take_entries[i]);
        else
            err = table_put(*adopted, take_entries[i]);
    }
    struct broker_table *table =
        err ? NULL : table_join(core, kind, broker_table_now(core, kind->id));
    err = adoption_spread(core, kind, source, table);
    table_unref(err ? *adopted : old);
    if (err)
        *adopted = old;
    return err;
}

/* Applies all of the delta or nothing. */
static enum err delta_apply(struct broker_table *adopted, const struct broker_table_delta *delta)
{
    for (size_t i = 0; i < delta->added_count; i++) {
        struct table_entry *entry = delta->added[i];
        entry->is_adopted = true;
        enum err err = table_find(adopted, entry->key)
                           ? ERR_EXISTS
                           : table_put(adopted, broker_table_entry_ref(entry));
        for (size_t j = 0; err && j < i; j++)
            broker_table_entry_unref(map_remove(&adopted->entries, delta->added[j]->key));
        if (err)
            return err;
    }
    for (size_t i = 0; i < delta->removed_count; i++)
        broker_table_entry_unref(map_remove(&adopted->entries, delta->removed[i]->key));
    return ERR_OK;
}

/* Returns a complete table, or NULL if the delta does more than add keys or memory has run out. */
static struct broker_table *table_extend(struct core *core, const struct broker_table_kind *kind,
                                         const struct broker_table_delta *delta)
{
    struct broker_table *table = table_copy(core, broker_core(core)->tables[kind->id]);
    bool is_made = table && delta->removed_count == 0;
    for (size_t i = 0; is_made && i < delta->added_count; i++)
        is_made = !table_find(table, delta->added[i]->key) &&
                  table_put(table, broker_table_entry_ref(delta->added[i])) == ERR_OK;
    if (is_made && table_complete(core, kind, table, NULL) == ERR_OK)
        return table;
    table_unref(table);
    return NULL;
}

enum err broker_table_delta_adopt(struct core *core, const struct broker_table_kind *kind,
                                  const struct broker_table_delta *delta)
{
    enum err err = delta_apply(broker_of(core)->adopted[kind->id][delta->source], delta);
    if (err)
        return err;
    struct broker_table *table = table_extend(core, kind, delta);
    if (!table)
        table = table_join(core, kind, broker_table_now(core, kind->id));
    return adoption_spread(core, kind, delta->source, table);
}

/* The registry's ACLs are adopted after its other tables. */
bool broker_table_has_shared(const struct core *core)
{
    const struct broker *broker = broker_of(core);
    return !broker->cluster || !broker->table_share ||
           atomic_load_explicit(&broker->has_shared_tables, memory_order_acquire);
}

/* --- kinds ------------------------------------------------------------------------------------ */

static const struct broker_table_kind *const own_kinds[] = {&broker_authorizer_table,
                                                            &broker_loss_table};

const struct broker_table_kind *broker_table_kind_at(const struct broker *broker, size_t index)
{
    if (index < COUNT_OF(own_kinds))
        return own_kinds[index];
    index -= COUNT_OF(own_kinds);
    for (const struct broker_module *const *module = broker->modules; *module; module++)
        if ((*module)->table && index-- == 0)
            return (*module)->table;
    return NULL;
}

/* --- opening and closing ---------------------------------------------------------------------- */

bool broker_table_owns(const struct broker_table_kind *kind, struct slice catalogue_key)
{
    return slice_has_prefix_text(catalogue_key, kind->prefix);
}

/* Entries are loaded one at a time, so core 0's table grows in place. */
enum err broker_table_load(struct broker *broker, const struct broker_table_kind *kind,
                           struct slice catalogue_key, struct slice value, struct diag *diag)
{
    struct broker_core *here = &broker->cores[0];
    size_t prefix = strlen(kind->prefix);
    struct slice key = slice_make(catalogue_key.data + prefix, catalogue_key.size - prefix);
    struct table_entry *entry = NULL;
    enum err err = kind->decode(here->core, key, value, &entry, diag);
    if (err)
        return err;
    if (!here->tables[kind->id])
        here->tables[kind->id] = table_copy(here->core, NULL);
    if (here->tables[kind->id])
        return table_put(here->tables[kind->id], entry);
    broker_table_entry_unref(entry);
    return ERR_NO_MEMORY;
}

static enum err kind_loaded(struct broker *broker, const struct broker_table_kind *kind)
{
    struct broker_core *here = &broker->cores[0];
    struct broker_table **table = &here->tables[kind->id];
    if (!*table && !kind->compile)
        return ERR_OK;
    if (!*table)
        *table = table_copy(here->core, NULL);
    enum err err = *table ? table_complete(here->core, kind, *table, NULL) : ERR_NO_MEMORY;
    for (unsigned i = 1; i < broker->core_count && !err; i++)
        broker->cores[i].tables[kind->id] = table_ref(*table);
    return err;
}

enum err broker_table_loaded(struct broker *broker)
{
    const struct broker_table_kind *kind;
    enum err err = ERR_OK;
    for (size_t i = 0; !err && (kind = broker_table_kind_at(broker, i)); i++)
        err = kind_loaded(broker, kind);
    return err;
}

void broker_table_close(struct broker *broker)
{
    for (unsigned id = 0; id < BROKER_TABLE_COUNT; id++)
        for (unsigned source = 0; source < BROKER_TABLE_SOURCES; source++)
            table_unref(broker->adopted[id][source]);
    for (unsigned i = 0; i < broker->core_count; i++) {
        for (unsigned id = 0; id < BROKER_TABLE_COUNT; id++) {
            table_unref(broker->cores[i].tables[id]);
            broker->cores[i].tables[id] = NULL;
        }
    }
}
