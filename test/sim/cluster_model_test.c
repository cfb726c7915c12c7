// Three nodes of a cluster on simulated machines, under a model of Kafka's controller.
// SPDX-License-Identifier: Apache-2.0
//
// Each seed is one history: producers and consumers run while machines lose power, pause, fill
// their disks and flip bits, and the links between them fail. Some histories compact the topic, and
// in some a disk returns to an earlier state. The controller takes snapshots and changes
// cluster-wide defaults. LEAT_SEED=<n> runs only that seed, LEAT_SEEDS=<n> runs n seeds starting
// from it; LEAT_TEST_LOG=1 shows the nodes' logs.
#include "sim/cluster_model_trial.h"

#define SEED_COUNT  12
#define BACK_MS     15000 /* includes the expiry of the old session */
#define FOLLOWED_MS 2000
#define RETURN_MS   4000 /* within this time the nodes start again, which is soon enough */

/* The nodes crash at once or one after the other, and one returns with its earlier disk. */
static void rewind_after_crashes(struct trial *t)
{
    int32_t first = (int32_t)dice(&t->world, BROKERS);
    uint64_t gap_ms_max = dice(&t->world, 2) * 2 * SESSION_MS;
    bool is_alone = dice(&t->world, 4) == 0;
    replicas_heal(t, t->world.now_ns + HEAL_MS * MS);
    run_for(t, dice(&t->world, 2000));
    for (int32_t i = 0; i < BROKERS; i++) {
        run_for(t, dice(&t->world, gap_ms_max + 1));
        node_hold(t, is_alone ? t->rewound : 1 + (first + i) % BROKERS);
    }
    disk_rewind(t);
    for (int32_t id = 1; id <= BROKERS; id++)
        t->until_ns[id][FAULT_POWER] = later_ns(t, id == t->rewound ? RETURN_MS / 4 : RETURN_MS);
    run_for(t, RETURN_MS);
}

struct totals {
    uint64_t acked; /* records */
    uint64_t read;
    uint64_t elections;
    uint64_t deleted; /* by retention */
    uint64_t compacted;
    uint64_t flips;
    uint64_t rewinds;
    uint64_t traps;
    uint64_t heal_ns_max;
};

static void run_seed(uint64_t seed, struct totals *totals)
{
    struct trial *t = trial_new(seed);
    run(t, BEGIN_MS * MS);
    uint64_t gap_ms_max = dice(&t->world, 4) ? GAP_MS_MAX : GAP_MS_MAX / 10;
    uint64_t snapshot_ns = seed % 2 ? NEVER : later_ns(t, FAULTS_MS);
    while (t->world.now_ns < FAULTS_MS * MS) {
        fault(t);
        run(t, later_ns(t, gap_ms_max));
        faults_end(t, false);
        if (!t->rewound && t->world.now_ns >= snapshot_ns)
            disk_remember(t, 1 + (int32_t)dice(&t->world, BROKERS));
    }
    if (t->rewound)
        rewind_after_crashes(t);
    totals->rewinds += t->rewound != 0;
    uint64_t heal_ns = heal(t);
    totals->heal_ns_max = MAX(totals->heal_ns_max, heal_ns);
    logs_check(t);
    totals->acked += t->clients.acked_count;
    totals->read += t->clients.read_count;
    totals->elections += t->controller.election_count;
    totals->traps += t->sprung_count;
    totals->compacted += t->compacted;
    for (int32_t i = 0; i < PARTITIONS; i++) {
        totals->deleted += (uint64_t)start_of(t, i);
        totals->flips += t->is_flipped[i];
    }
    trial_free(t);
}

/* Returns true if all followers are fetching the first partition from its leader. */
static bool is_followed(const struct trial *t)
{
    const struct node *node = &t->nodes[t->controller.partitions[0].leader];
    const struct cluster_replica *replica = replica_of(node, 0);
    const struct cluster_isr *isr = replica ? replica->isr : NULL;
    bool is_so = isr && isr->epoch == t->controller.partitions[0].leader_epoch;
    for (size_t i = 0; is_so && i < isr->follower_count; i++)
        is_so = isr->followers[i].end >= 0;
    return is_so;
}

/* After a leader's power loss, its followers get neither a response nor a connection reset. The
 * leader restarts and is re-elected before their requests time out. */
