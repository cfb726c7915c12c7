// The workload of a stream that removes messages by their age, their TTLs and its limits.
// SPDX-License-Identifier: Apache-2.0
#include "sim/server/expiry.h"

#include "lib/wire/nats_headers.h"

#define REPEAT_MS    1000
#define AUDIT_MS     400 /* shorter than the life of a marker */
#define LARGE_SIZE   6000
#define SCAN_COUNT   40
#define RECENT_COUNT 40 /* of the sequences that most requests concern */

/* A client with one request at a time. The request's token is its time. */
struct asker {
    struct nats_peer client;
    void (*ask)(struct asker *asker);
    /* Returns false if more responses follow. NULL: no request is pending. */
    bool (*take)(struct asker *asker, const struct nats_received *response);
    uint64_t asked_ns;
    uint64_t served_at;
    /* The request concerns the messages with these keys, from seq up to seq_end. */
    unsigned keys;
    uint64_t seq;
    uint64_t seq_end;
    uint64_t previous_seq; /* of a scan */
    struct expiry_statistics statistics;
    bool is_complete; /* the scan has reached the end of the stream */
};

static struct sim *sim;
static struct expiry_model model;
static struct nats_peer writers[2];
static struct asker reader, remover;
static uint64_t written_at; /* by the ledger's clock */
static bool has_ttls, has_rollups;
static const char *audit_text = "the stream " EXPIRY_STREAM " cannot be read";

/* --- writers ---------------------------------------------------------------------------------- */

static int ttl_choose(void)
{
    static const int ttls[] = {0, 0, 1, 1, 2, 3, 5, 8, TTL_LONG_S, TTL_NEVER};
    return has_ttls ? ttls[sim_dice(sim, COUNT_OF(ttls))] : 0;
}

/* The low keys are replaced often, and the high ones have the time to expire. */
static void message_send(struct nats_peer *client)
{
    struct expiry_message message = {.sent_ns = sim_now_ns(sim), .ttl_s = ttl_choose()};
    message.key = (unsigned)sim_dice(sim, 1 + sim_dice(sim, EXPIRY_KEYS));
    message.payload_size = 8 + (unsigned)sim_dice(sim, sim_dice(sim, 16) ? 200 : LARGE_SIZE);
    message.is_rollup = has_rollups && sim_dice(sim, 16) == 0;
    const char *ttl = message.ttl_s == TTL_NEVER ? "Nats-TTL: never\r\n"
                                                 : FORMAT("Nats-TTL: %d\r\n", message.ttl_s);
    const char *headers =
        FORMAT("%s%s", message.ttl_s ? ttl : "", message.is_rollup ? "Nats-Rollup: sub\r\n" : "");
    uint32_t id = expiry_message_add(&model, message, headers);
    struct expiry_filter filter = expiry_filter_of(message.key);
    nats_peer_send(client, (struct nats_outgoing){filter.subject, id, *headers ? headers : NULL,
                                                  expiry_payload(&model, id)});
}

static bool writer_act(struct peer *peer)
{
    if (sim_writer_rests(sim, written_at))
        return false;
    for (uint64_t count = 1 + sim_dice(sim, 3); count > 0; count--)
        message_send(CONTAINER_OF(peer, struct nats_peer, peer));
    return true;
}

static void writer_receive(struct nats_peer *client, const struct nats_received *response)
{
    if (nats_is_success(response)) {
        expiry_acked(&model, number_in(json_member(response->data, "seq")),
                     (uint32_t)response->token);
        written_at = ++sim->ledger.clock;
    } else if (peer_gives_up(&client->peer, 8)) {
        peer_leave(&client->peer, false);
    }
}

/* --- requests --------------------------------------------------------------------------------- */

static void request_send(struct asker *asker, const char *verb, const char *body)
{
    asker->asked_ns = sim_now_ns(sim);
    TRACE(&sim->clients, "%s sends %s %s", asker->client.peer.name, verb, body);
    nats_peer_send(&asker->client, (struct nats_outgoing){FORMAT("$JS.API.%s." EXPIRY_STREAM, verb),
                                                          asker->asked_ns, NULL, slice_text(body)});
}

