// The state of the model controller, and the records that it writes to its metadata log.
// SPDX-License-Identifier: Apache-2.0
//
// The log is in the test's memory and never loses a record.
#pragma once

#include "cluster/control/channel.h"
#include "cluster/metadata/image.h"
#include "cluster/metadata/record.h"
#include "lib/record/build.h"
#include "lib/wire/kafka_error.h"
#include "sim/cluster_model_world.h"

#ifndef BROKERS
#define BROKERS 3
#endif
#define PARTITIONS        2   /* of the topic TOPIC_NAME */
#define PARTITIONS_MAX    256 /* including deleted ones */
#define FEATURES_MAX      16
#define IN_SYNC_MIN       2
#define IN_SYNC_SETTING   "min.insync.replicas"
#define SESSION_MS        5000
#define POLL_MS           100
#define CONTROLLER_ID     100
#define CONTROLLER_PORT   9093
#define CLUSTER_ID        "dSkvBBG6SyqjLBQl3NwP_Q"
#define TOPIC_NAME        "orders"
#define ENDPOINT_NAME     "PLAINTEXT"
#define METADATA_SIZE_MAX ((size_t)16 << 20)
#define CONTROL_HEADER    3 /* control record type in a snapshot */
#define CONTROL_FOOTER    4

static const struct uuid topic_id = {{7, 7, 7, 7}}; /* its first partition is not on core 0 */
static const struct uuid dir_lost = {{[15] = 2}};

struct model_broker {
    bool has_registered; /* at any time */
    bool is_known;
    bool is_fenced;
    bool is_leaving; /* in controlled shutdown */
    bool has_session;
    uint64_t heartbeat_ns;
    struct uuid incarnation;
    struct uuid folder;
    int64_t epoch;
    int64_t registered;   /* metadata offset of its registration */
    int64_t seen;         /* last metadata offset that it reported */
    int64_t leave_offset; /* metadata offset at which it leads no partition; 0: not draining */
    char host[16];
    const char *rack; /* NULL: none */
    uint16_t port;
    struct kafka_register_broker_record_broker_feature features[FEATURES_MAX];
    size_t feature_count;
};

/* Sets of brokers are bit masks: 1 << id. */
struct model_partition {
    const char *topic; /* NULL once it is deleted */
    struct uuid topic_id;
    int32_t index; /* in its topic */
    int in_sync_min;
    int32_t replicas[BROKERS]; /* in order of preference */
    struct uuid folders[BROKERS];
    unsigned members;  /* brokers that have a replica */
    unsigned adding;   /* replicas being added by a reassignment */
    unsigned removing; /* replicas being removed by a reassignment */
    unsigned in_sync;
    unsigned eligible; /* eligible leader replicas (KIP-966) */
    unsigned complete; /* were eligible, also if an unclean restart has ended that */
    int32_t leader;
    int32_t leader_last; /* last known leader, while there is no leader; otherwise 0 */
    bool is_recovering;  /* from an unclean election */
    int32_t leader_epoch;
    int32_t partition_epoch;
};

struct controller {
    struct host host;
    struct listener *listener;
    struct core_timer timer;
    struct list links;
    int32_t epoch;
    struct codec_output log;
    int64_t end;        /* end offset of the metadata log */
    int64_t committed;  /* its high watermark */
    int64_t committing; /* the high watermark after commit_timer */
    struct core_timer commit_timer;
    struct codec_output snapshot; /* latest snapshot; may be empty */
    int64_t snapshot_end;
    int32_t snapshot_epoch;
    void (*on_grown)(struct controller *c);
    struct build build;
    int64_t added; /* number of records in build */
    struct budget budget;
    struct cluster_image *image; /* of all added records; has the settings and the ACLs */
    struct model_broker brokers[BROKERS + 1];          /* by id */
    struct model_partition partitions[PARTITIONS_MAX]; /* of all topics */
    int32_t partition_count;
    struct arena names;
    int64_t producer_id_next;
    unsigned session_ms; /* set before controller_open(); 0: SESSION_MS */
    bool is_empty;       /* the same; the cluster starts without the topic TOPIC_NAME */
    /* A history may change these options at any time. */
    bool writes_changes;    /* change records, as Kafka writes them, instead of whole records */
    unsigned commit_ms_max; /* a commit takes up to this time, and responses wait for it */
    unsigned loses_one_in;  /* one in so many responses is lost after its request took effect */
    uint64_t loses_until_ns;
    unsigned lost_count;    /* lost responses */
    unsigned unclean_count; /* unclean elections */
    unsigned election_count;
};

