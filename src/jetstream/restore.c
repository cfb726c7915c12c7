// Receives a backup from a client in chunks, and restores a stream from it.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/restore.h"

#include <stdio.h>
#include <stdlib.h>

#include "jetstream/api.h"
#include "jetstream/gocompat/json_read.h"
#include "jetstream/join.h"
#include "jetstream/lifecycle/lifecycle.h"
#include "jetstream/meta/home.h"
#include "jetstream/replica/replica_state.h"
#include "jetstream/restore_mark.h"
#include "jetstream/restore_state.h"
#include "jetstream/retention/retention_scan.h"
#include "jetstream/state.h"
#include "jetstream/stream/advisory.h"
#include "jetstream/stream/creator.h"
#include "jetstream/stream/drain.h"
#include "jetstream/stream/gap_batch.h"
#include "jetstream/stream/state_store.h"
#include "jetstream/stream/stream.h"

#define BATCH_MAX   ((size_t)80 << 20)
#define WAITING_MAX ((size_t)256 << 20) /* bytes of queued chunks */

struct chunk {
    struct list node;
    struct buf *buf; /* a reference */
    struct slice bytes;
    struct bus_reply reply;
    bool is_added; /* passed to the decompressor */
};

static void step(struct jetstream_restore *restore);

/* --- cleanup and failure ---------------------------------------------------------------------- */

static void chunk_free(struct jetstream_restore *restore, struct chunk *chunk)
{
    restore->waiting -= chunk->bytes.size;
    list_remove(&chunk->node);
    buf_unref(chunk->buf);
    free(chunk);
}

static void consumer_free(struct restore_consumer *consumer)
{
    list_remove(&consumer->node);
    text_deinit(&consumer->name);
    text_deinit(&consumer->config);
    text_deinit(&consumer->state);
    free(consumer);
}

static void send_reply(struct jetstream_restore *restore, struct bus_reply reply,
                       const struct text *text)
{
    struct bus *bus = restore->js->bus;
    struct bus_outbound_message outbound = {.account = restore->account->number,
                                            .to = reply.subject,
                                            .payload = text_slice(text),
                                            .asker = reply.asker};
    if (reply.subject.data && !text->failed)
        (void)bus->ops->publish(bus, &outbound);
}

static void refuse(struct jetstream_restore *restore, struct bus_reply reply)
{
    struct jetstream_api_error api_error;
    struct text text;
    text_init(&text);
    jetstream_api_error_format(&api_error, JETSTREAM_ERROR_STREAM_RESTORE, "%s",
                               restore->description);
    struct json_writer *w = JSON_WRITER(&text, JSON_GO);
    json_object(w, NULL);
    json_text(w, "type", "io.nats.jetstream.api.v1.stream_create_response");
    jetstream_api_error_write(w, "error", &api_error);
    json_end(w);
    send_reply(restore, reply, &text);
    text_deinit(&text);
}

static void restore_free(struct jetstream_restore *restore)
{
    struct jetstream *js = restore->js;
    struct list *node;
    while ((node = list_first(&restore->chunks))) {
        struct chunk *chunk = LIST_ENTRY(node, struct chunk, node);
        if (restore->description[0])
            refuse(restore, chunk->reply);
        chunk_free(restore, chunk);
    }
    while ((node = list_first(&restore->consumers)))
        consumer_free(LIST_ENTRY(node, struct restore_consumer, node));
    if (restore->piece)
        jetstream_ask_answer(restore->piece, ERR_CANCELLED);
    jetstream_transfer_end(&restore->transfer, NULL);
    js->bus->ops->unsubscribe(js->bus, &restore->service);
    core_task_cancel(&restore->task);
    core_timer_cancel(js->core, &restore->timer);
    list_remove(&restore->node);
    text_deinit(&restore->subject);
    s2_deinit(&restore->s2);
    jetstream_backup_deinit(&restore->backup);
    jetstream_gap_batch_deinit(&restore->builder);
    free(restore->deleted);
    if (restore->stream)
        jetstream_stream_unref(restore->stream);
    free(restore);
}

struct deletion {
    struct broker_topic_delete delete;
    struct jetstream *js;
};

