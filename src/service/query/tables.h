// The system tables of the broker: sys.topics, sys.partitions and sys.settings.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "service/query/query.h"

enum query_tables_limit { QUERY_TABLES_COUNT = 3 };
enum query_tables_index { QUERY_TABLES_TOPICS }; /* indexes in query_tables */
extern const struct query_table query_tables[QUERY_TABLES_COUNT];
