// Counts the memory of unsent output, and decides who waits for a connection and when it is closed.
// SPDX-License-Identifier: Apache-2.0
//
// A connection may queue up to max_pending while the output of all connections takes little memory.
// Above each of four marks, the connections that take more than an equal part of that mark are
// restricted. In sixteenths of `memory`:
//
//   1  Stored messages wait for them.
//   2  A slow one is closed if its queue grows further.
//   3  Publishers wait for them. Slow clients alone do not reach this mark.
//   4  They are closed if the rest of the server needs the memory, or at twice this mark.
//
// Closing a link loses the messages of many clients, so a slow link is closed only at the fourth
// mark. The part of a route or a gateway is at least a quarter of each mark. For the others, the
// marks are halved while three quarters of `memory` are in use.
//
// The marks apply to memory, not to the sizes of queues, because a thousand queues may share one
// buffer, and a small range may hold a large one.
#include "nats/delivery/output.h"

#include <stdlib.h>

#include "lib/base/exposition.h"
#include "lib/base/point.h"
#include "lib/base/units.h"
#include "lib/reactor/conn_backlog.h"
#include "nats/delivery/describe.h"
#include "nats/delivery/foreign.h"
#include "nats/delivery/pace.h"

enum mark { MARK_BUSY = 1, MARK_SLOW, MARK_FULL, MARK_CLOSED, MARK_NEEDED = 12, MARK_COUNT = 16 };

#define ROUTE_PARTS_MAX 4

_Static_assert(MARK_COUNT / MARK_CLOSED == NATS_OUTPUT_SHARE, "the last mark is the share");

/* A smaller queue is not counted, and never closes its connection. */
#define SMALL_SIZE SHRINKABLE("nats: output that is not counted", (size_t)16 << 10, 64)
#define TICK_NS    (100 * NS_PER_MS)
#define PERIOD_TICKS                                                                               \
    20                 /* these are counted, so that a pause of the server makes no client slow    \
                        */
#define RESCAN_TICKS 5 /* the part of a shared buffer grows when other connections release it */
/* A slow client reads less than an eighth of max_pending in a period, and less than this. At such a
 * rate, nats-server also stops waiting. */
#define SLOW_SIZE_MAX ((size_t)8 << 20)

static const struct budget *budget_of(const struct nats *nats)
{
    return reactor_budget(nats->options.reactor);
}

static size_t mark_size(const struct nats *nats, enum mark mark)
{
    return budget_of(nats)->size_max / MARK_COUNT * mark;
}

static bool is_memory_short(const struct nats *nats)
{
    return budget_total(budget_of(nats)) > mark_size(nats, MARK_NEEDED);
}

static size_t usual_full_size(const struct nats_conn *conn)
{
    return conn->config->pending_size_max / 100 * NATS_FULL_PERCENT;
}

static size_t usual_busy_size(const struct nats_conn *conn)
{
    return MIN(usual_full_size(conn) / 2, conn->leaf ? NATS_PACE_LINK_SIZE : SIZE_MAX);
}

static size_t small_size(const struct nats_conn *conn)
{
    return MIN(SMALL_SIZE, usual_busy_size(conn));
}

/* --- counting --------------------------------------------------------------------------------- */

static void set_memory(struct nats_output *output, size_t size)
{
    output->conn->home->nats->output_size += size - output->memory_size; /* a decrease wraps */
    output->memory_size = size;
}

static void set_slow(struct nats_output *output, bool is_slow)
{
    output->conn->home->nats->slow_count += (size_t)is_slow - output->is_slow;
    output->is_slow = is_slow;
}

void nats_output_forget(struct nats_conn *conn)
{
    struct nats_output *output = conn->output;
    if (!output)
        return;
    set_memory(output, 0);
    set_slow(output, false);
    conn->home->nats->output_count--;
    list_remove(&output->node);
    free(output);
    conn->output = NULL;
    conn->quiet_size = 0;
}

