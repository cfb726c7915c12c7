// Queues frames on the core of their route, after the subscriptions that precede them.
// SPDX-License-Identifier: Apache-2.0
//
// Core 0 counts the node's subscriptions and writes their RS+ lines. A request goes directly to the
// core of the route, where it could overtake the line for its reply subject. Every new subscription
// therefore raises a shared count. A route's core that sees a new count lets its frames wait, and
// asks core 0 to confirm the count. The confirmation follows the lines. Without new subscriptions,
// core 0 is not involved.
#include <stdlib.h>

#include "nats/delivery/output.h"
#include "nats/delivery/peers.h"

#define BACKLOG_CAPACITY_MIN 16
/* A gateway that stays full slows its publishers for this long. */
#define GATEWAY_STALL_NS UINT64_C(1000000000)

struct nats_backlog_entry {
    struct nats_frames frames; /* holds a reference of its buffer */
    uint64_t added_count;      /* that must be confirmed first */
};

static void sync_start(struct nats_peers *peers);

/* --- backlogs --------------------------------------------------------------------------------- */

static bool is_too_much(const struct nats_peers *peers, size_t size)
{
    return size / NATS_ROUTE_PENDING_FACTOR > peers->output->pending_size_max;
}

static bool is_much(const struct nats_peers *peers, size_t size)
{
    return size > peers->output->pending_size_max / 100 * NATS_FULL_PERCENT;
}

static bool backlog_make_room(struct nats_backlog *backlog)
{
    if (backlog->count < backlog->capacity)
        return true;
    size_t capacity = MAX(2 * backlog->capacity, (size_t)BACKLOG_CAPACITY_MIN);
    struct nats_backlog_entry *entries = realloc(backlog->entries, capacity * sizeof(*entries));
    if (!entries)
        return false;
    backlog->entries = entries;
    backlog->capacity = capacity;
    return true;
}

static void backlog_add(const struct nats_peers *peers, struct nats_backlog *backlog,
                        const struct nats_frames *frames, uint64_t added_count)
{
    if (backlog->is_broken)
        return;
    if (is_too_much(peers, backlog->size) || !backlog_make_room(backlog)) {
        backlog->reason = is_too_much(peers, backlog->size) ? CONN_CLOSED_SLOW : CONN_CLOSED_MEMORY;
        backlog->is_broken = true;
        return;
    }
    struct nats_backlog_entry *last = backlog->count ? &backlog->entries[backlog->count - 1] : NULL;
    backlog->size += frames->range.size;
    if (last && frames->is_rest) /* a control line must not get between the parts of a frame */
        added_count = last->added_count;
    if (last && last->added_count == added_count && nats_peers_join(&last->frames, frames))
        return;
    backlog->entries[backlog->count++] = (struct nats_backlog_entry){*frames, added_count};
    buf_ref(frames->range.buf);
}

/* Frees the oldest entries. */
static void backlog_drop(struct nats_backlog *backlog, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        backlog->size -= backlog->entries[i].frames.range.size;
        buf_unref(backlog->entries[i].frames.range.buf);
    }
    backlog->count -= count;
    if (backlog->count > 0) {
        memmove(backlog->entries, backlog->entries + count,
                backlog->count * sizeof(*backlog->entries));
        return;
    }
    free(backlog->entries);
    backlog->entries = NULL;
    backlog->capacity = 0;
}

/* --- writing ---------------------------------------------------------------------------------- */

/* A burst may wait for the gateway, but a slow cluster must not hold up the local subscribers. */
static bool may_stall(const struct nats_peers *peers, struct nats_egress *egress, bool is_full)
{
    uint64_t now_ns = core_now_ns(peers->home->core);
    if (!is_full || egress->full_ns == 0)
        egress->full_ns = is_full ? now_ns : 0;
    return is_full && now_ns < egress->full_ns + GATEWAY_STALL_NS;
}

