// Sends a request to the share coordinator, on this node or another, and retries until it responds.
// SPDX-License-Identifier: Apache-2.0
#include "broker/cluster.h"
#include "queue/share_state.h"

#define NS_PER_MS   UINT64_C(1000000)
#define ASK_MS      30000 /* a dead broker is detected much sooner */
#define PAUSE_MS    50
#define PAUSE_STEPS 10 /* up to half a second */

static void ask_go(struct share_ask *ask);

/* The response is in the arena, and the callback may reuse or free the request. */
static void ask_end(struct share_ask *ask)
{
    struct arena arena = ask->here.arena;
    arena_init(&ask->here.arena, 0);
    ask->done(ask);
    arena_deinit(&arena);
}

/* Retries after any error that may be transient. */
static void ask_answered(struct share_ask *ask)
{
    struct core *core = ask->shares->core;
    enum err err = ask->share.err;
    bool is_final = !err || err == ERR_FENCED || err == ERR_EPOCH_FENCED || err == ERR_INVALID ||
                    err == ERR_ACCESS || err == ERR_UNSUPPORTED;
    bool is_wanted = !ask->is_wanted || ask->is_wanted(ask);
    if (is_final || !is_wanted || core_now_ns(core) >= ask->deadline_ns) {
        ask->share.err = is_final ? err : is_wanted ? ERR_AGAIN : ERR_MOVED;
        ask_end(ask);
        return;
    }
    ask->tries++;
    core_timer_set(core, &ask->timer,
                   core_now_ns(core) + MIN(ask->tries, PAUSE_STEPS) * PAUSE_MS * NS_PER_MS);
}

static void ask_remote(struct cluster_share *share)
{
    ask_answered(CONTAINER_OF(share, struct share_ask, share));
}

static void ask_here(struct broker_call *call)
{
    struct share_ask *ask = CONTAINER_OF(call, struct share_ask, here.call);
    ask->share.err = call->err;
    ask_answered(ask);
}

static void ask_timer(struct core *core, struct core_timer *timer)
{
    ask_go(CONTAINER_OF(timer, struct share_ask, timer));
}

/* Whether this node leads the __share_group_state partition that holds the state. */
static bool is_here(struct share_ask *ask)
{
    const struct broker_topic *topic =
        broker_cluster_topic(ask->shares->core, SLICE_LITERAL(SHARE_TOPIC));
    const struct cluster_share *share = &ask->share;
    if (!topic)
        return false;
    struct slice key =
        cluster_shares_key(share->group_id, &share->topic_id, share->partition, &ask->here.arena);
    return key.data &&
           broker_partition_at(topic, (int32_t)statelog_partition_of(key, topic->partition_count));
}

static void ask_go(struct share_ask *ask)
{
    struct core *core = ask->shares->core;
    arena_reset(&ask->here.arena);
    if (is_here(ask)) {
        ask->here.call = (struct broker_call){.done = ask_here};
        ask->here.share = &ask->share;
        queue_keeper_ask(core, &ask->here);
        return;
    }
    ask->share.done = ask_remote;
    broker_cluster_share_ask(core, &ask->share);
}

void queue_share_ask(struct shares *shares, struct share_ask *ask)
{
    ask->shares = shares;
    ask->tries = 0;
    ask->deadline_ns = core_now_ns(shares->core) + ASK_MS * NS_PER_MS;
    core_timer_init(&ask->timer, ask_timer);
    arena_init(&ask->here.arena, 0);
    ask_go(ask);
}

void queue_share_ask_forget(struct share_ask *ask)
{
    core_timer_cancel(ask->shares->core, &ask->timer);
    arena_deinit(&ask->here.arena);
}
