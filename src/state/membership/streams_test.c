// Tests of streams groups with random clients, topics and restarts, and of Kafka's record bytes.
// SPDX-License-Identifier: Apache-2.0
#include "state/membership/consumer_fixture.h"
#include "state/membership/streams.h"

#define CLIENTS    6
#define PROCESSES  3
#define STEPS      1500
#define SEEDS      12
#define HELD_MAX   256
#define SUBS       3
#define SESSION_MS 45000

/* The topics of the test. */
enum { LINES, RATES, WORDS, COUNTS, SUMS };

static const struct group_streams_config config = {
    .session_ms = SESSION_MS, .heartbeat_ms = 5000, .size_max = CLIENTS - 1};

struct client {
    char id[16];
    char process[16];
    char instance[16]; /* empty: not static */
    int32_t epoch;     /* 0: not in the group */
    int32_t endpoint_epoch;
    struct group_part held[HELD_MAX];
    size_t held_count;
    bool reports; /* reports its tasks with the next heartbeat */
};

struct model {
    struct world world;
    struct group_streams streams;
    struct group_streams_config config;
    struct client clients[CLIENTS];
    size_t statuses; /* bit set from the last response */
    int32_t heartbeat_ms;
};

/* --- an application that repartitions lines into words, counts them, and sums rates --- */

struct application {
    struct slice sources[2];
    struct slice sink;
    struct streams_topic regrouped, counts, sums;
    struct streams_subtopology subs[SUBS];
    struct streams_topology topology;
};

static void application_init(struct application *app, const struct world *world)
{
    const struct world_topic *topics = world->topics;
    *app = (struct application){
        .sources = {slice_text(topics[LINES].name), slice_text(topics[RATES].name)},
        .sink = slice_text(topics[WORDS].name),
        .regrouped = {.name = slice_text(topics[WORDS].name), .replication_factor = -1},
        .counts = {.name = slice_text(topics[COUNTS].name), .replication_factor = -1},
        .sums = {.name = slice_text(topics[SUMS].name), .replication_factor = -1}};
    app->subs[0] = (struct streams_subtopology){.id = SLICE_LITERAL("0"),
                                                .sources = &app->sources[0],
                                                .source_count = 1,
                                                .sinks = &app->sink,
                                                .sink_count = 1};
    app->subs[1] = (struct streams_subtopology){.id = SLICE_LITERAL("1"),
                                                .repartitions = &app->regrouped,
                                                .repartition_count = 1,
                                                .changelogs = &app->counts,
                                                .changelog_count = 1};
    app->subs[2] = (struct streams_subtopology){.id = SLICE_LITERAL("2"),
                                                .sources = &app->sources[1],
                                                .source_count = 1,
                                                .changelogs = &app->sums,
                                                .changelog_count = 1};
    app->topology = (struct streams_topology){.items = app->subs, .count = SUBS};
}

/* --- the log: checks the tombstone order that Kafka requires for loading --- */

static bool has_fact(const struct world *world, enum consumer_fact kind, struct slice name)
{
    for (size_t i = 0; i < world->fact_count; i++)
        if (world->facts[i].kind == kind && (!name.data || slice_equal(world->facts[i].name, name)))
            return true;
    return false;
}

static enum err checked_record(struct consumer_env *env, void *owner, enum consumer_fact fact,
                               struct slice name, struct slice value)
{
    const struct world *world = world_of(env);
    if (fact == STREAMS_FACT_TARGET || fact == STREAMS_FACT_CURRENT)
        assert_true(!value.data || has_fact(world, STREAMS_FACT_MEMBER, name));
    if (!value.data && fact == STREAMS_FACT_MEMBER) {
        assert_false(has_fact(world, STREAMS_FACT_CURRENT, name));
        assert_false(has_fact(world, STREAMS_FACT_TARGET, name));
    }
    if (!value.data && fact == STREAMS_FACT_EPOCH) {
        assert_false(has_fact(world, STREAMS_FACT_MEMBER, SLICE_NULL));
        assert_false(has_fact(world, STREAMS_FACT_TARGET_EPOCH, SLICE_NULL));
    }
    return world_record(env, owner, fact, name, value);
}

