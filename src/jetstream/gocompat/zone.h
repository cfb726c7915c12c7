// Time zones, parsed from the system's zone files.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <time.h>

#include "lib/base/text.h"

/* Immutable. */
struct jetstream_zone;

/* Parses a TZif file (RFC 8536). Returns NULL if it is invalid or memory runs out. */
struct jetstream_zone *jetstream_zone_new(struct slice file);
void jetstream_zone_free(struct jetstream_zone *zone);

/* Returns the offset in seconds east of UTC at a Unix time. In all functions, a NULL zone is
 * UTC. */
int64_t jetstream_zone_offset(const struct jetstream_zone *zone, int64_t time_s);
/* Converts a Unix time to the zone's local date and time. */
void jetstream_zone_date(const struct jetstream_zone *zone, int64_t time_s, struct tm *out);
/* Returns the Unix time at which a day begins. `year` counts from 1900 and `month` from 0, as in
 * struct tm; `day` may be one past the end of the month. */
int64_t jetstream_zone_midnight(const struct jetstream_zone *zone, int year, int month, int day);
/* Appends a time such as "2026-12-24T08:00:00+01:00", without a fraction. */
void jetstream_zone_write(const struct jetstream_zone *zone, int64_t time_s, struct text *out);
