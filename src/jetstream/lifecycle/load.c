// Reads a stream's log in chunks to build its index.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/lifecycle/load.h"

#include <stdlib.h>

#include "broker/loss.h"
#include "jetstream/checkpoint/checkpoint.h"
#include "jetstream/index/lost.h"
#include "jetstream/lifecycle/lifecycle.h"
#include "jetstream/stream/drain.h"
#include "jetstream/stream/record_iter.h"
#include "jetstream/stream/stream.h"
#include "lib/base/shrinkable.h"

#define LOAD_READ_SIZE SHRINKABLE("jetstream/lifecycle: read of a load", (size_t)1 << 20, 256)
#define LOAD_READ_MIN  ((size_t)64 << 10)
#define LOAD_SHARES    1024 /* a replica's read takes one such part of the free memory */
#define LOAD_RETRY_NS  UINT64_C(100000000)

struct jetstream_load {
    struct jetstream_stream *stream; /* a reference */
    struct broker_read read;
    struct jetstream_record_iter iter;
    struct core_task task;
    struct core_timer timer;
    uint64_t first_seq; /* the index already has the messages before this one */
    struct broker_span
        damage; /* passed since the last record; it has no entries in the index yet */
    struct jetstream_load_options options;
    bool is_stopped;
};

static void load_read(struct jetstream_load *load);

/* Indexes the damaged messages whose loss is not accepted. They get a time that is not before their
 * own, so that they do not expire early. */
static enum err damage_add(struct jetstream_load *load, int64_t time_ms)
{
    struct jetstream_stream *stream = load->stream;
    struct broker_loss loss = {stream->topic->id,
                               0,
                               {MAX(load->damage.first, (int64_t)stream->next_seq - 1),
                                MIN(load->damage.next, load->options.end)}};
    load->damage.next = 0;
    if (loss.span.first >= loss.span.next)
        return ERR_OK;
    int64_t first = broker_loss_skip_end(stream->js->core, &loss);
    stream->next_seq = (uint64_t)loss.span.next + 1;
    return jetstream_lost_add(stream->index, (uint64_t)first + 1, stream->next_seq, time_ms);
}

static enum err record_add(struct jetstream_load *load, const struct record *record)
{
    enum err err = load->damage.next > 0
                       ? damage_add(load, jetstream_record_iter_time_ms(&load->iter, record))
                       : ERR_OK;
    return err ? err : load->options.add(load->stream, &load->iter, record);
}

static void load_end(struct jetstream_load *load, enum err err)
{
    struct jetstream_stream *stream = load->stream;
    if (!err && !load->is_stopped)
        err = damage_add(load, core_wall_ms(stream->js->core));
    core_timer_cancel(stream->js->core, &load->timer);
    jetstream_record_iter_end(&load->iter);
    stream->lifecycle->load = NULL;
    if (!load->is_stopped)
        load->options.done(stream, err);
    free(load);
    jetstream_stream_unref(stream);
}

/* Indexes the records of a chunk until the turn's time is used up. */
static void load_take(struct core *core, struct core_task *task)
{
    struct jetstream_load *load = CONTAINER_OF(task, struct jetstream_load, task);
    struct jetstream_record_iter *iter = &load->iter;
    struct jetstream_stream *stream = load->stream;
    struct record record;
    enum err err = ERR_OK;
    for (unsigned i = 1; !load->is_stopped; i++) {
        err = jetstream_record_iter_next(iter, &record);
        if (err == ERR_CORRUPT) {
            log_error(core_logger(core), "jetstream",
                      "cannot read damaged messages stream=%.*s from=%lld to=%lld",
                      (int)stream->config->name.size, (const char *)stream->config->name.data,
                      (long long)iter->header.base_offset + 1,
                      (long long)batch_last_offset(&iter->header) + 1);
            continue;
        }
        if (!err && jetstream_record_iter_offset(iter, &record) >= load->options.end)
            err = ERR_NOT_FOUND;
        if (!err && jetstream_record_iter_offset(iter, &record) < load->read.offset)
            continue; /* the batch begins before the log's start */
        if (!err && (uint64_t)jetstream_record_iter_offset(iter, &record) + 1 < load->first_seq)
            err = jetstream_checkpoint_verify_record(stream, iter, &record);
        else if (!err)
            err = record_add(load, &record);
        if (err)
            break;
        if (i % 64 == 0 && core_time_is_up(core)) {
            core_task_post_long(core, task);
            return;
        }
    }
    int64_t next = load->read.store.offset_next;
    jetstream_record_iter_end(iter);
    broker_read_release(&load->read);
    load->read.offset = next;
    if (load->is_stopped || err != ERR_NOT_FOUND)
        load_end(load, err);
    else
        load_read(load);
}

