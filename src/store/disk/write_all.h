// Writes all bytes at an offset of a file, repeating short writes.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <sys/uio.h>

#include "lib/os/os.h"

/* Runs on a worker thread. Modifies parts. */
enum err write_all(struct os *os, int fd, struct iovec *parts, int count, uint64_t offset);
