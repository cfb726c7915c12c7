// The store as a whole: opening a data folder, facts, full disks, draining, closing.
// SPDX-License-Identifier: Apache-2.0
//
// The data folder holds `lock`, `running` or `stopped` (journal_manifest.c), `catalogue/`,
// `journal/` and `logs/<topic>-<partition>/`.
#include "store/store.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/base/endian.h"
#include "lib/base/shrinkable.h"
#include "lib/base/text.h"
#include "lib/base/units.h"
#include "store/backup.h"
#include "store/data_dir.h"
#include "store/disk/sync_dir.h"
#include "store/format.h"
#include "store/log/compact_run.h"
#include "store/log/log_prefetch.h"
#include "store/loss.h"
#include "store/recover.h"

static void store_rest_check(struct log_core *home);

/* --- a full or stalled disk --- */

/* A write to a closed log reaches the journal only after the log has opened. Many openings may
 * queue for the worker threads, so the wait counts only while no commit and no other job ends, and
 * nothing is copied from the journal. */
static uint32_t openings_watch(struct store *store)
{
    uint64_t progress = 0;
    bool is_awaited = false;
    for (unsigned i = 0; i < store->core_count; i++) {
        struct log_core *home = &store->cores[i];
        progress += journal_progress(home->journal) + metric_get(&home->jobs_ended) +
                    atomic_load_explicit(&home->restored_count, memory_order_relaxed);
        is_awaited |= atomic_load(&home->awaited_count) > 0;
    }
    store->watched_s = is_awaited && progress == store->watched_progress ? store->watched_s + 1 : 0;
    store->watched_progress = progress;
    return store->watched_s;
}

/* It counts its own calls instead of time, so that a pause of the process is not a stall. */
static void stall_check(struct store *store)
{
    _Static_assert(LOG_SPACE_CHECK_NS == NS_PER_S, "a call is a second");
    uint32_t longest_s = openings_watch(store);
    for (unsigned i = 0; i < store->core_count; i++) {
        struct log_core *home = &store->cores[i];
        uint64_t group = journal_group_in_flight(home->journal);
        home->watched_s = group && group == home->watched_group ? home->watched_s + 1 : 0;
        home->watched_group = group;
        longest_s = MAX(longest_s, home->watched_s);
    }
    uint32_t stalled_s = longest_s >= STORE_STALL_S ? longest_s : 0;
    uint32_t before_s = atomic_exchange(&store->stalled_s, stalled_s);
    if (stalled_s && !before_s)
        log_error(store->logger, "store", "the disk does not respond: a write has waited for %u s",
                  stalled_s);
    else if (before_s && !stalled_s)
        log_warn(store->logger, "store", "the disk responds again after %u s", before_s);
}

uint32_t store_stalled_s(const struct store *store)
{
    return atomic_load(&((struct store *)store)->stalled_s);
}

static void space_tick(struct core *core, struct core_timer *timer)
{
    struct store *store = CONTAINER_OF(timer, struct store, space_timer);
    core_timer_set(core, timer, core_now_ns(core) + LOG_SPACE_CHECK_NS);
    stall_check(store);
    if (store->is_closing)
        return;
    backup_pieces_forget(store->backup);
    log_space_measure(&store->cores[0]);
}

void store_commit_times(const struct store *store, struct histogram *into)
{
    for (unsigned i = 0; i < store->core_count; i++)
        histogram_merge(into, journal_commit_times(store->cores[i].journal));
}

bool store_lacks_space(const struct store *store)
{
    bool lacks = store_is_full(store);
    for (unsigned i = 0; i < store->core_count; i++)
        lacks |= journal_is_full(store->cores[i].journal);
    return lacks;
}

bool store_is_full(const struct store *store)
{
    return log_disk_is_full(store);
}

/* --- opening --- */

/* All that the journal holds goes to the segments in the end, so that its pieces can go. */
static void checkpoint_live(struct log_core *home)
{
    list_for_each_safe (node, following, &home->live)
        checkpoint_queue(LIST_ENTRY(node, struct store_log, pieces.live_node));
}

static void on_pressure(void *arg, struct journal_piece *oldest)
{
    struct log_core *home = arg;
    home->is_pressed = true;
    checkpoint_live(home);
    checkpoint_pump(home);
}

static void idle_tick(struct core *core, struct core_timer *timer)
{
    struct log_core *home = CONTAINER_OF(timer, struct log_core, idle);
    core_timer_set(core, timer, core_now_ns(core) + LOG_IDLE_CHECKPOINT_NS);
    checkpoint_live(home);
}

