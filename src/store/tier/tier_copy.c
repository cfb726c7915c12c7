// Copies a range of a segment to the bucket, as one object.
// SPDX-License-Identifier: Apache-2.0
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "lib/base/shrinkable.h"
#include "store/log/read_file.h"
#include "store/tier/state.h"

#define WINDOW_SIZE (256u << 10)

struct copy {
    struct tier_work work;
    struct tier_object object; /* scan() replaces the requested base and end by actual ones */
    bool is_lost;              /* the records are lost; an empty object marks the gap */
    char path[LOG_PATH_SIZE];
    struct read_scope segment; /* borrows the work's epochs */
    struct read_step step;
    struct read_window window;
    uint32_t position; /* of the object's first batch in the file */
    struct store_aborted *aborted;
    uint32_t aborted_count;
    struct text index, state, producers;
    struct tier_key key;
    uint8_t *frame; /* with a key: the frame that is being sent */
    uint64_t frame_number;
    struct store_read probe;
};

/* --- on a thread of the pool ------------------------------------------------------------------ */

static bool is_cancelled(const struct copy *copy)
{
    return atomic_load_explicit(&copy->work.owner->is_dropped, memory_order_relaxed) ||
           tier_pool_is_stopped(copy->work.tier->pool);
}

/* Moves to the batch with the first offset. Damage before it does not matter. */
static enum err seek(struct copy *copy)
{
    for (struct read_step before = copy->step;;) {
        struct batch_header header;
        enum err err = read_file_header(&copy->window, &copy->segment, &copy->step, &header);
        if (err == ERR_CORRUPT) {
            read_file_blame(&copy->window, &copy->segment, &before, &copy->step);
            err = read_file_resync(&copy->window, &copy->segment, &copy->step);
            before = copy->step;
            if (!err)
                continue;
        }
        if (err || header.base_offset > copy->object.base)
            return err && err != ERR_NOT_FOUND ? err : ERR_CORRUPT;
        if (batch_last_offset(&header) >= copy->object.base) {
            copy->step.expected = header.base_offset;
            return ERR_OK;
        }
        before = copy->step;
        copy->step =
            (struct read_step){before.position + header.size, batch_last_offset(&header) + 1};
    }
}

static enum err batch_take(struct copy *copy, struct tier_block *block)
{
    struct batch_header header;
    const uint8_t *bytes;
    enum err err = read_file_header(&copy->window, &copy->segment, &copy->step, &header);
    if (err)
        return err == ERR_NOT_FOUND ? ERR_CORRUPT : err;
    ssize_t got = read_file_get(&copy->window, copy->step.position, header.size, &bytes);
    if (got < 0)
        return err_from_errno((int)-got);
    if (got != (ssize_t)header.size || batch_last_offset(&header) >= copy->object.end ||
        !read_file_check(&copy->segment, slice_make(bytes, header.size)))
        return ERR_CORRUPT;
    block->end = batch_last_offset(&header) + 1;
    block->size += header.size;
    block->max_ms = MAX(block->max_ms, header.max_timestamp_ms);
    copy->step = (struct read_step){copy->step.position + header.size, block->end};
    return is_cancelled(copy) ? ERR_CANCELLED : ERR_OK;
}

/* Validates the batches and indexes them. The object ends before the first damaged one. */
static enum err scan(struct copy *copy)
{
    struct tier_object *object = &copy->object;
    struct os *os = copy->window.os;
    copy->window.fd = os->ops->open(os, copy->path, OS_OPEN_READ);
    if (copy->window.fd < 0)
        return copy->window.fd == -ENOENT ? ERR_CORRUPT : err_from_errno(-copy->window.fd);
    read_file_widen(&copy->window, WINDOW_SIZE);
    enum err err = seek(copy);
    int64_t base = copy->step.expected;
    copy->position = copy->step.position;
    while (!err && copy->step.expected < object->end) {
        struct tier_block block = {
            .base = copy->step.expected, .max_ms = -1, .position = object->data_size};
        while (!err && copy->step.expected < object->end &&
               block.size < SHRINKABLE("store: tier block", TIER_BLOCK_SIZE, 1024))
            err = batch_take(copy, &block);
        if (block.size > 0)
            tier_object_index_add(&copy->index, &block);
        object->data_size += block.size;
        object->max_ms = MAX(object->max_ms, block.max_ms);
    }
    if (err && (err != ERR_CORRUPT || object->data_size == 0))
        return err;
    object->base = base;
    object->end = copy->step.expected;
    return ERR_OK;
}

