// Five nodes repair and balance their cluster while machines and links fail.
// SPDX-License-Identifier: Apache-2.0
//
// In each history one node is destroyed or evacuated, and another joins late. Nodes flap, and
// faults are aimed at the meta leader and the target of a move in progress, so that a deposed meta
// leader and its successor act at the same time. LEAT_SEED, LEAT_SEEDS and LEAT_TEST_LOG are those
// of cluster_model_test.c.
#define BROKERS 5

#include "broker/query_names.h"
#include "broker/registry/node.h"
#include "ops/repair/state.h"
#include "sim/cluster_model_faults.h"

#define SEED_COUNT  3
#define IDLE_TOPICS 6
#define FACTOR      3
#define NEW_NODE    5
#define TROUBLE_MS  100000
#define SETTLE_MS   240000
#define QUIET_MS    20000
#define CALM_MS     8000 /* between two aimed faults */
#define KINDS       5    /* of interrupt() */
#define PAUSE       2
#define NEVER       UINT64_MAX

struct history {
    struct trial trial;
    struct repair *repairs[BROKERS + 1];
    void (*on_grown)(struct controller *c);
    struct model_partition known[PARTITIONS_MAX]; /* before the controller's last change */
    unsigned committed[PARTITIONS_MAX];           /* the targets that the registry has named */
    unsigned named[PARTITIONS_MAX]; /* all replicas that committed actions have requested */
    int32_t destroyed;
    int32_t evacuated;
    struct broker_registry_call leaving;
    uint64_t changed_ns; /* when a partition last changed */
    uint64_t calm_ns;    /* no fault is aimed before this time */
    bool has_rivals;
    bool is_advising; /* under controllers that Leat runs; set before the nodes start */
};

struct totals {
    uint64_t moves;
    uint64_t aimed;
    uint64_t rivalries; /* histories in which two nodes took themselves for the meta leader */
    uint64_t cancelled; /* by the operator */
    uint64_t acked;
};

static int count_of(unsigned set)
{
    return __builtin_popcount(set);
}

static bool is_registry(const struct model_partition *partition)
{
    return strcmp(partition->topic, BROKER_QUERY_NAMES_REGISTRY) == 0;
}

/* --- nodes ------------------------------------------------------------------------------------ */

static struct history *history_of(struct node *node)
{
    return CONTAINER_OF(node->host.world, struct history, trial.world);
}

static void repair_begin(struct node *node)
{
    bool is_advising = history_of(node)->is_advising;
    const struct repair_options options = {
        .reactor = node->host.reactor,
        .cluster = node->cluster,
        .node_id = node->id,
        .runs_controllers = is_advising,
        .settings = {.mode = is_advising ? REPAIR_MODE_ADVISE : REPAIR_MODE_BALANCE,
                     .dead_ms = 4000,
                     .settle_ms = 2000,
                     .cooldown_ms = 10000,
                     .interval_ms = 1000,
                     .rate = 200000}};
    ENSURE(node->host.world, repair_open(&options, &history_of(node)->repairs[node->id]) == ERR_OK);
}

static void repair_halt(struct node *node)
{
    repair_stop(history_of(node)->repairs[node->id]);
}

static void repair_end(struct node *node)
{
    repair_close(history_of(node)->repairs[node->id]);
    history_of(node)->repairs[node->id] = NULL;
}

/* --- invariants ------------------------------------------------------------------------------- */

/* Only the registry changes its number of replicas. A request that arrives late may restore a
 * replica that has moved away since, because it names the complete replica set. */
static void partition_check(struct history *h, int32_t at)
{
    const struct model_partition *now = &h->trial.controller.partitions[at], *old = &h->known[at];
    struct world *world = &h->trial.world;
    unsigned lost = old->in_sync & ~old->adding & ~now->members;
    unsigned gained = now->in_sync & (old->adding | ~old->members);
    if (now->partition_epoch != old->partition_epoch)
        h->changed_ns = world->now_ns;
    if (!old->topic || is_registry(now))
        return;
    ENSURE(world, count_of(lost) <= count_of(gained));
    ENSURE(world, count_of(now->members & ~now->adding) == FACTOR);
    ENSURE(world, (now->members & ~old->members & ~h->named[at]) == 0);
}

