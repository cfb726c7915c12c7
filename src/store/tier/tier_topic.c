// Checks who owns and has written the objects of a whole topic, and deletes them.
// SPDX-License-Identifier: Apache-2.0
#include <stdio.h>

#include "lib/s3/trash.h"
#include "store/tier/state.h"

struct check {
    const struct tier *tier;
    const struct tier_topic *topic;
    struct tier_scope scope;
    size_t prefix_size;
};

static struct tier_name prefix_of(const struct uuid *stored)
{
    struct tier_name prefix;
    char id[UUID_TEXT_SIZE + 1];
    uuid_to_text(stored, id);
    (void)snprintf(prefix.text, sizeof(prefix.text), "logs/%s/", id);
    return prefix;
}

static enum err partition_check(struct check *check, uint32_t index)
{
    const struct tier_topic *topic = check->topic;
    struct tier_owner self = {.epoch = INT32_MAX, .has_ledger = topic->has_ledger};
    memcpy(self.id, check->tier->owner, sizeof(self.id));
    if (!uuid_equal(&topic->id, &topic->stored))
        uuid_to_text(&topic->id, self.id);
    else if (topic->is_deleted)
        self.epoch = index < topic->epoch_count ? topic->epochs[index] : 0;
    tier_mapping_dir(&check->scope, &topic->stored, index);
    return tier_owner_check(&check->scope, &self);
}

static enum err partition_found(void *arg, const struct s3_entry *entry)
{
    struct check *check = arg;
    size_t at = check->prefix_size;
    uint64_t index;
    bool is_partition =
        entry->is_directory && entry->key.size > at &&
        text_parse_u64(slice_make(entry->key.data + at, entry->key.size - at - 1), &index) &&
        index <= INT32_MAX;
    return is_partition ? partition_check(check, (uint32_t)index) : ERR_OK;
}

/* An interrupted restore owns only some partitions, as does a restore of a backup by 0.4. */
enum err tier_topic_check(const struct tier *tier, struct s3_client *client,
                          struct tier_topic *topic, struct diag *diag)
{
    struct check check = {
        .tier = tier, .topic = topic, .scope = tier_state_scope(tier, client, diag)};
    const struct tier_name prefix = prefix_of(&topic->stored);
    if (!topic->is_deleted || topic->is_checked)
        return partition_check(&check, 0);
    check.prefix_size = strlen(prefix.text);
    const struct s3_listing listing = {
        .prefix = prefix.text, .has_directories = true, .each = partition_found, .arg = &check};
    enum err err = s3_list(client, &listing);
    topic->is_checked = !err;
    return err;
}

static struct slice name_of(const struct s3_entry *entry)
{
    const uint8_t *slash = memrchr(entry->key.data, '/', entry->key.size);
    return slice_make(slash + 1, (size_t)(entry->key.data + entry->key.size - slash - 1));
}

/* Returns false if the entry is neither an object with records nor a start. */
static bool stamp_parse(const struct s3_entry *entry, struct tier_stamp *out)
{
    const struct slice name = name_of(entry);
    struct tier_object object;
    struct tier_start start;
    bool is_object = tier_object_parse(name, &object);
    if (!is_object && !tier_walk_start_parse(name, &start))
        return false;
    *out = is_object ? object.stamp : start.stamp;
    return true;
}

static enum err named_found(void *ledger, const struct s3_entry *entry)
{
    struct tier_stamp stamp;
    return stamp_parse(entry, &stamp) && tier_ledger_standing(ledger, stamp) == TIER_NAMED
               ? TIER_WALK_STOP
               : ERR_OK;
}

enum err tier_topic_find_named(struct tier_ledger *ledger, struct s3_client *client,
                               const struct uuid *stored)
{
    const struct tier_name prefix = prefix_of(stored);
    enum err err = s3_list(
        client, &(struct s3_listing){.prefix = prefix.text, .each = named_found, .arg = ledger});
    return err == TIER_WALK_STOP ? ERR_OK : err ? err : ERR_NOT_FOUND;
}

static enum err stamp_found(void *arg, const struct s3_entry *entry)
{
    struct tier_ledger *seen = arg;
    struct tier_stamp stamp;
    if (stamp_parse(entry, &stamp) && stamp.number > 0)
        tier_ledger_add(seen, stamp, false);
    return seen->has_failed ? ERR_NO_MEMORY : ERR_OK;
}

enum err tier_topic_stamps(struct s3_client *client, const struct uuid *stored,
                           struct tier_ledger *seen)
{
    const struct tier_name prefix = prefix_of(stored);
    return s3_list(client,
                   &(struct s3_listing){.prefix = prefix.text, .each = stamp_found, .arg = seen});
}

static enum err object_measure(void *arg, const struct s3_entry *entry)
{
    struct tier_extent *extent = arg;
    struct tier_object object;
    if (tier_object_parse(name_of(entry), &object)) {
        extent->size_bytes += object.data_size;
        extent->oldest_ms = MIN(extent->oldest_ms, entry->modified_ms);
    }
    return ERR_OK;
}

enum err tier_topic_measure(struct s3_client *client, const struct uuid *stored,
                            struct tier_extent *out)
{
    const struct tier_name prefix = prefix_of(stored);
    *out = (struct tier_extent){.oldest_ms = INT64_MAX};
    return s3_list(client,
                   &(struct s3_listing){.prefix = prefix.text, .each = object_measure, .arg = out});
}

struct purge {
    struct s3_client *client;
    int64_t marked_ms;
    struct text key;
    unsigned count;
};

static enum err purge_one(void *arg, const struct s3_entry *entry)
{
    struct purge *purge = arg;
    if (purge->count++ == TIER_DELETE_COUNT_MAX)
        return ERR_AGAIN;
    text_clear(&purge->key);
    text_add_format(&purge->key, "%.*s", (int)entry->key.size, (const char *)entry->key.data);
    return purge->key.failed ? ERR_NO_MEMORY
                             : s3_trash_delete(purge->client, purge->key.data, purge->marked_ms);
}

enum err tier_topic_purge(struct s3_client *client, const struct uuid *stored, int64_t marked_ms)
{
    struct purge purge = {.client = client, .marked_ms = marked_ms};
    const struct tier_name prefix = prefix_of(stored);
    enum err err = s3_list(
        client, &(struct s3_listing){.prefix = prefix.text, .each = purge_one, .arg = &purge});
    text_deinit(&purge.key);
    return err;
}
