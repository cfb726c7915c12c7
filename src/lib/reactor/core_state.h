// Internals of a core; private to this room.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/map.h"
#include "lib/base/ring.h"
#include "lib/base/shrinkable.h"
#include "lib/os/pool.h"
#include "lib/reactor/conn.h"

#define CORE_EVENTS_MAX     256 /* fetched in one turn */
#define CORE_PIPE_SIZE      SHRINKABLE("reactor: ring between cores", 1024u, 2)
#define CORE_PIPE_BATCH     SHRINKABLE("reactor: messages in a turn", 1024u, 2)
#define CORE_SLICE_NS       1000000ull /* time per turn for new input, and again for late input */
#define CORE_LOAD_BUCKETS   9          /* eight full buckets and the current one */
#define CORE_LOAD_BUCKET_NS 125000000ull
#define CORE_LOAD_WINDOW_NS ((CORE_LOAD_BUCKETS - 1) * CORE_LOAD_BUCKET_NS)

/* Messages from one core to another. Made by the sender for its first message. */
struct core_pipe {
    struct ring ring;
    _Atomic bool over; /* the sender has messages that did not fit */
};

struct core_queue {
    struct core_message *first;
    struct core_message *last;
};

/* The sender's end of a pipe. */
struct core_out {
    struct core_pipe *pipe;
    bool by_inbox; /* no memory for a pipe: all messages use the inbox from then on, to keep their
                      order */
    bool is_dirty; /* in dirty_ids */
    struct core_queue over;
};

struct core_slot_entry {
    struct core_watch *watch; /* NULL: free */
    uint32_t generation;
    uint32_t next_free;
};

/* Share of the last second spent working, in buckets of 125 ms. */
struct core_load {
    uint64_t busy_ns[CORE_LOAD_BUCKETS];
    uint64_t bucket_end_ns;
    unsigned bucket;
    _Atomic unsigned permille;
    _Atomic uint64_t asleep_since_ns; /* 0: awake */
};

/* A buffer that is filled in order and handed out in ranges. */
struct core_fill {
    struct buf *buf;
    uint32_t used;
};

/* The part of a core that connections use (conn*.c). */
struct core_conns {
    struct list all;
    struct list flush;       /* output to send at the end of this turn */
    unsigned finished_count; /* connections that have ended in this turn */
    struct list flush_later; /* output over this turn's budget */
    struct core_task flush_task;
    struct list late;    /* input delayed to a later turn */
    bool had_input;      /* in this turn: the first input is never delayed */
    struct list starved; /* waiting for memory to read into */
    struct core_timer starved_timer;
    struct core_fill input;  /* for connections without buffered input */
    struct core_fill output; /* copied output of unblocked connections */
    uint64_t input_turn;
    size_t input_in_turn;
    struct conn_chunk *chunks_free;
    unsigned chunks_free_count;
    struct list handshakes; /* of TLS, oldest first */
    unsigned handshake_count;
    struct list names;                /* dns_cache.c: addresses of hosts */
    struct bio_method_st *tls_method; /* OpenSSL's read and write functions; NULL: not used yet */
    struct core_message drain_message;
    struct core_message abort_message;
    struct core_message bar_message;
};

/* A helper thread of one core, started on first use. */
struct core_helper {
    struct os_pool pool;
    bool has_failed;
};

struct core {
    struct reactor *reactor;
    struct os *os;
    struct buf_pool *buffers;
    struct core_timer buffers_timer;
    unsigned id;
    int poll_fd;
    struct core_watch waker; /* eventfd */
    uint64_t now_ns;
    int64_t wall_ms;
    uint64_t slice_end_ns; /* end of the turn's time */
    uint64_t turn;
    uint64_t random[2];

    struct list tasks;
    struct list tasks_long;
    struct list tasks_end[2];
    struct heap timers;
    bool timers_running;

    struct core_slot_entry *slots;
    uint32_t slot_count;
    uint32_t slot_free; /* UINT32_MAX: none */
    struct os_event events[CORE_EVENTS_MAX];

