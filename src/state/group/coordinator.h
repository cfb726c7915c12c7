// The coordinator of all groups, on core 0; private to this room.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"
#include "broker/statelog/statelog.h"
#include "lib/base/shrinkable.h"
#include "state/group/changes.h"
#include "state/group/entry.h"
#include "state/group/offsets.h"
#include "state/membership/consumer.h"

/* Limit on the time a call is parked while its partition loads. */
#define GROUP_LOAD_WAIT_MS 1000
/* Interval of a group's check for expired offsets, and for whether the group can be freed. */
#define GROUP_CHECK_MS 600000
/* segment.bytes of __consumer_offsets: a rewrite frees disk space by whole segments. */
#define GROUP_SEGMENT_SIZE "8388608"
/* A partition is rewritten when its log exceeds this size and this multiple of its live bytes. */
#define GROUP_REWRITE_SIZE_MIN SHRINKABLE("group: log before a rewrite", 4 << 20, 1024)
#define GROUP_REWRITE_FACTOR   4
/* Limits of a rewrite: offsets and groups visited per turn, batches in flight, batch bytes. */
#define GROUP_REWRITE_VISITS     SHRINKABLE("group: rewrite steps in a turn", 256u, 2)
#define GROUP_REWRITE_WINDOW     SHRINKABLE("group: rewrite batches in flight", 32u, 1)
#define GROUP_REWRITE_BATCH_SIZE SHRINKABLE("group: batch of a rewrite", (size_t)32 << 10, 128)
/* Delay before busy entries are visited again, and before a failed rewrite is retried. */
#define GROUP_REWRITE_AGAIN_MS 100
#define GROUP_REWRITE_RETRY_MS 10000
/* Estimated log bytes of a committed offset, without names and metadata. */
#define GROUP_RECORD_SIZE 64

/* A rewrite of a partition (rewrite.c). */
struct group_rewrite {
    bool is_active;
    bool is_again;       /* some entries were busy, so another pass follows */
    int64_t offset;      /* log end at the start: live records below it are rewritten */
    uint64_t bytes;      /* log size at the start */
    unsigned writes_old; /* writes that began before the rewrite and are in flight */
    unsigned under_way;  /* the rewrite's batches in flight */
    enum err err;
    struct list todo; /* of group_entry.node */
    struct core_task task;
    struct core_timer timer; /* for the next pass or retry */
    struct broker_trim trim;
};

/* A partition of __consumer_offsets. */
struct group_partition {
    struct statelog_partition log;
    struct groups *groups;
    struct list entries;  /* of group_entry.node */
    int64_t offset_next;  /* after the last record known to be durable */
    uint64_t log_bytes;   /* size of all batches in the log */
    uint64_t live_bytes;  /* estimated size of all live records */
    unsigned writes;      /* in flight */
    struct list promises; /* of group_promise.node: the durable pending offsets, in log order */
    unsigned round;       /* number of rewrites started */
    struct group_rewrite rewrite;
};

/* The value of a committed offset; its metadata follows. */
struct group_value {
    struct offsets_value value;
    size_t size;
};

/* The committed offset of one topic partition. value is NULL while the first write is in flight. */
struct group_slot {
    struct list node; /* in entry.slots */
    struct slice key; /* partition (4 bytes), then the topic's name; its bytes follow */
    struct group_value *value;
    int64_t log_offset;   /* offset of the log record that holds value */
    unsigned pending;     /* writes in flight, plus pending transactional offsets */
    struct list promises; /* of group_promise.slot_node, including those in flight */
    size_t size;
};

/* A pending offset of an open transaction; it takes effect if the transaction commits. */
struct group_promise {
    struct list node; /* in partition.promises, or unlinked */
    struct list slot_node;
    struct group_entry *entry;
    struct group_slot *slot;
    struct group_value *value;
    int64_t producer_id;
    int64_t log_offset; /* of its record; -1: not written */
};

/* The durable state of one record of a consumer, share or streams group (fact.c). */
struct group_fact {
    struct list node;   /* in entry.fact_list */
    struct slice key;   /* its bytes follow */
    struct slice value; /* durable; separately allocated; null while the first write is in flight */
    int64_t log_offset;
    unsigned pending; /* writes in flight */
    size_t size;
};

struct groups {
    struct group_env env;
    struct consumer_env consumer_env;
    struct group_changes changes;
    bool can_upgrade; /* group.consumer.migration.policy */
    bool can_downgrade;
    struct core *core;
    struct map by_id;
    struct statelog log;
    struct group_above above;
    struct map creations;      /* topic name -> struct group_topic_creation */
    uint64_t rewrite_size_min; /* GROUP_REWRITE_SIZE_MIN */
    unsigned rewrite_again_ms; /* GROUP_REWRITE_AGAIN_MS */
    unsigned long rewrites;    /* number of completed rewrites */
    /* write.c: free list */
    struct list writes;
    size_t write_count;
};

static inline struct group_partition *group_partition_at(const struct groups *groups,
                                                         uint32_t index)
{
    return CONTAINER_OF(statelog_partition_at(&groups->log, index), struct group_partition, log);
}

