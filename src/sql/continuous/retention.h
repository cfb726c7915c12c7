// Keeps the retention of a topic from deleting rows that a statement needs or has just written.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/continuous/change.h"

/* Returns true if the topic's retention may at once delete a new row whose timestamp has this age,
 * and then describes the remedies in diag, unless that is NULL. name is the topic's name within its
 * account. Any thread. */
bool continuous_retention_expires(const struct broker_topic *topic, const char *name,
                                  int64_t age_ms, struct diag *diag);
/* Fails CREATE SOURCE if it declares a table whose unchanged rows the topic would delete. */
enum err continuous_retention_check_source(struct continuous_change *change,
                                           const struct broker_topic *topic, const char *name);
/* On core 0: returns true if the statement creates a sink into a topic whose records expire. */
bool continuous_retention_needs_trial(struct continuous_change *change);
/* Returns retention.ms for the history of the change's sink: the server's default, or the longest
 * retention time of an input. An unlimited input does not count (ADR 34). */
int64_t continuous_retention_of_history(const struct continuous_change *change);
