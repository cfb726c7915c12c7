// Scans the log directories of an Apache Kafka broker.
// SPDX-License-Identifier: Apache-2.0
//
// A log directory contains meta.properties, log-start-offset-checkpoint, and one directory per
// partition (topic-index), whose partition.metadata holds the topic id. Directories that Kafka is
// about to delete or replace have a different suffix.
#include "store/import/log_dirs.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/base/endian.h"
#include "lib/base/hash.h"
#include "lib/base/text.h"

#define PATH_SIZE     4096
#define FILE_SIZE_MAX (64u << 20)
#define METADATA_NAME "__cluster_metadata-0"

/* --- small files --- */

/* Reads a whole file into the arena; *out is null if the file does not exist. */
static enum err file_read(struct import_log_dirs *source, const char *dir, const char *name,
                          struct slice *out)
{
    char path[PATH_SIZE];
    struct os *os = source->os;
    struct os_stat stat = {0};
    *out = SLICE_NULL;
    (void)snprintf(path, sizeof(path), "%s/%s", dir, name);
    int fd = os->ops->open(os, path, OS_OPEN_READ);
    if (fd == -ENOENT)
        return ERR_OK;
    int error = fd < 0 ? fd : os->ops->fstat(os, fd, &stat);
    enum err err = error < 0 ? err_from_errno(-error) : ERR_OK;
    if (err == ERR_OK && stat.size_bytes > FILE_SIZE_MAX)
        err = ERR_TOO_LARGE;
    uint8_t *bytes = err == ERR_OK ? arena_alloc(&source->arena, stat.size_bytes + 1) : NULL;
    size_t size = 0;
    while (bytes && size < stat.size_bytes) {
        ssize_t got = os->ops->pread(os, fd, bytes + size, stat.size_bytes - size, size);
        if (got <= 0 && got != -EINTR)
            break;
        size += got > 0 ? (size_t)got : 0;
    }
    if (fd >= 0)
        os->ops->close(os, fd);
    if (err == ERR_OK && !bytes)
        err = ERR_NO_MEMORY;
    if (err == ERR_OK)
        *out = slice_make(bytes, size);
    return err;
}

/* Takes the next line, without its terminator. Returns false at the end of the input. */
static bool line_next(struct slice *rest, struct slice *out)
{
    if (!rest->data || rest->size == 0)
        return false;
    const uint8_t *end = memchr(rest->data, '\n', rest->size);
    size_t size = end ? (size_t)(end - rest->data) : rest->size;
    *out = slice_make(rest->data, size);
    size += end != NULL;
    *rest = slice_make(rest->data + size, rest->size - size);
    while (out->size > 0 && out->data[out->size - 1] == '\r')
        out->size--;
    return true;
}

/* Returns the rest of the first line that starts with name. */
static struct slice value_of(struct slice text, const char *name)
{
    struct slice line;
    size_t size = strlen(name);
    while (line_next(&text, &line)) {
        if (line.size > size && memcmp(line.data, name, size) == 0)
            return slice_make(line.data + size, line.size - size);
    }
    return SLICE_NULL;
}

/* --- partitions --- */

static struct import_topic *topic_of(struct import_log_dirs *source, struct slice name)
{
    struct import_topic *topic = map_get(&source->by_name, name);
    if (topic)
        return topic;
    topic = arena_alloc_array(&source->arena, 1, sizeof(*topic));
    if (!topic)
        return NULL;
    topic->name = arena_copy(&source->arena, name);
    list_init(&topic->node);
    if (!topic->name.data || !map_put(&source->by_name, topic->name, topic, NULL))
        return NULL;
    struct list *at = source->topics.next;
    while (at != &source->topics &&
           slice_compare(LIST_ENTRY(at, struct import_topic, node)->name, name) < 0)
        at = at->next;
    list_insert_before(at, &topic->node);
    return topic;
}

struct listing {
    struct import_log_dirs *source;
    const char *dir;
    bool has_metadata;
};

/* Splits a name like "orders-12". Other names are not Kafka logs, or are marked for deletion. */
static bool name_split(const char *name, struct slice *out_topic, uint32_t *out_index)
{
    const char *dash = strrchr(name, '-');
    int64_t index;
    if (!dash || dash == name || !text_parse_i64(slice_text(dash + 1), &index) || index < 0 ||
        index > INT32_MAX)
        return false;
    *out_topic = slice_make(name, (size_t)(dash - name));
    *out_index = (uint32_t)index;
    return true;
}

