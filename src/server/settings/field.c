// Finds the keys of a block in its table, checks their values and stores them.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/field.h"

#include <ctype.h>

#include "lib/base/nearest.h"
#include "lib/conf/conf_scalar.h"

const struct server_field_range server_field_up_to_hour = {
    SERVER_FIELD_TIME, 1, INT64_C(3600000), .words = "a duration such as \"2s\", at most one hour"};

/* --- values ----------------------------------------------------------------------------------- */

enum err server_field_skip(const struct server_field_walk *walk, const struct conf_value *value)
{
    return ERR_OK;
}

enum err server_field_reject(const struct server_field_walk *walk, const struct conf_value *value,
                             const char *words)
{
    if (walk->naming == SERVER_FIELD_UNNAMED)
        return conf_complain(walk->diag, &value->place, "%s is expected", words);
    return conf_complain(walk->diag, &value->place, "'%s' must be %s", walk->name, words);
}

enum err server_field_read_flag(const struct server_field_walk *walk,
                                const struct conf_value *value, bool *out)
{
    if (value->type != CONF_BOOL)
        return server_field_reject(walk, value, "true or false");
    *out = value->boolean;
    return ERR_OK;
}

enum err server_field_read_text(const struct server_field_walk *walk,
                                const struct conf_value *value, struct slice *out)
{
    if (!server_field_is_scalar(value))
        return conf_complain(walk->diag, &value->place, "a string is expected");
    *out = arena_copy(&walk->settings->nats->arena, value->text);
    return out->data ? ERR_OK : ERR_NO_MEMORY;
}

enum err server_field_read_optional_text(const struct server_field_walk *walk,
                                         const struct conf_value *value, struct slice *out)
{
    if (!server_field_is_scalar(value))
        return server_field_reject(walk, value, "a string");
    *out = SLICE_NULL;
    return value->text.size > 0 ? server_field_read_text(walk, value, out) : ERR_OK;
}

static bool parse_quoted_size(struct slice text, int64_t *out)
{
    static const char units[] = "KMGT";
    if (text.size < 2 || !isdigit(text.data[text.size - 2]))
        return false;
    const char *unit = memchr(units, text.data[--text.size], sizeof(units) - 1);
    return unit && conf_scalar_integer(text, out) == ERR_OK &&
           !__builtin_mul_overflow(*out, INT64_C(1024) << 10 * (unit - units), out);
}

static bool parse_number(const struct conf_value *value, enum server_field_form form, int64_t *out)
{
    if (form == SERVER_FIELD_TIME)
        return conf_scalar_time_ms(value, 1000, out) == ERR_OK;
    if (form == SERVER_FIELD_DIGITS)
        return conf_scalar_integer(value->text, out) == ERR_OK;
    if (form == SERVER_FIELD_SIZE && value->type == CONF_STRING)
        return parse_quoted_size(value->text, out);
    if (value->type != CONF_INTEGER)
        return false;
    *out = value->integer;
    return true;
}

enum err server_field_read_number(const struct server_field_walk *walk,
                                  const struct conf_value *value,
                                  const struct server_field_range *range, int64_t *out)
{
    int64_t number = 0;
    if (!parse_number(value, range->form, &number) || number < range->min || number > range->max)
        return server_field_reject(walk, value, range->words);
    if (number != 0 || !range->zero_is_default)
        *out = number;
    return ERR_OK;
}

static enum err read_unsigned(const struct server_field_walk *walk, const struct conf_value *value,
                              const struct server_field_range *range, unsigned *out)
{
    CHECK(range->min >= 0 && range->max <= UINT32_MAX);
    int64_t number = *out;
    enum err err = server_field_read_number(walk, value, range, &number);
    *out = (unsigned)number;
    return err;
}

/* --- lists ------------------------------------------------------------------------------------ */

enum err server_field_read_each(const struct server_field_walk *walk,
                                const struct conf_value *value, server_field_fn read_item,
                                void *target)
{
    struct server_field_walk inner = *walk;
    inner.target = target;
    if (value->type != CONF_ARRAY)
        return read_item(&inner, value);
    enum err err = ERR_OK;
    for (const struct conf_item *item = value->items; item && !err; item = item->next)
        err = read_item(&inner, &item->value);
    return err;
}

static enum err read_element(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct server_field_list *list = walk->target;
    struct server_field_walk inner = *walk;
    inner.target = (uint8_t *)list->items + list->count * list->item_size;
    enum err err = list->read(&inner, value);
    if (!err)
        list->count++;
    return err;
}

