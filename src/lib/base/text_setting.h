// Reads the value of a setting as Kafka's ConfigDef does.
// SPDX-License-Identifier: Apache-2.0
//
// A controller validates a value in this way, but stores it as the client has written it. A node
// that inspects or applies the value must therefore accept the same spellings.
#pragma once

#include "lib/base/text.h"

/* Removes blanks and control characters from both ends, as Java's String.trim() does. */
struct slice text_setting_trim(struct slice text);
/* Both return false if the trimmed text is not such a value. A number may have a plus sign. */
NODISCARD bool text_setting_bool(struct slice text, bool *out);
NODISCARD bool text_setting_i64(struct slice text, int64_t *out);
