// Encodes and decodes one record of the metadata log.
// SPDX-License-Identifier: Apache-2.0
//
// A record's value is a frame version (1), the record's type and its version, as unsigned varints,
// then the message of that type and version.
#pragma once

#include "lib/base/text.h"
#include "lib/wire/kafka_metadata_records.h"

enum cluster_record_type {
#define CLUSTER_RECORD(number, name, message) CLUSTER_RECORD_##name = number,
#include "cluster/metadata/records.def"
#undef CLUSTER_RECORD
};

struct cluster_record {
    enum cluster_record_type type;
    union {
#define CLUSTER_RECORD(number, name, message) struct kafka_##message##_record message;
#include "cluster/metadata/records.def"
#undef CLUSTER_RECORD
    };
};

/* Slices point into value; arrays are allocated in the arena. Errors: ERR_UNSUPPORTED (a type or
 * version that Kafka 4.4 does not write) and ERR_CORRUPT (truncated, malformed or with trailing
 * bytes), both with a message; ERR_NO_MEMORY. */
enum err cluster_record_decode(struct slice value, struct arena *arena, struct cluster_record *out,
                               struct diag *diag);
/* Writes the record in the newest version of its type. */
void cluster_record_encode(const struct cluster_record *record, struct wire_writer *w);
/* Returns the type's name, such as "PARTITION", or NULL if it is unknown. */
const char *cluster_record_name(uint32_t type);

/* The catalogue stores ACLs and SCRAM users as records of version 0 without tagged fields. The next
 * two functions encode and decode such records. The record's type must have no arrays. */
void cluster_record_store(const struct cluster_record *record, struct text *out);
/* Returns false unless value is exactly what cluster_record_store() writes for a record of this
 * type. Slices point into value. */
NODISCARD bool cluster_record_load(struct slice value, enum cluster_record_type type,
                                   struct cluster_record *out);
