// Validates, stores and applies the listener certificates that Kafka admin clients set.
// SPDX-License-Identifier: Apache-2.0
//
// Catalogue record: the key is "keystore/<lower-case listener>.<setting>", the value is the string.
#include "server/certs/keystore.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "broker/table.h"

#define PREFIX         "listener.name."
#define VALUE_SIZE_MAX 65536
#define KEY_SIZE_MAX   192
#define ENTRIES_MAX    1000
#define SHOWN          ((size_t)80)

static const struct setting {
    const char *name;
    bool is_shown; /* if false, the value is hidden as sensitive */
} known[] = {
    {"ssl.keystore.type", true},
    {"ssl.keystore.location", true},
    {"ssl.keystore.password", false},
    {"ssl.keystore.key", false},
    {"ssl.keystore.certificate.chain", false},
    {"ssl.key.password", false},
    {"ssl.truststore.type", true},
    {"ssl.truststore.location", true},
    {"ssl.truststore.password", false},
    {"ssl.truststore.certificates", false},
};

/* --- the table -------------------------------------------------------------------------------- */

struct entry {
    struct table_entry entry;
    struct slice value;
    uint8_t bytes[]; /* NUL-terminated */
};

static struct table_entry *entry_new(struct core *core, struct slice key, struct slice value)
{
    struct entry *entry = broker_table_entry_new(core, sizeof(*entry) + value.size + 1, key);
    if (!entry)
        return NULL;
    if (value.size > 0)
        memcpy(entry->bytes, value.data, value.size);
    entry->value = slice_make(entry->bytes, value.size);
    return &entry->entry;
}

static enum err entry_decode(struct core *core, struct slice key, struct slice value,
                             struct table_entry **out, struct diag *diag)
{
    if (value.size > VALUE_SIZE_MAX)
        return ERR_CORRUPT;
    *out = entry_new(core, key, value);
    return *out ? ERR_OK : ERR_NO_MEMORY;
}

static void entry_encode(const struct table_entry *entry, struct text *out)
{
    text_add(out, CONTAINER_OF(entry, struct entry, entry)->value);
}

static const struct broker_table_kind table = {
    .id = BROKER_TABLE_KEYSTORE,
    .prefix = "keystore/",
    .what = "a certificate of a listener",
    .count_max = ENTRIES_MAX,
    .decode = entry_decode,
    .encode = entry_encode,
};

const struct broker_module server_keystore_module = {.table = &table};

/* --- settings of a listener ------------------------------------------------------------------- */

struct view {
    const struct core *core;                   /* core 0 */
    const struct broker_settings_alter *alter; /* overrides the table; may be NULL */
    const char *listener;
};

/* Builds a key such as "outside.ssl.keystore.location": the setting's name without PREFIX. */
static struct slice key_of(const char *listener, const char *setting, char out[KEY_SIZE_MAX])
{
    int size = snprintf(out, KEY_SIZE_MAX, "%s.%s", listener, setting);
    for (char *at = out; *at; at++)
        *at = (char)tolower((unsigned char)*at);
    return slice_make(out, MIN((size_t)size, (size_t)KEY_SIZE_MAX - 1));
}

/* Returns the name after "listener.name.", or null if it is not a per-listener setting. */
static struct slice key_in(struct slice name)
{
    size_t size = strlen(PREFIX);
    return name.size > size && strncasecmp((const char *)name.data, PREFIX, size) == 0
               ? slice_make(name.data + size, name.size - size)
               : SLICE_NULL;
}

static bool is_key(struct slice a, struct slice b)
{
    return a.size == b.size && strncasecmp((const char *)a.data, (const char *)b.data, a.size) == 0;
}