/* leader-epoch-checkpoint has a version, a count, and "epoch offset" lines in ascending order. */
static enum err epoch_read(struct import_log_dirs *source, const char *dir, int32_t *out)
{
    struct slice text, line;
    enum err err = file_read(source, dir, "leader-epoch-checkpoint", &text);
    while (line_next(&text, &line)) {
        const uint8_t *blank = memchr(line.data, ' ', line.size);
        int64_t epoch;
        if (blank && text_parse_i64(slice_make(line.data, (size_t)(blank - line.data)), &epoch) &&
            epoch >= 0 && epoch <= INT32_MAX)
            *out = (int32_t)epoch;
    }
    return err;
}

static enum err partition_add(struct import_log_dirs *source, const char *dir, const char *name)
{
    struct slice topic_name;
    uint32_t index;
    char path[PATH_SIZE];
    if (!name_split(name, &topic_name, &index))
        return ERR_OK;
    struct import_topic *topic = topic_of(source, topic_name);
    struct import_partition *partition = arena_alloc_array(&source->arena, 1, sizeof(*partition));
    (void)snprintf(path, sizeof(path), "%s/%s", dir, name);
    struct slice copy = arena_copy(&source->arena, slice_text(path));
    if (!topic || !partition || !copy.data)
        return ERR_NO_MEMORY;
    *partition = (struct import_partition){
        .next = topic->partitions, .index = index, .dir = (const char *)copy.data};
    topic->partitions = partition;
    topic->partition_count = MAX(topic->partition_count, index + 1);
    struct slice text;
    enum err err = file_read(source, path, "partition.metadata", &text);
    struct slice id = value_of(text, "topic_id: ");
    if (err == ERR_OK && id.size > 0 && !uuid_from_text(id, &topic->id))
        err = ERR_CORRUPT;
    return err == ERR_OK ? epoch_read(source, path, &partition->epoch) : err;
}

static void entry_found(void *arg, const char *name, bool is_directory)
{
    struct listing *listing = arg;
    if (!is_directory || listing->source->err != ERR_OK)
        return;
    if (strcmp(name, METADATA_NAME) == 0)
        listing->has_metadata = true;
    else
        listing->source->err = partition_add(listing->source, listing->dir, name);
}

/* The checkpoint file has a version, a count, and "topic partition offset" lines. */
static enum err starts_read(struct import_log_dirs *source, const char *dir)
{
    struct slice text, line;
    enum err err = file_read(source, dir, "log-start-offset-checkpoint", &text);
    while (err == ERR_OK && line_next(&text, &line)) {
        const uint8_t *first = memchr(line.data, ' ', line.size);
        const uint8_t *second =
            first ? memchr(first + 1, ' ', line.size - (size_t)(first + 1 - line.data)) : NULL;
        int64_t index, start;
        if (!second)
            continue;
        const uint8_t *end = line.data + line.size;
        struct import_topic *topic =
            map_get(&source->by_name, slice_make(line.data, (size_t)(first - line.data)));
        if (!topic ||
            !text_parse_i64(slice_make(first + 1, (size_t)(second - first - 1)), &index) ||
            !text_parse_i64(slice_make(second + 1, (size_t)(end - second - 1)), &start))
            continue;
        for (struct import_partition *each = topic->partitions; each; each = each->next)
            if (each->index == index && start > 0)
                each->start = start;
    }
    return err;
}

/* --- one log directory --- */

/* The broker holds a lock on the file .lock while it runs. */
static bool is_running(const struct import_log_dirs *source, const char *dir)
{
    char path[PATH_SIZE];
    struct os *os = source->os;
    (void)snprintf(path, sizeof(path), "%s/.lock", dir);
    int fd = os->ops->open(os, path, OS_OPEN_READ);
    bool is_locked = fd >= 0 && os->ops->is_record_locked(os, fd);
    if (fd >= 0)
        os->ops->close(os, fd);
    return is_locked;
}

