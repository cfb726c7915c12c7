// Read rounds: a stream's leader has its in-sync followers confirm that it still leads.
// SPDX-License-Identifier: Apache-2.0
//
// The leader announces the number of a round in its Fetch responses for the side log, and each
// follower repeats the number in its next request. A follower stops fetching before it leads, and
// the next leader comes from the ISR. So if all in-sync followers repeat a number, none of them led
// when the number was first announced. A call joins only a round that has not been announced yet.
#include "broker/leader_state.h"
#include "cluster/replication/leaders.h"

#define ROUND_NS UINT64_C(4000000000)

static void calls_finish(struct broker_leader *leader, struct list *calls, enum err err)
{
    struct list *node;
    while ((node = list_pop_front(calls)))
        broker_call_finish(leader->core, LIST_ENTRY(node, struct broker_call, node), err);
}

void broker_rounds_fail(struct broker_leader *leader, enum err err)
{
    core_timer_cancel(leader->core, &leader->round_timer);
    calls_finish(leader, &leader->confirming, err);
    calls_finish(leader, &leader->next_round, err);
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    broker_rounds_fail(CONTAINER_OF(timer, struct broker_leader, round_timer), ERR_TIMEOUT);
}

/* Wakes the parked Fetch requests, which then announce the round. */
static void round_begin(struct broker_leader *leader)
{
    struct core *core = leader->core;
    list_splice_back(&leader->confirming, &leader->next_round);
    leader->is_round_announced = false;
    cluster_leaders_round_begin(leader->replica);
    core_timer_set(core, &leader->round_timer, core_now_ns(core) + ROUND_NS);
    leader->replication.version++;
    broker_watch_wake(core, leader->partition);
}

void broker_rounds_check(struct broker_leader *leader)
{
    const struct cluster_isr *isr = leader->replica->isr;
    while (!list_empty(&leader->confirming)) {
        if (cluster_isr_lacks_replicas(isr)) {
            broker_rounds_fail(leader, ERR_LIMIT);
            return;
        }
        if (!cluster_isr_is_confirmed(isr))
            return;
        core_timer_cancel(leader->core, &leader->round_timer);
        calls_finish(leader, &leader->confirming, ERR_OK);
        if (!list_empty(&leader->next_round))
            round_begin(leader);
    }
}

void broker_rounds_join(struct broker_leader *leader, struct broker_call *call)
{
    bool is_running = !list_empty(&leader->confirming);
    bool is_in_time = is_running && !leader->is_round_announced;
    list_push_back(is_in_time ? &leader->confirming : &leader->next_round, &call->node);
    if (!is_running)
        round_begin(leader);
    broker_rounds_check(leader);
}

void broker_rounds_init(struct broker_leader *leader)
{
    list_init(&leader->confirming);
    list_init(&leader->next_round);
    core_timer_init(&leader->round_timer, timer_run);
}
