// Reads ahead for a reader of a backlog, so that it does not wait for the disk in each fetch.
// SPDX-License-Identifier: Apache-2.0
//
// The kernel reads ahead only a little, and only during a read. Between two fetches, the disk would
// be idle. Filling new pages of the page cache also costs more than all the rest of a fetch, and a
// backlog is usually read once. A *span* therefore takes the reader's next batches from the disk
// into a pooled buffer, verifies them, and keeps them until they are asked for.
//
// A file that is read a second time uses the page cache from then on, and the kernel is asked to
// read ahead. The same applies while memory is scarce. Both kinds are only hints: after any
// failure, the ordinary read finds and reports the cause.
#include <stdlib.h>

#include "lib/base/point.h"
#include "store/log/read.h"

/* For smaller reads, the kernel reads ahead enough. */
#define AHEAD_SIZE_MIN SHRINKABLE("store: least read-ahead", 256u << 10, 256)
#define SPAN_SIZE_MAX  (8u << 20)
#define SPAN_SLACK_MAX (1u << 20) /* for the batch that crosses the end of a span */
#define SPAN_LIFE_NS   (5 * NS_PER_S)
#define BLOCK_MASK     (OS_UNCACHED_BLOCK_SIZE - 1)

struct read_span {
    struct core_work work;
    struct list node;      /* home->ahead.spans */
    struct list job_node;  /* log->readers.jobs, while the disk is read */
    struct store_log *log; /* NULL afterwards */
    uint64_t file_id;
    uint64_t until_ns;
    struct read_scope scope;
    struct read_place next; /* of the first batch that is not served yet */
    uint32_t size;          /* to read */
    struct buf *buffer;
    uint32_t begin; /* position in the file of the buffer's first byte */
    uint32_t end;   /* out: position of the end of the verified batches */
    char path[LOG_PATH_SIZE];
};

/* --- into the page cache --- */

struct read_hint {
    struct core_work work;
    struct log_core *home;
    struct segment_file *file; /* one reference */
    uint32_t position;
    uint32_t size;
};

static void hint_run(struct core_work *work)
{
    struct read_hint *hint = CONTAINER_OF(work, struct read_hint, work);
    struct os *os = hint->file->os;
    os->ops->prefetch(os, hint->file->file.fd, hint->position, hint->size);
}

static void hint_done(struct core *core, struct core_work *work)
{
    struct read_hint *hint = CONTAINER_OF(work, struct read_hint, work);
    segment_file_unref(hint->file);
    hint->home->job_count--;
    free(hint);
}

static void hint_start(struct log_core *home, struct segment_file *file, uint32_t position,
                       uint32_t size)
{
    struct read_hint *hint = malloc(sizeof(*hint));
    if (!hint)
        return;
    atomic_fetch_add(&file->file.refs, 1);
    *hint = (struct read_hint){
        .work = {.run = hint_run, .done = hint_done}, home, file, position, size};
    home->job_count++;
    core_work_submit(home->core, CORE_LANE_BULK, &hint->work);
}

/* --- a span, on the worker thread --- */

/* Extends the buffer's bytes from the position `from` to at least `to`, as far as they fit. Returns
 * their new end. */
static uint32_t span_fill(const struct read_span *span, int fd, uint32_t from, uint64_t to)
{
    struct os *os = span->log->store->os;
    to = (MIN(to, span->scope.limit) + BLOCK_MASK) & ~(uint64_t)BLOCK_MASK;
    if (from & BLOCK_MASK || to <= from || to - span->begin > span->buffer->capacity)
        return from;
    ssize_t got =
        os->ops->pread(os, fd, span->buffer->data + (from - span->begin), to - from, from);
    return got > 0 ? MIN(from + (uint32_t)got, span->scope.limit) : from;
}

static struct slice span_bytes(const struct read_span *span, uint32_t from, uint32_t to)
{
    return slice_make(span->buffer->data + (from - span->begin), to > from ? to - from : 0);
}

