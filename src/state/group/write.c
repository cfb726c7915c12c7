// Batches of __consumer_offsets on their way to the log; what they say holds once they are durable.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/statelog/batch.h"
#include "lib/base/shrinkable.h"
#include "state/group/coordinator.h"

/* What is kept to be used again. */
#define WRITES_KEEP        SHRINKABLE("group: spare writes", 256u, 1)
#define WRITE_OFFSETS_KEEP 16u

struct append_offset {
    struct group_slot *slot;
    struct group_value *value;     /* NULL: tombstone */
    struct group_promise *promise; /* of a transaction: it has the value, and the slot */
    int64_t delta;                 /* of its record in the batch */
};

struct append_fact {
    struct group_fact *fact;
    struct slice value; /* own block; null: tombstone */
    int64_t delta;      /* of its record in the batch */
};

enum append_group {
    APPEND_GROUP_NONE,
    APPEND_GROUP_STORED,
    APPEND_GROUP_TOMBSTONE,
    APPEND_GROUP_AGAIN /* what is durable already */
};

struct group_append {
    struct list node; /* in groups.writes, or in batch.writes */
    struct group_entry *entry;
    struct statelog_batch *batch; /* NULL: it has arrived */
    int32_t first;                /* records of others before it in the batch */
    bool is_gathered;
    struct append_offset *offsets;
    size_t offset_count;
    size_t offset_capacity;
    struct append_fact *facts;
    size_t fact_count;
    size_t fact_capacity;
    int64_t group_delta; /* of the record of the classic group */
    enum append_group group;
    struct slice kept;          /* own block: STORED, the metadata written */
    unsigned round;             /* of the partition when it began */
    struct group_write machine; /* kind and generation of a write of the state machine */
    bool is_machine;
    void (*done)(void *arg, enum err err);
    void *arg;
};

/* --- memory: what was used last is used next --- */

static struct group_append *write_get(struct groups *groups)
{
    struct list *node = list_pop_front(&groups->writes);
    struct group_append *write =
        node ? LIST_ENTRY(node, struct group_append, node) : malloc(sizeof(*write));
    struct append_offset *offsets = NULL;
    size_t offset_capacity = 0;
    if (!write)
        return NULL;
    if (node) {
        groups->write_count--;
        offsets = write->offsets;
        offset_capacity = write->offset_capacity;
    }
    *write = (struct group_append){.offsets = offsets, .offset_capacity = offset_capacity};
    return write;
}

static void write_put(struct groups *groups, struct group_append *take_write)
{
    free(take_write->facts);
    if (groups->write_count >= WRITES_KEEP || take_write->offset_capacity > WRITE_OFFSETS_KEEP) {
        free(take_write->offsets);
        free(take_write);
        return;
    }
    list_push_front(&groups->writes, &take_write->node);
    groups->write_count++;
}

void group_write_deinit(struct groups *groups)
{
    struct list *node;
    while ((node = list_pop_front(&groups->writes)) != NULL) {
        struct group_append *write = LIST_ENTRY(node, struct group_append, node);
        free(write->offsets);
        free(write);
    }
}

/* --- a write --- */

static void batch_done(struct broker_call *call);

/* A batch that no write is a part of is freed. */
static void batch_tidy(struct statelog_batch *batch)
{
    if (batch->open == 0 && list_empty(&batch->writes))
        statelog_batch_free(batch);
}

/* As a part of batch. */
static struct group_append *write_begin(struct group_entry *entry, struct statelog_batch *batch)
{
    struct group_append *write = write_get(entry->partition->groups);
    if (!write) {
        batch_tidy(batch);
        return NULL;
    }
    write->entry = entry;
    write->batch = batch;
    write->first = batch->builder->build.header.record_count;
    batch->open++;
    entry->writes++;
    entry->partition->writes++;
    write->round = entry->partition->round;
    return write;
}

struct group_append *group_write_new(struct group_entry *entry)
{
    struct statelog_batch *batch = statelog_batch_new(&entry->partition->log, batch_done);
    return batch ? write_begin(entry, batch) : NULL;
}

struct group_append *group_write_gather(struct group_entry *entry)
{
    struct statelog_batch *batch = statelog_batch_gather(&entry->partition->log, batch_done);
    if (!batch)
        return group_write_new(entry);
    struct group_append *write = write_begin(entry, batch);
    if (write)
        write->is_gathered = true;
    return write;
}

