// Classifies the records of a changing topic, and finds the row in a change event of Debezium.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/envelope.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <strings.h>

#include "lib/base/base64.h"
#include "lib/base/hex.h"
#include "schema/schemas/decode.h"
#include "sql/query/json.h"

struct event {
    struct slice operation, after, payload;
};

static struct event event_read(struct slice json)
{
    struct event event = {0};
    struct query_json_member member;
    if (!json.data || !query_json_begin(&json))
        return event;
    while (!(event.operation.data && event.after.data) && query_json_next(&json, &member))
        if (slice_equal_text(member.name, "op"))
            event.operation = member.value;
        else if (slice_equal_text(member.name, "after"))
            event.after = member.value;
        else if (slice_equal_text(member.name, "payload"))
            event.payload = member.value;
    return event;
}

enum query_envelope_change query_envelope_open(enum syntax_envelope envelope, struct slice value,
                                               struct text *document, struct slice *out_row)
{
    *out_row = envelope == SYNTAX_ENVELOPE_DEBEZIUM ? SLICE_NULL : value;
    if (envelope != SYNTAX_ENVELOPE_DEBEZIUM)
        return value.data ? QUERY_ENVELOPE_UPSERT : QUERY_ENVELOPE_DELETE;
    text_clear(document);
    if (!value.data)
        return QUERY_ENVELOPE_DELETE;
    struct event event = event_read(value);
    if (!event.operation.data && event.payload.data) {
        /* Some versions of Kafka Connect write a tombstone in this form. */
        if (slice_equal_text(event.payload, "null"))
            return QUERY_ENVELOPE_DELETE;
        event = event_read(event.payload);
    }
    bool is_letter = event.operation.size == 3 && event.operation.data[0] == '"';
    uint8_t letter = is_letter ? event.operation.data[1] : 0;
    if (letter == 'd' || letter == 't')
        return letter == 'd' ? QUERY_ENVELOPE_DELETE : QUERY_ENVELOPE_TRUNCATE;
    if (event.after.size > 0 && event.after.data[0] == '"')
        event.after = query_json_text(event.after, document);
    if ((letter != 'c' && letter != 'r' && letter != 'u') || event.after.size == 0 ||
        event.after.data[0] != '{')
        return QUERY_ENVELOPE_INVALID;
    *out_row = event.after;
    return QUERY_ENVELOPE_UPSERT;
}

struct slice query_envelope_payload(struct slice json)
{
    struct slice payload = query_json_member(json, "payload");
    return payload.data && query_json_member(json, "schema").data ? payload : json;
}

struct slice query_envelope_unwrap(struct slice value)
{
    struct query_json_member schema, payload;
    size_t at = 0;
    /* Every record of a source gets here, so most must leave before a member is scanned. */
    while (at < value.size && (value.data[at] == '{' || value.data[at] <= ' '))
        at++;
    if (value.size - at < 8 || memcmp(value.data + at, "\"schema\"", 8) != 0)
        return SLICE_NULL;
    bool is_wrapper = query_json_begin(&value) && query_json_next(&value, &schema) &&
                      query_json_next(&value, &payload) &&
                      slice_equal_text(payload.name, "payload") && query_json_is_end(value);
    return is_wrapper ? payload.value : SLICE_NULL;
}

/* Debezium derives the element of a uuid[] from the placeholder, as a UUID of version 3. */
static void uuid_add(struct slice placeholder, struct text *out)
{
    uint8_t digest[EVP_MAX_MD_SIZE];
    if (!EVP_Q_digest(NULL, "md5", NULL, placeholder.data, placeholder.size, digest, NULL)) {
        ERR_clear_error(); /* a system in FIPS mode has no MD5, and cannot know this form */
        return;
    }
    digest[6] = (digest[6] & 0x0f) | 0x30;
    digest[8] = (digest[8] & 0x3f) | 0x80;
    text_add_text(out, "[\"");
    hex_add_uuid(out, digest);
    text_add_text(out, "\"]\n");
}