    struct core_out *out; /* by receiver */
    unsigned *dirty_ids;  /* receivers to notify before sleeping */
    unsigned dirty_count;
    unsigned over_count; /* receivers with an overflow list */
    struct core_queue self;
    bool is_resting; /* the sender of the current messages has used up its time */

    struct core_queue inline_work;              /* helper_count == 0 */
    struct core_helper helpers[CORE_LANE_BULK]; /* by lane */

    void *slot_state[CORE_SLOT_COUNT];
    struct core_conns conns;
    struct core_load load;
    struct core_metrics metrics;
    uint64_t thread_id;
    bool thread_started;

    /* Written by other threads. */
    _Alignas(64) _Atomic(struct core_pipe *) *in; /* by sender */
    _Atomic bool sleeping;
    _Atomic(struct core_message *) inbox; /* newest first */
};

enum { REACTOR_LANE_NONE, REACTOR_LANE_STARTING, REACTOR_LANE_ON, REACTOR_LANE_OFF };

/* The threads of a lane that all cores share. */
struct reactor_lane {
    struct os_pool pool;
    const char *name;
    unsigned thread_count_max;
    _Atomic int state;
    _Atomic unsigned work_count;   /* queued or running */
    _Atomic unsigned thread_count; /* includes failed starts, which are not repeated */
    _Atomic bool is_growing;       /* a core is starting a thread */
};

/* Counts and drains all connections; core 0, except the flags. */
struct reactor_conns {
    size_t count;
    uint64_t short_until_ns; /* suppresses further warnings about too few descriptors */
    struct list listeners;
    _Atomic uint64_t shortage_until_ns; /* of memory; any core; see conn_stall.c */
    _Atomic bool draining;
    _Atomic bool aborting;
    const struct conn_verifier *verifier; /* NULL: none */
    struct core_timer timer;
    struct core_task done_task;
    void (*done)(void *arg);
    void *done_arg;
};

struct balance;

struct reactor {
    struct reactor_options options;
    struct core **cores;
    bool is_open;
    _Atomic bool stopping;
    _Atomic bool over;           /* the loops have ended: work runs inline */
    struct reactor_lane bulk[2]; /* the second of each is for core_work_submit_large() */
    struct reactor_lane compute[2];
    struct reactor_conns conns;
    struct balance *balance; /* balance.c */
};

/* core.c */
enum err core_init(struct core *core, struct reactor *reactor, unsigned id);
void core_deinit(struct core *core);
void core_loop(struct core *core);
/* After the loops have ended: runs this core's queued work; false: none left. */
bool core_settle(struct core *core);

/* Starts a new time slice, after which core_time_is_up() is true. */
void core_slice_begin(struct core *core);

/* core_message.c */
void core_message_drain(struct core *core);
/* Whether a message has arrived. */
bool core_message_waiting(const struct core *core);
/* Whether the core must not sleep: a message has arrived, an overflow list can be sent, or the
 * reactor stops. */
bool core_message_pending(const struct core *core);
/* Sends overflow lists, then wakes sleeping receivers of this turn's messages. */
void core_message_notify(struct core *core);
void core_message_wake(struct core *core);
void core_message_send_self(struct core *core, struct core_message *message);

/* core_watch.c */
void core_watch_dispatch(struct core *core, int count);

/* core_work.c */
void core_work_run_inline(struct core *core);
/* Waits for all helper threads to finish. */
void core_work_stop(struct reactor *reactor);

/* conn.c */
void conn_core_init(struct core *core);
void conn_core_deinit(struct core *core);
/* Start of a turn: sends output delayed by the previous turn's budget. */
void conn_core_turn(struct core *core);
/* Processes late input for one time slice; at least one connection. */
void conn_core_late(struct core *core);
/* conn_move.c */
void conn_abort_all(struct core *core);
/* listener.c */
void listener_free_all(struct reactor *reactor);
/* balance.c */
void balance_free(struct balance *balance);
struct conn;
/* Core 0. Chooses the core of a new connection, unless placement follows the load. */
void balance_place(struct balance *balance, struct conn *conn);
