// Writes a record as a Kafka producer does: /api/v1/publish?topic=T, with the value as body.
// SPDX-License-Identifier: Apache-2.0
//
// With delete=1 the value is null, which deletes the key from a compacted topic or a bucket.
// partition=N chooses the partition. Binary headers are passed in hex_headers instead of headers:
// each is NAME:VALUE in hexadecimal, or NAME alone for a null value, and ends with a comma.
#include <ctype.h>
#include <stdlib.h>

#include "broker/binding.h"
#include "broker/settings.h"
#include "broker/subject.h"
#include "lib/base/hash.h"
#include "lib/base/subject.h"
#include "lib/record/build.h"
#include "service/console/state.h"

#define BUCKET  "KV_"          /* prefix of the stream name of a key-value bucket */
#define SUBJECT "Leat-Subject" /* the header that holds a record's subject */

enum publish_limit { HEADERS_MAX = 1000 };

/* Parsed query parameters. */
struct params {
    uint8_t *memory[4];
    struct slice topic;
    struct slice key;     /* null for a record without a key */
    struct slice headers; /* "name:value" lines */
    struct record_header list[HEADERS_MAX];
    size_t header_count;
    bool deletes;
    int64_t partition; /* -1 to choose by key */
};

struct publish {
    struct broker_append append;
    struct admin_call *call;
    const struct broker_topic *topic;
    int32_t partition;
    struct core *core;
};

static enum err read_headers(struct params *params)
{
    struct slice rest = params->headers;
    while (rest.size > 0) {
        const uint8_t *end = memchr(rest.data, '\n', rest.size);
        struct slice line = slice_make(rest.data, end ? (size_t)(end - rest.data) : rest.size);
        const uint8_t *colon = memchr(line.data, ':', line.size);
        size_t taken = line.size + (end ? 1 : 0);
        if (!colon || colon == line.data || params->header_count == HEADERS_MAX)
            return ERR_INVALID;
        size_t name_size = (size_t)(colon - line.data);
        params->list[params->header_count++] = (struct record_header){
            .key = slice_make(line.data, name_size),
            .value = slice_make(colon + 1, line.size - name_size - 1),
        };
        rest = slice_make(rest.data + taken, rest.size - taken);
    }
    return ERR_OK;
}

/* Decodes the hexadecimal digit pairs at *at in place and advances *at past them. */
static struct slice hex_take(uint8_t **at, const uint8_t *end)
{
    uint8_t *out = *at;
    size_t size = 0;
    for (; end - *at >= 2 && isxdigit((*at)[0]) && isxdigit((*at)[1]); *at += 2) {
        const char pair[] = {(char)(*at)[0], (char)(*at)[1], 0};
        out[size++] = (uint8_t)strtoul(pair, NULL, 16);
    }
    return slice_make(out, size);
}

static enum err read_hex_headers(struct params *params, uint8_t *at, const uint8_t *end)
{
    while (at != end) {
        struct record_header header = {.key = hex_take(&at, end)};
        if (at != end && *at == ':') {
            at++;
            header.value = hex_take(&at, end);
        }
        if (at == end || *at++ != ',' || params->header_count == HEADERS_MAX)
            return ERR_INVALID;
        params->list[params->header_count++] = header;
    }
    return ERR_OK;
}

/* On ERR_INVALID, *error is the message. */
static enum err parse_params(struct slice query, struct params *params, const char **error)
{
    struct slice deletes = SLICE_NULL, partition, hex = SLICE_NULL;
    (void)admin_http_query(query, "delete", &deletes);
    params->deletes = slice_equal_text(deletes, "1");
    params->partition = -1;
    *error = "The partition must be a non-negative integer.";
    if (admin_http_query(query, "partition", &partition) &&
        (!text_parse_i64(partition, &params->partition) || params->partition < 0))
        return ERR_INVALID;
    *error = "Each header must be a line of the form name:value.";
    enum err err = console_parameter(query, "topic", &params->memory[0], &params->topic);
    if (!err)
        err = console_parameter(query, "key", &params->memory[1], &params->key);
    if (!err)
        err = console_parameter(query, "headers", &params->memory[2], &params->headers);
    if (!err)
        err = read_headers(params);
    if (err)
        return err;
    *error =
        "Each entry of hex_headers must be NAME:VALUE or NAME in hexadecimal, followed by a comma.";
    err = console_parameter(query, "hex_headers", &params->memory[3], &hex);
    return err || !hex.data
               ? err
               : read_hex_headers(params, params->memory[3], params->memory[3] + hex.size);
}

