// Asks partition after partition and group after group, and writes what dashboards read.
// SPDX-License-Identifier: Apache-2.0
#include "http/admin/topics.h"

#include <inttypes.h>
#include <stdlib.h>

#include "broker/account.h"
#include "broker/query_names.h"
#include "broker/routed.h"
#include "broker/usage.h"
#include "lib/base/exposition.h"
#include "lib/base/shrinkable.h"
#include "state/group/group.h"

#define GROUP_ARENA_SIZE_MAX ((size_t)64 << 20)
#define STEP_OFFSETS         256 /* end offsets that are requested at once */
#define STEP_TOPICS          SHRINKABLE("admin: topics of a step", 128, 1)

enum family {
#define FAMILY(name, ...) FAMILY_##name,
#include "http/admin/topics.def"
#undef FAMILY
    FAMILY_COUNT
};

static const char *const family_names[FAMILY_COUNT][ADMIN_TOPICS_NAMES] = {
#define FAMILY(name, leat, kafka, redpanda, help) {leat, kafka, redpanda},
#include "http/admin/topics.def"
#undef FAMILY
};

static const char *const family_helps[FAMILY_COUNT] = {
#define FAMILY(name, leat, kafka, redpanda, help) help,
#include "http/admin/topics.def"
#undef FAMILY
};

/* The first five fields cover the local topics and the whole cluster. */
struct totals {
    uint64_t topics;
    uint64_t partitions;
    uint64_t offline;
    uint64_t under_replicated;
    uint64_t under_min;
    uint64_t replicas_here;
    uint64_t led_here;
    uint64_t under_replicated_here;
};

/* A leader that has not responded during this report. */
struct silent_leader {
    struct silent_leader *next;
    int32_t id;
};

/* A report under way. */
struct report {
    struct core *core;
    enum admin_topics_names names;
    admin_topics_fn fn;
    void *arg;
    struct text texts[FAMILY_COUNT];
    int64_t sums[FAMILY_COUNT]; /* unless is_whole: of the partitions of the current topic */
    bool has_sum[FAMILY_COUNT];
    struct totals totals;
    bool has_leaderless;
    bool is_whole; /* a line for each partition */
    bool failed;
    struct core_task task; /* continues after a step of topics that other nodes lead */

    const struct broker_topic *topic; /* a reference; the one being asked */
    size_t in_sync_min;               /* of that topic */
    int32_t partition;
    struct broker_partition_state state;
    struct broker_usage_call usage;
    struct broker_usage used; /* of the topic that is being asked */

    struct group_list list;
    size_t group;
    struct group_describe describe;
    struct group_fetch fetch;
    struct arena arena; /* of offsets */
    struct group_offset *offsets;
    size_t offset_count;
    size_t offset;
    struct broker_routed_batch ends;
    size_t end_offsets[STEP_OFFSETS]; /* the index in offsets of each call in ends */
    struct silent_leader *silent;     /* in the arena of list */
    struct slice summed_topic;        /* of the offsets so far; null: none */
    bool is_topic_partial;            /* an end offset is unknown, so a sum of lag would be wrong */
    bool is_group_partial;
    int64_t sum_committed;
    int64_t sum_lag;
    int64_t topic_count; /* of the group that is being asked, as the next two */
    int64_t lag_all;
    int64_t lag_max;
    int64_t message_count; /* of the topic that is being asked */
};

static void topic_next(struct report *report);
static void group_next(struct report *report);
static void offset_next(struct report *report);

static void add_label(struct text *out, const char *name, struct slice value)
{
    text_add_format(out, "%s=", name);
    exposition_label(out, value);
}

struct labels {
    struct slice group; /* null: none */
    struct slice topic; /* null: none */
    int32_t partition;  /* -1: none */
};

/* Of a group that belongs to another account than $G. */
static void add_account(struct text *out, struct slice group)
{
    uint8_t memory[BROKER_ACCOUNT_PREFIX_SIZE_MAX];
    group.size = MIN(group.size, sizeof(memory)); /* no account's name is longer */
    struct slice account = broker_account_of(group, memory);
    if (!account.data)
        return;
    text_add_text(out, ",");
    add_label(out, "account", account);
}

