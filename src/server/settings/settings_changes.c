// Compares the keys of two configurations as written, so that no setting can be overlooked.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_changes.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <strings.h>

#include "lib/base/hash.h"
#include "nats/auth/config_leaf.h"
#include "server/settings/ports.h"
#include "server/settings/sasl.h"
#include "server/settings/settings_kafka.h"

/* --- the settings that a reload applies ------------------------------------------------------- */

static bool always(const struct server_settings *a, const struct server_settings *b)
{
    return true;
}

static bool has_key(const struct server_settings *a, const struct server_settings *b)
{
    return a->encryption.key.kind && b->encryption.key.kind;
}

static bool has_jetstream(const struct server_settings *a, const struct server_settings *b)
{
    return a->jetstream.is_on && b->jetstream.is_on;
}

/* The standard error output is gone once it has been redirected. */
static bool has_log_file(const struct server_settings *a, const struct server_settings *b)
{
    return b->log_file != NULL;
}

static bool has_websocket_tls(const struct server_settings *a, const struct server_settings *b)
{
    return a->websocket.tls && b->websocket.tls;
}

static bool has_mqtt(const struct server_settings *a, const struct server_settings *b)
{
    return a->nats->mqtt.is_on && b->nats->mqtt.is_on;
}

static bool has_mqtt_tls(const struct server_settings *a, const struct server_settings *b)
{
    return a->mqtt.tls && b->mqtt.tls;
}

static bool has_cluster(const struct server_settings *a, const struct server_settings *b)
{
    const struct nats_config_cluster *one = &a->nats->cluster, *two = &b->nats->cluster;
    return one->is_on && two->is_on && slice_equal(one->name, two->name);
}

static bool has_leaves(const struct server_settings *a, const struct server_settings *b)
{
    return a->nats->leaf != NULL;
}

static bool has_leaf_port(const struct server_settings *a, const struct server_settings *b)
{
    return a->nats->leaf && b->nats->leaf && a->nats->leaf->has_port && b->nats->leaf->has_port;
}

static bool has_gateway_tls(const struct server_settings *a, const struct server_settings *b)
{
    return a->gateway.tls && b->gateway.tls;
}

static bool has_leaf_tls(const struct server_settings *a, const struct server_settings *b)
{
    return a->leaf.tls && b->leaf.tls;
}

/* The controller and replication share the TLS of the routes, and read it only at the start. */
static bool has_route_tls_alone(const struct server_settings *a, const struct server_settings *b)
{
    return a->nats_route.tls && b->nats_route.tls && !a->cluster.is_self_managed;
}

/* Whether ssl.* applies to no connection that this node opens. Those read it only at the start. */
static bool is_only_server(const struct server_settings *a, const struct server_settings *b)
{
    for (size_t i = 0; i < a->kafka_listener_count; i++)
        if (a->kafka_listeners[i].sasl && a->kafka_listeners[i].sasl->key_set_tls)
            return false;
    return a->cluster.is_self_managed || (!a->cluster.between_tls && !a->cluster.controller_tls);
}

enum effect { EFFECT_NONE, EFFECT_NEW, EFFECT_ALL };

static const struct rule {
    const char *pattern;
    enum effect effect;
    bool (*holds)(const struct server_settings *started, const struct server_settings *read);
} rules[] = {
#define RELOADED(pattern, effect, condition) {pattern, EFFECT_##effect, condition},
#include "server/settings/reloaded.def"
#undef RELOADED
};

static const struct rule *rule_find(const char *path)
{
    for (size_t i = 0; i < COUNT_OF(rules); i++)
        if (fnmatch(rules[i].pattern, path, 0) == 0)
            return &rules[i];
    return NULL;
}

/* --- the values of one configuration ---------------------------------------------------------- */

struct value {
    struct value *next;
    struct slice path;       /* as in reloaded.def */
    const struct rule *rule; /* NULL if a change needs a restart */
    uint64_t digest;         /* of all assignments, in their order */
};

/* It refers to nothing in the settings, and so may outlive them. */
struct server_settings_values {
    struct arena arena;
    struct map by_path;
    struct value *first;
    struct value **last;
    bool has_failed;
};

static uint64_t digest_add(uint64_t digest, uint64_t kind, struct slice bytes)
{
    return hash_siphash((const uint64_t[2]){digest, kind}, bytes);
}

/* The parser limits the depth of this recursion, and of that in pairs_add(). */
static uint64_t digest_of(uint64_t digest, const struct conf_value *value)
{
    if (value->type == CONF_MAP)
        for (const struct conf_pair *pair = value->pairs; pair; pair = pair->next)
            digest = digest_of(digest_add(digest, CONF_MAP, pair->key), &pair->value);
    else if (value->type == CONF_ARRAY)
        for (const struct conf_item *item = value->items; item; item = item->next)
            digest = digest_of(digest, &item->value);
    else
        return digest_add(digest, CONF_STRING, value->text);
    return digest_add(digest, value->type, SLICE_LITERAL(""));
}

uint64_t server_settings_changes_digest(const struct conf_value *value)
{
    return digest_of(0, value);
}

