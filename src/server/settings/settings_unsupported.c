// Looks up settings in the tables of unsupported settings, and ignores or rejects them.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_unsupported.h"

#include <strings.h>

#define SHOWN ((size_t)80) /* bytes of a name shown in messages */

#define SETTING_IGNORED(text, why)     {.name = text, .words = why},
#define SETTING_REJECTED(text, remedy) {.name = text, .words = remedy, .is_refused = true},

static const struct server_unsupported kafka_table[] = {
#include "server/settings/kafka_unsupported.def"
};

static const struct server_unsupported member_table[] = {
#include "server/settings/kafka_member.def"
};

static const struct server_unsupported nats_table[] = {
#include "server/settings/nats_unsupported.def"
};

static bool matches(const char *pattern, struct slice name)
{
    size_t size = strlen(pattern);
    if (pattern[size - 1] != '*')
        return conf_key_equal(name, pattern);
    return name.size >= size && strncasecmp((const char *)name.data, pattern, size - 1) == 0;
}

static const struct server_unsupported *find(const struct server_unsupported *table, size_t count,
                                             struct slice name)
{
    for (size_t i = 0; i < count; i++)
        if (matches(table[i].name, name))
            return &table[i];
    return NULL;
}

const struct server_unsupported *server_settings_unsupported_kafka(struct slice name)
{
    return find(kafka_table, COUNT_OF(kafka_table), name);
}

const struct server_unsupported *server_settings_unsupported_member(struct slice name)
{
    return find(member_table, COUNT_OF(member_table), name);
}

const struct server_unsupported *server_settings_unsupported_nats(struct slice name)
{
    return find(nats_table, COUNT_OF(nats_table), name);
}

static bool is_empty(const struct conf_value *value)
{
    return value->type == CONF_STRING && value->text.size == 0;
}

enum err server_settings_unsupported_apply(const struct server_unsupported *entry,
                                           const struct conf_pair *pair, const char *owner,
                                           struct server_diagnostics *report, struct diag *diag)
{
    if (entry->is_refused && !is_empty(&pair->value))
        return conf_complain(diag, &pair->place, "%s's setting '%.*s' is not implemented%s%s",
                             owner, (int)MIN(pair->key.size, SHOWN), (const char *)pair->key.data,
                             *entry->words ? ": " : " in Leat", entry->words);
    struct server_diagnostics_note note = {
        .name = (const char *)pair->key.data,
        .words = entry->is_refused ? "it is empty" : entry->words,
        .place = pair->place,
    };
    if (pair->value.type != CONF_MAP && pair->value.type != CONF_ARRAY)
        note.value = pair->value.text;
    server_diagnostics_ignored(report, &note);
    return ERR_OK;
}
