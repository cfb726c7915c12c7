// Queues the reads of windows, keeps each until its readers have run, and evicts the oldest.
// SPDX-License-Identifier: Apache-2.0
//
// Windows may overlap, but none contains another. The last window that begins at or before an
// offset is therefore the only one that a search has to examine.
#include "jetstream/stream/window.h"

#include <stdlib.h>

#include "broker/hook_sync.h"
#include "jetstream/stream/drain.h"
#include "lib/base/shrinkable.h"

/* Each read of a file holds a buffer, so thousands of readers take turns. */
#define FILE_READS_MAX SHRINKABLE("jetstream/stream: reads of files", (size_t)32, 1)
/* The caches of all cores have a share of the memory. A cache exceeds its part of that for a
 * minimum of bytes and of windows, but only while all caches together are within the larger share.
 */
#define CACHE_SHARE     16
#define CACHE_SHARE_MAX 8
#define CACHE_SIZE_MIN  ((size_t)16 << 20)
#define CACHE_COUNT_MIN 64
#define CACHE_COUNT_MAX SHRINKABLE("jetstream/stream: windows", (size_t)16384, 1)
/* A window counts at most this much of the buffers that it shares with the log's tail. */
#define SHARED_SIZE_MAX ((size_t)256 << 10)
#define PIN_NS_MAX      (100 * NS_PER_MS) /* the reader may have gone */
#define SWEEP_NS        NS_PER_S

static void read_start(struct jetstream_window *window);

/* --- searching -------------------------------------------------------------------------------- */

static int compare(const struct tree_node *a, const struct tree_node *b)
{
    const struct jetstream_window_key *left = CONTAINER_OF(a, struct jetstream_window_key, node);
    const struct jetstream_window_key *right = CONTAINER_OF(b, struct jetstream_window_key, node);
    if (left->stream != right->stream)
        return (uintptr_t)left->stream < (uintptr_t)right->stream ? -1 : 1;
    if (left->mask != right->mask)
        return left->mask < right->mask ? -1 : 1;
    return left->first < right->first ? -1 : left->first > right->first;
}

static struct jetstream_window *window_at(struct tree_node *node)
{
    return node ? CONTAINER_OF(node, struct jetstream_window, key.node) : NULL;
}

static bool is_for(const struct jetstream_window *window, const struct jetstream_window_key *key)
{
    return window && window->key.stream == key->stream && window->key.mask == key->mask;
}

static bool covers(const struct jetstream_window *window, const struct jetstream_window_key *key)
{
    return is_for(window, key) && key->first >= window->key.first && key->first < window->next;
}

struct jetstream_window *jetstream_window_find(const struct jetstream_window_key *key)
{
    const struct jetstream_windows *windows = key->stream->js->windows;
    if (!windows)
        return NULL;
    if (covers(windows->last, key))
        return windows->last;
    struct jetstream_window *window = window_at(tree_at_most(&windows->by_offset, &key->node));
    return covers(window, key) ? window : NULL;
}

const struct jetstream_window *jetstream_window_before(const struct jetstream_window_key *key)
{
    const struct jetstream_windows *windows = key->stream->js->windows;
    struct jetstream_window_key before = *key;
    before.first--;
    const struct jetstream_window *window =
        windows ? window_at(tree_at_most(&windows->by_offset, &before.node)) : NULL;
    return is_for(window, key) ? window : NULL;
}

struct jetstream_window *jetstream_window_next(const struct jetstream_stream *stream,
                                               const struct jetstream_window *after)
{
    const struct jetstream_windows *windows = stream->js->windows;
    const struct jetstream_window_key key = {.stream = (struct jetstream_stream *)stream,
                                             .first = INT64_MIN};
    if (!windows)
        return NULL;
    struct jetstream_window *window = window_at(
        after ? tree_next(&after->key.node) : tree_at_least(&windows->by_offset, &key.node));
    return window && window->key.stream == stream ? window : NULL;
}

/* --- eviction --------------------------------------------------------------------------------- */

