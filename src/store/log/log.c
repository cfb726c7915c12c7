// A log as the broker holds it: made, configured, moved between cores, deleted, asked.
// SPDX-License-Identifier: Apache-2.0
#include "store/log/log.h"

#include <stdio.h>
#include <stdlib.h>

struct log_core *log_core_of(struct store *store, struct core *core)
{
    return &store->cores[core_id(core)];
}

struct log_name log_name(const struct store_log_key *key)
{
    struct log_name name;
    uuid_to_text(&key->topic, name.text);
    (void)snprintf(name.text + UUID_TEXT_SIZE, sizeof(name.text) - UUID_TEXT_SIZE, "-%u",
                   key->partition);
    return name;
}

struct budget *log_budget(const struct store_log *log)
{
    return reactor_budget(log->store->options.reactor);
}

void log_dir_path(const struct store_log *log, char *out)
{
    (void)snprintf(out, LOG_PATH_SIZE, "%s/logs/%s", log->store->dir, log_name(&log->key).text);
}

static void lists_init(struct store_log *log)
{
    list_init(&log->commit.queue);
    list_init(&log->commit.inflight);
    list_init(&log->commit.waits);
    list_init(&log->commit.done_appends);
    list_init(&log->commit.done_entries);
    list_init(&log->readers.reads);
    list_init(&log->readers.jobs);
    list_init(&log->readers.lookups);
    list_init(&log->commit.dirty_node);
    list_init(&log->commit.finished_node);
    list_init(&log->pieces.live_node);
    list_init(&log->tail.cache_node);
    list_init(&log->checkpoint.node);
    list_init(&log->all_node);
    list_init(&log->turn_node);
}

/* What the catalogue knows: only at the start. */
static enum err checkpoint_load(struct store_log *log)
{
    uint8_t key[CHECKPOINT_KEY_SIZE];
    struct slice value = catalogue_get(log->store->catalogue, checkpoint_key(&log->key, key));
    if (!value.data || slice_equal_text(value, CHECKPOINT_GONE))
        return ERR_OK;
    enum err err = log_checkpoint_read(log, value);
    if (err != ERR_OK || log->place.segment_base < 0)
        return err;
    log->commit.must_carry = (log->place.size & (LOG_BLOCK_SIZE - 1)) != 0;
    log->checkpoint.segment_base = log->place.segment_base;
    return ERR_OK;
}

struct store_log *log_make(struct store *store, struct store_log_key key)
{
    struct store_log *log = calloc(1, sizeof(*log));
    if (!log)
        return NULL;
    budget_charge_always(reactor_budget(store->options.reactor), sizeof(*log));
    log->store = store;
    log->key = key;
    log->place.segment_base = -1;
    log->retention.oldest_ms = -1;
    log->retention.high = INT64_MAX;
    log->compaction.horizon_ms = log->compaction.dirty_ms = -1;
    log->waking.is_new = store->is_claimed;
    lists_init(log);
    tail_init(&log->tail);
    epochs_init(&log->epochs);
    producers_init(&log->producers, store->seed);
    log->producers.budget = log_budget(log);
    holes_init(&log->holes);
    enum err err = store->is_claimed ? ERR_OK : checkpoint_load(log);
    if (err != ERR_OK) {
        log_error(store->logger, "store", "checkpoint cannot be used log=%s error=%s",
                  log_name(&key).text, err_name(err));
        log->refuses = ERR_OFFLINE;
    }
    log->commit.lsn = log->checkpoint.lsn;
    log->commit.lsn_next = log->commit.lsn + 1;
    log->end = log->commit.durable_reported = log->committed;
    log->next = log->place;
    return log;
}

static void entries_free(struct list *entries)
{
    struct list *node;
    while ((node = list_pop_front(entries))) {
        struct log_entry *entry = LIST_ENTRY(node, struct log_entry, node);
        if (entry->extent)
            log_extent_free(entry, entries);
        log_entry_free(entry);
    }
}

void log_destroy(struct store_log *log)
{
    CHECK(!log->job); /* invariant 18: no worker thread uses the log any more */
    compact_drop(log);
    log_truncate_drop(log);
    log_tier_forget(log);
    if (log->home) {
        scrub_forget(log);
        log_turn_remove(log);
        log->home->cached_bytes -= log->tail.cached_bytes;
        atomic_fetch_sub_explicit(&log->home->unwritten_bytes, log->tail.unwritten_bytes,
                                  memory_order_relaxed);
        segment_close_all(log);
    }
    list_remove(&log->commit.dirty_node);
    list_remove(&log->commit.finished_node);
    list_remove(&log->tail.cache_node);
    list_remove(&log->checkpoint.node);
    list_remove(&log->all_node);
    log_pieces_keep(log);
    while (log->segments.count > 0)
        segment_remove(log, log->segments.items[log->segments.count - 1]);
    entries_free(&log->commit.queue);
    entries_free(&log->commit.inflight);
    entries_free(&log->commit.done_entries);
    tail_clear(log);
    tail_block_free(log);
    epochs_deinit(&log->epochs);
    producers_deinit(&log->producers);
    holes_deinit(&log->holes);
    transactions_free(log->transactions);
    free(log->segments.items);
    free(log->pieces.items);
    free(log->waking.restores);
    budget_release(log_budget(log), sizeof(*log));
    free(log);
}