static void leader_without_power(void **state)
{
    struct trial *t = trial_new(1);
    struct model_partition *partition = &t->controller.partitions[0];
    run(t, BEGIN_MS * MS);
    struct node *leader = &t->nodes[partition->leader];
    run_until(t, is_followed, t->world.now_ns + BEGIN_MS * MS);
    node_kill(t, leader, true);
    t->until_ns[leader->id][FAULT_POWER] = t->world.now_ns + 1000 * MS;
    run(t, t->world.now_ns + 1000 * MS);
    run_until(t, is_healed, t->world.now_ns + BACK_MS * MS);
    partition->leader = leader->id;
    partition->leader_epoch++;
    partition->partition_epoch++;
    partition_add(&t->controller, 0);
    records_write(&t->controller);
    run_until(t, is_followed, t->world.now_ns + FOLLOWED_MS * MS);
    trial_free(t);
}

/* --- a disk that returns to an earlier state -------------------------------------------------- */

static bool is_led(const struct trial *t)
{
    int32_t leader = t->controller.partitions[0].leader;
    const struct cluster_replica *replica = leader > 0 ? replica_of(&t->nodes[leader], 0) : NULL;
    return replica && replica->isr && is_active(&t->controller, leader) &&
           cluster_lifecycle_epoch(t->nodes[leader].cluster->lifecycle) >= 0;
}

/* Node 1 leads the first partition. Node 2 crashes first, before the snapshot or after the writes
 * have ended, so that it is not eligible. Returns when nodes 1 and 2 start again. */
static struct trial *rewound_trial_new(bool is_second_intact)
{
    struct trial *t = trial_new(1);
    run(t, BEGIN_MS * MS);
    assert_true(leader_set(&t->controller, 0, 1));
    if (!is_second_intact)
        node_hold(t, 2);
    run_for(t, 1000);
    disk_remember(t, 1);
    int64_t acked = t->clients.logs[0].acked;
    run_for(t, is_second_intact ? 1000 : 3 * SESSION_MS);
    t->clients.is_over = true;
    run_until(t, is_written, t->world.now_ns + HEAL_MS * MS);
    assert_true(t->clients.logs[0].acked > acked);
    run_for(t, 1000);
    node_hold(t, 2);
    run_for(t, is_second_intact ? SESSION_MS + 1000 : 0);
    node_hold(t, 1);
    node_hold(t, 3);
    disk_rewind(t);
    run_for(t, SESSION_MS + 1000);
    assert_int_equal(t->controller.partitions[0].eligible, 1 << 1 | 1 << 3);
    node_allow(t, 1);
    run_for(t, 1000);
    node_allow(t, 2);
    return t;
}

static void an_intact_replica_leads_although_it_is_not_eligible(void **state)
{
    struct trial *t = rewound_trial_new(true);
    run_until(t, is_led, t->world.now_ns + HEAL_MS * MS);
    assert_int_equal(t->controller.partitions[0].leader, 2);
    assert_true(store_log_end(log_of(&t->nodes[2], 0)) > t->clients.logs[0].acked);
    (void)heal(t);
    logs_check(t);
    trial_free(t);
}

static void the_only_intact_replica_is_awaited(void **state)
{
    struct trial *t = rewound_trial_new(false);
    run_for(t, RETURN_MS);
    assert_false(is_led(t));
    (void)heal(t);
    logs_check(t);
    trial_free(t);
}

static void kept_find(void *arg, const char *name, bool is_directory)
{
    if (strstr(name, "-0.") && strstr(name, ".kept"))
        text_add_format(arg, "/data/stray/%s/", name);
}

static void file_name_add(void *arg, const char *name, bool is_directory)
{
    text_add_text(arg, name);
}

static void record_confirm(void *arg, int64_t offset, uint64_t record)
{
    record_known(arg, 0, offset, record);
}

static void an_intact_replica_that_returns_too_late_keeps_its_records(void **state)
{
    struct trial *t = rewound_trial_new(false);
    struct os *os = t->nodes[3].host.os;
    struct text dir = {0}, name = {0};
    struct batch_header header;
    run_until(t, is_led, t->world.now_ns + HEAL_MS * MS);
    int64_t end = store_log_end(log_of(&t->nodes[t->controller.partitions[0].leader], 0));
    assert_true(end <= t->clients.logs[0].acked);
    (void)heal(t);

    assert_int_equal(os->ops->list(os, "/data/stray", kept_find, &dir), 0);
    assert_true(dir.size > 0 && os->ops->list(os, dir.data, file_name_add, &name) == 0);
    text_add(&dir, text_slice(&name));
    uint8_t *bytes = malloc(MEMORY_BYTES / 16);
    int fd = os->ops->open(os, dir.data, OS_OPEN_READ);
    ssize_t size = os->ops->pread(os, fd, bytes, MEMORY_BYTES / 16, 0);
    assert_true(size > 0 && os->ops->close(os, fd) == 0);
    struct slice kept = slice_make(bytes, (size_t)size);
    assert_true(batch_header_read(kept, &header) == ERR_OK && header.base_offset <= end);
    assert_true(records_walk(&t->world, kept, 0, record_confirm, &t->clients) >
                t->clients.logs[0].acked);
    free(bytes);
    text_deinit(&dir);
    text_deinit(&name);
    trial_free(t);
}

