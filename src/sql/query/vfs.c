// Implements SQLite's files with the os table.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/vfs.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/base/crc32c.h"

#define PAGE QUERY_VFS_PAGE_SIZE
/* A write-ahead log has a header, and then frames that consist of a header and a page. */
#define WAL_HEADER_SIZE   32
#define FRAME_HEADER_SIZE 24
#define FRAME_SIZE        (FRAME_HEADER_SIZE + PAGE)
#define HELD_SIZE_MAX     (16 * FRAME_SIZE)
#define CHECKSUM_KNOWN    (UINT64_C(1) << 32)

struct vfs_file {
    sqlite3_file outer;
    struct os *os;
    int fd;
    bool has_checksums;
    /* SQLite verifies the frames of a write-ahead log only during recovery, and its own checksums
     * cover the reserved bytes. The checksums of those pages are therefore kept in memory. */
    bool is_wal;
    uint64_t *frames; /* with CHECKSUM_KNOWN, or 0 */
    size_t frame_count;
    /* SQLite writes each frame with two calls. Frames that commit nothing are collected here. */
    uint8_t *held;
    size_t held_size;
    sqlite3_int64 held_offset;
};

static struct vfs_file *file_of(sqlite3_file *outer)
{
    return CONTAINER_OF(outer, struct vfs_file, outer);
}

static int result_of(ssize_t result, int failure)
{
    if (result >= 0)
        return SQLITE_OK;
    if (result == -ENOSPC || result == -EDQUOT)
        return SQLITE_FULL;
    return result == -ENOMEM ? SQLITE_IOERR_NOMEM : failure;
}

static int file_close(sqlite3_file *outer)
{
    struct vfs_file *file = file_of(outer);
    sqlite3_free(file->frames);
    free(file->held); /* its transaction was rolled back */
    return result_of(file->os->ops->close(file->os, file->fd), SQLITE_IOERR_CLOSE);
}

/* The checksum includes the page's position, so that a misplaced page is noticed too. */
static uint32_t page_checksum(const void *page, int size, sqlite3_int64 offset)
{
    return crc32c((uint32_t)(offset / size), page, (size_t)size - QUERY_VFS_CHECKSUM_SIZE);
}

static int bytes_read(const struct vfs_file *file, void *data, int size, sqlite3_int64 offset)
{
    for (size_t done = 0; done < (size_t)size;) {
        ssize_t got = file->os->ops->pread(file->os, file->fd, (char *)data + done,
                                           (size_t)size - done, (uint64_t)offset + done);
        if (got < 0)
            return result_of(got, SQLITE_IOERR_READ);
        if (got == 0) {
            memset((char *)data + done, 0, (size_t)size - done);
            return SQLITE_IOERR_SHORT_READ;
        }
        done += (size_t)got;
    }
    return SQLITE_OK;
}

static int bytes_write(const struct vfs_file *file, const void *data, size_t size,
                       sqlite3_int64 offset)
{
    for (size_t done = 0; done < size;) {
        struct iovec part = {(char *)(uintptr_t)data + done, size - done};
        ssize_t put = file->os->ops->pwritev(file->os, file->fd, &part, 1, (uint64_t)offset + done);
        if (put <= 0)
            return result_of(put < 0 ? put : -EIO, SQLITE_IOERR_WRITE);
        done += (size_t)put;
    }
    return SQLITE_OK;
}

/* After an error the frames stay held, so that no commit can follow a gap. */
static int held_write(struct vfs_file *file)
{
    int result = bytes_write(file, file->held, file->held_size, file->held_offset);
    file->held_size = result == SQLITE_OK ? 0 : file->held_size;
    return result;
}

/* The header of a frame that commits has the size of the database after the number of its page. */
static int wal_write(struct vfs_file *file, const uint8_t *data, int size, sqlite3_int64 offset)
{
    bool is_next = file->held_size > 0 && offset == file->held_offset + (int64_t)file->held_size;
    bool is_header = size == FRAME_HEADER_SIZE && (offset - WAL_HEADER_SIZE) % FRAME_SIZE == 0;
    bool is_held = is_header ? be32_get(data + 4) == 0
                             : is_next && size == PAGE && file->held_size % FRAME_SIZE != 0;
    int result = is_held && is_next && file->held_size + (size_t)size <= HELD_SIZE_MAX
                     ? SQLITE_OK
                     : held_write(file);
    if (result != SQLITE_OK)
        return result;
    if (!is_held || (!file->held && !(file->held = malloc(HELD_SIZE_MAX)))) {
        free(file->held);
        file->held = NULL;
        return bytes_write(file, data, (size_t)size, offset);
    }
    file->held_offset = file->held_size > 0 ? file->held_offset : offset;
    memcpy(file->held + file->held_size, data, (size_t)size);
    file->held_size += (size_t)size;
    return SQLITE_OK;
}

