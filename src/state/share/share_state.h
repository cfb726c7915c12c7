// State of share groups on core 0; private to this room.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"
#include "cluster/shares.h"
#include "lib/base/shrinkable.h"
#include "state/group/entry.h"
#include "state/share/share.h"

#define SHARE_WINDOW(settings)                                                                     \
    SHRINKABLE("share: window of a partition", (settings).share_partition_max_record_locks, 2)

#define SHARE_TOPIC        "__share_group_state"
#define SHARE_SEGMENT_SIZE "1048576"

/* The result of a read that found too few bytes for a waiting call: the offset range and its
 * size. */
struct share_probe {
    int64_t first;
    int64_t next;
    int64_t size;
};

/* One group's state of one partition. */
struct share_cursor {
    struct list node; /* in group.cursors */
    struct share_group *group;
    struct group_part part;           /* key in group.parts */
    const struct broker_topic *topic; /* a reference; NULL: not used yet */
    struct cursor cursor;
    bool is_ready;          /* start is known and durable */
    bool is_starting;       /* the start offset is being looked up */
    bool is_overtaken;      /* while is_starting: the lookup's result is obsolete */
    bool is_erased;         /* the state has been deleted; the next record written is a tombstone */
    bool is_read_committed; /* reads with isolation level read_committed */
    struct broker_offset_find find;
    int32_t state_epoch;
    int32_t snapshot_epoch;
    struct share_remote *remote;   /* in a cluster, once its state was requested */
    struct share_letters *letters; /* the dead letters that are being written; NULL: none */
    /* writing: one record at a time, with the current state */
    bool is_dirty;
    bool is_writing;
    struct broker_append append;
    struct list answers;         /* of share_wait.node: answered by the next record */
    struct list sent;            /* answered by the record in flight */
    struct codec_output durable; /* value of the newest durable record; empty: none */
    struct codec_output writing;
    /* reading */
    struct share_call_part *reader; /* the call whose read is in flight */
    struct list waiters;            /* of share_call_part.waiting */
    struct list resting;            /* of session_part.rest_node; the watch is armed for them */
    uint64_t wake_count;
    struct broker_watch watch;
    bool is_missed; /* while reader is set: another call must retry afterwards */
    int64_t limit;  /* there was no record at or beyond this offset at the last read; -1: unknown */
    struct share_probe probe; /* valid while probe.next equals limit */
    struct core_timer timer;  /* for lock deadlines */
    int64_t timer_ms;
};

/* Waits for a cursor's state to become durable; done also gets write errors. */
struct share_wait {
    struct list node;
    void (*done)(struct share_wait *wait, enum err err);
    void *arg;
};

/* A partition in a session. While its cursor has nothing to deliver, it rests: calls leave it out,
 * so that a call costs nothing for idle partitions. */
struct session_part {
    struct list node;
    struct share_session *session;
    struct share_cursor *cursor; /* at which it rests; NULL: it does not rest */
    struct list rest_node;
    struct group_part part;
    int32_t epoch;  /* of the last call that named the partition */
    bool is_listed; /* a response has had the partition */
};

struct share_session {
    struct list node; /* in group.sessions */
    struct slice member_id;
    uint64_t client;
    uint64_t owner; /* id for locks */
    int32_t epoch;
    struct list parts; /* of session_part.node, as are the next two */
    struct list resting;
    struct list woken; /* have stopped resting, and no call has taken them yet */
    struct map by_place;
    size_t part_count;       /* of all three lists */
    struct share_call *call; /* while is_busy */
    size_t first; /* index of the partition that the next fetch reads first; rotates for fairness */
    bool is_read_committed; /* the isolation level under which its partitions rest */
    bool is_busy;
    bool is_gone;
    bool is_stopped; /* closed because the server is stopping; its locks are not released */
};

struct share_group {
    struct list node;
    struct shares *shares;
    struct slice id;  /* its bytes follow */
    struct map parts; /* topic id and index -> struct share_cursor */
    struct list cursors;
    struct list sessions;
    struct map by_member;           /* member id -> its newest session */
    bool has_erased;                /* may have cursors that can be freed */
    struct list untidy_node;        /* in shares.untidy */
    struct group_settings settings; /* as last seen */
    bool has_settings; /* these are not merely the defaults of a node without metadata */
};

