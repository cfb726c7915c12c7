// Sinks whose target is an Iceberg table.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/iceberg/iceberg.h"
#include "sql/continuous/definition.h"

/* The key in the state topic of the last data file. Each commit has it after its progress. */
#define CONTINUOUS_LAKE_KEY 't'
/* The level of the nodes that can continue a merged table, and run any sink. */
#define CONTINUOUS_LAKE_LEVEL 3
/* The mark of a state file that has steps which are not committed. */
#define CONTINUOUS_LAKE_UNCOMMITTED INT64_MAX

struct continuous;
struct continuous_change;
struct continuous_task;

static inline bool continuous_lake_is(const struct continuous_definition *definition)
{
    return definition->statement.options.connector == SYNTAX_CONNECTOR_ICEBERG;
}

/* --- lake_create.c --- */
/* Returns why this node cannot write the table of such a statement, or NULL. */
const char *continuous_lake_refusal(const struct continuous *continuous,
                                    const struct syntax_statement *statement);
/* Returns why a new statement is refused although a stored one keeps running, or NULL. */
const char *continuous_lake_warning(const struct continuous *continuous,
                                    const struct syntax_statement *statement);
/* Returns the part of a definition that needs CONTINUOUS_LAKE_LEVEL, or NULL. */
const char *continuous_lake_newer_part(const struct continuous_definition *definition);
/* A standalone server has an id too. Any thread may call this once the definitions are loaded. */
struct slice continuous_lake_cluster_id(const struct continuous *continuous);
/* Returns a column for each of the plan's fields, without its id, or NULL if out of memory. */
struct parquet_column *continuous_lake_columns(const struct operator_plan *plan,
                                               struct arena *arena);
/* Returns the name of a column that has no type, or NULL. */
const char *continuous_lake_untyped(const struct operator_plan *plan);
/* Sets the partitioning of a writer that has its columns. Returns why it is impossible, or NULL. */
const char *continuous_lake_partition(const struct syntax_options *options,
                                      struct iceberg_writer *writer);
/* Checks the plan and the name of the table. Fails the change otherwise. */
NODISCARD enum err continuous_lake_check(struct continuous_change *change);
/* Tests the bucket and the table on a thread, and then stores the draft or ends the change. */
void continuous_lake_create(struct continuous_change *change);

/* --- lake.c: on core 0. All but the first do nothing for a task without a table. --- */
/* Sets task->lake, or fails the task. */
NODISCARD enum err continuous_lake_open(struct continuous_task *task);
/* Makes the requests of the running job, and all later ones, fail. */
void continuous_lake_cancel(struct continuous_task *task);
/* Discards the rows that are not committed. */
void continuous_lake_discard(struct continuous_task *task);
void continuous_lake_close(struct continuous_task *task);
/* Returns true if steps wait to be committed together with later ones. */
bool continuous_lake_is_holding(const struct continuous_task *task);
/* Returns true if continuous_lake_settle() must run before the next step. */
bool continuous_lake_is_unsettled(const struct continuous_task *task);
/* Returns when continuous_lake_tidy() should run, or UINT64_MAX. */
uint64_t continuous_lake_due_ns(const struct continuous_task *task);
/* Notes the result of that job. */
void continuous_lake_tidied(struct continuous_task *task);

/* --- lake.c: on a thread --- */
/* Applies the record of the last file. A null value clears it. Errors: ERR_CORRUPT,
 * ERR_NO_MEMORY. */
NODISCARD enum err continuous_lake_restore(struct continuous_task *task, struct slice value);
/* Returns that record, or null before the first file. */
struct slice continuous_lake_record(const struct continuous_task *task);
/* Returns false if the step's rows belong to too many partitions for one commit. */
bool continuous_lake_fits(const struct continuous_task *task);
/* Ends a step whose evaluation had the result err: holds it, or leaves batches to commit. */
NODISCARD enum err continuous_lake_step(struct continuous_task *task, enum err err, bool is_whole);
/* Makes the last file part of the table. */
NODISCARD enum err continuous_lake_settle(struct continuous_task *task);
/* Merges some files of the settled table, or deletes some. A failure does not fail the task. */
NODISCARD enum err continuous_lake_tidy(struct continuous_task *task);
