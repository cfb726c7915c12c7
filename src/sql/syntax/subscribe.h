// The statement SUBSCRIBE.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/syntax/token.h"

/* The slices point into the statement's text. */
struct syntax_subscribe {
    struct syntax_token name;
    struct slice condition;    /* null without WHERE; its parentheses match */
    struct syntax_token after; /* a string or a parameter; of the kind SYNTAX_END if absent */
    bool has_snapshot;
    bool has_progress;
};

/* Returns true if the text begins with SUBSCRIBE. It reads only that word. */
bool syntax_subscribe_is(struct slice text);
/* Parses a SUBSCRIBE statement, which may end with a semicolon. The binder checks the condition.
 * Errors: ERR_INVALID, described in error. */
enum err syntax_subscribe_parse(struct slice text, struct syntax_subscribe *out,
                                struct syntax_error *error);
