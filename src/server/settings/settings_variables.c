// Converts environment variables into broker settings.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_variables.h"

#include <ctype.h>

#include "lib/base/text.h"
#include "server/settings/settings_images.h"

#define PREFIX     "KAFKA_"
#define CFG_PREFIX "CFG_" /* in Bitnami's images */

/* Variables for the JVM, its logging and the images' scripts. */
static const char *const others[] = {
    "VERSION",
    "HEAP_OPTS",
    "LOG4J_OPTS",
    "OPTS",
    "JMX_OPTS",
    "JMX_PORT",
    "JMX_HOSTNAME",
    "JVM_PERFORMANCE_OPTS",
    "GC_LOG_OPTS",
    "GC_OPTS",
    "LOG4J_ROOT_LOGLEVEL",
    "LOG4J_LOGGERS",
    "HOME",
    "DEBUG",
    "TOOLS_LOG4J_LOGLEVEL",
    "LOG4J_CONFIG_FILE",
    "ZOOKEEPER_CLIENT_CNXN_SOCKET",
    "CREATE_TOPICS", /* read by settings_topics.c */
    "CREATE_TOPICS_SEPARATOR",
    "CLUSTER_ID",
    "KRAFT_CLUSTER_ID",
};

static bool is_other(struct slice name)
{
    for (size_t i = 0; i < COUNT_OF(others); i++)
        if (slice_equal_text(name, others[i]))
            return true;
    return false;
}

/* Converts a variable's name to a setting's name: "___" becomes '-', "__" becomes '_', and "_"
 * becomes '.'. */
static struct slice name_of(struct arena *arena, struct slice name)
{
    uint8_t *out = arena_alloc(arena, name.size + 1);
    size_t size = 0;
    if (!out)
        return SLICE_NULL;
    for (size_t at = 0; at < name.size;) {
        size_t run = 0;
        while (run < 3 && at + run < name.size && name.data[at + run] == '_')
            run++;
        out[size++] = (uint8_t)(run > 0 ? "._-"[run - 1] : tolower(name.data[at]));
        at += MAX(run, (size_t)1);
    }
    out[size] = 0;
    return slice_make(out, size);
}

/* Bitnami's image keeps the underscore in the listener names SASL_SSL and SASL_PLAINTEXT. */
static void keep_protocol_name(struct slice key)
{
    static const char *const starts[] = {"listener.name.sasl.ssl.",
                                         "listener.name.sasl.plaintext."};
    char *text = (char *)(uintptr_t)key.data;
    for (size_t i = 0; i < COUNT_OF(starts); i++)
        if (strncmp(text, starts[i], strlen(starts[i])) == 0)
            text[strlen("listener.name.sasl")] = '_';
}

/* The images copy each value into a properties file, so long values often have its escapes and line
 * continuations. They are recognized in PEM and between the options of a JAAS entry, where a
 * backslash can mean nothing else. */
static bool has_escapes(struct slice key, struct slice value)
{
    uint8_t quote = 0;
    if (!strstr((const char *)key.data, "sasl.jaas.config"))
        return strstr((const char *)value.data, "-----BEGIN ") != NULL;
    for (size_t i = 0; i < value.size; i++) {
        uint8_t byte = value.data[i];
        if (byte == '\\' && !quote)
            return true;
        if (byte == '\\')
            i++;
        else if (byte == quote)
            quote = 0;
        else if (!quote && (byte == '"' || byte == '\''))
            quote = byte;
    }
    return false;
}

/* Resolves the escapes of a NUL-terminated value in place. */
static void unescape(struct slice *value)
{
    char *start = (char *)(uintptr_t)value->data, *out = start;
    for (const char *at = start; *at; at++) {
        bool is_escape = *at == '\\' && at[1];
        at += is_escape;
        if (is_escape && (*at == '\n' || *at == '\r'))
            at += strspn(at, " \t\r\n") - 1;
        else if (is_escape && strchr("nrt", *at))
            *out++ = *at == 't' ? '\t' : '\n';
        else
            *out++ = *at;
    }
    *out = 0;
    value->size = (size_t)(out - start);
}

