// Copies the files of Kafka's metadata log, with other endpoints in their VotersRecords.
// SPDX-License-Identifier: Apache-2.0
//
// A controller asks for votes only at the addresses in its log, and only an elected one can append
// new addresses (KIP-853). If most voters have moved, the log must therefore change first. The
// voters, offsets and epochs remain, so elections are as safe as before. The controller's own entry
// remains too: it then reports its address to the leader, whose record reaches every replica.
//
// The key of a control record is a version (i16) and a type (i16). The value of a VotersRecord is
// in Kafka's flexible encoding:
//
//   version i16, voters [id i32, directory uuid, endpoints [name, host, port u16, tags],
//                        lowest and highest kraft.version i16 i16, tags, tags], tags
#include "server/setup/relocate.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>

#include "lib/record/build.h"
#include "lib/wire/reader.h"
#include "lib/wire/writer.h"
#include "store/disk/sync_dir.h"
#include "store/disk/write_all.h"

#define VOTERS_KEY     SLICE_LITERAL("\0\0\0\6")
#define BATCH_SIZE_MAX ((size_t)8 << 20) /* Kafka's limit in this log */
#define COPY_SIZE      65536
#define PATH_SIZE      (PATH_MAX + NAME_MAX + 128)
#define FRESH_NAME     "relocated.new" /* Kafka ignores this file */

/* --- records ---------------------------------------------------------------------------------- */

/* Returns NULL if the voter keeps its address. */
static const struct cluster_address *address_of(const struct server_node *node, int32_t voter_id)
{
    for (size_t i = 0; i < node->voter_count; i++)
        if (node->voters[i].id == voter_id && voter_id != node->id + CLUSTER_VOTERS_ID_BASE)
            return &node->voters[i].address;
    return NULL;
}

static enum err voters_write(struct slice value, const struct server_node *node,
                             struct wire_writer *w)
{
    struct wire_reader r;
    const uint8_t *copied = value.data;
    wire_reader_init(&r, value, NULL);
    r.flexible = w->flexible = true;
    if (wire_reader_int16(&r) != 0)
        return ERR_UNSUPPORTED;
    /* The length of an array is stored plus 1. */
    for (uint32_t voters = wire_reader_uvarint(&r); voters > 1 && !r.error; voters--) {
        const struct cluster_address *address = address_of(node, wire_reader_int32(&r));
        (void)wire_reader_uuid(&r);
        for (uint32_t left = wire_reader_uvarint(&r); left > 1 && !r.error; left--) {
            (void)wire_reader_string(&r);
            struct slice before = slice_make(copied, (size_t)(r.at - copied));
            (void)wire_reader_string(&r);
            (void)wire_reader_uint16(&r);
            if (address) {
                wire_writer_append(w, before);
                wire_writer_string(w, slice_text(address->host));
                wire_writer_uint16(w, address->port);
                copied = r.at;
            }
            wire_reader_tags_skip(&r);
        }
        (void)wire_reader_take(&r, 2 * sizeof(int16_t));
        wire_reader_tags_skip(&r);
        wire_reader_tags_skip(&r);
    }
    wire_writer_append(w, slice_make(copied, (size_t)(r.end - copied)));
    return r.error ? ERR_CORRUPT : w->error;
}

static enum err record_add(struct build *build, const struct record *record,
                           const struct server_node *node)
{
    struct build_record copy = {
        .timestamp_ms = record->timestamp_delta_ms, .key = record->key, .value = record->value};
    struct wire_writer w;
    enum err err = record->header_count > 0 ? ERR_UNSUPPORTED : ERR_OK;
    wire_writer_init_growing(&w);
    if (!err && slice_equal(record->key, VOTERS_KEY)) {
        err = voters_write(slice_or_empty(record->value), node, &w);
        copy.value = wire_writer_output(&w);
    }
    err = err ? err : build_add(build, &copy);
    wire_writer_deinit(&w);
    return err;
}

