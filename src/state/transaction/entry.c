// A transactional id in memory: its timer, the calls that wait for it, and when it may go.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/query_ids.h"
#include "lib/base/backoff.h"
#include "lib/base/units.h"
#include "state/transaction/coordinator.h"

#define WRITE_SIZE_MIN 4096 /* the smallest buffer of the pool */

static void entry_timer(struct core *core, struct core_timer *timer);

/* An entry and its id are two allocations. */
static void overhead_update(struct transaction_ids *transactions)
{
    const struct map *by_id = &transactions->by_id;
    budget_overhead_set(&transactions->overhead,
                        map_size(by_id) + by_id->count * 2 * BUDGET_MALLOC_SIZE);
}

static void id_remove(struct transaction_ids *transactions, struct slice id)
{
    map_remove(&transactions->by_id, id);
    map_shrink(&transactions->by_id);
    overhead_update(transactions);
}

struct transaction_entry *transaction_entry_find(struct transaction_ids *transactions,
                                                 struct slice id)
{
    return map_get(&transactions->by_id, id);
}

/* Some jobs take a new id for each checkpoint, so an id counts as a write. A continuous query was
 * admitted at its creation, and dropping it claims ids that may have expired. */
bool transaction_entry_is_admitted(struct core *core, struct slice id)
{
    return broker_query_ids_has(id) || budget_admits_write(reactor_budget(core_reactor(core)));
}

struct transaction_entry *transaction_entry_new(struct transaction_partition *partition,
                                                struct slice id)
{
    struct transaction_ids *transactions = partition->transactions;
    struct core *core = transactions->core;
    struct budget *budget = reactor_budget(core_reactor(core));
    if (!budget_charge(budget, sizeof(struct transaction_entry)))
        return NULL;
    struct transaction_entry *entry = calloc(1, sizeof(*entry));
    if (!entry) {
        budget_release(budget, sizeof(*entry));
        return NULL;
    }
    entry->partition = partition;
    entry->timer_ms = entry->retry_ms = entry->abort_ms = TRANSACTION_NEVER_MS;
    core_timer_init(&entry->timer, entry_timer);
    core_task_init(&entry->gathered, transaction_write_gathered);
    list_init(&entry->parked);
    list_init(&entry->enders);
    list_init(&entry->node);
    list_init(&entry->overdue_node);
    enum err err = transaction_state_init(&entry->transaction, id, budget, core_random(core));
    if (err || !map_put(&transactions->by_id, entry->transaction.id, entry, NULL)) {
        transaction_state_deinit(&entry->transaction);
        free(entry);
        budget_release(budget, sizeof(*entry));
        return NULL;
    }
    overhead_update(transactions);
    list_push_back(&partition->entries, &entry->node);
    return entry;
}

void transaction_entry_free(struct transaction_entry *entry)
{
    struct transaction_ids *transactions = entry->partition->transactions;
    struct budget *budget = entry->transaction.budget;
    core_timer_cancel(transactions->core, &entry->timer);
    core_task_cancel(&entry->gathered);
    if (!entry->is_lost)
        id_remove(transactions, entry->transaction.id);
    list_remove(&entry->node);
    list_remove(&entry->overdue_node);
    transaction_state_deinit(&entry->transaction);
    free(entry);
    budget_release(budget, sizeof(*entry));
}

/* --- waiting --- */

static bool entry_is_busy(const struct transaction_entry *entry)
{
    return entry->is_asking || entry->is_leaving || entry->transaction.is_moving ||
           transaction_state_is_prepared(&entry->transaction);
}

static int64_t entry_now_ms(const struct transaction_entry *entry)
{
    return transaction_coordinator_now_ms(entry->partition->transactions);
}

bool transaction_entry_park(struct transaction_entry *entry, struct transaction_call *call,
                            bool is_add)
{
    if (!entry_is_busy(entry) || (is_add && entry->gathering))
        return false;
    call->deadline_ms = entry_now_ms(entry) + TRANSACTION_WAIT_MS;
    list_push_back(&entry->parked, &call->call.node);
    return true;
}

void transaction_entry_park_first(struct transaction_entry *entry, struct transaction_call *call)
{
    call->deadline_ms = entry_now_ms(entry) + TRANSACTION_WAIT_MS;
    list_push_front(&entry->parked, &call->call.node);
}

static struct transaction_call *parked_first(struct transaction_entry *entry)
{
    struct list *node = list_first(&entry->parked);
    return node ? CONTAINER_OF(LIST_ENTRY(node, struct broker_call, node), struct transaction_call,
                               call)
                : NULL;
}

