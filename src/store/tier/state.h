// The state that the files of the room share.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/log/log.h"
#include "store/tier/tier.h"
#include "store/tier/tier_mapping.h"
#include "store/tier/tier_owner.h"

#define TIER_DELETE_COUNT_MAX 1000 /* in one job */

struct tier_core {
    struct tier *tier;
    struct core *core;
    struct list logs;
    struct list ready; /* logs that wait for tier_step() */
    struct core_task task;
    struct core_timer tick;
    unsigned busy_count;         /* logs with a step in progress */
    unsigned wake_count;         /* logs that were opened since the last tick */
    struct tier_status sent;     /* the last status that was sent to core 0 */
    struct tier_status received; /* belongs to core 0 */
    /* tier_read.c */
    struct list entries; /* least recently used first */
    struct list waiters;
    struct core_timer wait_timer;
};

struct tier {
    struct store *store;
    struct tier_pool *pool;
    struct tier_keys *keys;
    struct tier_ledger *ledger;
    void (*stamp)(void *arg, struct tier_job *job);
    uint64_t writer;
    char owner[UUID_TEXT_SIZE + 1];
    _Atomic bool is_paused;
    _Atomic bool *is_held; /* see lib/s3/trash.h */
    int64_t trash_ms;
    int64_t before_ms;
    bool is_key_new;
    _Atomic bool is_key_used;
    struct core_message key_message;
    void (*key_used)(void *arg);
    void *arg;
    bool (*is_halted)(struct core *core, struct diag *out_why);
    void (*losses)(const struct core *core, const struct store_log_key *key, struct text *out);
    size_t cache_size_max;
    _Atomic size_t cache_size; /* of the blocks of all cores */
    unsigned core_count;
    struct tier_core cores[] COUNTED_BY(core_count);
};

enum tier_duty { TIER_DUTY_STEP, TIER_DUTY_READ, TIER_DUTY_COUNT };

#define TIER_READER_COUNT 16

/* The offsets that the last read of a reader has returned. */
struct tier_reader {
    int64_t first;
    int64_t next;
};

/* The cached state of one log's objects. All of it can be rebuilt. */
struct tier_log {
    struct store_log *log; /* NULL once the log has dropped this state */
    struct tier_core *home;
    unsigned refs;           /* the log, its jobs and its waiting reads */
    _Atomic bool is_dropped; /* lets a copy end early */
    struct list node;
    struct list ready_node;
    struct diag *problems[TIER_DUTY_COUNT]; /* NULL if the last attempt has succeeded */
    uint64_t read_failed_ns;
    int64_t read_failed;          /* the offset of that read */
    struct tier_mapping *mapping; /* of a replica, once a job has loaded it; jobs borrow it */

    /* tier_step.c */
    bool is_paused; /* the log refuses appends, because tiering is paused */
    bool is_busy;
    bool is_surveyed;
    bool has_ledger;   /* a copy has shut release 0.4 out, and a survey has followed it */
    bool is_stamped;   /* such a copy has succeeded */
    bool is_flushed;   /* a checkpoint was requested for the next copy */
    unsigned failures; /* consecutive steps that have failed */
    unsigned misses;   /* consecutive surveys after which no segment was removed */
    uint64_t retry_ns; /* no step begins before this time */
    uint64_t survey_ns;
    int64_t copied;
    int64_t compared; /* a replica's records below it are the same as in the objects */
    int64_t seen_end;
    uint64_t grown_ns;   /* when seen_end last changed */
    uint64_t pending_ns; /* since when the active segment has records without a copy; 0: none */

    /* tier_tidy.c */
    int64_t marked;        /* the start that the bucket has; -1 if unknown */
    uint64_t trash_ns;     /* when objects below it may have to be deleted */
    int64_t counted;       /* the start to which the next three fields apply; -1 if unknown */
    int64_t remote_bytes;  /* below the local start; -1 if they were not counted */
    int64_t oldest_ms;     /* of the first object */
    uint64_t oldest_bytes; /* of the first object */

