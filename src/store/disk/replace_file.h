// Replaces a small file so that a crash leaves either all of the old contents or all of the new.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/err.h"
#include "lib/base/slice.h"
#include "lib/os/os.h"

/* Writes the bytes to `temporary`, which is in the directory of `path`, and renames it. The change
 * is durable on success. After an error, the file has the old or the new contents. It blocks. */
enum err replace_file(struct os *os, const char *path, const char *temporary, struct slice bytes);
/* The same, but the group has no access to the file at any time. */
enum err replace_file_private(struct os *os, const char *path, const char *temporary,
                              struct slice bytes);
