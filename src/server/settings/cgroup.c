// Reads the limits of the process's cgroup from the kernel's files.
// SPDX-License-Identifier: Apache-2.0
//
// /proc/self/cgroup names the cgroup ("0::/system.slice/leatd.service"). It and each ancestor may
// have a file with a limit, and the least one applies. Version 1 has a line and a hierarchy for
// each controller ("9:memory:/docker/ID"), and a container sees its own cgroup as their root.
#include "server/settings/cgroup.h"

#include <stdio.h>

#include "lib/base/text.h"

#define GROUP_SIZE_MAX 4096
#define ROOT           "/sys/fs/cgroup"
#define UNLIMITED_MIN  (UINT64_C(1) << 62) /* version 1 shows no limit as almost INT64_MAX */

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

/* `marker` precedes the cgroup's path in its line, and `root` is where its hierarchy is mounted. */
static uint64_t limit_find(struct os *os, const char *marker, const char *root, const char *name,
                           uint64_t (*parse)(const char *text))
{
    char groups[GROUP_SIZE_MAX] = "\n", path[GROUP_SIZE_MAX + 64], text[64];
    if (!file_read(os, "/proc/self/cgroup", groups + 1, sizeof(groups) - 1))
        return 0;
    char *group = strstr(groups, marker);
    if (!group)
        return 0;
    group = strchr(group, '/');
    group[strcspn(group, "\n")] = 0;
    if (!group[1])
        group[0] = 0;
    for (uint64_t least = 0;; *strrchr(group, '/') = 0) {
        (void)snprintf(path, sizeof(path), "%s%s/%s", root, group, name);
        uint64_t limit = file_read(os, path, text, sizeof(text)) ? parse(text) : 0;
        least = limit > 0 && (least == 0 || limit < least) ? limit : least;
        if (!*group)
            return least;
    }
}

uint64_t server_cgroup_limit(struct os *os, const char *name, uint64_t (*parse)(const char *text))
{
    return limit_find(os, "\n0::/", ROOT, name, parse);
}

/* The file has a number of bytes, or "max". */
static uint64_t size_of(const char *text)
{
    uint64_t size;
    return text_parse_u64(slice_make(text, strcspn(text, "\n")), &size) && size < UNLIMITED_MIN
               ? size
               : 0;
}

uint64_t server_cgroup_memory(struct os *os)
{
    uint64_t limit = limit_find(os, ":memory:/", ROOT "/memory", "memory.limit_in_bytes", size_of);
    return limit > 0 ? limit : server_cgroup_limit(os, "memory.max", size_of);
}
