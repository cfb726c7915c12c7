// Prepares a file of an earlier run for recovery.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/os/os.h"

/* After this call, reads of the file return only data that survives a power cut. Returns a negative
 * errno on failure. */
NODISCARD int sync_recovered(struct os *os, int fd);
