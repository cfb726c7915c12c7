// Fills sys.groups and sys.lag from each group's offsets and from JetStream's consumers.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/routed.h"
#include "broker/tenant.h"
#include "cluster/groups.h"
#include "jetstream/report.h"
#include "lib/base/arena.h"
#include "lib/base/map.h"
#include "lib/base/shrinkable.h"
#include "lib/wire/kafka_consumer.h"
#include "ops/monitor/tables.h"
#include "sql/query/json.h"
#include "sql/query/steps.h"
#include "state/group/group.h"
#include "state/share/share.h"

#define ARENA_SIZE_MAX ((size_t)64 << 20)
#define STEP_PLACES    256 /* partitions queried at once */
#define STEP_CONSUMERS 128

/* A group's committed offset in one partition. */
struct place {
    struct slice topic;
    int32_t partition;
    int64_t committed; /* -1 without a commit */
};

struct subscribed {
    struct slice name;
    uint32_t partition_count;
    bool has_commit[] COUNTED_BY(partition_count); /* per partition */
};

enum view {
    GROUPS,
    PLACES,  /* a row for each partition that a group reads */
    LAGGING, /* the same, but only partitions with lag */
};

/* State of one fill of a table. */
struct walk {
    struct core *core;
    struct query_rows *rows;
    struct jetstream *jetstream;
    enum view view;
    struct group_list list;
    size_t group;
    struct cluster_groups remote; /* groups of other coordinators, listed after local ones */
    size_t remote_group;
    bool is_remote_begun; /* remote_begin() is running */
    bool is_remote_over;  /* the current remote group is finished */
    struct slice name;    /* the current group */
    struct slice type;    /* as shown in the table */
    struct slice state;
    struct group_describe describe;
    int64_t members;    /* -1 if unknown */
    struct arena arena; /* for places */
    struct map topics;  /* struct subscribed, by topic name */
    struct place *places;
    size_t place_count;
    size_t place;
    union {
        struct group_fetch fetch;
        struct share_start_call starts;
    } offsets;
    struct broker_routed_batch looks; /* end offset lookups in flight */
    size_t looked[STEP_PLACES];       /* their indexes in places */
    int64_t lag;                      /* the group's total so far */
    bool has_unknown;                 /* a leader did not respond */
};

static void group_next(struct walk *walk);
static void place_next(struct walk *walk);

static bool may_describe(const struct walk *walk, enum security_acl_resource resource,
                         struct slice name)
{
    return broker_authorizer_allows(walk->core, query_rows_caller(walk->rows), resource,
                                    SECURITY_ACL_DESCRIBE, name);
}

/* A negative number means unknown. */
static void add_number(struct query_rows *rows, int64_t number)
{
    if (number < 0)
        query_rows_add_unknown(rows);
    else
        query_rows_add_integer(rows, number);
}

static void add_group(const struct walk *walk, struct slice name, struct slice type,
                      struct slice state, int64_t lag)
{
    query_rows_add_name(walk->rows, name);
    query_rows_add_text(walk->rows, type);
    query_rows_add_text(walk->rows, state);
    add_number(walk->rows, walk->members);
    add_number(walk->rows, lag);
}

static void begin_group(struct walk *walk, struct slice name, struct slice type, struct slice state)
{
    walk->name = name;
    walk->type = slice_equal_text(type, "classic") ? SLICE_LITERAL("consumer") : type;
    walk->state = state;
    walk->lag = 0;
    walk->has_unknown = false;
    arena_init(&walk->arena, ARENA_SIZE_MAX);
    map_init(&walk->topics, core_random(walk->core));
}

static void add_lagging(const struct walk *walk, struct slice name, struct slice type,
                        const struct place *place, int64_t lag)
{
    if (lag <= 0)
        return;
    query_rows_add_text(walk->rows, type);
    query_rows_add_text(walk->rows, name);
    query_rows_add_text(walk->rows, place->topic);
    query_rows_add_integer(walk->rows, place->partition);
    query_rows_add_integer(walk->rows, lag);
    query_rows_add_integer(walk->rows, (int64_t)walk->place_count);
}

static void add_lag(const struct walk *walk, struct slice name, const struct place *place,
                    int64_t end, int64_t lag)
{
    query_rows_add_name(walk->rows, name);
    query_rows_add_name(walk->rows, place->topic);
    query_rows_add_integer(walk->rows, place->partition);
    add_number(walk->rows, place->committed);
    query_rows_add_integer(walk->rows, end);
    query_rows_add_integer(walk->rows, lag);
}

/* --- JetStream consumers ---------------------------------------------------------------------- */

