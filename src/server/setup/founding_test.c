// Tests the founding rules: single decisions, and nodes that crash, lose disks and lose routes.
// SPDX-License-Identifier: Apache-2.0
#include "server/setup/founding.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define NODES_MAX   5
#define SEEDS       300
#define FAULT_STEPS 400
#define CALM_ROUNDS 8

static const char *const names[NODES_MAX] = {"a", "b", "c", "d", "e"};

struct world {
    size_t count;
    bool lists[NODES_MAX][NODES_MAX];
    bool is_linked[NODES_MAX][NODES_MAX];
    struct server_node disks[NODES_MAX];
    struct server_node seen[NODES_MAX][NODES_MAX]; /* the announcement that i last had from k */
    const char *required;
    bool is_hasty; /* no node has waited for its peers to settle */
    uint64_t random;
    struct diag why;
};

static size_t draw(struct world *world, size_t bound)
{
    world->random = world->random * 6364136223846793005u + 1442695040888963407u;
    return (size_t)(world->random >> 33) % bound;
}

static struct uuid draw_uuid(struct world *world)
{
    uint8_t bytes[16];
    for (size_t i = 0; i < sizeof(bytes); i++)
        bytes[i] = (uint8_t)draw(world, 256);
    return uuid_from_random(bytes);
}

static void crash(struct world *world, size_t i)
{
    world->disks[i].choice = 0;
    for (size_t k = 0; k < world->count; k++)
        world->is_linked[i][k] = world->is_linked[k][i] = false;
}

static void wipe(struct world *world, size_t i)
{
    world->disks[i] = (struct server_node){.id = (int32_t)(NODES_MAX - i),
                                           .address = {.host = "host", .port = 1},
                                           .directory = draw_uuid(world),
                                           .name = slice_text(names[i])};
    crash(world, i);
}

static void connect_nodes(struct world *world, size_t i, size_t k)
{
    world->is_linked[i][k] = world->is_linked[k][i] = i != k;
    world->seen[i][k] = world->disks[k];
    world->seen[k][i] = world->disks[i];
}

/* Every node lists every node, or only the last one if has_seed. */
static void world_init(struct world *world, size_t count, bool has_seed, uint64_t seed)
{
    *world = (struct world){.count = count, .random = seed};
    for (size_t i = 0; i < count; i++) {
        wipe(world, i);
        for (size_t k = 0; k < count; k++)
            world->lists[i][k] = i != k && (!has_seed || k == count - 1);
    }
}

static struct server_founding_view view_of(struct world *world, size_t i, struct server_node *peers)
{
    struct server_founding_view view = {.self = &world->disks[i],
                                        .peers = peers,
                                        .is_settled = !world->is_hasty,
                                        .required = world->required,
                                        .fresh = draw_uuid(world)};
    for (size_t k = 0; k < world->count; k++) {
        view.missing_count += world->lists[i][k] && !world->is_linked[i][k];
        if (!world->is_linked[i][k])
            continue;
        peers[view.peer_count] = world->seen[i][k];
        peers[view.peer_count++].route_host = slice_text(world->lists[i][k] ? "host" : NULL);
    }
    return view;
}

static enum server_founding_step step(struct world *world, size_t i)
{
    struct server_node peers[NODES_MAX], next;
    struct server_founding_view view = view_of(world, i, peers);
    if (server_node_is_confirmed(view.self))
        return SERVER_FOUNDING_WAIT;
    world->disks[i].choice = server_founding_choice(&view, &world->why);
    enum server_founding_step taken = server_founding_next(&view, &next, &world->why);
    if (taken != SERVER_FOUNDING_WAIT)
        world->disks[i] = next;
    return taken;
}

/* Connects the first `count` nodes, and lets them act until nothing more can happen. */
static void settle(struct world *world, size_t count)
{
    for (size_t turn = 0; turn < CALM_ROUNDS * count; turn++) {
        for (size_t k = 0; k < count; k++)
            connect_nodes(world, turn % count, k);
        (void)step(world, turn % count);
    }
}

