// Keeps nats.subjects of the cluster's topics in the registry.
// SPDX-License-Identifier: Apache-2.0
//
// The key is subjects/<topic id>, and the value is the list as DescribeConfigs shows it. Any node
// writes, because a cluster without routes has no way to ask the meta leader. The writer checks for
// overlaps before and after its write. Of two writers that race, at least the later one sees the
// other's entry, and takes its change back.
#include <stdlib.h>

#include "broker/cluster.h"
#include "broker/owner.h"
#include "broker/registry/state.h"
#include "broker/registry/subjects.h"
#include "cluster/cluster.h"
#include "lib/base/units.h"

#define PREFIX   "subjects/"
#define KEY_SIZE (sizeof(PREFIX) + UUID_TEXT_SIZE)
#define POLL_MS  10
#define WAIT_MS  10000 /* for a new topic, and for the creation of the registry */

static struct slice key_of(const struct uuid *id, char memory[KEY_SIZE])
{
    uuid_to_text(id, mempcpy(memory, PREFIX, strlen(PREFIX)));
    return slice_text(memory);
}

/* --- reading ---------------------------------------------------------------------------------- */

static struct slice subjects_find(struct core *core, const struct uuid *id)
{
    char key[KEY_SIZE];
    const struct broker_registry_entry *entry =
        broker_registry_get(broker_of(core)->registry, key_of(id, key));
    return entry ? entry->value : SLICE_NULL;
}

static void entry_changed(struct broker_registry_listener *listener,
                          const struct broker_registry_entry *entry)
{
    struct broker_registry *registry = CONTAINER_OF(listener, struct broker_registry, subjects);
    const size_t start = strlen(PREFIX);
    struct uuid id;
    if (uuid_from_text(slice_make(entry->key.data + start, entry->key.size - start), &id))
        broker_cluster_stream_changed(registry->core, &id);
}

static struct broker_binding *binding_of(const struct broker_topic *topic)
{
    return topic ? broker_topic_version_of(topic)->settings->binding : NULL;
}

struct removal {
    struct broker_registry_call write;
    struct core *core;
};

static void removal_done(struct broker_registry_call *write)
{
    struct removal *removal = CONTAINER_OF(write, struct removal, write);
    broker_release(removal->core);
    free(removal);
}

/* An entry that stays behind has no effect, because no topic gets its id again. */
static void entry_remove(struct broker_registry *registry, const struct uuid *id)
{
    char key[KEY_SIZE];
    uint64_t term = subjects_find(registry->core, id).data ? broker_registry_term(registry) : 0;
    struct removal *removal = term ? malloc(sizeof(*removal)) : NULL;
    if (!removal)
        return;
    *removal = (struct removal){.write.done = removal_done, .core = registry->core};
    broker_hold(registry->core);
    broker_registry_write(registry, term, &(struct broker_registry_change){.key = key_of(id, key)},
                          1, &removal->write);
}

/* The claims keep streams and local topics from taking the same subjects. */
static void topic_changed(struct broker_topic_listener *listener, const struct broker_topic *before,
                          const struct broker_topic *after)
{
    struct broker_registry *registry = CONTAINER_OF(listener, struct broker_registry, bound_topics);
    const struct broker *broker = broker_of(registry->core);
    if (before && !before->stream_config)
        broker_binding_release(registry->core, &before->id, before->binding);
    if (after && !after->stream_config &&
        broker_binding_claim(registry->core, &after->id, binding_of(after)) != ERR_OK)
        log_error(core_logger(registry->core), "cluster",
                  "out of memory; a stream may take the subjects of topic %.*s",
                  (int)after->name.size, (const char *)after->name.data);
    /* All topics vanish when this node leaves the cluster, but they have not been deleted. */
    if (before && !after && broker->cluster_ops->metadata(broker->cluster))
        entry_remove(registry, &before->id);
}

void broker_registry_subjects_init(struct broker_registry *registry)
{
    registry->subjects =
        (struct broker_registry_listener){.prefix = PREFIX, .changed = entry_changed};
    registry->bound_topics.changed = topic_changed;
    broker_registry_listen(registry, &registry->subjects);
    broker_cluster_listen(registry->core, &registry->bound_topics);
    broker_owner_of(registry->core)->cluster_subjects = subjects_find;
}

