// Stores the records of local streams in the topic __jetstream, and loads them at startup.
// SPDX-License-Identifier: Apache-2.0
//
// Key: version u8 (1), topic id of the stream (16), name of the record. state_store.h describes the
// value.
#include "jetstream/local/state_topic.h"

#include <stdlib.h>

#include "broker/hook_sync.h"
#include "jetstream/delivery/dispatcher.h"
#include "jetstream/delivery/dispatcher_record.h"
#include "jetstream/lifecycle/lifecycle.h"
#include "jetstream/retention/limits.h"
#include "jetstream/stream/account.h"
#include "jetstream/stream/drain.h"
#include "jetstream/stream/state_store.h"
#include "jetstream/stream/stream.h"

#define TOPIC          "__jetstream"
#define KEY_VERSION    1
#define KEY_SIZE_MIN   (1 + 16)
#define WRITE_DELAY_NS UINT64_C(100000000)
#define SEGMENT_BYTES  "67108864"

/* A pending write of one record. */
struct jetstream_state_write {
    struct broker_call call;
    struct broker_append append;
    struct store_sync sync;
    struct jetstream *js;
    struct jetstream_dispatcher *dispatcher; /* NULL if it was closed, or for a deletion */
    struct text key;
    struct text value;
    bool is_erased;
    bool erases_changes; /* the consumer's second record, once this one is durable */
    bool is_durable;
    uint64_t version;
    uint64_t needed_seq; /* the consumer's state depends on the messages up to this one */
    struct list waits;   /* struct write_wait */
};

/* A callback that waits for the state to be durable. */
struct write_wait {
    struct list node;
    jetstream_state_done_fn done;
    void *arg;
};

static void write_start(struct jetstream_dispatcher *dispatcher);
static void write_serve(struct core *core, struct broker_call *call);

/* --- writing ---------------------------------------------------------------------------------- */

static void waits_end(struct list *waits, enum err err)
{
    struct list *node;
    while ((node = list_pop_front(waits))) {
        struct write_wait *wait = LIST_ENTRY(node, struct write_wait, node);
        wait->done(wait->arg, err);
        free(wait);
    }
}

static void write_free(struct jetstream_state_write *write)
{
    text_deinit(&write->key);
    text_deinit(&write->value);
    free(write);
}

static void write_done(struct broker_call *call)
{
    struct jetstream_state_write *write = CONTAINER_OF(call, struct jetstream_state_write, call);
    struct jetstream_dispatcher *dispatcher = write->dispatcher;
    struct jetstream *js = write->js;
    enum err err = write->is_durable ? ERR_OK : call->err;
    if (err)
        log_warn(core_logger(js->core), "jetstream",
                 "cannot store the state of a consumer error=%s", err_name(err));
    if (dispatcher) {
        dispatcher->write = NULL;
        dispatcher->has_changes |= write->erases_changes;
        if (err)
            jetstream_consumer_untrack(dispatcher->consumer);
        else
            dispatcher->version_stored = write->version;
    }
    waits_end(&write->waits, err);
    write_free(write);
    bool is_last_chance = js->is_draining && !err;
    if (dispatcher && (!list_empty(&dispatcher->acked) ||
                       (is_last_chance && jetstream_dispatcher_record_is_outdated(dispatcher))))
        write_start(dispatcher);
    else if (dispatcher)
        jetstream_state_topic_schedule(dispatcher);
    jetstream_drain_release(js);
}

static void key_to_changes(struct text *key)
{
    struct text changed = {0};
    if (key->failed)
        return;
    text_add(&changed, slice_make(key->data, KEY_SIZE_MIN));
    jetstream_state_store_changes_name(
        slice_make(key->data + KEY_SIZE_MIN, key->size - KEY_SIZE_MIN), &changed);
    text_deinit(key);
    *key = changed;
}

/* Obsolete changes do no harm if their erasure fails, because they have another tag. */
static void write_appended(struct broker_call *call)
{
    struct jetstream_state_write *write =
        CONTAINER_OF(call, struct jetstream_state_write, append.call);
    buf_unref(write->append.batch.buf);
    write->is_durable |= !call->err;
    bool continues = write->is_durable && write->erases_changes;
    if (continues) {
        write->erases_changes = false;
        write->is_erased = true;
        key_to_changes(&write->key);
    }
    if (continues && !write->key.failed)
        write_serve(write->js->counted->core, &write->call);
    else
        broker_call_finish(write->js->counted->core, &write->call, call->err);
}

