// Computes what jetstream_ingest_message() will do with the messages of a batch, without doing it.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/publish/pending.h"

#include "jetstream/publish/schedule.h"
#include "jetstream/retention/limits.h"
#include "jetstream/stream/account.h"
#include "jetstream/stream/find.h"
#include "jetstream/stream/loss.h"
#include "jetstream/stream/stream.h"
#include "lib/base/hash.h"
#include "lib/base/subject.h"

void jetstream_pending_start(struct jetstream_pending *pending, struct jetstream_batch *batch)
{
    pending->batch = batch;
    jetstream_index_state(batch->stream->index, &pending->start);
    pending->replayed = 0;
    pending->kept_seq = pending->discarded_messages = pending->discarded_bytes = 0;
}

static bool is_within(uint64_t amount, int64_t max)
{
    return max <= 0 || amount <= (uint64_t)max;
}

/* Whether the message names a schedule, which it may end and whose messages it may remove. */
static bool names_schedule(const struct jetstream_publish_headers *headers, struct slice block)
{
    struct jetstream_schedule schedule;
    if (!headers->has_schedule)
        return false;
    jetstream_schedule_read(block, &schedule);
    return schedule.scheduler.size > 0;
}

/* --- subjects --------------------------------------------------------------------------------- */

/* Returns the subject's slot, or the free slot for it. The table is small, so colliding names
 * cannot cost much. */
static uint16_t *slot_of(struct jetstream_pending *pending, struct slice name)
{
    size_t at = hash_murmur2(name) % COUNT_OF(pending->slots);
    while (pending->slots[at] > 0 &&
           !slice_equal_short(pending->subjects[pending->slots[at] - 1].name, name))
        at = (at + 1) % COUNT_OF(pending->slots);
    return &pending->slots[at];
}

/* Returns a subject on which the batch has no message. */
static struct jetstream_pending_subject from_index(const struct jetstream_pending *pending,
                                                   struct slice name)
{
    const struct jetstream_stream *stream = pending->batch->stream;
    struct jetstream_pending_subject subject = {.name = name};
    struct jetstream_subject known;
    struct jetstream_message first;
    if (!jetstream_index_subject(stream->index, name, &known))
        return subject;
    subject.indexed_count = known.count;
    if (pending->is_rolled_up)
        return subject;
    subject.count = known.count;
    subject.last_seq = known.last_seq;
    if (stream->config->max_bytes > 0 &&
        jetstream_index_get(stream->index, known.first_seq, &first))
        subject.first_size = first.size;
    return subject;
}

static struct jetstream_pending_subject subject_of(struct jetstream_pending *pending,
                                                   struct slice name)
{
    uint16_t slot = *slot_of(pending, name);
    return slot > 0 ? pending->subjects[slot - 1] : from_index(pending, name);
}

static void restart(struct jetstream_pending *pending, bool is_rolled_up)
{
    pending->messages = is_rolled_up ? 0 : pending->start.messages;
    pending->bytes = is_rolled_up ? 0 : pending->start.bytes;
    pending->has_exact_bytes = true;
    pending->is_rolled_up = is_rolled_up;
    pending->subject_count = 0;
    memset(pending->slots, 0, sizeof(pending->slots));
}

/* Adds a message, after which its subject has at most `keep` messages. */
static void add(struct jetstream_pending *pending, struct slice name, uint32_t size, uint64_t keep)
{
    uint16_t *slot = slot_of(pending, name);
    if (*slot == 0) {
        CHECK(pending->subject_count < COUNT_OF(pending->subjects));
        pending->subjects[pending->subject_count++] = from_index(pending, name);
        *slot = (uint16_t)pending->subject_count;
    }
    struct jetstream_pending_subject *subject = &pending->subjects[*slot - 1];
    subject->last_seq = pending->next_seq;
    subject->count++;
    pending->messages++;
    pending->bytes += size;
    if (subject->count > keep) {
        pending->has_exact_bytes &= subject->count == keep + 1 && subject->first_size > 0;
        pending->messages -= subject->count - keep;
        pending->bytes -= subject->first_size;
        subject->count = keep;
        subject->first_size = 0;
    }
    if (subject->count == 1)
        subject->first_size = size;
}

static void replay_one(struct jetstream_pending *pending, const struct jetstream_batch_entry *item)
{
    const struct jetstream_stream *stream = pending->batch->stream;
    const struct jetstream_publish_headers *headers = jetstream_batch_headers(pending->batch, item);
    int64_t max = stream->config->max_msgs_per_subject;
    uint64_t keep = max > 0 ? (uint64_t)max : UINT64_MAX;
    bool is_kept = jetstream_limits_keeps(stream, item->subject);
    if (names_schedule(headers, slice_make(item->content, item->header_size)))
        pending->is_unknown = true;
    if (slice_equal_text(headers->rollup, "all"))
        restart(pending, true);
    else if (headers->rollup.size > 0 && is_kept && !subject_has_wildcard(item->subject))
        keep = 1;
    else if (headers->rollup.size > 0)
        pending->is_unknown = true;
    if (is_kept)
        add(pending, item->subject,
            jetstream_stream_size(stream, item->subject.size, item->header_size,
                                  item->payload_size),
            keep);
    pending->next_seq++;
}

