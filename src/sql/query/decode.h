// Decodes keys and values that were written with a registry schema into JSON.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/record/batch.h"
#include "schema/schemas/reader.h"
#include "sql/query/core_call.h"
#include "sql/query/query.h"
#include "sql/query/source.h"

enum query_decode_limit {
    QUERY_DECODE_SCHEMAS_MAX = 64, /* a cache grows beyond this only while memory is plentiful */
    /* After this many unknown ids the topic is assumed to hold other binary data, and the registry
     * is not queried again. Schemas already found stay in use. */
    QUERY_DECODE_UNKNOWN_MAX = 16,
};

/* The schemas of a topic's keys, or of its values. */
struct query_decode_cache {
    struct query_decode_known {
        struct schemas_decode_id id;
        struct schemas_reader *reader; /* NULL if the id is unknown */
    } * known;                         /* sorted by id */
    size_t count;
    size_t extra_count; /* the room that it has gained by growing, */
    size_t extra_size;  /* which is charged to the budget */
    size_t next;        /* next entry to replace */
    unsigned unknown;
};

/* The schema with which a value was written. */
struct query_decode_schema {
    const struct schemas_reader *reader;          /* NULL if no schema decodes the value */
    const struct schemas_protobuf_block *message; /* for Protobuf */
};

/* Decoder state for one topic, used on the query thread. */
struct query_decode {
    const struct query_options *options;
    const struct security_principal *principal; /* selects the registry */
    struct query_reply_queue *replies;
    const struct query_source *source; /* the topic's name selects the registry's context */
    struct query_decode_cache keys;
    struct query_decode_cache values;
    struct query_decode_schema last; /* of the last value that was not null */
    bool is_exact;                   /* QUERY_DECODE_UNKNOWN_MAX does not apply to values */
    /* The decoder sets these two, and only the caller clears them. */
    bool has_unknown_schema;      /* something named a schema that the registry does not have */
    bool is_registry_unavailable; /* a schema could not be looked up */
};

/* Adds the schemas that the decoder has met to a list. Returns false if the list is full, or if the
 * decoder resolves a listed schema differently, and so may decode a record differently. */
NODISCARD bool query_decode_agree(struct query_decode *decode, bool has_values, struct text *list);
/* Forgets which ids were unknown, because they may have been registered since. */
void query_decode_refresh(struct query_decode *decode);
void query_decode_deinit(struct query_decode *decode);
/* Returns the record's value or, if a schema decodes it, its JSON in scratch. The record may come
 * from query_skim_record(). */
struct slice query_decode_value(struct query_decode *decode, const struct record *record,
                                struct text *scratch);
/* The same, and replaces the contents of marks with the struct schemas_mark of the JSON. */
struct slice query_decode_marked(struct query_decode *decode, const struct record *record,
                                 struct text *scratch, struct text *marks);
/* Returns the value's JSON with each date or timestamp replaced by the name of its type, or null if
 * no schema decodes the value. */
struct slice query_decode_time_types(struct query_decode *decode, const struct record *record,
                                     struct text *scratch);
/* As query_decode_value, for the key. A key that is a string has no quotes, like a key without a
 * schema. */
struct slice query_decode_key(struct query_decode *decode, const struct record *record,
                              struct text *scratch);
/* Appends the schema id or GUID in a schema header as a JSON string. Returns false for any other
 * header. */
bool query_decode_header(const struct record_header *header, struct text *out);
