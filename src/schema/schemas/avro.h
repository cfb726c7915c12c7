// Avro schemas: parsing, canonical text and compatibility checks.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "schema/schemas/diffs.h"
#include "schema/schemas/json.h"
#include "schema/schemas/names.h"
#include "schema/schemas/parsed.h"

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

/* The logical types that affect how a value is displayed. Dates and timestamps stay integers. */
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
    struct slice space; /* the namespace; may be empty */
    struct slice simple;
};

struct schemas_avro_type;
struct schemas_avro_field {
    struct slice name;
    struct schemas_avro_type *type;
    const struct json_node *json;          /* doc, default, order, aliases and other attributes */
    const struct json_node *default_value; /* its default value, or NULL */
};

struct schemas_avro_type {
    enum schemas_avro_kind kind;
    uint32_t number;               /* unique within its schema */
    bool is_imported;              /* defined in another schema */
    bool is_written;               /* already printed, so later uses print only the name */
    struct schemas_avro_name name; /* for named types */
    struct schemas_avro_name *aliases;
    size_t alias_count;
    struct json_node *json; /* the definition; NULL for a bare primitive type name */
    struct schemas_avro_field *fields;
    struct schemas_names names;          /* field names or symbols */
    struct schemas_avro_type **branches; /* union branches, or the single item or value type */
    size_t count;                        /* number of fields or branches */
    int64_t size;                        /* size of a fixed */
    struct slice default_value;          /* the default symbol of an enum, or null */
    enum schemas_avro_logical logical;
    int32_t scale; /* scale of a decimal */
    struct schemas_mark mark;
};

struct schemas_avro {
    struct schemas_avro_type *root;
    uint32_t type_count;
};

/* Parses a schema. On ERR_INVALID, `diag` has the reason. is_lenient, meant for schemas stored long
 * ago, rejects only schemas that cannot be interpreted. */
enum err schemas_avro_parse(const struct schemas_source *source, bool is_lenient,
                            struct arena *arena, struct schemas_avro *out, struct diag *diag);
/* Returns the name of a primitive type, or NULL for other kinds. */
const char *schemas_avro_primitive(enum schemas_avro_kind kind);
/* Returns true if Avro defines the attribute. Other attributes are preserved unchanged. */
bool schemas_avro_is_builtin(struct slice attribute, const struct schemas_avro_type *type);
bool schemas_avro_is_field_builtin(struct slice attribute);

/* --- avro_text.c --- */
void schemas_avro_write(const struct schemas_avro *avro, enum schemas_form form,
                        struct arena *arena, struct text *out);

/* --- avro_rules.c: whether the reader's schema can read the writer's data --- */
void schemas_avro_compare(const struct schemas_avro *reader, const struct schemas_avro *writer,
                          struct schemas_diffs *diffs);