static void changes_check(struct controller *c)
{
    struct history *h = CONTAINER_OF(c, struct history, trial.controller);
    for (int32_t at = 0; at < c->partition_count; at++) {
        partition_check(h, at);
        h->known[at] = c->partitions[at];
    }
    h->on_grown(c);
}

/* --- faults ----------------------------------------------------------------------------------- */

static void isolate(struct trial *t, const struct node *node, uint64_t until_ns)
{
    for (unsigned other = 1; other <= t->world.host_count; other++)
        if (other != node->host.address) {
            link_cut(t, node->host.address, other, until_ns);
            link_cut(t, other, node->host.address, until_ns);
        }
}

/* A node that is cut off or paused for longer than its session is replaced, and later sends what it
 * had decided. */
static void interrupt(struct trial *t, struct node *node, uint64_t kind)
{
    uint64_t until_ns = later_ns(t, 15000) + SESSION_MS * MS;
    if (!is_up(node))
        return;
    switch (kind) {
    case 0:
        isolate(t, node, until_ns);
        break;
    case 1:
        link_cut(t, node->host.address, t->controller.host.address, until_ns);
        break;
    case PAUSE:
        node->host.next_turn_ns = until_ns;
        break;
    case 3:
        node_kill(t, node, dice(&t->world, 2));
        break;
    default:
        if (!node->is_leaving)
            node_leave(node);
    }
}

/* Notes what the node has committed. Returns the target of one of its moves, or 0. */
static int32_t moves_look(struct history *h, const struct repair *repair)
{
    int32_t target = 0;
    list_for_each (node, &repair->moves) {
        const struct repair_move *move = LIST_ENTRY(node, struct repair_move, node);
        const struct repair_entry *entry = &move->entry;
        int32_t at = partition_find(&h->trial.controller, &entry->topic_id, entry->partition);
        struct text key = {0};
        if (entry->to < 0)
            continue;
        repair_entry_key(entry, REPAIR_STARTED, &key);
        if (broker_registry_get(repair->registry, text_slice(&key))) {
            h->committed[at] |= 1u << entry->to;
            for (size_t i = 0; i < move->target_count; i++)
                h->named[at] |= 1u << move->target[i];
        }
        text_deinit(&key);
        target = entry->to;
    }
    return target;
}

static void nodes_look(struct history *h, struct totals *totals)
{
    struct trial *t = &h->trial;
    unsigned leaders = 0;
    for (int32_t id = 1; id <= BROKERS; id++) {
        node_look(t, &t->nodes[id]);
        int32_t target = h->repairs[id] ? moves_look(h, h->repairs[id]) : 0;
        leaders += h->repairs[id] && h->repairs[id]->term != 0;
        if (!target || t->world.now_ns < h->calm_ns || dice(&t->world, 150) > 0)
            continue;
        h->calm_ns = t->world.now_ns + CALM_MS * MS;
        totals->aimed++;
        if (h->has_rivals)
            interrupt(t, &t->nodes[dice(&t->world, 3) ? id : target], dice(&t->world, KINDS));
        else
            interrupt(t, &t->nodes[id], PAUSE); /* it still takes itself for the meta leader */
    }
    h->has_rivals |= leaders > 1;
}

static void history_run(struct history *h, uint64_t until_ns, struct totals *totals)
{
    while (world_step(&h->trial.world, until_ns))
        nodes_look(h, totals);
}

/* A machine is destroyed only while each of its partitions has another in-sync replica. */
static void destroy_try(struct history *h)
{
    struct trial *t = &h->trial;
    struct node *node = &t->nodes[1 + dice(&t->world, NEW_NODE - 1)];
    for (int32_t at = 0; at < t->controller.partition_count; at++)
        if (t->controller.partitions[at].in_sync != t->controller.partitions[at].members)
            return;
    if (!is_up(node))
        return;
    node_kill(t, node, true);
    t->until_ns[node->id][FAULT_POWER] = NEVER;
    h->destroyed = node->id;
}

static void leaving_stored(struct broker_registry_call *call)
{
}

