// Writes, continues and reads the index files of a segment.
// SPDX-License-Identifier: Apache-2.0
//
// Both files have Kafka's entries (store/index/index.c). If all times are known to be right, the
// .timeindex ends with a trailer, big-endian:
//
//    0 covered u32: the size of the .index whose times it has
//    4 check u32: the CRC-32C of the time entries, XOR covered
//
// Releases before 0.7 wrote no trailer, and those before 0.6 could omit the time of a batch.
#include "store/log/index_file.h"

#include <stdio.h>

#include "lib/base/crc32c.h"
#include "lib/base/endian.h"
#include "store/disk/write_all.h"

#define FIND_ENTRY_COUNT 256u /* in one read */
#define TRAILER_SIZE     8u

static const char OFFSETS[] = ".index";
static const char TIMES[] = ".timeindex";

static void path_make(const char *path, const char *suffix, char out[LOG_PATH_SIZE])
{
    (void)snprintf(out, LOG_PATH_SIZE, "%.*s%s", (int)(strlen(path) - strlen(".log")), path,
                   suffix);
}

static int file_open(struct os *os, const char *path, const char *suffix, unsigned flags)
{
    char name[LOG_PATH_SIZE];
    path_make(path, suffix, name);
    return os->ops->open(os, name, flags);
}

void index_file_remove(struct os *os, const char *path)
{
    char name[LOG_PATH_SIZE];
    path_make(path, OFFSETS, name);
    (void)os->ops->unlink(os, name);
    path_make(path, TIMES, name);
    (void)os->ops->unlink(os, name);
}

struct trailer {
    uint32_t covered;
    uint32_t crc;
};

static bool has_trailer(uint64_t times_size)
{
    return times_size % INDEX_TIME_ENTRY_SIZE == TRAILER_SIZE;
}

static struct trailer trailer_decode(const uint8_t *bytes)
{
    return (struct trailer){be32_get(bytes), be32_get(bytes + 4) ^ be32_get(bytes)};
}

/* Adds entries to what the trailer describes, and encodes it. */
static struct slice trailer_extend(struct trailer trailer, struct slice times, size_t offsets_size,
                                   uint8_t out[TRAILER_SIZE])
{
    uint32_t covered = trailer.covered + (uint32_t)offsets_size;
    be32_put(out, covered);
    be32_put(out + 4, crc32c(trailer.crc, times.data, times.size) ^ covered);
    return slice_make(out, TRAILER_SIZE);
}

static bool put(struct os *os, int fd, struct slice bytes, struct slice trailer, uint64_t offset)
{
    struct iovec parts[] = {{(void *)(uintptr_t)bytes.data, bytes.size},
                            {(void *)(uintptr_t)trailer.data, trailer.size}};
    return write_all(os, fd, parts, trailer.size > 0 ? 2 : 1, offset) == ERR_OK;
}

static bool replace(struct os *os, const char *path, const char *suffix, struct slice bytes,
                    struct slice trailer)
{
    int fd = file_open(os, path, suffix, OS_OPEN_WRITE | OS_OPEN_CREATE | OS_OPEN_TRUNCATE);
    if (fd < 0)
        return false;
    bool ok = put(os, fd, bytes, trailer, 0);
    os->ops->close(os, fd);
    return ok;
}

/* Entries of offsets without their times would hide records from those who look for a time: times
 * are always written first. */
bool index_file_replace(struct os *os, const char *path, const struct index_file_entries *entries)
{
    uint8_t bytes[TRAILER_SIZE];
    struct slice times = text_slice(&entries->times), offsets = text_slice(&entries->offsets);
    struct slice trailer = entries->is_unverified
                               ? SLICE_NULL
                               : trailer_extend((struct trailer){0}, times, offsets.size, bytes);
    bool ok =
        replace(os, path, TIMES, times, trailer) && replace(os, path, OFFSETS, offsets, SLICE_NULL);
    if (!ok)
        index_file_remove(os, path);
    return ok;
}

