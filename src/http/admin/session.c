// Keeps the login sessions, and checks at every use that their users are unchanged.
// SPDX-License-Identifier: Apache-2.0
#include "http/admin/session.h"

#include <stdlib.h>

#include "http/admin/state.h"
#include "lib/base/base64.h"

#define SESSIONS_MAX      65536
#define USER_SESSIONS_MAX 256 /* a further login ends the user's oldest session */
#define RECHECK_NS        UINT64_C(1000000000)

struct session {
    struct list node; /* in admin->session_list, oldest first */
    struct tree_node by_user;
    uint64_t number; /* of its login, from 1 */
    const struct security_principal *principal;
    uint64_t stamp;
    int64_t expires_ms;
    uint8_t token[ADMIN_SESSION_TOKEN_SIZE + 1]; /* base64_write() needs room for padding */
};

static struct core *core_of(const struct admin *admin)
{
    return reactor_core(admin->options.reactor, 0);
}

static struct slice token_of(const struct session *session)
{
    return slice_make(session->token, ADMIN_SESSION_TOKEN_SIZE);
}

static int session_compare(const struct tree_node *left, const struct tree_node *right)
{
    const struct session *a = CONTAINER_OF(left, const struct session, by_user);
    const struct session *b = CONTAINER_OF(right, const struct session, by_user);
    int order = slice_compare(a->principal->name, b->principal->name);
    if (order == 0)
        order = slice_compare(a->principal->account, b->principal->account);
    return order != 0 ? order : (a->number > b->number) - (a->number < b->number);
}

void admin_session_open(struct admin *admin)
{
    list_init(&admin->session_list);
    map_init(&admin->sessions, core_random(core_of(admin)));
    tree_init(&admin->user_sessions, session_compare);
}

static void session_free(struct admin *admin, struct session *session)
{
    map_remove(&admin->sessions, token_of(session));
    list_remove(&session->node);
    tree_remove(&admin->user_sessions, &session->by_user);
    security_principal_unref(session->principal);
    explicit_bzero(session, sizeof(*session));
    free(session);
}

/* Updates the session's principal. If the session has ended, frees it and returns false. */
static bool session_renew(struct admin *admin, struct session *session)
{
    const struct admin_options *options = &admin->options;
    const struct security_principal *principal =
        core_wall_ms(core_of(admin)) < session->expires_ms
            ? options->renew(options->login_arg, session->principal, session->stamp)
            : NULL;
    if (!principal) {
        session_free(admin, session);
        return false;
    }
    tree_remove(&admin->user_sessions, &session->by_user); /* the principal is part of the key */
    security_principal_unref(session->principal);
    session->principal = principal;
    CHECK(!tree_insert(&admin->user_sessions, &session->by_user));
    return true;
}

struct slice admin_session_token(const struct admin_call *call)
{
    return admin_http_field(&call->request, "leat-session");
}

static struct session *session_find(const struct admin_call *call)
{
    struct slice token = admin_session_token(call);
    return token.size > 0 ? map_get(&call->admin->sessions, token) : NULL;
}

const struct security_principal *admin_session_principal(const struct admin_call *call)
{
    struct session *session = session_find(call);
    return session && session_renew(call->admin, session)
               ? security_principal_ref(session->principal)
               : NULL;
}

void admin_session_set_stamp(struct admin_call *call, uint64_t stamp)
{
    call->stamp = stamp;
}

/* All sessions have the same lifetime, so the oldest expire first. */
static void free_expired(struct admin *admin)
{
    int64_t now_ms = core_wall_ms(core_of(admin));
    list_for_each_safe (node, following, &admin->session_list) {
        struct session *session = LIST_ENTRY(node, struct session, node);
        if (session->expires_ms > now_ms)
            break;
        session_free(admin, session);
    }
}

static void make_room(struct admin *admin, const struct security_principal *principal)
{
    const struct session key = {.principal = principal, .number = 0};
    struct session *oldest = NULL;
    size_t count = 0;
    free_expired(admin);
    for (struct tree_node *node = tree_at_least(&admin->user_sessions, &key.by_user); node;
         node = tree_next(node)) {
        struct session *session = CONTAINER_OF(node, struct session, by_user);
        if (!security_principal_is_same(session->principal, principal))
            break;
        if (count++ == 0)
            oldest = session;
    }
    if (count >= USER_SESSIONS_MAX)
        session_free(admin, oldest);
}

enum err admin_session_start(struct admin_call *call, uint8_t out_token[ADMIN_SESSION_TOKEN_SIZE])
{
    struct admin *admin = call->admin;
    struct os *os = core_os(core_of(admin));
    uint8_t random[32];
    if (call->stamp == 0 || call->principal->login == SECURITY_LOGIN_NONE)
        return ERR_ACCESS;
    make_room(admin, call->principal);
    if (admin->sessions.count >= SESSIONS_MAX)
        return ERR_LIMIT;
    struct session *session = calloc(1, sizeof(*session));
    if (!session)
        return ERR_NO_MEMORY;
    os->ops->random(os, random, sizeof(random));
    base64_write(slice_make(random, sizeof(random)), BASE64_URL, session->token);
    if (!map_put(&admin->sessions, token_of(session), session, NULL)) {
        free(session);
        return ERR_NO_MEMORY;
    }
    session->principal = security_principal_ref(call->principal);
    session->stamp = call->stamp;
    session->expires_ms = core_wall_ms(core_of(admin)) + admin->options.session_ms;
    session->number = ++admin->login_count;
    CHECK(!tree_insert(&admin->user_sessions, &session->by_user));
    list_push_back(&admin->session_list, &session->node);
    memcpy(out_token, session->token, ADMIN_SESSION_TOKEN_SIZE);
    return ERR_OK;
}

void admin_session_stop(struct admin_call *call)
{
    struct session *session = session_find(call);
    if (session)
        session_free(call->admin, session);
}

static bool is_still_known(const struct admin_call *call)
{
    const struct admin_options *options = &call->admin->options;
    const struct security_principal *now =
        admin_session_token(call).data
            ? admin_session_principal(call)
            : options->renew(options->login_arg, call->principal, call->stamp);
    security_principal_unref(now);
    return now != NULL;
}

void admin_session_recheck(struct core *core, struct core_timer *timer)
{
    struct admin_call *call = CONTAINER_OF(timer, struct admin_call, session_timer);
    if (is_still_known(call))
        admin_session_watch(call);
    else
        conn_abort(call->conn->conn, CONN_CLOSED_BY_US);
}

bool admin_session_confirm(struct admin_call *call)
{
    if (!call->conn || !core_timer_is_set(&call->session_timer) || is_still_known(call))
        return true;
    conn_abort(call->conn->conn, CONN_CLOSED_BY_US);
    return false;
}

void admin_session_watch(struct admin_call *call)
{
    struct core *core = core_of(call->admin);
    bool has_secret = call->stamp != 0 && call->principal->login != SECURITY_LOGIN_NONE;
    if ((call->page->rules & ADMIN_KNOWN) && (has_secret || admin_session_token(call).data))
        core_timer_set(core, &call->session_timer, core_now_ns(core) + RECHECK_NS);
}

void admin_session_review(struct admin *admin)
{
    list_for_each_safe (node, following, &admin->session_list)
        (void)session_renew(admin, LIST_ENTRY(node, struct session, node));
}

void admin_session_close(struct admin *admin)
{
    list_for_each_safe (node, following, &admin->session_list)
        session_free(admin, LIST_ENTRY(node, struct session, node));
    map_deinit(&admin->sessions);
}