/* Returns NULL if the setting has no dynamic value or an empty one. */
static const char *value_of(const struct view *view, const char *setting, struct arena *arena)
{
    char buffer[KEY_SIZE_MAX];
    struct slice key = key_of(view->listener, setting, buffer), value = SLICE_NULL;
    const struct entry *entry = broker_table_find(view->core, BROKER_TABLE_KEYSTORE, key);
    value = entry ? entry->value : value;
    for (size_t i = 0; view->alter && i < view->alter->change_count; i++) {
        const struct broker_setting_change *change = &view->alter->changes[i];
        if (is_key(key_in(change->name), key))
            value = change->op == BROKER_SETTING_DELETE ? SLICE_NULL : change->value;
    }
    return value.size > 0 ? (const char *)arena_copy(arena, value).data : NULL;
}

/* Applies the dynamic settings of the "keystore" or "truststore" (kind) to key. A dynamic file
 * replaces configured inline PEM, and dynamic inline PEM replaces a configured file. Returns
 * whether there was any dynamic setting. */
static bool change_key(const struct view *view, const char *kind, struct arena *arena,
                       struct server_tls_key *key)
{
    char name[64];
    (void)snprintf(name, sizeof(name), "ssl.%s.location", kind);
    const char *file = value_of(view, name, arena);
    (void)snprintf(name, sizeof(name), "ssl.%s.password", kind);
    const char *password = value_of(view, name, arena);
    bool is_trust = strcmp(kind, "truststore") == 0;
    const char *chain = value_of(
        view, is_trust ? "ssl.truststore.certificates" : "ssl.keystore.certificate.chain", arena);
    const char *text = is_trust ? NULL : value_of(view, "ssl.keystore.key", arena);
    const char *key_password = is_trust ? NULL : value_of(view, "ssl.key.password", arena);
    /* A new key password alone must not replace the password of a JKS store. */
    bool has_two =
        key->key_password && key->password && strcmp(key->password, key->key_password) != 0;
    if (!password && !has_two)
        password = key_password;
    if (file || chain)
        *key = (struct server_tls_key){.certificates_file = file,
                                       .certificates = file ? NULL : chain,
                                       .password = key->password,
                                       .key_password = key->key_password};
    if (text && !file) {
        key->key = text;
        key->key_file = NULL;
    }
    if (password)
        key->password = password;
    if (key_password)
        key->key_password = key_password;
    return file || chain || text || password || key_password;
}

static enum err apply_overrides(const struct view *view, const struct server_tls *from,
                                struct arena *arena, struct server_tls *out)
{
    struct server_tls_key *key = arena_alloc_array(arena, 1, sizeof(*key));
    *out = *from;
    if (!key)
        return ERR_NO_MEMORY;
    if (from->key_count > 0)
        *key = from->keys[0];
    if (change_key(view, "keystore", arena, key)) {
        out->keys = key;
        out->key_count = 1;
    }
    (void)change_key(view, "truststore", arena, &out->trusted);
    return ERR_OK;
}

enum err server_keystore_apply(const struct core *core, const struct server_tls *from,
                               struct arena *arena, struct server_tls *out)
{
    const struct view view = {.core = core, .listener = from->name};
    *out = *from;
    /* Kafka listener names are upper case; the names of other ports are lower case */
    return islower((unsigned char)from->name[0]) ? ERR_OK
                                                 : apply_overrides(&view, from, arena, out);
}

/* --- changes ---------------------------------------------------------------------------------- */

struct change {
    struct broker_call call; /* sent to core 0 and back */
    struct broker_settings_alter *alter;
    struct server_keystores *keystores;
    struct broker_call store;
    struct core_work work;
    struct os *os;
    struct arena arena;
    struct server_tls tls[SERVER_SETTINGS_LISTENERS_MAX];    /* proposed configurations */
    struct security_tls *now[SERVER_SETTINGS_LISTENERS_MAX]; /* current TLS contexts */
    size_t tls_count;
    enum err err;
};

static enum err reject(struct change *change, struct slice name, const char *message)
{
    change->alter->is_misasked = true;
    diag_set(&change->alter->call.diag, "%.*s %s", (int)MIN(name.size, SHOWN),
             (const char *)name.data, message);
    return ERR_INVALID;
}

