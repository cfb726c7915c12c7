// Collects a group's members, its committed offsets and the state of the logs it reads.
// SPDX-License-Identifier: Apache-2.0
#include "http/console/group_state.h"

#include <stdlib.h>

#include "lib/record/batch.h"
#include "lib/wire/kafka_consumer.h"

#define ARENA_SIZE_MAX    ((size_t)64 << 20)
#define READ_SIZE         ((size_t)64 << 10)
#define READ_ROUNDS_MAX   16
#define SCANNED_COUNT_MAX 64 /* maximum number of partitions whose records are read */

struct topic {
    struct slice name;
    bool is_subscribed;
    uint32_t count;
    struct group_why_partition *parts;
};

static void partition_next(struct console_group_state *info);
static void remote_fetch(struct console_group_state *info);

/* --- the group's partitions ------------------------------------------------------------------- */

static int32_t leader_of(struct console_group_state *info, const struct broker_topic *topic,
                         int32_t partition)
{
    struct broker_routed_nodes nodes;
    struct arena arena;
    arena_init(&arena, 0);
    bool is_there = broker_routed_nodes(info->core, topic, partition, &arena, &nodes);
    arena_deinit(&arena);
    return is_there ? nodes.leader : -1;
}

static struct topic *topic_add(struct console_group_state *info, struct slice name)
{
    const struct broker_topic *found = broker_topic_find(info->core, BROKER_SCOPE_BOTH, name);
    struct topic *topic = arena_alloc_array(&info->arena, 1, sizeof(*topic));
    if (!topic)
        return NULL;
    topic->name = arena_copy(&info->arena, name);
    topic->count = found ? found->partition_count : 1;
    topic->parts = arena_alloc_array(&info->arena, topic->count, sizeof(*topic->parts));
    if (!topic->name.data || !topic->parts || !map_put(&info->topics, topic->name, topic, NULL))
        return NULL;
    for (uint32_t i = 0; i < topic->count; i++) {
        struct group_why_partition *part = &topic->parts[i];
        *part = membership_why_partition(topic->name, found ? (int32_t)i : -1);
        part->exists = found != NULL;
        part->leader = found ? leader_of(info, found, (int32_t)i) : -1;
        part->shared = info->why.share;
    }
    return topic;
}

/* Returns NULL if the caller may not describe the topic, or if out of memory. */
static struct topic *topic_of(struct console_group_state *info, struct slice name)
{
    struct topic *topic = map_get(&info->topics, name);
    if (topic || !broker_authorizer_allows(info->core, &info->caller, SECURITY_ACL_TOPIC,
                                           SECURITY_ACL_DESCRIBE, name))
        return topic;
    topic = topic_add(info, name);
    info->failed |= !topic;
    return topic;
}

/* Records an assigned partition, or only a subscription to the topic if partition is -1. */
static void add_assignment(void *arg, struct slice name, int32_t partition)
{
    struct console_group_state *info = arg;
    struct topic *topic = topic_of(info, name);
    if (!topic)
        return;
    topic->is_subscribed = true;
    if (partition < 0 || (uint32_t)partition >= topic->count)
        return;
    info->why.members[info->member].partition_count++;
    if (topic->parts[partition].member < 0)
        topic->parts[partition].member = info->member;
}

static void take_part(struct console_group_state *info, const struct group_part *part)
{
    const struct broker_topic *topic =
        broker_topic_find_id(info->core, BROKER_SCOPE_BOTH, &part->topic);
    if (topic)
        add_assignment(info, topic->name, part->index);
}

/* --- members ---------------------------------------------------------------------------------- */

static bool members_alloc(struct console_group_state *info, struct slice state, size_t count)
{
    info->why.state = membership_why_state(state);
    info->why.member_count = count;
    info->why.members = arena_alloc_array(&info->arena, count, sizeof(*info->why.members));
    info->failed |= !info->why.members;
    return info->why.members != NULL;
}

static void offsets_fetch(struct console_group_state *info);

