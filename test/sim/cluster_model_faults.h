// The machines of one history of the cluster model, and the faults that they suffer.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <errno.h>

#include "sim/cluster_model_clients.h"
#include "sim/cluster_model_links.h"
#include "sim/cluster_model_logs.h"
#include "sim/cluster_model_traps.h"

#define BEGIN_MS        5000
#define FAULTS_MS       60000
#define GAP_MS_MAX      4000  /* between two faults */
#define DURATION_MS_MAX 15000 /* duration of a fault */
#define HEAL_MS         60000
#define HOUR_MS         3600000
#define DISK_BYTES      ((uint64_t)1 << 30)

/* Faults injected into a node. */
enum fault {
    FAULT_POWER,     /* immediate power loss */
    FAULT_POWER_CUT, /* power loss at one of the next writes */
    FAULT_KILL,      /* process killed; the page cache survives */
    FAULT_STOP,      /* graceful shutdown */
    FAULT_PAUSE,
    FAULT_SLOW, /* slow CPU */
    FAULT_SLOW_DISK,
    FAULT_FULL_DISK,
    FAULT_DISK_ERROR, /* one write or sync fails */
    FAULT_CLOCK,      /* the clock jumps */
    FAULT_COUNT
};

struct trial {
    struct world world;
    struct controller controller;
    struct node nodes[BROKERS + 1]; /* by id */
    struct clients clients;
    bool keeps_all; /* a cluster-wide default overrides the nodes' retention */
    bool is_flipped[PARTITIONS];
    struct os_fake_snapshot *earlier_disk; /* of the node `rewound`, or NULL */
    int32_t rewound;
    uint64_t compacted; /* records missing from a replica at the end */
    enum trap traps[BROKERS + 1];
    uint64_t sprung_count;
    uint64_t until_ns[BROKERS + 1][FAULT_COUNT];
    uint64_t cut_until_ns[HOSTS_MAX + 1][HOSTS_MAX + 1]; /* 0 if the link is up */
};

static inline uint64_t later_ns(struct trial *t, uint64_t ms_max)
{
    return t->world.now_ns + (1 + dice(&t->world, ms_max)) * MS;
}

/* --- machines --------------------------------------------------------------------------------- */

static inline bool is_up(const struct node *node)
{
    return node->host.reactor != NULL;
}

/* Unsynced writes may be lost after a power loss, but survive if only the process is killed. */
static inline void node_kill(struct trial *t, struct node *node, bool is_power)
{
    struct os_fake *fake = node->host.fake;
    struct os_fake_crash_policy policy = is_power ? OS_FAKE_CRASH_RANDOM : OS_FAKE_CRASH_KEEP_ALL;
    for (unsigned i = 1; i <= HOSTS_MAX && !is_power; i++)
        if (i != node->host.address)
            os_fake_net_reset(t->world.net, node->host.address, i);
    os_fake_net_power(fake, false);
    if (!os_fake_power_is_off(fake))
        os_fake_cut_power(fake, os_fake_operation_count(fake) + 1, false);
    node_close(node);
    os_fake_crash(fake, dice(&t->world, UINT64_MAX), policy);
    t->until_ns[node->id][FAULT_POWER] = later_ns(t, DURATION_MS_MAX);
}

/* Starts the node; a failed start is retried a little later. */
static inline void node_try(struct trial *t, struct node *node)
{
    struct os_fake *fake = node->host.fake;
    if (node_start(node))
        return;
    os_fake_crash(fake, dice(&t->world, UINT64_MAX),
                  os_fake_power_is_off(fake) ? OS_FAKE_CRASH_RANDOM : OS_FAKE_CRASH_KEEP_ALL);
    t->until_ns[node->id][FAULT_POWER] = later_ns(t, 1000);
}

static inline void node_look(struct trial *t, struct node *node)
{
    if (!is_up(node)) {
        if (t->until_ns[node->id][FAULT_POWER] <= t->world.now_ns)
            node_try(t, node);
    } else if (os_fake_power_is_off(node->host.fake)) {
        node_kill(t, node, true);
    } else if (node->has_left) {
        node_close(node);
        os_fake_kill(node->host.fake);
        t->until_ns[node->id][FAULT_POWER] = later_ns(t, 3000);
    } else if (t->traps[node->id] && is_outrun(&node->host, node->homes)) {
        node->has_bad_disk |= t->traps[node->id] != TRAP_POWER;
        trap_spring(&node->host, t->traps[node->id], 1);
        t->traps[node->id] = TRAP_NONE;
        t->sprung_count++;
    }
}

