// Where share groups live: their state on core 0, loaded as a whole by the first call.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/cluster.h"
#include "broker/staleness.h"
#include "lib/base/units.h"
#include "state/share/share_state.h"

#define SWEEP_MS 200

static const struct statelog_ops log_ops;
static void sweep_timer(struct core *core, struct core_timer *timer);
static void topic_changed(struct broker_topic_listener *listener, const struct broker_topic *before,
                          const struct broker_topic *after);
static void tidying_run(struct core *core, struct core_task *task);

int64_t share_coordinator_now_ms(const struct shares *shares)
{
    return (int64_t)(core_now_ns(shares->core) / NS_PER_MS);
}

struct shares *share_coordinator_get(struct core *core)
{
    struct shares *shares = core_slot_get(core, CORE_SLOT_SHARE);
    CHECK(shares);
    return shares;
}

static enum err part_open(struct core *core)
{
    struct shares *shares = calloc(1, sizeof(*shares));
    if (!shares)
        return ERR_NO_MEMORY;
    shares->core = core;
    shares->budget = reactor_budget(core_reactor(core));
    statelog_init(&shares->log, &log_ops, core,
                  broker_settings_now(core)->share_coordinator_state_topic_num_partitions);
    share_state_coordinator_open(shares);
    map_init(&shares->by_id, core_random(core));
    list_init(&shares->groups);
    list_init(&shares->calls);
    list_init(&shares->erasing);
    list_init(&shares->initializations);
    list_init(&shares->untidy);
    core_task_init(&shares->tidying, tidying_run);
    core_timer_init(&shares->sweep, sweep_timer);
    shares->topic_listener.changed = topic_changed;
    broker_topic_listen(core, &shares->topic_listener);
    core_slot_set(core, CORE_SLOT_SHARE, shares);
    struct group_above *above = group_coordinator_above(core);
    above->is_erasing = share_admin_is_erasing;
    above->erase = share_admin_delete;
    above->begin = share_initialize;
    return ERR_OK;
}

static void group_free(struct share_group *group)
{
    struct shares *shares = group->shares;
    list_for_each_safe (node, following, &group->sessions)
        share_session_free(group, LIST_ENTRY(node, struct share_session, node));
    list_for_each_safe (node, following, &group->cursors)
        share_cursor_free(LIST_ENTRY(node, struct share_cursor, node));
    map_deinit(&group->parts);
    map_deinit(&group->by_member);
    map_remove(&shares->by_id, group->id);
    list_remove(&group->untidy_node);
    list_remove(&group->node);
    budget_release(shares->budget, sizeof(*group) + group->id.size);
    free(group);
}

static void part_close(struct core *core)
{
    struct shares *shares = core_slot_get(core, CORE_SLOT_SHARE);
    if (!shares)
        return;
    list_for_each_safe (node, following, &shares->groups) {
        struct share_group *group = LIST_ENTRY(node, struct share_group, node);
        list_for_each (part, &group->cursors)
            broker_watch_forget(&LIST_ENTRY(part, struct share_cursor, node)->watch);
        group_free(group);
    }
    list_remove(&shares->topic_listener.node);
    core_timer_cancel(shares->core, &shares->sweep);
    core_task_cancel(&shares->tidying);
    share_initialize_close(shares);
    share_state_coordinator_close(shares);
    statelog_deinit(&shares->log);
    map_deinit(&shares->by_id);
    free(shares);
    core_slot_set(core, CORE_SLOT_SHARE, NULL);
}

static void part_drain(struct core *core)
{
    share_coordinator_get(core)->is_draining = true;
}

const struct broker_module share_module = {
    .open = part_open, .drain = part_drain, .close = part_close};

struct share_group *share_coordinator_group(struct shares *shares, struct slice id, bool create)
{
    struct share_group *group = map_get(&shares->by_id, id);
    if (group || !create)
        return group;
    size_t size = sizeof(*group) + id.size;
    if (!budget_charge(shares->budget, size))
        return NULL;
    group = calloc(1, size);
    if (!group) {
        budget_release(shares->budget, size);
        return NULL;
    }
    memcpy(group + 1, id.data, id.size);
    group->id = slice_make(group + 1, id.size);
    group->shares = shares;
    list_init(&group->cursors);
    list_init(&group->sessions);
    list_init(&group->untidy_node);
    map_init(&group->parts, core_random(shares->core));
    map_init(&group->by_member, group->parts.seed[0]);
    if (!map_put(&shares->by_id, group->id, group, NULL)) {
        budget_release(shares->budget, size);
        map_deinit(&group->parts);
        free(group);
        return NULL;
    }
    list_push_back(&shares->groups, &group->node);
    return group;
}

/* Cursors and groups end here alone: whoever walks them, and what their calls' ends bring about,
 * may rely on them. */
static void tidy(struct share_group *group)
{
    bool is_quiet = true;
    if (group->shares->is_member && list_empty(&group->sessions))
        group->has_erased = true; /* an administrator may set the state before it is read again */
    if (group->has_erased) {
        list_for_each (node, &group->sessions)
            is_quiet = is_quiet && !LIST_ENTRY(node, struct share_session, node)->is_busy;
        group->has_erased = !is_quiet;
        list_for_each_safe (node, following, &group->cursors) {
            struct share_cursor *cursor = LIST_ENTRY(node, struct share_cursor, node);
            if (is_quiet && share_cursor_is_idle(cursor))
                share_cursor_free(cursor);
            else if (cursor->is_erased)
                group->has_erased = true;
        }
    }
    if (list_empty(&group->cursors) && list_empty(&group->sessions))
        group_free(group);
}

