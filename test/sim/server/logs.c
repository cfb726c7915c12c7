// Chooses and creates the topics and streams that the workloads share.
// SPDX-License-Identifier: Apache-2.0
#include "sim/server/nats_client.h"

#define REPLICAS     3
#define SETTINGS_MAX 16
#define ROLL_MS_MIN  500u

/* These defaults apply to all logs, also to streams and to the internal topics. */
static void rolling_configure(struct sim *sim)
{
    static const unsigned index_intervals[] = {0, 256, 4096};
    unsigned roll_ms = ROLL_MS_MIN << sim_dice(sim, 3);
    unsigned interval = index_intervals[sim_dice(sim, COUNT_OF(index_intervals))];
    TRACE(&sim->clients, "all logs roll after %u ms", roll_ms);
    for (int32_t id = 1; id <= sim->site.count; id++)
        text_add_format(&sim->site.members[id].properties,
                        "log.roll.ms=%u\nlog.index.interval.bytes=%u\n"
                        "log.cleaner.backoff.ms=500\nlog.cleaner.min.cleanable.ratio=0.01\n",
                        roll_ms, interval);
}

void logs_configure(struct sim *sim)
{
    sim->rolls_logs = sim_dice(sim, 4) > 0;
    if (sim->rolls_logs)
        rolling_configure(sim);
    uint64_t set = 1 + sim_dice(sim, 7);
    if (set & 1)
        text_add_text(&ledger_log_add(&sim->ledger, "T", false)->extra, "nats.subjects=T.>\n");
    if (set & 2)
        (void)ledger_log_add(&sim->ledger, "S", true);
    if (set & 4)
        ledger_log_add(&sim->ledger, "Q", true)->is_queue = true;
    for (unsigned i = 0; sim->hub_count == 1 && i < sim->ledger.log_count; i++) {
        struct log *log = &sim->ledger.logs[i];
        if (sim_dice(sim, 3) == 0 || sim->needs_durability)
            continue;
        TRACE(&sim->clients, "the log %s is asynchronous", log->name);
        log->loss_ns = &sim->site.members[1].loss_ns;
        text_add_text(&log->extra,
                      log->is_stream ? ",\"persist_mode\":\"async\"" : "leat.durability=async\n");
    }
}

/* Returns NULL after the last log. */
static const struct log *log_at(const struct sim *sim, unsigned index)
{
    unsigned count = sim->ledger.log_count;
    return index < count ? &sim->ledger.logs[index] : index == count ? sim->archive : NULL;
}

/* Takes the next line name=value. */
static bool setting_next(struct slice *lines, struct kafka_create_topics_request_config *out)
{
    if (lines->size == 0)
        return false;
    const uint8_t *start = lines->data, *sign = memchr(start, '=', lines->size);
    const uint8_t *end = memchr(start, '\n', lines->size);
    out->name = slice_make(start, (size_t)(sign - start));
    out->value = slice_make(sign + 1, (size_t)(end - sign - 1));
    *lines = slice_make(end + 1, lines->size - (size_t)(end + 1 - start));
    return true;
}

static void topic_create(struct sim *sim, const struct log *log)
{
    struct controller *c = &sim->site.controller;
    struct kafka_create_topics_request_config settings[SETTINGS_MAX];
    int32_t ids[REPLICAS], first = (int32_t)sim_dice(sim, (uint64_t)sim->hub_count);
    struct kafka_create_topics_request_assignment assignment = {0, ids,
                                                                log->sole_id ? 1 : REPLICAS};
    struct kafka_create_topics_request_topic topic = {.name = slice_text(log->name),
                                                      .num_partitions = -1,
                                                      .replication_factor = -1,
                                                      .assignments = &assignment,
                                                      .assignments_count = 1,
                                                      .configs = settings};
    struct kafka_create_topics_response response;
    struct arena arena;
    for (int32_t i = 0; i < REPLICAS; i++)
        ids[i] = 1 + (first + i) % sim->hub_count;
    ids[0] = log->sole_id ? log->sole_id : ids[0];
    for (struct slice lines = text_slice(&log->extra);
         setting_next(&lines, &settings[topic.configs_count]);)
        CHECK(++topic.configs_count < SETTINGS_MAX);
    arena_init(&arena, 0);
    on_create_topics(c, &(struct kafka_create_topics_request){.topics = &topic, .topics_count = 1},
                     &response, &arena);
    CHECK(response.topics->error_code == KAFKA_NONE);
    arena_deinit(&arena);
    records_write(c);
    host_wake(&c->host);
}