bool nats_peers_output_measure(struct nats_peers *peers, struct nats_egress *egress)
{
    struct metric_counter *gauge = &peers->output->full[egress->place];
    bool is_full = conn_output_full(egress->conn) ||
                   (egress->waiting.size > 0 && is_much(peers, egress->waiting.size));
    if (egress->is_gateway)
        is_full = may_stall(peers, egress, is_full);
    if (is_full != metric_get(gauge))
        metric_add(gauge, is_full ? 1 : (uint64_t)-1);
    return is_full;
}

/* Publishers wait even for a slow route, because it carries the requests to the streams. */
static bool exceeds_share(const struct nats_egress *egress)
{
    const struct nats_output *output = egress->client->output;
    return !egress->is_gateway && output && conn_output_size(egress->conn) > output->full_size;
}

static void put(const struct nats_peers *peers, struct nats_egress *egress,
                const struct nats_frames *frames)
{
    size_t size = conn_output_size(egress->conn);
    if (egress->is_gateway ? size > peers->output->pending_size_max : is_too_much(peers, size)) {
        conn_abort(egress->conn, CONN_CLOSED_SLOW);
        return;
    }
    if (nats_output_admit(egress->client, frames->range.size) == NATS_OUTPUT_CLOSED)
        return;
    (void)conn_write_shared(egress->conn, frames->range);
    struct metric_counter *pending = &peers->output->pending[egress->place];
    metric_add(pending, conn_output_size(egress->conn) - metric_get(pending));
    metric_add(&peers->output->written[egress->place], frames->range.size);
    metric_add(&egress->messages, frames->messages);
    metric_add(&egress->bytes, frames->bytes);
}

/* Writes the waiting frames that need no higher count. */
static void release(struct nats_peers *peers, struct nats_egress *egress, uint64_t added_count)
{
    struct nats_backlog *waiting = &egress->waiting;
    size_t count = 0;
    while (count < waiting->count && waiting->entries[count].added_count <= added_count)
        put(peers, egress, &waiting->entries[count++].frames);
    backlog_drop(waiting, count);
    if (waiting->count == 0)
        list_remove(&egress->node);
    (void)nats_peers_output_measure(peers, egress);
}

static void await_sync(struct nats_peers *peers, struct nats_egress *egress)
{
    if (list_empty(&egress->node))
        list_push_back(&peers->waiting_egresses, &egress->node);
    sync_start(peers);
}

/* Core 0 gets each core's subscriptions before its frames, so it needs no confirmation. A route
 * that is leaving gets none, because core 0 already sends its lines to the next core. */
static void write_here(struct nats_peers *peers, struct nats_egress *egress,
                       const struct nats_frames *frames)
{
    uint64_t added_count = atomic_load_explicit(&peers->output->added_count, memory_order_acquire);
    bool is_confirmed = frames->is_rest || added_count == peers->sync.confirmed_count ||
                        peers->home == &peers->home->nats->cores[0];
    if (frames->is_control || (is_confirmed && egress->waiting.count == 0 && !egress->is_leaving)) {
        put(peers, egress, frames);
        return;
    }
    backlog_add(peers, &egress->waiting, frames, added_count);
    if (egress->waiting.is_broken)
        conn_abort(egress->conn, egress->waiting.reason);
    else if (!egress->is_leaving)
        await_sync(peers, egress);
}

bool nats_peers_output_write(struct nats_peers *peers, const struct nats_frames *frames)
{
    struct nats_egress *egress = peers->egresses[frames->place];
    if (egress && egress->route_id == frames->route_id) {
        write_here(peers, egress, frames);
        return nats_peers_output_measure(peers, egress) || exceeds_share(egress);
    }
    egress = peers->expected[frames->place];
    if (!egress || egress->route_id != frames->route_id)
        return false;
    backlog_add(peers, &egress->early, frames, 0);
    return is_much(peers, egress->early.size) || metric_get(&peers->output->full[frames->place]);
}

/* --- connections that come and go ------------------------------------------------------------- */

void nats_peers_output_cancel(struct nats_peers *peers, struct nats_egress *egress)
{
    peers->expected[egress->place] = NULL;
    backlog_drop(&egress->early, egress->early.count);
}

