// Compares the damaged messages of a stream with the losses that the broker knows as accepted.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/stream/loss.h"

#include "broker/loss.h"
#include "jetstream/index/lost.h"
#include "jetstream/stream/window.h"

static struct broker_loss loss_at(const struct jetstream_stream *stream, uint64_t seq)
{
    return (struct broker_loss){stream->topic->id, 0, {(int64_t)seq - 1, (int64_t)seq}};
}

static bool may_skip(const struct jetstream_stream *stream, uint64_t seq)
{
    const struct broker_loss loss = loss_at(stream, seq);
    return broker_loss_skip_end(stream->js->core, &loss) == loss.span.next;
}

/* Returns the read that has found the message damaged, or NULL. */
static const struct jetstream_window *damaged_window(struct jetstream_stream *stream, uint64_t seq)
{
    const struct jetstream_window_key key = {.stream = stream, .first = (int64_t)seq - 1};
    const struct jetstream_window *window = jetstream_window_find(&key);
    return window && window->err == ERR_CORRUPT ? window : NULL;
}

/* Returns all that is known of the damage around a sequence, so that one command accepts it. */
static struct broker_loss loss_around(struct jetstream_stream *stream, uint64_t seq)
{
    struct broker_loss loss = loss_at(stream, seq);
    const struct jetstream_window *window = damaged_window(stream, seq);
    struct jetstream_subject lost;
    if (jetstream_lost_has(stream->index, seq) && jetstream_lost_find(stream->index, &lost))
        loss.span = (struct broker_span){(int64_t)lost.first_seq - 1, (int64_t)lost.last_seq};
    else if (window)
        loss.span = (struct broker_span){window->key.first, window->next};
    return loss;
}

enum err jetstream_loss_judge(struct jetstream_stream *stream, uint64_t seq)
{
    if (may_skip(stream, seq))
        return ERR_NOT_FOUND;
    const struct broker_loss loss = loss_around(stream, seq);
    broker_loss_report(stream->js->core, &loss);
    return ERR_CORRUPT;
}

bool jetstream_loss_is_subject(struct slice subject)
{
    return jetstream_lost_is_subject(subject);
}

bool jetstream_loss_is_damaged(struct jetstream_stream *stream, uint64_t seq)
{
    return jetstream_lost_has(stream->index, seq) || damaged_window(stream, seq);
}

uint64_t jetstream_loss_last(const struct jetstream_stream *stream)
{
    struct jetstream_subject lost;
    if (!jetstream_lost_find(stream->index, &lost))
        return 0;
    struct broker_loss loss = loss_at(stream, lost.last_seq);
    loss.span.first = (int64_t)lost.first_seq - 1;
    return broker_loss_skip_end(stream->js->core, &loss) == loss.span.next ? 0 : lost.last_seq;
}

void jetstream_loss_explain(struct jetstream_stream *stream, uint64_t seq, struct diag *diag)
{
    const struct broker_loss loss = loss_around(stream, seq);
    broker_loss_explain(stream->js->core, &loss, diag);
}

void jetstream_loss_settle(struct jetstream_stream *stream)
{
    struct jetstream_subject lost;
    while (jetstream_lost_find(stream->index, &lost) && may_skip(stream, lost.first_seq))
        stream->store->unreadable(stream, lost.first_seq);
}

bool jetstream_loss_hides_last(struct jetstream_stream *stream, const struct slice *filters,
                               size_t count)
{
    uint64_t lost_seq = jetstream_loss_last(stream);
    struct jetstream_subject subject;
    size_t later = 0; /* a filter with a wildcard is no subject of the index */
    if (lost_seq == 0)
        return false;
    while (later < count && jetstream_index_subject(stream->index, filters[later], &subject) &&
           subject.last_seq > lost_seq)
        later++;
    return count == 0 || later < count;
}
