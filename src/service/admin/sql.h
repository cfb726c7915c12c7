// The /api/v1/sql endpoint: runs a query and streams its rows.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "service/admin/admin.h"
#include "service/query/query.h"

struct admin_sql {
    struct query *query;
    struct admin_page page;
    struct admin_pages pages;
};

/* Sets up the page for admin_add(). Both sql and query must live as long as the admin server. */
void admin_sql_init(struct admin_sql *sql, struct query *query);