/* --- faults ----------------------------------------------------------------------------------- */

/* Resizes the disk so that free_bytes remain free. */
static inline void disk_size_set(struct node *node, uint64_t free_bytes)
{
    struct os *os = node->host.os;
    struct os_space space;
    os_fake_capacity_set(node->host.fake, DISK_BYTES);
    ENSURE(node->host.world, os->ops->space(os, "/", &space) == 0);
    os_fake_capacity_set(node->host.fake, space.total_bytes - space.free_bytes + free_bytes);
}

/* Takes an atomic snapshot of the disk, whether or not the node is running. */
static inline void disk_remember(struct trial *t, int32_t id)
{
    t->rewound = id;
    t->earlier_disk = os_fake_snapshot_new(t->nodes[id].host.fake);
    TRACE(&t->nodes[id].host, "%s", "gets a snapshot of its disk");
}

/* Returns the disk to its snapshot. The node must be down. */
static inline void disk_rewind(struct trial *t)
{
    struct host *host = &t->nodes[t->rewound].host;
    os_fake_snapshot_restore(host->fake, t->earlier_disk);
    os_fake_crash(host->fake, dice(&t->world, UINT64_MAX), OS_FAKE_CRASH_KEEP_ALL);
    os_fake_snapshot_free(t->earlier_disk);
    t->earlier_disk = NULL;
    TRACE(host, "%s", "has the earlier state of its disk");
}

static inline void fault_on_node(struct trial *t, struct node *node)
{
    struct os_fake *fake = node->host.fake;
    struct os *os = node->host.os;
    enum fault kind = (enum fault)dice(&t->world, FAULT_COUNT);
    uint64_t until_ns = later_ns(t, DURATION_MS_MAX);
    t->until_ns[node->id][kind] = until_ns;
    if (host_logger(&node->host))
        (void)fprintf(stderr, "%8.3f %-10s gets fault %d until %.3f\n",
                      (double)t->world.now_ns / 1e9, node->host.name, kind, (double)until_ns / 1e9);
    switch (kind) {
    case FAULT_POWER:
    case FAULT_KILL:
        node_kill(t, node, kind == FAULT_POWER);
        break;
    case FAULT_POWER_CUT:
        os_fake_cut_power(fake, os_fake_operation_count(fake) + 1 + dice(&t->world, 100),
                          dice(&t->world, 2));
        break;
    case FAULT_STOP:
        if (!node->is_leaving)
            node_leave(node);
        break;
    case FAULT_PAUSE:
        node->host.next_turn_ns = until_ns;
        break;
    case FAULT_SLOW:
        node->host.turn_ns = (1 + dice(&t->world, 50)) * MS;
        break;
    case FAULT_SLOW_DISK:
        node->host.worker_ns_max = dice(&t->world, 500) * MS;
        break;
    case FAULT_FULL_DISK:
        node->host.was_full = true;
        disk_size_set(node, dice(&t->world, (uint64_t)1 << 20));
        break;
    case FAULT_DISK_ERROR:
        node->has_bad_disk = true;
        os_fake_fault_clear(fake);
        os_fake_fault_add(
            fake, &(struct os_fake_fault){.kind = dice(&t->world, 2) ? OS_FAKE_WRITE : OS_FAKE_SYNC,
                                          .skip = dice(&t->world, 100),
                                          .count = 1,
                                          .error = EIO,
                                          .forget = true});
        break;
    default:
        os_fake_wall_set(fake,
                         os->ops->wall_ms(os) + (int64_t)dice(&t->world, 2 * HOUR_MS) - HOUR_MS);
    }
}

static inline void link_cut(struct trial *t, unsigned from, unsigned to, uint64_t until_ns)
{
    os_fake_net_cut(t->world.net, from, to, true);
    t->cut_until_ns[from][to] = until_ns;
}

