// Serves the produce routes of the versions 2 and 3 of Confluent's REST Proxy.
// SPDX-License-Identifier: Apache-2.0
#include "http/produce/proxy.h"

#include "http/produce/body.h"
#include "http/produce/writer.h"
#include "lib/base/date.h"
#include "lib/http/head.h"
#include "lib/json/json.h"

#define V2_TYPE "application/vnd.kafka.v2+json"
#define V3_TYPE "application/json"

#define NO_ROUTE                                                                                   \
    "This route is not supported. To produce one or more records, send a POST request to "         \
    "/topics/TOPIC, /topics/TOPIC/partitions/N or /v3/clusters/ID/topics/TOPIC/records."
#define NO_PARTITION "The topic has no such partition."

/* The memory of a record's part of the response, apart from the topic's name. */
#define REPORT_SIZE_MAX 512

/* --- requests --------------------------------------------------------------------------------- */

/* Takes the text before the next slash, and that slash. */
static struct slice take_segment(struct slice *path)
{
    struct slice segment = *path;
    if (!http_head_cut(path, "/", &segment))
        *path = SLICE_NULL;
    return segment;
}

static bool read_records(struct produce_writer *writer, enum produce_format format)
{
    struct slice input = admin_body(writer->call);
    struct produce_body body;
    const char *error = produce_body_open(input, format, &body);
    if (error)
        return produce_writer_refuse(writer, format == PRODUCE_ABSENT ? 400 : 422, error);
    size_t record_size = sizeof(struct produce_record) + REPORT_SIZE_MAX + writer->name.size;
    if (!produce_writer_charge(writer, input.size * PRODUCE_BODY_GROWTH + body.count * record_size))
        return false;
    writer->records = arena_alloc_array(&writer->arena, body.count, sizeof(*writer->records));
    if (!writer->records)
        return produce_writer_refuse(writer, 503, err_text(ERR_NO_MEMORY));
    while (writer->count < body.count)
        produce_body_next(&body, &writer->arena, &writer->records[writer->count++]);
    /* The request will wait for its batches and for this node's replica, which need memory too. */
    produce_writer_limit_charge(writer, writer->arena.size_total + body.count * record_size);
    return true;
}

static void add_error(struct json_writer *w, int code, const char *message)
{
    json_object(w, NULL);
    json_int(w, "error_code", code);
    json_text(w, "message", message);
    json_end(w);
    text_add_text(w->out, "\r\n");
}

static void respond_refused(const struct produce_writer *writer, const char *content_type)
{
    struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
    int code = writer->status;
    if (code == 403)
        code = 40301;
    else if (code == 404 && strcmp(writer->error, NO_ROUTE) != 0)
        code = writer->topic ? 40402 : 40401;
    add_error(w, code, writer->error);
    produce_writer_respond(writer, writer->status, content_type, w->out);
}

static void serve(const struct produce *produce, struct admin_call *call,
                  bool (*read_request)(struct produce_writer *writer),
                  void (*respond)(struct produce_writer *writer))
{
    struct produce_writer *writer = produce_writer_new(produce, call);
    if (!writer) {
        admin_refuse(call, 503, err_text(ERR_NO_MEMORY));
        return;
    }
    writer->done = respond;
    bool is_accepted = read_request(writer);
    CHECK(is_accepted == (writer->status == 0));
    produce_writer_finish(writer);
}

/* --- version 2 -------------------------------------------------------------------------------- */

/* As in the REST Proxy, a request without a media type has binary data. */
static enum produce_format format_of(const struct admin_call *call)
{
    struct slice rest = admin_http_field(admin_request(call), "content-type");
    struct slice type = rest;
    if (rest.data)
        (void)http_head_cut(&rest, ";", &type);
    type = http_head_trim(type);
    if (http_head_equal(type, "application/vnd.kafka.json.v2+json"))
        return PRODUCE_JSON;
    return type.size == 0 || http_head_equal(type, "application/vnd.kafka.binary.v2+json")
               ? PRODUCE_BINARY
               : PRODUCE_ABSENT;
}

/* Reads /topics/TOPIC or /topics/TOPIC/partitions/N. One invalid record refuses all of them. */
static bool read_v2(struct produce_writer *writer)
{
    struct slice path = admin_rest(writer->call);
    struct slice name = take_segment(&path);
    enum produce_format format = format_of(writer->call);
    int64_t partition = -1;
    if (path.size > 0 && (!slice_equal_text(take_segment(&path), "partitions") ||
                          !text_parse_i64(take_segment(&path), &partition) || partition < 0))
        return produce_writer_refuse(writer, 404, NO_ROUTE);
    if (path.size > 0)
        return produce_writer_refuse(writer, 404, NO_ROUTE);
    if (format == PRODUCE_ABSENT)
        return produce_writer_refuse(
            writer, 415,
            "The Content-Type must be application/vnd.kafka.json.v2+json or "
            "application/vnd.kafka.binary.v2+json.");
    if (!produce_writer_open(writer, name) || !read_records(writer, format))
        return false;
    for (size_t i = 0; i < writer->count; i++) {
        struct produce_record *record = &writer->records[i];
        if (record->partition < 0)
            record->partition = partition;
        if (record->partition >= writer->topic->partition_count)
            return produce_writer_refuse(writer, 404, NO_PARTITION);
    }
    const struct produce_record *invalid = produce_writer_check(writer);
    return !invalid || produce_writer_refuse(writer, invalid->status, invalid->error);
}

