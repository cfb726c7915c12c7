// Finds where a purge ends, then removes the earlier messages over several turns.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/lifecycle/purge.h"

#include "jetstream/config/overlap.h"
#include "jetstream/copy/source_batch.h"
#include "jetstream/delivery/dispatcher.h"
#include "jetstream/index/filter.h"
#include "jetstream/retention/limits.h"
#include "jetstream/retention/prune.h"
#include "lib/base/subject.h"

#define CLOCK_CHECK_EVERY 64 /* messages between clock checks */
/* Limit on the sequences that one purge skips, because the log writes one empty batch per 2^31
 * skipped sequences. */
#define SKIP_MAX (UINT64_C(1) << 36)

struct jetstream_purge {
    int64_t created_ns; /* detects a recreated stream */
    uint64_t keep;      /* messages to keep that find_end() has not passed yet */
    uint64_t seq;       /* messages below this sequence are removed */
    struct jetstream_prune prune;
};

/* Moves purge->seq backwards past the messages to keep. */
static enum err find_end(struct jetstream_stream *stream, struct slice filter,
                         struct jetstream_purge *purge)
{
    struct jetstream_filter *messages =
        jetstream_filter_new_exact(stream->index, &filter, filter.size > 0 ? 1 : 0);
    bool is_late = false;
    if (!messages)
        return ERR_NO_MEMORY;
    for (; purge->keep > 0 && purge->seq > 0 && !is_late; purge->keep--) {
        purge->seq = jetstream_filter_last(messages, purge->seq - 1);
        is_late = purge->keep % CLOCK_CHECK_EVERY == 0 && core_time_is_up(stream->js->core);
    }
    jetstream_filter_free(messages);
    return is_late && purge->keep > 0 && purge->seq > 0 ? ERR_AGAIN : ERR_OK;
}

static struct jetstream_purge *begin(const struct jetstream_stream *stream,
                                     struct jetstream_request *request,
                                     const struct jetstream_request_purge *params)
{
    struct jetstream_purge *purge = request->purge;
    struct jetstream_index_state state;
    if (purge && purge->created_ns == stream->created_ns)
        return purge;
    request->purge = purge = arena_alloc_array(&request->arena, 1, sizeof(*purge));
    jetstream_index_state(stream->index, &state);
    uint64_t end = state.last_seq + 1;
    if (!purge)
        return NULL;
    purge->created_ns = stream->created_ns;
    purge->keep = params->keep;
    purge->seq = params->seq > 0 && params->keep == 0 ? MIN(params->seq, end) : end;
    purge->prune.keep = purge->prune.count = 0;
    purge->prune.has_name = false;
    return purge;
}

/* A mirror never skips, because its sequences are those of its origin. */
static enum err skip_to(struct jetstream_stream *stream, uint64_t seq)
{
    if (seq <= stream->next_seq || stream->config->mirror_count > 0)
        return ERR_OK;
    if (seq - stream->next_seq > SKIP_MAX || seq > (uint64_t)INT64_MAX / 2)
        return ERR_TOO_LARGE;
    if (!broker_hook_is_ready(broker_partition_at(stream->topic, 0)))
        return ERR_BUSY;
    return jetstream_source_batch_skip_to(stream, seq);
}

static bool is_within(const struct jetstream_consumer_config *config, struct slice filter)
{
    for (size_t i = 0; i < config->filter_count; i++)
        if (!subject_is_subset(config->filters[i], filter))
            return false;
    return config->filter_count > 0;
}

/* After a purge by subject, a consumer that wants only those subjects moves to the first of their
 * remaining messages. A consumer with wider filters moves to the start of the stream. */
static enum err move_consumers(struct jetstream_stream *stream, struct slice filter)
{
    struct jetstream_filter *messages = jetstream_filter_new_exact(stream->index, &filter, 1);
    struct jetstream_index_state state;
    if (!messages)
        return ERR_NO_MEMORY;
    jetstream_index_state(stream->index, &state);
    uint64_t seq = jetstream_filter_next(messages, 1);
    seq = seq > 0 ? seq : state.last_seq + 1;
    jetstream_filter_free(messages);
    struct jetstream_dispatcher *dispatcher = jetstream_dispatcher_after(stream, SLICE_NULL);
    for (; dispatcher; dispatcher = jetstream_dispatcher_next(dispatcher)) {
        struct jetstream_consumer *consumer = dispatcher->consumer;
        const struct jetstream_consumer_config *config = jetstream_consumer_config_of(consumer);
        if (config->filter_count > 0 &&
            !jetstream_overlap_between(config->filters, config->filter_count, &filter, 1))
            continue;
        /* It may still hold messages that matched its earlier filters. */
        bool skips =
            is_within(config, filter) && !jetstream_consumer_holds_up_to(consumer, seq - 1);
        jetstream_consumer_purged(consumer, skips ? seq : state.first_seq);
        jetstream_dispatcher_wake(dispatcher);
    }
    return ERR_OK;
}

enum err jetstream_purge(struct jetstream_stream *stream, struct jetstream_request *request,
                         const struct jetstream_request_purge *params, uint64_t *out_count)
{
    bool is_all = params->filter.size == 0 || slice_equal_text(params->filter, ">");
    struct slice filter = is_all ? SLICE_NULL : params->filter;
    enum err err = is_all && params->keep == 0 ? skip_to(stream, params->seq) : ERR_OK;
    if (err)
        return err;
    struct jetstream_purge *purge = begin(stream, request, params);
    if (!purge)
        return ERR_NO_MEMORY;
    err = purge->keep > 0 ? find_end(stream, filter, purge) : ERR_OK;
    if (!err) {
        struct jetstream_index_state state;
        jetstream_index_state(stream->index, &state);
        purge->keep = 0;
        purge->seq = purge->prune.before = MAX(purge->seq, state.first_seq);
        jetstream_limits_request(stream);
        bool is_over = is_all ? jetstream_prune_below(stream, purge->seq, &purge->prune.count)
                              : jetstream_prune_some(stream, filter, &purge->prune);
        err = !is_over ? ERR_AGAIN : is_all ? ERR_OK : move_consumers(stream, filter);
    }
    if (stream->store->requested)
        stream->store->requested(stream);
    *out_count = purge->prune.count;
    return err;
}
