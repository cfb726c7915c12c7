// Coordinator state in an internal topic: creates the topic, loads it, appends to it.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/cluster.h"
#include "lib/record/build.h"

/* A statelog is an internal, compacted topic that holds the state of one coordinator. The newest
 * record of each key is the current value; the coordinator defines what keys and values mean.
 *
 * 1. A coordinator embeds one struct statelog. All functions run on the core that was given to
 *    statelog_init, and calls are served there.
 * 2. A call must pass statelog_enter or statelog_enter_all before it accesses state. STATELOG_GO:
 *    the state is in memory. STATELOG_WAIT: the call is parked and will be served again from its
 *    beginning (call->serve), or it was finished with an error; the caller returns at once.
 * 3. The first call that may create the topic does so. The first call that needs a partition loads
 *    it: ops.record gets each record in log order, then ops.loaded is called once, then the parked
 *    calls are served. After an error ops.loaded discards the partition's state, parked calls end
 *    with ERR_LOADING, and the next call loads the partition again.
 * 4. Limits: at most STATELOG_CALLS_MAX calls are parked per partition, and as many for the topic,
 *    each for at most ops.wait_ms while partitions load. Beyond a limit: ERR_LOADING.
 * 5. A record takes effect when it is durable, that is, when its append completes without error.
 *    statelog_append writes one record; batch.h lets many writers share a batch.
 * 6. Once found, the topic stays, and its partition count does not change.
 *
 * On a cluster member the log is shared if ops.lost is set: the topic is a cluster topic, and this
 * node holds the state of the partitions that it leads. In that case:
 * 7. A call for a partition that another node leads ends with ERR_MOVED, as do calls that are
 *    parked when leadership moves away. The statelog does not create the topic.
 * 8. ops.lost reports that leadership of a loaded partition has moved away; its state must no
 *    longer be served. Once no operation on it is pending, the coordinator calls statelog_left, and
 *    the state may be loaded again. If leadership moves during loading, ops.loaded is called with
 *    ERR_MOVED.
 * 9. A record takes effect when all in-sync replicas have it. Only compaction cleans the log. */

/* Limit on a batch, and so on a record. */
#define STATELOG_BATCH_SIZE_MAX 8388608
#define STATELOG_CALLS_MAX      65536
/* Timeout for replicating a record. A failed replica leaves the ISR long before it expires. */
#define STATELOG_APPEND_NS UINT64_C(3600000000000)

enum statelog_load {
    STATELOG_UNLOADED,
    STATELOG_LOADING,
    STATELOG_LOADED,
    STATELOG_LEAVING, /* between ops.lost and statelog_left */
};
enum statelog_entry_result { STATELOG_GO, STATELOG_WAIT };

struct statelog_queue {
    struct list calls; /* of broker_call.node */
    size_t count;
    struct core_timer timer; /* while calls wait for partitions */
};

/* The first member of the coordinator's partition struct. */
struct statelog_partition {
    struct statelog *statelog;
    uint32_t index;
    enum statelog_load load;
    bool is_lost; /* leadership moved away during loading */
    /* For a shared log: a reference to the topic while this node leads the partition, else NULL. */
    const struct broker_topic *topic;
    struct statelog_queue parked;
    /* used for loading; afterwards read.offset is the end of the loaded log */
    struct broker_read read;
    uint64_t read_bytes; /* total size of the batches read */
    uint64_t damage;     /* fingerprint of the offsets skipped while loading; 0 if none */
    void (*read_done)(struct statelog_partition *partition, enum err err);
    struct statelog_batch *gather; /* records of this turn (batch.h), or NULL */
};

