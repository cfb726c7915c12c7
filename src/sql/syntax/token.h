// The tokenizer for SQL.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/syntax/syntax.h"

enum syntax_token_kind {
    SYNTAX_END,
    SYNTAX_WORD,   /* a keyword, or a name without quotes */
    SYNTAX_QUOTED, /* a name in quotes */
    SYNTAX_STRING,
    SYNTAX_NUMBER,
    SYNTAX_SIGN,     /* an operator or punctuation */
    SYNTAX_INTERVAL, /* INTERVAL '5' SECOND; only in lists */
    SYNTAX_PERIOD,   /* an interval that has months or is negative; only in lists */
    SYNTAX_OTHER,    /* a parameter, a blob, or a quote that is not closed */
};

struct syntax_token {
    enum syntax_token_kind kind;
    uint32_t last;     /* in lists: the index of the ")" for a "(", else the token's own index */
    struct slice text; /* as written */
    int64_t interval_ms;
    int32_t months;
};

/* Takes the next token, skipping blanks and comments. */
struct syntax_token syntax_token_next(struct slice *rest);
/* Returns true if the token is a word or a sign in the list, which is separated by spaces. */
bool syntax_token_is(const struct syntax_token *token, const char *words);
bool syntax_token_is_name(const struct syntax_token *token);
/* Returns true for the keywords of a SELECT that cannot be names without quotes. */
bool syntax_token_is_reserved(const struct syntax_token *token);
/* Returns the text without its outer quotes. Doubled quotes inside stay doubled. */
struct slice syntax_token_inner(const struct syntax_token *token);
/* Returns a NUL-terminated copy of a name or string without quoting; null if out of memory. */
struct slice syntax_token_unquote(const struct syntax_token *token, struct arena *arena);
/* Compares names as SQL does, ignoring ASCII case. */
bool syntax_token_alike(struct slice a, struct slice b);
/* Parses a duration such as "10s", "100 ms" or "5 minutes". unit is used if the text has none. */
NODISCARD bool syntax_token_duration(struct slice text, struct slice unit, int64_t *out_ms);
/* Parses the text of an interval, such as "-5", "1 year 2 hours" or "1 day 02:30:00". unit is that
 * of a number without one, or null. */
NODISCARD bool syntax_token_interval(struct slice text, struct slice unit, int64_t *out_ms,
                                     int32_t *out_months);
/* Returns true for an interval such as '1 2' DAY TO HOUR, in which the tokenizer gives each number
 * the first unit. The tokenizer cannot change, because stored plans contain such text. */
bool syntax_token_is_misread(const struct syntax_token *token);
#define SYNTAX_TOKEN_MISREAD                                                                       \
    "Give each number of this interval its unit, as in INTERVAL '1 day 2 hours'."

enum syntax_token_limit { SYNTAX_TOKEN_PADDING = 4, SYNTAX_TOKEN_DEPTH_MAX = 1000 };

/* The tokens of a text, with SYNTAX_TOKEN_PADDING tokens of the kind SYNTAX_END before and after
 * them, so that parsers can look around without checking bounds. */
struct syntax_tokens {
    struct slice text;
    struct syntax_token *list;
    uint32_t count;
    struct arena *arena;
    struct syntax_error *error;
    /* A "[" directly after a value is a sign, as in a[1]. SQLite takes it for a quote. */
    bool has_subscripts;
};
/* Fills list and count from the other members. Errors: ERR_INVALID, ERR_NO_MEMORY. */
enum err syntax_token_list(struct syntax_tokens *tokens);
/* Returns a sentence about the first invisible character outside quotes and comments, which SQLite
 * takes for a letter, or NULL if there is none. It explains an error. */
const char *syntax_token_invisible(struct slice text);
/* Describes an error at a token, and returns ERR_INVALID. */
enum err syntax_token_fail(const struct syntax_tokens *tokens, uint32_t at, const char *format, ...)
    PRINTF_LIKE(3, 4);
/* Describes a lack of memory, and returns ERR_NO_MEMORY. */
enum err syntax_token_no_memory(const struct syntax_tokens *tokens);
/* Removes semicolons and the EMIT clause from the end of the list, and returns the clause. */
enum syntax_emit syntax_token_strip_emit(struct syntax_tokens *tokens);
