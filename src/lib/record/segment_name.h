// Names of segment files, the same as Apache Kafka's.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* Sets *out to the segment's base offset. Returns false if name is not a segment file. */
bool segment_name_parse(const char *name, int64_t *out);
