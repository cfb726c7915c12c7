// The workload of streams that forget: removals, acknowledgements and keys are linearizable.
// SPDX-License-Identifier: Apache-2.0
//
// The ledger's logs keep every message, so these streams have a history of their own.
#include "sim/server/streams_operator.h"

#define LOSS_MS       200  /* clients are busy for this long around a lost write */
#define QUIET_MS      6000 /* longer than a node holds a request */
#define BALLAST_COUNT 6000 /* enough for a stream checkpoint */

static const struct {
    void (*act)(struct client *client);
    enum stream_id stream;
} roles[] = {
    {publisher_act, STREAM_LOG}, {publisher_act, STREAM_LOG}, {publisher_act, STREAM_QUEUE},
    {worker_act, STREAM_LOG},    {worker_act, STREAM_LOG},    {worker_act, STREAM_QUEUE},
    {worker_act, STREAM_QUEUE},  {remover_act, STREAM_LOG},   {reader_act, STREAM_LOG},
    {kv_act, STREAM_KV},         {kv_act, STREAM_KV},         {kv_act, STREAM_KV},
    {operator_act, STREAM_LOG},
};

static struct sim *sim;
static struct clients all;
static struct client clients[COUNT_OF(roles)], auditor;
static struct operator_state operator_state;
static struct os_fake_snapshot *earlier_disk; /* of the unreliable node, or NULL */
static unsigned step_count;

static void patience_check(uint64_t begun_ns, const char *text)
{
    REQUIRE(&sim->site.world, sim_now_ns(sim) < begun_ns + PATIENCE_MS * MS, "%s", text);
    (void)survivors_elect(&sim->site);
}

static const char *connection_lack(struct sim *unused, void *arg)
{
    return auditor.nats.peer.conn ? NULL : "no node accepts clients";
}

/* Waits for the auditor's request, and returns whether it has had a definite result. Each message
 * of a scan restarts the timeout, because with reduced sizes each may need a read of the disk. */
static bool await(const struct request *request)
{
    struct peer *peer = &auditor.nats.peer;
    for (unsigned ms = 0; !request->is_done && peer->conn && ms < TIMEOUT_MS_MAX; ms += 5) {
        uint64_t seq = request->seq;
        sim_run_for(sim, 5);
        if (request->seq > seq)
            ms = 0;
    }
    if (!request->is_done) /* The server may have refused the subscription of the inbox. */
        peer_leave(peer, true);
    if (!request->is_ok)
        sim_run_for(sim, 200);
    return request->is_ok;
}

