// What the files of this room share: its connections and the requests under way.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "admin/admin.h"
#include "admin/chunks.h"

struct admin {
    struct admin_options options;
    struct admin_pages *pages;
    struct list conns;
    struct security_tls *tls; /* NULL: bytes are plain */
};

struct admin_conn {
    struct list node; /* of the admin's */
    struct conn *conn;
    struct admin *admin;
    struct security_tls *tls;   /* NULL: bytes are plain */
    struct admin_call *call;    /* waits for its answer, or NULL */
    struct admin_chunks chunks; /* of the request that is arriving */
    bool is_leaving;
    bool has_promised; /* to read the body that the client holds back */
};

struct admin_call {
    struct admin_conn *conn;        /* NULL: it is gone, or there was none */
    struct admin *admin;            /* NULL: there was no connection */
    struct sockaddr_storage peer;   /* also when the connection is gone */
    struct admin_question question; /* done NULL: a connection asks */
    const struct admin_page *page;
    const struct admin_act *act; /* NULL: the page's */
    const struct security_principal *principal;
    struct admin_http_request request;
    enum admin_method method;
    struct slice rest;
    struct slice body;
    struct buf *bytes; /* where the request lies; NULL: behind this struct */
    struct admin_watch watch;
    bool is_watched;
    bool is_chunked;
    bool head_only;
    uint8_t query_bytes[]; /* of a question; with a connection, the body that came in chunks */
};

/* Answers a request that never became a call; the connection is closed behind it. */
void admin_call_refuse(struct admin_conn *conn, int status, struct slice words);
/* Hands the call to its page, once it is known who asks and that they may. */
void admin_call_start(struct admin_call *call);
/* The audit log hears of it. */
void admin_audit_answer(const struct admin_call *call, int status, struct slice body);
/* The client has left. */
void admin_call_gone(struct admin_call *call);

/* Whether a browser may send this: a page of another server must not change anything here. */
bool admin_origin_is_own(const struct admin_http_request *request);
/* Whether the client is on this machine or in one of the networks, and has requested a host name
 * that a page from another server cannot have. */
bool admin_origin_is_trusted(const struct admin_http_request *request,
                             const struct sockaddr_storage *peer, struct slice networks);
