// Statelog batches: filled by several writers, sent with the journal's next commit, and reused.
// SPDX-License-Identifier: Apache-2.0
#include "broker/statelog/batch.h"

#include <stdlib.h>

#include "broker/broker.h"
#include "lib/base/poison.h"
#include "lib/base/shrinkable.h"

/* Limits on the free lists. */
#define BATCHES_KEEP      SHRINKABLE("broker: spare state batches", 64u, 1)
#define BUILDERS_KEEP     SHRINKABLE("broker: spare state builders", 4u, 1)
#define BUILDER_KEEP_SIZE ((size_t)64 << 10)
/* Size of the buffer that small batches share; larger batches get their own. */
#define BATCHES_SIZE SHRINKABLE("broker: buffer of small state batches", 16u << 10, 512)
#define CACHE_LINE   64u
/* A gathered batch is sent early once it reaches this size. */
#define GATHER_SIZE_MAX SHRINKABLE("broker: gathered state records", (size_t)64 << 10, 128)

static struct statelog_builder *builder_get(struct statelog_memory *memory)
{
    struct list *node = list_pop_front(&memory->builders);
    struct statelog_builder *builder =
        node ? LIST_ENTRY(node, struct statelog_builder, node) : malloc(sizeof(*builder));
    if (!builder)
        return NULL;
    if (node) {
        memory->builder_count--;
        build_reset(&builder->build);
        return builder;
    }
    list_init(&builder->node);
    build_init(&builder->build, STATELOG_BATCH_SIZE_MAX);
    codec_output_init(&builder->key, STATELOG_BATCH_SIZE_MAX);
    codec_output_init(&builder->value, STATELOG_BATCH_SIZE_MAX);
    return builder;
}

static void builder_free(struct statelog_builder *builder)
{
    build_deinit(&builder->build);
    codec_output_deinit(&builder->key);
    codec_output_deinit(&builder->value);
    free(builder);
}

static void builder_put(struct statelog_memory *memory, struct statelog_builder *take_builder)
{
    if (memory->builder_count >= BUILDERS_KEEP || take_builder->key.capacity > BUILDER_KEEP_SIZE ||
        take_builder->value.capacity > BUILDER_KEEP_SIZE ||
        take_builder->build.records.capacity > BUILDER_KEEP_SIZE) {
        builder_free(take_builder);
        return;
    }
    list_push_front(&memory->builders, &take_builder->node);
    memory->builder_count++;
}

/* Zeroes the batch, but skips the error message buffer, which takes up half of the struct. */
static void batch_clear(struct statelog_batch *batch)
{
    struct diag *error_text = &batch->append.call.diag;
    uint8_t *after = (uint8_t *)(error_text + 1);
    memset(batch, 0, (size_t)((uint8_t *)error_text - (uint8_t *)batch));
    memset(after, 0, (size_t)((uint8_t *)(batch + 1) - after));
    error_text->text[0] = 0;
    list_init(&batch->node);
    list_init(&batch->writes);
}

struct statelog_batch *statelog_batch_new(struct statelog_partition *partition,
                                          void (*done)(struct broker_call *call))
{
    struct statelog_memory *memory = &partition->statelog->memory;
    struct statelog_builder *builder = builder_get(memory);
    struct list *node = builder ? list_pop_front(&memory->batches) : NULL;
    struct statelog_batch *batch = node ? LIST_ENTRY(node, struct statelog_batch, node) : NULL;
    if (batch) {
        UNPOISON(&batch->append, sizeof(batch->append));
        memory->batch_count--;
    } else if (builder) {
        batch = malloc(sizeof(*batch));
    }
    if (!batch) {
        if (builder)
            builder_put(memory, builder);
        return NULL;
    }
    batch_clear(batch);
    batch->append.call.done = done;
    batch->partition = partition;
    batch->builder = builder;
    return batch;
}

void statelog_batch_free(struct statelog_batch *take_batch)
{
    struct statelog_partition *partition = take_batch->partition;
    struct statelog_memory *memory = &partition->statelog->memory;
    if (partition->gather == take_batch)
        partition->gather = NULL;
    if (take_batch->builder)
        builder_put(memory, take_batch->builder);
    if (memory->batch_count >= BATCHES_KEEP) {
        free(take_batch);
        return;
    }
    list_push_front(&memory->batches, &take_batch->node);
    memory->batch_count++;
    POISON(&take_batch->append, sizeof(take_batch->append));
}

/* --- sending --- */

/* Allocates space for an encoded batch. Small batches share one buffer, each on its own cache
 * lines, because the log writes into their headers on the partition's core. */
static bool space_get(struct statelog *log, size_t size, struct buf_range *out)
{
    struct statelog_memory *memory = &log->memory;
    struct buf_pool *pool = core_buffers(log->core);
    if (size > BATCHES_SIZE / 4) {
        *out = (struct buf_range){.buf = buf_pool_get(pool, size), .size = (uint32_t)size};
        return out->buf != NULL;
    }
    if (memory->small_buf && buf_is_exclusive(memory->small_buf))
        memory->small_buf_used = 0;
    if (!memory->small_buf || memory->small_buf->capacity - memory->small_buf_used < size) {
        struct buf *fresh = buf_pool_get(pool, BATCHES_SIZE);
        if (!fresh)
            return false;
        buf_unref(memory->small_buf);
        memory->small_buf = fresh;
        memory->small_buf_used = 0;
    }
    *out = (struct buf_range){buf_ref(memory->small_buf), memory->small_buf_used, (uint32_t)size};
    uint32_t end = memory->small_buf_used + (uint32_t)size;
    memory->small_buf_used = MIN((end + CACHE_LINE - 1) & ~(CACHE_LINE - 1), BATCHES_SIZE);
    return true;
}

