// State shared by the checkpoint*.c files.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/checkpoint/checkpoint.h"
#include "jetstream/index/checkpoint_file.h"

struct jetstream_checkpoint {
    struct jetstream_stream *stream;
    struct jetstream *js;
    struct core_work work;
    struct core_task task;
    struct core_timer timer;
    struct core_timer pause;
    struct core_timer check;
    struct core_timer delay; /* resumes the work that waits for memory */
    uint64_t delay_end_ns;   /* when that work stops waiting; 0 if none has waited */
    struct core_timer watch; /* looks whether other work needs the memory of the index */
    size_t unmapped_size;    /* file.unmapped_size after the last checkpoint */
    uint64_t map_next_ns;    /* after a refused mapping: until then, none is expected */
    /* The index still uses its mapping from startup. budget_excuse() takes the modified pages of
     * that mapping for stored state, although a checkpoint frees them. */
    bool has_first_mapping;
    bool has_failed; /* the last checkpoint was not written */
    struct jetstream_checkpoint_file file;
    bool is_busy;    /* a worker job is running or due; holds a stream reference */
    bool is_waiting; /* waiting for the covered messages to be durable */
    bool is_held;    /* holds up a drain */
    bool is_off;     /* the file was damaged: no checkpoints until a restart */
    bool wants_last; /* shutting down: write the final checkpoint next */
    bool is_last;
    bool is_ignored; /* while loading: the stream's store distrusts the file */
    jetstream_checkpoint_loaded_fn loaded;
    struct jetstream_index *index; /* while loading: built by a worker thread */
    uint64_t seq;                  /* next_seq at the last checkpoint; 0 if none */
    uint64_t cut_seq;              /* next_seq at the checkpoint in progress */
    uint64_t cover;    /* the cut of a cluster stream that must be committed before it is written */
    uint64_t seen_seq; /* next_seq when the timer last fired */
    uint64_t next_ns;  /* earliest time for the next checkpoint */
    uint64_t began_ns; /* start of the current worker job */
    /* while loading: the last message, which must be found in the log; 0 once found */
    uint64_t verify_seq;
    struct jetstream_ttl ttl; /* while loading: the timers of that index */
    bool must_write_all_ttls;
    struct budget_overhead overhead; /* accounts for the file's buffers */
    uint32_t removals_first;         /* first removal record in effect (removals.h) */
    uint32_t removals_next;
    uint32_t cut_removals;
};

/* Serializes everything except the index into the file's buffers (checkpoint_extra.c). Returns
 * false if out of memory. */
NODISCARD bool jetstream_checkpoint_write_extra(struct jetstream_checkpoint *checkpoint);
/* Restores that state; the stream must already have its index. Returns false if the data is corrupt
 * or memory runs out. */
NODISCARD bool jetstream_checkpoint_read_extra(struct jetstream_checkpoint *checkpoint,
                                               const void *mapped);

/* Starts a checkpoint that moves the modified pieces to the file, or the next step of the
 * verification that must precede it. Does nothing if neither can begin now. */
void jetstream_checkpoint_evict(struct jetstream_checkpoint *checkpoint);

/* --- checkpoint_delay.c ----------------------------------------------------------------------- */

/* The callbacks of checkpoint->delay and checkpoint->watch. */
void jetstream_checkpoint_delay_run(struct core *core, struct core_timer *timer);
void jetstream_checkpoint_watch_run(struct core *core, struct core_timer *timer);
/* From now on, the stream's modified pieces are evicted whenever the memory is full. */
void jetstream_checkpoint_watch(struct jetstream_checkpoint *checkpoint);
/* Gives the index the new mapping of a finished checkpoint, if that has one. */
void jetstream_checkpoint_remap(struct jetstream_checkpoint *checkpoint);

/* --- checkpoint_load.c ------------------------------------------------------------------------ */

/* Worker job that reads the file and builds checkpoint->index. It is repeated until there is an
 * index or an error. */
void jetstream_checkpoint_load_run(struct core_work *work);
/* Installs the loaded index. Returns the offset to read the log from, or -1 if the checkpoint is
 * unusable. */
int64_t jetstream_checkpoint_install(struct jetstream_checkpoint *checkpoint);
/* Discards an unusable checkpoint, and all that the stream has taken from it. */
void jetstream_checkpoint_discard(struct jetstream_checkpoint *checkpoint);