static void retry_tick(struct core *core, struct core_timer *timer)
{
    struct log_core *home = CONTAINER_OF(timer, struct log_core, retry);
    core_task_post_end(core, &home->flush_task, 0);
}

static void home_init(struct store *store, unsigned id)
{
    struct log_core *home = &store->cores[id];
    home->store = store;
    home->core = reactor_core(store->options.reactor, id);
    list_init(&home->all);
    list_init(&home->dirty);
    list_init(&home->finished);
    list_init(&home->gathers);
    list_init(&home->live);
    list_init(&home->cache);
    list_init(&home->entries_free);
    list_init(&home->open_lru);
    list_init(&home->removals);
    list_init(&home->checkpoints);
    list_init(&home->deferred);
    list_init(&home->group.waiting);
    list_init(&home->group.syncing);
    home->group.dir_fd = -1;
    core_task_init(&home->flush_task, log_flush_task);
    core_task_init(&home->finish_task, log_finish_task);
    log_turn_init(home);
    read_ahead_init(home);
    log_delay_init(home);
    log_siblings_init(home);
    core_timer_init(&home->retry, retry_tick);
    core_timer_init(&home->idle, idle_tick);
    home->compaction = store->options.compaction;
    home->cached_bytes_max =
        SHRINKABLE("store: tail cache", store->options.cache_size_max_bytes, 1024) /
        store->core_count;
    home->unwritten_bytes_max = LOG_WAITING_SHARE * home->cached_bytes_max;
    home->open_max = SHRINKABLE("store: open files",
                                MAX(8, store->options.open_files_max / store->core_count), 1);
    buf_pool_pressure_set(core_buffers(home->core), tail_cache_pressure, home);
}

static enum err journals_open(struct store *store, const struct journal_replay_result *replay)
{
    char path[LOG_PATH_SIZE], logs[LOG_PATH_SIZE];
    (void)snprintf(path, sizeof(path), "%s/journal", store->dir);
    (void)snprintf(logs, sizeof(logs), "%s/logs", store->dir);
    size_t piece_bytes =
        SHRINKABLE("store: journal file", store->options.journal_piece_bytes, 32 << 10);
    for (unsigned i = 0; i < store->core_count; i++) {
        struct log_core *home = &store->cores[i];
        struct journal_options options = {
            .core = home->core,
            .dir = path,
            .piece_bytes = piece_bytes,
            .size_max_bytes = SHRINKABLE("store: journal", store->options.journal_size_max_bytes,
                                         4 * piece_bytes),
            .free_space_min_bytes = store->options.free_space_min_bytes,
            .piece_first = replay->piece_next,
            .on_pressure = on_pressure,
            .arg = home,
            .prefetch = log_prefetch_committed,
            .manifest = &store->manifest,
        };
        enum err err = journal_open(&options, &home->journal);
        if (err != ERR_OK)
            return err;
        home->group.dir_fd =
            store->os->ops->open(store->os, logs, OS_OPEN_READ | OS_OPEN_DIRECTORY);
        if (home->group.dir_fd < 0)
            return err_from_errno(-home->group.dir_fd);
        core_timer_set(home->core, &home->idle, core_now_ns(home->core) + LOG_IDLE_CHECKPOINT_NS);
        compact_start(home);
        scrub_start(home);
    }
    return ERR_OK;
}

static struct store *store_make(const struct store_options *options)
{
    struct store *store = calloc(1, sizeof(*store));
    struct data_dir_contents *folder = calloc(1, sizeof(*folder));
    if (!store || !folder) {
        free(store);
        free(folder);
        return NULL;
    }
    store->folder = folder;
    store->options = *options;
    store->os = options->os;
    store->logger = options->logger;
    store->on_rest = store_rest_check;
    store->lock_fd = store->manifest.fd = -1;
    store->core_count = reactor_core_count(options->reactor);
    list_init(&store->damages);
    store->os->ops->random(store->os, &store->seed, sizeof(store->seed));
    map_init(&store->found, store->seed);
    map_init(&store->claimed, store->seed);
    map_init(&store->folder->by_key, store->seed);
    list_init(&store->removals.waiting);
    list_init(&store->removals.syncing);
    store->dir = strdup(options->data_dir);
    store->cores = calloc(store->core_count, sizeof(*store->cores));
    log_space_init(&store->space);
    store->backup = store->dir && store->cores ? backup_new(store) : NULL;
    for (unsigned i = 0; store->cores && i < store->core_count; i++)
        home_init(store, i);
    return store;
}