static void write_free(struct group_append *write)
{
    struct group_entry *entry = write->entry;
    entry->writes--;
    entry->partition->writes--;
    if (write->group != APPEND_GROUP_NONE)
        entry->group_writes--;
    if (write->round != entry->partition->round)
        entry->partition->rewrite.writes_old--;
    membership_member_disown(&entry->group, &write->kept);
    free((void *)(uintptr_t)write->machine.member_id.data);
    write_put(entry->partition->groups, write);
}

static enum err offset_room(struct group_append *write)
{
    if (write->offset_count < write->offset_capacity)
        return ERR_OK;
    size_t capacity = MAX(write->offset_capacity * 2, (size_t)8);
    struct append_offset *offsets = reallocarray(write->offsets, capacity, sizeof(*write->offsets));
    if (!offsets)
        return ERR_NO_MEMORY;
    write->offsets = offsets;
    write->offset_capacity = capacity;
    return ERR_OK;
}

void group_write_transactional(struct group_append *write, const struct group_offset_commit *commit)
{
    struct statelog_batch *batch = write->batch;
    CHECK(!write->is_gathered);
    batch->builder->build.header.attributes |= BATCH_TRANSACTIONAL;
    batch->builder->build.header.producer_id = commit->producer_id;
    batch->builder->build.header.producer_epoch = commit->producer_epoch;
    batch->append.is_verified = true;
    /* A coordinator on this node has said so in this very turn. */
    batch->append.verify_end = commit->is_verified ? commit->verify_end : INT64_MAX;
}

/* In a transaction the value waits for its end. */
static enum err offset_promise(struct group_append *write, struct append_offset *offset)
{
    struct group_value *value = offset->value;
    int64_t producer_id = write->batch->builder->build.header.producer_id;
    if (producer_id == -1)
        return ERR_OK;
    offset->value = NULL;
    offset->promise = group_promise_new(write->entry, offset->slot, value, producer_id);
    return offset->promise ? ERR_OK : ERR_NO_MEMORY;
}

static void offset_drop(struct group_append *write, struct append_offset *offset)
{
    if (offset->promise) {
        group_promise_free(offset->promise);
        return;
    }
    group_slot_value_free(write->entry, offset->value);
    if (offset->slot)
        group_slot_tidy(write->entry, offset->slot);
}

enum err group_write_offset(struct group_append *write, struct slice topic, int32_t partition,
                            const struct offsets_value *value)
{
    struct group_entry *entry = write->entry;
    struct offsets_key key = {.group = entry->group.id, .topic = topic, .partition = partition};
    write->batch->builder->key.size = 0;
    write->batch->builder->value.size = 0;
    enum err err = group_offsets_key_write(&write->batch->builder->key, &key);
    if (!err && value)
        err = group_offsets_value_write(&write->batch->builder->value, value);
    if (!err)
        err = offset_room(write);
    if (err)
        return err;
    struct append_offset offset = {.delta = write->batch->builder->build.header.record_count,
                                   .slot = group_slot_get(entry, topic, partition),
                                   .value = value ? group_slot_value_new(entry, value) : NULL};
    err = !offset.slot || (value && !offset.value) ? ERR_NO_MEMORY : ERR_OK;
    if (!err)
        err = offset_promise(write, &offset);
    if (!err)
        err = statelog_batch_add(write->batch, !value);
    if (err) {
        offset_drop(write, &offset);
        return err;
    }
    offset.slot->pending++;
    write->offsets[write->offset_count++] = offset;
    return ERR_OK;
}

static enum err fact_room(struct group_append *write)
{
    if (write->fact_count < write->fact_capacity)
        return ERR_OK;
    size_t capacity = MAX(write->fact_capacity * 2, (size_t)8);
    struct append_fact *facts = reallocarray(write->facts, capacity, sizeof(*write->facts));
    if (!facts)
        return ERR_NO_MEMORY;
    write->facts = facts;
    write->fact_capacity = capacity;
    return ERR_OK;
}