static void value_add(struct server_settings_values *values, struct slice path,
                      const struct rule *rule, const struct conf_value *written)
{
    struct value *value = map_get(&values->by_path, path);
    if (!value) {
        value = arena_alloc(&values->arena, sizeof(*value));
        if (!value || !map_put(&values->by_path, path, value, NULL)) {
            values->has_failed = true;
            return;
        }
        *value = (struct value){.path = path, .rule = rule};
        *values->last = value;
        values->last = &value->next;
    }
    value->digest = digest_of(value->digest, written);
}

static bool is_noted(const struct server_diagnostics_notes *notes, const struct conf_pair *pair,
                     struct slice path)
{
    for (const struct server_diagnostics_note *note = notes->first; note; note = note->next)
        if (note->place.line == pair->place.line &&
            (conf_key_equal(pair->key, note->name) || conf_key_equal(path, note->name)))
            return true;
    return false;
}

/* Another warning names the ignored and the unknown keys. A variable counts where it is used. */
static bool is_setting(const struct server_settings *settings, const struct conf_pair *pair,
                       struct slice path)
{
    const struct server_diagnostics *report = &settings->report;
    bool is_nested = path.size > pair->key.size;
    if (pair->is_used && !is_nested)
        return server_diagnostics_origin_of(report, (const char *)pair->key.data) != NULL;
    if (pair->is_used && strncmp((const char *)path.data, "kafka.", strlen("kafka.")) == 0)
        return server_settings_kafka_is_known(pair->key);
    return !is_noted(&report->ignored, pair, path) && !is_noted(&report->unknown, pair, path);
}

/* Returns null if out of memory. */
static struct slice path_make(struct arena *arena, struct slice block, struct slice key)
{
    if (block.size == 0 && conf_key_equal(key, "ws"))
        key = SLICE_LITERAL("websocket");
    if (block.size == 0 && conf_key_equal(key, "leaf"))
        key = SLICE_LITERAL("leafnodes");
    size_t start = block.size + (block.size > 0);
    uint8_t *path = arena_alloc_array(arena, start + key.size + 1, 1);
    if (!path)
        return SLICE_NULL;
    memset(path, '.', start);
    memcpy(path, block.data, block.size);
    for (size_t i = 0; i < key.size; i++)
        path[start + i] = (uint8_t)tolower(key.data[i]);
    path[start + key.size] = 0;
    return slice_make(path, start + key.size);
}

static void pairs_add(struct server_settings_values *values, const struct server_settings *settings,
                      struct slice block, const struct conf_pair *first)
{
    for (const struct conf_pair *pair = first; pair; pair = pair->next) {
        struct slice path = path_make(&values->arena, block, pair->key);
        values->has_failed |= !path.data;
        if (!path.data || !is_setting(settings, pair, path))
            continue;
        const struct rule *rule = rule_find((const char *)path.data);
        if (!rule && pair->value.type == CONF_MAP)
            pairs_add(values, settings, path, pair->value.pairs);
        else
            value_add(values, path, rule, &pair->value);
    }
}

static void values_free(struct server_settings_values *values)
{
    if (!values)
        return;
    map_deinit(&values->by_path);
    arena_deinit(&values->arena);
    free(values);
}

/* Returns NULL if out of memory. */
static struct server_settings_values *values_new(const struct server_settings *settings)
{
    struct server_settings_values *values = calloc(1, sizeof(*values));
    if (!values)
        return NULL;
    arena_init(&values->arena, CONF_TREE_SIZE_MAX);
    map_init(&values->by_path, 0); /* the keys come from the configuration, not from clients */
    values->last = &values->first;
    pairs_add(values, settings, SLICE_LITERAL(""), settings->file_map.pairs);
    pairs_add(values, settings, SLICE_LITERAL("kafka"), settings->properties_map.pairs);
    if (!values->has_failed)
        return values;
    values_free(values);
    return NULL;
}

/* --- the comparison --------------------------------------------------------------------------- */

struct comparison {
    const struct server_settings *started;
    const struct server_settings *read;
    enum effect effect; /* of the settings to list */
    struct text *out;
};

static void name_add(struct text *out, const char *name)
{
    text_add_format(out, "%s%s", out->size > 0 ? ", " : "", name);
}

static void change_add(const struct comparison *comparison, const struct value *value)
{
    const struct rule *rule = value->rule;
    bool is_applied = rule && rule->holds(comparison->started, comparison->read);
    if ((is_applied ? rule->effect : EFFECT_NONE) == comparison->effect)
        name_add(comparison->out, (const char *)value->path.data);
}

static void compare(const struct comparison *comparison,
                    const struct server_settings_values *before,
                    const struct server_settings_values *after)
{
    text_clear(comparison->out);
    for (const struct value *value = after->first; value; value = value->next) {
        const struct value *old = map_get(&before->by_path, value->path);
        if (!old || old->digest != value->digest)
            change_add(comparison, value);
    }
    for (const struct value *old = before->first; old; old = old->next)
        if (!map_get(&after->by_path, old->path))
            change_add(comparison, old);
}

