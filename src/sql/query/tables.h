// The system tables of the broker: sys.topics, sys.partitions and sys.settings.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/query/query.h"

enum query_tables_limit { QUERY_TABLES_COUNT = 5 };
/* Indexes in query_tables. */
enum query_tables_index { QUERY_TABLES_TOPICS, QUERY_TABLES_TABLES = 3, QUERY_TABLES_COLUMNS };
extern const struct query_table query_tables[QUERY_TABLES_COUNT];
