// Reports this node's lifecycle state and the cluster's metadata as JSON.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "cluster/leaving.h"
#include "cluster/state.h"
#include "cluster/verdict.h"
#include "cluster/voters.h"
#include "lib/json/json.h"

static const char *state_name(const struct cluster *cluster)
{
    static const char *const names[] = {
        [CLUSTER_STATE_SEEKING] = "seeking",   [CLUSTER_STATE_REFUSED] = "refused",
        [CLUSTER_STATE_STARTING] = "starting", [CLUSTER_STATE_FENCED] = "fenced",
        [CLUSTER_STATE_RUNNING] = "running",   [CLUSTER_STATE_LEAVING] = "leaving",
        [CLUSTER_STATE_LEFT] = "left",
    };
    return names[cluster->lifecycle ? cluster_lifecycle_state(cluster->lifecycle)
                                    : CLUSTER_STATE_LEFT];
}

static void add_ids(struct json_writer *w, const char *name, const int32_t *ids, size_t count)
{
    json_array(w, name);
    for (size_t i = 0; i < count; i++)
        json_int(w, NULL, ids[i]);
    json_end(w);
}

static void add_uuid(struct json_writer *w, const char *key, const struct uuid *uuid)
{
    char id[UUID_TEXT_SIZE + 1];
    uuid_to_text(uuid, id);
    json_text(w, key, id);
}

static void add_broker(const struct cluster_record *record, struct json_writer *w)
{
    const struct kafka_register_broker_record *broker = &record->register_broker;
    json_int(w, "id", broker->broker_id);
    json_int(w, "epoch", broker->broker_epoch);
    json_bool(w, "fenced", broker->fenced);
    if (broker->rack.data)
        json_string(w, "rack", broker->rack);
    else
        json_null(w, "rack");
    json_object(w, "listeners");
    for (size_t i = 0; i < broker->end_points_count; i++) {
        json_key_string(w, broker->end_points[i].name);
        json_array(w, NULL);
        json_string(w, NULL, broker->end_points[i].host);
        json_uint(w, NULL, broker->end_points[i].port);
        json_end(w);
    }
    json_end(w);
}

static void add_topic(const struct cluster_record *record, struct json_writer *w)
{
    json_string(w, "name", record->topic.name);
    add_uuid(w, "id", &record->topic.topic_id);
}

static void add_partition(const struct cluster_record *record, struct json_writer *w)
{
    const struct kafka_partition_record *partition = &record->partition;
    add_uuid(w, "topic", &partition->topic_id);
    json_int(w, "partition", partition->partition_id);
    json_int(w, "leader", partition->leader);
    json_int(w, "leader_epoch", partition->leader_epoch);
    add_ids(w, "replicas", partition->replicas, partition->replicas_count);
    add_ids(w, "isr", partition->isr, partition->isr_count);
    add_ids(w, "elr", partition->eligible_leader_replicas,
            partition->eligible_leader_replicas_count);
}

/* Omits the value, which may be secret. */
static void add_config(const struct cluster_record *record, struct json_writer *w)
{
    json_int(w, "type", record->config.resource_type);
    json_string(w, "resource", record->config.resource_name);
    json_string(w, "name", record->config.name);
}

/* Adds the follower positions of a partition that this node leads. */
static void add_followers(const struct cluster_isr *isr, struct json_writer *w)
{
    json_int(w, "high", isr->high_watermark);
    json_array(w, "followers");
    for (size_t i = 0; i < isr->follower_count; i++) {
        json_object(w, NULL);
        json_int(w, "id", isr->followers[i].id);
        json_int(w, "end", isr->followers[i].end);
        json_bool(w, "in_sync", cluster_isr_has(isr, isr->followers[i].id));
        json_end(w);
    }
    json_end(w);
}

static void add_trouble(const struct cluster_replica *replica, struct json_writer *w)
{
    struct cluster_span damage = cluster_marks_damage(replica);
    json_int_nonzero(w, "fetch_error", replica->refusal);
    if (damage.next > damage.first) {
        json_array(w, "damage");
        json_int(w, NULL, damage.first);
        json_int(w, NULL, damage.next - 1);
        json_end(w);
    }
}