/* SQLite may read any part of a page, but only the whole page can be verified. */
static int page_read(const struct vfs_file *file, void *data, int size, sqlite3_int64 offset)
{
    uint8_t buffer[PAGE], *page = size == PAGE ? data : buffer;
    sqlite3_int64 start = offset - offset % PAGE;
    if (offset + size > start + PAGE) /* a damaged header names another page size */
        return SQLITE_CORRUPT;
    int result = bytes_read(file, page, PAGE, start);
    if (page == buffer && (result == SQLITE_OK || result == SQLITE_IOERR_SHORT_READ))
        memcpy(data, buffer + (offset - start), (size_t)size);
    if (result == SQLITE_OK &&
        le32_get(page + PAGE - QUERY_VFS_CHECKSUM_SIZE) != page_checksum(page, PAGE, start))
        return SQLITE_CORRUPT;
    return result;
}

/* Whether the range of a write-ahead log is a page, or a whole frame. */
static bool is_frame(const struct vfs_file *file, int size, sqlite3_int64 offset)
{
    return file->is_wal && size >= PAGE && (offset + size - WAL_HEADER_SIZE) % FRAME_SIZE == 0;
}

/* Returns the checksum's place for the frame that ends at `end`, or NULL if out of memory. */
static uint64_t *frame_find(struct vfs_file *file, sqlite3_int64 end)
{
    size_t index = (size_t)((end - WAL_HEADER_SIZE) / FRAME_SIZE - 1), count = 2 * index + 64;
    if (index < file->frame_count)
        return &file->frames[index];
    uint64_t *frames = sqlite3_realloc64(file->frames, count * sizeof(*frames));
    if (!frames)
        return NULL;
    memset(frames + file->frame_count, 0, (count - file->frame_count) * sizeof(*frames));
    file->frames = frames;
    file->frame_count = count;
    return &frames[index];
}

static uint64_t frame_checksum(const void *data, int size)
{
    return CHECKSUM_KNOWN | crc32c(0, (const uint8_t *)data + size - PAGE, PAGE);
}

static int file_read(sqlite3_file *outer, void *data, int size, sqlite3_int64 offset)
{
    struct vfs_file *file = file_of(outer);
    /* The database's header is read before recovery, when its page may be torn. */
    if (file->has_checksums && offset + size >= PAGE)
        return page_read(file, data, size, offset);
    bool is_held =
        offset + size > file->held_offset && offset < file->held_offset + (int64_t)file->held_size;
    int result = is_held ? held_write(file) : SQLITE_OK;
    if (result == SQLITE_OK)
        result = bytes_read(file, data, size, offset);
    if (result != SQLITE_OK || !is_frame(file, size, offset))
        return result;
    uint64_t *known = frame_find(file, offset + size), found = frame_checksum(data, size);
    if (!known)
        return SQLITE_IOERR_NOMEM;
    *known = *known ? *known : found;
    return *known == found ? SQLITE_OK : SQLITE_CORRUPT;
}

static int file_write(sqlite3_file *outer, const void *data, int size, sqlite3_int64 offset)
{
    struct vfs_file *file = file_of(outer);
    /* SQLite writes a database in whole pages, and leaves their reserved bytes to the VFS. */
    if (file->has_checksums)
        le32_put((uint8_t *)(uintptr_t)data + size - QUERY_VFS_CHECKSUM_SIZE,
                 page_checksum(data, size, offset));
    if (is_frame(file, size, offset)) {
        uint64_t *known = frame_find(file, offset + size);
        if (!known)
            return SQLITE_IOERR_NOMEM;
        *known = frame_checksum(data, size);
    }
    return file->is_wal ? wal_write(file, data, size, offset)
                        : bytes_write(file, data, (size_t)size, offset);
}

static int file_truncate(sqlite3_file *outer, sqlite3_int64 size)
{
    struct vfs_file *file = file_of(outer);
    return result_of(file->os->ops->truncate(file->os, file->fd, (uint64_t)size),
                     SQLITE_IOERR_TRUNCATE);
}

