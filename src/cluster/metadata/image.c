// Keeps the entries of the metadata image, in the order of their keys.
// SPDX-License-Identifier: Apache-2.0
//
// A key is the record's type in one byte, then:
//   REGISTER_BROKER, REGISTER_CONTROLLER  id i32
//   PRODUCER_IDS                          nothing
//   TOPIC, ACCESS_CONTROL_ENTRY           id uuid
//   PARTITION                             topic id uuid, index i32
//   CONFIG                                resource type i8, resource, name
//   FEATURE_LEVEL, DELEGATION_TOKEN       name
//   USER_SCRAM_CREDENTIAL                 mechanism i8, name
//   CLIENT_QUOTA                          for each entity part: type, 0 or 1, name; then quota key
//   IMAGE_TOPIC_NAME                      name; the value is the topic's id
// Numbers are big-endian. A string that is not last is preceded by its size as u32.
#include "cluster/metadata/image_state.h"

#include <stdio.h>
#include <stdlib.h>

#include "lib/base/shrinkable.h"
#include "lib/base/slice_prefix.h"

/* Most keys begin with a random id, so their first bytes decide without a call. */
static int entry_compare(const struct tree_node *a, const struct tree_node *b)
{
    struct slice left = CONTAINER_OF(a, struct cluster_entry, node)->key;
    struct slice right = CONTAINER_OF(b, struct cluster_entry, node)->key;
    if (MIN(left.size, right.size) >= sizeof(uint64_t) &&
        be64_get(left.data) != be64_get(right.data))
        return be64_get(left.data) < be64_get(right.data) ? -1 : 1;
    return slice_compare(left, right);
}

static struct cluster_entry *entry_of(struct tree_node *node)
{
    return node ? CONTAINER_OF(node, struct cluster_entry, node) : NULL;
}

static size_t entry_size(const struct cluster_entry *entry)
{
    return sizeof(*entry) + entry->key.size + entry->value.size;
}

struct cluster_image *cluster_image_new(struct budget *budget)
{
    struct cluster_image *image = calloc(1, sizeof(*image));
    if (!image)
        return NULL;
    image->budget = budget;
    image->node_id = -1;
    list_init(&image->partitions_here);
    tree_init(&image->entries, entry_compare);
    wire_writer_init_growing(&image->key);
    wire_writer_init_growing(&image->value);
    arena_init(&image->arena, 0);
    return image;
}

void cluster_image_free(struct cluster_image *image)
{
    if (!image)
        return;
    while (image->entries.root)
        cluster_image_remove(image, entry_of(image->entries.root));
    wire_writer_deinit(&image->key);
    wire_writer_deinit(&image->value);
    arena_deinit(&image->arena);
    free(image);
}

void cluster_image_watch(struct cluster_image *image, int32_t node_id, uint32_t serial)
{
    image->node_id = node_id;
    image->topic_changes = image->here_changes = image->acl_changes = (uint64_t)serial << 32;
    image->default_changes = image->quota_changes = image->state_changes = image->acl_changes;
    image->user_changes = image->acl_changes;
}

size_t cluster_image_here(const struct cluster_image *image)
{
    return image->here;
}

uint64_t cluster_image_acl_changes(const struct cluster_image *image)
{
    return image->acl_changes;
}

uint64_t cluster_image_quota_changes(const struct cluster_image *image)
{
    return image->quota_changes;
}

uint64_t cluster_image_user_changes(const struct cluster_image *image)
{
    return image->user_changes;
}

uint64_t cluster_image_here_changes(const struct cluster_image *image)
{
    return image->here_changes;
}

void cluster_image_here_note(struct cluster_image *image, const struct uuid *topic,
                             int32_t partition)
{
    image->here_changed[image->here_changes++ % IMAGE_CHANGES_KEPT] =
        (struct cluster_image_change){topic ? *topic : (struct uuid){{0}}, partition};
}

/* Whether the ring buffer still holds this change; next is the number that the next change will
 * get. */
static bool is_kept(uint64_t change, uint64_t next)
{
    uint64_t first = next & ~(uint64_t)UINT32_MAX; /* this image's first change */
    return change >= first && change <= next &&
           next - change <=
               SHRINKABLE("cluster: metadata changes kept", (size_t)IMAGE_CHANGES_KEPT, 1);
}

bool cluster_image_here_changed(const struct cluster_image *image, uint64_t change,
                                struct cluster_image_change *out)
{
    if (!is_kept(change, image->here_changes))
        return false;
    *out = image->here_changed[change % IMAGE_CHANGES_KEPT];
    return true;
}