/* Nothing is in the journal that is not in the segments, too. */
static bool is_settled(const struct store *store)
{
    for (unsigned i = 0; i < store->core_count; i++) {
        list_for_each (node, &store->cores[i].all) {
            const struct store_log *log = LIST_ENTRY(node, struct store_log, all_node);
            if (log->pieces.count > 0 || log_is_offline(log))
                return false;
        }
    }
    return store->is_claimed;
}

static void store_free(struct store *store)
{
    bool is_clean = store->cores && is_settled(store);
    size_t position = 0;
    struct store_log *log;
    while ((log = map_next(&store->found, &position)))
        log_destroy(log);
    for (unsigned i = 0; store->cores && i < store->core_count; i++) {
        struct log_core *home = &store->cores[i];
        log_move_forget(home);
        list_for_each_safe (node, following, &home->all)
            log_destroy(LIST_ENTRY(node, struct store_log, all_node));
        core_timer_cancel(home->core, &home->retry);
        core_timer_cancel(home->core, &home->idle);
        core_timer_cancel(home->core, &home->delay_timer);
        core_timer_cancel(home->core, &home->siblings.timer);
        scrub_stop(home);
        core_timer_cancel(home->core, &home->compact_timer);
        core_timer_cancel(home->core, &home->turn_timer);
        core_task_cancel(&home->flush_task);
        core_task_cancel(&home->finish_task);
        core_timer_cancel(home->core, &home->ahead.timer);
        read_ahead_drop(home);
        log_entries_free(home);
        buf_unref(home->arena);
        buf_pool_pressure_set(core_buffers(home->core), NULL, NULL);
        if (home->journal)
            is_clean &= journal_close(home->journal);
        if (home->group.dir_fd >= 0)
            store->os->ops->close(store->os, home->group.dir_fd);
    }
    if (store->cores)
        core_timer_cancel(store->cores[0].core, &store->space_timer);
    backup_free(store->backup);
    if (store->catalogue)
        catalogue_close(store->catalogue);
    list_for_each_safe (node, following, &store->damages)
        free(LIST_ENTRY(node, struct store_damage, node));
    journal_manifest_close(&store->manifest, store->dir, is_clean);
    if (store->lock_fd >= 0)
        store->os->ops->close(store->os, store->lock_fd);
    map_deinit(&store->found);
    map_deinit(&store->claimed);
    data_dir_deinit(store->folder);
    free(store->folder);
    free(store->cores);
    free(store->dir);
    free(store);
}

static enum err store_fill(struct store *store, struct diag *diag)
{
    char path[LOG_PATH_SIZE];
    struct journal_replay_result replay;
    core_timer_init(&store->space_timer, space_tick);
    enum err err = data_dir_open(store, diag);
    (void)snprintf(path, sizeof(path), "%s/catalogue", store->dir);
    if (err == ERR_OK)
        err = catalogue_open(store->cores[0].core, path, &store->catalogue, diag);
    if (err == ERR_OK)
        err = data_dir_check(store, diag);
    if (err != ERR_OK)
        return err;
    err = recover_replay(store, &replay, diag);
    if (err == ERR_IO)
        diag_set(diag,
                 "cannot replay the journals in %s: %s. Start again when the disk works. If a read "
                 "fails permanently, start once with --recover journal, which loses those records",
                 store->dir, err_text(err));
    if (err == ERR_TRUNCATED || err == ERR_IO)
        return err;
    /* The replay was the last step that can refuse the directory. */
    if (err == ERR_OK && (err = store_format_upgrade(store, diag)) != ERR_OK)
        return err;
    if (err == ERR_OK)
        err = journals_open(store, &replay);
    if (err != ERR_OK) {
        diag_set(diag, "cannot replay the journals in %s: %s", store->dir, err_text(err));
        return err;
    }
    core_timer_set(store->cores[0].core, &store->space_timer, 0);
    store_loss_load(store, replay.damage_count > 0 || replay.missing_count > 0);
    /* Quiet when all is well: the first line that a start prints says where the server listens. */
    enum log_level level = replay.damage_count > 0 ? LOG_WARN : LOG_DEBUG;
    LOG_AT(store->logger, level, "store", "open dir=%s entries=%llu damaged=%llu", store->dir,
           (unsigned long long)replay.entry_count, (unsigned long long)replay.damage_count);
    return ERR_OK;
}

