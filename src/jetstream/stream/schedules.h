// Tracks a stream's message schedules and when each is due.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/state.h"

struct jetstream_scheduled {
    struct tree_node node; /* by due_ns and seq */
    int64_t due_ns;
    uint64_t seq;
    int64_t sent_ns; /* due_ns of a published message that is not stored yet; else 0 */
    bool is_denied;  /* its creator may not write to the stream */
    size_t subject_size;
    uint8_t subject[] COUNTED_BY(subject_size);
};

/* Return the subject's schedule, or the one that is due first. NULL if there is none. */
struct jetstream_scheduled *jetstream_schedules_find(const struct jetstream_stream *stream,
                                                     struct slice subject);
struct jetstream_scheduled *jetstream_schedules_first(const struct jetstream_stream *stream);
struct slice jetstream_schedules_subject(const struct jetstream_scheduled *schedule);
void jetstream_schedules_set_due(struct jetstream_stream *stream,
                                 struct jetstream_scheduled *schedule, int64_t due_ns);
void jetstream_schedules_remove(struct jetstream_stream *stream,
                                struct jetstream_scheduled *schedule);
/* Drop the schedules of removed messages: of one message, or of all below seq. */
void jetstream_schedules_forget(struct jetstream_stream *stream, uint64_t seq);
void jetstream_schedules_forget_before(struct jetstream_stream *stream, uint64_t seq);
/* Whether the subject's last message is a schedule, or the subject has no message. */
bool jetstream_schedules_may_end(const struct jetstream_stream *stream, struct slice subject);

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
enum err jetstream_schedules_add(struct jetstream_stream *stream,
                                 const struct jetstream_schedule_entry *entry);

void jetstream_schedules_init(struct jetstream_stream *stream);
void jetstream_schedules_deinit(struct jetstream_stream *stream);
