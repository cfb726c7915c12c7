// Tests the ISR rules, case by case and in a simulation where replicas stop and return.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/replication/isr.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include "lib/os/fake_random.h"

#include <cmocka.h>

#define SECOND UINT64_C(1000000000)
#define LAG    (30 * SECOND)
#define NODE   7

/* --- individual cases ------------------------------------------------------------------------- */

struct fixture {
    struct cluster_isr *leader;
    struct cluster_moment at;
};

static void take(struct fixture *fixture, int32_t leader_epoch, int32_t partition_epoch,
                 int32_t *isr, size_t isr_count)
{
    int32_t replicas[] = {NODE, 1, 2};
    struct kafka_partition_record partition = {
        .replicas = replicas,
        .replicas_count = COUNT_OF(replicas),
        .isr = isr,
        .isr_count = isr_count,
        .leader = NODE,
        .leader_epoch = leader_epoch,
        .partition_epoch = partition_epoch,
    };
    assert_int_equal(cluster_isr_update(fixture->leader, NODE, &partition, fixture->at), ERR_OK);
}

static int set_up(void **state)
{
    static struct fixture fixture;
    int32_t isr[] = {NODE, 1};
    fixture = (struct fixture){.leader = cluster_isr_new(LAG), .at = {100 * SECOND, 10}};
    assert_non_null(fixture.leader);
    take(&fixture, 1, 1, isr, 2);
    *state = &fixture;
    return 0;
}

static int tear_down(void **state)
{
    cluster_isr_free(((struct fixture *)*state)->leader);
    return 0;
}

static void fetch(struct fixture *fixture, int32_t id, int64_t offset)
{
    struct cluster_follower_state *follower = cluster_isr_follower(fixture->leader, id);
    assert_non_null(follower);
    follower->may_join = true;
    cluster_isr_fetched(fixture->leader, follower, offset, fixture->at);
    (void)cluster_isr_advance(fixture->leader, fixture->at);
}

/* A faulty controller changes the replicas under the epoch that its response has given. */
static void a_change_of_the_replicas_is_never_skipped(void **state)
{
    struct fixture *fixture = *state;
    int32_t isr[] = {NODE, 1};
    struct kafka_partition_record partition = {.replicas = isr,
                                               .replicas_count = 2,
                                               .isr = isr,
                                               .isr_count = 2,
                                               .leader_epoch = 1,
                                               .partition_epoch = 2};
    cluster_isr_resolve(fixture->leader, CLUSTER_ISR_OUTCOME_DONE, isr, 2, 2);
    assert_int_equal(cluster_isr_update(fixture->leader, NODE, &partition, fixture->at), ERR_OK);
    assert_int_equal(fixture->leader->follower_count, 1);
}

static void the_high_watermark_waits_for_all_in_sync(void **state)
{
    struct fixture *fixture = *state;
    assert_false(cluster_isr_advance(fixture->leader, fixture->at)); /* 1 has not fetched */
    fetch(fixture, 1, 4);
    assert_int_equal(fixture->leader->high_watermark, 4);
    fetch(fixture, 1, 10);
    assert_int_equal(fixture->leader->high_watermark, 10);
    fixture->at.end = 12;
    assert_false(cluster_isr_advance(fixture->leader, fixture->at));
    assert_null(cluster_isr_follower(fixture->leader, 3));
}

static void a_replica_joins_when_it_has_all(void **state)
{
    struct fixture *fixture = *state;
    fetch(fixture, 1, 10);
    fetch(fixture, 2, 3);
    assert_false(cluster_isr_propose(fixture->leader, fixture->at));
    fetch(fixture, 2, 10);
    assert_true(cluster_isr_propose(fixture->leader, fixture->at));
    assert_true(cluster_isr_follower(fixture->leader, 2)->is_proposed);
    assert_false(cluster_isr_propose(fixture->leader, fixture->at)); /* one change at a time */

    /* The follower counts as soon as the change is proposed. */
    fixture->at.end = 12;
    fetch(fixture, 1, 12);
    assert_int_equal(fixture->leader->high_watermark, 10);
    int32_t in_sync[] = {NODE, 1, 2};
    cluster_isr_resolve(fixture->leader, CLUSTER_ISR_OUTCOME_DONE, in_sync, 3, 2);
    assert_true(cluster_isr_follower(fixture->leader, 2)->is_in_sync);
    int32_t old[] = {NODE, 1}; /* the metadata is older than the response */
    take(fixture, 1, 1, old, 2);
    assert_true(cluster_isr_follower(fixture->leader, 2)->is_in_sync);
}

