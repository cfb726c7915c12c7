// Removes messages from a stream's index, and enforces its limits on their number and size.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/retention/limits.h"

#include <stdlib.h>

#include "jetstream/delivery/consumer_match.h"
#include "jetstream/delivery/dispatcher.h"
#include "jetstream/index/lost.h"
#include "jetstream/retention/prune.h"
#include "jetstream/source/source.h"
#include "jetstream/stream/schedules.h"
#include "jetstream/stream/stream.h"
#include "lib/base/shrinkable.h"

#define HOLES_MIN SHRINKABLE("jetstream/retention: first queue of holes", 256, 1)
/* A checkpoint copies each schedule twice. This suffices for a subject of 40 bytes. */
#define SCHEDULE_COPIES_SIZE 128
#define SLOTS_PER_LOOKUP     16 /* of a table, which a walk passes in the time of one lookup */

/* These arrays double. As charges, they could take the memory for connections in one step. */
void jetstream_limits_count_overhead(struct jetstream_stream *stream)
{
    const struct jetstream_schedules *schedules = &stream->schedules;
    const struct jetstream_pending_deletes *deletes = &stream->limits->deletes;
    size_t size = deletes->capacity * sizeof(*deletes->holes) + map_size(&schedules->by_seq) +
                  map_size(&schedules->by_subject) +
                  schedules->by_seq.count * (SCHEDULE_COPIES_SIZE + BUDGET_MALLOC_SIZE);
    budget_overhead_round(&stream->limits->overhead,
                          stream->stage == JETSTREAM_STAGE_CLOSED ? 0 : size);
}

static void shrink_schedules(struct jetstream_stream *stream)
{
    map_shrink(&stream->schedules.by_seq);
    map_shrink(&stream->schedules.by_subject);
    jetstream_limits_count_overhead(stream);
}

/* --- removal ---------------------------------------------------------------------------------- */

/* Queues a hole even beyond the memory budget, because the removal may be acknowledged to a client,
 * and itself frees memory. Returns false if there is no memory at all. */
static bool add_hole(struct jetstream_stream *stream, uint64_t seq)
{
    struct jetstream_pending_deletes *deletes = &stream->limits->deletes;
    if (deletes->count == deletes->capacity) {
        size_t capacity = MAX(deletes->capacity * 2, (size_t)HOLES_MIN);
        int64_t *holes = realloc(deletes->holes, capacity * sizeof(*holes));
        if (!holes)
            return false;
        deletes->holes = holes;
        deletes->capacity = capacity;
        jetstream_limits_count_overhead(stream);
    }
    deletes->holes[deletes->count++] = (int64_t)seq - 1;
    return true;
}

void jetstream_limits_queue_delete(struct jetstream_stream *stream, uint64_t seq)
{
    stream->store->removed(stream, add_hole(stream, seq));
}

/* Cleans up after a message was removed from the index. */
static void forget_one(struct jetstream_stream *stream, uint64_t seq,
                       const struct interest_match *match)
{
    if (stream->limits->ttl.count > 0)
        jetstream_ttl_remove(&stream->limits->ttl, seq);
    if (stream->schedules.by_seq.capacity > 0) {
        jetstream_schedules_forget(stream, seq);
        shrink_schedules(stream);
    }
    jetstream_dispatcher_removed(stream, seq, match);
    jetstream_source_resume(stream);
}

void jetstream_limits_drop_unreadable(struct jetstream_stream *stream, uint64_t seq)
{
    const struct interest_match *match = jetstream_consumer_match_message(stream, seq);
    if (jetstream_index_remove(stream->index, seq))
        forget_one(stream, seq, match);
}

uint64_t jetstream_limits_remove(struct jetstream_stream *stream, uint64_t seq)
{
    struct jetstream_index_state state;
    jetstream_index_state(stream->index, &state);
    const struct interest_match *match = jetstream_consumer_match_message(stream, seq);
    if (!jetstream_index_remove(stream->index, seq))
        return 0;
    stream->store->removed(stream, seq == state.first_seq || add_hole(stream, seq));
    forget_one(stream, seq, match);
    return 1;
}

