// Reads and writes hexadecimal digits, also in the form of a UUID.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

#define HEX_UUID_SIZE 36 /* groups of 8, 4, 4, 4 and 12 digits, with hyphens between them */

/* The letters among the digits. A reader of names that the server has written accepts only their
 * case, so that each value has one name. */
enum hex_case {
    HEX_LOWER,
    HEX_UPPER,
    HEX_ANY, /* only for reading */
};

/* Returns the value of a digit of either case, or -1 for anything else. */
static inline int hex_digit(int byte)
{
    if (byte >= '0' && byte <= '9')
        return byte - '0';
    if (byte >= 'a' && byte <= 'f')
        return byte - 'a' + 10;
    return byte >= 'A' && byte <= 'F' ? byte - 'A' + 10 : -1;
}

/* Returns the number of digits with which the text begins. */
size_t hex_span(struct slice text, enum hex_case letters);
/* Returns the byte that the two digits at the index stand for, or -1 if they are not there. */
int hex_byte_at(struct slice text, size_t index, enum hex_case letters);
/* Decodes pairs of digits into out, which needs text.size / 2 bytes and may be text.data. */
NODISCARD bool hex_read(struct slice text, enum hex_case letters, uint8_t *out);
/* Accepts 1 to 16 digits. */
NODISCARD bool hex_read_number(struct slice text, enum hex_case letters, uint64_t *out);
/* Accepts either case. */
NODISCARD bool hex_read_uuid(struct slice text, uint8_t out[16]);

/* Writes two digits for each byte, without a NUL, and returns their number. */
size_t hex_write(struct slice bytes, enum hex_case letters, void *out);
/* The following functions write lowercase letters. */
void hex_add(struct text *out, struct slice bytes);
/* Also writes a NUL. */
void hex_write_uuid(const uint8_t uuid[16], char out[HEX_UUID_SIZE + 1]);
void hex_add_uuid(struct text *out, const uint8_t uuid[16]);
