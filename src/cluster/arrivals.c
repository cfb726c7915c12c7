// Records in the catalogue which local topics are joining the cluster.
// SPDX-License-Identifier: Apache-2.0
//
// Key: "replica/join/", id of the local topic (16 bytes). Value: version u8 (1), flags u8 (1: it
// has moved), id of the cluster topic (16 bytes), topic name.
#include "cluster/arrivals.h"

#include <stdlib.h>

#define PREFIX      "replica/join/"
#define PREFIX_SIZE (sizeof(PREFIX) - 1)
#define ID_SIZE     sizeof(((struct uuid *)NULL)->bytes)
#define VERSION     1
#define HAS_MOVED   1
#define HEAD_SIZE   (2 + ID_SIZE)
#define WAIT_NS     UINT64_C(60000000000) /* timeout for the cluster topic to appear */

static const struct uuid nowhere = {{0}};

static bool has_topic(const struct cluster_arrival *arrival)
{
    return !uuid_equal(&arrival->topic, &nowhere);
}

static struct cluster_arrival *arrival_new(struct cluster_arrivals *arrivals,
                                           const struct uuid *from, struct slice name)
{
    struct cluster_arrival *arrival = calloc(1, sizeof(*arrival));
    if (!arrival)
        return NULL;
    arrival->from = *from;
    arrival->name = slice_make(arrival->name_bytes, MIN(name.size, sizeof(arrival->name_bytes)));
    if (arrival->name.size > 0)
        memcpy(arrival->name_bytes, name.data, arrival->name.size);
    list_push_back(&arrivals->all, &arrival->node);
    return arrival;
}

void cluster_arrivals_init(struct cluster_arrivals *arrivals, struct core *core,
                           struct store *store)
{
    *arrivals = (struct cluster_arrivals){.core = core, .store = store};
    list_init(&arrivals->all);
}

void cluster_arrivals_deinit(struct cluster_arrivals *arrivals)
{
    struct list *node;
    while ((node = list_pop_front(&arrivals->all)))
        free(LIST_ENTRY(node, struct cluster_arrival, node));
}

void cluster_arrivals_found(struct cluster_arrivals *arrivals, struct slice key, struct slice value)
{
    struct uuid from;
    if (key.size != PREFIX_SIZE + ID_SIZE || memcmp(key.data, PREFIX, PREFIX_SIZE) != 0 ||
        value.size < HEAD_SIZE || value.data[0] != VERSION)
        return;
    memcpy(from.bytes, key.data + PREFIX_SIZE, ID_SIZE);
    struct cluster_arrival *arrival =
        arrival_new(arrivals, &from, slice_make(value.data + HEAD_SIZE, value.size - HEAD_SIZE));
    arrivals->has_failed |= !arrival;
    if (!arrival)
        return;
    memcpy(arrival->topic.bytes, value.data + 2, ID_SIZE);
    arrival->has_moved = value.data[1] & HAS_MOVED;
    arrival->is_empty = true;
}

static void kept(void *arg, enum err err)
{
    struct cluster_arrivals *arrivals = arg;
    if (err)
        log_warn(core_logger(arrivals->core), "cluster",
                 "cannot record that a topic is joining the cluster: %s", err_text(err));
}

bool cluster_arrivals_hold(struct cluster_arrivals *arrivals, const struct uuid *topic,
                           const struct cluster_image *image)
{
    list_for_each (node, &arrivals->all) {
        struct cluster_arrival *arrival = LIST_ENTRY(node, struct cluster_arrival, node);
        struct slice name;
        if (uuid_equal(&arrival->topic, topic))
            return !arrival->has_moved;
        if (has_topic(arrival) || core_now_ns(arrivals->core) > arrival->until_ns ||
            !cluster_image_topic_name(image, topic, &name) || !slice_equal(name, arrival->name))
            continue;
        arrival->topic = *topic;
        arrival->is_empty = true;
        cluster_arrivals_keep(arrivals, arrival, kept, arrivals);
        return true;
    }
    return false;
}

struct cluster_arrival *cluster_arrivals_find(const struct cluster_arrivals *arrivals,
                                              const struct uuid *from)
{
    list_for_each (node, &arrivals->all) {
        struct cluster_arrival *arrival = LIST_ENTRY(node, struct cluster_arrival, node);
        if (uuid_equal(&arrival->from, from))
            return arrival;
    }
    return NULL;
}

struct cluster_arrival *cluster_arrivals_expect(struct cluster_arrivals *arrivals,
                                                const struct uuid *from, struct slice name,
                                                const struct cluster_image *image)
{
    struct cluster_arrival *arrival = cluster_arrivals_find(arrivals, from);
    struct uuid topic = nowhere;
    bool is_there = cluster_image_topic(image, name, &topic);
    if (!arrival)
        arrival = arrival_new(arrivals, from, name);
    if (!arrival)
        return NULL;
    if (!is_there || !uuid_equal(&arrival->topic, &topic))
        arrival->is_empty = false; /* the earlier cluster topic was deleted */
    arrival->topic = is_there ? topic : nowhere;
    arrival->until_ns = core_now_ns(arrivals->core) + WAIT_NS;
    return arrival;
}

void cluster_arrivals_keep(struct cluster_arrivals *arrivals, const struct cluster_arrival *arrival,
                           store_done_fn done, void *arg)
{
    uint8_t key[PREFIX_SIZE + ID_SIZE];
    uint8_t value[HEAD_SIZE + CLUSTER_ARRIVAL_NAME_MAX] = {VERSION,
                                                           arrival->has_moved ? HAS_MOVED : 0};
    memcpy(key, PREFIX, PREFIX_SIZE);
    memcpy(key + PREFIX_SIZE, arrival->from.bytes, ID_SIZE);
    memcpy(value + 2, arrival->topic.bytes, ID_SIZE);
    memcpy(value + HEAD_SIZE, arrival->name_bytes, arrival->name.size);
    store_fact_put(arrivals->store, slice_make(key, sizeof(key)),
                   slice_make(value, HEAD_SIZE + arrival->name.size), done, arg);
}

void cluster_arrivals_end(struct cluster_arrivals *arrivals, struct cluster_arrival *take_arrival,
                          store_done_fn done, void *arg)
{
    uint8_t key[PREFIX_SIZE + ID_SIZE];
    memcpy(key, PREFIX, PREFIX_SIZE);
    memcpy(key + PREFIX_SIZE, take_arrival->from.bytes, ID_SIZE);
    list_remove(&take_arrival->node);
    free(take_arrival);
    store_fact_put(arrivals->store, slice_make(key, sizeof(key)), SLICE_NULL, done, arg);
}
