// Classifies the records of a changing topic, and finds the row in a change event of Debezium.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "schema/schemas/parsed.h"
#include "sql/syntax/syntax.h"

enum query_envelope_change {
    QUERY_ENVELOPE_UPSERT,
    QUERY_ENVELOPE_DELETE, /* a tombstone, or Debezium's operation d */
    QUERY_ENVELOPE_TRUNCATE,
    QUERY_ENVELOPE_INVALID, /* the value does not have the declared envelope */
};

/* value is the record's decoded value. Sets out_row to the part of it that has the fields of an
 * upsert, and otherwise to null. A document of MongoDB is a string, which is decoded into document.
 * That text is empty for other values, and the caller checks whether it has failed. */
enum query_envelope_change query_envelope_open(enum syntax_envelope envelope, struct slice value,
                                               struct text *document, struct slice *out_row);
/* Returns the payload if the value is Kafka Connect's wrapper and nothing else, or null. */
struct slice query_envelope_unwrap(struct slice value);
/* Returns the value in MongoDB's form for a number, a time or an id, and other JSON as it is. */
struct slice query_envelope_scalar(struct slice json);
/* Returns the JSON inside the wrapper {"schema": ..., "payload": ...} of Kafka Connect, or the JSON
 * itself if it has none. */
struct slice query_envelope_payload(struct slice json);
/* Returns true if the JSON is Debezium's placeholder for a large value that has not changed. more
 * is null, or the output of query_envelope_spell(). */
bool query_envelope_is_unchanged(struct slice json, struct slice more);
/* Appends the JSON of a custom placeholder for each type of column, each with a line feed. The
 * placeholder needs no escapes. Returns false if memory runs out. */
NODISCARD bool query_envelope_spell(struct slice placeholder, struct text *out);

/* The logical type of a column, from the schema in Kafka Connect's wrapper. */
struct query_envelope_type {
    struct schemas_mark time; /* of a date or timestamp */
    bool is_array;            /* the other members then describe its elements */
    bool is_decimal;
    bool is_string;
    bool is_absent; /* the schema lists its columns, and this is not among them */
    int32_t scale;  /* of a decimal that is a string */
};
/* Returns the schema of a key or value, or null if it has none. */
struct slice query_envelope_schema(struct slice json);
/* Finds a column in the schema of a key or of a change event. */
struct query_envelope_type query_envelope_type(struct slice schema, const char *column);
/* Returns a decimal in Debezium's binary form as a number in scratch, and any other JSON as it is.
 * The caller checks scratch->failed. */
struct slice query_envelope_number(struct query_envelope_type type, struct slice json,
                                   struct text *scratch);
