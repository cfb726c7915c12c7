// HTTP for monitoring and the console: listens, and hands requests to those who know the answers.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "http/admin/http.h"
#include "lib/reactor/conn.h"
#include "lib/security/principal.h"
#include "lib/security/tls.h"
#include "state/audit/action.h"

struct admin;
struct admin_call; /* a request that waits for its answer */

/* Answers with admin_answer(), or with admin_begin() and admin_end(), now or later, exactly once.
 * On core 0. */
typedef void (*admin_fn)(void *arg, struct slice query, struct admin_call *call);

enum admin_method {
    ADMIN_GET = 1, /* and HEAD */
    ADMIN_POST = 2,
    ADMIN_PUT = 4,
    ADMIN_DELETE = 8,
};

enum admin_rule {
    ADMIN_TREE = 1,    /* the page answers for the paths below its own too */
    ADMIN_KNOWN = 2,   /* it is told who asks; where users log in, they do so here */
    ADMIN_LOCAL = 4,   /* a caller without a login must be on this machine or a trusted network */
    ADMIN_OPEN = 8,    /* open to all clients; a page that is neither open nor known is refused */
    ADMIN_SHARED = 16, /* web pages of the allowed origins may read it */
    ADMIN_EVENTS = 32, /* it sends server-sent events, which pages of the event origins may read */
    ADMIN_HOST = 64,   /* without a login, the Host header must name this server */
};

/* A page accepts a method only by naming its action or an exemption. A response with status 2xx is
 * recorded under that action. A page that names no method accepts GET, which changes nothing. */
struct admin_methods {
    enum audit_action on_get; /* and HEAD */
    enum audit_action on_post;
    enum audit_action on_put;
    enum audit_action on_delete;
};

/* Describes a request in the audit event of a change, or of a refusal with status 403. */
struct admin_act {
    const char *operation; /* "delete"; NULL: refusals are not recorded */
    const char *resource;  /* "topic" */
    const char *name;      /* the value of the query that names it; NULL: the path does */
    const char *more;      /* another value to tell; NULL: none */
};

struct admin_page {
    const char *path;
    const char *content_type; /* of answers with status 200 */
    admin_fn fn;
    void *arg;
    struct admin_methods methods;
    unsigned rules;       /* enum admin_rule; ADMIN_LOCAL goes with ADMIN_KNOWN */
    size_t body_size_max; /* of requests */
    struct admin_act act;
};

/* Pages that belong together. */
struct admin_pages {
    const struct admin_page *pages;
    size_t count;
    struct admin_pages *next; /* the room's */
};

/* Finds out who asks from the field Authorization (null: none) and calls admin_admit(), now or
 * later. */
typedef void (*admin_login_fn)(void *arg, struct slice authorization, struct admin_call *call);

struct admin_options {
    struct reactor *reactor;
    struct slice base_path; /* before every page's; empty or "/..." without a slash at its end */
    admin_login_fn login;   /* NULL: nobody logs in */
    /* Returns a reference to the current principal of a session's user, or NULL if the user is gone
     * or the secret no longer has this stamp (session.h). */
    const struct security_principal *(*renew)(void *arg, const struct security_principal *principal,
                                              uint64_t stamp);
    void *login_arg;
    int64_t session_ms;            /* lifetime of a login session */
    struct slice trusted_networks; /* for ADMIN_LOCAL: "10.0.0.0/8,fd00::/8"; null: none */
    struct slice allowed_origins; /* for ADMIN_SHARED: "https://a,http://b:81" or "*"; null: none */
    struct slice event_origins;   /* the same for ADMIN_EVENTS */
    bool has_certificate;         /* pages with ADMIN_LOCAL serve other machines only over TLS */
    struct slice hosts;           /* for ADMIN_HOST: "a.example,.b.example"; null: none */
};

enum err admin_open(const struct admin_options *options, struct admin **out);
/* After the reactor has stopped. */
void admin_close(struct admin *admin);
/* The pages live as long as the room. An exact path counts before a tree, a longer tree before a
 * shorter one. */
void admin_add(struct admin *admin, struct admin_pages *pages);
enum err admin_listen(struct admin *admin, const struct sockaddr_storage *address,
                      socklen_t address_size, struct listener **out, struct diag *diag);
/* Core 0: new connections speak TLS. A reference is added. */
void admin_secure(struct admin *admin, struct security_tls *tls);

