// Opens and closes the service, and drives the host and the links on core 0.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/query_names.h"
#include "broker/registry/registry.h"
#include "lib/base/units.h"
#include "mqtt/session/state.h"

#define RETRY_MS 100
#define CHECK_MS 500

static const struct broker_topic *topic_of(const struct mqtt_service *service)
{
    return broker_topic_find(service->core,
                             service->peers ? BROKER_SCOPE_CLUSTER : BROKER_SCOPE_LOCAL,
                             SLICE_LITERAL(BROKER_QUERY_NAMES_MQTT));
}

bool mqtt_service_is_on(const struct mqtt_service *service)
{
    return service && (service->options.is_wanted || (service->peers && topic_of(service)));
}

bool mqtt_service_knows_streams(const struct mqtt_service *service)
{
    return !service->peers || broker_registry_is_loaded(broker_registry_of(service->core));
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct mqtt_service *service = CONTAINER_OF(timer, struct mqtt_service, timer);
    const struct broker_topic *topic = topic_of(service);
    if (!topic && service->is_used && service->options.is_wanted && !service->is_stopping)
        mqtt_create_topic(service);
    bool is_waiting = mqtt_host_update(service, topic);
    mqtt_link_update(service, topic);
    is_waiting |= service->is_used && !service->is_linked && service->options.is_wanted;
    bool has_links = service->peers && (service->is_used || !list_empty(&service->links));
    if ((is_waiting || has_links) && !core_timer_is_set(timer))
        core_timer_set(core, timer,
                       core_now_ns(core) + (is_waiting ? RETRY_MS : CHECK_MS) * NS_PER_MS);
}

void mqtt_service_wake(struct mqtt_service *service)
{
    if (!service->is_closed)
        core_timer_set(service->core, &service->timer, 0);
}

static void topic_changed(struct broker_topic_listener *listener, const struct broker_topic *before,
                          const struct broker_topic *after)
{
    struct mqtt_service *service = CONTAINER_OF(listener, struct mqtt_service, topics);
    const struct broker_topic *held = service->host.topic;
    if (!slice_equal_text(after ? after->name : before->name, BROKER_QUERY_NAMES_MQTT))
        return;
    /* A deposed shard must not answer again in this turn. */
    if (held && (!after || broker_partition_at(after, 0) != broker_partition_at(held, 0)))
        mqtt_host_update(service, NULL);
    mqtt_service_wake(service);
}

struct mqtt_service *mqtt_service_open(const struct mqtt_service_options *options)
{
    struct mqtt_service *service = calloc(1, sizeof(*service));
    unsigned count = reactor_core_count(options->reactor);
    struct mqtt_session_front *fronts = aligned_alloc(MQTT_CACHE_LINE, count * sizeof(*fronts));
    if (!service || !fronts) {
        free(service);
        free(fronts);
        return NULL;
    }
    service->options = *options;
    service->core = reactor_core(options->reactor, 0);
    service->peers = options->peers;
    service->fronts = fronts;
    service->front_count = count;
    for (unsigned i = 0; i < count; i++)
        mqtt_session_front_init(&fronts[i], service, reactor_core(options->reactor, i));
    core_timer_init(&service->timer, timer_run);
    mqtt_host_init(service);
    mqtt_link_open(service);
    list_init(&service->topics.node);
    service->topics.changed = topic_changed;
    if (service->peers)
        broker_cluster_listen(service->core, &service->topics);
    mqtt_service_wake(service);
    return service;
}

void mqtt_service_stop(struct mqtt_service *service)
{
    if (!service)
        return;
    service->is_stopping = true;
    if (!service->host.is_serving)
        return;
    mqtt_shard_hurry(service->host.shard);
    service->host.run.run(service->core, &service->host.run);
}

const struct mqtt_shard_stats *mqtt_service_stats(const struct mqtt_service *service)
{
    return service && service->host.is_serving ? mqtt_shard_stats(service->host.shard) : NULL;
}

void mqtt_service_close(struct mqtt_service *service)
{
    if (!service || service->is_closed)
        return;
    service->is_closed = true;
    core_timer_cancel(service->core, &service->timer);
    list_remove(&service->topics.node);
    mqtt_link_close(service);
    mqtt_host_deinit(service);
    for (unsigned i = 0; i < service->front_count; i++)
        mqtt_session_front_stop(&service->fronts[i]);
}

void mqtt_service_free(struct mqtt_service *service)
{
    if (!service)
        return;
    CHECK(service->is_closed);
    for (unsigned i = 0; i < service->front_count; i++)
        mqtt_session_front_deinit(&service->fronts[i]);
    buf_unref(service->host.append.batch.buf);
    broker_tracker_deinit(&service->host.tracker);
    free(service->host.parts);
    free(service->fronts);
    free(service);
}
