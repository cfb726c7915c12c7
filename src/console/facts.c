// Collects a group's members, its committed offsets and the state of the logs it reads.
// SPDX-License-Identifier: Apache-2.0
#include "console/facts.h"

#include <stdlib.h>

#include "record/batch.h"
#include "wire/kafka_consumer.h"

#define ARENA_SIZE_MAX   ((size_t)64 << 20)
#define READ_SIZE        ((size_t)64 << 10)
#define READ_ROUNDS_MAX  16
#define LOOKED_COUNT_MAX 64 /* maximum number of partitions whose records are read */

struct topic {
    struct slice name;
    bool is_subscribed;
    uint32_t count;
    struct group_why_partition *parts;
};

static void partition_next(struct console_facts *facts);

/* --- the group's partitions ------------------------------------------------------------------- */

static int32_t leader_of(struct console_facts *facts, const struct broker_topic *topic,
                         int32_t partition)
{
    struct broker_look_nodes nodes;
    struct arena arena;
    arena_init(&arena, 0);
    bool is_there = broker_look_nodes(facts->core, topic, partition, &arena, &nodes);
    arena_deinit(&arena);
    return is_there ? nodes.leader : -1;
}

static struct topic *topic_add(struct console_facts *facts, struct slice name)
{
    const struct broker_topic *found = broker_look_topic(facts->core, name);
    struct topic *topic = arena_alloc_array(&facts->arena, 1, sizeof(*topic));
    if (!topic)
        return NULL;
    topic->name = arena_copy(&facts->arena, name);
    topic->count = found ? found->partition_count : 1;
    topic->parts = arena_alloc_array(&facts->arena, topic->count, sizeof(*topic->parts));
    if (!topic->name.data || !topic->parts || !map_put(&facts->topics, topic->name, topic, NULL))
        return NULL;
    for (uint32_t i = 0; i < topic->count; i++) {
        struct group_why_partition *part = &topic->parts[i];
        *part = membership_why_partition(topic->name, found ? (int32_t)i : -1);
        part->exists = found != NULL;
        part->leader = found ? leader_of(facts, found, (int32_t)i) : -1;
        part->shared = facts->why.share;
    }
    return topic;
}

/* Returns NULL if the caller may not describe the topic, or if out of memory. */
static struct topic *topic_of(struct console_facts *facts, struct slice name)
{
    struct topic *topic = map_get(&facts->topics, name);
    if (topic || !broker_guard_allows(facts->core, &facts->caller, SECURITY_ACL_TOPIC,
                                      SECURITY_ACL_DESCRIBE, name))
        return topic;
    topic = topic_add(facts, name);
    facts->failed |= !topic;
    return topic;
}

/* Records an assigned partition, or only a subscription to the topic if partition is -1. */
static void take_held(void *arg, struct slice name, int32_t partition)
{
    struct console_facts *facts = arg;
    struct topic *topic = topic_of(facts, name);
    if (!topic)
        return;
    topic->is_subscribed = true;
    if (partition < 0 || (uint32_t)partition >= topic->count)
        return;
    facts->why.members[facts->member].partition_count++;
    if (topic->parts[partition].member < 0)
        topic->parts[partition].member = facts->member;
}

static void take_part(struct console_facts *facts, const struct group_part *part)
{
    const struct broker_topic *topic = broker_look_topic_with_id(facts->core, &part->topic);
    if (topic)
        take_held(facts, topic->name, part->index);
}

/* --- members ---------------------------------------------------------------------------------- */

static bool members_make(struct console_facts *facts, const char *state, size_t count)
{
    facts->why.state = membership_why_state(slice_text(state));
    facts->why.member_count = count;
    facts->why.members = arena_alloc_array(&facts->arena, count, sizeof(*facts->why.members));
    facts->failed |= !facts->why.members;
    return facts->why.members != NULL;
}

static void offsets_ask(struct console_facts *facts);

static void classic_is_described(struct broker_call *call)
{
    struct console_facts *facts = CONTAINER_OF(call, struct console_facts, describe.classic.call);
    const struct group_describe *from = &facts->describe.classic;
    size_t count = call->err ? 0 : from->member_count;
    if (!call->err && members_make(facts, from->state, count)) {
        bool is_foreign =
            from->protocol_type.size > 0 && !slice_equal_text(from->protocol_type, "consumer");
        if (is_foreign)
            facts->why.state = GROUP_WHY_FOREIGN;
        for (size_t i = 0; i < count; i++) {
            const struct group_member_description *member = &from->members[i];
            facts->member = (int)i;
            facts->why.members[i] = (struct group_why_member){.id = member->member_id,
                                                              .instance = member->instance_id,
                                                              .client = member->client_id,
                                                              .host = member->client_host};
            if (!is_foreign && member->assignment.size > 0)
                (void)wire_kafka_consumer_assignment(member->assignment, take_held, facts);
            if (!is_foreign && member->metadata.size > 0)
                (void)wire_kafka_consumer_subscription(member->metadata, take_held, facts);
        }
    }
    offsets_ask(facts);
}

