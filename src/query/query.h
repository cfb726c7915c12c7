// SQL over the log: queries that read topics as tables, on a thread of their own.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/guard.h"
#include "schemas/schemas.h"

struct query;      /* the room; all functions run on core 0 */
struct query_call; /* a query under way */

enum query_limit {
    QUERY_WORK_SECONDS_MAX = 300, /* that a query may take, without waits for its reader */
    QUERY_COUNT_MAX = 64,         /* at the same time */
    QUERY_THREADS_MAX = 3,        /* one, and more while it is busy */
    QUERY_MEMORY_SHARE = 8,       /* of the memory budget, for all queries */
};

#define QUERY_ROWS_MAX  UINT64_C(100000000) /* unless the request says more or less */
#define QUERY_BYTES_MAX ((uint64_t)1 << 40)

/* --- Tables of what the server knows: sys.NAME --- */

/* Rows in the making, on core 0. */
struct query_rows;
struct query_table {
    const char *name;
    const char *columns; /* "name TEXT, size INTEGER" */
    /* Adds the rows that the caller may see, value by value in the order of the columns, now or
     * later; ends with query_rows_end. */
    void (*fill)(void *arg, struct core *core, struct query_rows *rows);
    void *arg;
};
const struct broker_caller *query_rows_caller(const struct query_rows *rows);
/* Whether the server itself reads the table, again and again, though nobody asks: what is dear may
 * be left out. */
bool query_rows_is_look(const struct query_rows *rows);
void query_rows_add_text(struct query_rows *rows, struct slice text); /* null: NULL; copied */
/* The stored name of a topic or a group, as the caller knows it. */
void query_rows_add_name(struct query_rows *rows, struct slice name);
void query_rows_add_integer(struct query_rows *rows, int64_t number);
void query_rows_add_real(struct query_rows *rows, double number);
void query_rows_add_unknown(struct query_rows *rows); /* instead of a number: NULL */
/* Rows are missing or not complete, and why, for a person: whoever reads the statistics is told. */
void query_rows_note(struct query_rows *rows, struct slice words);
/* Memory is short: the query fails. */
void query_rows_fail(struct query_rows *rows);
void query_rows_end(struct query_rows *rows);

/* Reads a table without a query, on core 0. done is called once, perhaps at once; the rows are
 * valid during it. */
typedef void (*query_look_fn)(void *arg, const struct query_rows *rows);
void query_look(const struct query_table *table, struct core *core,
                const struct broker_caller *caller, query_look_fn done, void *arg);
/* Memory was short: there are no rows, whatever the table has. */
bool query_look_failed(const struct query_rows *rows);
size_t query_look_count(const struct query_rows *rows);
/* Columns count from 0, and must have the type that is asked for; null: NULL. */
struct slice query_look_text(const struct query_rows *rows, size_t row, size_t column);
int64_t query_look_integer(const struct query_rows *rows, size_t row, size_t column); /* NULL: -1 */

/* --- The room --- */

struct query_options {
    struct reactor *reactor;
    const char *data_dir; /* sorts that do not fit into memory use a folder in it; NULL: none do */
    struct slice view_prefix; /* of topics as subjects; null: "kafka" */
    /* The registry that reads values which name their schema, on core 0; NULL, as its result: none.
     */
    struct schemas *(*schemas_find)(void *arg, const struct security_principal *principal);
    void *schemas_arg;
    const struct query_table *tables; /* beside those of this room; live as long as the room */
    size_t table_count;
};
NODISCARD enum err query_open(const struct query_options *options, struct query **out);
/* Cancels what runs and refuses more. broker_drain waits for the ends, but a query that does not
 * end within two seconds is abandoned: done is called, and it reads no more data. */
void query_refuse(struct query *query);
/* True: a query thread may still be running. The process must then exit without freeing the room
 * or the reactor. NULL is allowed. */
bool query_is_abandoned(const struct query *query);
/* After the reactor has stopped, before the broker closes. NULL is allowed. */
void query_close(struct query *query);

enum query_format {
    QUERY_FORMAT_JSON, /* an object a line */
    QUERY_FORMAT_CSV,  /* names in the first line; no cell is a formula */
};

/* What a query may use; 0: the default, without one for EMIT CHANGES. */
struct query_limits {
    uint64_t rows;  /* of the answer */
    uint64_t bytes; /* read from topics, as they are stored */
};

/* How a query ended. */
struct query_end {
    enum err err;        /* INVALID, ACCESS, TIMEOUT, LIMIT, CANCELLED, CLOSED, NO_MEMORY, ... */
    const char *message; /* for a person, if err */
    size_t offset;       /* of the mistake in the text; SIZE_MAX: unknown */
    bool has_begun; /* output came before the error, and JSON ends with it; false if cancelled */
};

struct query_request {
    struct slice sql;        /* copied */
    struct slice parameters; /* a JSON object with the values of :name; copied; null: none */
    enum query_format format;
    struct query_limits limits;
    bool has_statistics;                /* a first line "@columns" and a last one "@end", in JSON */
    const struct broker_caller *caller; /* copied, with a reference to the principal */
    /* The next piece comes after query_continue(). bytes are valid until then. */
    void (*output)(void *arg, struct slice bytes);
    /* Once, after all output; call is gone then. */
    void (*done)(void *arg, const struct query_end *end);
    void *arg;
};
/* Never calls back inside. NULL: too many queries, out of memory, or the server is stopping. */
struct query_call *query_start(struct query *query, const struct query_request *request);
void query_continue(struct query_call *call);
/* The reader is gone: no more output; done follows soon. */
void query_cancel(struct query_call *call);