static const char *find_listener(const struct change *change, struct slice key,
                                 const struct setting **out)
{
    const struct server_settings *settings = change->keystores->settings;
    char buffer[KEY_SIZE_MAX];
    *out = NULL;
    for (size_t i = 0; i < settings->kafka_listener_count; i++) {
        const struct server_kafka_listener *listener = &settings->kafka_listeners[i];
        size_t size = strlen(listener->name);
        if (!listener->tls || key.size <= size || key.data[size] != '.' ||
            strncasecmp((const char *)key.data, listener->name, size) != 0)
            continue;
        for (size_t j = 0; j < COUNT_OF(known); j++)
            if (is_key(key, key_of(listener->name, known[j].name, buffer)))
                *out = &known[j];
        return listener->name;
    }
    return NULL;
}

static enum err check(struct change *change, const struct broker_setting_change *one,
                      const char **out_listener)
{
    struct slice key = key_in(one->name);
    const struct setting *setting;
    if (!key.data)
        return reject(
            change, one->name,
            "can be changed for single listeners only: prefix it with listener.name.<name>.");
    *out_listener = find_listener(change, key, &setting);
    if (!*out_listener)
        return reject(change, one->name, "does not name a TLS listener");
    if (!setting)
        return reject(change, one->name, "cannot be changed while the server is running");
    if (one->op != BROKER_SETTING_SET && one->op != BROKER_SETTING_DELETE)
        return reject(change, one->name, "is not a list");
    if (one->value.size > VALUE_SIZE_MAX)
        return reject(change, one->name, "exceeds 65536 bytes");
    return ERR_OK;
}

/* Computes the listener's proposed configuration, unless an earlier change already did. */
static enum err try_listener(struct change *change, struct core *core, const char *listener)
{
    const struct view view = {.core = core, .alter = change->alter, .listener = listener};
    for (size_t i = 0; i < change->tls_count; i++)
        if (strcmp(change->tls[i].name, listener) == 0)
            return ERR_OK;
    struct server_tls from;
    enum err err =
        server_tls_reload_copy(change->keystores->secure, listener, &change->arena, &from);
    if (!err)
        change->now[change->tls_count] =
            server_tls_reload_current(change->keystores->secure, listener);
    return err ? err
               : apply_overrides(&view, &from, &change->arena, &change->tls[change->tls_count++]);
}

static void change_end(struct core *core, struct change *change, enum err err)
{
    change->err = err;
    broker_call_finish(core, &change->call, err);
}

static enum err store_prepare(struct broker_table_change *table_change, struct broker_call *call)
{
    const struct change *change = CONTAINER_OF(call, struct change, store);
    struct core *core = broker_table_change_core(table_change);
    enum err err = ERR_OK;
    for (size_t i = 0; i < change->alter->change_count && !err; i++) {
        const struct broker_setting_change *one = &change->alter->changes[i];
        char buffer[KEY_SIZE_MAX];
        struct slice key = key_in(one->name);
        for (size_t j = 0; j < key.size; j++)
            buffer[j] = (char)tolower(key.data[j]);
        key = slice_make(buffer, key.size);
        if (one->op == BROKER_SETTING_DELETE) {
            err = broker_table_change_remove(table_change, key);
            continue;
        }
        struct table_entry *entry = entry_new(core, key, one->value);
        err = entry ? broker_table_change_put(table_change, entry) : ERR_NO_MEMORY;
    }
    return err;
}

static void store_serve(struct core *core, struct broker_call *call)
{
    const struct broker_table_request request = {.kind = &table, .prepare = store_prepare};
    broker_table_serve(core, call, &request);
}

static void store_done(struct broker_call *call)
{
    struct change *change = CONTAINER_OF(call, struct change, store);
    struct core *core = change->keystores->secure->options.core;
    if (!call->err)
        server_tls_reload_force(change->keystores->secure);
    change_end(core, change, call->err);
}

