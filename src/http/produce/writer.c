// Authorizes the records of an HTTP request, and appends them in batches, partition by partition.
// SPDX-License-Identifier: Apache-2.0
#include "http/produce/writer.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/authorizer_schemas.h"
#include "broker/binding.h"
#include "broker/cluster.h"
#include "broker/settings.h"
#include "broker/subject.h"
#include "broker/tenant.h"
#include "http/admin/not_yet.h"
#include "lib/base/hash.h"
#include "lib/base/slice_prefix.h"
#include "lib/base/subject.h"
#include "state/quota/quota.h"

#define BUCKET    "KV_"          /* prefix of the stream name of a key-value bucket */
#define SUBJECT   "Leat-Subject" /* the header that holds a record's subject */
#define CLIENT_ID "http"         /* for quotas */

/* The records for one partition, of which one batch is in flight at a time. */
struct run {
    struct broker_append append;
    struct produce_writer *writer;
    struct produce_record **at; /* the first record of the batch */
    struct produce_record **next;
    struct produce_record **end;
};

static struct budget *budget_of(const struct produce_writer *writer)
{
    return reactor_budget(core_reactor(writer->produce->core));
}

struct produce_writer *produce_writer_new(const struct produce *produce, struct admin_call *call)
{
    struct produce_writer *writer = malloc(sizeof(*writer));
    if (!writer)
        return NULL;
    *writer = (struct produce_writer){.produce = produce, .call = call};
    arena_init(&writer->arena, 0);
    return writer;
}

bool produce_writer_refuse(struct produce_writer *writer, int status, const char *error)
{
    CHECK(status >= 400 && writer->run_count == 0);
    writer->status = status;
    writer->error = error;
    return false;
}

bool produce_writer_charge(struct produce_writer *writer, size_t size)
{
    if (!budget_charge_passing(budget_of(writer), size))
        return produce_writer_refuse(writer, 503, err_text(ERR_NO_MEMORY));
    writer->charged_size += size;
    return true;
}

void produce_writer_limit_charge(struct produce_writer *writer, size_t size)
{
    size = MIN(size, writer->charged_size);
    budget_release(budget_of(writer), writer->charged_size - size);
    writer->charged_size = size;
}

static void end(struct produce_writer *writer)
{
    writer->done(writer);
    if (writer->topic)
        broker_topic_unref(writer->topic);
    budget_release(budget_of(writer), writer->charged_size);
    arena_deinit(&writer->arena);
    free(writer);
}

void produce_writer_respond(const struct produce_writer *writer, int status,
                            const char *content_type, struct text *take_body)
{
    char fields[48];
    (void)snprintf(fields, sizeof(fields), "Retry-After: %" PRIu64 "\r\n",
                   writer->retry_ms / 1000 + 1);
    const struct admin_http_head head = {
        .status = status, .content_type = content_type, .fields = status == 429 ? fields : NULL};
    if (take_body->failed)
        admin_refuse(writer->call, 503, err_text(ERR_NO_MEMORY));
    else
        admin_answer_with(writer->call, &head, text_slice(take_body));
    text_deinit(take_body);
}

/* --- validation and authorization ------------------------------------------------------------- */

bool produce_writer_open(struct produce_writer *writer, struct slice name)
{
    static const struct sockaddr_storage nowhere;
    const struct sockaddr_storage *peer = admin_peer(writer->call);
    struct core *core = writer->produce->core;
    struct broker_caller caller;
    broker_authorizer_caller(admin_principal(writer->call), peer ? peer : &nowhere, &caller);
    struct slice stored = broker_tenant_topic(caller.principal, name, &writer->arena);
    if (!broker_authorizer_allows(core, &caller, SECURITY_ACL_TOPIC, SECURITY_ACL_WRITE, stored)) {
        const char *reason = broker_authorizer_schemas_refusal(core, &caller, stored);
        return produce_writer_refuse(
            writer, 403, reason ? reason : "You are not authorized to write to this topic.");
    }
    const struct broker_topic *topic =
        stored.data ? broker_topic_find(core, BROKER_SCOPE_BOTH, stored) : NULL;
    if (!topic && !broker_cluster_is_known(core))
        return produce_writer_refuse(writer, 503, ADMIN_NOT_YET);
    if (!topic)
        return produce_writer_refuse(writer, 404, "The topic does not exist.");
    writer->topic = broker_topic_ref(topic);
    writer->name = name;
    return true;
}

static bool is_bucket(const struct produce_writer *writer)
{
    return writer->topic->stream_config && writer->name.size > strlen(BUCKET) &&
           slice_has_prefix_text(writer->name, BUCKET);
}

/* Validates a key as NATS clients do. */
static bool is_bucket_key(struct slice key)
{
    for (size_t i = 0; i < key.size; i++)
        if (!isalnum(key.data[i]) && (key.data[i] == 0 || !strchr("-/_=.", key.data[i])))
            return false;
    return subject_is_literal(key);
}

