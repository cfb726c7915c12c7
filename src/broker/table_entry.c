// Allocates the entries of tables, and counts their references.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/table.h"

void *broker_table_entry_new(struct core *core, size_t size, struct slice key)
{
    struct budget *budget = reactor_budget(core_reactor(core));
    if (!budget_charge(budget, size + key.size))
        return NULL;
    struct table_entry *entry = calloc(1, size + key.size);
    if (!entry) {
        budget_release(budget, size + key.size);
        return NULL;
    }
    atomic_init(&entry->refs, 1);
    entry->budget = budget;
    entry->size_bytes = size + key.size;
    entry->key = slice_make((uint8_t *)entry + size, key.size);
    if (key.size > 0)
        memcpy((uint8_t *)entry + size, key.data, key.size);
    return entry;
}

void *broker_table_entry_ref(const struct table_entry *entry)
{
    struct table_entry *shared = (struct table_entry *)(uintptr_t)entry;
    atomic_fetch_add_explicit(&shared->refs, 1, memory_order_relaxed);
    return shared;
}

void broker_table_entry_unref(struct table_entry *entry)
{
    if (!entry || atomic_fetch_sub_explicit(&entry->refs, 1, memory_order_acq_rel) != 1)
        return;
    if (entry->release)
        entry->release(entry);
    budget_release(entry->budget, entry->size_bytes);
    free(entry);
}