bool query_envelope_spell(struct slice placeholder, struct text *out)
{
    /* T is the text, B its base64, H its hexadecimal digits, and N the list of its bytes. */
    static const char forms[] = "\"T\"\n[\"T\"]\n\"B\"\n[\"B\"]\n\"H\"\n[N]\n{\"T\":\"T\"}\n"
                                "\"{\\\"T\\\":\\\"T\\\"}\"\n";
    for (const char *at = forms; *at; at++) {
        if (*at == 'B')
            base64_add(out, placeholder, BASE64_PADDED);
        else if (*at != 'H' && *at != 'N')
            text_add(out, *at == 'T' ? placeholder : slice_make(at, 1));
        for (size_t i = 0; i < placeholder.size && (*at == 'H' || *at == 'N'); i++)
            text_add_format(out, *at == 'H' ? "%02x" : i > 0 ? ",%d" : "%d", placeholder.data[i]);
    }
    uuid_add(placeholder, out);
    return !out->failed;
}

bool query_envelope_is_unchanged(struct slice json, struct slice more)
{
    static const char *const placeholders[] = {
        "\"__debezium_unavailable_value\"", "[\"__debezium_unavailable_value\"]",
        "\"X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ==\"", /* bytea */
        "[\"X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ==\"]",
        "\"5f5f646562657a69756d5f756e617661696c61626c655f76616c7565\"", /* bytea in hexadecimal */
        "[\"b68a35a7-17ad-35b3-af2a-ae46edb4545a\"]",                   /* uuid[] */
        /* An array of integers, and an hstore as a map and as a string. */
        ("[95,95,100,101,98,101,122,105,117,109,95,117,110,97,118,97,105,108,97,98,108,101,95,118,"
         "97,108,117,101]"),
        "{\"__debezium_unavailable_value\":\"__debezium_unavailable_value\"}",
        "\"{\\\"__debezium_unavailable_value\\\":\\\"__debezium_unavailable_value\\\"}\""};
    for (size_t i = 0; i < COUNT_OF(placeholders) && json.size >= strlen(placeholders[0]); i++)
        if (slice_equal_text(json, placeholders[i]))
            return true;
    for (const uint8_t *end; more.size > 0 && (end = memchr(more.data, '\n', more.size));) {
        size_t size = (size_t)(end - more.data);
        if (slice_equal(json, slice_make(more.data, size)))
            return true;
        more = slice_make(end + 1, more.size - size - 1);
    }
    return false;
}

/* --- Kafka Connect's schemas ------------------------------------------------------------------ */

struct slice query_envelope_schema(struct slice json)
{
    /* The converter writes it first, so a value without one need not be searched. */
    struct query_json_member first;
    return json.data && query_json_begin(&json) && query_json_next(&json, &first) &&
                   slice_equal_text(first.name, "schema")
               ? first.value
               : SLICE_NULL;
}

static struct slice member_of(struct slice object, const char *name)
{
    return object.data ? query_json_member(object, name) : SLICE_NULL;
}

/* Returns the contents of a string as they are written, and any other value unchanged. */
static struct slice unquoted(struct slice json)
{
    return json.size >= 2 && json.data[0] == '"' ? slice_make(json.data + 1, json.size - 2)
                                                 : slice_or_empty(json);
}

struct slice query_envelope_scalar(struct slice json)
{
    struct query_json_member first;
    for (struct slice rest = json;
         rest.data && query_json_begin(&rest) && query_json_next(&rest, &first);) {
        if (first.name.size > 7 && memcmp(first.name.data, "$number", 7) == 0)
            return unquoted(first.value);
        if (!slice_equal_text(first.name, "$date") && !slice_equal_text(first.name, "$oid"))
            break;
        rest = json = first.value;
    }
    return json;
}

/* As in a record, a name in another case matches only if none is equal. */
static struct slice field_find(struct slice schema, const char *name)
{
    struct slice fields = member_of(schema, "fields"), field, similar = SLICE_NULL;
    if (!fields.data || !query_json_begin_array(&fields))
        return SLICE_NULL;
    while (query_json_next_element(&fields, &field)) {
        struct slice found = unquoted(member_of(field, "field"));
        if (slice_equal_text(found, name))
            return field;
        if (!similar.data && found.size == strlen(name) &&
            strncasecmp((const char *)found.data, name, found.size) == 0)
            similar = field;
    }
    return similar;
}