/* --- keys ------------------------------------------------------------------------------------- */

void cluster_image_key(struct cluster_image *image, uint8_t kind)
{
    image->key.size = 0;
    wire_writer_int8(&image->key, (int8_t)kind);
}

void cluster_image_key_text(struct cluster_image *image, struct slice text)
{
    wire_writer_uint32(&image->key, (uint32_t)text.size);
    wire_writer_append(&image->key, text);
}

struct cluster_entry *cluster_image_find(const struct cluster_image *image, struct slice key)
{
    struct cluster_entry probe = {.key = key};
    return entry_of(tree_find(&image->entries, &probe.node));
}

static bool has_prefix(const struct cluster_entry *entry, struct slice prefix)
{
    return entry && slice_has_prefix(entry->key, prefix);
}

struct cluster_entry *cluster_image_find_prefix(const struct cluster_image *image,
                                                struct slice prefix)
{
    struct cluster_entry probe = {.key = prefix};
    struct cluster_entry *entry = entry_of(tree_at_least(&image->entries, &probe.node));
    return has_prefix(entry, prefix) ? entry : NULL;
}

/* --- entries ---------------------------------------------------------------------------------- */

void cluster_image_remove(struct cluster_image *image, struct cluster_entry *entry)
{
    if (!entry)
        return;
    tree_remove(&image->entries, &entry->node);
    image->counts[entry->key.data[0]]--;
    if (!list_empty(&entry->here)) {
        struct uuid topic;
        memcpy(topic.bytes, entry->key.data + 1, sizeof(topic.bytes));
        cluster_image_here_note(image, &topic, cluster_image_partition_index(entry));
        image->here--;
    }
    list_remove(&entry->here);
    budget_release(image->budget, entry_size(entry));
    free(entry);
}

void cluster_image_remove_prefix(struct cluster_image *image)
{
    struct slice prefix = wire_writer_output(&image->key);
    struct cluster_entry *entry;
    while ((entry = cluster_image_find_prefix(image, prefix)))
        cluster_image_remove(image, entry);
}

enum err cluster_image_put_bytes(struct cluster_image *image, struct slice value)
{
    struct slice key = wire_writer_output(&image->key);
    size_t size = sizeof(struct cluster_entry) + key.size + value.size;
    /* A full node must continue to read the metadata, or it never learns of a deletion. */
    if (image->key.error != ERR_OK || !budget_charge_passing(image->budget, size))
        return ERR_NO_MEMORY;
    struct cluster_entry *entry = malloc(size);
    if (!entry) {
        budget_release(image->budget, size);
        return ERR_NO_MEMORY;
    }
    uint8_t *bytes = (uint8_t *)(entry + 1);
    memcpy(bytes, key.data, key.size);
    memcpy(bytes + key.size, value.data, value.size);
    *entry = (struct cluster_entry){.key = slice_make(bytes, key.size),
                                    .value = slice_make(bytes + key.size, value.size)};
    list_init(&entry->here);
    struct cluster_entry *old = entry_of(tree_insert(&image->entries, &entry->node));
    if (old) {
        cluster_image_remove(image, old);
        CHECK(!tree_insert(&image->entries, &entry->node));
    }
    image->counts[bytes[0]]++;
    return ERR_OK;
}

enum err cluster_image_put(struct cluster_image *image, const struct cluster_record *record)
{
    image->value.size = 0;
    cluster_record_encode(record, &image->value);
    if (image->value.error != ERR_OK)
        return image->value.error;
    return cluster_image_put_bytes(image, wire_writer_output(&image->value));
}

enum err cluster_image_decode(struct cluster_image *image, const struct cluster_entry *entry,
                              struct cluster_record *out)
{
    return cluster_record_decode(entry->value, &image->arena, out, NULL);
}

/* --- reading ---------------------------------------------------------------------------------- */

const struct cluster_entry *cluster_image_first(const struct cluster_image *image,
                                                enum cluster_record_type type)
{
    uint8_t prefix = (uint8_t)type;
    return cluster_image_find_prefix(image, slice_make(&prefix, 1));
}

const struct cluster_entry *cluster_image_next(const struct cluster_entry *entry)
{
    const struct cluster_entry *next = entry_of(tree_next(&entry->node));
    return has_prefix(next, slice_make(entry->key.data, 1)) ? next : NULL;
}

