// Keeps the masks in a broker table, filled from the catalogue or from a cluster's metadata.
// SPDX-License-Identifier: Apache-2.0
//
// The key of a catalogue entry is "mask/", the prefix of the account (broker/account.h) and the
// name of the mask. The value is the definition as JSON.
#include <openssl/sha.h>
#include <stdlib.h>

#include "broker/derived_links.h"
#include "cluster/verdict.h"
#include "schema/mask/version.h"

static void entry_release(struct table_entry *entry)
{
    arena_deinit(&CONTAINER_OF(entry, struct mask_entry, mask.entry)->arena);
}

/* The id is a digest of the key and of the definition without its users. Returns false if out of
 * memory. */
static bool id_set(struct mask_entry *entry)
{
    struct mask_definition rules = entry->definition;
    uint8_t digest[SHA256_DIGEST_LENGTH];
    struct text text;
    text_init(&text);
    text_add(&text, entry->mask.entry.key);
    rules.user_count = 0;
    if (rules.rules)
        mask_definition_write(&rules, &text);
    bool is_made = !text.failed && SHA256((const uint8_t *)text.data, text.size, digest);
    text_deinit(&text);
    if (!is_made)
        return false;
    memcpy(&entry->mask.id, digest, sizeof(entry->mask.id));
    entry->mask.id |= 1;
    return true;
}

static bool entry_fill(struct core *core, struct mask_entry *entry, struct slice json)
{
    struct broker_mask *mask = &entry->mask;
    struct mask_definition definition = {.topic = SLICE_NULL};
    struct slice key = mask->entry.key;
    struct diag diag = {""};
    entry->json = arena_copy(&entry->arena, slice_or_empty(json));
    enum err err = entry->json.data
                       ? mask_definition_parse(entry->json, &entry->arena, &definition, &diag)
                       : ERR_NO_MEMORY;
    if (err == ERR_NO_MEMORY)
        return false;
    if (err)
        entry->problem = (const char *)arena_copy(&entry->arena, slice_text(diag.text)).data;
    else
        entry->definition = definition;
    if (!err && definition.needs_hash_key && !broker_mask_hash_key(core).data)
        entry->problem = "The mask has a hash rule, but masking { hash_key_file } is not set.";
    mask->name = broker_account_id_plain(key);
    if (mask->name.size < key.size)
        mask->account = slice_make(key.data, key.size - mask->name.size);
    mask->topic = entry->definition.topic;
    mask->is_prefix = entry->definition.is_prefix;
    mask->has_key_rule = entry->definition.key_method != MASK_KEEP;
    mask->is_usable = !entry->problem;
    mask->users = entry->definition.users;
    mask->user_count = entry->definition.user_count;
    return (!err || entry->problem) && id_set(entry);
}

struct mask_entry *mask_table_entry_new(struct core *core, struct slice key, struct slice json)
{
    struct mask_entry *entry = broker_table_entry_new(core, sizeof(*entry), key);
    if (!entry)
        return NULL;
    struct table_entry *head = &entry->mask.entry;
    arena_init(&entry->arena, 0);
    head->release = entry_release;
    if (!entry_fill(core, entry, json) || !budget_charge(head->budget, entry->arena.size_total)) {
        broker_table_entry_unref(head);
        return NULL;
    }
    head->size_bytes += entry->arena.size_total;
    return entry;
}

const struct mask_entry *mask_table_find(const struct core *core, struct slice key)
{
    return broker_table_find(core, BROKER_TABLE_MASK, key);
}

static enum err entry_decode(struct core *core, struct slice key, struct slice value,
                             struct table_entry **out, struct diag *diag)
{
    struct mask_entry *entry = mask_table_entry_new(core, key, value);
    if (!entry)
        return ERR_NO_MEMORY;
    if (entry->problem)
        log_warn(core_logger(core), "mask", "the mask %.*s cannot be used: %s",
                 (int)entry->mask.name.size, (const char *)entry->mask.name.data, entry->problem);
    *out = &entry->mask.entry;
    return ERR_OK;
}

static void entry_encode(const struct table_entry *entry, struct text *out)
{
    text_add(out, CONTAINER_OF(entry, struct mask_entry, mask.entry)->json);
}

static bool entry_is_shared(struct core *core, const struct table_entry *entry)
{
    return !broker_account_has_id(NULL, entry->key);
}

const char *mask_table_refusal(const struct core *core)
{
    bool has_masks =
        broker_table_count(core, BROKER_TABLE_MASK) > 0 || broker_derived_links_had_masks(core);
    if (!has_masks || broker_authorizer_is_enabled(core))
        return NULL;
    return "masks need the authorizer; add authorizer.class.name="
           "org.apache.kafka.metadata.authorizer.StandardAuthorizer to the Kafka settings, and "
           "start the server again";
}

void mask_table_halt_check(struct masks *masks)
{
    const char *refusal = mask_table_refusal(masks->core);
    /* Until then, the table has the masks that the node had as a standalone server. */
    bool is_of_cluster = masks->has_adopted || broker_derived_links_had_masks(masks->core);
    if (refusal && is_of_cluster)
        cluster_verdict_set_halt(masks->options.cluster, "would show masked data in clear",
                                 refusal);
}

static void table_adopted(struct core *core)
{
    struct broker_masker *masker = broker_mask_masker(core);
    if (!masker || core_id(core) != 0)
        return;
    struct masks *masks = CONTAINER_OF(masker, struct masks, masker);
    masks->has_adopted = true;
    mask_table_halt_check(masks);
}

static const struct broker_table_kind kind = {
    .id = BROKER_TABLE_MASK,
    .prefix = "mask/",
    .what = "a mask",
    .count_max = MASK_COUNT_MAX,
    .decode = entry_decode,
    .encode = entry_encode,
    .compile = broker_mask_compile,
    .release = broker_mask_release,
    .is_shared = entry_is_shared,
    .adopted = table_adopted,
    .replaced = mask_copies_table_replaced,
};

const struct broker_module mask_module = {.table = &kind};

/* --- the masks of a cluster ------------------------------------------------------------------- */

/* Appends the mask to entries, unless it is deleted. An unchanged mask keeps its entry. */
static enum err version_adopt(struct core *core, const struct mask_version *version,
                              struct table_entry **entries, size_t *count)
{
    if (!version->json.data)
        return ERR_OK;
    const struct mask_entry *known = mask_table_find(core, version->name);
    enum err err = ERR_OK;
    if (known && slice_equal(known->json, version->json))
        entries[*count] = broker_table_entry_ref(&known->mask.entry);
    else
        err = entry_decode(core, version->name, version->json, &entries[*count], NULL);
    *count += !err;
    return err;
}

bool mask_table_adopt(struct core *core, const struct cluster_image *image)
{
    struct mask_version *versions = NULL;
    size_t version_count = 0, count = 0;
    struct arena arena;
    arena_init(&arena, 0);
    enum err err = mask_version_list(image, &arena, &versions, &version_count);
    struct table_entry **entries = arena_alloc_array(&arena, version_count + 1, sizeof(*entries));
    if (!entries)
        err = ERR_NO_MEMORY;
    for (size_t i = 0; i < version_count && !err; i++)
        err = version_adopt(core, &versions[i], entries, &count);
    for (size_t i = 0; err && i < count; i++)
        broker_table_entry_unref(entries[i]);
    if (!err)
        err = broker_table_adopt(core, &kind, BROKER_TABLE_METADATA, entries, count);
    arena_deinit(&arena);
    if (err)
        log_error(core_logger(core), "mask", "cannot apply the cluster's masks: %s", err_text(err));
    return !err;
}