static void consumer_is_described(struct broker_call *call)
{
    struct console_facts *facts = CONTAINER_OF(call, struct console_facts, describe.consumer.call);
    const struct group_beat_describe *from = &facts->describe.consumer;
    size_t count = call->err ? 0 : from->member_count;
    facts->why.modern = true;
    if (!call->err && members_make(facts, from->state, count))
        for (size_t i = 0; i < count; i++) {
            const struct group_beat_member *member = &from->members[i];
            facts->member = (int)i;
            facts->why.members[i] = (struct group_why_member){.id = member->member_id,
                                                              .instance = member->instance_id,
                                                              .client = member->client_id,
                                                              .host = member->client_host};
            for (size_t p = 0; p < member->assignment_count; p++)
                take_part(facts, &member->assignment[p]);
            for (size_t t = 0; t < member->topic_count; t++)
                take_held(facts, member->topics[t], -1);
        }
    offsets_ask(facts);
}

static void share_is_described(struct broker_call *call)
{
    struct console_facts *facts = CONTAINER_OF(call, struct console_facts, describe.share.call);
    const struct share_describe *from = &facts->describe.share;
    size_t count = call->err ? 0 : from->member_count;
    if (!call->err && members_make(facts, from->state, count))
        for (size_t i = 0; i < count; i++) {
            const struct share_member_view *member = &from->members[i];
            facts->member = (int)i;
            facts->why.members[i] = (struct group_why_member){
                .id = member->member_id, .client = member->client_id, .host = member->client_host};
            for (size_t p = 0; p < member->assignment.count; p++)
                take_part(facts, &member->assignment.items[p]);
            for (size_t t = 0; t < member->topic_count; t++)
                take_held(facts, member->topics[t], -1);
        }
    offsets_ask(facts);
}

/* Task N of a subtopology reads partition N of each of its topics. */
static void take_tasks(struct console_facts *facts, const struct streams_parts *tasks)
{
    const struct streams_topology *topology = &facts->describe.streams.topology;
    for (size_t i = 0; i < topology->count; i++) {
        const struct streams_subtopology *part = &topology->items[i];
        for (size_t n = 0; slice_equal(part->id, tasks->name) && n < tasks->partition_count; n++) {
            for (size_t t = 0; t < part->source_count; t++)
                take_held(facts, part->sources[t], tasks->partitions[n]);
            for (size_t t = 0; t < part->repartition_count; t++)
                take_held(facts, part->repartitions[t].name, tasks->partitions[n]);
        }
    }
}

static void streams_are_described(struct broker_call *call)
{
    struct console_facts *facts = CONTAINER_OF(call, struct console_facts, describe.streams.call);
    const struct streams_describe *from = &facts->describe.streams;
    size_t count = call->err ? 0 : from->member_count;
    facts->why.modern = true;
    if (!call->err && members_make(facts, from->state, count))
        for (size_t i = 0; i < count; i++) {
            const struct streams_member_view *member = &from->members[i];
            facts->member = (int)i;
            facts->why.members[i] = (struct group_why_member){
                .id = member->member_id, .client = member->client_id, .host = member->client_host};
            for (size_t t = 0; t < member->assigned[STREAMS_ACTIVE].count; t++)
                take_tasks(facts, &member->assigned[STREAMS_ACTIVE].items[t]);
        }
    for (size_t i = 0; count > 0 && i < from->topology.count; i++)
        for (size_t t = 0; t < from->topology.items[i].source_count; t++)
            take_held(facts, from->topology.items[i].sources[t], -1);
    offsets_ask(facts);
}

