// Recognizes the topics on whose settings the server depends.
// SPDX-License-Identifier: Apache-2.0
#include "broker/owned_settings.h"

#include <stdlib.h>

#include "broker/account.h"
#include "broker/binding.h"
#include "broker/cluster.h"
#include "broker/query_names.h"
#include "broker/state.h"
#include "broker/topic_name.h"
#include "lib/base/units.h"

#define DURABILITY    "leat.durability"
#define QUIET_HOLD_NS (60 * NS_PER_S)
#define MARK_MIN      (INT64_C(1) << 62) /* as in sql/continuous/settle.c */

static void keyed_arrive(struct core *core)
{
    broker_of(core)->keyed_arrivals_due--;
}

enum err broker_owned_settings_announce(struct core *core, const struct slice *names, size_t count)
{
    static const struct broker_table_kind kind = {.id = BROKER_TABLE_KEYED,
                                                  .adopted = keyed_arrive};
    bool is_unchanged = broker_table_count(core, kind.id) == count;
    for (size_t i = 0; i < count && is_unchanged; i++)
        is_unchanged = broker_table_find(core, kind.id, names[i]) != NULL;
    if (is_unchanged)
        return ERR_OK;
    struct table_entry **entries = calloc(count + 1, sizeof(*entries));
    if (!entries)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < count; i++)
        entries[i] = broker_table_entry_new(core, sizeof(**entries), names[i]);
    struct broker *broker = broker_of(core);
    broker->keyed_arrivals_due += broker->core_count;
    enum err err = broker_table_adopt(core, &kind, BROKER_TABLE_METADATA, entries, count);
    if (err)
        broker->keyed_arrivals_due -= broker->core_count;
    free(entries);
    return err;
}

void broker_owned_settings_confirm(struct core *core, uint64_t known_ns)
{
    broker_of(core)->keyed_known_ns = known_ns;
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

void broker_owned_settings_notice(struct broker_partition *partition,
                                  const struct topic_settings *old)
{
    const struct topic_settings *now = partition->settings;
    if (now->set == old->set && now->log.retain == old->log.retain &&
        now->log.retention_ms == old->log.retention_ms &&
        now->log.retention_bytes == old->log.retention_bytes)
        return;
    partition->limits_ns = core_now_ns(broker_partition_core(partition));
    partition->warn_ns = 0;
}

/* A source can be declared through any node, and the change that made a limit apply can have come
 * through a node that did not know the source yet. So an inherited limit deletes nothing until this
 * node has read the definitions once more, and never while the topic is that of a keyed source. */
bool broker_owned_settings_hold_retention(struct core *core, struct broker_partition *partition)
{
    const struct broker *broker = partition->broker;
    const char *names[BROKER_OWNED_SETTINGS_LIMITS];
    if (partition->internal || inherited(partition->settings, 0, names) == 0)
        return false;
    /* A node that reads its metadata again still leads, but knows none of the cluster's topics. */
    if (partition->leader && !broker_cluster_is_known(core))
        return true;
    if (!broker_topic_find(core, BROKER_SCOPE_BOTH, SLICE_LITERAL(BROKER_QUERY_NAMES_TOPIC)))
        return false;
    const struct broker_topic *topic =
        broker_topic_find_id(core, BROKER_SCOPE_BOTH, &partition->topic_id);
    /* The time is read first, because it is written after the announcement. */
    bool is_known = broker->keyed_known_ns > partition->limits_ns;
    if (!topic || broker->keyed_arrivals_due > 0)
        return true;
    if (is_known) {
        partition->warn_ns = 0;
    } else if (partition->warn_ns == 0) {
        partition->warn_ns = core_now_ns(core) + QUIET_HOLD_NS;
    } else if (core_now_ns(core) > partition->warn_ns) {
        partition->warn_ns = UINT64_MAX;
        log_warn(core_logger(core), "broker",
                 "the default retention waits until " BROKER_QUERY_NAMES_TOPIC
                 " can be read topic=%.*s partition=%u",
                 (int)topic->name.size, (const char *)topic->name.data, partition->index);
    }
    return !is_known || broker_table_find(core, BROKER_TABLE_KEYED, topic->name);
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
