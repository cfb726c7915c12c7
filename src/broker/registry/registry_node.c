// Reads and writes the JSON values that describe a node.
// SPDX-License-Identifier: Apache-2.0
#include "broker/registry/node.h"

#include <stdio.h>
#include <strings.h>

#include "broker/owner.h"
#include "broker/registry/state.h"
#include "cluster/cluster.h"
#include "lib/json/json.h"

static int64_t limit_of(const struct json_node *root, const char *key)
{
    int64_t limit;
    return json_to_int(json_get(root, key), &limit) ? limit : -1;
}

enum err broker_registry_node_parse(const struct broker_registry_entry *entry, struct arena *arena,
                                    struct broker_registry_node *out)
{
    size_t skip = strlen(BROKER_REGISTRY_NODE_PREFIX);
    struct json_node *root;
    int64_t id;
    if (entry->key.size <= skip ||
        !text_parse_i64(slice_make(entry->key.data + skip, entry->key.size - skip), &id) ||
        id < 0 || id > INT32_MAX)
        return ERR_CORRUPT;
    struct slice value = arena_copy(arena, entry->value);
    enum err err = value.data ? json_parse(value, JSON_TREE_UNIQUE, arena, &root) : ERR_NO_MEMORY;
    if (err || json_get_string(root, "name").size == 0)
        return err == ERR_NO_MEMORY ? err : ERR_CORRUPT;
    const struct json_node *list = json_get(root, "tags");
    size_t count = json_is(list, JSON_ARRAY) ? list->count : 0;
    struct slice *tags = arena_alloc_array(arena, count, sizeof(*tags));
    if (!tags)
        return ERR_NO_MEMORY;
    *out = (struct broker_registry_node){
        .id = (int32_t)id,
        .name = json_get_string(root, "name"),
        .tags = tags,
        .memory_size_max = limit_of(root, "max_memory"),
        .storage_size_max = limit_of(root, "max_storage"),
        .level = json_get_int(root, "level"),
        .unlinked = json_get_string(root, "unlinked"),
        .is_memory_full = json_is(json_get(root, "memory_full"), JSON_TRUE),
    };
    for (const struct json_node *tag = count > 0 ? list->first : NULL; tag; tag = tag->next)
        if (tag->kind == JSON_STRING)
            tags[out->tag_count++] = tag->text;
    return ERR_OK;
}

enum err broker_registry_node_check_level(struct core *core, const char *feature, struct diag *diag)
{
    const int64_t level = BROKER_REGISTRY_NODE_LEVEL;
    const struct broker *broker = broker_of(core);
    const struct cluster_image *image =
        broker->cluster_ops ? broker->cluster_ops->metadata(broker->cluster) : NULL;
    const struct cluster_entry *at =
        image ? cluster_image_first(image, CLUSTER_RECORD_REGISTER_BROKER) : NULL;
    struct broker_registry_node node = {.level = level};
    struct arena arena;
    enum err err = ERR_OK;
    arena_init(&arena, 0);
    for (; at && err != ERR_NO_MEMORY && node.level >= level; at = cluster_image_next(at)) {
        char key[BROKER_REGISTRY_NODE_KEY_SIZE];
        struct cluster_record record;
        err = cluster_record_decode(at->value, &arena, &record, NULL);
        if (err)
            continue;
        const struct broker_registry_entry *entry = broker_registry_get(
            broker->registry, broker_registry_node_key(BROKER_REGISTRY_NODE_PREFIX,
                                                       record.register_broker.broker_id, key));
        if (entry)
            err = broker_registry_node_parse(entry, &arena, &node);
    }
    arena_deinit(&arena);
    if (err == ERR_NO_MEMORY) {
        diag_set(diag, "%s: %s", feature, err_text(err));
        return err;
    }
    if (node.level >= level)
        return ERR_OK;
    diag_set(diag, "%s: node %d runs an earlier release; upgrade all nodes first", feature,
             node.id);
    return ERR_INVALID;
}

