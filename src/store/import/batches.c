// Reads a file of record batches sequentially.
// SPDX-License-Identifier: Apache-2.0
#include "store/import/batches.h"

#include <errno.h>
#include <stdlib.h>

#include "lib/base/endian.h"

#define WINDOW_SIZE    (1u << 20)
#define BATCH_SIZE_MAX (1u << 30)
#define MAGIC_AT       16

enum err import_batches_open(struct import_batches *batches, struct os *os, const char *path)
{
    *batches = (struct import_batches){.os = os};
    batches->fd = os->ops->open(os, path, OS_OPEN_READ);
    return batches->fd < 0 ? err_from_errno(-batches->fd) : ERR_OK;
}

void import_batches_close(struct import_batches *batches)
{
    if (batches->fd >= 0)
        batches->os->ops->close(batches->os, batches->fd);
    free(batches->data);
    *batches = (struct import_batches){.fd = -1};
}

/* Buffers at least size bytes from the current position, or up to the end of the file. */
static enum err fill(struct import_batches *batches, uint32_t size)
{
    uint64_t before = batches->position - batches->at;
    if (batches->data && before + size <= batches->size)
        return ERR_OK;
    uint32_t capacity = MAX(size, WINDOW_SIZE);
    if (capacity > batches->capacity) {
        free(batches->data);
        batches->data = malloc(capacity);
        batches->capacity = batches->data ? capacity : 0;
        if (!batches->data)
            return ERR_NO_MEMORY;
    }
    batches->at = batches->position;
    batches->size = 0;
    while (batches->size < batches->capacity) {
        ssize_t got =
            batches->os->ops->pread(batches->os, batches->fd, batches->data + batches->size,
                                    batches->capacity - batches->size, batches->at + batches->size);
        if (got == -EINTR)
            continue;
        if (got < 0)
            return err_from_errno((int)-got);
        if (got == 0)
            break;
        batches->size += (uint32_t)got;
    }
    return ERR_OK;
}

static struct slice rest(const struct import_batches *batches)
{
    uint64_t before = batches->position - batches->at;
    return slice_make(batches->data + before, batches->size - before);
}

enum err import_batches_next(struct import_batches *batches, bool *is_old)
{
    batches->position += batches->batch.size;
    batches->batch = SLICE_NULL;
    *is_old = false;
    enum err err = fill(batches, BATCH_HEADER_SIZE);
    if (err != ERR_OK)
        return err;
    struct slice bytes = rest(batches);
    if (bytes.size == 0)
        return ERR_NOT_FOUND;
    batches->is_torn = bytes.size <= MAGIC_AT;
    if (batches->is_torn)
        return ERR_CORRUPT;
    uint64_t size = (uint64_t)be32_get(bytes.data + 8) + BATCH_PREFIX_SIZE;
    *is_old = size > MAGIC_AT && bytes.data[MAGIC_AT] < 2 && be32_get(bytes.data + 8) > 0;
    if (*is_old || size < BATCH_HEADER_SIZE || size > BATCH_SIZE_MAX)
        return ERR_CORRUPT;
    err = fill(batches, (uint32_t)size);
    if (err != ERR_OK)
        return err;
    bytes = rest(batches);
    batches->is_torn = bytes.size < size;
    if (batches->is_torn)
        return ERR_CORRUPT;
    bytes.size = size;
    if (batch_check(bytes, &batches->header) != ERR_OK)
        return ERR_CORRUPT;
    batches->batch = bytes;
    return ERR_OK;
}
