// The transaction coordinator: holds all transactional ids on core 0, loaded at every start.
// SPDX-License-Identifier: Apache-2.0
#include "state/transaction/coordinator.h"

#include <stdlib.h>

#include "lib/base/units.h"

int64_t transaction_coordinator_now_ms(const struct transaction_ids *transactions)
{
    return (int64_t)(core_now_ns(transactions->core) / NS_PER_MS);
}

/* --- startup --- */

/* In a cluster, a partition is loaded when this node becomes its leader. */
static void start_run(struct core *core, struct core_task *task)
{
    struct transaction_ids *transactions = CONTAINER_OF(task, struct transaction_ids, start);
    if (statelog_is_shared(&transactions->log))
        transactions->is_starting = false;
    else
        statelog_load_all(&transactions->log);
}

static void start_timer(struct core *core, struct core_timer *timer)
{
    statelog_load_all(&CONTAINER_OF(timer, struct transaction_ids, start_again)->log);
}

static void loaded_all(struct statelog *log, enum err err)
{
    struct transaction_ids *transactions = CONTAINER_OF(log, struct transaction_ids, log);
    if (transactions->is_starting && err)
        core_timer_set(log->core, &transactions->start_again,
                       core_now_ns(log->core) + TRANSACTION_RETRY_MS * NS_PER_MS);
    else
        transactions->is_starting = false;
}

/* --- the coordinator --- */

static void partition_init(struct statelog_partition *log)
{
    struct transaction_partition *partition = CONTAINER_OF(log, struct transaction_partition, log);
    partition->transactions = CONTAINER_OF(log->statelog, struct transaction_ids, log);
    list_init(&partition->entries);
}

static const struct statelog_ops log_ops = {.topic = TRANSACTION_TOPIC,
                                            .what = "transaction state",
                                            .segment_bytes = TRANSACTION_SEGMENT_SIZE,
                                            .partition_size = sizeof(struct transaction_partition),
                                            .wait_ms = TRANSACTION_LOAD_WAIT_MS,
                                            .init = partition_init,
                                            .record = transaction_load_record,
                                            .loaded = transaction_load_end,
                                            .loaded_all = loaded_all,
                                            .lost = transaction_load_lost,
                                            .is_eager = true};

struct transaction_ids *transaction_coordinator(struct core *core)
{
    struct transaction_ids *transactions = core_slot_get(core, CORE_SLOT_TRANSACTION);
    CHECK(transactions);
    return transactions;
}

int64_t transaction_coordinator_abort_ms(const struct transaction_ids *transactions,
                                         int64_t left_ms)
{
    int64_t interval_ms = broker_settings_now(transactions->core)->transaction_abort_interval_ms;
    int64_t due_ms = transaction_coordinator_now_ms(transactions) + left_ms;
    return due_ms + interval_ms - (due_ms - transactions->opened_ms) % interval_ms;
}

/* Starts loading, so that transactions interrupted by the last shutdown are finished. */
static enum err part_open(struct core *core)
{
    struct transaction_ids *transactions = calloc(1, sizeof(*transactions));
    if (!transactions)
        return ERR_NO_MEMORY;
    transactions->core = core;
    transactions->opened_ms = transaction_coordinator_now_ms(transactions);
    transactions->limbo.transactions = transactions;
    list_init(&transactions->limbo.entries);
    list_init(&transactions->overdue);
    transactions->overhead.budget = reactor_budget(core_reactor(core));
    map_init(&transactions->by_id, core_random(core));
    statelog_init(&transactions->log, &log_ops, core,
                  broker_settings_now(core)->transaction_state_log_num_partitions);
    core_task_init(&transactions->start, start_run);
    core_timer_init(&transactions->start_again, start_timer);
    core_slot_set(core, CORE_SLOT_TRANSACTION, transactions);
    group_coordinator_above(core)->check = transaction_check;
    transactions->is_starting =
        broker_topic_find(core, BROKER_SCOPE_LOCAL, SLICE_LITERAL(TRANSACTION_TOPIC)) != NULL;
    if (transactions->is_starting)
        core_task_post(core, &transactions->start);
    return ERR_OK;
}

static struct list *entries_at(const struct transaction_ids *transactions, uint32_t index)
{
    struct statelog_partition *log = statelog_partition_at(&transactions->log, index);
    return &CONTAINER_OF(log, struct transaction_partition, log)->entries;
}

/* Completes the calls that wait for markers, since their decision is durable. The markers are
 * written after the next start. */
static void part_drain(struct core *core)
{
    struct transaction_ids *transactions = transaction_coordinator(core);
    transactions->is_draining = true;
    for (uint32_t i = 0; i < transactions->log.partition_count; i++)
        list_for_each (node, entries_at(transactions, i))
            transaction_entry_end_answer(LIST_ENTRY(node, struct transaction_entry, node));
}

static void part_close(struct core *core)
{
    struct transaction_ids *transactions = core_slot_get(core, CORE_SLOT_TRANSACTION);
    if (!transactions)
        return;
    core_task_cancel(&transactions->start);
    core_timer_cancel(transactions->core, &transactions->start_again);
    for (uint32_t i = 0; i < transactions->log.partition_count; i++) {
        list_for_each_safe (node, following, entries_at(transactions, i)) {
            transaction_entry_free(LIST_ENTRY(node, struct transaction_entry, node));
        }
    }
    list_for_each_safe (node, following, &transactions->limbo.entries)
        transaction_entry_free(LIST_ENTRY(node, struct transaction_entry, node));
    statelog_deinit(&transactions->log);
    map_deinit(&transactions->by_id);
    budget_overhead_set(&transactions->overhead, 0);
    free(transactions);
    core_slot_set(core, CORE_SLOT_TRANSACTION, NULL);
}

const struct broker_module transaction_module = {
    .open = part_open, .drain = part_drain, .close = part_close};

enum statelog_entry_result
transaction_coordinator_enter(struct core *core, struct broker_call *call, struct slice id,
                              bool create, struct transaction_partition **out_partition)
{
    struct transaction_ids *transactions = transaction_coordinator(core);
    struct statelog_partition *log;
    *out_partition = NULL;
    if (id.size == 0 || id.size > TRANSACTION_ID_SIZE_MAX) {
        broker_call_finish(core, call, ERR_INVALID);
        return STATELOG_WAIT;
    }
    enum statelog_entry_result way = statelog_enter(&transactions->log, call, id, create, &log);
    if (log)
        *out_partition = CONTAINER_OF(log, struct transaction_partition, log);
    return way;
}
