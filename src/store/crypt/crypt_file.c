// Reads and writes an encrypted file at any position.
// SPDX-License-Identifier: Apache-2.0
//
// Byte n of the contents is byte n of the file on disk, and 15 filler bytes follow the contents.
// The last cipher block is therefore whole at every size: a truncation rewrites nothing, and a
// partial write or a crash cannot leave a size that hides earlier bytes. Ciphertext stealing would
// instead make the last blocks depend on the size, which a crash can change separately.
#include "store/crypt/crypt_file.h"

#include <errno.h>
#include <stdlib.h>

#define BLOCK      ((uint64_t)STORE_CRYPT_BLOCK)
#define FILLER     (BLOCK - 1)
#define CHUNK_SIZE ((uint64_t)1 << 20) /* of one write to the disk */

static uint64_t block_start(uint64_t offset)
{
    return offset - offset % BLOCK;
}

static uint64_t block_end(uint64_t offset)
{
    return block_start(offset + BLOCK - 1);
}

uint64_t store_crypt_file_stored_size(uint64_t size)
{
    return size == 0 ? 0 : size + FILLER;
}

uint64_t store_crypt_file_plain_size(uint64_t stored_size)
{
    return stored_size - MIN(stored_size, FILLER);
}

static int size_get(const struct store_crypt_file *file, uint64_t *out_size)
{
    struct os_stat stat;
    int error = file->os->ops->fstat(file->os, file->fd, &stat);
    *out_size = error == 0 ? store_crypt_file_plain_size(stat.size_bytes) : 0;
    return error;
}

/* --- reading --- */

/* Reads whole blocks, which must exist. */
static int blocks_read(const struct store_crypt_file *file, uint8_t *out, size_t size,
                       uint64_t offset)
{
    for (size_t done = 0; done < size;) {
        ssize_t got =
            file->os->ops->pread(file->os, file->fd, out + done, size - done, offset + done);
        if (got <= 0)
            return got < 0 ? (int)got : -EIO;
        done += (size_t)got;
    }
    EVP_CIPHER_CTX *context = store_crypt_cipher_new(file->xts, file->key, false);
    if (!context)
        return -ENOMEM;
    store_crypt_cipher_run(context, offset, slice_make(out, size), out);
    EVP_CIPHER_CTX_free(context);
    return 0;
}

/* Reads whole blocks in place, and short ranges and the two edges through a buffer. */
static ssize_t range_read(const struct store_crypt_file *file, uint8_t *out, size_t size,
                          uint64_t offset)
{
    uint8_t buffer[STORE_CRYPT_UNIT];
    uint64_t file_size;
    int error = size_get(file, &file_size);
    size = offset < file_size ? MIN(size, file_size - offset) : 0;
    for (size_t done = 0, step; done < size && error == 0; done += step) {
        uint64_t at = offset + done, skip = at % BLOCK;
        if (skip == 0 && size - done > sizeof(buffer)) {
            step = block_start(size - done);
            error = blocks_read(file, out + done, step, at);
        } else {
            step = MIN(size - done, sizeof(buffer) - skip);
            error = blocks_read(file, buffer, block_end(skip + step), at - skip);
            if (error == 0)
                memcpy(out + done, buffer + skip, step);
        }
    }
    return error < 0 ? error : (ssize_t)size;
}

/* A read that overlaps a change may see half of a block, so it is repeated under the lock. A slow
 * read therefore rarely delays a commit. */
ssize_t store_crypt_file_read(const struct store_crypt_file *file, void *data, size_t size,
                              uint64_t offset)
{
    uint64_t before = atomic_load(&file->lock->change_count);
    if (before % 2 == 0) {
        ssize_t got = range_read(file, data, size, offset);
        if (atomic_fetch_add(&file->lock->change_count, 0) == before)
            return got;
    }
    os_mutex_lock(&file->lock->mutex);
    ssize_t got = range_read(file, data, size, offset);
    os_mutex_unlock(&file->lock->mutex);
    return got;
}

/* --- writing --- */

/* A write or a truncation, which holds the file's lock. */
struct change {
    const struct store_crypt_file *file;
    uint64_t file_size;
    const struct iovec *part; /* has the next byte to write */
    const struct iovec *part_last;
    size_t part_used;
};

static int change_begin(struct change *change, const struct store_crypt_file *file)
{
    os_mutex_lock(&file->lock->mutex);
    atomic_fetch_add(&file->lock->change_count, 1);
    *change = (struct change){.file = file};
    return size_get(file, &change->file_size);
}

static void change_end(const struct change *change)
{
    atomic_fetch_add(&change->file->lock->change_count, 1);
    os_mutex_unlock(&change->file->lock->mutex);
}

/* Returns the next bytes to write: at least one, and at most size. */
static struct slice source_take(struct change *change, size_t size)
{
    while (change->part_used == change->part->iov_len) {
        CHECK(change->part != change->part_last);
        change->part++;
        change->part_used = 0;
    }
    struct slice bytes = slice_make((const uint8_t *)change->part->iov_base + change->part_used,
                                    MIN(size, change->part->iov_len - change->part_used));
    change->part_used += bytes.size;
    return bytes;
}

