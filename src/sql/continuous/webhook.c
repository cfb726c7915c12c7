// Turns the rows of a step into requests in the outbox.
// SPDX-License-Identifier: Apache-2.0
//
// A request gets its id here, before the commit. Whichever task sends it later, on whichever node,
// therefore sends the same id with the same body, and an aborted row is never sent.
#include "sql/continuous/webhook.h"

#include "lib/base/hex.h"
#include "lib/json/json.h"
#include "sql/continuous/change.h"

#define ID_PREFIX      "msg_"
#define ID_RANDOM_SIZE 16
/* A batch of the outbox is deleted as a whole, so a crash repeats at most this many requests. */
#define BATCH_REQUESTS_MAX 32
/* A request or a batch of the outbox that has this size takes no further row. */
#define FULL_SIZE ((size_t)256 << 10)

static const char *webhook_kind(const struct continuous_topic *target)
{
    return "http";
}

struct packing {
    struct continuous_task *task;
    struct arena arena; /* for the headers of one record */
    char id[CONTINUOUS_WEBHOOK_ID_SIZE];
    size_t row_count;     /* of the open request; 0 if there is none */
    size_t request_size;  /* of its rows */
    size_t request_count; /* of the open batch; 0 if there is none */
    size_t batch_size;
};

void continuous_webhook_id(struct os *os, bool is_array, char out[CONTINUOUS_WEBHOOK_ID_SIZE])
{
    uint8_t random[ID_RANDOM_SIZE];
    char id[CONTINUOUS_WEBHOOK_ID_SIZE + 1] = ID_PREFIX;
    _Static_assert(sizeof(ID_PREFIX) == sizeof(CONTINUOUS_WEBHOOK_BATCH_PREFIX) &&
                       sizeof(id) == sizeof(ID_PREFIX) + 2 * sizeof(random),
                   "all ids have one size");
    os->ops->random(os, random, sizeof(random));
    if (is_array)
        memcpy(id, CONTINUOUS_WEBHOOK_BATCH_PREFIX, strlen(ID_PREFIX));
    (void)hex_write(slice_make(random, sizeof(random)), HEX_LOWER, id + strlen(ID_PREFIX));
    memcpy(out, id, CONTINUOUS_WEBHOOK_ID_SIZE);
}

/* Returns true if the request begins a new batch of the outbox. */
static bool request_begin(struct packing *packing)
{
    const struct continuous_task *task = packing->task;
    continuous_webhook_id(task->job.meter.os,
                          task->query->definition->statement.options.batch_count > 0, packing->id);
    packing->row_count = packing->request_size = 0;
    if (packing->request_count == BATCH_REQUESTS_MAX || packing->batch_size >= FULL_SIZE)
        packing->request_count = packing->batch_size = 0;
    return packing->request_count++ == 0;
}

static enum err row_pack(struct packing *packing, struct build_record record)
{
    struct continuous_task *task = packing->task;
    uint32_t rows_max = MAX(task->query->definition->statement.options.batch_count, 1U);
    bool begins_batch = false;
    if (packing->row_count == 0 || packing->row_count == rows_max ||
        packing->request_size >= FULL_SIZE)
        begins_batch = request_begin(packing);
    packing->row_count++;
    packing->request_size += record.value.size;
    packing->batch_size += record.key.size + record.value.size;
    const struct record_header id = {SLICE_LITERAL(CONTINUOUS_WEBHOOK_HEADER_ID),
                                     slice_make(packing->id, sizeof(packing->id))};
    arena_reset(&packing->arena);
    if (!continuous_output_prepend(&record, &id, 1, &packing->arena))
        return ERR_NO_MEMORY;
    task->progress.counts.records_out++;
    return continuous_output_enqueue(task, &record, begins_batch);
}

static enum err row_add(struct packing *packing, const struct build_record *record)
{
    const struct syntax_options *options = &packing->task->query->definition->statement.options;
    if (!record->value.data)
        return continuous_external_skip(packing->task, record);
    if (options->batch_count > 0 && !json_is_valid(record->value))
        return continuous_output_reject(packing->task, *record, "bad_output",
                                        "The option batch needs a _value that is JSON.");
    return row_pack(packing, *record);
}

static enum err webhook_write(struct continuous_task *task, enum err err,
                              const struct continuous_reads *reads)
{
    struct packing packing = {.task = task};
    task->doubt = CONTINUOUS_DOUBT_NONE;
    CHECK(list_empty(&task->outbox)); /* the numbers of its batches begin again with each step */
    for (size_t i = 0; i < task->result.output_count && !err; i++)
        err = row_add(&packing, &task->result.outputs[i].record);
    arena_deinit(&packing.arena);
    return err ? err : continuous_step_end(task);
}

const struct continuous_sink_ops continuous_webhook_ops = {
    CONTINUOUS_DELIVERY_SINK_OPS,
    .save = continuous_output_save,
    .kind = webhook_kind,
    .authorize = continuous_external_authorize,
    .check = continuous_external_check_messages,
    .create = continuous_settle_store,
    .open = continuous_webhook_open,
    .write = webhook_write,
};
