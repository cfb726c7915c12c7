// Reads subject mappings: a source subject and one or more weighted destinations.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_nats_mappings.h"

#include "lib/base/text.h"
#include "nats/auth/mapping_table.h"

#define TARGETS_MAX 100

struct reading {
    struct nats_config *config;
    struct diag *diag;
    struct slice account;
    struct nats_mapping_target targets[TARGETS_MAX + 1];
    size_t count;
};

static enum err read_weight(struct reading *reading, const struct conf_value *value, int64_t *out)
{
    struct slice text = value->text;
    if (text.size > 0 && text.data[text.size - 1] == '%')
        text.size--;
    if (text_parse_i64(text, out) && *out >= 0 && *out <= 100)
        return ERR_OK;
    return conf_complain(reading->diag, &value->place,
                         "Invalid weight \"%s\" for mapping destination",
                         (const char *)value->text.data);
}

static enum err add_target(struct reading *reading, const struct conf_value *value, int64_t weight)
{
    if (reading->count == TARGETS_MAX)
        return conf_complain(reading->diag, &value->place, "more than %d destinations",
                             TARGETS_MAX);
    struct nats_mapping_target *target = &reading->targets[reading->count++];
    *target = (struct nats_mapping_target){
        .subject = arena_copy(&reading->config->arena, value->text), .weight = weight};
    return target->subject.data ? ERR_OK : ERR_NO_MEMORY;
}

static enum err read_target(struct reading *reading, const struct conf_value *value)
{
    if (value->type != CONF_MAP)
        return conf_complain(reading->diag, &value->place,
                             "Expected an entry for the mapping destination");
    const struct conf_value *subject = conf_get(value, "destination");
    const struct conf_value *weight = conf_get(value, "weight");
    int64_t percent;
    if (!subject)
        subject = conf_get(value, "dest");
    for (const struct conf_pair *pair = value->pairs; pair; pair = pair->next)
        if (!conf_key_equal(pair->key, "destination") && !pair->is_used &&
            !conf_key_equal(pair->key, "dest") && !conf_key_equal(pair->key, "weight") &&
            !conf_key_equal(pair->key, "cluster"))
            return conf_complain(reading->diag, &pair->place,
                                 "Unknown field \"%s\" for mapping destination",
                                 (const char *)pair->key.data);
    if (!subject || !weight)
        return conf_complain(reading->diag, &value->place, "Missing %s for mapping destination",
                             subject ? "weight" : "subject");
    enum err err = read_weight(reading, weight, &percent);
    if (!err)
        err = add_target(reading, subject, percent);
    const struct conf_value *cluster = conf_get(value, "cluster");
    if (err || !cluster)
        return err;
    struct slice name = arena_copy(&reading->config->arena, cluster->text);
    reading->targets[reading->count - 1].cluster = name;
    return name.size == cluster->text.size ? ERR_OK : ERR_NO_MEMORY;
}

static enum err read_mapping(struct reading *reading, const struct conf_pair *pair,
                             struct nats_mapping **list)
{
    const struct conf_value *value = &pair->value;
    struct slice source = arena_copy(&reading->config->arena, pair->key);
    struct diag why = {0};
    enum err err = source.data ? ERR_OK : ERR_NO_MEMORY;
    reading->count = 0;
    if (!err && value->type == CONF_MAP)
        err = read_target(reading, value);
    else if (!err && value->type != CONF_ARRAY)
        err = add_target(reading, value, 100);
    for (const struct conf_item *item = value->type == CONF_ARRAY ? value->items : NULL;
         !err && item; item = item->next)
        err = read_target(reading, &item->value);
    if (err)
        return err;
    reading->targets[reading->count] = (struct nats_mapping_target){0};
    if (!nats_mapping_table_expand(reading->config, reading->account, &source, reading->targets))
        return ERR_NO_MEMORY;
    err = nats_mapping_table_add(reading->config, list, source, reading->targets, &why);
    return err == ERR_INVALID ? conf_complain(reading->diag, &pair->place, "%s", why.text) : err;
}

enum err server_settings_nats_mappings(const struct server_field_walk *walk,
                                       const struct conf_value *value)
{
    struct nats_config *config = walk->settings->nats;
    struct nats_account *account = walk->target;
    struct nats_mapping **list = account ? &account->mappings : &config->mappings;
    struct reading reading = {.config = config,
                              .diag = walk->diag,
                              .account =
                                  account ? account->name : SLICE_LITERAL(SECURITY_ACCOUNT_GLOBAL)};
    if (value->type != CONF_MAP)
        return conf_complain(walk->diag, &value->place, "mappings must be a map");
    for (const struct conf_pair *pair = value->pairs; pair; pair = pair->next) {
        enum err err = pair->is_used ? ERR_OK : read_mapping(&reading, pair, list);
        if (err)
            return err;
    }
    return ERR_OK;
}
