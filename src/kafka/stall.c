// Closes the connections whose requests still wait for a stalled disk after a change of leader.
// SPDX-License-Identifier: Apache-2.0
//
// A write in flight cannot be cancelled, and it holds up all later responses on its connection. A
// client would find the new leader only after its own timeout. As long as no partition has moved,
// the requests keep waiting, because a retry would only store their records twice.
#include "kafka/stall.h"

#include "broker/cluster.h"
#include "kafka/conn.h"
#include "kafka/internal.h"
#include "kafka/state.h"
#include "lib/base/units.h"

#define CHECK_NS NS_PER_S /* longer than the usual wait of a Fetch */

static void conns_check(struct core *core, struct core_timer *timer)
{
    const struct kafka_stall *stall = CONTAINER_OF(timer, struct kafka_stall, timer);
    uint64_t now_ns = core_now_ns(core);
    size_t closed_count = 0;
    list_for_each (node, &kafka_core(core)->usages) {
        const struct kafka_conn *conn = LIST_ENTRY(node, struct kafka_usage, node)->conn;
        uint64_t oldest_ns = kafka_conn_oldest_ns(conn);
        if (oldest_ns > stall->resigned_ns || kafka_conn_is_internal(conn))
            continue;
        if (broker_stalled_s(core) > 0 && oldest_ns + CHECK_NS <= now_ns) {
            kafka_conn_close(conn_state(kafka_conn_conn(conn)));
            closed_count++;
        } else { /* the partitions may have moved before the store notices the stall */
            core_timer_set(core, timer, now_ns + CHECK_NS);
        }
    }
    if (closed_count > 0)
        log_info(core_logger(core), "kafka",
                 "closed the connections that wait for the disk, since other nodes lead now "
                 "count=%zu",
                 closed_count);
}

static void topic_changed(struct broker_topic_listener *listener, const struct broker_topic *before,
                          const struct broker_topic *after)
{
    struct kafka_stall *stall = CONTAINER_OF(listener, struct kafka_stall, listener);
    uint32_t count = before && after ? MIN(before->partition_count, after->partition_count) : 0;
    bool has_resigned = false;
    for (uint32_t i = 0; i < count; i++)
        has_resigned |= before->partitions[i] && !after->partitions[i];
    if (!has_resigned)
        return;
    stall->resigned_ns = core_now_ns(stall->core);
    if (!core_timer_is_set(&stall->timer))
        core_timer_set(stall->core, &stall->timer, stall->resigned_ns + CHECK_NS);
}

void kafka_stall_open(struct kafka_stall *stall, struct core *core)
{
    *stall = (struct kafka_stall){.core = core, .listener.changed = topic_changed};
    core_timer_init(&stall->timer, conns_check);
    broker_cluster_listen(core, &stall->listener);
}

void kafka_stall_close(struct kafka_stall *stall)
{
    list_remove(&stall->listener.node);
    core_timer_cancel(stall->core, &stall->timer);
}
