// Rebuilds a lost catalogue from segments and journals.
// SPDX-License-Identifier: Apache-2.0
//
// Each log gets the checkpoint that it would have had. Its end is that of its last intact batch,
// and it covers the journal entries whose data is already in the segments; the following replay
// adds the others. Transactions that are open at that point are aborted, except in an import. The
// broker reconstructs its own topic records. Everything becomes durable at once, because with a
// partial catalogue the next start would treat the remaining logs as deleted.
#include "store/rebuild.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/base/text.h"
#include "lib/record/segment_name.h"
#include "lib/record/ticket.h"
#include "store/catalogue/catalogue.h"
#include "store/data_dir.h"
#include "store/disk/sync_recovered.h"
#include "store/log/compact.h"
#include "store/log/read_file.h"
#include "store/recover.h"
#include "store/replica.h"

#define WINDOW_SIZE (1u << 20)

struct rebuild {
    struct store *store;
    struct map logs; /* store_log, by key */
    struct store_log **sorted;
    size_t log_count;
    struct read_window window;
    int64_t producer_next;
    size_t open_count;   /* imported logs with an open transaction */
    struct list changes; /* rebuild_change */
};

struct rebuild_change {
    struct catalogue_change change;
    struct text key;
    struct text value;
};

/* --- segments --- */

struct bases {
    int64_t *items;
    size_t count;
    enum err err;
};

static void base_found(void *arg, const char *name, bool is_directory)
{
    struct bases *bases = arg;
    int64_t base;
    if (is_directory || bases->err != ERR_OK || !segment_name_parse(name, &base))
        return;
    int64_t *grown = realloc(bases->items, (bases->count + 1) * sizeof(*grown));
    if (!grown) {
        bases->err = ERR_NO_MEMORY;
        return;
    }
    bases->items = grown;
    grown[bases->count++] = base;
}

static int base_compare(const void *a, const void *b)
{
    int64_t left = *(const int64_t *)a, right = *(const int64_t *)b;
    return left < right ? -1 : left > right;
}

static enum err batch_take(struct rebuild *rebuild, struct store_log *log, int64_t base,
                           const struct read_step *step, struct slice batch)
{
    struct batch_header header;
    enum err err = batch_header_read(batch, &header);
    if (err != ERR_OK)
        return err;
    if (header.base_offset < log->committed)
        return ERR_OK; /* an earlier segment has it */
    if (header.base_offset > log->committed && log->place.segment_base >= 0)
        store_damage_add(rebuild->store, NULL, &log->key, log->committed, header.base_offset);
    if (log->place.segment_base != base) {
        int64_t now_ms = rebuild->store->os->ops->wall_ms(rebuild->store->os);
        if (log->place.segment_base < 0)
            log->start = header.base_offset;
        log->segments.sealed_bytes += log->place.size;
        log->place.segment_base = base;
        log->place.first_ms = header.max_timestamp_ms > 0 ? header.max_timestamp_ms : now_ms;
    }
    log->place.size = step->position + header.size;
    log->committed = batch_last_offset(&header) + 1;
    if (header.producer_id < TICKET_PRODUCER_MIN)
        rebuild->producer_next = MAX(rebuild->producer_next, header.producer_id + 1);
    return recover_batch(log, &header, batch);
}

/* offset_end is the base offset of the next segment. */
static enum err segment_read(struct rebuild *rebuild, struct store_log *log, int64_t base,
                             int64_t offset_end, uint64_t size)
{
    struct read_window *window = &rebuild->window;
    struct read_scope scope = {.base = base,
                               .limit = (uint32_t)MIN(size, (uint64_t)LOG_SEGMENT_SIZE_MAX),
                               .offset_end = offset_end};
    struct read_step step = {0, base};
    enum err err = ERR_OK;
    epochs_init(&scope.epochs); /* each batch supplies its own epoch */
    while (err == ERR_OK) {
        struct batch_header header = {0};
        const uint8_t *bytes = NULL;
        err = read_file_header(window, &scope, &step, &header);
        ssize_t got = err == ERR_OK ? read_file_get(window, step.position, header.size, &bytes) : 0;
        if (got < 0)
            return err_from_errno((int)-got);
        if (err == ERR_OK && (got < (ssize_t)header.size ||
                              !read_file_check(&scope, slice_make(bytes, header.size))))
            err = ERR_CORRUPT;
        if (err == ERR_CORRUPT) {
            err = read_file_resync(window, &scope, &step);
            continue;
        }
        if (err == ERR_OK)
            err = batch_take(rebuild, log, base, &step, slice_make(bytes, header.size));
        step.position += header.size;
        step.expected = batch_last_offset(&header) + 1;
    }
    return err == ERR_NOT_FOUND ? ERR_OK : err;
}

