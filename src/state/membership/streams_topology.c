// Encodes and decodes Kafka's topology record of a streams group. KIP-1071.
// SPDX-License-Identifier: Apache-2.0
//
// Notation as in consumer_record.c; every structure ends with a section of tags, which is empty.
//   value 23: version i16 (0), epoch i32, subtopologies []{id string, sources []string, expressions
//             []string (none), changelogs []topic, sinks []string, repartition sources []topic,
//             co-partitioned []{sources []i16, expressions []i16 (none), repartition []i16}}
//   topic:    name string, partitions i32, replication factor i16, settings []{key, value string}
#include "state/membership/streams_topology.h"
#include "lib/record/form.h"

#define VALUE_VERSION 0

/* --- writing --- */

static void put_names(struct form_out *w, const struct slice *names, size_t count)
{
    form_put_count(w, count + 1);
    for (size_t i = 0; i < count; i++)
        form_put_text_not_null(w, names[i]);
}

static void put_topics(struct form_out *w, const struct streams_topic *topics, size_t count)
{
    form_put_count(w, count + 1);
    for (size_t i = 0; i < count; i++) {
        form_put_text_not_null(w, topics[i].name);
        form_put_i32(w, topics[i].partition_count);
        form_put_i16(w, topics[i].replication_factor);
        form_put_count(w, topics[i].setting_count + 1);
        for (size_t j = 0; j < topics[i].setting_count; j++) {
            form_put_text_not_null(w, topics[i].settings[j].key);
            form_put_text_not_null(w, topics[i].settings[j].value);
            form_put_count(w, 0);
        }
        form_put_count(w, 0);
    }
}

static void put_indexes(struct form_out *w, const int16_t *indexes, size_t count)
{
    form_put_count(w, count + 1);
    for (size_t i = 0; i < count; i++)
        form_put_i16(w, indexes[i]);
}

static void put_subtopology(struct form_out *w, const struct streams_subtopology *sub)
{
    form_put_text_not_null(w, sub->id);
    put_names(w, sub->sources, sub->source_count);
    form_put_count(w, 1);
    put_topics(w, sub->changelogs, sub->changelog_count);
    put_names(w, sub->sinks, sub->sink_count);
    put_topics(w, sub->repartitions, sub->repartition_count);
    form_put_count(w, sub->copartition_count + 1);
    for (size_t i = 0; i < sub->copartition_count; i++) {
        const struct streams_copartition *group = &sub->copartitions[i];
        put_indexes(w, group->sources, group->source_count);
        form_put_count(w, 1);
        put_indexes(w, group->repartitions, group->repartition_count);
        form_put_count(w, 0);
    }
    form_put_count(w, 0);
}

static size_t topic_count(const struct streams_topology *topology)
{
    size_t count = 0;
    for (size_t i = 0; i < topology->count; i++) {
        const struct streams_subtopology *sub = &topology->items[i];
        count += sub->source_count + sub->sink_count + sub->repartition_count +
                 sub->changelog_count + sub->copartition_count;
    }
    return count;
}

static bool has_id_twice(const struct streams_topology *topology)
{
    for (size_t i = 0; i < topology->count; i++)
        if (membership_streams_topology_find(topology, topology->items[i].id) < i)
            return true;
    return false;
}

enum err membership_streams_topology_write(const struct streams_topology *topology,
                                           struct codec_output *out, struct diag *diag)
{
    size_t before = out->size;
    if (topology->count > STREAMS_SUBTOPOLOGIES_MAX || topic_count(topology) > STREAMS_TOPICS_MAX) {
        diag_set(diag, "A topology may have at most %d subtopologies and %d topics.",
                 STREAMS_SUBTOPOLOGIES_MAX, STREAMS_TOPICS_MAX);
        return ERR_TOPOLOGY;
    }
    if (has_id_twice(topology)) {
        diag_set(diag, "Two subtopologies have the same id.");
        return ERR_TOPOLOGY;
    }
    struct form_out w = {.out = out};
    form_put_i16(&w, VALUE_VERSION);
    form_put_i32(&w, topology->epoch);
    form_put_count(&w, topology->count + 1);
    for (size_t i = 0; i < topology->count; i++)
        put_subtopology(&w, &topology->items[i]);
    form_put_count(&w, 0);
    if (!w.err && out->size - before > STREAMS_TOPOLOGY_SIZE_MAX) {
        diag_set(diag, "A topology may be at most %zu bytes in size.", STREAMS_TOPOLOGY_SIZE_MAX);
        return ERR_TOPOLOGY;
    }
    return w.err;
}

