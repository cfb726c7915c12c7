// The state that the files of this room share: sessions, statements, portals and jobs.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/postgres/postgres.h"
#include "sql/postgres/settings.h"
#include "sql/query/postgres.h"

enum postgres_limit {
    POSTGRES_MESSAGE_SIZE_MAX = 1 << 20,
    POSTGRES_SESSION_SIZE_MAX = 64 << 20, /* of its statements, portals and savepoints */
    POSTGRES_PORTALS_MAX = 1000,          /* of a session */
    POSTGRES_RUNNING_MAX = 16,            /* portals of a session whose query has not ended */
    POSTGRES_SAVEPOINTS_MAX = 1000,
    POSTGRES_BUFFER_SIZE = 64 << 10, /* of queued input, and of a portal's unsent rows */
};

struct postgres {
    struct postgres_options options;
    struct core *core;
    struct query *query;
    struct continuous *continuous;
    struct security_tls *tls; /* NULL without TLS */
    struct postgres_zones zones;
    struct list sessions;
    struct core_timer sweep; /* set while there are sessions */
    struct continuous_waiter waiter;
    bool is_waiting; /* for the definitions of continuous queries */
    uint32_t id_last;
    uint64_t statement_count;
    uint64_t error_count;
    uint64_t catalog_log_ns; /* no failed catalog query is logged before this time */
};

/* A prepared statement. */
struct postgres_statement {
    struct arena arena; /* has everything below */
    size_t charged;
    struct slice name;
    struct slice sql;         /* as the client sent it */
    struct slice types;       /* four bytes for each parameter */
    struct slice description; /* the body of the RowDescription of its query, or null */
    struct postgres_command command;
};

/* A statement with its parameters, and the rows that it has not sent yet. */
struct postgres_portal {
    struct list node;                 /* in session->portals */
    struct postgres_session *session; /* NULL after it was closed */
    struct postgres *postgres;
    struct arena arena;
    size_t charged; /* without rows */
    struct slice name;
    struct slice sql;
    size_t start; /* of the statement in sql */
    struct postgres_command command;
    struct query_postgres request;
    char zone_name[POSTGRES_SETTINGS_VALUE_SIZE];
    /* These three are the results of postgres_catalog_translate(). */
    size_t same_size;
    struct slice hints;
    bool uses_catalog;
    /* The caller of its query or definition, with a reference; unset before the start. */
    const struct security_principal *principal;
    struct sockaddr_storage peer;
    struct query_call *query; /* NULL unless it is running */
    bool is_defining;
    bool is_started;
    bool is_paused;    /* the query waits for query_continue() */
    bool is_described; /* types and description are set */
    bool is_held;      /* a cursor WITH HOLD whose transaction has committed */
    struct slice types;
    struct slice description;
    struct text rows; /* whole messages */
    size_t rows_at;
    struct postgres_error error; /* follows the rows */
};

enum postgres_goal {
    POSTGRES_JOB_NONE,
    POSTGRES_JOB_PREPARE, /* waits for the types of job.statement */
    POSTGRES_JOB_DECLARE, /* waits until the cursor's query has begun */
    POSTGRES_JOB_ROWS,    /* sends rows; a definition has none */
};

struct postgres_job {
    enum postgres_goal goal;
    struct postgres_portal *portal; /* the one that is executed */
    struct postgres_portal *source; /* has the rows: the same portal, or a cursor */
    struct postgres_statement *statement;
    uint64_t count; /* of rows sent */
    uint64_t limit;
    bool is_suspending; /* the limit is that of an Execute message */
    bool has_begun;     /* a RowDescription or CopyOutResponse has been sent, if one is due */
    bool is_due;        /* the timeout of FETCH has passed */
};

/* The settings as the statements of a transaction have left them. */
struct postgres_scope {
    struct postgres_settings current;
    struct postgres_settings session; /* without the effects of SET LOCAL */
};

enum postgres_phase {
    POSTGRES_STARTING,
    POSTGRES_GREETED,  /* waits for the first message of SCRAM, or for the password */
    POSTGRES_PROVING,  /* waits for the last message of SCRAM */
    POSTGRES_CHECKING, /* waits for a verdict */
    POSTGRES_READY,
    POSTGRES_CLOSING,
};

struct postgres_session {
    struct list node;
    struct postgres *postgres;
    struct conn *conn;
    struct security_tls *tls; /* NULL without TLS */
    enum postgres_phase phase;
    bool has_asked_tls, has_asked_gss;
    uint32_t id, secret;
    struct text user, database;
    void *attempt; /* the login in flight, or NULL */
    const struct security_principal *principal;
    uint64_t stamp; /* 0 if the login needed no password */
    uint64_t opened_ns, active_ns;
    uint64_t row_count, bytes_in, bytes_out;
    size_t charged;
    /* Messages */
    struct text input; /* whole messages */
    size_t input_at;
    bool is_paused;
    struct text out;
    struct core_task task;
    struct text script;  /* a simple query; data is NULL between them */
    size_t script_at;    /* of its next statement */
    size_t script_start; /* of its current statement */
    bool has_several;    /* statements in the simple query */
    bool is_skipping;    /* until Sync, after an error */
    bool is_leaving;     /* the server stops when the job has ended */
    struct map statements;
    struct list portals;
    struct postgres_job job;
    struct core_timer statement_timer, fetch_timer;
    /* Transactions */
    uint8_t status; /* as in ReadyForQuery: 'I', 'T' or 'E' */
    struct postgres_scope scope;
    struct postgres_settings initial, committed, reported;
    struct list savepoints; /* the newest first */
    size_t savepoint_count;
};