/* Returns the size to which the mark restricts the queue, or SIZE_MAX if it does not apply. */
static size_t allowed_size(const struct nats_output *output, enum mark mark)
{
    const struct nats *nats = output->conn->home->nats;
    size_t count = nats->output_count, size = mark_size(nats, mark);
    if (output->conn->is_route)
        count = MIN(count, (size_t)ROUTE_PARTS_MAX);
    else if (is_memory_short(nats))
        size /= 2;
    size_t part = MAX(size / count, SMALL_SIZE);
    if (nats->output_size <= size || output->memory_size <= part ||
        output->measured_size <= SMALL_SIZE)
        return SIZE_MAX;
    return MAX((size_t)((double)output->measured_size * (double)part / (double)output->memory_size),
               SMALL_SIZE);
}

/* The queue is measured again after it has grown by an eighth, so each range is visited a few
 * times. Held messages are mostly copies, which take far more memory than a shared queue of their
 * size, so their own size counts instead. */
static size_t stale_size(const struct nats_output *output)
{
    size_t held_size = output->conn->held_size, size = output->measured_size;
    return size + (held_size > 0 ? MIN(held_size, size) : size) / 8 + SMALL_SIZE;
}

static bool is_memory_needed(const struct nats *nats)
{
    return is_memory_short(nats) || nats->output_size > 2 * mark_size(nats, MARK_CLOSED);
}

static void measure(struct nats_output *output)
{
    struct nats_conn *conn = output->conn;
    const struct nats *nats = conn->home->nats;
    size_t held = conn->held_size > 0 ? conn->delivery->held_memory(conn) : 0;
    output->measured_size = nats_output_size(conn);
    set_memory(output, conn_backlog_memory(conn->conn) + held);
    output->busy_size = MIN(usual_busy_size(conn), allowed_size(output, MARK_BUSY));
    output->full_size = MIN(usual_full_size(conn), allowed_size(output, MARK_FULL));
    enum mark slow_mark = conn->leaf || conn->is_route ? MARK_CLOSED : MARK_SLOW;
    if (output->is_slow && allowed_size(output, slow_mark) < SIZE_MAX)
        output->closed_size = MIN(output->closed_size, stale_size(output));
    else
        output->closed_size = SIZE_MAX;
    if ((held > 0 || conn_backlog_is_blocked(conn->conn)) && is_memory_needed(nats) &&
        allowed_size(output, MARK_CLOSED) < SIZE_MAX)
        output->closed_size = 0;
    conn->quiet_size = MIN(MIN(stale_size(output), output->busy_size), output->closed_size);
}

/* Returns true if it has closed the connection. Its memory is freed in a later task, and counts
 * until then, or the others would grow into it. */
static bool close_if_over(struct nats_output *output)
{
    struct nats_conn *conn = output->conn;
    const struct nats *nats = conn->home->nats;
    struct nats_conn_facts facts;
    if (nats_output_size(conn) <= output->closed_size)
        return false;
    SOMETIMES("nats: a connection exceeds its share of the output", true);
    if (conn->is_route) { /* the room above logs it */
        conn_abort(conn->conn, CONN_CLOSED_SLOW);
        return true;
    }
    nats_describe_conn(conn, &facts);
    log_warn(nats->options.logger, "nats",
             "closing a connection whose unsent output exceeds its share of 'memory' cid=%llu "
             "ip=%s name=%.*s user=%.*s bytes=%zu total_bytes=%zu connections=%zu",
             (unsigned long long)conn->id, facts.ip, (int)facts.name.size,
             (const char *)slice_or_empty(facts.name).data, (int)facts.user.size,
             (const char *)slice_or_empty(facts.user).data, output->memory_size,
             (size_t)nats->output_size, (size_t)nats->output_count);
    nats_conn_cut(conn, NATS_REASON_SLOW_CONSUMER_PENDING);
    return true;
}

