// Copies a local stream to a new stream of the cluster, and deletes it when that one is ready.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/join.h"

#include <stdlib.h>

#include "broker/registry/registry.h"
#include "broker/retire.h"
#include "jetstream/checkpoint/checkpoint.h"
#include "jetstream/delivery/dispatcher.h"
#include "jetstream/lifecycle/lifecycle.h"
#include "jetstream/meta/state.h"
#include "jetstream/publish/publish.h"
#include "jetstream/replica/cut_capture.h"
#include "jetstream/restore.h"
#include "jetstream/retention/limits.h"
#include "jetstream/source/source.h"
#include "jetstream/source/source_position.h"
#include "jetstream/state.h"
#include "jetstream/stream/account.h"
#include "jetstream/stream/drain.h"
#include "jetstream/stream/state_store.h"
#include "jetstream/stream/stream.h"
#include "lib/record/build.h"

#define MARK        ".joining" /* not a valid consumer name */
#define READ_SIZE   ((size_t)1 << 20)
#define POLL_NS     UINT64_C(20000000)
#define RETRY_NS    UINT64_C(1000000000)
#define CREATE_NS   UINT64_C(10000000000)
#define UNAVAILABLE 10008
#define ASK_MS      35000 /* the other end gives up earlier */

struct join;
typedef void (*step_fn)(struct join *join);

struct join {
    struct list node; /* in jetstream_main.joins */
    struct jetstream *js;
    struct jetstream_account *account;
    const struct broker_topic *topic; /* a reference to the local topic */
    struct text name;
    struct jetstream_join_progress progress;
    int64_t replicas;     /* 0 if the move began before this run */
    uint64_t deadline_ns; /* for the creation of the cluster's stream */
    jetstream_join_prepare_fn prepare;
    void *prepare_arg;
    struct text config;
    struct uuid target; /* the topic of the cluster's stream; zero until it is known */
    int32_t leader;     /* of that stream; -1 if this run has not begun a restore */
    int64_t next;       /* the next offset to read */
    int64_t sent;       /* the end of the target's log */
    struct text body;   /* of the next question */
    step_fn step;       /* follows the timer or the answer */
    struct core_timer timer;
    struct jetstream_ask ask;
    struct broker_read read;
    struct broker_registry_call sync;
    struct broker_topic_delete retire;
};

static void resolve(struct join *join);

/* Returns NULL if the local stream has been deleted. */
static struct jetstream_stream *stream_of(const struct join *join)
{
    struct jetstream_stream *stream = jetstream_stream_find(join->account, text_slice(&join->name));
    return stream && uuid_equal(&stream->topic->id, &join->topic->id) ? stream : NULL;
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct join *join = CONTAINER_OF(timer, struct join, timer);
    if (!join->js->is_draining) /* the next start continues from the mark */
        join->step(join);
}

static void later(struct join *join, uint64_t delay_ns, step_fn step)
{
    join->step = step;
    core_timer_set(join->js->core, &join->timer, core_now_ns(join->js->core) + delay_ns);
}

/* Ends a call that has held the drain. */
static void returned(struct join *join, uint64_t delay_ns, step_fn step)
{
    later(join, delay_ns, step);
    jetstream_drain_release(join->js);
}

static void note_failure(struct join *join, const char *what, enum err err)
{
    if (!join->progress.failure.text[0])
        diag_set(&join->progress.failure, "%s%s%s", what, err ? ": " : "",
                 err ? err_text(err) : "");
}

/* --- the outcome ------------------------------------------------------------------------------ */

static void ignore_result(void *arg, enum err err)
{
}

/* If the erasure is lost, the next start finds again that the cluster lacks the stream. */
static void unmark(struct jetstream_stream *stream)
{
    (void)!jetstream_state_store_remember(stream, SLICE_LITERAL(MARK), SLICE_NULL, 0);
    jetstream_state_store_put(stream, &(struct jetstream_state_record){.name = SLICE_LITERAL(MARK)},
                              ignore_result, NULL);
}

