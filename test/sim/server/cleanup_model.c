// Decides which records retention, DeleteRecords and compaction may remove, and which they must.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>

#include "sim/server/cleanup.h"

#define VALUE_SIZE_MAX 6000
#define PADDING_BYTES  8192                    /* of the active segment */
#define RECORD_BYTES   (3 * BATCH_HEADER_SIZE) /* its batch, its framing and an empty batch */

const struct model_partition *cleanup_replicas(const struct cleanup_partition *partition)
{
    const struct controller *c = &partition->topic->sim->site.controller;
    int32_t at = partition_named(c, slice_text(partition->topic->name), partition->index);
    return at < 0 ? NULL : &c->partitions[at];
}

/* Some values are empty, which is not the same as a tombstone. */
struct slice cleanup_value(uint32_t id)
{
    static char bytes[VALUE_SIZE_MAX];
    size_t size = 8 + (size_t)id * 7919 % (id % 8 ? 300 : VALUE_SIZE_MAX - 8);
    (void)snprintf(bytes, sizeof(bytes), "%07u ", id);
    memset(bytes + 8, 'a' + (int)(id % 26), size - 8);
    return id == 0 ? SLICE_NULL : slice_make(bytes, id % 13 ? size : 0);
}

/* --- what may go ------------------------------------------------------------------------------ */

/* No node's clock has shown a later time. */
static int64_t latest_ms(const struct cleanup_topic *topic)
{
    struct os *os = os_fake_os(topic->sim->site.controller.host.fake);
    return os->ops->wall_ms(os) + topic->ahead_ms;
}

static bool is_expired_tombstone(const struct cleanup_topic *topic,
                                 const struct cleanup_record *record)
{
    return record->state == CLEANUP_COMMITTED && record->id == 0 &&
           record->sent_ms - topic->behind_ms + topic->tombstone_ms <= latest_ms(topic);
}

void cleanup_update(struct cleanup_partition *partition)
{
    struct cleanup_topic *topic = partition->topic;
    int64_t now_ms = latest_ms(topic) - topic->ahead_ms;
    for (int32_t id = 1; id <= topic->sim->hub_count; id++) {
        struct os *os = os_fake_os(topic->sim->site.members[id].host.fake);
        int64_t skew_ms = os->ops->wall_ms(os) - now_ms;
        topic->ahead_ms = MAX(topic->ahead_ms, skew_ms + 1);
        topic->behind_ms = MAX(topic->behind_ms, 1 - skew_ms);
    }
    if (topic->is_compacted)
        return;
    for (; partition->start_max < partition->end; partition->start_max++) {
        const struct cleanup_record *record = &partition->records[partition->start_max];
        bool is_old = record->timestamp_ms + topic->lowest.ms < latest_ms(topic);
        if (!is_old && partition->size - record->position < topic->lowest.bytes)
            break;
    }
}

void cleanup_decide(struct cleanup_partition *partition, int64_t offset, enum cleanup_state state)
{
    for (; offset < partition->end; offset++) {
        struct cleanup_record *record = &partition->records[offset];
        if (record->state != CLEANUP_OPEN)
            continue;
        record->state = state;
        if (state == CLEANUP_COMMITTED)
            partition->keys[record->key].latest = MAX(partition->keys[record->key].latest, offset);
    }
}

static bool may_be_compacted(const struct cleanup_partition *partition, int64_t offset)
{
    const struct cleanup_topic *topic = partition->topic;
    const struct cleanup_record *record = &partition->records[offset];
    bool is_young = topic->lag_ms > 0 && record->timestamp_ms + topic->lag_ms > latest_ms(topic);
    if (!topic->is_compacted || record->state == CLEANUP_OPEN || is_young)
        return false;
    return record->state != CLEANUP_COMMITTED || partition->keys[record->key].latest > offset ||
           is_expired_tombstone(topic, record);
}

bool cleanup_may_lack(const struct cleanup_partition *partition, int64_t offset)
{
    return offset < partition->start_max || may_be_compacted(partition, offset);
}

bool cleanup_is_garbage(const struct cleanup_partition *partition, int64_t offset)
{
    const struct cleanup_record *record = &partition->records[offset];
    const struct cleanup_key *key = &partition->keys[record->key];
    if (!partition->topic->is_compacted || record->state != CLEANUP_COMMITTED)
        return record->state == CLEANUP_ABORTED;
    if (record->id == 0 && partition->topic->tombstone_ms < CLEANUP_UNLIMITED)
        return true;
    return key->latest > offset;
}

/* --- what the leader reports ------------------------------------------------------------------ */

/* Each replica applies the retention by itself, so a new leader may have an earlier start. */
void cleanup_start_check(struct cleanup_partition *partition, int64_t start)
{
    CLEANUP_REQUIRE(partition, start <= partition->start_max,
                    "starts at %" PRId64 ", but must keep offset %" PRId64, start,
                    partition->start_max);
    CLEANUP_REQUIRE(partition, start >= partition->start_min,
                    "starts at %" PRId64 ", although the records before %" PRId64 " were deleted",
                    start, partition->start_min);
    SOMETIMES("cleanup: retention advances a log start",
              start > 0 && !partition->topic->is_trimmed);
    partition->start = start;
    if (!cleanup_replicas(partition))
        partition->start_min = start;
}

