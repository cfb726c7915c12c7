// Internals of connections and listeners; private to this room.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/shrinkable.h"
#include "lib/reactor/core_state.h"
#include "lib/reactor/layer.h"

#define CONN_BUFFER_SIZE       65536u        /* of shared input and output buffers */
#define CONN_BUFFER_REST_MIN   16384u        /* with less room left, take a new buffer */
#define CONN_STASH_SIZE        2048u         /* partial frames up to this size are copied */
#define CONN_STASH_BUFFER_SIZE 4096u         /* into a buffer of this size */
#define CONN_BLOCKED_BUFFER    16384u        /* copied output of a blocked connection */
#define CONN_SCATTERED_MIN     8u            /* pieces queued: copied output gets its own buffer */
#define CONN_INPUT_TURN_MAX    (256u * 1024) /* bytes read from one connection in one turn */
#define CONN_LOW_WATER_MIN     32768u        /* fewer missing bytes do not raise SO_RCVLOWAT */
/* Above it, each connection reads one buffer. */
#define CONN_INPUT_CORE_MAX SHRINKABLE("reactor: input of a core in a turn", 4096u * 1024, 1024)
#define CONN_OUTPUT_TURN_MAX                                                                       \
    SHRINKABLE("reactor: output of a connection in a turn", 1024u * 1024, 512)
#define CONN_AHEAD_MAX        (2048u * 1024) /* limit on room reserved for announced bytes */
#define CONN_WANTED_MAX       (1024u << 20)  /* handlers bound their frames below this */
#define CONN_PARTS_MAX        64             /* of one sendv */
#define CONN_COPY_MAX         512u           /* ranges up to this size are copied, not referenced */
#define CONN_COPY_BLOCKED_MAX 4096u          /* the same while the peer does not read */
#define CONN_CHUNK_SEGMENTS   15
#define CONN_CHUNKS_KEEP      SHRINKABLE("reactor: spare output chunks", 64u, 1)
#define CONN_LINGER_MS        5000u /* for the last output after conn_close */
#define CONN_DISCARD_MAX      4     /* buffers thrown away before closing */
#define CONN_STALLED_MS       2000u /* without output, before a shortage of memory closes it */
#define CONN_STARVED_RETRY_NS 10000000ull
#define CONN_STARVED_BATCH    SHRINKABLE("reactor: starved connections in a turn", 64u, 1)
#define CONN_STARVED_MAX_NS   60000000000ull /* then its memory is released */
#define LISTENER_ACCEPT_MAX   SHRINKABLE("reactor: accepts in a turn", 64u, 1)
#define LISTENER_PAUSE_NS     100000000ull /* pause after running out of descriptors */
#define LISTENER_BACKLOG      4096

enum conn_phase {
    CONN_OPEN,
    CONN_CLOSING, /* sends queued output, reads no more */
    CONN_CLOSED,  /* on_close is about to be called */
    CONN_GONE,    /* on_close was called; returning to core 0 */
};

/* A range of output in buf or in file. */
struct conn_segment {
    struct buf *buf;
    struct conn_file *file;
    uint64_t offset;
    size_t size;
};

struct conn_chunk {
    struct conn_chunk *next;
    unsigned first;
    unsigned end;
    struct conn_segment segments[CONN_CHUNK_SEGMENTS];
};

/* The ranges of one buffer that conn_write_shared() has been given for a connection. */
struct conn_offer {
    const struct buf *buf; /* holds no reference */
    uint32_t end;          /* of the last range */
    uint32_t missing_size; /* until the ranges are half of the buffer */
    bool follows_dense;    /* the ranges of an earlier buffer were */
};

/* The connections of one address. Core 0. */
struct listener_ip {
    uint8_t address[16];
    size_t count;
};

/* Listeners with shared connection counts. Core 0. */
struct listener_crowd {
    unsigned ref_count; /* listeners */
    size_t count;
    struct map ips; /* struct listener_ip by address */
};

struct listener {
    struct core_watch watch;
    struct core *core;
    struct listener_options options;
    struct sockaddr_storage address; /* with the port that was picked */
    struct list node;
    struct core_timer pause_timer;
    struct listener_crowd *crowd;
    size_t count; /* of this listener's connections */
    int spare_fd;
    bool is_closed;
    _Atomic bool is_barred; /* conn_bar.h; read on all cores */
};

struct conn_tls;

struct conn {
    struct core_watch watch;
    struct core *core;
    struct listener *listener; /* NULL: an outgoing connection */
    const struct conn_limits *limits;
    const struct conn_ops *ops;
    void (*on_input_end)(struct conn *conn); /* conn_half_close.h; may be NULL */
    void *state;
    struct list node;       /* of core->conns.all */
    struct list flush_node; /* of core->conns.flush or .flush_later */
    struct list late_node;  /* of core->conns.late */
    struct list starved_node;
    struct core_task task; /* input after a resume; closing */
    struct core_timer timer;
    struct core_message message; /* while moving, and home to core 0 */
    struct core *moved_from;
    struct listener_ip *ip;   /* core 0 */
    struct conn_tls *tls;     /* NULL: bytes are plain */
    struct conn_layer *layer; /* NULL: none */

    enum conn_phase phase;
    enum conn_close_reason reason;
    unsigned paused;
    unsigned held;
    uint32_t events;  /* in the poll set */
    bool is_parked;   /* readable while paused or late: not polled until resumed */
    bool is_starved;  /* no memory to read into */
    bool is_blocked;  /* the kernel accepts no output now */
    bool is_drained;  /* on_shutdown was called */
    bool is_ending;   /* the input has ended, but requests are in flight */
    bool was_full;    /* on_drain is pending */
    unsigned wish;    /* core to move to plus one; 0: none */
    unsigned bound;   /* core of conn_bind() plus one; 0: not bound */
    uint32_t traffic; /* input events since placement's last tick */

