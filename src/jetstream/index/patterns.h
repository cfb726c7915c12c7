// Matches a subject against many wildcard patterns.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/slice.h"

/* Returns true if the subject matches one of the patterns, which are sorted by slice_compare(). */
bool jetstream_patterns_match(const struct slice *patterns, size_t count, struct slice name);
