// Output of a connection: a queue of ranges and file stretches, sent gathered at the turn's end.
// SPDX-License-Identifier: Apache-2.0
#include <errno.h>
#include <stdlib.h>

#include "lib/base/buf_reclaim.h"
#include "lib/base/point.h"
#include "lib/reactor/conn_backlog.h"
#include "lib/reactor/conn_reserve.h"
#include "lib/reactor/conn_sent.h"
#include "lib/reactor/conn_tls.h"

static void segment_free(struct conn_segment *segment)
{
    buf_unref(segment->buf);
    if (segment->file && atomic_fetch_sub(&segment->file->refs, 1) == 1)
        segment->file->close(segment->file);
    *segment = (struct conn_segment){NULL, NULL, 0, 0};
}

struct conn_chunk *conn_output_chunk(struct core *core)
{
    struct conn_chunk *chunk = core->conns.chunks_free;
    if (chunk) {
        core->conns.chunks_free = chunk->next;
        core->conns.chunks_free_count--;
    } else {
        if (!budget_charge_passing(core->reactor->options.budget, sizeof(*chunk)))
            return NULL;
        chunk = malloc(sizeof(*chunk));
        budget_release(core->reactor->options.budget, chunk ? 0 : sizeof(*chunk));
    }
    if (chunk) {
        chunk->next = NULL;
        chunk->first = chunk->end = 0;
    }
    return chunk;
}

void conn_output_chunk_free(struct core *core, struct conn_chunk *chunk)
{
    for (unsigned i = chunk->first; i < chunk->end; i++)
        segment_free(&chunk->segments[i]);
    if (core->conns.chunks_free_count < CONN_CHUNKS_KEEP) {
        chunk->next = core->conns.chunks_free;
        core->conns.chunks_free = chunk;
        core->conns.chunks_free_count++;
        return;
    }
    free(chunk);
    budget_release(core->reactor->options.budget, sizeof(*chunk));
}

/* The chunk that output is added to; NULL: none is there. */
static struct conn_chunk *output_last(const struct conn *conn, const struct conn_layer *through)
{
    return through ? through->open : conn->out_last;
}

static struct conn_segment *output_tail(struct conn *conn, const struct conn_layer *through)
{
    struct conn_chunk *chunk = output_last(conn, through);
    return chunk && chunk->end > chunk->first ? &chunk->segments[chunk->end - 1] : NULL;
}

static void output_append(struct conn *conn, struct conn_chunk *take_chunk)
{
    if (conn->out_last)
        conn->out_last->next = take_chunk;
    else
        conn->out_first = take_chunk;
    conn->out_last = take_chunk;
}

/* A chunk with room; NULL: out of memory, and the connection is closing. */
static struct conn_chunk *output_room(struct conn *conn, struct conn_layer *through)
{
    struct conn_chunk *last = output_last(conn, through);
    if (last && last->end < CONN_CHUNK_SEGMENTS)
        return last;
    if (last && through)
        conn_layer_seal(conn);
    struct conn_chunk *chunk = conn_output_chunk(conn->core);
    if (!chunk) {
        conn_abort(conn, CONN_CLOSED_MEMORY);
    } else if (through) {
        chunk->first = chunk->end = 1; /* the frame's head comes before */
        through->open = chunk;
    } else {
        output_append(conn, chunk);
    }
    return chunk;
}

bool conn_output_leaves(const struct conn *conn, size_t free_size)
{
    const struct budget *budget = conn->core->reactor->options.budget;
    size_t used = budget_used(budget), size_max = budget->size_max - free_size;
    if (used <= size_max)
        return true;
    buf_pool_reclaim(conn->core->buffers, used - size_max);
    if (budget_used(budget) <= size_max)
        return true;
    budget_refused(budget);
    return false;
}

bool conn_reserve_is_intact(const struct conn *conn)
{
    return conn_output_leaves(conn, conn->core->reactor->options.budget->spare_size / 4);
}

