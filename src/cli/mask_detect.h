// Recognizes personal data in text.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/slice.h"

enum cli_mask_detect_kind {
    CLI_MASK_DETECT_EMAIL = 1,
    CLI_MASK_DETECT_CARD = 2,
    CLI_MASK_DETECT_IBAN = 4,
    CLI_MASK_DETECT_PHONE = 8,
};

/* Returns the kinds that occur anywhere in the text, in linear time. A phone number needs a country
 * code or the North American form, unless `name`, the name of the field, indicates one. */
unsigned cli_mask_detect(struct slice text, struct slice name);
