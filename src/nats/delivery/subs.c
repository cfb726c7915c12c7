// Adds and removes the subscriptions of a connection.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "lib/base/shrinkable.h"
#include "nats/delivery/bound.h"
#include "nats/delivery/move.h"
#include "nats/delivery/peers.h"
#include "nats/delivery/share.h"
#include "nats/delivery/view.h"

_Static_assert((unsigned)NATS_CONFIG_CONTROL_LINE_MAX <= INTEREST_QUEUE_SIZE_MAX,
               "a SUB fits into a subscription");

/* Subscriptions removed between two looks at the clock. */
#define REMOVED_A_LOOK SHRINKABLE("nats: subscriptions removed in a step", 256u, 1)
/* Subscriptions that a connection gets while the memory is full: requests need an inbox. */
#define SUBS_AT_MEMORY_LIMIT 16
/* Those with at most this much text succeed as long as connections do. Other connections, or
 * state that a follower cannot refuse, may have taken the margin of the budget. */
#define SMALL_TEXT_SIZE_MAX 256

static struct nats_sub *sub_new(struct nats_conn *conn, const struct wire_nats_request *request)
{
    size_t size =
        nats_conn_sub_size(request->sid.size + request->subject.size + request->queue.size);
    struct budget *budget = reactor_budget(core_reactor(conn->home->core));
    /* A peer without memory can do with a wildcard for other subscriptions, but not for a group. */
    bool is_unwelcome = request->queue.data && conn->home->peers && conn->home->peers->has_short;
    if (conn->subs.count >= SUBS_AT_MEMORY_LIMIT && (is_unwelcome || !budget_admits(budget)))
        return NULL;
    bool is_small =
        conn->subs.count < SUBS_AT_MEMORY_LIMIT && size <= nats_conn_sub_size(SMALL_TEXT_SIZE_MAX);
    if (!(is_small ? budget_charge_passing : budget_charge)(budget, nats_conn_sub_charge(size)))
        return NULL;
    struct nats_sub *sub = malloc(size);
    if (!sub) {
        budget_release(budget, nats_conn_sub_charge(size));
        return NULL;
    }
    *sub = (struct nats_sub){.conn = conn};
    uint8_t *at = sub->text;
    memcpy(at, request->sid.data, request->sid.size);
    at += request->sid.size;
    memcpy(at, request->subject.data, request->subject.size);
    if (request->queue.data)
        memcpy(at + request->subject.size, request->queue.data, request->queue.size);
    interest_set(&sub->interest, slice_make(at, request->subject.size), request->queue.size);
    return sub;
}

void nats_subs_free(struct nats_sub *sub)
{
    struct budget *budget = reactor_budget(core_reactor(sub->conn->home->core));
    budget_release(budget, nats_conn_sub_charge(nats_conn_sub_size(nats_conn_sub_text_size(sub))));
    free(sub);
}

bool nats_subs_is_fed(const struct nats_conn *conn, struct slice filter)
{
    return nats_view_has(conn->acc, filter) ||
           (conn->account == 0 && nats_bound_collides(conn->home, filter));
}

void nats_subs_remove(struct nats_sub *sub)
{
    struct nats_conn *conn = sub->conn;
    if (nats_subs_is_fed(conn, interest_subject(&sub->interest)))
        conn->home->nats->ops->view_unsubscribed(conn->home);
    if (conn->home->peers || conn->home->nats->leaves)
        nats_announce_client(sub, -1);
    nats_sids_remove(&conn->subs, sub);
    metric_add(&conn->home->counters.subscriptions, (uint64_t)-1);
    conn->is_unsynced |= conn->home->listener_count > 0;
    if (nats_move_keep_ghost(sub))
        return;
    interest_remove(nats_view_interest(conn->acc, interest_subject(&sub->interest)),
                    &sub->interest);
    nats_subs_free(sub);
}

enum err nats_subs_insert(struct nats_conn *conn, const struct wire_nats_request *request)
{
    if (nats_sids_get(&conn->subs, request->sid))
        return ERR_EXISTS;
    struct nats_sub *sub = sub_new(conn, request);
    if (!sub)
        return ERR_NO_MEMORY;
    if (!nats_sids_put(&conn->subs, sub)) {
        nats_subs_free(sub);
        return ERR_NO_MEMORY;
    }
    enum err err = interest_add(nats_view_interest(conn->acc, request->subject), &sub->interest);
    if (err) {
        nats_sids_remove(&conn->subs, sub);
        nats_subs_free(sub);
        return err;
    }
    if (conn->home->peers || conn->home->nats->leaves)
        nats_announce_client(sub, 1);
    metric_add(&conn->home->counters.subscriptions, 1);
    conn->is_unsynced |= conn->home->listener_count > 0;
    conn->is_filtered |= security_permissions_filters(
        conn->principal->permissions, request->subject, nats_share_group_name(request->queue));
    return ERR_OK;
}

void nats_subs_remove_all(struct nats_conn *conn)
{
    struct nats_sids_walk at_sub = {0};
    struct nats_sub *sub;
    while ((sub = nats_sids_next(&conn->subs, &at_sub)) != NULL)
        nats_subs_remove(sub);
    nats_sids_deinit(&conn->subs);
}

static void end_run(struct core *core, struct core_task *task)
{
    struct nats_conn *conn = CONTAINER_OF(task, struct nats_conn, end_task);
    struct nats_sub *sub;
    for (unsigned i = 1; (sub = nats_sids_next(&conn->subs, &conn->subs_end)) != NULL; i++) {
        nats_subs_remove(sub);
        if (i % REMOVED_A_LOOK == 0 && conn->subs.count > 0 && core_time_is_up(core)) {
            core_task_post_long(core, task);
            return;
        }
    }
    nats_sids_deinit(&conn->subs);
    nats_conn_unref(conn);
}

void nats_subs_end(struct nats_conn *conn)
{
    core_task_init(&conn->end_task, end_run);
    if (conn->subs.count <= REMOVED_A_LOOK || conn->move)
        nats_subs_remove_all(conn);
    else
        core_task_post_long(conn->home->core, &conn->end_task);
}

void nats_subs_remove_finished(struct nats_core *home)
{
    struct nats_sub *sub;
    while ((sub = home->finished) != NULL) {
        home->finished = sub->next_finished;
        nats_subs_remove(sub);
    }
}
