// allow_responses: reply subjects that a connection has been asked on, and may answer to.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "lib/base/units.h"
#include "nats/delivery/conn.h"
#include "nats/delivery/pending.h"

struct reply {
    struct list node;
    uint64_t at_ns;
    int64_t count;       /* answers so far */
    size_t counted_size; /* in nats_replies.memory */
    struct slice subject;
    uint8_t text[];
};

struct nats_replies {
    struct map subjects;           /* of struct reply */
    struct list by_age;            /* the oldest first */
    struct budget_overhead memory; /* of the subjects beyond the assured number */
};

static void reply_remove(struct nats_replies *replies, struct reply *reply)
{
    (void)map_remove(&replies->subjects, reply->subject);
    list_remove(&reply->node);
    budget_overhead_set(&replies->memory, replies->memory.size - reply->counted_size);
    free(reply);
}

static bool is_old(const struct nats_conn *conn, const struct reply *reply)
{
    const struct security_permissions *permissions = conn->principal->permissions;
    uint64_t age_ns = core_now_ns(conn->home->core) - reply->at_ns;
    return permissions->response_ttl_ms > 0 &&
           age_ns / NS_PER_MS >= (uint64_t)permissions->response_ttl_ms;
}

static bool is_over(const struct nats_conn *conn, const struct reply *reply)
{
    const struct security_permissions *permissions = conn->principal->permissions;
    return is_old(conn, reply) ||
           (permissions->responses_max > 0 && reply->count >= permissions->responses_max);
}

/* Requests that are never answered must not keep a service from answering new ones. */
static void prune(struct nats_conn *conn)
{
    struct nats_replies *replies = conn->replies;
    for (unsigned i = 0; i < NATS_PENDING_DROPS_MAX && !list_empty(&replies->by_age); i++) {
        struct reply *oldest = LIST_ENTRY(list_first(&replies->by_age), struct reply, node);
        if (!is_over(conn, oldest) &&
            nats_pending_has_room(replies->memory.budget, replies->subjects.count))
            return;
        reply_remove(replies, oldest);
    }
}

void nats_replies_start(struct nats_conn *conn)
{
    const struct security_permissions *permissions = conn->principal->permissions;
    bool is_wanted = permissions && permissions->has_responses;
    if (!is_wanted)
        nats_replies_free(conn);
    if (!is_wanted || conn->replies)
        return;
    conn->replies = calloc(1, sizeof(*conn->replies));
    if (!conn->replies)
        return;
    map_init(&conn->replies->subjects, core_random(conn->home->core));
    list_init(&conn->replies->by_age);
    conn->replies->memory.budget = reactor_budget(core_reactor(conn->home->core));
}

/* Without memory, the answer will be refused. */
void nats_replies_track(struct nats_conn *conn, struct slice subject)
{
    struct nats_replies *replies = conn->replies;
    uint64_t now_ns = core_now_ns(conn->home->core);
    if (security_permissions_publish(conn->principal->permissions, subject))
        return;
    struct reply *reply = map_get(&replies->subjects, subject);
    if (reply)
        reply_remove(replies, reply);
    prune(conn);
    reply = malloc(sizeof(*reply) + subject.size);
    if (!reply)
        return;
    memcpy(reply->text, subject.data, subject.size);
    reply->at_ns = now_ns;
    reply->count = 0;
    reply->subject = slice_make(reply->text, subject.size);
    if (!map_put(&replies->subjects, reply->subject, reply, NULL)) {
        free(reply);
        return;
    }
    list_push_back(&replies->by_age, &reply->node);
    size_t size = sizeof(*reply) + subject.size + (size_t)6 * BUDGET_MALLOC_SIZE; /* with the map */
    reply->counted_size = replies->subjects.count > NATS_PENDING_ASSURED ? size : 0;
    budget_overhead_set(&replies->memory, replies->memory.size + reply->counted_size);
}

bool nats_replies_allow(struct nats_conn *conn, struct slice subject)
{
    struct reply *reply = conn->replies ? map_get(&conn->replies->subjects, subject) : NULL;
    if (!reply)
        return false;
    bool is_allowed = !is_over(conn, reply);
    if (is_allowed)
        reply->count++;
    if (!is_allowed || is_over(conn, reply))
        reply_remove(conn->replies, reply);
    return is_allowed;
}

void nats_replies_expire(struct nats_conn *conn)
{
    const struct nats_replies *replies = conn->replies;
    if (!replies || list_empty(&replies->by_age) ||
        !is_old(conn, LIST_ENTRY(replies->by_age.prev, struct reply, node)))
        return;
    nats_replies_free(conn);
    nats_replies_start(conn);
}

void nats_replies_free(struct nats_conn *conn)
{
    struct nats_replies *replies = conn->replies;
    if (!replies)
        return;
    list_for_each_safe (node, following, &replies->by_age)
        free(LIST_ENTRY(node, struct reply, node));
    budget_overhead_set(&replies->memory, 0);
    map_deinit(&replies->subjects);
    free(replies);
    conn->replies = NULL;
}
