// The workload that fills all disks, and demands that readers and operators are served meanwhile.
// SPDX-License-Identifier: Apache-2.0
#include "lib/wire/kafka_delete_records.h"
#include "lib/wire/kafka_produce.h"
#include "sim/server/kafka_admin.h"
#include "sim/server/kafka_batches.h"
#include "sim/server/nats_client.h"

#define TOPIC        "ballast"
#define STREAM       "BALLAST"
#define FREE_MIB_MIN 40 /* of the reserve */
#define FREE_MIB_MAX 60
#define GAP_MS_MAX   3000 /* between two disks */
#define NOTICE_MS    3000 /* in which all nodes learn of a full disk */
#define WATCH_MS     6000

static struct admin admin;
static struct caller owner; /* writes to the topic, and then trims it */
static unsigned route;
static int64_t acked_end;
static bool must_trim, is_trimmed;

static int16_t produced(struct caller *caller, const void *message)
{
    const struct kafka_produce_response_partition *result =
        ((const struct kafka_produce_response *)message)->responses->partition_responses;
    if (result->error_code == KAFKA_NONE)
        acked_end = result->base_offset + 1;
    return result->error_code;
}

static void record_send(struct caller *caller)
{
    static struct codec_output batch;
    struct build build;
    struct build_record record = {.timestamp_ms = core_wall_ms(caller->sim->clients.core),
                                  .value = SLICE_LITERAL(TOPIC)};
    build_init(&build, BATCH_SIZE_MAX);
    CHECK(build_add(&build, &record) == ERR_OK);
    batches_finish(caller->sim, &build, &batch);
    caller->rests = true;
    caller_call(caller, caller_produce_call(caller, route, &batch, produced));
}

static int16_t trimmed(struct caller *caller, const void *message)
{
    const struct kafka_delete_records_response *response = message;
    is_trimmed = response->topics->partitions->error_code == KAFKA_NONE;
    return response->topics->partitions->error_code;
}

static void trim_send(struct caller *caller)
{
    void *partition = NEW(caller, kafka_delete_records_request_partition, .offset = acked_end);
    void *topic =
        NEW(caller, kafka_delete_records_request_topic, SLICE_LITERAL(TOPIC), partition, 1);
    void *request = NEW(caller, kafka_delete_records_request, topic, 1, 3000);
    caller_call(caller, (struct call){route, API(delete_records), 2, request, .take = trimmed});
}

static void owner_act(struct caller *caller)
{
    if (!must_trim)
        record_send(caller);
    else if (!is_trimmed)
        trim_send(caller);
}

static const char *record_lack(struct sim *sim, void *arg)
{
    return acked_end > 0 ? NULL : "the ballast gets no record";
}

static void ballast_create(struct sim *sim)
{
    admin_start(&admin, sim, "janitor");
    admin_topic_create(&admin, TOPIC, 1, sim->hub_count > 1 ? "min.insync.replicas=2\n" : "");
    admin_await(&admin);
    route = callers_route_add(TOPIC, 0);
    owner = (struct caller){sim, "owner", .act = owner_act};
    caller_start(&owner);
    nats_insist(sim, NULL, "STREAM.CREATE." STREAM,
                FORMAT("{\"name\":\"" STREAM "\",\"num_replicas\":%d}", MIN(sim->hub_count, 3)));
    sim_await(sim, record_lack, NULL);
}

static void disk_fill(struct sim *sim, struct member *member)
{
    struct os *os = os_fake_os(member->host.fake);
    struct os_space space;
    uint64_t free_mib = FREE_MIB_MIN + sim_dice(sim, FREE_MIB_MAX - FREE_MIB_MIN);
    TRACE(&member->host, "has only %u MiB of disk space", (unsigned)free_mib);
    member->faults_had |= 1u << FAULT_FULL_DISK;
    CHECK(os->ops->space(os, "/", &space) == 0);
    os_fake_capacity_set(member->host.fake,
                         space.total_bytes - space.free_bytes + (free_mib << 20));
}

/* A stream that copies another cannot grow, so its readers are excused. */
static const char *progress_lack(struct sim *sim, void *arg)
{
    uint64_t since = *(const uint64_t *)arg;
    const char *text = is_trimmed ? groups_workload.lack(sim, since) : "a topic cannot be trimmed";
    list_for_each (node, &sim->ledger.readers) {
        const struct reader *reader = LIST_ENTRY(node, struct reader, node);
        if (!text && !(reader->log && reader->log->is_copy))
            text = ledger_reader_lack(&sim->ledger, reader, since);
    }
    static char words[512];
    return text ? format_into(words, "while all disks are full, %s", text) : NULL;
}

static int32_t leader_epoch(struct sim *sim)
{
    const struct controller *c = &sim->site.controller;
    int32_t at = partition_named(c, SLICE_LITERAL(TOPIC), 0);
    return at < 0 ? 0 : c->partitions[at].leader_epoch;
}

static void interlude(struct sim *sim)
{
    ballast_create(sim);
    uint64_t gap_ms_max = sim_dice(sim, 2) ? GAP_MS_MAX : 1;
    sim->awaited_since = UINT64_MAX;
    for (int32_t i = 0, first = sim_hub(sim)->id; i < sim->hub_count; i++) {
        disk_fill(sim, &sim->site.members[1 + (first + i) % sim->hub_count]);
        sim_run_for(sim, sim_dice(sim, gap_ms_max));
    }
    sim_run_for(sim, NOTICE_MS);
    uint64_t since = sim->ledger.clock;
    must_trim = true;
    sim_await(sim, progress_lack, &since);
    int32_t epoch = leader_epoch(sim);
    nats_insist(sim, NULL, "CONSUMER.CREATE." STREAM ".late",
                "{\"stream_name\":\"" STREAM "\",\"config\":{\"durable_name\":\"late\"}}");
    nats_insist(sim, NULL, "STREAM.PURGE." STREAM, "");
    nats_insist(sim, NULL, "STREAM.DELETE." STREAM, "");
    sim_run_for(sim, WATCH_MS);
    REQUIRE(&sim->site.world, leader_epoch(sim) == epoch, "%s", "full nodes exchange a leadership");
    admin_topic_delete(&admin, TOPIC);
    admin_await(&admin);
}

const struct workload full_workload = {"full", 20, .interlude = interlude};
