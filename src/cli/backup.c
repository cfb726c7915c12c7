// leat backup: copies a server's data directory while the server keeps running.
// SPDX-License-Identifier: Apache-2.0
//
// The files are copied into the subdirectory incomplete-backup of DIR. When the copy is complete,
// its contents are moved up into DIR.
#include "cli/backup.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "cli/term/doc.h"
#include "cli/term/stamp.h"
#include "lib/base/data_format.h"
#include "lib/base/data_resolver.h"

static enum cli_exit fail_target(struct cli *cli, const struct cli_backup_target *target, int error)
{
    return cli_fail(cli, error == EACCES || error == EPERM ? CLI_DENIED : CLI_FAILED, NULL,
                    "cannot write to %s: %s", target->path, strerror(error));
}

/* Returns true if directory fd is the directory data_fd or is below it. */
static bool is_inside(int fd, int data_fd)
{
    struct stat data, here, above;
    int at = openat(fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool is_in = false;
    while (at >= 0 && fstat(data_fd, &data) == 0 && fstat(at, &here) == 0) {
        is_in = here.st_dev == data.st_dev && here.st_ino == data.st_ino;
        int up = is_in ? -1 : openat(at, "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        bool is_root = up >= 0 && fstat(up, &above) == 0 && above.st_dev == here.st_dev &&
                       above.st_ino == here.st_ino;
        close(at);
        at = up;
        if (is_root)
            break;
    }
    if (at >= 0)
        close(at);
    return is_in;
}

static enum cli_exit empty_check(struct cli *cli, const struct cli_backup_target *target)
{
    int again = openat(target->fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *dir = again < 0 ? NULL : fdopendir(again);
    if (!dir)
        return fail_target(cli, target, errno);
    const char *found = NULL;
    const struct dirent *entry;
    while ((entry = readdir(dir))) {
        bool is_passed = strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0 ||
                         strcmp(entry->d_name, "lost+found") == 0;
        if (!is_passed)
            found = cli_string(cli, slice_text(entry->d_name));
    }
    closedir(dir);
    if (found && strcmp(found, CLI_BACKUP_INCOMPLETE) == 0)
        return cli_fail(cli, CLI_USAGE, "remove it, or choose another directory",
                        "%s contains an incomplete backup", target->path);
    if (found)
        return cli_fail(cli, CLI_USAGE, "choose an empty or new directory",
                        "%s is not empty: it contains %s", target->path, found);
    return CLI_OK;
}

enum cli_exit cli_backup_target_open(struct cli *cli, struct cli_backup_target *target,
                                     const char *path)
{
    target->path = path;
    target->fd = target->inner_fd = -1;
    target->is_created = mkdir(target->path, 0750) == 0;
    if (!target->is_created && errno == ENOENT)
        return cli_fail(cli, CLI_NOT_FOUND, NULL, "the parent directory of %s does not exist",
                        target->path);
    if (!target->is_created && errno != EEXIST)
        return fail_target(cli, target, errno);
    target->fd = open(target->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (target->fd < 0 && errno == ENOTDIR)
        return cli_fail(cli, CLI_USAGE, NULL, "%s is a file, not a directory", target->path);
    if (target->fd < 0)
        return fail_target(cli, target, errno);
    return target->is_created ? CLI_OK : empty_check(cli, target);
}

enum cli_exit cli_backup_target_begin(struct cli *cli, struct cli_backup_target *target)
{
    if (mkdirat(target->fd, CLI_BACKUP_INCOMPLETE, 0750) != 0)
        return fail_target(cli, target, errno);
    target->inner_fd =
        openat(target->fd, CLI_BACKUP_INCOMPLETE, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return target->inner_fd < 0 ? fail_target(cli, target, errno) : CLI_OK;
}

void cli_backup_target_close(struct cli_backup_target *target, bool undoes)
{
    if (undoes && target->inner_fd >= 0)
        (void)unlinkat(target->fd, CLI_BACKUP_INCOMPLETE, AT_REMOVEDIR);
    if (undoes && target->is_created)
        (void)rmdir(target->path);
    if (target->inner_fd >= 0)
        close(target->inner_fd);
    if (target->fd >= 0)
        close(target->fd);
}

static const char *format_size(struct cli *cli, uint64_t size)
{
    struct text words;
    text_init(&words);
    cli_stamp_add_size(&words, (int64_t)size);
    const char *copy = cli_string(cli, text_slice(&words));
    text_deinit(&words);
    return copy;
}

/* Checks the free space. On the same file system the copy may share blocks with the source, which
 * only an attempt can detect. */
static enum cli_exit space_check(struct cli *cli, const struct cli_backup_source *source,
                                 const struct cli_backup_target *target)
{
    struct statvfs space;
    struct stat from, to;
    if (fstatvfs(target->fd, &space) != 0 || fstat(source->fd, &from) != 0 ||
        fstat(target->fd, &to) != 0)
        return fail_target(cli, target, errno);
    uint64_t free_bytes = (uint64_t)space.f_bavail * space.f_frsize;
    bool may_share = from.st_dev == to.st_dev && cli_backup_can_reflink(source, target->fd);
    if (free_bytes >= source->bytes_stored || may_share)
        return CLI_OK;
    return cli_fail(cli, CLI_FAILED, NULL, "not enough space in %s: %s free, %s to copy",
                    target->path, format_size(cli, free_bytes),
                    format_size(cli, source->bytes_stored));
}

/* --- completion --- */

enum cli_exit cli_backup_target_finish(struct cli *cli, const struct cli_backup_target *target)
{
    int again = openat(target->inner_fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *dir = again < 0 ? NULL : fdopendir(again);
    if (!dir)
        return fail_target(cli, target, errno);
    const struct dirent *entry;
    int error = 0;
    while (!error && (entry = readdir(dir))) {
        bool is_self = strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0;
        if (!is_self && renameat(target->inner_fd, entry->d_name, target->fd, entry->d_name) != 0)
            error = errno;
    }
    closedir(dir);
    if (!error && fsync(target->fd) != 0)
        error = errno;
    if (!error && unlinkat(target->fd, CLI_BACKUP_INCOMPLETE, AT_REMOVEDIR) != 0)
        error = errno;
    if (!error && fsync(target->fd) != 0)
        error = errno;
    /* Sync the parent, which holds the entry of the target directory. If the parent cannot be
     * opened, the target is assumed to have existed before this command. */
    int parent = openat(target->fd, "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (!error && parent >= 0 && fsync(parent) != 0)
        error = errno;
    if (parent >= 0)
        close(parent);
    return error ? fail_target(cli, target, error) : CLI_OK;
}

const char *cli_backup_quote(struct cli *cli, const char *path)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
                                "/._-+,:@%";
    struct text word;
    if (path[strspn(path, plain)] == '\0')
        return path;
    text_init(&word);
    text_add_text(&word, "'");
    for (; *path; path++) {
        if (*path == '\'')
            text_add_text(&word, "'\\''");
        else
            text_add(&word, slice_make(path, 1));
    }
    text_add_text(&word, "'");
    const char *copy = cli_string(cli, text_slice(&word));
    text_deinit(&word);
    return copy;
}

static enum cli_exit print_result(struct cli *cli, const struct cli_backup_source *source,
                                  const struct cli_backup_target *target, int64_t began_ms)
{
    char *whole = realpath(target->path, NULL);
    struct cli_doc *doc = cli_doc_record(cli);
    const char *path = cli_string(cli, slice_text(whole ? whole : target->path));
    free(whole);
    cli_doc_add_text(cli, doc, "backup", slice_text(path));
    cli_doc_add_text(cli, doc, "of", slice_text(source->data));
    cli_doc_add(cli, doc, "server_ran", CLI_DOC_BOOL, source->server_fd >= 0);
    cli_doc_add(cli, doc, "time", CLI_DOC_TIME, began_ms);
    cli_doc_add(cli, doc, "files", CLI_DOC_NUMBER, (int64_t)source->file_count);
    cli_doc_add(cli, doc, "size_bytes", CLI_DOC_BYTES, (int64_t)source->bytes);
    cli_doc_add(cli, doc, "took_ms", CLI_DOC_DURATION, cli_now_ms() - began_ms);
    const char *restore = cli_words(cli, "leatd --data %s", cli_backup_quote(cli, path));
    if (faccessat(source->fd, DATA_MEMBER_FILE, F_OK, 0) == 0)
        restore = "only this node, into its running cluster; leat cluster backup copies all nodes "
                  "and the cluster's metadata";
    cli_doc_add_text(cli, doc, "restore", slice_text(restore));
    if (source->resolver)
        cli_doc_add_text(
            cli, doc, "resolver",
            slice_text(cli_words(cli, DATA_RESOLVER_COPY " has the JWTs of %s", source->resolver)));
    return cli_doc_print(cli, doc);
}

static enum cli_exit copy_all(struct cli *cli, struct cli_backup_source *source,
                              struct cli_backup_target *target)
{
    struct stat stat;
    enum cli_exit result = cli_backup_target_begin(cli, target);
    if (result)
        return result;
    /* A server that does not run as root needs access to the backup. */
    if (geteuid() == 0 && fstat(source->fd, &stat) == 0 &&
        fchown(target->fd, stat.st_uid, stat.st_gid) != 0)
        return fail_target(cli, target, errno);
    result = cli_backup_copy(cli, source, target->inner_fd);
    if (!result)
        result = cli_backup_target_finish(cli, target);
    if (result)
        cli_note(cli, "%s/" CLI_BACKUP_INCOMPLETE " is incomplete and can be removed.",
                 target->path);
    return result;
}

enum cli_exit cli_backup_run(struct cli *cli)
{
    struct cli_backup_source source;
    struct cli_backup_target target;
    int64_t began_ms = cli_now_ms();
    enum cli_exit result = cli_backup_target_open(cli, &target, cli->arguments[0]);
    bool is_begun = false;
    if (!result) {
        result = cli_backup_source_open(cli, &source);
        if (!result && is_inside(target.fd, source.fd))
            result = cli_fail(cli, CLI_USAGE, NULL, "%s is inside the data directory", target.path);
        if (!result)
            result = space_check(cli, &source, &target);
        is_begun = !result;
        if (is_begun) {
            cli_note(cli, "Copying %s in %zu file%s from %s to %s.", format_size(cli, source.bytes),
                     source.file_count, source.file_count == 1 ? "" : "s", source.data,
                     target.path);
            result = copy_all(cli, &source, &target);
        }
        if (!result)
            result = print_result(cli, &source, &target, began_ms);
        cli_backup_source_close(&source);
    }
    cli_backup_target_close(&target, !is_begun);
    return result;
}
