// Segments of a log: which there are, their files and the limit on open descriptors.
// SPDX-License-Identifier: Apache-2.0
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/base/shrinkable.h"
#include "store/log/compact_sample.h"

#define INDEX_MEMORY_SHARE  32
#define INDEX_THIN_DISTANCE SHRINKABLE("store: thinned index interval", 1u << 20, 512)

/* Index of the first segment whose base is > base. */
static uint32_t upper(const struct store_log *log, int64_t base)
{
    uint32_t low = 0, high = log->segments.count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (log->segments.items[middle]->base <= base)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct segment *segment_at(const struct store_log *log, int64_t offset)
{
    if (log->segments.count == 0)
        return NULL;
    uint32_t at = upper(log, offset);
    return log->segments.items[at ? at - 1 : 0];
}

struct segment *segment_find(const struct store_log *log, int64_t base)
{
    struct segment *segment = segment_at(log, base);
    return segment && segment->base == base ? segment : NULL;
}

struct segment *segment_after(const struct store_log *log, int64_t base)
{
    uint32_t at = upper(log, base);
    return at < log->segments.count ? log->segments.items[at] : NULL;
}

struct segment *segment_add(struct store_log *log, int64_t base)
{
    if (log->segments.count == log->segments.capacity) {
        uint32_t capacity = log->segments.capacity ? log->segments.capacity * 2 : 1;
        struct segment **grown = realloc(log->segments.items, capacity * sizeof(struct segment *));
        if (!grown)
            return NULL;
        log->segments.items = grown;
        log->segments.capacity = capacity;
    }
    struct segment *segment = calloc(1, sizeof(*segment));
    if (!segment)
        return NULL;
    budget_charge_always(log_budget(log), sizeof(*segment));
    segment->base = base;
    index_init(&segment->index);
    list_init(&segment->open_node);
    uint32_t at = upper(log, base);
    memmove(log->segments.items + at + 1, log->segments.items + at,
            (log->segments.count - at) * sizeof(struct segment *));
    log->segments.items[at] = segment;
    log->segments.count++;
    return segment;
}

enum err segment_place(struct store_log *log)
{
    const struct log_place *place = &log->place;
    if (place->segment_base < 0 || segment_find(log, place->segment_base))
        return ERR_OK;
    struct segment *segment = segment_add(log, place->segment_base);
    if (!segment)
        return ERR_NO_MEMORY;
    segment->size = segment->index_from = place->size;
    segment->first_ms = place->first_ms;
    segment->is_named = place->size > 0; /* an empty one has no file yet */
    return ERR_OK;
}

static void file_drop(struct log_core *home, struct segment *segment)
{
    list_remove(&segment->open_node);
    home->open_count -= segment->file->uncached_fd >= 0 ? 2 : 1;
    segment_file_unref(segment->file);
    segment->file = NULL;
}

static void segment_close(struct store_log *log, struct segment *segment)
{
    if (segment->file)
        file_drop(log->home, segment);
}

/* Returns the new total. */
static size_t index_recount(struct store *store, struct index *index, uint32_t count)
{
    size_t change = (size_t)count - index->counted;
    index->counted = count;
    return atomic_fetch_add_explicit(&store->index_count, change, memory_order_relaxed) + change;
}

void segment_index_limit(struct store_log *log, struct segment *segment)
{
    struct index *index = &segment->index;
    size_t size_max =
        SHRINKABLE("store: indexes", log_budget(log)->size_max / INDEX_MEMORY_SHARE, 64);
    if (index_recount(log->store, index, index->capacity) * sizeof(*index->entries) <= size_max)
        return;
    /* Entries stay while a write may still save them. */
    bool is_final = segment->is_cut && !segment->is_dirty && !segment->is_index_due;
    index_thin(index, is_final ? index->count : index->saved, INDEX_THIN_DISTANCE);
    (void)index_recount(log->store, index, index->capacity);
}

void segment_index_clear(struct store_log *log, struct segment *segment)
{
    (void)index_recount(log->store, &segment->index, 0);
    index_deinit(&segment->index);
    segment->has_unknown_times = segment->is_index_due = false;
    segment->unverified_to = 0;
}

void segment_remove(struct store_log *log, struct segment *segment)
{
    uint32_t at = upper(log, segment->base) - 1;
    CHECK(log->segments.items[at] == segment);
    segment_close(log, segment);
    segment_index_clear(log, segment);
    compact_sample_free(log, segment);
    budget_release(log_budget(log), sizeof(*segment));
    free(segment);
    log->segments.count--;
    memmove(log->segments.items + at, log->segments.items + at + 1,
            (log->segments.count - at) * sizeof(struct segment *));
    if (log->segments.count > 0)
        return;
    free(log->segments.items);
    log->segments.items = NULL;
    log->segments.capacity = 0;
}

void segment_path(const struct store_log *log, int64_t base, const char *suffix, char *out)
{
    log_dir_path(log, out);
    size_t size = strlen(out);
    (void)snprintf(out + size, LOG_PATH_SIZE - size, "/%020lld%s", (long long)base, suffix);
}

static void file_close(struct conn_file *file)
{
    struct segment_file *self = CONTAINER_OF(file, struct segment_file, file);
    self->os->ops->close(self->os, file->fd);
    if (self->uncached_fd >= 0)
        self->os->ops->close(self->os, self->uncached_fd);
    free(self);
}

struct segment_file *segment_file_new(struct os *os, int fd)
{
    struct segment_file *self = calloc(1, sizeof(*self));
    if (!self)
        return NULL;
    self->os = os;
    self->uncached_fd = UNCACHED_FD_NONE;
    self->file.fd = fd;
    self->file.close = file_close;
    atomic_init(&self->file.refs, 1);
    return self;
}

void segment_file_unref(struct segment_file *file)
{
    if (file && atomic_fetch_sub(&file->file.refs, 1) == 1)
        file->file.close(&file->file);
}

/* As many as there are too many, but for this one. */
static void oldest_close(struct log_core *home, const struct segment *spared)
{
    while (home->open_count > home->open_max && home->open_lru.next != &spared->open_node)
        file_drop(home, LIST_ENTRY(home->open_lru.next, struct segment, open_node));
}

void segment_file_set(struct store_log *log, struct segment *segment,
                      struct segment_file *take_file)
{
    struct log_core *home = log->home;
    if (segment->file) {
        segment_file_unref(take_file);
        segment_touch(log, segment);
        return;
    }
    segment->file = take_file;
    list_push_back(&home->open_lru, &segment->open_node);
    home->open_count++;
    oldest_close(home, segment);
}

void segment_uncached_set(struct store_log *log, struct segment *segment, int take_fd)
{
    struct log_core *home = log->home;
    struct segment_file *file = segment->file;
    if (!file || file->uncached_fd >= 0) {
        if (take_fd >= 0)
            log->store->os->ops->close(log->store->os, take_fd);
        return;
    }
    file->uncached_fd = take_fd;
    if (take_fd < 0)
        return;
    home->open_count++;
    segment_touch(log, segment);
    oldest_close(home, segment);
}

void segment_file_replace(struct store_log *log, struct segment *segment,
                          struct segment_file *take_file)
{
    segment_close(log, segment);
    segment_file_set(log, segment, take_file);
}

void segment_touch(struct store_log *log, struct segment *segment)
{
    if (!segment->file)
        return;
    list_remove(&segment->open_node);
    list_push_back(&log->home->open_lru, &segment->open_node);
}

void segment_close_all(struct store_log *log)
{
    for (uint32_t i = 0; i < log->segments.count; i++)
        segment_close(log, log->segments.items[i]);
}

struct segment_space segment_reserve(const struct store_log *log, struct segment *segment,
                                     uint32_t position, uint32_t end)
{
    if (end <= segment->reserved ||
        end < SHRINKABLE("store: unreserved segment", LOG_RESERVE_SIZE_MIN, 1024))
        return (struct segment_space){0, 0};
    uint32_t from = MAX(segment->reserved, position);
    uint32_t limit = MAX(log->config->segment_size_bytes, end);
    /* as much again as there is: many small logs do not take the disk */
    uint64_t target = (uint64_t)end + MIN(end, LOG_RESERVE_SIZE_MAX);
    if (!log_space_preallocate(log->home, MIN(target, limit) - from))
        return (struct segment_space){0, 0};
    segment->reserved = (uint32_t)MIN(target, limit);
    return (struct segment_space){from, segment->reserved - from};
}

int segment_open_path(struct os *os, const char *dir, const char *path, bool create)
{
    unsigned flags = OS_OPEN_READ | OS_OPEN_WRITE;
    int fd = os->ops->open(os, path, flags);
    if (fd != -ENOENT || !create)
        return fd;
    fd = os->ops->open(os, path, flags | OS_OPEN_CREATE);
    if (fd != -ENOENT)
        return fd;
    int error = os->ops->mkdir(os, dir);
    return error < 0 ? error : os->ops->open(os, path, flags | OS_OPEN_CREATE);
}
