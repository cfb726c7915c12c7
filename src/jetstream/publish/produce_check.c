// Checks a Kafka producer's batch against the stream limits that apply to NATS clients.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/publish/produce_check.h"

#include "broker/authorizer.h"
#include "jetstream/config/publish_headers.h"
#include "jetstream/publish/state.h"
#include "jetstream/retention/limits.h"
#include "jetstream/retention/prune.h"
#include "jetstream/stream/account.h"
#include "jetstream/stream/record.h"
#include "jetstream/stream/record_iter.h"
#include "jetstream/stream/stream.h"
#include "lib/base/arena.h"

/* Running totals of the records checked so far. */
struct totals {
    struct jetstream_stream *stream;
    struct jetstream_staged staged;
    struct map subjects; /* subject to uint64_t record count */
    struct arena arena;
};

static uint64_t *count_of(struct totals *totals, struct slice subject)
{
    uint64_t *count = map_get(&totals->subjects, subject);
    if (count)
        return count;
    struct slice key = arena_copy(&totals->arena, subject);
    count = arena_alloc(&totals->arena, sizeof(*count));
    if (!key.data || !count)
        return NULL;
    *count = 0;
    return map_put(&totals->subjects, key, count, NULL) ? count : NULL;
}

/* With ACLs, a schedule runs with its creator's permissions, but a Kafka record names no
 * creator. */
static bool needs_creator(const struct jetstream_stream *stream)
{
    return stream->config->allow_schedules && broker_authorizer_is_enabled(stream->js->core);
}

static enum err admit_record(struct totals *totals, const struct record *record, struct diag *diag)
{
    struct jetstream_stream *stream = totals->stream;
    struct jetstream_parts parts;
    enum err err =
        jetstream_record_read(&stream->place, false, record, &stream->js->scratch, &parts);
    if (err)
        return err;
    int64_t max_size = stream->config->max_msg_size;
    if (max_size >= 0 && parts.header.size + parts.payload.size > (uint64_t)max_size) {
        diag_set(diag, "a record exceeds the stream's max_msg_size of %lld bytes",
                 (long long)max_size);
        return ERR_TOO_LARGE;
    }
    struct jetstream_publish_headers headers;
    jetstream_publish_headers_read(parts.header, &headers);
    if (headers.has_schedule && needs_creator(stream)) {
        diag_set(diag, "with ACLs enabled, only NATS clients can create schedules");
        return ERR_INVALID;
    }
    if (stream->config->discard != JETSTREAM_DISCARD_NEW)
        return ERR_OK;
    uint64_t *count = count_of(totals, parts.subject);
    if (!count)
        return ERR_NO_MEMORY;
    uint32_t size =
        jetstream_stream_size(stream, parts.subject.size, parts.header.size, parts.payload.size);
    totals->staged.of_subject = *count;
    const char *why = jetstream_limits_refuse(stream, parts.subject, size, false, &totals->staged);
    if (why) {
        diag_set(diag, "%s", why);
        return ERR_INVALID;
    }
    (*count)++;
    totals->staged.messages++;
    totals->staged.bytes += size;
    return ERR_OK;
}

static enum err admit_records(struct jetstream_stream *stream, struct broker_append *append)
{
    struct store_chunk chunk = {.bytes = append->store.batch, .size = append->store.batch.size};
    struct broker_read read = {.store = {.chunks = &chunk, .chunk_count = 1, .size = chunk.size}};
    struct totals totals = {.stream = stream};
    struct jetstream_record_iter iter;
    struct record record;
    enum err err = jetstream_record_iter_start(&iter, &read);
    if (err)
        return err;
    map_init(&totals.subjects, 0);
    arena_init(&totals.arena, 0);
    while (!err && !(err = jetstream_record_iter_next(&iter, &record)))
        err = admit_record(&totals, &record, &append->call.diag);
    map_deinit(&totals.subjects);
    arena_deinit(&totals.arena);
    jetstream_record_iter_end(&iter);
    return err == ERR_NOT_FOUND ? ERR_OK : err;
}

/* No callback reports a batch that the log rejects, so the task of publishes ends its claim. */
static bool claim(struct jetstream_stream *stream, uint64_t size)
{
    bool has_room = jetstream_account_claim(stream, size, size) == JETSTREAM_ERROR_NONE;
    if (stream->claimed > 0)
        core_task_post(stream->js->core, &stream->publishing->task);
    return has_room;
}

enum err jetstream_produce_check(struct jetstream_stream *stream, struct broker_append *append)
{
    const struct jetstream_stream_config *config = stream->config;
    struct diag *diag = &append->call.diag;
    const char *why = NULL;
    /* A queued batch was checked against the messages that the stream has now. */
    if (stream->stage != JETSTREAM_STAGE_OPEN || stream->publishing->queued ||
        (jetstream_prune_is_busy(stream) && jetstream_limits_may_refuse(config)))
        return ERR_BUSY;
    if (jetstream_stream_is_held(stream, JETSTREAM_HOLD_APPENDS) ||
        (stream->store->admits_conditional && jetstream_limits_may_refuse(config) &&
         !stream->store->admits_conditional(stream)))
        return ERR_BUSY;
    if (append->store.header.attributes & BATCH_CONTROL)
        /* A transaction marker is accepted: the transaction's records were rejected or predate the
         * stream. */
        return ERR_OK;
    if (append->store.header.attributes & BATCH_TRANSACTIONAL)
        why = "a JetStream stream does not support transactions";
    else if (config->mirror_count > 0)
        why = "the stream is a mirror and accepts messages only from its origin stream";
    else if (config->sealed)
        why = "the stream is sealed";
    else if (config->allow_counter)
        why = "the stream is a counter stream and accepts only increments from NATS clients";
    else if (!claim(stream, append->store.batch.size))
        why = "the account's storage limit is exceeded";
    if (why) {
        diag_set(diag, "%s", why);
        return ERR_INVALID;
    }
    if (!budget_admits_write(stream->js->budget))
        /* Memory is checked now, because the index cannot reject records after the append. */
        return ERR_NO_MEMORY;
    bool checks_records = config->max_msg_size >= 0 || config->discard == JETSTREAM_DISCARD_NEW ||
                          needs_creator(stream);
    return checks_records ? admit_records(stream, append) : ERR_OK;
}