/* Fails if two nodes have confirmed different clusters. */
static size_t confirmed_count(const struct world *world)
{
    const struct server_node *first = NULL;
    size_t count = 0;
    for (size_t i = 0; i < world->count; i++) {
        if (!server_node_is_confirmed(&world->disks[i]))
            continue;
        first = first ? first : &world->disks[i];
        assert_true(uuid_equal(&first->cluster, &world->disks[i].cluster));
        count++;
    }
    return count;
}

static void expect_wait(struct world *world, size_t count, const char *reason)
{
    settle(world, count);
    for (size_t i = 0; i < count; i++)
        assert_false(server_node_has_cluster(&world->disks[i]));
    assert_non_null(strstr(world->why.text, reason));
}

static void test_the_first_names_vote(void **state)
{
    for (size_t count = 3; count <= NODES_MAX; count++) {
        struct world world;
        world_init(&world, count, false, 1);
        struct uuid directory = world.disks[1].directory;
        settle(&world, count);
        assert_int_equal(confirmed_count(&world), count);
        const struct server_node *last = &world.disks[count - 1];
        for (size_t i = 0; i < count; i++)
            assert_int_equal(
                !!server_node_voter(world.disks[i].id, last->voters, last->voter_count),
                i < 3 || count == 5);
        assert_true(uuid_equal(&last->voters[1].directory, &directory));
    }
}

static void test_reasons_not_to_found(void **state)
{
    struct world world;
    world_init(&world, 4, false, 1);
    expect_wait(&world, 3, "1 of the configured routes has not answered");
    world_init(&world, 2, false, 1);
    expect_wait(&world, 2, "needs 3 Leat nodes");
    world_init(&world, 3, false, 1);
    world.disks[1].was_member = true;
    expect_wait(&world, 3, "the data of b belongs to an existing cluster");
    world_init(&world, 3, false, 1);
    world.disks[1].id = world.disks[2].id;
    expect_wait(&world, 3, "the same name or node id");
    world_init(&world, 3, false, 1);
    world.disks[1].address.host[0] = 0;
    expect_wait(&world, 3, "waiting");
    world_init(&world, 3, false, 1);
    world.is_hasty = true;
    expect_wait(&world, 3, "waiting");
}

static void test_emptied_disks_return_to_the_cluster(void **state)
{
    struct world world;
    world_init(&world, 3, false, 1);
    settle(&world, 3);
    struct uuid cluster = world.disks[2].cluster;
    wipe(&world, 0);
    wipe(&world, 1);
    expect_wait(&world, 2, "has not answered");
    settle(&world, 3);
    assert_int_equal(confirmed_count(&world), 3);
    assert_true(uuid_equal(&world.disks[0].cluster, &cluster));
}

static void test_a_node_joins_only_its_own_cluster(void **state)
{
    struct world world;
    char id[UUID_TEXT_SIZE + 1];
    world_init(&world, 3, false, 1);
    settle(&world, 3);
    uuid_to_text(&world.disks[0].cluster, id);
    wipe(&world, 2);
    world.required = "another";
    settle(&world, 3);
    assert_false(server_node_has_cluster(&world.disks[2]));
    world.required = NULL;
    world.disks[1].cluster = draw_uuid(&world);
    settle(&world, 3);
    assert_non_null(strstr(world.why.text, "a and b belong to different clusters"));
    world.required = id;
    settle(&world, 3);
    assert_true(uuid_equal(&world.disks[2].cluster, &world.disks[0].cluster));
}

/* The nodes that list only a seed depend on its disk, so that one is never emptied. */
static void fault(struct world *world, bool has_seed)
{
    size_t i = draw(world, world->count), k = draw(world, world->count), kind = draw(world, 500);
    if (kind < 2 && !(has_seed && i == world->count - 1))
        wipe(world, i);
    else if (kind < 9)
        world->is_linked[i][k] = world->is_linked[k][i] = false;
    else if (kind < 120 && !world->is_linked[i][k])
        connect_nodes(world, i, k);
    else if (kind < 320)
        world->seen[i][k] = world->disks[k];
    else if (kind < 323 || (step(world, i) != SERVER_FOUNDING_WAIT && draw(world, 3) == 0))
        crash(world, i);
}

