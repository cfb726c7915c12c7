// Writes the records that a share group has given up to its dead-letter topic. KIP-1191.
// SPDX-License-Identifier: Apache-2.0
//
// A cursor writes one batch at a time: its offsets become durable as ARCHIVING, their dead letters
// are appended, and the offsets become DEAD. That last write of the state starts the next batch.
// After a crash or a change of leader, the ARCHIVING offsets are written again.
//
// As in Kafka, a topic that does not take the letters does not stop the group: the offsets are
// logged and become DEAD, at once if the settings are wrong, and otherwise after some attempts.
#include <inttypes.h>
#include <stdlib.h>

#include "broker/account.h"
#include "broker/derived.h"
#include "broker/features.h"
#include "lib/base/shrinkable.h"
#include "lib/base/units.h"
#include "lib/reactor/core_work.h"
#include "state/share/share_state.h"

#define NO_TIMESTAMP  (-1)
#define ATTEMPTS_MAX  5
#define PAUSE_MS      1000 /* doubles with each failed attempt */
#define READ_SIZE_MAX SHRINKABLE("share: read of dead letters", (size_t)1 << 20, 128)

struct share_letters {
    struct share_cursor *cursor;
    size_t size;            /* charged to the budget */
    struct share_wait wait; /* for the state that has the runs */
    struct core_timer timer;
    unsigned failure_count;
    unsigned read_failure_count;
    bool is_undated;                   /* the topic has refused this node's time */
    struct arena arena;                /* for the names of one attempt */
    const struct broker_topic *target; /* a reference; may be NULL */
    union {
        struct broker_topic_create create;
        struct broker_read read;
        struct broker_append append;
    };
    struct core_work work;
    enum err build_err;
    struct share_letter_batch batch;
    struct share_letter_run runs[];
};

static void attempt_start(struct share_letters *letters);

static struct core *core_of(const struct share_letters *letters)
{
    return letters->cursor->group->shares->core;
}

static int64_t runs_next(const struct share_letters *letters)
{
    return letters->runs[letters->batch.run_count - 1].next;
}

void share_dead_letter_apply(struct share_cursor *cursor, const struct group_settings *settings)
{
    const struct core *core = cursor->group->shares->core;
    cursor->cursor.count_max = (int16_t)settings->share_delivery_count_limit;
    cursor->cursor.has_dead_letters =
        settings->dead_letter_topic[0] && broker_features_has(core, BROKER_FEATURE_DEAD_LETTERS);
}

void share_dead_letter_refresh(struct share_cursor *cursor)
{
    share_dead_letter_apply(cursor, share_coordinator_settings(cursor->group));
}

/* Returns the cursor's topic, or NULL unless this node serves the cursor. */
static const struct broker_topic *source_find(const struct share_cursor *cursor)
{
    const struct shares *shares = cursor->group->shares;
    const struct broker_topic *topic = share_coordinator_topic(shares, &cursor->part.topic);
    const struct broker_partition *partition =
        topic ? broker_partition_at(topic, cursor->part.index) : NULL;
    if (!partition || !cursor->is_ready || shares->is_draining)
        return NULL;
    bool is_stale =
        cursor->topic && broker_partition_at(cursor->topic, cursor->part.index) != partition;
    return is_stale ? NULL : topic;
}

bool share_dead_letter_is_due(const struct share_cursor *cursor)
{
    return !cursor->letters && share_cursor_archiving_count(&cursor->cursor) > 0 &&
           source_find(cursor);
}

/* --- the end of an attempt -------------------------------------------------------------------- */

void share_dead_letter_free(struct share_cursor *cursor)
{
    struct share_letters *letters = cursor->letters;
    if (!letters)
        return;
    core_timer_cancel(core_of(letters), &letters->timer);
    if (letters->target)
        broker_topic_unref(letters->target);
    arena_deinit(&letters->arena);
    budget_release(cursor->group->shares->budget, letters->size);
    free(letters);
    cursor->letters = NULL;
}

/* The offsets of the runs before next become DEAD. The others are left for a later batch. */
static void letters_end(struct share_letters *letters, int64_t next)
{
    struct share_cursor *cursor = letters->cursor;
    enum err err = ERR_OK;
    bool is_changed = cursor->is_ready && next > letters->runs[0].first;
    for (size_t i = 0; is_changed && !err && i < letters->batch.run_count; i++)
        if (letters->runs[i].first < next)
            err = share_cursor_archive(&cursor->cursor, letters->runs[i].first,
                                       MIN(letters->runs[i].next, next));
    share_dead_letter_free(cursor);
    if (is_changed)
        share_cursor_write(cursor, NULL);
    share_cursor_settle(cursor);
    share_coordinator_tidy(cursor->group);
    share_cursor_wake(cursor);
}

