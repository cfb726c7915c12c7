// Orders the writes of a mask at the controller, which has no conditional write.
// SPDX-License-Identifier: Apache-2.0
//
// A change sets "leat.mask.NAME". In the same atomic request, it sets a copy, and deletes the
// copies that existed when it read the mask. A copy is named "leat.mask.\1NUMBER.NAME". NUMBER
// is the version of the writer's lock, and the value of a deletion is "null".
//
// A write that arrives after that of a later holder cannot have deleted that holder's copy. So if
// the setting equals any copy, the copy with the greatest number is in effect. Any other value
// comes from an older release or a Kafka request, and is in effect itself.
#include "schema/mask/version.h"

#include <inttypes.h>
#include <stdlib.h>

#include "cluster/metadata/image.h"

#define DELETED    "null"
#define NOT_A_COPY (-1)

struct setting {
    struct slice name; /* of the mask */
    int64_t number;
    struct slice key;
    struct slice json; /* null for a deletion */
};

/* --- reading ---------------------------------------------------------------------------------- */

/* Returns false if the setting is neither a mask nor a copy. */
static bool setting_parse(const struct kafka_config_record *record, struct setting *out)
{
    struct slice name = broker_mask_setting_name(record->name);
    *out = (struct setting){name, NOT_A_COPY, record->name, slice_or_empty(record->value)};
    if (name.size == 0 || name.data[0] != BROKER_ACCOUNT_MARK)
        return name.size > 0;
    const uint8_t *dot = memchr(name.data, '.', name.size);
    if (!dot)
        return false;
    size_t size = (size_t)(dot - name.data);
    out->name = slice_make(dot + 1, name.size - size - 1);
    if (slice_equal_text(out->json, DELETED))
        out->json = SLICE_NULL;
    return text_parse_i64(slice_make(name.data + 1, size - 1), &out->number) && out->number >= 0 &&
           out->name.size > 0 && out->name.data[0] != BROKER_ACCOUNT_MARK;
}

static int setting_compare(const void *left, const void *right)
{
    const struct setting *a = left, *b = right;
    int order = slice_compare(a->name, b->name);
    return order != 0 ? order : (a->number > b->number) - (a->number < b->number);
}

/* Takes the settings of the first mask, and returns their count. keys has room for all. */
static size_t version_read(const struct setting *settings, size_t count, struct slice *keys,
                           struct mask_version *out)
{
    size_t at = settings->number == NOT_A_COPY;
    struct slice json = at > 0 ? settings->json : SLICE_NULL;
    bool is_copied = false;
    *out = (struct mask_version){settings->name, json, keys, 0, NOT_A_COPY};
    for (; at < count && slice_equal(settings[at].name, out->name); at++) {
        keys[out->copy_count++] = settings[at].key;
        is_copied |= !settings[at].json.data == !json.data && slice_equal(settings[at].json, json);
    }
    if (is_copied) {
        out->json = settings[at - 1].json;
        out->number = settings[at - 1].number;
    }
    return at;
}

enum err mask_version_list(const struct cluster_image *image, struct arena *arena,
                           struct mask_version **out, size_t *out_count)
{
    const struct cluster_entry *first = cluster_image_default_first(image, false);
    size_t capacity = 1, count = 0;
    for (const struct cluster_entry *each = first; each; each = cluster_image_setting_next(each))
        capacity++;
    struct setting *settings = arena_alloc_array(arena, capacity, sizeof(*settings));
    struct slice *keys = arena_alloc_array(arena, capacity, sizeof(*keys));
    struct mask_version *versions = arena_alloc_array(arena, capacity, sizeof(*versions));
    if (!settings || !keys || !versions)
        return ERR_NO_MEMORY;
    for (const struct cluster_entry *each = first; each; each = cluster_image_setting_next(each)) {
        struct cluster_record record;
        enum err err = cluster_record_decode(each->value, arena, &record, NULL);
        if (err)
            return err;
        count += setting_parse(&record.config, &settings[count]);
    }
    qsort(settings, count, sizeof(*settings), setting_compare);
    *out = versions;
    *out_count = 0;
    for (size_t at = 0; at < count;)
        at += version_read(settings + at, count - at, keys + at, &versions[(*out_count)++]);
    return ERR_OK;
}

/* --- writing ---------------------------------------------------------------------------------- */

static struct slice key_make(struct arena *arena, struct slice name, int64_t number)
{
    struct text text = {0};
    text_add_text(&text, BROKER_MASK_SETTING);
    if (number != NOT_A_COPY)
        text_add_format(&text, "%c%" PRId64 ".", BROKER_ACCOUNT_MARK, number);
    text_add(&text, name);
    struct slice key = text.failed ? SLICE_NULL : arena_copy(arena, text_slice(&text));
    text_deinit(&text);
    return key;
}

enum err mask_version_write(const struct mask_version *version, struct arena *arena,
                            struct cluster_alter *alter)
{
    struct cluster_alter_setting *settings =
        arena_alloc_array(arena, version->copy_count + 2, sizeof(*settings));
    struct slice json = version->json.data ? arena_copy(arena, version->json) : SLICE_NULL;
    if (!settings || (version->json.data && !json.data))
        return ERR_NO_MEMORY;
    size_t count = 0;
    settings[count++] =
        (struct cluster_alter_setting){key_make(arena, version->name, NOT_A_COPY), json};
    settings[count++] = (struct cluster_alter_setting){
        key_make(arena, version->name, version->number), json.data ? json : SLICE_LITERAL(DELETED)};
    for (size_t i = 0; i < version->copy_count; i++)
        if (!slice_equal(version->copy_names[i], settings[1].name))
            settings[count++] =
                (struct cluster_alter_setting){.name = arena_copy(arena, version->copy_names[i])};
    for (size_t i = 0; i < count; i++)
        if (!settings[i].name.data)
            return ERR_NO_MEMORY;
    alter->settings = settings;
    alter->setting_count = count;
    return ERR_OK;
}
