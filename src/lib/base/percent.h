// Percent encoding (RFC 3986), in which a byte is written as '%' and two hexadecimal digits.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

#define PERCENT_ESCAPE_SIZE 3
/* The punctuation that has no special meaning in any part of a URL. */
#define PERCENT_UNRESERVED "-._~"

enum percent_form {
    PERCENT_PATH,
    PERCENT_QUERY, /* '+' stands for a space */
};

/* Writes the escape of one byte, in uppercase, and returns its end. */
uint8_t *percent_put(uint8_t *at, uint8_t byte);
/* Escapes all bytes except ASCII letters, digits and the characters in `safe`. out needs
 * PERCENT_ESCAPE_SIZE bytes for each. Returns the number of bytes written, without a NUL. */
size_t percent_write(struct slice bytes, const char *safe, void *out);
/* Appends what percent_write() would write. */
void percent_add(struct text *out, struct slice bytes, const char *safe);

/* Returns the byte whose escape begins at the index, or -1 if none begins there. */
int percent_byte_at(struct slice text, size_t index);
/* Returns false if a '%' does not begin an escape. */
bool percent_is_valid(struct slice text);
/* Decodes text into out, which needs text.size bytes and may be text.data, and returns the result.
 * A '%' that does not begin an escape stands for itself. */
struct slice percent_read(struct slice text, enum percent_form form, uint8_t *out);
