// Creates schedules from stored messages, and publishes the messages that are due.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/publish/scheduler.h"

#include "jetstream/gocompat/time.h"
#include "jetstream/publish/publish.h"
#include "jetstream/publish/publish_inbox.h"
#include "jetstream/publish/schedule.h"
#include "jetstream/publish/state.h"
#include "jetstream/retention/limits.h"
#include "jetstream/stream/creator.h"
#include "jetstream/stream/find.h"
#include "jetstream/stream/read.h"
#include "jetstream/stream/schedules.h"
#include "lib/base/date.h"
#include "lib/base/shrinkable.h"
#include "lib/base/subject.h"
#include "lib/base/units.h"

#define SOON_NS      (10 * NS_PER_MS_SIGNED) /* retry if a needed message is not durable */
#define RESEND_NS    (30 * NS_PER_S_SIGNED)  /* retry if the message was not stored */
#define TIMER_NS_MAX (600 * NS_PER_S_SIGNED) /* longest timer: the wall clock may change */
#define RETRY_NS     NS_PER_S_SIGNED         /* recheck of a denied creator */
#define RUN_ROUND    SHRINKABLE("jetstream/publish: schedules in a turn", 1024U, 1)

/* --- updates from stored messages ------------------------------------------------------------- */

/* Removes a finished schedule and all earlier messages on its subject. */
static void purge(struct jetstream_stream *stream, struct slice scheduler, uint64_t before)
{
    struct jetstream_subject subject;
    while (subject_is_literal(scheduler) &&
           jetstream_index_subject(stream->index, scheduler, &subject) &&
           subject.first_seq < before)
        if (jetstream_limits_remove_undoable(stream, subject.first_seq) == 0)
            return;
}

static void update(struct jetstream_stream *stream, const struct jetstream_schedule *parsed,
                   uint64_t seq)
{
    struct jetstream_scheduled *schedule = jetstream_schedules_find(stream, parsed->scheduler);
    int64_t due_ns;
    if (slice_equal_text(parsed->next, "purge")) {
        purge(stream, parsed->scheduler, seq);
    } else if (schedule && jetstream_time_read(parsed->next, &due_ns, NULL)) {
        schedule->sent_ns = 0;
        jetstream_schedules_set_due(stream, schedule, due_ns);
    }
}

static NOINLINE enum err take(struct jetstream_stream *stream,
                              const struct jetstream_stored_message *msg)
{
    struct jetstream_schedule parsed = {0};
    enum jetstream_error error;
    enum err err = ERR_OK;
    struct jetstream_schedule_entry entry = {
        .seq = msg->seq, .subject_size = msg->subject.size, .subject = msg->subject.data};
    if (msg->headers->has_schedule)
        jetstream_schedule_read(msg->header, &parsed);
    enum jetstream_cron kind =
        parsed.pattern.size > 0
            ? jetstream_schedule_next(stream->js, &parsed, jetstream_time_ns(msg->time_ms),
                                      &entry.due_ns, &error)
            : JETSTREAM_CRON_NONE;
    struct jetstream_scheduled *old = jetstream_schedules_find(stream, msg->subject);
    if (kind == JETSTREAM_CRON_ONCE || kind == JETSTREAM_CRON_REPEATED)
        err = jetstream_schedules_add(stream, &entry);
    else if (old && parsed.scheduler.size == 0)
        jetstream_schedules_remove(stream, old);
    if (parsed.next.size > 0)
        update(stream, &parsed, msg->seq);
    jetstream_limits_count_overhead(stream);
    if (stream->stage == JETSTREAM_STAGE_OPEN && msg->headers->has_schedule)
        jetstream_scheduler_watch(stream);
    return err;
}

enum err jetstream_scheduler_apply(struct jetstream_stream *stream,
                                   const struct jetstream_stored_message *msg)
{
    return stream->config->allow_schedules ? take(stream, msg) : ERR_OK;
}

/* --- running due schedules -------------------------------------------------------------------- */

static void set_timer(struct jetstream_stream *stream, int64_t ns)
{
    struct core *core = stream->js->core;
    core_timer_set(core, &stream->publishing->schedule_timer, core_now_ns(core) + (uint64_t)ns);
}

void jetstream_scheduler_watch(struct jetstream_stream *stream)
{
    const struct jetstream_scheduled *first = jetstream_schedules_first(stream);
    int64_t left_ns = first ? first->due_ns - jetstream_state_now_ns(stream->js) : 0;
    if (first)
        set_timer(stream, MIN(MAX(left_ns, INT64_C(0)), TIMER_NS_MAX));
    else
        core_timer_cancel(stream->js->core, &stream->publishing->schedule_timer);
}

/* Reads a stored message. Returns ERR_AGAIN if it is being read or is not durable yet. */
static enum err get(struct jetstream_stream *stream, uint64_t seq,
                    struct jetstream_read_result *out)
{
    if (seq > stream->durable_seq) {
        set_timer(stream, SOON_NS);
        return ERR_AGAIN;
    }
    return jetstream_read_get(stream, seq, false, &stream->publishing->schedule_wait, out);
}

/* Selects the content to publish: the last message of the source subject if there is one, otherwise
 * the schedule's own. */
static enum err get_content(struct jetstream_stream *stream, struct slice source,
                            struct jetstream_read_result *found)
{
    struct jetstream_read_result other;
    uint64_t seq = subject_is_literal(source) ? jetstream_find_last(stream, source) : 0;
    if (seq == 0)
        return ERR_OK;
    enum err err = get(stream, seq, &other);
    if (!err)
        *found = other;
    return err == ERR_NOT_FOUND ? ERR_OK : err;
}