static void add_line(struct report *report, enum family family, const struct labels *labels,
                     int64_t value)
{
    static const char *const names[ADMIN_TOPICS_NAMES][3] = {
        [ADMIN_TOPICS_LEAT] = {"group", "topic", "partition"},
        [ADMIN_TOPICS_KAFKA] = {"consumergroup", "topic", "partition"},
        [ADMIN_TOPICS_REDPANDA] = {"redpanda_group", "redpanda_topic", "redpanda_partition"},
    };
    const char *name = family_names[family][report->names];
    struct text *out = &report->texts[family];
    if (!name[0])
        return;
    if (!report->is_whole && labels->partition >= 0) {
        report->sums[family] += value;
        report->has_sum[family] = family != FAMILY_LEADER;
        return;
    }
    text_add_format(out, "%s{", name);
    if (labels->group.data)
        add_label(out, names[report->names][0], broker_account_id_plain(labels->group));
    if (labels->group.data)
        add_account(out, labels->group);
    if (labels->group.data && labels->topic.data)
        text_add_text(out, ",");
    if (labels->topic.data && report->names == ADMIN_TOPICS_REDPANDA)
        text_add_text(out, "redpanda_namespace=\"kafka\",");
    if (labels->topic.data)
        add_label(out, names[report->names][1], labels->topic);
    if (labels->partition >= 0)
        text_add_format(out, ",%s=\"%d\"", names[report->names][2], labels->partition);
    if (report->names == ADMIN_TOPICS_REDPANDA &&
        (family == FAMILY_BYTES_IN || family == FAMILY_BYTES_OUT))
        text_add_format(out, ",redpanda_request=\"%s\"",
                        family == FAMILY_BYTES_IN ? "produce" : "consume");
    text_add_format(out, "} %" PRId64 "\n", value);
}

/* The sums keep the names of their families, so that queries with sum() work at any size. */
static void add_partition_sums(struct report *report, const struct labels *labels)
{
    for (size_t i = 0; !report->is_whole && i < FAMILY_COUNT; i++) {
        if (report->has_sum[i])
            add_line(report, (enum family)i, labels, report->sums[i]);
        report->sums[i] = 0;
        report->has_sum[i] = false;
    }
}

/* --- the end ---------------------------------------------------------------------------------- */

static void add_totals(const struct report *report, struct text *out)
{
    const struct totals *totals = &report->totals;
    exposition_gauge(out, "leat_metrics_by_partition",
                     "1: each partition has its own series. 0: there are too many partitions, and "
                     "their series are sums by topic.",
                     report->is_whole);
    if (report->names == ADMIN_TOPICS_LEAT) {
        exposition_gauge(out, "leat_topics", "Topics.", totals->topics);
        exposition_gauge(out, "leat_partitions", "Partitions of all topics.", totals->partitions);
        exposition_gauge(out, "leat_partitions_offline",
                         "Partitions that cannot be written or read.", totals->offline);
        exposition_gauge(out, "leat_partitions_under_replicated",
                         "Partitions with replicas that are not in sync.",
                         totals->under_replicated);
        exposition_gauge(out, "leat_partitions_under_min_isr",
                         "Partitions that have a leader, but fewer in-sync replicas than "
                         "min.insync.replicas.",
                         totals->under_min);
        exposition_gauge(out, "leat_groups", "Consumer groups that this node coordinates.",
                         report->list.count);
        return;
    }
    if (report->names == ADMIN_TOPICS_REDPANDA) {
        exposition_gauge(out, "redpanda_cluster_topics", "Topics.", totals->topics);
        exposition_gauge(out, "redpanda_cluster_partitions", "Partitions of all topics.",
                         totals->partitions);
        exposition_gauge(out, "redpanda_cluster_unavailable_partitions",
                         "Partitions that cannot be written or read.", totals->offline);
        return;
    }
    exposition_gauge(out, "kafka_server_replicamanager_partitioncount", "Partitions of the broker.",
                     totals->replicas_here);
    exposition_gauge(out, "kafka_server_replicamanager_leadercount",
                     "Partitions that the broker leads.", totals->led_here);
    exposition_gauge(
        out, "kafka_server_replicamanager_underreplicatedpartitions",
        "Partitions with replicas that are not in sync; each is counted by one broker.",
        totals->under_replicated_here);
    exposition_gauge(out, "kafka_controller_kafkacontroller_offlinepartitionscount",
                     "Partitions without a leader.", totals->offline);
    exposition_counter(out, "kafka_controller_controllerstats_uncleanleaderelections_total",
                       "Unclean leader elections.", 0);
}