void nats_peers_output_open(struct nats_peers *peers, struct nats_egress *egress)
{
    const struct nats_backlog *early = &egress->early;
    CHECK(!peers->egresses[egress->place]); /* invariant 7 of nats/route */
    peers->egresses[egress->place] = egress;
    egress->is_leaving = false;
    if (early->is_broken)
        conn_abort(egress->conn, early->reason);
    /* The confirmations that this core has got cover the early lines, so these go first. */
    for (size_t i = 0; i < early->count; i++)
        if (early->entries[i].frames.is_control)
            put(peers, egress, &early->entries[i].frames);
    release(peers, egress, peers->sync.confirmed_count);
    if (egress->waiting.count > 0)
        await_sync(peers, egress);
    for (size_t i = 0; i < early->count; i++)
        if (!early->entries[i].frames.is_control)
            write_here(peers, egress, &early->entries[i].frames);
    nats_peers_output_cancel(peers, egress);
    (void)nats_peers_output_measure(peers, egress);
}

void nats_peers_output_leave(struct nats_peers *peers, struct nats_egress *egress)
{
    CHECK(peers->egresses[egress->place] == egress);
    peers->egresses[egress->place] = NULL;
    nats_output_forget(egress->client);
    list_remove(&egress->node);
}

void nats_peers_output_close(struct nats_peers *peers, uint32_t place)
{
    struct nats_egress *egress = peers->egresses[place];
    if (!egress)
        return;
    release(peers, egress, UINT64_MAX);
    nats_peers_output_leave(peers, egress);
    conn_close(egress->conn);
}

/* --- confirmations ---------------------------------------------------------------------------- */

static void sync_returns(struct core *core, struct core_message *message)
{
    struct nats_peers *peers = CONTAINER_OF(message, struct nats_peers, sync.message);
    peers->sync.is_out = false;
    peers->sync.confirmed_count = peers->sync.asked_count;
    list_for_each_safe (node, following, &peers->waiting_egresses) {
        struct nats_egress *egress = LIST_ENTRY(node, struct nats_egress, node);
        if (egress->is_leaving)
            list_remove(node);
        else
            release(peers, egress, peers->sync.confirmed_count);
    }
    if (!list_empty(&peers->waiting_egresses))
        sync_start(peers);
}

/* Core 0. Waits for the reports of one core after the other, and then confirms. */
static void sync_continue(struct nats_core *home, struct nats_peers_sync *sync)
{
    const struct nats *nats = home->nats;
    while (nats->cores[sync->core].peers->received_count >= sync->count) {
        if (++sync->core == nats->core_count) {
            list_remove(&sync->node);
            nats_parcel_flush(home);
            sync->message.run = sync_returns;
            core_send(home->core, core_id(CONTAINER_OF(sync, struct nats_peers, sync)->home->core),
                      &sync->message);
            return;
        }
        sync->count = metric_get(&nats->cores[sync->core].peers->reported_count);
    }
}

static void sync_arrives(struct core *core, struct core_message *message)
{
    struct nats_peers_sync *sync = CONTAINER_OF(message, struct nats_peers_sync, message);
    struct nats_core *home = nats_state_of(core);
    sync->core = 0;
    sync->count = 0; /* core 0 announces its own subscriptions at once */
    list_push_back(&home->peers->syncs, &sync->node);
    sync_continue(home, sync);
}

static void sync_start(struct nats_peers *peers)
{
    struct nats_peers_sync *sync = &peers->sync;
    if (sync->is_out)
        return;
    sync->is_out = true;
    sync->asked_count = atomic_load_explicit(&peers->output->added_count, memory_order_acquire);
    sync->message.run = sync_arrives;
    core_send(peers->home->core, 0, &sync->message);
}

void nats_peers_output_reported(struct nats_peers *peers)
{
    metric_add(&peers->reported_count, 1);
    atomic_fetch_add_explicit(&peers->output->added_count, 1, memory_order_release);
}

void nats_peers_output_received(struct nats_peers *peers, unsigned from, uint64_t count)
{
    peers->home->nats->cores[from].peers->received_count += count;
    list_for_each_safe (node, following, &peers->syncs)
        sync_continue(peers->home, LIST_ENTRY(node, struct nats_peers_sync, node));
}
