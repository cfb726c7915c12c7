// Creates this node's replica logs, records them in the catalogue, and removes unassigned ones.
// SPDX-License-Identifier: Apache-2.0
//
// Each replica has a catalogue entry: key "replica/", topic id (16 bytes), partition u32; value: a
// version byte, 1, and then a byte 1 if the replica may have a home other than core 0. The entry is
// durable before the log is created and is removed after the log, so startup claims every log.
// "replica/epoch" holds the i64 that cluster_replicas_epoch() returns.
#include "cluster/replication/replicas.h"

#include <stdlib.h>

#include "cluster/replication/homes.h"
#include "cluster/replication/isr.h"
#include "cluster/replication/joining.h"
#include "lib/base/shrinkable.h"
#include "store/replica.h"

#define PREFIX      "replica/"
#define AGAIN_NS    UINT64_C(100000000)
#define EPOCH_KEY   "replica/epoch"
#define PREFIX_SIZE (sizeof(PREFIX) - 1)
#define KEY_SIZE    sizeof(((struct cluster_replica *)NULL)->bytes)
#define DAY_MS      INT64_C(86400000)
/* A side log's start moves often, and only whole segments free their space. */
#define SIDE_SEGMENT_SIZE SHRINKABLE("cluster: segment of a side log", 4 << 20, 4096)

struct cluster_replicas {
    struct cluster_home *home;
    struct core *core;
    struct store *store;
    struct map map;
    void (*on_change)(void *arg);
    void *arg;
    struct map claims; /* of struct uuid: the topics that are streams */
    cluster_stream_fn on_stream;
    void *stream_arg;
    struct core_task task;      /* reports a change outside the call that caused it */
    struct core_timer timer;    /* reports it after a delay */
    int64_t epoch;              /* the stored broker epoch */
    int64_t epoch_next;         /* the epoch that is being stored */
    unsigned epoch_puts;        /* the number of epoch writes in progress */
    struct cluster_dirty dirty; /* replicas that have changed since the last update */
    bool has_left_over;
    struct cluster_joining joining;
    struct cluster_marks marks;
    cluster_log_config_fn log_config;
    enum err err; /* first error while opening */
};

/* Until the metadata has given the topic's settings, nothing is deleted or compacted. */
static const struct store_log_config config_unknown = {
    .segment_size_bytes = 1 << 30,
    .segment_ms = 7 * DAY_MS,
    .retention_ms = -1,
    .retention_bytes = -1,
    .index_interval_bytes = 4096,
    .flush_messages = INT64_MAX,
    .flush_ms = INT64_MAX,
};

static void left_over_forget(struct cluster_replicas *replicas);

static void task_run(struct core *core, struct core_task *task)
{
    struct cluster_replicas *replicas = CONTAINER_OF(task, struct cluster_replicas, task);
    if (replicas->has_left_over)
        left_over_forget(replicas);
    if (replicas->on_change)
        replicas->on_change(replicas->arg);
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct cluster_replicas *replicas = CONTAINER_OF(timer, struct cluster_replicas, timer);
    replicas->dirty.is_all = true;
    task_run(core, &replicas->task);
}

void cluster_replicas_changed(const struct cluster_replica *replica)
{
    cluster_dirty_add(&replica->set->dirty, &replica->key);
    core_task_post(replica->set->core, &replica->set->task);
}

static void replica_free(struct cluster_replica *replica)
{
    if (replica->partner)
        replica->partner->partner = NULL;
    (void)map_remove(&replica->set->map, slice_make(replica->bytes, sizeof(replica->bytes)));
    cluster_marks_deinit(&replica->mark);
    free(replica);
}

static void key_write(const struct store_log_key *key, uint8_t out[KEY_SIZE])
{
    memcpy(out, key->topic.bytes, sizeof(key->topic.bytes));
    be32_put(out + sizeof(key->topic.bytes), key->partition);
}

