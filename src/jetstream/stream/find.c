// Finds messages by the sequence, time or subject in a request.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/stream/find.h"

#include <stdlib.h>

#include "jetstream/gocompat/time.h"
#include "jetstream/index/filter.h"
#include "jetstream/index/lost.h"
#include "jetstream/stream/loss.h"
#include "jetstream/stream/stream.h"
#include "lib/base/shrinkable.h"
#include "lib/base/subject.h"

#define SUBJECTS_FEW SHRINKABLE("jetstream/stream: subjects of a get", 1000u, 1)

/* A request that is waiting for its message to be read. */
struct get_wait {
    struct jetstream_wait wait;
    struct jetstream_request *request;
};

static void get_wait_ready(struct jetstream_wait *wait)
{
    struct get_wait *get_wait = CONTAINER_OF(wait, struct get_wait, wait);
    struct jetstream_request *request = get_wait->request;
    free(get_wait);
    jetstream_stream_request_retry(request);
}

struct jetstream_wait *jetstream_find_wait(struct jetstream_request *request)
{
    struct get_wait *get_wait = calloc(1, sizeof(*get_wait));
    if (!get_wait)
        return NULL;
    get_wait->request = request;
    get_wait->wait.ready = get_wait_ready;
    list_init(&get_wait->wait.node);
    return &get_wait->wait;
}

void jetstream_find_wait_free(struct jetstream_wait *wait)
{
    free(CONTAINER_OF(wait, struct get_wait, wait));
}

static uint64_t last_known(const struct jetstream_stream *stream, struct slice filter)
{
    struct jetstream_subject subject = {.name = SLICE_NULL};
    uint64_t last = 0;
    if (!subject_has_wildcard(filter))
        return jetstream_index_subject(stream->index, filter, &subject) ? subject.last_seq : 0;
    for (size_t i = 0; jetstream_index_subject_after(stream->index, filter, subject.name, &subject);
         i++) {
        last = MAX(last, subject.last_seq);
        /* If many subjects match, searching backwards through the messages finds a match sooner. */
        struct jetstream_filter *messages =
            i == SUBJECTS_FEW ? jetstream_filter_new_exact(stream->index, &filter, 1) : NULL;
        if (!messages)
            continue;
        last = jetstream_filter_last(messages, UINT64_MAX);
        jetstream_filter_free(messages);
        break;
    }
    return last;
}

uint64_t jetstream_find_last(const struct jetstream_stream *stream, struct slice filter)
{
    uint64_t known_seq = last_known(stream, filter), lost_seq = jetstream_loss_last(stream);
    return MAX(known_seq, lost_seq);
}

/* The middle of a very long damaged range has no entries, so the next one stands for it. */
static enum err find_by_seq(const struct jetstream_stream *stream, uint64_t *seq)
{
    uint64_t next_seq = jetstream_index_next(stream->index, *seq);
    if (next_seq != *seq &&
        !(jetstream_lost_has(stream->index, next_seq) &&
          jetstream_lost_has(stream->index, jetstream_index_last(stream->index, *seq))))
        return ERR_NOT_FOUND;
    *seq = next_seq;
    return ERR_OK;
}

/* Returns ERR_BUSY if the search has to continue in a later turn. */
static enum err find_next(struct jetstream_request *request, struct jetstream_stream *stream,
                          struct slice filter, uint64_t *seq)
{
    struct jetstream_filter *next = jetstream_filter_new(stream->index, &filter, 1);
    if (!next)
        return ERR_NO_MEMORY;
    *seq = MAX(*seq, request->omitted_seq + 1);
    bool is_over = jetstream_filter_next_some(next, seq);
    jetstream_filter_free(next);
    if (!is_over) {
        request->omitted_seq = *seq - 1;
        return ERR_BUSY;
    }
    return *seq > 0 ? ERR_OK : ERR_NOT_FOUND;
}

static enum err find_first(struct jetstream_request *request, struct jetstream_stream *stream,
                           const struct jetstream_request_get *params, uint64_t *out_seq)
{
    *out_seq =
        params->has_start_time
            ? jetstream_index_at_time(stream->index, jetstream_time_start_ms(params->start_time_ns))
            : params->seq;
    if (params->has_start_time && *out_seq == 0)
        return ERR_NOT_FOUND;
    if (params->next_by_subject.size > 0)
        return find_next(request, stream, params->next_by_subject, out_seq);
    if (*out_seq > 0)
        return find_by_seq(stream, out_seq);
    *out_seq = jetstream_find_last(stream, params->last_by_subject);
    return *out_seq > 0 ? ERR_OK : ERR_NOT_FOUND;
}

static enum err find_and_read(struct jetstream_request *request, struct jetstream_stream *stream,
                              const struct jetstream_request_get *params, uint64_t *out_seq,
                              struct jetstream_read_result *out)
{
    enum err err = find_first(request, stream, params, out_seq);
    if (err)
        return err;
    struct jetstream_wait *wait = jetstream_find_wait(request);
    if (!wait)
        return ERR_NO_MEMORY;
    while (!err) {
        const struct jetstream_read_options options = {.seq = *out_seq,
                                                       .mask = request->origin.mask};
        err = jetstream_read_masked(stream, &options, wait, out);
        if (err == ERR_ACCESS && params->next_by_subject.size > 0) {
            request->omitted_seq = (*out_seq)++;
            err = find_next(request, stream, params->next_by_subject, out_seq);
        } else if (err == ERR_NOT_FOUND) {
            /* The message is lost, so drop it from the index. Otherwise a publisher's expected
             * last sequence would have to name a message that it cannot read. */
            stream->store->unreadable(stream, *out_seq);
            err = find_first(request, stream, params, out_seq);
        } else {
            break;
        }
    }
    if (err != ERR_AGAIN)
        jetstream_find_wait_free(wait);
    return err == ERR_ACCESS ? ERR_NOT_FOUND : err;
}

enum err jetstream_find_read(struct jetstream_request *request, struct jetstream_stream *stream,
                             const struct jetstream_request_get *params, uint64_t *out_seq,
                             struct jetstream_read_result *out)
{
    enum err err = find_and_read(request, stream, params, out_seq, out);
    if (err != ERR_BUSY)
        return err;
    jetstream_stream_request_retry(request);
    return ERR_AGAIN;
}
