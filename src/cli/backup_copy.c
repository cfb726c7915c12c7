// Copies the files of a backup: by reflink where possible, otherwise by bytes, skipping holes.
// SPDX-License-Identifier: Apache-2.0
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/backup.h"
#include "cli/term/stamp.h"
#include "lib/base/duration.h"

#define PART_SIZE   ((uint64_t)8 << 20)
#define BUFFER_SIZE ((size_t)1 << 20)
#define PROGRESS_MS 200

struct copy {
    struct cli *cli;
    struct cli_backup_source *source;
    struct cli_backup_progress progress;
    int target_fd;
    int in;
    int out;
    bool is_root;
    bool no_clone; /* FICLONE is not supported */
    bool no_range; /* copy_file_range() is not supported */
    char *buffer;
};

/* --- progress --- */

static void report_progress(struct copy *copy, uint64_t more)
{
    struct cli_backup_progress *progress = &copy->progress;
    int64_t now_ms = cli_now_ms();
    progress->done += more;
    if (!progress->is_shown || now_ms - progress->reported_ms < PROGRESS_MS)
        return;
    struct text line;
    text_init(&line);
    text_add_text(&line, "\r\033[K");
    cli_stamp_add_size(&line, (int64_t)progress->done);
    text_add_text(&line, " of ");
    cli_stamp_add_size(&line, (int64_t)progress->total);
    double part = (double)progress->done / (double)MAX(progress->total, 1);
    text_add_format(&line, " copied, %d %%", (int)(100 * MIN(part, 1.0)));
    int64_t past_ms = now_ms - progress->began_ms;
    if (part > 0.01 && past_ms > 2000) {
        text_add_text(&line, ", ");
        duration_add(&line, (int64_t)((double)past_ms / part) - past_ms);
        text_add_text(&line, " remaining");
    }
    if (!line.failed)
        fwrite(line.data, 1, line.size, stderr);
    text_deinit(&line);
    progress->reported_ms = now_ms;
}

static void progress_end(const struct copy *copy)
{
    if (copy->progress.reported_ms > 0)
        fputs("\r\033[K", stderr);
}

/* --- one file --- */

static int part_copy_slowly(struct copy *copy, uint64_t offset, uint64_t size, uint64_t *out_copied)
{
    if (!copy->buffer)
        copy->buffer = malloc(BUFFER_SIZE);
    if (!copy->buffer)
        cli_out_of_memory();
    ssize_t got = pread(copy->in, copy->buffer, (size_t)MIN(size, BUFFER_SIZE), (off_t)offset);
    if (got < 0)
        return errno;
    for (ssize_t at = 0; at < got;) {
        ssize_t put =
            pwrite(copy->out, copy->buffer + at, (size_t)(got - at), (off_t)offset + (off_t)at);
        if (put < 0 && errno != EINTR)
            return errno;
        at += MAX(put, 0);
    }
    *out_copied = (uint64_t)got;
    return 0;
}

/* Sets *out_copied to 0 at the end of the file. */
static int part_copy(struct copy *copy, uint64_t offset, uint64_t size, uint64_t *out_copied)
{
    if (copy->no_range)
        return part_copy_slowly(copy, offset, size, out_copied);
    off_t from = (off_t)offset, to = (off_t)offset;
    ssize_t got = copy_file_range(copy->in, &from, copy->out, &to, (size_t)size, 0);
    if (got > 0) {
        *out_copied = (uint64_t)got;
        return 0;
    }
    /* Some file systems that do not support the call also return 0. */
    bool is_unable = got == 0 || errno == EXDEV || errno == EINVAL || errno == ENOSYS ||
                     errno == EOPNOTSUPP || errno == EPERM;
    if (!is_unable)
        return errno;
    copy->no_range = got < 0;
    return part_copy_slowly(copy, offset, size, out_copied);
}

/* Starts writeback so that it overlaps with the next read. This keeps dirty pages from filling
 * memory, evicting the server's cache and delaying its syncs. */