static void model_init(struct model *model, uint64_t seed)
{
    memset(model, 0, sizeof(*model));
    world_init(&model->world, seed);
    model->world.env.record = checked_record;
    model->config = config;
    membership_streams_init(&model->streams, &model->world.env, SLICE_LITERAL("group"),
                            &model->world);
    for (size_t i = 0; i < CLIENTS; i++) {
        snprintf(model->clients[i].id, sizeof(model->clients[i].id), "client-%zu", i);
        snprintf(model->clients[i].process, sizeof(model->clients[i].process), "process-%zu",
                 i % PROCESSES);
    }
}

static void model_deinit(struct model *model)
{
    membership_streams_deinit(&model->streams);
    world_deinit(&model->world);
}

static void facts_restore(struct model *model)
{
    static const enum consumer_fact order[] = {STREAMS_FACT_TOPOLOGY, STREAMS_FACT_MEMBER,
                                               STREAMS_FACT_EPOCH,    STREAMS_FACT_TARGET_EPOCH,
                                               STREAMS_FACT_TARGET,   STREAMS_FACT_CURRENT};
    const struct world *world = &model->world;
    for (size_t o = 0; o < COUNT_OF(order); o++)
        for (size_t i = world->fact_count; i > 0; i--)
            if (world->facts[i - 1].kind == order[o])
                assert_int_equal(membership_streams_record_restore(&model->streams, order[o],
                                                                   world->facts[i - 1].name,
                                                                   world->facts[i - 1].value),
                                 ERR_OK);
    membership_streams_record_restored(&model->streams, &model->config);
}

static void model_restart(struct model *model)
{
    struct group_streams *streams = &model->streams;
    int32_t epoch = streams->epoch, assignment_epoch = streams->assignment_epoch;
    size_t active = streams->active.by_part.count, held = streams->held.by_part.count;
    membership_streams_deinit(streams);
    membership_streams_init(streams, &model->world.env, SLICE_LITERAL("group"), &model->world);
    facts_restore(model);
    assert_int_equal(streams->epoch, epoch);
    assert_int_equal(streams->assignment_epoch, assignment_epoch);
    assert_int_equal(streams->active.by_part.count, active);
    assert_int_equal(streams->held.by_part.count, held);
    for (size_t i = 0; i < CLIENTS; i++)
        model->clients[i].endpoint_epoch = -1;
}

/* --- a client --- */

static void client_take(struct client *client, const struct streams_heartbeat *beat)
{
    client->held_count = 0;
    client->reports = true;
    for (unsigned role = 0; role < STREAMS_ROLES; role++)
        for (size_t i = 0; i < beat->tasks[role].count; i++) {
            const struct streams_parts *parts = &beat->tasks[role].items[i];
            for (size_t j = 0; j < parts->partition_count; j++)
                client->held[client->held_count++] = membership_streams_task(
                    (enum streams_role)role, parts->name.data[0] - (size_t)'0',
                    parts->partitions[j]);
        }
}

/* Reports one item per task, unsorted and not grouped by subtopology. */
static void client_report(const struct client *client, struct streams_heartbeat *beat,
                          struct streams_parts *items, int32_t *indexes)
{
    static const struct slice names[SUBS] = {SLICE_LITERAL("0"), SLICE_LITERAL("1"),
                                             SLICE_LITERAL("2")};
    size_t used = 0;
    for (unsigned role = 0; role < STREAMS_ROLES; role++) {
        beat->owned[role].items = &items[used];
        for (size_t i = 0; i < client->held_count; i++) {
            const struct group_part *task = &client->held[i];
            if (membership_streams_task_role(task) != role)
                continue;
            indexes[used] = task->index;
            items[used] = (struct streams_parts){names[membership_streams_task_subtopology(task)],
                                                 &indexes[used], 1};
            beat->owned[role].count++;
            used++;
        }
    }
}

