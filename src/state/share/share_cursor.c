// A share group's cursor in one partition: its state in the log, its locks in time, its waiters.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "lib/base/text.h"
#include "lib/base/units.h"
#include "state/share/share_state.h"

/* Delay before the dead letters of a loaded state are written. */
#define RESUME_MS 500

static void cursor_timer(struct core *core, struct core_timer *timer);
static void cursor_send(struct share_cursor *cursor);
static void start_find(struct share_cursor *cursor, enum broker_offset_kind kind,
                       int64_t timestamp_ms);

static struct cursor_limits limits_now(struct share_group *group)
{
    struct group_settings settings = *share_coordinator_settings(group);
    return (struct cursor_limits){.window_max = SHARE_WINDOW(settings),
                                  .count_max = (int16_t)settings.share_delivery_count_limit};
}

static struct slice part_key(const struct group_part *part)
{
    return slice_make(part, sizeof(*part));
}

static struct share_cursor *cursor_new(struct share_group *group, const struct group_part *part)
{
    struct budget *budget = group->shares->budget;
    if (!budget_charge(budget, sizeof(struct share_cursor)))
        return NULL;
    struct share_cursor *cursor = calloc(1, sizeof(*cursor));
    if (cursor) {
        cursor->part = *part;
        if (map_put(&group->parts, part_key(&cursor->part), cursor, NULL))
            return cursor;
        free(cursor);
    }
    budget_release(budget, sizeof(*cursor));
    return NULL;
}

struct share_cursor *share_cursor_get(struct share_group *group, const struct uuid *topic_id,
                                      int32_t index)
{
    const struct group_part part = {.topic = *topic_id, .index = index};
    struct share_cursor *cursor = map_get(&group->parts, part_key(&part));
    if (cursor)
        return cursor;
    cursor = cursor_new(group, &part);
    if (!cursor)
        return NULL;
    cursor->group = group;
    cursor->limit = -1;
    cursor->snapshot_epoch = -1;
    cursor->timer_ms = CURSOR_NEVER_MS;
    struct cursor_limits limits = limits_now(group);
    share_cursor_init(&cursor->cursor, group->shares->budget, 0, &limits);
    list_init(&cursor->answers);
    list_init(&cursor->sent);
    list_init(&cursor->waiters);
    list_init(&cursor->resting);
    codec_output_init(&cursor->durable, STATELOG_BATCH_SIZE_MAX);
    codec_output_init(&cursor->writing, STATELOG_BATCH_SIZE_MAX);
    core_timer_init(&cursor->timer, cursor_timer);
    list_push_back(&group->cursors, &cursor->node);
    return cursor;
}

bool share_cursor_is_idle(const struct share_cursor *cursor)
{
    const struct share_group *group = cursor->group;
    bool is_kept_elsewhere = group->shares->is_member && list_empty(&group->sessions);
    return (!cursor->is_ready || is_kept_elsewhere) && cursor->durable.size == 0 &&
           !cursor->is_starting && !cursor->is_writing && !cursor->is_dirty && !cursor->reader &&
           list_empty(&cursor->waiters) && list_empty(&cursor->resting) && !cursor->watch.armed &&
           !share_remote_is_busy(cursor) && !cursor->letters && !share_dead_letter_is_due(cursor);
}

void share_cursor_free(struct share_cursor *cursor)
{
    struct shares *shares = cursor->group->shares;
    CHECK(list_empty(&cursor->resting));
    core_timer_cancel(shares->core, &cursor->timer);
    list_remove(&cursor->node);
    map_remove(&cursor->group->parts, part_key(&cursor->part));
    share_remote_free(cursor);
    share_dead_letter_free(cursor);
    share_cursor_deinit(&cursor->cursor);
    codec_output_deinit(&cursor->durable);
    codec_output_deinit(&cursor->writing);
    if (cursor->topic)
        broker_topic_unref(cursor->topic);
    budget_release(shares->budget, sizeof(*cursor));
    free(cursor);
}

static enum err cursor_from(struct share_cursor *cursor, struct slice value)
{
    struct cursor_limits limits = limits_now(cursor->group);
    share_cursor_deinit(&cursor->cursor);
    share_cursor_init(&cursor->cursor, cursor->group->shares->budget, 0, &limits);
    enum err err = share_record_read_value(value, cursor);
    cursor->is_ready = !err;
    cursor->is_erased = false;
    cursor->limit = -1;
    return err;
}