static void members_ask(struct console_facts *facts, const char *type)
{
    if (strcmp(type, "share") == 0) {
        facts->why.share = true;
        facts->describe.share =
            (struct share_describe){.call.done = share_is_described, .group_id = facts->group};
        facts->described = &facts->describe.share.arena;
        arena_init(facts->described, ARENA_SIZE_MAX);
        group_share_describe(facts->core, &facts->describe.share);
    } else if (strcmp(type, "streams") == 0) {
        facts->describe.streams =
            (struct streams_describe){.call.done = streams_are_described, .group_id = facts->group};
        facts->described = &facts->describe.streams.arena;
        arena_init(facts->described, ARENA_SIZE_MAX);
        group_streams_describe(facts->core, &facts->describe.streams);
    } else if (strcmp(type, "consumer") == 0) {
        facts->describe.consumer = (struct group_beat_describe){.call.done = consumer_is_described,
                                                                .group_id = facts->group};
        facts->described = &facts->describe.consumer.arena;
        arena_init(facts->described, ARENA_SIZE_MAX);
        group_beat_describe(facts->core, &facts->describe.consumer);
    } else {
        facts->describe.classic =
            (struct group_describe){.call.done = classic_is_described, .group_id = facts->group};
        facts->described = &facts->describe.classic.arena;
        arena_init(facts->described, ARENA_SIZE_MAX);
        group_describe(facts->core, &facts->describe.classic);
    }
}

static void groups_are_listed(struct broker_call *call)
{
    struct console_facts *facts = CONTAINER_OF(call, struct console_facts, list.call);
    const char *type = NULL;
    for (size_t i = 0; !call->err && i < facts->list.count; i++)
        if (slice_equal(facts->list.groups[i].group_id, facts->group))
            type = facts->list.groups[i].type;
    arena_deinit(&facts->list.arena);
    if (type) {
        members_ask(facts, type);
        return;
    }
    facts->why.state = call->err ? GROUP_WHY_LOADING : GROUP_WHY_MISSING;
    facts->done(facts);
}

/* --- committed offsets ------------------------------------------------------------------------ */

static int by_place(const void *a, const void *b)
{
    const struct group_why_partition *one = a, *other = b;
    int order = slice_compare(one->topic, other->topic);
    return order ? order
                 : (one->partition > other->partition) - (one->partition < other->partition);
}

/* Lists all partitions of subscribed topics, and other partitions that have a committed offset. */
static void partitions_list(struct console_facts *facts)
{
    struct group_why_facts *why = &facts->why;
    const struct topic *topic;
    size_t position = 0, count = 0;
    while ((topic = map_next(&facts->topics, &position)))
        count += topic->count;
    why->partitions = arena_alloc_array(&facts->arena, count, sizeof(*why->partitions));
    facts->failed |= !why->partitions;
    position = 0;
    while (why->partitions && (topic = map_next(&facts->topics, &position)))
        for (uint32_t i = 0; i < topic->count; i++) {
            topic->parts[i].subscribed = topic->is_subscribed;
            if (topic->is_subscribed || topic->parts[i].committed >= 0)
                why->partitions[why->partition_count++] = topic->parts[i];
        }
    if (why->partition_count > 1)
        qsort(why->partitions, why->partition_count, sizeof(*why->partitions), by_place);
}

static void take_committed(struct console_facts *facts, struct slice name, int32_t partition,
                           int64_t offset, int64_t lag)
{
    if (facts->is_later) {
        const struct group_why_partition place = {.topic = name, .partition = partition};
        struct group_why_partition *found = bsearch(
            &place, facts->why.partitions, facts->why.partition_count, sizeof(place), by_place);
        if (found) {
            found->committed_later = offset;
            found->told_lag_later = lag;
        }
        return;
    }
    const struct topic *topic = offset >= 0 ? topic_of(facts, name) : NULL;
    if (!topic || partition < 0 || (uint32_t)partition >= topic->count)
        return;
    topic->parts[partition].committed = offset;
    topic->parts[partition].told_lag = lag;
}

static void offsets_end(struct console_facts *facts)
{
    if (facts->is_later) {
        facts->done(facts);
        return;
    }
    partitions_list(facts);
    partition_next(facts);
}

/* The list of offsets is valid only during this callback. */
static void offsets_are_there(struct broker_call *call)
{
    struct console_facts *facts = CONTAINER_OF(call, struct console_facts, offsets.fetch.call);
    struct group_fetch *fetch = &facts->offsets.fetch;
    for (size_t i = 0; !call->err && i < fetch->offset_count; i++)
        take_committed(facts, fetch->offsets[i].topic, fetch->offsets[i].partition,
                       fetch->offsets[i].offset, -1);
    arena_deinit(&fetch->arena);
    offsets_end(facts);
}

