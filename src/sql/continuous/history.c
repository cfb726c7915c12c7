// Appends the batches of a sink to its history topic, and finds them again by their ids.
// SPDX-License-Identifier: Apache-2.0
//
// A promoted standby or a restored backup lacks transactions that the sink has completed. The query
// cannot compute them again, because its state has moved on and its input may have been compacted.
// Each batch is therefore also a record of a topic with a retention time. The key is
// that of the batch's first record, which has the ids, and the value is the batch.
//
// A database usually lacks only the last few batches, so a search reads ranges of growing size from
// the end backwards. Its cost is proportional to what has to be written again.
#include "sql/continuous/history.h"

#include "broker/loss.h"
#include "sql/continuous/database.h"
#include "sql/query/skim.h"

#define RANGE_COUNT_MIN 4 /* offsets */

enum err continuous_history_save(struct continuous_task *task, int64_t wall_ms)
{
    struct codec_output bytes;
    enum err err = ERR_OK;
    codec_output_init(&bytes, INT32_MAX);
    list_for_each (node, &task->outbox) {
        struct build *build = &LIST_ENTRY(node, struct continuous_batch, node)->build;
        struct slice records = slice_make(build->records.data, build->records.size);
        struct record head;
        bytes.size = 0;
        if (err || !task->history.topic || (err = record_next(&records, &head)) ||
            (err = build_finish(build, &bytes)))
            break;
        const struct build_record record = {
            .timestamp_ms = wall_ms, .key = head.key, .value = slice_make(bytes.data, bytes.size)};
        err = continuous_output_add(task, &task->history, 0, &record);
    }
    codec_output_deinit(&bytes);
    return err;
}

static enum err batch_search(struct continuous_history_search *search,
                             const struct query_batch *batch)
{
    struct slice rest =
        slice_make(batch->bytes.data + BATCH_HEADER_SIZE, batch->bytes.size - BATCH_HEADER_SIZE);
    struct record record = {0};
    while (rest.size > 0) {
        if (query_skim_record(&rest, &record) || record.key.size != CONTINUOUS_DATABASE_IDS_SIZE)
            return ERR_CORRUPT;
        if ((int64_t)be64_get(record.key.data) != search->previous_id)
            continue;
        text_clear(&search->batch);
        text_add(&search->batch, record.value);
        search->state = CONTINUOUS_HISTORY_FOUND;
        search->offset = search->offset_first = batch->header.base_offset + record.offset_delta + 1;
        search->offset_end = INT64_MAX;
        return search->batch.failed ? ERR_NO_MEMORY : ERR_OK;
    }
    return ERR_OK;
}

/* The next range ends where the last one began, and is as large as all before it. */
static void range_advance(struct continuous_history_search *search, const struct broker_read *read)
{
    int64_t count = MAX(read->limit - search->offset_first, (int64_t)RANGE_COUNT_MIN);
    if (search->offset_first <= read->log_start)
        search->state = CONTINUOUS_HISTORY_ABSENT;
    search->offset_end = search->offset_first;
    search->offset = search->offset_first = MAX(search->offset_end - count, read->log_start);
}

enum err continuous_history_search(struct continuous_task *task,
                                   struct continuous_history_search *search)
{
    const struct broker_read *read = &task->port.fetch.read;
    const struct continuous_port_fetch fetch = {
        .topic = task->history.topic, .offset = search->offset, .size_max = task->step_size / 4};
    struct query_batches batches = {0};
    search->state = fetch.topic ? CONTINUOUS_HISTORY_SEARCHING : CONTINUOUS_HISTORY_ABSENT;
    if (!fetch.topic)
        return ERR_OK;
    enum err err = continuous_port_fetch(task, &fetch, &batches);
    for (size_t i = 0; i < batches.count && !err && !search->state; i++)
        err = batch_search(search, &batches.list[i]);
    query_batches_deinit(&batches);
    if (err == ERR_OUT_OF_RANGE && fetch.offset < read->log_start) {
        search->offset = read->log_start;
        return ERR_OK;
    }
    /* The ids show whether a damaged batch is needed, so the search continues after it. */
    int64_t intact = MAX(broker_loss_refused_end(read), read->store.offset_next);
    if (task->port.fetch.err == ERR_CORRUPT && intact > fetch.offset) {
        search->offset = intact;
        return ERR_OK;
    }
    if (err || search->state)
        return err;
    search->offset = read->store.offset_next;
    if (search->offset_end == 0) /* the first read only finds the end */
        search->offset_first = read->limit;
    if (search->offset <= fetch.offset || search->offset >= MIN(search->offset_end, read->limit))
        range_advance(search, read);
    return ERR_OK;
}
