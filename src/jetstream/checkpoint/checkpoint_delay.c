// Frees a full server's memory with checkpoints, and delays publishes and purges meanwhile.
// SPDX-License-Identifier: Apache-2.0
//
// The modified pieces of an index leave the memory when they are written. A piece that is modified
// during the write is copied instead, so a checkpoint of a busy index frees little, and may double
// its memory.
#include "jetstream/checkpoint/checkpoint_state.h"
#include "jetstream/index/index_state.h"
#include "jetstream/index/memory.h"
#include "jetstream/publish/publish.h"
#include "jetstream/stream/stream.h"
#include "lib/base/budget_excuse.h"
#include "lib/base/units.h"

#define POLL_NS (10 * NS_PER_MS)
/* for one checkpoint; less than the usual timeout of a client */
#define DELAY_NS_MAX (3 * NS_PER_S)
/* The fractions of the memory that modified pieces must take to justify a checkpoint. A purge goes
 * further, so that it needs few checkpoints even if other state fills the memory. */
#define PUBLISH_SHARE 32
#define PURGE_SHARE   4
#define WATCH_NS      NS_PER_S
/* Many streams may fill the memory, each with less than a publish waits for. Such a stream is
 * evicted if it has this many bytes, and its last checkpoint is this old. */
#define SMALL_SIZE   ((size_t)64 << 10)
#define SMALL_NS     (5 * NS_PER_S)
#define MAP_RETRY_NS (60 * NS_PER_S)

static bool has_image(const struct jetstream_stream *stream)
{
    return stream->index->subjects.slab.epoch.is_flushing;
}

/* Estimates the bytes that a checkpoint with a new mapping would free. Pieces that an earlier
 * checkpoint wrote without a mapping are clean, but still take memory. */
static size_t evictable_size(const struct jetstream_checkpoint *checkpoint)
{
    const struct jetstream_stream *stream = checkpoint->stream;
    const struct jetstream_cow_epoch *epoch = &stream->index->subjects.slab.epoch;
    if (checkpoint->is_off || stream->is_leaving || checkpoint->js->options.is_encrypted)
        return 0;
    if (core_now_ns(checkpoint->js->core) < checkpoint->map_next_ns)
        return epoch->size;
    return MAX(epoch->size + checkpoint->unmapped_size, epoch->written.size);
}

void jetstream_checkpoint_remap(struct jetstream_checkpoint *checkpoint)
{
    struct jetstream_checkpoint_file *file = &checkpoint->file;
    const struct jetstream_stream *stream = checkpoint->stream;
    const struct jetstream *js = checkpoint->js;
    if (file->is_map_refused) {
        log_warn(core_logger(js->core), "jetstream",
                 "checkpoint cannot be mapped, the index stays in memory stream=%.*s",
                 (int)stream->name.size, (const char *)stream->name.data);
        checkpoint->map_next_ns = core_now_ns(js->core) + MAP_RETRY_NS;
    }
    file->is_map_refused = false;
    checkpoint->unmapped_size = file->unmapped_size;
    if (!file->mapped)
        return;
    size_t used = budget_used(js->budget);
    jetstream_index_remap(stream->index, file->mapped, file->mapped_size);
    jetstream_memory_trim(js->budget, used);
    file->mapped = NULL;
    if (checkpoint->has_first_mapping)
        budget_excuse_revise(js->budget);
    checkpoint->has_first_mapping = false;
}

/* --- other work needs the memory -------------------------------------------------------------- */

/* Memory can be refused on any core, and an idle stream has no event of its own, so a timer is
 * needed. All streams use the same times, so that an idle core wakes up once for them. */
void jetstream_checkpoint_watch(struct jetstream_checkpoint *checkpoint)
{
    const struct jetstream *js = checkpoint->js;
    if (!core_timer_is_set(&checkpoint->watch) && !js->is_draining && !js->options.is_encrypted)
        core_timer_set(js->core, &checkpoint->watch,
                       (core_now_ns(js->core) / WATCH_NS + 1) * WATCH_NS);
}

void jetstream_checkpoint_watch_run(struct core *core, struct core_timer *timer)
{
    struct jetstream_checkpoint *checkpoint =
        CONTAINER_OF(timer, struct jetstream_checkpoint, watch);
    const struct jetstream *js = checkpoint->js;
    jetstream_checkpoint_watch(checkpoint);
    bool is_needed = budget_is_full(js->budget) ||
                     (checkpoint->has_first_mapping && budget_has_excuse(js->budget));
    if (!is_needed || js->is_draining || !jetstream_stream_is_running(checkpoint->stream) ||
        core_now_ns(core) < checkpoint->next_ns)
        return;
    size_t size = evictable_size(checkpoint);
    if (size > js->budget->size_max / PUBLISH_SHARE ||
        (size >= SMALL_SIZE && core_now_ns(core) >= checkpoint->next_ns + SMALL_NS))
        jetstream_checkpoint_evict(checkpoint);
}

/* --- the stream's own work needs the memory --------------------------------------------------- */

/* Whether the memory is full, and the current or a new checkpoint would free some of it. */
static bool can_free_memory(const struct jetstream_stream *stream, size_t share)
{
    const struct jetstream_checkpoint *checkpoint = stream->checkpoint;
    const struct jetstream *js = stream->js;
    if (!checkpoint || stream->stage != JETSTREAM_STAGE_OPEN || js->is_draining)
        return false;
    if (checkpoint->has_first_mapping ? !budget_is_full(js->budget)
                                      : budget_has_write_room(js->budget, 0))
        return false;
    if (has_image(stream))
        return true;
    return checkpoint->seq > 0 && !checkpoint->has_failed &&
           evictable_size(checkpoint) > js->budget->size_max / share;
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