static void detach(struct jetstream_window *window)
{
    if (window->key.stream)
        tree_remove(&window->js->windows->by_offset, &window->key.node);
    window->key.stream = NULL;
}

static void size_set(struct jetstream_window *window, size_t size)
{
    struct jetstream_windows *windows = window->js->windows;
    size_t growth = size - window->size; /* a decrease wraps around */
    window->size = size;
    windows->cached_size += growth;
    atomic_fetch_add_explicit(&windows->counted->total_size, growth, memory_order_relaxed);
}

static void window_free(struct jetstream_window *window)
{
    struct jetstream_windows *windows = window->js->windows;
    detach(window);
    if (windows->last == window)
        windows->last = NULL;
    windows->cached_count -= window->stage == JETSTREAM_WINDOW_CACHED;
    size_set(window, 0);
    jetstream_record_iter_end(&window->iter);
    broker_read_release(&window->read);
    core_task_cancel(&window->task);
    list_remove(&window->node);
    free(window);
}

/* In the other stages, the window is freed when its stage ends. */
void jetstream_window_drop(struct jetstream_window *window)
{
    if (window->stage == JETSTREAM_WINDOW_CACHED)
        window_free(window);
    else
        detach(window);
}

static size_t size_of(const struct jetstream_window *window)
{
    const struct store_read *read = &window->read.store;
    size_t held_size = 0;
    for (unsigned i = 0; i < read->chunk_count && held_size < SHARED_SIZE_MAX; i++)
        held_size += read->chunks[i].bytes.buf->capacity;
    return sizeof(*window) + MAX(read->size, MIN(held_size, SHARED_SIZE_MAX)) +
           window->iter.unpacked.capacity + (window->iter.row ? read->size : 0);
}

/* Each core may use this much, whatever the others hold. */
static bool exceeds_part(const struct jetstream *js)
{
    return js->windows->cached_size >
           js->budget->size_max / CACHE_SHARE / reactor_core_count(js->options.reactor);
}

static void sweep_schedule(struct jetstream *js)
{
    if (!core_timer_is_set(&js->windows->sweep_timer) && exceeds_part(js))
        core_timer_set(js->core, &js->windows->sweep_timer, core_now_ns(js->core) + SWEEP_NS);
}

/* A core cannot evict the windows of another. Each therefore frees what it holds beyond its part
 * and has not used since the last sweep. */
static void sweep_run(struct core *core, struct core_timer *timer)
{
    struct jetstream_windows *windows = CONTAINER_OF(timer, struct jetstream_windows, sweep_timer);
    for (struct list *node = windows->cached.prev, *before = node->prev; exceeds_part(windows->js);
         node = before, before = node->prev) {
        struct jetstream_window *window = LIST_ENTRY(node, struct jetstream_window, node);
        if (window->sweep == windows->sweep_count)
            break;
        window_free(window);
    }
    windows->sweep_count++;
    sweep_schedule(windows->js);
}

/* A window grows when a reader decompresses one of its batches. */
static void recount(struct jetstream_window *window)
{
    if (!window || window->stage != JETSTREAM_WINDOW_CACHED)
        return;
    size_t size = size_of(window);
    if (size == window->size)
        return;
    size_set(window, size);
    sweep_schedule(window->js);
}

static bool is_overfull(const struct jetstream *js)
{
    const struct jetstream_windows *windows = js->windows;
    size_t total_size = atomic_load_explicit(&windows->counted->total_size, memory_order_relaxed);
    bool is_small =
        windows->cached_count <= CACHE_COUNT_MIN || windows->cached_size <= CACHE_SIZE_MIN;
    bool may_exceed_part = is_small && total_size <= js->budget->size_max / CACHE_SHARE_MAX;
    return windows->cached_count > CACHE_COUNT_MAX || (!may_exceed_part && exceeds_part(js));
}

