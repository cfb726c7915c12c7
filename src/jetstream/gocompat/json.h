// Writes times and quoted strings as Go does.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/json/json.h"

/* Appends 2026-11-22T11:23:05.43Z without trailing zeros. time_ns counts from the Unix epoch; 0
 * gives 0001-01-01T00:00:00Z. */
void jetstream_json_time_add(struct text *out, int64_t time_ns);
/* Writes that time as a JSON string. */
void jetstream_json_time(struct json_writer *w, const char *key, int64_t time_ns);
/* Appends a string quoted like Go's %q, for error messages. A long string is truncated. */
void jetstream_json_quote(struct text *out, struct slice text);