static void span_run(struct core_work *work)
{
    struct read_span *span = CONTAINER_OF(work, struct read_span, work);
    struct os *os = span->log->store->os;
    int fd = os->ops->open(os, span->path, OS_OPEN_READ | OS_OPEN_UNCACHED);
    if (fd < 0)
        return;
    uint32_t wanted = span->end + span->size;
    uint32_t have = span_fill(span, fd, span->begin, wanted);
    int64_t offset = span->next.offset;
    struct batch_header header;
    while (span->end < wanted &&
           batch_header_read(span_bytes(span, span->end, have), &header) == ERR_OK) {
        uint64_t end = (uint64_t)span->end + header.size;
        have = span_fill(span, fd, have, end);
        if (end > have || header.base_offset != offset ||
            batch_last_offset(&header) >= span->scope.offset_end ||
            !read_file_check(&span->scope, span_bytes(span, span->end, (uint32_t)end)))
            break;
        span->end = (uint32_t)end;
        offset = batch_last_offset(&header) + 1;
    }
    os->ops->close(os, fd);
}

/* --- spans, on the core --- */

static void span_free(struct log_core *home, struct read_span *span)
{
    CHECK(!span->log);
    list_remove(&span->node);
    home->ahead.size -= span->buffer->capacity;
    buf_unref(span->buffer);
    free(span);
}

/* Frees the spans that expire before the time. */
static void spans_expire(struct log_core *home, uint64_t before_ns)
{
    list_for_each_safe (node, following, &home->ahead.spans) {
        struct read_span *span = LIST_ENTRY(node, struct read_span, node);
        if (!span->log && span->until_ns < before_ns)
            span_free(home, span);
    }
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct log_core *home = CONTAINER_OF(timer, struct log_core, ahead.timer);
    spans_expire(home, core_now_ns(core));
    if (!list_empty(&home->ahead.spans))
        core_timer_set(core, timer, core_now_ns(core) + NS_PER_S);
}

void read_ahead_init(struct log_core *home)
{
    list_init(&home->ahead.spans);
    core_timer_init(&home->ahead.timer, timer_run);
}

void read_ahead_drop(struct log_core *home)
{
    spans_expire(home, UINT64_MAX);
}

/* The span stays without its log, which may then move, close or be deleted. */
static void span_done(struct core *core, struct core_work *work)
{
    struct read_span *span = CONTAINER_OF(work, struct read_span, work);
    struct store_log *log = span->log;
    struct log_core *home = log->home;
    list_remove(&span->job_node);
    epochs_deinit(&span->scope.epochs);
    span->log = NULL;
    span->until_ns = core_now_ns(core) + SPAN_LIFE_NS;
    if (span->end == span->next.position)
        span_free(home, span);
    else if (!core_timer_is_set(&home->ahead.timer))
        core_timer_set(core, &home->ahead.timer, span->until_ns);
    home->job_count--;
    log_settle_check(log);
    if (log->state == LOG_OPEN)
        read_wake(log);
    else if (log_is_offline(log))
        read_fail_all(log, ERR_OFFLINE);
    else if (!list_empty(&log->readers.reads))
        log_wake(log);
}

/* A response from a span holds memory until the client has read it, which one from a file does not.
 */
static struct buf *span_buffer_get(struct log_core *home, uint32_t size)
{
    const struct budget *budget = reactor_budget(core_reactor(home->core));
    size_t capacity = MAX(size + MIN(size, SPAN_SLACK_MAX), 2 * OS_UNCACHED_BLOCK_SIZE);
    if ((home->ahead.size > 0 && home->ahead.size + capacity > home->cached_bytes_max) ||
        budget_total(budget) + capacity > budget->size_max / 2)
        return NULL;
    return buf_pool_get(core_buffers(home->core), capacity);
}

static bool span_start(struct store_log *log, struct segment *segment, struct read_place next,
                       uint32_t size)
{
    struct log_core *home = log->home;
    struct buf *buffer = span_buffer_get(home, size);
    struct read_span *span = buffer ? calloc(1, sizeof(*span)) : NULL;
    if (!span) {
        buf_unref(buffer);
        return false;
    }
    epochs_init(&span->scope.epochs);
    if (!read_scope_fill(log, segment, &span->scope)) {
        epochs_deinit(&span->scope.epochs);
        free(span);
        buf_unref(buffer);
        return false;
    }
    if (segment->file->id == 0)
        segment->file->id = core_random(home->core) | 1;
    segment->file->bypassed_end = next.position + size;
    span->work.run = span_run;
    span->work.done = span_done;
    span->log = log;
    span->file_id = segment->file->id;
    span->next = next;
    span->size = size;
    span->buffer = buffer;
    span->begin = next.position & ~BLOCK_MASK;
    span->end = next.position;
    segment_path(log, segment->base, ".log", span->path);
    list_push_back(&home->ahead.spans, &span->node);
    list_push_back(&log->readers.jobs, &span->job_node);
    home->ahead.size += buffer->capacity;
    home->job_count++;
    core_work_submit(home->core, CORE_LANE_BULK, &span->work);
    return true;
}

