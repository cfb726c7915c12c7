// Locates and reads the JAAS file, and selects a listener's entry as Kafka does.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_jaas.h"

#include <ctype.h>

#include "lib/conf/conf_encoding.h"
#include "server/settings/settings_images.h"
#include "server/settings/settings_variables.h"

#define PROPERTY "java.security.auth.login.config"
#define SECTION  "KafkaServer"

struct server_settings_jaas {
    struct conf_place origin; /* the variable that names the file */
    const char *path;         /* NULL if no file is named */
    bool is_read;
    struct security_jaas_file file;
    struct diag why;
};

/* Returns the value of the last option -Dname=value for the JVM, or null. */
static struct slice property_find(const struct conf_source *source, struct slice name,
                                  struct conf_place *out_origin)
{
    /* In the order in which the JVM and Kafka's scripts apply them. */
    static const char *const variables[] = {
        "JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "KAFKA_HEAP_OPTS", "KAFKA_JVM_PERFORMANCE_OPTS",
        "KAFKA_JMX_OPTS",    "KAFKA_LOG4J_OPTS", "KAFKA_OPTS",      "EXTRA_ARGS",
        "_JAVA_OPTIONS",
    };
    static const char separators[] = " \t\r\n\"'";
    struct slice found = SLICE_NULL;
    for (size_t i = 0; i < COUNT_OF(variables); i++) {
        const char *at = server_settings_variables_get(source, variables[i]);
        while (at && *(at += strspn(at, separators))) {
            size_t size = strcspn(at, separators);
            if (size > name.size + 2 && memcmp(at, "-D", 2) == 0 &&
                memcmp(at + 2, name.data, name.size) == 0 && at[name.size + 2] == '=') {
                const char *value = at + name.size + 3;
                bool is_quoted = *value == '"' || *value == '\'';
                value += is_quoted;
                found = slice_make(value, strcspn(value, is_quoted ? "\"'" : separators));
                out_origin->file = variables[i];
            }
            at += size;
        }
    }
    return found;
}

static enum err locate(struct server_settings *settings)
{
    if (settings->java.jaas)
        return ERR_OK;
    struct server_settings_jaas *jaas = arena_alloc_array(&settings->arena, 1, sizeof(*jaas));
    if (!jaas)
        return ERR_NO_MEMORY;
    settings->java.jaas = jaas;
    struct slice value =
        property_find(settings->java.source, SLICE_LITERAL(PROPERTY), &jaas->origin);
    if (value.size == 0) {
        jaas->origin.file = "Bitnami's default";
        return server_settings_images_file(settings, "kafka_jaas.conf", &jaas->path);
    }
    const char *path = (const char *)arena_copy(&settings->arena, value).data;
    if (!path)
        return ERR_NO_MEMORY;
    path += path[0] == '='; /* with "==", Java reads no other JAAS file */
    jaas->path = strncmp(path, "file:", 5) == 0 ? path + 5 : path;
    return ERR_OK;
}

static enum err load(struct server_settings *settings, struct diag *diag)
{
    struct server_settings_jaas *jaas = settings->java.jaas;
    struct diag why = {""};
    struct slice text;
    if (!jaas->path || jaas->is_read)
        return ERR_OK;
    jaas->is_read = true;
    enum err err =
        conf_encoding_read(settings->java.source, jaas->path, &settings->arena, &text, &why);
    if (err == ERR_NOT_FOUND || err == ERR_ACCESS) {
        diag_set(&jaas->why, "; the JAAS file %.200s %s", jaas->path,
                 err == ERR_ACCESS ? "is not readable" : "does not exist");
        server_diagnostics_ignored_once(&settings->report, PROPERTY, jaas->why.text + 2,
                                        &jaas->origin);
        return ERR_OK;
    }
    if (err)
        return conf_complain(diag, &jaas->origin, "cannot read the JAAS file: %s", why.text);
    diag_set(&jaas->why, "; the JAAS file %.200s has no such entry in a section " SECTION,
             jaas->path);
    err = security_jaas_parse_file(text, &settings->arena, &jaas->file, &why);
    const char *problem = err == ERR_INVALID ? conf_encoding_check_nul(text) : NULL;
    if (problem)
        diag_set(diag, "%s has %s", jaas->path, problem);
    else if (err == ERR_INVALID)
        diag_set(diag, "%s:%s", jaas->path, why.text);
    return err;
}

/* Returns a property that the JVM defines by itself, or null. */
static struct slice builtin_find(const struct conf_source *source, struct slice name)
{
    if (slice_equal_text(name, "/") || slice_equal_text(name, "file.separator"))
        return SLICE_LITERAL("/");
    if (slice_equal_text(name, "user.dir"))
        return SLICE_LITERAL(".");
    if (slice_equal_text(name, "user.home"))
        return slice_text(server_settings_variables_find(source, "HOME"));
    if (slice_equal_text(name, "user.name"))
        return slice_text(server_settings_variables_find(source, "USER"));
    return SLICE_NULL;
}