struct shares {
    struct core *core;
    /* this node is in a cluster, so the share coordinator stores the cursors' state instead of
     * `log` */
    bool is_member;
    bool is_draining;
    struct broker_topic_listener topic_listener;
    struct budget *budget;
    struct map by_id;
    struct list groups;
    uint64_t owner_last;
    size_t session_count;
    struct statelog log;
    struct statelog state_log; /* state_coordinator.c: the state that this node coordinates */
    struct core_timer sweep;   /* after topics were deleted */
    struct list untidy;        /* of share_group.untidy_node: groups to be cleaned up */
    struct core_task tidying;
    struct list calls;   /* of share_call.node: waiting for records */
    struct list erasing; /* of calls that delete a group's state; meanwhile no member can join */
    struct list initializations; /* initialize.c */
};

/* --- share_admin.c --- */
/* Implements group_above.is_erasing. A deletion starts only while the group has no members. */
bool share_admin_is_erasing(struct core *core, struct slice group_id);

/* --- share_record.c: Kafka's share state records --- */
struct share_record_key {
    struct slice group_id;
    struct uuid topic_id;
    int32_t index;
    bool is_update; /* an update to the preceding snapshot */
};
struct share_record_head {
    int32_t snapshot_epoch;
    int32_t state_epoch;
    int32_t leader_epoch;
    int64_t start; /* -1: none */
};

/* --- share_coordinator.c --- */
/* On core 0. */
struct shares *share_coordinator_get(struct core *core);
/* Returns false if the call has been answered, or has been parked and will be served again. */
bool share_coordinator_enter(struct core *core, struct broker_call *call);
struct share_group *share_coordinator_group(struct shares *shares, struct slice id, bool create);
/* Returns the group's settings, or the last known ones while the metadata is read again. */
const struct group_settings *share_coordinator_settings(struct share_group *group);
/* Returns the topic as Kafka clients see it, or NULL if it does not exist. */
const struct broker_topic *share_coordinator_topic(const struct shares *shares,
                                                   const struct uuid *id);
/* Returns why the topic (may be NULL) has no such partition here: ERR_MOVED or ERR_NOT_FOUND. */
enum err share_coordinator_absence(const struct core *core, const struct broker_topic *topic,
                                   int32_t index);
/* Schedules the release of unused memory for this turn or the next. Never runs inside the call. */
void share_coordinator_tidy(struct share_group *group);
int64_t share_coordinator_now_ms(const struct shares *shares);

/* --- share_cursor.c --- */
/* Restores the cursor from its durable record, if memory was lacking to do so after a failed write.
 * Returns ERR_NO_MEMORY if memory is still lacking. */
enum err share_cursor_revive(struct share_cursor *cursor);
/* NULL: no such cursor. */
struct share_cursor *share_cursor_find(const struct share_group *group, const struct uuid *topic_id,
                                       int32_t index);
/* Finds or creates the cursor. Returns NULL if out of memory. */
struct share_cursor *share_cursor_get(struct share_group *group, const struct uuid *topic_id,
                                      int32_t index);
void share_cursor_free(struct share_cursor *cursor);
/* Discards the state and sets the start offset; a negative start makes the cursor unused again. The
 * caller then writes the cursor. */
void share_cursor_reset(struct share_cursor *cursor, int64_t start);
/* Whether the cursor has no state and is not in use. The result is valid only while no session is
 * busy. */
bool share_cursor_is_idle(const struct share_cursor *cursor);
/* Applies a durable record. */
enum err share_cursor_load(struct share_cursor *cursor, struct slice value);
/* Looks up the start offset. */
void share_cursor_start(struct share_cursor *cursor, const struct group_settings *settings);
/* Writes the changed state; wait (may be NULL) ends when it is durable. */
void share_cursor_write(struct share_cursor *cursor, struct share_wait *wait);
/* Records may be available: all waiting calls retry. */
void share_cursor_wake(struct share_cursor *cursor);
/* Call after locks were taken or released, and after the state was loaded. */
void share_cursor_settle(struct share_cursor *cursor);
/* While calls wait or sessions rest at the cursor's end: watches for new records. */
void share_cursor_watch(struct share_cursor *cursor);

