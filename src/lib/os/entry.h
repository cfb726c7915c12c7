// Properties of a directory entry that the os table does not cover.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/os/os.h"

/* All of these return false on an error, and unless os is the real kernel. */

/* Returns true for a symbolic link, a pipe, a socket or a device. */
bool os_entry_is_special(struct os *os, const char *path);
/* Returns true if both paths lead to the same file or directory. */
bool os_entry_is_same(struct os *os, const char *path, const char *other);
/* Returns true if this process runs as root and the file belongs to another user. */
bool os_entry_is_borrowed(struct os *os, const char *path);
/* Returns true if the file's mode lets every user read it. */
bool os_entry_is_public(struct os *os, const char *path);
/* Returns true if the file is in the directory or below it, after links are followed. */
bool os_entry_is_inside(struct os *os, const char *path, const char *dir);

/* Removes all access of the group and of others to a directory of the real kernel. Returns 0 or a
 * negative errno. */
int os_entry_make_private(const char *dir);