void cluster_image_walk_begin(const struct cluster_image *image, struct cluster_image_walk *walk)
{
    walk->first = &image->partitions_here;
    walk->next = walk->first->next;
    walk->has_failed = false;
    arena_init(&walk->arena, 0);
}

const struct kafka_partition_record *cluster_image_walk_next(struct cluster_image_walk *walk)
{
    while (walk->next != walk->first) {
        const struct cluster_entry *entry =
            LIST_ENTRY(walk->next, const struct cluster_entry, here);
        walk->next = walk->next->next;
        arena_reset(&walk->arena);
        if (cluster_record_decode(entry->value, &walk->arena, &walk->record, NULL) == ERR_OK)
            return &walk->record.partition;
        walk->has_failed = true;
    }
    cluster_image_walk_end(walk);
    return NULL;
}

void cluster_image_walk_end(struct cluster_image_walk *walk)
{
    arena_deinit(&walk->arena);
}

size_t cluster_image_count(const struct cluster_image *image, enum cluster_record_type type)
{
    return image->counts[type];
}

bool cluster_image_broker(const struct cluster_image *image, int32_t id, struct arena *arena,
                          struct kafka_register_broker_record *out)
{
    uint8_t key[1 + sizeof(id)] = {CLUSTER_RECORD_REGISTER_BROKER};
    struct cluster_record record;
    be32_put(key + 1, (uint32_t)id);
    const struct cluster_entry *entry = cluster_image_find(image, slice_make(key, sizeof(key)));
    if (!entry || cluster_record_decode(entry->value, arena, &record, NULL) != ERR_OK)
        return false;
    *out = record.register_broker;
    return true;
}

/* Finds the entry keyed by kind and name. Returns NULL if none, or if the name is empty or too
 * long. */
static const struct cluster_entry *find_named(const struct cluster_image *image, uint8_t kind,
                                              struct slice name)
{
    uint8_t key[1 + 256] = {kind};
    if (name.size == 0 || name.size >= sizeof(key))
        return NULL;
    memcpy(key + 1, name.data, name.size);
    return cluster_image_find(image, slice_make(key, 1 + name.size));
}

bool cluster_image_topic(const struct cluster_image *image, struct slice name, struct uuid *out_id)
{
    const struct cluster_entry *entry = find_named(image, IMAGE_TOPIC_NAME, name);
    if (!entry)
        return false;
    memcpy(out_id->bytes, entry->value.data, sizeof(out_id->bytes));
    return true;
}

bool cluster_image_topic_name(const struct cluster_image *image, const struct uuid *id,
                              struct slice *out_name)
{
    uint8_t key[1 + sizeof(*id)] = {CLUSTER_RECORD_TOPIC};
    struct cluster_record record;
    struct arena arena;
    memcpy(key + 1, id->bytes, sizeof(id->bytes));
    const struct cluster_entry *entry = cluster_image_find(image, slice_make(key, sizeof(key)));
    arena_init(&arena, 0);
    bool is_found = entry && cluster_record_decode(entry->value, &arena, &record, NULL) == ERR_OK;
    if (is_found)
        *out_name = record.topic.name;
    arena_deinit(&arena);
    return is_found;
}

bool cluster_image_topic_after(const struct cluster_image *image, struct slice after,
                               struct slice *out_name, struct uuid *out_id)
{
    uint8_t key[2 + 256] = {IMAGE_TOPIC_NAME};
    size_t size = MIN(after.size, 256);
    if (size > 0)
        memcpy(key + 1, after.data, size);
    /* The smallest key after this name is the name followed by a zero byte. */
    struct cluster_entry probe = {.key = slice_make(key, 1 + size + (after.data != NULL))};
    const struct cluster_entry *entry = entry_of(tree_at_least(&image->entries, &probe.node));
    if (!has_prefix(entry, slice_make(key, 1)))
        return false;
    *out_name = slice_make(entry->key.data + 1, entry->key.size - 1);
    memcpy(out_id->bytes, entry->value.data, sizeof(out_id->bytes));
    return true;
}

bool cluster_image_topic_is_internal(struct slice name)
{
    return slice_equal_text(name, "__consumer_offsets") ||
           slice_equal_text(name, "__transaction_state") ||
           slice_equal_text(name, "__share_group_state");
}

uint64_t cluster_image_topic_changes(const struct cluster_image *image)
{
    return image->topic_changes;
}

bool cluster_image_topic_changed(const struct cluster_image *image, uint64_t change,
                                 struct uuid *out_id)
{
    if (!is_kept(change, image->topic_changes))
        return false;
    *out_id = image->topics_changed[change % IMAGE_CHANGES_KEPT];
    return true;
}

