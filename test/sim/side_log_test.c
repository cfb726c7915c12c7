// A stream's two logs in the cluster model: commits, read rounds, and who may be in sync.
// SPDX-License-Identifier: Apache-2.0
//
// The first partition of the model's topic is a stream. LEAT_SEED, LEAT_SEEDS and LEAT_TEST_LOG
// work as in cluster_model_test.c.
#include "sim/side_log_user.h"

#define SEED_COUNT 6
#define ALL        0xeu
#define STALL_MS   500
#define SIDE       ((int32_t)CLUSTER_SIDE_PARTITION)

struct stream_trial {
    struct trial trial;
    struct history history;
    struct user users[BROKERS + 1];
    unsigned claiming; /* the nodes that claim the stream when they start */
    bool is_side_flipped;
};

static struct model_partition *partition_of(struct stream_trial *s)
{
    return &s->trial.controller.partitions[0];
}

static struct user *leader_of(struct stream_trial *s)
{
    return &s->users[MAX(partition_of(s)->leader, 0)];
}

/* Returns one of the two followers, by index. */
static int32_t follower_of(struct stream_trial *s, int32_t index)
{
    return (partition_of(s)->leader + index) % BROKERS + 1;
}

static void claim(struct stream_trial *s, int32_t id)
{
    assert_true(broker_stream_claim(s->users[id].core, &topic_id));
}

static void node_started(struct node *node)
{
    struct trial *t = CONTAINER_OF(node->host.world, struct trial, world);
    struct stream_trial *s = CONTAINER_OF(t, struct stream_trial, trial);
    user_start(&s->users[node->id], node, &s->history);
    if (s->claiming & 1u << node->id)
        claim(s, node->id);
}

static struct stream_trial *trial_new(uint64_t seed, unsigned claiming, uint64_t stall_ms)
{
    struct stream_trial *s = calloc(1, sizeof(*s));
    struct trial *t = &s->trial;
    s->claiming = claiming;
    world_init(&t->world, seed);
    controller_open(&t->controller, &t->world);
    for (int32_t id = 1; id <= BROKERS; id++) {
        node_init(&t->nodes[id], &t->world, id, &t->controller.host);
        t->nodes[id].settings.log_retention_bytes = SEGMENT_BYTES; /* a stream ignores it */
        t->nodes[id].stall_ms = stall_ms;
        t->nodes[id].on_start = node_started;
        ENSURE(&t->world, node_start(&t->nodes[id]));
    }
    run(t, BEGIN_MS * MS);
    return s;
}

static void trial_free(struct stream_trial *s)
{
    for (int32_t id = 1; id <= BROKERS; id++)
        node_close(&s->trial.nodes[id]);
    controller_close(&s->trial.controller);
    world_deinit(&s->trial.world);
    free(s);
}

static void run_for(struct stream_trial *s, uint64_t ms)
{
    run(&s->trial, s->trial.world.now_ns + ms * MS);
}

#define RUN_UNTIL(s, ms, condition)                                                                \
    for (uint64_t left_ms = (ms); !(condition); left_ms -= 10) {                                   \
        ENSURE(&(s)->trial.world, left_ms >= 10 || (condition));                                   \
        run_for(s, 10);                                                                            \
    }

static int64_t committed(const struct stream_trial *s, enum broker_stream_log log)
{
    return s->history.logs[log].end;
}

/* Whether each node has read both its logs to their ends, which are the committed ones. */
static bool is_whole(struct stream_trial *s)
{
    bool is_so = is_healed(&s->trial);
    for (int32_t id = 1; id <= BROKERS; id++)
        for (size_t i = 0; i < LOGS; i++) {
            const struct user *user = &s->users[id];
            is_so = is_so && user->stream && user->logs[i].checked == committed(s, i) &&
                    broker_stream_position(user->stream, i).end == committed(s, i);
        }
    return is_so;
}

/* Waits until the stream takes writes again and all replicas are equal. */
static void heal(struct stream_trial *s)
{
    int64_t before = committed(s, BROKER_STREAM_SIDE);
    offline_restart(&s->trial);
    faults_end(&s->trial, true);
    for (int32_t i = 0; i < PARTITIONS; i++)
        reassign(&s->trial.controller, i, ALL);
    s->history.is_paused = false;
    RUN_UNTIL(s, HEAL_MS, is_healed(&s->trial) && committed(s, BROKER_STREAM_SIDE) > before);
    s->history.is_paused = true;
    RUN_UNTIL(s, HEAL_MS, is_whole(s));
}

