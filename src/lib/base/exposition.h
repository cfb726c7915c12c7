// Prometheus text format: metric families with HELP lines and escaped labels.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

/* Appends the HELP and TYPE lines of a family. type is counter, gauge, histogram or untyped. */
void exposition_family(struct text *out, const char *name, const char *type, const char *help);
/* Appends a family with one value and no labels. */
void exposition_counter(struct text *out, const char *name, const char *help, uint64_t value);
void exposition_gauge(struct text *out, const char *name, const char *help, uint64_t value);
/* Adds "..." for a label's value: escapes quotes, backslashes and line ends. Each byte of another
 * control character, of invalid UTF-8 and of U+FFFD becomes U+FFFD and two hexadecimal digits, so
 * that different values never become the same label. */
void exposition_label(struct text *out, struct slice value);
/* Takes lines ("name{labels} value") in any order and appends them grouped by name, each group with
 * its HELP and TYPE lines. Of duplicate series, the last is kept. Names ending in _total are
 * counters. Returns false if out of memory. */
NODISCARD bool exposition_sort(struct slice lines, const char *help, struct text *out);