/* Appends to out the subject that a NATS client would use to publish the same record. */
static void subject_of(const struct produce_writer *writer, const struct build_record *record,
                       struct text *out)
{
    const struct broker_topic *topic = writer->topic;
    uint8_t memory[BROKER_SUBJECT_VIEW_SIZE_MAX];
    const struct broker_subject_place place = {
        .prefix = writer->produce->view_prefix,
        .bound = topic->binding ? topic->binding->filters : NULL,
        .bound_count = topic->binding ? topic->binding->count : 0,
    };
    if (is_bucket(writer)) {
        size_t size = strlen(BUCKET);
        text_add_text(out, "$KV.");
        text_add(out, slice_make(writer->name.data + size, writer->name.size - size));
        text_add_text(out, ".");
        text_add(out, record->key);
        return;
    }
    const struct record_header *first = record->headers;
    if (record->header_count > 0 && slice_equal_text(first->key, SUBJECT) &&
        subject_is_literal(first->value) && broker_subject_is_bound(&place, first->value))
        text_add(out, first->value);
    else
        text_add(out, broker_subject_view(place.prefix, topic->name, -1, memory));
}

/* Applies the publish permissions of a user from the NATS configuration. */
static bool is_permitted(const struct produce_writer *writer, const struct build_record *record)
{
    const struct security_principal *principal = admin_principal(writer->call);
    struct text subject = {0};
    if (broker_tenant_is(principal) && !is_bucket(writer))
        return !principal->permissions; /* no subject of the account maps to this topic */
    subject_of(writer, record, &subject);
    bool is_allowed = !subject.failed && !principal->is_system &&
                      security_permissions_publish(principal->permissions, text_slice(&subject));
    text_deinit(&subject);
    return is_allowed;
}

/* Returns the reason why the topic cannot accept the record, or NULL. */
static const char *validate(const struct produce_writer *writer,
                            const struct produce_record *record)
{
    const struct broker_topic *topic = writer->topic;
    if (topic->internal)
        return "This topic is internal: only the server writes to it.";
    if (record->partition >= topic->partition_count)
        return "The topic has no such partition.";
    if (topic->stream_config && !is_bucket(writer))
        return "This topic is a stream: publish to its subjects.";
    if (topic->stream_config && !is_bucket_key(record->record.key))
        return "A key may contain only letters, digits and -/_=. and must not start or end with a "
               "dot.";
    return NULL;
}

const struct produce_record *produce_writer_check(struct produce_writer *writer)
{
    const struct produce_record *first = NULL;
    for (size_t i = 0; i < writer->count; i++) {
        struct produce_record *record = &writer->records[i];
        if (!record->status) {
            record->error = validate(writer, record);
            record->status = record->error ? 400 : 0;
        }
        if (!record->status && !is_permitted(writer, &record->record)) {
            record->status = 403;
            record->error = "You are not authorized to publish to the subject of this topic.";
        }
        if (record->status && !first)
            first = record;
    }
    return first;
}

/* A refused request is not counted, because HTTP clients repeat it. */
static bool is_within_quota(struct produce_writer *writer)
{
    struct core *core = writer->produce->core;
    if (!quota_is_set(core, QUOTA_PRODUCE))
        return true;
    const struct security_principal *principal = admin_principal(writer->call);
    uint8_t memory[BROKER_ACCOUNT_PREFIX_SIZE_MAX];
    const struct quota_who who = {.account = broker_account_prefix(principal, memory),
                                  .user = principal->name,
                                  .id = SLICE_LITERAL(CLIENT_ID)};
    size_t size = admin_request(writer->call)->query.size + admin_body(writer->call).size;
    struct quota_client client = {0};
    bool is_refused = false;
    quota_client_set(core, &client, &who);
    writer->retry_ms = quota_client_try(core, &client, QUOTA_PRODUCE, size, &is_refused);
    quota_client_deinit(core, &client);
    return !is_refused ||
           produce_writer_refuse(writer, 429, "The request exceeds the quota producer_byte_rate.");
}

/* --- appends ---------------------------------------------------------------------------------- */

static void fail(struct produce_record *record, enum err err, const char *message)
{
    bool is_bad_request = err == ERR_INVALID || err == ERR_RECORD_INVALID || err == ERR_TIMESTAMP;
    record->status = is_bad_request         ? 400
                     : err == ERR_NOT_FOUND ? 404
                     : err == ERR_TOO_LARGE ? 413
                                            : 503;
    record->error = message && message[0] ? message : err_text(err);
}

