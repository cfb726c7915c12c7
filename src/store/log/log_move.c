// Logs that leave: to another core, or for ever.
// SPDX-License-Identifier: Apache-2.0
//
// The catalogue notes that a log is gone before its folder is touched, and forgets it when the
// folder is gone for good: so the next start knows whose remains it may remove. A folder of which
// the catalogue knows nothing is not ours to delete.
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/base/text.h"
#include "store/log/log.h"

/* The end of a log that nobody has any more: the note in the catalogue, the folder, the note. */
struct log_removal {
    struct core_work work;
    struct core_message message;
    struct catalogue_change change;
    struct list node; /* home->removals, then store->removals */
    struct store *store;
    struct log_core *home;
    bool is_gone;             /* out: the folder */
    bool has_failed;          /* it waits in home->removals for log_move_retry() */
    bool is_repeated;         /* it stays there while the catalogue has the note */
    bool keeps_files;         /* the folder is renamed */
    struct log_piece *pieces; /* of the log: they go once the catalogue has the note */
    uint32_t piece_count;
    store_done_fn done;
    void *arg;
    enum err err;
    uint8_t key[CHECKPOINT_KEY_SIZE];
    char **paths;
    size_t path_count;
    char *dir;
};

static void memory_drop(struct store_log *log)
{
    uint64_t before = log->tail.cached_bytes;
    while (tail_drop_front(log))
        ;
    tail_cache_account(log, before);
    segment_close_all(log);
}

static void detached(struct store_log *log)
{
    store_done_fn done = log->quiet.done;
    enum err err = log_is_offline(log) ? ERR_OFFLINE : ERR_OK;
    if (err == ERR_OK && log->pieces.count > 0)
        err = ERR_BUSY; /* no checkpoint was possible */
    log->quiet.is_awaited = false;
    if (err == ERR_OK) {
        memory_drop(log);
        list_remove(&log->commit.dirty_node);
        list_remove(&log->commit.finished_node);
        log->commit.is_dirty = log->commit.is_finished = false;
        list_remove(&log->pieces.live_node);
        list_remove(&log->all_node);
        log_turn_remove(log);
        log_tier_forget(log);
        scrub_forget(log);
        log->home = NULL;
    } else {
        log->quiet.purpose = LOG_STAYS;
        log_refuses_update(log);
    }
    done(log->quiet.arg, err);
}

static void quiet_begin(struct store_log *log, struct log_quiet quiet)
{
    CHECK(!log->quiet.is_awaited);
    log->quiet = quiet;
    log->quiet.is_awaited = true;
    log_refuses_update(log);
}

void log_quiet(struct store_log *log, struct log_quiet quiet)
{
    quiet_begin(log, quiet);
    if (!list_empty(&log->commit.queue)) /* its commit may be delayed */
        log_mark_dirty(log);
    compact_cancel(log);
    checkpoint_queue(log);
    log_mark_finished(log);
}

void store_log_detach(struct store_log *log, store_done_fn done, void *arg)
{
    log_quiet(log, (struct log_quiet){.purpose = LOG_MOVES, .done = done, .arg = arg});
}

void store_log_attach(struct store_log *log, struct core *core)
{
    CHECK(!log->home);
    log->quiet.purpose = LOG_STAYS;
    log_refuses_update(log);
    log->home = log_core_of(log->store, core);
    list_push_back(&log->home->all, &log->all_node);
    log_turn_add(log);
    log_tier_notice(log);
}

/* --- deletion --- */

static void removal_found(void *arg, const char *name, bool is_directory)
{
    struct log_removal *removal = arg;
    size_t size = strlen(removal->dir) + strlen(name) + 2;
    char *path = malloc(size);
    char **grown = realloc(removal->paths, (removal->path_count + 1) * sizeof(char *));
    if (grown)
        removal->paths = grown;
    if (!path || !grown || is_directory) {
        free(path);
        return;
    }
    (void)snprintf(path, size, "%s/%s", removal->dir, name);
    removal->paths[removal->path_count++] = path;
}