static void node_down(struct stream_trial *s, int32_t id)
{
    node_kill(&s->trial, &s->trial.nodes[id], false);
    s->trial.until_ns[id][FAULT_POWER] = UINT64_MAX;
}

/* --- random histories ------------------------------------------------------------------------- */

static void side_damage(struct stream_trial *s)
{
    struct node *node = &s->trial.nodes[1 + dice(&s->trial.world, BROKERS)];
    int64_t high = INT64_MAX;
    for (int32_t id = 1; id <= BROKERS; id++) {
        const struct cluster_replica *side = replica_of(&s->trial.nodes[id], SIDE);
        high = MIN(high, side ? MIN(side->mark.high_watermark, store_log_durable(side->log)) : 0);
    }
    if (high == 0)
        return;
    node_kill(&s->trial, node, false);
    s->is_side_flipped = bit_flip(node, SIDE, high);
}

static void every_leader_has_all_commits_of_both_logs(void **state)
{
    uint64_t first = number_of("LEAT_SEED", 1);
    uint64_t count = number_of("LEAT_SEEDS", getenv("LEAT_SEED") ? 1 : SEED_COUNT);
    uint64_t terms = 0, rounds = 0, cuts = 0, flips = 0;
    for (uint64_t seed = first; seed < first + count; seed++) {
        struct stream_trial *s = trial_new(seed, ALL, seed % 3 ? STALL_MS : 0);
        struct trial *t = &s->trial;
        t->is_flipped[0] = seed % 2; /* only one of the two logs is damaged */
        while (t->world.now_ns < FAULTS_MS * MS) {
            if (seed % 2 && !s->is_side_flipped && dice(&t->world, 3) == 0)
                side_damage(s);
            fault(t);
            run(t, later_ns(t, GAP_MS_MAX));
            faults_end(t, false);
        }
        heal(s);
        terms += s->history.terms;
        rounds += s->history.rounds;
        cuts += (uint64_t)committed(s, BROKER_STREAM_SIDE);
        flips += s->is_side_flipped;
        trial_free(s);
    }
    print_message("%llu histories: %llu leaders, %llu commits in side logs, %llu read rounds, "
                  "%llu side logs damaged\n",
                  (unsigned long long)count, (unsigned long long)terms, (unsigned long long)cuts,
                  (unsigned long long)rounds, (unsigned long long)flips);
    assert_true(count < SEED_COUNT || (terms > count && rounds > 50 * count && flips > 0));
}

/* --- single cases ----------------------------------------------------------------------------- */

/* The topic is adopted with a replica in its ISR that, like a Java broker, has only the messages.
 */
static void a_replica_without_the_side_log_is_never_in_sync(void **state)
{
    struct stream_trial *s = trial_new(1, 0, 0);
    int32_t java = follower_of(s, 0);
    assert_int_equal(partition_of(s)->in_sync, ALL);
    claim(s, partition_of(s)->leader);
    claim(s, follower_of(s, 1));
    RUN_UNTIL(s, 2 * LAG_MS, committed(s, BROKER_STREAM_SIDE) > 0);
    for (int i = 0; i < 2 * LAG_MS / 100; i++) {
        assert_int_equal(partition_of(s)->in_sync, ALL & ~(1u << java));
        run_for(s, 100);
    }
    assert_true(store_log_end(log_of(&s->trial.nodes[java], 0)) > 0);
    claim(s, java);
    heal(s);
    trial_free(s);
}

