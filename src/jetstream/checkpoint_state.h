// What the files checkpoint*.c share.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/checkpoint.h"
#include "jetstream/ledger.h"

struct jetstream_checkpoint {
    struct jetstream_stream *stream;
    struct jetstream *js;
    struct core_work work;
    struct core_task task;
    struct core_timer timer;
    struct core_timer pause;
    struct core_timer check;
    struct jetstream_ledger ledger;
    bool is_busy;    /* a helper has the ledger, or is about to: the stream has a reference */
    bool is_waiting; /* for messages of the cut to be durable */
    bool is_held;    /* a drain waits for it */
    bool is_off;     /* the file was damaged: none until a restart */
    bool wants_last; /* the server stops */
    bool is_last;
    struct jetstream_index *index; /* while loading: made by a helper thread */
    uint64_t seq;                  /* the next one when the checkpoint was cut; 0: there is none */
    uint64_t cut_seq;              /* the same of the one on its way */
    uint64_t seen_seq;             /* at the last look of the timer */
    uint64_t next_ns;              /* no other one before */
    uint64_t began_ns;             /* the step of a helper thread */
    uint64_t proof_seq; /* while loading: this message must be in the log; 0: it was there */
    struct text lives;  /* struct jetstream_life, since the last cut */
    bool has_lost_lives;
    struct budget_overhead overhead; /* counts the ledger's buffers */
    uint32_t removals_first;         /* number of the first record that counts (removals.h) */
    uint32_t removals_next;
    uint32_t cut_removals;
};

/* checkpoint_rest.c. Puts all but the index into the ledger. False: out of memory. */
NODISCARD bool jetstream_checkpoint_write_rest(struct jetstream_checkpoint *checkpoint);
/* Gives it to the stream, whose index is there. False: it cannot be read, or no memory. */
NODISCARD bool jetstream_checkpoint_read_rest(struct jetstream_checkpoint *checkpoint,
                                              const void *mapped);