/* Task N of a subtopology reads partition N of each of its topics. */
static void take_tasks(struct console_group_state *info, const struct streams_parts *tasks)
{
    const struct streams_topology *topology = &info->describe.topology;
    for (size_t i = 0; i < topology->count; i++) {
        const struct streams_subtopology *part = &topology->items[i];
        for (size_t n = 0; slice_equal(part->id, tasks->name) && n < tasks->partition_count; n++) {
            for (size_t t = 0; t < part->source_count; t++)
                add_assignment(info, part->sources[t], tasks->partitions[n]);
            for (size_t t = 0; t < part->repartition_count; t++)
                add_assignment(info, part->repartitions[t].name, tasks->partitions[n]);
        }
    }
}

static void take_member(struct console_group_state *info,
                        const struct group_member_description *member, bool is_foreign)
{
    info->why.members[info->member] = (struct group_why_member){.id = member->member_id,
                                                                .instance = member->instance_id,
                                                                .client = member->client_id,
                                                                .host = member->client_host};
    if (!is_foreign && member->assignment.size > 0)
        (void)wire_kafka_consumer_assignment(member->assignment, add_assignment, info);
    if (!is_foreign && member->metadata.size > 0)
        (void)wire_kafka_consumer_subscription(member->metadata, add_assignment, info);
    for (size_t p = 0; p < member->assigned.count; p++)
        take_part(info, &member->assigned.items[p]);
    for (size_t t = 0; t < member->topic_count; t++)
        add_assignment(info, member->topics[t], -1);
    for (size_t t = 0; member->streams && t < member->streams->assigned[STREAMS_ACTIVE].count; t++)
        take_tasks(info, &member->streams->assigned[STREAMS_ACTIVE].items[t]);
}

static void group_is_described(struct broker_call *call)
{
    struct console_group_state *info =
        CONTAINER_OF(call, struct console_group_state, describe.call);
    const struct group_describe *from = &info->describe;
    size_t count = call->err ? 0 : from->member_count;
    if (!call->err && members_alloc(info, slice_text(from->state), count)) {
        bool is_foreign =
            from->protocol_type.size > 0 && !slice_equal_text(from->protocol_type, "consumer");
        if (is_foreign)
            info->why.state = GROUP_WHY_FOREIGN;
        for (size_t i = 0; i < count; i++) {
            info->member = (int)i;
            take_member(info, &from->members[i], is_foreign);
        }
    }
    for (size_t i = 0; count > 0 && i < from->topology.count; i++)
        for (size_t t = 0; t < from->topology.items[i].source_count; t++)
            add_assignment(info, from->topology.items[i].sources[t], -1);
    offsets_fetch(info);
}

static void members_describe(struct console_group_state *info, enum group_kind kind)
{
    info->why.share = kind == GROUP_KIND_SHARE;
    info->why.modern = kind == GROUP_KIND_CONSUMER || kind == GROUP_KIND_STREAMS;
    info->describe = (struct group_describe){
        .call.done = group_is_described, .group_id = info->group, .kind = kind};
    info->described = &info->describe.arena;
    arena_init(info->described, ARENA_SIZE_MAX);
    group_describe(info->core, &info->describe);
}

