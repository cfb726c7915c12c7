// SQL over the log: queries read topics as tables and run on dedicated threads.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/authorizer.h"
#include "schema/schemas/schemas.h"
#include "sql/syntax/syntax.h"

struct query;      /* the query service; all functions run on core 0 */
struct query_call; /* a running query */
struct query_fields;
struct query_options;
struct query_postgres;

enum query_limit {
    QUERY_WORK_SECONDS_MAX = 300, /* time limit, without waits for a client or a turn */
    /* The next five are for one user. All users together have a third more; see users.h. */
    QUERY_COUNT_MAX = 64,               /* ad-hoc queries that have begun */
    QUERY_WAITING_MAX = 1000,           /* further ones, which wait for them */
    QUERY_SUBSCRIPTIONS_MAX = 1000,     /* SUBSCRIBE and EMIT CHANGES */
    QUERY_ROUND_THREADS_MAX = 16,       /* threads in each lane but that of ad-hoc queries */
    QUERY_GRANTS_MAX = 2,               /* queries that may use much memory at the same time */
    QUERY_SUBSCRIPTION_SIZE = 64 << 10, /* that a waiting subscription holds in SQLite */
    QUERY_MEMORY_SHARE = 8,             /* all queries together may use 1/n of the memory budget */
    QUERY_FILES_SHARE = 64,             /* key indexes may use 1/n of the descriptors */
};

#define QUERY_ROWS_MAX  UINT64_C(100000000) /* default; a request may set another limit */
#define QUERY_BYTES_MAX ((uint64_t)1 << 40)

/* --- System tables: sys.NAME --- */

/* The rows of a system table while they are collected on core 0. */
struct query_rows;
struct query_table {
    const char *name;
    const char *columns; /* such as "name TEXT, size INTEGER" */
    /* Adds the rows that the caller may see, one value at a time in column order. It may finish
     * asynchronously, and must end with query_rows_end(). */
    void (*fill)(void *arg, struct core *core, struct query_rows *rows);
    void *arg;
};
const struct broker_caller *query_rows_caller(const struct query_rows *rows);
/* Only for a table that a query reads. */
const struct query_options *query_rows_options(const struct query_rows *rows);
/* Returns true if query_snapshot() is reading the table for the server's own use; expensive values
 * may then be omitted. */
bool query_rows_is_snapshot(const struct query_rows *rows);
/* Adds a copy of the text, or NULL for a null slice. */
void query_rows_add_text(struct query_rows *rows, struct slice text);
/* Adds the stored name of a topic or group, in the form that the caller sees. */
void query_rows_add_name(struct query_rows *rows, struct slice name);
void query_rows_add_integer(struct query_rows *rows, int64_t number);
void query_rows_add_real(struct query_rows *rows, double number);
void query_rows_add_unknown(struct query_rows *rows); /* adds NULL in place of a number */
/* Attaches a message that explains why rows are missing or incomplete. It is reported with the
 * query's statistics. */
void query_rows_note(struct query_rows *rows, struct slice words);
/* Removes the rows that were added so far. */
void query_rows_clear(struct query_rows *rows);
/* Fails the query because memory ran out. */
void query_rows_fail(struct query_rows *rows);
void query_rows_end(struct query_rows *rows);

/* Reads a system table without SQL, on core 0. done is called once, possibly before
 * query_snapshot() returns; the rows are valid only during that call. */
typedef void (*query_snapshot_fn)(void *arg, const struct query_rows *rows);
void query_snapshot(const struct query_table *table, struct core *core,
                    const struct broker_caller *caller, query_snapshot_fn done, void *arg);
/* Returns true if memory ran out; the result then has no rows. */
bool query_snapshot_failed(const struct query_rows *rows);
size_t query_snapshot_count(const struct query_rows *rows);
/* Columns are numbered from 0 and must have the requested type. NULL is returned as a null
 * slice. */
struct slice query_snapshot_text(const struct query_rows *rows, size_t row, size_t column);
/* Returns -1 for NULL. */
int64_t query_snapshot_integer(const struct query_rows *rows, size_t row, size_t column);

/* --- The query service --- */

/* The definitions of continuous queries that concern a topic. The query copies it at once. */
struct query_declaration {
    struct slice source;               /* the text of its CREATE SOURCE, or null */
    const struct query_fields *fields; /* the columns of the view that writes it, or NULL */
    bool is_changing;                  /* that view replaces rows, so FROM means LATEST */
    bool is_pending;                   /* definitions are still loading, so the query waits */
    bool is_required;                  /* the query fails if that wait times out */
};

/* The plain views and functions. These run on core 0, and show only what the caller may describe.
 */
struct query_views_ops {
    /* These return the text of the CREATE for a name in its stored form, or null. */
    struct slice (*find)(void *arg, const struct broker_caller *caller, struct slice stored);
    struct slice (*find_function)(void *arg, const struct broker_caller *caller,
                                  struct slice stored);
    void (*list)(void *arg, const struct broker_caller *caller,
                 void (*visit)(void *visit_arg, struct slice stored), void *visit_arg);
    /* Returns true if this node has every definition that existed at that time, and otherwise asks
     * for them. */
    bool (*are_known)(void *arg, uint64_t time_ns);
};

