// Copies entries from the metadata image to an excerpt.
// SPDX-License-Identifier: Apache-2.0
//
// A change is a struct change_head, followed by a key and a value as in image.c. Changes never
// leave the process.
#include "cluster/metadata/excerpt.h"

#include "cluster/metadata/image_state.h"

#define NAME_SIZE_MAX 256

enum change_kind {
    CHANGE_PUT,
    CHANGE_KEEP,            /* a put, if the excerpt that is being replaced has the key */
    CHANGE_SETTINGS_REMOVE, /* the key is a topic's name */
    CHANGE_TOPIC_REMOVE,    /* the key is a topic's id */
    CHANGE_PARTITION,       /* a put; with an empty value, a removal */
};

struct change_head {
    uint32_t kind;
    uint32_t key_size;
    uint32_t value_size;
};

/* --- writing ---------------------------------------------------------------------------------- */

static void change_add(struct text *out, enum change_kind kind, struct slice key,
                       struct slice value)
{
    struct change_head head = {kind, (uint32_t)key.size, (uint32_t)value.size};
    text_add(out, slice_make(&head, sizeof(head)));
    text_add(out, key);
    text_add(out, value);
}

static void settings_add(struct text *out, const struct cluster_entry *each)
{
    for (; each; each = cluster_image_setting_next(each))
        change_add(out, CHANGE_PUT, each->key, each->value);
}

static void type_add(struct text *out, enum change_kind kind, const struct cluster_entry *each)
{
    for (; each; each = cluster_image_next(each))
        change_add(out, kind, each->key, each->value);
}

void cluster_excerpt_restart(struct cluster_excerpt_changes *changes,
                             const struct cluster_image *image)
{
    struct text *out = &changes->bytes;
    type_add(out, CHANGE_PUT, cluster_image_first(image, CLUSTER_RECORD_REGISTER_BROKER));
    type_add(out, CHANGE_KEEP, cluster_image_first(image, CLUSTER_RECORD_TOPIC));
    settings_add(out, cluster_image_default_first(image, false));
    settings_add(out, cluster_image_default_first(image, true));
}

static void topic_add(struct text *out, const struct cluster_image *image, const struct uuid *topic)
{
    struct slice name, id = slice_make(topic->bytes, sizeof(topic->bytes));
    uint8_t key[1 + NAME_SIZE_MAX] = {CLUSTER_RECORD_TOPIC};
    if (!cluster_image_topic_name(image, topic, &name)) {
        change_add(out, CHANGE_TOPIC_REMOVE, id, SLICE_LITERAL(""));
        return;
    }
    memcpy(key + 1, id.data, id.size);
    const struct cluster_entry *entry = cluster_image_find(image, slice_make(key, 1 + id.size));
    change_add(out, CHANGE_PUT, entry->key, entry->value);
    size_t size = MIN(name.size, NAME_SIZE_MAX);
    key[0] = IMAGE_TOPIC_NAME;
    memcpy(key + 1, name.data, size);
    change_add(out, CHANGE_PUT, slice_make(key, 1 + size), id);
    change_add(out, CHANGE_SETTINGS_REMOVE, name, SLICE_LITERAL(""));
    settings_add(out, cluster_image_setting_first(image, CLUSTER_RESOURCE_TOPIC, name));
}

void cluster_excerpt_add(struct cluster_excerpt_changes *changes, const struct cluster_image *image,
                         const struct uuid *topic, int32_t index)
{
    const struct cluster_entry *entry = cluster_image_partition_entry(image, topic, index);
    uint8_t key[1 + sizeof(topic->bytes) + sizeof(index)] = {CLUSTER_RECORD_PARTITION};
    if (!uuid_equal(&changes->topic, topic))
        topic_add(&changes->bytes, image, topic);
    changes->topic = *topic;
    memcpy(key + 1, topic->bytes, sizeof(topic->bytes));
    be32_put(key + 1 + sizeof(topic->bytes), (uint32_t)index);
    change_add(&changes->bytes, CHANGE_PARTITION, slice_make(key, sizeof(key)),
               entry && !list_empty(&entry->here) ? entry->value : SLICE_LITERAL(""));
}