static void test_faults_never_found_a_second_cluster(void **state)
{
    size_t founded_under_faults = 0;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct world world;
        bool has_seed = seed % 3 == 0;
        world_init(&world, seed % 3 == 1 ? 3 : 5, has_seed, seed);
        for (size_t i = 0; i < FAULT_STEPS * world.count; i++) {
            fault(&world, has_seed);
            (void)confirmed_count(&world);
        }
        founded_under_faults += confirmed_count(&world) > 0;
        settle(&world, world.count);
        assert_int_equal(confirmed_count(&world), world.count);
    }
    assert_true(founded_under_faults > SEEDS / 3);
}

/* Two groups see the seed at different times, and each makes a proposal. */
static void test_the_seed_decides_between_two_proposals(void **state)
{
    static const size_t groups[2][3] = {{0, 1, 4}, {2, 3, 4}};
    struct world world;
    world_init(&world, 5, true, 1);
    for (size_t g = 0; g < 2; g++) {
        crash(&world, 4);
        for (size_t turn = 0; !server_node_has_cluster(&world.disks[groups[g][0]]); turn++) {
            assert_true(turn < 9);
            for (size_t k = 0; k < 3; k++)
                connect_nodes(&world, groups[g][turn % 3], groups[g][k]);
            (void)step(&world, groups[g][turn % 3]);
        }
        assert_int_equal(step(&world, groups[g][0]), SERVER_FOUNDING_WAIT);
    }
    assert_false(uuid_equal(&world.disks[0].cluster, &world.disks[2].cluster));
    settle(&world, 5);
    assert_int_equal(confirmed_count(&world), 5);
}

/* Each node starts with no secret or with one of three, and reads announcements that may be old. */
static void test_the_nodes_converge_on_one_secret(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct world world = {.random = seed};
        struct uuid secrets[] = {{{0}}, draw_uuid(&world), draw_uuid(&world), draw_uuid(&world)};
        struct server_node *nodes = world.disks;
        size_t kinds = 1 + seed % COUNT_OF(secrets), count = 3 + seed % 3;
        for (size_t i = 0; i < count; i++)
            nodes[i] = (struct server_node){
                .id = (int32_t)i + 1, .needs_secret = true, .secret = secrets[draw(&world, kinds)]};
        size_t generated = 0;
        for (size_t turn = 0; turn < CALM_ROUNDS * count; turn++) {
            struct server_node *self = &nodes[turn % count], *peers = world.seen[turn % count];
            for (size_t k = 0; k + 1 < count; k++)
                if (turn < count || turn > 3 * count || draw(&world, 2))
                    peers[k] = nodes[(turn + 1 + k) % count];
            struct server_founding_view view = {.self = self,
                                                .peers = peers,
                                                .peer_count = count - 1,
                                                .is_settled = true,
                                                .fresh = draw_uuid(&world)};
            self->secret = server_founding_secret(&view);
            generated += uuid_equal(&self->secret, &view.fresh);
        }
        assert_true(generated <= 1);
        assert_false(uuid_is_zero(&nodes[0].secret));
        for (size_t i = 1; i < count; i++)
            assert_true(uuid_equal(&nodes[i].secret, &nodes[0].secret));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_first_names_vote),
        cmocka_unit_test(test_reasons_not_to_found),
        cmocka_unit_test(test_emptied_disks_return_to_the_cluster),
        cmocka_unit_test(test_a_node_joins_only_its_own_cluster),
        cmocka_unit_test(test_the_seed_decides_between_two_proposals),
        cmocka_unit_test(test_faults_never_found_a_second_cluster),
        cmocka_unit_test(test_the_nodes_converge_on_one_secret),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
