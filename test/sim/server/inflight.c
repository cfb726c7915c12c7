// The workload of an idempotent producer with several batches in flight on one connection.
// SPDX-License-Identifier: Apache-2.0
//
// It finds the leader by the hints in refusals. On a new connection it often repeats acknowledged
// batches too, as if their responses had been lost, and they must get the same offsets.
#include <inttypes.h>

#include "lib/wire/kafka_produce.h"
#include "lib/wire/kafka_request_header.h"
#include "lib/wire/kafka_response_header.h"
#include "sim/server/kafka_batches.h"
#include "sim/server/kafka_client.h"
#include "sim/server/peer.h"

#define WINDOW      5 /* the batches of a producer that a broker remembers */
#define RECORDS_MAX 2
#define PRODUCER_ID 2000000
#define VERSION     11
#define LENGTH_SIZE 4

static struct flight {
    struct codec_output batch;
    uint32_t ids[RECORDS_MAX];
    unsigned count;
    int64_t offset; /* NO_OFFSET until it is acknowledged */
} flights[WINDOW];

static struct peer producer;
static struct writer writer;
static int32_t sequence;
/* Batches are numbered, and the number is the correlation id. Each of these is the first batch
 * that is not yet in that state; sent and answered count on the current connection. */
static int32_t built, acked, sent, answered;

static void flight_build(struct sim *sim, struct flight *flight)
{
    const char *key = FORMAT("%s.%s", writer.log->name, writer.name);
    struct build build;
    build_init(&build, BATCH_SIZE_MAX);
    flight->count = 1 + (unsigned)sim_dice(sim, RECORDS_MAX);
    flight->offset = NO_OFFSET;
    for (unsigned i = 0; i < flight->count; i++) {
        flight->ids[i] = ledger_new(&sim->ledger, &writer);
        struct build_record record = {.timestamp_ms = core_wall_ms(sim->clients.core),
                                      .key = slice_text(key),
                                      .value = ledger_send(&sim->ledger, flight->ids[i])};
        CHECK(build_add(&build, &record) == ERR_OK);
    }
    build.header.producer_id = PRODUCER_ID;
    build.header.producer_epoch = 0;
    build.header.base_sequence = sequence;
    sequence += (int32_t)flight->count;
    batches_finish(sim, &build, &flight->batch);
}

static void flight_send(int32_t number)
{
    const struct codec_output *batch = &flights[number % WINDOW].batch;
    struct kafka_produce_request_partition partition = {0, slice_make(batch->data, batch->size)};
    struct kafka_produce_request_topic topic = {slice_text(writer.log->name), {{0}}, &partition, 1};
    struct kafka_produce_request request = {
        .acks = -1, .timeout_ms = 3000, .topic_data = &topic, .topic_data_count = 1};
    struct kafka_request_header header = {.request_api_key = KAFKA_API_PRODUCE,
                                          .request_api_version = VERSION,
                                          .correlation_id = number,
                                          .client_id = slice_text(writer.name)};
    struct wire_writer w;
    wire_writer_init_growing(&w);
    wire_writer_int32(&w, 0);
    kafka_request_header_encode(&header, 2, &w);
    kafka_produce_request_codec.encode(&request, VERSION, &w);
    CHECK(w.error == ERR_OK);
    be32_put(w.data, (uint32_t)(w.size - LENGTH_SIZE));
    peer_write(&producer, wire_writer_output(&w));
    wire_writer_deinit(&w);
}

/* A broker accepts any sequence of an unknown producer, so the first batch travels alone. */
static bool act(struct peer *peer)
{
    struct sim *sim = peer->sim;
    int32_t limit = acked > 0 ? MIN(acked, answered) + WINDOW : 1;
    bool rests = sim->is_ending || sim_writer_rests(sim, writer.served_at) || sim_dice(sim, 2);
    for (uint64_t left = rests ? 0 : 1 + sim_dice(sim, WINDOW); left > 0 && built < limit; left--)
        flight_build(sim, &flights[built++ % WINDOW]);
    /* If a batch is missing, as after a refusal, the broker must refuse the later ones. */
    if (answered == sent && sent == acked && built > sent + 1 && sim_dice(sim, 8) == 0)
        answered = ++sent;
    while (sent < built)
        flight_send(sent++);
    return answered < sent;
}

