// Indexes the masks by user, decides on access through them, and routes masked reads to the masker.
// SPDX-License-Identifier: Apache-2.0
#include "broker/mask.h"

#include <stdlib.h>

#include "broker/account.h"
#include "broker/authorizer_schemas.h"
#include "broker/authorizer_state.h"
#include "broker/derived.h"
#include "broker/query_names.h"
#include "broker/state.h"
#include "broker/topic_name.h"

/* One of the masks of the users with a given name, in any account. */
struct grant {
    const struct broker_mask *mask;
    const struct grant *next;
};

struct mask_index {
    struct arena arena;
    struct map grants; /* user name -> struct grant */
    struct map masks;  /* id -> struct broker_mask */
};

struct slice broker_mask_setting_name(struct slice setting)
{
    size_t size = sizeof(BROKER_MASK_SETTING) - 1;
    if (setting.size < size || memcmp(setting.data, BROKER_MASK_SETTING, size) != 0)
        return SLICE_NULL;
    return slice_make(setting.data + size, setting.size - size);
}

/* --- the index -------------------------------------------------------------------------------- */

void broker_mask_release(void *compiled)
{
    struct mask_index *index = compiled;
    map_deinit(&index->grants);
    map_deinit(&index->masks);
    arena_deinit(&index->arena);
    free(index);
}

static bool index_add(struct mask_index *index, const struct broker_mask *mask)
{
    for (size_t i = 0; i < mask->user_count; i++) {
        struct grant *grant = arena_alloc(&index->arena, sizeof(*grant));
        if (!grant)
            return false;
        *grant = (struct grant){mask, map_get(&index->grants, mask->users[i])};
        if (!map_put(&index->grants, mask->users[i], grant, NULL))
            return false;
    }
    return map_put_u64(&index->masks, mask->id, (void *)(uintptr_t)mask, NULL);
}

enum err broker_mask_compile(struct core *core, const struct map *entries, const void *base,
                             void **out)
{
    const struct mask_index *earlier = base;
    const struct broker_mask *mask;
    *out = NULL;
    if (entries->count == 0 && !earlier)
        return ERR_OK;
    struct mask_index *index = calloc(1, sizeof(*index));
    if (!index)
        return ERR_NO_MEMORY;
    arena_init(&index->arena, 0);
    map_init(&index->grants, core_random(core));
    map_init(&index->masks, core_random(core));
    bool is_whole = true;
    for (size_t at = 0; is_whole && earlier && (mask = map_next(&earlier->masks, &at));)
        is_whole = index_add(index, mask);
    for (size_t at = 0; is_whole && (mask = map_next(entries, &at));)
        is_whole = index_add(index, mask);
    if (!is_whole) {
        broker_mask_release(index);
        return ERR_NO_MEMORY;
    }
    *out = index;
    return ERR_OK;
}

/* Returns NULL if there are no masks. */
static const struct mask_index *index_of(const struct core *core)
{
    const struct broker_table *table = broker_table_now(core, BROKER_TABLE_MASK);
    return table ? table->compiled : NULL;
}

static const struct grant *grants_of(const struct core *core,
                                     const struct security_principal *principal)
{
    const struct mask_index *index = index_of(core);
    return index && principal ? map_get(&index->grants, principal->name) : NULL;
}

bool broker_mask_has_user(const struct core *core, const struct security_principal *principal)
{
    return grants_of(core, principal) != NULL;
}

const struct broker_mask *broker_mask_next(const struct core *core, struct slice user,
                                           const void **position)
{
    const struct grant *grant = *position;
    grant = grant ? grant->next : grants_of(core, &(struct security_principal){.name = user});
    *position = grant;
    return grant ? grant->mask : NULL;
}

const struct broker_mask *broker_mask_get(const struct core *core, uint64_t id)
{
    const struct mask_index *index = index_of(core);
    return index ? map_get_u64(&index->masks, id) : NULL;
}

bool broker_mask_covers(const struct broker_mask *mask, struct slice topic)
{
    uint8_t memory[BROKER_TOPIC_NAME_SIZE_MAX];
    if (!broker_authorizer_is_in_account(mask->account, SECURITY_ACL_TOPIC, &topic, memory))
        return false;
    if (mask->is_prefix)
        topic.size = MIN(topic.size, mask->topic.size);
    return slice_equal(topic, mask->topic);
}

const struct broker_mask *broker_mask_any(const struct core *core, struct slice topic,
                                          bool with_key_rule)
{
    const struct broker_mask *mask;
    for (size_t at = 0; (mask = broker_table_next(core, BROKER_TABLE_MASK, &at));)
        if ((mask->has_key_rule || !with_key_rule) && broker_mask_covers(mask, topic))
            return mask;
    return NULL;
}

/* --- decisions -------------------------------------------------------------------------------- */

static bool has_subjects_as_keys(const struct core *core, struct slice name)
{
    const struct broker_topic *topic =
        broker_topic_find((struct core *)(uintptr_t)core, BROKER_SCOPE_BOTH, name);
    return topic && (topic->stream_config || topic->binding);
}