static void letters_warn(const struct share_letters *letters, const char *what, const char *why,
                         int64_t next)
{
    const struct share_cursor *cursor = letters->cursor;
    const struct broker_topic *topic =
        share_coordinator_topic(cursor->group->shares, &cursor->part.topic);
    struct slice name = topic ? topic->name : SLICE_LITERAL("");
    log_warn(core_logger(core_of(letters)), "broker",
             "%s: %s group=%.*s topic=%.*s partition=%d first_offset=%" PRId64
             " last_offset=%" PRId64,
             what, why, (int)MIN(cursor->group->id.size, (size_t)200),
             (const char *)cursor->group->id.data, (int)name.size, (const char *)name.data,
             cursor->part.index, letters->runs[0].first, next - 1);
}

static void letters_drop(struct share_letters *letters, const char *why)
{
    int64_t next = runs_next(letters);
    letters_warn(letters, "skipped records without dead letters", why, next);
    letters_end(letters, next);
}

static void attempt_pause(struct share_letters *letters, unsigned doublings)
{
    struct core *core = core_of(letters);
    core_timer_set(core, &letters->timer,
                   core_now_ns(core) + ((uint64_t)PAUSE_MS << doublings) * NS_PER_MS);
}

/* A shortage or a stop of this node does not count as a failed attempt. */
static void attempt_fail(struct share_letters *letters, enum err err, const char *why)
{
    if (err == ERR_NO_MEMORY || err == ERR_DISK_FULL || err == ERR_CLOSED)
        attempt_pause(letters, 0);
    else if (++letters->failure_count < ATTEMPTS_MAX)
        attempt_pause(letters, letters->failure_count - 1);
    else
        letters_drop(letters, why && why[0] ? why : broker_append_internal_text(err));
}

static void attempt_timer(struct core *core, struct core_timer *timer)
{
    attempt_start(CONTAINER_OF(timer, struct share_letters, timer));
}

/* --- the batch -------------------------------------------------------------------------------- */

static void batch_end(struct share_letters *letters)
{
    if (letters->batch.bare_count > 0)
        letters_warn(letters, "wrote dead letters without key and value",
                     "the records are deleted, unreadable or too large", letters->batch.next);
    if (letters->batch.keyless_count > 0)
        letters_warn(letters, "skipped records without dead letters",
                     "a compacted topic takes only the letters with a key", letters->batch.next);
    letters_end(letters, letters->batch.next);
}

static void append_done(struct broker_call *call)
{
    struct share_letters *letters = CONTAINER_OF(call, struct share_letters, append.call);
    free(letters->append.faults);
    if (call->err == ERR_TIMESTAMP && !letters->is_undated) {
        letters_warn(letters, "writing dead letters without a timestamp",
                     "the topic refuses the time of this node's clock", letters->batch.next);
        letters->is_undated = true;
        attempt_start(letters);
    } else if (call->err == ERR_RECORD_INVALID || call->err == ERR_TIMESTAMP ||
               call->err == ERR_ACCESS) {
        letters_drop(letters, call->diag.text[0] ? call->diag.text : err_text(call->err));
    } else if (call->err) {
        attempt_fail(letters, call->err, call->diag.text);
    } else {
        batch_end(letters);
    }
}

static enum err append_start(struct share_letters *letters)
{
    struct core *core = core_of(letters);
    struct build *build = &letters->batch.build;
    size_t size = build_size(build);
    struct buf *buf = buf_pool_get(core_buffers(core), size);
    if (!buf)
        return ERR_NO_MEMORY;
    build_write(build, buf->data);
    batch_seal(buf->data, size);
    letters->append = (struct broker_append){.call.done = append_done,
                                             .batch = {buf, 0, (uint32_t)size},
                                             .acks_all = true,
                                             .may_forward = true};
    uint32_t partition = (uint32_t)letters->batch.partition % letters->target->partition_count;
    broker_append(core, letters->target, (int32_t)partition, &letters->append);
    buf_unref(buf);
    return ERR_OK;
}

static void build_run(struct core_work *work)
{
    struct share_letters *letters = CONTAINER_OF(work, struct share_letters, work);
    letters->build_err = share_dead_letter_batch_build(&letters->batch);
}

static void build_done(struct core *core, struct core_work *work)
{
    struct share_letters *letters = CONTAINER_OF(work, struct share_letters, work);
    if (letters->batch.records)
        broker_read_release(&letters->read);
    bool is_empty = letters->batch.build.records.size == 0;
    enum err err = letters->build_err || is_empty ? letters->build_err : append_start(letters);
    build_deinit(&letters->batch.build);
    if (err == ERR_TOO_LARGE)
        letters_drop(letters, "the headers exceed max.message.bytes of the dead-letter topic");
    else if (err)
        attempt_fail(letters, err, NULL);
    else if (is_empty)
        batch_end(letters);
    broker_release(core);
}