/* --- values that follow from other settings or from other files ------------------------------- */

static bool is_same_text(const char *a, const char *b)
{
    return a && b ? strcmp(a, b) == 0 : a == b;
}

static bool is_same_login(const struct cluster_login *a, const struct cluster_login *b)
{
    return a && b ? slice_equal(a->name, b->name) && slice_equal(a->password, b->password) : a == b;
}

/* Adds the name unless the list has it, or has one of the keys in the block of that name. */
static void note(struct text *out, bool is_same, const char *name)
{
    size_t size = strlen(name);
    if (is_same)
        return;
    for (const char *at = out->size > 0 ? out->data : NULL; at; at = strchr(at, ',')) {
        at += strspn(at, ", ");
        if (strncmp(at, name, size) == 0 && (!at[size] || strchr(",.", at[size])))
            return;
    }
    name_add(out, name);
}

static void note_sasl(const struct server_sasl *a, const struct server_sasl *b, struct text *out)
{
    if (!a || !b)
        return;
    note(out,
         a->mechanism_count == b->mechanism_count &&
             memcmp(a->mechanisms, b->mechanisms, a->mechanism_count * sizeof(*a->mechanisms)) == 0,
         "kafka.sasl.enabled.mechanisms");
    note(out,
         is_same_text(a->gssapi.keytab, b->gssapi.keytab) &&
             is_same_text(a->gssapi.principal, b->gssapi.principal),
         "kafka.sasl.jaas.config");
}

static void note_derived(const struct server_settings *a, const struct server_settings *b,
                         struct text *out)
{
    /* The HTTP port decides at the start whether it needs a login, by the other ports. */
    bool has_same_logins = server_ports_kafka_is_open(a) == server_ports_kafka_is_open(b) &&
                           server_settings_nats_asks_names(a) == server_settings_nats_asks_names(b);
    note(out, a->has_http == b->has_http && (!a->has_http || has_same_logins), "http");
    note(out, !a->has_registry || has_same_logins, "schema_registry");
    note(out, !a->postgres.is_on || has_same_logins, "postgres");
    note(out, a->has_nats == b->has_nats, "listen");
    note(out, a->jetstream.is_on == b->jetstream.is_on, "jetstream");
    note(out, a->nats->cluster.is_on == b->nats->cluster.is_on, "cluster");
    note(out, slice_equal(a->mask_key, b->mask_key), "masking");
    note(out, slice_equal(a->bucket.key, b->bucket.key), "bucket");
    note(out, slice_equal(a->bucket.previous_key, b->bucket.previous_key), "bucket");
    note(out, slice_equal(a->nats->system_account, b->nats->system_account), "system_account");
    note(out,
         is_same_login(a->cluster.between_login, b->cluster.between_login) &&
             is_same_login(a->cluster.controller_login, b->cluster.controller_login),
         a->cluster.is_self_managed ? "cluster.authorization" : "kafka.sasl.jaas.config");
    for (size_t i = 0; i < MIN(a->kafka_listener_count, b->kafka_listener_count); i++)
        note_sasl(a->kafka_listeners[i].sasl, b->kafka_listeners[i].sasl, out);
}

/* --- the interface ---------------------------------------------------------------------------- */

enum err server_settings_changes_find(struct server_settings_changes *changes,
                                      const struct server_settings *started,
                                      const struct server_settings *read)
{
    struct server_settings_values *first = values_new(started), *last = values_new(read);
    struct text *restart = &changes->need_restart, *new_ones = &changes->for_new_connections;
    if (!first || !last) {
        values_free(first);
        values_free(last);
        return ERR_NO_MEMORY;
    }
    compare(&(struct comparison){started, read, EFFECT_NONE, restart}, first, last);
    note_derived(started, read, restart);
    compare(&(struct comparison){started, read, EFFECT_NEW, new_ones},
            changes->previous ? changes->previous : first, last);
    values_free(first);
    values_free(changes->previous);
    changes->previous = last;
    return restart->failed || new_ones->failed ? ERR_NO_MEMORY : ERR_OK;
}

void server_settings_changes_deinit(struct server_settings_changes *changes)
{
    text_deinit(&changes->need_restart);
    text_deinit(&changes->for_new_connections);
    values_free(changes->previous);
}

const char *server_settings_changes_added_tls(const struct server_settings *started,
                                              const struct server_settings *read)
{
    if (started->nats->websocket.is_on && !started->websocket.tls && read->websocket.tls)
        return "websocket.tls";
    if (started->nats->mqtt.is_on && !started->mqtt.tls && read->mqtt.tls)
        return "mqtt.tls";
    if (started->nats->cluster.is_on && !started->nats_route.tls && read->nats_route.tls)
        return "cluster.tls";
    if (started->nats->gateway && !started->gateway.tls && read->gateway.tls)
        return "gateway.tls";
    if (started->nats->leaf && started->nats->leaf->has_port && !started->leaf.tls &&
        read->leaf.tls)
        return "leafnodes.tls";
    return NULL;
}
