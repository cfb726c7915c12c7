// Reads the topics of the kafka block by the tables of topics' settings.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_topics.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/binding.h"
#include "lib/base/text.h"
#include "server/settings/settings_hint.h"
#include "server/settings/settings_kafka.h"
#include "server/settings/settings_listeners.h"
#include "server/settings/settings_variables.h"

#define NUMBER_SIZE 24
#define NAME_SHOWN  249

enum kind { KIND_BOOL, KIND_INT, KIND_LONG, KIND_DOUBLE, KIND_TEXT, KIND_LIST };

static const struct topic_key {
    const char *name;
    enum kind kind;
} topic_keys[] = {
#define TOPIC_CONFIG(kind, field, name, synonym, value, min, max, doc) {name, KIND_##kind},
#include "broker/topic_config.def"
#undef TOPIC_CONFIG
#define TOPIC_SWITCH(field, name, doc) {name, KIND_BOOL},
#include "broker/topic_switches.def"
#undef TOPIC_SWITCH
#define IGNORED_TOPIC(kind, name, value, min, max, why) {name, KIND_##kind},
#include "broker/ignored_config.def"
    {BROKER_BINDING_NAME, KIND_LIST},
};

/* Where the parts of one topic stand. */
struct server_topic_places {
    struct conf_place topic;
    struct conf_place partitions;
    struct conf_place settings[];
};

/* A topic as it is read. */
struct reading {
    struct arena *arena;
    struct diag *diag;
    struct broker_plan_topic *topic;
    struct broker_setting_pair *settings;
    struct server_topic_places *places;
};

/* --- values as Kafka writes them -------------------------------------------------------------- */

static bool is_scalar(const struct conf_value *value)
{
    return value->type != CONF_MAP && value->type != CONF_ARRAY;
}

static enum err read_number(struct reading *reading, const struct topic_key *key,
                            const struct conf_value *value, struct slice *out)
{
    int64_t number;
    if (server_settings_kafka_number(value, key->name, &number) != ERR_OK)
        return server_settings_kafka_complain(value, key->name, reading->diag);
    char *text = arena_alloc(reading->arena, NUMBER_SIZE);
    if (!text)
        return ERR_NO_MEMORY;
    int size = snprintf(text, NUMBER_SIZE, "%" PRId64, number);
    *out = slice_make(text, (size_t)size);
    return ERR_OK;
}

static enum err read_bool(struct reading *reading, const struct topic_key *key,
                          const struct conf_value *value, struct slice *out)
{
    bool truth = value->type == CONF_BOOL && value->boolean;
    if (value->type != CONF_BOOL &&
        (value->type != CONF_STRING || !text_parse_bool(value->text, &truth)))
        return conf_complain(reading->diag, &value->place, "%s must be true or false", key->name);
    *out = truth ? SLICE_LITERAL("true") : SLICE_LITERAL("false");
    return ERR_OK;
}

/* An array becomes one text with commas. */
static enum err read_list(struct reading *reading, const struct topic_key *key,
                          const struct conf_value *value, struct slice *out)
{
    size_t size = 1;
    for (const struct conf_item *item = value->items; item; item = item->next) {
        if (!is_scalar(&item->value) || item->value.text.size == 0)
            return conf_complain(reading->diag, &item->value.place, "%s must be a list of strings",
                                 key->name);
        size += item->value.text.size + 1;
    }
    char *text = arena_alloc(reading->arena, size);
    if (!text)
        return ERR_NO_MEMORY;
    size = 0;
    for (const struct conf_item *item = value->items; item; item = item->next) {
        if (size > 0)
            text[size++] = ',';
        memcpy(text + size, item->value.text.data, item->value.text.size);
        size += item->value.text.size;
    }
    *out = slice_make(text, size);
    return ERR_OK;
}

static enum err read_value(struct reading *reading, const struct topic_key *key,
                           const struct conf_value *value, struct slice *out)
{
    if (key->kind == KIND_LIST && value->type == CONF_ARRAY)
        return read_list(reading, key, value, out);
    if (!is_scalar(value))
        return conf_complain(reading->diag, &value->place, "%s must be a single value, not %s",
                             key->name, conf_type_name(value->type));
    if (key->kind == KIND_INT || key->kind == KIND_LONG)
        return read_number(reading, key, value, out);
    if (key->kind == KIND_BOOL)
        return read_bool(reading, key, value, out);
    *out = value->text;
    return ERR_OK;
}

/* --- topics ----------------------------------------------------------------------------------- */

static const struct topic_key *find_key(struct slice name)
{
    for (size_t i = 0; i < COUNT_OF(topic_keys); i++)
        if (conf_key_equal(name, topic_keys[i].name))
            return &topic_keys[i];
    return NULL;
}

