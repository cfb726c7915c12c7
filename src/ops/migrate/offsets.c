// Reads each group's latest committed offsets from the node's local __consumer_offsets topic.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "lib/record/form.h"
#include "ops/migrate/state.h"
#include "state/group/offsets.h"

#define READ_SIZE      ((size_t)1 << 20)
#define BATCH_SIZE_MAX ((size_t)64 << 20)
#define VERSION_SIZE   2  /* key version; 0 and 1 are equivalent */
#define KEY_SHARED     15 /* the version for the partitions in which a share group has state */

static void read_next(struct migrate_offsets *offsets);

static void forget(struct migrate_offsets *offsets, struct slice key)
{
    free(map_remove(&offsets->found, key));
}

static struct slice keep(uint8_t **at, struct slice bytes)
{
    struct slice kept = slice_make(*at, bytes.size);
    if (bytes.size > 0)
        memcpy(*at, bytes.data, bytes.size);
    *at += bytes.size;
    return kept;
}

static bool share_key_read(struct slice bytes, struct offsets_key *out)
{
    struct form_in r = {.rest = bytes};
    if (form_take_i16(&r) != KEY_SHARED)
        return false;
    *out = (struct offsets_key){.group = form_take_key_text(&r)};
    return !r.err;
}

static enum err record_take(struct migrate_offsets *offsets, const struct record *record)
{
    struct offsets_key key;
    struct offsets_value value = {0};
    if (!record->key.data || record->key.size <= VERSION_SIZE)
        return ERR_OK;
    bool is_share = share_key_read(record->key, &key);
    if (!is_share && (group_offsets_key_read(record->key, &key) != ERR_OK || key.is_group))
        return ERR_OK;
    struct slice name =
        slice_make(record->key.data + VERSION_SIZE, record->key.size - VERSION_SIZE);
    forget(offsets, name);
    if (!record->value.data ||
        (!is_share && group_offsets_value_read(record->value, &value) != ERR_OK))
        return ERR_OK;
    struct migrate_offset *offset =
        malloc(sizeof(*offset) + name.size + key.group.size + key.topic.size + value.metadata.size);
    if (!offset)
        return ERR_NO_MEMORY;
    uint8_t *at = (uint8_t *)(offset + 1);
    offset->key = keep(&at, name);
    offset->group = keep(&at, key.group);
    offset->topic = keep(&at, key.topic);
    offset->metadata = keep(&at, value.metadata);
    offset->partition = key.partition;
    offset->leader_epoch = value.leader_epoch;
    offset->offset = value.offset;
    if (map_put(&offsets->found, offset->key, offset, NULL))
        return ERR_OK;
    free(offset);
    return ERR_NO_MEMORY;
}

static enum err batch_take(struct migrate_offsets *offsets, struct slice bytes,
                           struct codec_output *scratch)
{
    struct batch_header header;
    struct slice records;
    struct record record;
    if (batch_header_read(bytes, &header) != ERR_OK || (header.attributes & BATCH_CONTROL) ||
        broker_read_is_aborted(&offsets->read, &header) ||
        codec_batch_records(bytes, scratch, &records) != ERR_OK)
        return ERR_OK;
    enum err err = ERR_OK;
    while (!err && record_next(&records, &record) == ERR_OK)
        err = record_take(offsets, &record);
    return err;
}

static enum err bytes_take(struct migrate_offsets *offsets, struct slice bytes)
{
    struct codec_output scratch;
    struct batch_header header;
    enum err err = ERR_OK;
    codec_output_init(&scratch, BATCH_SIZE_MAX);
    while (!err && bytes.size >= BATCH_HEADER_SIZE && batch_header_read(bytes, &header) == ERR_OK &&
           header.size <= bytes.size) {
        err = batch_take(offsets, slice_make(bytes.data, header.size), &scratch);
        bytes = slice_make(bytes.data + header.size, bytes.size - header.size);
    }
    codec_output_deinit(&scratch);
    return err;
}

static enum err chunks_take(struct migrate_offsets *offsets)
{
    const struct store_read *read = &offsets->read.store;
    struct text whole; /* a batch may span two chunks */
    text_init(&whole);
    for (unsigned i = 0; i < read->chunk_count; i++)
        text_add(&whole, buf_range_slice(read->chunks[i].bytes));
    enum err err = whole.failed ? ERR_NO_MEMORY : bytes_take(offsets, text_slice(&whole));
    text_deinit(&whole);
    return err;
}

static void end(struct migrate_offsets *offsets, enum err err)
{
    broker_topic_unref(offsets->topic);
    offsets->topic = NULL;
    offsets->done(offsets, err);
}

static void read_done(struct broker_call *call)
{
    struct migrate_offsets *offsets = CONTAINER_OF(call, struct migrate_offsets, read.call);
    struct broker_read *read = &offsets->read;
    enum err err = call->err;
    int64_t before = read->offset;
    if (err == ERR_OUT_OF_RANGE && before < read->log_start) {
        read->offset = read->log_start;
        err = ERR_OK;
    } else if (!err || (err == ERR_CORRUPT && read->store.offset_next > before)) {
        read->offset = MAX(before, read->store.offset_next);
        bool has_records = !err && read->store.size > 0;
        err = has_records ? chunks_take(offsets) : ERR_OK;
        if (has_records)
            broker_read_release(read);
    }
    if (read->offset == before) { /* end of the partition */
        offsets->partition++;
        read->offset = 0;
    }
    if (err)
        end(offsets, err);
    else
        read_next(offsets);
}

static void read_next(struct migrate_offsets *offsets)
{
    bool is_over = *offsets->is_stopping;
    if (is_over || offsets->partition >= offsets->topic->partition_count) {
        end(offsets, is_over ? ERR_CLOSED : ERR_OK);
        return;
    }
    offsets->read = (struct broker_read){.call.done = read_done,
                                         .offset = offsets->read.offset,
                                         .epoch = BROKER_EPOCH_ANY,
                                         .size_max = READ_SIZE,
                                         .want_one = true,
                                         .want_memory = true,
                                         .read_committed = true};
    broker_read(offsets->core, offsets->topic->partitions[offsets->partition], &offsets->read);
}

void migrate_offsets_start(struct migrate_offsets *offsets)
{
    const struct broker_topic *topic =
        broker_topic_find(offsets->core, BROKER_SCOPE_LOCAL, SLICE_LITERAL("__consumer_offsets"));
    map_init(&offsets->found, core_random(offsets->core));
    offsets->partition = 0;
    offsets->read.offset = 0;
    offsets->topic = topic ? broker_topic_ref(topic) : NULL;
    if (topic)
        read_next(offsets);
    else
        offsets->done(offsets, ERR_OK);
}

void migrate_offsets_deinit(struct migrate_offsets *offsets)
{
    struct migrate_offset *offset;
    size_t position = 0;
    while ((offset = map_next(&offsets->found, &position))) {
        (void)map_remove(&offsets->found, offset->key);
        free(offset);
    }
    map_deinit(&offsets->found);
    broker_topic_unref(offsets->topic);
    offsets->topic = NULL;
}
