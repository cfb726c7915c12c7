// Writes pieces to free space, then the directory, then the header that points to it.
// SPDX-License-Identifier: Apache-2.0
//
// The file consists of units of 4,096 bytes; numbers are little-endian. Units 0 and 1 each hold a
// header. Generation n is written to unit n % 2, and the newest valid header wins:
//    0 magic "LEATSHLF"    8 version u32    12 CRC-32C u32 of bytes 16 to 39
//   16 generation u64     24 unit u32, size u32 and CRC-32C u32 of the directory    36 0 u32
// The directory and each piece start at any unit boundary and are padded with zeros to a whole
// unit. checkpoint_file.c defines the directory's contents.
#include "jetstream/index/shadow_file.h"

#include <errno.h>
#include <stdlib.h>

#include "lib/base/crc32c.h"
#include "lib/base/endian.h"

#define MAGIC     "LEATSHLF"
#define VERSION   1
#define HEADS     2
#define HEAD_SIZE 40
#define BATCH     256   /* maximum pieces per write */
#define SPARE     16384 /* truncate only when this many units at the end are free */
#define UNITS_MAX ((size_t)UINT32_MAX / 2)
#define READ_SIZE ((size_t)256 << 10) /* of a verification; a piece may exceed the memory */

static const uint8_t zeros[JETSTREAM_SHADOW_FILE_UNIT];

/* --- space allocation ------------------------------------------------------------------------- */

static size_t units_of(size_t size)
{
    return (size + JETSTREAM_SHADOW_FILE_UNIT - 1) / JETSTREAM_SHADOW_FILE_UNIT;
}

static bool is_used(const struct jetstream_shadow_file *shadow, size_t unit)
{
    uint8_t kept = unit / 8 < shadow->kept_size ? shadow->kept[unit / 8] : 0;
    return (shadow->used[unit / 8] | kept) >> unit % 8 & 1;
}

static bool reserve(struct jetstream_shadow_file *shadow, size_t count)
{
    size_t before = (shadow->unit_count + 7) / 8;
    size_t after = (count + 7) / 8;
    if (count > UNITS_MAX)
        return false;
    if (after > before) {
        uint8_t *used = realloc(shadow->used, after);
        if (!used)
            return false;
        memset(used + before, 0, after - before);
        shadow->used = used;
    }
    shadow->unit_count = MAX(shadow->unit_count, count);
    return true;
}

static void set(uint8_t *bits, size_t first, size_t count)
{
    for (size_t unit = first; unit < first + count; unit++)
        bits[unit / 8] |= (uint8_t)(1 << unit % 8);
}

static void clear(uint8_t *bits, size_t first, size_t count)
{
    for (size_t unit = first; unit < first + count; unit++)
        bits[unit / 8] &= (uint8_t) ~(1 << unit % 8);
}

enum err jetstream_shadow_file_mark(struct jetstream_shadow_file *shadow,
                                    const struct jetstream_extent *extent)
{
    size_t count = units_of(extent->size);
    if (!reserve(shadow, extent->unit + count))
        return ERR_NO_MEMORY;
    set(shadow->used, extent->unit, count);
    return ERR_OK;
}

/* Allocates the first `count` free units from *cursor on and advances it. Returns 0 if out of
 * memory. */
static size_t take_units(struct jetstream_shadow_file *shadow, size_t count, size_t *cursor)
{
    size_t first = *cursor;
    for (size_t unit = first; unit < shadow->unit_count && unit - first < count; unit++)
        if (is_used(shadow, unit))
            first = unit + 1;
    if (!reserve(shadow, first + count))
        return 0;
    set(shadow->used, first, count);
    *cursor = first + count;
    return first;
}

/* --- file I/O --------------------------------------------------------------------------------- */

static enum err write_all(const struct jetstream_shadow_file *shadow, struct iovec *parts,
                          int count, uint64_t offset)
{
    while (count > 0) {
        ssize_t done = shadow->os->ops->pwritev(shadow->os, shadow->fd, parts, count, offset);
        if (done == -EINTR)
            continue;
        if (done <= 0)
            return done < 0 ? err_from_errno((int)-done) : ERR_IO;
        offset += (uint64_t)done;
        for (; count > 0 && (size_t)done >= parts->iov_len; parts++, count--)
            done -= (ssize_t)parts->iov_len;
        if (count > 0) {
            parts->iov_base = (uint8_t *)parts->iov_base + done;
            parts->iov_len -= (size_t)done;
        }
    }
    return ERR_OK;
}

static bool read_all(const struct jetstream_shadow_file *shadow, uint8_t *out, size_t size,
                     uint64_t offset)
{
    for (size_t done = 0; done < size;) {
        ssize_t got =
            shadow->os->ops->pread(shadow->os, shadow->fd, out + done, size - done, offset + done);
        if (got <= 0 && got != -EINTR)
            return false;
        done += got > 0 ? (size_t)got : 0;
    }
    return true;
}