static inline void fault_on_net(struct trial *t)
{
    unsigned from = 1 + (unsigned)dice(&t->world, t->world.host_count);
    unsigned to = 1 + (unsigned)dice(&t->world, t->world.host_count);
    uint64_t until_ns = later_ns(t, DURATION_MS_MAX);
    switch (dice(&t->world, 5)) {
    case 0:
        link_cut(t, to, from, until_ns);
        link_cut(t, from, to, until_ns);
        break;
    case 1:
        link_cut(t, from, to, until_ns);
        break;
    case 2:
        os_fake_net_reset(t->world.net, from, to);
        break;
    case 3:
        controller_change(&t->controller);
        break;
    default:
        t->controller.host.next_turn_ns = until_ns;
    }
}

/* Reassigns a partition, so that a replica is removed and later rebuilt from scratch. */
static inline void replicas_move(struct trial *t)
{
    unsigned all = (1u << (BROKERS + 1)) - 2;
    unsigned target = dice(&t->world, 2) ? all : all & ~(1u << (1 + dice(&t->world, BROKERS)));
    int32_t partition = (int32_t)dice(&t->world, PARTITIONS);
    reassign(&t->controller, partition, target);
    if (host_logger(&t->controller.host))
        (void)fprintf(stderr, "%8.3f %-10s moves partition %d to %x\n",
                      (double)t->world.now_ns / 1e9, "controller", partition, target);
}

/* Corrupts each partition at most once, in fully replicated records, so that a good replica
 * remains. */
static inline void damage(struct trial *t)
{
    struct node *node = &t->nodes[1 + dice(&t->world, BROKERS)];
    int32_t partition = (int32_t)dice(&t->world, PARTITIONS);
    int64_t high_watermark = t->is_flipped[partition] ? 0 : INT64_MAX;
    for (int32_t id = 1; id <= BROKERS; id++) {
        const struct cluster_replica *replica = replica_of(&t->nodes[id], partition);
        high_watermark =
            MIN(high_watermark,
                replica ? MIN(replica->mark.high_watermark, store_log_durable(replica->log)) : 0);
    }
    if (high_watermark == 0)
        return;
    node_kill(t, node, false);
    t->is_flipped[partition] = bit_flip(node, partition, high_watermark);
}

static inline void metadata_change(struct trial *t)
{
    static const char *const limits[] = {NULL, "-1", "150000", "400000"};
    struct controller *c = &t->controller;
    if (dice(&t->world, 2)) {
        snapshot_create(c);
        return;
    }
    const char *limit = limits[dice(&t->world, COUNT_OF(limits))];
    default_add(c, t->keeps_all ? "log.index.interval.bytes" : "log.retention.bytes", limit);
    records_write(c);
}

static inline void trap_set(struct trial *t)
{
    int32_t id = t->controller.partitions[dice(&t->world, PARTITIONS)].leader;
    if (id <= 0)
        return;
    t->traps[id] = trap_choose(&t->world);
    t->nodes[id].host.worker_ns_max = TRAP_WORKER_NS;
    t->until_ns[id][FAULT_SLOW_DISK] = later_ns(t, DURATION_MS_MAX);
}

static inline void fault(struct trial *t)
{
    if (dice(&t->world, 6) == 0) {
        trap_set(t);
        return;
    }
    if (dice(&t->world, 6) == 0)
        metadata_change(t);
    if (dice(&t->world, 3) == 0)
        damage(t);
    if (dice(&t->world, 10) == 0) {
        replicas_move(t);
        return;
    }
    if (dice(&t->world, 20) == 0) { /* all nodes lose power */
        for (int32_t id = 1; id <= BROKERS; id++)
            if (is_up(&t->nodes[id]))
                node_kill(t, &t->nodes[id], true);
        return;
    }
    struct node *node = &t->nodes[1 + dice(&t->world, BROKERS)];
    if (dice(&t->world, 2))
        fault_on_net(t);
    else if (is_up(node))
        fault_on_node(t, node);
}

