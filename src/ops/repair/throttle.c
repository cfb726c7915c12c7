// Throttles moves with Kafka's settings, so that brokers of both kinds obey.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/replication/throttle.h"

#include <inttypes.h>
#include <stdio.h>

#include "lib/base/units.h"
#include "ops/repair/state.h"

/* A cluster-wide setting that is written together with the rates, and has the same value. While
 * they are equal, the rates are this room's. */
#define MARK     "leat.repair.throttled.rate"
#define PAUSE_MS 500 /* after a request, so that the metadata can show its result */
#define RETRY_MS 10000

static const char *const rate_names[] = {CLUSTER_THROTTLE_LEADER_RATE,
                                         CLUSTER_THROTTLE_FOLLOWER_RATE, MARK};

static struct slice default_of(const struct cluster_image *image, const char *name)
{
    return cluster_throttle_setting(cluster_image_default_first(image, false), name);
}

/* --- the rate --------------------------------------------------------------------------------- */

bool repair_throttle_has_rate(const struct cluster_image *image)
{
    return default_of(image, rate_names[0]).data || default_of(image, rate_names[1]).data;
}

static void rate_done(struct cluster_admin *admin)
{
    struct repair *repair = CONTAINER_OF(admin, struct repair, rate.admin);
    repair->rate.is_busy = false;
    repair->rate.wait_ns =
        core_now_ns(repair->core) + (admin->err ? RETRY_MS : PAUSE_MS) * NS_PER_MS;
    if (admin->err && admin->err != ERR_CANCELLED)
        log_warn(core_logger(repair->core), "repair", "cannot change the replication throttle: %s",
                 admin->error.text);
}

/* Returns 0 if no move is throttled. A new replica must also keep up with the producers. */
static int64_t rate_wanted(const struct repair *repair)
{
    int64_t rate = 0;
    list_for_each (node, &repair->moves) {
        const struct repair_move *move = LIST_ENTRY(node, struct repair_move, node);
        if (move->entry.is_throttled)
            rate = MAX(rate, repair->settings.rate) + move->growth;
    }
    return rate;
}

void repair_throttle_update(struct repair *repair, const struct cluster_image *image,
                            bool may_remove)
{
    struct repair_rate *rate = &repair->rate;
    struct slice mark = default_of(image, MARK);
    int64_t wanted = rate_wanted(repair), present = 0;
    bool is_own = text_parse_i64(mark, &present) &&
                  slice_equal(mark, default_of(image, rate_names[0])) &&
                  slice_equal(mark, default_of(image, rate_names[1]));
    bool is_near = is_own && present >= wanted - wanted / 10 && present <= wanted + wanted / 10;
    bool must_set = wanted > 0 && !is_near && (is_own || !repair_throttle_has_rate(image));
    bool must_remove = wanted == 0 && may_remove && mark.data;
    if (rate->is_busy || core_now_ns(repair->core) < rate->wait_ns || !(must_set || must_remove))
        return;
    (void)snprintf(rate->value, sizeof(rate->value), "%" PRId64, wanted);
    rate->admin = (struct cluster_admin){.done = rate_done,
                                         .kind = CLUSTER_ADMIN_CONFIGURE,
                                         .broker = -1,
                                         .settings = rate->settings};
    for (size_t i = 0; i < COUNT_OF(rate_names); i++)
        if (must_set || slice_equal(mark, default_of(image, rate_names[i])))
            rate->settings[rate->admin.setting_count++] = (struct cluster_admin_setting){
                slice_text(rate_names[i]), must_set ? slice_text(rate->value) : SLICE_NULL,
                must_set ? CLUSTER_ADMIN_SET : CLUSTER_ADMIN_DELETE};
    rate->is_busy = true;
    cluster_admin_send(repair->options.cluster, &rate->admin);
}

/* --- the lists of throttled replicas ---------------------------------------------------------- */

/* Whether the list is needed for nothing but this move. */
static bool is_alone(const struct repair_move *move, struct slice list)
{
    int32_t partition, broker;
    while (cluster_throttle_list_next(&list, &partition, &broker))
        if (partition != move->entry.partition)
            return false;
    list_for_each (node, &move->repair->moves) {
        const struct repair_move *other = LIST_ENTRY(node, struct repair_move, node);
        if (other != move && other->entry.is_throttled && !other->is_clean &&
            uuid_equal(&other->entry.topic_id, &move->entry.topic_id))
            return false;
    }
    return true;
}

bool repair_throttle_list(struct repair_move *move, const struct cluster_image *image,
                          bool is_adding)
{
    const struct repair_entry *entry = &move->entry;
    int32_t *targets = arena_alloc_array(&move->arena, 1 + entry->also_count, sizeof(*targets));
    size_t target_count = 0;
    if (!targets)
        return false;
    for (size_t i = 0; i <= entry->also_count; i++)
        if (repair_entry_swap(entry, i).to != REPAIR_NONE)
            targets[target_count++] = repair_entry_swap(entry, i).to;
    const struct {
        const char *name;
        const int32_t *ids;
        size_t count;
    } lists[] = {{CLUSTER_THROTTLE_LEADER_REPLICAS, entry->replicas, entry->replica_count},
                 {CLUSTER_THROTTLE_FOLLOWER_REPLICAS, targets, target_count}};
    move->admin.settings = move->settings;
    move->admin.setting_count = 0;
    for (size_t l = 0; l < COUNT_OF(lists); l++) {
        struct slice present = cluster_throttle_setting(
            cluster_image_setting_first(image, CLUSTER_RESOURCE_TOPIC, entry->topic),
            lists[l].name);
        if (present.size > 0 && memchr(present.data, '*', present.size))
            continue;
        struct cluster_admin_setting *setting = &move->settings[move->admin.setting_count++];
        *setting = (struct cluster_admin_setting){.name = slice_text(lists[l].name),
                                                  .operation = CLUSTER_ADMIN_DELETE};
        if (!is_adding && is_alone(move, present))
            continue;
        struct text items = {0};
        for (size_t i = 0; i < lists[l].count; i++)
            text_add_format(&items, "%s%d:%d", i > 0 ? "," : "", entry->partition, lists[l].ids[i]);
        setting->operation = is_adding ? CLUSTER_ADMIN_APPEND : CLUSTER_ADMIN_SUBTRACT;
        setting->value = items.failed ? SLICE_NULL : arena_copy(&move->arena, text_slice(&items));
        text_deinit(&items);
        if (!setting->value.data)
            return false;
    }
    return true;
}
