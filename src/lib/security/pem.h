// PEM as it appears in settings: on one line, with spaces or nothing in place of newlines.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

/* Appends each PEM block of `from` in lines of 64 characters and omits the text between blocks. An
 * unterminated block is appended unchanged, so that the parser rejects it. */
void security_pem_lines(struct slice from, struct text *out);
