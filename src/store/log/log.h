// A partition's log: what it is made of, and what its files share.
// SPDX-License-Identifier: Apache-2.0
//
// The state of a log is divided by the file that writes it: log_commit.h has the way to the journal
// and back, tail.h the newest batches, segment.h the files, checkpoint.h what the catalogue knows,
// and so on. What several files write stands in struct store_log itself.
#pragma once

#include "lib/base/metrics.h"
#include "lib/base/shrinkable.h"
#include "lib/base/units.h"
#include "store/catalogue/catalogue.h"
#include "store/index/epochs.h"
#include "store/index/holes.h"
#include "store/index/producers.h"
#include "store/index/transactions.h"
#include "store/log/checkpoint.h"
#include "store/log/compact.h"
#include "store/log/damage.h"
#include "store/log/log_commit.h"
#include "store/log/log_move.h"
#include "store/log/log_pieces.h"
#include "store/log/log_retain.h"
#include "store/log/log_siblings.h"
#include "store/log/log_space.h"
#include "store/log/log_tier.h"
#include "store/log/log_wake.h"
#include "store/log/options.h"
#include "store/log/read_ahead.h"
#include "store/log/scrub.h"
#include "store/log/tail.h"

#define LOG_BLOCK_SIZE          4096u
#define LOG_WRITE_SIZE_CALM     (1u << 20)   /* the same while little waits in all logs */
#define LOG_CALM_SHARE          4            /* of what may wait in all logs */
#define LOG_CALM_LOGS           16           /* at least so many have room for that */
#define LOG_WRITE_SIZE_MIN      (256u << 10) /* waiting bytes that start write-behind */
#define LOG_WAITING_SHARE       3            /* what may wait for it, in sizes of the cache */
#define LOG_WRITE_SIZE_PRESSED  (16u << 10)  /* the same when much waits in all logs */
#define LOG_COPY_SIZE_MAX       4096u        /* smaller batches are copied to an arena */
#define LOG_KEEP_SHARE          8 /* and those that are less of their buffer than one in so many */
#define LOG_ARENA_SIZE          (64u << 10)
#define LOG_QUEUE_BYTES_MAX     (64u << 20) /* of all logs of a core, not yet in the journal */
#define LOG_CONTROL_SIZE_MAX    (64u << 10) /* larger batches never use the reserve */
#define LOG_HOLES_PER_ENTRY     SHRINKABLE("store: holes in an entry", 8192u, 1)
#define LOG_CHECKPOINT_PARALLEL SHRINKABLE("store: urgent checkpoints", 512u, 2)
#define LOG_CHECKPOINT_CALM     128u /* when nothing waits for them: clients come first */
#define LOG_CHECKPOINT_PAUSE_S  1    /* after one that failed */
#define LOG_GROUP_COUNT_MIN     SHRINKABLE("store: checkpoints that share a sync", 64u, 1)
#define LOG_GROUP_COUNT_MAX     SHRINKABLE("store: checkpoints in a sync", 256u, 1)
#define LOG_BEHIND_S            60 /* a reader of files counts for so long */
#define LOG_DRAIN_NS            5000000000ull
#define LOG_IDLE_CHECKPOINT_NS  SHRINKABLE("store: checkpoint interval", 60 * NS_PER_S, NS_PER_S)
#define LOG_SHORT_NS            60000000000ull /* without a failure: the next one is told again */
#define LOG_RETRY_NS            20000000ull
#define LOG_DELAY_MS_MAX        10 /* from an append with async to the start of its commit */
#define LOG_DELAY_BYTES_MAX     (256u << 10) /* queued on a core: such a commit starts at once */
#define LOG_SPACE_CHECK_NS      1000000000ull
#define LOG_DIRECT_BATCH_MIN    (8u << 10) /* two blocks: smaller batches never go direct */
#define LOG_EXTENT_BATCH_MAX    64u        /* batches of one extent */
#define LOG_ENTRY_KEEP_MAX      4096u      /* free entries that a core keeps */
#define LOG_PATH_SIZE           4096u
#define LOG_PRODUCER_SILENT_MS  300000
#define LOG_PRODUCERS_LOOK_NS   1000000000ull /* between looks at those of all logs */
#define LOG_SEGMENT_SIZE_MAX    0x7fffffffu
#define LOG_BATCH_SIZE_MAX      (INT32_MAX - 2 * LOG_BLOCK_SIZE) /* fits in a journal entry */
#define LOG_RESERVE_SIZE_MIN    (256u << 10) /* smaller segments reserve nothing */
#define LOG_RESERVE_SIZE_MAX    (16u << 20)  /* ahead of what is written */