static enum err build_batch(struct publish *publish, const struct build_record *record)
{
    struct build build;
    struct codec_output batch;
    size_t size_max = (size_t)publish->topic->config->max_message_bytes;
    build_init(&build, size_max);
    codec_output_init(&batch, size_max);
    enum err err = build_add(&build, record);
    if (!err)
        err = build_finish(&build, &batch);
    struct buf *buf = err ? NULL : buf_pool_get(core_buffers(publish->core), batch.size);
    if (buf) {
        memcpy(buf->data, batch.data, batch.size);
        publish->append.batch = (struct buf_range){.buf = buf, .size = (uint32_t)batch.size};
    }
    build_deinit(&build);
    codec_output_deinit(&batch);
    return err || buf ? err : ERR_NO_MEMORY;
}

static void append_done(struct broker_call *broker_call)
{
    struct publish *publish = CONTAINER_OF(broker_call, struct publish, append.call);
    uint8_t memory[BROKER_TOPIC_NAME_SIZE_MAX];
    if (publish->append.batch.buf)
        buf_unref(publish->append.batch.buf);
    if (broker_call->err) {
        console_fail(publish->call, broker_call->err, broker_call->diag.text);
    } else {
        struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
        json_object(w, NULL);
        json_string(
            w, "topic",
            broker_tenant_plain(admin_principal(publish->call), publish->topic->name, memory));
        json_int(w, "partition", publish->partition);
        json_int(w, "offset", publish->append.base_offset);
        console_respond(publish->call, w);
    }
    broker_topic_unref(publish->topic);
    free(publish->append.faults);
    free(publish);
}

static int32_t choose_partition(struct core *core, const struct broker_topic *topic,
                                const struct params *params)
{
    if (params->partition >= 0)
        return (int32_t)params->partition;
    if (params->key.data)
        return (int32_t)((hash_murmur2(params->key) & INT32_MAX) % topic->partition_count);
    return (int32_t)((uint64_t)core_wall_ms(core) % topic->partition_count);
}

static void append(struct console *console, const struct params *params,
                   const struct broker_topic *topic, struct admin_call *call)
{
    struct core *core = reactor_core(console->options.reactor, 0);
    struct publish *publish = calloc(1, sizeof(*publish));
    if (!publish) {
        console_fail(call, ERR_NO_MEMORY, "");
        return;
    }
    *publish = (struct publish){
        .append = {.call.done = append_done, .may_forward = true},
        .call = call,
        .core = core,
        .topic = broker_topic_ref(topic),
        .partition = choose_partition(core, topic, params),
    };
    const struct build_record record = {
        .timestamp_ms = core_wall_ms(core),
        .key = params->key,
        .value = params->deletes ? SLICE_NULL : admin_body(call),
        .headers = params->list,
        .header_count = params->header_count,
    };
    enum err err = build_batch(publish, &record);
    if (err)
        broker_call_fail(core, &publish->append.call, err);
    else
        broker_append(core, topic, publish->partition, &publish->append);
}

/* --- validation and authorization ------------------------------------------------------------- */

static bool is_bucket(const struct params *params, const struct broker_topic *topic)
{
    size_t size = strlen(BUCKET);
    return topic->stream_config && params->topic.size > size &&
           memcmp(params->topic.data, BUCKET, size) == 0;
}

/* Validates a key as NATS clients do. */
static bool is_bucket_key(struct slice key)
{
    for (size_t i = 0; i < key.size; i++)
        if (!isalnum(key.data[i]) && !strchr("-/_=.", key.data[i]))
            return false;
    return subject_is_literal(key);
}

