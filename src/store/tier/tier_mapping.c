// Writes and reads the mappings of restored partitions, and translates their leader epochs.
// SPDX-License-Identifier: Apache-2.0
//
// "logs/TOPICID/PARTITION/mapping", with the new id, never changes. It has the format of an
// object's state (tier_object.c), with the epochs of the restored records, and in place of the
// producers, little-endian: version u32, 1; the earlier id, 16 bytes; shift i32; first i64; end
// i64. The mapping of partition 0 is written last. It also gives later partitions the earlier id.
#include "store/tier/tier_mapping.h"

#include <stdio.h>

#include "lib/base/endian.h"
#include "store/tier/state.h"
#include "store/tier/tier_history.h"

#define FIELDS_SIZE      40
#define MAPPING_SIZE_MAX ((size_t)64 << 20)

void tier_mapping_dir(struct tier_scope *scope, const struct uuid *topic, uint32_t partition)
{
    char id[UUID_TEXT_SIZE + 1];
    uuid_to_text(topic, id);
    (void)snprintf(scope->dir, sizeof(scope->dir), "logs/%s/%u/", id, partition);
}

static struct tier_name name_of(const struct store_log_key *key)
{
    struct tier_scope scope;
    struct tier_name name;
    tier_mapping_dir(&scope, &key->topic, key->partition);
    (void)snprintf(name.text, sizeof(name.text), "%smapping", scope.dir);
    return name;
}

static enum err mapping_parse(struct slice bytes, struct tier_mapping *out)
{
    struct slice fields;
    enum err err = tier_object_state_parse(bytes, &out->epochs, &fields);
    if (err || fields.size != FIELDS_SIZE || le32_get(fields.data) != 1)
        return err ? err : ERR_CORRUPT;
    memcpy(out->stored.bytes, fields.data + 4, sizeof(out->stored.bytes));
    out->shift = (int32_t)le32_get(fields.data + 20);
    out->first = (int64_t)le64_get(fields.data + 24);
    out->end = (int64_t)le64_get(fields.data + 32);
    return out->shift > MAX(epochs_last(&out->epochs), 0) && out->shift < INT32_MAX / 2 &&
                   out->first >= 0 && out->first <= out->end
               ? ERR_OK
               : ERR_CORRUPT;
}

/* Leaves out unchanged after ERR_NOT_FOUND. */
static enum err mapping_get(const struct tier_scope *scope, const struct store_log_key *key,
                            struct tier_mapping *out)
{
    struct text bytes = {0};
    enum err err = s3_get(scope->client, name_of(key).text, MAPPING_SIZE_MAX, &bytes);
    if (!err)
        err = mapping_parse(text_slice(&bytes), out);
    if (err == ERR_CORRUPT)
        diag_set(scope->diag, "the object %s is damaged, or from a later release",
                 name_of(key).text);
    text_deinit(&bytes);
    return err;
}

static enum err mapping_put(const struct tier_scope *scope, const struct store_log_key *key,
                            const struct tier_mapping *mapping)
{
    uint8_t fields[FIELDS_SIZE];
    struct text bytes = {0};
    le32_put(fields, 1);
    memcpy(fields + 4, mapping->stored.bytes, sizeof(mapping->stored.bytes));
    le32_put(fields + 20, (uint32_t)mapping->shift);
    le64_put(fields + 24, (uint64_t)mapping->first);
    le64_put(fields + 32, (uint64_t)mapping->end);
    tier_object_state_write(&bytes, &mapping->epochs, slice_make(fields, sizeof(fields)));
    /* The condition only guards against two nodes that restore at once. */
    const struct s3_body body = {.size = bytes.size, .data = bytes.data, .only_if_absent = true};
    enum err err = bytes.failed ? ERR_NO_MEMORY : tier_walk_put(scope, name_of(key).text, body);
    text_deinit(&bytes);
    return err;
}

static enum err restore_found(void *arg, const struct s3_entry *entry)
{
    *(bool *)arg = true;
    return TIER_WALK_STOP;
}

