// Coordinator state in an internal topic: creates the topic, loads it, appends to it.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/cluster.h"
#include "record/build.h"

/* A statelog is an internal, compacted topic that holds the state of one coordinator. The newest
 * record of a key counts; the coordinator gives keys and values their meaning.
 *
 * 1. A coordinator embeds one struct statelog. All functions run on the core that was given to
 *    statelog_init, and calls are served there.
 * 2. A call asks statelog_enter or statelog_enter_all before it looks at state. STATELOG_GO: the
 *    state is in memory. STATELOG_WAIT: the call is parked and will be served again from its
 *    beginning (call->serve), or it was finished with an error; the caller returns at once.
 * 3. The first call that may create the topic does so. The first call that needs a partition loads
 *    it: ops.record gets each record in the order of the log, then ops.loaded is called once, then
 *    the parked calls are served. After an error ops.loaded forgets the partition's state, parked
 *    calls end with ERR_LOADING, and the next call loads the partition again.
 * 4. Limits: STATELOG_CALLS_MAX calls are parked for a partition, and as many for the topic; each
 *    for at most ops.wait_ms while partitions are loaded. Beyond a limit: ERR_LOADING.
 * 5. A record counts when it is durable: when the call of its append ends without an error.
 *    statelog_append takes one record; batch.h lets many writers share a batch.
 * 6. Once found, the topic stays, and the number of its partitions does not change.
 *
 * At a member of a cluster the log is shared, if ops.lost is there: the topic is the cluster's, and
 * this node has the state of the partitions that it leads. Then:
 * 7. A call for a partition that another node leads ends with ERR_MOVED, and so do calls that are
 *    parked when the partition moves away. Nobody creates the topic here.
 * 8. ops.lost tells that a loaded partition has moved away: its state serves nobody any more. When
 *    nothing of it is under way the coordinator calls statelog_left, and the state may be loaded
 *    anew. A partition that moves away while it is loaded ends with ops.loaded and ERR_MOVED.
 * 9. A record counts when all replicas in sync have it. The log is cleaned by compaction alone. */

/* Limit on a batch, and so on a record. */
#define STATELOG_BATCH_SIZE_MAX 8388608
#define STATELOG_CALLS_MAX      65536
/* How long a record waits for replicas in sync: one that is gone leaves them long before. */
#define STATELOG_APPEND_NS UINT64_C(3600000000000)

enum statelog_load {
    STATELOG_UNLOADED,
    STATELOG_LOADING,
    STATELOG_LOADED,
    STATELOG_LEAVING, /* between ops.lost and statelog_left */
};
enum statelog_way { STATELOG_GO, STATELOG_WAIT };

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
    bool is_lost; /* it moved away while it was loaded */
    /* A reference, of a shared log: where this node leads the partition; NULL: it does not. */
    const struct broker_topic *topic;
    struct statelog_queue parked;
    struct broker_read read; /* while loading; then read.offset is the end of what was read */
    uint64_t read_bytes;     /* of the batches read */
    uint64_t damage; /* fingerprint of the offsets that the loading skipped; 0: it skipped none */
    void (*read_done)(struct statelog_partition *partition, enum err err);
    struct statelog_batch *gather; /* records of this turn (batch.h), or NULL */
};

struct statelog_ops {
    const char *topic;
    const char *what;          /* the content, for messages: "group state" */
    const char *segment_bytes; /* segment.bytes of the topic */
    size_t partition_size;     /* size of the coordinator's partition struct */
    unsigned wait_ms;          /* limit on parking a call for one partition; 0: none */
    void (*init)(struct statelog_partition
                     *partition); /* initialises the coordinator's part, which is zeroed */
    /* Gets every record, also from open and aborted transactions and control batches. ERR_NO_MEMORY
     * ends the loading; other errors skip and log the record. */
    enum err (*record)(struct statelog_partition *partition, const struct batch_header *header,
                       const struct record *record);
    void (*loaded)(struct statelog_partition *partition, enum err err);
    /* May be NULL. All partitions are loaded, or one failed, or the topic does not exist. */
    void (*loaded_all)(struct statelog *log, enum err err);
    /* NULL: the topic is this node's own, at a member of a cluster, too. */
    void (*lost)(struct statelog_partition *partition);
    bool is_eager; /* partitions of a shared log are loaded as soon as this node leads them */
};

/* Gathered batches and free lists; private to batch.c. */
struct statelog_memory {
    struct list gathered; /* of statelog_batch.node: sent with the journal's next commit */
    struct store_gather gather;
    struct list batches;
    size_t batch_count;
    struct list rooms;
    size_t room_count;
    struct buf *places; /* memory for small batches; may be NULL */
    uint32_t places_used;
};

struct statelog {
    const struct statelog_ops *ops;
    struct core *core;
    const struct broker_topic *topic; /* a reference; NULL: not found or created yet */
    uint32_t partition_count;         /* 0: no topic */
    int32_t partition_count_new;      /* for creating the topic */
    uint8_t *partitions;              /* partition_count times ops->partition_size */
    struct statelog_queue parked;     /* calls that wait for the topic or for all partitions */
    bool is_creating;
    bool is_loading_all;
    bool is_loaded; /* all partitions */
    struct broker_topic_create create;
    struct broker_setting_pair settings[4];
    struct statelog_memory memory;
    struct broker_topic_listener listener; /* of a shared log */
    struct core_task renewal;              /* the topic has become another one */
};

/* partition_count: for creating the topic. */
void statelog_init(struct statelog *log, const struct statelog_ops *ops, struct core *core,
                   int32_t partition_count);
/* After the reactor has stopped and the coordinator has freed its partitions' contents. */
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
/* After ops.lost: nothing refers to the partition's state any more. */
void statelog_left(struct statelog_partition *partition);

/* The partition in which Kafka stores this key. */
uint32_t statelog_partition_of(struct slice key, uint32_t partition_count);

/* Waits for the state of key. *out_partition NULL with STATELOG_GO: the topic does not exist and
 * create is false. */
enum statelog_way statelog_enter(struct statelog *log, struct broker_call *call, struct slice key,
                                 bool create, struct statelog_partition **out_partition);
/* Waits for the state of all keys; log->topic NULL: the topic does not exist. */
enum statelog_way statelog_enter_all(struct statelog *log, struct broker_call *call, bool create);
/* Loads all partitions one by one, without a call; ends with ops.loaded_all. */
void statelog_load_all(struct statelog *log);

static inline int64_t statelog_offset(const struct batch_header *header,
                                      const struct record *record)
{
    return header->base_offset + record->offset_delta;
}

/* Appends one record. append is zeroed except call.done, which also gets every error and must
 * release append->batch.buf (may be NULL). */
void statelog_append(struct statelog *log, uint32_t partition, const struct build_record *record,
                     struct broker_append *append);

/* --- replay.c: for statelog.c only --- */
/* Reads the partition from its start, then calls read_done, never inside this call. */
void statelog_replay_start(struct statelog_partition *partition);
