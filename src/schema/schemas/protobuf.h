// Protobuf schemas as .proto text or descriptors: parsing, writing and compatibility checks.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "schema/schemas/diffs.h"
#include "schema/schemas/names.h"
#include "schema/schemas/parsed.h"

enum schemas_protobuf_label {
    SCHEMAS_PROTOBUF_PLAIN,
    SCHEMAS_PROTOBUF_OPTIONAL,
    SCHEMAS_PROTOBUF_REQUIRED,
    SCHEMAS_PROTOBUF_REPEATED,
};

/* The values match FieldDescriptorProto.Type. */
enum schemas_protobuf_kind {
    SCHEMAS_PROTOBUF_UNKNOWN,
    SCHEMAS_PROTOBUF_DOUBLE,
    SCHEMAS_PROTOBUF_FLOAT,
    SCHEMAS_PROTOBUF_INT64,
    SCHEMAS_PROTOBUF_UINT64,
    SCHEMAS_PROTOBUF_INT32,
    SCHEMAS_PROTOBUF_FIXED64,
    SCHEMAS_PROTOBUF_FIXED32,
    SCHEMAS_PROTOBUF_BOOL,
    SCHEMAS_PROTOBUF_STRING,
    SCHEMAS_PROTOBUF_GROUP,
    SCHEMAS_PROTOBUF_MESSAGE,
    SCHEMAS_PROTOBUF_BYTES,
    SCHEMAS_PROTOBUF_UINT32,
    SCHEMAS_PROTOBUF_ENUM,
    SCHEMAS_PROTOBUF_SFIXED32,
    SCHEMAS_PROTOBUF_SFIXED64,
    SCHEMAS_PROTOBUF_SINT32,
    SCHEMAS_PROTOBUF_SINT64,
};
/* Returns a name such as "double", or NULL if the kind is not a scalar. */
const char *schemas_protobuf_scalar(enum schemas_protobuf_kind kind);

struct schemas_protobuf_option {
    struct slice name;  /* "deprecated", "(my.option).field" */
    struct slice value; /* as written, with quotes */
    struct schemas_protobuf_option *next;
};

/* Limit on the oneofs of a message. */
#define SCHEMAS_PROTOBUF_ONEOFS_MAX 1000

struct schemas_protobuf_oneof {
    struct slice name;
    struct schemas_protobuf_option *options;
    struct schemas_protobuf_oneof *next;
};

struct schemas_protobuf_type {
    struct slice name; /* as written; null if absent */
    enum schemas_protobuf_kind kind;
    struct slice full; /* messages and enums: the full name, without a leading dot */
    const struct schemas_protobuf_block *block; /* their definition; NULL if unknown */
};

struct schemas_protobuf_field {
    enum schemas_protobuf_label label;
    struct schemas_protobuf_type key; /* for maps */
    struct schemas_protobuf_type type;
    struct slice name;
    int64_t number; /* the field number, or an enum value's number */
    struct schemas_protobuf_option *options;
    struct schemas_protobuf_oneof *oneof; /* NULL if not in a oneof */
    struct schemas_protobuf_field *next;
};

/* A number range or a name in a reserved or extensions statement. */
struct schemas_protobuf_range {
    struct slice name; /* null for a number range */
    int64_t first;
    int64_t last;  /* inclusive */
    bool is_first; /* the first range of its statement */
    struct schemas_protobuf_range *next;
};

/* A message, an enum or an extend block. */
struct schemas_protobuf_block {
    struct slice name;
    struct slice full; /* including the package and enclosing messages */
    bool is_enum;
    bool is_proto3; /* the syntax of the file that defines it */
    struct schemas_protobuf_block *parent;
    struct schemas_protobuf_option *options;
    struct schemas_protobuf_field *fields;
    struct schemas_protobuf_oneof *oneofs;
    size_t oneof_count; /* used during parsing */
    struct schemas_protobuf_range *reserved;
    struct schemas_protobuf_range *extensions;
    struct schemas_protobuf_block *messages;
    struct schemas_protobuf_block *enums;
    struct schemas_protobuf_block *extends;
    struct schemas_protobuf_block *next;
};

