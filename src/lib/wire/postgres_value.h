// PostgreSQL's data types, and the text and binary forms of their values.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

/* The object identifiers that PostgreSQL has assigned. */
enum wire_postgres_type {
    WIRE_POSTGRES_UNSPECIFIED = 0,
    WIRE_POSTGRES_BOOL = 16,
    WIRE_POSTGRES_BYTEA = 17,
    WIRE_POSTGRES_NAME = 19,
    WIRE_POSTGRES_INT8 = 20,
    WIRE_POSTGRES_INT2 = 21,
    WIRE_POSTGRES_INT4 = 23,
    WIRE_POSTGRES_TEXT = 25,
    WIRE_POSTGRES_OID = 26,
    WIRE_POSTGRES_JSON = 114,
    WIRE_POSTGRES_FLOAT4 = 700,
    WIRE_POSTGRES_FLOAT8 = 701,
    WIRE_POSTGRES_UNKNOWN = 705,
    WIRE_POSTGRES_BPCHAR = 1042,
    WIRE_POSTGRES_VARCHAR = 1043,
    WIRE_POSTGRES_DATE = 1082,
    WIRE_POSTGRES_TIME = 1083,
    WIRE_POSTGRES_TIMESTAMP = 1114,
    WIRE_POSTGRES_TIMESTAMPTZ = 1184,
    WIRE_POSTGRES_INTERVAL = 1186,
    WIRE_POSTGRES_TIMETZ = 1266,
    WIRE_POSTGRES_NUMERIC = 1700,
    WIRE_POSTGRES_UUID = 2950,
    WIRE_POSTGRES_JSONB = 3802,
};

/* Binary dates and timestamps count from 2000, which is this many days after 1970. */
#define WIRE_POSTGRES_EPOCH_DAYS INT64_C(10957)
#define WIRE_POSTGRES_DAY_US     INT64_C(86400000000)

struct wire_postgres_type_info {
    uint32_t type;
    int16_t size;         /* of the binary form; -1 if it varies */
    const char *name;     /* "int8" */
    const char *sql_name; /* "bigint" */
    uint32_t array_type;  /* of an array of such values; 0 if there is none */
};
/* Return NULL for an unknown type, or past the last one. */
const struct wire_postgres_type_info *wire_postgres_value_type(uint32_t type);
const struct wire_postgres_type_info *wire_postgres_value_type_at(size_t index);
/* Returns the type of an array's elements, or NULL if the type is not an array. */
const struct wire_postgres_type_info *wire_postgres_value_element(uint32_t array_type);

/* Appends a number such as "-1.50", "1e+20" or "Infinity" as a numeric. Returns false, and appends
 * nothing, if the text is no number or its point is more than 1,000 digits away. */
NODISCARD bool wire_postgres_value_add_numeric(struct text *out, struct slice number,
                                               bool is_binary);
/* These append the text forms. Times count from 1970, and offset_s is east of UTC. */
void wire_postgres_value_add_float(struct text *out, double number);
void wire_postgres_value_add_bytea(struct text *out, struct slice bytes);
void wire_postgres_value_add_date(struct text *out, int32_t days);
void wire_postgres_value_add_timestamp(struct text *out, int64_t time_us, int32_t offset_s);
void wire_postgres_value_add_interval(struct text *out, int64_t span_us);
/* Appends one or more times of day without the trailing zeros of their fractions. */
void wire_postgres_value_add_time(struct text *out, struct slice text);

/* Appends the text form of a parameter, except that a bytea becomes its bytes, and a binary
 * interval becomes a number of milliseconds such as "1500 ms". Returns false if the value is
 * malformed, is text that is not UTF-8, or is a binary array with several dimensions or more than 2
 * MiB of text. */
NODISCARD bool wire_postgres_value_decode(struct text *out, uint32_t type, struct slice value,
                                          bool is_binary);