static void write_serve(struct core *core, struct broker_call *call)
{
    struct jetstream_state_write *write = CONTAINER_OF(call, struct jetstream_state_write, call);
    struct statelog *log = &write->js->counted->log;
    struct statelog_partition *partition;
    if (statelog_enter(log, call, text_slice(&write->key), true, &partition) == STATELOG_WAIT)
        return;
    struct build_record record = {
        .timestamp_ms = core_wall_ms(core),
        .key = text_slice(&write->key),
        .value = write->is_erased ? SLICE_NULL : text_slice(&write->value),
    };
    write->append = (struct broker_append){.call.done = write_appended};
    statelog_append(log, partition->index, &record, &write->append);
}

static void add_key(const struct jetstream_stream *stream, struct slice name, struct text *out)
{
    uint8_t version = KEY_VERSION;
    text_add(out, slice_make(&version, 1));
    text_add(out, slice_make(stream->topic->id.bytes, sizeof(stream->topic->id.bytes)));
    text_add(out, name);
}

/* Returns NULL if out of memory. */
static struct jetstream_state_write *write_new_named(const struct jetstream_stream *stream,
                                                     struct slice name)
{
    struct jetstream_state_write *write = calloc(1, sizeof(*write));
    if (!write)
        return NULL;
    write->js = stream->js;
    list_init(&write->waits);
    text_init(&write->key);
    text_init(&write->value);
    add_key(stream, name, &write->key);
    return write;
}

static struct jetstream_state_write *write_new(const struct jetstream_dispatcher *dispatcher)
{
    return write_new_named(dispatcher->stream, dispatcher->name);
}

static void write_forward(struct store_sync *sync, enum err err)
{
    struct jetstream_state_write *write = CONTAINER_OF(sync, struct jetstream_state_write, sync);
    if (write->key.failed || write->value.failed)
        err = ERR_NO_MEMORY;
    if (err)
        broker_call_fail(write->js->core, &write->call, err);
    else
        broker_call_to_owner(write->js->core, &write->call, write_serve);
}

static void write_begin(struct jetstream_state_write *write)
{
    jetstream_drain_hold(write->js);
    write->call.done = write_done;
}

/* The record follows the messages up to seq onto the disk (invariant 19). If a crash lost them and
 * kept the record, new messages would get their sequences, and would count as already handled. */
static void write_send(const struct jetstream_stream *stream, struct jetstream_state_write *write,
                       uint64_t seq)
{
    write_begin(write);
    write->sync = (struct store_sync){.end = (int64_t)seq, .done = write_forward};
    enum err err = stream->lifecycle->has_hook
                       ? broker_hook_sync(broker_partition_at(stream->topic, 0), &write->sync)
                       : ERR_OK;
    if (err != ERR_AGAIN)
        write_forward(&write->sync, err);
}

/* Whether a failed write has lost any message up to seq. A sync would not wait for those. */
static bool has_lost(const struct jetstream_stream *stream, uint64_t seq)
{
    return stream->lifecycle->has_hook &&
           (uint64_t)broker_hook_end(broker_partition_at(stream->topic, 0)) < seq;
}

/* The record of a consumer that was closed meanwhile could overwrite a later one. */
static void removals_are_stored(void *arg, enum err err)
{
    struct jetstream_state_write *write = arg;
    struct jetstream *js = write->js;
    if (!err && (!write->dispatcher || has_lost(write->dispatcher->stream, write->needed_seq)))
        err = ERR_CANCELLED;
    if (err) {
        write_begin(write);
        write_forward(&write->sync, err);
    } else {
        write_send(write->dispatcher->stream, write, write->needed_seq);
    }
    jetstream_drain_release(js);
}

/* The record follows the causes of the removals that its consumer has passed: invariant 21. */
static void write_after_removals(struct jetstream_state_write *write)
{
    struct jetstream_stream *stream = write->dispatcher->stream;
    const struct jetstream_consumer *consumer = write->dispatcher->consumer;
    struct jetstream_undo_mark needed = jetstream_undo_needed(consumer);
    uint64_t next_seq = MIN(jetstream_consumer_next_seq(consumer), stream->next_seq);
    write->needed_seq = MAX(needed.seq, next_seq - 1);
    jetstream_drain_hold(write->js);
    if (needed.request <= stream->limits->undoable.stored.request)
        removals_are_stored(write, ERR_OK);
    else if (stream->stage == JETSTREAM_STAGE_OPEN)
        jetstream_limits_flush(stream, removals_are_stored, write);
    else
        removals_are_stored(write, ERR_CANCELLED);
}

