// Messages of streams as records of their topic, and back.
// SPDX-License-Identifier: Apache-2.0
//
// A message's payload is the record's value, its subject the key, each header line a header. The
// key of a key-value bucket's record lacks the prefix "$KV.<bucket>.", and a deleted key has a null
// value. Header lines that a record could not give back byte for byte lie together in one header
// Leat-Block; where the message brings a key (Leat-Key), the last header, Leat-Subject, has the
// subject. In a bucket, Leat-Key is an ordinary header.
#pragma once

#include "base/text.h"
#include "broker/broker.h"
#include "record/build.h"

struct jetstream_parts {
    struct slice subject;
    struct slice header; /* the whole block; empty: none */
    struct slice payload;
};

/* "$KV.<bucket>." for a stream KV_<bucket>; else null. memory: as long as the name, and 4 bytes
 * more. */
struct slice jetstream_record_prefix(struct slice stream, uint8_t *memory);

/* *out points into the parts and the arena. ERR_NO_MEMORY. */
NODISCARD enum err jetstream_record_make(const struct jetstream_parts *parts, struct slice prefix,
                                         struct arena *arena, struct build_record *out);
/* The same for a message without headers. False: the record needs a header for its subject. */
static inline bool jetstream_record_make_plain(struct slice subject, struct slice payload,
                                               struct slice prefix, struct build_record *out)
{
    bool is_plain = subject.size >= prefix.size &&
                    slice_equal_short(slice_make(subject.data, prefix.size), prefix);
    size_t cut = is_plain ? prefix.size : 0;
    *out = (struct build_record){.key = slice_make(subject.data + cut, subject.size - cut),
                                 .value = payload};
    return is_plain;
}

/* Where a record lies. */
struct jetstream_place {
    const struct broker_topic *topic;
    struct slice view_prefix;
    struct slice key_prefix;
};
/* The subject of a record, in the record or in scratch. */
struct slice jetstream_record_subject(const struct jetstream_place *place, bool is_ours,
                                      const struct record *record, struct text *scratch);
/* is_ours: the record is of a stream's own batch (BATCH_DELIVERED), not of a Kafka producer. *out
 * points into the record and scratch, which is cleared first. ERR_NO_MEMORY. */
NODISCARD enum err jetstream_record_read(const struct jetstream_place *place, bool is_ours,
                                         const struct record *record, struct text *scratch,
                                         struct jetstream_parts *out);