/* Loads the proposed certificates on a worker thread, so that only usable settings are stored. */
static void try_run(struct core_work *work)
{
    struct change *change = CONTAINER_OF(work, struct change, work);
    for (size_t i = 0; i < change->tls_count && !change->err; i++) {
        struct security_tls *loaded = NULL;
        change->err =
            server_tls_open(&change->tls[i], change->os, &loaded, &change->alter->call.diag);
        if (!change->err && change->now[i])
            change->err = security_tls_check_replacement(
                change->now[i], loaded, &change->tls[i].allowed, &change->alter->call.diag);
        security_tls_unref(loaded);
    }
}

static void try_done(struct core *core, struct core_work *work)
{
    struct change *change = CONTAINER_OF(work, struct change, work);
    if (change->err) {
        change->alter->is_misasked = true;
        change_end(core, change, change->err == ERR_NO_MEMORY ? ERR_NO_MEMORY : ERR_INVALID);
    } else if (change->alter->validate_only) {
        change_end(core, change, ERR_OK);
    } else {
        change->store.done = store_done;
        broker_call_to_owner(core, &change->store, store_serve);
    }
}

static void change_serve(struct core *core, struct broker_call *call)
{
    struct change *change = CONTAINER_OF(call, struct change, call);
    enum err err = ERR_OK;
    for (size_t i = 0; i < change->alter->change_count && !err; i++) {
        const char *listener = NULL;
        err = check(change, &change->alter->changes[i], &listener);
        if (!err)
            err = try_listener(change, core, listener);
    }
    if (err) {
        change_end(core, change, err);
        return;
    }
    change->work = (struct core_work){.run = try_run, .done = try_done};
    core_work_submit(core, CORE_LANE_BULK, &change->work);
}

static void change_done(struct broker_call *call)
{
    struct change *change = CONTAINER_OF(call, struct change, call);
    struct broker_settings_alter *alter = change->alter;
    alter->call.err = call->err;
    for (size_t i = 0; i < COUNT_OF(change->now); i++)
        security_tls_unref(change->now[i]);
    arena_deinit(&change->arena);
    free(change);
    alter->call.done(&alter->call);
}

static void alter(void *arg, struct core *core, struct broker_settings_alter *alter)
{
    struct change *change = calloc(1, sizeof(*change));
    alter->call.diag.text[0] = 0;
    if (!change) {
        broker_call_fail(core, &alter->call, ERR_NO_MEMORY);
        return;
    }
    change->alter = alter;
    change->keystores = arg;
    change->os = core_os(core);
    change->call.done = change_done;
    arena_init(&change->arena, 0);
    broker_call_to_owner(core, &change->call, change_serve);
}

/* --- description ------------------------------------------------------------------------------ */

static bool is_shown(struct slice key)
{
    for (size_t i = 0; i < COUNT_OF(known); i++) {
        size_t size = strlen(known[i].name);
        if (key.size > size && memcmp(key.data + key.size - size, known[i].name, size) == 0)
            return known[i].is_shown;
    }
    return false;
}

static void each(void *arg, struct core *core, config_entry_fn fn, void *fn_arg)
{
    const struct entry *entry;
    size_t position = 0;
    while ((entry = broker_table_next(core, BROKER_TABLE_KEYSTORE, &position))) {
        char name[sizeof(PREFIX) + KEY_SIZE_MAX];
        (void)snprintf(name, sizeof(name), PREFIX "%.*s", (int)entry->entry.key.size,
                       (const char *)entry->entry.key.data);
        struct config_entry config = {
            .name = name,
            .value = (const char *)entry->value.data,
            .source = CONFIG_SOURCE_BROKER_DYNAMIC,
            .type = CONFIG_TYPE_TEXT,
            .sensitive = !is_shown(entry->entry.key),
            .doc = "Key store or trust store setting of a listener.",
            .synonym_count = 1,
        };
        config.synonyms[0] = (struct config_synonym){config.name, config.value, config.source};
        fn(fn_arg, &config);
    }
}

struct kafka_listener_settings server_keystore_settings(struct server_keystores *keystores)
{
    return (struct kafka_listener_settings){.alter = alter, .each = each, .arg = keystores};
}
