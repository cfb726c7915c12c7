// Conversion between records and NATS messages.
// SPDX-License-Identifier: Apache-2.0
//
// A message of a topic has the header lines
//   Leat-Offset: <offset>, Leat-Timestamp: <ms, -1: none>,
//   Leat-Key: <text> or Leat-Key-Base64: <bytes>, neither for a null key,
//   Leat-Value: null for a null value, Leat-Size: <bytes of the value> when the message would be
//   too large: the value is then omitted and, if that is not enough, the key and the headers too.
// One line follows for each record header, in order, under its own name. A header that clients
// could not parse, or could mistake for a Leat- header, is written as
//   Leat-Header: <base64 name>:<base64 value, or - for null>.
//
// On a subject bound to the topic, a key equal to the subject is omitted, and a message without
// key but with a header Leat-Subject has a null key.
#pragma once

#include "lib/base/arena.h"
#include "lib/base/err.h"
#include "lib/record/build.h"

struct wire_nats_record {
    struct slice subject; /* the message's bound subject; null for the partition's subject */
    int64_t offset;       /* -1 omits the offset and timestamp lines */
    int64_t timestamp_ms;
    const struct record *record; /* from a batch that passed batch_check_records */
    size_t size_max;             /* limit on headers and payload together */
};

struct wire_nats_record_message {
    size_t header_size;
    size_t size;    /* headers and payload */
    bool has_value; /* false if replaced by Leat-Size */
    bool has_all;   /* includes key and headers */
};

/* Returns whether a header has a line under its own name, rather than a Leat-Header. */
bool wire_nats_record_is_plain(struct slice name, struct slice value);
/* Computes the message's size and the parts to leave out. */
void wire_nats_record_measure(const struct wire_nats_record *record,
                              struct wire_nats_record_message *out);
/* Writes the message and "\r\n" to out, which needs message->size + 2 bytes. */
void wire_nats_record_write(const struct wire_nats_record *record,
                            const struct wire_nats_record_message *message, uint8_t *out);

struct wire_nats_published {
    struct slice block; /* header block; may be empty */
    struct slice payload;
    struct slice subject; /* the bound subject; null for the topic's own subject */
    int64_t time_ms;      /* current time */
};

/* Converts a published message into a record. The Leat- headers described at the top of this file
 * are interpreted, except that Leat-Offset is ignored; other headers become headers of the record.
 * A header block that could not be reproduced exactly is stored as one header, Leat-Block. *out
 * points into the published bytes and the arena. The record's time is time_ms unless Leat-Timestamp
 * is given. Returns ERR_NO_MEMORY, or ERR_INVALID with a message for malformed headers, an unknown
 * Leat- header, or a header of a feature that topics lack (Nats-Msg-Id, Nats-Expected-...,
 * Nats-Rollup, Nats-TTL ...). */
enum err wire_nats_record_read(const struct wire_nats_published *published, struct arena *arena,
                               struct build_record *out, struct diag *diag);
