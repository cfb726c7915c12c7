// Keys and values that were written with a schema of the registry, as JSON.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "query/errand.h"
#include "query/query.h"
#include "query/source.h"
#include "record/batch.h"
#include "schemas/reader.h"

enum query_decode_limit {
    QUERY_DECODE_SCHEMAS_MAX = 64, /* kept at the same time */
    /* After this many unknown ids the topic is taken to hold other binary data, and the registry
     * is not asked again. Schemas that were found stay in use. */
    QUERY_DECODE_UNKNOWN_MAX = 16,
};

/* The schemas of a topic's keys, or of its values. */
struct query_decode_cache {
    struct query_decode_known {
        struct schemas_decode_id id;
        struct schemas_reader *reader; /* NULL: unknown */
    } known[QUERY_DECODE_SCHEMAS_MAX];
    size_t count;
    size_t next; /* to be replaced */
    unsigned unknown;
};

/* Of one topic, on the query thread. */
struct query_decode {
    const struct query_options *options;
    const struct security_principal *principal; /* whose registry it is */
    struct query_desk *desk;
    const struct query_source *source; /* the topic's name selects the registry's context */
    struct query_decode_cache keys;
    struct query_decode_cache values;
};

void query_decode_deinit(struct query_decode *decode);
/* Returns the record's value or, if a schema decodes it, its JSON in scratch. The record may come
 * from query_skim_record(). */
struct slice query_decode_value(struct query_decode *decode, const struct record *record,
                                struct text *scratch);
/* The value's JSON with the name of the type in place of each date or timestamp. Null: no schema
 * reads the value. */
struct slice query_decode_time_types(struct query_decode *decode, const struct record *record,
                                     struct text *scratch);
/* As query_decode_value, for the key. A key that is a string has no quotes, like a key without a
 * schema. */
struct slice query_decode_key(struct query_decode *decode, const struct record *record,
                              struct text *scratch);
/* Adds the schema id or GUID that a header holds, as a JSON string. False: it is another header. */
bool query_decode_header(const struct record_header *header, struct text *out);