/* Catches up with the batch. Returns false if its effects are unknown. */
static bool replay(struct jetstream_pending *pending)
{
    const struct jetstream_batch *batch = pending->batch;
    if (pending->replayed == 0) {
        restart(pending, false);
        pending->next_seq = batch->stream->next_seq;
        pending->is_unknown = false;
    }
    for (; pending->replayed < batch->count; pending->replayed++)
        if (jetstream_batch_is_stored(&batch->items[pending->replayed]))
            replay_one(pending, &batch->items[pending->replayed]);
    return !pending->is_unknown;
}

/* --- predictions ------------------------------------------------------------------------------ */

/* Whether discard: old may remove this message to make room for the batch. Other removals are
 * ignored, because they can only prevent that. */
static bool may_discard(struct jetstream_pending *pending, uint64_t seq)
{
    const struct jetstream_stream *stream = pending->batch->stream;
    const struct jetstream_stream_config *config = stream->config;
    uint64_t messages = pending->start.messages + pending->batch->stored;
    uint64_t bytes = pending->start.bytes + pending->batch->stored_size;
    struct jetstream_message oldest;
    if (seq == 0 || config->discard != JETSTREAM_DISCARD_OLD)
        return false;
    while (!is_within(messages - pending->discarded_messages, config->max_msgs) ||
           !is_within(bytes - pending->discarded_bytes, config->max_bytes)) {
        uint64_t next = jetstream_index_next(stream->index, pending->kept_seq);
        if (!jetstream_index_get(stream->index, next, &oldest))
            return true; /* the batch may remove its own messages */
        pending->kept_seq = next + 1;
        pending->discarded_messages++;
        pending->discarded_bytes += oldest.size;
    }
    return seq < pending->kept_seq;
}

/* Returns the last sequence on the subjects that match, unless discard: old removes it. */
static uint64_t last_of(struct jetstream_pending *pending, struct slice filter)
{
    if (!subject_has_wildcard(filter)) {
        uint64_t known_seq = subject_of(pending, filter).last_seq;
        uint64_t lost_seq = pending->is_rolled_up ? 0 : jetstream_loss_last(pending->batch->stream);
        return MAX(known_seq, lost_seq);
    }
    uint64_t last = 0;
    for (size_t i = 0; i < pending->subject_count; i++)
        if (pending->subjects[i].last_seq > last &&
            subject_matches(pending->subjects[i].name, filter))
            last = pending->subjects[i].last_seq;
    return last > 0 || pending->is_rolled_up ? last
                                             : jetstream_find_last(pending->batch->stream, filter);
}

/* Whether discard: new accepts the message even if the batch removes nothing. */
static bool has_room(const struct jetstream_pending *pending, uint32_t size)
{
    const struct jetstream_batch *batch = pending->batch;
    const struct jetstream_stream_config *config = batch->stream->config;
    return config->discard != JETSTREAM_DISCARD_NEW ||
           (!config->discard_new_per_subject &&
            is_within(pending->start.messages + batch->stored + 1, config->max_msgs) &&
            is_within(pending->start.bytes + batch->stored_size + size, config->max_bytes));
}

static bool predict_limits(struct jetstream_pending *pending, struct slice name, uint32_t size,
                           struct jetstream_staged *out)
{
    if (!replay(pending))
        return false;
    const struct jetstream_stream_config *config = pending->batch->stream->config;
    struct jetstream_pending_subject subject = subject_of(pending, name);
    *out = (struct jetstream_staged){
        .messages = pending->messages - pending->start.messages,
        .bytes = pending->bytes - pending->start.bytes,
        .of_subject = subject.count - subject.indexed_count,
        .first_size = subject.first_size,
    };
    bool replaces = !is_within(subject.count + 1, config->max_msgs_per_subject);
    return is_within(pending->bytes + size, config->max_bytes) ||
           (pending->has_exact_bytes && (!replaces || subject.first_size > 0));
}

static bool predict_conditions(struct jetstream_pending *pending,
                               const struct jetstream_batch_item *item,
                               struct jetstream_preceding *out)
{
    const struct jetstream_publish_headers *headers = &item->headers;
    if (names_schedule(headers, slice_make(item->content, item->header_size)) && !item->is_internal)
        return false;
    out->is_decisive |= headers->has_expected_seq || headers->expected_id.size > 0 ||
                        headers->has_expected_subject_seq;
    if (!headers->has_expected_subject_seq)
        return true;
    if (!replay(pending))
        return false;
    out->has_subject_seq = true;
    out->subject_seq =
        last_of(pending, headers->expected_of.size > 0 ? headers->expected_of : item->subject);
    return !may_discard(pending, out->subject_seq);
}

bool jetstream_pending_predict(struct jetstream_pending *pending,
                               const struct jetstream_batch_item *item,
                               struct jetstream_preceding *out)
{
    const struct jetstream_batch *batch = pending->batch;
    const struct jetstream_stream *stream = batch->stream;
    uint32_t size =
        jetstream_stream_size(stream, item->subject.size, item->header_size, item->payload_size);
    *out = (struct jetstream_preceding){
        .count = batch->stored, .size = batch->stored_size, .has_room = has_room(pending, size)};
    if (batch->stored == 0)
        return true;
    if (!jetstream_account_has_room(stream, batch->stored_size + size))
        return false;
    out->is_decisive = !out->has_room;
    if (!out->has_room && !predict_limits(pending, item->subject, size, &out->staged))
        return false;
    if (item->header_size == 0)
        return true;
    if (stream->config->allow_counter && /* a counter restarts if its last message is removed */
        (!replay(pending) || may_discard(pending, subject_of(pending, item->subject).last_seq)))
        return false;
    return predict_conditions(pending, item, out);
}
