// Runs the steps of a system table as a task of core 0.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/steps.h"

#include <stdlib.h>

#include "lib/base/shrinkable.h"

struct steps {
    struct core_task task;
    struct query_rows *rows;
    struct query_steps_options options;
    max_align_t state[];
};

static void step_run(struct core *core, struct core_task *task)
{
    struct steps *steps = CONTAINER_OF(task, struct steps, task);
    size_t count =
        SHRINKABLE("query: items of a system table's step", steps->options.step_count, 1);
    for (size_t i = 0; i < count; i++)
        if (!steps->options.next(steps->state, core, steps->rows)) {
            query_rows_end(steps->rows);
            free(steps);
            return;
        }
    core_task_post(core, task);
}

void query_steps_run(struct core *core, struct query_rows *rows,
                     const struct query_steps_options *options)
{
    struct steps *steps = malloc(sizeof(*steps) + options->state_size);
    CHECK(options->step_count > 0);
    if (!steps) { /* only the last call releases the state */
        while (options->next(options->state, core, rows)) {
        }
        query_rows_end(rows);
        return;
    }
    *steps = (struct steps){.rows = rows, .options = *options};
    memcpy(steps->state, options->state, options->state_size);
    core_task_init(&steps->task, step_run);
    step_run(core, &steps->task);
}

bool query_steps_next_topic(struct core *core, const struct broker_topic **topic)
{
    const struct broker_topic *next =
        broker_topic_after(core, BROKER_SCOPE_BOTH, *topic ? (*topic)->name : SLICE_NULL);
    broker_topic_unref(*topic);
    *topic = next ? broker_topic_ref(next) : NULL;
    return next != NULL;
}