struct cluster_replica *cluster_replicas_find(const struct cluster_replicas *replicas,
                                              const struct store_log_key *key)
{
    uint8_t bytes[KEY_SIZE];
    key_write(key, bytes);
    return map_get(&replicas->map, slice_make(bytes, sizeof(bytes)));
}

static void partner_link(struct cluster_replica *replica)
{
    struct store_log_key key = {replica->key.topic,
                                replica->key.partition ^ CLUSTER_SIDE_PARTITION};
    if (cluster_replicas_index(replica) == 0)
        replica->partner = cluster_replicas_find(replica->set, &key);
    if (replica->partner)
        replica->partner->partner = replica;
}

static struct cluster_replica *replica_new(struct cluster_replicas *replicas,
                                           const struct store_log_key *key)
{
    unsigned core = core_id(replicas->core);
    /* Invariant 18. Core 0 also has the pinned topics. */
    CHECK(core == 0 || core == cluster_homes_find(replicas->home->all, key));
    struct cluster_replica *replica = calloc(1, sizeof(*replica));
    if (!replica)
        return NULL;
    replica->set = replicas;
    replica->key = *key;
    replica->leader = -1;
    replica->leader_end = -1;
    replica->ahead_epoch = -1;
    replica->confirmed_epoch = -1;
    replica->config = config_unknown;
    cluster_marks_init(&replica->mark);
    key_write(key, replica->bytes);
    list_init(&replica->waiting_node);
    if (!map_put(&replicas->map, slice_make(replica->bytes, KEY_SIZE), replica, NULL)) {
        free(replica);
        return NULL;
    }
    partner_link(replica);
    return replica;
}

static enum err log_open(struct cluster_replica *replica, struct store_log **out)
{
    struct cluster_replicas *replicas = replica->set;
    enum err err =
        store_log_new(replicas->store, replicas->core, replica->key, &config_unknown, out);
    if (!err)
        store_replica_high_watermark_set(*out, 0);
    return err;
}

/* --- the catalogue ---------------------------------------------------------------------------- */

bool cluster_replicas_entry_read(struct slice key, struct slice value,
                                 struct store_log_key *out_log, bool *out_may_spread)
{
    if (key.size != PREFIX_SIZE + KEY_SIZE || memcmp(key.data, PREFIX, PREFIX_SIZE) != 0)
        return false;
    memcpy(out_log->topic.bytes, key.data + PREFIX_SIZE, sizeof(out_log->topic.bytes));
    out_log->partition = be32_get(key.data + PREFIX_SIZE + sizeof(out_log->topic.bytes));
    *out_may_spread = value.size > 1 && value.data[1] == 1;
    return true;
}

static void entry_found(void *arg, struct slice key, struct slice value)
{
    struct cluster_replicas *replicas = arg;
    struct store_log_key log;
    bool may_spread;
    if (slice_equal_text(key, EPOCH_KEY) && value.size == sizeof(uint64_t))
        replicas->epoch = (int64_t)be64_get(value.data);
    if (core_id(replicas->core) == 0)
        cluster_joining_found(&replicas->joining, key, value);
    if (replicas->err || !cluster_replicas_entry_read(key, value, &log, &may_spread) ||
        cluster_homes_find(replicas->home->all, &log) != core_id(replicas->core))
        return;
    struct cluster_replica *replica = replica_new(replicas, &log);
    if (replica)
        replica->may_spread = may_spread;
    if (replica && store_log_is_leaving(replicas->store, &log))
        replica->must_go = replica->is_left_over = replicas->has_left_over = true;
    else
        replicas->err = replica ? log_open(replica, &replica->log) : ERR_NO_MEMORY;
}