static void groups_are_listed(struct broker_call *call)
{
    struct console_group_state *info = CONTAINER_OF(call, struct console_group_state, list.call);
    struct group_listed found = {.type = NULL};
    for (size_t i = 0; !call->err && i < info->list.count; i++)
        if (slice_equal(info->list.groups[i].group_id, info->group))
            found = info->list.groups[i];
    arena_deinit(&info->list.arena);
    if (found.type) {
        members_describe(info, found.kind);
        return;
    }
    info->why.state = call->err ? GROUP_WHY_LOADING : GROUP_WHY_MISSING;
    if (info->group.data && broker_cluster_is_on(info->core))
        remote_fetch(info);
    else
        info->done(info);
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
static void partitions_list(struct console_group_state *info)
{
    struct group_why_facts *why = &info->why;
    const struct topic *topic;
    size_t position = 0, count = 0;
    while ((topic = map_next(&info->topics, &position)))
        count += topic->count;
    why->partitions = arena_alloc_array(&info->arena, count, sizeof(*why->partitions));
    info->failed |= !why->partitions;
    position = 0;
    while (why->partitions && (topic = map_next(&info->topics, &position)))
        for (uint32_t i = 0; i < topic->count; i++) {
            topic->parts[i].subscribed = topic->is_subscribed;
            if (topic->is_subscribed || topic->parts[i].committed >= 0)
                why->partitions[why->partition_count++] = topic->parts[i];
        }
    if (why->partition_count > 1)
        qsort(why->partitions, why->partition_count, sizeof(*why->partitions), by_place);
}

static void take_committed(struct console_group_state *info, struct slice name, int32_t partition,
                           int64_t offset, int64_t lag)
{
    if (info->is_polling) {
        const struct group_why_partition place = {.topic = name, .partition = partition};
        struct group_why_partition *found = bsearch(
            &place, info->why.partitions, info->why.partition_count, sizeof(place), by_place);
        if (found) {
            found->committed_later = offset;
            found->told_lag_later = lag;
        }
        return;
    }
    const struct topic *topic = offset >= 0 ? topic_of(info, name) : NULL;
    if (!topic || partition < 0 || (uint32_t)partition >= topic->count)
        return;
    topic->parts[partition].committed = offset;
    topic->parts[partition].told_lag = lag;
}

static void offsets_end(struct console_group_state *info)
{
    if (info->is_polling) {
        info->done(info);
        return;
    }
    partitions_list(info);
    partition_next(info);
}

/* The list of offsets is valid only during this callback. */
static void on_offsets(struct broker_call *call)
{
    struct console_group_state *info =
        CONTAINER_OF(call, struct console_group_state, offsets.fetch.call);
    struct group_fetch *fetch = &info->offsets.fetch;
    for (size_t i = 0; !call->err && i < fetch->offset_count; i++)
        take_committed(info, fetch->offsets[i].topic, fetch->offsets[i].partition,
                       fetch->offsets[i].offset, -1);
    arena_deinit(&fetch->arena);
    offsets_end(info);
}

static void on_share_starts(struct broker_call *call)
{
    struct console_group_state *info =
        CONTAINER_OF(call, struct console_group_state, offsets.starts.call);
    struct share_start_call *starts = &info->offsets.starts;
    for (size_t i = 0; !call->err && i < starts->part_count; i++) {
        const struct share_start *part = &starts->parts[i];
        const struct broker_topic *topic =
            broker_topic_find_id(info->core, BROKER_SCOPE_BOTH, &part->topic_id);
        if (topic && !part->err)
            take_committed(info, topic->name, part->index, part->start, part->lag);
    }
    arena_deinit(&starts->arena);
    offsets_end(info);
}

static void offsets_fetch(struct console_group_state *info)
{
    if (info->why.share) {
        info->offsets.starts = (struct share_start_call){
            .call.done = on_share_starts, .group_id = info->group, .is_all = true};
        arena_init(&info->offsets.starts.arena, ARENA_SIZE_MAX);
        share_describe_offsets(info->core, &info->offsets.starts);
        return;
    }
    info->offsets.fetch =
        (struct group_fetch){.call.done = on_offsets, .group_id = info->group, .all = true};
    arena_init(&info->offsets.fetch.arena, ARENA_SIZE_MAX);
    group_fetch(info->core, &info->offsets.fetch);
}

/* --- a group that another node coordinates ---------------------------------------------------- */

static struct slice name_copy(struct console_group_state *info, struct slice name)
{
    struct slice copy = name.data ? arena_copy(&info->arena, name) : SLICE_NULL;
    info->failed |= name.data && !copy.data;
    return copy;
}

static void remote_members_take(struct console_group_state *info, const struct cluster_group *group)
{
    size_t count = group->members ? (size_t)group->member_count : 0;
    info->why.share = slice_equal_text(group->type, "share");
    info->why.modern = !info->why.share && !slice_equal_text(group->type, "classic");
    if (!members_alloc(info, group->state, count))
        return;
    if (group->is_foreign)
        info->why.state = GROUP_WHY_FOREIGN;
    for (const struct cluster_group_topic *topic = group->topics; topic; topic = topic->next)
        add_assignment(info, topic->name, -1);
    for (size_t i = 0; i < count; i++) {
        const struct cluster_group_member *from = &group->members[i];
        info->member = (int)i;
        info->why.members[i] =
            (struct group_why_member){.id = name_copy(info, from->id),
                                      .instance = name_copy(info, from->instance),
                                      .client = name_copy(info, from->client),
                                      .host = name_copy(info, from->host)};
        for (const struct cluster_group_assigned *each = from->assigned; each; each = each->next)
            add_assignment(info, each->topic, each->partition);
    }
}

static void on_remote_group(struct cluster_groups *remote)
{
    struct console_group_state *info = CONTAINER_OF(remote, struct console_group_state, remote);
    const struct cluster_group *group = remote->count > 0 ? remote->list : NULL;
    bool is_whole = group && group->member_count >= 0 && group->has_places && !remote->fault.failed;
    info->failed |= remote->fault.failed;
    if (is_whole && !info->is_polling)
        remote_members_take(info, group);
    else if (!info->is_polling && (group || remote->fault.size > 0))
        info->why.state = GROUP_WHY_LOADING;
    for (size_t i = 0; is_whole && i < group->place_count; i++)
        take_committed(info, group->places[i].topic, group->places[i].partition,
                       group->places[i].committed, group->places[i].lag);
    text_deinit(&remote->fault);
    arena_deinit(&remote->arena);
    if (is_whole)
        offsets_end(info);
    else
        info->done(info);
}

static void remote_fetch(struct console_group_state *info)
{
    info->remote = (struct cluster_groups){.done = on_remote_group, .only = info->group};
    arena_init(&info->remote.arena, ARENA_SIZE_MAX);
    bool is_member = broker_cluster_groups_list(info->core, &info->remote);
    CHECK(is_member);
}

/* --- logs ------------------------------------------------------------------------------------- */

/* Returns the topic of the current partition, or NULL if it was deleted. */
static const struct broker_topic *topic_find(const struct console_group_state *info)
{
    const struct group_why_partition *p = &info->why.partitions[info->next];
    return broker_topic_find(info->core, BROKER_SCOPE_BOTH, p->topic);
}

static void partition_end(struct console_group_state *info)
{
    info->next++;
    partition_next(info);
}

static void on_producers(struct broker_call *call)
{
    struct console_group_state *info =
        CONTAINER_OF(call, struct console_group_state, producers.call);
    struct group_why_partition *p = &info->why.partitions[info->next];
    for (size_t i = 0; !call->err && i < info->producers.count; i++) {
        const struct store_producer *producer = &info->producers.producers[i];
        if (producer->transaction_first < 0 ||
            (p->open_producer >= 0 && producer->transaction_first >= p->open_offset))
            continue;
        p->open_producer = producer->producer_id;
        p->open_offset = producer->transaction_first;
        p->open_last_ms = producer->last_timestamp_ms;
    }
    if (!call->err)
        broker_producers_release(&info->producers);
    partition_end(info);
}

/* Looks for an open transaction that blocks consumers. It can be identified only if this node leads
 * the partition. */
static void open_transaction_find(struct console_group_state *info)
{
    const struct group_why_partition *p = &info->why.partitions[info->next];
    const struct broker_topic *topic = p->stable < p->end ? topic_find(info) : NULL;
    struct broker_partition *partition = topic ? broker_partition_at(topic, p->partition) : NULL;
    if (!partition) {
        partition_end(info);
        return;
    }
    info->producers = (struct broker_producers){.call.done = on_producers};
    broker_producers_describe(info->core, partition, &info->producers);
}

/* Returns whether the read contains a record that a consumer would receive. A batch that spans two
 * chunks counts as such a record, because reporting lag by mistake is better than hiding it. */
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

static void read_init(struct console_group_state *info, const struct broker_topic *topic,
                      void (*done)(struct broker_routed_call *look))
{
    info->look =
        (struct broker_routed_call){.done = done,
                                    .topic = broker_topic_ref(topic),
                                    .partition = info->why.partitions[info->next].partition};
}

static void read_start(struct console_group_state *info);

static void on_read(struct broker_routed_call *look)
{
    struct console_group_state *info = CONTAINER_OF(look, struct console_group_state, look);
    struct group_why_partition *p = &info->why.partitions[info->next];
    const struct broker_read *read = &look->read;
    broker_topic_unref(look->topic);
    if (look->err) {
        partition_end(info);
        return;
    }
    int64_t next = MAX(read->store.offset_next, read->offset);
    bool has_any = info->scanned_count > SCANNED_COUNT_MAX || has_record(read);
    p->stable = MIN(read->last_stable, p->end);
    broker_read_release(&look->read);
    if (!has_any && next > info->from && next < p->stable && ++info->round < READ_ROUNDS_MAX) {
        info->from = next;
        read_start(info);
        return;
    }
    p->barren = !has_any && info->from < p->stable && info->round < READ_ROUNDS_MAX;
    open_transaction_find(info);
}

static void read_start(struct console_group_state *info)
{
    const struct broker_topic *topic = topic_find(info);
    if (!topic) {
        partition_end(info);
        return;
    }
    read_init(info, topic, on_read);
    info->look.read =
        (struct broker_read){.offset = info->from,
                             .size_max = info->scanned_count > SCANNED_COUNT_MAX ? 1 : READ_SIZE,
                             .want_one = info->scanned_count <= SCANNED_COUNT_MAX,
                             .want_memory = true};
    broker_routed_read(info->core, &info->look, 0);
}

static bool reads_committed(const struct console_group_state *info)
{
    struct group_settings settings;
    if (!info->why.share)
        return true;
    group_settings_get(info->core, info->group, &settings);
    return group_settings_is_read_committed(&settings);
}

static void on_log_ends(struct broker_routed_call *look)
{
    struct console_group_state *info = CONTAINER_OF(look, struct console_group_state, look);
    struct group_why_partition *p = &info->why.partitions[info->next];
    broker_topic_unref(look->topic);
    if (!look->err) {
        p->start = look->log_start;
        p->end = p->stable = look->end;
        info->from = p->committed >= 0 ? p->committed : p->start;
        info->round = 0;
    }
    if (look->err || info->from < p->start || info->from >= p->end || !reads_committed(info)) {
        partition_end(info);
        return;
    }
    info->scanned_count++;
    read_start(info);
}

static void transactions_are_listed(struct broker_call *call)
{
    struct console_group_state *info =
        CONTAINER_OF(call, struct console_group_state, transactions.call);
    const struct transaction_list *list = &info->transactions;
    for (size_t i = 0; i < info->why.partition_count; i++) {
        struct group_why_partition *p = &info->why.partitions[i];
        for (size_t t = 0; !call->err && p->open_producer >= 0 && t < list->count; t++)
            if (list->transactions[t].producer_id == p->open_producer)
                p->open_id = arena_copy(&info->arena, list->transactions[t].id);
    }
    arena_deinit(&info->transactions.arena);
    info->done(info);
}

static void logs_end(struct console_group_state *info)
{
    bool is_open = false;
    for (size_t i = 0; i < info->why.partition_count; i++)
        is_open |= info->why.partitions[i].open_producer >= 0;
    info->why.now_ms = core_wall_ms(info->core);
    if (!is_open) {
        info->done(info);
        return;
    }
    info->transactions = (struct transaction_list){.call.done = transactions_are_listed};
    arena_init(&info->transactions.arena, ARENA_SIZE_MAX);
    transaction_list(info->core, &info->transactions);
}

static void partition_next(struct console_group_state *info)
{
    for (; info->next < info->why.partition_count; info->next++) {
        const struct group_why_partition *p = &info->why.partitions[info->next];
        const struct broker_topic *topic = p->exists && p->leader >= 0 ? topic_find(info) : NULL;
        if (!topic)
            continue;
        read_init(info, topic, on_log_ends);
        broker_routed_ends(info->core, &info->look);
        return;
    }
    logs_end(info);
}

/* --- public functions ------------------------------------------------------------------------- */

void console_group_state_collect(struct console_group_state *info)
{
    arena_init(&info->arena, ARENA_SIZE_MAX);
    map_init(&info->topics, core_random(info->core));
    info->why = (struct group_why_facts){.group = info->group, .state = GROUP_WHY_MISSING};
    info->list = (struct group_list){.call.done = groups_are_listed};
    arena_init(&info->list.arena, ARENA_SIZE_MAX);
    group_list(info->core, &info->list);
}

void console_group_state_poll(struct console_group_state *info)
{
    for (size_t i = 0; i < info->why.partition_count; i++) {
        struct group_why_partition *p = &info->why.partitions[i];
        p->committed_later = p->committed;
        p->told_lag_later = p->told_lag;
    }
    info->is_polling = true;
    if (info->remote.done)
        remote_fetch(info);
    else
        offsets_fetch(info);
}

void console_group_state_deinit(struct console_group_state *info)
{
    if (info->described)
        arena_deinit(info->described);
    map_deinit(&info->topics);
    arena_deinit(&info->arena);
}