enum err share_cursor_revive(struct share_cursor *cursor)
{
    if (cursor->is_ready || cursor->is_writing || cursor->durable.size == 0)
        return ERR_OK;
    enum err err = cursor_from(cursor, slice_make(cursor->durable.data, cursor->durable.size));
    share_cursor_settle(cursor);
    return err;
}

struct share_cursor *share_cursor_find(const struct share_group *group, const struct uuid *topic_id,
                                       int32_t index)
{
    const struct group_part part = {.topic = *topic_id, .index = index};
    struct share_cursor *cursor = map_get(&group->parts, part_key(&part));
    if (cursor)
        (void)share_cursor_revive(cursor); /* else it is not ready, as who asks will see */
    return cursor;
}

void share_cursor_clear(struct share_cursor *cursor, int64_t start)
{
    struct cursor_limits limits = limits_now(cursor->group);
    share_cursor_deinit(&cursor->cursor);
    share_cursor_init(&cursor->cursor, cursor->group->shares->budget, MAX(start, (int64_t)0),
                      &limits);
    cursor->is_ready = false;
    cursor->is_overtaken = cursor->is_starting;
    cursor->is_erased = false;
    cursor->limit = -1;
}

void share_cursor_reset(struct share_cursor *cursor, int64_t start)
{
    const struct shares *shares = cursor->group->shares;
    const struct group_entry *entry =
        shares->is_member ? NULL : group_coordinator_find(shares->core, cursor->group->id);
    share_cursor_clear(cursor, start);
    cursor->is_erased = start < 0;
    if (entry && entry->share)
        cursor->state_epoch = entry->share->epoch;
    if (cursor->is_erased)
        cursor->group->has_erased = true;
}

enum err share_cursor_load(struct share_cursor *cursor, struct slice value)
{
    cursor->durable.size = 0;
    enum err err = codec_output_add(&cursor->durable, value);
    if (!err)
        err = cursor_from(cursor, value);
    if (err)
        cursor->durable.size = 0;
    return err;
}

/* --- waiting --- */

void share_cursor_wake(struct share_cursor *cursor)
{
    struct list here, rested;
    struct list *node;
    list_init(&here);
    list_init(&rested);
    cursor->wake_count++;
    list_splice_back(&here, &cursor->waiters);
    list_splice_back(&rested, &cursor->resting);
    bool had_rests = !list_empty(&rested);
    while ((node = list_pop_front(&here)) != NULL)
        share_fetch_retry(LIST_ENTRY(node, struct share_call_part, waiting)->call);
    while ((node = list_first(&rested)) != NULL) {
        struct session_part *part = LIST_ENTRY(node, struct session_part, rest_node);
        share_session_wake(part);
        if (part->session->call)
            share_fetch_retry(part->session->call);
    }
    if (had_rests) /* an unused watch would keep the cursor from being freed */
        share_cursor_watch(cursor);
}

void share_cursor_fail(struct share_cursor *cursor, enum err err)
{
    list_for_each (node, &cursor->waiters) {
        struct share_call_part *part = LIST_ENTRY(node, struct share_call_part, waiting);
        part->err = err;
        part->call->is_over = true;
    }
    share_cursor_wake(cursor);
}

static void cursor_watched(struct broker_call *call)
{
    struct share_cursor *cursor = CONTAINER_OF(call, struct share_cursor, watch.call);
    cursor->limit = -1;
    share_cursor_wake(cursor);
    if (cursor->is_erased || list_empty(&cursor->group->sessions))
        share_coordinator_tidy(cursor->group);
}

void share_cursor_watch(struct share_cursor *cursor)
{
    struct core *core = cursor->group->shares->core;
    bool is_wanted =
        cursor->limit >= 0 && !(list_empty(&cursor->waiters) && list_empty(&cursor->resting));
    bool is_outdated = cursor->watch.offset > cursor->limit ||
                       cursor->watch.read_committed != cursor->is_read_committed;
    if (cursor->watch.armed && (!is_wanted || is_outdated))
        broker_watch_disarm(core, &cursor->watch);
    if (cursor->watch.armed || !is_wanted)
        return;
    cursor->watch = (struct broker_watch){.call.done = cursor_watched,
                                          .offset = cursor->limit,
                                          .read_committed = cursor->is_read_committed};
    broker_watch_arm(core, broker_partition_at(cursor->topic, cursor->part.index), &cursor->watch);
}

