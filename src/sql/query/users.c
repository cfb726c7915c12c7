// Keeps the users that have queries, with what they hold and what they wait for.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/users.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/tenant.h"
#include "lib/security/acl_host.h"

static bool has_login(const struct query_user *user)
{
    return user->principal->login != SECURITY_LOGIN_NONE;
}

struct query_user *query_users_ref(struct list *users, const struct query_request *request)
{
    const struct broker_caller *caller = request->caller;
    bool is_postgres = request->postgres != NULL;
    list_for_each (node, users) {
        struct query_user *user = LIST_ENTRY(node, struct query_user, node);
        if (query_users_is_same(user->principal, caller->principal) &&
            (has_login(user) ||
             (user->is_postgres == is_postgres &&
              memcmp(user->address, caller->address, sizeof(user->address)) == 0))) {
            user->query_count++;
            return user;
        }
    }
    struct query_user *user = calloc(1, sizeof(*user));
    if (!user)
        return NULL;
    security_principal_ref(caller->principal);
    user->principal = caller->principal;
    memcpy(user->address, caller->address, sizeof(user->address));
    user->is_postgres = is_postgres;
    user->query_count = 1;
    for (size_t kind = 0; kind < QUERY_POOL_COUNT; kind++)
        list_init(&user->shares[kind].waiters);
    list_push_back(users, &user->node);
    return user;
}

void query_users_unref(struct query_user *user)
{
    if (--user->query_count > 0)
        return;
    for (size_t kind = 0; kind < QUERY_POOL_COUNT; kind++)
        CHECK(user->shares[kind].count == 0 && list_empty(&user->shares[kind].waiters));
    list_remove(&user->node);
    security_principal_unref(user->principal);
    free(user);
}

void query_users_wait(struct query_pool *pool, struct query_share *share, struct list *waiter,
                      bool is_first)
{
    if (list_empty(&share->waiters))
        list_push_back(&pool->shares, &share->node);
    if (is_first)
        list_push_front(&share->waiters, waiter);
    else
        list_push_back(&share->waiters, waiter);
    atomic_fetch_add(&pool->waiting_count, 1);
}

void query_users_leave(struct query_pool *pool, struct query_share *share, struct list *waiter)
{
    list_remove(waiter);
    list_remove(&share->node);
    if (!list_empty(&share->waiters))
        list_push_back(&pool->shares, &share->node);
    atomic_fetch_sub(&pool->waiting_count, 1);
}

/* A query that waits for a permit only takes turns, so it does not count as waiting. */
static void user_report(struct query_user *user, struct query_rows *rows)
{
    int64_t waiting_count = 0, thread_count = 0;
    for (size_t kind = 0; kind < QUERY_POOL_COUNT; kind++) {
        list_for_each (node, &user->shares[kind].waiters)
            waiting_count += kind < QUERY_LANE_COUNT || kind == QUERY_POOL_GRANTS;
        thread_count += kind < QUERY_LANE_COUNT ? (int64_t)user->shares[kind].count : 0;
    }
    query_rows_add_text(rows, user->principal->name);
    query_rows_add_text(rows, user->principal->account);
    query_rows_add_integer(rows, (int64_t)user->shares[QUERY_POOL_QUEUE].count);
    query_rows_add_integer(rows, (int64_t)user->shares[QUERY_POOL_PLACES].count);
    query_rows_add_integer(rows, waiting_count);
    query_rows_add_integer(rows, (int64_t)user->shares[QUERY_POOL_SUBSCRIPTIONS].count);
    query_rows_add_integer(rows, thread_count);
    query_rows_add_integer(rows, (int64_t)atomic_load(&user->unread_size));
    char address[SECURITY_ACL_HOST_TEXT_SIZE],
        client[SECURITY_ACL_HOST_TEXT_SIZE + sizeof(" postgres")];
    (void)snprintf(client, sizeof(client), "%s %s", security_acl_host_text(user->address, address),
                   user->is_postgres ? "postgres" : "http");
    query_rows_add_text(rows, has_login(user) ? SLICE_NULL : slice_text(client));
}

void query_users_report(struct list *users, struct core *core, struct query_rows *rows)
{
    const struct broker_caller *caller = query_rows_caller(rows);
    bool sees_all = broker_tenant_allows_server(core, caller, SECURITY_ACL_DESCRIBE);
    list_for_each (node, users) {
        struct query_user *user = LIST_ENTRY(node, struct query_user, node);
        if (sees_all || query_users_is_same(user->principal, caller->principal))
            user_report(user, rows);
    }
    query_rows_end(rows);
}