/* Readers that decode the records, such as queries, often come again. Deleted records must be
 * removed from a batch, which the ordinary read does. */
static bool may_use_span(const struct store_log *log, const struct store_read *read)
{
    return !read->want_memory && log->holes.count == 0;
}

void read_ahead(struct store_log *log, const struct store_read *read, struct segment *segment,
                struct read_place next, uint32_t size)
{
    struct segment_file *file = segment->file;
    struct os *os = log->store->os;
    uint32_t limit = read_segment_limit(log, segment);
    uint8_t last;
    size = MIN(MIN(size, SPAN_SIZE_MAX), limit - MIN(next.position, limit));
    if (size < AHEAD_SIZE_MIN ||
        os->ops->pread_cached(os, file->file.fd, &last, 1, next.position + size - 1) == 1)
        return;
    /* A move, a truncation, a swap of files and a stop wait for the log's jobs. */
    bool is_awaited =
        log->quiet.purpose != LOG_STAYS || log->compaction.is_swapping || log->home->is_draining;
    if (file->is_reread || is_awaited || !may_use_span(log, read) ||
        !span_start(log, segment, next, size))
        hint_start(log->home, file, next.position, size);
}

static struct read_span *span_find(const struct store_log *log, const struct segment *segment,
                                   int64_t offset)
{
    if (!segment->file || segment->file->id == 0)
        return NULL;
    list_for_each (node, &log->home->ahead.spans) {
        struct read_span *span = LIST_ENTRY(node, struct read_span, node);
        if (span->file_id == segment->file->id && span->next.offset == offset)
            return span;
    }
    return NULL;
}

/* Returns the place after the span's batches that the read may have. */
static struct read_place span_cut(const struct read_span *span, const struct store_read *read)
{
    struct read_place end = span->next;
    struct batch_header header;
    while (batch_header_read(span_bytes(span, end.position, span->end), &header) == ERR_OK) {
        size_t size = end.position - span->next.position;
        if (batch_last_offset(&header) >= read->offset_limit ||
            (size + header.size > read->size_max && !(size == 0 && read->want_one)))
            break;
        end = (struct read_place){end.position + header.size, batch_last_offset(&header) + 1};
    }
    return end;
}

enum err read_ahead_take(struct store_log *log, struct store_read *read, struct segment *segment)
{
    struct read_span *span = may_use_span(log, read) ? span_find(log, segment, read->offset) : NULL;
    if (!span)
        return ERR_NOT_FOUND;
    if (span->log) {
        list_push_back(&log->readers.reads, &read->node);
        return ERR_AGAIN;
    }
    CHECK(span->end <= segment->size); /* invariant 23 */
    struct read_place end = span_cut(span, read);
    uint32_t size = end.position - span->next.position, ahead_size = span->size;
    struct store_chunk chunk = {.bytes = {span->buffer, span->next.position - span->begin, size},
                                .size = size};
    if (size > 0 && !read_chunk_add(read, &chunk))
        return ERR_BUSY;
    if (size > 0)
        buf_ref(span->buffer);
    SOMETIMES("log: a read is served from a span", size > 0);
    read->offset_next = end.offset;
    span->next = end;
    span->until_ns = core_now_ns(log->home->core) + SPAN_LIFE_NS;
    if (end.position < span->end)
        return ERR_OK;
    span_free(log->home, span);
    segment->file->bypassed_end = end.position;
    read_ahead(log, read, segment, end, (uint32_t)MIN(MAX(read->size_max, ahead_size), UINT32_MAX));
    return ERR_OK;
}
