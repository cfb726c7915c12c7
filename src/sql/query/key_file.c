// Reads and writes the slots of key tables in blocks with checksums.
// SPDX-License-Identifier: Apache-2.0
//
// The file has no name and ends with the process, so its blocks are in the machine's byte order.
#include "sql/query/key_file.h"

#include <stdlib.h>

#include "lib/base/crc32c.h"

#define BLOCK_SLOTS 63
/* A table that grows is read in one place, and written around another. */
#define CACHED_COUNT 8

struct block {
    struct query_key_entry slots[BLOCK_SLOTS];
    uint64_t number;
    uint64_t checksum; /* CRC-32C of the bytes before it */
};
_Static_assert(sizeof(struct block) == 1024, "a block lies within one page");

struct cached {
    struct block block;
    uint64_t used_at; /* by the file's use_count; 0: it has no block */
    bool is_changed;
};

struct query_key_file {
    struct core_work closing;
    struct query_sort *sort;
    struct budget_overhead memory;
    struct os *os;
    int fd;
    bool has_failed;
    uint64_t block_count;
    uint64_t use_count;
    struct cached cache[CACHED_COUNT];
};

struct query_key_file *query_key_file_open(struct query_sort *sort, struct budget *budget)
{
    struct query_key_file *file = calloc(1, sizeof(*file));
    if (!file || (file->fd = query_sort_create(sort)) < 0) {
        free(file);
        return NULL;
    }
    file->sort = sort;
    file->os = sort->os;
    file->memory.budget = budget;
    budget_overhead_set(&file->memory, sizeof(*file));
    return file;
}

/* The kernel frees the file's pages inside this call, which takes long for a large file. */
static void closing_run(struct core_work *work)
{
    struct query_key_file *file = CONTAINER_OF(work, struct query_key_file, closing);
    (void)file->os->ops->close(file->os, file->fd);
}

static void closing_done(struct core *core, struct core_work *work)
{
    free(CONTAINER_OF(work, struct query_key_file, closing));
}

void query_key_file_close(struct query_key_file *take_file, struct core *core)
{
    query_sort_release(take_file->sort, query_key_file_size(take_file));
    budget_overhead_set(&take_file->memory, 0);
    take_file->closing = (struct core_work){.run = closing_run, .done = closing_done};
    if (core) {
        core_work_submit(core, CORE_LANE_BULK, &take_file->closing);
    } else {
        closing_run(&take_file->closing);
        free(take_file);
    }
}

bool query_key_file_has_failed(const struct query_key_file *file)
{
    return file->has_failed;
}

uint64_t query_key_file_size(const struct query_key_file *file)
{
    return file->block_count * sizeof(struct block);
}

static uint64_t checksum_of(const struct block *block)
{
    return crc32c(0, block, offsetof(struct block, checksum));
}

static void block_write(struct query_key_file *file, struct block *block)
{
    const struct iovec part = {block, sizeof(*block)};
    block->checksum = checksum_of(block);
    file->has_failed |= file->os->ops->pwritev(file->os, file->fd, &part, 1,
                                               block->number * sizeof(*block)) != sizeof(*block);
}

static void block_read(struct query_key_file *file, uint64_t number, struct block *block)
{
    ssize_t size =
        file->os->ops->pread(file->os, file->fd, block, sizeof(*block), number * sizeof(*block));
    file->has_failed |=
        size != sizeof(*block) || block->number != number || block->checksum != checksum_of(block);
}

/* Empty blocks are written too, so that a block of zeros counts as damage. */
bool query_key_file_extend(struct query_key_file *file, size_t count, uint64_t *out_first)
{
    uint64_t first = file->block_count, added = (count + BLOCK_SLOTS - 1) / BLOCK_SLOTS;
    if (!query_sort_reserve(file->sort, added * sizeof(struct block)))
        return false;
    file->block_count += added;
    for (uint64_t number = first; number < file->block_count && !file->has_failed; number++)
        block_write(file, &(struct block){.number = number});
    *out_first = first * BLOCK_SLOTS;
    return true;
}

static struct cached *block_get(struct query_key_file *file, uint64_t number)
{
    struct cached *oldest = file->cache;
    for (struct cached *each = file->cache; each < file->cache + CACHED_COUNT; each++) {
        if (each->used_at && each->block.number == number)
            return each;
        if (each->used_at < oldest->used_at)
            oldest = each;
    }
    if (oldest->is_changed)
        block_write(file, &oldest->block);
    oldest->is_changed = false;
    block_read(file, number, &oldest->block);
    return oldest;
}

struct query_key_entry *query_key_file_slot(struct query_key_file *file, uint64_t number,
                                            bool is_changed)
{
    CHECK(number / BLOCK_SLOTS < file->block_count);
    struct cached *cached = file->has_failed ? file->cache : block_get(file, number / BLOCK_SLOTS);
    struct query_key_entry *slot = &cached->block.slots[number % BLOCK_SLOTS];
    cached->used_at = ++file->use_count;
    cached->is_changed |= is_changed;
    if (file->has_failed)
        *slot = (struct query_key_entry){0};
    return slot;
}
