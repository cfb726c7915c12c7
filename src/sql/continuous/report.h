// The state of continuous queries as system tables and metrics. Core 0 only.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/continuous/continuous.h"

struct continuous_definition;
struct continuous_query;

#define CONTINUOUS_REPORT_QUERIES                                                                  \
    "name TEXT, kind TEXT, statement TEXT, sources TEXT, target TEXT, target_kind TEXT, "          \
    "state TEXT, reason TEXT, node INTEGER, lag INTEGER, in_rate REAL, out_rate REAL, "            \
    "records_in INTEGER, records_out INTEGER, dead_letters INTEGER, skipped INTEGER, "             \
    "dead_letter_topic TEXT, watermark INTEGER, held_by_topic TEXT, held_by_partition INTEGER, "   \
    "state_size INTEGER, creator TEXT, created INTEGER, backfilling INTEGER, meaning TEXT"
#define CONTINUOUS_REPORT_SOURCES "name TEXT, statement TEXT, creator TEXT, created INTEGER"

#define CONTINUOUS_REPORT_VIEWS                                                                    \
    "name TEXT, statement TEXT, query TEXT, creator TEXT, created INTEGER"

/* An outdated copy has only the first and the last column. The others are its details. */
#define CONTINUOUS_REPORT_FUNCTIONS                                                                \
    "name TEXT, parameters TEXT, result TEXT, statement TEXT, creator TEXT, created INTEGER, "     \
    "outdated_in TEXT"
#define CONTINUOUS_REPORT_FUNCTION_DETAILS 5

/* Fill sys.queries, sys.sources, sys.views and sys.functions, which have the columns above. */
void continuous_report_queries(struct continuous *continuous, struct query_rows *rows);
void continuous_report_sources(struct continuous *continuous, struct query_rows *rows);
void continuous_report_views(struct continuous *continuous, struct query_rows *rows);
void continuous_report_functions(struct continuous *continuous, struct query_rows *rows);
/* Adds the columns creator and created. */
void continuous_report_creation(struct query_rows *rows,
                                const struct continuous_definition *definition);
/* function.c: adds the row for a function, or a row for each outdated function copy in a query. */
void continuous_function_report(struct query_rows *rows, const struct continuous_query *query);
/* Returns the least frontier of a query's tasks, and whether it is paused or being dropped. */
int64_t continuous_report_frontier(struct continuous_query *query, bool *out_is_stopped);
/* Counts the queries that are paused although no user has paused them. */
size_t continuous_report_count_halted(struct continuous *continuous);
/* Appends the metrics of all queries in the Prometheus text format. */
void continuous_report_metrics(struct continuous *continuous, struct text *out);