/* A server creates the topics of its configuration file when it starts. */
static void topics_write(struct sim *sim)
{
    struct kafka_create_topics_request_config setting;
    struct text *block = &sim->kafka_block;
    text_add_text(block, "topics {\n");
    for (unsigned i = 0; log_at(sim, i); i++) {
        const struct log *log = log_at(sim, i);
        if (log->is_stream)
            continue;
        text_add_format(block, "%s { partitions: 1\n", log->name);
        for (struct slice lines = text_slice(&log->extra); setting_next(&lines, &setting);)
            text_add_format(block, "%.*s: \"%.*s\"\n", (int)setting.name.size,
                            (const char *)setting.name.data, (int)setting.value.size,
                            (const char *)setting.value.data);
        text_add_text(block, "}\n");
    }
    text_add_text(block, "}\n");
}

static void local_created(struct broker_call *call)
{
    CHECK(call->err == ERR_OK);
    call->done = NULL;
}

static const char *local_lack(struct sim *sim, void *arg)
{
    return ((struct broker_call *)arg)->done ? "a local topic has not been created" : NULL;
}

/* Nodes may have local topics from their standalone time, which must leave all messages to the
 * cluster's topics with the same subjects. */
static void locals_create(struct sim *sim, const struct log *log)
{
    struct kafka_create_topics_request_config setting;
    struct broker_setting_pair subjects = {0};
    for (struct slice lines = text_slice(&log->extra); setting_next(&lines, &setting);)
        if (slice_equal_text(setting.name, "nats.subjects"))
            subjects = (struct broker_setting_pair){setting.name, setting.value};
    for (int32_t id = 1; id <= sim->hub_count; id++) {
        struct host *host = &sim->site.members[id].host;
        struct broker_topic_create create = {.call.done = local_created,
                                             .name = slice_text(log->name),
                                             .partition_count = 1,
                                             .replication_factor = -1,
                                             .settings = &subjects,
                                             .setting_count = subjects.name.size > 0};
        broker_topic_create(host->core, &create);
        host_wake(host);
        sim_await(sim, local_lack, &create.call);
    }
}

static const char *registry_lack(struct sim *sim, void *arg)
{
    const struct controller *c = &sim->site.controller;
    int32_t at = partition_named(c, SLICE_LITERAL("__leat_metadata"), 0);
    bool is_there = at >= 0 && __builtin_popcount(c->partitions[at].members) >= REPLICAS &&
                    c->partitions[at].in_sync_min > 1 && site_is_whole(&sim->site);
    return is_there ? NULL : "the cluster has no registry";
}

/* The duplicate window is longer than a history. */
static void stream_create(struct sim *sim, const struct log *log)
{
    nats_insist(sim, NULL, FORMAT("STREAM.CREATE.%s", log->name),
                FORMAT("{\"name\":\"%s\",\"subjects\":[%s],\"retention\":\"%s\","
                       "\"num_replicas\":%d,\"duplicate_window\":3600000000000%s}",
                       log->name, log->is_copy ? "" : FORMAT("\"%s.>\"", log->name),
                       log->is_queue ? "workqueue" : "limits", MIN(sim->hub_count, REPLICAS),
                       log->extra.size ? log->extra.data : ""));
}

void logs_create(struct sim *sim)
{
    bool has_locals = sim->site.cluster_count > 0 && sim_dice(sim, 4) == 0;
    if (sim->site.cluster_count == 0)
        topics_write(sim);
    text_add_text(&sim->kafka_block,
                  "transaction.abort.timed.out.transaction.cleanup.interval.ms: 500\n");
    sim_configure(sim, "kafka { %s }\n", sim->kafka_block.data);
    if (sim->site.cluster_count > 0)
        sim_await(sim, registry_lack, NULL);
    for (unsigned i = 0; log_at(sim, i); i++) {
        const struct log *log = log_at(sim, i);
        if (has_locals && !log->is_stream)
            locals_create(sim, log);
        if (log->is_stream)
            stream_create(sim, log);
        else if (sim->site.cluster_count > 0)
            topic_create(sim, log);
    }
    sim_run_for(sim, 200); /* a binding applies on the other nodes a moment later */
}
