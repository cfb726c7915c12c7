// Places the replicas on the cores, and carries their catalogue writes and damage between cores.
// SPDX-License-Identifier: Apache-2.0
//
// A log is claimed at startup, before the metadata gives its topic's name. Its catalogue entry
// therefore says whether it may leave core 0. An entry of an earlier release does not, so such a
// replica stays on core 0 for that run, in which its entry is rewritten.
#include "cluster/replication/homes.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "store/replica.h"

struct cluster_homes {
    _Atomic uint32_t refs; /* the owner's, and one for each message in flight */
    bool is_closed;
    struct store *store;
    struct map kept; /* keys of the replicas that stay on core 0; constant after opening */
    bool has_failed; /* one of them could not be added */
    struct map damage;
    _Atomic uint64_t strayed_bytes;
    unsigned count;
    struct cluster_home cores[] COUNTED_BY(count);
};

static struct slice key_bytes(const struct store_log_key *key)
{
    return slice_make(key, sizeof(*key));
}

struct cluster_home *cluster_homes_at(struct cluster_homes *homes, unsigned core_id)
{
    return &homes->cores[core_id];
}

uint64_t cluster_homes_strayed(struct cluster_homes *homes, uint64_t more_bytes)
{
    return atomic_fetch_add(&homes->strayed_bytes, more_bytes) + more_bytes;
}

/* --- placement -------------------------------------------------------------------------------- */

/* A name can never be removed from here or added: the catalogue entries depend on it. */
bool cluster_homes_is_pinned(struct slice topic)
{
    const struct slice states = SLICE_LITERAL("__queries.");
    return cluster_image_topic_is_internal(topic) || slice_equal_text(topic, "__leat_metadata") ||
           slice_equal_text(topic, "_schemas") || slice_equal_text(topic, "__queries") ||
           slice_equal(slice_make(topic.data, MIN(topic.size, states.size)), states);
}

/* Topic ids are random, and a topic's partitions take the cores in turn. */
unsigned cluster_homes_find(const struct cluster_homes *homes, const struct store_log_key *key)
{
    struct store_log_key main = {key->topic, key->partition & ~CLUSTER_SIDE_PARTITION};
    if (map_get(&homes->kept, key_bytes(&main)))
        return 0;
    return (unsigned)(((uint64_t)be32_get(main.topic.bytes) + main.partition) % homes->count);
}

static void entry_found(void *arg, struct slice key, struct slice value)
{
    struct cluster_homes *homes = arg;
    struct store_log_key log;
    bool may_spread;
    if (!cluster_replicas_entry_read(key, value, &log, &may_spread))
        return;
    /* The entry of a deleted log must go before the store forgets the deletion, on core 0. */
    if (may_spread && !store_log_is_leaving(homes->store, &log))
        return;
    log.partition &= ~CLUSTER_SIDE_PARTITION;
    if (map_get(&homes->kept, key_bytes(&log)))
        return;
    struct store_log_key *copy = malloc(sizeof(*copy));
    if (copy)
        *copy = log;
    if (copy && map_put(&homes->kept, key_bytes(copy), copy, NULL))
        return;
    free(copy);
    homes->has_failed = true;
}

/* --- messages --------------------------------------------------------------------------------- */

static void homes_unref(struct cluster_homes *homes)
{
    if (atomic_fetch_sub_explicit(&homes->refs, 1, memory_order_acq_rel) == 1)
        free(homes);
}

void cluster_homes_message_free(struct cluster_message *message)
{
    text_deinit(&message->bytes);
    free(message);
}

static void message_arrive(struct core *core, struct core_message *head)
{
    struct cluster_message *message = CONTAINER_OF(head, struct cluster_message, head);
    struct cluster_homes *homes = message->homes;
    if (homes->is_closed)
        cluster_homes_message_free(message);
    else
        message->run(&homes->cores[core_id(core)], message);
    homes_unref(homes);
}

