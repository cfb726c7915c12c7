// Counts the MQTT state of a former single server, which cannot move into the cluster.
// SPDX-License-Identifier: Apache-2.0
#include "broker/query_names.h"
#include "mqtt/shard/shard.h"
#include "ops/migrate/state.h"

static const struct broker_topic *unused_topic(const struct migrate *migrate)
{
    const struct broker_topic *topic = broker_topic_find(migrate->core, BROKER_SCOPE_LOCAL,
                                                         SLICE_LITERAL(BROKER_QUERY_NAMES_MQTT));
    return migrate->options.shares_sessions && topic && topic->internal ? topic : NULL;
}

/* Nothing writes to the topic any more, so a result stays valid. */
static void count_end(struct migrate *migrate, enum err err)
{
    struct migrate_mqtt *mqtt = &migrate->mqtt;
    if (!err && mqtt->shard) {
        const struct mqtt_shard_stats *stats = mqtt_shard_stats(mqtt->shard);
        mqtt->retained = stats->retained;
        mqtt->queued = stats->queued;
        mqtt->subscriptions = stats->subscriptions;
    }
    mqtt_shard_free(mqtt->shard);
    mqtt->shard = NULL;
    mqtt->err = err;
    mqtt->stage = err ? MIGRATE_MQTT_UNKNOWN : MIGRATE_MQTT_COUNTED;
    migrate_report_resume(migrate);
}

static enum err record_read(struct broker_tracker *tracker,
                            const struct broker_tracker_record *record)
{
    const struct migrate_mqtt *mqtt = CONTAINER_OF(tracker, struct migrate_mqtt, tracker);
    return mqtt_shard_load(mqtt->shard, record->offset, record->value);
}

static void read_done(struct broker_tracker *tracker, enum err err)
{
    struct migrate *migrate = CONTAINER_OF(tracker, struct migrate, mqtt.tracker);
    if (!err && migrate->is_stopping)
        err = ERR_CLOSED;
    if (err || tracker->is_empty)
        count_end(migrate, err);
    else
        broker_tracker_read(tracker, unused_topic(migrate));
}

void migrate_mqtt_count(struct migrate *migrate)
{
    static const struct mqtt_shard_ops ops; /* a shard calls none before it is started */
    struct migrate_mqtt *mqtt = &migrate->mqtt;
    const struct broker_topic *topic = unused_topic(migrate);
    if (mqtt->stage == MIGRATE_MQTT_COUNTING)
        return;
    if (!topic || mqtt->stage == MIGRATE_MQTT_COUNTED) {
        count_end(migrate, ERR_OK);
        return;
    }
    mqtt->shard = mqtt_shard_new(&(struct mqtt_shard_options){
        .ops = &ops,
        .budget = reactor_budget(migrate->options.reactor),
        .seed = core_random(migrate->core),
    });
    if (!mqtt->shard) {
        count_end(migrate, ERR_NO_MEMORY);
        return;
    }
    mqtt->stage = MIGRATE_MQTT_COUNTING;
    broker_tracker_restart(&mqtt->tracker);
    broker_tracker_read(&mqtt->tracker, topic);
}

void migrate_mqtt_open(struct migrate *migrate)
{
    static const struct broker_tracker_ops ops = {
        .record = record_read, .done = read_done, .batch_size_max = MQTT_SHARD_CHUNK_SIZE_MAX};
    broker_tracker_init(&migrate->mqtt.tracker, &ops, migrate->core);
    if (unused_topic(migrate))
        log_warn(core_logger(migrate->core), "cluster",
                 "the MQTT sessions, queues and retained messages of the standalone server are "
                 "kept, but are not served while this node is a member of a cluster; \"leat "
                 "cluster join --dry-run\" counts them");
}

void migrate_mqtt_close(struct migrate *migrate)
{
    mqtt_shard_free(migrate->mqtt.shard);
    broker_tracker_deinit(&migrate->mqtt.tracker);
}