void broker_registry_node_write(const struct broker_registry_node *node, struct text *out)
{
    struct json_writer *w = JSON_WRITER(out, JSON_PLAIN);
    json_object(w, NULL);
    json_int(w, "level", node->level);
    json_string(w, "name", node->name);
    json_array(w, "tags");
    for (size_t i = 0; i < node->tag_count; i++)
        json_string(w, NULL, node->tags[i]);
    json_end(w);
    json_int(w, "max_memory", node->memory_size_max);
    json_int(w, "max_storage", node->storage_size_max);
    json_string_nonempty(w, "unlinked", node->unlinked);
    if (node->is_memory_full)
        json_bool(w, "memory_full", true);
    json_end(w);
}

struct slice broker_registry_node_key(const char *prefix, int32_t id,
                                      char memory[BROKER_REGISTRY_NODE_KEY_SIZE])
{
    (void)snprintf(memory, BROKER_REGISTRY_NODE_KEY_SIZE, "%s%d", prefix, id);
    return slice_text(memory);
}

bool broker_registry_node_is_unlinked(const struct broker_registry_node *node, struct slice account)
{
    for (size_t start = 0, end = 0; end < node->unlinked.size; end++) {
        if (node->unlinked.data[end] != '\n')
            continue;
        if (slice_equal(slice_make(node->unlinked.data + start, end - start), account))
            return true;
        start = end + 1;
    }
    return false;
}

bool broker_registry_node_has_tag(const struct broker_registry_node *node, struct slice tag)
{
    for (size_t i = 0; i < node->tag_count && tag.size > 0; i++)
        if (node->tags[i].size == tag.size &&
            strncasecmp((const char *)node->tags[i].data, (const char *)tag.data, tag.size) == 0)
            return true;
    return false;
}

bool broker_registry_node_satisfies(const struct broker_registry_node *node, struct slice tag)
{
    if (tag.size > 0 && tag.data[0] == '!')
        return !broker_registry_node_has_tag(node, slice_make(tag.data + 1, tag.size - 1));
    return broker_registry_node_has_tag(node, tag);
}

struct slice broker_registry_node_prefixed(const struct slice *tags, size_t count,
                                           struct slice prefix)
{
    for (size_t i = 0; i < count; i++)
        if (tags[i].size >= prefix.size &&
            strncasecmp((const char *)tags[i].data, (const char *)prefix.data, prefix.size) == 0)
            return tags[i];
    return SLICE_NULL;
}

enum broker_registry_wanted broker_registry_node_wanted(const struct broker_registry *registry,
                                                        int32_t id)
{
    char key[BROKER_REGISTRY_NODE_KEY_SIZE];
    struct json_token state;
    const struct broker_registry_entry *entry =
        broker_registry_get(registry, broker_registry_node_key(BROKER_REGISTRY_LEAVING, id, key));
    if (!entry)
        return BROKER_REGISTRY_IN_SERVICE;
    if (!json_find(entry->value, "wanted", &state))
        return BROKER_REGISTRY_EVACUATING;
    return slice_equal_text(state.raw, "removing")  ? BROKER_REGISTRY_REMOVING
           : slice_equal_text(state.raw, "removed") ? BROKER_REGISTRY_REMOVED
                                                    : BROKER_REGISTRY_EVACUATING;
}

struct slice broker_registry_node_wanted_value(enum broker_registry_wanted wanted)
{
    static const char *const values[] = {
        [BROKER_REGISTRY_EVACUATING] = "{\"wanted\":\"evacuating\"}",
        [BROKER_REGISTRY_REMOVING] = "{\"wanted\":\"removing\"}",
        [BROKER_REGISTRY_REMOVED] = "{\"wanted\":\"removed\"}",
    };
    return values[wanted] ? slice_text(values[wanted]) : SLICE_NULL;
}
