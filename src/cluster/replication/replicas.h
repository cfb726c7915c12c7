// One core's replicas of cluster partitions: their logs and their leaders.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/metadata/image.h"
#include "cluster/replication/dirty.h"
#include "cluster/replication/load.h"
#include "cluster/replication/marks.h"
#include "cluster/replication/purges.h"
#include "cluster/replication/repairs.h"
#include "lib/base/map.h"
#include "store/log/store_remote.h"
#include "store/replica.h"
#include "store/reserve.h"

struct cluster_replicas; /* one for each core; see homes.h */
struct cluster_home;
struct cluster_fetch_session;
struct cluster_isr;
struct cluster_leaders;
struct cluster_throttle;

/* A stream's side log is a replica of its own, under the key of this partition. The metadata of
 * partition 0 applies to it. */
#define CLUSTER_SIDE_PARTITION STORE_REPLICA_SIDE_PARTITION

/* A truncation or restart of a follower's log. */
struct cluster_truncation {
    int64_t offset;
    bool is_restart;
    bool is_waiting;    /* for the log's reader */
    store_done_fn done; /* gets the replica; NULL if no truncation is in progress */
};

/* The records that a leader lets its followers fetch before they are durable (offer.h). */
struct cluster_offer {
    int64_t end;
    int32_t epoch;  /* the leader epoch in which followers may rely on them */
    bool can_yield; /* the metadata has log directories, through which a leader hands over */
};

struct cluster_replica {
    struct cluster_replicas *set;
    struct store_log_key key;
    struct cluster_replica *partner; /* a stream's other log, or NULL */
    uint8_t bytes[20];               /* the encoded key, for the map */
    struct store_log *log;           /* NULL until the replica is in the catalogue */
    struct store_log *coming;        /* holds the log until the replica is in the catalogue */
    bool may_spread;                 /* its catalogue entry allows it a home other than core 0 */
    bool has_failed;                 /* the last attempt to put it into the catalogue has failed */
    bool must_store;                 /* the next attempt has not begun */
    bool is_left_over;               /* the log was deleted, but its catalogue entry remains */
    int32_t leader;                  /* -1 if there is none */
    int32_t leader_epoch;
    bool is_assigned;  /* the metadata assigns it here; false until that is loaded */
    bool was_assigned; /* assigned at some time since startup */
    /* Set by log_dirs.c. The replica is not fetched while the metadata names a former disk. */
    bool awaits_directory;
    bool is_verified; /* recovery.c: the replica may lead, as far as its records are concerned */
    bool yields;      /* see cluster_log_dirs_yield() */
    bool must_go;
    bool is_deleted; /* with must_go: its topic was deleted; otherwise the replica is a stray */
    struct store_log_config config; /* log settings while this node is a follower */
    struct cluster_load load;
    struct cluster_mark mark;
    struct cluster_purges purges;
    struct cluster_repair repair;
    struct cluster_truncation truncation;
    bool is_read; /* a follower's log is lent to a reader, until cluster_replicas_release() */
    struct core_task *reader; /* with is_read, unless a stream reads: is posted after each change */
    bool is_in_sync;          /* the metadata has this node in the ISR */
    /* cluster/replication/reserve.c; not of a side log */
    bool is_missed; /* it is outside an ISR that is smaller than min.insync.replicas */
    enum store_reserve_claim claim;
    /* cluster/replication/throttle.c: NULL unless the topic lists this replica for that role */
    struct cluster_throttle *leader_throttle;
    struct cluster_throttle *follower_throttle;
    /* cluster/replication/fetcher.c */
    unsigned in_flight;                          /* pending appends and truncations */
    struct cluster_fetch_session *fetch_session; /* the session that waits for that I/O, or NULL */
    int32_t ahead_epoch;   /* leader epoch in which it may fetch ahead, or -1 */
    bool is_out_of_range;  /* the fetch offset is outside the leader's log */
    bool is_behind_disk;   /* with is_out_of_range: only the bucket has the next records */
    int64_t leader_start;  /* with is_behind_disk: the start of the leader's whole log */
    int16_t refusal;       /* Kafka error code in the leader's last response */
    uint64_t retry_ns;     /* no Fetch is sent before this time */
    unsigned refusals;     /* consecutive errors from the leader */
    int64_t leader_end;    /* the leader's reported high watermark; -1 if unknown */
    int64_t round;         /* the last read round that the leader has announced in this epoch */
    uint64_t caught_up_ns; /* when the replica was last caught up; 0 if never */
    enum err err;          /* result of the last attempt */
    /* The epoch whose leader has found no divergence, or -1 after a failed Fetch. Not of streams.
     */
    int32_t confirmed_epoch;
    /* cluster/replication/tails.c */
    struct cluster_span tail_copied; /* the records that the next truncation may remove */
    enum err tail_err;               /* of the last copy */
    /* cluster/replication/leaders.c */
    /* NULL unless this node leads, or has led and cluster_replicas_return() is still to come */
    struct cluster_isr *isr;
    struct cluster_leaders *leaders;
    void *holder;             /* the object that serves the partition, or NULL */
    struct list waiting_node; /* linked while the leader waits for an in-sync follower */
    unsigned handovers;       /* for lack of followers, since it was last with them in the ISR */
    bool is_in_request;       /* included in the current AlterPartition request */
    bool is_awaited;          /* leadership starts when pending I/O completes */
    bool awaits_bucket;       /* see cluster_tiered_holds() */
    struct cluster_offer offer;
};