/* --- coordinator.c --- */
/* On core 0. */
struct groups *group_coordinator(struct core *core);
void group_coordinator_now(struct groups *groups);
/* Kafka's name of the group type. */
const char *group_coordinator_kind_name(enum group_kind kind);

/* --- entry.c --- */
enum group_kind group_entry_kind(const struct group_entry *entry);
/* Whether the entry's consumer, share or streams group must be rebuilt from its records. */
bool group_entry_is_broken(const struct group_entry *entry);
struct group_entry *group_entry_find(struct groups *groups, struct slice id);
/* Answers the calls that wait until the classic group's writes are durable. */
void group_entry_left(struct group_entry *entry, enum err err);
void group_entry_free(struct group_entry *entry);
/* Whether a member subscribes to the topic; unreadable subscriptions do not count. */
bool group_entry_is_subscribed(const struct group_entry *entry, struct slice topic);
/* Like group_entry_is_subscribed(), but caches the results in the map `topics`. The map starts
 * empty, and its keys point to the slices that were passed as topic. */
bool group_entry_is_subscribed_once(const struct group_entry *entry, struct map *topics,
                                    struct slice topic);
/* Creates an empty consumer group. Returns NULL if out of memory. */
struct group_consumer *group_entry_consumer_new(struct group_entry *entry);
/* The same for a streams group. */
struct group_streams *group_entry_streams_new(struct group_entry *entry);

/* --- slot.c --- */
struct group_slot *group_slot_find(const struct group_entry *entry, struct slice topic,
                                   int32_t partition);
struct group_slot *group_slot_get(struct group_entry *entry, struct slice topic, int32_t partition);
int32_t group_slot_partition(const struct group_slot *slot);
struct slice group_slot_topic(const struct group_slot *slot);
struct group_value *group_slot_value_new(struct group_entry *entry,
                                         const struct offsets_value *value);
void group_slot_value_free(struct group_entry *entry, struct group_value *value);
/* Takes ownership of the value (NULL for a tombstone), and drops it if it is older than the current
 * one. */
void group_slot_set(struct group_entry *entry, struct group_slot *slot,
                    struct group_value *take_value, int64_t log_offset);
/* Whether the offset is obsolete: its topic was deleted, or deleted and re-created. */
bool group_slot_is_void(const struct group_entry *entry, const struct group_slot *slot);
/* Frees a slot without value and without writes in flight. */
void group_slot_tidy(struct group_entry *entry, struct group_slot *slot);
void group_slot_free(struct group_entry *entry, struct group_slot *slot);

/* --- write.c: batches of records for the log --- */
struct group_append;
/* Starts a write, or returns NULL if out of memory. The entry is kept until the write completes. */
struct group_append *group_write_new(struct group_entry *entry);
/* Like group_write_new(), for offset commits outside transactions. The write shares a batch with
 * other writes of the partition until the journal takes the batch. Send the write, or drop it while
 * it is empty, before starting any other write of the partition. */
struct group_append *group_write_gather(struct group_entry *entry);
/* Drops gathered writes that were not sent, without calling done. */
void group_write_stop(struct groups *groups);
/* All records added from now on belong to the commit's transaction. */
void group_write_transactional(struct group_append *write,
                               const struct group_offset_commit *commit);
/* Adds an offset, or its tombstone if value is NULL. */
enum err group_write_offset(struct group_append *write, struct slice topic, int32_t partition,
                            const struct offsets_value *value);
enum err group_write_group(struct group_append *write, bool proposed);
enum err group_write_tombstone(struct group_append *write);
/* Whether the write already has a record of the classic group. A write can hold only one. */
bool group_write_has_group(const struct group_append *write);
/* Adds a consumer group record; value null: a tombstone. */
enum err group_write_fact(struct group_append *write, enum consumer_fact kind, struct slice name,
                          struct slice value);
/* Adds the group's durable metadata again, for a rewrite. */
enum err group_write_kept(struct group_append *write);
size_t group_write_size(const struct group_append *write);
/* Sends the write and frees it. done, which may be NULL, is called once after the offsets are in
 * effect, and never synchronously. */
void group_write_send(struct group_append *take_write, void (*done)(void *arg, enum err err),
                      void *arg);
void group_write_drop(struct group_append *take_write);
bool group_write_is_empty(const struct group_append *write);
/* Frees the free list. */
void group_write_deinit(struct groups *groups);
/* Implements group_env.write. */
enum err group_write_machine(struct group_env *env, struct group *group,
                             const struct group_write *write);

/* --- promise.c --- */
/* Takes ownership of the value. Returns NULL if out of memory or budget; the value is then freed
 * and the slot is kept. */
struct group_promise *group_promise_new(struct group_entry *entry, struct group_slot *slot,
                                        struct group_value *take_value, int64_t producer_id);
/* Call when the pending offset's record is durable. It replaces the producer's older pending offset
 * for the same slot. */
