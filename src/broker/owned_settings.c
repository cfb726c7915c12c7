// Recognizes the topics on whose settings the server depends.
// SPDX-License-Identifier: Apache-2.0
#include "broker/owned_settings.h"

#include <stdlib.h>

#include "broker/account.h"
#include "broker/binding.h"
#include "broker/state.h"
#include "broker/topic_name.h"

#define DURABILITY "leat.durability"
#define MARK_MIN   (INT64_C(1) << 62) /* as in sql/continuous/settle.c */

enum err broker_owned_settings_announce(struct core *core, const struct slice *names, size_t count)
{
    static const struct broker_table_kind kind = {.id = BROKER_TABLE_KEYED}; /* never stored */
    bool is_unchanged = broker_table_count(core, kind.id) == count;
    for (size_t i = 0; i < count && is_unchanged; i++)
        is_unchanged = broker_table_find(core, kind.id, names[i]) != NULL;
    if (is_unchanged)
        return ERR_OK;
    struct table_entry **entries = calloc(count + 1, sizeof(*entries));
    size_t made = 0;
    while (entries && made < count &&
           (entries[made] = broker_table_entry_new(core, sizeof(**entries), names[made])))
        made++;
    enum err err = ERR_NO_MEMORY;
    if (entries && made == count)
        err = broker_table_adopt(core, &kind, BROKER_TABLE_METADATA, entries, count);
    else
        while (made > 0)
            broker_table_entry_unref(entries[--made]);
    free(entries);
    return err;
}

static bool is_set(const struct topic_settings *settings, const char *name)
{
    struct config_rules table = broker_topic_config_rules();
    const struct config_rule *rule = broker_config_find(table, slice_text(name));
    return settings->set & (config_set)1 << (rule - table.rules);
}

/* A query lifts both limits on timestamps. In a cluster, one of them is a mark that is derived from
 * the topic's id, and on a single server the query also sets the durability. */
static bool is_of_query(const struct topic_settings *settings)
{
    int64_t mark = settings->config.message_timestamp_before_max_ms;
    return is_set(settings, "message.timestamp.before.max.ms") && mark >= MARK_MIN &&
           (mark < INT64_MAX || is_set(settings, DURABILITY));
}

static bool is_of_schemas(struct slice stored)
{
    uint8_t memory[BROKER_TOPIC_NAME_SIZE_MAX];
    return slice_equal_text(broker_account_topic_plain(stored, memory), "_schemas");
}

static bool has_rows(const struct core *core, const struct broker_topic *topic)
{
    return is_of_query(broker_topic_version_of(topic)->settings) ||
           broker_table_find(core, BROKER_TABLE_KEYED, topic->name);
}

bool broker_owned_settings_are_all(const struct core *core, const struct broker_topic *topic)
{
    return topic->stream_config || topic->internal || broker_topic_name_is_internal(topic->name) ||
           is_of_schemas(topic->name) || has_rows(core, topic);
}

struct topic_settings *broker_owned_settings_copy(const struct core *core,
                                                  const struct broker_topic *topic,
                                                  const struct settings_version *base)
{
    const struct topic_settings *now = broker_topic_version_of(topic)->settings;
    if (broker_owned_settings_are_all(core, topic))
        return broker_topic_config_copy(now, base);
    struct topic_settings *settings = broker_topic_config_new(base);
    struct broker_setting_change durability = {.name = SLICE_LITERAL(DURABILITY),
                                               .value = slice_text(now->config.durability)};
    if (!settings)
        return NULL;
    settings->binding = broker_binding_ref(now->binding);
    if (is_set(now, DURABILITY))
        CHECK(broker_topic_config_change(settings, &durability, NULL) == ERR_OK);
    return settings;
}

/* --- inherited limits ------------------------------------------------------------------------- */

static size_t inherited(const struct topic_settings *settings, int64_t limit_min,
                        const char *out[static BROKER_OWNED_SETTINGS_LIMITS])
{
    size_t count = 0;
    if (settings->stream_config)
        return 0;
    if (settings->config.retention_ms >= limit_min && !is_set(settings, "retention.ms"))
        out[count++] = "retention.ms";
    if (settings->config.retention_bytes >= limit_min && !is_set(settings, "retention.bytes"))
        out[count++] = "retention.bytes";
    return count;
}

size_t broker_owned_settings_inherited(const struct broker_topic *topic,
                                       const char *out[static BROKER_OWNED_SETTINGS_LIMITS])
{
    return inherited(broker_topic_version_of(topic)->settings, INT64_MIN, out);
}

enum err broker_owned_settings_check(const struct core *core, const struct broker_topic *topic,
                                     const struct topic_settings *before,
                                     const struct topic_settings *after, struct diag *diag)
{
    const char *names[BROKER_OWNED_SETTINGS_LIMITS];
    size_t count = before->log.retain ? inherited(before, 0, names) : 0;
    if (!after->log.retain || inherited(after, 0, names) <= count || !has_rows(core, topic))
        return ERR_OK;
    diag_set(diag,
             "the default %s would delete rows of the view or keyed source that this topic holds: "
             "set %s too, to -1 or to the limit that you want",
             names[0], names[0]);
    return ERR_INVALID;
}

/* A key's tombstone would go to another partition than its row. Compaction would remove only the
 * tombstone. */
enum err broker_owned_settings_check_growth(const struct core *core,
                                            const struct broker_topic *topic, struct diag *diag)
{
    if (!broker_topic_version_of(topic)->settings->log.compact ||
        !broker_table_find(core, BROKER_TABLE_KEYED, topic->name))
        return ERR_OK;
    diag_set(diag, "the topic has the compacted table of a keyed source, whose deleted rows would "
                   "return if keys moved to other partitions: copy it to a larger topic instead");
    return ERR_INVALID;
}
