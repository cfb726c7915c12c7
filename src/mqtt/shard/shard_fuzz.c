// Fuzz target of the shard: loads the input's records, and executes the requests after them.
// SPDX-License-Identifier: Apache-2.0
#include "mqtt/shard/shard.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct host {
    struct text written; /* everything that the shard has recorded */
    bool is_writing;
    bool is_reading;
};

static void host_write(void *arg, struct slice chunk)
{
    struct host *host = arg;
    host->is_writing = true;
    text_add(&host->written, chunk);
}

static void host_read(void *arg, int64_t offset)
{
    ((struct host *)arg)->is_reading = true;
}

static bool host_read_parts(void *arg, const struct mqtt_shard_part *parts, size_t count)
{
    for (size_t i = 0; i < count; i++)
        CHECK(parts[i].offset >= 0 && parts[i].size <= parts[i].distance);
    host_read(arg, parts->offset);
    return true;
}

static void host_trim(void *arg, int64_t offset)
{
}

static void host_send(void *arg, uint64_t front, struct text *take_events)
{
    struct slice rest = text_slice(take_events);
    struct mqtt_item event;
    while (rest.size > 0)
        CHECK(!mqtt_item_read(&rest, &event));
    text_deinit(take_events);
}

static bool has_lease(void *arg)
{
    return true;
}

static uint64_t storage_max(void *arg, struct slice account)
{
    return UINT64_MAX;
}

static bool will_is_allowed(void *arg, struct slice account, const struct mqtt_item *will)
{
    return true;
}

static void overflowed(void *arg, struct slice account, struct slice name)
{
}

static void serve(struct mqtt_shard *shard, struct host *host, struct slice records,
                  struct slice requests)
{
    int64_t now_ms = 1000, next_ms, offset = 0;
    mqtt_shard_start(shard, now_ms);
    for (int turn = 0; turn < 12; turn++, now_ms *= 3) {
        if (turn % 8 == 0)
            mqtt_request_input(shard, 1, requests, now_ms);
        if (turn == 6)
            mqtt_shard_detach(shard, 1, now_ms);
        CHECK(!mqtt_shard_run(shard, now_ms, &next_ms));
        if (host->is_writing)
            mqtt_chunk_written(shard, ++offset);
        if (host->is_reading) {
            mqtt_body_fill(shard, records);
            mqtt_body_filled(shard, 1);
        }
        host->is_writing = host->is_reading = false;
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct mqtt_shard_ops ops = {host_write,  host_read,       host_read_parts,
                                              host_trim,   host_send,       has_lease,
                                              storage_max, will_is_allowed, overflowed};
    struct slice requests = slice_make(data, size), rest = requests;
    struct mqtt_item item;
    struct host host = {0};
    struct budget budget;
    while (!mqtt_item_read(&rest, &item) && item.kind < MQTT_ITEM_CONNECT)
        requests = rest;
    struct slice records = slice_make(data, size - requests.size);
    const struct mqtt_shard_options options = {.ops = &ops,
                                               .arg = &host,
                                               .budget = &budget,
                                               .cache_size_max = 1 << 20,
                                               .grace_ms = 5000,
                                               .takeover_ms = 1000};
    budget_init(&budget, (size_t)64 << 20);
    struct mqtt_shard *shard = mqtt_shard_new(&options);
    if (!mqtt_shard_load(shard, 0, records))
        serve(shard, &host, records, requests);
    mqtt_shard_free(shard);
    shard = mqtt_shard_new(&options);
    if (!mqtt_shard_load(shard, 0, records) &&
        !mqtt_shard_load(shard, 1, text_slice(&host.written)))
        mqtt_shard_start(shard, 1000);
    mqtt_shard_free(shard);
    CHECK(budget_total(&budget) == 0);
    text_deinit(&host.written);
    return 0;
}