/* Takes as many records as the topic allows in a batch. ERR_TOO_LARGE: the first does not fit. */
static enum err build_batch(struct run *run)
{
    struct build build;
    struct codec_output batch;
    size_t size_max = (size_t)run->writer->topic->config->max_message_bytes;
    build_init(&build, size_max);
    codec_output_init(&batch, size_max);
    enum err err = build_add(&build, &(*run->next++)->record);
    while (!err && run->next < run->end && !build_add(&build, &(*run->next)->record))
        run->next++;
    if (!err)
        err = build_finish(&build, &batch);
    struct buf *buf =
        err ? NULL : buf_pool_get(core_buffers(run->writer->produce->core), batch.size);
    if (buf) {
        memcpy(buf->data, batch.data, batch.size);
        run->append.batch = (struct buf_range){.buf = buf, .size = (uint32_t)batch.size};
    }
    build_deinit(&build);
    codec_output_deinit(&batch);
    return err || buf ? err : ERR_NO_MEMORY;
}

static void append_done(struct broker_call *call);

static void run_next(struct run *run)
{
    struct core *core = run->writer->produce->core;
    CHECK(run->at == run->next && run->at < run->end);
    run->append = (struct broker_append){.call.done = append_done, .may_forward = true};
    enum err err = build_batch(run);
    if (err)
        broker_call_fail(core, &run->append.call, err);
    else
        broker_append(core, run->writer->topic, (int32_t)(*run->at)->partition, &run->append);
}

static void append_done(struct broker_call *call)
{
    struct run *run = CONTAINER_OF(call, struct run, append.call);
    struct produce_writer *writer = run->writer;
    const char *message = NULL;
    if (call->err == ERR_TOO_LARGE && !run->append.batch.buf)
        diag_set(&call->diag, "The record is too large: max.message.bytes of the topic is %d.",
                 (int)writer->topic->config->max_message_bytes);
    if (call->err) {
        const char *text = call->diag.text;
        message = (const char *)arena_copy(&writer->arena, slice_make(text, strlen(text) + 1)).data;
    }
    /* An oversized record can never be written, so later records may pass it. After another error
     * they must not, because the client may send the failed batch again. */
    if (call->err && (call->err != ERR_TOO_LARGE || run->append.batch.buf))
        run->next = run->end;
    for (int64_t offset = run->append.base_offset; run->at < run->next; run->at++) {
        if (call->err)
            fail(*run->at, call->err, message);
        else
            (*run->at)->offset = offset++;
        if (!call->err && run->append.append_time_ms >= 0)
            (*run->at)->record.timestamp_ms = run->append.append_time_ms;
    }
    if (run->append.batch.buf)
        buf_unref(run->append.batch.buf);
    free(run->append.faults);
    if (run->at < run->end)
        run_next(run);
    else if (--writer->run_count == 0)
        end(writer);
}

static int by_partition(const void *a, const void *b)
{
    const struct produce_record *x = *(struct produce_record *const *)a;
    const struct produce_record *y = *(struct produce_record *const *)b;
    if (x->partition != y->partition)
        return x->partition < y->partition ? -1 : 1;
    return (x > y) - (x < y);
}

/* Lists the records without a status by partition, and returns their number. Keys are hashed as in
 * Kafka's Java client, and the records without a key share one batch. */
static size_t sort_records(const struct produce_writer *writer, struct produce_record **out)
{
    struct core *core = writer->produce->core;
    uint32_t partition_count = writer->topic->partition_count;
    uint32_t keyless = (uint32_t)(core_random(core) % partition_count);
    size_t count = 0;
    for (size_t i = 0; i < writer->count; i++) {
        struct produce_record *record = &writer->records[i];
        struct slice key = record->record.key;
        if (record->status)
            continue;
        if (record->partition < 0)
            record->partition =
                key.data ? (hash_murmur2(key) & INT32_MAX) % partition_count : keyless;
        if (record->record.timestamp_ms < 0)
            record->record.timestamp_ms = core_wall_ms(core);
        CHECK(record->partition < partition_count);
        out[count++] = record;
    }
    qsort(out, count, sizeof(struct produce_record *), by_partition);
    return count;
}

static void start_runs(struct produce_writer *writer)
{
    size_t run_count_max = MIN(writer->count, (size_t)writer->topic->partition_count);
    if (!produce_writer_charge(writer, run_count_max * sizeof(struct run)))
        return;
    struct run *runs = arena_alloc_array(&writer->arena, run_count_max, sizeof(*runs));
    struct produce_record **at =
        arena_alloc_array(&writer->arena, writer->count, sizeof(struct produce_record *));
    if (!runs || !at) {
        produce_writer_refuse(writer, 503, err_text(ERR_NO_MEMORY));
        return;
    }
    for (struct produce_record **last = at + sort_records(writer, at); at < last;) {
        struct run *run = &runs[writer->run_count++];
        *run = (struct run){.writer = writer, .at = at, .next = at};
        while (at < last && (*at)->partition == (*run->at)->partition)
            at++;
        run->end = at;
        run_next(run);
    }
}

void produce_writer_finish(struct produce_writer *take_writer)
{
    if (!take_writer->status && is_within_quota(take_writer))
        start_runs(take_writer);
    if (take_writer->run_count == 0)
        end(take_writer);
}