static bool removal_rename(const struct log_removal *removal)
{
    struct os *os = removal->store->os;
    struct text path;
    text_init(&path);
    text_add_format(&path, "%s/" STORE_STRAY_FOLDER, removal->store->dir);
    int error = path.failed ? -ENOMEM : os->ops->mkdir(os, path.data);
    text_add_format(&path, "%s.%lld", strrchr(removal->dir, '/'), (long long)os->ops->wall_ms(os));
    if (error == 0)
        error = path.failed ? -ENOMEM : os->ops->rename(os, removal->dir, path.data);
    text_deinit(&path);
    if (error < 0 && error != -ENOENT)
        log_warn(removal->store->logger, "store",
                 "cannot set a log directory aside dir=%s error=%s", removal->dir,
                 err_name(err_from_errno(-error)));
    return error == 0;
}

/* What stays is removed at the next start: a stop need not wait for that. */
static void removal_run(struct core_work *work)
{
    struct log_removal *removal = CONTAINER_OF(work, struct log_removal, work);
    struct os *os = removal->store->os;
    removal->is_gone = removal->keeps_files && removal_rename(removal);
    if (removal->is_gone)
        return;
    int error = os->ops->list(os, removal->dir, removal_found, removal);
    removal->is_gone = error == -ENOENT;
    if (removal->is_gone)
        return;
    for (size_t i = 0; i < removal->path_count; i++) {
        if (removal->store->is_draining)
            return;
        int gone = os->ops->unlink(os, removal->paths[i]);
        error = error < 0 ? error : gone;
    }
    if (error == 0)
        error = os->ops->rmdir(os, removal->dir);
    removal->is_gone = error == 0;
    if (error < 0)
        log_warn(removal->store->logger, "store", "cannot remove a log directory dir=%s error=%s",
                 removal->dir, err_name(err_from_errno(-error)));
}

static void removal_free(struct log_removal *removal)
{
    for (size_t i = 0; i < removal->path_count; i++)
        free(removal->paths[i]);
    free(removal->paths);
    free(removal->pieces);
    free(removal->dir);
    free(removal);
}

/* The catalogue still has the key, which no other log can use until the removal is repeated. */
static void removal_park(struct log_removal *removal)
{
    while (removal->path_count > 0)
        free(removal->paths[--removal->path_count]);
    removal->has_failed = true;
    removal->piece_count = 0;
    removal->done = NULL;
    list_push_back(&removal->home->removals, &removal->node);
}

static void removal_end(struct core *core, struct core_message *message)
{
    struct log_removal *removal = CONTAINER_OF(message, struct log_removal, message);
    removal->home->job_count--;
    core_task_post(core, &removal->home->finish_task);
    if (removal->is_gone && removal->err == ERR_OK)
        removal_free(removal);
    else
        removal_park(removal);
}

/* --- on core 0: the notes of folders that are gone, after one sync of logs/ for many --- */

static void note_done(struct catalogue_change *change, enum err err)
{
    struct log_removal *removal = CONTAINER_OF(change, struct log_removal, change);
    removal->err = err;
    removal->message.run = removal_end;
    core_send(removal->store->cores[0].core, core_id(removal->home->core), &removal->message);
}

static void notes_sync(struct core_work *work)
{
    struct log_removals *removals = CONTAINER_OF(work, struct log_removals, work);
    struct os *os = core_os(work->core);
    removals->is_durable = os->ops->fsync(os, removals->dir_fd) == 0;
}

static void notes_start(struct store *store);

static void notes_synced(struct core *core, struct core_work *work)
{
    struct log_removals *removals = CONTAINER_OF(work, struct log_removals, work);
    struct store *store = CONTAINER_OF(removals, struct store, removals);
    struct list *node;
    removals->in_flight = false;
    while ((node = list_pop_front(&removals->syncing))) {
        struct log_removal *removal = LIST_ENTRY(node, struct log_removal, node);
        CHECK(removal->is_gone); /* store's invariant 1: the entry goes after the directory */
        removal->change.value = SLICE_NULL;
        removal->change.done = note_done;
        if (removals->is_durable)
            catalogue_put(store->catalogue, &removal->change);
        else
            note_done(&removal->change, ERR_IO);
    }
    notes_start(store);
}

