// Appends what is published to a topic, and answers when it is durable.
// SPDX-License-Identifier: Apache-2.0
//
// The messages of one input for one partition become one record batch. Appends of a connection to a
// partition go out in order; while too much of them is not durable yet its input waits.
#include <stdio.h>
#include <stdlib.h>

#include "broker/authorizer.h"
#include "broker/binding.h"
#include "broker/cluster.h"
#include "broker/routed.h"
#include "lib/base/hash.h"
#include "lib/json/json.h"
#include "lib/record/ticket.h"
#include "lib/wire/nats_record.h"
#include "nats/delivery/authorizer.h"
#include "nats/delivery/move.h"
#include "nats/delivery/publish.h"
#include "nats/delivery/reply.h"
#include "nats/view/view.h"

#define READ_ARENA_SIZE_MAX ((size_t)256 << 20) /* a payload's headers, decoded and as an array */
#define VIOLATION           "Permissions Violation for Publish to"

/* nats-server's codes of errors. */
enum pub_error {
    BAD_REQUEST = 10003,
    NOT_FOUND = 10059,
    NO_RESOURCES = 10023,
    MESSAGE_TOO_LARGE = 10054,
    STORE_FAILED = 10077
};

/* What is being gathered, then appended. */
struct nats_view_append {
    struct broker_append append;
    struct nats_conn *conn;
    const struct broker_topic *topic;
    int32_t partition;
    uint32_t count;
    uint32_t quiet_count; /* messages without a reply */
    uint32_t size;
    bool is_bound; /* subscribers have the messages already */
    struct build build;
    struct text replies; /* struct reply, subject */
};

struct reply {
    uint32_t index; /* of the message in the batch */
    uint32_t size;
    uint64_t asker;
};

/* --- answers ---------------------------------------------------------------------------------- */

static void say_error(struct text *json, enum pub_error error, struct slice stream,
                      const char *words)
{
    bool is_wrong = error == BAD_REQUEST || error == MESSAGE_TOO_LARGE;
    int code = is_wrong ? 400 : error == NOT_FOUND ? 404 : 503;
    text_clear(json);
    struct json_writer *w = JSON_WRITER(json, JSON_PLAIN);
    json_object(w, NULL);
    json_object(w, "error");
    json_int(w, "code", code);
    json_int(w, "err_code", error);
    json_text(w, "description", words);
    json_end(w);
    json_string(w, "stream", stream);
    json_int(w, "seq", 0);
    json_end(w);
}

static void say_stored(struct text *json, const struct nats_view_append *append, uint32_t index)
{
    long long offset = (long long)append->append.base_offset + index;
    text_clear(json);
    struct json_writer *w = JSON_WRITER(json, JSON_PLAIN);
    json_object(w, NULL);
    json_string(w, "stream", append->topic->name);
    json_int(w, "seq", offset + 1);
    json_int(w, "partition", append->partition);
    json_int(w, "offset", offset);
    json_end(w);
}

/* -ERR for who did not ask to be answered, in the only words that no client closes for. */
static void complain(struct nats_conn *conn, struct slice subject, const char *words)
{
    char more[600];
    (void)snprintf(more, sizeof(more), ": %s", words);
    for (char *at = more; *at; at++)
        if (*at == '\'' || *at == '\r' || *at == '\n')
            *at = ' ';
    if (nats_conn_is_open(conn))
        nats_conn_fail_subject(conn, VIOLATION, subject, SLICE_NULL, more);
}

/* The stream of an answer: the topic where it is known, else what the subject names. */
static void refuse_of(struct nats_conn *conn, const struct wire_nats_request *request,
                      const struct broker_topic *topic, enum pub_error error, const char *words)
{
    struct nats_reply_sender answers = {.home = conn->home, .asker = conn->asker};
    struct text json;
    nats_view_publish_flush(conn); /* answers stay in order */
    if (!request->reply.data) {
        complain(conn, request->subject, words);
        return;
    }
    uint8_t name[BROKER_SUBJECT_VIEW_SIZE_MAX];
    struct slice stream = topic ? topic->name : SLICE_LITERAL("");
    int32_t partition;
    if (!topic && broker_subject_parse(conn->home->nats->view_prefix, request->subject, name,
                                       &stream, &partition) == BROKER_SUBJECT_NOTHING)
        stream = SLICE_LITERAL("");
    text_init(&json);
    say_error(&json, error, stream, words);
    nats_reply_add(&answers, request->reply, &json);
    text_deinit(&json);
    nats_reply_end(&answers);
}

