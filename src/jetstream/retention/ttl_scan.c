// Reads the messages that a stream copied before it allowed message TTLs, and registers their TTLs.
// SPDX-License-Identifier: Apache-2.0
//
// The index does not know the headers of these messages. The search stores no progress, so every
// start and every new leader repeats it for as long as the stream has such messages.
#include "jetstream/retention/ttl_scan.h"

#include "jetstream/config/publish_headers.h"
#include "jetstream/retention/expiry.h"
#include "jetstream/retention/limits.h"
#include "jetstream/stream/read.h"

#define CLOCK_CHECK_EVERY 64                   /* messages between clock checks */
#define RETRY_NS          UINT64_C(1000000000) /* after a failed read or allocation */

static bool is_due(const struct jetstream_stream *stream)
{
    const struct jetstream_stream_config *config = stream->config;
    return stream->stage == JETSTREAM_STAGE_OPEN && config->allow_ttl &&
           config->mirror_count + config->source_count > 0 &&
           stream->limits->ttl_scan.seq < config->ttl_after_seq;
}

static enum err apply(struct jetstream_stream *stream, uint64_t seq,
                      const struct jetstream_read_result *found)
{
    struct jetstream_publish_headers headers;
    jetstream_publish_headers_read(found->parts.header, &headers);
    /* The header of a Kafka producer's record was never accepted by a stream. */
    if (stream->config->mirror_count == 0 && !headers.has_source)
        return ERR_OK;
    return jetstream_expiry_add(stream, seq, found->time_ms, &headers);
}

static void run(struct core *core, struct core_task *task)
{
    struct jetstream_stream *stream =
        CONTAINER_OF(task, struct jetstream_limits, ttl_scan.task)->stream;
    struct jetstream_ttl_scan *scan = &stream->limits->ttl_scan;
    list_remove(&scan->wait.node);
    for (unsigned i = 1; is_due(stream); i++) {
        struct jetstream_read_result found;
        uint64_t seq = jetstream_index_next(stream->index, scan->seq + 1);
        if (seq == 0 || seq > stream->config->ttl_after_seq) {
            scan->seq = stream->config->ttl_after_seq;
            break;
        }
        enum err err = jetstream_read_get(stream, seq, true, &scan->wait, &found);
        if (!err)
            err = apply(stream, seq, &found);
        if (err == ERR_NO_MEMORY)
            core_timer_set(core, &scan->retry, core_now_ns(core) + RETRY_NS);
        if (err && err != ERR_NOT_FOUND && err != ERR_CORRUPT) /* a damaged message stays */
            break;
        scan->seq = seq;
        if (i % CLOCK_CHECK_EVERY == 0 && core_time_is_up(core)) {
            core_task_post_long(core, task);
            break;
        }
    }
    jetstream_expiry_apply(stream);
}

void jetstream_ttl_scan_start(struct jetstream_stream *stream)
{
    if (is_due(stream))
        core_task_post(stream->js->core, &stream->limits->ttl_scan.task);
}

static void message_ready(struct jetstream_wait *wait)
{
    jetstream_ttl_scan_start(CONTAINER_OF(wait, struct jetstream_limits, ttl_scan.wait)->stream);
}

static void retry_run(struct core *core, struct core_timer *timer)
{
    jetstream_ttl_scan_start(CONTAINER_OF(timer, struct jetstream_limits, ttl_scan.retry)->stream);
}

void jetstream_ttl_scan_init(struct jetstream_stream *stream)
{
    struct jetstream_ttl_scan *scan = &stream->limits->ttl_scan;
    core_task_init(&scan->task, run);
    core_timer_init(&scan->retry, retry_run);
    scan->wait.ready = message_ready;
    list_init(&scan->wait.node);
}

void jetstream_ttl_scan_stop(struct jetstream_stream *stream)
{
    core_task_cancel(&stream->limits->ttl_scan.task);
    core_timer_cancel(stream->js->core, &stream->limits->ttl_scan.retry);
    list_remove(&stream->limits->ttl_scan.wait.node);
}