static bool begin_counting(struct nats_conn *conn)
{
    struct nats_core *home = conn->home;
    struct nats_output *output = conn->output = malloc(sizeof(*output));
    if (!output)
        return false;
    *output = (struct nats_output){.conn = conn,
                                   .closed_size = SIZE_MAX,
                                   .sent_size = conn_backlog_sent(conn->conn),
                                   .tick_ns = core_now_ns(home->core) + TICK_NS};
    list_push_back(&home->outputs, &output->node);
    home->nats->output_count++;
    if (!core_timer_is_set(&home->output_timer))
        core_timer_set(home->core, &home->output_timer, output->tick_ns);
    measure(output);
    /* Many clients that get one large message each would fill the memory within a tick. */
    if (home->nats->output_size > mark_size(home->nats, MARK_CLOSED) &&
        is_memory_needed(home->nats))
        core_timer_set(home->core, &home->output_timer, 0);
    return true;
}

enum nats_output_level nats_output_check(struct nats_conn *conn, size_t size)
{
    size_t queued = nats_output_size(conn);
    if (!conn->output && queued + size <= small_size(conn)) {
        conn->quiet_size = small_size(conn);
        return NATS_OUTPUT_FREE;
    }
    if (!conn->output && !begin_counting(conn)) {
        nats_conn_cut(conn, NATS_REASON_OUT_OF_MEMORY);
        return NATS_OUTPUT_CLOSED;
    }
    struct nats_output *output = conn->output;
    if (queued > MIN(stale_size(output), output->closed_size))
        measure(output);
    if (close_if_over(output))
        return NATS_OUTPUT_CLOSED;
    if (queued > output->full_size)
        return output->is_slow ? NATS_OUTPUT_SLOW : NATS_OUTPUT_FULL;
    return queued > output->busy_size ? NATS_OUTPUT_BUSY : NATS_OUTPUT_FREE;
}

/* --- time ------------------------------------------------------------------------------------- */

static void end_period(struct nats_output *output)
{
    const struct nats_conn *conn = output->conn;
    uint64_t sent_size = conn_backlog_sent(conn->conn);
    set_slow(output, sent_size - output->sent_size <
                         MIN(conn->config->pending_size_max / 8, SLOW_SIZE_MAX));
    output->sent_size = sent_size;
}

static void tick(struct core *core, struct core_timer *timer)
{
    struct nats_core *home = CONTAINER_OF(timer, struct nats_core, output_timer);
    list_for_each_safe (node, following, &home->outputs) {
        struct nats_output *output = LIST_ENTRY(node, struct nats_output, node);
        size_t queued = nats_output_size(output->conn);
        if (queued <= small_size(output->conn)) {
            nats_output_forget(output->conn);
            continue;
        }
        if (core_now_ns(core) >= output->tick_ns) {
            output->tick_ns = core_now_ns(core) + TICK_NS;
            if (++output->tick_count % PERIOD_TICKS == 0)
                end_period(output);
        }
        if (output->tick_count % RESCAN_TICKS == 0 || queued > stale_size(output) ||
            queued < output->measured_size / 8 * 7 ||
            home->nats->output_size > mark_size(home->nats, MARK_CLOSED)) {
            measure(output);
            if (nats_conn_is_open(output->conn))
                (void)close_if_over(output);
        }
    }
    if (!list_empty(&home->outputs))
        core_timer_set(core, timer, core_now_ns(core) + TICK_NS);
}

void nats_output_init(struct nats_core *home)
{
    list_init(&home->outputs);
    core_timer_init(&home->output_timer, tick);
}

void nats_output_deinit(struct nats_core *home)
{
    core_timer_cancel(home->core, &home->output_timer);
}

void nats_output_metrics(const struct nats *nats, struct text *out)
{
    exposition_gauge(
        out, "leat_nats_output_bytes",
        "Memory of the unsent output of NATS and MQTT clients and of links to servers.",
        nats->output_size);
    exposition_gauge(out, "leat_nats_slow_subscribers",
                     "Clients and links that have unsent output and read it too slowly.",
                     nats->slow_count);
}
