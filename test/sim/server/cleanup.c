// The workloads retention and compaction: an operator creates, grows, alters and deletes a topic.
// SPDX-License-Identifier: Apache-2.0
#include "sim/server/cleanup.h"

#include <inttypes.h>

#define WATCH_MS 50

static struct cleanup_topic retained, compacted;
static void (*grown_pass)(struct controller *c);

/* --- settings --------------------------------------------------------------------------------- */

static int64_t limit_setting(int64_t limit)
{
    return limit < CLEANUP_UNLIMITED ? limit : -1;
}

static void limits_set(struct cleanup_topic *topic, struct cleanup_limits limits)
{
    topic->limits = limits;
    topic->lowest.ms = MIN(topic->lowest.ms, limits.ms);
    topic->lowest.bytes = MIN(topic->lowest.bytes, limits.bytes);
}

/* Returns the settings that change during a history. */
static const char *settings_choose(struct cleanup_topic *topic)
{
    static const char *const codecs[] = {"uncompressed", "gzip", "snappy", "lz4", "zstd"};
    static char text[512];
    struct sim *sim = topic->sim;
    struct cleanup_limits limits = {CLEANUP_UNLIMITED, CLEANUP_UNLIMITED};
    if (topic->is_compacted)
        return format_into(text, "compression.type=%s\n",
                           sim_dice(sim, 2) ? "producer" : codecs[sim_dice(sim, COUNT_OF(codecs))]);
    if (sim_dice(sim, 2))
        limits.ms = 500 + (int64_t)sim_dice(sim, 4000);
    if (sim_dice(sim, 2))
        limits.bytes = (int64_t)sim_dice(sim, 30000);
    limits_set(topic, limits);
    return format_into(text, "retention.ms=%" PRId64 "\nretention.bytes=%" PRId64 "\n",
                       limit_setting(limits.ms), limit_setting(limits.bytes));
}

static int64_t limit_stored(const struct cleanup_topic *topic, const char *name)
{
    int64_t limit;
    CHECK(text_parse_i64(topic_setting(&topic->sim->site.controller, topic->name, name), &limit));
    return limit < 0 ? CLEANUP_UNLIMITED : limit;
}

/* A node may forward a request long after the operator has repeated it elsewhere. */
static void late_change_note(struct cleanup_topic *topic)
{
    struct cleanup_limits stored = {limit_stored(topic, "retention.ms"),
                                    limit_stored(topic, "retention.bytes")};
    if (stored.ms == topic->limits.ms && stored.bytes == topic->limits.bytes)
        return;
    limits_set(topic, stored);
    admin_unsettle(&topic->admin);
}

/* Several late requests may arrive together, and a node may apply each of them. */
static void metadata_grown(struct controller *c)
{
    grown_pass(c);
    if (!retained.is_deleted)
        late_change_note(&retained);
}

static void watch(struct core *core, struct core_timer *timer)
{
    struct cleanup_topic *topic = CONTAINER_OF(timer, struct cleanup_topic, timer);
    bool is_known = true;
    if (topic->is_deleted)
        return;
    if (topic->sim->hub_count > 1 && !topic->is_compacted)
        late_change_note(topic);
    for (int32_t i = 0; i < topic->partition_count; i++) {
        cleanup_update(&topic->partitions[i]);
        is_known &= !topic->partitions[i].is_writing;
    }
    if (is_known && admin_is_settled(&topic->admin))
        topic->lowest = topic->limits;
    sim_wake_in(topic->sim, timer, WATCH_MS);
}

/* --- the operator ----------------------------------------------------------------------------- */

static void partition_start(struct cleanup_topic *topic)
{
    struct cleanup_partition *partition = &topic->partitions[topic->partition_count];
    partition->topic = topic;
    partition->index = topic->partition_count++;
    partition->route = callers_route_add(topic->name, partition->index);
    partition->scan_epoch = -1;
    (void)snprintf(partition->name, sizeof(partition->name), "%s-%d", topic->name,
                   partition->index);
    cleanup_client_start(partition);
}

static void topic_configure(struct cleanup_topic *topic, struct sim *sim, const char *name)
{
    topic->sim = sim;
    topic->name = name;
    topic->is_trimmed = sim_dice(sim, topic->is_compacted ? 4 : 2) == 0;
    topic->key_count = CLEANUP_KEYS_MAX >> sim_dice(sim, 4);
    topic->segment_ms = 125 << sim_dice(sim, 5);
    topic->jitter_ms = (int64_t)sim_dice(sim, 3) * 400;
    topic->limits = topic->lowest = (struct cleanup_limits){CLEANUP_UNLIMITED, CLEANUP_UNLIMITED};
    callers_properties_add(sim,
                           "log.retention.check.interval.ms=500\nlog.cleaner.backoff.ms=500\n");
}

static void topic_start(struct cleanup_topic *topic, const char *settings)
{
    int32_t count = 1 + (int32_t)sim_dice(topic->sim, CLEANUP_PARTITIONS_MAX - 1);
    admin_start(&topic->admin, topic->sim, topic->name);
    admin_topic_create(&topic->admin, topic->name, count,
                       FORMAT("segment.ms=%" PRId64 "\n%s%s", topic->segment_ms, settings,
                              settings_choose(topic)));
    admin_await(&topic->admin);
    while (topic->partition_count < count)
        partition_start(topic);
    core_timer_init(&topic->timer, watch);
    sim_wake_in(topic->sim, &topic->timer, 0);
}

