// Checks a mask against the existing topics, the ACLs and the other masks.
// SPDX-License-Identifier: Apache-2.0
#include "broker/topic_config.h"
#include "schema/mask/state.h"

/* Iterates over the topics that the mask covers, starting with NULL. Their names are adjacent. */
static const struct broker_topic *topic_next(struct mask_request *request,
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

bool mask_check_keys(struct mask_request *request, const struct broker_mask *mask)
{
    const struct mask_entry *entry = CONTAINER_OF(mask, struct mask_entry, mask);
    const struct broker_topic *topic = NULL;
    uint8_t memory[BROKER_TOPIC_NAME_SIZE_MAX];
    while (mask->has_key_rule && (topic = topic_next(request, mask, topic))) {
        struct slice name = broker_account_topic_plain(topic->name, memory);
        const char *why = NULL;
        if (topic->stream_config || topic->binding)
            why = "its keys are subjects, which cannot be masked";
        else if (strstr(topic->config->cleanup_policy, "compact") &&
                 entry->definition.key_method != MASK_HASH)
            why = "it is compacted, so its keys must stay distinct; use key=hash";
        if (!why)
            continue;
        diag_set(&request->diag, "The key rule does not suit the topic %.*s: %s.", (int)name.size,
                 (const char *)name.data, why);
        return false;
    }
    return true;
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
    while (mask->is_prefix && (topic = topic_next(request, mask, topic)))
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
