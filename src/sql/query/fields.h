// Fields of JSON values as columns: discovered in a sample, and extracted in one pass.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/plan/meaning.h"
#include "sql/query/json.h"
#include "sql/syntax/tree.h"

enum query_fields_limit {
    QUERY_FIELDS_MAX = 512,           /* fields discovered in a sample */
    QUERY_FIELDS_NAME_SIZE_MAX = 128, /* longest field name accepted from a sample */
    QUERY_FIELDS_EXAMPLE_SIZE_MAX = 2048,
    QUERY_FIELDS_NAMED_MAX =
        1900, /* including fields that the query names; SQLite allows 2,000 columns */
};

#define QUERY_FIELDS_ENCODED "leat_encoded(?)" /* see fields_saved.c */

struct query_field {
    char *name;     /* column name: unescaped UTF-8, unique even if case is ignored */
    char *spelling; /* preferred member name in a value; may differ from name in case */
    uint32_t name_size;
    uint32_t seen;                /* bit n: a value of enum query_json_kind n was seen */
    uint64_t record;              /* number of the last sampled record that had the field */
    struct syntax_data_type type; /* as a source declares it, or as a view has inferred it */
    enum syntax_format format;
    /* Of a computed column: an expression for SQLite, in which ?N is column N - 1 of the topic. */
    char *computed;
    /* Only the binder needs these three, so they are not saved. */
    char *json_type;                       /* see struct syntax_column */
    bool computes_json_text;               /* as the operator -> does */
    enum syntax_shape_kind computed_shape; /* of an inner time or date; otherwise 0 */
    char *example;      /* the start of the longest sampled object or array, or NULL; not saved */
    uint32_t key_place; /* in the primary key, from 1; 0 for other fields */
    bool is_view_key;   /* part of the key of the view that writes it; only a hint for lookups */
    bool is_unread;     /* it may be wanted, but a bad value is only NULL */
    /* A value that query_row_fits() refuses is bad, as for the types that need a conversion. */
    bool is_strict;
    /* The type comes from a view or a schema; see query_fields_conversion(). */
    bool is_inferred;
    bool is_encoded; /* its value is JSON text, also for a scalar; see query_fields_may_encode() */
    bool has_json_text; /* of a view with a derived schema: the member is a string of JSON text */
    /* The type that the schemas of all sampled records give the field, or ANY. */
    struct syntax_data_type schema_type;
    uint8_t schema_scale; /* of such a TIMESTAMP: a number counts 10^-scale seconds */
    uint32_t value_count; /* if has_value_count: that of a sample, or 0 for many; not saved */
    bool has_value_count;
    bool has_fractions;
    bool has_spellings; /* the sample has variants of the name that differ in case */
    bool is_ambiguous;  /* a single record has variants that differ in case */
    bool is_named;      /* the query uses the field */
    bool is_compared_with_key;
};

struct query_fields {
    struct query_field *list;
    size_t count;
    size_t capacity;
    uint64_t record_count; /* number of records sampled */
    bool is_declared;      /* the list is complete, and queries cannot add to it */
    /* These come from a source. */
    enum syntax_envelope envelope;
    uint32_t key_count; /* the fields with a key_place */
    char *time_zone;    /* NULL: UTC */
    char *placeholder;  /* Debezium's text for an unchanged value; NULL: only its default */
    char *time_column;  /* NULL without a WATERMARK */
};

void query_fields_deinit(struct query_fields *fields);
/* Removes a field, which moves the later ones. */
void query_fields_remove(struct query_fields *fields, size_t index);
/* Records the names and types of the value's members; a value that is not an object is ignored.
 * marks are those of query_decode_marked(), or null. Errors: ERR_NO_MEMORY. */
enum err query_fields_discover(struct query_fields *fields, struct slice value, struct slice marks);
/* Gives the sampled fields the types of their schemas. Without typed_output that applies only to
 * timestamps in milliseconds, whose values stay as they are. */