static void greet(struct peer *peer)
{
    sent = answered = sim_dice(peer->sim, 2) ? acked : MAX(built - WINDOW, 0);
    (void)act(peer);
}

static void success_take(struct sim *sim, int32_t number, int64_t offset)
{
    struct flight *flight = &flights[number % WINDOW];
    SOMETIMES("inflight: the oldest remembered batch is repeated",
              flight->offset != NO_OFFSET && number == built - WINDOW);
    REQUIRE(&sim->site.world, flight->offset == NO_OFFSET || flight->offset == offset,
            "#%u had the offset %" PRId64 ", and its repetition gets %" PRId64, *flight->ids,
            flight->offset, offset);
    for (unsigned i = 0; flight->offset == NO_OFFSET && i < flight->count; i++)
        ledger_acked(&sim->ledger, flight->ids[i], offset + i);
    flight->offset = offset;
    while (acked < built && flights[acked % WINDOW].offset != NO_OFFSET)
        acked++;
}

static void response_take(struct sim *sim, const struct kafka_produce_response_partition *result)
{
    int32_t number = answered++, leader = result->current_leader.leader_id;
    int16_t code = result->error_code;
    bool follows_gap = code == KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER && number > acked;
    if (code == KAFKA_NONE)
        success_take(sim, number, result->base_offset);
    else
        TRACE(&sim->clients, "%s gets the error %d for batch %d", writer.name, code, number);
    REQUIRE(&sim->site.world, !code || follows_gap || kafka_peer_may_retry(code),
            "%s gets the fatal error %d for #%u", writer.name, code, *flights[number % WINDOW].ids);
    if (answered < sent || acked == sent)
        return;
    peer_leave(&producer, true);
    producer.next = leader > 0 ? &sim->site.members[leader] : follows_gap ? producer.member : NULL;
}

static struct conn_taken take(struct peer *peer, struct slice input)
{
    size_t size = LENGTH_SIZE + (input.size < LENGTH_SIZE ? 0 : be32_get(input.data));
    struct kafka_response_header header;
    struct kafka_produce_response response;
    struct wire_reader r;
    struct arena arena;
    if (input.size < size)
        return (struct conn_taken){0, size};
    arena_init(&arena, 0);
    wire_reader_init(&r, slice_make(input.data + LENGTH_SIZE, size - LENGTH_SIZE), &arena);
    kafka_response_header_read(&r, 1, &header);
    kafka_produce_response_codec.read(&r, VERSION, &response);
    REQUIRE(&peer->sim->site.world, r.error == ERR_OK && header.correlation_id == answered,
            "%s does not get the response for batch %d next", writer.name, answered);
    response_take(peer->sim, response.responses->partition_responses);
    arena_deinit(&arena);
    return (struct conn_taken){size, 0};
}

/* A log that loses or deletes records may forget their producer. */
static void start(struct sim *sim)
{
    static const struct peer_ops ops = {KAFKA_PORT, greet, take};
    writer = (struct writer){.is_once = true, .is_ordered = true};
    for (unsigned i = 0, count = 0; i < sim->ledger.log_count; i++) {
        struct log *log = &sim->ledger.logs[i];
        if (!log->loss_ns && !log->is_queue && !log->is_copy && sim_dice(sim, ++count) == 0)
            writer.log = log;
    }
    if (!writer.log)
        return;
    ledger_writer_add(&sim->ledger, &writer, "inflight");
    producer = (struct peer){sim, writer.name, &ops, .act = act};
    peer_start(&producer);
}

const struct workload inflight_workload = {"inflight", 50, .start = start};