static void entry_put(struct cluster_replica *replica, struct slice value, store_done_fn done)
{
    uint8_t key[PREFIX_SIZE + sizeof(replica->bytes)];
    memcpy(key, PREFIX, PREFIX_SIZE);
    memcpy(key + PREFIX_SIZE, replica->bytes, sizeof(replica->bytes));
    cluster_homes_put(replica->set->home, slice_make(key, sizeof(key)), value, done, replica);
}

int64_t cluster_replicas_epoch(const struct cluster_replicas *replicas)
{
    return replicas->epoch;
}

static void epoch_stored(void *arg, enum err err)
{
    struct cluster_replicas *replicas = arg;
    if (--replicas->epoch_puts == 0 && !err)
        replicas->epoch = replicas->epoch_next;
    if (err)
        log_warn(core_logger(replicas->core), "cluster",
                 "cannot store the broker epoch, so this node stays fenced: %s", err_text(err));
}

bool cluster_replicas_epoch_store(struct cluster_replicas *replicas, int64_t epoch)
{
    uint8_t value[sizeof(uint64_t)];
    if (replicas->epoch_puts > 0 && replicas->epoch_next == epoch)
        return true;
    be64_put(value, (uint64_t)epoch);
    replicas->epoch_next = epoch;
    replicas->epoch_puts++;
    store_fact_put(replicas->store, SLICE_LITERAL(EPOCH_KEY), slice_make(value, sizeof(value)),
                   epoch_stored, replicas);
    return false;
}

uint64_t cluster_replicas_strayed(const struct cluster_replicas *replicas)
{
    return cluster_homes_strayed(replicas->home->all, 0);
}

bool cluster_replicas_lack_space(const struct cluster_replicas *replicas)
{
    return store_lacks_space(replicas->store);
}

bool cluster_replicas_are_stalled(const struct cluster_replicas *replicas)
{
    return store_stalled_s(replicas->store) > 0;
}

/* --- removing a replica ----------------------------------------------------------------------- */

static void entry_deleted(void *arg, enum err err)
{
    struct cluster_replica *replica = arg;
    if (err) {
        replica->is_left_over = replica->set->has_left_over = true;
        cluster_replicas_recheck(replica->set);
        return;
    }
    CHECK(!replica->log && !replica->isr && !replica->is_read); /* invariant 9: it has no owner */
    cluster_replicas_changed(replica); /* it may have been assigned again */
    replica_free(replica);
}

static void log_gone(void *arg, enum err err)
{
    cluster_marks_forget(arg);
    entry_put(arg, SLICE_NULL, entry_deleted);
}

/* Removes the entries of deleted logs. This must happen before the store drops its record of the
 * deletions, or a later start would load them as replicas. */
static void left_over_forget(struct cluster_replicas *replicas)
{
    struct cluster_replica *replica;
    size_t position = 0;
    replicas->has_left_over = false;
    while ((replica = map_next(&replicas->map, &position))) {
        if (!replica->is_left_over)
            continue;
        replica->is_left_over = false;
        log_gone(replica, ERR_OK);
    }
}

void cluster_replicas_rest(struct cluster_replica *replica)
{
    struct store_log *log = replica->log;
    if (replica->in_flight > 0 || replica->isr || replica->is_read)
        return;
    if (replica->is_awaited)
        cluster_replicas_changed(replica);
    replica->is_awaited = false;
    if (!replica->must_go || !log)
        return;
    /* Invariant 8: the metadata has removed the replica, and only a deletion that this process has
     * seen destroys files. */
    CHECK(!replica->is_assigned && (replica->was_assigned || !replica->is_deleted));
    char id[UUID_TEXT_SIZE + 1];
    uuid_to_text(&replica->key.topic, id);
    log_info(
        core_logger(replica->set->core), "cluster",
        "the %s of partition %d of the topic with id %s %s",
        cluster_replicas_is_side(replica) ? "side log" : "replica", cluster_replicas_index(replica),
        id,
        replica->is_deleted
            ? "is deleted with its topic"
            : "is not assigned to this node: its files move to the directory " STORE_STRAY_FOLDER
              " for up to 24 hours");
    replica->log = NULL;
    if (!replica->is_deleted)
        (void)cluster_homes_strayed(replica->set->home->all, store_log_size(log));
    if (replica->is_deleted)
        store_log_delete(log, log_gone, replica);
    else
        store_log_set_aside(log, log_gone, replica);
}

