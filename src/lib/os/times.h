// The modification time of a file.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/os/os.h"

/* Sets the modification time of an open file. Returns 0 or a negative errno. It has no effect
 * unless os is the real kernel. */
int os_times_set(struct os *os, int fd, int64_t modified_ms);
