// Enforces topic ACLs on NATS clients, which reach topics through subjects.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/security/acl.h"
#include "nats/delivery/conn.h"
#include "state/audit/action.h"

struct nats_link;

/* The resource of a JetStream request. */
enum nats_api_scope {
    NATS_API_STREAM,   /* the topic of the stream whose name follows in the subject */
    NATS_API_MASKABLE, /* like NATS_API_STREAM, but a mask may take the place of READ */
    NATS_API_FILTERED, /* all streams; the response omits any that the client may not describe */
    NATS_API_CLUSTER,
};

/* A row of api_rights.def. A request that has none is denied. */
struct nats_api_right {
    const char *name;
    enum nats_api_scope scope;
    enum security_acl_operation operation;
    enum audit_action action;
};

/* Returns the row of the subject after "$JS.API.", or NULL. out_rest gets what follows its name. */
const struct nats_api_right *nats_authorizer_right(struct slice name, struct slice *out_rest);

/* ACLs apply to a topic however it is reached. A view subject or a bound subject needs WRITE to
 * publish and READ to receive. A JetStream request needs the ACL for its operation on the stream's
 * topic. Subjects that map to no topic are not checked. Without an authorizer, everything is
 * allowed. */
bool nats_authorizer_may_publish(struct nats_conn *conn, struct slice subject);
bool nats_authorizer_may_deliver(struct nats_conn *conn, const struct nats_message *message);
/* Another member of the KRaft cluster checks its own clients against the ACLs of the cluster's
 * topics. For a local topic, and on any other peer, all clients count as the anonymous user. */
bool nats_authorizer_may_forward(struct nats_core *home, const struct nats_message *message,
                                 const struct nats_link *link);
/* Returns whether the peer checks its own clients before they receive the message. */
bool nats_authorizer_peer_checks(struct nats_core *home, const struct nats_message *message,
                                 const struct nats_link *link);
/* Returns whether the peer has the ACLs that decide who may send or receive the message. */
bool nats_authorizer_trusts(const struct nats_conn *conn, const struct nats_message *message,
                            const struct nats_link *link);
/* Returns whether the gateway leads to the region of the stream that captures the published
 * message. That region's ACLs decide what it takes and sends on that subject. */
bool nats_authorizer_is_owner(const struct nats_conn *conn, const struct nats_message *message,
                              const struct nats_link *link);
/* Describes the anonymous user of an account; valid while the core keeps its configuration. */
void nats_authorizer_anonymous(const struct nats_core *home, uint32_t account,
                               struct security_principal *out);
/* Returns whether the response to this JetStream request is filtered to the streams that the client
 * may describe. Such a request must carry the client's run-as identity. */
bool nats_authorizer_filters(const struct nats_conn *conn, struct slice subject);
/* Returns whether only a mask allows the client this JetStream request or acknowledgement. */
bool nats_authorizer_is_masked(const struct nats_conn *conn, struct slice subject);
/* Returns whether JetStream must check this request or acknowledgement further, for a mask or for
 * the rights on a consumer. Such a message must carry the client's run-as identity. */
bool nats_authorizer_needs_user(const struct nats_conn *conn, struct slice subject);
/* Returns whether the client may direct a reply or a trace event to the subject. Such a message
 * does not carry the client's identity, so the client must be allowed to publish there itself. */
bool nats_authorizer_may_direct(struct nats_conn *conn, struct slice subject);
/* Checks what a request makes others do for the client: write replies, deliver a consumer's
 * messages, or read a source stream. Returns the subject or stream that the client may not use, or
 * a null slice. */
struct slice nats_authorizer_find_denied(struct nats_conn *conn,
                                         const struct wire_nats_request *request);
/* Returns whether a consumer asks for a flow control response. From another domain or region, its
 * reply subject names a stream on which the sender needs no right here. */
bool nats_authorizer_is_flow_request(const struct wire_nats_request *request);
/* Returns whether ACLs govern the client's access to topics and streams. They do in every account
 * but the system account. */
bool nats_authorizer_applies(const struct nats_conn *conn);
/* Returns whether a topic or a stream answers a publish to the account's subject with a PubAck. */
bool nats_authorizer_is_acknowledged(struct nats_core *home, uint32_t account,
                                     struct slice subject);
/* Returns whether the client is denied all that needs an ACL, because the node's are too old. */
bool nats_authorizer_is_stale(const struct nats_conn *conn);
#define NATS_AUTHORIZER_WAITING                                                                    \
    "this node is waiting for its cluster, and cannot apply the ACLs yet"
/* Returns whether a publish to the subject is denied until the node knows its cluster's streams. */
bool nats_authorizer_is_waiting(const struct nats_conn *conn, struct slice subject);
void nats_authorizer_write_run_as(const struct nats_conn *conn, struct text *out);
/* Returns whether the run-as user (broker/run_as.h) may publish to the subject. */
bool nats_authorizer_may_publish_as(struct nats_core *home, struct slice account,
                                    struct slice run_as, struct slice subject);
/* Reports to the broker's authorizer whether this core's configuration has tenant accounts. */
void nats_authorizer_configure(struct nats_core *home);
/* Returns whether the client may auto-create the topic by publishing. */
bool nats_authorizer_may_create(struct nats_conn *conn, struct slice topic);
