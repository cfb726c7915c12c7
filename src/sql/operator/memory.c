// Allocates and frees the memory of a step, so that a waiting task does not keep its largest one.
// SPDX-License-Identifier: Apache-2.0
#include "sql/operator/memory.h"

#include <stdlib.h>

#include "sql/operator/chain_cache.h"

bool operator_memory_acquire(struct operator_task *task)
{
    /* The values are not cleared, so that only the pages of the query's columns are touched. */
    size_t size = (OPERATOR_COLUMNS_MAX + 2) * sizeof(struct query_value);
    bool has_memory = true;
    for (size_t i = 0; i < COUNT_OF(task->values); i++)
        has_memory &= task->values[i] || (task->values[i] = malloc(size));
    if (!has_memory)
        operator_file_fail(task, ERR_NO_MEMORY, NULL);
    return has_memory;
}

/* The cache of a chain has its own charge, and SQLite's memory has one for all connections. */
static size_t kept_size(const struct operator_task *task)
{
    const struct operator_chain *chain = task->chain;
    size_t size = sizeof(*task) + task->stored.capacity + task->progress.done_key.capacity +
                  task->plan->summary.input_count * sizeof(*task->fields);
    size += task->outputs.capacity + task->dead_letters.capacity + task->changes.capacity +
            task->arena.size_total + task->group_arena.size_total;
    for (size_t i = 0; i < COUNT_OF(task->partitions); i++)
        size += task->partitions[i].count * sizeof(*task->partitions[i].list);
    if (task->options.task_index == 0 && task->options.stage != OPERATOR_KEYED) /* once for all */
        size += sizeof(*task->plan) + task->plan->arena.size_total;
    if (chain)
        size += sizeof(*chain) + chain->key.capacity + chain->value.capacity;
    for (size_t i = 0; chain && i < chain->node_count; i++) {
        const struct operator_node *node = &chain->nodes[i];
        size += sizeof(*node) + sizeof(*node->cache) + node->ops->own_size + node->queue.capacity +
                node->resume.capacity + node->key.capacity + node->value.capacity +
                node->stage->column_count * sizeof(*node->results);
    }
    return size;
}

void operator_memory_charge(struct operator_task *task, size_t size)
{
    struct budget *budget = task->options.meter->memory->budget;
    budget_charge_always(budget, size);
    budget_release(budget, task->charged_size);
    task->charged_size = size;
}

void operator_memory_release(struct operator_task *task, bool keeps_result)
{
    struct text *texts[] = {&task->rows,   &task->key,    &task->session_key, &task->value,
                            &task->loaded, &task->column, &task->json,        &task->name};
    if (!keeps_result) {
        text_deinit(&task->outputs);
        text_deinit(&task->dead_letters);
        text_deinit(&task->changes);
        arena_deinit(&task->arena);
    }
    for (size_t i = 0; i < COUNT_OF(texts); i++)
        text_deinit(texts[i]);
    for (size_t i = 0; i < COUNT_OF(task->values); i++) {
        free(task->values[i]);
        task->values[i] = NULL;
    }
    if (task->groups.count == 0)
        arena_deinit(&task->group_arena);
    for (size_t i = 0; task->chain && i < task->chain->node_count; i++)
        if (task->chain->nodes[i].queue.size == 0)
            text_deinit(&task->chain->nodes[i].queue);
    operator_memory_charge(task, kept_size(task));
}
