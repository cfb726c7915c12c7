// Avro schemas: parsed, written as canonical text, compared.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "schemas/faults.h"
#include "schemas/json.h"
#include "schemas/names.h"
#include "schemas/parsed.h"

enum schemas_avro_kind {
    SCHEMAS_AVRO_NULL,
    SCHEMAS_AVRO_BOOLEAN,
    SCHEMAS_AVRO_INT,
    SCHEMAS_AVRO_LONG,
    SCHEMAS_AVRO_FLOAT,
    SCHEMAS_AVRO_DOUBLE,
    SCHEMAS_AVRO_BYTES,
    SCHEMAS_AVRO_STRING,
    SCHEMAS_AVRO_ARRAY, /* primitive types are before this */
    SCHEMAS_AVRO_MAP,
    SCHEMAS_AVRO_UNION,
    SCHEMAS_AVRO_RECORD, /* named types begin here */
    SCHEMAS_AVRO_ENUM,
    SCHEMAS_AVRO_FIXED,
};

/* The logical types that change how a value is shown. Dates and timestamps stay integers. */
enum schemas_avro_logical {
    SCHEMAS_AVRO_PLAIN,
    SCHEMAS_AVRO_DECIMAL,
    SCHEMAS_AVRO_BIG_DECIMAL,
    SCHEMAS_AVRO_VARIABLE_DECIMAL, /* Debezium's record of a scale and an unscaled value */
    SCHEMAS_AVRO_UUID,             /* on a fixed of 16 bytes */
    SCHEMAS_AVRO_DURATION,         /* on a fixed of 12 bytes */
    SCHEMAS_AVRO_TIME,             /* a date or a timestamp */
};

struct schemas_avro_name {
    struct slice full;  /* with the namespace */
    struct slice space; /* empty: none */
    struct slice simple;
};

struct schemas_avro_type;
struct schemas_avro_field {
    struct slice name;
    struct schemas_avro_type *type;
    const struct schemas_json *json;    /* doc, default, order, aliases and other attributes */
    const struct schemas_json *initial; /* its default; NULL: none */
};

struct schemas_avro_type {
    enum schemas_avro_kind kind;
    uint32_t number;               /* of this type in its schema */
    bool is_imported;              /* defined in another schema */
    bool is_written;               /* while it is printed: its name is enough from now on */
    struct schemas_avro_name name; /* of named types */
    struct schemas_avro_name *aliases;
    size_t alias_count;
    struct schemas_json *json; /* the definition; NULL: only the name of a primitive type */
    struct schemas_avro_field *fields;
    struct schemas_names names;          /* of fields or symbols */
    struct schemas_avro_type **branches; /* of a union; items and values as the only one */
    size_t count;                        /* of fields or branches */
    int64_t size;                        /* of fixed */
    struct slice initial;                /* the default symbol of an enum; null: none */
    enum schemas_avro_logical logical;
    int32_t scale; /* of a decimal */
};

struct schemas_avro {
    struct schemas_avro_type *root;
    uint32_t type_count;
};

/* ERR_INVALID: diag says what is wrong. With is_lenient only what cannot be understood is refused:
 * for schemas that have been stored long ago. */
NODISCARD enum err schemas_avro_parse(const struct schemas_source *source, bool is_lenient,
                                      struct arena *arena, struct schemas_avro *out,
                                      struct diag *diag);
/* The names of primitive types; NULL: another kind. */
const char *schemas_avro_primitive(enum schemas_avro_kind kind);
/* Whether an attribute belongs to Avro's own; others are kept as they are. */
bool schemas_avro_is_own(struct slice attribute, const struct schemas_avro_type *type);
bool schemas_avro_is_own_of_field(struct slice attribute);

/* --- avro_text.c --- */
void schemas_avro_write(const struct schemas_avro *avro, enum schemas_form form,
                        struct arena *arena, struct text *out);

/* --- avro_rules.c: can the reader read what the writer wrote? --- */
void schemas_avro_compare(const struct schemas_avro *reader, const struct schemas_avro *writer,
                          struct schemas_faults *faults);
