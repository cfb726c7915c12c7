// Reads the block 'encryption', its Kafka properties, and nats-server's names for the same.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_encryption.h"

#include <strings.h>

#include "lib/base/text.h"

#define PROPERTY_PREFIX "leat.encryption."

static const struct name {
    const char *text;
    enum server_key_kind kind;
    bool is_previous;
} names[] = {
    {"key", SERVER_KEY_TEXT, false},
    {"key_file", SERVER_KEY_FILE, false},
    {"key_credential", SERVER_KEY_CREDENTIAL, false},
    {"key_command", SERVER_KEY_COMMAND, false},
    {"previous_key", SERVER_KEY_TEXT, true},
    {"previous_key_file", SERVER_KEY_FILE, true},
    {"previous_key_credential", SERVER_KEY_CREDENTIAL, true},
    {"previous_key_command", SERVER_KEY_COMMAND, true},
};

static bool is_text(const struct conf_value *value)
{
    return value->type != CONF_MAP && value->type != CONF_ARRAY && value->text.size > 0 &&
           !memchr(value->text.data, 0, value->text.size);
}

/* Returns the items of a list, or the words of a string, with NULL after them. */
static const char **arguments_new(const struct conf_value *value, struct arena *arena)
{
    size_t count = 0, count_max = value->type == CONF_ARRAY ? 0 : value->text.size;
    for (const struct conf_item *item = count_max ? NULL : value->items; item; item = item->next)
        count_max++;
    const char **arguments = arena_alloc_array(arena, count_max + 1, sizeof(*arguments));
    if (!arguments)
        return NULL;
    if (value->type == CONF_ARRAY) {
        for (const struct conf_item *item = value->items; item; item = item->next)
            arguments[count++] = (const char *)item->value.text.data;
    } else {
        char *copy = (char *)(uintptr_t)arena_copy(arena, value->text).data, *rest;
        if (!copy)
            return NULL;
        for (char *word = strtok_r(copy, " ", &rest); word; word = strtok_r(NULL, " ", &rest))
            arguments[count++] = word;
    }
    arguments[count] = NULL;
    return arguments;
}

/* No message quotes the value, which may be a key. */
static enum err source_set(struct server_settings *settings, const struct name *name,
                           const struct conf_pair *pair, struct diag *diag)
{
    const struct conf_value *value = &pair->value;
    struct server_key_source *source =
        name->is_previous ? &settings->encryption.previous : &settings->encryption.key;
    bool is_list = name->kind == SERVER_KEY_COMMAND && value->type == CONF_ARRAY;
    bool is_valid = is_list ? value->items != NULL : is_text(value);
    for (const struct conf_item *item = is_list ? value->items : NULL; item; item = item->next)
        is_valid &= is_text(&item->value);
    if (!is_valid)
        return conf_complain(diag, &pair->place, "'%s' must be %s", (const char *)pair->key.data,
                             name->kind == SERVER_KEY_COMMAND
                                 ? "a program and its arguments, such as [\"cat\", \"/run/key\"]"
                                 : "a string that is not empty");
    if (source->kind != SERVER_KEY_NONE)
        return conf_complain(diag, &pair->place,
                             "the %s key has two sources, here and in %s: keep one",
                             name->is_previous ? "previous" : "master", source->place.file);
    *source = (struct server_key_source){.kind = name->kind, .place = pair->place};
    if (name->kind != SERVER_KEY_COMMAND) {
        source->text = (const char *)value->text.data;
        return ERR_OK;
    }
    source->arguments = arguments_new(value, &settings->arena);
    if (!source->arguments)
        return ERR_NO_MEMORY;
    source->text = source->arguments[0];
    return source->text ? ERR_OK : conf_complain(diag, &pair->place, "the key command is empty");
}

static enum err pair_apply(struct server_settings *settings, const struct conf_pair *pair,
                           bool is_property, struct diag *diag)
{
    size_t skip = is_property ? strlen(PROPERTY_PREFIX) : 0;
    char key[32];
    size_t size = MIN(pair->key.size - skip, sizeof(key));
    for (size_t i = 0; i < size; i++) /* a property has dots for underscores */
        key[i] = (char)(pair->key.data[skip + i] == '.' ? '_' : pair->key.data[skip + i]);
    for (size_t i = 0; i < COUNT_OF(names); i++)
        if (conf_key_equal(slice_make(key, size), names[i].text))
            return source_set(settings, &names[i], pair, diag);
    return conf_complain(diag, &pair->place, "encryption has no setting '%s': use %s",
                         (const char *)pair->key.data,
                         is_property ? PROPERTY_PREFIX "key.file, .key, .key.credential or "
                                                       ".key.command"
                                     : "key_file, key, key_credential or key_command");
}

enum err server_settings_encryption(struct server_settings *settings, const struct conf_pair *pair,
                                    struct diag *diag)
{
    if (strncasecmp((const char *)pair->key.data, PROPERTY_PREFIX, strlen(PROPERTY_PREFIX)) == 0)
        return pair_apply(settings, pair, true, diag);
    if (!conf_key_equal(pair->key, "encryption"))
        return ERR_NOT_FOUND;
    if (pair->value.type != CONF_MAP || !pair->value.pairs)
        return conf_complain(diag, &pair->place,
                             "'encryption' must be a block that names a key, such as encryption { "
                             "key_file: /etc/leat/master.key }");
    enum err err = ERR_OK;
    for (const struct conf_pair *each = pair->value.pairs; each && !err; each = each->next)
        err = pair_apply(settings, each, false, diag);
    return err;
}

enum err server_settings_encryption_jetstream(struct server_settings *settings,
                                              const struct conf_pair *pair, struct diag *diag)
{
    static const struct name aliases[] = {
        {"key", SERVER_KEY_TEXT, false},
        {"ek", SERVER_KEY_TEXT, false},
        {"encryption_key", SERVER_KEY_TEXT, false},
        {"prev_key", SERVER_KEY_TEXT, true},
        {"prev_ek", SERVER_KEY_TEXT, true},
        {"prev_encryption_key", SERVER_KEY_TEXT, true},
    };
    for (size_t i = 0; i < COUNT_OF(aliases); i++)
        if (conf_key_equal(pair->key, aliases[i].text))
            return source_set(settings, &aliases[i], pair, diag);
    if (!conf_key_equal(pair->key, "cipher"))
        return ERR_NOT_FOUND;
    struct slice cipher = is_text(&pair->value) ? pair->value.text : SLICE_NULL;
    settings->encryption.is_chacha =
        conf_key_equal(cipher, "chacha") || conf_key_equal(cipher, "chachapoly");
    if (settings->encryption.is_chacha || conf_key_equal(cipher, "aes"))
        return ERR_OK;
    return conf_complain(diag, &pair->value.place, "'cipher' must be aes, chacha or chachapoly");
}