static enum err apply_partitions(struct reading *reading, const struct conf_value *value)
{
    int64_t count;
    if (server_settings_kafka_number(value, "partitions", &count) != ERR_OK || count < 1 ||
        count > INT32_MAX)
        return conf_complain(reading->diag, &value->place,
                             "partitions must be a number, at least 1");
    reading->topic->partition_count = (int32_t)count;
    reading->places->partitions = value->place;
    return ERR_OK;
}

/* The last one of a name counts, as everywhere in the file. */
static enum err apply_setting(struct reading *reading, const struct topic_key *key,
                              const struct conf_value *value)
{
    struct broker_plan_topic *topic = reading->topic;
    struct slice text;
    enum err err = read_value(reading, key, value, &text);
    size_t at = 0;
    if (err)
        return err;
    while (at < topic->setting_count && !slice_equal_text(reading->settings[at].name, key->name))
        at++;
    topic->setting_count = MAX(topic->setting_count, at + 1);
    reading->settings[at] = (struct broker_setting_pair){slice_text(key->name), text};
    reading->places->settings[at] = value->place;
    return ERR_OK;
}

static enum err apply_pair(struct reading *reading, const struct conf_pair *pair)
{
    if (conf_key_equal(pair->key, "partitions"))
        return apply_partitions(reading, &pair->value);
    const struct topic_key *key = find_key(pair->key);
    if (key)
        return apply_setting(reading, key, &pair->value);
    if (pair->is_used)
        return ERR_OK;
    struct slice known[COUNT_OF(topic_keys) + 1] = {SLICE_LITERAL("partitions")};
    for (size_t i = 0; i < COUNT_OF(topic_keys); i++)
        known[i + 1] = slice_text(topic_keys[i].name);
    return server_settings_hint_topic(pair, reading->topic->name, known, COUNT_OF(known),
                                      reading->diag);
}

static enum err apply_topic(struct reading *reading, const struct conf_pair *pair)
{
    struct arena *arena = reading->arena;
    size_t count = 1;
    for (const struct conf_pair *each = pair->value.pairs; each; each = each->next)
        count++;
    count = MIN(count, COUNT_OF(topic_keys));
    reading->places =
        arena_alloc(arena, sizeof(*reading->places) + count * sizeof(struct conf_place));
    reading->settings = arena_alloc_array(arena, count, sizeof(*reading->settings));
    if (!reading->places || !reading->settings)
        return ERR_NO_MEMORY;
    reading->places->topic = reading->places->partitions = pair->place;
    *reading->topic = (struct broker_plan_topic){
        .name = pair->key,
        .partition_count = -1,
        .settings = reading->settings,
    };
    enum err err = ERR_OK;
    for (const struct conf_pair *each = pair->value.pairs; each && !err; each = each->next)
        err = apply_pair(reading, each);
    return err;
}

/* Room for more topics behind those that are there. */
static enum err make_room(struct server_settings *settings, size_t more,
                          struct broker_plan_topic **out_topics,
                          const struct server_topic_places ***out_places)
{
    size_t before = settings->plan.count, count = before + more;
    *out_topics = arena_alloc_array(&settings->arena, count, sizeof(**out_topics));
    *out_places = arena_alloc_array(&settings->arena, count, sizeof(const void *));
    if (!*out_topics || !*out_places)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < before; i++) {
        (*out_topics)[i] = settings->plan.topics[i];
        (*out_places)[i] = settings->plan_places[i];
    }
    settings->plan.topics = *out_topics;
    settings->plan_places = *out_places;
    return ERR_OK;
}

enum err server_settings_topics_apply(struct server_settings *settings,
                                      const struct conf_value *map, struct diag *diag)
{
    struct broker_plan_topic *topics;
    const struct server_topic_places **places;
    if (map->type != CONF_MAP)
        return conf_complain(diag, &map->place, "topics must be a map: topics { name { ... } }");
    size_t count = 0;
    for (const struct conf_pair *pair = map->pairs; pair; pair = pair->next)
        count++;
    enum err err = make_room(settings, count, &topics, &places);
    for (const struct conf_pair *pair = map->pairs; pair && !err; pair = pair->next) {
        size_t at = settings->plan.count;
        struct reading reading = {.arena = &settings->arena, .diag = diag};
        if (pair->value.type != CONF_MAP) {
            if (pair->is_used)
                continue;
            return conf_complain(diag, &pair->value.place,
                                 "a topic must be a map: '%s { partitions: 3 }'",
                                 (const char *)pair->key.data);
        }
        reading.topic = &topics[at];
        err = apply_topic(&reading, pair);
        places[at] = reading.places;
        settings->plan.count = at + 1;
    }
    return err;
}

/* --- KAFKA_CREATE_TOPICS ---------------------------------------------------------------------- */

#define INITIAL "KAFKA_CREATE_TOPICS"

