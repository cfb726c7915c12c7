// Resolves references to Kafka's environment, file and directory providers.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_providers.h"

#include <stdio.h>

#include "lib/base/regex.h"
#include "lib/conf/conf_encoding.h"
#include "server/settings/settings_listeners.h"
#include "server/settings/settings_variables.h"

#define PROVIDERS "config.providers"
#define PACKAGE   "org.apache.kafka.common.config.provider."

/* ${provider:path:key}; the strings are in the walk's scratch arena. */
struct reference {
    const char *provider;
    const char *path; /* may be empty */
    const char *key;
};

struct walk {
    struct conf_properties *properties;
    const struct conf_source *source;
    struct arena scratch;
    const char *file_path;    /* of the file that was parsed last, or NULL */
    const char *file_problem; /* why a key may be missing from that file, or NULL */
    struct conf_properties file;
    struct diag why;
};

bool server_settings_providers_owns(struct slice key)
{
    size_t size = strlen(PROVIDERS);
    return key.size >= size && memcmp(key.data, PROVIDERS, size) == 0 &&
           (key.size == size || key.data[size] == '.');
}

static enum err refuse(struct walk *walk, const char *reason)
{
    diag_set(&walk->why, "%s", reason);
    return ERR_INVALID;
}

static struct slice setting_of(const struct walk *walk, const struct reference *reference,
                               const char *name)
{
    struct text key;
    text_init(&key);
    text_add_format(&key, PROVIDERS ".%s.%s", reference->provider, name);
    /* Out of memory, the empty value allows nothing. */
    struct slice value =
        key.failed ? SLICE_LITERAL("") : conf_properties_get(walk->properties, key.data);
    text_deinit(&key);
    return value;
}

static enum err from_environment(struct walk *walk, const struct reference *reference,
                                 struct slice *out)
{
    struct slice pattern = setting_of(walk, reference, "param.allowlist.pattern");
    struct regex *regex = NULL;
    if (reference->path[0])
        return refuse(walk, "an environment variable has no path");
    enum err err = pattern.data ? regex_new(pattern, &regex, &walk->why) : ERR_OK;
    if (err)
        return err == ERR_INVALID ? refuse(walk, "allowlist.pattern is not in RE2's syntax") : err;
    bool is_allowed = !regex || regex_matches(regex, slice_text(reference->key));
    if (regex)
        regex_delete(regex);
    if (!is_allowed)
        return refuse(walk, "allowlist.pattern does not allow the variable");
    *out = slice_text(server_settings_variables_find(walk->source, reference->key));
    return out->data ? ERR_OK : refuse(walk, "the environment variable is not set");
}

static enum err check_path(struct walk *walk, const struct reference *reference)
{
    struct slice list = setting_of(walk, reference, "param.allowed.paths"), dir;
    struct slice path = slice_text(reference->path);
    const char *up = strstr(reference->path, "/..");
    while (up && up[3] != '/' && up[3] != 0)
        up = strstr(up + 1, "/..");
    if (path.size == 0)
        return refuse(walk, "the path is missing");
    if (list.size == 0)
        return ERR_OK;
    while (!up && (dir = server_settings_listeners_take(&list, ",")).data) {
        while (dir.size > 0 && dir.data[dir.size - 1] == '/')
            dir.size--;
        if (path.size >= dir.size && memcmp(path.data, dir.data, dir.size) == 0 &&
            (path.size == dir.size || path.data[dir.size] == '/'))
            return ERR_OK;
    }
    return refuse(walk, "the path is not within allowed.paths");
}

static enum err from_file(struct walk *walk, const struct reference *reference, struct slice *out)
{
    struct conf_text text = {.name = reference->path};
    enum err err = check_path(walk, reference);
    if (!err && (!walk->file_path || strcmp(walk->file_path, reference->path) != 0)) {
        conf_properties_deinit(&walk->file);
        conf_properties_init(&walk->file, &walk->scratch);
        walk->file.is_shared = true;
        walk->file_path = reference->path;
        err = conf_encoding_read(walk->source, text.name, &walk->scratch, &text.bytes, &walk->why);
        err = err ? err : conf_properties_parse(&walk->file, &text, &walk->why);
        walk->file_problem = conf_encoding_check_nul(text.bytes);
    }
    if (err)
        return err;
    *out = conf_properties_get(&walk->file, reference->key);
    if (!out->data) {
        diag_set(&walk->why, "the file has %s",
                 walk->file_problem ? walk->file_problem : "no such key");
        return ERR_INVALID;
    }
    const char *problem = conf_properties_check(*out);
    if (problem)
        diag_set(&walk->why, "its value has %s", problem);
    return problem ? ERR_INVALID : ERR_OK;
}