/* Ends the faults that have expired, or all faults. */
static inline void faults_end(struct trial *t, bool is_all)
{
    uint64_t now_ns = is_all ? UINT64_MAX : t->world.now_ns;
    struct os *os = t->controller.host.os; /* its clock is correct */
    for (int32_t id = 1; id <= BROKERS; id++) {
        struct node *node = &t->nodes[id];
        if (is_all) {
            t->until_ns[id][FAULT_POWER] = 0;
            t->traps[id] = TRAP_NONE;
            node->host.next_turn_ns = 0;
            os_fake_cut_power(node->host.fake, 0, false);
            os_fake_wall_set(node->host.fake, os->ops->wall_ms(os));
        }
        if (t->until_ns[id][FAULT_FULL_DISK] <= now_ns)
            os_fake_capacity_set(node->host.fake, DISK_BYTES);
        if (t->until_ns[id][FAULT_SLOW] <= now_ns)
            node->host.turn_ns = TURN_NS;
        if (t->until_ns[id][FAULT_SLOW_DISK] <= now_ns)
            node->host.worker_ns_max = WORKER_NS;
    }
    for (unsigned from = 1; from <= t->world.host_count; from++)
        for (unsigned to = 1; to <= t->world.host_count; to++)
            if (t->cut_until_ns[from][to] && t->cut_until_ns[from][to] <= now_ns) {
                t->cut_until_ns[from][to] = 0;
                os_fake_net_cut(t->world.net, from, to, false);
            }
    if (is_all)
        t->controller.host.next_turn_ns = 0;
}

static inline void run(struct trial *t, uint64_t until_ns)
{
    while (world_step(&t->world, until_ns))
        for (int32_t id = 1; id <= BROKERS; id++)
            node_look(t, &t->nodes[id]);
}

static inline bool is_healed(const struct trial *t)
{
    for (int32_t id = 1; id <= BROKERS; id++) {
        const struct node *node = &t->nodes[id];
        if (!is_up(node) || node->is_leaving || !is_active(&t->controller, id) ||
            cluster_lifecycle_epoch(node->cluster->lifecycle) != t->controller.brokers[id].epoch)
            return false;
    }
    for (int32_t i = 0; i < PARTITIONS; i++)
        if (t->controller.partitions[i].in_sync != 0xe)
            return false;
    return true;
}

static inline const struct store_log *log_of(const struct node *node, int32_t partition)
{
    const struct cluster_replica *replica = replica_of(node, partition);
    return replica ? replica->log : NULL;
}

/* Restarts nodes that have offline partitions after a disk error. */
static inline void offline_restart(struct trial *t)
{
    for (int32_t id = 1; id <= BROKERS; id++) {
        struct node *node = &t->nodes[id];
        bool is_offline = node->has_bad_disk && is_up(node); /* its catalogue may be offline */
        os_fake_fault_clear(node->host.fake);
        node->has_bad_disk = false;
        for (int32_t i = 0; i < PARTITIONS; i++) {
            const struct store_log *log = log_of(node, i);
            is_offline |= log && store_log_state(log) != ERR_OK;
        }
        if (is_offline)
            node_kill(t, node, false);
    }
}

static inline uint64_t number_of(const char *name, uint64_t otherwise)
{
    const char *text = getenv(name);
    return text ? strtoull(text, NULL, 10) : otherwise;
}

/* Prints the cluster's state, to explain why it has not recovered. */
static inline void state_print(const struct trial *t)
{
    for (int32_t id = 1; id <= BROKERS; id++) {
        const struct model_broker *broker = &t->controller.brokers[id];
        printf("broker %d: %s epoch=%lld fenced=%d leaving=%d seen=%lld of %lld\n", id,
               is_up(&t->nodes[id]) ? "up" : "down", (long long)broker->epoch, broker->is_fenced,
               broker->is_leaving, (long long)broker->seen, (long long)t->controller.end);
    }
    for (int32_t i = 0; i < PARTITIONS; i++) {
        const struct model_partition *partition = &t->controller.partitions[i];
        printf("partition %d: leader=%d epoch=%d,%d in sync=%x eligible=%x\n", i, partition->leader,
               partition->leader_epoch, partition->partition_epoch, partition->in_sync,
               partition->eligible);
        for (int32_t id = 1; id <= BROKERS; id++) {
            const struct store_log *log = log_of(&t->nodes[id], i);
            if (log)
                printf("  at %d: from %lld to %lld\n", id, (long long)store_log_start(log),
                       (long long)store_log_end(log));
        }
    }
    for (unsigned i = 0; i < WRITERS; i++)
        printf("writer %u: partition=%d made=%u waits=%d leader=%d epoch=%d error=%d\n", i,
               t->clients.writers[i].partition, t->clients.writers[i].made,
               t->clients.writers[i].batch.size > 0, t->clients.writers[i].leader,
               t->clients.writers[i].leader_epoch, t->clients.writers[i].code);
}