/* postgres.c */
/* Has the session continue in a later turn. */
void postgres_wake(struct postgres_session *session);
void postgres_flush(struct postgres_session *session);
/* Sends an error, and closes the connection. */
void postgres_fatal(struct postgres_session *session, const char *code, const char *message);
/* Looks the user up again. Returns false after it has closed the connection. */
bool postgres_renew(struct postgres_session *session);
NODISCARD bool postgres_charge(struct postgres_session *session, size_t size,
                               struct postgres_error *error);
void postgres_release(struct postgres_session *session, size_t size);

/* startup.c */
struct conn_taken postgres_startup_input(struct postgres_session *session, struct slice input);
struct postgres_client postgres_startup_client(const struct postgres_session *session);

/* protocol.c */
void postgres_protocol_handle(struct postgres_session *session,
                              const struct wire_postgres_frame *frame);
/* Starts the next statement of the simple query, or ends it. */
void postgres_protocol_continue(struct postgres_session *session);
void postgres_protocol_ready(struct postgres_session *session);
/* Sends an error, and fails the transaction. sql is the text to which its offset refers. */
void postgres_protocol_fail(struct postgres_session *session, const struct postgres_error *error,
                            struct slice sql);
void postgres_protocol_notice(struct postgres_session *session, const char *severity,
                              const char *code, const char *message);
/* Sends a RowDescription with the formats of a Bind message, or NoData if description is null. */
void postgres_protocol_describe(struct postgres_session *session, struct slice description,
                                struct slice formats);
/* Completes a Parse message. portal has described the statement's query, and may be NULL. */
void postgres_protocol_prepared(struct postgres_session *session,
                                struct postgres_statement *take_statement,
                                const struct postgres_portal *portal);
/* Both accept NULL. The statement must not be in session->statements. */
void postgres_protocol_free(struct postgres_session *session, struct postgres_statement *statement);
/* Frees the named statement, or all if the name is null. Returns false if there is none. */
bool postgres_protocol_deallocate(struct postgres_session *session, struct slice name);

/* portal.c */
/* Copies the name and the text, and parses it. An unnamed portal replaces the previous one. A null
 * name cannot be found. Returns NULL after an error. */
struct postgres_portal *postgres_portal_new(struct postgres_session *session, struct slice name,
                                            struct slice sql, struct postgres_error *error);
struct postgres_portal *postgres_portal_find(struct postgres_session *session, struct slice name);
/* Cancels its query. Accepts NULL. */
void postgres_portal_close(struct postgres_portal *portal);
/* Closes all portals except that of the job, and except held cursors if keeps_held is set. */
void postgres_portal_close_all(struct postgres_session *session, bool keeps_held);
size_t postgres_portal_count_running(const struct postgres_session *session);
/* Charges what its arena has gained. */
NODISCARD bool postgres_portal_charge(struct postgres_portal *portal, struct postgres_error *error);
/* These start its query or its definition. An error is left in the portal. */
void postgres_portal_start(struct postgres_portal *portal, enum query_postgres_mode mode);
void postgres_portal_define(struct postgres_portal *portal);
/* Takes whole messages as further rows. */
void postgres_portal_add(struct postgres_portal *portal, struct slice messages);
/* Forgets the rows that were sent, and lets the query continue. */
void postgres_portal_consume(struct postgres_portal *portal, size_t size);

/* job.c */
void postgres_job_init(struct postgres_session *session);
/* Starts session->job, which the caller has filled in. */
void postgres_job_start(struct postgres_session *session);
/* Returns false if the job has to wait. */
bool postgres_job_continue(struct postgres_session *session);
/* Fails the job with SQLSTATE 57014, unless there is none or it is a definition. */
void postgres_job_cancel(struct postgres_session *session, const char *message);
/* Ends the job without a message. */
void postgres_job_clear(struct postgres_session *session);

/* execute.c */
/* Executes a portal, or starts a job for it. A row_limit of 0 means all rows. */
void postgres_execute(struct postgres_portal *portal, uint32_t row_limit);
/* Finds the description of a statement that is no query; null if it has no rows. */
NODISCARD bool postgres_execute_describe(struct postgres_session *session,
                                         const struct postgres_command *command,
                                         struct arena *arena, struct slice *out);
/* Fails if the transaction has failed, and the statement does not end it. */
NODISCARD bool postgres_execute_is_allowed(const struct postgres_session *session,
                                           const struct postgres_command *command,
                                           struct postgres_error *error);
/* Ends the transaction, which may be the implicit one of a simple query or before a Sync. */
void postgres_execute_end(struct postgres_session *session, bool is_commit);