static void starts_are_there(struct broker_call *call)
{
    struct console_facts *facts = CONTAINER_OF(call, struct console_facts, offsets.starts.call);
    struct share_start_call *starts = &facts->offsets.starts;
    for (size_t i = 0; !call->err && i < starts->part_count; i++) {
        const struct share_start *part = &starts->parts[i];
        const struct broker_topic *topic = broker_look_topic_with_id(facts->core, &part->topic_id);
        if (topic && !part->err)
            take_committed(facts, topic->name, part->index, part->start, part->lag);
    }
    arena_deinit(&starts->arena);
    offsets_end(facts);
}

static void offsets_ask(struct console_facts *facts)
{
    if (facts->why.share) {
        facts->offsets.starts = (struct share_start_call){
            .call.done = starts_are_there, .group_id = facts->group, .is_all = true};
        arena_init(&facts->offsets.starts.arena, ARENA_SIZE_MAX);
        queue_share_starts(facts->core, &facts->offsets.starts);
        return;
    }
    facts->offsets.fetch =
        (struct group_fetch){.call.done = offsets_are_there, .group_id = facts->group, .all = true};
    arena_init(&facts->offsets.fetch.arena, ARENA_SIZE_MAX);
    group_fetch(facts->core, &facts->offsets.fetch);
}

/* --- logs ------------------------------------------------------------------------------------- */

/* Returns the topic of the current partition, or NULL if it was deleted. */
static const struct broker_topic *topic_find(const struct console_facts *facts)
{
    const struct group_why_partition *p = &facts->why.partitions[facts->next];
    return broker_look_topic(facts->core, p->topic);
}

static void partition_end(struct console_facts *facts)
{
    facts->next++;
    partition_next(facts);
}

static void producers_are_known(struct broker_call *call)
{
    struct console_facts *facts = CONTAINER_OF(call, struct console_facts, producers.call);
    struct group_why_partition *p = &facts->why.partitions[facts->next];
    for (size_t i = 0; !call->err && i < facts->producers.count; i++) {
        const struct store_producer *producer = &facts->producers.producers[i];
        if (producer->transaction_first < 0 ||
            (p->open_producer >= 0 && producer->transaction_first >= p->open_offset))
            continue;
        p->open_producer = producer->producer_id;
        p->open_offset = producer->transaction_first;
        p->open_last_ms = producer->last_timestamp_ms;
    }
    if (!call->err)
        broker_producers_release(&facts->producers);
    partition_end(facts);
}

/* Looks for an open transaction that blocks consumers. It can be identified only if this node leads
 * the partition. */
static void open_ask(struct console_facts *facts)
{
    const struct group_why_partition *p = &facts->why.partitions[facts->next];
    const struct broker_topic *topic = p->stable < p->end ? topic_find(facts) : NULL;
    struct broker_partition *partition = topic ? broker_partition_at(topic, p->partition) : NULL;
    if (!partition) {
        partition_end(facts);
        return;
    }
    facts->producers = (struct broker_producers){.call.done = producers_are_known};
    broker_producers_describe(facts->core, partition, &facts->producers);
}

/* A batch that spans two chunks counts as a record: reporting lag by mistake is better than hiding
 * it. */
static bool has_record(const struct broker_read *read)
{
    struct batch_header header;
    for (unsigned i = 0; i < read->store.chunk_count; i++) {
        struct slice rest = buf_range_slice(read->store.chunks[i].bytes);
        while (rest.size > 0) {
            if (batch_header_read(rest, &header) || header.size > rest.size)
                return true;
            if (header.record_count > 0 && !(header.attributes & BATCH_CONTROL) &&
                batch_last_offset(&header) >= read->offset &&
                !broker_read_is_aborted(read, &header))
                return true;
            rest = slice_make(rest.data + header.size, rest.size - header.size);
        }
    }
    return false;
}

static void look_make(struct console_facts *facts, const struct broker_topic *topic,
                      void (*done)(struct broker_look *look))
{
    facts->look = (struct broker_look){.done = done,
                                       .topic = broker_topic_ref(topic),
                                       .partition = facts->why.partitions[facts->next].partition};
}

static void read_ask(struct console_facts *facts);

static void read_is_there(struct broker_look *look)
{
    struct console_facts *facts = CONTAINER_OF(look, struct console_facts, look);
    struct group_why_partition *p = &facts->why.partitions[facts->next];
    const struct broker_read *read = &look->read;
    broker_topic_unref(look->topic);
    if (look->err) {
        partition_end(facts);
        return;
    }
    int64_t next = MAX(read->store.offset_next, read->offset);
    bool has_any = facts->looked_count > LOOKED_COUNT_MAX || has_record(read);
    p->stable = MIN(read->last_stable, p->end);
    broker_read_release(&look->read);
    if (!has_any && next > facts->from && next < p->stable && ++facts->round < READ_ROUNDS_MAX) {
        facts->from = next;
        read_ask(facts);
        return;
    }
    p->barren = !has_any && facts->from < p->stable && facts->round < READ_ROUNDS_MAX;
    open_ask(facts);
}