static void stay(struct join *join)
{
    struct jetstream_stream *stream = stream_of(join);
    note_failure(join, "the cluster has not completed the stream", ERR_OK);
    log_warn(core_logger(join->js->core), "jetstream",
             "stream has not joined the cluster topic=%.*s reason=%s", (int)join->topic->name.size,
             (const char *)join->topic->name.data, join->progress.failure.text);
    join->progress.is_over = true;
    broker_topic_seal(join->topic, false);
    if (!stream || !jetstream_state_store_has(stream, SLICE_LITERAL(MARK)))
        return;
    unmark(stream);
    if (stream->stage == JETSTREAM_STAGE_BROKEN)
        stream->store->restart(stream);
}

static void retired(struct broker_call *call)
{
    struct join *join = CONTAINER_OF(call, struct join, retire.call);
    if (call->err && call->err != ERR_NOT_FOUND) {
        returned(join, RETRY_NS, resolve);
        return;
    }
    log_info(core_logger(join->js->core), "jetstream", "stream has joined the cluster topic=%.*s",
             (int)join->topic->name.size, (const char *)join->topic->name.data);
    join->progress.is_over = true;
    join->progress.failure.text[0] = '\0';
    jetstream_drain_release(join->js);
}

static void decide(struct join *join)
{
    const struct jetstream_directory *directory = join->js->front->directory;
    const struct jetstream_directory_stream *found =
        jetstream_directory_find_topic(directory, &join->target);
    if (directory->is_incomplete || (found && found->entry->state != JETSTREAM_ENTRY_READY)) {
        later(join, POLL_NS, decide);
    } else if (!found) {
        stay(join);
    } else {
        join->retire = (struct broker_topic_delete){.call.done = retired, .id = join->topic->id};
        jetstream_drain_hold(join->js);
        broker_topic_retire(join->js->core, &join->retire);
    }
}

static void synced(struct broker_registry_call *call)
{
    returned(CONTAINER_OF(call, struct join, sync), call->err ? RETRY_NS : 0,
             call->err ? resolve : decide);
}

/* The entry of the target was committed before the mark, so a current directory knows its fate. */
static void resolve(struct join *join)
{
    if (!jetstream_directory_is_loaded(join->js->front->directory)) {
        later(join, RETRY_NS / 4, resolve);
        return;
    }
    join->sync.done = synced;
    jetstream_drain_hold(join->js);
    broker_registry_sync(broker_registry_of(join->js->core), &join->sync);
}

/* --- questions -------------------------------------------------------------------------------- */

static void cancel(struct join *join);

/* Sends join->body. done gets the answer, which is ERR_NO_MEMORY if nothing was sent. */
static void ask(struct join *join, struct jetstream_ask question)
{
    join->ask = question;
    join->ask.body = text_slice(&join->body);
    join->ask.timeout_ms = ASK_MS;
    jetstream_drain_hold(join->js);
    if (join->body.failed || jetstream_ask_send(join->js, &join->ask) != ERR_OK)
        question.done(&join->ask, &(struct jetstream_answer){.err = ERR_NO_MEMORY}, 1);
    text_deinit(&join->body);
}

static void leader_answered(struct jetstream_ask *asked, const struct jetstream_answer *answers,
                            size_t count)
{
    struct join *join = CONTAINER_OF(asked, struct join, ask);
    bool has_failed = answers[0].err && join->step != stay;
    if (has_failed)
        note_failure(join, "the leader of the new stream has failed", answers[0].err);
    returned(join, 0, has_failed && join->step != resolve ? cancel : join->step);
}

static void ask_leader(struct join *join, const char *name, step_fn then)
{
    join->step = then;
    ask(join, (struct jetstream_ask){.name = name,
                                     .node = join->leader,
                                     .target = JETSTREAM_ASK_HOME,
                                     .topic_id = join->target,
                                     .done = leader_answered});
}

