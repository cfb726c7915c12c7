// The only client of a partition that drops records: it writes, reads, trims and lists offsets.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>

#include "lib/wire/kafka_delete_records.h"
#include "lib/wire/kafka_end_txn.h"
#include "lib/wire/kafka_init_producer_id.h"
#include "lib/wire/kafka_list_offsets.h"
#include "lib/wire/kafka_produce.h"
#include "sim/server/cleanup.h"
#include "sim/server/kafka_batches.h"
#include "sim/server/quorum.h"

#define PRODUCER_ID    3000000
#define TRANSACTION_MS 900000 /* longer than a history, so only the client ends a transaction */
#define TIMEOUT_MS     1000

enum { LATEST = -1, EARLIEST = -2, MAX_TIMESTAMP = -3 }; /* as in ListOffsets */

struct producer {
    int64_t id;
    int16_t epoch;
    int32_t sequence;
};

struct client {
    struct caller caller;
    struct cleanup_partition *partition;
    struct producer plain;
    struct producer transactional; /* its id is -1 at first */
    struct producer *sender;       /* of the pending batch */
    struct cleanup_record pending[CLEANUP_RECORDS_MAX];
    unsigned pending_count;
    struct codec_output batch;
    uint32_t id_last;
    uint64_t sent_at;
    int64_t open_from;          /* the first offset of the open transaction, or NO_OFFSET */
    enum cleanup_state outcome; /* of the pending EndTxn, or CLEANUP_OPEN */
    int32_t leader_epoch;
    int32_t partition_epoch; /* when the pending request was sent */
    bool is_current;         /* that request goes to the latest leader */
    bool needs_start;
    int64_t asked; /* the timestamp of ListOffsets, or the offset of DeleteRecords */
    int64_t cursor;
    bool is_scanning; /* the sealed log, from its start and on one leader */
    int64_t garbage;  /* an offset that this scan has found, or NO_OFFSET */
    char lack[512];
};

static struct client *client_of(struct caller *caller)
{
    return CONTAINER_OF(caller, struct client, caller);
}

/* As in Kafka, a coordinator refuses by its old state until it learns that it was replaced. Only
 * a fenced node must know that by itself. */
static int16_t error_take(struct caller *caller, int16_t code)
{
    const struct controller *c = &caller->sim->site.controller;
    bool is_refusal = code == KAFKA_INVALID_TXN_STATE || code == KAFKA_PRODUCER_FENCED ||
                      code == KAFKA_INVALID_PRODUCER_EPOCH;
    for (int32_t id = 1; is_refusal && id <= caller->sim->site.cluster_count; id++)
        if (is_active(c, id) && c->brokers[id].seen + 1 < c->end)
            return KAFKA_NOT_COORDINATOR;
    return code;
}

/* --- writing ---------------------------------------------------------------------------------- */

/* Low keys change often, so that the others have old values and tombstones. */
static struct cleanup_record record_choose(struct client *client)
{
    const struct cleanup_topic *topic = client->partition->topic;
    struct sim *sim = topic->sim;
    struct cleanup_record record = {CLEANUP_OPEN, ++client->id_last, CLEANUP_KEYS_MAX,
                                    .sent_ms = core_wall_ms(sim->clients.core)};
    record.timestamp_ms = record.sent_ms + topic->jitter_ms;
    if (topic->is_final) {
        record.timestamp_ms += topic->segment_ms + 1 + (topic->is_compacted ? topic->ahead_ms : 0);
        return record;
    }
    record.timestamp_ms -= (int64_t)sim_dice(sim, 2 * (uint64_t)topic->jitter_ms + 1);
    record.key = (unsigned)sim_dice(sim, 1 + sim_dice(sim, topic->key_count));
    record.id = sim_dice(sim, 4) ? record.id : 0;
    return record;
}

