// The system tables of the broker and of this room, such as sys.topics and sys.workload.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/query/query.h"

enum query_tables_limit { QUERY_TABLES_COUNT = 6 };
/* Indexes in query_tables. */
enum query_tables_index { QUERY_TABLES_TOPICS, QUERY_TABLES_TABLES = 3, QUERY_TABLES_COLUMNS };
extern const struct query_table query_tables[QUERY_TABLES_COUNT];
/* In query.c. */
void query_tables_fill_workload(void *arg, struct core *core, struct query_rows *rows);
