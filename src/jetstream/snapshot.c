// Sends a stream as a backup in a format that nats-server 2.15 can also restore.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/snapshot.h"

#include <stdlib.h>

#include "jetstream/api.h"
#include "jetstream/backup.h"
#include "jetstream/config/request.h"
#include "jetstream/consumer/consumer_import.h"
#include "jetstream/delivery/dispatcher.h"
#include "jetstream/gocompat/time.h"
#include "jetstream/lifecycle/info.h"
#include "jetstream/state.h"
#include "jetstream/stream/creator.h"
#include "jetstream/stream/loss.h"
#include "jetstream/stream/mask.h"
#include "jetstream/stream/read.h"
#include "jetstream/stream/stream.h"
#include "jetstream/transfer.h"
#include "lib/base/subject.h"
#include "lib/base/units.h"
#include "lib/record/s2.h"

/* As in nats-server. */
#define CHUNK_DEFAULT  ((int64_t)128 << 10)
#define CHUNK_MAX      ((int64_t)1 << 20)
#define WINDOW_DEFAULT ((int64_t)8 << 20)
#define WINDOW_MAX     ((int64_t)32 << 20)
#define SIZE_MIN       INT64_C(1024)
#define TIMEOUT_NS     UINT64_C(5000000000)
#define SUBSCRIBE_NS   UINT64_C(2000000000) /* time allowed for the client to subscribe */
#define NO_INTEREST    "no interest"

struct snapshot {
    struct list node; /* in jetstream_instance.snapshots */
    struct jetstream *js;
    struct jetstream_stream *stream; /* a reference */
    uint64_t asker;
    struct bus_watch watch; /* clients subscribe after reading the response */
    struct bus_service acks;
    struct core_task task;
    struct core_timer timer;
    struct jetstream_wait wait;
    struct jetstream_transfer transfer; /* to the client */
    const char *reason;                 /* reason for the failure, or NULL */
    struct text deliver;
    struct text ack; /* prefix of the ack subjects */
    struct codec_output plain;
    struct codec_output packed;
    size_t packed_sent;
    size_t chunk_size;
    uint64_t chunks_max; /* unacknowledged chunks allowed */
    uint64_t chunks;
    uint64_t acked;
    uint64_t next_seq;
    uint64_t last_seq;
    bool no_consumers;
    bool has_begun; /* the archive header is written */
    bool has_head;
    bool has_end;
};

static void snapshot_free(struct snapshot *snapshot)
{
    struct jetstream *js = snapshot->js;
    jetstream_transfer_end(&snapshot->transfer, snapshot->reason);
    js->bus->ops->unsubscribe(js->bus, &snapshot->acks);
    js->bus->ops->unwatch(js->bus, &snapshot->watch);
    core_task_cancel(&snapshot->task);
    core_timer_cancel(js->core, &snapshot->timer);
    list_remove(&snapshot->wait.node);
    list_remove(&snapshot->node);
    text_deinit(&snapshot->deliver);
    text_deinit(&snapshot->ack);
    codec_output_deinit(&snapshot->plain);
    codec_output_deinit(&snapshot->packed);
    snapshot->stream->pins--;
    jetstream_stream_unref(snapshot->stream);
    free(snapshot);
}

void jetstream_snapshot_close(struct jetstream *js)
{
    struct list *node;
    while ((node = list_first(&jetstream_state_instance(js)->snapshots)))
        snapshot_free(LIST_ENTRY(node, struct snapshot, node));
}

/* --- backup content --------------------------------------------------------------------------- */

static enum err add(struct snapshot *snapshot, const struct jetstream_backup_item *item)
{
    enum err err = jetstream_backup_write(item, !snapshot->has_begun, &snapshot->plain);
    snapshot->has_begun = true;
    return err;
}

static enum err add_consumer(struct snapshot *snapshot,
                             const struct jetstream_dispatcher *dispatcher)
{
    struct text json;
    text_init(&json);
    struct json_writer *w = JSON_WRITER(&json, JSON_GO);
    json_object(w, NULL);
    json_key(w, "config");
    jetstream_consumer_config_write(jetstream_consumer_config_of(dispatcher->consumer),
                                    JETSTREAM_METADATA_OWN, &json);
    json_key(w, "state");
    jetstream_consumer_import_write(dispatcher->consumer, &json);
    json_end(w);
    enum err err = json.failed ? ERR_NO_MEMORY : ERR_OK;
    if (!err)
        err = add(snapshot, &(struct jetstream_backup_item){
                                .kind = JETSTREAM_BACKUP_CONSUMER,
                                .time_ns = jetstream_state_now_ns(snapshot->js),
                                .name = dispatcher->name,
                                .payload = text_slice(&json),
                            });
    text_deinit(&json);
    return err;
}