static bool scale_read(struct slice json, int32_t *out)
{
    int64_t scale;
    struct slice text = unquoted(json);
    if (text.size == 0 || !query_json_integer(text, &scale) || scale != (int32_t)scale)
        return false;
    *out = (int32_t)scale;
    return true;
}

struct query_envelope_type query_envelope_type(struct slice schema, const char *column)
{
    static const struct {
        const char *name;
        uint8_t kind, scale;
    } times[] = {{"io.debezium.time.Date", SCHEMAS_MARK_DATE, 0},
                 {"org.apache.kafka.connect.data.Date", SCHEMAS_MARK_DATE, 0},
                 {"org.apache.kafka.connect.data.Timestamp", SCHEMAS_MARK_TIME, 3},
                 {"io.debezium.time.Timestamp", SCHEMAS_MARK_LOCAL_TIME, 3},
                 {"io.debezium.time.IsoTimestamp", SCHEMAS_MARK_LOCAL_TIME, 6},
                 {"io.debezium.time.MicroTimestamp", SCHEMAS_MARK_LOCAL_TIME, 6},
                 {"io.debezium.time.NanoTimestamp", SCHEMAS_MARK_LOCAL_TIME, 9}};
    struct query_envelope_type type = {0};
    struct slice after = field_find(schema, "after");
    struct slice row = member_of(after, "fields").data ? after : schema;
    struct slice field = field_find(row, column);
    type.is_absent = !field.data && member_of(row, "fields").data;
    type.is_array = member_of(field, "items").data != NULL;
    if (type.is_array)
        field = member_of(field, "items");
    struct slice name = unquoted(member_of(field, "name"));
    for (size_t i = 0; i < COUNT_OF(times); i++)
        if (slice_equal_text(name, times[i].name))
            type.time = (struct schemas_mark){
                .kind = times[i].kind, .precision = times[i].scale, .scale = times[i].scale};
    /* Debezium uses Connect's type only for a column without a zone. The schemas of its flattened
     * rows and of its keys are named after the table, with these endings. */
    struct slice table = unquoted(member_of(schema, "name"));
    bool is_debezium = after.data ||
                       (table.size > 6 && memcmp(table.data + table.size - 6, ".Value", 6) == 0) ||
                       (table.size > 4 && memcmp(table.data + table.size - 4, ".Key", 4) == 0);
    if (is_debezium && type.time.kind == SCHEMAS_MARK_TIME)
        type.time.kind = SCHEMAS_MARK_LOCAL_TIME;
    type.is_string = slice_equal_text(unquoted(member_of(field, "type")), "string");
    type.is_decimal = slice_equal_text(name, "io.debezium.data.VariableScaleDecimal") ||
                      (slice_equal_text(name, "org.apache.kafka.connect.data.Decimal") &&
                       scale_read(member_of(member_of(field, "parameters"), "scale"), &type.scale));
    return type;
}

struct slice query_envelope_number(struct query_envelope_type type, struct slice json,
                                   struct text *scratch)
{
    uint8_t bytes[SCHEMAS_DECODE_DECIMAL_SIZE_MAX / 3 * 4];
    size_t size;
    if (!type.is_decimal || !json.data || query_envelope_is_unchanged(json, SLICE_NULL))
        return json;
    struct slice text = json;
    if (query_json_kind(json) == QUERY_JSON_NESTED)
        text = scale_read(member_of(json, "scale"), &type.scale) ? member_of(json, "value")
                                                                 : SLICE_NULL;
    if (!text.data || query_json_kind(text) != QUERY_JSON_TEXT)
        return json;
    text = query_json_text(text, scratch);
    if (text.size == 0 || text.size > sizeof(bytes) ||
        !base64_read(text, BASE64_PADDED, bytes, &size))
        return json;
    text_clear(scratch);
    schemas_decode_decimal_write(scratch, slice_make(bytes, size), type.scale);
    return scratch->failed ? json : text_slice(scratch);
}
