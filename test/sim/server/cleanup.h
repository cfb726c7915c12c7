// Topics that drop records by design, and the model of what each partition may and must drop.
// SPDX-License-Identifier: Apache-2.0
//
// A partition has one client, which repeats each write until it succeeds and does nothing else
// meanwhile. The model therefore knows the whole log whenever that client reads.
#pragma once

#include "sim/server/kafka_admin.h"

#define CLEANUP_PARTITIONS_MAX 3
#define CLEANUP_OFFSETS_MAX    32768
#define CLEANUP_RECORDS_MAX    5          /* of a batch */
#define CLEANUP_KEYS_MAX       64         /* the last batch has this key, which no other has */
#define CLEANUP_UNLIMITED      3600000000 /* milliseconds or bytes that no history reaches */

enum cleanup_state { CLEANUP_MARKER, CLEANUP_OPEN, CLEANUP_ABORTED, CLEANUP_COMMITTED };

struct cleanup_record {
    enum cleanup_state state;
    uint32_t id; /* determines the value; 0: a tombstone */
    unsigned key;
    int64_t timestamp_ms;
    int64_t sent_ms;
    int64_t position; /* the size of all batches up to the end of its own */
};

struct cleanup_key {
    int64_t latest; /* the offset of its last committed record */
    int64_t purged; /* the leader has removed the key's tombstone at this offset */
};

struct cleanup_partition {
    struct cleanup_topic *topic;
    int32_t index;
    char name[24];
    unsigned route;
    struct cleanup_record records[CLEANUP_OFFSETS_MAX];
    struct cleanup_key keys[CLEANUP_KEYS_MAX + 1];
    int64_t end;       /* only markers follow */
    int64_t size;      /* of all batches that were ever stored */
    int64_t start;     /* as last reported */
    int64_t start_min; /* earlier records must be gone */
    int64_t start_max; /* earlier records may be gone */
    bool is_writing;   /* the log may have a batch that the model lacks */
    bool is_sealed;    /* the last batch is written, and has begun a segment */
    uint64_t served_at;
    const char *lack;   /* NULL once a scan of the sealed log has found nothing that must go */
    int32_t scan_epoch; /* the leader epoch in which that scan began */
};

struct cleanup_limits {
    int64_t ms;
    int64_t bytes;
};

struct cleanup_topic {
    struct sim *sim;
    const char *name;
    bool is_compacted;
    bool is_trimmed;
    bool has_transactions;
    bool is_final; /* the clients seal and scan their logs */
    bool is_deleted;
    unsigned key_count;
    int64_t segment_ms;
    int64_t tombstone_ms;         /* delete.retention.ms */
    int64_t lag_ms;               /* min.compaction.lag.ms */
    int64_t jitter_ms;            /* timestamps differ from the clock by up to this time */
    struct cleanup_limits limits; /* as last requested */
    struct cleanup_limits lowest; /* that any node may still apply */
    int64_t ahead_ms, behind_ms;  /* the most that a node's clock has differed from the clients' */
    struct admin admin;
    struct core_timer timer;
    struct cleanup_partition partitions[CLEANUP_PARTITIONS_MAX];
    int32_t partition_count;
};

#define CLEANUP_REQUIRE(partition, condition, format, ...)                                         \
    REQUIRE(&(partition)->topic->sim->site.world, condition, "%s " format, (partition)->name,      \
            __VA_ARGS__)

/* --- cleanup_model.c -------------------------------------------------------------------------- */

/* Returns the controller's state of the partition, or NULL on a single server. */
const struct model_partition *cleanup_replicas(const struct cleanup_partition *partition);
/* The result is valid until the next call. */
struct slice cleanup_value(uint32_t id);
/* Notes what the clocks, the settings and the replicas allow by now. */
void cleanup_update(struct cleanup_partition *partition);
/* Gives the records from this offset on, which are still open, their outcome. */
void cleanup_decide(struct cleanup_partition *partition, int64_t offset, enum cleanup_state state);
bool cleanup_may_lack(const struct cleanup_partition *partition, int64_t offset);
/* Whether compaction must finally remove the record from the sealed log. */
bool cleanup_is_garbage(const struct cleanup_partition *partition, int64_t offset);

/* These check what the current leader reports. */
void cleanup_start_check(struct cleanup_partition *partition, int64_t start);
void cleanup_gap_check(struct cleanup_partition *partition, int64_t offset);
void cleanup_record_check(struct cleanup_partition *partition, const struct batch_header *header,
                          const struct record *record, bool is_aborted);

/* Returns NULL if the files of this node follow the sealed or deleted log. */
const char *cleanup_disk_lack(const struct cleanup_partition *partition, struct member *member);

/* --- cleanup_client.c ------------------------------------------------------------------------- */

void cleanup_client_start(struct cleanup_partition *partition);
