// Input of a connection: one shared buffer a core, and buffers of their own for partial frames.
// SPDX-License-Identifier: Apache-2.0
//
// A connection that has nothing buffered reads into its core's shared buffer, behind what was
// handed out before; when the handler takes all, the buffer goes back, and an idle connection holds
// none. Left-over bytes make the buffer the connection's own; few of them are put aside into a
// small buffer. Bytes that somebody references are never written again.
#include <errno.h>

#include "lib/base/units.h"
#include "lib/reactor/conn_catch_up.h"
#include "lib/reactor/conn_half_close.h"
#include "lib/reactor/conn_tls.h"

#define HALF_CLOSED_NS_MAX (30 * NS_PER_S)

static uint32_t conn_input_size(const struct conn *conn)
{
    return conn->in_end - conn->in_start;
}

static const struct budget *budget_of(const struct conn *conn)
{
    return conn->core->reactor->options.budget;
}

/* Whether a large buffer may be taken that might not hold its whole frame. The connection keeps it
 * while it waits for the next one, so there must be room for that frame, with a wide margin. */
static bool input_may_guess(const struct conn *conn, size_t frame_size)
{
    const struct budget *budget = budget_of(conn);
    return budget_used(budget) + frame_size + frame_size / 4 <= budget->size_max / 4 * 3;
}

void conn_input_free(struct conn *conn)
{
    buf_unref(conn->in);
    conn->in = NULL;
    conn->in_start = conn->in_end = 0;
    conn->wanted = 0;
}

/* The shared buffer, or a fresh one; the caller's from now on. */
static struct core_fill input_take_shared(struct core *core)
{
    struct core_fill fill = core->conns.input;
    core->conns.input = (struct core_fill){NULL, 0};
    if (fill.buf && buf_is_exclusive(fill.buf))
        fill.used = 0;
    if (fill.buf && fill.buf->capacity - fill.used >= CONN_BUFFER_REST_MIN)
        return fill;
    buf_unref(fill.buf);
    fill = (struct core_fill){buf_pool_get(core->buffers, CONN_BUFFER_SIZE), 0};
    if (!fill.buf)
        fill.buf = buf_pool_get(core->buffers, CONN_STASH_BUFFER_SIZE);
    return fill;
}

static bool input_borrow(struct conn *conn)
{
    struct core_fill fill = input_take_shared(conn->core);
    conn->in = fill.buf;
    conn->in_start = conn->in_end = fill.used;
    return fill.buf != NULL;
}

/* Remembers the size of the recent frames. A small one between large ones changes little. */
static void input_expect(struct conn *conn)
{
    conn->large_size = MAX(conn->wanted, conn->large_size / 2);
}

/* Everything was taken: the buffer goes back, with what was handed out before it. */
static void input_give_back(struct conn *conn)
{
    struct core_fill *shared = &conn->core->conns.input;
    if (!shared->buf && conn->in->capacity == CONN_BUFFER_SIZE) {
        shared->buf = conn->in;
        shared->used = conn->in_end;
        conn->in = NULL;
    }
    uint32_t wanted = conn->wanted;
    conn_input_free(conn);
    conn->wanted = wanted;
}

/* Copies the unconsumed bytes to where a read behind them starts on a cache line. */
static void input_move_to(struct conn *conn, struct buf *buf, uint32_t at)
{
    uint32_t size = conn_input_size(conn);
    uint32_t start = at;
    if (buf->capacity - at > CONN_BUFFER_REST_MIN)
        start += (0u - (at + size)) % 64;
    memcpy(buf->data + start, conn->in->data + conn->in_start, size);
    buf_unref(conn->in);
    conn->in = buf;
    conn->in_start = start;
    conn->in_end = start + size;
}

/* A put-aside beginning goes into the shared buffer again, where there is more room. */
static bool input_unstash(struct conn *conn, uint32_t need)
{
    struct core_fill fill = input_take_shared(conn->core);
    if (!fill.buf)
        return false;
    uint32_t room = fill.buf->capacity - fill.used;
    if (room < need + 64 || room < conn_input_size(conn) + CONN_STASH_SIZE) {
        buf_unref(fill.buf);
        return false;
    }
    input_move_to(conn, fill.buf, fill.used);
    return true;
}

/* How many contiguous bytes to have room for. A size that a peer merely claims is believed up to a
 * bound; beyond it memory grows with what has arrived, in this frame or a recent one. If memory is
 * scarce, a frame gets all or nothing, because frames with a part each would wait for each other.
 */