static bool is_counter(const char *name)
{
    static const char end[] = "_total";
    size_t size = strlen(name);
    return size > strlen(end) && strcmp(name + size - strlen(end), end) == 0;
}

static void report_end(struct report *report)
{
    const char *before = "";
    struct text text;
    text_init(&text);
    add_totals(report, &text);
    for (size_t i = 0; i < FAMILY_COUNT; i++) {
        struct text *family = &report->texts[i];
        const char *name = family_names[i][report->names];
        if (family->size > 0 && strcmp(name, before) != 0)
            exposition_family(&text, name, is_counter(name) ? "counter" : "gauge", family_helps[i]);
        before = name;
        text_add(&text, text_slice(family));
        text.failed |= family->failed;
        text_deinit(family);
    }
    text.failed |= report->failed;
    arena_deinit(&report->list.arena);
    free(report->ends.list);
    report->fn(report->arg, &text);
    free(report);
}

/* --- groups ----------------------------------------------------------------------------------- */

/* What the group has in one topic. */
static void add_sums(struct report *report)
{
    struct labels labels = {report->list.groups[report->group].group_id, report->summed_topic, -1};
    if (!report->summed_topic.data)
        return;
    add_partition_sums(report, &labels);
    add_line(report, FAMILY_COMMITTED_SUM, &labels, report->sum_committed);
    if (!report->is_topic_partial)
        add_line(report, FAMILY_LAG_SUM, &labels, report->sum_lag);
    report->topic_count++;
    report->lag_all += report->sum_lag;
    report->is_group_partial |= report->is_topic_partial;
    report->is_topic_partial = false;
    report->summed_topic = SLICE_NULL;
    report->sum_committed = report->sum_lag = 0;
}

/* end is the partition's high watermark, or -1 if it is unknown. */
static void add_offset(struct report *report, const struct group_offset *offset, int64_t end)
{
    struct labels labels = {report->list.groups[report->group].group_id, offset->topic,
                            offset->partition};
    int64_t lag = MAX(end - offset->offset, (int64_t)0);
    if (!slice_equal(offset->topic, report->summed_topic))
        add_sums(report);
    report->summed_topic = offset->topic;
    add_line(report, FAMILY_COMMITTED, &labels, offset->offset);
    if (end >= 0)
        add_line(report, FAMILY_LAG, &labels, lag);
    report->is_topic_partial |= end < 0;
    report->sum_committed += offset->offset;
    report->sum_lag += lag;
    report->lag_max = MAX(report->lag_max, lag);
}

static bool is_silent(const struct report *report, int32_t leader)
{
    const struct silent_leader *each = report->silent;
    while (each && each->id != leader)
        each = each->next;
    return each != NULL;
}

/* A leader that hangs delays the report once, and not once for each group. */
static bool has_silent_leader(const struct report *report, const struct broker_topic *topic,
                              int32_t partition)
{
    struct broker_routed_nodes nodes;
    struct arena arena;
    arena_init(&arena, 0);
    bool is_known =
        report->silent && broker_routed_nodes(report->core, topic, partition, &arena, &nodes);
    arena_deinit(&arena);
    return is_known && is_silent(report, nodes.leader);
}

