// Removes messages by subject, by sequence and by limits until the turn's time is used up.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/retention/prune.h"

#include <stdlib.h>

#include "jetstream/delivery/dispatcher.h"
#include "jetstream/index/lost.h"
#include "jetstream/retention/expiry.h"
#include "jetstream/retention/limits.h"
#include "lib/base/shrinkable.h"
#include "lib/base/subject.h"

#define CLOCK_CHECK_EVERY SHRINKABLE("jetstream/retention: removals between clock checks", 64U, 1)
#define BLOCKS_AT_ONCE    SHRINKABLE("jetstream/retention: blocks of a trim", 16U, 1)

enum job_kind {
    SUBJECTS,
    ALL,
    LIMITS,
};

/* A pending removal. */
struct job {
    struct list node;
    enum job_kind job_kind;
    struct slice filter; /* points into text */
    struct jetstream_prune prune;
    uint8_t text[];
};

/* --- incremental removal ---------------------------------------------------------------------- */

static bool should_yield(const struct jetstream_stream *stream, unsigned *steps)
{
    return ++*steps % CLOCK_CHECK_EVERY == 0 && core_time_is_up(stream->js->core);
}

/* Prunes one subject. Returns false if more messages remain to be removed. */
static bool prune_subject(struct jetstream_stream *stream, struct slice name,
                          struct jetstream_prune *prune, unsigned *steps)
{
    struct jetstream_subject subject;
    while (jetstream_index_subject(stream->index, name, &subject) &&
           !jetstream_lost_is_subject(name) && subject.first_seq < prune->before &&
           subject.count > prune->keep) {
        prune->count += jetstream_limits_remove_undoable(stream, subject.first_seq);
        if (should_yield(stream, steps))
            return false;
    }
    return true;
}

bool jetstream_prune_some(struct jetstream_stream *stream, struct slice filter,
                          struct jetstream_prune *prune)
{
    unsigned steps = 0;
    do {
        struct slice name = prune->has_name ? slice_make(prune->name, prune->size) : SLICE_NULL;
        bool is_match = prune->has_name && (!filter.data || subject_matches(name, filter));
        if (is_match && !prune_subject(stream, name, prune, &steps))
            return false;
        name = jetstream_filter_candidate_after(stream->index, filter, name);
        if (!name.data)
            return true;
        prune->has_name = true;
        prune->size = name.size;
        memcpy(prune->name, name.data, name.size);
    } while (!should_yield(stream, &steps));
    return false;
}

/* Removes the messages below seq in parts of a few index blocks, and leaves the last part to the
 * caller. Returns false if the turn's time ran out first. */
static bool trim_parts(struct jetstream_stream *stream, uint64_t seq, uint64_t *count)
{
    uint64_t part = jetstream_index_part(stream->index, BLOCKS_AT_ONCE);
    struct jetstream_index_state state;
    jetstream_index_state(stream->index, &state);
    for (; part < seq && seq <= state.last_seq;
         part = jetstream_index_part(stream->index, BLOCKS_AT_ONCE)) {
        *count += jetstream_limits_trim(stream, part);
        if (core_time_is_up(stream->js->core))
            return false;
    }
    return true;
}

bool jetstream_prune_below(struct jetstream_stream *stream, uint64_t seq, uint64_t *count)
{
    jetstream_limits_mark_undoable(stream, 1, seq);
    if (!trim_parts(stream, seq, count))
        return false;
    *count += jetstream_limits_purge(stream, seq);
    return true;
}

bool jetstream_prune_aged(struct jetstream_stream *stream, uint64_t seq)
{
    uint64_t count = 0;
    if (!trim_parts(stream, seq, &count))
        return false;
    (void)jetstream_limits_trim(stream, seq);
    return true;
}

/* --- rollups and limits ----------------------------------------------------------------------- */

/* Enforces max_msgs and max_bytes. Returns false if more work remains. */
static bool apply_limits(struct jetstream_stream *stream)
{
    unsigned steps = 0;
    while (jetstream_limits_remove_first(stream))
        if (should_yield(stream, &steps))
            return false;
    return true;
}

