// Writes pieces to free space, then the directory, then the header that points to it.
// SPDX-License-Identifier: Apache-2.0
//
// The file consists of units of 4,096 bytes; numbers are little-endian. Units 0 and 1 each hold a
// header. Generation n is written to unit n % 2, and the newest valid header wins:
//    0 magic "LEATSHLF"    8 version u32    12 CRC-32C u32 of bytes 16 to 39
//   16 generation u64     24 unit u32, size u32 and CRC-32C u32 of the directory    36 0 u32
// The directory and each piece start at any unit boundary and are padded with zeros to a whole
// unit. ledger.c defines the directory's contents.
#include "jetstream/shelf.h"

#include <errno.h>
#include <stdlib.h>

#include "base/crc32c.h"
#include "base/endian.h"

#define MAGIC     "LEATSHLF"
#define VERSION   1
#define HEADS     2
#define HEAD_SIZE 40
#define BATCH     256   /* maximum pieces per write */
#define SPARE     16384 /* truncate only when this many units at the end are free */
#define UNITS_MAX ((size_t)UINT32_MAX / 2)

static const uint8_t zeros[JETSTREAM_SHELF_UNIT];

/* --- space allocation ------------------------------------------------------------------------- */

static size_t units_of(size_t size)
{
    return (size + JETSTREAM_SHELF_UNIT - 1) / JETSTREAM_SHELF_UNIT;
}

static bool is_used(const struct jetstream_shelf *shelf, size_t unit)
{
    uint8_t kept = unit / 8 < shelf->kept_size ? shelf->kept[unit / 8] : 0;
    return (shelf->used[unit / 8] | kept) >> unit % 8 & 1;
}

