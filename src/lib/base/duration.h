// Human-readable durations.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

/* Appends "850 ms", "12.3 s", "3 min 20 s", "2 h 5 min" or "4 d 3 h"; "-" if negative. */
void duration_add(struct text *out, int64_t duration_ms);