/* Gives up before the cut is sent, without which the new stream never becomes ready. */
static void cancel(struct join *join)
{
    text_deinit(&join->body);
    if (join->leader >= 0)
        ask_leader(join, JETSTREAM_RESTORE_BATCH, stay);
    else
        stay(join);
}

static void fail(struct join *join, const char *what, enum err err)
{
    note_failure(join, what, err);
    later(join, 0, cancel);
}

/* Returns the stream if it is open and has no write in flight. Otherwise it arranges for the step
 * to be repeated or the move to fail, and returns NULL. */
static struct jetstream_stream *quiet_stream(struct join *join, step_fn step)
{
    struct jetstream_stream *stream = stream_of(join);
    if (!stream || stream->stage == JETSTREAM_STAGE_BROKEN) {
        fail(join, "the local stream is offline or deleted", ERR_OK);
    } else if (stream->is_suspended) {
        fail(join, "its stored consumers are damaged; confirm the stream first", ERR_OK);
    } else if (stream->topic != join->topic && join->leader >= 0) {
        fail(join, "the stream was changed meanwhile", ERR_OK);
    } else if (jetstream_stream_is_available(stream) &&
               stream->durable_seq + 1 == stream->next_seq && stream->appends_in_flight == 0 &&
               stream->limits->deletes.flushes == 0 && !jetstream_checkpoint_is_writing(stream)) {
        return stream;
    } else {
        jetstream_lifecycle_ensure_loading(stream);
        later(join, POLL_NS, step);
    }
    return NULL;
}

/* --- the state -------------------------------------------------------------------------------- */

static void send_cut(struct join *join)
{
    ask_leader(join, JETSTREAM_RESTORE_CUT, resolve);
}

static void marked(void *arg, enum err err)
{
    if (err)
        fail(arg, "cannot mark the local stream", err);
    else
        later(arg, 0, send_cut);
}

/* The capture and the end of the local stream's service are one step, so that no acknowledgement
 * or removal falls between them. */
static void hand_over(struct join *join)
{
    struct jetstream_stream *stream = quiet_stream(join, hand_over);
    if (!stream)
        return;
    jetstream_cut_capture_local(stream, text_slice(&join->config), &join->body);
    struct jetstream_state_record mark = {.name = SLICE_LITERAL(MARK),
                                          .config = SLICE_LITERAL("{}"),
                                          .state = slice_make(&join->target, sizeof(join->target)),
                                          .is_for_opening = true};
    jetstream_state_store_put(stream, &mark, marked, join);
    if (jetstream_state_store_has(stream, mark.name))
        stream->store->restart(stream); /* jetstream_join_hold() keeps its successor offline */
}

/* --- the messages ----------------------------------------------------------------------------- */

static void read_next(struct join *join);

/* Keeps the batches with messages, without the producer ids that this node issued. The cut removes
 * the records of aborted transactions. */
static enum err take_batches(struct join *join)
{
    const struct store_read *read = &join->read.store;
    struct batch_header header;
    size_t size = 0;
    for (unsigned i = 0; i < read->chunk_count; i++)
        text_add(&join->body, buf_range_slice(read->chunks[i].bytes));
    if (join->body.failed)
        return ERR_NO_MEMORY;
    uint8_t *bytes = (uint8_t *)join->body.data;
    for (size_t at = 0; at < join->body.size; at += header.size) {
        enum err err = batch_check(slice_make(bytes + at, join->body.size - at), &header);
        if (err)
            return err;
        if (header.attributes & BATCH_CONTROL || header.record_count == 0)
            continue;
        memmove(bytes + size, bytes + at, header.size);
        header.attributes &= (uint16_t)~BATCH_TRANSACTIONAL;
        if (header.producer_id != -1) { /* otherwise a source may use them: source_position.h */
            header.producer_epoch = -1;
            header.base_sequence = -1;
        }
        header.producer_id = -1;
        batch_header_write(bytes + size, &header);
        size += header.size;
        join->sent = batch_last_offset(&header) + 1;
    }
    join->body.size = size;
    join->progress.bytes += size;
    return ERR_OK;
}