void share_cursor_settle(struct share_cursor *cursor)
{
    int64_t due_ms = share_cursor_deadline_ms(&cursor->cursor);
    if (share_dead_letter_is_due(cursor))
        due_ms = MIN(due_ms, share_coordinator_now_ms(cursor->group->shares) + RESUME_MS);
    if (due_ms >= cursor->timer_ms)
        return; /* the timer looks again when it fires */
    cursor->timer_ms = due_ms;
    core_timer_set(cursor->group->shares->core, &cursor->timer, (uint64_t)due_ms * NS_PER_MS);
}

static void cursor_timer(struct core *core, struct core_timer *timer)
{
    struct share_cursor *cursor = CONTAINER_OF(timer, struct share_cursor, timer);
    int64_t now_ms = share_coordinator_now_ms(cursor->group->shares);
    cursor->timer_ms = CURSOR_NEVER_MS;
    share_dead_letter_refresh(cursor);
    bool is_changed = share_cursor_expire(&cursor->cursor, now_ms);
    share_cursor_settle(cursor);
    if (!is_changed && !share_dead_letter_is_due(cursor)) {
        if (list_empty(&cursor->group->sessions))
            share_coordinator_tidy(cursor->group);
        return;
    }
    share_cursor_write(cursor, NULL);
    share_cursor_wake(cursor);
}

/* --- writing --- */

static void answers_end(struct list *answers, enum err err)
{
    struct list here;
    struct list *node;
    list_init(&here);
    list_splice_back(&here, answers);
    while ((node = list_pop_front(&here)) != NULL) {
        struct share_wait *wait = LIST_ENTRY(node, struct share_wait, node);
        wait->done(wait, err);
    }
}

/* All that ran ahead is void: as the newest durable record says (as soon as there is memory for
 * it), or as if never begun. */
static void cursor_void(struct share_cursor *cursor, enum err err)
{
    struct slice value = slice_make(cursor->durable.data, cursor->durable.size);
    if (err != ERR_CLOSED) /* the server stops: who asked is told */
        log_warn(core_logger(cursor->group->shares->core), "broker",
                 "cannot write share group state: %s group=%.*s", broker_append_internal_text(err),
                 (int)MIN(cursor->group->id.size, (size_t)200),
                 (const char *)cursor->group->id.data);
    cursor->is_dirty = false;
    cursor->is_ready = false;
    cursor->is_erased = value.size == 0;
    if (cursor->group->shares->is_member)
        share_cursor_clear(cursor, 0);
    if (value.size > 0 && cursor_from(cursor, value) != ERR_OK)
        log_warn(core_logger(cursor->group->shares->core), "broker",
                 "out of memory: the share group's state will be restored later");
    list_splice_back(&cursor->sent, &cursor->answers);
    answers_end(&cursor->sent, err);
}

/* Until all have heard of it the cursor counts as being written: who hears may end a call, and with
 * it all that nobody uses. */
void share_cursor_written(struct share_cursor *cursor, enum err err)
{
    bool is_first = !cursor->is_ready;
    if (err) {
        cursor_void(cursor, err);
    } else {
        struct codec_output written = cursor->writing;
        cursor->writing = cursor->durable;
        cursor->durable = written;
        cursor->is_ready = !cursor->is_erased;
        answers_end(&cursor->sent, ERR_OK);
    }
    cursor->is_writing = false;
    if (cursor->is_dirty)
        cursor_send(cursor);
    if (err)
        share_cursor_settle(cursor);
    if (err)
        share_cursor_fail(cursor, err);
    else if (is_first && !list_empty(&cursor->waiters))
        share_cursor_wake(cursor);
    else if (cursor->is_erased || cursor->group->shares->is_member)
        share_coordinator_tidy(cursor->group);
}

static void cursor_appended(struct broker_call *call)
{
    struct share_cursor *cursor = CONTAINER_OF(call, struct share_cursor, append.call);
    if (cursor->append.batch.buf)
        buf_unref(cursor->append.batch.buf);
    share_cursor_written(cursor, call->err);
}

