// A SQLite VFS that delegates temporary files to the default VFS and limits their total size.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/sort.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/base/text.h"
#include "sql/query/meter.h"
#include "sql/query/vfs.h"
#include "store/crypt/crypt.h"

#define NAME_SIZE_MAX 32
#define RECHECK_SIZE  ((uint64_t)16 << 20)

/* A temporary file, followed in memory by the default VFS's file. */
struct sort_file {
    sqlite3_file outer;
    struct query_sort *sort;
    uint64_t size;
    char *path;
    sqlite3_file inner;
};

static struct sort_file *file_of(sqlite3_file *outer)
{
    return CONTAINER_OF(outer, struct sort_file, outer);
}

/* --- a file ----------------------------------------------------------------------------------- */

static int file_close(sqlite3_file *outer)
{
    struct sort_file *file = file_of(outer);
    int result = file->inner.pMethods->xClose(&file->inner);
    atomic_fetch_sub(&file->sort->size, file->size);
    free(file->path);
    return result;
}

static int file_read(sqlite3_file *outer, void *data, int size, sqlite3_int64 offset)
{
    sqlite3_file *inner = &file_of(outer)->inner;
    if (!query_meter_check_current())
        return SQLITE_IOERR_READ;
    return inner->pMethods->xRead(inner, data, size, offset);
}

/* Returns the current limit for the total size of all files. */
static uint64_t size_max(const struct query_sort *sort)
{
    struct os_space space;
    uint64_t used = atomic_load(&sort->size);
    if (sort->os->ops->space(sort->os, sort->directory, &space) != 0 ||
        space.free_bytes == OS_SPACE_UNKNOWN)
        return QUERY_SORT_SIZE_MAX;
    return MIN(QUERY_SORT_SIZE_MAX, (space.free_bytes + used) / QUERY_SORT_FREE_SHARE);
}

static int file_write(sqlite3_file *outer, const void *data, int size, sqlite3_int64 offset)
{
    struct sort_file *file = file_of(outer);
    uint64_t end = (uint64_t)offset + (uint64_t)size;
    if (end > file->size) {
        uint64_t more = end - file->size;
        uint64_t all = atomic_fetch_add(&file->sort->size, more) + more;
        /* Check the free disk space periodically. */
        if (all / RECHECK_SIZE != (all - more) / RECHECK_SIZE || file->size == 0)
            atomic_store(&file->sort->size_max, size_max(file->sort));
        if (all > atomic_load(&file->sort->size_max)) {
            atomic_fetch_sub(&file->sort->size, more);
            return SQLITE_FULL;
        }
        file->size = end;
    }
    return file->inner.pMethods->xWrite(&file->inner, data, size, offset);
}

static int file_truncate(sqlite3_file *outer, sqlite3_int64 size)
{
    struct sort_file *file = file_of(outer);
    uint64_t now = MIN(file->size, (uint64_t)size);
    atomic_fetch_sub(&file->sort->size, file->size - now);
    file->size = now;
    return file->inner.pMethods->xTruncate(&file->inner, size);
}

static int file_sync(sqlite3_file *outer, int flags)
{
    return SQLITE_OK; /* the file is not needed after a crash */
}

static int file_size(sqlite3_file *outer, sqlite3_int64 *out)
{
    sqlite3_file *inner = &file_of(outer)->inner;
    return inner->pMethods->xFileSize(inner, out);
}

static int file_lock(sqlite3_file *outer, int level)
{
    return SQLITE_OK; /* only one connection uses the file */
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
    return 0;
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

/* --- the directory ---------------------------------------------------------------------------- */

/* SQLite expects URI parameters after the path; two extra NUL bytes mark an empty list. */
static char *path_new(struct query_sort *sort)
{
    size_t size = strlen(sort->directory) + NAME_SIZE_MAX;
    char *path = calloc(1, size + 2);
    if (path)
        (void)snprintf(path, size, "%s/%llu", sort->directory,
                       (unsigned long long)atomic_fetch_add(&sort->number, 1));
    return path;
}

static int sort_file_open(sqlite3_vfs *vfs, const char *name, sqlite3_file *outer, int flags,
                          int *out_flags)
{
    struct query_sort *sort = vfs->pAppData;
    struct sort_file *file = file_of(outer);
    if (name) /* the state file of a continuous query */
        return sort->own.xOpen(&sort->own, name, outer, flags, out_flags);
    *file = (struct sort_file){.sort = sort};
    if (!sort->directory)
        return SQLITE_CANTOPEN;
    file->path = path_new(sort);
    if (!file->path)
        return SQLITE_NOMEM;
    /* SQLite unlinks the file immediately; its space is freed when it is closed. */
    int result = sort->base->xOpen(sort->base, file->path, &file->inner, flags, out_flags);
    if (result)
        free(file->path);
    else
        outer->pMethods = &file_methods;
    return result;
}

int query_sort_create(struct query_sort *sort)
{
    const unsigned mode = OS_OPEN_READ | OS_OPEN_WRITE | OS_OPEN_CREATE | OS_OPEN_EXCLUSIVE;
    if (!sort->directory)
        return -ENOENT;
    char *path = path_new(sort);
    int fd = path ? sort->os->ops->open(sort->os, path, mode) : -ENOMEM;
    if (fd >= 0) /* after a failure, the next start removes it */
        (void)sort->os->ops->unlink(sort->os, path);
    free(path);
    return fd;
}

bool query_sort_reserve(struct query_sort *sort, uint64_t size)
{
    uint64_t limit = size_max(sort) / 2;
    if (atomic_fetch_add(&sort->size, size) + size <= limit)
        return true;
    query_sort_release(sort, size);
    return false;
}

void query_sort_release(struct query_sort *sort, uint64_t size)
{
    atomic_fetch_sub(&sort->size, size);
}

static void remove_left(void *arg, const char *name, bool is_directory)
{
    const struct query_sort *sort = arg;
    struct text path;
    text_init(&path);
    text_add_format(&path, "%s/%s", sort->directory, name);
    if (!path.failed && !is_directory)
        (void)sort->os->ops->unlink(sort->os, path.data);
    text_deinit(&path);
}

enum err query_sort_open(struct query_sort *sort, struct os *os, const char *data_dir)
{
    struct text directory;
    *sort = (struct query_sort){.os = os, .base = sqlite3_vfs_find(NULL)};
    if (!sort->base)
        return ERR_NO_MEMORY;
    query_vfs_init(&sort->own, sort->base, os);
    if (store_crypt_is_on(os))
        sort->base = &sort->own;
    text_init(&directory);
    if (data_dir)
        text_add_format(&directory, "%s/queries", data_dir);
    if (directory.failed)
        return ERR_NO_MEMORY;
    if (directory.data && os->ops->mkdir(os, directory.data) == 0) {
        sort->directory = directory.data;
        (void)os->ops->list(os, sort->directory, remove_left, sort);
    } else {
        text_deinit(&directory);
    }
    sort->vfs = *sort->base;
    sort->vfs.szOsFile = (int)sizeof(struct sort_file) + sort->base->szOsFile;
    sort->vfs.pNext = NULL;
    sort->vfs.zName = "leat";
    sort->vfs.pAppData = sort;
    sort->vfs.xOpen = sort_file_open;
    return sqlite3_vfs_register(&sort->vfs, 0) ? ERR_NO_MEMORY : ERR_OK;
}

void query_sort_close(struct query_sort *sort)
{
    if (sort->vfs.xOpen)
        (void)sqlite3_vfs_unregister(&sort->vfs);
    free(sort->directory);
    sort->directory = NULL;
}
