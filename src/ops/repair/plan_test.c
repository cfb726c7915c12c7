// Checks the safety rules on the plans for random clusters, and that repeated plans converge.
// SPDX-License-Identifier: Apache-2.0
//
// LEAT_SEEDS=<n> sets the number of clusters, and LEAT_SEED=<n> the first.
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include "ops/repair/plan.h"

#include <cmocka.h>

/* The test has its own copy of the planner, in which every loop counts its iterations. */
static uint64_t iterations;
// clang-format off
#define for(...)   for (__VA_ARGS__) if (++iterations == 0) {} else
#define while(...) while (++iterations, __VA_ARGS__)
// clang-format on
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdangling-else"
#include "ops/repair/plan.c"
#pragma GCC diagnostic pop
#undef for
#undef while

#define NODES_MAX    10
#define REPLICAS_MAX 4
#define ALL_REASONS  ((1u << REPAIR_REASON_COUNT) - 1)
#define MIB          (INT64_C(1) << 20)
#define LONG_MS      INT64_C(86400000)

/* The input of the planner, to which the actions are applied. */
struct world {
    uint64_t seed;
    uint64_t random;
    struct repair_settings settings;
    struct repair_node nodes[NODES_MAX];
    int32_t node_count;
    struct repair_partition *partitions;
    size_t count;
    bool allowed[NODES_MAX];
    struct arena arena;
    struct arena plan_arena;
    struct repair_plan plan;
};