/* Encodes the batch into a buffer that the log may keep. */
static enum err batch_encode(struct statelog_batch *batch)
{
    struct build *build = &batch->builder->build;
    if (build->header.record_count == 0)
        return ERR_INVALID;
    if (!space_get(batch->partition->statelog, build_size(build), &batch->append.batch))
        return ERR_NO_MEMORY;
    build_write(build, batch->append.batch.buf->data + batch->append.batch.offset);
    batch->append.origin = BROKER_ORIGIN_SERVER;
    batch->append.is_open = true;
    batch->append.acks_all = true;
    batch->append.wait_ns = STATELOG_APPEND_NS;
    return ERR_OK;
}

enum err statelog_batch_add(struct statelog_batch *batch, bool is_tombstone)
{
    struct statelog_builder *builder = batch->builder;
    struct build_record record = {
        .timestamp_ms = core_wall_ms(batch->partition->statelog->core),
        .key = slice_make(builder->key.data, builder->key.size),
        .value = is_tombstone ? SLICE_NULL : slice_make(builder->value.data, builder->value.size)};
    return build_add(&builder->build, &record);
}

static void batch_append(struct statelog_batch *batch)
{
    struct statelog *log = batch->partition->statelog;
    /* Invariant 1: no record is derived from a part of the state. */
    DCHECK(batch->partition->load == STATELOG_LOADED || batch->partition->load == STATELOG_LEAVING);
    DCHECK(!batch->partition->gather); /* invariant 3: the gathered records have left before */
    enum err err = batch_encode(batch);
    builder_put(&log->memory, batch->builder);
    batch->builder = NULL;
    if (err)
        broker_call_fail(log->core, &batch->append.call, err);
    else
        broker_append(log->core, statelog_topic(batch->partition), (int32_t)batch->partition->index,
                      &batch->append);
}

static void gather_send(struct statelog_partition *partition)
{
    struct statelog_batch *batch = partition->gather;
    if (!batch)
        return;
    CHECK(batch->open == 0);
    partition->gather = NULL;
    list_remove(&batch->node);
    batch_append(batch);
    broker_release(partition->statelog->core);
}

void statelog_batch_send(struct statelog_batch *batch)
{
    gather_send(batch->partition);
    batch_append(batch);
}

/* --- gathering --- */

static void gather_run(struct store_gather *gather)
{
    struct statelog_memory *memory = CONTAINER_OF(gather, struct statelog_memory, gather);
    struct list *node;
    while ((node = list_first(&memory->gathered)) != NULL)
        gather_send(LIST_ENTRY(node, struct statelog_batch, node)->partition);
}

struct statelog_batch *statelog_batch_gather(struct statelog_partition *partition,
                                             void (*done)(struct broker_call *call))
{
    struct statelog *log = partition->statelog;
    if (broker_partition_home(broker_partition_at(statelog_topic(partition),
                                                  (int32_t)partition->index)) != core_id(log->core))
        return NULL;
    if (!partition->gather)
        partition->gather = statelog_batch_new(partition, done);
    return partition->gather;
}

void statelog_batch_send_gathered(struct statelog_batch *batch)
{
    struct statelog *log = batch->partition->statelog;
    struct statelog_memory *memory = &log->memory;
    if (list_empty(&batch->node)) {
        if (list_empty(&memory->gather.node))
            broker_gather(log->core, &memory->gather);
        list_push_back(&memory->gathered, &batch->node);
        broker_hold(log->core);
    }
    if (batch->builder->build.records.size >= GATHER_SIZE_MAX)
        gather_send(batch->partition);
}

/* --- the log's memory --- */

void statelog_batch_init(struct statelog *log)
{
    struct statelog_memory *memory = &log->memory;
    list_init(&memory->gathered);
    list_init(&memory->gather.node);
    memory->gather.run = gather_run;
    list_init(&memory->batches);
    list_init(&memory->builders);
}

struct statelog_batch *statelog_batch_take_gathered(struct statelog *log)
{
    list_remove(&log->memory.gather.node);
    struct list *node = list_pop_front(&log->memory.gathered);
    return node ? LIST_ENTRY(node, struct statelog_batch, node) : NULL;
}

void statelog_batch_deinit(struct statelog *log)
{
    struct statelog_memory *memory = &log->memory;
    struct list *node;
    while ((node = list_pop_front(&memory->batches)) != NULL) {
        struct statelog_batch *batch = LIST_ENTRY(node, struct statelog_batch, node);
        UNPOISON(&batch->append, sizeof(batch->append));
        free(batch);
    }
    while ((node = list_pop_front(&memory->builders)) != NULL)
        builder_free(LIST_ENTRY(node, struct statelog_builder, node));
    buf_unref(memory->small_buf);
}
