// Does what the start scripts of the images do with their variables and mounted files.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_images.h"

#include <ctype.h>
#include <stdio.h>

#include "lib/conf/conf_encoding.h"
#include "server/settings/settings_listeners.h"
#include "server/settings/settings_variables.h"

#define SECRETS_DIR         "/etc/kafka/secrets"
#define BITNAMI_MOUNTED_DIR "/bitnami/kafka/config"
#define BITNAMI_CONFIG_DIR  "/opt/bitnami/kafka/config"
#define AUTH_START          "KAFKA_TLS_"
#define AUTH_END            "_CLIENT_AUTH"

/* Bitnami's variables. With _FILE appended, each names a file that contains the value. */
static const struct variable {
    const char *name;
    const char *file_name;
    const char *settings[3];
} bitnami[] = {
#define VARIABLE(name, ...)                                                                        \
    {                                                                                              \
        "KAFKA_" name, "KAFKA_" name "_FILE",                                                      \
        {                                                                                          \
            __VA_ARGS__                                                                            \
        }                                                                                          \
    }
    VARIABLE("CLIENT_USERS", "client.users"),
    VARIABLE("CLIENT_PASSWORDS", "client.passwords"),
    VARIABLE("INTER_BROKER_USER", "inter.broker.user"),
    VARIABLE("INTER_BROKER_PASSWORD", "inter.broker.password"),
    VARIABLE("CONTROLLER_USER", "controller.user"),
    VARIABLE("CONTROLLER_PASSWORD", "controller.password"),
    VARIABLE("CERTIFICATE_PASSWORD", "ssl.keystore.password", "ssl.key.password",
             "ssl.truststore.password"),
    VARIABLE("TLS_TYPE", "ssl.keystore.type"),
    VARIABLE("TLS_TRUSTSTORE_FILE", "ssl.truststore.location"),
    VARIABLE("TLS_CLIENT_AUTH", "ssl.client.auth"),
    VARIABLE("MOUNTED_CONF_DIR", NULL),
#undef VARIABLE
};

/* Returns LISTENER for the name KAFKA_TLS_<LISTENER>_CLIENT_AUTH, otherwise null. */
static struct slice auth_listener(struct slice name)
{
    size_t start = strlen(AUTH_START), end = strlen(AUTH_END);
    bool is_auth = name.size > start + end && memcmp(name.data, AUTH_START, start) == 0 &&
                   memcmp(name.data + name.size - end, AUTH_END, end) == 0;
    return is_auth ? slice_make(name.data + start, name.size - start - end) : SLICE_NULL;
}

bool server_settings_images_owns(struct slice name)
{
    for (size_t i = 0; i < COUNT_OF(bitnami); i++)
        if (slice_equal_text(name, bitnami[i].name) || slice_equal_text(name, bitnami[i].file_name))
            return true;
    return auth_listener(name).data != NULL;
}

/* Returns "start" "middle" "end" in the arena, or NULL if out of memory. */
static char *join(struct arena *arena, const char *start, struct slice middle, const char *end)
{
    size_t size = strlen(start) + middle.size + strlen(end) + 1;
    char *out = arena_alloc(arena, size);
    if (out)
        (void)snprintf(out, size, "%s%.*s%s", start, (int)middle.size, (const char *)middle.data,
                       end);
    return out;
}

/* Reads a file that contains one value, without the white space around it. */
static enum err read_value(struct server_settings *settings, const char *path,
                           const struct conf_place *place, const char **out, struct diag *diag)
{
    struct diag why = {""};
    struct slice text;
    if (conf_encoding_read(settings->java.source, path, &settings->arena, &text, &why) != ERR_OK)
        return conf_complain(diag, place, "%s", why.text);
    text = server_settings_listeners_trim(slice_or_empty(text));
    const char *problem = conf_encoding_check(text);
    if (problem)
        return conf_complain(diag, place, "%s has %s", path, problem);
    *out = (const char *)arena_copy(&settings->arena, text).data;
    return *out ? ERR_OK : ERR_NO_MEMORY;
}

static enum err set_default(struct server_settings *settings, struct conf_properties *properties,
                            const char *setting, const char *value, const struct conf_place *place)
{
    struct slice text = server_settings_listeners_trim(slice_text(value));
    struct slice given = conf_properties_get(properties, setting);
    if (text.size > 0 && given.data && !slice_equal(given, text)) {
        struct diag name;
        diag_set(&name, "%s as %s", place->file, setting);
        server_diagnostics_ignored_once(&settings->report, name.text,
                                        "the setting itself takes precedence", place);
    }
    if (text.size == 0 || given.data)
        return ERR_OK;
    text = arena_copy(properties->arena, text);
    return text.data ? conf_properties_set(properties, slice_text(setting), text, place)
                     : ERR_NO_MEMORY;
}

