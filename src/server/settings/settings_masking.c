// Reads the block 'masking', its Kafka property, and the key file that they name.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_masking.h"

#include "lib/base/slice_prefix.h"
#include "lib/base/text_utf8.h"

#define KEY_SIZE_MIN 32

static enum err file_set(struct server_settings *settings, const struct conf_pair *pair,
                         struct diag *diag)
{
    struct slice path = pair->value.type == CONF_STRING ? pair->value.text : SLICE_NULL;
    if (path.size == 0 || memchr(path.data, 0, path.size))
        return conf_complain(diag, &pair->place, "'%.*s' must be the path of a file",
                             (int)pair->key.size, (const char *)pair->key.data);
    settings->mask_key_file = (const char *)arena_copy(&settings->arena, path).data;
    return settings->mask_key_file ? ERR_OK : ERR_NO_MEMORY;
}

enum err server_settings_masking(struct server_settings *settings, const struct conf_pair *pair,
                                 struct diag *diag)
{
    if (conf_key_equal(pair->key, "leat.masking.hash.key.file"))
        return file_set(settings, pair, diag);
    if (!conf_key_equal(pair->key, "masking"))
        return ERR_NOT_FOUND;
    if (pair->value.type != CONF_MAP)
        return conf_complain(diag, &pair->place,
                             "'masking' must be a block such as masking { hash_key_file: FILE }");
    enum err err = ERR_OK;
    for (const struct conf_pair *each = pair->value.pairs; each && !err; each = each->next)
        err = conf_key_equal(each->key, "hash_key_file")
                  ? file_set(settings, each, diag)
                  : conf_complain(diag, &each->place,
                                  "'masking' has no setting '%.*s': use hash_key_file",
                                  (int)each->key.size, (const char *)each->key.data);
    return err;
}

enum err server_settings_masking_finish(struct server_settings *settings,
                                        const struct conf_source *source, struct diag *diag)
{
    struct slice key = SLICE_NULL;
    if (!settings->mask_key_file)
        return ERR_OK;
    enum err err = source->read(source->arg, settings->mask_key_file, &settings->arena, &key, diag);
    if (err)
        return err;
    /* Copies of the file on several nodes must give the same key, however they were saved. */
    if ((slice_has_prefix_text(key, "\xff\xfe") || slice_has_prefix_text(key, "\xfe\xff")) &&
        memchr(key.data, 0, key.size)) {
        diag_set(diag, "the hash key in %s is UTF-16: save it as UTF-8", settings->mask_key_file);
        return ERR_INVALID;
    }
    key = text_utf8_skip_mark(key);
    while (key.size > 0 && (key.data[key.size - 1] == '\n' || key.data[key.size - 1] == '\r'))
        key.size--;
    if (key.size < KEY_SIZE_MIN) {
        diag_set(diag, "the hash key in %s has fewer than %d bytes", settings->mask_key_file,
                 KEY_SIZE_MIN);
        return ERR_INVALID;
    }
    settings->mask_key = key;
    return ERR_OK;
}
