// One event loop per core: tasks, timers, messages between cores, work for helper threads.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/buf.h"
#include "lib/base/heap.h"
#include "lib/base/list.h"
#include "lib/base/log.h"
#include "lib/base/metrics.h"
#include "lib/os/os.h"

struct reactor; /* all cores and the helper threads */
struct core;    /* one event loop and its state; used by its own thread only, except where noted */

struct reactor_options {
    struct os *os;
    struct logger *logger;
    struct budget *budget;
    unsigned core_count;       /* 1 is a complete system */
    unsigned helper_count;     /* threads of each shared lane; 0: core_run_once runs work inline,
                                  for tests and the simulator */
    size_t buffers_keep_bytes; /* limit on free buffers kept per core */
    unsigned connections_max;  /* over all listeners; leaves descriptors for files; 0: no limit */
};

enum err reactor_open(const struct reactor_options *options, struct reactor **out);
/* After reactor_run has returned. Finishes submitted work, calls its done, and closes connections.
 * NULL is allowed. */
void reactor_close(struct reactor *reactor);
/* Frees the reactor without callbacks, like a killed process: for crash tests without connections,
 * helpers and reactor_run. */
void reactor_abandon(struct reactor *reactor);
/* Starts threads for cores 1 and up; runs core 0 on the calling thread until reactor_stop. */
void reactor_run(struct reactor *reactor);
/* Any core, any number of times: each loop ends after its current turn. */
void reactor_stop(struct reactor *reactor);

unsigned reactor_core_count(const struct reactor *reactor);
struct core *reactor_core(struct reactor *reactor, unsigned id);
struct budget *reactor_budget(struct reactor *reactor);

/* Runs one turn of core 0 without threads; waits at most timeout_ns for events. For tests on a fake
 * os. */
void core_run_once(struct core *core, int64_t timeout_ns);

unsigned core_id(const struct core *core);
struct reactor *core_reactor(struct core *core);
struct os *core_os(struct core *core);
struct logger *core_logger(struct core *core);
struct buf_pool *core_buffers(struct core *core);
/* The clocks' values at the start of the turn. */
uint64_t core_now_ns(const struct core *core);
int64_t core_wall_ms(const struct core *core);
/* Reads the wall clock again, for timestamps that must not precede input of this turn. */
void core_wall_refresh(struct core *core);
/* True when the turn has used its time (1 ms): continue in a later turn, so that other work runs in
 * between. Reads the clock: in long loops call it every few dozen steps. */
bool core_time_is_up(struct core *core);
/* 64 random bits, from a generator seeded by the os. */
uint64_t core_random(struct core *core);

/* A room's state on this core. */
enum core_slot {
    CORE_SLOT_WEBSOCKET,
    CORE_SLOT_STORE,
    CORE_SLOT_BROKER,
    CORE_SLOT_QUOTA,
    CORE_SLOT_TELEMETRY,
    CORE_SLOT_AUDIT,
    CORE_SLOT_GROUP,
    CORE_SLOT_TRANSACTION,
    CORE_SLOT_SHARE,
    CORE_SLOT_KAFKA,
    CORE_SLOT_NATS,
    CORE_SLOT_COUNT
};
void core_slot_set(struct core *core, enum core_slot slot, void *state);
void *core_slot_get(const struct core *core, enum core_slot slot);

/* --- Tasks: run once on this core. The caller owns the node, which is free again when run is
 * called. --- */
struct core_task {
    struct list node;
    void (*run)(struct core *core, struct core_task *task);
};
void core_task_init(struct core_task *task, void (*run)(struct core *, struct core_task *));
/* Runs later in this turn or in the next, never inside this call. No effect if already posted. */
void core_task_post(struct core *core, struct core_task *task);
/* Runs after all events, messages and posted tasks of this turn (journal, then output flush): phase
 * 0 before 1. Posting to a phase inside a phase works while that phase has not ended. */
void core_task_post_end(struct core *core, struct core_task *task, unsigned phase);
/* For long work: tasks run one by one at the end of a turn while time is left, at least one per
 * turn. */
void core_task_post_long(struct core *core, struct core_task *task);
void core_task_cancel(struct core_task *task);

