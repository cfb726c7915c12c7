// The broker's state per core and per partition; private to this room.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/authorizer_binding.h"
#include "broker/broker.h"
#include "broker/config.h"
#include "broker/table.h"
#include "broker/usage.h"
#include "lib/base/map.h"
#include "lib/base/tree.h"
#include "lib/record/build.h"

/* --- settings.c, topic_config.c --- */

/* The broker's settings at one time: shared by all cores, immutable. */
struct settings_version {
    _Atomic uint32_t refs;
    uint64_t generation;
    struct broker_settings values; /* in force */
    struct broker_settings file;
    struct broker_settings cluster; /* where cluster_set has the bit */
    struct broker_settings node;
    config_set file_set; /* named in the file, possibly with the default value */
    config_set cluster_set;
    config_set node_set;
    struct broker_ignored_config *file_idle; /* NULL: none */
    struct broker_ignored_config *cluster_idle;
    struct broker_ignored_config *node_idle;
};

/* A topic's settings at one time: shared by its versions and partitions, immutable. */
struct topic_settings {
    _Atomic uint32_t refs;
    struct broker_binding *binding;             /* NULL: none */
    struct broker_ignored_config *ignored;      /* NULL: none */
    struct broker_stream_config *stream_config; /* NULL: no stream */
    struct broker_topic_config config;          /* in force */
    config_set set;                             /* values given by the topic itself */
    uint64_t generation; /* of the broker's settings they were resolved with; core 0 only */
    struct store_log_config log;
    uint32_t
        ignored_crc; /* of a cluster's topic: of the names that a warning listed; core 0 only */
    bool has_tier;   /* of the broker's settings */
    bool append_time;
    bool recode; /* batches must use codec */
    enum batch_codec codec;
    int level;
};

struct config_rules broker_topic_config_rules(void);
/* Copies the file's values; ERR_INVALID: a text is not a word of its table. */
enum err broker_settings_version_new(const struct broker_settings *file,
                                     struct settings_version **out);
struct settings_version *broker_settings_version_copy(const struct settings_version *version);
/* Resolves values from the layers. */
void broker_settings_version_resolve(struct settings_version *version);
struct settings_version *broker_settings_version_ref(struct settings_version *version);
/* Applies settings that other rooms keep a copy of; on one core. */
void broker_settings_take_effect(struct broker *broker, struct core *core,
                                 const struct broker_settings *settings);
void broker_settings_version_unref(struct settings_version *version);

/* Settings of a topic without explicit values; NULL: out of memory. */
struct topic_settings *broker_topic_config_new(const struct settings_version *base);
/* The same explicit values, resolved over base. */
struct topic_settings *broker_topic_config_copy(const struct topic_settings *settings,
                                                const struct settings_version *base);
/* Derives all other fields from the explicit values; call after the last change. */
void broker_topic_config_resolve(struct topic_settings *settings,
                                 const struct settings_version *base);
/* Checks the effective values against each other. ERR_INVALID with a message. */
enum err broker_topic_config_check(const struct topic_settings *settings, struct diag *diag);
/* The part of that check which concerns the bucket. before: the earlier settings, or NULL. */
enum err broker_topic_config_check_tier(const struct topic_settings *before,
                                        const struct topic_settings *settings, struct diag *diag);
/* Applies one change to the explicit values; ERR_INVALID with a message. */
enum err broker_topic_config_change(struct topic_settings *settings,
                                    const struct broker_setting_change *change, struct diag *diag);
struct topic_settings *broker_topic_config_ref(struct topic_settings *settings);
void broker_topic_config_unref(struct topic_settings *settings);

/* --- partition.c --- */

struct broker_core;
struct broker_move;

/* In transit between two cores: calls are parked and no core may touch the partition. */
#define BROKER_HOME_NONE UINT32_MAX

/* Which cores call a partition, counted in windows; home core only. */
struct partition_traffic {
    uint64_t window_ns; /* start of the window */
    uint32_t count;     /* calls in the window */
    uint32_t candidate_count;
    uint32_t votes; /* Boyer-Moore vote for the next window's candidate */
    uint16_t voted;
    uint16_t candidate;
    uint16_t streak; /* consecutive windows won by the candidate */
};

