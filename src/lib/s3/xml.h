// Reads the XML of S3's responses, whose elements have no attributes, comments or CDATA sections.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

/* Returns the content of the next complete element of that name, at any depth, and advances rest
 * past it. Returns null if there is none. */
struct slice s3_xml_take(struct slice *rest, const char *name);
/* The same for the first such element. */
struct slice s3_xml_find(struct slice text, const char *name);
/* Appends content with its references resolved. Returns false for an unknown or non-ASCII one. */
NODISCARD bool s3_xml_unescape(struct text *out, struct slice content);
/* Parses "2026-11-22T08:00:00Z". A fraction of a second is ignored. */
NODISCARD bool s3_xml_time(struct slice content, int64_t *out_ms);