static void notes_start(struct store *store)
{
    struct log_removals *removals = &store->removals;
    if (removals->in_flight || list_empty(&removals->waiting))
        return;
    list_splice_back(&removals->syncing, &removals->waiting);
    removals->in_flight = true;
    removals->dir_fd = store->cores[0].group.dir_fd;
    removals->work.run = notes_sync;
    removals->work.done = notes_synced;
    core_work_submit(store->cores[0].core, CORE_LANE_BULK, &removals->work);
}

static void note_forget(struct core *core, struct core_message *message)
{
    struct log_removal *removal = CONTAINER_OF(message, struct log_removal, message);
    list_push_back(&removal->store->removals.waiting, &removal->node);
    notes_start(removal->store);
}

/* --- on the log's core --- */

static void removal_next(struct log_core *home);

static void removal_done(struct core *core, struct core_work *work)
{
    struct log_removal *removal = CONTAINER_OF(work, struct log_removal, work);
    struct log_core *home = removal->home;
    home->is_removing = false;
    removal->message.run = removal->is_gone ? note_forget : removal_end;
    core_send(core, removal->is_gone ? 0 : core_id(core), &removal->message);
    removal_next(home);
}

/* One folder at a time: clients' reads use the same helpers. */
static void removal_next(struct log_core *home)
{
    if (home->is_removing || home->store->is_closing || home->store->is_draining)
        return;
    struct list *node = list_first(&home->removals);
    struct log_removal *removal = node ? LIST_ENTRY(node, struct log_removal, node) : NULL;
    if (!removal || removal->has_failed)
        return;
    list_remove(node);
    home->is_removing = true;
    home->job_count++;
    removal->work.run = removal_run;
    removal->work.done = removal_done;
    log_unlink_submit(home, &removal->work);
}

/* The failed removals stay at the end of the list. */
static void removal_queue(struct log_removal *removal)
{
    struct list *before = &removal->home->removals;
    while (before->prev != &removal->home->removals &&
           LIST_ENTRY(before->prev, struct log_removal, node)->has_failed)
        before = before->prev;
    list_push_back(before, &removal->node);
    removal_next(removal->home);
}

void log_move_forget(struct log_core *home)
{
    struct list *node;
    while ((node = list_pop_front(&home->removals))) {
        struct log_removal *removal = LIST_ENTRY(node, struct log_removal, node);
        if (!removal->is_repeated)
            removal_free(removal);
    }
}

static void removal_back(struct core *core, struct core_message *message)
{
    struct log_removal *removal = CONTAINER_OF(message, struct log_removal, message);
    struct log_core *home = removal->home;
    enum err err = removal->err;
    list_remove(&removal->node);
    removal->has_failed = removal->is_repeated = false;
    for (uint32_t i = 0; i < removal->piece_count; i++) {
        if (err == ERR_OK)
            journal_piece_unref(removal->pieces[i].piece);
        else /* the catalogue still speaks of it */
            journal_piece_keep(removal->pieces[i].piece);
    }
    home->job_count--;
    if (removal->done)
        removal->done(removal->arg, err);
    if (err == ERR_OK)
        removal_queue(removal);
    else
        removal_park(removal);
    core_task_post(core, &home->finish_task);
}

static void removal_put(struct catalogue_change *change, enum err err)
{
    struct log_removal *removal = CONTAINER_OF(change, struct log_removal, change);
    removal->err = err;
    removal->message.run = removal_back;
    core_send(removal->store->cores[0].core, core_id(removal->home->core), &removal->message);
}

static void removal_start(struct core *core, struct core_message *message)
{
    struct log_removal *removal = CONTAINER_OF(message, struct log_removal, message);
    catalogue_put(removal->store->catalogue, &removal->change);
}

static void removal_send(struct log_removal *removal)
{
    removal->change.value = SLICE_LITERAL(CHECKPOINT_GONE);
    removal->change.done = removal_put;
    removal->message.run = removal_start;
    removal->home->job_count++;
    core_send(removal->home->core, 0, &removal->message);
}

