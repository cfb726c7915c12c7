// Fields of JSON values as columns: found in a sample, extracted in one pass.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "query/json.h"

enum query_fields_limit {
    QUERY_FIELDS_MAX = 512,           /* from a sample */
    QUERY_FIELDS_NAME_SIZE_MAX = 128, /* in a sample */
    QUERY_FIELDS_NAMED_MAX =
        1900, /* including fields that the query names; SQLite has 2,000 columns */
};

struct query_field {
    char *name;     /* of the column: UTF-8 without escapes; unique, even if case is ignored */
    char *spelling; /* that is preferred in a value; may differ from the name in case */
    uint32_t name_size;
    uint32_t seen;   /* bit n: a value of query_json_kind n was there */
    uint64_t record; /* the number of the last record that had the field */
    bool has_fractions;
    bool has_spellings; /* the sample has the name in several cases */
    bool is_ambiguous;  /* a single record has the name in several cases */
    bool is_named;      /* by the query */
    bool is_compared_with_key;
};

struct query_fields {
    struct query_field *list;
    size_t count;
    size_t capacity;
    uint64_t record_count; /* of the sample */
};

void query_fields_deinit(struct query_fields *fields);
/* Learns the names and kinds of the value's members. A value that is no object has none.
 * ERR_NO_MEMORY. */
NODISCARD enum err query_fields_learn(struct query_fields *fields, struct slice value);
/* Ignores the case of ASCII letters, as SQL does. NULL: there is none. */
struct query_field *query_fields_find(const struct query_fields *fields, struct slice name);
/* May move the other fields. NULL: out of memory. */
struct query_field *query_fields_add(struct query_fields *fields, struct slice name);
/* The type to declare to SQLite. It converts no value: each has the type that its record gives it.
 * The exception is a comparison with _key, where a number is equal to its digits. */
const char *query_fields_type(const struct query_field *field);
/* The type that is reported to clients. For a field, it describes the sample: "INTEGER",
 * "REAL", "TEXT", or "" for several kinds. */
const char *query_fields_shown_type(const char *declared);

/* The fields that one query asks for. */
struct query_wanted {
    const struct query_field **fields;
    struct slice *values; /* of the record at hand; null: the field is not there */
    size_t count;
    size_t hint; /* the one likely to come next */
};
/* Sets values, and stops when all are found. A member with the field's exact spelling is preferred
 * to one that differs in case. Returns false if memory runs out. */
NODISCARD bool query_fields_extract(struct query_wanted *wanted, struct slice value);
