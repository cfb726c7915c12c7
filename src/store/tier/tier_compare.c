// Compares a replica's records with the objects that claim to be their copies.
// SPDX-License-Identifier: Apache-2.0
//
// A cluster that is restored from a backup uses offsets and leader epochs again, so the name of an
// object does not prove its content. Two histories that have parted never meet again, and it is
// therefore enough to compare the last batch that an object shares with the log.
#include <inttypes.h>

#include "store/tier/state.h"

#define SEGMENT_COUNT_MAX 16 /* in one step */

/* The last batch that an object shares with the log, as the object has it. */
struct sample {
    struct tier_object object;
    int64_t first; /* of the shared offsets */
    int64_t offset;
    int64_t base_offset;
    uint32_t crc;
    bool is_whole;
};

struct compare {
    struct tier_work work;
    int64_t from;
    int64_t to;          /* a failed comparison lowers it */
    struct text samples; /* an array */
    size_t at;           /* the sample that probe reads */
    struct store_read probe;
};

/* Replicas compact independently, so a batch that compaction has changed may differ. */
static bool is_whole(const struct batch_header *header, int64_t offset)
{
    return header->base_offset <= offset && header->record_count == header->last_offset_delta + 1 &&
           !(header->attributes & BATCH_DELETE_HORIZON);
}

/* --- on a thread of the pool ------------------------------------------------------------------ */

/* Objects that a walk would pass over count too, because it could choose them later. */
static enum err object_found(void *arg, const struct tier_piece *whole)
{
    struct compare *compare = arg;
    const struct tier_scope *scope = &compare->work.scope;
    struct sample sample = {.object = whole->object};
    struct batch_header header;
    int64_t next;
    tier_walk_epoch(&scope->epochs, whole->object.epoch, &sample.first, &next);
    sample.first = MAX(MAX(sample.first, whole->first), compare->from);
    sample.offset = MIN(MIN(next, whole->next), compare->to) - 1;
    if (sample.first > sample.offset || whole->object.data_size == 0 ||
        !tier_keys_has(scope->keys, whole->object.key_id))
        return ERR_OK;
    enum err err = tier_walk_batch(scope, &whole->object, sample.offset, &header);
    if (err)
        return err;
    sample.base_offset = header.base_offset;
    sample.crc = header.crc;
    sample.is_whole = is_whole(&header, sample.offset);
    text_add(&compare->samples, slice_make(&sample, sizeof(sample)));
    return compare->samples.failed ? ERR_NO_MEMORY : ERR_OK;
}

static enum err compare_run(struct tier_work *work)
{
    struct compare *compare = CONTAINER_OF(work, struct compare, work);
    return tier_walk_objects(&work->scope, compare->from, object_found, compare);
}

/* --- on the log's core ------------------------------------------------------------------------ */

static struct sample sample_at(const struct compare *compare)
{
    struct sample sample;
    memcpy(&sample, compare->samples.data + compare->at * sizeof(sample), sizeof(sample));
    return sample;
}

static bool is_same(const struct sample *sample, const struct store_read *read)
{
    struct batch_header header;
    if (read->chunk_count == 0 || batch_header_read(buf_range_slice(read->chunks->bytes), &header))
        return false;
    return !sample->is_whole || !is_whole(&header, sample->offset) ||
           (header.base_offset == sample->base_offset && header.crc == sample->crc);
}

/* A damaged local batch proves nothing about the records before it, which therefore stay. */
static void probe_take(struct compare *compare)
{
    struct store_read *read = &compare->probe;
    struct tier_job *job = &compare->work.job;
    const struct sample sample = sample_at(compare);
    if (read->result) {
        job->err = read->result;
        compare->to = compare->from;
        diag_set(&job->diag, "cannot read offset %" PRId64 " from the disk: %s", sample.offset,
                 err_text(job->err));
    } else if (sample.first < compare->to && !is_same(&sample, read)) {
        job->err = ERR_FENCED;
        compare->to = sample.first;
        diag_set(&job->diag,
                 "the object %s has other records than the disk, which therefore keeps them; if "
                 "the cluster comes from a backup, move that object out of the bucket, which gives "
                 "up its records",
                 tier_object_name(compare->work.scope.dir, &sample.object).text);
    }
    store_read_release(read);
    compare->at++;
}

static void compare_done(struct tier_work *work);

static void probed(struct store_read *read)
{
    struct compare *compare = CONTAINER_OF(read, struct compare, probe);
    probe_take(compare);
    if (compare->work.owner->log)
        compare_done(&compare->work);
    else
        tier_work_free(&compare->work);
}

static void compare_done(struct tier_work *work)
{
    struct compare *compare = CONTAINER_OF(work, struct compare, work);
    struct tier_log *state = work->owner;
    if (work->job.err && compare->at == 0) {
        tier_step_finish(work);
        return;
    }
    while (compare->at < compare->samples.size / sizeof(struct sample)) {
        compare->probe = (struct store_read){.offset = sample_at(compare).offset,
                                             .offset_limit = INT64_MAX,
                                             .size_max = 1,
                                             .want_one = true,
                                             .want_memory = true,
                                             .done = probed};
        enum err err = store_log_read(state->log, &compare->probe);
        if (err == ERR_AGAIN)
            return;
        compare->probe.result = err;
        probe_take(compare);
    }
    state->compared = MAX(state->compared, compare->to);
    tier_step_finish(work);
}

static void compare_release(struct tier_work *work)
{
    text_deinit(&CONTAINER_OF(work, struct compare, work)->samples);
}

void tier_compare_start(struct tier_log *state, int64_t to)
{
    static const struct tier_work_ops ops = {TIER_LANE_LIST, compare_run, compare_done,
                                             compare_release};
    const struct store_log *log = state->log;
    struct compare *compare = tier_work_new(state, &ops, sizeof(*compare));
    if (!compare) {
        tier_step_end(state, err_text(ERR_NO_MEMORY));
        return;
    }
    compare->from = MAX(state->compared, log->start);
    compare->to = to;
    for (uint32_t i = 0, count = 0; i < log->segments.count && count < SEGMENT_COUNT_MAX; i++) {
        int64_t base = log->segments.items[i]->base;
        if (base > compare->from && ++count == SEGMENT_COUNT_MAX)
            compare->to = MIN(to, base);
    }
    CHECK(compare->from < compare->to);
    tier_work_submit(&compare->work);
}
