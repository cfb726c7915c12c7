// The protocol-neutral interface to topics and partitions.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/call.h"
#include "broker/origin.h"
#include "broker/topic_config.h"
#include "lib/base/arena.h"
#include "lib/base/list.h"
#include "lib/base/map.h"
#include "lib/base/uuid.h"
#include "store/store.h"

/* Calls are asynchronous and may be made on any core; done runs on the calling core. */
struct broker;
/* One per partition, the same pointer on every core; lives while a topic version or a call holds a
 * reference. */
struct broker_partition;

/* A store_lost_fn: rebuilds a lost topic's fact, with a name made of its id and retention.ms=-1. */
void broker_facts_lost(const struct store_lost *lost, struct text *out_key, struct text *out_value);
/* Like broker_facts_lost(), for a topic whose name and settings are known. Refused settings are
 * left out and reported to refused(). */
struct broker_setting_pair;
struct broker_authorizer_options;
struct broker_caller;
struct broker_table_kind;
struct broker_stream_config;
struct broker_topic_import {
    struct slice name;
    const struct broker_setting_pair *settings;
    size_t setting_count;
    void (*refused)(void *arg, struct slice topic, struct slice setting, const char *why);
    void *arg;
};
void broker_facts_import(const struct store_lost *lost, const struct broker_topic_import *topic,
                         struct text *out_key, struct text *out_value);

/* A module above the broker: its table of small durable entries and its state between open and
 * close. Hooks run on core 0; each may be NULL. */
struct broker_module {
    const struct broker_table_kind *table; /* broker/table.h; NULL: none */
    enum err (*open)(struct core *core);   /* all topics are loaded; the reactor does not run yet */
    void (*drain)(
        struct core *core); /* appends are now refused: finish the calls that wait for one */
    void (*close)(
        struct core *core); /* the reactor has stopped; also called if open failed or never ran */
};

struct broker_options {
    struct reactor *reactor;
    struct store *store;
    struct os *os;
    struct logger *logger;
    struct slice view_prefix; /* bindings below it are refused; copied; null: no reserved prefix */
    const char *data_dir;     /* for broker_space; copied; NULL: unknown */
    const struct broker_settings *settings; /* from the file and command line; copied */
    const struct broker_setting_pair
        *ignored; /* settings given there that have no effect; for display only */
    size_t idle_count;
    const struct broker_module *const
        *modules; /* in opening and closing order, NULL-terminated; or NULL: none */
    const struct broker_authorizer_options
        *authorizer; /* broker/authorizer.h; NULL: no authorizer */
    /* What signs delegation tokens, for the room of users; borrowed; null: there are none. */
    struct slice token_secret;
    struct slice
        mask_key; /* the secret of the masks' hash rules; borrowed; null if there is none */
    const struct uuid *cluster_id; /* used if the data folder has none; NULL: a random one */
};

/* Loads the catalogue's facts, creates topics and logs, and creates the cluster id if missing. Call
 * between store_open and reactor_run, on core 0's thread. ERR_CORRUPT: diag names the unreadable
 * fact. */
enum err broker_open(const struct broker_options *options, struct broker **out, struct diag *diag);
/* Refuses new appends and changes (ERR_CLOSED), finishes those in flight, then calls done. Runs on
 * core 0. */
void broker_drain(struct broker *broker, void (*done)(void *arg), void *arg);
/* After the reactor has stopped, before store_close and reactor_close. */
void broker_close(struct broker *broker);

struct broker *broker_of(const struct core *core);
/* 22 characters of base64url. */
const char *broker_cluster_id(const struct broker *broker);
int32_t broker_node_id(const struct broker *broker);
struct slice broker_token_secret(const struct broker *broker);
/* Settings in force on this core: the file's plus dynamic changes. Valid for this turn. */
const struct broker_settings *broker_settings_now(struct core *core);

/* --- Topics: each core has its own copy, updated by messages; pointers are valid for this turn or
 * while a reference is held. --- */