enum err store_open(const struct store_options *options, struct store **out, struct diag *diag)
{
    if (strlen(options->data_dir) > LOG_PATH_SIZE - 256) {
        diag_set(diag, "the path of the data directory is too long");
        return ERR_TOO_LARGE;
    }
    struct store *store = store_make(options);
    if (!store)
        return ERR_NO_MEMORY;
    bool is_made = store->dir && store->cores && store->backup;
    enum err err = is_made ? store_fill(store, diag) : ERR_NO_MEMORY;
    if (err == ERR_OK)
        *out = store;
    else
        store_free(store);
    return err;
}

/* --- what nobody claimed --- */

struct forgotten {
    struct catalogue_change change;
    uint8_t key[CHECKPOINT_KEY_SIZE];
};

static void forgotten_done(struct catalogue_change *change, enum err err)
{
    free(CONTAINER_OF(change, struct forgotten, change));
}

struct forgotten_list {
    struct store *store;
    struct text keys;
};

static void checkpoint_found(void *arg, struct slice key, struct slice value)
{
    struct forgotten_list *list = arg;
    struct store_log_key name = {0};
    if (checkpoint_key_read(key, &name) && !data_dir_has(list->store->folder, &name) &&
        !map_get(&list->store->claimed, slice_make(&name, sizeof(name))))
        text_add(&list->keys, key);
}

/* Of logs that were deleted, folder and all. */
static void checkpoints_forget(struct store *store)
{
    struct forgotten_list list = {.store = store};
    text_init(&list.keys);
    catalogue_each(store->catalogue, checkpoint_found, &list);
    for (size_t at = 0; at < list.keys.size; at += CHECKPOINT_KEY_SIZE) {
        struct forgotten *forgotten = calloc(1, sizeof(*forgotten));
        if (!forgotten)
            break; /* again at the next start */
        memcpy(forgotten->key, list.keys.data + at, CHECKPOINT_KEY_SIZE);
        forgotten->change.key = slice_make(forgotten->key, CHECKPOINT_KEY_SIZE);
        forgotten->change.done = forgotten_done;
        catalogue_put(store->catalogue, &forgotten->change);
    }
    text_deinit(&list.keys);
}

/* An empty folder makes later starts keep the log's records in the journal, too. */
static void unknown_mark(const struct store_log *log)
{
    struct store *store = log->store;
    char path[LOG_PATH_SIZE];
    (void)snprintf(path, sizeof(path), "%s/logs/%s", store->dir, log_name(&log->key).text);
    int error = store->os->ops->mkdir(store->os, path);
    log_warn(store->logger, "store",
             "the journal has records of an unknown topic, which are kept: the topic was "
             "deleted, or the catalogue has lost its last changes dir=%s",
             path);
    (void)snprintf(path, sizeof(path), "%s/logs", store->dir);
    if (error >= 0)
        error = sync_dir(store->os, path);
    if (error < 0)
        log_error(store->logger, "store",
                  "cannot create a directory, so the next start deletes these records: %s dir=%s",
                  err_text(err_from_errno(-error)), path);
}

/* A log without a topic. The journal keeps its records unless it is known to be deleted. */
static void unclaimed_settle(struct store_log *log)
{
    const struct data_dir_contents *folder = log->store->folder;
    uint8_t key[CHECKPOINT_KEY_SIZE];
    bool has_folder = data_dir_has(folder, &log->key);
    if (catalogue_get(log->store->catalogue, checkpoint_key(&log->key, key)).data ||
        (!has_folder && !folder->is_catalogue_unsure))
        log_pieces_release(log, UINT64_MAX);
    else if (!has_folder)
        unknown_mark(log);
}

void store_logs_claimed(struct store *store)
{
    size_t position = 0;
    struct store_log *log;
    CHECK(!store->is_claimed);
    while ((log = map_next(&store->found, &position))) {
        unclaimed_settle(log);
        log_destroy(log);
    }
    map_deinit(&store->found);
    map_init(&store->found, 0);
    checkpoints_forget(store);
    data_dir_claimed(store);
    damage_claimed(store);
    store->is_claimed = true;
    map_deinit(&store->claimed);
    map_init(&store->claimed, 0);
    backup_clear_remnants(store->backup);
    for (unsigned i = 0; i < store->core_count; i++)
        checkpoint_live(&store->cores[i]);
}

/* --- facts --- */

struct fact {
    struct catalogue_change change;
    store_done_fn done;
    void *arg;
    uint8_t bytes[];
};