static enum err plain_read(void *arg, uint64_t offset, void *data, size_t size)
{
    const struct copy *copy = arg;
    const struct tier_object *object = &copy->object;
    struct os *os = copy->window.os;
    uint8_t *out = data;
    if (is_cancelled(copy))
        return ERR_CANCELLED;
    while (size > 0) {
        ssize_t got;
        if (offset < object->data_size) {
            got = os->ops->pread(os, copy->window.fd, out, MIN(size, object->data_size - offset),
                                 copy->position + offset);
        } else {
            bool is_state = offset - object->data_size >= object->index_size;
            const struct text *part = is_state ? &copy->state : &copy->index;
            size_t at = offset - object->data_size - (is_state ? object->index_size : 0);
            got = (ssize_t)MIN(size, part->size - at);
            memcpy(out, part->data + at, (size_t)got);
        }
        if (got == -EINTR)
            continue;
        if (got <= 0)
            return got == 0 ? ERR_IO : err_from_errno((int)-got);
        out += got;
        offset += (uint64_t)got;
        size -= (size_t)got;
    }
    return ERR_OK;
}

static enum err sealed_read(void *arg, uint64_t offset, void *data, size_t size)
{
    const size_t stride = TIER_SEAL_FRAME_SIZE + TIER_SEAL_TAG_SIZE;
    struct copy *copy = arg;
    for (size_t done = 0; done < size;) {
        uint64_t number = (offset + done) / stride, from = number * TIER_SEAL_FRAME_SIZE;
        size_t at = (offset + done) % stride, part = MIN(size - done, stride - at);
        if (number != copy->frame_number) {
            size_t plain_size =
                MIN(tier_object_plain_size(&copy->object) - from, (uint64_t)TIER_SEAL_FRAME_SIZE);
            enum err err = plain_read(copy, from, copy->frame, plain_size);
            if (err || !tier_seal_frame(&copy->key, number, copy->frame, plain_size))
                return err ? err : ERR_NO_MEMORY;
            copy->frame_number = number;
        }
        memcpy((uint8_t *)data + done, copy->frame + at, part);
        done += part;
    }
    return ERR_OK;
}

static enum err upload(struct copy *copy)
{
    const struct tier_scope *scope = &copy->work.scope;
    struct tier_object *object = &copy->object;
    tier_object_index_end(&copy->index, copy->aborted, copy->aborted_count);
    tier_object_state_write(&copy->state, &scope->epochs, text_slice(&copy->producers));
    object->epoch += tier_mapping_shift(scope);
    object->index_size = (uint32_t)copy->index.size;
    object->state_size = (uint32_t)copy->state.size;
    object->key_id = scope->keys->key.id;
    object->stamp = copy->work.job.stamp;
    const struct tier_name name = tier_object_name(scope->dir, object);
    copy->frame = object->key_id ? malloc(TIER_SEAL_FRAME_SIZE + TIER_SEAL_TAG_SIZE) : NULL;
    copy->frame_number = UINT64_MAX;
    if (copy->index.failed || copy->state.failed ||
        (object->key_id &&
         (!copy->frame || !tier_seal_derive(&scope->keys->key, slice_text(name.text), &copy->key))))
        return ERR_NO_MEMORY;
    return s3_put(scope->client, name.text,
                  &(struct s3_body){.size = tier_object_size(object),
                                    .read = object->key_id ? sealed_read : plain_read,
                                    .arg = copy});
}

