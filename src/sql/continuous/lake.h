// Sinks whose target is an Iceberg table.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/iceberg/iceberg.h"
#include "sql/continuous/sink.h"

extern const struct continuous_sink_ops continuous_lake_ops;

/* --- lake_create.c --- */
/* Returns why this node cannot write the table of such a statement, or NULL. */
const char *continuous_lake_refusal(const struct continuous *continuous,
                                    const struct syntax_statement *statement);
/* Returns why a new statement is refused although a stored one keeps running, or NULL. */
const char *continuous_lake_warning(const struct continuous *continuous,
                                    const struct syntax_statement *statement);
/* A standalone server has an id too. Any thread may call this once the definitions are loaded. */
struct slice continuous_lake_cluster_id(const struct continuous *continuous);
/* Returns a column for each of the plan's fields, without its id, or NULL if out of memory. */
struct parquet_column *continuous_lake_columns(const struct operator_plan *plan,
                                               struct arena *arena);
/* Sets the partitioning of a writer that has its columns. Returns why it is impossible, or NULL. */
const char *continuous_lake_partition(const struct syntax_options *options,
                                      struct iceberg_writer *writer);

/* --- lake_create.c: the operations of CREATE --- */
bool continuous_lake_needs_schemas(const struct continuous_change *change, enum err err);
enum err continuous_lake_resolve(struct continuous_change *change);
enum err continuous_lake_authorize(const struct continuous *continuous,
                                   const struct continuous_definition *definition,
                                   const struct broker_caller *caller, struct diag *diag);
/* Checks the plan and the name of the table. Fails the change otherwise. */
enum err continuous_lake_check(struct continuous_change *change);
/* Tests the bucket and the table on a thread, and then stores the draft or ends the change. */
void continuous_lake_create(struct continuous_change *change);
