// Removes the messages that have reached the stream's max_age or their own TTL.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/retention/expiry.h"

#include "jetstream/index/lost.h"
#include "jetstream/retention/limits.h"
#include "jetstream/retention/prune.h"
#include "jetstream/stream/stream.h"
#include "lib/base/shrinkable.h"
#include "lib/base/units.h"

#define EXPIRE_ROUND SHRINKABLE("jetstream/retention: expiries in a turn", 1024U, 1)
#define MARKERS_MAX  256 /* in one batch */
#define SWEEP_ROUND  SHRINKABLE("jetstream/retention: messages of a sweep", 8192U, 2)
#define POSTPONED_NS UINT64_C(2000000)
#define WAIT_MS_MAX  INT64_C(86400000)
#define NEVER_MS     JETSTREAM_TTL_NO_END
#define HELD_NS      UINT64_C(250000000) /* between checks while nothing can be appended */

static int64_t max_age_ms(const struct jetstream_stream *stream)
{
    return stream->config->max_age_ns / NS_PER_MS_SIGNED;
}

static enum jetstream_special special_of(const struct jetstream_stream *stream, uint64_t seq)
{
    return jetstream_ttl_special(&stream->limits->ttl, seq);
}

static struct jetstream_message message_at(const struct jetstream_stream *stream, uint64_t seq)
{
    struct jetstream_message message;
    bool is_stored = jetstream_index_get(stream->index, seq, &message);
    CHECK(is_stored); /* a timer ends with its message */
    return message;
}

/* Removes an expired message, unless a delete marker must replace it. Returns false in that case.
 */
static bool expire_one(struct jetstream_stream *stream, uint64_t seq)
{
    struct jetstream_message message = message_at(stream, seq);
    struct jetstream_subject subject;
    if (stream->config->marker_ttl_ns > 0 && !stream->config->sealed &&
        !jetstream_lost_is_subject(message.subject) &&
        jetstream_index_subject(stream->index, message.subject, &subject) && subject.count == 1 &&
        special_of(stream, seq) != JETSTREAM_SPECIAL_MARKER)
        return false;
    (void)jetstream_limits_remove(stream, seq);
    return true;
}

void jetstream_expiry_before_limits(struct jetstream_stream *stream, int64_t time_ms)
{
    const struct jetstream_stream_config *config = stream->config;
    const struct jetstream_ttl *ttl = &stream->limits->ttl;
    bool has_total =
        config->discard == JETSTREAM_DISCARD_OLD && (config->max_msgs > 0 || config->max_bytes > 0);
    if (!has_total && config->max_msgs_per_subject <= 1)
        return;
    int64_t until_ms = MIN(time_ms, core_wall_ms(stream->js->core));
    for (unsigned i = 0; i < EXPIRE_ROUND && jetstream_ttl_first_ms(ttl) <= until_ms; i++)
        if (!expire_one(stream, jetstream_ttl_first_seq(ttl)))
            return;
}

/* Finds the first message that is not exempt from max_age. Returns false if there is none. */
static bool next_to_age(struct jetstream_stream *stream, struct jetstream_message *out)
{
    uint64_t seq = jetstream_index_next(stream->index, MAX(stream->limits->aging_seq, UINT64_C(1)));
    while (seq > 0 && special_of(stream, seq) == JETSTREAM_SPECIAL_NO_EXPIRY) {
        stream->limits->aging_seq = seq + 1;
        seq = jetstream_index_next(stream->index, seq + 1);
    }
    return seq > 0 && jetstream_index_get(stream->index, seq, out);
}

/* A message with a time in the future ages from when this node noticed it. */
static int64_t stored_ms(struct jetstream_stream *stream, uint64_t seq, int64_t time_ms)
{
    struct core *core = stream->js->core;
    if (seq > stream->limits->seen_seq && time_ms > core_wall_ms(core)) {
        stream->limits->seen_seq = stream->next_seq - 1;
        stream->limits->seen_ns = core_now_ns(core);
    }
    int64_t since_ms = (int64_t)(core_now_ns(core) - stream->limits->seen_ns) / NS_PER_MS_SIGNED;
    return seq > stream->limits->seen_seq ? time_ms : MIN(time_ms, core_wall_ms(core) - since_ms);
}

/* Returns false if more messages remain to be expired. */
static bool expire_all(struct jetstream_stream *stream, int64_t before_ms)
{
    struct jetstream_index_state state;
    jetstream_index_state(stream->index, &state);
    if (state.messages == 0 || state.first_ms > before_ms)
        return true;
    uint64_t first = jetstream_index_at_time(stream->index, before_ms + 1);
    return jetstream_prune_aged(stream, first > 0 ? first : state.last_seq + 1);
}