/* The requests are in the reverse order of a restore's writes, so no write can be missed. */
enum err tier_mapping_load(const struct tier_scope *scope, const struct store_log_key *key,
                           bool is_patient, struct tier_mapping *out)
{
    bool has_restore = false;
    const struct s3_listing listing = {
        .prefix = TIER_RESTORES_DIR, .each = restore_found, .arg = &has_restore};
    *out = (struct tier_mapping){.stored = key->topic};
    enum err err = is_patient ? s3_list(scope->client, &listing) : ERR_OK;
    if (err && err != TIER_WALK_STOP)
        return err;
    err = mapping_get(scope, &(struct store_log_key){key->topic, 0}, out);
    if (key->partition > 0 && (!err || err == ERR_NOT_FOUND)) {
        epochs_deinit(&out->epochs);
        *out = (struct tier_mapping){.stored = out->stored};
        err = mapping_get(scope, key, out);
    }
    if (err && err != ERR_NOT_FOUND)
        return err;
    if (!has_restore || !uuid_equal(&out->stored, &key->topic))
        return ERR_OK;
    diag_set(scope->diag, "it waits for the end of a restore from the bucket, which needs a "
                          "running node with --recover bucket");
    return ERR_BUSY;
}

/* --- epochs ----------------------------------------------------------------------------------- */

enum err tier_mapping_to_bucket(const struct tier_mapping *mapping, const struct epochs *of_log,
                                struct epochs *out)
{
    enum err err = ERR_OK;
    for (uint32_t i = 0; i < mapping->epochs.count && !err; i++)
        err = epochs_add(out, mapping->epochs.entries[i].epoch,
                         mapping->epochs.entries[i].start_offset);
    if (!err && mapping->shift > 0)
        err = epochs_add(out, mapping->shift, mapping->end);
    for (uint32_t i = 0; i < of_log->count && !err; i++)
        err = of_log->entries[i].epoch >= INT32_MAX - mapping->shift
                  ? ERR_LIMIT
                  : epochs_add(out, of_log->entries[i].epoch + mapping->shift,
                               MAX(of_log->entries[i].start_offset, mapping->end));
    return err;
}

enum err tier_mapping_to_log(const struct tier_mapping *mapping, const struct epochs *of_bucket,
                             struct epochs *out)
{
    enum err err = ERR_OK;
    for (uint32_t i = 0; i < of_bucket->count && !err; i++)
        err = epochs_add(out, MAX(of_bucket->entries[i].epoch - mapping->shift, 0),
                         of_bucket->entries[i].start_offset);
    return err;
}

/* --- restoring -------------------------------------------------------------------------------- */

static enum err mapping_make(const struct tier *tier, const struct tier_scope *scope,
                             struct tier_map *map, struct tier_mapping *out)
{
    struct tier_history history = {0};
    struct tier_owner owner = {0};
    enum err err = tier_history_restore(tier, scope, &history);
    if (!err)
        err = tier_history_gaps(scope, &history, &map->gap_count, &map->gaps);
    if (!err)
        err = tier_owner_get(scope, &owner);
    *out = (struct tier_mapping){.stored = map->stored,
                                 .shift = 1 + MAX(MAX(owner.epoch, history.epoch), 0),
                                 .first = history.first,
                                 .end = history.end,
                                 .epochs = history.epochs};
    if (err)
        return err;
    map->is_new = true;
    err = mapping_put(scope, &map->key, out);
    return err == ERR_EXISTS ? mapping_get(scope, &map->key, out) : err;
}

enum err tier_map(const struct tier *tier, struct s3_client *client, struct tier_map *map,
                  struct diag *diag)
{
    struct tier_scope scope = tier_state_scope(tier, client, diag);
    struct tier_mapping mapping = {0};
    struct tier_owner owner;
    scope.needs_all = true;
    tier_mapping_dir(&scope, &map->stored, map->key.partition);
    enum err err = mapping_get(&scope, &map->key, &mapping);
    if (err == ERR_NOT_FOUND)
        err = mapping_make(tier, &scope, map, &mapping);
    epochs_deinit(&mapping.epochs);
    if (!err && !uuid_equal(&mapping.stored, &map->stored)) {
        diag_set(diag, "it continues another topic of the same name");
        return ERR_EXISTS;
    }
    if (!err)
        err = tier_owner_get(&scope, &owner);
    map->first = mapping.first;
    map->end = mapping.end;
    if (err || owner.epoch >= mapping.shift) /* a repetition must not undo a later restore */
        return err;
    uuid_to_text(&map->key.topic, owner.id);
    owner.epoch = mapping.shift;
    owner.writer = tier->writer;
    return tier_owner_put(&scope, &owner);
}

enum err tier_topic_find(struct s3_client *client, struct tier_topic *topic, bool is_patient,
                         struct diag *diag)
{
    const struct tier_scope scope = {.client = client, .diag = diag};
    struct tier_mapping mapping;
    enum err err =
        tier_mapping_load(&scope, &(struct store_log_key){topic->id, 0}, is_patient, &mapping);
    epochs_deinit(&mapping.epochs);
    if (!err)
        topic->stored = mapping.stored;
    return err;
}