static enum err speak(struct model *model, struct client *client, int32_t epoch, bool is_lost)
{
    struct application app;
    struct streams_parts items[HELD_MAX + 1];
    int32_t indexes[HELD_MAX + 1];
    struct streams_heartbeat beat = {.group_id = SLICE_LITERAL("group"),
                                     .member_id = slice_text(client->id),
                                     .instance_id = *client->instance ? slice_text(client->instance)
                                                                      : SLICE_NULL,
                                     .client_id = SLICE_LITERAL("client"),
                                     .client_host = SLICE_LITERAL("/host"),
                                     .member_epoch = epoch,
                                     .endpoint_epoch = client->endpoint_epoch,
                                     .rebalance_timeout_ms = -1};
    application_init(&app, &model->world);
    if (epoch == 0) {
        client->held_count = 0;
        beat.topology = &app.topology;
        beat.process_id = slice_text(client->process);
        beat.rebalance_timeout_ms = 60000;
        beat.endpoint = (struct streams_endpoint){slice_text(client->process), 80};
    }
    if (epoch == 0 || client->reports)
        client_report(client, &beat, items, indexes);
    client->reports = is_lost;
    arena_init(&beat.arena, (size_t)1 << 20);
    assert_int_equal(membership_streams_check(&beat), ERR_OK);
    enum err err = membership_streams_heartbeat(&model->streams, &beat, &model->config);
    assert_false(model->streams.is_broken);
    if (!err && !is_lost) {
        client->epoch = MAX(beat.member_epoch_out, 0);
        if (beat.has_endpoints)
            client->endpoint_epoch = beat.endpoint_epoch_out;
        if (beat.has_tasks)
            client_take(client, &beat);
        model->heartbeat_ms = beat.heartbeat_ms;
        model->statuses = 0;
        for (size_t i = 0; i < beat.status_count; i++)
            model->statuses |= (size_t)1 << beat.statuses[i].code;
    }
    arena_deinit(&beat.arena);
    return err;
}

/* Creates missing topics as the group coordinator does, and deletes topics with wrong partition
 * counts. */
static void topics_create(struct model *model)
{
    const struct streams_plan *plan = &model->streams.plan;
    for (size_t i = 0; i < plan->internal_count; i++) {
        struct slice name = plan->internals[i].topic->name;
        for (size_t t = WORDS; t <= SUMS; t++)
            if (slice_equal_text(name, model->world.topics[t].name) &&
                plan->status == STREAMS_STATUS_MISSING_INTERNALS && plan->internals[i].is_missing)
                world_topic_set(&model->world, t, plan->internals[i].partition_count);
    }
    for (size_t t = WORDS; t <= SUMS && plan->status == STREAMS_STATUS_PARTITIONS; t++)
        world_topic_set(&model->world, t, 0);
}

/* --- invariants --- */

static struct client *client_of(struct model *model, struct slice id)
{
    return &model->clients[id.data[id.size - 1] - '0'];
}

/* No task is active at two members, and no process has a task twice. */
static void tasks_are_alone(struct model *model)
{
    unsigned active[SUBS][64] = {{0}}, held[PROCESSES][SUBS][64] = {{{0}}};
    list_for_each (node, &model->streams.order) {
        const struct group_streams_member *member =
            LIST_ENTRY(node, struct group_streams_member, node);
        const struct client *client = client_of(model, member->id);
        size_t process = (size_t)(client->process[8] - '0');
        for (size_t i = 0; i < client->held_count && client->epoch > 0; i++) {
            const struct group_part *task = &client->held[i];
            size_t sub = membership_streams_task_subtopology(task);
            assert_int_equal(held[process][sub][task->index]++, 0);
            if (membership_streams_task_role(task) == STREAMS_ACTIVE)
                assert_int_equal(active[sub][task->index]++, 0);
        }
    }
}

static void task_is_given(const struct model *model, size_t sub, int32_t partition)
{
    size_t active = 0, standby = 0, processes = model->streams.processes.count;
    const struct group_part first = membership_streams_task(STREAMS_ACTIVE, sub, partition);
    const struct group_part second = membership_streams_task(STREAMS_STANDBY, sub, partition);
    list_for_each (node, &model->streams.order) {
        const struct group_streams_member *member =
            LIST_ENTRY(node, struct group_streams_member, node);
        active += membership_parts_has(&member->target, &first);
        standby += membership_parts_has(&member->target, &second);
    }
    size_t wanted = MIN((size_t)model->streams.standby_count, processes - 1);
    assert_int_equal(active, 1);
    assert_int_equal(standby, sub == 0 ? 0 : wanted);
}

