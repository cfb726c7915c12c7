// Collects the damaged ranges of all logs on core 0, and reports each once.
// SPDX-License-Identifier: Apache-2.0
#include "store/log/damage.h"

#include <stdlib.h>

#include "store/log/log.h"

#define UNREADABLE_QUIET_NS (10 * NS_PER_S) /* between two log lines of a core */

static void damage_log(const struct store_damage *damage)
{
    const struct store *store = damage->store;
    if (store->replica_damage_fn)
        store->replica_damage_fn(store->replica_damage_arg, damage->key, damage->first,
                                 damage->next);
    if (store->damage_fn) {
        store->damage_fn(store->damage_arg, damage->key, damage->first, damage->next);
        return;
    }
    log_error(damage->store->logger, "store", "damaged log=%s offsets=%lld..%lld",
              log_name(&damage->key).text, (long long)damage->first, (long long)damage->next);
}

/* A gap in the journal entries of a deleted log is not damage, so nothing is reported until the
 * logs are claimed. */
static void damage_keep(struct store *store, struct store_damage *take_damage)
{
    if (take_damage->first == take_damage->next) { /* unreadable */
        if (store->replica_damage_fn)
            store->replica_damage_fn(store->replica_damage_arg, take_damage->key,
                                     take_damage->first, take_damage->next);
        free(take_damage);
        return;
    }
    list_for_each (node, &store->damages) {
        const struct store_damage *known = LIST_ENTRY(node, struct store_damage, node);
        if (memcmp(&known->key, &take_damage->key, sizeof(known->key)) == 0 &&
            known->first <= take_damage->first && known->next >= take_damage->next) {
            free(take_damage);
            return;
        }
    }
    if (store->is_claimed)
        damage_log(take_damage);
    list_push_back(&store->damages, &take_damage->node);
}

void damage_claimed(struct store *store)
{
    list_for_each_safe (node, following, &store->damages) {
        struct store_damage *damage = LIST_ENTRY(node, struct store_damage, node);
        if (map_get(&store->claimed, slice_make(&damage->key, sizeof(damage->key)))) {
            damage_log(damage);
            continue;
        }
        list_remove(&damage->node);
        free(damage);
    }
}

static void damage_message(struct core *core, struct core_message *message)
{
    struct store_damage *damage = CONTAINER_OF(message, struct store_damage, message);
    damage_keep(damage->store, damage);
}

void store_damage_add(struct store *store, struct core *core, const struct store_log_key *key,
                      int64_t first, int64_t next)
{
    struct store_damage *damage = calloc(1, sizeof(*damage));
    if (!damage)
        return;
    damage->store = store;
    damage->key = *key;
    damage->first = first;
    damage->next = next;
    damage->message.run = damage_message;
    list_init(&damage->node);
    if (!core || core_id(core) == 0)
        damage_keep(store, damage);
    else
        core_send(core, 0, &damage->message);
}

void store_damage_unreadable(struct store_log *log, const char *path, int64_t offset)
{
    struct log_core *home = log->home;
    uint64_t now_ns = core_now_ns(home->core);
    store_damage_add(log->store, home->core, &log->key, offset, offset);
    if (now_ns < home->unreadable_quiet_ns)
        return;
    home->unreadable_quiet_ns = now_ns + UNREADABLE_QUIET_NS;
    log_error(log->store->logger, "store",
              "the disk cannot read records, readers wait for them file=%s offset=%lld", path,
              (long long)offset);
}

void store_damage_watch(struct store *store, store_damage_fn fn, void *arg)
{
    store->damage_fn = fn;
    store->damage_arg = arg;
}

void store_damage_each(struct store *store, store_damage_fn fn, void *arg)
{
    list_for_each (node, &store->damages) {
        const struct store_damage *damage = LIST_ENTRY(node, struct store_damage, node);
        fn(arg, damage->key, damage->first, damage->next);
    }
}