static void keep(struct jetstream_window *window)
{
    const size_t count_min = 2; /* a sequential reader's window and the next, however large */
    struct jetstream *js = window->js;
    window->stage = JETSTREAM_WINDOW_CACHED;
    window->sweep = js->windows->sweep_count;
    list_remove(&window->node);
    list_push_front(&js->windows->cached, &window->node);
    js->windows->cached_count++;
    recount(window);
    for (struct list *node = js->windows->cached.prev, *before = node->prev;
         js->windows->cached_count > count_min && is_overfull(js);
         node = before, before = node->prev)
        window_free(LIST_ENTRY(node, struct jetstream_window, node));
}

void jetstream_window_use(struct jetstream_window *window)
{
    struct jetstream_windows *windows = window->js->windows;
    if (windows->last != window)
        recount(windows->last);
    windows->last = window;
    window->sweep = windows->sweep_count;
    window->is_awaited = false;
    if (window->stage == JETSTREAM_WINDOW_CACHED && windows->cached.next != &window->node) {
        list_remove(&window->node);
        list_push_front(&windows->cached, &window->node);
    }
}

/* --- reading ---------------------------------------------------------------------------------- */

void jetstream_window_wake(struct list *waits)
{
    struct list woken;
    struct list *node;
    list_init(&woken);
    list_splice_back(&woken, waits);
    while ((node = list_pop_front(&woken))) {
        struct jetstream_wait *wait = LIST_ENTRY(node, struct jetstream_wait, node);
        wait->ready(wait);
    }
}

bool jetstream_window_is_congested(const struct jetstream *js)
{
    return js->windows->file_count >= FILE_READS_MAX;
}

/* A read that began during the drain could outlive the broker. */
static void queue_advance(struct jetstream *js)
{
    struct list *node;
    while (!jetstream_window_is_congested(js) && (node = list_pop_front(&js->windows->queued))) {
        struct jetstream_window *window = LIST_ENTRY(node, struct jetstream_window, node);
        if (window->key.stream && !list_empty(&window->waits) && !js->is_draining) {
            read_start(window);
            continue;
        }
        detach(window);
        jetstream_window_wake(&window->waits);
        window_free(window);
    }
}

static bool has_range(const struct jetstream_window *window)
{
    return !window->err || window->err == ERR_CORRUPT;
}

/* Whether a woken reader may still run. It may have yielded once to other work, or be a request at
 * the end of a long queue. */
static bool stays_pinned(struct jetstream_window *window)
{
    const struct jetstream *js = window->js;
    if (!window->is_awaited || !window->key.stream || js->is_draining)
        return false;
    if (window->pinned_ns > 0)
        return !list_empty(&js->requests) && core_now_ns(js->core) - window->pinned_ns < PIN_NS_MAX;
    window->pinned_ns = core_now_ns(js->core);
    return true;
}

static void unpin(struct core *core, struct core_task *task)
{
    struct jetstream_window *window = CONTAINER_OF(task, struct jetstream_window, task);
    struct jetstream *js = window->js;
    bool is_first = window->pinned_ns == 0;
    CHECK(window->stage == JETSTREAM_WINDOW_PINNED && list_empty(&window->waits));
    if (stays_pinned(window)) {
        (is_first ? core_task_post_long : core_task_post)(core, task);
        return;
    }
    js->windows->file_count -= window->is_file;
    if (window->key.stream && has_range(window))
        keep(window);
    else
        window_free(window);
    queue_advance(js);
    jetstream_drain_release(js);
}

/* A read returns whole batches, unless it is masked. */
static int64_t first_read(const struct jetstream_window *window)
{
    const struct store_read *read = &window->read.store;
    struct batch_header header;
    if (window->err || window->key.mask || read->chunk_count == 0 ||
        batch_header_read(buf_range_slice(read->chunks[0].bytes), &header))
        return window->key.first;
    return MIN(header.base_offset, window->key.first);
}

/* Gives the window the range that was read. It replaces the windows within that range, and takes
 * over their readers. */
