// Fills a large system table over several turns, so that core 0 serves its clients in between.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/query/query.h"

struct query_steps_options {
    /* Adds the rows of one item, such as a topic. At the end it instead releases what the state
     * holds, and returns false. The server's data can change between two calls. */
    bool (*next)(void *state, struct core *core, struct query_rows *rows);
    void *state; /* is moved, so it must not point into itself */
    size_t state_size;
    size_t step_count; /* the items of one turn, which should take about a millisecond */
};

/* Calls next until it returns false, and then query_rows_end(), possibly synchronously like any
 * fill. Core 0 only. */
void query_steps_run(struct core *core, struct query_rows *rows,
                     const struct query_steps_options *options);

/* Replaces the reference *topic with one to the next topic by name. NULL precedes the first topic
 * and follows the last, for which it returns false. */
bool query_steps_next_topic(struct core *core, const struct broker_topic **topic);