static int64_t number_of(struct slice object, const char *name)
{
    int64_t number;
    return query_json_integer(query_json_member(object, name), &number) ? number : 0;
}

/* Appends the topic name of a stream, decoding %2E to '.'. */
static void add_topic(struct text *out, struct slice stream)
{
    for (size_t i = 0; i < stream.size; i++) {
        bool is_point = stream.size - i >= 3 && memcmp(stream.data + i, "%2E", 3) == 0;
        text_add(out, is_point ? SLICE_LITERAL(".") : slice_make(&stream.data[i], 1));
        i += is_point ? 2 : 0;
    }
}

static void add_consumer(struct walk *walk, struct slice stream, struct slice consumer)
{
    struct text scratch, topic, name;
    struct slice words = query_json_member(consumer, "name");
    text_init(&scratch);
    text_init(&topic);
    text_init(&name);
    add_topic(&topic, stream);
    text_add(&name, stream);
    text_add_text(&name, "/");
    text_add(&name, words.data ? slice_or_empty(query_json_text(words, &scratch)) : SLICE_NULL);
    int64_t waiting = number_of(consumer, "num_pending");
    int64_t lag = waiting + number_of(consumer, "num_ack_pending");
    struct arena arena;
    arena_init(&arena, 0);
    struct place place = {.topic = broker_tenant_topic(query_rows_caller(walk->rows)->principal,
                                                       text_slice(&topic), &arena),
                          .committed =
                              number_of(query_json_member(consumer, "ack_floor"), "stream_seq")};
    bool is_pushed = slice_equal_text(query_json_member(consumer, "push_bound"), "true");
    walk->members = number_of(consumer, "num_waiting") + is_pushed;
    if (may_describe(walk, SECURITY_ACL_TOPIC, place.topic)) {
        if (walk->view == LAGGING)
            add_lagging(walk, text_slice(&name), SLICE_LITERAL("jetstream"), &place, lag);
        else if (walk->view == PLACES)
            add_lag(walk, text_slice(&name), &place, place.committed + lag, lag);
        else
            add_group(walk, text_slice(&name), SLICE_LITERAL("jetstream"),
                      slice_text(walk->members ? "Stable" : "Empty"), lag);
    }
    arena_deinit(&arena);
    text_deinit(&scratch);
    text_deinit(&topic);
    text_deinit(&name);
}

static void walk_free(struct walk *walk)
{
    arena_deinit(&walk->list.arena);
    arena_deinit(&walk->remote.arena);
    free(walk->looks.list);
    free(walk);
}

struct consumers {
    struct walk *walk;
    struct text report;
    struct text scratch;
    struct slice streams;   /* the rest of the report's list, or null */
    struct slice stream;    /* the name of the current stream */
    struct slice consumers; /* the rest of its list, or null */
};

/* Returns the elements of an object's array, or a null slice. */
static struct slice elements_of(struct slice object, const char *name)
{
    struct slice list = query_json_member(object, name);
    return list.data && query_json_begin_array(&list) ? list : SLICE_NULL;
}

static bool consumer_next(void *state, struct core *core, struct query_rows *rows)
{
    struct consumers *at = state;
    struct slice element;
    if (at->consumers.data && query_json_next_element(&at->consumers, &element)) {
        add_consumer(at->walk, at->stream, element);
        return true;
    }
    if (at->streams.data && query_json_next_element(&at->streams, &element)) {
        struct slice name = query_json_member(element, "name");
        at->stream = name.data ? slice_or_empty(query_json_text(name, &at->scratch)) : SLICE_NULL;
        at->consumers = name.data ? elements_of(element, "consumer_detail") : SLICE_NULL;
        return true;
    }
    text_deinit(&at->report);
    text_deinit(&at->scratch);
    walk_free(at->walk);
    return false;
}

static void on_jetstream(void *arg, int status, struct slice report)
{
    struct consumers at = {.walk = arg};
    text_add_text(&at.report, "{");
    text_add(&at.report, report);
    struct slice account, accounts = elements_of(text_slice(&at.report), "account_details");
    if (accounts.data && query_json_next_element(&accounts, &account))
        at.streams = elements_of(account, "stream_detail");
    if (at.report.failed || !report.data)
        query_rows_fail(at.walk->rows);
    query_steps_run(at.walk->core, at.walk->rows,
                    &(struct query_steps_options){consumer_next, &at, sizeof(at), STEP_CONSUMERS});
}

