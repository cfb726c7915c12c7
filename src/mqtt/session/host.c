// Loads the shard while this node leads the topic, and does its reads and writes.
// SPDX-License-Identifier: Apache-2.0
//
// A load begins with a write. Once that is committed, so is everything before it, and the shard
// reads up to there. Any failure discards the shard, whose memory is ahead of the log.
#include "broker/query_names.h"
#include "lib/base/hash.h"
#include "lib/base/shrinkable.h"
#include "lib/base/units.h"
#include "mqtt/session/state.h"

#define RETRY_MS       1000
#define RETRY_LONG_MS  60000 /* for a log that cannot be understood */
#define REPEAT_MS      20
#define WARN_MS        1000
#define LIMITS_MS      1000
#define GRACE_MS       10000
#define SLACK_SIZE     SHRINKABLE("mqtt: slack of the log", (size_t)16 << 20, 1024)
#define CACHE_SHARE    16 /* the cache has this fraction of the memory */
#define CACHE_SIZE_MAX SHRINKABLE("mqtt: cache of messages", (size_t)256 << 20, 128)
/* A failed replica leaves the ISR long before this. */
#define APPEND_NS UINT64_C(3600000000000)

static struct mqtt_service *service_of(struct mqtt_host *host)
{
    return CONTAINER_OF(host, struct mqtt_service, host);
}

void mqtt_host_complain(struct mqtt_service *service, const char *what, enum err err,
                        const char *why)
{
    struct mqtt_host *host = &service->host;
    bool is_permanent = err == ERR_UNSUPPORTED || err == ERR_CORRUPT;
    if (err != host->err_last && err != ERR_MOVED && !service->is_stopping)
        log_error(core_logger(service->core), "mqtt",
                  "cannot %s the topic " BROKER_QUERY_NAMES_MQTT ", so sessions must wait: %s",
                  what, why && why[0] ? why : broker_append_internal_text(err));
    host->err_last = err;
    host->retry_ns =
        core_now_ns(service->core) + (is_permanent ? RETRY_LONG_MS : RETRY_MS) * NS_PER_MS;
}

static void shard_drop(struct mqtt_service *service)
{
    struct mqtt_host *host = &service->host;
    host->is_serving = false;
    mqtt_link_drop_all(service);
    mqtt_shard_free(host->shard);
    host->shard = NULL;
    broker_tracker_restart(&host->tracker);
    broker_topic_unref(host->topic);
    host->topic = NULL;
    core_task_cancel(&host->run);
    core_timer_cancel(service->core, &host->timer);
    if (core_timer_is_set(&host->repeat))
        host->is_appending = false;
    core_timer_cancel(service->core, &host->repeat);
    mqtt_service_wake(service);
}

static void fail(struct mqtt_service *service, const char *what, enum err err)
{
    mqtt_host_complain(service, what, err,
                       err == ERR_UNSUPPORTED ? "a later release has written to it" : NULL);
    shard_drop(service);
}

/* --- running ---------------------------------------------------------------------------------- */

static void shard_run(struct core *core, struct core_task *task)
{
    struct mqtt_host *host = CONTAINER_OF(task, struct mqtt_host, run);
    int64_t now_ms = core_wall_ms(core), next_ms;
    if (mqtt_shard_run(host->shard, now_ms, &next_ms)) {
        fail(service_of(host), "serve", ERR_NO_MEMORY);
        return;
    }
    uint64_t lost_count = mqtt_shard_stats(host->shard)->lost;
    if (lost_count > host->lost_count)
        log_error(core_logger(core), "mqtt",
                  "messages or sessions are lost, because their records are damaged: count=%llu",
                  (unsigned long long)(lost_count - host->lost_count));
    host->lost_count = lost_count;
    /* The wall clock may be set meanwhile, so a long wait is divided. */
    if (next_ms == INT64_MAX)
        core_timer_cancel(core, &host->timer);
    else
        core_timer_set(core, &host->timer,
                       core_now_ns(core) +
                           (uint64_t)MIN(MAX(next_ms - now_ms, 0), RETRY_LONG_MS) * NS_PER_MS);
}

void mqtt_host_wake(struct mqtt_service *service)
{
    if (service->host.is_serving)
        core_task_post(service->core, &service->host.run);
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    mqtt_host_wake(CONTAINER_OF(timer, struct mqtt_service, host.timer));
}

