// Keeps the sources of derived topics in a broker table, and follows them to the masks.
// SPDX-License-Identifier: Apache-2.0
#include "broker/mask_letters.h"

#include <stdlib.h>

#include "broker/account.h"
#include "broker/authorizer_state.h"
#include "broker/mask.h"
#include "broker/query_names.h"
#include "broker/tenant.h"
#include "broker/topic_config.h"
#include "broker/topic_name.h"
#include "lib/base/text_setting.h"

/* Queries can read the output of others. Beyond this many topics, the sources count as unknown. */
#define VISITS_MAX 64
/* An announced table has one of these markers, even if it has no topics. */
#define CURRENT  SLICE_LITERAL("/")
#define OUTDATED SLICE_LITERAL("/outdated")

/* --- the table -------------------------------------------------------------------------------- */

struct letters_entry {
    struct table_entry entry;
    struct broker_mask_letters_topic topic;
    uint8_t sources[];
};

/* The table is never stored. */
static const struct broker_table_kind kind = {.id = BROKER_TABLE_LETTERS};

static struct table_entry *entry_new(struct core *core,
                                     const struct broker_mask_letters_topic *topic)
{
    struct letters_entry *entry =
        broker_table_entry_new(core, sizeof(*entry) + topic->sources.size, topic->name);
    if (!entry)
        return NULL;
    (void)slice_put(entry->sources, topic->sources);
    entry->topic = *topic;
    entry->topic.name = entry->entry.key;
    entry->topic.sources.data = entry->sources;
    return &entry->entry;
}

static const struct broker_mask_letters_topic *topic_find(const struct core *core,
                                                          struct slice name)
{
    const struct letters_entry *entry = broker_table_find(core, BROKER_TABLE_LETTERS, name);
    return entry ? &entry->topic : NULL;
}

static bool is_announced(const struct core *core, const struct broker_mask_letters_topic *topic)
{
    const struct broker_mask_letters_topic *known = topic_find(core, topic->name);
    return known && uuid_equal(&known->id, &topic->id) &&
           slice_equal(known->sources, topic->sources) &&
           known->has_unknown_sources == topic->has_unknown_sources;
}

enum err broker_mask_letters_announce(struct core *core,
                                      const struct broker_mask_letters_topic *topics, size_t count,
                                      bool is_outdated)
{
    const struct broker_mask_letters_topic end = {.name = is_outdated ? OUTDATED : CURRENT};
    /* A new table has every consumer authorized again. */
    bool is_unchanged =
        broker_table_count(core, BROKER_TABLE_LETTERS) == count + 1 && is_announced(core, &end);
    for (size_t i = 0; i < count && is_unchanged; i++)
        is_unchanged = is_announced(core, &topics[i]);
    if (is_unchanged)
        return ERR_OK;
    struct table_entry **entries = calloc(count + 1, sizeof(*entries));
    if (!entries)
        return ERR_NO_MEMORY;
    enum err err = ERR_OK;
    for (size_t i = 0; i <= count && !err; i++) {
        entries[i] = entry_new(core, i < count ? &topics[i] : &end);
        err = entries[i] ? ERR_OK : ERR_NO_MEMORY;
    }
    for (size_t i = 0; i <= count && err; i++)
        broker_table_entry_unref(entries[i]);
    if (!err)
        err = broker_table_adopt(core, &kind, BROKER_TABLE_METADATA, entries, count + 1);
    free(entries);
    return err;
}

uint64_t broker_mask_letters_generation(const struct core *core)
{
    const struct broker_table *letters = broker_table_now(core, BROKER_TABLE_LETTERS);
    if (broker_table_count(core, BROKER_TABLE_MASK) == 0)
        return 0;
    /* Generations are odd, so the sum is not 0. */
    return broker_table_now(core, BROKER_TABLE_MASK)->generation +
           (letters ? 2 * letters->generation : 0);
}

/* --- following the sources -------------------------------------------------------------------- */

struct walk {
    struct core *core;
    const struct broker_caller *caller; /* may be NULL; see broker_mask_letters_judge() */
    struct slice topics[VISITS_MAX];    /* the topic, and the derived ones among its sources */
    size_t count;
};

/* The stored name of an account's topic has its dots escaped. */
static bool has_suffix(struct slice stored)
{
    const struct slice suffix = SLICE_LITERAL(BROKER_MASK_LETTERS_SUFFIX);
    uint8_t memory[BROKER_TOPIC_NAME_SIZE_MAX];
    if (stored.size > sizeof(memory))
        return false;
    struct slice name = broker_account_topic_plain(stored, memory);
    return name.size > suffix.size &&
           slice_equal(slice_make(name.data + name.size - suffix.size, suffix.size), suffix);
}