static enum err copy_run(struct tier_work *work)
{
    struct copy *copy = CONTAINER_OF(work, struct copy, work);
    const struct tier_owner self = tier_work_self(work);
    enum err err = tier_owner_check(&work->scope, &self);
    if (err)
        return err == ERR_CORRUPT ? ERR_FENCED : err;
    copy->window.fd = -1;
    err = copy->is_lost ? ERR_OK : scan(copy);
    if (err)
        diag_set(work->scope.diag, "its segment cannot be read at offset %" PRId64 ": %s",
                 copy->object.base, err_text(err));
    else
        err = upload(copy);
    if (copy->window.fd >= 0)
        (void)copy->window.os->ops->close(copy->window.os, copy->window.fd);
    return err;
}

/* --- on the log's core ------------------------------------------------------------------------ */

static void copy_release(struct tier_work *work)
{
    struct copy *copy = CONTAINER_OF(work, struct copy, work);
    free(copy->window.data);
    free(copy->aborted);
    free(copy->frame);
    text_deinit(&copy->index);
    text_deinit(&copy->state);
    text_deinit(&copy->producers);
}

/* The read reports the damage. A replica is then repaired, but an unreplicated log has lost the
 * records: an empty object marks the gap, so that copying can continue after it. */
static void probed(struct store_read *read)
{
    struct copy *copy = CONTAINER_OF(read, struct copy, probe);
    const struct store_log *log = copy->work.owner->log;
    store_read_release(read);
    if (!log) {
        tier_work_free(&copy->work);
    } else if (read->result == ERR_CORRUPT && read->offset_next > read->offset &&
               !tier_state_is_replica(log)) {
        copy->is_lost = true;
        copy->object.end = MIN(copy->object.end, read->offset_next);
        tier_work_submit(&copy->work);
    } else {
        tier_step_finish(&copy->work);
    }
}

static void copy_done(struct tier_work *work)
{
    struct copy *copy = CONTAINER_OF(work, struct copy, work);
    struct tier_log *state = work->owner;
    if (copy->object.base < state->log->start && work->job.err) {
        work->job.err = ERR_OK; /* retention or a trim has removed the segment meanwhile */
    } else if (work->job.err == ERR_CORRUPT && !copy->is_lost && !work->must_map) {
        /* A read from memory would not find the damage. An unreplicated log keeps the batch there
         * for as long as it can, because that is its last intact copy. */
        if (tier_state_is_replica(state->log))
            tail_forget(state->log, copy->object.base + 1);
        copy->probe = (struct store_read){.offset = copy->object.base,
                                          .offset_limit = copy->object.end,
                                          .size_max = 1,
                                          .want_one = true,
                                          .done = probed};
        copy->probe.result = store_log_read(state->log, &copy->probe);
        if (copy->probe.result != ERR_AGAIN)
            probed(&copy->probe);
        return;
    } else if (!work->job.err) {
        state->copied = copy->object.end;
        state->pending_ns = 0;
        state->is_stamped = work->job.stamp.number > 0;
    } else {
        state->is_surveyed = false; /* the object may have been stored despite the error */
    }
    tier_step_finish(work);
}

/* Adds the aborted transactions and the producers. */
static bool copy_describe(struct copy *copy, const struct store_log *log)
{
    const struct transactions_span span = {copy->object.base, copy->object.end, log->committed};
    if (transactions_aborted(log->transactions, &span, &copy->aborted, &copy->aborted_count))
        return false;
    size_t aborted_size = copy->aborted_count * sizeof(*copy->aborted);
    copy->work.charged += aborted_size; /* transactions_aborted() has charged them */
    return producers_encode(&log->producers, span.to, &copy->producers) == ERR_OK &&
           tier_work_charge(&copy->work, WINDOW_SIZE + aborted_size + 2 * copy->producers.size);
}

