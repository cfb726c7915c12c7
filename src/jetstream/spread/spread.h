// Spreads the streams of a single server over its cores.
// SPDX-License-Identifier: Apache-2.0
//
// All functions run on core 0 and take its instance. Without js->spread, only the marked ones may
// be called.
#pragma once

#include "jetstream/stream/state.h"

/* Call it when the node has the instances of all cores, and before their accounts are opened. */
enum err jetstream_spread_open(struct jetstream *js);
/* The reactor runs, so that the other cores are reached by messages from now on. */
void jetstream_spread_start(struct jetstream *js);
/* The stream's topic is deleted. Call it before the stream or its placeholder is closed. */
void jetstream_spread_remove(struct jetstream_stream *stream);
/* Starts no more moves. Then calls done, when every stream is at rest on some core. */
void jetstream_spread_drain(struct jetstream *js, void (*done)(struct jetstream *js));
/* Call after the reactor has stopped, and before the instances are closed. */
void jetstream_spread_close(struct jetstream *js);

struct jetstream_spread_counts {
    uint64_t away;  /* streams that are not on core 0 */
    uint64_t moves; /* since the start */
};
/* For any instance of core 0. */
struct jetstream_spread_counts jetstream_spread_counts(const struct jetstream *js);
/* Whether a stream is away from core 0, so that a report needs a visit. For any instance. */
bool jetstream_spread_has_guests(const struct jetstream *js);

/* Work on the other cores that have streams. No stream changes its core from the first call of run
 * until done has returned, so each is seen once. The caller sets both callbacks. */
struct jetstream_spread_visit {
    void (*run)(struct jetstream_spread_visit *visit, struct jetstream *js); /* on each in turn */
    void (*done)(struct jetstream_spread_visit *visit);                      /* on core 0 */
    bool is_paused; /* run sets it to continue in later turns, until jetstream_spread_resume() */
    struct list node;
    struct core_message message;
    struct jetstream_spread *spread;
};
void jetstream_spread_visit(struct jetstream *js, struct jetstream_spread_visit *visit);
/* Passes a paused visit on from the core on which it ran. */
void jetstream_spread_resume(struct core *core, struct jetstream_spread_visit *visit);
/* On any core, returns whether some core has the account's stream. */
bool jetstream_steer_has_stream(const struct jetstream_account *account, struct slice name);