void broker_registry_subjects_deinit(struct broker_registry *registry)
{
    list_remove(&registry->bound_topics.node);
    broker_owner_of(registry->core)->cluster_subjects = NULL;
}

/* --- checking --------------------------------------------------------------------------------- */

static const struct broker_topic *topic_of(struct core *core,
                                           const struct broker_registry_subjects_item *item)
{
    return uuid_is_zero(&item->id) ? broker_topic_find(core, BROKER_SCOPE_CLUSTER, item->topic)
                                   : broker_topic_find_id(core, BROKER_SCOPE_CLUSTER, &item->id);
}

static struct slice value_of(const struct broker_binding *binding)
{
    return binding ? slice_text(binding->text) : SLICE_NULL;
}

/* Collects the subjects of the streams, of the cluster's other topics, and of the local topics. */
static enum err claims_collect(struct core *core, struct binding_claims *claims)
{
    enum err err = ERR_OK;
    const struct broker_topic *topic = broker_topic_after(core, BROKER_SCOPE_BOTH, SLICE_NULL);
    broker_binding_claims_init(claims);
    for (; topic && !err; topic = broker_topic_after(core, BROKER_SCOPE_BOTH, topic->name))
        err = broker_binding_claim_among(claims, &topic->id, binding_of(topic));
    return err;
}

/* Computes the item's new subjects, and claims them against the later items. */
static enum err item_check(struct broker_registry_subjects *alter, size_t index,
                           struct binding_claims *claims)
{
    struct core *core = alter->registry->core;
    struct broker_registry_subjects_item *item = &alter->items[index];
    const struct broker_topic *topic = topic_of(core, item);
    struct uuid id = {{0}};
    if (!topic && !alter->validate_only)
        return ERR_TIMEOUT;
    if (topic && topic->stream_config) {
        diag_set(&item->diag, BROKER_BINDING_NAME ": the topic is a JetStream stream");
        return ERR_INVALID;
    }
    if (topic)
        id = topic->id;
    else /* it only has to differ from the ids of the other items */
        memcpy(id.bytes, &index, sizeof(index));
    if (!alter->validate_only)
        item->id = id;
    item->before = broker_binding_ref(binding_of(topic));
    item->after = broker_binding_ref(item->before);
    enum err err = broker_binding_change(&item->after, &item->change, &item->diag);
    if (!err && value_of(item->after).size > INT16_MAX) {
        diag_set(&item->diag, BROKER_BINDING_NAME ": the list is longer than %d bytes", INT16_MAX);
        err = ERR_INVALID;
    }
    if (!err)
        err = broker_binding_check_among(claims, broker_of(core)->view_prefix, &id, item->after,
                                         &item->diag);
    return err ? err : broker_binding_claim_among(claims, &id, item->after);
}

/* --- changing --------------------------------------------------------------------------------- */

/* err is the result of the items that have none yet. */
static void alter_end(struct broker_registry_subjects *alter, enum err err)
{
    struct core *core = alter->registry->core;
    for (size_t i = 0; i < alter->count; i++) {
        struct broker_registry_subjects_item *item = &alter->items[i];
        if (err && !item->err)
            item->err = err == ERR_NO_MEMORY ? err : ERR_TIMEOUT;
        if (item->err && !item->diag.text[0])
            diag_set(&item->diag, BROKER_BINDING_NAME ": %s",
                     item->err == ERR_TIMEOUT ? "the topic __leat_metadata, which stores the "
                                                "setting, is not available"
                                              : err_text(item->err));
        broker_binding_unref(item->before);
        broker_binding_unref(item->after);
        item->before = item->after = NULL;
        item->is_written = false;
    }
    broker_call_finish(core, &alter->call, ERR_OK);
    broker_release(core);
}