enum log_state { LOG_CLOSED, LOG_WAKING, LOG_OPEN };

struct backup;
struct data_dir_contents;
struct segment_job;

/* Reads of a log that are not answered yet. */
struct log_readers {
    struct list reads;   /* store_read that wait for the log to wake, or for a span */
    struct list lookups; /* find_job, likewise */
    struct list jobs;    /* read_job, find_job and read_span */
};

/* Hot fields first: with many logs, cache misses dominate. */
struct store_log {
    struct store *store;
    struct log_core *home;
    const struct store_log_config *config;
    enum log_state state;
    enum err refuses; /* why appends are refused; ERR_OK: they are not. OFFLINE: until a restart */
    bool is_decoded;
    bool is_cut_back; /* truncated: the next batch begins a segment, for readers of the old end */
    bool is_direct_wanted; /* the next segment is to be opened and named */
    bool is_used;          /* written or read since turn_span began */
    bool keeps_records;    /* retention waits, because the bucket is held */
    bool shares_buffers;   /* an unwritten batch may keep a whole request's buffer alive */
    uint8_t turn_span;
    struct log_commit commit;
    int64_t start;          /* durable: the first offset on this node's disk */
    int64_t end;            /* offset of the next batch */
    int64_t committed;      /* all below is in the journal or deeper */
    struct log_place next;  /* where the next batch goes */
    struct log_place place; /* as of committed */
    struct tail tail;
    struct log_segments segments;
    struct log_checkpoint checkpoint;
    struct segment_job *job;           /* on a helper, with the log's files: one at a time */
    struct transactions *transactions; /* NULL: none so far */
    struct epochs epochs;
    const struct store_log_events *events;
    void *events_arg;
    struct log_quiet quiet;
    struct log_pieces pieces;
    struct log_retention retention;

    struct log_tier tier;
    struct store_log_key key;
    uint32_t behind_until_s; /* until then a client may read what has left the memory */
    struct producers producers;
    struct holes holes;
    struct log_compaction compaction;
    struct log_waking waking;
    struct log_readers readers;
    struct list turn_node;
    struct list all_node;
};

/* The buffer of the last large batch that a core has appended. */
struct log_shared {
    const struct buf *buf; /* no reference; it is only compared */
    uint32_t capacity;
    uint32_t used; /* by large batches */
    uint32_t end;  /* of the last one */
    bool is_kept;  /* they were not copied */
};

