// Decides which new leaders must compare their logs with the bucket, and restarts those logs.
// SPDX-License-Identifier: Apache-2.0
//
// A leader that was in sync has all records of the bucket, and must not wait for it. That leaves
// the leader of an unclean election, an empty leader, whose disk may have been replaced, and a
// leader whose node comes from a backup.
#include "cluster/replication/tiered.h"

#include "cluster/metadata/buckets.h"
#include "cluster/replication/log_dirs.h"
#include "cluster/replication/throttle.h"
#include "lib/base/text_setting.h"

static bool has_restore(const struct cluster_home *home)
{
    struct cluster_buckets buckets;
    return !cluster_buckets_find(home->image, home->node_id, NULL, &buckets) || buckets.has_restore;
}

/* A partition in its first leader epoch has had no other leader, unless a restore has created it.
 * Only the bucket shows that, once the restoring node has registered without its option. */
static bool may_lack_records(const struct cluster_home *home, const struct cluster_replica *replica)
{
    struct kafka_partition_record partition;
    struct arena arena;
    int64_t end = store_log_end(replica->log);
    bool is_confirmed = end > 0 ? replica->mark.high_watermark >= end : replica->leader_end == 0;
    if (store_remote_is_behind(replica->log))
        return true;
    if (store_log_start(replica->log) == end && !is_confirmed)
        return replica->leader_epoch > 0 || replica->config.remote || has_restore(home);
    arena_init(&arena, 0);
    bool is_unclean =
        !cluster_image_partition(home->image, &replica->key.topic, (int32_t)replica->key.partition,
                                 &arena, &partition) ||
        partition.leader_recovery_state != 0;
    arena_deinit(&arena);
    return is_unclean;
}

static struct slice name_of(const struct cluster_home *home, const struct cluster_replica *replica)
{
    struct slice name = SLICE_LITERAL("a deleted topic");
    (void)!cluster_image_topic_name(home->image, &replica->key.topic, &name);
    return name;
}

/* Whether the other nodes tier the topic, although this one has no bucket. */
static bool is_tiered_elsewhere(const struct cluster_home *home,
                                const struct cluster_replica *replica)
{
    struct slice value = cluster_throttle_setting(
        cluster_image_setting_first(home->image, CLUSTER_RESOURCE_TOPIC, name_of(home, replica)),
        "remote.storage.enable");
    struct cluster_buckets buckets;
    bool is_set;
    return text_setting_bool(value, &is_set) && is_set &&
           cluster_buckets_find(home->image, home->node_id, NULL, &buckets) && buckets.is_used &&
           buckets.without >= 0;
}

/* The next call compares the log with the bucket again, whatever the result was. */
static void resumed(void *arg, enum err err)
{
    struct cluster_replica *replica = arg;
    replica->in_flight--;
    replica->is_awaited = true;
    cluster_replicas_rest(replica);
}

bool cluster_tiered_holds(const struct cluster_home *home, struct cluster_replica *replica)
{
    bool is_tiered =
        replica->config.remote || (!replica->partner && is_tiered_elsewhere(home, replica));
    if (!is_tiered || !may_lack_records(home, replica))
        return false;
    enum err err = store_remote_prepare_lead(replica->log, replica->leader_epoch);
    if (err == ERR_EPOCH_STALE) /* each election raises the epoch of restored metadata */
        cluster_log_dirs_yield(replica, true);
    if (err)
        return err != ERR_NOT_FOUND;
    struct slice name = name_of(home, replica);
    log_warn(core_logger(home->core), "cluster",
             "the elected replica of %.*s-%u ends at offset %lld, and continues after the later "
             "records in the bucket; any records that had not been copied are lost",
             (int)name.size, (const char *)name.data, replica->key.partition,
             (long long)store_log_end(replica->log));
    replica->in_flight++;
    cluster_replicas_resume(replica, resumed);
    return true;
}