/* --- replicas that cannot supply their last records ------------------------------------------- */

/* Node 3 is elected first and hands over, so it is LOST when node 1 finds the damage. */
static struct trial *trial_with_uncommitted_damage(void)
{
    struct trial *t = trial_new(2);
    assert_false(t->clients.is_compacted); /* the check needs every record */
    run(t, BEGIN_MS * MS);
    assert_true(leader_set(&t->controller, 0, 1));
    node_hold(t, 2);
    run_for(t, SESSION_MS + 2000);
    int64_t end = store_log_end(log_of(&t->nodes[3], 0));
    node_hold(t, 3);
    run_for(t, SESSION_MS + 1000);
    node_leave(&t->nodes[1]);
    while (is_up(&t->nodes[1]))
        run_for(t, 1);
    node_hold(t, 1);
    assert_true(batch_flip(&t->nodes[1], 0, end));
    node_allow(t, 2);
    node_allow(t, 3);
    run_for(t, 2 * SESSION_MS - 2000);
    assert_int_equal(t->controller.partitions[0].leader, 3);
    return t;
}

static void uncommitted_damage_is_not_skipped_after_a_handover(void **state)
{
    struct trial *t = trial_with_uncommitted_damage();
    (void)heal(t);
    logs_check(t);
    trial_free(t);
}

/* Node 2 may have the damaged records, but node 3 shows that they are uncommitted. */
static void uncommitted_damage_does_not_wait_for_an_absent_replica(void **state)
{
    struct trial *t = trial_with_uncommitted_damage();
    node_hold(t, 2);
    node_allow(t, 1);
    while (t->controller.partitions[0].leader != 1)
        run_for(t, 1);
    int64_t acked = t->clients.logs[0].acked;
    for (int i = 0; i < HEAL_MS / 100 && t->clients.logs[0].acked == acked; i++)
        run_for(t, 100);
    assert_true(t->clients.logs[0].acked > acked);
    (void)heal(t);
    logs_check(t);
    trial_free(t);
}

/* Node 1 returns with an outdated high watermark. Node 3, which has the damaged records, is
 * eligible and absent, so its position is unknown. Node 2 lacks them and must not take over. */
static void committed_damage_waits_for_an_absent_replica(void **state)
{
    struct trial *t = trial_new(2);
    assert_false(t->clients.is_compacted); /* the check needs every record */
    run(t, BEGIN_MS * MS);
    assert_true(leader_set(&t->controller, 0, 1));
    int64_t end = store_log_end(log_of(&t->nodes[2], 0));
    node_hold(t, 2);
    run_for(t, SESSION_MS + 2000);
    node_hold(t, 3);
    run_for(t, SESSION_MS + 1000);
    node_leave(&t->nodes[1]);
    while (is_up(&t->nodes[1]))
        run_for(t, 1);
    node_hold(t, 1);
    assert_true(t->clients.logs[0].acked > end && batch_flip(&t->nodes[1], 0, end));
    node_allow(t, 1);
    while (!replica_of(&t->nodes[1], 0))
        run_for(t, 1);
    const struct cluster_replica *replica = replica_of(&t->nodes[1], 0);
    cluster_replicas_find(replica->set, &replica->key)->mark.high_watermark = end;
    node_allow(t, 2);
    run_for(t, HEAL_MS / 2);
    assert_int_equal(t->controller.partitions[0].in_sync, 1 << 1);
    (void)heal(t);
    logs_check(t);
    trial_free(t);
}

static void skipped_batch_check(bool restarts)
{
    struct trial *t = trial_with_uncommitted_damage();
    default_add(&t->controller, "log.retention.bytes", "-1");
    records_write(&t->controller);
    node_allow(t, 1);
    while (t->controller.partitions[0].leader != 1)
        run_for(t, 1);
    run_for(t, 20); /* for the first Fetch of node 3 */
    node_hold(t, 3);
    t->clients.is_compacted = true; /* consumers skip the batch */
    while (t->controller.partitions[0].in_sync == 1 << 1)
        run_for(t, 1);
    for (int32_t id = 2; restarts && id >= 1; id--)
        node_hold(t, id);
    node_allow(t, 1);
    run_for(t, 20000);
    (void)heal(t);
    t->clients.is_compacted = false;
    logs_check(t);
    trial_free(t);
}