void log_decode(struct store_log *log)
{
    if (log->is_decoded)
        return;
    log->is_decoded = true;
    if (!log->checkpoint.encoded.data)
        return;
    int64_t now_ms = log->store->os->ops->wall_ms(log->store->os);
    enum err err = log_checkpoint_decode_tail(log, log->checkpoint.encoded, now_ms);
    log->checkpoint.encoded = SLICE_NULL;
    if (err != ERR_OK)
        log_offline(log, "its checkpoint cannot be read");
}

void log_mark_dirty(struct store_log *log)
{
    log_delay_end(log->home);
    core_task_post_end(log->home->core, &log->home->flush_task, 0);
    if (log->commit.is_dirty)
        return;
    log->commit.is_dirty = true;
    list_push_back(&log->home->dirty, &log->commit.dirty_node);
}

void log_mark_finished(struct store_log *log)
{
    core_task_post(log->home->core, &log->home->finish_task);
    if (log->commit.is_finished)
        return;
    log->commit.is_finished = true;
    list_push_back(&log->home->finished, &log->commit.finished_node);
}

void log_unlink_submit(struct log_core *home, struct core_work *work)
{
    if (home->is_kept) {
        work->work.next = home->unlinks;
        home->unlinks = &work->work;
    } else {
        core_work_submit(home->core, CORE_LANE_BULK, work);
    }
}

void log_unlink_resume(struct log_core *home)
{
    home->is_kept = false;
    while (home->unlinks) {
        struct core_work *work = CONTAINER_OF(home->unlinks, struct core_work, work);
        home->unlinks = work->work.next;
        core_work_submit(home->core, CORE_LANE_BULK, work);
    }
}

bool log_is_read_from_memory(const struct store_log *log)
{
    return log_now_s(log) >= log->behind_until_s;
}

/* Somebody works for it, or is to be told. */
static bool is_in_use(const struct store_log *log)
{
    return !(log->commit.inflight_count == 0 && !log->job && log->checkpoint.state <= LOG_CP_CUT &&
             !log->compaction.run && list_empty(&log->readers.jobs) &&
             list_empty(&log->readers.lookups) && log->retention.unlink_count == 0 &&
             list_empty(&log->readers.reads) && list_empty(&log->commit.done_appends) &&
             list_empty(&log->commit.done_entries));
}

/* Or appends wait for room in the journal, and others for them. */
static bool is_busy(const struct store_log *log)
{
    return !list_empty(&log->commit.queue) || !list_empty(&log->commit.waits) || is_in_use(log);
}

enum log_activity log_activity(const struct store_log *log)
{
    if (is_busy(log))
        return LOG_BUSY;
    if (log->checkpoint.state != LOG_CP_NONE)
        return LOG_WAITING;
    bool is_settled = log->state == LOG_OPEN && log->refuses == ERR_OK &&
                      !log->retention.is_running && log->pieces.count == 0 &&
                      log->next.segment_base == log->place.segment_base;
    return is_settled ? LOG_SETTLED : LOG_IDLE;
}

void log_refuses_update(struct store_log *log)
{
    static const enum err reasons[] = {
        [LOG_STAYS] = ERR_OK,
        [LOG_MOVES] = ERR_MOVED,
        [LOG_IS_TRUNCATED] = ERR_BUSY,
        [LOG_IS_DELETED] = ERR_CLOSED,
    };
    enum err reason = reasons[log->quiet.purpose];
    if (log->refuses != ERR_OFFLINE)
        log->refuses = reason != ERR_OK ? reason : log->commit.failure;
}

void log_settle_check(struct store_log *log)
{
    if (log->compaction.is_swap_wanted)
        compact_swap_check(log);
    if (log->quiet.is_awaited || log->store->is_draining || log_is_offline(log))
        log_mark_finished(log);
    if (log->store->is_closing)
        core_task_post(log->home->core, &log->home->finish_task);
}

bool log_failure_is_news(struct log_core *home, enum err err)
{
    if (!err_is_passing(err))
        return true;
    uint64_t now_ns = core_now_ns(home->core);
    bool is_news = now_ns >= home->short_until_ns;
    home->short_until_ns = now_ns + LOG_SHORT_NS;
    return is_news;
}