static void evacuate(struct history *h, struct totals *totals)
{
    const struct repair *leader = h->repairs[broker_registry_leader(h->repairs[1]->registry)];
    char key[BROKER_REGISTRY_NODE_KEY_SIZE];
    h->evacuated = 1 + (int32_t)dice(&h->trial.world, NEW_NODE - 1);
    const struct broker_registry_change change = {
        broker_registry_node_key(BROKER_REGISTRY_LEAVING, h->evacuated, key),
        broker_registry_node_wanted_value(BROKER_REGISTRY_EVACUATING)};
    h->leaving = (struct broker_registry_call){.done = leaving_stored, .err = ERR_AGAIN};
    broker_registry_write(leader->registry, leader->term, &change, 1, &h->leaving);
    while (h->leaving.err == ERR_AGAIN)
        history_run(h, h->trial.world.now_ns + MS, totals);
    ENSURE(&h->trial.world, h->leaving.err == ERR_OK);
}

static void trouble(struct history *h, struct totals *totals)
{
    struct trial *t = &h->trial;
    uint64_t destroy_ns = later_ns(t, TROUBLE_MS / 3);
    h->calm_ns = 0;
    while (t->world.now_ns < TROUBLE_MS * MS) {
        history_run(h, later_ns(t, 3000), totals);
        faults_end(t, false);
        if (!h->destroyed && !h->evacuated && t->world.now_ns >= destroy_ns)
            destroy_try(h);
        if (dice(&t->world, 15) == 0) {
            struct node *node = &t->nodes[1 + dice(&t->world, BROKERS)];
            interrupt(t, node, dice(&t->world, KINDS));
        }
        if (dice(&t->world, 10) == 0)
            fault_on_net(t);
    }
    h->calm_ns = NEVER;
    faults_end(t, true);
    if (h->destroyed)
        t->until_ns[h->destroyed][FAULT_POWER] = NEVER;
}

/* --- the end ---------------------------------------------------------------------------------- */

static bool has_converged(const struct history *h)
{
    const struct controller *c = &h->trial.controller;
    int counts[BROKERS + 1] = {0}, low = INT32_MAX, high = 0;
    for (const struct model_partition *p = c->partitions; p < c->partitions + c->partition_count;
         p++) {
        if (p->in_sync != p->members || p->adding || p->removing)
            return false;
        for (int32_t id = 1; id <= BROKERS; id++)
            counts[id] += (p->members >> id) & 1;
    }
    for (int32_t id = 1; id <= BROKERS; id++) {
        if (id == h->evacuated && counts[id] > 0)
            return false;
        if (id == h->destroyed || id == h->evacuated)
            continue;
        if (!h->repairs[id] || !list_empty(&h->repairs[id]->moves) ||
            broker_registry_after(h->repairs[id]->registry, SLICE_LITERAL(REPAIR_ENTRY_MOVE),
                                  SLICE_NULL) ||
            repair_throttle_has_rate(repair_image(h->repairs[id])))
            return false;
        low = MIN(low, counts[id]);
        high = MAX(high, counts[id]);
    }
    return high - low <= 1 && clients_are_done(&h->trial.clients);
}

static void partitions_print(const struct controller *c)
{
    for (const struct model_partition *p = c->partitions; p < c->partitions + c->partition_count;
         p++)
        printf("%s %d: leader=%d members=%x in_sync=%x adding=%x removing=%x\n", p->topic, p->index,
               p->leader, p->members, p->in_sync, p->adding, p->removing);
}

/* A late request may replace two replicas at once. If one target is dead, an operator must cancel
 * it. */
static void operator_cancel(struct history *h, struct totals *totals)
{
    struct controller *c = &h->trial.controller;
    for (int32_t at = 0; at < c->partition_count; at++) {
        const struct model_partition *p = &c->partitions[at];
        if (count_of(p->adding) > 1 && (p->adding & 1u << h->destroyed)) {
            reassign(c, at, p->members & ~p->adding);
            totals->cancelled++;
        }
    }
}

static void converge(struct history *h, struct totals *totals)
{
    struct trial *t = &h->trial;
    uint64_t until_ns = t->world.now_ns + SETTLE_MS * MS;
    t->clients.is_over = true;
    do {
        history_run(h, t->world.now_ns + QUIET_MS * MS, totals);
        operator_cancel(h, totals);
        if (t->world.now_ns > until_ns)
            partitions_print(&t->controller);
        ENSURE(&t->world, t->world.now_ns <= until_ns);
    } while (t->world.now_ns - h->changed_ns < QUIET_MS * MS || !has_converged(h));
}

