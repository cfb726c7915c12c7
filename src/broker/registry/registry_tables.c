// Keeps the shared entries of the broker's tables in the registry.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/registry/state.h"
#include "broker/state.h"
#include "broker/table_delta.h"

#define PREFIX "table/" /* precedes the entry's key in the catalogue */
/* Without these, a client could read masked data in clear. */
#define MASK_TABLES (1u << BROKER_TABLE_MASK | 1u << BROKER_TABLE_LETTERS)

/* --- reading ---------------------------------------------------------------------------------- */

static struct slice slice_after(struct slice slice, size_t size)
{
    return slice_make(slice.data + size, slice.size - size);
}

/* The entries that the registry has for one table. */
struct collection {
    const struct broker_table_kind *kind;
    const struct broker_table *adopted; /* the previous entries, or NULL */
    struct table_entry **entries;       /* references; the decoded ones come first */
    size_t count;
    size_t decoded_count;
    int64_t offset_end;
};

/* An unchanged entry is shared with the previous table, so that it is not charged twice. */
static enum err entry_collect(struct broker_registry *registry, struct collection *all,
                              struct slice key, const struct broker_registry_entry *stored)
{
    bool is_unchanged = all->adopted && stored->offset < registry->adopted_ends[all->kind->id];
    struct table_entry *entry = is_unchanged ? map_get(&all->adopted->entries, key) : NULL;
    struct diag diag;
    all->offset_end = MAX(all->offset_end, stored->offset + 1);
    if (entry) {
        all->entries[all->count++] = broker_table_entry_ref(entry);
        return ERR_OK;
    }
    enum err err = all->kind->decode(registry->core, key, stored->value, &entry, &diag);
    if (err)
        return err;
    all->entries[all->count++] = all->entries[all->decoded_count];
    all->entries[all->decoded_count++] = entry;
    return ERR_OK;
}

static enum err collection_adopt(struct core *core, struct collection *all)
{
    size_t count = all->count;
    bool only_adds = all->adopted && count - all->decoded_count == all->adopted->entries.count;
    const struct broker_table_delta delta = {
        .source = BROKER_TABLE_REGISTRY, .added = all->entries, .added_count = all->decoded_count};
    if (only_adds && broker_table_delta_adopt(core, all->kind, &delta) == ERR_OK)
        return ERR_OK;
    all->count = 0; /* the table takes the references */
    return broker_table_adopt(core, all->kind, BROKER_TABLE_REGISTRY, all->entries, count);
}

/* An unreadable entry could be an ACL that denies, so the table then stays as it is. */
static enum err table_adopt(struct broker_registry *registry, const struct broker_table_kind *kind)
{
    const struct broker_registry_entry *each = NULL;
    struct diag name;
    size_t count = 0;
    diag_set(&name, PREFIX "%s", kind->prefix);
    struct slice prefix = slice_text(name.text);
    while ((each = broker_registry_next(registry, prefix, each)))
        count++;
    struct collection all = {
        .kind = kind,
        .adopted = broker_of(registry->core)->adopted[kind->id][BROKER_TABLE_REGISTRY],
        .entries = calloc(count + 1, sizeof(*all.entries))};
    enum err err = all.entries ? ERR_OK : ERR_NO_MEMORY;
    while (!err && (each = broker_registry_next(registry, prefix, each)))
        err = entry_collect(registry, &all, slice_after(each->key, prefix.size), each);
    if (!err)
        err = collection_adopt(registry->core, &all);
    if (!err)
        registry->adopted_ends[kind->id] = all.offset_end;
    for (size_t i = 0; i < all.count; i++)
        broker_table_entry_unref(all.entries[i]);
    free(all.entries);
    return err;
}