static void add_log(const struct cluster_replica *replica, struct json_writer *w)
{
    json_int(w, "start", store_log_start(replica->log));
    json_int(w, "end", store_log_durable(replica->log));
    json_int(w, "leader_end", replica->leader_end);
    json_text(w, "error", replica->err ? err_name(replica->err) : "");
    add_trouble(replica, w);
    if (replica->isr)
        add_followers(replica->isr, w);
}

/* A report with topics, while the replicas of all cores are added to it. */
struct report {
    struct cluster_survey survey;
    const struct cluster *cluster;
    struct text replicas;
    struct json_writer writer;
    void (*done)(void *arg, struct slice body);
    void *arg;
};

static void add_replicas(struct cluster_survey *survey, const struct cluster_home *home)
{
    struct json_writer *w = &CONTAINER_OF(survey, struct report, survey)->writer;
    const struct cluster_replica *replica;
    size_t position = 0;
    while ((replica = cluster_replicas_next(home->replicas, &position))) {
        if (!replica->log || cluster_replicas_is_side(replica))
            continue;
        json_object(w, NULL);
        add_uuid(w, "topic", &replica->key.topic);
        json_uint(w, "partition", replica->key.partition);
        json_int(w, "leader", replica->leader);
        add_log(replica, w);
        if (replica->partner && replica->partner->log) {
            json_object(w, "side");
            add_log(replica->partner, w);
            json_end(w);
        }
        json_end(w);
    }
}

static void add_stop(const struct cluster *cluster, struct json_writer *w)
{
    struct cluster_safe_stop stop;
    (void)cluster_verdict_stop(cluster, &stop);
    json_object(w, "stop");
    json_bool(w, "safe", !stop.why.text[0]);
    json_text(w, "why", stop.why.text);
    json_uint(w, "without_leader", stop.without_leader);
    json_uint(w, "without_replicas", stop.without_replicas);
    json_end(w);
}

static void add_leaving(const struct cluster *cluster, struct json_writer *w)
{
    struct arena arena;
    size_t count = 0;
    arena_init(&arena, 0);
    const int32_t *ids = cluster_leaving_list(cluster, &arena, &count);
    if (ids)
        add_ids(w, "leaving_nodes", ids, count);
    arena_deinit(&arena);
}

/* Adds an array with one object per record; add() writes the members. */
static void add_all(const struct cluster_image *image, enum cluster_record_type type,
                    const char *name,
                    void (*add)(const struct cluster_record *, struct json_writer *),
                    struct json_writer *w)
{
    struct arena arena;
    arena_init(&arena, 0);
    json_array(w, name);
    for (const struct cluster_entry *entry = cluster_image_first(image, type); entry;
         entry = cluster_image_next(entry)) {
        struct cluster_record record;
        if (cluster_record_decode(entry->value, &arena, &record, NULL) != ERR_OK)
            continue;
        json_object(w, NULL);
        add(&record, w);
        json_end(w);
        arena_reset(&arena);
    }
    json_end(w);
    arena_deinit(&arena);
}

void cluster_report_damage(const struct cluster *cluster, cluster_damage_fn fn, void *arg)
{
    const struct cluster_image *image = cluster_state_image(cluster);
    const struct cluster_damage *damage;
    size_t position = 0;
    while ((damage = map_next(cluster_homes_damage(cluster->options.homes), &position))) {
        char id[UUID_TEXT_SIZE + 1];
        uuid_to_text(&damage->key.topic, id);
        struct slice name;
        if (!image || !cluster_image_topic_name(image, &damage->key.topic, &name))
            name = slice_text(id);
        fn(arg, name, damage->key.partition & ~CLUSTER_SIDE_PARTITION, damage->span.first,
           damage->span.next);
    }
}