struct reading {
    struct clients *clients;
    int32_t partition;
    int64_t count;
};

static void record_check(void *arg, int64_t offset, uint64_t record)
{
    struct reading *reading = arg;
    ENSURE(reading->clients->host.world, offset == reading->count++);
    record_known(reading->clients, reading->partition, offset, record);
}

static void read_done(struct store_read *read)
{
}

/* The replica must have every acknowledged record at its offset. */
static void replica_check(struct trial *t, const struct node *node, int32_t partition)
{
    struct store_log *log = replica_of(node, partition)->log;
    struct reading reading = {&t->clients, partition, 0};
    struct text bytes = {0};
    for (int64_t offset = 0; offset < store_log_durable(log);) {
        struct store_read read = {.offset = offset,
                                  .offset_limit = store_log_durable(log),
                                  .size_max = 1 << 20,
                                  .want_one = true,
                                  .want_memory = true,
                                  .result = ERR_AGAIN,
                                  .done = read_done};
        enum err err = store_log_read(log, &read);
        for (; err == ERR_AGAIN; err = read.result)
            run(t, t->world.now_ns + MS);
        ENSURE(&t->world, err == ERR_OK && read.offset_next > offset);
        for (unsigned i = 0; i < read.chunk_count; i++)
            text_add(&bytes, buf_range_slice(read.chunks[i].bytes));
        offset = read.offset_next;
        store_read_release(&read);
    }
    (void)records_walk(&t->world, text_slice(&bytes), 0, record_check, &reading);
    ENSURE(&t->world, reading.count > t->clients.logs[partition].acked);
    text_deinit(&bytes);
}

/* --- histories -------------------------------------------------------------------------------- */

static int64_t start_of(void *arg, int32_t partition)
{
    return 0;
}

static void idle_topics_create(struct controller *c)
{
    struct arena arena;
    arena_init(&arena, 0);
    for (int32_t i = 0; i < IDLE_TOPICS; i++) {
        char name[] = {'i', 'd', 'l', 'e', (char)('0' + i), 0};
        int32_t ids[FACTOR] = {1 + i % 4, 1 + (i + 1) % 4, 1 + (i + 2) % 4};
        struct kafka_create_topics_request_assignment assignment = {0, ids, FACTOR};
        struct kafka_create_topics_request_topic topic = {
            .name = slice_text(name), .assignments = &assignment, .assignments_count = 1};
        struct kafka_create_topics_response response;
        on_create_topics(c,
                         &(struct kafka_create_topics_request){.topics = &topic, .topics_count = 1},
                         &response, &arena);
        ENSURE(c->host.world, response.topics->error_code == 0);
    }
    config_add(c, CLUSTER_RESOURCE_TOPIC, SLICE_LITERAL(TOPIC_NAME),
               SLICE_LITERAL("follower.replication.throttled.replicas"), SLICE_LITERAL("*"));
    records_write(c);
    arena_deinit(&arena);
}

static struct history *history_new(uint64_t seed)
{
    struct history *h = calloc(1, sizeof(*h));
    struct trial *t = &h->trial;
    world_init(&t->world, seed);
    controller_open(&t->controller, &t->world);
    h->on_grown = t->controller.on_grown;
    t->controller.on_grown = changes_check;
    for (int32_t id = 1; id <= BROKERS; id++) {
        struct node *node = &t->nodes[id];
        node_init(node, &t->world, id, &t->controller.host);
        os_fake_capacity_set(node->host.fake, DISK_BYTES);
        node->on_start = repair_begin;
        node->on_stop = repair_halt;
        node->on_close = repair_end;
        t->clients.nodes[id] = &node->host;
    }
    t->until_ns[NEW_NODE][FAULT_POWER] = later_ns(t, TROUBLE_MS / 2) + BEGIN_MS * MS;
    t->clients.start_of = start_of;
    clients_open(&t->clients, &t->world, &t->controller);
    return h;
}

static void history_free(struct history *h)
{
    struct trial *t = &h->trial;
    clients_close(&t->clients);
    for (int32_t id = 1; id <= BROKERS; id++)
        if (is_up(&t->nodes[id]))
            node_close(&t->nodes[id]);
    controller_close(&t->controller);
    world_deinit(&t->world);
    free(h);
}