/* Replaces each ${name} in an option's value with the JVM's property of that name, as Java does. */
static enum err expand(struct server_settings *settings, struct security_jaas_option *option,
                       const struct conf_place *place, struct diag *diag)
{
    struct slice rest = option->value;
    const char *problem = conf_encoding_check(rest);
    const uint8_t *open, *close;
    struct conf_place origin;
    struct text value;
    text_init(&value);
    while (!problem && (open = memmem(rest.data, rest.size, "${", 2)) != NULL &&
           (close = memchr(open, '}', rest.size - (size_t)(open - rest.data))) != NULL) {
        struct slice name = slice_make(open + 2, (size_t)(close - open) - 2);
        struct slice found = property_find(settings->java.source, name, &origin);
        if (!found.data)
            found = builtin_find(settings->java.source, name);
        if (!found.data)
            problem = "a reference ${...} to a property that no -D option in KAFKA_OPTS defines";
        if (value.size > CONF_FILE_SIZE_MAX)
            problem = "references ${...} that make it too long";
        text_add(&value, slice_make(rest.data, (size_t)(open - rest.data)));
        text_add(&value, slice_or_empty(found));
        rest = slice_make(close + 1, rest.size - (size_t)(close + 1 - rest.data));
    }
    text_add(&value, rest);
    option->value = arena_copy(&settings->arena, slice_or_empty(text_slice(&value)));
    enum err err = value.failed || !option->value.data ? ERR_NO_MEMORY : ERR_OK;
    text_deinit(&value);
    if (!problem)
        return err;
    return conf_complain(diag, place, "the option %.80s has %s", (const char *)option->key.data,
                         problem);
}

static bool is_entry(const struct security_jaas *module, const char *section, const char *class_end)
{
    struct slice name = module->class_name, end = slice_text(class_end);
    return slice_equal_text(module->section, section) && name.size >= end.size &&
           memcmp(name.data + name.size - end.size, end.data, end.size) == 0;
}

/* Joins the options of all matching entries. Kafka prefers the first entry, so it comes last. */
static enum err collect(struct server_settings *settings, const char *section,
                        const char *class_end, struct server_jaas_entry *out, struct diag *diag)
{
    const struct security_jaas_file *file = &settings->java.jaas->file;
    size_t count = 0;
    for (size_t i = 0; i < file->module_count; i++)
        count += file->modules[i].option_count;
    struct security_jaas_option *options =
        arena_alloc_array(&settings->arena, count + 1, sizeof(*options));
    enum err err = options ? ERR_OK : ERR_NO_MEMORY;
    out->module.options = options;
    for (size_t i = file->module_count; i > 0 && !err; i--) {
        const struct security_jaas *module = &file->modules[i - 1];
        if (!is_entry(module, section, class_end))
            continue;
        out->module.class_name = module->class_name;
        for (size_t j = 0; j < module->option_count && !err; j++) {
            options[out->module.option_count] = module->options[j];
            err = expand(settings, &options[out->module.option_count++], &out->place, diag);
        }
    }
    return err;
}

enum err server_settings_jaas_find(struct server_settings *settings, const char *listener,
                                   const char *class_end, struct server_jaas_entry *out,
                                   struct diag *diag)
{
    enum err err = locate(settings);
    err = err ? err : load(settings, diag);
    if (err)
        return err;
    const struct server_settings_jaas *jaas = settings->java.jaas;
    size_t size = strlen(listener);
    char *own = arena_alloc(&settings->arena, size + sizeof("." SECTION));
    const char *section = SECTION;
    if (!own)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < size; i++)
        own[i] = (char)tolower((unsigned char)listener[i]);
    memcpy(own + size, "." SECTION, sizeof("." SECTION));
    for (size_t i = 0; i < jaas->file.module_count; i++)
        if (slice_equal_text(jaas->file.modules[i].section, own))
            section = own;
    *out = (struct server_jaas_entry){.place.file = jaas->path};
    return collect(settings, section, class_end, out, diag);
}

const char *server_settings_jaas_why(const struct server_settings *settings)
{
    return settings->java.jaas ? settings->java.jaas->why.text : "";
}

enum err server_settings_jaas_finish(struct server_settings *settings)
{
    enum err err = locate(settings);
    const struct server_settings_jaas *jaas = settings->java.jaas;
    if (!err && jaas->path && !jaas->is_read)
        server_diagnostics_ignored_once(
            &settings->report, PROPERTY,
            "no listener takes its users or keys from the JAAS file: other settings define them, "
            "or the mechanism needs none",
            &jaas->origin);
    return err;
}