struct broker_topic {
    _Atomic uint32_t refs;
    struct uuid id;
    struct slice name;
    bool internal;
    uint32_t partition_count;
    struct broker_partition **partitions;
    const struct broker_topic_config *config; /* broker/topic_config.h: effective values */
    const struct broker_binding *binding;     /* broker/binding.h: nats.subjects; NULL: none */
    const struct broker_stream_config
        *stream_config; /* broker/stream_config.h: nats.stream; NULL: none */
    int64_t created_ms;
};

/* The topics that a call covers. A cluster member has two sets: its local topics and the cluster's.
 * A standalone node has only local topics, and every scope selects them. */
enum broker_scope {
    BROKER_SCOPE_LOCAL,
    BROKER_SCOPE_CLUSTER, /* the topics that Kafka clients and the coordinators see */
    BROKER_SCOPE_BOTH,    /* a cluster topic hides a local topic of the same name */
};

/* In a cluster topic, a partition is NULL unless this node leads it. */
const struct broker_topic *broker_topic_find(struct core *core, enum broker_scope scope,
                                             struct slice name);
const struct broker_topic *broker_topic_find_id(struct core *core, enum broker_scope scope,
                                                const struct uuid *id);
/* Whether this node is a cluster member and the cluster currently has the topic. */
bool broker_topic_is_in_cluster(struct core *core, const struct broker_topic *topic);
const struct broker_topic *broker_topic_ref(const struct broker_topic *topic);
void broker_topic_unref(const struct broker_topic *topic);
/* This core's topics in name order; start with NULL. Iteration may continue in a later turn, even
 * if topics changed. */
const struct broker_topic *broker_topic_after(struct core *core, enum broker_scope scope,
                                              struct slice name);
size_t broker_topic_count(struct core *core);
size_t broker_partition_count_total(struct core *core);

/* Called after each change of a topic on this core, before any client can see the change. before
 * and after are versions of one topic; NULL before: created; NULL after: deleted. */
struct broker_topic_listener {
    void (*changed)(struct broker_topic_listener *listener, const struct broker_topic *before,
                    const struct broker_topic *after);
    struct list node; /* list_remove() unsubscribes */
};
void broker_topic_listen(struct core *core, struct broker_topic_listener *listener);

struct broker_setting_pair {
    struct slice name;
    struct slice value; /* null: reset to the default */
};

struct topic_settings;
/* The invalid part of a topic's description. */
enum broker_topic_fault {
    BROKER_TOPIC_FAULT_NONE,
    BROKER_TOPIC_FAULT_NAME,
    BROKER_TOPIC_FAULT_PARTITIONS,
    BROKER_TOPIC_FAULT_REPLICAS,
    BROKER_TOPIC_FAULT_SETTINGS,
};

/* Creates a topic; done when it is durable and visible on every core. ERR_EXISTS, ERR_INVALID
 * (name, counts or settings: see diag and out_fault), ERR_LIMIT. Everything referenced stays valid
 * until done.
 * On a cluster member, any scope but BROKER_SCOPE_LOCAL has the controller create a cluster topic.
 * That uses only the name, the counts and the settings, and sets no out field. The result is ERR_OK
 * even if the wait for the topic to appear in this node's metadata times out. */
struct broker_topic_create {
    struct broker_call call;
    enum broker_scope scope;
    const struct broker_caller *caller; /* the controller authorizes it; NULL: anonymous. Only its
                                           principal must stay valid until done */
    struct slice name;
    int32_t partition_count;    /* -1: the default */
    int32_t replication_factor; /* -1: the default; more than the number of nodes: ERR_LIMIT */
    const struct broker_setting_pair *settings;
    size_t setting_count;
    bool validate_only;
    bool internal;
    bool is_by_node;       /* the controller authorizes this node instead of the caller */
    bool is_from_hook;     /* by the future hook (hook.h): nats.stream may be set */
    const struct uuid *id; /* an id that no topic has ever had; NULL: a random one */
    struct uuid out_id;
    int32_t out_partition_count;
    bool out_is_back; /* a topic of this name was deleted less than a minute ago */
    enum broker_topic_fault out_fault;
    struct topic_settings *out_settings; /* the resulting settings, with validate_only and ERR_OK */
};
void broker_topic_create(struct core *core, struct broker_topic_create *create);
/* Releases out_settings; required after validate_only. */
void broker_topic_create_release(struct broker_topic_create *create);

