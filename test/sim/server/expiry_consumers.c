// Filtered, lagging and failing consumers of a stream that removes messages while they read.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>

#include "sim/server/expiry.h"

#define CONSUMERS_MAX 5
#define ACK_WAIT_MS   1000
#define PULL_MS       700
#define LAG_MS_MAX    8000
#define DEPOSED_NS    (500 * MS) /* for which a leader may deliver after it was replaced */
#define POISON_RARITY 8          /* with max_deliver, one in so many messages always fails */

struct consumer {
    struct nats_peer client;
    char name[16];
    char deliver_subject[32]; /* empty for a pull consumer */
    unsigned keys;
    unsigned deliver_max; /* 0: no limit */
    unsigned unacked_max;
    bool lags;
    uint64_t pull_due_ns; /* UINT64_MAX: it pulls nothing until the end */
    uint64_t pulled_ns;   /* also the sid of the last pull */
    uint64_t batch_left;
    uint64_t batch_seq; /* of the last first delivery for that pull */
    uint64_t info_ns;   /* when it last asked for its information, and the token of that request */
    bool is_finished;
    struct progress {
        uint64_t confirmed_ns; /* of a double acknowledgement */
        bool is_acked;
        bool is_rejected;
    } progress[EXPIRY_SEQS_MAX];
};

static struct sim *sim;
static struct expiry_model *model;
static struct consumer consumers[CONSUMERS_MAX];
static size_t consumer_count;
static struct nats_peer observer;
static const struct expiry_statistics *final_statistics; /* NULL while the stream changes */
static uint64_t final_ns;

#define DEMAND(consumer, seq, condition, text)                                                     \
    REQUIRE(&sim->site.world, condition, "message %u of " EXPIRY_STREAM " reaches %s %s",          \
            (unsigned)(seq), (consumer)->name, text)

/* --- deliveries ------------------------------------------------------------------------------- */

/* Each pull has a subscription of its own, so that a delivery shows when it was requested. */
static void pull_send(struct consumer *consumer)
{
    uint64_t now_ns = sim_now_ns(sim);
    bool pauses = consumer->lags && !final_statistics;
    consumer->batch_left = final_statistics ? 500 : 1 + sim_dice(sim, 40);
    const char *inbox = FORMAT("pulled.%s.%" PRIu64, consumer->name, now_ns);
    const char *body =
        FORMAT("{\"batch\":%" PRIu64 ",\"expires\":%d000000}", consumer->batch_left, PULL_MS);
    peer_write(&consumer->client.peer,
               slice_text(FORMAT(
                   "UNSUB %" PRIu64 "\r\nSUB %s %" PRIu64 "\r\n"
                   "PUB $JS.API.CONSUMER.MSG.NEXT." EXPIRY_STREAM ".%s %s %zu\r\n%s\r\n",
                   consumer->pulled_ns, inbox, now_ns, consumer->name, inbox, strlen(body), body)));
    consumer->pulled_ns = now_ns;
    consumer->batch_seq = 0;
    consumer->pull_due_ns = later_ns(&sim->site, pauses ? LAG_MS_MAX : 1) + PULL_MS * MS;
}

/* The token of a double acknowledgement is the sequence. */
static void delivery_answer(struct consumer *consumer, uint64_t seq, struct slice reply)
{
    struct nats_outgoing answer = {.subject =
                                       FORMAT("%.*s", (int)reply.size, (const char *)reply.data)};
    bool is_poison = consumer->deliver_max && seq % POISON_RARITY == 0;
    bool fails = is_poison || (!final_statistics && sim_dice(sim, 12) == 0);
    if (fails && !final_statistics && sim_dice(sim, 2))
        return;
    if (fails) {
        answer.data = SLICE_LITERAL("-NAK");
        consumer->progress[seq].is_rejected = true;
    } else {
        answer.data = slice_text(sim_dice(sim, 8) ? "+ACK" : "+TERM");
        answer.token = sim_dice(sim, 4) ? 0 : seq;
        consumer->progress[seq].is_acked = true;
    }
    nats_peer_send(&consumer->client, answer);
}