static void seed_run(uint64_t seed, struct totals *totals)
{
    struct history *h = history_new(seed);
    struct trial *t = &h->trial;
    h->calm_ns = NEVER;
    history_run(h, t->world.now_ns + BEGIN_MS * MS, totals);
    idle_topics_create(&t->controller);
    if (seed % 3 == 0)
        evacuate(h, totals);
    trouble(h, totals);
    converge(h, totals);
    for (int32_t at = 0; at < t->controller.partition_count; at++)
        totals->moves += (uint64_t)count_of(h->committed[at]);
    for (int32_t partition = 0; partition < PARTITIONS; partition++)
        for (int32_t id = 1; id <= BROKERS; id++)
            if (t->controller.partitions[partition].members & 1u << id)
                replica_check(t, &t->nodes[id], partition);
    totals->rivalries += h->has_rivals;
    totals->acked += t->clients.acked_count;
    history_free(h);
}

/* A request that names a partition's earlier replicas arrives after a dead one has been replaced.
 */
static void late_move_to_a_dead_node_is_cancelled(void **state)
{
    struct totals totals = {0};
    struct history *h = history_new(1);
    struct trial *t = &h->trial;
    h->calm_ns = NEVER;
    t->until_ns[NEW_NODE][FAULT_POWER] = NEVER;
    history_run(h, QUIET_MS * MS, &totals);
    destroy_try(h);
    assert_int_not_equal(h->destroyed, 0);
    int32_t at = t->controller.partitions[0].members & 1u << h->destroyed ? 0 : 1;
    const struct model_partition *p = &t->controller.partitions[at];
    unsigned earlier = p->members;
    history_run(h, t->world.now_ns + 2 * QUIET_MS * MS, &totals);
    unsigned repaired = p->members;
    assert_int_equal(earlier & ~repaired, 1u << h->destroyed);

    h->named[at] |= earlier;
    reassign(&t->controller, at, earlier);
    assert_int_equal(p->adding, 1u << h->destroyed);
    history_run(h, t->world.now_ns + QUIET_MS * MS, &totals);
    assert_int_equal(p->members, repaired);
    assert_int_equal(p->in_sync, repaired);
    history_free(h);
}

/* A request for the earlier replicas arrives during a move. Kafka then lists the move's target as
 * both adding and removing, and never completes the reassignment. */
static void a_reverted_move_is_cancelled(void **state)
{
    struct totals totals = {0};
    struct history *h = history_new(1);
    struct trial *t = &h->trial;
    h->calm_ns = t->until_ns[NEW_NODE][FAULT_POWER] = NEVER;
    history_run(h, QUIET_MS * MS, &totals);
    destroy_try(h);
    int32_t at = t->controller.partitions[0].members & 1u << h->destroyed ? 0 : 1;
    struct model_partition *p = &t->controller.partitions[at];
    while (!p->adding && t->world.now_ns < TROUBLE_MS * MS)
        history_run(h, t->world.now_ns + MS / 10, &totals);
    unsigned target = p->members & ~p->removing;
    assert_int_equal(p->removing, 1u << h->destroyed);

    struct model_partition reverted = *p;
    reverted.removing = p->adding;
    assert_true(partition_update(&t->controller, at, &reverted, 0, ELECTION_ONLINE));
    records_write(&t->controller);
    history_run(h, t->world.now_ns + QUIET_MS * MS, &totals);
    assert_int_equal(p->members, target);
    assert_int_equal(p->in_sync, target);
    history_free(h);
}

static void admin_done(struct cluster_admin *admin)
{
}

/* A node loses the controller with a request pending, and reaches it again after its session has
 * ended. The request would replace or cancel a reassignment that has begun meanwhile. On an
 * open connection, the request waits in the node's kernel. */