struct schemas_protobuf_method {
    struct slice name;
    struct schemas_protobuf_type input;
    struct schemas_protobuf_type output;
    bool streams_input;
    bool streams_output;
    struct schemas_protobuf_option *options;
    struct schemas_protobuf_method *next;
};

struct schemas_protobuf_service {
    struct slice name;
    struct schemas_protobuf_option *options;
    struct schemas_protobuf_method *methods;
    struct schemas_protobuf_service *next;
};

struct schemas_protobuf_import {
    struct slice path;
    bool is_public;
    bool is_weak;
    struct schemas_protobuf_import *next;
};

struct schemas_protobuf {
    struct slice syntax; /* null if absent, which means proto2 */
    struct slice package;
    struct schemas_protobuf_import *imports;
    struct schemas_protobuf_option *options;
    struct schemas_protobuf_block root; /* the top-level messages, enums and extends */
    struct schemas_protobuf_service *services;
    struct schemas_names names; /* blocks of the schema and its imports, by full name */
    /* the parsed types of protobuf_known.def, by row; NULL where unused */
    struct schemas_protobuf_block **known;
};

/* Parses the text of a .proto file, or a base64 FileDescriptorProto. On ERR_INVALID, `diag` has the
 * reason with line and column. */
NODISCARD enum err schemas_protobuf_parse(const struct schemas_source *source, bool is_lenient,
                                          struct arena *arena, struct schemas_protobuf *out,
                                          struct diag *diag);

/* Returns true if the message is a map entry type, as generated by protoc. */
bool schemas_protobuf_is_entry(const struct schemas_protobuf_block *block);
/* If the field is a repeated map entry, returns the equivalent map field, built in `memory`.
 * Otherwise returns the field itself. */
const struct schemas_protobuf_field *
schemas_protobuf_fold(const struct schemas_protobuf_field *field,
                      struct schemas_protobuf_field *memory);

/* --- protobuf_read.c: syntax only --- */
NODISCARD enum err schemas_protobuf_read(struct slice text, struct arena *arena,
                                         struct schemas_protobuf *out, struct diag *diag);

/* --- protobuf_names.c: resolves type names --- */
NODISCARD enum err schemas_protobuf_resolve(struct schemas_protobuf *file,
                                            const struct schemas_source *source, bool is_lenient,
                                            struct arena *arena, struct diag *diag);

/* Finds a message or enum in a resolved schema, its imports or the well-known types; or NULL. */
const struct schemas_protobuf_block *schemas_protobuf_find(const struct schemas_protobuf *file,
                                                           struct slice full);

/* --- protobuf_decode.c --- */
/* Returns true for a well-known type whose JSON is not an object of its fields. */
bool schemas_protobuf_decode_is_mapped(const struct schemas_protobuf_block *block);

/* --- protobuf_text.c --- */
void schemas_protobuf_write(const struct schemas_protobuf *file, enum schemas_form form,
                            struct arena *arena, struct text *out);

/* --- protobuf_descriptor.c: FileDescriptorProto, which the Python client sends --- */
/* Parses a descriptor, and turns its map entry types back into map<K, V> fields. Records identify a
 * nested message by its index among the nested types, which include the entry types. A message with
 * both maps and other nested messages therefore keeps its entry types, unless folds_maps is set. */
NODISCARD enum err schemas_protobuf_descriptor_read(struct slice bytes, bool folds_maps,
                                                    struct arena *arena,
                                                    struct schemas_protobuf *out);

/* --- protobuf_encode.c --- */
/* `name` is the file name. */
void schemas_protobuf_encode(const struct schemas_protobuf *file, struct slice name,
                             struct text *out);

/* --- protobuf_rules.c --- */
void schemas_protobuf_compare(const struct schemas_protobuf *reader,
                              const struct schemas_protobuf *writer, struct schemas_diffs *diffs);