static uint32_t input_need(const struct conn *conn)
{
    uint32_t size = conn_input_size(conn);
    if (conn->wanted <= CONN_AHEAD_MAX)
        return MAX(conn->wanted, size + 1);
    if (conn->in && conn->in->capacity > CONN_BUFFER_SIZE && conn->in_end < conn->in->capacity)
        return size + 1;
    if (!input_may_guess(conn, conn->wanted))
        return size < CONN_STASH_SIZE ? size + 1 : conn->wanted;
    uint32_t need = conn->wanted;
    while (need > MAX(CONN_AHEAD_MAX, (uint64_t)MAX(size, conn->large_size) * 4))
        need = (need + 3) / 4;
    return need;
}

/* A place for at least one byte, and for the whole frame when it is known and not huge. */
static bool input_make_room(struct conn *conn)
{
    if (!conn->in && conn->wanted <= CONN_BUFFER_SIZE && !input_borrow(conn))
        return false;
    uint32_t size = conn_input_size(conn);
    uint32_t need = input_need(conn);
    if (conn->in && conn->in->capacity < CONN_BUFFER_SIZE && need <= CONN_BUFFER_SIZE - 64 &&
        input_unstash(conn, need))
        return true;
    bool fits = conn->in && conn->in_start + need <= conn->in->capacity;
    if (fits && (conn->in->capacity - conn->in_end >= CONN_STASH_SIZE || conn->wanted > size))
        return true;
    if (conn->in && size + CONN_STASH_SIZE <= conn->in_start && need <= conn->in->capacity &&
        buf_is_exclusive(conn->in)) {
        memmove(conn->in->data, conn->in->data + conn->in_start, size);
        conn->in_start = 0;
        conn->in_end = size;
        return true;
    }
    uint32_t room = need + 64; /* for the alignment */
    struct buf *buf = buf_pool_get(conn->core->buffers, MAX(room, CONN_BUFFER_SIZE));
    if (!buf)
        return fits;
    if (conn->in)
        input_move_to(conn, buf, 0);
    else
        conn->in = buf;
    return true;
}

/* A big frame is read to its end exactly, so that the next one starts in a buffer of its own. At
 * the memory limit, reads are short, because a frame may then have to wait in a small buffer. */
static size_t input_ask(const struct conn *conn)
{
    const struct budget *budget = budget_of(conn);
    size_t room = conn->in->capacity - conn->in_end;
    if (budget_used(budget) > budget->size_max - budget->spare_size) {
        bool fits = conn->in_start + conn->wanted <= conn->in->capacity;
        uint32_t end = MAX(fits ? conn->wanted : 0, CONN_STASH_SIZE);
        if (end > conn_input_size(conn))
            return MIN(room, end - conn_input_size(conn));
    }
    if (conn->wanted > CONN_BUFFER_SIZE)
        return MIN(room, conn->wanted - conn_input_size(conn));
    /* The bytes that are read before a large frame's size is known must be copied. */
    if (conn->large_size > CONN_BUFFER_SIZE && conn_input_size(conn) == 0)
        return MIN(room, CONN_STASH_SIZE);
    return MIN(room, CONN_BUFFER_SIZE);
}

static void input_starve(struct conn *conn)
{
    struct core *core = conn->core;
    conn->is_starved = true;
    conn->frame_ns = 0; /* the waiting is ours */
    if (conn->starved_ns == 0)
        conn->starved_ns = core->now_ns;
    const struct budget *budget = budget_of(conn);
    if (conn->wanted > budget->size_max - budget->spare_size / 2 ||
        (conn->in && core->now_ns - conn->starved_ns > CONN_STARVED_MAX_NS)) {
        conn_abort(conn, CONN_CLOSED_MEMORY);
        return;
    }
    conn->progress_ns = 0;
    conn_stall_note_shortage(core);
    metric_add(&core->metrics.starved, 1);
    list_push_back(&core->conns.starved, &conn->starved_node);
    if (!core_timer_is_set(&core->conns.starved_timer))
        core_timer_set(core, &core->conns.starved_timer, core->now_ns + CONN_STARVED_RETRY_NS);
    conn_update_events(conn);
}

void conn_input_starved_run(struct core *core, struct core_timer *timer)
{
    struct list *node;
    for (unsigned i = 0; i < CONN_STARVED_BATCH; i++) {
        node = list_pop_front(&core->conns.starved);
        if (!node)
            return;
        struct conn *conn = LIST_ENTRY(node, struct conn, starved_node);
        conn->is_starved = false;
        conn_update_events(conn);
        if (conn_has_input(conn))
            core_task_post(core, &conn->task);
    }
    if (!list_empty(&core->conns.starved))
        core_timer_set(core, timer, core->now_ns + CONN_STARVED_RETRY_NS);
}

