// Applies libunistring's case mappings to the valid parts of a text.
// SPDX-License-Identifier: Apache-2.0
#include "lib/security/letter_case.h"

#include <stdlib.h>
#include <unicase.h>
#include <unistr.h>

static void add_changed(struct text *out, struct slice valid, bool to_upper)
{
    size_t size = 0;
    uint8_t *bytes =
        (to_upper ? u8_toupper : u8_tolower)(valid.data, valid.size, NULL, NULL, NULL, &size);
    out->failed |= !bytes;
    if (bytes)
        text_add(out, slice_make(bytes, size));
    free(bytes);
}

/* The library would turn every invalid byte into U+FFFD, and so give two users the same name. */
void security_letter_case_change(struct text *text, size_t begin, bool to_upper)
{
    struct text changed = {0};
    if (text->failed || begin == text->size)
        return;
    const uint8_t *at = (uint8_t *)text->data + begin, *end = (uint8_t *)text->data + text->size;
    for (const uint8_t *invalid; (invalid = u8_check(at, (size_t)(end - at))); at = invalid + 1) {
        add_changed(&changed, slice_make(at, (size_t)(invalid - at)), to_upper);
        text_add(&changed, slice_make(invalid, 1));
    }
    add_changed(&changed, slice_make(at, (size_t)(end - at)), to_upper);
    text->size = begin;
    text_add(text, text_slice(&changed));
    text->failed |= changed.failed;
    text_deinit(&changed);
}