struct query_options {
    struct reactor *reactor;
    const char *data_dir; /* large sorts spill to a subdirectory of it; NULL disables spilling */
    struct slice view_prefix; /* subject prefix under which topics appear; null means "kafka" */
    /* Returns the schema registry that decodes values for this principal; runs on core 0. If the
     * callback or its result is NULL, values are not decoded. */
    struct schemas *(*schemas_find)(void *arg, const struct security_principal *principal);
    /* Checks that the caller may send the request to that registry, and completes it with memory
     * from the arena. Errors: ERR_ACCESS, ERR_NO_MEMORY. It is set if schemas_find is. */
    enum err (*schemas_authorize)(void *arg, const struct broker_caller *caller,
                                  struct schemas_request *request, struct arena *arena);
    void *schemas_arg;
    /* Fills in the zeroed declaration of a topic; runs on core 0. May be NULL. */
    void (*describe)(void *arg, const struct broker_topic *topic, struct query_declaration *out);
    void *describe_arg;
    const struct query_views_ops *views; /* may be NULL */
    void *views_arg;
    enum syntax_dialect dialect;      /* for the clients that name none */
    const struct query_table *tables; /* additional system tables; must outlive the service */
    size_t table_count;
    unsigned open_files_max; /* of the process */
};
enum err query_open(const struct query_options *options, struct query **out);
enum syntax_dialect query_dialect(const struct query *query);
/* Cancels the running queries and rejects new ones. broker_drain() waits for them to end, but a
 * query that does not end within two seconds is abandoned: done is called, and it reads no more
 * data. */
void query_refuse(struct query *query);
/* Returns true if a query thread may still be running. The process must then exit without freeing
 * the service or the reactor. query may be NULL. */
bool query_is_abandoned(const struct query *query);
/* Call this after the reactor has stopped and before the broker closes. query may be NULL. */
void query_close(struct query *query);

enum query_format {
    QUERY_FORMAT_JSON,     /* one object per line */
    QUERY_FORMAT_CSV,      /* column names in the first line; formulas are escaped */
    QUERY_FORMAT_POSTGRES, /* see sql/query/postgres.h */
};

/* Limits of a query. 0 selects the default, which is unlimited for EMIT CHANGES and SUBSCRIBE. */
struct query_limits {
    uint64_t rows;  /* rows in the result */
    uint64_t bytes; /* bytes read from topics, in stored size */
};

/* How a query ended. */
struct query_end {
    enum err err;        /* INVALID, ACCESS, TIMEOUT, LIMIT, CANCELLED, CLOSED, NO_MEMORY, ... */
    const char *message; /* user-facing message; valid if err is set */
    struct diag note;    /* for CSV, which has no place for it; empty if there is none */
    size_t offset;       /* position of the error in the query text; SIZE_MAX if unknown */
    enum syntax_fault fault; /* of the error ERR_INVALID */
    /* Output was delivered before the error; JSON output then ends with an error line. False if the
     * query was cancelled. */
    bool has_begun;
};

struct query_request {
    struct slice sql;        /* copied */
    struct slice parameters; /* JSON object with the values of :name parameters, or null; copied */
    struct slice time_zone;  /* of times without an offset, or null for UTC; copied */
    enum syntax_dialect dialect;
    enum query_format format;
    const struct query_postgres *postgres; /* for that format; borrowed until done is called */
    struct query_limits limits;
    bool typed_output;   /* booleans are true and false, and all timestamps are ISO 8601 */
    bool has_statistics; /* JSON: add a first line "@columns" and a last line "@end" */
    bool delays_names;   /* the line with the columns waits for the first row or the end */
    const struct broker_caller *caller; /* copied, with a reference to the principal */
    /* Delivers an output chunk. bytes stay valid, and no further chunk is delivered, until
     * query_continue(). */
    void (*output)(void *arg, struct slice bytes);
    /* Called once, after all output. The query_call is invalid from then on. */
    void (*done)(void *arg, const struct query_end *end);
    void *arg;
};
/* Returns true for SUBSCRIBE and EMIT CHANGES, which do not end by themselves. */
bool query_is_subscription(struct slice sql);
/* Starts a query, or queues it; never invokes a callback before it returns. Returns NULL if the
 * user has too many waiting queries or subscriptions, memory runs out, or the server is stopping.
 */
struct query_call *query_start(struct query *query, const struct query_request *request);
/* Returns the message for a statement that query_start() has refused. */
const char *query_refusal(struct slice sql);
/* Returns how much a running query had read a moment ago. */
struct query_progress {
    uint64_t records;
    uint64_t bytes;
};
struct query_progress query_progress(const struct query_call *call);
void query_continue(struct query_call *call);
/* Cancels a query whose client has gone. No more output is delivered, and done follows soon. */
void query_cancel(struct query_call *call);