/* Whether the schedule's creator may still publish. */
static bool is_admitted(const struct jetstream_stream *stream, struct jetstream_scheduled *schedule,
                        struct slice run_as)
{
    struct core *core = stream->js->core;
    bool was_denied = schedule->is_denied;
    struct slice creator = jetstream_creator_name(run_as);
    schedule->is_denied = !jetstream_creator_may_write(stream, run_as);
    if (schedule->is_denied && !was_denied)
        log_warn(core_logger(core), "jetstream",
                 "schedule publishes nothing: its creator may not write to the stream stream=%.*s "
                 "schedule=%.*s maker=%.*s",
                 (int)stream->name.size, (const char *)stream->name.data,
                 (int)schedule->subject_size, (const char *)schedule->subject, (int)creator.size,
                 (const char *)creator.data);
    return !schedule->is_denied;
}

/* Publishes the schedule's message. own holds the schedule's headers (header_size bytes) and
 * payload. Returns ERR_INVALID if that is not a valid schedule, or ERR_ACCESS if its creator is
 * denied. */
static enum err publish(struct jetstream_stream *stream, struct jetstream_scheduled *schedule,
                        struct slice own, size_t header_size)
{
    struct jetstream_schedule parsed;
    enum jetstream_error error;
    int64_t next_ns;
    struct text next, text;
    struct jetstream_read_result found = {
        .parts = {.header = slice_make(own.data, header_size),
                  .payload = slice_make(own.data + header_size, own.size - header_size)}};
    jetstream_schedule_read(found.parts.header, &parsed);
    int64_t due_ns = schedule->sent_ns ? schedule->sent_ns : schedule->due_ns;
    enum jetstream_cron kind =
        jetstream_schedule_next(stream->js, &parsed, due_ns, &next_ns, &error);
    if (kind == JETSTREAM_CRON_INVALID || kind == JETSTREAM_CRON_NONE ||
        !subject_is_literal(parsed.target))
        return ERR_INVALID;
    if (!is_admitted(stream, schedule, parsed.run_as))
        return ERR_ACCESS;
    enum err err = get_content(stream, parsed.source, &found);
    if (err)
        return err;
    text_init(&next);
    text_init(&text);
    if (kind == JETSTREAM_CRON_ONCE)
        text_add_text(&next, "purge");
    else if (next_ns % NS_PER_S_SIGNED != 0) /* an interval, which has no zone */
        date_add_ns(&next, next_ns);
    else
        zone_write(parsed.clock, next_ns / NS_PER_S_SIGNED, &next);
    text_add(&text, parsed.target);
    jetstream_schedule_write(&parsed, jetstream_schedules_subject(schedule), found.parts.header,
                             text_slice(&next), &text);
    size_t size = text.size - parsed.target.size;
    text_add(&text, found.parts.payload);
    err = !next.failed && jetstream_publish_internal(stream, &text, parsed.target.size, size)
              ? ERR_OK
              : ERR_NO_MEMORY;
    text_deinit(&next);
    text_deinit(&text);
    return err;
}

/* Returns false while a needed message is being read. */
static bool run_one(struct jetstream_stream *stream, struct jetstream_scheduled *schedule)
{
    struct jetstream_read_result found;
    struct text own;
    int64_t due_ns = schedule->sent_ns ? schedule->sent_ns : schedule->due_ns;
    enum err err = get(stream, schedule->seq, &found);
    if (!err) {
        text_init(&own); /* the next read invalidates found */
        text_add(&own, found.parts.header);
        text_add(&own, found.parts.payload);
        err = own.failed ? ERR_NO_MEMORY
                         : publish(stream, schedule, text_slice(&own), found.parts.header.size);
        text_deinit(&own);
    }
    if (err == ERR_AGAIN)
        return false;
    if (err == ERR_NOT_FOUND || err == ERR_INVALID) {
        jetstream_schedules_remove(stream, schedule);
        return true;
    }
    schedule->sent_ns = due_ns;
    jetstream_schedules_set_due(stream, schedule,
                                jetstream_state_now_ns(stream->js) +
                                    (err == ERR_ACCESS ? RETRY_NS : RESEND_NS));
    return true;
}

static void run(struct jetstream_stream *stream)
{
    struct jetstream_scheduled *first;
    if (stream->stage != JETSTREAM_STAGE_OPEN ||
        !list_empty(&stream->publishing->schedule_wait.node))
        return;
    int64_t now_ns = jetstream_state_now_ns(stream->js);
    unsigned count = 0;
    while ((first = jetstream_schedules_first(stream)) && first->due_ns <= now_ns &&
           count++ < RUN_ROUND) {
        bool may_be_in_inbox = first->sent_ns && stream->publishing->inbox_count > 0;
        if (may_be_in_inbox || jetstream_publish_inbox_is_busy(stream)) {
            set_timer(stream, SOON_NS);
            return;
        }
        if (!run_one(stream, first))
            return;
    }
    jetstream_scheduler_watch(stream);
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    run(CONTAINER_OF(timer, struct jetstream_publishing, schedule_timer)->stream);
}

static void was_read(struct jetstream_wait *wait)
{
    run(CONTAINER_OF(wait, struct jetstream_publishing, schedule_wait)->stream);
}

void jetstream_scheduler_init(struct jetstream_stream *stream)
{
    core_timer_init(&stream->publishing->schedule_timer, timer_run);
    list_init(&stream->publishing->schedule_wait.node);
    stream->publishing->schedule_wait.ready = was_read;
}

void jetstream_scheduler_stop(struct jetstream_stream *stream)
{
    core_timer_cancel(stream->js->core, &stream->publishing->schedule_timer);
    list_remove(&stream->publishing->schedule_wait.node);
}