static void a_skipped_batch_is_not_acknowledged(void **state)
{
    skipped_batch_check(false);
    skipped_batch_check(true);
}

static void start_stored(void *arg, enum err err)
{
    assert_int_equal(err, ERR_OK);
}

/* Node 1 deletes all its records. Node 3 is then elected without those of the last epoch. */
static void an_empty_follower_forgets_an_epoch_that_its_leader_lacks(void **state)
{
    struct trial *t = trial_new(1);
    struct model_partition *partition = &t->controller.partitions[0];
    run(t, BEGIN_MS * MS);
    node_hold(t, 3);
    assert_true(leader_set(&t->controller, 0, 2) && leader_set(&t->controller, 0, 1));
    run_for(t, SESSION_MS + 2000);
    t->clients.is_over = true;
    run_until(t, is_written, t->world.now_ns + HEAL_MS * MS);
    store_log_start_set(replica_of(&t->nodes[1], 0)->log, -1, start_stored, NULL);
    host_wake(&t->nodes[1].host);
    run_for(t, 1000);
    node_hold(t, 1);
    node_hold(t, 2);
    node_allow(t, 3);
    run_for(t, SESSION_MS + 1000);
    partition->leader = 3;
    partition->in_sync = 1 << 3;
    partition->eligible = 0;
    partition->leader_epoch++;
    partition->partition_epoch++;
    partition_add(&t->controller, 0);
    records_write(&t->controller);
    run_until(t, is_led, t->world.now_ns + HEAL_MS * MS);
    replicas_heal(t, t->world.now_ns + HEAL_MS * MS);
    trial_free(t);
}

/* --- a leader without followers --------------------------------------------------------------- */

static void a_leader_that_its_followers_cannot_reach_hands_over(void **state)
{
    struct trial *t = trial_new(1);
    const struct model_partition *partition = &t->controller.partitions[0];
    run(t, BEGIN_MS * MS);
    int32_t leader = partition->leader;
    for (int32_t id = 1; id <= BROKERS; id++) {
        if (id == leader)
            continue;
        link_cut(t, t->nodes[id].host.address, t->nodes[leader].host.address, NEVER);
        link_cut(t, t->nodes[leader].host.address, t->nodes[id].host.address, NEVER);
    }
    run_for(t, 2 * SESSION_MS);
    int64_t acked = t->clients.logs[0].acked;
    assert_int_equal(partition->leader, leader); /* the followers might have died */
    run_for(t, 3 * SESSION_MS);
    assert_int_equal(partition->in_sync, 0xe & ~(1u << leader));
    assert_true(t->clients.logs[0].acked > acked);
    (void)heal(t);
    logs_check(t);
    trial_free(t);
}

static void a_leader_whose_followers_have_died_stays(void **state)
{
    struct trial *t = trial_new(1);
    const struct model_partition *partition = &t->controller.partitions[0];
    run(t, BEGIN_MS * MS);
    int32_t leader = partition->leader, epoch = partition->leader_epoch;
    node_hold(t, 1 + leader % BROKERS);
    node_hold(t, 1 + (leader + 1) % BROKERS);
    run_for(t, 5 * SESSION_MS);
    assert_true(partition->leader == leader && partition->leader_epoch == epoch);
    (void)heal(t);
    trial_free(t);
}

/* --- followers that are ahead of their leader ------------------------------------------------- */

/* The jobs of the node's disk complete at this time. It must be called after each turn. */
static void disk_delay(struct node *node, uint64_t until_ns)
{
    for (size_t i = 0; i < CORES_MAX; i++)
        if (node->host.workers[i].works.first)
            node->host.workers[i].until_ns = until_ns;
}

static void run_without_disk(struct trial *t, struct node *node, uint64_t ms)
{
    uint64_t until_ns = t->world.now_ns + ms * MS;
    do {
        disk_delay(node, until_ns + MS);
    } while (world_step(&t->world, until_ns));
}

/* Stops the disk of the first partition's leader until its followers are ahead, and checks that no
 * client has seen their records. Returns the leader. */