static bool copy_submit(struct tier_log *state, const struct segment *segment, int64_t from,
                        int64_t to)
{
    static const struct tier_work_ops ops = {TIER_LANE_COPY, copy_run, copy_done, copy_release};
    const struct store_log *log = state->log;
    /* Invariant 1: the records are committed and stable, and have one epoch. */
    DCHECK(to <= log->retention.high && to <= store_log_stable(log));
    DCHECK(epochs_at(&log->epochs, from) == epochs_at(&log->epochs, to - 1));
    DCHECK(tier_state_is_replica(log) || to <= log->tier.claimed); /* invariant 6 */
    struct copy *copy = tier_work_new(state, &ops, sizeof(*copy));
    if (!copy)
        return false;
    copy->object = (struct tier_object){.base = from,
                                        .end = to,
                                        .epoch = epochs_at(&log->epochs, from),
                                        .id = core_random(log->home->core)};
    copy->segment = (struct read_scope){.base = segment->base,
                                        .limit = segment->size,
                                        .offset_end = log->committed,
                                        .epochs = copy->work.scope.epochs};
    for (uint32_t i = log->segments.count; i > 0 && log->segments.items[i - 1] != segment; i--)
        copy->segment.offset_end = MIN(copy->segment.offset_end, log->segments.items[i - 1]->base);
    if (segment->index_from == 0 && from > segment->base)
        copy->step.position = index_position(&segment->index, segment->base, from);
    copy->step.expected = copy->step.position == 0 ? segment->base : -1;
    copy->window.os = log->store->os;
    segment_path(log, segment->base, ".log", copy->path);
    if (!copy_describe(copy, log)) {
        tier_work_free(&copy->work);
        return false;
    }
    tier_work_submit_write(&copy->work);
    return true;
}

/* Returns the end of the next object, or `from` if it has to wait. */
static int64_t copy_end(struct tier_log *state, int64_t from, bool has_active)
{
    struct store_log *log = state->log;
    const struct tail *tail = &log->tail;
    int64_t stable = transactions_stable(log->transactions, log->committed), first, to;
    int64_t written = tail->written < tail->committed ? tail_at(tail, tail->written)->base_offset
                                                      : log->committed;
    stable = MIN(stable, log->retention.high);
    tier_walk_epoch(&log->epochs, epochs_at(&log->epochs, from), &first, &to);
    for (uint32_t i = log->segments.count; i > 0 && log->segments.items[i - 1]->base > from; i--)
        to = MIN(to, log->segments.items[i - 1]->base);
    if (has_active)
        to = MIN(to, stable);
    if (to > stable || to <= from)
        return from;
    /* The active segment of a busy log always has records that are not yet in its file. */
    if (to > written && state->is_flushed && log->checkpoint.state == LOG_CP_NONE)
        to = MAX(written, from);
    state->is_flushed = to > written;
    if (state->is_flushed && log->checkpoint.state == LOG_CP_NONE)
        checkpoint_queue(log);
    return state->is_flushed ? from : to;
}

bool tier_copy_start(struct tier_log *state, bool has_active)
{
    struct store_log *log = state->log;
    int64_t from = MAX(state->copied, log->start), to = copy_end(state, from, has_active);
    const struct segment *segment = segment_at(log, from);
    if (to == from || !segment)
        return false;
    /* The active segment may have grown since the claim. A compacted segment has not, and the claim
     * may lie inside a batch there. */
    if (log->tier.claimed > MAX(from, log->compaction.clean_end))
        to = MIN(to, log->tier.claimed);
    tier_step_begin(state);
    if (holes_any(&log->holes, from, to)) {
        tier_step_end(state, "it has single deleted records, which an object would bring back");
    } else if (!tier_state_is_replica(log) && log->tier.claimed < to) {
        state->refs++; /* invariant 6 */
        log_retain_local_set(log, 0, to, tier_step_stored, state);
    } else if (!copy_submit(state, segment, from, to)) {
        tier_step_end(state, err_text(ERR_NO_MEMORY));
    }
    return true;
}
