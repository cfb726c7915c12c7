// State shared by the files of this room: connections and requests in flight.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "http/admin/admin.h"
#include "http/admin/chunks.h"
#include "http/admin/upload.h"
#include "lib/base/map.h"
#include "lib/base/tree.h"

struct admin {
    struct admin_options options;
    struct admin_pages *pages;
    struct list conns;
    struct map sessions; /* by token */
    struct list session_list;
    struct tree user_sessions; /* by user, and then oldest first */
    uint64_t login_count;
    struct admin_uploads uploads;
    struct security_tls *tls; /* NULL without TLS */
    const char *refusal;      /* see admin_refuse_all(); NULL before it */
    unsigned warned_rules;    /* the rules for which a refused origin has been logged */
};

struct admin_conn {
    struct list node; /* in admin->conns */
    struct conn *conn;
    struct admin *admin;
    struct security_tls *tls;   /* NULL without TLS */
    struct admin_call *call;    /* the request in flight, or NULL */
    struct admin_chunks chunks; /* chunked body being received */
    struct admin_upload upload; /* large request being received */
    size_t refused_size;        /* rest of a refused large request; it is discarded */
    bool is_sender_known;       /* the probe for the request being received has succeeded */
    bool is_leaving;
    bool is_over_share; /* the call waits until the queued output has been sent */
    bool sent_continue; /* "100 Continue" was sent */
};

struct admin_call {
    struct admin_conn *conn;        /* NULL if closed, or for an internal request */
    struct admin *admin;            /* NULL for an internal request */
    struct sockaddr_storage peer;   /* stays valid after the connection closes */
    struct admin_question question; /* done is NULL unless the request is internal */
    const struct admin_page *page;
    const struct admin_act *act; /* overrides the page's audit action, or NULL */
    enum audit_action action;    /* overrides the action of the page's method, unless it is unset */
    const struct security_principal *principal;
    struct admin_http_request request;
    enum admin_method method;
    struct slice rest;
    struct slice body;
    struct buf *bytes; /* holds the request; NULL if it is in query_bytes */
    struct admin_watch watch;
    uint64_t stamp;                  /* see admin_session_set_stamp() */
    struct core_timer session_timer; /* set while a watched call has a session or a password */
    bool is_probe;      /* only authenticates the sender, before a large body is received */
    bool is_logging_in; /* principal is not yet the sender's */
    bool is_stranger;
    bool is_watched;
    bool is_chunked;
    bool head_only;
    uint8_t query_bytes[]; /* query of an internal request, or a decoded chunked body */
};

/* Rejects a request before a call is created for it. The connection is closed when refused_size is
 * 0. */
void admin_call_refuse(struct admin_conn *conn, int status, struct slice message);
/* Answers the OPTIONS request with which a browser asks whether it may send credentials to a shared
 * page, then closes the connection. Returns false, without a response, for any other request. */
bool admin_call_preflight(const struct admin_call *call);
/* Authenticates and authorizes the client, then passes the call to its page. */
void admin_call_start(struct admin_call *call);
/* Returns AUDIT_UNSET if the page does not accept the method. page may be NULL. */
enum audit_action admin_audit_action_of(const struct admin_page *page, enum admin_method method);
/* Writes an audit event if the response reports a change or a denial. */
void admin_audit_response(const struct admin_call *call, int status, struct slice body);
/* Notifies the call that its client has disconnected. */
void admin_call_disconnected(struct admin_call *call);

/* Returns the session token of the request, or a null slice. */
struct slice admin_session_token(const struct admin_call *call);
/* Returns a reference to the principal of the request's session, or NULL if it has ended. */
const struct security_principal *admin_session_principal(const struct admin_call *call);
/* Aborts the call's connection when its session ends, or its password or token is no longer valid.
 */
void admin_session_watch(struct admin_call *call);
/* The callback of admin_call.session_timer. */
void admin_session_recheck(struct core *core, struct core_timer *timer);
/* Ends the sessions of users who were removed or changed. */
void admin_session_review(struct admin *admin);
void admin_session_open(struct admin *admin);
void admin_session_close(struct admin *admin);

/* Returns false for a browser's cross-origin request, which must not change anything. */
bool admin_origin_is_same(const struct admin_http_request *request);
/* Returns the value of Access-Control-Allow-Origin for the response, or a null slice. The first
 * refusal for each setting is logged. */
struct slice admin_origin_share(const struct admin_call *call);
/* Returns true if the client is on this machine or in one of the networks, and the Host header is
 * one that DNS rebinding cannot produce. */
bool admin_origin_is_trusted(const struct admin_http_request *request,
                             const struct sockaddr_storage *peer, struct slice networks);
/* Returns true if the Host header is absent, an address, a name without a dot, or in the list. Such
 * a header does not result from DNS rebinding. An entry that begins with a dot covers a domain. */
bool admin_origin_has_own_host(const struct admin_http_request *request, struct slice hosts);
/* Appends the line {"key":{"message":...,"offset":...}}. An offset of SIZE_MAX is omitted. */
void admin_call_add_error(struct text *out, const char *key, const char *message, size_t offset);
/* Like admin_refuse(), with the offset of the error in the request. */
void admin_call_refuse_at(struct admin_call *call, int status, const char *message, size_t offset);
