// Compresses batches anew or looks into them where a topic demands it; each partition keeps order.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/refusals.h"
#include "broker/state.h"
#include "lib/base/shrinkable.h"
#include "lib/reactor/core_work.h"

#define RECORD_SIZE_ANY 2147483639         /* the default of max.decompressed.message.bytes */
#define RECODE_SIZE_MAX ((size_t)64 << 20) /* of the records, decompressed */
/* With more than two worker threads, a batch is first tried as a small one, whose memory is charged
 * to the budget. If it is not small or the budget is short, it is repeated as large work. */
#define SMALL_SIZE_MAX    SHRINKABLE("broker: small recoded batch", (size_t)1 << 20, 64)
#define SMALL_CHARGE_SIZE ((size_t)4 << 20)  /* the records, the output and the codec's state */
#define ZSTD_CHARGE_SIZE  ((size_t)24 << 20) /* the same for zstd above its default level */
#define ZSTD_LEVEL_USUAL  3

/* What has to be done with a batch. */
struct recode_plan {
    struct broker_record_rules rules;
    int32_t record_size_max;
    bool want_look;  /* at the records */
    bool want_codec; /* in: another one */
};

/* The appends of one partition that came to this core, from the first that is not ready on. */
struct recode_queue {
    const struct broker_partition *partition;
    struct list appends; /* of broker_call.node */
};

struct broker_recode {
    struct core_work work;
    struct list node; /* until it is at work */
    struct recode_queue *queue;
    struct broker_append *append;
    struct recode_plan plan;
    struct batch_header header; /* in: of the batch; out: its greatest timestamp is right */
    struct slice in;
    struct broker_record_result verdict;
    struct codec_output out;
    enum batch_codec codec;
    int level;
    enum err err;
    struct budget *budget;
    bool is_large; /* it runs, or must be repeated, as large work */
};

/* What cannot come out small enough is not unpacked to its end. */
static size_t unpacked_size_max(const struct broker_recode *recode)
{
    bool stays_plain = recode->plan.want_codec && recode->codec == BATCH_CODEC_NONE;
    return stays_plain ? MIN(recode->out.size_max, RECODE_SIZE_MAX) : RECODE_SIZE_MAX;
}

/* As in Kafka, the limit applies to what follows a record's length prefix. */
static enum err sizes_check(struct broker_recode *recode, struct slice records)
{
    struct record record;
    while (record_next(&records, &record) == ERR_OK) {
        size_t size = record.whole.size;
        for (const uint8_t *at = record.whole.data; *at & 0x80; at++)
            size--;
        if (size - 1 <= (size_t)recode->plan.record_size_max)
            continue;
        diag_set(&recode->append->call.diag,
                 "a decompressed record has %zu bytes, max.decompressed.message.bytes is %d",
                 size - 1, recode->plan.record_size_max);
        return ERR_RECORD_INVALID;
    }
    return ERR_OK;
}

/* diag is set where the records themselves are to blame. */
static enum err recode_records(struct broker_recode *recode, struct slice records)
{
    struct batch_header *header = &recode->header;
    enum err err = batch_check_records(header, records);
    if (err == ERR_OK && recode->plan.record_size_max < RECORD_SIZE_ANY)
        err = sizes_check(recode, records);
    if (err == ERR_OK && recode->plan.want_look)
        err = broker_append_validate(&recode->plan.rules, header, records, &recode->verdict,
                                     &recode->append->call.diag);
    if (err == ERR_OK && recode->plan.want_look)
        header->max_timestamp_ms = recode->verdict.max_ms;
    if (err == ERR_OK && recode->plan.want_codec)
        err = build_recompressed(header, records, recode->codec, recode->level, &recode->out);
    return err;
}

/* Returns false if the decompressed records exceed size_max. Only recode->err is then changed. */
static bool recode_within(struct broker_recode *recode, size_t size_max)
{
    struct codec_output scratch;
    struct slice records;
    codec_output_init(&scratch, MIN(unpacked_size_max(recode), size_max));
    enum err err = codec_batch_records(recode->in, &scratch, &records);
    recode->err = err ? err : recode_records(recode, records);
    codec_output_deinit(&scratch);
    return err != ERR_TOO_LARGE;
}

static void large_run(struct core_work *work)
{
    (void)recode_within(CONTAINER_OF(work, struct broker_recode, work), RECODE_SIZE_MAX);
}