static void parked_serve(struct transaction_entry *entry)
{
    struct transaction_call *call;
    while ((!entry_is_busy(entry) || entry->gathering) && (call = parked_first(entry))) {
        if (entry_is_busy(entry) && !call->is_add)
            return;
        list_remove(&call->call.node);
        call->call.serve(entry->partition->transactions->core, &call->call);
    }
}

static void parked_expire(struct transaction_entry *entry)
{
    struct transaction_call *call;
    while ((call = parked_first(entry)) && call->deadline_ms <= entry_now_ms(entry)) {
        list_remove(&call->call.node);
        broker_call_finish(entry->partition->transactions->core, &call->call, ERR_CONCURRENT);
    }
}

/* --- what ended it --- */

void transaction_entry_end_park(struct transaction_entry *entry, struct transaction_call *call)
{
    call->deadline_ms = entry_now_ms(entry) + TRANSACTION_VISIBLE_MS;
    list_push_back(&entry->enders, &call->call.node);
    if (entry->partition->transactions->is_draining || entry->is_lost)
        transaction_entry_end_answer(entry);
}

void transaction_entry_end_answer(struct transaction_entry *entry)
{
    struct list *node;
    while ((node = list_pop_front(&entry->enders)))
        broker_call_finish(entry->partition->transactions->core,
                           LIST_ENTRY(node, struct broker_call, node), ERR_OK);
}

/* All of them were parked in the same moment. */
static int64_t enders_due_ms(struct transaction_entry *entry)
{
    struct list *node = list_first(&entry->enders);
    return node ? CONTAINER_OF(LIST_ENTRY(node, struct broker_call, node), struct transaction_call,
                               call)
                      ->deadline_ms
                : TRANSACTION_NEVER_MS;
}

/* --- time --- */

/* Wall clock: how long until nobody may want this id any more. */
static int64_t expiry_left_ms(const struct transaction_entry *entry)
{
    struct core *core = entry->partition->transactions->core;
    int64_t age_ms = core_wall_ms(core) - entry->transaction.now.update_ms;
    return broker_settings_now(core)->transactional_id_expiration_ms - age_ms;
}

static bool may_leave(const struct transaction_entry *entry)
{
    return !entry_is_busy(entry) && entry->writes == 0 && list_empty(&entry->parked) &&
           entry->retry_ms == TRANSACTION_NEVER_MS &&
           transaction_state_is_over(&entry->transaction);
}

static bool may_abort(const struct transaction_entry *entry)
{
    return !entry_is_busy(entry) && entry->retry_ms == TRANSACTION_NEVER_MS &&
           entry->transaction.now.state == TRANSACTION_ONGOING;
}

static void entry_abort(struct transaction_entry *entry)
{
    struct core *core = entry->partition->transactions->core;
    log_info(core_logger(core), "broker",
             "aborting a transaction that exceeded its timeout id=%.*s timeout_ms=%d",
             (int)MIN(entry->transaction.id.size, (size_t)200),
             (const char *)entry->transaction.id.data, entry->transaction.now.timeout_ms);
    transaction_state_expire(&entry->transaction, core_wall_ms(core));
    transaction_write_move(entry, NULL);
}

static bool is_overdue(const struct transaction_entry *entry)
{
    return may_abort(entry) ? entry->abort_ms <= entry_now_ms(entry)
                            : may_leave(entry) && expiry_left_ms(entry) <= 0;
}

/* Aborts go first, because an open transaction holds readers back. */
static void overdue_add(struct transaction_entry *entry)
{
    struct list *overdue = &entry->partition->transactions->overdue;
    list_remove(&entry->overdue_node);
    if (may_abort(entry))
        list_push_front(overdue, &entry->overdue_node);
    else
        list_push_back(overdue, &entry->overdue_node);
}

void transaction_entry_sweep(struct transaction_ids *transactions)
{
    struct list *node;
    while (transactions->sweep_size < TRANSACTION_SWEEP_SIZE_MAX && !transactions->is_draining &&
           (node = list_pop_front(&transactions->overdue))) {
        struct transaction_entry *entry = LIST_ENTRY(node, struct transaction_entry, overdue_node);
        if (is_overdue(entry)) { /* its producer may have returned */
            size_t size = WRITE_SIZE_MIN + entry->transaction.id.size;
            entry->sweep_size += size;
            transactions->sweep_size += size;
            if (may_abort(entry))
                entry_abort(entry);
            else
                transaction_write_tombstone(entry);
        }
        transaction_entry_settle(entry);
    }
}

void transaction_entry_retry(struct transaction_entry *entry)
{
    int64_t delay_ms =
        (int64_t)backoff_delay(TRANSACTION_RETRY_MS, TRANSACTION_RETRY_MS_MAX, entry->failures);
    if (entry->retry_ms != TRANSACTION_NEVER_MS)
        return;
    entry->failures++;
    entry->retry_ms = entry_now_ms(entry) + delay_ms;
}