/* --- the metadata log ------------------------------------------------------------------------- */

static inline void record_add(struct controller *c, const struct cluster_record *record)
{
    struct wire_writer w;
    wire_writer_init_growing(&w);
    cluster_record_encode(record, &w);
    struct build_record value = {.timestamp_ms = 1, .value = wire_writer_output(&w)};
    ENSURE(c->host.world, w.error == ERR_OK && build_add(&c->build, &value) == ERR_OK);
    struct diag diag = {""};
    if (cluster_image_apply(c->image, value.value, &diag) != ERR_OK)
        fail_msg("the controller has written an invalid record: %s", diag.text);
    c->added++;
    wire_writer_deinit(&w);
}

/* Commits the log below this offset, and begins the commit of the rest. */
static inline void records_commit(struct controller *c, int64_t offset)
{
    c->committed = c->commit_ms_max ? offset : c->end;
    c->committing = c->end;
    core_timer_cancel(c->host.core, &c->commit_timer);
    if (c->committed < c->end)
        core_timer_set(c->host.core, &c->commit_timer,
                       core_now_ns(c->host.core) + dice(c->host.world, c->commit_ms_max * MS));
}

/* Writes the added records as one batch. */
static inline void records_write(struct controller *c)
{
    struct batch_header header;
    size_t at = c->log.size;
    if (c->build.records.size == 0)
        return;
    c->build.header.leader_epoch = c->epoch;
    ENSURE(c->host.world, build_finish(&c->build, &c->log) == ERR_OK);
    build_reset(&c->build);
    batch_stamp(c->log.data + at, c->end, c->epoch);
    ENSURE(c->host.world,
           batch_header_read(slice_make(c->log.data + at, c->log.size - at), &header) == ERR_OK);
    bool is_idle = c->committed == c->end;
    c->end = batch_last_offset(&header) + 1;
    c->added = 0;
    if (is_idle)
        records_commit(c, c->committed);
    c->on_grown(c);
}

static inline struct slice log_from(const struct controller *c, int64_t offset)
{
    struct slice rest = slice_make(c->log.data, c->log.size);
    struct batch_header header;
    while (batch_header_read(rest, &header) == ERR_OK && batch_last_offset(&header) < offset)
        rest = slice_make(rest.data + header.size, rest.size - header.size);
    return rest;
}

static inline void feature_add(struct controller *c, const char *name, int16_t level)
{
    struct cluster_record record = {.type = CLUSTER_RECORD_FEATURE_LEVEL};
    kafka_feature_level_record_init(&record.feature_level);
    record.feature_level.name = slice_text(name);
    record.feature_level.feature_level = level;
    record_add(c, &record);
}

static inline void snapshot_mark_add(struct controller *c, uint8_t type)
{
    const uint8_t key[] = {0, 0, 0, type};
    struct build_record record = {.timestamp_ms = 1, .key = slice_make(key, sizeof(key))};
    c->build.header.attributes = BATCH_CONTROL;
    ENSURE(c->host.world, build_add(&c->build, &record) == ERR_OK &&
                              build_finish(&c->build, &c->snapshot) == ERR_OK);
    build_reset(&c->build);
}

/* Creates a snapshot that repeats all records so far. Starting or lagging nodes read it instead of
 * the log. */
static inline void snapshot_create(struct controller *c)
{
    records_commit(c, c->end);
    c->snapshot.size = 0;
    snapshot_mark_add(c, CONTROL_HEADER);
    ENSURE(c->host.world,
           codec_output_add(&c->snapshot, slice_make(c->log.data, c->log.size)) == ERR_OK);
    snapshot_mark_add(c, CONTROL_FOOTER);
    c->snapshot_end = c->end;
    c->snapshot_epoch = c->epoch;
}

