// Tiered storage for the logs of a store.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/log/store_log.h"
#include "store/tier/tier_keys.h"
#include "store/tier/tier_pool.h"

struct store;
struct tier;

struct tier_options {
    struct store *store;
    struct tier_pool *pool;
    struct tier_keys *keys;     /* they must outlive the room */
    struct tier_ledger *ledger; /* likewise */
    /* Called on core 0 with a job that will write. It sets the stamp and calls tier_pool_forward().
     * Without it, objects have the names of release 0.4. */
    void (*stamp)(void *arg, struct tier_job *job);
    uint64_t writer; /* of this process; 0 without stamps */
    bool is_key_new; /* earlier objects may have another key, so each log looks for them */
    /* These two are as in the options of the pool's clients. Retention waits during a hold. */
    _Atomic bool *is_held;
    int64_t trash_ms;
    int64_t before_ms; /* if positive, a restore undoes the trims since this time */
    /* Called once on core 0, when tiering first works with the key. May be NULL. */
    void (*key_used)(void *arg);
    void *arg;
    /* Whether replicas must not change the bucket or remove segments now. Any core. May be NULL. */
    bool (*is_halted)(struct core *core, struct diag *out_why);
    /* Appends the log's accepted losses, as in struct tier_scope. Any core. May be NULL. */
    void (*losses)(const struct core *core, const struct store_log_key *key, struct text *out);
};

/* Call before the store has its first log. It makes no request. */
enum err tier_open(const struct tier_options *options, struct tier **out);
/* Sets the cluster id with which this server owns restored logs. Call before the reactor runs. */
void tier_owner_set(struct tier *tier, const char *id);
/* While paused, tiered logs refuse appends with ERR_BUSY, and neither copy nor delete anything. A
 * pause begins before the first log, and may end on any core. */
void tier_pause(struct tier *tier, bool is_paused);
/* Call after tier_pool_stop(). Reads that wait get no callback. NULL is allowed. */
void tier_stop(struct tier *tier);
/* Call after reactor_close(). NULL is allowed. */
void tier_close(struct tier *tier);

/* The tiered logs of this node, as of at most a second ago. */
struct tier_status {
    uint64_t log_count;
    uint64_t failing_count;
    struct store_log_key failing; /* one of the failing logs */
    struct diag problem;          /* of that log */
};
/* On core 0. */
void tier_status(const struct tier *tier, struct tier_status *out);

struct tier_topic {
    struct uuid id;
    struct uuid stored; /* the id in its keys; differs from id if a cluster has restored it */
    bool is_deleted;
    bool has_ledger; /* see struct tier_owner */
    bool is_checked; /* tier_topic_check() has passed all partitions of the deleted topic */
    /* Of a deleted topic's partitions; the others count as 0. A restored backup has later ones. */
    const int32_t *epochs;
    uint32_t epoch_count;
};

/* The functions below are for jobs of the pool. */

/* Returns ERR_FENCED, described in diag, if another server has restored the topic. */
enum err tier_topic_check(const struct tier *tier, struct s3_client *client,
                          struct tier_topic *topic, struct diag *diag);
/* Adds the stamps of all the topic's objects to `seen`. */
enum err tier_topic_stamps(struct s3_client *client, const struct uuid *stored,
                           struct tier_ledger *seen);
/* Of all the topic's objects with records. */
struct tier_extent {
    uint64_t size_bytes;
    int64_t oldest_ms; /* when the first was written; INT64_MAX if there is none */
};
enum err tier_topic_measure(struct s3_client *client, const struct uuid *stored,
                            struct tier_extent *out);
/* Returns ERR_NOT_FOUND if the ledger names no object of the topic. */
enum err tier_topic_find_named(struct tier_ledger *ledger, struct s3_client *client,
                               const struct uuid *stored);
/* Deletes the objects of a topic whose marker has aged. Returns ERR_AGAIN after 1,000 objects. */
enum err tier_topic_purge(struct s3_client *client, const struct uuid *stored, int64_t marked_ms);

/* While a key has this prefix, a cluster may have topics whose mappings are not written yet. */
#define TIER_RESTORES_DIR "restores/"
/* Sets topic->stored. With is_patient, it returns ERR_BUSY if a restore may still change that. */
enum err tier_topic_find(struct s3_client *client, struct tier_topic *topic, bool is_patient,
                         struct diag *diag);

/* Lets a new partition of a cluster continue the objects of an earlier topic, and takes them over.
 * It can be repeated. Partition 0 must be the last. */
struct tier_map {
    struct store_log_key key;
    struct uuid stored;
    /* out */
    bool is_new;
    int64_t first;
    int64_t end;
    uint64_t gap_count; /* as in struct store_remote_restore; only with is_new */
    struct diag gaps;
};
enum err tier_map(const struct tier *tier, struct s3_client *client, struct tier_map *map,
                  struct diag *diag);

/* Examines the objects of one partition, whichever node leads it, and changes nothing. */
struct tier_review {
    struct store_log_key key;
    bool may_be_mapped;
    int64_t expired_ms;      /* retention removes the objects that are older */
    int64_t retention_bytes; /* -1: no limit */
    struct slice losses;     /* as in struct tier_scope */
    /* out */
    int64_t first;
    int64_t end;
    uint64_t bytes;
    int64_t retained; /* the start after retention, as if no record were only on a disk */
    uint64_t expired_bytes;
    uint64_t trash_bytes;
    uint64_t problem_count;
    struct diag problem; /* the first one */
};
enum err tier_review(const struct tier *tier, struct s3_client *client, struct tier_review *review,
                     struct diag *diag);