static void input_is_late(struct conn *conn)
{
    if (list_empty(&conn->late_node))
        list_push_back(&conn->core->conns.late, &conn->late_node);
    conn->frame_ns = 0; /* the waiting is ours */
}

bool conn_time_is_up(struct conn *conn)
{
    if (!core_time_is_up(conn->core))
        return false;
    input_is_late(conn);
    return true;
}

bool conn_input_is_late(struct conn *conn)
{
    bool is_first = !conn->core->conns.had_input;
    conn->core->conns.had_input = true;
    return !is_first && conn_time_is_up(conn);
}

bool conn_input_is_running(const struct conn *conn)
{
    return !conn->paused && conn->phase == CONN_OPEN && list_empty(&conn->late_node);
}

void conn_input_process(struct conn *conn)
{
    uint32_t size;
    while ((size = conn_input_size(conn)) > 0 && size >= conn->wanted &&
           conn_input_is_running(conn)) {
        struct buf_range range = {conn->in, conn->in_start, size};
        struct conn_taken taken = conn->ops->on_input(conn, range);
        CHECK(taken.consumed <= size && taken.wanted <= CONN_WANTED_MAX);
        conn->in_start += (uint32_t)taken.consumed;
        if (taken.consumed > 0)
            input_expect(conn);
        conn->wanted = (uint32_t)taken.wanted;
        if (conn->tls && !conn->tls->in && !conn->tls->is_ready)
            conn_tls_take_input(conn);
        if (taken.consumed == 0)
            break;
        conn->frame_ns = 0;
        size = conn_input_size(conn);
        if (size > 0 && size >= conn->wanted && conn_input_is_running(conn) &&
            conn_time_is_up(conn))
            break;
    }
    if (!conn->in || conn->phase >= CONN_CLOSED)
        return;
    if (conn_input_size(conn) == 0) {
        input_give_back(conn);
    } else if (conn->frame_ns == 0 && conn_input_is_running(conn)) {
        conn->frame_ns = conn->core->now_ns;
        conn_arm_timer(conn);
    }
}

/* Nothing more to read now: a short beginning does not keep a big buffer. */
static void input_stash(struct conn *conn)
{
    uint32_t size = conn_input_size(conn);
    if (!conn->in || size > CONN_STASH_SIZE || conn->in->capacity <= CONN_STASH_BUFFER_SIZE ||
        conn->phase != CONN_OPEN)
        return;
    struct buf *buf = buf_pool_get(conn->core->buffers, CONN_STASH_BUFFER_SIZE);
    if (!buf)
        return;
    memcpy(buf->data, conn->in->data + conn->in_start, size);
    input_give_back(conn);
    conn->in = buf;
    conn->in_start = 0;
    conn->in_end = size;
}

void conn_half_close_allow(struct conn *conn, void (*on_input_end)(struct conn *conn))
{
    conn->on_input_end = on_input_end;
}

static void input_end(struct conn *conn)
{
    /* A connection that was just resumed may have whole frames left. If they pause it again, a
     * later read finds the end once more. */
    conn_input_process(conn);
    if (!conn_input_is_running(conn))
        return;
    if (conn->held == 0) {
        conn_close_with(conn, CONN_CLOSED_BY_PEER);
        return;
    }
    conn_input_free(conn);
    conn_pause(conn);
    conn->is_ending = true;
    conn->reason = CONN_CLOSED_BY_PEER;
    conn->linger_ns = conn->core->now_ns + HALF_CLOSED_NS_MAX;
    conn_arm_timer(conn);
    conn->on_input_end(conn);
}

static void input_failed(struct conn *conn, ssize_t result)
{
    if (result == 0 && conn->on_input_end)
        input_end(conn);
    else if (result == 0 || result == -ECONNRESET || result == -EPIPE)
        conn_close_with(conn, CONN_CLOSED_BY_PEER);
    else if (result == -EPROTO)
        conn_close_with(conn, CONN_CLOSED_TLS);
    else if (result == -EBADMSG)
        conn_close_with(conn, CONN_CLOSED_ERROR);
    else if (result != -EAGAIN && result != -EINTR)
        conn_abort(conn, CONN_CLOSED_ERROR);
}

/* *out_more: the next read may have more at once. */
static ssize_t input_recv(struct conn *conn, size_t size, bool *out_more)
{
    uint8_t *data = conn->in->data + conn->in_end;
    if (conn->layer)
        return conn->layer->ops->receive(conn->layer, conn, data, size, out_more);
    ssize_t got = conn_layer_receive(conn, data, size);
    *out_more = got == (ssize_t)size;
    return got;
}