/* --- partitions that this node led ------------------------------------------------------------ */

void cluster_replicas_recheck(struct cluster_replicas *replicas)
{
    core_timer_set(replicas->core, &replicas->timer, core_now_ns(replicas->core) + AGAIN_NS);
}

void cluster_replicas_drop(struct cluster_replica *replica)
{
    store_log_config_set(replica->log, &replica->config);
    replica->leader_end = replica->isr->high_watermark;
    cluster_isr_free(replica->isr);
    replica->isr = NULL;
    replica->leaders = NULL;
    replica->holder = NULL;
}

void cluster_replicas_return(struct cluster_replica *replica)
{
    cluster_replicas_drop(replica);
    replica->is_awaited = true;
    cluster_replicas_rest(replica);
}

/* --- truncations and readers ------------------------------------------------------------------ */

static void truncated(void *arg, enum err err)
{
    struct cluster_replica *replica = arg;
    store_done_fn done = replica->truncation.done;
    replica->truncation.done = NULL;
    if (!err)
        replica->tail_copied = (struct cluster_span){0, 0};
    cluster_marks_truncated(replica);
    done(replica, err);
}

static void truncation_start(struct cluster_replica *replica)
{
    CHECK(replica->in_flight > 0 && !replica->isr && !replica->is_read); /* invariant 9 */
    replica->truncation.is_waiting = false;
    if (replica->truncation.is_restart)
        store_log_restart(replica->log, replica->truncation.offset, truncated, replica);
    else
        store_log_truncate(replica->log, replica->truncation.offset, truncated, replica);
}

void cluster_replicas_truncate(struct cluster_replica *replica, int64_t offset, bool is_restart,
                               store_done_fn done)
{
    replica->truncation = (struct cluster_truncation){offset, is_restart, true, done};
    cluster_replicas_stream_changed(replica);
    if (!replica->is_read)
        truncation_start(replica);
}

void cluster_replicas_resume(struct cluster_replica *replica, store_done_fn done)
{
    CHECK(replica->in_flight > 0 && !replica->isr && !replica->is_read); /* invariant 9 */
    replica->truncation = (struct cluster_truncation){.is_restart = true, .done = done};
    store_remote_resume(replica->log, truncated, replica);
}

bool cluster_replicas_is_readable(const struct cluster_replica *replica, int32_t node_id)
{
    struct cluster_span damage = cluster_marks_damage(replica);
    return replica->log && replica->is_assigned && !replica->must_go && !replica->isr &&
           replica->leader != node_id && !replica->truncation.done && !replica->mark.is_truncated &&
           damage.next <= damage.first;
}

bool cluster_replicas_may_serve(const struct cluster_replica *replica)
{
    return replica->log && replica->is_assigned && !replica->must_go && !replica->isr &&
           !replica->partner && replica->is_in_sync && !replica->truncation.done &&
           replica->confirmed_epoch == replica->leader_epoch && !replica->mark.is_truncated &&
           store_log_state(replica->log) == ERR_OK;
}

void cluster_replicas_release(struct cluster_replica *replica)
{
    CHECK(replica->is_read && !replica->isr); /* invariant 9: it was not served meanwhile */
    replica->is_read = false;
    cluster_replicas_stream_changed(replica);
    if (replica->truncation.is_waiting)
        truncation_start(replica);
    else
        cluster_replicas_rest(replica);
}

/* --- streams ---------------------------------------------------------------------------------- */

static struct slice claim_key(const struct uuid *topic)
{
    return slice_make(topic->bytes, sizeof(topic->bytes));
}