static void silent_add(struct report *report, const struct broker_routed_call *failed)
{
    if (failed->err != ERR_MOVED || failed->is_here || is_silent(report, failed->leader))
        return;
    struct silent_leader *silent = arena_alloc(&report->list.arena, sizeof(*silent));
    if (!silent)
        return;
    *silent = (struct silent_leader){report->silent, failed->leader};
    report->silent = silent;
}

static void ends_are_known(struct broker_routed_batch *ends)
{
    struct report *report = CONTAINER_OF(ends, struct report, ends);
    for (size_t i = 0; i < ends->count; i++) {
        const struct broker_routed_call *call = &ends->list[i];
        add_offset(report, &report->offsets[report->end_offsets[i]], call->err ? -1 : call->end);
        silent_add(report, call);
        broker_topic_unref(call->topic);
    }
    offset_next(report);
}

static void group_finish(struct report *report)
{
    const struct labels group = {report->list.groups[report->group].group_id, SLICE_NULL, -1};
    add_sums(report);
    add_line(report, FAMILY_GROUP_TOPICS, &group, report->topic_count);
    if (!report->is_group_partial) {
        add_line(report, FAMILY_LAG_ALL, &group, report->lag_all);
        add_line(report, FAMILY_LAG_MAX, &group, report->lag_max);
    }
    report->is_group_partial = false;
    report->topic_count = report->lag_all = report->lag_max = 0;
    arena_deinit(&report->arena);
    report->group++;
    group_next(report);
}

static void offset_next(struct report *report)
{
    struct broker_routed_batch *ends = &report->ends;
    ends->count = 0;
    for (; report->offset < report->offset_count && ends->count < STEP_OFFSETS; report->offset++) {
        const struct group_offset *offset = &report->offsets[report->offset];
        const struct broker_topic *topic =
            broker_topic_find(report->core, BROKER_SCOPE_BOTH, offset->topic);
        if (offset->offset < 0 || !topic || (uint32_t)offset->partition >= topic->partition_count)
            continue;
        if (!has_silent_leader(report, topic, offset->partition)) {
            report->end_offsets[ends->count] = report->offset;
            ends->list[ends->count++] = (struct broker_routed_call){
                .topic = broker_topic_ref(topic), .partition = offset->partition};
        } else if (ends->count == 0) {
            add_offset(report, offset, -1);
        } else {
            break; /* the sums need the offsets in order */
        }
    }
    if (ends->count > 0)
        broker_routed_all_ends(report->core, ends);
    else
        group_finish(report);
}

static int by_topic(const void *a, const void *b)
{
    const struct group_offset *left = a;
    const struct group_offset *right = b;
    int order = slice_compare(left->topic, right->topic);
    return order ? order
                 : (left->partition > right->partition) - (left->partition < right->partition);
}

/* The list is valid in here only. */
static void group_has_offsets(struct broker_call *call)
{
    struct report *report = CONTAINER_OF(call, struct report, fetch.call);
    const struct group_fetch *fetch = &report->fetch;
    size_t count = call->err ? 0 : fetch->offset_count;
    arena_init(&report->arena, GROUP_ARENA_SIZE_MAX);
    report->offset = report->offset_count = 0;
    report->offsets = arena_alloc_array(&report->arena, count, sizeof(*report->offsets));
    for (size_t i = 0; report->offsets && i < count; i++) {
        struct group_offset *offset = &report->offsets[report->offset_count];
        *offset = fetch->offsets[i];
        offset->topic = arena_copy(&report->arena, offset->topic);
        report->offset_count += offset->topic.data != NULL;
    }
    report->failed |= report->offset_count < count;
    if (report->offset_count > 1)
        qsort(report->offsets, report->offset_count, sizeof(*report->offsets), by_topic);
    arena_deinit(&report->fetch.arena);
    offset_next(report);
}