/* Writes the current state, for all callbacks that are waiting. */
static void write_start(struct jetstream_dispatcher *dispatcher)
{
    CHECK(!dispatcher->write); /* invariant 3: an older state cannot overwrite a newer one */
    struct jetstream_state_write *write = write_new(dispatcher);
    core_timer_cancel(dispatcher->stream->js->core, &dispatcher->write_timer);
    if (!write) {
        waits_end(&dispatcher->acked, ERR_NO_MEMORY);
        return;
    }
    write->dispatcher = dispatcher;
    (void)jetstream_dispatcher_now_ns(dispatcher); /* its times must match that of the record */
    write->version = jetstream_consumer_version(dispatcher->consumer);
    enum jetstream_capture capture =
        jetstream_dispatcher_record_capture(dispatcher, false, &write->value);
    write->erases_changes = capture == JETSTREAM_CAPTURE_MERGED;
    if (capture == JETSTREAM_CAPTURE_CHANGES)
        key_to_changes(&write->key);
    list_splice_back(&write->waits, &dispatcher->acked);
    dispatcher->write = write;
    write_after_removals(write);
}

static void write_now(struct core *core, struct core_task *task)
{
    struct jetstream_dispatcher *dispatcher =
        CONTAINER_OF(task, struct jetstream_dispatcher, write_task);
    if (!dispatcher->write && !list_empty(&dispatcher->acked))
        write_start(dispatcher);
}

void jetstream_state_topic_write(struct jetstream_dispatcher *dispatcher,
                                 jetstream_state_done_fn done, void *arg)
{
    struct write_wait *wait = malloc(sizeof(*wait));
    struct core *core = dispatcher->stream->js->core;
    if (!wait) {
        done(arg, ERR_NO_MEMORY);
        return;
    }
    *wait = (struct write_wait){.done = done, .arg = arg};
    list_push_back(&dispatcher->acked, &wait->node);
    core_task_post_end(core, &dispatcher->write_task, 0); /* one write per turn */
}

static void write_timer(struct core *core, struct core_timer *timer)
{
    struct jetstream_dispatcher *dispatcher =
        CONTAINER_OF(timer, struct jetstream_dispatcher, write_timer);
    if (!dispatcher->write)
        write_start(dispatcher);
}

void jetstream_state_topic_schedule(struct jetstream_dispatcher *dispatcher)
{
    struct core *core = dispatcher->stream->js->core;
    jetstream_undo_trim(dispatcher->consumer);
    if (dispatcher->write || core_timer_is_set(&dispatcher->write_timer) ||
        !jetstream_dispatcher_record_is_outdated(dispatcher))
        return;
    core_timer_set(core, &dispatcher->write_timer, core_now_ns(core) + WRITE_DELAY_NS);
}

void jetstream_state_topic_erase(struct jetstream_dispatcher *dispatcher)
{
    struct jetstream_state_write *write =
        jetstream_dispatcher_record_persists(dispatcher) ? write_new(dispatcher) : NULL;
    if (!write)
        return;
    write->is_erased = true;
    write->erases_changes = dispatcher->has_changes;
    list_splice_back(&write->waits, &dispatcher->acked);
    /* A loaded record of this name, which could not be restored, is forgotten too. */
    if (jetstream_state_store_has(dispatcher->stream, dispatcher->name))
        (void)!jetstream_state_store_remember(dispatcher->stream, dispatcher->name, SLICE_NULL, 0);
    write_send(dispatcher->stream, write, 0);
}

void jetstream_state_topic_init(struct jetstream_dispatcher *dispatcher)
{
    jetstream_undo_attach(dispatcher->consumer, &dispatcher->stream->limits->undoable);
    list_init(&dispatcher->acked);
    core_task_init(&dispatcher->write_task, write_now);
    core_timer_init(&dispatcher->write_timer, write_timer);
}

void jetstream_state_topic_deinit(struct jetstream_dispatcher *dispatcher)
{
    core_task_cancel(&dispatcher->write_task);
    core_timer_cancel(dispatcher->stream->js->core, &dispatcher->write_timer);
    waits_end(&dispatcher->acked, ERR_CANCELLED);
    if (dispatcher->write)
        dispatcher->write->dispatcher = NULL;
}

