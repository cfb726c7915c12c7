// Reads the fields of a record as SQL values, from its envelope, its key and expressions.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/query/envelope.h"
#include "sql/query/typed.h"

/* The state that the rows of a topic share on a connection. The caller sets the first three members
 * and zeroes the rest. Deinitialize it before the fields change or the connection closes. */
struct query_row_context {
    const struct query_fields *fields;
    sqlite3 *db; /* evaluates the computed columns */
    struct os *os;
    bool has_zones;
    struct map zones;
    struct function_time_zone zone;
    sqlite3_stmt **statements; /* for each field; prepared on first use */
    size_t statement_count;
};
void query_row_context_deinit(struct query_row_context *context); /* it may be used again */

/* Returns a column of every topic (enum query_column) for the current record. */
typedef struct query_value (*query_row_column_fn)(void *arg, int column);

/* A view writes NULL as null, and the JSON null like this. Other readers of JSON see no difference.
 */
#define QUERY_ROW_JSON_NULL " null"

struct query_row {
    /* Of the current record */
    enum query_envelope_change change;
    int result;          /* SQLite's code for a failure that is not the fault of the record, or 0 */
    bool is_bad;         /* a field that was read does not fit its type, and is NULL */
    struct diag problem; /* if is_bad: the first reason */
    bool needs_marks;    /* a wanted field depends on the marks of a schema */
    /* private */
    struct query_row_context *context;
    query_row_column_fn column;
    void *arg;
    struct query_wanted wanted;
    struct query_row_slot *slots; /* for each field */
    uint32_t *checked;            /* the wanted fields that can be bad, in ascending order */
    size_t checked_count;
    size_t checked_next; /* the computed fields before it are evaluated */
    bool is_ready;
    bool is_extracted;
    bool may_unwrap;
    bool is_wrapped;     /* object is the payload of Kafka Connect's wrapper, without an envelope */
    uint64_t generation; /* counts the records */
    struct slice value, object, marks;
    struct text scratch;
    struct text document;     /* see query_envelope_open() */
    struct text placeholders; /* see query_envelope_spell() */
    struct text heads[2];     /* of the last value and key: the bytes up to the end of the schema */
};

/* Call query_row_deinit() also after an error. Errors: ERR_NO_MEMORY, and ERR_INVALID if the time
 * zone of the fields is unknown. */
enum err query_row_init(struct query_row *row, struct query_row_context *context,
                        query_row_column_fn column, void *arg);
void query_row_deinit(struct query_row *row); /* a zeroed row is allowed */
/* Announces a field that will be read. Call it before the first record. */
void query_row_want(struct query_row *row, size_t field);
/* Returns the columns of every topic that reading the fields may ask for, as a bit for each. */
uint32_t query_row_columns(const struct query_fields *fields);

/* Moves to a record. Both slices are from query_decode_marked(), and are borrowed. */
void query_row_set(struct query_row *row, struct slice value, struct slice marks);
/* Returns the fields whose members the row needs, if they are in these very bytes. Returns NULL if
 * there are none, or if the current record was decoded or unwrapped. */
const struct query_wanted *query_row_locatable(const struct query_row *row, struct slice value);
/* Takes the members that query_fields_extract() has found for those fields in those bytes. */
void query_row_locate(struct query_row *row, const struct slice *members);
/* Returns a wanted field. Its bytes are valid until the next call with this row. A column of the
 * primary key that the value lacks comes from the record's key. */
struct query_value query_row_field(struct query_row *row, size_t field);
/* Reads all wanted fields that can be bad. Returns false if it sets is_bad or result. A value that
 * does not have the declared envelope is bad too. */
NODISCARD bool query_row_check(struct query_row *row);
/* Appends bytes that are equal for all record keys that spell the same primary key, whose fields
 * must be wanted. Call it before any field is read. Sets is_bad and returns false if the record key
 * has no primary key; only sets is_bad if the value has another one. */
NODISCARD bool query_row_key(struct query_row *row, struct text *out);
/* Returns true if the field is query_value_field() of its member, unless the envelope is
 * Debezium's or the record has a schema of Kafka Connect. */
bool query_row_is_plain(const struct query_field *field);
/* Returns false if the record has a value that should be an object, but is not one. */
bool query_row_has_fields(const struct query_row *row);
/* Returns false if the value has another type than the INTEGER, REAL or BOOLEAN that a source
 * declares for the field. */
bool query_row_fits(const struct query_field *field, const struct query_value *value);
/* Returns the member of a wanted field, or null if it is absent or computed. */
struct slice query_row_json(struct query_row *row, size_t field);
/* Returns true if the record has a schema of Kafka Connect that lacks the wanted field. */
bool query_row_is_absent(struct query_row *row, size_t field);
/* Returns true if SQL cannot hold the value of a wanted field: it is a NaN, which becomes NULL, or
 * a TIMESTAMP(6) that has lost nanoseconds. */
bool query_row_is_inexact(struct query_row *row, size_t field);
/* Returns true if Debezium has left out the value of a wanted field because it has not changed, or
 * if the field is computed from such a value. That also happens in flattened rows. */
bool query_row_is_unchanged(struct query_row *row, size_t field);

/* Binds a copy of the value, without its mark. Returns SQLite's code. */
int query_row_bind(sqlite3_stmt *statement, int place, const struct query_value *value);
/* Appends bytes that differ for different values of a key's column. */
void query_row_put(struct text *out, struct query_value value);