static bool asker_act(struct peer *peer)
{
    struct asker *asker = CONTAINER_OF(peer, struct asker, client.peer);
    if (!asker->take || sim_now_ns(sim) >= asker->asked_ns + REPEAT_MS * MS)
        asker->ask(asker);
    return asker->take != NULL;
}

static void asker_receive(struct nats_peer *client, const struct nats_received *response)
{
    struct asker *asker = CONTAINER_OF(client, struct asker, client);
    if (asker->take && response->token == asker->asked_ns && asker->take(asker, response))
        asker->take = NULL;
    if (response->status >= 500 && peer_gives_up(&client->peer, 8))
        peer_leave(&client->peer, false);
}

static uint64_t seq_choose(void)
{
    uint64_t last = MAX(model.last_seq, 1);
    return last - sim_dice(sim, sim_dice(sim, 4) ? MIN(last, RECENT_COUNT) : last);
}

/* --- reads ------------------------------------------------------------------------------------ */

static uint64_t header_number(const struct nats_received *response, const char *name)
{
    struct slice value;
    return wire_nats_headers_find(response->headers, name, &value) ? number_in(value) : 0;
}

static void gap_take(struct asker *asker, uint64_t seq_end)
{
    for (; asker->seq < seq_end; asker->seq++)
        if (expiry_has_key(&model, asker->seq, asker->keys))
            expiry_absent(&model, asker->seq, asker->asked_ns);
    asker->served_at = ++sim->ledger.clock;
}

static void found_take(struct asker *asker, uint64_t seq, const struct nats_received *response)
{
    expiry_present(&model, seq, response, asker->asked_ns);
    REQUIRE(&sim->site.world, seq >= asker->seq && expiry_has_key(&model, seq, asker->keys),
            "message %u of " EXPIRY_STREAM " does not match its request", (unsigned)seq);
    asker->seq = seq + 1;
}

static bool last_take(struct asker *asker, const struct nats_received *response)
{
    if (!response->status)
        found_take(asker, header_number(response, "Nats-Sequence"), response);
    if (!response->status || response->status == 404)
        gap_take(asker, model.last_seq + 1);
    return true;
}

static bool scan_take(struct asker *asker, const struct nats_received *response)
{
    uint64_t seq = header_number(response, "Nats-Sequence");
    bool is_end = response->status == 204 || response->status == 404;
    /* A route that breaks can lose a part of the batch. */
    if ((!seq && !is_end) || header_number(response, "Nats-Last-Sequence") != asker->previous_seq)
        return true;
    if (is_end) {
        asker->is_complete = header_number(response, "Nats-Num-Pending") == 0;
        gap_take(asker, asker->is_complete ? model.last_seq + 1 : 0);
        return true;
    }
    gap_take(asker, seq);
    found_take(asker, seq, response);
    asker->previous_seq = seq;
    if (model.slots[seq].known_ns < asker->asked_ns)
        expiry_statistics_add(&model, &asker->statistics, seq);
    return false;
}

static void scan_send(struct asker *asker, struct expiry_filter filter, uint64_t seq,
                      unsigned count)
{
    asker->take = scan_take;
    asker->keys = filter.keys;
    asker->seq = seq;
    asker->previous_seq = 0;
    asker->statistics = (struct expiry_statistics){0};
    asker->is_complete = false;
    request_send(asker, "DIRECT.GET",
                 FORMAT("{\"seq\":%u,\"batch\":%u,\"next_by_subj\":\"%s\"}", (unsigned)seq, count,
                        filter.subject));
}

static void read_ask(struct asker *asker)
{
    struct expiry_filter filter = expiry_filter_choose(sim);
    if (sim_dice(sim, 4) > 0) {
        scan_send(asker, filter, sim_dice(sim, 2) ? 1 : seq_choose(), SCAN_COUNT);
        return;
    }
    asker->take = last_take;
    asker->keys = filter.keys;
    asker->seq = 1;
    request_send(asker, "DIRECT.GET", FORMAT("{\"last_by_subj\":\"%s\"}", filter.subject));
}