static void deleted(struct broker_call *call)
{
    struct deletion *deletion = CONTAINER_OF(call, struct deletion, delete.call);
    struct jetstream *js = deletion->js;
    free(deletion);
    jetstream_drain_release(js);
}

/* Deletes the partly restored stream; jetstream_restore_detach() follows. */
static void delete_stream(struct jetstream_restore *restore)
{
    struct deletion *deletion = calloc(1, sizeof(*deletion));
    if (!deletion)
        return; /* the next start deletes it */
    deletion->js = restore->js;
    deletion->delete =
        (struct broker_topic_delete){.call.done = deleted, .id = restore->stream->topic->id};
    jetstream_drain_hold(restore->js);
    broker_topic_delete(restore->js->core, &deletion->delete);
}

void jetstream_restore_fail(struct jetstream_restore *restore, const char *description)
{
    if (restore->is_over)
        return;
    restore->is_over = true;
    (void)snprintf(restore->description, sizeof(restore->description), "%s", description);
    log_warn(core_logger(restore->js->core), "jetstream", "restore failed stream=%.*s: %s",
             (int)restore->name.size, (const char *)restore->name.data, description);
    if (restore->js->role != JETSTREAM_ROLE_HOME) {
        delete_stream(restore);
        return;
    }
    if (restore->stream->replica->restore_seq > 0 && restore->stream->replica->writer.captured == 0)
        jetstream_home_abandon(restore->stream);
    core_task_post(restore->js->core, &restore->task); /* frees it */
}

static void timed_out(struct core *core, struct core_timer *timer)
{
    struct jetstream_restore *restore = CONTAINER_OF(timer, struct jetstream_restore, timer);
    jetstream_restore_fail(restore, restore->is_stored
                                        ? "the cluster has not confirmed the stream in time"
                                        : "timed out waiting for data from the client");
}

void jetstream_restore_detach(struct jetstream_stream *stream)
{
    struct jetstream *js = stream->js;
    list_for_each_safe (node, following, &jetstream_state_instance(js)->restores) {
        struct jetstream_restore *restore = LIST_ENTRY(node, struct jetstream_restore, node);
        if (restore->stream != stream)
            continue;
        if (js->role == JETSTREAM_ROLE_HOME && !restore->is_over)
            (void)snprintf(restore->description, sizeof(restore->description),
                           "the stream was deleted or has lost its leader");
        restore->is_over = true;
        if (restore->calls_in_flight == 0)
            restore_free(restore);
    }
}

bool jetstream_restore_call_ended(struct jetstream_restore *restore, enum err err, const char *what)
{
    struct jetstream *js = restore->js;
    restore->calls_in_flight--;
    if (err && !restore->is_over)
        jetstream_restore_fail(restore, what);
    bool is_running = !restore->is_over;
    if (!is_running && restore->calls_in_flight == 0 &&
        (!restore->stream || restore->stream->stage == JETSTREAM_STAGE_CLOSED))
        restore_free(restore);
    else if (!is_running && js->role == JETSTREAM_ROLE_HOME)
        core_task_post(js->core, &restore->task);
    jetstream_drain_release(js);
    return is_running;
}

void jetstream_restore_call_started(struct jetstream_restore *restore)
{
    restore->calls_in_flight++;
    jetstream_drain_hold(restore->js);
}

/* --- appending -------------------------------------------------------------------------------- */

static void appended(struct broker_call *call)
{
    struct jetstream_restore *restore = CONTAINER_OF(call, struct jetstream_restore, append.call);
    buf_unref(restore->append.batch.buf);
    if (jetstream_restore_call_ended(restore, call->err,
                                     call->diag.text[0] ? call->diag.text : err_text(call->err)))
        step(restore);
}

/* Appends one record batch whose first offset corresponds to seq. */
static enum err append(struct jetstream_restore *restore, struct slice bytes, uint64_t seq)
{
    struct core *core = restore->js->core;
    struct buf *buf = buf_pool_get(core_buffers(core), bytes.size);
    if (!buf)
        return ERR_NO_MEMORY;
    memcpy(buf->data, bytes.data, bytes.size);
    batch_stamp(buf->data, (int64_t)seq - 1, 0);
    restore->append = (struct broker_append){
        .call.done = appended,
        .batch = {buf, 0, (uint32_t)bytes.size},
        .origin = BROKER_ORIGIN_COPY,
        .wait_ns = JETSTREAM_RESTORE_TIMEOUT_NS,
    };
    jetstream_restore_call_started(restore);
    broker_append(core, restore->stream->topic, 0, &restore->append);
    return ERR_OK;
}

