// Reads the limits of the process's cgroup from the kernel's files.
// SPDX-License-Identifier: Apache-2.0
//
// /proc/self/cgroup names the cgroup ("0::/system.slice/leatd.service"). It and each ancestor may
// have a file with a limit, and the least one applies.
#include "server/settings/cgroup.h"

#include <stdio.h>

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

uint64_t server_cgroup_limit(struct os *os, const char *name, uint64_t (*parse)(const char *text))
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
    for (uint64_t least = 0;; *strrchr(group, '/') = 0) {
        (void)snprintf(path, sizeof(path), "/sys/fs/cgroup%s/%s", group, name);
        uint64_t limit = file_read(os, path, text, sizeof(text)) ? parse(text) : 0;
        least = limit > 0 && (least == 0 || limit < least) ? limit : least;
        if (!*group)
            return least;
    }
}

/* The file has a number of bytes, or "max". */
static uint64_t size_of(const char *text)
{
    uint64_t size;
    return text_parse_u64(slice_make(text, strcspn(text, "\n")), &size) ? size : 0;
}

uint64_t server_cgroup_memory(struct os *os)
{
    return server_cgroup_limit(os, "memory.max", size_of);
}