enum broker_mask_verdict broker_mask_judge(const struct core *core,
                                           const struct broker_caller *caller, struct slice topic,
                                           const struct broker_mask **out_mask)
{
    uint8_t memory[BROKER_ACCOUNT_PREFIX_SIZE_MAX];
    const struct grant *grant = grants_of(core, caller->principal);
    if (!grant || !broker_authorizer_is_enabled(core) ||
        broker_authorizer_is_for_mqtt(core, SECURITY_ACL_TOPIC, SECURITY_ACL_READ, topic))
        return BROKER_MASK_NONE;
    struct slice account = broker_account_prefix(caller->principal, memory);
    size_t count = 0;
    for (; grant; grant = grant->next) {
        if (slice_equal(grant->mask->account, account) && broker_mask_covers(grant->mask, topic)) {
            *out_mask = grant->mask;
            count++;
        }
    }
    if (count == 0)
        return BROKER_MASK_NONE;
    if (broker_authorizer_allows(core, caller, SECURITY_ACL_TOPIC, SECURITY_ACL_READ, topic))
        return BROKER_MASK_CLEAR;
    if (broker_authorizer_denies_read(core, caller, topic))
        return BROKER_MASK_DENIED;
    if (!broker_authorizer_subject_allows(core, caller, SECURITY_ACL_TOPIC, SECURITY_ACL_READ,
                                          topic))
        return BROKER_MASK_SUBJECTS;
    if (!broker_authorizer_allows(core, caller, SECURITY_ACL_TOPIC, SECURITY_ACL_DESCRIBE, topic))
        return BROKER_MASK_HIDDEN;
    if (count > 1)
        return BROKER_MASK_SEVERAL;
    if (!(*out_mask)->is_usable)
        return BROKER_MASK_UNUSABLE;
    /* A query can rename a field, so even the source's rules may miss it. */
    if ((*out_mask)->is_prefix && broker_derived_judge(core, caller, topic))
        return BROKER_MASK_DERIVED;
    return (*out_mask)->has_key_rule && has_subjects_as_keys(core, topic) ? BROKER_MASK_KEYS
                                                                          : BROKER_MASK_APPLIES;
}

uint64_t broker_mask_find(const struct core *core, const struct broker_caller *caller,
                          struct slice topic)
{
    const struct broker_mask *mask = NULL;
    return broker_mask_judge(core, caller, topic, &mask) == BROKER_MASK_APPLIES ? mask->id : 0;
}

bool broker_mask_may_read(const struct core *core, const struct broker_caller *caller,
                          struct slice topic, uint64_t *out_mask)
{
    *out_mask = broker_mask_find(core, caller, topic);
    return *out_mask ||
           broker_authorizer_allows(core, caller, SECURITY_ACL_TOPIC, SECURITY_ACL_READ, topic);
}

enum err broker_mask_may_receive(const struct core *core, const struct broker_caller *caller,
                                 const struct uuid *topic_id, uint64_t mask)
{
    uint8_t prefix[BROKER_ACCOUNT_PREFIX_SIZE_MAX], memory[BROKER_TOPIC_NAME_SIZE_MAX];
    const struct broker_topic *topic =
        broker_topic_find_id((struct core *)(uintptr_t)core, BROKER_SCOPE_BOTH, topic_id);
    uint64_t own;
    if (!topic)
        return ERR_ACCESS;
    struct slice name = topic->name;
    if (!broker_authorizer_is_in_account(broker_account_prefix(caller->principal, prefix),
                                         SECURITY_ACL_TOPIC, &name, memory))
        return ERR_NOT_FOUND;
    return broker_mask_may_read(core, caller, topic->name, &own) && (!own || own == mask)
               ? ERR_OK
               : ERR_ACCESS;
}

/* --- reads ------------------------------------------------------------------------------------ */

struct slice broker_mask_hash_key(const struct core *core)
{
    return broker_of(core)->mask_key;
}

void broker_mask_serve(struct broker *broker, struct broker_masker *masker)
{
    broker->masker = masker;
}

struct broker_masker *broker_mask_masker(const struct core *core)
{
    return broker_of(core)->masker;
}

/* The default account's masks arrive with the metadata, before its topics. The masks of other
 * accounts are in the registry. A node with masks halts, but that takes some turns. */
bool broker_mask_withholds(struct core *core, const struct uuid *topic_id)
{
    bool has_masks = broker_table_count(core, BROKER_TABLE_MASK) > 0;
    if (broker_authorizer_is_enabled(core) || (!has_masks && broker_table_has_shared(core)))
        return false;
    const struct broker_topic *topic = broker_topic_find_id(core, BROKER_SCOPE_BOTH, topic_id);
    return topic && broker_topic_is_in_cluster(core, topic) &&
           !broker_topic_name_is_internal(topic->name) && !broker_query_names_has(topic->name) &&
           (has_masks || broker_topic_name_is_hidden(topic->name));
}

static void read_arrives(struct core *core, struct core_message *message)
{
    struct broker_read *read = CONTAINER_OF(message, struct broker_read, call.message);
    struct broker_masker *masker = broker_of(core)->masker;
    if (masker) {
        masker->apply(masker, read);
        return;
    }
    broker_read_release(read);
    broker_call_finish(core, &read->call, ERR_ACCESS);
}

void broker_mask_finish(struct core *core, struct broker_read *read, const struct uuid *topic_id,
                        int32_t partition, enum err err)
{
    if (read->mask && err)
        broker_read_release(read);
    if (!read->mask || read->store.size == 0) {
        broker_call_finish(core, &read->call, err);
        return;
    }
    read->topic_id = *topic_id;
    read->partition_index = partition;
    read->call.message.run = read_arrives;
    core_send(core, 0, &read->call.message);
}