/* --- deletions -------------------------------------------------------------------------------- */

static bool removal_take(struct asker *asker, const struct nats_received *response)
{
    for (uint64_t seq = asker->seq; nats_is_success(response) && seq < asker->seq_end; seq++)
        if (expiry_has_key(&model, seq, asker->keys) && !model.slots[seq].deleted_ns)
            model.slots[seq].deleted_ns = sim_now_ns(sim);
    return true;
}

/* A purge up to the sequence 1 would have no bound. */
static void removal_ask(struct asker *asker)
{
    struct expiry_filter filter = expiry_filter_choose(sim);
    unsigned seq = (unsigned)seq_choose();
    bool is_purge = sim_dice(sim, 16) == 0;
    if (seq == 1 || sim_writer_rests(sim, written_at) || sim_dice(sim, 3) > 0)
        return;
    asker->take = removal_take;
    asker->keys = is_purge ? filter.keys : EXPIRY_ALL_KEYS;
    asker->seq = is_purge ? 1 : seq;
    asker->seq_end = is_purge ? seq : seq + 1;
    for (uint64_t at = asker->seq; at < asker->seq_end; at++)
        model.slots[at].doomed_keys |= asker->keys;
    if (is_purge)
        request_send(asker, "STREAM.PURGE",
                     FORMAT("{\"seq\":%u,\"filter\":\"%s\"}", seq, filter.subject));
    else
        request_send(asker, "STREAM.MSG.DELETE", FORMAT("{\"seq\":%u,\"no_erase\":true}", seq));
}

/* --- the audit -------------------------------------------------------------------------------- */

static bool awaits_expiry(void)
{
    for (uint64_t seq = 1; seq <= model.last_seq; seq++)
        if (model.slots[seq].message && !model.slots[seq].absent_ns &&
            expiry_due_ns(&model, seq) != UINT64_MAX)
            return true;
    return false;
}

static bool state_take(struct asker *asker, const struct nats_received *response)
{
    struct slice state = json_member(response->data, "state");
    const struct expiry_statistics *statistics = &asker->statistics;
    unsigned key_count = 0;
    if (!nats_is_success(response))
        return true;
    uint64_t last_seq = number_in(json_member(state, "last_seq"));
    REQUIRE(&sim->site.world, last_seq >= asker->seq_end,
            "the last sequence of " EXPIRY_STREAM " falls to %u", (unsigned)last_seq);
    model.last_seq = MAX(model.last_seq, last_seq);
    for (unsigned key = 0; key < EXPIRY_KEYS; key++)
        key_count += statistics->counts[key] > 0;
    bool is_same = number_in(json_member(state, "messages")) == statistics->count &&
                   number_in(json_member(state, "bytes")) == statistics->size &&
                   number_in(json_member(state, "num_subjects")) == key_count;
    audit_text = is_same ? NULL : "the state of " EXPIRY_STREAM " differs from its messages";
    return true;
}

/* Reads the whole stream until nothing is left to expire, and then compares its state. */
static void audit_ask(struct asker *asker)
{
    if (!audit_text || sim_now_ns(sim) < asker->asked_ns + AUDIT_MS * MS)
        return;
    if (!asker->is_complete || !model.quiet_ns || awaits_expiry()) {
        if (asker->is_complete && !model.quiet_ns)
            model.quiet_ns = sim_now_ns(sim);
        scan_send(asker, (struct expiry_filter){">", EXPIRY_ALL_KEYS}, 1, EXPIRY_SEQS_MAX);
        return;
    }
    asker->is_complete = false;
    asker->take = state_take;
    asker->seq_end = model.last_seq;
    request_send(asker, "STREAM.INFO", "");
}

static const char *audit_lack(struct sim *unused, void *arg)
{
    return audit_text;
}

/* --- the workload ----------------------------------------------------------------------------- */