/* The new leader is alone for a while, and the old one restarts without claiming the stream. */
static void a_new_leader_waits_for_both_high_watermarks(void **state)
{
    struct stream_trial *s = trial_new(1, ALL, 0);
    int32_t old = partition_of(s)->leader, first = follower_of(s, 0), second = follower_of(s, 1);
    s->claiming = 0;
    link_cut(&s->trial, s->trial.nodes[first].host.address, s->trial.nodes[second].host.address, 1);
    link_cut(&s->trial, s->trial.nodes[second].host.address, s->trial.nodes[first].host.address, 1);
    RUN_UNTIL(s, 1000,
              s->users[first].logs[1].committed < committed(s, 1) &&
                  s->users[second].logs[1].committed < committed(s, 1));
    node_down(s, old);
    RUN_UNTIL(s, 2 * SESSION_MS, partition_of(s)->leader != old);
    run_for(s, 2 * LAG_MS);
    struct broker_stream *stream = leader_of(s)->stream;
    assert_true(stream->is_leader && broker_stream_lacks_replicas(stream));
    assert_false(broker_stream_is_caught_up(stream));
    heal(s);
    trial_free(s);
}

static void a_deposed_leader_completes_no_read_round(void **state)
{
    struct stream_trial *s = trial_new(1, ALL, 0);
    struct user *old = leader_of(s);
    s->history.is_paused = true;
    run_for(s, 1000);
    uint64_t rounds = s->history.rounds;
    user_confirm(old);
    run_for(s, 10); /* the parked Fetch requests do not delay it */
    assert_int_equal(s->history.rounds, rounds + 1);
    link_cut(&s->trial, s->trial.controller.host.address, old->node->host.address, 1);
    link_cut(&s->trial, old->node->host.address, s->trial.controller.host.address, 1);
    RUN_UNTIL(s, 3 * SESSION_MS, leader_of(s) != old && leader_of(s)->is_open);
    assert_true(old->stream->is_leader);
    user_confirm(old);
    RUN_UNTIL(s, 5000, old->round_epoch < 0);
    assert_int_equal(old->round.err, ERR_TIMEOUT);
    heal(s);
    trial_free(s);
}

static void a_stalled_follower_is_dropped_early_unless_it_is_needed(void **state)
{
    struct stream_trial *s = trial_new(1, ALL, STALL_MS);
    int32_t first = follower_of(s, 0), second = follower_of(s, 1);
    struct broker_stream_peer peer;
    s->trial.nodes[first].host.next_turn_ns = UINT64_MAX;
    run_for(s, 2 * STALL_MS);
    assert_int_equal(partition_of(s)->in_sync, ALL & ~(1u << first));
    int64_t before = committed(s, BROKER_STREAM_SIDE);
    RUN_UNTIL(s, STALL_MS, committed(s, BROKER_STREAM_SIDE) > before + 1);
    for (size_t i = 0; broker_stream_peer(leader_of(s)->stream, i, &peer); i++)
        assert_true(peer.node_id == first ? !peer.is_in_sync && peer.lag > 0 : peer.is_in_sync);
    s->trial.nodes[second].host.next_turn_ns = UINT64_MAX;
    run_for(s, 4 * STALL_MS);
    assert_int_equal(partition_of(s)->in_sync, ALL & ~(1u << first));
    heal(s);
    trial_free(s);
}

static void name_keep_first(void *arg, const char *name, bool is_directory)
{
    if (strcmp(name, "data.key") != 0)
        (void)snprintf(arg, 100, "%s", name);
}

static void directory_empty(struct os *os, const char *dir)
{
    for (;;) {
        char name[100] = "", path[400];
        assert_int_equal(os->ops->list(os, dir, name_keep_first, name), 0);
        if (!name[0])
            return;
        (void)snprintf(path, sizeof(path), "%s/%s", dir, name);
        if (os->ops->unlink(os, path) == 0)
            continue;
        directory_empty(os, path);
        assert_int_equal(os->ops->rmdir(os, path), 0);
    }
}

/* Elects a node whatever it has, as the controllers do with the last known leader. */
static void elect_uncleanly(struct stream_trial *s, int32_t id)
{
    struct model_partition *partition = partition_of(s);
    partition->leader = id;
    partition->in_sync = 1u << id;
    partition->eligible = 0;
    partition->leader_epoch++;
    partition->partition_epoch++;
    partition_add(&s->trial.controller, 0);
    records_write(&s->trial.controller);
}