static void part_flush(const struct copy *copy, uint64_t offset, uint64_t size)
{
    (void)sync_file_range(copy->out, (off_t)offset, (off_t)size, SYNC_FILE_RANGE_WRITE);
    if (offset < PART_SIZE)
        return;
    off_t before = (off_t)(offset - PART_SIZE);
    (void)sync_file_range(copy->out, before, (off_t)PART_SIZE,
                          SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE |
                              SYNC_FILE_RANGE_WAIT_AFTER);
    (void)posix_fadvise(copy->out, before, (off_t)PART_SIZE, POSIX_FADV_DONTNEED);
}

static int extent_copy(struct copy *copy, uint64_t offset, uint64_t end)
{
    while (offset < end) {
        uint64_t copied = 0;
        int error = part_copy(copy, offset, MIN(end - offset, PART_SIZE), &copied);
        if (error == EINTR)
            continue;
        if (error != 0 || copied == 0)
            return error;
        if (end - offset >= PART_SIZE / 8)
            part_flush(copy, offset, copied);
        offset += copied;
        report_progress(copy, copied);
        (void)cli_backup_source_keepalive(copy->source);
    }
    return 0;
}

static int bytes_copy(struct copy *copy, uint64_t size)
{
    for (uint64_t at = 0; at < size;) {
        off_t data = lseek(copy->in, (off_t)at, SEEK_DATA);
        if (data < 0 && errno == ENXIO) /* a hole up to the end */
            return 0;
        off_t hole = data < 0 ? -1 : lseek(copy->in, data, SEEK_HOLE);
        if (data < 0 || hole < 0)
            return extent_copy(copy, at, size);
        int error = extent_copy(copy, (uint64_t)data, MIN((uint64_t)hole, size));
        if (error != 0)
            return error;
        at = (uint64_t)hole;
    }
    return 0;
}

/* Two reads that agree have all of one version. */
int cli_backup_tail_read(int fd, uint64_t size, struct cli_backup_tail *out)
{
    uint8_t again[sizeof(out->bytes)];
    size_t count = (size_t)MIN(size, sizeof(again));
    ssize_t got[2];
    out->offset = size - count;
    out->size = 0;
    do {
        for (size_t i = 0; i < 2; i++) {
            got[i] = pread(fd, i ? again : out->bytes, count, (off_t)out->offset);
            if (got[i] < 0)
                return errno;
        }
    } while (got[0] != got[1] || memcmp(out->bytes, again, (size_t)got[0]) != 0);
    out->size = (size_t)got[0];
    return 0;
}

static int tail_copy_again(const struct copy *copy, uint64_t size)
{
    struct cli_backup_tail tail;
    int error = cli_backup_tail_read(copy->in, size, &tail);
    if (error)
        return error;
    ssize_t put = pwrite(copy->out, tail.bytes, tail.size, (off_t)tail.offset);
    return put == (ssize_t)tail.size ? 0 : put < 0 ? errno : ENOSPC;
}

static bool is_cloned(struct copy *copy)
{
    if (!copy->no_clone && ioctl(copy->out, FICLONE, copy->in) == 0)
        return true;
    copy->no_clone = true;
    return false;
}

/* Preserves the file times, which give the age of records without timestamps. */
static int attributes_set(const struct copy *copy, const struct stat *stat)
{
    const struct timespec times[2] = {stat->st_atim, stat->st_mtim};
    if (copy->is_root && fchown(copy->out, stat->st_uid, stat->st_gid) != 0)
        return errno;
    return futimens(copy->out, times) == 0 ? 0 : errno;
}

