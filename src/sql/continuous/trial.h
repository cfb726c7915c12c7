// Evaluates the first records of a query at CREATE, without writing anything.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/continuous/change.h"

struct query_topic;

/* Returns the greatest age of the timestamps of the first rows, or 0 if it finds no row. topics has
 * the open topic of each input of the draft. An error only ends the trial, because the query
 * reports it when it runs. It runs in the job of the change. */
int64_t continuous_trial_age_ms(struct continuous_change *change, struct query_topic **topics);