enum err group_write_fact(struct group_append *write, enum consumer_fact kind, struct slice name,
                          struct slice value)
{
    struct group_entry *entry = write->entry;
    struct append_fact fact = {.delta = write->batch->builder->build.header.record_count};
    write->batch->builder->key.size = 0;
    write->batch->builder->value.size = 0;
    enum err err =
        membership_consumer_record_key(&write->batch->builder->key, kind, entry->group.id, name);
    if (!err)
        err = codec_output_add(&write->batch->builder->value, value);
    if (!err)
        err = fact_room(write);
    if (!err)
        err = membership_member_own(&entry->group, &fact.value, value);
    if (err)
        return err;
    fact.fact = group_fact_get(entry, kind, name);
    err = fact.fact ? statelog_batch_add(write->batch, !value.data) : ERR_NO_MEMORY;
    if (err) {
        membership_member_disown(&entry->group, &fact.value);
        if (fact.fact)
            group_fact_tidy(entry, fact.fact);
        return err;
    }
    fact.fact->pending++;
    write->facts[write->fact_count++] = fact;
    return ERR_OK;
}

bool group_write_has_group(const struct group_append *write)
{
    return write->group != APPEND_GROUP_NONE;
}

/* The value has been made. */
static enum err group_record(struct group_append *write, enum append_group kind)
{
    struct offsets_key key = {.is_group = true, .group = write->entry->group.id};
    CHECK(write->group == APPEND_GROUP_NONE);
    write->group = kind;
    write->group_delta = write->batch->builder->build.header.record_count;
    write->entry->group_writes++;
    write->batch->builder->key.size = 0;
    enum err err = group_offsets_key_write(&write->batch->builder->key, &key);
    return err ? err : statelog_batch_add(write->batch, kind == APPEND_GROUP_TOMBSTONE);
}

enum err group_write_group(struct group_append *write, bool proposed)
{
    struct group *group = &write->entry->group;
    write->batch->builder->value.size = 0;
    enum err err = group_offsets_group_write(&write->batch->builder->value, group, proposed);
    if (!err)
        err = membership_member_own(
            group, &write->kept,
            slice_make(write->batch->builder->value.data, write->batch->builder->value.size));
    return err ? err : group_record(write, APPEND_GROUP_STORED);
}

enum err group_write_tombstone(struct group_append *write)
{
    return group_record(write, APPEND_GROUP_TOMBSTONE);
}

enum err group_write_kept(struct group_append *write)
{
    struct slice kept = write->entry->kept;
    write->batch->builder->value.size = 0;
    enum err err = codec_output_add(&write->batch->builder->value, kept);
    return err ? err : group_record(write, APPEND_GROUP_AGAIN);
}

size_t group_write_size(const struct group_append *write)
{
    return write->batch->builder->build.records.size;
}

bool group_write_is_empty(const struct group_append *write)
{
    return write->batch->builder->build.header.record_count == write->first;
}

static void facts_apply(struct group_append *write, enum err err, int64_t base_offset)
{
    struct group_entry *entry = write->entry;
    for (size_t i = 0; i < write->fact_count; i++) {
        struct append_fact *fact = &write->facts[i];
        if (err)
            membership_member_disown(&entry->group, &fact->value);
        else
            group_fact_set(entry, fact->fact, fact->value, base_offset + fact->delta);
    }
    for (size_t i = 0; i < write->fact_count; i++) {
        write->facts[i].fact->pending--;
        group_fact_tidy(entry, write->facts[i].fact);
    }
    write->fact_count = 0;
}

/* What was written holds; what was not is forgotten. */
static void write_apply(struct group_append *write, enum err err, int64_t base_offset)
{
    struct group_entry *entry = write->entry;
    for (size_t i = 0; i < write->offset_count; i++) {
        struct append_offset *offset = &write->offsets[i];
        if (offset->promise && err)
            group_promise_free(offset->promise);
        else if (offset->promise)
            group_promise_written(offset->promise, base_offset + offset->delta);
        else if (err)
            group_slot_value_free(entry, offset->value);
        else
            group_slot_set(entry, offset->slot, offset->value, base_offset + offset->delta);
    }
    /* One place may be named twice: it goes with its last mention. */
    for (size_t i = 0; i < write->offset_count; i++) {
        write->offsets[i].slot->pending--;
        group_slot_tidy(entry, write->offsets[i].slot);
    }
    facts_apply(write, err, base_offset);
    if (err)
        return;
    if (write->group == APPEND_GROUP_AGAIN) {
        entry->kept_offset = MAX(entry->kept_offset, base_offset + write->group_delta);
    } else if (write->group != APPEND_GROUP_NONE) {
        group_rewrite_keep(entry, write->kept, base_offset + write->group_delta);
        write->kept = SLICE_NULL;
    }
}