void cluster_report_quorum(const struct cluster *cluster, struct cluster_quorum_state *out)
{
    const struct cluster_observer *observer = cluster->observer;
    *out = (struct cluster_quorum_state){cluster->quorum.leader_id, cluster->quorum.epoch, 0, {0}};
    if (!observer)
        return;
    out->traffic = cluster_observer_traffic(observer);
    if (cluster_observer_image(observer))
        out->offset = cluster_observer_offset(observer);
}

/* replicas is a JSON array, or null for a report without topics. */
static void report_write(const struct cluster *cluster, struct slice replicas, struct text *out)
{
    const struct cluster_image *image = cluster_state_image(cluster);
    const char *why = cluster->lifecycle ? cluster_lifecycle_why(cluster->lifecycle) : "";
    struct json_writer *w = JSON_WRITER(out, JSON_PLAIN);
    json_object(w, NULL);
    json_text(w, "state", state_name(cluster));
    const char *halt = cluster_verdict_halt(cluster);
    const char *waiting = cluster_verdict_waiting(cluster);
    why = cluster->why.text[0] ? cluster->why.text : why;
    json_text(w, "why", halt ? halt : waiting ? waiting : why);
    json_bool(w, "halted", halt != NULL);
    json_text(w, "cluster_id", cluster->identity.cluster_id);
    json_int(w, "node_id", cluster->options.node_id);
    json_int(w, "broker_epoch",
             cluster->lifecycle ? cluster_lifecycle_epoch(cluster->lifecycle) : -1);
    json_int(w, "controller", cluster->quorum.leader_id);
    json_bool(w, "disk_full",
              cluster_replication_is_disk_full(cluster_homes_at(cluster->options.homes, 0)));
    add_stop(cluster, w);
    if (cluster->voters)
        cluster_voters_report(cluster->voters, w);
    if (image) {
        json_int(w, "metadata_offset", cluster_observer_offset(cluster->observer));
        json_uint(w, "topic_count", cluster_image_count(image, CLUSTER_RECORD_TOPIC));
        json_uint(w, "partition_count", cluster_image_count(image, CLUSTER_RECORD_PARTITION));
        json_uint(w, "replicas_here", cluster_image_here(image));
        add_all(image, CLUSTER_RECORD_REGISTER_BROKER, "brokers", add_broker, w);
        add_leaving(cluster, w);
    }
    if (replicas.data)
        json_raw(w, "copies", replicas);
    if (image && replicas.data) {
        add_all(image, CLUSTER_RECORD_TOPIC, "topics", add_topic, w);
        add_all(image, CLUSTER_RECORD_PARTITION, "partitions", add_partition, w);
        add_all(image, CLUSTER_RECORD_CONFIG, "settings", add_config, w);
    }
    json_end(w);
    text_add_text(out, "\n");
}

static void report_end(struct report *report, struct slice replicas)
{
    struct text text = {.failed = report->replicas.failed};
    report_write(report->cluster, replicas, &text);
    report->done(report->arg, text.failed ? SLICE_NULL : text_slice(&text));
    text_deinit(&text);
    text_deinit(&report->replicas);
    free(report);
}

static void replicas_added(struct cluster_survey *survey)
{
    struct report *report = CONTAINER_OF(survey, struct report, survey);
    json_end(&report->writer);
    report_end(report, text_slice(&report->replicas));
}

void cluster_report(const struct cluster *cluster, bool with_topics,
                    void (*done)(void *arg, struct slice body), void *arg)
{
    struct report *report = malloc(sizeof(*report));
    if (!report) {
        done(arg, SLICE_NULL);
        return;
    }
    *report = (struct report){.survey = {.visit = add_replicas, .done = replicas_added},
                              .cluster = cluster,
                              .writer = {.out = &report->replicas, .style = JSON_PLAIN},
                              .done = done,
                              .arg = arg};
    if (!with_topics) {
        report_end(report, SLICE_NULL);
        return;
    }
    json_array(&report->writer, NULL);
    cluster_homes_survey(cluster->options.homes, &report->survey);
}
