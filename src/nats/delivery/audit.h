// Writes denied NATS operations and requests for changes to the audit log.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "nats/delivery/conn.h"

/* While the audit log is disabled, each call only checks one setting. */

/* Records a failed login. */
void nats_audit_refuse_login(const struct nats_conn *conn);
/* Records a denied operation on a subject, such as "Publish to". */
void nats_audit_refuse(const struct nats_conn *conn, const char *operation, struct slice subject);
/* Records that the ACLs of the topic with this stored name, or of its "group", withhold a message
 * from the subscriber. A connection causes one such event a minute for a topic, and only for a few
 * topics. */
void nats_audit_withhold(struct nats_conn *conn, const char *resource, struct slice topic);
/* Records a request to $JS.API.> or $SYS.> if it is a change. Does not wait for the response.
 * exporter is the account in which the request has this subject, or null for the client's own. */
void nats_audit_request(const struct nats_conn *conn, struct slice subject, struct slice body,
                        struct slice exporter);
/* Whether JetStream records this request itself, for which it needs the client's run-as identity.
 */
bool nats_audit_needs_user(const struct nats_conn *conn, struct slice subject);