static enum err segment_open(struct rebuild *rebuild, struct store_log *log, int64_t base,
                             int64_t offset_end)
{
    struct os *os = rebuild->store->os;
    char path[LOG_PATH_SIZE];
    struct os_stat stat = {0};
    segment_path(log, base, ".log", path);
    int fd = os->ops->open(os, path, OS_OPEN_READ);
    if (fd < 0)
        return err_from_errno(-fd);
    /* The journal will drop this data, so it must not exist only in the page cache. */
    int error = sync_recovered(os, fd);
    if (error == 0)
        error = os->ops->fstat(os, fd, &stat);
    enum err err = error < 0 ? err_from_errno(-error) : ERR_OK;
    rebuild->window.fd = fd;
    rebuild->window.size = 0;
    if (err == ERR_OK)
        err = segment_read(rebuild, log, base, offset_end, stat.size_bytes);
    os->ops->close(os, fd);
    return err;
}

static enum err log_read(struct rebuild *rebuild, struct store_log *log)
{
    struct os *os = rebuild->store->os;
    struct bases bases = {0};
    char dir[LOG_PATH_SIZE];
    log_dir_path(log, dir);
    enum err err = compact_swap_recover(os, dir);
    int error = err == ERR_OK ? os->ops->list(os, dir, base_found, &bases) : 0;
    if (err == ERR_OK)
        err = error < 0 ? err_from_errno(-error) : bases.err;
    if (bases.count > 0)
        qsort(bases.items, bases.count, sizeof(*bases.items), base_compare);
    for (size_t i = 0; i < bases.count && err == ERR_OK; i++)
        err = segment_open(rebuild, log, bases.items[i],
                           i + 1 < bases.count ? bases.items[i + 1] : INT64_MAX);
    free(bases.items);
    return err;
}

/* --- journals --- */

static enum err log_of(struct rebuild *rebuild, const struct store_log_key *key,
                       struct store_log **out)
{
    struct store_log *log = map_get(&rebuild->logs, slice_make(key, sizeof(*key)));
    if (!log) {
        log = log_make(rebuild->store, *key);
        if (!log)
            return ERR_NO_MEMORY;
        if (!map_put(&rebuild->logs, slice_make(&log->key, sizeof(log->key)), log, NULL)) {
            log_destroy(log);
            return ERR_NO_MEMORY;
        }
        rebuild->log_count++;
    }
    *out = log;
    return ERR_OK;
}

/* Entries whose data is already in the segments count as applied. */
static enum err entry_found(void *arg, const struct journal_found *found)
{
    struct rebuild *rebuild = arg;
    struct store_log *log;
    struct log_head head;
    if (found->is_damaged)
        return ERR_OK;
    enum err err = log_of(rebuild, &found->key, &log);
    if (err != ERR_OK)
        return err;
    log->commit.lsn_next = MAX(log->commit.lsn_next, found->lsn + 1);
    if (!log_head_get(found->body, &head) || head.next_offset > log->committed)
        return ERR_OK;
    log->commit.lsn = MAX(log->commit.lsn, found->lsn);
    if (found->type == JOURNAL_LOG_START)
        log->start = MAX(log->start, MIN(head.start, log->committed));
    return found->type == JOURNAL_HOLES ? recover_holes(log, found->body) : ERR_OK;
}

