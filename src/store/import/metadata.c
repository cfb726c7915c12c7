// Reads topics, their settings, ACLs and SCRAM users from the log of a KRaft controller.
// SPDX-License-Identifier: Apache-2.0
//
// The log begins with the newest snapshot (<offset>-<epoch>.checkpoint); segments follow. Each
// record's value has a frame version (1), the record's type and version, and fields in the flexible
// encoding:
//   2 Topic: name, id      4 Config: resource type i8, its name, name, value      9 RemoveTopic: id
//   11 UserScramCredential and 22 its removal: user, mechanism i8, ...
//   15 ProducerIds: broker i32, its epoch i64, next producer id i64
//   18 AccessControlEntry: id, resource type i8, its name, ...      19 its removal: id
#include <stdio.h>
#include <stdlib.h>

#include "lib/base/text.h"
#include "lib/record/codec.h"
#include "lib/wire/reader.h"
#include "store/import/batches.h"
#include "store/import/log_dirs.h"

#define PATH_SIZE         4096
#define RECORDS_SIZE_MAX  (256u << 20)
#define FRAME_VERSION     1
#define RESOURCE_IS_TOPIC 2

enum metadata_type {
    METADATA_TOPIC = 2,
    METADATA_CONFIG = 4,
    METADATA_REMOVE_TOPIC = 9,
    METADATA_CREDENTIAL = 11,
    METADATA_PRODUCER_IDS = 15,
    METADATA_ACL = 18,
    METADATA_REMOVE_ACL = 19,
    METADATA_REMOVE_CREDENTIAL = 22,
};

struct metadata {
    struct import_log_dirs *source;
    char (*names)[64]; /* file names */
    size_t count;
    size_t capacity;
    int64_t offset; /* records below this offset are covered by the snapshot */
    enum err err;
};

static struct slice key_of(const struct uuid *id)
{
    return slice_make(id->bytes, sizeof(id->bytes));
}

static enum err topic_put(struct import_log_dirs *source, struct slice name, const struct uuid *id)
{
    struct import_topic *topic = arena_alloc_array(&source->arena, 1, sizeof(*topic));
    if (!topic)
        return ERR_NO_MEMORY;
    topic->name = arena_copy(&source->arena, name);
    topic->id = *id;
    return topic->name.data && map_put(&source->by_id, key_of(&topic->id), topic, NULL)
               ? ERR_OK
               : ERR_NO_MEMORY;
}

static struct import_topic *topic_named(const struct import_log_dirs *source, struct slice name)
{
    size_t position = 0;
    struct import_topic *topic;
    while ((topic = map_next(&source->by_id, &position)))
        if (slice_equal(topic->name, name))
            return topic;
    return NULL;
}

/* A null value resets the setting to its default. */
static enum err setting_put(struct import_log_dirs *source, struct import_topic *topic,
                            struct slice name, struct slice value)
{
    struct import_setting **at = &topic->settings;
    while (*at && !slice_equal((*at)->name, name))
        at = &(*at)->next;
    if (!value.data) {
        *at = *at ? (*at)->next : NULL;
        return ERR_OK;
    }
    if (!*at) {
        *at = arena_alloc_array(&source->arena, 1, sizeof(**at));
        if (!*at)
            return ERR_NO_MEMORY;
        (*at)->name = arena_copy(&source->arena, name);
    }
    (*at)->value = arena_copy(&source->arena, value);
    return (*at)->name.data && (*at)->value.data ? ERR_OK : ERR_NO_MEMORY;
}

/* A null value removes the record. */
static enum err record_put(struct import_log_dirs *source, struct map *map, struct slice key,
                           struct slice name, struct slice value)
{
    if (!value.data) {
        (void)map_remove(map, key);
        return ERR_OK;
    }
    struct import_record *record = arena_alloc_array(&source->arena, 1, sizeof(*record));
    if (!record)
        return ERR_NO_MEMORY;
    key = arena_copy(&source->arena, key);
    record->name = arena_copy(&source->arena, name);
    record->value = arena_copy(&source->arena, value);
    bool is_copied = key.data && (record->name.data || name.size == 0) && record->value.data;
    return is_copied && map_put(map, key, record, NULL) ? ERR_OK : ERR_NO_MEMORY;
}

static enum err config_take(struct import_log_dirs *source, struct wire_reader *r,
                            struct slice record)
{
    const uint8_t *type = wire_reader_take(r, 1);
    struct slice resource = wire_reader_string(r), name = wire_reader_string(r);
    struct slice value = wire_reader_string_nullable(r, true);
    if (r->error != ERR_OK)
        return r->error;
    if (*type != RESOURCE_IS_TOPIC) {
        /* The type, the resource and the name are adjacent in the record. */
        struct slice key = slice_make(type, (size_t)(name.data + name.size - type));
        return record_put(source, &source->configs, key, name, value.data ? record : SLICE_NULL);
    }
    struct import_topic *topic = topic_named(source, resource);
    return topic ? setting_put(source, topic, name, value) : ERR_OK;
}

static enum err acl_take(struct import_log_dirs *source, struct wire_reader *r, struct slice value)
{
    struct uuid id = wire_reader_uuid(r);
    struct slice name = SLICE_NULL;
    if (value.data) {
        (void)wire_reader_int8(r);
        name = wire_reader_string(r);
    }
    return r->error != ERR_OK ? r->error
                              : record_put(source, &source->acls, key_of(&id), name, value);
}