static struct node *leader_outrun(struct trial *t)
{
    const struct model_log *known = &t->clients.logs[0];
    run(t, BEGIN_MS * MS);
    run_until(t, is_followed, t->world.now_ns + BEGIN_MS * MS);
    struct node *leader = &t->nodes[t->controller.partitions[0].leader];
    run_without_disk(t, leader, 4 * PAUSE_MS_MAX);
    int64_t durable = store_log_durable(log_of(leader, 0));
    for (int32_t id = 1; id <= BROKERS; id++)
        assert_true(id == leader->id || store_log_durable(log_of(&t->nodes[id], 0)) > durable);
    for (size_t offset = (size_t)durable; offset < known->count; offset++)
        assert_int_equal(known->records[offset], 0);
    return leader;
}

/* The failed batches may still be committed, so their producers get no storage error. Without
 * followers in the ISR, the same node leads again. */
static void records_lose(enum trap trap, bool has_followers)
{
    struct trial *t = trial_new(1);
    const struct model_partition *partition = &t->controller.partitions[0];
    struct node *leader = leader_outrun(t);
    int32_t epoch = partition->leader_epoch;
    for (int32_t id = 1; id <= BROKERS && !has_followers; id++)
        if (id != leader->id) {
            node_hold(t, id);
            broker_fence(&t->controller, id);
        }
    run_without_disk(t, leader, 2 * POLL_MS);
    assert_int_equal(partition->leader_epoch, epoch);
    trap_spring(&leader->host, trap, 0); /* each core has a journal */
    run_for(t, 20);
    os_fake_fault_clear(leader->host.fake);
    for (unsigned i = 0; i < WRITERS && trap != TRAP_POWER; i += PARTITIONS)
        assert_int_not_equal(t->clients.writers[i].code, KAFKA_KAFKA_STORAGE_ERROR);
    run_for(t, SESSION_MS + 1000);
    if (trap == TRAP_MEMORY)
        assert_true(is_led(t) && (partition->leader != leader->id) == has_followers);
    (void)heal(t);
    logs_check(t);
    assert_true(partition->leader_epoch > epoch);
    trial_free(t);
}

static void a_leader_loses_records_that_its_followers_have(void **state)
{
    for (enum trap trap = TRAP_MEMORY; trap < TRAP_COUNT; trap++) {
        records_lose(trap, true);
        records_lose(trap, false);
    }
}

static void random_histories(void **state)
{
    uint64_t first = number_of("LEAT_SEED", 1);
    uint64_t count = number_of("LEAT_SEEDS", getenv("LEAT_SEED") ? 1 : SEED_COUNT);
    struct totals totals = {0};
    for (uint64_t seed = first; seed < first + count; seed++)
        run_seed(seed, &totals);
    print_message("%llu histories: %llu records acknowledged, %llu read, %llu deleted, "
                  "%llu elections, healed after %.1f s at most\n",
                  (unsigned long long)count, (unsigned long long)totals.acked,
                  (unsigned long long)totals.read, (unsigned long long)totals.deleted,
                  (unsigned long long)totals.elections, (double)totals.heal_ns_max / 1e9);
    print_message(
        "%llu bits flipped, %llu disks returned to an earlier state, %llu records compacted\n",
        (unsigned long long)totals.flips, (unsigned long long)totals.rewinds,
        (unsigned long long)totals.compacted);
    print_message("%llu faults of a leader's disk while a follower was ahead\n",
                  (unsigned long long)totals.traps);
    assert_true(count < SEED_COUNT || (totals.flips > 0 && totals.rewinds > 0 &&
                                       totals.compacted > 0 && totals.traps > 0));
    assert_true(totals.acked > 200 * count && totals.read > 200 * count);
    assert_true(totals.elections >= count);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(leader_without_power),
        cmocka_unit_test(an_intact_replica_leads_although_it_is_not_eligible),
        cmocka_unit_test(the_only_intact_replica_is_awaited),
        cmocka_unit_test(an_intact_replica_that_returns_too_late_keeps_its_records),
        cmocka_unit_test(uncommitted_damage_is_not_skipped_after_a_handover),
        cmocka_unit_test(uncommitted_damage_does_not_wait_for_an_absent_replica),
        cmocka_unit_test(committed_damage_waits_for_an_absent_replica),
        cmocka_unit_test(a_skipped_batch_is_not_acknowledged),
        cmocka_unit_test(an_empty_follower_forgets_an_epoch_that_its_leader_lacks),
        cmocka_unit_test(a_leader_that_its_followers_cannot_reach_hands_over),
        cmocka_unit_test(a_leader_whose_followers_have_died_stays),
        cmocka_unit_test(a_leader_loses_records_that_its_followers_have),
        cmocka_unit_test(random_histories)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