static void targets_hold(const struct model *model)
{
    const struct group_streams *streams = &model->streams;
    size_t least = SIZE_MAX, most = 0;
    if (streams->assignment_epoch != streams->epoch || streams->members.count == 0 ||
        streams->topics_seen != model->world.generation || streams->hash != streams->plan.hash)
        return; /* the next heartbeat computes a new target */
    bool is_ready = streams->plan.status == STREAMS_STATUS_NONE;
    list_for_each (node, &streams->order) {
        const struct group_streams_member *member =
            LIST_ENTRY(node, struct group_streams_member, node);
        const struct group_part end = membership_streams_task(STREAMS_STANDBY, 0, INT32_MIN);
        size_t active = membership_parts_place(&member->target, &end);
        assert_true(is_ready || member->target.count == 0);
        least = MIN(least, active);
        most = MAX(most, active);
    }
    assert_true(most - least <= 1);
    for (size_t s = 0; s < SUBS && is_ready; s++)
        for (uint32_t p = 0; p < streams->plan.task_counts[s]; p++)
            task_is_given(model, s, (int32_t)p);
}

/* --- random members --- */

static void client_step(struct model *model, struct client *client, bool is_lost)
{
    enum err err = speak(model, client, client->epoch, is_lost);
    if (err == ERR_MEMBER_UNKNOWN || err == ERR_EPOCH_FENCED || err == ERR_GROUP_FULL)
        client->epoch = 0;
    else
        assert_int_equal(err, ERR_OK);
    if (client->epoch == 0)
        client->held_count = 0;
}

/* A static member stops, and returns later with another id. */
static void client_pause(struct model *model, struct client *client)
{
    int32_t epoch = model->streams.epoch;
    if (!*client->instance || client->epoch == 0 ||
        speak(model, client, STREAMS_EPOCH_LEAVE_STATIC, false) != ERR_OK)
        return;
    assert_int_equal(model->streams.epoch, epoch);
    client->held_count = 0;
    client->id[0] = (char)('a' + world_pick(&model->world, 3));
}

static void step(struct model *model)
{
    struct world *world = &model->world;
    struct client *client = &model->clients[world_pick(world, CLIENTS)];
    world->env.now_ms += (int64_t)world_pick(world, 4000);
    if (model->streams.deadline_ms <= world->env.now_ms)
        membership_streams_expire(&model->streams);
    switch (world_pick(world, 30)) {
    case 0:
        world_topic_set(world, world_pick(world, 2), (uint32_t)world_pick(world, 9));
        return;
    case 1:
        model_restart(model);
        return;
    case 2:
        model->config.standby_count = (int32_t)world_pick(world, 3);
        return;
    case 3:
        if (client->epoch > 0 && speak(model, client, STREAMS_EPOCH_LEAVE, false) == ERR_OK)
            client->epoch = 0;
        return;
    case 4:
        client->epoch = 0; /* the client restarts with the same member id */
        break;
    case 5:
    case 6:
        client_pause(model, client);
        return;
    default:
        break;
    }
    client_step(model, client, world_pick(world, 10) == 0);
    topics_create(model);
}

/* Without further changes, every member reaches its target. */
static void all_settle(struct model *model)
{
    world_topic_set(&model->world, LINES, 5);
    world_topic_set(&model->world, RATES, 3);
    for (unsigned round = 0; round < 20; round++)
        for (size_t i = 0; i < CLIENTS; i++) {
            model->world.env.now_ms += 500;
            if (model->streams.deadline_ms <= model->world.env.now_ms)
                membership_streams_expire(&model->streams);
            client_step(model, &model->clients[i], false);
            topics_create(model);
            tasks_are_alone(model);
        }
    assert_string_equal(membership_streams_state(&model->streams), "Stable");
    list_for_each (node, &model->streams.order) {
        const struct group_streams_member *member =
            LIST_ENTRY(node, struct group_streams_member, node);
        const struct client *client = client_of(model, member->id);
        assert_true(membership_parts_equal(&member->assigned, &member->target));
        assert_int_equal(client->held_count, member->assigned.count);
    }
}

static void random_members(void **state)
{
    struct model model;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        model_init(&model, seed);
        for (size_t i = 0; i < seed % CLIENTS; i++)
            snprintf(model.clients[i].instance, sizeof(model.clients[i].instance), "static-%zu", i);
        for (unsigned i = 0; i < STEPS; i++) {
            step(&model);
            targets_hold(&model);
            tasks_are_alone(&model);
            assert_true(model.streams.members.count < CLIENTS);
        }
        all_settle(&model);
        model_deinit(&model);
    }
}

/* --- exchanges observed between Kafka 4.3 and its clients --- */