static void read_ask(struct console_facts *facts)
{
    const struct broker_topic *topic = topic_find(facts);
    if (!topic) {
        partition_end(facts);
        return;
    }
    look_make(facts, topic, read_is_there);
    facts->look.read =
        (struct broker_read){.offset = facts->from,
                             .size_max = facts->looked_count > LOOKED_COUNT_MAX ? 1 : READ_SIZE,
                             .want_one = facts->looked_count <= LOOKED_COUNT_MAX,
                             .want_memory = true};
    broker_look_read(facts->core, &facts->look, 0);
}

static bool reads_committed(const struct console_facts *facts)
{
    struct group_settings settings;
    if (!facts->why.share)
        return true;
    group_settings_get(facts->core, facts->group, &settings);
    return group_settings_is_read_committed(&settings);
}

static void state_is_known(struct broker_look *look)
{
    struct console_facts *facts = CONTAINER_OF(look, struct console_facts, look);
    struct group_why_partition *p = &facts->why.partitions[facts->next];
    broker_topic_unref(look->topic);
    if (!look->err) {
        p->start = look->log_start;
        p->end = p->stable = look->end;
        facts->from = p->committed >= 0 ? p->committed : p->start;
        facts->round = 0;
    }
    if (look->err || facts->from < p->start || facts->from >= p->end || !reads_committed(facts)) {
        partition_end(facts);
        return;
    }
    facts->looked_count++;
    read_ask(facts);
}

static void transactions_are_listed(struct broker_call *call)
{
    struct console_facts *facts = CONTAINER_OF(call, struct console_facts, transactions.call);
    const struct transaction_list *list = &facts->transactions;
    for (size_t i = 0; i < facts->why.partition_count; i++) {
        struct group_why_partition *p = &facts->why.partitions[i];
        for (size_t t = 0; !call->err && p->open_producer >= 0 && t < list->count; t++)
            if (list->transactions[t].producer_id == p->open_producer)
                p->open_id = arena_copy(&facts->arena, list->transactions[t].id);
    }
    arena_deinit(&facts->transactions.arena);
    facts->done(facts);
}

static void logs_end(struct console_facts *facts)
{
    bool is_open = false;
    for (size_t i = 0; i < facts->why.partition_count; i++)
        is_open |= facts->why.partitions[i].open_producer >= 0;
    facts->why.now_ms = core_wall_ms(facts->core);
    if (!is_open) {
        facts->done(facts);
        return;
    }
    facts->transactions = (struct transaction_list){.call.done = transactions_are_listed};
    arena_init(&facts->transactions.arena, ARENA_SIZE_MAX);
    transaction_list(facts->core, &facts->transactions);
}

static void partition_next(struct console_facts *facts)
{
    for (; facts->next < facts->why.partition_count; facts->next++) {
        const struct group_why_partition *p = &facts->why.partitions[facts->next];
        const struct broker_topic *topic = p->exists && p->leader >= 0 ? topic_find(facts) : NULL;
        if (!topic)
            continue;
        look_make(facts, topic, state_is_known);
        broker_look_ends(facts->core, &facts->look);
        return;
    }
    logs_end(facts);
}

/* --- public functions ------------------------------------------------------------------------- */

void console_facts_gather(struct console_facts *facts)
{
    arena_init(&facts->arena, ARENA_SIZE_MAX);
    map_init(&facts->topics, core_random(facts->core));
    facts->why = (struct group_why_facts){.group = facts->group, .state = GROUP_WHY_MISSING};
    facts->list = (struct group_list){.call.done = groups_are_listed};
    arena_init(&facts->list.arena, ARENA_SIZE_MAX);
    group_list(facts->core, &facts->list);
}

void console_facts_look_again(struct console_facts *facts)
{
    for (size_t i = 0; i < facts->why.partition_count; i++) {
        struct group_why_partition *p = &facts->why.partitions[i];
        p->committed_later = p->committed;
        p->told_lag_later = p->told_lag;
    }
    facts->is_later = true;
    offsets_ask(facts);
}

void console_facts_deinit(struct console_facts *facts)
{
    if (facts->described)
        arena_deinit(facts->described);
    map_deinit(&facts->topics);
    arena_deinit(&facts->arena);
}