static void group_is_described(struct broker_call *call)
{
    struct report *report = CONTAINER_OF(call, struct report, describe.call);
    struct slice id = report->list.groups[report->group].group_id;
    arena_deinit(&report->describe.arena);
    if (!call->err)
        add_line(report, FAMILY_MEMBERS, &(struct labels){id, SLICE_NULL, -1},
                 (int64_t)report->describe.member_count);
    report->fetch =
        (struct group_fetch){.call.done = group_has_offsets, .group_id = id, .all = true};
    arena_init(&report->fetch.arena, GROUP_ARENA_SIZE_MAX);
    group_fetch(report->core, &report->fetch);
}

static void group_next(struct report *report)
{
    if (report->group == report->list.count) {
        report_end(report);
        return;
    }
    const struct group_listed *group = &report->list.groups[report->group];
    /* Members are counted only for classic and consumer groups. */
    enum group_kind kind = group->kind == GROUP_KIND_CONSUMER ? group->kind : GROUP_KIND_CLASSIC;
    report->describe = (struct group_describe){
        .call.done = group_is_described, .group_id = group->group_id, .kind = kind};
    arena_init(&report->describe.arena, GROUP_ARENA_SIZE_MAX);
    group_describe(report->core, &report->describe);
}

static void groups_are_listed(struct broker_call *call)
{
    struct report *report = CONTAINER_OF(call, struct report, list.call);
    if (call->err)
        report->list.count = 0;
    group_next(report);
}

/* --- partitions ------------------------------------------------------------------------------- */

static void usage_is_known(struct broker_call *call)
{
    struct report *report = CONTAINER_OF(call, struct report, usage.call);
    const struct broker_usage *more = &report->usage.usage;
    if (!call->err) {
        report->used.appends += more->appends;
        report->used.appends_failed += more->appends_failed;
        report->used.bytes_in += more->bytes_in;
        report->used.reads += more->reads;
        report->used.reads_failed += more->reads_failed;
        report->used.bytes_out += more->bytes_out;
        report->used.offsets_out += more->offsets_out;
    }
    topic_next(report);
}

static int64_t replica_count(struct core *core, const struct broker_topic *topic)
{
    struct broker_routed_nodes nodes;
    struct arena arena;
    arena_init(&arena, 0);
    bool is_known = broker_routed_nodes(core, topic, 0, &arena, &nodes);
    arena_deinit(&arena);
    return is_known ? (int64_t)nodes.replica_count : 1;
}

/* Kafka does not require more in-sync replicas than a partition has replicas. */
static size_t in_sync_min(const struct report *report, const struct broker_routed_nodes *nodes)
{
    return MIN(report->in_sync_min, nodes->replica_count);
}

static void add_replicas(struct report *report, const struct labels *labels)
{
    struct broker_routed_nodes nodes;
    struct arena arena;
    arena_init(&arena, 0);
    if (broker_routed_nodes(report->core, report->topic, labels->partition, &arena, &nodes)) {
        size_t wanted = in_sync_min(report, &nodes);
        add_line(report, FAMILY_LEADER, labels, nodes.leader);
        add_line(report, FAMILY_REPLICAS, labels, (int64_t)nodes.replica_count);
        add_line(report, FAMILY_IN_SYNC, labels, (int64_t)nodes.in_sync_count);
        add_line(report, FAMILY_PREFERRED, labels,
                 nodes.replica_count > 0 && nodes.replicas[0] == nodes.leader);
        add_line(report, FAMILY_REPLICAS_COUNT, labels, (int64_t)nodes.replica_count);
        add_line(report, FAMILY_AT_MIN, labels, nodes.in_sync_count == wanted);
        add_line(report, FAMILY_UNDER_MIN, labels,
                 nodes.leader >= 0 && nodes.in_sync_count < wanted);
        add_line(report, FAMILY_UNDER, labels, nodes.in_sync_count < nodes.replica_count);
    }
    arena_deinit(&arena);
}