static void delivery_take(struct consumer *consumer, const struct nats_received *message)
{
    uint64_t seq = number_in(token_from_end(message->reply, '.', 3));
    uint64_t count = number_in(token_from_end(message->reply, '.', 4));
    uint64_t asked_ns = consumer->deliver_subject[0] ? 0 : message->sid;
    TRACE(&sim->clients, "message %u of " EXPIRY_STREAM " reaches %s with the count %u",
          (unsigned)seq, consumer->name, (unsigned)count);
    expiry_present(model, seq, message, asked_ns - MIN(asked_ns, DEPOSED_NS));
    const struct progress *progress = &consumer->progress[seq];
    uint64_t due_ns = model->slots[seq].message->sent_ns + (count - 1) * ACK_WAIT_MS * MS;
    DEMAND(consumer, seq, expiry_has_key(model, seq, consumer->keys), "against its filter");
    DEMAND(consumer, seq, !consumer->deliver_max || count <= consumer->deliver_max,
           "more often than max_deliver allows");
    DEMAND(consumer, seq, !progress->confirmed_ns || progress->confirmed_ns >= asked_ns,
           "after a double acknowledgement");
    DEMAND(consumer, seq,
           progress->is_rejected || due_ns <= sim_now_ns(sim) + count * sim_skew_ns(sim),
           "again before ack_wait has passed");
    if (message->sid == consumer->pulled_ns) {
        DEMAND(consumer, seq, consumer->batch_left > 0, "beyond the size of its batch");
        DEMAND(consumer, seq, count > 1 || seq > consumer->batch_seq, "out of order");
        consumer->batch_left--;
        consumer->batch_seq = count > 1 ? consumer->batch_seq : seq;
    }
    delivery_answer(consumer, seq, message->reply);
}

/* --- a consumer's information ----------------------------------------------------------------- */

/* A consumer without max_deliver passes an unacknowledged message only if that is gone. */
static void floor_take(const struct consumer *consumer, uint64_t floor)
{
    for (uint64_t seq = 1; !consumer->deliver_max && seq <= MIN(floor, model->last_seq); seq++) {
        if (!expiry_has_key(model, seq, consumer->keys) || consumer->progress[seq].is_acked ||
            expiry_may_return(model, seq))
            continue;
        REQUIRE(&sim->site.world, !final_statistics || model->slots[seq].absent_ns,
                "message %u of " EXPIRY_STREAM " is skipped by %s", (unsigned)seq, consumer->name);
        expiry_absent(model, seq, consumer->info_ns);
    }
}

static void sleeper_wake(struct consumer *consumer, uint64_t pending_count)
{
    uint64_t count = 0;
    for (unsigned key = 0; key < EXPIRY_KEYS; key++)
        count += consumer->keys & 1u << key ? final_statistics->counts[key] : 0;
    REQUIRE(&sim->site.world, pending_count == count,
            "%s counts %" PRIu64 " pending messages instead of %" PRIu64, consumer->name,
            pending_count, count);
    consumer->pull_due_ns = 0;
}

static void info_take(struct consumer *consumer, struct slice info)
{
    uint64_t pending_count = number_in(json_member(info, "num_pending"));
    uint64_t unacked_count = number_in(json_member(info, "num_ack_pending"));
    uint64_t floor = number_in(json_member(json_member(info, "ack_floor"), "stream_seq"));
    bool is_final = final_statistics && consumer->info_ns > final_ns;
    TRACE(&sim->clients, "%s has floor=%" PRIu64 " pending=%" PRIu64 " unacknowledged=%" PRIu64,
          consumer->name, floor, pending_count, unacked_count);
    REQUIRE(&sim->site.world, unacked_count <= consumer->unacked_max, "%s exceeds max_ack_pending",
            consumer->name);
    if (is_final && consumer->pull_due_ns == UINT64_MAX)
        sleeper_wake(consumer, pending_count);
    consumer->is_finished = is_final && pending_count == 0 && unacked_count == 0;
    floor_take(consumer, consumer->is_finished ? model->last_seq : floor);
}

/* --- the clients ------------------------------------------------------------------------------ */

static bool consumer_act(struct peer *peer)
{
    struct consumer *consumer = CONTAINER_OF(peer, struct consumer, client.peer);
    if (!consumer->deliver_subject[0] && sim_now_ns(sim) >= consumer->pull_due_ns)
        pull_send(consumer);
    if (sim_now_ns(sim) >= consumer->info_ns + (final_statistics ? 200 : 2000) * MS) {
        consumer->info_ns = sim_now_ns(sim);
        nats_peer_send(&consumer->client,
                       (struct nats_outgoing){
                           FORMAT("$JS.API.CONSUMER.INFO." EXPIRY_STREAM ".%s", consumer->name),
                           consumer->info_ns, NULL, SLICE_LITERAL("")});
    }
    return true;
}

