// Reports this node's lifecycle state and the cluster's metadata as JSON.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/replication/safe_stop.h"
#include "cluster/state.h"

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

static void add_ids(struct text *out, const char *name, const int32_t *ids, size_t count)
{
    text_add_format(out, ",\"%s\":[", name);
    for (size_t i = 0; i < count; i++)
        text_add_format(out, "%s%d", i ? "," : "", ids[i]);
    text_add_text(out, "]");
}

static void add_broker(const struct cluster_record *record, struct text *out)
{
    const struct kafka_register_broker_record *broker = &record->register_broker;
    text_add_format(out, "{\"id\":%d,\"epoch\":%lld,\"fenced\":%s,\"rack\":", broker->broker_id,
                    (long long)broker->broker_epoch, broker->fenced ? "true" : "false");
    if (broker->rack.data)
        text_add_json(out, broker->rack);
    else
        text_add_text(out, "null");
    text_add_text(out, ",\"listeners\":{");
    for (size_t i = 0; i < broker->end_points_count; i++) {
        text_add_text(out, i ? "," : "");
        text_add_json(out, broker->end_points[i].name);
        text_add_text(out, ":[");
        text_add_json(out, broker->end_points[i].host);
        text_add_format(out, ",%u]", broker->end_points[i].port);
    }
    text_add_text(out, "}}");
}

static void add_topic(const struct cluster_record *record, struct text *out)
{
    char id[UUID_TEXT_SIZE + 1];
    uuid_to_text(&record->topic.topic_id, id);
    text_add_text(out, "{\"name\":");
    text_add_json(out, record->topic.name);
    text_add_format(out, ",\"id\":\"%s\"}", id);
}

static void add_partition(const struct cluster_record *record, struct text *out)
{
    const struct kafka_partition_record *partition = &record->partition;
    char id[UUID_TEXT_SIZE + 1];
    uuid_to_text(&partition->topic_id, id);
    text_add_format(out, "{\"topic\":\"%s\",\"partition\":%d,\"leader\":%d,\"leader_epoch\":%d", id,
                    partition->partition_id, partition->leader, partition->leader_epoch);
    add_ids(out, "replicas", partition->replicas, partition->replicas_count);
    add_ids(out, "isr", partition->isr, partition->isr_count);
    add_ids(out, "elr", partition->eligible_leader_replicas,
            partition->eligible_leader_replicas_count);
    text_add_text(out, "}");
}

static void add_config(const struct cluster_record *record, struct text *out)
{
    text_add_format(out, "{\"type\":%d,\"resource\":", record->config.resource_type);
    text_add_json(out, record->config.resource_name);
    text_add_text(out, ",\"name\":");
    text_add_json(out, record->config.name);
    text_add_text(out, "}"); /* values may be secret */
}

/* Adds the follower positions of a partition that this node leads. */
static void add_followers(const struct cluster_isr *isr, struct text *out)
{
    text_add_format(out, ",\"high\":%lld,\"followers\":[", (long long)isr->high_watermark);
    for (size_t i = 0; i < isr->follower_count; i++)
        text_add_format(out, "%s{\"id\":%d,\"end\":%lld,\"in_sync\":%s}", i ? "," : "",
                        isr->followers[i].id, (long long)isr->followers[i].end,
                        isr->followers[i].is_in_sync ? "true" : "false");
    text_add_text(out, "]");
}

static void add_trouble(const struct cluster_replica *replica, struct text *out)
{
    struct cluster_span damage = cluster_marks_damage(replica);
    if (replica->refusal)
        text_add_format(out, ",\"fetch_error\":%d", replica->refusal);
    if (damage.next > damage.first)
        text_add_format(out, ",\"damage\":[%lld,%lld]", (long long)damage.first,
                        (long long)damage.next - 1);
}

/* Adds this node's replicas. */
static void add_replicas(const struct cluster_replicas *replicas, struct text *out)
{
    const struct cluster_replica *replica;
    size_t position = 0;
    bool has_one = false;
    text_add_text(out, ",\"copies\":[");
    while ((replica = cluster_replicas_next(replicas, &position))) {
        char id[UUID_TEXT_SIZE + 1];
        if (!replica->log)
            continue;
        uuid_to_text(&replica->key.topic, id);
        text_add_format(out,
                        "%s{\"topic\":\"%s\",\"partition\":%u,\"leader\":%d,\"start\":%lld,"
                        "\"end\":%lld,\"leader_end\":%lld,\"error\":\"%s\"",
                        has_one ? "," : "", id, replica->key.partition, replica->leader,
                        (long long)store_log_start(replica->log),
                        (long long)store_log_durable(replica->log), (long long)replica->leader_end,
                        replica->err ? err_name(replica->err) : "");
        add_trouble(replica, out);
        if (replica->isr)
            add_followers(replica->isr, out);
        text_add_text(out, "}");
        has_one = true;
    }
    text_add_text(out, "]");
}