/* --- applying --------------------------------------------------------------------------------- */

static enum err entry_put(struct cluster_image *excerpt, struct slice key, struct slice value)
{
    excerpt->key.size = 0;
    wire_writer_append(&excerpt->key, key);
    return cluster_image_put_bytes(excerpt, value);
}

static enum err settings_remove(struct cluster_image *excerpt, struct slice topic)
{
    cluster_image_key(excerpt, CLUSTER_RECORD_CONFIG);
    wire_writer_int8(&excerpt->key, CLUSTER_RESOURCE_TOPIC);
    cluster_image_key_text(excerpt, topic);
    if (excerpt->key.error == ERR_OK)
        cluster_image_remove_prefix(excerpt);
    return excerpt->key.error;
}

static enum err entry_remove(struct cluster_image *excerpt, uint8_t kind, struct slice rest)
{
    cluster_image_key(excerpt, kind);
    wire_writer_append(&excerpt->key, rest);
    if (excerpt->key.error == ERR_OK)
        cluster_image_remove(excerpt,
                             cluster_image_find(excerpt, wire_writer_output(&excerpt->key)));
    return excerpt->key.error;
}

/* The name and its settings may belong to a new topic already. */
static enum err topic_remove(struct cluster_image *excerpt, struct slice id)
{
    struct uuid topic, named;
    struct slice name;
    enum err err = ERR_OK;
    memcpy(topic.bytes, id.data, sizeof(topic.bytes));
    if (cluster_image_topic_name(excerpt, &topic, &name) &&
        cluster_image_topic(excerpt, name, &named) && uuid_equal(&named, &topic)) {
        err = settings_remove(excerpt, name);
        err = err ? err : entry_remove(excerpt, IMAGE_TOPIC_NAME, name);
    }
    return err ? err : entry_remove(excerpt, CLUSTER_RECORD_TOPIC, id);
}

static enum err partition_put(struct cluster_image *excerpt, struct slice key, struct slice value)
{
    struct uuid topic;
    memcpy(topic.bytes, key.data + 1, sizeof(topic.bytes));
    struct cluster_entry *old = cluster_image_find(excerpt, key);
    if (!old) /* otherwise its removal counts as the change */
        cluster_image_here_note(excerpt, &topic, (int32_t)be32_get(key.data + 1 + sizeof(topic)));
    cluster_image_remove(excerpt, old);
    enum err err = value.size > 0 ? entry_put(excerpt, key, value) : ERR_OK;
    if (value.size > 0 && !err) {
        list_push_back(&excerpt->partitions_here, &cluster_image_find(excerpt, key)->here);
        excerpt->here++;
    }
    return err;
}

enum err cluster_excerpt_apply(struct cluster_image *excerpt, const struct cluster_image *before,
                               struct slice bytes)
{
    enum err err = ERR_OK;
    for (size_t at = 0; !err && at < bytes.size;) {
        struct change_head head;
        memcpy(&head, bytes.data + at, sizeof(head));
        struct slice key = slice_make(bytes.data + at + sizeof(head), head.key_size);
        struct slice value = slice_make(key.data + key.size, head.value_size);
        at += sizeof(head) + key.size + value.size;
        if (head.kind == CHANGE_SETTINGS_REMOVE)
            err = settings_remove(excerpt, key);
        else if (head.kind == CHANGE_TOPIC_REMOVE)
            err = topic_remove(excerpt, key);
        else if (head.kind == CHANGE_PARTITION)
            err = partition_put(excerpt, key, value);
        else if (head.kind == CHANGE_PUT || (before && cluster_image_find(before, key)))
            err = entry_put(excerpt, key, value);
    }
    return err;
}