bool cluster_replicas_claim(struct cluster_replicas *replicas, const struct uuid *topic)
{
    if (map_get(&replicas->claims, claim_key(topic)))
        return true;
    struct uuid *copy = malloc(sizeof(*copy));
    if (copy)
        *copy = *topic;
    if (!copy || !map_put(&replicas->claims, claim_key(copy), copy, NULL)) {
        free(copy);
        return false;
    }
    struct cluster_replica *main =
        cluster_replicas_find(replicas, &(struct store_log_key){*topic, 0});
    if (main)
        cluster_replicas_changed(main);
    return true;
}

void cluster_replicas_unclaim(struct cluster_replicas *replicas, const struct uuid *topic)
{
    free(map_remove(&replicas->claims, claim_key(topic)));
}

void cluster_replicas_watch_streams(struct cluster_replicas *replicas, cluster_stream_fn fn,
                                    void *arg)
{
    replicas->on_stream = fn;
    replicas->stream_arg = arg;
}

void cluster_replicas_stream_changed(const struct cluster_replica *replica)
{
    if (replica->reader)
        core_task_post(replica->set->core, replica->reader);
    if (replica->set->on_stream && (replica->partner || cluster_replicas_is_side(replica)))
        replica->set->on_stream(replica->set->stream_arg, &replica->key.topic);
}

/* Whether the replica of the partition has a side log, or is to get one. */
static bool is_stream(const struct cluster_replicas *replicas,
                      const struct kafka_partition_record *partition)
{
    struct store_log_key side = {partition->topic_id, CLUSTER_SIDE_PARTITION};
    return partition->partition_id == 0 && (cluster_replicas_find(replicas, &side) ||
                                            map_get(&replicas->claims, claim_key(&side.topic)));
}

/* A stream's two logs are always updated together. */
static void partners_add(const struct cluster_replicas *replicas, struct cluster_dirty *dirty)
{
    for (size_t i = 0, count = dirty->count; i < count && !dirty->is_all; i++) {
        struct store_log_key key = dirty->keys[i];
        key.partition ^= CLUSTER_SIDE_PARTITION;
        if (key.partition == 0 || cluster_replicas_find(replicas, &key))
            cluster_dirty_add(dirty, &key);
    }
}

/* --- creating a replica ----------------------------------------------------------------------- */

static void entry_stored(void *arg, enum err err)
{
    struct cluster_replica *replica = arg;
    struct cluster_replicas *replicas = replica->set;
    if (!err && !replica->coming)
        err = log_open(replica, &replica->coming);
    if (err && !replica->has_failed)
        log_warn(core_logger(replicas->core), "cluster",
                 "cannot create the log of a replica, and will try again: %s", err_text(err));
    /* The log is kept, because its key stays in use if deleting it fails too. */
    replica->has_failed = replica->must_store = err != ERR_OK;
    if (err) {
        cluster_replicas_recheck(replicas);
        return;
    }
    replica->log = replica->coming;
    replica->coming = NULL;
    cluster_replicas_changed(replica);
    cluster_replicas_rest(replica);
}

static void entry_store(struct cluster_replica *replica, store_done_fn done)
{
    const uint8_t value[] = {1, replica->may_spread};
    entry_put(replica, slice_make(value, sizeof(value)), done);
}

static bool may_spread(const struct cluster_image *image, const struct uuid *topic)
{
    struct slice name;
    return cluster_image_topic_name(image, topic, &name) && !cluster_homes_is_pinned(name);
}

static void log_begun(void *arg, enum err err)
{
    struct cluster_replica *replica = arg;
    if (!err) {
        entry_store(replica, entry_stored);
        return;
    }
    store_log_free(replica->coming);
    cluster_replicas_recheck(replica->set);
    replica_free(replica);
}

/* Creates the replica. Unless the partition is new, this node may have had an earlier replica whose
 * records are still in the journal, so store_log_begin() first marks the start of the new log. */