#define ENSURE(w, x)                                                                               \
    do {                                                                                           \
        if (!(x))                                                                                  \
            fail_msg("LEAT_SEED=%llu: %s", (unsigned long long)(w)->seed, #x);                     \
    } while (0)

static int64_t dice(struct world *w, int64_t below)
{
    w->random = w->random * 6364136223846793005u + 1442695040888963407u;
    return (int64_t)((w->random >> 24) % (uint64_t)below);
}

static const struct repair_replica *replica_on(const struct repair_partition *p, int32_t node)
{
    for (size_t i = 0; i < p->replica_count; i++)
        if (p->replicas[i].node == node)
            return &p->replicas[i];
    return NULL;
}

/* --- clusters --------------------------------------------------------------------------------- */

/* Healthy nodes, of which only the first `used` have replicas. */
static void world_init(struct world *w, int32_t node_count, int32_t used, size_t count,
                       size_t factor)
{
    *w = (struct world){
        .seed = w->seed, .random = w->seed, .node_count = node_count, .count = count};
    arena_init(&w->arena, 0);
    arena_init(&w->plan_arena, 0);
    repair_settings_complete(&w->settings, true);
    for (int32_t n = 0; n < node_count; n++)
        w->nodes[n] = (struct repair_node){
            .id = n + 1, .state_ms = LONG_MS, .reservable = {INT64_MAX, INT64_MAX}};
    w->partitions = arena_alloc_array(&w->arena, count, sizeof(*w->partitions));
    for (struct repair_partition *p = w->partitions; p < w->partitions + count; p++) {
        size_t wanted = factor ? factor : (size_t)(1 + dice(w, MIN(used, REPLICAS_MAX)));
        p->replicas = arena_alloc_array(&w->arena, wanted, sizeof(*p->replicas));
        p->avoided = REPAIR_NONE;
        p->index = (int32_t)(p - w->partitions);
        while (p->replica_count < wanted) {
            int32_t node = (int32_t)dice(w, used);
            if (!replica_on(p, node))
                p->replicas[p->replica_count++] = (struct repair_replica){node, .is_in_sync = true};
        }
        p->leader = p->replicas[0].node;
    }
}

static void world_deinit(struct world *w)
{
    arena_deinit(&w->arena);
    arena_deinit(&w->plan_arena);
}

static void loads_choose(struct world *w)
{
    static const char *const racks[] = {"a", "b", "c", "d"};
    int64_t rack_count = dice(w, 5);
    for (struct repair_partition *p = w->partitions; p < w->partitions + w->count; p++) {
        p->size = dice(w, 4) ? dice(w, MIB << dice(w, 12)) : 0;
        p->rate = dice(w, 2) ? dice(w, 1024 << dice(w, 14)) : 0;
        for (size_t i = 0; i < p->replica_count; i++)
            w->nodes[p->replicas[i].node].disk_used += p->size;
    }
    for (struct repair_node *n = w->nodes; n < w->nodes + w->node_count; n++) {
        n->rack = slice_text(rack_count ? racks[dice(w, rack_count)] : "");
        n->disk_size = dice(w, 8) ? n->disk_used + dice(w, 1024 * MIB << dice(w, 8)) + 1 : 0;
    }
}

static void troubles_choose(struct world *w)
{
    for (int32_t n = 0; n < w->node_count; n++) {
        w->nodes[n].is_fenced = dice(w, 8) == 0;
        w->nodes[n].is_leaving = dice(w, 16) == 0;
        w->nodes[n].is_closed = dice(w, 12) == 0;
        w->nodes[n].state_ms = dice(w, 12) ? LONG_MS : dice(w, w->settings.settle_ms);
        w->nodes[n].reservable[REPAIR_FILE] = dice(w, 2) ? INT64_MAX : dice(w, 100);
        w->nodes[n].zone = (int32_t)dice(w, 6);
        w->allowed[n] = dice(w, 3) > 0;
    }
    for (struct repair_partition *p = w->partitions; p < w->partitions + w->count; p++) {
        p->leader = REPAIR_NONE;
        for (struct repair_replica *r = p->replicas; r < p->replicas + p->replica_count; r++) {
            r->is_in_sync = !w->nodes[r->node].is_fenced && dice(w, 20) > 0;
            if (r->is_in_sync && (p->leader == REPAIR_NONE || dice(w, 8) == 0))
                p->leader = r->node;
        }
        p->obstacle = dice(w, 20) ? NULL : "damage, or a reassignment by someone else";
        p->is_stream = dice(w, 5) == 0;
        p->allowed = p->is_stream ? w->allowed : NULL;
        p->needs_zones = p->is_stream && dice(w, 2);
        p->reserved = p->is_stream ? dice(w, 10) : 0;
        p->avoided = dice(w, 20) ? REPAIR_NONE : (int32_t)dice(w, w->node_count);
        p->keeps_replicas = dice(w, 10) == 0;
        p->keeps_leader = dice(w, 10) == 0;
    }
}

static void world_random(struct world *w, uint64_t seed)
{
    w->random = w->seed = seed * 2654435761u;
    int32_t node_count = 2 + (int32_t)dice(w, NODES_MAX - 1);
    int32_t used = node_count - (int32_t)dice(w, 2);
    size_t count = 1 + (size_t)dice(w, 120);
    w->seed = seed;
    world_init(w, node_count, used, count, 0);
    w->settings.moves_max = 1 + dice(w, 3);
    loads_choose(w);
    if (dice(w, 4))
        troubles_choose(w);
}

static const struct repair_plan *plan_make(struct world *w)
{
    arena_reset(&w->plan_arena);
    w->plan = (struct repair_plan){
        .settings = w->settings,
        .reasons = ALL_REASONS,
        .executed = ALL_REASONS,
        .nodes = arena_alloc(&w->plan_arena, sizeof(w->nodes)),
        .node_count = (size_t)w->node_count,
        .partitions = arena_alloc(&w->plan_arena, w->count * sizeof(*w->partitions)),
        .partition_count = w->count};
    memcpy(w->plan.nodes, w->nodes, sizeof(w->nodes));
    memcpy(w->plan.partitions, w->partitions, w->count * sizeof(*w->partitions));
    assert_true(repair_plan_make(&w->plan, &w->plan_arena));
    return &w->plan;
}

/* Does what the controller and the brokers would. */
static void action_apply(struct world *w, const struct repair_action *action)
{
    struct repair_partition *p = &w->partitions[action->partition - w->plan.partitions];
    bool is_election = action->reason >= REPAIR_PREFERRED;
    size_t at = (size_t)(replica_on(p, is_election ? action->to : action->from) - p->replicas);
    struct repair_replica replica = p->replicas[at];
    if (is_election) {
        p->replicas[at] = p->replicas[0];
        p->replicas[0] = replica;
    } else {
        p->replicas[at] = (struct repair_replica){action->to, .is_in_sync = true};
        w->nodes[action->from].disk_used -= p->size;
        w->nodes[action->to].disk_used += p->size;
    }
    if (is_election || p->leader == action->from)
        p->leader = action->to;
}

/* Applies the due actions of one plan after another. Returns the number of replicas moved. */
static size_t converge(struct world *w)
{
    size_t total = 0, moved = 0;
    while (plan_make(w)->action_count > 0) {
        size_t before = total;
        for (size_t i = 0; i < w->plan.action_count; i++)
            if (w->plan.actions[i].is_due) {
                action_apply(w, &w->plan.actions[i]);
                total++;
                moved += w->plan.actions[i].reason < REPAIR_PREFERRED;
            }
        ENSURE(w, total > before && total <= 10 * w->count);
    }
    return moved;
}

/* --- the rules -------------------------------------------------------------------------------- */

struct totals {
    int64_t moves[NODES_MAX];
    int64_t incoming[NODES_MAX];
    int64_t reserved[NODES_MAX];
    size_t missed; /* fenced nodes with replicas */
    size_t serving;
    bool is_unsettled;
};

static bool is_lost(const struct world *w, int32_t n)
{
    return w->nodes[n].is_leaving ||
           (w->nodes[n].is_fenced && w->nodes[n].state_ms >= w->settings.dead_ms);
}

static int rack_mates(const struct world *w, const struct repair_action *action, int32_t node)
{
    const struct repair_partition *p = action->partition;
    int count = 0;
    for (const struct repair_replica *r = p->replicas; r < p->replicas + p->replica_count; r++)
        count += r->node != action->from && !is_lost(w, r->node) &&
                 slice_equal(w->nodes[r->node].rack, w->nodes[node].rack);
    return count;
}

static void totals_init(const struct world *w, struct totals *t)
{
    *t = (struct totals){0};
    for (int32_t n = 0; n < w->node_count; n++) {
        bool has_replicas = false, is_serving = !w->nodes[n].is_fenced && !w->nodes[n].is_leaving;
        for (const struct repair_partition *p = w->partitions; p < w->partitions + w->count; p++) {
            has_replicas |= replica_on(p, n) != NULL;
            t->reserved[n] += replica_on(p, n) ? p->reserved : 0;
        }
        t->missed += has_replicas && w->nodes[n].is_fenced && !w->nodes[n].is_leaving;
        t->serving += is_serving;
        t->is_unsettled |= is_serving && w->nodes[n].state_ms < w->settings.settle_ms;
    }
}

static void move_check(const struct world *w, const struct repair_action *action, struct totals *t)
{
    const struct repair_partition *p = action->partition;
    const struct repair_node *from = &w->nodes[action->from], *to = &w->nodes[action->to];
    ENSURE(w, !replica_on(p, action->to) && !to->is_closed);
    ENSURE(w, !p->allowed || p->allowed[action->to]);
    for (const struct repair_replica *r = p->replicas; r < p->replicas + p->replica_count; r++)
        ENSURE(w, !p->needs_zones || (to->zone != 0 && (r->node == action->from ||
                                                        w->nodes[r->node].zone != to->zone)));
    t->incoming[action->to] += p->size;
    t->reserved[action->to] += p->reserved;
    ENSURE(w, !to->disk_size || (to->disk_used + t->incoming[action->to]) * 5 <= to->disk_size * 4);
    ENSURE(w, !p->reserved || t->reserved[action->to] <= to->reservable[REPAIR_FILE]);
    t->moves[action->to] += action->is_due;
    t->moves[p->leader] += action->is_due;
    ENSURE(w, MAX(t->moves[action->to], t->moves[p->leader]) <= w->settings.moves_max);
    int gain = rack_mates(w, action, action->from) - rack_mates(w, action, action->to);
    if (action->reason <= REPAIR_EVACUATE)
        ENSURE(w, is_lost(w, action->from) && !(p->is_stream && from->is_leaving));
    else
        ENSURE(w, gain >= (action->reason == REPAIR_RACK));
    ENSURE(w, action->reason != REPAIR_DISK || from->disk_used * 5 > from->disk_size * 4 ||
                  t->incoming[action->from] > 0);
    ENSURE(w, action->reason < REPAIR_DISK || !p->keeps_replicas);
}

static void action_check(const struct world *w, const struct repair_action *action,
                         struct totals *t)
{
    const struct repair_partition *p = action->partition;
    const struct repair_node *to = &w->nodes[action->to];
    enum repair_reason reason = action->reason;
    ENSURE(w, t->missed * 5 <= (t->missed + t->serving) * 2);
    ENSURE(w, p->leader != REPAIR_NONE && !p->obstacle && replica_on(p, action->from));
    ENSURE(w, !to->is_fenced && !to->is_leaving && action->to != p->avoided);
    if (reason == REPAIR_RACK || reason == REPAIR_BALANCE || reason == REPAIR_LEADERS) {
        ENSURE(w, t->missed == 0 && !t->is_unsettled);
        for (size_t i = 0; i < p->replica_count; i++)
            ENSURE(w, p->replicas[i].is_in_sync);
    }
    if (reason < REPAIR_PREFERRED)
        move_check(w, action, t);
    else
        ENSURE(w, replica_on(p, action->to)->is_in_sync && action->from == p->leader &&
                      (reason == REPAIR_PREFERRED || !p->keeps_leader));
}

static uint64_t number_of(const char *name, uint64_t otherwise)
{
    return getenv(name) ? strtoull(getenv(name), NULL, 10) : otherwise;
}

static void test_random_plans_are_safe_and_converge(void **state)
{
    uint64_t first = number_of("LEAT_SEED", 1), count = number_of("LEAT_SEEDS", 400);
    size_t seen[REPAIR_REASON_COUNT] = {0};
    for (uint64_t seed = first; seed < first + count; seed++) {
        struct world w;
        struct totals totals;
        world_random(&w, seed);
        totals_init(&w, &totals);
        const struct repair_plan *plan = plan_make(&w);
        bool *has_action = arena_alloc_array(&w.plan_arena, w.count, sizeof(*has_action));
        for (const struct repair_action *a = plan->actions; a < plan->actions + plan->action_count;
             a++) {
            ENSURE(&w, !has_action[a->partition - plan->partitions]);
            ENSURE(&w, a == plan->actions || a[-1].reason <= a->reason);
            has_action[a->partition - plan->partitions] = true;
            action_check(&w, a, &totals);
            seen[a->reason]++;
        }
        converge(&w);
        for (const struct repair_partition *p = plan->partitions; p < plan->partitions + w.count;
             p++)
            for (size_t i = 0; i < p->replica_count && !p->is_stream; i++)
                ENSURE(&w, !is_lost(&w, p->replicas[i].node) || p->blocked);
        world_deinit(&w);
    }
    for (size_t reason = 0; reason < REPAIR_REASON_COUNT && count >= 400; reason++)
        assert_true(seen[reason] > 0);
}

/* --- examples --------------------------------------------------------------------------------- */

static void assert_even(const struct world *w, enum repair_measure measure, int64_t percent)
{
    int64_t low = INT64_MAX, high = 0, sum = 0;
    for (int32_t n = 0; n < w->node_count; n++) {
        low = MIN(low, w->plan.nodes[n].before[measure]);
        high = MAX(high, w->plan.nodes[n].before[measure]);
        sum += w->plan.nodes[n].before[measure];
    }
    assert_in_range((high - low) * w->node_count * 100, 0, sum * percent);
}

static void test_a_new_node_takes_its_share_of_every_measure(void **state)
{
    struct world w = {.seed = 1};
    world_init(&w, 5, 4, 400, 3);
    for (size_t i = 0; i < w.count; i++) {
        w.partitions[i].size = dice(&w, 64 * MIB << dice(&w, 5));
        w.partitions[i].rate = dice(&w, 4) ? 0 : dice(&w, MIB);
    }
    assert_in_range(converge(&w), 1, w.count * 3 / 5); /* no more moves than its share */
    for (enum repair_measure measure = 0; measure < REPAIR_MEASURE_COUNT; measure++)
        assert_even(&w, measure, 20);
    world_deinit(&w);
}

static void test_leaders_follow_the_bytes_written(void **state)
{
    struct world w = {.seed = 2};
    world_init(&w, 3, 3, 90, 3);
    for (size_t i = 0; i < w.count; i++)
        w.partitions[i].rate = w.partitions[i].leader == 0 ? MIB : 0;
    plan_make(&w);
    assert_int_equal(w.plan.action_count, w.plan.counts[REPAIR_LEADERS]);
    converge(&w);
    assert_even(&w, REPAIR_LED_RATE, 20);
    assert_even(&w, REPAIR_LED, 20);
    world_deinit(&w);
}

static void test_each_partition_ends_up_in_all_racks_and_a_repair_keeps_that(void **state)
{
    static const char *const racks[] = {"a", "b", "c"};
    struct world w = {.seed = 3};
    world_init(&w, 6, 6, 100, 3);
    for (int32_t n = 0; n < 6; n++)
        w.nodes[n].rack = slice_text(racks[n % 3]);
    converge(&w);
    w.nodes[0].is_fenced = true;
    for (struct repair_partition *p = w.partitions; p < w.partitions + w.count; p++)
        p->leader = p->replicas[p->replicas[0].node == 0].node;
    converge(&w);
    for (const struct repair_partition *p = w.partitions; p < w.partitions + w.count; p++)
        assert_true(replica_on(p, 3) && !replica_on(p, 1) != !replica_on(p, 4) &&
                    !replica_on(p, 2) != !replica_on(p, 5));
    world_deinit(&w);
}

static void test_moves_in_progress_count_against_the_limits(void **state)
{
    struct world w = {.seed = 4};
    struct repair_replica moving[] = {{0, REPAIR_REMOVING, true, 0}, {1, REPAIR_ADDING, false, 0}};
    world_init(&w, 2, 1, 20, 1);
    for (size_t i = 0; i < 2; i++)
        w.partitions[i] = (struct repair_partition){
            .replicas = moving, .replica_count = 2, .size = 400, .is_moving = true};
    assert_true(plan_make(&w)->action_count > 0);
    for (size_t i = 0; i < w.plan.action_count; i++)
        assert_true(!w.plan.actions[i].is_due && !w.plan.actions[i].partition->is_moving);
    w.nodes[1].disk_size = 1000;
    assert_int_equal(plan_make(&w)->action_count, 0);
    world_deinit(&w);
}

static void test_the_registry_is_the_last_to_leave_a_small_cluster(void **state)
{
    for (size_t count = 1; count <= 2; count++) {
        struct world w = {.seed = 5};
        world_init(&w, 3, 3, count, 3);
        w.partitions[0].is_registry = true;
        w.nodes[w.partitions[0].replicas[1].node].is_leaving = true;
        const struct repair_plan *plan = plan_make(&w);
        size_t dropped = 0;
        for (size_t i = 0; i < plan->action_count; i++)
            dropped += plan->actions[i].to == REPAIR_NONE;
        assert_int_equal(dropped, count == 1);
        world_deinit(&w);
    }
}

static void test_only_the_registry_loses_a_replica_that_no_node_can_take(void **state)
{
    struct world w = {.seed = 5};
    world_init(&w, 4, 4, 2, 4);
    w.partitions[0].is_registry = true;
    int32_t dead = w.partitions[0].replicas[1].node;
    w.nodes[dead].is_fenced = true;
    assert_int_equal(plan_make(&w)->action_count, 1);
    assert_true(w.plan.actions->partition->is_registry && w.plan.actions->to == REPAIR_NONE);
    assert_int_equal(w.plan.blocked_count, 1);
    w.partitions[0].replica_count = 3;
    w.partitions[1].obstacle = "damage";
    w.nodes[w.partitions[0].replicas[3].node].is_closed = true;
    assert_int_equal(plan_make(&w)->action_count, 0);
    world_deinit(&w);
}

static void test_replicas_on_unregistered_nodes_move_together_or_are_blocked(void **state)
{
    struct world w = {.seed = 5};
    world_init(&w, 5, 3, 1, 3);
    for (struct repair_replica *r = w.partitions->replicas + 1; r < w.partitions->replicas + 3;
         r++) {
        w.nodes[r->node].is_fenced = w.nodes[r->node].is_unregistered = true;
        r->is_in_sync = false;
    }
    assert_int_equal(plan_make(&w)->action_count, 1);
    const struct repair_action *action = w.plan.actions;
    assert_true(action->is_due && action->also_count == 1 && action->also->from != action->from);
    assert_int_equal(1 << action->to | 1 << action->also->to, 1 << 3 | 1 << 4);
    w.nodes[4].is_closed = true;
    assert_int_equal(plan_make(&w)->action_count, 0);
    assert_int_equal(w.plan.blocked_count, 1);
    world_deinit(&w);
}

static void test_a_move_that_has_failed_waits_for_the_others(void **state)
{
    for (size_t failed = 0; failed < 2; failed++) {
        struct world w = {.seed = 5};
        world_init(&w, 4, 3, 2, 3);
        w.settings.moves_max = 1;
        w.nodes[0].is_leaving = true;
        w.partitions[failed].has_failed = true;
        assert_int_equal(plan_make(&w)->action_count, 2);
        for (const struct repair_action *a = w.plan.actions; a < w.plan.actions + 2; a++)
            assert_int_equal(a->is_due, !a->partition->has_failed);
        world_deinit(&w);
    }
}

/* Returns the loop iterations of a plan that repairs one node and fills another. */
static uint64_t cost_of(size_t count)
{
    struct world w = {.seed = 6};
    world_init(&w, 8, 7, count, 3);
    for (size_t i = 0; i < count; i++)
        w.partitions[i].size = dice(&w, MIB << dice(&w, 10));
    w.nodes[0].is_leaving = true;
    iterations = 0;
    assert_true(plan_make(&w)->action_count > count / 4);
    assert_true(iterations > count);
    world_deinit(&w);
    return iterations;
}

/* Linear cost gives a ratio of 20, and quadratic cost one of 400. */
static void test_the_cost_is_linear_in_the_partitions(void **state)
{
    assert_in_range(cost_of(20000), 0, 25 * cost_of(1000));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_random_plans_are_safe_and_converge),
        cmocka_unit_test(test_a_new_node_takes_its_share_of_every_measure),
        cmocka_unit_test(test_leaders_follow_the_bytes_written),
        cmocka_unit_test(test_each_partition_ends_up_in_all_racks_and_a_repair_keeps_that),
        cmocka_unit_test(test_moves_in_progress_count_against_the_limits),
        cmocka_unit_test(test_the_registry_is_the_last_to_leave_a_small_cluster),
        cmocka_unit_test(test_only_the_registry_loses_a_replica_that_no_node_can_take),
        cmocka_unit_test(test_replicas_on_unregistered_nodes_move_together_or_are_blocked),
        cmocka_unit_test(test_a_move_that_has_failed_waits_for_the_others),
        cmocka_unit_test(test_the_cost_is_linear_in_the_partitions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
