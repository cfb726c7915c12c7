// Reads and writes the records of archive.h, and converts between them and files.
// SPDX-License-Identifier: Apache-2.0
#include "cli/archive.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "lib/base/crc32c.h"
#include "lib/base/endian.h"

#define CHECKED_SIZE 5 /* the part of the header before the checksum */
#define HEADER_SIZE  9
#define OFFSET_SIZE  8

static int bytes_read(int fd, void *out, size_t size)
{
    for (size_t at = 0; at < size;) {
        ssize_t got = read(fd, (char *)out + at, size - at);
        if (got == 0 || (got < 0 && errno != EINTR))
            return got == 0 ? ENODATA : errno;
        at += (size_t)MAX(got, 0);
    }
    return 0;
}

static int bytes_write(int fd, struct slice bytes)
{
    for (size_t at = 0; at < bytes.size;) {
        ssize_t put = write(fd, bytes.data + at, bytes.size - at);
        if (put < 0 && errno != EINTR)
            return errno;
        at += (size_t)MAX(put, 0);
    }
    return 0;
}

static uint32_t checksum_of(const uint8_t *header, struct slice payload)
{
    return crc32c(crc32c(0, header, CHECKED_SIZE), slice_or_empty(payload).data, payload.size);
}

int cli_archive_read(int fd, struct cli_archive_record *out)
{
    uint8_t header[HEADER_SIZE] = {0};
    int error = bytes_read(fd, header, sizeof(header));
    out->kind = header[0];
    out->size = be32_get(header + 1);
    if (error || out->size > CLI_ARCHIVE_PAYLOAD_MAX)
        return error ? error : EBADMSG;
    error = bytes_read(fd, out->payload, out->size);
    out->payload[out->size] = 0;
    if (!error &&
        checksum_of(header, slice_make(out->payload, out->size)) != be32_get(header + CHECKED_SIZE))
        error = EBADMSG;
    return error;
}

int cli_archive_write(int fd, enum cli_archive_kind kind, struct slice payload)
{
    uint8_t header[HEADER_SIZE] = {(uint8_t)kind};
    if (payload.size > CLI_ARCHIVE_PAYLOAD_MAX)
        return EMSGSIZE;
    be32_put(header + 1, (uint32_t)payload.size);
    be32_put(header + CHECKED_SIZE, checksum_of(header, payload));
    int error = bytes_write(fd, slice_make(header, sizeof(header)));
    return error ? error : bytes_write(fd, payload);
}

const char *cli_archive_error(int error)
{
    return error == ENODATA   ? "the data ends early"
           : error == EBADMSG ? "the data is damaged, or is not a cluster's backup"
                              : strerror(error);
}

bool cli_archive_split(struct cli_archive_record *record, size_t count,
                       const char *out[CLI_ARCHIVE_FIELDS_MAX])
{
    char *rest = record->payload;
    for (size_t i = 0; i < count; i++)
        if (!(out[i] = strsep(&rest, "\n")))
            return false;
    return !rest;
}

/* --- from files to records -------------------------------------------------------------------- */

/* The bytes are in the scratch record, after the space for the offset. */
static int data_write(int fd, struct cli_archive_record *scratch, uint64_t offset, size_t size)
{
    be64_put((uint8_t *)scratch->payload, offset);
    return cli_archive_write(fd, CLI_ARCHIVE_DATA,
                             slice_make(scratch->payload, OFFSET_SIZE + size));
}

static int content_pack(struct cli_backup_source *source, int in, uint64_t size, int fd,
                        struct cli_archive_record *scratch)
{
    char *bytes = scratch->payload + OFFSET_SIZE;
    int error = 0;
    for (uint64_t at = 0; !error && at < size;) {
        off_t data = lseek(in, (off_t)at, SEEK_DATA);
        at = data >= 0 ? MIN((uint64_t)data, size) : errno == ENXIO ? size : at;
        ssize_t got = pread(
            in, bytes, (size_t)MIN(size - at, CLI_ARCHIVE_PAYLOAD_MAX - OFFSET_SIZE), (off_t)at);
        if (got <= 0) {
            error = got < 0 ? errno : 0;
            break;
        }
        size_t used = (size_t)got;
        while (used > 0 && bytes[used - 1] == 0)
            used--;
        error = used > 0 ? data_write(fd, scratch, at, used) : 0;
        at += (uint64_t)got;
        (void)cli_backup_source_keepalive(source);
    }
    if (error || !source->is_encrypted)
        return error;
    struct cli_backup_tail tail;
    error = cli_backup_tail_read(in, size, &tail);
    if (error)
        return error;
    memcpy(bytes, tail.bytes, tail.size);
    return data_write(fd, scratch, tail.offset, tail.size);
}