static void refuse(struct nats_conn *conn, const struct wire_nats_request *request,
                   enum pub_error error, const char *words)
{
    refuse_of(conn, request, NULL, error, words);
}

/* --- appends ---------------------------------------------------------------------------------- */

static void append_free(struct nats_view_append *append)
{
    build_deinit(&append->build);
    text_deinit(&append->replies);
    broker_topic_unref(append->topic);
    free(append->append.faults);
    free(append);
}

static void conn_hold_for(struct nats_conn *conn)
{
    conn->appends_out++;
    if (conn->conn)
        conn_hold(conn->conn);
}

static void conn_release_for(struct nats_conn *conn)
{
    conn->appends_out--;
    if (!conn->conn) {
        nats_conn_unref(conn);
        return;
    }
    conn_release(conn->conn);
    nats_move_try(conn);
}

/* What will be refused again is no matter of trying again. */
static enum pub_error pub_error_of(enum err err, enum pub_error other)
{
    switch (err) {
    case ERR_TOO_LARGE:
        return MESSAGE_TOO_LARGE;
    case ERR_TIMESTAMP:
    case ERR_RECORD_INVALID:
        return BAD_REQUEST;
    case ERR_NOT_FOUND:
        return NOT_FOUND;
    case ERR_NO_MEMORY:
    case ERR_NO_FILES:
        return NO_RESOURCES;
    default:
        return other;
    }
}

static void append_answer(struct nats_view_append *append, enum err err, const char *words)
{
    struct nats_reply_sender answers = {.home = append->conn->home};
    const uint8_t *at = (const uint8_t *)append->replies.data;
    const uint8_t *end = at + append->replies.size;
    struct text json;
    text_init(&json);
    while (at < end) {
        struct reply reply;
        memcpy(&reply, at, sizeof(reply));
        at += sizeof(reply);
        if (err)
            say_error(&json, pub_error_of(err, STORE_FAILED), append->topic->name, words);
        else
            say_stored(&json, append, reply.index);
        answers.asker = reply.asker;
        nats_reply_add(&answers, slice_make(at, reply.size), &json);
        at += reply.size;
    }
    text_deinit(&json);
    nats_reply_end(&answers);
}

static void append_end(struct nats_view_append *append, enum err err, const char *words)
{
    struct nats_conn *conn = append->conn;
    if (err && !words[0])
        words = err_text(err);
    append_answer(append, err, words);
    if (err && append->quiet_count > 0) {
        struct slice prefix = conn->home->nats->view_prefix;
        uint8_t name[BROKER_SUBJECT_VIEW_SIZE_MAX];
        complain(conn,
                 append->is_bound ? append->topic->name
                                  : broker_subject_view(prefix, append->topic->name, -1, name),
                 words);
        metric_add(&conn->home->counters.dropped, append->quiet_count);
    }
    conn->append_size_out -= append->size;
    append_free(append);
    bool is_last = conn->append_size_out == 0; /* appends_out also counts other work */
    if (is_last || (conn->append_size_out <= NATS_VIEW_OUT_SIZE_MAX / 2 &&
                    conn->appends_out <= NATS_VIEW_OUT_MAX / 2))
        nats_conn_resume(conn, NATS_WAIT_LOG);
    conn_release_for(conn);
}

static void append_done(struct broker_call *call)
{
    struct nats_view_append *append = CONTAINER_OF(call, struct nats_view_append, append.call);
    append_end(append, call->err, call->diag.text);
}

static enum err append_make_batch(struct nats_view_append *append)
{
    size_t size = build_size(&append->build);
    struct buf *buf = buf_pool_get(core_buffers(append->conn->home->core), size);
    if (!buf)
        return ERR_NO_MEMORY;
    build_write(&append->build, buf->data);
    append->size = (uint32_t)size;
    append->append.batch = (struct buf_range){buf, 0, append->size};
    append->append.is_open = true;
    return ERR_OK;
}

