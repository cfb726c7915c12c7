// Copies a large request into a buffer that grows with the bytes received.
// SPDX-License-Identifier: Apache-2.0
#include "http/admin/upload.h"

#include "lib/base/units.h"
#include "lib/reactor/conn_stall.h"

static void on_timeout(struct core *core, struct core_timer *timer)
{
    conn_abort(CONTAINER_OF(timer, struct admin_upload, timer)->conn, CONN_CLOSED_SLOW);
}

void admin_upload_init(struct admin_upload *upload, struct conn *conn, struct admin_uploads *all,
                       const struct admin_http_request *request, size_t body_size_max)
{
    CHECK(!upload->bytes.buf);
    *upload = (struct admin_upload){
        .conn = conn,
        .all = all,
        .size_max = request->head_size + (request->has_chunks ? body_size_max : request->body_size),
        .has_chunks = request->has_chunks};
    core_timer_init(&upload->timer, on_timeout);
}

void admin_upload_deinit(struct admin_upload *upload)
{
    if (!upload->bytes.buf)
        return;
    core_timer_cancel(conn_core(upload->conn), &upload->timer);
    list_remove(&upload->node);
    upload->all->size -= upload->bytes.buf->capacity;
    buf_unref(upload->bytes.buf);
    upload->bytes = (struct buf_range){0};
}

/* The last step begins early, because both buffers exist during the copy. */
static bool grow(struct admin_upload *upload, size_t size)
{
    bool is_last = !upload->has_chunks && size * 4 >= upload->size_max;
    struct core *core = conn_core(upload->conn);
    size_t capacity = is_last ? upload->size_max : size * 2;
    size_t others = upload->all->size - (upload->bytes.buf ? upload->bytes.buf->capacity : 0);
    /* The write of a complete request may wait for this node's replica, which needs memory too. */
    if (others > 0 && others + capacity > reactor_budget(core_reactor(core))->size_max / 4)
        return false;
    struct buf *buf = buf_pool_get(core_buffers(core), capacity);
    if (!buf)
        return false;
    if (upload->bytes.buf)
        memcpy(buf->data, upload->bytes.buf->data, upload->bytes.size);
    else
        list_push_back(&upload->all->list, &upload->node);
    buf_unref(upload->bytes.buf);
    upload->bytes.buf = buf;
    upload->all->size = others + buf->capacity;
    return true;
}

/* Returns whether another upload had stalled, and has released its buffer. */
static bool stalled_close(const struct admin_upload *upload)
{
    uint64_t now_ns = core_now_ns(conn_core(upload->conn));
    size_t size = upload->all->size;
    list_for_each_safe (node, following, &upload->all->list) {
        struct admin_upload *other = LIST_ENTRY(node, struct admin_upload, node);
        if (other == upload || now_ns < other->progress_ns + CONN_STALL_NS)
            continue;
        conn_abort(other->conn, CONN_CLOSED_MEMORY);
        admin_upload_deinit(other);
    }
    return upload->all->size < size;
}

bool admin_upload_add(struct admin_upload *upload, struct slice input)
{
    struct core *core = conn_core(upload->conn);
    struct buf_range *bytes = &upload->bytes;
    size_t size = bytes->size + input.size;
    if (!upload->has_chunks)
        size = MIN(size, upload->size_max);
    if (!bytes->buf)
        upload->start_ns = core_now_ns(core);
    if (!bytes->buf || size / CONN_STALL_SIZE > bytes->size / CONN_STALL_SIZE)
        upload->progress_ns = core_now_ns(core);
    while (!bytes->buf || size > bytes->buf->capacity)
        if (!grow(upload, size) && !stalled_close(upload))
            return false;
    memcpy(bytes->buf->data + bytes->size, input.data, size - bytes->size);
    bytes->size = (uint32_t)size;
    core_timer_set(core, &upload->timer,
                   upload->start_ns + ADMIN_UPLOAD_MS * NS_PER_MS +
                       size * NS_PER_S / ADMIN_UPLOAD_RATE_MIN);
    return true;
}
