// Delays the publishes and purges of a stream while a checkpoint frees the memory that they need.
// SPDX-License-Identifier: Apache-2.0
//
// The modified pieces of an index leave the memory when they are written. A piece that is modified
// during the write is copied instead, so a checkpoint of a busy index frees little, and may double
// its memory.
#include "jetstream/checkpoint/checkpoint_state.h"
#include "jetstream/index/index_state.h"
#include "jetstream/publish/publish.h"
#include "jetstream/stream/stream.h"
#include "lib/base/units.h"

#define POLL_NS (10 * NS_PER_MS)
/* for one checkpoint; less than the usual timeout of a client */
#define DELAY_NS_MAX (3 * NS_PER_S)
/* The fractions of the memory that modified pieces must take to justify a checkpoint. A purge goes
 * further, so that it needs few checkpoints even if other state fills the memory. */
#define PUBLISH_SHARE 32
#define PURGE_SHARE   4

static bool has_image(const struct jetstream_stream *stream)
{
    return stream->index->subjects.slab.epoch.is_flushing;
}

/* Whether the memory is full, and the current or a new checkpoint would free some of it. */
static bool can_free_memory(const struct jetstream_stream *stream, size_t share)
{
    const struct jetstream_checkpoint *checkpoint = stream->checkpoint;
    const struct jetstream *js = stream->js;
    if (!checkpoint || stream->stage != JETSTREAM_STAGE_OPEN || js->is_draining ||
        budget_has_write_room(js->budget, 0))
        return false;
    if (has_image(stream))
        return true;
    return checkpoint->seq > 0 && !checkpoint->has_failed && !checkpoint->is_off &&
           !stream->is_leaving && !js->options.is_encrypted &&
           stream->index->subjects.slab.epoch.size > js->budget->size_max / share;
}

void jetstream_checkpoint_delay_run(struct core *core, struct core_timer *timer)
{
    struct jetstream_checkpoint *checkpoint =
        CONTAINER_OF(timer, struct jetstream_checkpoint, delay);
    struct jetstream_stream *stream = checkpoint->stream;
    if (!can_free_memory(stream, PUBLISH_SHARE))
        checkpoint->delay_end_ns = 0;
    else if (checkpoint->delay_end_ns > 0)
        jetstream_checkpoint_evict(checkpoint);
    jetstream_publish_resume(stream);
    jetstream_stream_requeue(stream);
}

/* Sets the timer. Returns false if the checkpoint is overdue. */
static bool delay(struct jetstream_checkpoint *checkpoint)
{
    struct core *core = checkpoint->js->core;
    if (checkpoint->delay_end_ns == 0)
        checkpoint->delay_end_ns = core_now_ns(core) + DELAY_NS_MAX;
    if (!core_timer_is_set(&checkpoint->delay))
        core_timer_set(core, &checkpoint->delay, core_now_ns(core) + POLL_NS);
    return core_now_ns(core) < checkpoint->delay_end_ns;
}

bool jetstream_checkpoint_delays_publishes(struct jetstream_stream *stream)
{
    return can_free_memory(stream, PUBLISH_SHARE) && delay(stream->checkpoint);
}

/* A purge cannot be refused halfway, so it also waits for a slow disk. */
bool jetstream_checkpoint_delays_purge(struct jetstream_stream *stream)
{
    return can_free_memory(stream, PURGE_SHARE) &&
           (delay(stream->checkpoint) ||
            (has_image(stream) && jetstream_checkpoint_is_writing(stream)));
}