void query_fields_infer(struct query_fields *fields, bool typed_output);
/* Finds a field, ignoring ASCII case as SQL does. Returns NULL if it is not found. */
struct query_field *query_fields_find(const struct query_fields *fields, struct slice name);
/* Adds a field, which may move the others in memory. Returns NULL if out of memory. */
struct query_field *query_fields_add(struct query_fields *fields, struct slice name);
/* Applies a source. If it has columns, they replace the fields. Errors: ERR_NO_MEMORY, and
 * ERR_INVALID for a wrong computed column. The second function is for a new source: it describes
 * them in error, and refuses the expressions that only earlier versions accepted. */
enum err query_fields_declare(struct query_fields *fields, const struct syntax_statement *source,
                              enum plan_meaning meaning);
enum err query_fields_declare_checked(struct query_fields *fields,
                                      const struct syntax_statement *source,
                                      struct syntax_error *error);
/* Returns true if the field has no type, but may be a time in ISO 8601. field may be NULL. */
bool query_fields_may_be_iso(const struct query_field *field);
/* Makes such a field milliseconds, for a query that needs it as its event time. Errors:
 * ERR_NO_MEMORY. */
enum err query_fields_make_time(const struct query_fields *fields, struct query_field *field);
/* Returns true for a field of the type JSON, and for a computed column that returns one. As a plain
 * SQL value, its scalar is ambiguous: true is 1, and a string may spell an object. The dialect
 * postgres therefore sets is_encoded. */
bool query_fields_may_encode(const struct query_field *field);
/* Adds the fields of another list that the first one lacks, and takes over the inferred types of
 * all. Errors: ERR_NO_MEMORY. */
enum err query_fields_merge(struct query_fields *fields, const struct query_fields *more);
/* Appends everything that a query needs to know about the fields. */
void query_fields_save(const struct query_fields *fields, struct text *out);
/* Fills empty fields from the whole output of query_fields_save(). The caller deinitializes them
 * also after an error. Errors: ERR_CORRUPT, ERR_NO_MEMORY. */
enum err query_fields_load(struct query_fields *fields, struct slice bytes);
/* Fills empty fields as by saving and loading the others, and has the errors of loading. */
enum err query_fields_copy(struct query_fields *fields, const struct query_fields *from);
/* Returns the type to which the field's values are converted. An inferred type converts only values
 * that have another form in SQL than in JSON. */
static inline enum syntax_type query_fields_conversion(const struct query_field *field)
{
    struct syntax_data_type type = field->type;
    bool is_plain = type.kind <= SYNTAX_JSON || type.kind == SYNTAX_SPAN ||
                    (type.is_numeric && type.precision == 3);
    return field->is_inferred && is_plain ? SYNTAX_ANY : type.kind;
}
/* Returns false if the value does not begin like a JSON object. */
bool query_fields_is_object(struct slice value);
/* Validates all of such a value, which query_fields_extract() does not. */
bool query_fields_is_valid(struct slice value);
/* Returns the column type to declare to SQLite. The type causes no conversions, so each value keeps
 * the type it has in its record. The exception is a field that is compared with _key: there, a
 * number equals the string of its digits. */
const char *query_fields_type(const struct query_field *field);
/* Whether that exception gives the field numeric affinity, although its values may be strings. */
bool query_fields_is_numeric_beside_key(const struct query_field *field);
/* Returns the type to report to clients. For a field, it describes the sample: "INTEGER", "REAL",
 * "TEXT", or "" for mixed types. */
const char *query_fields_reported_type(const char *declared);

/* The text between two values of the previous record, with the name of a member. The records of a
 * topic mostly have the same names in the same order, so it usually need not be scanned again. */
struct query_gap {
    uint64_t words[3];
    uint64_t masks[3];
    uint8_t size; /* 0: it is not known */
    uint8_t name_at;
    uint8_t name_size;
    bool may_match; /* a wanted field has a name of this size */
};

/* The fields that one query uses. */
struct query_wanted {
    const struct query_field **fields;
    struct slice *values; /* values in the current record; null if the field is absent */
    size_t count;
    size_t hint;            /* index of the field that probably comes next */
    struct query_gap *gaps; /* for the first members; zeroed whenever the fields change */
    size_t gap_count;
};
/* Sets values, and stops when all are found. A member with the field's exact spelling is preferred
 * to one that differs in case. Returns false if memory runs out. */
NODISCARD bool query_fields_extract(struct query_wanted *wanted, struct slice value);