static enum err journals_read(struct rebuild *rebuild)
{
    char path[LOG_PATH_SIZE];
    struct store *store = rebuild->store;
    struct journal_replay_result result;
    if (store->folder->piece_count == 0)
        return ERR_OK;
    (void)snprintf(path, sizeof(path), "%s/journal", store->dir);
    struct journal_folder folder = {.os = store->os,
                                    .logger = store->logger,
                                    .path = path,
                                    .is_loss_accepted = true,
                                    .is_look = true};
    return journal_replay(&folder, entry_found, rebuild, &result);
}

/* --- the catalogue --- */

static void change_done(struct catalogue_change *change, enum err err)
{
    struct rebuild_change *self = CONTAINER_OF(change, struct rebuild_change, change);
    text_deinit(&self->key);
    text_deinit(&self->value);
    free(self);
}

static struct rebuild_change *change_new(struct list *changes)
{
    struct rebuild_change *self = calloc(1, sizeof(*self));
    if (!self)
        return NULL;
    text_init(&self->key);
    text_init(&self->value);
    self->change.done = change_done;
    list_push_back(changes, &self->change.node);
    return self;
}

static enum err change_set(struct rebuild_change *self)
{
    self->change.key = text_slice(&self->key);
    self->change.value = text_slice(&self->value);
    return self->key.failed || self->value.failed ? ERR_NO_MEMORY : ERR_OK;
}

enum err rebuild_fact_add(struct list *facts, const struct text *key, struct slice value)
{
    struct rebuild_change *change = key->failed ? NULL : change_new(facts);
    if (!change)
        return ERR_NO_MEMORY;
    text_add_text(&change->key, "f");
    text_add(&change->key, text_slice(key));
    text_add(&change->value, value);
    return change_set(change);
}

enum err rebuild_facts_put(struct store *store, struct list *facts)
{
    return list_empty(facts) ? ERR_OK : catalogue_put_all(store->catalogue, facts);
}

void rebuild_facts_free(struct list *facts)
{
    struct list *node;
    while ((node = list_pop_front(facts)))
        change_done(LIST_ENTRY(node, struct catalogue_change, node), ERR_OK);
}

/* Adds the broker's record for a topic or, if topic is NULL, for its other state. */
static enum err fact_add(struct rebuild *rebuild, const struct uuid *topic, uint32_t count)
{
    struct store_lost lost = {topic, count, rebuild->producer_next,
                              rebuild->store->options.lost_arg};
    struct rebuild_change *change = change_new(&rebuild->changes);
    if (!change)
        return ERR_NO_MEMORY;
    text_add_text(&change->key, "f");
    rebuild->store->options.lost(&lost, &change->key, &change->value);
    return change_set(change);
}

/* A log with no batch in a segment needs no checkpoint: it is new, or entirely in the journal. */
static enum err checkpoint_add(struct rebuild *rebuild, struct store_log *log)
{
    uint8_t key[CHECKPOINT_KEY_SIZE];
    if (log->place.segment_base < 0)
        return ERR_OK;
    struct rebuild_change *change = change_new(&rebuild->changes);
    const struct store_options *options = &rebuild->store->options;
    if (!change)
        return ERR_NO_MEMORY;
    if (options->lost_start)
        log->start =
            MIN(MAX(log->start, options->lost_start(options->lost_arg, &log->key)), log->committed);
    epochs_truncate_start(&log->epochs, log->start);
    producers_coordinators_forget(&log->producers); /* this server's epochs may be lower */
    if (log->transactions) {
        transactions_commit(log->transactions, log->committed);
        /* An import keeps open transactions, because their coordinator's state is imported too.
         * Otherwise they are aborted, unless later journal entries may still end them. */
        if (options->recover & STORE_RECOVER_IMPORT)
            rebuild->open_count += log->transactions->open_count > 0;
        else if (log->commit.lsn_next == log->commit.lsn + 1)
            transactions_abort_open(log->transactions, &log->producers);
        transactions_truncate_start(log->transactions, log->start);
    }
    text_add(&change->key, checkpoint_key(&log->key, key));
    enum err err = log_checkpoint_encode(log, &change->value);
    return err == ERR_OK ? change_set(change) : err;
}