static int file_copy(struct copy *copy, const struct cli_backup_item *item)
{
    struct stat stat;
    if (fstat(copy->in, &stat) != 0)
        return errno;
    uint64_t size = cli_backup_source_size(item, &stat);
    copy->out = openat(copy->target_fd, item->path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
                       stat.st_mode & 0777);
    if (copy->out < 0)
        return errno;
    uint64_t before = copy->progress.done;
    int error = is_cloned(copy) ? 0 : bytes_copy(copy, size);
    if (error == 0 && item->link && copy->source->is_encrypted)
        error = tail_copy_again(copy, size);
    if (error == 0 && ftruncate(copy->out, (off_t)size) != 0)
        error = errno;
    if (error == 0)
        error = attributes_set(copy, &stat);
    if (close(copy->out) != 0 && error == 0)
        error = errno;
    copy->progress.done = before;
    report_progress(copy, item->stored_size);
    return error;
}

static int dir_copy(struct copy *copy, const struct cli_backup_item *item)
{
    if (mkdirat(copy->target_fd, item->path, item->dir.mode) != 0)
        return errno;
    if (copy->is_root &&
        fchownat(copy->target_fd, item->path, item->dir.uid, item->dir.gid, 0) != 0)
        return errno;
    return 0;
}

bool cli_backup_can_reflink(const struct cli_backup_source *source, int target_fd)
{
    static const char probe[] = "incomplete-backup.probe";
    const struct cli_backup_item *item = NULL;
    for (size_t i = 0; i < source->count && !item; i++)
        item = source->items[i].size > 0 ? &source->items[i] : NULL;
    if (!item)
        return false;
    int in = cli_backup_source_read(source, item);
    int out = openat(target_fd, probe, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    bool can = in >= 0 && out >= 0 && ioctl(out, FICLONE, in) == 0;
    if (in >= 0)
        close(in);
    if (out >= 0) {
        close(out);
        (void)unlinkat(target_fd, probe, 0);
    }
    return can;
}

/* --- all items --- */

static enum cli_exit fail_item(const struct copy *copy, const struct cli_backup_item *item,
                               int error)
{
    copy->source->alive_ms = 0;
    progress_end(copy);
    if (!cli_backup_source_keepalive(copy->source))
        return cli_fail(copy->cli, CLI_UNREACHABLE,
                        "run the backup again; it works whether or not the server is running",
                        "the server stopped, and its snapshot for the backup is gone");
    return cli_fail(copy->cli, CLI_FAILED, NULL, "cannot copy %s: %s", item->path, strerror(error));
}

static enum cli_exit item_copy(struct copy *copy, const struct cli_backup_item *item)
{
    int error;
    if (item->is_directory) {
        error = dir_copy(copy, item);
        return error ? fail_item(copy, item, error) : CLI_OK;
    }
    copy->in = cli_backup_source_read(copy->source, item);
    error = copy->in < 0 ? errno : file_copy(copy, item);
    if (copy->in >= 0)
        close(copy->in);
    if (error)
        return fail_item(copy, item, error);
    /* Remove the hard link, which frees the space if the server has since deleted the file. */
    if (item->link)
        (void)unlinkat(copy->source->fd, item->link, 0);
    (void)cli_backup_source_keepalive(copy->source);
    return CLI_OK;
}

enum cli_exit cli_backup_copy(struct cli *cli, struct cli_backup_source *source, int target_fd)
{
    struct copy copy = {
        .cli = cli,
        .source = source,
        .target_fd = target_fd,
        .is_root = geteuid() == 0,
        .progress = {.total = source->bytes_stored,
                     .began_ms = cli_now_ms(),
                     .is_shown =
                         cli->error_is_terminal && !cli_flags_has(&cli->flags, CLI_FLAG_QUIET)},
    };
    enum cli_exit result = CLI_OK;
    for (size_t i = 0; i < source->count && !result; i++)
        result = item_copy(&copy, &source->items[i]);
    free(copy.buffer);
    if (result)
        return result;
    progress_end(&copy);
    if (syncfs(target_fd) != 0)
        return cli_fail(cli, CLI_FAILED, NULL, "cannot sync the backup to disk: %s",
                        strerror(errno));
    return CLI_OK;
}