static void parked_end(struct transaction_entry *entry, enum err err)
{
    struct transaction_call *call;
    while ((call = parked_first(entry))) {
        list_remove(&call->call.node);
        broker_call_finish(entry->partition->transactions->core, &call->call, err);
    }
}

void transaction_entry_fail(struct transaction_entry *entry, enum err err)
{
    transaction_entry_retry(entry);
    parked_end(entry, err);
}

static void entry_retry(struct transaction_entry *entry)
{
    entry->retry_ms = TRANSACTION_NEVER_MS;
    if (transaction_state_is_prepared(&entry->transaction))
        transaction_markers_send(entry);
    else if (entry->is_stale && !entry_is_busy(entry))
        transaction_write_again(entry);
}

static void entry_timer(struct core *core, struct core_timer *timer)
{
    struct transaction_entry *entry = CONTAINER_OF(timer, struct transaction_entry, timer);
    struct transaction_ids *transactions = entry->partition->transactions;
    int64_t now_ms = entry_now_ms(entry);
    entry->timer_ms = TRANSACTION_NEVER_MS;
    parked_expire(entry);
    if (enders_due_ms(entry) <= now_ms)
        transaction_entry_end_answer(entry);
    if (entry->retry_ms <= now_ms)
        entry_retry(entry);
    if (is_overdue(entry))
        overdue_add(entry);
    transaction_entry_settle(entry);
    transaction_entry_sweep(transactions);
}

static int64_t entry_due_ms(struct transaction_entry *entry)
{
    int64_t due_ms = MIN(entry->retry_ms, enders_due_ms(entry));
    const struct transaction_call *call = parked_first(entry);
    if (call)
        due_ms = MIN(due_ms, call->deadline_ms);
    if (!list_empty(&entry->overdue_node) && is_overdue(entry))
        return due_ms;
    if (may_abort(entry))
        due_ms = MIN(due_ms, entry->abort_ms);
    if (may_leave(entry)) {
        int64_t left_ms = MAX(MIN(expiry_left_ms(entry), TRANSACTION_CHECK_MS), 0);
        due_ms = MIN(due_ms, entry_now_ms(entry) + left_ms);
    }
    return due_ms;
}

/* --- another node coordinates it -------------------------------------------------------------- */

/* What is on its way refers to the entry. */
static void lost_end(struct transaction_entry *entry)
{
    if (entry->writes == 0 && entry->markers == 0 && !entry->is_asking)
        transaction_entry_free(entry);
}

/* A decision is durable: its markers come from the new coordinator. */
void transaction_entry_lose(struct transaction_entry *entry)
{
    struct transaction_ids *transactions = entry->partition->transactions;
    core_timer_cancel(transactions->core, &entry->timer);
    id_remove(transactions, entry->transaction.id);
    list_remove(&entry->node);
    list_remove(&entry->overdue_node);
    entry->is_lost = true;
    entry->partition = &transactions->limbo;
    list_push_back(&transactions->limbo.entries, &entry->node);
    parked_end(entry, ERR_MOVED);
    transaction_entry_end_answer(entry);
    if (entry->gathering)
        transaction_write_drop(entry, ERR_MOVED);
    else
        lost_end(entry);
}

void transaction_entry_settle(struct transaction_entry *entry)
{
    struct transaction_ids *transactions = entry->partition->transactions;
    if (entry->writes == 0) {
        CHECK(transactions->sweep_size >= entry->sweep_size);
        transactions->sweep_size -= entry->sweep_size;
        entry->sweep_size = 0;
    }
    if (entry->is_lost) {
        lost_end(entry);
        return;
    }
    if (entry->partition->log.load != STATELOG_LOADED || entry->is_settling)
        return;
    entry->is_settling = true;
    if (transaction_state_is_prepared(&entry->transaction) && !entry->transaction.is_moving &&
        entry->retry_ms == TRANSACTION_NEVER_MS && entry->markers == 0)
        transaction_markers_send(entry);
    parked_serve(entry);
    entry->is_settling = false;
    bool is_wanted = entry->transaction.now.epoch != -1 || entry_is_busy(entry) ||
                     entry->writes > 0 || !list_empty(&entry->parked);
    if (!is_wanted) {
        transaction_entry_free(entry);
        return;
    }
    /* Invariant 2: an open transaction has a deadline. */
    DCHECK(entry->transaction.now.state != TRANSACTION_ONGOING ||
           entry->abort_ms != TRANSACTION_NEVER_MS);
    int64_t due_ms = entry_due_ms(entry);
    if (due_ms >= entry->timer_ms)
        return; /* the timer looks again when it fires */
    entry->timer_ms = due_ms;
    core_timer_set(transactions->core, &entry->timer, (uint64_t)due_ms * NS_PER_MS);
}