enum err jetstream_shadow_file_sync(const struct jetstream_shadow_file *shadow)
{
    int error = shadow->os->ops->fdatasync(shadow->os, shadow->fd);
    return error < 0 ? err_from_errno(-error) : ERR_OK;
}

bool jetstream_shadow_file_read_part(const struct jetstream_shadow_file *shadow,
                                     const struct jetstream_extent *extent, size_t position,
                                     void *out, size_t size)
{
    CHECK(position + size <= extent->size);
    return read_all(shadow, out, size,
                    (uint64_t)extent->unit * JETSTREAM_SHADOW_FILE_UNIT + position);
}

struct slice jetstream_shadow_file_read(const struct jetstream_shadow_file *shadow,
                                        const struct jetstream_extent *extent)
{
    uint8_t *bytes = extent->unit >= HEADS && extent->size > 0 ? malloc(extent->size) : NULL;
    if (bytes &&
        read_all(shadow, bytes, extent->size,
                 (uint64_t)extent->unit * JETSTREAM_SHADOW_FILE_UNIT) &&
        crc32c(0, bytes, extent->size) == extent->crc)
        return slice_make(bytes, extent->size);
    free(bytes);
    return SLICE_NULL;
}

bool jetstream_shadow_file_check(const struct jetstream_shadow_file *shadow,
                                 const struct jetstream_extent *extent)
{
    size_t size_max = MIN((size_t)extent->size, READ_SIZE);
    uint8_t *bytes = extent->unit >= HEADS && size_max > 0 ? malloc(size_max) : NULL;
    bool is_read = bytes != NULL;
    uint32_t crc = 0;
    for (size_t at = 0; at < extent->size && is_read; at += size_max) {
        size_t size = MIN(extent->size - at, size_max);
        is_read = jetstream_shadow_file_read_part(shadow, extent, at, bytes, size);
        if (is_read)
            crc = crc32c(crc, bytes, size);
    }
    free(bytes);
    return is_read && crc == extent->crc;
}

void *jetstream_shadow_file_map(struct jetstream_shadow_file *shadow, size_t *out_size)
{
    struct os_stat stat;
    size_t size = (shadow->unit_count + 7) / 8;
    if (shadow->os->ops->fstat(shadow->os, shadow->fd, &stat) < 0 || stat.size_bytes == 0)
        return NULL;
    uint8_t *kept = malloc(size);
    const struct os_map_units needed = {shadow->used, shadow->unit_count,
                                        JETSTREAM_SHADOW_FILE_UNIT};
    void *mapped = kept ? os_map(shadow->os, shadow->fd, (size_t)stat.size_bytes, &needed) : NULL;
    if (!mapped) {
        free(kept);
        return NULL;
    }
    free(shadow->kept);
    shadow->kept = memcpy(kept, shadow->used, size);
    shadow->kept_size = size;
    *out_size = (size_t)stat.size_bytes;
    return mapped;
}

/* --- headers ---------------------------------------------------------------------------------- */

static void take_head(struct jetstream_shadow_file *shadow, size_t unit)
{
    uint8_t head[HEAD_SIZE];
    if (!read_all(shadow, head, sizeof(head), unit * JETSTREAM_SHADOW_FILE_UNIT) ||
        memcmp(head, MAGIC, 8) != 0 || le32_get(head + 8) != VERSION ||
        le32_get(head + 12) != crc32c(0, head + 16, HEAD_SIZE - 16))
        return;
    uint64_t generation = le64_get(head + 16);
    if (generation <= shadow->generation)
        return;
    shadow->generation = generation;
    shadow->directory =
        (struct jetstream_extent){le32_get(head + 24), le32_get(head + 28), le32_get(head + 32)};
}

enum err jetstream_shadow_file_open(struct jetstream_shadow_file *shadow, struct os *os,
                                    const char *path, struct slice *out_directory)
{
    int fd = os->ops->open(os, path, OS_OPEN_READ | OS_OPEN_WRITE | OS_OPEN_CREATE);
    *out_directory = SLICE_NULL;
    *shadow = (struct jetstream_shadow_file){.os = os, .fd = fd};
    if (fd < 0)
        return err_from_errno(-fd);
    if (!reserve(shadow, HEADS)) {
        jetstream_shadow_file_close(shadow);
        return ERR_NO_MEMORY;
    }
    set(shadow->used, 0, HEADS);
    for (size_t unit = 0; unit < HEADS; unit++)
        take_head(shadow, unit);
    if (shadow->directory.unit > 0)
        *out_directory = jetstream_shadow_file_read(shadow, &shadow->directory);
    if (out_directory->data && jetstream_shadow_file_mark(shadow, &shadow->directory) != ERR_OK) {
        free((void *)(uintptr_t)out_directory->data);
        jetstream_shadow_file_close(shadow);
        return ERR_NO_MEMORY;
    }
    return ERR_OK;
}

