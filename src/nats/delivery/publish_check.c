// Checks a connection's permissions and the ACLs for a subject on which it publishes.
// SPDX-License-Identifier: Apache-2.0
#include "broker/staleness.h"
#include "nats/delivery/authorizer.h"
#include "nats/delivery/conn.h"
#include "nats/delivery/leaves.h"
#include "nats/delivery/publish.h"

bool nats_publish_is_allowed(struct nats_conn *conn, struct slice subject)
{
    return security_permissions_publish(conn->principal->permissions, subject) ||
           nats_replies_allow(conn, subject);
}

/* A request from another cluster of a hub's supercluster has a reply subject for the gateways. */
static bool is_allowed_reserved(struct nats_conn *conn, struct slice subject)
{
    struct slice plain = nats_leaves_unrouted(subject);
    return conn->home->nats->leaves && plain.size < subject.size &&
           !nats_publish_is_reserved(plain) &&
           (security_permissions_publish(conn->principal->permissions, plain) ||
            nats_replies_allow(conn, subject));
}

enum nats_publish_right nats_publish_right(struct nats_conn *conn, struct slice subject)
{
    bool is_reserved = nats_publish_is_special(subject) && nats_publish_is_reserved(subject);
    /* The permissions of a leaf connection apply before mappings, and it has checked them. */
    bool is_allowed = conn->leaf != 0 || (is_reserved ? is_allowed_reserved(conn, subject)
                                                      : nats_publish_is_allowed(conn, subject));
    if (!is_allowed)
        return NATS_PUBLISH_LACKS_PERMISSION;
    /* The other cluster would pass the answer back to this one under its plain subject. */
    struct slice checked =
        is_reserved && conn->home->nats->gateways ? nats_leaves_unrouted(subject) : subject;
    return conn->home->is_guarded && !nats_authorizer_may_publish(conn, checked)
               ? NATS_PUBLISH_LACKS_ACL
               : NATS_PUBLISH_ALLOWED;
}

void nats_publish_refuse(struct nats_conn *conn, struct slice subject,
                         enum nats_publish_right right)
{
    const char *why = right != NATS_PUBLISH_LACKS_ACL             ? ""
                      : nats_authorizer_is_stale(conn)            ? ": " BROKER_STALENESS_REASON
                      : nats_authorizer_is_waiting(conn, subject) ? ": " NATS_AUTHORIZER_WAITING
                                                                  : "";
    nats_conn_fail_subject(conn, NATS_PUBLISH_VIOLATION, subject, SLICE_NULL, why);
}

bool nats_publish_is_permitted(struct nats_conn *conn, struct slice subject)
{
    enum nats_publish_right right = nats_publish_right(conn, subject);
    if (right != NATS_PUBLISH_ALLOWED)
        nats_publish_refuse(conn, subject, right);
    return right == NATS_PUBLISH_ALLOWED;
}