static void batch_build(struct client *client)
{
    const struct cleanup_topic *topic = client->partition->topic;
    struct sim *sim = topic->sim;
    bool is_transactional = topic->has_transactions && !topic->is_final && sim_dice(sim, 2);
    struct build build;
    build_init(&build, BATCH_SIZE_MAX);
    client->sender = is_transactional ? &client->transactional : &client->plain;
    client->pending_count =
        1 + (topic->is_final ? 0 : (unsigned)sim_dice(sim, CLEANUP_RECORDS_MAX));
    for (unsigned i = 0; i < client->pending_count; i++) {
        client->pending[i] = record_choose(client);
        struct build_record record = {.timestamp_ms = client->pending[i].timestamp_ms,
                                      .key = slice_text(FORMAT("key%u", client->pending[i].key)),
                                      .value = cleanup_value(client->pending[i].id)};
        CHECK(build_add(&build, &record) == ERR_OK);
    }
    build.header.attributes = is_transactional ? BATCH_TRANSACTIONAL : 0;
    build.header.producer_id = client->sender->id;
    build.header.producer_epoch = client->sender->epoch;
    build.header.base_sequence = client->sender->sequence;
    batches_finish(sim, &build, &client->batch);
    client->sent_at = ++sim->ledger.clock;
    client->partition->is_writing = true;
}

static void batch_place(struct client *client, int64_t offset)
{
    struct cleanup_partition *partition = client->partition;
    CHECK(offset + 2 * CLEANUP_RECORDS_MAX < CLEANUP_OFFSETS_MAX);
    partition->size += (int64_t)client->batch.size;
    partition->end = offset;
    for (struct cleanup_record *each = client->pending;
         each < client->pending + client->pending_count; each++) {
        TRACE(&client->caller.sim->clients,
              "%s has a %s of key %u at offset %" PRId64 ", time %" PRId64, partition->name,
              each->id ? "value" : "tombstone", each->key, partition->end, each->timestamp_ms);
        each->position = partition->size;
        partition->records[partition->end++] = *each;
    }
    if (client->sender == &client->plain)
        cleanup_decide(partition, offset, CLEANUP_COMMITTED);
    else if (client->open_from == NO_OFFSET)
        client->open_from = offset;
    cleanup_update(partition);
}

static int16_t produced(struct caller *caller, const void *message)
{
    struct client *client = client_of(caller);
    struct cleanup_partition *partition = client->partition;
    const struct kafka_produce_response_partition *result =
        ((const struct kafka_produce_response *)message)->responses->partition_responses;
    if (result->error_code)
        return error_take(caller, result->error_code);
    /* As in Kafka, a replica does not know the producer of a batch that expired before its copy. */
    while (partition->end < result->base_offset && !partition->topic->has_transactions) {
        batch_place(client, partition->end);
        CLEANUP_REQUIRE(partition,
                        cleanup_replicas(partition) && partition->start_max == partition->end,
                        "stores a batch again at offset %" PRId64, result->base_offset);
    }
    CLEANUP_REQUIRE(partition, result->base_offset >= partition->end,
                    "uses the offset %" PRId64 " again", result->base_offset);
    batch_place(client, result->base_offset);
    quorum_note(caller->sim, partition->topic->name, partition->index, partition->end - 1);
    client->sender->sequence += (int32_t)client->pending_count;
    partition->is_writing = false;
    partition->is_sealed = client->pending->key == CLEANUP_KEYS_MAX;
    partition->served_at = client->sent_at;
    return KAFKA_NONE;
}

static void produce(struct client *client)
{
    if (!client->partition->is_writing)
        batch_build(client);
    struct call call =
        caller_produce_call(&client->caller, client->partition->route, &client->batch, produced);
    if (client->sender == &client->plain)
        ((struct kafka_produce_request *)call.request)->transactional_id = SLICE_NULL;
    caller_call(&client->caller, call);
}

/* --- transactions ----------------------------------------------------------------------------- */

static int16_t initialized(struct caller *caller, const void *message)
{
    const struct kafka_init_producer_id_response *response = message;
    if (response->error_code == KAFKA_NONE)
        client_of(caller)->transactional =
            (struct producer){response->producer_id, response->producer_epoch, 0};
    return response->error_code;
}

static void initialize(struct caller *caller)
{
    void *request = NEW(caller, kafka_init_producer_id_request,
                        slice_text(caller->transactional_id), TRANSACTION_MS, -1, -1);
    caller_call(caller, (struct call){ROUTE_TRANSACTION, API(init_producer_id), 5, request,
                                      .take = initialized});
}