struct broker_partition {
    _Atomic uint32_t refs;
    _Atomic uint32_t home;
    _Atomic bool offline;
    _Atomic bool closing; /* the topic is deleted */
    _Atomic bool sealed;  /* retire.h: nothing is appended any more */
    _Atomic int32_t epoch;
    _Atomic int64_t log_start;
    _Atomic int64_t
        damage_first; /* damage.c; the part of this range outside the log does not count */
    _Atomic int64_t damage_next;
    bool is_damage_found; /* since this start; core 0 only */
    uint32_t index;
    struct uuid topic_id;
    bool internal;
    struct broker *broker;
    /* home core only */
    struct store_log *log; /* NULL: deleted */
    struct topic_settings *settings;
    uint64_t limits_ns;  /* the last change of its retention limits, or 0 */
    uint64_t warn_ns;    /* when to report that retention waits; 0: it does not wait */
    struct list waiters; /* of broker_watch.waiting */
    struct list queue;   /* of broker_call.node: appends that wait for room in the store */
    struct list
        newcomers; /* the same, for unknown producers that lack room in the producer table */
    size_t queue_size_bytes; /* of both */
    struct list blocked;     /* in broker_core.blocked while queue or newcomers has entries */
    struct list dying;       /* in broker_core.dying while the log cannot be deleted yet */
    unsigned pending;        /* calls at the store */
    struct broker_move *move;
    struct broker_hook *hook;               /* hook.h; NULL: none */
    struct broker_replication *replication; /* replication.h; NULL: none */
    int64_t high_watermark;                 /* readers see nothing from here on */
    struct broker_leader *leader; /* leader.c: the log is a cluster's; NULL: it is this node's */
    struct broker_followed *followed; /* followed.c: the log is a follower's, lent for reading */
    bool is_stream;                   /* of a cluster: the log keeps its replica's settings */
    struct partition_traffic traffic;
    struct broker_usage usage;
};

enum err broker_partition_new(struct broker *broker, struct core *core,
                              const struct store_log_key *key, struct topic_settings *settings,
                              struct broker_partition **out);
/* The same for a log that is lent: the caller sets leader or followed. NULL: out of memory. */
NODISCARD struct broker_partition *broker_partition_lend(struct core *core,
                                                         const struct store_log_key *key,
                                                         struct topic_settings *settings,
                                                         struct store_log *log);
struct broker_partition *broker_partition_ref(struct broker_partition *partition);
void broker_partition_unref(struct broker_partition *partition);
/* Home core: accepts no further calls and deletes the log when idle. */
void broker_partition_close(struct core *core, struct broker_partition *partition);
/* For a partition unknown to every core: frees the log and keeps its files. */
void broker_partition_drop(struct broker_partition *partition);
void broker_partition_settings_set(struct broker_partition *partition,
                                   struct topic_settings *settings);
/* damage.c. Loads the damage known from the last run, after the topics; from then on reports damage
 * found by the store. */
enum err broker_damage_open(struct broker *broker);
/* Before the reactor runs, after the store has reported its damage: reads the recorded places
 * again; readable ones are no longer damaged. */
void broker_damage_check(struct broker *broker);
/* After the reactor has stopped. */
void broker_damage_close(struct broker *broker);
/* Home core: the store has finished one call. */
void broker_partition_pending_done(struct core *core, struct broker_partition *partition);
/* Whether this core is the partition's home and the partition is not in transit. */
bool broker_partition_is_here(const struct core *core, const struct broker_partition *partition);
/* Whether a hook or replication keeps the partition on its core. */
bool broker_partition_is_pinned(const struct broker_partition *partition);
/* The log is deleted or about to be. */
bool broker_partition_is_gone(const struct broker_partition *partition);
/* Why: it is deleted, or another node of the cluster leads it. */
enum err broker_partition_absence(const struct broker_partition *partition);
/* For replication: stores the high watermark, wakes the watches and notifies the hook. */
void broker_partition_high_watermark_set(struct broker_partition *partition, int64_t offset);
int64_t broker_partition_visible(const struct broker_partition *partition);
/* End for readers: the high watermark, or with read_committed the last stable offset. */
int64_t broker_partition_limit(const struct broker_partition *partition, bool read_committed);
/* End for followers: at least the durable end. */
int64_t broker_partition_replica_limit(const struct broker_partition *partition);
/* ERR_OK, ERR_FENCED or ERR_EPOCH_UNKNOWN. */
enum err broker_partition_epoch_check(const struct broker_partition *partition, int32_t epoch);
struct core *broker_partition_core(const struct broker_partition *partition);

