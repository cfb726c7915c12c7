// Protobuf schemas: parsed from .proto text or a descriptor, written in both forms, compared.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "schemas/faults.h"
#include "schemas/names.h"
#include "schemas/parsed.h"

enum schemas_protobuf_label {
    SCHEMAS_PROTOBUF_PLAIN,
    SCHEMAS_PROTOBUF_OPTIONAL,
    SCHEMAS_PROTOBUF_REQUIRED,
    SCHEMAS_PROTOBUF_REPEATED,
};

/* The numbers are those of FieldDescriptorProto. */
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
/* "double"; NULL: the kind is no scalar. */
const char *schemas_protobuf_scalar(enum schemas_protobuf_kind kind);

struct schemas_protobuf_option {
    struct slice name;  /* "deprecated", "(my.option).field" */
    struct slice value; /* as it is written, with quotes */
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
    struct slice name; /* as written; null: none */
    enum schemas_protobuf_kind kind;
    struct slice full; /* of messages and enums: the full name, without a leading dot */
    const struct schemas_protobuf_block *block; /* their definition; NULL: unknown */
};

struct schemas_protobuf_field {
    enum schemas_protobuf_label label;
    struct schemas_protobuf_type key; /* of maps */
    struct schemas_protobuf_type type;
    struct slice name;
    int64_t number; /* of an enum's value, too */
    struct schemas_protobuf_option *options;
    struct schemas_protobuf_oneof *oneof; /* NULL: none */
    struct schemas_protobuf_field *next;
};

/* Numbers or a name, of reserved and extensions. */
struct schemas_protobuf_range {
    struct slice name; /* null: numbers */
    int64_t first;
    int64_t last;  /* inclusive */
    bool is_first; /* of its statement */
    struct schemas_protobuf_range *next;
};

/* A message, an enum, an extend block. */
struct schemas_protobuf_block {
    struct slice name;
    struct slice full; /* with package and enclosing messages */
    bool is_enum;
    bool is_proto3; /* the syntax of its own file */
    struct schemas_protobuf_block *parent;
    struct schemas_protobuf_option *options;
    struct schemas_protobuf_field *fields;
    struct schemas_protobuf_oneof *oneofs;
    size_t oneof_count; /* while it is read */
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
    struct slice syntax; /* null: none is given, which means proto2 */
    struct slice package;
    struct schemas_protobuf_import *imports;
    struct schemas_protobuf_option *options;
    struct schemas_protobuf_block root; /* its messages, enums and extends */
    struct schemas_protobuf_service *services;
    struct schemas_names names;            /* blocks of the schema and its imports, by full name */
    struct schemas_protobuf_block **known; /* by row of protobuf_known.def; NULL where unused */
};

/* Text of a .proto file, or base64 of a FileDescriptorProto. ERR_INVALID: diag says what is wrong,
 * with line and column. */
NODISCARD enum err schemas_protobuf_parse(const struct schemas_source *source, bool is_lenient,
                                          struct arena *arena, struct schemas_protobuf *out,
                                          struct diag *diag);

/* Whether the message is the type that protoc makes for the entries of a map. */
bool schemas_protobuf_is_entry(const struct schemas_protobuf_block *block);
/* A repeated field of such entries as the map that it stands for, in memory; else the field. */
const struct schemas_protobuf_field *
schemas_protobuf_fold(const struct schemas_protobuf_field *field,
                      struct schemas_protobuf_field *memory);

/* --- protobuf_read.c: syntax alone --- */
NODISCARD enum err schemas_protobuf_read(struct slice text, struct arena *arena,
                                         struct schemas_protobuf *out, struct diag *diag);

/* --- protobuf_names.c: finds what types the names stand for --- */
NODISCARD enum err schemas_protobuf_resolve(struct schemas_protobuf *file,
                                            const struct schemas_source *source, bool is_lenient,
                                            struct arena *arena, struct diag *diag);

/* A message or enum of a resolved schema, of its imports, or a well-known one. NULL: none. */
const struct schemas_protobuf_block *schemas_protobuf_find(const struct schemas_protobuf *file,
                                                           struct slice full);

/* --- protobuf_text.c --- */
void schemas_protobuf_write(const struct schemas_protobuf *file, enum schemas_form form,
                            struct arena *arena, struct text *out);

/* --- protobuf_descriptor.c: FileDescriptorProto, the form that Python's client speaks --- */
/* Records name a nested message by its index among the nested types, map entries included. So a
 * message with both keeps its entry types, unless folds_maps is set. */
NODISCARD enum err schemas_protobuf_descriptor_read(struct slice bytes, bool folds_maps,
                                                    struct arena *arena,
                                                    struct schemas_protobuf *out);

/* --- protobuf_encode.c --- */
/* name: of the file. */
void schemas_protobuf_encode(const struct schemas_protobuf *file, struct slice name,
                             struct text *out);

/* --- protobuf_rules.c --- */
void schemas_protobuf_compare(const struct schemas_protobuf *reader,
                              const struct schemas_protobuf *writer, struct schemas_faults *faults);