static int16_t ended(struct caller *caller, const void *message)
{
    struct client *client = client_of(caller);
    const struct kafka_end_txn_response *response = message;
    if (response->error_code)
        return error_take(caller, response->error_code);
    TRACE(&caller->sim->clients, "%s %s from offset %" PRId64, caller->name,
          client->outcome == CLEANUP_COMMITTED ? "commits" : "aborts", client->open_from);
    cleanup_decide(client->partition, client->open_from, client->outcome);
    client->transactional = (struct producer){response->producer_id, response->producer_epoch, 0};
    client->open_from = NO_OFFSET;
    client->outcome = CLEANUP_OPEN;
    return KAFKA_NONE;
}

static void transaction_end(struct client *client)
{
    struct caller *caller = &client->caller;
    if (client->outcome == CLEANUP_OPEN)
        client->outcome = sim_dice(caller->sim, 2) ? CLEANUP_COMMITTED : CLEANUP_ABORTED;
    void *request = NEW(caller, kafka_end_txn_request, slice_text(caller->transactional_id),
                        client->transactional.id, client->transactional.epoch,
                        client->outcome == CLEANUP_COMMITTED);
    caller_call(caller, (struct call){ROUTE_TRANSACTION, API(end_txn), 5, request, .take = ended});
}

/* --- reading ---------------------------------------------------------------------------------- */

static void cursor_advance(struct client *client, int64_t offset)
{
    while (client->cursor < offset)
        cleanup_gap_check(client->partition, client->cursor++);
}

static void records_take(struct client *client, const struct kafka_fetch_response_partition *from)
{
    struct slice bytes = from->records.bytes, records;
    struct batch_header header;
    struct record record;
    while (batches_next(client->caller.sim, &bytes, &header, &records)) {
        bool is_aborted = batches_is_aborted(from, &header, records);
        while (!(header.attributes & BATCH_CONTROL) && record_next(&records, &record) == ERR_OK) {
            int64_t offset = header.base_offset + record.offset_delta;
            if (offset < client->cursor)
                continue;
            cursor_advance(client, offset);
            cleanup_record_check(client->partition, &header, &record, is_aborted);
            if (cleanup_is_garbage(client->partition, client->cursor++))
                client->garbage = offset;
        }
        cursor_advance(client, batch_last_offset(&header) + 1);
    }
}

static void scan_end(struct client *client)
{
    struct cleanup_partition *partition = client->partition;
    if (partition->topic->limits.ms < CLEANUP_UNLIMITED && partition->start < partition->end)
        client->garbage = partition->start;
    (void)format_into(client->lack, "%s never drops offset %" PRId64, partition->name,
                      client->garbage);
    partition->lack = client->garbage == NO_OFFSET ? NULL : client->lack;
    partition->scan_epoch = client->leader_epoch;
    client->is_scanning = false;
    client->caller.rests = true;
}

static int16_t fetched(struct caller *caller, const void *message)
{
    struct client *client = client_of(caller);
    struct cleanup_partition *partition = client->partition;
    const struct kafka_fetch_response_partition *result =
        ((const struct kafka_fetch_response *)message)->responses->partitions;
    int64_t offset = client->cursor;
    if (!client->is_current)
        return KAFKA_FENCED_LEADER_EPOCH;
    cleanup_update(partition);
    if (result->error_code == KAFKA_OFFSET_OUT_OF_RANGE) {
        CLEANUP_REQUIRE(partition, offset < partition->start_max,
                        "reports offset %" PRId64 " as out of range", offset);
        client->needs_start = true;
        client->is_scanning = false;
        return KAFKA_NONE;
    }
    if (result->error_code)
        return result->error_code;
    TRACE(&caller->sim->clients, "%s gets %zu bytes at offset %" PRId64 ", and the start %" PRId64,
          caller->name, result->records.bytes.size, offset, result->log_start_offset);
    CLEANUP_REQUIRE(partition, offset >= partition->start_min, "serves the deleted offset %" PRId64,
                    offset);
    cleanup_start_check(partition, result->log_start_offset);
    records_take(client, result);
    if (client->is_scanning && client->cursor >= partition->end)
        scan_end(client);
    return KAFKA_NONE;
}

static void fetch(struct client *client)
{
    const struct cleanup_partition *partition = client->partition;
    struct sim *sim = client->caller.sim;
    if (partition->is_sealed && !client->is_scanning) {
        client->is_scanning = true;
        client->garbage = NO_OFFSET;
        client->cursor = partition->start;
    } else if (!partition->is_sealed &&
               (client->cursor >= partition->end || client->cursor < partition->start ||
                sim_dice(sim, 4) == 0)) {
        int64_t first = MAX(partition->start - 1, 0);
        client->cursor =
            sim_dice(sim, 2)
                ? partition->start
                : first + (int64_t)sim_dice(sim, (uint64_t)(partition->end - first + 1));
    }
    caller_call(&client->caller,
                caller_fetch_call(&client->caller, partition->route, client->cursor, fetched));
}

