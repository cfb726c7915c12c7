// Encodes and decodes the fields of records in Kafka's metadata log.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

/* A record starts with its frame version (1), type and version, as unsigned varints. Strings and
 * bytes are preceded by their size + 1 as an unsigned varint. Integers are big-endian. The record
 * ends with the number of tagged fields, always 0 here. */
void broker_metadata_add_head(struct text *out, uint32_t type, uint32_t version);
void broker_metadata_add_u8(struct text *out, uint8_t value);
void broker_metadata_add_i64(struct text *out, int64_t value);
void broker_metadata_add_varint(struct text *out, uint32_t value);
void broker_metadata_add_sized(struct text *out, struct slice bytes);

/* Each function consumes one field from the front of in. It returns false if the field is missing
 * or has an unexpected value. */
NODISCARD bool broker_metadata_take_head(struct slice *in, uint32_t type, uint32_t version);
NODISCARD bool broker_metadata_take_u8(struct slice *in, uint8_t *out);
NODISCARD bool broker_metadata_take_i64(struct slice *in, int64_t *out);
NODISCARD bool broker_metadata_take_varint(struct slice *in, uint32_t *out);
NODISCARD bool broker_metadata_take(struct slice *in, size_t size, struct slice *out);
NODISCARD bool broker_metadata_take_sized(struct slice *in, struct slice *out);
/* Checks that there are no tagged fields and no trailing bytes. */
NODISCARD bool broker_metadata_take_end(struct slice *in);
