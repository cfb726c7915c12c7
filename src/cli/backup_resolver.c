// Adds the account JWTs of a full or cache resolver to a backup.
// SPDX-License-Identifier: Apache-2.0
//
// Without them, no user of a restored server could log in. The resolver's directory can be
// anywhere, so the server keeps its path in a file of the data directory. Its files are replaced
// atomically and may be on another file system, so they are read directly, without hard links.
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/backup.h"
#include "lib/base/data_resolver.h"

/* Returns the path without symbolic links and with a final slash, or NULL with errno. */
static const char *resolved(struct cli *cli, const char *path)
{
    char *whole = realpath(path, NULL);
    const char *copy = whole ? cli_words(cli, "%s%s", whole, whole[1] ? "/" : "") : NULL;
    if (whole)
        free(whole);
    return copy;
}

static bool is_listed(const struct cli_backup_source *source, const char *path)
{
    for (size_t i = 0; i < source->count; i++)
        if (source->items[i].is_directory && strcmp(source->items[i].path, path) == 0)
            return true;
    return false;
}

/* Adds each directory on the way to `place`, with the attributes of the resolver's. */
static void dirs_add(struct cli *cli, struct cli_backup_source *source, const char *place,
                     const struct stat *stat)
{
    for (const char *end = place; (end = strchr(end, '/')); end++) {
        const char *path = cli_string(cli, slice_make(place, (size_t)(end - place)));
        if (!is_listed(source, path))
            cli_backup_source_item(cli, source, path, stat);
    }
}

/* nats/resolver/resolver_dir.h describes these files. */
static bool is_of_resolver(const char *name)
{
    const char *suffix = strchr(name, '.');
    return suffix && (strcmp(suffix, ".jwt") == 0 || strcmp(suffix, ".jwt.deleted") == 0 ||
                      strcmp(suffix, ".deletion") == 0);
}

/* Returns 0 or an errno value. */
static int files_add(struct cli *cli, struct cli_backup_source *source, const char *from,
                     const char *place)
{
    struct stat stat;
    DIR *dir = opendir(from);
    if (!dir)
        return errno;
    int error = fstat(dirfd(dir), &stat) == 0 ? 0 : errno;
    if (!error)
        dirs_add(cli, source, place, &stat);
    while (!error) {
        errno = 0;
        const struct dirent *entry = readdir(dir);
        if (!entry) {
            error = errno;
            break;
        }
        if (!is_of_resolver(entry->d_name))
            continue;
        if (fstatat(dirfd(dir), entry->d_name, &stat, 0) != 0)
            error = errno;
        else if (S_ISREG(stat.st_mode))
            cli_backup_source_item(cli, source, cli_words(cli, "%s%s", place, entry->d_name), &stat)
                ->from = cli_words(cli, "%s%s", from, entry->d_name);
    }
    closedir(dir);
    return error;
}

/* Returns 0 or an errno value. A missing directory has no JWTs. */
static int directory_add(struct cli *cli, struct cli_backup_source *source, const char *path)
{
    const char *data = resolved(cli, source->data);
    const char *from = data ? resolved(cli, path) : NULL;
    if (!from)
        return data && errno == ENOENT ? 0 : errno;
    if (strncmp(from, data, strlen(data)) != 0) {
        source->resolver = from;
        return files_add(cli, source, from, DATA_RESOLVER_COPY "/");
    }
    /* All files in the data directory of a stopped server are listed already. */
    return source->server_fd < 0 ? 0 : files_add(cli, source, from, from + strlen(data));
}

enum cli_exit cli_backup_resolver_add(struct cli *cli, struct cli_backup_source *source)
{
    char path[PATH_MAX] = "";
    int fd = openat(source->fd, DATA_RESOLVER_FILE, O_RDONLY | O_CLOEXEC);
    if (fd < 0 && errno == ENOENT)
        return CLI_OK;
    int error = fd < 0 || read(fd, path, sizeof(path) - 1) < 0 ? errno : 0;
    if (fd >= 0)
        close(fd);
    if (!error && !path[0])
        error = ENODATA;
    error = error ? error : directory_add(cli, source, path);
    return error ? cli_fail(cli, CLI_FAILED, NULL,
                            "cannot read the JWTs in the directory that %s/%s names: %s",
                            source->data, DATA_RESOLVER_FILE, strerror(error))
                 : CLI_OK;
}
