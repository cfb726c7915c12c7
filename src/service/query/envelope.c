// Classifies the records of a changing topic, and finds the row in a change event of Debezium.
// SPDX-License-Identifier: Apache-2.0
#include "service/query/envelope.h"

#include "service/query/json.h"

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
                                               struct slice *out_row)
{
    *out_row = envelope == SYNTAX_ENVELOPE_DEBEZIUM ? SLICE_NULL : value;
    if (!value.data)
        return QUERY_ENVELOPE_DELETE;
    if (envelope != SYNTAX_ENVELOPE_DEBEZIUM)
        return QUERY_ENVELOPE_UPSERT;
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
    if ((letter != 'c' && letter != 'r' && letter != 'u') || !event.after.data ||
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

bool query_envelope_is_unchanged(struct slice json)
{
    /* The second is the same in base64, for bytea, and the third is for arrays of text. */
    return slice_equal_text(json, "\"__debezium_unavailable_value\"") ||
           slice_equal_text(json, "\"X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ==\"") ||
           slice_equal_text(json, "[\"__debezium_unavailable_value\"]");
}
