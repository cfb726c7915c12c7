// Keeps the users that have queries, with what they hold and what they wait for.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/users.h"

#include <stdlib.h>

#include "broker/tenant.h"

struct query_user *query_users_ref(struct list *users, const struct security_principal *principal)
{
    list_for_each (node, users) {
        struct query_user *user = LIST_ENTRY(node, struct query_user, node);
        if (query_users_is_same(user->principal, principal)) {
            user->query_count++;
            return user;
        }
    }
    struct query_user *user = calloc(1, sizeof(*user));
    if (!user)
        return NULL;
    security_principal_ref(principal);
    user->principal = principal;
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