/* Adds the consumers of the caller's account only; other accounts are hidden, as from clients. */
static void walk_end(struct walk *walk)
{
    const struct jetstream_report_options options = {
        .account = query_rows_caller(walk->rows)->principal->account,
        .accounts = true,
        .streams = true,
        .consumers = true,
        .is_brief = true,
        .is_everywhere = true,
        .limit = 1,
    };
    walk->place_count = 1; /* one partition per consumer */
    if (walk->jetstream)
        jetstream_report(walk->jetstream, &options, on_jetstream, walk);
    else
        on_jetstream(walk, 0, SLICE_LITERAL("}"));
}

/* --- committed offsets ------------------------------------------------------------------------ */

/* Most errors are ignored, since the group may have been deleted. Out of memory fails the query,
 * because the rows would be incomplete. */
static void check_call(const struct walk *walk, const struct broker_call *call)
{
    if (call->err == ERR_NO_MEMORY)
        query_rows_fail(walk->rows);
}

static void group_end(struct walk *walk)
{
    if (walk->view == GROUPS)
        add_group(walk, walk->name, walk->type, walk->state, walk->has_unknown ? -1 : walk->lag);
    map_deinit(&walk->topics);
    arena_deinit(&walk->arena);
    group_next(walk);
}

static void add_place(struct walk *walk, const struct place *place,
                      const struct broker_routed_call *look)
{
    int64_t lag = MAX(look->end - MAX(place->committed, look->log_start), (int64_t)0);
    walk->has_unknown |= look->err == ERR_MOVED;
    if (look->err)
        return;
    walk->lag += lag;
    if (walk->view == LAGGING)
        add_lagging(walk, walk->name, walk->type, place, lag);
    if (walk->view == PLACES)
        add_lag(walk, walk->name, place, look->end, lag);
}

static void on_end_offsets(struct broker_routed_batch *looks)
{
    struct walk *walk = CONTAINER_OF(looks, struct walk, looks);
    for (size_t i = 0; i < looks->count; i++) {
        struct broker_routed_call *look = &looks->list[i];
        add_place(walk, &walk->places[walk->looked[i]], look);
        broker_topic_unref(look->topic);
    }
    place_next(walk);
}

static void place_next(struct walk *walk)
{
    struct broker_routed_batch *looks = &walk->looks;
    size_t count_max = SHRINKABLE("monitor: partitions of a step", (size_t)STEP_PLACES, 1);
    looks->count = 0;
    for (; walk->place < walk->place_count && looks->count < count_max; walk->place++) {
        const struct place *place = &walk->places[walk->place];
        const struct broker_topic *topic =
            broker_topic_find(walk->core, BROKER_SCOPE_BOTH, place->topic);
        if (!topic || (uint32_t)place->partition >= topic->partition_count ||
            !may_describe(walk, SECURITY_ACL_TOPIC, place->topic))
            continue;
        walk->looked[looks->count] = walk->place;
        looks->list[looks->count++] = (struct broker_routed_call){.topic = broker_topic_ref(topic),
                                                                  .partition = place->partition};
    }
    if (looks->count > 0)
        broker_routed_all_ends(walk->core, looks);
    else
        group_end(walk);
}

/* Adds a topic to which the group subscribes. Its partitions have lag even before the group's first
 * commit in them. */
static void subscribe(struct walk *walk, const struct broker_topic *topic)
{
    if (!topic || map_get(&walk->topics, topic->name))
        return;
    struct subscribed *subscribed =
        arena_alloc_array(&walk->arena, 1, sizeof(*subscribed) + topic->partition_count);
    if (subscribed) {
        subscribed->name = arena_copy(&walk->arena, topic->name);
        subscribed->partition_count = topic->partition_count;
    }
    if (!subscribed || !subscribed->name.data ||
        !map_put(&walk->topics, subscribed->name, subscribed, NULL))
        query_rows_fail(walk->rows);
}

/* Adds a topic that a member's metadata names. Clients choose these names, so the topic must belong
 * to the group's account. */
static void subscribe_named(void *arg, struct slice name, int32_t partition)
{
    struct walk *walk = arg;
    if (name.data && broker_account_is_shared(walk->name, name))
        subscribe(walk, broker_topic_find(walk->core, BROKER_SCOPE_BOTH, name));
}

/* Allocates count places, plus one for each partition of the subscribed topics. */
static void places_alloc(struct walk *walk, size_t count)
{
    const struct subscribed *subscribed;
    size_t position = 0;
    while ((subscribed = map_next(&walk->topics, &position)))
        count += subscribed->partition_count;
    walk->places = arena_alloc_array(&walk->arena, count, sizeof(*walk->places));
    walk->place = walk->place_count = 0;
    if (!walk->places)
        query_rows_fail(walk->rows);
}