/* The logs of one core. */
struct log_core {
    struct store *store;
    struct core *core;
    struct journal *journal;
    struct list all;
    struct list dirty;    /* something is queued */
    struct list delayed;  /* likewise, but no request waits for it (log_delay.c) */
    struct list finished; /* something is done */
    struct list gathers;  /* called before the journal takes what is queued */
    struct list live;     /* with pieces, longest first */
    struct list cache;    /* with cached batches, least recently used first */
    struct list open_lru; /* segments with descriptors */
    struct list turns;    /* all, the next one's turn first */
    unsigned turn_count;
    uint64_t turn_at_ns;  /* of the last ones */
    uint64_t turn_due_ns; /* of the next ones */
    struct core_timer turn_timer;
    struct list removals;    /* folders of deleted logs */
    bool is_removing;        /* one of them is on a helper */
    struct list checkpoints; /* logs that wait for theirs */
    struct list deferred;    /* logs whose checkpoint waits for memory; they go first */
    size_t checkpoint_bytes; /* of the encoded checkpoints in progress */
    unsigned checkpoint_count;
    struct checkpoint_group group;
    struct scrub scrub;
    struct log_ahead ahead;
    uint64_t watched_group; /* core 0 only: the journal's group in flight at the last check */
    uint32_t watched_s;     /* likewise: for how long that has been the same */
    _Atomic unsigned awaited_count; /* openings for which a write waits; core 0 reads it */
    _Atomic uint64_t
        restored_count; /* parts that openings have copied from the journal; likewise */
    struct metric_counter jobs_ended; /* of struct segment_job; likewise */
    uint64_t unreadable_quiet_ns;     /* no failed read is logged before this time */
    unsigned open_count;
    struct core_task flush_task;
    struct core_task finish_task;
    struct core_timer retry;
    struct core_timer idle;
    struct core_timer delay_timer; /* set while a log is delayed */
    uint64_t delay_due_ns;
    struct log_siblings siblings;
    struct log_shared shared;
    struct buf *arena;
    uint32_t arena_used;
    uint16_t era;             /* see tail_cache_age(); it wraps around */
    uint64_t era_bytes;       /* of the arenas and shared buffers of this era */
    struct list entries_free; /* log_entry */
    unsigned entries_free_count;
    uint64_t queue_bytes;
    struct log_space_use space;
    uint64_t cached_bytes;
    uint64_t cached_bytes_max;
    _Atomic uint64_t unwritten_bytes; /* in the journal, to be in segments: core 0 looks too */
    uint64_t unwritten_bytes_max;     /* from here on logs are written sooner */
    uint64_t all_written_ns;          /* when the writes of all logs were last started */
    uint64_t all_written_bytes;       /* unwritten_bytes at that time */
    struct core_timer compact_timer;  /* looks for a log to compact */
    uint64_t compact_due_ns;
    int64_t compact_lead_ns; /* time of the runs by key minus that of the others, while both wait */
    struct store_compaction compaction;
    struct compact_run *compact; /* one at a time */
    unsigned job_count;
    bool has_huge_write; /* a write-behind has the huge page: others use the stack */
    unsigned open_max;
    struct core_message drain_message;
    struct os_work *unlinks; /* core_work that waits until a backup has its links */
    uint64_t drain_until_ns;
    bool is_draining;
    bool is_drained;
    uint64_t short_until_ns; /* log_failure_is_news */
    uint64_t producers_ns;   /* when silent producers of all logs may be forgotten again */
    uint32_t pause_until_s;  /* the latest backoff of a log whose checkpoint failed */
    bool is_short;           /* of memory: its pressure is being met */
    bool is_pressed;         /* the journal waits for checkpoints */
    bool is_offline;         /* its journal is, and all logs know */
    bool is_filling;         /* the catalogue is: what is in the journal stays there */
    bool is_kept;            /* a backup has a cut, and no links yet: files stay */
    int64_t passed_first;    /* only during the callback of a lookup; see store_loss_passed() */
    int64_t passed_next;
};

/* Folders of deleted logs that are gone, until the catalogue forgets them; on core 0. */
struct log_removals {
    struct core_work work;
    struct list waiting;
    struct list syncing;
    bool in_flight;
    bool is_durable;
    int dir_fd;
};

struct store {
    struct store_options options;
    struct os *os;
    struct logger *logger;
    char *dir;
    int lock_fd;
    struct data_dir_contents *folder; /* until store_logs_claimed */
    struct manifest manifest;
    struct catalogue *catalogue;
    struct log_removals removals;
    struct backup *backup;
    uint64_t seed;      /* of maps */
    struct map found;   /* recovered logs nobody has claimed yet */
    struct map claimed; /* the others, until store_logs_claimed */
    struct log_core *cores;
    unsigned core_count;
    struct list damages; /* guarded by living on core 0 */
    store_damage_fn damage_fn;
    void *damage_arg;
    store_damage_fn replica_damage_fn; /* replica.c */
    void *replica_damage_arg;
    const struct log_tier_ops *tier_ops; /* NULL without a bucket */
    struct tier *tier;
    struct core_timer space_timer;
    uint64_t watched_progress; /* core 0 only: of all journals and jobs, at the last check */
    uint32_t watched_s;        /* likewise: for how long a write has waited for an opening since */
    struct log_space space;
    _Atomic bool is_full;
    _Atomic uint32_t stalled_s;     /* see store_stalled_s() */
    _Atomic unsigned short_count;   /* segments that lack bytes */
    _Atomic size_t keys_lent_bytes; /* see compact_keys_claim() */
    _Atomic size_t index_count;     /* entries of all indexes; see segment_index_limit() */
    uint64_t replayed_lsn_max;      /* of all logs, deleted ones too */
    uint64_t journal_loss;          /* loss.h */
    bool is_claimed;
    _Atomic bool is_draining;
    _Atomic bool is_behind_bucket;
    _Atomic enum err tier_refusal; /* see store_remote_refusal_set() */
    bool is_closing;
    unsigned drain_pending;
    void (*drain_done)(void *arg);
    void *drain_arg;
    /* Called when work of the core has ended, which may complete a drain or free the store. */
    void (*on_rest)(struct log_core *home);
};