static void replica_begin(struct cluster_replica *replica, int32_t partition_epoch)
{
    if (partition_epoch <= 0)
        entry_store(replica, entry_stored);
    else if (log_open(replica, &replica->coming) == ERR_OK)
        store_log_begin(replica->coming, (uint32_t)partition_epoch, log_begun, replica);
    else {
        cluster_replicas_recheck(replica->set);
        replica_free(replica);
    }
}

/* A follower applies the topic's settings except retention: it deletes what its leader has deleted.
 * While this node leads, the log has the settings of the partition that is served, unless it is a
 * stream's: only JetStream removes records from those, and they are always synced. */
static void config_take(struct cluster_replica *replica, const struct cluster_image *image)
{
    struct cluster_replicas *replicas = replica->set;
    struct slice name;
    if (!replica->log || !cluster_image_topic_name(image, &replica->key.topic, &name))
        return;
    if (!replicas->log_config(replicas->core, image, name, &replica->config)) {
        cluster_replicas_recheck(replicas);
        return;
    }
    replica->config.retain = false;
    if (replica->partner)
        replica->config.compact = replica->config.async = replica->config.remote = false;
    if (cluster_replicas_is_side(replica)) {
        replica->config = config_unknown;
        replica->config.segment_size_bytes = SIDE_SEGMENT_SIZE;
    }
    if (!replica->isr || replica->partner)
        store_log_config_set(replica->log, &replica->config);
}

static void partition_take(struct cluster_replicas *replicas, const struct cluster_image *image,
                           const struct kafka_partition_record *partition, uint32_t index)
{
    struct store_log_key key = {partition->topic_id, index};
    struct cluster_replica *replica = cluster_replicas_find(replicas, &key);
    if (!replica) {
        replica = replica_new(replicas, &key);
        if (!replica) {
            cluster_replicas_recheck(replicas);
            return;
        }
        replica->is_assigned = replica->was_assigned = true;
        replica->may_spread = may_spread(image, &key.topic);
        replica_begin(replica, partition->partition_epoch);
        return; /* the rest is applied once the log exists */
    }
    if (replica->must_go)
        return; /* it is recreated after its removal */
    replica->is_assigned = replica->was_assigned = true;
    if (replica->leader_epoch != partition->leader_epoch || replica->leader != partition->leader) {
        replica->retry_ns = 0;
        replica->refusals = 0;
        replica->refusal = 0;
        replica->round = 0;
        replica->confirmed_epoch = -1;
    }
    replica->is_in_sync = false;
    for (size_t i = 0; i < partition->isr_count; i++)
        replica->is_in_sync |= partition->isr[i] == replicas->home->node_id;
    replica->leader = partition->leader;
    replica->leader_epoch = partition->leader_epoch;
    if (replica->log && !replica->may_spread && may_spread(image, &key.topic)) {
        replica->may_spread = true; /* from the next start on */
        entry_store(replica, NULL);
    }
    config_take(replica, image);
}

void cluster_replicas_update(struct cluster_replicas *replicas, const struct cluster_image *image,
                             bool may_end, struct cluster_dirty *dirty)
{
    struct slice name;
    struct cluster_dirty_walk walk;
    const struct kafka_partition_record *partition;
    struct cluster_replica *replica;
    size_t position = 0;
    cluster_dirty_move(dirty, &replicas->dirty);
    partners_add(replicas, dirty);
    while ((replica = cluster_replicas_next_of(replicas, dirty, &position)))
        replica->is_assigned = false;
    cluster_dirty_walk_begin(dirty, image, &walk);
    while ((partition = cluster_dirty_walk_next(&walk))) {
        if (is_stream(replicas, partition))
            partition_take(replicas, image, partition, CLUSTER_SIDE_PARTITION);
        partition_take(replicas, image, partition, (uint32_t)partition->partition_id);
    }
    /* A replica is not deleted because an allocation failed while its partition was read. */
    if (walk.all.has_failed)
        cluster_replicas_recheck(replicas);
    position = 0;
    while ((replica = cluster_replicas_next_of(replicas, dirty, &position))) {
        cluster_replicas_stream_changed(replica);
        if (replica->must_store) {
            replica->must_store = false;
            entry_store(replica, entry_stored);
        }
        if (replica->is_assigned || replica->must_go || walk.all.has_failed || !may_end)
            continue;
        replica->is_deleted =
            replica->was_assigned && !cluster_image_topic_name(image, &replica->key.topic, &name);
        replica->must_go = true;
        cluster_replicas_rest(replica);
    }
}