/* The segment's references are the queue's, or dropped. */
static bool output_push(struct conn *conn, struct conn_layer *through, struct conn_segment segment)
{
    /* The buffers of peers that do not read count as small, and could take all memory. */
    bool is_refused = conn->is_blocked && !conn_reserve_is_intact(conn);
    if (is_refused)
        conn_abort(conn, CONN_CLOSED_MEMORY);
    struct conn_chunk *last = is_refused ? NULL : output_room(conn, through);
    if (!last) {
        segment_free(&segment);
        return false;
    }
    last->segments[last->end++] = segment;
    conn->out_size += segment.size;
    conn_output_queue_flush(conn);
    return true;
}

static void output_report(struct conn *conn)
{
    if (conn->out_gauge)
        metric_add(conn->out_gauge, conn->out_size - metric_get(conn->out_gauge));
}

void conn_output_queue_flush(struct conn *conn)
{
    struct core *core = conn->core;
    if (conn->phase >= CONN_CLOSED)
        return;
    const struct conn_limits *limits = conn->limits;
    if (limits->output_size_max && conn->out_size > limits->output_size_max)
        conn->was_full = true;
    if (conn->is_blocked)
        output_report(conn);
    if (conn->is_blocked || !list_empty(&conn->flush_node))
        return;
    list_push_back(&core->conns.flush, &conn->flush_node);
    core_task_post_end(core, &core->conns.flush_task, 1);
}

/* Room behind what was filled, in a fresh buffer when there is none. */
static bool fill_make_room(struct core *core, struct core_fill *fill, size_t size)
{
    if (fill->buf && fill->used > 0 && buf_is_exclusive(fill->buf))
        fill->used = 0;
    if (fill->buf && fill->used < fill->buf->capacity)
        return true;
    buf_unref(fill->buf);
    *fill = (struct core_fill){buf_pool_get(core->buffers, size), 0};
    return fill->buf != NULL;
}

static bool output_is_scattered(const struct conn *conn)
{
    const struct conn_chunk *last = output_last(conn, conn->layer);
    return conn->out_own.buf || (last && last->end - last->first >= CONN_SCATTERED_MIN);
}

/* Where copied output goes: all connections share a buffer, until one that others take turns with
 * would have its output scattered over it in many small pieces. */
static struct core_fill *output_fill(struct conn *conn, size_t *out_size)
{
    bool is_own = conn->is_blocked || output_is_scattered(conn);
    *out_size = is_own ? CONN_BLOCKED_BUFFER : CONN_BUFFER_SIZE;
    return is_own ? &conn->out_own : &conn->core->conns.output;
}

bool conn_output_copy_in(struct conn *conn, struct conn_layer *through, struct slice bytes)
{
    struct core *core = conn->core;
    size_t buffer_size;
    struct core_fill *fill = output_fill(conn, &buffer_size);
    while (bytes.size > 0) {
        if (!fill_make_room(core, fill, buffer_size) ||
            (FAULT_POINT("reactor: output may find no memory") && core_random(core) % 32 == 0)) {
            conn_abort(conn, CONN_CLOSED_MEMORY);
            return false;
        }
        size_t size = MIN(bytes.size, fill->buf->capacity - fill->used);
        uint32_t at = fill->used;
        memcpy(fill->buf->data + at, bytes.data, size);
        fill->used += (uint32_t)size; /* before a layer copies something in between */
        struct conn_segment *tail = output_tail(conn, through);
        if (tail && tail->buf == fill->buf && tail->offset + tail->size == at) {
            tail->size += size;
            conn->out_size += size;
            conn_output_queue_flush(conn);
        } else if (!output_push(conn, through,
                                (struct conn_segment){buf_ref(fill->buf), NULL, at, size})) {
            return false;
        }
        bytes = slice_make(bytes.data + size, bytes.size - size);
    }
    return true;
}

void conn_output_frame(struct conn *conn, struct conn_chunk *take_chunk, struct slice head)
{
    struct core_fill *fill = &conn->core->conns.output;
    if (fill->buf && fill->buf->capacity - fill->used < head.size) {
        buf_unref(fill->buf);
        *fill = (struct core_fill){NULL, 0};
    }
    if (!fill_make_room(conn->core, fill, CONN_BUFFER_SIZE)) {
        conn_output_chunk_free(conn->core, take_chunk);
        conn_abort(conn, CONN_CLOSED_MEMORY);
        return;
    }
    memcpy(fill->buf->data + fill->used, head.data, head.size);
    take_chunk->segments[--take_chunk->first] =
        (struct conn_segment){buf_ref(fill->buf), NULL, fill->used, head.size};
    fill->used += (uint32_t)head.size;
    conn->out_size += head.size;
    output_append(conn, take_chunk);
}