static enum err from_directory(struct walk *walk, const struct reference *reference,
                               struct slice *out)
{
    size_t size = strlen(reference->path) + strlen(reference->key) + 2;
    char *path = arena_alloc(&walk->scratch, size);
    enum err err = path ? check_path(walk, reference) : ERR_NO_MEMORY;
    if (err)
        return err;
    if (strchr(reference->key, '/'))
        return refuse(walk, "the key must be the name of a file in the directory");
    (void)snprintf(path, size, "%s/%s", reference->path, reference->key);
    err = conf_encoding_read(walk->source, path, &walk->scratch, out, &walk->why);
    if (!err && out->size > 0 && (memchr(out->data, 0, out->size) || !text_is_utf8(*out)))
        return refuse(walk, "the file is not text in UTF-8");
    return err;
}

static enum err resolve(struct walk *walk, const struct reference *reference, struct slice *out)
{
    struct slice name = setting_of(walk, reference, "class");
    if (slice_equal_text(name, PACKAGE "EnvVarConfigProvider") ||
        slice_equal_text(name, "io.strimzi.kafka.EnvVarConfigProvider"))
        return from_environment(walk, reference, out);
    if (slice_equal_text(name, PACKAGE "FileConfigProvider"))
        return from_file(walk, reference, out);
    if (slice_equal_text(name, PACKAGE "DirectoryConfigProvider"))
        return from_directory(walk, reference, out);
    diag_set(&walk->why,
             "Leat cannot run other Java classes, so " PROVIDERS ".%.80s.class must be " PACKAGE
             "EnvVarConfigProvider, FileConfigProvider or DirectoryConfigProvider",
             reference->provider);
    return ERR_INVALID;
}

static bool is_provider(const struct walk *walk, struct slice name)
{
    struct slice list = conf_properties_get(walk->properties, PROVIDERS), each;
    while ((each = server_settings_listeners_take(&list, ",")).data)
        if (slice_equal(each, name))
            return true;
    return false;
}

/* Appends the value of the reference whose text between the braces is inner. */
static enum err add_reference(struct walk *walk, struct slice inner, struct text *out)
{
    const uint8_t *colon = memchr(inner.data, ':', inner.size);
    if (!colon || !is_provider(walk, slice_make(inner.data, (size_t)(colon - inner.data)))) {
        text_add(out, slice_make(inner.data - 2, inner.size + 3));
        return ERR_OK;
    }
    char *provider = (char *)(uintptr_t)arena_copy(&walk->scratch, inner).data;
    if (!provider)
        return ERR_NO_MEMORY;
    char *rest = provider + (colon - inner.data) + 1, *second = strchr(rest, ':');
    rest[-1] = 0;
    if (second)
        *second = 0;
    struct reference reference = {provider, second ? rest : "", second ? second + 1 : rest};
    struct slice value = SLICE_NULL;
    enum err err = resolve(walk, &reference, &value);
    if (!err && out->size + value.size > CONF_FILE_SIZE_MAX)
        err = refuse(walk, "the value would be larger than 16 MiB");
    struct diag why = walk->why;
    if (err)
        diag_set(&walk->why, "cannot resolve ${%.*s}: %s", (int)MIN(inner.size, (size_t)160),
                 (const char *)inner.data, why.text);
    else
        text_add(out, slice_or_empty(value));
    return err;
}

static enum err apply_pair(struct walk *walk, struct conf_pair *pair)
{
    struct slice rest = pair->value.text;
    const uint8_t *open, *close;
    struct text value;
    enum err err = ERR_OK;
    text_init(&value);
    while (!err && (open = memmem(rest.data, rest.size, "${", 2)) != NULL &&
           (close = memchr(open, '}', rest.size - (size_t)(open - rest.data))) != NULL) {
        text_add(&value, slice_make(rest.data, (size_t)(open - rest.data)));
        err = add_reference(walk, slice_make(open + 2, (size_t)(close - open) - 2), &value);
        rest = slice_make(close + 1, rest.size - (size_t)(close + 1 - rest.data));
    }
    if (!err && rest.data != pair->value.text.data) {
        text_add(&value, rest);
        struct slice text = server_settings_listeners_trim(slice_or_empty(text_slice(&value)));
        pair->value.text = arena_copy(walk->properties->arena, text);
        err = value.failed || !pair->value.text.data ? ERR_NO_MEMORY : ERR_OK;
    }
    text_deinit(&value);
    return err;
}

enum err server_settings_providers_apply(struct conf_properties *properties,
                                         const struct conf_source *source, struct diag *diag)
{
    struct walk walk = {.properties = properties, .source = source};
    enum err err = ERR_OK;
    if (conf_properties_get(properties, PROVIDERS).size == 0)
        return ERR_OK;
    arena_init(&walk.scratch, CONF_TREE_SIZE_MAX);
    conf_properties_init(&walk.file, &walk.scratch);
    for (struct conf_pair *pair = properties->first; pair && !err; pair = pair->next) {
        err = server_settings_providers_owns(pair->key) ? ERR_OK : apply_pair(&walk, pair);
        if (err && err != ERR_NO_MEMORY)
            err = conf_complain(diag, &pair->place, "%s", walk.why.text);
    }
    conf_properties_deinit(&walk.file);
    arena_deinit(&walk.scratch);
    return err;
}
