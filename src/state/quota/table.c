// The table of quota rules: its entries and their encoding in the catalogue.
// SPDX-License-Identifier: Apache-2.0
#include "broker/account.h"
#include "state/quota/state.h"

struct quota_entry *quota_table_entry_new(struct core *core, struct slice key)
{
    struct quota_entry *rule = broker_table_entry_new(core, sizeof(*rule), key);
    if (rule)
        CHECK(quota_facts_key_decode(rule->entry.key, &rule->face.entity) == ERR_OK);
    return rule;
}

const struct quota_entry *quota_table_entry_find(const struct core *core,
                                                 const struct quota_entity *entity)
{
    uint8_t key[QUOTA_KEY_SIZE_MAX];
    size_t size = quota_facts_key(entity, key);
    return broker_table_find(core, BROKER_TABLE_QUOTA, slice_make(key, size));
}

static enum err rule_decode(struct core *core, struct slice key, struct slice value,
                            struct table_entry **out, struct diag *diag)
{
    struct quota_entity entity;
    struct quota_rule limits;
    enum err err = quota_facts_key_decode(key, &entity);
    if (!err)
        err = quota_facts_value_decode(value, &limits);
    if (err)
        return err;
    struct quota_entry *rule = quota_table_entry_new(core, key);
    if (!rule)
        return ERR_NO_MEMORY;
    rule->face.set = limits.set;
    memcpy(rule->face.limits, limits.limits, sizeof(limits.limits));
    rule->entry.flags = limits.set;
    *out = &rule->entry;
    return ERR_OK;
}

static void rule_encode(const struct table_entry *entry, struct text *out)
{
    const struct quota_entry *rule = CONTAINER_OF(entry, struct quota_entry, entry);
    uint8_t value[FACT_QUOTA_VALUE_SIZE_MAX];
    text_add(out, slice_make(value, quota_facts_value(&rule->face, value)));
}

static bool rule_is_shared(struct core *core, const struct table_entry *entry)
{
    const struct slice *names = CONTAINER_OF(entry, struct quota_entry, entry)->face.entity.names;
    for (unsigned i = 0; i < QUOTA_PART_COUNT; i++)
        if (!broker_account_has_id(NULL, names[i]))
            return true;
    return false;
}

const struct broker_table_kind quota_table = {
    .id = BROKER_TABLE_QUOTA,
    .prefix = "quota/",
    .what = "a quota",
    .count_max = QUOTA_RULES_MAX,
    .decode = rule_decode,
    .encode = rule_encode,
    .is_shared = rule_is_shared,
};
