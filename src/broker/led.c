// Tells core 0 which partitions the cores lead, so that it can put them into their topics.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/leader_state.h"
#include "cluster/cluster.h"

static struct broker_led *led_of(const struct tree_node *node)
{
    return node ? CONTAINER_OF((struct tree_node *)node, struct broker_led, node) : NULL;
}

static int led_compare(const struct tree_node *a, const struct tree_node *b)
{
    return memcmp(&led_of(a)->key, &led_of(b)->key, sizeof(struct store_log_key));
}

static void topics_update(struct core *core, struct core_task *task)
{
    struct broker *broker = broker_of(core);
    if (!broker_cluster_update(core, broker->cluster_ops->metadata(broker->cluster)))
        cluster_recheck(broker->cluster);
}

static void topic_mark(struct core *core, const struct broker_led *led)
{
    broker_cluster_leader_changed(broker_of(core), &led->key.topic);
    core_task_post(core, &broker_of(core)->led_task);
}

static void led_add(struct core *core, struct core_message *message)
{
    struct broker_led *led = CONTAINER_OF(message, struct broker_led, begun);
    const struct broker_topic *topic =
        broker_topic_view_find_id(&broker_core(core)->cluster, &led->key.topic);
    /* Listeners must see that an earlier leadership has ended. */
    if (topic && broker_partition_at(topic, (int32_t)led->key.partition))
        topics_update(core, NULL);
    CHECK(!tree_insert(&broker_of(core)->led, &led->node));
    topic_mark(core, led);
}

static void led_free(struct broker *broker, struct broker_led *led)
{
    tree_remove(&broker->led, &led->node);
    broker_partition_unref(led->partition);
    free(led);
}

static void led_remove(struct core *core, struct core_message *message)
{
    struct broker_led *led = CONTAINER_OF(message, struct broker_led, ended);
    topic_mark(core, led);
    led_free(broker_of(core), led);
}

static void core_zero_tell(struct core *core, struct core_message *message)
{
    if (core_id(core) == 0)
        message->run(core, message);
    else
        core_send(core, 0, message);
}

void broker_led_begin(struct core *core, struct broker_led *led, struct broker_partition *partition)
{
    *led = (struct broker_led){.key = {partition->topic_id, partition->index},
                               .partition = broker_partition_ref(partition),
                               .begun.run = led_add,
                               .ended.run = led_remove};
    core_zero_tell(core, &led->begun);
}

void broker_led_end(struct core *core, struct broker_led *take_led)
{
    core_zero_tell(core, &take_led->ended);
}

static struct broker_partition *partition_ref(const struct broker *broker, const struct uuid *topic,
                                              uint32_t index)
{
    struct broker_led probe = {.key = {*topic, index}};
    const struct broker_led *led = led_of(tree_find(&broker->led, &probe.node));
    return led ? broker_partition_ref(led->partition) : NULL;
}

void broker_led_fill(const struct broker *broker, const struct broker_topic *topic)
{
    for (uint32_t i = 0; i < topic->partition_count; i++)
        topic->partitions[i] = partition_ref(broker, &topic->id, i);
    broker_topic_version_of(topic)->side =
        partition_ref(broker, &topic->id, CLUSTER_SIDE_PARTITION);
}

void broker_led_init(struct broker *broker)
{
    tree_init(&broker->led, led_compare);
    core_task_init(&broker->led_task, topics_update);
}

void broker_led_close(struct broker *broker)
{
    core_task_cancel(&broker->led_task);
    while (broker->led.root)
        led_free(broker, led_of(broker->led.root));
}
