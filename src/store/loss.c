// Keeps the last loss in a journal across restarts, and reports the damage of a lookup.
// SPDX-License-Identifier: Apache-2.0
//
// The catalogue's fact "loss-of-journal/" has a random number (u64, big-endian) for that loss.
#include "store/loss.h"

#include "lib/base/endian.h"
#include "store/log/log.h"

#define KEY SLICE_LITERAL("floss-of-journal/")

void store_loss_passed(const struct store_log *log, int64_t *out_first, int64_t *out_next)
{
    *out_first = log->home->passed_first;
    *out_next = log->home->passed_next;
}

uint64_t store_loss_of_journal(const struct store *store)
{
    return store->journal_loss;
}

static void saved(struct catalogue_change *change, enum err err)
{
    /* catalogue_put_all() returns the result */
}

static void loss_save(struct store *store)
{
    uint8_t value[sizeof(uint64_t)];
    struct list changes;
    struct catalogue_change change = {
        .key = KEY, .value = slice_make(value, sizeof(value)), .done = saved};
    be64_put(value, store->journal_loss);
    list_init(&changes);
    list_push_back(&changes, &change.node);
    enum err err = catalogue_put_all(store->catalogue, &changes);
    if (err)
        log_error(store->logger, "store",
                  "cannot record the journal's damage; create missing JetStream consumers before "
                  "the next restart error=%s",
                  err_name(err));
}

void store_loss_load(struct store *store, bool is_new)
{
    struct slice value = catalogue_get(store->catalogue, KEY);
    if (is_new) {
        store->journal_loss = core_random(store->cores[0].core) | 1;
        loss_save(store);
    } else if (value.size == sizeof(uint64_t)) {
        store->journal_loss = be64_get(value.data);
    }
}