/* Appends the collected records. Returns ERR_NOT_FOUND if there are none. */
static enum err flush(struct jetstream_restore *restore)
{
    struct codec_output batch;
    if (restore->builder.build.header.record_count == 0)
        return ERR_NOT_FOUND;
    codec_output_init(&batch, BATCH_MAX);
    enum err err = jetstream_gap_batch_finish(&restore->builder, &batch);
    if (!err)
        err = append(restore, slice_make(batch.data, batch.size), restore->build_seq);
    codec_output_deinit(&batch);
    return err;
}

/* --- completion ------------------------------------------------------------------------------- */

void jetstream_restore_respond(struct jetstream_restore *restore)
{
    struct chunk *last = LIST_ENTRY(restore->chunks.next, struct chunk, node);
    struct text text;
    text_init(&text);
    text_add_text(&text, "$JS.API.STREAM.CREATE.");
    text_add(&text, restore->name);
    size_t subject_size = text.size;
    text_add(&text, last->reply.subject);
    struct buf *buf = text.failed ? NULL : buf_new(text.size);
    if (buf) {
        memcpy(buf->data, text.data, text.size);
        size_t head = subject_size + last->reply.subject.size;
        struct bus_message message = {
            .account = restore->account->number,
            .subject = slice_make(buf->data, subject_size),
            .reply = slice_make(buf->data + subject_size, last->reply.subject.size),
            .asker = last->reply.asker,
            .payload = {buf, (uint32_t)head, (uint32_t)(text.size - head)},
        };
        jetstream_api_restored(restore->account, &message);
        buf_unref(buf);
    }
    text_deinit(&text);
    restore_free(restore);
}

/* Opens the restored stream. A cluster stream is reported when it is ready on all nodes. */
static void complete(struct jetstream_restore *restore)
{
    struct jetstream_stream *stream = jetstream_stream_ref(restore->stream);
    stream->hook_set.next = (int64_t)MAX(restore->next_seq, restore->last_seq + 1) - 1;
    restore->is_stored = true;
    if (stream->replica) {
        stream->replica->restore_seq = 0;
    } else {
        jetstream_advisory_stream(stream, JETSTREAM_ADVISORY_CREATED);
        jetstream_restore_respond(restore);
    }
    jetstream_lifecycle_load(stream);
    jetstream_stream_unref(stream);
}

static void mark_erased(void *arg, enum err err)
{
    struct jetstream_restore *restore = arg;
    if (jetstream_restore_call_ended(restore, err, err_text(err)))
        complete(restore);
}

static void consumer_is_kept(void *arg, enum err err)
{
    struct jetstream_restore *restore = arg;
    restore->is_held = true;
    if (jetstream_restore_call_ended(restore, err,
                                     err_text(err))) /* it may be called inside the put */
        core_task_post(restore->js->core, &restore->task);
}

static void keep_consumer(struct jetstream_restore *restore, struct restore_consumer *consumer)
{
    struct jetstream_state_record record = {.name = text_slice(&consumer->name),
                                            .config = text_slice(&consumer->config),
                                            .state = text_slice(&consumer->state),
                                            .is_for_opening = true,
                                            .is_transient = consumer->is_transient};
    jetstream_restore_call_started(restore);
    jetstream_state_store_put(restore->stream, &record, consumer_is_kept, restore);
    consumer_free(consumer);
}

static void punched(struct broker_call *call)
{
    struct jetstream_restore *restore = CONTAINER_OF(call, struct jetstream_restore, punch.call);
    if (jetstream_restore_call_ended(restore, call->err, err_text(call->err)))
        step(restore);
}

/* Appends empty offsets up to the stream's original last sequence. */
static enum err pad(struct jetstream_restore *restore)
{
    struct codec_output empty;
    uint64_t count = MIN(restore->last_seq - restore->next_seq + 1, (uint64_t)INT32_MAX);
    struct batch_header header = {.last_offset_delta = (int32_t)count - 1};
    codec_output_init(&empty, BATCH_MAX);
    enum err err = build_empty(&header, &empty);
    if (!err)
        err = append(restore, slice_make(empty.data, empty.size), restore->next_seq);
    restore->next_seq += count;
    codec_output_deinit(&empty);
    return err;
}

