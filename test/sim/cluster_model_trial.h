// Starts a history of the cluster model with Kafka clients, heals it, and checks its logs.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sim/cluster_model_faults.h"

#define NEVER UINT64_MAX

static inline bool is_written(const struct trial *t)
{
    return clients_are_done(&t->clients);
}

static inline int64_t start_of(void *arg, int32_t partition)
{
    const struct trial *t = arg;
    int64_t start = 0;
    for (int32_t id = 1; id <= BROKERS; id++) {
        const struct store_log *log = log_of(&t->nodes[id], partition);
        start = MAX(start, log ? store_log_start(log) : 0);
    }
    return start;
}

static inline bool is_whole(const struct trial *t)
{
    for (int32_t i = 0; i < PARTITIONS; i++)
        for (int32_t id = 1; id <= BROKERS; id++) {
            const struct store_log *log = log_of(&t->nodes[id], i);
            if (!log || store_log_durable(log) != store_log_end(log_of(&t->nodes[1], i)) ||
                !list_empty(&replica_of(&t->nodes[id], i)->mark.damaged_node))
                return false;
        }
    return is_healed(t);
}

static inline void run_until(struct trial *t, bool (*is_so)(const struct trial *t),
                             uint64_t until_ns)
{
    while (!is_so(t)) {
        if (t->world.now_ns >= until_ns)
            state_print(t);
        ENSURE(&t->world, t->world.now_ns < until_ns);
        run(t, t->world.now_ns + 100 * MS);
    }
}

static inline void run_for(struct trial *t, uint64_t ms)
{
    run(t, t->world.now_ns + ms * MS);
}

/* The node stays down until node_allow() or faults_end(). */
static inline void node_hold(struct trial *t, int32_t id)
{
    if (is_up(&t->nodes[id]))
        node_kill(t, &t->nodes[id], dice(&t->world, 2));
    t->until_ns[id][FAULT_POWER] = NEVER;
}

static inline void node_allow(struct trial *t, int32_t id)
{
    t->until_ns[id][FAULT_POWER] = 0;
}

/* Ends all faults, and waits until all replicas are in sync. */
static inline void replicas_heal(struct trial *t, uint64_t until_ns)
{
    offline_restart(t);
    faults_end(t, true);
    for (int32_t i = 0; i < PARTITIONS; i++)
        reassign(&t->controller, i, (1u << (BROKERS + 1)) - 2);
    run_until(t, is_healed, until_ns);
}

/* Waits until all replicas are in sync, all pending batches are written, and all replicas have
 * them. Returns the time taken. */
static inline uint64_t heal(struct trial *t)
{
    uint64_t begun_ns = t->world.now_ns, until_ns = begun_ns + HEAL_MS * MS;
    replicas_heal(t, until_ns);
    t->clients.is_over = true;
    run_until(t, is_written, until_ns);
    run_until(t, is_whole, until_ns);
    return t->world.now_ns - begun_ns;
}

static inline void read_done(struct store_read *read)
{
}

struct span {
    int64_t from;
    int64_t to;
};

/* Reads the span from this node's replica. Returns false if part of it has been deleted or is being
 * repaired. */
static inline bool log_read(struct trial *t, const struct node *node, int32_t partition,
                            struct span span, struct codec_output *out)
{
    struct store_log *log = (struct store_log *)(uintptr_t)log_of(node, partition);
    int64_t offset = span.from, end = span.to;
    while (offset < end) {
        struct store_read read = {.offset = offset,
                                  .offset_limit = end,
                                  .size_max = 1 << 20,
                                  .want_one = true,
                                  .want_memory = true,
                                  .result = ERR_AGAIN,
                                  .done = read_done};
        enum err err = store_log_read(log, &read);
        while (err == ERR_AGAIN) {
            run(t, t->world.now_ns + MS);
            err = read.result;
        }
        if (err == ERR_CORRUPT) /* the report reaches the replica through core 0 */
            run(t, t->world.now_ns + 100 * MS);
        if ((err == ERR_OUT_OF_RANGE && offset < store_log_start(log)) || !is_whole(t)) {
            store_read_release(&read);
            return false;
        }
        if (err)
            printf("%s reads %d:%lld of %lld to %lld: %s\n", node->host.name, partition,
                   (long long)offset, (long long)store_log_start(log),
                   (long long)store_log_end(log), err_name(err));
        ENSURE(&t->world, err == ERR_OK && read.offset_next > offset);
        for (unsigned i = 0; i < read.chunk_count; i++)
            ENSURE(&t->world,
                   codec_output_add(out, buf_range_slice(read.chunks[i].bytes)) == ERR_OK);
        offset = read.offset_next;
        store_read_release(&read);
    }
    return true;
}

/* Checks that each producer's records appear once and in order, including all acknowledged
 * records. */
struct counts {
    struct trial *t;
    int32_t partition;
    uint32_t seen[WRITERS + LEADER_ACK_WRITERS];
};