static void fact_done(struct catalogue_change *change, enum err err)
{
    struct fact *fact = CONTAINER_OF(change, struct fact, change);
    if (fact->done)
        fact->done(fact->arg, err);
    free(fact);
}

void store_fact_put(struct store *store, struct slice key, struct slice value, store_done_fn done,
                    void *arg)
{
    struct fact *fact = malloc(sizeof(*fact) + 1 + key.size + value.size);
    if (!fact) {
        if (done)
            done(arg, ERR_NO_MEMORY);
        return;
    }
    *fact = (struct fact){.done = done, .arg = arg};
    fact->bytes[0] = 'f';
    memcpy(fact->bytes + 1, key.data, key.size);
    if (value.size > 0)
        memcpy(fact->bytes + 1 + key.size, value.data, value.size);
    fact->change.key = slice_make(fact->bytes, 1 + key.size);
    if (value.data)
        fact->change.value = slice_make(fact->bytes + 1 + key.size, value.size);
    fact->change.done = fact_done;
    catalogue_put(store->catalogue, &fact->change);
}

struct fact_each {
    store_fact_fn fn;
    void *arg;
};

static void fact_found(void *arg, struct slice key, struct slice value)
{
    const struct fact_each *each = arg;
    if (key.size > 0 && key.data[0] == 'f')
        each->fn(each->arg, slice_make(key.data + 1, key.size - 1), value);
}

void store_fact_each(struct store *store, store_fact_fn fn, void *arg)
{
    struct fact_each each = {fn, arg};
    catalogue_each(store->catalogue, fact_found, &each);
}

void store_gather(struct store *store, struct core *core, struct store_gather *gather)
{
    struct log_core *home = &store->cores[core_id(core)];
    list_push_back(&home->gathers, &gather->node);
    core_task_post_end(core, &home->flush_task, 0);
}

/* --- rest --- */

static bool core_is_idle(const struct log_core *home)
{
    return home->job_count == 0 && journal_pending(home->journal) == 0;
}

static void drained(struct core *core, struct core_message *message)
{
    struct log_core *home = CONTAINER_OF(message, struct log_core, drain_message);
    struct store *store = home->store;
    store->drain_pending--;
    if (store->drain_pending == 0)
        store->drain_done(store->drain_arg);
}

/* With very many logs not all checkpoints are made: the next start finds the rest in the journal,
 * sooner than they could be made. */
static void drain_check(struct log_core *home)
{
    checkpoint_pump(home);
    if (!home->is_draining || home->is_drained || !core_is_idle(home) ||
        home->checkpoint_count > 0 || !list_empty(&home->checkpoints) || home->queue_bytes > 0)
        return;
    bool is_more = false;
    list_for_each_safe (node, following, &home->live) {
        struct store_log *log = LIST_ENTRY(node, struct store_log, pieces.live_node);
        if (log_is_offline(log) || checkpoint_is_late(home))
            continue;
        checkpoint_queue(log);
        is_more = true;
    }
    if (is_more)
        return;
    home->is_drained = true;
    home->drain_message.run = drained;
    core_send(home->core, 0, &home->drain_message);
}

static void drain_start(struct core *core, struct core_message *message)
{
    struct log_core *home = CONTAINER_OF(message, struct log_core, drain_message);
    home->is_draining = true;
    home->drain_until_ns = core_now_ns(core) + LOG_DRAIN_NS;
    log_move_forget(home);
    if (home->compact)
        compact_cancel(home->compact->log);
    log_delay_end(home);
    core_task_post(core, &home->finish_task);
}

void store_drain(struct store *store, void (*done)(void *arg), void *arg)
{
    store->is_draining = true;
    backup_cancel(store->backup);
    store->drain_done = done;
    store->drain_arg = arg;
    store->drain_pending = store->core_count;
    for (unsigned i = 0; i < store->core_count; i++) {
        store->cores[i].drain_message.run = drain_start;
        core_send(store->cores[0].core, i, &store->cores[i].drain_message);
    }
}

static bool is_all_at_rest(const struct store *store)
{
    for (unsigned i = 0; i < store->core_count; i++) {
        if (!core_is_idle(&store->cores[i]))
            return false;
    }
    return !atomic_load(&((struct store *)store)->space.is_measuring);
}

static void store_rest_check(struct log_core *home)
{
    struct store *store = home->store;
    if (store->is_closing && is_all_at_rest(store))
        store_free(store);
    else
        drain_check(home);
}

void store_close(struct store *store)
{
    store->is_closing = true;
    backup_close(store);
    if (is_all_at_rest(store))
        store_free(store);
}