static inline void broker_add(struct controller *c, int32_t id)
{
    struct model_broker *broker = &c->brokers[id];
    struct kafka_register_broker_record_broker_endpoint endpoint = {
        .name = SLICE_LITERAL(ENDPOINT_NAME),
        .host = slice_text(broker->host),
        .port = broker->port};
    struct uuid folder = broker->folder;
    struct cluster_record record = {.type = CLUSTER_RECORD_REGISTER_BROKER};
    kafka_register_broker_record_init(&record.register_broker);
    record.register_broker.broker_id = id;
    record.register_broker.incarnation_id = broker->incarnation;
    record.register_broker.broker_epoch = broker->epoch;
    record.register_broker.end_points = &endpoint;
    record.register_broker.end_points_count = 1;
    record.register_broker.features = broker->features;
    record.register_broker.features_count = broker->feature_count;
    record.register_broker.rack = broker->rack ? slice_text(broker->rack) : SLICE_NULL;
    record.register_broker.fenced = broker->is_fenced;
    record.register_broker.in_controlled_shutdown = broker->is_leaving;
    record.register_broker.log_dirs = &folder;
    record.register_broker.log_dirs_count = 1;
    record_add(c, &record);
}

/* Records that the broker was fenced (1) or unfenced (-1), or has begun to shut down (0). */
static inline void broker_change_add(struct controller *c, int32_t id, int8_t fenced)
{
    struct cluster_record record = {.type = CLUSTER_RECORD_BROKER_REGISTRATION_CHANGE};
    record.broker_registration_change =
        (struct kafka_broker_registration_change_record){.broker_id = id,
                                                         .broker_epoch = c->brokers[id].epoch,
                                                         .fenced = fenced,
                                                         .in_controlled_shutdown = fenced == 0};
    if (c->writes_changes)
        record_add(c, &record);
    else
        broker_add(c, id);
}

static inline size_t ids_fill(unsigned set, int32_t *out)
{
    size_t count = 0;
    for (int32_t id = 1; id <= BROKERS; id++)
        if (set & 1u << id)
            out[count++] = id;
    return count;
}

/* A partition as a record, with the memory of the record's arrays. */
struct partition_lists {
    struct kafka_partition_record record;
    int32_t replicas[BROKERS], in_sync[BROKERS], eligible[BROKERS];
    int32_t adding[BROKERS], removing[BROKERS], last;
    struct uuid folders[BROKERS];
};

static inline void partition_list(const struct model_partition *partition,
                                  struct partition_lists *out)
{
    size_t count = 0;
    for (size_t i = 0; i < BROKERS; i++)
        if (partition->members & 1u << partition->replicas[i]) {
            out->replicas[count] = partition->replicas[i];
            out->folders[count++] = partition->folders[i];
        }
    out->last = partition->leader_last;
    out->record = (struct kafka_partition_record){
        .partition_id = partition->index,
        .topic_id = partition->topic_id,
        .replicas = out->replicas,
        .replicas_count = count,
        .adding_replicas = out->adding,
        .adding_replicas_count = ids_fill(partition->adding, out->adding),
        .removing_replicas = out->removing,
        .removing_replicas_count = ids_fill(partition->removing, out->removing),
        .isr = out->in_sync,
        .isr_count = ids_fill(partition->in_sync, out->in_sync),
        .eligible_leader_replicas = out->eligible,
        .eligible_leader_replicas_count = ids_fill(partition->eligible, out->eligible),
        .last_known_elr = &out->last,
        .last_known_elr_count = partition->leader < 0 && partition->leader_last > 0,
        .leader = partition->leader,
        .leader_recovery_state = partition->is_recovering,
        .leader_epoch = partition->leader_epoch,
        .partition_epoch = partition->partition_epoch,
        .directories = out->folders,
        .directories_count = count};
}

static inline void partition_trace(struct controller *c, const struct model_partition *partition)
{
    TRACE(&c->host, "%s-%d: leader=%d epoch=%d replicas=%x in sync=%x eligible=%x",
          partition->topic, partition->index, partition->leader, partition->leader_epoch,
          partition->members, partition->in_sync, partition->eligible);
}

/* Adds a record with the whole state of the partition. */
static inline void partition_add(struct controller *c, int32_t index)
{
    struct partition_lists lists;
    partition_list(&c->partitions[index], &lists);
    record_add(
        c, &(struct cluster_record){.type = CLUSTER_RECORD_PARTITION, .partition = lists.record});
    partition_trace(c, &c->partitions[index]);
}