static void a_replica_is_in_sync_at_uncommitted_damage(void **state)
{
    struct fixture *fixture = *state;
    fetch(fixture, 1, 6);
    fetch(fixture, 2, 6);
    assert_false(cluster_isr_propose(fixture->leader, fixture->at));
    fixture->leader->damage_offset = 6;
    fixture->at.now_ns += 2 * LAG;
    assert_true(cluster_isr_propose(fixture->leader, fixture->at));
    assert_true(cluster_isr_follower(fixture->leader, 1)->is_proposed);
    assert_true(cluster_isr_follower(fixture->leader, 2)->is_proposed);
    assert_int_equal(fixture->leader->high_watermark, 6);

    int32_t in_sync[] = {NODE, 1}; /* the next epoch must find the damage again */
    take(fixture, 2, 2, in_sync, 2);
    fetch(fixture, 2, 6);
    assert_false(cluster_isr_propose(fixture->leader, fixture->at));
}

static void a_silent_replica_leaves(void **state)
{
    struct fixture *fixture = *state;
    fetch(fixture, 1, 10);
    fixture->at.now_ns += 2 * LAG; /* no new records, so it is still caught up */
    assert_false(cluster_isr_propose(fixture->leader, fixture->at));
    fixture->at.end = 11;
    assert_true(cluster_isr_propose(fixture->leader, fixture->at));
    assert_false(cluster_isr_follower(fixture->leader, 1)->is_proposed);
    assert_false(cluster_isr_advance(fixture->leader, fixture->at)); /* until the change commits */
    int32_t in_sync[] = {NODE};
    cluster_isr_resolve(fixture->leader, CLUSTER_ISR_OUTCOME_DONE, in_sync, 1, 2);
    assert_true(cluster_isr_advance(fixture->leader, fixture->at));
    assert_int_equal(fixture->leader->high_watermark, 11);
}

static void a_resting_replica_has_its_time_when_the_log_grows(void **state)
{
    struct fixture *fixture = *state;
    fetch(fixture, 1, 10);
    cluster_isr_follower(fixture->leader, 1)->is_idle = true;
    fixture->at.now_ns += 2 * LAG;
    fixture->at.end = 11;
    assert_false(cluster_isr_propose(fixture->leader, fixture->at));
    fixture->at.now_ns += 2 * LAG;
    fixture->at.end = 12;
    assert_true(cluster_isr_propose(fixture->leader, fixture->at));
}

static void nobody_waits_for_a_replica_that_goes_back(void **state)
{
    struct fixture *fixture = *state;
    fetch(fixture, 1, 10);
    fetch(fixture, 2, 10);
    fetch(fixture, 2, 3);
    fixture->at.end = 12;
    fetch(fixture, 1, 12);
    assert_int_equal(fixture->leader->high_watermark, 12);
}

static void with_too_few_in_sync_nothing_new_is_seen(void **state)
{
    struct fixture *fixture = *state;
    int32_t alone[] = {NODE};
    fixture->leader->in_sync_min = 2;
    fetch(fixture, 1, 10);
    take(fixture, 1, 2, alone, 1);
    fixture->at.end = 12;
    assert_true(cluster_isr_lacks_replicas(fixture->leader));
    assert_false(cluster_isr_advance(fixture->leader, fixture->at));
    /* Reaching a stalled high watermark does not count as caught up. */
    fixture->at.now_ns += 2 * LAG;
    fetch(fixture, 2, 10);
    assert_false(cluster_isr_propose(fixture->leader, fixture->at));
    fetch(fixture, 2, 12);
    assert_true(cluster_isr_propose(fixture->leader, fixture->at));
    fixture->leader->in_sync_min = 9; /* more than the number of replicas */
    int32_t all[] = {NODE, 1, 2};
    take(fixture, 1, 3, all, 3);
    assert_false(cluster_isr_lacks_replicas(fixture->leader));
}

static void an_unknown_outcome_is_asked_again(void **state)
{
    struct fixture *fixture = *state;
    fetch(fixture, 2, 10);
    assert_true(cluster_isr_propose(fixture->leader, fixture->at));
    fixture->leader->is_sent = true;
    cluster_isr_resolve(fixture->leader, CLUSTER_ISR_OUTCOME_AGAIN, NULL, 0, 0);
    assert_true(fixture->leader->is_pending && !fixture->leader->is_sent);
    cluster_isr_resolve(fixture->leader, CLUSTER_ISR_OUTCOME_WAIT, NULL, 0, 0);
    assert_true(fixture->leader->is_pending && fixture->leader->is_sent);
    cluster_isr_resolve(fixture->leader, CLUSTER_ISR_OUTCOME_REFUSED, NULL, 0, 0);
    assert_false(fixture->leader->is_pending);
    assert_false(cluster_isr_follower(fixture->leader, 2)->is_in_sync);
}

/* --- a simulated partition -------------------------------------------------------------------- */

#define PEERS 2
#define STEPS 400

/* The true state of the controller and of the followers' disks. */
struct world {
    struct os_fake_random random;
    struct cluster_isr *leader;
    struct cluster_moment at;
    int32_t isr[PEERS + 1];
    size_t isr_count;
    int32_t partition_epoch;
    int64_t ends[PEERS]; /* durable end offset of each follower */
    bool is_up[PEERS];
    bool is_under_way; /* the controller has this pending request: */
    int32_t asked[PEERS + 1];
    size_t asked_count;
    int32_t asked_epoch;
};