void jetstream_state_topic_put(struct jetstream_stream *stream,
                               const struct jetstream_state_record *record,
                               jetstream_state_done_fn done, void *arg)
{
    struct jetstream *js = stream->js;
    struct jetstream_state_write *write = write_new_named(stream, record->name);
    struct write_wait *wait = malloc(sizeof(*wait));
    if (!write || !wait) {
        if (write)
            write_free(write);
        free(wait);
        done(arg, ERR_NO_MEMORY);
        return;
    }
    *wait = (struct write_wait){.done = done, .arg = arg};
    list_push_back(&write->waits, &wait->node);
    write->is_erased = !record->config.data || record->is_transient;
    jetstream_state_store_encode_head(jetstream_state_now_ns(js), record->config, &write->value);
    text_add(&write->value, record->state);
    if (record->is_for_opening && !write->value.failed && !write->key.failed &&
        jetstream_state_store_remember(stream, record->name, text_slice(&write->value), 0))
        write->value.failed = true;
    write_send(stream, write, write->is_erased ? 0 : stream->durable_seq);
}

/* --- reading ---------------------------------------------------------------------------------- */

static struct jetstream *js_of(const struct statelog *log)
{
    return CONTAINER_OF((struct statelog *)log, struct jetstream, log);
}

static enum err load_record(struct statelog_partition *partition, const struct batch_header *header,
                            const struct record *record)
{
    struct jetstream *js = js_of(partition->statelog);
    if (js->is_ready || header->attributes & BATCH_CONTROL)
        return ERR_OK; /* written by this run */
    struct slice key = record->key;
    if (key.size <= KEY_SIZE_MIN || key.data[0] != KEY_VERSION)
        return ERR_CORRUPT;
    struct slice name = slice_make(key.data + KEY_SIZE_MIN, key.size - KEY_SIZE_MIN);
    return jetstream_state_store_remember_for(js, key.data + 1, name, record->value,
                                              header->max_timestamp_ms);
}

static void partition_init(struct statelog_partition *partition)
{
}

static void partition_loaded(struct statelog_partition *partition, enum err err)
{
    js_of(partition->statelog)->damage = partition->damage;
}

static void all_loaded(struct statelog *log, enum err err)
{
    js_of(log)->upcalls->state_loaded(js_of(log), err);
}

static const struct statelog_ops log_ops = {
    .topic = TOPIC,
    .what = "state of JetStream consumers",
    .segment_bytes = SEGMENT_BYTES,
    .partition_size = sizeof(struct statelog_partition),
    .init = partition_init,
    .record = load_record,
    .loaded = partition_loaded,
    .loaded_all = all_loaded,
};

void jetstream_state_topic_open(struct jetstream *js)
{
    jetstream_state_store_init(js);
    statelog_init(&js->log, &log_ops, js->core, 1);
}

void jetstream_state_topic_load(struct jetstream *js)
{
    statelog_load_all(&js->log);
}

/* --- shutdown --------------------------------------------------------------------------------- */

/* Also flushes removals: if the next run has higher limits, removed messages must not reappear. */
static void drain_stream(struct jetstream_stream *stream)
{
    struct jetstream_dispatcher *dispatcher = jetstream_dispatcher_after(stream, SLICE_NULL);
    if (stream->stage == JETSTREAM_STAGE_OPEN && core_timer_is_set(&stream->limits->deletes.timer))
        jetstream_limits_flush(stream, NULL, NULL);
    for (; dispatcher; dispatcher = jetstream_dispatcher_after(stream, dispatcher->name))
        if (!dispatcher->write && jetstream_dispatcher_record_is_outdated(dispatcher))
            write_start(dispatcher);
}

void jetstream_state_topic_drain(struct jetstream *js)
{
    struct jetstream_account *account = jetstream_account_after(js, NULL);
    for (; account; account = jetstream_account_after(js, account)) {
        struct jetstream_stream *stream = jetstream_stream_after(account, SLICE_NULL);
        for (; stream; stream = jetstream_stream_after(account, stream->name))
            drain_stream(stream);
    }
}

void jetstream_state_topic_close(struct jetstream *js)
{
    jetstream_state_store_deinit(js);
    statelog_deinit(&js->log);
}