static void add_stop(const struct cluster *cluster, const struct cluster_image *image,
                     struct text *out)
{
    struct cluster_safe_stop stop;
    cluster_safe_stop_check(image, cluster->options.node_id, cluster->options.in_sync_min, &stop);
    text_add_format(out, ",\"stop\":{\"safe\":%s,\"why\":", stop.why.text[0] ? "false" : "true");
    text_add_json(out, slice_text(stop.why.text));
    text_add_format(out, ",\"without_leader\":%zu,\"without_replicas\":%zu}", stop.without_leader,
                    stop.without_replicas);
}

static void add_all(const struct cluster_image *image, enum cluster_record_type type,
                    const char *name, void (*add)(const struct cluster_record *, struct text *),
                    struct text *out)
{
    struct arena arena;
    bool has_one = false;
    arena_init(&arena, 0);
    text_add_format(out, ",\"%s\":[", name);
    for (const struct cluster_entry *entry = cluster_image_first(image, type); entry;
         entry = cluster_image_next(entry)) {
        struct cluster_record record;
        if (cluster_record_decode(entry->value, &arena, &record, NULL) != ERR_OK)
            continue;
        text_add_text(out, has_one ? "," : "");
        add(&record, out);
        has_one = true;
        arena_reset(&arena);
    }
    text_add_text(out, "]");
    arena_deinit(&arena);
}

void cluster_report_damage(const struct cluster *cluster, cluster_damage_fn fn, void *arg)
{
    const struct cluster_image *image =
        cluster->observer ? cluster_observer_image(cluster->observer) : NULL;
    list_for_each (node, &cluster_replicas_marks(cluster->options.replicas)->damaged) {
        const struct cluster_replica *replica =
            LIST_ENTRY(node, struct cluster_replica, mark.damaged_node);
        struct cluster_span damage = cluster_marks_damage(replica);
        char id[UUID_TEXT_SIZE + 1];
        uuid_to_text(&replica->key.topic, id);
        struct slice name;
        if (!image || !cluster_image_topic_name(image, &replica->key.topic, &name))
            name = slice_text(id);
        fn(arg, name, replica->key.partition, damage.first, damage.next);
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

void cluster_report(const struct cluster *cluster, bool with_topics, struct text *out)
{
    const struct cluster_image *image =
        cluster->observer ? cluster_observer_image(cluster->observer) : NULL;
    const char *why = cluster->lifecycle ? cluster_lifecycle_why(cluster->lifecycle) : "";
    text_add_format(out, "{\"state\":\"%s\",\"why\":", state_name(cluster));
    text_add_json(out, slice_text(cluster->why.text[0] ? cluster->why.text : why));
    text_add_text(out, ",\"cluster_id\":");
    text_add_json(out, slice_text(cluster->identity.cluster_id));
    text_add_format(
        out, ",\"node_id\":%d,\"broker_epoch\":%lld,\"controller\":%d", cluster->options.node_id,
        (long long)(cluster->lifecycle ? cluster_lifecycle_epoch(cluster->lifecycle) : -1),
        cluster->quorum.leader_id);
    text_add_format(out, ",\"disk_full\":%s",
                    cluster->log_dirs && cluster_log_dirs_are_full(cluster->log_dirs) ? "true"
                                                                                      : "false");
    add_stop(cluster, image, out);
    if (image) {
        text_add_format(out,
                        ",\"metadata_offset\":%lld,\"topic_count\":%zu,\"partition_count\":%zu,"
                        "\"replicas_here\":%zu",
                        (long long)cluster_observer_offset(cluster->observer),
                        cluster_image_count(image, CLUSTER_RECORD_TOPIC),
                        cluster_image_count(image, CLUSTER_RECORD_PARTITION),
                        cluster_image_here(image));
        add_all(image, CLUSTER_RECORD_REGISTER_BROKER, "brokers", add_broker, out);
    }
    if (with_topics)
        add_replicas(cluster->options.replicas, out);
    if (image && with_topics) {
        add_all(image, CLUSTER_RECORD_TOPIC, "topics", add_topic, out);
        add_all(image, CLUSTER_RECORD_PARTITION, "partitions", add_partition, out);
        add_all(image, CLUSTER_RECORD_CONFIG, "settings", add_config, out);
    }
    text_add_text(out, "}\n");
}