void group_promise_written(struct group_promise *promise, int64_t log_offset);
/* Frees the pending offset, and its slot if unused. */
void group_promise_free(struct group_promise *promise);
void group_promise_free_all(struct group_partition *partition);
/* Like group_promise_end(), while the partition loads. */
void group_promise_settle(struct group_partition *partition, int64_t producer_id, bool commit);
/* Whether any pending offset has its record below offset. */
bool group_promise_is_before(const struct group_partition *partition, int64_t offset);

/* --- load.c --- */
/* These two functions implement statelog_ops.record and statelog_ops.loaded. */
enum err group_load_record(struct statelog_partition *log, const struct batch_header *header,
                           const struct record *record);
void group_load_end(struct statelog_partition *log, enum err err);
/* Implements statelog_ops.lost. */
void group_load_lost(struct statelog_partition *log);
/* Frees the state of a partition that another node now leads, once no write is in flight. */
void group_load_leave(struct group_partition *partition);
/* Rebuilds the group, which is not in memory, from its durable records. */
enum err group_load_entry(struct group_entry *entry);

/* --- fact.c --- */
/* Finds or creates the entry for a state record. Returns NULL if out of memory. */
struct group_fact *group_fact_get(struct group_entry *entry, enum consumer_fact kind,
                                  struct slice name);
/* Finds a record of a kind that has no name. Returns NULL if there is none. */
const struct group_fact *group_fact_find(const struct group_entry *entry, enum consumer_fact kind);
/* Takes ownership of the value (null for a tombstone), and drops it if it is older than the current
 * one. */
void group_fact_set(struct group_entry *entry, struct group_fact *fact, struct slice take_value,
                    int64_t log_offset);
void group_fact_tidy(struct group_entry *entry, struct group_fact *fact);
void group_fact_free_all(struct group_entry *entry);
enum consumer_fact group_fact_kind(const struct group_fact *fact);
struct slice group_fact_name(const struct group_fact *fact);

/* --- turn.c --- */
void group_turn_init(struct group_entry *entry);
/* Returns the batch that is being filled, or NULL if out of memory. */
struct group_append *group_turn_write(struct group_entry *entry);
bool group_turn_is_idle(const struct group_entry *entry);
/* Stops all further writes and fails the waiting calls with err. */
void group_turn_stop(struct group_entry *entry, enum err err);
/* Implements consumer_env.record. */
enum err group_turn_record(struct consumer_env *env, void *owner, enum consumer_fact fact,
                           struct slice name, struct slice value);

/* --- beat.c --- */
/* A heartbeat for a consumer, share or streams group. */
struct group_beat_job {
    struct broker_call *call;
    struct slice group_id;
    enum group_kind kind;
    bool joins;        /* the member epoch is 0, which may create the group */
    bool is_blocked;   /* the call gets ERR_LOADING for now */
    const char *title; /* begins the error message if the group does not exist */
    /* Makes the entry a group of this kind. ERR_NOT_FOUND: it cannot become one. */
    enum err (*begin)(struct group_entry *entry, struct broker_call *call);
    /* Passes the call to the entry's state machine. */
    enum err (*apply)(struct group_entry *entry, struct broker_call *call);
};
/* Finds or creates the group, applies the heartbeat, and answers when its records are durable. If
 * the call is parked while the partition loads, its serve function runs again. */
void group_beat_run(struct core *core, const struct group_beat_job *job);
/* Returns true, and sets the call's error message, if one of a heartbeat's ids or names is too long
 * for a record. */
bool group_beat_is_oversized(struct broker_call *call, const struct slice *names, size_t count);
/* Initializes the state that consumer, share and streams groups have in common, such as
 * consumer_env. */
void group_beat_init(struct groups *groups);
/* Converts the group to a classic group, if allowed, after the last member with the consumer
 * protocol has left. */
void group_beat_downgrade(struct group_entry *entry);
/* Handles a JoinGroup for a consumer group. Returns true if the call was served here. */
bool group_beat_join(struct group_entry *entry, struct group_join *join);
/* Deletes a consumer or streams group, which has no members, and its records. */
enum err group_beat_delete(struct group_entry *entry);

/* --- share.c --- */
/* Implements consumer_env.share_begin. */
enum err group_share_begin(struct consumer_env *env, void *owner, const struct group_part *parts,
                           size_t count);

/* --- streams.c --- */
struct group_streams_config group_streams_config(struct core *core, struct slice group_id);

/* --- internal_topics.c --- */
/* Creates the internal topics that the group's topology lacks. The heartbeat response reports
 * failures. */
void group_internal_topics_create(struct group_entry *entry, struct streams_heartbeat *beat);
void group_internal_topics_stop(struct groups *groups);

/* --- rewrite.c --- */
void group_rewrite_init(struct group_partition *partition);
void group_rewrite_stop(struct group_partition *partition);
/* Starts a rewrite if the log is much larger than its live records. In a cluster the log can hold
 * records that this node does not understand, so only compaction cleans it. */
void group_rewrite_consider(struct group_partition *partition);
/* Stores the group's newest durable metadata, unless it is older than the current one. take_kept is
 * separately allocated, or null for a deletion. */
void group_rewrite_keep(struct group_entry *entry, struct slice take_kept, int64_t log_offset);