void cluster_homes_send(struct cluster_home *from, unsigned to,
                        struct cluster_message *take_message,
                        void (*run)(struct cluster_home *home,
                                    struct cluster_message *take_message))
{
    atomic_fetch_add_explicit(&from->all->refs, 1, memory_order_relaxed);
    take_message->homes = from->all;
    take_message->run = run;
    take_message->head.run = message_arrive;
    core_send(from->core, to, &take_message->head);
}

static void survey_end(struct core *core, struct core_message *message)
{
    struct cluster_survey *survey = CONTAINER_OF(message, struct cluster_survey, message);
    survey->done(survey);
}

static void survey_visit(struct core *core, struct core_message *message)
{
    struct cluster_survey *survey = CONTAINER_OF(message, struct cluster_survey, message);
    unsigned next = (core_id(core) + 1) % survey->homes->count;
    survey->visit(survey, &survey->homes->cores[core_id(core)]);
    message->run = next > 0 ? survey_visit : survey_end;
    core_send(core, next, message);
}

void cluster_homes_survey(struct cluster_homes *homes, struct cluster_survey *survey)
{
    survey->homes = homes;
    survey_visit(homes->cores[0].core, &survey->message);
}

/* --- the catalogue ---------------------------------------------------------------------------- */

/* Its bytes are the key and the value. */
struct put {
    struct cluster_message message;
    unsigned origin;
    size_t key_size;
    bool is_deletion;
    enum err err;
    store_done_fn done;
    void *arg;
};

static void put_return(struct cluster_home *home, struct cluster_message *take_message)
{
    struct put *put = CONTAINER_OF(take_message, struct put, message);
    put->done(put->arg, put->err);
    cluster_homes_message_free(take_message);
}

static void put_stored(void *arg, enum err err)
{
    struct put *put = arg;
    struct cluster_homes *homes = put->message.homes;
    put->err = err;
    cluster_homes_send(&homes->cores[0], put->origin, &put->message, put_return);
    homes_unref(homes);
}

static void put_serve(struct cluster_home *home, struct cluster_message *take_message)
{
    struct put *put = CONTAINER_OF(take_message, struct put, message);
    struct slice bytes = text_slice(&take_message->bytes);
    struct slice key = slice_make(bytes.data, put->key_size);
    struct slice value =
        put->is_deletion ? SLICE_NULL : slice_make(bytes.data + key.size, bytes.size - key.size);
    if (put->done) {
        atomic_fetch_add_explicit(&home->all->refs, 1, memory_order_relaxed);
        store_fact_put(home->all->store, key, value, put_stored, put);
        return;
    }
    store_fact_put(home->all->store, key, value, NULL, NULL);
    cluster_homes_message_free(take_message);
}

void cluster_homes_put(struct cluster_home *home, struct slice key, struct slice value,
                       store_done_fn done, void *arg)
{
    if (core_id(home->core) == 0) {
        store_fact_put(home->all->store, key, value, done, arg);
        return;
    }
    struct put *put = malloc(sizeof(*put));
    if (put) {
        *put = (struct put){.origin = core_id(home->core),
                            .key_size = key.size,
                            .is_deletion = !value.data,
                            .done = done,
                            .arg = arg};
        text_add(&put->message.bytes, key);
        text_add(&put->message.bytes, slice_or_empty(value));
    }
    if (put && !put->message.bytes.failed) {
        cluster_homes_send(home, 0, &put->message, put_serve);
        return;
    }
    if (put)
        cluster_homes_message_free(&put->message);
    if (done)
        done(arg, ERR_NO_MEMORY);
}

/* --- damage ----------------------------------------------------------------------------------- */

struct damage_message {
    struct cluster_message message;
    struct cluster_damage damage;
    bool is_replaced;
};

static struct damage_message *damage_of(struct cluster_message *message)
{
    return CONTAINER_OF(message, struct damage_message, message);
}