/* Commits `after` of the items that have is_written, or `before` if they have an error. */
static void alter_write(struct broker_registry_subjects *alter,
                        void (*done)(struct broker_registry_call *step))
{
    struct broker_registry_change *changes = calloc(alter->count + 1, sizeof(*changes));
    char *keys = calloc(alter->count + 1, KEY_SIZE);
    size_t count = 0;
    for (size_t i = 0; changes && keys && i < alter->count; i++) {
        const struct broker_registry_subjects_item *item = &alter->items[i];
        if (item->is_written)
            changes[count++] =
                (struct broker_registry_change){key_of(&item->id, keys + i * KEY_SIZE),
                                                value_of(item->err ? item->before : item->after)};
    }
    alter->step.done = done;
    if (count > 0)
        broker_registry_write(alter->registry, 0, changes, count, &alter->step);
    else
        alter_end(alter, changes && keys ? ERR_OK : ERR_NO_MEMORY);
    free(changes);
    free(keys);
}

static void reverted(struct broker_registry_call *step)
{
    struct broker_registry_subjects *alter =
        CONTAINER_OF(step, struct broker_registry_subjects, step);
    for (size_t i = 0; step->err && i < alter->count; i++)
        if (alter->items[i].is_written)
            alter->items[i].err = ERR_TIMEOUT;
    alter_end(alter, ERR_OK);
}

static void written(struct broker_registry_call *step)
{
    struct broker_registry_subjects *alter =
        CONTAINER_OF(step, struct broker_registry_subjects, step);
    struct binding_claims claims;
    if (step->err) {
        alter_end(alter, step->err);
        return;
    }
    enum err err = claims_collect(alter->registry->core, &claims);
    for (size_t i = 0; i < alter->count; i++) {
        struct broker_registry_subjects_item *item = &alter->items[i];
        if (item->is_written)
            item->err = err ? err
                            : broker_binding_check_among(&claims, SLICE_NULL, &item->id,
                                                         item->after, &item->diag);
        item->is_written &= item->err != ERR_OK;
    }
    broker_binding_free_claims(&claims);
    alter_write(alter, reverted);
}

static void synced(struct broker_registry_call *step)
{
    struct broker_registry_subjects *alter =
        CONTAINER_OF(step, struct broker_registry_subjects, step);
    struct binding_claims claims;
    if (step->err) {
        alter_end(alter, step->err);
        return;
    }
    enum err err = claims_collect(alter->registry->core, &claims);
    for (size_t i = 0; i < alter->count; i++) {
        struct broker_registry_subjects_item *item = &alter->items[i];
        if (!item->err)
            item->err = err ? err : item_check(alter, i, &claims);
        item->is_written = !item->err && !alter->validate_only &&
                           !slice_equal(value_of(item->before), value_of(item->after));
    }
    broker_binding_free_claims(&claims);
    alter_write(alter, written);
}

/* Whether the topics are known here, and the registry can take the subjects. */
static bool is_ready(struct broker_registry_subjects *alter)
{
    for (size_t i = 0; i < alter->count; i++) {
        const struct broker_registry_subjects_item *item = &alter->items[i];
        if (item->err)
            continue;
        if (item->change.value.size > 0)
            broker_registry_require(alter->registry);
        if (!topic_of(alter->registry->core, item) ||
            (item->change.value.size > 0 && broker_registry_leader(alter->registry) < 0))
            return false;
    }
    return true;
}

static void alter_poll(struct core *core, struct core_timer *timer)
{
    struct broker_registry_subjects *alter =
        CONTAINER_OF(timer, struct broker_registry_subjects, timer);
    uint64_t now_ns = core_now_ns(core);
    if (alter->validate_only || alter->registry->is_stopping || now_ns >= alter->deadline_ns ||
        is_ready(alter)) {
        alter->step.done = synced;
        broker_registry_sync(alter->registry, &alter->step);
    } else {
        core_timer_set(core, timer, now_ns + POLL_MS * NS_PER_MS);
    }
}

static void alter_serve(struct core *core, struct broker_call *call)
{
    struct broker_registry_subjects *alter =
        CONTAINER_OF(call, struct broker_registry_subjects, call);
    alter->registry = broker_registry_of(core);
    CHECK(alter->registry);
    alter->deadline_ns = core_now_ns(core) + WAIT_MS * NS_PER_MS;
    core_timer_init(&alter->timer, alter_poll);
    broker_hold(core);
    alter_poll(core, &alter->timer);
}

void broker_registry_subjects_alter(struct core *core, struct broker_registry_subjects *alter)
{
    broker_call_to_owner(core, &alter->call, alter_serve);
}
