// The client of an archive, which checks that each retained offset keeps its record.
// SPDX-License-Identifier: Apache-2.0
#include "sim/server/archive.h"

#include <inttypes.h>

#include "lib/wire/kafka_delete_records.h"
#include "lib/wire/kafka_delete_topics.h"
#include "lib/wire/kafka_produce.h"

#define VALUE_SIZE_MAX 3000
#define PAUSE_MS_MAX   120

/* Allocates a part of a request. The history's process frees it by exiting. */
#define NEW(type, ...) ((type *)keep(&(type){__VA_ARGS__}, sizeof(type)))

static void *keep(const void *data, size_t size)
{
    void *copy = malloc(size);
    CHECK(copy);
    return memcpy(copy, data, size);
}

/* A value is the id with seven digits, and letters that follow from it. */
static struct slice value_of(uint32_t id)
{
    static char bytes[VALUE_SIZE_MAX];
    size_t size = 8 + (size_t)id * 7919 % (VALUE_SIZE_MAX - 8);
    (void)snprintf(bytes, sizeof(bytes), "%07u ", id);
    memset(bytes + 8, 'a' + (int)(id % 26), size - 8);
    return slice_make(bytes, size);
}

static void place(struct archive *archive, int64_t offset, uint32_t id)
{
    struct log *log = &archive->log;
    if (offset >= archive->trusted_end)
        return;
    REQUIRE(&archive->client.sim->site.world, !log->ids[offset] || log->ids[offset] == id,
            "offset %" PRId64 " of %s had record %u, and now has record %u", offset,
            archive->client.name, log->ids[offset], id);
    log->ids[offset] = id;
    log->end = MAX(log->end, offset + 1);
}

void archive_lose(struct archive *archive, int64_t offset)
{
    struct log *log = &archive->log;
    for (int64_t at = 0; at < log->end; at++)
        log->ids[at] = at >= archive->trimmed && at < offset ? log->ids[at] : 0;
    log->end = MIN(log->end, offset);
    archive->is_stale = true;
}

static void round_end(struct archive *archive, int16_t code)
{
    struct kafka_peer *client = &archive->client;
    kafka_peer_done(client, code);
    sim_wake_in(client->sim, &client->timer, 1 + sim_dice(client->sim, PAUSE_MS_MAX));
    if (!archive->only)
        return;
    (void)snprintf(client->leader.host, sizeof(client->leader.host), "10.0.0.%u",
                   archive->only->host.address);
    client->leader.port = KAFKA_PORT;
}

/* --- writing ---------------------------------------------------------------------------------- */

static void produced(void *arg, const void *message, const char *why)
{
    struct archive *archive = arg;
    const struct kafka_produce_response *response = message;
    const struct kafka_produce_response_partition *partition =
        response && !archive->is_stale ? response->responses->partition_responses : NULL;
    int16_t code = partition ? partition->error_code : KAFKA_REQUEST_TIMED_OUT;
    uint32_t first = archive->sent_count + 1 - archive->batch_count;
    for (unsigned i = 0; code == KAFKA_NONE && i < archive->batch_count; i++)
        place(archive, partition->base_offset + i, first + i);
    if (code == KAFKA_NONE) {
        TRACE(&archive->client.sim->clients, "%s has record %u acknowledged at offset %" PRId64,
              archive->client.name, first, partition->base_offset);
        archive->served_at = archive->sent_at;
    }
    round_end(archive, code);
}

/* A batch is sent only once. */
static void produce(struct archive *archive)
{
    struct kafka_peer *client = &archive->client;
    struct build build;
    build_init(&build, 1 << 20);
    archive->batch_count = 1 + (unsigned)sim_dice(client->sim, 3);
    for (unsigned i = 0; i < archive->batch_count; i++) {
        struct build_record record = {.timestamp_ms = core_wall_ms(client->sim->clients.core),
                                      .value = value_of(++archive->sent_count)};
        CHECK(build_add(&build, &record) == ERR_OK);
    }
    archive->batch.size = 0;
    CHECK(build_finish(&build, &archive->batch) == ERR_OK);
    build_deinit(&build);
    archive->sent_at = ++client->sim->ledger.clock;
    struct kafka_produce_request_topic *topic =
        NEW(struct kafka_produce_request_topic, slice_text(archive->log.name), client->topic_id,
            NEW(struct kafka_produce_request_partition,
                .records = slice_make(archive->batch.data, archive->batch.size)),
            1);
    kafka_peer_send(client, (struct cluster_request){
                                &kafka_produce_request_codec,
                                NEW(struct kafka_produce_request, .acks = -1, .timeout_ms = 3000,
                                    .topic_data = topic, .topic_data_count = 1),
                                &kafka_produce_response_codec, 9, .done = produced});
}