/* Completes all calls that wait for the cursor's records; their clients will retry. */
void share_cursor_fail(struct share_cursor *cursor, enum err err);
/* Call when the state that was sent is durable, or with err if the outcome is unknown. */
void share_cursor_written(struct share_cursor *cursor, enum err err);
/* Discards all state and locks without writing a record. */
void share_cursor_clear(struct share_cursor *cursor, int64_t start);

/* --- state_request.c: used in a cluster --- */
/* A request to the share coordinator, which may be this node. */
struct share_state_request {
    struct cluster_share share; /* its done is unused; err is AGAIN after 30 seconds of retries */
    void (*done)(struct share_state_request *request); /* called once, never inside the call */
    /* Optional: whether to retry. If it returns false, err is MOVED. */
    bool (*is_wanted)(const struct share_state_request *request);
    /* private */
    struct shares *shares;
    struct share_state_call local;
    struct core_timer timer;
    uint64_t deadline_ns;
    unsigned tries;
};
void share_state_request_send(struct shares *shares, struct share_state_request *request);
/* Call after the reactor has stopped. */
void share_state_request_cancel(struct share_state_request *request);

/* --- initialize.c: for groups that this node coordinates --- */
/* Implements group_above.begin. */
enum err share_initialize(struct core *core, const struct group_share *group,
                          const struct group_part *parts, size_t count);
void share_initialize_close(struct shares *shares);

/* --- remote.c: cursors in a cluster --- */
/* Call before replacing cursor.topic with topic. Discards the state if this node has not led the
 * partition continuously. Returns false if an operation from the earlier leadership is still in
 * flight. */
bool share_remote_follow(struct share_cursor *cursor, const struct broker_topic *topic);
/* Reads the state, or looks up the start offset. */
void share_remote_begin(struct share_cursor *cursor);
void share_remote_write(struct share_cursor *cursor);
bool share_remote_is_busy(const struct share_cursor *cursor);
void share_remote_free(struct share_cursor *cursor);

/* --- state_coordinator.c --- */
struct state_entry {
    struct list node; /* in share_state_partition.states, or trim.todo */
    struct slice key; /* its bytes follow */
    struct share_record_key of;
    struct share_record_head head;
    struct cursor cursor;
};

struct share_state_partition {
    struct statelog_partition base;
    struct map by_key;
    struct list states;
    size_t pending; /* log operations in flight */
    bool is_leaving;
    uint64_t log_size;
    struct {
        bool is_on;
        struct list todo;   /* of state_entry.node: still to be rewritten */
        uint64_t log_size;  /* log size when the trim started */
        uint64_t kept_size; /* log size after the last trim */
        int64_t offset;     /* new log start offset; -1: not known yet */
        struct broker_trim call;
    } trim;
};

void share_state_coordinator_open(struct shares *shares);
void share_state_coordinator_close(struct shares *shares);
void share_state_coordinator_free(struct share_state_partition *partition,
                                  struct state_entry *state);
/* Completes an append that was counted in pending. */
void share_state_coordinator_written(struct share_state_partition *partition,
                                     struct broker_append *append);
void share_state_coordinator_ended(struct share_state_partition *partition);

/* --- state_coordinator_trim.c --- */
/* Rewrites and trims the log if it is large. Compaction cannot do this, because the updates that
 * Kafka brokers write apply on top of the preceding snapshot. */
void share_state_coordinator_trim(struct share_state_partition *partition);

/* --- acknowledge.c --- */
/* Applies the part's acknowledgements for the session's locks; the call stays pending until they
 * are durable. */
void share_acknowledge_apply(struct share_call *call, struct share_group *group,
                             struct share_call_part *part);