/* --- reading --- */

struct reader {
    struct form_in in;
    struct arena *arena;
};

/* Reads an array's count and allocates the array. Each encoded item has at least item_bytes_min
 * bytes. */
static void *take_array(struct reader *r, size_t item_bytes_min, size_t size, size_t *out_count)
{
    *out_count = form_take_count(&r->in, item_bytes_min);
    void *items = arena_alloc_array(r->arena, *out_count, size);
    if (!items && !r->in.err)
        r->in.err = ERR_NO_MEMORY;
    if (r->in.err)
        *out_count = 0;
    return items;
}

static struct slice *take_names(struct reader *r, size_t *out_count)
{
    struct slice *names = take_array(r, 1, sizeof(*names), out_count);
    for (size_t i = 0; i < *out_count; i++)
        names[i] = form_take_text(&r->in, false);
    return names;
}

static struct streams_topic *take_topics(struct reader *r, size_t *out_count)
{
    struct streams_topic *topics = take_array(r, 9, sizeof(*topics), out_count);
    for (size_t i = 0; i < *out_count; i++) {
        struct streams_topic *topic = &topics[i];
        topic->name = form_take_text(&r->in, false);
        topic->partition_count = form_take_i32(&r->in);
        topic->replication_factor = form_take_i16(&r->in);
        topic->settings = take_array(r, 3, sizeof(*topic->settings), &topic->setting_count);
        for (size_t j = 0; j < topic->setting_count; j++) {
            topic->settings[j].key = form_take_text(&r->in, false);
            topic->settings[j].value = form_take_text(&r->in, false);
            form_take_tags(&r->in, 0, 0);
        }
        form_take_tags(&r->in, 0, 0);
    }
    return topics;
}

static int16_t *take_indexes(struct reader *r, size_t *out_count)
{
    int16_t *indexes = take_array(r, 2, sizeof(*indexes), out_count);
    for (size_t i = 0; i < *out_count; i++)
        indexes[i] = form_take_i16(&r->in);
    return indexes;
}

static void take_copartitions(struct reader *r, struct streams_subtopology *sub)
{
    size_t expressions;
    sub->copartitions = take_array(r, 4, sizeof(*sub->copartitions), &sub->copartition_count);
    for (size_t i = 0; i < sub->copartition_count; i++) {
        struct streams_copartition *group = &sub->copartitions[i];
        group->sources = take_indexes(r, &group->source_count);
        take_indexes(r, &expressions);
        group->repartitions = take_indexes(r, &group->repartition_count);
        form_take_tags(&r->in, 0, 0);
    }
}

enum err membership_streams_topology_read(struct slice bytes, struct arena *arena,
                                          struct streams_topology *out)
{
    struct reader r = {.in = {.rest = bytes}, .arena = arena};
    size_t expressions;
    int16_t version = form_take_i16(&r.in);
    if (!r.in.err && version != VALUE_VERSION)
        return ERR_UNSUPPORTED;
    struct streams_topology topology = {.epoch = form_take_i32(&r.in)};
    topology.items = take_array(&r, 8, sizeof(*topology.items), &topology.count);
    for (size_t i = 0; i < topology.count; i++) {
        struct streams_subtopology *sub = &topology.items[i];
        sub->id = form_take_text(&r.in, false);
        sub->sources = take_names(&r, &sub->source_count);
        take_names(&r, &expressions);
        sub->changelogs = take_topics(&r, &sub->changelog_count);
        sub->sinks = take_names(&r, &sub->sink_count);
        sub->repartitions = take_topics(&r, &sub->repartition_count);
        take_copartitions(&r, sub);
        form_take_tags(&r.in, 0, 0);
    }
    form_take_tags(&r.in, 0, 0);
    if (!r.in.err)
        *out = topology;
    return r.in.err;
}

size_t membership_streams_topology_find(const struct streams_topology *topology, struct slice id)
{
    size_t at = 0;
    while (at < topology->count && !slice_equal(topology->items[at].id, id))
        at++;
    return at;
}