/* Only these settings, which sql/continuous gives it, identify the topic of a dropped query. */
static bool has_settings_of_letters(const struct broker_topic *topic)
{
    return topic->config->max_message_bytes == INT32_MAX &&
           topic->config->message_timestamp_after_max_ms == INT64_MAX;
}

static bool has_read(const struct walk *walk, struct slice topic)
{
    return walk->caller && broker_authorizer_grants(walk->core, walk->caller, SECURITY_ACL_TOPIC,
                                                    SECURITY_ACL_READ, topic);
}

/* Whether the caller may read the source through the mask with this id. */
static bool has_mask(const struct walk *walk, struct slice source, uint64_t id)
{
    const struct broker_mask *mask = id ? broker_mask_get(walk->core, id) : NULL;
    if (!mask || !walk->caller)
        return mask != NULL;
    for (size_t i = 0; i < mask->user_count; i++)
        if (slice_equal(mask->users[i], walk->caller->principal->name))
            return !broker_authorizer_denies_read(walk->core, walk->caller, source);
    return false;
}

/* Whether a query may write the topic, as far as this node knows. */
static bool may_be_derived(const struct core *core, struct slice name)
{
    struct core *own = (struct core *)(uintptr_t)core;
    if (has_suffix(name) || topic_find(core, name))
        return true;
    if (topic_find(core, CURRENT))
        return false;
    const struct broker_topic *topic = broker_topic_find(own, BROKER_SCOPE_BOTH, name);
    if (!topic || broker_topic_name_is_internal(name) ||
        !broker_topic_find(own, BROKER_SCOPE_BOTH, SLICE_LITERAL(BROKER_QUERY_NAMES_TOPIC)))
        return false;
    /* Each view has this setting. A new sink could write to any topic, but stopping all readers
     * whenever the definitions are out of reach would do more harm. */
    return !topic_find(core, OUTDATED) ||
           topic->config->message_timestamp_after_max_ms == INT64_MAX;
}

/* Returns false if the walk is full. */
static bool walk_add(struct walk *walk, struct slice topic)
{
    for (size_t i = 0; i < walk->count; i++)
        if (slice_equal(walk->topics[i], topic))
            return true;
    if (walk->count == VISITS_MAX)
        return false;
    walk->topics[walk->count++] = topic;
    return true;
}

static enum broker_mask_letters_verdict visit(struct walk *walk, struct slice name)
{
    if (!broker_table_now(walk->core, BROKER_TABLE_LETTERS))
        return BROKER_MASK_LETTERS_PENDING;
    const struct broker_mask_letters_topic *known = topic_find(walk->core, name);
    const struct broker_topic *topic = broker_topic_find(walk->core, BROKER_SCOPE_BOTH, name);
    bool is_letters = has_suffix(name);
    enum broker_mask_letters_verdict rest = topic_find(walk->core, OUTDATED)
                                                ? BROKER_MASK_LETTERS_PENDING
                                                : BROKER_MASK_LETTERS_ALLOWED;
    if (topic && (!known || !(uuid_is_zero(&known->id) || uuid_equal(&known->id, &topic->id)))) {
        if (!is_letters)
            return rest;
        return has_settings_of_letters(topic) ? BROKER_MASK_LETTERS_UNKNOWN
                                              : BROKER_MASK_LETTERS_ALLOWED;
    }
    /* The dead letters of a deleted source may still have copies in the first topic. */
    if (!known)
        return walk->count > 1 ? BROKER_MASK_LETTERS_UNKNOWN : BROKER_MASK_LETTERS_ALLOWED;
    bool is_complete = !known->has_unknown_sources;
    for (size_t at = 0; at < known->sources.size;) {
        struct slice source = slice_text((const char *)known->sources.data + at);
        uint64_t mask = be64_get(source.data + source.size + 1);
        at += source.size + 1 + sizeof(mask);
        if (has_mask(walk, source, mask))
            continue;
        if (!has_read(walk, source) && broker_mask_any(walk->core, source, false))
            return BROKER_MASK_LETTERS_MASKED;
        if (may_be_derived(walk->core, source))
            is_complete &= walk_add(walk, source);
    }
    return is_complete ? rest : BROKER_MASK_LETTERS_UNKNOWN;
}

/* The prefix itself stands for the topics that have been deleted. */
static bool reads_all_of(const struct walk *walk, const struct broker_mask *mask,
                         struct arena *arena)
{
    struct slice name = broker_tenant_topic(walk->caller->principal, mask->topic, arena);
    while (name.data && has_read(walk, name)) {
        const struct broker_topic *next = broker_topic_after(walk->core, BROKER_SCOPE_BOTH, name);
        if (!next || !broker_mask_covers(mask, next->name))
            return true;
        name = next->name;
    }
    return false;
}