static enum err add_head(struct snapshot *snapshot)
{
    struct json_token count;
    struct text state;
    text_init(&state);
    jetstream_info_state(JSON_WRITER(&state, JSON_GO), NULL, snapshot->stream, NULL);
    /* The count, which is the last member, must match the consumer entries that follow. */
    if (snapshot->no_consumers && json_find(text_slice(&state), "consumer_count", &count)) {
        state.size = (size_t)((const char *)count.source.data - state.data);
        text_add_text(&state, "0}");
    }
    enum err err = state.failed ? ERR_NO_MEMORY : ERR_OK;
    if (!err)
        err = add(snapshot, &(struct jetstream_backup_item){
                                .time_ns = jetstream_state_now_ns(snapshot->js),
                                .name = SLICE_LITERAL("state.json"),
                                .payload = text_slice(&state),
                            });
    text_deinit(&state);
    const struct jetstream_dispatcher *dispatcher =
        jetstream_dispatcher_after(snapshot->stream, SLICE_NULL);
    for (; dispatcher && !err && !snapshot->no_consumers;
         dispatcher = jetstream_dispatcher_after(snapshot->stream, dispatcher->name))
        err = add_consumer(snapshot, dispatcher);
    snapshot->has_head = true;
    return err;
}

/* Adds the next message or the end entry. Returns ERR_AGAIN while the message is being read. */
static enum err add_next(struct snapshot *snapshot)
{
    struct jetstream_stream *stream = snapshot->stream;
    uint64_t seq = jetstream_index_next(stream->index, snapshot->next_seq);
    struct jetstream_read_result found;
    if (seq == 0 || seq > snapshot->last_seq) {
        snapshot->has_end = true;
        return add(snapshot, &(struct jetstream_backup_item){.kind = JETSTREAM_BACKUP_END});
    }
    /* The wait may still be registered, because an ack also resumes the backup during a read. */
    list_remove(&snapshot->wait.node);
    enum err err = jetstream_read_get(stream, seq, true, &snapshot->wait, &found);
    if (err == ERR_AGAIN)
        return err;
    snapshot->next_seq = seq + 1;
    if (err)
        return err == ERR_NOT_FOUND ? ERR_OK : err;
    return add(snapshot, &(struct jetstream_backup_item){
                             .seq = seq,
                             .time_ns = jetstream_time_reported_ns(found.time_ms),
                             .name = found.parts.subject,
                             .header = found.parts.header,
                             .payload = found.parts.payload,
                         });
}

/* Produces output until a whole chunk is available or the backup ends. */
static enum err fill(struct snapshot *snapshot)
{
    struct codec_output *plain = &snapshot->plain;
    struct codec_output *packed = &snapshot->packed;
    enum err err = ERR_OK;
    while (!err && !snapshot->has_end &&
           packed->size - snapshot->packed_sent < snapshot->chunk_size) {
        err = snapshot->has_head ? add_next(snapshot) : add_head(snapshot);
        if (err || (plain->size < S2_PIECE && !snapshot->has_end))
            continue;
        bool is_first = packed->size == 0 && snapshot->chunks == 0;
        err = s2_write(slice_make(plain->data, plain->size), is_first, packed);
        plain->size = 0;
    }
    return err;
}

/* --- chunks ----------------------------------------------------------------------------------- */

static bool send_message(struct snapshot *snapshot, const char *header, struct slice bytes,
                         bool wants_ack)
{
    struct bus *bus = snapshot->js->bus;
    struct text reply;
    text_init(&reply);
    text_add(&reply, text_slice(&snapshot->ack));
    text_add_format(&reply, ".%zu.%llu", bytes.size, (unsigned long long)snapshot->chunks + 1);
    struct bus_outbound_message outbound = {
        .account = snapshot->stream->account->number,
        .to = text_slice(&snapshot->deliver),
        .reply = wants_ack ? text_slice(&reply) : SLICE_NULL,
        .header = header ? slice_text(header) : SLICE_NULL,
        .payload = bytes,
        .is_last = bytes.size == 0,
        .asker = snapshot->asker,
        .origin = jetstream_mask_origin(snapshot->stream, 0),
    };
    bool has_receiver = !reply.failed && bus->ops->publish(bus, &outbound);
    text_deinit(&reply);
    return has_receiver;
}