bool conn_write(struct conn *conn, struct slice bytes)
{
    return conn->phase == CONN_OPEN && conn_output_copy_in(conn, conn->layer, bytes);
}

bool conn_write_buf(struct conn *conn, struct buf_range take_range)
{
    size_t copy_max = conn->is_blocked ? CONN_COPY_BLOCKED_MAX : CONN_COPY_MAX;
    if (conn->phase == CONN_OPEN && take_range.size > copy_max)
        return output_push(
            conn, conn->layer,
            (struct conn_segment){take_range.buf, NULL, take_range.offset, take_range.size});
    bool is_written = conn_write(conn, buf_range_slice(take_range));
    buf_unref(take_range.buf);
    return is_written;
}

/* A range that waits for long holds its whole buffer, which pays only if the connection gets most
 * of that buffer. Two are followed, because protocol lines and payloads may be in different ones.
 */
static bool output_is_worth_sharing(struct conn *conn, struct buf_range range)
{
    struct conn_offer *offer = &conn->offers[0];
    if (offer->buf != range.buf) {
        struct conn_offer older = conn->offers[1];
        conn->offers[1] = *offer;
        *offer = older;
    }
    bool is_same = offer->buf == range.buf && offer->end <= range.offset;
    bool is_adjacent = is_same && offer->end == range.offset;
    if (!is_same)
        *offer = (struct conn_offer){.buf = range.buf,
                                     .missing_size = range.buf->capacity / 2,
                                     .follows_dense = offer->buf && offer->missing_size == 0};
    offer->end = range.offset + range.size;
    offer->missing_size -= MIN(range.size, offer->missing_size);
    return (offer->missing_size == 0 || offer->follows_dense) &&
           (is_adjacent || range.size > CONN_COPY_MAX);
}

bool conn_write_shared(struct conn *conn, struct buf_range range)
{
    if (conn->phase != CONN_OPEN)
        return false;
    bool is_shared =
        (conn->is_blocked || conn->out_own.buf) && output_is_worth_sharing(conn, range);
    struct conn_segment *tail = output_tail(conn, conn->layer);
    bool is_joined = tail && tail->buf == range.buf && tail->offset + tail->size == range.offset;
    if (!is_joined && !is_shared &&
        (conn->is_blocked || (range.size <= CONN_COPY_MAX && output_is_scattered(conn))))
        return conn_write(conn, buf_range_slice(range));
    if (!is_joined)
        return output_push(
            conn, conn->layer,
            (struct conn_segment){buf_ref(range.buf), NULL, range.offset, range.size});
    tail->size += range.size;
    conn->out_size += range.size;
    conn_output_queue_flush(conn);
    return true;
}

bool conn_write_file(struct conn *conn, struct conn_file *take_file, uint64_t offset, size_t size)
{
    struct conn_segment segment = {NULL, take_file, offset, size};
    bool is_open = conn->phase == CONN_OPEN;
    CHECK(!conn->layer);
    if (is_open && size > 0)
        return output_push(conn, NULL, segment);
    segment_free(&segment);
    return is_open;
}

size_t conn_output_size(const struct conn *conn)
{
    return conn->out_size;
}

bool conn_output_full(const struct conn *conn)
{
    size_t size_max = conn->limits->output_size_max;
    return size_max > 0 && conn->out_size > size_max;
}

static size_t chunks_memory(const struct conn_chunk *chunk)
{
    size_t size = 0;
    for (; chunk; chunk = chunk->next) {
        size += sizeof(*chunk);
        for (unsigned i = chunk->first; i < chunk->end; i++)
            size += conn_backlog_part(chunk->segments[i].buf);
    }
    return size;
}

size_t conn_backlog_memory(const struct conn *conn)
{
    return chunks_memory(conn->out_first) + chunks_memory(conn->layer ? conn->layer->open : NULL) +
           conn_backlog_part(conn->out_own.buf);
}

uint64_t conn_backlog_sent(const struct conn *conn)
{
    return conn->sent_size;
}

