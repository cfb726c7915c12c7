// Reads, replaces and removes the files of the resolver's directory.
// SPDX-License-Identifier: Apache-2.0
#include "nats/resolver/resolver_dir.h"

#include <errno.h>

#include "lib/security/jwt.h"
#include "store/disk/replace_file.h"
#include "store/disk/sync_dir.h"

#define CHUNK_SIZE 8192

static enum err err_of(ssize_t result)
{
    return result < 0 ? err_from_errno((int)-result) : ERR_OK;
}

static struct text path_of(const struct nats_resolver_dir *dir, struct slice name,
                           const char *suffix)
{
    struct text path = {0};
    text_add_format(&path, "%s/%.*s%s", dir->path, (int)name.size, (const char *)name.data, suffix);
    return path;
}

static enum err create_one(struct os *os, const char *path)
{
    struct os_stat found;
    struct text parent = {0};
    if (os->ops->stat(os, path, &found) != -ENOENT)
        return ERR_OK;
    text_add_format(&parent, "%s/..", path);
    enum err err = parent.failed ? ERR_NO_MEMORY : err_of(os->ops->mkdir(os, path));
    if (!err)
        err = err_of(sync_dir(os, parent.data));
    text_deinit(&parent);
    return err;
}

enum err nats_resolver_dir_create(const struct nats_resolver_dir *dir)
{
    struct text path = path_of(dir, SLICE_LITERAL(""), "");
    enum err err = path.failed ? ERR_NO_MEMORY : ERR_OK;
    for (size_t i = 1; !err && i < path.size; i++) {
        if (path.data[i] != '/')
            continue;
        path.data[i] = 0;
        err = create_one(dir->os, path.data);
        path.data[i] = '/';
    }
    text_deinit(&path);
    return err;
}

enum err nats_resolver_dir_write(const struct nats_resolver_dir *dir, struct slice name,
                                 const char *suffix, struct slice token)
{
    struct text path = path_of(dir, name, suffix);
    struct text temporary = path_of(dir, slice_text(dir->writer), ".new");
    enum err err = path.failed || temporary.failed
                       ? ERR_NO_MEMORY
                       : replace_file(dir->os, path.data, temporary.data, token);
    text_deinit(&path);
    text_deinit(&temporary);
    return err;
}

enum err nats_resolver_dir_read(const struct nats_resolver_dir *dir, struct slice name,
                                const char *suffix, struct text *out)
{
    struct os *os = dir->os;
    struct text path = path_of(dir, name, suffix);
    uint8_t chunk[CHUNK_SIZE];
    int fd = path.failed ? -ENOMEM : os->ops->open(os, path.data, OS_OPEN_READ);
    text_deinit(&path);
    if (fd < 0)
        return err_of(fd);
    ssize_t size = 1;
    for (size_t done = 0; size > 0 && done <= SECURITY_JWT_SIZE_MAX; done += (size_t)size) {
        size = os->ops->pread(os, fd, chunk, sizeof(chunk), done);
        if (size > 0)
            text_add(out, slice_make(chunk, (size_t)size));
    }
    (void)os->ops->close(os, fd);
    return size > 0 ? ERR_TOO_LARGE : out->failed ? ERR_NO_MEMORY : err_of(size);
}

enum err nats_resolver_dir_remove(const struct nats_resolver_dir *dir, struct slice key,
                                  bool keeps_copy)
{
    struct os *os = dir->os;
    struct text path = path_of(dir, key, NATS_RESOLVER_DIR_ACCOUNT);
    struct text copy = path_of(dir, key, NATS_RESOLVER_DIR_ACCOUNT ".deleted");
    int result = -ENOMEM;
    if (!path.failed && !copy.failed)
        result =
            keeps_copy ? os->ops->rename(os, path.data, copy.data) : os->ops->unlink(os, path.data);
    text_deinit(&path);
    text_deinit(&copy);
    return result == -ENOENT ? ERR_OK : err_of(result);
}

static void add_id(void *arg, const char *name, bool is_directory)
{
    if (!is_directory && strlen(name) > SECURITY_NKEY_TEXT_SIZE &&
        strcmp(name + SECURITY_NKEY_TEXT_SIZE, NATS_RESOLVER_DIR_DELETION) == 0)
        text_add(arg, slice_make(name, SECURITY_NKEY_TEXT_SIZE));
}

enum err nats_resolver_dir_list_deletions(const struct nats_resolver_dir *dir, struct text *out)
{
    enum err err = err_of(dir->os->ops->list(dir->os, dir->path, add_id, out));
    return !err && out->failed ? ERR_NO_MEMORY : err;
}