/* --- log.c --- */
/* NULL: out of memory. */
struct store_log *log_make(struct store *store, struct store_log_key key);
/* Frees memory only: the next start finds in the journal what the segments lack. */
void log_destroy(struct store_log *log);
/* Epochs, producers and holes of the checkpoint are in memory from now on. */
void log_decode(struct store_log *log);
/* The next flush looks at the log. */
void log_mark_dirty(struct store_log *log);
/* The next finish looks at the log. */
void log_mark_finished(struct store_log *log);
/* How much goes on in the log; compare with >=. */
enum log_activity {
    LOG_BUSY,    /* an entry, a job, a read or a caller's answer is on its way */
    LOG_WAITING, /* none is, but a checkpoint is to be made */
    LOG_IDLE,    /* nothing is to be done */
    LOG_SETTLED, /* the open log's segments hold all of it for good, too: it can close */
};
enum log_activity log_activity(const struct store_log *log);
/* After a change of quiet.purpose or commit.failure: sets refuses. */
void log_refuses_update(struct store_log *log);
/* CHECKs what must hold for a log between two tasks of its core; true, for DCHECK(). */
bool log_check(const struct store_log *log);
static inline bool log_is_offline(const struct store_log *log)
{
    return log->refuses == ERR_OFFLINE;
}
/* Something of the log came to rest: resumes what waited for it. */
void log_settle_check(struct store_log *log);
/* No more appends and writes until a restart; why goes to the server's log. */
void log_offline(struct store_log *log, const char *why);
/* Is the failure worth a log line? A shortage makes every log fail again and again: the first
 * failure is worth one, and the first after a minute without. */
bool log_failure_is_news(struct log_core *home, enum err err);
struct log_core *log_core_of(struct store *store, struct core *core);
/* The memory of all logs is charged to it. */
struct budget *log_budget(const struct store_log *log);
/* out: LOG_PATH_SIZE bytes. */
void log_dir_path(const struct store_log *log, char *out);
/* Text "<topic>-<partition>" for log lines. */
struct log_name {
    char text[UUID_TEXT_SIZE + 16];
};
struct log_name log_name(const struct store_log_key *key);
static inline uint32_t log_now_s(const struct store_log *log)
{
    return (uint32_t)(core_now_ns(log->home->core) / NS_PER_S);
}
static inline uint32_t log_index_interval(const struct store_log *log)
{
    return SHRINKABLE("store: index interval", log->config->index_interval_bytes, 64);
}
static inline bool log_disk_is_full(const struct store *store)
{
    return atomic_load_explicit(&((struct store *)store)->is_full, memory_order_relaxed);
}
/* Submits work that removes files of a log. It is deferred while the core's is_kept is set. */
void log_unlink_submit(struct log_core *home, struct core_work *work);
/* Clears is_kept, and submits the deferred work. */
void log_unlink_resume(struct log_core *home);
/* No client reads the log's files: what is written there need not be in the page cache. */
bool log_is_read_from_memory(const struct store_log *log);

/* --- read.c --- */
/* The log is open, or memory has it. As store_log_read. */
enum err read_open(struct store_log *log, struct store_read *read);
void read_wake(struct store_log *log);
void read_fail_all(struct store_log *log, enum err err);

/* --- read_aborted.c --- */
/* Adds the aborted transactions among what was read, if asked for. ERR_BUSY: no memory, nothing is
 * read. */
enum err read_aborted_add(struct store_log *log, struct store_read *read);

/* --- log_find.c --- */
void log_find_wake(struct store_log *log);
