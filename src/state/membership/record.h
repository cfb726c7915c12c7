// The parts of the record codec that consumer, share and streams groups have in common.
// SPDX-License-Identifier: Apache-2.0
//
// consumer_record.c, share_record.c and streams_record.c describe the formats.
#pragma once

#include "lib/record/form.h"
#include "state/membership/parts.h"

struct consumer_env;

/* The kinds of records, with the numbers that their keys begin with. */
enum consumer_fact {
    CONSUMER_FACT_EPOCH = 3,
    CONSUMER_FACT_PARTITIONS = 4, /* written by older versions of Kafka; skipped */
    CONSUMER_FACT_MEMBER = 5,
    CONSUMER_FACT_TARGET_EPOCH = 6,
    CONSUMER_FACT_TARGET = 7,
    CONSUMER_FACT_CURRENT = 8,
    /* of share groups: share.h */
    SHARE_FACT_MEMBER = 10,
    SHARE_FACT_EPOCH = 11,
    SHARE_FACT_TARGET_EPOCH = 12,
    SHARE_FACT_TARGET = 13,
    SHARE_FACT_CURRENT = 14,
    SHARE_FACT_PARTITIONS = 15,
    CONSUMER_FACT_REGEX = 16,
    /* of streams groups: streams.h */
    STREAMS_FACT_EPOCH = 17,
    STREAMS_FACT_MEMBER = 19,
    STREAMS_FACT_TARGET_EPOCH = 20,
    STREAMS_FACT_TARGET = 21,
    STREAMS_FACT_CURRENT = 22,
    STREAMS_FACT_TOPOLOGY = 23,
};

/* The records that every kind of group has, under its own keys. */
struct record_facts {
    enum consumer_fact member;
    enum consumer_fact target_epoch;
    enum consumer_fact target;
    enum consumer_fact current;
};

/* Writes one group's records through env->record. */
struct record_writer {
    struct consumer_env *env;
    void *owner; /* for env->record */
    struct record_facts facts;
    bool *is_broken;             /* the group's flag, which any error sets */
    struct codec_output scratch; /* holds the value being encoded; free for other uses in between */
};

/* Starts a value with its version. */
struct form_out membership_record_begin(struct record_writer *writer);
/* Writes the value that membership_record_begin() started. name: a member id, an expression or
 * null. */
void membership_record_end(struct record_writer *writer, const struct form_out *w,
                           enum consumer_fact fact, struct slice name);
/* Writes an encoded value; a null value is a tombstone. */
void membership_record_put(struct record_writer *writer, enum consumer_fact fact, struct slice name,
                           struct slice value);
void membership_record_gone(struct record_writer *writer, enum consumer_fact fact,
                            struct slice name);
/* Writes tombstones for a member's records, in the order that Kafka brokers require. */
void membership_record_member_gone(struct record_writer *writer, struct slice member_id);
/* Writes the assignment epoch with the current time. */
void membership_record_target_epoch(struct record_writer *writer, int32_t assignment_epoch);
/* Writes the target of a member of a consumer or share group. */
void membership_record_target(struct record_writer *writer, struct slice member_id,
                              const struct group_parts *target);
/* Writes a section of tags with only tag 0, an array of count epochs. The caller adds the epochs.
 */
void membership_record_epochs_begin(struct form_out *w, size_t count);

/* Reads a value's version. Returns false if it is unsupported; a truncated value sets r->err. */
NODISCARD bool membership_record_take_version(struct form_in *r);