/* --- Timers: fire once, with about 1 ms precision; the caller owns the node. --- */
struct core_timer {
    struct heap_node node;
    void (*run)(struct core *core, struct core_timer *timer);
};
void core_timer_init(struct core_timer *timer, void (*run)(struct core *, struct core_timer *));
/* Sets or changes the deadline, in core_now_ns() time; one in the past fires in the next turn. */
void core_timer_set(struct core *core, struct core_timer *timer, uint64_t deadline_ns);
void core_timer_cancel(struct core *core, struct core_timer *timer);
bool core_timer_is_set(const struct core_timer *timer);

/* --- Messages to another core (or itself): ordered for each pair of cores, never lost. --- */
struct core_message {
    struct core_message *next;
    void (*run)(struct core *core, struct core_message *message); /* on the receiver */
};
/* Takes the message. Never fails or blocks: messages that do not fit into the ring wait in the
 * sender's overflow list, in order. */
void core_send(struct core *from, unsigned to, struct core_message *message);
/* Call in a message that took long: if this turn's time is used up, later messages of the same
 * sender wait for a later turn. */
void core_message_rest(struct core *core);

/* From any thread, including helpers: ordered per sending thread, never lost, never blocks. */
void core_send_from_outside(struct core *to, struct core_message *message);

/* --- Descriptors: readiness of descriptors other than connections, such as signals. --- */
struct core_watch {
    /* events: EPOLLIN, EPOLLOUT, EPOLLERR, EPOLLHUP; level-triggered. */
    void (*run)(struct core *core, struct core_watch *watch, uint32_t events);
    int fd;
    uint32_t slot; /* private to the core */
};
/* The caller keeps the node until core_watch_remove, and owns fd. ERR_NO_MEMORY, or an error of the
 * kernel. */
enum err core_watch_add(struct core *core, struct core_watch *watch, uint32_t events);
enum err core_watch_set(struct core *core, struct core_watch *watch, uint32_t events);
/* Call before closing fd. Drops events already fetched. */
void core_watch_remove(struct core *core, struct core_watch *watch);

/* --- Blocking work: runs on a helper thread; done runs on the submitting core. --- */
struct core_work {
    struct os_work work;
    struct core *core;
    struct core_message message;
    void (*run)(struct core_work *work); /* on a helper thread; may touch only the work */
    void (*done)(struct core *core, struct core_work *work); /* on the submitting core */
};
enum core_lane {
    CORE_LANE_SYNC, /* journal commits: one thread per core */
    CORE_LANE_DNS,  /* look-ups of host names, which may take long: one thread per core */
    CORE_LANE_BULK, /* other work on files: shared threads */
    /* Hashes, compression and reports: shared threads. This work must not touch the data directory,
     * so that it continues while the disk does not respond. */
    CORE_LANE_COMPUTE,
    CORE_LANE_COUNT
};
void core_work_submit(struct core *core, enum core_lane lane, struct core_work *work);

/* --- Counters of a core: any core may read. --- */
struct core_metrics {
    struct metric_counter turns;
    struct metric_counter sleeps;        /* turns that waited */
    struct metric_counter wakeups;       /* eventfd signals sent to sleeping cores */
    struct metric_counter messages;      /* delivered here */
    struct metric_counter messages_over; /* sent through an overflow list */
    struct metric_counter works;         /* submitted */
    struct metric_counter accepted;
    struct metric_counter refused_limit; /* connections_max */
    struct metric_counter refused_ip;    /* connections_per_ip_max */
    struct metric_counter refused_memory;
    struct metric_counter refused_files; /* out of descriptors */
    struct metric_counter refused_drain; /* the server was stopping */
    struct metric_counter closed[8];     /* by enum conn_close_reason */
    struct metric_counter bytes_in;
    struct metric_counter bytes_out;
    struct metric_counter starved;     /* waits of input for memory */
    struct metric_counter moved_in;    /* connections received from other cores */
    struct metric_counter moved_out;   /* connections handed to other cores */
    struct metric_counter connections; /* open now */
};
const struct core_metrics *core_metrics(const struct core *core);

/* --- Load: the basis of placement. Any core may read. --- */
/* Permille of the last second spent working rather than waiting (smoothed). */
unsigned core_busy_permille(const struct core *core);
