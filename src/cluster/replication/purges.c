// Tracks which part of a replica may lack tombstones and markers; the README gives the reasons.
// SPDX-License-Identifier: Apache-2.0
//
// Key in the catalogue: "replica/purged/", topic id (16 bytes), partition u32. Value: the inherited
// end i64, big-endian. Release 0.5 ignores the entry.
#include "cluster/replication/purges.h"

#include "cluster/replication/homes.h"
#include "cluster/replication/isr.h"
#include "lib/base/point.h"
#include "lib/base/shrinkable.h"
#include "lib/base/units.h"

#define PREFIX      "replica/purged/"
#define PREFIX_SIZE (sizeof(PREFIX) - 1)
#define KEY_SIZE    (PREFIX_SIZE + 16 + 4)
/* A throttled follower may get no record of a partition for this many lag times. */
#define PATIENCE_LAGS 10

static struct cluster_home *home_of(const struct cluster_replica *replica)
{
    return cluster_replicas_marks(replica->set)->home;
}

/* --- the inherited end ------------------------------------------------------------------------ */

static void entry_put(struct cluster_replica *replica, int64_t end, store_done_fn done)
{
    uint8_t key[KEY_SIZE], value[sizeof(end)];
    memcpy(key, PREFIX, PREFIX_SIZE);
    memcpy(key + PREFIX_SIZE, replica->bytes, sizeof(replica->bytes));
    be64_put(value, (uint64_t)end);
    cluster_homes_put(home_of(replica), slice_make(key, sizeof(key)),
                      end > 0 ? slice_make(value, sizeof(value)) : SLICE_NULL, done, replica);
}

void cluster_purges_entry_found(struct cluster_replicas *replicas, struct slice key,
                                struct slice value)
{
    if (key.size != KEY_SIZE || memcmp(key.data, PREFIX, PREFIX_SIZE) != 0 ||
        value.size != sizeof(int64_t))
        return;
    struct store_log_key log = {.partition = be32_get(key.data + PREFIX_SIZE + 16)};
    memcpy(log.topic.bytes, key.data + PREFIX_SIZE, sizeof(log.topic.bytes));
    struct cluster_replica *replica = cluster_replicas_find(replicas, &log);
    if (replica)
        replica->purges.inherited_end = (int64_t)be64_get(value.data);
}

/* Nothing waits for the write, because an end that is too high causes at most a rebuild. */
static void inherited_limit(struct cluster_replica *replica, int64_t end)
{
    if (replica->purges.inherited_end <= end)
        return;
    replica->purges.inherited_end = end;
    entry_put(replica, end, NULL);
}

void cluster_purges_forget(struct cluster_replica *replica)
{
    inherited_limit(replica, 0);
}

static void inherited_stored(void *arg, enum err err)
{
    struct cluster_replica *replica = arg;
    if (!err)
        replica->purges.inherited_end = replica->purges.storing_end;
    replica->purges.on_stored(replica, err);
}

void cluster_purges_inherit(struct cluster_replica *replica, int64_t end, store_done_fn done)
{
    CHECK(replica->in_flight > 0 && end > replica->purges.inherited_end);
    replica->purges.storing_end = end;
    replica->purges.on_stored = done;
    entry_put(replica, end, inherited_stored);
}

/* The records that follow lack no tombstone or marker. */
static void copy_end(struct cluster_replica *replica)
{
    replica->purges.copied_version = 0;
    inherited_limit(replica, store_log_end(replica->log));
}

/* --- leaders ---------------------------------------------------------------------------------- */

void cluster_purges_lead(struct cluster_replica *replica)
{
    copy_end(replica);
    replica->purges.first_version = 1 + (int64_t)(core_random(home_of(replica)->core) >> 2);
}

struct cluster_purged cluster_purges_report(const struct cluster_replica *replica)
{
    struct store_replica_purges own = store_replica_purges(replica->log);
    return (struct cluster_purged){MAX(own.end, replica->purges.inherited_end),
                                   replica->purges.first_version + own.count};
}

static bool is_live(const struct cluster_image *image, int32_t id)
{
    struct kafka_register_broker_record broker;
    struct arena arena;
    arena_init(&arena, 0);
    bool is_so = image && cluster_image_broker(image, id, &arena, &broker) && !broker.fenced;
    arena_deinit(&arena);
    return is_so;
}

void cluster_purges_delay(struct cluster_replica *replica)
{
    const struct cluster_isr *isr = replica->isr;
    int64_t end = MAX(store_replica_purges(replica->log).end_max, replica->purges.inherited_end);
    uint64_t until_ns = 0;
    uint64_t wait_ns =
        NS_PER_MS * SHRINKABLE("cluster: delay of purges", isr->lag_ns / NS_PER_MS, 200);
    for (size_t i = 0; i < isr->follower_count; i++) {
        const struct cluster_follower_state *follower = &isr->followers[i];
        uint64_t absent_ns = follower->last_fetch_ns + wait_ns;
        uint64_t stuck_ns = follower->progress_ns + PATIENCE_LAGS * wait_ns;
        uint64_t its_ns = MIN(absent_ns, stuck_ns);
        if (follower->end >= 0 && follower->end < end &&
            is_live(home_of(replica)->image, follower->id))
            until_ns = MAX(until_ns, its_ns);
    }
    store_replica_purges_delay(replica->log, until_ns);
}

/* --- followers -------------------------------------------------------------------------------- */

enum cluster_purges_verdict cluster_purges_admit(struct cluster_replica *replica,
                                                 struct cluster_purged leader)
{
    struct cluster_purges *purges = &replica->purges;
    /* Streams and tiered topics are not compacted, and their leaders cannot supply a whole log. */
    if (leader.end <= store_log_end(replica->log) || replica->partner || replica->config.remote) {
        copy_end(replica);
        return CLUSTER_PURGES_APPEND;
    }
    if (store_replica_is_empty(replica->log))
        purges->copied_version = leader.version;
    SOMETIMES("cluster: a follower has missed a purge", purges->copied_version != leader.version);
    if (purges->copied_version != leader.version)
        return CLUSTER_PURGES_REBUILD;
    return purges->inherited_end < leader.end ? CLUSTER_PURGES_INHERIT : CLUSTER_PURGES_APPEND;
}