static int file_sync(sqlite3_file *outer, int flags)
{
    struct vfs_file *file = file_of(outer);
    return result_of(file->os->ops->fdatasync(file->os, file->fd), SQLITE_IOERR_FSYNC);
}

static int file_size(sqlite3_file *outer, sqlite3_int64 *out)
{
    struct vfs_file *file = file_of(outer);
    struct os_stat stat = {0};
    int error = file->os->ops->fstat(file->os, file->fd, &stat);
    *out = (sqlite3_int64)stat.size_bytes;
    return result_of(error, SQLITE_IOERR_FSTAT);
}

static int file_lock(sqlite3_file *outer, int level)
{
    return SQLITE_OK;
}

static int file_is_reserved(sqlite3_file *outer, int *out)
{
    *out = 0;
    return SQLITE_OK;
}

static int file_control(sqlite3_file *outer, int operation, void *arg)
{
    return SQLITE_NOTFOUND;
}

static int file_sector(sqlite3_file *outer)
{
    return 4096;
}

static int file_traits(sqlite3_file *outer)
{
    return SQLITE_IOCAP_POWERSAFE_OVERWRITE;
}

static const sqlite3_io_methods file_methods = {
    .iVersion = 1,
    .xClose = file_close,
    .xRead = file_read,
    .xWrite = file_write,
    .xTruncate = file_truncate,
    .xSync = file_sync,
    .xFileSize = file_size,
    .xLock = file_lock,
    .xUnlock = file_lock,
    .xCheckReservedLock = file_is_reserved,
    .xFileControl = file_control,
    .xSectorSize = file_sector,
    .xDeviceCharacteristics = file_traits,
};

/* The name of a new journal must be durable before the database relies on it. */
static int parent_sync(struct os *os, const char *path)
{
    char *parent = sqlite3_mprintf("%.*s", (int)(strrchr(path, '/') - path), path);
    int fd = parent ? os->ops->open(os, parent, OS_OPEN_READ | OS_OPEN_DIRECTORY) : -ENOMEM;
    int error = fd < 0 ? fd : os->ops->fsync(os, fd);
    if (fd >= 0)
        (void)os->ops->close(os, fd);
    sqlite3_free(parent);
    return error;
}

static int vfs_open(sqlite3_vfs *vfs, const char *path, sqlite3_file *outer, int flags,
                    int *out_flags)
{
    struct os *os = vfs->pAppData;
    unsigned mode = OS_OPEN_READ | (flags & SQLITE_OPEN_READWRITE ? OS_OPEN_WRITE : 0) |
                    (flags & SQLITE_OPEN_CREATE ? OS_OPEN_CREATE : 0) |
                    (flags & SQLITE_OPEN_EXCLUSIVE ? OS_OPEN_EXCLUSIVE : 0);
    int fd = path ? os->ops->open(os, path, mode) : -EINVAL, error = MIN(fd, 0);
    if (fd >= 0 && (flags & SQLITE_OPEN_DELETEONCLOSE))
        error = os->ops->unlink(os, path);
    else if (fd >= 0 && (flags & (SQLITE_OPEN_WAL | SQLITE_OPEN_MAIN_JOURNAL)))
        error = parent_sync(os, path);
    if (fd >= 0 && error < 0)
        (void)os->ops->close(os, fd);
    *file_of(outer) = (struct vfs_file){.outer.pMethods = error < 0 ? NULL : &file_methods,
                                        .os = os,
                                        .fd = fd,
                                        .has_checksums = flags & SQLITE_OPEN_MAIN_DB,
                                        .is_wal = flags & SQLITE_OPEN_WAL};
    if (out_flags)
        *out_flags = flags;
    return result_of(error, SQLITE_CANTOPEN);
}

/* Symbolic links are not resolved: the table recognizes the data directory by its spelling. */
static int vfs_full_path(sqlite3_vfs *vfs, const char *path, int size, char *out)
{
    return snprintf(out, (size_t)size, "%s", path) < size ? SQLITE_OK : SQLITE_CANTOPEN;
}

void query_vfs_init(sqlite3_vfs *out, const sqlite3_vfs *system, struct os *os)
{
    *out = *system;
    out->szOsFile = sizeof(struct vfs_file);
    out->pAppData = os;
    out->xOpen = vfs_open;
    out->xFullPathname = vfs_full_path;
}