static enum err apply_variable(struct server_settings *settings, struct conf_properties *properties,
                               const struct variable *variable)
{
    const char *path = server_settings_variables_get(settings->java.source, variable->file_name);
    const char *value = server_settings_variables_get(settings->java.source, variable->name);
    struct conf_place place = {.file = path ? variable->file_name : variable->name};
    struct diag why = {""};
    enum err err = path ? read_value(settings, path, &place, &value, &why) : ERR_OK;
    if (err == ERR_INVALID) { /* the image also continues without the file */
        server_diagnostics_ignored_once(&settings->report, place.file, why.text, &place);
        place.file = variable->name;
        err = ERR_OK;
    }
    for (size_t i = 0; i < COUNT_OF(variable->settings) && variable->settings[i] && !err; i++)
        err = set_default(settings, properties, variable->settings[i], value, &place);
    return err;
}

static enum err apply_auth(struct server_settings *settings, struct conf_properties *properties,
                           struct slice name, const char *value)
{
    struct conf_place place = {.file = (const char *)arena_copy(properties->arena, name).data};
    char *setting =
        join(properties->arena, "listener.name.", auth_listener(name), ".ssl.client.auth");
    if (!setting || !place.file)
        return ERR_NO_MEMORY;
    for (char *at = setting; *at; at++)
        *at = (char)tolower((unsigned char)*at);
    return set_default(settings, properties, setting, value, &place);
}

enum err server_settings_images_apply(struct server_settings *settings,
                                      struct conf_properties *properties)
{
    enum err err = ERR_OK;
    for (const char *const *at = settings->java.source->variables; at && *at && !err; at++) {
        struct slice name = slice_make(*at, strcspn(*at, "="));
        settings->java.is_bitnami |=
            strncmp(*at, "KAFKA_CFG_", 10) == 0 || server_settings_images_owns(name);
        if (auth_listener(name).data && (*at)[name.size] == '=')
            err = apply_auth(settings, properties, name, *at + name.size + 1);
    }
    for (size_t i = 0; i < COUNT_OF(bitnami) && !err; i++)
        err = apply_variable(settings, properties, &bitnami[i]);
    return err;
}

enum err server_settings_images_file(struct server_settings *settings, const char *name,
                                     const char **out)
{
    const struct conf_source *source = settings->java.source;
    const char *mounted = server_settings_variables_get(source, "KAFKA_MOUNTED_CONF_DIR");
    const char *const dirs[] = {mounted ? mounted : BITNAMI_MOUNTED_DIR, BITNAMI_CONFIG_DIR};
    *out = NULL;
    for (size_t i = 0; i < COUNT_OF(dirs) && settings->java.is_bitnami && !*out; i++) {
        const char *path = join(&settings->arena, dirs[i], SLICE_LITERAL("/"), name);
        struct arena none;
        struct slice bytes;
        struct diag why;
        if (!path)
            return ERR_NO_MEMORY;
        /* The arena has no room, so that no copy of a private key stays in memory. */
        arena_init(&none, 1);
        if (source->read(source->arg, path, &none, &bytes, &why) != ERR_NOT_FOUND)
            *out = path;
        arena_deinit(&none);
    }
    return ERR_OK;
}

enum err server_settings_images_secret(struct server_settings *settings,
                                       const struct conf_pair *pair, bool is_password,
                                       const char **out, struct diag *diag)
{
    const char *dir = server_settings_variables_get(settings->java.source, "LEAT_SECRETS_DIR");
    const char *path = join(&settings->arena, dir ? dir : SECRETS_DIR, SLICE_LITERAL("/"),
                            (const char *)pair->value.text.data);
    if (!path)
        return ERR_NO_MEMORY;
    if (!is_password) {
        *out = path;
        return ERR_OK;
    }
    /* The value is not shown: it is often the password itself, given by mistake. */
    enum err err = read_value(settings, path, &pair->place, out, diag);
    if (err == ERR_INVALID)
        return conf_complain(
            diag, &pair->place,
            "%.80s must name a readable file in %s that contains the password as UTF-8 text",
            (const char *)pair->key.data, dir ? dir : SECRETS_DIR);
    return err;
}