/* Core 0: users have changed. Closes the connections whose answer is under way for somebody who
 * does not count any more. */
void admin_review(struct admin *admin,
                  bool (*counts)(void *arg, const struct security_principal *principal), void *arg);

/* Core 0. From now on, the pages with ADMIN_LOCAL respond with status 503 and this text, which must
 * outlive the reactor. Their requests in flight are aborted. */
void admin_refuse_all(struct admin *admin, const char *why);

/* A question to a page without a connection. */
struct admin_question {
    const char *path;
    struct slice query; /* valid during the call */
    /* Called once, possibly synchronously; the body is valid during the call. */
    void (*done)(void *arg, int status, struct slice body);
    void *arg;
};
/* On core 0. */
void admin_ask(const struct admin_page *pages, size_t page_count,
               const struct admin_question *question);

/* The rest is about a call that is not answered yet, on core 0. */

/* Takes the reference; NULL: the login failed. */
void admin_admit(struct admin_call *call, const struct security_principal *take_principal);

/* What was asked, with its body: valid until the answer is whole. */
const struct admin_http_request *admin_request(const struct admin_call *call);
enum admin_method admin_method(const struct admin_call *call);
struct slice admin_body(const struct admin_call *call);
/* Whether a browser's EventSource asks for a page with ADMIN_EVENTS. It never reconnects after a
 * status other than 200, so admin_answer() and admin_refuse() send it the statuses 408, 429 and 5xx
 * as a stream with one error event. */
bool admin_is_event_source(const struct admin_call *call);
/* What follows the page's own path, from the slash on. */
struct slice admin_rest(const struct admin_call *call);
/* Anonymous for pages without ADMIN_KNOWN. */
const struct security_principal *admin_principal(const struct admin_call *call);
/* Whether a page that is both open and known serves a client that it would otherwise refuse. */
bool admin_is_stranger(const struct admin_call *call);
/* From where; NULL: the connection is gone, or there was none. */
const struct sockaddr_storage *admin_peer(const struct admin_call *call);

/* The TLS session, if the client has shown a verified certificate; else NULL. */
const struct ssl_st *admin_verified_tls(const struct admin_call *call);
/* The settings of that session, for security_tls_user(); NULL without TLS. */
struct security_tls *admin_tls(const struct admin_call *call);

/* What this request does, where that is not the same for all of the page's; valid until the answer.
 */
void admin_set_audit_action(struct admin_call *call, const struct admin_act *act);
/* Sets the action of a request whose method has AUDIT_EXEMPT_HANDLER. */
void admin_set_change(struct admin_call *call, enum audit_action action);

/* body is copied. */
void admin_answer(struct admin_call *call, int status, struct slice body);
/* The same, with a head of the page's choice. */
void admin_answer_with(struct admin_call *call, const struct admin_http_head *head,
                       struct slice body);
/* {"error":{"message":words}} */
void admin_refuse(struct admin_call *call, int status, const char *words);

/* An answer in pieces: begin, write as often as you like, end. */
void admin_begin(struct admin_call *call, const struct admin_http_head *head);
/* Before that, sends an interim response with one header field, unless the client is behind or
 * speaks HTTP/1.0. */
void admin_inform(struct admin_call *call, const char *field);
/* The piece is copied. False: nobody reads it any more; end the answer. */
bool admin_write(struct admin_call *call, struct slice piece);
/* Whether the client has much to read yet: go on when drained was called. */
bool admin_is_full(const struct admin_call *call);
/* Returns the number of bytes that are queued for the client. */
size_t admin_output_size(const struct admin_call *call);
/* is_whole false: it failed on its way, and the client shall notice. */
void admin_end(struct admin_call *call, bool is_whole);
/* Ends an answer that failed on its way. A client that has sent "TE: trailers" gets the message as
 * a JSON string in the trailer field Leat-Error; for others the answer breaks off. */
void admin_end_failed(struct admin_call *call, const char *message);
/* Ends a whole answer. Such a client gets a note that is not empty in the field Leat-Note. */
void admin_end_noted(struct admin_call *call, const char *note);

struct admin_watch {
    void (*gone)(void *arg);    /* the client has left; the answer has to be ended all the same */
    void (*drained)(void *arg); /* it has read what there was; may be NULL */
    void *arg;
};
/* From now on, until the answer ends. */
void admin_watch(struct admin_call *call, const struct admin_watch *watch);