enum err server_field_read_list(const struct server_field_walk *walk,
                                const struct conf_value *value, struct server_field_list *list)
{
    size_t count_max = 1; /* for a single value, and so that an empty list is not NULL */
    if (value->type == CONF_ARRAY)
        for (const struct conf_item *item = value->items; item; item = item->next)
            count_max++;
    list->count = 0;
    list->items = arena_alloc_array(&walk->settings->nats->arena, count_max, list->item_size);
    return list->items ? server_field_read_each(walk, value, read_element, list) : ERR_NO_MEMORY;
}

/* --- blocks ----------------------------------------------------------------------------------- */

static const struct server_field *find(const struct server_field *fields, struct slice key)
{
    for (const struct server_field *field = fields; field->names[0]; field++)
        for (size_t i = 0; i < COUNT_OF(field->names) && field->names[i]; i++)
            if (conf_key_equal(key, field->names[i]))
                return field;
    return NULL;
}

static enum err read_field(struct server_field_walk walk, const struct server_field *field)
{
    const struct conf_value *value = &walk.pair->value;
    bool is_as_written = walk.naming == SERVER_FIELD_AS_WRITTEN;
    walk.name = is_as_written ? (const char *)walk.pair->key.data : field->names[0];
    walk.target = field->target;
    if (field->read)
        return field->read(&walk, value);
    if (field->flag)
        return server_field_read_flag(&walk, value, field->flag);
    if (field->text)
        return server_field_read_text(&walk, value, field->text);
    if (field->optional_text)
        return server_field_read_optional_text(&walk, value, field->optional_text);
    if (field->number)
        return read_unsigned(&walk, value, field->range, field->number);
    if (field->number64)
        return server_field_read_number(&walk, value, field->range, field->number64);
    CHECK(field->later);
    *field->later = value;
    return ERR_OK;
}

enum err server_field_read_pair(const struct server_field_walk *walk,
                                const struct server_field *fields, const struct conf_pair *pair)
{
    const struct server_field *field = find(fields, pair->key);
    struct server_field_walk inner = *walk;
    inner.pair = pair;
    return field ? read_field(inner, field) : ERR_NOT_FOUND;
}

static enum err read_unknown(const struct server_field_walk *walk,
                             const struct server_field_block *block)
{
    const struct conf_place *place = &walk->pair->place;
    const char *key = (const char *)walk->pair->key.data;
    struct nearest nearest;
    nearest_init(&nearest, walk->pair->key);
    for (const char *const *hint = block->hints; hint && *hint; hint++)
        nearest_offer(&nearest, slice_text(*hint));
    if (nearest.best.data)
        return conf_complain(walk->diag, place, "unknown field '%s' in %s, did you mean '%s'?", key,
                             block->name, (const char *)nearest.best.data);
    if (block->other)
        return block->other(walk, &walk->pair->value);
    if (block->style == SERVER_FIELD_PROSE)
        return conf_complain(walk->diag, place, "'%s' in %s is not implemented in Leat", key,
                             block->name);
    if (block->style == SERVER_FIELD_SETTINGS)
        return conf_complain(walk->diag, place, "'%s' has no setting '%s'", block->name, key);
    return conf_complain(walk->diag, place, "'%s' has no field '%.80s'", block->name, key);
}

static bool is_skipped(const struct server_field_block *block, const struct conf_pair *pair,
                       bool is_known)
{
    if (!pair->is_used || block->variables == SERVER_FIELD_SKIP_NONE)
        return false;
    return block->variables == SERVER_FIELD_SKIP_ALL || !is_known;
}

enum err server_field_read_block(const struct server_field_walk *walk,
                                 const struct server_field_block *block,
                                 const struct conf_value *value)
{
    struct server_field_walk inner = {walk->settings, walk->diag, .naming = block->naming};
    if (value->type != CONF_MAP && block->style == SERVER_FIELD_PROSE)
        return conf_complain(walk->diag, &value->place, "%s must be a map", block->name);
    if (value->type != CONF_MAP)
        return conf_complain(walk->diag, &value->place, "'%s' must be a %s", block->name,
                             block->style == SERVER_FIELD_SETTINGS ? "block" : "map");
    enum err err = ERR_OK;
    for (inner.pair = value->pairs; inner.pair && !err; inner.pair = inner.pair->next) {
        const struct server_field *field = find(block->fields, inner.pair->key);
        if (!is_skipped(block, inner.pair, field != NULL))
            err = field ? read_field(inner, field) : read_unknown(&inner, block);
    }
    return err;
}