static inline bool cluster_replicas_is_side(const struct cluster_replica *replica)
{
    return replica->key.partition == CLUSTER_SIDE_PARTITION;
}

/* Returns the partition in the metadata to which the replica belongs. */
static inline int32_t cluster_replicas_index(const struct cluster_replica *replica)
{
    return cluster_replicas_is_side(replica) ? 0 : (int32_t)replica->key.partition;
}

/* Returns false if the catalogue entry is not that of a replica. */
bool cluster_replicas_entry_read(struct slice key, struct slice value,
                                 struct store_log_key *out_log, bool *out_may_spread);
/* Loads the home's replicas of earlier runs. */
enum err cluster_replicas_open(struct cluster_home *home, struct store *store,
                               struct cluster_replicas **out);
/* Accepts NULL. */
void cluster_replicas_close(struct cluster_replicas *replicas);
/* Sets the callback for when a replica becomes ready or is removed. NULL unsets it. */
void cluster_replicas_watch(struct cluster_replicas *replicas, void (*on_change)(void *arg),
                            void *arg);
/* Sets the source of topic settings (cluster_options.log_config). Call before any update. */
typedef bool (*cluster_log_config_fn)(struct core *core, const struct cluster_image *image,
                                      struct slice topic, struct store_log_config *out);
void cluster_replicas_configure(struct cluster_replicas *replicas, cluster_log_config_fn fn);
/* Creates and removes replicas to match the image, which must be complete. Replicas that the image
 * omits are removed only if may_end is set, which means that the image is newer than any image of
 * an earlier run. dirty holds the partitions whose metadata has changed; the call adds the
 * partitions whose replicas have changed. */
void cluster_replicas_update(struct cluster_replicas *replicas, const struct cluster_image *image,
                             bool may_end, struct cluster_dirty *dirty);
/* Core 0: returns the stored broker epoch, under which all acknowledged records are on disk, or -1.
 */
int64_t cluster_replicas_epoch(const struct cluster_replicas *replicas);
/* Stores a broker epoch; call it until cluster_replicas_epoch() returns that epoch. Returns true if
 * the write is already pending, false if this call started it (first attempt or retry). */
bool cluster_replicas_epoch_store(struct cluster_replicas *replicas, int64_t epoch);
/* Whether the disk is too full to accept records. */
bool cluster_replicas_lack_space(const struct cluster_replicas *replicas);
bool cluster_replicas_are_stalled(const struct cluster_replicas *replicas); /* by their disk */
/* Returns the bytes of all replicas that have become strays since startup, on any core. */
uint64_t cluster_replicas_strayed(const struct cluster_replicas *replicas);
/* Returns NULL if there is no such replica. */
struct cluster_replica *cluster_replicas_find(const struct cluster_replicas *replicas,
                                              const struct store_log_key *key);
/* Iterates over all replicas. Start with *position 0; returns NULL at the end. */
struct cluster_replica *cluster_replicas_next(const struct cluster_replicas *replicas,
                                              size_t *position);
/* Like cluster_replicas_next(), for the replicas in a dirty set. */
struct cluster_replica *cluster_replicas_next_of(const struct cluster_replicas *replicas,
                                                 const struct cluster_dirty *dirty,
                                                 size_t *position);
/* Call when I/O on the replica completes. Once it is idle, a deferred removal or takeover runs. */
void cluster_replicas_rest(struct cluster_replica *replica);
/* Schedules an on_change call; the following update processes this replica. */
void cluster_replicas_changed(const struct cluster_replica *replica);
/* Schedules another on_change call soon; the following update processes all replicas. */
void cluster_replicas_recheck(struct cluster_replicas *replicas);
/* Gives back the log of a partition that this node has led; the caller must not use it
 * afterwards. */
void cluster_replicas_return(struct cluster_replica *replica);
/* Like cluster_replicas_return(), after the reactor has stopped. */
void cluster_replicas_drop(struct cluster_replica *replica);
/* Truncates or restarts a follower's log as soon as it has no reader, and corrects its marks. The
 * caller counts the operation in in_flight. */
void cluster_replicas_truncate(struct cluster_replica *replica, int64_t offset, bool is_restart,
                               store_done_fn done);

/* The same for store_remote_resume(). The replica must have no reader. */
void cluster_replicas_resume(struct cluster_replica *replica, store_done_fn done);

/* --- Streams --- */

/* Gives partition 0 of the topic a side log whenever it has a replica here. Returns false if out of
 * memory. */
NODISCARD bool cluster_replicas_claim(struct cluster_replicas *replicas, const struct uuid *topic);
void cluster_replicas_unclaim(struct cluster_replicas *replicas, const struct uuid *topic);
/* Sets the callback for any change to the role, marks or logs of a stream. It must only schedule
 * work. NULL unsets it. */
typedef void (*cluster_stream_fn)(void *arg, const struct uuid *topic);
void cluster_replicas_watch_streams(struct cluster_replicas *replicas, cluster_stream_fn fn,
                                    void *arg);
/* Calls that callback if the replica belongs to a stream, and posts the task of any other reader.
 */
void cluster_replicas_stream_changed(const struct cluster_replica *replica);
/* Whether the log of a follower may have a reader, who sets is_read. When that changes, the reader
 * must call cluster_replicas_release() soon, because other work waits for it. */
bool cluster_replicas_is_readable(const struct cluster_replica *replica, int32_t node_id);
/* The same for a reader that serves Kafka's consumers, below the high watermark (invariant 31). */
bool cluster_replicas_may_serve(const struct cluster_replica *replica);
void cluster_replicas_release(struct cluster_replica *replica);