static void two_instances(void **state)
{
    struct model model;
    model_init(&model, 1);
    struct client *one = &model.clients[0], *two = &model.clients[1];
    model.config.initial_delay_ms = 3000;
    world_topic_set(&model.world, LINES, 4);
    world_topic_set(&model.world, RATES, 4);
    assert_int_equal(speak(&model, one, 0, false), ERR_OK);
    assert_int_equal(one->epoch, 1);
    assert_int_equal(one->held_count, 0);
    assert_int_equal(model.statuses,
                     1 << STREAMS_STATUS_DELAYED | 1 << STREAMS_STATUS_MISSING_INTERNALS);
    assert_int_equal(model.heartbeat_ms, 3000);
    assert_string_equal(membership_streams_state(&model.streams), "NotReady");
    topics_create(&model);
    model.world.env.now_ms += 3000;
    membership_streams_expire(&model.streams);
    assert_int_equal(speak(&model, one, 1, false), ERR_OK);
    assert_int_equal(one->epoch, 3);
    assert_int_equal(one->held_count, 12);
    assert_int_equal(model.statuses, 0);
    assert_int_equal(speak(&model, two, 0, false), ERR_OK);
    assert_int_equal(two->epoch, 4);
    assert_int_equal(two->held_count, 0);
    assert_int_equal(speak(&model, one, 3, false), ERR_OK);
    assert_int_equal(one->epoch, 3);
    assert_int_equal(one->held_count, 6);
    assert_int_equal(speak(&model, two, 4, false), ERR_OK);
    assert_int_equal(two->held_count, 0); /* the first member has not confirmed revoking */
    assert_int_equal(speak(&model, one, 3, false), ERR_OK);
    assert_int_equal(one->epoch, 4);
    assert_int_equal(speak(&model, two, 4, false), ERR_OK);
    assert_int_equal(two->held_count, 6);
    assert_int_equal(speak(&model, two, STREAMS_EPOCH_LEAVE, false), ERR_OK);
    assert_int_equal(speak(&model, one, 4, false), ERR_OK);
    assert_int_equal(one->epoch, 5);
    assert_int_equal(one->held_count, 12);
    membership_streams_record_none(&model.streams);
    assert_int_equal(model.world.fact_count, 0);
    model_deinit(&model);
}

/* --- Kafka's record bytes: one member revokes tasks, another waits for them --- */

struct golden {
    enum consumer_fact kind;
    const char *name;
    const char *hex;
};

static const struct golden golden[] = {
    {STREAMS_FACT_TOPOLOGY, "",
     "0000000000000302300203696e0101021177632d772d7265706172746974696f6e010100023101010214"
     "77632d636f756e74732d6368616e67656c6f6700000000ffff030f636c65616e75702e706f6c69637908"
     "636f6d7061637400176d6573736167652e74696d657374616d702e747970650b43726561746554696d65"
     "000001021177632d772d7265706172746974696f6e00000000ffff050f636c65616e75702e706f6c6963"
     "790764656c65746500176d6573736167652e74696d657374616d702e747970650b43726561746554696d"
     "65000d726574656e74696f6e2e6d73032d31000e7365676d656e742e6279746573093532343238383030"
     "0000010000"},
    {STREAMS_FACT_MEMBER, "cKiNzkEXREagRW_ZXnLnXg",
     "000000001b69312d53747265616d5468726561642d312d636f6e73756d65720b2f3132372e302e302e31"
     "000493e0000000002564623366363635612d316133382d346163302d613461652d363063373137663934"
     "626465ff0100"},
    {STREAMS_FACT_MEMBER, "WljK4KaVTV-psZrStCKRHQ",
     "000000001b69322d53747265616d5468726561642d312d636f6e73756d65720b2f3132372e302e302e31"
     "000493e0000000002564386465656333322d613538652d346665342d626563612d363634613533636334"
     "363134ff0100"},
    {STREAMS_FACT_EPOCH, "",
     "000000000004770b6a3cf8d650e702000400000000011902156e756d2e7374616e6462792e7265706c69"
     "636173023000"},
    {STREAMS_FACT_TARGET_EPOCH, "", "000000000004010008000001a28a104ae1"},
    {STREAMS_FACT_TARGET, "WljK4KaVTV-psZrStCKRHQ",
     "000003023003000000020000000300023103000000020000000300010100"},
    {STREAMS_FACT_TARGET, "cKiNzkEXREagRW_ZXnLnXg",
     "000003023003000000000000000100023103000000000000000100010100"},
    {STREAMS_FACT_CURRENT, "WljK4KaVTV-psZrStCKRHQ", "000000000004000000040301010101010100"},
    {STREAMS_FACT_CURRENT, "cKiNzkEXREagRW_ZXnLnXg",
     "000000000003000000030203023003000000000000000101000903000000030000000302310300000000"
     "000000010100090300000003000000030101030230030000000200000003010009030000000300000003"
     "0231030000000200000003010009030000000300000003010100"},
};