static void respond_v2(struct produce_writer *writer)
{
    if (writer->status) {
        respond_refused(writer, V2_TYPE);
        return;
    }
    struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
    json_object(w, NULL);
    json_array(w, "offsets");
    for (size_t i = 0; i < writer->count; i++) {
        const struct produce_record *record = &writer->records[i];
        json_object(w, NULL);
        if (record->status) {
            json_null(w, "partition");
            json_null(w, "offset");
            json_int(w, "error_code", record->status == 503 ? 50003 : 50002);
            json_text(w, "error", record->error);
        } else {
            json_int(w, "partition", record->partition);
            json_int(w, "offset", record->offset);
            json_null(w, "error_code");
            json_null(w, "error");
        }
        json_end(w);
    }
    json_end(w);
    json_null(w, "key_schema_id");
    json_null(w, "value_schema_id");
    json_end(w);
    produce_writer_respond(writer, 200, V2_TYPE, w->out);
}

void produce_proxy_v2(void *arg, struct slice query, struct admin_call *call)
{
    serve(arg, call, read_v2, respond_v2);
}

/* --- version 3 -------------------------------------------------------------------------------- */

/* Reads /v3/clusters/ID/topics/TOPIC/records. Like the REST Proxy, it does not check the id. An
 * invalid record gets its own report, but a denied one refuses the request for the audit log. */
static bool read_v3(struct produce_writer *writer)
{
    struct slice path = admin_rest(writer->call), segments[5];
    for (size_t i = 0; i < COUNT_OF(segments); i++)
        segments[i] = take_segment(&path);
    if (admin_method(writer->call) != ADMIN_POST || !slice_equal_text(segments[2], "topics") ||
        !slice_equal_text(segments[4], "records") || path.size > 0)
        return produce_writer_refuse(writer, 404, NO_ROUTE);
    if (!produce_writer_open(writer, segments[3]) || !read_records(writer, PRODUCE_ABSENT))
        return false;
    (void)produce_writer_check(writer);
    for (size_t i = 0; i < writer->count; i++)
        if (writer->records[i].status == 403)
            return produce_writer_refuse(writer, 403, writer->records[i].error);
    return true;
}

static void add_data(struct json_writer *w, const char *key, enum produce_format format,
                     struct slice bytes)
{
    static const char *const names[] = {
        [PRODUCE_BINARY] = "BINARY", [PRODUCE_JSON] = "JSON", [PRODUCE_STRING] = "STRING"};
    if (format == PRODUCE_ABSENT)
        return;
    json_object(w, key);
    json_text(w, "type", names[format]);
    json_uint(w, "size", bytes.size);
    json_end(w);
}

static void add_report(struct json_writer *w, const struct produce_writer *writer,
                       const struct produce_record *record)
{
    char time[DATE_TEXT_SIZE];
    json_object(w, NULL);
    json_int(w, "error_code", 200);
    json_text(w, "cluster_id", writer->produce->cluster_id);
    json_string(w, "topic_name", writer->name);
    json_int(w, "partition_id", record->partition);
    json_int(w, "offset", record->offset);
    json_text(w, "timestamp", date_format_ms(record->record.timestamp_ms, time));
    add_data(w, "key", record->key_format, record->record.key);
    add_data(w, "value", record->value_format, record->record.value);
    json_end(w);
    text_add_text(w->out, "\r\n");
}

static void respond_v3(struct produce_writer *writer)
{
    struct text body = {0}, line = {0};
    if (writer->status) {
        respond_refused(writer, V3_TYPE);
        return;
    }
    for (size_t i = 0; i < writer->count && !line.failed; i++) {
        const struct produce_record *record = &writer->records[i];
        text_clear(&line);
        if (record->status)
            add_error(JSON_WRITER(&line, JSON_PLAIN), record->status, record->error);
        else
            add_report(JSON_WRITER(&line, JSON_PLAIN), writer, record);
        text_add(&body, text_slice(&line));
    }
    body.failed |= line.failed;
    text_deinit(&line);
    produce_writer_respond(writer, 200, V3_TYPE, &body);
}

/* Scripts read the cluster id here before they produce. */
static void list_clusters(const struct produce *produce, struct admin_call *call)
{
    struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
    json_object(w, NULL);
    json_text(w, "kind", "KafkaClusterList");
    json_array(w, "data");
    json_object(w, NULL);
    json_text(w, "kind", "KafkaCluster");
    json_text(w, "cluster_id", produce->cluster_id);
    json_end(w);
    json_end(w);
    json_end(w);
    produce_writer_respond(&(struct produce_writer){.call = call}, 200, V3_TYPE, w->out);
}

void produce_proxy_v3(void *arg, struct slice query, struct admin_call *call)
{
    if (admin_method(call) == ADMIN_GET && admin_rest(call).size <= 1)
        list_clusters(arg, call);
    else
        serve(arg, call, read_v3, respond_v3);
}