void log_offline(struct store_log *log, const char *why)
{
    if (!log_is_offline(log))
        log_error(log->store->logger, "store", "log offline until a restart: %s log=%s", why,
                  log_name(&log->key).text);
    log->refuses = ERR_OFFLINE;
    if (!log->home)
        return;
    checkpoint_cancel(log);
    if (!list_empty(&log->commit.queue))
        log->commit.failure = ERR_OFFLINE;
    log_mark_finished(log);
}

/* --- the face --- */

static void home_set(struct store_log *log, struct core *core)
{
    log->home = log_core_of(log->store, core);
    list_push_back(&log->home->all, &log->all_node);
    if (log->pieces.count > 0)
        list_push_back(&log->home->live, &log->pieces.live_node);
    log_turn_add(log);
}

enum err store_log_new(struct store *store, struct core *core, struct store_log_key key,
                       const struct store_log_config *config, struct store_log **out)
{
    struct store_log *log = NULL;
    if (!store->is_claimed)
        log = map_remove(&store->found, slice_make(&key, sizeof(key)));
    if (!log)
        log = log_make(store, key);
    if (!log)
        return ERR_NO_MEMORY;
    if (!store->is_claimed &&
        !map_put(&store->claimed, slice_make(&log->key, sizeof(log->key)), log, NULL)) {
        log_destroy(log);
        return ERR_NO_MEMORY;
    }
    if (log->waking.has_gaps) /* not reported earlier, because deleted logs have gaps too */
        log_error(store->logger, "store", "journal entries are missing log=%s",
                  log_name(&key).text);
    log->config = config;
    home_set(log, core);
    log_tier_notice(log);
    *out = log;
    return ERR_OK;
}

void store_log_events_set(struct store_log *log, const struct store_log_events *events, void *arg)
{
    log->events = events;
    log->events_arg = arg;
}

void store_log_config_set(struct store_log *log, const struct store_log_config *config)
{
    bool was_async = log->config->async;
    log->config = config;
    log_tier_notice(log);
    if (log->home)
        log_retain_check(log);
    compact_config_check(log);
    if (was_async == config->async)
        return;
    log_mark_finished(log);
    if (log->pieces.count > 0 || log->commit.inflight_count > 0)
        checkpoint_queue(log);
}

void store_log_free(struct store_log *log)
{
    CHECK(!is_in_use(log));
    log_destroy(log);
}

int64_t store_log_start(const struct store_log *log)
{
    return log_tier_first(log);
}

int64_t store_log_end(const struct store_log *log)
{
    return log->end;
}

int64_t store_log_durable(const struct store_log *log)
{
    return log_durable(log);
}

int64_t store_log_compacted_end(const struct store_log *log)
{
    return log->compaction.clean_end + log->compaction.swapped_lead;
}

int64_t store_log_stable(const struct store_log *log)
{
    log_decode((struct store_log *)log);
    return MAX(log->start, transactions_stable(log->transactions, log_durable(log)));
}

uint64_t store_log_size(const struct store_log *log)
{
    return log->segments.sealed_bytes + log->place.size;
}

enum err store_log_state(const struct store_log *log)
{
    if (log_is_offline(log))
        return ERR_OFFLINE;
    return log->home && journal_is_offline(log->home->journal) ? ERR_OFFLINE : ERR_OK;
}

bool store_log_epoch_end(const struct store_log *log, int32_t epoch, int32_t *out_epoch,
                         int64_t *out_end)
{
    log_decode((struct store_log *)log);
    return epochs_end(&log->epochs, epoch, log->end, out_epoch, out_end);
}

int32_t store_log_epoch_last(const struct store_log *log)
{
    /* a start asks this of every log, and must not decode them all */
    if (!log->is_decoded && log->checkpoint.encoded.data)
        return log_checkpoint_epoch_last(log->checkpoint.encoded);
    return epochs_last(&log->epochs);
}

int32_t store_log_epoch_at(const struct store_log *log, int64_t offset)
{
    log_decode((struct store_log *)log);
    return epochs_at(&log->epochs, offset);
}

void store_log_producer_each(const struct store_log *log, store_producer_fn fn, void *arg)
{
    log_decode((struct store_log *)log);
    if (!log->producers.known)
        return;
    list_for_each (node, &log->producers.known->by_use) {
        const struct producers_entry *entry = LIST_ENTRY(node, struct producers_entry, node);
        const struct producers_batch *last =
            entry->batch_count ? &entry->batches[entry->batch_count - 1] : NULL;
        const struct transactions_open *open =
            transactions_find(log->transactions, entry->producer_id);
        struct store_producer producer = {
            .producer_id = entry->producer_id,
            .epoch = entry->epoch,
            .last_sequence = last ? last->sequence_last : -1,
            .last_timestamp_ms = last ? last->timestamp_ms : entry->last_use_ms,
            .coordinator_epoch = entry->coordinator_epoch,
            .transaction_first = open ? open->first_offset : -1,
        };
        fn(arg, &producer);
    }
}