/* An empty message ends the backup. */
static void finish(struct snapshot *snapshot, const char *header)
{
    (void)send_message(snapshot, header, SLICE_LITERAL(""), false);
    if (header && !strstr(header, "204"))
        snapshot->reason = strstr(header, "408") ? "no flow response" : "stream closed";
    snapshot_free(snapshot);
}

static void finish_failed(struct snapshot *snapshot, enum err err)
{
    struct diag why = {"cannot read the stream"}, status;
    if (err == ERR_CORRUPT)
        jetstream_loss_explain(snapshot->stream, snapshot->next_seq - 1, &why);
    diag_set(&status, "NATS/1.0 500 %.480s\r\n\r\n", why.text);
    finish(snapshot, status.text);
}

static void step(struct snapshot *snapshot)
{
    struct core *core = snapshot->js->core;
    struct bus *bus = snapshot->js->bus;
    struct codec_output *packed = &snapshot->packed;
    if (snapshot->chunks == 0 &&
        !bus->ops->has_literal_interest(bus, snapshot->acks.account, text_slice(&snapshot->deliver),
                                        SLICE_NULL))
        return; /* resumed by the watch or the timer */
    if (snapshot->stream->stage != JETSTREAM_STAGE_OPEN) {
        finish(snapshot, "NATS/1.0 500 stream closed\r\n\r\n");
        return;
    }
    while (snapshot->chunks - snapshot->acked < snapshot->chunks_max) {
        enum err err = fill(snapshot);
        if (err == ERR_AGAIN)
            return; /* resumed when the read completes */
        if (err) {
            finish_failed(snapshot, err);
            return;
        }
        size_t left = packed->size - snapshot->packed_sent;
        bool is_whole = left >= snapshot->chunk_size;
        struct slice chunk =
            slice_make(packed->data + snapshot->packed_sent, MIN(left, snapshot->chunk_size));
        if (chunk.size > 0 && !send_message(snapshot, NULL, chunk, is_whole)) {
            snapshot->reason = NO_INTEREST;
            snapshot_free(snapshot);
            return;
        }
        if (!is_whole) {
            finish(snapshot, snapshot->chunks > 0 || snapshot->stream->replica
                                 ? "NATS/1.0 204\r\n\r\n"
                                 : NULL);
            return;
        }
        snapshot->chunks++;
        snapshot->packed_sent += chunk.size;
        if (snapshot->packed_sent == packed->size)
            packed->size = snapshot->packed_sent = 0;
        core_timer_set(core, &snapshot->timer, core_now_ns(core) + TIMEOUT_NS);
    }
}

static void run(struct core *core, struct core_task *task)
{
    step(CONTAINER_OF(task, struct snapshot, task));
}

static void has_receiver(struct bus_watch *watch)
{
    struct snapshot *snapshot = CONTAINER_OF(watch, struct snapshot, watch);
    core_task_post(snapshot->js->core, &snapshot->task);
}

static void message_ready(struct jetstream_wait *wait)
{
    step(CONTAINER_OF(wait, struct snapshot, wait));
}

static bool receive(struct bus_service *service, struct bus_message *message)
{
    struct snapshot *snapshot = CONTAINER_OF(service, struct snapshot, acks);
    if (!jetstream_creator_may_transfer(snapshot->stream->account, snapshot->asker, message))
        return false;
    snapshot->acked = MIN(snapshot->acked + 1, snapshot->chunks);
    core_timer_set(snapshot->js->core, &snapshot->timer,
                   core_now_ns(snapshot->js->core) + TIMEOUT_NS);
    core_task_post(snapshot->js->core, &snapshot->task);
    return true;
}

static void timed_out(struct core *core, struct core_timer *timer)
{
    struct snapshot *snapshot = CONTAINER_OF(timer, struct snapshot, timer);
    if (snapshot->chunks == 0 && !snapshot->has_head) {
        snapshot->reason = NO_INTEREST;
        snapshot_free(snapshot);
    } else if (list_empty(&snapshot->wait.node)) {
        finish(snapshot, "NATS/1.0 408 No Flow Response\r\n\r\n");
    } else {
        core_timer_set(core, timer, core_now_ns(core) + TIMEOUT_NS);
    }
}

/* --- the request ------------------------------------------------------------------------------ */

static int64_t between(int64_t size, int64_t size_default, int64_t size_max)
{
    return MIN(MAX(size == 0 ? size_default : size, SIZE_MIN), size_max);
}

