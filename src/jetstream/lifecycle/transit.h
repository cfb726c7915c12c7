// Takes an open stream off its core, and resumes it on another with all its state in memory.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/stream.h"

/* The timers, tasks and records that a stream had on its old core. */
struct jetstream_transit {
    struct text timers; /* struct core_timer *, each with its deadline */
    struct text tasks;  /* struct core_task * */
    struct jetstream_state_records *records;
};

/* Whether nothing ties the stream to its core for long: a mirror, a source or a backup. */
bool jetstream_transit_is_possible(const struct jetstream_stream *stream);
/* Whether no operation of the stream is in flight. The caller holds one reference. It must check
 * the requests itself. */
bool jetstream_transit_is_quiet(const struct jetstream_stream *stream);
/* Removes a quiet stream, whose partition is detached, from its account and its core. Returns
 * false, without an effect, if out of memory. */
NODISCARD bool jetstream_transit_begin(struct jetstream_stream *stream,
                                       struct jetstream_transit *out);
/* Call on the core of the account. The caller then lists the stream or closes it. */
void jetstream_transit_end(struct jetstream_stream *stream, struct jetstream_account *account,
                           struct jetstream_transit *transit);
/* Restarts the work that is_leaving has held back, and clears that flag. */
void jetstream_transit_resume(struct jetstream_stream *stream);