static void place_add(struct walk *walk, struct slice topic, int32_t partition, int64_t committed)
{
    struct slice copy = arena_copy(&walk->arena, topic);
    struct subscribed *subscribed = map_get(&walk->topics, topic);
    if (!copy.data || committed < 0)
        return;
    walk->places[walk->place_count++] = (struct place){copy, partition, committed};
    if (subscribed && (uint32_t)partition < subscribed->partition_count)
        subscribed->has_commit[partition] = true;
}

static void places_add_uncommitted(struct walk *walk)
{
    const struct subscribed *subscribed;
    size_t position = 0;
    while (walk->places && (subscribed = map_next(&walk->topics, &position)))
        for (uint32_t i = 0; i < subscribed->partition_count; i++)
            if (!subscribed->has_commit[i])
                walk->places[walk->place_count++] =
                    (struct place){subscribed->name, (int32_t)i, -1};
}

/* The list of offsets is valid only during this callback. */
static void on_offsets(struct broker_call *call)
{
    struct walk *walk = CONTAINER_OF(call, struct walk, offsets.fetch.call);
    struct group_fetch *fetch = &walk->offsets.fetch;
    size_t count = call->err ? 0 : fetch->offset_count;
    check_call(walk, call);
    places_alloc(walk, count);
    for (size_t i = 0; i < count && walk->places; i++)
        place_add(walk, fetch->offsets[i].topic, fetch->offsets[i].partition,
                  fetch->offsets[i].offset);
    if (!call->err)
        places_add_uncommitted(walk);
    arena_deinit(&fetch->arena);
    place_next(walk);
}

static void on_share_starts(struct broker_call *call)
{
    struct walk *walk = CONTAINER_OF(call, struct walk, offsets.starts.call);
    struct share_start_call *starts = &walk->offsets.starts;
    size_t count = call->err ? 0 : starts->part_count;
    check_call(walk, call);
    places_alloc(walk, count);
    for (size_t i = 0; i < count && walk->places; i++) {
        const struct share_start *part = &starts->parts[i];
        const struct broker_topic *topic =
            broker_topic_find_id(walk->core, BROKER_SCOPE_BOTH, &part->topic_id);
        if (topic && !part->err)
            place_add(walk, topic->name, part->index, part->start);
    }
    arena_deinit(&starts->arena);
    place_next(walk);
}

static void fetch_offsets(struct walk *walk)
{
    const struct group_listed *group = &walk->list.groups[walk->group++];
    if (group->kind == GROUP_KIND_SHARE) {
        walk->offsets.starts = (struct share_start_call){
            .call.done = on_share_starts, .group_id = group->group_id, .is_all = true};
        arena_init(&walk->offsets.starts.arena, ARENA_SIZE_MAX);
        share_describe_offsets(walk->core, &walk->offsets.starts);
        return;
    }
    walk->offsets.fetch =
        (struct group_fetch){.call.done = on_offsets, .group_id = group->group_id, .all = true};
    arena_init(&walk->offsets.fetch.arena, ARENA_SIZE_MAX);
    group_fetch(walk->core, &walk->offsets.fetch);
}

/* --- members ---------------------------------------------------------------------------------- */

static void subscribe_member(struct walk *walk, const struct group_member_description *member)
{
    if (slice_equal_text(walk->describe.protocol_type, "consumer")) {
        (void)wire_kafka_consumer_subscription(member->metadata, subscribe_named, walk);
        (void)wire_kafka_consumer_assignment(member->assignment, subscribe_named, walk);
    }
    for (size_t t = 0; t < member->topic_count; t++)
        subscribe(walk, broker_topic_find(walk->core, BROKER_SCOPE_BOTH, member->topics[t]));
    for (size_t p = 0; p < member->assigned.count; p++)
        subscribe(walk, broker_topic_find_id(walk->core, BROKER_SCOPE_BOTH,
                                             &member->assigned.items[p].topic));
}

static void group_is_described(struct broker_call *call)
{
    struct walk *walk = CONTAINER_OF(call, struct walk, describe.call);
    const struct group_describe *from = &walk->describe;
    walk->members = call->err ? 0 : (int64_t)from->member_count;
    for (int64_t i = 0; i < walk->members && from->kind != GROUP_KIND_SHARE; i++)
        subscribe_member(walk, &from->members[i]);
    for (size_t i = 0; walk->members > 0 && i < from->topology.count; i++) {
        const struct streams_subtopology *part = &from->topology.items[i];
        for (size_t t = 0; t < part->source_count; t++)
            subscribe(walk, broker_topic_find(walk->core, BROKER_SCOPE_BOTH, part->sources[t]));
        for (size_t t = 0; t < part->repartition_count; t++)
            subscribe(walk,
                      broker_topic_find(walk->core, BROKER_SCOPE_BOTH, part->repartitions[t].name));
    }
    arena_deinit(&walk->describe.arena);
    fetch_offsets(walk);
}

