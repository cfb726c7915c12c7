// The memory budget: one shared counter with a ceiling for each kind of use.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/budget.h"

#include "lib/base/budget_excuse.h"
#include "lib/base/point.h"

/* Charges of long-lived memory may take this fraction of the spare part. A full server needs it to
 * load its stored state, and for the requests that read and delete that state. */
#define MARGIN_SHARE 4

void budget_init(struct budget *budget, size_t size_max)
{
    *budget = (struct budget){.size_max = size_max};
}

static size_t ceiling_of(const struct budget *budget, size_t size, enum budget_use use)
{
    if (use == BUDGET_STAYS)
        return budget->size_max - budget->spare_size + budget->spare_size / MARGIN_SHARE;
    return budget->size_max - (size > BUDGET_SMALL_SIZE ? budget->spare_size / 2 : 0);
}

bool budget_try(struct budget *budget, size_t size, enum budget_use use)
{
    if (budget->size_max < SIZE_MAX && FAULT_POINT("budget: memory is refused"))
        return false;
    size_t size_max = ceiling_of(budget, size, use);
    size_t used = atomic_load_explicit(&budget->used, memory_order_relaxed);
    do {
        if (used > size_max || size > size_max - used)
            return false;
    } while (!atomic_compare_exchange_weak_explicit(&budget->used, &used, used + size,
                                                    memory_order_relaxed, memory_order_relaxed));
    return true;
}

void budget_refused(const struct budget *budget)
{
    if (budget->on_refusal)
        budget->on_refusal(budget->arg);
}

static bool charge(struct budget *budget, size_t size, enum budget_use use)
{
    if (budget_try(budget, size, use))
        return true;
    budget_refused(budget);
    return false;
}

bool budget_charge(struct budget *budget, size_t size)
{
    return charge(budget, size, BUDGET_STAYS);
}

bool budget_charge_passing(struct budget *budget, size_t size)
{
    return charge(budget, size, BUDGET_PASSES);
}

void budget_charge_always(struct budget *budget, size_t size)
{
    size_t before = atomic_fetch_add_explicit(&budget->used, size, memory_order_relaxed);
    CHECK(before <= SIZE_MAX - size);
}

void budget_release(struct budget *budget, size_t size)
{
    size_t before = atomic_fetch_sub_explicit(&budget->used, size, memory_order_relaxed);
    CHECK(before >= size); /* invariant 1: only what was charged is released */
}

size_t budget_used(const struct budget *budget)
{
    return atomic_load_explicit(&budget->used, memory_order_relaxed);
}

size_t budget_total(const struct budget *budget)
{
    return budget_used(budget) + atomic_load_explicit(&budget->overhead, memory_order_relaxed);
}

bool budget_is_full(const struct budget *budget)
{
    return budget_total(budget) >= budget->size_max - budget->spare_size;
}

bool budget_admits(const struct budget *budget)
{
    if (!budget_is_full(budget) && !FAULT_POINT("budget: new state is not admitted"))
        return true;
    budget_refused(budget);
    return false;
}

/* Caches and written streams can double what was loaded. The excuse therefore begins at three
 * eighths of the budget, and grows twice as fast as the state. */
static size_t excusable_size(const struct budget *budget)
{
    size_t overhead = atomic_load_explicit(&budget->overhead, memory_order_relaxed);
    size_t total = budget_used(budget) + overhead, start = budget->size_max / 8 * 3;
    return total > start ? MIN(overhead, 2 * (total - start)) : 0;
}

void budget_excuse(struct budget *budget)
{
    size_t excused = excusable_size(budget);
    if (excused > atomic_load_explicit(&budget->excused, memory_order_relaxed))
        atomic_store_explicit(&budget->excused, excused, memory_order_relaxed);
}

void budget_excuse_revise(struct budget *budget)
{
    size_t excused = atomic_load_explicit(&budget->excused, memory_order_relaxed), revised;
    do {
        revised = excusable_size(budget);
    } while (revised < excused &&
             !atomic_compare_exchange_weak_explicit(&budget->excused, &excused, revised,
                                                    memory_order_relaxed, memory_order_relaxed));
}

bool budget_has_excuse(const struct budget *budget)
{
    return atomic_load_explicit(&budget->excused, memory_order_relaxed) > 0;
}

size_t budget_wanted_size(const struct budget *budget)
{
    return budget_has_excuse(budget) && budget_is_full(budget) ? 2 * budget_total(budget) : 0;
}

bool budget_has_write_room(const struct budget *budget, size_t margin_size)
{
    size_t overhead = atomic_load_explicit(&budget->overhead, memory_order_relaxed);
    size_t excused = atomic_load_explicit(&budget->excused, memory_order_relaxed);
    return budget_used(budget) + (overhead > excused ? overhead - excused : 0) <
           budget->size_max - budget->spare_size + margin_size;
}

bool budget_admits_write(const struct budget *budget)
{
    return budget_admits(budget) || budget_has_write_room(budget, 0);
}