static void stream_configure(const char *verb)
{
    nats_insist(sim, NULL, FORMAT("STREAM.%s." EXPIRY_STREAM, verb),
                FORMAT("{\"name\":\"" EXPIRY_STREAM
                       "\",\"subjects\":[\"lim.>\"],\"num_replicas\":%d,"
                       "\"allow_direct\":true,\"allow_rollup_hdrs\":true,\"allow_msg_ttl\":%s,"
                       "\"max_msgs\":%u,\"max_bytes\":%u,\"max_msgs_per_subject\":%u,"
                       "\"max_age\":%lld,\"subject_delete_marker_ttl\":%lld}",
                       MIN(sim->hub_count, 3), has_ttls ? "true" : "false", model.limits.count,
                       model.limits.size, model.limits.count_per_key, model.age_ms * 1000000LL,
                       model.marker_ttl_s * 1000000000LL));
}

/* Returns 0 in most histories, because one limit would often hide the others. */
static unsigned limit_choose(unsigned least, unsigned most)
{
    return sim_dice(sim, 5) < 2 ? least + (unsigned)sim_dice(sim, most - least + 1) : 0;
}

static void asker_start(struct asker *asker, void (*ask)(struct asker *asker), const char *name)
{
    *asker = (struct asker){{.peer.act = asker_act, .receive = asker_receive}, .ask = ask};
    nats_peer_start(&asker->client, sim, name);
}

static void start(struct sim *started)
{
    model.sim = sim = started;
    model.limits.count = limit_choose(4, 60);
    model.limits.size = limit_choose(3 * LARGE_SIZE, 6 * LARGE_SIZE);
    model.limits.count_per_key = limit_choose(1, 3);
    model.earlier_limits = model.limits;
    model.age_ms = limit_choose(500, 8000);
    has_rollups = sim_dice(sim, 3) == 0;
    has_ttls = sim_dice(sim, 3) > 0;
    model.marker_ttl_s = has_ttls && sim_dice(sim, 2);
    stream_configure("CREATE");
    expiry_consumers_start(&model);
    for (size_t i = 0; i < COUNT_OF(writers); i++) {
        writers[i] = (struct nats_peer){.peer.act = writer_act, .receive = writer_receive};
        nats_peer_start(&writers[i], sim, i ? "putter2" : "putter1");
    }
    asker_start(&reader, read_ask, "getter");
    asker_start(&remover, removal_ask, "deleter");
}

static const char *lack(struct sim *unused, uint64_t since)
{
    return MIN(written_at, reader.served_at) > since ? NULL
                                                     : "a client of " EXPIRY_STREAM
                                                       " is not served";
}

static void limits_lower(void)
{
    model.limits.count -= model.limits.count / 2;
    model.limits.size -= model.limits.size / 2;
    model.limits.count_per_key -= model.limits.count_per_key / 2;
    stream_configure("UPDATE");
}

/* The timers must work without a later message that sets them again. */
static void stream_reopen(void)
{
    struct controller *c = &sim->site.controller;
    if (sim->hub_count == 1) {
        sim_restart(sim, &sim->site.members[1]);
        return;
    }
    (void)leader_set(c, partition_named(c, SLICE_LITERAL(EXPIRY_STREAM), 0), sim_hub(sim)->id);
    host_wake(&c->host);
    sim_run_for(sim, REPEAT_MS);
}

static void check(struct sim *unused)
{
    for (size_t i = 0; i < COUNT_OF(writers); i++)
        peer_stop(&writers[i].peer);
    peer_stop(&remover.client.peer);
    model.lowered_ns = sim_now_ns(sim);
    if (sim_dice(sim, 3) == 0)
        limits_lower();
    if (sim_dice(sim, 3) > 0)
        stream_reopen();
    reader.ask = audit_ask;
    reader.take = NULL;
    reader.is_complete = false;
    sim_await(sim, audit_lack, NULL);
    peer_stop(&reader.client.peer);
    expiry_consumers_check(&reader.statistics);
    expiry_absences_check(&model);
}

const struct workload expiry_workload = {"expiry", 60, .start = start, .lack = lack, check};