static void partition_is_known(struct broker_call *call)
{
    struct report *report = CONTAINER_OF(call, struct report, state.call);
    const struct broker_partition_state *state = &report->state;
    struct labels labels = {SLICE_NULL, report->topic->name, report->partition++};
    if (!call->err) {
        add_line(report, FAMILY_START, &labels, state->log_start);
        add_line(report, FAMILY_END, &labels, state->high_watermark);
        report->message_count += state->high_watermark;
        add_line(report, FAMILY_SIZE, &labels, (int64_t)state->size_bytes);
        add_line(report, FAMILY_OFFLINE, &labels, state->offline);
    }
    if (!call->err && broker_topic_is_in_cluster(report->core, report->topic)) {
        add_line(report, FAMILY_DAMAGED, &labels,
                 broker_routed_is_replica_damaged(report->core, report->topic, labels.partition));
        add_replicas(report, &labels);
    } else if (!call->err) {
        add_line(report, FAMILY_DAMAGED, &labels, state->damaged);
        add_line(report, FAMILY_LEADER, &labels,
                 state->offline ? -1 : broker_node_id(broker_of(report->core)));
        add_line(report, FAMILY_REPLICAS, &labels, 1);
        add_line(report, FAMILY_IN_SYNC, &labels, !state->offline);
        add_line(report, FAMILY_PREFERRED, &labels, !state->offline);
        add_line(report, FAMILY_REPLICAS_COUNT, &labels, 1);
        add_line(report, FAMILY_AT_MIN, &labels, !state->offline);
        add_line(report, FAMILY_UNDER_MIN, &labels, state->offline);
        add_line(report, FAMILY_UNDER, &labels, 0);
    }
    if (report->names == ADMIN_TOPICS_LEAT) {
        topic_next(report);
        return;
    }
    report->usage = (struct broker_usage_call){.call.done = usage_is_known};
    broker_usage_get(report->core, report->topic->partitions[labels.partition], &report->usage);
}

static void topic_finish(struct report *report)
{
    const struct labels labels = {SLICE_NULL, report->topic->name, -1};
    const struct broker_usage *used = &report->used;
    const struct {
        enum family family;
        uint64_t value;
    } all[] = {
        {FAMILY_RECORDS_OUT, used->offsets_out},
        {FAMILY_BYTES_IN, used->bytes_in},
        {FAMILY_BYTES_OUT, used->bytes_out},
        {FAMILY_APPENDS, used->appends},
        {FAMILY_READS, used->reads},
        {FAMILY_APPENDS_FAILED, used->appends_failed},
        {FAMILY_READS_FAILED, used->reads_failed},
    };
    add_partition_sums(report, &labels);
    add_line(report, FAMILY_MESSAGES, &labels, report->message_count);
    for (size_t i = 0; i < COUNT_OF(all); i++)
        add_line(report, all[i].family, &labels, (int64_t)all[i].value);
}

static void partition_count(struct report *report, const struct broker_topic *topic, int32_t index,
                            struct arena *arena)
{
    struct totals *totals = &report->totals;
    const struct broker_partition *led = topic->partitions[index];
    int32_t node_id = broker_node_id(broker_of(report->core));
    struct broker_routed_nodes nodes;
    if (!broker_routed_nodes(report->core, topic, index, arena, &nodes))
        return;
    bool is_offline = nodes.leader < 0 || (led && broker_partition_is_offline(led));
    bool is_under_replicated = nodes.in_sync_count < nodes.replica_count;
    totals->partitions++;
    totals->offline += is_offline;
    totals->under_replicated += is_under_replicated;
    totals->under_min += !is_offline && nodes.in_sync_count < in_sync_min(report, &nodes);
    totals->led_here += led && !is_offline;
    totals->under_replicated_here +=
        is_under_replicated &&
        (nodes.leader < 0 ? report->has_leaderless : nodes.leader == node_id);
    for (size_t i = 0; i < nodes.replica_count; i++)
        totals->replicas_here += nodes.replicas[i] == node_id;
}

/* The totals omit the topics that no client can list, so that they agree with the tools. */
static void topic_count(struct report *report, const struct broker_topic *topic)
{
    struct arena arena;
    if (broker_query_names_is_private(topic->name))
        return;
    arena_init(&arena, 0);
    report->totals.topics++;
    for (uint32_t i = 0; i < topic->partition_count; i++) {
        partition_count(report, topic, (int32_t)i, &arena);
        arena_reset(&arena);
    }
    arena_deinit(&arena);
}