/* --- reading ---------------------------------------------------------------------------------- */

static void skip_to(struct archive *archive, int64_t offset)
{
    struct site *site = &archive->client.sim->site;
    /* An only replica loses a damaged batch on its disk, even if the bucket has a copy of it. */
    bool may_skip = offset <= archive->accepted_next;
    for (; archive->cursor < offset; archive->cursor++)
        REQUIRE(&site->world, may_skip || !archive->log.ids[archive->cursor],
                "%s skips offset %" PRId64, archive->client.name, archive->cursor);
}

static void record_take(struct archive *archive, int64_t offset, struct slice value)
{
    struct world *world = &archive->client.sim->site.world;
    uint64_t id = 0;
    REQUIRE(world,
            value.size >= 8 && text_parse_u64(slice_make(value.data, 7), &id) &&
                slice_equal(value, value_of((uint32_t)id)),
            "%s gets bytes that nobody has sent at offset %" PRId64, archive->client.name, offset);
    place(archive, offset, (uint32_t)id);
    skip_to(archive, offset);
    archive->cursor = MAX(archive->cursor, offset + 1);
}

/* A failure only delays the reader, whose next fetch meets the damage again. */
static void accepted(void *arg, const void *message, const char *why)
{
    round_end(arg, KAFKA_NONE);
}

static void loss_accept(struct archive *archive, int64_t next)
{
    struct site *site = &archive->client.sim->site;
    bool is_flipped = archive->log.sole_id && site->fault_counts[FAULT_FLIP] > 0;
    bool is_uncopied = archive->has_undone_trim;
    for (int64_t offset = archive->cursor; offset < next; offset++)
        is_uncopied &= !archive->log.ids[offset];
    REQUIRE(&site->world, is_flipped || is_uncopied, "%s stops at damage before offset %" PRId64,
            archive->client.name, next);
    TRACE(&archive->client.sim->clients, "%s accepts a loss up to %" PRId64, archive->client.name,
          next);
    if (is_flipped)
        archive->accepted_next = MAX(archive->accepted_next, next);
    struct kafka_delete_records_request_topic *topic =
        NEW(struct kafka_delete_records_request_topic, slice_text(archive->log.name),
            NEW(struct kafka_delete_records_request_partition, 0, -2, archive->cursor, next), 1);
    kafka_peer_send(
        &archive->client,
        (struct cluster_request){&kafka_delete_records_request_codec,
                                 NEW(struct kafka_delete_records_request, topic, 1, 1000),
                                 &kafka_delete_records_response_codec, 2, .done = accepted});
}

static void fetched(void *arg, const void *message, const char *why)
{
    struct archive *archive = arg;
    struct sim *sim = archive->client.sim;
    const struct kafka_fetch_response *response = message;
    struct batch_header header;
    struct record record;
    if (!response || response->responses_count != 1 || archive->is_stale) {
        round_end(archive, KAFKA_REQUEST_TIMED_OUT);
        return;
    }
    const struct kafka_fetch_response_partition *partition = response->responses->partitions;
    TRACE(&sim->clients, "%s gets %zu bytes at offset %" PRId64, archive->client.name,
          partition->records.bytes.size, archive->cursor);
    if (partition->damage_next > 0) {
        loss_accept(archive, partition->damage_next);
        return;
    }
    for (struct slice bytes = partition->records.bytes;
         batch_header_read(bytes, &header) == ERR_OK && header.size <= bytes.size;
         bytes = slice_make(bytes.data + header.size, bytes.size - header.size)) {
        struct slice records =
            slice_make(bytes.data + BATCH_HEADER_SIZE, header.size - BATCH_HEADER_SIZE);
        while (record_next(&records, &record) == ERR_OK)
            record_take(archive, header.base_offset + record.offset_delta, record.value);
        skip_to(archive, batch_last_offset(&header) + 1); /* an empty batch replaces lost records */
    }
    round_end(archive, partition->error_code);
}

static void fetch(struct archive *archive)
{
    struct kafka_peer *client = &archive->client;
    struct kafka_fetch_request *request = NEW(struct kafka_fetch_request, 0);
    struct kafka_fetch_request_partition *partition = NEW(struct kafka_fetch_request_partition, 0);
    kafka_fetch_request_init(request);
    kafka_fetch_request_partition_init(partition);
    request->max_wait_ms = 200;
    request->min_bytes = 1;
    request->topics = NEW(struct kafka_fetch_request_topic, .topic_id = client->topic_id,
                          .partitions = partition, .partitions_count = 1);
    request->topics_count = 1;
    partition->fetch_offset = archive->cursor;
    partition->partition_max_bytes = 1 << (12 + sim_dice(client->sim, 6));
    partition->current_leader_epoch = client->leader_epoch;
    kafka_peer_send(client,
                    (struct cluster_request){&kafka_fetch_request_codec, request,
                                             &kafka_fetch_response_codec, 13, .done = fetched});
}