static void consumer_receive(struct nats_peer *client, const struct nats_received *message)
{
    struct consumer *consumer = CONTAINER_OF(client, struct consumer, client);
    uint64_t token = message->token;
    if (!nats_is_success(message))
        return;
    if (!token)
        delivery_take(consumer, message);
    else if (token == consumer->info_ns)
        info_take(consumer, message->data);
    else if (token < EXPIRY_SEQS_MAX && !consumer->progress[token].confirmed_ns)
        consumer->progress[token].confirmed_ns = sim_now_ns(sim);
}

static bool observer_act(struct peer *peer)
{
    return false;
}

/* Deliveries can be lost, so only the advisory shows that a message was given up too early. */
static void advisory_receive(struct nats_peer *client, const struct nats_received *message)
{
    const struct consumer *consumer =
        &consumers[number_in(token_from_end(message->subject, '-', 0))];
    uint64_t count = number_in(json_member(message->data, "deliveries"));
    SOMETIMES("expiry: a message reaches max_deliver", true);
    REQUIRE(&sim->site.world, count == consumer->deliver_max,
            "%s gives a message up after %" PRIu64 " deliveries", consumer->name, count);
}

static void consumer_create(struct consumer *consumer)
{
    struct expiry_filter first = expiry_filter_choose(sim), second = expiry_filter_choose(sim);
    bool has_second = !(first.keys & second.keys);
    const char *filters = has_second ? FORMAT("\"%s\",\"%s\"", first.subject, second.subject)
                                     : FORMAT("\"%s\"", first.subject);
    consumer->keys = first.keys | (has_second ? second.keys : 0);
    nats_insist(
        sim, NULL, FORMAT("CONSUMER.CREATE." EXPIRY_STREAM ".%s", consumer->name),
        FORMAT("{\"stream_name\":\"" EXPIRY_STREAM "\",\"config\":{\"durable_name\":\"%s\","
               "\"ack_policy\":\"explicit\",\"ack_wait\":%d000000,\"max_deliver\":%u,"
               "\"max_ack_pending\":%u,\"deliver_subject\":\"%s\",\"filter_subjects\":[%s]}}",
               consumer->name, ACK_WAIT_MS, consumer->deliver_max, consumer->unacked_max,
               consumer->deliver_subject, consumer->keys == EXPIRY_ALL_KEYS ? "" : filters));
}

static void consumer_start(struct consumer *consumer, unsigned index)
{
    enum { PROMPT, LAGGING, SLEEPING, PUSHED, KIND_COUNT };
    uint64_t kind = sim_dice(sim, KIND_COUNT);
    consumer->client = (struct nats_peer){.peer.act = consumer_act, .receive = consumer_receive};
    (void)snprintf(consumer->name, sizeof(consumer->name), "view-%u", index);
    if (kind == PUSHED) {
        (void)snprintf(consumer->deliver_subject, sizeof(consumer->deliver_subject), "pushed.to.%u",
                       index);
        consumer->client.filter = consumer->deliver_subject;
    }
    consumer->lags = kind == LAGGING;
    consumer->pull_due_ns = kind == SLEEPING ? UINT64_MAX : 0;
    consumer->deliver_max = sim_dice(sim, 3) ? 0 : 1 + (unsigned)sim_dice(sim, 3);
    consumer->unacked_max = sim_dice(sim, 3) ? 1000 : 2 + (unsigned)sim_dice(sim, 8);
    consumer_create(consumer);
    nats_peer_start(&consumer->client, sim, consumer->name);
}

void expiry_consumers_start(struct expiry_model *started)
{
    model = started;
    sim = model->sim;
    consumer_count = 2 + sim_dice(sim, CONSUMERS_MAX - 1);
    for (unsigned i = 0; i < consumer_count; i++)
        consumer_start(&consumers[i], i);
    observer = (struct nats_peer){
        .peer.act = observer_act,
        .filter = "$JS.EVENT.ADVISORY.CONSUMER.MAX_DELIVERIES." EXPIRY_STREAM ".*",
        .receive = advisory_receive};
    nats_peer_start(&observer, sim, "observer");
}

static const char *end_lack(struct sim *unused, void *arg)
{
    static char text[512];
    for (size_t i = 0; i < consumer_count; i++)
        if (!consumers[i].is_finished)
            return format_into(text, "%s does not finish its messages", consumers[i].name);
    return NULL;
}

void expiry_consumers_check(const struct expiry_statistics *stored)
{
    final_statistics = stored;
    final_ns = sim_now_ns(sim);
    for (size_t i = 0; i < consumer_count; i++)
        if (consumers[i].lags)
            consumers[i].pull_due_ns = 0;
    sim_await(sim, end_lack, NULL);
    for (size_t i = 0; i < consumer_count; i++)
        peer_stop(&consumers[i].client.peer);
    peer_stop(&observer.peer);
}