static inline void record_count(void *arg, int64_t offset, uint64_t record)
{
    struct counts *counts = arg;
    uint32_t *seen = &counts->seen[(record >> 32) - 1];
    record_known(&counts->t->clients, counts->partition, offset, record);
    ENSURE(&counts->t->world,
           (record >> 32) - 1 >= WRITERS || *seen == 0 || (uint32_t)record == *seen + 1);
    *seen = (uint32_t)record;
}

/* Prints the first batches in which two logs differ. */
static inline void difference_print(struct slice one, struct slice other)
{
    struct batch_header a = {0}, b = {0};
    while (batch_header_read(one, &a) == ERR_OK && batch_header_read(other, &b) == ERR_OK &&
           a.size == b.size && memcmp(one.data, other.data, a.size) == 0) {
        one = slice_make(one.data + a.size, one.size - a.size);
        other = slice_make(other.data + b.size, other.size - b.size);
    }
    printf("offset %lld epoch %d size %u producer %lld, and %lld epoch %d size %u producer %lld\n",
           (long long)a.base_offset, a.leader_epoch, a.size, (long long)a.producer_id,
           (long long)b.base_offset, b.leader_epoch, b.size, (long long)b.producer_id);
}

/* Reads the logs of all replicas, indexed by id, and returns the offset range that was read. */
static inline struct span logs_read(struct trial *t, int32_t partition, struct codec_output *logs)
{
    for (;;) {
        run_until(t, is_whole, t->world.now_ns + HEAL_MS * MS);
        /* late records may follow */
        struct span span = {start_of(t, partition), store_log_end(log_of(&t->nodes[1], partition))};
        bool is_there = true;
        for (int32_t id = 1; id <= BROKERS && is_there; id++) {
            logs[id].size = 0;
            is_there = log_read(t, &t->nodes[id], partition, span, &logs[id]);
        }
        if (is_there)
            return span;
    }
}

static inline void log_check_all(struct trial *t, int32_t partition, struct codec_output *logs)
{
    struct counts counts = {.t = t, .partition = partition};
    struct span span = logs_read(t, partition, logs);
    ENSURE(&t->world, !t->keeps_all || span.from == 0);
    for (int32_t id = 1; id <= BROKERS && t->clients.is_compacted; id++)
        t->compacted +=
            (uint64_t)span.to -
            survivors_check(&t->clients, partition, slice_make(logs[id].data, logs[id].size));
    if (t->clients.is_compacted)
        return;
    struct slice first = slice_make(logs[1].data, logs[1].size);
    for (int32_t id = 2; id <= BROKERS; id++) {
        struct slice other = slice_make(logs[id].data, logs[id].size);
        if (!slice_equal(first, other)) {
            state_print(t);
            difference_print(first, other);
        }
        ENSURE(&t->world, slice_equal(first, other));
    }
    (void)records_walk(&t->world, first, 0, record_count, &counts);
    for (unsigned i = 0; i < WRITERS; i++)
        if (t->clients.writers[i].partition == partition)
            ENSURE(&t->world, counts.seen[i] == t->clients.writers[i].made ||
                                  (counts.seen[i] == 0 && span.from > 0));
}

static inline void logs_check(struct trial *t)
{
    struct codec_output logs[BROKERS + 1];
    for (int32_t id = 1; id <= BROKERS; id++)
        codec_output_init(&logs[id], (size_t)64 << 20);
    for (int32_t i = 0; i < PARTITIONS; i++)
        log_check_all(t, i, logs);
    for (int32_t id = 1; id <= BROKERS; id++)
        codec_output_deinit(&logs[id]);
}

static inline struct trial *trial_new(uint64_t seed)
{
    struct trial *t = calloc(1, sizeof(*t));
    world_init(&t->world, seed);
    controller_open(&t->controller, &t->world);
    t->keeps_all = dice(&t->world, 2);
    if (t->keeps_all)
        default_add(&t->controller, "log.retention.bytes", "-1");
    t->clients.is_compacted = t->keeps_all && dice(&t->world, 2);
    if (t->clients.is_compacted) {
        default_add(&t->controller, "log.cleanup.policy", "compact");
        default_add(&t->controller, "log.cleaner.min.cleanable.ratio", "0.01");
    }
    records_write(&t->controller);
    for (int32_t id = 1; id <= BROKERS; id++) {
        node_init(&t->nodes[id], &t->world, id, &t->controller.host);
        t->nodes[id].settings.log_retention_bytes = 4 * SEGMENT_BYTES;
        t->clients.nodes[id] = &t->nodes[id].host;
        ENSURE(&t->world, node_start(&t->nodes[id]));
    }
    t->clients.start_of = start_of;
    t->clients.arg = t;
    clients_open(&t->clients, &t->world, &t->controller);
    return t;
}

static inline void trial_free(struct trial *t)
{
    clients_close(&t->clients);
    for (int32_t id = 1; id <= BROKERS; id++)
        node_close(&t->nodes[id]);
    controller_close(&t->controller);
    world_deinit(&t->world);
    free(t);
}