static void write_finish(struct group_append *write, enum err err, int64_t base_offset)
{
    struct group_entry *entry = write->entry;
    void (*done)(void *arg, enum err err) = write->done;
    void *arg = write->arg;
    write_apply(write, err, base_offset);
    if (err && err != ERR_CLOSED && err != ERR_MOVED && err != ERR_UNVERIFIED) /* clients retry */
        log_warn(core_logger(entry->partition->groups->core), "broker",
                 "cannot write group state: %s group=%.*s", broker_append_internal_text(err),
                 (int)MIN(entry->group.id.size, (size_t)200), (const char *)entry->group.id.data);
    if (write->is_machine)
        membership_classic_written(&entry->group, &write->machine, err);
    write_free(write);
    if (entry->group_writes == 0)
        group_entry_left(entry, err);
    if (done)
        done(arg, err);
    group_entry_settle(entry);
}

void group_write_drop(struct group_append *take_write)
{
    struct statelog_batch *batch = take_write->batch;
    batch->open--;
    CHECK(!take_write->is_gathered || group_write_is_empty(take_write));
    write_apply(take_write, ERR_CANCELLED, 0);
    write_free(take_write);
    batch_tidy(batch);
}

/* --- a batch --- */

static void batch_done(struct broker_call *call)
{
    struct statelog_batch *batch = CONTAINER_OF(call, struct statelog_batch, append.call);
    struct group_partition *partition = CONTAINER_OF(batch->partition, struct group_partition, log);
    struct list *node;
    buf_unref(batch->append.batch.buf);
    group_coordinator_now(partition->groups);
    if (!call->err) {
        const struct batch_header *header = &batch->append.store.header;
        int64_t last = batch->append.base_offset + header->last_offset_delta;
        partition->offset_next = MAX(partition->offset_next, last + 1);
        partition->log_bytes += header->size;
    }
    while ((node = list_pop_front(&batch->writes)) != NULL)
        write_finish(LIST_ENTRY(node, struct group_append, node), call->err,
                     batch->append.base_offset);
    statelog_batch_free(batch);
    group_rewrite_consider(partition);
    group_load_leave(partition);
}

void group_write_stop(struct groups *groups)
{
    struct statelog_batch *batch;
    struct list *node;
    while ((batch = statelog_batch_take_gathered(&groups->log)) != NULL) {
        while ((node = list_pop_front(&batch->writes)) != NULL) {
            struct group_append *write = LIST_ENTRY(node, struct group_append, node);
            write_apply(write, ERR_CLOSED, 0);
            write_free(write);
        }
        statelog_batch_free(batch);
    }
}

void group_write_send(struct group_append *take_write, void (*done)(void *arg, enum err err),
                      void *arg)
{
    struct statelog_batch *batch = take_write->batch;
    take_write->done = done;
    take_write->arg = arg;
    batch->open--;
    list_push_back(&batch->writes, &take_write->node);
    if (take_write->is_gathered)
        statelog_batch_send_gathered(batch);
    else
        statelog_batch_send(batch);
}

/* --- the state machine's writes --- */

static struct group_append *machine_write(struct group *group, const struct group_write *write)
{
    struct group_entry *entry = CONTAINER_OF(group, struct group_entry, group);
    struct group_append *append = group_write_new(entry);
    if (!append)
        return NULL;
    append->is_machine = true;
    append->machine = *write;
    append->machine.member_id = SLICE_NULL;
    if (write->member_id.size == 0)
        return append;
    uint8_t *id = malloc(write->member_id.size);
    if (!id) {
        group_write_drop(append);
        return NULL;
    }
    memcpy(id, write->member_id.data, write->member_id.size);
    append->machine.member_id = slice_make(id, write->member_id.size);
    return append;
}

enum err group_write_machine(struct group_env *env, struct group *group,
                             const struct group_write *write)
{
    struct group_append *append = machine_write(group, write);
    if (!append)
        return ERR_NO_MEMORY;
    enum err err = group_write_group(append, write->kind == GROUP_WRITE_ASSIGNMENT);
    if (err)
        group_write_drop(append);
    else
        group_write_send(append, NULL, NULL);
    return err;
}
