// Writes a temporary file, syncs it, renames it and syncs its directory.
// SPDX-License-Identifier: Apache-2.0
#include "store/disk/replace_file.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>

#include "lib/os/entry.h"
#include "store/disk/sync_dir.h"
#include "store/disk/write_all.h"

static enum err err_of(int result)
{
    return result < 0 ? err_from_errno(-result) : ERR_OK;
}

/* A file from an earlier attempt is not reused, because its owner and mode would stay. */
static int create(struct os *os, const char *path, unsigned flags)
{
    flags |= OS_OPEN_WRITE | OS_OPEN_CREATE | OS_OPEN_EXCLUSIVE;
    int fd = os->ops->open(os, path, flags);
    if (fd != -EEXIST)
        return fd;
    int error = os->ops->unlink(os, path);
    return error < 0 ? error : os->ops->open(os, path, flags);
}

static enum err replace(struct os *os, const char *path, const char *temporary, struct slice bytes,
                        unsigned flags)
{
    char dir[PATH_MAX];
    struct iovec part = {(void *)(uintptr_t)bytes.data, bytes.size};
    bool fits = (size_t)snprintf(dir, sizeof(dir), "%s", path) < sizeof(dir);
    int fd = fits ? create(os, temporary, flags) : -ENAMETOOLONG;
    if (fd < 0)
        return err_of(fd);
    enum err err = write_all(os, fd, &part, 1, 0);
    if (!err)
        err = err_of(os->ops->fsync(os, fd));
    (void)os->ops->close(os, fd);
    if (!err)
        err = err_of(os->ops->rename(os, temporary, path));
    if (err)
        (void)os->ops->unlink(os, temporary);
    return err ? err : err_of(sync_dir(os, dirname(dir)));
}

enum err replace_file(struct os *os, const char *path, const char *temporary, struct slice bytes)
{
    return replace(os, path, temporary, bytes, 0);
}

enum err replace_file_private(struct os *os, const char *path, const char *temporary,
                              struct slice bytes)
{
    return replace(os, path, temporary, bytes, OS_OPEN_PRIVATE);
}