/* Runs the next completion step after the client has sent the whole backup. */
static void finish(struct jetstream_restore *restore)
{
    struct core *core = restore->js->core;
    enum err err = restore->has_end ? flush(restore) : ERR_CORRUPT;
    if (err == ERR_NOT_FOUND && restore->next_seq <= restore->last_seq)
        err = pad(restore);
    if (err && err != ERR_NOT_FOUND)
        jetstream_restore_fail(restore,
                               restore->has_end ? err_text(err) : "unexpected end of the backup");
    if (err != ERR_NOT_FOUND)
        return;
    if (restore->deleted_count > 0) {
        restore->punch = (struct broker_punch){
            .call.done = punched, .offsets = restore->deleted, .count = restore->deleted_count};
        restore->deleted_count = 0;
        jetstream_restore_call_started(restore);
        broker_punch(core, broker_partition_at(restore->stream->topic, 0), &restore->punch);
    } else if (!list_empty(&restore->consumers)) {
        keep_consumer(restore, LIST_ENTRY(restore->consumers.next, struct restore_consumer, node));
    } else if (!restore->is_held &&
               restore->stream->config->retention == JETSTREAM_RETENTION_INTEREST) {
        jetstream_restore_call_started(restore);
        jetstream_retention_scan_hold(restore->stream, restore->next_seq - 1, consumer_is_kept,
                                      restore);
    } else {
        jetstream_restore_call_started(restore);
        jetstream_restore_mark_erase(restore->stream, mark_erased, restore);
    }
}

/* --- chunks ----------------------------------------------------------------------------------- */

/* Processes the items received so far. Returns ERR_AGAIN when none is left, or ERR_BUSY if a batch
 * is in flight. */
static enum err take_items(struct jetstream_restore *restore)
{
    struct jetstream_backup_item item;
    while (!restore->has_end) {
        struct jetstream_backup before = restore->backup;
        enum err err = jetstream_backup_next(&restore->backup, &item);
        if (err == ERR_AGAIN) {
            err = s2_next(&restore->s2, &restore->backup.bytes);
            if (err)
                return err;
            continue;
        }
        if (!err)
            err = jetstream_restore_item_add(restore, &item);
        if (err == ERR_BUSY) {
            restore->backup.at = before.at;
            restore->backup.block_left = before.block_left;
            /* Only a message causes ERR_BUSY, so only the position of a message needs to be
             * rewound. */
            restore->backup.block_skip = before.block_skip;
            err = flush(restore);
            return err ? err : ERR_BUSY;
        }
        if (err)
            return err;
    }
    return ERR_AGAIN;
}

/* Processes the chunks in order, and acknowledges each once the items it completes are
 * processed. */
static void step(struct jetstream_restore *restore)
{
    enum err err = ERR_OK;
    while (restore->calls_in_flight == 0 && !restore->is_over && !restore->is_stored) {
        struct list *node = list_first(&restore->chunks);
        struct chunk *chunk = node ? LIST_ENTRY(node, struct chunk, node) : NULL;
        err = take_items(restore);
        if (err != ERR_AGAIN || !chunk)
            break;
        if (chunk->is_added) {
            send_reply(restore, chunk->reply, &(struct text){0});
            chunk_free(restore, chunk);
            continue;
        }
        if (chunk->bytes.size == 0) {
            finish(restore);
            return;
        }
        err = s2_add(&restore->s2, restore->has_end ? SLICE_LITERAL("") : chunk->bytes);
        if (err)
            break;
        chunk->is_added = true;
    }
    if (err && err != ERR_AGAIN && err != ERR_BUSY)
        jetstream_restore_fail(restore, err == ERR_CORRUPT ? "the backup has unexpected data"
                                                           : err_text(err));
}

static void run(struct core *core, struct core_task *task)
{
    struct jetstream_restore *restore = CONTAINER_OF(task, struct jetstream_restore, task);
    if (!restore->is_over)
        step(restore);
    else if (restore->js->role == JETSTREAM_ROLE_HOME && restore->calls_in_flight == 0)
        restore_free(restore);
}