static bool has_aged(struct jetstream_stream *stream, uint64_t seq, int64_t now_ms)
{
    return stored_ms(stream, seq, message_at(stream, seq).time_ms) <= now_ms - max_age_ms(stream);
}

/* The following two functions each expire messages until they have a batch of delete markers. They
 * return the result of the event last_expired, or ERR_OK without markers. */
static enum err expire_by_ttl(struct jetstream_stream *stream, int64_t now_ms, unsigned *steps)
{
    struct jetstream_ttl *ttl = &stream->limits->ttl;
    struct jetstream_message message;
    uint64_t seqs[MARKERS_MAX];
    int64_t times_ms[MARKERS_MAX];
    size_t count = 0;
    for (; *steps < EXPIRE_ROUND && count < MARKERS_MAX && jetstream_ttl_first_ms(ttl) <= now_ms;
         ++*steps) {
        times_ms[count] = jetstream_ttl_first_ms(ttl);
        seqs[count] = jetstream_ttl_first_seq(ttl);
        if (!expire_one(stream, seqs[count]))
            jetstream_ttl_remove(ttl, seqs[count++]); /* uncovers the next timer */
    }
    enum err err = count > 0 ? stream->events->last_expired(stream, seqs, count) : ERR_OK;
    for (size_t i = 0; i < count; i++) {
        struct jetstream_ttl_entry entry = {.seq = seqs[i], .until_ms = times_ms[i]};
        bool has_memory = !jetstream_index_get(stream->index, entry.seq, &message) ||
                          jetstream_ttl_add(ttl, entry) == ERR_OK;
        CHECK(has_memory); /* as in the removal of the timer */
    }
    return err;
}

static enum err expire_by_age(struct jetstream_stream *stream, uint64_t seq, int64_t now_ms,
                              unsigned *steps)
{
    uint64_t seqs[MARKERS_MAX];
    size_t count = 0;
    for (; *steps < EXPIRE_ROUND && count < MARKERS_MAX && seq > 0; ++*steps) {
        if (special_of(stream, seq) != JETSTREAM_SPECIAL_NO_EXPIRY) {
            if (!has_aged(stream, seq, now_ms))
                break;
            if (!expire_one(stream, seq))
                seqs[count++] = seq;
        }
        seq = jetstream_index_next(stream->index, seq + 1);
    }
    return count > 0 ? stream->events->last_expired(stream, seqs, count) : ERR_OK;
}

/* Does the work of one turn. Fails with the error of the event last_expired. */
static enum err expire(struct jetstream_stream *stream, int64_t now_ms, bool *out_is_done)
{
    const struct jetstream_ttl *ttl = &stream->limits->ttl;
    struct jetstream_message message;
    unsigned steps = 0;
    enum err err = ERR_OK;
    *out_is_done = false;
    while (jetstream_ttl_first_ms(ttl) <= now_ms)
        if ((err = expire_by_ttl(stream, now_ms, &steps)) || steps == EXPIRE_ROUND)
            return err;
    bool has_age = stream->config->max_age_ns > 0;
    if (has_age && stream->config->marker_ttl_ns == 0 && ttl->special_count == 0 &&
        !expire_all(stream, now_ms - max_age_ms(stream)))
        return ERR_OK;
    while (has_age && next_to_age(stream, &message) && has_aged(stream, message.seq, now_ms))
        if ((err = expire_by_age(stream, message.seq, now_ms, &steps)) || steps == EXPIRE_ROUND)
            return err;
    *out_is_done = true;
    return ERR_OK;
}

/* Messages that wait for their markers hide the later timers. A cyclic scan finds the expired
 * messages that need no marker, because their removal may free the space for the others. */
static void sweep(struct jetstream_stream *stream, int64_t now_ms)
{
    struct jetstream_limits *limits = stream->limits;
    for (unsigned i = 0; i < SWEEP_ROUND; i++) {
        uint64_t seq = jetstream_index_next(stream->index, limits->sweep_seq + 1);
        limits->sweep_seq = seq;
        if (seq == 0)
            return;
        if (special_of(stream, seq) != JETSTREAM_SPECIAL_NO_EXPIRY &&
            (jetstream_ttl_until_ms(&limits->ttl, seq) <= now_ms ||
             (stream->config->max_age_ns > 0 && has_aged(stream, seq, now_ms))))
            (void)expire_one(stream, seq);
    }
}