static void stale_request_check(enum cluster_admin_kind kind, bool is_connected)
{
    struct totals totals = {0};
    struct history *h = history_new(1);
    struct trial *t = &h->trial;
    struct controller *c = &t->controller;
    const struct model_partition *p = &c->partitions[0];
    struct node *sender = &t->nodes[4];
    struct cluster_admin admin = {.done = admin_done,
                                  .kind = kind,
                                  .topic = SLICE_LITERAL(TOPIC_NAME),
                                  .replicas = (const int32_t[]){1, 2, 4},
                                  .replica_count = FACTOR};
    h->calm_ns = NEVER;
    h->is_advising = t->clients.is_over = true;
    t->until_ns[NEW_NODE][FAULT_POWER] = 0;
    history_run(h, BEGIN_MS * MS, &totals);
    assert_int_equal(p->members, 0xe);
    node_kill(t, &t->nodes[NEW_NODE], true);
    t->until_ns[NEW_NODE][FAULT_POWER] = NEVER;

    struct cluster_admin first = {
        .done = admin_done, .kind = CLUSTER_ADMIN_CANCEL, .topic = admin.topic};
    if (is_connected) {
        cluster_admin_send(sender->cluster, &first);
        host_wake(&sender->host);
        history_run(h, t->world.now_ns + 100 * MS, &totals);
    }
    link_cut(t, sender->host.address, c->host.address, t->world.now_ns + CALM_MS * MS);
    cluster_admin_send(sender->cluster, &admin);
    host_wake(&sender->host);
    history_run(h, t->world.now_ns + CALM_MS * MS, &totals);
    h->named[0] = 1u << 4 | 1u << NEW_NODE;
    reassign(c, 0, 0x6 | 1u << NEW_NODE);
    faults_end(t, false);
    history_run(h, t->world.now_ns + QUIET_MS * MS, &totals);
    assert_false(c->brokers[sender->id].is_fenced);
    assert_int_equal(p->adding, 1u << NEW_NODE);
    assert_int_equal(admin.err, ERR_TIMEOUT);
    history_free(h);
}

static void a_stale_reassignment_is_not_sent(void **state)
{
    stale_request_check(CLUSTER_ADMIN_REASSIGN, false);
    stale_request_check(CLUSTER_ADMIN_REASSIGN, true);
}

static void a_stale_cancellation_is_not_sent(void **state)
{
    stale_request_check(CLUSTER_ADMIN_CANCEL, false);
    stale_request_check(CLUSTER_ADMIN_CANCEL, true);
}

/* The registry has just shrunk to three replicas when its leader is destroyed. Its minimum of
 * in-sync replicas is still the majority of four. */
static void registry_recovers_from_a_minimum_that_is_too_high(void **state)
{
    struct totals totals = {0};
    struct history *h = history_new(1);
    struct trial *t = &h->trial;
    h->calm_ns = NEVER;
    t->until_ns[NEW_NODE][FAULT_POWER] = NEVER;
    history_run(h, QUIET_MS * MS, &totals);
    const struct model_partition *p = &t->controller.partitions[PARTITIONS];
    assert_true(is_registry(p));
    destroy_try(h);
    while (count_of(p->members) > FACTOR && t->world.now_ns < TROUBLE_MS * MS)
        history_run(h, t->world.now_ns + MS / 10, &totals);
    assert_int_equal(count_of(p->members), FACTOR);
    int32_t leader = p->leader;
    node_kill(t, &t->nodes[leader], true);
    t->until_ns[leader][FAULT_POWER] = NEVER;
    history_run(h, t->world.now_ns + QUIET_MS * MS, &totals);
    assert_true(p->leader > 0 && p->leader != leader);
    assert_int_not_equal(h->repairs[p->leader]->term, 0);
    history_free(h);
}

/* Two of five nodes die together, and those are the followers of the first partition. */
static void two_dead_nodes_are_replaced_together(void **state)
{
    for (int is_unregistered = 0; is_unregistered < 2; is_unregistered++) {
        struct totals totals = {0};
        struct history *h = history_new(1);
        struct trial *t = &h->trial;
        struct controller *c = &t->controller;
        h->calm_ns = NEVER;
        t->until_ns[NEW_NODE][FAULT_POWER] = 0;
        t->clients.is_over = true;
        history_run(h, QUIET_MS * MS, &totals);
        unsigned dead = c->partitions[0].members & ~(1u << c->partitions[0].leader);
        assert_true(count_of(dead) == 2 && count_of(c->partitions[PARTITIONS].members) == BROKERS);
        for (int32_t id = 1; id <= BROKERS; id++) {
            if (!(dead & 1u << id))
                continue;
            node_kill(t, &t->nodes[id], true);
            t->until_ns[id][FAULT_POWER] = NEVER;
            if (is_unregistered)
                broker_unregister(c, id);
        }
        host_wake(&c->host);
        history_run(h, t->world.now_ns + 2 * QUIET_MS * MS, &totals);
        for (int32_t at = 0; at < c->partition_count; at++) {
            assert_int_equal(c->partitions[at].members, 0x3e & ~dead);
            assert_int_equal(c->partitions[at].in_sync, 0x3e & ~dead);
        }
        assert_int_equal(c->partitions[PARTITIONS].in_sync_min, 2);
        history_free(h);
    }
}