/* --- to continue --- */

/* A file of entries, those that follow are to be written at size. */
struct growing {
    struct os *os;
    int fd;
    size_t entry_size;
    uint64_t size;
    uint8_t last[INDEX_TIME_ENTRY_SIZE]; /* entry; zeros when there is none */
};

static bool grow_open(struct growing *out, struct os *os, const char *path, const char *suffix,
                      size_t entry_size)
{
    struct os_stat stat;
    *out = (struct growing){.os = os, .entry_size = entry_size};
    out->fd = file_open(os, path, suffix, OS_OPEN_READ | OS_OPEN_WRITE);
    if (out->fd < 0 || os->ops->fstat(os, out->fd, &stat) != 0)
        return false;
    out->size = stat.size_bytes;
    return true;
}

static void grow_close(struct growing *file)
{
    if (file->fd >= 0)
        file->os->ops->close(file->os, file->fd);
}

static bool entry_read(const struct growing *file, uint64_t number, uint8_t *out)
{
    ssize_t size = (ssize_t)file->entry_size;
    return file->os->ops->pread(file->os, file->fd, out, file->entry_size,
                                number * file->entry_size) == size;
}

/* Leaves those whose number of 4 bytes at that place is below; they rise. */
static bool grow_cut(struct growing *file, unsigned place, uint32_t below)
{
    uint64_t low = 0, high = file->size / file->entry_size;
    uint8_t entry[INDEX_TIME_ENTRY_SIZE];
    uint64_t middle = high > 0 ? high - 1 : 0; /* most likely all of them */
    for (; low < high; middle = low + (high - low) / 2) {
        if (!entry_read(file, middle, entry))
            return false;
        if (be32_get(entry + place) < below)
            low = middle + 1;
        else
            high = middle;
    }
    uint64_t size = low * file->entry_size;
    bool ok = size == file->size || file->os->ops->truncate(file->os, file->fd, size) == 0;
    file->size = size;
    return ok && (low == 0 || entry_read(file, low - 1, file->last));
}

/* Those that say something new: timestamps rise. */
static struct slice times_after(struct slice times, const struct growing *file)
{
    while (file->size > 0 && times.size > 0 &&
           (int64_t)be64_get(times.data) <= (int64_t)be64_get(file->last))
        times = slice_make(times.data + INDEX_TIME_ENTRY_SIZE, times.size - INDEX_TIME_ENTRY_SIZE);
    return times;
}

static bool trailer_read(const struct growing *times, struct trailer *out)
{
    uint8_t bytes[TRAILER_SIZE];
    if (!has_trailer(times->size) ||
        times->os->ops->pread(times->os, times->fd, bytes, sizeof(bytes),
                              times->size - sizeof(bytes)) != (ssize_t)sizeof(bytes))
        return false;
    *out = trailer_decode(bytes);
    return true;
}

/* A crash may have come between the files' last entries and the checkpoint that they were for:
 * those are taken back, they come again. The files then lose their trailer. */
static bool append(struct growing *offsets, struct growing *times,
                   const struct index_file_entries *entries, uint32_t below)
{
    struct trailer before = {0};
    uint8_t bytes[TRAILER_SIZE];
    const uint64_t times_size = times->size;
    bool is_verified = trailer_read(times, &before);
    if (!grow_cut(offsets, 4, below))
        return false;
    uint32_t delta_end = offsets->size > 0 ? be32_get(offsets->last) + 1 : 0;
    const uint8_t *first = text_slice(&entries->offsets).data;
    if (delta_end > be32_get(first) || !grow_cut(times, 8, delta_end))
        return false;
    struct slice new_times = times_after(text_slice(&entries->times), times);
    struct slice new_offsets = text_slice(&entries->offsets), trailer = SLICE_NULL;
    if (is_verified && before.covered == offsets->size && times->size + TRAILER_SIZE == times_size)
        trailer = trailer_extend(before, new_times, new_offsets.size, bytes);
    return put(times->os, times->fd, new_times, trailer, times->size) &&
           put(offsets->os, offsets->fd, new_offsets, SLICE_NULL, offsets->size);
}

