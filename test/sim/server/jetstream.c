// The workload of NATS clients: publishers that wait for PubAcks, pull consumers and a subscriber.
// SPDX-License-Identifier: Apache-2.0
#include "sim/server/jetstream.h"

#include "sim/server/nats_client.h"

#define WINDOW    4
#define REPEAT_MS 2000
#define PULL_MS   1000
#define OUTAGE_MS 6000

struct publisher {
    struct nats_peer client;
    struct writer writer;
    bool repeats;
    struct {
        uint32_t id; /* 0: free */
        uint64_t due_ns;
    } pending[WINDOW];
    struct publisher *next;
    uint64_t counted_connection; /* whose publishes and responses are counted; 0: none */
    int64_t unanswered_count;
};

struct puller {
    struct nats_peer client;
    struct reader *reader; /* the pullers of a consumer share it */
    char name[32];
    uint64_t pull_ns;
};

static struct publisher *publishers;
static bool are_resting;

/* --- publishers ------------------------------------------------------------------------------- */

static bool publisher_act(struct peer *peer)
{
    struct publisher *publisher = CONTAINER_OF(peer, struct publisher, client.peer);
    struct writer *writer = &publisher->writer;
    struct sim *sim = peer->sim;
    for (unsigned i = 0; i < WINDOW && !are_resting; i++) {
        uint32_t *id = &publisher->pending[i].id;
        if (*id && publisher->pending[i].due_ns > sim_now_ns(sim))
            continue;
        if (*id && !publisher->repeats) {
            ledger_abandon(&sim->ledger, *id, false);
            *id = 0;
        }
        if (!*id &&
            (sim->is_ending || sim_writer_rests(sim, writer->served_at) || sim_dice(sim, 2)))
            continue;
        if (!*id)
            *id = ledger_new(&sim->ledger, writer);
        publisher->pending[i].due_ns = sim_now_ns(sim) + REPEAT_MS * MS;
        publisher->unanswered_count++;
        nats_peer_send(
            &publisher->client,
            (struct nats_outgoing){FORMAT("%s.%s", writer->log->name, writer->name), *id,
                                   writer->is_once ? FORMAT("Nats-Msg-Id: %u\r\n", *id) : NULL,
                                   ledger_send(&sim->ledger, *id)});
    }
    return writer->pending_count > 0;
}

static void publisher_receive(struct nats_peer *client, const struct nats_received *message)
{
    struct publisher *publisher = CONTAINER_OF(client, struct publisher, client);
    struct sim *sim = client->peer.sim;
    int64_t seq = (int64_t)number_in(json_member(message->data, "seq"));
    publisher->unanswered_count--;
    if (seq == 0 || json_member(message->data, "error").size > 0) {
        TRACE(&sim->clients, "%s gets %d %.*s for #%u", client->peer.name, message->status,
              (int)message->data.size, (const char *)message->data.data, (unsigned)message->token);
        if (!client->peer.stays && peer_gives_up(&client->peer, 8))
            peer_leave(&client->peer, false);
        return;
    }
    SOMETIMES("jetstream: a PubAck reports a duplicate",
              json_member(message->data, "duplicate").size);
    for (unsigned i = 0; i < WINDOW; i++) {
        if (publisher->pending[i].id != message->token)
            continue;
        ledger_acked(&sim->ledger, publisher->pending[i].id,
                     publisher->writer.log->is_copy ? NO_OFFSET : seq - 1);
        publisher->pending[i].id = 0;
    }
}

void jetstream_publisher_start(struct sim *sim, struct log *log, struct member *only)
{
    struct publisher *publisher = calloc(1, sizeof(*publisher));
    CHECK(publisher);
    publisher->repeats = sim_dice(sim, 3) > 0;
    publisher->writer.log = log;
    publisher->writer.is_once = log->is_stream && sim_dice(sim, 4) > 0;
    ledger_writer_add(&sim->ledger, &publisher->writer, "nats");
    publisher->client = (struct nats_peer){.peer = {.act = publisher_act, .only = only},
                                           .receive = publisher_receive};
    nats_peer_start(&publisher->client, sim, publisher->writer.name);
    if (only || !log->is_stream)
        return;
    publisher->next = publishers;
    publishers = publisher;
}

/* --- responses after the failure of a leader -------------------------------------------------- */

static const char *response_lack(struct sim *sim, void *failed)
{
    static char text[512];
    for (const struct publisher *each = publishers; each; each = each->next)
        if (each->client.peer.member != failed && each->client.peer.conn &&
            each->client.connection_count == each->counted_connection && each->unanswered_count > 0)
            return format_into(text, "%s never gets a response to a publish", each->writer.name);
    return NULL;
}

/* Each publish through another node gets a PubAck, an error or status 503. A node with little
 * memory may fail to remember it. */
