// Holds back a consumer's output until the removals that it has skipped are committed.
// SPDX-License-Identifier: Apache-2.0
//
// A message leaves the leader's index before its removal is committed, as when a put replaces a
// bucket's value. If the leader then fails, the message is back. A stored consumer continues from
// its last cut and finds it. An ordered consumer or a watcher is created again by its client, after
// the last message that it received, so it must receive no later one before the commit.
//
// The consumer advances, and only its output waits. Waiting at each removed message instead would
// stall it for as long as a bucket's keys are written in turn.
#pragma once

#include "jetstream/stream/state.h"

struct jetstream_held {
    bool has_skipped;   /* since the last output was held */
    bool is_collecting; /* the current run holds its output */
    bool is_waiting;
    bool wants_run;          /* a run was put off while it was waiting */
    uint64_t quiet_until_ns; /* on the core's clock; 0 unless its creation awaits the response */
    struct list messages;
    struct budget_overhead size;
    struct jetstream_barrier_wait wait;
};

void jetstream_held_init(struct jetstream_dispatcher *dispatcher);
/* Drops the output. */
void jetstream_held_deinit(struct jetstream_dispatcher *dispatcher);
/* Messages up to seq have been removed. */
void jetstream_held_removed(struct jetstream_dispatcher *dispatcher, uint64_t seq);
/* Returns the lowest sequence for which that call has an effect, or UINT64_MAX. */
uint64_t jetstream_held_first_skippable(const struct jetstream_dispatcher *dispatcher);
/* Keeps a new consumer from running before the response to its creation, for a few seconds at most,
 * since the request may also end without one. */
void jetstream_held_await_response(struct jetstream_dispatcher *dispatcher);
void jetstream_held_responded(struct jetstream_dispatcher *dispatcher);
/* Call before a run. Returns false if the run must wait; the dispatcher is then woken. */
NODISCARD bool jetstream_held_begin(struct jetstream_dispatcher *dispatcher);
/* Like bus_ops.publish. A message that is held counts as taken. */
bool jetstream_held_publish(struct jetstream_dispatcher *dispatcher,
                            const struct bus_outbound_message *outbound);
/* Whether the run should end, because enough is held. */
bool jetstream_held_is_full(const struct jetstream_dispatcher *dispatcher);
/* Call after a run. */
void jetstream_held_end(struct jetstream_dispatcher *dispatcher);
