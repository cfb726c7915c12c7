// Counts the connections of sys.connections without building its rows.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "ops/monitor/tables.h"

/* Returns a table whose only value is that count. It is for the history, and checks no rights. */
struct query_table monitor_tables_connections_total(struct monitor_tables *tables);