/* --- call.c --- */

/* Routes the call again after the partition has moved. */
void broker_call_route(struct core *core, struct broker_call *call);

/* --- append.c --- */

/* The store may have room again: retries this core's waiting appends later in this turn. */
void broker_append_retry(struct core *core);
void broker_append_core_init(struct broker_core *here);
void broker_append_core_close(struct broker_core *here);
/* Ends all appends that wait for the store with err; they no longer count as pending. */
void broker_append_abandon(struct core *core, struct broker_partition *partition, enum err err);
/* The batch's size in bytes if the call is an append, else 0. */
size_t broker_append_size(const struct broker_call *call);
/* Appends a sealed batch of the server's to a partition that is in no topic. */
void broker_append_side(struct core *core, struct broker_partition *side,
                        struct broker_append *append);
/* Sends the checked append to the partition's home. */
void broker_append_route(struct core *core, struct broker_append *append);

/* --- append_records.c --- */

/* A topic's rules for each record, at this time. */
struct broker_record_rules {
    int64_t now_ms;
    int64_t before_max_ms;
    int64_t after_max_ms;
    bool want_keys;
    bool want_times; /* the producer's timestamps are kept */
};
void broker_append_rules(struct core *core, const struct broker_append *append,
                         struct broker_record_rules *out);
/* Whether the header's timestamps are consistent and within the rules; if not, each record must be
 * checked. */
bool broker_append_is_plausible(const struct broker_record_rules *rules,
                                const struct batch_header *header);
/* The correct maximum timestamp for the header: -1 if all records lie before 1970, as in Kafka.
 * False: a record may violate the rules. */
bool broker_append_max_time(const struct broker_record_rules *rules,
                            const struct batch_header *header, const struct batch_deltas *deltas,
                            int64_t *out_ms);
/* Corrects the header's maximum timestamp in place: Kafka trusts the records, not their header. */
void broker_append_set_max_time(struct broker_append *append, int64_t max_ms);
struct broker_record_result {
    struct broker_record_errors *faults; /* NULL at first; owned by the caller */
    int64_t max_ms;                      /* as of broker_append_max_time */
};
/* Checks each uncompressed record. ERR_TIMESTAMP, ERR_RECORD_INVALID: see faults and diag;
 * ERR_CORRUPT, ERR_NO_MEMORY. Any thread. */
enum err broker_append_validate(const struct broker_record_rules *rules,
                                const struct batch_header *header, struct slice records,
                                struct broker_record_result *out, struct diag *diag);

/* --- recode.c --- */

/* Queues the append if its batch needs recompression or a check of its compressed records, or if an
 * earlier one is queued. False: not queued; the caller routes it. */
bool broker_recode_take(struct core *core, struct broker_append *append);

/* --- watch.c --- */
void broker_watch_wake(struct core *core, struct broker_partition *partition);
/* Ends all watches with ERR_OK; their owners then find the reason. */
void broker_watch_wake_all(struct core *core, struct broker_partition *partition);
/* Ends a parked watch that will not be served: done gets err. */
void broker_watch_unpark(struct core *core, struct broker_call *call, enum err err);
bool broker_watch_is(const struct broker_call *call);
void broker_watch_cancel_route(struct core *core, struct broker_watch *watch);

/* --- move.c --- */

/* One core's state of a partition in transit. */
struct move_part {
    struct core_message message;
    struct broker_move *move;
    struct list node;    /* in broker_core.moves */
    struct list calls;   /* parked */
    struct list cancels; /* parked watches to disarm */
    size_t size_bytes;
    struct core_timer timer;
    bool overdue; /* calls fail instead of being parked */
};

/* Starts a move; home core. False: not possible now. */
bool broker_move_start(struct core *core, struct broker_partition *partition, unsigned to);
/* This core's state of the move, or NULL: not in transit. */
struct move_part *broker_move_part(struct core *core, const struct broker_partition *partition);
/* Parks a call, or fails it with ERR_BUSY. */
void broker_move_park(struct core *core, struct move_part *part, struct broker_call *call);
/* Call when pending becomes 0. */
void broker_move_quiet(struct core *core, struct broker_move *move);
/* The log is being detached or has been handed over. */
bool broker_move_is_away(const struct broker_move *move);

/* --- placement.c --- */
/* Home core: counts a call from origin. */
void broker_placement_count(struct core *core, struct broker_partition *partition,
                            const struct core *origin);

