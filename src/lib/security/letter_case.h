// Changes the case of user names as Java does, so that Kafka's rules give the same principals.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

/* Converts the UTF-8 text from the byte offset begin to its end to upper or lower case. Its size
 * may change. Bytes that are not UTF-8 are kept. Out of memory sets text->failed. */
void security_letter_case_change(struct text *text, size_t begin, bool to_upper);
