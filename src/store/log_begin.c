// Starts a log that reuses the key of a deleted one, whose journal entries must be ignored.
// SPDX-License-Identifier: Apache-2.0
//
// The log's journal entries are numbered from a base above any number that an earlier log can have
// used. A checkpoint records that base before the first entry, and replay skips entries with lower
// numbers.
#include <stdlib.h>

#include "lib/base/text.h"
#include "store/log.h"

#define LSN_SHIFT 32 /* a log has fewer than 2^32 journal entries */

struct log_beginning {
    struct catalogue_change change;
    uint8_t key[CHECKPOINT_KEY_SIZE];
    struct text value;
    store_done_fn done;
    void *arg;
};

static void beginning_done(struct catalogue_change *change, enum err err)
{
    struct log_beginning *beginning = CONTAINER_OF(change, struct log_beginning, change);
    store_done_fn done = beginning->done;
    void *arg = beginning->arg;
    text_deinit(&beginning->value);
    free(beginning);
    done(arg, err);
}

void store_log_begin(struct store_log *log, uint32_t nth, store_done_fn done, void *arg)
{
    struct catalogue *catalogue = log->store->catalogue;
    struct log_beginning *beginning = calloc(1, sizeof(*beginning));
    CHECK(log->end == 0 && log->commit.inflight_count == 0 && list_empty(&log->commit.queue));
    enum err err = beginning ? ERR_OK : ERR_NO_MEMORY;
    if (beginning) {
        text_init(&beginning->value);
        beginning->change.key = checkpoint_key(&log->key, beginning->key);
        if (catalogue_get(catalogue, beginning->change.key).data)
            err = ERR_BUSY;
    }
    if (err == ERR_OK) {
        log->commit.lsn = log->checkpoint.lsn = (uint64_t)nth << LSN_SHIFT;
        log->commit.lsn_next = log->commit.lsn + 1;
        err = log_checkpoint_encode(log, &beginning->value);
    }
    if (err != ERR_OK) {
        if (beginning)
            text_deinit(&beginning->value);
        free(beginning);
        done(arg, err);
        return;
    }
    beginning->change.value = slice_make(beginning->value.data, beginning->value.size);
    beginning->change.done = beginning_done;
    beginning->done = done;
    beginning->arg = arg;
    catalogue_put(catalogue, &beginning->change);
}

bool store_log_is_leaving(const struct store *store, const struct store_log_key *key)
{
    uint8_t bytes[CHECKPOINT_KEY_SIZE];
    return slice_equal_text(catalogue_get(store->catalogue, checkpoint_key(key, bytes)),
                            CHECKPOINT_GONE);
}