/* The caller holds the broker, so that the cursor outlives the work. */
static void build_start(struct share_letters *letters, const struct store_read *records,
                        int64_t limit)
{
    letters->batch.records = records;
    letters->batch.limit = limit;
    letters->batch.timestamp_ms =
        letters->is_undated ? NO_TIMESTAMP : core_wall_ms(core_of(letters));
    letters->batch.size_max = (size_t)letters->target->config->max_message_bytes;
    letters->batch.needs_key = strstr(letters->target->config->cleanup_policy, "compact") != NULL;
    letters->work = (struct core_work){.run = build_run, .done = build_done};
    core_work_submit_large(core_of(letters), CORE_LANE_COMPUTE, &letters->work);
}

static void read_done(struct broker_call *call)
{
    struct share_letters *letters = CONTAINER_OF(call, struct share_letters, read.call);
    const struct broker_read *read = &letters->read;
    int64_t limit = call->err == ERR_OUT_OF_RANGE ? read->log_start : read->store.offset_next;
    bool is_lost = call->err == ERR_OUT_OF_RANGE || call->err == ERR_CORRUPT;
    if (!call->err && limit <= read->offset) { /* a new leader's high watermark may lag */
        broker_read_release(&letters->read);
        call->err = ERR_AGAIN;
    }
    if (!call->err) {
        build_start(letters, &read->store, limit);
    } else if (is_lost || ++letters->read_failure_count >= ATTEMPTS_MAX) {
        limit = is_lost ? MAX(limit, read->offset + 1) : runs_next(letters);
        letters_warn(letters, "writing dead letters without key and value", err_text(call->err),
                     limit);
        build_start(letters, NULL, limit);
    } else {
        attempt_pause(letters, letters->read_failure_count - 1);
        broker_release(core_of(letters));
    }
}

static void batch_start(struct share_letters *letters, const struct broker_topic *source,
                        bool is_copy)
{
    struct core *core = core_of(letters);
    uint8_t memory[BROKER_TOPIC_NAME_SIZE_MAX];
    letters->batch.topic =
        arena_copy(&letters->arena, broker_account_topic_plain(source->name, memory));
    if (!letters->batch.topic.data) {
        attempt_fail(letters, ERR_NO_MEMORY, NULL);
        return;
    }
    broker_hold(core);
    if (is_copy && broker_derived_is_protected(core, source->name)) { /* invariant 5 */
        letters_warn(letters, "writing dead letters without key and value",
                     "a mask covers the topic", runs_next(letters));
        is_copy = false;
    }
    if (!is_copy) {
        build_start(letters, NULL, INT64_MAX);
        return;
    }
    letters->read = (struct broker_read){.call.done = read_done,
                                         .offset = letters->runs[0].first,
                                         .epoch = BROKER_EPOCH_ANY,
                                         .size_max = READ_SIZE_MAX,
                                         .want_one = true,
                                         .want_memory = true};
    broker_read(core, broker_partition_at(source, letters->batch.partition), &letters->read);
}

/* --- the topic -------------------------------------------------------------------------------- */

static void create_done(struct broker_call *call)
{
    struct share_letters *letters = CONTAINER_OF(call, struct share_letters, create.call);
    if (broker_topic_find(core_of(letters), BROKER_SCOPE_CLUSTER, letters->create.name))
        attempt_start(letters);
    else
        attempt_fail(letters, call->err ? call->err : ERR_TIMEOUT, call->diag.text);
}

static void create_start(struct share_letters *letters, struct slice name)
{
    static const struct broker_setting_pair settings[] = {
        {SLICE_LITERAL("errors.deadletterqueue.group.enable"), SLICE_LITERAL("true")},
        {SLICE_LITERAL("message.timestamp.type"), SLICE_LITERAL("CreateTime")},
    };
    letters->create = (struct broker_topic_create){.call.done = create_done,
                                                   .scope = BROKER_SCOPE_CLUSTER,
                                                   .name = name,
                                                   .partition_count = -1,
                                                   .replication_factor = -1,
                                                   .settings = settings,
                                                   .setting_count = COUNT_OF(settings),
                                                   .is_by_node = true};
    broker_topic_create(core_of(letters), &letters->create);
}

/* Returns the stored name of a topic in the group's account, or null if out of memory. */
static struct slice stored_name(struct share_letters *letters, const char *name)
{
    struct slice id = letters->cursor->group->id;
    struct slice plain = arena_copy(&letters->arena, slice_text(name));
    struct broker_account account;
    if (broker_account_has_id(NULL, id))
        return plain;
    uint8_t *memory = arena_alloc(&letters->arena, id.size);
    return memory && broker_account_init(&account, broker_account_of(id, memory), &letters->arena)
               ? broker_account_topic(&account, plain, &letters->arena)
               : SLICE_NULL;
}