/* --- ListOffsets ------------------------------------------------------------------------------ */

/* A marker has the time of a server, which the model does not know. */
static void search_check(const struct client *client, int64_t found, int64_t found_ms)
{
    const struct cleanup_partition *partition = client->partition;
    /* As in Kafka, nothing is found if a marker above the high watermark has the greatest time. */
    if (found == NO_OFFSET && client->asked == MAX_TIMESTAMP &&
        partition->topic->has_transactions && cleanup_replicas(partition))
        return;
    if (found != NO_OFFSET) {
        const struct cleanup_record *record = &partition->records[found];
        bool is_marker = partition->topic->has_transactions && record->state == CLEANUP_MARKER;
        CLEANUP_REQUIRE(partition,
                        found >= partition->start_min && found_ms >= client->asked &&
                            (is_marker || record->timestamp_ms == found_ms),
                        "wrongly finds offset %" PRId64 " for the time %" PRId64, found,
                        client->asked);
    }
    for (int64_t offset = partition->start_max; offset < partition->end; offset++) {
        int64_t ms = partition->records[offset].timestamp_ms;
        bool is_better = client->asked == MAX_TIMESTAMP
                             ? ms > found_ms
                             : ms >= client->asked && (found == NO_OFFSET || offset < found);
        CLEANUP_REQUIRE(partition, !is_better || cleanup_may_lack(partition, offset),
                        "finds offset %" PRId64 " instead of %" PRId64 " for the time %" PRId64,
                        found, offset, client->asked);
    }
}

static int16_t listed(struct caller *caller, const void *message)
{
    struct client *client = client_of(caller);
    struct cleanup_partition *partition = client->partition;
    const struct kafka_list_offsets_response_partition *result =
        ((const struct kafka_list_offsets_response *)message)->topics->partitions;
    if (result->error_code || !client->is_current)
        return result->error_code ? result->error_code : KAFKA_FENCED_LEADER_EPOCH;
    cleanup_update(partition);
    client->needs_start = false;
    bool is_end = partition->topic->has_transactions ? result->offset >= partition->end
                                                     : result->offset == partition->end;
    if (client->asked == EARLIEST)
        cleanup_start_check(partition, result->offset);
    else if (client->asked == LATEST)
        CLEANUP_REQUIRE(partition, is_end, "ends at %" PRId64 " instead of %" PRId64,
                        result->offset, partition->end);
    else
        search_check(client, result->offset, result->timestamp);
    return KAFKA_NONE;
}

static void offsets_list(struct client *client)
{
    const struct cleanup_partition *partition = client->partition;
    struct caller *caller = &client->caller;
    struct sim *sim = caller->sim;
    uint64_t count = (uint64_t)(partition->end - partition->start);
    client->asked =
        partition->records[partition->start + (int64_t)sim_dice(sim, count + 1)].timestamp_ms;
    client->asked += (int64_t)sim_dice(sim, 2);
    if (client->needs_start || sim_dice(sim, 2))
        client->asked = client->needs_start ? EARLIEST : LATEST - (int64_t)sim_dice(sim, 3);
    void *asked = NEW(caller, kafka_list_offsets_request_partition, partition->index,
                      client->leader_epoch, client->asked);
    void *topic =
        NEW(caller, kafka_list_offsets_request_topic, slice_text(partition->topic->name), asked, 1);
    void *request = NEW(caller, kafka_list_offsets_request, -1, 0, topic, 1, TIMEOUT_MS);
    caller_call(caller,
                (struct call){partition->route, API(list_offsets), 10, request, .take = listed});
}

/* --- DeleteRecords ---------------------------------------------------------------------------- */