static int log_compare(const void *a, const void *b)
{
    const struct store_log *left = *(struct store_log *const *)a;
    const struct store_log *right = *(struct store_log *const *)b;
    int order = memcmp(&left->key.topic, &right->key.topic, sizeof(left->key.topic));
    if (order != 0)
        return order;
    return left->key.partition < right->key.partition ? -1
                                                      : left->key.partition > right->key.partition;
}

/* Topic records come before checkpoints, as in normal operation. A side log belongs to no topic, so
 * its folder stays unknown to the catalogue and is kept. */
static enum err changes_build(struct rebuild *rebuild, size_t *out_topic_count)
{
    size_t position = 0, count = 0;
    struct store_log *log;
    rebuild->sorted = calloc(MAX(rebuild->log_count, (size_t)1), sizeof(struct store_log *));
    if (!rebuild->sorted)
        return ERR_NO_MEMORY;
    while ((log = map_next(&rebuild->logs, &position)))
        if (log->key.partition != STORE_REPLICA_SIDE_PARTITION)
            rebuild->sorted[count++] = log;
    qsort(rebuild->sorted, count, sizeof(struct store_log *), log_compare);
    enum err err = fact_add(rebuild, NULL, 0);
    for (size_t i = 0; i < count && err == ERR_OK; i++) {
        const struct store_log_key *key = &rebuild->sorted[i]->key;
        bool is_last =
            i + 1 == count || !uuid_equal(&key->topic, &rebuild->sorted[i + 1]->key.topic);
        if (is_last) {
            err = fact_add(rebuild, &key->topic, key->partition + 1);
            ++*out_topic_count;
        }
    }
    for (size_t i = 0; i < count && err == ERR_OK; i++)
        err = checkpoint_add(rebuild, rebuild->sorted[i]);
    return err;
}

static void rebuild_free(struct rebuild *rebuild)
{
    size_t position = 0;
    struct store_log *log;
    rebuild_facts_free(&rebuild->changes);
    while ((log = map_next(&rebuild->logs, &position)))
        log_destroy(log);
    map_deinit(&rebuild->logs);
    free(rebuild->sorted);
    free(rebuild->window.data);
}

enum err rebuild_catalogue(struct store *store, struct diag *diag)
{
    struct rebuild rebuild = {
        .store = store,
        .window = {.os = store->os, .data = malloc(WINDOW_SIZE), .capacity = WINDOW_SIZE}};
    enum err err = rebuild.window.data ? ERR_OK : ERR_NO_MEMORY;
    size_t topic_count = 0;
    map_init(&rebuild.logs, store->seed);
    list_init(&rebuild.changes);
    for (size_t i = 0; i < store->folder->log_count && err == ERR_OK; i++) {
        struct store_log *log;
        err = log_of(&rebuild, &store->folder->logs[i], &log);
        if (err == ERR_OK)
            err = log_read(&rebuild, log);
    }
    if (err == ERR_OK)
        err = journals_read(&rebuild);
    if (err == ERR_OK)
        err = changes_build(&rebuild, &topic_count);
    if (err == ERR_OK)
        err = catalogue_put_all(store->catalogue, &rebuild.changes);
    if (err == ERR_OK && !(store->options.recover & STORE_RECOVER_IMPORT))
        log_warn(store->logger, "store",
                 "the catalogue was lost and has been rebuilt from the logs topics=%zu logs=%zu",
                 topic_count, rebuild.log_count);
    if (err == ERR_OK && rebuild.open_count > 0)
        log_warn(
            store->logger, "store",
            "open transactions stay open until they end or time out; use kafka-transactions.sh to "
            "abort any whose coordinator was another broker partitions=%zu",
            rebuild.open_count);
    if (err != ERR_OK)
        diag_set(diag, "the catalogue of %s cannot be rebuilt from its logs: %s", store->dir,
                 err_text(err));
    rebuild_free(&rebuild);
    return err;
}
