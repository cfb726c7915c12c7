// Counts the MQTT state of a former single server, which cannot move into the cluster.
// SPDX-License-Identifier: Apache-2.0
#include "broker/query_names.h"
#include "mqtt/shard/shard.h"
#include "service/join/state.h"

static const struct broker_topic *unused_topic(const struct join *join)
{
    const struct broker_topic *topic =
        broker_topic_find(join->core, BROKER_SCOPE_LOCAL, SLICE_LITERAL(BROKER_QUERY_NAMES_MQTT));
    return join->options.shares_sessions && topic && topic->internal ? topic : NULL;
}

/* Nothing writes to the topic any more, so a result stays valid. */
static void count_end(struct join *join, enum err err)
{
    struct join_mqtt *mqtt = &join->mqtt;
    if (!err && mqtt->shard) {
        const struct mqtt_shard_stats *stats = mqtt_shard_stats(mqtt->shard);
        mqtt->retained = stats->retained;
        mqtt->queued = stats->queued;
        mqtt->subscriptions = stats->subscriptions;
    }
    mqtt_shard_free(mqtt->shard);
    mqtt->shard = NULL;
    mqtt->err = err;
    mqtt->stage = err ? JOIN_MQTT_UNKNOWN : JOIN_MQTT_COUNTED;
    join_plan_resume(join);
}

static enum err record_read(struct broker_tracker *tracker,
                            const struct broker_tracker_record *record)
{
    const struct join_mqtt *mqtt = CONTAINER_OF(tracker, struct join_mqtt, tracker);
    return mqtt_shard_load(mqtt->shard, record->offset, record->value);
}

static void read_done(struct broker_tracker *tracker, enum err err)
{
    struct join *join = CONTAINER_OF(tracker, struct join, mqtt.tracker);
    if (!err && join->is_stopping)
        err = ERR_CLOSED;
    if (err || tracker->is_empty)
        count_end(join, err);
    else
        broker_tracker_read(tracker, unused_topic(join));
}

void join_mqtt_count(struct join *join)
{
    static const struct mqtt_shard_ops ops; /* a shard calls none before it is started */
    struct join_mqtt *mqtt = &join->mqtt;
    const struct broker_topic *topic = unused_topic(join);
    if (mqtt->stage == JOIN_MQTT_COUNTING)
        return;
    if (!topic || mqtt->stage == JOIN_MQTT_COUNTED) {
        count_end(join, ERR_OK);
        return;
    }
    mqtt->shard = mqtt_shard_new(&(struct mqtt_shard_options){
        .ops = &ops,
        .budget = reactor_budget(join->options.reactor),
        .seed = core_random(join->core),
    });
    if (!mqtt->shard) {
        count_end(join, ERR_NO_MEMORY);
        return;
    }
    mqtt->stage = JOIN_MQTT_COUNTING;
    broker_tracker_restart(&mqtt->tracker);
    broker_tracker_read(&mqtt->tracker, topic);
}

void join_mqtt_open(struct join *join)
{
    static const struct broker_tracker_ops ops = {
        .record = record_read, .done = read_done, .batch_size_max = MQTT_SHARD_CHUNK_SIZE_MAX};
    broker_tracker_init(&join->mqtt.tracker, &ops, join->core);
    if (unused_topic(join))
        log_warn(core_logger(join->core), "cluster",
                 "the MQTT sessions, queues and retained messages of the standalone server are "
                 "kept, but are not served while this node is a member of a cluster; \"leat "
                 "cluster join --dry-run\" counts them");
}

void join_mqtt_close(struct join *join)
{
    mqtt_shard_free(join->mqtt.shard);
    broker_tracker_deinit(&join->mqtt.tracker);
}