static enum err credential_take(struct import_log_dirs *source, struct wire_reader *r,
                                struct slice value)
{
    struct slice name = wire_reader_string(r);
    const uint8_t *mechanism = wire_reader_take(r, 1);
    if (r->error != ERR_OK)
        return r->error;
    /* the name and the mechanism are adjacent in the record */
    struct slice key = slice_make(mechanism - name.size, name.size + 1);
    return record_put(source, &source->credentials, key, name, value);
}

static enum err record_take(struct import_log_dirs *source, struct slice value)
{
    struct wire_reader r;
    wire_reader_init(&r, value, &source->arena);
    r.flexible = true;
    uint32_t frame = wire_reader_uvarint(&r);
    uint32_t type = wire_reader_uvarint(&r);
    (void)wire_reader_uvarint(&r);
    if (r.error != ERR_OK || frame != FRAME_VERSION)
        return ERR_CORRUPT;
    switch (type) {
    case METADATA_CONFIG:
        return config_take(source, &r, value);
    case METADATA_TOPIC: {
        struct slice name = wire_reader_string(&r);
        struct uuid id = wire_reader_uuid(&r);
        return r.error != ERR_OK ? r.error : topic_put(source, name, &id);
    }
    case METADATA_REMOVE_TOPIC: {
        struct uuid id = wire_reader_uuid(&r);
        if (r.error == ERR_OK)
            (void)map_remove(&source->by_id, key_of(&id));
        return r.error;
    }
    case METADATA_ACL:
    case METADATA_REMOVE_ACL:
        return acl_take(source, &r, type == METADATA_ACL ? value : SLICE_NULL);
    case METADATA_CREDENTIAL:
    case METADATA_REMOVE_CREDENTIAL:
        return credential_take(source, &r, type == METADATA_CREDENTIAL ? value : SLICE_NULL);
    case METADATA_PRODUCER_IDS: {
        (void)wire_reader_int32(&r);
        (void)wire_reader_int64(&r);
        int64_t next = wire_reader_int64(&r);
        source->producer_next = MAX(source->producer_next, next);
        return r.error;
    }
    default:
        source->omitted[MIN(type, (uint32_t)IMPORT_RECORD_TYPE_COUNT - 1)]++;
        return ERR_OK;
    }
}

static enum err batch_take(struct metadata *metadata, const struct import_batches *in)
{
    struct codec_output scratch;
    struct slice records;
    struct record record;
    if (in->header.attributes & BATCH_CONTROL)
        return ERR_OK;
    codec_output_init(&scratch, RECORDS_SIZE_MAX);
    enum err err = codec_batch_records(in->batch, &scratch, &records);
    while (err == ERR_OK && (err = record_next(&records, &record)) == ERR_OK) {
        if (in->header.base_offset + record.offset_delta >= metadata->offset)
            err = record_take(metadata->source, record.value);
    }
    codec_output_deinit(&scratch);
    return err == ERR_NOT_FOUND ? ERR_OK : err;
}

static enum err file_take(struct metadata *metadata, const char *dir, const char *name)
{
    char path[PATH_SIZE];
    struct import_batches in;
    bool is_old;
    (void)snprintf(path, sizeof(path), "%s/%s", dir, name);
    enum err err = import_batches_open(&in, metadata->source->os, path);
    while (err == ERR_OK && (err = import_batches_next(&in, &is_old)) == ERR_OK)
        err = batch_take(metadata, &in);
    struct os_stat stat;
    if (err == ERR_CORRUPT && in.os->ops->fstat(in.os, in.fd, &stat) == 0)
        metadata->source->metadata_lost_bytes += stat.size_bytes - in.position;
    import_batches_close(&in);
    return err == ERR_NOT_FOUND || err == ERR_CORRUPT ? ERR_OK : err; /* the tail may be torn */
}

static void name_found(void *arg, const char *name, bool is_directory)
{
    struct metadata *metadata = arg;
    size_t size = strlen(name);
    bool is_log = size == 24 && strcmp(name + 20, ".log") == 0;
    bool is_snapshot = size > 31 && strcmp(name + size - 11, ".checkpoint") == 0;
    if (is_directory || (!is_log && !is_snapshot) || size >= sizeof(*metadata->names) ||
        metadata->err != ERR_OK)
        return;
    if (metadata->count == metadata->capacity) {
        size_t capacity = metadata->capacity ? metadata->capacity * 2 : 8;
        void *grown = realloc(metadata->names, capacity * sizeof(*metadata->names));
        if (!grown) {
            metadata->err = ERR_NO_MEMORY;
            return;
        }
        metadata->names = grown;
        metadata->capacity = capacity;
    }
    memcpy(metadata->names[metadata->count++], name, size + 1);
}

static int name_compare(const void *a, const void *b)
{
    return strcmp(a, b);
}

enum err import_metadata_read(struct import_log_dirs *source, const char *dir)
{
    struct metadata metadata = {.source = source};
    const char *snapshot = NULL;
    int error = source->os->ops->list(source->os, dir, name_found, &metadata);
    enum err err = error < 0 ? err_from_errno(-error) : metadata.err;
    if (metadata.count > 0)
        qsort(metadata.names, metadata.count, sizeof(*metadata.names), name_compare);
    for (size_t i = 0; i < metadata.count; i++)
        if (strchr(metadata.names[i], '-'))
            snapshot = metadata.names[i];
    if (err == ERR_OK && snapshot) {
        err = file_take(&metadata, dir, snapshot);
        metadata.offset = strtoll(snapshot, NULL, 10);
    }
    for (size_t i = 0; i < metadata.count && err == ERR_OK; i++)
        if (!strchr(metadata.names[i], '-'))
            err = file_take(&metadata, dir, metadata.names[i]);
    free(metadata.names);
    source->has_metadata = true;
    return err;
}