static void describe_members(struct walk *walk, const struct group_listed *group)
{
    begin_group(walk, group->group_id, slice_text(group->type), slice_text(group->state));
    walk->describe = (struct group_describe){
        .call.done = group_is_described, .group_id = group->group_id, .kind = group->kind};
    arena_init(&walk->describe.arena, ARENA_SIZE_MAX);
    group_describe(walk->core, &walk->describe);
}

/* --- groups of other nodes -------------------------------------------------------------------- */

static void remote_begin(struct walk *walk, const struct cluster_group *group)
{
    begin_group(walk, group->id, group->type, group->state);
    walk->members = group->member_count;
    walk->has_unknown = !group->has_places;
    for (const struct cluster_group_topic *topic = group->topics; topic; topic = topic->next)
        subscribe_named(walk, topic->name, -1);
    places_alloc(walk, group->place_count);
    for (size_t i = 0; i < group->place_count && walk->places; i++)
        place_add(walk, group->places[i].topic, group->places[i].partition,
                  group->places[i].committed);
    if (group->has_places)
        places_add_uncommitted(walk);
    place_next(walk);
}

static void on_remote_groups(struct cluster_groups *groups)
{
    struct walk *walk = CONTAINER_OF(groups, struct walk, remote);
    if (groups->fault.failed)
        query_rows_fail(walk->rows);
    else if (groups->fault.size > 0)
        query_rows_note(walk->rows, text_slice(&groups->fault));
    text_deinit(&groups->fault);
    group_next(walk);
}

/* Requests the other nodes' groups once, after the local groups are done. */
static bool remote_request(struct walk *walk)
{
    if (walk->remote.done)
        return false;
    walk->remote.done = on_remote_groups;
    arena_init(&walk->remote.arena, ARENA_SIZE_MAX);
    return broker_cluster_groups_list(walk->core, &walk->remote);
}

/* Iterates instead of recursing: groups without offsets finish inside remote_begin(), and a cluster
 * may have many. */
static void remote_next(struct walk *walk)
{
    walk->is_remote_over = true;
    if (walk->is_remote_begun)
        return;
    while (walk->is_remote_over && walk->remote_group < walk->remote.count) {
        const struct cluster_group *group = &walk->remote.list[walk->remote_group++];
        if (!may_describe(walk, SECURITY_ACL_GROUP, group->id))
            continue;
        walk->is_remote_over = false;
        walk->is_remote_begun = true;
        remote_begin(walk, group);
        walk->is_remote_begun = false;
    }
    if (walk->is_remote_over)
        walk_end(walk);
}

static void group_next(struct walk *walk)
{
    for (; walk->group < walk->list.count; walk->group++) {
        const struct group_listed *group = &walk->list.groups[walk->group];
        if (!may_describe(walk, SECURITY_ACL_GROUP, group->group_id))
            continue;
        describe_members(walk, group);
        return;
    }
    if (!remote_request(walk))
        remote_next(walk);
}

/* --- the tables ------------------------------------------------------------------------------- */

static void groups_are_listed(struct broker_call *call)
{
    struct walk *walk = CONTAINER_OF(call, struct walk, list.call);
    check_call(walk, call);
    if (call->err)
        walk->list.count = 0;
    group_next(walk);
}

static void start(const struct monitor_tables *tables, struct core *core, struct query_rows *rows,
                  enum view view)
{
    struct walk *walk = calloc(1, sizeof(*walk));
    struct broker_routed_call *list = calloc(STEP_PLACES, sizeof(*list));
    if (!walk || !list) {
        free(walk);
        free(list);
        query_rows_fail(rows);
        query_rows_end(rows);
        return;
    }
    *walk = (struct walk){.core = core,
                          .rows = rows,
                          .jetstream = tables->jetstream,
                          .view = view,
                          .looks = {.done = on_end_offsets, .list = list},
                          .list.call.done = groups_are_listed};
    arena_init(&walk->list.arena, ARENA_SIZE_MAX);
    group_list(core, &walk->list);
}

void monitor_tables_groups(void *arg, struct core *core, struct query_rows *rows)
{
    start(arg, core, rows, GROUPS);
}

void monitor_tables_lag(void *arg, struct core *core, struct query_rows *rows)
{
    start(arg, core, rows, PLACES);
}

void monitor_tables_lagging(void *arg, struct core *core, struct query_rows *rows)
{
    start(arg, core, rows, LAGGING);
}
