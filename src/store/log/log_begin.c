// Starts a log that reuses the key of a deleted one, whose journal entries must be ignored.
// SPDX-License-Identifier: Apache-2.0
//
// The log's journal entries are numbered from a base above any number that an earlier log can have
// used. A checkpoint records that base before the first entry, and replay skips entries with lower
// numbers. A caller that cannot count the earlier logs passes 0, which is enough if they wrote
// nothing since the start: the base is then above all entries that the start has replayed.
#include <stdlib.h>

#include "lib/base/text.h"
#include "store/log/log.h"

#define LSN_SHIFT 32 /* a log has fewer than 2^32 journal entries */

struct log_beginning {
    struct catalogue_change change;
    struct core_message message;
    struct store *store;
    struct core *home;
    enum err err;
    uint8_t key[CHECKPOINT_KEY_SIZE];
    struct text value;
    store_done_fn done;
    void *arg;
};

static void beginning_end(struct core *core, struct core_message *message)
{
    struct log_beginning *beginning = CONTAINER_OF(message, struct log_beginning, message);
    beginning->done(beginning->arg, beginning->err);
    text_deinit(&beginning->value);
    free(beginning);
}

static void beginning_stored(struct catalogue_change *change, enum err err)
{
    struct log_beginning *beginning = CONTAINER_OF(change, struct log_beginning, change);
    beginning->err = err;
    beginning->message.run = beginning_end;
    core_send(beginning->store->cores[0].core, core_id(beginning->home), &beginning->message);
}

/* Runs on core 0, which has the catalogue. */
static void beginning_store(struct core *core, struct core_message *message)
{
    struct log_beginning *beginning = CONTAINER_OF(message, struct log_beginning, message);
    struct catalogue *catalogue = beginning->store->catalogue;
    if (catalogue_get(catalogue, beginning->change.key).data)
        beginning_stored(&beginning->change, ERR_BUSY);
    else
        catalogue_put(catalogue, &beginning->change);
}

void store_log_begin(struct store_log *log, uint32_t nth, store_done_fn done, void *arg)
{
    struct log_beginning *beginning = malloc(sizeof(*beginning));
    CHECK(log->end == 0 && log->commit.inflight_count == 0 && list_empty(&log->commit.queue));
    if (!beginning) {
        done(arg, ERR_NO_MEMORY);
        return;
    }
    *beginning = (struct log_beginning){
        .store = log->store, .home = log->home->core, .done = done, .arg = arg};
    text_init(&beginning->value);
    if (nth == 0)
        nth = (uint32_t)(log->store->replayed_lsn_max >> LSN_SHIFT) + 1;
    log->commit.lsn = log->checkpoint.lsn = (uint64_t)nth << LSN_SHIFT;
    log->commit.lsn_next = log->commit.lsn + 1;
    beginning->err = log_move_retry(log->home, &log->key)
                         ? ERR_BUSY
                         : log_checkpoint_encode(log, &beginning->value);
    if (beginning->err != ERR_OK) {
        beginning_end(beginning->home, &beginning->message);
        return;
    }
    beginning->change.key = checkpoint_key(&log->key, beginning->key);
    beginning->change.value = slice_make(beginning->value.data, beginning->value.size);
    beginning->change.done = beginning_stored;
    beginning->message.run = beginning_store;
    core_send(beginning->home, 0, &beginning->message);
}

bool store_log_is_leaving(const struct store *store, const struct store_log_key *key)
{
    uint8_t bytes[CHECKPOINT_KEY_SIZE];
    return slice_equal_text(catalogue_get(store->catalogue, checkpoint_key(key, bytes)),
                            CHECKPOINT_GONE);
}
