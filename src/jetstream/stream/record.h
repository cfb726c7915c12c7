// Converts between stream messages and the records of their topic.
// SPDX-License-Identifier: Apache-2.0
//
// A message's payload is the record's value, its subject is the key, and each header line is a
// record header. In a key-value bucket, the key omits the prefix "$KV.<bucket>.", and a deleted key
// has a null value. If the header lines would not survive the conversion byte for byte, the whole
// block is stored in one header, Leat-Block. If the message supplies a key (Leat-Key), the subject
// is stored in the last header, Leat-Subject. In a bucket, Leat-Key is an ordinary header.
#pragma once

#include "broker/broker.h"
#include "lib/base/text.h"
#include "lib/record/build.h"

struct jetstream_parts {
    struct slice subject;
    struct slice header; /* the whole header block; empty if none */
    struct slice payload;
};

/* Returns "$KV.<bucket>." for a stream named KV_<bucket>, otherwise null. memory must be 4 bytes
 * larger than the name. */
struct slice jetstream_record_prefix(struct slice stream, uint8_t *memory);

/* Converts a message to a record. *out points into parts and the arena. May fail with
 * ERR_NO_MEMORY. */
enum err jetstream_record_build(const struct jetstream_parts *parts, struct slice prefix,
                                struct arena *arena, struct build_record *out);

/* The topic and prefixes that determine the subject of a record. */
struct jetstream_record_context {
    const struct broker_topic *topic;
    struct slice view_prefix;
    struct slice key_prefix;
    const struct slice *subjects; /* of a cluster stream; NULL: those of the topic's binding */
    size_t subject_count;
};
/* Returns the subject of a record. It points into the record or into scratch. */
struct slice jetstream_record_subject(const struct jetstream_record_context *place, bool is_ours,
                                      const struct record *record, struct text *scratch);
/* Converts a record to a message. is_ours means that the stream wrote the batch (BATCH_DELIVERED),
 * not a Kafka producer. *out points into the record and into scratch, which is cleared first. May
 * fail with ERR_NO_MEMORY. */
enum err jetstream_record_read(const struct jetstream_record_context *place, bool is_ours,
                               const struct record *record, struct text *scratch,
                               struct jetstream_parts *out);