/* --- topic.c: versions, and each core's copy of the topics --- */

struct topic_version {
    struct broker_topic topic;
    struct broker_partition *side; /* of a stream that this node leads; otherwise NULL */
    struct topic_settings *settings;
    struct broker *broker;
    struct budget_overhead overhead;
};

/* A topic in one core's copy. */
struct view_entry {
    struct tree_node node;
    const struct broker_topic *topic;
    struct uuid id;
    struct slice name; /* its bytes follow */
};

/* What a core knows of topics: this node's own, or those of its cluster. */
struct topic_view {
    struct map by_name;
    struct map by_id;
    bool map_incomplete; /* an entry is missing in a map; search the tree instead */
    struct tree names;
    struct list listeners;
    size_t partition_count;
    uint64_t states_digest; /* these two are sums over the topics; see derived.h */
    uint64_t origins_digest;
};
void broker_topic_view_init(struct topic_view *view, struct core *core);
/* Frees the core's copy of the topics only. */
void broker_topic_view_free(struct topic_view *view);
/* As broker_topic_find() and its like. */
const struct broker_topic *broker_topic_view_find(struct topic_view *view, struct slice name);
const struct broker_topic *broker_topic_view_find_id(struct topic_view *view,
                                                     const struct uuid *id);
const struct broker_topic *broker_topic_view_after(struct topic_view *view, struct slice name);

struct topic_version *broker_topic_version_of(const struct broker_topic *topic);

struct topic_version_options {
    struct broker *broker;
    struct uuid id;
    struct slice name;
    bool internal;
    int64_t created_ms;
    uint32_t partition_count;
    struct topic_settings *settings;      /* a reference is taken */
    struct broker_partition **partitions; /* references are taken */
};
/* Returns one reference; NULL: out of memory or budget. */
struct topic_version *broker_topic_version_new(const struct topic_version_options *options);
struct view_entry *broker_topic_entry_new(struct slice name);
int broker_topic_compare(const struct tree_node *a, const struct tree_node *b);
/* Adds or replaces the topic; takes the reference and the entry (NULL to replace). */
void broker_topic_view_put(struct core *core, struct topic_view *view,
                           struct view_entry *take_entry, const struct broker_topic *take_topic);
/* Removes the topic; one of this node's own goes with the logs that have their home here. */
void broker_topic_view_remove(struct core *core, struct topic_view *view,
                              const struct broker_topic *topic);

/* --- owner.c: changes, on core 0 --- */

struct owner;
void broker_owner_close(struct broker *broker);
/* No change is in progress. */
bool broker_owner_is_idle(const struct broker *broker);

/* --- stream.c --- */

/* The replicas of cluster streams on one core. */
struct broker_streams {
    struct broker_stream_listener *listener; /* NULL: the other fields are not in use */
    struct core *core;
    struct cluster_replicas *replicas;
    struct broker_topic_listener topics;
    struct map terms;   /* by topic id */
    struct list marked; /* the streams that the task is to check */
    struct core_task task;
    struct core_timer timer;
};

/* --- broker.c --- */

/* The defaults of a cluster's topics, from one metadata image. */
struct cluster_defaults {
    struct settings_version *version; /* this node's settings with the cluster's; NULL: not yet */
    struct topic_settings *plain;     /* of topics without settings of their own */
    uint64_t changes;                 /* cluster_image_default_changes() */
    uint64_t generation;              /* of this node's settings */
    uint64_t serial;                  /* grows with each version */
};

struct broker_core {
    bool has_tenants;                                /* broker/tenant.h */
    bool has_operator;                               /* broker/authorizer_accounts.h */
    broker_authorizer_binding_fn check_subscriber;   /* NULL without the NATS room */
    struct broker_stream_config_guard *stream_guard; /* on core 0, or NULL */
    struct broker *broker;
    struct core *core;
    uint64_t loss_quiet_ns;    /* loss.c logs no reader before this time */
    struct topic_view topics;  /* this node's own */
    struct topic_view cluster; /* its cluster's; none without one */
    enum { CLUSTER_TOPICS_AWAITED, CLUSTER_TOPICS_KNOWN, CLUSTER_TOPICS_GONE } cluster_topics;
    struct broker_streams streams;
    struct list leaders;                      /* of broker_leader.node */
    struct list followed;                     /* followed.c: the logs that consumers read */
    struct cluster_defaults replica_defaults; /* from this core's excerpt of the metadata */
    struct settings_version *settings;
    struct broker_table *tables[BROKER_TABLE_COUNT]; /* NULL: no entries */
    struct list moves;                               /* of move_part.node: partitions in transit */
    struct list blocked;                             /* partitions with waiting appends */
    struct core_timer blocked_timer;
    struct core_task blocked_task;
    struct list dying;
    struct list recodes;      /* of broker_recode.node: not started */
    struct map recode_queues; /* recode.c: by partition */
    unsigned recode_count;    /* running */
    unsigned moving;          /* unfinished moves that began on this core */
    size_t appends;           /* unfinished appends of this core */
    bool draining;
    bool drained;
    struct core_message drain_message;
};

