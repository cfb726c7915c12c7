// Checkpoints: a consistent cut of a log, made durable, then published; then its journal may go.
// SPDX-License-Identifier: Apache-2.0
//
// The cut is made when nothing of the log is in flight: all it speaks of is durable, and the first
// batch that enters the journal afterwards carries the partial block at the cut (rule 1), whether
// the checkpoint will be published or not. Then the segments are written, cut and synced, then
// their folder; then the catalogue learns of it; then the pieces are let go.
//
// Many checkpoints at a time share one syncfs: a sync of each file and each folder would take
// longer than all the rest. Fewer do not, since it also writes what other processes have not
// written yet. When it fails all their logs are offline, as after any failed sync.
#include <stdlib.h>

#include "lib/base/endian.h"
#include "lib/base/shrinkable.h"
#include "lib/base/text.h"
#include "store/log/tail_write.h"

/* A checkpoint has all producers, holes and aborted transactions of its log. No further one is
 * encoded while those in progress take this part of the memory. */
#define ENCODED_SHARE 64

struct log_publish {
    struct core_message message;
    struct catalogue_change change;
    struct store_log *log;
    struct text value;
    uint64_t lsn;         /* of the state that it speaks of, */
    int64_t segment_base; /* whose last segment this is */
    unsigned core;        /* the log's home */
    enum err err;
    bool is_forced; /* false if the log was forced only after the cut */
    uint8_t key[CHECKPOINT_KEY_SIZE];
};

struct slice checkpoint_key(const struct store_log_key *key, uint8_t out[CHECKPOINT_KEY_SIZE])
{
    out[0] = 'c';
    memcpy(out + 1, key->topic.bytes, sizeof(key->topic.bytes));
    le32_put(out + 17, key->partition);
    return slice_make(out, CHECKPOINT_KEY_SIZE);
}

bool checkpoint_key_read(struct slice bytes, struct store_log_key *out)
{
    uint8_t sentinel[CHECKPOINT_KEY_SIZE];
    if (bytes.size != CHECKPOINT_KEY_SIZE || bytes.data[0] != 'c' ||
        slice_equal(bytes, checkpoint_key(&CHECKPOINT_SENTINEL, sentinel)))
        return false;
    memcpy(out->topic.bytes, bytes.data + 1, sizeof(out->topic.bytes));
    out->partition = le32_get(bytes.data + 17);
    return true;
}

static bool has_memory(const struct log_core *home)
{
    const struct store *store = home->store;
    size_t size_max = reactor_budget(store->options.reactor)->size_max / ENCODED_SHARE;
    return home->checkpoint_bytes <=
           SHRINKABLE("store: encoded checkpoints", size_max, 256) / store->core_count;
}

static enum err publish_encode(struct store_log *log, struct log_publish *publish)
{
    enum err err = log_checkpoint_encode(log, &publish->value);
    log->home->checkpoint_bytes += publish->value.size;
    return err;
}

static void publish_free(struct log_core *home, struct log_publish *publish)
{
    if (!publish)
        return;
    CHECK(home->checkpoint_bytes >= publish->value.size);
    home->checkpoint_bytes -= publish->value.size;
    text_deinit(&publish->value);
    free(publish);
}

static void finish(struct store_log *log, enum err err)
{
    publish_free(log->home, log->checkpoint.publish);
    log->checkpoint.publish = NULL;
    log->checkpoint.state = LOG_CP_NONE;
    log->home->checkpoint_count--;
    log->home->is_filling |= err == ERR_OFFLINE && !log_is_offline(log);
    if (err != ERR_OK) {
        if (!log_is_offline(log) && log->checkpoint.pause_until_s == 0 &&
            log_failure_is_news(log->home, err))
            log_warn(log->store->logger, "store", "checkpoint failed log=%s error=%s",
                     log_name(&log->key).text, err_name(err));
        if (log->store->is_draining)
            list_remove(&log->pieces.live_node);
    }
    log->checkpoint.pause_until_s = err == ERR_OK ? 0 : log_now_s(log) + LOG_CHECKPOINT_PAUSE_S;
    log->home->pause_until_s = MAX(log->home->pause_until_s, log->checkpoint.pause_until_s);
    if (log->checkpoint.is_wanted_again && err == ERR_OK)
        checkpoint_queue(log);
    log->checkpoint.is_wanted_again = false;
    if (log->quiet.purpose == LOG_IS_TRUNCATED)
        log_truncate_stored(log, err);
    checkpoint_pump(log->home);
    log_mark_dirty(log);
    log_settle_check(log);
}

/* After a failure the journal's pressure would ask again at once, and again. */
static bool is_paused(const struct store_log *log)
{
    return log->checkpoint.pause_until_s > log_now_s(log) && !log->quiet.is_awaited &&
           !log->store->is_draining;
}

