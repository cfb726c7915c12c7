// Growing text, UTF-8, and strict parsing of numbers.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/err.h"
#include "lib/base/slice.h"

/* NUL-terminated after the first addition. A failed allocation keeps the text and sets failed, so
 * that one check after several additions is enough. */
struct text {
    char *data;
    size_t size;
    size_t capacity;
    bool failed;
};

void text_init(struct text *text);
void text_deinit(struct text *text);
void text_clear(struct text *text);
void text_add(struct text *text, struct slice bytes);
void text_add_text(struct text *text, const char *more);
void text_add_format(struct text *text, const char *format, ...) PRINTF_LIKE(2, 3);
struct slice text_slice(const struct text *text);

/* Whole input, decimal, optional '-'; false on anything else or overflow. */
NODISCARD bool text_parse_i64(struct slice text, int64_t *out);
NODISCARD bool text_parse_u64(struct slice text, uint64_t *out);
/* [-]digits[.digits][e[+-]digits], at most TEXT_DOUBLE_SIZE_MAX bytes; the result is finite. */
#define TEXT_DOUBLE_SIZE_MAX 400
NODISCARD bool text_parse_double(struct slice text, double *out);
/* true/false, any case. */
NODISCARD bool text_parse_bool(struct slice text, bool *out);
/* The text's length in UTF-16 units, as counted by Java and Kafka's limits. */
size_t text_utf16_count(struct slice text);
/* Returns the code point at *position (< text.size) and advances *position; -1 for an invalid
 * sequence, whose longest valid prefix is skipped (as recommended for U+FFFD by Unicode and done by
 * Java). */
int32_t text_utf8_next(struct slice text, size_t *position);
/* Valid UTF-8 (no surrogates, no overlong forms). */
bool text_is_utf8(struct slice text);