static bool is_planned(const struct broker_plan *plan, struct slice name)
{
    for (size_t i = 0; i < plan->count; i++)
        if (slice_equal(plan->topics[i].name, name))
            return true;
    return false;
}

/* Parses and checks name[:partitions[:replicas[:cleanup.policy]]]. */
static enum err read_initial(struct server_settings *settings, struct slice entry,
                             struct broker_plan_topic *out, struct diag *diag)
{
    struct slice rest = arena_copy(&settings->arena, entry);
    struct broker_setting_pair *policy = arena_alloc(&settings->arena, sizeof(*policy));
    struct broker_plan_fault fault;
    int64_t count = -1, replica_count = 1;
    if (!rest.data || !policy)
        return ERR_NO_MEMORY;
    struct slice name = server_settings_listeners_take(&rest, ":");
    struct slice partitions = server_settings_listeners_take(&rest, ":");
    struct slice replicas = server_settings_listeners_take(&rest, ":");
    *policy = (struct broker_setting_pair){SLICE_LITERAL("cleanup.policy"), rest};
    if (!name.data || memmem(entry.data, entry.size, "::", 2) ||
        (partitions.data &&
         (!text_parse_i64(partitions, &count) || count < 1 || count > INT32_MAX)) ||
        (replicas.data && !text_parse_i64(replicas, &replica_count))) {
        diag_set(diag, "an entry must look like name:partitions:replicas[:cleanup.policy]");
        return ERR_INVALID;
    }
    if (replica_count != 1 || settings->cluster.is_on) {
        diag_set(diag, "only a standalone server creates these topics, and only with one replica");
        return ERR_INVALID;
    }
    *out = (struct broker_plan_topic){.name = name,
                                      .partition_count = (int32_t)count,
                                      .settings = policy,
                                      .setting_count = rest.size > 0,
                                      .is_initial = true};
    return broker_plan_check(&(struct broker_plan){.topics = out, .count = 1}, &settings->broker,
                             settings->nats->view_prefix, &fault, diag);
}

enum err server_settings_topics_add_initial(struct server_settings *settings)
{
    static const struct conf_place origin = {.file = INITIAL};
    const struct conf_source *source = settings->java.source;
    const char *separators = server_settings_variables_get(source, INITIAL "_SEPARATOR");
    struct slice list = slice_text(server_settings_variables_get(source, INITIAL)), entry;
    struct broker_plan_topic *topics;
    const struct server_topic_places **places;
    if (!list.data)
        return ERR_OK;
    struct server_topic_places *place =
        arena_alloc(&settings->arena, sizeof(*place) + sizeof(origin));
    if (!place)
        return ERR_NO_MEMORY;
    place->topic = place->partitions = place->settings[0] = origin;
    enum err err = make_room(settings, list.size / 2 + 1, &topics, &places);
    while (!err &&
           (entry = server_settings_listeners_take(&list, separators ? separators : ",")).data) {
        struct broker_plan_topic topic;
        struct diag name, why = {""};
        err = read_initial(settings, entry, &topic, &why);
        if (err == ERR_INVALID || err == ERR_LIMIT) {
            diag_set(&name, "the topic %.*s", (int)MIN(entry.size, (size_t)NAME_SHOWN),
                     (const char *)entry.data);
            server_diagnostics_ignored_once(&settings->report, name.text, why.text, &origin);
            err = ERR_OK;
        } else if (!err && !is_planned(&settings->plan, topic.name)) {
            topics[settings->plan.count] = topic;
            places[settings->plan.count++] = place;
        }
    }
    return err;
}

/* --- faults ----------------------------------------------------------------------------------- */

void server_settings_topics_complain(const struct server_settings *settings,
                                     const struct broker_plan_fault *fault, struct diag *diag)
{
    const struct broker_plan_topic *topic = &settings->plan.topics[fault->topic];
    const struct server_topic_places *places = settings->plan_places[fault->topic];
    const struct conf_place *place = &places->topic;
    struct diag why = *diag;
    if (fault->part == BROKER_PLAN_PARTITIONS)
        place = &places->partitions;
    else if (fault->part == BROKER_PLAN_SETTING)
        place = &places->settings[fault->setting];
    (void)conf_complain(diag, place, "topic '%.*s': %s",
                        (int)MIN(topic->name.size, (size_t)NAME_SHOWN),
                        (const char *)topic->name.data, why.text);
}

enum err server_settings_topics_check(const struct server_settings *settings, struct diag *diag)
{
    struct broker_plan_fault fault;
    if (settings->plan.count == 0)
        return ERR_OK;
    enum err err = broker_plan_check(&settings->plan, &settings->broker,
                                     settings->nats->view_prefix, &fault, diag);
    if (err != ERR_INVALID && err != ERR_LIMIT)
        return err;
    server_settings_topics_complain(settings, &fault, diag);
    return ERR_INVALID;
}