void nats_view_publish_flush(struct nats_conn *conn)
{
    struct nats_view_append *append = conn->append;
    if (!append)
        return;
    conn->append = NULL;
    conn_hold_for(conn);
    enum err err = append_make_batch(append);
    if (err) {
        append_end(append, err, "");
        return;
    }
    build_deinit(&append->build);
    build_init(&append->build, 0);
    conn->append_size_out += append->size;
    append->append.call.done = append_done;
    append->append.is_delivered = append->is_bound;
    append->append.may_forward = true;
    broker_append(conn->home->core, append->topic, append->partition, &append->append);
    buf_unref(append->append.batch.buf);
    if ((conn->append_size_out > NATS_VIEW_OUT_SIZE_MAX || conn->appends_out > NATS_VIEW_OUT_MAX) &&
        nats_conn_is_open(conn) && !(conn->waits & NATS_WAIT_LOG))
        nats_conn_wait(conn, NATS_WAIT_LOG);
}

/* --- gathering -------------------------------------------------------------------------------- */

static int32_t choose_partition(const struct nats_conn *conn, const struct broker_topic *topic,
                                struct slice key)
{
    if (key.data)
        return (int32_t)((hash_murmur2(key) & INT32_MAX) % topic->partition_count);
    return (int32_t)(conn->id * 0x9e3779b97f4a7c15u >> 33) % (int32_t)topic->partition_count;
}

/* Where a record goes. */
struct target {
    const struct broker_topic *topic;
    int32_t partition;
    bool is_bound;   /* it came on a subject that is bound to the topic */
    uint64_t ticket; /* 0: none */
};

static struct nats_view_append *append_open(struct nats_conn *conn, const struct target *target)
{
    struct nats_view_append *append = conn->append;
    if (append && append->topic == target->topic && append->partition == target->partition &&
        append->is_bound == target->is_bound)
        return append;
    nats_view_publish_flush(conn);
    append = calloc(1, sizeof(*append));
    if (!append)
        return NULL;
    append->conn = conn;
    append->topic = broker_topic_ref(target->topic);
    append->partition = target->partition;
    append->is_bound = target->is_bound;
    build_init(&append->build, (size_t)target->topic->config->max_message_bytes);
    append->build.header.attributes |= target->is_bound ? BATCH_DELIVERED : 0;
    if (target->ticket)
        ticket_put(&append->build.header, target->ticket);
    text_init(&append->replies);
    conn->append = append;
    return append;
}

static enum err append_add(struct nats_view_append *append, const struct build_record *record,
                           struct slice reply_subject)
{
    struct reply reply = {append->count, (uint32_t)reply_subject.size, append->conn->asker};
    size_t size = append->replies.size;
    if (reply_subject.data) {
        text_add(&append->replies, slice_make(&reply, sizeof(reply)));
        text_add(&append->replies, reply_subject);
    }
    enum err err = append->replies.failed ? ERR_NO_MEMORY : build_add(&append->build, record);
    if (err) {
        append->replies.size = size;
        return err;
    }
    append->count++;
    append->quiet_count += !reply_subject.data;
    return ERR_OK;
}

/* A message with a time of its own is a batch alone, so that no other fails with it. */
static enum err gather(struct nats_conn *conn, const struct target *target,
                       const struct build_record *record, struct slice reply)
{
    bool is_alone = target->ticket || record->timestamp_ms != core_wall_ms(conn->home->core);
    if (is_alone)
        nats_view_publish_flush(conn);
    struct nats_view_append *append = append_open(conn, target);
    enum err err = append ? append_add(append, record, reply) : ERR_NO_MEMORY;
    if (err && append && append->count > 0) {
        nats_view_publish_flush(conn);
        append = append_open(conn, target);
        err = append ? append_add(append, record, reply) : ERR_NO_MEMORY;
    }
    if (err && append) {
        conn->append = NULL;
        append_free(append);
    } else if (!err && (is_alone || append->build.records.size > NATS_VIEW_BATCH_SIZE)) {
        nats_view_publish_flush(conn);
    }
    return err;
}

/* Whether the client is denied every subject of the stream. */
static bool is_stream_denied(const struct nats_conn *conn, const struct broker_topic *topic)
{
    const struct security_permissions denials = {.subscribe_deny =
                                                     conn->principal->permissions->publish_deny};
    for (size_t i = 0; topic->binding && i < topic->binding->count; i++)
        if (security_permissions_subscribe(&denials, topic->binding->filters[i], SLICE_NULL))
            return false;
    return topic->stream_config && topic->binding;
}

/* Returns the subject of a key in a bucket, or null if the topic is not a bucket or the key does
 * not form a bound subject. memory has BROKER_SUBJECT_SIZE_MAX bytes. */