static void topic_step(struct cleanup_topic *topic)
{
    uint64_t roll = sim_dice(topic->sim, 12);
    cleanup_update(topic->partitions); /* the next fault may set a clock back */
    if (topic->admin.is_busy)
        return;
    if (roll == 0 && topic->partition_count < CLEANUP_PARTITIONS_MAX) {
        partition_start(topic);
        admin_topic_grow(&topic->admin, topic->name, topic->partition_count);
    } else if (roll < 3) {
        admin_alter(&topic->admin, CLUSTER_RESOURCE_TOPIC, topic->name, settings_choose(topic));
    }
}

static const char *topic_lack(const struct cleanup_topic *topic, uint64_t since)
{
    static char text[512];
    for (int32_t i = 0; i < topic->partition_count; i++)
        if (topic->partitions[i].served_at <= since)
            return format_into(text, "%s accepts no record", topic->partitions[i].name);
    return NULL;
}

/* --- the end ---------------------------------------------------------------------------------- */

struct survey {
    struct cleanup_topic *topic;
    unsigned passed[CLEANUP_PARTITIONS_MAX]; /* sets of nodes */
};

/* Lets each replica lead until its records and its files are right. */
static const char *replicas_lack(const struct cleanup_partition *partition, unsigned *passed)
{
    struct site *site = &partition->topic->sim->site;
    const struct model_partition *replicas = cleanup_replicas(partition);
    int32_t leader = replicas ? replicas->leader : 1;
    unsigned members = replicas ? replicas->members : 1u << 1;
    *passed &= members;
    if (*passed == members)
        return NULL;
    if (partition->scan_epoch < (replicas ? replicas->leader_epoch : 0))
        return "a partition that drops records cannot be read to its end";
    const char *lack =
        partition->lack ? partition->lack : cleanup_disk_lack(partition, &site->members[leader]);
    if (lack)
        return lack;
    *passed |= 1u << leader;
    if (*passed == members)
        return NULL;
    (void)leader_set(&site->controller, (int32_t)(replicas - site->controller.partitions),
                     __builtin_ctz(members & ~*passed));
    host_wake(&site->controller.host);
    return "a replica of a partition that drops records cannot lead";
}

static const char *survey_lack(struct sim *sim, void *arg)
{
    struct survey *survey = arg;
    const char *lack = NULL;
    for (int32_t i = 0; i < survey->topic->partition_count; i++) {
        const char *own = replicas_lack(&survey->topic->partitions[i], &survey->passed[i]);
        lack = lack ? lack : own;
    }
    return lack;
}

static const char *deletion_lack(struct sim *sim, void *arg)
{
    const struct survey *survey = arg;
    const char *lack = NULL;
    for (int32_t i = 0; i < survey->topic->partition_count; i++)
        for (int32_t id = 1; id <= sim->hub_count && !lack; id++)
            if (survey->passed[i] & 1u << id)
                lack = cleanup_disk_lack(&survey->topic->partitions[i], &sim->site.members[id]);
    return lack;
}

/* Both topics are sealed at once, so that their records age together. */
static void topic_check(struct cleanup_topic *topic)
{
    struct survey survey = {.topic = topic};
    admin_await(&topic->admin);
    retained.is_final = compacted.is_final = true;
    sim_await(topic->sim, survey_lack, &survey);
    topic->is_deleted = true;
    admin_topic_delete(&topic->admin, topic->name);
    sim_await(topic->sim, deletion_lack, &survey);
}

/* --- retention -------------------------------------------------------------------------------- */

static void retention_configure(struct sim *sim)
{
    topic_configure(&retained, sim, "expiring");
}

static void retention_start(struct sim *sim)
{
    topic_start(&retained, "");
    if (sim->hub_count == 1)
        return;
    grown_pass = sim->site.controller.on_grown;
    sim->site.controller.on_grown = metadata_grown;
}

static void retention_step(struct sim *sim)
{
    topic_step(&retained);
}

static const char *retention_lack(struct sim *sim, uint64_t since)
{
    return topic_lack(&retained, since);
}

static void retention_check(struct sim *sim)
{
    topic_check(&retained);
}

const struct workload retention_workload = {"retention",
                                            40,
                                            retention_configure,
                                            retention_start,
                                            retention_step,
                                            retention_lack,
                                            .check = retention_check};

/* --- compaction ------------------------------------------------------------------------------- */

static void compaction_configure(struct sim *sim)
{
    compacted.is_compacted = true;
    topic_configure(&compacted, sim, "compacted");
    compacted.has_transactions = sim_dice(sim, 2) == 0;
    bool keeps = sim_dice(sim, 6) == 0;
    compacted.tombstone_ms = keeps ? CLEANUP_UNLIMITED : (int64_t)sim_dice(sim, 4000);
    compacted.lag_ms = sim_dice(sim, 4) ? 0 : (int64_t)sim_dice(sim, 4000);
    if (!compacted.has_transactions)
        return;
    callers_coordinators_configure(sim);
}

/* Without the policy delete, the retention must have no effect. */
static void compaction_start(struct sim *sim)
{
    topic_start(&compacted,
                FORMAT("cleanup.policy=%s\nmin.cleanable.dirty.ratio=0\n"
                       "delete.retention.ms=%" PRId64 "\nmin.compaction.lag.ms=%" PRId64 "\n",
                       compacted.is_trimmed ? "compact,delete" : "compact\nretention.ms=1000",
                       compacted.tombstone_ms, compacted.lag_ms));
}

static void compaction_step(struct sim *sim)
{
    topic_step(&compacted);
}

static const char *compaction_lack(struct sim *sim, uint64_t since)
{
    return topic_lack(&compacted, since);
}

static void compaction_check(struct sim *sim)
{
    topic_check(&compacted);
}

const struct workload compaction_workload = {"compaction",
                                             40,
                                             compaction_configure,
                                             compaction_start,
                                             compaction_step,
                                             compaction_lack,
                                             .check = compaction_check};