enum err server_relocate_batch(struct slice batch, const struct server_node *node,
                               struct codec_output *out)
{
    struct batch_header header;
    struct record record;
    struct build build;
    enum err err = batch_check(batch, &header);
    if (err)
        return err;
    if (header.attributes != BATCH_CONTROL || header.last_offset_delta != header.record_count - 1)
        return ERR_UNSUPPORTED;
    struct slice rest = slice_make(batch.data + BATCH_HEADER_SIZE, header.size - BATCH_HEADER_SIZE);
    size_t start = out->size;
    build_init(&build, BATCH_SIZE_MAX);
    err = batch_check_records(&header, rest);
    while (!err && record_next(&rest, &record) == ERR_OK)
        err = record_add(&build, &record, node);
    err = err ? err : build_finish(&build, out);
    if (!err) {
        header.size = (uint32_t)(out->size - start); /* only this field changes: invariant 8 */
        batch_header_write(out->data + start, &header);
    }
    build_deinit(&build);
    return err;
}

/* --- files ------------------------------------------------------------------------------------ */

/* A file and its replacement, which is created at the first difference. */
struct copy {
    struct os *os;
    const struct server_node *node;
    char fresh_path[PATH_SIZE];
    int source;
    int fresh;         /* negative until it is created */
    uint64_t consumed; /* the bytes of the source that the replacement covers */
    uint64_t written;
    struct codec_output bytes; /* of the last read */
    struct codec_output batch;
};

static enum err err_of(int result)
{
    return result < 0 ? err_from_errno(-result) : ERR_OK;
}

static struct slice slice_of(const struct codec_output *output)
{
    return slice_make(output->data, output->size);
}

static enum err source_read(struct copy *copy, uint64_t position, size_t size)
{
    struct codec_output *bytes = &copy->bytes;
    bytes->size = 0;
    enum err err = codec_output_reserve(bytes, size);
    while (!err && bytes->size < size) {
        ssize_t count = copy->os->ops->pread(copy->os, copy->source, bytes->data + bytes->size,
                                             size - bytes->size, position + bytes->size);
        if (count <= 0)
            return count < 0 ? err_of((int)count) : ERR_IO;
        bytes->size += (size_t)count;
    }
    return err;
}

/* Writes bytes in the place of the source's next replaced_size bytes. */
static enum err fresh_write(struct copy *copy, const struct codec_output *bytes,
                            size_t replaced_size)
{
    struct iovec part = {bytes->data, bytes->size};
    if (copy->fresh < 0)
        copy->fresh = copy->os->ops->open(copy->os, copy->fresh_path,
                                          OS_OPEN_WRITE | OS_OPEN_CREATE | OS_OPEN_TRUNCATE);
    if (copy->fresh < 0)
        return err_of(copy->fresh);
    enum err err = write_all(copy->os, copy->fresh, &part, 1, copy->written);
    copy->written += bytes->size;
    copy->consumed += replaced_size;
    return err;
}

static enum err copy_until(struct copy *copy, uint64_t end)
{
    enum err err = ERR_OK;
    while (!err && copy->consumed < end) {
        err = source_read(copy, copy->consumed, MIN(end - copy->consumed, (uint64_t)COPY_SIZE));
        err = err ? err : fresh_write(copy, &copy->bytes, copy->bytes.size);
    }
    return err;
}

static enum err batch_replace(struct copy *copy, uint64_t position, size_t size)
{
    copy->batch.size = 0;
    enum err err = source_read(copy, position, size);
    err = err ? err : server_relocate_batch(slice_of(&copy->bytes), copy->node, &copy->batch);
    if (err || slice_equal(slice_of(&copy->bytes), slice_of(&copy->batch)))
        return err;
    err = copy_until(copy, position);
    return err ? err : fresh_write(copy, &copy->batch, size);
}