static int chance(struct world *world, unsigned limit)
{
    return (int)os_fake_random_below(&world->random, limit);
}

static void world_take(struct world *world, int32_t leader_epoch)
{
    int32_t replicas[] = {NODE, 1, 2};
    struct kafka_partition_record partition = {
        .replicas = replicas,
        .replicas_count = COUNT_OF(replicas),
        .isr = world->isr,
        .isr_count = world->isr_count,
        .leader_epoch = leader_epoch,
        .partition_epoch = world->partition_epoch,
    };
    assert_int_equal(cluster_isr_update(world->leader, NODE, &partition, world->at), ERR_OK);
}

static void ask(struct world *world)
{
    if (world->is_under_way || !world->leader->is_pending || world->leader->is_sent)
        return;
    world->asked_count = 1;
    world->asked[0] = NODE;
    for (int i = 0; i < PEERS; i++)
        if (cluster_isr_follower(world->leader, i + 1)->is_proposed)
            world->asked[world->asked_count++] = i + 1;
    world->asked_epoch = world->leader->partition_epoch;
    world->leader->is_sent = true;
    world->is_under_way = true;
}

/* The controller may or may not apply the request, and the response may be lost. */
static void decide(struct world *world)
{
    if (!world->is_under_way)
        return;
    world->is_under_way = false;
    bool is_applied = world->asked_epoch == world->partition_epoch && chance(world, 4) != 0;
    if (is_applied) {
        memcpy(world->isr, world->asked, sizeof(world->isr));
        world->isr_count = world->asked_count;
        world->partition_epoch++;
    }
    if (chance(world, 4) == 0)
        cluster_isr_resolve(world->leader, CLUSTER_ISR_OUTCOME_AGAIN, NULL, 0, 0);
    else if (is_applied)
        cluster_isr_resolve(world->leader, CLUSTER_ISR_OUTCOME_DONE, world->isr, world->isr_count,
                            world->partition_epoch);
    else
        cluster_isr_resolve(world->leader,
                            world->asked_epoch == world->partition_epoch
                                ? CLUSTER_ISR_OUTCOME_REFUSED
                                : CLUSTER_ISR_OUTCOME_WAIT,
                            NULL, 0, 0);
}

static void step(struct world *world)
{
    int i = chance(world, PEERS);
    struct cluster_follower_state *follower = cluster_isr_follower(world->leader, i + 1);
    world->at.now_ns += (uint64_t)(chance(world, 4)) * SECOND;
    switch (chance(world, 8)) {
    case 0:
    case 1:
        world->at.end += chance(world, 5);
        break;
    case 2:
        world->is_up[i] = !world->is_up[i];
        follower->may_join = world->is_up[i];
        break;
    case 3:
        decide(world);
        break;
    case 4: /* the metadata arrives at an arbitrary time */
        world_take(world, 1);
        break;
    default:
        if (!world->is_up[i])
            break;
        follower->may_join = true;
        cluster_isr_fetched(world->leader, follower, world->ends[i], world->at);
        world->ends[i] += (int64_t)os_fake_random_below(
            &world->random, (uint64_t)(world->at.end - world->ends[i]) + 1);
    }
    (void)cluster_isr_propose(world->leader, world->at);
    (void)cluster_isr_advance(world->leader, world->at);
    ask(world);
}

/* Every replica that the controller may elect has all acknowledged records. */
static void nothing_acknowledged_can_be_lost(void **state)
{
    for (unsigned seed = 0; seed < 2000; seed++) {
        struct world world = {.random = {seed},
                              .leader = cluster_isr_new(LAG),
                              .at = {SECOND, 0},
                              .isr = {NODE, 1, 2},
                              .isr_count = 3};
        assert_non_null(world.leader);
        world.leader->in_sync_min = 1 + (int32_t)(seed % 3);
        world_take(&world, 1);
        for (int i = 0; i < STEPS; i++) {
            step(&world);
            for (size_t j = 0; j < world.isr_count; j++)
                if (world.isr[j] != NODE &&
                    world.ends[world.isr[j] - 1] < world.leader->high_watermark)
                    fail_msg("seed %u step %d: replica %d in sync has %lld of %lld", seed, i,
                             world.isr[j], (long long)world.ends[world.isr[j] - 1],
                             (long long)world.leader->high_watermark);
        }
        cluster_isr_free(world.leader);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_high_watermark_waits_for_all_in_sync, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_replica_joins_when_it_has_all, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_replica_is_in_sync_at_uncommitted_damage, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_silent_replica_leaves, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_resting_replica_has_its_time_when_the_log_grows, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(nobody_waits_for_a_replica_that_goes_back, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(with_too_few_in_sync_nothing_new_is_seen, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(an_unknown_outcome_is_asked_again, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_change_of_the_replicas_is_never_skipped, set_up,
                                        tear_down),
        cmocka_unit_test(nothing_acknowledged_can_be_lost),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
