// The audit events of SQL, for HTTP and for the PostgreSQL listener.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/continuous/continuous.h"

/* The sender of a statement. */
struct admin_actor {
    const char *api; /* for the audit log, such as "HTTP" */
    const struct security_principal *principal;
    const struct sockaddr_storage *peer;
};

/* Writes an audit event if the statement changed a continuous query or was denied. */
void admin_audit_definition(struct core *core, const struct admin_actor *actor,
                            const struct continuous_result *result);
/* Writes an audit event for a query that was denied. */
void admin_audit_query(struct core *core, const struct admin_actor *actor, const char *reason);