static struct slice key_subject(const struct broker_subject_place *place,
                                const struct broker_topic *topic, struct slice key, uint8_t *memory)
{
    struct slice start =
        topic->stream_config ? broker_subject_bucket(topic->name, memory) : SLICE_NULL;
    if (!start.data || key.size == 0 || start.size + key.size > BROKER_SUBJECT_SIZE_MAX)
        return SLICE_NULL;
    memcpy(memory + start.size, key.data, key.size);
    struct slice subject = slice_make(memory, start.size + key.size);
    return broker_subject_is_bound(place, subject) ? subject : SLICE_NULL;
}

/* The record's subject (docs/two-views.md), which its publisher may use like any other. */
static bool is_allowed(struct nats_conn *conn, const struct target *target,
                       const struct build_record *record)
{
    const struct broker_binding *binding = target->topic->binding;
    struct broker_subject_place place = {
        .prefix = conn->home->nats->view_prefix,
        .bound = binding ? binding->filters : NULL,
        .bound_count = binding ? binding->count : 0,
    };
    uint8_t memory[BROKER_SUBJECT_SIZE_MAX];
    _Static_assert(sizeof(memory) >= BROKER_SUBJECT_VIEW_SIZE_MAX, "room for the view's subject");
    if (!conn->principal->permissions || target->is_bound)
        return true;
    for (size_t i = 0; i < record->header_count; i++) {
        if (!slice_equal_text(record->headers[i].key, RECORD_SUBJECT_HEADER))
            continue;
        if (broker_subject_is_bound(&place, record->headers[i].value))
            return nats_publish_is_allowed(conn, record->headers[i].value);
        break;
    }
    if (broker_subject_is_bound(&place, record->key))
        return nats_publish_is_allowed(conn, record->key);
    struct slice of_key = key_subject(&place, target->topic, record->key, memory);
    if (of_key.data)
        return nats_publish_is_allowed(conn, of_key);
    return !is_stream_denied(conn, target->topic) &&
           nats_publish_is_allowed(conn, broker_subject_view(place.prefix, target->topic->name,
                                                             target->partition, memory));
}

static enum err append_record(struct nats_conn *conn, const struct wire_nats_request *request,
                              struct target *target, struct diag *diag)
{
    struct wire_nats_published published = {
        .block = slice_make(request->payload.data, request->header_size),
        .payload = slice_make(request->payload.data + request->header_size,
                              request->payload.size - request->header_size),
        .subject = target->is_bound ? request->subject : SLICE_NULL,
        .time_ms = core_wall_ms(conn->home->core),
    };
    struct build_record record;
    struct arena arena;
    arena_init(&arena, READ_ARENA_SIZE_MAX);
    enum err err = wire_nats_record_read(&published, &arena, &record, diag);
    if (!err) {
        target->partition = choose_partition(conn, target->topic, record.key);
        err = is_allowed(conn, target, &record) ? ERR_OK : ERR_ACCESS;
    }
    if (err == ERR_ACCESS)
        diag_set(diag, "publishing to the record's subject is not allowed");
    if (!err)
        err = gather(conn, target, &record, request->reply);
    arena_deinit(&arena);
    return err;
}

static void append_message(struct nats_conn *conn, const struct wire_nats_request *request,
                           const struct broker_topic *topic, bool is_bound, uint64_t ticket)
{
    struct target target = {.topic = topic, .is_bound = is_bound, .ticket = ticket};
    struct diag diag = {{0}};
    if (!nats_view_shows(topic)) {
        refuse(conn, request, BAD_REQUEST, "the topic is internal");
        return;
    }
    /* The topic is a local one, and the cluster may have another with its name and subjects. */
    if (is_bound && !broker_cluster_is_known(conn->home->core)) {
        refuse(conn, request, STORE_FAILED, "the topics of the cluster are not known yet");
        return;
    }
    enum err err = append_record(conn, request, &target, &diag);
    if (err)
        refuse_of(conn, request, topic, pub_error_of(err, BAD_REQUEST),
                  diag.text[0] ? diag.text : err_text(err));
}

void nats_view_publish_bound(struct nats_conn *conn, const struct wire_nats_request *request,
                             const struct broker_topic *topic)
{
    append_message(conn, request, topic, true, 0);
}