/* Returns why the topic, which may not exist, cannot take the letters, or NULL. */
static const char *target_refusal(const struct share_letters *letters, const char *name)
{
    const struct broker_settings *settings = broker_settings_now(core_of(letters));
    if (!name[0])
        return "the group has no dead-letter topic";
    if (strncmp(name, "__", 2) == 0)
        return "the name of the dead-letter topic starts with __";
    if (strncmp(name, settings->dead_letter_prefix, strlen(settings->dead_letter_prefix)) != 0)
        return "the name of the dead-letter topic lacks errors.deadletterqueue.topic.name.prefix";
    if (!letters->target && !settings->dead_letter_auto_create)
        return "the dead-letter topic does not exist";
    if (letters->target && !letters->target->config->takes_dead_letters)
        return "the dead-letter topic lacks errors.deadletterqueue.group.enable=true";
    return NULL;
}

static void attempt_start(struct share_letters *letters)
{
    struct core *core = core_of(letters);
    const struct broker_topic *source = source_find(letters->cursor);
    struct group_settings settings;
    if (!source) {
        letters_end(letters, 0);
        return;
    }
    settings = *share_coordinator_settings(letters->cursor->group);
    arena_reset(&letters->arena);
    struct slice name = stored_name(letters, settings.dead_letter_topic);
    if (!name.data && settings.dead_letter_topic[0]) {
        attempt_fail(letters, ERR_NO_MEMORY, NULL);
        return;
    }
    const struct broker_topic *target = broker_topic_find(core, BROKER_SCOPE_CLUSTER, name);
    if (letters->target)
        broker_topic_unref(letters->target);
    letters->target = target ? broker_topic_ref(target) : NULL;
    const char *refusal = target_refusal(letters, settings.dead_letter_topic);
    if (!refusal && !broker_account_is_shared(letters->cursor->group->id, source->name))
        refusal = "the topic belongs to another account"; /* invariant 5 */
    if (refusal)
        letters_drop(letters, refusal);
    else if (target)
        batch_start(letters, source, settings.dead_letter_copy);
    else
        create_start(letters, name);
}

/* --- the start -------------------------------------------------------------------------------- */

static void state_written(struct share_wait *wait, enum err err)
{
    struct share_letters *letters = wait->arg;
    /* The cursor is in the middle of completing its write, so the attempt starts from the timer. */
    if (err)
        share_dead_letter_free(letters->cursor);
    else
        core_timer_set(core_of(letters), &letters->timer, core_now_ns(core_of(letters)));
}

static struct share_letters *letters_new(struct share_cursor *cursor, size_t run_count)
{
    struct budget *budget = cursor->group->shares->budget;
    size_t size = sizeof(struct share_letters) + run_count * sizeof(struct share_letter_run);
    if (!budget_charge(budget, size))
        return NULL;
    struct share_letters *letters = calloc(1, size);
    if (!letters) {
        budget_release(budget, size);
        return NULL;
    }
    letters->cursor = cursor;
    letters->size = size;
    letters->wait = (struct share_wait){.done = state_written, .arg = letters};
    letters->batch =
        (struct share_letter_batch){.group = broker_account_id_plain(cursor->group->id),
                                    .partition = cursor->part.index,
                                    .runs = letters->runs};
    core_timer_init(&letters->timer, attempt_timer);
    arena_init(&letters->arena, 0);
    for (size_t i = 0; i < cursor->cursor.run_count; i++) {
        const struct cursor_run *run = &cursor->cursor.runs[i];
        if (run->state == CURSOR_ARCHIVING)
            letters->runs[letters->batch.run_count++] =
                (struct share_letter_run){run->first, run->next, run->count, run->is_rejected};
    }
    CHECK(letters->batch.run_count == run_count);
    return letters;
}

void share_dead_letter_prepare(struct share_cursor *cursor)
{
    size_t run_count = share_cursor_archiving_count(&cursor->cursor);
    if (run_count == 0)
        return;
    /* Without memory, share_cursor_settle() has arranged another write. */
    if (!cursor->letters && (cursor->letters = letters_new(cursor, run_count)))
        list_push_back(&cursor->answers, &cursor->letters->wait.node);
    if (!broker_features_has(cursor->group->shares->core, BROKER_FEATURE_DEAD_LETTERS)) {
        enum err err = share_cursor_archive(&cursor->cursor, 0, INT64_MAX);
        CHECK(!err && share_cursor_archiving_count(&cursor->cursor) == 0); /* invariant 6 */
    }
}