/* The ACLs, which are the first kind, are adopted last: they end the wait of clients. */
void broker_registry_tables_update(struct broker_registry *registry)
{
    const struct broker *broker = broker_of(registry->core);
    size_t count = 0;
    while (broker_table_kind_at(broker, count))
        count++;
    while (registry->is_current && registry->stale_tables && count-- > 0) {
        const struct broker_table_kind *kind = broker_table_kind_at(broker, count);
        if (count == 0 && (registry->stale_tables & MASK_TABLES) &&
            !broker_table_has_shared(registry->core))
            return;
        enum err err =
            registry->stale_tables >> kind->id & 1 ? table_adopt(registry, kind) : ERR_OK;
        if (err && err != registry->tables_err)
            log_error(core_logger(registry->core), "cluster",
                      "cannot apply %s that the cluster shares: %s", kind->what, err_text(err));
        if (err)
            registry->tables_err = err;
        else
            registry->stale_tables &= ~(1u << kind->id);
    }
    if (!registry->stale_tables)
        registry->tables_err = ERR_OK;
}

static void entry_changed(struct broker_registry_listener *listener,
                          const struct broker_registry_entry *entry)
{
    struct broker_registry *registry = CONTAINER_OF(listener, struct broker_registry, tables);
    const struct broker_table_kind *kind;
    for (size_t i = 0; (kind = broker_table_kind_at(broker_of(registry->core), i)); i++)
        if (kind->is_shared && broker_table_owns(kind, slice_after(entry->key, strlen(PREFIX))))
            registry->stale_tables |= 1u << kind->id;
}

static void entries_updated(struct broker_registry_listener *listener)
{
    broker_registry_tables_update(CONTAINER_OF(listener, struct broker_registry, tables));
}

/* --- writing ---------------------------------------------------------------------------------- */

struct share {
    struct broker_registry_call write;
    struct core *core;
    struct broker_call *call;
};

static void share_done(struct broker_registry_call *write)
{
    struct share *share = CONTAINER_OF(write, struct share, write);
    bool is_unavailable = write->err == ERR_MOVED || write->err == ERR_LIMIT;
    enum err err = write->err == ERR_CONCURRENT ? ERR_BUSY : write->err;
    broker_call_fail(share->core, share->call, is_unavailable ? ERR_TIMEOUT : err);
    free(share);
}

/* Masks are changed one at a time, and only under their lock. */
static bool is_locked(struct core *core, struct slice name)
{
    const struct broker_table_kind *kind;
    for (size_t i = 0; (kind = broker_table_kind_at(broker_of(core), i)); i++)
        if (kind->id == BROKER_TABLE_MASK)
            return broker_table_owns(kind, name);
    return false;
}

static void share_send(struct core *core, const struct broker_setting_pair *entries, size_t count,
                       struct broker_call *call)
{
    struct arena arena;
    arena_init(&arena, 0);
    struct broker_registry_change *changes = arena_alloc_array(&arena, count, sizeof(*changes));
    struct share *share = changes ? calloc(1, sizeof(*share)) : NULL;
    size_t made = 0;
    for (uint8_t *key; share && made < count; made++) {
        size_t size = strlen(PREFIX) + entries[made].name.size;
        if (!(key = arena_alloc(&arena, size)))
            break;
        memcpy(mempcpy(key, PREFIX, strlen(PREFIX)), entries[made].name.data,
               entries[made].name.size);
        changes[made] = (struct broker_registry_change){slice_make(key, size), entries[made].value};
    }
    if (share && made == count) {
        *share = (struct share){.write.done = share_done, .core = core, .call = call};
        if (count == 1 && is_locked(core, entries->name))
            broker_registry_lock_write(broker_registry_of(core), changes, &share->write);
        else
            broker_registry_write(broker_registry_of(core), 0, changes, count, &share->write);
    } else {
        free(share);
        broker_call_fail(core, call, ERR_NO_MEMORY);
    }
    arena_deinit(&arena);
}

void broker_registry_tables_init(struct broker_registry *registry)
{
    registry->tables = (struct broker_registry_listener){
        .prefix = PREFIX, .changed = entry_changed, .updated = entries_updated};
    registry->stale_tables = 1u << BROKER_TABLE_ACL;
    broker_registry_listen(registry, &registry->tables);
    broker_of(registry->core)->table_share = share_send;
}