static void send_batches(struct join *join)
{
    if (join->body.size > 0)
        ask_leader(join, JETSTREAM_RESTORE_BATCH, read_next);
    else
        read_next(join);
}

static void read_done(struct broker_call *call)
{
    struct join *join = CONTAINER_OF(call, struct join, read.call);
    struct broker_read *read = &join->read;
    int64_t before = join->next;
    enum err err = call->err ? call->err : take_batches(join);
    /* Messages that are removed, or whose loss is accepted, are not in the index either. */
    if (call->err == ERR_OUT_OF_RANGE)
        join->next = MAX(before, read->log_start);
    else if (!err || call->err == ERR_CORRUPT)
        join->next = MAX(before, read->store.offset_next);
    broker_read_release(read);
    if (join->next > before)
        later(join, 0, send_batches);
    else if (call->err == ERR_BUSY)
        later(join, POLL_NS, read_next);
    else if (call->err == ERR_CORRUPT)
        fail(join, call->diag.text, ERR_OK);
    else
        fail(join, "cannot read the local stream", err);
    jetstream_drain_release(join->js);
}

/* Makes the target's log end where the local one does. */
static void send_end(struct join *join, int64_t end)
{
    struct codec_output batch;
    codec_output_init(&batch, BATCH_HEADER_SIZE);
    join->body.failed |=
        build_empty(&(struct batch_header){.base_offset = end - 1}, &batch) != ERR_OK;
    text_add(&join->body, slice_make(batch.data, batch.size));
    codec_output_deinit(&batch);
    ask_leader(join, JETSTREAM_RESTORE_BATCH, hand_over);
}

static void read_next(struct join *join)
{
    const struct jetstream_stream *stream = quiet_stream(join, read_next);
    if (!stream)
        return;
    int64_t end = (int64_t)stream->durable_seq;
    if (join->next >= end && join->sent >= end) {
        hand_over(join);
    } else if (join->next >= end) {
        send_end(join, end);
    } else {
        join->read = (struct broker_read){.call.done = read_done,
                                          .offset = join->next,
                                          .epoch = BROKER_EPOCH_ANY,
                                          .size_max = READ_SIZE,
                                          .want_one = true,
                                          .want_memory = true};
        jetstream_drain_hold(join->js);
        broker_read(join->js->core, jetstream_stream_partition(stream), &join->read);
    }
}

/* --- creating the cluster's stream ------------------------------------------------------------ */

static void create(struct join *join);

/* Returns false if the cluster is unavailable. */
static bool take_response(struct join *join, struct slice json)
{
    struct json_node *root = NULL;
    struct arena arena;
    arena_init(&arena, 0);
    bool is_final = json_parse(json, JSON_TREE_UNIQUE, &arena, &root) == ERR_OK;
    const struct json_node *error = is_final ? json_get(root, "error") : NULL;
    if (error && json_get_int(error, "err_code") == UNAVAILABLE) {
        is_final = false;
    } else if (error) {
        struct slice why = json_get_string(error, "description");
        diag_set(&join->progress.failure, "%.*s", (int)why.size, (const char *)why.data);
    } else if (is_final && uuid_from_text(json_get_string(root, "topic_id"), &join->target)) {
        join->leader = (int32_t)json_get_int(root, "node");
    }
    arena_deinit(&arena);
    return is_final;
}

static void prepare_poll(struct join *join)
{
    enum err err =
        join->prepare(join->prepare_arg, join->topic, &join->target, &join->progress.failure);
    if (err == ERR_BUSY)
        later(join, POLL_NS, prepare_poll);
    else
        later(join, 0, err ? cancel : read_next);
}

