// The statements of /api/v1/sql that define continuous queries.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "http/admin/sql.h"

/* Executes the statement, audits it, and answers in the format of a query's result. */
void admin_statement_execute(const struct admin_sql *sql, const struct query_request *request,
                             struct admin_call *call);