/* --- reading ---------------------------------------------------------------------------------- */

static enum err record_read(struct broker_tracker *tracker,
                            const struct broker_tracker_record *record)
{
    struct mqtt_host *host = CONTAINER_OF(tracker, struct mqtt_host, tracker);
    if (host->is_serving) {
        mqtt_body_fill(host->shard, record->value);
        return ERR_OK;
    }
    /* The tracker would skip a corrupt record, but this one has passed its checksum. */
    enum err err = mqtt_shard_load(host->shard, record->offset, record->value);
    return err == ERR_CORRUPT ? ERR_UNSUPPORTED : err;
}

static void damage_skipped(struct broker_tracker *tracker, int64_t next)
{
    log_error(core_logger(tracker->core), "mqtt",
              "skipped damaged internal state: topic=" BROKER_QUERY_NAMES_MQTT
              " first=%lld next=%lld",
              (long long)tracker->offset, (long long)next);
}

static void serving_begin(struct mqtt_service *service)
{
    struct mqtt_host *host = &service->host;
    const struct mqtt_shard_stats *stats = mqtt_shard_stats(host->shard);
    /* Invariant 3: the load has read its own committed write. */
    DCHECK(!host->is_appending && host->tracker.offset > host->append.base_offset);
    mqtt_shard_start(host->shard, core_wall_ms(service->core));
    host->is_serving = true;
    host->lost_count = 0;
    log_info(core_logger(service->core), "mqtt",
             "this node serves the sessions: sessions=%llu queued=%llu retained=%llu",
             (unsigned long long)stats->sessions, (unsigned long long)stats->queued,
             (unsigned long long)stats->retained);
    mqtt_host_wake(service);
    mqtt_service_wake(service);
}

static void read_done(struct broker_tracker *tracker, enum err err)
{
    struct mqtt_service *service = CONTAINER_OF(tracker, struct mqtt_service, host.tracker);
    struct mqtt_host *host = &service->host;
    if (!host->shard) {
        mqtt_service_wake(service);
    } else if (err || tracker->is_empty) {
        fail(service, "read", err ? err : ERR_TRUNCATED);
    } else if (host->is_serving) {
        mqtt_body_filled(host->shard, tracker->offset);
        mqtt_host_wake(service);
    } else if (tracker->offset >= tracker->end) {
        serving_begin(service);
    } else if (!service->is_stopping) { /* a long load would outlast the broker */
        broker_tracker_read(tracker, host->topic);
    }
}

/* The tracker may complete inside the call, which the shard does not allow. */
static void read_start(struct core *core, struct core_task *task)
{
    struct mqtt_host *host = CONTAINER_OF(task, struct mqtt_host, read);
    if (host->is_serving)
        broker_tracker_read(&host->tracker, host->topic);
}

static void shard_read(void *arg, int64_t offset)
{
    struct mqtt_service *service = arg;
    service->host.tracker.offset = offset;
    core_task_post(service->core, &service->host.read);
}

/* --- writing ---------------------------------------------------------------------------------- */

static void append_done(struct broker_call *call)
{
    struct mqtt_service *service = CONTAINER_OF(call, struct mqtt_service, host.append.call);
    struct mqtt_host *host = &service->host;
    buf_unref(host->append.batch.buf);
    host->append.batch.buf = NULL;
    if (host->shard && call->err == ERR_BUSY) { /* nothing was written */
        core_timer_set(service->core, &host->repeat,
                       core_now_ns(service->core) + REPEAT_MS * NS_PER_MS);
        return;
    }
    host->is_appending = false;
    if (!host->shard) {
        mqtt_service_wake(service);
        return;
    }
    if (call->err) {
        fail(service, "write to", call->err);
        return;
    }
    host->tracker.end = host->append.base_offset + 1;
    if (host->is_serving) {
        host->err_last = ERR_OK;
        mqtt_chunk_written(host->shard, host->append.base_offset);
        mqtt_host_wake(service);
    } else {
        broker_tracker_read(&host->tracker, host->topic);
    }
}

