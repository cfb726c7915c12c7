// Watches the deliveries that enter a busy queue, and tells their consumers when to wait.
// SPDX-License-Identifier: Apache-2.0
//
// A consumer may add a part of the queue's busy size. It is then paused until the queue is short,
// or until its own messages have left it, so that publishers which keep a queue long do not starve
// it. Only the address of these deliveries is paused, and not the consumer's other clients.
#include "nats/delivery/pace.h"

#include <inttypes.h>
#include <stdlib.h>

#include "lib/base/hash.h"
#include "lib/base/point.h"
#include "lib/base/slice_prefix.h"
#include "lib/bus/pause.h"
#include "lib/reactor/conn_backlog.h"
#include "nats/delivery/bus.h"
#include "nats/delivery/output.h"
#include "nats/delivery/peers.h"

#define PAUSES_MAX   4096
#define ACK_NUMBERS  5 /* the last tokens of a reply subject, which differ for each delivery */
#define NO_PLACE     UINT32_MAX
#define TICK_NS      NS_PER_MS
#define SLOW_TICK_NS (10 * NS_PER_MS) /* when no queue has had a delivery for so long */
#define REPEAT_NS    (BUS_PAUSE_NS / 4)

/* The deliveries of one consumer to one address in one queue. */
struct pause {
    struct list node; /* in nats_core.pause_order */
    uint64_t key;
    uint64_t token;
    const struct nats_conn *conn; /* NULL: the queue is that of a place, or has gone */
    uint32_t place;
    uint32_t account;
    size_t size;       /* of the deliveries */
    uint64_t end_size; /* they have left when the queue has sent so many bytes */
    uint64_t added_ns;
    uint64_t repeat_ns; /* when the next notice is due */
    bool is_paused;
    struct slice reply;
    struct slice to;
    uint8_t text[];
};

struct queue {
    size_t size;
    size_t busy_size;
    uint64_t sent_size;
};

static struct budget *budget_of(const struct nats_core *home)
{
    return reactor_budget(home->nats->options.reactor);
}

static struct queue queue_of(const struct nats_core *home, const struct nats_conn *conn,
                             uint32_t place)
{
    /* This is half of the part of the memory above which a slow route or gateway is closed. */
    size_t part_size = budget_of(home)->size_max / 32;
    struct queue queue = {
        .busy_size = MIN(MIN(NATS_PACE_LINK_SIZE, part_size), home->config->pending_size_max / 4)};
    if (conn && conn->output)
        return (struct queue){nats_output_size(conn), conn->output->busy_size,
                              conn_backlog_sent(conn->conn)};
    if (place < home->nats->core_count) {
        queue.size = home->parcel_sizes[place];
    } else if (place != NO_PLACE && home->peers->places[place]) {
        const struct nats_peers_output *output = home->peers->output;
        uint64_t written = metric_get(&output->written[place]);
        size_t pending = metric_get(&output->pending[place]);
        queue.size = pending + home->parcel_sizes[nats_peers_core(home->peers, place)];
        queue.sent_size = written - MIN(written, (uint64_t)pending);
    }
    return queue;
}

static void pause_free(struct nats_core *home, struct pause *pause)
{
    (void)map_remove_u64(&home->pauses, pause->key);
    list_remove(&pause->node);
    budget_release(budget_of(home), sizeof(*pause) + pause->reply.size + pause->to.size);
    free(pause);
}

static uint64_t key_of(const struct nats_conn *conn, uint32_t place,
                       const struct nats_message *message)
{
    struct slice consumer = message->reply;
    uint64_t key[2] = {conn ? conn->id : 0, (uint64_t)place << 32 | message->account};
    for (unsigned dots = 0; consumer.size > 0 && dots < ACK_NUMBERS;)
        dots += consumer.data[--consumer.size] == '.';
    key[0] = hash_siphash(key, consumer);
    return hash_siphash(key, message->to);
}

/* Finds or creates the entry. Returns NULL if there is no room for it. */
static struct pause *pause_open(struct nats_core *home, const struct nats_conn *conn,
                                uint32_t place, const struct nats_message *message)
{
    uint64_t key = key_of(conn, place, message);
    struct pause *pause = map_get_u64(&home->pauses, key);
    size_t size = sizeof(*pause) + message->reply.size + message->to.size;
    if (pause || home->pauses.count >= PAUSES_MAX || !budget_charge_passing(budget_of(home), size))
        return pause;
    pause = malloc(size);
    if (!pause || !map_put_u64(&home->pauses, key, pause, NULL)) {
        budget_release(budget_of(home), size);
        free(pause);
        return NULL;
    }
    *pause = (struct pause){.key = key,
                            .token = core_random(home->core) | 1,
                            .account = message->account,
                            .reply = slice_make(pause->text, message->reply.size),
                            .to = slice_make(pause->text + message->reply.size, message->to.size)};
    (void)slice_put(slice_put(pause->text, message->reply), message->to);
    list_push_back(&home->pause_order, &pause->node);
    return pause;
}

