// Writes a record as a Kafka producer does: /api/v1/publish?topic=T, with the value as body.
// SPDX-License-Identifier: Apache-2.0
//
// With delete=1 the value is null, which deletes the key from a compacted topic or a bucket.
// partition=N chooses the partition. Binary headers are passed in hex_headers instead of headers:
// each is NAME:VALUE in hexadecimal, or NAME alone for a null value, and ends with a comma.
#include "http/produce/publish.h"

#include <stdlib.h>

#include "http/produce/writer.h"
#include "lib/base/hex.h"
#include "lib/json/json.h"

struct headers {
    struct record_header list[PRODUCE_HEADERS_MAX];
    size_t count;
};

struct params {
    struct produce_record record;
    struct headers headers;
};

static enum err read_headers(struct headers *headers, struct slice rest)
{
    while (rest.size > 0) {
        const uint8_t *end = memchr(rest.data, '\n', rest.size);
        struct slice line = slice_make(rest.data, end ? (size_t)(end - rest.data) : rest.size);
        const uint8_t *colon = memchr(line.data, ':', line.size);
        size_t taken = line.size + (end ? 1 : 0);
        if (!colon || colon == line.data || headers->count == PRODUCE_HEADERS_MAX)
            return ERR_INVALID;
        size_t name_size = (size_t)(colon - line.data);
        headers->list[headers->count++] = (struct record_header){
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
    size_t size = hex_span(slice_make(out, (size_t)(end - out)), HEX_ANY) / 2;
    bool is_read = hex_read(slice_make(out, 2 * size), HEX_ANY, out);
    CHECK(is_read);
    *at += 2 * size;
    return slice_make(out, size);
}

static enum err read_hex_headers(struct headers *headers, uint8_t *at, const uint8_t *end)
{
    while (at != end) {
        struct record_header header = {.key = hex_take(&at, end)};
        if (at != end && *at == ':') {
            at++;
            header.value = hex_take(&at, end);
        }
        if (at == end || *at++ != ',' || headers->count == PRODUCE_HEADERS_MAX)
            return ERR_INVALID;
        headers->list[headers->count++] = header;
    }
    return ERR_OK;
}

/* URL-decodes a parameter into *memory, and advances that. *out is null if it is absent. */
static bool take_parameter(struct slice query, const char *name, uint8_t **memory,
                           struct slice *out)
{
    *out = SLICE_NULL;
    if (admin_http_query(query, name, out) && !admin_http_decode(*out, *memory, out))
        return false;
    *memory += out->size;
    return true;
}

/* Returns an error message, or NULL. memory has room for the query. */
static const char *parse_params(struct slice query, uint8_t *memory, struct params *params,
                                struct slice *out_topic)
{
    struct produce_record *record = &params->record;
    struct slice partition, lines, hex;
    if (admin_http_query(query, "partition", &partition) &&
        (!text_parse_i64(partition, &record->partition) || record->partition < 0))
        return "The partition must be a non-negative integer.";
    if (!take_parameter(query, "topic", &memory, out_topic) ||
        !take_parameter(query, "key", &memory, &record->record.key))
        return "A percent sign in the topic or the key must be followed by two hexadecimal digits.";
    if (!take_parameter(query, "headers", &memory, &lines) || read_headers(&params->headers, lines))
        return "Each header must be a line of the form name:value.";
    uint8_t *digits = memory;
    if (!take_parameter(query, "hex_headers", &memory, &hex) ||
        read_hex_headers(&params->headers, digits, memory))
        return "Each entry of hex_headers must be NAME:VALUE or NAME in hexadecimal, followed by a "
               "comma.";
    record->record.headers = params->headers.list;
    record->record.header_count = params->headers.count;
    return NULL;
}

static void respond(struct produce_writer *writer)
{
    const struct produce_record *record = writer->records;
    int status = writer->status ? writer->status : record->status;
    struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
    json_object(w, NULL);
    if (status) {
        json_object(w, "error");
        json_text(w, "message", writer->status ? writer->error : record->error);
        json_end(w);
    } else {
        json_string(w, "topic", writer->name);
        json_int(w, "partition", record->partition);
        json_int(w, "offset", record->offset);
    }
    json_end(w);
    text_add_text(w->out, "\n");
    produce_writer_respond(writer, status ? status : 200, "application/json", w->out);
}

static void read_request(struct produce_writer *writer, struct slice query)
{
    struct params *params = arena_alloc(&writer->arena, sizeof(*params));
    uint8_t *memory = arena_alloc(&writer->arena, query.size + 1);
    struct slice topic;
    bool deletes;
    if (!params || !memory) {
        produce_writer_refuse(writer, 503, err_text(ERR_NO_MEMORY));
        return;
    }
    params->record = (struct produce_record){.record.timestamp_ms = -1, .partition = -1};
    params->headers.count = 0;
    bool is_valid = admin_http_flag(query, "delete", &deletes);
    if (!deletes)
        params->record.record.value = admin_body(writer->call);
    writer->records = &params->record;
    writer->count = 1;
    const char *error = parse_params(query, memory, params, &topic);
    if (error || !is_valid)
        produce_writer_refuse(writer, 400, error ? error : "The parameter delete must be 1 or 0.");
    else if (produce_writer_open(writer, topic) && produce_writer_check(writer))
        produce_writer_refuse(writer, params->record.status, params->record.error);
}

void produce_publish(void *arg, struct slice query, struct admin_call *call)
{
    struct produce_writer *writer = produce_writer_new(arg, call);
    if (!writer) {
        admin_refuse(call, 503, err_text(ERR_NO_MEMORY));
        return;
    }
    writer->done = respond;
    read_request(writer, query);
    produce_writer_finish(writer);
}