static void load_done(struct broker_call *call)
{
    struct jetstream_load *load = CONTAINER_OF(call, struct jetstream_load, read.call);
    struct jetstream *js = load->stream->js;
    struct core *core = js->core;
    struct broker_read *read = &load->read;
    enum err err = call->err;
    bool is_end = !err && read->store.size == 0 && read->store.offset_next <= read->offset;
    /* the log has more records, but they are not durable yet */
    bool is_early =
        is_end && (read->offset < load->stream->hook_set.next || load->options.end < INT64_MAX);
    if (load->is_stopped) {
        broker_read_release(read);
        load_end(load, ERR_CANCELLED);
    } else if (err == ERR_OUT_OF_RANGE && read->offset < read->log_start) {
        read->offset = read->log_start;
        load_read(load);
    } else if (err == ERR_CORRUPT && read->store.offset_next > read->offset) {
        load->damage.first = load->damage.next > 0 ? load->damage.first : read->offset;
        load->damage.next = read->offset = read->store.offset_next;
        load_read(load);
    } else if (err == ERR_BUSY || err == ERR_NO_MEMORY || is_early) {
        core_timer_set(core, &load->timer, core_now_ns(core) + LOAD_RETRY_NS);
    } else if (err || is_end) {
        load_end(load, err);
    } else if (jetstream_record_iter_start(&load->iter, read) != ERR_OK) {
        broker_read_release(read);
        core_timer_set(core, &load->timer, core_now_ns(core) + LOAD_RETRY_NS);
    } else {
        core_task_post_long(core, &load->task);
    }
    jetstream_drain_release(js);
}

size_t jetstream_load_read_share(const struct jetstream_stream *stream)
{
    const struct budget *budget = stream->js->budget;
    size_t limit = budget->size_max - budget->spare_size, used = budget_used(budget);
    size_t share = (limit - MIN(used, limit)) / LOAD_SHARES;
    return MIN(MAX(share, LOAD_READ_MIN), LOAD_READ_SIZE);
}

static void load_read(struct jetstream_load *load)
{
    struct jetstream_stream *stream = load->stream;
    struct broker_partition *partition = jetstream_stream_partition(stream);
    if (!partition || load->read.offset >= load->options.end) {
        load_end(load, partition ? ERR_OK : ERR_MOVED);
        return;
    }
    /* A read that began during the drain could outlive the broker. The close ends this wait. */
    if (stream->js->is_draining) {
        struct core *core = stream->js->core;
        core_timer_set(core, &load->timer, core_now_ns(core) + LOAD_RETRY_NS);
        return;
    }
    jetstream_drain_hold(stream->js);
    load->read = (struct broker_read){
        .call.done = load_done,
        .offset = load->read.offset,
        .epoch = BROKER_EPOCH_ANY,
        .size_max =
            load->options.is_concurrent ? jetstream_load_read_share(stream) : LOAD_READ_SIZE,
        .want_one = true,
        .want_memory = true,
        .read_committed = true,
    };
    broker_read_own(stream->js->core, partition, &load->read);
}

static void load_again(struct core *core, struct core_timer *timer)
{
    load_read(CONTAINER_OF(timer, struct jetstream_load, timer));
}

void jetstream_load_start(struct jetstream_stream *stream,
                          const struct jetstream_load_options *options)
{
    struct jetstream_load *load = calloc(1, sizeof(*load));
    if (!load) {
        options->done(stream, ERR_NO_MEMORY);
        return;
    }
    load->stream = jetstream_stream_ref(stream);
    load->read.offset = options->from;
    load->options = *options;
    load->first_seq = stream->next_seq;
    core_task_init(&load->task, load_take);
    core_timer_init(&load->timer, load_again);
    stream->lifecycle->load = load;
    load_read(load);
}

void jetstream_load_stop(struct jetstream_stream *stream)
{
    struct jetstream_load *load = stream->lifecycle->load;
    if (!load)
        return;
    load->is_stopped = true;
    if (core_timer_is_set(&load->timer))
        load_end(load, ERR_CANCELLED);
}