/* Deletes a topic. ERR_NOT_FOUND, ERR_UNSUPPORTED (delete.topic.enable is false), ERR_ACCESS
 * (internal). The controller deletes a cluster topic: after ERR_TIMEOUT it may have been deleted,
 * and the result is ERR_OK even if the wait for this node's metadata times out. */
struct broker_topic_delete {
    struct broker_call call;
    enum broker_scope scope;
    const struct broker_caller *caller; /* for a cluster topic; its principal is valid until done */
    struct uuid id;
};
void broker_topic_delete(struct core *core, struct broker_topic_delete *call);

/* Adds partitions. ERR_NOT_FOUND, ERR_INVALID (not above the current count), ERR_LIMIT, ERR_ACCESS
 * (internal). */
struct broker_topic_grow {
    struct broker_call call;
    struct uuid id;
    int32_t partition_count; /* new total */
    bool validate_only;
};
void broker_topic_grow(struct core *core, struct broker_topic_grow *call);

enum broker_setting_op {
    BROKER_SETTING_SET,
    BROKER_SETTING_DELETE,
    BROKER_SETTING_APPEND, /* lists only */
    BROKER_SETTING_SUBTRACT,
};
struct broker_setting_change {
    struct slice name;
    struct slice value;
    enum broker_setting_op op;
};
/* Changes settings of a topic or of the broker. replace_all resets settings not listed. ERR_INVALID
 * with a message, ERR_NOT_FOUND. */
struct broker_settings_alter {
    struct broker_call call;
    struct uuid topic_id; /* unless for_broker */
    bool for_broker;
    bool cluster; /* with for_broker: the cluster-wide default; this broker's own value has
                     precedence */
    struct slice
        name; /* telemetry_alter: the subscription's name; group_settings_alter: the group id */
    bool replace_all;
    bool validate_only;
    bool is_from_hook; /* by the topic's hook: nats.stream may change */
    bool is_misasked;  /* out, with ERR_INVALID: the request is invalid, not a value */
    const struct broker_setting_change *changes;
    size_t change_count;
};
void broker_settings_alter(struct core *core, struct broker_settings_alter *call);

/* --- Partitions --- */
/* Whether the topic, which may be NULL, has the partition, whichever broker leads it. */
static inline bool broker_topic_has(const struct broker_topic *topic, int32_t index)
{
    return topic && index >= 0 && (uint32_t)index < topic->partition_count;
}
/* NULL: the topic has no such partition, or another broker leads it. */
struct broker_partition *broker_partition_at(const struct broker_topic *topic, int32_t index);

/* A record that violates a rule of its topic. */
struct broker_record_error {
    int64_t timestamp_ms;
    int32_t index;   /* in its batch */
    bool is_keyless; /* the topic is compacted and the record has no key; else its timestamp is out
                        of range */
};
/* Faulty records of one batch, in order. */
struct broker_record_errors {
    size_t total;
    size_t count; /* entries in list; at most capacity */
    size_t capacity;
    struct broker_record_error list[] COUNTED_BY(capacity);
};
void broker_append_error_text(const struct broker_record_error *fault, struct diag *out);

/* Appends one batch. The calling core checks structure, CRC and the topic's rules; the partition's
 * core appends. Done when durable (async topics: when accepted). A wrong maximum timestamp in the
 * batch header is corrected in place. */
