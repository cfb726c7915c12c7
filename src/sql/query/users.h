// Divides the places, threads, CPUs and memory of queries among their users. Core 0 only.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stdatomic.h>

#include "lib/base/list.h"
#include "sql/query/query.h"

/* The first four are the threads of a kind of work, which no other kind can occupy. */
enum query_pool_kind {
    QUERY_LANE_AD_HOC,
    QUERY_LANE_SNAPSHOT, /* the first round of a subscription */
    QUERY_LANE_CHANGES,  /* its later rounds */
    QUERY_LANE_DELIVERY, /* a query that has kept much memory while it waited for its client */
    QUERY_LANE_COUNT,
    QUERY_POOL_PERMITS = QUERY_LANE_COUNT, /* each lets a long query compute for a fixed time */
    QUERY_POOL_GRANTS,        /* each lets a query use much memory until it leaves its thread */
    QUERY_POOL_PLACES,        /* of the ad-hoc queries that have begun */
    QUERY_POOL_QUEUE,         /* of the ad-hoc queries that wait for a place */
    QUERY_POOL_SUBSCRIPTIONS, /* SUBSCRIBE and EMIT CHANGES */
    QUERY_POOL_COUNT,
};

/* Units of a resource. The users that wait for one are served in rotation. */
struct query_pool {
    size_t own_max; /* for one user */
    size_t count;
    struct list shares;           /* that have waiters */
    _Atomic size_t waiting_count; /* threads may read it */
};

/* The part of a pool that one user has. */
struct query_share {
    size_t count;
    struct list waiters;
    struct list node; /* in query_pool.shares */
};

/* It exists while the user has a query. Clients without a login have nothing else in common, so
 * they are one user only if they have the same address and use the same protocol. */
struct query_user {
    struct list node;
    const struct security_principal *principal; /* holds a reference */
    uint8_t address[SECURITY_ACL_ADDRESS_SIZE]; /* of its first query */
    bool is_postgres;                           /* likewise */
    size_t query_count;
    struct query_share shares[QUERY_POOL_COUNT];
    _Atomic size_t unread_size; /* the heap that queries keep for their clients; threads read it */
};

/* Returns the size of a pool in which one user may have own_max units. */
static inline size_t query_users_pool_size(size_t own_max)
{
    return own_max + own_max / 3 + 1;
}

/* Returns true if a user that has own of all used units may take another. It always leaves about a
 * quarter of what it has found, so that the next user finds some too. */
static inline bool query_users_may_take(size_t own, size_t all, size_t own_max)
{
    size_t size = query_users_pool_size(own_max);
    return all < size && own < own_max && own <= 3 * (size - all - 1);
}

static inline bool query_users_is_same(const struct security_principal *a,
                                       const struct security_principal *b)
{
    return slice_equal(a->name, b->name) && slice_equal(a->account, b->account);
}

/* Finds or adds the user, and counts a query for it. Returns NULL if out of memory. */
struct query_user *query_users_ref(struct list *users, const struct query_request *request);
void query_users_unref(struct query_user *user);

/* Adds a waiter behind the others of its user, or before them. */
void query_users_wait(struct query_pool *pool, struct query_share *share, struct list *waiter,
                      bool is_first);
/* Removes a waiter, and moves its user behind the others. */
void query_users_leave(struct query_pool *pool, struct query_share *share, struct list *waiter);

#define QUERY_USERS_COLUMNS                                                                        \
    "user TEXT, account TEXT, queued INTEGER, running INTEGER, waiting INTEGER, subscriptions "    \
    "INTEGER, "                                                                                    \
    "threads INTEGER, unread_size INTEGER, client TEXT"
/* Fills sys.workload, which has these columns. */
void query_users_report(struct list *users, struct core *core, struct query_rows *rows);