/* The leader waits only for live replicas, and a new leader's high watermark may lag. */
static int16_t trimmed(struct caller *caller, const void *message)
{
    struct client *client = client_of(caller);
    struct cleanup_partition *partition = client->partition;
    const struct model_partition *replicas = cleanup_replicas(partition);
    const struct kafka_delete_records_response_partition *result =
        ((const struct kafka_delete_records_response *)message)->topics->partitions;
    if (result->error_code == KAFKA_OFFSET_OUT_OF_RANGE && replicas)
        return KAFKA_OFFSET_NOT_AVAILABLE;
    if (result->error_code)
        return result->error_code;
    CLEANUP_REQUIRE(partition, result->low_watermark >= client->asked,
                    "confirms a trim to %" PRId64 " too early", client->asked);
    if (!replicas || (replicas->in_sync == replicas->members &&
                      replicas->partition_epoch == client->partition_epoch))
        partition->start_min = MAX(partition->start_min, client->asked);
    return KAFKA_NONE;
}

static void trim(struct client *client)
{
    struct cleanup_partition *partition = client->partition;
    struct caller *caller = &client->caller;
    uint64_t count = (uint64_t)(partition->end - partition->start);
    client->asked = sim_dice(caller->sim, 8)
                        ? partition->start + (int64_t)sim_dice(caller->sim, count / 2 + 1)
                        : partition->end;
    partition->start_max = MAX(partition->start_max, client->asked);
    TRACE(&caller->sim->clients, "%s is trimmed to %" PRId64, caller->name, client->asked);
    void *asked = NEW(caller, kafka_delete_records_request_partition,
                      .partition_index = partition->index, .offset = client->asked);
    void *topic = NEW(caller, kafka_delete_records_request_topic,
                      slice_text(partition->topic->name), asked, 1);
    void *request = NEW(caller, kafka_delete_records_request, topic, 1, TIMEOUT_MS);
    caller_call(caller,
                (struct call){partition->route, API(delete_records), 2, request, .take = trimmed});
}

/* --- the client ------------------------------------------------------------------------------- */

/* Each replica compacts by itself, so a new leader may still have what the last one has removed. */
static void leader_note(struct client *client)
{
    struct cleanup_partition *partition = client->partition;
    const struct model_partition *replicas = cleanup_replicas(partition);
    int32_t epoch = callers_leader_epoch(partition->route);
    if (replicas && epoch != client->leader_epoch) {
        for (size_t i = 0; i < COUNT_OF(partition->keys); i++)
            partition->keys[i].purged = 0;
        client->is_scanning = false;
        client->needs_start |= partition->is_sealed;
    }
    client->leader_epoch = epoch;
    client->is_current = !replicas || replicas->leader_epoch == epoch;
    client->partition_epoch = replicas ? replicas->partition_epoch : 0;
}

static void act(struct caller *caller)
{
    struct client *client = client_of(caller);
    const struct cleanup_partition *partition = client->partition;
    const struct cleanup_topic *topic = partition->topic;
    struct sim *sim = caller->sim;
    if (topic->is_deleted || caller_looks_up(caller, partition->route))
        return;
    leader_note(client);
    uint64_t roll = sim_dice(sim, 100);
    bool ends = client->open_from != NO_OFFSET && !partition->is_writing &&
                (client->outcome != CLEANUP_OPEN || topic->is_final || sim_dice(sim, 6) == 0);
    bool must_write = partition->is_writing || (topic->is_final && !partition->is_sealed);
    caller->rests = !topic->is_final && sim_dice(sim, 2);
    if (topic->has_transactions && client->transactional.id < 0)
        initialize(caller);
    else if (ends)
        transaction_end(client);
    else if (!must_write && !topic->is_final &&
             (sim->is_ending || sim_writer_rests(sim, partition->served_at)))
        sim_pause(sim, &caller->timer);
    else if (must_write || (!topic->is_final && roll < 45))
        produce(client);
    else if (client->needs_start || roll >= 80)
        offsets_list(client);
    else if (topic->is_trimmed && !topic->is_final && roll < 50)
        trim(client);
    else
        fetch(client);
}

void cleanup_client_start(struct cleanup_partition *partition)
{
    struct client *client = malloc(sizeof(*client));
    CHECK(client);
    *client = (struct client){.caller = {partition->topic->sim, partition->name,
                                         .transactional_id = partition->name, .act = act},
                              .partition = partition,
                              .plain.id = PRODUCER_ID,
                              .transactional.id = -1,
                              .open_from = NO_OFFSET,
                              .outcome = CLEANUP_OPEN};
    caller_start(&client->caller);
}