static void an_emptied_leader_hands_over(void **state)
{
    struct stream_trial *s = trial_new(1, ALL, STALL_MS);
    int32_t emptied = partition_of(s)->leader;
    heal(s);
    node_down(s, emptied);
    directory_empty(s->trial.nodes[emptied].host.os, "/data");
    run_for(s, 2 * SESSION_MS);
    elect_uncleanly(s, emptied);
    heal(s);
    assert_int_not_equal(partition_of(s)->leader, emptied);
    trial_free(s);
}

/* The other replicas return only when it has stopped waiting for them. */
static void an_emptied_leader_destroys_nothing(void **state)
{
    struct stream_trial *s = trial_new(1, ALL, STALL_MS);
    int32_t emptied = partition_of(s)->leader, good = follower_of(s, 0);
    heal(s);
    node_down(s, emptied);
    directory_empty(s->trial.nodes[emptied].host.os, "/data");
    run_for(s, 2 * SESSION_MS);
    node_down(s, 1 + emptied % BROKERS);
    node_down(s, 1 + (emptied + 1) % BROKERS);
    run_for(s, 2 * SESSION_MS);
    s->history.has_loss = true;
    elect_uncleanly(s, emptied);
    node_try(&s->trial, &s->trial.nodes[emptied]);
    RUN_UNTIL(s, 5 * SESSION_MS, leader_of(s)->is_open);
    faults_end(&s->trial, true);
    run_for(s, SESSION_MS);
    uint64_t rounds = s->history.rounds;
    s->history.is_paused = false;
    run_for(s, 2 * LAG_MS);
    assert_int_equal(partition_of(s)->in_sync, 1u << emptied);
    assert_int_equal(s->history.rounds, rounds);
    s->history.has_loss = false;
    elect_uncleanly(s, good);
    heal(s);
    trial_free(s);
}

/* The leader still has the position in the side log that the node's earlier process reported. */
static void an_emptied_follower_is_not_in_sync_by_its_messages_alone(void **state)
{
    struct stream_trial *s = trial_new(1, ALL, 0);
    int32_t emptied = follower_of(s, 0);
    heal(s);
    node_down(s, emptied);
    directory_empty(s->trial.nodes[emptied].host.os, "/data");
    s->claiming = 0;
    run_for(s, 2 * SESSION_MS);
    node_try(&s->trial, &s->trial.nodes[emptied]);
    run_for(s, LAG_MS);
    assert_int_equal(store_log_end(log_of(&s->trial.nodes[emptied], 0)),
                     committed(s, BROKER_STREAM_MESSAGES));
    assert_int_equal(partition_of(s)->in_sync, ALL & ~(1u << emptied));
    claim(s, emptied);
    heal(s);
    trial_free(s);
}

/* The old leader has an uncommitted record where the new leader's first batch leaves a gap. */
static void a_gap_replaces_the_records_of_a_deposed_leader(void **state)
{
    struct stream_trial *s = trial_new(1, ALL, 0);
    heal(s);
    struct user *old = leader_of(s);
    for (unsigned other = 1; other <= s->trial.world.host_count; other++)
        if (other != old->node->host.address) {
            link_cut(&s->trial, other, old->node->host.address, 1);
            link_cut(&s->trial, old->node->host.address, other, 1);
        }
    int64_t end = committed(s, BROKER_STREAM_MESSAGES);
    user_append(&old->logs[BROKER_STREAM_MESSAGES], 0);
    RUN_UNTIL(s, 3 * SESSION_MS, leader_of(s) != old && leader_of(s)->is_open);
    assert_int_equal(store_log_durable(log_of(old->node, 0)), end + 1);
    user_append(&leader_of(s)->logs[BROKER_STREAM_MESSAGES], 3);
    RUN_UNTIL(s, LAG_MS, committed(s, BROKER_STREAM_MESSAGES) == end + 4);
    heal(s);
    assert_true(s->history.logs[BROKER_STREAM_MESSAGES].values[end] == NO_RECORD);
    trial_free(s);
}

/* The old leader's first record is committed without its knowledge, and its second is truncated. No
 * later record brings it the high watermark. */
