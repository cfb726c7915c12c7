// The format QUERY_FORMAT_POSTGRES: typed parameters and rows, as PostgreSQL's messages.
// SPDX-License-Identifier: Apache-2.0
//
// Every chunk of output consists of whole messages. The output begins with a ParameterDescription
// and a RowDescription without formats. A message for each row follows, and possibly a notice.
#pragma once

#include "lib/wire/postgres.h"
#include "sql/function/time.h"

enum query_postgres_mode {
    QUERY_POSTGRES_DESCRIBE, /* the query is prepared, but does not run */
    QUERY_POSTGRES_ROWS,     /* DataRow, in the given formats */
    QUERY_POSTGRES_BOTH,     /* DataRow, with each value as text and then in binary */
    QUERY_POSTGRES_COPY,     /* CopyData, in COPY's text format */
    QUERY_POSTGRES_CSV,      /* CopyData, in CSV */
};

struct query_postgres_parameter {
    uint32_t type;      /* enum wire_postgres_type */
    struct slice value; /* as wire_postgres_value_decode() writes it; null for NULL */
};

struct query_postgres {
    enum query_postgres_mode mode;
    struct function_time_zone zone; /* the one that the request names */
    const struct query_postgres_parameter *parameters;
    size_t parameter_count;
    /* The body of the RowDescription that the client already has, or null. The rows then have these
     * types, and the query fails with ERR_FENCED if its columns have changed. */
    struct slice description;
    struct slice formats; /* of the columns, as in a Bind message */
    bool has_header;      /* COPY: the first line has the names of the columns */
    /* A comparison such as n = '1' fails unless the string is converted. DuckDB writes its filters
     * in this way, and does not check their results. */
    bool refuses_quoted;
};

/* The rest runs on the query thread. An error is also set in the call's meter. A value that does
 * not fit its type is ERR_RECORD_INVALID. */
struct query_call;

/* Passes the types of the parameters to the engine, before it prepares. */
enum err query_postgres_configure(struct query_call *call);
/* Describes the prepared statement, and binds its parameters. */
enum err query_postgres_begin(struct query_call *call);
enum err query_postgres_add_row(struct query_call *call);
/* Appends the engine's note as a notice, and clears it. */
void query_postgres_add_note(struct query_call *call);

/* For the files of this format. */
enum err query_postgres_parameters(struct query_call *call);