struct broker_append {
    struct broker_call
        call; /* err: CORRUPT, TOO_LARGE, RECORD_INVALID, INVALID, TIMESTAMP, SEQUENCE, FENCED,
                 DISK_FULL, OFFLINE, BUSY, NOT_FOUND (partition deleted), UNVERIFIED, TXN_STATE
                 (non-transactional batch while the producer has an open transaction here) */
    struct buf_range batch; /* referenced until done */
    enum broker_origin origin;
    bool is_delivered; /* subscribers already have the records: BATCH_DELIVERED may be set */
    bool is_open;      /* made by build_write(): the log sets the checksum */
    bool is_verified; /* the coordinator has confirmed that the producer's transaction includes this
                         partition. Otherwise the transaction's first batch here gets
                         ERR_UNVERIFIED: ask the coordinator, then repeat the call */
    bool acks_all;    /* in a cluster: done when all replicas in sync have the batch, */
    uint64_t wait_ns; /* or, with ERR_TIMEOUT, when that takes longer */
    bool lacks_replicas; /* out, with ERR_LIMIT: too few are in sync; the batch is not written, or,
                            with a base_offset, it is */
    /* For publishers that do not contact the leader. If the topic is a cluster topic, the batch is
     * sent to the partition's leader, and the call is done when all in-sync replicas have it. The
     * batch must be uncompressed. Additional errors: OFFLINE (no leader), LIMIT (too few in-sync
     * replicas). After TIMEOUT or MOVED the batch may have been written. */
    bool may_forward;
    /* The batch allows older records to be deleted, so it may use a part of a full disk's reserve.
     */
    bool may_use_reserve;
    /* Keep between ERR_UNVERIFIED and the repeated call: if the producer's transaction ended in
     * between, the result is ERR_UNVERIFIED again (KIP-890). */
    int64_t verify_end;
    int64_t base_offset;    /* out */
    int64_t append_time_ms; /* out: for topics with LogAppendTime and for duplicates, the stored
                               time; else -1 */
    int64_t log_start;      /* out */
    struct broker_record_errors
        *faults; /* out, with TIMESTAMP and RECORD_INVALID: the faulty records, or NULL if the whole
                    batch is at fault; the caller frees it */
    /* private to the broker */
    struct store_append store;
    const struct broker_topic *topic;
    struct broker_recode *recode; /* while the batch is recompressed */
    uint64_t deadline_ns;         /* of the wait for the store, then for replicas */
};
void broker_append(struct core *core, const struct broker_topic *topic, int32_t partition,
                   struct broker_append *append);

/* err_text() for a failed marker or write to an internal topic, which meet only one limit. */
static inline const char *broker_append_internal_text(enum err err)
{
    return err == ERR_LIMIT ? "fewer replicas are in sync than min.insync.replicas" : err_text(err);
}

/* For work that will append on this core later: broker_drain waits until broker_release(). */
void broker_hold(struct core *core);
void broker_release(struct core *core);
/* store_gather() for this core's journal. */
void broker_gather(struct core *core, struct store_gather *gather);

/* Ends a producer's transaction in one partition with a control batch (KIP-98). Done when durable,
 * or err: FENCED (epoch below the producer's; with transaction_version 2 also not above the open
 * transaction's), COORDINATOR_FENCED, NOT_FOUND, DISK_FULL, OFFLINE, BUSY. The marker is written
 * even without an open transaction; repeating it is harmless. */
struct broker_marker {
    struct broker_call call;
    int64_t producer_id;
    int16_t epoch;
    bool commit; /* else abort */
    int32_t coordinator_epoch;
    int8_t transaction_version; /* 2: epoch is one above the transaction's (KIP-890) */
    int64_t offset;             /* out: the marker's */
    /* private to the broker */
    struct broker_append append;
};
/* Internal topics are allowed; a NULL topic gives NOT_FOUND. If another broker leads the partition,
 * the marker is sent there (core 0 only), and all errors except FENCED, COORDINATOR_FENCED and
 * NOT_FOUND are retriable. */
void broker_marker_write(struct core *core, const struct broker_topic *topic, int32_t partition,
                         struct broker_marker *marker);

/* Lists the partition's producers; the call owns the array (broker_producers_release). */
struct broker_producers {
    struct broker_call call; /* err: NOT_FOUND, NO_MEMORY */
    struct store_producer *producers;
    size_t count;
};
void broker_producers_describe(struct core *core, struct broker_partition *partition,
                               struct broker_producers *call);
void broker_producers_release(struct broker_producers *call);

#define BROKER_EPOCH_ANY (-1)

/* Offsets first to next - 1. */
struct broker_span {
    int64_t first;
    int64_t next;
};

/* Another node that copies a partition which this one leads for a cluster. */
struct broker_replica {
    int32_t id;
    int64_t epoch; /* of the broker */
    bool is_disk_full;
};