static void a_truncated_follower_learns_the_high_watermark(void **state)
{
    struct stream_trial *s = trial_new(1, ALL, 0);
    heal(s);
    struct user *old = leader_of(s);
    struct user_log *log = &old->logs[BROKER_STREAM_MESSAGES];
    int64_t end = committed(s, BROKER_STREAM_MESSAGES);
    const struct store_log *copies[] = {log_of(&s->trial.nodes[follower_of(s, 0)], 0),
                                        log_of(&s->trial.nodes[follower_of(s, 1)], 0)};
    user_append(log, 0);
    host_wake(&old->node->host);
    while (store_log_end(copies[0]) == end || store_log_end(copies[1]) == end)
        ENSURE(&s->trial.world, world_step(&s->trial.world, UINT64_MAX));
    for (unsigned other = 1; other <= s->trial.world.host_count; other++)
        if (other != old->node->host.address) {
            link_cut(&s->trial, other, old->node->host.address, 1);
            link_cut(&s->trial, old->node->host.address, other, 1);
        }
    struct user_log second = {.user = old, .which = BROKER_STREAM_MESSAGES};
    user_append(&second, 0);
    RUN_UNTIL(s, 3 * SESSION_MS, committed(s, BROKER_STREAM_MESSAGES) == end + 1);
    assert_int_equal(log->committed, end);
    assert_int_equal(store_log_durable(log_of(old->node, 0)), end + 2);
    node_down(s, old->node->id); /* or the followers' last requests would still reach it */
    faults_end(&s->trial, true);
    RUN_UNTIL(s, HEAL_MS, is_whole(s));
    trial_free(s);
}

static void a_wrong_replica_is_copied_again(void **state)
{
    struct stream_trial *s = trial_new(1, ALL, STALL_MS);
    struct user *wrong = leader_of(s);
    const struct cluster_replica *replica = replica_of(wrong->node, 0);
    broker_stream_copy_again(wrong->stream);
    RUN_UNTIL(s, LAG_MS, !(partition_of(s)->in_sync & 1u << wrong->node->id));
    uint64_t term = wrong->term;
    RUN_UNTIL(s, HEAL_MS, replica->mark.is_truncated);
    heal(s);
    assert_true(wrong->term > term);
    trial_free(s);
}

static void a_side_log_goes_with_its_replica(void **state)
{
    struct stream_trial *s = trial_new(1, ALL, 0);
    int32_t id = follower_of(s, 0);
    reassign(&s->trial.controller, 0, ALL & ~(1u << id));
    RUN_UNTIL(s, LAG_MS,
              !replica_of(&s->trial.nodes[id], 0) && !replica_of(&s->trial.nodes[id], SIDE));
    assert_null(s->users[id].stream);
    heal(s);
    trial_free(s);
}

/* The model's nodes start with one or two cores. */
static void partitions_take_the_cores_in_turn(void **state)
{
    struct stream_trial *s = trial_new(1, ALL, 0);
    struct node *node = &s->trial.nodes[1];
    while (reactor_core_count(node->host.reactor) < 2) {
        node_down(s, node->id);
        node_try(&s->trial, node);
    }
    heal(s);
    const struct cluster_replicas *second = cluster_homes_at(node->homes, 1)->replicas;
    assert_ptr_equal(replica_of(node, 0)->set, second);
    assert_ptr_equal(replica_of(node, SIDE)->set, second);
    assert_ptr_not_equal(replica_of(node, 1)->set, second);
    trial_free(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_replica_without_the_side_log_is_never_in_sync),
        cmocka_unit_test(a_new_leader_waits_for_both_high_watermarks),
        cmocka_unit_test(a_deposed_leader_completes_no_read_round),
        cmocka_unit_test(a_stalled_follower_is_dropped_early_unless_it_is_needed),
        cmocka_unit_test(an_emptied_leader_hands_over),
        cmocka_unit_test(an_emptied_leader_destroys_nothing),
        cmocka_unit_test(an_emptied_follower_is_not_in_sync_by_its_messages_alone),
        cmocka_unit_test(a_gap_replaces_the_records_of_a_deposed_leader),
        cmocka_unit_test(a_truncated_follower_learns_the_high_watermark),
        cmocka_unit_test(a_wrong_replica_is_copied_again),
        cmocka_unit_test(a_side_log_goes_with_its_replica),
        cmocka_unit_test(partitions_take_the_cores_in_turn),
        cmocka_unit_test(every_leader_has_all_commits_of_both_logs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