bool conn_backlog_is_blocked(const struct conn *conn)
{
    return conn->is_blocked;
}

void conn_sent_await(struct conn *conn, void (*on_sent)(struct conn *conn))
{
    CHECK(conn->out_size > 0 && !conn->on_sent);
    conn->on_sent = on_sent;
    conn->awaited_size = conn->out_size;
}

void conn_output_consume(struct conn *conn, size_t size)
{
    conn->out_size -= size;
    while (size > 0) {
        struct conn_chunk *chunk = conn->out_first;
        struct conn_segment *segment = &chunk->segments[chunk->first];
        size_t part = MIN(size, segment->size);
        segment->offset += part;
        segment->size -= part;
        size -= part;
        if (segment->size > 0)
            return;
        segment_free(segment);
        if (++chunk->first < chunk->end)
            continue;
        conn->out_first = chunk->next;
        if (!conn->out_first)
            conn->out_last = NULL;
        conn_output_chunk_free(conn->core, chunk);
    }
}

size_t conn_output_plain(const struct conn *conn)
{
    const struct conn_tls *tls = conn->tls;
    return conn->out_size - (tls ? tls->out_end - tls->out_start : 0);
}

ssize_t conn_output_copy(const struct conn *conn, uint8_t *out, size_t size)
{
    struct os *os = conn->core->os;
    size_t done = 0;
    for (const struct conn_chunk *chunk = conn->out_first; chunk; chunk = chunk->next) {
        for (unsigned i = chunk->first; i < chunk->end && done < size; i++) {
            const struct conn_segment *segment = &chunk->segments[i];
            size_t part = MIN(segment->size, size - done);
            if (segment->buf) {
                memcpy(out + done, segment->buf->data + segment->offset, part);
                done += part;
                continue;
            }
            ssize_t got = os->ops->pread(os, segment->file->fd, out + done, part, segment->offset);
            if (got < (ssize_t)part)
                return done > 0 || got > 0 ? (ssize_t)(done + (size_t)MAX(got, 0)) : got;
            done += part;
        }
    }
    return (ssize_t)done;
}

/* Ranges up to the next file stretch, budget_bytes at most. */
static int output_gather(const struct conn *conn, struct iovec *parts, size_t budget_bytes,
                         size_t *out_size, bool *out_more)
{
    int count = 0;
    *out_size = 0;
    *out_more = false;
    for (const struct conn_chunk *chunk = conn->out_first; chunk; chunk = chunk->next) {
        for (unsigned i = chunk->first; i < chunk->end; i++) {
            const struct conn_segment *segment = &chunk->segments[i];
            *out_more = segment->file != NULL;
            if (segment->file || count == CONN_PARTS_MAX || *out_size == budget_bytes)
                return count;
            size_t size = MIN(segment->size, budget_bytes - *out_size);
            parts[count++] = (struct iovec){segment->buf->data + segment->offset, size};
            *out_size += size;
        }
    }
    return count;
}

/* Bytes that the kernel took, or a negative errno. */
static ssize_t output_send(struct conn *conn, size_t budget_bytes, size_t *out_asked)
{
    struct os *os = conn->core->os;
    const struct conn_segment *head = &conn->out_first->segments[conn->out_first->first];
    if (head->file) {
        *out_asked = 1; /* sendfile stops where it likes; only EAGAIN means blocked */
        ssize_t sent = os->ops->sendfile(os, conn->watch.fd, head->file->fd, head->offset,
                                         MIN(head->size, budget_bytes));
        return sent == 0 ? -EIO : sent; /* the file is shorter than it was said to be */
    }
    struct iovec parts[CONN_PARTS_MAX];
    bool more;
    int count = output_gather(conn, parts, budget_bytes, out_asked, &more);
    return os->ops->sendv(os, conn->watch.fd, parts, count, more);
}

/* The same, and takes them off the queue. */
static ssize_t output_step(struct conn *conn, size_t budget_bytes, size_t *out_asked)
{
    struct conn_tls *tls = conn->tls;
    if (tls && tls->plain_size == 0)
        return conn_tls_send(conn, out_asked);
    ssize_t sent =
        output_send(conn, tls ? MIN(budget_bytes, tls->plain_size) : budget_bytes, out_asked);
    if (sent > 0)
        conn_output_consume(conn, (size_t)sent);
    if (sent > 0 && tls)
        tls->plain_size -= (size_t)sent;
    return sent;
}

