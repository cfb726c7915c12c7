// Scans for messages that are no longer needed, a few in each turn.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/release.h"

#include "base/endian.h"
#include "jetstream/limits.h"
#include "jetstream/outlet.h"
#include "jetstream/stream.h"

#define LOOK_EVERY   64                /* messages between clock checks */
#define ALL_AT_FIRST UINT64_C(1000000) /* streams up to this size open after a full scan */

/* A message of a work queue, or of a backup without consumers, is kept until its first consumer. */
bool jetstream_release_is_due(struct jetstream_stream *stream, uint64_t seq)
{
    struct jetstream_message message;
    if (jetstream_outlet_is_needed(stream, seq))
        return false;
    return (stream->config->retention == JETSTREAM_RETENTION_INTEREST &&
            seq > stream->release.held_seq) ||
           (jetstream_index_get(stream->index, seq, &message) &&
            jetstream_outlet_is_wanted(stream, message.subject));
}

static void open_gate(struct jetstream_stream *stream)
{
    if (stream->release.gate == 0)
        return;
    stream->release.gate = 0;
    jetstream_stream_released(stream);
}

static void run(struct core *core, struct core_task *task)
{
    struct jetstream_stream *stream = CONTAINER_OF(task, struct jetstream_stream, release.task);
    uint64_t seq = jetstream_index_next(stream->index, stream->release.seq);
    for (unsigned i = 1; seq > 0 && stream->config->retention != JETSTREAM_RETENTION_LIMITS; i++) {
        if (seq >= stream->release.gate)
            open_gate(stream);
        if (jetstream_release_is_due(stream, seq))
            (void)jetstream_limits_remove(stream, seq);
        if (i % LOOK_EVERY == 0 && core_time_is_up(core)) {
            stream->release.seq = seq + 1;
            core_task_post_long(core, task);
            return;
        }
        seq = jetstream_index_next(stream->index, seq + 1);
    }
    open_gate(stream);
}

void jetstream_release_start(struct jetstream_stream *stream)
{
    stream->release.seq = 1;
    core_task_cancel(&stream->release.task);
    run(stream->js->core, &stream->release.task);
}

/* Returns a sequence from which no message has yet been delivered to all of its consumers. */
static uint64_t first_needed(const struct jetstream_stream *stream)
{
    uint64_t last = 1;
    uint64_t least = UINT64_MAX;
    struct jetstream_outlet *outlet = jetstream_outlet_after(stream, SLICE_NULL);
    for (; outlet; outlet = jetstream_outlet_after(stream, outlet->name)) {
        uint64_t next = jetstream_consumer_next_seq(outlet->consumer);
        last = MAX(last, next);
        if (jetstream_consumer_config_of(outlet->consumer)->filter_count == 0)
            least = MIN(least, next);
    }
    return MIN(last, least);
}

void jetstream_release_hold(struct jetstream_stream *stream, uint64_t last_seq,
                            jetstream_memo_done_fn done, void *arg)
{
    uint8_t state[sizeof(last_seq)];
    be64_put(state, last_seq);
    struct jetstream_memo_record record = {.name = SLICE_LITERAL(JETSTREAM_RELEASE_RECORD),
                                           .config = SLICE_LITERAL("{}"),
                                           .state = slice_make(state, sizeof(state)),
                                           .is_for_opening = true};
    jetstream_memo_put(stream, &record, done, arg);
}

void jetstream_release_open(struct jetstream_stream *stream)
{
    struct slice held = jetstream_memo_state(stream, SLICE_LITERAL(JETSTREAM_RELEASE_RECORD));
    stream->release.held_seq = held.size == sizeof(uint64_t) ? be64_get(held.data) : 0;
    struct jetstream_index_state state;
    jetstream_index_state(stream->index, &state);
    stream->release.gate = state.messages > ALL_AT_FIRST ? first_needed(stream) : UINT64_MAX;
    jetstream_release_start(stream);
}

void jetstream_release_init(struct jetstream_stream *stream)
{
    core_task_init(&stream->release.task, run);
}

void jetstream_release_stop(struct jetstream_stream *stream)
{
    core_task_cancel(&stream->release.task);
}