int cli_archive_pack(struct cli *cli, struct cli_backup_source *source,
                     const struct cli_backup_item *item, int fd, struct cli_archive_record *scratch)
{
    struct stat stat;
    if (item->is_directory)
        return cli_archive_write(fd, CLI_ARCHIVE_FOLDER,
                                 slice_text(cli_words(cli, "%u\n%s", item->dir.mode, item->path)));
    int in = cli_backup_source_read(source, item);
    if (in < 0)
        return errno;
    int error = fstat(in, &stat) == 0 ? 0 : errno;
    if (!error) {
        uint64_t size = cli_backup_source_size(item, &stat);
        const char *fields =
            cli_words(cli, "%u\n%llu\n%lld\n%ld\n%s", stat.st_mode & 0777, (unsigned long long)size,
                      (long long)MAX(stat.st_mtim.tv_sec, 0), stat.st_mtim.tv_nsec, item->path);
        error = cli_archive_write(fd, CLI_ARCHIVE_FILE, slice_text(fields));
        error = error ? error : content_pack(source, in, size, fd, scratch);
    }
    close(in);
    if (item->link)
        (void)unlinkat(source->fd, item->link, 0);
    return error;
}

/* --- from records to files -------------------------------------------------------------------- */

/* The file that DATA records go to. */
struct output {
    int fd;
    uint64_t size;
    struct timespec times[2];
};

static int output_close(struct output *output)
{
    if (output->fd < 0)
        return 0;
    int error = futimens(output->fd, output->times) == 0 ? 0 : errno;
    if (close(output->fd) != 0 && !error)
        error = errno;
    output->fd = -1;
    return error;
}

static int entry_create(const struct cli_archive_target *target, struct cli_archive_record *record,
                        struct output *output)
{
    const char *fields[CLI_ARCHIVE_FIELDS_MAX];
    uint64_t numbers[CLI_ARCHIVE_FIELDS_MAX] = {0};
    bool is_file = record->kind == CLI_ARCHIVE_FILE;
    size_t last = is_file ? 4 : 1;
    if ((!is_file && record->kind != CLI_ARCHIVE_FOLDER) ||
        !cli_archive_split(record, last + 1, fields))
        return EBADMSG;
    const char *path = fields[last];
    for (size_t i = 0; i < last; i++)
        if (!text_parse_u64(slice_text(fields[i]), &numbers[i]) || numbers[i] > INT64_MAX)
            return EBADMSG;
    if (path[0] == '/' || strstr(path, ".."))
        return EBADMSG;
    mode_t mode = (mode_t)numbers[0] & 0777;
    struct timespec changed = {(time_t)numbers[2], (long)numbers[3]};
    if (is_file)
        *output =
            (struct output){openat(target->fd, path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode),
                            numbers[1],
                            {changed, changed}};
    if (is_file ? output->fd < 0 || ftruncate(output->fd, (off_t)output->size) != 0
                : mkdirat(target->fd, path, mode) != 0)
        return errno;
    return target->chown && fchownat(target->fd, path, target->uid, target->gid, 0) != 0 ? errno
                                                                                         : 0;
}

static int data_store(const struct output *output, const struct cli_archive_record *record)
{
    if (output->fd < 0 || record->size < OFFSET_SIZE)
        return EBADMSG;
    uint64_t offset = be64_get((const uint8_t *)record->payload);
    struct slice bytes = slice_make(record->payload + OFFSET_SIZE, record->size - OFFSET_SIZE);
    if (offset > output->size || bytes.size > output->size - offset)
        return EBADMSG;
    return lseek(output->fd, (off_t)offset, SEEK_SET) < 0 ? errno : bytes_write(output->fd, bytes);
}

int cli_archive_unpack(int fd, const struct cli_archive_target *target,
                       struct cli_archive_record *scratch)
{
    struct output output = {.fd = -1};
    int error = 0;
    while (!error && !(error = cli_archive_read(fd, scratch)) && scratch->kind != CLI_ARCHIVE_END) {
        if (target->fd < 0)
            continue;
        if (scratch->kind == CLI_ARCHIVE_DATA)
            error = data_store(&output, scratch);
        else if (!(error = output_close(&output)))
            error = entry_create(target, scratch, &output);
    }
    int last = output_close(&output);
    return error ? error : last;
}