static bool receive(struct bus_service *service, struct bus_message *message)
{
    struct jetstream_restore *restore = CONTAINER_OF(service, struct jetstream_restore, service);
    struct core *core = restore->js->core;
    if (!jetstream_creator_may_transfer(restore->account, restore->asker, message))
        return false;
    struct chunk *chunk = restore->is_over ? NULL : malloc(sizeof(*chunk));
    if (!chunk)
        return false;
    struct slice payload = buf_range_slice(message->payload);
    *chunk = (struct chunk){
        .buf = buf_ref(message->payload.buf),
        .bytes =
            slice_make(payload.data + message->header_size, payload.size - message->header_size),
        .reply = {message->reply, message->asker},
    };
    list_push_back(&restore->chunks, &chunk->node);
    restore->waiting += chunk->bytes.size;
    restore->transfer.size_bytes += chunk->bytes.size;
    if (restore->waiting > WAITING_MAX) {
        jetstream_restore_fail(restore, "the client does not wait for acknowledgements");
        return true;
    }
    core_timer_set(core, &restore->timer, core_now_ns(core) + JETSTREAM_RESTORE_TIMEOUT_NS);
    core_task_post(core, &restore->task);
    return true;
}

/* --- starting a restore ----------------------------------------------------------------------- */

struct jetstream_restore *jetstream_restore_of(const struct jetstream_stream *stream)
{
    struct jetstream *js = stream->js;
    list_for_each (node, &jetstream_state_instance(js)->restores) {
        struct jetstream_restore *restore = LIST_ENTRY(node, struct jetstream_restore, node);
        if (stream->replica
                ? restore->stream == stream
                : restore->account == stream->account && slice_equal(restore->name, stream->name))
            return restore;
    }
    return NULL;
}

int64_t jetstream_restore_first_offset(const struct jetstream_stream *stream)
{
    const struct jetstream_restore *restore = jetstream_restore_of(stream);
    if (stream->replica)
        return (int64_t)MAX(stream->replica->restore_seq, UINT64_C(1)) - 1;
    return restore ? (int64_t)restore->first_seq - 1 : 0;
}

