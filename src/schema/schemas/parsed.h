// The common interface of the three schema types: source text, imports and canonical forms.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/arena.h"
#include "lib/base/text.h"

enum schemas_type { SCHEMAS_AVRO, SCHEMAS_JSON, SCHEMAS_PROTOBUF, SCHEMAS_TYPE_COUNT };

/* A schema that another one refers to. */
struct schemas_import {
    struct slice name; /* a type's full name, the text of a $ref, or the path of an import */
    struct slice text;
    bool is_direct; /* false: only referenced by another import */
};

struct schemas_source {
    enum schemas_type type;
    struct slice text;
    const struct schemas_import *imports; /* in dependency order */
    size_t import_count;
    uint64_t seed; /* seed for hash maps */
    /* write every map of a Protobuf descriptor as map<K, V>, even if message indexes change */
    bool folds_maps;
};

enum schemas_form {
    SCHEMAS_FORM_PLAIN,      /* the canonical text that is stored */
    SCHEMAS_FORM_EQUAL,      /* for equality within a subject; never stored */
    SCHEMAS_FORM_NORMALIZED, /* with normalize=true */
    SCHEMAS_FORM_RESOLVED,   /* Avro: with imported types inlined */
    SCHEMAS_FORM_DESCRIPTOR, /* Protobuf: FileDescriptorProto in base64 */
};

struct schemas_parsed;
struct schemas_protobuf_block;

/* "AVRO", "JSON", "PROTOBUF". */
const char *schemas_parsed_type_name(enum schemas_type type);
NODISCARD bool schemas_parsed_type_read(struct slice name, enum schemas_type *out);

/* Parses a schema into the arena. On ERR_INVALID, `diag` has the reason. is_lenient, meant for
 * schemas stored long ago, rejects only schemas that cannot be interpreted. */
enum err schemas_parsed_create(const struct schemas_source *source, bool is_lenient,
                               struct arena *arena, struct schemas_parsed **out, struct diag *diag);
void schemas_parsed_write(const struct schemas_parsed *parsed, enum schemas_form form,
                          struct arena *arena, struct text *out);

/* Each of these returns NULL if the schema has another type. */
const struct schemas_avro *schemas_parsed_avro(const struct schemas_parsed *parsed);
const struct schemas_jsonschema *schemas_parsed_json(const struct schemas_parsed *parsed);
const struct schemas_protobuf *schemas_parsed_protobuf(const struct schemas_parsed *parsed);

/* Sets `diag` to the message, with '%' replaced by the name, and returns ERR_INVALID. */
enum err schemas_parsed_refuse(struct diag *diag, const char *message, struct slice name);

/* The logical type of a decoded value, which its JSON does not show. */
enum schemas_mark_kind {
    SCHEMAS_MARK_NONE,
    SCHEMAS_MARK_BYTES,      /* a string has the bytes themselves, not their base64 */
    SCHEMAS_MARK_NAN,        /* null stands for a NaN */
    SCHEMAS_MARK_DECIMAL,    /* with a fixed scale */
    SCHEMAS_MARK_DATE,       /* days since 1970 */
    SCHEMAS_MARK_TIME,       /* since 1970, in units of 10^-scale seconds */
    SCHEMAS_MARK_LOCAL_TIME, /* the same, as a reading of local clocks */
};
struct schemas_mark {
    uint32_t offset; /* of the value in the JSON */
    uint8_t kind;
    uint8_t
        precision; /* the digits of a decimal, or those of a time after the second; 0: unknown */
    uint8_t scale;
    bool lacks_zone;  /* Debezium has written a reading of local clocks as a time in UTC */
    uint32_t rest_ns; /* the part of a time that the JSON omits */
};

/* A record key or value, without its schema id. */
struct schemas_decode_input {
    struct slice payload;
    /* Protobuf's message indexes, if a header carries them after the id. Null if the id and the
     * indexes precede the payload. */
    struct slice indexes;
    /* Write each date or timestamp as the name of its Avro logical type instead of a number. */
    bool names_times;
    /* Optional. Receives an array of struct schemas_mark, in the order of their offsets. */
    struct text *marks;
    /* Optional. Receives the message of a Protobuf payload. */
    const struct schemas_protobuf_block **message;
};
/* Appends the payload as JSON. Returns false, leaving partial output, if the payload does not match
 * the schema. */
NODISCARD bool schemas_parsed_decode(const struct schemas_parsed *parsed,
                                     const struct schemas_decode_input *input, struct text *out);

/* A record key or value to encode. */
struct schemas_encode_input {
    int32_t id;           /* of the schema */
    struct slice json;    /* in the form that decoding writes; a lone string needs no quotes */
    struct slice message; /* Protobuf: the name of the message, or null for the first */
    /* The strings are cells of a table, and are converted to the types that the schema expects. */
    bool has_cells;
    char decimal_mark; /* of the cells: '.', ',' or 0 if it is unknown */
};
/* Appends what Confluent's serializers write: a zero byte, the id and the payload. Returns false,
 * leaving partial output, if the value does not match the schema; `diag` then names the field. */
NODISCARD bool schemas_parsed_encode(const struct schemas_parsed *parsed,
                                     const struct schemas_encode_input *input, struct text *out,
                                     struct diag *diag);

struct schemas_diffs;
/* Checks whether the reader's schema can read data written with the writer's. Both must have the
 * same type. allows_properties is compatibilityPolicy LENIENT, for JSON schemas. */
void schemas_parsed_compare(const struct schemas_parsed *reader,
                            const struct schemas_parsed *writer, bool allows_properties,
                            struct schemas_diffs *diffs);
