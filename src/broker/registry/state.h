// The state of the registry; private to this room.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/registry/registry.h"
#include "broker/table.h"
#include "broker/tracker.h"

/* The registry of a node without a cluster: registry_catalogue.c. */
struct broker_registry_catalogue {
    struct text last; /* the fact with the last write, or empty */
    struct text next; /* the one that is being stored */
    int64_t version_next;
    size_t put_count;
    enum err err;
    struct core_timer timer;
    void (*done)(void *arg, enum err err); /* NULL unless a write is being stored */
    void *arg;
};

struct broker_registry {
    struct core *core;
    struct broker_topic_listener topics;
    const struct broker_topic *topic; /* a reference to the newest version, or NULL */
    struct core_timer tick;
    bool is_required;
    bool is_stopping;

    /* registry.c */
    struct tree entries;
    struct budget_overhead overhead; /* of the entries, which a node cannot refuse */
    struct list changed;             /* entries that the listeners have yet to see */
    struct list listeners;
    bool is_loaded;
    enum err load_err; /* why the catalogue could not be loaded */
    bool is_current;   /* the pass from the start of the topic is complete */
    uint64_t pass;     /* counts these passes */
    int32_t leader;    /* as the listeners last saw it */
    uint64_t term_seen;
    uint64_t term_last;
    bool is_leading;
    int32_t epoch;       /* the leader epoch of the term */
    uint64_t current_ns; /* when this node last led the topic, or knew that no node did */

    /* registry_follow.c */
    struct core_timer follow_timer;
    struct broker_tracker tracker;
    uint64_t read_ns;    /* when a read last succeeded */
    int64_t read_offset; /* where the pending read began */
    int32_t read_epoch;  /* the epoch in which the pending read may begin a term, or -1 */
    const struct broker_topic *watched; /* a reference while the watch is armed */
    struct broker_watch watch;
    struct broker_registry_call load;
    bool is_loading;

    /* registry_write.c */
    struct list operations;
    size_t decisions; /* appends with a term that have not completed */

    /* registry_condition.c */
    struct list conditions; /* the first one is in progress */
    int64_t mark_end;       /* the offset after the last mark, or 0 */

    /* registry_lock.c */
    struct text lock_key; /* of the lock that this node has acquired last */
    int64_t lock_version; /* of its entry at that time */

    struct broker_registry_catalogue catalogue;

    /* registry_tables.c */
    struct broker_registry_listener tables;
    unsigned stale_tables;                    /* one bit for each broker_table_id */
    enum err tables_err;                      /* as last logged */
    int64_t adopted_ends[BROKER_TABLE_COUNT]; /* a table has its entries below this offset */

    struct broker_registry_grants *grants; /* registry_grants.c; NULL unless it has work */

    /* registry_local.c */
    struct broker_topic_listener local_topics;
    struct broker_registry_call local_write;
    bool had_local_topics; /* at the start, and so in this node's registration */
    bool is_local_stored;  /* the entry has, or is getting, the current names */
    bool is_local_busy;

    /* registry_subjects.c */
    struct broker_registry_listener subjects;
    struct broker_topic_listener bound_topics;

    /* registry_replicas.c */
    struct broker_registry_request *request; /* to the controller, or NULL */
    uint64_t request_ns;                     /* no request is sent before this time */
    uint64_t creation_ns;                    /* until then the creation waits for nodes, or 0 */
    enum err request_err;
    bool wants_lead;
};

/* --- registry.c --- */
enum err broker_registry_apply(struct broker_registry *registry, int64_t offset, struct slice key,
                               struct slice value);
/* Like broker_registry_after(), but without a search. `entry` is the previous result of this turn,
 * or NULL. */
const struct broker_registry_entry *broker_registry_next(const struct broker_registry *registry,
                                                         struct slice prefix,
                                                         const struct broker_registry_entry *entry);