/* Sends the client the subject to upload to. */
static void begin(struct jetstream_restore *restore)
{
    enum err err = restore->mark_err;
    struct jetstream *js = restore->js;
    struct jetstream_request *request = restore->request;
    restore->request = NULL;
    request->restore = NULL;
    if (!err)
        err = js->bus->ops->subscribe(js->bus, text_slice(&restore->subject), &restore->service);
    if (!jetstream_restore_call_ended(restore, err, err_text(err))) {
        jetstream_api_refuse_with(request, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
        return;
    }
    core_timer_set(js->core, &restore->timer, core_now_ns(js->core) + JETSTREAM_RESTORE_TIMEOUT_NS);
    jetstream_transfer_begin(&restore->transfer, "restore", request, restore->name);
    jetstream_transfer_announce(&restore->transfer, SLICE_NULL);
    json_string(jetstream_api_begin(request), "deliver_subject", text_slice(&restore->subject));
    jetstream_api_send(request);
}

/* The mark may be written before the call that creates the topic returns. That call still needs the
 * request, so the restore begins only when both have finished. */
static void mark_written(void *arg, enum err err)
{
    struct jetstream_restore *restore = arg;
    restore->is_marked = true;
    restore->mark_err = err;
    if (restore->request->is_done)
        begin(restore);
}

void jetstream_restore_refused(struct jetstream_restore *restore)
{
    if (!restore->stream)
        restore_free(restore);
}

bool jetstream_restore_attach(struct jetstream_stream *stream)
{
    struct jetstream_restore *restore = jetstream_restore_of(stream);
    if (stream->replica)
        return jetstream_restore_cluster_attach(stream);
    if (!restore || restore->stream)
        return jetstream_restore_mark_hold(stream) || jetstream_join_hold(stream);
    restore->stream = jetstream_stream_ref(stream);
    jetstream_restore_call_started(restore);
    jetstream_restore_mark_put(stream, mark_written, restore);
    return true;
}

uint64_t jetstream_restore_state_seq(struct slice body, const char *name)
{
    return MIN(jetstream_json_number(jetstream_json_member(body, "state"), name),
               (uint64_t)INT64_MAX / 2);
}

struct jetstream_restore *jetstream_restore_new(struct jetstream_account *account,
                                                struct slice name, uint64_t first_seq)
{
    struct jetstream *js = account->js;
    struct jetstream_restore *restore = calloc(1, sizeof(*restore));
    if (!restore)
        return NULL;
    restore->js = js;
    restore->account = account;
    restore->first_seq = restore->next_seq = MAX(first_seq, UINT64_C(1));
    restore->service = (struct bus_service){.account = account->number,
                                            .receive = receive,
                                            .reach = js->role == JETSTREAM_ROLE_HOME || js->distant
                                                         ? BUS_REACH_CLUSTER
                                                         : BUS_REACH_NODE};
    text_add_text(&restore->subject, "$JS.SNAPSHOT.RESTORE.");
    size_t prefix = restore->subject.size;
    text_add(&restore->subject, name);
    text_add_format(&restore->subject, ".%016llx", (unsigned long long)core_random(js->core));
    core_task_init(&restore->task, run);
    core_timer_init(&restore->timer, timed_out);
    list_init(&restore->chunks);
    list_init(&restore->consumers);
    s2_init(&restore->s2);
    jetstream_backup_init(&restore->backup);
    jetstream_gap_batch_init(&restore->builder, BATCH_MAX);
    list_push_back(&jetstream_state_instance(js)->restores, &restore->node);
    if (!restore->subject.failed) {
        restore->name = slice_make((uint8_t *)restore->subject.data + prefix, name.size);
        return restore;
    }
    restore_free(restore);
    return NULL;
}

bool jetstream_restore_is_allowed(struct slice name, struct slice body,
                                  struct jetstream_api_error *api_error)
{
    static const char *const streams[][2] = {
        {"$MQTT_msgs", "queued messages"},
        {"$MQTT_out", "unfinished QoS 2 deliveries"},
        {"$MQTT_qos2in", "unreleased QoS 2 messages"},
        {"$MQTT_rmsgs", "retained messages"},
        {"$MQTT_sess", "sessions"},
    };
    unsigned long long count = jetstream_restore_state_seq(body, "messages");
    for (size_t i = 0; count > 0 && i < COUNT_OF(streams); i++) {
        if (!slice_equal_text(name, streams[i][0]))
            continue;
        jetstream_api_error_format(api_error, JETSTREAM_ERROR_STREAM_RESTORE,
                                   "Leat cannot import the MQTT state of nats-server, so the %s in "
                                   "%s (%llu) would be lost; see migrate-nats.md, and then remove "
                                   "the directories $MQTT_* from the backup",
                                   streams[i][1], streams[i][0], count);
        return false;
    }
    return true;
}

void jetstream_restore_handle(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_stream *stream = jetstream_stream_find(request->account, rest);
    if (request->is_done && stream) {
        if (request->restore && request->restore->is_marked)
            begin(request->restore);
        else
            /* The response follows once loading has called jetstream_restore_attach(). */
            jetstream_lifecycle_ensure_loading(stream);
        return;
    }
    struct slice config = jetstream_json_member(request->body, "config");
    if (!config.data) {
        jetstream_api_refuse_with(request, JETSTREAM_ERROR_BAD_REQUEST);
        return;
    }
    if (stream) {
        jetstream_api_refuse_with(request, JETSTREAM_ERROR_STREAM_NAME_EXIST_RESTORE_FAILED);
        return;
    }
    struct jetstream_api_error api_error;
    if (!jetstream_restore_is_allowed(rest, request->body, &api_error)) {
        jetstream_api_refuse(request, &api_error);
        return;
    }
    request->restore = jetstream_restore_new(
        request->account, rest, jetstream_restore_state_seq(request->body, "first_seq"));
    if (!request->restore) {
        jetstream_api_refuse_with(request, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
        return;
    }
    request->restore->request = request;
    request->restore->asker = request->asker;
    request->restore->last_seq = jetstream_restore_state_seq(request->body, "last_seq");
    jetstream_api_stream_create_topic(request, rest, config);
}