static void interlude(struct sim *sim)
{
    static const enum fault kinds[] = {FAULT_KILL, FAULT_KILL,   FAULT_POWER,
                                       FAULT_STOP, FAULT_FREEZE, FAULT_ISOLATE};
    if (!publishers || sim->site.cluster_count == 0 || sim->is_short_of_memory ||
        sizes_is_reduced("jetstream/address: tracked requests") || sim_dice(sim, 2))
        return;
    const struct controller *c = &sim->site.controller;
    int32_t at = partition_named(c, slice_text(publishers->writer.log->name), 0);
    for (struct publisher *each = publishers; each; each = each->next) {
        peer_leave(&each->client.peer, true);
        each->client.peer.stays = true;
        each->client.peer.more_patience_ms = UINT64_C(2) * PATIENCE_MS;
        each->counted_connection = each->client.connection_count + 1;
        each->unanswered_count = 0;
    }
    sim->awaited_since = UINT64_MAX;
    sim->hurry_until_ns = sim_now_ns(sim) + UINT64_C(4) * HURRY_MS * MS;
    sim_run_for(sim, UINT64_C(3) * HURRY_MS);
    int32_t leader = at < 0 ? 0 : c->partitions[at].leader;
    struct member *failed = leader > 0 ? &sim->site.members[leader] : sim_hub(sim);
    enum fault kind = kinds[sim_dice(sim, COUNT_OF(kinds))];
    TRACE(&failed->host, "fault while responses are counted: %s", fault_names[kind]);
    CHECK(fault_begin(&sim->site, failed->id, kind, UINT64_MAX));
    sim_run_for(sim, OUTAGE_MS);
    are_resting = true;
    sim_await(sim, response_lack, failed);
    are_resting = false;
    for (struct publisher *each = publishers; each; each = each->next) {
        peer_leave(&each->client.peer, true);
        each->client.peer.stays = false;
        each->client.peer.more_patience_ms = 0;
    }
}

/* --- consumers -------------------------------------------------------------------------------- */

static bool puller_act(struct peer *peer)
{
    struct puller *puller = CONTAINER_OF(peer, struct puller, client.peer);
    if (sim_now_ns(peer->sim) < puller->pull_ns)
        return true;
    puller->pull_ns = sim_now_ns(peer->sim) + PULL_MS * MS / 2;
    nats_peer_send(
        &puller->client,
        (struct nats_outgoing){FORMAT("$JS.API.CONSUMER.MSG.NEXT.%s.%s", puller->reader->log->name,
                                      puller->reader->name),
                               1, NULL,
                               slice_text(FORMAT("{\"batch\":%d,\"expires\":%d000000}",
                                                 1 + (int)sim_dice(peer->sim, 200), PULL_MS))});
    return true;
}

static void puller_receive(struct nats_peer *client, const struct nats_received *message)
{
    struct puller *puller = CONTAINER_OF(client, struct puller, client);
    struct sim *sim = client->peer.sim;
    if (message->status && peer_gives_up(&client->peer, 16))
        peer_leave(&client->peer, false);
    if (message->status || message->token)
        return;
    int64_t seq = (int64_t)number_in(token_from_end(message->reply, '.', 3));
    uint32_t id = ledger_read(&sim->ledger, puller->reader, seq - 1, message->data);
    SOMETIMES("jetstream: a message is delivered again", puller->reader->counts[id] > 1);
    if (sim_dice(sim, 50) > 0)
        nats_peer_send(client, (struct nats_outgoing){FORMAT("%.*s", (int)message->reply.size,
                                                             (const char *)message->reply.data),
                                                      .data = SLICE_LITERAL("+ACK")});
}

static void consumer_start(struct sim *sim, struct log *log)
{
    struct reader *reader = calloc(1, sizeof(*reader));
    CHECK(reader);
    reader->log = log;
    ledger_reader_add(&sim->ledger, reader, "consumer");
    nats_insist(sim, NULL, FORMAT("CONSUMER.CREATE.%s.%s", log->name, reader->name),
                FORMAT("{\"stream_name\":\"%s\",\"config\":{\"durable_name\":\"%s\","
                       "\"ack_policy\":\"explicit\",\"ack_wait\":2000000000}}",
                       log->name, reader->name));
    for (uint64_t count = 1 + sim_dice(sim, 2); count > 0; count--) {
        struct puller *puller = calloc(1, sizeof(*puller));
        CHECK(puller);
        *puller =
            (struct puller){{.peer.act = puller_act, .receive = puller_receive}, .reader = reader};
        (void)snprintf(puller->name, sizeof(puller->name), "%s-%d", reader->name, (int)count);
        nats_peer_start(&puller->client, sim, puller->name);
    }
}

/* --- a plain subscriber ----------------------------------------------------------------------- */

static bool listener_act(struct peer *peer)
{
    return false;
}

static void listener_receive(struct nats_peer *client, const struct nats_received *message)
{
    if (message->subject.size > 1 && message->subject.data[1] == '.') /* of a log */
        (void)ledger_identify(&client->peer.sim->ledger, client->peer.name, message->data);
}

/* A work queue always gets its consumer, because no other client can read it. */
static void start(struct sim *sim)
{
    static struct nats_peer listener = {
        .peer.act = listener_act, .filter = ">", .receive = listener_receive};
    for (unsigned i = 0; i < sim->ledger.log_count; i++) {
        struct log *log = &sim->ledger.logs[i];
        if (log->is_queue || (log->is_stream && sim_dice(sim, 4) > 0))
            consumer_start(sim, log);
    }
    for (uint64_t count = sim_dice(sim, 4) + list_empty(&sim->ledger.writers); count > 0; count--)
        jetstream_publisher_start(sim, ledger_log_choose(&sim->ledger), NULL);
    if (sim_dice(sim, 2))
        nats_peer_start(&listener, sim, "listener");
}

const struct workload jetstream_workload = {"jetstream", 100, .start = start,
                                            .interlude = interlude};
