// What the three kinds of schemas have in common: a text, what it imports, and its canonical form.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/arena.h"
#include "base/text.h"

enum schemas_type { SCHEMAS_AVRO, SCHEMAS_JSON, SCHEMAS_PROTOBUF, SCHEMAS_TYPE_COUNT };

/* A schema that another one refers to. */
struct schemas_import {
    struct slice name; /* a type's full name, the text of a $ref, or the path of an import */
    struct slice text;
    bool is_direct; /* false: only another import refers to it */
};

struct schemas_source {
    enum schemas_type type;
    struct slice text;
    const struct schemas_import *imports; /* those without imports of their own first */
    size_t import_count;
    uint64_t seed;   /* of hash maps */
    bool folds_maps; /* a Protobuf descriptor loses all its entry types, even if indexes change */
};

enum schemas_form {
    SCHEMAS_FORM_PLAIN,      /* canonical text, as it is stored */
    SCHEMAS_FORM_EQUAL,      /* the same for schemas that are one within a subject; never stored */
    SCHEMAS_FORM_NORMALIZED, /* with normalize=true */
    SCHEMAS_FORM_RESOLVED,   /* Avro: imported types are written where they are used */
    SCHEMAS_FORM_DESCRIPTOR, /* Protobuf: FileDescriptorProto in base64 */
};

struct schemas_parsed;

/* "AVRO", "JSON", "PROTOBUF". */
const char *schemas_parsed_type_name(enum schemas_type type);
NODISCARD bool schemas_parsed_type_read(struct slice name, enum schemas_type *out);

/* The result lives in the arena. ERR_INVALID: diag says what is wrong. is_lenient: refuses only
 * what cannot be understood, for schemas that were stored long ago. */
NODISCARD enum err schemas_parsed_make(const struct schemas_source *source, bool is_lenient,
                                       struct arena *arena, struct schemas_parsed **out,
                                       struct diag *diag);
void schemas_parsed_write(const struct schemas_parsed *parsed, enum schemas_form form,
                          struct arena *arena, struct text *out);

/* Without the byte order mark that some editors put at the start of a file. */
struct slice schemas_parsed_without_mark(struct slice text);

/* ERR_INVALID, with words in which '%' stands for the name. */
enum err schemas_parsed_refuse(struct diag *diag, const char *words, struct slice name);

/* A key or value, without the id of its schema. */
struct schemas_decode_input {
    struct slice payload;
    /* Protobuf's message indexes, if a header has them after the id. Null: the id and the indexes
     * are in front of the payload. */
    struct slice indexes;
    /* Each date or timestamp is written as the name of its Avro logical type, not as a number. */
    bool names_times;
};
/* The payload as JSON. False: it was not written with this schema; out has a part of it. */
NODISCARD bool schemas_parsed_decode(const struct schemas_parsed *parsed,
                                     const struct schemas_decode_input *input, struct text *out);

struct schemas_faults;
/* Can the reader understand what was written with the writer's schema? Both are of one type.
 * allows_properties: JSON's compatibilityPolicy LENIENT. */
void schemas_parsed_compare(const struct schemas_parsed *reader,
                            const struct schemas_parsed *writer, bool allows_properties,
                            struct schemas_faults *faults);
