// The header block of a NATS message: status line, fields, end.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/err.h"
#include "lib/base/slice.h"
#include "lib/wire/writer.h"

/* In whose name a message asks for lasting work: broker/run_as.h. Only the server writes it. */
#define WIRE_NATS_RUN_AS "Leat-Mandate"

/* "NATS/1.0[ <status>[ <description>]]\r\n" then "Name: value\r\n"... then "\r\n". */
struct wire_nats_headers {
    struct slice block;       /* the complete block */
    struct slice rest;        /* not yet read by _next */
    int status;               /* three digits; 0: none */
    struct slice description; /* null: none */
};

/* value has no surrounding blanks. line is the whole field with its line end. */
struct wire_nats_header {
    struct slice name;
    struct slice value;
    struct slice line;
};

/* Checks the first line and prepares *out for _next. ERR_INVALID: not a header block. Only _next
 * checks the fields. */
enum err wire_nats_headers_start(struct slice block, struct wire_nats_headers *out);
/* The next field in order; false: end, or an invalid line. */
bool wire_nats_headers_next(struct wire_nats_headers *headers, struct wire_nats_header *out);
/* ERR_INVALID unless every line is a field with an RFC 7230 name and a value without control bytes
 * (tab is allowed), and an empty line ends the block exactly. Stricter than nats-server. */
enum err wire_nats_headers_check(struct slice block);
/* The value of the first field with this name, compared bytewise as in nats-server; false: none. */
bool wire_nats_headers_find(struct slice block, const char *name, struct slice *out_value);
/* Copies the block without fields named name (is_prefix: whose name begins with it) to out, which
 * has block.size bytes and may be block.data. Returns the new size; 0: neither fields nor a status
 * are left, in which case nats-server drops the block. */
size_t wire_nats_headers_strip(struct slice block, struct slice name, bool is_prefix, uint8_t *out);

/* Builds a block: begin, any number of adds, end. The writer keeps the first error. status 0: none;
 * description null: none. A name or value that _check would refuse sets ERR_INVALID. */
void wire_nats_headers_begin(struct wire_writer *writer, int status, struct slice description);
void wire_nats_headers_add(struct wire_writer *writer, struct slice name, struct slice value);
void wire_nats_headers_end(struct wire_writer *writer);
