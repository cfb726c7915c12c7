// Sinks into Iceberg tables whose columns follow the schemas of their input.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/continuous/definition.h"
#include "sql/query/decode.h"
#include "sql/query/fields.h"

struct continuous_change;
struct continuous_partition;
struct continuous_task;
struct query_topic;

/* The fields that a task has found in the schema of a record, and that its plan lacks. */
struct continuous_follow_addition {
    struct continuous *continuous;
    struct text key;      /* of the query */
    struct uuid state_id; /* these two identify the definition that the task ran */
    int64_t serial;
    size_t input;
    struct query_fields fields;
};

/* The last request of a task to add columns. Core 0 owns it. */
struct continuous_follow_attempt {
    bool is_pending;
    enum err err;
    struct diag message; /* if err is set */
};

/* The schemas of an input that are known to fit the plan. */
struct continuous_follow_checked {
    struct query_decode_schema list[QUERY_DECODE_SCHEMAS_MAX];
    size_t count;
    size_t eviction_count; /* of the decoder's cache; an eviction invalidates the pointers */
};

/* --- follow_types.c --- */
/* Appends a typed field for each field of the schema; a name may repeat. Errors: ERR_NO_MEMORY, and
 * ERR_UNSUPPORTED unless the values are Avro records or Protobuf messages. */
enum err continuous_follow_types_list(struct query_decode_schema schema, struct query_fields *out);
/* Adds the field with its type, unless the list has its name or a built-in column does. Errors:
 * ERR_NO_MEMORY. */
enum err continuous_follow_types_add(struct query_fields *fields, const struct query_field *field);
/* Returns true if a column of the first field's type keeps the values of the second. */
bool continuous_follow_types_fit(const struct query_field *column, const struct query_field *field);
void continuous_follow_types_name(const struct query_field *field, struct text *out);

/* --- follow_plan.c: on the thread that plans --- */
/* A list of the topics whose fields come from schemas. */
struct continuous_follow_topic {
    struct continuous_follow_topic *next;
    struct slice name;
    struct query_fields fields;
};
/* Returns true if the change replaces a sink that follows schemas, and keeps its SELECT. */
bool continuous_follow_plan_is_kept(const struct continuous_change *change);
/* Completes the description of a topic with the fields of its schemas, if it has any, and adds it
 * to the list. Errors, described in diag: ERR_AGAIN, ERR_NO_MEMORY. */
enum err continuous_follow_plan_describe(struct continuous_change *change,
                                         const struct query_topic *opened,
                                         struct continuous_follow_topic **list,
                                         struct operator_topic *topic, struct diag *diag);
/* Marks the followed inputs in the draft, and checks the columns after an addition. Errors:
 * ERR_NO_MEMORY, and ERR_INVALID with the reason in change->diag. */
enum err continuous_follow_plan_end(struct continuous_change *change,
                                    const struct continuous_follow_topic *list);
void continuous_follow_plan_release(struct continuous_follow_topic *list);

/* --- follow.c --- */
/* Fails the task unless its plan has the fields of the value that was decoded last. On a thread. */
enum err continuous_follow_check(const struct continuous_partition *partition,
                                 struct operator_record *record);
/* Call on core 0 when a task has failed. If it lacks columns, this has them added, or makes the
 * failure a pause if that was refused. */
void continuous_follow_request(struct continuous_task *task);
/* Turns the change of such a request into a replacement, or fails it if it is outdated. */
enum err continuous_follow_admit(struct continuous_change *change);
void continuous_follow_clear(struct continuous_task *task);