static bool reads_all_masked(const struct walk *walk)
{
    uint8_t memory[BROKER_TOPIC_NAME_SIZE_MAX];
    const struct broker_mask *mask;
    struct arena arena;
    bool reads = true;
    arena_init(&arena, 0);
    for (size_t at = 0; reads && (mask = broker_table_next(walk->core, BROKER_TABLE_MASK, &at));) {
        struct slice name = walk->topics[0];
        if (mask->topic.data &&
            broker_authorizer_is_in_account(mask->account, SECURITY_ACL_TOPIC, &name, memory))
            reads = walk->caller && reads_all_of(walk, mask, &arena);
    }
    arena_deinit(&arena);
    return reads;
}

enum broker_mask_letters_verdict broker_mask_letters_judge(const struct core *core,
                                                           const struct broker_caller *caller,
                                                           struct slice topic)
{
    enum broker_mask_letters_verdict doubt = BROKER_MASK_LETTERS_ALLOWED;
    /* A node reads for its clients, whose rights it checks itself. */
    if (broker_table_count(core, BROKER_TABLE_MASK) == 0 || !may_be_derived(core, topic) ||
        !broker_authorizer_is_enabled(core) || (caller && broker_authorizer_is_node(core, caller)))
        return BROKER_MASK_LETTERS_ALLOWED;
    struct walk walk = {(struct core *)(uintptr_t)core, caller, {topic}, 1};
    for (size_t i = 0; i < walk.count; i++) {
        enum broker_mask_letters_verdict verdict = visit(&walk, walk.topics[i]);
        if (verdict == BROKER_MASK_LETTERS_MASKED)
            return verdict;
        doubt = doubt ? doubt : verdict;
    }
    return doubt && !reads_all_masked(&walk) ? doubt : BROKER_MASK_LETTERS_ALLOWED;
}

enum broker_mask_letters_verdict broker_mask_letters_blame(const struct core *core,
                                                           const struct broker_caller *caller,
                                                           struct slice topic)
{
    const struct broker_mask *mask = NULL;
    enum broker_mask_letters_verdict verdict = broker_mask_letters_judge(core, caller, topic);
    if (!verdict)
        return verdict;
    enum broker_mask_verdict own = broker_mask_judge(core, caller, topic, &mask);
    bool has_right =
        own == BROKER_MASK_LETTERS ||
        (own == BROKER_MASK_NONE &&
         broker_authorizer_grants(core, caller, SECURITY_ACL_TOPIC, SECURITY_ACL_READ, topic));
    return has_right ? verdict : BROKER_MASK_LETTERS_ALLOWED;
}

const char *broker_mask_letters_reason(enum broker_mask_letters_verdict verdict)
{
    switch (verdict) {
    case BROKER_MASK_LETTERS_MASKED:
        return "A query fills the topic from a masked source, so it also needs READ on that "
               "source, "
               "or a mask of its own.";
    case BROKER_MASK_LETTERS_UNKNOWN:
        return "The sources of the topic are no longer known, so it also needs READ on "
               "every masked topic.";
    case BROKER_MASK_LETTERS_PENDING:
        return "This node does not know yet whether a query fills the topic from a masked source. "
               "Try again later.";
    case BROKER_MASK_LETTERS_ALLOWED:
        break;
    }
    return NULL;
}

bool broker_mask_letters_is_protected(const struct core *core, struct slice topic)
{
    return broker_mask_any(core, topic, false) || broker_mask_letters_judge(core, NULL, topic);
}

/* --- keeping the letters recognizable --------------------------------------------------------- */

/* A value that only a controller can parse counts as a different one. */
static bool keeps_setting(const struct broker_settings_alter *alter, const char *name,
                          int64_t value)
{
    bool is_kept = !alter->replace_all;
    for (size_t i = 0; i < alter->change_count; i++) {
        const struct broker_setting_change *change = &alter->changes[i];
        int64_t number;
        if (slice_equal_text(change->name, name))
            is_kept = change->op == BROKER_SETTING_SET &&
                      text_setting_i64(change->value, &number) && number == value;
    }
    return is_kept;
}

enum err broker_mask_letters_check_change(const struct core *core, const struct broker_topic *topic,
                                          struct broker_settings_alter *alter)
{
    if (!has_suffix(topic->name) || !has_settings_of_letters(topic) ||
        !broker_mask_letters_judge(core, NULL, topic->name))
        return ERR_OK;
    if (keeps_setting(alter, "max.message.bytes", INT32_MAX) &&
        keeps_setting(alter, "message.timestamp.after.max.ms", INT64_MAX))
        return ERR_OK;
    diag_set(&alter->call.diag, "the topic may have dead letters of a masked source, so it must "
                                "keep " BROKER_MASK_LETTERS_SETTINGS);
    return ERR_INVALID;
}

bool broker_mask_letters_needs_query(const struct core *core, const struct broker_topic *topic)
{
    return !has_settings_of_letters(topic) && broker_mask_letters_judge(core, NULL, topic->name);
}