/* Appends to out the subject that a NATS client would use to publish the same record. */
static void subject_of(const struct console *console, const struct params *params,
                       const struct broker_topic *topic, struct text *out)
{
    uint8_t memory[BROKER_SUBJECT_VIEW_SIZE_MAX];
    const struct broker_subject_place place = {
        .prefix = console->options.view_prefix,
        .bound = topic->binding ? topic->binding->filters : NULL,
        .bound_count = topic->binding ? topic->binding->count : 0,
    };
    if (is_bucket(params, topic)) {
        size_t size = strlen(BUCKET);
        text_add_text(out, "$KV.");
        text_add(out, slice_make(params->topic.data + size, params->topic.size - size));
        text_add_text(out, ".");
        text_add(out, params->key);
        return;
    }
    const struct record_header *first = &params->list[0];
    if (params->header_count > 0 && slice_equal_text(first->key, SUBJECT) &&
        subject_is_literal(first->value) && broker_subject_is_bound(&place, first->value))
        text_add(out, first->value);
    else
        text_add(out, broker_subject_view(place.prefix, topic->name, -1, memory));
}

/* Applies the publish permissions of a user from the NATS configuration. */
static bool is_permitted(const struct console *console, const struct params *params,
                         const struct broker_topic *topic, const struct admin_call *call)
{
    const struct security_principal *principal = admin_principal(call);
    struct text subject;
    if (broker_tenant_is(principal) && !is_bucket(params, topic))
        return !principal->permissions; /* no subject of the account maps to this topic */
    text_init(&subject);
    subject_of(console, params, topic, &subject);
    bool is_allowed = !subject.failed && !principal->is_system &&
                      security_permissions_publish(principal->permissions, text_slice(&subject));
    text_deinit(&subject);
    return is_allowed;
}

/* Returns the reason why the topic cannot accept the record, or NULL. */
static const char *validate(const struct params *params, const struct broker_topic *topic)
{
    if (topic->internal)
        return "This topic is internal: only the server writes to it.";
    if (params->partition >= topic->partition_count)
        return "The topic has no such partition.";
    if (topic->stream_config && !is_bucket(params, topic))
        return "This topic is a stream: publish to its subjects.";
    if (topic->stream_config && !is_bucket_key(params->key))
        return "A key may contain only letters, digits and -/_=. and must not start or end with a "
               "dot.";
    return NULL;
}

static void start(struct console *console, const struct params *params, struct admin_call *call)
{
    struct core *core = reactor_core(console->options.reactor, 0);
    struct broker_caller caller;
    struct arena arena;
    arena_init(&arena, 0);
    console_caller(call, &caller);
    struct slice name = broker_tenant_topic(caller.principal, params->topic, &arena);
    const struct broker_topic *topic =
        name.data ? broker_topic_find(core, BROKER_SCOPE_BOTH, name) : NULL;
    const char *error = topic ? validate(params, topic) : NULL;
    if (!broker_authorizer_allows(core, &caller, SECURITY_ACL_TOPIC, SECURITY_ACL_WRITE, name))
        admin_refuse(call, 403, "You are not authorized to write to this topic.");
    else if (!topic)
        admin_refuse(call, 404, "The topic does not exist.");
    else if (error)
        admin_refuse(call, 400, error);
    else if (!is_permitted(console, params, topic, call))
        admin_refuse(call, 403, "You are not authorized to publish to the subject of this topic.");
    else
        append(console, params, topic, call);
    arena_deinit(&arena);
}

void console_publish(void *arg, struct slice query, struct admin_call *call)
{
    struct params *params = calloc(1, sizeof(*params));
    const char *error = "";
    enum err err = params ? parse_params(query, params, &error) : ERR_NO_MEMORY;
    if (err)
        console_fail(call, err, err == ERR_INVALID ? error : "");
    else
        start(arg, params, call);
    for (size_t i = 0; params && i < COUNT_OF(params->memory); i++)
        free(params->memory[i]);
    free(params);
}
