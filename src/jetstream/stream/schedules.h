// Tracks a stream's message schedules and when each is due.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/stream.h"

/* Called before a message is indexed. The message may create, replace or cancel a schedule, or set
 * its next due time. May fail with ERR_NO_MEMORY. */
NODISCARD enum err jetstream_schedules_apply(struct jetstream_stream *stream,
                                             const struct jetstream_stored_message *msg);
/* Drop the schedules of removed messages: of one message, or of all below seq. */
void jetstream_schedules_forget(struct jetstream_stream *stream, uint64_t seq);
void jetstream_schedules_forget_before(struct jetstream_stream *stream, uint64_t seq);
/* Whether the subject's last message is a schedule, or the subject has no message. */
bool jetstream_schedules_may_end(const struct jetstream_stream *stream, struct slice subject);
/* Sets the timer for the next schedule. The stream must be open. */
void jetstream_schedules_watch(struct jetstream_stream *stream);

/* A schedule as stored in a checkpoint. */
struct jetstream_schedule_entry {
    uint64_t seq;
    int64_t due_ns;
    uint64_t subject_size;
    const uint8_t *subject;
};
/* Iterates over the schedules, starting with *position 0. Returns false at the end. */
bool jetstream_schedules_next(const struct jetstream_stream *stream, size_t *position,
                              struct jetstream_schedule_entry *out);
NODISCARD enum err jetstream_schedules_add(struct jetstream_stream *stream,
                                           const struct jetstream_schedule_entry *entry);

void jetstream_schedules_init(struct jetstream_stream *stream);
void jetstream_schedules_deinit(struct jetstream_stream *stream);