static enum err record_make(struct share_cursor *cursor, struct codec_output *key,
                            struct build_record *out)
{
    const struct share_record_key of = {cursor->group->id, cursor->part.topic, cursor->part.index,
                                        false};
    cursor->writing.size = 0;
    enum err err = share_record_write_key(key, &of);
    *out = (struct build_record){.timestamp_ms = core_wall_ms(cursor->group->shares->core),
                                 .key = slice_make(key->data, key->size)};
    if (!err && cursor->is_erased) {
        cursor->snapshot_epoch = -1;
    } else if (!err) {
        cursor->snapshot_epoch++;
        err = share_record_write_value(&cursor->writing, cursor, out->timestamp_ms);
        out->value = slice_make(cursor->writing.data, cursor->writing.size);
    }
    return err;
}

/* As Kafka: by the text "group:topic id:partition". */
static uint32_t place_of(const struct share_cursor *cursor)
{
    const struct share_group *group = cursor->group;
    char id[UUID_TEXT_SIZE + 1];
    struct text text;
    text_init(&text);
    uuid_to_text(&cursor->part.topic, id);
    text_add(&text, group->id);
    text_add_format(&text, ":%s:%d", id, cursor->part.index);
    uint32_t place = statelog_partition_of(text_slice(&text), group->shares->log.partition_count);
    text_deinit(&text);
    return place;
}

static void cursor_send(struct share_cursor *cursor)
{
    struct shares *shares = cursor->group->shares;
    cursor->is_dirty = false;
    cursor->is_writing = true;
    share_dead_letter_prepare(cursor);
    list_splice_back(&cursor->sent, &cursor->answers);
    if (shares->is_member) {
        share_remote_write(cursor);
        return;
    }
    cursor->append = (struct broker_append){.call.done = cursor_appended};
    struct build_record record;
    struct codec_output key;
    codec_output_init(&key, STATELOG_BATCH_SIZE_MAX);
    enum err err = record_make(cursor, &key, &record);
    if (err)
        broker_call_fail(shares->core, &cursor->append.call, err);
    else
        statelog_append(&shares->log, place_of(cursor), &record, &cursor->append);
    codec_output_deinit(&key);
}

void share_cursor_write(struct share_cursor *cursor, struct share_wait *wait)
{
    if (wait)
        list_push_back(&cursor->answers, &wait->node);
    cursor->is_dirty = true;
    if (!cursor->is_writing)
        cursor_send(cursor);
}

/* --- where it begins --- */

static void start_found(struct broker_call *call)
{
    struct share_cursor *cursor = CONTAINER_OF(call, struct share_cursor, find.call);
    cursor->is_starting = false;
    if (call->err) {
        share_cursor_fail(cursor, call->err);
        return;
    }
    if (cursor->is_overtaken || cursor->is_writing) {
        cursor->is_overtaken = false;
        share_cursor_wake(cursor);
        return;
    }
    if (cursor->find.offset < 0 && cursor->find.kind == BROKER_OFFSET_TIMESTAMP) {
        start_find(cursor, BROKER_OFFSET_LATEST, 0); /* nothing is as new as that */
        return;
    }
    share_cursor_reset(cursor, MAX(cursor->find.offset, (int64_t)0));
    share_cursor_write(cursor, NULL);
}

static void start_find(struct share_cursor *cursor, enum broker_offset_kind kind,
                       int64_t timestamp_ms)
{
    cursor->is_starting = true;
    cursor->find = (struct broker_offset_find){.call.done = start_found,
                                               .kind = kind,
                                               .timestamp_ms = timestamp_ms,
                                               .epoch = BROKER_EPOCH_ANY};
    broker_offset_find(cursor->group->shares->core,
                       broker_partition_at(cursor->topic, cursor->part.index), &cursor->find);
}

void share_cursor_start(struct share_cursor *cursor, const struct group_settings *settings)
{
    int64_t reset = settings->share_auto_offset_reset;
    int64_t now_ms = core_wall_ms(cursor->group->shares->core);
    if (cursor->is_starting || cursor->is_writing)
        return;
    if (reset == BROKER_RESET_LATEST)
        start_find(cursor, BROKER_OFFSET_LATEST, 0);
    else if (reset == BROKER_RESET_EARLIEST)
        start_find(cursor, BROKER_OFFSET_EARLIEST, 0);
    else
        start_find(cursor, BROKER_OFFSET_TIMESTAMP, MAX(now_ms - reset, (int64_t)0));
}
