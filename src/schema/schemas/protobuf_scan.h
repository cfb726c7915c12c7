// The tokenizer for .proto files.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/err.h"
#include "lib/base/slice.h"

enum schemas_protobuf_token_kind {
    SCHEMAS_PROTOBUF_TOKEN_END,
    SCHEMAS_PROTOBUF_TOKEN_WORD,   /* may contain dots */
    SCHEMAS_PROTOBUF_TOKEN_NUMBER, /* without its sign */
    SCHEMAS_PROTOBUF_TOKEN_STRING, /* including its quotes */
    SCHEMAS_PROTOBUF_TOKEN_SYMBOL,
    SCHEMAS_PROTOBUF_TOKEN_WRONG,
};

struct schemas_protobuf_scan {
    struct slice text;
    size_t position; /* just after the token */
    enum schemas_protobuf_token_kind kind;
    struct slice token;
};

/* Advances to the next token, skipping comments. */
void schemas_protobuf_scan_next(struct schemas_protobuf_scan *scan);
/* Returns true if the current token is this word or symbol. */
bool schemas_protobuf_scan_is(const struct schemas_protobuf_scan *scan, const char *token);
/* Sets `diag` to "expected ... at line 3, column 5, not '...'" and returns ERR_INVALID. */
enum err schemas_protobuf_scan_refuse(const struct schemas_protobuf_scan *scan,
                                      const char *expected, struct diag *diag);
