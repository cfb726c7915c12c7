// Determines the usable CPUs from the affinity mask and the cgroup quotas.
// SPDX-License-Identifier: Apache-2.0
//
// /proc/self/cgroup names the cgroup ("0::/system.slice/leatd.service"). It and each ancestor may
// have a file cpu.max, with the CPU time per period in microseconds (or "max") and the period.
#include "server/settings/cpus.h"

#include <sched.h>
#include <stdio.h>
#include <sys/sysinfo.h>

#include "lib/base/slice.h"
#include "lib/base/text.h"

#define GROUP_SIZE_MAX 2048

/* Reads the start of a small file. Returns false on error. */
static bool file_read(struct os *os, const char *path, char *out, size_t size)
{
    int fd = os->ops->open(os, path, OS_OPEN_READ);
    if (fd < 0)
        return false;
    ssize_t got = os->ops->pread(os, fd, out, size - 1, 0);
    os->ops->close(os, fd);
    out[got > 0 ? got : 0] = 0;
    return got > 0;
}

/* Parses cpu.max and rounds up: "150000 100000" gives 2. */
static unsigned quota_of(const char *text)
{
    const char *space = strchr(text, ' ');
    const char *end = text + strcspn(text, "\n");
    int64_t quota, period;
    if (!space || space > end ||
        !text_parse_i64(slice_make(text, (size_t)(space - text)), &quota) ||
        !text_parse_i64(slice_make(space + 1, (size_t)(end - space - 1)), &period) || quota <= 0 ||
        period <= 0)
        return 0;
    return (unsigned)MIN(quota / period + (quota % period != 0), INT32_MAX);
}

unsigned server_cpus_quota(struct os *os)
{
    char groups[GROUP_SIZE_MAX], path[GROUP_SIZE_MAX + 64], text[64];
    if (!file_read(os, "/proc/self/cgroup", groups, sizeof(groups)))
        return 0;
    char *group = strncmp(groups, "0::/", 4) == 0 ? groups : strstr(groups, "\n0::/");
    if (!group)
        return 0;
    group = strchr(group, '/');
    group[strcspn(group, "\n")] = 0;
    if (!group[1])
        group[0] = 0;
    for (unsigned least = 0;; *strrchr(group, '/') = 0) {
        (void)snprintf(path, sizeof(path), "/sys/fs/cgroup%s/cpu.max", group);
        unsigned quota = file_read(os, path, text, sizeof(text)) ? quota_of(text) : 0;
        least = quota > 0 && (least == 0 || quota < least) ? quota : least;
        if (!*group)
            return least;
    }
}

unsigned server_cpus_count(struct os *os)
{
    cpu_set_t set;
    int count = sched_getaffinity(0, sizeof(set), &set) == 0 ? CPU_COUNT(&set) : get_nprocs();
    unsigned quota = server_cpus_quota(os);
    return quota > 0 ? MIN(quota, (unsigned)MAX(count, 1)) : (unsigned)MAX(count, 1);
}
