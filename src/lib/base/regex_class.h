// Named byte classes of regular expressions.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/regex_parse.h"

void regex_class_add(struct regex_set *set, uint8_t first, uint8_t last);
void regex_class_merge(struct regex_set *set, const struct regex_set *other, bool negate);
/* Adds the other case of every letter. */
void regex_class_fold(struct regex_set *set);
/* \d \s \w and their capitals; false: another letter. */
bool regex_class_perl(uint8_t letter, struct regex_set *out);
/* alpha, digit ...; false: no such class. */
bool regex_class_posix(struct slice name, struct regex_set *out);
/* The ASCII part of general categories and of common scripts; false: unknown. */
bool regex_class_unicode(struct slice name, struct regex_set *out);