struct cluster_joining *cluster_replicas_joining(struct cluster_replicas *replicas)
{
    return &replicas->joining;
}

struct cluster_marks *cluster_replicas_marks(struct cluster_replicas *replicas)
{
    return &replicas->marks;
}

/* --- the set of replicas ---------------------------------------------------------------------- */

struct cluster_replica *cluster_replicas_next(const struct cluster_replicas *replicas,
                                              size_t *position)
{
    return map_next(&replicas->map, position);
}

struct cluster_replica *cluster_replicas_next_of(const struct cluster_replicas *replicas,
                                                 const struct cluster_dirty *dirty,
                                                 size_t *position)
{
    struct cluster_replica *replica = NULL;
    if (dirty->is_all)
        return cluster_replicas_next(replicas, position);
    while (!replica && *position < dirty->count)
        replica = cluster_replicas_find(replicas, &dirty->keys[(*position)++]);
    return replica;
}

void cluster_replicas_watch(struct cluster_replicas *replicas, void (*on_change)(void *arg),
                            void *arg)
{
    replicas->on_change = on_change;
    replicas->arg = arg;
}

void cluster_replicas_configure(struct cluster_replicas *replicas, cluster_log_config_fn fn)
{
    replicas->log_config = fn;
}

enum err cluster_replicas_open(struct cluster_home *home, struct store *store,
                               struct cluster_replicas **out)
{
    struct cluster_replicas *replicas = calloc(1, sizeof(*replicas));
    if (!replicas)
        return ERR_NO_MEMORY;
    replicas->home = home;
    replicas->core = home->core;
    replicas->store = store;
    replicas->epoch = -1;
    core_task_init(&replicas->task, task_run);
    core_timer_init(&replicas->timer, timer_run);
    map_init(&replicas->map, core_random(replicas->core));
    map_init(&replicas->claims, core_random(replicas->core));
    cluster_joining_init(&replicas->joining, replicas->core, store);
    store_fact_each(store, entry_found, replicas);
    cluster_marks_open(&replicas->marks, home, store, replicas);
    core_task_post(replicas->core, &replicas->task);
    enum err err = replicas->joining.has_failed ? ERR_NO_MEMORY : replicas->err;
    if (err)
        cluster_replicas_close(replicas);
    else
        *out = replicas;
    return err;
}

void cluster_replicas_close(struct cluster_replicas *replicas)
{
    struct cluster_replica *replica;
    size_t position = 0;
    if (!replicas)
        return;
    while ((replica = map_next(&replicas->map, &position))) {
        if (replica->log)
            store_log_free(replica->log);
        if (replica->coming)
            store_log_free(replica->coming);
        replica_free(replica);
    }
    core_task_cancel(&replicas->task);
    core_timer_cancel(replicas->core, &replicas->timer);
    map_deinit(&replicas->map);
    struct uuid *claim;
    position = 0;
    while ((claim = map_next(&replicas->claims, &position)))
        free(claim);
    map_deinit(&replicas->claims);
    cluster_dirty_deinit(&replicas->dirty);
    cluster_joining_deinit(&replicas->joining);
    cluster_marks_close(&replicas->marks);
    free(replicas);
}
