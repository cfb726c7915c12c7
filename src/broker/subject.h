// Subjects of records, and partitions as subjects.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/slice.h"
#include "lib/record/batch.h"

enum broker_subject_limit {
    BROKER_SUBJECT_PREFIX_SIZE_MAX = 64,
    /* prefix, topic with every byte escaped, partition, two dots */
    BROKER_SUBJECT_VIEW_SIZE_MAX = BROKER_SUBJECT_PREFIX_SIZE_MAX + 3 * 249 + 10 + 2,
    BROKER_SUBJECT_BUCKET_SIZE_MAX = 256 + 8, /* names of streams have at most 255 bytes */
    /* Longer keys do not count as subjects. */
    BROKER_SUBJECT_SIZE_MAX = 1024,
};

/* One token without wildcards, at most BROKER_SUBJECT_PREFIX_SIZE_MAX bytes of printable ASCII. */
bool broker_subject_prefix_is_legal(struct slice prefix);

/* Writes "<prefix>.<topic>.<partition>" ('.' in the topic as %2E) to out,
 * BROKER_SUBJECT_VIEW_SIZE_MAX bytes; partition < 0: "<prefix>.<topic>". Prefix and topic name must
 * be valid. */
struct slice broker_subject_view(struct slice prefix, struct slice topic, int32_t partition,
                                 uint8_t *out);

enum broker_subject_kind {
    BROKER_SUBJECT_OTHER,     /* not below the prefix */
    BROKER_SUBJECT_TOPIC,     /* <prefix>.<topic> */
    BROKER_SUBJECT_PARTITION, /* <prefix>.<topic>.<partition> */
    BROKER_SUBJECT_NOTHING,   /* below the prefix, but not a valid topic or partition */
};

/* Parses a literal subject. The topic's name goes to topic (BROKER_SUBJECT_VIEW_SIZE_MAX bytes) and
 * *out_topic; only the spelling of broker_subject_view() is accepted. */
enum broker_subject_kind broker_subject_parse(struct slice prefix, struct slice subject,
                                              uint8_t *topic, struct slice *out_topic,
                                              int32_t *out_partition);
/* Whether the subject or filter has the prefix as its first token, followed by more. */
bool broker_subject_is_view(struct slice prefix, struct slice subject);

/* A record's place and the filters bound to its topic. */
struct broker_subject_place {
    struct slice prefix;
    struct slice topic;
    int32_t partition;
    const struct slice *bound; /* valid filters */
    size_t bound_count;
};

/* The records of a key-value bucket, the stream KV_<bucket>, have keys without the first two tokens
 * of their subjects. Writes "$KV.<bucket>." to out (BROKER_SUBJECT_BUCKET_SIZE_MAX bytes) and
 * returns it, or null if the stream is not a bucket. */
struct slice broker_subject_bucket(struct slice stream, uint8_t *out);

/* Whether the filters match the literal subject. Never for reserved subjects or the view's. */
bool broker_subject_is_bound(const struct broker_subject_place *place, struct slice subject);
/* The record's bound subject, or a null slice if it has only its partition's subject. Points into
 * the record, which passed batch_check_records. Reserved subjects and those in the view never
 * count. prefix may be null. */
struct slice broker_subject_bound(const struct broker_subject_place *place,
                                  const struct record *record);
/* The subject of a record that passed batch_check_records: the first Leat-Subject header if it is a
 * bound literal subject, else the key if it is one, else the partition's subject. Points into the
 * record or into scratch (BROKER_SUBJECT_VIEW_SIZE_MAX bytes). */
struct slice broker_subject_of(const struct broker_subject_place *place,
                               const struct record *record, uint8_t *scratch);