void jetstream_shadow_file_close(struct jetstream_shadow_file *shadow)
{
    if (shadow->fd >= 0)
        (void)shadow->os->ops->close(shadow->os, shadow->fd);
    free(shadow->used);
    free(shadow->kept);
    *shadow = (struct jetstream_shadow_file){.os = shadow->os, .fd = -1};
}

/* --- writing ---------------------------------------------------------------------------------- */

/* Truncates unused space at the end of the file. */
static void shorten(struct jetstream_shadow_file *shadow)
{
    size_t count = shadow->unit_count;
    while (count > HEADS && !is_used(shadow, count - 1))
        count--;
    if (shadow->unit_count - count < SPARE ||
        shadow->os->ops->truncate(shadow->os, shadow->fd, count * JETSTREAM_SHADOW_FILE_UNIT) < 0)
        return;
    shadow->unit_count = count;
}

/* Adjacent pieces are written with one call. */
struct batch {
    struct iovec parts[BATCH * 2];
    int count;
    size_t first;
    size_t end;
};

static enum err write_batch(const struct jetstream_shadow_file *shadow, struct batch *batch)
{
    enum err err = write_all(shadow, batch->parts, batch->count,
                             (uint64_t)batch->first * JETSTREAM_SHADOW_FILE_UNIT);
    batch->count = 0;
    return err;
}

static void add(struct batch *batch, const void *memory, size_t size)
{
    if (size > 0)
        batch->parts[batch->count++] =
            (struct iovec){.iov_base = (void *)(uintptr_t)memory, .iov_len = size};
}

enum err jetstream_shadow_file_write(struct jetstream_shadow_file *shadow,
                                     const struct jetstream_shadow_file_part *parts, size_t count)
{
    size_t cursors[2] = {HEADS, HEADS}; /* for multi-unit and single-unit pieces */
    struct batch batch = {.count = 0};
    enum err err = ERR_OK;
    shorten(shadow);
    for (size_t i = 0; i < count && !err; i++) {
        struct jetstream_extent *extent = parts[i].extent;
        size_t units = units_of(extent->size);
        size_t first = take_units(shadow, units, &cursors[units == 1]);
        if (first == 0)
            return ERR_NO_MEMORY;
        extent->crc = crc32c(0, parts[i].memory, extent->size);
        extent->unit = (uint32_t)first;
        if (batch.count > 0 && (first != batch.end || batch.count + 2 > BATCH * 2))
            err = write_batch(shadow, &batch);
        if (batch.count == 0)
            batch.first = first;
        batch.end = first + units;
        add(&batch, parts[i].memory, extent->size);
        add(&batch, zeros, units * JETSTREAM_SHADOW_FILE_UNIT - extent->size);
    }
    return err ? err : write_batch(shadow, &batch);
}

/* Writes the directory and commits it by writing a new header. */
static enum err set_directory(struct jetstream_shadow_file *shadow, struct slice directory)
{
    struct jetstream_extent extent = {.size = (uint32_t)directory.size};
    struct jetstream_shadow_file_part part = {directory.data, &extent};
    uint8_t head[HEAD_SIZE] = MAGIC;
    enum err err =
        directory.size > UINT32_MAX ? ERR_TOO_LARGE : jetstream_shadow_file_write(shadow, &part, 1);
    if (!err)
        err = jetstream_shadow_file_sync(shadow);
    if (err)
        return err;
    uint64_t generation = shadow->generation + 1;
    le32_put(head + 8, VERSION);
    le64_put(head + 16, generation);
    le32_put(head + 24, extent.unit);
    le32_put(head + 28, extent.size);
    le32_put(head + 32, extent.crc);
    le32_put(head + 12, crc32c(0, head + 16, HEAD_SIZE - 16));
    struct iovec parts = {.iov_base = head, .iov_len = sizeof(head)};
    err = write_all(shadow, &parts, 1, generation % HEADS * JETSTREAM_SHADOW_FILE_UNIT);
    if (!err)
        err = jetstream_shadow_file_sync(shadow);
    if (err)
        return err;
    shadow->generation = generation;
    shadow->directory = extent;
    return ERR_OK;
}

enum err jetstream_shadow_file_publish(struct jetstream_shadow_file *shadow, struct slice directory)
{
    enum err err = set_directory(shadow, directory);
    if (err)
        return err;
    memset(shadow->used, 0, (shadow->unit_count + 7) / 8);
    set(shadow->used, 0, HEADS);
    return jetstream_shadow_file_mark(shadow, &shadow->directory);
}

enum err jetstream_shadow_file_add(struct jetstream_shadow_file *shadow, struct slice directory,
                                   bool stays)
{
    struct jetstream_extent before = shadow->directory;
    enum err err = set_directory(shadow, directory);
    if (!err && !stays)
        clear(shadow->used, before.unit, units_of(before.size));
    return err;
}