static void damage_arrive(struct cluster_home *home, struct cluster_message *take_message)
{
    const struct cluster_damage *damage = &damage_of(take_message)->damage;
    struct cluster_replica *replica = cluster_replicas_find(home->replicas, &damage->key);
    if (replica && replica->log)
        cluster_marks_damage_add(replica, damage->span);
    cluster_homes_message_free(take_message);
}

/* The store reports all damage on core 0. The replica of a pinned topic is found there. */
static void damage_found(void *arg, struct store_log_key key, int64_t first, int64_t next)
{
    struct cluster_homes *homes = arg;
    struct cluster_home *here = &homes->cores[0];
    struct damage_message *found = calloc(1, sizeof(*found));
    if (!found)
        return;
    found->damage = (struct cluster_damage){key, {first, next}};
    if (cluster_replicas_find(here->replicas, &key))
        damage_arrive(here, &found->message);
    else
        cluster_homes_send(here, cluster_homes_find(homes, &key), &found->message, damage_arrive);
}

static void damage_copy(struct cluster_home *home, struct cluster_message *take_message)
{
    const struct damage_message *told = damage_of(take_message);
    struct map *map = &home->all->damage;
    if (told->is_replaced)
        store_replica_damage_forget(home->all->store, &told->damage.key);
    free(map_remove(map, key_bytes(&told->damage.key)));
    struct cluster_damage *copy =
        told->damage.span.next > told->damage.span.first ? malloc(sizeof(*copy)) : NULL;
    if (copy)
        *copy = told->damage;
    if (copy && !map_put(map, key_bytes(&copy->key), copy, NULL))
        free(copy);
    cluster_homes_message_free(take_message);
}

bool cluster_homes_damage_set(struct cluster_home *home, struct cluster_damage damage,
                              bool is_replaced)
{
    struct damage_message *told = calloc(1, sizeof(*told));
    if (!told)
        return false;
    told->damage = damage;
    told->is_replaced = is_replaced;
    if (core_id(home->core) == 0)
        damage_copy(home, &told->message);
    else
        cluster_homes_send(home, 0, &told->message, damage_copy);
    return true;
}

const struct map *cluster_homes_damage(const struct cluster_homes *homes)
{
    return &homes->damage;
}

/* --- opening and closing ---------------------------------------------------------------------- */

enum err cluster_homes_open(struct reactor *reactor, struct store *store,
                            struct cluster_homes **out)
{
    unsigned count = reactor_core_count(reactor);
    struct cluster_homes *homes = calloc(1, sizeof(*homes) + count * sizeof(*homes->cores));
    if (!homes)
        return ERR_NO_MEMORY;
    atomic_init(&homes->refs, 1);
    homes->store = store;
    homes->count = count;
    map_init(&homes->kept, core_random(reactor_core(reactor, 0)));
    map_init(&homes->damage, core_random(reactor_core(reactor, 0)));
    store_fact_each(store, entry_found, homes);
    enum err err = homes->has_failed ? ERR_NO_MEMORY : ERR_OK;
    for (unsigned i = 0; i < count && !err; i++) {
        struct cluster_home *home = &homes->cores[i];
        *home = (struct cluster_home){
            .all = homes, .core = reactor_core(reactor, i), .standing.broker_epoch = -1};
        err = cluster_replicas_open(home, store, &home->replicas);
    }
    if (err) {
        cluster_homes_close(homes);
        return err;
    }
    store_replica_damage_watch(store, damage_found, homes);
    *out = homes;
    return ERR_OK;
}

static void values_free(struct map *map)
{
    void *value;
    size_t position = 0;
    while ((value = map_next(map, &position)))
        free(value);
    map_deinit(map);
}

void cluster_homes_close(struct cluster_homes *homes)
{
    if (!homes)
        return;
    store_replica_damage_watch(homes->store, NULL, NULL);
    for (unsigned i = 0; i < homes->count; i++)
        cluster_replicas_close(homes->cores[i].replicas);
    values_free(&homes->kept);
    values_free(&homes->damage);
    homes->is_closed = true;
    homes_unref(homes);
}