void cleanup_gap_check(struct cleanup_partition *partition, int64_t offset)
{
    const struct cleanup_record *record = &partition->records[offset];
    struct cleanup_key *key = &partition->keys[record->key];
    CLEANUP_REQUIRE(partition, may_be_compacted(partition, offset),
                    "has lost the %s of key %u at offset %" PRId64,
                    record->id ? "value" : "tombstone", record->key, offset);
    bool is_purge = record->state == CLEANUP_COMMITTED && key->latest == offset;
    SOMETIMES("cleanup: compaction removes a tombstone", is_purge);
    SOMETIMES("cleanup: compaction removes an aborted record", record->state == CLEANUP_ABORTED);
    if (is_purge)
        key->purged = offset;
}

void cleanup_record_check(struct cleanup_partition *partition, const struct batch_header *header,
                          const struct record *record, bool is_aborted)
{
    int64_t offset = header->base_offset + record->offset_delta;
    const struct cleanup_record *known = &partition->records[offset];
    const struct cleanup_key *key = &partition->keys[known->key];
    bool is_same = slice_equal_text(record->key, FORMAT("key%u", known->key)) &&
                   slice_equal(record->value, cleanup_value(known->id)) &&
                   !record->value.data == !known->id &&
                   header->base_timestamp_ms + record->timestamp_delta_ms == known->timestamp_ms;
    CLEANUP_REQUIRE(partition, is_same, "has another record at offset %" PRId64, offset);
    CLEANUP_REQUIRE(partition, known->state == (is_aborted ? CLEANUP_ABORTED : CLEANUP_COMMITTED),
                    "wrongly shows offset %" PRId64 " as %s", offset,
                    is_aborted ? "aborted" : "committed");
    CLEANUP_REQUIRE(partition, offset >= key->purged,
                    "has key %u at offset %" PRId64 ", but no longer its tombstone at %" PRId64,
                    known->key, offset, key->purged);
}

/* --- disks ------------------------------------------------------------------------------------ */

struct files {
    struct os_fake *fake;
    const char *directory;
    int64_t first;  /* the lowest base offset of any file */
    int64_t second; /* of the segments, above first */
    int64_t last;
    int64_t size; /* without the indexes */
};

static void first_note(void *arg, const char *name, bool is_directory)
{
    struct files *files = arg;
    if (name[0] == '0')
        files->first = MIN(files->first, (int64_t)strtoll(name, NULL, 10));
}

static void segment_note(void *arg, const char *name, bool is_directory)
{
    struct files *files = arg;
    int64_t base = strtoll(name, NULL, 10);
    if (strstr(name, "index"))
        return;
    files->size += os_fake_size(files->fake, FORMAT("%s/%s", files->directory, name), false);
    files->last = MAX(files->last, base);
    if (base > files->first)
        files->second = MIN(files->second, base);
}

/* Returns the size that the log needs from the batch at this offset on. */
static int64_t live_size(const struct cleanup_partition *partition, int64_t offset)
{
    int64_t size = 0;
    if (!partition->topic->is_compacted)
        return partition->size - (offset > 0 ? partition->records[offset - 1].position : 0);
    for (; offset < partition->end; offset++)
        if (!cleanup_is_garbage(partition, offset))
            size += RECORD_BYTES + (int64_t)cleanup_value(partition->records[offset].id).size;
    return size;
}

static const char *files_lack(const struct cleanup_partition *partition, const struct files *files)
{
    const struct cleanup_topic *topic = partition->topic;
    if (files->first >= partition->end && files->size == 0)
        return NULL;
    if (topic->is_deleted)
        return "files of a deleted topic";
    /* The last batch begins a segment, whose file may not be written yet. */
    int64_t next = MIN(files->second, MAX(files->first + 1, partition->end - 1));
    if (next <= partition->start)
        return "a file below the log start";
    if (next < partition->end && live_size(partition, next) >= topic->limits.bytes)
        return "a segment beyond retention.bytes";
    bool is_large = files->size > live_size(partition, files->first) + PADDING_BYTES;
    return is_large && !getenv("LEAT_TEST_ENCRYPTED") ? "more than its live records" : NULL;
}

const char *cleanup_disk_lack(const struct cleanup_partition *partition, struct member *member)
{
    static char text[512];
    char id[UUID_TEXT_SIZE + 1];
    struct os *os = os_fake_os(member->host.fake);
    uuid_to_text(callers_topic_id(partition->route), id);
    struct files files = {member->host.fake, FORMAT("/data/logs/%s-%d", id, partition->index),
                          .first = INT64_MAX, .second = INT64_MAX};
    (void)os->ops->list(os, files.directory, first_note, &files);
    (void)os->ops->list(os, files.directory, segment_note, &files);
    const char *lack = files_lack(partition, &files);
    if (!lack)
        return NULL;
    return format_into(
        text, "%s on %s keeps %s: %s has %" PRId64 " bytes in files from %" PRId64 " to %" PRId64,
        partition->name, member->host.name, lack, files.directory, files.size, files.first,
        files.last);
}