static enum err add(struct conf_properties *properties, const char *variable)
{
    struct slice whole = slice_text(variable);
    struct slice prefix = SLICE_LITERAL(PREFIX), cfg = SLICE_LITERAL(CFG_PREFIX);
    const uint8_t *equals = memchr(whole.data, '=', whole.size);
    if (!equals || whole.size < prefix.size || memcmp(whole.data, prefix.data, prefix.size) != 0)
        return ERR_OK;
    struct slice name = slice_make(whole.data, (size_t)(equals - whole.data));
    if (name.size <= prefix.size)
        return ERR_OK;
    struct slice rest = slice_make(name.data + prefix.size, name.size - prefix.size);
    bool is_bitnami = rest.size > cfg.size && memcmp(rest.data, cfg.data, cfg.size) == 0;
    if (is_bitnami)
        rest = slice_make(rest.data + cfg.size, rest.size - cfg.size);
    if (is_other(rest) || server_settings_images_owns(name))
        return ERR_OK;
    struct slice value = slice_make(equals + 1, whole.size - name.size - 1);
    while (value.size > 0 && value.data[0] <= ' ')
        value = slice_make(value.data + 1, value.size - 1);
    while (value.size > 0 && value.data[value.size - 1] <= ' ')
        value.size--;
    struct slice key = name_of(properties->arena, rest);
    struct slice copy = arena_copy(properties->arena, value);
    struct slice source = arena_copy(properties->arena, name);
    if (!key.data || !copy.data || !source.data)
        return ERR_NO_MEMORY;
    if (is_bitnami)
        keep_protocol_name(key);
    if (has_escapes(key, copy))
        unescape(&copy);
    struct conf_place place = {.file = (const char *)source.data};
    return conf_properties_set(properties, key, copy, &place);
}

/* Derives listeners from advertised.listeners by dropping the hosts, which means every
 * interface. */
static enum err listen_as_advertised(struct conf_properties *properties)
{
    static const struct conf_place place = {.file = "KAFKA_ADVERTISED_LISTENERS"};
    struct slice rest = conf_properties_get(properties, "advertised.listeners");
    uint8_t *out = arena_alloc(properties->arena, rest.size + 1);
    size_t size = 0;
    if (rest.size == 0 || conf_properties_get(properties, "listeners").size > 0)
        return ERR_OK;
    if (!out)
        return ERR_NO_MEMORY;
    while (rest.size > 0) {
        const uint8_t *comma = memchr(rest.data, ',', rest.size);
        size_t part = comma ? (size_t)(comma - rest.data) + 1 : rest.size;
        const uint8_t *host = memmem(rest.data, part, "://", 3);
        const uint8_t *port = memrchr(rest.data, ':', part);
        size_t kept = host ? (size_t)(host - rest.data) + 3 : 0;
        size_t port_at = port ? (size_t)(port - rest.data) : 0;
        memcpy(out + size, rest.data, kept);
        size += kept;
        port_at = MAX(port_at, kept);
        memcpy(out + size, rest.data + port_at, part - port_at);
        size += part - port_at;
        rest = slice_make(rest.data + part, rest.size - part);
    }
    out[size] = 0;
    return conf_properties_set(properties, SLICE_LITERAL("listeners"), slice_make(out, size),
                               &place);
}

enum err server_settings_variables(struct conf_properties *properties, const char *const *variables)
{
    enum err err = ERR_OK;
    for (; !err && variables && *variables; variables++)
        err = add(properties, *variables);
    return err ? err : listen_as_advertised(properties);
}

bool server_settings_variables_cluster(const struct conf_source *source,
                                       struct server_diagnostics *report, struct uuid *out)
{
    static const char *const names[] = {"CLUSTER_ID", "KAFKA_CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID"};
    struct conf_place place = {0};
    struct slice text = SLICE_NULL;
    for (size_t i = 0; i < COUNT_OF(names) && !text.data; i++) {
        place.file = names[i];
        text = slice_text(server_settings_variables_get(source, names[i]));
    }
    while (text.size > 0 && text.data[text.size - 1] == '=')
        text.size--; /* strip base64 padding */
    if (text.size == 0)
        return false;
    if (uuid_from_text(text, out))
        return true;
    server_diagnostics_ignored_once(
        report, place.file,
        "it is not a base64 UUID (kafka-storage.sh random-uuid creates one): Leat creates its own",
        &place);
    return false;
}

const char *server_settings_variables_find(const struct conf_source *source, const char *name)
{
    size_t size = strlen(name);
    for (const char *const *at = source ? source->variables : NULL; at && *at; at++)
        if (strncmp(*at, name, size) == 0 && (*at)[size] == '=')
            return *at + size + 1;
    return NULL;
}

const char *server_settings_variables_get(const struct conf_source *source, const char *name)
{
    const char *value = server_settings_variables_find(source, name);
    return value && *value ? value : NULL;
}
