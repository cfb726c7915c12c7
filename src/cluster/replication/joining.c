// Records in the catalogue which local topics are joining the cluster.
// SPDX-License-Identifier: Apache-2.0
//
// Key: "replica/join/", id of the local topic (16 bytes). Value: version u8 (1), flags u8 (1: it
// has moved), id of the cluster topic (16 bytes), topic name.
#include "cluster/replication/joining.h"

#include <stdlib.h>

#define PREFIX      "replica/join/"
#define PREFIX_SIZE (sizeof(PREFIX) - 1)
#define ID_SIZE     sizeof(((struct uuid *)NULL)->bytes)
#define VERSION     1
#define HAS_MOVED   1
#define HEAD_SIZE   (2 + ID_SIZE)
#define WAIT_NS     UINT64_C(60000000000) /* timeout for the cluster topic to appear */

static const struct uuid nowhere = {{0}};

static bool has_topic(const struct cluster_joining_topic *joiner)
{
    return !uuid_equal(&joiner->topic, &nowhere);
}

static struct cluster_joining_topic *joiner_new(struct cluster_joining *joining,
                                                const struct uuid *from, struct slice name)
{
    struct cluster_joining_topic *joiner = calloc(1, sizeof(*joiner));
    if (!joiner)
        return NULL;
    joiner->from = *from;
    joiner->name = slice_make(joiner->name_bytes, MIN(name.size, sizeof(joiner->name_bytes)));
    if (joiner->name.size > 0)
        memcpy(joiner->name_bytes, name.data, joiner->name.size);
    list_push_back(&joining->all, &joiner->node);
    return joiner;
}

void cluster_joining_init(struct cluster_joining *joining, struct core *core, struct store *store)
{
    *joining = (struct cluster_joining){.core = core, .store = store};
    list_init(&joining->all);
}

void cluster_joining_deinit(struct cluster_joining *joining)
{
    struct list *node;
    while ((node = list_pop_front(&joining->all)))
        free(LIST_ENTRY(node, struct cluster_joining_topic, node));
}

void cluster_joining_found(struct cluster_joining *joining, struct slice key, struct slice value)
{
    struct uuid from;
    if (key.size != PREFIX_SIZE + ID_SIZE || memcmp(key.data, PREFIX, PREFIX_SIZE) != 0 ||
        value.size < HEAD_SIZE || value.data[0] != VERSION)
        return;
    memcpy(from.bytes, key.data + PREFIX_SIZE, ID_SIZE);
    struct cluster_joining_topic *joiner =
        joiner_new(joining, &from, slice_make(value.data + HEAD_SIZE, value.size - HEAD_SIZE));
    joining->has_failed |= !joiner;
    if (!joiner)
        return;
    memcpy(joiner->topic.bytes, value.data + 2, ID_SIZE);
    joiner->has_moved = value.data[1] & HAS_MOVED;
    joiner->is_empty = true;
}

static void kept(void *arg, enum err err)
{
    struct cluster_joining *joining = arg;
    if (err)
        log_warn(core_logger(joining->core), "cluster",
                 "cannot record that a topic is joining the cluster: %s", err_text(err));
}

void cluster_joining_link(struct cluster_joining *joining, const struct uuid *topic,
                          const struct cluster_image *image)
{
    list_for_each (node, &joining->all) {
        struct cluster_joining_topic *joiner = LIST_ENTRY(node, struct cluster_joining_topic, node);
        struct slice name;
        if (uuid_equal(&joiner->topic, topic))
            return;
        if (has_topic(joiner) || core_now_ns(joining->core) > joiner->until_ns ||
            !cluster_image_topic_name(image, topic, &name) || !slice_equal(name, joiner->name))
            continue;
        joiner->topic = *topic;
        joiner->is_empty = true;
        cluster_joining_store(joining, joiner, kept, joining);
        return;
    }
}

void cluster_joining_held(const struct cluster_joining *joining, struct text *out)
{
    list_for_each (node, &joining->all) {
        const struct cluster_joining_topic *joiner =
            LIST_ENTRY(node, struct cluster_joining_topic, node);
        if (has_topic(joiner) && !joiner->has_moved)
            text_add(out, slice_make(joiner->topic.bytes, ID_SIZE));
    }
}

struct cluster_joining_topic *cluster_joining_find(const struct cluster_joining *joining,
                                                   const struct uuid *from)
{
    list_for_each (node, &joining->all) {
        struct cluster_joining_topic *joiner = LIST_ENTRY(node, struct cluster_joining_topic, node);
        if (uuid_equal(&joiner->from, from))
            return joiner;
    }
    return NULL;
}

struct cluster_joining_topic *cluster_joining_expect(struct cluster_joining *joining,
                                                     const struct uuid *from, struct slice name,
                                                     const struct cluster_image *image)
{
    struct cluster_joining_topic *joiner = cluster_joining_find(joining, from);
    struct uuid topic = nowhere;
    bool is_there = cluster_image_topic(image, name, &topic);
    if (!joiner)
        joiner = joiner_new(joining, from, name);
    if (!joiner)
        return NULL;
    if (!is_there || !uuid_equal(&joiner->topic, &topic))
        joiner->is_empty = false; /* the earlier cluster topic was deleted */
    joiner->topic = is_there ? topic : nowhere;
    joiner->until_ns = core_now_ns(joining->core) + WAIT_NS;
    return joiner;
}

void cluster_joining_store(struct cluster_joining *joining,
                           const struct cluster_joining_topic *joiner, store_done_fn done,
                           void *arg)
{
    uint8_t key[PREFIX_SIZE + ID_SIZE];
    uint8_t value[HEAD_SIZE + CLUSTER_JOINING_NAME_MAX] = {VERSION,
                                                           joiner->has_moved ? HAS_MOVED : 0};
    memcpy(key, PREFIX, PREFIX_SIZE);
    memcpy(key + PREFIX_SIZE, joiner->from.bytes, ID_SIZE);
    memcpy(value + 2, joiner->topic.bytes, ID_SIZE);
    memcpy(value + HEAD_SIZE, joiner->name_bytes, joiner->name.size);
    store_fact_put(joining->store, slice_make(key, sizeof(key)),
                   slice_make(value, HEAD_SIZE + joiner->name.size), done, arg);
}

void cluster_joining_end(struct cluster_joining *joining, struct cluster_joining_topic *take_joiner,
                         store_done_fn done, void *arg)
{
    uint8_t key[PREFIX_SIZE + ID_SIZE];
    memcpy(key, PREFIX, PREFIX_SIZE);
    memcpy(key + PREFIX_SIZE, take_joiner->from.bytes, ID_SIZE);
    list_remove(&take_joiner->node);
    free(take_joiner);
    store_fact_put(joining->store, slice_make(key, sizeof(key)), SLICE_NULL, done, arg);
}