/* Fills the first and the last block with their present contents, where the range leaves some. */
static int edges_load(const struct change *change, uint64_t offset, uint64_t end, uint8_t *buffer)
{
    uint64_t first = block_start(offset), last = block_end(end) - BLOCK;
    int error = 0;
    memset(buffer, 0, BLOCK);
    memset(buffer + (last - first), 0, 2 * BLOCK); /* includes the filler */
    if (first < offset && first < change->file_size)
        error = blocks_read(change->file, buffer, BLOCK, first);
    if (error == 0 && end % BLOCK != 0 && end < change->file_size)
        error = blocks_read(change->file, buffer + (last - first), BLOCK, last);
    return error;
}

/* Encrypts the range into the buffer. A unit that one part covers is not copied first. */
static int range_encrypt(struct change *change, uint64_t offset, uint64_t end, uint8_t *buffer)
{
    uint64_t first = block_start(offset);
    EVP_CIPHER_CTX *context = store_crypt_cipher_new(change->file->xts, change->file->key, true);
    if (!context)
        return -ENOMEM;
    for (uint64_t at = offset; at < end;) {
        uint64_t start = block_start(at);
        uint64_t stop = MIN(end, at - at % STORE_CRYPT_UNIT + STORE_CRYPT_UNIT);
        struct slice plain = slice_make(buffer + (start - first), block_end(stop) - start);
        while (at < stop) {
            struct slice bytes = source_take(change, stop - at);
            if (bytes.size == plain.size)
                plain = bytes;
            else
                memcpy(buffer + (at - first), bytes.data, bytes.size);
            at += bytes.size;
        }
        store_crypt_cipher_run(context, start, plain, buffer + (start - first));
    }
    EVP_CIPHER_CTX_free(context);
    return 0;
}

static int stored_write(const struct store_crypt_file *file, struct iovec part, uint64_t offset)
{
    while (part.iov_len > 0) {
        ssize_t put = file->os->ops->pwritev(file->os, file->fd, &part, 1, offset);
        if (put <= 0)
            return put < 0 ? (int)put : -EIO;
        part = (struct iovec){(uint8_t *)part.iov_base + put, part.iov_len - (size_t)put};
        offset += (uint64_t)put;
    }
    return 0;
}

static int stored_resize(const struct store_crypt_file *file, uint64_t size)
{
    return file->os->ops->truncate(file->os, file->fd, store_crypt_file_stored_size(size));
}

static int chunk_write(struct change *change, uint64_t offset, uint64_t end)
{
    uint64_t first = block_start(offset);
    bool is_growing = end > change->file_size;
    bool is_uncached = change->file->is_uncached; /* such a write cannot include the filler */
    uint64_t stored_end = is_growing && !is_uncached ? end + FILLER : block_end(end);
    size_t alignment = is_uncached ? OS_UNCACHED_BLOCK_SIZE : BLOCK;
    void *buffer = NULL;
    if (posix_memalign(&buffer, alignment, block_end(end) + BLOCK - first) != 0)
        return -ENOMEM;
    int error = edges_load(change, offset, end, buffer);
    if (error == 0)
        error = range_encrypt(change, offset, end, buffer);
    if (error == 0)
        error = stored_write(change->file, (struct iovec){buffer, stored_end - first}, first);
    free(buffer);
    if (error == 0 && is_growing && is_uncached)
        error = stored_resize(change->file, end);
    if (error == 0 && is_growing)
        change->file_size = end;
    return error;
}

/* Before a file grows past a gap: after a truncation, the rest of its last block and the filler
 * hold old bytes, which must read as zeros. */
static int gap_clear(struct change *change, uint64_t gap_end)
{
    uint8_t zeros[2 * STORE_CRYPT_BLOCK] = {0};
    const struct iovec part = {zeros, sizeof(zeros)};
    uint64_t size = change->file_size;
    if (gap_end <= size || change->file->is_uncached)
        return 0;
    change->part = change->part_last = &part;
    int error = chunk_write(change, size, MIN(gap_end, block_end(size) + BLOCK));
    change->part = change->part_last = NULL;
    change->part_used = 0;
    return error;
}

ssize_t store_crypt_file_write(const struct store_crypt_file *file, const struct iovec *parts,
                               int count, uint64_t offset)
{
    struct change change;
    uint64_t end = offset, at = offset;
    for (int i = 0; i < count; i++)
        end += parts[i].iov_len;
    int error = change_begin(&change, file);
    if (error == 0 && end > offset)
        error = gap_clear(&change, offset);
    change.part = parts;
    change.part_last = parts + MAX(count, 1) - 1;
    while (error == 0 && at < end) {
        uint64_t stop = MIN(end, at - at % STORE_CRYPT_UNIT + CHUNK_SIZE);
        error = chunk_write(&change, at, stop);
        at = error == 0 ? stop : at;
    }
    change_end(&change);
    return at > offset ? (ssize_t)(at - offset) : error;
}

int store_crypt_file_truncate(const struct store_crypt_file *file, uint64_t size)
{
    struct change change;
    int error = change_begin(&change, file);
    if (error == 0)
        error = gap_clear(&change, size);
    if (error == 0)
        error = stored_resize(file, size);
    change_end(&change);
    return error;
}
