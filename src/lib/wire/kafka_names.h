// Finds the account-scoped names in a Kafka message: topics, groups and transactional ids.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stddef.h>

#include "lib/base/arena.h"

enum kafka_name_kind {
    KAFKA_NAME_STRUCT, /* a struct that contains names */
    KAFKA_NAME_TOPIC,
    KAFKA_NAME_ID,           /* a group or a transactional id */
    KAFKA_NAME_RESOURCE,     /* a resource whose type is in a neighbouring field */
    KAFKA_NAME_SUBSCRIPTION, /* an encoded consumer subscription, with topic names */
    KAFKA_NAME_ASSIGNMENT,   /* an encoded consumer assignment, with topic names */
    KAFKA_NAME_WORDS,        /* a human-readable message that may quote names */
};

/* A field of a message, as tools/schema_names.py describes it. */
struct kafka_name {
    enum kafka_name_kind kind;
    size_t offset;
    size_t count_offset; /* 0 if the field is not an array */
    size_t type_offset;  /* offset of the int8 resource type */
    const struct kafka_names *inner;
    bool is_pointer; /* a nullable pointer to a struct */
};

/* The fields of a struct that are names or contain names. */
struct kafka_names {
    const struct kafka_name *fields;
    size_t count;
    size_t size; /* size of the struct */
};

struct wire_kafka_names_visit {
    /* May replace the name. Returns false to hide it, which removes the array element that contains
     * it. */
    bool (*fn)(struct wire_kafka_names_visit *visit, enum kafka_name_kind kind, int8_t type,
               struct slice *name);
    struct arena *arena;
    bool has_failed; /* out of memory; fn may set it too */
};

/* Visits each name in the message. Arrays that contain names are copied first, because they may be
 * shared. Returns false if a hidden name is not inside any array. */
bool wire_kafka_names_walk(const struct kafka_names *names, void *message,
                           struct wire_kafka_names_visit *visit);