bool log_move_retry(struct log_core *home, const struct store_log_key *key)
{
    uint8_t bytes[CHECKPOINT_KEY_SIZE];
    struct slice wanted = checkpoint_key(key, bytes);
    list_for_each (node, &home->removals) {
        struct log_removal *removal = LIST_ENTRY(node, struct log_removal, node);
        if (!removal->has_failed || !slice_equal(slice_make(removal->key, wanted.size), wanted))
            continue;
        if (!removal->is_repeated)
            removal_send(removal);
        removal->is_repeated = true;
        return true;
    }
    return false;
}

static struct log_removal *removal_new(struct log_core *home, const struct store_log_key *key)
{
    struct log_removal *removal = calloc(1, sizeof(*removal));
    if (!removal)
        return NULL;
    struct log_name name = log_name(key);
    size_t size = strlen(home->store->dir) + strlen(name.text) + sizeof("/logs/");
    removal->store = home->store;
    removal->home = home;
    list_init(&removal->node);
    removal->dir = malloc(size);
    if (!removal->dir) {
        free(removal);
        return NULL;
    }
    (void)snprintf(removal->dir, size, "%s/logs/%s", home->store->dir, name.text);
    removal->change.key = checkpoint_key(key, removal->key);
    return removal;
}

/* Nothing of the log is on its way: it is gone from memory at once, so that no timer finds it while
 * the catalogue and the disk take their time. */
static void delete_quiet(struct store_log *log)
{
    struct log_core *home = log->home;
    struct log_removal *removal = removal_new(home, &log->key);
    store_done_fn done = log->quiet.done;
    void *arg = log->quiet.arg;
    if (!removal) { /* the next start finds that it has no topic any more */
        log_destroy(log);
        done(arg, ERR_NO_MEMORY);
        return;
    }
    removal->done = done;
    removal->arg = arg;
    removal->keeps_files = log->quiet.keeps_files;
    removal->pieces = log->pieces.items;
    removal->piece_count = log->pieces.count;
    log->pieces.items = NULL;
    log->pieces.count = log->pieces.capacity = 0;
    log_destroy(log);
    removal_send(removal);
}

void store_log_delete(struct store_log *take_log, store_done_fn done, void *arg)
{
    quiet_begin(take_log, (struct log_quiet){.purpose = LOG_IS_DELETED, .done = done, .arg = arg});
    log_turn_remove(take_log);
    compact_cancel(take_log);
    checkpoint_cancel(take_log);
    read_fail_all(take_log, ERR_CANCELLED);
    if (!list_empty(&take_log->commit.queue)) /* it would have to wake for them */
        take_log->commit.failure = ERR_CLOSED;
    log_mark_finished(take_log);
}

void store_log_set_aside(struct store_log *take_log, store_done_fn done, void *arg)
{
    log_quiet(take_log, (struct log_quiet){
                            .purpose = LOG_MOVES, .keeps_files = true, .done = done, .arg = arg});
}

/* The checkpoint has been written, or none is possible. */
static void set_aside_continue(struct store_log *log)
{
    log->quiet.is_awaited = false;
    store_log_delete(log, log->quiet.done, log->quiet.arg);
    log->quiet.keeps_files = true;
}

/* The first checkpoint lacks the appends that were not committed when it began. */
static void detach_continue(struct store_log *log)
{
    if (log->pieces.count == 0 || log->quiet.is_repeated || log->checkpoint.pause_until_s != 0) {
        detached(log);
        return;
    }
    log->quiet.is_repeated = true;
    checkpoint_queue(log);
    log_mark_finished(log);
}

void log_move_check(struct store_log *log)
{
    if (!log->quiet.is_awaited || log_activity(log) < LOG_IDLE)
        return;
    if (log->quiet.purpose == LOG_IS_DELETED)
        delete_quiet(log);
    else if (log->quiet.purpose == LOG_IS_TRUNCATED)
        log_truncate_continue(log);
    else if (log->quiet.keeps_files)
        set_aside_continue(log);
    else
        detach_continue(log);
}

void log_move_unclaimed(struct store *store, const struct store_log_key *key)
{
    struct log_removal *removal = removal_new(&store->cores[0], key);
    if (!removal)
        return; /* at the next start */
    removal_queue(removal);
}