    struct buf *in; /* NULL: nothing buffered */
    uint32_t in_start;
    uint32_t in_end;
    uint32_t wanted;
    uint32_t low_water;  /* the socket's SO_RCVLOWAT; 0: the default */
    uint32_t large_size; /* of a recent frame; it halves with each smaller one */

    struct conn_chunk *out_first;
    struct conn_chunk *out_last;
    size_t out_size;
    struct metric_counter *out_gauge; /* NULL: none */
    struct core_fill out_own;         /* while blocked or scattered */
    struct conn_offer offers[2];      /* at those times; the newer one is first */
    uint64_t sent_size;
    uint64_t sent_turn;
    size_t sent_in_turn;
    void (*on_sent)(struct conn *conn); /* conn_sent.h; NULL: not pending */
    size_t awaited_size;                /* of the output that precedes on_sent */

    uint64_t active_ns;  /* last byte in either direction */
    uint64_t frame_ns;   /* first byte of the incomplete frame; 0: none */
    uint64_t output_ns;  /* last progress of blocked output */
    uint64_t linger_ns;  /* deadline of a closing or ending connection */
    uint64_t starved_ns; /* start of the wait for memory; 0: none */

    uint64_t progress_ns;   /* when conn_stall_check() last saw the frame grow; 0: never */
    uint32_t progress_size; /* bytes of the frame at that time */
    struct sockaddr_storage local;
    struct sockaddr_storage peer;
};
_Static_assert(sizeof(struct conn) <= 1024, "an idle connection is small");

/* conn.c */
void conn_open(struct listener *listener, int fd, const struct sockaddr_storage *peer,
               struct listener_ip *ip);
/* The same for an outgoing connection, without on_open. Takes fd on success; NULL: out of memory.
 */
struct conn *conn_open_out(struct core *core, int fd, const struct sockaddr_storage *peer,
                           const struct conn_ops *ops, const struct conn_limits *limits);
void conn_close_with(struct conn *conn, enum conn_close_reason reason);
/* Updates the polled events. */
void conn_update_events(struct conn *conn);
/* Sets the timer no later than the next deadline. */
void conn_arm_timer(struct conn *conn);
/* Adds the connection to this core's lists and poll set. False: the connection is closing. */
bool conn_attach(struct conn *conn, struct core *core);
void conn_detach(struct conn *conn);

/* conn_input.c */
/* Whether the turn's time is used up; if so, queues the connection's input for a later turn. */
bool conn_input_is_late(struct conn *conn);
/* Whether input continues: not paused, closing or waiting for a later turn. */
bool conn_input_is_running(const struct conn *conn);
void conn_input_read(struct conn *conn);
/* Passes buffered bytes to the handler until it needs more. */
void conn_input_process(struct conn *conn);
void conn_input_free(struct conn *conn);
void conn_input_starved_run(struct core *core, struct core_timer *timer);
void conn_input_discard(struct conn *conn);

/* conn_stall.c */
/* Returns the time of the next conn_stall_check(), or UINT64_MAX if none is needed. */
uint64_t conn_stall_check_ns(const struct conn *conn);
/* Notes the progress of an incomplete frame. Returns true if the connection must be closed. */
bool conn_stall_check(struct conn *conn);
/* Records a shortage of memory, for all cores. */
void conn_stall_note_shortage(struct core *core);

/* conn_output.c */
void conn_output_queue_flush(struct conn *conn);
void conn_output_flush_run(struct core *core, struct core_task *task);
/* Whether this much of the budget is free, if necessary after reducing the core's caches. */
bool conn_output_leaves(const struct conn *conn, size_t free_size);
void conn_output_free(struct conn *conn);
/* A chunk without segments; NULL: out of memory. */
struct conn_chunk *conn_output_chunk(struct core *core);
void conn_output_chunk_free(struct core *core, struct conn_chunk *chunk);
/* Copies bytes into the output. through: the layer that makes frames of it, or NULL. */
bool conn_output_copy_in(struct conn *conn, struct conn_layer *through, struct slice bytes);
/* Takes the chunk: its output leaves as it is, behind a head that is copied. */
void conn_output_frame(struct conn *conn, struct conn_chunk *take_chunk, struct slice head);
/* Queued bytes not yet in TLS records. */
size_t conn_output_plain(const struct conn *conn);
/* Copies up to size queued bytes without removing them; negative errno if reading a file fails. */
ssize_t conn_output_copy(const struct conn *conn, uint8_t *out, size_t size);
/* Removes bytes that were sent or encrypted. */
void conn_output_consume(struct conn *conn, size_t size);

/* conn_layer.c */
/* Makes frames of output that has none yet. */
void conn_layer_seal(struct conn *conn);
/* Something waits in TLS or in the layer of which the poll set knows nothing. */
bool conn_has_input(const struct conn *conn);
void conn_layer_close(struct conn *conn, enum conn_close_reason reason);
void conn_layer_free(struct conn *conn);

/* conn_move.c */
/* False: cannot move now. */
bool conn_move(struct conn *conn, unsigned to);
bool conn_can_move(const struct conn *conn);
/* Follows placement's wish if possible. The wish is then cleared, unless the connection is bound
 * for that core. */
void conn_follow_wish(struct conn *conn);

/* listener.c, on core 0 */
void listener_forget(struct listener *listener, struct listener_ip *ip);
/* After the last connection is gone. */
void listener_free(struct listener *listener);