/* --- the operator ----------------------------------------------------------------------------- */

/* A trim may fail for any reason, because the client never reads below it again. */
static void trimmed(void *arg, const void *message, const char *why)
{
    round_end(arg, KAFKA_NONE);
}

static void trim(struct archive *archive, int64_t offset)
{
    TRACE(&archive->client.sim->clients, "%s is trimmed to %" PRId64, archive->client.name, offset);
    archive->trimmed = offset;
    struct kafka_delete_records_request_topic *topic =
        NEW(struct kafka_delete_records_request_topic, slice_text(archive->log.name),
            NEW(struct kafka_delete_records_request_partition, .offset = offset), 1);
    kafka_peer_send(&archive->client, (struct cluster_request){
                                          &kafka_delete_records_request_codec,
                                          NEW(struct kafka_delete_records_request, topic, 1, 1000),
                                          &kafka_delete_records_response_codec, .done = trimmed});
}

/* The single server often crashes before it has purged the objects. */
static void deleted(void *arg, const void *message, const char *why)
{
    struct archive *archive = arg;
    struct sim *sim = archive->client.sim;
    const struct kafka_delete_topics_response *response = message;
    int16_t code = response ? response->responses->error_code : KAFKA_REQUEST_TIMED_OUT;
    archive->is_deleted = code == KAFKA_NONE || code == KAFKA_UNKNOWN_TOPIC_ID;
    TRACE(&sim->clients, "the deletion of %s has the result %d", archive->client.name, code);
    if (archive->is_deleted && !sim->is_ending && sim_dice(sim, 4) > 0)
        site_kill(&sim->site, 1, false, later_ns(&sim->site, 500));
    if (!archive->is_deleted)
        round_end(archive, KAFKA_NONE);
}

static void delete_request(struct archive *archive)
{
    archive->is_doomed = true;
    struct kafka_delete_topics_request *request =
        NEW(struct kafka_delete_topics_request,
            .topics =
                NEW(struct kafka_delete_topics_request_topic, .topic_id = archive->client.topic_id),
            .topics_count = 1, .timeout_ms = 1000);
    kafka_peer_send(&archive->client, (struct cluster_request){
                                          &kafka_delete_topics_request_codec, request,
                                          &kafka_delete_topics_response_codec, 6, .done = deleted});
}

/* --- the client ------------------------------------------------------------------------------- */

static void act(struct kafka_peer *client)
{
    struct archive *archive = CONTAINER_OF(client, struct archive, client);
    struct sim *sim = client->sim;
    int64_t first = archive->trimmed, count = archive->log.end - first;
    uint64_t choice = sim_dice(sim, 100);
    archive->is_stale = false;
    if (archive->is_doomed || (archive->may_delete && !archive->is_final && choice < 2)) {
        delete_request(archive);
    } else if (archive->is_final) {
        if (archive->cursor < archive->log.end)
            fetch(archive);
    } else if (!sim->is_calm && sim_writer_rests(sim, archive->served_at)) {
        round_end(archive, KAFKA_NONE);
    } else if (count <= 0 || choice >= 50) {
        produce(archive);
    } else if (archive->may_trim && choice < 4) {
        trim(archive, first + 1 + (int64_t)sim_dice(sim, (uint64_t)count));
    } else {
        if (archive->cursor < first || archive->cursor >= archive->log.end || choice < 20)
            archive->cursor = first + (int64_t)sim_dice(sim, (uint64_t)count);
        fetch(archive);
    }
}

void archive_start(struct archive *archive, struct sim *sim, const char *name)
{
    archive->client =
        (struct kafka_peer){sim, name, &archive->log, act, .topic_id = archive->client.topic_id};
    archive->trusted_end = OFFSETS_MAX;
    codec_output_init(&archive->batch, 1 << 20);
    kafka_peer_start(&archive->client);
    round_end(archive, KAFKA_NONE);
}

static const char *read_lack(struct sim *sim, void *arg)
{
    const struct archive *archive = arg;
    static char text[512];
    if (archive->is_doomed ? archive->is_deleted : archive->cursor >= archive->log.end)
        return NULL;
    return format_into(text, "%s %s offset %" PRId64, archive->client.name,
                       archive->is_doomed ? "is never deleted, at" : "never gets", archive->cursor);
}

void archive_check(struct archive *archive)
{
    archive->is_final = archive->is_stale = true;
    archive->cursor = archive->trimmed;
    sim_await_reread(archive->client.sim, read_lack, archive);
}