/* What was received already is not in the poll set. */
static void input_rest(struct conn *conn)
{
    if (conn->tls)
        conn_tls_after_read(conn);
    if (conn_has_input(conn) && conn_input_is_running(conn) && !conn->is_starved)
        input_is_late(conn);
}

/* Returns a number of bytes that must still come from the socket before the handler can continue,
 * or before the buffer is full. TLS only adds bytes, but a layer may compress them. */
static uint32_t input_missing(const struct conn *conn)
{
    if (!conn->in || conn->layer || conn_has_input(conn))
        return 0;
    uint32_t size = conn_input_size(conn);
    uint32_t wanted = MIN(conn->wanted, conn->in->capacity - conn->in_start);
    if (conn->tls)
        size += conn->tls->in_end - conn->tls->in_start;
    return size < wanted ? wanted - size : 0;
}

/* A wake-up costs as much as decrypting a TLS record, and a large frame arrives in many records or
 * packets. The socket therefore counts as readable only when the rest of the frame is there. Only
 * a read reduces the missing bytes, so the mark never exceeds them. */
static void input_set_low_water(struct conn *conn)
{
    struct os *os = conn->core->os;
    uint32_t missing = input_missing(conn);
    uint32_t mark = missing < CONN_LOW_WATER_MIN ? 0 : MIN(missing, CONN_INPUT_TURN_MAX);
    int value = (int)MAX(mark, 1);
    if (mark == conn->low_water)
        return;
    if (os->ops->sockopt(os, conn->watch.fd, SOL_SOCKET, SO_RCVLOWAT, &value, sizeof(value)) == 0)
        conn->low_water = mark;
    else if (mark < conn->low_water)
        conn_abort(conn, CONN_CLOSED_ERROR);
}

static size_t input_budget(struct core *core)
{
    if (core->conns.input_turn != core->turn) {
        core->conns.input_turn = core->turn;
        core->conns.input_in_turn = 0;
    }
    return core->conns.input_in_turn < CONN_INPUT_CORE_MAX ? CONN_INPUT_TURN_MAX : 1;
}

/* Returns whether the next read may have more at once. */
static bool input_read(struct conn *conn)
{
    struct core *core = conn->core;
    size_t budget = input_budget(core);
    size_t total = 0;
    ssize_t got = 0;
    bool has_more = false;
    conn->traffic++;
    do {
        if (!input_make_room(conn)) {
            input_starve(conn);
            break;
        }
        conn->starved_ns = 0;
        got = input_recv(conn, input_ask(conn), &has_more);
        if (got <= 0)
            break;
        conn->in_end += (uint32_t)got;
        conn->active_ns = core->now_ns;
        total += (size_t)got;
        conn_input_process(conn);
    } while (has_more && total < budget && conn_input_is_running(conn));
    core->conns.input_in_turn += total;
    metric_add(&core->metrics.bytes_in, total);
    if (conn->in && conn_input_size(conn) == 0)
        input_give_back(conn);
    if (got == -ENOMEM)
        input_starve(conn);
    if (got <= 0 && !conn->is_starved)
        input_failed(conn, got);
    if (!has_more || conn->is_starved)
        input_stash(conn);
    if (conn->tls || conn->layer)
        input_rest(conn);
    input_set_low_water(conn);
    if (conn->in) /* the frame may have got a large buffer */
        conn_arm_timer(conn);
    return has_more && got > 0;
}

void conn_input_read(struct conn *conn)
{
    (void)input_read(conn);
}

bool conn_catch_up(struct conn *conn)
{
    if (conn_input_is_running(conn))
        conn_input_process(conn);
    bool has_more = !conn_input_is_running(conn) || conn->is_starved || input_read(conn);
    return conn->phase != CONN_OPEN ||
           (!has_more && conn_input_is_running(conn) && !conn->is_starved);
}

/* Closing with unread input makes the kernel send a reset, which can overtake the last output. */
void conn_input_discard(struct conn *conn)
{
    struct core *core = conn->core;
    conn_input_free(conn);
    for (unsigned i = 0; i < CONN_DISCARD_MAX && input_borrow(conn); i++) {
        ssize_t got = core->os->ops->recv(core->os, conn->watch.fd, conn->in->data + conn->in_end,
                                          conn->in->capacity - conn->in_end);
        input_give_back(conn);
        if (got <= 0)
            break;
    }
}