static void widen(struct jetstream_window *window)
{
    struct tree *tree = &window->js->windows->by_offset;
    tree_remove(tree, &window->key.node);
    window->next = MAX(window->read.store.offset_next, window->next);
    window->key.first = first_read(window);
    for (;;) {
        struct jetstream_window *other = window_at(tree_at_least(tree, &window->key.node));
        if (!is_for(other, &window->key) || other->next > window->next)
            break;
        list_splice_back(&window->waits, &other->waits);
        jetstream_window_drop(other);
    }
    /* A longer window from the same offset would have replaced this one. */
    CHECK(!tree_insert(tree, &window->key.node));
}

static void read_done(struct broker_call *call)
{
    struct jetstream_window *window = CONTAINER_OF(call, struct jetstream_window, read.call);
    window->stage = JETSTREAM_WINDOW_PINNED;
    window->err = call->err ? call->err : jetstream_record_iter_start(&window->iter, &window->read);
    if (window->key.stream && has_range(window))
        widen(window);
    window->is_awaited = !list_empty(&window->waits);
    jetstream_window_wake(&window->waits);
    core_task_post(window->js->core, &window->task); /* after the tasks of the readers */
}

static void read_start(struct jetstream_window *window)
{
    struct jetstream *js = window->js;
    window->stage = JETSTREAM_WINDOW_READING;
    list_push_back(&js->windows->busy, &window->node);
    js->windows->file_count += window->is_file;
    jetstream_drain_hold(js);
    broker_read_own(js->core, broker_partition_at(window->key.stream->topic, 0), &window->read);
}

/* Creates the cache if there is none. Returns NULL if out of memory. */
static struct jetstream_windows *windows_of(struct jetstream *js)
{
    if (js->windows)
        return js->windows;
    struct jetstream_windows *windows = calloc(1, sizeof(*windows));
    if (!windows)
        return NULL;
    tree_init(&windows->by_offset, compare);
    list_init(&windows->queued);
    list_init(&windows->busy);
    list_init(&windows->cached);
    core_timer_init(&windows->sweep_timer, sweep_run);
    windows->js = js;
    windows->counted = windows;
    js->windows = windows;
    return windows;
}

bool jetstream_window_share(struct jetstream *js, struct jetstream *owner)
{
    CHECK(!js->windows);
    struct jetstream_windows *counted = windows_of(owner);
    struct jetstream_windows *windows = counted ? windows_of(js) : NULL;
    if (windows)
        windows->counted = counted;
    return windows != NULL;
}

struct jetstream_window *jetstream_window_open(const struct jetstream_window_key *key,
                                               size_t size_max)
{
    struct jetstream *js = key->stream->js;
    struct jetstream_window *window = windows_of(js) ? calloc(1, sizeof(*window)) : NULL;
    if (!window)
        return NULL;
    window->js = js;
    window->key = *key;
    window->next = key->first + 1;
    window->is_file =
        !broker_hook_is_in_tail(js->core, broker_partition_at(key->stream->topic, 0), key->first);
    window->read = (struct broker_read){
        .call.done = read_done,
        .offset = key->first,
        .epoch = BROKER_EPOCH_ANY,
        .size_max = size_max,
        .want_one = true,
        .want_memory = true,
        .mask = key->mask,
    };
    list_init(&window->waits);
    core_task_init(&window->task, unpin);
    CHECK(!tree_insert(&js->windows->by_offset, &window->key.node));
    if (window->is_file && jetstream_window_is_congested(js))
        list_push_back(&js->windows->queued, &window->node);
    else
        read_start(window);
    return window;
}

void jetstream_window_close(struct jetstream *js)
{
    struct jetstream_windows *windows = js->windows;
    if (!windows)
        return;
    list_splice_back(&windows->cached, &windows->queued);
    list_splice_back(&windows->cached, &windows->busy);
    list_for_each_safe (node, following, &windows->cached)
        window_free(LIST_ENTRY(node, struct jetstream_window, node));
    CHECK(windows->cached_count == 0 && windows->cached_size == 0);
    CHECK(atomic_load(&windows->total_size) == 0);
    core_timer_cancel(js->core, &windows->sweep_timer);
    free(windows);
    js->windows = NULL;
}