/* A crash can leave a damaged batch at the end. It is copied as it is, for Kafka's own recovery. */
static enum err batches_replace(struct copy *copy)
{
    struct os_stat file = {0};
    struct batch_header header = {0};
    enum err err = err_of(copy->os->ops->fstat(copy->os, copy->source, &file));
    for (uint64_t at = 0; !err && at + BATCH_HEADER_SIZE <= file.size_bytes; at += header.size) {
        err = source_read(copy, at, BATCH_HEADER_SIZE);
        err = err ? err : batch_header_read(slice_of(&copy->bytes), &header);
        if (!err && (header.attributes & BATCH_CONTROL) && header.size <= file.size_bytes - at)
            err = batch_replace(copy, at, header.size);
    }
    if (err && err != ERR_CORRUPT)
        return err;
    return copy->fresh < 0 ? ERR_OK : copy_until(copy, file.size_bytes);
}

/* A segment's index has positions in the old file. Kafka rebuilds an index that is missing. */
static enum err fresh_install(const struct copy *copy, const char *dir, const char *path)
{
    struct os *os = copy->os;
    char index[PATH_SIZE + sizeof(".index")];
    (void)snprintf(index, sizeof(index), "%.*s.index", (int)(strrchr(path, '.') - path), path);
    int error = os->ops->fsync(os, copy->fresh);
    error = error < 0 ? error : os->ops->unlink(os, index);
    error = error < 0 && error != -ENOENT ? error : sync_dir(os, dir);
    error = error < 0 ? error : os->ops->rename(os, copy->fresh_path, path);
    return err_of(error < 0 ? error : sync_dir(os, dir));
}

static enum err file_relocate(struct os *os, const char *dir, const char *name,
                              const struct server_node *node)
{
    char path[PATH_SIZE];
    struct copy copy = {.os = os, .node = node, .fresh = -1};
    (void)snprintf(path, sizeof(path), "%s/%s", dir, name);
    (void)snprintf(copy.fresh_path, sizeof(copy.fresh_path), "%s/" FRESH_NAME, dir);
    copy.source = os->ops->open(os, path, OS_OPEN_READ);
    if (copy.source < 0)
        return err_of(copy.source);
    codec_output_init(&copy.bytes, BATCH_SIZE_MAX);
    codec_output_init(&copy.batch, BATCH_SIZE_MAX);
    enum err err = batches_replace(&copy);
    if (copy.fresh >= 0) {
        err = err ? err : fresh_install(&copy, dir, path);
        (void)os->ops->close(os, copy.fresh);
    }
    if (err)
        (void)os->ops->unlink(os, copy.fresh_path);
    (void)os->ops->close(os, copy.source);
    codec_output_deinit(&copy.bytes);
    codec_output_deinit(&copy.batch);
    return err;
}

/* Collects the names of the segments and snapshots, each with its terminating zero. */
static void name_found(void *arg, const char *name, bool is_directory)
{
    const char *suffix = strrchr(name, '.');
    if (suffix && (strcmp(suffix, ".log") == 0 || strcmp(suffix, ".checkpoint") == 0))
        text_add(arg, slice_make(name, strlen(name) + 1));
}

enum err server_relocate_log(struct os *os, const char *dir, const struct server_node *node,
                             struct diag *diag)
{
    struct text names = {0};
    const char *name = "";
    int error = os->ops->list(os, dir, name_found, &names);
    /* A controller that has not run yet may have no log. */
    enum err err = names.failed ? ERR_NO_MEMORY : err_of(error == -ENOENT ? 0 : error);
    for (size_t at = 0; !err && at < names.size; at += strlen(name) + 1) {
        name = names.data + at;
        err = file_relocate(os, dir, name, node);
    }
    if (err)
        diag_set(diag, "cannot write the voters' new addresses to %s/%s: %s", dir, name,
                 err_text(err));
    text_deinit(&names);
    return err;
}