static struct slice hex_read(const char *hex, uint8_t *out)
{
    size_t size = strlen(hex) / 2;
    for (size_t i = 0; i < size; i++) {
        const char digits[] = {hex[2 * i], hex[2 * i + 1], 0};
        out[i] = (uint8_t)strtoul(digits, NULL, 16);
    }
    return slice_make(out, size);
}

static void golden_write(struct group_streams *streams)
{
    list_for_each (node, &streams->order)
        membership_streams_record_member(streams,
                                         LIST_ENTRY(node, struct group_streams_member, node));
    membership_streams_record_topology(streams);
    membership_streams_record_epoch(streams);
    membership_record_target_epoch(&streams->writer, streams->assignment_epoch);
    list_for_each (node, &streams->order) {
        const struct group_streams_member *member =
            LIST_ENTRY(node, struct group_streams_member, node);
        membership_streams_record_target(streams, member);
        membership_streams_record_current(streams, member);
    }
}

static void bytes_of_kafka(void **state)
{
    uint8_t bytes[1024];
    struct model model;
    model_init(&model, 1);
    struct group_streams *streams = &model.streams;
    model.world.env.wall_ms = INT64_C(1797612653281);
    for (size_t i = 0; i < COUNT_OF(golden); i++)
        assert_int_equal(membership_streams_record_restore(streams, golden[i].kind,
                                                           slice_text(golden[i].name),
                                                           hex_read(golden[i].hex, bytes)),
                         ERR_OK);
    membership_streams_record_restored(streams, &config);
    golden_write(streams);
    assert_int_equal(model.world.fact_count, COUNT_OF(golden));
    for (size_t i = 0; i < COUNT_OF(golden); i++) {
        struct slice wanted = hex_read(golden[i].hex, bytes);
        bool is_found = false;
        for (size_t j = 0; j < model.world.fact_count; j++) {
            const struct world_fact *fact = &model.world.facts[j];
            if (fact->kind == golden[i].kind && slice_equal_text(fact->name, golden[i].name))
                is_found = slice_equal(fact->value, wanted);
        }
        assert_true(is_found);
    }
    int32_t index = 2;
    const struct streams_parts part = {SLICE_LITERAL("in"), &index, 1};
    const struct slice one = SLICE_LITERAL("cKiNzkEXREagRW_ZXnLnXg");
    const struct slice two = SLICE_LITERAL("WljK4KaVTV-psZrStCKRHQ");
    bool is_each;
    assert_int_equal(membership_streams_view_commit(streams, one, 4, &is_each), ERR_EPOCH_STALE);
    assert_int_equal(membership_streams_view_commit(streams, one, 2, &is_each), ERR_OK);
    assert_true(is_each);
    assert_int_equal(membership_streams_view_commit_part(streams, one, 3, &part), ERR_OK);
    assert_int_equal(membership_streams_view_commit_part(streams, one, 2, &part), ERR_EPOCH_STALE);
    assert_int_equal(membership_streams_view_commit_part(streams, two, 3, &part), ERR_EPOCH_STALE);
    model_deinit(&model);
}

/* The group's record has the tags 2 and 3 of Kafka 4.4, which the next broker must find again. */
static void epochs_of_descriptions_are_kept(void **state)
{
    static const char hex[] = "000000000004770b6a3cf8d650e704000400000000011902156e756d2e7374616e64"
                              "62792e7265706c69636173023000020400000007030400000008";
    uint8_t bytes[128];
    struct model model;
    model_init(&model, 1);
    struct slice stored = hex_read(hex, bytes);
    assert_int_equal(
        membership_streams_record_restore(&model.streams, STREAMS_FACT_EPOCH, SLICE_NULL, stored),
        ERR_OK);
    membership_streams_record_epoch(&model.streams);
    assert_true(slice_equal(model.world.facts[0].value, stored));
    model_deinit(&model);
}

/* --- topics --- */

