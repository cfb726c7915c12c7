// Looks names up in the tables of settings, for words that lead on.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_hint.h"

#include <stdio.h>

#include "lib/base/nearest.h"
#include "server/settings/settings_unsupported.h"

#define SHOWN       64 /* bytes of a name from the file */
#define TOPIC_SHOWN 249
#define HINT_SIZE   96

/* What the top level takes; settings.c and settings_nats.c apply it. */
static const char *const top_names[] = {
#define SECTION(title, introduction)
#define KEY(name, type, value, doc)
#define TOP(name, type, value, doc) name,
#include "server/settings/keys.def"
#undef SECTION
#undef KEY
#undef TOP
#define NATS_NUMBER(key, kind, field, min, max) key,
#include "server/settings/nats_settings_known.def"
#undef NATS_NUMBER
};

/* What the block kafka takes; settings_kafka.c applies it. */
static const char *const kafka_names[] = {
    "listen",
    "listeners",
    "advertised.listeners",
    "listener.security.protocol.map",
    "controller.listener.names",
    "log.dirs",
    "log.dir",
    "topics",
    "anonymous",
    "nats_users",
    "leat.cluster.member",
    "leat.cluster.id",
#define SETTING(kind, field, text, value, low, high, dynamic, doc) text,
#include "broker/settings.def"
#undef SETTING
#define KAFKA_ALIAS(name, same)                  name,
#define KAFKA_SCALED(name, same, multiple, rank) name,
#define KAFKA_FIXED(name, words, why)            name,
#include "server/settings/kafka_settings.def"
};

static bool is_one_of(struct slice name, const char *const *names, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (conf_key_equal(name, names[i]))
            return true;
    return false;
}

bool server_settings_hint_is_top(struct slice name)
{
    return is_one_of(name, top_names, COUNT_OF(top_names));
}

const char *server_settings_hint_nearest(struct slice name)
{
    struct nearest nearest;
    nearest_init(&nearest, name);
    for (size_t i = 0; i < COUNT_OF(kafka_names); i++)
        nearest_offer(&nearest, slice_text(kafka_names[i]));
    return (const char *)nearest.best.data;
}

static int shown(struct slice name)
{
    return (int)MIN(name.size, (size_t)SHOWN);
}

/* out has HINT_SIZE bytes; empty when nothing is near. Gives out. */
static const char *did_you_mean(const struct nearest *nearest, char *out)
{
    *out = 0;
    if (nearest->best.data)
        (void)snprintf(out, HINT_SIZE, ", did you mean '%.*s'?", shown(nearest->best),
                       (const char *)nearest->best.data);
    return out;
}

static const char *did_you_mean_of(struct slice name, const char *const *names, size_t count,
                                   char *out)
{
    struct nearest nearest;
    nearest_init(&nearest, name);
    for (size_t i = 0; i < count; i++)
        nearest_offer(&nearest, slice_text(names[i]));
    return did_you_mean(&nearest, out);
}

/* Without a dot it is a key of the top level, written wrong or not. */
static bool is_dotted_absent(struct slice name)
{
    return memchr(name.data, '.', name.size) && server_settings_unsupported_kafka(name);
}

enum err server_settings_hint_top(const struct conf_pair *pair, struct diag *diag)
{
    struct slice key = pair->key;
    struct slice prefix = SLICE_LITERAL("kafka.");
    bool has_prefix = key.size > prefix.size && memcmp(key.data, prefix.data, prefix.size) == 0;
    if (has_prefix)
        key = slice_make(key.data + prefix.size, key.size - prefix.size);
    if (is_one_of(key, kafka_names, COUNT_OF(kafka_names)) || is_dotted_absent(key))
        return conf_complain(diag, &pair->place,
                             "unknown field '%.*s': Kafka's settings belong in a separate "
                             "block, kafka { %.*s: ... }",
                             shown(pair->key), (const char *)pair->key.data, shown(key),
                             (const char *)key.data);
    if (slice_equal_text(pair->key, "schema_registry"))
        return conf_complain(diag, &pair->place,
                             "'leatd nats-server' has no schema registry: start 'leatd -c FILE'");
    char hint[HINT_SIZE];
    return conf_complain(diag, &pair->place, "unknown field '%.*s'%s", shown(pair->key),
                         (const char *)pair->key.data,
                         did_you_mean_of(key, top_names, COUNT_OF(top_names), hint));
}

enum err server_settings_hint_kafka(const struct conf_pair *pair, struct diag *diag)
{
    if (is_one_of(pair->key, top_names, COUNT_OF(top_names)))
        return conf_complain(diag, &pair->place,
                             "unknown field '%.*s' in kafka: it belongs outside the block kafka",
                             shown(pair->key), (const char *)pair->key.data);
    char hint[HINT_SIZE];
    return conf_complain(diag, &pair->place, "unknown field '%.*s' in kafka%s", shown(pair->key),
                         (const char *)pair->key.data,
                         did_you_mean_of(pair->key, kafka_names, COUNT_OF(kafka_names), hint));
}

enum err server_settings_hint_topic(const struct conf_pair *pair, struct slice topic,
                                    const struct slice *known, size_t count, struct diag *diag)
{
    struct nearest nearest;
    nearest_init(&nearest, pair->key);
    for (size_t i = 0; i < count; i++)
        nearest_offer(&nearest, known[i]);
    char hint[HINT_SIZE];
    return conf_complain(diag, &pair->place, "unknown field '%.*s' in topic '%.*s'%s",
                         shown(pair->key), (const char *)pair->key.data,
                         (int)MIN(topic.size, (size_t)TOPIC_SHOWN), (const char *)topic.data,
                         did_you_mean(&nearest, hint));
}
