// Fuzz target for streams group records: a decoded record can be encoded and decoded again.
// SPDX-License-Identifier: Apache-2.0
#include "state/membership/streams.h"

#define HEAD_SIZE 4 /* kind, name, length */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct world {
    struct consumer_env env;
    struct budget budget;
    uint64_t number;
};

static uint64_t world_random(struct consumer_env *env)
{
    return ++CONTAINER_OF(env, struct world, env)->number;
}

static bool world_named(struct consumer_env *env, struct slice name, struct consumer_topic *out)
{
    *out = (struct consumer_topic){.name = name, .partition_count = 3};
    memcpy(out->id.bytes, name.data, MIN(name.size, sizeof(out->id.bytes)));
    return name.size % 2 == 0;
}

static uint64_t world_generation(struct consumer_env *env)
{
    return 1;
}

static enum err world_record(struct consumer_env *env, void *owner, enum consumer_fact fact,
                             struct slice name, struct slice value)
{
    return owner ? membership_streams_record_restore(owner, fact, name, value) : ERR_OK;
}

static const struct group_streams_config config = {
    .session_ms = 1000, .heartbeat_ms = 100, .standby_count = 1, .size_max = 100};

static void write_all(struct group_streams *group, struct world *world)
{
    struct group_streams again;
    membership_streams_init(&again, &world->env, SLICE_LITERAL("g"), NULL);
    group->writer.owner = &again;
    if (group->record.data)
        membership_streams_record_topology(group);
    list_for_each (node, &group->order)
        membership_streams_record_member(group,
                                         LIST_ENTRY(node, struct group_streams_member, node));
    list_for_each (node, &group->order) {
        const struct group_streams_member *member =
            LIST_ENTRY(node, struct group_streams_member, node);
        membership_streams_record_target(group, member);
        membership_streams_record_current(group, member);
    }
    membership_streams_record_epoch(group);
    membership_record_target_epoch(&group->writer, group->assignment_epoch);
    CHECK(!group->is_broken);
    CHECK(again.epoch == group->epoch && again.members.count == group->members.count);
    CHECK(again.active.by_part.count == group->active.by_part.count);
    CHECK(again.held.by_part.count == group->held.by_part.count);
    membership_streams_deinit(&again);
    group->writer.owner = NULL;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct world world = {.number = 7};
    struct group_streams group;
    bool is_good = true;
    budget_init(&world.budget, (size_t)16 << 20);
    world.env = (struct consumer_env){.budget = &world.budget,
                                      .random = world_random,
                                      .topics_generation = world_generation,
                                      .topic_named = world_named,
                                      .record = world_record};
    membership_streams_init(&group, &world.env, SLICE_LITERAL("g"), NULL);
    while (size >= HEAD_SIZE) {
        enum consumer_fact kind = (enum consumer_fact)(STREAMS_FACT_EPOCH + data[0] % 7);
        struct slice name = slice_make(data + 1, 1);
        size_t length = MIN((size_t)data[2] << 8 | data[3], size - HEAD_SIZE);
        if (membership_streams_record_restore(&group, kind, name,
                                              slice_make(data + HEAD_SIZE, length)))
            is_good = false;
        data += HEAD_SIZE + length;
        size -= HEAD_SIZE + length;
    }
    membership_streams_record_restored(&group, &config);
    if (is_good && !group.is_broken) {
        write_all(&group, &world);
        if (group.record.data)
            CHECK(membership_streams_target_compute(&group) != ERR_CORRUPT);
    }
    membership_streams_deinit(&group);
    CHECK(budget_used(&world.budget) == 0);
    return 0;
}