static void created(struct jetstream_ask *asked, const struct jetstream_answer *answers,
                    size_t count)
{
    struct join *join = CONTAINER_OF(asked, struct join, ask);
    if (answers[0].err == ERR_NOT_FOUND) {
        note_failure(join, "the meta leader does not have the stream's account", ERR_OK);
    } else if (answers[0].err || !take_response(join, answers[0].text)) {
        if (core_now_ns(join->js->core) < join->deadline_ns) {
            returned(join, RETRY_NS / 4, create);
            return;
        }
        note_failure(join, "the cluster has no meta leader, or too few nodes", answers[0].err);
    }
    returned(join, 0, join->leader >= 0 ? prepare_poll : stay);
}

static void create(struct join *join)
{
    const struct jetstream_stream *stream = quiet_stream(join, create);
    struct jetstream_index_state state;
    uint8_t identity[JETSTREAM_IDENTITY_SIZE];
    if (!stream)
        return;
    struct jetstream_stream_config config = *stream->config;
    broker_topic_unref(join->topic);
    join->topic = broker_topic_ref(stream->topic);
    jetstream_source_position_identify(stream, (char *)identity);
    config.identity = be64_get(identity);
    config.replicas = join->replicas;
    text_clear(&join->config);
    jetstream_stream_config_write(&config, JETSTREAM_METADATA_OWN, &join->config);
    jetstream_index_state(stream->index, &state);
    join->next = (int64_t)MAX(state.first_seq, UINT64_C(1)) - 1;
    /* The batch with the first message may begin this much earlier. */
    join->sent = MAX(join->next - INT32_MAX, (int64_t)MAX(config.first_seq, UINT64_C(1)) - 1);
    struct json_writer *w = JSON_WRITER(&join->body, JSON_PLAIN);
    json_object(w, NULL);
    json_string(w, "account", stream->account->name);
    json_string(w, "name", stream->name);
    json_int(w, "created", stream->created_ns);
    json_raw(w, "config", text_slice(&join->config));
    json_object(w, "state");
    json_int(w, "first_seq", join->sent + 1);
    json_end(w);
    json_end(w);
    join->body.failed |= join->config.failed;
    ask(join,
        (struct jetstream_ask){.name = JETSTREAM_RESTORE_JOIN,
                               .node = jetstream_directory_meta_leader(join->js->front->directory),
                               .done = created});
}

/* --- the interface ---------------------------------------------------------------------------- */

static void join_free(struct join *join)
{
    core_timer_cancel(join->js->core, &join->timer);
    list_remove(&join->node);
    broker_topic_unref(join->topic);
    text_deinit(&join->name);
    text_deinit(&join->config);
    text_deinit(&join->body);
    free(join);
}

static struct join *join_find(struct jetstream *js, struct slice topic)
{
    list_for_each (node, &jetstream_state_main(js)->joins)
        if (slice_equal(LIST_ENTRY(node, struct join, node)->topic->name, topic))
            return LIST_ENTRY(node, struct join, node);
    return NULL;
}

/* Seals the topic. Returns NULL if out of memory. */
static struct join *join_new(struct jetstream *js, const struct broker_topic *topic)
{
    struct join *join = calloc(1, sizeof(*join));
    if (!join)
        return NULL;
    *join = (struct join){.js = js, .topic = broker_topic_ref(topic), .leader = -1};
    core_timer_init(&join->timer, timer_run);
    list_push_back(&jetstream_state_main(js)->joins, &join->node);
    join->account = jetstream_account_of_topic(js, topic->name, &join->name);
    if (!join->account || join->name.failed) {
        join_free(join);
        return NULL;
    }
    broker_topic_seal(topic, true);
    return join;
}

/* Between the moves of an origin and of a stream that copies it, the origin does not see that
 * stream. Returns the reason why it could remove messages meanwhile, or NULL. */