static struct snapshot *snapshot_new(struct jetstream_stream *stream,
                                     const struct jetstream_request_snapshot *params)
{
    struct jetstream *js = stream->js;
    struct jetstream_index_state state;
    struct snapshot *snapshot = calloc(1, sizeof(*snapshot));
    if (!snapshot)
        return NULL;
    int64_t chunk = between(params->chunk_size, CHUNK_DEFAULT, CHUNK_MAX);
    int64_t window = MAX(between(params->window_size, WINDOW_DEFAULT, WINDOW_MAX), chunk);
    jetstream_index_state(stream->index, &state);
    snapshot->js = js;
    snapshot->no_consumers = params->no_consumers;
    snapshot->stream = jetstream_stream_ref(stream);
    stream->pins++;
    snapshot->chunk_size = (size_t)chunk;
    snapshot->chunks_max = (uint64_t)(window / chunk);
    snapshot->next_seq = state.first_seq;
    /* A cluster stream responds when all that it has now is committed. */
    snapshot->last_seq =
        stream->replica ? state.last_seq : MIN(state.last_seq, stream->durable_seq);
    snapshot->acks = (struct bus_service){
        .account = stream->account->number,
        .receive = receive,
        .reach = stream->replica || stream->js->distant ? BUS_REACH_CLUSTER : BUS_REACH_NODE};
    snapshot->wait.ready = message_ready;
    list_init(&snapshot->wait.node);
    core_task_init(&snapshot->task, run);
    core_timer_init(&snapshot->timer, timed_out);
    codec_output_init(&snapshot->plain, SIZE_MAX / 2);
    codec_output_init(&snapshot->packed, SIZE_MAX / 2);
    text_add(&snapshot->deliver, params->deliver_subject);
    text_add_text(&snapshot->ack, "$JS.SNAPSHOT.ACK.");
    text_add(&snapshot->ack, stream->name);
    text_add_format(&snapshot->ack, ".%016llx", (unsigned long long)core_random(js->core));
    list_push_back(&jetstream_state_instance(js)->snapshots, &snapshot->node);
    snapshot->watch = (struct bus_watch){.account = snapshot->acks.account,
                                         .subject = text_slice(&snapshot->deliver),
                                         .changed = has_receiver};
    js->bus->ops->watch(js->bus, &snapshot->watch);
    core_timer_set(js->core, &snapshot->timer, core_now_ns(js->core) + SUBSCRIBE_NS);
    struct text filter;
    text_init(&filter);
    text_add(&filter, text_slice(&snapshot->ack));
    text_add_text(&filter, ".>");
    bool is_ok = !filter.failed && !snapshot->deliver.failed &&
                 js->bus->ops->subscribe(js->bus, text_slice(&filter), &snapshot->acks) == ERR_OK;
    text_deinit(&filter);
    if (is_ok)
        return snapshot;
    snapshot_free(snapshot);
    return NULL;
}

void jetstream_snapshot_handle(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_request_snapshot params;
    struct jetstream_api_error api_error;
    struct jetstream_stream *stream;
    struct text state;
    if (request->body.size == 0 || slice_equal_text(request->body, "{}")) {
        jetstream_api_refuse_with(request, JETSTREAM_ERROR_BAD_REQUEST);
        return;
    }
    stream = jetstream_api_stream(request, &rest);
    if (!stream)
        return;
    if (!jetstream_request_snapshot(request->body, &request->arena, &params, &api_error)) {
        jetstream_api_refuse(request, &api_error);
        return;
    }
    if (!subject_is_literal(params.deliver_subject)) {
        jetstream_api_refuse_with(request, JETSTREAM_ERROR_SNAPSHOT_DELIVER_SUBJECT_INVALID);
        return;
    }
    struct snapshot *snapshot = snapshot_new(stream, &params);
    if (!snapshot) {
        jetstream_api_refuse_with(request, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
        return;
    }
    snapshot->asker = request->asker;
    struct json_writer *w = jetstream_api_begin(request);
    json_key(w, "config");
    jetstream_stream_config_write(stream->config, JETSTREAM_METADATA_REQUIRED, w->out);
    text_init(&state);
    jetstream_info_state(JSON_WRITER(&state, JSON_GO), NULL, stream, NULL);
    json_raw(w, "state", text_slice(&state));
    request->out.failed |= state.failed;
    jetstream_transfer_begin(&snapshot->transfer, "snapshot", request, stream->name);
    jetstream_api_send(request);
    jetstream_transfer_announce(&snapshot->transfer, text_slice(&state));
    text_deinit(&state);
    core_task_post(snapshot->js->core, &snapshot->task);
}