/* An async stream learns only from its flushes which messages are on disk. */
static void forget_stored(struct jetstream_stream *stream)
{
    struct jetstream_undo_removals *undoable = &stream->limits->undoable;
    if (stream->config->persist != JETSTREAM_PERSIST_ASYNC)
        undoable->stored.seq = MAX(undoable->stored.seq, stream->durable_seq);
    if (jetstream_undo_covers(undoable->stored, undoable->latest)) {
        undoable->first_seq = UINT64_MAX;
        undoable->end_seq = 0;
    }
}

void jetstream_limits_request(struct jetstream_stream *stream)
{
    forget_stored(stream);
    stream->limits->undoable.latest.request++;
}

void jetstream_limits_mark_undoable(struct jetstream_stream *stream, uint64_t first_seq,
                                    uint64_t end_seq)
{
    struct jetstream_undo_removals *undoable = &stream->limits->undoable;
    struct jetstream_index_state state;
    jetstream_index_state(stream->index, &state);
    forget_stored(stream);
    undoable->latest.seq = state.last_seq;
    undoable->first_seq = MIN(undoable->first_seq, first_seq);
    undoable->end_seq = MAX(undoable->end_seq, end_seq);
}

uint64_t jetstream_limits_remove_undoable(struct jetstream_stream *stream, uint64_t seq)
{
    jetstream_limits_mark_undoable(stream, seq, seq + 1);
    return jetstream_limits_remove(stream, seq);
}

/* Expiry trims a few messages at a time, which must not cost a walk of all schedules. */
static void trim_schedules(struct jetstream_stream *stream, uint64_t before)
{
    size_t lookups = stream->schedules.by_seq.capacity / SLOTS_PER_LOOKUP;
    uint64_t seq = jetstream_index_next(stream->index, 1);
    for (; seq > 0 && seq < before && lookups > 0; lookups--) {
        jetstream_schedules_forget(stream, seq);
        seq = jetstream_index_next(stream->index, seq + 1);
    }
    if (lookups == 0)
        jetstream_schedules_forget_before(stream, before);
    shrink_schedules(stream);
}

static uint64_t trim_index(struct jetstream_stream *stream, uint64_t before)
{
    if (stream->schedules.by_seq.capacity > 0)
        trim_schedules(stream, before);
    jetstream_ttl_trim(&stream->limits->ttl, before);
    return jetstream_index_trim(stream->index, before);
}

uint64_t jetstream_limits_trim(struct jetstream_stream *stream, uint64_t seq)
{
    uint64_t count = trim_index(stream, seq);
    stream->store->removed(stream, true);
    jetstream_dispatcher_trimmed(stream, seq);
    jetstream_source_resume(stream);
    return count;
}

uint64_t jetstream_limits_purge(struct jetstream_stream *stream, uint64_t seq)
{
    uint64_t count = trim_index(stream, seq);
    stream->store->removed(stream, true);
    jetstream_dispatcher_purged(stream, seq);
    jetstream_source_resume(stream);
    return count;
}

static void apply_to_subject(struct jetstream_stream *stream, struct slice name)
{
    struct jetstream_subject subject;
    int64_t max = stream->config->max_msgs_per_subject;
    if (max <= 0)
        return;
    /* A limit of 1 does not depend on other removals, and a key must not regain an old value. */
    bool is_deferred = max > 1 && jetstream_limits_are_deferred(stream);
    while (jetstream_index_subject(stream->index, name, &subject) &&
           subject.count > (uint64_t)max) {
        stream->limits->has_excess |= is_deferred;
        if (is_deferred || jetstream_limits_remove_undoable(stream, subject.first_seq) == 0)
            return;
    }
}