/* Repeats a request of the auditor until it has a definite result. */
#define INSIST(send)                                                                               \
    for (uint64_t first_ns = sim_now_ns(sim);                                                      \
         sim_await(sim, connection_lack, NULL), !await(send);)                                     \
    patience_check(first_ns, "no result for " #send)

/* --- the beginning and the faults ------------------------------------------------------------- */

/* Only the last message is repeated, because the others need not be stored. */
static void ballast_add(void)
{
    uint32_t id = 0;
    sim_await(sim, connection_lack, NULL);
    for (unsigned i = 0; i < BALLAST_COUNT; i++) {
        id = message_new(&all.history, STREAM_LOG, SUBJECT_BALLAST);
        (void)message_send(&auditor, id, FORMAT("Nats-Msg-Id: %u\r\n", id));
    }
    INSIST(message_send(&auditor, id, FORMAT("Nats-Msg-Id: %u\r\n", id)));
}

/* On a single server, a stream in memory loses its messages with the process. */
static void start(struct sim *started)
{
    struct operator_state *state = &operator_state;
    sim = started;
    all.history.world = &sim->site.world;
    all.history.clock = &sim->ledger.clock;
    all.history.has_dirty_reads = sim->hub_count == 1;
    state->node_count = (unsigned)sim->hub_count;
    state->may_scale = !sim->site.unreliable && sim_dice(sim, 2);
    state->has_interest = sim_dice(sim, 4) == 0;
    state->history_size = 1 + (unsigned)sim_dice(sim, 3);
    auditor = (struct client){.all = &all, .arg = state};
    client_start(&auditor, sim, "auditor");
    for (enum stream_id stream = 0; stream < STREAM_COUNT; stream++) {
        struct request request = {.take = success_take, .stream = stream};
        state->is_in_memory[stream] = sim->hub_count > 1 && sim_dice(sim, 8) == 0;
        INSIST(stream_configure(&auditor, stream, "STREAM.CREATE", 3));
        if (stream != STREAM_KV)
            INSIST(consumer_create(&auditor, request, CONSUMER_NAME));
    }
    if (sim_dice(sim, 16) == 0)
        ballast_add();
    for (unsigned i = 0; i < COUNT_OF(roles); i++) {
        clients[i] = (struct client){
            .all = &all, .stream = roles[i].stream, .act = roles[i].act, .arg = state};
        client_start(&clients[i], sim, FORMAT("streams%u", i));
    }
}

/* Runs one turn of the world while the clients are busy. */
static bool hurry_step(uint64_t end_ns)
{
    sim->hurry_until_ns = sim_now_ns(sim) + HURRY_MS * MS;
    return world_step(&sim->site.world, end_ns);
}

/* Fails one write of a stream's leader while a follower is ahead and the clients are busy. Among
 * the random faults, that seldom hits messages whose offsets the same leader could use again. */
static void write_lose(enum stream_id stream)
{
    struct site *site = &sim->site;
    int32_t at = partition_named(&site->controller, slice_text(stream_names[stream]), 0);
    int32_t id = at >= 0 ? site->controller.partitions[at].leader : -1;
    struct member *member = &site->members[MAX(id, 0)];
    if (!member->server)
        return;
    struct cluster_homes *homes = member->server->homes;
    struct store_log_key key = {site->controller.partitions[at].topic_id, 0};
    struct cluster_home *home = cluster_homes_at(homes, cluster_homes_find(homes, &key));
    bool is_due = false;
    member->host.worker_ns_max = TRAP_WORKER_NS;
    for (size_t i = 0; i < COUNT_OF(roles); i++)
        sim_wake_in(sim, &clients[i].nats.peer.timer, sim_dice(sim, 10));
    for (uint64_t end_ns = sim_now_ns(sim) + LOSS_MS * MS; !is_due && hurry_step(end_ns);)
        is_due = replica_is_outrun(cluster_replicas_find(home->replicas, &key));
    member->host.worker_ns_max = WORKER_NS;
    SOMETIMES("streams: a leader loses a write that a follower has", is_due);
    if (!is_due)
        return;
    member->has_bad_disk = true;
    member->faults_had |= 1u << FAULT_TRAP;
    trap_spring(&member->host, TRAP_MEMORY, 1);
    site->fault_counts[FAULT_TRAP]++;
    for (uint64_t end_ns = sim_now_ns(sim) + LOSS_MS * MS; hurry_step(end_ns);)
        continue;
    sim_run_for(sim, LOSS_MS);
}

/* The disk's earlier state is that before one of the faults, each with the same probability. */
static void step(struct sim *unused)
{
    for (enum stream_id stream = 0; step_count == 0 && stream < STREAM_COUNT; stream++)
        write_lose(stream);
    if (sim_dice(sim, ++step_count) > 0 || !sim->site.unreliable)
        return;
    if (earlier_disk)
        os_fake_snapshot_free(earlier_disk);
    earlier_disk = os_fake_snapshot_new(sim->site.members[sim->site.unreliable].host.fake);
}

/* --- the end ---------------------------------------------------------------------------------- */

/* Every client must have had a result since this time, and no publisher may wait for one. */
static const char *service_lack(struct sim *unused, void *since)
{
    for (size_t i = 0; i < COUNT_OF(roles); i++) {
        if (clients[i].ok_at <= *(uint64_t *)since)
            return "a client of the streams is not served";
        for (size_t j = 0; j < UNACKED_MAX; j++)
            if (all.is_ending && clients[i].unacked[j])
                return "a publish is never acknowledged";
    }
    return NULL;
}

/* A stream with one replica needs its node. */
static const char *lack(struct sim *unused, uint64_t since)
{
    for (int32_t id = 1; id <= sim->hub_count; id++)
        if (operator_state.may_scale && sim->site.members[id].is_retired)
            return NULL;
    return service_lack(sim, &since);
}

/* A history in which one of these has never succeeded would check nothing about it. */
static const char *activity_lack(struct sim *unused, void *arg)
{
    const struct stream_history *log = &all.history.streams[STREAM_LOG];
    bool has_removal = false, has_double_ack = false;
    for (uint64_t seq = 1; seq <= log->last; seq++) {
        has_removal |= log->slots[seq].gone_at > 0;
        has_double_ack |= log->slots[seq].acked_at > 0;
    }
    return has_removal && has_double_ack && expectations_check(&all.history) > 0
               ? NULL
               : "no removal, double acknowledgement or compare-and-set succeeds";
}

static const char *delivery_lack(struct sim *unused, void *arg)
{
    return undelivered_find(&all.history, STREAM_LOG) ||
                   undelivered_find(&all.history, STREAM_QUEUE)
               ? "an acknowledged message is never delivered"
               : NULL;
}

/* number is a digest of the stream's state. */
static bool state_take(struct client *client, struct request *request,
                       const struct nats_received *response)
{
    static const char *const keys[] = {"messages", "bytes", "first_seq", "last_seq"};
    for (size_t i = 0; i < COUNT_OF(keys); i++)
        request->number = request->number * 1000003 +
                          number_in(json_member(json_member(response->data, "state"), keys[i]));
    request->is_ok = checked_error_of(client, request, response) == 0;
    return true;
}

/* number counts the messages that the consumer has not delivered, or that are not acknowledged. */
static bool backlog_take(struct client *client, struct request *request,
                         const struct nats_received *response)
{
    request->number = number_in(json_member(response->data, "num_pending")) +
                      number_in(json_member(response->data, "num_ack_pending"));
    request->is_ok =
        checked_error_of(client, request, response) == 0 && !(request->subject && request->number);
    return true;
}

/* With must_be_empty, only an empty backlog counts as a result. */
static struct request *backlog_ask(enum stream_id stream, bool must_be_empty)
{
    return client_send(
        &auditor,
        (struct request){.take = backlog_take, .stream = stream, .subject = must_be_empty},
        (struct outgoing){
            .subject = FORMAT("$JS.API.CONSUMER.INFO.%s." CONSUMER_NAME, stream_names[stream]),
            .data = ""});
}

/* Reads all of a stream from its leader, and returns a digest. */
static uint64_t stream_audit(enum stream_id stream)
{
    struct request *scan, *state, *backlog;
    INSIST(scan = scan_send(&auditor, stream, 1, MESSAGES_MAX));
    INSIST(state = api_send(&auditor, (struct request){.take = state_take, .stream = stream},
                            "STREAM.INFO", ""));
    for (int key = 0; stream == STREAM_KV && key < SUBJECTS; key++)
        INSIST(key_get(&auditor, key));
    for (unsigned i = 0; stream == STREAM_LOG && i < operator_state.temporary_count; i++)
        if (operator_state.temporaries[i].is_created)
            INSIST(temporary_ask(&auditor, i, false));
    if (stream != STREAM_KV) {
        INSIST(backlog = backlog_ask(stream, false));
        PROMISE(&all.history, stream, backlog->number, backlog->number == 0,
                "a replica has lost acknowledgements");
    }
    PROMISE(&all.history, stream, 0, stream != STREAM_QUEUE || scan->number == 0,
            "an acknowledged message stays in the queue");
    return scan->number ^ state->number;
}

/* Makes each replica the leader in turn, and compares what they serve. */
static void replicas_audit(enum stream_id stream)
{
    struct controller *c = &sim->site.controller;
    uint64_t digest = stream_audit(stream);
    int32_t at = partition_named(c, slice_text(stream_names[stream]), 0);
    if (sim->hub_count == 1)
        return;
    CHECK(at >= 0);
    const struct model_partition *partition = &c->partitions[at];
    for (int32_t id = 1; id <= sim->hub_count; id++) {
        uint64_t begun_ns = sim_now_ns(sim);
        /* A replica that finds damage hands over, and is elected again after its repair. */
        for (bool has_led = false; !has_led && (partition->members & 1u << id);) {
            patience_check(begun_ns, "a replica cannot lead");
            has_led = leader_set(c, at, id);
            host_wake(&c->host);
            sim_run_for(sim, 100);
            PROMISE(&all.history, stream, id, !has_led || stream_audit(stream) == digest,
                    "the replicas differ");
            has_led &= partition->leader == id;
        }
    }
}

/* The nodes crash at once or one after the other, and the unreliable one returns first, with an
 * earlier state of its disk. */
static void disk_rewind(void)
{
    struct site *site = &sim->site;
    struct member *member = &site->members[site->unreliable];
    int32_t first = (int32_t)sim_dice(sim, (uint64_t)sim->hub_count);
    uint64_t gap_ms_max = sim_dice(sim, 2) * 2 * TUNED_SESSION_MS;
    sim_await(sim, sim_whole_lack, NULL);
    for (int32_t i = 0; i < sim->hub_count; i++) {
        sim_run_for(sim, sim_dice(sim, gap_ms_max + 1));
        site_kill(site, 1 + (first + i) % sim->hub_count, sim_dice(sim, 2), UINT64_MAX);
    }
    TRACE(&member->host, "%s", "has the earlier state of its disk");
    SOMETIMES("streams: a node returns with an earlier disk", true);
    os_fake_snapshot_restore(member->host.fake, earlier_disk);
    for (int32_t id = 1; id <= sim->hub_count; id++)
        site->until_ns[id][FAULT_KILL] = later_ns(site, id == member->id ? 1000 : 4000);
}

/* The archive would lose records with an earlier disk, if that has its only replica. */
static void check(struct sim *unused)
{
    sim_await(sim, activity_lack, NULL);
    if (earlier_disk && !(sim->archive && sim->archive->sole_id))
        disk_rewind();
    uint64_t since = sim->ledger.clock;
    sim_await(sim, service_lack, &since);
    all.is_ending = true;
    sim_await(sim, service_lack, &since);
    sim_await(sim, sim_whole_lack, NULL);
    sim_await(sim, delivery_lack, NULL);
    sim_run_for(sim, QUIET_MS);
    INSIST(backlog_ask(STREAM_LOG, true));
    INSIST(backlog_ask(STREAM_QUEUE, true));
    for (size_t i = 0; i < COUNT_OF(roles); i++)
        clients[i].act = NULL;
    sim_run_for(sim, 1000);
    sim_await(sim, sim_whole_lack, NULL);
    for (enum stream_id stream = 0; stream < STREAM_COUNT; stream++)
        replicas_audit(stream);
    (void)expectations_check(&all.history);
}

const struct workload streams_workload = {"streams", 12, .start = start, step, lack, check};
