// A leader's choice of a follower for a consumer, and the consumer's way to that follower's log.
// SPDX-License-Identifier: Apache-2.0
#include "broker/selector.h"

#include "broker/leader_state.h"
#include "cluster/cluster.h"
#include "cluster/query_nodes.h"
#include "cluster/replication/leaders.h"

void broker_selector_enable(struct broker *broker, const char *rack)
{
    broker->has_selector = true;
    broker->rack = rack ? slice_text(rack) : SLICE_NULL;
}

bool broker_selector_is_enabled(const struct core *core)
{
    return broker_of(core)->has_selector;
}

bool broker_selector_applies(const struct core *core, struct slice rack)
{
    const struct broker *broker = broker_of(core);
    return broker->has_selector && rack.size > 0 && !slice_equal(rack, broker->rack);
}

static const struct cluster_home *home_of(const struct core *core)
{
    return cluster_homes_at(cluster_homes_of(broker_of(core)->cluster), core_id(core));
}

/* --- on the leader ---------------------------------------------------------------------------- */

static bool is_near(const struct cluster_image *image, int32_t id,
                    const struct broker_selector_choice *choice)
{
    struct kafka_register_broker_record broker;
    struct arena arena;
    bool has_listener = false;
    arena_init(&arena, 0);
    bool is_fit = cluster_image_broker(image, id, &arena, &broker) && !broker.fenced &&
                  !broker.in_controlled_shutdown && slice_equal(broker.rack, choice->rack) &&
                  (!choice->is_masked || cluster_query_nodes_is(&broker));
    for (size_t i = 0; is_fit && i < broker.end_points_count; i++)
        has_listener |= slice_equal_text(broker.end_points[i].name, choice->listener);
    arena_deinit(&arena);
    return has_listener;
}

/* A follower has no start before its first Fetch, and while it prepares a repair. */
static int32_t follower_choose(const struct cluster_image *image, const struct cluster_isr *isr,
                               const struct broker_selector_choice *choice)
{
    const struct cluster_follower_state *best = NULL;
    for (size_t i = 0; i < isr->follower_count; i++) {
        const struct cluster_follower_state *each = &isr->followers[i];
        if (!each->is_in_sync || each->start < 0 || each->start > choice->offset ||
            each->end < choice->offset || !is_near(image, each->id, choice))
            continue;
        if (!best || each->end > best->end ||
            (each->end == best->end && each->caught_up_ns > best->caught_up_ns))
            best = each;
    }
    return best ? best->id : -1;
}

static void choose_serve(struct core *core, struct broker_call *call)
{
    struct broker_selector_choice *choice = CONTAINER_OF(call, struct broker_selector_choice, call);
    const struct broker_partition *partition = call->partition;
    const struct cluster_image *image = home_of(core)->image;
    if (image && !broker_partition_is_gone(partition) && partition->leader &&
        !partition->is_stream && !broker_partition_epoch_check(partition, choice->epoch) &&
        choice->offset >= store_log_start(partition->log) &&
        choice->offset <= store_log_end(partition->log)) {
        choice->replica = follower_choose(image, partition->leader->replica->isr, choice);
        choice->high_watermark = broker_partition_visible(partition);
        choice->last_stable = broker_partition_limit(partition, true);
        choice->log_start = store_log_start(partition->log);
    }
    broker_call_finish(core, call, ERR_OK);
}

void broker_selector_choose(struct core *core, struct broker_partition *partition,
                            struct broker_selector_choice *choice)
{
    choice->replica = -1;
    broker_call_to_partition(core, partition, &choice->call, choose_serve);
}

/* --- on a follower ---------------------------------------------------------------------------- */

/* Damage may include the end of a transaction, so the records before it are left to the leader. */
static void follow_serve(struct core *core, struct core_message *message)
{
    struct broker_selector_follower *follower =
        CONTAINER_OF(message, struct broker_selector_follower, call.message);
    struct cluster_replica *replica =
        cluster_replicas_find(home_of(core)->replicas, &follower->key);
    if (replica && follower->offset >= cluster_marks_damage(replica).next)
        follower->partition = broker_followed_share(core, replica);
    broker_call_finish(core, &follower->call, follower->partition ? ERR_OK : ERR_MOVED);
}

void broker_selector_follow(struct core *core, const struct broker_topic *topic, int32_t index,
                            struct broker_selector_follower *follower)
{
    struct broker_call *call = &follower->call;
    const struct cluster_homes *homes = cluster_homes_of(broker_of(core)->cluster);
    follower->partition = NULL;
    follower->key = (struct store_log_key){topic->id, (uint32_t)index};
    call->origin = core;
    call->partition = NULL;
    call->release = NULL;
    call->message.run = follow_serve;
    core_send(core,
              cluster_homes_is_pinned(topic->name) ? 0 : cluster_homes_find(homes, &follower->key),
              &call->message);
}

void broker_selector_release(struct broker_partition *partition)
{
    broker_partition_unref(partition);
}