bool checkpoint_lacks_space(const struct store_log *log)
{
    return log_disk_is_full(log->store) && log->home->pause_until_s > log_now_s(log);
}

void checkpoint_queue(struct store_log *log)
{
    if (log_is_offline(log) || log->quiet.purpose == LOG_IS_DELETED || is_paused(log))
        return;
    if (log->checkpoint.state == LOG_CP_QUEUED && log->quiet.is_awaited)
        list_remove(&log->checkpoint.node);
    else if (log->checkpoint.state == LOG_CP_QUEUED || log->checkpoint.state == LOG_CP_CUT)
        return;
    else if (log->checkpoint.state != LOG_CP_NONE) {
        log->checkpoint.is_wanted_again = true;
        return;
    }
    log->checkpoint.state = LOG_CP_QUEUED;
    if (log->quiet.is_awaited) /* somebody waits for this one */
        list_push_front(&log->home->checkpoints, &log->checkpoint.node);
    else
        list_push_back(&log->home->checkpoints, &log->checkpoint.node);
    checkpoint_pump(log->home);
}

void checkpoint_cancel(struct store_log *log)
{
    enum log_checkpoint_state state = log->checkpoint.state;
    log->checkpoint.is_wanted_again = false;
    if (state != LOG_CP_QUEUED && state != LOG_CP_CUT)
        return;
    list_remove(&log->checkpoint.node);
    log->checkpoint.state = LOG_CP_NONE;
    if (state == LOG_CP_CUT) {
        log->home->checkpoint_count--;
        checkpoint_pump(log->home);
    }
}

static void abandon(struct log_core *home);

void checkpoint_pump(struct log_core *home)
{
    if (!has_memory(home))
        return; /* the end of a checkpoint calls again */
    list_splice_back(&home->deferred, &home->checkpoints);
    list_splice_back(&home->checkpoints, &home->deferred);
    if (checkpoint_is_late(home))
        abandon(home);
    bool is_calm = !home->is_pressed && !home->store->is_draining;
    unsigned count_max = is_calm ? SHRINKABLE("store: calm checkpoints", LOG_CHECKPOINT_CALM, 1)
                                 : LOG_CHECKPOINT_PARALLEL;
    if (list_empty(&home->checkpoints))
        home->is_pressed = false;
    while (home->checkpoint_count < count_max && !list_empty(&home->checkpoints)) {
        struct list *node = list_pop_front(&home->checkpoints);
        struct store_log *log = LIST_ENTRY(node, struct store_log, checkpoint.node);
        log->checkpoint.state = LOG_CP_CUT;
        home->checkpoint_count++;
        log_mark_dirty(log);
    }
}

bool checkpoint_is_late(const struct log_core *home)
{
    return home->is_draining && core_now_ns(home->core) >= home->drain_until_ns;
}

/* Those that wait for their turn: the journal holds what they would speak of. */
static void abandon(struct log_core *home)
{
    struct list *node;
    while ((node = list_pop_front(&home->checkpoints))) {
        struct store_log *log = LIST_ENTRY(node, struct store_log, checkpoint.node);
        log->checkpoint.state = LOG_CP_NONE;
        log_settle_check(log);
    }
}

void checkpoint_cut(struct store_log *log)
{
    CHECK(log->commit.inflight_count == 0 && !log->job && log->state == LOG_OPEN); /* invariant 4 */
    bool is_new = log->commit.lsn != log->checkpoint.lsn || log->pieces.count > 0;
    if (log_is_offline(log) || !(is_new || log->checkpoint.is_forced)) {
        finish(log, log_is_offline(log) ? ERR_OFFLINE : ERR_OK);
        return;
    }
    if (!has_memory(log->home)) {
        log->checkpoint.state = LOG_CP_QUEUED;
        log->home->checkpoint_count--;
        list_push_back(&log->home->deferred, &log->checkpoint.node);
        return;
    }
    struct log_publish *publish = calloc(1, sizeof(*publish));
    log->checkpoint.publish = publish;
    enum err err = publish ? tail_block_sync(log) : ERR_NO_MEMORY;
    if (publish)
        text_init(&publish->value);
    if (err == ERR_OK)
        err = publish_encode(log, publish);
    if (err != ERR_OK) {
        finish(log, err);
        return;
    }
    publish->log = log;
    publish->lsn = log->commit.lsn;
    publish->segment_base = log->place.segment_base;
    publish->is_forced = log->checkpoint.is_forced;
    log->commit.must_carry = (log->place.size & (LOG_BLOCK_SIZE - 1)) != 0;
    log->checkpoint.state = LOG_CP_WRITE;
    /* for lack of memory: then write-behind may have begun instead, which ends no checkpoint */
    if (!tail_write_start(log, true))
        finish(log, ERR_NO_MEMORY);
}

