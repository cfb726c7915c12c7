// Reads a partition of __transaction_state back into memory; what was decided there is finished.
// SPDX-License-Identifier: Apache-2.0
#include "state/transaction/coordinator.h"
#include "state/transaction/record.h"

static enum err part_load(void *arg, struct slice topic, int32_t partition)
{
    struct transaction_part *part = transaction_part_get(arg, topic, partition);
    if (!part)
        return ERR_NO_MEMORY;
    part->is_new = false;
    return ERR_OK;
}

static enum err part_pass(void *arg, struct slice topic, int32_t partition)
{
    return ERR_OK;
}

enum err transaction_load_record(struct statelog_partition *log, const struct batch_header *header,
                                 const struct record *record)
{
    struct transaction_partition *partition = CONTAINER_OF(log, struct transaction_partition, log);
    struct slice id;
    struct transaction_value value;
    enum err err = transaction_record_read_key(record->key, &id);
    if (err)
        return err;
    struct transaction_entry *entry = transaction_entry_find(partition->transactions, id);
    if (!record->value.data) {
        if (entry)
            transaction_entry_free(entry);
        return ERR_OK;
    }
    /* As a whole or not at all. */
    err = transaction_record_read_value(record->value, &value, part_pass, NULL);
    if (err)
        return err;
    if (!entry)
        entry = transaction_entry_new(partition, id);
    if (!entry)
        return ERR_NO_MEMORY;
    transaction_part_remove_all(&entry->transaction);
    entry->transaction.now = value;
    return transaction_record_read_value(record->value, &value, part_load, &entry->transaction);
}

/* What ran when the server stopped has the rest of its time. */
static void entry_begin(struct transaction_entry *entry)
{
    struct transaction_ids *transactions = entry->partition->transactions;
    const struct transaction_value *now = &entry->transaction.now;
    int64_t passed_ms = core_wall_ms(transactions->core) - now->start_ms;
    int64_t left_ms = now->timeout_ms - MAX(MIN(passed_ms, (int64_t)now->timeout_ms), 0);
    entry->abort_ms = transaction_coordinator_abort_ms(transactions, left_ms);
    transaction_entry_settle(entry);
}

void transaction_load_end(struct statelog_partition *log, enum err err)
{
    struct transaction_partition *partition = CONTAINER_OF(log, struct transaction_partition, log);
    list_for_each_safe (node, following, &partition->entries) {
        struct transaction_entry *entry = LIST_ENTRY(node, struct transaction_entry, node);
        if (err)
            transaction_entry_free(entry);
        else
            entry_begin(entry);
    }
    if (!log->topic &&
        !list_empty(&partition->entries)) /* only a standalone server, at its start */
        budget_excuse(reactor_budget(core_reactor(partition->transactions->core)));
}

void transaction_load_lost(struct statelog_partition *log)
{
    struct transaction_partition *partition = CONTAINER_OF(log, struct transaction_partition, log);
    list_for_each_safe (node, following, &partition->entries)
        transaction_entry_lose(LIST_ENTRY(node, struct transaction_entry, node));
    statelog_left(log);
}