static void append_send(struct core *core, struct core_timer *timer)
{
    struct mqtt_host *host = CONTAINER_OF(timer, struct mqtt_host, repeat);
    size_t size = build_size(&host->build);
    /* A full budget must not stop the writes that let the queues shrink. */
    struct buf *buf = buf_pool_get(core_buffers(core), size);
    buf = buf ? buf : buf_new(size);
    host->append = (struct broker_append){.call.done = append_done,
                                          .batch = {.buf = buf, .size = (uint32_t)size},
                                          .origin = BROKER_ORIGIN_SERVER,
                                          .is_open = true,
                                          .acks_all = true,
                                          .wait_ns = APPEND_NS};
    if (!buf || host->build.header.record_count == 0) {
        broker_call_fail(core, &host->append.call, ERR_NO_MEMORY);
        return;
    }
    build_write(&host->build, buf->data);
    broker_append(core, host->topic, 0, &host->append);
}

static void shard_write(void *arg, struct slice chunk)
{
    struct mqtt_service *service = arg;
    struct mqtt_host *host = &service->host;
    CHECK(!host->is_appending);
    host->is_appending = true;
    if (host->build.records.capacity > MAX(4 * chunk.size, (size_t)4 << 20)) {
        build_deinit(&host->build);
        build_init(&host->build, MQTT_SHARD_CHUNK_SIZE_MAX);
    }
    build_reset(&host->build);
    /* After a failure the batch is empty, which append_send() reports. */
    (void)!build_add(
        &host->build,
        &(struct build_record){.timestamp_ms = core_wall_ms(service->core), .value = chunk});
    append_send(service->core, &host->repeat);
}

/* After a failure the log is only longer, until the next round of cleaning. */
static void trim_done(struct broker_call *call)
{
    struct mqtt_service *service = CONTAINER_OF(call, struct mqtt_service, host.trim.call);
    service->host.is_trimming = false;
    if (call->err && service->host.is_serving)
        log_warn(core_logger(service->core), "mqtt",
                 "cannot delete old records of " BROKER_QUERY_NAMES_MQTT ": %s",
                 err_text(call->err));
}

static void shard_trim(void *arg, int64_t offset)
{
    struct mqtt_service *service = arg;
    struct mqtt_host *host = &service->host;
    if (host->is_trimming)
        return;
    host->is_trimming = true;
    host->trim = (struct broker_trim){.call.done = trim_done, .offset = offset};
    broker_trim(service->core, broker_partition_at(host->topic, 0), &host->trim);
}

/* --- the shard's other operations ------------------------------------------------------------- */

static struct mqtt_service_will will_of(struct slice account, const struct mqtt_item *will)
{
    return (struct mqtt_service_will){account, will->user, mqtt_item_message(will)};
}

static bool will_is_allowed(void *arg, struct slice account, const struct mqtt_item *item)
{
    const struct mqtt_service *service = arg;
    struct mqtt_service_will will = will_of(account, item);
    return service->options.will_is_allowed(service->options.arg, &will);
}

static void shard_send(void *arg, uint64_t front, struct text *take_events)
{
    struct mqtt_service *service = arg;
    struct slice rest = text_slice(take_events);
    struct mqtt_item event, item;
    if (front != MQTT_SHARD_FRONT_HOST) {
        mqtt_link_send_events(service, front, take_events);
        return;
    }
    while (!mqtt_item_read(&rest, &event)) {
        if (event.kind != MQTT_ITEM_WILL_DUE || mqtt_item_read(&event.payload, &item))
            continue;
        struct mqtt_service_will will = will_of(event.account, &item);
        service->options.will_publish(service->options.arg, &will);
    }
    text_deinit(take_events);
}

static bool has_lease(void *arg)
{
    const struct mqtt_service *service = arg;
    return !service->peers || cluster_admin_has_lease(service->options.cluster);
}

static uint64_t storage_max(void *arg, struct slice name)
{
    struct mqtt_service *service = arg;
    struct mqtt_host *host = &service->host;
    struct bus *bus = service->options.bus;
    struct bus_account account;
    if (store_is_full(service->options.store))
        return 0;
    if (core_now_ns(service->core) >= host->limits_ns) {
        host->limits_ns = core_now_ns(service->core) + LIMITS_MS * NS_PER_MS;
        map_deinit(&host->limits);
        map_init(&host->limits, core_random(service->core));
        for (size_t position = 0; bus->ops->account_next(bus, &position, &account);)
            if (account.has_jetstream && account.storage_size_max >= 0 &&
                !map_put_u64(&host->limits, hash_siphash(host->limits.seed, account.name),
                             (void *)((uintptr_t)account.storage_size_max + 1), NULL))
                host->limits_ns = 0;
    }
    void *found = name.data && host->limits.count > 0
                      ? map_get_u64(&host->limits, hash_siphash(host->limits.seed, name))
                      : NULL;
    return (uint64_t)(uintptr_t)found - 1;
}