/* --- dead_letter.c --- */
/* Updates cursor.count_max and cursor.has_dead_letters, before the cursor can give up a record. */
void share_dead_letter_apply(struct share_cursor *cursor, const struct group_settings *settings);
/* The same with the group's current settings. */
void share_dead_letter_refresh(struct share_cursor *cursor);
/* Whether the cursor has dead letters that only a write of its state will start. */
bool share_dead_letter_is_due(const struct share_cursor *cursor);
/* Call before each write of the state. The dead letters that it names follow when it is durable. */
void share_dead_letter_prepare(struct share_cursor *cursor);
void share_dead_letter_free(struct share_cursor *cursor);

/* --- dead_letter_batch.c --- */
struct share_letter_run {
    int64_t first;
    int64_t next;
    int16_t count;
    bool is_rejected;
};

/* The description of one batch of dead letters. */
struct share_letter_batch {
    struct slice topic; /* the names within the account */
    struct slice group;
    int32_t partition;
    int64_t timestamp_ms;
    size_t size_max;
    const struct share_letter_run *runs; /* ascending; at least one */
    size_t run_count;
    const struct store_read *records; /* the records to copy, in memory; may be NULL */
    int64_t limit;                    /* the batch ends before it; above the first offset */
    bool needs_key;                   /* the topic would refuse a whole batch for one without */
    /* out */
    struct build build;    /* the caller frees it; empty if all letters lack their key */
    int64_t keyless_count; /* of letters that are omitted for needs_key */
    int64_t next;          /* the batch has the offsets of the runs before it */
    int64_t bare_count;    /* of letters that lack their record although records was given */
};
/* Builds a batch with the first dead letters. Any thread. Errors: ERR_NO_MEMORY, and ERR_TOO_LARGE
 * if not even the headers of one fit. */
enum err share_dead_letter_batch_build(struct share_letter_batch *batch);

/* --- share_fetch.c --- */
/* Call when all acknowledgements of the call are durable. Fetches records, or ends the call. */
void share_fetch_go(struct share_call *call);
/* Retries a waiting call: records may be available. */
void share_fetch_retry(struct share_call *call);

/* --- share_session.c --- */
enum err share_session_enter(struct share_group *group, struct share_call *call,
                             struct share_session **out);
/* Sets part->is_first, once for each partition of the session. */
void share_session_list(struct share_session *session, struct share_call_part *part);
/* Call at the end of a call: the partition rests if its cursor has nothing to deliver. */
void share_session_rest(struct share_session *session, const struct share_call_part *part);
/* Ends the partition's rest, if it rests. The caller retries a call that waits in its session. */
void share_session_wake(struct session_part *part);
/* Adds one partition that has stopped resting to the call. Returns false if there is none. */
bool share_session_take_woken(struct share_call *call);
void share_session_end(struct share_group *group, struct share_session *session);
void share_session_free(struct share_group *group, struct share_session *session);

/* --- share_admin.c --- */
/* Implements group_above.erase. */
void share_admin_delete(struct core *core, struct group_delete *call);

/* --- share_record.c: Kafka's share state records --- */
enum err share_record_write_key(struct codec_output *out, const struct share_record_key *key);
enum err share_record_write_value(struct codec_output *out, const struct share_cursor *cursor,
                                  int64_t wall_ms);
enum err share_record_write_state(struct codec_output *out, const struct share_record_head *head,
                                  const struct cursor *cursor, int64_t wall_ms);
/* Exports the runs that have deliveries, and returns their number. out must have room for all runs
 * of the cursor. */
size_t share_record_runs(const struct cursor *cursor, struct cluster_share_run *out);
/* Imports runs; call share_cursor_restored() afterwards. Returns the errors of
 * share_cursor_restore(). */
enum err share_record_take_runs(struct cursor *cursor, const struct cluster_share_run *runs,
                                size_t count);
/* Read a snapshot into an empty cursor, or an update into a cursor that has the preceding state. */
enum err share_record_read_state(struct slice bytes, struct share_record_head *head,
                                 struct cursor *out);
enum err share_record_read_update(struct slice bytes, struct share_record_head *head,
                                  struct cursor *out);
/* ERR_UNSUPPORTED: another kind of key. */
enum err share_record_read_key(struct slice bytes, struct share_record_key *out);
/* Reads into a cursor with empty state. */
enum err share_record_read_value(struct slice bytes, struct share_cursor *out);