/* Not while it waits for a handshake. */
static bool output_can_leave(const struct conn *conn)
{
    const struct conn_tls *tls = conn->tls;
    return conn->out_size > 0 && (!tls || tls->is_ready || tls->out || tls->plain_size > 0);
}

static void output_failed(struct conn *conn, int error)
{
    bool is_gone = error == EPIPE || error == ECONNRESET;
    conn_abort(conn, is_gone ? CONN_CLOSED_BY_PEER : CONN_CLOSED_ERROR);
}

static void conn_flush(struct conn *conn)
{
    struct core *core = conn->core;
    if (conn->sent_turn != core->turn) {
        conn->sent_turn = core->turn;
        conn->sent_in_turn = 0;
    }
    conn_layer_seal(conn);
    list_remove(&conn->flush_node); /* a layer that packs its output has queued another flush */
    while (output_can_leave(conn) && !conn->is_blocked) {
        if (conn->sent_in_turn >= CONN_OUTPUT_TURN_MAX) {
            list_push_back(&core->conns.flush_later, &conn->flush_node);
            return;
        }
        size_t asked;
        ssize_t sent = output_step(conn, CONN_OUTPUT_TURN_MAX - conn->sent_in_turn, &asked);
        if (sent < 0 && sent != -EAGAIN) {
            output_failed(conn, (int)-sent);
            return;
        }
        conn->is_blocked = sent < (ssize_t)asked;
        conn->output_ns = core->now_ns;
        if (sent <= 0)
            return;
        conn->active_ns = core->now_ns;
        conn->sent_in_turn += (size_t)sent;
        conn->sent_size += (uint64_t)sent;
        conn->awaited_size -= MIN((size_t)sent, conn->awaited_size);
        metric_add(&core->metrics.bytes_out, (uint64_t)sent);
    }
}

static void conn_flushed(struct conn *conn)
{
    size_t size_max = conn->limits->output_size_max;
    output_report(conn);
    if (conn->out_size == 0) {
        conn->is_blocked = false;
        buf_unref(conn->out_own.buf);
        conn->out_own = (struct core_fill){NULL, 0};
        if (conn->phase == CONN_CLOSING && conn_tls_shutdown(conn))
            conn_output_queue_flush(conn);
        else if (conn->phase == CONN_CLOSING)
            conn_abort(conn, conn->reason);
    }
    conn_update_events(conn);
    if (conn->is_blocked)
        conn_arm_timer(conn);
    if (conn->was_full && conn->out_size <= size_max / 2 && conn->phase == CONN_OPEN) {
        conn->was_full = false;
        if (conn->ops->on_drain)
            conn->ops->on_drain(conn);
    }
    /* A layer that compresses sends fewer bytes than were queued. */
    conn->awaited_size = MIN(conn->awaited_size, conn->out_size);
    if (conn->on_sent && conn->awaited_size == 0 && conn->phase == CONN_OPEN) {
        void (*on_sent)(struct conn * conn) = conn->on_sent;
        conn->on_sent = NULL;
        on_sent(conn);
    }
    if (conn->wish && conn->out_size == 0 && conn->phase == CONN_OPEN)
        conn_follow_wish(conn);
}

void conn_output_flush_run(struct core *core, struct core_task *task)
{
    struct list *node;
    while ((node = list_pop_front(&core->conns.flush))) {
        struct conn *conn = LIST_ENTRY(node, struct conn, flush_node);
        if (conn->phase >= CONN_CLOSED)
            continue;
        conn_flush(conn);
        if (conn->phase < CONN_CLOSED)
            conn_flushed(conn);
    }
}

void conn_output_free(struct conn *conn)
{
    struct conn_chunk *chunk;
    while ((chunk = conn->out_first)) {
        conn->out_first = chunk->next;
        conn_output_chunk_free(conn->core, chunk);
    }
    conn->out_last = NULL;
    conn->out_size = 0;
    buf_unref(conn->out_own.buf);
    conn->out_own = (struct core_fill){NULL, 0};
}