static bool do_some(struct jetstream_stream *stream, struct job *job)
{
    int64_t max = stream->config->max_msgs_per_subject;
    switch (job->job_kind) {
    case SUBJECTS:
        return jetstream_prune_some(stream, job->filter, &job->prune);
    case ALL:
        return jetstream_prune_below(stream, job->prune.before, &job->prune.count);
    case LIMITS:
        break;
    }
    /* Each publish had applied the subject's limit first, which made room under the others. */
    if (!stream->limits->has_excess && !apply_limits(stream))
        return false;
    if (max > 0 && (stream->limits->applied != max || stream->limits->has_excess)) {
        if (job->prune.keep != (uint64_t)max) /* first run, or the limit has changed again */
            job->prune = (struct jetstream_prune){.before = UINT64_MAX, .keep = (uint64_t)max};
        if (!jetstream_prune_some(stream, SLICE_NULL, &job->prune))
            return false;
    }
    stream->limits->applied = max;
    stream->limits->has_excess = false;
    return true;
}

/* Runs the pending jobs. Returns false if more work remains. */
static bool work(struct jetstream_stream *stream)
{
    struct list *node;
    while ((node = list_first(&stream->limits->prunes))) {
        struct job *job = LIST_ENTRY(node, struct job, node);
        bool is_last = node->next == &stream->limits->prunes;
        /* Limits are applied last, because the other removals make room. */
        if (!do_some(stream, job) || (is_last && !apply_limits(stream)))
            return false;
        list_remove(node);
        stream->is_pruning = !list_empty(&stream->limits->prunes);
        free(job);
    }
    return true;
}

static void run(struct core *core, struct core_task *task)
{
    struct jetstream_stream *stream =
        CONTAINER_OF(task, struct jetstream_limits, prune_task)->stream;
    if (!work(stream)) {
        core_task_post_long(core, task);
        return;
    }
    if (stream->stage != JETSTREAM_STAGE_OPEN)
        return;
    jetstream_expiry_watch(stream);
    stream->events->pruned(stream);
    if (stream->gate_seq == 0)
        jetstream_dispatcher_resume(stream);
}

/* Queues a job for later turns. If out of memory, runs it synchronously. */
static void add(struct jetstream_stream *stream, enum job_kind job_kind, struct slice filter,
                uint64_t seq)
{
    struct job *job = malloc(sizeof(*job) + filter.size);
    if (!job) {
        struct job now = {.job_kind = job_kind, .filter = filter, .prune.before = seq};
        while (!do_some(stream, &now))
            continue;
        return;
    }
    list_init(&job->node);
    job->job_kind = job_kind;
    job->filter = SLICE_NULL;
    if (filter.data) {
        memcpy(job->text, filter.data, filter.size);
        job->filter = slice_make(job->text, filter.size);
    }
    job->prune.before = seq;
    job->prune.keep = job->prune.count = 0;
    job->prune.has_name = false;
    list_push_back(&stream->limits->prunes, &job->node);
    stream->is_pruning = true;
    core_task_post_long(stream->js->core, &stream->limits->prune_task);
}

void jetstream_prune_roll_up(struct jetstream_stream *stream, struct slice filter, uint64_t seq)
{
    struct jetstream_prune prune; /* name is unused, so it is left uninitialized */
    unsigned steps = 0;
    prune.before = seq;
    prune.keep = prune.count = 0;
    bool is_first = !jetstream_prune_is_busy(stream);
    if (is_first && !filter.data && jetstream_prune_below(stream, seq, &prune.count))
        return;
    if (is_first && filter.data && !subject_has_wildcard(filter) &&
        prune_subject(stream, filter, &prune, &steps))
        return;
    add(stream, filter.data ? SUBJECTS : ALL, filter, seq);
}

void jetstream_prune_limits(struct jetstream_stream *stream)
{
    bool is_first = !jetstream_prune_is_busy(stream);
    add(stream, LIMITS, SLICE_NULL, 0);
    if (!is_first || !work(stream))
        return;
    core_task_cancel(&stream->limits->prune_task);
    jetstream_expiry_watch(stream);
}

void jetstream_prune_finish(struct jetstream_stream *stream)
{
    while (!work(stream))
        continue;
    core_task_cancel(&stream->limits->prune_task);
}

void jetstream_prune_init(struct jetstream_stream *stream)
{
    list_init(&stream->limits->prunes);
    core_task_init(&stream->limits->prune_task, run);
}

void jetstream_prune_stop(struct jetstream_stream *stream)
{
    struct list *node;
    while ((node = list_pop_front(&stream->limits->prunes)))
        free(LIST_ENTRY(node, struct job, node));
    stream->is_pruning = false;
    core_task_cancel(&stream->limits->prune_task);
}