static bool reserve(struct jetstream_shelf *shelf, size_t count)
{
    size_t before = (shelf->unit_count + 7) / 8;
    size_t after = (count + 7) / 8;
    if (count > UNITS_MAX)
        return false;
    if (after > before) {
        uint8_t *used = realloc(shelf->used, after);
        if (!used)
            return false;
        memset(used + before, 0, after - before);
        shelf->used = used;
    }
    shelf->unit_count = MAX(shelf->unit_count, count);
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

enum err jetstream_shelf_mark(struct jetstream_shelf *shelf, const struct jetstream_copy *copy)
{
    size_t count = units_of(copy->size);
    if (!reserve(shelf, copy->unit + count))
        return ERR_NO_MEMORY;
    set(shelf->used, copy->unit, count);
    return ERR_OK;
}

/* Allocates the first `count` free units from *cursor on and advances it. Returns 0 if out of
 * memory. */
static size_t take_units(struct jetstream_shelf *shelf, size_t count, size_t *cursor)
{
    size_t first = *cursor;
    for (size_t unit = first; unit < shelf->unit_count && unit - first < count; unit++)
        if (is_used(shelf, unit))
            first = unit + 1;
    if (!reserve(shelf, first + count))
        return 0;
    set(shelf->used, first, count);
    *cursor = first + count;
    return first;
}

/* --- file I/O --------------------------------------------------------------------------------- */

static enum err write_all(const struct jetstream_shelf *shelf, struct iovec *parts, int count,
                          uint64_t offset)
{
    while (count > 0) {
        ssize_t done = shelf->os->ops->pwritev(shelf->os, shelf->fd, parts, count, offset);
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

static bool read_all(const struct jetstream_shelf *shelf, uint8_t *out, size_t size,
                     uint64_t offset)
{
    for (size_t done = 0; done < size;) {
        ssize_t got =
            shelf->os->ops->pread(shelf->os, shelf->fd, out + done, size - done, offset + done);
        if (got <= 0 && got != -EINTR)
            return false;
        done += got > 0 ? (size_t)got : 0;
    }
    return true;
}

static enum err sync_file(const struct jetstream_shelf *shelf)
{
    int error = shelf->os->ops->fdatasync(shelf->os, shelf->fd);
    return error < 0 ? err_from_errno(-error) : ERR_OK;
}

struct slice jetstream_shelf_read(const struct jetstream_shelf *shelf,
                                  const struct jetstream_copy *copy)
{
    uint8_t *bytes = copy->unit >= HEADS && copy->size > 0 ? malloc(copy->size) : NULL;
    if (bytes && read_all(shelf, bytes, copy->size, (uint64_t)copy->unit * JETSTREAM_SHELF_UNIT) &&
        crc32c(0, bytes, copy->size) == copy->crc)
        return slice_make(bytes, copy->size);
    free(bytes);
    return SLICE_NULL;
}

bool jetstream_shelf_check(const struct jetstream_shelf *shelf, const struct jetstream_copy *copy)
{
    struct slice piece = jetstream_shelf_read(shelf, copy);
    free((void *)(uintptr_t)piece.data);
    return piece.data != NULL;
}

void *jetstream_shelf_map(struct jetstream_shelf *shelf, size_t *out_size)
{
    struct os_stat stat;
    size_t size = (shelf->unit_count + 7) / 8;
    if (shelf->os->ops->fstat(shelf->os, shelf->fd, &stat) < 0 || stat.size_bytes == 0)
        return NULL;
    uint8_t *kept = malloc(size);
    void *mapped = kept ? os_map(shelf->os, shelf->fd, (size_t)stat.size_bytes) : NULL;
    if (!mapped) {
        free(kept);
        return NULL;
    }
    free(shelf->kept);
    shelf->kept = memcpy(kept, shelf->used, size);
    shelf->kept_size = size;
    *out_size = (size_t)stat.size_bytes;
    return mapped;
}

/* --- headers ---------------------------------------------------------------------------------- */

static void take_head(struct jetstream_shelf *shelf, size_t unit)
{
    uint8_t head[HEAD_SIZE];
    if (!read_all(shelf, head, sizeof(head), unit * JETSTREAM_SHELF_UNIT) ||
        memcmp(head, MAGIC, 8) != 0 || le32_get(head + 8) != VERSION ||
        le32_get(head + 12) != crc32c(0, head + 16, HEAD_SIZE - 16))
        return;
    uint64_t generation = le64_get(head + 16);
    if (generation <= shelf->generation)
        return;
    shelf->generation = generation;
    shelf->directory =
        (struct jetstream_copy){le32_get(head + 24), le32_get(head + 28), le32_get(head + 32)};
}

enum err jetstream_shelf_open(struct jetstream_shelf *shelf, struct os *os, const char *path,
                              struct slice *out_directory)
{
    int fd = os->ops->open(os, path, OS_OPEN_READ | OS_OPEN_WRITE | OS_OPEN_CREATE);
    *out_directory = SLICE_NULL;
    *shelf = (struct jetstream_shelf){.os = os, .fd = fd};
    if (fd < 0)
        return err_from_errno(-fd);
    if (!reserve(shelf, HEADS)) {
        jetstream_shelf_close(shelf);
        return ERR_NO_MEMORY;
    }
    set(shelf->used, 0, HEADS);
    for (size_t unit = 0; unit < HEADS; unit++)
        take_head(shelf, unit);
    if (shelf->directory.unit > 0)
        *out_directory = jetstream_shelf_read(shelf, &shelf->directory);
    if (out_directory->data && jetstream_shelf_mark(shelf, &shelf->directory) != ERR_OK) {
        free((void *)(uintptr_t)out_directory->data);
        jetstream_shelf_close(shelf);
        return ERR_NO_MEMORY;
    }
    return ERR_OK;
}

void jetstream_shelf_close(struct jetstream_shelf *shelf)
{
    if (shelf->fd >= 0)
        (void)shelf->os->ops->close(shelf->os, shelf->fd);
    free(shelf->used);
    free(shelf->kept);
    *shelf = (struct jetstream_shelf){.os = shelf->os, .fd = -1};
}

/* --- writing ---------------------------------------------------------------------------------- */

/* Truncates unused space at the end of the file. */
static void shorten(struct jetstream_shelf *shelf)
{
    size_t count = shelf->unit_count;
    while (count > HEADS && !is_used(shelf, count - 1))
        count--;
    if (shelf->unit_count - count < SPARE ||
        shelf->os->ops->truncate(shelf->os, shelf->fd, count * JETSTREAM_SHELF_UNIT) < 0)
        return;
    shelf->unit_count = count;
}

/* Adjacent pieces are written with one call. */
struct batch {
    struct iovec parts[BATCH * 2];
    int count;
    size_t first;
    size_t end;
};

static enum err write_batch(const struct jetstream_shelf *shelf, struct batch *batch)
{
    enum err err =
        write_all(shelf, batch->parts, batch->count, (uint64_t)batch->first * JETSTREAM_SHELF_UNIT);
    batch->count = 0;
    return err;
}

static void add(struct batch *batch, const void *memory, size_t size)
{
    if (size > 0)
        batch->parts[batch->count++] =
            (struct iovec){.iov_base = (void *)(uintptr_t)memory, .iov_len = size};
}

enum err jetstream_shelf_write(struct jetstream_shelf *shelf,
                               const struct jetstream_shelf_part *parts, size_t count)
{
    size_t cursors[2] = {HEADS, HEADS}; /* for multi-unit and single-unit pieces */
    struct batch batch = {.count = 0};
    enum err err = ERR_OK;
    shorten(shelf);
    for (size_t i = 0; i < count && !err; i++) {
        struct jetstream_copy *copy = parts[i].copy;
        size_t units = units_of(copy->size);
        size_t first = take_units(shelf, units, &cursors[units == 1]);
        if (first == 0)
            return ERR_NO_MEMORY;
        copy->crc = crc32c(0, parts[i].memory, copy->size);
        copy->unit = (uint32_t)first;
        if (batch.count > 0 && (first != batch.end || batch.count + 2 > BATCH * 2))
            err = write_batch(shelf, &batch);
        if (batch.count == 0)
            batch.first = first;
        batch.end = first + units;
        add(&batch, parts[i].memory, copy->size);
        add(&batch, zeros, units * JETSTREAM_SHELF_UNIT - copy->size);
    }
    return err ? err : write_batch(shelf, &batch);
}

/* Writes the directory and commits it by writing a new header. */
static enum err set_directory(struct jetstream_shelf *shelf, struct slice directory)
{
    struct jetstream_copy copy = {.size = (uint32_t)directory.size};
    struct jetstream_shelf_part part = {directory.data, &copy};
    uint8_t head[HEAD_SIZE] = MAGIC;
    enum err err =
        directory.size > UINT32_MAX ? ERR_TOO_LARGE : jetstream_shelf_write(shelf, &part, 1);
    if (!err)
        err = sync_file(shelf);
    if (err)
        return err;
    uint64_t generation = shelf->generation + 1;
    le32_put(head + 8, VERSION);
    le64_put(head + 16, generation);
    le32_put(head + 24, copy.unit);
    le32_put(head + 28, copy.size);
    le32_put(head + 32, copy.crc);
    le32_put(head + 12, crc32c(0, head + 16, HEAD_SIZE - 16));
    struct iovec parts = {.iov_base = head, .iov_len = sizeof(head)};
    err = write_all(shelf, &parts, 1, generation % HEADS * JETSTREAM_SHELF_UNIT);
    if (!err)
        err = sync_file(shelf);
    if (err)
        return err;
    shelf->generation = generation;
    shelf->directory = copy;
    return ERR_OK;
}

enum err jetstream_shelf_publish(struct jetstream_shelf *shelf, struct slice directory)
{
    enum err err = set_directory(shelf, directory);
    if (err)
        return err;
    memset(shelf->used, 0, (shelf->unit_count + 7) / 8);
    set(shelf->used, 0, HEADS);
    return jetstream_shelf_mark(shelf, &shelf->directory);
}

enum err jetstream_shelf_add(struct jetstream_shelf *shelf, struct slice directory, bool stays)
{
    struct jetstream_copy before = shelf->directory;
    enum err err = set_directory(shelf, directory);
    if (!err && !stays)
        clear(shelf->used, before.unit, units_of(before.size));
    return err;
}
