// Copies the log of an Apache Kafka partition into the store's format.
// SPDX-License-Identifier: Apache-2.0
//
// Kafka and the store keep the same batches in segments named after their base offset. However, a
// log in the store covers every offset, so gaps left by Kafka's compaction are filled with empty
// batches. The first segment starts with the first batch that is copied.
#include "store/import/copy.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/record/build.h"
#include "lib/record/segment_name.h"
#include "store/import/batches.h"

#define PATH_SIZE    4096
#define OUT_SIZE     (4u << 20)
#define REPORT_BYTES (1u << 20)

struct bases {
    int64_t *items;
    size_t count;
    size_t capacity;
    enum err err;
};

struct out {
    struct import_copy *copy;
    int fd; /* -1 before the first segment */
    uint64_t position;
    uint8_t *data;
    uint32_t size;
    int32_t epoch;
    int64_t base; /* base offset of the source segment */
    uint64_t unreported;
};

static void base_found(void *arg, const char *name, bool is_directory)
{
    struct bases *bases = arg;
    int64_t base;
    if (is_directory || bases->err != ERR_OK || !segment_name_parse(name, &base))
        return;
    if (bases->count == bases->capacity) {
        size_t capacity = bases->capacity ? bases->capacity * 2 : 16;
        int64_t *grown = realloc(bases->items, capacity * sizeof(*grown));
        if (!grown) {
            bases->err = ERR_NO_MEMORY;
            return;
        }
        bases->items = grown;
        bases->capacity = capacity;
    }
    bases->items[bases->count++] = base;
}

static int base_compare(const void *a, const void *b)
{
    int64_t left = *(const int64_t *)a, right = *(const int64_t *)b;
    return left < right ? -1 : left > right;
}

/* --- writing --- */

static enum err flush(struct out *out)
{
    struct os *os = out->copy->os;
    for (uint32_t done = 0; done < out->size;) {
        struct iovec part = {out->data + done, out->size - done};
        ssize_t put = os->ops->pwritev(os, out->fd, &part, 1, out->position);
        if (put == -EINTR)
            continue;
        if (put <= 0)
            return put < 0 ? err_from_errno((int)-put) : ERR_IO;
        done += (uint32_t)put;
        out->position += (uint64_t)put;
    }
    out->size = 0;
    return ERR_OK;
}

static enum err segment_end(struct out *out)
{
    if (out->fd < 0)
        return ERR_OK;
    struct os *os = out->copy->os;
    enum err err = flush(out);
    int error = err == ERR_OK ? os->ops->fdatasync(os, out->fd) : 0;
    os->ops->close(os, out->fd);
    out->fd = -1;
    return error < 0 ? err_from_errno(-error) : err;
}

static enum err segment_begin(struct out *out, int64_t base)
{
    char path[PATH_SIZE];
    struct os *os = out->copy->os;
    enum err err = segment_end(out);
    if (err != ERR_OK)
        return err;
    (void)snprintf(path, sizeof(path), "%s/%020lld.log", out->copy->to, (long long)base);
    out->fd = os->ops->open(os, path, OS_OPEN_WRITE | OS_OPEN_CREATE | OS_OPEN_TRUNCATE);
    out->position = 0;
    return out->fd < 0 ? err_from_errno(-out->fd) : ERR_OK;
}

static enum err put(struct out *out, struct slice batch)
{
    enum err err = ERR_OK;
    if (out->size + batch.size > OUT_SIZE)
        err = flush(out);
    if (err == ERR_OK && batch.size > OUT_SIZE) {
        uint8_t *grown = realloc(out->data, batch.size);
        if (!grown)
            return ERR_NO_MEMORY;
        out->data = grown;
    }
    if (err != ERR_OK)
        return err;
    memcpy(out->data + out->size, batch.data, batch.size);
    out->size += (uint32_t)batch.size;
    return ERR_OK;
}

/* Fills the offsets from the current end up to next with empty batches of the previous epoch. */
static enum err fill(struct out *out, int64_t next)
{
    enum err err = ERR_OK;
    while (out->copy->end < next && err == ERR_OK) {
        struct codec_output bytes;
        int64_t count = MIN(next - out->copy->end, (int64_t)INT32_MAX);
        struct batch_header gap = {.base_offset = out->copy->end,
                                   .last_offset_delta = (int32_t)(count - 1),
                                   .leader_epoch = out->epoch};
        codec_output_init(&bytes, BATCH_HEADER_SIZE);
        err = build_empty(&gap, &bytes);
        if (err == ERR_OK)
            err = put(out, slice_make(bytes.data, bytes.size));
        codec_output_deinit(&bytes);
        out->copy->end += count;
    }
    return err;
}

static void report(struct out *out, uint64_t bytes, bool is_last)
{
    out->unreported += bytes;
    if (!out->copy->on_bytes || (!is_last && out->unreported < REPORT_BYTES))
        return;
    out->copy->on_bytes(out->copy->arg, out->unreported);
    out->unreported = 0;
}