/* Reads visible records. */
struct broker_read {
    struct broker_call
        call; /* err: OUT_OF_RANGE, FENCED (old epoch), EPOCH_UNKNOWN, NOT_FOUND, CORRUPT, LOADING
                 (the records are in the bucket; a client repeats the read) */
    int64_t offset;
    int32_t epoch; /* the caller's leader epoch, or BROKER_EPOCH_ANY */
    size_t size_max;
    bool want_one; /* at least one whole batch, regardless of size_max */
    bool want_memory;
    const struct broker_replica *replica; /* reads all that is durable here, and has what lies
                                             before offset; NULL: a client */
    int64_t replica_start;                /* that replica's log start offset; -1: not reported */
    int64_t replica_round; /* the read round of a side log that the replica confirms */
    bool read_committed;   /* Kafka's isolation level: reads end at the last stable offset, and
                         store.aborted lists the range's aborted transactions by first offset */
    /* The result of broker_mask_find(); 0 reads in clear. A masked read returns no record before
     * offset. Its additional errors are BUSY (retriable) and RECORD_INVALID (the next record cannot
     * be parsed, and the mask stops there). */
    uint64_t mask;
    struct uuid topic_id; /* this and the index are set by the broker, for the masker */
    int32_t partition_index;
    /* out */
    int64_t high_watermark;
    int64_t last_stable;
    int64_t log_start;
    int64_t limit;      /* where this reader stops */
    uint64_t version;   /* for a replica: a watch with it also fires on news other than records */
    bool is_idle;       /* the replica is in sync and has everything: it needs no read until then */
    int64_t round;      /* the read round that the replica is to confirm; 0: none */
    int64_t purged_end; /* for a replica: the fields of struct cluster_purged */
    int64_t purged_version;
    int64_t compacted_end;   /* of the log after the read; 0 if the leader does not report it */
    struct store_read store; /* release chunks with broker_read_release */
};
void broker_read(struct core *core, struct broker_partition *partition, struct broker_read *read);
/* Like broker_read(), which gives clients ERR_MOVED while a stream's leader has no hook. */
void broker_read_own(struct core *core, struct broker_partition *partition,
                     struct broker_read *read);
/* broker_read() for an existing partition of the topic. If another broker leads the partition, the
 * read is sent there with read_committed (core 0 only), and the leader waits briefly if it has no
 * new records. Additional errors: MOVED (retriable), ACCESS (this node may not read the topic). */
void broker_topic_read(struct core *core, const struct broker_topic *topic, int32_t partition,
                       struct broker_read *read);
void broker_read_release(struct broker_read *read);
/* For a read that skipped damage and found no records after it: returns an empty batch that covers
 * the span, so that clients advance. ERR_BUSY: no memory. */
enum err broker_read_stand_in(struct core *core, const struct broker_partition *partition,
                              struct broker_read *read, struct broker_span span);
/* For read_committed reads: whether the batch belongs to an aborted transaction. */
bool broker_read_is_aborted(const struct broker_read *read, const struct batch_header *header);

/* Fires once when a visible record exists at or beyond offset, or when the partition is deleted or
 * offline. Rearm to watch again. */
struct broker_watch {
    struct broker_call call; /* done: fired, or disarmed with ERR_CANCELLED */
    int64_t offset;
    bool read_committed;
    bool is_replica;  /* all records that a follower may fetch are visible */
    uint64_t version; /* of a read; also fires when the partition has another. 0: any version */
    /* For a client at the high watermark: the watch fires as soon as a read at offset with this
     * epoch would find another high watermark, another log start, or a wrong epoch. */
    bool is_exact;
    int32_t epoch;
    int64_t log_start;
    bool armed; /* on the origin core: done is pending */
    /* private to the broker */
    bool cancelling; /* on the origin core: the cancel message is in flight */
    bool fired;      /* on the origin core: done is delayed until the cancel message returns */
    bool cancelled;  /* set in the returning cancel message */
    struct core_message cancel;
    struct list cancel_node; /* while the partition moves */
    struct list waiting;     /* on the partition's core */
};
void broker_watch_arm(struct core *core, struct broker_partition *partition,
                      struct broker_watch *watch);
/* Call on the core that armed the watch. done always follows, with ERR_OK or ERR_CANCELLED; no
 * effect on an unarmed watch. */