static const char *origin_obstacle(const struct jetstream_stream *origin)
{
    if (!origin || list_empty(&origin->sources->copiers) ||
        origin->config->retention == JETSTREAM_RETENTION_LIMITS)
        return NULL;
    if (origin->config->retention == JETSTREAM_RETENTION_INTEREST)
        return "a mirror or source could miss messages: give the origin limits retention until "
               "both streams have moved";
    struct jetstream_dispatcher *each = jetstream_dispatcher_after(origin, SLICE_NULL);
    for (; each; each = jetstream_dispatcher_after(origin, each->name))
        if (jetstream_consumer_config_of(each->consumer)->pause_until_ns <=
            jetstream_state_now_ns(origin->js))
            return "a mirror or source could miss messages: pause the consumers of the work queue "
                   "until both streams have moved";
    return NULL;
}

static const char *copy_obstacle(const struct jetstream_stream *stream)
{
    const char *why = origin_obstacle(stream);
    for (const struct list *node = stream->sources->own.next; !why && node != &stream->sources->own;
         node = node->next)
        why = origin_obstacle(CONTAINER_OF(node, const struct jetstream_source, node)->origin);
    return why;
}

const char *jetstream_join_obstacle(struct jetstream *js, const struct broker_topic *topic)
{
    struct text name = {0};
    if (!js || js->role != JETSTREAM_ROLE_FRONT)
        return "it is a JetStream stream, and the node has no cluster block";
    const struct jetstream_account *account = jetstream_account_of_topic(js, topic->name, &name);
    const struct jetstream_stream *stream =
        account ? jetstream_stream_find(account, text_slice(&name)) : NULL;
    text_deinit(&name);
    if (!account || account->number == UINT32_MAX)
        return "it is a stream of an account that is not configured";
    return stream ? copy_obstacle(stream) : NULL;
}

bool jetstream_join_start(struct jetstream *js, const struct broker_topic *topic, int64_t replicas,
                          jetstream_join_prepare_fn prepare, void *arg)
{
    struct join *join = join_new(js, topic);
    if (!join)
        return false;
    join->replicas = replicas;
    join->prepare = prepare;
    join->prepare_arg = arg;
    join->deadline_ns = core_now_ns(js->core) + CREATE_NS;
    later(join, 0, create);
    return true;
}

bool jetstream_join_progress(struct jetstream *js, struct slice topic,
                             struct jetstream_join_progress *out)
{
    struct join *join = js ? join_find(js, topic) : NULL;
    if (!join)
        return false;
    bool is_old = join->progress.is_over && join->replicas == 0 && join->progress.failure.text[0];
    *out = join->progress;
    if (out->is_over)
        join_free(join);
    return !is_old; /* a move of the previous run has failed, so a new one may start */
}

bool jetstream_join_hold(struct jetstream_stream *stream)
{
    struct jetstream *js = stream->js;
    struct slice target = jetstream_state_store_get(stream, SLICE_LITERAL(MARK));
    if (target.size != sizeof(struct uuid))
        return false;
    if (js->role != JETSTREAM_ROLE_FRONT) {
        log_warn(core_logger(js->core), "jetstream",
                 "stream was joining a cluster, which may have a copy of it stream=%.*s",
                 (int)stream->name.size, (const char *)stream->name.data);
        unmark(stream);
        return false;
    }
    struct join *join = join_find(js, stream->topic->name);
    if (!join && (join = join_new(js, stream->topic))) {
        memcpy(&join->target, target.data, target.size);
        later(join, 0, resolve);
    }
    jetstream_lifecycle_withhold(stream, ERR_MOVED);
    return true;
}

void jetstream_join_close(struct jetstream *js)
{
    struct list *node;
    while ((node = list_first(&jetstream_state_main(js)->joins)))
        join_free(LIST_ENTRY(node, struct join, node));
}