static size_t small_charge_size(const struct broker_recode *recode)
{
    bool is_costly = recode->plan.want_codec && recode->codec == BATCH_CODEC_ZSTD &&
                     recode->level > ZSTD_LEVEL_USUAL;
    return is_costly ? ZSTD_CHARGE_SIZE : SMALL_CHARGE_SIZE;
}

/* Leaves a quarter of the budget, so that no client is refused for the sake of parallelism. */
static void small_run(struct core_work *work)
{
    struct broker_recode *recode = CONTAINER_OF(work, struct broker_recode, work);
    struct budget *budget = recode->budget;
    size_t size = small_charge_size(recode);
    recode->is_large = budget_total(budget) + size > budget->size_max / 4 * 3 ||
                       !budget_try(budget, size, BUDGET_PASSES);
    if (recode->is_large)
        return;
    recode->is_large = !recode_within(recode, SMALL_SIZE_MAX);
    budget_release(budget, size);
}

static uint64_t queue_key(const struct broker_partition *partition)
{
    return (uint64_t)(uintptr_t)partition;
}

/* NULL: nothing of the partition waits here. */
static struct recode_queue *queue_find(const struct broker_core *here,
                                       const struct broker_partition *partition)
{
    return here->recode_queues.count > 0 ? map_get_u64(&here->recode_queues, queue_key(partition))
                                         : NULL;
}

static struct recode_queue *queue_new(struct broker_core *here,
                                      const struct broker_partition *partition)
{
    struct recode_queue *queue = malloc(sizeof(*queue));
    if (!queue)
        return NULL;
    queue->partition = partition;
    list_init(&queue->appends);
    if (map_put_u64(&here->recode_queues, queue_key(partition), queue, NULL))
        return queue;
    free(queue);
    return NULL;
}

/* Replaces the batch by what came out. */
static enum err recode_replace(struct core *core, struct broker_recode *recode)
{
    struct broker_append *append = recode->append;
    struct buf *buf = buf_pool_get(core_buffers(core), recode->out.size);
    if (!buf)
        return ERR_NO_MEMORY;
    memcpy(buf->data, recode->out.data, recode->out.size);
    struct slice bytes = slice_make(buf->data, recode->out.size);
    enum err err = batch_header_read(bytes, &append->store.header);
    if (err) {
        buf_unref(buf);
        return err;
    }
    buf_unref(append->store.batch.buf);
    append->store.batch = (struct buf_range){buf, 0, (uint32_t)recode->out.size};
    return ERR_OK;
}

static enum err recode_adopt(struct core *core, struct broker_recode *recode)
{
    if (recode->plan.want_codec)
        return recode_replace(core, recode);
    broker_append_set_max_time(recode->append, recode->header.max_timestamp_ms);
    return ERR_OK;
}

static void recode_free(struct broker_recode *recode)
{
    codec_output_deinit(&recode->out);
    free(recode);
}

static void recode_submit(struct core *core, struct broker_recode *recode)
{
    recode->work.run = recode->is_large ? large_run : small_run;
    if (recode->is_large)
        core_work_submit_large(core, CORE_LANE_COMPUTE, &recode->work);
    else
        core_work_submit(core, CORE_LANE_COMPUTE, &recode->work);
}

static void recode_start(struct core *core)
{
    struct broker_core *here = broker_core(core);
    unsigned thread_count = core_work_threads(core);
    unsigned count_max = SHRINKABLE("broker: batches recoded at a time", 2 * thread_count, 1);
    while (here->recode_count < count_max && !list_empty(&here->recodes)) {
        struct broker_recode *recode =
            LIST_ENTRY(list_pop_front(&here->recodes), struct broker_recode, node);
        here->recode_count++;
        recode->budget = reactor_budget(core_reactor(core));
        recode->is_large =
            thread_count == CORE_WORK_THREADS_MIN || recode->in.size > SMALL_SIZE_MAX;
        recode_submit(core, recode);
    }
}

/* Sends off what is ready and first of its partition. */
static void queue_advance(struct core *core, struct recode_queue *queue)
{
    struct list *node;
    while ((node = list_first(&queue->appends))) {
        struct broker_append *append =
            CONTAINER_OF(LIST_ENTRY(node, struct broker_call, node), struct broker_append, call);
        if (append->recode)
            return;
        list_remove(node);
        broker_append_route(core, append);
    }
    map_remove_u64(&broker_core(core)->recode_queues, queue_key(queue->partition));
    free(queue);
}