static void overflowed(void *arg, struct slice account, struct slice name)
{
    struct mqtt_service *service = arg;
    if (core_now_ns(service->core) < service->host.warned_ns)
        return;
    service->host.warned_ns = core_now_ns(service->core) + WARN_MS * NS_PER_MS;
    log_warn(core_logger(service->core), "mqtt",
             "a queue has reached leat_max_queued, and drops its oldest messages: account=%.*s "
             "client=%.*s",
             (int)account.size, (const char *)account.data, (int)name.size,
             (const char *)name.data);
}

/* --- lifecycle -------------------------------------------------------------------------------- */

static void load_start(struct mqtt_service *service, const struct broker_topic *topic)
{
    static const struct mqtt_shard_ops ops = {
        .write = shard_write,
        .read = shard_read,
        .read_parts = mqtt_parts_read,
        .trim = shard_trim,
        .send = shard_send,
        .has_lease = has_lease,
        .storage_max = storage_max,
        .will_is_allowed = will_is_allowed,
        .overflowed = overflowed,
    };
    static const uint8_t mark[] = {MQTT_ITEM_MARK, 0};
    struct mqtt_host *host = &service->host;
    struct budget *budget = reactor_budget(service->options.reactor);
    DCHECK(!host->shard && !host->is_serving && !host->is_appending); /* invariant 4 */
    host->shard = mqtt_shard_new(&(struct mqtt_shard_options){
        .ops = &ops,
        .arg = service,
        .budget = budget,
        .seed = core_random(service->core),
        .cache_size_max = MIN(budget->size_max / CACHE_SHARE, CACHE_SIZE_MAX),
        .slack_size = SLACK_SIZE,
        /* No connection survives the restart of a single server. */
        .grace_ms = service->peers || service->has_linked ? GRACE_MS : 0,
        .takeover_ms = MQTT_TAKEOVER_MS,
    });
    if (!host->shard) {
        mqtt_host_complain(service, "load", ERR_NO_MEMORY, NULL);
        return;
    }
    host->topic = broker_topic_ref(topic);
    shard_write(service, slice_make(mark, sizeof(mark)));
}

bool mqtt_host_update(struct mqtt_service *service, const struct broker_topic *topic)
{
    struct mqtt_host *host = &service->host;
    const struct broker_partition *partition = topic ? broker_partition_at(topic, 0) : NULL;
    if (host->topic && partition != broker_partition_at(host->topic, 0))
        shard_drop(service);
    if (!partition || host->topic || service->is_stopping ||
        !(service->peers || service->options.is_wanted))
        return false;
    bool is_reading = host->tracker.is_busy || host->parts;
    if (host->is_appending || is_reading || core_now_ns(service->core) < host->retry_ns ||
        !mqtt_service_knows_streams(service))
        return true;
    if (service->peers || topic->internal)
        load_start(service, topic);
    else
        mqtt_host_complain(service, "use", ERR_INVALID, "a client has created it");
    return !host->topic;
}

void mqtt_host_init(struct mqtt_service *service)
{
    static const struct broker_tracker_ops ops = {.record = record_read,
                                                  .skipped = damage_skipped,
                                                  .done = read_done,
                                                  .batch_size_max = MQTT_SHARD_CHUNK_SIZE_MAX};
    struct mqtt_host *host = &service->host;
    broker_tracker_init(&host->tracker, &ops, service->core);
    build_init(&host->build, MQTT_SHARD_CHUNK_SIZE_MAX);
    core_task_init(&host->run, shard_run);
    core_task_init(&host->read, read_start);
    core_timer_init(&host->timer, timer_run);
    core_timer_init(&host->repeat, append_send);
    map_init(&host->limits, 0);
}

void mqtt_host_deinit(struct mqtt_service *service)
{
    shard_drop(service);
    core_task_cancel(&service->host.read);
    build_deinit(&service->host.build);
    map_deinit(&service->host.limits);
}