/* --- topics that are not there yet ------------------------------------------------------------ */

/* A message that waits for its topic. */
struct creation {
    struct broker_topic_create create;
    struct broker_caller caller;
    struct nats_conn *conn;
    struct wire_nats_request request; /* in buf */
    struct buf *buf;
    uint64_t ticket;
    uint8_t name[BROKER_SUBJECT_VIEW_SIZE_MAX];
};

static void created(struct broker_call *call)
{
    struct creation *creation = CONTAINER_OF(call, struct creation, create.call);
    struct nats_conn *conn = creation->conn;
    enum err err = call->err;
    const struct broker_topic *topic =
        broker_topic_find(conn->home->core, BROKER_SCOPE_BOTH, creation->create.name);
    if (topic) {
        append_message(conn, &creation->request, topic, false, creation->ticket);
        nats_view_publish_flush(conn);
    } else {
        bool is_name = err == ERR_INVALID || err == ERR_LIMIT;
        refuse(conn, &creation->request, is_name ? BAD_REQUEST : STORE_FAILED,
               call->diag.text[0] ? call->diag.text
               : err              ? err_text(err)
                                  : "the topic is being created; try again");
    }
    buf_unref(creation->buf);
    free(creation);
    nats_conn_resume(conn, NATS_WAIT_TOPIC);
    conn_release_for(conn);
}

static void create_topic(struct nats_conn *conn, const struct wire_nats_request *request,
                         struct slice name, struct buf *buf, uint64_t ticket)
{
    struct creation *creation = calloc(1, sizeof(*creation));
    if (!creation) {
        refuse(conn, request, NO_RESOURCES, err_text(ERR_NO_MEMORY));
        return;
    }
    nats_view_publish_flush(conn);
    creation->conn = conn;
    creation->request = *request;
    creation->buf = buf_ref(buf);
    creation->ticket = ticket;
    memcpy(creation->name, name.data, name.size);
    creation->create = (struct broker_topic_create){
        .call.done = created,
        .scope = BROKER_SCOPE_CLUSTER,
        .caller = &creation->caller,
        .name = slice_make(creation->name, name.size),
        .partition_count = -1,
        .replication_factor = -1,
    };
    conn_hold_for(conn);
    nats_conn_wait(conn, NATS_WAIT_TOPIC);
    broker_authorizer_caller(conn->principal, conn_peer_address(conn->conn), &creation->caller);
    broker_topic_create(conn->home->core, &creation->create);
}

static void publish_by_name(struct nats_conn *conn, const struct wire_nats_request *request,
                            struct buf *buf, uint64_t ticket)
{
    struct core *core = conn->home->core;
    uint8_t memory[BROKER_SUBJECT_VIEW_SIZE_MAX];
    struct slice name;
    int32_t partition;
    enum broker_subject_kind kind = broker_subject_parse(
        conn->home->nats->view_prefix, request->subject, memory, &name, &partition);
    if (kind != BROKER_SUBJECT_TOPIC) {
        refuse(conn, request, BAD_REQUEST,
               "records must be published to the subject of their topic");
        return;
    }
    const struct broker_topic *topic = broker_topic_find(core, BROKER_SCOPE_BOTH, name);
    if (topic)
        append_message(conn, request, topic, false, ticket);
    else if (!broker_cluster_is_known(core))
        refuse(conn, request, STORE_FAILED, "the topics of the cluster are not known yet");
    else if (name.size > 1 && memcmp(name.data, "__", 2) == 0)
        refuse(conn, request, BAD_REQUEST, "names of internal topics are reserved");
    else if (!broker_settings_now(core)->auto_create_topics_enable)
        refuse(conn, request, NOT_FOUND, "unknown topic");
    else if (!nats_authorizer_may_create(conn, name))
        refuse(conn, request, NOT_FOUND, "unknown topic, which this user may not create");
    else
        create_topic(conn, request, name, buf, ticket);
}

void nats_view_publish_handle(struct nats_conn *conn, const struct wire_nats_request *request,
                              struct buf *buf)
{
    publish_by_name(conn, request, buf, 0);
}

void nats_view_publish_once(struct nats_conn *conn, const struct wire_nats_request *request,
                            struct buf *buf, const struct broker_topic *topic, uint64_t ticket)
{
    if (topic)
        append_message(conn, request, topic, true, ticket);
    else
        publish_by_name(conn, request, buf, ticket);
}
