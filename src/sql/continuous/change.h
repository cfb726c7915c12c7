// A change to the catalogue: a client's statement, or the completion of an earlier one.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/continuous/port.h"
#include "sql/continuous/state.h"

struct query_engine;

#define CONTINUOUS_CHANGE_SETTINGS_MAX 10

/* Core 0 owns it, except while its job runs. */
struct continuous_change {
    struct continuous *continuous;
    struct list node;
    struct continuous_request request; /* done is NULL if no client is waiting */
    struct broker_caller caller;
    struct continuous_result result;
    struct arena arena;
    struct syntax_statement statement;
    size_t added_at, added_size; /* the part of its text that the request lacks */
    struct slice key;
    struct continuous_query *query;     /* NULL while the name is not in the catalogue */
    struct continuous_definition draft; /* the definition to store; it owns nothing */
    struct continuous_definition *next; /* the same, while it is being written */
    struct operator_plan *plan;         /* replaces the query's plan when the draft is stored */
    struct continuous_job job;
    struct s3_client *bucket;          /* while the job checks an Iceberg table */
    struct database_session *database; /* while a table of PostgreSQL is inspected */
    struct diag diag;                  /* the reason why a job or a call failed */
    bool needs_trial;                  /* the records of the sink's target expire; see trial.h */
    int64_t trial_age_ms;              /* of the oldest row that the trial has found */
    bool is_stopping;                  /* waits for the query's tasks to stop */
    bool is_removing;                  /* writes a tombstone instead of the draft */
    /* RENAME and CASCADE change several definitions, each in a *part* of the statement. */
    bool has_more;     /* another part follows this one */
    size_t part_count; /* counts the parts that have ended */
    size_t step;       /* the next topic to create or delete, or the next task to fence */
    struct text value; /* the encoded draft */
    char transactional_id[CONTINUOUS_PORT_NAME_SIZE];
    struct broker_setting_pair settings[CONTINUOUS_CHANGE_SETTINGS_MAX];
    char mark[24]; /* the values of two settings */
    char retention[24];
    int64_t offset;          /* in __queries, of the definition for which the answer waits */
    int64_t refreshed;       /* the frontier for which REFRESH waits instead */
    struct core_timer timer; /* ends that wait */
    union {
        struct broker_call enter;
        struct broker_append append;
        struct broker_topic_create create;
        struct broker_topic_delete delete;
        struct continuous_transaction fence;
    };
};

/* --- change.c --- */
/* Begins the statement that has waited longest, if there is one. */
void continuous_change_next(struct continuous *continuous);
/* Begins a change that only settles the query. */
void continuous_change_settle(struct continuous_query *query);
/* Fails the waiting statements, and cancels the job of the running one. */
void continuous_change_refuse_all(struct continuous *continuous);
/* Sets the result's message and returns err, which becomes the result's error. */
enum err continuous_change_fail(struct continuous_change *change, enum err err, const char *format,
                                ...) PRINTF_LIKE(3, 4);
enum err continuous_change_fail_for_memory(struct continuous_change *change);
/* Returns a name such as "materialized view". */
const char *continuous_change_noun(enum syntax_object object);
/* Gives the change up because another node has changed the catalogue. A statement runs again. */
void continuous_change_repeat(struct continuous_change *change);
/* Runs change->job on a thread. If none can be started, it calls its done inside the call. */
void continuous_change_submit(struct continuous_change *change);
/* Answers the client and frees the change. */
void continuous_change_end(struct continuous_change *change);
/* Lets the next change begin. If the statement has paused or replaced a query, the answer follows
 * when no task has the old definition, or after a time limit. */
void continuous_change_end_when_applied(struct continuous_change *change);
/* Sends those answers that need not wait any longer. */
void continuous_change_answer(struct continuous *continuous);
/* Returns the stored form of a name in the caller's account. Errors: ERR_INVALID, ERR_NO_MEMORY. */
enum err continuous_change_name(struct continuous_change *change, struct slice name,
                                struct continuous_topic *out);
/* Makes the definition of this kind and stored name the one that the change stores. Errors:
 * ERR_NO_MEMORY. */
enum err continuous_change_select(struct continuous_change *change, uint8_t kind,
                                  struct slice stored);
/* Fails the change with ERR_ACCESS unless the caller may perform the operation on the topic. */
enum err continuous_change_authorize(struct continuous_change *change,
                                     enum security_acl_operation operation,
                                     const struct continuous_topic *topic);
/* Fails the change with ERR_INVALID if this node is a cluster member and the topic is local. */
enum err continuous_change_check_shared(struct continuous_change *change,
                                        const struct continuous_topic *topic);

/* --- create.c --- */
/* Plans and checks CREATE MATERIALIZED VIEW or CREATE SINK, then stores or explains it. */
void continuous_create_begin(struct continuous_change *change);
/* If the draft needs a dead-letter topic and has none, has it created. */
enum err continuous_create_dead_topic(struct continuous_change *change);

/* --- plain.c --- */
/* Fails the change unless the caller may create a plain view of that name, and it is free. */
enum err continuous_plain_check_name(struct continuous_change *change,
                                     const struct continuous_topic *name);
/* Checks the query of CREATE VIEW on a thread, then stores it. */
void continuous_plain_create(struct continuous_change *change);
/* Ends such a check: it stores the draft, or fails the change with change->diag. */
void continuous_plain_checked(struct continuous_job *job, enum err err);
/* Prepares a part of RENAME. */
enum err continuous_plain_rename(struct continuous_change *change);
/* Sets out to the statement with the queries of its plain views in place of their names, and with
 * copies of its functions. It runs in the job of the change, and describes an error in the change.
 */
enum err continuous_plain_expand(struct continuous_change *change, struct query_engine *engine,
                                 const struct syntax_statement *statement,
                                 struct syntax_statement *out);

/* --- function.c --- */
/* Clears change->query if DROP names other parameters than the function has. */
void continuous_function_match(struct continuous_change *change);
/* Fails the change if the name is reserved, if the caller may not create the function, or if its
 * parameters differ from those of the function that it replaces. */
enum err continuous_function_check_name(struct continuous_change *change,
                                        const struct continuous_topic *name);
/* Checks the body of CREATE FUNCTION on a thread, then stores it. */
void continuous_function_create(struct continuous_change *change);

/* --- drop.c --- */
/* Fills in the draft for DROP of a materialized view or a sink, or for a part of its CASCADE. */
enum err continuous_drop_prepare(struct continuous_change *change);

/* --- refresh.c --- */
/* Checks REFRESH, and stores the view with a new serial number. */
void continuous_refresh_begin(struct continuous_change *change);
/* Lets the next change begin, and answers when the view has reached that number. */
void continuous_refresh_wait(struct continuous_change *change);
void continuous_refresh_refuse_all(struct continuous *continuous);

/* --- settle.c --- */
/* Whether the settings of a cluster's topic show that some query has created it. */
bool continuous_settle_is_marked(const struct broker_topic *topic);

/* --- settle.c: each function leads to continuous_change_end() --- */
/* Stops the query's tasks, stores the draft or a tombstone, and settles the query. */
void continuous_settle_store(struct continuous_change *change);
/* Continues after the record was written. ERR_CONCURRENT: another node has written one first. */
void continuous_settle_stored(struct continuous_change *change, enum err err);
/* Continues a change that waits for tasks to stop, if they have. */
void continuous_settle_resume(struct continuous_change *change);
/* Does what the phase of the stored definition calls for, and starts a query that is ready. After a
 * removal, change->query is NULL. */
void continuous_settle(struct continuous_change *change);