static enum err plan_of(struct model *model, const struct application *app,
                        struct streams_plan *plan, struct diag *diag)
{
    diag->text[0] = 0;
    return membership_streams_topology_plan(&model->world.env, &app->topology, plan, diag);
}

static void plans_follow_the_topics(void **state)
{
    struct model model;
    struct application app;
    struct streams_plan plan;
    struct diag diag;
    model_init(&model, 1);
    struct budget *budget = &model.world.budget;
    application_init(&app, &model.world);
    assert_int_equal(plan_of(&model, &app, &plan, &diag), ERR_OK);
    assert_int_equal(plan.status, STREAMS_STATUS_MISSING_SOURCES);
    assert_string_equal(plan.message.text, "Source topics topic-0, topic-1 are missing.");
    membership_streams_topology_plan_free(budget, &plan);

    world_topic_set(&model.world, LINES, 4);
    world_topic_set(&model.world, RATES, 2);
    world_topic_set(&model.world, COUNTS, 3);
    assert_int_equal(plan_of(&model, &app, &plan, &diag), ERR_OK);
    assert_int_equal(plan.status, STREAMS_STATUS_PARTITIONS);
    assert_string_equal(plan.message.text, "Existing topic topic-3 has different number of "
                                           "partitions: expected 4, found 3");
    membership_streams_topology_plan_free(budget, &plan);

    int16_t first = 0;
    struct streams_copartition joined = {&first, 1, &first, 1};
    app.subs[1].sources = &app.sources[1];
    app.subs[1].source_count = 1;
    app.subs[1].copartitions = &joined;
    app.subs[1].copartition_count = 1;
    world_topic_set(&model.world, COUNTS, 0);
    assert_int_equal(plan_of(&model, &app, &plan, &diag), ERR_OK);
    assert_int_equal(plan.status, STREAMS_STATUS_MISSING_INTERNALS);
    assert_int_equal(plan.task_counts[1], 2); /* words is co-partitioned with rates */
    membership_streams_topology_plan_free(budget, &plan);
    app.regrouped.partition_count = 7;
    assert_int_equal(plan_of(&model, &app, &plan, &diag), ERR_OK);
    assert_int_equal(plan.status, STREAMS_STATUS_PARTITIONS);
    membership_streams_topology_plan_free(budget, &plan);

    app.regrouped.partition_count = 0;
    app.subs[1].source_count = app.subs[1].copartition_count = 0;
    app.subs[0].sink_count = 0;
    assert_int_equal(plan_of(&model, &app, &plan, &diag), ERR_TOPOLOGY);
    app.subs[1].sinks = &app.sink;
    app.subs[1].sink_count = 1;
    assert_int_equal(plan_of(&model, &app, &plan, &diag), ERR_TOPOLOGY);
    assert_non_null(strstr(diag.text, "loops"));
    model_deinit(&model);
}

static void all_speak(struct model *model, size_t count)
{
    for (unsigned round = 0; round < 6; round++)
        for (size_t i = 0; i < count; i++)
            client_step(model, &model->clients[i], false);
}

/* Members keep a fair share of their tasks when another member joins. */
static void tasks_stay(void **state)
{
    struct model model;
    model_init(&model, 1);
    model.config.standby_count = 1;
    world_topic_set(&model.world, LINES, 4);
    world_topic_set(&model.world, RATES, 4);
    assert_int_equal(speak(&model, &model.clients[0], 0, false), ERR_OK);
    topics_create(&model);
    all_speak(&model, 2);
    const struct client before = model.clients[0], *now = &model.clients[0];
    const struct group_parts had = {.items = (struct group_part *)(uintptr_t)before.held,
                                    .count = before.held_count};
    assert_int_equal(had.count, 6 + 4);
    all_speak(&model, 3);
    size_t active = 0;
    for (size_t i = 0; i < now->held_count; i++) {
        if (membership_streams_task_role(&now->held[i]) != STREAMS_ACTIVE)
            continue;
        assert_true(membership_parts_has(&had, &now->held[i]));
        active++;
    }
    assert_int_equal(active, 4);
    model_deinit(&model);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(random_members), cmocka_unit_test(two_instances),
        cmocka_unit_test(bytes_of_kafka), cmocka_unit_test(plans_follow_the_topics),
        cmocka_unit_test(tasks_stay),     cmocka_unit_test(epochs_of_descriptions_are_kept),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
