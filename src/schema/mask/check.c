// Checks a mask against the existing topics, the ACLs and the other masks.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>

#include "broker/derived.h"
#include "broker/topic_config.h"
#include "schema/mask/rules.h"
#include "schema/mask/state.h"

/* The names of a mask's topics are adjacent. */
const struct broker_topic *mask_check_next_topic(struct mask_request *request,
                                                 const struct broker_mask *mask,
                                                 const struct broker_topic *topic)
{
    struct core *core = request->masks->core;
    struct slice after = topic ? topic->name : mask_request_topic(request, mask->topic);
    const struct broker_topic *next =
        topic ? NULL : broker_topic_find(core, BROKER_SCOPE_BOTH, after);
    if (!next)
        next = broker_topic_after(core, BROKER_SCOPE_BOTH, after);
    return next && broker_mask_covers(mask, next->name) ? next : NULL;
}

static bool is_compacted(const struct broker_topic *topic)
{
    return strstr(topic->config->cleanup_policy, "compact") != NULL;
}

const char *mask_check_key_rule(struct mask_request *request, const struct broker_mask *mask,
                                bool keys_repeat)
{
    const struct broker_topic *topic = mask_check_next_topic(request, mask, NULL);
    if (topic && !mask->is_prefix && !keys_repeat && (topic->stream_config || topic->binding))
        return NULL;
    while (topic && !is_compacted(topic))
        topic = mask_check_next_topic(request, mask, topic);
    return topic && broker_mask_hash_key(request->masks->core).data ? "key=hash" : "key=null";
}

bool mask_check_keys(struct mask_request *request, const struct broker_mask *mask)
{
    const struct mask_entry *entry = CONTAINER_OF(mask, struct mask_entry, mask);
    const struct broker_topic *topic = NULL;
    uint8_t memory[BROKER_TOPIC_NAME_SIZE_MAX];
    while (mask->has_key_rule && (topic = mask_check_next_topic(request, mask, topic))) {
        struct slice name = broker_account_topic_plain(topic->name, memory);
        const char *why = NULL;
        if (topic->stream_config || topic->binding)
            why = "its keys are subjects, which cannot be masked; use key=keep to show them";
        else if (is_compacted(topic) && entry->definition.key_method != MASK_HASH)
            why = "it is compacted, so its keys must stay distinct; use key=hash, which needs "
                  "masking { hash_key_file }, or key=keep to show them";
        if (!why)
            continue;
        diag_set(&request->diag, "The mask cannot hide the keys of the topic %.*s: %s.",
                 (int)name.size, (const char *)name.data, why);
        return false;
    }
    return true;
}

/* A replacement may keep a rule whose field only older records have. */
static bool has_rule(const struct mask_entry *old, const struct mask_entry *entry,
                     struct slice rule)
{
    if (!old || !old->definition.rules || !slice_equal(old->mask.topic, entry->mask.topic) ||
        old->definition.rules->hides_others > entry->definition.rules->hides_others)
        return false;
    for (size_t i = 0; i < old->definition.rule_count; i++)
        if (slice_equal(old->definition.rule_texts[i], rule))
            return true;
    return false;
}

bool mask_check_matches(struct mask_request *request, const struct mask_entry *entry,
                        const struct mask_trial *trial)
{
    const struct mask_entry *old = mask_table_find(request->masks->core, request->key);
    /* A misspelt rule then hides too much, so such a mask may precede the first record. */
    if (trial->record_count == 0 && entry->definition.rules->hides_others)
        return true;
    for (size_t i = 0; i < entry->definition.rule_count; i++) {
        struct slice rule = entry->definition.rule_texts[i];
        if (trial->hits[i] > 0 || has_rule(old, entry, rule))
            continue;
        diag_set(&request->diag,
                 "The rule '%.*s' matches none of the %" PRIu64 " newest records. A path starts at "
                 "the top of the value, as in after.email for Debezium. If the field is rare or "
                 "new, add --unchecked.",
                 (int)MIN(rule.size, 60), (const char *)rule.data, trial->record_count);
        return false;
    }
    return true;
}

enum err mask_check_removal(struct mask_request *request, const struct mask_entry *entry)
{
    const struct mask_entry *old = mask_table_find(request->masks->core, request->key);
    /* An invalid definition has no topic, and protects nothing. */
    if (!old || !old->mask.topic.data ||
        (entry && slice_equal(old->mask.topic, entry->mask.topic) &&
         old->mask.is_prefix == entry->mask.is_prefix))
        return ERR_OK;
    const struct broker_derived_removal removal = {.mask = &old->mask,
                                                   .replacement = entry ? &entry->mask : NULL};
    return broker_derived_removal_check(request->masks->core, &removal, &request->diag);
}

/* Whether the other mask covers the mask's own name, or a name that starts with its prefix. */
static bool overlaps(const struct broker_mask *mask, const struct broker_mask *other)
{
    size_t size = MIN(mask->topic.size, other->topic.size);
    const struct broker_mask *shorter = size == mask->topic.size ? mask : other;
    return slice_equal(mask->account, other->account) &&
           slice_equal(slice_make(mask->topic.data, size), slice_make(other->topic.data, size)) &&
           (shorter->is_prefix || mask->topic.size == other->topic.size);
}

static bool has_read(struct mask_request *request, const struct broker_caller *user,
                     struct slice topic)
{
    uint8_t memory[BROKER_TOPIC_NAME_SIZE_MAX];
    if (!broker_authorizer_allows(request->masks->core, user, SECURITY_ACL_TOPIC, SECURITY_ACL_READ,
                                  topic))
        return false;
    struct slice name =
        topic.size <= sizeof(memory) ? broker_account_topic_plain(topic, memory) : topic;
    diag_set(&request->diag,
             "%.*s has READ on %.*s and sees its records in clear. Remove that right.",
             (int)user->principal->name.size, (const char *)user->principal->name.data,
             (int)name.size, (const char *)name.data);
    return true;
}

bool mask_check_user(struct mask_request *request, const struct broker_mask *mask,
                     struct slice user)
{
    const struct broker_topic *topic = NULL;
    const struct broker_mask *other;
    struct security_principal principal;
    struct broker_caller caller;
    mask_request_as(request, user, &principal, &caller);
    struct slice stored = mask_request_topic(request, mask->topic);
    if (stored.data && has_read(request, &caller, stored))
        return false;
    while (mask->is_prefix && (topic = mask_check_next_topic(request, mask, topic)))
        if (has_read(request, &caller, topic->name))
            return false;
    for (const void *at = NULL; (other = broker_mask_next(request->masks->core, user, &at));) {
        if (slice_equal(other->name, mask->name) || !overlaps(mask, other))
            continue;
        diag_set(&request->diag,
                 "%.*s also has the mask %.*s for the same topics. A user with two masks for a "
                 "topic cannot read it.",
                 (int)user.size, (const char *)user.data, (int)other->name.size,
                 (const char *)other->name.data);
        return false;
    }
    return true;
}
