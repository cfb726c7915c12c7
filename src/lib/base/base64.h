// Base64 (RFC 4648): padded, unpadded, and URL-safe.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

enum base64_form {
    BASE64_PADDED, /* read strictly: accepts only the output of base64_write */
    BASE64_BARE,   /* without padding */
    BASE64_URL,    /* '-' and '_' instead of '+' and '/', without padding */
};

/* Upper limit on the output of base64_write for size bytes, in any form. */
static inline size_t base64_size(size_t size)
{
    return (size + 2) / 3 * 4;
}

/* Returns the number of bytes written to out, without a NUL. */
size_t base64_write(struct slice bytes, enum base64_form form, uint8_t *out);
/* Appends the encoded bytes to out. */
void base64_add(struct text *out, struct slice bytes, enum base64_form form);
/* Decodes text into out, which needs text.size / 4 * 3 + 2 bytes and may overlap text. Returns
 * false if the input is invalid. */
NODISCARD bool base64_read(struct slice text, enum base64_form form, uint8_t *out,
                           size_t *out_size);