    /* No record below `end` is later than `ms`, so a lookup of a later time needs no request. */
    struct {
        int64_t end;
        int64_t ms;
    } newest;

    struct tier_reader readers[TIER_READER_COUNT]; /* tier_read.c; the most recent one first */

    struct list entries;          /* tier_read.c */
    struct tier_prepared *resume; /* tier_resume.c */
};

/* The first member of every job for a log. It comes from calloc(). */
struct tier_work {
    struct tier_job job;
    struct tier_log *owner; /* one reference */
    const struct tier *tier;
    struct tier_scope scope;
    const struct tier_work_ops *ops;
    size_t charged;
    struct text losses; /* the scope borrows them */
    struct store_log_key key;
    bool must_map;               /* the scope does not use the mapping yet */
    bool is_patient;             /* see tier_mapping_load() */
    bool has_records;            /* on the disk */
    struct tier_mapping *loaded; /* by this job */
    struct epochs own;           /* the log's epochs, once the scope has the bucket's */
};

struct tier_work_ops {
    enum tier_lane lane;
    enum err (*run)(struct tier_work *work); /* on a thread of the pool */
    /* Called if the log still has the state. It must free the work, or keep it. */
    void (*done)(struct tier_work *work);
    /* Frees the members that follow the head. May be NULL. */
    void (*release)(struct tier_work *work);
};

/* --- tier.c --- */
/* Returns NULL if out of memory. size includes the head. */
void *tier_work_new(struct tier_log *state, const struct tier_work_ops *ops, size_t size);
/* Charges the budget until the work is freed. */
NODISCARD bool tier_work_charge(struct tier_work *work, size_t size);
void tier_work_submit(struct tier_work *work);
/* The same for a work that writes to the bucket, and gets a stamp first. */
void tier_work_submit_write(struct tier_work *work);
void tier_work_free(struct tier_work *work);
/* Returns this server as the owner of the work's log. */
struct tier_owner tier_work_self(const struct tier_work *work);
void tier_log_unref(struct tier_log *state);
/* Records the result of an attempt, and logs a change. problem is NULL after a success. */
void tier_log_report(struct tier_log *state, enum tier_duty duty, const char *problem);
/* Schedules a call of tier_step(). */
void tier_log_wake(struct tier_log *state);
/* Returns a scope for a job that belongs to no log. */
static inline struct tier_scope tier_state_scope(const struct tier *tier, struct s3_client *client,
                                                 struct diag *diag)
{
    return (struct tier_scope){
        .keys = tier->keys, .ledger = tier->ledger, .client = client, .diag = diag};
}
/* Whether retention and deletions must wait. */
static inline bool tier_state_is_held(const struct tier *tier)
{
    return atomic_load(tier->is_held) || atomic_load(&tier->ledger->is_doubted);
}
static inline uint64_t tier_state_now_ns(const struct tier_log *state)
{
    return core_now_ns(state->home->core);
}
static inline bool tier_state_is_replica(const struct store_log *log)
{
    return log->retention.high != INT64_MAX;
}

/* --- tier_step.c --- */
bool tier_step_is_halted(const struct tier_log *state);
/* Starts the most urgent work of a log that has none in progress. */
void tier_step(struct tier_log *state);
/* A step also ends when the state is dropped. problem is NULL after a success. */
void tier_step_begin(struct tier_log *state);
void tier_step_end(struct tier_log *state, const char *problem);
/* Ends the step with the result of the work, and frees the work. */
void tier_step_finish(struct tier_work *take_work);
/* A store_done_fn that ends a step. Its argument is the state, with one reference. */
void tier_step_stored(void *arg, enum err err);

/* --- tier_compare.c --- */
/* Continues the step in progress: advances state->compared toward `to`, or reports why not. */
void tier_compare_start(struct tier_log *state, int64_t to);

