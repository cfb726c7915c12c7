// Finds out whether the key of a record repeats a value that the rules hide.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

struct mask_repeat {
    struct text key;    /* the key, with escapes and numbers decoded; empty if none is examined */
    struct slice body;  /* the key as it is, without a schema id */
    struct slice found; /* the encoding of a hidden value that is in the key, or null */
    bool is_certain;    /* the masked value need not be searched for it */
    struct text scratch;
};

/* Begins a record. With a null key, the calls below do nothing. */
void mask_repeat_begin(struct mask_repeat *repeat, struct slice key);
/* Notes a hidden string, or the digits of a hidden integer. `encoded` is its form in the value, or
 * null. It must stay valid until mask_repeat_end(). */
void mask_repeat_scalar(struct mask_repeat *repeat, struct slice text, struct slice encoded);
/* Notes each scalar of a hidden JSON value. */
void mask_repeat_json(struct mask_repeat *repeat, struct slice json);
/* Notes a hidden part of a binary value, which is not decoded. */
void mask_repeat_bytes(struct mask_repeat *repeat, struct slice bytes);
/* Whether the key has a hidden value that the masked value does not show elsewhere. */
bool mask_repeat_end(const struct mask_repeat *repeat, struct slice masked);
void mask_repeat_deinit(struct mask_repeat *repeat);