bool jetstream_limits_remove_first(struct jetstream_stream *stream)
{
    const struct jetstream_stream_config *config = stream->config;
    struct jetstream_index_state state;
    struct jetstream_subject lost;
    /* With discard: new, messages stay even if a limit was lowered after they were stored. */
    if (config->discard != JETSTREAM_DISCARD_OLD || jetstream_limits_are_deferred(stream))
        return false;
    jetstream_index_state(stream->index, &state);
    /* A damaged range may have been empty, so its entries must not displace intact messages. */
    if (jetstream_lost_find(stream->index, &lost)) {
        state.messages -= lost.count;
        state.bytes -= lost.count * jetstream_index_size(0, 0, 0);
    }
    bool is_over = (config->max_msgs > 0 && state.messages > (uint64_t)config->max_msgs) ||
                   (config->max_bytes > 0 && state.bytes > (uint64_t)config->max_bytes);
    return is_over && state.messages > 0 &&
           jetstream_limits_remove_undoable(stream, state.first_seq) > 0;
}

void jetstream_limits_apply(struct jetstream_stream *stream, struct slice subject)
{
    apply_to_subject(stream, subject);
    if ((stream->config->max_msgs <= 0 && stream->config->max_bytes <= 0) ||
        jetstream_prune_is_busy(stream)) /* the pruning will make room */
        return;
    while (jetstream_limits_remove_first(stream))
        continue;
}

bool jetstream_limits_may_refuse(const struct jetstream_stream_config *config)
{
    return config->discard == JETSTREAM_DISCARD_NEW &&
           (config->max_msgs > 0 || config->max_bytes > 0 || config->discard_new_per_subject);
}

const char *jetstream_limits_refuse(const struct jetstream_stream *stream, struct slice subject,
                                    uint32_t size, bool is_rollup,
                                    const struct jetstream_staged *staged)
{
    const struct jetstream_stream_config *config = stream->config;
    struct jetstream_index_state state;
    struct jetstream_subject known = {.count = 0};
    struct jetstream_message first = {.size = staged->first_size};
    if (!jetstream_limits_may_refuse(config) || !jetstream_limits_keeps(stream, subject))
        return NULL;
    if (config->max_msgs_per_subject > 0)
        (void)jetstream_index_subject(stream->index, subject, &known);
    uint64_t count = known.count + staged->of_subject;
    int64_t max = config->max_msgs_per_subject;
    bool is_full = max > 0 && count >= (uint64_t)max;
    if (is_full && config->discard_new_per_subject && !is_rollup)
        return "maximum messages per subject exceeded";
    /* Once a staged message has replaced the oldest one, the next oldest may be smaller. */
    if (is_full && known.count > 0 && first.size == 0 && (max == 1 || count == (uint64_t)max))
        (void)jetstream_index_get(stream->index, known.first_seq, &first);
    jetstream_index_state(stream->index, &state);
    if (config->max_msgs > 0 && state.messages + staged->messages >= (uint64_t)config->max_msgs &&
        !is_full)
        return "maximum messages exceeded";
    if (config->max_bytes > 0 && state.bytes + staged->bytes + size > (uint64_t)config->max_bytes &&
        (!is_full || first.size < size))
        return "maximum bytes exceeded";
    return NULL;
}

/* --- waiting for the log ---------------------------------------------------------------------- */

static void request_settled(void *arg, enum err err)
{
    struct jetstream_request *request = arg;
    request->is_settled = true;
    request->settle_err = err;
    jetstream_stream_request_retry(request);
}

bool jetstream_limits_settle(struct jetstream_stream *stream, struct jetstream_request *request,
                             enum jetstream_error error)
{
    struct jetstream_api_error api_error;
    if (request->settle_err) {
        jetstream_api_error_format(&api_error, error, "%s", err_text(request->settle_err));
        request->js->upcalls->api_refuse(request, &api_error);
        return false;
    }
    if (request->is_settled || stream->store->is_settled(stream))
        return true;
    jetstream_limits_flush(stream, request_settled, request);
    return false;
}

bool jetstream_limits_are_settled(const struct jetstream_stream *stream)
{
    return stream->limits->deletes.flushes == 0 && !jetstream_prune_is_busy(stream);
}
