// Determines how many CPUs the process may use.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/os/os.h"

/* Returns the number of CPUs in the affinity mask (taskset, a container's cpuset), limited by the
 * cgroup quota, rounded up. The result is at least 1. */
unsigned server_cpus_count(struct os *os);
/* Returns only the cgroup quota, or 0 if unlimited. */
unsigned server_cpus_quota(struct os *os);