/* Words for what has none yet. */
static enum err recode_explain(const struct broker_recode *recode, enum err err)
{
    struct diag *diag = &recode->append->call.diag;
    if (diag->text[0])
        return err;
    if (err == ERR_TOO_LARGE) {
        diag_set(diag,
                 "decompressed or recompressed, the batch exceeds max.message.bytes or the limit "
                 "of %zu MiB",
                 RECODE_SIZE_MAX >> 20);
        return err;
    }
    diag_set(diag, "the batch cannot be decompressed: %s", err_text(err));
    return err == ERR_TRUNCATED || err == ERR_CORRUPT ? ERR_RECORD_INVALID : err;
}

static void recode_done(struct core *core, struct core_work *work)
{
    struct broker_recode *recode = CONTAINER_OF(work, struct broker_recode, work);
    if (recode->is_large && work->run == small_run) {
        recode_submit(core, recode);
        return;
    }
    struct broker_append *append = recode->append;
    struct recode_queue *queue = recode->queue;
    enum err err = recode->err ? recode->err : recode_adopt(core, recode);
    append->faults = recode->verdict.faults;
    if (err)
        err = recode_explain(recode, err);
    broker_core(core)->recode_count--;
    append->recode = NULL;
    recode_free(recode);
    if (err) {
        list_remove(&append->call.node);
        broker_refusals_finish(core, append, err);
    }
    queue_advance(core, queue);
    recode_start(core);
}

/* Whether the header and the first bytes are as honest producers send them. */
static bool is_believed(const struct broker_append *append, const struct broker_record_rules *rules)
{
    const struct batch_header *header = &append->store.header;
    struct slice bytes = buf_range_slice(append->store.batch);
    bytes = slice_make(bytes.data + BATCH_HEADER_SIZE, bytes.size - BATCH_HEADER_SIZE);
    return broker_append_is_plausible(rules, header) && codec_begins(batch_codec(header), bytes);
}

/* False: nothing has to be done. */
static bool recode_plan(struct core *core, const struct broker_append *append,
                        struct recode_plan *out)
{
    const struct topic_settings *settings = broker_topic_version_of(append->topic)->settings;
    const struct batch_header *header = &append->store.header;
    enum batch_codec codec = batch_codec(header);
    if (broker_origin_rules(append->origin)->is_privileged ||
        (!settings->recode && codec == BATCH_CODEC_NONE))
        return false;
    broker_append_rules(core, append, &out->rules);
    out->want_codec = settings->recode && codec != settings->codec;
    out->record_size_max = codec == BATCH_CODEC_NONE
                               ? RECORD_SIZE_ANY
                               : settings->config.max_decompressed_message_bytes;
    out->want_look = codec != BATCH_CODEC_NONE &&
                     (out->rules.want_keys || out->record_size_max < RECORD_SIZE_ANY ||
                      !is_believed(append, &out->rules));
    return out->want_codec || out->want_look;
}

static struct broker_recode *recode_new(struct broker_append *append,
                                        const struct recode_plan *plan)
{
    const struct topic_settings *settings = broker_topic_version_of(append->topic)->settings;
    struct broker_recode *recode = calloc(1, sizeof(*recode));
    if (!recode)
        return NULL;
    recode->work = (struct core_work){.done = recode_done};
    list_init(&recode->node);
    recode->append = append;
    recode->plan = *plan;
    recode->header = append->store.header;
    recode->in = buf_range_slice(append->store.batch);
    recode->codec = settings->codec;
    recode->level = settings->level;
    codec_output_init(&recode->out, (size_t)append->topic->config->max_message_bytes);
    return recode;
}

bool broker_recode_take(struct core *core, struct broker_append *append)
{
    struct broker_core *here = broker_core(core);
    struct recode_plan plan;
    struct recode_queue *queue = queue_find(here, append->call.partition);
    bool is_needed = recode_plan(core, append, &plan);
    if (!is_needed && !queue)
        return false;
    if (is_needed && append->is_open)
        batch_seal(append->batch.buf->data + append->batch.offset, append->batch.size);
    append->recode = is_needed ? recode_new(append, &plan) : NULL;
    if (!queue && append->recode)
        queue = queue_new(here, append->call.partition);
    if (!queue || (is_needed && !append->recode)) {
        if (append->recode)
            recode_free(append->recode);
        append->recode = NULL;
        broker_refusals_finish(core, append, ERR_NO_MEMORY);
        return true;
    }
    list_push_back(&queue->appends, &append->call.node);
    if (is_needed) {
        append->recode->queue = queue;
        list_push_back(&here->recodes, &append->recode->node);
        recode_start(core);
    }
    return true;
}
