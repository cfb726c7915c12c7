// Determines the usable CPUs from the affinity mask and the cgroup quotas.
// SPDX-License-Identifier: Apache-2.0
//
// A cgroup's file cpu.max has the CPU time per period in microseconds (or "max") and the period.
#include "server/settings/cpus.h"

#include <sched.h>
#include <sys/sysinfo.h>

#include "lib/base/slice.h"
#include "lib/base/text.h"
#include "server/settings/cgroup.h"

/* Parses cpu.max and rounds up: "150000 100000" gives 2. */
static uint64_t quota_of(const char *text)
{
    const char *space = strchr(text, ' ');
    const char *end = text + strcspn(text, "\n");
    int64_t quota, period;
    if (!space || space > end ||
        !text_parse_i64(slice_make(text, (size_t)(space - text)), &quota) ||
        !text_parse_i64(slice_make(space + 1, (size_t)(end - space - 1)), &period) || quota <= 0 ||
        period <= 0)
        return 0;
    return (uint64_t)MIN(quota / period + (quota % period != 0), INT32_MAX);
}

unsigned server_cpus_quota(struct os *os)
{
    return (unsigned)server_cgroup_limit(os, "cpu.max", quota_of);
}

unsigned server_cpus_count(struct os *os)
{
    cpu_set_t set;
    int count = sched_getaffinity(0, sizeof(set), &set) == 0 ? CPU_COUNT(&set) : get_nprocs();
    unsigned quota = server_cpus_quota(os);
    return quota > 0 ? MIN(quota, (unsigned)MAX(count, 1)) : (unsigned)MAX(count, 1);
}
