// Reads configuration files, which are UTF-8 except that comments may hold any bytes.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/conf/conf.h"

/* Reads path through source, strips a byte-order mark, and converts CR line endings to LF. The
 * parsers check the characters, because only they know where the comments are. */
enum err conf_encoding_read(const struct conf_source *source, const char *path, struct arena *arena,
                            struct slice *out, struct diag *diag);
/* Describes characters that were probably not intended: invalid UTF-8, a leading typographic quote,
 * or an unusual space. Returns NULL if the string has no such character. */
const char *conf_encoding_check(struct slice text);
/* Describes only a NUL byte. That explains why a whole file could not be parsed. */
const char *conf_encoding_check_nul(struct slice text);
