// Keeps a stream's index in step with the appends, commits and trims of its partition.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/lifecycle/hook.h"

#include "jetstream/checkpoint/checkpoint.h"
#include "jetstream/copy/copy.h"
#include "jetstream/delivery/dispatcher.h"
#include "jetstream/lifecycle/lifecycle.h"
#include "jetstream/lifecycle/reopen.h"
#include "jetstream/publish/batch.h"
#include "jetstream/publish/ingest.h"
#include "jetstream/publish/produce_check.h"
#include "jetstream/publish/publish.h"
#include "jetstream/publish/republish.h"
#include "jetstream/retention/limits.h"
#include "jetstream/stream/account.h"
#include "jetstream/stream/read.h"
#include "jetstream/stream/record_iter.h"

struct jetstream_stream *jetstream_hook_stream(struct broker_hook *hook)
{
    return CONTAINER_OF(hook, struct jetstream_lifecycle, hook)->stream;
}

enum err jetstream_hook_admit(struct broker_hook *hook, struct broker_append *append)
{
    return jetstream_produce_check(jetstream_hook_stream(hook), append);
}

/* Indexes a batch from a Kafka producer or a mirror by parsing its records, as when loading the
 * log. */
static void take_batch(struct jetstream_stream *stream, const struct broker_append *append)
{
    struct store_chunk chunk = {.bytes = append->store.batch, .size = append->store.batch.size};
    struct broker_read read = {.store = {.chunks = &chunk, .chunk_count = 1, .size = chunk.size}};
    struct jetstream_record_iter iter;
    struct record record;
    if (jetstream_record_iter_start(&iter, &read) != ERR_OK)
        return;
    while (jetstream_record_iter_next(&iter, &record) == ERR_OK)
        if (jetstream_ingest_record(stream, &iter, &record) != ERR_OK)
            break;
    jetstream_record_iter_end(&iter);
}

void jetstream_hook_appended(struct broker_hook *hook, const struct broker_append *append)
{
    struct jetstream_stream *stream = jetstream_hook_stream(hook);
    uint64_t seq = (uint64_t)append->store.base_offset + 1;
    if (stream->stage != JETSTREAM_STAGE_OPEN || seq < stream->next_seq)
        return; /* a duplicate of a producer's batch */
    jetstream_batch_dequeue(stream, append);
    if (append->origin == BROKER_ORIGIN_HOOK)
        jetstream_batch_appended(stream, append);
    else
        take_batch(stream, append);
    stream->next_seq = (uint64_t)batch_last_offset(&append->store.header) + 2;
    jetstream_index_skip_to(stream->index, stream->next_seq);
    jetstream_account_settle(stream);
}

void jetstream_hook_visible(struct broker_hook *hook, int64_t high_watermark)
{
    struct jetstream_stream *stream = jetstream_hook_stream(hook);
    stream->durable_seq = (uint64_t)high_watermark;
    if (stream->stage != JETSTREAM_STAGE_OPEN)
        return;
    const struct broker_partition *partition = broker_partition_at(stream->topic, 0);
    if ((uint64_t)broker_hook_end(partition) + 1 < stream->next_seq &&
        !broker_partition_is_offline(partition)) {
        jetstream_reopen_soon(stream);
        return;
    }
    jetstream_read_durable(stream);
    jetstream_republish_send(stream);
    jetstream_dispatcher_notify(stream);
    jetstream_copy_notify(stream);
    jetstream_publish_resume(stream);
    jetstream_checkpoint_poll(stream);
}

/* The log start advanced, through Kafka's DeleteRecords or JetStream's own trim. */
void jetstream_hook_trimmed(struct broker_hook *hook, int64_t start)
{
    struct jetstream_stream *stream = jetstream_hook_stream(hook);
    struct jetstream_index_state state;
    if (stream->stage != JETSTREAM_STAGE_OPEN)
        return;
    jetstream_index_state(stream->index, &state);
    if ((uint64_t)start + 1 > state.first_seq)
        (void)jetstream_limits_trim(stream, (uint64_t)start + 1);
}

void jetstream_hook_closed(struct broker_hook *hook)
{
    jetstream_hook_stream(hook)->lifecycle->has_hook = false;
}