/* --- tier_outdated.c --- */
#define TIER_OUTDATED_SEGMENT_COUNT_MAX 16 /* in one survey */
struct tier_outdated_segment {
    int64_t first;
    int64_t next;
    uint32_t size;
    size_t path_at; /* in paths */
};
/* A search for the first compacted segment whose objects have records that it has lost. */
struct tier_outdated {
    int64_t clean_end; /* these two are the log's, when the search began */
    uint32_t layout;
    struct tier_outdated_segment segments[TIER_OUTDATED_SEGMENT_COUNT_MAX];
    unsigned count;
    struct text paths; /* the caller frees it */
    int64_t limit;
    bool is_found;
    struct tier_object object; /* if is_found */
};
/* Returns false if out of memory. */
NODISCARD bool tier_outdated_prepare(const struct store_log *log, struct tier_outdated *out);
/* On a thread of the pool. */
enum err tier_outdated_find(const struct tier_work *work, struct tier_outdated *outdated);
/* Returns the offset up to which segments may leave the disk. */
int64_t tier_outdated_limit(const struct tier_outdated *outdated, const struct store_log *log);
/* Describes the object that was found, and the remedy. */
void tier_outdated_explain(const struct tier_outdated *outdated, const struct tier_scope *scope,
                           bool leads, struct diag *out);

/* --- tier_copy.c, tier_tidy.c, tier_trash.c --- */
/* Each returns whether it has begun a step. The log is open. */
bool tier_copy_start(struct tier_log *state, bool has_active);
bool tier_tidy_start(struct tier_log *state);
bool tier_tidy_is_due(const struct tier_log *state);
bool tier_trash_start(struct tier_log *state);
bool tier_trash_is_due(const struct tier_log *state);
/* The bucket has this start. */
void tier_trash_note(struct tier_log *state, int64_t start);
/* The size and the time with which a piece counts for retention. */
uint64_t tier_tidy_bytes(const struct tier_piece *piece);
int64_t tier_tidy_time_ms(const struct tier_piece *piece);
/* Returns the bytes of an open log's segments that have offsets from its local start to `end`. */
uint64_t tier_tidy_local_bytes(const struct store_log *log, int64_t end);

/* --- tier_read.c --- */
void tier_read_init(struct tier_core *home);
/* Frees the entries that are no longer used. */
void tier_read_tick(struct tier_core *home);
void tier_read_forget(struct tier_log *state);
void tier_read_stop(struct tier_core *home);
enum err tier_read(struct store_log *log, struct store_read *read);
void tier_read_lookup(struct store_log *log, struct store_lookup *lookup, bool want_max);

/* --- tier_find.c --- */
struct tier_find {
    int64_t timestamp_ms;
    int64_t offset_min;
    bool want_max;
    bool is_rough;
    /* out */
    int64_t offset; /* -1: none */
    int64_t found_ms;
    int32_t epoch;
    int64_t seen_ms; /* the greatest timestamp of the objects that the search has passed */
};
/* Searches the records below the scope's local start, on a thread of the pool. */
enum err tier_find(const struct tier_scope *scope, struct tier_find *find);
/* Completes the lookup with that result, after a search of the disk if it needs one. */
void tier_find_finish(struct store_log *log, struct store_lookup *lookup,
                      const struct tier_find *find);
/* Extends state->newest by the local segments below `start`, which are about to be removed. */
void tier_find_note(struct tier_log *state, int64_t start);
void tier_find_fail(struct store_lookup *lookup, enum err err);

/* --- tier_resume.c --- */
enum err tier_resume_prepare(struct store_log *log, const struct store_remote_range *range);
enum err tier_resume_prepare_lead(struct store_log *log, int32_t leader_epoch);
void tier_resume(struct store_log *log, store_done_fn done, void *arg);
void tier_resume_forget(struct tier_log *state);
void tier_resume_restore(struct store_log *log, struct store_remote_restore *restore);