struct statelog_ops {
    const char *topic;
    const char *what;          /* the content, for messages: "group state" */
    const char *segment_bytes; /* segment.bytes of the topic */
    size_t partition_size;     /* size of the coordinator's partition struct */
    unsigned wait_ms;          /* limit on parking a call for one partition; 0: no limit */
    /* Initializes the coordinator's part, which is zeroed. */
    void (*init)(struct statelog_partition *partition);
    /* Gets every record, also from open and aborted transactions and control batches. ERR_NO_MEMORY
     * ends the loading; other errors skip and log the record. */
    enum err (*record)(struct statelog_partition *partition, const struct batch_header *header,
                       const struct record *record);
    void (*loaded)(struct statelog_partition *partition, enum err err);
    /* Called when all partitions are loaded, one has failed to load, or the topic does not exist.
     * May be NULL. */
    void (*loaded_all)(struct statelog *log, enum err err);
    /* Called when leadership of a loaded partition has moved away (rule 8). If NULL, the topic is
     * local even on a cluster member. */
    void (*lost)(struct statelog_partition *partition);
    bool is_eager; /* partitions of a shared log are loaded as soon as this node leads them */
};

/* Gathered batches and free lists; private to batch.c. */
struct statelog_memory {
    struct list gathered; /* of statelog_batch.node: sent with the journal's next commit */
    struct store_gather gather;
    struct list batches;
    size_t batch_count;
    struct list builders;
    size_t builder_count;
    struct buf *small_buf; /* memory for small batches; may be NULL */
    uint32_t small_buf_used;
};

struct statelog {
    const struct statelog_ops *ops;
    struct core *core;
    const struct broker_topic *topic; /* a reference; NULL until found or created */
    uint32_t partition_count;         /* 0 if there is no topic */
    int32_t partition_count_new;      /* for creating the topic */
    uint8_t *partitions;              /* partition_count times ops->partition_size */
    struct statelog_queue parked;     /* calls that wait for the topic or for all partitions */
    bool is_creating;
    bool is_loading_all;
    bool is_loaded; /* all partitions are loaded */
    struct broker_topic_create create;
    struct broker_setting_pair settings[4];
    struct statelog_memory memory;
    struct broker_topic_listener listener; /* used by a shared log */
    struct core_task renewal;              /* runs when the topic has been replaced */
};

/* partition_count is used when creating the topic. */
void statelog_init(struct statelog *log, const struct statelog_ops *ops, struct core *core,
                   int32_t partition_count);
/* Call after the reactor has stopped and the coordinator has freed its partitions' contents. */
void statelog_deinit(struct statelog *log);

static inline struct statelog_partition *statelog_partition_at(const struct statelog *log,
                                                               uint32_t index)
{
    return (struct statelog_partition *)(void *)(log->partitions +
                                                 index * log->ops->partition_size);
}
static inline const struct broker_topic *statelog_topic(const struct statelog_partition *partition)
{
    return partition->topic ? partition->topic : partition->statelog->topic;
}
bool statelog_is_shared(const struct statelog *log);
/* Call after ops.lost, once nothing refers to the partition's state. */
void statelog_left(struct statelog_partition *partition);

/* The partition in which Kafka stores this key. */
uint32_t statelog_partition_of(struct slice key, uint32_t partition_count);

/* Waits for the state of key. With STATELOG_GO, *out_partition is NULL if the topic does not exist
 * and create is false. */
enum statelog_entry_result statelog_enter(struct statelog *log, struct broker_call *call,
                                          struct slice key, bool create,
                                          struct statelog_partition **out_partition);
/* Waits for the state of all keys. log->topic is NULL if the topic does not exist. */
enum statelog_entry_result statelog_enter_all(struct statelog *log, struct broker_call *call,
                                              bool create);
/* Loads all partitions one by one, without a call; ends with ops.loaded_all. */
void statelog_load_all(struct statelog *log);

static inline int64_t statelog_offset(const struct batch_header *header,
                                      const struct record *record)
{
    return header->base_offset + record->offset_delta;
}

/* Appends one record. The caller zeroes append and sets call.done. Every error is reported to done,
 * which must release append->batch.buf (it may be NULL). */
void statelog_append(struct statelog *log, uint32_t partition, const struct build_record *record,
                     struct broker_append *append);

/* --- replay.c: for statelog.c only --- */
/* Reads the partition from its start, then calls read_done, never inside this call. */
void statelog_replay_start(struct statelog_partition *partition);
