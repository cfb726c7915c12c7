// Runs another program and reads its output.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/os/os.h"

/* Runs arguments[0], which is searched in PATH, without a shell and without input. Blocks until it
 * ends, and stores its standard output in out, whose iov_len becomes the size. Returns the exit
 * status (128 + n after signal n) or a negative errno. The program is killed with -ETIMEDOUT after
 * timeout_ms, and with -EFBIG if its output fills out. */
int os_command_run(const char *const *arguments, int timeout_ms, struct iovec *out);
