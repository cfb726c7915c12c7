// Reads the limits of the process's cgroup.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/os/os.h"

/* Returns the least limit in this file of the cgroup (version 2) and its ancestors, or 0.
 * `parse` gets the file's text, and returns 0 for no limit. */
uint64_t server_cgroup_limit(struct os *os, const char *name, uint64_t (*parse)(const char *text));
/* Returns the memory limit in bytes, or 0 if there is none. */
uint64_t server_cgroup_memory(struct os *os);