bool index_file_append(struct os *os, const char *path, const struct index_file_entries *entries,
                       uint32_t below)
{
    struct growing offsets;
    struct growing times;
    bool has_offsets = grow_open(&offsets, os, path, OFFSETS, INDEX_OFFSET_ENTRY_SIZE);
    bool has_times = grow_open(&times, os, path, TIMES, INDEX_TIME_ENTRY_SIZE);
    bool ok = has_offsets && has_times && append(&offsets, &times, entries, below);
    grow_close(&offsets);
    grow_close(&times);
    if (!ok)
        index_file_remove(os, path);
    return ok;
}

/* --- to read --- */

static bool file_read(struct os *os, const char *path, const char *suffix, struct text *out)
{
    struct os_stat stat;
    int fd = file_open(os, path, suffix, OS_OPEN_READ);
    if (fd < 0)
        return false;
    bool ok = os->ops->fstat(os, fd, &stat) == 0 && stat.size_bytes <= INDEX_FILE_SIZE_MAX;
    uint8_t part[4096];
    while (ok && out->size < stat.size_bytes) {
        ssize_t got = os->ops->pread(os, fd, part, sizeof(part), out->size);
        ok = got > 0;
        if (ok)
            text_add(out, slice_make(part, (size_t)got));
    }
    os->ops->close(os, fd);
    return ok && !out->failed;
}

struct index_entry index_file_find(struct os *os, const char *path, int64_t delta)
{
    struct index_entry found = {0};
    struct os_stat stat;
    int fd = file_open(os, path, OFFSETS, OS_OPEN_READ);
    if (fd < 0)
        return found;
    uint8_t entries[FIND_ENTRY_COUNT][INDEX_OFFSET_ENTRY_SIZE];
    uint64_t low = 0;
    uint64_t high = os->ops->fstat(os, fd, &stat) == 0 ? stat.size_bytes / sizeof(*entries) : 0;
    while (low < high) {
        bool is_last = high - low <= FIND_ENTRY_COUNT;
        uint64_t first = is_last ? low : low + (high - low) / 2, count = is_last ? high - low : 1;
        size_t size = count * sizeof(*entries);
        if (os->ops->pread(os, fd, entries, size, first * sizeof(*entries)) != (ssize_t)size)
            break;
        uint64_t at = 0;
        for (; at < count && be32_get(entries[at]) <= delta; at++) {
            found.offset_delta = (int32_t)be32_get(entries[at]);
            found.position = be32_get(entries[at] + 4);
            low = first + at + 1;
        }
        if (at < count)
            high = first + at;
    }
    os->ops->close(os, fd);
    return found;
}

/* The times are written first, so they may cover more offsets than there are. */
static enum err decode(struct slice offsets, struct slice times, uint32_t size, struct index *out)
{
    if (has_trailer(times.size)) {
        times.size -= TRAILER_SIZE;
        struct trailer trailer = trailer_decode(times.data + times.size);
        if (trailer.covered < offsets.size || trailer.crc != crc32c(0, times.data, times.size))
            return ERR_CORRUPT;
    }
    return index_decode(out, size, offsets, times);
}

enum err index_file_load(struct os *os, const char *path, uint32_t size, struct index *out,
                         bool *out_is_verified)
{
    struct text offsets;
    struct text times;
    text_init(&offsets);
    text_init(&times);
    enum err err = ERR_CORRUPT;
    if (file_read(os, path, OFFSETS, &offsets) && file_read(os, path, TIMES, &times) &&
        offsets.size > 0)
        err = decode(text_slice(&offsets), text_slice(&times), size, out);
    if (err == ERR_OK && out_is_verified)
        *out_is_verified = has_trailer(times.size);
    text_deinit(&offsets);
    text_deinit(&times);
    return err;
}
