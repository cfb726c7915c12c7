// The messages of PostgreSQL's protocol 3.0, as a server reads and writes them.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

enum wire_postgres_limit {
    WIRE_POSTGRES_HEAD_SIZE = 5, /* the type and the length of a message */
    WIRE_POSTGRES_STARTUP_SIZE_MAX = 10000,
};

/* --- Framing --- */

/* A message, which points into its input. */
struct wire_postgres_frame {
    uint8_t type; /* 0 for a startup packet */
    struct slice body;
    size_t size; /* with the head */
};

/* Find the first message or startup packet of the input. ERR_AGAIN: out->size bytes are needed.
 * Other errors: ERR_INVALID for an impossible length, and ERR_TOO_LARGE. */
enum err wire_postgres_frame(struct slice input, size_t size_max, struct wire_postgres_frame *out);
enum err wire_postgres_frame_startup(struct slice input, struct wire_postgres_frame *out);

/* --- From the client --- */

enum wire_postgres_request {
    WIRE_POSTGRES_LOGIN,
    WIRE_POSTGRES_CANCEL,
    WIRE_POSTGRES_TLS,
    WIRE_POSTGRES_GSS,
};

struct wire_postgres_startup {
    enum wire_postgres_request request;
    uint16_t minor;          /* the version is 3.minor */
    struct slice parameters; /* for wire_postgres_next_parameter() */
    uint32_t id, secret;     /* of the connection whose query is to be cancelled */
};
/* Errors: ERR_INVALID, and ERR_UNSUPPORTED for a major version other than 3. */
enum err wire_postgres_read_startup(struct slice body, struct wire_postgres_startup *out);
/* Takes a name and its value. Returns false after the last. */
bool wire_postgres_next_parameter(struct slice *rest, struct slice *out_name,
                                  struct slice *out_value);
/* Reads a SASLInitialResponse, or the password of a PasswordMessage. */
NODISCARD bool wire_postgres_read_sasl(struct slice body, struct slice *out_mechanism,
                                       struct slice *out_response);
NODISCARD bool wire_postgres_read_password(struct slice body, struct slice *out);

/* A message after the login. Each string is followed by a NUL byte. */
struct wire_postgres_message {
    uint8_t type;
    struct slice sql;       /* Query, Parse */
    struct slice statement; /* Parse, Bind; Describe and Close of a statement; else null */
    struct slice portal;    /* Bind, Execute; Describe and Close of a portal; else null */
    struct slice types;     /* Parse: four bytes for each declared parameter */
    struct slice formats;   /* Bind: of the parameters, for wire_postgres_is_binary() */
    struct slice values;    /* Bind: for wire_postgres_next_value() */
    size_t value_count;
    struct slice result_formats; /* Bind */
    uint32_t row_limit;          /* Execute; 0 means all rows */
};
/* Errors: ERR_INVALID for a malformed body, and ERR_UNSUPPORTED for an unknown type. */
enum err wire_postgres_read(const struct wire_postgres_frame *frame,
                            struct wire_postgres_message *out);
/* Takes a value of a Bind that was read, or of a DataRow that was written. NULL is a null slice. */
struct slice wire_postgres_next_value(struct slice *rest);
/* A list of formats is empty, has one format for all values, or one for each. */
bool wire_postgres_formats_fit(struct slice formats, size_t count);
bool wire_postgres_is_binary(struct slice formats, size_t index);

/* --- To the client. All of these set out->failed if memory runs out. --- */

/* Begins a message, and returns the position for wire_postgres_end(). */
size_t wire_postgres_begin(struct text *out, uint8_t type);
/* Begins a value of a DataRow, and returns the position for wire_postgres_end_value(). */
size_t wire_postgres_begin_value(struct text *out);
void wire_postgres_end(struct text *out, size_t at);
void wire_postgres_end_value(struct text *out, size_t at);
void wire_postgres_add_int16(struct text *out, uint16_t number);
void wire_postgres_add_int32(struct text *out, uint32_t number);
void wire_postgres_add_int64(struct text *out, uint64_t number);
/* Appends the text up to its first NUL byte, and a NUL byte. */
void wire_postgres_add_string(struct text *out, struct slice text);
/* Appends a value of a DataRow. A null slice is NULL. */
void wire_postgres_add_value(struct text *out, struct slice value);
/* Appends a whole message. */
void wire_postgres_add(struct text *out, uint8_t type, struct slice body);

/* A column of a RowDescription. */
struct wire_postgres_column {
    struct slice name;
    uint32_t type;    /* enum wire_postgres_type */
    int32_t modifier; /* -1 without one */
    bool is_binary;
};
void wire_postgres_add_column(struct text *out, const struct wire_postgres_column *column);
/* Takes a column that wire_postgres_add_column() wrote. Returns false after the last. */
bool wire_postgres_next_column(struct slice *rest, struct wire_postgres_column *out);

struct wire_postgres_report {
    const char *severity; /* "FATAL" and "ERROR" make an ErrorResponse, others a NoticeResponse */
    const char *code;     /* the SQLSTATE */
    const char *message;  /* bytes that are not UTF-8 are replaced */
    size_t position;      /* in characters from 1; 0 without one */
    const char *routine;  /* may be NULL */
};
void wire_postgres_add_report(struct text *out, const struct wire_postgres_report *report);