#define LIST_CHANGE(list)                                                                          \
    if (!slice_equal(                                                                              \
            slice_make(old.record.list, old.record.list##_count * sizeof(*change->list)),          \
            slice_make(now.record.list, now.record.list##_count * sizeof(*change->list)))) {       \
        change->list = now.record.list;                                                            \
        change->list##_count = now.record.list##_count;                                            \
        differs = true;                                                                            \
    }

/* Replaces the state of a partition, and advances its epochs. Returns false if nothing differs. */
static inline bool partition_replace(struct controller *c, int32_t index,
                                     const struct model_partition *next)
{
    struct model_partition *partition = &c->partitions[index];
    struct cluster_record record = {.type = CLUSTER_RECORD_PARTITION_CHANGE};
    struct kafka_partition_change_record *change = &record.partition_change;
    struct partition_lists old, now;
    /* A Fetch that a replica sent before its removal must be ignored if the replica is added
     * again. */
    bool ends_epoch = next->leader != partition->leader || (partition->members & ~next->members);
    bool differs = ends_epoch || next->is_recovering != partition->is_recovering;
    partition_list(partition, &old);
    partition_list(next, &now);
    kafka_partition_change_record_init(change);
    change->topic_id = next->topic_id;
    change->partition_id = next->index;
    if (ends_epoch)
        change->leader = next->leader;
    if (next->is_recovering != partition->is_recovering)
        change->leader_recovery_state = next->is_recovering;
    LIST_CHANGE(isr)
    LIST_CHANGE(replicas)
    LIST_CHANGE(adding_replicas)
    LIST_CHANGE(removing_replicas)
    LIST_CHANGE(directories)
    LIST_CHANGE(eligible_leader_replicas)
    LIST_CHANGE(last_known_elr)
    c->election_count += next->leader != partition->leader;
    *partition = *next;
    partition->leader_epoch += ends_epoch;
    partition->partition_epoch += differs;
    if (differs && c->writes_changes) {
        record_add(c, &record);
        partition_trace(c, partition);
    } else if (differs) {
        partition_add(c, index);
    }
    return differs;
}

/* Returns the position in c->partitions, or -1. */
static inline int32_t partition_find(const struct controller *c, const struct uuid *id,
                                     int32_t index)
{
    for (int32_t i = 0; i < c->partition_count; i++)
        if (c->partitions[i].topic && uuid_equal(&c->partitions[i].topic_id, id) &&
            c->partitions[i].index == index)
            return i;
    return -1;
}

/* Returns the position in c->partitions, or -1. */
static inline int32_t partition_named(const struct controller *c, struct slice topic, int32_t index)
{
    for (int32_t i = 0; i < c->partition_count; i++)
        if (c->partitions[i].topic && slice_equal(slice_text(c->partitions[i].topic), topic) &&
            c->partitions[i].index == index)
            return i;
    return -1;
}

static inline const char *name_keep(struct controller *c, struct slice name)
{
    char *copy = arena_alloc(&c->names, name.size + 1);
    ENSURE(c->host.world, copy);
    *slice_put((uint8_t *)copy, name) = 0;
    return copy;
}

/* Slices in the result are valid until the next record is added. */
static inline struct cluster_record entry_read(const struct cluster_entry *entry,
                                               struct arena *arena)
{
    struct cluster_record record;
    assert_int_equal(cluster_record_decode(entry->value, arena, &record, NULL), ERR_OK);
    return record;
}

/* Returns the value that is set for this resource itself, or null. It is valid until the next
 * record is added. */
static inline struct slice setting_get(struct controller *c, enum cluster_resource type,
                                       struct slice resource, struct slice name)
{
    const struct cluster_entry *entry = cluster_image_setting_first(c->image, type, resource);
    for (; entry; entry = cluster_image_setting_next(entry)) {
        struct cluster_record record = entry_read(entry, &c->names);
        if (slice_equal(record.config.name, name))
            return record.config.value;
    }
    return SLICE_NULL;
}

/* Returns the value of the topic, or else the cluster's default, or null. */
static inline struct slice topic_setting(struct controller *c, const char *topic, const char *name)
{
    struct slice own = setting_get(c, CLUSTER_RESOURCE_TOPIC, slice_text(topic), slice_text(name));
    return own.data ? own
                    : setting_get(c, CLUSTER_RESOURCE_BROKER, SLICE_LITERAL(""), slice_text(name));
}