static void topic_begin(struct report *report, const struct broker_topic *topic)
{
    struct labels labels = {SLICE_NULL, topic->name, -1};
    report->topic = broker_topic_ref(topic);
    report->in_sync_min = broker_routed_in_sync_min(report->core, topic);
    report->partition = 0;
    report->message_count = 0;
    report->used = (struct broker_usage){0};
    topic_count(report, topic);
    add_line(report, FAMILY_PARTITIONS, &labels, (int64_t)topic->partition_count);
    add_line(report, FAMILY_TOPIC_REPLICAS, &labels, replica_count(report->core, topic));
}

/* Every node reports that a partition has no leader, because any other node may be down. */
static void add_leaderless(struct report *report, const struct labels *labels)
{
    struct broker_routed_nodes nodes;
    struct arena arena;
    arena_init(&arena, 0);
    if (broker_routed_nodes(report->core, report->topic, labels->partition, &arena, &nodes) &&
        nodes.leader < 0) {
        add_line(report, FAMILY_OFFLINE, labels, 1);
        if (report->has_leaderless)
            add_replicas(report, labels);
    }
    arena_deinit(&arena);
}

/* Of a partition that another broker leads, only the damage of this node's replica is reported. */
static void followed_skip(struct report *report)
{
    const struct broker_topic *topic = report->topic;
    while ((uint32_t)report->partition < topic->partition_count &&
           !topic->partitions[report->partition]) {
        struct labels labels = {SLICE_NULL, topic->name, report->partition++};
        if (broker_routed_is_replica_damaged(report->core, topic, labels.partition))
            add_line(report, FAMILY_DAMAGED, &labels, 1);
        add_leaderless(report, &labels);
    }
}

static void topic_next(struct report *report)
{
    for (int count = 0;; count++) {
        const struct broker_topic *old = report->topic;
        if (count == STEP_TOPICS) {
            core_task_post(report->core, &report->task);
            return;
        }
        if (old)
            followed_skip(report);
        if (old && (uint32_t)report->partition < old->partition_count) {
            report->state = (struct broker_partition_state){.call.done = partition_is_known};
            broker_partition_state(report->core, old->partitions[report->partition],
                                   &report->state);
            return;
        }
        if (old)
            topic_finish(report);
        const struct broker_topic *topic =
            broker_topic_after(report->core, BROKER_SCOPE_BOTH, old ? old->name : SLICE_NULL);
        report->topic = NULL;
        if (topic)
            topic_begin(report, topic);
        broker_topic_unref(old);
        if (!topic)
            break;
    }
    report->list = (struct group_list){.call.done = groups_are_listed};
    arena_init(&report->list.arena, GROUP_ARENA_SIZE_MAX);
    group_list(report->core, &report->list);
}

static void step_run(struct core *core, struct core_task *task)
{
    topic_next(CONTAINER_OF(task, struct report, task));
}

void admin_topics_report(struct core *core, enum admin_topics_names names, bool has_leaderless,
                         admin_topics_fn fn, void *arg)
{
    struct report *report = calloc(1, sizeof(*report));
    struct broker_routed_call *calls = calloc(STEP_OFFSETS, sizeof(*calls));
    if (!report || !calls) {
        struct text none;
        free(report);
        free(calls);
        text_init(&none);
        none.failed = true;
        fn(arg, &none);
        return;
    }
    report->core = core;
    core_task_init(&report->task, step_run);
    report->names = names;
    report->has_leaderless = has_leaderless;
    report->ends = (struct broker_routed_batch){.done = ends_are_known, .list = calls};
    report->fn = fn;
    report->arg = arg;
    report->is_whole = broker_routed_partition_count(core) <= ADMIN_TOPICS_PARTITIONS_MAX;
    for (size_t i = 0; i < FAMILY_COUNT; i++)
        text_init(&report->texts[i]);
    topic_next(report);
}