static void note(struct nats_core *home, const struct nats_conn *conn, uint32_t place,
                 const struct nats_message *message)
{
    struct queue queue = queue_of(home, conn, place);
    if (queue.size <= queue.busy_size)
        return;
    home->bus->bus.met_busy_link |= !conn || conn->leaf;
    if (!message->to.data || message->is_last || !slice_has_prefix_text(message->reply, "$JS.ACK."))
        return;
    struct pause *pause = pause_open(home, conn, place, message);
    if (!pause)
        return;
    pause->conn = conn;
    pause->place = place;
    pause->size += message->reply.size + message->payload.size;
    pause->end_size = queue.sent_size + queue.size;
    pause->added_ns = core_now_ns(home->core);
    pause->is_paused |= pause->size > queue.busy_size / 4 / home->pauses.count;
    SOMETIMES("nats: a consumer waits for a busy queue", pause->is_paused);
    if (pause->is_paused)
        home->bus->bus.pause_token = pause->token;
    if (!core_timer_is_set(&home->pause_timer) || (pause->is_paused && pause->repeat_ns == 0))
        core_timer_set(home->core, &home->pause_timer, 0);
}

/* A client that listens to all subjects or all inboxes must not slow the consumers of others. */
static bool is_observer(const struct nats_sub *sub)
{
    struct slice filter = interest_subject(&sub->interest);
    size_t at = slice_has_prefix_text(filter, "_INBOX.") ? strlen("_INBOX.") : 0;
    return !sub->conn->leaf && (filter.data[at] == '>' || filter.data[at] == '*');
}

void nats_pace_sub(const struct nats_sub *sub, const struct nats_message *message)
{
    if (!is_observer(sub))
        note(sub->conn->home, sub->conn, NO_PLACE, message);
}

void nats_pace_place(struct nats_core *home, uint32_t place, const struct nats_message *message)
{
    note(home, NULL, place, message);
}

void nats_pace_forget(const struct nats_conn *conn)
{
    list_for_each (node, &conn->home->pause_order)
        if (LIST_ENTRY(node, struct pause, node)->conn == conn)
            LIST_ENTRY(node, struct pause, node)->conn = NULL;
}

static void notify(struct nats_core *home, const struct pause *pause, bool is_over)
{
    struct bus *bus = &home->bus->bus;
    struct text body = {0};
    text_add_format(&body, "%s%" PRIu64 "%s", is_over ? BUS_PAUSE_GO : BUS_PAUSE_WAIT, pause->token,
                    is_over ? "" : " ");
    text_add(&body, is_over ? SLICE_NULL : pause->to);
    if (!body.failed)
        (void)bus->ops->publish(bus, &(struct bus_outbound_message){.account = pause->account,
                                                                    .to = pause->reply,
                                                                    .payload = text_slice(&body),
                                                                    .is_request = true});
    text_deinit(&body);
}

/* A notice has no address, so it adds no entry. */
static void tick(struct core *core, struct core_timer *timer)
{
    struct nats_core *home = CONTAINER_OF(timer, struct nats_core, pause_timer);
    uint64_t now_ns = core_now_ns(core), wait_ns = SLOW_TICK_NS;
    list_for_each_safe (node, following, &home->pause_order) {
        struct pause *pause = LIST_ENTRY(node, struct pause, node);
        struct queue queue = queue_of(home, pause->conn, pause->place);
        bool is_over = queue.size <= queue.busy_size / 2 || queue.sent_size >= pause->end_size;
        if (pause->is_paused && (is_over || now_ns >= pause->repeat_ns)) {
            pause->repeat_ns = now_ns + REPEAT_NS;
            notify(home, pause, is_over);
        }
        if (now_ns < pause->added_ns + SLOW_TICK_NS)
            wait_ns = TICK_NS;
        if (is_over)
            pause_free(home, pause);
    }
    map_shrink(&home->pauses);
    if (!list_empty(&home->pause_order))
        core_timer_set(core, timer, now_ns + wait_ns);
}

bool nats_pace_init(struct nats_core *home)
{
    map_init(&home->pauses, 0); /* the keys are hashes */
    list_init(&home->pause_order);
    core_timer_init(&home->pause_timer, tick);
    home->parcel_sizes = calloc(home->nats->core_count, sizeof(*home->parcel_sizes));
    return home->parcel_sizes != NULL;
}

void nats_pace_deinit(struct nats_core *home)
{
    core_timer_cancel(home->core, &home->pause_timer);
    list_for_each_safe (node, following, &home->pause_order)
        pause_free(home, LIST_ENTRY(node, struct pause, node));
    map_deinit(&home->pauses);
    free(home->parcel_sizes);
}