void broker_watch_disarm(struct core *core, struct broker_watch *watch);
/* Call after the reactor has stopped: done will not run and the watch may be freed. */
void broker_watch_forget(struct broker_watch *watch);

enum broker_offset_kind {
    BROKER_OFFSET_TIMESTAMP,
    BROKER_OFFSET_EARLIEST,
    BROKER_OFFSET_LATEST, /* high watermark; with read_committed the last stable offset */
    BROKER_OFFSET_MAX_TIMESTAMP,
    BROKER_OFFSET_EARLIEST_LOCAL,
    BROKER_OFFSET_LAST_COPIED,    /* to the bucket */
    BROKER_OFFSET_FIRST_UNCOPIED, /* none unless the log is tiered */
};
struct broker_offset_find {
    struct broker_call call;
    enum broker_offset_kind kind;
    int64_t timestamp_ms;
    int32_t epoch;
    bool read_committed;
    bool is_replica;            /* LATEST is the end for followers */
    int64_t offset_min;         /* by time: records before it do not count */
    bool is_rough;              /* by time: a record before it in its batch will do */
    int64_t offset;             /* out; -1: none */
    int64_t found_timestamp_ms; /* out; -1 */
    int32_t leader_epoch;       /* out; -1 */
    struct store_lookup store;
};
void broker_offset_find(struct core *core, struct broker_partition *partition,
                        struct broker_offset_find *find);

struct broker_epoch_end {
    struct broker_call call;
    int32_t current_epoch; /* the caller's, or BROKER_EPOCH_ANY */
    int32_t epoch;
    int32_t out_epoch; /* -1: no epoch that old */
    int64_t out_end;   /* -1 */
};
void broker_epoch_end(struct core *core, struct broker_partition *partition,
                      struct broker_epoch_end *call);

struct broker_trim {
    struct broker_call call;
    int64_t offset;    /* new log start; -1: the high watermark */
    uint64_t wait_ns;  /* in a cluster: done when all live replicas start there, or, with
                          ERR_TIMEOUT, after this time. 0: replicas are not waited for */
    bool is_from_hook; /* skips the hook's trim (hook.h) */
    int64_t log_start; /* out */
    /* private to the broker */
    uint64_t deadline_ns;
};
void broker_trim(struct core *core, struct broker_partition *partition, struct broker_trim *call);

/* Deletes single records (holes). */
struct broker_punch {
    struct broker_call call;
    const int64_t *offsets;
    size_t count;
};
void broker_punch(struct core *core, struct broker_partition *partition, struct broker_punch *call);

struct broker_partition_state {
    struct broker_call call;
    int64_t log_start;
    int64_t high_watermark;
    int64_t end;
    int32_t leader_epoch;
    uint64_t size_bytes;
    bool offline;
    bool damaged; /* see broker_damage_of */
};
void broker_partition_state(struct core *core, struct broker_partition *partition,
                            struct broker_partition_state *call);
/* Routed like broker_topic_read(). Another broker reports only the high watermark. */
void broker_topic_state(struct core *core, const struct broker_topic *topic, int32_t partition,
                        struct broker_partition_state *call);
/* Range that contains all damaged or missing records; next == first: none. Any core. */
struct broker_span broker_damage_of(const struct broker_partition *partition);
/* For metadata: leader epoch and offline state; cheap, any core. */
int32_t broker_partition_epoch(const struct broker_partition *partition);
bool broker_partition_is_offline(const struct broker_partition *partition);
/* The partition's home core; not a valid core while the partition moves. */
unsigned broker_partition_home(const struct broker_partition *partition);

/* --- Producer ids: reserved durably in blocks before use. --- */
struct broker_producer_id {
    struct broker_call call;
    enum broker_scope scope; /* unless local, a member asks the controllers */
    int64_t producer_id;     /* out */
    int16_t epoch;           /* out */
};
void broker_producer_id_get(struct core *core, struct broker_producer_id *call);

/* Disk space of the data folder as last measured; a value older than one second triggers a new
 * measurement in the background. 0: data_dir is unknown. */
void broker_space(struct core *core, uint64_t *out_total_bytes, uint64_t *out_free_bytes);
uint32_t broker_stalled_s(struct core *core); /* see store_stalled_s() */