static enum err dir_read(struct import_log_dirs *source, const char *dir, struct diag *diag)
{
    struct slice text;
    char path[PATH_SIZE];
    struct os_stat stat;
    enum err err = file_read(source, dir, "meta.properties", &text);
    if (err == ERR_OK && !text.data) {
        diag_set(diag,
                 "%s is not an Apache Kafka log directory: it has no meta.properties. Specify the "
                 "directories from the broker's log.dirs",
                 dir);
        return ERR_INVALID;
    }
    if (err == ERR_OK && is_running(source, dir)) {
        diag_set(diag, "the Kafka broker that uses %s is running: stop it first", dir);
        return ERR_BUSY;
    }
    struct slice id = value_of(text, "cluster.id=");
    source->cluster_id = id.data ? id : source->cluster_id;
    (void)snprintf(path, sizeof(path), "%s/.kafka_cleanshutdown", dir);
    source->was_stopped &= source->os->ops->stat(source->os, path, &stat) == 0;
    struct listing listing = {source, dir, false};
    int error = err == ERR_OK ? source->os->ops->list(source->os, dir, entry_found, &listing) : 0;
    if (err == ERR_OK)
        err = error < 0 ? err_from_errno(-error) : source->err;
    if (err == ERR_OK)
        err = starts_read(source, dir);
    if (err == ERR_OK && listing.has_metadata) {
        (void)snprintf(path, sizeof(path), "%s/" METADATA_NAME, dir);
        err = import_metadata_read(source, path);
    }
    if (err != ERR_OK)
        diag_set(diag, "cannot read %s: %s", dir, err_text(err));
    return err;
}

/* Topics from before Kafka 2.8 have no id. Derives one from the name, so that an import that
 * resumes after a crash gets the same id. */
static void ids_complete(struct import_log_dirs *source)
{
    static const uint64_t keys[2][2] = {{1, 2}, {3, 4}};
    list_for_each (node, &source->topics) {
        struct import_topic *topic = LIST_ENTRY(node, struct import_topic, node);
        uint8_t bytes[16];
        if (!uuid_is_zero(&topic->id))
            continue;
        be64_put(bytes, hash_siphash(keys[0], topic->name));
        be64_put(bytes + 8, hash_siphash(keys[1], topic->name));
        topic->id = uuid_from_random(bytes);
    }
}

/* Attaches the settings from the metadata log to the topics found on disk. */
static void settings_take(struct import_log_dirs *source)
{
    size_t found_count = 0;
    list_for_each (node, &source->topics) {
        struct import_topic *topic = LIST_ENTRY(node, struct import_topic, node);
        const struct import_topic *known =
            map_get(&source->by_id, slice_make(topic->id.bytes, sizeof(topic->id.bytes)));
        if (known)
            topic->settings = known->settings;
        found_count += known != NULL;
    }
    source->absent_topic_count = source->by_id.count - MIN(found_count, source->by_id.count);
}

enum err import_log_dirs_read(struct import_log_dirs *source, struct os *os,
                              const char *const *dirs, size_t count, struct diag *diag)
{
    uint64_t seed;
    *source = (struct import_log_dirs){.os = os, .was_stopped = true};
    os->ops->random(os, &seed, sizeof(seed));
    arena_init(&source->arena, 0);
    list_init(&source->topics);
    map_init(&source->by_name, seed);
    map_init(&source->by_id, seed);
    map_init(&source->acls, seed);
    map_init(&source->credentials, seed);
    map_init(&source->configs, seed);
    enum err err = ERR_OK;
    for (size_t i = 0; i < count && err == ERR_OK; i++)
        err = dir_read(source, dirs[i], diag);
    if (err != ERR_OK)
        return err;
    settings_take(source);
    ids_complete(source);
    return ERR_OK;
}

void import_log_dirs_deinit(struct import_log_dirs *source)
{
    map_deinit(&source->by_name);
    map_deinit(&source->by_id);
    map_deinit(&source->acls);
    map_deinit(&source->credentials);
    map_deinit(&source->configs);
    arena_deinit(&source->arena);
}

const struct import_topic *import_log_dirs_find(const struct import_log_dirs *source,
                                                const struct uuid *id)
{
    list_for_each (node, &source->topics) {
        const struct import_topic *topic = LIST_ENTRY(node, struct import_topic, node);
        if (uuid_equal(&topic->id, id))
            return topic;
    }
    return NULL;
}
