// A record of an HTTP request, with its result.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/record/build.h"

enum produce_limit {
    PRODUCE_RECORDS_MAX = 100000, /* of a request */
    PRODUCE_HEADERS_MAX = 1000,   /* of a record */
};

/* How a request has encoded a key or a value. */
enum produce_format { PRODUCE_ABSENT, PRODUCE_BINARY, PRODUCE_JSON, PRODUCE_STRING };

struct produce_record {
    struct build_record record; /* with the timestamp -1, the writer takes the current time */
    int64_t partition;          /* with -1, the writer chooses one */
    int64_t offset;             /* set when the record is committed */
    int status;                 /* an HTTP status once the record has failed; otherwise 0 */
    const char *error;          /* the message for that status */
    enum produce_format key_format;
    enum produce_format value_format;
};