static void tidying_run(struct core *core, struct core_task *task)
{
    struct shares *shares = CONTAINER_OF(task, struct shares, tidying);
    struct list *node;
    while ((node = list_pop_front(&shares->untidy)) != NULL)
        tidy(LIST_ENTRY(node, struct share_group, untidy_node));
}

void share_coordinator_tidy(struct share_group *group)
{
    if (list_empty(&group->untidy_node))
        list_push_back(&group->shares->untidy, &group->untidy_node);
    core_task_post(group->shares->core, &group->shares->tidying);
}

const struct broker_topic *share_coordinator_topic(const struct shares *shares,
                                                   const struct uuid *id)
{
    return broker_topic_find_id(shares->core, BROKER_SCOPE_CLUSTER, id);
}

const struct group_settings *share_coordinator_settings(struct share_group *group)
{
    struct core *core = group->shares->core;
    bool is_known = !broker_staleness_is_reloading(core);
    if (is_known || !group->has_settings)
        group_settings_get(core, group->id, &group->settings);
    group->has_settings |= is_known;
    return &group->settings;
}

enum err share_coordinator_absence(const struct core *core, const struct broker_topic *topic,
                                   int32_t index)
{
    bool is_led_elsewhere = topic && index >= 0 && (uint32_t)index < topic->partition_count;
    return is_led_elsewhere || !broker_cluster_is_known(core) ? ERR_MOVED : ERR_NOT_FOUND;
}

/* --- topics that go --- */

static bool sweep_group(struct shares *shares, struct share_group *group)
{
    struct group_entry *entry = group_coordinator_find(shares->core, group->id);
    bool is_found = false;
    list_for_each (node, &group->cursors) {
        struct share_cursor *cursor = LIST_ENTRY(node, struct share_cursor, node);
        if (cursor->is_erased || !broker_cluster_is_known(shares->core) ||
            share_coordinator_topic(shares, &cursor->part.topic))
            continue;
        is_found = true;
        share_cursor_reset(cursor, -1);
        share_cursor_write(cursor, NULL);
        share_cursor_wake(cursor);
    }
    if (!is_found || !entry || !entry->share)
        return is_found;
    if (membership_share_tidy(entry->share))
        entry->share->is_broken = true;
    group_turn_end(entry);
    return is_found;
}

static void sweep_timer(struct core *core, struct core_timer *timer)
{
    struct shares *shares = CONTAINER_OF(timer, struct shares, sweep);
    list_for_each_safe (node, following, &shares->groups) {
        struct share_group *group = LIST_ENTRY(node, struct share_group, node);
        if (sweep_group(shares, group))
            share_coordinator_tidy(group);
    }
}

static void sweep_later(struct shares *shares)
{
    if (shares->log.is_loaded && !core_timer_is_set(&shares->sweep))
        core_timer_set(shares->core, &shares->sweep,
                       core_now_ns(shares->core) + SWEEP_MS * NS_PER_MS);
}

static void topic_changed(struct broker_topic_listener *listener, const struct broker_topic *before,
                          const struct broker_topic *after)
{
    if (!after)
        sweep_later(CONTAINER_OF(listener, struct shares, topic_listener));
}

/* --- loading --- */

static enum err load_record(struct statelog_partition *partition, const struct batch_header *header,
                            const struct record *record)
{
    struct shares *shares = CONTAINER_OF(partition->statelog, struct shares, log);
    struct share_record_key key;
    enum err err = share_record_read_key(record->key, &key);
    if (!err && key.is_update)
        err = ERR_UNSUPPORTED; /* nobody writes them here */
    if (err)
        return err;
    struct share_group *group =
        share_coordinator_group(shares, key.group_id, record->value.data != NULL);
    if (record->value.data) {
        struct share_cursor *found =
            group ? share_cursor_get(group, &key.topic_id, key.index) : NULL;
        return found ? share_cursor_load(found, record->value) : ERR_NO_MEMORY;
    }
    struct share_cursor *cursor = group ? share_cursor_find(group, &key.topic_id, key.index) : NULL;
    if (cursor)
        share_cursor_free(cursor);
    if (group)
        share_coordinator_tidy(group);
    return ERR_OK;
}

/* A group has records in many partitions: after an error all are loaded again. */
static void load_end(struct statelog_partition *partition, enum err err)
{
    struct shares *shares = CONTAINER_OF(partition->statelog, struct shares, log);
    if (!err)
        return;
    list_for_each_safe (node, following, &shares->groups)
        group_free(LIST_ENTRY(node, struct share_group, node));
    for (uint32_t i = 0; i < shares->log.partition_count; i++)
        statelog_partition_at(&shares->log, i)->load = STATELOG_UNLOADED;
}

/* Topics may have gone before. */
static void loaded_all(struct statelog *log, enum err err)
{
    struct shares *shares = CONTAINER_OF(log, struct shares, log);
    sweep_later(shares);
    list_for_each (node, &shares->groups)
        list_for_each (part, &LIST_ENTRY(node, struct share_group, node)->cursors)
            share_cursor_settle(LIST_ENTRY(part, struct share_cursor, node));
}

static const struct statelog_ops log_ops = {.topic = SHARE_TOPIC,
                                            .what = "share group state",
                                            .segment_bytes = SHARE_SEGMENT_SIZE,
                                            .partition_size = sizeof(struct statelog_partition),
                                            .record = load_record,
                                            .loaded = load_end,
                                            .loaded_all = loaded_all};

bool share_coordinator_enter(struct core *core, struct broker_call *call)
{
    struct shares *shares = share_coordinator_get(core);
    shares->is_member = broker_cluster_is_on(core);
    return shares->is_member || statelog_enter_all(&shares->log, call, true) == STATELOG_GO;
}