static void set_expiry(struct jetstream_stream *stream, int64_t until_ms)
{
    struct core *core = stream->js->core;
    /* A distant deadline would overflow in nanoseconds. A timer that fires early is set again. */
    int64_t wait_ms = MIN(MAX(until_ms - core_wall_ms(core), INT64_C(0)), WAIT_MS_MAX);
    stream->limits->expiry_ms = until_ms;
    core_timer_set(core, &stream->limits->expiry,
                   core_now_ns(core) + (uint64_t)((wait_ms + 1) * NS_PER_MS_SIGNED));
}

void jetstream_expiry_watch_new(struct jetstream_stream *stream, int64_t time_ms, int64_t ttl_s)
{
    if (!stream->config->allow_ttl)
        ttl_s = 0;
    int64_t until_ms = ttl_s > 0 ? jetstream_expiry_ttl_end(time_ms, ttl_s) : NEVER_MS;
    if (ttl_s != JETSTREAM_TTL_NEVER && stream->config->max_age_ns > 0)
        until_ms = MIN(until_ms, time_ms + max_age_ms(stream));
    if (until_ms != NEVER_MS &&
        (!core_timer_is_set(&stream->limits->expiry) || until_ms < stream->limits->expiry_ms))
        set_expiry(stream, until_ms);
}

void jetstream_expiry_watch(struct jetstream_stream *stream)
{
    struct core *core = stream->js->core;
    struct jetstream_message message;
    int64_t until_ms = jetstream_ttl_first_ms(&stream->limits->ttl);
    if (stream->config->max_age_ns > 0 && next_to_age(stream, &message))
        until_ms =
            MIN(until_ms, stored_ms(stream, message.seq, message.time_ms) + max_age_ms(stream));
    if (until_ms == NEVER_MS)
        core_timer_cancel(core, &stream->limits->expiry);
    else
        set_expiry(stream, until_ms);
}

void jetstream_expiry_apply(struct jetstream_stream *stream)
{
    struct core *core = stream->js->core;
    bool is_done;
    stream->limits->is_expiry_postponed = false;
    if (stream->stage != JETSTREAM_STAGE_OPEN)
        return;
    if (jetstream_stream_is_held(stream, JETSTREAM_HOLD_APPENDS | JETSTREAM_HOLD_STALLED)) {
        core_timer_set(core, &stream->limits->expiry, core_now_ns(core) + HELD_NS);
        return;
    }
    enum err err = expire(stream, core_wall_ms(core), &is_done);
    uint64_t wait_ns = err == ERR_AGAIN ? POSTPONED_NS : err ? HELD_NS : 0;
    stream->limits->is_expiry_postponed = err == ERR_AGAIN;
    if (err && err != ERR_AGAIN)
        sweep(stream, core_wall_ms(core));
    if (is_done)
        jetstream_expiry_watch(stream);
    else
        core_timer_set(core, &stream->limits->expiry, core_now_ns(core) + wait_ns);
}

static void expiry_run(struct core *core, struct core_timer *timer)
{
    jetstream_expiry_apply(CONTAINER_OF(timer, struct jetstream_limits, expiry)->stream);
}

enum err jetstream_expiry_add(struct jetstream_stream *stream, uint64_t seq, int64_t time_ms,
                              const struct jetstream_publish_headers *headers)
{
    struct jetstream_ttl_entry entry = {.seq = seq, .until_ms = NEVER_MS};
    if (headers->is_ttl_invalid || (headers->ttl_s == 0 && !headers->is_marker))
        return ERR_OK;
    if (headers->ttl_s == JETSTREAM_TTL_NEVER)
        entry.special = JETSTREAM_SPECIAL_NO_EXPIRY;
    else if (headers->is_marker)
        entry.special = JETSTREAM_SPECIAL_MARKER;
    if (headers->ttl_s > 0)
        entry.until_ms = jetstream_expiry_ttl_end(time_ms, headers->ttl_s);
    return jetstream_ttl_add(&stream->limits->ttl, entry);
}

void jetstream_expiry_forget(struct jetstream_stream *stream)
{
    stream->limits->aging_seq = 0;
    jetstream_ttl_clear(&stream->limits->ttl);
}

void jetstream_expiry_init(struct jetstream_stream *stream)
{
    core_timer_init(&stream->limits->expiry, expiry_run);
    jetstream_ttl_init(&stream->limits->ttl, stream->js->budget);
}

void jetstream_expiry_deinit(struct jetstream_stream *stream)
{
    core_timer_cancel(stream->js->core, &stream->limits->expiry);
    jetstream_ttl_clear(&stream->limits->ttl);
}