void checkpoint_replace(struct store_log *log)
{
    CHECK(log_activity(log) >= LOG_IDLE);
    struct log_publish *publish = calloc(1, sizeof(*publish));
    log->checkpoint.publish = publish;
    log->home->checkpoint_count++;
    enum err err = publish ? ERR_OK : ERR_NO_MEMORY;
    if (publish) {
        text_init(&publish->value);
        err = publish_encode(log, publish);
        publish->log = log;
        publish->lsn = log->commit.lsn;
        publish->segment_base = log->place.segment_base;
    }
    checkpoint_written(log, err);
}

/* --- one sync for many --- */

static void group_run(struct core_work *work)
{
    struct checkpoint_group *group = CONTAINER_OF(work, struct checkpoint_group, work);
    struct os *os = core_os(work->core);
    int error = os->ops->syncfs(os, group->dir_fd);
    group->err = error < 0 ? err_from_errno(-error) : ERR_OK;
}

static void group_done(struct core *core, struct core_work *work);

/* When the writes that are on their way have come, or enough of them. */
static void group_start(struct log_core *home)
{
    struct checkpoint_group *group = &home->group;
    if (group->in_flight || group->waiting_count == 0 ||
        (group->writing_count > 0 && group->waiting_count < LOG_GROUP_COUNT_MAX))
        return;
    list_splice_back(&group->syncing, &group->waiting);
    group->waiting_count = 0;
    group->in_flight = true;
    group->work.run = group_run;
    group->work.done = group_done;
    core_work_submit(home->core, CORE_LANE_BULK, &group->work);
}

static void group_done(struct core *core, struct core_work *work)
{
    struct checkpoint_group *group = CONTAINER_OF(work, struct checkpoint_group, work);
    struct log_core *home = CONTAINER_OF(group, struct log_core, group);
    struct list done, *node;
    list_init(&done);
    list_splice_back(&done, &group->syncing);
    group->in_flight = false;
    while ((node = list_pop_front(&done))) {
        struct tail_write *write = LIST_ENTRY(node, struct tail_write, node);
        write->job.err = group->err;
        write->job.is_sync_failed = group->err != ERR_OK;
        tail_write_finish(write);
    }
    group_start(home);
}

bool checkpoint_group_join(struct log_core *home)
{
    unsigned count_min = home->store->options.sync_together_min;
    if (home->checkpoint_count < (count_min ? count_min : LOG_GROUP_COUNT_MIN))
        return false;
    home->group.writing_count++;
    return true;
}

void checkpoint_group_add(struct tail_write *write)
{
    struct log_core *home = write->job.log->home;
    home->group.writing_count--;
    if (write->job.err == ERR_OK) {
        list_push_back(&home->group.waiting, &write->node);
        home->group.waiting_count++;
    } else {
        tail_write_finish(write);
    }
    group_start(home);
}

/* --- publishing --- */

static void publish_back(struct core *core, struct core_message *message)
{
    struct log_publish *publish = CONTAINER_OF(message, struct log_publish, message);
    struct store_log *log = publish->log;
    enum err err = publish->err;
    log->home->job_count--;
    if (err == ERR_OK) {
        /* Invariant 3: checkpoints advance, and cover only durable entries. */
        CHECK(log->checkpoint.lsn <= publish->lsn && publish->lsn <= log->commit.lsn);
        log->checkpoint.lsn = publish->lsn;
        log->checkpoint.segment_base = publish->segment_base;
        if (publish->is_forced)
            log->checkpoint.is_forced = false;
        log_pieces_release(log, publish->lsn);
        log_retain_unlink(log);
    }
    finish(log, err);
    if (err == ERR_OK)
        log_wake_undo(log);
}

static void publish_put(struct catalogue_change *change, enum err err)
{
    struct log_publish *publish = CONTAINER_OF(change, struct log_publish, change);
    struct store *store = publish->log->store;
    publish->err = err;
    publish->message.run = publish_back;
    core_send(store->cores[0].core, publish->core, &publish->message);
}

static void publish_run(struct core *core, struct core_message *message)
{
    struct log_publish *publish = CONTAINER_OF(message, struct log_publish, message);
    catalogue_put(publish->log->store->catalogue, &publish->change);
}

void checkpoint_written(struct store_log *log, enum err err)
{
    if (err != ERR_OK) {
        finish(log, err);
        return;
    }
    struct log_publish *publish = log->checkpoint.publish;
    publish->change.key = checkpoint_key(&log->key, publish->key);
    publish->change.value = text_slice(&publish->value);
    publish->change.done = publish_put;
    publish->core = core_id(log->home->core);
    publish->message.run = publish_run;
    log->checkpoint.state = LOG_CP_PUBLISH;
    log->home->job_count++;
    core_send(log->home->core, 0, &publish->message);
}