/* --- reading --- */

static enum err take(struct out *out, const struct import_batches *in)
{
    struct import_copy *copy = out->copy;
    const struct batch_header *header = &in->header;
    if (batch_last_offset(header) < copy->start || header->base_offset < copy->end)
        return ERR_OK;
    enum err err = ERR_OK;
    if (copy->first < 0) { /* the log also covers offsets compacted away before the first batch */
        int64_t wanted = MIN(copy->start, header->base_offset);
        copy->first = copy->end = MAX(out->base, wanted);
        out->epoch = header->leader_epoch;
    }
    if (out->fd < 0)
        err = segment_begin(out, copy->end);
    if (err == ERR_OK)
        err = fill(out, header->base_offset);
    if (err == ERR_OK)
        err = put(out, in->batch);
    out->epoch = header->leader_epoch;
    copy->end = batch_last_offset(header) + 1;
    return err;
}

/* Counts the bytes after the last valid batch, which were never acknowledged or are damaged. */
static void count_rest(struct out *out, const struct import_batches *in, bool is_old)
{
    struct os_stat stat = {0};
    if (in->os->ops->fstat(in->os, in->fd, &stat) < 0 || stat.size_bytes <= in->position)
        return;
    if (is_old)
        out->copy->old_bytes += stat.size_bytes - in->position;
    else
        out->copy->lost_bytes += stat.size_bytes - in->position;
}

static enum err segment_copy(struct out *out, int64_t base, bool is_last)
{
    char path[PATH_SIZE];
    struct import_batches in;
    bool is_old = false;
    out->base = base;
    (void)snprintf(path, sizeof(path), "%s/%020lld.log", out->copy->from, (long long)base);
    enum err err = import_batches_open(&in, out->copy->os, path);
    while (err == ERR_OK && (err = import_batches_next(&in, &is_old)) == ERR_OK) {
        err = take(out, &in);
        report(out, in.batch.size, false);
    }
    if (err == ERR_CORRUPT) {
        count_rest(out, &in, is_old);
        out->copy->is_damaged |= !is_old && !(is_last && in.is_torn);
    }
    import_batches_close(&in);
    return err == ERR_NOT_FOUND || err == ERR_CORRUPT ? ERR_OK : err;
}

/* Each new segment starts at the same offset as Kafka's; a gap is filled in the earlier segment. */
static enum err segments_copy(struct out *out, const struct bases *bases)
{
    enum err err = ERR_OK;
    for (size_t i = 0; i < bases->count && err == ERR_OK; i++) {
        bool is_below = i + 1 < bases->count && bases->items[i + 1] <= out->copy->start;
        if (is_below)
            continue;
        if (out->fd >= 0) {
            err = fill(out, bases->items[i]);
            if (err == ERR_OK)
                err = segment_end(out);
        }
        if (err == ERR_OK)
            err = segment_copy(out, bases->items[i], i + 1 == bases->count);
    }
    return err;
}

/* Preserves the end offset of a log that has no records left, by writing one empty batch. */
static enum err end_keep(struct out *out, int64_t next)
{
    struct import_copy *copy = out->copy;
    if (next <= 0)
        return ERR_OK;
    copy->first = copy->end = next - 1;
    out->epoch = copy->epoch;
    enum err err = segment_begin(out, copy->end);
    return err == ERR_OK ? fill(out, next) : err;
}

static enum err dir_sync(struct os *os, const char *path)
{
    int fd = os->ops->open(os, path, OS_OPEN_READ | OS_OPEN_DIRECTORY);
    int error = fd < 0 ? fd : os->ops->fsync(os, fd);
    if (fd >= 0)
        os->ops->close(os, fd);
    return error < 0 ? err_from_errno(-error) : ERR_OK;
}

enum err import_copy_run(struct import_copy *copy)
{
    struct bases bases = {0};
    struct out out = {.copy = copy, .fd = -1, .data = malloc(OUT_SIZE)};
    int error = copy->os->ops->list(copy->os, copy->from, base_found, &bases);
    enum err err = error < 0 ? err_from_errno(-error) : bases.err;
    copy->first = -1;
    copy->end = 0;
    copy->lost_bytes = copy->old_bytes = 0;
    copy->is_damaged = false;
    if (!out.data)
        err = ERR_NO_MEMORY;
    if (bases.count > 0)
        qsort(bases.items, bases.count, sizeof(*bases.items), base_compare);
    if (err == ERR_OK)
        err = segments_copy(&out, &bases);
    int64_t next = bases.count > 0 ? bases.items[bases.count - 1] : 0;
    if (err == ERR_OK && copy->first < 0)
        err = end_keep(&out, MAX(next, copy->start));
    enum err end = segment_end(&out);
    err = err == ERR_OK ? end : err;
    if (err == ERR_OK)
        err = dir_sync(copy->os, copy->to);
    report(&out, 0, true);
    copy->first = MAX(copy->first, 0);
    free(out.data);
    free(bases.items);
    return err;
}