uint64_t cluster_image_state_changes(const struct cluster_image *image)
{
    return image->state_changes;
}

bool cluster_image_state_changed(const struct cluster_image *image, uint64_t change,
                                 struct uuid *out_id)
{
    if (!is_kept(change, image->state_changes))
        return false;
    *out_id = image->states_changed[change % IMAGE_CHANGES_KEPT];
    return true;
}

const struct cluster_entry *cluster_image_partition_first(const struct cluster_image *image,
                                                          const struct uuid *topic)
{
    uint8_t key[1 + sizeof(topic->bytes)] = {CLUSTER_RECORD_PARTITION};
    memcpy(key + 1, topic->bytes, sizeof(topic->bytes));
    return cluster_image_find_prefix(image, slice_make(key, sizeof(key)));
}

const struct cluster_entry *cluster_image_partition_next(const struct cluster_entry *entry)
{
    const struct cluster_entry *next = entry_of(tree_next(&entry->node));
    return has_prefix(next, slice_make(entry->key.data, 1 + sizeof(struct uuid))) ? next : NULL;
}

int32_t cluster_image_partition_index(const struct cluster_entry *entry)
{
    return (int32_t)be32_get(entry->key.data + 1 + sizeof(struct uuid));
}

const struct cluster_entry *cluster_image_partition_entry(const struct cluster_image *image,
                                                          const struct uuid *topic, int32_t index)
{
    uint8_t key[1 + sizeof(struct uuid) + sizeof(index)] = {CLUSTER_RECORD_PARTITION};
    memcpy(key + 1, topic->bytes, sizeof(struct uuid));
    be32_put(key + 1 + sizeof(struct uuid), (uint32_t)index);
    return cluster_image_find(image, slice_make(key, sizeof(key)));
}

bool cluster_image_partition(const struct cluster_image *image, const struct uuid *topic,
                             int32_t index, struct arena *arena, struct kafka_partition_record *out)
{
    struct cluster_record record;
    const struct cluster_entry *entry = cluster_image_partition_entry(image, topic, index);
    if (!entry || cluster_record_decode(entry->value, arena, &record, NULL) != ERR_OK)
        return false;
    *out = record.partition;
    return true;
}

/* Offset of the resource name in a CONFIG key, after kind, resource type and name size. */
#define SETTING_RESOURCE_AT 6

const struct cluster_entry *cluster_image_setting_first(const struct cluster_image *image,
                                                        enum cluster_resource type,
                                                        struct slice resource)
{
    uint8_t key[SETTING_RESOURCE_AT + 256] = {CLUSTER_RECORD_CONFIG, (uint8_t)type};
    if (resource.size > sizeof(key) - SETTING_RESOURCE_AT)
        return NULL;
    be32_put(key + 2, (uint32_t)resource.size);
    if (resource.size > 0)
        memcpy(key + SETTING_RESOURCE_AT, resource.data, resource.size);
    return cluster_image_find_prefix(image, slice_make(key, SETTING_RESOURCE_AT + resource.size));
}

const struct cluster_entry *cluster_image_setting_next(const struct cluster_entry *entry)
{
    const struct cluster_entry *next = entry_of(tree_next(&entry->node));
    size_t size = SETTING_RESOURCE_AT + be32_get(entry->key.data + 2);
    return has_prefix(next, slice_make(entry->key.data, size)) ? next : NULL;
}

const struct cluster_entry *cluster_image_default_first(const struct cluster_image *image,
                                                        bool is_own)
{
    char name[16] = "";
    if (is_own)
        (void)snprintf(name, sizeof(name), "%d", image->node_id);
    return cluster_image_setting_first(image, CLUSTER_RESOURCE_BROKER, slice_text(name));
}

uint64_t cluster_image_default_changes(const struct cluster_image *image)
{
    return image->default_changes;
}

int16_t cluster_image_feature(const struct cluster_image *image, const char *name)
{
    const struct cluster_entry *entry =
        find_named(image, CLUSTER_RECORD_FEATURE_LEVEL, slice_text(name));
    struct arena arena;
    struct cluster_record record;
    int16_t level = 0;
    arena_init(&arena, 0);
    if (entry && cluster_record_decode(entry->value, &arena, &record, NULL) == ERR_OK)
        level = record.feature_level.feature_level;
    arena_deinit(&arena);
    return level;
}
