// Records of __transaction_state on their way to the log; what they say holds once durable.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "state/transaction/coordinator.h"
#include "state/transaction/record.h"

enum write_kind {
    WRITE_MOVE, /* what is next */
    WRITE_AGAIN,
    WRITE_TOMBSTONE,
};

struct transaction_write {
    struct broker_append append;
    struct transaction_entry *entry;
    enum write_kind kind;
    struct list calls; /* to be answered */
};

static struct core *write_core(const struct transaction_write *write)
{
    return write->entry->partition->transactions->core;
}

static void write_applied(struct transaction_write *write, enum err err)
{
    struct transaction_entry *entry = write->entry;
    struct transaction *transaction = &entry->transaction;
    enum transaction_state before = transaction->now.state;
    if (write->kind == WRITE_MOVE && err)
        transaction_state_forget(transaction);
    if (write->kind == WRITE_MOVE && !err)
        transaction_state_apply(transaction);
    if (write->kind == WRITE_TOMBSTONE) {
        entry->is_leaving = false;
        if (!err)
            transaction_state_reset(transaction);
    }
    entry->is_stale = err ? entry->is_stale || write->kind == WRITE_AGAIN : false;
    if (err && write->kind == WRITE_MOVE && list_empty(&write->calls))
        transaction_entry_fail(entry, err);
    else if (entry->is_stale || (err && write->kind == WRITE_TOMBSTONE))
        transaction_entry_retry(entry);
    else if (!err)
        entry->failures = 0;
    if (transaction->now.state == TRANSACTION_ONGOING && before != TRANSACTION_ONGOING)
        entry->abort_ms = transaction_coordinator_abort_ms(entry->partition->transactions,
                                                           transaction->now.timeout_ms);
}

static void write_finish(struct transaction_write *write, enum err err)
{
    struct transaction_entry *entry = write->entry;
    struct core *core = write_core(write);
    struct list *node;
    entry->writes--;
    write_applied(write, err);
    bool is_end =
        write->kind == WRITE_MOVE && !err && transaction_state_is_prepared(&entry->transaction);
    if (err && err != ERR_MOVED)
        log_warn(core_logger(core), "broker", "cannot write transaction state: %s id=%.*s",
                 broker_append_internal_text(err),
                 (int)MIN(entry->transaction.id.size, (size_t)200),
                 (const char *)entry->transaction.id.data);
    while ((node = list_pop_front(&write->calls)) != NULL) {
        struct transaction_call *call =
            CONTAINER_OF(LIST_ENTRY(node, struct broker_call, node), struct transaction_call, call);
        if (!err)
            transaction_state_result(&entry->transaction, call);
        if (is_end)
            transaction_entry_end_park(entry, call);
        else
            broker_call_finish(core, &call->call, err);
    }
    free(write);
    transaction_entry_settle(entry);
}

static void append_done(struct broker_call *call)
{
    struct transaction_write *write = CONTAINER_OF(call, struct transaction_write, append.call);
    struct transaction_ids *transactions = write->entry->partition->transactions;
    buf_unref(write->append.batch.buf);
    write_finish(write, call->err);
    transaction_entry_sweep(transactions);
}

static enum err record_make(const struct transaction_write *write, struct codec_output *key,
                            struct codec_output *value)
{
    const struct transaction *transaction = &write->entry->transaction;
    enum err err = transaction_record_key(key, transaction->id);
    if (!err && write->kind != WRITE_TOMBSTONE)
        err = transaction_record_value(value, transaction, write->kind == WRITE_MOVE);
    return err;
}

static void write_send(struct transaction_write *write)
{
    struct statelog_partition *log = &write->entry->partition->log;
    struct core *core = write_core(write);
    struct codec_output key, value;
    write->append.call.done = append_done;
    codec_output_init(&key, STATELOG_BATCH_SIZE_MAX);
    codec_output_init(&value, STATELOG_BATCH_SIZE_MAX);
    enum err err = record_make(write, &key, &value);
    struct build_record record = {
        .timestamp_ms = core_wall_ms(core),
        .key = slice_make(key.data, key.size),
        .value = write->kind == WRITE_TOMBSTONE ? SLICE_NULL : slice_make(value.data, value.size)};
    if (err)
        broker_call_fail(core, &write->append.call, err);
    else
        statelog_append(log->statelog, log->index, &record, &write->append);
    codec_output_deinit(&key);
    codec_output_deinit(&value);
}

/* NULL: out of memory; what was to be written is forgotten. */
static struct transaction_write *write_new(struct transaction_entry *entry, enum write_kind kind,
                                           struct transaction_call *call)
{
    struct core *core = entry->partition->transactions->core;
    struct transaction_write *write = calloc(1, sizeof(*write));
    if (!write) {
        if (kind == WRITE_MOVE)
            transaction_state_forget(&entry->transaction);
        if (kind != WRITE_MOVE)
            transaction_entry_retry(entry);
        else if (!call)
            transaction_entry_fail(entry, ERR_NO_MEMORY);
        entry->is_stale = entry->is_stale || kind == WRITE_AGAIN;
        if (call)
            broker_call_finish(core, &call->call, ERR_NO_MEMORY);
        return NULL;
    }
    write->entry = entry;
    write->kind = kind;
    list_init(&write->calls);
    entry->writes++;
    if (call)
        list_push_back(&write->calls, &call->call.node);
    return write;
}

void transaction_write_move(struct transaction_entry *entry, struct transaction_call *call)
{
    struct transaction_write *write = write_new(entry, WRITE_MOVE, call);
    if (write)
        write_send(write);
}

void transaction_write_gather(struct transaction_entry *entry, struct transaction_call *call)
{
    if (entry->gathering) {
        list_push_back(&entry->gathering->calls, &call->call.node);
        return;
    }
    entry->gathering = write_new(entry, WRITE_MOVE, call);
    if (entry->gathering)
        core_task_post(entry->partition->transactions->core, &entry->gathered);
}

void transaction_write_gathered(struct core *core, struct core_task *task)
{
    struct transaction_entry *entry = CONTAINER_OF(task, struct transaction_entry, gathered);
    struct transaction_write *write = entry->gathering;
    entry->gathering = NULL;
    write_send(write);
}

void transaction_write_drop(struct transaction_entry *entry, enum err err)
{
    struct transaction_write *write = entry->gathering;
    core_task_cancel(&entry->gathered);
    entry->gathering = NULL;
    write_finish(write, err);
}

void transaction_write_again(struct transaction_entry *entry)
{
    struct transaction_write *write = write_new(entry, WRITE_AGAIN, NULL);
    if (write)
        write_send(write);
}

void transaction_write_tombstone(struct transaction_entry *entry)
{
    struct transaction_write *write = write_new(entry, WRITE_TOMBSTONE, NULL);
    if (!write)
        return;
    entry->is_leaving = true;
    write_send(write);
}