/* Two nodes are registered but not live yet when the first one needs the registry. */
static void the_registry_is_created_on_nodes_that_start_together(void **state)
{
    struct totals totals = {0};
    struct history *h = history_new(1);
    struct trial *t = &h->trial;
    const struct controller *c = &t->controller;
    h->calm_ns = NEVER;
    t->until_ns[4][FAULT_POWER] = t->until_ns[NEW_NODE][FAULT_POWER] = NEVER;
    while (c->partition_count == PARTITIONS && t->world.now_ns < QUIET_MS * MS) {
        history_run(h, t->world.now_ns + MS / 10, &totals);
        for (int32_t id = 2; id <= 3; id++)
            if (c->brokers[id].is_known && c->brokers[id].seen < 0 && t->world.now_ns < 2500 * MS)
                t->nodes[id].host.next_turn_ns = 2500 * MS;
    }
    assert_true(c->partition_count > PARTITIONS && is_registry(&c->partitions[PARTITIONS]));
    assert_int_equal(c->partitions[PARTITIONS].in_sync, 0xe);
    history_free(h);
}

/* The controllers that Leat runs do not elect preferred leaders. */
static void the_advice_covers_preferred_leaders(void **state)
{
    struct totals totals = {0};
    struct history *h = history_new(1);
    struct trial *t = &h->trial;
    const struct model_partition *p = &t->controller.partitions[0];
    h->calm_ns = NEVER;
    h->is_advising = t->clients.is_over = true;
    history_run(h, BEGIN_MS * MS, &totals);
    int32_t other = 31 - __builtin_clz(p->in_sync);
    assert_true(other != p->replicas[0] && leader_set(&t->controller, 0, other));
    host_wake(&t->controller.host);
    history_run(h, QUIET_MS * MS, &totals);
    assert_true(h->repairs[1]->planned[REPAIR_PREFERRED] > 0);
    assert_int_equal(p->leader, other);
    history_free(h);
}

static void random_histories(void **state)
{
    uint64_t first = number_of("LEAT_SEED", 1);
    uint64_t count = number_of("LEAT_SEEDS", getenv("LEAT_SEED") ? 1 : SEED_COUNT);
    struct totals totals = {0};
    for (uint64_t seed = first; seed < first + count; seed++)
        seed_run(seed, &totals);
    print_message("%llu histories: %llu targets, %llu aimed faults, %llu with rival meta leaders, "
                  "%llu records acknowledged\n",
                  (unsigned long long)count, (unsigned long long)totals.moves,
                  (unsigned long long)totals.aimed, (unsigned long long)totals.rivalries,
                  (unsigned long long)totals.acked);
    print_message("%llu moves cancelled by the operator\n", (unsigned long long)totals.cancelled);
    assert_true(totals.moves >= 3 * count && totals.acked > 200 * count);
    assert_true(count < SEED_COUNT || (totals.aimed >= count && totals.rivalries > 0));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(late_move_to_a_dead_node_is_cancelled),
        cmocka_unit_test(a_reverted_move_is_cancelled),
        cmocka_unit_test(a_stale_reassignment_is_not_sent),
        cmocka_unit_test(a_stale_cancellation_is_not_sent),
        cmocka_unit_test(registry_recovers_from_a_minimum_that_is_too_high),
        cmocka_unit_test(two_dead_nodes_are_replaced_together),
        cmocka_unit_test(the_registry_is_created_on_nodes_that_start_together),
        cmocka_unit_test(the_advice_covers_preferred_leaders),
        cmocka_unit_test(random_histories)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
