// Converts configuration files to UTF-8 for the parsers, whatever encoding the editor used.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/conf/conf.h"

/* Reads path through source. Converts UTF-16 (with or without a byte-order mark) to UTF-8, strips a
 * byte-order mark, and converts CR line endings to LF. Returns ERR_INVALID with a message in diag
 * for UTF-32 and malformed UTF-16, or the source's error. */
NODISCARD enum err conf_encoding_read(const struct conf_source *source, const char *path,
                                      struct arena *arena, struct slice *out, struct diag *diag);
/* Describes characters that were probably not intended: invalid UTF-8, a leading typographic quote,
 * or an unusual space. Returns NULL if the string has no such character. */
const char *conf_encoding_check(struct slice text);
/* Encodes a code point as UTF-8 (at most 4 bytes) and returns its size. */
size_t conf_encoding_put(uint8_t *out, uint32_t code);
