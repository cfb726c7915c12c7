// Removes the messages that have reached the stream's max_age or their own TTL.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/retention/expiry.h"

#include "jetstream/retention/limits.h"
#include "jetstream/retention/prune.h"
#include "jetstream/stream/stream.h"
#include "lib/base/shrinkable.h"
#include "lib/base/units.h"

#define EXPIRE_ROUND SHRINKABLE("jetstream/retention: expiries in a turn", 1024U, 1)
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

void jetstream_expiry_postpone(struct jetstream_stream *stream)
{
    stream->limits->is_expiry_postponed = true;
}

/* Expires a message. If its subject has no other one, a delete marker replaces it if so
 * configured. Returns false if the expiry is postponed. */
static bool expire_one(struct jetstream_stream *stream, uint64_t seq)
{
    struct jetstream_message message;
    struct jetstream_subject subject;
    bool is_stored = jetstream_index_get(stream->index, seq, &message);
    CHECK(is_stored); /* a timer ends with its message */
    bool is_last = stream->config->marker_ttl_ns > 0 &&
                   jetstream_index_subject(stream->index, message.subject, &subject) &&
                   subject.count == 1 && special_of(stream, seq) != JETSTREAM_SPECIAL_MARKER;
    if (is_last)
        stream->events->last_expired(stream, message.subject);
    return !stream->limits->is_expiry_postponed && jetstream_limits_remove(stream, seq) > 0;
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

/* Returns false if more messages remain to be expired. */
static bool expire(struct jetstream_stream *stream, int64_t now_ms)
{
    const struct jetstream_ttl *ttl = &stream->limits->ttl;
    unsigned count = 0;
    stream->limits->is_expiry_postponed = false;
    while (jetstream_ttl_first_ms(ttl) <= now_ms)
        if (!expire_one(stream, jetstream_ttl_first_seq(ttl)) || ++count == EXPIRE_ROUND)
            return false;
    if (stream->config->max_age_ns == 0)
        return true;
    int64_t before_ms = now_ms - max_age_ms(stream);
    if (stream->config->marker_ttl_ns == 0 && ttl->special_count == 0 &&
        !expire_all(stream, before_ms))
        return false;
    struct jetstream_message message;
    while (next_to_age(stream, &message) &&
           stored_ms(stream, message.seq, message.time_ms) <= before_ms) {
        if (!expire_one(stream, message.seq) || ++count == EXPIRE_ROUND)
            return false;
    }
    return true;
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
    if (stream->stage != JETSTREAM_STAGE_OPEN)
        return;
    /* A delete marker that cannot be appended now would be lost with the leader. */
    if (jetstream_stream_is_held(stream, JETSTREAM_HOLD_APPENDS | JETSTREAM_HOLD_STALLED))
        core_timer_set(core, &stream->limits->expiry, core_now_ns(core) + HELD_NS);
    else if (expire(stream, core_wall_ms(core)))
        jetstream_expiry_watch(stream);
    else if (stream->limits->is_expiry_postponed)
        core_timer_set(core, &stream->limits->expiry, core_now_ns(core) + POSTPONED_NS);
    else
        core_timer_set(core, &stream->limits->expiry, core_now_ns(core));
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