/* How far the topics of the cluster are known to all cores. */
struct cluster_changes {
    uint64_t seen;     /* cluster_image_topic_changes() */
    uint64_t defaults; /* cluster_defaults.serial */
    struct list led;   /* topics of partitions that this node leads, or does not any more */
    struct broker_cluster_streams *streams; /* NULL: no topic is a stream */
    bool has_missed;   /* an allocation for that list failed, so all topics are checked */
    bool is_beginning; /* the first ones are being made known */
};

struct broker {
    struct reactor *reactor;
    struct store *store;
    struct os *os;
    struct logger *logger;
    unsigned core_count;
    struct broker_core *cores;
    struct owner *owner;
    char cluster_id[UUID_TEXT_SIZE + 1];
    int32_t node_id;
    struct slice view_prefix; /* the broker owns its bytes */
    /* drain: core 0 */
    unsigned drain_left;
    void (*drain_done)(void *arg);
    void *drain_arg;
    const struct broker_module *const *modules;
    struct broker_registry *registry;                   /* NULL without its module */
    const struct broker_authorizer_options *authorizer; /* NULL: no authorizer */
    struct slice token_secret;
    struct slice mask_key;
    struct broker_masker *masker; /* mask.h; may be NULL */
    struct broker_refusals *refusals;
    struct broker_damage *damage; /* core 0: damage.c */
    struct cluster *cluster;      /* cluster.c; NULL: no partitions of a cluster are here */
    const struct cluster_ops *cluster_ops;
    bool has_selector;                        /* selector.c */
    struct slice rack;                        /* with has_selector: this node's */
    struct cluster_changes cluster_changes;   /* core 0: cluster.c */
    struct cluster_defaults cluster_defaults; /* core 0 */
    struct tree led;                          /* core 0: of broker_led.node */
    struct core_task led_task;
    struct map senders; /* core 0: cluster_append.c */
    struct broker_table *adopted[BROKER_TABLE_COUNT][BROKER_TABLE_SOURCES]; /* on core 0 */
    broker_table_share_fn table_share; /* NULL without the registry's module */
    _Atomic bool has_shared_tables;
    _Atomic uint64_t keyed_known_ns; /* these two: owned_settings.c */
    _Atomic unsigned keyed_arrivals_due;
    _Atomic bool has_open_accounts;     /* authorizer_accounts.c */
    struct text open_accounts;          /* core 0 */
    _Atomic bool has_other_brokers;     /* a registered broker does not know accounts */
    const char *bucket_feature;         /* NULL without a bucket */
    _Atomic uint64_t tier_standing;     /* tier.c */
    _Atomic bool has_cluster_acls;      /* the ACLs are the cluster's */
    _Atomic unsigned features_disabled; /* by the cluster; one bit for each broker_feature */
    unsigned protocols_disabled;        /* likewise, by this member's settings */
    /* staleness.c; 0 until the first metadata has arrived */
    _Atomic uint64_t metadata_fresh_ns;
    _Atomic uint64_t metadata_until_ns;
    _Atomic uint64_t registry_until_ns;
    /* space */
    char *data_dir;
    struct broker_forecast *forecast; /* NULL without its module */
    struct core_work space_work;
    _Atomic bool space_busy;
    _Atomic uint64_t space_ns;
    _Atomic uint64_t space_total_bytes;
    _Atomic uint64_t space_free_bytes;
};

static inline struct broker_core *broker_core(const struct core *core)
{
    return core_slot_get(core, CORE_SLOT_BROKER);
}
/* An append or change has ended: continues the drain if it was the last. */
void broker_drain_check(struct core *core);
void broker_space_measure(struct broker *broker);