/* Reads the topic again from its start. Entries that it no longer has are removed afterwards. */
void broker_registry_restart(struct broker_registry *registry);
/* The pass from the start of the topic is complete. */
void broker_registry_pass_end(struct broker_registry *registry);
/* Runs the periodic work in the next turn. */
void broker_registry_tick_now(struct broker_registry *registry);
/* Calls the listeners for what has changed. */
void broker_registry_notify(struct broker_registry *registry);
/* Returns the leader epoch if this node leads the topic and holds its lease, or -1. */
int32_t broker_registry_epoch(const struct broker_registry *registry);

/* --- registry_follow.c --- */
void broker_registry_follow_init(struct broker_registry *registry);
/* Reads soon, also if the reader waits for new records on this node. */
void broker_registry_follow_wake(struct broker_registry *registry);
void broker_registry_follow_deinit(struct broker_registry *registry);

/* --- registry_write.c --- */
/* Completes the calls whose records have been read, or whose time is over. */
void broker_registry_write_proceed(struct broker_registry *registry);
void broker_registry_write_deinit(struct broker_registry *registry);
/* Builds a sealed batch. producer_id may be -1. */
enum err broker_registry_write_build(struct core *core,
                                     const struct broker_registry_change *changes, size_t count,
                                     int64_t producer_id, struct buf_range *out);
/* Completes a call with the error, in a later turn. */
void broker_registry_write_fail(struct broker_registry *registry, struct broker_registry_call *call,
                                enum err err);

/* --- registry_condition.c --- */
/* Call for each record of the topic. */
void broker_registry_condition_notice(struct broker_registry *registry,
                                      const struct broker_tracker_record *record);
/* Like broker_registry_write_if(), but the version is that of the entry `guard`. */
void broker_registry_condition_write(struct broker_registry *registry, struct slice guard,
                                     int64_t version, const struct broker_registry_change *change,
                                     struct broker_registry_call *call);
void broker_registry_condition_deinit(struct broker_registry *registry);

/* --- registry_lock.c --- */
/* Commits the change unless the lock that this node has acquired last was released or acquired
 * again since. The result is then ERR_CONCURRENT. */
void broker_registry_lock_write(struct broker_registry *registry,
                                const struct broker_registry_change *change,
                                struct broker_registry_call *call);

/* --- registry_catalogue.c --- */
void broker_registry_catalogue_init(struct broker_registry *registry);
/* Applies the stored entries. It may be repeated after an error: ERR_CORRUPT or ERR_NO_MEMORY. */
enum err broker_registry_catalogue_load(struct broker_registry *registry);
/* Stores the batch, applies it, and calls the listeners. done may be called synchronously after an
 * error. One batch is stored at a time. */
void broker_registry_catalogue_store(struct broker_registry *registry, struct slice batch,
                                     void (*done)(void *arg, enum err err), void *arg);
void broker_registry_catalogue_deinit(struct broker_registry *registry);

/* --- registry_tables.c --- */
void broker_registry_tables_init(struct broker_registry *registry);
/* Passes the entries that have changed to the broker's tables. */
void broker_registry_tables_update(struct broker_registry *registry);

/* --- registry_grants.c --- */
enum err broker_registry_grants_init(struct broker_registry *registry);
/* Begins the upgrade if it is pending, and this node knows the ACLs and the topics. */
void broker_registry_grants_update(struct broker_registry *registry);
void broker_registry_grants_deinit(struct broker_registry *registry);

/* --- registry_local.c --- */
void broker_registry_local_init(struct broker_registry *registry);
/* Writes the names of this node's local topics if they have changed. */
void broker_registry_local_update(struct broker_registry *registry);

/* --- registry_subjects.c --- */
void broker_registry_subjects_init(struct broker_registry *registry);
void broker_registry_subjects_deinit(struct broker_registry *registry);

/* --- registry_replicas.c --- */
/* Creates the topic if it is required, or gives it the replicas that it should have. */
void broker_registry_replicas_update(struct broker_registry *registry);
void broker_registry_replicas_deinit(struct broker_registry *registry);
